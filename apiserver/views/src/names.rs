//! Names and labels of the views that belong to a target.

use std::collections::BTreeMap;

use aggregation::{Object, ObjectKey, Permission, Restricted};
use model::{Collection, Millis, Namespace, ObjectName, ResourceId, Scope, TargetKey};
use serde::Serialize;
use serde_json::{Map, Value};
use status_store::ledger::EditId;
use uuid::Uuid;

const MAX_NAME: usize = 253;
const MAX_LABEL: usize = 63;
/// The length of the hash that ends a shortened name.
const HASH: usize = 10;

/// Returns `TARGET.RESOURCE.GROUP.NAMESPACE.NAME`, without the parts that an object does not have.
pub(crate) fn of_object(target: &TargetKey, id: &ResourceId) -> String {
    let (target, type_id, name) = (&target.name, &id.type_id, &id.name);
    let full = match &id.namespace {
        Some(namespace) => format!("{target}.{type_id}.{namespace}.{name}"),
        None => format!("{target}.{type_id}.{name}"),
    };
    shortened(full, MAX_NAME)
}

/// Returns the name for an issue of a folder. `identity` tells issues of one kind apart.
pub(crate) fn of_issue(target: &TargetKey, issue: &str, identity: &str) -> String {
    let issue = issue.to_lowercase().replace('_', "-");
    let full = format!("{}.folder.{issue}.{}", target.name, hash(identity));
    shortened(full, MAX_NAME)
}

/// Returns a name that differs from `name`, and for each `identity`.
pub(crate) fn variant(name: &str, identity: &str) -> String {
    shortened(format!("{name}.{}", hash(identity)), MAX_NAME)
}

/// Returns the name of a change. Lists are sorted by name, so those of a target sort by time.
pub(crate) fn of_change(id: &EditId, at: Millis) -> String {
    let target = &id.target;
    let suffix: String = base36(at, 8)
        .chain(base36(id.resource_version, 3))
        .collect();
    let target = shortened(target.name.to_string(), MAX_NAME - suffix.len() - 1);
    format!("{target}.{suffix}")
}

/// Returns the last digits of a number.
fn base36(number: u64, digits: u32) -> impl Iterator<Item = char> {
    let digit = move |place| char::from_digit((number / 36_u64.pow(place) % 36) as u32, 36);
    (0..digits).rev().filter_map(digit)
}

/// Says whether a name can be one of a target's.
pub(crate) fn may_belong_to(name: &str, target: &TargetKey) -> bool {
    let prefix = format!("{}.", target.name);
    name.starts_with(&prefix[..prefix.floor_char_boundary(MAX_NAME - HASH - 4)])
}

/// Says whether a name may have been shortened, so that the object cannot be read from it.
pub(crate) fn may_be_shortened(name: &str) -> bool {
    name.len() > MAX_NAME - 4
}

/// Reads the object of a collection that a name stands for.
pub(crate) fn object_in(
    name: &str,
    target: &TargetKey,
    collection: &Collection,
) -> Option<ResourceId> {
    let rest = name.strip_prefix(&format!("{}.{}.", target.name, collection.type_id))?;
    let (namespace, name) = match collection.scope {
        Scope::Cluster => (None, rest),
        _ => {
            let (namespace, name) = rest.split_once('.')?;
            (Some(Namespace::new(namespace).ok()?), name)
        }
    };
    let id = ResourceId {
        type_id: collection.type_id.clone(),
        namespace,
        name: ObjectName::new(name).ok()?,
    };
    collection.holds(&id).then_some(id)
}

/// Returns the labels of every view of a target.
pub(crate) fn labels(target: &TargetKey) -> BTreeMap<String, String> {
    let name = shortened(target.name.to_string(), MAX_LABEL);
    BTreeMap::from([
        ("configbutler.ai/git-target".to_owned(), name),
        (
            "velero.io/exclude-from-backup".to_owned(),
            "true".to_owned(),
        ),
    ])
}

/// Returns a view of a target with the body that every reader may see.
pub(crate) fn view(kind: &str, target: &TargetKey, name: String, body: &impl Serialize) -> Object {
    let identity = format!("{kind}/{}/{name}", target.namespace);
    let uid = Uuid::new_v5(&Uuid::NAMESPACE_OID, identity.as_bytes());
    let key = ObjectKey::namespaced(target.namespace.as_str(), name);
    let mut object = Object::new(key, uid.to_string(), fields_of(body));
    object.labels = labels(target);
    object
}

/// Returns the namespace that gets a copy of an object's views.
pub(crate) fn editors_namespace<'a>(
    planner: &dyn crate::PlanSource,
    target: &TargetKey,
    id: Option<&'a ResourceId>,
) -> Option<&'a Namespace> {
    let namespace = id?.namespace.as_ref();
    namespace
        .filter(|namespace| **namespace != target.namespace && planner.has_local_editors(target))
}

/// Moves a view into the namespace of its object.
pub(crate) fn into_copy(mut object: Object, target: &TargetKey, namespace: &Namespace) -> Object {
    let name = variant(&object.key.name, target.namespace.as_str());
    object.key = ObjectKey::namespaced(namespace.as_str(), name);
    object.uid = Uuid::new_v5(&Uuid::NAMESPACE_OID, object.uid.as_bytes()).to_string();
    object.is_copy = true;
    object
}

/// Adds the body for readers who hold a permission. If it says more, the other body is marked.
pub(crate) fn restrict(object: &mut Object, requires: Permission, body: &impl Serialize) {
    let body = fields_of(body);
    if body == object.body {
        return;
    }
    if let Some(status) = object.body.get_mut("status") {
        status["contentHidden"] = Value::Bool(true);
    }
    object.restricted = Some(Box::new(Restricted { requires, body }));
}

fn fields_of(body: &impl Serialize) -> Map<String, Value> {
    match serde_json::to_value(body) {
        Ok(Value::Object(map)) => map,
        Ok(_) | Err(_) => Map::new(),
    }
}

fn shortened(text: String, limit: usize) -> String {
    if text.len() <= limit {
        return text;
    }
    let start = &text[..text.floor_char_boundary(limit - HASH - 1)];
    format!("{start}-{}", hash(&text))
}

fn hash(text: &str) -> String {
    let mut hash = Uuid::new_v5(&Uuid::NAMESPACE_OID, text.as_bytes())
        .simple()
        .to_string();
    hash.truncate(HASH);
    hash
}
