//! Reuse of commit content on a new base commit.
//!
//! A lost race changes the base of every pending write. A write that only edits documents in a self-contained folder
//! depends on nothing but the edited files. If the other commit left those files unchanged, the write's commit is
//! rebuilt from its earlier content. Everything else is planned again.

use std::collections::{BTreeMap, BTreeSet};

use manifests::plan::Defaults;
use manifests::{Decision, FileContent, Outcome, Policy};
use model::{
    Content, ContentId, Contents as _, FileEntry, FileTree, Files, FolderPath, RepoPath, ResourceId,
};
use repository::{Attempt, TreeEdit};

use super::git_context::{GitContext, Projection};
use super::order::Cycle;
use super::projection::CommitError;
use super::{CycleError, Replay};
use crate::message::TargetConfig;
use crate::state::{PendingWrite, WriteId};

/// The edits of a write whose result depends only on the files that it edits.
pub(super) struct Kept {
    files: Vec<EditedFile>,
    /// The objects, each with the file of its document.
    documents: Vec<(ResourceId, RepoPath)>,
    defaults: Defaults,
}

struct EditedFile {
    path: RepoPath,
    before: ContentId,
    after: ContentId,
}

/// The previous projection, while its replacement is built.
pub(super) struct Earlier {
    attempt: Attempt,
    kept: BTreeMap<WriteId, Kept>,
    /// The tree under the commits built so far, if known.
    base_commit: Option<Known>,
}

/// The tree on which the reused commits are built.
struct Known {
    files: Files,
    /// Files that the reused commits changed.
    edited: BTreeMap<RepoPath, ContentId>,
    /// Whether each folder is self-contained in this tree.
    alone: BTreeMap<FolderPath, bool>,
}

impl Kept {
    /// Returns whether the commit covers the whole write; part of it may have been refused on the earlier base.
    fn is_all_of(&self, write: &PendingWrite) -> bool {
        let done: BTreeSet<&ResourceId> = self.documents.iter().map(|(id, _)| id).collect();
        let wanted: BTreeSet<&ResourceId> =
            write.actions.upserts.iter().map(|one| one.id()).collect();
        write.actions.removals.is_empty() && done == wanted
    }
}

impl From<Projection> for Earlier {
    fn from(projection: Projection) -> Self {
        Self {
            attempt: projection.attempt,
            kept: projection.kept,
            base_commit: None,
        }
    }
}

impl Earlier {
    /// Forgets the known tree, because a commit was planned again.
    pub(super) fn forget_base_commit(&mut self) {
        self.base_commit = None;
    }
}

impl Known {
    fn holds(&self, file: &EditedFile) -> bool {
        let edited = self.edited.get(&file.path).copied();
        edited.or_else(|| content_at(&self.files, &file.path)) == Some(file.before)
    }
}

impl Cycle<'_> {
    /// Records the edits of the last commit, if they can be reapplied without planning.
    pub(super) fn note_kept(
        &mut self,
        write: WriteId,
        target: &TargetConfig,
        before: &Files,
        planned: Planned,
    ) {
        let Some(projection) = &mut self.git.projection else {
            return;
        };
        // An unreadable file causes a new plan, which reports the error.
        let Ok(after) = projection.attempt.snapshot(&target.folder) else {
            return;
        };
        let edited = |path: RepoPath| {
            Some(EditedFile {
                before: content_at(before, &path)?,
                after: content_at(&after.files, &path)?,
                path,
            })
        };
        let files: Option<Vec<_>> = planned.paths.into_iter().map(edited).collect();
        if let Some(files) = files {
            let kept = Kept {
                files,
                documents: planned.documents,
                defaults: planned.defaults,
            };
            projection.kept.insert(write, kept);
        }
    }

    /// Rebuilds a write's commit from its files in the previous projection. Returns `None` if planning might give a
    /// different result.
    pub(super) fn keep(
        &mut self,
        write: &PendingWrite,
        earlier: &mut Earlier,
    ) -> Result<Option<PendingWrite>, CycleError> {
        let Some(kept) = earlier
            .kept
            .remove(&write.id)
            .filter(|kept| kept.is_all_of(write))
        else {
            return Ok(None);
        };
        let policy = self
            .git
            .policy(&write.target, write.target.prune, &write.types);
        if !kept.defaults.is(&policy.defaults)
            || self.is_outdated(write)
            || self.has_foreign_change(write, &policy)?
        {
            return Ok(None);
        }
        let known = match earlier.base_commit.take() {
            Some(known) => known,
            None => match self.attempt()?.snapshot(&write.target.folder) {
                Ok(snapshot) => Known {
                    files: snapshot.files,
                    edited: BTreeMap::new(),
                    alone: BTreeMap::new(),
                },
                Err(_) => return Ok(None),
            },
        };
        let known = earlier.base_commit.insert(known);
        if !self.is_plain_folder(known, &policy)?
            || !self.documents_stand(&kept, &policy)
            || !kept.files.iter().all(|file| known.holds(file))
        {
            return Ok(None);
        }
        let Some(edits) = edits(&kept, &earlier.attempt) else {
            return Ok(None);
        };
        let commit = match self.commit_edits(
            &write.message,
            (&write.author, &write.target),
            write.closed_at,
            &edits,
        ) {
            Ok(Some(commit)) => commit,
            Ok(None) | Err(CommitError::Store(_)) => return Ok(None),
            Err(CommitError::CycleError(cycle_error)) => return Err(cycle_error),
        };
        for file in &kept.files {
            known.edited.insert(file.path.clone(), file.after);
        }
        if let Some(projection) = &mut self.git.projection {
            projection.kept.insert(write.id, kept);
        }
        let made = PendingWrite {
            commit,
            ..write.clone()
        };
        self.note_replay(Replay {
            id: write.id,
            write: Some(made.clone()),
            refusals: Vec::new(),
            of_fields: Default::default(),
        });
        Ok(Some(made))
    }

    /// Returns whether the folder is accepted and not involved in a kustomize build.
    fn is_plain_folder(&mut self, known: &mut Known, policy: &Policy) -> Result<bool, CycleError> {
        if policy.applications().is_some() {
            return Ok(false);
        }
        if let Some(alone) = known.alone.get(&policy.folder) {
            return Ok(*alone);
        }
        let GitContext {
            projection,
            folders,
            ..
        } = &mut *self.git;
        let Some(projection) = projection else {
            return Ok(false);
        };
        let tree = FileTree {
            files: &known.files,
            contents: &projection.attempt,
        };
        let alone = folders.inspect(tree, policy)?.is_plain_folder;
        known.alone.insert(policy.folder.clone(), alone);
        Ok(alone)
    }

    /// Returns whether the documents of the objects are where they were.
    fn documents_stand(&mut self, kept: &Kept, policy: &Policy) -> bool {
        let Ok(folder) = self.git.folders.known(policy.index_key()).accept() else {
            return false;
        };
        let stands = |(id, path): &(ResourceId, RepoPath)| {
            folder
                .find(id)
                .is_some_and(|document| document.path == *path)
        };
        kept.documents.iter().all(stands)
    }
}

/// The result of a plan, before it is committed.
pub(super) struct Planned {
    paths: Vec<RepoPath>,
    documents: Vec<(ResourceId, RepoPath)>,
    defaults: Defaults,
}

impl Planned {
    /// Returns the plan's result if it consists only of document edits that depend on no other file.
    pub(super) fn alone(outcome: &Outcome, policy: &Policy) -> Option<Self> {
        let decided = &outcome.decided;
        if !outcome.is_plain_folder || !decided.removals.is_empty() {
            return None;
        }
        let wanted: BTreeSet<&ResourceId> = decided.upserts.iter().map(|one| one.id()).collect();
        let mut documents = Vec::with_capacity(wanted.len());
        for one in &outcome.decisions {
            match &one.decision {
                Decision::Edited { path } => documents.push((one.id.clone(), path.clone())),
                _ if wanted.contains(&one.id) => return None,
                _ => {}
            }
        }
        let edited: BTreeSet<&RepoPath> = documents.iter().map(|(_, path)| path).collect();
        let is_alone = |edit: &manifests::FileEdit| {
            edited.contains(&edit.path) && matches!(edit.content, FileContent::Plain(_))
        };
        if !outcome.edits.iter().all(is_alone) {
            return None;
        }
        Some(Self {
            paths: outcome.edits.iter().map(|edit| edit.path.clone()).collect(),
            documents,
            defaults: policy.defaults.clone(),
        })
    }
}

/// Returns the files of a commit as edits; `None` where one cannot be read.
fn edits(kept: &Kept, attempt: &Attempt) -> Option<Vec<TreeEdit>> {
    let edit = |file: &EditedFile| match attempt.read(&file.after) {
        Ok(Content::Bytes(bytes)) => Some(TreeEdit {
            path: file.path.clone(),
            content: Some(bytes.to_vec()),
        }),
        Ok(Content::TooLarge { .. }) | Err(_) => None,
    };
    kept.files.iter().map(edit).collect()
}

fn content_at(files: &Files, path: &RepoPath) -> Option<ContentId> {
    match files.get(path)? {
        FileEntry::Regular { content, .. } => Some(*content),
        FileEntry::Symlink | FileEntry::Submodule => None,
    }
}
