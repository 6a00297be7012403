//! Follows the recorded operation to its end, whoever started it.

use std::time::Duration;

use applier_api::client::ApiError;
use applier_api::inspection::Problem;
use applier_api::operation::{Outcome, commit_of, new_token, now};
use applier_api::{argocd, flux, hold};
use crds::applier_claim::{Operation, OperationPhase};
use futures::future::join_all;
use model::{ApplierKind, CommitId};
use serde_json::Value;
use tokio::time::Instant;
use writer::applier::{AppliedRevision, ApplierReport, OperationFacts};

use super::{Dispatcher, Goal, Stage, poll_interval};
use crate::metrics::RequestResult;

const UNRESOLVED_AFTER_SECONDS: i64 = 300;
const UNRESOLVED_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// How long a completion waits for a writer and its watches after a restart. Without them it would have no fences.
const WRITER_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a Kustomization stays resumed for a dependency. The next attempt flushes and fetches again.
const DEPENDENCY_TIMEOUT: Duration = Duration::from_secs(120);

/// What is known of the operation in flight beyond its record.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) facts: OperationFacts,
    pub(super) is_overdue: bool,
    /// When this process requested it.
    requested_at: Option<Instant>,
    /// When the applier was last patched for it.
    patched_at: Instant,
    /// Flux only: the revision that was attempted before this operation.
    earlier_attempt: Option<CommitId>,
    /// Flux only: whether the suspend is known to be stored.
    has_suspended: bool,
    /// Flux only: when a dependency was first found not ready.
    waiting_since: Option<Instant>,
    /// The digest of the inputs when it was requested.
    inputs: Option<String>,
}

impl Running {
    fn new(attempted: Vec<CommitId>) -> Self {
        Self {
            facts: OperationFacts {
                attempted,
                force: false,
            },
            is_overdue: false,
            requested_at: None,
            patched_at: Instant::now(),
            earlier_attempt: None,
            has_suspended: false,
            waiting_since: None,
            inputs: None,
        }
    }

    /// Begins an operation of our own on this applier.
    pub(super) fn requested(commit: &CommitId, applier: &Value, inputs: Option<String>) -> Self {
        Self {
            inputs,
            requested_at: Some(Instant::now()),
            earlier_attempt: flux::last_attempted(applier),
            ..Self::new(vec![commit.clone()])
        }
    }

    fn note(&mut self, commits: impl IntoIterator<Item = CommitId>) {
        for commit in commits {
            if !self.facts.attempted.contains(&commit) {
                self.facts.attempted.push(commit);
            }
        }
    }
}

impl Dispatcher {
    pub(super) async fn follow(&mut self) {
        let attempted = self.record.status.recorded().attempted;
        self.running.get_or_insert_with(|| Running::new(attempted));
        let outcome = loop {
            if matches!(self.goal(), Goal::Hold { .. }) {
                self.progress.stage = Stage::Held;
            }
            self.exchange().await;
            let read_request = self.read_request();
            // Before the poll, so that an unresolved operation is never recorded without the applier's message.
            self.check_deadline();
            match self.poll().await {
                Ok(Some(outcome)) => break outcome,
                Ok(None) => {
                    self.progress.problem = None;
                    self.answer_read(read_request).await;
                }
                Err(error @ ApiError::NotFound(_)) => break Outcome::Failed(error.to_string()),
                Err(error) => self.progress.problem = Some(Problem::from(error)),
            }
            let interval = match &self.running {
                Some(running) if running.is_overdue => UNRESOLVED_POLL_INTERVAL,
                Some(running) => poll_interval(running.patched_at),
                None => Duration::ZERO,
            };
            self.pause(interval).await;
        };
        self.complete(outcome).await;
    }

    /// Reads the applier and takes the next step. Returns the outcome once nothing of the operation runs.
    async fn poll(&mut self) -> Result<Option<Outcome>, ApiError> {
        let object = self.api().get(&self.applier).await?;
        let (Some(running), Some(operation)) =
            (&mut self.running, &mut self.record.status.operation)
        else {
            return Ok(Some(Outcome::Failed("no operation is recorded".to_owned())));
        };
        if self.hold.applier.kind == ApplierKind::ArgoCd {
            running.note(argocd::attempted(&object));
            running.facts.force |= argocd::is_forced(&object);
            return Ok(match argocd::next_step(operation, &object) {
                argocd::Step::Wait { is_running } => {
                    note_progress(operation, is_running, argocd::message(&object));
                    None
                }
                argocd::Step::Done(outcome) => {
                    self.known_sync = argocd::last_sync(&object).map(str::to_owned);
                    if operation.reason.is_none() {
                        operation.token.clone_from(&self.known_sync);
                    }
                    Some(outcome)
                }
            });
        }
        let attempted = flux::last_attempted(&object);
        if attempted != running.earlier_attempt {
            running.note(attempted);
        }
        running.facts.force |= object["spec"]["force"] == true;
        match flux::next_step(operation, &object, running.has_suspended) {
            flux::Step::Wait { is_running } => {
                note_progress(operation, is_running, flux::ready_message(&object));
                Ok(None)
            }
            flux::Step::AwaitDependency(message) => self.await_dependency(message).await,
            flux::Step::Suspend(outcome) => self.suspend(outcome).await,
            flux::Step::Done(outcome) => Ok(Some(outcome)),
        }
    }

    /// Asks Flux to check the dependency again, which it would do only after half a minute. The source is not asked to
    /// fetch: the dependency would have to catch up with each newer commit.
    async fn await_dependency(&mut self, message: String) -> Result<Option<Outcome>, ApiError> {
        self.dependency = Some(message.clone());
        let may_wait = !self.is_paused() && matches!(self.goal(), Goal::Hold { .. });
        let Some(running) = &mut self.running else {
            return Ok(None);
        };
        let waited = running
            .waiting_since
            .get_or_insert_with(Instant::now)
            .elapsed();
        if !may_wait || waited >= DEPENDENCY_TIMEOUT {
            return self.suspend(Some(Outcome::Waiting(message))).await;
        }
        if running.patched_at.elapsed() >= (waited / 3).max(Duration::from_secs(1)) {
            running.patched_at = Instant::now();
            let request = flux::request_patch(&new_token());
            self.api().patch(&self.applier, request).await?;
        }
        Ok(None)
    }

    /// Suspends the Kustomization and records the outcome so far. Returns a failure if the hold is lost.
    async fn suspend(&mut self, outcome: Option<Outcome>) -> Result<Option<Outcome>, ApiError> {
        let (api, hold, token) = (self.api(), &self.hold, new_token());
        let patch = |object: &Value| {
            let is_held =
                hold.is_named_on(object) && hold::obstacle(&hold.applier, object).is_none();
            is_held.then(|| flux::suspend_patch(true, &token))
        };
        let (_, is_patched) = api.update(&self.applier, patch).await?;
        if !is_patched {
            let message = "another client took over the Kustomization during the apply";
            return Ok(Some(Outcome::Failed(message.to_owned())));
        }
        if let Some(running) = &mut self.running {
            running.has_suspended = true;
            running.patched_at = Instant::now();
        }
        if let Some(operation) = &mut self.record.status.operation {
            operation.suspend_token = Some(token);
            if operation.phase != OperationPhase::Unresolved {
                operation.phase = OperationPhase::Settling;
            }
            if let Some(outcome) = &outcome {
                note_outcome(operation, outcome);
            }
        }
        self.record.write_or_warn().await;
        Ok(None)
    }

    /// Suspends a Kustomization that an operation has resumed, so that nothing applies unwatched.
    pub(super) async fn interrupt(&mut self, cause: &str) {
        let Some(operation) = self.record.status.in_flight() else {
            return;
        };
        let has_suspended = self.running.as_ref().is_some_and(|one| one.has_suspended);
        if self.hold.applier.kind != ApplierKind::Flux || has_suspended {
            return;
        }
        let is_unfinished = operation.reason.is_some() && operation.suspend_token.is_none();
        let outcome = is_unfinished.then(|| Outcome::Failed(cause.to_owned()));
        if let Err(error) = self.suspend(outcome).await {
            tracing::warn!(%error, "cannot suspend the Kustomization");
        }
    }

    /// Marks an old operation as unresolved.
    fn check_deadline(&mut self) {
        let (Some(running), Some(operation)) =
            (&mut self.running, &mut self.record.status.operation)
        else {
            return;
        };
        let since = operation.requested_at.get_or_insert_with(now).0.as_second();
        if now().0.as_second() - since >= UNRESOLVED_AFTER_SECONDS {
            running.is_overdue = true;
            operation.phase = OperationPhase::Unresolved;
        }
    }

    /// Records the end of the operation and reports it to the branch writer.
    pub(super) async fn complete(&mut self, outcome: Outcome) {
        let (outcome, result) = match outcome {
            Outcome::Applied(revision) => match commit_of(&revision) {
                Some(commit) => (
                    Outcome::Applied(revision.clone()),
                    Ok(AppliedRevision { commit, revision }),
                ),
                None => {
                    let message = format!("the applied revision {revision:?} names no commit");
                    (Outcome::Failed(message.clone()), Err(message))
                }
            },
            Outcome::Partial => {
                let message =
                    "a sync that this claim did not request applied only part of the folder";
                (Outcome::Partial, Err(message.to_owned()))
            }
            Outcome::Waiting(message) => (Outcome::Waiting(message.clone()), Err(message)),
            Outcome::Failed(message) => (Outcome::Failed(message.clone()), Err(message)),
        };
        self.progress.problem = None;
        self.record_end(&outcome);
        self.record.write_or_warn().await;
        let is_recovered = self
            .running
            .as_ref()
            .is_some_and(|one| one.requested_at.is_none());
        let since = Instant::now();
        while is_recovered
            && (self.view().is_none() || self.held_by.is_some())
            && !self.targets().is_empty()
            && since.elapsed() < WRITER_TIMEOUT
        {
            self.next_change(Duration::MAX).await;
        }
        let (host, targets) = (self.host.as_ref(), self.targets());
        let fences = join_all(targets.iter().map(|target| host.fences(&target.key))).await;
        self.report_end(result, fences.concat()).await;
    }

    fn record_end(&mut self, outcome: &Outcome) {
        let Some(operation) = &mut self.record.status.operation else {
            return;
        };
        note_outcome(operation, outcome);
        operation.finished_at = Some(now());
        let (phase, result) = match outcome {
            Outcome::Failed(_) => (OperationPhase::Failed, RequestResult::Failed),
            Outcome::Waiting(_) => (OperationPhase::Failed, RequestResult::Declined),
            _ => (OperationPhase::Succeeded, RequestResult::Succeeded),
        };
        operation.phase = phase;
        let claim = &self.hold.claim;
        let reason = operation.reason.map(|reason| reason.as_str());
        self.metrics.count(claim, reason, result);
        if let Some(since) = self.running.as_ref().and_then(|one| one.requested_at) {
            self.metrics.observe_duration(claim, since.elapsed());
        }
        self.dependency = None;
        match outcome {
            Outcome::Applied(revision) => {
                tracing::info!(%claim, applier = %self.applier, revision, "applied");
                if let Some(inputs) = self.running.as_mut().and_then(|one| one.inputs.take()) {
                    self.record.status.applied_inputs = Some(inputs);
                }
            }
            Outcome::Waiting(message) => self.dependency = Some(message.clone()),
            Outcome::Partial => {}
            Outcome::Failed(cause) => {
                let message = format!("{} did not apply: {cause}", self.applier);
                self.warn("ApplyFailed", message);
            }
        }
    }

    async fn report_end(
        &mut self,
        result: Result<AppliedRevision, String>,
        fences: Vec<(model::TargetKey, model::Collection, String)>,
    ) {
        let Some(mut running) = self.running.take() else {
            return;
        };
        running.note(result.iter().map(|applied| applied.commit.clone()));
        let Some(link) = &mut self.link else {
            return;
        };
        link.reported.unresolved = None;
        if std::mem::take(&mut link.reported.operation) {
            link.send(ApplierReport::Completed {
                result,
                facts: running.facts,
                fences,
            })
            .await;
        }
    }
}

/// The applier's message is recorded only when it is needed, because it changes all the time.
fn note_progress(operation: &mut Operation, is_running: bool, message: Option<String>) {
    match operation.phase {
        OperationPhase::Requested if is_running => operation.phase = OperationPhase::Running,
        OperationPhase::Unresolved if operation.suspend_token.is_none() => {
            operation.message = message;
        }
        _ => {}
    }
}

fn note_outcome(operation: &mut Operation, outcome: &Outcome) {
    (operation.applied_revision, operation.message) = match outcome {
        Outcome::Applied(revision) => (Some(revision.clone()), None),
        Outcome::Partial => (
            None,
            Some("only a part of the folder was synced".to_owned()),
        ),
        Outcome::Waiting(message) | Outcome::Failed(message) => (None, Some(message.clone())),
    };
}
