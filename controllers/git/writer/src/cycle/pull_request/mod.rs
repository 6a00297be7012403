//! The Git job's part in pull requests: it runs the life cycle whenever it has read the refs.
//!
//! [`commits`] answers the life cycle's questions, [`update`] changes the branch, and [`changes`] lists the objects for
//! the description. A failure here shows in the pull request's condition and holds back no write.
//! [`unmerged`] refuses edits of objects that are outdated on the branch. [`events`] feeds the change log.

mod changes;
mod commits;
mod events;
mod unmerged;
mod update;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{BranchName, CommitId};
use pull_requests::Branches;
use repository::Advertisement;
use status_store::ledger::{ProposalEvent, ProposalState};
use status_store::{BranchRecord, PublicationErrorKind, PullRequestFailure, PullRequestProgress};
use writer_state::pull_request::{
    HostCall, Reading, Refs, Situation, Step, Waiting, before_update, follow_tip, next,
};

use super::CycleError;
use super::order::Cycle;
use crate::pull_request::{Decision, Proposal, link};
use crate::state::WriteSource;

/// How often the branch is changed, or found moved, before the job goes on.
const MAX_UPDATES: usize = 6;

/// What the Git job remembers about the branch between cycles.
#[derive(Default)]
pub(super) struct BranchCache {
    /// The parent and its tip, as last advertised.
    parent: Option<(BranchName, CommitId)>,
    /// The last tip of the parent that was fetched.
    fetched: Option<CommitId>,
    /// The commits that the parent lacks.
    commits: BTreeMap<CommitId, commits::Summary>,
    changes: Option<changes::Listed>,
    /// Whether the search for a merge base has failed, so that deepening again would only delay each write.
    is_unrelated: bool,
}

/// What one cycle knows about the pull request.
#[derive(Default)]
pub(super) struct CycleState {
    /// Taken before the cycle reads the refs.
    reading: Arc<Reading>,
    divergences: BTreeMap<(CommitId, CommitId), (CommitId, Vec<CommitId>)>,
    /// Why the branch could not be changed. It is not tried again in this cycle.
    failure: Option<String>,
    /// Whether the branch was prepared without a current answer of the host.
    is_unread: bool,
}

/// Why the life cycle cannot go on.
pub(super) enum Error {
    Transient(CycleError),
    /// It takes a person.
    Permanent(String),
}

impl BranchCache {
    /// Returns the tip of the pull request's base, unless only the branch has the commit.
    pub(super) fn parent_tip_after(&self, commit: Option<&CommitId>) -> Option<CommitId> {
        let is_own = commit.is_some_and(|commit| self.commits.contains_key(commit));
        self.fetched.clone().filter(|_| !is_own)
    }

    /// Returns what others have committed to a pull request's branch, and our reverts of closed changes.
    pub(super) fn reviewers_commits(&self) -> Vec<super::history::Step> {
        let commits = self.commits.iter().filter(|(_, it)| !it.is_mirrored);
        commits
            .map(|(commit, it)| (commit.clone(), it.parent.clone()))
            .collect()
    }
}

impl CycleState {
    pub(super) fn new(proposal: Option<&Proposal>) -> Self {
        Self {
            reading: proposal
                .map(|it| Arc::clone(&it.state().reading))
                .unwrap_or_default(),
            ..Self::default()
        }
    }
}

impl Cycle<'_> {
    pub(super) fn note_parent(&mut self, advertisement: &Advertisement) {
        let git = &mut *self.git;
        let name = git
            .identity
            .parent
            .clone()
            .or_else(|| git.inspection.default_branch());
        let name = name.filter(|name| git.proposal.is_some() && *name != git.identity.branch);
        let tip = name
            .as_ref()
            .and_then(|name| advertisement.branch(name).cloned());
        self.outcome.parent.clone_from(&tip);
        git.inspection.set_parent_tip(tip.clone());
        git.branch_cache.parent = name.zip(tip);
    }

    /// Records that the pending writes were pushed.
    pub(super) fn note_pushed(&mut self, tip: &CommitId, is_created: bool) {
        let Some(proposal) = &self.git.proposal else {
            return;
        };
        let mut state = proposal.state();
        let before = state.record.tip.replace(tip.clone());
        if is_created {
            (state.record.is_created, state.record.is_rewritten) = (true, false);
            if before.is_some() {
                state
                    .events
                    .push(ProposalEvent::BranchGone(ProposalState::Withdrawn));
            }
            self.outcome.lost = self.outcome.lost.take().or(before);
        }
        state.was_edited |= self.pending.iter().any(|it| it.source == WriteSource::Live);
    }

    /// Merges, deletes or restores the branch, so that writes are planned on the right commit.
    pub(super) fn prepare_branch(&mut self) -> Result<(), CycleError> {
        let Some(proposal) = self.git.proposal.clone() else {
            return Ok(());
        };
        self.check_has_base()?;
        let waiting = self.waiting();
        let result = self.run_life_cycle(&proposal, waiting);
        self.pull_request.is_unread = matches!(result, Ok((_, Some(HostCall::Read))));
        let Err(error) = result else {
            return Ok(());
        };
        let exists = self
            .git
            .base_commit
            .as_ref()
            .is_some_and(|it| it.tip.is_some());
        match error {
            // A new branch would take the place of the one that has to be restored.
            Error::Transient(error) if !exists => return Err(error),
            Error::Transient(CycleError { message, .. }) | Error::Permanent(message) => {
                self.pull_request.failure = Some(message);
            }
        }
        Ok(())
    }

    /// Blocks writes to the default branch that no pull request could carry, since they would skip the review.
    fn check_has_base(&self) -> Result<(), CycleError> {
        let branch = &self.git.identity.branch;
        let is_default = self.git.inspection.default_branch().as_ref() == Some(branch);
        let is_own_parent = self.git.identity.parent.as_ref() == Some(branch);
        if self.git.branch_cache.parent.is_some() || !(is_default || is_own_parent) {
            return Ok(());
        }
        Err(CycleError {
            kind: PublicationErrorKind::ParentMissing,
            message: format!(
                "branch {branch} has no other branch as the base of its pull request; use a GitBranch with a new \
                 spec.branch and spec.parentBranch: {branch}, or remove spec.pullRequest to push directly"
            ),
            not_before: None,
            unanswered: None,
        })
    }

    /// Leaves the tracker what it needs. Called when the cycle has pushed what it can.
    pub(super) fn report_branch(&mut self) {
        let Some(proposal) = self
            .git
            .proposal
            .clone()
            .filter(|_| self.git.store.is_some())
        else {
            return;
        };
        let waiting = self.waiting();
        let (progress, call) = self.run_life_cycle(&proposal, waiting).unwrap_or_else(|error| {
            let (Error::Transient(CycleError { message, .. }) | Error::Permanent(message)) = error;
            tracing::warn!(branch = %self.git.identity.key, "cannot maintain the pull request's branch: {message}");
            (PullRequestProgress::Failing(PullRequestFailure::Branch, message), Some(HostCall::Read))
        });
        let decision = self.git.branch_cache.parent.clone().map(|(base, parent)| {
            let refs = self.refs(&proposal, parent);
            Decision {
                branches: Branches {
                    head: self.git.identity.branch.clone(),
                    base,
                },
                changes: self.list_changes(&refs).ok().flatten(),
                seen: self.pull_request.reading.pull_request.as_ref().map(link),
                refs,
                call,
            }
        });
        proposal.decide(progress, decision);
    }

    fn run_life_cycle(
        &mut self,
        proposal: &Proposal,
        waiting: Waiting,
    ) -> Result<(PullRequestProgress, Option<HostCall>), Error> {
        let reading = Arc::clone(&self.pull_request.reading);
        for _ in 0..MAX_UPDATES {
            let parent = self.fetch_parent()?;
            self.follow_branch(proposal, &parent)?;
            let refs = self.refs(proposal, parent);
            let was_edited = proposal.state().was_edited;
            let situation = Situation {
                refs: &refs,
                reading: &reading,
                waiting,
                was_edited,
            };
            let step = next(situation, self)?;
            self.report_pull_request(proposal, situation, &step);
            match (step, &self.pull_request.failure) {
                (Step::Rest(progress, call), _) => return Ok((progress, call)),
                (Step::Update(_), Some(failure)) => return Err(Error::Permanent(failure.clone())),
                (Step::Update(update), None) => {
                    proposal.state().record = before_update(situation, &update);
                    self.update_and_report(proposal, &refs, update)?;
                }
            }
        }
        Err(Error::Transient(super::order::contended(
            "the branch or its parent keeps moving".to_owned(),
        )))
    }

    fn fetch_parent(&mut self) -> Result<CommitId, Error> {
        let known = self.git.branch_cache.fetched.take();
        let Some((_, parent)) = self.git.branch_cache.parent.clone() else {
            return Err(Error::Permanent(format!(
                "branch {} has no base for a pull request: spec.parentBranch, or else the default branch, must be another \
                 branch that exists",
                self.git.identity.branch
            )));
        };
        self.fetch(&parent, known.as_ref())?;
        Ok(self.git.branch_cache.fetched.insert(parent).clone())
    }

    /// Brings the record up to date with the remote.
    fn follow_branch(&mut self, proposal: &Proposal, parent: &CommitId) -> Result<(), Error> {
        let Some(tip) = self.git.base_commit.as_ref().and_then(|it| it.tip.clone()) else {
            return Ok(());
        };
        let mut sent = self.request.unanswered.iter().chain(&self.request.doubtful);
        let record = proposal.state().record.clone();
        let record = if sent.any(|sent| sent.on.is_none() && sent.commit == tip) {
            proposal.state().was_edited = true;
            BranchRecord {
                is_created: true,
                is_rewritten: false,
                tip: Some(tip),
                ..record
            }
        } else {
            let reading = Arc::clone(&self.pull_request.reading);
            follow_tip(&record, (&tip, parent), &reading, self)?
        };
        proposal.state().record = record;
        Ok(())
    }

    fn refs(&self, proposal: &Proposal, parent: CommitId) -> Refs {
        Refs {
            branch: proposal.state().record.clone(),
            exists: self
                .git
                .base_commit
                .as_ref()
                .is_some_and(|it| it.tip.is_some()),
            parent,
        }
    }

    fn waiting(&self) -> Waiting {
        let drafts = self.request.drafts.iter().skip(self.outcome.drafts.len());
        let drafts = drafts
            .filter(|it| !it.target.suspended)
            .map(|it| it.source());
        let sources = Vec::from_iter(self.pending.iter().map(|it| it.source).chain(drafts));
        match sources.contains(&WriteSource::Live) {
            true => Waiting::Edit,
            false if sources.is_empty() => Waiting::Nothing,
            false => Waiting::Resync,
        }
    }
}

impl From<CycleError> for Error {
    fn from(error: CycleError) -> Self {
        Self::Transient(error)
    }
}

impl From<repository::StoreError> for Error {
    fn from(error: repository::StoreError) -> Self {
        Self::Transient(super::cycle_error::from_store(&error))
    }
}
