//! Gitea and Forgejo.

use model::CommitId;
use repository::Endpoint;
use repository::api::{AuthScheme, Method, Url};
use serde_json::{Value, json};

use super::{Filter, HostApi, PAGE_SIZE, State, Summary, title, users_and_teams};
use crate::client::{ACCEPT_JSON, Client};
use crate::error::Result;
use crate::location::{Location, join};
use crate::{Branches, HostKind, NewPullRequest, json};

pub(crate) struct Gitea {
    client: Client,
}

impl Gitea {
    pub(crate) fn new(endpoint: &Endpoint, location: Location) -> Result<Self, String> {
        let path = ["repos", location.owner.as_str(), location.name.as_str()];
        let url = join(&location.api, path);
        let client = Client::new(endpoint, AuthScheme::AsGiven, url, &[ACCEPT_JSON])?;
        Ok(Self { client })
    }
}

impl HostApi for Gitea {
    const KIND: HostKind = HostKind::Gitea;
    const COLLECTION: &'static str = "pulls";
    const DESCRIPTION: &'static str = "/body";

    fn client(&self) -> &Client {
        &self.client
    }

    /// There is no filter for the head, and `pulls/{base}/{head}` returns the oldest match.
    fn list_url(&self, branches: &Branches, filter: Filter) -> Url {
        let state = match filter {
            Filter::Open => "open",
            Filter::All => "all",
        };
        let query = [
            ("state", state),
            ("base_branch", branches.base.as_str()),
            ("limit", PAGE_SIZE),
            ("page", "1"),
        ];
        self.client.url(Self::COLLECTION, &query)
    }

    /// `head.ref` becomes `refs/pull/N/head` when the branch is deleted, while `head.label` stays. A pull request
    /// that the host cannot load may be listed as null.
    fn is_between(&self, pull: &Value, branches: &Branches) -> Result<bool> {
        Ok(!pull.is_null()
            && json::text(pull, "/head/label")? == branches.head.as_str()
            && json::text(pull, "/base/ref")? == branches.base.as_str()
            && pull["head"]["repo_id"] == json::id(pull, "/base/repo_id")?)
    }

    fn summary(&self, pull: &Value) -> Result<Summary> {
        let state = match (json::text(pull, "/state")?, pull["merged"].as_bool()) {
            ("open", _) => State::Open,
            ("closed", Some(true)) => State::Merged,
            ("closed", Some(false)) => State::Closed,
            ("closed", None) => return Err(json::invalid("/merged")),
            _ => return Err(json::invalid("/state")),
        };
        Ok(Summary {
            number: json::id(pull, "/number")?,
            url: json::web_url(pull, "/html_url")?,
            state,
            ended_at: json::time(pull, "/closed_at"),
        })
    }

    /// `head.sha` follows the branch even after a merge. The ref stops once the merge is recorded, so it still
    /// includes a push that lands while the merge runs.
    async fn final_head(&self, pull: &Value) -> Result<Option<CommitId>> {
        let name = format!("refs/pull/{}/head", json::id(pull, "/number")?);
        let url = self.client.url(&format!("git/{name}"), &[]);
        // The name is matched as a prefix.
        let refs = match self.client.get_optional(url).await? {
            Some(Value::Array(refs)) => refs,
            Some(single) => vec![single],
            None => return Ok(None),
        };
        let exact = refs.iter().find(|one| one["ref"] == name);
        json::commit(exact.ok_or_else(|| json::invalid("/ref"))?, "/object/sha").map(Some)
    }

    fn create_body(branches: &Branches, new: &NewPullRequest) -> Value {
        json!({
            "head": branches.head,
            "base": branches.base,
            "title": title(new, "WIP: "),
            "body": new.description,
        })
    }

    async fn add_labels(&self, number: u64, labels: &[String]) -> Result<Vec<String>> {
        let (path, body) = (format!("issues/{number}/labels"), json!({"labels": labels}));
        json::texts(self.client.write(Method::POST, &path, body).await?, "/name")
    }

    async fn edit(&self, number: u64, body: Value) -> Result<Value> {
        let path = format!("pulls/{number}");
        self.client.write(Method::PATCH, &path, body).await
    }

    /// The request fails for a reviewer who cannot be added.
    async fn add_reviewers(&self, number: u64, reviewers: &[String]) -> Result<Vec<String>> {
        // Asking somebody again would cancel their request for changes.
        let reviews = self
            .client
            .url(&format!("pulls/{number}/reviews"), &[("limit", PAGE_SIZE)]);
        let reviews = self.client.get(reviews).await?;
        let is_asked = |name: &str| {
            json::items(&reviews)
                .filter_map(|it| it["user"]["login"].as_str())
                .any(|it| it.eq_ignore_ascii_case(name))
        };
        let new = Vec::from_iter(reviewers.iter().filter(|it| !is_asked(it)).cloned());
        if !new.is_empty() {
            let path = format!("pulls/{number}/requested_reviewers");
            self.client
                .write(Method::POST, &path, users_and_teams(&new))
                .await?;
        }
        Ok(reviewers.to_vec())
    }

    async fn close(&self, number: u64) -> Result<Value> {
        self.edit(number, json!({"state": "closed"})).await
    }
}
