//! The requests and fields of each host. `pull` is a pull request in the host's own JSON.

mod azure_devops;
mod bitbucket_cloud;
mod gitea;
mod github;
mod gitlab;

use jiff::Timestamp;
use model::CommitId;
use repository::api::Url;
use serde_json::Value;

pub(crate) use self::azure_devops::AzureDevOps;
pub(crate) use self::bitbucket_cloud::BitbucketCloud;
pub(crate) use self::gitea::Gitea;
pub(crate) use self::github::GitHub;
pub(crate) use self::gitlab::GitLab;
use crate::client::{Client, Page};
use crate::error::Result;
use crate::{Branches, NewPullRequest};

/// The most that Gitea and Bitbucket allow.
const PAGE_SIZE: &str = "50";
/// The lowest limit of any host.
const MAX_TITLE_CHARS: usize = 255;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Filter {
    Open,
    All,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    /// Also while a merge is queued or running.
    Open,
    Merged,
    Closed,
}

/// The fields of a pull request that every response has.
pub(crate) struct Summary {
    pub(crate) number: u64,
    pub(crate) url: Url,
    pub(crate) state: State,
    pub(crate) ended_at: Option<Timestamp>,
}

/// The differences between hosts.
pub(crate) trait HostApi: Send + Sync + 'static {
    /// The path of the pull requests below the repository.
    const COLLECTION: &'static str;
    /// The JSON pointer of the description.
    const DESCRIPTION: &'static str;
    /// The default is GitHub's limit. With much more, a page would exceed the size limit of a response.
    const MAX_DESCRIPTION: usize = 65_536;
    /// Whether lists shorten or omit fields.
    const LISTS_ARE_ABRIDGED: bool = false;
    /// Whether creating a duplicate edits the open pull request instead of failing.
    const CREATE_OVERWRITES: bool = false;

    fn client(&self) -> &Client;

    /// Returns the first page of a list, newest first.
    fn list_url(&self, branches: &Branches, filter: Filter) -> Url;

    fn page(&self, url: Url) -> impl Future<Output = Result<Page>> + Send {
        self.client().page(url)
    }

    /// Returns whether it has this head and base, and does not come from a fork.
    fn is_between(&self, pull: &Value, branches: &Branches) -> Result<bool>;

    fn summary(&self, pull: &Value) -> Result<Summary>;

    /// Returns the head at the time of the merge or close, wherever the branch is now; `None` if the host has lost it.
    fn final_head(&self, pull: &Value) -> impl Future<Output = Result<Option<CommitId>>> + Send;

    fn create_body(branches: &Branches, new: &NewPullRequest) -> Value;

    /// Returns the labels that the host confirms.
    fn add_labels(
        &self,
        number: u64,
        labels: &[String],
    ) -> impl Future<Output = Result<Vec<String>>> + Send;

    /// Returns the updated pull request.
    fn update(&self, number: u64, description: &str) -> impl Future<Output = Result<Value>> + Send;

    /// Returns the closed pull request.
    fn close(&self, number: u64) -> impl Future<Output = Result<Value>> + Send;
}

/// Returns the title to send. Hosts without a field for drafts recognize them by a prefix.
fn title(new: &NewPullRequest, draft_prefix: &str) -> String {
    let prefix = if new.is_draft { draft_prefix } else { "" };
    prefix
        .chars()
        .chain(new.title.chars())
        .take(MAX_TITLE_CHARS)
        .collect()
}
