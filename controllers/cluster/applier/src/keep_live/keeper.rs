//! Gives the protections the reports of the branch writers, starts a job for each effect, and publishes their state.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use applier_api::client::Api;
use model::{ApplierOwner, RefusalCode, TargetKey};
use status_store::change_log::{ChangeLog, News};
use status_store::ledger::{ChangeSubject, Entry, InGit};
use tokio::sync::mpsc;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::jobs::Jobs;
use super::protections::{Change, Effect, FetchOrder, Job, Outcome};
use super::published::Published;
use super::saver::Saver;
use super::{KeepLive, State, Store};
use crate::Host;

/// How often time passes while there are edits.
const TICK: Duration = Duration::from_millis(500);
const RIGHTS_INTERVAL: Duration = Duration::from_secs(30);
/// How long a process that stops waits for its last requests.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
const REPORT_BATCH: usize = 1024;

type FetchKey = (TargetKey, ApplierOwner);

/// The task behind [`KeepLive`].
pub struct Keeper {
    handle: KeepLive,
    host: Arc<dyn Host>,
    jobs: Jobs,
    store: Store,
    log: ChangeLog,
    news: mpsc::UnboundedReceiver<News>,
    running: JoinSet<Done>,
    /// The appliers with a running fetch, each with the order that follows it.
    fetches: BTreeMap<FetchKey, Option<FetchOrder>>,
    published: Published,
    /// The task of the [`Saver`], once the protections are restored.
    saver: JoinSet<()>,
    stop_saver: CancellationToken,
    rights_due: Instant,
}

/// The end of a job.
enum Done {
    Fetch(FetchKey),
    Other,
}

impl Keeper {
    /// `own` reaches the operator's own cluster.
    pub fn new(
        handle: KeepLive,
        host: Arc<dyn Host>,
        own: kube::Client,
        store: Store,
        log: ChangeLog,
    ) -> Self {
        Self {
            jobs: Jobs::new(handle.clone(), Arc::clone(&host), Api(Some(own))),
            handle,
            host,
            store,
            news: log.subscribe(),
            log,
            running: JoinSet::new(),
            fetches: BTreeMap::new(),
            published: Published::default(),
            saver: JoinSet::new(),
            stop_saver: CancellationToken::new(),
            rights_due: Instant::now(),
        }
    }

    /// Takes over the protections of the last leader. It must end before the first target is configured.
    pub async fn restore(&mut self) {
        let (handle, host) = (self.handle.clone(), Arc::clone(&self.host));
        let saver = Saver::restore(handle, host, self.store.clone()).await;
        let earlier_rows = self.handle.state().protections.earlier_rows();
        self.log.add_missing(earlier_rows);
        self.saver.spawn(saver.run(self.stop_saver.clone()));
    }

    /// Runs until the branch writers have stopped. Then it asks for their last commits, and stores what is left.
    pub async fn run(mut self, stop: CancellationToken) {
        let mut news = Vec::new();
        loop {
            let (is_idle, needs_rights) = {
                let state = self.handle.state();
                let mut targets = state.targets.values();
                let is_idle = state.protections.is_idle();
                (is_idle, targets.any(|target| target.settings.is_local))
            };
            tokio::select! {
                () = stop.cancelled() => break,
                1.. = self.news.recv_many(&mut news, REPORT_BATCH) => self.take_news(news.drain(..)),
                Some(ended) = self.running.join_next() => self.finish(ended),
                Some(_panicked) = self.saver.join_next() => return,
                () = self.handle.0.changed.notified() => {}
                () = sleep(TICK), if !is_idle => {}
                () = sleep_until(self.rights_due), if needs_rights => self.check_rights(),
            }
            self.advance().await;
            self.handle.0.advanced.notify_one();
        }

        news.extend(std::iter::from_fn(|| self.news.try_recv().ok()));
        self.take_news(news.into_iter());
        let last_requests = async {
            self.advance().await;
            while let Some(ended) = self.running.join_next().await {
                self.finish(ended);
                self.advance().await;
            }
        };
        let _unfinished = timeout(STOP_TIMEOUT, last_requests).await;
        self.running.shutdown().await;
        self.stop_saver.cancel();
        self.saver.join_next().await;
    }

    fn take_news(&mut self, news: impl Iterator<Item = News>) {
        let now = self.handle.now();
        for news in news {
            match news {
                News::Change(entry) => self.take_change(&entry, outcome_of(&entry)),
                News::Ignored(entry) => self.take_change(&entry, Outcome::Ignored),
                News::Proposal(branch, event) => self
                    .handle
                    .state()
                    .protections
                    .note_proposal(&branch, &event),
                News::Cleanup(target, commit, overrides) => {
                    for order in FetchOrder::after_cleanup(&commit, &overrides, now) {
                        self.order_fetch(target.clone(), order);
                    }
                }
            }
        }
    }

    fn take_change(&self, entry: &Entry, outcome: Outcome) {
        if let Some(change) = change_of(entry, outcome) {
            let (now, target) = (self.handle.now(), &entry.id.target);
            let mut state = self.handle.state();
            state.protections.note_change(now, target, change);
        }
    }

    async fn advance(&mut self) {
        let effects = self.handle.state().protections.advance(self.handle.now());
        for (target, effect) in effects {
            match effect {
                Effect::Fetch(order) => self.order_fetch(target, order),
                Effect::Job(job) => self.spawn(target, job),
            }
        }
        self.publish_liveness();
        for target in self.publish_holds() {
            self.host.wake_target(&target).await;
        }
    }

    fn spawn(&mut self, target: TargetKey, job: Job) {
        let jobs = self.jobs.clone();
        self.running.spawn(async move {
            jobs.carry_out(&target, job).await;
            Done::Other
        });
    }

    /// A fetch is not replaced by the next one, or a busy team would keep each from ending.
    fn order_fetch(&mut self, target: TargetKey, order: FetchOrder) {
        let key = (target, order.applier.clone());
        match self.fetches.get_mut(&key) {
            Some(next) => *next = Some(order.joined(next.take())),
            None => self.start_fetch(key, order),
        }
    }

    fn start_fetch(&mut self, key: FetchKey, order: FetchOrder) {
        self.fetches.insert(key.clone(), None);
        let jobs = self.jobs.clone();
        self.running.spawn(async move {
            jobs.fetch(&key.0, &order).await;
            Done::Fetch(key)
        });
    }

    fn check_rights(&mut self) {
        self.rights_due = Instant::now() + RIGHTS_INTERVAL;
        let jobs = self.jobs.clone();
        self.running.spawn(async move {
            jobs.check_rights().await;
            Done::Other
        });
    }

    fn finish(&mut self, ended: Result<Done, JoinError>) {
        match ended {
            Ok(Done::Fetch(key)) => {
                if let Some(order) = self.fetches.remove(&key).flatten() {
                    self.start_fetch(key, order);
                }
            }
            Ok(Done::Other) => {}
            Err(_) => {
                tracing::error!(
                    "a job of spec.keepLive panicked; its protection ends at the deadline"
                );
                self.fetches.clear();
            }
        }
    }

    fn publish_liveness(&mut self) {
        let changes = {
            let (now, state) = (self.handle.now(), self.handle.state());
            self.published.update(state.protections.liveness(now))
        };
        for (id, liveness) in changes {
            self.log.set_liveness(&id, liveness);
        }
    }

    /// Returns the targets whose holds or problems have changed.
    fn publish_holds(&self) -> Vec<TargetKey> {
        let State {
            protections,
            targets,
            ..
        } = &mut *self.handle.state();
        let mut changed = Vec::new();
        for (key, target) in targets {
            let current = protections.holds(key);
            if std::mem::take(&mut target.has_news) || current != target.holds {
                let count = current.iter().filter(|hold| !hold.is_expired).count();
                self.handle.0.metrics.set_holds(key, count);
                target.holds = current;
                changed.push(key.clone());
            }
        }
        changed
    }
}

fn outcome_of(entry: &Entry) -> Outcome {
    match entry.whereabouts().git {
        InGit::Pending(_) => Outcome::Pending,
        git if git.is_interrupted() => Outcome::Interrupted,
        // It may have reverted an edit, as any write of an applier.
        InGit::Refused(cause) if cause.is(RefusalCode::WrittenAsApplier) => Outcome::Ignored,
        InGit::Refused(_) => Outcome::Refused,
        InGit::Unchanged => Outcome::Unchanged,
        InGit::Committed(commit) | InGit::PartlyCommitted(commit, _) => Outcome::Committed {
            commit: commit.id,
            values_file: entry.values_file.clone(),
            proposal: commit.proposal,
        },
    }
}

fn change_of(entry: &Entry, outcome: Outcome) -> Option<Change> {
    let ChangeSubject::Object(object, operation) = &entry.id.subject else {
        return None;
    };
    let has_commit = entry.commit().is_some();
    let refused = entry
        .fields
        .iter()
        .filter(|it| has_commit && it.git.is_refused());
    Some(Change {
        object: object.clone(),
        served: Arc::clone(&entry.served),
        uid: entry.edit.as_ref().and_then(|edit| edit.uid.clone()),
        applier: entry.applier.clone(),
        version: entry.id.resource_version,
        operation: *operation,
        outcome,
        refused: refused.filter_map(|field| field.path().cloned()).collect(),
    })
}
