//! Builds elsewhere in the repository that read files of the folder.
//!
//! Their kustomizations are never edited, so they must still build after a write. A change may affect only one build,
//! since separate builds are separate deployments.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{FolderPath, ReadError, Refusal, RepoPath};

use super::built::Changes;
use crate::plan::pass::Pass;
use crate::plan::refuse;
use kustomize::overlay::Overlay;
use kustomize::{BuildError, Graph, Render, build_with, readers_of};

/// The kustomizations outside of the folder that read something in it.
pub(in crate::plan) struct OutsideBuilds {
    graph: Graph,
    roots: Vec<FolderPath>,
}

impl Pass<'_, '_> {
    /// Whether something outside of the folder reads it.
    pub(in crate::plan) fn has_outside_builds(&mut self) -> Result<bool, ReadError> {
        if self.outside.is_none() {
            let (folder, ignored) = (&self.policy.folder, self.folder.ignored_kustomizations());
            let (graph, mut roots) = readers_of(self.tree, folder, &ignored, self.cache)?;
            // Examples below a kustomization that include it are no deployments of it.
            roots.retain(|root| !root.is_in(folder) || !graph.reached_from(root).contains(&folder));
            self.outside = Some(OutsideBuilds { graph, roots });
        }
        Ok(self.outside.as_ref().is_some_and(|it| !it.roots.is_empty()))
    }

    /// Refuses changes that reach another deployment without permission, or break one. `moved` are the builds of the
    /// folder in which they show.
    pub(in crate::plan) fn check_other_deployments(
        &mut self,
        moved: &[FolderPath],
        changed: &Changes,
    ) -> Result<Option<Refusal>, ReadError> {
        match self.refuse_changes(moved, changed) {
            Some(refusal) => Ok(Some(refusal)),
            None => self.check_outside_builds(moved, changed),
        }
    }

    /// Renders the builds elsewhere again. Refuses changes that break one, or that show in several builds.
    pub(in crate::plan) fn check_outside_builds(
        &mut self,
        moved: &[FolderPath],
        changed: &Changes,
    ) -> Result<Option<Refusal>, ReadError> {
        let is_changed = |path: &RepoPath| changed.get(path) != self.changed.get(path);
        let mut closed = self.folder.closed_builds().iter();
        if let Some(root) = closed.find(|root| self.folder.graph().may_change(root, is_changed)) {
            return Ok(Some(refuse::fan_in(&self.kustomization_of(root))));
        }

        // With `spec.appliers`, every reader of a changed file has permission to change.
        let is_permitted = self.policy.applications().is_some();
        let mut roots = Vec::new();
        if is_permitted {
            roots.extend(self.builds_elsewhere(moved, changed));
        } else if self.has_outside_builds()? {
            roots.extend(self.outside.iter().flat_map(|it| it.roots.clone()));
        }
        let elsewhere = match self.changed_among(roots, changed)? {
            Ok(elsewhere) => elsewhere,
            Err(broken) => return Ok(Some(*broken)),
        };
        let Some(last) = elsewhere.last() else {
            return Ok(None);
        };

        let graph = self.outside.as_ref().map(|it| &it.graph);
        let included = elsewhere
            .iter()
            .flat_map(|root| graph.into_iter().flat_map(|it| it.reached_from(root)));
        let included = BTreeSet::from_iter(included);
        let is_fan_in =
            elsewhere.len() + moved.iter().filter(|root| !included.contains(root)).count() > 1;
        if is_fan_in && (is_permitted || self.policy.kustomize.edit_shared_files) {
            self.affected_builds.extend(elsewhere);
            return Ok(None);
        }
        Ok(is_fan_in.then(|| refuse::file_of_several_builds(&kustomize::file_in(last))))
    }

    /// Returns those builds whose output changes, or the refusal for one that breaks.
    fn changed_among(
        &mut self,
        roots: Vec<FolderPath>,
        changed: &Changes,
    ) -> Result<Result<Vec<FolderPath>, Box<Refusal>>, ReadError> {
        let (already, mut elsewhere) = (self.changed.clone(), Vec::new());
        for root in roots {
            let Ok(before) = self.build_on(&root, &already)? else {
                // We cannot render it, but kustomize may: it counts as changed if it reads a changed file.
                let is_changed = |path: &RepoPath| changed.get(path) != already.get(path);
                if self
                    .outside
                    .as_ref()
                    .is_none_or(|it| it.graph.may_change(&root, is_changed))
                {
                    elsewhere.push(root);
                }
                continue;
            };
            let problem = match self.build_on(&root, changed)? {
                Ok(after) if makes_the_same(&before, &after) => continue,
                Ok(after) if after.unrendered.assumed > before.unrendered.assumed => {
                    "one of its entries would match no rendered object".to_owned()
                }
                Ok(_) => {
                    elsewhere.push(root);
                    continue;
                }
                Err(problem) => problem,
            };
            return Ok(Err(Box::new(refuse::broken(
                &kustomize::file_in(&root),
                &problem,
            ))));
        }
        Ok(Ok(elsewhere))
    }

    /// Builds a kustomization on changed files, or says why that fails.
    pub(in crate::plan) fn build_on(
        &mut self,
        root: &FolderPath,
        changed: &Changes,
    ) -> Result<Result<Arc<Render>, String>, ReadError> {
        if let Some(render) = self.known(root, changed) {
            return Ok(Ok(render));
        }
        let overlay = Overlay::new(self.tree, changed);
        let render = match build_with(overlay.tree(), root, self.cache) {
            Ok(render) => Arc::new(render),
            Err(BuildError::Refused(issues)) => {
                let issue = issues.first().map(ToString::to_string);
                return Ok(Err(issue.unwrap_or_default()));
            }
            Err(BuildError::Unreadable(error)) => return Err(error),
        };
        if *changed == self.changed {
            self.renders.insert(root.clone(), Arc::clone(&render));
        }
        Ok(Ok(render))
    }

    /// Returns the build of a folder as it was, where it reads nothing that has changed since.
    pub(in crate::plan) fn known(
        &self,
        root: &FolderPath,
        changed: &Changes,
    ) -> Option<Arc<Render>> {
        let known = self.renders.get(root).or_else(|| {
            let build = self.folder.builds().get(root);
            build.map(|build| &build.render)
        })?;
        let overlay = Overlay::new(self.tree, changed);
        let holds = known.reads.hold_for(overlay.tree().files);
        holds.then(|| Arc::clone(known))
    }
}

fn makes_the_same(one: &Render, other: &Render) -> bool {
    let pairs = one.objects.iter().zip(&other.objects);
    one.objects.len() == other.objects.len()
        && one.unrendered.difference(&other.unrendered).is_none()
        && pairs
            .into_iter()
            .all(|(one, other)| one.id == other.id && one.node.says_as(&other.node))
}
