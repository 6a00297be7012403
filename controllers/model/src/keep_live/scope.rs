//! Whose writes of which types the mutating webhook may change. The chart's policy pins the same limits.

use serde_json::json;

use crate::author::MASTERS;
use crate::resource::TypeId;
use crate::{Namespace, ServedType, Usernames};

/// The namespaces whose writes are never reviewed, because the control plane depends on them.
pub const UNCOVERED_NAMESPACES: [&str; 2] = ["kube-node-lease", "kube-system"];

const SERVICE_ACCOUNT: &str = "system:serviceaccount:";
/// How the name of Argo CD's controller ends. Its Replace names no field manager.
const ARGO_CD: &str = "argocd-application-controller";
const MANAGERS: [&str; 3] = [
    "kustomize-controller",
    "helm-controller",
    "argocd-controller",
];

/// Who sends a write.
#[derive(Debug, Clone, Copy)]
pub struct Requester<'a> {
    pub username: &'a str,
    pub groups: &'a [String],
    /// Empty if the request names none.
    pub field_manager: &'a str,
    /// Whether the administrator has named the user as an applier.
    pub is_named: bool,
}

impl Requester<'_> {
    /// A field manager alone proves nothing, because anybody can name one.
    pub fn is_applier(self) -> bool {
        let is_service_account = self.username.starts_with(SERVICE_ACCOUNT);
        let is_master = self.groups.iter().any(|group| group == MASTERS);
        (is_service_account && self.username.ends_with(ARGO_CD))
            || ((is_service_account || is_master || self.is_named) && self.has_appliers_manager())
    }

    pub fn has_appliers_manager(self) -> bool {
        MANAGERS.contains(&self.field_manager)
    }
}

/// Returns [`Requester::is_applier`] as a match condition of a webhook. Every write of a `named` user matches.
pub fn applier_condition(named: &Usernames) -> String {
    let is_service_account =
        format!(r#"request.userInfo.username.startsWith("{SERVICE_ACCOUNT}")"#);
    let is_argo_cd = format!(r#"request.userInfo.username.endsWith("{ARGO_CD}")"#);
    let is_master = format!(r#""{MASTERS}" in request.userInfo.groups"#);
    let has_manager = format!(
        "has(request.options.fieldManager) && request.options.fieldManager in {}",
        json!(MANAGERS)
    );
    let usual = format!(
        "({is_service_account} && {is_argo_cd}) || (({is_service_account} || {is_master}) && {has_manager})"
    );

    match named.is_empty() {
        true => usual,
        false => format!("{usual} || {}", named.condition()),
    }
}

/// Returns whether an update of an object in `namespace` can be kept live. `own_namespace` is the operator's.
pub fn can_be_kept(
    served: &ServedType,
    namespace: Option<&Namespace>,
    own_namespace: Option<&Namespace>,
) -> bool {
    let is_covered =
        |it: &Namespace| Some(it) != own_namespace && !UNCOVERED_NAMESPACES.contains(&it.as_str());
    is_protectable(&served.type_id) && !served.sensitive && namespace.is_some_and(is_covered)
}

/// Returns whether objects of a namespaced type can be protected. The others decide who may do what, or what is deployed.
pub fn is_protectable(type_id: &TypeId) -> bool {
    match (&*type_id.group, &*type_id.resource) {
        ("helm.toolkit.fluxcd.io", "helmreleases") => true,
        ("", "secrets")
        | ("rbac.authorization.k8s.io" | "fluxcd.controlplane.io", _)
        | ("argoproj.io", "applications" | "applicationsets" | "appprojects") => false,
        (group, _) => !group.ends_with("fluxcd.io") && !group.ends_with("configbutler.ai"),
    }
}
