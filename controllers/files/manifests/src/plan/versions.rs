//! Finds refused objects that can be planned once they are read in their document's API version.

use std::sync::Arc;

use model::{Edit, ResourceId};

use super::desired_changes::{self, DesiredChange};
use super::{Intent, Outcome};
use crate::folder::{AcceptedFolder, Folder};

/// Returns the refused objects of a plan whose document is written in another version of their type, each with that
/// version. Only an API server can convert them.
pub fn in_other_versions(
    folder: &Folder,
    intents: &[Intent],
    outcome: &Outcome,
) -> Vec<(Arc<Edit>, String)> {
    if outcome.refusals().next().is_none() {
        return Vec::new();
    }
    let Ok(folder) = folder.accept() else {
        return Vec::new();
    };
    let desired_changes = desired_changes::named(intents);
    let other = |id: &ResourceId| {
        let DesiredChange::Upsert(object) = desired_changes.get(id)? else {
            return None;
        };
        let written = api_version(folder, id).filter(|_| object.other_applier().is_none())?;
        let version = written.rsplit('/').next()?;
        (version != object.served().version).then(|| (Arc::clone(object), version.to_owned()))
    };
    let refused = outcome.refusals().filter_map(|one| one.object.as_ref());
    refused.filter_map(other).collect()
}

/// Returns the `apiVersion` that the folder gives an object, by a document of its own or by a build.
fn api_version(folder: AcceptedFolder<'_>, id: &ResourceId) -> Option<String> {
    if let Some(document) = folder.find(id) {
        return Some(document.api_version.to_string());
    }
    let (_, built) = folder.object(
        folder
            .made(folder.family(id).first().unwrap_or(id))
            .first()?,
    )?;
    Some(
        built
            .node
            .to_value()
            .get("apiVersion")?
            .as_str()?
            .to_owned(),
    )
}
