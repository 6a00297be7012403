//! Bitbucket Cloud. Bitbucket Data Center has a different API.

use model::CommitId;
use repository::api::{AuthScheme, Method, Url};
use repository::{Credential, Endpoint};
use serde_json::{Value, json};

use super::{Filter, HostApi, PAGE_SIZE, State, Summary, title};
use crate::client::{ACCEPT_JSON, Client, Page};
use crate::error::Result;
use crate::location::{Location, join};
use crate::{Branches, HostKind, NewPullRequest, json};

const REVIEWERS_ERROR: &str = "/error/fields/reviewers";
const LOGIN_REMEDY: &str = "; check the token, and the Secret's username: the account's email for an Atlassian API \
                            token, and x-token-auth for an access token";

pub(crate) struct BitbucketCloud {
    client: Client,
}

impl BitbucketCloud {
    pub(crate) fn new(endpoint: &Endpoint, location: Location) -> Result<Self, String> {
        // Git takes an access token as this user's password, but the API only as a bearer token.
        let scheme = match &endpoint.credential {
            Credential::Basic { username, .. }
                if matches!(username.as_str(), "" | "x-token-auth") =>
            {
                AuthScheme::Bearer
            }
            _ => AuthScheme::AsGiven,
        };
        let (workspace, name) = (location.owner.as_str(), location.name.as_str());
        let url = join(&location.api, ["repositories", workspace, name]);
        let client =
            Client::new(endpoint, scheme, url, &[ACCEPT_JSON])?.with_login_remedy(LOGIN_REMEDY);
        Ok(Self { client })
    }

    /// An update requires the title and resets omitted fields, so they are sent back.
    async fn put(&self, path: &str, pull: &Value, mut body: Value) -> Result<Value> {
        json::text(pull, "/title")?;
        for key in [
            "title",
            "description",
            "reviewers",
            "close_source_branch",
            "draft",
        ] {
            if let Some(value) = pull.get(key).filter(|_| body.get(key).is_none()) {
                body[key] = value.clone();
            }
        }
        match self
            .client
            .try_put(path, body.clone(), REVIEWERS_ERROR)
            .await?
        {
            Some(pull) => Ok(pull),
            None => self.put_with_valid_reviewers(path, &body).await,
        }
    }

    /// Drops deactivated reviewers. The error does not name them, so they are found by trial.
    async fn put_with_valid_reviewers(&self, path: &str, body: &Value) -> Result<Value> {
        let reviewers = json::list(body["reviewers"].clone())?;
        let with = |reviewers: &[Value]| {
            let mut body = body.clone();
            body["reviewers"] = json!(reviewers);
            body
        };
        // If there is only one, the others are never removed.
        for index in 0..reviewers.len() {
            let mut others = reviewers.clone();
            others.remove(index);
            let attempt = self.client.try_put(path, with(&others), REVIEWERS_ERROR);
            if let Some(pull) = attempt.await? {
                return Ok(pull);
            }
        }
        let mut valid: Vec<Value> = Vec::new();
        let mut pull = self.client.write(Method::PUT, path, with(&valid)).await?;
        for reviewer in reviewers {
            valid.push(reviewer);
            let attempt = self.client.try_put(path, with(&valid), REVIEWERS_ERROR);
            if let Some(updated) = attempt.await? {
                pull = updated;
            } else {
                valid.pop();
            }
        }
        Ok(pull)
    }
}

impl HostApi for BitbucketCloud {
    const KIND: HostKind = HostKind::BitbucketCloud;
    const COLLECTION: &'static str = "pullrequests";
    const DESCRIPTION: &'static str = "/description";
    const MAX_DESCRIPTION: usize = 32_768;
    const LISTS_ARE_ABRIDGED: bool = true;
    const CREATE_OVERWRITES: bool = true;
    const OMITS_DEFAULT_REVIEWERS: bool = true;

    fn client(&self) -> &Client {
        &self.client
    }

    fn list_url(&self, branches: &Branches, filter: Filter) -> Url {
        // The query language quotes strings as JSON does.
        let (head, base) = (json!(branches.head), json!(branches.base));
        let mut condition =
            format!("source.branch.name = {head} AND destination.branch.name = {base}");
        let mut query = vec![
            ("sort", "-created_on"),
            ("pagelen", PAGE_SIZE),
            ("state", "OPEN"),
        ];
        match filter {
            // `q` can override `state`.
            Filter::Open => condition.push_str(" AND state = \"OPEN\""),
            Filter::All => {
                query.extend(["MERGED", "DECLINED", "SUPERSEDED"].map(|state| ("state", state)));
            }
        }
        query.push(("q", condition.as_str()));
        self.client.url(Self::COLLECTION, &query)
    }

    async fn page(&self, url: Url) -> Result<Page> {
        let body = self.client.get(url.clone()).await?;
        Page::new(body["values"].clone(), url, body["next"].as_str())
    }

    fn is_between(&self, pull: &Value, branches: &Branches) -> Result<bool> {
        let repository = json::text(pull, "/destination/repository/full_name")?;
        Ok(pull["source"]["repository"]["full_name"] == repository
            && json::text(pull, "/source/branch/name")? == branches.head.as_str()
            && json::text(pull, "/destination/branch/name")? == branches.base.as_str())
    }

    fn summary(&self, pull: &Value) -> Result<Summary> {
        let state = match json::text(pull, "/state")? {
            "OPEN" | "DRAFT" | "QUEUED" => State::Open,
            "MERGED" => State::Merged,
            "DECLINED" | "SUPERSEDED" => State::Closed,
            _ => return Err(json::invalid("/state")),
        };
        Ok(Summary {
            number: json::id(pull, "/id")?,
            url: json::web_url(pull, "/links/html/href")?,
            state,
            // None can be reopened, so the newest is the last to end.
            ended_at: None,
        })
    }

    /// Expands the abbreviated hash.
    async fn final_head(&self, pull: &Value) -> Result<Option<CommitId>> {
        const HASH: &str = "/source/commit/hash";
        if pull["source"]["commit"].is_null() {
            return Ok(None);
        }
        let short = json::text(pull, HASH)?;
        if !(7..=64).contains(&short.len()) || !short.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(json::invalid(HASH));
        }
        let url = self.client.url(&format!("commit/{short}"), &[]);
        let Some(found) = self.client.get_optional(url).await? else {
            return Ok(None);
        };
        let commit = json::commit(&found, "/hash")?;
        // A branch that is named like the hash would resolve to another commit.
        if !commit.as_str().starts_with(short) {
            return Err(json::invalid("/hash"));
        }
        Ok(Some(commit))
    }

    fn create_body(branches: &Branches, new: &NewPullRequest) -> Value {
        json!({
            "source": {"branch": {"name": branches.head}},
            "destination": {"branch": {"name": branches.base}},
            "title": title(new, ""),
            "description": new.description,
            "draft": new.is_draft,
        })
    }

    /// There are no labels, and `connect` refuses them.
    async fn add_labels(&self, _number: u64, _labels: &[String]) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn edit(&self, number: u64, body: Value) -> Result<Value> {
        let path = format!("pullrequests/{number}");
        let url = self.client.url(&path, &[]);
        let pull = self.client.get(url).await?;
        self.put(&path, &pull, body).await
    }

    async fn add_reviewers(&self, number: u64, reviewers: &[String]) -> Result<Vec<String>> {
        let url = self
            .client
            .url("effective-default-reviewers", &[("pagelen", "100")]);
        // A token that may open pull requests need not be allowed to read these.
        let defaults = match self.client.get_optional(url).await {
            Err(error) if error.kind == crate::HostErrorKind::Unauthorized => Value::Null,
            answer => answer?.unwrap_or_default(),
        };
        let path = format!("pullrequests/{number}");
        let mut pull = self.client.get(self.client.url(&path, &[])).await?;
        let present = json::names(&pull["reviewers"], "uuid");
        let mut all = present.clone();
        for uuid in json::items(&defaults["values"])
            .filter_map(|it| it["user"]["uuid"].as_str().map(str::to_owned))
            .chain(reviewers.iter().cloned())
        {
            if !all.contains(&uuid) && pull["author"]["uuid"] != uuid {
                all.push(uuid);
            }
        }
        if all != present {
            let all = Value::from_iter(all.iter().map(|uuid| json!({"uuid": uuid})));
            pull = self.put(&path, &pull, json!({"reviewers": all})).await?;
        }
        Ok(json::names(&pull["reviewers"], "uuid"))
    }

    async fn close(&self, number: u64) -> Result<Value> {
        let path = format!("pullrequests/{number}/decline");
        self.client.write(Method::POST, &path, json!({})).await
    }
}
