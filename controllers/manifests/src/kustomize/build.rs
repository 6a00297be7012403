//! Runs one build: reads, generates, patches and transforms objects in the same order as kustomize.

use std::collections::{HashMap, HashSet};

use model::{FolderPath, Location, RepoPath};

use super::field_spec::WrongShape;
use super::generate::generate;
use super::graph::{Graph, Reader, Resource};
use super::issue::{BuildError, Feature, Issue, location};
use super::labels::{Reach, label};
use super::load::Loader;
use super::node::{Content, Node, Site, Supplier};
use super::object::{Id, Object, Origin};
use super::parse::{FILE_NAMES, Kustomization};
use super::patches::{apply_operations, patch};
use super::read::Purpose;
use super::{annotations, images, namespace, references, referrers, replicas};

/// Deeper nesting of bases is refused.
const MAX_DEPTH: usize = 100;
/// A component is built anew at each use, so nested ones could multiply without end.
const MAX_COMPONENT_USES: usize = 10_000;

/// Builds a folder from the kustomizations in a graph.
pub(crate) struct Builder<'b, 'a> {
    loader: &'b mut Loader<'a>,
    graph: &'b Graph,
    root: &'b FolderPath,
    /// Number of entries that refer to each folder; results that are needed again are cached.
    uses: HashMap<&'b FolderPath, usize>,
    built: HashMap<FolderPath, Vec<Object>>,
    /// Sites of implicit nulls that kustomize turns into empty strings.
    empties: HashSet<Site>,
    /// How often a component was applied.
    applied: usize,
}

impl<'b, 'a> Builder<'b, 'a> {
    pub(crate) fn new(loader: &'b mut Loader<'a>, graph: &'b Graph, root: &'b FolderPath) -> Self {
        let mut uses = HashMap::new();
        for folder in graph.folders() {
            let resources = graph
                .get(folder)
                .map_or(&[][..], |reader| &reader.resources);
            for resource in resources {
                if let Resource::Folder(folder) = &resource.value {
                    *uses.entry(folder).or_default() += 1;
                }
            }
        }
        Self {
            loader,
            graph,
            root,
            uses,
            built: HashMap::new(),
            empties: HashSet::new(),
            applied: 0,
        }
    }

    /// Builds the root.
    pub(crate) fn build(mut self) -> Result<Vec<Object>, BuildError> {
        let root = self.root;
        let mut objects = self.folder(root, 0, Vec::new())?;
        self.each(&mut objects, referrers::check)?;
        if let Err(unclear) = references::follow(&mut objects) {
            let object = &objects[unclear.object];
            return Err(self.misshapen(object, &unclear.problem).into());
        }
        objects.retain(|object| !is_local(&object.node));
        for object in &mut objects {
            finish(&mut object.node);
            if !self.empties.is_empty() {
                fill(&mut object.node, &self.empties);
            }
        }
        Ok(objects)
    }

    /// Builds a folder. A component starts from `inherited`, the objects that its parent has gathered so far.
    fn folder(
        &mut self,
        folder: &FolderPath,
        depth: usize,
        inherited: Vec<Object>,
    ) -> Result<Vec<Object>, BuildError> {
        let graph = self.graph;
        let Some(reader) = graph.get(folder) else {
            return Err(missing(folder).into());
        };
        if depth > MAX_DEPTH {
            let at = location(&reader.path, 1, None);
            let message = format!("bases are nested more than {MAX_DEPTH} levels deep");
            let remedy = "nest fewer bases";
            return Err(Issue::of_author(Feature::RenderFailed, at, message, remedy).into());
        }
        if let Some(objects) = self.built.get(folder) {
            return Ok(objects.clone());
        }
        let mut gathered = Gathered {
            ids: inherited.iter().map(Object::id).collect(),
            objects: inherited,
        };
        for resource in &reader.resources {
            let objects = match &resource.value {
                Resource::File(path) => self.file(path)?,
                Resource::Folder(folder) if graph.is_component(folder) => {
                    return Err(wrong_list(reader, resource.line, "resources", "components"));
                }
                Resource::Folder(folder) => self.folder(folder, depth + 1, Vec::new())?,
            };
            for object in objects {
                let clash = gathered.add(object);
                clash
                    .map_err(|object| self.clash(reader, ("resources", resource.line), &object))?;
            }
        }
        for object in generate(reader, self.loader)? {
            if gathered.ever_knew(&object.id()) {
                return Err(self.clash(reader, ("configMapGenerator", object.line), &object));
            }
            let clash = gathered.add(object);
            let field = "configMapGenerator";
            clash.map_err(|object| self.clash(reader, (field, object.line), &object))?;
        }
        for patch in &reader.patches {
            self.empties.extend(&patch.manifests.empties);
        }
        let mut objects = gathered.objects;
        for component in &reader.components {
            if !graph.is_component(&component.value) {
                return Err(wrong_list(
                    reader,
                    component.line,
                    "components",
                    "resources",
                ));
            }
            self.applied += 1;
            if self.applied > MAX_COMPONENT_USES {
                let at = location(&reader.path, component.line, Some("components".to_owned()));
                let message =
                    format!("the build applies components more than {MAX_COMPONENT_USES} times");
                return Err(Issue::of_author(
                    Feature::RenderFailed,
                    at,
                    message,
                    "nest fewer components",
                )
                .into());
            }
            objects = self.folder(&component.value, depth + 1, objects)?;
        }
        let mut objects = patch(objects, &reader.patches, self.loader)?;
        self.loader.check()?;
        self.transform(reader, &mut objects)?;
        if self.uses.get(folder).is_some_and(|uses| *uses > 1) {
            self.built.insert(folder.clone(), objects.clone());
        }
        Ok(objects)
    }

    fn file(&mut self, path: &RepoPath) -> Result<Vec<Object>, BuildError> {
        let file = self.loader.id(path);
        let manifests = self.loader.manifests(path, Purpose::Objects)??;
        self.empties.extend(&manifests.empties);
        let objects = manifests.list.iter().map(|manifest| {
            let origin = Origin {
                file,
                index: manifest.document,
                item: manifest.item,
                generated: false,
            };
            Object::new(manifest.node.clone(), origin, manifest.line)
        });
        Ok(objects.collect())
    }

    fn transform(&self, reader: &Reader, objects: &mut [Object]) -> Result<(), BuildError> {
        let kustomization = &reader.kustomization;
        let file = reader.file;
        if let Some(target) = &kustomization.namespace {
            let supplier = Supplier::Namespace(Site {
                file,
                at: target.at,
            });
            self.each(objects, |object| {
                namespace::relocate(object, &target.value, &supplier)
            })?;
            let mut ids = HashSet::with_capacity(objects.len());
            if let Some(object) = objects.iter().find(|object| !ids.insert(object.id())) {
                return Err(self.clash(reader, ("namespace", target.line), object));
            }
        }
        self.each(objects, |object| relabel(object, kustomization, reader))?;
        for patch in reader.patches.iter().filter(|patch| patch.is_late()) {
            apply_operations(objects.iter_mut(), patch)?;
        }
        for entry in &kustomization.replicas {
            let mut found = false;
            for object in objects
                .iter_mut()
                .filter(|object| replicas::is_for(entry, object))
            {
                found = true;
                let scaled = replicas::scale(object, entry, file);
                scaled.map_err(|problem| self.misshapen(object, &problem))?;
            }
            if !found {
                let at = location(&reader.path, entry.name.line, Some("replicas".to_owned()));
                let message = format!("the entry {:?} matches no workload", entry.name.value);
                let remedy = "correct the name, or remove the entry";
                return Err(Issue::of_author(Feature::RenderFailed, at, message, remedy).into());
            }
        }
        self.each(objects, |object| {
            images::rename(object, &kustomization.images, file)
        })
    }

    /// Applies a transformer to every object.
    fn each(
        &self,
        objects: &mut [Object],
        mut change: impl FnMut(&mut Object) -> Result<(), WrongShape>,
    ) -> Result<(), BuildError> {
        for object in objects {
            change(object).map_err(|problem| self.misshapen(object, &problem))?;
        }
        Ok(())
    }

    fn misshapen(&self, object: &Object, problem: &WrongShape) -> Issue {
        let path = self.loader.path(object.origin.file);
        let at = Location {
            path: path.cloned().unwrap_or_else(|| fallback(self.root)),
            line: Some(object.line),
            field: Some(problem.field.clone()),
        };
        let message = format!(
            "{}: {} is not {}",
            object.title(),
            problem.field,
            problem.wanted
        );
        Issue::of_author(Feature::RenderFailed, at, message, "correct the field")
    }

    fn clash(&self, reader: &Reader, (field, line): (&str, u32), object: &Object) -> BuildError {
        let at = location(&reader.path, line, Some(field.to_owned()));
        let message = format!("duplicate object {}", object.title());
        let remedy = "keep one of the two, or give them different names or namespaces";
        Issue::of_author(Feature::RenderFailed, at, message, remedy).into()
    }
}

fn relabel(
    object: &mut Object,
    kustomization: &Kustomization,
    reader: &Reader,
) -> Result<(), WrongShape> {
    let file = reader.file;
    for entry in &kustomization.labels {
        let reach = match (entry.include_selectors, entry.include_templates) {
            (true, _) => Reach::Selectors,
            (false, true) => Reach::Templates,
            (false, false) => Reach::Metadata,
        };
        label(object, &entry.pairs, reach, file)?;
    }
    label(object, &kustomization.common_labels, Reach::Selectors, file)?;
    annotations::annotate(object, &kustomization.common_annotations, file)
}

/// The objects accumulated so far, with unique ids.
struct Gathered {
    objects: Vec<Object>,
    ids: HashSet<Id>,
}

impl Gathered {
    /// Whether an object has or had this id.
    fn ever_knew(&self, id: &Id) -> bool {
        let mut objects = self.objects.iter();
        self.ids.contains(id) || objects.any(|object| object.previous.contains(id))
    }

    /// Adds an object, or returns it if its id is already in use.
    fn add(&mut self, object: Object) -> Result<(), Box<Object>> {
        if self.ids.insert(object.id()) {
            self.objects.push(object);
            Ok(())
        } else {
            Err(Box::new(object))
        }
    }
}

/// Returns the default path of a folder's kustomization file.
pub(crate) fn fallback(folder: &FolderPath) -> RepoPath {
    folder
        .join(FILE_NAMES[0])
        .expect("because the name of a file can follow every folder")
}

/// Reports a component that is listed as a resource, or the reverse.
fn wrong_list(reader: &Reader, line: u32, listed: &str, right: &str) -> BuildError {
    let at = location(&reader.path, line, Some(listed.to_owned()));
    let message = format!("the kind of this kustomization cannot be listed under {listed}");
    Issue::of_author(
        Feature::RenderFailed,
        at,
        message,
        format!("list it under {right}"),
    )
    .into()
}

fn missing(folder: &FolderPath) -> Issue {
    let at = location(&fallback(folder), 1, None);
    let message = format!("the folder {} has no kustomization", folder.as_str());
    Issue::of_author(Feature::RenderFailed, at, message, "add one")
}

const LOCAL: &str = "config.kubernetes.io/local-config";

/// Annotations that kustomize strips from its output.
pub(crate) const TAKEN_OUT: [&str; 5] = [
    "alpha.config.kubernetes.io/transformations",
    "config.k8s.io/id",
    "config.kubernetes.io/index",
    "config.kubernetes.io/origin",
    "config.kubernetes.io/path",
];

/// Whether an object is local configuration, which kustomize omits from its output.
fn is_local(node: &Node) -> bool {
    let annotations = node.get("metadata").and_then(|it| it.get("annotations"));
    let local = annotations.and_then(|annotations| annotations.get(LOCAL));
    local.is_some_and(|local| local.as_str() != Some("false"))
}

/// Normalizes annotations as kustomize does at the end: values become strings, and an empty mapping is dropped.
fn finish(node: &mut Node) {
    let Some(metadata) = node.get_mut("metadata").and_then(Node::fields_mut) else {
        return;
    };
    let Some(annotations) = metadata.get_mut("annotations") else {
        return;
    };
    match annotations.fields_mut() {
        Some(annotations) => {
            TAKEN_OUT.iter().for_each(|key| {
                annotations.remove(*key);
            });
            annotations.values_mut().for_each(as_text);
            if annotations.is_empty() {
                metadata.remove("annotations");
            }
        }
        None => {
            metadata.remove("annotations");
        }
    }
}

/// Replaces the nulls at the given sites with empty strings.
fn fill(node: &mut Node, empties: &HashSet<Site>) {
    match &mut node.content {
        Content::Scalar(value) => {
            let (Supplier::Document(site) | Supplier::Patch(site)) = &node.supplier else {
                return;
            };
            if value.is_null() && empties.contains(site) {
                *value = "".into();
            }
        }
        Content::Sequence(items) => items.iter_mut().for_each(|item| fill(item, empties)),
        Content::Mapping(fields) => fields.values_mut().for_each(|value| fill(value, empties)),
    }
}

fn as_text(node: &mut Node) {
    let text = match &node.content {
        Content::Scalar(serde_json::Value::String(_)) => return,
        Content::Scalar(serde_json::Value::Null) | Content::Sequence(_) | Content::Mapping(_) => {
            String::new()
        }
        Content::Scalar(value) => value.to_string(),
    };
    node.content = Content::Scalar(text.into());
}
