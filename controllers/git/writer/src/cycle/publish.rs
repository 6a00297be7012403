//! Selection of the base commit, and the compare-and-swap push against it.

use repository::{Advertisement, DefaultBranch, PushOutcome, PushRequest};
use status_store::{ParentState, ParentView, ProvedBy, PublicationErrorKind};

use super::cycle_error::{from_remote, from_store, store_error};
use super::git_context::BaseCommit;
use super::order::{Cycle, Pushed};
use super::{CycleError, ProvedBase, Published, Unanswered};
use crate::journal::{Numbers, Sent, SentWindow};
use crate::state::BranchIdentity;
use model::CommitId;

/// Derives the base commit from a ref advertisement.
pub(super) fn base_commit(identity: &BranchIdentity, advertisement: &Advertisement) -> BaseCommit {
    if let Some(tip) = advertisement.branch(&identity.branch) {
        return BaseCommit {
            tip: Some(tip.clone()),
            root: Some(tip.clone()),
            parent: None,
        };
    }
    let parent = match &identity.parent {
        Some(named) => match advertisement.branch(named) {
            Some(tip) => found(named, tip),
            None => ParentView {
                state: ParentState::Missing,
                branch: Some(named.clone()),
                commit: None,
            },
        },
        None => match advertisement.default_branch() {
            DefaultBranch::Found { branch, tip } => found(&branch, &tip),
            DefaultBranch::Unborn { branch } => ParentView {
                state: ParentState::Unborn,
                branch,
                commit: None,
            },
            DefaultBranch::Missing { branch } => ParentView {
                state: ParentState::Missing,
                branch,
                commit: None,
            },
        },
    };
    BaseCommit {
        tip: None,
        root: parent.commit.clone(),
        parent: Some(parent),
    }
}

fn found(branch: &model::BranchName, tip: &model::CommitId) -> ParentView {
    ParentView {
        state: ParentState::Found,
        branch: Some(branch.clone()),
        commit: Some(tip.clone()),
    }
}

/// Blocks writes while the parent is missing, because they would start an orphan history.
pub(super) fn check_parent(
    identity: &BranchIdentity,
    base_commit: &BaseCommit,
) -> Result<(), CycleError> {
    let Some(ParentView {
        state: ParentState::Missing,
        branch,
        ..
    }) = &base_commit.parent
    else {
        return Ok(());
    };
    let message = match branch {
        Some(parent) => format!(
            "neither branch {:?} nor its parent {:?} is on the remote; push the parent",
            identity.branch.as_str(),
            parent.as_str()
        ),
        None => format!(
            "branch {:?} is not on the remote and the remote's HEAD names no branch; repair HEAD or set parentBranch",
            identity.branch.as_str()
        ),
    };
    Err(CycleError {
        kind: PublicationErrorKind::ParentMissing,
        message,
        not_before: None,
        unanswered: None,
    })
}

/// Builds the error for a push that the server rejected.
pub(super) fn refused(words: &str) -> CycleError {
    CycleError {
        kind: PublicationErrorKind::PushRefused,
        message: format!("the server refused the push: {words}"),
        not_before: None,
        unanswered: None,
    }
}

/// Maximum number of commits named in a rejected push's error.
const NAMED_COMMITS: usize = 3;

impl Cycle<'_> {
    /// Builds an error that names the rejected commits and their authors, since host rules often concern authors.
    pub(super) fn refused_push(&self, words: &str) -> CycleError {
        let named = self.pending.iter().take(NAMED_COMMITS).map(|write| {
            let author = write.author.signature_in(
                &self.request.committer,
                write.target.email_domain.as_deref(),
            );
            format!(
                "{} by {} <{}>",
                write.commit.short(),
                author.name,
                author.email
            )
        });
        let mut commits = named.collect::<Vec<_>>().join(", ");
        if let Some(more @ 1..) = self.pending.len().checked_sub(NAMED_COMMITS) {
            commits = format!("{commits} and {more} more");
        }
        CycleError {
            message: format!("the server refused the push of commit {commits}: {words}"),
            ..refused(words)
        }
    }

    /// Pushes the pending commits, provided that the branch is still at the base commit.
    pub(super) fn push(&mut self) -> Result<Pushed, CycleError> {
        let (Some(base_commit), Some(projection)) =
            (self.git.base_commit.clone(), self.git.projection.as_ref())
        else {
            return Err(store_error(
                "there are no prepared commits to push".to_owned(),
            ));
        };
        let Some(new) = projection.attempt.tip().cloned() else {
            return Err(store_error("the prepared commits have no tip".to_owned()));
        };
        let parent = base_commit.parent.as_ref();
        let request = PushRequest {
            branch: self.git.identity.branch.clone(),
            expected: base_commit.tip.clone(),
            new: new.clone(),
            pack: projection
                .attempt
                .pack()
                .map_err(|error| from_store(&error))?,
            parent_check: parent
                .and_then(|parent| Some((parent.branch.clone()?, parent.commit.clone()?))),
            must_be_empty: parent.is_some_and(|parent| parent.state == ParentState::Unborn),
        };
        self.note(&new, base_commit.tip.as_ref())?;
        // After the journal, which may have been slow. A push that is delayed beyond this point names the tip that it
        // was planned on, so it cannot land on top of a successor's commit.
        self.check_fence()?;
        match self.git.remote.push(&request) {
            PushOutcome::Landed { tip } => {
                self.note_pushed(&tip, base_commit.tip.is_none());
                self.land(tip).map(|()| Pushed::Landed)
            }
            PushOutcome::Moved { now, advertisement } => {
                Ok(Pushed::Moved(now.map(|_| Box::new(advertisement))))
            }
            PushOutcome::Refused { text } => Ok(Pushed::Refused(text)),
            PushOutcome::Transient(error) | PushOutcome::Failed(error) => Err(from_remote(&error)),
            PushOutcome::Ambiguous { sent, cause } => {
                let unanswered = Unanswered {
                    commit: sent,
                    on: base_commit.tip,
                    through: self.pending.last().map(|last| last.id),
                };
                Err(CycleError {
                    unanswered: Some(unanswered),
                    ..from_remote(&cause)
                })
            }
        }
    }

    pub(super) fn check_fence(&self) -> Result<(), CycleError> {
        let fence = self.git.fence.as_ref();
        if fence.is_some_and(|fence| !fence.allows_push()) {
            return Err(CycleError {
                kind: PublicationErrorKind::NotLeader,
                message: "pushes are paused until the leader election Lease is renewed".to_owned(),
                not_before: None,
                unanswered: None,
            });
        }
        Ok(())
    }

    /// Journals the push before it is sent. A push of only snapshots needs no record, as a new writer gets newer ones.
    fn note(&self, commit: &CommitId, on: Option<&CommitId>) -> Result<(), CycleError> {
        let mut windows = Vec::from_iter(self.pending.iter().filter_map(|it| self.sent_window(it)));
        let mut numbers = Numbers::default();
        for write in &self.pending {
            numbers.extend(&write.numbers);
        }
        // Replayed from the journal, an earlier edit that needs no commit could undo one of these.
        for (draft, decided) in self.request.drafts.iter().zip(&self.outcome.drafts) {
            if let super::DraftResult::Classified(verdict) = &decided.result
                && verdict.write.is_none()
                && verdict.refused.is_empty()
                && self.pending.last().is_some_and(|last| draft.id < last.id)
                && !self.saves.wait_for(std::iter::once(draft.id))
            {
                numbers.extend(&draft.numbers);
                windows.push(SentWindow {
                    target: draft.target_key().clone(),
                    numbers: draft.numbers.clone(),
                    commit: None,
                    results: verdict
                        .results(draft.entries())
                        .with_masked_names(draft)
                        .into(),
                    overwritten: Vec::new(),
                });
            }
        }
        let saves = self
            .saves
            .sent_with(&self.pending, &self.outcome, &mut numbers);
        let Some(push_log) = self.git.push_log.as_ref().filter(|_| !numbers.is_empty()) else {
            return Ok(());
        };
        let sent = Sent {
            commit: commit.clone(),
            on: on.cloned(),
            numbers,
            saves,
            windows,
        };
        push_log.note(&sent).map_err(|closed| CycleError {
            kind: PublicationErrorKind::Unreachable,
            message: closed.to_string(),
            not_before: None,
            unanswered: None,
        })
    }

    /// Returns what the next process has to report of a write, if this one does not get the answer to its push.
    fn sent_window(&self, write: &crate::state::PendingWrite) -> Option<SentWindow> {
        let mut overwritten = write.overwritten.clone();
        for one in &mut overwritten {
            let mut earlier = self.pending.iter();
            if let Some(own) = earlier.find(|it| Some(it.id) == one.unpushed) {
                one.commit = own.commit.clone();
            }
            one.unpushed = None;
        }
        write.window.as_ref().map(|window| SentWindow {
            target: write.target.key.clone(),
            numbers: write.numbers.clone(),
            commit: Some(write.commit.clone()),
            results: write.results.with_masked_names(window).into(),
            overwritten,
        })
    }

    fn land(&mut self, tip: model::CommitId) -> Result<(), CycleError> {
        if let Some(last) = self.pending.last() {
            self.outcome.published = Some(Published {
                tip: tip.clone(),
                through: last.id,
                by: ProvedBy::Push,
            });
        }
        self.outcome.base = Some(ProvedBase {
            commit: Some(tip.clone()),
            by: ProvedBy::Push,
            parent: None,
        });
        let written = std::mem::take(&mut self.pending);
        self.git.base_commit = Some(BaseCommit {
            tip: Some(tip.clone()),
            root: Some(tip),
            parent: None,
        });
        if let Some(projection) = self.git.projection.take() {
            let store = self.git.opened_store()?;
            // The push has succeeded regardless of the cache: a store that cannot take the objects is fetched again.
            if let Err(error) = store.accept(projection.attempt) {
                tracing::warn!(branch = %self.git.identity.key, %error, "dropping the local store");
                self.git.drop_store();
                return Ok(());
            }
        }
        self.note_objects(&written);
        self.unscanned
            .extend(written.iter().map(|write| write.target.key.clone()));
        Ok(())
    }

    /// Scans the folders that were pushed to or that moved in a lost race. Done last, so that it delays no push.
    pub(super) fn scan_remaining(&mut self) {
        if self.unscanned.is_empty() || self.git.store.is_none() {
            return;
        }
        let mut targets = self.request.targets.clone();
        targets.retain(|target| self.unscanned.contains(&target.key));
        if let Err(cycle_error) = self.scan_folders(&targets) {
            // What was pushed stays pushed, and the next cycle starts with a store that is fetched again.
            tracing::warn!(branch = %self.git.identity.key, "dropping the local store: {}", cycle_error.message);
            self.git.drop_store();
        }
    }
}
