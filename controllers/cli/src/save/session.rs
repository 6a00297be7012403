//! The API calls of one save, which share a deadline.

use std::time::Duration;

use anyhow::anyhow;
use client::user::UserClient;
use crds::commit_request::CommitRequestSpec;
use crds::references::NamespacedReference;
use crds::{CommitRequest, GitTarget};
use kube::api::{ListParams, PostParams, Request};
use kube::{Api, Client, ResourceExt};
use model::Namespace;
use tokio::time::{Instant, sleep, timeout_at};

use super::changes::ChangeList;
use super::outcome::Outcome;
use crate::Problem;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a finished request waits for its pull request, and for earlier edits that are still pending.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);
/// How far a status may lag behind the branch writer. The views do not.
const STATUS_LAG: Duration = Duration::from_secs(2);
/// An unreachable extension API must not use up the whole timeout.
const VIEW_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Session {
    client: Client,
    server: String,
    namespace: String,
    deadline: Instant,
}

impl Session {
    pub(super) fn new(user: UserClient, namespace: Option<&Namespace>, timeout: Duration) -> Self {
        let UserClient { client, server } = user;
        Self {
            namespace: namespace
                .map_or(client.default_namespace(), Namespace::as_str)
                .to_owned(),
            deadline: Instant::now() + timeout,
            client,
            server,
        }
    }

    pub(super) async fn only_target(&self) -> Result<NamespacedReference, Problem> {
        let namespace = &self.namespace;
        let api: Api<GitTarget> = Api::namespaced(self.client.clone(), namespace);
        let targets = match self
            .call("list GitTargets", api.list_metadata(&ListParams::default()))
            .await
        {
            Ok(targets) => targets,
            Err(problem) => return self.target_of_last_edit().await.ok_or(problem),
        };
        match Vec::from_iter(targets.iter().map(ResourceExt::name_any)).as_slice() {
            [name] => Ok(NamespacedReference { name: name.clone(), namespace: None }),
            [] => self.target_of_last_edit().await.ok_or_else(|| {
                format!("namespace {namespace} has no GitTarget, and no edit of it is known; pass --namespace, or name a target as NAMESPACE/NAME").into()
            }),
            names => Err(format!("namespace {namespace} has several GitTargets; name one after `save`: {}", names.join(", ")).into()),
        }
    }

    /// Finds the target of another namespace that takes the edits of this one. An edit needs a moment to be listed.
    async fn target_of_last_edit(&self) -> Option<NamespacedReference> {
        let until = Instant::now() + STATUS_LAG;
        loop {
            let target = self
                .changes(&self.namespace, "")
                .await?
                .target_of_last_edit();
            if target.is_some() || Instant::now() >= until {
                return target;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Creates the request, and returns what is known when it has settled or the time is up.
    pub(super) async fn save(
        &self,
        spec: CommitRequestSpec,
        is_only_own: bool,
        waits_for_rollout: bool,
    ) -> Result<Outcome, Problem> {
        let mut earlier = None;
        if is_only_own {
            // An unreachable view must leave time for the request itself.
            let limit = self.deadline.duration_since(Instant::now()) / 4;
            let listing = tokio::time::timeout(limit, self.changes_of(&spec.git_target_ref));
            let changes = listing.await.ok().and_then(|(changes, _)| changes);
            earlier = Some(changes.map(|it| it.names()).unwrap_or_default());
        }
        let mut request = CommitRequest::new("", spec);
        request.metadata.name = None;
        request.metadata.generate_name = Some("save-".to_owned());
        let api = Api::namespaced(self.client.clone(), &self.namespace);
        let request = self
            .call(
                "create a CommitRequest",
                api.create(&PostParams::default(), &request),
            )
            .await?;
        let mut outcome = Outcome {
            request,
            target: None,
            changes: None,
            has_only_copies: false,
            earlier,
            waits_for_rollout: false,
        };
        let followed = timeout_at(self.deadline, self.follow(&api, &mut outcome)).await;
        followed.unwrap_or(Ok(()))?;

        outcome.waits_for_rollout = waits_for_rollout;
        let rollout = async {
            while outcome.awaits_rollout() {
                sleep(POLL_INTERVAL * 2).await;
                self.read_target(&mut outcome).await;
            }
        };
        let _expired = timeout_at(self.deadline, rollout).await;
        Ok(outcome)
    }

    async fn follow(&self, api: &Api<CommitRequest>, outcome: &mut Outcome) -> Result<(), Problem> {
        let name = outcome.request.name_any();
        let mut finished_at = None;
        loop {
            sleep(POLL_INTERVAL).await;
            match api.get(&name).await {
                Ok(request) => outcome.request = request,
                Err(error) if is_permanent(&error) && finished_at.is_none() => {
                    return Err(
                        self.problem(&format!("follow the created CommitRequest {name}"), error)
                    );
                }
                Err(_) => {}
            }
            if !outcome.is_finished() {
                continue;
            }
            if outcome.is_rejected() {
                return Ok(());
            }
            let waited = finished_at.get_or_insert_with(Instant::now).elapsed();
            self.read_target(outcome).await;
            // This save may have ended what the status still reports.
            let is_refused = matches!(outcome.verdict(), Ok(crate::Exit::Refused));
            let is_current = (outcome.changes.is_some() && !is_refused) || waited >= STATUS_LAG;
            if (is_current && outcome.is_settled()) || waited >= SETTLE_TIMEOUT {
                return Ok(());
            }
        }
    }

    /// Also returns whether they are the copies in our namespace.
    async fn changes_of(&self, target: &NamespacedReference) -> (Option<ChangeList>, bool) {
        let namespace = target.namespace_or(&self.namespace);
        let selector = format!("spec.gitTarget={}", target.name);
        let own = self.changes(namespace, &selector).await;
        if own.is_some() || namespace == self.namespace {
            return (own.map(|list| list.of_target_in(None)), false);
        }
        let copies = self.changes(&self.namespace, &selector).await;
        let has_copies = copies.is_some();
        (
            copies.map(|list| list.of_target_in(Some(namespace))),
            has_copies,
        )
    }

    async fn read_target(&self, outcome: &mut Outcome) {
        let target = &outcome.request.spec.git_target_ref;
        let namespace = target.namespace_or(&self.namespace);
        (outcome.changes, outcome.has_only_copies) = self.changes_of(target).await;
        let api: Api<GitTarget> = Api::namespaced(self.client.clone(), namespace);
        outcome.target = match api.get(&target.name).await {
            Ok(target) => Some(target.status.unwrap_or_default().conditions),
            Err(error) => is_permanent(&error).then(Vec::new),
        };
    }

    async fn changes(&self, namespace: &str, selector: &str) -> Option<ChangeList> {
        let path = format!(
            "/apis/{}/v1alpha1/namespaces/{namespace}/gitchanges",
            model::VIEWS_GROUP
        );
        let selector = ListParams::default().fields(selector);
        let listing = self
            .client
            .request(Request::new(path).list(&selector).ok()?);
        tokio::time::timeout(VIEW_TIMEOUT, listing).await.ok()?.ok()
    }

    async fn call<T>(
        &self,
        action: &str,
        call: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, Problem> {
        let late = |_| {
            anyhow!(
                "cannot {action}: {} did not answer within --timeout",
                self.server
            )
        };
        let answer = timeout_at(self.deadline, call).await.map_err(late)?;
        answer.map_err(|error| self.problem(action, error))
    }

    fn problem(&self, action: &str, error: kube::Error) -> Problem {
        let kube::Error::Api(status) = error else {
            return anyhow!(
                "cannot {action} at {}: {error}; check --kubeconfig and --context",
                self.server
            )
            .into();
        };
        let message = format!("cannot {action}: {}", status.message.trim());
        let lacks_role = format!(
            "check --namespace; the role edit allows this if the operator is installed with rbac.userRoles=true. {}",
            crate::operator::how_to_get_role(&self.namespace, user_in(&status.message))
        );
        let remedy = match status.code {
            401 => "log in again",
            403 => &lacks_role,
            404 => "check --namespace and --context, and that the operator's CRDs are installed",
            422 => return message.into(),
            _ => "try again",
        };
        anyhow!("{message}; {remedy}").into()
    }
}

/// Returns the user whom the API server names when it forbids a request.
fn user_in(message: &str) -> Option<&str> {
    Some(message.split_once("User \"")?.1.split_once("\" cannot")?.0)
}

fn is_permanent(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if matches!(status.code, 403 | 404))
}
