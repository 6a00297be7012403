//! Tells the finalizers that users set from those that controllers add.
//!
//! In doubt a finalizer is a controller's: restored from Git into a cluster without that controller, it would block the
//! object's deletion.

use serde_json::{Map, Value};

use super::managers::entries;
use crate::capture::controllers::is_listed;

/// Argo CD's finalizer for cascading deletion, which may be followed by `/background` or `/foreground`.
const ARGO_CD_CASCADE: &str = "resources-finalizer.argocd.argoproj.io";

/// Field managers of tools that send only what a user wrote. Browsers are recorded as `Mozilla`.
const USER_TOOLS: [&str; 8] = [
    "kubectl",
    "oc",
    "k9s",
    "helm",
    "kapp",
    "Terraform",
    "HashiCorp",
    "Mozilla",
];
/// Prefixes of more such field managers.
const USER_TOOL_PREFIXES: [&str; 2] = ["kubectl-", "pulumi-kubernetes"];
/// Field managers that apply users' manifests server-side. Their updates are a controller's.
const APPLIERS: [&str; 3] = [
    "kustomize-controller",
    "helm-controller",
    "argocd-controller",
];

/// The field manager of `kubectl apply`.
const CLIENT_SIDE_APPLY: &str = "kubectl-client-side-apply";
/// Metadata that shows a manifest to be a copy of a live object, with whatever controllers had added.
const SERVER_FIELDS: [&str; 3] = ["uid", "resourceVersion", "creationTimestamp"];

/// Returns the finalizers that a user set, in the object's order.
pub(super) fn set_by_users(metadata: &Map<String, Value>) -> Vec<String> {
    let Some(names) = metadata.get("finalizers").and_then(Value::as_array) else {
        return Vec::new();
    };
    // No API server has stored it, so no controller has seen it.
    let is_manifest = !metadata.contains_key("uid") && entries(metadata).next().is_none();
    let applied = last_applied(metadata);
    let is_copy = SERVER_FIELDS.iter().any(|it| !applied[it].is_null());
    let listed = applied["finalizers"].as_array().filter(|_| !is_copy);
    let is_users = |name: &&str| {
        let owners = || entries(metadata).filter(|entry| owns(entry, name));
        let is_shown = listed.is_some_and(|listed| listed.iter().any(|it| it == name))
            || owners().any(|entry| !(is_copy && entry["manager"] == CLIENT_SIDE_APPLY));
        is_manifest
            || name.split('/').next() == Some(ARGO_CD_CASCADE)
            || (is_shown && owners().all(is_user_tool))
    };
    names
        .iter()
        .filter_map(Value::as_str)
        .filter(|name| !is_listed(|it| it.finalizers, name))
        .filter(is_users)
        .map(str::to_owned)
        .collect()
}

/// Returns the metadata of the manifest that was last applied client-side.
fn last_applied(metadata: &Map<String, Value>) -> Value {
    let read = || {
        let annotations = metadata.get("annotations")?;
        let text = annotations["kubectl.kubernetes.io/last-applied-configuration"].as_str()?;
        let manifest: Value = serde_json::from_str(text).ok()?;
        manifest.get("metadata").cloned()
    };
    read().unwrap_or_default()
}

fn is_user_tool(entry: &Value) -> bool {
    let manager = entry["manager"].as_str().unwrap_or_default();
    USER_TOOLS.contains(&manager)
        || USER_TOOL_PREFIXES.iter().any(|it| manager.starts_with(it))
        || (APPLIERS.contains(&manager) && entry["operation"] == "Apply")
}

fn owns(entry: &Value, finalizer: &str) -> bool {
    let managed = &entry["fieldsV1"]["f:metadata"]["f:finalizers"];
    managed
        .get(format!("v:{}", Value::from(finalizer)))
        .is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn is_users(name: &str, mut metadata: Value) -> bool {
        metadata["finalizers"] = json!([name]);
        set_by_users(metadata.as_object().unwrap()) == [name]
    }

    #[test]
    fn the_field_manager_decides_unless_the_name_is_known() {
        let background = "resources-finalizer.argocd.argoproj.io/background";
        for (name, manager, operation, expected) in [
            ("a.b/c", "kubectl-create", "Update", true),
            ("a.b/c", "kubectl", "Apply", true),
            ("a.b/c", "kustomize-controller", "Apply", true),
            ("a.b/c", "kustomize-controller", "Update", false),
            ("a.b/c", "some-operator", "Apply", false),
            (background, "argocd-server", "Update", true),
            ("kubernetes.io/pvc-protection", "kubectl", "Apply", false),
        ] {
            let fields = json!({"f:metadata": {"f:finalizers": {format!("v:\"{name}\""): {}}}});
            let entries = json!([
                {"manager": manager, "operation": operation, "fieldsV1": fields},
                {"manager": "kubectl-edit", "fieldsV1": {"f:metadata": {"f:finalizers": {".": {}}}}},
            ]);
            let metadata = json!({"uid": "u", "managedFields": entries});
            assert_eq!(is_users(name, metadata), expected, "{name} {manager}");
        }
    }

    #[test]
    fn applying_a_copy_of_a_live_object_does_not_make_its_finalizers_a_users() {
        let fields = json!({"f:metadata": {"f:finalizers": {"v:\"a.b/c\"": {}}}});
        for (mut applied, managers, expected) in [
            (json!({}), &["operator"][..], false),
            (json!({}), &["kubectl", "operator"], false),
            (json!({"uid": "u"}), &[], false),
            (json!({"resourceVersion": "1"}), &[CLIENT_SIDE_APPLY], false),
            (json!({"creationTimestamp": "t"}), &[], false),
            (json!({"creationTimestamp": null}), &[], true),
            (json!({"uid": "u"}), &["kubectl-edit"], true),
        ] {
            applied["finalizers"] = json!(["a.b/c"]);
            let text = json!({"metadata": applied}).to_string();
            let entries = managers
                .iter()
                .map(|it| json!({"manager": it, "fieldsV1": fields}));
            let metadata = json!({
                "uid": "u",
                "annotations": {"kubectl.kubernetes.io/last-applied-configuration": text},
                "managedFields": entries.collect::<Value>(),
            });
            assert_eq!(is_users("a.b/c", metadata), expected, "{text} {managers:?}");
        }
    }

    #[test]
    fn without_managed_fields_only_manifests_and_known_names_count() {
        assert!(is_users("a.b/c", json!({})));
        assert!(!is_users("a.b/c", json!({"uid": "u"})));
        assert!(is_users(ARGO_CD_CASCADE, json!({"uid": "u"})));
        let applied = r#"{"metadata": {"finalizers": ["a.b/c"]}}"#;
        let annotations = json!({"kubectl.kubernetes.io/last-applied-configuration": applied});
        let metadata = json!({"uid": "u", "annotations": annotations});
        assert!(is_users("a.b/c", metadata.clone()));
        assert!(!is_users("a.b/d", metadata));
    }
}
