//! The objects of the cluster and their history, in a form that compares with a render.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testkit::{Kubectl, Process, Workbench};

use super::barrier::LastWrites;

/// Each scalar of an object as `PATH=VALUE`. A list item with a name has that in place of its index.
pub(super) type Fields = BTreeSet<String>;
/// The objects of one namespace, and the Namespace itself, by `KIND/NAME`.
pub(super) type Objects = BTreeMap<String, Fields>;

/// The kinds that applications have, whether or not the operator watches them.
const KINDS: [(&str, &str, &str); 10] = [
    ("Namespace", "/api/v1", "namespaces"),
    ("ConfigMap", "/api/v1", "configmaps"),
    ("Secret", "/api/v1", "secrets"),
    ("Service", "/api/v1", "services"),
    ("ServiceAccount", "/api/v1", "serviceaccounts"),
    ("Deployment", "/apis/apps/v1", "deployments"),
    ("CronJob", "/apis/batch/v1", "cronjobs"),
    (
        "HorizontalPodAutoscaler",
        "/apis/autoscaling/v2",
        "horizontalpodautoscalers",
    ),
    (
        "NetworkPolicy",
        "/apis/networking.k8s.io/v1",
        "networkpolicies",
    ),
    (
        "RoleBinding",
        "/apis/rbac.authorization.k8s.io/v1",
        "rolebindings",
    ),
];
/// The starts of the objects that Kubernetes and Helm create.
const GENERATED_OBJECTS: [&str; 3] = [
    "ConfigMap/kube-root-ca.crt",
    "ServiceAccount/default",
    "Secret/sh.helm.release.",
];
/// The starts of the fields that Kubernetes and the appliers keep for themselves.
const GENERATED_FIELDS: [&str; 11] = [
    ".spec.clusterIP",
    ".metadata.labels.kubernetes.io/metadata.name",
    ".metadata.labels.kustomize.toolkit.fluxcd.io/",
    ".metadata.labels.helm.toolkit.fluxcd.io/",
    ".metadata.labels.app.kubernetes.io/managed-by=Helm",
    ".metadata.annotations.kustomize.toolkit.fluxcd.io/",
    ".metadata.annotations.meta.helm.sh/",
    ".metadata.annotations.argocd.argoproj.io/tracking-id",
    ".metadata.annotations.deployment.kubernetes.io/revision",
    ".metadata.annotations.kubectl.kubernetes.io/last-applied-configuration",
    ".status.",
];

pub(super) struct Cluster {
    admin: Kubectl,
    /// Their logs have every event of the kinds.
    watches: Vec<Process>,
    /// What the API server has made of each manifest.
    stored: Mutex<BTreeMap<String, Fields>>,
    _workbench: Workbench,
}

/// A new state of an object.
pub(super) struct Event {
    pub(super) version: u64,
    pub(super) namespace: String,
    pub(super) object: String,
    /// `None` for a deletion, also for one that has only begun.
    pub(super) fields: Option<Fields>,
    /// A workload's Pod template, in which the order of lists counts too.
    pub(super) template: Value,
}

impl Event {
    pub(super) fn is_generated(&self) -> bool {
        GENERATED_OBJECTS
            .iter()
            .any(|it| self.object.starts_with(it))
    }
}

impl Cluster {
    pub(super) fn watch(admin: Kubectl) -> Result<Self> {
        let workbench = Workbench::new("history")?;
        let watches = KINDS.map(|(_, group, resource)| {
            let path = format!("{group}/{resource}?watch=true&timeoutSeconds=7200");
            workbench.start(
                resource,
                admin
                    .command()
                    .args(["get", "--request-timeout=0", "--raw", &path]),
            )
        });
        Ok(Self {
            watches: watches.into_iter().collect::<Result<_>>()?,
            admin,
            stored: Mutex::default(),
            _workbench: workbench,
        })
    }

    pub(super) fn get(&self, path: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.admin.get_raw(path)?)?)
    }

    pub(super) fn list(&self, path: &str) -> Result<Vec<Value>> {
        Ok(items(&self.get(path)?["items"]).cloned().collect())
    }

    /// Returns the resourceVersion that later events exceed.
    pub(super) fn version(&self) -> Result<u64> {
        version_of(&self.get("/api/v1/namespaces?limit=1")?)
    }

    /// Returns the objects of each namespace.
    pub(super) fn objects(&self) -> Result<BTreeMap<String, Objects>> {
        let mut all = BTreeMap::<_, Objects>::new();
        for (kind, group, resource) in KINDS {
            for mut object in self.list(&format!("{group}/{resource}"))? {
                object["kind"] = kind.into();
                let (namespace, name) = identity(&object);
                if !GENERATED_OBJECTS
                    .iter()
                    .any(|start| name.starts_with(start))
                {
                    all.entry(namespace)
                        .or_default()
                        .insert(name, fields_of(object));
                }
            }
        }
        Ok(all)
    }

    /// Returns all events so far, in order for each kind.
    pub(super) fn history(&self) -> Result<Vec<Event>> {
        let mut events = Vec::new();
        for watch in &self.watches {
            for mut event in events_of(watch)? {
                let (namespace, object) = identity(&event["object"]);
                // Whether the garbage collector or the next write comes first is a race.
                let is_removed = event["type"] == "DELETED"
                    || !event["object"]["metadata"]["deletionTimestamp"].is_null();
                events.push(Event {
                    version: version_of(&event["object"])?,
                    namespace,
                    object,
                    template: event["object"]["spec"]["template"].clone(),
                    fields: (!is_removed).then(|| fields_of(event["object"].take())),
                });
            }
        }
        Ok(events)
    }

    /// Returns the last write of each kind in the chosen namespaces. Fails while a watch lacks one of them.
    pub(super) fn last_writes(&self, is_chosen: impl Fn(&str) -> bool) -> Result<LastWrites> {
        let mut writes = LastWrites::new();
        for ((kind, group, resource), watch) in KINDS.iter().zip(&self.watches) {
            let is_counted = |(namespace, name): &(String, String)| {
                is_chosen(namespace) && !GENERATED_OBJECTS.iter().any(|it| name.starts_with(it))
            };
            let mut listed = BTreeMap::new();
            for mut object in self.list(&format!("{group}/{resource}"))? {
                object["kind"] = (*kind).into();
                listed.insert(identity(&object), version_of(&object)?);
            }
            listed.retain(|object, _| is_counted(object));

            // Only a watch has the version of a deletion.
            let (mut watched, mut last) = (BTreeMap::new(), 0);
            for event in events_of(watch)? {
                let (object, version) = (identity(&event["object"]), version_of(&event["object"])?);
                if is_counted(&object) {
                    last = last.max(version);
                    match event["type"] == "DELETED" {
                        true => watched.remove(&object),
                        false => watched.insert(object, version),
                    };
                }
            }
            ensure!(watched == listed, "the watch of {resource} is behind");

            let name = match group.split('/').nth(2).filter(|_| *group != "/api/v1") {
                Some(group) => format!("{resource}.{group}"),
                None => (*resource).to_owned(),
            };
            writes.insert(name, last);
        }
        Ok(writes)
    }

    /// Fails if a watch has ended, because the history would lack reverts.
    pub(super) fn check_watches(&mut self) -> Result<()> {
        self.watches.iter_mut().try_for_each(Process::check_running)
    }

    /// Returns the fields of a manifest with the API server's defaults and notation, from a dry run.
    pub(super) fn as_stored(&self, manifest: &Value) -> Result<Fields> {
        let kind = KINDS.iter().find(|(kind, ..)| manifest["kind"] == *kind);
        let (kind, group, resource) =
            kind.with_context(|| format!("add {} to the kinds", manifest["kind"]))?;
        let scope = if *kind == "Namespace" {
            ""
        } else {
            "namespaces/default/"
        };
        let mut copy = without_identity(manifest.clone());
        copy["metadata"]["name"] = "dry-run".into();

        let (mut stored, key) = (self.stored.lock().unwrap(), copy.to_string());
        if !stored.contains_key(&key) {
            let object = self
                .admin
                .create_raw(&format!("{group}/{scope}{resource}?dryRun=All"), &copy)?;
            stored.insert(key.clone(), fields_of(object));
        }
        Ok(stored[&key].clone())
    }
}

fn events_of(watch: &Process) -> Result<Vec<Value>> {
    let log = watch.log();
    let lines = log
        .split_inclusive('\n')
        .filter(|line| line.ends_with('\n'));
    let parse =
        |line| serde_json::from_str(line).with_context(|| format!("a watch has printed {line}"));
    lines.map(parse).collect()
}

/// Returns the namespace of an object, and its `KIND/NAME`.
pub(super) fn identity(object: &Value) -> (String, String) {
    let (metadata, kind) = (&object["metadata"], text(&object["kind"]));
    let namespace = &metadata[if kind == "Namespace" {
        "name"
    } else {
        "namespace"
    }];
    (
        text(namespace),
        format!("{kind}/{}", text(&metadata["name"])),
    )
}

pub(super) fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn version_of(object: &Value) -> Result<u64> {
    Ok(text(&object["metadata"]["resourceVersion"]).parse()?)
}

fn without_identity(mut object: Value) -> Value {
    let metadata = &object["metadata"];
    object["metadata"] =
        json!({"labels": metadata["labels"], "annotations": metadata["annotations"]});
    object
}

fn fields_of(mut object: Value) -> Fields {
    // The items of a list have none.
    object["apiVersion"].take();
    let mut fields = Fields::new();
    add_fields("", &without_identity(object), &mut fields);
    fields.retain(|field| {
        !GENERATED_FIELDS
            .iter()
            .any(|start| field.starts_with(start))
    });
    fields
}

fn add_fields(path: &str, value: &Value, fields: &mut Fields) {
    match value {
        Value::Null => {}
        Value::Object(map) => {
            for (key, below) in map {
                add_fields(&format!("{path}.{key}"), below, fields);
            }
        }
        Value::Array(list) => {
            for (index, item) in list.iter().enumerate() {
                let key = item.get("name").map_or_else(|| index.to_string(), text);
                add_fields(&format!("{path}[{key}]"), item, fields);
            }
        }
        scalar => drop(fields.insert(format!("{path}={}", text(scalar)))),
    }
}
