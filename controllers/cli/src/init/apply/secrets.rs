//! Gets the credentials for the Git host, tries them, and stores them in Secrets.

use anyhow::anyhow;
use model::Scheme;
use serde_json::{Value, json};

use super::{REQUESTED_AT, Run, Secrets};
use crate::init::access::{self, Denial, Login};
use crate::init::configuration::{Configuration, Reference};
use crate::init::credential::{self, Credential};
use crate::init::deploy_key::DeployKey;
use crate::init::installation::referenced;
use crate::init::objects;
use crate::init::protection::{self, Protection, Token};
use crate::{Problem, complain, prompt};

impl Run<'_> {
    /// Gets the credentials that are missing or to be replaced, and tries them.
    pub(super) fn secrets(&self, login: &mut Login) -> Result<Secrets, Problem> {
        let Self {
            arguments,
            configuration,
            ..
        } = self;
        let (mut secrets, ca) = (Secrets::default(), access::ca_certificates(arguments)?);
        let token_secret = Credential {
            secret: Reference {
                namespace: configuration.branch_namespace.clone(),
                name: configuration.token_secret(),
            },
            login: credential::Login::Token { rights: "" },
        };
        let is_token = |credential: &&Credential| credential.secret == token_secret.secret;
        let (tokens, keys): (Vec<_>, Vec<_>) = self.setup.credentials.iter().partition(is_token);
        if let Some(name) = arguments.secret.as_ref().filter(|name| {
            self.setup
                .credentials
                .iter()
                .any(|it| it.secret.name == **name)
        }) {
            return Err(format!(
                "nothing was changed: --secret: there is no Secret {}/{name}",
                configuration.branch_namespace
            )
            .into());
        }

        let stored = objects::get(self.cluster, "Secret", &token_secret.secret)?;
        let is_foreign = stored
            .as_ref()
            .is_some_and(|secret| secret["metadata"]["labels"][credential::LABEL].is_null());
        if is_foreign && (arguments.replace_token || ca.is_some()) {
            return Err(format!("nothing was changed: init has not created Secret {}; change it yourself, or name another with --secret", token_secret.secret).into());
        }
        let starts_pushing = self
            .existing
            .is_none_or(|existing| existing.target["spec"]["suspend"] == true);
        if let Some(login) = stored
            .as_ref()
            .filter(|_| starts_pushing && !arguments.replace_token)
            .and_then(Token::stored)
        {
            self.check_protection(&login)?;
        }

        let mut entries = Value::Null;
        if !tokens.is_empty() || arguments.replace_token {
            let token = login.token(
                &configuration.url,
                access::rights(arguments, &configuration.url),
            )?;
            let stored_ca = stored
                .as_ref()
                .and_then(Token::stored)
                .and_then(|login| login.ca);
            self.try_token(token, ca.as_deref().or(stored_ca.as_deref()))?;
            entries = json!({"username": Login::username(), "password": token.expose()});
        } else {
            if let Some(ca) = &ca {
                self.try_ca(ca)?;
            }
            if std::env::var_os("GIT_TOKEN").is_some() {
                complain(
                    "GIT_TOKEN is not used, because a credential is stored already; --replace-token stores it.",
                );
            }
        }
        if let Some(ca) = ca {
            entries["ca.crt"] = ca.into();
        }
        secrets
            .objects
            .extend((!entries.is_null()).then(|| token_secret.with(&entries)));

        if let Some(credential) = keys.first() {
            let key = self.deploy_key()?;
            secrets.objects.push(credential.with(
                &json!({"ssh-privatekey": key.private.expose(), "known_hosts": key.known_hosts}),
            ));
            secrets.public_key = Some(key.public);
        }
        Ok(secrets)
    }

    /// A wrong file would replace the CA that works. The handshake comes before any login, so no token is needed.
    fn try_ca(&self, ca: &str) -> Result<(), Problem> {
        let (url, no_token) = (&self.configuration.url, "none".to_owned().into());
        match access::try_git(self.arguments, url, &no_token, Some(ca))? {
            Some(Denial::Certificate) => {
                Err(anyhow!("nothing was changed: --ca-file does not have the CA of {url}").into())
            }
            Some(ref denial @ Denial::Unreachable(_)) => {
                let cause = denial.describe(url);
                complain(&format!("Warning: --ca-file is stored untried: {cause}"));
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn try_token(&self, token: &model::Secret<String>, ca: Option<&str>) -> Result<(), Problem> {
        let url = &self.configuration.url;
        if url.scheme() == Scheme::Ssh {
            return Ok(());
        }
        // A stored Secret may have the CA.
        let may_be_trusted = self.existing.is_some() && ca.is_none();
        let denial = access::try_git(self.arguments, url, token, ca)?;
        match denial {
            None => {}
            Some(ref denial @ Denial::Unreachable(_)) => {
                complain(&format!("Warning: {}", denial.describe(url)));
            }
            Some(Denial::Certificate) if may_be_trusted => complain(&format!(
                "Warning: the token is not tried, since this machine does not trust {url}"
            )),
            Some(denial) => {
                return Err(anyhow!("nothing was changed: {}", denial.describe(url)).into());
            }
        }
        match denial {
            Some(_) => Ok(()),
            None => self.check_protection(&Token {
                username: Login::username(),
                token: token.expose().to_owned().into(),
                ca: ca.map(str::to_owned),
            }),
        }
    }

    fn check_protection(&self, login: &Token) -> Result<(), Problem> {
        let Configuration { url, branch, .. } = self.configuration;
        if self.configuration.pull_requests.is_some()
            || self.arguments.trial
            || !access::may_send_token(url)
        {
            return Ok(());
        }

        let remedy = match model::git_host::detect(url) {
            Some(_) => "pass --pull-request",
            None => "pass --pull-request with --git-host",
        };
        match protection::of(self.cluster, url, branch, login) {
            Some(Protection::Refuses) => return Err(anyhow!("nothing was changed: branch {branch} is protected, and the token may not push to it; {remedy}").into()),
            Some(Protection::ReadOnly) => return Err(anyhow!("nothing was changed: {}", Denial::Right.describe(url)).into()),
            Some(Protection::MayRefuse) => complain(&format!("Warning: branch {branch} is protected. Unless the token is exempt, {remedy}.")),
            None => {}
        }
        Ok(())
    }

    fn deploy_key(&self) -> Result<DeployKey, Problem> {
        if !self.arguments.ssh {
            return Err("nothing was changed: an SSH URL needs a key; pass --ssh to create one, --secret for an existing one, or an https:// URL with --url".to_owned().into());
        }
        let key = DeployKey::new(&self.configuration.url)?;
        if !key.unverified.is_empty() {
            complain(&format!(
                "Compare these keys with those that {} publishes:\n  {}",
                self.configuration.url.host(),
                key.unverified.join("\n  ")
            ));
            if !prompt::confirm("Do they match? [y/N] ") {
                return Err(
                    anyhow!("nothing was changed: the host's keys are not confirmed; answer in a terminal, or add them to your known_hosts").into(),
                );
            }
        }
        Ok(key)
    }

    pub(super) fn store(&mut self, secrets: &Secrets) -> anyhow::Result<()> {
        for secret in &secrets.objects {
            if objects::create(self.cluster, secret)? {
                self.note(&format!("{} created", objects::title(secret)));
            } else {
                objects::merge(
                    self.cluster,
                    "Secret",
                    &objects::reference(secret),
                    &json!({"stringData": secret["stringData"]}),
                )?;
                self.note(&format!("{} changed", objects::title(secret)));
            }
        }
        if let Some(key) = &secrets.public_key {
            complain(&format!(
                "Give this public key write access to {} now. It is shown only once.\n  {key}",
                self.configuration.url.id()
            ));
        }

        // The operator would notice a new credential or right only at its next check.
        let branch = self.existing.and_then(|existing| existing.branch.as_ref());
        let is_failing = |branch: &&Value| {
            objects::items(&branch["status"]["conditions"])
                .iter()
                .any(|it| it["type"] == "Ready" && it["status"] != "True")
        };
        let needs_check = |branch: &&Value| {
            !secrets.objects.is_empty()
                || branch["status"]["readOnly"] == true
                || is_failing(branch)
        };
        if let Some(branch) = branch.filter(needs_check) {
            let request = json!({"metadata": {"annotations": {REQUESTED_AT: jiff::Timestamp::now().to_string()}}});
            let _not_ours = objects::merge(
                self.cluster,
                "GitProvider",
                &referenced(branch, "gitProviderRef"),
                &request,
            );
            let _not_ours = objects::merge(
                self.cluster,
                "GitBranch",
                &objects::reference(branch),
                &request,
            );
        }
        Ok(())
    }
}
