//! Decides which removals `spec.prune.limit` withholds, and when a target without a limit has removed too much.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use manifests::plan::RemovedWorkloads;
use model::{CommitId, FolderPath, Millis, RefusalCode, ResourceId, TargetKey};
use serde::{Deserialize, Serialize};
use status_store::UnwrittenKind;

use super::{BranchState, Draft, DraftKind, PendingWrite, WriteId};
use crate::cycle::DraftPlan;
use crate::effect::Occurrence;

/// The period over which removals are counted.
const PERIOD: Millis = 60_000;
/// Fewer removals cause no warning, however small the folder is.
const MASS_REMOVAL: usize = 10;

/// The recent and the withheld removals of one target. A cycle decides on a copy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PruneLimit {
    /// The time and number of the removals of each recent write.
    recent: Vec<(Millis, usize)>,
    /// When each build last lost a workload.
    #[serde(default)]
    shrunk_builds: BTreeMap<FolderPath, Millis>,
    /// Every removal before this time is withheld.
    closed_until: Millis,
    withheld: BTreeSet<ResourceId>,
    /// Whether a restart has lost the names of some withheld removals.
    has_unnamed: bool,
}

/// When and how a draft's removals were found.
#[derive(Debug, Clone, Copy)]
pub struct Occasion {
    at: Millis,
    /// A snapshot or a recovery, which may find a withheld removal again.
    may_repeat: bool,
}

impl From<&Draft> for Occasion {
    fn from(draft: &Draft) -> Self {
        Self {
            at: draft.closed_at.wall,
            may_repeat: match &draft.kind {
                DraftKind::Window { entries, .. } => {
                    entries.iter().any(|it| it.recovered.is_some())
                }
                DraftKind::Resync(_) => true,
            },
        }
    }
}

impl PruneLimit {
    /// Returns those of a draft's removals that must not be written.
    pub fn withhold(
        &self,
        limit: Option<u32>,
        occasion: Occasion,
        mut removals: BTreeSet<ResourceId>,
    ) -> BTreeSet<ResourceId> {
        let new = removals
            .iter()
            .filter(|id| !self.repeats(occasion, id))
            .count();
        let recent = self
            .recent
            .iter()
            .filter(|(at, _)| occasion.at < at + PERIOD);
        let total = new + recent.map(|(_, count)| count).sum::<usize>();
        let is_closed =
            limit.is_some_and(|limit| occasion.at < self.closed_until || total > limit as usize);
        removals.retain(|id| is_closed || self.repeats(occasion, id));
        removals
    }

    /// Returns whether a draft takes the last of several workloads from a build, which counts as exceeding the limit.
    pub fn empties_build(
        &self,
        occasion: Occasion,
        builds: &BTreeMap<FolderPath, RemovedWorkloads>,
    ) -> bool {
        builds.iter().any(|(build, workloads)| {
            let has_shrunk = self
                .shrunk_builds
                .get(build)
                .is_some_and(|at| occasion.at < at + PERIOD);
            workloads.empties_build(has_shrunk.into())
                && workloads
                    .removed
                    .iter()
                    .any(|id| !self.repeats(occasion, id))
        })
    }

    /// Takes the result of planning a draft.
    pub fn note_verdict(&mut self, draft: &Draft, verdict: &DraftPlan) {
        let removed = verdict
            .write
            .as_ref()
            .map_or(0, |it| it.actions.removals.len());
        for build in &verdict.details.shrunk_builds {
            self.shrunk_builds
                .insert(build.clone(), draft.closed_at.wall);
        }
        let omitted = verdict.details.omitted.iter();
        let withheld = omitted.filter(|(_, it)| it.code == RefusalCode::PruneLimitExceeded);
        self.note(draft.into(), removed, withheld.map(|(id, _)| id));
    }

    fn note<'a>(
        &mut self,
        occasion: Occasion,
        removed: usize,
        withheld: impl Iterator<Item = &'a ResourceId>,
    ) {
        if removed > 0 {
            self.recent.retain(|(at, _)| occasion.at < at + PERIOD);
            self.recent.push((occasion.at, removed));
        }
        for id in withheld {
            if !self.repeats(occasion, id) {
                self.closed_until = self.closed_until.max(occasion.at + PERIOD);
                self.withheld.insert(id.clone());
            }
        }
    }

    fn repeats(&self, occasion: Occasion, id: &ResourceId) -> bool {
        occasion.may_repeat && (self.has_unnamed || self.withheld.contains(id))
    }
}

impl BranchState {
    /// Returns the state of each target that has a draft, with the withheld removals that its record still has.
    pub(super) fn prune_limits(&mut self) -> BTreeMap<TargetKey, PruneLimit> {
        let keys: BTreeSet<_> = self
            .writes
            .drafts
            .iter()
            .map(|it| it.target_key())
            .collect();
        let limits = keys.into_iter().filter_map(|key| {
            let target = self.targets.get_mut(key)?;
            let (record, limit) = (&target.record, &mut target.prune_limit);
            let entries =
                record.of_reason(UnwrittenKind::Deletion, RefusalCode::PruneLimitExceeded);
            limit.withheld = entries.filter_map(|it| it.refusal.object.clone()).collect();
            let mut truncated =
                record.of_reason(UnwrittenKind::Period, RefusalCode::RecordTruncated);
            limit.has_unnamed = (target.config.prune_limit.is_some() || !limit.withheld.is_empty())
                && truncated.next().is_some();
            Some((key.clone(), limit.clone()))
        });
        limits.collect()
    }
}

/// Notices when a target without a limit removes most of its folder.
#[derive(Debug, Clone, Default)]
pub(super) struct MassRemoval {
    /// The number of documents before each unpublished write that removes some.
    planned: BTreeMap<WriteId, usize>,
    /// The recent commits that removed documents, oldest first, each with its time and their number.
    pushed: VecDeque<(Millis, usize, CommitId)>,
    /// The number of documents that are left, if a warning is due.
    due: Option<usize>,
}

impl MassRemoval {
    pub(super) fn note_verdict(&mut self, verdict: &DraftPlan) {
        if let Some(write) = &verdict.write
            && write.target.prune_limit.is_none()
            && !write.actions.removals.is_empty()
        {
            self.planned.insert(write.id, verdict.details.documents);
        }
    }

    pub(super) fn note_pushed(&mut self, write: &PendingWrite) {
        self.planned = self.planned.split_off(&write.id);
        if let Some(before) = self.planned.remove(&write.id) {
            self.add(
                write.closed_at.wall,
                write.actions.removals.len(),
                before,
                &write.commit,
            );
        }
    }

    fn add(&mut self, at: Millis, count: usize, before: usize, commit: &CommitId) {
        // One push may carry the commits of a long outage.
        if self.due.is_none() {
            self.pushed.retain(|(then, ..)| at < then + PERIOD);
        }
        self.pushed.push_back((at, count, commit.clone()));
        let (removed, left) = (self.removed(), before.saturating_sub(count));
        if removed >= MASS_REMOVAL && removed > left {
            self.due = Some(left);
        }
    }

    fn removed(&self) -> usize {
        self.pushed.iter().map(|(_, count, _)| count).sum()
    }

    /// Returns the warning about the last push, if one is due.
    pub(super) fn take_warning(&mut self, target: &TargetKey) -> Option<Occurrence> {
        Some(Occurrence::MassRemoval {
            left: self.due.take()?,
            target: target.clone(),
            removed: self.removed(),
            commits: self
                .pushed
                .iter()
                .map(|(.., commit)| commit.clone())
                .collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use model::{ObjectName, TypeId};

    use super::*;

    /// Runs drafts under a limit of 3: the second, whether it is a snapshot, a letter per removal, and those withheld.
    fn check(mut limit: PruneLimit, drafts: &[(Millis, bool, &str, &str)]) {
        let id = |name: char| ResourceId {
            type_id: TypeId::new("", "namespaces"),
            namespace: None,
            name: ObjectName::new(name.to_string()).unwrap(),
        };
        for &(second, may_repeat, removals, expected) in drafts {
            let occasion = Occasion {
                at: second * 1000,
                may_repeat,
            };
            let withheld = limit.withhold(Some(3), occasion, removals.chars().map(id).collect());
            assert_eq!(withheld, expected.chars().map(id).collect(), "at {second}");
            limit.note(occasion, removals.len() - withheld.len(), withheld.iter());
        }
    }

    #[test]
    fn passing_the_limit_withholds_removals_until_a_minute_has_had_none() {
        let drafts = [
            (0, false, "abc", ""),
            (60, false, "de", ""),
            (70, false, "fg", "fg"),
            (129, false, "h", "h"),
            (188, true, "i", "i"),
            (248, false, "jkl", ""),
        ];
        check(PruneLimit::default(), &drafts);
    }

    #[test]
    fn a_snapshot_neither_writes_nor_counts_a_withheld_removal() {
        let drafts = [
            (0, false, "abcd", "abcd"),
            (100, true, "abcde", "abcd"),
            (101, false, "f", ""),
        ];
        check(PruneLimit::default(), &drafts);
        let restarted = PruneLimit {
            has_unnamed: true,
            ..PruneLimit::default()
        };
        check(restarted, &[(0, true, "a", "a"), (1, false, "b", "")]);
    }

    #[test]
    fn the_last_workload_empties_a_build_only_within_a_minute_of_another() {
        let id = ResourceId {
            type_id: TypeId::new("apps", "deployments"),
            namespace: None,
            name: ObjectName::new("web").unwrap(),
        };
        let builds = [(
            FolderPath::root(),
            RemovedWorkloads {
                removed: [id].into(),
                left: 0,
            },
        )]
        .into();
        let limit = PruneLimit {
            shrunk_builds: [(FolderPath::root(), 0)].into(),
            ..PruneLimit::default()
        };
        let empties = |at| {
            limit.empties_build(
                Occasion {
                    at,
                    may_repeat: false,
                },
                &builds,
            )
        };
        assert_eq!([PERIOD - 1, PERIOD].map(empties), [true, false]);
    }

    #[test]
    fn removing_ten_documents_and_over_half_within_a_minute_is_a_mass_removal() {
        let commit = CommitId::new("a".repeat(40)).unwrap();
        for (documents, each, apart, due) in [
            (19, 5, 1, Some(9)),
            (20, 5, 1, None),
            (8, 4, 1, None),
            (10, 5, PERIOD, None),
        ] {
            let mut removal = MassRemoval::default();
            removal.add(0, each, documents, &commit);
            removal.add(apart, each, documents - each, &commit);
            assert_eq!(removal.due, due, "{documents}");
        }
    }
}
