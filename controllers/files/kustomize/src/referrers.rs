//! The fields in which kustomize 5.8.1 expects the name of another object.

use super::field_spec::{FieldSpec, Gvk};

const RBAC: &str = "rbac.authorization.k8s.io";
const ADMISSION: &str = "admissionregistration.k8s.io";
const TEMPLATE: &str = "spec/template/spec";

/// The kinds that have pods, and where.
pub(crate) const PODS: [(&str, &str); 6] = [
    ("Pod", "spec"),
    ("Deployment", TEMPLATE),
    ("DaemonSet", TEMPLATE),
    ("StatefulSet", TEMPLATE),
    ("Job", TEMPLATE),
    ("CronJob", "spec/jobTemplate/spec/template/spec"),
];

/// The further kinds in whose pods ConfigMaps and Secrets are followed.
const WITH_DATA: [(&str, &str); 2] = [("ReplicaSet", TEMPLATE), ("PodTemplate", "template/spec")];
/// The further kinds in whose pods the other references are followed.
const WITH_OTHERS: [(&str, &str); 1] = [("ReplicationController", TEMPLATE)];

/// Returns some fields of a pod, in each kind that has pods.
pub(crate) fn in_pods(further: &[(&str, &str)], paths: &[&str]) -> Vec<FieldSpec> {
    let of_kind = |(kind, pod): &(&str, &str)| -> Vec<FieldSpec> {
        let paths = paths.iter();
        paths
            .map(|path| FieldSpec::found("", kind, &format!("{pod}/{path}")))
            .collect()
    };
    PODS.iter().chain(further).flat_map(of_kind).collect()
}

/// Returns some fields of one kind.
pub(crate) fn in_kind(group: &str, kind: &str, paths: &[&str]) -> Vec<FieldSpec> {
    paths
        .iter()
        .map(|path| FieldSpec::found(group, kind, path))
        .collect()
}

/// Returns, for each type, the fields that name an object of it.
pub(crate) fn builtin() -> Vec<(Gvk, Vec<FieldSpec>)> {
    let core = |kind| Gvk::new("", "v1", kind);
    let binding = |path| {
        [
            in_kind(RBAC, "RoleBinding", &[path]),
            in_kind(RBAC, "ClusterRoleBinding", &[path]),
        ]
        .concat()
    };
    let mut table = vec![
        (core("ConfigMap"), config_maps()),
        (core("Secret"), secrets()),
        (core("Service"), services()),
        (
            Gvk::new(RBAC, "", "Role"),
            in_kind(RBAC, "RoleBinding", &["roleRef/name"]),
        ),
        (Gvk::new(RBAC, "", "ClusterRole"), binding("roleRef/name")),
        (
            core("ServiceAccount"),
            [
                binding("subjects"),
                in_pods(&WITH_OTHERS, &["serviceAccountName"]),
            ]
            .concat(),
        ),
        (
            core("PersistentVolumeClaim"),
            in_pods(&WITH_OTHERS, &["volumes/persistentVolumeClaim/claimName"]),
        ),
        (
            core("PersistentVolume"),
            [
                in_kind("", "PersistentVolumeClaim", &["spec/volumeName"]),
                in_kind("", "ClusterRole", &["rules/resourceNames"]),
            ]
            .concat(),
        ),
        (
            Gvk::new("storage.k8s.io", "v1", "StorageClass"),
            [
                in_kind("", "PersistentVolume", &["spec/storageClassName"]),
                in_kind("", "PersistentVolumeClaim", &["spec/storageClassName"]),
                in_kind(
                    "",
                    "StatefulSet",
                    &["spec/volumeClaimTemplates/spec/storageClassName"],
                ),
            ]
            .concat(),
        ),
        (
            Gvk::new("scheduling.k8s.io", "v1", "PriorityClass"),
            in_pods(&WITH_OTHERS, &["priorityClassName"]),
        ),
        // Kustomize has the version in this group, so the field is visited and never changed.
        (
            Gvk::new("networking.k8s.io/v1", "v1", "IngressClass"),
            in_kind("", "Ingress", &["spec/ingressClassName"]),
        ),
        (
            Gvk::new(ADMISSION, "", "ValidatingAdmissionPolicy"),
            in_kind(
                ADMISSION,
                "ValidatingAdmissionPolicyBinding",
                &["spec/policyName"],
            ),
        ),
    ];
    table.extend(super::replicas::KINDS.map(|kind| {
        let scaled = in_kind("", "HorizontalPodAutoscaler", &["spec/scaleTargetRef/name"]);
        (Gvk::new("", "", kind), scaled)
    }));
    table
}

fn in_roles() -> Vec<FieldSpec> {
    ["Role", "ClusterRole"]
        .map(|kind| FieldSpec::found("", kind, "rules/resourceNames"))
        .into()
}

fn config_maps() -> Vec<FieldSpec> {
    let of_pods = [
        "volumes/configMap/name",
        "volumes/projected/sources/configMap/name",
        "containers/env/valueFrom/configMapKeyRef/name",
        "containers/envFrom/configMapRef/name",
        "initContainers/env/valueFrom/configMapKeyRef/name",
        "initContainers/envFrom/configMapRef/name",
    ];
    let of_ingress =
        [r"metadata/annotations/nginx.ingress.kubernetes.io\/fastcgi-params-configmap"];
    [
        in_pods(&WITH_DATA, &of_pods),
        in_kind("", "Node", &["spec/configSource/configMap"]),
        in_kind("", "Ingress", &of_ingress),
        in_roles(),
    ]
    .concat()
}

fn secrets() -> Vec<FieldSpec> {
    let of_pods = [
        "volumes/secret/secretName",
        "volumes/projected/sources/secret/name",
        "imagePullSecrets/name",
        "containers/env/valueFrom/secretKeyRef/name",
        "containers/envFrom/secretRef/name",
        "initContainers/env/valueFrom/secretKeyRef/name",
        "initContainers/envFrom/secretRef/name",
    ];
    let of_ingress = [
        "spec/tls/secretName",
        r"metadata/annotations/ingress.kubernetes.io\/auth-secret",
        r"metadata/annotations/nginx.ingress.kubernetes.io\/auth-secret",
        r"metadata/annotations/nginx.ingress.kubernetes.io\/auth-tls-secret",
    ];
    let of_storage = [
        "parameters/secretName",
        "parameters/adminSecretName",
        "parameters/userSecretName",
        "parameters/secretRef",
    ];
    let of_knative = FieldSpec {
        of: Gvk::new("serving.knative.dev", "v1", "Service"),
        path: format!("{TEMPLATE}/containers/env/valueFrom/secretKeyRef/name"),
        create: false,
    };
    [
        in_pods(&WITH_DATA, &of_pods),
        in_kind("", "Ingress", &of_ingress),
        in_kind("", "ServiceAccount", &["imagePullSecrets/name"]),
        in_kind("", "StorageClass", &of_storage),
        in_kind("", "PersistentVolume", &["spec/azureFile/secretName"]),
        in_roles(),
        vec![of_knative],
    ]
    .concat()
}

fn services() -> Vec<FieldSpec> {
    let of_ingress = [
        "spec/backend/serviceName",
        "spec/defaultBackend/service/name",
        "spec/rules/http/paths/backend/service/name",
        "spec/rules/http/paths/backend/serviceName",
    ];
    let of_webhooks = ["webhooks/clientConfig/service"];
    [
        in_kind("apps", "StatefulSet", &["spec/serviceName"]),
        in_kind("", "Ingress", &of_ingress),
        in_kind(
            "apiregistration.k8s.io",
            "APIService",
            &["spec/service/name"],
        ),
        in_kind(ADMISSION, "ValidatingWebhookConfiguration", &of_webhooks),
        in_kind(ADMISSION, "MutatingWebhookConfiguration", &of_webhooks),
    ]
    .concat()
}
