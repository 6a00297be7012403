//! Decides which runs are denied, and for how long. Pure.
//!
//! `edits` knows what a run would revert. This file bounds each applier's wait. It does so across all targets, or two
//! of them could take turns in holding one applier.

mod edits;
#[cfg(test)]
mod properties;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use applier_api::client::{APPLICATION, HELM_RELEASE, KUSTOMIZATION, Reference};
use applier_api::run::Run;
use model::{ApplierOwner, CommitId, Millis, Now, RepoPath, ResourceId, TargetKey};

use self::edits::Edits;

/// How long before the deadline the waiting edits are committed, at most.
const COMMIT_AHEAD: Millis = 15_000;
/// The shortest time without holds after a deadline. Flux checks a dependency every 30 seconds.
const MIN_RESPITE: Millis = 45_000;
/// The time between the fetches that the edits of a Kustomization cause during its respite.
const RESPITE_FETCH_INTERVAL: Millis = 120_000;
/// Ends the respite of an applier that never runs, such as a suspended one.
const MAX_RESPITE: Millis = 24 * 3_600_000;

/// An editor's write that the API server is about to store.
#[derive(Debug, Clone)]
pub struct Review {
    pub object: ResourceId,
    pub kind: String,
    /// The applier that the object names, unless the review has only a Scale.
    pub applier: Option<ApplierOwner>,
    /// The resourceVersion that it replaces; zero for a new object.
    pub old_version: u64,
}

/// A branch writer's report of a change.
#[derive(Debug, Clone)]
pub(super) struct Change {
    pub(super) object: ResourceId,
    pub(super) kind: String,
    pub(super) applier: Option<ApplierOwner>,
    pub(super) version: u64,
    pub(super) outcome: Outcome,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It waits for its push, or for a merge.
    Pending,
    /// The applied branch has it. An edit of chart output names the file that got the values.
    Pushed(CommitId, Option<RepoPath>),
    /// It is refused, withdrawn or unchanged.
    NoCommit,
    /// It is no edit.
    Ignored,
}

/// A commit to get to an applier. It replaces an earlier order for that applier.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct FetchOrder {
    pub(super) target: TargetKey,
    pub(super) applier: ApplierOwner,
    pub(super) commit: CommitId,
    pub(super) values_files: BTreeSet<RepoPath>,
    pub(super) ordered_at: Millis,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Effect {
    Fetch(FetchOrder),
    RequestRun(TargetKey, Reference),
    CloseWindows(TargetKey, Vec<ResourceId>),
    /// A deadline has passed while this hold lasted.
    Expired(TargetKey, Hold),
}

/// An applier that waits for the commit of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hold {
    pub applier: ApplierOwner,
    pub object: ResourceId,
    /// In wall time, once a run was denied.
    pub deadline: Option<Millis>,
    pub is_expired: bool,
}

/// The holds of all targets with `spec.keepLive`.
#[derive(Debug, Default)]
pub(super) struct Holds {
    targets: BTreeMap<TargetKey, Target>,
    waits: BTreeMap<Reference, Wait>,
    respites: BTreeMap<Reference, Respite>,
    effects: Vec<Effect>,
}

#[derive(Debug, Default)]
struct Target {
    timeout: Millis,
    edits: Edits,
}

/// An applier that was denied, and has not run since.
#[derive(Debug)]
struct Wait {
    /// The time of the first denial. With the timeout of `target`, it gives the deadline.
    since: Now,
    target: TargetKey,
    /// The last denied run, the targets that may hold it, and the object that it would have reverted.
    run: Run,
    holders: Vec<TargetKey>,
    object: ResourceId,
    denied_at: Millis,
    has_requested_run: bool,
    has_closed_windows: bool,
}

/// The time after a deadline, in which an applier is not held.
#[derive(Debug, Clone)]
struct Respite {
    owner: ApplierOwner,
    until: Millis,
    /// Set until the applier has tried to run: how long the respite lasts from then on.
    after_run: Option<Millis>,
    next_fetch: Millis,
    /// The hold that has expired; `None` if there was none by then, or a dependency's.
    expired: Option<(TargetKey, Hold)>,
}

impl Respite {
    fn note_attempt(&mut self, now: Millis) {
        if let Some(duration) = self.after_run.take() {
            self.until = now + duration;
        }
    }

    /// Returns whether a fetch is requested now. Each revert causes a commit, and each fetch another revert; a dependant
    /// would never find the Kustomization up to date.
    fn permits_fetch(&mut self, now: Millis) -> bool {
        if now < self.next_fetch {
            return false;
        }
        if self.next_fetch == 0 {
            self.until = self.until.max(now + MIN_RESPITE);
        }
        self.next_fetch = now + RESPITE_FETCH_INTERVAL;
        true
    }
}

impl Holds {
    /// Adds a target or changes its timeout, which moves the deadlines. Zero ends its holds.
    pub(super) fn configure(&mut self, key: &TargetKey, timeout: Millis) {
        let target = self.targets.entry(key.clone()).or_default();
        target.timeout = timeout;
        if timeout == 0 {
            target.edits.release_all();
        }
    }

    pub(super) fn remove(&mut self, key: &TargetKey) {
        self.targets.remove(key);
    }

    /// Returns whether nothing happens until the next review or change.
    pub(super) fn is_idle(&self) -> bool {
        self.waits.is_empty()
            && self.respites.is_empty()
            && self.targets.values().all(|target| target.edits.is_empty())
    }

    pub(super) fn note_review(&mut self, now: Now, target: &TargetKey, review: Review) {
        if let Some(target) = self
            .targets
            .get_mut(target)
            .filter(|target| target.timeout > 0)
        {
            target.edits.note_review(now.monotonic, review);
        }
    }

    pub(super) fn note_change(&mut self, now: Now, key: &TargetKey, change: Change) {
        let object = change.object.clone();
        if let Some(target) = self.targets.get_mut(key)
            && target.edits.note_change(now.monotonic, change)
        {
            self.effects
                .push(Effect::CloseWindows(key.clone(), vec![object]));
        }
    }

    /// Returns the hold that denies a run, if one does. `may_hold` says whether a target may hold its applier.
    pub(super) fn review_run(
        &mut self,
        now: Now,
        run: Run,
        may_hold: impl Fn(&TargetKey) -> bool,
    ) -> Option<(TargetKey, Hold)> {
        self.end_overdue(now.monotonic);
        self.inherit_respite(&run);
        let editing = self
            .targets
            .iter()
            .filter(|(_, target)| !target.edits.is_empty());
        let holders = Vec::from_iter(
            editing
                .map(|(key, _)| key)
                .filter(|key| may_hold(key))
                .cloned(),
        );

        let reverted = self.reverted_by(&run, &holders);
        let Some((target, object)) = reverted.filter(|_| !self.respites.contains_key(&run.applier))
        else {
            self.admit(now.monotonic, &run, &holders);
            return None;
        };

        let (applier, earlier) = (run.applier.clone(), self.waits.remove(&run.applier));
        let wait = Wait {
            since: earlier.as_ref().map_or(now, |wait| wait.since),
            has_closed_windows: earlier.as_ref().is_some_and(|wait| wait.has_closed_windows),
            target: earlier.map_or_else(|| target.clone(), |wait| wait.target),
            run,
            holders,
            object,
            denied_at: now.monotonic,
            has_requested_run: false,
        };
        let hold = self.hold_of(&wait);
        self.waits.insert(applier, wait);
        Some((target, hold))
    }

    /// Takes the end of a fetch: the applier and the revisions that have the commit, or `None` if it has failed.
    pub(super) fn note_fetched(
        &mut self,
        now: Now,
        order: &FetchOrder,
        fetched: Option<(Reference, Vec<CommitId>)>,
    ) {
        let (applier, revisions) = fetched.unzip();
        let is_awaited = self.targets.get_mut(&order.target).is_some_and(|target| {
            target
                .edits
                .note_fetched(now.monotonic, order, revisions.unwrap_or_default())
        });
        let Some(applier) = applier.filter(|_| is_awaited) else {
            return;
        };

        if applier.resource == APPLICATION {
            self.note_declined(now, &applier, order.ordered_at);
        }
        // It does not watch the ConfigMaps that have its values.
        if applier.resource == HELM_RELEASE && !self.waits.contains_key(&applier) {
            self.effects
                .push(Effect::RequestRun(order.target.clone(), applier));
        }
    }

    /// Takes the news that an applier has handled a request, or is gone. Unless it was denied meanwhile, it waits for nothing.
    pub(super) fn note_declined(&mut self, now: Now, applier: &Reference, requested_at: Millis) {
        if self
            .waits
            .get(applier)
            .is_some_and(|wait| wait.denied_at <= requested_at)
        {
            self.waits.remove(applier);
        }
        if let Some(respite) = self.respites.get_mut(applier) {
            respite.note_attempt(now.monotonic);
        }
    }

    /// Lets time pass, and returns what has to be done.
    pub(super) fn advance(&mut self, now: Now) -> Vec<Effect> {
        self.end_overdue(now.monotonic);
        for (key, target) in &mut self.targets {
            let may_fetch = |applier: &ApplierOwner| {
                let respite =
                    kustomization(applier).and_then(|applier| self.respites.get_mut(&applier));
                respite.is_none_or(|respite| respite.permits_fetch(now.monotonic))
            };
            let orders = target.edits.advance(now.monotonic, key, may_fetch);
            self.effects.extend(orders.into_iter().map(Effect::Fetch));
        }

        for (applier, mut wait) in std::mem::take(&mut self.waits) {
            let is_held = self.reverted_by(&wait.run, &wait.holders).is_some();
            if !is_held && !std::mem::replace(&mut wait.has_requested_run, true) {
                self.effects
                    .push(Effect::RequestRun(wait.target.clone(), applier.clone()));
            }

            let timeout = self.timeout_of(&wait.target);
            let commit_at = wait.since.monotonic + timeout - COMMIT_AHEAD.min(timeout / 2);
            if commit_at <= now.monotonic && !std::mem::replace(&mut wait.has_closed_windows, true)
            {
                self.close_windows(&wait.run, &wait.holders);
            }
            self.waits.insert(applier, wait);
        }
        std::mem::take(&mut self.effects)
    }

    /// Returns the holds of a target, and those that have just expired.
    pub(super) fn of_target(&self, key: &TargetKey) -> Vec<Hold> {
        let mut holds = BTreeMap::new();
        for (applier, object) in self
            .targets
            .get(key)
            .into_iter()
            .flat_map(|target| target.edits.held())
        {
            let hold = Hold {
                applier: applier.clone(),
                object: object.clone(),
                deadline: None,
                is_expired: self
                    .respites
                    .values()
                    .any(|respite| respite.owner == *applier),
            };
            holds.insert(applier, hold);
        }

        for wait in self.waits.values() {
            if self
                .reverted_by(&wait.run, &wait.holders)
                .is_some_and(|(target, _)| target == *key)
            {
                holds.insert(&wait.run.owner, self.hold_of(wait));
            }
        }
        let expired = self.respites.values().flat_map(|respite| &respite.expired);
        for (_, hold) in expired.filter(|(target, _)| target == key) {
            holds.insert(&hold.applier, hold.clone());
        }
        holds.into_values().collect()
    }

    fn reverted_by(&self, run: &Run, holders: &[TargetKey]) -> Option<(TargetKey, ResourceId)> {
        holders.iter().find_map(|key| {
            let object = self.targets.get(key)?.edits.reverted_by(run)?;
            Some((key.clone(), object.clone()))
        })
    }

    fn admit(&mut self, now: Millis, run: &Run, holders: &[TargetKey]) {
        self.waits.remove(&run.applier);
        if let Some(respite) = self.respites.get_mut(&run.applier) {
            respite.note_attempt(now);
        }

        self.close_windows(run, holders);
        for key in holders {
            if let Some(target) = self.targets.get_mut(key) {
                target.edits.note_run(run);
            }
        }
    }

    /// A dependant has waited as long as its dependency, so it shares that one's respite.
    fn inherit_respite(&mut self, run: &Run) {
        let respites = run
            .dependencies
            .iter()
            .filter_map(|dependency| self.respites.get(dependency));
        if let Some(until) = respites
            .filter(|respite| respite.after_run.is_none())
            .map(|respite| respite.until)
            .max()
        {
            self.respites.entry(run.applier.clone()).or_insert(Respite {
                owner: run.owner.clone(),
                until,
                after_run: None,
                next_fetch: 0,
                expired: None,
            });
        }
    }

    fn end_overdue(&mut self, now: Millis) {
        self.respites.retain(|_, respite| now < respite.until);

        for (applier, wait) in std::mem::take(&mut self.waits) {
            let timeout = self.timeout_of(&wait.target);
            if now < wait.since.monotonic + timeout {
                self.waits.insert(applier, wait);
                continue;
            }
            self.effects
                .push(Effect::RequestRun(wait.target.clone(), applier.clone()));
            // Somebody has ended the hold on purpose.
            if timeout == 0 {
                continue;
            }

            let expired = self
                .reverted_by(&wait.run, &wait.holders)
                .map(|(target, object)| {
                    let hold = Hold {
                        object,
                        is_expired: true,
                        ..self.hold_of(&wait)
                    };
                    (target, hold)
                });
            self.effects.extend(
                expired
                    .clone()
                    .map(|(target, hold)| Effect::Expired(target, hold)),
            );
            // If nothing held it by then, it only gets the time to take the request. It may be suspended.
            let (limit, after_run) = match expired {
                Some(_) => (MAX_RESPITE, timeout.max(MIN_RESPITE)),
                None => (MIN_RESPITE, 0),
            };
            let respite = Respite {
                owner: wait.run.owner.clone(),
                until: now + limit,
                after_run: Some(after_run),
                next_fetch: 0,
                expired,
            };
            self.respites.insert(applier, respite);
        }
    }

    fn close_windows(&mut self, run: &Run, holders: &[TargetKey]) {
        for key in holders {
            let objects = self
                .targets
                .get(key)
                .map(|target| target.edits.unpushed_in(run));
            let objects = objects.filter(|objects| !objects.is_empty());
            self.effects
                .extend(objects.map(|objects| Effect::CloseWindows(key.clone(), objects)));
        }
    }

    fn hold_of(&self, wait: &Wait) -> Hold {
        Hold {
            applier: wait.run.owner.clone(),
            object: wait.object.clone(),
            deadline: Some(wait.since.wall + self.timeout_of(&wait.target)),
            is_expired: false,
        }
    }

    fn timeout_of(&self, target: &TargetKey) -> Millis {
        self.targets.get(target).map_or(0, |target| target.timeout)
    }
}

fn kustomization(applier: &ApplierOwner) -> Option<Reference> {
    let ApplierOwner::Flux { namespace, name } = applier else {
        return None;
    };
    Some(Reference {
        resource: KUSTOMIZATION,
        namespace: namespace.clone(),
        name: name.clone(),
    })
}
