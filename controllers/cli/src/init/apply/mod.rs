//! `init --apply`: carries out the steps that `init` prints, and the changes that the flags of a later run ask for.

mod secrets;

use anyhow::anyhow;
use crds::GitTarget;
use serde_json::{Value, json};

use super::access::Login;
use super::configuration::Configuration;
use super::dry_run::DryRun;
use super::grants::{Grant, List};
use super::installation::Installation;
use super::script::Script;
use super::setup::Setup;
use super::update::{self, Change};
use super::{Arguments, objects, preview, unmet};
use crate::cluster::Cluster;
use crate::commands::own_name;
use crate::{Exit, Problem, complain, coverage, prompt};

const REQUESTED_AT: &str = "reconcile.configbutler.ai/requestedAt";

/// One run.
pub(super) struct Run<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) cluster: &'a Cluster,
    pub(super) configuration: &'a Configuration,
    pub(super) setup: &'a Setup,
    pub(super) dry_run: Option<&'a DryRun>,
    pub(super) existing: Option<&'a Installation>,
    /// Whether it would change the existing target in a way that no flag has asked for.
    pub(super) has_unrequested_changes: bool,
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
    pub(super) fn run(mut self, mut login: Login, script: &Script) -> Result<Exit, Problem> {
        let changes = self.changes(self.arguments.upgrade);
        self.check_flags(&changes)?;
        self.check_grants(script.clone())?;
        let secrets = self.secrets(&mut login)?;
        if !self.confirm(&changes) {
            complain("Nothing was changed. Run the command again to be asked; --yes does not ask.");
            return Ok(Exit::Unconfirmed);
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
        let needs_no_question =
            !self.has_unrequested_changes && changes.iter().all(Change::is_unasked);
        needs_no_question || self.is_confirmed("Make these changes? [y/N] ")
    }

    fn is_confirmed(&self, question: &str) -> bool {
        self.arguments.yes || prompt::confirm(question)
    }

    fn carry_out(
        &mut self,
        secrets: &Secrets,
        changes: &[Change],
        script: &Script,
    ) -> anyhow::Result<Exit> {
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
            Exit::Unconfirmed
        }))
    }

    fn finish(
        &mut self,
        target: &GitTarget,
        changes: &[Change],
        was_running: bool,
    ) -> anyhow::Result<Exit> {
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
            return Ok(Exit::Fine);
        }
        if !self.awaits_preview()? {
            complain(&format!(
                "GitTarget {at} stays suspended, because somebody else has set spec.suspend."
            ));
            return Ok(Exit::Unconfirmed);
        }
        self.review_and_resume(target, was_running)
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
        let Some((target, dry_run)) = self.read_target().ok().zip(self.dry_run) else {
            return;
        };

        let entries = dry_run.add_to(crate::status::entries_of(&target), self.cluster, &target);
        let lines = coverage::listing(&entries);
        if !lines.is_empty() {
            complain(&String::from_iter(lines.iter().map(|line| {
                format!("\n{}", line.replace(char::is_control, " "))
            })));
        }
    }

    fn review_and_resume(&mut self, target: &GitTarget, was_running: bool) -> anyhow::Result<Exit> {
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
            return Ok(Exit::Fine);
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
            return Ok(Exit::Unconfirmed);
        }

        self.patch_target(json!({"suspend": false}))?;
        self.note(&format!("GitTarget {at} resumed"));
        self.wait_until_ready()?;
        self.report_keep_live()?;
        complain(&format!(
            "Edits are committed from now on; see {} status",
            own_name()
        ));
        Ok(Exit::Fine)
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
