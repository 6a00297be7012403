//! The commits of a working copy, as the rule for conflicts sees them. `pull` is never late.

use std::cell::OnceCell;

use manifests::plan::{RenderedFolder, as_stored};
use manifests::{Folder, Policy};
use model::{ApplierOwner, CommitId, Edit, FileTree, ReadError};

use crate::conflicts::{self, Committer, Range, Rendering, Resolution, Step, Subject};

/// The commits of a working copy. Every method may block.
pub trait History {
    /// Returns the recent commits of the folder, newest first.
    fn recent(&self) -> Vec<CommitId>;
    /// Calls back with the files of a commit.
    fn read(&self, commit: &CommitId, visit: &mut dyn FnMut(FileTree<'_>));
    /// Returns whether the clone lacks some of the recent commits.
    fn is_shallow(&self) -> bool {
        false
    }
    /// Returns the commit that an applier has last applied.
    fn applied(&self, _owner: &ApplierOwner) -> Option<CommitId> {
        None
    }
}

/// Reads the folder in the commits of a working copy.
struct WorkingCopy<'a> {
    history: &'a dyn History,
    policy: &'a Policy,
    folder: Folder,
    /// Newest first.
    recent: OnceCell<Vec<CommitId>>,
}

impl WorkingCopy<'_> {
    /// Returns `None` if the commit cannot be read, or the folder is refused there.
    fn read<T>(
        &mut self,
        commit: &CommitId,
        read: impl Fn(&mut RenderedFolder<'_>) -> Result<T, ReadError>,
    ) -> Result<Option<T>, ReadError> {
        let mut result = Ok(None);
        self.history.read(commit, &mut |tree| {
            result = RenderedFolder::read(&mut self.folder, tree, self.policy)
                .and_then(|earlier| earlier.map(|mut earlier| read(&mut earlier)).transpose());
        });
        result
    }
}

impl conflicts::History for WorkingCopy<'_> {
    type Error = ReadError;

    fn render(
        &mut self,
        commit: &CommitId,
        changes: &[Subject<'_>],
    ) -> Result<Vec<Option<Rendering>>, ReadError> {
        let rendered = self.read(commit, |earlier| {
            let rendering =
                |it: &Subject<'_>| Rendering::in_folder(earlier, it.id, it.edit).map(Some);
            changes.iter().map(rendering).collect()
        })?;
        Ok(rendered.unwrap_or_default())
    }

    fn since_base(&mut self, _: Subject<'_>) -> Result<Range, ReadError> {
        Ok(Range::default())
    }

    fn recent(&mut self, _: Subject<'_>) -> Result<Vec<Step>, ReadError> {
        let commits = self.recent.get_or_init(|| self.history.recent());
        let later = std::iter::once(None).chain(commits.iter().map(Some));
        let step = |(from, to): (&CommitId, Option<&CommitId>)| Step {
            from: Some(from.clone()),
            to: to.cloned(),
            made_by: Committer::Other,
        };
        Ok(commits.iter().zip(later).map(step).collect())
    }
}

/// Gives each edit the old values of the applied commit or else of kubectl's last-applied manifest, and decides it.
pub(super) fn resolve(
    edits: &mut [(Edit, serde_json::Value)],
    tip: &mut RenderedFolder<'_>,
    history: &dyn History,
) -> Result<Vec<Resolution>, ReadError> {
    let mut copy = WorkingCopy {
        history,
        policy: tip.policy(),
        folder: Folder::new(tip.policy().folder.clone()),
        recent: OnceCell::new(),
    };
    for (edit, last_applied) in edits.iter_mut() {
        let commit = edit.applier().and_then(|owner| history.applied(owner));
        let applied = commit.map(|it| copy.read(&it, |earlier| earlier.value(edit.id())));
        let applied = applied.transpose()?.flatten().flatten();
        take_old_values(edit, applied.as_ref().unwrap_or(last_applied));
    }

    // What kubectl applied and no commit has is an edit itself, whose lines a merge would drop.
    let unknown = conflicts::old_values_from_elsewhere(at_tip(edits, tip)?, &mut copy)?;
    for ((edit, _), fields) in edits.iter_mut().zip(unknown) {
        let mut old = edit.old_values().to_vec();
        old.retain(|old| !fields.contains(&old.field));
        *edit = edit.clone().with_old_values(old);
    }
    conflicts::resolve(at_tip(edits, tip)?, &mut copy)
}

fn at_tip<'e>(
    edits: &'e [(Edit, serde_json::Value)],
    tip: &mut RenderedFolder<'_>,
) -> Result<Vec<(Subject<'e>, Rendering)>, ReadError> {
    let changes = edits.iter().map(|(edit, _)| {
        let subject = Subject {
            is_applied_by_hand: true,
            ..Subject::of(edit, false)
        };
        Ok((subject, Rendering::in_folder(tip, edit.id(), Some(edit))?))
    });
    changes.collect()
}

/// The values that kubectl applied have no older ones in its manifest.
fn take_old_values(edit: &mut Edit, applied: &serde_json::Value) {
    if applied.is_null() {
        return;
    }
    let known = edit
        .clone()
        .with_old_values_in(&as_stored(applied, edit.served()));
    let mut old = known.old_values().to_vec();
    old.retain(|old| {
        !edit
            .applied_by_kubectl()
            .iter()
            .any(|field| field.overlaps(&old.field))
    });
    *edit = known.with_old_values(old);
}
