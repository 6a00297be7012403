//! The `namespace:` transformer.

use serde_json::Value;

use super::field_spec::{FieldSpec, Make, WrongShape, walk};
use super::node::{Content, Node, Supplier};
use super::object::{Object, Step, Trail};
use super::tables::NAME;

/// The kinds that kustomize 5.8.1 knows to be cluster-scoped. The list is frozen at that release: newer cluster-scoped
/// kinds wrongly get a namespace.
const CLUSTER_SCOPED: [(&str, &str); 36] = [
    (
        "admissionregistration.k8s.io/v1",
        "MutatingWebhookConfiguration",
    ),
    (
        "admissionregistration.k8s.io/v1",
        "ValidatingWebhookConfiguration",
    ),
    (
        "admissionregistration.k8s.io/v1beta1",
        "MutatingWebhookConfiguration",
    ),
    (
        "admissionregistration.k8s.io/v1beta1",
        "ValidatingWebhookConfiguration",
    ),
    ("apiextensions.k8s.io/v1", "CustomResourceDefinition"),
    ("apiextensions.k8s.io/v1beta1", "CustomResourceDefinition"),
    ("apiregistration.k8s.io/v1", "APIService"),
    ("apiregistration.k8s.io/v1beta1", "APIService"),
    ("certificates.k8s.io/v1", "CertificateSigningRequest"),
    ("certificates.k8s.io/v1beta1", "CertificateSigningRequest"),
    ("flowcontrol.apiserver.k8s.io/v1beta1", "FlowSchema"),
    (
        "flowcontrol.apiserver.k8s.io/v1beta1",
        "PriorityLevelConfiguration",
    ),
    ("networking.k8s.io/v1", "IngressClass"),
    ("networking.k8s.io/v1beta1", "IngressClass"),
    ("node.k8s.io/v1", "RuntimeClass"),
    ("node.k8s.io/v1beta1", "RuntimeClass"),
    ("policy/v1beta1", "PodSecurityPolicy"),
    ("rbac.authorization.k8s.io/v1", "ClusterRole"),
    ("rbac.authorization.k8s.io/v1", "ClusterRoleBinding"),
    ("rbac.authorization.k8s.io/v1beta1", "ClusterRole"),
    ("rbac.authorization.k8s.io/v1beta1", "ClusterRoleBinding"),
    ("scheduling.k8s.io/v1", "PriorityClass"),
    ("scheduling.k8s.io/v1beta1", "PriorityClass"),
    ("storage.k8s.io/v1", "CSIDriver"),
    ("storage.k8s.io/v1", "CSINode"),
    ("storage.k8s.io/v1", "StorageClass"),
    ("storage.k8s.io/v1", "VolumeAttachment"),
    ("storage.k8s.io/v1beta1", "CSIDriver"),
    ("storage.k8s.io/v1beta1", "CSINode"),
    ("storage.k8s.io/v1beta1", "StorageClass"),
    ("storage.k8s.io/v1beta1", "VolumeAttachment"),
    ("v1", "ComponentStatus"),
    ("v1", "Namespace"),
    ("v1", "Node"),
    ("v1", "NodeProxyOptions"),
    ("v1", "PersistentVolume"),
];

/// Whether kustomize knows that a kind is cluster-scoped.
pub(crate) fn is_cluster_scoped(api_version: &str, kind: &str) -> bool {
    let is_this = |known: &(&str, &str)| *known == (api_version, kind);
    CLUSTER_SCOPED.iter().any(is_this)
}

const OWN: &str = "metadata/namespace";

/// The other fields that hold the namespace. An object of the kind Namespace is renamed.
pub(crate) fn builtin() -> Vec<FieldSpec> {
    vec![
        FieldSpec::made("", "", "Namespace", NAME),
        FieldSpec::made(
            "apiregistration.k8s.io",
            "",
            "APIService",
            "spec/service/namespace",
        ),
        FieldSpec::found(
            "apiextensions.k8s.io",
            "CustomResourceDefinition",
            "spec/conversion/webhook/clientConfig/service/namespace",
        ),
    ]
}

/// The settings of a `NamespaceTransformer`. The defaults are those of `namespace:`.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct NamespaceOptions {
    /// Whether a namespace that is set stays.
    pub(crate) unset_only: bool,
    pub(crate) subjects: Subjects,
}

/// The subjects of role bindings that get the namespace.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) enum Subjects {
    /// Those that are called `default`, whatever their kind.
    #[default]
    NamedDefault,
    ServiceAccounts,
    None,
}

impl NamespaceOptions {
    fn keeps(self, namespace: &Node) -> bool {
        self.unset_only && namespace.text().is_some_and(|text| !text.is_empty())
    }
}

/// Sets the namespace of an object and records its previous id.
pub(crate) fn relocate(
    object: &mut Object,
    fields: &[FieldSpec],
    namespace: &str,
    supplier: &Supplier,
    options: NamespaceOptions,
) -> Result<(), WrongShape> {
    object.previous.push(object.id());
    let mut visit = |node: &mut Node, trail: Trail<'_>| match &node.content {
        // Kustomize would leave the null.
        Content::Scalar(Value::Null) if options.unset_only => {
            Err(WrongShape::at(trail, "a string"))
        }
        Content::Scalar(_) if options.keeps(node) => Ok(()),
        Content::Scalar(_) => {
            *node = Node::scalar(namespace, supplier.clone());
            Ok(())
        }
        Content::Sequence(_) | Content::Mapping(_) => Err(WrongShape::at(trail, "a string")),
    };
    let make = Make::Scalar(supplier);
    if !object.is_cluster_scoped() {
        // The walk that creates fields would hide a null.
        if options.unset_only {
            walk(&mut object.node, OWN, &Make::Nothing, &mut visit)?;
        }
        walk(&mut object.node, OWN, &make, &mut visit)?;
    }
    let is_binding = matches!(object.kind(), "RoleBinding" | "ClusterRoleBinding");
    if is_binding {
        subjects(&mut object.node, namespace, supplier, options)?;
    }
    for field in fields {
        let is_skipped = match field.path.as_str() {
            OWN => true,
            NAME => object.api_version() != "v1",
            "subjects" | "subjects/namespace" => is_binding && !field.of.kind.is_empty(),
            _ => false,
        };
        if !is_skipped && field.is_for(object.type_of()) {
            if options.unset_only {
                field.walk(&mut object.node, &Make::Nothing, &mut visit)?;
            }
            field.walk(&mut object.node, &make, &mut visit)?;
        }
    }
    Ok(())
}

/// Writes the namespace of the selected subjects.
fn subjects(
    node: &mut Node,
    namespace: &str,
    supplier: &Supplier,
    options: NamespaceOptions,
) -> Result<(), WrongShape> {
    let (key, selected) = match options.subjects {
        Subjects::NamedDefault => ("name", "default"),
        Subjects::ServiceAccounts => ("kind", "ServiceAccount"),
        Subjects::None => return Ok(()),
    };
    let Some(subjects) = node
        .get_mut("subjects")
        .filter(|subjects| !subjects.is_null())
    else {
        return Ok(());
    };
    let way = vec![Step::Key("subjects".to_owned())];
    let Content::Sequence(subjects) = &mut subjects.content else {
        return Err(WrongShape::of(&way, "a list"));
    };
    for (index, subject) in subjects.iter_mut().enumerate() {
        if subject.is_null() {
            continue;
        }
        let Some(fields) = subject.fields_mut() else {
            let item = Step::Item(index);
            return Err(WrongShape::of(&[way, vec![item]].concat(), "a mapping"));
        };
        if fields.get(key).and_then(Node::as_str) != Some(selected)
            || fields.get("namespace").is_some_and(|it| options.keeps(it))
        {
            continue;
        }
        let is_text = |node: &Node| {
            matches!(node.content, Content::Scalar(_)) && !(options.unset_only && node.is_null())
        };
        if !fields.get("namespace").is_none_or(is_text) {
            let item = Step::Item(index);
            return Err(WrongShape::of(
                &[way, vec![item]].concat(),
                "a string as namespace",
            ));
        }
        let value = Node::scalar(Value::from(namespace), supplier.clone());
        fields.insert("namespace".to_owned(), value);
    }
    Ok(())
}
