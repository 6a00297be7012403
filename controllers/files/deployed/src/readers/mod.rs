//! Answers who else reads a file. Without permission, a file is written only if no other environment does.
//!
//! `graph` lists the deployments of a commit, from the `live` appliers and the `roots` that Git gives. What nothing
//! reads is `presumed` to be deployed, unless there is `evidence` against that. This file finds the other readers of a build's input, and `values` those of a
//! release's, and `parents` those of what gives an applier its document. `variables` has those of a ConfigMap that
//! Flux substitutes from. `access` turns them into a decision, and `summary` into what `status` and `init` say.

mod access;
mod evidence;
mod graph;
mod instances;
mod live;
mod parents;
mod presumed;
mod roots;
mod summary;
#[cfg(test)]
mod tests;
pub(crate) mod values;
mod variables;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use model::{ApplierBuild, FileTree, Files, FolderPath, RepoPath};

use self::access::Other;
pub use self::access::{Access, Obstacle, Others, Permission};
pub(crate) use self::graph::Graph;
use self::graph::{Consent, Kind, Origin, Reader};
pub use self::instances::Instances;
pub use self::summary::{ClosedFiles, OtherRoot};
pub use self::values::OwnRelease;
pub use self::variables::read_config_map;
use crate::Reach;

/// The deployments of one commit, by the files that they read. [`Index::readers`](crate::Index::readers) finds them.
#[derive(Clone)]
pub struct Readers {
    graph: Arc<Graph>,
    files: Files,
}

/// The deployment in which an edit was made.
#[derive(Default, Clone)]
pub struct Own<'a> {
    /// The builds of the target's appliers that get to it; empty if none is known.
    pub appliers: Vec<&'a ApplierBuild>,
    /// Its kustomizations; empty for a document that is applied as it is written.
    pub roots: Vec<&'a FolderPath>,
    /// The folder of the target.
    pub folder: Option<&'a FolderPath>,
}

impl Readers {
    pub(crate) fn new(graph: Arc<Graph>, tree: FileTree<'_>) -> Self {
        Self {
            graph,
            files: tree.files.clone(),
        }
    }

    /// Returns the other deployments that read a file, or would if it existed.
    pub fn of_file(&self, file: &RepoPath, own: &Own<'_>) -> Others {
        let mut all = self.other_builds(file, self.positions_reading(file), own);
        all.extend(self.unlisted_reader(file, own));
        self.others(file, all, own)
    }

    /// Returns why edits have to wait: a later attempt may find more readers.
    pub fn pending(&self) -> Option<&str> {
        self.graph.pending.as_deref()
    }

    /// Returns the outermost kustomizations of the other deployments that read a file.
    pub fn kustomizations_reading(
        &self,
        file: &RepoPath,
        own: &Own<'_>,
    ) -> impl Iterator<Item = &FolderPath> {
        let own_positions = self.own_positions(file, own);
        let others = self
            .graph
            .builds
            .naming(file)
            .iter()
            .filter(move |it| !own_positions.contains(it));
        others
            .filter_map(|it| self.graph.readers[*it].reach())
            .flat_map(Reach::entries)
    }

    /// A target for one folder knows only its own appliers. Others may add the component that lies beside a path too.
    fn unlisted_reader(&self, file: &RepoPath, own: &Own<'_>) -> Option<Other> {
        let folder = own.folder.filter(|_| !self.graph.has_all_live)?;
        let mut reaches = own
            .appliers
            .iter()
            .filter_map(|build| self.live_reach(build));
        let reach = reaches.find(|it| {
            it.has_component_input(file)
                && it.build.path.is_in(folder)
                && !it.build.path.contains(file)
        })?;
        let component = reach.build.components.iter().find(|it| it.contains(file));
        Some(self.presumed(component.map_or(file.as_str(), FolderPath::as_str)))
    }

    fn presumed(&self, name: &str) -> Other {
        let origin = Origin {
            kind: Kind::Presumed,
            names: vec![name.to_owned()],
        };
        Other {
            kind: Kind::Presumed,
            root: name.to_owned(),
            consent: if origin.is_among(&self.graph.shared_with) {
                Consent::All
            } else {
                Consent::None
            },
            has_own_root: true,
            is_whole: false,
            is_same_build: false,
            has_same_files: false,
        }
    }

    fn live_reach(&self, build: &ApplierBuild) -> Option<&Reach> {
        let position = self
            .graph
            .live_builds
            .get(&(build.owner.clone(), build.path.clone()))?;
        self.graph.readers[*position].reach()
    }

    fn others(&self, file: &RepoPath, mut all: Vec<Other>, own: &Own<'_>) -> Others {
        all.extend(
            self.graph
                .unbounded
                .map(|it| Other::of(&self.graph.readers[it], false)),
        );
        Others {
            graph: Arc::clone(&self.graph),
            file: file.clone(),
            all,

            is_warned_of: true,
            may_have_own: own
                .appliers
                .iter()
                .all(|build| self.live_reach(build).is_none()),
        }
    }

    fn positions_reading(&self, file: &RepoPath) -> impl Iterator<Item = usize> {
        let near = self.graph.builds.near(file).into_iter();
        near.filter(|it| {
            self.graph.readers[*it]
                .reach()
                .is_some_and(|reach| reach.reads_file(file))
        })
    }

    fn other_builds(
        &self,
        file: &RepoPath,
        positions: impl Iterator<Item = usize>,
        own: &Own<'_>,
    ) -> Vec<Other> {
        let own_positions = self.own_positions(file, own);
        let readers = positions
            .filter(|it| !own_positions.contains(it))
            .map(|it| &self.graph.readers[it]);
        let others = readers.filter(|reader| !own.has_as_appendix(reader));
        let other = |reader: &Reader| {
            let is_own =
                reader.is_live && own.appliers.iter().any(|build| build.owner == reader.owner);
            let other = self.other_build(reader, file, own);
            match is_own && own_positions.is_empty() {
                true => Other {
                    consent: Consent::Impossible,
                    ..other
                },
                false => other,
            }
        };
        others.map(other).collect()
    }

    fn other_build(&self, reader: &Reader, file: &RepoPath, own: &Own<'_>) -> Other {
        let entries = |reach: &Reach| match own.roots.is_empty() {
            true => Vec::from_iter(reach.to_file(file).map(|route| route.entry)),
            false => Vec::from_iter(
                own.roots
                    .iter()
                    .filter_map(|root| Some(reach.to_kustomization(root)?.entry.clone())),
            ),
        };
        let theirs = reader.reach().map(entries).unwrap_or_default();
        let mut own_entries = own
            .appliers
            .iter()
            .filter_map(|build| self.live_reach(build))
            .flat_map(entries);
        Other {
            is_same_build: reader.kind == Kind::Parent
                || own_entries.any(|entry| theirs.contains(&entry)),
            ..Other::of(
                reader,
                reader
                    .reach()
                    .is_some_and(|reach| own.is_included_by(reach, file)),
            )
        }
    }

    /// Returns the appliers of the edited deployment. One that gives the same files other names is another deployment.
    fn own_positions(&self, file: &RepoPath, own: &Own<'_>) -> BTreeSet<usize> {
        let positions = own.appliers.iter().filter_map(|build| {
            self.graph
                .live_builds
                .get(&(build.owner.clone(), build.path.clone()))
        });
        let reaches = Vec::from_iter(
            positions.filter_map(|it| Some((*it, self.graph.readers[*it].reach()?))),
        );

        let mut found = BTreeSet::new();
        let roots = own.roots.iter().copied().map(Some);
        for root in roots.chain(own.roots.is_empty().then_some(None)) {
            let route = |reach: &Reach| match root {
                Some(root) => reach.to_kustomization(root).cloned(),
                None => reach.to_file(file),
            };
            let routes = Vec::from_iter(
                reaches
                    .iter()
                    .filter_map(|(position, reach)| Some((*position, route(reach)?))),
            );
            let has_direct = routes.iter().any(|(_, route)| route.is_direct);
            let mut nearest = routes
                .iter()
                .filter(|(_, route)| route.is_direct == has_direct);
            let naming = nearest.next().map(|(_, route)| &route.naming);
            if nearest.all(|(_, route)| Some(&route.naming) == naming) {
                found.extend(
                    routes
                        .iter()
                        .filter(|(_, route)| Some(&route.naming) == naming)
                        .map(|(position, _)| *position),
                );
            }
        }
        found
    }
}

impl Own<'_> {
    /// Whether a build that reads the file has all of this deployment.
    fn is_included_by(&self, reach: &Reach, file: &RepoPath) -> bool {
        match self.roots.is_empty() {
            true => reach.reads_file(file),
            false => self
                .roots
                .iter()
                .any(|root| reach.to_kustomization(root).is_some()),
        }
    }

    /// Whether a kustomization that nothing deploys is this build, an example below it, or a list of builds above it.
    fn has_as_appendix(&self, reader: &Reader) -> bool {
        let is_undeployed = reader.kind == Kind::Presumed && reader.owner.kind().is_none();
        reader
            .reach()
            .filter(|_| is_undeployed)
            .is_some_and(|reach| {
                let mut included = self
                    .roots
                    .iter()
                    .filter(|root| reach.to_kustomization(root).is_some());
                included.any(|root| root.overlaps(&reach.build.path))
            })
    }
}

impl Other {
    fn of(reader: &Reader, is_whole: bool) -> Self {
        Self {
            kind: reader.kind,
            root: reader.root.clone(),
            consent: reader.consent,
            has_own_root: reader.has_own_root,
            is_whole,
            is_same_build: is_whole,
            has_same_files: is_whole,
        }
    }
}

impl PartialEq for Readers {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.graph, &other.graph)
    }
}

impl fmt::Debug for Readers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} deployments", self.graph.readers.len())
    }
}
