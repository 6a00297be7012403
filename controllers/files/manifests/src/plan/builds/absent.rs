//! Built objects that have no document in the folder. They are removed by deleting their generator entry or adding a
//! delete patch, and restored by removing that patch.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Edit, FolderPath, ReadError, Refusal, RepoPath, ResourceId};

use super::built::{Changes, key};
use super::structure::Written;
use crate::folder::AcceptedFolder;
use crate::plan::outcome::{Decision, FileContent};
use crate::plan::pass::Pass;
use crate::plan::refuse;
use crate::plan::settle::normalizer;
use kustomize::change::{DesiredChange, ObjectKey};
use kustomize::fidelity::divergences;
use kustomize::overlay::Overlay;
use kustomize::remove::{
    Removed, RemovedObject, generated, inherited, orphans, restore, without_orphans,
};
use kustomize::{Render, Rendered};

impl Pass<'_, '_> {
    /// Restores objects that our delete patches exclude from builds, and places all other new objects.
    pub(in crate::plan) fn restore_absent(&mut self) -> Result<(), ReadError> {
        for (id, object) in std::mem::take(&mut self.absent) {
            let decision = match self.restore(&id, &object)? {
                Some(decision) => Some(decision),
                None => self.place(&id, &object)?,
            };
            if let Some(decision) = decision {
                self.decisions.insert(id, decision);
            }
        }
        Ok(())
    }

    /// Removes the patches that exclude an object from builds; `None` if there are none.
    fn restore(
        &mut self,
        id: &ResourceId,
        object: &Arc<Edit>,
    ) -> Result<Option<Decision>, ReadError> {
        let folder = self.folder;
        let wanted = ObjectKey {
            api_version: object.served().api_version(),
            kind: object.served().kind.clone(),
            namespace: id.namespace.as_ref().map(ToString::to_string),
            name: id.name.to_string(),
        };
        let before = self.changed.clone();
        let mut restored = None;
        for root in folder
            .builds()
            .keys()
            .filter(|it| !folder.is_unapplied_build(it))
        {
            let mut changed = self.changed.clone();
            let overlay = Overlay::new(self.tree, &changed);
            let found = restore(overlay.tree(), folder.graph(), root, &wanted, self.cache)?;
            let refusal = match found {
                None => continue,
                Some(Err(refusal)) => Some(refusal),
                Some(Ok(files)) => {
                    let patch = files.iter().find(|(_, bytes)| bytes.is_none());
                    let path = patch.map(|(path, _)| path.clone());
                    restored = Some(path.unwrap_or_else(|| self.kustomization_of(root)));
                    changed.extend(files);
                    self.bring_back(id, object, root, changed)?
                }
            };
            if let Some(refusal) = refusal {
                self.set_changed(before);
                self.renders.clear();
                let refusal = refuse::of_object(id, *refusal);
                return Ok(Some(Decision::refused(refusal)));
            }
        }
        Ok(restored.map(|path| Decision::Edited { path }))
    }

    /// Adopts the files that restore an object, and updates its rendered form if the live object differs.
    fn bring_back(
        &mut self,
        id: &ResourceId,
        object: &Arc<Edit>,
        root: &FolderPath,
        changed: Changes,
    ) -> Result<Option<Box<Refusal>>, ReadError> {
        let folder = self.folder;
        let kustomization = self.kustomization_of(root);
        let already = self.changed.clone();
        let (Ok(before), Ok(after)) = (
            self.build_on(root, &already)?,
            self.build_on(root, &changed)?,
        ) else {
            return Ok(Some(Box::new(refuse::not_built(&kustomization))));
        };
        let Some(rendered) = find(folder, &after, id) else {
            return Ok(Some(Box::new(refuse::not_built(&kustomization))));
        };
        if !differ_in_one(&before, &after, rendered) {
            let problem = "removing the delete patch would change more than this object".to_owned();
            return Ok(Some(Box::new(refuse::not_verified(
                &kustomization,
                problem,
            ))));
        }
        if let Some(refusal) = self.check_other_deployments(std::slice::from_ref(root), &changed)? {
            return Ok(Some(Box::new(refusal)));
        }
        self.set_changed(changed);
        let held = rendered.node.to_value();
        let value = self.wanted_of(rendered, &held, object);
        if let Some(divergence) = divergences(&held, &value).first() {
            let at = self.supply(&after, rendered, &divergence.field, &kustomization)?;
            return Ok(Some(Box::new(refuse::token_at(id, at, divergence))));
        }
        if let Some(field) = self.new_token(object, &held, &value) {
            let at = self.supply(&after, rendered, &field, &kustomization)?;
            return Ok(Some(Box::new(self.refuse_token(id, at, &field))));
        }
        self.renders.insert(root.clone(), Arc::clone(&after));
        if yaml::same(&held, &value) {
            return Ok(None);
        }
        let wish = DesiredChange {
            object: key(id, rendered),
            wanted: value,
            names_namespace: None,
            normalizer: normalizer(self.folder, object, self.policy),
        };
        let desired_changes = self.build_changes.entry(root.clone()).or_default();
        desired_changes.insert(id.clone(), wish);
        let tried = self.try_changes(&BTreeSet::from([id.clone()]))?;
        if let Some(desired_changes) = self.build_changes.get_mut(root) {
            desired_changes.remove(id);
        }
        match tried {
            Ok(tried) => {
                self.take_changes(tried)?;
                Ok(None)
            }
            Err(refusal) => Ok(Some(refusal)),
        }
    }

    /// Removes built objects that have no document in the folder.
    pub(in crate::plan) fn take_out(
        &mut self,
        ids: &BTreeSet<&ResourceId>,
        written: &mut Written,
    ) -> Result<Result<(), Box<Refusal>>, ReadError> {
        if ids.is_empty() {
            return Ok(Ok(()));
        }
        let folder = self.folder;
        let writable = &self.policy.folder;
        let already = self.changed.clone();
        for root in folder.builds().keys() {
            let Some(render) = self.render_on(root, &already)? else {
                return Ok(Err(Box::new(refuse::not_built(
                    &self.kustomization_of(root),
                ))));
            };
            let mut by_entry: Vec<(&ResourceId, &Rendered)> = Vec::new();
            let mut by_patch: Vec<(&ResourceId, &Rendered)> = Vec::new();
            for id in ids
                .iter()
                .filter(|id| !folder.is_other_environment(root, id))
            {
                let Some(object) = find(folder, &render, id) else {
                    continue;
                };
                let source = render.source(object);
                let is_own = source.is_some_and(|path| {
                    writable.contains(path) && !self.deletes_by_patch(root, path)
                });
                match (object.origin.generated, is_own) {
                    // Without its entry, the object of the base would still be built.
                    _ if object.is_merged => by_patch.push((id, object)),
                    (true, true) => by_entry.push((id, object)),
                    (_, false) => by_patch.push((id, object)),
                    // Its file is hidden, or holds no YAML.
                    (false, true) => {
                        let path = source.map_or_else(|| self.kustomization_of(root), Clone::clone);
                        let refusal = refuse::not_read(&path);
                        written.refused.insert((*id).clone(), refusal);
                    }
                }
            }
            if !by_entry.is_empty() {
                let objects: Vec<&Rendered> = by_entry.iter().map(|(_, object)| *object).collect();
                let changed = self.with(&written.contents);
                let overlay = Overlay::new(self.tree, &changed);
                let tree = overlay.tree();
                let removed = generated(tree, folder.graph(), writable, &render, &objects)?;
                take(removed, &by_entry, written);
            }
            if !by_patch.is_empty() {
                let objects: Vec<&Rendered> = by_patch.iter().map(|(_, object)| *object).collect();
                let changed = self.with(&written.contents);
                let overlay = Overlay::new(self.tree, &changed);
                let of = (root, &*render);
                let removed = inherited(overlay.tree(), folder.graph(), of, &objects)?;
                take(removed, &by_patch, written);
            }
        }
        Ok(Ok(()))
    }

    /// Removes kustomization entries that match nothing once the objects are removed.
    pub(in crate::plan) fn without_orphans(
        &mut self,
        gone: &BTreeSet<&ResourceId>,
        written: &mut Written,
    ) -> Result<Result<(), Box<Refusal>>, ReadError> {
        if gone.is_empty() {
            return Ok(Ok(()));
        }
        let folder = self.folder;
        let already = self.changed.clone();
        for root in folder.builds().keys() {
            let Some(render) = self.render_on(root, &already)? else {
                continue;
            };
            let writable = &self.policy.folder;
            let going: Vec<RemovedObject<'_>> = gone
                .iter()
                .filter(|id| !folder.is_other_environment(root, id))
                .filter_map(|id| find(folder, &render, id))
                .map(|object| {
                    let is_own = render.source(object).is_some_and(|it| {
                        writable.contains(it) && !self.deletes_by_patch(root, it)
                    });
                    match is_own && !object.is_merged {
                        true => RemovedObject::Source(object),
                        false => RemovedObject::Patched(object),
                    }
                })
                .collect();
            let orphans = orphans(&render, folder.graph(), root, &going);
            if orphans.is_empty() {
                continue;
            }
            let changed = self.with(&written.contents);
            let overlay = Overlay::new(self.tree, &changed);
            match without_orphans(overlay.tree(), writable, &orphans)? {
                Ok(files) => written.contents.extend(as_contents(files)),
                Err(refusal) => return Ok(Err(refusal)),
            }
        }
        Ok(Ok(()))
    }
}

/// Notes what goes and what stays.
fn take(removed: Removed, objects: &[(&ResourceId, &Rendered)], written: &mut Written) {
    written.contents.extend(as_contents(removed.files));
    for (at, refusal) in removed.refused {
        written.refused.insert(objects[at].0.clone(), refusal);
    }
}

fn as_contents(files: Changes) -> impl Iterator<Item = (RepoPath, FileContent)> {
    files.into_iter().map(|(path, bytes)| {
        let content = bytes.map_or(FileContent::Removed, FileContent::Plain);
        (path, content)
    })
}

/// Finds an object in a build.
fn find<'r>(
    folder: AcceptedFolder<'_>,
    render: &'r Render,
    id: &ResourceId,
) -> Option<&'r Rendered> {
    let mut objects = render.objects.iter();
    objects.find(|object| {
        let is_named = object.id.name == id.name.as_str() || object.is_generation(id.name.as_str());
        is_named
            && folder
                .identify(object)
                .is_some_and(|it| it.type_id == id.type_id && it.namespace == id.namespace)
    })
}

/// Whether a build differs from another one in that it makes one more object, and in nothing else.
fn differ_in_one(before: &Render, after: &Render, more: &Rendered) -> bool {
    let others = after.objects.iter().filter(|object| object.id != more.id);
    let others: Vec<&Rendered> = others.collect();
    let pairs = before.objects.iter().zip(&others);
    before.objects.len() == others.len()
        && before.unrendered.difference(&after.unrendered).is_none()
        && pairs
            .into_iter()
            .all(|(one, other)| one.id == other.id && one.node.says_as(&other.node))
}
