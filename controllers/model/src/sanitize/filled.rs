//! Fields that stay in the value although no person wrote them.

use serde_json::{Map, Value};

use super::managers::{Step, owners, scaled};
use crate::object::{FilledField, Filler};
use crate::resource::ServedType;

/// What the API server puts into a Service by the address families of its cluster.
const ADDRESS_FAMILIES: [&str; 2] = ["ipFamilies", "ipFamilyPolicy"];

/// Finds the fields of the sanitised value that nobody wrote.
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
        // Admission puts the default class in. People often choose one, so it takes managed fields to tell.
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
    filled
}
