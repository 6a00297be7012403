//! GitLab's merge requests.

use model::CommitId;
use repository::Endpoint;
use repository::api::{AuthScheme, Method, Url};
use serde_json::{Value, json};

use super::{Filter, HostApi, PAGE_SIZE, State, Summary, title};
use crate::client::{ACCEPT_JSON, Client};
use crate::error::Result;
use crate::location::{Location, join};
use crate::{Branches, HostKind, NewPullRequest, json};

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

    /// Looks among the project's users. The search also matches parts of names.
    async fn user_id(&self, name: &str) -> Result<Option<u64>> {
        let url = self
            .client
            .url("users", &[("search", name), ("per_page", "100")]);
        let users = json::list(self.client.get(url).await?)?;
        let found = users.iter().find(|user| {
            json::text(user, "/username").is_ok_and(|it| it.eq_ignore_ascii_case(name))
        });
        found.map(|user| json::id(user, "/id")).transpose()
    }
}

impl HostApi for GitLab {
    const KIND: HostKind = HostKind::GitLab;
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

    async fn with_defaults(&self, mut body: Value) -> Result<Value> {
        if let Some(option) = self.client.repository().await?["squash_option"].as_str() {
            body["squash"] = json!(matches!(option, "always" | "default_on"));
        }
        Ok(body)
    }

    async fn add_labels(&self, number: u64, labels: &[String]) -> Result<Vec<String>> {
        let body = json!({"add_labels": labels.join(",")});
        let pull = self.edit(number, body).await?;
        serde_json::from_value(pull["labels"].clone()).map_err(|_| json::invalid("/labels"))
    }

    async fn edit(&self, number: u64, body: Value) -> Result<Value> {
        let path = format!("merge_requests/{number}");
        self.client.write(Method::PUT, &path, body).await
    }

    /// The list is replaced, so the present reviewers are sent too.
    async fn add_reviewers(&self, number: u64, reviewers: &[String]) -> Result<Vec<String>> {
        let url = self.client.url(&format!("merge_requests/{number}"), &[]);
        let pull = self.client.get(url).await?;
        // GitLab Free keeps only the first, so a person's choice goes before ours.
        let mut ids =
            Vec::from_iter(json::items(&pull["reviewers"]).filter_map(|user| user["id"].as_u64()));
        for name in reviewers {
            let id = self.user_id(name).await?;
            ids.extend(id.filter(|id| !ids.contains(id)));
        }
        let pull = self.edit(number, json!({"reviewer_ids": ids})).await?;
        Ok(json::names(&pull["reviewers"], "username"))
    }

    async fn close(&self, number: u64) -> Result<Value> {
        self.edit(number, json!({"state_event": "close"})).await
    }
}
