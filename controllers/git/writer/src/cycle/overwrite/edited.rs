//! Finds the edited objects behind an overwritten commit, so that their editors hear of it.

use std::sync::Arc;

use manifests::{Decision, Outcome};
use model::{Change, ResourceId};

use crate::effect::LiveReference;
use crate::state::{Draft, OverwrittenCommit};

/// Records that the edit of an object has replaced a change of the commit. A mirror has no editors to tell.
pub(in crate::cycle) fn add_edited(
    overwritten: &mut OverwrittenCommit,
    draft: &Draft,
    id: &ResourceId,
) {
    let entry = draft.entries().iter().find(|it| it.object_id() == id);
    if draft.target.capture.edits_only
        && let Some(Change::Upsert { object, .. }) = entry.map(|it| &it.change)
    {
        let live = LiveReference {
            served: Arc::clone(object.served()),
            uid: object.uid().cloned(),
        };
        overwritten.edited.insert(id.clone(), live);
    }
}

/// Gives each commit that is known only by its file to the object that was edited there, unless there are several.
pub(in crate::cycle) fn add_edited_by_file(
    overwritten: &mut [OverwrittenCommit],
    draft: &Draft,
    outcome: &Outcome,
) {
    for commit in overwritten.iter_mut().filter(|it| it.edited.is_empty()) {
        let in_file = Vec::from_iter(outcome.decisions.iter().filter(
            |one| matches!(&one.decision, Decision::Edited { path } if *path == commit.path),
        ));
        if let [only] = in_file[..] {
            add_edited(commit, draft, &only.id);
        }
    }
}
