//! The built-in path of a new document, used when no other rule applies.

use model::ResourceId;

use super::variable::{CLUSTER_SCOPE, suffix};
use model::segment::{file_name, folder_name, value};

/// Returns the segments of `{namespace}/{group}/{resource}/{name}` with the suffix. Core types have no group, and
/// cluster-scoped objects use a directory name that no namespace can have.
pub(crate) fn parts(id: &ResourceId, sensitive: bool) -> Vec<String> {
    let namespace = id
        .namespace
        .as_ref()
        .map_or(CLUSTER_SCOPE, |namespace| namespace.as_str());
    let mut parts = vec![folder_name(&value(namespace))];
    if !id.type_id.group.is_empty() {
        parts.push(folder_name(&value(&id.type_id.group)));
    }
    parts.push(folder_name(&value(&id.type_id.resource)));
    let name = format!("{}{}", value(id.name.as_str()), suffix(sensitive));
    parts.push(file_name(&name, sensitive));
    parts
}
