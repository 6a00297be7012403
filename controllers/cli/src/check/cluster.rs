//! The items that need no operator: the cluster's version and features, its appliers, the CRDs and the caller's rights.

use applier_api::census::Census;
use applier_api::client::Api;
use crds::installed::{fields, foreign_mark};
use kube::ResourceExt as _;
use model::access::{Access, LookupError, Verb};
use model::{ApplierKind, Namespace, ObjectName, ResourceId, TypeId};

use super::item::{Check, Item, Outcome};
use crate::cluster::{Cluster, code_of};

/// The chart's `kubeVersion`.
const OLDEST: (u32, u32) = (1, 32);

/// The types outside of its own namespace that the chart creates, as group and resource.
const CREATED: [(&str, &str); 8] = [
    ("apiextensions.k8s.io", "customresourcedefinitions"),
    ("apiregistration.k8s.io", "apiservices"),
    ("rbac.authorization.k8s.io", "clusterroles"),
    ("rbac.authorization.k8s.io", "clusterrolebindings"),
    (
        "admissionregistration.k8s.io",
        "validatingwebhookconfigurations",
    ),
    (
        "admissionregistration.k8s.io",
        "mutatingwebhookconfigurations",
    ),
    (
        "admissionregistration.k8s.io",
        "validatingadmissionpolicies",
    ),
    (
        "admissionregistration.k8s.io",
        "validatingadmissionpolicybindings",
    ),
];

pub(super) fn version(cluster: &Cluster) -> Item {
    let check = Check("cluster version");
    match cluster.get("/version") {
        Ok(answer) => {
            let text = |key: &str| answer[key].as_str().unwrap_or_default();
            // Providers append a `+`.
            let number = |key| {
                text(key)
                    .trim_end_matches('+')
                    .parse::<u32>()
                    .unwrap_or_default()
            };
            let version = format!("Kubernetes {}", text("gitVersion"));
            match (number("major"), number("minor")) >= OLDEST {
                true => check.passed(version),
                false => check.failed(
                    version,
                    format!("upgrade the cluster to {}.{} or later", OLDEST.0, OLDEST.1),
                ),
            }
        }
        Err(error) => check.unread("the version", &error),
    }
}

pub(super) fn aggregation_layer(cluster: &Cluster, does_operator_answer: bool) -> Item {
    let check = Check("aggregation layer");
    if does_operator_answer {
        return check.passed("it forwards requests");
    }

    let settings =
        cluster.get("/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication");
    match settings {
        Ok(settings) if settings["data"]["requestheader-client-ca-file"].is_string() => {
            check.passed("it is configured")
        }
        Err(error) if code_of(&error) != Some(404) => {
            check.unread("its ConfigMap in kube-system", &error)
        }
        _ => check.failed(
            "the API server has no CA for its front proxy",
            "start it with the --requestheader-* and --proxy-client-* flags",
        ),
    }
}

/// `has_hub` says whether a target's appliers run in a management cluster.
pub(super) fn appliers(cluster: &Cluster, has_hub: bool) -> Item {
    let check = Check("appliers");
    let census = match cluster.block_on(Census::read(
        &Api(Some(cluster.applier_client.clone())),
        None,
    )) {
        Ok(census) => census,
        Err(cause) => return check.failed(cause, "check the API server that has them"),
    };

    let count = |kind| {
        census
            .appliers
            .iter()
            .filter(|it| it.shape.applier.kind == kind)
            .count()
    };
    match (count(ApplierKind::Flux), count(ApplierKind::ArgoCd)) {
        (0, 0) if !census.denials.is_empty() => check.forbidden("Kustomizations and Applications"),
        (0, 0) if has_hub && !cluster.names.has_hub => {
            check.with(Outcome::NotChecked, "they run in a management cluster", "pass --applier-context and --applier-cluster")
        }
        (0, 0) => check.with(
            Outcome::Warning,
            "there is no Kustomization of Flux and no Application of Argo CD",
            "if they run in a management cluster, pass --applier-context and --applier-cluster; a mirror needs none",
        ),
        (flux, argocd) => check.passed(format!("{flux} Kustomization(s) and {argocd} Application(s)")),
    }
}

/// Compares the installed CRDs with those of this plugin. An installation replaces old ones.
pub(super) fn definitions(cluster: &Cluster, is_installed: bool) -> Item {
    let check = Check("CRDs");
    let (mut old, mut newer) = (Vec::new(), Vec::new());

    for ours in crds::all() {
        let name = ours.name_any();
        let read = cluster.get(&format!(
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}"
        ));
        let installed = match read.and_then(|it| Ok(serde_json::from_value(it)?)) {
            Ok(installed) => installed,
            Err(error) if code_of(&error) == Some(404) => {
                old.push(format!("{name} is missing"));
                continue;
            }
            Err(error) => return check.unread("CRDs", &error),
        };

        if let Some(mark) = foreign_mark(&installed) {
            let message = format!("{name} belongs to another operator, because it has the {mark}");
            return check.failed(message, "follow docs/operations/go-operator.md");
        }
        let (present, wanted) = (fields(&installed), fields(&ours));
        old.extend(
            wanted
                .difference(&present)
                .next()
                .map(|field| format!("{name} is older than this plugin, and lacks {field}")),
        );
        newer.extend((!present.is_subset(&wanted)).then_some(name));
    }

    match (old.first(), newer.first()) {
        _ if !is_installed => check.passed("none belongs to another operator"),
        (Some(first), _) => check.failed(
            first,
            "upgrade the Helm release, or run kubectl apply --server-side -f deploy/crds.yaml of this version",
        ),
        (None, Some(name)) => check.with(Outcome::Warning, format!("{name} is newer than this plugin"), "upgrade the plugin"),
        (None, None) => check.passed("they have the fields of this plugin"),
    }
}

pub(super) fn rights(cluster: &Cluster) -> Item {
    let check = Check("your rights");
    let may_create =
        |(group, resource): (&str, &str), namespace: Option<&str>| -> anyhow::Result<bool> {
            let object = ResourceId {
                type_id: TypeId::new(group, resource),
                namespace: namespace.map(Namespace::new).transpose()?,
                name: ObjectName::new(crate::commands::PROGRAM)?,
            };
            let access = Access {
                verb: Verb::Create,
                object,
            };
            let answer = cluster.block_on(cluster.connection.allows(None, &access));
            answer.map_err(
                |(LookupError::Permanent(cause) | LookupError::Transient(cause))| {
                    anyhow::anyhow!(cause)
                },
            )
        };
    let read = || {
        let mut lacking = Vec::new();
        for created in CREATED {
            lacking.extend((!may_create(created, None)?).then_some(created.1));
        }
        anyhow::Ok((
            lacking,
            may_create(
                ("rbac.authorization.k8s.io", "rolebindings"),
                Some("kube-system"),
            )?,
        ))
    };

    match read() {
        Err(error) => check.unread("them", &error),
        Ok((lacking, _)) if !lacking.is_empty() => check.failed(
            format!("you may not create {}", lacking.join(", ")),
            "have a cluster administrator install the chart",
        ),
        Ok((_, false)) => check.with(
            Outcome::Warning,
            "you may not create a RoleBinding in kube-system",
            "install the chart with rbac.kubeSystemBinding=false",
        ),
        Ok((_, true)) => check.passed("you may create the chart's objects"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_oldest_version_is_the_charts() {
        let (major, minor) = super::OLDEST;
        let chart = include_str!("../../../../charts/gitops-reverser/Chart.yaml");
        assert!(chart.contains(&format!("kubeVersion: \">={major}.{minor}.0-0\"")));
    }
}
