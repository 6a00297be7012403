//! The sequence of steps in one Git cycle.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::{Duration, Instant};

use model::{CommitId, TargetKey, TypeId};
use repository::{Advertisement, SigningKey};
use status_store::{ProvedBy, PublicationErrorKind};
use writer_state::cycle::Backlog;

use super::cycle_error::{from_remote, from_store, store_is_closed};
use super::git_context::{BaseCommit, GitContext};
use super::history::History;
use super::saves::Saves;
use super::shared::Queries;
use super::{CycleError, CycleOutcome, CycleRequest, FetchReason, pull_request};
use crate::state::PendingWrite;

/// Maximum number of consecutive lost races in one cycle.
const ATTEMPTS: u32 = 5;

/// One run of the job.
pub(super) struct Cycle<'a> {
    pub git: &'a mut GitContext,
    pub request: CycleRequest,
    pub outcome: CycleOutcome,
    /// Planned writes that are not on the remote, oldest first; grows as drafts are planned.
    pub pending: Vec<Arc<PendingWrite>>,
    /// Decided writes that follow `pending` in a later push of this cycle.
    pub deferred: Vec<Arc<PendingWrite>>,
    /// How many objects one push may carry; `None` until a race is lost or a push is refused.
    pub batch_limit: Option<usize>,
    /// The targets whose folders are scanned when the cycle ends.
    pub unscanned: BTreeSet<TargetKey>,
    /// Whether the remote's refs were read in this cycle.
    pub refs_read: bool,
    /// The types that the cluster of a target failed to convert in this cycle; they are not waited for again.
    pub unconvertible: BTreeSet<(TargetKey, TypeId)>,

    /// History depth requested so far.
    depth: NonZeroU32,
    /// The signing key, cached on first use.
    pub signing: Option<Option<Arc<SigningKey>>>,
    pub saves: Saves,
    pub pull_request: pull_request::CycleState,
}

/// The server's answer to a push.
pub(super) enum Pushed {
    Landed,
    Refused(String),
    /// The branch has moved. Contains the push session's advertisement, unless that lacked the branch: then the fetch
    /// advertisement must be checked too.
    Moved(Option<Box<Advertisement>>),
}

impl GitContext {
    /// Runs one cycle. Blocks on network and disk I/O.
    pub fn run(&mut self, mut request: CycleRequest) -> CycleOutcome {
        if request.backlog != Backlog::Same {
            self.projection = None;
        }
        let only_compares = request.only_compares;
        // A backlog can take several cycles. It has ended once fresh edits follow.
        if !request.drafts.is_empty() && request.drafts.iter().all(|draft| !draft.is_late()) {
            self.unchanged.clear();
        }
        let pending = request.pending.clone();
        let mut cycle = Cycle {
            pull_request: pull_request::CycleState::new(self.proposal.as_deref()),
            saves: Saves::new(std::mem::take(&mut request.saves)),
            git: self,
            request,
            outcome: CycleOutcome::default(),
            pending,
            deferred: Vec::new(),
            batch_limit: None,
            unscanned: BTreeSet::new(),
            refs_read: false,
            unconvertible: BTreeSet::new(),
            depth: NonZeroU32::MIN,
            signing: None,
        };
        if only_compares {
            cycle.compare_objects();
            return cycle.outcome;
        }

        let mut result = cycle.work();
        cycle.git.remote.end_by(None);
        cycle.pending.append(&mut cycle.deferred);
        if result.is_ok() || cycle.outcome.published.is_some() {
            cycle.report_branch();
        }
        cycle.compare_moves();
        let is_done = result.is_ok() && cycle.pending.is_empty() && !cycle.is_trial();
        if is_done {
            cycle.release_baselines();
        }
        cycle.find_agreeing();
        cycle.scan_remaining();
        if result.is_ok() && !cycle.is_trial() {
            result = cycle.clean_overrides();
            cycle.compare_objects();
        }
        cycle.forget_folders();
        if is_done && cycle.git.renew_worn_store() {
            cycle.outcome.fetches.push(FetchReason::Renewal);
        }
        let mut outcome = cycle.outcome;
        if let Err(cycle_error) = result {
            if cycle_error.kind == PublicationErrorKind::Store {
                self.drop_store();
            }
            outcome.cycle_error = Some(cycle_error);
        }
        self.publish_base();
        outcome
    }
}

impl Cycle<'_> {
    fn work(&mut self) -> Result<(), CycleError> {
        let deadline = Instant::now() + Duration::from_millis(self.request.budget);
        let needs_ls_remote = !self.request.trusted
            || self.request.ls_remote
            || self.git.proposal.is_some()
            || !self.request.unanswered.is_empty()
            || !self.request.doubtful.is_empty()
            // A save's "already present" must be true of the remote, not of the cache.
            || self.saves.wait_for(self.request.drafts.iter().map(|it| it.id))
            || self.request.history != writer_state::applier::HistoryQueries::default()
            || self.git.base_commit.is_none();
        if needs_ls_remote {
            self.ls_remote()?;
            if self.settle_unconfirmed()? {
                return Ok(());
            }
            self.settle_unanswered()?;
            self.prepare_branch()?;
        }
        let mut queries = std::mem::take(&mut self.request.history);
        let of_releases = self.answer_for_releases(&mut queries.removals)?;
        let catalogs = Arc::clone(&self.git.catalogs);
        self.outcome.history = Queries::new(self.history(), &*catalogs).answer(queries)?;
        self.outcome.history.removals.extend(of_releases);
        let mut losses = 0;
        while losses < ATTEMPTS {
            if self.outcome.lost_races > 0 && Instant::now() >= deadline {
                return Err(contended(
                    "the Git cycle timed out while the branch kept moving".to_owned(),
                ));
            }
            self.project()?;
            self.decide()?;
            if self.pending.is_empty() && self.next_batch() {
                continue;
            }
            if self.pending.is_empty() || !self.request.publish {
                return Ok(());
            }
            match self.push()? {
                Pushed::Landed => {
                    // Without a store the deferred writes wait for the next cycle.
                    if self.git.store.is_none() || !self.next_batch() {
                        return Ok(());
                    }
                    losses = 0;
                    // They were sent on an older tip, so they cannot land any more.
                    self.request.unanswered.clear();
                    self.request.doubtful.clear();
                }
                Pushed::Refused(words) => self.isolate_refusal(&words)?,
                Pushed::Moved(reported) => {
                    losses += 1;
                    self.pending.append(&mut self.deferred);
                    self.outcome.lost_races += 1;
                    // The first attempt is limited only by the timeouts of its calls; later ones end with the cycle's
                    // budget.
                    self.git.remote.end_by(Some(deadline));
                    match reported {
                        Some(advertisement) => drop(self.stand_on(&advertisement)?),
                        None => self.ls_remote_for_absent()?,
                    }
                    // The branch may have been moved by our own push, accepted late by a slow server.
                    if self.settle_unconfirmed()? {
                        self.outcome.drafts.clear();
                        self.outcome.replayed.clear();
                        return Ok(());
                    }
                    self.settle_unanswered()?;
                    self.prepare_branch()?;
                    if !self.is_trial() {
                        self.shrink_batch();
                    }
                }
            }
        }
        Err(contended(format!(
            "the branch moved {ATTEMPTS} times before the push arrived"
        )))
    }

    pub(super) fn history(&mut self) -> History<'_> {
        History::new(
            self.git,
            &self.request.committer,
            &mut self.depth,
            &mut self.outcome.fetches,
        )
    }

    fn forget_folders(&mut self) {
        let targets = &self.request.targets;
        let pending = &self.pending;
        let is_configured = |key: &TargetKey| targets.iter().any(|target| target.key == *key);
        self.git.inspection.retain_targets(is_configured);
        self.git.inspection.baselines.retain(is_configured);
        self.git.overrides.retain(is_configured);
        let is_owned = |path: &model::FolderPath| {
            targets
                .iter()
                .any(|target| target.folder == *path && target.coordination.is_some())
        };
        self.git.earlier_folders.keep(is_owned);
        self.git.changed_objects.keep(is_owned);
        self.git.folders.keep(|path| {
            targets.iter().any(|target| target.folder == *path)
                || pending.iter().any(|write| write.target.folder == *path)
        });
    }

    /// Determines which unanswered pushes landed. Each builds on the earlier ones, so the last that landed decides.
    fn settle_unanswered(&mut self) -> Result<(), CycleError> {
        let base_commit = self.git.base_commit.as_ref();
        let Some(tip) = base_commit.and_then(|base_commit| base_commit.tip.clone()) else {
            return Ok(());
        };
        let mut through = None;
        for sent in self.request.unanswered.clone() {
            if tip == sent.commit || self.history().contains(&tip, &sent)? {
                through = through.max(sent.through);
            }
        }
        if through.is_some() && self.is_trial() {
            return Err(contended("an earlier push has landed late".to_owned()));
        }
        let is_in = |write: &Arc<PendingWrite>| Some(write.id) <= through;
        let Some(through) = through.filter(|_| self.pending.iter().any(is_in)) else {
            return Ok(());
        };
        self.pending.retain(|write| !is_in(write));
        self.outcome.published = Some(super::Published {
            tip,
            through,
            by: ProvedBy::Fetch,
        });
        Ok(())
    }

    /// Determines which pushes of a previous writer landed. Returns whether any did, in which case the state machine
    /// must drop their writes before anything is planned.
    fn settle_unconfirmed(&mut self) -> Result<bool, CycleError> {
        let base_commit = self.git.base_commit.as_ref();
        let Some(tip) = base_commit.and_then(|base_commit| base_commit.tip.clone()) else {
            return Ok(false);
        };
        for sent in self.request.doubtful.clone() {
            if tip == sent.commit || self.history().contains(&tip, &sent)? {
                self.outcome.landed.insert(sent.commit);
            }
        }
        Ok(!self.outcome.landed.is_empty())
    }

    /// Reads the remote's refs and fetches what is missing. Returns whether the base commit changed.
    pub(super) fn ls_remote(&mut self) -> Result<bool, CycleError> {
        let advertisement = self
            .git
            .remote
            .ls_remote()
            .map_err(|error| from_remote(&error))?;
        self.git.inspection.note_head(&advertisement);
        self.git
            .inspection
            .note_sources(&self.git.identity, self.git.proposal.is_some());
        self.stand_on(&advertisement)
    }

    /// Reads the fetch advertisement after a push session did not advertise the branch. If nothing has moved there, the
    /// server advertises different refs for push, and retrying would not help.
    fn ls_remote_for_absent(&mut self) -> Result<(), CycleError> {
        if self.ls_remote()? {
            return Ok(());
        }
        let branch = &self.git.identity.branch;
        let base_commit = self.git.base_commit.as_ref();
        let words = match base_commit.and_then(|base_commit| base_commit.tip.as_ref()) {
            Some(_) => {
                format!("it advertises branch {branch} for fetch but not for push")
            }
            None => format!(
                "it advertises different branches for push and for fetch, so branch {branch} cannot be created"
            ),
        };
        Err(super::publish::refused(&words))
    }

    /// Takes the base commit from an advertisement and fetches what is missing. Returns whether it changed.
    fn stand_on(&mut self, advertisement: &Advertisement) -> Result<bool, CycleError> {
        let base_commit = super::publish::base_commit(&self.git.identity, advertisement);
        let known = self
            .git
            .base_commit
            .as_ref()
            .and_then(|before| before.root.clone());
        self.git.open_store(advertisement.object_format)?;
        if let Some(root) = &base_commit.root {
            self.fetch(root, known.as_ref())?;
        }
        let moved = self.git.base_commit.as_ref() != Some(&base_commit);
        self.refs_read = true;
        self.depth = NonZeroU32::MIN;
        self.outcome.base = Some(super::ProvedBase {
            commit: base_commit.tip.clone(),
            by: ProvedBy::Fetch,
            parent: base_commit.parent.clone(),
        });
        self.note_foreign(&base_commit);
        self.note_parent(advertisement);
        if let Some(root) = &base_commit.root {
            self.note_move(root)?;
        }
        self.git.base_commit = Some(base_commit.clone());
        super::publish::check_parent(&self.git.identity, &base_commit)?;
        if self.outcome.lost_races > 0 {
            let targets = self.request.targets.iter();
            self.unscanned
                .extend(targets.map(|target| target.key.clone()));
        } else if moved || self.request.ls_remote {
            self.compare_moves();
            let targets = self.request.targets.clone();
            self.scan_folders(&targets)?;
        }
        Ok(moved)
    }

    pub(super) fn fetch(
        &mut self,
        tip: &CommitId,
        known: Option<&CommitId>,
    ) -> Result<(), CycleError> {
        let GitContext { remote, store, .. } = &mut *self.git;
        let store = store.as_mut().ok_or_else(store_is_closed)?;
        if store.has(tip).map_err(|error| from_store(&error))? {
            return Ok(());
        }
        let fetched = remote.fetch(store, tip, known);
        fetched.map_err(|error| from_remote(&error))?;
        self.outcome.fetches.push(match known {
            None => FetchReason::Initial,
            Some(_) if self.outcome.lost_races > 0 => FetchReason::Moved,
            Some(_) => FetchReason::Refresh,
        });
        Ok(())
    }

    /// Records the tip as external if it is neither the known tip nor one of our commits.
    fn note_foreign(&mut self, base_commit: &BaseCommit) {
        let Some(tip) = &base_commit.tip else { return };
        let known = self.request.known_tip.as_ref() == Some(tip);
        let ours = self.pending.iter().any(|write| write.commit == *tip)
            || self
                .request
                .unanswered
                .iter()
                .chain(&self.request.doubtful)
                .any(|sent| sent.commit == *tip);
        if !known && !ours && self.request.known_tip.is_some() {
            self.outcome.foreign = Some(tip.clone());
        }
    }
}

pub(super) fn contended(message: String) -> CycleError {
    CycleError {
        kind: PublicationErrorKind::Contended,
        message,
        not_before: None,
        unanswered: None,
    }
}
