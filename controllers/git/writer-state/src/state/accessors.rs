//! Read-only access to the state, for [`report`](crate::report).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use model::{ClaimKey, Collection, CommitId, Gap, Now, TargetKey};
use status_store::{ApplierView, PushView, ReadRequest, SharedView};

use super::{
    Base, BranchIdentity, BranchState, Draft, OpenWindow, PendingWrite, RetryClock, TargetState,
    Targets,
};

impl BranchState {
    pub fn identity(&self) -> &BranchIdentity {
        &self.identity
    }

    pub(crate) fn base(&self) -> Option<&Base> {
        self.base.as_ref()
    }

    pub(crate) fn foreign(&self) -> Option<&CommitId> {
        self.foreign.as_ref()
    }

    pub fn open_windows(&self) -> &[OpenWindow] {
        &self.windows
    }

    pub(crate) fn pending(&self) -> &VecDeque<Arc<PendingWrite>> {
        &self.writes.pending
    }

    pub(crate) fn drafts(&self) -> &VecDeque<Arc<Draft>> {
        &self.writes.drafts
    }

    pub(crate) fn targets(&self) -> &Targets {
        &self.targets
    }

    pub fn retry_clock(&self) -> Option<&RetryClock> {
        self.retry.as_ref()
    }

    /// Returns the start of the wait for a host permit, once it is long enough to report.
    pub(crate) fn waits_since(&self) -> Option<Now> {
        self.cycle.reported_since()
    }

    pub(crate) fn last_push(&self) -> Option<&PushView> {
        self.last_push.as_ref().map(|(view, _)| view)
    }

    /// Returns the recovered writes and the messages that are held behind them.
    pub(crate) fn recovered(&self) -> impl Iterator<Item = status_store::PendingView> + '_ {
        self.recovery.pending()
    }

    pub(crate) fn open_gaps(
        &self,
        key: &TargetKey,
        target: &TargetState,
    ) -> BTreeMap<Collection, Gap> {
        self.gaps.open(key, target)
    }

    pub(crate) fn shared_view(&self, target: &TargetKey) -> Option<SharedView> {
        let (view, state) = (self.applies.shared_view(target)?, self.targets.get(target)?);
        let awaits_applier = !state.has_no_applier() && state.comparisons.is_waiting_for_apply();
        let awaits_edit = !state.has_no_applier() && self.ledger.has_reverted(target);
        Some(SharedView {
            has_had_folder: state.has_had_folder,
            is_git_ahead: view.is_git_ahead || awaits_applier || awaits_edit,
            ..view
        })
    }

    pub(crate) fn read_request(&self, target: &TargetKey) -> ReadRequest {
        self.applies.read_request(target)
    }

    pub(crate) fn applier_views(&self) -> BTreeMap<ClaimKey, ApplierView> {
        self.applies.applier_views(&self.facts(), &self.targets)
    }

    /// Counts the changes of a target that wait to be classified.
    pub(crate) fn parked_changes(&self, target: Option<&TargetKey>) -> usize {
        self.applies.parked_count(target)
    }

    pub(crate) fn buffered(&self) -> usize {
        self.buffered_bytes()
    }
}
