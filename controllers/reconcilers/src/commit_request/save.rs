//! Takes one request from its admission to its outcome.

use std::time::Duration;

use crds::commit_request::{Attach, CommitRequestStatus, WhenNothingToCommit};
use crds::conditions::{ConditionType, Reason};
use crds::duration::GoDuration;
use crds::{CommitRequest, KubeProvider};
use kube::ResourceExt;
use kube::api::PostParams;
use model::{Author, Identity, Millis, TargetKey, TypeId, Uid};
use supervisor::BranchWriter;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use writer::save::{Save, SaveOutcome, SaveResult, SaveStatus, SaveWindow};

use super::Origin;
use super::admission::{self, Admission};
use super::retention::is_restored;
use super::server::{RETRY_INTERVAL, Server, Verb, warn_retrying};
use super::status::{self, Ending};
use crate::context::git_branch_of;
use crate::failure::has_code;
use crate::kube_provider::route;
use crate::object_key::{self, NamespacedName};

/// How long a request waits for a branch writer, on top of its own timers.
const SAFETY_MARGIN: Millis = 120_000;
/// How much later than a request the watch may read an edit that was made before it.
const WATCH_SKEW: Duration = Duration::from_millis(100);
/// How often a missing GitTarget or branch writer is looked for.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often an old request that this server does not own is checked again.
const NOT_OURS_INTERVAL: Duration = Duration::from_secs(60);

/// The next action after a step.
pub(super) enum Step {
    /// The request needs nothing more from this server.
    Done,
    /// Decide again after this long, or when the request changes.
    Wait(Duration),
}

impl Server {
    /// Decides about a request that is not finished and, if it is admitted, serves it to its end.
    pub(super) async fn step(
        &self,
        request: &CommitRequest,
        first_seen: Instant,
    ) -> kube::Result<Step> {
        let mut request = request.clone();
        let window = window_of(&request);
        let deadline = object_key::created_at(&request).saturating_add(safety_window(window));
        let is_overdue = self.context.wall() >= deadline;
        let is_claimed = status::phase(&request).is_some();
        let attach_timeout = Duration::from_millis(window.attach_timeout);
        let origin = &self.cluster.origin;
        let ending = match admission::admit(&self.context.stores, origin, &request) {
            Admission::Admitted { .. } if is_restored(&request) => Ending::new(
                Reason::FinalizeFailed,
                "the request was restored or copied, so it was not executed again; to save, create a new request \
                 without the old labels and annotations",
            ),
            Admission::Admitted { .. } if is_overdue && !is_claimed => Ending::new(
                Reason::FinalizeFailed,
                "the request expired before it was processed; create a new request",
            ),
            Admission::Admitted { target, provider } => {
                let Some(uid) = object_key::uid(&request) else {
                    return Ok(Step::Done);
                };
                match self.author(&request, &uid, &provider.0, &provider.1).await {
                    // Otherwise it would take the edits of everybody whose name is unknown.
                    Some(Author::Operator | Author::Unresolved)
                        if self.is_from_editor(&request) =>
                    {
                        Ending::new(
                            Reason::NotAllowed,
                            "the creator of this request is not known, and this namespace may save only the creator's own edits; \
                         they are committed when their commit window closes",
                        )
                    }
                    Some(author) => {
                        let save = save_of(&request, uid, &target, author, is_overdue);
                        return self
                            .claim_and_follow(request, save, first_seen, deadline)
                            .await;
                    }
                    None => Ending::new(
                        Reason::AuthorUnresolved,
                        "no admission review or audit event names the creator of this request, so nothing was saved; create \
                         a new request. If that fails too, see the KubeProvider's conditions; with audit, send the request \
                         as JSON, and check that the audit policy logs commitrequests",
                    ),
                }
            }
            Admission::Paused(cause) if !is_claimed || is_overdue => Ending::new(
                Reason::FinalizeFailed,
                format!(
                    "the GitTarget is {cause}; then check the Git log, and create a new request"
                ),
            ),
            Admission::NotAllowed(message) => Ending::new(Reason::NotAllowed, message),
            Admission::TargetNotFound(message)
                if !is_claimed && first_seen.elapsed() >= attach_timeout =>
            {
                let message =
                    format!("{message}; check spec.gitTargetRef and create a new request");
                Ending::new(Reason::GitTargetNotFound, message)
            }
            Admission::TargetNotFound(message) if is_claimed && is_overdue => Ending::new(
                Reason::FinalizeFailed,
                format!("{message} any more; check the Git log to see whether the save was pushed"),
            ),
            Admission::ProviderNotFound(message) if is_overdue && *origin == Origin::Control => {
                Ending::new(Reason::FinalizeFailed, message)
            }
            Admission::NotOurs | Admission::ProviderNotFound(_) if is_overdue => {
                return Ok(Step::Wait(NOT_OURS_INTERVAL));
            }
            Admission::NotOurs
            | Admission::ProviderNotFound(_)
            | Admission::TargetNotFound(_)
            | Admission::Paused(_) => {
                return Ok(Step::Wait(POLL_INTERVAL));
            }
        };
        match self.write_ending(&mut request, &ending).await {
            Ok(()) => Ok(Step::Done),
            Err(error) => wait_if_outdated(error),
        }
    }

    /// Returns the request's author; `None` if the cluster sends reviews or audit events and none names the creator.
    async fn author(
        &self,
        request: &CommitRequest,
        uid: &Uid,
        provider_name: &NamespacedName,
        provider: &KubeProvider,
    ) -> Option<Author> {
        let claim = status::phase(request).and(request.status.as_ref());
        let recorded = claim.map(|status| status.author.as_deref());
        let resolver = self.context.settings.attribution.as_ref();
        let Some(resolver) =
            resolver.and_then(|it| it.for_cluster(provider.spec.secret_ref.is_none()))
        else {
            return Some(Author::Operator);
        };
        let nobody = resolver
            .audit()
            .map_or(Author::Operator, |_| Author::Unresolved);
        let route = route::of(provider_name, provider).ok();
        let (Some(route), false) = (route, recorded == Some(None)) else {
            return Some(nobody);
        };
        let requests = TypeId::new(crds::GROUP, "commitrequests");
        let namespace = request.namespace().unwrap_or_default();
        let creator = resolver
            .creator(route.as_str(), &requests, &namespace, uid)
            .await;
        if let Some(Some(username)) = recorded {
            // The status keeps only the username. The sources, for a while, have the display name and email too.
            return Some(match creator {
                Author::Actor(ref known) if known.username == username => creator,
                _ => Author::Actor(Identity::named(username)),
            });
        }
        let mut conditions = provider.status.iter().flat_map(|status| &status.conditions);
        let sends_audit_events = resolver.audit().is_some_and(|audit| {
            conditions.any(|it| {
                it.type_ == ConditionType::AuditFactsReceived.as_str() && it.status == "True"
            }) || matches!(
                audit.route_status(route.as_str()),
                attribution::RouteStatus::Received { .. }
            )
        });
        match creator {
            Author::Actor(_) => Some(creator),
            Author::Operator if !sends_audit_events => Some(nobody),
            Author::Operator | Author::Unresolved => None,
        }
    }

    /// Records the author in the first status, and only then involves the branch writer.
    async fn claim_and_follow(
        &self,
        mut request: CommitRequest,
        save: Save,
        first_seen: Instant,
        mut deadline: Millis,
    ) -> kube::Result<Step> {
        if self.stopping.is_cancelled() {
            return Ok(Step::Done);
        }
        let _in_flight = self.in_flight.token();
        let now = self.context.wall();
        if status::phase(&request).is_some() {
            // The branch writers of a process that has just started need their time too.
            deadline = now.saturating_add(safety_window(save.window));
        } else {
            let mut claim =
                status::in_progress(&request, Reason::Saving, "the save has begun", now);
            if let Author::Actor(identity) = &save.author {
                claim.author = Some(identity.username.clone());
            }
            if let Err(error) = self.write_status(&mut request, claim).await {
                return wait_if_outdated(error);
            }
        }
        if !save.resume_only {
            let waited = self
                .await_earlier_edits(&mut request, &save.target, first_seen)
                .await;
            deadline = deadline.saturating_add(waited);
        }
        self.follow(&mut request, save, deadline).await;
        Ok(Step::Done)
    }

    /// Waits until the branch writer has the edits that were made before the request, which may still be waiting for
    /// their author or for room in the buffer. Returns how long that took.
    async fn await_earlier_edits(
        &self,
        request: &mut CommitRequest,
        target: &TargetKey,
        first_seen: Instant,
    ) -> Millis {
        let (began, moment) = (self.context.wall(), first_seen + WATCH_SKEW);
        sleep_until(moment).await;
        while timeout(
            RETRY_INTERVAL,
            self.context.supervisor.accepted_before(target, moment),
        )
        .await
        .is_err()
        {
            let message = "waiting for edits that were made before this request";
            self.report(request, Reason::WaitingForWindow, message)
                .await;
        }
        self.context.wall().saturating_sub(began)
    }

    /// Hands the save to its branch writer, and to that writer's successor if it ends without an outcome. Returns early
    /// when the process stops: the next one resumes the request.
    async fn follow(&self, request: &mut CommitRequest, mut save: Save, mut deadline: Millis) {
        while let Ok(writer) = self.context.supervisor.writer_of(&save.target).await {
            if let Some(writer) = writer
                && writer.handle.save(save.clone()).await.is_ok()
            {
                if self.follow_writer(request, &mut save, &writer).await {
                    return;
                }
                deadline = self
                    .context
                    .wall()
                    .saturating_add(safety_window(save.window));
            } else if save.resume_only && self.has_git_branch(&save.target) {
                // The journal may still contain the save, and then it is pushed however late.
                let message =
                    "waiting for the branch writer to start; see the GitTarget's conditions";
                self.report(request, Reason::WaitingForPush, message).await;
            } else if self.context.wall() < deadline {
                let message = "the GitTarget has no branch writer yet; see its conditions";
                if !save.resume_only {
                    self.report(request, Reason::WaitingForWorker, message)
                        .await;
                }
            } else {
                let message = "the GitTarget did not start a branch writer before the request expired; fix what its \
                               conditions report and create a new request";
                let ending = Ending::new(Reason::FinalizeFailed, message);
                return self.finish(request, &ending).await;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reports each phase until the outcome. Returns `false` if the writer ended without one.
    async fn follow_writer(
        &self,
        request: &mut CommitRequest,
        save: &mut Save,
        writer: &BranchWriter,
    ) -> bool {
        let mut saves = writer.handle.saves();
        loop {
            let is_live = saves.is_live();
            match saves.now().get(&save.uid) {
                None => {}
                Some(SaveStatus::WaitingForWindow) => {
                    let message = "waiting for an edit by this author";
                    self.report(request, Reason::WaitingForWindow, message)
                        .await;
                }
                Some(SaveStatus::CollectingWindow) => {
                    save.resume_only = true;
                    let message = "collecting this author's edits";
                    self.report(request, Reason::CollectingWindow, message)
                        .await;
                }
                Some(SaveStatus::WaitingForPush { cause }) => {
                    save.resume_only = true;
                    let message = match cause {
                        Some(_) if self.is_from_editor(request) => {
                            "the push failed and is retried".to_owned()
                        }
                        Some(cause) => format!("the push failed and is retried: {cause}"),
                        None => "waiting for the push".to_owned(),
                    };
                    self.report(request, Reason::WaitingForPush, &message).await;
                }
                Some(SaveStatus::Finished(outcome)) => {
                    let mut outcome = self
                        .unless_edits_are_unseen(outcome.clone(), &save.target)
                        .await;
                    if let (SaveResult::Failed(cause), true) =
                        (&mut outcome.result, self.is_from_editor(request))
                    {
                        "not everything was written; kubectl reverser status says why"
                            .clone_into(cause);
                    }
                    let outcome = &outcome;
                    let claim = self.claim_named_by(&save.target);
                    let ending = Ending::of(outcome, &writer.branch, claim.is_some());
                    let finish = async {
                        self.finish(request, &ending).await;
                        // If the writer has ended, its successor forgets the save after a while.
                        let _ended = writer.handle.forget_save(save.uid.clone()).await;
                    };
                    // Concurrently, because the pull request may end while the status is written.
                    let search = self.find_pull_request(&save.target, outcome.commit.as_ref());
                    if let ((), Some(url)) = futures::future::join(finish, search).await {
                        self.link_pull_request(request, &url).await;
                    }
                    if let (Some(claim), Some(commit)) = (&claim, &outcome.commit)
                        && status::awaits_apply(request)
                    {
                        self.follow_apply(request, (&save.target, claim), commit, &writer.handle)
                            .await;
                    }
                    return true;
                }
            }
            if !is_live {
                return false;
            }
            // The timeout retries a phase that could not be written.
            let _changed = timeout(RETRY_INTERVAL, saves.changed()).await;
        }
    }

    /// Turns "nothing to commit" into a failure while a watch of the target cannot see edits.
    async fn unless_edits_are_unseen(
        &self,
        mut outcome: SaveOutcome,
        target: &TargetKey,
    ) -> SaveOutcome {
        if matches!(
            outcome.result,
            SaveResult::NoWindow | SaveResult::WindowMismatch
        ) && outcome.commit.is_none()
            && let Some(collection) = self.context.supervisor.interrupted_watch(target).await
        {
            outcome.result = SaveResult::Failed(format!(
                "no edit was found, but the watch on {collection} is not running; check the GitTarget's conditions and create a new request"
            ));
        }
        outcome
    }

    fn is_from_editor(&self, request: &CommitRequest) -> bool {
        admission::is_from_editor(&self.context.stores, &self.cluster.origin, request)
    }

    fn has_git_branch(&self, target: &TargetKey) -> bool {
        let stores = &self.context.stores;
        let target = NamespacedName::from(target).find(&stores.git_targets);
        let branch = target.and_then(|target| git_branch_of(&target));
        branch.is_some_and(|branch| branch.find(&stores.git_branches).is_some())
    }

    /// Writes a phase. A failure is only logged: the save goes on.
    async fn report(&self, request: &mut CommitRequest, phase: Reason, message: &str) {
        for _ in 0..2 {
            let status = status::in_progress(request, phase, message, self.context.wall());
            if request.status.as_ref() == Some(&status) {
                return;
            }
            match self.write_status(request, status).await {
                Ok(()) => return,
                Err(error) if has_code(&error, 404) => return,
                Err(error) if has_code(&error, 409) => {
                    if !matches!(self.refresh(request).await, Ok(true)) {
                        return;
                    }
                }
                Err(error) => return warn_retrying(request, &error),
            }
        }
    }

    /// Writes the outcome, retrying until it is stored or the request is gone.
    async fn finish(&self, request: &mut CommitRequest, ending: &Ending) {
        loop {
            let retry = match self.write_ending(request, ending).await {
                Ok(()) => return,
                Err(error) if has_code(&error, 404) => return,
                Err(error) if has_code(&error, 409) => self.refresh(request).await,
                Err(error) => Err(error),
            };
            match retry {
                Ok(true) => {}
                Ok(false) => return,
                Err(error) => {
                    warn_retrying(request, &error);
                    sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }

    /// Reads the request again. Returns `false` if it is gone, replaced or finished.
    async fn refresh(&self, request: &mut CommitRequest) -> kube::Result<bool> {
        let fresh = self.api(request).get_opt(&request.name_any()).await?;
        let fresh =
            fresh.filter(|fresh| fresh.uid() == request.uid() && !status::is_finished(fresh));
        Ok(fresh.map(|fresh| *request = fresh).is_some())
    }

    async fn write_ending(&self, request: &mut CommitRequest, ending: &Ending) -> kube::Result<()> {
        self.stamp(request).await?;
        let status = status::finished(request, ending, self.context.wall());
        self.write_status(request, status).await?;
        let target = admission::target_of(&self.cluster.origin, request);
        let target =
            target.filter(|target| target.find(&self.context.stores.git_targets).is_some());
        self.metrics.count(target.as_ref(), ending.reason);
        Ok(())
    }

    /// Replaces the status if the request is still at the version that was read. It is an update and not a patch,
    /// because that is the one verb that a source cluster has to grant on the status.
    pub(super) async fn write_status(
        &self,
        request: &mut CommitRequest,
        status: CommitRequestStatus,
    ) -> kube::Result<()> {
        let updated = CommitRequest {
            status: Some(status),
            ..request.clone()
        };
        let (api, name) = (self.api(request), request.name_any());
        let written = api
            .replace_status(&name, &PostParams::default(), &updated)
            .await;
        self.note_permission(Verb::UpdateStatus, request, &written)
            .await;
        *request = written?;
        Ok(())
    }
}

/// A request that changed or was deleted since it was read is decided again when the watch delivers that.
fn wait_if_outdated(error: kube::Error) -> kube::Result<Step> {
    match has_code(&error, 409) || has_code(&error, 404) {
        true => Ok(Step::Wait(RETRY_INTERVAL)),
        false => Err(error),
    }
}

/// Returns the request's timers. The API server fills in the defaults only when `spec.window` is present.
fn window_of(request: &CommitRequest) -> SaveWindow {
    let window = request.spec.window.clone().unwrap_or_default();
    let millis = |duration: &Option<GoDuration>| duration.as_ref().map(GoDuration::millis);
    SaveWindow {
        next: window.attach == Some(Attach::Next),
        attach_timeout: millis(&window.attach_timeout).unwrap_or(5_000),
        idle_timeout: millis(&window.idle_timeout),
        max_duration: millis(&window.max_duration).unwrap_or(2_000),
    }
}

fn safety_window(window: SaveWindow) -> Millis {
    window.attach_timeout + window.max_duration + SAFETY_MARGIN
}

fn save_of(
    request: &CommitRequest,
    uid: Uid,
    target: &NamespacedName,
    author: Author,
    is_overdue: bool,
) -> Save {
    let had_window = matches!(
        status::phase(request),
        Some(Reason::CollectingWindow | Reason::WaitingForPush)
    );
    Save {
        uid,
        target: TargetKey::from(target),
        author,
        message: request.spec.message.clone(),
        window: window_of(request),
        commit_empty: request.spec.when_nothing_to_commit == Some(WhenNothingToCommit::CommitEmpty),
        retries_failed_release: request.spec.when_release_failed
            == Some(crds::commit_request::WhenReleaseFailed::Retry),
        resume_only: had_window || is_overdue,
    }
}
