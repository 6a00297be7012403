//! `init --apply`: carries out the steps that `init` prints. What exists already is left as it is.

use std::time::{Duration, Instant};

use anyhow::anyhow;
use crds::GitTarget;
use crds::conditions::Reason;
use crds::decode::Lenient;
use crds::git_target::PruneMode;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::api::{GetParams, Patch, PatchParams, PostParams, Request};
use serde_json::{Value, json};

use super::credential::Login;
use super::grants::{Grant, List};
use super::mirror::{Mirror, Reference};
use super::script::Script;
use super::setup::Setup;
use super::{existing, preview, prompt, prune};
use crate::cluster::{Cluster, Rejection};
use crate::commands::own_name;
use crate::{Problem, Verdict, complain};

const FIELD_MANAGER: &str = "gitops-reverser-init";
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a target may be stalled before that counts as its result. Its references may be new too.
const STALL_GRACE: Duration = Duration::from_secs(10);
/// How long the operator gets to check whether it can hold appliers.
const KEEP_LIVE_TIMEOUT: Duration = Duration::from_secs(15);

/// One run.
pub(super) struct Run<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) mirror: &'a Mirror,
    pub(super) setup: &'a Setup,
    /// The target, if it exists already.
    pub(super) existing: Option<Value>,
    /// Whether to resume without asking.
    pub(super) is_confirmed: bool,
    pub(super) timeout: Duration,
    /// What it has changed, for the report of a failure.
    pub(super) done: Vec<String>,
}

impl Run<'_> {
    /// `script` is empty, and prints the commands for what cannot be done here.
    pub(super) fn run(mut self, script: Script) -> Result<Verdict, Problem> {
        self.check_grants(script.clone())?;
        self.check_existing_target()?;
        let token = self.read_token()?;

        self.carry_out(token.as_ref(), &script).map_err(|failure| {
            let done = match self.done.is_empty() {
                true => "Nothing was changed".to_owned(),
                false => format!("Done so far: {}", self.done.join("; ")),
            };
            Problem::Failure(anyhow!("{failure:#}\n{done}. Fix the cause and run the command again; it continues from there."))
        })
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

    /// Stops before any change if the target exists, and writes to another place than the flags ask for.
    fn check_existing_target(&self) -> Result<(), Problem> {
        let (target, Some(existing)) = (self.target(), &self.existing) else {
            return Ok(());
        };

        let objects = self.mirror.objects(self.setup.owner.as_ref());
        let wanted = objects.iter().find(|object| object["kind"] == "GitTarget");
        match wanted.and_then(|wanted| existing::conflict(wanted, existing)) {
            None => Ok(()),
            Some(field) => Err(format!(
                "nothing was changed: GitTarget {target} exists with another spec.{field}. To replace it, delete it first; for a second one, pass --name"
            ).into()),
        }
    }

    fn read_token(&self) -> Result<Option<model::Secret<String>>, Problem> {
        match self.setup.credentials.first().map(|credential| credential.login) {
            None => {
                if std::env::var_os("GIT_TOKEN").is_some() {
                    complain("GIT_TOKEN is not used, because a credential is stored already.");
                }
                Ok(None)
            }
            Some(Login::SshKey) => Err("--apply stores only a token; pass an https:// URL with --url, or create the SSH key with the commands that init prints".to_owned().into()),
            Some(Login::Token { rights }) => prompt::token(&format!("Access token for {} that may {rights}: ", self.mirror.url.id())).map(Some),
        }
    }

    fn carry_out(
        &mut self,
        token: Option<&model::Secret<String>>,
        script: &Script,
    ) -> anyhow::Result<Verdict> {
        for (credential, token) in self.setup.credentials.iter().zip(token.into_iter().cycle()) {
            self.create("secrets", &credential.with_token(token))?;
        }
        for grant in &self.setup.grants {
            match grant.list {
                List::Targets => self.add_grant(grant)?,
                List::Appliers => self.offer_grant(grant, script.clone()),
            }
        }
        self.update_keep_live()?;
        self.update_prune_mode()?;
        for object in self.mirror.objects(self.setup.owner.as_ref()) {
            let plural = match object["kind"].as_str().unwrap_or_default() {
                "GitBranch" => "gitbranches".to_owned(),
                kind => kind.to_lowercase() + "s",
            };
            self.create(&plural, &object)?;
        }

        let target = self.wait_until_ready()?;
        if let Some(roots) = self.missing_roots(&target) {
            let Reference { namespace, name } = self.target();
            complain(&format!(
                "Unlike listed above, the existing target does not cover {roots}. Add that to its spec.appliers.roots: kubectl edit gittarget {name} -n {namespace}"
            ));
            return Ok(Verdict::Unconfirmed);
        }
        if target.spec.suspend != Some(true) {
            self.report_keep_live()?;
            complain(&format!(
                "GitTarget {} is running; see {} status",
                self.target(),
                own_name()
            ));
            return Ok(Verdict::Fine);
        }
        if !self.awaits_preview()? {
            complain(&format!(
                "GitTarget {} stays suspended, because somebody else has set spec.suspend.",
                self.target()
            ));
            return Ok(Verdict::Unconfirmed);
        }
        self.review_and_resume()
    }

    fn add_grant(&mut self, grant: &Grant) -> anyhow::Result<()> {
        let Reference { namespace, name } = &grant.holder;
        let path = format!(
            "{}/{name}?fieldManager={FIELD_MANAGER}",
            collection(grant.plural(), namespace).url_path
        );
        let request = http::Request::patch(path)
            .header("content-type", "application/json-patch+json")
            .body(serde_json::to_vec(&grant.patch())?)?;

        let title = format!("{} {}", grant.kind, grant.holder);
        self.cluster
            .request(request)
            .map_err(|error| anyhow!("cannot add a grant to {title}: {error:#}"))?;
        self.note(match grant.list {
            List::Targets => format!("{title} grants access"),
            List::Appliers => format!("{title} allows holds"),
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

    /// Adds `spec.keepLive` to an existing target, or removes it. Only a flag makes the two differ.
    fn update_keep_live(&mut self) -> anyhow::Result<()> {
        let wanted = &self.mirror.target.spec["keepLive"];
        if self
            .existing
            .as_ref()
            .is_some_and(|target| target["spec"]["keepLive"] != *wanted)
        {
            self.patch_target(json!({"keepLive": wanted}))?;
            let verb = if wanted.is_null() {
                "removed from"
            } else {
                "added to"
            };
            self.note(format!("spec.keepLive {verb} GitTarget {}", self.target()));
        }
        Ok(())
    }

    /// Returns the prune mode to go back to, if this run sets `Created`. For an existing target, only a flag does that.
    fn replaced_prune_mode(&self) -> Option<Value> {
        let before = self.existing.as_ref().map_or_else(
            || prune::FALLBACK.into(),
            |target| target["spec"]["prune"]["mode"].clone(),
        );
        let is_wanted = self.mirror.target.spec["prune"]["mode"] == prune::CREATED;
        (is_wanted && before != prune::CREATED).then_some(before)
    }

    fn update_prune_mode(&mut self) -> anyhow::Result<()> {
        if self.existing.is_some() && self.replaced_prune_mode().is_some() {
            self.patch_target(json!({"prune": {"mode": prune::CREATED}}))?;
            self.note(format!(
                "spec.prune.mode of GitTarget {} set to Created",
                self.target()
            ));
        }
        Ok(())
    }

    /// Waits until the next edit is held, and otherwise says what is missing.
    fn report_keep_live(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        while !self.mirror.target.spec["keepLive"].is_null() {
            let target = self.read_target()?;
            let condition = current_condition(&target, "KeepLiveReady");
            if condition.is_some_and(|condition| condition.status == "True") {
                break;
            }
            // The operator may not have seen the grant yet.
            let is_final = condition.is_some_and(|condition| {
                condition.status == "False"
                    && condition.reason != Reason::ApplierNamespaceNotAllowed.as_str()
            });
            if is_final || started.elapsed() > KEEP_LIVE_TIMEOUT {
                let cause = condition.map_or(
                    "the operator ignores spec.keepLive; upgrade it",
                    |condition| &condition.message,
                );
                complain(&format!("Warning: {cause}"));
                break;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn read_target(&self) -> anyhow::Result<GitTarget> {
        let Reference { namespace, name } = self.target();
        let stored =
            self.send(collection("gittargets", &namespace).get(&name, &GetParams::default()))?;
        let Lenient(target) = serde_json::from_value(stored)?;
        Ok(target)
    }

    /// Returns whether this command has created the target, and nobody has resumed or suspended it since.
    fn awaits_preview(&self) -> anyhow::Result<bool> {
        // A decoded target has no field managers.
        let Reference { namespace, name } = self.target();
        let target =
            self.send(collection("gittargets", &namespace).get(&name, &GetParams::default()))?;

        let mut entries = target["metadata"]["managedFields"]
            .as_array()
            .into_iter()
            .flatten();
        let is_own = |entry: &Value| {
            entry["manager"] == FIELD_MANAGER
                && entry["fieldsV1"]["f:spec"].get("f:suspend").is_some()
        };
        Ok(target["spec"]["suspend"] == true && entries.any(is_own))
    }

    fn missing_roots(&self, existing: &GitTarget) -> Option<String> {
        let known = &existing.spec.appliers.as_ref()?.roots;
        let wanted = self.mirror.target.spec["appliers"]["roots"].as_array()?;

        let mut missing = Vec::from_iter(wanted.iter().filter_map(Value::as_str));
        missing.retain(|root| {
            !known
                .iter()
                .any(|pattern| model::wildcard::matches(pattern, root))
        });
        (!missing.is_empty()).then(|| missing.join(", "))
    }

    fn review_and_resume(&mut self) -> anyhow::Result<Verdict> {
        let summary = preview::summary(self.cluster, &self.target())
            .map_err(|error| anyhow!("cannot read the preview: {error:#}"))?;
        complain(&summary);
        if self.mirror.target.spec["appliers"].is_null() {
            complain(
                "While this target is suspended, no other one commits the edits of its folder.",
            );
        }
        if !self.is_confirmed && !prompt::confirm("Start committing? [y/N] ") {
            complain(&format!(
                "GitTarget {} stays suspended. Run the command again to resume it; --yes does not ask.",
                self.target()
            ));
            return Ok(Verdict::Unconfirmed);
        }

        self.patch_target(json!({"suspend": false}))?;
        self.note(format!("GitTarget {} resumed", self.target()));
        self.wait_until_ready()?;
        self.report_keep_live()?;
        complain(&format!(
            "Edits are committed from now on; see {} status",
            own_name()
        ));
        Ok(Verdict::Fine)
    }

    fn create(&mut self, plural: &str, object: &Value) -> anyhow::Result<()> {
        let [namespace, name] =
            ["namespace", "name"].map(|key| object["metadata"][key].as_str().unwrap_or_default());
        let (objects, title) = (
            collection(plural, namespace),
            format!(
                "{} {namespace}/{name}",
                object["kind"].as_str().unwrap_or_default()
            ),
        );
        let params = PostParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PostParams::default()
        };

        match self.send(objects.create(&params, serde_json::to_vec(object)?)) {
            Ok(_) => self.note(format!("{title} created")),
            Err(error) if matches!(error.downcast_ref(), Some(Rejection(status)) if status.code == 409) =>
            {
                let existing = self.send(objects.get(name, &GetParams::default()))?;
                complain(&match &existing::differences(object, &existing)[..] {
                    [] => format!("{title} exists"),
                    missing => format!(
                        "{title} exists, and is left as it is. Edit it to get: {}",
                        missing.join(", ")
                    ),
                });
            }
            Err(error) => return Err(anyhow!("cannot create {title}: {error:#}")),
        }
        Ok(())
    }

    fn wait_until_ready(&mut self) -> anyhow::Result<GitTarget> {
        let (started, mut stalled_since, mut shown) = (Instant::now(), None, String::new());
        loop {
            let target = self.read_target()?;
            let condition = |type_| current_condition(&target, type_);
            let is_true = |condition: Option<&Condition>| {
                condition.is_some_and(|condition| condition.status == "True")
            };
            let ready = condition("Ready");

            // A suspended target is Ready before it can be previewed.
            let is_listed = target.spec.appliers.is_none()
                || condition("AppliersObserved").is_none_or(|observed| observed.status == "False");
            if is_true(ready)
                && is_listed
                && is_true(condition("StreamsRunning"))
                && is_true(condition("GitPathAccepted"))
            {
                return Ok(target);
            }
            if ready.is_some_and(|ready| ready.reason == Reason::HelmNotEnabled.as_str())
                && self.awaits_preview()?
            {
                self.patch_target(json!({"helm": null}))?;
                self.note("spec.helm removed, because the operator lacks helmValues.enabled; edits of a chart's output are not committed".to_owned());
                continue;
            }

            // The CRDs are newer than the operator, which pauses a target with a value that it does not know.
            let mode = target.spec.prune.as_ref().and_then(|prune| prune.mode);
            if ready.is_some_and(|ready| ready.reason == Reason::Unreadable.as_str())
                && mode == Some(PruneMode::Created)
                && let Some(before) = self.replaced_prune_mode()
            {
                self.patch_target(json!({"prune": {"mode": before}}))?;
                self.note("spec.prune.mode: Created taken back, because the operator cannot read it; upgrade the operator, then pass --prune-created".to_owned());
                continue;
            }

            let is_stuck = is_true(condition("Stalled")) || is_login_refused(&target);
            stalled_since = is_stuck.then(|| stalled_since.unwrap_or_else(Instant::now));
            if let Some(ready) =
                ready.filter(|ready| started.elapsed() > STALL_GRACE && ready.message != shown)
            {
                shown.clone_from(&ready.message);
                complain(&format!("Waiting: {shown}"));
            }
            if started.elapsed() > self.timeout
                || stalled_since.is_some_and(|since| since.elapsed() > STALL_GRACE)
            {
                return Err(self.not_ready(&target));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn not_ready(&self, target: &GitTarget) -> anyhow::Error {
        let conditions = target
            .status
            .as_ref()
            .map_or(&[][..], |status| &status.conditions);
        let types = [
            "Ready",
            "GitBranchReady",
            "KubeProviderReady",
            "AppliersObserved",
            "StreamsRunning",
            "GitPathAccepted",
        ];
        let unmet = types.iter().find_map(|type_| {
            conditions
                .iter()
                .find(|condition| condition.type_ == *type_ && condition.status != "True")
        });
        let cause = unmet.map_or(
            "the operator has not reconciled it; check that it runs",
            |condition| &condition.message,
        );

        let mut message = format!("GitTarget {} is not ready: {cause}", self.target());
        if self.setup.owner.is_none() && is_login_refused(target) {
            message += &format!(
                "\nTo enter another token, first delete Secret {}/{}.",
                self.mirror.branch_namespace,
                self.mirror.git_secret()
            );
        }
        anyhow!(message)
    }

    fn target(&self) -> Reference {
        Reference {
            namespace: self.mirror.namespace().to_owned(),
            name: self.mirror.name.clone(),
        }
    }

    fn patch_target(&self, spec: Value) -> anyhow::Result<()> {
        let target = self.target();
        let request = collection("gittargets", &target.namespace).patch(
            &target.name,
            &patch_params(),
            &Patch::Merge(json!({"spec": spec})),
        );
        self.send(request)
            .map(drop)
            .map_err(|error| anyhow!("cannot change GitTarget {target}: {error:#}"))
    }

    fn send(
        &self,
        request: Result<http::Request<Vec<u8>>, kube::core::request::Error>,
    ) -> anyhow::Result<Value> {
        self.cluster.request(request?)
    }

    fn note(&mut self, step: String) {
        complain(&step);
        self.done.push(step);
    }
}

/// Reads the target, if it exists and may be read.
pub(super) fn existing_target(cluster: &Cluster, mirror: &Mirror) -> anyhow::Result<Option<Value>> {
    let request =
        collection("gittargets", mirror.namespace()).get(&mirror.name, &GetParams::default())?;
    match cluster.request(request) {
        Err(error) if matches!(error.downcast_ref(), Some(Rejection(status)) if [403, 404].contains(&status.code)) => {
            Ok(None)
        }
        existing => existing.map(Some),
    }
}

fn current_condition<'a>(target: &'a GitTarget, type_: &str) -> Option<&'a Condition> {
    let mut conditions = target.status.iter().flat_map(|status| &status.conditions);
    conditions.find(|condition| {
        condition.type_ == type_ && condition.observed_generation == target.metadata.generation
    })
}

fn collection(plural: &str, namespace: &str) -> Request {
    Request::new(match plural {
        "secrets" => format!("/api/v1/namespaces/{namespace}/secrets"),
        _ => format!(
            "/apis/{}/{}/namespaces/{namespace}/{plural}",
            crds::GROUP,
            crds::VERSION
        ),
    })
}

fn patch_params() -> PatchParams {
    PatchParams {
        field_manager: Some(FIELD_MANAGER.to_owned()),
        ..PatchParams::default()
    }
}

fn is_login_refused(target: &GitTarget) -> bool {
    let mut conditions = target.status.iter().flat_map(|status| &status.conditions);
    conditions.any(|condition| {
        condition.type_ == "GitBranchReady"
            && ["(HTTP 401)", "(HTTP 403)"]
                .iter()
                .any(|code| condition.message.contains(code))
    })
}
