//! What a Kustomization or an Application says about its build and its applies. Pure.

use std::sync::Arc;

use manifests::kustomize::AppliedPath;
use model::applier::{ApplierBuild, image_name};
use model::observation::{Attempt, Inventory, Reading};
use model::{Applier, ApplierKind, ApplierOwner};
use serde_json::Value;

use crate::client::{items, text};
use crate::operation::commit_of;
use crate::source::Source;
use crate::{argocd, flux, hold};

/// One path that an applier builds.
#[derive(Debug, Clone, PartialEq)]
pub struct Build {
    /// `None` unless it reads a Git repository. The branch `HEAD` is the default one; a pinned source has its tag or commit there.
    pub source: Option<Source>,
    pub path: AppliedPath,
    /// The index among an Application's `spec.sources`.
    pub index: Option<usize>,
    /// The names in the applier's own `images` and `replicas`.
    images: Vec<String>,
    replicas: Vec<String>,
}

impl Build {
    /// Returns `None` if the path leaves the repository.
    pub fn for_planner(&self, owner: &ApplierOwner) -> Option<ApplierBuild> {
        Some(ApplierBuild {
            owner: owner.clone(),
            path: self.path.folder()?,
            is_recursive: self.path.is_recursive,
            images: self.images.clone(),
            replicas: self.replicas.clone(),
        })
    }
}

/// Returns the names in a list of Flux's entries, or of Argo CD's `[NAME=]IMAGE`.
fn names(list: &Value) -> Vec<String> {
    let names = items(list).flat_map(|entry| [entry, &entry["name"], &entry["newName"]]);
    let names = names.filter_map(text).flat_map(|name| name.split('='));
    names.map(|name| image_name(name).to_owned()).collect()
}

fn strings(list: &Value) -> Vec<String> {
    items(list).filter_map(text).map(str::to_owned).collect()
}

fn has_any(object: &Value, keys: &[&str]) -> bool {
    keys.iter()
        .any(|key| !object[key].is_null() && object[key] != Value::Array(Vec::new()))
}

/// `repository` is its GitRepository, or null.
pub fn flux_build(kustomization: &Value, source: Option<Source>, repository: &Value) -> Build {
    let spec = &kustomization["spec"];
    Build {
        source: source.or_else(|| flux::pinned_source(repository)),
        images: names(&spec["images"]),
        replicas: Vec::new(),
        path: AppliedPath {
            path: text(&spec["path"]).unwrap_or_default().to_owned(),
            is_recursive: true,
            components: strings(&spec["components"]),
            reads_sourceignore: true,
            excluded: text(&repository["spec"]["ignore"])
                .unwrap_or_default()
                .to_owned(),
        },
        index: None,
    }
}

pub(crate) fn argocd_branch(revision: &Value) -> &str {
    let revision = text(revision).unwrap_or("HEAD");
    revision.strip_prefix("refs/heads/").unwrap_or(revision)
}

pub fn argocd_builds(application: &Value) -> Vec<Build> {
    let spec = &application["spec"];
    let build = |source: &Value, url: &Value, revision: &Value, index| {
        let branch = argocd_branch(revision);
        let path = AppliedPath {
            path: text(&source["path"]).unwrap_or_default().to_owned(),
            is_recursive: source["directory"]["recurse"] == true,
            components: strings(&source["kustomize"]["components"]),
            ..AppliedPath::default()
        };
        let prefix = path
            .folder()
            .and_then(|it| Some(format!("/{}", it.as_repo_path()?)))
            .unwrap_or_default();
        let globs = text(&source["directory"]["exclude"])
            .into_iter()
            .flat_map(|it| it.trim_matches(['{', '}']).split(','));
        let excluded: Vec<_> = globs
            .map(|glob| format!("{prefix}/{}", glob.trim()))
            .collect();
        let path = AppliedPath {
            excluded: excluded.join("\n"),
            ..path
        };
        // A chart has no path, and neither has a source that only lends its files to another.
        let has_path = text(&source["chart"]).is_none()
            && (text(&source["ref"]).is_none() || !path.path.is_empty());
        let kustomize = &source["kustomize"];
        let source = text(url)
            .filter(|_| has_path)
            .map(|url| Source::new(url, branch));
        Build {
            source,
            path,
            index,
            images: names(&kustomize["images"]),
            replicas: names(&kustomize["replicas"]),
        }
    };
    let plain =
        |source: &Value, index| build(source, &source["repoURL"], &source["targetRevision"], index);
    let hydrator = &spec["sourceHydrator"];
    if !hydrator.is_null() {
        let synced = &hydrator["syncSource"];
        vec![build(
            synced,
            &hydrator["drySource"]["repoURL"],
            &synced["targetBranch"],
            None,
        )]
    } else if items(&spec["sources"]).next().is_some() {
        items(&spec["sources"])
            .enumerate()
            .map(|(index, source)| plain(source, Some(index)))
            .collect()
    } else {
        vec![plain(&spec["source"], None)]
    }
}

/// Returns the mark of an applier's objects. Only an Application in Argo CD's own namespace is tracked by its name
/// alone.
pub fn mark(applier: &Applier, object: &Value) -> ApplierOwner {
    let Applier {
        namespace, name, ..
    } = applier.clone();
    match applier.kind {
        ApplierKind::Flux => ApplierOwner::Flux { namespace, name },
        ApplierKind::ArgoCd => ApplierOwner::ArgoCd {
            instance: match text(&object["status"]["controllerNamespace"]) {
                Some(own) if own != namespace => format!("{namespace}_{name}"),
                _ => name,
            },
        },
    }
}

pub fn is_terminating(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

/// Returns whether Argo CD finds neither a branch nor a tag of the name that an Application follows.
pub fn lacks_revision(applier: &Value) -> bool {
    let mut errors =
        items(&applier["status"]["conditions"]).filter(|it| it["type"] == "ComparisonError");
    errors.any(|it| text(&it["message"]).is_some_and(|it| it.contains("to a commit SHA")))
}

pub fn substitutes(applier: &Value) -> bool {
    !applier["spec"]["postBuild"].is_null()
}

/// Returns whether an applier fails to build or apply; `None` while it has no new result. Health does not count.
pub fn is_failing(kind: ApplierKind, applier: &Value) -> Option<bool> {
    let status = &applier["status"];
    let condition = |type_: &str| items(&status["conditions"]).find(|it| it["type"] == type_);
    if kind == ApplierKind::Flux {
        let ready = condition("Ready")?;
        let is_final = ready["status"] != "Unknown" && ready["reason"] != "DependencyNotReady";
        return is_final
            .then(|| ready["status"] == "False" && ready["reason"] != "HealthCheckFailed");
    }
    if condition("ComparisonError")
        .or(condition("InvalidSpecError"))
        .is_some()
    {
        return Some(true);
    }
    let (compared, state) = (&status["sync"], &status["operationState"]);
    let is_current = ["revision", "revisions"]
        .iter()
        .all(|key| state["syncResult"][key] == compared[key]);
    match text(&state["phase"]) {
        _ if compared["status"] == "Synced" => Some(false),
        _ if condition("SyncError").is_some() => Some(true),
        None | Some("Succeeded") => Some(false),
        Some("Failed" | "Error") => is_current.then_some(true),
        Some(_) => (state["retryCount"].as_u64() > Some(0)).then_some(true),
    }
}

pub fn flux_reading(kustomization: &Value) -> Reading {
    let status = &kustomization["status"];
    let is_unknown = |type_: &str| {
        items(&status["conditions"]).any(|it| it["type"] == type_ && it["status"] == "Unknown")
    };
    let entries = status["inventory"]["entries"].as_array();
    let ids = entries.map(|entries| {
        entries
            .iter()
            .filter_map(|entry| Some(text(&entry["id"])?.replace(':', "__")))
            .collect()
    });
    Reading {
        // Health checks begin after the apply and the pruning.
        is_running: is_unknown("Ready") && !is_unknown("Healthy"),
        is_stopped: flux::is_suspended(kustomization),
        force: kustomization["spec"]["force"] == true,
        applied: text(&status["lastAppliedRevision"]).and_then(commit_of),
        attempt: Attempt {
            commits: Vec::from_iter(flux::last_attempted(kustomization)),
            started_at: None,
        },
        is_new: ids.is_none() && text(&status["lastAppliedRevision"]).is_none(),
        may_drop_fields: has_any(&kustomization["spec"], &["patches", "components"]),
        inventory: ids.map(Arc::new),
        is_incomplete: items(&status["conditions"]).any(|it| {
            it["type"] == "Ready"
                && it["status"] == "False"
                && it["reason"] != "HealthCheckFailed"
                && it["reason"] != "PruneFailed"
        }),
        ..Reading::default()
    }
}

/// Returns whether the last successful sync read another path, or had options that may have left out an object that is
/// out of sync now. Options that render the same start no sync, so they differ for good.
fn has_new_source(application: &Value, index: Option<usize>) -> bool {
    let status = &application["status"];
    let source = |of: &Value| {
        let source = index.map_or(&of["source"], |index| &of["sources"][index]);
        let mut source = source.as_object()?.clone();
        source.remove("targetRevision");
        Some(source)
    };
    // The spec may spell out defaults that the status omits.
    let (wanted, compared) = (
        source(&application["spec"]),
        source(&status["sync"]["comparedTo"]),
    );
    let state = &status["operationState"];
    // The history lacks partial syncs, such as those of self-healing.
    let synced = match items(&status["history"]).last() {
        Some(succeeded) if state["phase"] != "Succeeded" => succeeded,
        _ => &state["syncResult"],
    };
    let created: std::collections::BTreeSet<_> = items(&state["syncResult"]["resources"])
        .filter(|result| result["status"] == "Synced")
        .map(argocd_entry)
        .collect();
    let is_uncreated =
        |it: &Value| it["status"] == "OutOfSync" && !created.contains(&argocd_entry(it));
    source(synced).is_some_and(|synced| {
        synced.get("path") != wanted.as_ref().and_then(|it| it.get("path"))
            || (compared.is_some_and(|it| it != synced)
                && items(&status["resources"]).any(is_uncreated))
    })
}

fn argocd_entry(resource: &Value) -> String {
    let part = |key: &str| resource[key].as_str().unwrap_or_default();
    Inventory::entry(part("group"), part("kind"), part("namespace"), part("name"))
}

pub fn argocd_reading(application: &Value, index: Option<usize>) -> Reading {
    let (status, state) = (
        &application["status"],
        &application["status"]["operationState"],
    );
    let revision = |of: &Value| {
        text(index.map_or(&of["revision"], |index| &of["revisions"][index])).and_then(commit_of)
    };
    let (compared, synced) = (revision(&status["sync"]), revision(&state["syncResult"]));
    let mut commits = Vec::from_iter(
        revision(&application["operation"]["sync"])
            .into_iter()
            .chain(synced.clone()),
    );
    commits.dedup();
    let is_whole = matches!(
        argocd::outcome(application, false),
        crate::operation::Outcome::Applied(_)
    );
    let spec = &application["spec"];
    let source = index.map_or(&spec["source"], |index| &spec["sources"][index]);
    // The comparison then lists objects that it has not created yet.
    let has_moved = has_new_source(application, index);
    let is_matched =
        status["sync"]["status"] == "Synced" || (is_whole && synced == compared && !has_moved);
    Reading {
        is_running: argocd::is_busy(application),
        is_stopped: hold::is_stopped(ApplierKind::ArgoCd, application),
        force: argocd::is_forced(application),
        applied: compared.filter(|_| is_matched),
        synced_at: text(&state["finishedAt"]).and_then(model::time::parse_timestamp),
        last_full_sync: items(&status["history"]).last().and_then(|it| {
            text(&it["deployedAt"])
                .and_then(model::time::parse_timestamp)
                .zip(revision(it))
        }),
        is_new: (commits.is_empty() || has_moved) && !is_matched,
        may_drop_fields: has_any(spec, &["ignoreDifferences"])
            || has_any(source, &["plugin", "helm"])
            || has_any(&source["kustomize"], &["patches", "components"]),
        attempt: Attempt {
            commits,
            started_at: text(&state["startedAt"]).map(str::to_owned),
        },
        inventory: status["resources"]
            .as_array()
            .map(|compared| Arc::new(argocd_inventory(compared, state))),
        ..Reading::default()
    }
}

/// The comparison lags behind a sync, so the sync's result counts too.
fn argocd_inventory(compared: &[Value], state: &Value) -> Inventory {
    let is_pruned =
        |result: &&Value| result["status"] == "Pruned" || result["status"] == "PruneSkipped";
    let (pruned, synced): (Vec<_>, Vec<_>) =
        items(&state["syncResult"]["resources"]).partition(is_pruned);
    let pruned: std::collections::BTreeSet<_> = pruned.into_iter().map(argocd_entry).collect();
    let compared = compared
        .iter()
        .filter(|resource| resource["requiresPruning"] != true);
    compared
        .chain(synced)
        .map(argocd_entry)
        .filter(|entry| !pruned.contains(entry))
        .collect()
}

#[cfg(test)]
mod tests {
    use model::{CommitId, Namespace, ObjectName, ResourceId, TypeId};
    use serde_json::json;

    use super::*;

    fn commit(digit: &str) -> CommitId {
        CommitId::new(digit.repeat(40)).unwrap()
    }

    fn has(reading: &Reading, name: &str) -> bool {
        let id = ResourceId {
            type_id: TypeId::new("rbac.authorization.k8s.io", "roles"),
            namespace: Namespace::new("shop").ok(),
            name: ObjectName::new(name).unwrap(),
        };
        reading.inventory.as_ref().unwrap().contains(&id, "Role")
    }

    #[test]
    fn a_failure_begins_and_ends_only_with_a_result() {
        for (status, reason, expected) in [
            ("False", "BuildFailed", Some(true)),
            ("Unknown", "Progressing", None),
            ("False", "DependencyNotReady", None),
            ("False", "HealthCheckFailed", Some(false)),
            ("True", "ReconciliationSucceeded", Some(false)),
        ] {
            let ready = json!({"type": "Ready", "status": status, "reason": reason});
            let object = json!({"status": {"conditions": [ready]}});
            assert_eq!(is_failing(ApplierKind::Flux, &object), expected, "{reason}");
        }
        let failed = json!({"phase": "Failed"});
        for (status, expected) in [
            (
                json!({"conditions": [{"type": "ComparisonError"}]}),
                Some(true),
            ),
            (json!({"operationState": failed}), Some(true)),
            (
                json!({"operationState": {"phase": "Running", "retryCount": 1}}),
                Some(true),
            ),
            (json!({"operationState": {"phase": "Running"}}), None),
            (
                json!({"operationState": failed, "sync": {"revision": "newer"}}),
                None,
            ),
            (
                json!({"operationState": failed, "sync": {"status": "Synced"}}),
                Some(false),
            ),
        ] {
            let object = json!({"status": status});
            assert_eq!(
                is_failing(ApplierKind::ArgoCd, &object),
                expected,
                "{status}"
            );
        }
    }

    #[test]
    fn a_kustomization_has_finished_applying_when_it_checks_health() {
        let mut kustomization = json!({"status": {
            "lastAttemptedRevision": format!("main@sha1:{}", commit("b")),
            "conditions": [{"type": "Ready", "status": "Unknown"}, {}],
            "inventory": {"entries": [{"id": "shop_a__b_rbac.authorization.k8s.io_Role"}]},
        }});
        assert!(flux_reading(&kustomization).is_running);
        kustomization["status"]["conditions"][1] = json!({"type": "Healthy", "status": "Unknown"});
        let reading = flux_reading(&kustomization);
        assert!(!reading.is_running && has(&reading, "a:b") && !has(&reading, "a"));
        assert_eq!(
            (reading.applied, reading.attempt.commits),
            (None, vec![commit("b")])
        );
    }

    #[test]
    fn an_application_that_was_rolled_back_matches_no_commit() {
        let role = |name: &str, status: &str| json!({"group": "rbac.authorization.k8s.io", "kind": "Role", "namespace": "shop", "name": name, "status": status});
        let mut application = json!({"status": {
            "sync": {"status": "OutOfSync", "revisions": ["1.0", commit("b")]},
            "resources": [role("kept", "Synced"), role("pruned", "Synced")],
            "operationState": {"phase": "Succeeded", "syncResult": {
                "revisions": ["1.0", commit("a")], "resources": [role("pruned", "Pruned"), role("new", "Synced")],
            }},
        }});
        let reading = argocd_reading(&application, Some(1));
        assert_eq!(
            ["kept", "new", "pruned"].map(|name| has(&reading, name)),
            [true, true, false]
        );
        assert_eq!(
            (reading.applied, reading.attempt.commits),
            (None, vec![commit("a")])
        );
        application["status"]["sync"]["status"] = json!("Synced");
        assert_eq!(
            argocd_reading(&application, Some(1)).applied,
            Some(commit("b"))
        );
    }

    #[test]
    fn an_application_that_has_not_synced_its_current_source_has_applied_nothing() {
        let (current, moved) = (json!({"path": "apps"}), json!({"path": "other"}));
        let narrower = json!({"path": "apps", "directory": {"include": "a.yaml"}});
        for (succeeded, last, phase, missing, expected) in [
            (&current, &current, "Succeeded", "b", false),
            (&moved, &moved, "Succeeded", "a", true),
            (&moved, &current, "Failed", "b", true),
            (&moved, &current, "Succeeded", "b", false),
            (&narrower, &narrower, "Succeeded", "b", true),
            (&narrower, &narrower, "Succeeded", "a", false),
        ] {
            let created = json!([{"name": "a", "status": "Synced"}]);
            let result = json!({"revision": commit("a"), "source": last, "resources": created});
            let application = json!({"spec": {"source": current}, "status": {
                "sync": {"status": "OutOfSync", "revision": commit("a"), "comparedTo": {"source": current}},
                "operationState": {"phase": phase, "syncResult": result},
                "history": [{"source": succeeded}],
                "resources": [{"name": missing, "status": "OutOfSync"}],
            }});
            assert_eq!(
                argocd_reading(&application, None).is_new,
                expected,
                "{application}"
            );
        }
    }

    #[test]
    fn only_sources_with_a_path_are_builds_of_a_branch() {
        let sources = json!([
            {"repoURL": "u", "chart": "web"}, {"repoURL": "u", "ref": "values"},
            {"repoURL": "u", "path": "apps"}, {"repoURL": "u", "path": "apps", "targetRevision": "refs/heads/main"},
        ]);
        let builds = argocd_builds(&json!({"spec": {"sources": sources}}));
        let branches: Vec<_> = builds
            .iter()
            .map(|it| Some(it.source.as_ref()?.branch.as_str()))
            .collect();
        assert_eq!(branches, [None, None, Some("HEAD"), Some("main")]);
    }

    #[test]
    fn a_build_has_the_names_that_the_applier_overrides() {
        let kustomize = json!({"images": ["web:1", "db=host/db@sha256:ab"], "replicas": [{"name": "web", "count": 2}]});
        let build = argocd_builds(&json!({"spec": {"source": {"kustomize": kustomize}}})).remove(0);
        assert_eq!(build.images, ["web", "db", "host/db"]);
        assert_eq!(build.replicas, ["web"]);
        let spec = json!({"spec": {"images": [{"name": "db", "newName": "host/db"}]}});
        assert_eq!(
            flux_build(&spec, None, &Value::Null).images,
            ["db", "host/db"]
        );
    }

    #[test]
    fn tags_and_commits_pin_a_source_and_other_refs_do_not() {
        for (git_ref, expected) in [
            (json!({"branch": "main", "tag": "v1"}), true),
            (json!({"semver": "1.x"}), true),
            (json!({"commit": commit("a")}), true),
            (json!({"name": "refs/pull/1/head"}), false),
        ] {
            let build = flux_build(
                &Value::Null,
                None,
                &json!({"spec": {"url": "u", "ref": git_ref}}),
            );
            assert_eq!(
                build.source.unwrap().is_pinned(),
                Some(expected),
                "{git_ref}"
            );
        }
        assert_eq!(Source::new("u", "v1").is_pinned(), None);
    }

    #[test]
    fn an_application_outside_the_namespace_of_argo_cd_has_it_in_its_mark() {
        let object = json!({"status": {"controllerNamespace": "argocd"}});
        let instance = |applier: &str| mark(&Applier::parse(applier).unwrap(), &object).to_string();
        assert_eq!(instance("Application/argocd/web"), "Application web");
        assert_eq!(instance("Application/team/web"), "Application team/web");
    }
}
