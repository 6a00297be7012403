//! The reconcile loop of every kind: wake-ups, requeues and backoff. One object is never reconciled concurrently.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use model::Millis;
use tokio::sync::mpsc;
use tokio::task::{Id, JoinError, JoinSet};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::failure::Failure;
use crate::object_key::NamespacedName;
use crate::schedule::Schedule;

/// Capacity of the wake-up queue. The loop drains it immediately, so senders rarely block.
const INBOX_CAPACITY: usize = 256;
/// Limit per kind.
const MAX_CONCURRENT_RECONCILES: usize = 16;
/// The wait after the first failed reconcile of an object. It doubles with each further one.
const MIN_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// The name of an object: a [`NamespacedName`], a plain name for a cluster-scoped kind, or the key of an applier claim.
pub(crate) trait Name: Ord + Clone + std::fmt::Display + Send + Sync + 'static {}

impl Name for NamespacedName {}
impl Name for model::ObjectName {}
impl Name for model::ClaimKey {}

/// One kind of configuration object.
pub(crate) trait Kind<N = NamespacedName>: Send + Sync + 'static {
    /// The kind's name, for the log.
    const NAME: &'static str;

    /// In-memory state kept between reconciles of one object; lost on restart.
    type Memory: Default + Send + 'static;

    /// Reconciles one object and returns when to requeue it.
    fn reconcile(
        &self,
        object_key: &N,
        memory: &mut Self::Memory,
    ) -> impl Future<Output = Result<Next, Failure>> + Send;

    /// Runs instead of a reconcile while the object, or one that it depends on, is [unreadable](crate::unreadable).
    fn pause(
        &self,
        _object_key: &N,
        _memory: &mut Self::Memory,
    ) -> impl Future<Output = Result<(), Failure>> + Send {
        async { Ok(()) }
    }
}

/// When to requeue an object if nothing wakes it earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// After this long.
    After(Duration),
    /// Never: the object is gone, and its in-memory state is dropped.
    Forget,
}

/// A wake-up for one object, with the time for which it may be debounced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WakeUp<N = NamespacedName> {
    pub(crate) object_key: N,
    pub(crate) within: Duration,
}

/// Creates the two ends of a kind's inbox.
pub(crate) fn inbox<N>() -> (mpsc::Sender<WakeUp<N>>, mpsc::Receiver<WakeUp<N>>) {
    mpsc::channel(INBOX_CAPACITY)
}

/// Runs one kind until cancelled. Reconciles in progress are then dropped; each can be repeated from the state in the
/// API server.
pub(crate) async fn run<K: Kind<N>, N: Name>(
    kind: Arc<K>,
    inbox: mpsc::Receiver<WakeUp<N>>,
    shutdown: CancellationToken,
) {
    let reconcile_loop = ReconcileLoop {
        kind,
        started: Instant::now(),
        schedule: Schedule::default(),
        memories: BTreeMap::new(),
        failures: BTreeMap::new(),
        running: JoinSet::new(),
        who: BTreeMap::new(),
    };
    reconcile_loop.run(inbox, shutdown).await;
}

/// The result of a reconcile: the object's in-memory state, and when to requeue it.
type Reconciled<M> = (M, Result<Next, Failure>);

struct ReconcileLoop<K: Kind<N>, N: Name> {
    kind: Arc<K>,
    started: Instant,
    schedule: Schedule<N>,
    /// An object's state is either here or owned by its running reconcile.
    memories: BTreeMap<N, K::Memory>,
    /// How many reconciles of each object have failed in a row.
    failures: BTreeMap<N, u32>,
    running: JoinSet<Reconciled<K::Memory>>,
    who: BTreeMap<Id, N>,
}

impl<K: Kind<N>, N: Name> ReconcileLoop<K, N> {
    async fn run(mut self, mut inbox: mpsc::Receiver<WakeUp<N>>, shutdown: CancellationToken) {
        loop {
            self.start_due();
            let next = self.next_start();
            tokio::select! { biased;
                () = shutdown.cancelled() => break,
                Some(ended) = self.running.join_next_with_id() => self.take_end(ended),
                wake_up = inbox.recv() => match wake_up {
                    Some(wake_up) => self.wake(wake_up),
                    None => break,
                },
                () = sleep_until(next) => {}
            }
        }
        self.running.shutdown().await;
    }

    fn now(&self) -> Millis {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn wake(&mut self, wake_up: WakeUp<N>) {
        let at = self.now().saturating_add(millis(wake_up.within));
        self.schedule.wake(wake_up.object_key, at);
    }

    /// Returns when the next reconcile can start; `None` if none is due or the concurrency limit is reached.
    fn next_start(&self) -> Option<Instant> {
        let at = self
            .schedule
            .next_due()
            .filter(|_| self.running.len() < MAX_CONCURRENT_RECONCILES)?;
        Some(self.started + Duration::from_millis(at))
    }

    fn start_due(&mut self) {
        while self.running.len() < MAX_CONCURRENT_RECONCILES {
            let Some(object_key) = self.schedule.take(self.now()) else {
                return;
            };
            let mut memory = self.memories.remove(&object_key).unwrap_or_default();
            let kind = Arc::clone(&self.kind);
            let name_to_reconcile = object_key.clone();
            let reconciliation = async move {
                let outcome = kind.reconcile(&name_to_reconcile, &mut memory).await;
                (memory, outcome)
            };
            let id = self.running.spawn(reconciliation).id();
            self.who.insert(id, object_key);
        }
    }

    fn take_end(&mut self, ended: Result<(Id, Reconciled<K::Memory>), JoinError>) {
        let id = match &ended {
            Ok((id, _)) => *id,
            Err(error) => error.id(),
        };
        let Some(object_key) = self.who.remove(&id) else {
            return;
        };
        let failures = self.failures.remove(&object_key).unwrap_or(0);
        let again = match ended {
            Ok((_, (memory, Ok(Next::After(wait))))) => {
                self.memories.insert(object_key.clone(), memory);
                Some(wait)
            }
            Ok((_, (_, Ok(Next::Forget)))) => None,
            Ok((_, (memory, Err(failure)))) => {
                self.memories.insert(object_key.clone(), memory);
                tracing::warn!(kind = K::NAME, place = %object_key, "cannot reconcile: {}", chain(&failure));
                Some(self.back_off(&object_key, failures))
            }
            Err(_) => {
                tracing::error!(kind = K::NAME, place = %object_key, "a reconcile panicked");
                Some(self.back_off(&object_key, failures))
            }
        };
        let at = again.map(|wait| self.now().saturating_add(millis(wait)));
        self.schedule.done(object_key, at);
    }

    /// Counts a failure after `earlier` ones in a row and returns how long to wait.
    fn back_off(&mut self, name: &N, earlier: u32) -> Duration {
        self.failures
            .insert(name.clone(), earlier.saturating_add(1));
        model::time::backoff(MIN_BACKOFF, MAX_BACKOFF, earlier)
    }
}

async fn sleep_until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}

fn millis(duration: Duration) -> Millis {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Prints an error with everything that caused it.
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc::UnboundedSender;

    use super::*;

    /// Counts the reconciles of each object in its per-object state, and reports the count.
    struct CountingReconciler(UnboundedSender<(String, u32)>);

    impl Kind for CountingReconciler {
        const NAME: &'static str = "Counting";
        type Memory = u32;

        async fn reconcile(
            &self,
            object_key: &NamespacedName,
            memory: &mut u32,
        ) -> Result<Next, Failure> {
            *memory += 1;
            let _closed = self.0.send((object_key.to_string(), *memory));
            match object_key.name.as_str() {
                "failing" => Err(Failure::Stopped("the test")),
                "breaking" => panic!("on purpose"),
                "gone" => Ok(Next::Forget),
                _ => Ok(Next::After(Duration::from_secs(300))),
            }
        }
    }

    /// Wakes an object and returns the counts of its first two reconciles.
    async fn reconcile_counts(name: &str) -> [u32; 2] {
        let (reports, mut reported) = mpsc::unbounded_channel();
        let (sender, receiver) = inbox();
        let shutdown = CancellationToken::new();
        let mut tasks = JoinSet::new();
        tasks.spawn(run(
            Arc::new(CountingReconciler(reports)),
            receiver,
            shutdown.clone(),
        ));
        let wake_up = WakeUp {
            object_key: NamespacedName::named("ns", name).unwrap(),
            within: Duration::ZERO,
        };
        sender.send(wake_up.clone()).await.unwrap();
        let first = reported.recv().await.unwrap().1;
        if name == "gone" {
            sender.send(wake_up).await.unwrap();
        }
        let second = reported.recv().await.unwrap().1;
        shutdown.cancel();
        tasks.join_next().await.unwrap().unwrap();
        [first, second]
    }

    #[tokio::test(start_paused = true)]
    async fn an_object_is_requeued_and_keeps_its_state_unless_it_is_gone_or_panics() {
        assert_eq!(reconcile_counts("steady").await, [1, 2]);
        assert_eq!(reconcile_counts("failing").await, [1, 2]);
        assert_eq!(reconcile_counts("gone").await, [1, 1]);
        assert_eq!(reconcile_counts("breaking").await, [1, 1]);
    }
}
