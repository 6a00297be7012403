//! Finds the documents of appliers, releases and their sources in a whole repository.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use kustomize::{Cache, FILE_NAMES};
use model::{FileTree, Files, FolderPath, ReadError, RepoPath};
use serde_json::Value;

use crate::spec::argocd::{APPLICATION, Application};
use crate::spec::flux::{ArtifactGenerator, GitRepository, KUSTOMIZATION, Kustomization};
use crate::spec::type_of;
use crate::{Deployment, FluxSource, OwnSources, read_text};

/// The ends of the API groups of Flux and Argo CD.
const GROUPS: [&str; 2] = ["fluxcd.io", "argoproj.io"];

/// Clones share what has been read, so that only changed files are read again.
#[derive(Default, Clone)]
pub struct Index(Arc<Mutex<Indexed>>);

#[derive(Default)]
struct Indexed {
    files: Files,
    documents: Documents,
    /// Each applier with its file, or with the kustomization that builds it. Computed on demand.
    declared: Option<Arc<[(RepoPath, Deployment)]>>,
}

type Documents = BTreeMap<RepoPath, Vec<Value>>;

impl Index {
    /// Returns the documents of these kinds, as they are written.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn documents(
        &self,
        tree: FileTree<'_>,
        kinds: &[&str],
    ) -> Result<Vec<(RepoPath, Value)>, ReadError> {
        let mut indexed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        indexed.update(tree)?;
        Ok(of_kinds(&indexed.documents, kinds)
            .map(|(file, document)| (file.clone(), document.clone()))
            .collect())
    }

    /// Names the appliers of a folder if they belong to several clusters, and otherwise none. `live` are those of its
    /// appliers that a cluster has. A document without a live applier of its own stands for another cluster.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn appliers_of_several_clusters(
        &self,
        tree: FileTree<'_>,
        folder: &FolderPath,
        live: &[&Deployment],
        sources: &OwnSources,
    ) -> Result<Vec<String>, ReadError> {
        let builds = live.iter().flat_map(|deployment| &deployment.build);
        let paths = BTreeSet::from_iter(builds.map(|build| &build.path).chain([folder]));
        let declared = self.declared(tree)?;

        let mut names = BTreeSet::new();
        for path in paths {
            let has_path = |deployment: &Deployment| {
                deployment
                    .build
                    .as_ref()
                    .is_ok_and(|build| build.path == *path)
            };
            let mut live = Vec::from_iter(live.iter().filter(|deployment| has_path(deployment)));
            let known = Vec::from_iter(
                live.iter()
                    .filter_map(|deployment| deployment.source.clone()),
            );
            let is_ours = |deployment: &Deployment| match &deployment.source {
                Some(source) => sources.has_files_of(source, &known),
                None => *path != FolderPath::root(),
            };

            let mut clusters =
                BTreeSet::from_iter(live.iter().map(|deployment| &deployment.remote_cluster)).len();
            let mut appliers = Vec::new();
            for (file, document) in declared
                .iter()
                .filter(|(_, document)| has_path(document) && is_ours(document))
            {
                appliers.push(format!("{} in {file}", document.owner));
                match live
                    .iter()
                    .position(|deployment| name_of(deployment) == name_of(document))
                {
                    Some(position) => drop(live.remove(position)),
                    None => clusters += 1,
                }
            }

            if clusters > 1 {
                names.extend(appliers);
                names.extend(live.iter().map(|deployment| deployment.owner.to_string()));
            }
        }
        Ok(names.into_iter().collect())
    }

    /// Returns the deployments of the appliers that the repository has documents of, each with its file.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn declared(&self, tree: FileTree<'_>) -> Result<Arc<[(RepoPath, Deployment)]>, ReadError> {
        let mut indexed = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        indexed.update(tree)?;
        if let Some(declared) = &indexed.declared {
            return Ok(Arc::clone(declared));
        }

        let objects = built(tree, &indexed.documents)?;
        let mut declared = Vec::new();
        for (file, object) in of_kinds(&objects, &[KUSTOMIZATION.1, APPLICATION.1]) {
            let mut deployments = match type_of(object) {
                KUSTOMIZATION => {
                    let kustomization = Kustomization::read(object);
                    let source = source_of(&kustomization, file, &objects);
                    Vec::from_iter(source.map(|source| kustomization.deployment(&source)))
                }
                _ => Application::read(object).deployments(),
            };
            // Only the live applier shows this, because its parent often patches it in.
            for build in deployments
                .iter_mut()
                .flat_map(|deployment| &mut deployment.build)
            {
                build.decryption = model::applier_build::Decryption::Unknown;
            }
            declared.extend(
                deployments
                    .into_iter()
                    .map(|deployment| (file.clone(), deployment)),
            );
        }
        Ok(Arc::clone(indexed.declared.insert(declared.into())))
    }
}

impl Indexed {
    fn update(&mut self, tree: FileTree<'_>) -> Result<(), ReadError> {
        // A failed read leaves the index empty.
        let mut next = std::mem::take(self);
        for change in tree.files.changes_since(&next.files) {
            let documents = read_documents(tree, &change.path)?;
            let before = next.documents.remove(&change.path);
            if before.is_some()
                || !documents.is_empty()
                || FILE_NAMES.contains(&change.path.file_name())
            {
                next.declared = None;
            }
            if !documents.is_empty() {
                next.documents.insert(change.path, documents);
            }
        }

        *self = Self {
            files: tree.files.clone(),
            ..next
        };
        Ok(())
    }
}

fn read_documents(tree: FileTree<'_>, file: &RepoPath) -> Result<Vec<Value>, ReadError> {
    let name = file.file_name();
    if name.starts_with('.')
        || FILE_NAMES.contains(&name)
        || !matches!(name.rsplit_once('.'), Some((_, "yaml" | "yml")))
    {
        return Ok(Vec::new());
    }

    let text =
        read_text(tree, file)?.filter(|text| GROUPS.iter().any(|group| text.contains(group)));
    let mut documents = text
        .and_then(|text| yaml::values(&text).ok())
        .unwrap_or_default();
    documents.retain(|document| {
        let name = document["metadata"]["name"].as_str();
        is_known_group(type_of(document).0)
            && name.is_some_and(|name| !name.is_empty() && !name.contains("{{"))
    });
    Ok(documents)
}

fn is_known_group(group: &str) -> bool {
    GROUPS.iter().any(|end| group.ends_with(end))
}

fn of_kinds<'a>(
    documents: &'a Documents,
    kinds: &[&str],
) -> impl Iterator<Item = (&'a RepoPath, &'a Value)> {
    let all = documents
        .iter()
        .flat_map(|(file, documents)| documents.iter().map(move |document| (file, document)));
    all.filter(|(_, document)| kinds.contains(&type_of(document).1))
}

/// Replaces the documents of appliers with what each build makes of them, because clusters often share one as a base.
fn built(tree: FileTree<'_>, documents: &Documents) -> Result<Documents, ReadError> {
    let files = BTreeSet::from_iter(
        of_kinds(documents, &[KUSTOMIZATION.1, APPLICATION.1]).map(|(file, _)| file),
    );
    if files.is_empty() {
        return Ok(Documents::new());
    }

    let (mut objects, mut cache) = (documents.clone(), Cache::default());
    let graph = kustomize::graph_with(tree, &FolderPath::root(), &mut cache)?;
    for root in graph.roots(&FolderPath::root()) {
        if graph.may_change(root, |file| files.contains(file))
            && let Some(reader) = graph.get(root)
            && let Ok(render) = kustomize::build_with(tree, root, &mut cache)
        {
            for file in render.reads.files() {
                objects.remove(file);
            }
            let known = render
                .objects
                .iter()
                .filter(|object| is_known_group(&object.id.group));
            objects.insert(
                reader.path.clone(),
                known.map(|object| object.node.to_value()).collect(),
            );
        }
    }
    Ok(objects)
}

/// Finds the source of a Kustomization among the objects; `None` if it cannot be a Git repository.
fn source_of(
    kustomization: &Kustomization,
    file: &RepoPath,
    objects: &Documents,
) -> Option<FluxSource> {
    // Each cluster has its own object of a name, usually beside its Kustomizations.
    let closeness = |other: &RepoPath| {
        other
            .parts()
            .zip(file.parts())
            .take_while(|(one, other)| one == other)
            .count()
    };
    let (mut reference, mut artifact) = (kustomization.spec.source_ref.clone(), None);

    if reference.kind == "ExternalArtifact" {
        let generators = of_kinds(objects, &["ArtifactGenerator"])
            .map(|(file, object)| (file, ArtifactGenerator::read(object)));
        let named =
            generators.filter(|(_, generator)| generator.artifact(&reference.name).is_some());
        let (_, generator) = named.max_by_key(|(file, _)| closeness(file))?;
        let (generated, source) = generator.artifact(&reference.name)?;
        (reference, artifact) = (source, Some(generated.clone()));
    }

    let named = of_kinds(objects, &["GitRepository"])
        .filter(|(_, object)| object["metadata"]["name"] == reference.name);
    let repository = named
        .max_by_key(|(file, _)| closeness(file))
        .map(|(_, object)| GitRepository::read(object));
    (reference.kind == "GitRepository").then_some(FluxSource {
        repository,
        artifact,
    })
}

/// Returns the name of an applier without its namespace, which a document may leave to its own applier.
pub fn name_of(deployment: &Deployment) -> &str {
    use model::ApplierOwner::{ArgoCd, Flux, HelmRelease, Manager};
    match &deployment.owner {
        Flux { name, .. } | HelmRelease { name, .. } | Manager { name } => name,
        ArgoCd { instance } => instance.rsplit('_').next().unwrap_or(instance),
    }
}
