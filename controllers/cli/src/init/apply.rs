//! `init --apply`: carries out the steps that `init` prints, and the changes that the flags of a later run ask for.

use anyhow::anyhow;
use crds::GitTarget;
use model::Scheme;
use serde_json::{Value, json};

use super::access::{self, Denial, Login};
use super::configuration::{Configuration, Reference};
use super::credential::{self, Credential};
use super::deploy_key::DeployKey;
use super::grants::{Grant, List};
use super::installation::{Installation, referenced};
use super::protection::{self, Protection, Token};
use super::script::Script;
use super::setup::Setup;
use super::update::{self, Change};
use super::{Arguments, objects, preview, unmet};
use crate::cluster::Cluster;
use crate::commands::own_name;
use crate::prompt;
use crate::{Problem, Verdict, complain, coverage};

const REQUESTED_AT: &str = "reconcile.configbutler.ai/requestedAt";

/// One run.
pub(super) struct Run<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) cluster: &'a Cluster,
    pub(super) configuration: &'a Configuration,
    pub(super) setup: &'a Setup,
    pub(super) existing: Option<&'a Installation>,
    /// Whether it has changed anything, for the report of a failure.
    pub(super) has_acted: bool,
}

/// The Secrets to create or to change.
#[derive(Default)]
struct Secrets {
    objects: Vec<Value>,
    /// The public half of a new deploy key.
    public_key: Option<String>,
}

impl Run<'_> {
    /// `script` is empty, and prints the commands for what cannot be done here.
    pub(super) fn run(mut self, mut login: Login, script: &Script) -> Result<Verdict, Problem> {
        let changes = self.changes(self.arguments.upgrade);
        self.check_flags(&changes)?;
        self.check_grants(script.clone())?;
        let secrets = self.secrets(&mut login)?;
        if !self.confirm(&changes) {
            complain("Nothing was changed. Run the command again to be asked; --yes does not ask.");
            return Ok(Verdict::Unconfirmed);
        }

        self.carry_out(&secrets, &changes, script).map_err(|failure| {
            let done = match self.has_acted {
                false => "Nothing was changed.",
                true => "The steps above are done.",
            };
            let suspension = match self.awaits_preview() {
                    Ok(true) => " The target is suspended, and commits nothing.",
                    _ => "",
                };
                Problem::Failure(anyhow!("{failure:#}\n{done}{suspension} Fix the cause and run the command again; it continues from there."))
        })
    }

    /// Stops before any change if a flag would have no effect on the existing target.
    fn check_flags(&self, changes: &[Change]) -> Result<(), Problem> {
        let Some(existing) = self.existing else {
            return Ok(());
        };
        let after = existing.after(changes, &self.missing_objects());
        let (unmet, target) = (
            unmet::flags(self.arguments, self.configuration, &after),
            self.configuration.reference(),
        );
        if unmet.is_empty() {
            return Ok(());
        }

        let problems = unmet.iter().map(|unmet::Unmet { flag, remedy }| {
            format!("nothing was changed: {flag} does not fit GitTarget {target}: {remedy}")
        });
        Err(Problem::Input(problems.collect()))
    }

    /// Stops before any change if somebody else has to act first.
    fn check_grants(&self, mut script: Script) -> Result<(), Problem> {
        let mut blocked = self
            .setup
            .grants
            .iter()
            .filter(|grant| grant.list == List::Targets && grant.is_blocked())
            .peekable();
        if blocked.peek().is_none() {
            return Ok(());
        }
        blocked.for_each(|grant| grant.print(&mut script));
        Err(anyhow!(
            "a grant cannot be added, so nothing was changed. Run the command again after this:{}",
            script.text()
        )
        .into())
    }

    /// Gets the credentials that are missing or to be replaced, and tries them.
    fn secrets(&self, login: &mut Login) -> Result<Secrets, Problem> {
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

    fn changes(&self, upgrades: bool) -> Vec<Change> {
        let of = |existing| update::changes(self.arguments, upgrades, self.configuration, existing);
        self.existing.map(of).unwrap_or_default()
    }

    /// Shows the changes, and returns whether to make them.
    fn confirm(&self, changes: &[Change]) -> bool {
        for change in changes {
            complain(&change.describe().join("\n"));
            let metadata = &change.object["metadata"];
            let (labels, annotations) = (&metadata["labels"], &metadata["annotations"]);
            if !labels["kustomize.toolkit.fluxcd.io/name"].is_null()
                || !annotations["argocd.argoproj.io/tracking-id"].is_null()
            {
                complain(&format!(
                    "  It is deployed from Git, so commit the output of `{} init --export` afterwards.",
                    own_name()
                ));
            }
            if change.kind() == "GitBranch"
                && change.object["status"]["gitTargetCount"].as_i64() > Some(1)
            {
                complain("  The other GitTargets of this GitBranch then use pull requests too.");
            }
        }
        if changes.iter().any(Change::may_write) {
            complain(
                "The target is suspended until you have seen its preview. An edit of that time can be reverted, and is otherwise committed without its author.",
            );
        }
        changes.iter().all(Change::is_unasked) || self.is_confirmed("Make these changes? [y/N] ")
    }

    fn is_confirmed(&self, question: &str) -> bool {
        self.arguments.yes || prompt::confirm(question)
    }

    fn carry_out(
        &mut self,
        secrets: &Secrets,
        changes: &[Change],
        script: &Script,
    ) -> anyhow::Result<Verdict> {
        self.store(secrets)?;
        for grant in &self.setup.grants {
            match grant.list {
                List::Targets => self.add_grant(grant)?,
                List::Appliers => self.offer_grant(grant, script.clone()),
            }
        }
        let was_running = self
            .existing
            .is_some_and(|existing| existing.target["spec"]["suspend"] != true);
        self.update(changes, was_running)?;
        self.create_missing()?;

        let target = self
            .wait_until_ready()
            .inspect_err(|_| self.list_coverage())?;
        let missing_roots = self.missing_roots(&target);
        let verdict = self.finish(&target, changes, was_running)?;
        Ok(missing_roots.map_or(verdict, |roots| {
            complain(&format!(
                "The target does not cover {roots}; --root adds a root."
            ));
            Verdict::Unconfirmed
        }))
    }

    fn finish(
        &mut self,
        target: &GitTarget,
        changes: &[Change],
        was_running: bool,
    ) -> anyhow::Result<Verdict> {
        if self
            .changes(true)
            .iter()
            .map(Change::patch)
            .ne(changes.iter().map(Change::patch))
        {
            complain("A new target would get further settings or kinds; --upgrade shows them.");
        }

        let at = self.configuration.reference();
        if target.spec.suspend != Some(true) {
            self.list_coverage();
            self.report_keep_live()?;
            complain(&format!(
                "GitTarget {at} is running; see {} status",
                own_name()
            ));
            return Ok(Verdict::Fine);
        }
        if !self.awaits_preview()? {
            complain(&format!(
                "GitTarget {at} stays suspended, because somebody else has set spec.suspend."
            ));
            return Ok(Verdict::Unconfirmed);
        }
        self.review_and_resume(target, was_running)
    }

    fn store(&mut self, secrets: &Secrets) -> anyhow::Result<()> {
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

    /// A running target is suspended before a change that could commit old differences.
    fn update(&mut self, changes: &[Change], was_running: bool) -> anyhow::Result<()> {
        let suspends =
            was_running && (self.arguments.trial || changes.iter().any(Change::may_write));
        let (of_branch, of_target): (Vec<_>, Vec<_>) = changes
            .iter()
            .partition(|change| matches!(change.kind(), "GitProvider" | "GitBranch"));
        for change in of_branch {
            self.make(change)?;
        }
        if suspends {
            self.wait_until_pushed()?;
            self.patch_target(json!({"suspend": true}))?;
            self.note(&format!(
                "GitTarget {} suspended",
                self.configuration.reference()
            ));
        }
        of_target
            .into_iter()
            .try_for_each(|change| self.make(change))
    }

    fn make(&mut self, change: &Change) -> anyhow::Result<()> {
        objects::merge(
            self.cluster,
            change.kind(),
            &objects::reference(&change.object),
            &json!({"spec": change.patch()}),
        )?;
        self.note(&format!("{} changed", objects::title(&change.object)));
        match change.kind() {
            "WatchRule" => self.wait_for_rule(&objects::reference(&change.object)),
            _ => Ok(()),
        }
    }

    fn missing_objects(&self) -> Vec<Value> {
        let mut objects = self.configuration.objects(self.setup.owner.as_ref());
        if let Some(existing) = self.existing {
            objects.retain(|object| match objects::text(&object["kind"]) {
                "GitProvider" => existing.provider.is_none(),
                "GitBranch" => existing.branch.is_none(),
                "WatchRule" => existing.rules.is_empty(),
                _ => false,
            });
        }
        objects
    }

    fn create_missing(&mut self) -> anyhow::Result<()> {
        for object in self.missing_objects() {
            if objects::create(self.cluster, &object)? {
                self.note(&format!("{} created", objects::title(&object)));
            }
        }
        Ok(())
    }

    fn add_grant(&mut self, grant: &Grant) -> anyhow::Result<()> {
        let title = format!("{} {}", grant.kind, grant.holder);
        let added = objects::json_patch(self.cluster, grant.kind, &grant.holder, &grant.patch());
        added.map_err(|error| anyhow!("cannot add a grant to {title}: {error:#}"))?;
        self.note(&match grant.list {
            List::Targets => format!("{title} grants access"),
            List::Appliers => format!("{title} allows keeping edits live"),
        });
        Ok(())
    }

    /// Adds a grant without which the target still commits, or prints how to.
    fn offer_grant(&mut self, grant: &Grant, mut script: Script) {
        if !grant.is_blocked() {
            match self.add_grant(grant) {
                Ok(()) => return,
                Err(error) => complain(&format!("{error:#}")),
            }
        }
        grant.print(&mut script);
        complain(&(script.text() + "\n"));
    }

    fn missing_roots(&self, existing: &GitTarget) -> Option<String> {
        let known = &existing.spec.appliers.as_ref()?.roots;
        let wanted = self.configuration.target.spec["appliers"]["roots"].as_array()?;

        let mut missing = Vec::from_iter(wanted.iter().filter_map(Value::as_str));
        missing.retain(|root| {
            !known
                .iter()
                .any(|pattern| model::wildcard::matches(pattern, root))
        });
        (!missing.is_empty()).then(|| missing.join(", "))
    }

    /// Prints what the operator covers, which depends on its permissions too.
    fn list_coverage(&self) {
        let target = self
            .read_target()
            .ok()
            .filter(|target| target.spec.appliers.is_some());
        let lines = coverage::listing(
            &target
                .as_ref()
                .map(crate::status::entries_of)
                .unwrap_or_default(),
        );
        if !lines.is_empty() {
            complain(&String::from_iter(lines.iter().map(|line| {
                format!("\n{}", line.replace(char::is_control, " "))
            })));
        }
    }

    fn review_and_resume(
        &mut self,
        target: &GitTarget,
        was_running: bool,
    ) -> anyhow::Result<Verdict> {
        let at = self.configuration.reference();
        let (summary, differences) = preview::summary(self.cluster, &at)
            .map_err(|error| anyhow!("cannot read the preview: {error:#}"))?;
        self.list_coverage();
        complain(&summary);
        if self.configuration.target.spec["appliers"].is_null() {
            complain(
                "While this target is suspended, no other one commits the edits of its folder.",
            );
        }

        if self.arguments.trial {
            complain(&format!(
                "Nothing is written during the trial. `{0} status` shows what each edit would commit, and `{0} init --apply` ends the trial.",
                own_name()
            ));
            return Ok(Verdict::Fine);
        }
        if self.stays_read_only(target)? {
            return Err(anyhow!(
                "the stored credential cannot push, so GitTarget {at} stays suspended; give it that right, or pass --replace-token"
            ));
        }
        let must_ask = !was_running || differences > 0;
        if must_ask && !self.is_confirmed("Start committing? [y/N] ") {
            complain(&format!(
                "GitTarget {at} stays suspended. Run the command again to resume it; --yes does not ask."
            ));
            return Ok(Verdict::Unconfirmed);
        }

        self.patch_target(json!({"suspend": false}))?;
        self.note(&format!("GitTarget {at} resumed"));
        self.wait_until_ready()?;
        self.report_keep_live()?;
        complain(&format!(
            "Edits are committed from now on; see {} status",
            own_name()
        ));
        Ok(Verdict::Fine)
    }

    pub(super) fn patch_target(&self, spec: Value) -> anyhow::Result<()> {
        objects::merge(
            self.cluster,
            "GitTarget",
            &self.configuration.reference(),
            &json!({"spec": spec}),
        )
    }

    pub(super) fn note(&mut self, step: &str) {
        complain(step);
        self.has_acted = true;
    }
}
