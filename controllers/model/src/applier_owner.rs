//! The marks with which appliers label the objects that they apply.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value, json};

use crate::applier::ApplierKind;
use crate::resource::ResourceId;

pub(crate) const TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
/// The labels by which Argo CD tracks objects: that of its Helm chart, and its default.
const TRACKING_LABELS: [&str; 2] = ["argocd.argoproj.io/instance", "app.kubernetes.io/instance"];
const ARGO_CD_MANAGERS: [&str; 2] = ["argocd-controller", "argocd-application-controller"];
/// The labels that only an applier sets.
const OWN_LABELS: [&str; 4] = [
    "kustomize.toolkit.fluxcd.io/name",
    "helm.toolkit.fluxcd.io/name",
    "resourceset.fluxcd.controlplane.io/name",
    TRACKING_LABELS[0],
];

/// The applier that manages an object, according to its labels or annotations.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ApplierOwner {
    /// A Flux Kustomization.
    Flux { namespace: String, name: String },
    /// An Argo CD Application.
    ArgoCd {
        /// Its name, or `NAMESPACE_NAME` outside Argo CD's own namespace. Journals may have the whole tracking id.
        #[serde(rename = "tracking_id", deserialize_with = "instance")]
        instance: String,
    },
    /// A Flux HelmRelease. It applies no folder.
    HelmRelease { namespace: String, name: String },
    /// The object has no mark, but an applier's field manager has written it.
    Manager { name: String },
}

/// Returns `NAMESPACE/NAME` of the ResourceSet of Flux Operator that an object's labels name.
pub fn resource_set_of(metadata: &Value) -> Option<String> {
    let label = |key: &str| {
        metadata["labels"][format!("resourceset.fluxcd.controlplane.io/{key}")].as_str()
    };
    Some(format!("{}/{}", label("namespace")?, label("name")?))
}

fn instance<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let tracking_id = String::deserialize(from)?;
    Ok(tracking_id.split(':').next().unwrap_or_default().to_owned())
}

impl ApplierOwner {
    /// Reads the mark of a live object of this kind.
    pub fn of(metadata: &Map<String, Value>, id: &ResourceId, kind: &str) -> Option<Self> {
        let read = |map: &str, key: &str| metadata.get(map)?.get(key)?.as_str();
        let labelled = |group: &str| {
            let name = read("labels", &format!("{group}/name"))?;
            let namespace = read("labels", &format!("{group}/namespace")).unwrap_or_default();
            Some((namespace.to_owned(), name.to_owned()))
        };
        if let Some((namespace, name)) = labelled("kustomize.toolkit.fluxcd.io") {
            return Some(Self::Flux { namespace, name });
        }
        if let Some((namespace, name)) = labelled("helm.toolkit.fluxcd.io") {
            return Some(Self::HelmRelease { namespace, name });
        }
        let Some(tracking_id) = read("annotations", TRACKING_ID) else {
            let (key, instance) = TRACKING_LABELS
                .iter()
                .find_map(|key| Some((key, read("labels", key)?)))?;
            // Charts set the default label too. Argo CD replaces it, except on a CRD.
            let is_set_by_argocd = |entry: &Value| {
                let manager = entry["manager"].as_str();
                manager.is_some_and(|name| ARGO_CD_MANAGERS.contains(&name))
                    && !entry["fieldsV1"]["f:metadata"]["f:labels"][format!("f:{key}")].is_null()
            };
            let mut entries = metadata.get("managedFields")?.as_array()?.iter();
            let is_mark = kind != "CustomResourceDefinition" && entries.any(is_set_by_argocd);
            return is_mark.then(|| Self::ArgoCd {
                instance: instance.to_owned(),
            });
        };
        // Argo CD ignores an annotation that names another object, such as one that came with a copy.
        let (instance, tracked) = tracking_id.split_once(':')?;
        let (group_kind, place) = tracked.split_once(':')?;
        let (namespace, name) = place.split_once('/')?;
        let is_own = group_kind.split_once('/') == Some((&*id.type_id.group, kind))
            && name == id.name.as_str()
            && id
                .namespace
                .as_ref()
                .is_none_or(|own| own.as_str() == namespace);
        is_own.then(|| Self::ArgoCd {
            instance: instance.to_owned(),
        })
    }

    /// Returns a webhook's match condition for the stored objects in which [`Self::of`] or [`resource_set_of`] may find
    /// a mark.
    pub fn mark_condition() -> String {
        let metadata = "oldObject.metadata";
        let has_key = |map: &str, keys: &[&str]| {
            let keys = json!(keys);
            format!("(has({metadata}.{map}) && {keys}.exists(key, key in {metadata}.{map}))")
        };
        let is_written_by_argo_cd = format!(
            "has({metadata}.managedFields) && {metadata}.managedFields.exists(entry, has(entry.manager) && entry.manager in {})",
            json!(ARGO_CD_MANAGERS)
        );
        format!(
            "{} || {} || ({} && {is_written_by_argo_cd})",
            has_key("labels", &OWN_LABELS),
            has_key("annotations", &[TRACKING_ID]),
            has_key("labels", &TRACKING_LABELS[1..]),
        )
    }

    /// Returns the tool, if the mark names an applier that may apply a folder.
    pub fn kind(&self) -> Option<ApplierKind> {
        match self {
            Self::Flux { .. } => Some(ApplierKind::Flux),
            Self::ArgoCd { .. } => Some(ApplierKind::ArgoCd),
            Self::HelmRelease { .. } | Self::Manager { .. } => None,
        }
    }
}

impl fmt::Display for ApplierOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flux { namespace, name } => write!(f, "Kustomization {namespace}/{name}"),
            Self::ArgoCd { instance } => {
                write!(f, "Application {}", instance.replacen('_', "/", 1))
            }
            Self::HelmRelease { namespace, name } => write!(f, "HelmRelease {namespace}/{name}"),
            Self::Manager { name } => write!(f, "field manager {name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Namespace, ObjectName, TypeId};

    #[test]
    fn a_tracking_annotation_marks_only_the_object_that_it_names() {
        let owner = |namespace: Option<&str>, tracking_id: &str| {
            let id = ResourceId {
                type_id: TypeId::new("rbac.authorization.k8s.io", "roles"),
                namespace: namespace.map(|namespace| Namespace::new(namespace).unwrap()),
                name: ObjectName::new("a:b").unwrap(),
            };
            let metadata = json!({"annotations": {TRACKING_ID: tracking_id}});
            ApplierOwner::of(metadata.as_object().unwrap(), &id, "Role").map(|it| it.to_string())
        };
        let own = "team_web:rbac.authorization.k8s.io/Role:shop/a:b";
        assert_eq!(owner(Some("shop"), own).unwrap(), "Application team/web");
        assert!(
            owner(None, own).is_some(),
            "Argo CD adds its destination namespace"
        );
        assert_eq!(owner(Some("staging"), own), None);
        for other in [
            "web",
            "web:/Role:shop/a:b",
            "web:rbac.authorization.k8s.io/Role:shop/a",
        ] {
            assert_eq!(owner(Some("shop"), other), None, "{other}");
        }
    }

    #[test]
    fn an_instance_label_is_a_mark_only_if_argo_cd_has_set_it() {
        let id = ResourceId {
            type_id: TypeId::new("", "namespaces"),
            namespace: None,
            name: ObjectName::new("shop").unwrap(),
        };
        for key in TRACKING_LABELS {
            for (manager, expected) in [
                ("argocd-controller", Some("Application web")),
                ("helm", None),
            ] {
                let fields = json!({"f:metadata": {"f:labels": {format!("f:{key}"): {}}}});
                let metadata = json!({"labels": {key: "web"}, "managedFields": [{"manager": manager, "fieldsV1": fields}]});
                let owner = ApplierOwner::of(metadata.as_object().unwrap(), &id, "Namespace");
                assert_eq!(owner.map(|it| it.to_string()).as_deref(), expected);
            }
        }
    }

    #[test]
    fn a_whole_tracking_id_from_a_journal_is_read_as_its_instance() {
        let stored = json!({"ArgoCd": {"tracking_id": "web:/ConfigMap:shop/a"}});
        let instance = "web".to_owned();
        assert_eq!(
            serde_json::from_value::<ApplierOwner>(stored).unwrap(),
            ApplierOwner::ArgoCd { instance }
        );
    }
}
