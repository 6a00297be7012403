//! The planner's queries on an accepted folder.

use std::collections::BTreeMap;

use model::{Files, FolderPath, Location, RepoPath, ResourceId};

use super::builds::{Build, Made, join};
use super::document::{Claim, Document, Join};
use super::index::{AcceptedFolder, RULES, Shadow};
use super::role::Part;
use crate::PruneMode;
use crate::plan::FolderFacts;
use kustomize::fidelity::has_variable;
use kustomize::register::governing;
use kustomize::{Graph, Render, Rendered, file_in};

/// The identity of a document or rendered object, with tokens that the applier substitutes.
pub(crate) struct NameTemplate<'a> {
    pub(crate) group: &'a str,
    pub(crate) kind: &'a str,
    pub(crate) namespace: Option<&'a str>,
    pub(crate) name: &'a str,
    pub(crate) path: &'a RepoPath,
}

impl<'a> AcceptedFolder<'a> {
    /// Whether a file holds a sensitive object or an encrypted document.
    pub fn holds_secret(&self, path: &RepoPath) -> bool {
        self.0.holds_secret(path)
    }

    /// Returns the document of an object, where it has one in the folder.
    pub fn find(&self, id: &ResourceId) -> Option<&'a Document> {
        let made = self.0.builds.made(id);
        if made.is_empty() {
            let claimants = self.0.claimants(&Claim::Object(id.clone()));
            return claimants.first().map(|place| self.0.at(place));
        }
        made.iter()
            .find_map(|made| self.0.document(&self.0.place(made)?))
    }

    /// Returns whether `prune.mode: Created` keeps an object's document after its deletion.
    pub fn is_kept_as_unmarked(&self, prune: PruneMode, id: &ResourceId) -> bool {
        let mark = || self.find(id)?.removal_mark_of(id);
        prune == PruneMode::Created && self.contains(id) && mark().is_none()
    }

    /// Finds a document that may be this object's, but whose namespace the applier decides. Returns its location and
    /// whether the namespace is missing, as opposed to a placeholder.
    pub(crate) fn unresolved(&self, id: &ResourceId, kind: &str) -> Option<(Location, bool)> {
        id.namespace.as_ref()?;
        let is_type = |group: &str, of: &str| group == &*id.type_id.group && of == kind;
        let at = |path: &RepoPath, line| Location {
            path: path.clone(),
            line,
            field: None,
        };
        let places = self
            .0
            .unresolved
            .get(id.name.as_str())
            .into_iter()
            .flatten();
        let places = places.filter(|place| !self.0.is_undeployed(&place.0));
        let mut documents = places.map(|place| self.0.at(place));
        if let Some(document) = documents.find(|it| is_type(it.group(), it.kind())) {
            return Some((
                at(&document.path, Some(document.name_line)),
                !document.has_namespace(),
            ));
        }
        self.0
            .builds
            .unresolved(id.name.as_str())
            .iter()
            .find_map(|made| {
                let (render, object) = self.object(made)?;
                let path = render
                    .source(object)
                    .filter(|_| is_type(&object.id.group, &object.id.kind))?;
                let document = self.0.place(made).and_then(|place| self.0.document(&place));
                Some((
                    at(path, document.map(|it| it.name_line)),
                    object.namespace().is_none(),
                ))
            })
    }

    /// Returns two documents of an object that is defined in several unlisted files and rendered by no build.
    pub(crate) fn duplicate(&self, id: &ResourceId) -> Option<(&'a Document, &'a Document)> {
        if self.0.disputed.is_empty() || !self.made(id).is_empty() {
            return None;
        }
        let claimants = self.0.claimants(&Claim::Object(id.clone()));
        let mut documents = claimants.into_iter().map(|place| self.0.at(place));
        documents.next().zip(documents.next())
    }

    /// Returns the nested builds that cannot be rendered.
    pub(crate) fn closed_builds(&self) -> &'a [FolderPath] {
        self.0.builds.closed()
    }

    /// Finds a document with the kind and name of an object among those that only such builds read.
    pub(crate) fn in_closed_build(&self, id: &ResourceId) -> Option<&'a Document> {
        let graph = self.graph();
        let folders = self
            .closed_builds()
            .iter()
            .flat_map(|root| graph.reached_from(root));
        let files = folders
            .filter_map(|folder| graph.get(folder))
            .flat_map(|reader| reader.files());
        let mut documents = files.filter_map(|path| self.documents_of(path)).flatten();
        documents.find(|document| {
            let known = self
                .0
                .joining
                .catalog
                .find(document.group(), document.kind());
            document.join == Join::NoObject
                && **document.name() == *id.name.as_str()
                && known.is_some_and(|known| known.type_id == id.type_id)
        })
    }

    /// Whether a file holds an object with `generateName`.
    pub(crate) fn holds_unnamed(&self, path: &RepoPath) -> bool {
        self.0.holds_unnamed(path)
    }

    /// Returns a kustomization outside of the folder that reads a file of a plain directory as a patch or transformer.
    pub(crate) fn outside_reader(&self, path: &RepoPath) -> Option<&'a RepoPath> {
        let reader = self.0.builds.inputs.reader(path, &self.0.path);
        reader.filter(|_| self.0.builds.part(path) == Part::Alone)
    }

    /// Whether a generator reads the bytes of a file.
    pub(crate) fn is_generator_input(&self, path: &RepoPath) -> bool {
        let graph = self.graph();
        let readers = graph.folders().filter_map(|folder| graph.get(folder));
        let mut generators = readers.flat_map(|reader| &reader.generators);
        generators.any(|it| it.files.contains(path) || it.envs.contains(path))
    }

    /// Returns the builds that render an object.
    pub(crate) fn made(&self, id: &ResourceId) -> &'a [Made] {
        self.0.builds.made(id)
    }

    /// Returns the rendered objects of which an object is a generation, this one or one with another content hash.
    pub(crate) fn family(&self, id: &ResourceId) -> &'a [ResourceId] {
        let family = self.0.builds.family(id);
        let is_another = |family: &&[ResourceId]| {
            !family.contains(id) && (!self.made(id).is_empty() || self.find(id).is_some())
        };
        Some(family)
            .filter(|family| !family.is_empty() && !is_another(family))
            .unwrap_or_default()
    }

    /// Whether any rendered object has a content hash.
    pub(crate) fn has_families(&self) -> bool {
        self.0.builds.has_families()
    }

    /// Returns the build that would read a new file, if there is exactly one.
    pub(crate) fn only_build_of(&self, path: &RepoPath) -> Option<&'a FolderPath> {
        let graph = self.graph();
        let listing = governing(graph, path, &self.0.path)?.path.parent();
        let roots = self.builds().keys();
        let mut reading = roots.filter(|root| graph.reached_from(root).contains(&&listing));
        reading.next().filter(|_| reading.next().is_none())
    }

    /// Returns the documents and rendered objects that have a token in their name or namespace.
    pub(crate) fn templates(&self) -> Vec<NameTemplate<'a>> {
        let documents = self.0.documents().map(|document| NameTemplate {
            group: document.group(),
            kind: document.kind(),
            namespace: document.namespace(),
            name: document.name(),
            path: &document.path,
        });
        let built = self.0.renders().flat_map(|(_, render)| {
            render.objects.iter().filter_map(|object| {
                Some(NameTemplate {
                    group: &object.id.group,
                    kind: &object.id.kind,
                    namespace: object.namespace(),
                    name: &object.id.name,
                    path: render.source(object)?,
                })
            })
        });
        let documents = documents.filter(|it| self.0.builds.part(it.path) == Part::Alone);
        let all = documents.chain(built);
        all.filter(|it| has_variable(it.name) || it.namespace.is_some_and(has_variable))
            .collect()
    }

    /// Returns the builds by the folder of their kustomization.
    pub(crate) fn builds(&self) -> &'a BTreeMap<FolderPath, Build> {
        self.0.builds.all()
    }

    /// Returns the tree that the builds are rendered from.
    pub(crate) fn built_files(&self) -> &'a model::Files {
        &self.0.builds.files
    }

    /// Returns the dependency graph of the kustomizations.
    pub fn graph(&self) -> &'a Graph {
        self.0.builds.graph()
    }

    /// Returns the kustomization of a folder.
    pub(crate) fn kustomization_of(&self, root: &FolderPath) -> RepoPath {
        let reader = self.graph().get(root);
        reader.map_or_else(|| file_in(root), |reader| reader.path.clone())
    }

    /// Returns an object of a build, with the build.
    pub(crate) fn object(&self, made: &Made) -> Option<(&'a Render, &'a Rendered)> {
        let render = &*self.0.builds.all().get(&made.root)?.render;
        Some((render, render.objects.get(made.at)?))
    }

    /// Returns the identity of a rendered object, if it is known.
    pub(crate) fn identify(&self, object: &Rendered) -> Option<ResourceId> {
        match join(object, &self.0.joining) {
            Join::Object(id) => Some(id),
            Join::UnknownKind | Join::NoNamespace | Join::NoObject => None,
        }
    }

    /// Returns the identity of an object that neither a document nor a build of the folder gives.
    pub(crate) fn identify_value(&self, object: &serde_json::Value) -> Option<ResourceId> {
        let ((group, kind), metadata) = (deployed::spec::type_of(object), &object["metadata"]);
        let (namespace, name) = (
            metadata["namespace"].as_str().map(Into::into),
            metadata["name"].as_str()?,
        );
        match self.0.joining.find(group, kind, namespace, &name.into()) {
            (Join::Object(id), _) if !self.contains(&id) && !has_variable(name) => Some(id),
            _ => None,
        }
    }

    /// Returns the files that hold documents.
    pub(crate) fn managed(&self) -> impl Iterator<Item = &RepoPath> {
        let files = self.0.scanned.iter();
        let files = files.filter(|(_, file)| {
            file.part != Part::Input && !(file.documents.is_empty() && file.unnamed.is_empty())
        });
        files.map(|(path, _)| path)
    }

    /// Returns the documents of a file, or `None` if it is not one of the folder's manifests.
    pub fn documents_of(&self, path: &RepoPath) -> Option<&'a [Document]> {
        let file = self.0.scanned.get(path)?;
        let is_managed = file.managed && file.part != Part::Input;
        is_managed.then_some(&file.documents)
    }

    /// Whether the object has a document or is built.
    pub fn contains(&self, id: &ResourceId) -> bool {
        self.find(id).is_some() || !self.made(id).is_empty()
    }

    /// Returns the objects that the folder has, in no particular order.
    pub fn objects(&self) -> impl Iterator<Item = &ResourceId> {
        let alone = self.0.claims.keys().filter_map(|claim| match claim {
            Claim::Object(id) => Some(id),
            Claim::Written { .. } => None,
        });
        alone.chain(self.0.builds.objects().map(|(id, _)| id))
    }

    /// Returns the entries that the folder was read from.
    pub fn files(&self) -> &Files {
        &self.0.files
    }

    /// Whether the folder's ignore rules hide a file.
    pub fn ignores(&self, path: &RepoPath) -> bool {
        self.shadow(path).is_some()
    }

    /// Returns the ignore pattern that matches a path, if any.
    pub(crate) fn shadow(&self, path: &RepoPath) -> Option<Shadow> {
        let below = self.0.path.strip(path)?;
        let hidden = self.0.rules.hidden_by(below, false)?;
        Some(Shadow {
            pattern: hidden.pattern.to_owned(),
            line: hidden.line,
            rules: self
                .0
                .path
                .join(RULES)
                .map_or_else(|_| RULES.to_owned(), |path| path.to_string()),
        })
    }

    /// Whether the folder holds no file at all, or does not exist.
    pub fn is_empty(&self) -> bool {
        self.0.scanned.is_empty()
    }

    /// Returns the folder's document and file counts.
    pub fn facts(&self) -> &FolderFacts {
        &self.0.facts
    }
}
