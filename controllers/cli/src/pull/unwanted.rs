//! Objects that get no new document, although nothing generates them from another object.

use model::capture::{FolderKind, NoDocumentReason};
use model::fields::Ownership;
use model::{Capture, FieldPath, LiveObject};
use serde_json::Value;

use crate::init::CREDENTIAL_LABEL;

const SYSTEM_NAMESPACES: [&str; 3] = ["kube-system", "kube-public", "kube-node-lease"];
const INSTALLER_LABELS: [&str; 2] = [
    "kubernetes.io/bootstrapping",
    "addonmanager.kubernetes.io/mode",
];
/// Prefixes of field managers. k3s applies its add-ons as `deploy@NODE`.
const INSTALLERS: [&str; 7] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kubeadm",
    "kubelet",
    "kubelite",
    "k3s",
    "deploy@",
];

pub(super) fn label<'a>(live: &'a LiveObject, key: &str) -> Option<&'a str> {
    live.value.get("metadata")?["labels"][key].as_str()
}

fn metadata<'a>(live: &'a LiveObject, key: &str) -> Option<&'a str> {
    live.value.get("metadata")?.get(key).and_then(Value::as_str)
}

/// Whether Kubernetes or its installer made the object.
pub(super) fn is_installed(live: &LiveObject) -> bool {
    let name = metadata(live, "name").unwrap_or_default();
    let owners = Ownership::of(&live.value);
    let managers = owners.managers(&FieldPath::default());
    match (&*live.served.type_id.group, &*live.served.kind) {
        ("", "Node") | ("certificates.k8s.io", "CertificateSigningRequest") => true,
        ("", "Namespace") => name == "default" || SYSTEM_NAMESPACES.contains(&name),
        _ if INSTALLER_LABELS
            .iter()
            .any(|key| label(live, key).is_some()) =>
        {
            true
        }
        // The accounts of controllers have no field to manage.
        _ if managers.is_empty() => metadata(live, "namespace")
            .is_some_and(|namespace| SYSTEM_NAMESPACES.contains(&namespace)),
        _ => managers
            .iter()
            .all(|manager| INSTALLERS.iter().any(|prefix| manager.starts_with(prefix))),
    }
}

pub(super) fn is_helms(live: &LiveObject) -> bool {
    let capture = Capture {
        edits_only: true,
        ..Capture::default()
    };
    capture
        .sanitize(live, FolderKind::Owned)
        .is_ok_and(|object| capture.no_document_reason(&object) == Some(NoDocumentReason::Helm))
}

/// Returns why an object gets no document.
pub(super) fn reason(
    live: &LiveObject,
    skips_helm: bool,
    skips_installed: bool,
) -> Option<&'static str> {
    if label(live, CREDENTIAL_LABEL).is_some() {
        Some("it is the operator's Git credential")
    } else if live.served.kind == "Service"
        && label(live, "component") == Some("apiserver")
        && metadata(live, "name") == Some("kubernetes")
    {
        Some("the API server creates it")
    } else if skips_helm && is_helms(live) {
        Some("it belongs to a Helm release")
    } else {
        (skips_installed && is_installed(live)).then_some("Kubernetes installs it")
    }
}
