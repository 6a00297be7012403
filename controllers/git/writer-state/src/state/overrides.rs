//! Tells editors, on their objects, of an override that is in the way or was removed, and of an applier that fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::observation::Observation;
use model::overrides::{APPLIER_FAILS, DROPPED_TIME, Override, OverrideState, automation_warning};
use model::{ApplierOwner, DesiredObject, Millis, Now, ResourceId, TargetKey};

use super::{BranchState, TargetState};
use crate::cycle::{CleanupOutcome, DroppedFix};
use crate::effect::{Effect, LiveReference, Notice, Occurrence};

/// How many objects of one release are told.
const MAX_OBJECTS: usize = 3;
/// How many notices of one target wait for their objects.
const MAX_UNTOLD: usize = 200;

/// The overrides of one target.
#[derive(Debug, Clone, Default)]
pub struct Overrides {
    /// As of the last scan.
    pub all: Arc<[Override]>,
    /// The appliers whose last build or apply has failed.
    pub failing: Arc<BTreeSet<ApplierOwner>>,
    /// The subjects of those that are in the way, and have been announced.
    announced: BTreeSet<String>,
    /// The failing appliers that have not.
    newly_failing: BTreeSet<ApplierOwner>,
    /// What cleanups have done to objects that are not known yet, as just after a start. Oldest first.
    untold: Vec<(Override, News)>,
    /// The fixes that the tip lacks because of a cleanup.
    dropped: Vec<Dropped>,
}

#[derive(Debug, Clone)]
struct Dropped {
    report: Override,
    /// `None` after that time, or after an edit of its object.
    listed_until: Option<Millis>,
}

/// The reason and the message of an Event.
type News = (Notice, String);

impl Overrides {
    /// Returns those of the last scan, and the recently dropped fixes.
    pub fn listed(&self) -> Arc<[Override]> {
        if self.dropped.is_empty() {
            return Arc::clone(&self.all);
        }
        let dropped = self.dropped.iter().filter(|it| it.listed_until.is_some());
        let dropped = dropped.map(|it| it.report.dropped());
        self.all.iter().cloned().chain(dropped).collect()
    }

    pub(super) fn note_observation(&mut self, observation: &Observation) {
        for (owner, reading) in &observation.readings {
            match (reading.is_failing, self.failing.contains(owner)) {
                (true, false) => {
                    Arc::make_mut(&mut self.failing).insert(owner.clone());
                    self.newly_failing.insert(owner.clone());
                }
                (false, true) => drop(Arc::make_mut(&mut self.failing).remove(owner)),
                _ => {}
            }
        }
    }
}

impl BranchState {
    /// Announces what has changed since the last cycle. An override waits until its object is known.
    pub(super) fn announce_overrides(&mut self, now: Now, effects: &mut Vec<Effect>) {
        for (key, target) in self.targets.all_mut() {
            for dropped in &mut target.overrides.dropped {
                dropped.listed_until.take_if(|end| *end <= now.monotonic);
            }
            let all = Arc::clone(&target.overrides.all);
            let mut announced = BTreeSet::new();
            for found in all.iter().filter(|it| it.is_in_the_way()) {
                let subject = found.subject();
                let is_new = !target.overrides.announced.contains(&subject);
                let objects = if is_new {
                    objects_of(target, found)
                } else {
                    Vec::new()
                };
                announced.extend((!is_new || !objects.is_empty()).then_some(subject));
                let told = objects
                    .into_iter()
                    .map(|it| notice(key, it, Notice::StaleOverride, found.to_string()));
                effects.extend(told);
            }
            target.overrides.announced = announced;
            tell_known_objects(key, target, effects);
        }
    }

    /// Warns of each applier that has begun to fail, on its objects with an override.
    pub(super) fn announce_failing_appliers(&mut self, effects: &mut Vec<Effect>) {
        for (key, target) in self.targets.all_mut() {
            let failing = std::mem::take(&mut target.overrides.newly_failing);
            if failing.is_empty() {
                continue;
            }
            let overridden = target
                .overrides
                .all
                .iter()
                .filter(|it| it.is_deployed_by(&failing));
            let mut objects = Vec::from_iter(overridden.flat_map(|it| objects_of(target, it)));
            objects.sort_by_key(|it| it.id());
            objects.dedup_by_key(|it| it.id());
            let told = objects
                .into_iter()
                .map(|it| notice(key, it, Notice::ApplyFailed, APPLIER_FAILS.to_owned()));
            effects.extend(told);
        }
    }

    pub(super) fn announce_cleanup(&mut self, cleanup: CleanupOutcome, effects: &mut Vec<Effect>) {
        if let Ok(commit) = &cleanup.result {
            for found in &cleanup.overrides {
                let news = news_of_cleanup(found, cleanup.is_restoration, commit.short());
                self.tell_editors(&cleanup.target, found, news, effects);
            }
        }
        effects.push(Effect::Announce(Box::new(Occurrence::Cleanup(cleanup))));
    }

    /// Replaces the dropped fixes of a target, and warns of each new one that no cleanup has announced.
    pub(super) fn take_dropped_fixes(
        &mut self,
        now: Now,
        key: &TargetKey,
        fixes: Vec<DroppedFix>,
        effects: &mut Vec<Effect>,
    ) {
        let Some(target) = self.targets.get_mut(key) else {
            return;
        };
        let earlier = std::mem::take(&mut target.overrides.dropped);
        for DroppedFix { report, cleanup } in fixes {
            let subject = report.subject();
            let known = earlier.iter().find(|it| it.report.subject() == subject);
            if known.is_none() && report.loss().is_none() {
                let message = format!(
                    "{subject} has its value from before a fix again, because commit {} has removed that fix; if it is still needed, make the edit again or revert that commit",
                    cleanup.short()
                );
                let news = (Notice::FixDropped, message);
                target.overrides.untold.push((report.clone(), news));
            }
            let end = now.after(DROPPED_TIME).monotonic;
            target.overrides.dropped.push(Dropped {
                listed_until: known.map_or(Some(end), |it| it.listed_until),
                report,
            });
        }
        tell_known_objects(key, target, effects);
    }

    /// Warns of the edits that Flux's image automation will undo.
    pub(super) fn announce_automated_images(
        &self,
        key: &TargetKey,
        policies: &BTreeMap<ResourceId, String>,
        effects: &mut Vec<Effect>,
    ) {
        effects.extend(policies.iter().filter_map(|(id, policy)| {
            let object = self.targets.get(key)?.live_object(id)?;
            Some(notice(
                key,
                object,
                Notice::AutomatedImage,
                automation_warning(policy),
            ))
        }));
    }

    fn tell_editors(
        &mut self,
        key: &TargetKey,
        found: &Override,
        news: News,
        effects: &mut Vec<Effect>,
    ) {
        if let Some(target) = self.targets.get_mut(key) {
            target.overrides.untold.push((found.clone(), news));
            tell_known_objects(key, target, effects);
        }
    }
}

impl TargetState {
    /// Stops listing the fixes that some objects have lost. Whoever edits one has seen what it runs.
    pub(super) fn forget_dropped_fixes(&mut self, edited: &[ResourceId]) {
        let mut dropped = std::mem::take(&mut self.overrides.dropped);
        for fix in &mut dropped {
            let objects = objects_of(self, &fix.report);
            if objects.iter().any(|it| edited.contains(it.id())) {
                fix.listed_until = None;
            }
        }
        self.overrides.dropped = dropped;
    }
}

fn tell_known_objects(key: &TargetKey, target: &mut TargetState, effects: &mut Vec<Effect>) {
    let mut untold = std::mem::take(&mut target.overrides.untold);
    untold.retain(|(found, (reason, message))| {
        let objects = objects_of(target, found);
        effects.extend(
            objects
                .iter()
                .map(|it| notice(key, it, *reason, message.clone())),
        );
        objects.is_empty()
    });
    untold.drain(..untold.len().saturating_sub(MAX_UNTOLD));
    target.overrides.untold = untold;
}

fn news_of_cleanup(found: &Override, is_restoration: bool, commit: &str) -> News {
    let (notice, what) = match (found.state, found.loss()) {
        _ if is_restoration => (
            Notice::OverrideRestored,
            format!("is restored in commit {commit}, because the commit that ended it is reverted"),
        ),
        (OverrideState::Moved, _) => (
            Notice::OverrideMoved,
            format!("follows its list item in commit {commit}"),
        ),
        (_, Some(cause)) => (
            Notice::FixDropped,
            format!(
                "is removed in commit {commit}, because {cause}; if the fix is still needed, make the edit again"
            ),
        ),
        (_, None) => (
            Notice::OverrideRemoved,
            format!("has ended, and is removed in commit {commit}"),
        ),
    };
    (
        notice,
        format!("the override of {} {what}", found.subject()),
    )
}

/// Returns the live objects that an override is about. For a release those are its workloads, if it has any.
fn objects_of<'t>(target: &'t TargetState, found: &Override) -> Vec<&'t Arc<DesiredObject>> {
    if let Some(id) = &found.object {
        return Vec::from_iter(target.live_object(id));
    }
    let is_in_namespace = |id: &ResourceId| {
        id.namespace.as_ref().map(model::Namespace::as_str) == found.namespace.as_deref()
    };
    let is_about = |object: &&Arc<DesiredObject>| match (&found.release, object.applier()) {
        // Git need not give the namespace of a HelmRelease.
        (
            Some(ApplierOwner::HelmRelease { name, .. }),
            Some(ApplierOwner::HelmRelease { name: live, .. }),
        ) => name == live,
        (Some(release), applier) => Some(release) == applier,
        (None, _) => object.served().kind == found.kind && object.id().name.as_str() == found.name,
    };
    let mut objects = Vec::from_iter(
        target
            .live_objects()
            .filter(|it| is_in_namespace(it.id()))
            .filter(is_about),
    );
    let is_workload =
        |it: &&Arc<DesiredObject>| ["apps", "batch"].contains(&&*it.id().type_id.group);
    if objects.iter().any(is_workload) {
        objects.retain(is_workload);
    }
    objects.truncate(MAX_OBJECTS);
    objects
}

fn notice(target: &TargetKey, object: &DesiredObject, notice: Notice, message: String) -> Effect {
    Effect::Announce(Box::new(Occurrence::ForEditor {
        target: target.clone(),
        object: object.id().clone(),
        live: LiveReference {
            served: Arc::clone(object.served()),
            uid: object.uid().cloned(),
        },
        notice,
        message,
    }))
}
