//! The commits of a working copy, as the rule for conflicts sees them. `pull` is never late.

use std::collections::BTreeMap;
use std::convert::Infallible;

use manifests::plan::{RenderedFolder, as_stored};
use manifests::{Folder, Policy};
use model::{ApplierOwner, CommitId, Edit, FileTree, ReadError};

use crate::conflicts::{self, Committer, Git, Range, Rendering, Resolution, Step, Subject};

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

/// One object in the recent commits that can be built.
#[derive(Default)]
struct Versions {
    /// Newest first.
    commits: Vec<CommitId>,
    renderings: BTreeMap<CommitId, Rendering>,
}

impl Git for Versions {
    type Error = Infallible;

    fn render(&mut self, commit: &CommitId) -> Result<Option<Rendering>, Infallible> {
        Ok(self.renderings.remove(commit))
    }

    fn since_base(&mut self) -> Result<Range, Infallible> {
        Ok(Range::default())
    }

    fn recent(&mut self) -> Result<Vec<Step>, Infallible> {
        let later = std::iter::once(None).chain(self.commits.iter().map(Some));
        let step = |(from, to): (&CommitId, Option<&CommitId>)| Step {
            from: Some(from.clone()),
            to: to.cloned(),
            made_by: Committer::Other,
        };
        Ok(self.commits.iter().zip(later).map(step).collect())
    }
}

/// Gives each edit the old values of the applied commit or else of kubectl's last-applied manifest, and decides it.
pub(super) fn resolve(
    edits: &mut [(Edit, serde_json::Value)],
    tip: &mut RenderedFolder<'_>,
    history: &dyn History,
) -> Result<Vec<Resolution>, ReadError> {
    let (policy, mut folder) = (tip.policy(), Folder::new(tip.policy().folder.clone()));
    let mut tips = Vec::new();
    for (edit, last_applied) in edits.iter_mut() {
        let mut applied = None;
        if let Some(commit) = edit.applier().and_then(|owner| history.applied(owner)) {
            read(history, &commit, (&mut folder, policy), &mut |earlier| {
                applied = earlier.value(edit.id())?;
                Ok(())
            })?;
        }
        take_old_values(edit, applied.as_ref().unwrap_or(last_applied));
        tips.push(Rendering::in_folder(tip, edit.id(), Some(edit))?);
    }

    let mut versions = Vec::from_iter(edits.iter().map(|_| Versions::default()));
    let open =
        Vec::from_iter((0..edits.len()).filter(|at| needs_history(&edits[*at].0, &tips[*at])));
    for commit in open.first().map(|_| history.recent()).unwrap_or_default() {
        read(history, &commit, (&mut folder, policy), &mut |earlier| {
            for &at in &open {
                let edit = &edits[at].0;
                let rendering = Rendering::in_folder(earlier, edit.id(), Some(edit))?;
                versions[at].renderings.insert(commit.clone(), rendering);
                versions[at].commits.push(commit.clone());
            }
            Ok(())
        })?;
    }

    let decide = |(((edit, _), tip), mut versions): ((&mut (Edit, _), Rendering), Versions)| {
        // What kubectl applied and no commit has is an edit itself, whose lines a merge would drop.
        let was_in_git = |field| {
            let mut renderings = versions.renderings.values().chain([&tip]);
            renderings.any(|rendering| rendering.has_old(Some(edit), field))
        };
        let old = edit
            .old_values()
            .iter()
            .filter(|old| was_in_git(&old.field));
        *edit = edit.clone().with_old_values(old.cloned().collect());

        let subject = Subject {
            edit: Some(edit),
            timing: &edit.timing,
            is_applied_by_hand: true,
            yields_to_commits: false,
        };
        let Ok(resolution) = conflicts::resolve(subject, tip, &mut versions);
        resolution
    };
    Ok(edits
        .iter_mut()
        .zip(tips)
        .zip(versions)
        .map(decide)
        .collect())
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

fn needs_history(edit: &Edit, tip: &Rendering) -> bool {
    let mut old = edit.old_values().iter();
    !edit.applied_by_kubectl().is_empty() || old.any(|old| !tip.has_old(Some(edit), &old.field))
}

fn read(
    history: &dyn History,
    commit: &CommitId,
    (folder, policy): (&mut Folder, &Policy),
    visit: &mut dyn FnMut(&mut RenderedFolder<'_>) -> Result<(), ReadError>,
) -> Result<(), ReadError> {
    let mut result = Ok(());
    history.read(commit, &mut |tree| {
        result = RenderedFolder::read(folder, tree, policy)
            .and_then(|earlier| earlier.map_or(Ok(()), |mut earlier| visit(&mut earlier)));
    });
    result
}
