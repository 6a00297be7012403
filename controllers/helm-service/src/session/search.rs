//! Runs a search on a thread of its own, so that a plan can leave it, and keeps its result while its inputs stay.
//!
//! A search outlasts the plan's limits of time, and so keeps the values that it has found. After a render has exceeded
//! its own limit, the search starts again from the renderer's cache, once that render has finished in the background.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::Waker;
use std::thread;
use std::time::{Duration, Instant};

use helm::Failure;
use helm::search::{Found, Request, search};
use helm_runner::Capabilities;
use model::{IssueKind, Namespace};
use tokio::runtime::Handle;

use super::{RELEASE_TIME, Session, busy};
use crate::overruns::{Overrun, Render};
use crate::queue::Waiters;
use crate::{CACHE_AGE, lock, transient};

/// A shorter search is not worth the delay of a second plan.
const PATIENCE: Duration = Duration::from_secs(1);
/// After this, a search makes room for others, and starts again later.
const SEARCH_TIME: Duration = Duration::from_secs(300);
const MAX_RESULTS: usize = 64;
/// For each namespace. A search holds several parsed renders.
const MAX_RUNNING: usize = 2;

/// The running and the finished searches, oldest first.
#[derive(Default)]
pub(crate) struct Searches {
    hasher: RandomState,
    entries: Mutex<VecDeque<Arc<Entry>>>,
}

struct Entry {
    key: u64,
    tenant: Namespace,
    started: Instant,
    ending: OnceLock<Ending>,
    waiters: Waiters,
}

struct Ending {
    result: Result<Found, Failure>,
    /// The render that has ended the search by exceeding its limit.
    overrun: Option<Arc<Overrun>>,
}

impl Searches {
    /// Returns the entry for a key, and whether it is new. `None` if the tenant has to wait.
    fn entry(&self, key: u64, tenant: &Namespace) -> Option<(Arc<Entry>, bool)> {
        let mut entries = lock(&self.entries);
        entries.retain(|entry| entry.is_current());
        if let Some(known) = entries.iter().find(|entry| entry.key == key) {
            return Some((Arc::clone(known), false));
        }
        let running = entries.iter().filter(|entry| entry.runs_for(tenant));
        if running.count() >= MAX_RUNNING {
            return None;
        }

        if entries.len() == MAX_RESULTS {
            entries.pop_front();
        }
        entries.push_back(Arc::new(Entry {
            key,
            tenant: tenant.clone(),
            started: Instant::now(),
            ending: OnceLock::new(),
            waiters: Waiters::default(),
        }));
        Some((Arc::clone(entries.back()?), true))
    }

    /// Wakes a branch writer when the tenant may start another search.
    fn wake_when_free(&self, tenant: &Namespace, waker: Option<&Waker>) {
        let entries = lock(&self.entries);
        let running = Vec::from_iter(entries.iter().filter(|entry| entry.runs_for(tenant)));
        for entry in &running {
            entry.wake_at_end(waker);
        }
        if let Some(waker) = waker.filter(|_| running.len() < MAX_RUNNING) {
            waker.wake_by_ref();
        }
    }
}

impl Entry {
    fn is_current(&self) -> bool {
        let Some(Ending { result, overrun }) = self.ending.get() else {
            return self.started.elapsed() < CACHE_AGE;
        };
        match (result, overrun) {
            (Ok(_), _) => true,
            (Err(_), Some(overrun)) => !overrun.has_ended(),
            (Err(failure), None) => !failure.is_transient && self.started.elapsed() < CACHE_AGE,
        }
    }

    fn runs_for(&self, tenant: &Namespace) -> bool {
        self.tenant == *tenant && self.ending.get().is_none()
    }

    fn wake_at_end(&self, waker: Option<&Waker>) {
        self.waiters.add(waker);
        if self.ending.get().is_some() {
            self.waiters.wake();
        }
    }

    fn end(&self, ending: Ending) {
        self.ending.get_or_init(|| ending);
        self.waiters.wake();
    }
}

impl Session {
    pub(super) fn search_in_background(
        &mut self,
        request: &Request,
        is_in_the_way: &dyn Fn() -> bool,
    ) -> Result<Found, Failure> {
        let deadline = self.deadline()?;
        let (capabilities, searches) = (self.capabilities()?, &self.service.searches);
        let key = searches
            .hasher
            .hash_one((&self.target, &capabilities, request));
        let (tenant, waker) = (&self.target.namespace, self.waker.as_ref());
        let must_leave = |since: Instant| {
            let is_overdue = since.elapsed() > PATIENCE && is_in_the_way();
            is_overdue || since.elapsed() > RELEASE_TIME || deadline <= Instant::now()
        };

        let asked_at = Instant::now();
        let entry = poll(|| searches.entry(key, tenant), || must_leave(asked_at));
        let Some((entry, is_new)) = entry else {
            searches.wake_when_free(tenant, waker);
            return Err(running());
        };
        if is_new {
            self.start(&entry, request.clone(), capabilities);
        }

        let Some(ending) = poll(|| entry.ending.get(), || must_leave(entry.started)) else {
            entry.wake_at_end(waker);
            return Err(running());
        };
        match &ending.overrun {
            Some(overrun) if !is_new => Err(overrun.repeat(&self.service.queue, waker)),
            _ => ending.result.clone(),
        }
    }

    fn start(&self, entry: &Arc<Entry>, request: Request, capabilities: Capabilities) {
        let mut turns = self.turns_until(entry.started + SEARCH_TIME);
        let (own, target, runtime) = (Arc::clone(entry), self.target.clone(), Handle::current());
        // Not a blocking task, which the runtime would wait for at a shutdown.
        let spawned = thread::Builder::new().spawn(move || {
            let _runtime = runtime.enter();
            let result = search(
                &mut |render| match turns.deadline <= Instant::now() {
                    true => Err(busy()),
                    false => turns.render(Render {
                        target: &target,
                        chart: &request.chart,
                        request: render,
                        capabilities: &capabilities,
                    }),
                },
                &request,
            );
            let overrun = turns.overrun.filter(|_| result.is_err());
            own.end(Ending { result, overrun });
        });
        if spawned.is_err() {
            entry.end(Ending {
                result: Err(busy()),
                overrun: None,
            });
        }
    }
}

/// Returns `None` if it has to leave before the probe has an answer.
fn poll<T>(probe: impl Fn() -> Option<T>, must_leave: impl Fn() -> bool) -> Option<T> {
    loop {
        if let Some(ready) = probe() {
            return Some(ready);
        }
        if must_leave() {
            return None;
        }
        thread::sleep(Duration::from_millis(5));
    }
}

/// Returns the reason to step aside, for work that has taken long enough.
pub(super) fn overdue(since: Instant) -> Option<Failure> {
    (since.elapsed() > PATIENCE).then(running)
}

fn running() -> Failure {
    Failure {
        issue: IssueKind::HelmSearchRunning,
        ..transient(
            "the search for its value goes on while other edits are written",
            "nothing is to be done",
        )
    }
}
