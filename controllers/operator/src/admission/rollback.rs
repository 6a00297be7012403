//! Warns an editor of a release that Flux has rolled back, because her edit may wait.

use attribution::admission::Write;
use model::capture::Origin;
use model::{ApplierOwner, Author, Namespace, ObjectName, ResourceId};

use super::{Reviewer, watched_as};

impl Reviewer {
    pub(super) fn warn_of_rollback(&self, write: &Write) -> Option<String> {
        if self.rollbacks.is_empty() || write.object.is_none() || write.sub_resource == "status" {
            return None;
        }
        let metadata = write.old_object.as_ref()?.get("metadata")?.as_object()?;
        let text = |key: &str| metadata.get(key)?.as_str();
        let id = ResourceId {
            type_id: write.type_id.clone(),
            namespace: text("namespace").and_then(|name| Namespace::new(name).ok()),
            name: ObjectName::new(text("name")?).ok()?,
        };

        let author = Author::Actor(write.user.clone());
        let manager = Some(write.manager.as_str()).filter(|name| !name.is_empty());
        let mirrors = self.mirrors.now();
        let mut writers = mirrors.values().filter(|mirror| {
            let (config, capture) = (&mirror.config, &mirror.config.capture);
            capture.helm.is_some()
                && !config.suspended
                && !capture.exclude.excludes_object(&id)
                && capture.writer(&author, manager) == Origin::Editor
        });
        let served = writers.find_map(|mirror| watched_as(mirror, write))?;

        // The editor can read the name in the object's labels. A Scale has none.
        let release = match write.sub_resource.as_str() {
            "scale" => self.rollbacks.release_of(&id, &served.kind)?,
            _ => ApplierOwner::of(metadata, &id, &served.kind)
                .filter(|release| self.rollbacks.contains(release))?,
        };
        Some(format!(
            "Flux has rolled {release} back after a failed upgrade; GitOps Reverser lets this edit wait if its commit would deploy that again; see kubectl reverser status"
        ))
    }
}
