//! Sanitising, over every built-in kind: each is given all the fields that any kind loses, and some that none may.

#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use std::sync::Arc;

use manifests::folder::built_in_types;
use model::sanitize::sanitize;
use model::{LiveObject, Sensitivity};
use serde_json::Value;

const LIVE: &str = "
metadata:
  name: x
  namespace: demo
  uid: 8a1c
  resourceVersion: '7'
  generation: 2
  creationTimestamp: '2026-11-30T00:00:00Z'
  deletionGracePeriodSeconds: 30
  selfLink: /x
  generateName: x-
  managedFields: [{manager: kubectl, fieldsV1: {}}]
  ownerReferences: [{kind: Widget, name: w}]
  finalizers: [a.b/c]
  labels: {app: x, job-name: x, kro.run/owned: 'true'}
  annotations: {cert-manager.io/inject-ca-from: a/b, kcp.io/cluster: c, kustomize.toolkit.fluxcd.io/prune: disabled}
spec:
  claimRef: {name: c}
  clusterIP: 10.0.0.1
  clusterIPs: [10.0.0.1]
  conversion: {webhook: {clientConfig: {caBundle: YQ==, url: u}}}
  finalizers: [kubernetes]
  healthCheckNodePort: 30001
  internalTrafficPolicy: Cluster
  ipFamilies: [IPv4]
  ports: [{port: 80, nodePort: 30002}]
  selector: {app: x}
  storageClassName: standard
  template: {metadata: {labels: {app: x, controller-uid: 8a1c}}}
  volumeMode: Block
  volumeName: v
webhooks: [{clientConfig: {caBundle: YQ==, url: u}}]
data: {a: b}
rules: [{verbs: [get]}]
status: {phase: Ready}
";

const EVERY_KIND_LOSES: [&str; 13] = [
    ".metadata.annotations.kcp.io/cluster",
    ".metadata.creationTimestamp",
    ".metadata.deletionGracePeriodSeconds",
    ".metadata.finalizers",
    ".metadata.generateName",
    ".metadata.generation",
    ".metadata.labels.kro.run/owned",
    ".metadata.managedFields",
    ".metadata.ownerReferences",
    ".metadata.resourceVersion",
    ".metadata.selfLink",
    ".metadata.uid",
    ".status",
];

fn loses_too(kind: &str) -> &'static [&'static str] {
    match kind {
        "CustomResourceDefinition" => &[".spec.conversion.webhook.clientConfig.caBundle"],
        "Job" => &[
            ".metadata.labels.job-name",
            ".spec.selector",
            ".spec.template.metadata.labels.controller-uid",
        ],
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            &[".webhooks.clientConfig.caBundle"]
        }
        "Namespace" => &[".spec.finalizers"],
        "PersistentVolume" => &[".spec.claimRef"],
        "PersistentVolumeClaim" => &[".spec.volumeName"],
        "Service" => &[
            ".spec.clusterIP",
            ".spec.clusterIPs",
            ".spec.healthCheckNodePort",
            ".spec.ports.nodePort",
        ],
        _ => &[],
    }
}

#[test]
fn sanitizing_removes_exactly_the_listed_fields_of_every_built_in_kind() {
    let types = built_in_types(&Sensitivity::default());
    assert_eq!(
        types.len(),
        include_str!("../../data/kinds.jsonl").lines().count()
    );
    let value = yaml::values(LIVE).unwrap().remove(0);
    for served in types {
        let live = LiveObject {
            served: Arc::new(served),
            value: value.as_object().unwrap().clone(),
        };
        let kept = Value::Object(sanitize(&live).unwrap().value());
        let mut found = lost("", &value, &kept);
        let mut expected = [&EVERY_KIND_LOSES[..], loses_too(&live.served.kind)].concat();
        found.sort_unstable();
        expected.sort_unstable();
        assert_eq!(found, expected, "{}", live.served.kind);
    }
}

/// Returns the paths of removed and changed fields.
fn lost(path: &str, live: &Value, kept: &Value) -> Vec<String> {
    match (live, kept) {
        (Value::Object(live), Value::Object(_)) => live
            .iter()
            .flat_map(|(key, live)| lost(&format!("{path}.{key}"), live, &kept[key]))
            .collect(),
        (Value::Array(live), Value::Array(_)) => live
            .iter()
            .enumerate()
            .flat_map(|(at, live)| lost(path, live, &kept[at]))
            .collect(),
        _ if live == kept => Vec::new(),
        _ => vec![path.to_owned()],
    }
}
