//! Plans changes to objects that kustomizations build.
//!
//! The live object is compared with the rendered one, and differences are written to the inputs that supply them
//! (`kustomize::change`). The edit is verified by rendering again: no other build may change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::fields::diff_by_name;
use model::{Edit, FolderPath, IssueKind, Location, ReadError, Refusal, RepoPath, ResourceId};
use serde_json::Value;

use super::scope::{OtherReaders, scope};
use crate::folder::Made;
use crate::plan::outcome::Decision;
use crate::plan::pass::Pass;
use crate::plan::refuse;
use crate::plan::settle::normalizer;
use crate::plan::unwritten::Comparison;
use crate::plan::wanted::{comparable_in, scaled, wanted, without_namespace};
use kustomize::change::{DesiredChange, ObjectKey, change_render, follow_copies};
use kustomize::fidelity::{divergences, has_tokens, keep_known, keep_rendered};
use kustomize::overlay::Overlay;
use kustomize::supplier::supplier;
use kustomize::{BuildError, Render, Rendered};
use yaml::{self, NodePath};

/// Changed and deleted files.
pub(in crate::plan) type Changes = BTreeMap<RepoPath, Option<Vec<u8>>>;

/// The desired rendered objects, by kustomization directory.
pub(in crate::plan) type BuildChanges = BTreeMap<FolderPath, BTreeMap<ResourceId, DesiredChange>>;

/// Verified changes to build inputs.
pub(in crate::plan) struct Tried {
    changed: Changes,
    landed: BTreeMap<ResourceId, RepoPath>,
    refused: BTreeMap<ResourceId, Refusal>,
    renders: BTreeMap<FolderPath, Arc<Render>>,
}

impl Pass<'_, '_> {
    /// Compares an object with its rendered forms and records the desired ones.
    pub(in crate::plan) fn match_made(
        &mut self,
        id: &ResourceId,
        object: &Edit,
    ) -> Result<Decision, ReadError> {
        let folder = self.folder;
        let mut desired_changes = Vec::new();
        for made in folder.made(id) {
            let Some((render, rendered)) = folder.object(made) else {
                continue;
            };
            let held = rendered.node.to_value();
            let value = self.wanted_of(rendered, &held, object);
            let path = self.path_of(id, made);
            self.scaled.extend(scaled(&path, &held, object));
            let mut comparison = self.note_masked((rendered, &held), object, &path);
            if yaml::same(&held, &value) {
                continue;
            }
            let lost_tokens = divergences(&held, &value);
            comparison.differs(&held, &value, !lost_tokens.is_empty());
            if lost_tokens.is_empty() {
                comparison.changes(&held, &value);
            }
            if let Some(divergence) = lost_tokens.first() {
                let at = self.supply(render, rendered, &divergence.field, &path)?;
                let refusal = refuse::token_at(id, at, divergence);
                return Ok(Decision::refused(refusal));
            }
            if let Some(field) = self.new_token(object, &held, &value) {
                let at = self.supply(render, rendered, &field, &path)?;
                return Ok(Decision::refused(self.refuse_token(id, at, &field)));
            }
            let version = held.get("apiVersion").and_then(Value::as_str);
            if version != Some(&*object.served().api_version()) {
                let field = NodePath::of_keys(&["apiVersion"]);
                let at = self.supply(render, rendered, &field, &path)?;
                let written = version.unwrap_or_default();
                let refusal = refuse::other_version_at(id, at, written, object);
                return Ok(Decision::refused(refusal));
            }
            let wish = DesiredChange {
                object: key(id, rendered),
                wanted: value,
                names_namespace: self.policy.serialize_namespace,
                normalizer: normalizer(self.folder, object, self.policy),
            };
            desired_changes.push((made.root.clone(), wish));
        }
        let Some(first) = folder
            .made(id)
            .first()
            .filter(|_| !desired_changes.is_empty())
        else {
            return Ok(Decision::NoChange);
        };
        let path = self.path_of(id, first);
        for (root, wish) in desired_changes {
            let desired_changes = self.build_changes.entry(root).or_default();
            desired_changes.insert(id.clone(), wish);
        }
        Ok(Decision::Edited { path })
    }

    /// Records the values of a rendered object that cannot be compared. Content hashes are not among them.
    pub(in crate::plan) fn note_masked<'c>(
        &'c mut self,
        (rendered, held): (&Rendered, &Value),
        object: &'c Edit,
        path: &RepoPath,
    ) -> Comparison<'c> {
        let (is_opaque, keeps_tokens) =
            (rendered.node.is_opaque(), self.policy.keeps_tokens_of(held));
        let mut comparison = self.differences.of(object, self.policy);
        comparison.is_secret |= is_opaque || held.get("sops").is_some();
        if is_opaque || (keeps_tokens && has_tokens(held)) {
            let mut literal = wanted(held, object, &self.policy.defaults);
            keep_known(&rendered.node, &mut literal);
            let mut masked = literal.clone();
            keep_rendered(&rendered.node, &mut masked, keeps_tokens);
            comparison.masks(&literal, &masked, || refuse::substituted(object.id(), path));
        }
        comparison
    }

    /// Returns the desired rendered form of an object.
    pub(in crate::plan) fn wanted_of(
        &self,
        rendered: &Rendered,
        held: &Value,
        object: &Edit,
    ) -> Value {
        comparable_in(
            (self.tree, self.folder),
            (rendered, held),
            object,
            self.policy,
        )
    }

    /// Returns the file that represents an object of a build: its document's, or the kustomization's.
    pub(in crate::plan) fn path_of(&self, id: &ResourceId, made: &Made) -> RepoPath {
        let document = self.folder.find(id).map(|document| document.path.clone());
        document.unwrap_or_else(|| self.kustomization_of(&made.root))
    }

    /// Returns the file that an object is built from: a document, or the kustomization that generates it.
    pub(in crate::plan) fn source_of(&self, made: &Made) -> RepoPath {
        let found = self.folder.object(made);
        let source = found.and_then(|(render, object)| render.source(object));
        source.map_or_else(|| self.kustomization_of(&made.root), Clone::clone)
    }

    /// Returns the kustomization of a folder.
    pub(in crate::plan) fn kustomization_of(&self, root: &FolderPath) -> RepoPath {
        self.folder.kustomization_of(root)
    }

    /// Returns the line that supplies a field of an object.
    pub(in crate::plan) fn supply(
        &self,
        render: &Render,
        rendered: &Rendered,
        field: &NodePath,
        fallback: &RepoPath,
    ) -> Result<Location, ReadError> {
        let supply = supplier(self.tree, render, rendered, field)?;
        let (path, line) = match supply {
            Some(supply) => (supply.path, Some(supply.line)),
            None => (fallback.clone(), None),
        };
        Ok(Location {
            path,
            line,
            field: Some(field.to_string()),
        })
    }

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

    /// Sets the changed file contents that later steps start from.
    pub(in crate::plan) fn set_changed(&mut self, changed: Changes) {
        for path in self.changed.keys() {
            if !changed.contains_key(path) {
                self.texts.restore(path);
            }
        }
        for (path, bytes) in &changed {
            if self.changed.get(path) != Some(bytes) {
                self.texts.replace(path, bytes.as_deref());
            }
        }
        self.changed = changed;
    }

    /// Records the refusal of an object.
    pub(in crate::plan) fn refuse(&mut self, id: &ResourceId, mut refusal: Refusal) {
        let name = id.to_string();
        if !refusal.message.contains(&name) {
            refusal.message = format!("{name}: {}", refusal.message);
        }
        refusal.object = Some(id.clone());
        self.decisions
            .insert(id.clone(), Decision::refused(refusal));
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

    /// Refuses to write what the ignore rules hide.
    pub(in crate::plan) fn hidden(
        &self,
        ids: &BTreeSet<ResourceId>,
        changed: &Changes,
    ) -> Option<Refusal> {
        let new = changed
            .keys()
            .filter(|path| !self.changed.contains_key(*path));
        let id = ids.first()?;
        new.filter_map(|path| Some(refuse::shadowed(id, path, &self.folder.shadow(path)?)))
            .next()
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
            for (root, build) in folder.builds() {
                let before = Arc::clone(self.renders.get(root).unwrap_or(&build.render));
                if before.reads.hold_for(&files) {
                    continue;
                }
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

    /// Builds a kustomization on changed files; `None` if that fails.
    pub(in crate::plan) fn render_on(
        &mut self,
        root: &FolderPath,
        changed: &Changes,
    ) -> Result<Option<Arc<Render>>, ReadError> {
        Ok(self.build_on(root, changed)?.ok())
    }
}

/// Whether a rendered object is as desired. The namespace is ignored if the build sets none or the object is
/// cluster-scoped.
pub(in crate::plan) fn is_as_wanted(rendered: &Rendered, wanted: &Value) -> bool {
    if rendered.agrees_with(wanted) {
        return true;
    }
    let built = rendered
        .node
        .get("metadata")
        .and_then(|it| it.get("namespace"));
    match (built, wanted.pointer("/metadata/namespace")) {
        (None, Some(_)) => rendered.agrees_with(&without_namespace(wanted.clone())),
        (Some(built), None) => {
            let mut wanted = wanted.clone();
            wanted["metadata"]["namespace"] = built.to_value();
            rendered.agrees_with(&wanted)
        }
        (Some(_), Some(_)) | (None, None) => false,
    }
}

/// Names an object of a build.
pub(in crate::plan) fn key(id: &ResourceId, rendered: &Rendered) -> ObjectKey {
    let api_version = match &*rendered.id.group {
        "" => rendered.id.version.clone(),
        group => format!("{group}/{}", rendered.id.version),
    };
    ObjectKey {
        api_version,
        kind: rendered.id.kind.clone(),
        namespace: id.namespace.as_ref().map(ToString::to_string),
        name: rendered.id.name.clone(),
    }
}
