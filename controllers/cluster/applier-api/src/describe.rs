//! What a Kustomization or an Application says about its applies. Pure.

use std::sync::Arc;

use deployed::Deployment;
use deployed::spec::argocd::Application;
use deployed::spec::flux::Kustomization;
use model::observation::{Attempt, Inventory, Reading};
use model::{Applier, ApplierKind, ApplierOwner};
use serde_json::Value;

use crate::client::{items, text};
use crate::operation::commit_of;
use crate::{argocd, flux, hold};

/// Returns the state of the applier of a deployment.
pub fn reading(applier: &Value, deployment: &Deployment) -> Reading {
    let reading = match deployment.owner {
        ApplierOwner::Flux { .. } => flux_reading(applier),
        _ => argocd_reading(applier, deployment.index),
    };
    Reading {
        is_remote: deployment.remote_cluster.is_some(),
        ..reading
    }
}

/// Returns how an applier's objects name it. `object` is null if it cannot be read.
pub fn mark(applier: &Applier, object: &Value) -> ApplierOwner {
    let Applier {
        namespace, name, ..
    } = applier.clone();
    match applier.kind {
        ApplierKind::Flux => ApplierOwner::Flux { namespace, name },
        ApplierKind::ArgoCd => {
            let mut application = Application::read(object);
            (application.metadata.namespace, application.metadata.name) = (namespace, name);
            application.owner()
        }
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

/// Returns the objects of a Kustomization or a HelmRelease, if it has recorded them.
pub(crate) fn flux_inventory(applier: &Value) -> Option<Inventory> {
    let entries = applier["status"]["inventory"]["entries"].as_array()?;
    let ids = entries.iter().filter_map(|entry| text(&entry["id"]));
    Some(ids.map(|id| id.replace(':', "__")).collect())
}

pub(crate) fn flux_reading(kustomization: &Value) -> Reading {
    let status = &kustomization["status"];
    let is_unknown = |type_: &str| {
        items(&status["conditions"]).any(|it| it["type"] == type_ && it["status"] == "Unknown")
    };
    let ids = flux_inventory(kustomization);

    let spec = Kustomization::read(kustomization).spec;
    let commit = |revision: &Value| text(revision).and_then(commit_of);
    // The revision of a generated artifact is a digest of its content.
    let is_generated = spec.source_ref.kind == "ExternalArtifact";
    let (applied, attempted) = match is_generated {
        true => {
            let applied = commit(&status["lastAppliedOriginRevision"]);
            (
                applied.clone(),
                commit(&status["history"][0]["metadata"]["originRevision"]).or(applied),
            )
        }
        false => (
            commit(&status["lastAppliedRevision"]),
            flux::last_attempted(kustomization),
        ),
    };

    Reading {
        // Health checks begin after the apply and the pruning.
        is_running: is_unknown("Ready") && !is_unknown("Healthy"),
        is_stopped: flux::is_suspended(kustomization),
        force: spec.force,
        lacks_commit: is_generated && applied.is_none(),
        applied,
        attempt: Attempt {
            commits: Vec::from_iter(attempted),
            started_at: None,
        },
        is_new: ids.is_none() && text(&status["lastAppliedRevision"]).is_none(),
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

pub(crate) fn argocd_entry(resource: &Value) -> String {
    let [group, kind, namespace, name] =
        ["group", "kind", "namespace", "name"].map(|key| part(resource, key));
    Inventory::entry(group, kind, namespace, name)
}

fn part<'r>(resource: &'r Value, key: &str) -> &'r str {
    resource[key].as_str().unwrap_or_default()
}

fn argocd_reading(application: &Value, index: Option<usize>) -> Reading {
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
    // The comparison then lists objects that it has not created yet.
    let has_moved = has_new_source(application, index);
    let is_matched =
        status["sync"]["status"] == "Synced" || (is_whole && synced == compared && !has_moved);
    let inventory = status["resources"]
        .as_array()
        .map(|compared| Arc::new(argocd_inventory(compared, state)));
    let last_full_sync = items(&status["history"]).last();
    let is_of_comparison = |sync: &Value| {
        let has_same = |key: &str| sync[key] == status["sync"]["comparedTo"][key];
        revision(sync) == compared && has_same(if index.is_some() { "sources" } else { "source" })
    };
    let has_created_all = is_matched || last_full_sync.is_some_and(is_of_comparison);
    Reading {
        is_running: argocd::is_busy(application),
        is_stopped: hold::is_stopped(ApplierKind::ArgoCd, application),
        force: argocd::is_forced(application),
        applied: compared.filter(|_| is_matched),
        synced_at: text(&state["finishedAt"]).and_then(model::time::parse_timestamp),
        last_full_sync: last_full_sync.and_then(|it| {
            text(&it["deployedAt"])
                .and_then(model::time::parse_timestamp)
                .zip(revision(it))
        }),
        is_new: (commits.is_empty() || has_moved) && !is_matched,
        attempt: Attempt {
            commits,
            started_at: text(&state["startedAt"]).map(str::to_owned),
        },
        created: inventory
            .as_deref()
            .filter(|_| !has_created_all)
            .map(|all| Arc::new(argocd_created(all, status))),
        inventory,
        ..Reading::default()
    }
}

/// A comparison also lists what the API server has rejected, and what no sync has come to.
fn argocd_created(inventory: &Inventory, status: &Value) -> Inventory {
    let state = &status["operationState"];
    let is_dry_run = state["operation"]["sync"]["dryRun"] == true;
    items(&status["resources"])
        .chain(items(&state["syncResult"]["resources"]).filter(|_| !is_dry_run))
        .filter(|resource| resource["status"] == "Synced")
        .map(argocd_entry)
        .filter(|entry| inventory.has_entry(entry))
        .collect()
}

/// The comparison lags behind a sync, so the sync's result counts too.
pub(crate) fn argocd_inventory(compared: &[Value], state: &Value) -> Inventory {
    // A result has the destination's namespace for a cluster-scoped object too. The comparison knows better.
    let type_of = |resource| ["group", "kind"].map(|key| part(resource, key));
    let cluster_scoped = compared
        .iter()
        .filter(|resource| part(resource, "namespace").is_empty());
    let cluster_scoped = std::collections::BTreeSet::from_iter(cluster_scoped.map(type_of));
    let result_entry = |result| match type_of(result) {
        [group, kind] if cluster_scoped.contains(&[group, kind]) => {
            Inventory::entry(group, kind, "", part(result, "name"))
        }
        _ => argocd_entry(result),
    };

    let is_pruned =
        |result: &&Value| result["status"] == "Pruned" || result["status"] == "PruneSkipped";
    let (pruned, synced): (Vec<_>, Vec<_>) =
        items(&state["syncResult"]["resources"]).partition(is_pruned);
    let pruned: std::collections::BTreeSet<_> = pruned.into_iter().map(result_entry).collect();
    let compared = compared
        .iter()
        .filter(|resource| resource["requiresPruning"] != true);
    compared
        .map(argocd_entry)
        .chain(synced.into_iter().map(result_entry))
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
    fn a_cluster_scoped_object_is_in_the_inventory_once() {
        let role = |namespace| json!({"group": "rbac.authorization.k8s.io", "kind": "ClusterRole", "namespace": namespace, "name": "reader"});
        let inventory = argocd_inventory(
            &[role("")],
            &json!({"syncResult": {"resources": [role("shop")]}}),
        );
        assert_eq!(
            Vec::from_iter(inventory.objects()),
            [["rbac.authorization.k8s.io", "ClusterRole", "", "reader"]]
        );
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
    fn a_failed_sync_has_created_only_what_it_has_synced() {
        let resource = |name, status| json!({"name": name, "status": status});
        let compared =
            ["deleted", "later-wave", "rejected"].map(|name| resource(name, "OutOfSync"));
        let results = [
            resource("deleted", "Synced"),
            resource("rejected", "SyncFailed"),
        ];
        let mut application = json!({"status": {
            "sync": {"status": "OutOfSync", "revision": commit("a")},
            "resources": compared,
            "operationState": {"phase": "Failed", "syncResult": {"revision": commit("a"), "resources": results}},
        }});
        let created = |application: &Value| {
            let reading = argocd_reading(application, None);
            let objects = reading.created_objects().unwrap().objects();
            Vec::from_iter(objects.map(|[.., name]| name.to_owned()))
        };
        assert_eq!(created(&application), ["deleted"]);

        application["status"]["history"] = json!([{"revision": commit("a")}]);
        assert_eq!(created(&application), ["deleted", "later-wave", "rejected"]);

        application["status"]["history"][0]["source"] = json!({"path": "earlier"});
        assert_eq!(created(&application), ["deleted"]);

        application["status"]["operationState"]["operation"] = json!({"sync": {"dryRun": true}});
        assert_eq!(created(&application), [""; 0]);
    }

    #[test]
    fn a_generated_artifact_has_only_the_commit_of_its_origin() {
        let mut kustomization = json!({
            "spec": {"sourceRef": {"kind": "ExternalArtifact"}},
            "status": {"lastAppliedRevision": format!("latest@sha256:{}", "c".repeat(64))},
        });
        let reading = flux_reading(&kustomization);
        assert_eq!((reading.applied, reading.lacks_commit), (None, true));

        kustomization["status"]["lastAppliedOriginRevision"] =
            json!(format!("main@sha1:{}", commit("a")));
        let reading = flux_reading(&kustomization);
        assert_eq!(
            (reading.applied, reading.lacks_commit),
            (Some(commit("a")), false)
        );
    }

    #[test]
    fn an_application_outside_the_namespace_of_argo_cd_has_it_in_its_mark() {
        let object = json!({"status": {"controllerNamespace": "argocd"}});
        let instance = |applier: &str| mark(&Applier::parse(applier).unwrap(), &object).to_string();
        assert_eq!(instance("Application/argocd/web"), "Application web");
        assert_eq!(instance("Application/team/web"), "Application team/web");
    }
}
