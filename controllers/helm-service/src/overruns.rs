//! Renders that have exceeded their time limit, and so may never finish.
//!
//! No plan waits for such a render again. It is repeated in the background, and stops as soon as another release needs
//! Helm. Its output lands in the renderer's cache, where the next plan finds it.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::thread;
use std::time::{Duration, Instant};

use helm::{Chart, Failure, ReleaseName, RenderOptions, RenderRequest, Values};
use helm_runner::Capabilities;
use model::{IssueKind, TargetKey};

use crate::queue::{Queue, Waiters};
use crate::{CACHE_AGE, lock};

const MAX_OVERRUNS: usize = 32;
/// Longer than the gap between the renders of one search.
const PAUSE_AFTER_INTERRUPTION: Duration = Duration::from_secs(1);

/// The inputs of one render.
#[derive(Clone, Copy)]
pub(crate) struct Render<'a> {
    pub(crate) target: &'a TargetKey,
    pub(crate) chart: &'a Chart,
    pub(crate) request: &'a RenderRequest<'a>,
    pub(crate) capabilities: &'a Capabilities,
}

/// The known ones, oldest first.
#[derive(Default)]
pub(crate) struct Overruns {
    hasher: RandomState,
    all: Mutex<VecDeque<Arc<Overrun>>>,
}

/// Not `Debug`, because values may hold passwords.
pub(crate) struct Overrun {
    key: u64,
    failure: Failure,
    chart: Chart,
    release: ReleaseName,
    values: Values,
    options: RenderOptions,
    prints_values: bool,
    capabilities: Capabilities,
    asked_at: Mutex<Instant>,
    is_running: AtomicBool,
    has_ended: AtomicBool,
    waiters: Waiters,
}

impl Overruns {
    /// Returns the overrun of a render, unless that has ended in time since.
    pub(crate) fn find(&self, render: Render<'_>) -> Option<Arc<Overrun>> {
        let mut all = lock(&self.all);
        all.retain(|overrun| !overrun.has_ended() && overrun.is_wanted());
        if all.is_empty() {
            return None;
        }
        let key = self.key(render);
        all.iter().find(|overrun| overrun.key == key).cloned()
    }

    pub(crate) fn add(&self, render: Render<'_>, failure: Failure) -> Arc<Overrun> {
        let overrun = Arc::new(Overrun {
            key: self.key(render),
            failure,
            chart: render.chart.clone(),
            release: render.request.release.clone(),
            values: render.request.values.clone(),
            options: render.request.options,
            prints_values: render.request.prints_values,
            capabilities: render.capabilities.clone(),
            asked_at: Instant::now().into(),
            is_running: false.into(),
            has_ended: false.into(),
            waiters: Waiters::default(),
        });
        let mut all = lock(&self.all);
        if all.len() == MAX_OVERRUNS {
            all.pop_front();
        }
        all.push_back(Arc::clone(&overrun));
        overrun
    }

    fn key(&self, render: Render<'_>) -> u64 {
        let RenderRequest {
            release,
            values,
            options,
            prints_values,
            ..
        } = render.request;
        let place = (render.target, &render.chart.digest, render.capabilities);
        self.hasher
            .hash_one((place, release, values, options, prints_values))
    }
}

impl Overrun {
    pub(crate) fn has_ended(&self) -> bool {
        self.has_ended.load(Ordering::SeqCst)
    }

    /// Starts it in the background, unless it runs already, and returns why its edit waits meanwhile.
    pub(crate) fn repeat(self: &Arc<Self>, queue: &Arc<Queue>, waker: Option<&Waker>) -> Failure {
        *lock(&self.asked_at) = Instant::now();
        self.waiters.add(waker);
        if self.has_ended() {
            self.waiters.wake();
        } else if !self.is_running.swap(true, Ordering::SeqCst) {
            let (overrun, queue) = (Arc::clone(self), Arc::clone(queue));
            // Not a blocking task, which the runtime would wait for at a shutdown.
            let spawned = thread::Builder::new().spawn(move || overrun.run(&queue));
            if spawned.is_err() {
                self.is_running.store(false, Ordering::SeqCst);
            }
        }
        self.failure.clone()
    }

    fn is_wanted(&self) -> bool {
        lock(&self.asked_at).elapsed() < CACHE_AGE
    }

    /// Renders until one run has had its whole time.
    fn run(&self, queue: &Queue) {
        let request = RenderRequest {
            release: &self.release,
            values: &self.values,
            options: self.options,
            prints_values: self.prints_values,
            is_as_in_git: false,
        };
        while self.is_wanted() {
            let result = queue.while_idle(|renderer, is_needed| {
                renderer.render_until(&self.chart, &request, &self.capabilities, is_needed)
            });
            match result {
                None => thread::sleep(PAUSE_AFTER_INTERRUPTION),
                Some(Err(failure)) if failure.issue == IssueKind::HelmTimeLimit => break,
                Some(_) => {
                    self.has_ended.store(true, Ordering::SeqCst);
                    self.waiters.wake();
                    break;
                }
            }
        }
        self.is_running.store(false, Ordering::SeqCst);
    }
}
