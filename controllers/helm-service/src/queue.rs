//! The one renderer, and the order in which plans get it.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::time::Instant;

use helm_runner::Renderer;
use model::Namespace;

use crate::{block_on, lock};

pub(crate) struct Queue {
    /// Tokio's locks serve their waiters in order.
    renderer: tokio::sync::Mutex<Renderer>,
    /// Each namespace has one place in the renderer's queue, however many branches and previews it has.
    places: Mutex<BTreeMap<Namespace, Arc<tokio::sync::Mutex<()>>>>,
    /// How many turns are running or waiting.
    demand: AtomicUsize,
    until_idle: Waiters,
}

/// The branch writers that plan their waiting edits again when something ends.
#[derive(Default)]
pub(crate) struct Waiters(Mutex<Vec<Waker>>);

/// Counts one turn, also through a panic.
struct Demand<'a>(&'a Queue);

impl Queue {
    pub(crate) fn new(renderer: Renderer) -> Self {
        Self {
            renderer: renderer.into(),
            places: Mutex::default(),
            demand: AtomicUsize::new(0),
            until_idle: Waiters::default(),
        }
    }

    /// Waits for the renderer. `None` if the deadline comes first.
    pub(crate) fn in_turn<T>(
        &self,
        tenant: &Namespace,
        deadline: Instant,
        work: impl FnOnce(&mut Renderer) -> T,
    ) -> Option<T> {
        let _demand = Demand::new(self);
        let place = {
            let mut places = lock(&self.places);
            places.retain(|_, place| Arc::strong_count(place) > 1);
            Arc::clone(places.entry(tenant.clone()).or_default())
        };
        let turn = async { (place.lock().await, self.renderer.lock().await) };
        let (_place, mut renderer) =
            block_on(async { tokio::time::timeout_at(deadline.into(), turn).await }).ok()?;
        Some(work(&mut renderer))
    }

    /// Runs work that stops when its second argument says that a turn needs the renderer. `None` if one has.
    pub(crate) fn while_idle<T>(
        &self,
        work: impl FnOnce(&mut Renderer, &dyn Fn() -> bool) -> T,
    ) -> Option<T> {
        let was_needed = Cell::new(false);
        let is_needed = || {
            was_needed.set(was_needed.get() || !self.is_idle());
            was_needed.get()
        };
        let mut renderer = self.renderer.blocking_lock();
        if is_needed() {
            return None;
        }
        let result = work(&mut renderer, &is_needed);
        (!was_needed.get()).then_some(result)
    }

    /// Wakes a branch writer as soon as no turn is running or waiting.
    pub(crate) fn wake_when_idle(&self, waker: Option<&Waker>) {
        self.until_idle.add(waker);
        if self.is_idle() {
            self.until_idle.wake();
        }
    }

    fn is_idle(&self) -> bool {
        self.demand.load(Ordering::SeqCst) == 0
    }
}

impl Waiters {
    pub(crate) fn add(&self, waker: Option<&Waker>) {
        let mut all = lock(&self.0);
        if let Some(waker) = waker.filter(|new| !all.iter().any(|known| known.will_wake(new))) {
            all.push(waker.clone());
        }
    }

    pub(crate) fn wake(&self) {
        let all = std::mem::take(&mut *lock(&self.0));
        all.into_iter().for_each(Waker::wake);
    }
}

impl<'a> Demand<'a> {
    fn new(queue: &'a Queue) -> Self {
        queue.demand.fetch_add(1, Ordering::SeqCst);
        Self(queue)
    }
}

impl Drop for Demand<'_> {
    fn drop(&mut self) {
        if self.0.demand.fetch_sub(1, Ordering::SeqCst) == 1 {
            self.0.until_idle.wake();
        }
    }
}
