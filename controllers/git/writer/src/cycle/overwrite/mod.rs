//! Detection of external commits that a write overwrites.
//!
//! The live object wins over Git. If a document is changed in Git and the change is not applied, the next write of the
//! object replaces that change. Each fetch therefore records which files others changed, and each plan records which
//! objects are in sync with Git again. Files are compared only where a write touches a file that changed in between.
//! In a shared folder the applier's writes are never planned, so a value also counts as seen if an applied commit has it.
//! This only feeds an Event: unreadable content is skipped and never fails a cycle.

mod baselines;
mod earlier;
mod edited;
mod fields;
mod moves;
mod proposed;
mod texts;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use manifests::plan::EncryptReason;
use manifests::{Decision, FileEdit, Outcome};
use model::{
    Collection, CommitId, Content, Contents, FileEntry, Files, FolderPath, RepoPath, ResourceId,
    TargetKey,
};
use repository::Store;

use super::decide::{changed, tree_edit};
use super::order::Cycle;
use crate::message::TargetConfig;
use crate::state::OverwrittenCommit;
pub use baselines::Baselines;
pub(super) use edited::{add_edited, add_edited_by_file};
use fields::{Field, Fields};
pub(super) use proposed::note_in_message;

/// How many fetches that changed one file are remembered.
const FETCHES_PER_FILE: usize = 8;
/// How many commits of one fetch are searched for the one that changed a field.
const SEARCHED_COMMITS: usize = 100;
/// How many overwritten commits are reported for one write.
const REPORTED_COMMITS: usize = 5;

/// External changes to the branch since this process started.
#[derive(Default)]
pub(super) struct ForeignChanges {
    /// Counts the fetches that moved the branch.
    sequence: u64,
    targets: BTreeMap<TargetKey, FolderChanges>,
    /// The moves whose objects are not reported yet.
    moves: VecDeque<moves::Move>,
    /// For each folder that others have broken, the base commit before that.
    last_accepted: BTreeMap<TargetKey, Option<CommitId>>,
    /// The collections that were planned since everything was last pushed.
    planned: BTreeSet<(TargetKey, Collection)>,
}

#[derive(Default)]
struct FolderChanges {
    /// The fetches that changed each file, newest first.
    files: BTreeMap<RepoPath, VecDeque<Fetch>>,
    /// The last fetch after which each object was written or found unchanged.
    synced: BTreeMap<ResourceId, u64>,
}

#[derive(Clone)]
struct Fetch {
    sequence: u64,
    from: CommitId,
    to: CommitId,
    /// Whether an earlier process may have seen it in the cluster. Then only a return to the old value overwrites it.
    may_be_applied: bool,
}

impl Cycle<'_> {
    /// Records the files of each target that changed when the base commit moved.
    fn record_foreign_changes(&mut self, from: Option<&CommitId>, to: &CommitId) {
        let (request, known) = (&self.request, &mut self.git.foreign_changes);
        let (Some(from), Some(store)) = (from, &mut self.git.store) else {
            return;
        };
        let is_on_branch = |key: &TargetKey| request.targets.iter().any(|it| it.key == *key);
        known.targets.retain(|key, _| is_on_branch(key));
        known.last_accepted.retain(|key, _| is_on_branch(key));
        known.sequence += 1;
        let fetch = Fetch {
            sequence: known.sequence,
            from: from.clone(),
            to: to.clone(),
            may_be_applied: false,
        };
        for target in &request.targets {
            let changes = known.targets.entry(target.key.clone()).or_default();
            changes.record(store, &target.folder, &fetch);
        }
        known.targets.retain(|_, changes| !changes.files.is_empty());
    }

    /// Returns the commits whose changes a plan on `files` replaces, and marks its objects as in sync.
    pub(super) fn find_overwritten(
        &mut self,
        target: &TargetConfig,
        files: &Files,
        outcome: &Outcome,
    ) -> Vec<OverwrittenCommit> {
        let known = &mut self.git.foreign_changes;
        let sequence = known.sequence;
        let Some((key, mut changes)) = known.targets.remove_entry(&target.key) else {
            return Vec::new();
        };
        let found = self.replaced(&changes, target, files, outcome);
        // An edit of some fields says nothing about the others.
        let edits = outcome
            .decided
            .upserts
            .iter()
            .filter(|it| it.changed_fields().is_some());
        let partial: BTreeSet<&ResourceId> = edits.map(|it| it.id()).collect();
        for one in &outcome.decisions {
            match one.decision {
                Decision::Edited { .. } if partial.contains(&one.id) => {}
                Decision::Removed { .. } => drop(changes.synced.remove(&one.id)),
                Decision::NoChange | Decision::Edited { .. } | Decision::Created { .. } => {
                    changes.synced.insert(one.id.clone(), sequence);
                }
                _ => {}
            }
        }
        self.git.foreign_changes.targets.insert(key, changes);
        found
    }

    fn replaced(
        &mut self,
        changes: &FolderChanges,
        target: &TargetConfig,
        files: &Files,
        outcome: &Outcome,
    ) -> Vec<OverwrittenCommit> {
        let applied = self.applied_commits(&target.key);
        let (Some(store), Some(projection)) = (&mut self.git.store, &self.git.projection) else {
            return Vec::new();
        };
        let objects = changed(outcome);
        // The values of a plain document that is replaced by an encrypted one move to another file.
        let moved = outcome
            .encrypted
            .iter()
            .filter(|one| one.reason == EncryptReason::Replaced);
        let write = Write {
            objects: &objects,
            moved: moved.map(|one| one.id.name.as_str()).collect(),
            applied: &applied,
        };
        let mut found = Vec::new();
        for edit in &outcome.edits {
            if found.len() < REPORTED_COMMITS && changes.files.contains_key(&edit.path) {
                let current = read(files, &projection.attempt, &edit.path);
                let file = FileHistory {
                    store: &mut *store,
                    folder: &target.folder,
                    path: &edit.path,
                };
                let commits =
                    current.and_then(|current| changes.replaced(file, &current, edit, &write));
                merge(&mut found, commits.unwrap_or_default());
            }
        }
        found
    }

    /// Returns the commits that are known to have been applied to a shared folder.
    fn applied_commits(&self, target: &TargetKey) -> Vec<CommitId> {
        let shared = self.request.shared.get(target);
        shared
            .map(|folder| folder.applied.clone())
            .unwrap_or_default()
    }
}

/// What a plan writes, and what the cluster is known to have had.
struct Write<'a> {
    objects: &'a [ResourceId],
    /// The names of the objects whose documents move.
    moved: BTreeSet<&'a str>,
    applied: &'a [CommitId],
}

/// Adds the commits that are not listed yet, up to the limit, and the edited objects of the others.
pub(super) fn merge(known: &mut Vec<OverwrittenCommit>, more: Vec<OverwrittenCommit>) {
    for one in more {
        if let Some(listed) = known.iter_mut().find(|it| it.commit == one.commit) {
            listed.edited.extend(one.edited);
        } else if known.len() < REPORTED_COMMITS {
            known.push(one);
        }
    }
}

impl FolderChanges {
    fn record(&mut self, store: &mut Store, folder: &FolderPath, fetch: &Fetch) {
        let [Ok(old), Ok(new)] = [&fetch.from, &fetch.to].map(|at| store.snapshot(at, folder))
        else {
            return;
        };
        for change in new.files.changes_since_below(&old.files, folder) {
            let fetches = self.files.entry(change.path).or_default();
            fetches.truncate(FETCHES_PER_FILE - 1);
            fetches.push_front(fetch.clone());
        }
    }

    /// Returns the commits that set a value which the edit replaces.
    fn replaced(
        &self,
        mut file: FileHistory<'_>,
        current: &Fields,
        edit: &FileEdit,
        write: &Write<'_>,
    ) -> Option<Vec<OverwrittenCommit>> {
        let next = Fields::read(&tree_edit(edit).content.unwrap_or_default())?;
        let mut open: BTreeSet<&Field> = current.differences(&next).collect();
        open.retain(|field| !write.moved.contains(field.name.as_str()));
        for commit in write.applied {
            if !open.is_empty()
                && let Some(applied) = file.at(commit)
            {
                open.retain(|field| !applied.agree(current, field));
            }
        }
        let mut found = Vec::new();
        let fetches = self.files.get(&edit.path)?;
        let oldest = fetches.back().filter(|it| it.may_be_applied);
        let oldest = oldest.and_then(|it| file.at(&it.from));
        for fetch in fetches {
            open.retain(|field| self.synced_at(field, write.objects) < fetch.sequence);
            if open.is_empty() {
                break;
            }
            let (Some(before), Some(after)) = (file.at(&fetch.from), file.at(&fetch.to)) else {
                break;
            };
            let is_set_here = |field: &&Field| {
                !before.agree(&after, field)
                    && after.agree(current, field)
                    && (!fetch.may_be_applied
                        || oldest
                            .iter()
                            .chain([&before])
                            .any(|old| old.agree_at(&next, field)))
            };
            let (set_here, others): (BTreeSet<_>, _) = open.into_iter().partition(is_set_here);
            open = others;
            for commit in file.blame(fetch, &after, set_here) {
                found.push(OverwrittenCommit::new(commit, &edit.path));
            }
        }
        Some(found)
    }

    /// Returns when the object of a field was last in sync. A field of a kustomization may belong to any of the objects.
    fn synced_at(&self, field: &Field, objects: &[ResourceId]) -> u64 {
        let synced = |id| self.synced.get(id).copied().unwrap_or(0);
        let named = objects.iter().filter(|id| id.name.as_str() == field.name);
        let any = || objects.iter().map(synced).max();
        named.map(synced).max().or_else(any).unwrap_or(0)
    }
}

/// One file in the commits of the store.
struct FileHistory<'a> {
    store: &'a mut Store,
    folder: &'a FolderPath,
    path: &'a RepoPath,
}

impl FileHistory<'_> {
    fn at(&mut self, commit: &CommitId) -> Option<Fields> {
        let snapshot = self.store.snapshot(commit, self.folder).ok()?;
        read(&snapshot.files, &*self.store, self.path)
    }

    /// Returns the commits of a fetch that gave these fields the values that they have in `after`.
    fn blame(
        &mut self,
        fetch: &Fetch,
        after: &Fields,
        mut open: BTreeSet<&Field>,
    ) -> Vec<CommitId> {
        if open.is_empty() {
            return Vec::new();
        }
        let history = self
            .store
            .history_between(&fetch.to, Some(&fetch.from), SEARCHED_COMMITS);
        let commits = history.map(|history| history.commits).unwrap_or_default();
        let mut found = Vec::new();
        let mut newer = fetch.to.clone();
        for commit in commits.into_iter().skip(1) {
            let Some(fields) = self.at(&commit) else {
                break;
            };
            let count = open.len();
            open.retain(|field| fields.agree(after, field));
            if open.len() < count {
                found.push(newer);
            }
            if open.is_empty() {
                return found;
            }
            newer = commit;
        }
        found.push(newer);
        found
    }
}

/// Reads the fields of a file. A file that is absent has none.
fn read(files: &Files, contents: &impl Contents, path: &RepoPath) -> Option<Fields> {
    match files.get(path) {
        None => Some(Fields::default()),
        Some(FileEntry::Regular { content, .. }) => match contents.read(content).ok()? {
            Content::Bytes(bytes) => Fields::read(&bytes),
            Content::TooLarge { .. } => None,
        },
        Some(FileEntry::Symlink | FileEntry::Submodule) => None,
    }
}
