//! Random manifests and their live objects.

use std::sync::Arc;

use manifests::TypeCatalog;
use model::sanitize::sanitize;
use model::{DesiredObject, LiveObject, Namespace, ObjectName, ResourceId, ServedType, TypeId};
use serde_json::{Map, Value, json};

use crate::change::{AWKWARD, LINES};
use crate::rng::Rng;

/// The namespace that most objects are in.
pub const TEAM: &str = "team-a";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    ConfigMap,
    Secret,
    /// A custom kind that is configured as sensitive.
    TenantSecret,
    Service,
    ServiceAccount,
    Deployment,
    StatefulSet,
    DaemonSet,
    ReplicationController,
    /// Custom, with containers and a count.
    Rollout,
    CronJob,
    Ingress,
    ClusterRole,
    /// Custom, of any shape.
    Widget,
    /// Custom, without a namespace.
    Zone,
}

impl Kind {
    /// Every kind.
    pub const ALL: [Self; 15] = [
        Self::ConfigMap,
        Self::Secret,
        Self::TenantSecret,
        Self::Service,
        Self::ServiceAccount,
        Self::Deployment,
        Self::StatefulSet,
        Self::DaemonSet,
        Self::ReplicationController,
        Self::Rollout,
        Self::CronJob,
        Self::Ingress,
        Self::ClusterRole,
        Self::Widget,
        Self::Zone,
    ];

    /// The namespaced kinds that are not sensitive.
    pub const PLAIN: [Self; 7] = [
        Self::ConfigMap,
        Self::Service,
        Self::ServiceAccount,
        Self::Deployment,
        Self::CronJob,
        Self::Ingress,
        Self::Widget,
    ];

    /// Picks a kind that is not sensitive.
    pub fn draw(rng: &mut Rng) -> Self {
        if rng.once_in(6) {
            rng.one(&[Self::ClusterRole, Self::Zone])
        } else {
            rng.one(&Self::PLAIN)
        }
    }

    /// Returns group, version, resource and name of the kind.
    fn names(self) -> [&'static str; 4] {
        match self {
            Self::ConfigMap => ["", "v1", "configmaps", "ConfigMap"],
            Self::Secret => ["", "v1", "secrets", "Secret"],
            Self::TenantSecret => [
                "core.cozystack.io",
                "v1alpha1",
                "tenantsecrets",
                "TenantSecret",
            ],
            Self::Service => ["", "v1", "services", "Service"],
            Self::ServiceAccount => ["", "v1", "serviceaccounts", "ServiceAccount"],
            Self::Deployment => ["apps", "v1", "deployments", "Deployment"],
            Self::StatefulSet => ["apps", "v1", "statefulsets", "StatefulSet"],
            Self::DaemonSet => ["apps", "v1", "daemonsets", "DaemonSet"],
            Self::ReplicationController => {
                ["", "v1", "replicationcontrollers", "ReplicationController"]
            }
            Self::Rollout => ["argoproj.io", "v1alpha1", "rollouts", "Rollout"],
            Self::CronJob => ["batch", "v1", "cronjobs", "CronJob"],
            Self::Ingress => ["networking.k8s.io", "v1", "ingresses", "Ingress"],
            Self::ClusterRole => [
                "rbac.authorization.k8s.io",
                "v1",
                "clusterroles",
                "ClusterRole",
            ],
            Self::Widget => ["example.com", "v1alpha1", "widgets", "Widget"],
            Self::Zone => ["example.com", "v1alpha1", "zones", "Zone"],
        }
    }

    pub fn is_namespaced(self) -> bool {
        !matches!(self, Self::ClusterRole | Self::Zone)
    }

    /// Returns the type as a server serves it.
    pub fn served(self) -> ServedType {
        let [group, version, resource, kind] = self.names();
        ServedType {
            type_id: TypeId::new(group, resource),
            version: version.to_owned(),
            kind: kind.to_owned(),
            namespaced: self.is_namespaced(),
            sensitive: matches!(self, Self::Secret | Self::TenantSecret),
        }
    }

    /// Returns the kind of an object.
    pub fn of(value: &Value) -> Self {
        let name = value["kind"].as_str();
        let found = Self::ALL.iter().find(|kind| Some(kind.names()[3]) == name);
        *found.expect("every object is made here")
    }
}

/// Returns the catalog with every kind.
pub fn catalog() -> TypeCatalog {
    let served: Vec<ServedType> = Kind::ALL.iter().map(|kind| kind.served()).collect();
    served.iter().collect()
}

/// Returns the identity of an object.
pub fn id_of(value: &Value) -> ResourceId {
    let kind = Kind::of(value);
    let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str);
    let namespace = text("/metadata/namespace").unwrap_or(TEAM);
    let name = text("/metadata/name").unwrap_or_default();
    ResourceId {
        type_id: kind.served().type_id,
        namespace: kind
            .is_namespaced()
            .then(|| Namespace::new(namespace).expect("generated names are valid")),
        name: ObjectName::new(name).expect("generated names are valid"),
    }
}

/// Makes an object of a kind.
pub fn object(kind: Kind, name: &str, rng: &mut Rng) -> Value {
    let mut metadata = Map::new();
    metadata.insert("name".to_owned(), name.into());
    if kind.is_namespaced() {
        metadata.insert("namespace".to_owned(), TEAM.into());
    }
    if !rng.once_in(3) {
        let labels = json!({"app.kubernetes.io/name": word(rng), "team": word(rng)});
        metadata.insert("labels".to_owned(), labels);
    }
    if rng.once_in(3) {
        let annotations = json!({"example.com/owner": sentence(rng), "example.com/rank": number(rng).to_string()});
        metadata.insert("annotations".to_owned(), annotations);
    }
    let served = kind.served();
    let mut value = json!({
        "apiVersion": served.api_version(), "kind": served.kind, "metadata": metadata,
    });
    if let (Some(map), Value::Object(body)) = (value.as_object_mut(), body(kind, rng)) {
        map.extend(body);
    }
    value
}

fn body(kind: Kind, rng: &mut Rng) -> Value {
    match kind {
        Kind::ConfigMap => json!({"data": data(rng)}),
        Kind::Secret => json!({"type": "Opaque", "data": {
            "password": base64(rng), "token": base64(rng), "user": base64(rng),
        }}),
        Kind::TenantSecret => json!({"data": {"token": base64(rng), "user": base64(rng)}}),
        Kind::Service => json!({"spec": {
            "selector": {"app": word(rng)},
            "ports": [port("http", rng), port("metrics", rng)],
        }}),
        Kind::ServiceAccount => json!({
            "automountServiceAccountToken": rng.once_in(2),
            "imagePullSecrets": [{"name": word(rng)}, {"name": word(rng)}],
        }),
        Kind::Deployment => {
            let app = word(rng);
            json!({"spec": {
                "replicas": 2 + rng.below(40),
                "selector": {"matchLabels": {"app": app}},
                "template": {"metadata": {"labels": {"app": app}}, "spec": pod(rng)},
            }})
        }
        Kind::StatefulSet => {
            let app = word(rng);
            json!({"spec": {
                "serviceName": word(rng),
                "replicas": 2 + rng.below(40),
                "selector": {"matchLabels": {"app": app}},
                "template": {"metadata": {"labels": {"app": app}}, "spec": pod(rng)},
            }})
        }
        Kind::DaemonSet => {
            let app = word(rng);
            json!({"spec": {
                "selector": {"matchLabels": {"app": app}},
                "template": {"metadata": {"labels": {"app": app}}, "spec": pod(rng)},
            }})
        }
        Kind::Rollout => {
            let app = word(rng);
            json!({"spec": {
                "replicas": 2 + rng.below(40),
                "selector": {"matchLabels": {"app": app}},
                "template": {"metadata": {"labels": {"app": app}}, "spec": pod(rng)},
            }})
        }
        Kind::ReplicationController => {
            let app = word(rng);
            json!({"spec": {
                "replicas": 2 + rng.below(40),
                "selector": {"app": app},
                "template": {"metadata": {"labels": {"app": app}}, "spec": pod(rng)},
            }})
        }
        Kind::CronJob => json!({"spec": {
            "schedule": format!("{} * * * *", rng.below(60)),
            "suspend": rng.once_in(2),
            "jobTemplate": {"spec": {"template": {"spec": {
                "restartPolicy": "OnFailure", "containers": [container("job", rng)],
            }}}},
        }}),
        Kind::Ingress => json!({"spec": {
            "ingressClassName": word(rng),
            "rules": [rule(rng), rule(rng)],
        }}),
        Kind::ClusterRole => json!({"rules": [
            {"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["get", "list"]},
            {"apiGroups": [""], "resources": [word(rng), "configmaps"], "verbs": ["watch", "get"]},
        ]}),
        Kind::Widget | Kind::Zone => json!({"spec": {
            "size": number(rng), "ratio": 0.5, "enabled": rng.once_in(2), "title": sentence(rng),
            "items": [word(rng), word(rng), word(rng)],
            "parts": [{"name": word(rng), "weight": number(rng)}, {"name": word(rng), "weight": number(rng)}],
            "deep": {"er": {"value": word(rng), "mode": 420}},
        }}),
    }
}

fn pod(rng: &mut Rng) -> Value {
    let mut containers = vec![container("app", rng)];
    if rng.once_in(2) {
        containers.push(container("sidecar", rng));
    }
    json!({"serviceAccountName": word(rng), "containers": containers, "volumes": [
        {"name": "scratch", "emptyDir": {}}, {"name": "config", "configMap": {"name": word(rng)}},
    ]})
}

/// Makes a container.
pub fn container(name: &str, rng: &mut Rng) -> Value {
    json!({
        "name": name, "image": image(rng), "args": [format!("--{}", word(rng)), word(rng)],
        "env": [{"name": "MODE", "value": word(rng)}, {"name": "LEVEL", "value": number(rng).to_string()}],
        "ports": [{"name": "http", "containerPort": 1 + rng.below(60_000)}],
        "resources": {"limits": {"cpu": "500m", "memory": "64Mi"}},
    })
}

/// Makes the port of a Service.
pub fn port(name: &str, rng: &mut Rng) -> Value {
    json!({"name": name, "port": 1 + rng.below(30_000), "targetPort": 30_001 + rng.below(30_000)})
}

/// Makes a rule of an Ingress.
pub fn rule(rng: &mut Rng) -> Value {
    json!({"host": format!("{}.example.com", word(rng)), "http": {"paths": [{
        "path": "/", "pathType": "Prefix",
        "backend": {"service": {"name": word(rng), "port": {"number": 1 + rng.below(60_000)}}},
    }]}})
}

fn data(rng: &mut Rng) -> Map<String, Value> {
    let mut data = Map::new();
    for index in 0..2 + rng.below(4) {
        data.insert(format!("key-{index}"), text(rng));
    }
    data
}

/// Returns a text of any kind.
pub fn text(rng: &mut Rng) -> Value {
    match rng.below(6) {
        0 => rng.one(&AWKWARD).into(),
        1 => rng.one(&LINES).into(),
        2 => sentence(rng).into(),
        3 => format!("first line {}\nsecond: line\n", rng.below(1000)).into(),
        _ => word(rng).into(),
    }
}

/// Returns a word that is hardly ever drawn twice.
pub fn word(rng: &mut Rng) -> String {
    let stem = rng.one(&["cart", "mail", "auth", "search", "pay"]);
    format!("{stem}-{}", rng.below(1_000_000))
}

/// Returns some words.
pub fn sentence(rng: &mut Rng) -> String {
    format!(
        "{} goes to {} by way of {}",
        word(rng),
        word(rng),
        word(rng)
    )
}

/// Returns a number that is hardly ever drawn twice.
pub fn number(rng: &mut Rng) -> u64 {
    100 + rng.number() % 1_000_000
}

/// Returns the name of an image.
pub fn image(rng: &mut Rng) -> String {
    let tag = rng.below(1_000_000);
    match rng.below(4) {
        0 => format!("registry.example.com:5000/shop/{}:{tag}", word(rng)),
        1 => format!("quay.io/shop/{}@sha256:{tag:064x}", word(rng)),
        _ => format!("{}:1.{tag}", word(rng)),
    }
}

/// Returns random bytes as Secrets hold them.
pub fn base64(rng: &mut Rng) -> String {
    const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    (0..24).map(|_| char::from(rng.one(DIGITS))).collect()
}

/// Makes a live object with server metadata and, usually, defaults.
pub fn live(value: &Value, rng: &mut Rng) -> Arc<DesiredObject> {
    let mut value = value.clone();
    if !rng.once_in(3) {
        value = filled(&value);
        if let Some(metadata) = value.pointer_mut("/spec/template/metadata") {
            add(metadata, "creationTimestamp", Value::Null);
        }
    }
    kept(&value, rng)
}

/// Adds the API server's defaults.
pub fn filled(value: &Value) -> Value {
    let mut value = value.clone();
    let kind = Kind::of(&value);
    add_defaults(&mut value, kind);
    value
}

/// Makes a live object with server metadata but no defaults.
pub fn kept(value: &Value, rng: &mut Rng) -> Arc<DesiredObject> {
    let kind = Kind::of(value);
    let mut value = value.clone();
    add_bookkeeping(&mut value, kind, rng);
    let value = value.as_object().cloned().unwrap_or_default();
    let live = LiveObject {
        served: Arc::new(kind.served()),
        value,
    };
    Arc::new(sanitize(&live).expect("generated objects are not left out"))
}

fn add_bookkeeping(value: &mut Value, kind: Kind, rng: &mut Rng) {
    let metadata = &mut value["metadata"];
    if kind.is_namespaced() {
        add(metadata, "namespace", json!(TEAM));
    }
    metadata["uid"] = json!(format!(
        "00000000-0000-0000-0000-{:012}",
        rng.below(1_000_000)
    ));
    metadata["resourceVersion"] = json!(rng.below(1_000_000).to_string());
    metadata["generation"] = json!(1 + rng.below(9));
    metadata["creationTimestamp"] = json!("2026-01-02T03:04:05Z");
    if rng.once_in(2) {
        let last = json!("{\"apiVersion\":\"v1\"}\n");
        add(metadata, "annotations", json!({}));
        metadata["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] = last;
    }
    if kind == Kind::Service {
        add(&mut value["spec"], "clusterIP", json!("10.96.12.7"));
        add(&mut value["spec"], "clusterIPs", json!(["10.96.12.7"]));
    }
    if !matches!(
        kind,
        Kind::ConfigMap | Kind::Secret | Kind::TenantSecret | Kind::ClusterRole
    ) {
        value["status"] = json!({"observedGeneration": 1, "phase": "Ready"});
    }
}

fn add_defaults(value: &mut Value, kind: Kind) {
    match kind {
        Kind::Deployment => {
            let spec = &mut value["spec"];
            add(spec, "progressDeadlineSeconds", json!(600));
            add(spec, "revisionHistoryLimit", json!(10));
            let rolling = json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}});
            add(spec, "strategy", rolling);
            add_pod_defaults(&mut spec["template"]["spec"], "Always");
        }
        Kind::CronJob => {
            let spec = &mut value["spec"];
            add(spec, "concurrencyPolicy", json!("Allow"));
            add(spec, "successfulJobsHistoryLimit", json!(3));
            add(spec, "failedJobsHistoryLimit", json!(1));
            add_pod_defaults(
                &mut spec["jobTemplate"]["spec"]["template"]["spec"],
                "Always",
            );
        }
        Kind::Service => {
            let spec = &mut value["spec"];
            add(spec, "type", json!("ClusterIP"));
            add(spec, "sessionAffinity", json!("None"));
            add(spec, "internalTrafficPolicy", json!("Cluster"));
            for port in spec["ports"].as_array_mut().into_iter().flatten() {
                add(port, "protocol", json!("TCP"));
            }
        }
        _ => {}
    }
}

fn add_pod_defaults(pod: &mut Value, restart: &str) {
    add(pod, "restartPolicy", json!(restart));
    add(pod, "dnsPolicy", json!("ClusterFirst"));
    add(pod, "schedulerName", json!("default-scheduler"));
    add(pod, "terminationGracePeriodSeconds", json!(30));
    add(pod, "securityContext", json!({}));
    if let Some(account) = pod.get("serviceAccountName").cloned() {
        add(pod, "serviceAccount", account);
    }
    for container in pod["containers"].as_array_mut().into_iter().flatten() {
        add(
            container,
            "terminationMessagePath",
            json!("/dev/termination-log"),
        );
        add(container, "terminationMessagePolicy", json!("File"));
        add(container, "imagePullPolicy", json!("IfNotPresent"));
        for port in container["ports"].as_array_mut().into_iter().flatten() {
            add(port, "protocol", json!("TCP"));
        }
    }
    for volume in pod["volumes"].as_array_mut().into_iter().flatten() {
        if let Some(config) = volume.get_mut("configMap") {
            add(config, "defaultMode", json!(420));
        }
    }
}

fn add(to: &mut Value, key: &str, value: Value) {
    if let Some(map) = to.as_object_mut() {
        map.entry(key).or_insert(value);
    }
}
