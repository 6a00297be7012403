//! Changes the branch as the life cycle has decided. Every push is a compare-and-swap, and none is forced.

use model::CommitId;
use repository::{Merge, PushOutcome, PushRequest};
use writer_state::pull_request::{BranchUpdate, Commits, MergeBase, Refs};

use super::Error;
use super::commits::FOLLOWS;
use crate::commit_message::with_scope_of;
use crate::cycle::cycle_error::from_remote;
use crate::cycle::order::Cycle;
use crate::pull_request::Proposal;

impl Cycle<'_> {
    pub(super) fn update_branch(
        &mut self,
        proposal: &Proposal,
        refs: &Refs,
        update: BranchUpdate,
    ) -> Result<(), Error> {
        let (Some(tip), Some((parent, _))) =
            (&refs.branch.tip, self.git.branch_cache.parent.clone())
        else {
            return Ok(());
        };
        let branch = self.git.identity.branch.clone();
        let forget = || {
            let mut state = proposal.state();
            state.record.forget();
            state.was_edited = false;
        };
        if !refs.exists || update == BranchUpdate::Delete {
            proposal.state().deleted_at = Some(tokio::time::Instant::now());
        }
        match update {
            BranchUpdate::Forget | BranchUpdate::GiveUp => {
                self.outcome.lost = (update == BranchUpdate::GiveUp).then(|| tip.clone());
                forget();
                return Ok(());
            }
            BranchUpdate::Delete => match self.send(
                "delete the branch",
                &PushRequest::deletion(branch, tip.clone()),
            ) {
                Ok(true) => forget(),
                Ok(false) => {}
                Err(Error::Permanent(message)) => {
                    tracing::warn!(branch = %self.git.identity.key, "keeping the branch from now on: {message}");
                    proposal.state().record.is_created = false;
                }
                Err(error) => return Err(error),
            },
            BranchUpdate::Restore(commits) => {
                let request = PushRequest {
                    branch,
                    expected: None,
                    new: tip.clone(),
                    pack: self.git.opened_store()?.pack_of(&commits)?,
                    parent_check: None,
                    must_be_empty: false,
                };
                self.send("restore the branch", &request)?;
            }
            BranchUpdate::Merge {
                base,
                theirs,
                follows,
            } => {
                let trailer = follows
                    .map(|head| format!("\n\n{FOLLOWS}{head}"))
                    .unwrap_or_default();
                let message =
                    self.scoped_message(refs, tip, &format!("merge {parent} into {branch}"))?
                        + &trailer;
                self.push_merge(proposal, (&base, tip, &theirs), Some(&theirs), message)?;
            }
            BranchUpdate::Revert { head, base } => {
                let message = self.scoped_message(refs, tip, "revert the closed pull request")?
                    + &format!("\n\n{FOLLOWS}{head}");
                self.push_merge(
                    proposal,
                    (&MergeBase::Commit(head), tip, &base),
                    None,
                    message,
                )?;
            }
        }
        self.ls_remote()?;
        Ok(())
    }

    /// Returns a message with the scope of our newest commit, since a host's rule may require one.
    fn scoped_message(
        &mut self,
        refs: &Refs,
        tip: &CommitId,
        summary: &str,
    ) -> Result<String, Error> {
        let message = self.own_message(summary);
        for commit in self.divergence(tip, &refs.parent)?.1 {
            let accepted = self.summary(&commit)?;
            if let Some(scoped) =
                with_scope_of(&message, &accepted.message).filter(|_| accepted.is_mirrored)
            {
                return Ok(scoped);
            }
        }
        Ok(message)
    }

    fn push_merge(
        &mut self,
        proposal: &Proposal,
        (base, tip, theirs): (&MergeBase, &CommitId, &CommitId),
        second_parent: Option<&CommitId>,
        message: String,
    ) -> Result<(), Error> {
        let (mut attempt, Merge::Clean(tree)) = self.merge(base, tip, theirs)? else {
            return Ok(());
        };
        let (text, key) = (self.commit_text(message), self.signing()?);
        let request = PushRequest {
            branch: self.git.identity.branch.clone(),
            expected: Some(tip.clone()),
            new: attempt.commit_merged(tree, second_parent, &text, key.as_deref())?,
            pack: attempt.pack()?,
            parent_check: self.git.branch_cache.parent.clone(),
            must_be_empty: false,
        };
        let what = second_parent.map_or(
            "revert the closed changes",
            |_| "merge the parent into the branch",
        );
        if self.send(what, &request)? {
            proposal.state().record.tip = Some(request.new);
            self.git.opened_store()?.accept(attempt)?;
        }
        Ok(())
    }

    /// Returns whether the push landed; otherwise the branch or its parent has moved.
    fn send(&mut self, what: &str, request: &PushRequest) -> Result<bool, Error> {
        self.check_fence()?;
        match self.git.remote.push(request) {
            PushOutcome::Landed { .. } => {
                tracing::info!(branch = %self.git.identity.key, "pushed to {what}");
                Ok(true)
            }
            PushOutcome::Moved { .. } => Ok(false),
            PushOutcome::Refused { text } => Err(Error::Permanent(format!(
                "the server refused a push to {what}: {text}"
            ))),
            PushOutcome::Transient(cause)
            | PushOutcome::Failed(cause)
            | PushOutcome::Ambiguous { cause, .. } => Err(from_remote(&cause).into()),
        }
    }
}
