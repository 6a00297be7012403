//! The clients of the hosts' pull request APIs. The branches of a GitProvider share one, and with it its rate limit.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use crds::GitProvider;
use crds::git_provider::{GitHost, PullRequests};
use pull_requests::{Host, HostKind, HostSettings};

use super::observe::Observed;
use crate::context::Context;
use crate::object_key::NamespacedName;
use crate::remote_access;

/// The client of each GitProvider, for as long as a branch writer uses it.
#[derive(Default)]
pub(crate) struct Hosts(Mutex<HashMap<NamespacedName, Cached>>);

struct Cached {
    url: String,
    spec: PullRequests,
    stamp: String,
    host: Weak<dyn Host>,
}

/// Why a branch cannot use the API.
#[derive(Debug, Clone)]
pub(super) enum Unavailable {
    NotEnabled,
    Misconfigured(String),
}

/// Returns the client for a GitBranch with `spec.pullRequest`. No error fails the reconcile, which starts the writer.
pub(super) async fn of(
    context: &Context,
    observed: &Observed,
) -> Option<Result<Arc<dyn Host>, Unavailable>> {
    observed.object.spec.pull_request.as_ref()?;
    let (object_key, provider) = (observed.provider_key.as_ref()?, observed.provider.as_ref()?);
    let Some(spec) = &provider.spec.pull_requests else {
        return Some(Err(Unavailable::NotEnabled));
    };
    let host = connect(context, object_key, provider, spec).await;
    Some(host.map_err(Unavailable::Misconfigured))
}

async fn connect(
    context: &Context,
    object_key: &NamespacedName,
    provider: &GitProvider,
    spec: &PullRequests,
) -> Result<Arc<dyn Host>, String> {
    let secret = spec.secret_ref.as_ref().map(|it| it.name.as_str());
    let access = remote_access::read_for_api(context, object_key, provider, secret).await;
    let mut all = context
        .hosts
        .0
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    let cached = all
        .get(object_key)
        .filter(|it| it.url == provider.spec.url && it.spec == *spec);
    let access = match access {
        Ok(access) => access.map_err(|error| error.to_string())?,
        Err(failure) if failure.is_forbidden() => {
            return Err("the operator may not get its Secret".to_owned());
        }
        Err(failure) => {
            let last = cached.and_then(|it| it.host.upgrade());
            return last.ok_or_else(|| failure.to_string());
        }
    };
    let current = cached.filter(|it| it.stamp == access.stamp);
    if let Some(host) = current.and_then(|it| it.host.upgrade()) {
        return Ok(host);
    }
    let settings = settings(spec, context.settings.allow_git_http);
    let host = pull_requests::connect(&access.endpoint, &settings)?;
    let cached = Cached {
        url: provider.spec.url.clone(),
        spec: spec.clone(),
        stamp: access.stamp,
        host: Arc::downgrade(&host),
    };
    all.retain(|_, it| it.host.strong_count() > 0);
    all.insert(object_key.clone(), cached);
    Ok(host)
}

fn settings(spec: &PullRequests, allow_http: bool) -> HostSettings {
    HostSettings {
        kind: spec.host.map(|host| match host {
            GitHost::GitHub => HostKind::GitHub,
            GitHost::GitLab => HostKind::GitLab,
            GitHost::Gitea => HostKind::Gitea,
            GitHost::AzureDevOps => HostKind::AzureDevOps,
            GitHost::BitbucketCloud => HostKind::BitbucketCloud,
        }),
        api_url: spec.api_url.clone(),
        labels: spec.labels.clone().unwrap_or_default(),
        allow_http,
    }
}
