//! Records what the settings of an applier have made of an edit, in place of the refusal of its document.

use std::sync::Arc;

use manifests::{Decision, FileContent, FileEdit, Folder, Outcome};
use model::{Edit, Location, Refusal, RefusalCode, ResourceId};
use routes::{Files, Obstacle};

use crate::doubts::refusal;

pub(super) fn refusal_of<'o>(outcome: &'o Outcome, id: &ResourceId) -> Option<&'o Refusal> {
    outcome.refusal_of(outcome.decisions.iter().find(|it| it.id == *id)?)
}

/// Whether an edit is left out because its value fits a `${…}` token.
pub(super) fn has_substituted_value(id: &ResourceId, outcome: &Outcome) -> bool {
    let omitted = outcome.differences.omitted.get(id);
    omitted.is_some_and(|it| it.code == RefusalCode::SubstitutedValue)
}

/// Adds why the settings take no edit to the refusal of its document.
pub(super) fn with_obstacle(id: &ResourceId, obstacle: Obstacle, outcome: &Outcome) -> Refusal {
    let mut result = refusal_of(outcome, id).cloned().unwrap_or_else(|| {
        let unwritten = format!("the change of {id} is not written");
        refusal(
            RefusalCode::SuppliedByApplier,
            id,
            &unwritten,
            &obstacle.remedy,
        )
    });
    result.message = format!(
        "{}; its applier's settings cannot take it, because {}",
        result.message, obstacle.reason
    );
    if let Some(path) = obstacle.file {
        result.at = Some(Location {
            path,
            line: obstacle.line,
            field: None,
        });
        result.remedy = obstacle.remedy;
    }
    result
}

pub(super) fn refuse(id: &ResourceId, mut refusal: Refusal, outcome: &mut Outcome) {
    // The settings were tried for the fields that the folder does not take.
    if let Some(earlier) = refusal_of(outcome, id) {
        refusal.fields.clone_from(&earlier.fields);
    }
    outcome.differences.of_fields.insert(0, refusal.clone());
    for one in outcome.decisions.iter_mut().filter(|it| it.id == *id) {
        match one.decision {
            Decision::Edited { .. } => {
                drop(outcome.partly_refused.insert(id.clone(), refusal.clone()));
            }
            _ => one.decision = Decision::refused(refusal.clone()),
        }
    }
}

/// Records that Git deploys an edit with these further files.
pub(super) fn accept(edit: Edit, files: Files, folder: &Folder, outcome: &mut Outcome) {
    let id = &edit.id().clone();
    if has_substituted_value(id, outcome) {
        outcome.differences.omitted.remove(id);
    }
    let Some(decided) = outcome.decisions.iter_mut().find(|it| it.id == *id) else {
        return;
    };
    let differences = &mut outcome.differences;
    (differences.of_fields).retain(|refusal| refusal.object.as_ref() != Some(id));
    differences.opaque.remove(id);
    outcome.partly_refused.remove(id);
    outcome.supplied.retain(|(of, _)| of != id);
    outcome.explanations.objects.remove(id);
    let Some(path) = files.keys().next().cloned() else {
        if !matches!(decided.decision, Decision::Edited { .. }) {
            decided.decision = Decision::NoChange;
        }
        return;
    };

    // The message is then made of all fields of the edit.
    differences.changes.remove(id);
    differences.in_settings.insert(id.clone(), path.clone());
    decided.decision = Decision::Edited { path };
    outcome.decided.upserts.retain(|it| it.id() != id);
    outcome.decided.upserts.push(Arc::new(edit));
    add_files(files, folder, outcome);
}

/// Adds files to those of a plan, or replaces them.
pub(crate) fn add_files(files: Files, folder: &Folder, outcome: &mut Outcome) {
    outcome.is_plain_folder &= files.is_empty();
    for (path, bytes) in files {
        outcome.edits.retain(|it| it.path != path);
        outcome.edits.push(FileEdit {
            held_secret: folder.accept().is_ok_and(|it| it.holds_secret(&path)),
            content: bytes.map_or(FileContent::Removed, FileContent::Plain),
            path,
        });
    }
    outcome
        .edits
        .sort_by(|one, other| one.path.cmp(&other.path));
}
