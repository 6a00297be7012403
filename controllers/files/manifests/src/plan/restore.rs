//! Decides whether an edit may restore a document that Git has removed.
//!
//! A restored document is written from the whole live object, so it must add nothing but the edit to what Git had.

use std::sync::Arc;

use kustomize::fidelity::{divergences, has_reference};
use model::fields::{copies_other_fields, copy_fields, diff_by_name};
use model::{Edit, FieldPath, ReadError};

use super::appliers::substitution::is_substituted;
use super::fields::RenderedFolder;
use super::outcome::Outcome;

impl RenderedFolder<'_> {
    /// Returns the fields whose live values come neither from this commit nor from the edit, or the root if a value has
    /// been substituted or decrypted. Returns `None` if the folder lacks the object.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn foreign_fields(&mut self, object: &Edit) -> Result<Option<Vec<FieldPath>>, ReadError> {
        let Some(rendered) = self.value(object.id())? else {
            return Ok(None);
        };
        let live = self.literal(&rendered, object);
        // Only a sensitive object would be encrypted again.
        if (rendered.get("sops").is_some() && !object.is_sensitive())
            || has_reference(&rendered, &object.value().into())
            || (is_substituted(self.folder, self.policy, object)
                && !divergences(&rendered, &live).is_empty())
        {
            return Ok(Some(vec![FieldPath::default()]));
        }
        let whole = [FieldPath::default()];
        let changed = object.changed_fields().unwrap_or(&whole);
        let mut edited = rendered.clone();
        copy_fields(&mut edited, &live, changed);
        let mut fields = diff_by_name(&edited, &live);
        let copies_more = |it: &&FieldPath| copies_other_fields(&rendered, &live, it, changed);
        fields.extend(changed.iter().filter(copies_more).cloned());
        if let Some(deployed) = self.deployed(object) {
            fields.extend(
                deployed
                    .changed_fields()
                    .into_iter()
                    .filter(|field| super::appliers::deployed::differ(field, &rendered, &live)),
            );
        }
        // Encrypted values cannot be compared, and are encrypted again.
        let labels = FieldPath::of_keys(&["metadata", "labels"]);
        fields.retain(|it| {
            it.get(&live).is_some() && (!object.is_sensitive() || it.overlaps(&labels))
        });
        fields.extend(self.supplied_fields(object)?);
        Ok(Some(fields))
    }
}

/// Prepares the written objects of a shared folder for a replay. One without an applier restores a document or field
/// that Git loses meanwhile; one with an applier is refused then.
pub(super) fn prepare_replay(
    outcome: &mut Outcome,
    folder: &mut RenderedFolder<'_>,
) -> Result<(), ReadError> {
    if folder.policy.sharing.is_none() {
        return Ok(());
    }
    for object in &mut outcome.decided.upserts {
        let mut checked = object.map_object(model::DesiredObject::without_creator);
        checked.prove(|_| true);
        // Only its applier leads to the patch of a remote object.
        if checked.applier().is_some()
            && folder.contains(checked.id())
            && folder
                .foreign_fields(&checked)?
                .is_none_or(|it| it.is_empty())
        {
            checked = checked.map_object(|live| live.with_applier(None));
        }
        *object = Arc::new(checked);
    }
    Ok(())
}
