//! Carries out the effects of the protections, and gives them the results.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use applier_api::client::{Api, ApiError, HELM_RELEASE, Reference};
use applier_api::fetch::{self, Fetch};
use applier_api::request_limit::{self, RequestLimit};
use applier_api::run::Status;
use model::{ApplierOwner, CommitId, KubeProviderKey, ResourceId, TargetKey};
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};
use writer::BranchMessage;
use writer::cycle::Inspection;
use writer::effect::LiveReference;

use super::metrics::Counted;
use super::protections::{FetchOrder, History, Job, Notice};
use super::{KeepLive, Refusal, Rights, Settings};
use crate::{Event, Host};

const RETRY_DELAY: Duration = Duration::from_secs(2);
/// How long an applier gets to take a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(300);
/// The same without a request. A parent, a generator and the Application may each need a poll of some minutes.
const POLLS_TIMEOUT: Duration = Duration::from_mins(15);

/// How many commits are read in each direction. An applier that is further behind may revert a pushed edit.
const MAX_HISTORY: usize = 32;

/// What the jobs need. Cheap to clone.
#[derive(Clone)]
pub(super) struct Jobs {
    handle: KeepLive,
    host: Arc<dyn Host>,
    /// The operator's own cluster.
    own: Api,
    /// One for each cluster, where `None` is the operator's own.
    limits: Arc<Mutex<BTreeMap<Option<KubeProviderKey>, RequestLimit>>>,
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

impl Jobs {
    pub(super) fn new(handle: KeepLive, host: Arc<dyn Host>, own: Api) -> Self {
        Self {
            handle,
            host,
            own,
            limits: Arc::default(),
        }
    }

    pub(super) async fn carry_out(&self, target: &TargetKey, job: Job) {
        let Some(settings) = self.settings(target) else {
            return;
        };
        let api = Api(settings.client.clone());
        match job {
            Job::ReadHistory { commit, is_merged } => {
                self.read_history(target, commit, is_merged).await;
            }
            Job::ReadApplier(applier) => self.read_applier(target, &settings, &applier).await,
            Job::ReadObject(id, served) => {
                let read = || async { Ok(self.own.get_object(&served, &id).await?) };
                if let Ok(live) = persist(REQUEST_TIMEOUT, read).await {
                    self.handle
                        .state()
                        .protections
                        .note_live(target, &id, &live);
                }
            }
            Job::ReadPullRequest => self.notify_writer(target, BranchMessage::Refresh).await,
            Job::RequestRun { applier, is_forced } => {
                self.request_run(target, &api, &applier, is_forced).await;
            }
            Job::MarkLate(id) => {
                let message = BranchMessage::MarkLate(target.clone(), id);
                self.notify_writer(target, message).await;
            }
            Job::Notify(notice, id, live) => self.notify(target, notice, &id, &live),
        }
    }

    pub(super) async fn fetch(&self, target: &TargetKey, order: &FetchOrder) {
        let Some(settings) = &self.settings(target) else {
            return;
        };
        let api = Api(settings.client.clone());
        let waited = Duration::from_millis(self.handle.now().saturating_sub(order.landed_at));
        let fetch = Fetch {
            api: api.clone(),
            repository: settings.repository.clone(),
            commit: order.commit.clone(),
            earlier: order.earlier.clone(),
            values_files: order.values_files.clone(),
            takes_all_routes: settings.takes_all_routes,
            may_await_poll: settings.is_patch_optional(),
            landed_at: order.landed_at,
            started: Instant::now()
                .checked_sub(waited)
                .unwrap_or_else(Instant::now),
            limit: match order.is_urgent {
                true => RequestLimit::default(),
                false => self.limit_of(settings),
            },
        };
        let deliver = || async {
            let Some((applier, object)) = find(settings, &order.applier).await? else {
                return Ok(None);
            };
            Ok(Some((fetch.deliver(&applier, &object).await?, applier)))
        };
        let limit = match fetch.may_await_poll {
            true => POLLS_TIMEOUT,
            false => request_limit::INTERVAL + REQUEST_TIMEOUT,
        };
        let result = persist(limit, deliver).await;
        self.handle.state().protections.note_fetched(target, order);
        let refusal = result.as_ref().err().and_then(Failure::refusal);
        self.note_refusal(target, &order.applier, refusal).await;

        match result {
            Ok(None) => {}
            Ok(Some((is_confirmed, applier))) => {
                // It does not watch the ConfigMaps that have its values.
                if applier.resource == HELM_RELEASE {
                    self.request_run(target, &api, &applier, false).await;
                }
                if is_confirmed {
                    let now = self.handle.now();
                    self.handle
                        .state()
                        .protections
                        .note_confirmed(now, target, order);
                }
                self.count(target, Counted::Fetched);
            }
            // The condition shows it.
            Err(failure) if failure.refusal().is_some() => {
                self.count(target, Counted::RequestFailed);
            }
            Err(failure) => self.warn_of_request(
                target,
                format!(
                    "{} may lack commit {}: {failure}",
                    order.applier, order.commit
                ),
            ),
        }
    }

    pub(super) async fn check_rights(&self) {
        let read = || async { Ok(Rights::read(&self.own).await?) };
        let rights = match persist(REQUEST_TIMEOUT, read).await {
            Ok(rights) => rights,
            Err(error) => {
                return tracing::warn!(%error, "cannot check the right to annotate appliers");
            }
        };
        let targets = {
            let mut state = self.handle.state();
            if state.rights.replace(rights.clone()) == Some(rights) {
                return;
            }
            let targets = state.targets.values_mut();
            for target in targets.filter(|it| it.settings.is_local && !it.settings.has_hub()) {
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

    async fn read_history(&self, target: &TargetKey, commit: CommitId, is_merged: bool) {
        let inspection = self.host.inspection_of(target).await;
        let read = move || history(inspection.as_deref(), commit, is_merged);
        if let Ok(history) = tokio::task::spawn_blocking(read).await {
            let now = self.handle.now();
            self.handle
                .state()
                .protections
                .note_history(now, target, &history);
        }
    }

    async fn read_applier(&self, target: &TargetKey, settings: &Settings, owner: &ApplierOwner) {
        let read_at = self.handle.now();
        match find(settings, owner).await {
            Ok(Some((applier, object))) => {
                let status = Status::of(&applier, &object);
                let protections = &mut self.handle.state().protections;
                protections.note_status(target, read_at, &status);
                // No review will show the start of its next sync, which has at least what it has found equal now.
                if settings.has_hub() && status.is_idle && status.is_synced {
                    protections.note_start(read_at, status.run);
                }
            }
            // It is read again.
            Err(Failure::Api(ApiError::Unavailable(..))) => {}
            unreadable => {
                self.handle
                    .state()
                    .protections
                    .note_unreadable(target, owner);
                if let Err(failure) = unreadable {
                    self.note_refusal(target, owner, failure.refusal()).await;
                }
            }
        }
    }

    async fn request_run(
        &self,
        target: &TargetKey,
        api: &Api,
        applier: &Reference,
        is_forced: bool,
    ) {
        let request = || async { Ok(fetch::request_run(api, applier, is_forced).await?) };
        match persist(REQUEST_TIMEOUT, request).await {
            Ok(()) | Err(Failure::Api(ApiError::NotFound(_))) => {}
            Err(Failure::Api(ApiError::Forbidden(..)))
                if self
                    .settings(target)
                    .is_some_and(|it| it.is_patch_optional()) => {}
            Err(failure) => self.warn_of_request(
                target,
                format!(
                    "cannot request a run of {applier}, so it runs at its own next try: {failure}"
                ),
            ),
        }
    }

    async fn notify_writer(&self, target: &TargetKey, message: BranchMessage) {
        if let Some(writer) = self.host.writer_of(target).await {
            let _ended = writer.notify(message).await;
        }
    }

    /// Whoever may read the object's namespace reads its Events, so they name nothing else.
    fn notify(&self, target: &TargetKey, notice: Notice, id: &ResourceId, live: &LiveReference) {
        let tell_editor = |reason, message: &str| self.host.warn_editor(id, live, reason, message);
        match notice {
            Notice::Expired => {
                self.count(target, Counted::HoldExpired);
                let message = format!(
                    "an edit of {id} was kept live until spec.keepLive.timeout, and may now be reverted; \
                     it returns once its applier has the commit"
                );
                self.warn(target, "HoldExpired", message);
            }
            Notice::RunFailed => tell_editor(
                "EditUnprotected",
                "Flux or Argo CD failed to write the object together with an edit, so the edit is no longer kept live; \
                 it is committed all the same, so take it out of Git if it does not fit the latest release",
            ),
            Notice::RollbackDelayed => {
                let message = format!(
                    "an edit of {id} was kept live in a run that had its rollback in Git; another run is requested"
                );
                self.warn(target, "RollbackDelayed", message);
            }
        }
    }

    async fn note_refusal(
        &self,
        key: &TargetKey,
        applier: &ApplierOwner,
        refusal: Option<Refusal>,
    ) {
        let is_news = self
            .handle
            .state()
            .targets
            .get_mut(key)
            .is_some_and(|target| {
                let before = target.refusals.remove(applier);
                target
                    .refusals
                    .extend(refusal.clone().map(|it| (applier.clone(), it)));
                before != refusal
            });
        if is_news {
            self.host.wake_target(key).await;
        }
    }

    fn settings(&self, target: &TargetKey) -> Option<Settings> {
        Some(self.handle.state().targets.get(target)?.settings.clone())
    }

    fn limit_of(&self, settings: &Settings) -> RequestLimit {
        let mut limits = self.limits.lock().unwrap_or_else(PoisonError::into_inner);
        limits.entry(settings.cluster.clone()).or_default().clone()
    }

    fn count(&self, target: &TargetKey, event: Counted) {
        if self.handle.follows(target) {
            self.handle.0.metrics.count(target, event);
        }
    }

    fn warn_of_request(&self, target: &TargetKey, message: String) {
        self.count(target, Counted::RequestFailed);
        self.warn(target, "KeepLiveRequestFailed", message);
    }

    fn warn(&self, target: &TargetKey, reason: &'static str, message: String) {
        tracing::warn!(%target, "{message}");
        let event = Event {
            target: Some(target.clone()),
            is_warning: true,
            reason,
            message,
        };
        self.host.emit(None, event);
    }
}

impl Failure {
    fn refusal(&self) -> Option<Refusal> {
        match self {
            Self::NotGranted(namespace) => Some(Refusal::NotGranted(namespace.clone())),
            Self::Api(error @ (ApiError::Forbidden(..) | ApiError::Rejected(..))) => {
                Some(Refusal::Forbidden(error.to_string()))
            }
            Self::Api(_) | Self::TimedOut => None,
        }
    }
}

/// Reads the applier that a mark names, if there is one.
async fn find(
    settings: &Settings,
    owner: &ApplierOwner,
) -> Result<Option<(Reference, Value)>, Failure> {
    let found = fetch::find(&Api(settings.client.clone()), owner).await?;
    let first_namespace = found.first().map(|(applier, _)| applier.namespace.clone());
    let granted = found
        .into_iter()
        .find(|(applier, _)| settings.grants(&applier.namespace));
    match (granted, first_namespace) {
        (None, Some(namespace)) => Err(Failure::NotGranted(namespace)),
        (granted, _) => Ok(granted),
    }
}

/// Reads the local store. A merge may be a squash, so of the parent branch only the tip is known to have it.
fn history(inspection: Option<&Inspection>, commit: CommitId, is_merged: bool) -> History {
    let base = inspection.and_then(Inspection::base);
    let ancestors = |commit: &CommitId| {
        Vec::from_iter(
            base.iter()
                .flat_map(|it| it.ancestors(commit))
                .take(MAX_HISTORY),
        )
    };
    let earlier = ancestors(&commit);
    // The oldest commit of a shallow clone names a parent that the store lacks.
    let is_missing = |oldest| {
        base.as_ref()
            .is_some_and(|it| it.files_at(oldest).is_none())
    };
    let is_cut_off = earlier.len() < MAX_HISTORY && earlier.last().is_none_or(is_missing);
    let earlier = BTreeSet::from_iter(earlier);

    let tip = match is_merged {
        true => inspection.and_then(Inspection::parent_tip),
        false => base.as_ref().and_then(|base| base.commit.clone()),
    };
    let tip = tip
        .filter(|tip| !earlier.contains(tip))
        .unwrap_or(commit.clone());
    let mut later = BTreeSet::from([commit.clone(), tip.clone()]);
    let before_tip = ancestors(&tip);
    if let Some(position) = before_tip.iter().position(|it| *it == commit) {
        later.extend(before_tip.into_iter().take(position));
    }
    History {
        commit,
        earlier,
        is_cut_off,
        later,
        tip,
    }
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
