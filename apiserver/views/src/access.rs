//! Access control for object content. Permission to read a view shows only names, paths and reasons.

use aggregation::Permission;
use model::{ResourceId, TargetKey};

use crate::PlanSource;

/// Returns the permission needed to see the content of an object or of the folder.
///
/// Permissions in another cluster cannot be reviewed. Anyone who may update the target could have the content written
/// to a folder of their choice, so that permission is required instead.
pub(crate) fn to_content(
    planner: &dyn PlanSource,
    target: &TargetKey,
    object: Option<&ResourceId>,
) -> Permission {
    match object.filter(|_| planner.mirrors_own_cluster(target)) {
        Some(id) => Permission {
            verb: "get",
            group: id.type_id.group.to_string(),
            resource: id.type_id.resource.to_string(),
            namespace: id.namespace.as_ref().map(ToString::to_string),
            name: id.name.to_string(),
        },
        None => Permission {
            verb: "update",
            group: "configbutler.ai".to_owned(),
            resource: "gittargets".to_owned(),
            namespace: Some(target.namespace.to_string()),
            name: target.name.to_string(),
        },
    }
}
