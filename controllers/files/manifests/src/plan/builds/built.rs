//! Compares live objects with what kustomizations build, and records the rendered form that each should have.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kustomize::change::{DesiredChange, ObjectKey};
use kustomize::fidelity::{divergences, has_tokens, keep_known, keep_rendered};
use kustomize::supplier::supplier;
use kustomize::{Render, Rendered};
use model::{Edit, FolderPath, Location, ReadError, Refusal, RepoPath, ResourceId};
use serde_json::Value;
use yaml::{self, NodePath};

use crate::folder::Made;
use crate::plan::outcome::Decision;
use crate::plan::pass::Pass;
use crate::plan::refuse;
use crate::plan::settle::normalizer;
use crate::plan::unwritten::Comparison;
use crate::plan::wanted::{comparable_in, scaled, wanted, without_namespace};

/// Changed and deleted files.
pub(in crate::plan) type Changes = BTreeMap<RepoPath, Option<Vec<u8>>>;

/// The desired rendered objects, by kustomization directory.
pub(in crate::plan) type BuildChanges = BTreeMap<FolderPath, BTreeMap<ResourceId, DesiredChange>>;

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
