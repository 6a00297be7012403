//! What the product says, to an administrator and to an editor.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::Value;
use testkit::wait;

use super::action::Action;
use super::barrier::Appliers;
use super::cluster::{items, text};
use super::site::Site;
use crate::applications::company::TARGET;

const OUR_EVENTS: &str = "/api/v1/events?fieldSelector=reportingComponent%3Dgitops-reverser";
/// How long a report may take before the editor counts as not told.
const REPORT_DELAY: Duration = Duration::from_secs(30);

/// The output of `kubectl reverser status`.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Status {
    pub(super) is_ready: bool,
    pub(super) in_sync: Option<bool>,
    /// Each `KIND/NAME` with its reason, by namespace.
    pub(super) unwritten: BTreeMap<String, BTreeSet<(String, String)>>,
    /// The objects whose edits are listed as lost because they are not watched, as `RESOURCE [NAMESPACE/]NAME`.
    pub(super) unwatched: BTreeSet<String>,
}

impl Status {
    pub(super) fn when_processed(site: &Site) -> Result<Self> {
        site.read_when_processed(Appliers::AtRest, || Self::read(site))
    }

    pub(super) fn of(&self, action: &Action) -> BTreeSet<(String, String)> {
        self.unwritten.get(action.name).cloned().unwrap_or_default()
    }

    pub(super) fn read(site: &Site) -> Result<Self> {
        wait_for_the_target(site);
        let report: Value = serde_json::from_str(
            &site
                .company
                .run("kubectl-reverser status -o json || test $? = 3")?,
        )?;
        let target = &report["targets"][0];

        let mut unwritten = BTreeMap::<_, BTreeSet<_>>::new();
        for entry in items(&report["applications"])
            .chain([target])
            .flat_map(|row| items(&row["unwritten"]))
        {
            let object = text(&entry["object"]);
            let (kind, key) = object.split_once(' ').unwrap_or_default();
            let (namespace, name) = key.split_once('/').unwrap_or((key, key));
            unwritten
                .entry(namespace.to_owned())
                .or_default()
                .insert((format!("{kind}/{name}"), text(&entry["reason"])));
        }
        let unwatched = items(&target["lostEdits"]).filter(|lost| lost["reason"] == "NotWatched");
        Ok(Self {
            unwatched: unwatched.map(|lost| text(&lost["object"])).collect(),
            is_ready: target["ready"] == true,
            in_sync: target["inSync"].as_bool(),
            unwritten,
        })
    }
}

/// Waits until the GitTarget's status has followed the views, as it does within seconds. Otherwise it is judged as it is.
fn wait_for_the_target(site: &Site) {
    let admin = &site.company.env.admin;
    let _lasting = wait::until_ok("the target's status", wait::GENEROUS, || {
        let refusals = admin.json(&["get", "refusals", "-n", OPERATOR_NAMESPACE])?;
        let about_objects = items(&refusals["items"]).filter(|it| it["status"]["period"].is_null());
        let count = about_objects.count();

        let target = admin.json(&["get", "gittarget", TARGET, "-n", OPERATOR_NAMESPACE])?;
        let status = &target["status"];
        let is_known = |name: &str| {
            items(&status["conditions"]).any(|it| it["type"] == name && it["status"] != "Unknown")
        };
        ensure!(is_known("Ready") && is_known("InSync"));
        ensure!(status["unwritten"]["count"].as_u64().unwrap_or(0) == count as u64);
        Ok(())
    });
}

/// Returns the operator's Warning Events on an object of an action or about it, each as its namespace and message.
pub(super) fn warnings(
    site: &Site,
    action: &Action,
    object: &str,
) -> Result<BTreeSet<(String, String)>> {
    let (_, name) = object.split_once('/').unwrap_or_default();
    let is_about = |event: &&Value| {
        let is_on_it = event["metadata"]["namespace"] == action.name
            && text(&event["involvedObject"]["name"]).starts_with(name);
        let is_on_its_namespace = object == "Namespace/"
            && event["involvedObject"]["kind"] == "Namespace"
            && event["involvedObject"]["name"] == action.name;
        is_on_it
            || is_on_its_namespace
            || text(&event["message"]).contains(&format!(" {}/{name}", action.name))
    };
    let events = site.cluster.list(&format!("{OUR_EVENTS},type%3DWarning"))?;
    Ok(events
        .iter()
        .filter(is_about)
        .map(|event| {
            (
                text(&event["metadata"]["namespace"]),
                text(&event["message"]),
            )
        })
        .collect())
}

/// Describes the GitChanges of an action, to explain a failure.
pub(super) fn changes_of(site: &Site, action: &Action) -> Result<String> {
    let changes = site
        .company
        .env
        .admin
        .json(&["get", "gitchanges", "-n", OPERATOR_NAMESPACE])?;
    let own = items(&changes["items"])
        .filter(|change| change["spec"]["object"]["namespace"] == action.name);
    let results = own.map(|change| {
        text(
            change["status"]
                .get("message")
                .unwrap_or(&change["status"]["state"]),
        )
    });
    Ok(Vec::from_iter(results).join("; "))
}

/// Returns everything that the operator has written or shows.
pub(super) fn all_output(site: &Site) -> Result<String> {
    let env = &site.company.env;
    let parts = [
        site.company.remote.repository.git(&[
            "log",
            "--patch",
            "--committer=GitOps Reverser",
            "main",
        ])?,
        env.admin.run(&[
            "get",
            "gittargets,gitchanges,refusals",
            "-n",
            OPERATOR_NAMESPACE,
            "-o=json",
        ])?,
        // An editor's namespace has copies, which a list of all namespaces leaves out.
        copies(site)?,
        String::from_utf8_lossy(
            &std::fs::read(env.data_folder().join("journals/edit-records")).unwrap_or_default(),
        )
        .into_owned(),
        env.admin.get_raw(OUR_EVENTS)?,
        env.operator()?.log(),
    ];
    Ok(parts.concat())
}

fn copies(site: &Site) -> Result<String> {
    let mut copies = String::new();
    for action in site.actions.iter().filter(|action| action.hidden.is_some()) {
        copies += &site.run(action, None, "kubectl get gitchanges,refusals -o=json")?;
    }
    Ok(copies)
}

/// Returns whether an editor learns of an unwritten change: from what kubectl `printed`, or with her rights.
pub(super) fn is_editor_told(site: &Site, action: &Action, printed: &str) -> Result<bool> {
    // The barrier covers neither the writing of Events nor the search for edits of unwatched kinds.
    let told = wait::until("a report to the editor", REPORT_DELAY, || {
        Some(is_told_now(site, action, printed)).filter(|told| !matches!(told, Ok(false)))
    });
    told.unwrap_or(Ok(false))
}

fn is_told_now(site: &Site, action: &Action, printed: &str) -> Result<bool> {
    // The administrator reads the Events of all namespaces. Those of a cluster-scoped object are in `default`.
    let may_read = |namespace: &str| namespace == action.name || action.is_by_admin();
    let has_event = warnings(site, action, action.effect.object())?
        .iter()
        .any(|(namespace, _)| may_read(namespace));
    // This exit code means that something is not written.
    let status = site.run(
        action,
        Some(&action.editor()),
        "kubectl reverser status || echo exit $?",
    )?;
    let (kind, name) = action.effect.object().split_once('/').unwrap_or_default();
    let is_named =
        |line: &str| line.contains(&kind.to_lowercase()) && line.contains(&format!("/{name}"));
    let is_in_status = status.ends_with("exit 3\n") && status.to_lowercase().lines().any(is_named);
    Ok(printed.contains("Warning: GitOps Reverser") || has_event || is_in_status)
}
