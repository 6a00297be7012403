//! Follows an applier to the appliers that it deploys, as Flux or Argo CD would.
//!
//! `builds` and `charts` render a parent, and `variables` substitutes Flux's tokens in the result. `sets` expands
//! ApplicationSets and ResourceSets, with `generators`, `template` and `helpers`, and `set_files` says which files they rule out. `describe` finds what each applier reads.
//! What Git does not give is an `unknown` placeholder. `clusters` replaces it by the live instances of a set. `cache` keeps results for the next commit.

mod builds;
pub(crate) mod cache;
pub(crate) mod charts;
pub(crate) mod clusters;
mod describe;
mod generators;
mod helpers;
mod set_files;
pub(crate) mod sets;
mod template;
pub(crate) mod unknown;
pub(crate) mod variables;

use std::collections::BTreeSet;
use std::sync::Arc;

use model::live_appliers::ChartRelease;
use model::{ApplierOwner, FileTree, FolderPath, ReadError, RepoPath, wildcard};
use serde_json::Value;

use self::cache::Cache;
pub use self::charts::{ChartError, ChartRenderer, ChartRequest};
pub(crate) use self::describe::is_chart;
pub use self::describe::parameters_of;
pub(crate) use self::set_files::SetFiles;
pub use self::sets::generated_by;
use self::variables::{Variables, has_token};
use crate::index::{APPLICATION_SET, RESOURCE_SET, Scan, is_source};
use crate::spec::argocd::APPLICATION;
use crate::spec::flux::KUSTOMIZATION;
use crate::spec::{Pairs, type_of};
use crate::{OwnSources, Reach, Source, name_of};

/// A tenant can commit an applier's document, so these bound the work for one commit.
const MAX_DEPLOYMENTS: usize = 20_000;
const MAX_DEPTH: usize = 10;

/// An applier, a set or a source that a parent gives.
#[derive(Clone)]
pub(crate) struct Document {
    /// For the output of a chart, that is its `Chart.yaml`.
    pub(crate) file: Option<RepoPath>,
    pub(crate) object: Value,
}

pub(crate) type Documents = Arc<[Document]>;

/// A Kustomization or an Application, with what it reads from the branch.
#[derive(Clone)]
pub(crate) struct Applier {
    pub(crate) owner: ApplierOwner,
    /// The file of its document, or of its set's.
    pub(crate) file: Option<RepoPath>,
    pub(crate) is_generated: bool,
    /// The files from which a generator has its parameters.
    pub(crate) generator_files: Vec<RepoPath>,
    /// One for each source, or for each directory that an unknown path may name.
    pub(crate) builds: Vec<Arc<Reach>>,
    pub(crate) release: Option<ChartRelease>,
    /// Its `postBuild` or `helm`.
    pub(crate) parameters: Value,
    pub(crate) dependencies: Vec<String>,
    /// Whether it stands for any number of deployments.
    pub(crate) is_open: bool,
    /// The name of its ApplicationSet, if it is open only for the clusters that Argo CD knows.
    pub(crate) cluster_set: Option<String>,
    /// Whether it reads the files of these paths from a separate branch, or from another repository.
    pub(crate) is_elsewhere: bool,
    pub(crate) has_unknown_path: bool,
    /// Whether a descendant is live, although it is not known to be itself.
    pub(crate) is_above_live: bool,
    pub(crate) children: Vec<Applier>,
}

/// The appliers above one, innermost first, with the sources and appliers that each has given.
#[derive(Clone, Copy)]
pub(crate) struct Ancestors<'a> {
    /// `None` for the documents of a root.
    parent: Option<&'a Applier>,
    sources: &'a [&'a Value],
    siblings: &'a [Applier],
    above: Option<&'a Ancestors<'a>>,
}

pub(crate) struct Expander<'a, 'h> {
    pub(crate) tree: FileTree<'a>,
    pub(crate) scan: &'a Scan,
    pub(crate) cache: &'a mut Cache,
    pub(crate) sources: &'a OwnSources,
    helm: Option<&'a mut (dyn ChartRenderer + 'h)>,
    deployments: usize,
    renders: usize,
    /// The file or chart at which a bound was first reached.
    pub(crate) truncated_at: Option<String>,
    /// Whether a chart needed Helm, and there was none.
    pub(crate) lacks_helm: bool,
    /// Why a later attempt may find more.
    pub(crate) pending: Option<String>,
    pub(crate) unresolved: BTreeSet<String>,
    /// The branches that never get our commits.
    pub(crate) separate_branches: BTreeSet<String>,
    /// Those that get them later.
    pub(crate) promoted_branches: BTreeSet<String>,
    /// The source of the root that is being followed, if that is in another repository.
    foreign_root: Option<Source>,
    /// The other branches or tags of the repository that appliers follow.
    pub(crate) other_revisions: BTreeSet<String>,
    pub(crate) set_files: SetFiles,
}

impl Applier {
    pub(crate) fn new(owner: ApplierOwner) -> Self {
        Self {
            owner,
            file: None,
            is_generated: false,
            generator_files: Vec::new(),
            builds: Vec::new(),
            cluster_set: None,
            is_elsewhere: false,
            release: None,
            parameters: Value::Null,
            dependencies: Vec::new(),
            is_open: false,
            has_unknown_path: false,
            is_above_live: false,
            children: Vec::new(),
        }
    }

    pub(crate) fn paths(&self) -> impl Iterator<Item = &FolderPath> {
        let chart = self.release.iter().flat_map(|release| &release.chart);
        self.builds
            .iter()
            .map(|reach| &reach.build.path)
            .chain(chart)
    }

    /// Returns it and its descendants.
    pub(crate) fn with_descendants(&self) -> Vec<&Self> {
        let (mut all, mut next) = (vec![self], 0);
        while let Some(applier) = all.get(next) {
            all.extend(&applier.children);
            next += 1;
        }
        all
    }
}

impl<'a> Ancestors<'a> {
    fn levels(&'a self) -> impl Iterator<Item = &'a Self> {
        std::iter::successors(Some(self), |level| level.above)
    }

    /// Whether an applier deploys itself, or one of those above it.
    fn has(&self, applier: &Applier) -> bool {
        let mut parents = self.levels().filter_map(|level| level.parent);
        let has_paths_of = |parent: &Applier| match applier.has_unknown_path {
            true => parent
                .paths()
                .all(|path| applier.paths().any(|it| it == path)),
            false => parent.paths().eq(applier.paths()),
        };
        parents.any(|it| name_of(&it.owner) == name_of(&applier.owner) && has_paths_of(it))
    }
}

impl<'a, 'h> Expander<'a, 'h> {
    pub(crate) fn new(
        tree: FileTree<'a>,
        scan: &'a Scan,
        cache: &'a mut Cache,
        sources: &'a OwnSources,
        helm: Option<&'a mut (dyn ChartRenderer + 'h)>,
    ) -> Self {
        cache.start_expansion();
        Self {
            tree,
            scan,
            cache,
            sources,
            helm,
            deployments: 0,
            renders: 0,
            truncated_at: None,
            lacks_helm: false,
            pending: None,
            unresolved: BTreeSet::new(),
            separate_branches: BTreeSet::new(),
            promoted_branches: BTreeSet::new(),
            foreign_root: None,
            other_revisions: BTreeSet::new(),
            set_files: SetFiles::default(),
        }
    }

    /// Returns the appliers of documents that no known applier deploys, with their descendants.
    pub(crate) fn of_root(&mut self, documents: &[Document]) -> Result<Vec<Applier>, ReadError> {
        let documents = substituted(documents, &Variables::unknown());
        self.appliers(&documents, None, None, &mut |_| false)
    }

    /// Returns a Kustomization among the documents of a build that deploys this build, with its descendants.
    pub(crate) fn self_applier(
        &mut self,
        documents: &[Document],
        build: &Arc<Reach>,
    ) -> Result<Option<Applier>, ReadError> {
        let ancestors = Ancestors {
            parent: None,
            sources: &sources_among(documents),
            siblings: &[],
            above: None,
        };
        for document in documents
            .iter()
            .filter(|it| type_of(&it.object) == KUSTOMIZATION)
        {
            let mut object = document.object.clone();
            if has_token(&object["spec"]["path"]) {
                let post_build = &object["spec"]["postBuild"];
                let variables = Variables::read(post_build, |name| self.config_map(build, name))?;
                object = variables.substitute(&object);
            }
            // If Git does not give a variable, it is the one with which the path leads here.
            let pattern = FolderPath::root().resolve(text(&object["spec"]["path"]));
            let fits = |above: &FolderPath| {
                pattern
                    .as_ref()
                    .is_some_and(|it| wildcard::matches(it.as_str(), above.as_str()))
            };
            let depth = |path: &FolderPath| path.ancestors().count();
            let mut above = build.build.path.ancestors();
            let Some(path) =
                above.find(|it| fits(it) && pattern.as_ref().map(depth) == Some(depth(it)))
            else {
                continue;
            };
            if let Some(written) = object.pointer_mut("/spec/path") {
                *written = path.as_str().into();
            }

            let document = Document {
                file: document.file.clone(),
                object,
            };
            self.foreign_root = self.foreign_source(&document, &ancestors);
            let applier = self.with_own_document(&document, &ancestors);
            self.foreign_root = None;
            if let Some(applier) = applier? {
                return Ok(Some(applier));
            }
        }
        Ok(None)
    }

    /// Returns the applier of a document with its descendants, if it deploys that document.
    fn with_own_document(
        &mut self,
        document: &Document,
        ancestors: &Ancestors<'_>,
    ) -> Result<Option<Applier>, ReadError> {
        let (Some(mut applier), Some(file)) = (self.describe(document, ancestors)?, &document.file)
        else {
            return Ok(None);
        };
        if !applier.builds.iter().any(|reach| reach.reads_file(file)) {
            return Ok(None);
        }

        applier.children = self.children(&applier, Some(ancestors), &mut |_| false)?;
        Ok(Some(applier))
    }

    /// Returns the appliers that one deploys, with their descendants. `is_live` takes out a child before it is followed.
    pub(crate) fn children(
        &mut self,
        parent: &Applier,
        above: Option<&Ancestors<'_>>,
        is_live: &mut dyn FnMut(&Applier) -> bool,
    ) -> Result<Vec<Applier>, ReadError> {
        let mut given = Vec::from_iter(parent.builds.iter().map(|it| self.build_documents(it)));
        if let Some(release) = &parent.release {
            given.push(self.chart_documents(release, &parent.parameters)?);
        }
        given.retain(|documents| !documents.is_empty());
        let mut documents = match given.len() {
            0 => return Ok(Vec::new()),
            1 => given.remove(0),
            _ => given.concat().into(),
        };

        let is_flux = matches!(parent.owner, ApplierOwner::Flux { .. });
        if is_flux && documents.iter().any(|it| has_token(&it.object)) {
            let variables = match &parent.parameters {
                Value::Null => Variables::unknown(),
                post_build => {
                    Variables::read(post_build, |name| self.variables_of(parent, above, name))?
                }
            };
            documents = substituted(&documents, &variables);
        }
        self.appliers(&documents, Some(parent), above, is_live)
    }

    /// Looks for a ConfigMap in what is applied before a Kustomization, and in its own build.
    fn variables_of(
        &mut self,
        applier: &Applier,
        above: Option<&Ancestors<'_>>,
        name: &str,
    ) -> Result<Option<Pairs>, ReadError> {
        let levels = || above.into_iter().flat_map(Ancestors::levels);
        let parents = || levels().filter_map(|level| level.parent).chain([applier]);
        let is_dependency = |other: &&Applier| {
            let mut names = parents().flat_map(|it| &it.dependencies);
            names.any(|name| name == name_of(&other.owner))
        };
        let dependencies = levels()
            .flat_map(|level| level.siblings)
            .filter(is_dependency);

        for supplier in parents()
            .chain(dependencies)
            .filter(|it| !it.has_unknown_path)
        {
            for reach in &supplier.builds {
                if let Some(data) = self.config_map(reach, name)? {
                    return Ok(Some(data));
                }
            }
        }
        Ok(None)
    }

    fn appliers(
        &mut self,
        documents: &[Document],
        parent: Option<&Applier>,
        above: Option<&Ancestors<'_>>,
        is_live: &mut dyn FnMut(&Applier) -> bool,
    ) -> Result<Vec<Applier>, ReadError> {
        let ancestors = Ancestors {
            parent,
            sources: &sources_among(documents),
            siblings: &[],
            above,
        };
        if ancestors.levels().count() > MAX_DEPTH {
            self.truncate(&documents[0]);
            return Ok(Vec::new());
        }

        let mut siblings = Vec::new();
        for document in documents {
            siblings.extend(self.of_document(document, &ancestors)?);
        }
        let ancestors = Ancestors {
            siblings: &siblings,
            ..ancestors
        };

        let mut appliers = Vec::new();
        for sibling in &siblings {
            let has_open_parent = parent.is_some_and(|it| it.is_open);
            let may_be_live =
                !has_open_parent && (!sibling.is_open || sibling.cluster_set.is_some());
            if !(may_be_live && is_live(sibling)) && !ancestors.has(sibling) {
                let mut applier = Applier {
                    is_open: sibling.is_open || has_open_parent,
                    cluster_set: sibling.cluster_set.clone().filter(|_| !has_open_parent),
                    ..sibling.clone()
                };
                applier.children = self.children(&applier, Some(&ancestors), &mut |_| false)?;
                appliers.push(applier);
            }
        }
        Ok(appliers)
    }

    fn truncate(&mut self, document: &Document) {
        let place = document.file.as_ref().map_or(".", RepoPath::as_str);
        self.truncated_at.get_or_insert_with(|| place.to_owned());
    }

    /// Returns the applier of a document, or those that its set generates.
    fn of_document(
        &mut self,
        document: &Document,
        ancestors: &Ancestors<'_>,
    ) -> Result<Vec<Applier>, ReadError> {
        let expansion = match type_of(&document.object) {
            _ if self.deployments > MAX_DEPLOYMENTS => {
                self.truncate(document);
                return Ok(Vec::new());
            }
            KUSTOMIZATION | APPLICATION => {
                return Ok(Vec::from_iter(self.describe(document, ancestors)?));
            }
            APPLICATION_SET => sets::of_application_set(&document.object, self.tree, self.sources)?,
            RESOURCE_SET => sets::of_resource_set(&document.object),
            _ => return Ok(Vec::new()),
        };
        self.set_files.add(document, &expansion, self.scan);
        let name = text(&document.object["metadata"]["name"]);
        let cluster_set = expansion.lacks_only_clusters().then(|| name.to_owned());
        self.cache.watched_files.extend(expansion.inputs);
        self.deployments += expansion.objects.len();
        if self.deployments > MAX_DEPLOYMENTS || expansion.is_too_large {
            self.truncate(document);
            return Ok(Vec::new());
        }
        if let (true, Some(file)) = (expansion.is_partial, &document.file) {
            self.unresolved.insert(format!(
                "a template of {file} cannot be evaluated, so the files that it names are not known"
            ));
        }

        let generated = |it: sets::Generated| {
            let document = Document {
                file: document.file.clone(),
                object: it.object,
            };
            (document, (it.is_open, it.files))
        };
        let (documents, elements): (Vec<_>, Vec<_>) =
            expansion.objects.into_iter().map(generated).unzip();
        let ancestors = Ancestors {
            parent: None,
            sources: &sources_among(&documents),
            siblings: &[],
            above: Some(ancestors),
        };
        let mut appliers = Vec::new();
        for (document, (is_open, generator_files)) in documents.iter().zip(elements) {
            let applier = self.describe(document, &ancestors)?;
            appliers.extend(applier.map(|it| Applier {
                is_generated: true,
                generator_files,
                is_open,
                cluster_set: cluster_set.clone().filter(|_| is_open),
                ..it
            }));
        }
        Ok(appliers)
    }
}

fn sources_among(documents: &[Document]) -> Vec<&Value> {
    let objects = documents.iter().map(|document| &document.object);
    objects.filter(|it| is_source(it)).collect()
}

fn substituted(documents: &[Document], variables: &Variables) -> Documents {
    let substitute = |document: &Document| Document {
        file: document.file.clone(),
        object: variables.substitute(&document.object),
    };
    documents.iter().map(substitute).collect()
}

/// Returns a string, or the empty one for anything else.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
