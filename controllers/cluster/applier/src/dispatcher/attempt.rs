//! Prepares the applier for a commit, has the branch writer confirm it, and starts the operation.

use std::time::Duration;

use applier_api::client::{ApiError, Reference};
use applier_api::hold::HoldStep;
use applier_api::inspection::Problem;
use applier_api::operation::{Outcome, new_operation, new_token};
use applier_api::source::Source;
use applier_api::{argocd, flux};
use crds::applier_claim::{Operation, OperationPhase};
use model::{ApplierKind, CommitId};
use serde_json::Value;
use status_store::{ApplyPhase, ApplyReason};
use tokio::time::Instant;
use writer::applier::ApplierReport;

use super::follow::Running;
use super::{Dispatcher, Goal, poll_interval};
use crate::metrics::RequestResult;

/// How long a GitRepository may take to fetch, or an Application to refresh.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(120);

/// An apply that the branch writer asks for.
#[derive(Debug, Clone)]
pub(super) struct Attempt {
    number: u64,
    commit: CommitId,
    reason: ApplyReason,
}

/// What the applier is ready to do.
struct Prepared {
    commit: CommitId,
    /// Argo CD only; a Kustomization has its own setting.
    prune: bool,
}

impl Dispatcher {
    /// Returns the attempt that waits, if the targets' watches allow an apply.
    pub(super) fn due_attempt(&self) -> Option<Attempt> {
        self.waiting_attempt()
            .filter(|_| self.held_by.is_none() && !self.is_paused())
    }

    fn waiting_attempt(&self) -> Option<Attempt> {
        let link = self.link.as_ref()?;
        match link.applier()?.phase {
            ApplyPhase::Preparing {
                attempt,
                commit,
                reason,
            } if link.reported.attempt != Some(attempt) => Some(Attempt {
                number: attempt,
                commit,
                reason,
            }),
            _ => None,
        }
    }

    /// Returns a waiting attempt to the writer.
    pub(super) async fn withdraw_attempt(&mut self, cause: &str) {
        if let Some(attempt) = self.waiting_attempt() {
            self.take_up(&attempt);
            self.undelivered(&attempt, cause.to_owned()).await;
        }
    }

    /// Carries out an attempt up to the start of its operation. `object` is the held applier.
    pub(super) async fn attempt(&mut self, attempt: Attempt, object: &Value) {
        self.take_up(&attempt);
        let prepared = match self.hold.applier.kind {
            ApplierKind::Flux => self.prepare_flux(&attempt, object).await,
            ApplierKind::ArgoCd => self.prepare_argocd(&attempt, object).await,
        };
        let prepared = match prepared {
            Ok(prepared) => prepared,
            Err(message) => return self.undelivered(&attempt, message).await,
        };
        if !self.confirm(&attempt, &prepared.commit).await {
            return self.count(&attempt, RequestResult::Declined);
        }
        if let Some(link) = &mut self.link {
            link.reported.operation = true;
        }
        let token = new_token();
        let inputs = self.orders.borrow().inputs.digest.clone();
        self.running = Some(Running::requested(&prepared.commit, object, inputs));
        self.record.status.operation = Some(Operation {
            commit: Some(prepared.commit.to_string()),
            token: Some(token.clone()),
            ..new_operation(OperationPhase::Requested, Some(attempt.reason))
        });
        let started = match self.record.write().await {
            Ok(()) => self.start(&prepared, &token).await,
            Err(error) => Err(format!("the operation cannot be recorded: {error}")),
        };
        match started {
            Ok(false) => {}
            Ok(true) => self.announce(&attempt, &prepared.commit),
            Err(message) => {
                self.announce_failure(&message);
                self.complete(Outcome::Failed(message)).await;
            }
        }
    }

    fn take_up(&mut self, attempt: &Attempt) {
        if let Some(link) = &mut self.link {
            link.reported.attempt = Some(attempt.number);
        }
    }

    /// Returns the phase of the writer that made this attempt; `None` if that writer is gone.
    fn phase_of(&self, attempt: &Attempt) -> Option<ApplyPhase> {
        let link = self.link.as_ref()?;
        let view = link.applier()?;
        (link.reported.attempt == Some(attempt.number)).then_some(view.phase)
    }

    fn is_preparing(&self, attempt: &Attempt) -> bool {
        matches!(
            self.phase_of(attempt),
            Some(ApplyPhase::Preparing { attempt: number, .. }) if number == attempt.number
        )
    }

    async fn confirm(&mut self, attempt: &Attempt, commit: &CommitId) -> bool {
        if !self.is_preparing(attempt) {
            return false;
        }
        self.report(ApplierReport::Confirm {
            attempt: attempt.number,
            commit: commit.clone(),
        })
        .await;
        while self.is_preparing(attempt) {
            self.next_change(Duration::MAX).await;
        }
        let proceed = ApplyPhase::Applying {
            attempt: Some(attempt.number),
        };
        self.phase_of(attempt) == Some(proceed)
    }

    /// Sends the request. Returns whether it is known to be stored; if not, following the operation finds out.
    async fn start(&self, prepared: &Prepared, token: &str) -> Result<bool, String> {
        let hold = &self.hold;
        let is_held = |object: &Value| hold.take(object, None, token) == HoldStep::Held;
        let patch = |object: &Value| match hold.applier.kind {
            _ if !is_held(object) => None,
            ApplierKind::Flux => Some(flux::suspend_patch(false, token)),
            ApplierKind::ArgoCd if argocd::is_busy(object) => None,
            ApplierKind::ArgoCd => Some(argocd::sync_patch(
                object,
                &prepared.commit,
                prepared.prune,
                token,
            )),
        };
        match self.api().update(&self.applier, patch).await {
            Ok((object, false)) if !is_held(&object) => {
                Err(format!("{} is not held any more", self.applier))
            }
            Ok((_, is_sent)) => Ok(is_sent),
            Err(ApiError::Unavailable(..)) => Ok(false),
            Err(error) => Err(Problem::from(error).message),
        }
    }

    async fn prepare_flux(
        &mut self,
        attempt: &Attempt,
        object: &Value,
    ) -> Result<Prepared, String> {
        let reference = flux::source_of(object).map_err(|problem| problem.message)?;
        let repository = self.api().get(&reference).await.map_err(describe)?;
        self.check_source(flux::source(&reference, &repository))?;
        let commit = self
            .fetch(
                &reference,
                &repository,
                Some(&attempt.commit),
                Some(attempt),
            )
            .await?;
        Ok(Prepared {
            commit,
            prune: false,
        })
    }

    async fn prepare_argocd(
        &mut self,
        attempt: &Attempt,
        object: &Value,
    ) -> Result<Prepared, String> {
        self.check_source(argocd::source(object))?;
        let (commit, prune) = match argocd::refresh_before_sync(object) {
            Some(patch) => {
                let refreshed = self.refresh(patch, Some(attempt)).await?;
                argocd::plan_sync(&refreshed, &attempt.commit)
            }
            None => argocd::plan_sync(object, &attempt.commit),
        };
        Ok(Prepared { commit, prune })
    }

    /// The source may have changed since the reconciler read it.
    fn check_source(&self, source: Result<Source, Problem>) -> Result<(), String> {
        let source = source.map_err(|problem| problem.message)?;
        let branch = self.link.as_ref().map(|link| link.view.now());
        match branch.is_some_and(|branch| source.is(&branch.repository, &branch.branch)) {
            true => Ok(()),
            false => Err(format!(
                "{} applies {source}, which the GitTarget does not write",
                self.applier
            )),
        }
    }

    /// Has a GitRepository fetch, unless it has the wanted commit. Returns the commit of its artifact.
    pub(super) async fn fetch(
        &mut self,
        reference: &Reference,
        repository: &Value,
        wanted: Option<&CommitId>,
        attempt: Option<&Attempt>,
    ) -> Result<CommitId, String> {
        let found = |repository: &Value| flux::artifact(repository).filter(|at| Some(at) == wanted);
        if let Some(commit) = found(repository) {
            return Ok(commit);
        }
        let patch = flux::request_patch(&new_token());
        let result = |repository: &Value| found(repository).map(Ok).or(flux::fetched(repository));
        let fetched = self.request_and_wait(reference, patch, attempt, result);
        fetched
            .await?
            .map_err(|cause| format!("{reference} did not fetch the branch: {cause}"))
    }

    /// Has the Application compare the branch with the cluster, and returns it afterwards.
    pub(super) async fn refresh(
        &mut self,
        patch: Value,
        attempt: Option<&Attempt>,
    ) -> Result<Value, String> {
        let result = |object: &Value| (!argocd::is_refreshing(object)).then(|| object.clone());
        let application = self.applier.clone();
        self.request_and_wait(&application, patch, attempt, result)
            .await
    }

    /// Sends a patch and polls the object until it shows a result, or the attempt is cancelled.
    async fn request_and_wait<T: Send>(
        &mut self,
        reference: &Reference,
        patch: Value,
        attempt: Option<&Attempt>,
        result: impl Fn(&Value) -> Option<T> + Send,
    ) -> Result<T, String> {
        self.api().patch(reference, patch).await.map_err(describe)?;
        let since = Instant::now();
        while since.elapsed() < PREPARE_TIMEOUT {
            self.pause(poll_interval(since)).await;
            let is_held = matches!(self.goal(), Goal::Hold { .. });
            if attempt.is_some_and(|attempt| !is_held || !self.is_preparing(attempt)) {
                return Err("the attempt was cancelled".to_owned());
            }
            let object = self.api().get(reference).await.map_err(describe)?;
            if let Some(result) = result(&object) {
                return Ok(result);
            }
        }
        Err(format!(
            "{reference} did not answer a request within two minutes; check that its controller runs"
        ))
    }

    async fn undelivered(&mut self, attempt: &Attempt, message: String) {
        if !self.is_preparing(attempt) {
            return self.count(attempt, RequestResult::Declined);
        }
        if matches!(self.goal(), Goal::Hold { .. }) {
            self.dependency = None;
            self.count(attempt, RequestResult::Undelivered);
            self.announce_failure(&message);
        }
        self.report(ApplierReport::Undelivered {
            attempt: attempt.number,
            message,
        })
        .await;
    }

    fn count(&self, attempt: &Attempt, result: RequestResult) {
        let reason = Some(attempt.reason.as_str());
        self.metrics.count(&self.hold.claim, reason, result);
    }

    fn announce(&mut self, attempt: &Attempt, commit: &CommitId) {
        self.undelivered = None;
        let message = format!(
            "asked {} to apply commit {} ({})",
            self.applier,
            commit.short(),
            attempt.reason.as_str()
        );
        tracing::info!(claim = %self.hold.claim, "{message}");
        for target in &self.targets() {
            self.emit(Some(target), false, "ApplyRequested", message.clone());
        }
    }

    /// Records an Event, unless the last request failed in the same way.
    fn announce_failure(&mut self, cause: &str) {
        if self.undelivered.replace(cause.to_owned()).as_deref() == Some(cause) {
            return;
        }
        let message = format!("cannot ask {} to apply: {cause}", self.applier);
        tracing::warn!(claim = %self.hold.claim, "{message}");
        for target in &self.targets() {
            self.emit(Some(target), true, "ApplyRequestFailed", message.clone());
        }
    }
}

pub(super) fn describe(error: ApiError) -> String {
    Problem::from(error).message
}
