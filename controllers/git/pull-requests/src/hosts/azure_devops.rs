//! Azure DevOps Services, and Azure DevOps Server 2022 or later.

use model::CommitId;
use repository::Endpoint;
use repository::api::{AuthScheme, Method, Url};
use serde_json::{Value, json};

use super::{Filter, HostApi, PAGE_SIZE, State, Summary, title};
use crate::client::{ACCEPT_JSON, Client, Page};
use crate::error::Result;
use crate::location::{Location, join};
use crate::{Branches, HostKind, NewPullRequest, json};

/// The second header asks for 401 instead of a redirect to the sign-in page.
const HEADERS: &[(&str, &str)] = &[ACCEPT_JSON, ("x-tfs-fedauthredirect", "Suppress")];

pub(crate) struct AzureDevOps {
    client: Client,
    /// The repository's web page, for responses that lack it.
    web_url: Url,
}

impl AzureDevOps {
    pub(crate) fn new(endpoint: &Endpoint, location: Location) -> Result<Self, String> {
        let (project, name) = (location.owner.as_str(), location.name.as_str());
        let mut url = join(
            &location.api,
            [project, "_apis", "git", "repositories", name],
        );
        url.set_query(Some("api-version=7.0"));
        Ok(Self {
            client: Client::new(endpoint, AuthScheme::AsGiven, url, HEADERS)?,
            web_url: join(&location.api, [project, "_git", name]),
        })
    }
}

fn ref_names(branches: &Branches) -> [String; 2] {
    [&branches.head, &branches.base].map(|branch| format!("refs/heads/{branch}"))
}

/// Adds to the `$skip` parameter of a list's URL.
fn skip(url: &Url, count: usize) -> Url {
    let mut next = url.clone();
    next.set_query(None);
    for (key, mut value) in url.query_pairs().into_owned() {
        if key == "$skip" {
            value = (value.parse::<usize>().unwrap_or(0) + count).to_string();
        }
        next.query_pairs_mut().append_pair(&key, &value);
    }
    next
}

impl HostApi for AzureDevOps {
    const KIND: HostKind = HostKind::AzureDevOps;
    const COLLECTION: &'static str = "pullrequests";
    const DESCRIPTION: &'static str = "/description";
    const MAX_DESCRIPTION: usize = 4_000;
    const LISTS_ARE_ABRIDGED: bool = true;

    fn client(&self) -> &Client {
        &self.client
    }

    fn list_url(&self, branches: &Branches, filter: Filter) -> Url {
        let status = match filter {
            Filter::Open => "active",
            Filter::All => "all",
        };
        let [head, base] = ref_names(branches);
        let query = [
            ("searchCriteria.status", status),
            ("searchCriteria.sourceRefName", head.as_str()),
            ("searchCriteria.targetRefName", base.as_str()),
            ("$top", PAGE_SIZE),
            ("$skip", "0"),
        ];
        self.client.url(Self::COLLECTION, &query)
    }

    async fn page(&self, url: Url) -> Result<Page> {
        let body = self.client.get(url.clone()).await?;
        let items = json::list(body["value"].clone())?;
        let next = (!items.is_empty()).then(|| skip(&url, items.len()));
        Ok(Page { items, next })
    }

    fn is_between(&self, pull: &Value, branches: &Branches) -> Result<bool> {
        let [head, base] = ref_names(branches);
        Ok(json::text(pull, "/sourceRefName")? == head
            && json::text(pull, "/targetRefName")? == base
            && pull["forkSource"].is_null())
    }

    fn summary(&self, pull: &Value) -> Result<Summary> {
        let state = match json::text(pull, "/status")? {
            "active" => State::Open,
            "completed" if pull["mergeStatus"] == "queued" => State::Open,
            "completed" => State::Merged,
            "abandoned" => State::Closed,
            _ => return Err(json::invalid("/status")),
        };
        let number = json::id(pull, "/pullRequestId")?;
        let repository = json::web_url(pull, "/repository/webUrl");
        let repository = repository.as_ref().unwrap_or(&self.web_url);
        Ok(Summary {
            number,
            url: join(repository, ["pullrequest", number.to_string().as_str()]),
            state,
            ended_at: json::time(pull, "/closedDate"),
        })
    }

    async fn final_head(&self, pull: &Value) -> Result<Option<CommitId>> {
        json::optional_commit(pull, "/lastMergeSourceCommit/commitId")
    }

    fn create_body(branches: &Branches, new: &NewPullRequest) -> Value {
        let [head, base] = ref_names(branches);
        json!({
            "sourceRefName": head,
            "targetRefName": base,
            "title": title(new, ""),
            "description": new.description,
            "isDraft": new.is_draft,
        })
    }

    async fn add_labels(&self, number: u64, labels: &[String]) -> Result<Vec<String>> {
        let path = format!("pullrequests/{number}/labels");
        let mut set = Vec::new();
        for label in labels {
            let body = json!({"name": label});
            let added = self.client.write(Method::POST, &path, body).await?;
            set.push(json::text(&added, "/name")?.to_owned());
        }
        Ok(set)
    }

    async fn edit(&self, number: u64, body: Value) -> Result<Value> {
        let path = format!("pullrequests/{number}");
        self.client.write(Method::PATCH, &path, body).await
    }

    async fn add_reviewers(&self, number: u64, reviewers: &[String]) -> Result<Vec<String>> {
        let path = format!("pullrequests/{number}/reviewers");
        let body = Value::from_iter(reviewers.iter().map(|id| json!({"id": id})));
        let added = self.client.write(Method::POST, &path, body).await?;
        Ok(json::names(&added["value"], "id"))
    }

    async fn close(&self, number: u64) -> Result<Value> {
        self.edit(number, json!({"status": "abandoned"})).await
    }
}
