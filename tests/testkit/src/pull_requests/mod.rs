//! Repositories with pull requests: on [Gitea](crate::Gitea::host), or behind a [`Stub`] of a hosted service's API.

mod proxy;
mod stub;

use anyhow::Result;
use serde_json::Value;

pub use self::proxy::{ApiProxy, Fault};
pub use self::stub::{Service, Stub};
use crate::{GitClone, Repository};

/// A label that exists on every host that has labels.
pub const LABEL: &str = "from-cluster";

/// One repository, as its maintainer uses it. It refuses force pushes, and a bot's pushes to `main`.
pub trait Host {
    /// Returns the value for a GitProvider's `spec.pullRequests.host`.
    fn kind(&self) -> &'static str;
    /// Returns who can be asked for a review.
    fn reviewers(&self) -> Vec<&str> {
        Vec::new()
    }
    fn url(&self) -> String;
    fn api_url(&self) -> String;
    /// Returns the entries of a Secret with which the bot may use Git and the API.
    fn credential(&self) -> Value;
    /// Returns another credential for the API, and revokes the one that the last call returned.
    fn rotate_token(&self) -> Result<Value>;
    fn repository(&self) -> &Repository;
    fn checkout(&self) -> Result<GitClone>;
    /// Returns the pull requests that do not come from forks, oldest first.
    fn pull_requests(&self) -> Result<Vec<PullRequest>>;
    fn merge(&self, number: u64, method: MergeMethod, deletes_branch: bool) -> Result<()>;
    fn close(&self, number: u64) -> Result<()>;
    fn set_description(&self, number: u64, description: &str) -> Result<()>;
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PullRequest {
    pub number: u64,
    /// Its web page.
    pub url: String,
    pub state: State,
    pub head: String,
    pub base: String,
    pub title: String,
    pub description: String,
    pub is_draft: bool,
    pub labels: Vec<String>,
    /// Only Gitea reports them.
    pub reviewers: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    #[default]
    Open,
    Merged,
    Closed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MergeMethod {
    Merge,
    Squash,
    Rebase,
}

/// Returns a JSON string, or the empty string for any other value.
pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
