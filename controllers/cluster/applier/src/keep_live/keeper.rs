//! Gives the holds the reports of the branch writers, and carries out their effects.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use applier_api::client::{APPLICATION, Api, ApiError, Reference};
use applier_api::fetch::{self, Fetch};
use model::{ApplierOwner, CommitId, Millis, TargetKey};
use status_store::change_log::{ProposalState, Row};
use status_store::{ChangeState, ChangeSubject};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use writer::BranchMessage;

use super::holds::{Change, Effect, FetchOrder, Hold, Outcome};
use super::metrics::Counted;
use super::{KeepLive, Refusal, Rights, Settings, State, Target};
use crate::{Event, Host};

/// How often deadlines are checked while there are any.
const TICK: Duration = Duration::from_millis(250);
const RIGHTS_INTERVAL: Duration = Duration::from_secs(30);
/// How often a pull request is read while a denied run waits for its merge.
const MERGE_POLL_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// How long an applier gets to take a request, unless the timeout of its holds is longer.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a process that stops waits for its last requests.
const STOP_TIMEOUT: Duration = Duration::from_secs(4);
const REPORT_BATCH: usize = 1024;

/// The task behind [`KeepLive`].
pub struct Keeper {
    shared: KeepLive,
    host: Arc<dyn Host>,
    /// The operator's own cluster.
    own: Api,
    reports: mpsc::UnboundedReceiver<Row>,
    jobs: JoinSet<Done>,
    fetches: BTreeMap<(TargetKey, ApplierOwner), AbortHandle>,
    rights_due: Instant,
    merge_poll_due: Instant,
}

/// The result of a job.
enum Done {
    Fetch(
        FetchOrder,
        Result<Option<(Reference, Vec<CommitId>)>, Failure>,
    ),
    RunRequest(TargetKey, Reference, Millis, Result<(), Failure>),
    Rights(Result<Rights, ApiError>),
    Notified,
}

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("the KubeProvider's allowedApplierClaims does not allow namespace {0}")]
    NotGranted(String),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(
        "it has not handled the request in time; check its status, and that of its source or parent"
    )]
    TimedOut,
}

impl Keeper {
    pub fn new(
        shared: KeepLive,
        host: Arc<dyn Host>,
        own: kube::Client,
        reports: mpsc::UnboundedReceiver<Row>,
    ) -> Self {
        Self {
            shared,
            host,
            own: Api(Some(own)),
            reports,
            jobs: JoinSet::new(),
            fetches: BTreeMap::new(),
            rights_due: Instant::now(),
            merge_poll_due: Instant::now(),
        }
    }

    /// Runs until the branch writers have stopped. Then it asks for their last commits. A run that is still held is not
    /// requested, because it would revert its edit.
    pub async fn run(mut self, stop: CancellationToken) {
        let mut rows = Vec::new();
        loop {
            let (is_idle, needs_rights) = {
                let state = self.shared.state();
                (
                    state.holds.is_idle(),
                    state
                        .targets
                        .values()
                        .any(|target| target.settings.is_local),
                )
            };
            tokio::select! {
                () = stop.cancelled() => break,
                1.. = self.reports.recv_many(&mut rows, REPORT_BATCH) => self.take_reports(rows.drain(..)),
                Some(ended) = self.jobs.join_next() => self.finish(ended).await,
                () = self.shared.0.changed.notified() => {}
                () = sleep(TICK), if !is_idle => {}
                () = sleep_until(self.rights_due), if needs_rights => self.check_rights(),
            }
            self.advance().await;
        }

        rows.extend(std::iter::from_fn(|| self.reports.try_recv().ok()));
        self.take_reports(rows.into_iter());
        let last_requests = async {
            self.advance().await;
            while let Some(ended) = self.jobs.join_next().await {
                self.finish(ended).await;
                self.advance().await;
            }
        };
        let _unfinished = timeout(STOP_TIMEOUT, last_requests).await;
    }

    fn take_reports(&self, rows: impl Iterator<Item = Row>) {
        let (mut state, now) = (self.shared.state(), self.shared.0.clock.now());
        for row in rows {
            if state.targets.contains_key(&row.report.target)
                && let Some(change) = change_of(&row)
            {
                state.holds.note_change(now, &row.report.target, change);
            }
        }
    }

    async fn advance(&mut self) {
        let effects = self.shared.state().holds.advance(self.shared.0.clock.now());
        for effect in effects {
            self.carry_out(effect);
        }
        for target in self.publish_holds() {
            self.host.wake_target(&target).await;
        }
        if self.merge_poll_due <= Instant::now() {
            self.poll_merges();
        }
    }

    /// A branch writer reads its pull request only once a minute, which would waste half of the usual timeout.
    fn poll_merges(&mut self) {
        self.merge_poll_due = Instant::now() + MERGE_POLL_INTERVAL;
        let awaits_merge = |target: &Target| {
            let is_denying = |hold: &Hold| hold.deadline.is_some() && !hold.is_expired;
            target.settings.has_pull_requests && target.holds.iter().any(is_denying)
        };
        let waiting = {
            let state = self.shared.state();
            let waiting = state
                .targets
                .iter()
                .filter(|(_, target)| awaits_merge(target));
            Vec::from_iter(waiting.map(|(key, _)| key.clone()))
        };
        for target in waiting {
            self.notify_writer(target, BranchMessage::Refresh);
        }
    }

    fn notify_writer(&mut self, target: TargetKey, message: BranchMessage) {
        let host = Arc::clone(&self.host);
        self.jobs.spawn(async move {
            if let Some(writer) = host.writer_of(&target).await {
                let _ended = writer.notify(message).await;
            }
            Done::Notified
        });
    }

    /// Returns the targets whose holds have changed.
    fn publish_holds(&self) -> Vec<TargetKey> {
        let State {
            holds,
            targets,
            rights,
        } = &mut *self.shared.state();
        let mut changed = Vec::new();
        for (key, target) in targets {
            let is_real = |hold: &Hold| {
                let has_rights = rights
                    .as_ref()
                    .is_some_and(|rights| rights.suffice_for(&hold.applier));
                hold.deadline.is_some() || (has_rights && target.settings.may_hold(&hold.applier))
            };
            let current = Vec::from_iter(holds.of_target(key).into_iter().filter(is_real));
            if current != target.holds {
                let count = current.iter().filter(|hold| !hold.is_expired).count();
                self.shared.0.metrics.set_holds(key, count);
                target.holds = current;
                changed.push(key.clone());
            }
        }
        changed
    }

    fn carry_out(&mut self, effect: Effect) {
        match effect {
            Effect::Fetch(order) => self.start_fetch(order),
            Effect::RequestRun(target, applier) => {
                // Only the operator's own cluster has denied runs, so they are requested even after their target is gone.
                let remote = self.settings(&target).filter(|settings| !settings.is_local);
                let api = remote.map_or_else(|| self.own.clone(), |settings| Api(settings.client));
                let requested_at = self.shared.0.clock.now().monotonic;
                self.jobs.spawn(async move {
                    let result = persist(REQUEST_TIMEOUT, || async {
                        Ok(fetch::request_run(&api, &applier).await?)
                    })
                    .await;
                    Done::RunRequest(target, applier, requested_at, result)
                });
            }
            Effect::CloseWindows(target, objects) => {
                self.notify_writer(target.clone(), BranchMessage::CloseWindows(target, objects));
            }
            Effect::Expired(
                target,
                Hold {
                    applier, object, ..
                },
            ) => {
                let message = format!(
                    "{applier} has waited for the commit of {object} until spec.keepLive.timeout, and may now revert the edit; \
                     the edit returns once the applier has that commit"
                );
                self.warn(target, Counted::HoldExpired, "HoldExpired", message);
            }
        }
    }

    fn start_fetch(&mut self, order: FetchOrder) {
        let Some(settings) = self.settings(&order.target) else {
            return;
        };
        let key = (order.target.clone(), order.applier.clone());
        let job = self.jobs.spawn(async move {
            let limit = REQUEST_TIMEOUT.max(Duration::from_millis(settings.timeout));
            let result = persist(limit, || deliver(&settings, &order)).await;
            Done::Fetch(order, result)
        });

        self.fetches.retain(|_, job| !job.is_finished());
        if let Some(replaced) = self.fetches.insert(key, job) {
            replaced.abort();
        }
    }

    fn check_rights(&mut self) {
        self.rights_due = Instant::now() + RIGHTS_INTERVAL;
        let api = self.own.clone();
        self.jobs
            .spawn(async move { Done::Rights(Rights::read(&api).await) });
    }

    async fn finish(&mut self, ended: Result<Done, tokio::task::JoinError>) {
        let now = self.shared.0.clock.now();
        match ended {
            Ok(Done::Fetch(order, result)) => self.finish_fetch(order, result).await,
            Ok(Done::RunRequest(target, applier, requested_at, result)) => match result {
                // Flux shows its answer by its next run.
                Ok(()) if applier.resource != APPLICATION => {}
                Ok(()) | Err(Failure::Api(ApiError::NotFound(_))) => {
                    self.shared
                        .state()
                        .holds
                        .note_declined(now, &applier, requested_at);
                }
                Err(failure) => {
                    let message = format!(
                        "cannot request a run of {applier}, so it runs at its own next try: {failure}"
                    );
                    self.warn(
                        target,
                        Counted::RequestFailed,
                        "KeepLiveRequestFailed",
                        message,
                    );
                }
            },
            Ok(Done::Rights(Ok(rights))) => self.set_rights(rights).await,
            Ok(Done::Rights(Err(error))) => {
                tracing::warn!(%error, "cannot check the right to annotate appliers");
                self.rights_due = Instant::now() + RETRY_DELAY;
            }
            Ok(Done::Notified) => {}
            Err(error) if error.is_cancelled() => {}
            Err(_) => {
                tracing::error!("a request to an applier panicked; its hold ends at the deadline");
            }
        }
    }

    async fn finish_fetch(
        &self,
        order: FetchOrder,
        result: Result<Option<(Reference, Vec<CommitId>)>, Failure>,
    ) {
        let refusal = match &result {
            Err(Failure::NotGranted(namespace)) => Some(Refusal::NotGranted(namespace.clone())),
            Err(Failure::Api(error @ (ApiError::Forbidden(..) | ApiError::Rejected(..)))) => {
                Some(Refusal::Forbidden(error.to_string()))
            }
            _ => None,
        };
        let is_news = {
            let mut state = self.shared.state();
            let Some(target) = state.targets.get_mut(&order.target) else {
                return;
            };
            let before = target.refusals.remove(&order.applier);
            target.refusals.extend(
                refusal
                    .clone()
                    .map(|refusal| (order.applier.clone(), refusal)),
            );
            let fetched = result.as_ref().ok().cloned().flatten();
            state
                .holds
                .note_fetched(self.shared.0.clock.now(), &order, fetched);
            before != refusal
        };

        match result {
            Ok(None) => {}
            Ok(Some(_)) => self.shared.0.metrics.count(&order.target, Counted::Fetched),
            // The condition shows it.
            Err(_) if refusal.is_some() => self
                .shared
                .0
                .metrics
                .count(&order.target, Counted::RequestFailed),
            Err(failure) => {
                let message = format!(
                    "{} may lack commit {}: {failure}",
                    order.applier, order.commit
                );
                self.warn(
                    order.target.clone(),
                    Counted::RequestFailed,
                    "KeepLiveRequestFailed",
                    message,
                );
            }
        }
        if is_news {
            self.host.wake_target(&order.target).await;
        }
    }

    async fn set_rights(&self, rights: Rights) {
        let targets = {
            let mut state = self.shared.state();
            if state.rights.replace(rights.clone()) == Some(rights) {
                return;
            }
            for target in state
                .targets
                .values_mut()
                .filter(|target| target.settings.is_local)
            {
                target
                    .refusals
                    .retain(|_, refusal| !matches!(refusal, Refusal::Forbidden(_)));
            }
            Vec::from_iter(state.targets.keys().cloned())
        };
        for target in targets {
            self.host.wake_target(&target).await;
        }
    }

    fn settings(&self, target: &TargetKey) -> Option<Settings> {
        Some(self.shared.state().targets.get(target)?.settings.clone())
    }

    fn warn(&self, target: TargetKey, counted: Counted, reason: &'static str, message: String) {
        tracing::warn!(%target, "{message}");
        if self.settings(&target).is_some() {
            self.shared.0.metrics.count(&target, counted);
        }
        let event = Event {
            target: Some(target),
            is_warning: true,
            reason,
            message,
        };
        self.host.emit(None, event);
    }
}

/// Returns the applier and the revisions that have the commit, or `None` if the mark names no applier.
async fn deliver(
    settings: &Settings,
    order: &FetchOrder,
) -> Result<Option<(Reference, Vec<CommitId>)>, Failure> {
    let api = Api(settings.client.clone());
    let found = fetch::find(&api, &order.applier).await?;
    let Some((applier, object)) = found
        .iter()
        .find(|(applier, _)| settings.grants(&applier.namespace))
    else {
        return found.first().map_or(Ok(None), |(applier, _)| {
            Err(Failure::NotGranted(applier.namespace.clone()))
        });
    };

    let fetch = Fetch {
        api,
        repository: settings.repository.clone(),
        commit: order.commit.clone(),
        values_files: order.values_files.clone(),
        started: Instant::now(),
    };
    Ok(Some((
        applier.clone(),
        fetch.deliver(applier, object).await?,
    )))
}

/// Repeats a request while the API server is unavailable, within a time limit.
async fn persist<T, F: Future<Output = Result<T, Failure>>>(
    limit: Duration,
    request: impl Fn() -> F,
) -> Result<T, Failure> {
    let repeated = async {
        loop {
            match request().await {
                Err(Failure::Api(ApiError::Unavailable(..) | ApiError::Conflict(_))) => {}
                result => return result,
            }
            sleep(RETRY_DELAY).await;
        }
    };
    timeout(limit, repeated)
        .await
        .unwrap_or(Err(Failure::TimedOut))
}

fn change_of(row: &Row) -> Option<Change> {
    let report = &row.report;
    let ChangeSubject::Object(object, _) = &report.subject else {
        return None;
    };
    let outcome = match (
        &report.state,
        row.commit(),
        row.proposal.as_ref().map(|proposal| proposal.state),
    ) {
        (ChangeState::Pending, ..) | (_, Some(_), Some(ProposalState::Proposed)) => {
            Outcome::Pending
        }
        (ChangeState::Ignored, ..) => Outcome::Ignored,
        (_, None, _) | (_, _, Some(ProposalState::Withdrawn)) => Outcome::NoCommit,
        (_, Some(commit), None | Some(ProposalState::Merged)) => {
            Outcome::Pushed(commit.clone(), report.values_file.clone())
        }
    };
    Some(Change {
        object: object.clone(),
        kind: report.served.kind.clone(),
        applier: report.applier.clone(),
        version: report.resource_version.parse().unwrap_or(u64::MAX),
        outcome,
    })
}
