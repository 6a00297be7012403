//! Computes a document's desired content from its current content and the live object.
//!
//! The live object wins, with four exceptions. Fields that sanitizing strips are neither added nor removed, though one
//! that users may also set is compared if the document has it. Defaults that the document omits are not added. The
//! document's notation for a value is kept (see `settle`). What autoscalers and controllers wrote, and excluded fields,
//! stay as the document has them.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kustomize::PatchMode;
use kustomize::order::keep_order;
use model::sanitize::{
    SERVER_OWNED_METADATA, is_aggregated_role, is_bookkeeping_annotation, is_bookkeeping_label,
};
use model::{
    DesiredObject, Edit, FileTree, FilledField, Filler, RepoPath, ServedType, WithheldField,
};
use serde_json::{Map, Value};

use super::builds::added_metadata::{is_marked, keep_unapplied};
use super::defaults::Defaults;
use super::dependent::{Whole, mirrored_labels};
use super::outcome::Scaled;
use super::policy::Policy;
use super::settle::{Cursor, counterparts, settle};
use crate::folder::{AcceptedFolder, Document};
use kustomize::Rendered;
use kustomize::fidelity::{keep_rendered, keep_tokens};

/// Returns the value that the document should have. Its `apiVersion` is the document's own.
pub(crate) fn wanted(document: &Value, desired: &Edit, defaults: &Defaults) -> Value {
    let whole = wanted_whole(document, desired, defaults);
    if desired.changed_fields().is_none() || !document.is_object() {
        return whole;
    }
    let mut value = as_stored(document, desired.served());
    desired.copy_changes(&mut value, &whole);
    super::lines::merge(document, &mut value, desired);
    value
}

/// Gives `value` what the document has at the fields that a controller wrote or that are excluded.
pub(super) fn keep(document: &Value, value: &mut Value, desired: &DesiredObject) {
    if desired.has_kept_fields() {
        desired.keep(&as_stored(document, desired.served()), value);
    }
}

/// Returns a new document without what the cluster fills in.
pub fn without_defaults(desired: &DesiredObject, defaults: &Defaults) -> Value {
    let mut value = wanted_whole(&Value::Object(Map::new()), desired, defaults);
    // Scaling to zero leaves the count without a manager, and omitting it would start the workload.
    let live = Value::Object(desired.new_document());
    if desired.has_unmanaged_replicas() && live["spec"]["replicas"] == 0 {
        copy(&live, &mut value, &["spec", "replicas"]);
    }
    copy(&live, &mut value, &["metadata", "finalizers"]);
    // Argo CD compares these before the server has added `apiGroup`, and would recreate the binding in each sync.
    if &*desired.id().type_id.group == "rbac.authorization.k8s.io" {
        copy(&live, &mut value, &["roleRef"]);
        copy(&live, &mut value, &["subjects"]);
    }
    if live["spec"]["suspend"] == true {
        copy(&live, &mut value, &["spec", "suspend"]);
    }
    value
}

/// Returns a document with a Secret's `stringData` moved to `data`, where the API server stores it.
pub fn as_stored(document: &Value, served: &ServedType) -> Value {
    let mut value = document.clone();
    let is_secret = served.type_id.group.is_empty() && served.kind == "Secret";
    let map = value.as_object_mut().filter(|_| is_secret);
    if let Some(Value::Object(texts)) = map.and_then(|map| map.remove("stringData")) {
        for (key, text) in texts {
            let encoded = BASE64_STANDARD.encode(text.as_str().unwrap_or_default());
            if !value["data"].is_object() {
                value["data"] = Value::Object(Map::new());
            }
            value["data"][key] = Value::String(encoded);
        }
    }
    value
}

/// Returns the value that makes the document match the whole object, whichever fields changed.
pub fn wanted_whole(document: &Value, desired: &DesiredObject, defaults: &Defaults) -> Value {
    let mut value = Value::Object(desired.value());
    if let Some(version) = document.get("apiVersion") {
        value["apiVersion"] = version.clone();
    }
    // A build may add a prefix, a suffix or a content hash to the name.
    copy(document, &mut value, &["metadata", "name"]);
    if desired.id().namespace.is_none() {
        // A namespace on a cluster-scoped document has no effect; it is the person's.
        copy(document, &mut value, &["metadata", "namespace"]);
    }
    keep_server_owned(document, &mut value);
    for key in desired.revealing_annotations() {
        copy(document, &mut value, &["metadata", "annotations", key]);
    }
    if value
        .as_object()
        .is_some_and(|fields| is_aggregated_role(desired.served(), fields))
    {
        copy(document, &mut value, &["rules"]);
    }
    let whole = Whole::of(&desired.served().type_id, &value);
    let root = Cursor::root(desired.served(), defaults, whole);
    for field in desired.withheld() {
        compare_withheld(document, &mut value, desired, field, root);
    }
    for field in desired.filled() {
        leave_filled(document, &mut value, field);
    }
    leave_mirrored_labels(document, &mut value, desired);
    keep(document, &mut value, desired);
    settle(document, &mut value, root);
    value
}

/// Returns the value that the document should have, in the form that the document is compared in: without a
/// namespace where it has none.
pub(crate) fn comparable(
    document: &Document,
    held: &Value,
    desired: &Edit,
    policy: &Policy,
) -> Value {
    let open_text = document.open_text.as_ref();
    let ended = open_text.and_then(|it| it.ended(held, &desired.value().into()));
    let applied = ended.as_ref().unwrap_or(held);
    let mut value = wanted(applied, desired, &policy.defaults);
    if policy.keeps_tokens_of(held) {
        keep_tokens(applied, &mut value);
    }
    if let Some(text) = open_text.filter(|it| it.stays_last(held, &value)) {
        text.keep(held, &mut value);
    }
    if document.has_namespace() {
        // An applier may replace it.
        copy(held, &mut value, &["metadata", "namespace"]);
        value
    } else {
        without_namespace(value)
    }
}

/// Like [`comparable`], for a rendered object whose value is `held`. Content hashes stay those of the build.
pub(crate) fn comparable_built(
    rendered: &Rendered,
    held: &Value,
    desired: &Edit,
    policy: &Policy,
) -> Value {
    let mut value = wanted(held, desired, &policy.defaults);
    keep_rendered(&rendered.node, &mut value, policy.keeps_tokens_of(held));
    match rendered.namespace() {
        Some(_) => value,
        None => without_namespace(value),
    }
}

/// Like [`comparable_built`], but an object that was created in the cluster may lack what has not been applied yet.
pub(crate) fn comparable_in(
    (tree, folder): (FileTree<'_>, AcceptedFolder<'_>),
    (rendered, held): (&Rendered, &Value),
    desired: &Edit,
    policy: &Policy,
) -> Value {
    let mut value = comparable_built(rendered, held, desired, policy);
    if ignores_order(folder, desired, policy) {
        keep_order(held, &mut value);
    }
    if let Some(document) = folder.find(desired.id()) {
        keep_unapplied(rendered, desired, || is_marked(tree, document), &mut value);
    }
    value
}

/// Whether our patches take the edits of an object, and so may [reorder](kustomize::order) some of its lists.
pub(super) fn ignores_order(
    folder: AcceptedFolder<'_>,
    desired: &DesiredObject,
    policy: &Policy,
) -> bool {
    let mut builds = folder.made(desired.id()).iter();
    let document = folder.find(desired.id());
    policy.is_owned()
        && policy.kustomize.patches == PatchMode::Author
        && builds.any(|made| document.is_none_or(|document| !made.root.contains(&document.path)))
}

/// Copies what the server owns from the document, so that it stays as the person left it.
fn keep_server_owned(document: &Value, value: &mut Value) {
    copy(document, value, &["status"]);
    for key in SERVER_OWNED_METADATA {
        copy(document, value, &["metadata", key]);
    }
    keep_books(document, value, "labels", is_bookkeeping_label);
    keep_books(document, value, "annotations", is_bookkeeping_annotation);
}

fn keep_books(document: &Value, value: &mut Value, map: &str, is_bookkeeping: fn(&str) -> bool) {
    let held = document
        .get("metadata")
        .and_then(|metadata| metadata.get(map))
        .and_then(Value::as_object);
    for key in held.into_iter().flat_map(Map::keys) {
        if is_bookkeeping(key) {
            copy(document, value, &["metadata", map, key]);
        }
    }
}

fn copy(document: &Value, value: &mut Value, path: &[&str]) {
    let found = path.iter().try_fold(document, |at, key| at.get(key));
    if let Some(found) = found {
        put(value, path, found.clone());
    }
}

/// Sets a field, making the mappings above it.
fn put(value: &mut Value, path: &[&str], new: Value) {
    let Some((last, parents)) = path.split_last() else {
        return;
    };
    let mut at = value;
    for key in parents {
        let Value::Object(map) = at else {
            return;
        };
        at = map.entry(*key).or_insert_with(|| Value::Object(Map::new()));
    }
    if let Value::Object(map) = at {
        map.insert((*last).to_owned(), new);
    }
}

/// Puts a withheld field into the wanted value where the document holds it.
fn compare_withheld(
    document: &Value,
    value: &mut Value,
    desired: &DesiredObject,
    field: &WithheldField,
    root: Cursor<'_>,
) {
    let path: Vec<&str> = field.path.iter().map(String::as_str).collect();
    if let (["metadata", "finalizers"], Value::Array(live)) = (path.as_slice(), &field.value) {
        let names = finalizers(document, live, desired);
        if !names.is_empty() {
            put_withheld(document, value, &path, &names.into(), root);
        }
    } else {
        put_withheld(document, value, &path, &field.value, root);
    }
}

/// Returns the document's finalizers that are live, in its order, and then the others that a user set.
fn finalizers(document: &Value, live: &[Value], desired: &DesiredObject) -> Vec<Value> {
    let held = document["metadata"]["finalizers"].as_array();
    let mut names = held.cloned().unwrap_or_default();
    names.retain(|name| live.contains(name));
    for name in desired.user_finalizers() {
        if !names.iter().any(|held| held == name) {
            names.push(name.as_str().into());
        }
    }
    names
}

fn put_withheld(
    document: &Value,
    value: &mut Value,
    path: &[&str],
    live: &Value,
    place: Cursor<'_>,
) {
    let Some((first, rest)) = path.split_first() else {
        return;
    };
    match (document, value) {
        (Value::Object(held), Value::Object(map)) => {
            let Some(held) = held.get(*first) else {
                return;
            };
            if rest.is_empty() {
                // Nothing in a document asks for something to be allocated.
                let asks = held.is_null() || held == "" || held == 0;
                let value = if asks { held } else { live };
                map.insert((*first).to_owned(), value.clone());
                return;
            }
            let made = !map.contains_key(*first);
            let below = map
                .entry(*first)
                .or_insert_with(|| Value::Object(Map::new()));
            put_withheld(held, below, rest, live, place.field(first));
            // A mapping made for a field that the document does not hold would be a difference of its own.
            if made && below.as_object().is_some_and(Map::is_empty) {
                map.remove(*first);
            }
        }
        (Value::Array(held), Value::Array(items)) => {
            let Ok(index) = first.parse::<usize>() else {
                return;
            };
            let counterparts = counterparts(held, items, place.item());
            let counterpart = counterparts.get(index).copied().flatten();
            if let (Some(old), Some(item)) = (counterpart, items.get_mut(index)) {
                put_withheld(&held[old], item, rest, live, place.item());
            }
        }
        _ => {}
    }
}

/// Returns the field that an autoscaler has taken over, where the document says something else.
pub(crate) fn scaled(path: &RepoPath, held: &Value, desired: &DesiredObject) -> Option<Scaled> {
    let value = desired.value();
    desired.filled().iter().find_map(|field| {
        let Filler::Autoscaler { manager } = &field.by else {
            return None;
        };
        let mut keys = field.path.iter();
        let held = keys.try_fold(held, |at, key| at.get(key));
        let (first, rest) = field.path.split_first()?;
        let live = value.get(first)?;
        let live = rest.iter().try_fold(live, |at, key| at.get(key))?;
        let is_default = *live == 1 && !Defaults::is_custom(&desired.id().type_id);
        let held = match held {
            None if desired.has_unmanaged_replicas() && !is_default => &Value::Null,
            held => held?,
        };
        (!yaml::same(held, live)).then(|| Scaled {
            id: desired.id().clone(),
            path: path.clone(),
            field: field.path.join("."),
            manager: manager.clone(),
            held: held.clone(),
            live: live.clone(),
        })
    })
}

/// Leaves a field that no person wrote as the document has it.
fn leave_filled(document: &Value, value: &mut Value, field: &FilledField) {
    let path: Vec<&str> = field.path.iter().map(String::as_str).collect();
    let held = path.iter().try_fold(document, |at, key| at.get(key));
    match (held, &field.by) {
        (None, _) => remove(value, &path),
        (Some(held), Filler::Autoscaler { .. } | Filler::Claim) => put(value, &path, held.clone()),
        (Some(_), Filler::ApiServer) => {}
    }
}

/// Returns the object without the fields that no person wrote.
pub(super) fn without_filled(desired: &DesiredObject) -> Value {
    let mut value = Value::Object(desired.value());
    for field in desired.filled() {
        leave_filled(&Value::Null, &mut value, field);
    }
    keep(&Value::Null, &mut value, desired);
    value
}

fn remove(value: &mut Value, path: &[&str]) {
    let Some((last, parents)) = path.split_last() else {
        return;
    };
    let parent = parents
        .iter()
        .try_fold(value, |at, key| at.get_mut(key))
        .and_then(Value::as_object_mut);
    if let Some(parent) = parent {
        parent.remove(*last);
    }
}

/// Some kinds without labels take those of their template.
fn leave_mirrored_labels(document: &Value, value: &mut Value, desired: &DesiredObject) {
    let held = document.pointer("/metadata/labels");
    let held = held
        .and_then(Value::as_object)
        .filter(|held| !held.is_empty());
    let mirrored = mirrored_labels(&desired.served().type_id, value);
    if held.is_none() && mirrored.is_some() && mirrored == value.pointer("/metadata/labels") {
        remove(value, &["metadata", "labels"]);
    }
}

/// Returns the value without `metadata.namespace`.
pub(crate) fn without_namespace(mut value: Value) -> Value {
    if let Value::Object(map) = &mut value {
        leave_namespace_out(map);
    }
    value
}

/// Takes `metadata.namespace` out of an object.
pub(crate) fn leave_namespace_out(value: &mut Map<String, Value>) {
    if let Some(Value::Object(metadata)) = value.get_mut("metadata") {
        metadata.remove("namespace");
    }
}
