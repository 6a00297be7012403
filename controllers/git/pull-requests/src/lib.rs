//! The pull request APIs of the Git hosts, behind one trait.
//!
//! `location` derives the API's address from the repository URL, and `hosts` has each host's requests and fields.
//! They share `adapter` (searching and opening) and `client` (errors, rate limits and conditional requests).

mod adapter;
mod cache;
mod client;
mod error;
mod hosts;
mod json;
mod location;
mod names;

use std::sync::Arc;

use futures::future::BoxFuture;
pub use model::git_host::HostKind;
use model::{BranchName, PullRequest};
use repository::Endpoint;

use crate::adapter::Adapter;
pub use crate::error::{HostError, HostErrorKind};
use crate::hosts::{AzureDevOps, BitbucketCloud, GitHub, GitLab, Gitea};
use crate::location::Location;
pub use crate::names::RefusedName;

/// A GitProvider's `spec.pullRequests`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct HostSettings {
    /// Detected for the public hosts if absent.
    pub kind: Option<HostKind>,
    /// The API's root; on Azure DevOps, the organization or collection. Derived from the repository URL if absent.
    pub api_url: Option<String>,
    pub labels: Vec<String>,
    /// Whether the credential may be sent without TLS.
    pub allow_http: bool,
}

/// The two branches of a pull request, both in the provider's repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Branches {
    pub head: BranchName,
    pub base: BranchName,
}

/// A pull request to open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewPullRequest {
    pub title: String,
    pub description: String,
    pub is_draft: bool,
}

/// A call to a host, which may take several requests.
pub type Call<'a, T> = BoxFuture<'a, Result<T, HostError>>;

/// The pull requests of one repository.
pub trait Host: Send + Sync {
    fn kind(&self) -> HostKind;

    /// Returns the open pull request, or else the one that ended last. `known` is a hint that may be wrong; while
    /// that pull request is open, the call takes one conditional request. An ended one whose head the host no longer
    /// knows counts as none, so that no commit is taken for merged or closed.
    fn find<'a>(
        &'a self,
        branches: &'a Branches,
        known: Option<u64>,
    ) -> Call<'a, Option<PullRequest>>;

    /// Returns whether a pull request is closed without a merge, with one conditional request.
    fn is_closed<'a>(&'a self, branches: &'a Branches, number: u64) -> Call<'a, bool>;

    /// Opens a pull request. If one is open already, returns it unchanged.
    fn open<'a>(&'a self, branches: &'a Branches, new: &'a NewPullRequest)
    -> Call<'a, PullRequest>;

    /// Returns whether every new pull request needs more calls: for labels, or for the repository's default reviewers.
    fn has_follow_up(&self) -> bool;

    /// Adds the provider's labels, if it has any. Idempotent.
    fn label(&self, number: u64) -> Call<'_, Vec<RefusedName>>;

    /// Adds these reviewers, and the repository's default ones if the host leaves that to its clients. Idempotent.
    fn request_reviews<'a>(
        &'a self,
        number: u64,
        reviewers: &'a [String],
    ) -> Call<'a, Vec<RefusedName>>;

    /// Replaces the description, and the title if one is given.
    fn update<'a>(
        &'a self,
        number: u64,
        title: Option<&'a str>,
        description: &'a str,
    ) -> Call<'a, ()>;

    /// Closes a pull request without merging it.
    fn close(&self, number: u64) -> Call<'_, ()>;

    /// Returns the maximum size of a description in bytes.
    fn max_description(&self) -> usize;
}

/// Creates a client without any I/O. A provider's branches share it, so that a rate limit pauses them all.
///
/// # Errors
/// Returns which field of the GitProvider to fix.
pub fn connect(endpoint: &Endpoint, settings: &HostSettings) -> Result<Arc<dyn Host>, String> {
    let location = Location::new(&endpoint.url, settings)?;
    let labels = &settings.labels;
    check_labels(location.kind, labels)
        .map_err(|rule| format!("spec.pullRequests.labels: {rule}"))?;
    Ok(match location.kind {
        HostKind::GitHub => Adapter::host(GitHub::new(endpoint, location)?, labels),
        HostKind::GitLab => Adapter::host(GitLab::new(endpoint, location)?, labels),
        HostKind::Gitea => Adapter::host(Gitea::new(endpoint, location)?, labels),
        HostKind::AzureDevOps => Adapter::host(AzureDevOps::new(endpoint, location)?, labels),
        HostKind::BitbucketCloud => Adapter::host(BitbucketCloud::new(endpoint, location)?, labels),
    })
}

fn check_labels(kind: HostKind, labels: &[String]) -> Result<(), String> {
    for label in labels {
        if kind == HostKind::BitbucketCloud {
            return Err("Bitbucket Cloud has no labels; remove them".to_owned());
        }
        if label.is_empty() || label.trim() != label {
            return Err(format!(
                "{label:?} is empty, or starts or ends with a space"
            ));
        }
        if kind == HostKind::GitLab && label.contains(',') {
            return Err(format!(
                "{label:?} has a comma, which GitLab does not allow"
            ));
        }
    }
    Ok(())
}
