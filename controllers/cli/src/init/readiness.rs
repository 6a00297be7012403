//! Waits for what the operator says about the target of `init --apply`.

use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use crds::GitTarget;
use crds::conditions::Reason;
use crds::decode::Lenient;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use model::Scheme;
use serde_json::{Value, json};

use super::apply::Run;
use super::configuration::Reference;
use super::installation::referenced;
use super::objects::{self, FIELD_MANAGER, items};
use crate::complain;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a target may be stalled before that counts as its result. Its references may be new too.
const STALL_GRACE: Duration = Duration::from_secs(10);
/// How long the operator gets to check whether it can keep edits live.
const KEEP_LIVE_TIMEOUT: Duration = Duration::from_secs(15);

impl Run<'_> {
    pub(super) fn wait_until_ready(&mut self) -> anyhow::Result<GitTarget> {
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
                self.note("spec.helm removed, because the operator lacks helmValues.enabled; edits of a chart's output are not committed");
                continue;
            }

            let is_stuck = is_true(condition("Stalled")) || self.is_access_refused(&target)?;
            stalled_since = is_stuck.then(|| stalled_since.unwrap_or_else(Instant::now));
            if let Some(ready) =
                ready.filter(|ready| started.elapsed() > STALL_GRACE && ready.message != shown)
            {
                shown.clone_from(&ready.message);
                complain(&format!("Waiting: {shown}"));
            }
            if started.elapsed() > self.arguments.timeout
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

        let mut message = format!(
            "GitTarget {} is not ready: {cause}",
            self.configuration.reference()
        );
        if self.is_access_refused(target).unwrap_or(false)
            && self.configuration.url.scheme() != Scheme::Ssh
        {
            message +=
                "\nTo enter another token, pass --replace-token; for a private CA, pass --ca-file.";
        }
        anyhow!(message)
    }

    /// Waits until the next edit is held, and otherwise says what is missing.
    pub(super) fn report_keep_live(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        while !self.configuration.target.spec["keepLive"].is_null() {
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

    /// Waits until the accepted edits are in Git, since a suspension would drop them.
    pub(super) fn wait_until_pushed(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        // The status follows an edit by a moment.
        std::thread::sleep(4 * POLL_INTERVAL);
        while let Some(count @ 1..) = self
            .read_target()?
            .status
            .and_then(|status| status.pending_writes)
        {
            if started.elapsed() > self.arguments.timeout {
                return Err(anyhow!(
                    "{count} edit(s) are not pushed yet, and the preview would drop them; see {} status",
                    crate::commands::own_name()
                ));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Waits until a changed rule's watches run, so that the preview has its objects. The target's status does not tell.
    pub(super) fn wait_for_rule(&self, at: &Reference) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            let rule = objects::get(self.cluster, "WatchRule", at)?.unwrap_or_default();
            let is_running = |it: &Value| {
                it["type"] == "StreamsRunning"
                    && it["status"] == "True"
                    && it["observedGeneration"] == rule["metadata"]["generation"]
            };
            if items(&rule["status"]["conditions"]).iter().any(is_running) {
                return Ok(());
            }
            if started.elapsed() > self.arguments.timeout {
                return Err(anyhow!(
                    "the watches of WatchRule {at} do not run; see its conditions"
                ));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns whether the credential is still unable to push, after the time in which a new one is noticed.
    pub(super) fn stays_read_only(&self, target: &GitTarget) -> anyhow::Result<bool> {
        let started = Instant::now();
        while self
            .read_branch(target)?
            .is_some_and(|branch| branch["status"]["readOnly"] == true)
        {
            let patience = if self.configuration.url.scheme() == Scheme::Ssh {
                self.arguments.timeout
            } else {
                STALL_GRACE
            };
            if started.elapsed() > patience {
                return Ok(true);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(false)
    }

    /// Returns whether the operator fails to read the repository or to open a push session. A new deploy key takes a while.
    fn is_access_refused(&self, target: &GitTarget) -> anyhow::Result<bool> {
        let is_ready =
            current_condition(target, "GitBranchReady").is_none_or(|ready| ready.status == "True");
        if is_ready || self.configuration.url.scheme() == Scheme::Ssh {
            return Ok(false);
        }
        let Some(branch) = self.read_branch(target)? else {
            return Ok(false);
        };
        let provider = objects::get(
            self.cluster,
            "GitProvider",
            &referenced(&branch, "gitProviderRef"),
        )?;

        let failure = |object: &Value| {
            let ready = items(&object["status"]["conditions"])
                .iter()
                .find(|it| it["type"] == "Ready" && it["status"] == "False");
            ready.and_then(|ready| Reason::from_word(ready["reason"].as_str()?))
        };
        let has_provider_failed = provider
            .as_ref()
            .and_then(failure)
            .is_some_and(|reason| reason != Reason::Progressing);
        Ok(has_provider_failed || failure(&branch) == Some(Reason::PushSessionFailed))
    }

    fn read_branch(&self, target: &GitTarget) -> anyhow::Result<Option<Value>> {
        let named = &target.spec.git_branch_ref;
        let at = Reference {
            namespace: named
                .namespace_or(self.configuration.namespace())
                .to_owned(),
            name: named.name.clone(),
        };
        objects::get(self.cluster, "GitBranch", &at)
    }

    fn read_stored_target(&self) -> anyhow::Result<Value> {
        let at = self.configuration.reference();
        objects::get(self.cluster, "GitTarget", &at)?
            .with_context(|| format!("cannot read GitTarget {at}"))
    }

    pub(super) fn read_target(&self) -> anyhow::Result<GitTarget> {
        let Lenient(target) = serde_json::from_value(self.read_stored_target()?)?;
        Ok(target)
    }

    /// Returns whether this command has suspended the target, and nobody has resumed or suspended it since.
    pub(super) fn awaits_preview(&self) -> anyhow::Result<bool> {
        // A decoded target has no field managers.
        let target = self.read_stored_target()?;
        let is_own = |entry: &Value| {
            entry["manager"] == FIELD_MANAGER
                && entry["fieldsV1"]["f:spec"].get("f:suspend").is_some()
        };
        Ok(target["spec"]["suspend"] == true
            && items(&target["metadata"]["managedFields"])
                .iter()
                .any(is_own))
    }
}

fn current_condition<'a>(target: &'a GitTarget, type_: &str) -> Option<&'a Condition> {
    let mut conditions = target.status.iter().flat_map(|status| &status.conditions);
    conditions.find(|condition| {
        condition.type_ == type_ && condition.observed_generation == target.metadata.generation
    })
}
