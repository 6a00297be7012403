//! Two small charts, and releases that plain Helm installs beside the usual mirror.

use anyhow::Result;
use serde_json::{Value, json};
use testkit::GitClone;

use crate::env::{OPERATOR_NAMESPACE, TEAM};

/// The chart of a Deployment that has the release's name, with a hook and an optional ConfigMap.
pub const SERVER: &str = "charts/server";
/// The chart of a ConfigMap that has the release's name, and `data.color` and `data.size` of its values.
pub const PANEL: &str = "charts/panel";
/// The name and the folder of [`target`].
pub const TARGET: &str = "releases";

const DEPLOYMENT: &str = "apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  replicas: {{ .Values.replicaCount }}
  revisionHistoryLimit: 4
  selector:
    matchLabels: {app: server}
  template:
    metadata:
      labels: {app: server}
    spec:
      containers:
        - name: main
          image: server:{{ .Values.image.tag }}
          {{- with .Values.extraEnv }}
          env: {{ toJson . }}
          {{- end }}
";
const OTHERS: &str = "apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-hook
  annotations: {helm.sh/hook: 'pre-upgrade,pre-rollback'}
data:
  version: {{ .Values.image.tag }}
{{- if .Values.banner }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-banner
{{- end }}
";
const CONFIG_MAP: &str = "apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
data:
  color: {{ quote .Values.data.color }}
  size: {{ quote .Values.data.size }}
";

/// Writes both charts into a working tree.
pub fn write_charts(clone: &GitClone) -> Result<()> {
    [
        (
            SERVER,
            "Chart.yaml",
            "apiVersion: v2\nname: server\nversion: 1.0.0\n",
        ),
        (
            SERVER,
            "values.yaml",
            "replicaCount: 1\nimage:\n  tag: v1\nextraEnv: []\nbanner: false\n",
        ),
        (SERVER, "templates/deployment.yaml", DEPLOYMENT),
        (SERVER, "templates/others.yaml", OTHERS),
        (
            PANEL,
            "Chart.yaml",
            "apiVersion: v2\nname: panel\nversion: 1.0.0\n",
        ),
        (
            PANEL,
            "values.yaml",
            "data:\n  color: white\n  size: small\n",
        ),
        (PANEL, "templates/panel.yaml", CONFIG_MAP),
    ]
    .iter()
    .try_for_each(|(chart, file, text)| clone.write(&format!("{chart}/{file}"), text))
}

/// Returns the path of a release's values in the repository.
pub fn values_file(name: &str) -> String {
    format!("{TARGET}/{name}.yaml")
}

/// Returns Helm's arguments that install or upgrade a release from a working tree.
pub fn upgrade(clone: &GitClone, name: &str, chart: &str) -> Vec<String> {
    let path = |file: &str| clone.path().join(file).display().to_string();
    let words = format!("upgrade --install --disable-openapi-validation -n {TEAM} {name} -f");
    let words = words.split(' ').map(str::to_owned);
    words
        .chain([path(&values_file(name)), path(chart)])
        .collect()
}

/// Returns an entry of `spec.helm.releases`.
pub fn entry(name: &str, chart: &str) -> Value {
    json!({"name": name, "namespace": TEAM, "chart": chart, "valuesFiles": [values_file(name)]})
}

/// Returns a target on the GitBranch `main` that edits the values of these releases, and its rule.
pub fn target(releases: &[Value], resources: &[&str]) -> [Value; 2] {
    let target = json!({
        "gitBranchRef": {"name": "main"},
        "kubeProviderRef": {"name": "local", "namespace": OPERATOR_NAMESPACE},
        "path": TARGET,
        "commit": {"window": {"idleTimeout": "0s"}},
        "helm": {"values": "Edit", "releases": releases},
    });
    let rule = json!({"gitTargetRef": {"name": TARGET}, "rules": [{"apiGroups": ["", "apps"], "resources": resources}]});
    [("GitTarget", target), ("WatchRule", rule)].map(|(kind, spec)| {
        json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": kind,
            "metadata": {"name": TARGET, "namespace": TEAM}, "spec": spec,
        })
    })
}
