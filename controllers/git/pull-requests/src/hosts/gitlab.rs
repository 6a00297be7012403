//! GitLab's merge requests.

use model::CommitId;
use repository::Endpoint;
use repository::api::{AuthScheme, Method, Url};
use serde_json::{Value, json};

use super::{Filter, HostApi, PAGE_SIZE, State, Summary, title};
use crate::client::{ACCEPT_JSON, Client};
use crate::error::Result;
use crate::location::{Location, join};
use crate::{Branches, NewPullRequest, json};

pub(crate) struct GitLab {
    client: Client,
}

impl GitLab {
    pub(crate) fn new(endpoint: &Endpoint, location: Location) -> Result<Self, String> {
        let project = format!("{}/{}", location.owner, location.name);
        let url = join(&location.api, ["projects", project.as_str()]);
        let client = Client::new(endpoint, AuthScheme::Bearer, url, &[ACCEPT_JSON])?;
        Ok(Self { client })
    }

    async fn edit(&self, number: u64, body: Value) -> Result<Value> {
        let path = format!("merge_requests/{number}");
        self.client.write(Method::PUT, &path, body).await
    }
}

impl HostApi for GitLab {
    const COLLECTION: &'static str = "merge_requests";
    const DESCRIPTION: &'static str = "/description";

    fn client(&self) -> &Client {
        &self.client
    }

    fn list_url(&self, branches: &Branches, filter: Filter) -> Url {
        let state = match filter {
            Filter::Open => "opened",
            Filter::All => "all",
        };
        let query = [
            ("state", state),
            ("source_branch", branches.head.as_str()),
            ("target_branch", branches.base.as_str()),
            ("per_page", PAGE_SIZE),
        ];
        self.client.url(Self::COLLECTION, &query)
    }

    fn is_between(&self, pull: &Value, branches: &Branches) -> Result<bool> {
        Ok(
            json::text(pull, "/source_branch")? == branches.head.as_str()
                && json::text(pull, "/target_branch")? == branches.base.as_str()
                && pull["source_project_id"] == json::id(pull, "/target_project_id")?,
        )
    }

    fn summary(&self, pull: &Value) -> Result<Summary> {
        let (state, ended_at) = match json::text(pull, "/state")? {
            // It is locked during a merge, which can still fail.
            "opened" | "locked" => (State::Open, None),
            "merged" => (State::Merged, json::time(pull, "/merged_at")),
            "closed" => (State::Closed, json::time(pull, "/closed_at")),
            _ => return Err(json::invalid("/state")),
        };
        Ok(Summary {
            number: json::id(pull, "/iid")?,
            url: json::web_url(pull, "/web_url")?,
            state,
            ended_at,
        })
    }

    /// `sha` is the head of the stored diff, which a push refreshes only while the merge request is open.
    async fn final_head(&self, pull: &Value) -> Result<Option<CommitId>> {
        json::optional_commit(pull, "/sha")
    }

    fn create_body(branches: &Branches, new: &NewPullRequest) -> Value {
        json!({
            "source_branch": branches.head,
            "target_branch": branches.base,
            "title": title(new, "Draft: "),
            "description": new.description,
        })
    }

    async fn add_labels(&self, number: u64, labels: &[String]) -> Result<Vec<String>> {
        let body = json!({"add_labels": labels.join(",")});
        let pull = self.edit(number, body).await?;
        serde_json::from_value(pull["labels"].clone()).map_err(|_| json::invalid("/labels"))
    }

    async fn update(&self, number: u64, description: &str) -> Result<Value> {
        self.edit(number, json!({"description": description})).await
    }

    async fn close(&self, number: u64) -> Result<Value> {
        self.edit(number, json!({"state_event": "close"})).await
    }
}
