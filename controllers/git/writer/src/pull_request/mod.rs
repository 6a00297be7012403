//! The state of a branch's pull request, shared by the Git job and the [`tracker`] that calls the host's API.
//!
//! Neither waits for the other. The job decides on the tracker's last reading and leaves a [`Decision`]; each new
//! reading causes another cycle.

mod budget;
pub(crate) mod tracker;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use model::{CommitId, PullRequest, PullRequestState};
use pull_requests::{Branches, Host, HostError, HostErrorKind};
use status_store::ledger::ProposalEvent;
use status_store::{
    BranchRecord, PullRequestFailure, PullRequestLink, PullRequestProgress, PullRequestView,
};
use tokio::sync::Notify;
use tokio::time::Instant;
use writer_state::pull_request::description::{self, Changes};
use writer_state::pull_request::{HostCall, Reading, Refs};

/// How a branch is proposed.
#[derive(Clone)]
pub struct PullRequestOrder {
    /// `None` while the GitProvider does not allow the API, or its settings are unusable.
    pub host: Option<Arc<dyn Host>>,
    /// `None` for one that names the change.
    pub title: Option<String>,
    pub is_draft: bool,
    pub reviewers: Vec<String>,
    /// From the status; read only when the writer starts.
    pub recorded_number: Option<u64>,
    /// From the status; read only when the writer starts.
    pub recorded_branch: BranchRecord,
}

/// The pull request state of one branch writer. It outlives a crashed Git job.
pub struct Proposal {
    state: Mutex<State>,
    tracker: Notify,
    /// Tells the writer that the host has answered or failed.
    pub(crate) answered: Notify,
}

pub(crate) struct State {
    order: PullRequestOrder,
    pub(crate) record: BranchRecord,
    /// Whether this process has pushed a user's edit to the branch.
    pub(crate) was_edited: bool,
    /// When the branch was last found deleted.
    pub(crate) deleted_at: Option<Instant>,
    pub(crate) reading: Arc<Reading>,
    /// When the last round ended.
    answered_at: Instant,
    pub(crate) progress: PullRequestProgress,
    decision: Option<Decision>,
    failure: Option<HostError>,
    /// While there is one, only [`ReadRequest::Now`] tries labels and reviewers again.
    refusal: Option<Refusal>,
    /// Whether the last call failed with settings that have been replaced since.
    has_stale_failure: bool,
    /// The last tip that the pull request of `reading` is known to contain.
    proposed: Option<CommitId>,
    request: ReadRequest,
    /// What the Git job has found, until the writer passes it to the change log.
    pub(crate) events: Vec<ProposalEvent>,
    /// The pull request that those events last dealt with.
    pub(crate) reported: Option<PullRequestLink>,
}

/// The labels and reviewers that the host did not add to a pull request.
struct Refusal {
    number: u64,
    message: String,
}

/// What the last cycle found, and wants from the host.
#[derive(Clone, PartialEq)]
pub(crate) struct Decision {
    pub(crate) branches: Branches,
    pub(crate) refs: Refs,
    pub(crate) call: Option<HostCall>,
    /// The pull request that it saw. The call is made only if that is still so.
    pub(crate) seen: Option<PullRequestLink>,
    /// `None` until they are all known.
    pub(crate) changes: Option<Arc<Changes>>,
}

/// A reason to read the pull request that no cycle has given.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ReadRequest {
    None,
    /// A commit window has opened, so the answer can be there before the commit is planned.
    BeforeEdit,
    /// A user asked, or the credential changed. It cancels the backoff.
    Now,
}

impl Proposal {
    pub fn new(order: PullRequestOrder) -> Self {
        let state = State {
            record: order.recorded_branch.clone(),
            order,
            was_edited: false,
            deleted_at: None,
            reading: Arc::default(),
            answered_at: Instant::now(),
            progress: PullRequestProgress::Pending,
            decision: None,
            failure: None,
            refusal: None,
            has_stale_failure: false,
            proposed: None,
            request: ReadRequest::None,
            events: Vec::new(),
            reported: None,
        };
        Self {
            state: Mutex::new(state),
            tracker: Notify::new(),
            answered: Notify::new(),
        }
    }

    /// Takes new settings.
    pub fn configure(&self, order: PullRequestOrder) {
        let mut state = self.state();
        let is_same = order.host.as_ref().is_some_and(|host| state.uses(host))
            && order.reviewers == state.order.reviewers;
        state.order = order;
        if is_same {
            return;
        }
        if state.failure.take().is_some() {
            state.has_stale_failure = true;
            self.answered.notify_one();
        }
        if state.order.host.is_some() {
            state.request = ReadRequest::Now;
            self.tracker.notify_one();
        } else {
            state.expire_reading();
        }
    }

    /// Returns the settings, with the current state as the recorded one, for a writer that replaces a crashed one.
    pub fn order(&self) -> PullRequestOrder {
        let state = self.state();
        PullRequestOrder {
            recorded_number: state.number(),
            recorded_branch: state.record.clone(),
            ..state.order.clone()
        }
    }

    pub(crate) fn request_read(&self, request: ReadRequest) {
        let mut state = self.state();
        if request == ReadRequest::Now || state.record.tip.is_some() {
            state.request = state.request.max(request);
            self.tracker.notify_one();
        }
    }

    pub(crate) fn decide(&self, progress: PullRequestProgress, decision: Option<Decision>) {
        let mut state = self.state();
        (state.progress, state.decision) = (progress, decision);
        self.tracker.notify_one();
    }

    pub(crate) fn view(&self) -> PullRequestView {
        let state = self.state();
        let failing = state.failure.as_ref().map(|error| {
            let failure = match error.kind {
                HostErrorKind::Unauthorized => PullRequestFailure::Unauthorized,
                HostErrorKind::RateLimited => PullRequestFailure::RateLimited,
                HostErrorKind::Failed => PullRequestFailure::Api,
            };
            PullRequestProgress::Failing(failure, error.message.clone())
        });
        let progress = match &state.progress {
            PullRequestProgress::Proposed if let Some(refusal) = state.refusal() => {
                PullRequestProgress::Failing(
                    PullRequestFailure::LabelsOrReviewers,
                    refusal.message.clone(),
                )
            }
            // The cycle that follows the reading has not ended yet.
            PullRequestProgress::Proposed if !state.is_open() => PullRequestProgress::Pending,
            PullRequestProgress::Proposed
            | PullRequestProgress::NothingToPropose
            | PullRequestProgress::Closed
                if state.has_stale_failure || state.unlabelled().is_some() =>
            {
                PullRequestProgress::Pending
            }
            progress => progress.clone(),
        };
        PullRequestView {
            base: state.decision.as_ref().map(|it| it.branches.base.clone()),
            latest: state.reading.pull_request.as_ref().map(link),
            proposed: state.proposed.clone(),
            progress: failing.unwrap_or(progress),
            branch: state.record.clone(),
        }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn number(&self) -> Option<u64> {
        let found = self.reading.pull_request.as_ref();
        found.map(|it| it.number).or(self.order.recorded_number)
    }

    fn is_open(&self) -> bool {
        let found = self.reading.pull_request.as_ref();
        found.is_some_and(|it| it.state == PullRequestState::Open)
    }

    /// Returns the number of the closed pull request, if the only question is whether it was reopened.
    fn idle_closed(&self) -> Option<u64> {
        let is_idle = self.progress == PullRequestProgress::Closed
            && self.request == ReadRequest::None
            && self.failure.is_none()
            && self.decision.as_ref().is_some_and(|it| it.call.is_none());
        let found = self.reading.pull_request.as_ref()?;
        (is_idle && matches!(found.state, PullRequestState::Closed(_))).then_some(found.number)
    }

    fn uses(&self, host: &Arc<dyn Host>) -> bool {
        let current = self.order.host.as_ref();
        current.is_some_and(|it| Arc::ptr_eq(it, host))
    }

    /// Returns the open pull request if we have yet to set its labels and reviewers.
    fn unlabelled(&self) -> Option<&PullRequest> {
        let found = self.reading.pull_request.as_ref();
        found.filter(|it| self.is_open() && description::is_unlabelled(&it.description))
    }

    fn refusal(&self) -> Option<&Refusal> {
        let open = self.unlabelled()?;
        self.refusal
            .as_ref()
            .filter(|refusal| refusal.number == open.number)
    }

    /// Records how a round ended. One with replaced settings says nothing about the current ones.
    fn end_round(&mut self, host: &Arc<dyn Host>, failure: Option<HostError>) {
        self.answered_at = Instant::now();
        if self.uses(host) {
            (self.failure, self.has_stale_failure) = (failure, false);
        } else {
            self.has_stale_failure |= failure.is_some();
            self.request = ReadRequest::Now;
        }
    }

    fn expire_reading(&mut self) {
        Arc::make_mut(&mut self.reading).refs = None;
    }

    fn take_reading(&mut self, refs: &Refs, pull_request: Option<PullRequest>) {
        self.proposed = pull_request.as_ref().and_then(|it| match &it.state {
            PullRequestState::Open => refs.branch.tip.clone(),
            PullRequestState::Merged(head) | PullRequestState::Closed(head) => Some(head.clone()),
        });
        let refs = Some(refs.clone());
        self.reading = Arc::new(Reading { refs, pull_request });
    }
}

pub(crate) fn link(pull_request: &PullRequest) -> PullRequestLink {
    PullRequestLink {
        number: pull_request.number,
        url: pull_request.url.clone(),
        state: pull_request.state.clone(),
    }
}
