//! When each applier on the branch is asked to apply, and what becomes of its writes.
//!
//! [`attempts`] runs the phases of an apply, [`events`] decides which watch events are edits, [`snapshots`] keeps a
//! snapshot from undoing unapplied commits, [`outage`] applies while pushes fail, and [`view`] publishes the state.
//! [`observed`] follows what appliers do on their own. A folder without a claim has the same state as one with a claim, and never starts an attempt.
//! [`applied`] moves the base commit.
//!
//! [`Applies`] changes nothing but itself. It returns what the branch must do, and [`super::sharing`] does that.

mod applied;
mod attempts;
mod edits;
mod events;
mod observed;
mod orphans;
mod outage;
mod overflow;
mod parked;
mod paused_fields;
mod reasons;
mod replaced;
mod snapshots;
mod targets;
mod tips;
mod view;
mod writers;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use model::{ClaimKey, Collection, CommitId, FieldPath, Millis, Now, ResourceId, TargetKey};
use observed::Observed;
use parked::Parked;
use status_store::{ApplyCounts, ApplyFailure, FollowedCommit, Leftover};

use self::reasons::Reasons;
use self::tips::Tips;
use super::{Targets, WriteId, WriteQueue};
use crate::applier::{AppliedRevision, OperationFacts, Writable};
use crate::effect::Occurrence;

pub(super) use applied::Apply;
pub(super) use edits::fields_of;
pub(super) use events::{Admission, Classified, Decision};
pub(super) use parked::Released;
pub(super) use replaced::Replaced;

/// How long an applier is remembered after its last target, so that its hand-back can ask for a flush.
const LINGER: Millis = 60_000;

/// The appliers of a branch.
#[derive(Debug, Clone, Default)]
pub(super) struct Applies {
    appliers: BTreeMap<ClaimKey, Applier>,
    /// The shared folders without a claim.
    unclaimed: BTreeMap<TargetKey, Applier>,
    tips: Tips,
    attempts: u64,
    observations: u64,
    /// Numbers the requests to observers.
    reads: u64,
    occurrences: Vec<Occurrence>,
}

/// The state of the branch that applies depend on.
pub(super) struct BranchFacts {
    pub(super) now: Now,
    /// The tip that appliers are expected to follow.
    pub(super) tip: Option<CommitId>,
    /// When the branch's position on the remote was last confirmed.
    pub(super) proved_at: Option<Millis>,
    /// When the current series of failed cycles began.
    pub(super) failing_since: Option<Millis>,
    /// Whether the branch is proposed in pull requests.
    pub(super) is_proposed: bool,
    pub(super) open_windows: u64,
    pub(super) is_intake_open: bool,
    pub(super) is_cycle_running: bool,
    pub(super) is_save_collecting: bool,
    pub(super) is_winding_down: bool,
}

/// Actions that the branch must take before its next call.
#[derive(Default)]
#[must_use]
pub(super) struct Requests {
    pub(super) close_window: bool,
    pub(super) ls_remote: bool,
    /// Collections that need a fresh snapshot.
    pub(super) resyncs: Vec<(TargetKey, Collection, Writable)>,
    /// Objects whose edits were left out as another applier's.
    pub(super) newly_covered: Vec<(TargetKey, ResourceId)>,
    pub(super) applies: Vec<(TargetKey, Apply)>,
}

impl Requests {
    fn resync(&mut self, target: &TargetKey, collection: Collection) {
        self.resyncs
            .push((target.clone(), collection, Writable::NONE));
    }
}

/// The state of one claim's applier, or of the appliers of one folder without a claim. Times are monotonic.
#[derive(Debug, Clone, Default)]
struct Applier {
    targets: BTreeSet<TargetKey>,
    /// One for each target.
    observed: BTreeMap<TargetKey, Observed>,
    is_unclaimed: bool,
    /// Whether the folder has no applier.
    by_hand: bool,
    /// Whether the first base was the tip, for lack of an applier that names its commit.
    is_base_assumed: bool,
    known_since: Millis,
    /// When the last target left.
    unused_since: Option<Millis>,
    catch_up_after: Option<Millis>,
    control: Control,
    phase: Phase,
    due: Reasons,
    due_since: Option<Now>,
    /// When the first push of ours since the last apply landed.
    behind_since: Option<Millis>,
    retry: Option<Retry>,
    applied: Option<AppliedRevision>,
    /// The last applied commit that every object was compared with.
    base: Option<CommitId>,
    /// The base when this process began.
    first_base: Option<CommitId>,
    /// The collections that have had a snapshot since then.
    planned: BTreeSet<Collection>,
    /// Without a claim, the base when no edit was last waiting to be published.
    backlog_base: Option<CommitId>,

    /// Whether the cluster may be behind for a cause that no reason names: a start, or somebody else's operation.
    is_unverified: bool,
    /// Until when the watch may still report that the last apply overwrote an edit. The base stays meanwhile.
    exposed_until: Millis,
    /// An applied commit that becomes the base once every object has been compared with it.
    applied_base: Option<CommitId>,
    leftovers: BTreeSet<Leftover>,
    /// User edits that no confirmed operation contains yet.
    edits: BTreeMap<(TargetKey, ResourceId), Vec<Edit>>,
    /// Without a claim, the write before which `edits` has been cleared.
    forgotten_before: Option<WriteId>,
    /// Writes that make an apply due once they are published.
    after_push: BTreeMap<WriteId, Reasons>,
    /// Refused objects for which an apply was requested.
    reapplied: BTreeSet<(TargetKey, ResourceId)>,
    /// Closed apply windows, oldest first.
    windows: VecDeque<Window>,
    /// What the last operation of an earlier process attempted.
    recorded_attempts: Vec<CommitId>,
    parked: VecDeque<Parked>,
    read_request: u64,
    read_done: u64,
    followed: BTreeMap<CommitId, Followed>,
    counts: ApplyCounts,
    /// The last commit that the applier's source fetched, and when that was reported.
    fetched: Option<(CommitId, Millis)>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Control {
    /// No dispatcher has reported yet.
    #[default]
    Unreported,
    Lost,
    Held {
        held_by: Option<String>,
    },
    Releasing,
}

#[derive(Debug, Clone, Default)]
enum Phase {
    #[default]
    Idle,
    /// Every write before `mark` is being published.
    Flushing {
        mark: WriteId,
    },
    Preparing {
        attempt: Attempt,
        /// A commit to confirm that the running cycle may be pushing.
        offered: Option<CommitId>,
    },
    Applying {
        attempt: Option<Attempt>,
        facts: OperationFacts,
        is_unresolved: bool,
    },
    Released {
        tip: Option<CommitId>,
    },
}

#[derive(Debug, Clone)]
struct Attempt {
    number: u64,
    commit: CommitId,
    position: u64,
    mark: WriteId,
    reasons: Reasons,
}

#[derive(Debug, Clone)]
struct Retry {
    failure: ApplyFailure,
    attempts: u32,
    at: Millis,
}

#[derive(Debug, Clone)]
struct Edit {
    field: FieldPath,
    /// No later than the write that publishes it.
    write: WriteId,
    /// Whether an apply has reverted it, or may have before this process started.
    is_overwritten: bool,
    /// Whether it leaves the finalizers without the one that makes Argo CD delete an Application's objects.
    drops_cascade: bool,
}

#[derive(Debug, Clone)]
struct Window {
    facts: OperationFacts,
    fences: BTreeMap<(TargetKey, Collection), u128>,
    closed_at: Millis,
    /// The base while the window was open.
    base: Option<CommitId>,
}

#[derive(Debug, Clone)]
struct Followed {
    position: u64,
    state: FollowedCommit,
    /// Whether somebody else pushed since the commit was last found on the branch.
    is_doubted: bool,
}

impl Applies {
    fn of_target(&mut self, target: &TargetKey) -> Option<&mut Applier> {
        let mut claimed = self.appliers.values_mut();
        (self.unclaimed.get_mut(target))
            .or_else(|| claimed.find(|applier| applier.targets.contains(target)))
    }

    fn get(&self, target: &TargetKey) -> Option<&Applier> {
        let mut claimed = self.appliers.values();
        (self.unclaimed.get(target))
            .or_else(|| claimed.find(|applier| applier.targets.contains(target)))
    }

    fn all(&self) -> impl Iterator<Item = &Applier> {
        self.appliers.values().chain(self.unclaimed.values())
    }

    fn all_mut(&mut self) -> impl Iterator<Item = &mut Applier> {
        self.appliers
            .values_mut()
            .chain(self.unclaimed.values_mut())
    }

    /// Returns whether no folder is shared and no applier is remembered.
    pub(super) fn is_empty(&self) -> bool {
        self.all().next().is_none()
    }

    pub(super) fn claims(&self) -> Vec<ClaimKey> {
        self.appliers.keys().cloned().collect()
    }

    pub(super) fn announce(&mut self, occurrence: Occurrence) {
        self.occurrences.push(occurrence);
    }

    pub(super) fn take_occurrences(&mut self) -> impl Iterator<Item = Occurrence> {
        self.occurrences.drain(..)
    }

    /// Returns whether a flush is waiting, which suspends the push cooldown.
    pub(super) fn is_flushing(&self) -> bool {
        let mut appliers = self.appliers.values();
        appliers.any(|applier| matches!(applier.phase, Phase::Flushing { .. }))
    }

    pub(super) fn has_queries(&self) -> bool {
        self.all().any(Applier::has_queries)
    }

    pub(super) fn parked_bytes(&self, item_charge: usize) -> usize {
        let parked = self.all().flat_map(|applier| &applier.parked);
        parked.map(|parked| parked.size() + item_charge).sum()
    }

    /// Counts the parked changes of one target, or of all.
    pub(super) fn parked_count(&self, target: Option<&TargetKey>) -> usize {
        let parked = self.all().flat_map(|applier| &applier.parked);
        let changes = parked.filter(|parked| parked.is_change());
        changes
            .filter(|parked| target.is_none_or(|target| parked.target() == target))
            .count()
    }

    /// Returns the earliest timer that has not fired.
    pub(super) fn next_deadline(&self, branch: &BranchFacts) -> Option<Millis> {
        let timers = self.all().flat_map(|applier| {
            let own = [
                applier.unused_since.map(|since| since + LINGER),
                applier.retry.as_ref().map(|retry| retry.at),
                applier.catch_up_at(),
                Some(applier.exposed_until),
                applier
                    .due_since
                    .map(|since| since.monotonic + attempts::RESYNC_WAIT),
            ];
            own.into_iter()
                .flatten()
                .chain(applier.parked.iter().map(|parked| parked.wait_until))
        });
        let flush = branch.flush_timeout_at().filter(|_| self.is_flushing());
        timers
            .chain(flush)
            .filter(|at| *at > branch.now.monotonic)
            .min()
    }

    /// Notes that a write is on the remote, or needs no commit after all.
    pub(super) fn note_write_settled(&mut self, write: WriteId, is_published: bool) {
        for applier in self.appliers.values_mut() {
            if let Some(reasons) = applier.after_push.remove(&write).filter(|_| is_published) {
                applier.due.add(reasons);
            }
        }
    }

    /// Moves each applier's base commit as far as the cluster has caught up.
    pub(super) fn advance_bases(
        &mut self,
        branch: &BranchFacts,
        targets: &Targets,
        writes: &WriteQueue,
    ) -> Requests {
        let bases = Vec::from_iter(self.all().map(|applier| applier.base.clone()));
        self.advance_unclaimed(branch, targets, writes);

        let mut requests = Requests::default();
        for (applier, before) in self.all_mut().zip(bases) {
            applier.advance_base(branch, targets);
            // The base stands for the commit of an applier that names none.
            if applier.base != before {
                requests.applies.extend(applier.applies());
            }
        }
        requests
    }
}

impl Applier {
    fn has_queries(&self) -> bool {
        self.parked.iter().any(Parked::needs_query)
            || self
                .observed
                .values()
                .any(|observed| !observed.unchecked.is_empty())
            || self.followed.values().any(|followed| followed.is_doubted)
    }

    /// Returns an apply for each of its targets.
    fn applies(&self) -> impl Iterator<Item = (TargetKey, Apply)> {
        let apply = || Apply {
            owner: None,
            is_forward: true,
        };
        self.targets
            .iter()
            .map(move |target| (target.clone(), apply()))
    }

    fn catch_up_at(&self) -> Option<Millis> {
        Some(self.behind_since?.saturating_add(self.catch_up_after?))
    }

    /// Returns the due reasons together with those of the attempt in flight.
    fn unanswered(&self) -> Reasons {
        let mut reasons = self.due;
        if let Phase::Preparing { attempt, .. }
        | Phase::Applying {
            attempt: Some(attempt),
            ..
        } = &self.phase
        {
            reasons.add(attempt.reasons);
        }
        reasons
    }

    /// Returns whether Git may contain something that the cluster does not.
    fn is_git_ahead(&self) -> bool {
        let reasons = self.unanswered();
        self.is_unverified
            || reasons.has(Reasons::FOREIGN)
            || reasons.has(Reasons::REPAIR)
            || matches!(self.phase, Phase::Applying { .. })
    }
}

impl Followed {
    fn is_open(&self) -> bool {
        matches!(
            self.state,
            FollowedCommit::Applying | FollowedCommit::Retrying(_)
        )
    }
}
