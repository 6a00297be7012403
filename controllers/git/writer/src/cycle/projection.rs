//! The pending writes as commits on the base commit.

use std::collections::BTreeMap;
use std::sync::Arc;

use manifests::{Intent, Outcome, PruneMode};
use model::RefusalCode::{Autoscaled, AutoscalersUnknown, PasswordWithheld, SubstitutedSecret};
use model::{Author, CommitId, Now, Refusal, RefusalScope};
use repository::{Attempt, CommitText, SigningKey, StoreError, TreeEdit};

use super::conflicts::{excluded_fields, leave_out_excluded};
use super::cycle_error::{folder_refusal, from_store, store_error, unsigned};
use super::git_context::{MadeBy, Projection};
use super::keep::{Earlier, Planned};
use super::order::Cycle;
use super::{CycleError, DraftResult, Replay};
use crate::state::{PendingWrite, WriteId};

/// The author of a commit, and the target that has the domain for her email.
pub(super) type Authorship<'a> = (&'a Author, &'a crate::message::TargetConfig);

/// Why a commit could not be made.
pub(super) enum CommitError {
    /// The error concerns the tree that the commit would be built on.
    Store(StoreError),
    /// It stops the whole cycle.
    CycleError(CycleError),
}

impl From<StoreError> for CommitError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Signing(failed) => Self::CycleError(unsigned(failed.to_string())),
            error => Self::Store(error),
        }
    }
}

impl From<CycleError> for CommitError {
    fn from(cycle_error: CycleError) -> Self {
        Self::CycleError(cycle_error)
    }
}

impl Cycle<'_> {
    /// Builds a commit for every pending write on the base commit, unless the projection is up to date.
    pub(super) fn project(&mut self) -> Result<(), CycleError> {
        let root = self
            .git
            .base_commit
            .as_ref()
            .and_then(|base_commit| base_commit.root.clone());
        let wanted: Vec<WriteId> = self.pending.iter().map(|write| write.id).collect();
        // While the key is unavailable, commits already signed with it are kept.
        let maker = match wanted.is_empty() {
            true => None,
            false => self.maker().ok(),
        };
        let current = self.git.projection.as_ref();
        let is_current = |projection: &Projection| {
            let is_ours = projection.made_by.is_none() || maker.is_none();
            projection.root == root
                && projection.writes == wanted
                && (is_ours || projection.made_by == maker)
        };
        if current.is_some_and(is_current)
            && !self.pending.iter().any(|write| self.is_outdated(write))
        {
            return Ok(());
        }
        let attempt = Attempt::new(self.git.opened_store()?, root.as_ref())
            .map_err(|error| from_store(&error))?;
        let before = self.git.projection.replace(Projection {
            root,
            writes: Vec::new(),
            attempt,
            made_by: None,
            kept: BTreeMap::new(),
        });
        let mut earlier = before.map(Earlier::from);
        for write in std::mem::take(&mut self.pending) {
            let made = self.make_again(&write, earlier.as_mut())?;
            self.pending.extend(made.map(Arc::new));
        }
        if let Some(projection) = &mut self.git.projection {
            projection.writes = self.pending.iter().map(|write| write.id).collect();
        }
        Ok(())
    }

    /// Rebuilds the commit of one write, skipping the plan if the earlier commit can be reused.
    fn make_again(
        &mut self,
        write: &PendingWrite,
        earlier: Option<&mut Earlier>,
    ) -> Result<Option<PendingWrite>, CycleError> {
        let Some(earlier) = earlier else {
            return self.replay(write);
        };
        if let Some(made) = self.keep(write, earlier)? {
            return Ok(Some(made));
        }
        earlier.forget_base_commit();
        self.replay(write)
    }

    /// Reapplies the decided actions of one write with full validation, and plans nothing else.
    fn replay(&mut self, write: &PendingWrite) -> Result<Option<PendingWrite>, CycleError> {
        let write = &self.with_current_exclusions(write);
        let policy = self
            .git
            .policy(&write.target, self.prune_for(write), &write.types);
        let snapshot = match self.attempt()?.snapshot(&write.target.folder) {
            Ok(snapshot) => snapshot,
            Err(error) => return self.replay_nowhere(write, &error),
        };
        let mut intents = vec![Intent::Replay(write.actions.clone())];
        let exclusions = &write.target.capture.exclude;
        let mut excluded = excluded_fields(&mut intents, exclusions);
        let whole = leave_out_excluded(&mut intents, exclusions).into_iter();
        excluded.extend(whole.map(|id| (id, model::FieldName::default())));
        // The commit that won the race may have broken a build.
        let mut held = match &write.window {
            Some(window) => self.hold_for_builds(window, &snapshot.files, &policy, &mut intents)?,
            None => super::decide::SetAside::default(),
        };
        let conflicts = self.resolve_conflicts(
            (&write.target, &policy, &snapshot.files),
            write.window.as_deref(),
            &mut intents,
        )?;

        let task = super::plan::Task {
            files: &snapshot.files,
            doubts: &[],
            policy: &policy,
            target: &write.target.key,
            at: write.closed_at,
            author: &write.author,
            draft: None,
        };
        let (mut outcome, values) = self.plan(task, &intents)?;
        held.move_waiting_to(&mut outcome);
        let mut refusals: Vec<_> = if outcome.folder.is_accepted() {
            let left_out = outcome
                .decisions
                .iter()
                .filter(|it| matches!(it.decision, manifests::Decision::LeftOut { .. }));
            let omitted = left_out.filter_map(|it| outcome.differences.omitted.get(&it.id));
            let guarded = outcome.differences.omitted.values().filter(|omission| {
                matches!(
                    omission.code,
                    SubstitutedSecret | PasswordWithheld | Autoscaled | AutoscalersUnknown
                ) || omission.code.is_conflict()
            });
            outcome
                .refusals()
                .chain(omitted)
                .chain(guarded)
                .cloned()
                .collect()
        } else {
            outcome.folder.issues().to_vec()
        };
        if outcome.folder.is_accepted() {
            let kept = self.kept_documents(&policy, &conflicts.stopped_removals);
            for (_, mut report) in conflicts.omitted.clone().into_iter().chain(kept) {
                outcome.differences.secrets.mask_refusal(&mut report);
                refusals.push(report);
            }
        }

        let write = &self.reworded(write, (&outcome, &snapshot.files, &policy, &values))?;
        let commit = match self.commit_plan(
            write.id,
            &write.message,
            (&write.author, &write.target),
            write.closed_at,
            &outcome,
        ) {
            Ok(commit) => commit,
            Err(CommitError::Store(error)) => return self.replay_nowhere(write, &error),
            Err(CommitError::CycleError(cycle_error)) => return Err(cycle_error),
        };
        if let Some(planned) = Planned::alone(&outcome, &policy) {
            self.note_kept(write.id, &write.target, &snapshot.files, planned);
        }
        // What Git keeps is not overwritten any more.
        let mut overwritten = write.overwritten.clone();
        overwritten.retain(|_| !refusals.iter().any(|refusal| refusal.code.is_conflict()));
        let window = write.window.as_deref();
        super::overwrite::merge(&mut overwritten, conflicts.overwritten_by(window, &outcome));
        let more = self.find_overwritten(&write.target, &snapshot.files, &outcome);
        super::overwrite::merge(&mut overwritten, more);
        let mut of_fields = writer_state::results::OfFields {
            refusals: std::mem::take(&mut outcome.differences.of_fields),
            excluded,
        };
        super::details::mask_fields(&outcome.differences.secrets, &mut of_fields);
        if let Some(window) = window {
            super::overwrite::add_edited_by_file(&mut overwritten, window, &outcome);
        }
        let is_fresh = window.is_some_and(|window| !window.is_late());
        let made = commit.map(|commit| PendingWrite {
            was_fresh: is_fresh && write.target.coordination.is_some(),
            overwritten,
            objects: super::decide::changed(&outcome),
            added: super::decide::added(&outcome),
            numbers: super::charts::sent_numbers(&write.numbers, &outcome),
            actions: outcome.decided,
            commit,
            ..write.clone()
        });
        let mut replay = Replay {
            id: write.id,
            write: made,
            refusals,
            of_fields,
        };
        replay.update_results();
        let made = replay.write.clone();
        self.note_replay(replay);
        Ok(made)
    }

    fn with_current_exclusions(&self, write: &PendingWrite) -> PendingWrite {
        let (mut write, current) = (write.clone(), &self.current_config(&write.target).capture);
        if write.target.capture.exclude != current.exclude {
            let capture = &mut Arc::make_mut(&mut write.target).capture;
            Arc::make_mut(capture).exclude.clone_from(&current.exclude);
        }
        write
    }

    /// Refuses a write whose folder path is occupied by something else on the tip. The branch continues.
    fn replay_nowhere(
        &mut self,
        write: &PendingWrite,
        error: &StoreError,
    ) -> Result<Option<PendingWrite>, CycleError> {
        let refusal =
            folder_refusal(error, &write.target.folder).ok_or_else(|| from_store(error))?;
        self.note_replay(Replay {
            id: write.id,
            write: None,
            refusals: vec![refusal],
            of_fields: Default::default(),
        });
        Ok(None)
    }

    /// Reports the result of a replay. A write planned in this same cycle is corrected in its draft outcome, because
    /// the state machine does not know it yet.
    pub(super) fn note_replay(&mut self, replay: Replay) {
        let folder_refused = replay
            .refusals
            .iter()
            .any(|refusal| refusal.scope == RefusalScope::Folder);
        let decided_now = self
            .outcome
            .drafts
            .iter_mut()
            .find(|draft| draft.id == replay.id);
        match decided_now.map(|draft| &mut draft.result) {
            Some(result) if folder_refused => *result = DraftResult::FolderRefused(replay.refusals),
            Some(DraftResult::Classified(verdict)) => {
                verdict.write = replay.write;
                let of_fields = &mut verdict.details.of_fields;
                of_fields.refusals.extend(replay.of_fields.refusals);
                of_fields.excluded.extend(replay.of_fields.excluded);
                for refusal in replay.refusals {
                    // It may take the place of one about other fields.
                    verdict.details.of_fields.refusals.push(refusal.clone());
                    let reports = match refusal.code.is_conflict() {
                        true => &mut verdict.details.omitted,
                        false => &mut verdict.refused,
                    };
                    reports.extend(refusal.object.clone().map(|id| (id, refusal)));
                }
            }
            Some(DraftResult::FolderRefused(_) | DraftResult::Suspended) => {}
            None => self.note_again(replay),
        }
    }

    /// Keeps the refusals from earlier in the cycle: they are not reported yet, and a later replay cannot repeat them
    /// because the write no longer contains those objects.
    fn note_again(&mut self, mut replay: Replay) {
        let replayed = &mut self.outcome.replayed;
        let earlier = replayed.iter().position(|earlier| earlier.id == replay.id);
        if let Some(at) = earlier {
            let Replay {
                mut refusals,
                of_fields,
                ..
            } = replayed.remove(at);
            let own = &mut replay.of_fields;
            own.refusals
                .extend(of_fields.refusals.into_iter().chain(refusals.clone()));
            own.excluded.extend(of_fields.excluded);
            let refused_again = |one: &Refusal| {
                replay
                    .refusals
                    .iter()
                    .any(|again| again.object == one.object)
            };
            refusals.retain(|one| !refused_again(one));
            refusals.append(&mut replay.refusals);
            replay.refusals = refusals;
        }
        self.outcome.replayed.push(replay);
    }

    /// Prune modes tighten between planning and replay and never loosen; a target that is gone keeps all.
    fn prune_for(&self, write: &PendingWrite) -> PruneMode {
        let now = self
            .request
            .targets
            .iter()
            .find(|target| target.key == write.target.key);
        now.map_or(PruneMode::Never, |target| target.prune)
            .min(write.target.prune)
    }

    pub(super) fn attempt(&mut self) -> Result<&mut Attempt, CycleError> {
        let projection = self.git.projection.as_mut();
        projection
            .map(|projection| &mut projection.attempt)
            .ok_or_else(no_projection)
    }

    /// Commits a plan. If it changes nothing, the write's save may ask for an empty commit.
    pub(super) fn commit_plan(
        &mut self,
        write: WriteId,
        message: &str,
        author: Authorship<'_>,
        closed_at: Now,
        plan: &Outcome,
    ) -> Result<Option<CommitId>, CommitError> {
        let edits: Vec<_> = plan.edits.iter().map(super::decide::tree_edit).collect();
        match self.commit_edits(message, author, closed_at, &edits)? {
            None if self.saves.want_empty_commit(write, plan) => {
                self.add_commit(message, author, closed_at, None)
            }
            commit => Ok(commit),
        }
    }

    /// Makes one commit of edits of files. Its bytes follow from the arguments and the tree alone.
    pub(super) fn commit_edits(
        &mut self,
        message: &str,
        author: Authorship<'_>,
        closed_at: Now,
        edits: &[TreeEdit],
    ) -> Result<Option<CommitId>, CommitError> {
        if edits.is_empty() {
            return Ok(None);
        }
        self.add_commit(message, author, closed_at, Some(edits))
    }

    /// Makes a commit of edits, or an empty one for `None`.
    pub(super) fn add_commit(
        &mut self,
        message: &str,
        (author, target): Authorship<'_>,
        closed_at: Now,
        edits: Option<&[TreeEdit]>,
    ) -> Result<Option<CommitId>, CommitError> {
        let signing = self.signing()?;
        let maker = self.maker()?;
        let Some(projection) = self.git.projection.as_mut() else {
            return Ok(None);
        };
        projection.made_by = Some(maker);
        let committer = self.request.committer.clone();
        let text = CommitText {
            message: author.with_trailer(message),
            author: author.signature_in(&committer, target.email_domain.as_deref()),
            committer,
            time_ms: closed_at.wall,
        };
        let Some(edits) = edits else {
            return Ok(Some(
                projection.attempt.commit_empty(&text, signing.as_deref())?,
            ));
        };
        let commit = match signing {
            None => projection.attempt.commit(edits, &text),
            Some(key) => projection.attempt.commit_signed(edits, &text, &key),
        };
        Ok(commit?)
    }

    /// Returns the current committer and signing key.
    fn maker(&mut self) -> Result<MadeBy, CycleError> {
        let key = self.signing()?;
        Ok(MadeBy {
            committer: self.request.committer.clone(),
            key: key.map(|key| key.public_key()),
        })
    }

    /// Returns the signing key. It is read once per cycle, so that all commits of a cycle use the same key.
    pub(super) fn signing(&mut self) -> Result<Option<Arc<SigningKey>>, CycleError> {
        if let Some(known) = &self.signing {
            return Ok(known.clone());
        }
        let key = self.git.keyring.signing().map_err(unsigned)?;
        self.signing = Some(key.clone());
        Ok(key)
    }
}

pub(super) fn no_projection() -> CycleError {
    store_error("no projection".to_owned())
}
