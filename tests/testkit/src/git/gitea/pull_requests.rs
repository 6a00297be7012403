//! A Gitea repository with a protected `main`, and its pull requests.

use std::cell::Cell;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::{Account, Gitea, OWNER};
use crate::pull_requests::{Host, LABEL, MergeMethod, PullRequest, State, text};
use crate::{GitClone, Repository, wait};

struct GiteaHost<'a> {
    gitea: &'a Gitea,
    name: String,
    bot: Account,
    credential: Value,
    has_second_token: Cell<bool>,
    repository: Repository,
}

impl Gitea {
    /// Creates a repository with these files on `main`, to which only the owner may push, and an account for a bot.
    pub fn host(&self, name: &str, files: &[(&str, &str)]) -> Result<Box<dyn Host + '_>> {
        let bot = self.create_account(name)?;
        self.create_repository(name, &bot)?;
        let host = self.host_with(name, &bot, self.bot_credential(&bot, "first")?)?;
        let clone = host.checkout()?;
        for (path, content) in files {
            clone.write(path, content)?;
        }
        clone.commit("Seed the repository")?;
        clone.git(&["push", "--quiet", "origin", "HEAD:refs/heads/main"])?;
        host.repository
            .git(&["config", "receive.denyNonFastForwards", "true"])?;
        self.reserve_branch(name, "main")?;
        host.api(
            "POST",
            "labels",
            &json!({"name": LABEL, "color": "#00aabb"}),
        )?;
        Ok(Box::new(host))
    }

    /// Returns a repository as it is, with the password of its bot as the credential.
    pub fn existing_host(&self, name: &str, bot: &Account) -> Result<Box<dyn Host + '_>> {
        let credential = json!({"username": bot.name(), "password": bot.password()});
        Ok(Box::new(self.host_with(name, bot, credential)?))
    }

    fn host_with(&self, name: &str, bot: &Account, credential: Value) -> Result<GiteaHost<'_>> {
        Ok(GiteaHost {
            gitea: self,
            name: name.to_owned(),
            bot: bot.clone(),
            credential,
            has_second_token: Cell::new(false),
            repository: self.repository(name)?,
        })
    }

    fn bot_credential(&self, bot: &Account, token: &str) -> Result<Value> {
        let token = self.create_token(bot, token, "write:repository,write:issue")?;
        Ok(json!({"username": bot.name(), "password": token}))
    }
}

impl GiteaHost<'_> {
    fn api(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        let path = format!("/repos/{OWNER}/{}/{path}", self.name);
        self.gitea.api(self.gitea.owner(), method, &path, body)
    }

    /// Waits until a pull request has the last push, which Gitea adds in the background.
    fn wait_current(&self, number: u64) -> Result<()> {
        let pull = parse(&self.api("GET", &format!("pulls/{number}"), &Value::Null)?);
        let reference = format!("refs/pull/{number}/head");
        wait::until_ok(&reference, wait::GENEROUS, || {
            let head = self.repository.git(&["rev-parse", &reference])?;
            ensure!(Some(head) == self.repository.branch(&pull.head));
            Ok(())
        })
    }
}

impl Host for GiteaHost<'_> {
    fn kind(&self) -> &'static str {
        "Gitea"
    }

    fn reviewers(&self) -> Vec<&str> {
        vec![OWNER]
    }

    fn url(&self) -> String {
        self.gitea.url(&self.name)
    }

    fn api_url(&self) -> String {
        format!("http://127.0.0.1:{}/api/v1", self.gitea.http_port)
    }

    fn credential(&self) -> Value {
        self.credential.clone()
    }

    fn rotate_token(&self) -> Result<Value> {
        if self.has_second_token.replace(true) {
            self.gitea.delete_token(&self.bot, "second")?;
        }
        self.gitea.bot_credential(&self.bot, "second")
    }

    fn repository(&self) -> &Repository {
        &self.repository
    }

    fn checkout(&self) -> Result<GitClone> {
        Gitea::clone(self.gitea, &self.name, self.gitea.owner())
    }

    fn pull_requests(&self) -> Result<Vec<PullRequest>> {
        let list = self.api("GET", "pulls?state=all&sort=oldest", &Value::Null)?;
        Ok(list
            .as_array()
            .context("not a list")?
            .iter()
            .map(parse)
            .collect())
    }

    fn merge(&self, number: u64, method: MergeMethod, deletes_branch: bool) -> Result<()> {
        self.wait_current(number)?;
        let method = format!("{method:?}").to_lowercase();
        let form = json!({"do": method, "delete_branch_after_merge": deletes_branch});
        // Gitea refuses until it has checked for conflicts.
        wait::until_ok("the merge", wait::GENEROUS, || {
            self.api("POST", &format!("pulls/{number}/merge"), &form)
                .map(drop)
        })
    }

    fn close(&self, number: u64) -> Result<()> {
        self.wait_current(number)?;
        let form = json!({"state": "closed"});
        self.api("PATCH", &format!("pulls/{number}"), &form)
            .map(drop)
    }

    fn set_description(&self, number: u64, description: &str) -> Result<()> {
        let form = json!({"body": description});
        self.api("PATCH", &format!("pulls/{number}"), &form)
            .map(drop)
    }
}

fn parse(item: &Value) -> PullRequest {
    let reviewers = item["requested_reviewers"].as_array().into_iter().flatten();
    let labels = item["labels"].as_array().into_iter().flatten();
    PullRequest {
        number: item["number"].as_u64().unwrap_or_default(),
        url: text(&item["html_url"]),
        state: match (item["state"] == "open", item["merged"] == true) {
            (_, true) => State::Merged,
            (true, false) => State::Open,
            (false, false) => State::Closed,
        },
        // `ref` changes when the branch is deleted.
        head: text(&item["head"]["label"]),
        base: text(&item["base"]["label"]),
        title: text(&item["title"]),
        description: text(&item["body"]),
        is_draft: item["draft"] == true,
        reviewers: reviewers.map(|user| text(&user["login"])).collect(),
        labels: labels.map(|label| text(&label["name"])).collect(),
    }
}
