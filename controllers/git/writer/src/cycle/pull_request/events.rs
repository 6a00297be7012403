//! Derives from the steps of the life cycle what has become of the branch's commits, for the change log.

use std::collections::BTreeSet;

use model::{CommitId, PullRequestState};
use status_store::ledger::{ProposalEvent, ProposalState};
use writer_state::pull_request::{
    BranchUpdate, Commits, Refs, Situation, Step, verify_merged_head,
};

use super::{Cycle, Error};
use crate::pull_request::{Proposal, link};

impl Cycle<'_> {
    /// Reports the pull request of the reading. Called before the step, while its commits can be read.
    pub(super) fn report_pull_request(
        &mut self,
        proposal: &Proposal,
        Situation { refs, reading, .. }: Situation<'_>,
        step: &Step,
    ) {
        let Some(found) = &reading.pull_request else {
            return;
        };
        if matches!(step, Step::Update(BranchUpdate::Restore(_))) {
            return;
        }
        let url = found.url.as_str().into();
        let is_new = proposal.state().reported.replace(link(found)) != Some(link(found));
        let Some(tip) = &refs.branch.tip else {
            return;
        };
        let is_tip_read = reading
            .refs
            .as_ref()
            .is_some_and(|it| it.branch.tip == refs.branch.tip);
        let event = match &found.state {
            PullRequestState::Open => is_tip_read.then_some(ProposalEvent::Open(url)),
            PullRequestState::Merged(head) => is_new.then(|| ProposalEvent::Ended {
                url,
                state: ProposalState::Merged,
                later: self.commits_after_merge(head, &refs.parent, tip),
            }),
            PullRequestState::Closed(head) => is_new.then(|| ProposalEvent::Ended {
                url,
                state: ProposalState::Withdrawn,
                later: self.commits_after(head, tip),
            }),
        };
        proposal.state().events.extend(event);
    }

    /// Updates the branch, and reports what that does to its commits.
    pub(super) fn update_and_report(
        &mut self,
        proposal: &Proposal,
        refs: &Refs,
        update: BranchUpdate,
    ) -> Result<(), Error> {
        let gone = |state| Some(ProposalEvent::BranchGone(state));
        let found = self.pull_request.reading.pull_request.as_ref();
        let is_closed = found.is_some_and(|it| matches!(it.state, PullRequestState::Closed(_)));
        let event = match &update {
            BranchUpdate::Merge { .. } | BranchUpdate::Restore(_) => None,
            BranchUpdate::Revert { .. } => Some(ProposalEvent::Reverted),
            // The parent has everything that was not closed.
            BranchUpdate::Forget if !is_closed => gone(ProposalState::Merged),
            BranchUpdate::Delete | BranchUpdate::Forget if self.is_in_parent(refs) => {
                gone(ProposalState::Merged)
            }
            BranchUpdate::Delete | BranchUpdate::Forget | BranchUpdate::GiveUp => {
                gone(ProposalState::Withdrawn)
            }
        };
        let result = self.update_branch(proposal, refs, update);
        let mut state = proposal.state();
        if state.record.tip != refs.branch.tip {
            state.events.extend(event);
        }
        result
    }

    fn is_in_parent(&mut self, refs: &Refs) -> bool {
        let ahead = refs
            .branch
            .tip
            .as_ref()
            .and_then(|tip| self.commits_after(&refs.parent, tip));
        ahead.is_some_and(|ahead| ahead.is_empty())
    }

    /// Returns the commits that the parent has not received. A host may count one that was pushed during the merge.
    fn commits_after_merge(
        &mut self,
        head: &CommitId,
        parent: &CommitId,
        tip: &CommitId,
    ) -> Option<BTreeSet<CommitId>> {
        let verified = self
            .has(head)
            .ok()?
            .then(|| verify_merged_head(head, parent, self).ok());
        self.commits_after(verified.flatten().as_ref().unwrap_or(head), tip)
    }

    /// Returns the commits of `tip` that `head` lacks, if they can be read. A failure must not hold up the branch.
    fn commits_after(&mut self, head: &CommitId, tip: &CommitId) -> Option<BTreeSet<CommitId>> {
        if head == tip {
            return Some(BTreeSet::new());
        }
        if !self.has(head).ok()? {
            return None;
        }
        Some(self.divergence(tip, head).ok()?.1.into_iter().collect())
    }
}
