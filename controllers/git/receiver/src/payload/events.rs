//! The fields that are read from each host's push event.

use serde::Deserialize;

use super::bounds::First;

/// The most refs that are read from one delivery. The periodic refresh finds pushes to the others.
const MAX_REFS: usize = 1000;
const MAX_CLONE_URLS: usize = 8;

/// The repository URLs and the full ref names in an event.
pub(super) struct Update {
    pub(super) urls: Vec<Option<String>>,
    pub(super) refs: Vec<Option<String>>,
}

/// The kind of an event, for the hosts that have it in the body.
#[derive(Deserialize)]
pub(super) struct Kind {
    /// GitLab.
    pub(super) object_kind: Option<String>,
    /// Azure DevOps.
    #[serde(rename = "eventType")]
    pub(super) event_type: Option<String>,
}

/// GitHub, Gitea and Forgejo.
#[derive(Deserialize)]
pub(super) struct GitHub {
    r#ref: Option<String>,
    repository: Option<GitHubRepository>,
}

#[derive(Default, Deserialize)]
struct GitHubRepository {
    clone_url: Option<String>,
    ssh_url: Option<String>,
    git_url: Option<String>,
    html_url: Option<String>,
}

impl From<GitHub> for Update {
    fn from(event: GitHub) -> Self {
        let urls = event.repository.unwrap_or_default();
        Self {
            urls: vec![urls.clone_url, urls.ssh_url, urls.git_url, urls.html_url],
            refs: vec![event.r#ref],
        }
    }
}

#[derive(Deserialize)]
pub(super) struct GitLab {
    r#ref: Option<String>,
    project: Option<GitLabProject>,
}

#[derive(Default, Deserialize)]
struct GitLabProject {
    git_http_url: Option<String>,
    git_ssh_url: Option<String>,
    web_url: Option<String>,
}

impl From<GitLab> for Update {
    fn from(event: GitLab) -> Self {
        let urls = event.project.unwrap_or_default();
        Self {
            urls: vec![urls.git_http_url, urls.git_ssh_url, urls.web_url],
            refs: vec![event.r#ref],
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct BitbucketRepository {
    links: BitbucketLinks,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct BitbucketLinks {
    /// Only Bitbucket Cloud has it.
    html: BitbucketLink,
    /// Only Bitbucket Data Center has them.
    clone: First<BitbucketLink, MAX_CLONE_URLS>,
}

#[derive(Default, Deserialize)]
struct BitbucketLink {
    href: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct BitbucketCloud {
    repository: BitbucketRepository,
    push: CloudPush,
}

#[derive(Deserialize)]
struct CloudPush {
    changes: First<CloudChange, MAX_REFS>,
}

/// A created branch has no `old`, and a deleted one no `new`.
#[derive(Deserialize)]
struct CloudChange {
    new: Option<CloudRef>,
    old: Option<CloudRef>,
}

#[derive(Deserialize)]
struct CloudRef {
    r#type: String,
    name: String,
}

impl From<BitbucketCloud> for Update {
    fn from(event: BitbucketCloud) -> Self {
        let branch = |change: CloudChange| {
            let changed = change.new.or(change.old)?;
            (changed.r#type == "branch").then(|| format!("refs/heads/{}", changed.name))
        };
        Self {
            urls: vec![event.repository.links.html.href],
            refs: event.push.changes.0.into_iter().map(branch).collect(),
        }
    }
}

#[derive(Deserialize)]
pub(super) struct BitbucketDataCenter {
    repository: BitbucketRepository,
    changes: First<DataCenterChange, MAX_REFS>,
}

#[derive(Deserialize)]
struct DataCenterChange {
    r#ref: DataCenterRef,
}

#[derive(Deserialize)]
struct DataCenterRef {
    id: Option<String>,
}

impl From<BitbucketDataCenter> for Update {
    fn from(event: BitbucketDataCenter) -> Self {
        let (links, changes) = (event.repository.links.clone.0, event.changes.0);
        Self {
            urls: links.into_iter().map(|link| link.href).collect(),
            refs: changes.into_iter().map(|change| change.r#ref.id).collect(),
        }
    }
}

/// A service hook that is set to send less than all details lacks these fields.
#[derive(Deserialize)]
pub(super) struct AzureDevOps {
    resource: Option<AzurePush>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct AzurePush {
    repository: AzureRepository,
    ref_updates: First<AzureRefUpdate, MAX_REFS>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct AzureRepository {
    remote_url: Option<String>,
    ssh_url: Option<String>,
}

#[derive(Deserialize)]
struct AzureRefUpdate {
    name: Option<String>,
}

impl From<AzureDevOps> for Update {
    fn from(event: AzureDevOps) -> Self {
        let push = event.resource.unwrap_or_default();
        let updates = push.ref_updates.0.into_iter();
        Self {
            urls: vec![push.repository.remote_url, push.repository.ssh_url],
            refs: updates.map(|update| update.name).collect(),
        }
    }
}

/// Our own format, for relays.
#[derive(Deserialize)]
pub(super) struct Generic {
    repository: Option<String>,
    branch: String,
}

impl From<Generic> for Update {
    fn from(event: Generic) -> Self {
        let reference = match event.branch.starts_with("refs/") {
            true => event.branch,
            false => format!("refs/heads/{}", event.branch),
        };
        Self {
            urls: vec![event.repository],
            refs: vec![Some(reference)],
        }
    }
}
