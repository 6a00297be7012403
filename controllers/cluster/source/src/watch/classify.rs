//! Classifies a watched object as mirrored, terminating or left out.

use std::sync::Arc;

use model::capture::FolderKind;
use model::sanitize::{identity, left_out_by_wildcard};
use model::{
    ApplierOwner, Capture, DesiredObject, LeftOut, LiveObject, ResourceId, ServedType, Uid,
};
use serde_json::{Map, Value};

use super::memory::KnownObjects;
use super::omitted::OmittedAnnotations;

/// The classification of an object.
#[derive(Debug)]
pub(super) enum Classified {
    /// It is mirrored.
    Wanted(Arc<DesiredObject>),
    /// It would be mirrored, but it is being deleted.
    Terminating {
        id: ResourceId,
        uid: Option<Uid>,
        owner: Option<ApplierOwner>,
        resource_version: String,
    },
    /// It is not mirrored.
    LeftOut {
        /// Absent when the object cannot even be named.
        id: Option<ResourceId>,
        reason: LeftOut,
        resource_version: String,
    },
}

/// Classifies an object as the API server sent it.
///
/// `wildcard` is the session's memory if only a wildcard selects the collection. An object that is already mirrored
/// stays so, or the edit that restores its generated state would be lost.
pub(super) fn classify(
    served: &Arc<ServedType>,
    wildcard: Option<&KnownObjects>,
    is_owned: bool,
    capture: &Capture,
    omitted: &mut OmittedAnnotations,
    mut value: Map<String, Value>,
) -> Classified {
    let metadata = value.get_mut("metadata").and_then(Value::as_object_mut);
    // Taken out first, because an object that is left out anyway stays left out while it is being deleted.
    let terminating =
        metadata.is_some_and(|metadata| metadata.remove("deletionTimestamp").is_some());
    let resource_version = text(&value, "resourceVersion");
    let live = LiveObject {
        served: Arc::clone(served),
        value,
    };
    let sanitized = capture
        .sanitize(&live, FolderKind::owned_if(is_owned))
        .and_then(|mut object| {
            omitted.carry_over(&live, &mut object);
            let applies = wildcard.is_some_and(|memory| memory.get(object.id()).is_none());
            let left_out = applies.then(|| left_out_by_wildcard(&live)).flatten();
            left_out.map_or(Ok(object), Err)
        });
    match sanitized {
        Ok(object) if terminating => Classified::Terminating {
            id: object.id().clone(),
            uid: object.uid().cloned(),
            owner: object.applier().cloned(),
            resource_version,
        },
        Ok(object) if is_owned => {
            Classified::Wanted(Arc::new(object.with_ownership(&capture.ownership(&live))))
        }
        Ok(object) => Classified::Wanted(Arc::new(object)),
        Err(reason) => Classified::LeftOut {
            id: identity(&live).ok(),
            reason,
            resource_version,
        },
    }
}

fn text(value: &Map<String, Value>, key: &str) -> String {
    let metadata = value.get("metadata").and_then(Value::as_object);
    let text = metadata.and_then(|metadata| metadata.get(key)?.as_str());
    text.unwrap_or_default().to_owned()
}
