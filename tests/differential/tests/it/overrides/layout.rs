//! Repositories in which `production` and `staging` share their workloads.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::facts::{IMAGE, WEB, WORKER, tag};

pub(super) type Files = BTreeMap<String, String>;

pub(super) const OVERLAY: &str = "production/kustomization.yaml";
/// The number of every value at first.
pub(super) const FIRST: usize = 4;

const TEMPLATE: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: {{ .Values.replicas }}
  template:
    spec:
      containers:
        - name: app
          image: example.com/till:{{ .Values.image.tag }}
          resources: {limits: {memory: {{ .Values.memory }} }}
          env:
            {{- range $name, $value := .Values.env }}
            - {name: {{ $name }}, value: {{ $value }} }
            {{- end }}
";

/// Where production's overrides go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    Overlay,
    /// An overlay with an `images` entry, in which a pipeline releases.
    Pipeline,
    /// An overlay with a patch of the team.
    TeamPatch,
    /// The settings of a Kustomization that deploys the base.
    Applier,
    /// A patch of the base's HelmRelease, which has the values.
    HelmPatch,
    /// The overlay's own HelmRelease, above the defaults of the chart.
    HelmRelease,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Layout {
    pub(super) route: Route,
    /// Whether the workloads are Rollouts, whose lists have no merge keys.
    pub(super) is_custom: bool,
}

impl Layout {
    pub(super) const ALL: [Self; 9] = [
        Self::new(Route::Overlay, false),
        Self::new(Route::Overlay, true),
        Self::new(Route::Pipeline, false),
        Self::new(Route::Pipeline, true),
        Self::new(Route::TeamPatch, false),
        Self::new(Route::Applier, false),
        Self::new(Route::Applier, true),
        Self::new(Route::HelmPatch, false),
        Self::new(Route::HelmRelease, false),
    ];

    pub(super) const fn new(route: Route, is_custom: bool) -> Self {
        Self { route, is_custom }
    }

    pub(super) fn is_chart(self) -> bool {
        matches!(self.route, Route::HelmPatch | Route::HelmRelease)
    }

    pub(super) fn first_workloads(self) -> Vec<Value> {
        let values = json!({"replicas": FIRST, "image": {"tag": tag(FIRST)}, "memory": "400Mi", "env": {"MODE": "mode-4", "POOL": "pool-4", "ZONE": "zone-4"}});
        let mut web = chart_output(&values);
        if self.is_chart() {
            return vec![web];
        }
        if self.is_custom {
            (web["apiVersion"], web["kind"]) = ("argoproj.io/v1alpha1".into(), "Rollout".into());
        }
        let mut worker = web.clone();
        worker["metadata"]["name"] = WORKER.into();
        super::facts::containers(&mut web).insert(0, sidecar("proxy"));
        vec![web, worker]
    }

    /// Returns the files of the two environments.
    pub(super) fn own_files(self) -> Files {
        let mut files = Files::new();
        for name in ["production", "staging"] {
            let mut put = |file: &str, text: String| files.insert(format!("{name}/{file}"), text);
            let more = match self.route {
                Route::Overlay | Route::HelmPatch => String::new(),
                Route::Pipeline => format!("images:\n- name: {IMAGE}\n  newTag: {}\n", tag(FIRST)),
                Route::TeamPatch => {
                    let patch = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": WEB, "namespace": "shop"}, "spec": {"minReadySeconds": 5}});
                    put("own.yaml", yaml(&patch));
                    "patches:\n- path: own.yaml\n  target: {kind: Deployment, name: web}\n"
                        .to_owned()
                }
                Route::HelmRelease => {
                    put("own.yaml", yaml(&release(&json!({"owner": "the team"}))));
                    "- own.yaml\n".to_owned()
                }
                Route::Applier => {
                    put("shop.yaml", yaml(&applier("shop", "base")));
                    continue;
                }
            };
            put(
                "kustomization.yaml",
                format!("resources:\n- ../base\n{more}"),
            );
        }
        files
    }

    /// Returns the files that both read.
    pub(super) fn shared_files(self, workloads: &[Value]) -> Files {
        let mut objects = vec![
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "shop"}}),
        ];
        let mut files = Files::new();
        if self.is_chart() {
            let mut defaults = values_of(&workloads[0]);
            if self.route == Route::HelmPatch {
                objects.push(release(&defaults));
                defaults = json!({"env": {}});
            }
            files.insert(
                "chart/Chart.yaml".into(),
                "apiVersion: v2\nname: web\nversion: 1.0.0\n".into(),
            );
            files.insert("chart/values.yaml".into(), yaml(&defaults));
            files.insert("chart/templates/web.yaml".into(), TEMPLATE.into());
        } else {
            objects.extend_from_slice(workloads);
        }
        files.insert(
            "base/kustomization.yaml".into(),
            "resources:\n- all.yaml\n".into(),
        );
        files.insert(
            "base/all.yaml".into(),
            Vec::from_iter(objects.iter().map(yaml)).join("---\n"),
        );
        files
    }
}

pub(super) fn sidecar(name: &str) -> Value {
    json!({"name": name, "image": format!("example.com/{name}:v1"), "resources": {"limits": {"memory": "400Mi"}}})
}

/// Returns what the chart's template gives.
pub(super) fn chart_output(values: &Value) -> Value {
    let mut variables = Vec::from_iter(values["env"].as_object().into_iter().flatten());
    variables.retain(|(_, value)| !value.is_null());
    variables.sort_by_key(|(name, _)| *name);
    let container = json!({
        "name": "app",
        "image": format!("{IMAGE}:{}", values["image"]["tag"].as_str().unwrap_or_default()),
        "resources": {"limits": {"memory": values["memory"]}},
        "env": Value::from_iter(variables.iter().map(|(name, value)| json!({"name": name, "value": value}))),
    });
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": WEB, "namespace": "shop"},
        "spec": {"replicas": values["replicas"], "template": {"spec": {"containers": [container]}}}})
}

fn values_of(workload: &Value) -> Value {
    let container = &workload["spec"]["template"]["spec"]["containers"][0];
    let variables = container["env"].as_array().unwrap().iter();
    json!({
        "replicas": workload["spec"]["replicas"],
        "image": {"tag": container["image"].as_str().unwrap().rsplit(':').next()},
        "memory": container["resources"]["limits"]["memory"],
        "env": Value::from_iter(variables.map(|it| (it["name"].as_str().unwrap(), it["value"].clone()))),
    })
}

pub(super) fn applier(name: &str, path: &str) -> Value {
    json!({
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": name, "namespace": "flux-system"},
        "spec": {"path": format!("./{path}"), "sourceRef": {"kind": "GitRepository", "name": "flux-system"}},
    })
}

fn release(values: &Value) -> Value {
    json!({
        "apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": WEB, "namespace": "shop"},
        "spec": {"chart": {"spec": {"chart": "./chart", "sourceRef": {"kind": "GitRepository", "name": "flux-system"}}}, "values": values},
    })
}

fn yaml(value: &Value) -> String {
    serde_yaml::to_string(value).unwrap()
}
