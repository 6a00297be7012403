//! Calls the host's API beside the branch writer, so that a slow or failing API holds back no commit.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use model::{Fence, PullRequest, PullRequestState};
use pull_requests::{Host, HostError, HostErrorKind, NewPullRequest, RefusedName};
use status_store::PullRequestProgress;
use tokio::time::{Instant, sleep, timeout_at};
use writer_state::pull_request::{HostCall, description};

use super::budget::Share;
use super::{Decision, Proposal, ReadRequest, Refusal, link};
use crate::metrics::BranchMetrics;

const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// The least time between the reads that a burst of edits asks for.
const EDIT_SPACING: Duration = Duration::from_secs(1);
/// Hosts close the pull requests of a deleted branch in the background, which must not hit the next one.
const AFTER_DELETION: Duration = Duration::from_secs(5);
const FIRST_RETRY: Duration = Duration::from_secs(2);
const LONGEST_RETRY: Duration = Duration::from_secs(300);

pub(crate) struct Tracker {
    proposal: Arc<Proposal>,
    metrics: BranchMetrics,
    fence: Option<Arc<dyn Fence>>,
    /// The decision of the last round.
    handled: Option<Decision>,
    /// The number of rounds that failed in a row.
    failures: u32,
    /// Held while rounds repeat by themselves.
    share: Option<Share>,
    /// The share of the interval until the next poll. The first is random, to spread the branches.
    phase: f64,
}

impl Tracker {
    pub(crate) fn new(
        proposal: Arc<Proposal>,
        metrics: BranchMetrics,
        fence: Option<Arc<dyn Fence>>,
    ) -> Self {
        Self {
            proposal,
            metrics,
            fence,
            handled: None,
            failures: 0,
            share: None,
            phase: rand::random(),
        }
    }

    pub(crate) async fn run(mut self) -> Infallible {
        loop {
            match self.next_round() {
                None => self.proposal.tracker.notified().await,
                Some((at, ..)) if at > Instant::now() => {
                    let _elapsed = timeout_at(at, self.proposal.tracker.notified()).await;
                }
                Some(_) if !self.may_write() => sleep(FIRST_RETRY).await,
                Some((_, host, decision)) => self.run_round(&host, decision).await,
            }
        }
    }

    fn may_write(&self) -> bool {
        self.fence.as_ref().is_none_or(|fence| fence.allows_push())
    }

    fn within_budget(&self, interval: Duration) -> Duration {
        self.share
            .as_ref()
            .map_or(interval, |share| interval.max(share.interval()))
    }

    fn poll_delay(&self) -> Duration {
        self.within_budget(POLL_INTERVAL).mul_f64(self.phase)
    }

    fn next_round(&mut self) -> Option<(Instant, Arc<dyn Host>, Decision)> {
        let state = self.proposal.state();
        // A closed pull request may be reopened.
        let polls = state.is_open() || state.progress == PullRequestProgress::Closed;
        self.share = None;
        let (host, decision) = state.order.host.clone().zip(state.decision.clone())?;
        let repeats = polls || state.failure.is_some() || decision.call.is_some();
        self.share = repeats.then(|| Share::of(host.kind()));
        let longest_retry = self.within_budget(LONGEST_RETRY);
        let is_new = self.handled.as_ref().is_none_or(|handled| {
            (decision.call.is_some() && *handled != decision)
                || (state.is_open() && handled.changes != decision.changes)
        });
        let delay = match (&state.failure, state.request) {
            // The host's client itself sends nothing during a rate limit.
            (_, ReadRequest::Now) => Duration::ZERO,
            // A failing call for labels or reviewers must not hold up the description.
            (Some(error), _)
                if is_new && state.unlabelled().is_some() && error.retry_after.is_none() =>
            {
                FIRST_RETRY
            }
            (Some(error), _) => model::time::backoff(FIRST_RETRY, longest_retry, self.failures - 1)
                .max(error.retry_after.unwrap_or_default()),
            _ if is_new => Duration::ZERO,
            (None, ReadRequest::BeforeEdit) => EDIT_SPACING,
            _ if polls => self.poll_delay(),
            _ if decision.call.is_some() => self.within_budget(POLL_INTERVAL),
            _ => return None,
        };
        let deleted_at = state
            .deleted_at
            .filter(|_| decision.call == Some(HostCall::Open));
        let at = deleted_at.map_or(state.answered_at, |at| at + AFTER_DELETION);
        Some((at.max(state.answered_at + delay), host, decision))
    }

    async fn run_round(&mut self, host: &Arc<dyn Host>, decision: Decision) {
        let closed = {
            let mut state = self.proposal.state();
            if self.share.is_some() && state.answered_at.elapsed() >= self.poll_delay() {
                self.phase = 1.0;
            }
            let closed = state.idle_closed();
            if state.request == ReadRequest::Now {
                state.refusal = None;
            }
            state.request = ReadRequest::None;
            closed
        };
        let failure = match closed {
            Some(number) => self
                .poll_closed(host.as_ref(), &decision, number)
                .await
                .err(),
            None => self.round(host.as_ref(), &decision).await.err(),
        };
        self.failures = failure.as_ref().map_or(0, |error| {
            tracing::warn!(branch = %decision.branches.head, "cannot update the pull request: {}", error.message);
            self.failures.saturating_add(1)
        });
        self.handled = Some(decision);
        self.proposal.state().end_round(host, failure);
        self.proposal.answered.notify_one();
    }

    /// Saves the search for another pull request, and the request for the head.
    async fn poll_closed(
        &self,
        host: &dyn Host,
        decision: &Decision,
        number: u64,
    ) -> Result<(), HostError> {
        let is_closed = self.count("find", host.is_closed(&decision.branches, number).await);
        if is_closed.inspect_err(|_| self.proposal.state().expire_reading())? {
            return Ok(());
        }
        self.round(host, decision).await
    }

    /// Reads the pull request, and then opens, updates or closes it.
    async fn round(&self, host: &dyn Host, decision: &Decision) -> Result<(), HostError> {
        let found = self.find(host, decision).await?;
        if !self.may_write() {
            return Ok(());
        }
        let call = decision
            .call
            .filter(|_| decision.seen == found.as_ref().map(link));
        match (found.filter(|it| it.state == PullRequestState::Open), call) {
            (None, Some(HostCall::Open)) => self.open(host, decision).await?,
            (None, _) => {}
            (Some(open), Some(HostCall::Close)) => return self.close(host, decision, &open).await,
            (Some(open), _) => {
                if let Some(changes) = decision.changes.as_deref()
                    && let Some(text) =
                        description::updated(&open.description, changes, host.max_description())
                {
                    let title = description::retitled(&open.title, &open.description, changes);
                    self.count(
                        "update",
                        host.update(open.number, title.as_deref(), &text).await,
                    )?;
                }
            }
        }
        self.label(host, decision).await
    }

    /// Sets labels and reviewers, and records that in the description, so that a restart neither forgets nor repeats them.
    async fn label(&self, host: &dyn Host, decision: &Decision) -> Result<(), HostError> {
        let (number, reviewers) = {
            let state = self.proposal.state();
            let Some(open) = state.unlabelled().filter(|_| state.refusal().is_none()) else {
                return Ok(());
            };
            let mut reviewers = state.order.reviewers.clone();
            reviewers.retain(|name| !description::is_asked(&open.description, name));
            (open.number, reviewers)
        };

        let calls = async {
            Ok((
                host.label(number).await?,
                host.request_reviews(number, &reviewers).await?,
            ))
        };
        let (refused_labels, refused_reviewers) = self.count("label", calls.await)?;
        let refusal = describe(&refused_labels, &refused_reviewers);

        // Bots edit the description of a new pull request.
        self.find(host, decision).await?;
        let open = self.proposal.state().unlabelled().cloned();
        let Some(mut open) = open.filter(|open| open.number == number) else {
            return Ok(());
        };
        let text = if refusal.is_none() {
            description::labelled(&open.description)
        } else {
            let asked = reviewers.iter().filter(|name| {
                refused_reviewers
                    .iter()
                    .all(|refused| refused.name != **name)
            });
            let text = asked.fold(open.description.clone(), |text, name| {
                description::with_asked(&text, name)
            });
            let shorten = |changes| description::updated(&text, changes, host.max_description());
            decision
                .changes
                .as_deref()
                .and_then(shorten)
                .unwrap_or(text)
        };
        if text != open.description {
            self.count("update", host.update(number, None, &text).await)?;
            open.description = text;
        }

        let mut state = self.proposal.state();
        state.take_reading(&decision.refs, Some(open));
        state.refusal = refusal.map(|message| Refusal { number, message });
        Ok(())
    }

    async fn find(
        &self,
        host: &dyn Host,
        decision: &Decision,
    ) -> Result<Option<PullRequest>, HostError> {
        let known = self.proposal.state().number();
        let found = self.count("find", host.find(&decision.branches, known).await);
        match &found {
            Ok(found) => self
                .proposal
                .state()
                .take_reading(&decision.refs, found.clone()),
            Err(_) => self.proposal.state().expire_reading(),
        }
        found
    }

    async fn open(&self, host: &dyn Host, decision: &Decision) -> Result<(), HostError> {
        let order = self.proposal.order();
        let changes = decision.changes.clone().unwrap_or_default();
        let new = NewPullRequest {
            title: order.title.unwrap_or_else(|| changes.title()),
            description: match host.has_follow_up() || !order.reviewers.is_empty() {
                true => description::new_unlabelled(&changes, host.max_description()),
                false => description::new(&changes, host.max_description()),
            },
            is_draft: order.is_draft,
        };
        let opened = self.count("open", host.open(&decision.branches, &new).await);
        // The request may have succeeded without an answer.
        let opened = match opened {
            Ok(opened) => opened,
            Err(error) => {
                let found = self.find(host, decision).await.ok().flatten();
                found
                    .filter(|it| it.state == PullRequestState::Open)
                    .ok_or(error)?
            }
        };
        self.proposal
            .state()
            .take_reading(&decision.refs, Some(opened));
        Ok(())
    }

    /// Marks the pull request first: an edit that is pushed while it closes must not count as rejected.
    async fn close(
        &self,
        host: &dyn Host,
        decision: &Decision,
        open: &PullRequest,
    ) -> Result<(), HostError> {
        if !description::is_ours(&open.description) {
            return Ok(());
        }
        if let Some(text) = description::withdrawn(&open.description) {
            self.count("update", host.update(open.number, None, &text).await)?;
        }
        self.count("close", host.close(open.number).await)?;
        self.find(host, decision).await.map(drop)
    }

    fn count<T>(&self, call: &str, result: Result<T, HostError>) -> Result<T, HostError> {
        let outcome = match result.as_ref().map_err(|error| &error.kind) {
            Ok(_) => "ok",
            Err(HostErrorKind::Unauthorized) => "unauthorized",
            Err(HostErrorKind::RateLimited) => "rate_limited",
            Err(HostErrorKind::Failed) => "failed",
        };
        self.metrics.note_host_call(call, outcome);
        result
    }
}

/// Names everything that is refused, with the first cause of each kind.
fn describe(labels: &[RefusedName], reviewers: &[RefusedName]) -> Option<String> {
    let settings = [
        (labels, "the GitProvider's spec.pullRequests.labels"),
        (reviewers, "spec.pullRequest.reviewers"),
    ];
    let parts = settings.into_iter().filter_map(|(refused, setting)| {
        let names =
            Vec::from_iter(refused.iter().map(|refused| format!("{:?}", refused.name))).join(", ");
        Some(format!("{names} of {setting} ({})", refused.first()?.cause))
    });
    parts.reduce(|labels, reviewers| format!("{labels} and {reviewers}"))
}

#[cfg(test)]
mod tests;
