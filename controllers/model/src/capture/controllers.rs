//! What well-known controllers write. Every name is a pattern in which `*` stands for any text.
//!
//! Never list a key that people configure, and never a whole manager that also acts for people.

use crate::wildcard::matches;

type Patterns = &'static [&'static str];

/// One row of the table.
pub(crate) struct Controller {
    /// Field managers that never act for a person.
    pub(crate) managers: Patterns,
    /// Usernames that never act for a person.
    pub(crate) users: Patterns,
    /// Field managers that are autoscalers when they use the `scale` subresource.
    pub(crate) scalers: Patterns,
    /// Keys of bookkeeping labels.
    pub(crate) labels: Patterns,
    /// Keys of bookkeeping annotations.
    pub(crate) annotations: Patterns,
    /// Finalizers, also if a person's tool owns them in a copy of a live object.
    pub(crate) finalizers: Patterns,
    /// Annotations that ask for an injected `caBundle`.
    pub(crate) ca_requests: Patterns,
    /// Fields that are the controller's whoever manages them. A list item is matched by its `name`.
    pub(crate) fields: &'static [Patterns],
    /// Fields that are the controller's while only `managers` or `libraries` manage them.
    pub(crate) managed_fields: &'static [Patterns],
    /// Field managers that other programs use too.
    pub(crate) libraries: Patterns,
    /// Names of the ConfigMaps in which `managers` publish their state.
    pub(crate) config_maps: Patterns,
    /// Names of the ConfigMaps that hold a root CA of the cluster.
    pub(crate) root_cas: Patterns,
}

const NONE: Controller = Controller {
    managers: &[],
    users: &[],
    scalers: &[],
    labels: &[],
    annotations: &[],
    finalizers: &[],
    ca_requests: &[],
    fields: &[],
    managed_fields: &[],
    libraries: &[],
    config_maps: &[],
    root_cas: &[],
};

/// A manager has the name of its binary, and k3s and MicroK8s run the whole control plane in one.
pub(crate) const CONTROL_PLANE: Patterns = &[
    "kube-controller-manager",
    "kube-apiserver",
    "k3s",
    "k3s-server",
    "kubelite",
];

const WEBHOOK_CA: Patterns = &["webhooks", "*", "clientConfig", "caBundle"];

pub(crate) const CONTROLLERS: &[Controller] = &[
    // Kubernetes: https://github.com/kubernetes/kubernetes,
    // plugin/pkg/auth/authorizer/rbac/bootstrappolicy/testdata/controller-role-bindings.yaml
    Controller {
        managers: CONTROL_PLANE,
        scalers: CONTROL_PLANE,
        // Dashboards and pipelines have accounts in kube-system too.
        users: &[
            "system:apiserver",
            "system:kube-controller-manager",
            "system:kube-scheduler",
            "system:node:*",
            "system:serviceaccount:kube-system:*-controller",
            "system:serviceaccount:kube-system:*-garbage-collector",
            "system:serviceaccount:kube-system:*token-cleaner",
            "system:serviceaccount:kube-system:horizontal-pod-autoscaler",
            "system:serviceaccount:kube-system:persistent-volume-binder",
        ],
        labels: &["applyset.kubernetes.io/*", "kubernetes.io/metadata.name"],
        annotations: &[
            "kubectl.kubernetes.io/*",
            "control-plane.alpha.kubernetes.io/*",
            "deployment.kubernetes.io/*",
            "applyset.kubernetes.io/*",
            "pv.kubernetes.io/*",
            // The status of an autoscaler in `autoscaling/v1`. `metrics` and `behavior` beside them are its spec.
            "autoscaling.alpha.kubernetes.io/conditions",
            "autoscaling.alpha.kubernetes.io/current-metrics",
            "batch.kubernetes.io/job-tracking",
            "deprecated.daemonset.template.generation",
            "volume.kubernetes.io/selected-node",
            "volume.kubernetes.io/storage-provisioner",
            "volume.beta.kubernetes.io/storage-provisioner",
            // Kustomize's `buildMetadata`.
            "config.kubernetes.io/origin",
            "alpha.config.kubernetes.io/transformations",
        ],
        finalizers: &[
            "kubernetes.io/pvc-protection",
            "kubernetes.io/pv-protection",
            "kubernetes.io/vac-protection",
            "service.kubernetes.io/load-balancer-cleanup",
            "foregroundDeletion",
            "orphan",
        ],
        root_cas: &["kube-root-ca.crt"],
        ..NONE
    },
    // This operator.
    Controller {
        managers: &[crate::applier::FIELD_MANAGER],
        labels: &[crate::pause::LABEL],
        annotations: &[
            crate::applier::HELD_BY_ANNOTATION,
            crate::sanitize::OMITTED_ANNOTATION,
        ],
        ..NONE
    },
    // Flux: https://gitlab.com/gitlab-examples/ops/gitops-demo/example-mini-flux-deployment/-/merge_requests/1
    // People set its other keys, such as `prune`. Helm needs `meta.helm.sh/*` to upgrade a restored release.
    Controller {
        labels: &[
            "kustomize.toolkit.fluxcd.io/name",
            "kustomize.toolkit.fluxcd.io/namespace",
            "kustomize.toolkit.fluxcd.io/checksum",
            "helm.toolkit.fluxcd.io/name",
            "helm.toolkit.fluxcd.io/namespace",
        ],
        annotations: &[
            "kustomize.toolkit.fluxcd.io/name",
            "kustomize.toolkit.fluxcd.io/namespace",
            "kustomize.toolkit.fluxcd.io/checksum",
            "reconcile.fluxcd.io/requestedAt",
        ],
        finalizers: &["finalizers.fluxcd.io"],
        ..NONE
    },
    // Argo CD: https://github.com/argoproj/argo-cd/pull/22016, https://github.com/argoproj/applicationset/pull/193 and
    // https://argo-cd.readthedocs.io/en/latest/user-guide/annotations-and-labels/
    Controller {
        managers: &["argocd-applicationset-controller"],
        users: &["system:serviceaccount:*applicationset-controller"],
        labels: &["argocd.argoproj.io/instance"],
        annotations: &[
            "argocd.argoproj.io/refresh",
            "argocd.argoproj.io/application-set-refresh",
            "argocd.argoproj.io/hydrate",
            "argocd.argoproj.io/tracking-id",
            "argocd.argoproj.io/installation-id",
            "notified.notifications.argoproj.io",
        ],
        finalizers: &["argocd.argoproj.io/hook-finalizer"],
        ..NONE
    },
    // Argo CD Image Updater: https://argocd-image-updater.readthedocs.io/en/stable/basics/update-methods/
    Controller {
        managers: &["argocd-image-updater*"],
        users: &["system:serviceaccount:*argocd-image-updater*"],
        ..NONE
    },
    // Argo Rollouts: https://github.com/argoproj/argo-rollouts, issues 83, 448 and 4500, and utils/annotations/annotations.go
    Controller {
        managers: &["rollouts-controller"],
        users: &["system:serviceaccount:*argo-rollouts"],
        annotations: &[
            "argo-rollouts.argoproj.io/managed-by-rollouts",
            "rollout.argoproj.io/revision",
        ],
        // A selector is atomic, so its manager is whoever last changed any key.
        fields: &[&["spec", "selector", "rollouts-pod-template-hash"]],
        ..NONE
    },
    // Reloader: https://github.com/stakater/Reloader, internal/pkg/constants/constants.go
    Controller {
        managers: &["Reloader"],
        users: &["system:serviceaccount:*reloader-reloader"],
        fields: &[
            &[
                "spec",
                "template",
                "spec",
                "*ontainers",
                "*",
                "env",
                "STAKATER_*_SECRET*",
            ],
            &[
                "spec",
                "template",
                "spec",
                "*ontainers",
                "*",
                "env",
                "STAKATER_*_CONFIGMAP",
            ],
            &[
                "spec",
                "template",
                "metadata",
                "annotations",
                "reloader.stakater.com/last-reloaded-from",
            ],
        ],
        ..NONE
    },
    // Downscaler: https://github.com/caas-team/py-kube-downscaler, kube_downscaler/scaler.py
    Controller {
        libraries: &["pykube-ng"],
        annotations: &["downscaler/original-replicas"],
        managed_fields: &[
            &["spec", "replicas"],
            &["spec", "minReplicas"],
            &["spec", "minAvailable"],
            &["spec", "maxUnavailable"],
            &["spec", "suspend"],
            &[
                "metadata",
                "annotations",
                "autoscaling.keda.sh/paused-replicas",
            ],
        ],
        ..NONE
    },
    // cert-manager's CA injector: https://github.com/chaos-mesh/chaos-mesh/issues/4822
    Controller {
        managers: &["cert-manager-cainjector"],
        users: &["system:serviceaccount:*cert-manager-cainjector"],
        ca_requests: &[
            "cert-manager.io/inject-ca-from",
            "cert-manager.io/inject-ca-from-secret",
            "cert-manager.io/inject-apiserver-ca",
        ],
        managed_fields: CA_BUNDLES,
        ..NONE
    },
    // cert-manager's Secrets and Certificates: https://github.com/cert-manager/cert-manager, pkg/util/useragent.go
    Controller {
        managers: &[
            "cert-manager-certificates-*",
            "cert-manager-*issuers",
            "cert-manager-*-shim",
        ],
        users: &["system:serviceaccount:*:cert-manager"],
        ..NONE
    },
    // Lens and Freelens, at each save: https://github.com/lensapp/lens/issues/7886 and
    // https://github.com/freelensapp/freelens/issues/141
    Controller {
        labels: &["k8slens-edit-resource-version"],
        annotations: &["freelens.app/resource-version"],
        ..NONE
    },
    // OpenShift's CA injector: https://github.com/openshift/service-ca-operator, README.md
    Controller {
        managers: &["service-ca-operator"],
        ca_requests: &["service.beta.openshift.io/inject-cabundle"],
        managed_fields: CA_BUNDLES,
        root_cas: &["openshift-service-ca.crt"],
        ..NONE
    },
    // Rancher: https://github.com/rancher/terraform-provider-rancher2/issues/422 and
    // https://github.com/DrFaust92/terraform-kubernetes-ebs-csi-driver/pull/32
    Controller {
        annotations: &[
            "cattle.io/status",
            "field.cattle.io/publicEndpoints",
            "lifecycle.cattle.io/create.*",
        ],
        ..NONE
    },
    // Istio: https://github.com/istio/istio, pull requests 48753 and 59367, and
    // pilot/pkg/serviceregistry/kube/controller/namespacecontroller.go
    Controller {
        managers: &["pilot-discovery"],
        users: &["system:serviceaccount:*:istiod*"],
        managed_fields: &[
            WEBHOOK_CA,
            &["webhooks", "*", "failurePolicy"],
            &["data", "root-cert.pem"],
        ],
        config_maps: &["istio-ca-root-cert"],
        ..NONE
    },
    // Cluster autoscaler: https://github.com/kubernetes/autoscaler, cluster-autoscaler/clusterstate/utils/status.go
    Controller {
        managers: &["cluster-autoscaler*"],
        users: &["system:serviceaccount:*cluster-autoscaler"],
        annotations: &["cluster-autoscaler.kubernetes.io/last-updated"],
        managed_fields: &[&["data", "status"]],
        config_maps: &["cluster-autoscaler-status"],
        ..NONE
    },
    // KEDA and other autoscalers, kro, kcp and GKE.
    Controller {
        scalers: &["keda*", "*autoscaler*"],
        labels: &["kro.run/*"],
        annotations: &["kcp.io/cluster", "cloud.google.com/neg-status"],
        ..NONE
    },
];

const CA_BUNDLES: &[Patterns] = &[
    WEBHOOK_CA,
    &["spec", "caBundle"],
    &["spec", "conversion", "webhook", "clientConfig", "caBundle"],
    &["data", "service-ca.crt"],
];

/// Returns whether any controller has the name in this column.
pub(crate) fn is_listed(column: fn(&Controller) -> Patterns, name: &str) -> bool {
    CONTROLLERS.iter().any(|it| matches_any(column(it), name))
}

pub(crate) fn matches_any(patterns: &[impl AsRef<str>], name: &str) -> bool {
    patterns.iter().any(|it| matches(it.as_ref(), name))
}

/// Returns whether a username belongs to a controller of the table.
pub fn is_controller(username: &str) -> bool {
    is_listed(|it| it.users, username)
}
