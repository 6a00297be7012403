//! Answers which edits an applier has reverted while they were on their way through Git, and which did not return.
//!
//! A snapshot must not commit such a revert. So the entry of an awaited field is not evicted before its commit is applied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Author, CommitId, Edit, FieldName, FieldPath, Millis, ResourceId, TargetKey};

use super::{EditId, Entry, FieldEdit, InGit, Ledger, Live, Place};

/// How long the watch gets to deliver the writes of an apply.
const GRACE: Millis = 8_000;

/// The fields whose commits were not seen applied. Only the running branch writer knows them.
#[derive(Debug, Clone, Default)]
pub(super) struct AwaitedFields {
    of_targets: BTreeMap<TargetKey, BTreeMap<ResourceId, Vec<Awaited>>>,
    /// The targets in which one of them may be reverted.
    reverted: BTreeSet<TargetKey>,
}

#[derive(Clone)]
struct Awaited {
    path: FieldPath,
    /// The resourceVersion of its edit.
    version: u64,
    /// That of a later edit whose commit has its revert, so that no comparison shows it.
    overwritten_by: Option<u64>,
    /// The position of a tip that has the last of those commits.
    tip: Option<u64>,
    /// Since when the appliers are at rest with that tip applied.
    applied_since: Option<Millis>,
}

impl std::fmt::Debug for Awaited {
    /// The path may have a secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Awaited({})", self.version)
    }
}

/// The fields of an object that are still reverted although their commits are applied.
pub struct Unreturned {
    pub object: ResourceId,
    pub names: Vec<FieldName>,
    /// That of the last one.
    pub author: Author,
    /// Whether Git has lost them all too.
    pub is_lost: bool,
}

impl AwaitedFields {
    fn of(&self, target: &TargetKey) -> impl Iterator<Item = (&ResourceId, &Awaited)> {
        let objects = self.of_targets.get(target).into_iter().flatten();
        objects.flat_map(|(id, fields)| fields.iter().map(move |field| (id, field)))
    }

    pub(super) fn has(&self, id: &EditId) -> bool {
        let objects = self.of_targets.get(&id.target);
        let fields = objects.zip(id.object()).and_then(|(all, id)| all.get(id));
        let version = id.resource_version;
        let is_its = |it: &Awaited| it.version == version || it.overwritten_by == Some(version);
        fields.is_some_and(|fields| fields.iter().any(is_its))
    }

    pub(super) fn note_revert(&mut self, id: &EditId) {
        if self.has(id) {
            self.reverted.insert(id.target.clone());
        }
    }
}

impl FieldEdit {
    fn is_on_its_way(&self) -> bool {
        matches!(self.git, InGit::Pending(_) | InGit::Committed(_))
    }
}

impl Ledger {
    fn entry_at<'a>(&'a self, (target, id): Place<'a>, version: u64) -> Option<&'a Arc<Entry>> {
        let mut entries = self.of_object(target, id);
        entries.find(|entry| entry.id.resource_version == version)
    }

    /// Returns `None` for one of the fields that a large edit has no room for.
    fn field_of<'a>(&'a self, place: Place<'a>, awaited: &Awaited) -> Option<&'a FieldEdit> {
        let mut fields = self.entry_at(place, awaited.version)?.fields.iter();
        fields.find(|field| field.path() == Some(&awaited.path))
    }

    /// Any third value counts as applied, since a text may have been merged.
    fn is_reverted(&self, place: Place<'_>, awaited: &Awaited) -> bool {
        self.field_of(place, awaited).is_some_and(|field| {
            let is_overwritten = awaited.overwritten_by.is_some() && field.live != Live::Edited;
            field.is_on_its_way() && (field.live == Live::Reverted || is_overwritten)
        })
    }

    /// Expects the fields of an accepted update back from Git, in place of their earlier edits.
    pub fn await_edit(&mut self, target: &TargetKey, edit: &Edit, version: u64) {
        let place = (target, edit.id());
        let changed = edit.changed_fields().unwrap_or_default();
        let objects = self.awaited.of_targets.get_mut(target);
        let mut fields = objects
            .and_then(|it| it.remove(edit.id()))
            .unwrap_or_default();
        fields.retain(|earlier| {
            !changed.iter().any(|path| match edit.reorders(path) {
                true => path.starts_with(&earlier.path),
                false => path.overlaps(&earlier.path),
            })
        });

        // Without its private key a document is written whole, so an edit of other fields commits a revert.
        for earlier in fields.iter_mut().filter(|_| edit.is_sensitive()) {
            let field = self.field_of(place, earlier);
            if earlier.version < version && field.is_some_and(|it| it.live != Live::Edited) {
                (earlier.overwritten_by, earlier.tip) = (Some(version), None);
            }
        }
        for path in changed {
            // The edit may stand for all those of a commit window.
            let has_it =
                |entry: &&Arc<Entry>| entry.fields.iter().any(|it| it.path() == Some(path));
            let edits = self.of_object(target, edit.id()).filter(has_it);
            let versions = edits.map(|entry| entry.id.resource_version);
            fields.push(Awaited {
                path: path.clone(),
                version: versions
                    .filter(|it| *it <= version)
                    .last()
                    .unwrap_or(version),
                overwritten_by: None,
                tip: None,
                applied_since: None,
            });
        }
        self.set_awaited(place, fields);
    }

    /// Stops expecting an object's edits back from Git.
    pub fn stop_awaiting(&mut self, place: Place<'_>) {
        self.set_awaited(place, Vec::new());
    }

    /// The same for a target, or for all.
    pub fn stop_awaiting_all(&mut self, only: Option<&TargetKey>) {
        let is_meant = |target: &TargetKey| only.is_none_or(|only| only == target);
        let all = &mut self.awaited.of_targets;
        for (target, objects) in Vec::from_iter(all.extract_if(.., |it, _| is_meant(it))) {
            self.awaited.reverted.remove(&target);
            for id in objects.keys() {
                self.stop_awaiting((&target, id));
            }
        }
    }

    fn set_awaited(&mut self, (target, id): Place<'_>, fields: Vec<Awaited>) {
        if fields.iter().any(|it| self.is_reverted((target, id), it)) {
            self.awaited.reverted.insert(target.clone());
        }
        let all = &mut self.awaited.of_targets;
        if !fields.is_empty() {
            let objects = all.entry(target.clone()).or_default();
            objects.insert(id.clone(), fields);
        } else if let Some(objects) = all.get_mut(target) {
            objects.remove(id);
        }

        let is_outdated = |it: &&Arc<Entry>| it.is_awaited != self.awaited.has(&it.id);
        for entry in Vec::from_iter(self.of_object(target, id).filter(is_outdated).cloned()) {
            self.insert(Arc::unwrap_or_clone(entry));
        }
    }

    /// Returns whether an applier may have reverted an edit that waits for the apply of its commit.
    pub fn has_reverted(&self, target: &TargetKey) -> bool {
        self.awaited.reverted.contains(target)
    }

    /// Returns the awaited fields whose values in the cluster may be the applier's.
    pub fn overwritten(&self, target: &TargetKey) -> Vec<(ResourceId, FieldPath)> {
        // A later edit that is written has taken the field's place, so any other write counts.
        let may_be_taken = |field: &FieldEdit| field.is_on_its_way() && field.live != Live::Edited;
        let all = self.awaited.of(target);
        let taken = all.filter(|(id, it)| self.field_of((target, id), it).is_none_or(may_be_taken));
        taken
            .map(|(id, it)| (id.clone(), it.path.clone()))
            .collect()
    }

    /// Takes the position of the tip that the appliers of a target rest at. `tip_with` finds that of a commit.
    pub fn note_applied(
        &mut self,
        target: &TargetKey,
        (now, applied): (Millis, Option<u64>),
        tip_with: impl Fn(&CommitId) -> Option<u64>,
    ) -> Vec<Unreturned> {
        let mut found = Vec::new();
        self.awaited.reverted.remove(target);
        for (id, mut fields) in self.awaited.of_targets.remove(target).unwrap_or_default() {
            let place = (target, &id);
            let last_edit =
                |it: &Awaited| self.entry_at(place, it.overwritten_by.unwrap_or(it.version));
            fields.retain(|it| {
                last_edit(it).is_some_and(|entry| entry.is_pending() || entry.commit().is_some())
                    && self
                        .field_of(place, it)
                        .is_none_or(FieldEdit::is_on_its_way)
            });

            let ended = fields.extract_if(.., |it| {
                it.tip = it.tip.or_else(|| tip_with(&last_edit(it)?.commit()?.id));
                let is_applied = it.tip.is_some() && it.tip <= applied;
                it.applied_since = is_applied.then(|| it.applied_since.unwrap_or(now));
                it.applied_since.is_some_and(|since| since + GRACE <= now)
            });
            let reverted = Vec::from_iter(ended.filter(|it| self.is_reverted(place, it)));
            if let Some(entry) = reverted
                .last()
                .and_then(|it| self.entry_at(place, it.version))
            {
                let edited = reverted.iter().filter_map(|it| self.field_of(place, it));
                found.push(Unreturned {
                    object: id.clone(),
                    names: edited.map(|field| field.name.clone()).collect(),
                    author: entry.author.clone(),
                    is_lost: reverted.iter().all(|it| it.overwritten_by.is_some()),
                });
            }
            self.set_awaited(place, fields);
        }
        found
    }
}
