//! The items that the operator reports in conditions: both webhooks, the journals and each target's access to Git.
//!
//! Conditions stay as they are while no operator runs, so they pass only if it answers.

use std::collections::BTreeSet;

use model::Namespace;
use serde_json::Value;

use super::item::{Check, Item, Outcome};
use crate::cluster::{Cluster, code_of};

const VALIDATING: Check = Check("validating webhook");
const MUTATING: Check = Check("mutating webhook");
const JOURNAL: Check = Check("journal");
const GIT: Check = Check("access to Git");

const REASONS: &str = "docs/operations/troubleshooting.md";

pub(super) struct Objects<'a> {
    cluster: &'a Cluster,
    targets: anyhow::Result<Vec<Value>>,
    /// Set if only the targets of this namespace may be listed.
    only_in: Option<Namespace>,
    /// Whether `-n` has chosen the targets.
    has_namespace: bool,
    does_operator_answer: bool,
}

pub(super) struct Condition<'a> {
    pub(super) is_true: bool,
    pub(super) is_false: bool,
    pub(super) reason: &'a str,
    pub(super) message: &'a str,
}

pub(super) fn condition<'a>(object: &'a Value, type_: &str) -> Option<Condition<'a>> {
    let all = object["status"]["conditions"].as_array()?;
    let found = all.iter().find(|it| it["type"] == type_)?;
    Some(Condition {
        is_true: found["status"] == "True",
        is_false: found["status"] == "False",
        reason: text(&found["reason"]),
        message: text(&found["message"]),
    })
}

impl<'a> Objects<'a> {
    pub(super) fn read(
        cluster: &'a Cluster,
        namespace: Option<&Namespace>,
        does_operator_answer: bool,
    ) -> Self {
        let (targets, only_in) = match list(cluster, "gittargets", namespace) {
            Err(error) if namespace.is_none() && code_of(&error) == Some(403) => {
                let own = &cluster.default_namespace;
                (list(cluster, "gittargets", Some(own)), Some(own.clone()))
            }
            listed => (listed, None),
        };
        Self {
            cluster,
            targets,
            only_in,
            has_namespace: namespace.is_some(),
            does_operator_answer,
        }
    }

    pub(super) fn has_targets(&self) -> bool {
        self.targets().next().is_some()
    }

    pub(super) fn has_hub(&self) -> bool {
        self.targets()
            .any(|it| it["spec"]["appliers"]["kubeProviderRef"].is_object())
    }

    fn targets(&self) -> impl Iterator<Item = &Value> {
        self.targets.iter().flatten()
    }

    pub(super) fn items(&self) -> Vec<Item> {
        let mut items = vec![self.validating_webhook()];
        let of_targets = [MUTATING, JOURNAL, GIT];
        match (&self.targets, &self.only_in) {
            (Err(error), _) => items.extend(of_targets.map(|it| it.unread("GitTargets", error))),
            (Ok(_), Some(own)) => items.extend(
                of_targets
                    .map(|it| it.forbidden(&format!("the GitTargets outside of namespace {own}"))),
            ),
            (Ok(none), None) if none.is_empty() && self.has_namespace => {
                items.extend(of_targets.map(|it| {
                    it.with(
                        Outcome::NotChecked,
                        "that namespace has no GitTarget, and one elsewhere may cover it",
                        "leave out -n",
                    )
                }));
            }
            (Ok(none), None) if none.is_empty() => {
                let init = format!(
                    "run {} init --apply in a clone of the repository",
                    crate::commands::own_name()
                );
                items.push(GIT.with(Outcome::Warning, "there is no GitTarget", init));
            }
            (Ok(_), None) => {}
        }

        items.extend(
            self.targets()
                .map(|it| self.mutating_webhook(it).of(title("GitTarget", it))),
        );
        let mut seen = BTreeSet::new();
        for target in self.targets() {
            let branch = self.referenced(target, "gitBranchRef", "gitbranches");
            match &branch {
                Ok(branch) if seen.insert(title("GitBranch", branch)) => {
                    items.push(self.journal(branch).of(title("GitBranch", branch)));
                }
                Ok(_) => {}
                Err(error) => items.push(
                    JOURNAL
                        .unread("its GitBranch", error)
                        .of(title("GitTarget", target)),
                ),
            }
            items.push(
                self.access_to_git(target, branch)
                    .of(title("GitTarget", target)),
            );
        }
        items
    }

    fn validating_webhook(&self) -> Item {
        let providers = match list(self.cluster, "kubeproviders", None) {
            Ok(providers) => providers,
            Err(error) => return VALIDATING.unread("KubeProviders", &error),
        };

        let mut own = providers
            .iter()
            .filter(|it| it["spec"]["secretRef"].is_null());
        match own.find_map(|it| condition(it, "AdmissionReviewsReceived")) {
            None if self.does_operator_answer => VALIDATING.with(
                Outcome::Warning,
                "it is off, so no edit is kept live, and only audit events name authors",
                "set the chart's value attribution.admission.enabled=true",
            ),
            found => self.webhook(VALIDATING, found, "docs/guides/attribution.md"),
        }
    }

    fn mutating_webhook(&self, target: &Value) -> Item {
        match target["spec"]["keepLive"].is_null() {
            true => MUTATING.passed("it is not needed without spec.keepLive"),
            false => self.webhook(MUTATING, condition(target, "KeepLiveReady"), REASONS),
        }
    }

    fn webhook(&self, check: Check, found: Option<Condition<'_>>, page: &str) -> Item {
        match found {
            Some(_) if !self.does_operator_answer => check.failed(
                "it is unreachable, because its reviews go through the APIService",
                "fix the items above",
            ),
            found => self.reported(check, found, &format!("look its reason up in {page}")),
        }
    }

    fn journal(&self, branch: &Value) -> Item {
        let remedy = "follow docs/operations/journal.md";
        let runs =
            self.does_operator_answer && condition(branch, "Ready").is_some_and(|it| it.is_true);
        match condition(branch, "JournalWritten") {
            None if runs => JOURNAL.with(
                Outcome::Warning,
                "it is off, so a restart can lose the edits that are not pushed yet",
                remedy,
            ),
            found => self.reported(JOURNAL, found, remedy),
        }
    }

    /// The GitProvider has the cause if the credential is at fault. A target repeats what its GitBranch says.
    fn access_to_git(&self, target: &Value, branch: anyhow::Result<Value>) -> Item {
        let remedy = format!(
            "if the token is rejected, run {} init --apply --replace-token; otherwise look the reason up in {REASONS}",
            crate::commands::own_name()
        );
        let Ok(branch) = branch else {
            return self.reported(GIT, condition(target, "GitBranchReady"), &remedy);
        };

        let provider = self
            .referenced(&branch, "gitProviderRef", "gitproviders")
            .unwrap_or_default();
        let of_provider = condition(&provider, "Ready").filter(|it| it.is_false);
        let item = self.reported(
            GIT,
            of_provider.or_else(|| condition(&branch, "Ready")),
            &remedy,
        );
        match item.result {
            Outcome::Passed if branch["status"]["readOnly"] == true => GIT.with(
                Outcome::Warning,
                "the credential may read and not push, which suffices for a trial",
                "give it the right to push",
            ),
            Outcome::Passed => GIT.passed(format!(
                "{}, as of the operator's last try, up to five minutes ago",
                item.message
            )),
            _ => item,
        }
    }

    fn reported(&self, check: Check, found: Option<Condition<'_>>, remedy: &str) -> Item {
        match found {
            _ if !self.does_operator_answer => {
                let last = found
                    .filter(|it| it.is_false)
                    .map(|it| format!("; it last said: {}", it.message));
                let message = format!(
                    "only the operator can tell, and it does not answer{}",
                    last.unwrap_or_default()
                );
                check.with(Outcome::NotChecked, message, "fix the items above")
            }
            Some(found) if found.is_true => check.passed(found.message),
            Some(found) if found.is_false => {
                check.failed(format!("{}: {}", found.reason, found.message), remedy)
            }
            _ => check.with(
                Outcome::NotChecked,
                "the operator has not reported it yet",
                "try again in a minute",
            ),
        }
    }

    fn referenced(&self, object: &Value, field: &str, plural: &str) -> anyhow::Result<Value> {
        let reference = &object["spec"][field];
        let namespace = Namespace::new(text(
            reference
                .get("namespace")
                .unwrap_or(&object["metadata"]["namespace"]),
        ))?;
        let name = model::ObjectName::new(text(&reference["name"]))?;
        self.cluster
            .get(&format!("{}/{name}", path(plural, Some(&namespace))))
    }
}

fn list(
    cluster: &Cluster,
    plural: &str,
    namespace: Option<&Namespace>,
) -> anyhow::Result<Vec<Value>> {
    let mut list = cluster.get(&path(plural, namespace))?;
    Ok(serde_json::from_value(list["items"].take())?)
}

fn path(plural: &str, namespace: Option<&Namespace>) -> String {
    let scope = namespace
        .map(|name| format!("namespaces/{name}/"))
        .unwrap_or_default();
    format!("/apis/{}/{}/{scope}{plural}", crds::GROUP, crds::VERSION)
}

fn title(kind: &str, object: &Value) -> String {
    format!(
        "{kind} {}/{}",
        text(&object["metadata"]["namespace"]),
        text(&object["metadata"]["name"])
    )
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
