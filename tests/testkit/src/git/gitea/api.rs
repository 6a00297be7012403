//! Gitea's API and web forms: accounts, tokens, keys, repositories and branch protection.

use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};

use super::client::{Request, Response};
use super::{Gitea, OWNER};
use crate::workbench::Workbench;

/// A Gitea account.
#[derive(Clone, Debug)]
pub struct Account {
    name: String,
    password: String,
}

impl Account {
    pub(super) fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            password: format!("{name}-{:016x}", rand::random::<u64>()),
        }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn password(&self) -> &str {
        &self.password
    }

    /// Returns the account's email address.
    pub fn address(&self) -> String {
        format!("{}@example.com", self.name)
    }
}

/// Gitea's verification result for a commit signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verification {
    /// Whether it shows the commit as verified.
    pub verified: bool,
    /// The signer, or the reason for the failure.
    pub reason: String,
    /// The email address of the key's owner; empty for an unknown key.
    pub signer: String,
}

impl Gitea {
    /// Returns the administrator, who owns every repository.
    pub fn owner(&self) -> &Account {
        &self.owner
    }

    pub fn create_account(&self, name: &str) -> Result<Account> {
        let account = Account::named(name);
        let wanted = json!({
            "username": account.name(),
            "email": account.address(),
            "password": account.password(),
            "must_change_password": false,
        });
        self.api(&self.owner, "POST", "/admin/users", &wanted)?;
        Ok(account)
    }

    /// Makes a private repository without a commit, into which that account may push.
    pub fn create_repository(&self, name: &str, writer: &Account) -> Result<()> {
        let wanted = json!({"name": name, "private": true, "default_branch": "main"});
        self.api(&self.owner, "POST", "/user/repos", &wanted)?;
        self.set_permission(name, writer, "write")
    }

    /// Lets everybody read a repository without a login.
    pub fn make_public(&self, repository: &str) -> Result<()> {
        let path = format!("/repos/{OWNER}/{repository}");
        self.api(&self.owner, "PATCH", &path, &json!({"private": false}))
            .map(drop)
    }

    /// Gives an account that permission in a repository, such as `read`, in place of the one it has.
    pub fn set_permission(
        &self,
        repository: &str,
        account: &Account,
        permission: &str,
    ) -> Result<()> {
        let path = format!(
            "/repos/{OWNER}/{repository}/collaborators/{}",
            account.name()
        );
        let wanted = json!({"permission": permission});
        self.api(&self.owner, "PUT", &path, &wanted).map(drop)
    }

    /// Makes an access token of that account with a scope such as `write:repository`.
    pub fn create_token(&self, account: &Account, name: &str, scope: &str) -> Result<String> {
        let path = format!("/users/{}/tokens", account.name());
        let wanted = json!({"name": name, "scopes": [scope]});
        let token = self.api(account, "POST", &path, &wanted)?;
        let text = token["sha1"]
            .as_str()
            .context("the response has no token")?;
        Ok(text.to_owned())
    }

    pub fn delete_token(&self, account: &Account, name: &str) -> Result<()> {
        let path = format!("/users/{}/tokens/{name}", account.name());
        self.api(account, "DELETE", &path, &Value::Null).map(drop)
    }

    /// Blocks all pushes to a branch.
    pub fn protect_branch(&self, repository: &str, branch: &str) -> Result<()> {
        let path = format!("/repos/{OWNER}/{repository}/branch_protections");
        let wanted = json!({"rule_name": branch, "enable_push": false});
        self.api(&self.owner, "POST", &path, &wanted).map(drop)
    }

    /// Blocks the pushes to a branch, except those of the owner.
    pub fn reserve_branch(&self, repository: &str, branch: &str) -> Result<()> {
        let path = format!("/repos/{OWNER}/{repository}/branch_protections");
        let wanted = json!({
            "rule_name": branch, "enable_push": true, "enable_push_whitelist": true, "push_whitelist_usernames": [OWNER],
        });
        self.api(&self.owner, "POST", &path, &wanted).map(drop)
    }

    /// Lifts the protection of a branch.
    pub fn unprotect_branch(&self, repository: &str, branch: &str) -> Result<()> {
        let path = format!("/repos/{OWNER}/{repository}/branch_protections/{branch}");
        self.api(&self.owner, "DELETE", &path, &Value::Null)
            .map(drop)
    }

    /// Adds a webhook that delivers each push of a repository as JSON, signed with the secret.
    pub fn add_webhook(&self, repository: &str, url: &str, secret: &str) -> Result<()> {
        let path = format!("/repos/{OWNER}/{repository}/hooks");
        let wanted = json!({
            "type": "gitea", "active": true, "events": ["push"],
            "config": {"url": url, "content_type": "json", "secret": secret},
        });
        self.api(&self.owner, "POST", &path, &wanted).map(drop)
    }

    /// Gives a repository a deploy key and returns its number.
    pub fn add_deploy_key(&self, repository: &str, public: &str, may_write: bool) -> Result<u64> {
        let path = format!("/repos/{OWNER}/{repository}/keys");
        let wanted = json!({"title": "deploy", "key": public, "read_only": !may_write});
        let key = self.api(&self.owner, "POST", &path, &wanted)?;
        key["id"].as_u64().context("the response has no key id")
    }

    pub fn remove_deploy_key(&self, repository: &str, number: u64) -> Result<()> {
        let path = format!("/repos/{OWNER}/{repository}/keys/{number}");
        self.api(&self.owner, "DELETE", &path, &Value::Null)
            .map(drop)
    }

    /// Registers a public key and returns its fingerprint. Signatures are trusted only after [`Self::verify_key`].
    pub fn register_key(&self, account: &Account, public: &str) -> Result<String> {
        let wanted = json!({"title": "signing", "key": public});
        let key = self.api(account, "POST", "/user/keys", &wanted)?;
        let fingerprint = key["fingerprint"].as_str();
        Ok(fingerprint
            .context("the response has no fingerprint")?
            .to_owned())
    }

    /// Proves ownership of a registered key by signing Gitea's challenge.
    pub fn verify_key(&self, account: &Account, fingerprint: &str, private: &str) -> Result<()> {
        let token = self.call(account, "GET", "/user/gpg_key_token", &Value::Null)?;
        let signature = sign(private, &token.body)?;
        // There is no API for this, so submit the web form.
        let session = self.log_in(account)?;
        let page = "/user/settings/keys";
        // Gitea 1.25 wants the form's CSRF token back.
        let shown = Request::new("GET", page)
            .header("Cookie", session.clone())
            .send(self.http_port)?;
        let csrf = shown
            .body
            .split(r#"name="_csrf" value=""#)
            .nth(1)
            .and_then(|it| it.split('"').next());
        let form = [
            ("_csrf", csrf.unwrap_or_default()),
            ("type", "verify_ssh"),
            ("title", "none"),
            ("content", "none"),
            ("fingerprint", fingerprint),
            ("signature", &signature),
        ];

        let response = Request::new("POST", page)
            .header("Cookie", session)
            .form(&form)
            .send(self.http_port)?;
        let leads_to = response.header("location").next().unwrap_or_default();
        ensure!(
            response.status == 303 && leads_to == page,
            "key verification failed: HTTP {} {leads_to}",
            response.status
        );
        Ok(())
    }

    /// Returns the verification result for a commit's signature.
    pub fn verification(&self, repository: &str, commit: &str) -> Result<Verification> {
        let path = format!("/repos/{OWNER}/{repository}/git/commits/{commit}");
        let response = self.api(&self.owner, "GET", &path, &Value::Null)?;
        let result = &response["commit"]["verification"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        Ok(Verification {
            verified: result["verified"]
                .as_bool()
                .context("no verification result")?,
            reason: text(&result["reason"]),
            signer: text(&result["signer"]["email"]),
        })
    }

    /// Logs in at the page and returns the cookies of the session.
    fn log_in(&self, account: &Account) -> Result<String> {
        let form = [
            ("user_name", account.name()),
            ("password", account.password()),
        ];
        let response = Request::new("POST", "/user/login")
            .form(&form)
            .send(self.http_port)?;
        ensure!(
            response.status == 303,
            "{} cannot log in: HTTP {}",
            account.name(),
            response.status
        );
        let cookies: Vec<String> = response
            .cookies()
            .into_iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        Ok(cookies.join("; "))
    }

    /// Calls the API and returns the response body, or `null` if it is empty.
    pub(super) fn api(
        &self,
        account: &Account,
        method: &str,
        path: &str,
        body: &Value,
    ) -> Result<Value> {
        let response = self.call(account, method, path, body)?;
        if response.body.trim().is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_str(&response.body)
            .with_context(|| format!("{method} {path} is not answered with JSON"))
    }

    fn call(&self, account: &Account, method: &str, path: &str, body: &Value) -> Result<Response> {
        let full = format!("/api/v1{path}");
        let mut call = Request::new(method, &full).basic(account.name(), account.password());
        if !body.is_null() {
            call = call.body("application/json", body.to_string());
        }
        let response = call.send(self.http_port)?;
        if !(200..300).contains(&response.status) {
            bail!(
                "{method} {path}: HTTP {}: {}",
                response.status,
                response.body
            );
        }
        Ok(response)
    }
}

/// Creates an SSH signature in the namespace `gitea`.
fn sign(private: &str, text: &str) -> Result<String> {
    let workbench = Workbench::new("proof")?;
    let key = workbench.write("key", private)?;
    let file = workbench.write("token", text)?;
    let output = Command::new("ssh-keygen")
        .args(["-q", "-Y", "sign", "-n", "gitea", "-f"])
        .args([&key, &file])
        .output()
        .context("cannot run ssh-keygen: install the package openssh-client")?;
    ensure!(
        output.status.success(),
        "ssh-keygen failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    std::fs::read_to_string(workbench.path("token.sig")).context("no signature file")
}
