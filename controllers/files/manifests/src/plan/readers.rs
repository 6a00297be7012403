//! Builds elsewhere in the repository that read files of the folder.
//!
//! Their kustomizations are never edited, so they must still build after a write. A change may affect only one build,
//! since separate builds are separate deployments.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{FolderPath, ReadError, Refusal, RepoPath};

use super::built::Changes;
use super::planner::Planner;
use super::refuse;
use kustomize::overlay::Overlay;
use kustomize::{BuildError, Graph, Render, build_with, readers_of};

/// The kustomizations outside of the folder that read something in it.
pub(super) struct Readers {
    graph: Graph,
    roots: Vec<FolderPath>,
}

impl Planner<'_, '_> {
    /// Whether something outside of the folder reads it.
    pub(super) fn has_readers(&mut self) -> Result<bool, ReadError> {
        let readers = match self.readers.take() {
            Some(readers) => readers,
            None => {
                let (graph, mut roots) = readers_of(
                    self.tree,
                    &self.policy.folder,
                    &self.folder.ignored_kustomizations(),
                    self.cache,
                )?;
                // Examples below a kustomization that include it are no deployments of it.
                let folder = &self.policy.folder;
                roots.retain(|root| {
                    !root.is_in(folder) || !graph.reached_from(root).contains(&folder)
                });
                Readers { graph, roots }
            }
        };
        let has_some = !readers.roots.is_empty();
        self.readers = Some(readers);
        Ok(has_some)
    }

    /// Refuses changes that show in several builds, of which at least one is elsewhere, or that break one elsewhere.
    /// `moved` are the builds of the folder in which they show.
    pub(super) fn readers_agree(
        &mut self,
        moved: &[FolderPath],
        changed: &Changes,
    ) -> Result<Option<Refusal>, ReadError> {
        let is_changed = |path: &RepoPath| changed.get(path) != self.changed.get(path);
        let mut closed = self.folder.closed_builds().iter();
        if let Some(root) = closed.find(|root| self.folder.graph().may_change(root, is_changed)) {
            return Ok(Some(refuse::fan_in(&self.kustomization_of(root))));
        }
        if let Some(refusal) = changed
            .keys()
            .filter(|path| is_changed(path))
            .find_map(|path| self.refuse_shared_by_appliers(path))
        {
            return Ok(Some(refusal));
        }

        if !self.has_readers()? {
            return Ok(None);
        }
        let roots = self.readers.as_ref().map(|Readers { graph, roots }| {
            // Beside applications, every unapplied kustomization of the repository is among them.
            let may_change = |root: &&FolderPath| {
                self.policy.applications().is_none()
                    || graph.may_change(root, |path| changed.contains_key(path))
            };
            Vec::from_iter(roots.iter().filter(may_change).cloned())
        });
        let already = self.changed.clone();
        let mut elsewhere = Vec::new();
        for root in roots.into_iter().flatten() {
            let Ok(before) = self.build_on(&root, &already)? else {
                // We cannot render it, but kustomize may: it counts as changed if it reads a changed file.
                let is_changed = |path: &RepoPath| changed.get(path) != already.get(path);
                let graph = self.readers.as_ref().map(|readers| &readers.graph);
                if graph.is_some_and(|graph| graph.may_change(&root, is_changed)) {
                    elsewhere.push(root);
                }
                continue;
            };
            match self.build_on(&root, changed)? {
                Ok(after) if makes_the_same(&before, &after) => {}
                Ok(after) if after.unrendered.assumed > before.unrendered.assumed => {
                    let problem = "one of its entries would match no rendered object";
                    return Ok(Some(refuse::broken(&kustomize::file_in(&root), problem)));
                }
                Ok(_) => elsewhere.push(root),
                Err(problem) => {
                    let kustomization = kustomize::file_in(&root);
                    return Ok(Some(refuse::broken(&kustomization, &problem)));
                }
            }
        }
        let Some(last) = elsewhere.last() else {
            return Ok(None);
        };
        let graph = self.readers.as_ref().map(|readers| &readers.graph);
        let covered: BTreeSet<&FolderPath> = elsewhere
            .iter()
            .flat_map(|root| graph.into_iter().flat_map(|graph| graph.reached_from(root)))
            .collect();
        let own = moved.iter().filter(|root| !covered.contains(root)).count();
        let is_fan_in = elsewhere.len() + own > 1;
        if is_fan_in && self.policy.kustomize.edit_shared_files {
            self.shared_builds.extend(elsewhere);
            return Ok(None);
        }
        Ok(is_fan_in.then(|| refuse::shared_file(&kustomize::file_in(last))))
    }

    /// Among applications, refuses to write a base that another build reads, even if that build overrides the field.
    pub(super) fn refuse_common_base(
        &self,
        moved: &[FolderPath],
        changed: &Changes,
    ) -> Option<Refusal> {
        self.policy
            .applications()
            .filter(|_| !self.policy.kustomize.edit_shared_files)?;
        let is_changed_base = |path: &RepoPath| {
            changed.get(path) != self.changed.get(path)
                && !moved.iter().any(|root| root.contains(path))
        };
        changed.keys().find(|path| is_changed_base(path))?;

        let applied = self
            .folder
            .builds()
            .keys()
            .map(|root| (self.folder.graph(), root));
        let unapplied = self
            .readers
            .iter()
            .flat_map(|Readers { graph, roots }| roots.iter().map(move |root| (graph, root)));
        applied
            .chain(unapplied)
            .find(|(graph, root)| !moved.contains(root) && graph.may_change(root, is_changed_base))
            .map(|(_, root)| refuse::shared_file(&kustomize::file_in(root)))
    }

    /// Returns the inputs of a build that another deployment reads too.
    pub(super) fn read_by_others(
        &mut self,
        root: &FolderPath,
        render: &Render,
    ) -> Result<BTreeSet<RepoPath>, ReadError> {
        let theirs = self.inputs_of_other_builds(root, !self.policy.kustomize.edit_shared_files)?;
        let is_shared = |file: &&RepoPath| {
            theirs.contains(file) || self.refuse_shared_by_appliers(file).is_some()
        };
        Ok(render.reads.files().filter(is_shared).cloned().collect())
    }

    /// Returns the files that the folder's other builds read, and on request those of builds elsewhere. A build that
    /// includes this one is no other.
    pub(super) fn inputs_of_other_builds(
        &mut self,
        root: &FolderPath,
        counts_elsewhere: bool,
    ) -> Result<BTreeSet<RepoPath>, ReadError> {
        self.has_readers()?;
        Ok(self.other_inputs(root, counts_elsewhere).cloned().collect())
    }

    /// The same, once the readers are known. A file may be repeated.
    pub(super) fn other_inputs<'s>(
        &'s self,
        root: &'s FolderPath,
        counts_elsewhere: bool,
    ) -> impl Iterator<Item = &'s RepoPath> {
        let folder = self.folder;
        let inside = folder.builds().keys().chain(folder.closed_builds());
        let outside = self
            .readers
            .iter()
            .filter(move |_| counts_elsewhere)
            .flat_map(|Readers { graph, roots }| roots.iter().map(move |other| (graph, other)));
        inside
            .map(move |other| (folder.graph(), other))
            .chain(outside)
            .filter(move |(graph, other)| !graph.reached_from(other).contains(&root))
            .flat_map(|(graph, other)| graph.inputs(other))
    }

    /// Refuses a file of another target and, without `sharedFiles: Edit`, one that another applier reads.
    fn refuse_shared_by_appliers(&self, file: &RepoPath) -> Option<Refusal> {
        if let Some(folder) = self.folder.holder_of(file) {
            return Some(refuse::held(file, folder));
        }
        if self.policy.kustomize.edit_shared_files {
            return None;
        }
        self.refuse_other_applier(file)
    }

    /// No kustomization shows that appliers share a file. The operator sees only those of its own objects, so it takes a
    /// component beside an applier's path for shared.
    pub(super) fn refuse_other_applier(&self, file: &RepoPath) -> Option<Refusal> {
        let policy = self.policy;
        if let Some(other) = self.folder.other_reader_of(file) {
            let is_namesake = self
                .folder
                .appliers()
                .iter()
                .any(|own| own.reach.build.owner == other.owner);
            let place = if is_namesake {
                " of another cluster"
            } else {
                ""
            };
            return Some(Refusal {
                message: format!(
                    "another deployment, by {}{place}, reads the same file and would change too",
                    other.owner
                ),
                ..refuse::shared_file(file)
            });
        }
        if let Some(other) = policy.read_elsewhere.get(file) {
            return Some(refuse::shared_file(&kustomize::file_in(other)));
        }

        let is_component = self.folder.appliers().iter().any(|applier| {
            let path = &applier.reach.build.path;
            applier.reach.has_component_input(file)
                && path.is_in(&policy.folder)
                && !path.contains(file)
        });
        is_component.then(|| Refusal {
            message: format!("{file} belongs to a component that other appliers may add too"),
            ..refuse::shared_file(file)
        })
    }

    /// Builds a kustomization on changed files, or says why that fails.
    pub(super) fn build_on(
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
    pub(super) fn known(&self, root: &FolderPath, changed: &Changes) -> Option<Arc<Render>> {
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
