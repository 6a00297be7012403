//! `spec.keepLive`: denies a run that would revert an edit on its way to Git, and requests the fetch after the push.
//!
//! `holds` decides, and `permission` says which appliers it may hold. [`KeepLive`] shares them between the webhook, which
//! needs its answer at once, and the reconciler. The [`Keeper`] feeds in the branch writers' reports, and sends the requests.

mod holds;
mod keeper;
mod metrics;
mod permission;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub use applier_api::run::Run;
use model::{ApplierOwner, TargetKey};
use tokio::sync::{Notify, watch};
use writer::Clock;

use self::holds::Holds;
pub use self::holds::{Hold, Review};
pub use self::keeper::Keeper;
use self::metrics::Counted;
pub use self::metrics::Metrics;
pub use self::permission::{Rights, RoleLookup, Settings};

/// The holds of this process. Cheap to clone.
#[derive(Clone)]
pub struct KeepLive(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    /// Wakes the keeper.
    changed: Notify,
    needs_run_reviews: watch::Sender<bool>,
    clock: Arc<dyn Clock>,
    metrics: Metrics,
}

#[derive(Default)]
struct State {
    holds: Holds,
    targets: BTreeMap<TargetKey, Target>,
    /// `None` until they are checked.
    rights: Option<Rights>,
}

struct Target {
    settings: Settings,
    /// The holds that its status and its gauge were last asked to show.
    holds: Vec<Hold>,
    refusals: BTreeMap<ApplierOwner, Refusal>,
}

/// Why an applier could not be asked to fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    /// The KubeProvider does not grant this namespace.
    NotGranted(String),
    /// The API server's message.
    Forbidden(String),
}

/// What a target's status shows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    pub holds: Vec<Hold>,
    /// The last fetch of each applier, if it was refused.
    pub refusals: Vec<(ApplierOwner, Refusal)>,
    pub rights: Option<Rights>,
}

impl KeepLive {
    pub fn new(clock: Arc<dyn Clock>, metrics: Metrics) -> Self {
        Self(Arc::new(Shared {
            state: Mutex::default(),
            changed: Notify::new(),
            needs_run_reviews: watch::Sender::new(false),
            clock,
            metrics,
        }))
    }

    /// Adds or changes a target, and returns its state.
    pub fn configure(&self, key: &TargetKey, settings: Settings) -> Report {
        let mut state = self.state();
        let timeout = if settings.takes_holds() {
            settings.timeout
        } else {
            0
        };
        state.holds.configure(key, timeout);

        let rights = state.rights.clone();
        let target = state.targets.entry(key.clone()).or_insert_with(|| {
            self.0.metrics.add(key);
            Target {
                settings: settings.clone(),
                holds: Vec::new(),
                refusals: BTreeMap::new(),
            }
        });
        target.refusals.retain(
            |_, refusal| !matches!(refusal, Refusal::NotGranted(namespace) if settings.grants(namespace)),
        );
        target.settings = settings;

        let report = Report {
            holds: target.holds.clone(),
            refusals: Vec::from_iter(target.refusals.clone()),
            rights,
        };
        self.publish(&state);
        report
    }

    /// Ends the holds of a target, if it has `spec.keepLive`.
    pub fn remove(&self, key: &TargetKey) {
        let mut state = self.state();
        if state.targets.remove(key).is_some() {
            state.holds.remove(key);
            self.0.metrics.forget(key);
            self.publish(&state);
        }
    }

    /// Follows whether any target takes holds. Otherwise, no run has to wait for the webhook.
    pub fn needs_run_reviews(&self) -> watch::Receiver<bool> {
        self.0.needs_run_reviews.subscribe()
    }

    /// Returns whether a target takes holds.
    pub fn takes_holds(&self, key: &TargetKey) -> bool {
        let state = self.state();
        state
            .targets
            .get(key)
            .is_some_and(|target| target.settings.takes_holds())
    }

    /// Records a hold. Returns the timeout if that is the time in which a pull request must be merged.
    pub fn review_edit(&self, key: &TargetKey, review: Review) -> Option<model::Millis> {
        let mut state = self.state();
        let settings = &state.targets.get(key)?.settings;
        let is_foreign = review
            .applier
            .as_ref()
            .is_some_and(|applier| !settings.covers(applier));
        let merge_time = (settings.has_pull_requests && !is_foreign).then_some(settings.timeout);

        state.holds.note_review(self.0.clock.now(), key, review);
        self.0.changed.notify_one();
        merge_time
    }

    /// Returns the sentence with which a run is denied, if it is held. It stays the same, so that a retry changes no status.
    pub fn review_run(&self, run: Run) -> Option<String> {
        let mut state = self.state();
        let State {
            holds,
            targets,
            rights,
        } = &mut *state;
        let (owner, namespace) = (run.owner.clone(), run.applier.namespace.clone());
        let may_hold = |key: &TargetKey| {
            let is_permitted = |target: &Target| {
                target.settings.grants(&namespace) && target.settings.covers(&owner)
            };
            rights
                .as_ref()
                .is_some_and(|rights| rights.suffice_for(&owner))
                && targets.get(key).is_some_and(is_permitted)
        };

        let denial = holds.review_run(self.0.clock.now(), run, may_hold);
        self.0.changed.notify_one();
        let (target, hold) = denial?;
        self.0.metrics.count(&target, Counted::RunDenied);
        Some(format!(
            "{}, because it would revert an edit of {} that is on its way to Git; until {} at the latest",
            applier_api::run::DENIAL,
            hold.object,
            timestamp(hold.deadline?)
        ))
    }

    fn publish(&self, state: &State) {
        let is_needed = state
            .targets
            .values()
            .any(|target| target.settings.takes_holds());
        self.0
            .needs_run_reviews
            .send_if_modified(|needs| std::mem::replace(needs, is_needed) != is_needed);
        self.0.changed.notify_one();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn timestamp(wall: model::Millis) -> jiff::Timestamp {
    let seconds = i64::try_from(wall / 1000).unwrap_or(i64::MAX);
    jiff::Timestamp::from_second(seconds).unwrap_or(jiff::Timestamp::MAX)
}
