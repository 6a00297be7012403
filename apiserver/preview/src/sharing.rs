//! Prepares the objects of a shared folder as a watch does.

use model::capture::FolderKind;
use model::fields::Ownership;
use model::{DesiredObject, LeftOut, LiveObject};
use supervisor::RunningTarget;

/// Returns the desired state of an object for the target.
pub(crate) fn sanitize(
    mirror: &RunningTarget,
    live: &LiveObject,
) -> Result<DesiredObject, LeftOut> {
    mirror.config.capture.sanitize(
        live,
        FolderKind::owned_if(mirror.config.coordination.is_some()),
    )
}

/// Attaches the field managers, and marks the object of an applier that is known not to apply the target's folder.
pub(crate) fn with_owners(
    mirror: &RunningTarget,
    object: DesiredObject,
    live: &LiveObject,
) -> DesiredObject {
    match (&mirror.config.coordination, &mirror.appliers) {
        (Some(_), Some(appliers)) => {
            appliers.mark_other(object.with_ownership(&Ownership::of(&live.value)))
        }
        _ => object,
    }
}
