//! Starts and stops the serving of a source cluster's CommitRequests, and reports it as `CommitRequestsServed`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crds::conditions::{ConditionType, Reason};
use crds::kube_provider::{CommitRequestsServing, ServeCommitRequests};
use crds::{GROUP, GitTarget, VERSION};
use futures::{StreamExt, stream};
use kube::Client;
use kube::api::{ListParams, WatchParams};
use policy::ConditionStatus;

use super::decide::Decision;
use super::observe::{Connection, Observed};
use crate::commit_request::{Cluster, Origin, Scope, lent_namespaces, serves_requests};
use crate::context::{Context, Stores, kube_provider_of};
use crate::convert::conditions;
use crate::follow::Change;
use crate::object_key::NamespacedName;
use crate::routes::{Wake, owner_changed};
use client::RateLimit;

/// The longest time for one check of a cluster.
const CHECK_TIMEOUT: Duration = Duration::from_secs(15);
/// How many namespaces are checked at the same time.
const MAX_CONCURRENT_CHECKS: usize = 8;

/// Why no request can be watched.
enum Unserved {
    NotInstalled,
    WrongVersion,
    Unreachable(String),
}

/// Brings the provider's server in line with its spec, and adds the result to a decided status.
pub(super) async fn reconcile(context: &Context, observed: &Observed, decision: &mut Decision) {
    if !serves_requests(&observed.object) {
        decision.status.commit_requests = None;
        return stop(context, &observed.object_key);
    }
    let scopes = scopes(&context.stores, observed);
    let (reason, message) = serve(context, observed, decision.usable, &scopes).await;
    let status = match reason {
        Reason::Watching | Reason::NothingToWatch => ConditionStatus::True,
        Reason::Unreachable => ConditionStatus::Unknown,
        _ => ConditionStatus::False,
    };
    if status != ConditionStatus::True {
        decision.next = decision.next.min(context.settings.converging);
    }
    let before = observed.object.status.as_ref();
    decision.status.conditions.push(conditions::single(
        (
            ConditionType::CommitRequestsServed,
            status,
            reason,
            message.as_str(),
        ),
        before.map_or(&[][..], |status| status.conditions.as_slice()),
        observed.object.metadata.generation,
        observed.now,
    ));
    decision.status.commit_requests = Some(CommitRequestsServing {
        namespaces: scopes.iter().map(name_of).collect(),
    });
}

/// Stops the provider's server, if it has one.
pub(super) fn stop(context: &Context, provider: &NamespacedName) {
    let sources = &context.request_sources;
    sources.send_if_modified(|sources| sources.remove(provider).is_some());
}

/// A GitTarget decides which namespaces its provider watches.
pub(crate) fn on_git_target(change: &Change<GitTarget>, stores: &Stores) -> Vec<Wake> {
    match owner_changed(change) {
        true => serving_providers(change.before.iter().chain(&change.after), stores),
        false => Vec::new(),
    }
}

/// So do the labels of a GitTarget's namespace.
pub(crate) fn on_namespace(namespace: &str, stores: &Stores) -> Vec<Wake> {
    let is_in = |target: &GitTarget| target.metadata.namespace.as_deref() == Some(namespace);
    serving_providers(stores.git_targets.state_filter(is_in).iter(), stores)
}

fn serving_providers<'a>(
    targets: impl Iterator<Item = &'a Arc<GitTarget>>,
    stores: &Stores,
) -> Vec<Wake> {
    let serves = |name: &NamespacedName| {
        let provider = name.find(&stores.kube_providers);
        provider.is_some_and(|provider| serves_requests(&provider))
    };
    let providers = targets.filter_map(|target| kube_provider_of(target));
    providers.filter(serves).map(Wake::KubeProvider).collect()
}

/// Returns the namespaces that the provider grants to its GitTargets.
fn scopes(stores: &Stores, observed: &Observed) -> BTreeSet<Scope> {
    let mut scopes = BTreeSet::new();
    for target in crate::context::object_keys(stores.targets_through(&observed.object_key)) {
        let lent = lent_namespaces(stores, &observed.object_key, &observed.object, &target);
        if lent.allows_every() {
            return [None].into();
        }
        scopes.extend(lent.names().cloned().map(Some));
    }
    scopes
}

async fn serve(
    context: &Context,
    observed: &Observed,
    is_usable: bool,
    wanted: &BTreeSet<Scope>,
) -> (Reason, String) {
    let provider = &observed.object_key;
    let stopped = |reason, message: &str| {
        stop(context, provider);
        (reason, message.to_owned())
    };
    let unusable = "the KubeProvider cannot be used; see its Ready condition";
    let (Connection::KubeConfig { stamp, config, .. }, true) = (&observed.connection, is_usable)
    else {
        return stopped(Reason::Unreachable, unusable);
    };
    if wanted.is_empty() {
        let message = "no GitTarget that mirrors through this KubeProvider is granted a namespace";
        return stopped(Reason::NothingToWatch, message);
    }
    let running = context.request_sources.borrow().get(provider).cloned();
    let running = running.filter(|running| running.stamp == *stamp);
    let client = match &running {
        Some(running) => running.client.clone(),
        None => match client::config::client(
            config.as_ref().clone(),
            RateLimit::of(&observed.object),
            context.settings.write_fence.clone(),
        )
        .await
        {
            Ok(client) => client,
            Err(_) => return stopped(Reason::Unreachable, unusable),
        },
    };
    let checked = tokio::time::timeout(CHECK_TIMEOUT, forbidden_scopes(&client, wanted)).await;
    let timed_out = || Err(Unserved::Unreachable("timed out".to_owned()));
    let (forbidden, unreachable) = match checked.unwrap_or_else(|_| timed_out()) {
        Ok(forbidden) => (forbidden, None),
        // The watches go on and reconnect by themselves.
        Err(Unserved::Unreachable(error)) => (BTreeSet::new(), Some(error)),
        Err(Unserved::NotInstalled) => {
            let message = "the cluster serves no commitrequests.configbutler.ai; apply commitrequest-crd.yaml there";
            return stopped(Reason::CrdNotInstalled, message);
        }
        Err(Unserved::WrongVersion) => {
            let message = format!(
                "the cluster's CommitRequest CRD does not serve {VERSION}; apply commitrequest-crd.yaml of this release"
            );
            return stopped(Reason::VersionNotServed, &message);
        }
    };
    let scopes: BTreeSet<Scope> = wanted.difference(&forbidden).cloned().collect();
    let deletes = observed.object.spec.commit_requests
        == Some(ServeCommitRequests::ReconcileAndDeleteFinished);
    let running =
        running.filter(|running| running.scopes == scopes && running.deletes_finished == deletes);
    let cluster = running.unwrap_or_else(|| {
        let origin = Origin::Source(provider.clone());
        let cluster = Arc::new(Cluster::new(origin, client, stamp.clone(), scopes, deletes));
        context.request_sources.send_modify(|sources| {
            sources.insert(provider.clone(), Arc::clone(&cluster));
        });
        cluster
    });
    match unreachable {
        Some(error) => (
            Reason::Unreachable,
            format!("cannot read the cluster's API: {error}"),
        ),
        None => describe(&cluster, &forbidden),
    }
}

fn describe(cluster: &Cluster, forbidden: &BTreeSet<Scope>) -> (Reason, String) {
    let list = |names: BTreeSet<String>| Vec::from_iter(names).join(", ");
    if !forbidden.is_empty() {
        let names = list(forbidden.iter().map(name_of).collect());
        let message = format!(
            "grant the credential get, list and watch on commitrequests.{GROUP}, and update on commitrequests/status, \
             in namespaces: {names}"
        );
        return (Reason::Forbidden, message);
    }
    let names = list(cluster.status_forbidden_in());
    if !names.is_empty() {
        let message =
            format!("grant the credential update on commitrequests/status in namespaces: {names}");
        return (Reason::Forbidden, message);
    }
    let mut message = match (cluster.scopes.contains(&None), cluster.scopes.len()) {
        (true, _) => "watching every namespace".to_owned(),
        (false, 1) => "watching 1 namespace".to_owned(),
        (false, count) => format!("watching {count} namespaces"),
    };
    let names = list(cluster.deletion_forbidden_in());
    if !names.is_empty() {
        message = format!(
            "{message}; finished requests are not deleted until the credential may patch and delete commitrequests in \
             namespaces: {names}"
        );
    }
    (Reason::Watching, message)
}

fn name_of(scope: &Scope) -> String {
    scope.as_ref().map_or("*".to_owned(), ToString::to_string)
}

/// Returns the scopes in which requests may not be listed or watched.
async fn forbidden_scopes(
    client: &Client,
    scopes: &BTreeSet<Scope>,
) -> Result<BTreeSet<Scope>, Unserved> {
    // Discovery comes first: without the CRD, a list may be answered with Forbidden too.
    check_crd(client).await?;
    let checks: Vec<_> = scopes
        .iter()
        .map(|scope| check_scope(client, scope))
        .collect();
    let mut checks = stream::iter(checks).buffer_unordered(MAX_CONCURRENT_CHECKS);
    let mut forbidden = BTreeSet::new();
    while let Some((scope, result)) = checks.next().await {
        match result {
            Ok(()) => {}
            Err(kube::Error::Api(status)) if status.code == 403 => drop(forbidden.insert(scope)),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(forbidden)
}

async fn check_scope(client: &Client, scope: &Scope) -> (Scope, kube::Result<()>) {
    let api = Cluster::api(client, scope);
    let check = async {
        let list = api.list(&ListParams::default().limit(1)).await?;
        let version = list.metadata.resource_version.unwrap_or_default();
        let request = kube::api::Request::new(api.resource_url());
        let request = request.watch(&WatchParams::default(), &version);
        let request = request.map_err(kube::Error::BuildRequest)?;
        client.request_stream(request).await.map(drop)
    };
    (scope.clone(), check.await)
}

async fn check_crd(client: &Client) -> Result<(), Unserved> {
    if has_requests(client, &format!("{GROUP}/{VERSION}")).await? {
        return Ok(());
    }
    let groups = client.list_api_groups().await?.groups;
    let ours = groups.into_iter().find(|group| group.name == GROUP);
    for version in ours.map(|group| group.versions).unwrap_or_default() {
        if version.version != VERSION && has_requests(client, &version.group_version).await? {
            return Err(Unserved::WrongVersion);
        }
    }
    Err(Unserved::NotInstalled)
}

async fn has_requests(client: &Client, api_version: &str) -> kube::Result<bool> {
    match client.list_api_group_resources(api_version).await {
        Ok(list) => Ok(list
            .resources
            .iter()
            .any(|one| one.name == "commitrequests")),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
        Err(error) => Err(error),
    }
}

impl From<kube::Error> for Unserved {
    fn from(error: kube::Error) -> Self {
        Self::Unreachable(error.to_string())
    }
}
