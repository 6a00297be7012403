//! Writes the desired changes of built objects to the inputs that supply them (`kustomize::change`).
//!
//! Each attempt is checked by rendering again: no other build may change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kustomize::change::{DesiredChange, ObjectKey, change_render, follow_copies};
use kustomize::overlay::Overlay;
use kustomize::{BuildError, ChangedEntries, Render};
use model::fields::diff_by_name;
use model::{FolderPath, IssueKind, ReadError, Refusal, RepoPath, ResourceId};

use super::built::{BuildChanges, Changes, is_as_wanted};
use super::scope::{OtherReaders, scope};
use crate::plan::outcome::Decision;
use crate::plan::pass::Pass;
use crate::plan::refuse;

/// Verified changes to build inputs.
pub(in crate::plan) struct Tried {
    changed: Changes,
    landed: BTreeMap<ResourceId, RepoPath>,
    refused: BTreeMap<ResourceId, Refusal>,
    renders: BTreeMap<FolderPath, Arc<Render>>,
}

impl Pass<'_, '_> {
    /// Computes the edits to build inputs, and refuses objects for which there is none. Objects that can only be
    /// written together are; the others are tried one by one.
    pub(in crate::plan) fn change_builds(&mut self) -> Result<(), ReadError> {
        let ids: BTreeSet<ResourceId> = self
            .build_changes
            .values()
            .flat_map(BTreeMap::keys)
            .cloned()
            .collect();
        if ids.is_empty() {
            return Ok(());
        }
        // Only an attempt for one object explains its refusal.
        let remaining = match self.try_changes(&ids)? {
            Ok(mut tried) => {
                let refused = match self.policy.is_owned() {
                    true => std::mem::take(&mut tried.refused).into_keys().collect(),
                    false => BTreeSet::new(),
                };
                self.take_changes(tried)?;
                refused
            }
            Err(_) => ids.clone(),
        };
        for id in &remaining {
            match self.try_changes(&BTreeSet::from([id.clone()]))? {
                Ok(tried) => self.take_changes(tried)?,
                Err(refusal) => match self.try_with_copies(id)? {
                    Some(tried) => self.take_changes(tried)?,
                    None => self.refuse(id, *refusal),
                },
            }
        }
        if self.policy.edits_base_as_last_resort() {
            self.write_refused_as_last_resort(ids)?;
        }
        Ok(())
    }

    /// Tries an edit again with the fields that only repeat it. A mirror has to give the live object exactly.
    fn try_with_copies(&mut self, id: &ResourceId) -> Result<Option<Tried>, ReadError> {
        if !self.policy.is_owned() {
            return Ok(None);
        }
        let (folder, exact) = (self.folder, self.build_changes.clone());
        let mut has_copies = false;
        for made in folder.made(id) {
            let desired = self
                .build_changes
                .get_mut(&made.root)
                .and_then(|it| it.get_mut(id));
            if let Some((desired, (_, rendered))) = desired.zip(folder.object(made)) {
                has_copies |= follow_copies(&rendered.node, &mut desired.wanted);
            }
        }
        let tried = has_copies.then(|| self.try_changes(&BTreeSet::from([id.clone()])));
        let tried = tried.transpose()?.and_then(Result::ok);
        if tried.is_none() {
            self.build_changes = exact;
        }
        Ok(tried)
    }

    /// An object that the files with other readers cannot take either keeps its first refusal.
    fn write_refused_as_last_resort(&mut self, ids: BTreeSet<ResourceId>) -> Result<(), ReadError> {
        for id in ids {
            let is_refused = matches!(self.decisions.get(&id), Some(Decision::Refused(_)));
            if is_refused
                && self.differs_in_one_field(&id)
                && let Ok(tried) = self.try_with(OtherReaders::LastResort, &BTreeSet::from([id]))?
            {
                self.take_changes(tried)?;
            }
        }
        Ok(())
    }

    /// Of several fields, only one may have been refused. The others must not reach a file with other readers.
    fn differs_in_one_field(&self, id: &ResourceId) -> bool {
        self.folder.made(id).iter().all(|made| {
            let desired = self.build_changes.get(&made.root).and_then(|it| it.get(id));
            desired
                .zip(self.folder.object(made))
                .is_none_or(|(desired, (_, rendered))| {
                    diff_by_name(&rendered.node.to_value(), &desired.wanted).len() == 1
                })
        })
    }

    pub(in crate::plan) fn take_changes(&mut self, tried: Tried) -> Result<(), ReadError> {
        self.set_changed(tried.changed);
        self.renders.extend(tried.renders);
        for (id, path) in tried.landed {
            self.decisions.insert(id, Decision::Edited { path });
        }
        for (id, refusal) in tried.refused {
            self.refuse(&id, refusal);
        }
        Ok(())
    }

    /// Tries the desired changes of some objects. An object that one build refuses is refused in all. A problem that
    /// concerns other objects is returned as the reason why the attempt failed.
    pub(in crate::plan) fn try_changes(
        &mut self,
        ids: &BTreeSet<ResourceId>,
    ) -> Result<Result<Tried, Box<Refusal>>, ReadError> {
        // Where people own the folder, each input has its access beforehand. A mirror finds out by rendering.
        let attempts = match self.policy.is_owned() {
            true => [OtherReaders::Override, OtherReaders::Edit],
            false => [OtherReaders::Edit, OtherReaders::Override],
        };
        let first = match self.try_with(attempts[0], ids)? {
            Err(refusal) if ids.len() == 1 => *refusal,
            tried => return Ok(tried),
        };
        let is_for_other_readers = |refusal: &Refusal| refusal.issue == Some(IssueKind::WriteFanIn);

        if self.policy.is_owned() {
            // The second attempt only says whose file has the value.
            return Ok(Err(Box::new(match self.try_with(attempts[1], ids)? {
                Err(second) if is_for_other_readers(&second) && self.is_closed(ids) => *second,
                Err(second) if is_for_other_readers(&second) => {
                    refuse::not_overridden(*second, first)
                }
                _ => first,
            })));
        }
        if !is_for_other_readers(&first) {
            return Ok(Err(Box::new(first)));
        }
        let overridden = self.try_with(attempts[1], ids)?;
        Ok(overridden.map_err(|obstacle| Box::new(refuse::not_overridden(first, *obstacle))))
    }

    /// Whether a build of these objects has no kustomization that could take an override.
    fn is_closed(&self, ids: &BTreeSet<ResourceId>) -> bool {
        let roots = self.builds_of(ids);
        roots.iter().any(|root| {
            self.refuse_file(&[root], &self.kustomization_of(root))
                .is_some()
        })
    }

    fn try_with(
        &mut self,
        other_readers: OtherReaders,
        ids: &BTreeSet<ResourceId>,
    ) -> Result<Result<Tried, Box<Refusal>>, ReadError> {
        let mut tried = Tried {
            changed: self.changed.clone(),
            landed: BTreeMap::new(),
            refused: BTreeMap::new(),
            renders: BTreeMap::new(),
        };
        let all = std::mem::take(&mut self.build_changes);
        let result = self.try_each(&all, other_readers, ids, &mut tried);
        self.build_changes = all;
        if let Err(refusal) = result? {
            return Ok(Err(refusal));
        }
        if let Some(id) = tried
            .landed
            .keys()
            .find(|id| tried.refused.contains_key(id))
        {
            return Ok(Err(Box::new(tried.refused[id].clone())));
        }
        if let (1, Some((_, refusal))) = (ids.len(), tried.refused.first_key_value()) {
            return Ok(Err(Box::new(refusal.clone())));
        }
        if tried.changed == self.changed {
            return Ok(Ok(tried));
        }
        if let Some(refusal) = self.hidden(ids, &tried.changed) {
            return Ok(Err(Box::new(refusal)));
        }
        if let Some(refusal) = self.ends_automation(tried.landed.keys(), &tried.changed)? {
            match self.with_lapsing_entries(tried.landed.keys(), &tried.changed)? {
                Some(changed) => tried.changed = changed,
                None => return Ok(Err(Box::new(refusal))),
            }
        }
        if self.policy.kustomize.cleans_overrides {
            if self.policy.is_owned() {
                self.spare_automated_lines(tried.landed.keys(), &mut tried.changed)?;
            }
            self.keep_entries_ahead(&self.builds_of(ids), &mut tried.changed)?;
        }
        if let Some(refusal) = self.fan_in(ids, &mut tried)? {
            return Ok(Err(Box::new(refusal)));
        }
        Ok(Ok(tried))
    }

    /// Changes one build after the other, each on what the ones before have changed.
    fn try_each(
        &mut self,
        desired_changes: &BuildChanges,
        other_readers: OtherReaders,
        ids: &BTreeSet<ResourceId>,
        tried: &mut Tried,
    ) -> Result<Result<(), Box<Refusal>>, ReadError> {
        for (root, desired_changes) in desired_changes {
            let wanted: BTreeMap<&ObjectKey, &ResourceId> = desired_changes
                .iter()
                .filter(|(id, _)| ids.contains(id))
                .map(|(id, wish)| (&wish.object, id))
                .collect();
            if wanted.is_empty() {
                continue;
            }
            let Some(render) = self.render_on(root, &tried.changed)? else {
                return Ok(Err(Box::new(refuse::not_built(
                    &self.kustomization_of(root),
                ))));
            };
            let counted = wanted
                .iter()
                .filter(|(_, id)| self.policy.rejected.patched_counts.contains(id));
            let counted = Vec::from_iter(counted.map(|(object, _)| (*object).clone()));
            let desired_changes: Vec<DesiredChange> = desired_changes
                .iter()
                .filter(|(id, _)| ids.contains(id))
                .map(|(_, wish)| wish.clone())
                .collect();
            let read_only = self.read_only_files(root, &render, other_readers);
            let scope =
                scope(self.policy, root, other_readers, &read_only).counting_in_root(&counted);
            let overlay = Overlay::new(self.tree, &tried.changed);
            let of = (root, &*render);
            let changed = change_render(overlay.tree(), of, scope, &desired_changes, self.cache);
            let changed = match changed {
                Ok(changed) => changed,
                Err(BuildError::Refused(issues)) => {
                    let issue = issues.first().map(kustomize::Issue::refusal);
                    let refusal =
                        issue.unwrap_or_else(|| refuse::not_built(&self.kustomization_of(root)));
                    return Ok(Err(Box::new(refusal)));
                }
                Err(BuildError::Unreadable(error)) => return Err(error),
            };
            for (object, files) in changed.landed {
                if let (Some(id), Some(path)) = (wanted.get(&object), files.first()) {
                    let path = path.clone();
                    tried.landed.entry((*id).clone()).or_insert(path);
                }
            }
            for (object, refusal) in changed.refused {
                if let Some(id) = wanted.get(&object) {
                    tried.refused.insert((*id).clone(), refusal);
                }
            }
            tried
                .changed
                .extend(changed.removed.into_iter().map(|path| (path, None)));
            let files = changed.files.into_iter();
            tried
                .changed
                .extend(files.map(|(path, bytes)| (path, Some(bytes))));
        }
        Ok(Ok(()))
    }

    /// Refuses changes that would also affect a build other than the intended ones.
    fn fan_in(
        &mut self,
        ids: &BTreeSet<ResourceId>,
        tried: &mut Tried,
    ) -> Result<Option<Refusal>, ReadError> {
        let (folder, moved) = (self.folder, self.builds_of(ids));
        if let Some(refusal) = self.refuse_changes(&moved, &tried.changed) {
            return Ok(Some(refusal));
        }
        if folder.builds().len() > 1 {
            let files = Overlay::new(self.tree, &tried.changed).tree().files.clone();
            let entries = ChangedEntries::between(folder.built_files(), &files);
            for (root, build) in folder.builds() {
                let before = match self.renders.get(root) {
                    Some(render) if !render.reads.hold_for(&files) => Arc::clone(render),
                    None if !build.render.reads.outlast(&entries) => Arc::clone(&build.render),
                    _ => continue,
                };
                if let Some(refusal) = self.check_side_effects((root, &before), ids, tried)? {
                    return Ok(Some(refusal));
                }
            }
        }
        self.check_outside_builds(&moved, &tried.changed)
    }

    /// Returns the builds that have a desired change of one of these objects.
    fn builds_of(&self, ids: &BTreeSet<ResourceId>) -> Vec<FolderPath> {
        self.build_changes
            .iter()
            .filter(|(_, desired_changes)| desired_changes.keys().any(|id| ids.contains(id)))
            .map(|(root, _)| root.clone())
            .collect()
    }

    /// Refuses changes that alter a rendered object in an unintended way.
    fn check_side_effects(
        &mut self,
        (root, before): (&FolderPath, &Render),
        ids: &BTreeSet<ResourceId>,
        tried: &mut Tried,
    ) -> Result<Option<Refusal>, ReadError> {
        let folder = self.folder;
        let kustomization = self.kustomization_of(root);
        let Some(after) = self.render_on(root, &tried.changed)? else {
            return Ok(Some(refuse::fan_in(&kustomization)));
        };
        let pairs = before.objects.iter().zip(&after.objects);
        let same_objects = before.objects.len() == after.objects.len()
            && pairs
                .clone()
                .all(|(one, other)| one.stable_id().is_alike(&other.stable_id()));
        if !same_objects || before.unrendered.difference(&after.unrendered).is_some() {
            return Ok(Some(refuse::fan_in(&kustomization)));
        }
        let desired_changes = self.build_changes.get(root);
        for (one, other) in pairs {
            if other.is_unchanged_since(one) {
                continue;
            }
            // An edit changes the content hash, and may add or remove the namespace.
            let id = [other, one]
                .into_iter()
                .filter_map(|it| folder.identify(it))
                .find(|id| ids.contains(id));
            let wish = id.and_then(|id| desired_changes?.get(&id));
            if !wish.is_some_and(|wish| is_as_wanted(other, &wish.relative_to(other).wanted)) {
                return Ok(Some(refuse::fan_in(&kustomization)));
            }
        }
        tried.renders.insert(root.clone(), after);
        Ok(None)
    }
}
