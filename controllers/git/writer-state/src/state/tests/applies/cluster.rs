//! A cluster of ConfigMaps with field managers, and a watch on it that marks each change as a source does.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use model::fields::{Ownership, classify_change, classify_removal};
use model::sanitize::sanitize;
use model::{
    ApplierOwner, Change, DesiredObject, LiveObject, Operation, ServedType, TypeId, Writer,
};
use serde_json::{Map, Value, json};

pub(super) type Data = BTreeMap<String, String>;
pub(super) type Objects = BTreeMap<String, Data>;

#[derive(Debug, Clone, Default, PartialEq)]
struct Object {
    uid: u64,
    data: Data,
    /// The keys that each side owns. Both own a value that both set.
    applied: Vec<String>,
    edited: Vec<String>,
    /// The second of the applier's last change, if it ever applied the object.
    applied_at: Option<u64>,
}

#[derive(Default)]
pub(super) struct Cluster {
    objects: BTreeMap<String, Object>,
    pub(super) version: u64,
    pub(super) second: u64,
    /// Whether the field managers do not show who changed a value, as when Argo CD uses that of kubectl.
    pub(super) is_migrating: bool,
    /// Events that the watch has not read: the state, and whether the object was deleted.
    events: VecDeque<(DesiredObject, bool)>,
    watched: BTreeMap<String, DesiredObject>,
}

pub(super) fn served() -> Arc<ServedType> {
    Arc::new(ServedType {
        type_id: TypeId::new("", "configmaps"),
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    })
}

pub(super) fn owner() -> ApplierOwner {
    ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: "apps".to_owned(),
    }
}

impl Cluster {
    /// Returns whether a user's removal of the key or object is indistinguishable from the applier's.
    pub(super) fn is_applied(&self, name: &str, key: Option<&String>) -> bool {
        let object = self
            .objects
            .get(name)
            .filter(|object| object.applied_at.is_some());
        object.is_some_and(|object| key.is_none_or(|key| object.applied.contains(key)))
    }

    pub(super) fn state(&self) -> Objects {
        let objects = self.objects.iter();
        objects
            .map(|(name, object)| (name.clone(), object.data.clone()))
            .collect()
    }

    /// Sets or removes a key as a user, creating the object if needed.
    pub(super) fn edit(&mut self, name: &str, key: &str, value: Option<String>) {
        self.write(name, |object| {
            object.applied.retain(|owned| owned != key);
            object.edited.retain(|owned| owned != key);
            object.data.remove(key);
            if let Some(value) = value {
                object.data.insert(key.to_owned(), value);
                object.edited.push(key.to_owned());
            }
        });
    }

    pub(super) fn delete(&mut self, name: &str) {
        if let Some(object) = self.objects.remove(name) {
            self.version += 1;
            self.events.push_back((self.read(name, &object), true));
        }
    }

    /// Applies one object server-side, or prunes it. With `takes_over`, users' fields are adopted first, as Flux does.
    pub(super) fn apply(&mut self, name: &str, data: Option<&Data>, takes_over: bool) {
        let Some(data) = data else {
            if self
                .objects
                .get(name)
                .is_some_and(|object| object.applied_at.is_some())
            {
                self.delete(name);
            }
            return;
        };
        let second = self.second;
        if takes_over
            && self
                .objects
                .get(name)
                .is_some_and(|object| !object.edited.is_empty())
        {
            self.write(name, |object| {
                object.applied = object.data.keys().cloned().collect();
                object.edited.clear();
                object.applied_at.get_or_insert(second);
            });
        }
        self.write(name, |object| {
            let before = object.clone();
            object
                .edited
                .retain(|key| data.get(key).is_none_or(|value| before.data[key] == *value));
            object.data.retain(|key, _| object.edited.contains(key));
            object.data.extend(data.clone());
            object.applied = data.keys().cloned().collect();
            if *object != before || before.applied_at.is_none() {
                object.applied_at = Some(second);
            }
        });
    }

    fn write(&mut self, name: &str, change: impl FnOnce(&mut Object)) {
        let before = self.objects.get(name);
        let new = || Object {
            uid: self.version,
            ..Object::default()
        };
        let mut object = before.cloned().unwrap_or_else(new);
        change(&mut object);
        if before != Some(&object) {
            self.version += 1;
            self.events.push_back((self.read(name, &object), false));
            self.objects.insert(name.to_owned(), object);
        }
    }

    fn read(&self, name: &str, object: &Object) -> DesiredObject {
        let entry = |manager: &str, second: u64, keys: &[String]| {
            let keys: Map<String, Value> = keys
                .iter()
                .map(|key| (format!("f:{key}"), json!({})))
                .collect();
            let fields = if keys.is_empty() {
                json!({})
            } else {
                json!({"f:data": keys})
            };
            json!({"manager": manager, "time": format!("{second:09}"), "fieldsV1": fields})
        };
        let applier = object
            .applied_at
            .map(|at| entry("kustomize-controller", at, &object.applied));
        let user = (!object.edited.is_empty()).then(|| entry("kubectl", 0, &object.edited));
        let mut value = json!({"metadata": {
            "name": name, "namespace": "team-a", "uid": format!("u{}", object.uid),
            "resourceVersion": self.version.to_string(),
            "managedFields": applier.into_iter().chain(user).collect::<Vec<_>>(),
        }});
        if object.applied_at.is_some() {
            value["metadata"]["labels"] = json!({
                "kustomize.toolkit.fluxcd.io/name": "apps", "kustomize.toolkit.fluxcd.io/namespace": "flux-system",
            });
        }
        if !object.data.is_empty() {
            value["data"] = json!(object.data);
        }
        let value = value.as_object().unwrap().clone();
        let ownership = Ownership::of(&value);
        let live = LiveObject {
            served: served(),
            value,
        };
        sanitize(&live).unwrap().with_ownership(&ownership)
    }

    pub(super) fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    /// Reads one event, and returns its change if it makes one.
    pub(super) fn next_change(&mut self) -> Option<(Change, Writer, Option<ApplierOwner>)> {
        let (object, is_deleted) = self.events.pop_front()?;
        let name = object.id().name.to_string();
        if is_deleted {
            let change = Change::Remove {
                id: object.id().clone(),
                served: served(),
                resource_version: object.resource_version().to_owned(),
            };
            let last = self.watched.remove(&name)?;
            return Some((change, classify_removal(&last), last.applier().cloned()));
        }
        let before = self.watched.insert(name, object.clone());
        let (writer, object) = classify_change(before.as_ref(), &object)?;
        let change = Change::Upsert {
            operation: before
                .as_ref()
                .map_or(Operation::Create, |_| Operation::Update),
            object: Arc::new(object),
        };
        let writer = if self.is_migrating {
            Writer::UnknownMigration
        } else {
            writer
        };
        Some((change, writer, None))
    }

    /// Starts the watch again: returns the objects, and skips the events that it has not read.
    pub(super) fn list(&mut self) -> Vec<Arc<DesiredObject>> {
        self.events.clear();
        let objects = self.objects.iter();
        self.watched = objects
            .map(|(name, object)| (name.clone(), self.read(name, object)))
            .collect();
        self.watched.values().cloned().map(Arc::new).collect()
    }
}
