//! What the appliers of a folder do on their own, as far as the target's observer has read it.
//!
//! A reading only shows the present. Each change of an applier's attempt therefore closes a window, and a watch event
//! up to the window's fence is judged by the commits on both sides of it, however late it arrives.

mod evidence;
mod progress;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use model::observation::{ApplierState, Attempt, Observation, Reading};
use model::{ApplierOwner, Collection, CommitId, Millis, ResourceId};
use status_store::{Leftover, ReadRequest};

pub(super) use self::evidence::Evidence;
use super::Tips;
use super::overflow::Overflow;
use crate::applier::{OperationFacts, RecordedState};

/// How many closed windows of one applier are kept for late events.
const MAX_WINDOWS: usize = 8;

/// The appliers of one target, and the objects and fields that are not written because of them.
#[derive(Debug, Clone, Default)]
pub(super) struct Observed {
    /// The last request, and the last one that was answered.
    request: u64,
    pub(super) answered: u64,
    /// What is to be read, each with the number of its last request.
    wanted_appliers: BTreeMap<Option<ApplierOwner>, u64>,
    appliers: BTreeMap<ApplierOwner, Seen>,
    /// Collections whose snapshots were planned without an answer, and so removed nothing.
    pub(super) overdue: BTreeSet<Collection>,
    /// What an earlier process last saw applied.
    recorded: Option<CommitId>,
    pub(super) refused_fields: BTreeSet<Leftover>,
    pub(super) paused: super::paused_fields::PausedFields,
    pub(super) overflow: Overflow,
    pub(super) left_out: BTreeMap<ResourceId, ApplierOwner>,
    /// Objects that an applier has created, until the Git job has looked for their documents.
    pub(super) unchecked: BTreeMap<ResourceId, ApplierOwner>,
    /// Objects that the last snapshot has left out, because a change of theirs was parked.
    pub(super) skipped: BTreeSet<ResourceId>,
    pub(super) capture: Arc<model::Capture>,
}

/// What is known about one applier.
#[derive(Debug, Clone, Default)]
struct Seen {
    reading: Reading,
    /// The last commit that it applied as a whole.
    applied: Option<CommitId>,
    /// Whether that commit was applied after the recorded one. A forced push can make an old one the tip again.
    has_moved: bool,
    /// Commits that it has attempted since.
    attempted: Vec<CommitId>,
    /// Its last attempt that has ended.
    ended: Attempt,
    /// What it was seen to attempt after that.
    running: OperationFacts,
    windows: VecDeque<Window>,
}

#[derive(Debug, Clone)]
struct Window {
    since: Vec<CommitId>,
    facts: OperationFacts,
    fences: Arc<BTreeMap<Collection, u128>>,
    closed_at: Millis,
}

impl Observed {
    pub(super) fn new(recorded: &RecordedState) -> Self {
        let marks = recorded.refused_fields.iter().cloned();
        let (paused, refused_fields): (BTreeSet<_>, _) =
            marks.partition(|mark| mark.kept_by == model::applier::KeptBy::Pause);
        Self {
            recorded: recorded.observed.clone(),
            refused_fields,
            paused: super::paused_fields::PausedFields::new(paused),
            overflow: Overflow::new(recorded.unlisted.clone()),
            ..Self::default()
        }
    }

    /// Lets the base move to a commit that was applied before this process began, since no forced push brought it back.
    pub(super) fn trust_recorded(&mut self) {
        for seen in self.appliers.values_mut() {
            seen.has_moved = true;
        }
    }

    /// Asks for a read of an object's applier, or of all appliers if it names none.
    pub(super) fn want(&mut self, number: u64, owner: Option<&ApplierOwner>) {
        self.request = number;
        let owner = owner.filter(|owner| owner.kind().is_some());
        self.wanted_appliers.insert(owner.cloned(), number);
    }

    pub(super) fn awaits_answer(&self) -> bool {
        self.answered < self.request
    }

    pub(super) fn read_request(&self) -> ReadRequest {
        ReadRequest {
            number: self.request,
            appliers: self.wanted_appliers.keys().cloned().collect(),
        }
    }

    pub(super) fn applied_commit(&self, owner: &ApplierOwner) -> Option<&CommitId> {
        let seen = self.appliers.get(owner)?;
        seen.applied
            .as_ref()
            .filter(|_| !seen.reading.is_new && !seen.reading.lacks_commit)
    }

    /// Returns the commits that an applier has tried, if it fails.
    pub(super) fn failed_commits(&self, owner: &ApplierOwner) -> &[CommitId] {
        let failing = self.appliers.get(owner).filter(|it| it.reading.is_failing);
        failing.map_or(&[], |it| &it.reading.attempt.commits)
    }

    pub(super) fn applier_with(&self, id: &model::ResourceId, kind: &str) -> Option<&ApplierOwner> {
        let has_object = |seen: &Seen| {
            seen.reading
                .inventory
                .iter()
                .any(|it| it.contains(id, kind))
        };
        let found = self.applying().find(|(_, seen)| has_object(seen));
        found.map(|(owner, _)| owner)
    }

    pub(super) fn applied_by(&self) -> impl Iterator<Item = planning::status::AppliedBy> {
        self.applying()
            .map(|(owner, seen)| planning::status::AppliedBy {
                owner: owner.clone(),
                commit: seen
                    .applied
                    .clone()
                    .filter(|_| !seen.reading.is_new && !seen.reading.lacks_commit),
                inventory: seen.reading.created_objects().cloned(),
            })
    }

    /// Returns the appliers of which an observation has news for the comparison.
    fn applies_in(&self, observation: &Observation, tips: &Tips) -> Vec<super::Apply> {
        let apply = |(owner, reading): &(ApplierOwner, Reading)| {
            let before = self.appliers.get(owner);
            let facts = |it: &Reading| (it.state, it.is_new, it.lacks_commit);
            let had_commit = before.and_then(|seen| seen.applied.as_ref());
            let commit = reading.applied.as_ref().or(had_commit);
            let is_same = before.is_some_and(|seen| {
                facts(&seen.reading) == facts(reading)
                    && had_commit == commit
                    && seen.reading.created_objects() == reading.created_objects()
            });
            // A commit that we have not fetched yet is a later one.
            let [old, new] = [had_commit, commit].map(|commit| tips.position(commit?));
            (!is_same).then(|| super::Apply {
                owner: Some(owner.clone()),
                is_forward: new.is_none() || new >= old,
            })
        };
        observation.readings.iter().filter_map(apply).collect()
    }

    fn take(&mut self, now: Millis, observation: Observation) {
        self.answered = self.answered.max(observation.request);
        self.wanted_appliers
            .retain(|_, number| *number > observation.request);
        let fences = observation.fences.into_iter();
        let fences = fences.filter_map(|(collection, at)| Some((collection, at.parse().ok()?)));
        let fences = Arc::new(fences.collect());
        for (owner, reading) in observation.readings {
            let seen = self.appliers.entry(owner).or_insert_with(|| Seen {
                applied: self
                    .recorded
                    .clone()
                    .or(reading.attempt.commits.first().cloned()),
                has_moved: self.recorded.is_none(),
                ended: Attempt {
                    commits: Vec::from_iter(self.recorded.clone()),
                    started_at: None,
                },
                ..Seen::default()
            });
            seen.take(now, reading, &fences);
        }
    }

    /// Forgets what was left out or refused because its applier did not apply the folder, and now does. Returns the objects.
    fn forget_left_out(&mut self, observation: &Observation) -> Vec<ResourceId> {
        let readings = observation
            .readings
            .iter()
            .filter(|(_, it)| it.state == ApplierState::Applying);
        let returned: BTreeSet<_> = readings
            .map(|(owner, _)| owner)
            .filter(|owner| self.applying().all(|(known, _)| known != *owner))
            .collect();
        if returned.is_empty() {
            return Vec::new();
        }
        let objects = self
            .left_out
            .extract_if(.., |_, owner| returned.contains(owner));
        let objects: Vec<_> = objects.map(|(id, _)| id).collect();

        self.refused_fields
            .retain(|field| !objects.contains(&field.object));
        objects
    }

    /// Returns the applier that an object names, or else all of them.
    fn responsible<'a>(
        &'a self,
        owner: Option<&'a ApplierOwner>,
    ) -> Vec<(&'a ApplierOwner, &'a Seen)> {
        match owner.filter(|owner| owner.kind().is_some()) {
            Some(owner) => Vec::from_iter(self.appliers.get_key_value(owner)),
            None => self.appliers.iter().collect(),
        }
    }

    pub(super) fn is_applied_by(&self, owner: &ApplierOwner) -> bool {
        self.applying().any(|(it, _)| it == owner)
    }

    fn applying(&self) -> impl Iterator<Item = (&ApplierOwner, &Seen)> {
        let all = self.appliers.iter();
        all.filter(|(_, seen)| seen.reading.state == ApplierState::Applying)
    }

    /// Returns whether an applier applies the folder from this repository.
    pub(super) fn is_applied(&self) -> bool {
        self.applying().next().is_some()
    }

    pub(super) fn is_running(&self) -> bool {
        self.appliers.values().any(|seen| seen.reading.is_running)
    }

    /// Returns the position of the oldest commit that the appliers have applied, if all of them rest at a known one.
    fn resting_position(&self, tips: &Tips) -> Option<u64> {
        let readings = self.applying().map(|(_, seen)| &seen.reading);
        let positions =
            readings.map(|it| tips.position(it.applied.as_ref().filter(|_| !it.is_running)?));
        positions.min().flatten()
    }

    /// Returns whether an object has its applier's labels only as a copy: the applier has never written or listed it.
    pub(super) fn is_copy(&self, object: &model::DesiredObject) -> bool {
        object.applied_at().is_none()
            && object.other_applier().is_none()
            && self.is_unlisted(object)
    }

    /// Returns whether the applier that has marked an object lists its objects, and not this one.
    pub(super) fn is_unlisted(&self, object: &model::DesiredObject) -> bool {
        let seen = object.applier().and_then(|owner| self.appliers.get(owner));
        let inventory = seen.and_then(|seen| seen.reading.inventory.as_ref());
        inventory.is_some_and(|inventory| !inventory.contains(object.id(), &object.served().kind))
    }

    /// Returns whether these appliers all list their objects, and no applier lists this one.
    pub(super) fn is_in_no_inventory(
        &self,
        object: &model::DesiredObject,
        near: &[ApplierOwner],
    ) -> bool {
        let inventory = |owner| self.appliers.get(owner)?.reading.inventory.as_ref();
        let mut all = self.appliers.keys().filter_map(inventory);
        near.iter().all(|owner| inventory(owner).is_some())
            && !all.any(|it| it.contains(object.id(), &object.served().kind))
    }

    pub(super) fn applied_commits(&self) -> impl Iterator<Item = &CommitId> {
        self.applying().flat_map(|(_, seen)| seen.commits())
    }

    pub(super) fn earlier_commits(&self) -> impl Iterator<Item = &CommitId> {
        self.applying().flat_map(|(_, seen)| {
            let earlier = seen.windows.iter().rev().flat_map(|window| &window.since);
            seen.ended.commits.iter().chain(earlier)
        })
    }

    /// Returns the oldest of the commits that the appliers have last applied. One that was never the tip counts as oldest.
    pub(super) fn oldest_applied(&self, tips: &Tips) -> Option<&CommitId> {
        let applied = self
            .applying()
            .filter_map(|(_, seen)| seen.applied.as_ref());
        applied
            .min_by_key(|commit| tips.position(commit))
            .or(self.recorded.as_ref())
    }
}

impl Seen {
    fn take(&mut self, now: Millis, reading: Reading, fences: &Arc<BTreeMap<Collection, u128>>) {
        let is_first = self.windows.is_empty() && self.running.attempted.is_empty();
        let is_new = reading.attempt != self.ended;
        if is_new || reading.is_running {
            self.running.add(OperationFacts {
                attempted: reading.attempt.commits.clone(),
                force: reading.force,
            });
        }
        if let Some(applied) = &reading.applied {
            self.has_moved |= self.applied.as_ref() != Some(applied);
            self.applied = Some(applied.clone());
            self.attempted.clear();
        } else if is_new && !is_first {
            self.attempted
                .retain(|commit| !reading.attempt.commits.contains(commit));
            self.attempted
                .extend(reading.attempt.commits.iter().cloned());
        }
        if !reading.is_running && !self.running.attempted.is_empty() {
            let before = std::mem::replace(&mut self.ended, reading.attempt.clone());
            let facts = std::mem::take(&mut self.running);
            if is_new {
                self.windows.push_back(Window {
                    since: before.commits,
                    facts,
                    fences: Arc::clone(fences),
                    closed_at: now,
                });
            }
            if self.windows.len() > MAX_WINDOWS {
                self.windows.pop_front();
            }
        }
        self.reading = reading;
    }

    fn commits(&self) -> impl Iterator<Item = &CommitId> {
        self.applied
            .iter()
            .chain(&self.attempted)
            .chain(&self.running.attempted)
    }
}
