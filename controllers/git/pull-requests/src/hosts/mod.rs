//! The requests and fields of each host. `pull` is a pull request in the host's own JSON.

mod azure_devops;
mod bitbucket_cloud;
mod gitea;
mod github;
mod gitlab;

use jiff::Timestamp;
use model::CommitId;
use repository::api::Url;
use serde_json::{Value, json};

pub(crate) use self::azure_devops::AzureDevOps;
pub(crate) use self::bitbucket_cloud::BitbucketCloud;
pub(crate) use self::gitea::Gitea;
pub(crate) use self::github::GitHub;
pub(crate) use self::gitlab::GitLab;
use crate::client::{Client, Page};
use crate::error::Result;
use crate::{Branches, HostKind, NewPullRequest};

/// The most that Gitea and Bitbucket allow.
const PAGE_SIZE: &str = "50";
/// The lowest limit of any host.
pub(crate) const MAX_TITLE_CHARS: usize = 255;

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
    const KIND: HostKind;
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
    /// Whether only the web page adds the repository's default reviewers.
    const OMITS_DEFAULT_REVIEWERS: bool = false;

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

    /// Adds the repository's settings that the API does not apply to a new pull request by itself.
    fn with_defaults(&self, body: Value) -> impl Future<Output = Result<Value>> + Send {
        std::future::ready(Ok(body))
    }

    /// Returns the reviewers that the host confirms. It removes none.
    fn add_reviewers(
        &self,
        number: u64,
        reviewers: &[String],
    ) -> impl Future<Output = Result<Vec<String>>> + Send;

    /// Returns the labels that the host confirms.
    fn add_labels(
        &self,
        number: u64,
        labels: &[String],
    ) -> impl Future<Output = Result<Vec<String>>> + Send;

    /// Sets the fields of `body`, and returns the updated pull request.
    fn edit(&self, number: u64, body: Value) -> impl Future<Output = Result<Value>> + Send;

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

/// Returns the request for reviews of GitHub and Gitea, which take teams without their organization.
fn users_and_teams(reviewers: &[String]) -> Value {
    let users = reviewers.iter().filter(|name| !name.contains('/'));
    let teams = reviewers
        .iter()
        .filter_map(|name| Some(name.split_once('/')?.1));
    json!({"reviewers": Vec::from_iter(users), "team_reviewers": Vec::from_iter(teams)})
}
