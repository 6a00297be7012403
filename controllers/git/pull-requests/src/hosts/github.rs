//! GitHub and GitHub Enterprise.

use model::CommitId;
use repository::Endpoint;
use repository::api::{AuthScheme, Method, Url};
use serde_json::{Value, json};

use super::{Filter, HostApi, PAGE_SIZE, State, Summary, title, users_and_teams};
use crate::client::Client;
use crate::error::Result;
use crate::location::{Location, join};
use crate::{Branches, HostKind, NewPullRequest, json};

const HEADERS: &[(&str, &str)] = &[
    ("accept", "application/vnd.github+json"),
    ("x-github-api-version", "2022-11-28"),
];

pub(crate) struct GitHub {
    client: Client,
    owner: String,
}

impl GitHub {
    pub(crate) fn new(endpoint: &Endpoint, location: Location) -> Result<Self, String> {
        let Location {
            api, owner, name, ..
        } = location;
        let url = join(&api, ["repos", owner.as_str(), name.as_str()]);
        let client = Client::new(endpoint, AuthScheme::Bearer, url, HEADERS)?;
        Ok(Self { client, owner })
    }
}

impl HostApi for GitHub {
    const KIND: HostKind = HostKind::GitHub;
    const COLLECTION: &'static str = "pulls";
    const DESCRIPTION: &'static str = "/body";

    fn client(&self) -> &Client {
        &self.client
    }

    fn list_url(&self, branches: &Branches, filter: Filter) -> Url {
        let state = match filter {
            Filter::Open => "open",
            Filter::All => "all",
        };
        let head = format!("{}:{}", self.owner, branches.head);
        let query = [
            ("state", state),
            ("head", head.as_str()),
            ("base", branches.base.as_str()),
            ("per_page", PAGE_SIZE),
        ];
        self.client.url(Self::COLLECTION, &query)
    }

    fn is_between(&self, pull: &Value, branches: &Branches) -> Result<bool> {
        Ok(json::text(pull, "/head/ref")? == branches.head.as_str()
            && json::text(pull, "/base/ref")? == branches.base.as_str()
            && pull["head"]["repo"]["id"] == json::id(pull, "/base/repo/id")?)
    }

    fn summary(&self, pull: &Value) -> Result<Summary> {
        // Lists lack `merged`.
        let state = match (json::text(pull, "/state")?, pull.get("merged_at")) {
            ("open", _) => State::Open,
            ("closed", Some(Value::String(_))) => State::Merged,
            ("closed", Some(Value::Null)) => State::Closed,
            ("closed", _) => return Err(json::invalid("/merged_at")),
            _ => return Err(json::invalid("/state")),
        };
        Ok(Summary {
            number: json::id(pull, "/number")?,
            url: json::web_url(pull, "/html_url")?,
            state,
            ended_at: json::time(pull, "/closed_at"),
        })
    }

    async fn final_head(&self, pull: &Value) -> Result<Option<CommitId>> {
        let path = format!("git/ref/pull/{}/head", json::id(pull, "/number")?);
        let url = self.client.url(&path, &[]);
        match self.client.get_optional(url).await? {
            Some(found) => json::commit(&found, "/object/sha").map(Some),
            // The route is documented only for branches and tags.
            None => json::optional_commit(pull, "/head/sha"),
        }
    }

    fn create_body(branches: &Branches, new: &NewPullRequest) -> Value {
        json!({
            "head": branches.head,
            "base": branches.base,
            "title": title(new, ""),
            "body": new.description,
            "draft": new.is_draft,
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

    async fn add_reviewers(&self, number: u64, reviewers: &[String]) -> Result<Vec<String>> {
        let path = format!("pulls/{number}/requested_reviewers");
        let pull = self
            .client
            .write(Method::POST, &path, users_and_teams(reviewers))
            .await?;
        let mut added = json::names(&pull["requested_reviewers"], "login");
        // A team may be replaced by some of its members at once.
        added.extend(reviewers.iter().filter(|name| name.contains('/')).cloned());
        Ok(added)
    }

    async fn close(&self, number: u64) -> Result<Value> {
        self.edit(number, json!({"state": "closed"})).await
    }
}
