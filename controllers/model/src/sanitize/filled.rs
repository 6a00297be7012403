//! Finds fields that the cluster filled in but that stay in the sanitized object.

use serde_json::{Map, Value};

use super::managers::{Step, is_unmanaged, owners, scaled};
use crate::fields::FieldPath;
use crate::object::{DesiredObject, FilledField, Filler};
use crate::resource::ServedType;

/// Service fields that the API server sets from the cluster's IP families.
const ADDRESS_FAMILIES: [&str; 2] = ["ipFamilies", "ipFamilyPolicy"];

/// Finds the fields of the sanitized value that the cluster filled in.
pub(super) fn find(
    served: &ServedType,
    metadata: &Map<String, Value>,
    value: &Map<String, Value>,
) -> Vec<FilledField> {
    let mut filled = Vec::new();
    let managers = metadata.get("managedFields").and_then(Value::as_array);
    let is_managed = managers.is_some_and(|managers| !managers.is_empty());
    let fields: &[&str] = match (&*served.type_id.group, served.kind.as_str()) {
        ("", "Service") => &ADDRESS_FAMILIES,
        // Admission sets the default class, but users often choose one, so only managed fields can distinguish the two.
        ("", "PersistentVolumeClaim") if is_managed => &["storageClassName"],
        _ => &[],
    };
    for &field in fields {
        let present = value
            .get("spec")
            .is_some_and(|spec| spec.get(field).is_some());
        let path = [Step::Field("spec"), Step::Field(field)];
        if present && owners(metadata, &path).is_empty() {
            filled.push(FilledField {
                path: vec!["spec".to_owned(), field.to_owned()],
                by: Filler::ApiServer,
            });
        }
    }
    for (path, manager) in scaled(metadata) {
        filled.push(FilledField {
            path,
            by: Filler::Autoscaler {
                manager: manager.to_owned(),
            },
        });
    }
    let has_replicas = value
        .get("spec")
        .is_some_and(|spec| spec["replicas"].is_number());
    if is_managed && has_replicas && is_unmanaged(metadata, "spec", "replicas") {
        filled.push(unmanaged_replicas());
    }
    filled
}

/// The API server records no manager when it scales a workload whose `replicas` nobody owned.
fn unmanaged_replicas() -> FilledField {
    FilledField {
        path: vec!["spec".to_owned(), "replicas".to_owned()],
        by: Filler::Autoscaler {
            manager: "an unrecorded manager".to_owned(),
        },
    }
}

impl DesiredObject {
    /// Returns the fields that a recorded autoscaler or an applier claim has set.
    pub(crate) fn scaled_or_held(&self) -> impl Iterator<Item = FieldPath> {
        let fields = self
            .filled
            .iter()
            .filter(|it| it.by != Filler::ApiServer && **it != unmanaged_replicas());
        fields.map(|it| FieldPath::of_keys(&Vec::from_iter(it.path.iter().map(String::as_str))))
    }

    /// Returns whether a recorded autoscaler or an applier claim has set the field.
    pub fn is_scaled_or_held(&self, field: &FieldPath) -> bool {
        self.scaled_or_held().any(|it| it == *field)
    }

    /// Returns whether the replica count is taken for an autoscaler's only because it has no field manager.
    pub fn has_unmanaged_replicas(&self) -> bool {
        !self.filled.is_empty() && self.filled.contains(&unmanaged_replicas())
    }

    /// Returns a copy that adds no replica count to a document, and keeps one that is there.
    #[must_use]
    pub fn without_replicas(&self) -> Self {
        let mut value = self.value();
        if let Some(Value::Object(spec)) = value.get_mut("spec") {
            spec.remove("replicas");
        }
        let mut object = self.scaled_by_hand();
        object.content = crate::object::text_of(&value);
        object.filled.push(FilledField {
            by: Filler::Autoscaler {
                manager: "its autoscaler".to_owned(),
            },
            ..unmanaged_replicas()
        });
        object.finish()
    }

    /// Returns a copy in which such a count is a person's.
    #[must_use]
    pub fn scaled_by_hand(&self) -> Self {
        let mut object = self.clone();
        object.filled.retain(|field| *field != unmanaged_replicas());
        object.finish()
    }
}
