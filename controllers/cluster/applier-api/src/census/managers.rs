//! What the field managers of an applier show about who has set its spec. Pure.

use serde_json::Value;

use crate::client::{items, text};

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// What the UI of Argo CD and `argocd app set` change.
const OVERRIDABLE: [&[&str]; 7] = [
    &["source", "helm", "parameters"],
    &["source", "helm", "values"],
    &["source", "helm", "valuesObject"],
    &["source", "kustomize", "images"],
    &["source", "kustomize", "replicas"],
    &["source", "targetRevision"],
    &["sources"],
];

/// Whoever changes a value takes it from its field manager.
pub(super) fn has_applied_source(object: &Value) -> bool {
    let entries = Vec::from_iter(items(&object["metadata"]["managedFields"]).filter(is_controller));
    let fields: [&[&str]; 13] = [
        &["path"],
        &["targetNamespace"],
        &["components"],
        &["destination", "namespace"],
        &["source", "kustomize", "namespace"],
        &["source", "kustomize", "components"],
        &["sourceRef", "namespace"],
        &["sourceRef", "name"],
        &["source", "path"],
        &["source", "repoURL"],
        &["source", "helm", "valueFiles"],
        &["source", "targetRevision"],
        &["sources"],
    ];
    fields
        .iter()
        .all(|keys| setting(object, keys).is_null() || entries.iter().any(|it| manages(it, keys)))
}

/// Returns the first setting of an Application that a person has changed since its document was applied.
pub(super) fn overridden_setting(object: &Value) -> Option<String> {
    let (of_controllers, of_people): (Vec<_>, Vec<_>) =
        items(&object["metadata"]["managedFields"]).partition(is_controller);
    let applied = text(&object["metadata"]["annotations"][LAST_APPLIED]);
    let applied = applied.and_then(|it| serde_json::from_str::<Value>(it).ok());
    // Without either, it was made by hand.
    let has_document =
        applied.is_some() || of_controllers.iter().any(|it| manages(it, &["project"]));

    let is_overridden = |keys: &&[&str]| {
        let live = setting(object, keys);
        match applied.as_ref().map(|it| setting(it, keys)) {
            // Nobody manages what is removed.
            Some(applied) if live.is_null() => !is_empty(applied),
            // A person stays the manager of a value that the document gets later.
            Some(applied) => applied != live && of_people.iter().any(|it| manages(it, keys)),
            None => {
                let shared = Vec::from_iter(of_controllers.iter().map(|it| managed(it, keys)));
                of_people
                    .iter()
                    .any(|it| has_own_value(managed(it, keys), &shared))
            }
        }
    };
    let keys = OVERRIDABLE
        .into_iter()
        .find(is_overridden)
        .filter(|_| has_document)?;
    Some(format!("spec.{}", keys.join(".")))
}

fn is_controller(entry: &&Value) -> bool {
    let manager = text(&entry["manager"]).unwrap_or_default();
    matches!(manager, "kustomize-controller" | "flux-operator")
        || (manager.starts_with("argocd") && manager != "argocd-server")
}

fn setting<'a>(object: &'a Value, keys: &[&str]) -> &'a Value {
    keys.iter().fold(&object["spec"], |value, key| &value[key])
}

/// Argo CD leaves such values out whenever it writes an Application.
fn is_empty(value: &Value) -> bool {
    value.is_null()
        || value == ""
        || value.as_array().is_some_and(Vec::is_empty)
        || value.as_object().is_some_and(serde_json::Map::is_empty)
}

fn manages(entry: &Value, keys: &[&str]) -> bool {
    !managed(entry, keys).is_null()
}

/// Returns the part of a manager's field set below a setting.
fn managed<'a>(entry: &'a Value, keys: &[&str]) -> &'a Value {
    keys.iter().fold(&entry["fieldsV1"]["f:spec"], |set, key| {
        &set[format!("f:{key}")]
    })
}

/// Returns whether a field set has a member that none of the others has.
fn has_own_value(set: &Value, others: &[&Value]) -> bool {
    let mut members = set
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(name, _)| *name != ".");
    !set.is_null()
        && (others.iter().all(|it| it.is_null())
            || members.any(|(name, below)| {
                has_own_value(below, &Vec::from_iter(others.iter().map(|it| &it[name])))
            }))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_override_ends_when_the_document_has_it() {
        let spec =
            |revision: &str| json!({"project": "default", "source": {"targetRevision": revision}});
        let of_ui = json!({"manager": "argocd-server", "fieldsV1": {"f:spec": {"f:source": {"f:targetRevision": {}}}}});
        let overridden = |applied: Option<&str>| {
            let applied = applied.map(|it| json!({"spec": spec(it)}).to_string());
            overridden_setting(
                &json!({"metadata": {"managedFields": [of_ui], "annotations": {LAST_APPLIED: applied}}, "spec": spec("fix")}),
            )
        };

        assert_eq!(
            overridden(Some("main")).unwrap(),
            "spec.source.targetRevision"
        );
        assert_eq!(overridden(Some("fix")), None);
        assert_eq!(overridden(None), None);
    }
}
