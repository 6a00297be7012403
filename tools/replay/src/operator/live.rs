//! Makes a rendered object look as a watch would show it: with its applier's marks and its field managers.

use std::sync::Arc;

use model::capture::FolderKind;
use model::fields::classify_change;
use model::{Capture, DesiredObject, Edit, LiveObject};
use serde_json::{Map, Value, json};

use super::Site;
use crate::cluster::Applier;
use crate::difference::Change;
use crate::object::{Id, Object, Role, items, merge};
use crate::render::Recipe;
use crate::verdict::Reason;

/// The lists of built-in kinds whose items have managers of their own, each with its key.
const KEYED_LISTS: [(&str, &str); 8] = [
    ("containers", "name"),
    ("initContainers", "name"),
    ("env", "name"),
    ("volumes", "name"),
    ("imagePullSecrets", "name"),
    ("volumeMounts", "mountPath"),
    ("ports", "containerPort"),
    ("ports", "port"),
];

/// Returns the edit that the watch makes of a change by `kubectl edit`, or why it makes none.
pub(super) fn edit(site: &Site<'_>, capture: &Capture, change: &Change) -> Result<Edit, Reason> {
    let ignored = || Reason::new("the watch ignores the change", &change.id);
    let applier = &site.cluster.appliers[&change.applier];
    let [old, new] = change.edit().ok_or_else(ignored)?;
    let [before, after] = [old, new].map(|now| desired(capture, applier, old, now));
    let classified = classify_change(
        Some(&before.ok_or_else(ignored)?),
        &after.ok_or_else(ignored)?,
    );
    let edit = classified.map(|(_, edit)| edit);
    edit.filter(|it| it.changed_fields() != Some(&[]))
        .ok_or_else(ignored)
}

/// Returns the sanitized form of [`state`], unless the watch leaves the object out.
pub(super) fn desired(
    capture: &Capture,
    applier: &Applier,
    applied: &Object,
    now: &Object,
) -> Option<DesiredObject> {
    let live = LiveObject {
        served: Arc::new(now.served()),
        value: state(applier, applied, now).as_object()?.clone(),
    };
    let object = capture.sanitize(&live, FolderKind::Owned).ok()?;
    Some(object.with_ownership(&capture.ownership(&live)))
}

/// Returns a live object, in which an editor has set whatever differs from the applied one.
pub(super) fn state(applier: &Applier, applied: &Object, now: &Object) -> Value {
    let (manager, marks) = marks(applier, &now.id);
    let [old, mut new] = [applied, now].map(|object| {
        let mut value = object.value.clone();
        merge(&mut value["metadata"], &marks);
        value
    });

    let entry = |manager: &str, operation: &str, time: &str, is_editor| {
        let owner = Owner {
            is_editor,
            has_keyed_lists: now.id.is_built_in(),
        };
        let fields = owner.fields("", &old, &new)?;
        Some(
            json!({"manager": manager, "operation": operation, "time": time, "apiVersion": new["apiVersion"], "fieldsV1": fields}),
        )
    };
    let entries = [
        entry(manager, "Apply", "2020-01-01T00:00:00Z", false),
        entry("kubectl-edit", "Update", "2020-01-02T00:00:00Z", true),
    ];
    new["metadata"]["managedFields"] = entries.into_iter().flatten().collect();
    new
}

/// Returns the field manager of an applier, and what it adds to an object's metadata.
fn marks(applier: &Applier, object: &Id) -> (&'static str, Value) {
    let own = &applier.object.id;
    let labels = json!({format!("{}/name", own.group): own.name, format!("{}/namespace", own.group): own.namespace});
    match (own.role(), applier.jobs.first().map(|job| &job.recipe)) {
        (Some(Role::Application), _) => {
            let Id {
                group,
                kind,
                namespace,
                name,
            } = object;
            let id = format!("{}:{group}/{kind}:{namespace}/{name}", own.name);
            (
                "argocd-controller",
                json!({"annotations": {"argocd.argoproj.io/tracking-id": id}}),
            )
        }
        (Some(Role::HelmRelease), Some(Recipe::Helm(release))) => {
            let annotations = json!({"meta.helm.sh/release-name": release.name, "meta.helm.sh/release-namespace": release.namespace});
            let mut marks = json!({"labels": labels, "annotations": annotations});
            marks["labels"]["app.kubernetes.io/managed-by"] = "Helm".into();
            ("helm-controller", marks)
        }
        (Some(Role::Set), _) if own.kind == "ResourceSet" => ("flux-operator", json!({})),
        (Some(Role::Set), _) => {
            let owners = json!([{"kind": own.kind, "name": own.name}]);
            (
                "argocd-applicationset-controller",
                json!({"ownerReferences": owners}),
            )
        }
        _ => ("kustomize-controller", json!({"labels": labels})),
    }
}

/// The editor owns the values that differ, and the applier the others.
struct Owner {
    is_editor: bool,
    has_keyed_lists: bool,
}

impl Owner {
    /// Returns its field set for the value of a key; `None` if it owns nothing there.
    fn fields(&self, key: &str, old: &Value, new: &Value) -> Option<Value> {
        let mut set = Map::new();
        if let Some(map) = new.as_object().filter(|map| !map.is_empty()) {
            for (key, below) in map {
                let fields = self.fields(key, &old[key], below);
                set.extend(fields.map(|fields| (format!("f:{key}"), fields)));
            }
        } else if let Some(name) = self.item_key(key, new) {
            for item in items(new) {
                let before = items(old).iter().find(|it| it[name] == item[name]);
                let fields = self.fields("", before.unwrap_or(&Value::Null), item);
                set.extend(
                    fields.map(|fields| (format!("k:{}", json!({name: item[name]})), fields)),
                );
            }
        } else {
            return ((old != new) == self.is_editor).then(|| json!({}));
        }
        (!set.is_empty()).then(|| set.into())
    }

    fn item_key(&self, list: &str, value: &Value) -> Option<&'static str> {
        let first = items(value).first().filter(|_| self.has_keyed_lists)?;
        let mut known = KEYED_LISTS.into_iter();
        Some(
            known
                .find(|(name, key)| *name == list && !first[key].is_null())?
                .1,
        )
    }
}
