//! Turns the review of an editor's write into the edit that `spec.keepLive` protects.

use std::sync::Arc;

use applier::keep_live::{Proposal, Review};
use attribution::admission::{Coverage, WebhookStatus, Write};
use model::capture::FolderKind;
use model::keep_live::{EditedField, can_be_kept};
use model::{ApplierOwner, FieldPath, LiveObject, Namespace, ObjectName, ResourceId, ServedType};
use serde_json::{Map, Value};
use supervisor::RunningTarget;

use super::warning::adds_credential;
use super::{Reviewer, is_by_editor, watched_as};

/// The old and the new object of an update.
type States<'a> = [&'a Map<String, Value>; 2];

impl Reviewer {
    /// Records the write for each target that will commit it. Returns a warning if it has to be merged first.
    pub(super) fn record_edit(&self, write: &Write) -> Option<String> {
        let mut proposals = Vec::new();
        for (key, mirror) in self.mirrors.now().iter() {
            if self.keep_live.follows(key)
                && let Some(review) = self.edit_for(mirror, write)
            {
                let is_deployed = review.applier.is_some() || write.sub_resource == "scale";
                proposals.push(
                    self.keep_live
                        .review_edit(key, review)
                        .filter(|_| is_deployed),
                );
            }
        }
        // A Scale does not show which of several targets commits it.
        if write.sub_resource == "scale" && proposals.contains(&None) {
            return None;
        }

        let Proposal { kept_for } = proposals.into_iter().flatten().min()?;
        let promise = match kept_for.and_then(|millis| i64::try_from(millis / 1000).ok()) {
            Some(seconds) => format!(
                "and keeps it live for {:#} while that is open; Flux or Argo CD may then revert it",
                jiff::SignedDuration::from_secs(seconds)
            ),
            None => "but Flux or Argo CD may revert it until that is merged".to_owned(),
        };
        Some(format!(
            "GitOps Reverser proposes this change in a pull request, {promise}"
        ))
    }

    fn edit_for(&self, mirror: &RunningTarget, write: &Write) -> Option<Review> {
        let config = &mirror.config;
        if !is_by_editor(mirror, write) || config.suspended || write.sub_resource == "status" {
            return None;
        }

        let states = [write.old_object.as_ref()?, write.object.as_ref()?];
        let served = Arc::new(watched_as(mirror, write)?);
        let metadata = states[0].get("metadata")?;
        let object = ResourceId {
            type_id: write.type_id.clone(),
            namespace: metadata["namespace"]
                .as_str()
                .and_then(|it| Namespace::new(it).ok()),
            name: ObjectName::new(metadata["name"].as_str()?).ok()?,
        };
        if config.capture.exclude.excludes_object(&object) {
            return None;
        }

        let coverage = self.source.coverage();
        let (applier, mut fields) = match write.sub_resource.as_str() {
            // If the object is paused, its outcome ends the edit at once.
            "scale" => (
                None,
                vec![scaled_field(&coverage.borrow(), &served, states)],
            ),
            _ => changed_fields(mirror, &served, states)?,
        };
        // The values of a sensitive object must not be stored. The fields of a cluster-scoped object cannot be
        // followed, because `get_object` reads only namespaced objects.
        if served.sensitive || object.namespace.is_none() {
            fields.clear();
        }
        // A new leader has not checked the webhook yet, and its entry is still there.
        let has_webhook = !matches!(
            coverage.borrow().protection_status(),
            WebhookStatus::NotRegistered(_)
        );
        let is_protected = has_webhook
            && can_be_kept(
                &served,
                object.namespace.as_ref(),
                Some(&self.own_namespace),
            );
        Some(Review {
            old_version: metadata["resourceVersion"].as_str()?.parse().ok()?,
            object,
            served,
            applier,
            fields,
            is_protected,
        })
    }
}

/// Returns the object's applier and the edited fields, or `None` if nothing of the write is committed.
fn changed_fields(
    mirror: &RunningTarget,
    served: &Arc<ServedType>,
    states: States<'_>,
) -> Option<(Option<ApplierOwner>, Vec<EditedField>)> {
    let capture = &mirror.config.capture;
    let live = states.map(|value| LiveObject {
        served: Arc::clone(served),
        value: value.clone(),
    });
    let [old, new] = live
        .each_ref()
        .map(|it| capture.sanitize(it, FolderKind::Owned).ok());
    let (old, new) = old.zip(new)?;
    let is_withheld = capture.withholds_passwords && adds_credential(Some(&old), &new);
    if old.digest() == new.digest() || old.is_paused() || new.is_paused() || is_withheld {
        return None;
    }
    let mut fields = EditedField::between(live.each_ref(), [&old, &new]);
    // It goes into the commit's message, so its removal by the applier is no revert.
    fields.retain(|it| Some(&it.path) != new.change_cause_field());
    Some((old.applier().cloned(), fields))
}

fn scaled_field(coverage: &Coverage, served: &ServedType, states: States<'_>) -> EditedField {
    let path = coverage.replicas_path(&served.type_id, &served.version);
    let keys = Vec::from_iter(path.split('.').skip(1));
    // A Scale omits a count of zero.
    let [old, new] = states.map(|scale| {
        let count = scale.get("spec").and_then(|spec| spec["replicas"].as_i64());
        Value::from(count.unwrap_or(0))
    });
    EditedField::new(FieldPath::of_keys(&keys), Some(&old), Some(&new))
}
