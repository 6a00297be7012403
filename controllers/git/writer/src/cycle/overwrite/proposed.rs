//! Detection of proposed edits that a write overwrites.
//!
//! An applier of the parent reverts an edit that is not merged. If the next edit writes a whole list or document, it takes
//! the first one out of the pull request. This needs only the commits, so it survives a restart.

use std::collections::BTreeSet;

use manifests::plan::RenderedFolder;
use manifests::{Outcome, Policy};
use model::{Change, Edit, Files, ReadError};
use serde_json::Value;

use super::fields::Fields;
use super::{Fetch, FileHistory, merge, read};
use crate::cycle::decide::{changed, tree_edit};
use crate::cycle::order::Cycle;
use crate::message::TargetConfig;
use crate::state::{Draft, DraftKind, OverwrittenCommit};

impl Cycle<'_> {
    /// Returns the unmerged commits whose changes a plan on `files` may replace without its author having seen them.
    pub(in crate::cycle) fn find_overwritten_proposals(
        &mut self,
        draft: &Draft,
        target: &TargetConfig,
        policy: &Policy,
        files: &Files,
        outcome: &Outcome,
    ) -> Option<Vec<OverwrittenCommit>> {
        if target.coordination.is_none() || outcome.decided.upserts.is_empty() {
            return None;
        }
        let fetch = Fetch {
            sequence: 0,
            from: self.git.branch_cache.parent_tip_after(None)?,
            to: self.git.projection.as_ref()?.root.clone()?,
            may_be_applied: false,
        };
        let blind = self.history().read_at(&fetch.from, policy, |parent| {
            let mut blind = Vec::new();
            for object in &outcome.decided.upserts {
                if is_blind_write(draft, object, outcome, parent)? {
                    blind.push(object.id().clone());
                }
            }
            Ok(blind)
        });
        let blind = blind.ok()?.filter(|it| !it.is_empty())?;
        let mut others = changed(outcome);
        others.retain(|id| blind.iter().all(|it| it.name != id.name));
        let unpushed = self.pending.iter().rfind(|it| {
            it.target.key == target.key && it.objects.iter().any(|id| blind.contains(id))
        });
        let git = &mut *self.git;
        let mut found = Vec::new();
        for edit in &outcome.edits {
            let mut file = FileHistory {
                store: git.store.as_mut()?,
                folder: &target.folder,
                path: &edit.path,
            };
            let (Some(parent), Some(tip), Some(current), Some(next)) = (
                file.at(&fetch.from),
                file.at(&fetch.to),
                read(files, &git.projection.as_ref()?.attempt, &edit.path),
                Fields::read(&tree_edit(edit).content.unwrap_or_default()),
            ) else {
                continue;
            };
            let (pushed, pending): (BTreeSet<_>, _) = current
                .differences(&next)
                .filter(|field| !parent.agree(&current, field))
                .filter(|field| others.iter().all(|id| id.name.as_str() != field.name))
                .partition(|field| tip.agree(&current, field));
            let mut commits = file.blame(&fetch, &tip, pushed);
            commits.extend(
                unpushed
                    .filter(|_| !pending.is_empty())
                    .map(|it| it.commit.clone()),
            );
            let in_file = |commit| OverwrittenCommit::new(commit, &edit.path);
            merge(&mut found, commits.into_iter().map(in_file).collect());
        }
        Some(found)
    }
}

/// Returns whether more is written than the user changed, from an object that the applier may have reverted.
fn is_blind_write(
    draft: &Draft,
    object: &Edit,
    outcome: &Outcome,
    parent: &mut RenderedFolder<'_>,
) -> Result<bool, ReadError> {
    if !parent.contains(object.id()) {
        return Ok(false);
    }
    // With the private key, the other values keep their ciphertext and are not reported.
    let is_encrypted = outcome.encrypted.iter().any(|it| it.id == *object.id());
    let Some(fields) = object.changed_fields().filter(|_| !is_encrypted) else {
        return Ok(true);
    };
    let live = Value::Object(object.value());
    let document = parent.value(object.id())?.unwrap_or_default();
    // Only the draft has the replaced values, and a snapshot has none.
    let DraftKind::Window { entries, .. } = &draft.kind else {
        return Ok(true);
    };
    let entry = entries.iter().find(|it| it.object_id() == object.id());
    let Some(Change::Upsert { object: edit, .. }) = entry.map(|it| &it.change) else {
        return Ok(true);
    };

    // After a revert, the applier owns the list or has removed it.
    Ok(fields.iter().any(|field| {
        field.get(&live).is_some_and(Value::is_array)
            && (field.get(&document).is_none()
                || edit.unproven().any(|old| old.field.overlaps(field)))
    }))
}

/// Names the overwritten commits below the subject of a commit message, so that trailers stay last.
pub(in crate::cycle) fn note_in_message(message: &mut String, proposals: &[OverwrittenCommit]) {
    let at = message.find("\n\n").unwrap_or(message.trim_end().len());
    for OverwrittenCommit { commit, path, .. } in proposals {
        message.insert_str(
            at,
            &format!(
                "\n\nThis may undo what commit {} proposed in {path}.",
                commit.short()
            ),
        );
    }
}
