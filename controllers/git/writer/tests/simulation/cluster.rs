//! A cluster of objects with field managers, and the events of its watch.

use std::collections::{BTreeMap, VecDeque};

use model::LiveObject;
use serde_json::{Value, json};

use crate::chart;
use crate::objects::{APP, Data, NAMESPACE, Objects, WEB, document, field_set, served};

/// How the values of the mutating webhook begin.
pub(crate) const STAMP: &str = "checked-at-";

/// What applies the folder.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) enum Tool {
    #[default]
    Flux,
    /// Flux, with [`APP`] and [`WEB`] from a HelmRelease.
    FluxWithHelm,
    /// A pipeline that runs `kubectl apply`.
    Kubectl,
}

#[derive(Clone)]
pub(crate) struct WatchEvent {
    pub(crate) version: u64,
    pub(crate) before: Option<LiveObject>,
    pub(crate) object: LiveObject,
    pub(crate) is_deletion: bool,
    pub(crate) is_migration: bool,
}

#[derive(Debug, Clone, Default, PartialEq)]
struct Object {
    uid: u64,
    data: Data,
    /// The keys that each side owns. Both own a value that both set.
    applied: Vec<String>,
    edited: Vec<String>,
    /// The second of the applier's last change, if it ever applied the object.
    applied_at: Option<u64>,
    last_applied: Data,
    is_paused: bool,
    /// What the webhook has added at the last write of a user.
    stamp: Option<String>,
}

#[derive(Default)]
pub(crate) struct Cluster {
    objects: BTreeMap<String, Object>,
    pub(crate) version: u64,
    pub(crate) second: u64,
    /// Whether the field managers do not show who changed a value, as when Argo CD uses that of kubectl.
    pub(crate) is_migrating: bool,
    /// The events that the watch has not read.
    pub(crate) events: VecDeque<WatchEvent>,
    tool: Tool,
    has_webhook: bool,
}

/// Returns the key of the other variable that a name may have. The API server gives both to whoever changes one.
fn twin_of(key: &str) -> Option<String> {
    let twin = key
        .strip_suffix('2')
        .map_or(format!("{key}2"), str::to_owned);
    key.starts_with("env.").then_some(twin)
}

impl Cluster {
    pub(crate) fn new(tool: Tool, has_webhook: bool) -> Self {
        Self {
            tool,
            has_webhook,
            ..Self::default()
        }
    }

    pub(crate) fn live(&self) -> Vec<LiveObject> {
        let objects = self.objects.iter();
        objects
            .map(|(name, object)| self.read(name, object))
            .collect()
    }

    /// Returns whether a user's removal of the key or object is indistinguishable from the applier's.
    pub(crate) fn is_applied(&self, name: &str, key: Option<&String>) -> bool {
        let object = self
            .objects
            .get(name)
            .filter(|object| object.applied_at.is_some());
        object.is_some_and(|object| key.is_none_or(|key| object.applied.contains(key)))
    }

    pub(crate) fn state(&self) -> Objects {
        let objects = self.objects.iter();
        objects
            .map(|(name, object)| (name.clone(), object.data.clone()))
            .collect()
    }

    /// Sets or removes a key as a user, creating the object if needed.
    pub(crate) fn edit(&mut self, name: &str, key: &str, value: Option<String>) {
        self.edit_all(name, &[(key.to_owned(), value)]);
    }

    /// Sets or removes several keys in one write.
    pub(crate) fn edit_all(&mut self, name: &str, changes: &[(String, Option<String>)]) {
        let stamp = self.has_webhook.then(|| format!("{STAMP}{}", self.version));
        self.write(name, |object| {
            object.stamp = stamp;
            for (key, value) in changes {
                object.applied.retain(|owned| owned != key);
                object.edited.retain(|owned| owned != key);
                object.data.remove(key);
                if let Some(value) = value {
                    object.data.insert(key.clone(), value.clone());
                    object.edited.push(key.clone());
                }
                if let Some(twin) = twin_of(key).filter(|twin| object.data.contains_key(twin)) {
                    object.applied.retain(|owned| *owned != twin);
                    object.edited.retain(|owned| *owned != twin);
                    object.edited.push(twin);
                }
            }
        });
    }

    pub(crate) fn is_paused(&self, name: &str) -> bool {
        self.objects
            .get(name)
            .is_some_and(|object| object.is_paused)
    }

    pub(crate) fn set_paused(&mut self, name: &str, is_paused: bool) {
        if self.objects.contains_key(name) {
            self.write(name, |object| object.is_paused = is_paused);
        }
    }

    pub(crate) fn delete(&mut self, name: &str) {
        if let Some(object) = self.objects.remove(name) {
            self.emit(name, None, &object, true);
        }
    }

    /// Applies one object server-side, or prunes it. With `takes_over`, users' fields are adopted first, as Flux does.
    pub(crate) fn apply(&mut self, name: &str, data: Option<&Data>, takes_over: bool) {
        let Some(data) = data else {
            if self.tool != Tool::Kubectl && self.is_applied(name, None) {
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
        let is_client_side = self.tool == Tool::Kubectl;
        self.write(name, |object| {
            let before = object.clone();
            // kubectl removes what its last manifest had, whoever else has set it.
            let is_dropped =
                |key: &String| before.last_applied.contains_key(key) && !data.contains_key(key);
            object
                .edited
                .retain(|key| !(is_client_side && is_dropped(key)));
            let is_kept = |key: &String| {
                data.get(key)
                    .is_none_or(|it| before.data.get(key) == Some(it))
            };
            let has_kept_twin = |key: &String| twin_of(key).is_none_or(|twin| is_kept(&twin));
            object
                .edited
                .retain(|key| is_kept(key) && has_kept_twin(key));
            object.data.retain(|key, _| object.edited.contains(key));
            object.data.extend(data.clone());
            object.applied = data.keys().cloned().collect();
            object.last_applied.clone_from(data);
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
            let before = self.objects.insert(name.to_owned(), object.clone());
            self.emit(name, before.as_ref(), &object, false);
        }
    }

    fn emit(&mut self, name: &str, before: Option<&Object>, object: &Object, is_deletion: bool) {
        let before = before.map(|before| self.read(name, before));
        self.version += 1;
        self.events.push_back(WatchEvent {
            version: self.version,
            before,
            object: self.read(name, object),
            is_deletion,
            is_migration: self.is_migrating,
        });
    }

    fn read(&self, name: &str, object: &Object) -> LiveObject {
        let entry = |manager: &str, second: u64, keys: &[String]| json!({"manager": manager, "apiVersion": served(name).api_version(), "operation": "Update", "time": format!("{second:09}"), "fieldsV1": field_set(name, keys)});
        let mut value = document(name, &object.data);
        let metadata = &mut value["metadata"];
        let applier = object
            .applied_at
            .map(|second| entry(self.mark(name, object, metadata), second, &object.applied));
        let user = (!object.edited.is_empty()).then(|| entry("kubectl", 0, &object.edited));

        if object.is_paused {
            metadata["labels"][model::pause::LABEL] = json!("true");
        }
        if let Some(stamp) = &object.stamp {
            metadata["annotations"]["policy.example.com/checked"] = json!(stamp);
        }
        metadata["uid"] = json!(format!("u{}", object.uid));
        metadata["resourceVersion"] = json!(self.version.to_string());
        metadata["managedFields"] = applier.into_iter().chain(user).collect();
        LiveObject {
            served: served(name),
            value: value.as_object().unwrap().clone(),
        }
    }

    /// Adds the marks of the tool to an object that it has applied, and returns its field manager.
    fn mark(&self, name: &str, object: &Object, metadata: &mut Value) -> &'static str {
        match self.tool {
            Tool::Kubectl => {
                let manifest = document(name, &object.last_applied).to_string();
                metadata["annotations"] =
                    json!({"kubectl.kubernetes.io/last-applied-configuration": manifest});
                "kubectl-client-side-apply"
            }
            Tool::FluxWithHelm if [APP, WEB].contains(&name) => {
                metadata["labels"] = json!({"helm.toolkit.fluxcd.io/name": chart::NAME, "helm.toolkit.fluxcd.io/namespace": NAMESPACE});
                metadata["annotations"] = json!({"meta.helm.sh/release-name": chart::NAME, "meta.helm.sh/release-namespace": NAMESPACE});
                "helm-controller"
            }
            Tool::Flux | Tool::FluxWithHelm => {
                metadata["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": "apps", "kustomize.toolkit.fluxcd.io/namespace": "flux-system"});
                "kustomize-controller"
            }
        }
    }
}
