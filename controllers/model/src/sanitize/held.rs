//! Removes what an applier claim writes to a Kustomization or an Application, so that a hold is never mirrored.

use serde_json::{Map, Value};

use super::managers::{Step, owners};
use crate::applier::FIELD_MANAGER;
use crate::object::{FilledField, Filler};
use crate::resource::ServedType;

/// Removes a requested sync, and returns the switch that holds the applier if the operator owns it. Such a field is
/// taken out of new documents and left as it is in existing ones.
pub(super) fn take_out(
    served: &ServedType,
    metadata: &Map<String, Value>,
    value: &mut Map<String, Value>,
) -> Option<FilledField> {
    let switch: &[&str] = match (&*served.type_id.group, &*served.type_id.resource) {
        ("kustomize.toolkit.fluxcd.io", "kustomizations") => &["spec", "suspend"],
        ("argoproj.io", "applications") => {
            value.remove("operation");
            &["spec", "syncPolicy", "automated", "enabled"]
        }
        _ => return None,
    };
    let steps: Vec<Step<'_>> = switch.iter().map(|key| Step::Field(key)).collect();
    if owners(metadata, &steps) != [FIELD_MANAGER] {
        return None;
    }
    let (last, parents) = switch.split_last()?;
    let mut parents = parents.iter();
    let parent = parents.try_fold(value, |map, key| map.get_mut(*key)?.as_object_mut())?;
    parent.remove(*last);
    Some(FilledField {
        path: switch.iter().map(|key| (*key).to_owned()).collect(),
        by: Filler::Claim,
    })
}
