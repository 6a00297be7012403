//! Reports what `spec.keepLive` cannot keep live: to an editor before it is reverted, and to the target when it is.

use std::sync::Arc;

use attribution::admission::Write;
use model::capture::FolderKind;
use model::keep_live::{Requester, Update, can_be_kept};
use model::{LiveObject, Namespace, ObjectName, ResourceId, UserRole};
use serde_json::Value;
use supervisor::RunningTarget;

use super::warning::is_deployed;
use super::{Reviewer, is_by_editor, watched_as};

const MAY_BE_REVERTED: &str =
    "GitOps Reverser cannot keep this change live, so Flux or Argo CD may revert it";

impl Reviewer {
    /// Looks at an update with an applier's field manager, which the mutating webhook does not get for its user.
    pub(super) fn note_unkept_write(&self, write: &Write) -> Option<()> {
        let requester = Requester {
            username: &write.user.username,
            groups: write.user.groups.names(),
            field_manager: &write.manager,
            is_named: write.user.role == Some(UserRole::Applier),
        };
        if requester.is_applier()
            || !requester.has_appliers_manager()
            || !write.sub_resource.is_empty()
        {
            return None;
        }

        let (old, new) = (write.old_object.as_ref()?, write.object.as_ref()?);
        let text = |key: &str| old.get("metadata")?[key].as_str();
        let id = ResourceId {
            type_id: write.type_id.clone(),
            namespace: Some(Namespace::new(text("namespace")?).ok()?),
            name: ObjectName::new(text("name")?).ok()?,
        };
        self.keep_live.follows_object(&id).then(|| {
            let [live, written] = &[old, new].map(|it| Value::Object(it.clone()));
            self.keep_live.note_unkept(
                &id,
                Update {
                    requester,
                    live,
                    written,
                },
            );
        })
    }

    pub(super) fn warn_of_revert(&self, write: &Write) -> Option<String> {
        let targets = self.mirrors.now();
        let mut keeping = targets
            .iter()
            .filter(|(key, _)| self.keep_live.follows(key));
        keeping
            .any(|(_, target)| is_unprotected(target, write, &self.own_namespace) == Some(true))
            .then(|| MAY_BE_REVERTED.to_owned())
    }
}

/// Returns `None` unless an editor changes or deletes an applier's object that the target watches.
fn is_unprotected(
    target: &RunningTarget,
    write: &Write,
    own_namespace: &Namespace,
) -> Option<bool> {
    let config = &target.config;
    if !is_by_editor(target, write) || config.suspended || !write.sub_resource.is_empty() {
        return None;
    }
    let served = Arc::new(watched_as(target, write)?);
    let sanitized = |value: &serde_json::Map<_, _>| {
        let (served, value) = (Arc::clone(&served), value.clone());
        let live = LiveObject { served, value };
        config.capture.sanitize(&live, FolderKind::Owned).ok()
    };
    let old = sanitized(write.old_object.as_ref()?)?;
    if !is_deployed(&old) || config.capture.exclude.excludes_object(old.id()) {
        return None;
    }

    let Some(new) = &write.object else {
        return Some(true);
    };
    let is_kept = can_be_kept(&served, old.id().namespace.as_ref(), Some(own_namespace));
    Some(!is_kept && sanitized(new)?.digest() != old.digest())
}
