use serde_json::{Value, json};

use super::*;
use crate::resource::{ServedType, TypeId};

fn live(group: &str, resource: &str, kind: &str, value: Value) -> LiveObject {
    let served = ServedType {
        type_id: TypeId::new(group, resource),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespaced: !matches!(
            kind,
            "Namespace" | "PersistentVolume" | "CustomResourceDefinition"
        ),
        sensitive: false,
    };
    LiveObject {
        served: served.into(),
        value: value.as_object().unwrap().clone(),
    }
}

fn value(live: &LiveObject) -> Value {
    Value::Object(sanitize(live).unwrap().value())
}

fn withheld(live: &LiveObject) -> Vec<String> {
    sanitize(live)
        .unwrap()
        .withheld
        .iter()
        .map(|field| field.path.join("."))
        .collect()
}

#[test]
fn server_owned_fields_are_removed_and_all_others_kept() {
    let object = live(
        "",
        "configmaps",
        "ConfigMap",
        json!({
            "apiVersion": "v1", "kind": "ConfigMap", "immutable": true, "data": {"a": "1"}, "status": {"x": 1},
            "metadata": {
                "name": "app", "namespace": "team-a", "uid": "u", "resourceVersion": "7", "generation": 2,
                "creationTimestamp": "2026-01-01T00:00:00Z", "managedFields": [], "finalizers": ["x/y"],
                "labels": {"app": "x", "kustomize.toolkit.fluxcd.io/name": "k", "kro.run/owned": "true"},
                "annotations": {
                    "kubectl.kubernetes.io/last-applied-configuration": "{}",
                    "kustomize.toolkit.fluxcd.io/prune": "disabled",
                    "kustomize.toolkit.fluxcd.io/checksum": "abc",
                    "argocd.argoproj.io/sync-wave": "1",
                    "argocd.argoproj.io/tracking-id": "app:/ConfigMap:team-a/app",
                },
            },
        }),
    );
    assert_eq!(
        value(&object),
        json!({
            "apiVersion": "v1", "kind": "ConfigMap", "immutable": true, "data": {"a": "1"},
            "metadata": {
                "name": "app", "namespace": "team-a", "labels": {"app": "x"},
                "annotations": {
                    "kustomize.toolkit.fluxcd.io/prune": "disabled", "argocd.argoproj.io/sync-wave": "1",
                },
            },
        })
    );
    assert_eq!(withheld(&object), ["metadata.finalizers"]);
    let desired = sanitize(&object).unwrap();
    assert_eq!((desired.resource_version(), desired.generation()), ("7", 2));
    assert_eq!(
        desired.applier(),
        Some(&ApplierOwner::Flux {
            namespace: String::new(),
            name: "k".to_owned()
        })
    );
}

#[test]
fn a_list_item_gets_its_api_version_and_kind() {
    let object = live(
        "apps",
        "deployments",
        "Deployment",
        json!({"metadata": {"name": "a", "namespace": "b"}}),
    );
    let value = value(&object);
    assert_eq!(
        (&value["apiVersion"], &value["kind"]),
        (&json!("apps/v1"), &json!("Deployment"))
    );
}

#[test]
fn a_map_that_loses_its_last_entry_is_absent() {
    let object = live(
        "",
        "configmaps",
        "ConfigMap",
        json!({"metadata": {"name": "a", "namespace": "b", "labels": {"kro.run/x": "y"},
            "annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}}),
    );
    assert_eq!(
        value(&object),
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "b"}})
    );
}

fn service(spec: &Value, fields: &Value) -> LiveObject {
    live(
        "",
        "services",
        "Service",
        json!({"metadata": {"name": "s", "namespace": "n",
            "managedFields": [{"manager": "kubectl", "fieldsV1": {"f:spec": fields}}]}, "spec": spec}),
    )
}

#[test]
fn allocated_addresses_and_ports_are_removed_and_explicit_ones_kept() {
    let spec = json!({"clusterIP": "10.0.0.7", "clusterIPs": ["10.0.0.7"], "ipFamilies": ["IPv4"],
        "ports": [{"port": 80, "protocol": "TCP", "nodePort": 30001}, {"port": 81, "protocol": "TCP", "nodePort": 30002}]});
    let set = json!({"f:ports": {"k:{\"port\":81,\"protocol\":\"TCP\"}": {"f:nodePort": {}}}});
    let object = service(&spec, &set);
    assert_eq!(
        value(&object)["spec"],
        json!({"ipFamilies": ["IPv4"],
            "ports": [{"port": 80, "protocol": "TCP"}, {"port": 81, "protocol": "TCP", "nodePort": 30002}]})
    );
    assert_eq!(
        withheld(&object),
        ["spec.clusterIP", "spec.clusterIPs", "spec.ports.0.nodePort"]
    );
    let pinned = service(&spec, &json!({"f:clusterIP": {}, "f:clusterIPs": {}}));
    assert_eq!(value(&pinned)["spec"]["clusterIP"], "10.0.0.7");
}

#[test]
fn a_headless_service_stays_headless() {
    let object = service(
        &json!({"clusterIP": "None", "clusterIPs": ["None"]}),
        &json!({}),
    );
    assert_eq!(
        value(&object)["spec"],
        json!({"clusterIP": "None", "clusterIPs": ["None"]})
    );
}

#[test]
fn a_custom_kind_named_service_keeps_its_fields() {
    let object = live(
        "serving.knative.dev",
        "services",
        "Service",
        json!({"metadata": {"name": "s", "namespace": "n"}, "spec": {"clusterIP": "x"}}),
    );
    assert_eq!(value(&object)["spec"]["clusterIP"], "x");
}

#[test]
fn a_bound_volume_name_is_removed_and_an_explicit_one_kept() {
    let claim = |manager: &str| {
        live(
            "",
            "persistentvolumeclaims",
            "PersistentVolumeClaim",
            json!({"metadata": {"name": "c", "namespace": "n",
                "managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {"f:volumeName": {}}}}]},
                "spec": {"volumeName": "pv-1", "volumeMode": "Block"}}),
        )
    };
    assert_eq!(
        value(&claim("kube-controller-manager"))["spec"],
        json!({"volumeMode": "Block"})
    );
    assert_eq!(value(&claim("kubectl"))["spec"]["volumeName"], "pv-1");
}

#[test]
fn a_ca_bundle_is_removed_only_where_it_is_marked_as_injected() {
    let hook = |annotations: Value| {
        live(
            "admissionregistration.k8s.io",
            "validatingwebhookconfigurations",
            "ValidatingWebhookConfiguration",
            json!({"metadata": {"name": "w", "namespace": "n", "annotations": annotations},
                "webhooks": [{"name": "a", "clientConfig": {"caBundle": "QQ==", "url": "https://x"}}]}),
        )
    };
    let injected = value(&hook(json!({"cert-manager.io/inject-ca-from": "a/b"})));
    assert_eq!(
        injected["webhooks"][0]["clientConfig"],
        json!({"url": "https://x"})
    );
    assert_eq!(
        value(&hook(json!({"x": "y"})))["webhooks"][0]["clientConfig"]["caBundle"],
        "QQ=="
    );
}

#[test]
fn the_spec_of_a_namespace_is_removed() {
    let object = live(
        "",
        "namespaces",
        "Namespace",
        json!({"metadata": {"name": "n"}, "spec": {"finalizers": ["kubernetes"]}}),
    );
    assert_eq!(
        value(&object),
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "n"}})
    );
}

#[test]
fn generated_objects_are_left_out() {
    let configmap = |name: &str, extra: Value| {
        let mut metadata = json!({"name": name, "namespace": "n"});
        metadata
            .as_object_mut()
            .unwrap()
            .extend(extra.as_object().unwrap().clone());
        live("", "configmaps", "ConfigMap", json!({"metadata": metadata}))
    };
    let owned = configmap(
        "x",
        json!({"ownerReferences": [{"kind": "App", "name": "a", "controller": true}]}),
    );
    assert_eq!(
        sanitize(&owned).unwrap_err(),
        LeftOut::ControllerOwned {
            owner: "App/a".to_owned()
        }
    );
    let merely_owned = configmap(
        "x",
        json!({"ownerReferences": [{"kind": "App", "name": "a"}]}),
    );
    assert!(sanitize(&merely_owned).is_ok());
    assert!(
        !sanitize(&configmap("kube-root-ca.crt", json!({})))
            .unwrap_err()
            .protects_document()
    );
    let leader = configmap(
        "l",
        json!({"annotations": {"control-plane.alpha.kubernetes.io/leader": "{}"}}),
    );
    assert!(sanitize(&leader).unwrap_err().protects_document());
    let gone = configmap("x", json!({"deletionTimestamp": "2026-01-01T00:00:00Z"}));
    assert_eq!(sanitize(&gone).unwrap_err(), LeftOut::Terminating);
}

#[test]
fn the_digest_depends_only_on_content() {
    let at = |version: &str, data: &str| {
        let object = live(
            "",
            "configmaps",
            "ConfigMap",
            json!({"metadata": {"name": "a", "namespace": "b", "resourceVersion": version}, "data": {"k": data}}),
        );
        sanitize(&object).unwrap().digest()
    };
    assert_eq!(at("1", "x"), at("2", "x"));
    assert_ne!(at("1", "x"), at("1", "y"));
}

fn filled(live: &LiveObject) -> Vec<String> {
    sanitize(live)
        .unwrap()
        .filled
        .iter()
        .map(|field| format!("{} by {:?}", field.path.join("."), field.by))
        .collect()
}

fn managed(manager: &str, subresource: &str, fields: Value) -> Value {
    json!({"manager": manager, "operation": "Update", "subresource": subresource, "fieldsV1": fields})
}

#[test]
fn replicas_set_by_a_controller_are_marked_as_autoscaled() {
    let replicas = json!({"f:spec": {"f:replicas": {}}});
    let deployment = |managers: Value| {
        live(
            "apps",
            "deployments",
            "Deployment",
            json!({
                "apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": 4},
                "metadata": {"name": "web", "namespace": "team-a", "managedFields": managers},
            }),
        )
    };
    let person = managed("kubectl", "", json!({"f:spec": {"f:template": {}}}));
    let scaler = managed("kube-controller-manager", "scale", replicas.clone());
    let scaled = deployment(json!([person, scaler]));
    assert_eq!(
        filled(&scaled),
        ["spec.replicas by Autoscaler { manager: \"kube-controller-manager\" }"]
    );
    let by_a_person = deployment(json!([
        person,
        managed("kubectl", "scale", replicas.clone())
    ]));
    assert!(filled(&by_a_person).is_empty());
    let not_scaled = managed("kube-controller-manager", "", replicas.clone());
    assert!(filled(&deployment(json!([person, not_scaled]))).is_empty());
    let shared = deployment(json!([scaler, managed("alice", "", replicas)]));
    assert!(
        filled(&shared).is_empty(),
        "somebody else says the same number"
    );
    let digest = |live: &LiveObject| sanitize(live).unwrap().digest();
    assert_ne!(
        digest(&scaled),
        digest(&by_a_person),
        "a person who takes the number over is heard"
    );
}

#[test]
fn defaulted_ip_families_are_marked_as_filled_in() {
    let service = |fields: Value| {
        live(
            "",
            "services",
            "Service",
            json!({
                "apiVersion": "v1", "kind": "Service",
                "spec": {"ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack"},
                "metadata": {
                    "name": "web", "namespace": "team-a",
                    "managedFields": [managed("kubectl", "", fields)],
                },
            }),
        )
    };
    assert_eq!(
        filled(&service(json!({"f:spec": {"f:ports": {}}}))),
        [
            "spec.ipFamilies by ApiServer",
            "spec.ipFamilyPolicy by ApiServer"
        ]
    );
    let asked = service(json!({"f:spec": {"f:ipFamilies": {}, "f:ipFamilyPolicy": {}}}));
    assert!(filled(&asked).is_empty());
}

#[test]
fn objects_round_trip_through_serde_and_withheld_content_has_no_digest() {
    let mut object = live(
        "",
        "configmaps",
        "ConfigMap",
        json!({"metadata": {"name": "a", "namespace": "b"}, "data": {"k": "v"}}),
    );
    let desired = sanitize(&object).unwrap();
    let record = serde_json::to_value(&desired).unwrap();
    assert_eq!(record["value"]["data"], json!({"k": "v"}));
    assert_eq!(record["digest"].as_str().unwrap().len(), 32);
    let read: crate::DesiredObject = serde_json::from_value(record).unwrap();
    assert!(read == desired);
    let served = std::sync::Arc::make_mut(&mut object.served);
    served.sensitive = true;
    let bare = sanitize(&object).unwrap().without_content();
    let record = serde_json::to_value(&bare).unwrap();
    assert_eq!(
        record["value"],
        json!({"apiVersion": "v1", "kind": "ConfigMap"})
    );
    assert_eq!(
        (&record["digest"], &record["content_digest"]),
        (&json!(""), &json!(""))
    );
}

#[test]
fn an_object_that_is_nested_too_deeply_to_be_read_again_is_left_out_by_name() {
    let nested = |levels: usize| {
        let below = (2..levels).fold(json!(1), |below, _| json!({ "a": below }));
        live(
            "example.com",
            "things",
            "Thing",
            json!({
                "apiVersion": "example.com/v1", "kind": "Thing", "spec": {"x": below},
                "metadata": {"name": "t", "namespace": "team-a"},
            }),
        )
    };
    let deep = nested(MAX_DEPTH);
    assert_eq!(value(&deep)["spec"], deep.value["spec"]);
    let LeftOut::Malformed { problem } = sanitize(&nested(MAX_DEPTH + 1)).unwrap_err() else {
        panic!("it is left out because of what it is");
    };
    assert!(problem.contains("100 levels"), "{problem}");
}

/// An object `n/default` with these further metadata and top-level fields.
fn with_fields(
    group: &str,
    resource: &str,
    kind: &str,
    mut metadata: Value,
    mut fields: Value,
) -> LiveObject {
    metadata["name"] = json!("default");
    metadata["namespace"] = json!("n");
    fields["metadata"] = metadata;
    live(group, resource, kind, fields)
}

fn managed_by(manager: &str, fields: Value) -> Value {
    json!({"managedFields": [managed(manager, "", fields)]})
}

#[test]
fn tool_configuration_labels_are_kept_and_bookkeeping_is_removed() {
    let labels = json!({"kustomize.toolkit.fluxcd.io/prune": "disabled", "app.kubernetes.io/managed-by": "Helm"});
    let annotations =
        json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "n"});
    let mut metadata = json!({"labels": labels, "annotations": annotations});
    metadata["labels"]["kustomize.toolkit.fluxcd.io/name"] = json!("apps");
    metadata["labels"]["argocd.argoproj.io/instance"] = json!("apps");
    metadata["annotations"]["cloud.google.com/neg-status"] = json!("{}");
    let kept = value(&with_fields("", "services", "Service", metadata, json!({})));
    assert_eq!(kept["metadata"]["labels"], labels);
    assert_eq!(kept["metadata"]["annotations"], annotations);
}

#[test]
fn the_autoscaler_of_k3s_is_a_controller() {
    let metadata =
        json!({"managedFields": [managed("k3s", "scale", json!({"f:spec": {"f:replicas": {}}}))]});
    let scaled = with_fields(
        "apps",
        "deployments",
        "Deployment",
        metadata,
        json!({"spec": {"replicas": 5}}),
    );
    assert_eq!(
        filled(&scaled),
        ["spec.replicas by Autoscaler { manager: \"k3s\" }"]
    );
}

#[test]
fn binding_a_reserved_volume_adds_nothing_to_its_claim_reference() {
    let reference = |fields: Value| json!({"f:spec": {"f:claimRef": fields}});
    let metadata = json!({"managedFields": [
        managed("kube-controller-manager", "", reference(json!({"f:apiVersion": {}, "f:kind": {}, "f:uid": {}}))),
        managed("kubectl", "", reference(json!({"f:name": {}, "f:namespace": {}}))),
    ]});
    let spec = json!({"spec": {"claimRef": {
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "name": "c", "namespace": "n", "uid": "u",
    }}});
    let volume = with_fields("", "persistentvolumes", "PersistentVolume", metadata, spec);
    assert_eq!(
        value(&volume)["spec"]["claimRef"],
        json!({"name": "c", "namespace": "n"})
    );
}

#[test]
fn only_hand_written_endpoints_are_mirrored() {
    let subsets = json!({"subsets": [{"addresses": [{"ip": "192.0.2.1"}]}]});
    let writes = |manager: &str| managed_by(manager, json!({"f:subsets": {}}));
    let label = json!({"labels": {"endpoints.kubernetes.io/managed-by": "endpoint-controller"}});
    for (metadata, fields, mirrored) in [
        (writes("kubectl"), subsets.clone(), true),
        (json!({}), subsets.clone(), true),
        (writes("kube-controller-manager"), subsets.clone(), false),
        (writes("kube-apiserver"), subsets.clone(), false),
        (label, subsets, false),
        (json!({}), json!({}), false),
    ] {
        let endpoints = with_fields("", "endpoints", "Endpoints", metadata.clone(), fields);
        assert_eq!(sanitize(&endpoints).is_ok(), mirrored, "{metadata}");
    }
    for (manager, mirrored) in [("staff", true), ("endpointslice-controller.k8s.io", false)] {
        let metadata = json!({"labels": {"endpointslice.kubernetes.io/managed-by": manager}});
        let slice = with_fields(
            "discovery.k8s.io",
            "endpointslices",
            "EndpointSlice",
            metadata,
            json!({}),
        );
        assert_eq!(sanitize(&slice).is_ok(), mirrored, "{manager}");
    }
}

#[test]
fn a_wildcard_leaves_out_an_untouched_default_account_and_claims_of_stateful_sets() {
    let account =
        |metadata, fields| with_fields("", "serviceaccounts", "ServiceAccount", metadata, fields);
    let claim = |manager| {
        let metadata = managed_by(manager, json!({"f:spec": {"f:accessModes": {}}}));
        with_fields(
            "",
            "persistentvolumeclaims",
            "PersistentVolumeClaim",
            metadata,
            json!({}),
        )
    };
    for (object, left_out) in [
        (account(json!({}), json!({})), true),
        (
            account(json!({"annotations": {"a": "b"}}), json!({})),
            false,
        ),
        (
            account(json!({}), json!({"imagePullSecrets": [{"name": "a"}]})),
            false,
        ),
        (claim("kube-controller-manager"), true),
        (claim("kubectl"), false),
    ] {
        assert_eq!(
            left_out_by_wildcard(&object).is_some(),
            left_out,
            "{:?}",
            object.value
        );
        assert!(
            sanitize(&object).is_ok(),
            "a rule that names the type mirrors it"
        );
    }
}

#[test]
fn the_hold_on_an_applier_is_not_mirrored_and_a_users_suspension_is() {
    let suspended_by = |manager: &str| {
        let object = json!({
            "metadata": {
                "name": "apps", "namespace": "flux-system",
                "annotations": {"configbutler.ai/held-by": "{}"},
                "managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {"f:suspend": {}}}}],
            },
            "spec": {"path": "apps", "suspend": true},
        });
        value(&live(
            "kustomize.toolkit.fluxcd.io",
            "kustomizations",
            "Kustomization",
            object,
        ))
    };
    let held = suspended_by("gitops-reverser");
    assert_eq!(held["spec"], json!({"path": "apps"}));
    assert_eq!(
        held["metadata"],
        json!({"name": "apps", "namespace": "flux-system"})
    );
    assert_eq!(suspended_by("kubectl-patch")["spec"]["suspend"], true);
}
