//! Lists the deployments of one commit: the live ones, those of the other roots, and the presumed ones.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use model::live_appliers::{ChartRelease, LiveAppliers, Parameters, RepositoryLayout};
use model::{ApplierOwner, FolderPath, ReadError, RepoPath};

use super::live::Live;
use super::roots::Search;
use super::variables::{self, VariableSources};
use crate::expand::unknown::files_matching;
use crate::expand::{Applier, Documents, Expander, SetFiles};
use crate::index::Facts;
use crate::{OwnSources, Positions, Reach};

/// What is known of where a deployment runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Below a root that is not this cluster's.
    Cluster,
    /// Its applier is live, or will be.
    Live,
    /// Git does not give a parameter of its applier.
    Unknown,
    /// Nothing is known to deploy its files.
    Presumed,
    /// Its applier has deployed one of the live appliers, which are not all known.
    Parent,
}

/// The root of a deployment.
#[derive(Clone)]
pub(super) struct Origin {
    pub(super) kind: Kind,
    /// The paths by which `sharedWith` takes it. Messages use the first.
    pub(super) names: Vec<String>,
}

/// How far `sharedWith` lets a deployment change with this cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Consent {
    /// It gives a document another name in this cluster, so the document stands for neither object.
    Impossible,
    None,
    /// Only if it has the same files. One set, or one path, can stand for other environments too.
    SameFiles,
    All,
}

/// One build or one release of an applier.
pub(super) struct Reader {
    pub(super) kind: Kind,
    /// What `sharedWith` takes for it.
    pub(super) root: String,
    pub(super) consent: Consent,
    /// Whether `sharedWith` would give it [`Consent::All`].
    pub(super) has_own_root: bool,
    pub(super) owner: ApplierOwner,
    pub(super) is_live: bool,
    /// The file of its applier's document, or of its set's.
    pub(super) file: Option<RepoPath>,
    pub(super) is_generated: bool,
    pub(super) generator_files: Vec<RepoPath>,
    /// The inline values of a parent chart, and null for any other reader.
    pub(super) parameters: Parameters,
    pub(super) reads: Reads,
}

#[derive(Clone)]
pub(super) enum Reads {
    Build(Arc<Reach>),
    Release(ChartRelease),
    /// A bound has ended the search.
    Anything,
}

#[derive(Default)]
pub(crate) struct Graph {
    pub(super) readers: Vec<Reader>,
    pub(super) builds: Positions,
    pub(super) by_values_file: HashMap<RepoPath, Vec<usize>>,
    /// The first live reader of each applier and path.
    pub(super) live_builds: HashMap<(ApplierOwner, FolderPath), usize>,
    /// Whether all live appliers were listed.
    pub(super) has_all_live: bool,
    pub(super) unbounded: Option<usize>,
    /// The live parent of each applier that has its document in that parent's files.
    pub(super) parents: BTreeMap<ApplierOwner, ApplierOwner>,
    /// The parent of each live applier and HelmRelease, by the inventories.
    pub(super) parent_of: BTreeMap<ApplierOwner, ApplierOwner>,
    /// The appliers and sets that the builds of each live parent give, as they are written.
    pub(super) given: HashMap<ApplierOwner, Vec<Documents>>,
    /// The readers of each live applier.
    pub(super) live: HashMap<ApplierOwner, Vec<usize>>,
    pub(super) sources: Arc<OwnSources>,
    /// The files that a release or a kustomization names.
    pub(super) named: BTreeSet<RepoPath>,
    pub(super) other_roots: BTreeSet<(Kind, String)>,
    /// For a root that may be this cluster's, the one that was taken for it.
    pub(super) alike: BTreeMap<String, String>,
    pub(super) unresolved: BTreeSet<String>,
    pub(super) pending: Option<String>,
    pub(super) facts: Arc<Facts>,
    pub(super) shared_with: Vec<String>,
    pub(super) layout: RepositoryLayout,
    /// The other branches or tags of the repository that its appliers follow.
    pub(super) other_revisions: BTreeSet<String>,
    pub(super) set_files: SetFiles,
    /// The live Applications of each ApplicationSet.
    pub(super) generated_by: Arc<BTreeMap<String, Vec<ApplierOwner>>>,
    pub(super) variable_sources: VariableSources,
    pub(super) foreign_variable_sources: BTreeSet<Option<String>>,
    /// The entries of `sharedWith` that name a root.
    pub(super) used_entries: BTreeSet<String>,
}

impl Origin {
    pub(super) fn is_among(&self, entries: &[String]) -> bool {
        entries.iter().any(|entry| self.is_named_by(entry))
    }

    /// An entry names a path, and every root below it.
    fn is_named_by(&self, entry: &str) -> bool {
        let Some(entry) = FolderPath::root().resolve(entry) else {
            return false;
        };
        let mut names = self.names.iter().flat_map(|name| FolderPath::new(name));
        names.any(|name| name == entry || (name.is_in(&entry) && entry != FolderPath::root()))
    }

    /// Returns that of an applier of this cluster: its document, and what it reads.
    fn of_applier(applier: &Applier) -> Self {
        let last_values = applier.release.iter().flat_map(|it| it.values_files.last());
        let read = last_values
            .map(ToString::to_string)
            .chain(applier.paths().map(ToString::to_string));
        let read = read.filter(|_| !applier.is_open && !applier.has_unknown_path);
        let mut names = Vec::from_iter(applier.file.iter().map(ToString::to_string).chain(read));
        if names.is_empty() {
            names.extend(applier.paths().map(ToString::to_string));
        }
        Self {
            kind: Kind::Live,
            names,
        }
    }
}

impl Graph {
    pub(crate) fn find(
        expander: &mut Expander<'_, '_>,
        view: &LiveAppliers,
    ) -> Result<Self, ReadError> {
        expander
            .separate_branches
            .clone_from(&view.layout.separate_branches);
        expander
            .promoted_branches
            .clone_from(&view.layout.promoted_branches);
        let mut live = Live::resolve(expander, view)?;
        let mut search = Search::default();
        for applier in &live.appliers {
            search.add_readers(applier, None);
        }
        let (mut roots, mut undeployed) = search.run(expander)?;
        live.take_from(&mut roots);

        let mut graph = Self {
            facts: Arc::clone(&expander.scan.facts),
            shared_with: view.shared_with.clone(),
            layout: view.layout.clone(),
            other_revisions: std::mem::take(&mut expander.other_revisions),
            set_files: std::mem::take(&mut expander.set_files),
            generated_by: Arc::new(view.generated_by.clone()),
            foreign_variable_sources: view.foreign_variable_sources.clone(),
            variable_sources: variables::find(expander, &live.appliers)?,
            named: search.named,
            has_all_live: view.is_complete,
            parent_of: view.parent_of.clone(),
            sources: Arc::new(expander.sources.clone()),
            ..Self::default()
        };
        for applier in &live.appliers {
            graph.add_live(expander, view, applier);
            let given = applier.builds.iter().map(|it| expander.build_documents(it));
            let given = Vec::from_iter(given.filter(|it| !it.is_empty()));
            if !given.is_empty() {
                graph.given.insert(applier.owner.clone(), given);
            }
        }
        for root in &roots {
            let (is_own, name) = (root.is_own, root.origin.names.first().cloned());
            graph.alike.extend(name.zip(root.alike.clone()));
            for applier in &root.appliers {
                match is_own {
                    true => graph.add_tree(expander, applier, &Origin::of_applier(applier)),
                    false => graph.add_tree(expander, applier, &root.origin),
                }
            }
            // It was applied by hand to install this cluster.
            undeployed.retain(|reach| {
                !is_own || !root.origin.names.contains(&reach.build.path.to_string())
            });
        }

        for reach in undeployed {
            let origin = Origin {
                kind: Kind::Presumed,
                names: vec![reach.build.path.to_string()],
            };
            graph.add(
                &Applier::new(reach.build.owner.clone()),
                &origin,
                Reads::Build(reach),
                false,
            );
        }
        if let Some(place) = expander.truncated_at.clone() {
            graph.unresolved.insert(format!("{place} leads to more appliers, levels or charts than are followed, so every file counts as shared"));
            graph.unbounded = Some(graph.readers.len());
            let origin = Origin {
                kind: Kind::Cluster,
                names: vec![place],
            };
            graph.add(
                &Applier::new(ApplierOwner::Manager {
                    name: String::new(),
                }),
                &origin,
                Reads::Anything,
                false,
            );
        }
        graph.unresolved.append(&mut expander.unresolved);
        (graph.parents, graph.pending) = (live.parents, expander.pending.clone());
        Ok(graph)
    }

    fn add_live(&mut self, expander: &Expander<'_, '_>, view: &LiveAppliers, applier: &Applier) {
        let origin = Origin::of_applier(applier);
        self.add_applier(expander, applier, &origin, true);

        // A hub's applier can be the root of another cluster.
        let is_root = view.is_complete && !view.parents.contains(&applier.owner);
        for child in &applier.children {
            match is_root {
                true => self.add_tree(
                    expander,
                    child,
                    &Origin {
                        kind: Kind::Cluster,
                        ..origin.clone()
                    },
                ),
                false => self.add_tree(expander, child, &Origin::of_applier(child)),
            }
        }
    }

    fn add_tree(&mut self, expander: &Expander<'_, '_>, top: &Applier, origin: &Origin) {
        for applier in top.with_descendants() {
            self.add_applier(expander, applier, origin, false);
        }
        // A set that Git does not resolve has no cluster of its own.
        let reads_branch = top.with_descendants().iter().any(|it| !it.is_elsewhere);
        if matches!(origin.kind, Kind::Cluster | Kind::Presumed) && !top.is_open && reads_branch {
            self.other_roots
                .extend(origin.names.first().map(|name| (origin.kind, name.clone())));
        }
    }

    fn add_applier(
        &mut self,
        expander: &Expander<'_, '_>,
        applier: &Applier,
        origin: &Origin,
        is_live: bool,
    ) {
        if applier.is_elsewhere {
            return;
        }

        for reach in &applier.builds {
            self.add(applier, origin, Reads::Build(Arc::clone(reach)), is_live);
        }
        if let Some(release) = &applier.release {
            let defaults = release
                .chart
                .iter()
                .flat_map(|chart| chart.join("values.yaml"));
            let patterns = defaults.chain(release.values_files.iter().cloned());
            let files =
                BTreeSet::from_iter(patterns.flat_map(|it| files_matching(expander.tree, &it)));
            for file in files {
                self.by_values_file
                    .entry(file)
                    .or_default()
                    .push(self.readers.len());
            }
            self.add(applier, origin, Reads::Release(release.clone()), is_live);
        }
    }

    fn add(&mut self, applier: &Applier, origin: &Origin, reads: Reads, is_live: bool) {
        let position = self.readers.len();
        if is_live {
            let own = self.live.entry(applier.owner.clone()).or_default();
            own.push(position);
        }
        if let Reads::Build(reach) = &reads {
            self.builds.insert(position, reach);
            if is_live {
                self.live_builds
                    .entry((applier.owner.clone(), reach.build.path.clone()))
                    .or_insert(position);
            }
        }

        let is_unknown = applier.is_open || applier.has_unknown_path;
        let document = Origin {
            kind: Kind::Unknown,
            names: Vec::from_iter(
                applier
                    .file
                    .iter()
                    .filter(|_| is_unknown)
                    .map(ToString::to_string),
            ),
        };
        if let Some(file) = document.names.first() {
            self.unresolved.insert(match applier.is_open {
                true => format!("Git does not list what the set in {file} generates, so a file that its instances may have in common counts as shared"),
                false => format!("Git does not give a variable in a path of {file}, so every directory that fits counts as shared"),
            });
        }

        // A set that is its own root may have generated this cluster's appliers too.
        let is_own_root = applier.is_open && document.names.first() == origin.names.first();
        let has_own_root = matches!(origin.kind, Kind::Cluster | Kind::Presumed) && !is_own_root;
        let named = if has_own_root || document.names.is_empty() {
            origin
        } else {
            &document
        };
        let consent = match (origin.is_among(&self.shared_with), has_own_root) {
            (true, true) => Consent::All,
            (true, false) => Consent::SameFiles,
            _ if document.is_among(&self.shared_with) => Consent::SameFiles,
            _ => Consent::None,
        };
        let is_used = |entry: &&String| origin.is_named_by(entry) || document.is_named_by(entry);
        self.used_entries
            .extend(self.shared_with.iter().filter(is_used).cloned());

        self.readers.push(Reader {
            kind: if applier.is_above_live {
                Kind::Parent
            } else {
                named.kind
            },
            root: named.names.first().cloned().unwrap_or_default(),
            consent,
            has_own_root,
            owner: applier.owner.clone(),
            is_live,
            file: applier.file.clone(),
            is_generated: applier.is_generated,
            generator_files: applier.generator_files.clone(),
            parameters: match (is_live || !applier.children.is_empty()) && applier.release.is_some()
            {
                true => Parameters(applier.parameters.clone()),
                false => Parameters::default(),
            },
            reads,
        });
    }
}

impl Graph {
    /// Names a root in a message.
    pub(super) fn label(&self, root: &str) -> String {
        match self.alike.get(root) {
            Some(other) => format!("{root} (or {other}: either may be this cluster's)"),
            None => root.to_owned(),
        }
    }
}

impl Reader {
    /// Returns the file in which its applier is written out. A set or a chart gives each of its appliers other settings.
    pub(super) fn document(&self) -> Option<&RepoPath> {
        let file = self.file.as_ref();
        file.filter(|it| !self.is_generated && it.file_name() != "Chart.yaml")
    }

    pub(super) fn reach(&self) -> Option<&Reach> {
        match &self.reads {
            Reads::Build(reach) => Some(reach),
            Reads::Release(_) | Reads::Anything => None,
        }
    }
}
