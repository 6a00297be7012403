//! Runs one build: gathers and generates objects, transforms them and finishes them in the same order as kustomize.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use model::{FolderPath, Location, RepoPath};

use super::field_spec::WrongShape;
use super::generate::{absorb, generate};
use super::graph::{Graph, Reader, Resource};
use super::issue::{BuildError, Feature, Issue, location};
use super::load::Loader;
use super::node::{Content, FileId, Node, Site, Supplier};
use super::object::{Id, Object, Origin};
use super::opaque::{Hidden, OpaqueKind, Unrendered};
use super::parse::{Behavior, FILE_NAMES, Var};
use super::read::Purpose;
use super::remote::Dependents;
use super::tables::{Conflict, Table, Tables};
use super::{names, references, vars};

/// Deeper nesting of bases is refused.
const MAX_DEPTH: usize = 100;
/// A component is built anew at each use, so nested ones could multiply without end.
const MAX_COMPONENT_USES: usize = 10_000;

/// Builds a folder from the kustomizations in a graph.
pub(crate) struct Builder<'b, 'a> {
    pub(super) loader: &'b mut Loader<'a>,
    graph: &'b Graph,
    root: &'b FolderPath,
    /// Number of entries that refer to each folder; results that are needed again are cached.
    uses: HashMap<&'b FolderPath, usize>,
    built: HashMap<FolderPath, Accumulated<'b>>,
    /// Sites of implicit nulls that kustomize turns into empty strings.
    empties: HashSet<Site>,
    /// How often a component was applied.
    applied: usize,
    pub(super) unrendered: Unrendered,
    /// Set if only some objects are built.
    pub(super) subset: Option<Subset<'b>>,
    /// Whether a step removed an object, or let it depend on more of another one than its name and namespace.
    pub(super) is_coupled: bool,
    pub(super) additions: Arc<crate::Additions>,
}

/// Limits a build to the objects of some files. Entries that match none of them are skipped, and so are generators.
#[derive(Clone, Copy)]
pub(super) struct Subset<'s> {
    pub(super) files: &'s HashSet<FileId>,
    /// The targets of references in the whole build.
    pub(super) targets: &'s Arc<references::Index>,
}

/// What a kustomization has gathered, and hands to the one that lists it.
#[derive(Clone, Default)]
pub(super) struct Accumulated<'b> {
    pub(super) objects: Vec<Object>,
    tables: Option<Arc<Tables>>,
    vars: Vec<(&'b Reader, &'b Var)>,
    /// The inputs whose objects are not rendered.
    pub(super) hidden: Vec<Hidden>,
}

/// The result of a build.
pub(crate) struct Built {
    pub(crate) objects: Vec<crate::Rendered>,
    pub(crate) tables: Arc<Tables>,
    pub(crate) unrendered: Unrendered,
    /// The targets of references; `None` unless that is all that an object needs to know of the others.
    pub(crate) targets: Option<Arc<references::Index>>,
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
            unrendered: Unrendered::default(),
            subset: None,
            is_coupled: false,
            additions: graph
                .get(root)
                .map(|reader| Arc::clone(&reader.additions))
                .unwrap_or_default(),
        }
    }

    /// Builds the root, then hashes names, follows references and substitutes vars.
    pub(crate) fn build(mut self) -> Result<Built, BuildError> {
        let root = self.root;
        let mut all = self.folder(root, 0, Accumulated::default())?;
        let tables = all.tables.take().unwrap_or_else(Tables::builtin);
        if let Some(reader) = self.graph.get(root) {
            self.apply_outer_naming(reader, &tables, &mut all)?;
        }
        for object in &mut all.objects {
            if object.needs_hash {
                fill(&mut object.node, &self.empties);
            }
            if !all.hidden.is_empty()
                && (object.needs_hash || object.previous.iter().any(|id| id.name != object.name()))
            {
                self.unrendered.expose(
                    "the name of an object that is renamed",
                    object.name().into(),
                );
            }
            if object.needs_hash {
                names::append_hash(object);
            }
        }
        let targets = match self.subset {
            Some(subset) => Arc::clone(subset.targets),
            None => Arc::new(references::Index::of(&all.objects, &tables)),
        };
        if let Err(unclear) = references::follow(&mut all.objects, &targets, &tables, &all.hidden) {
            return Err(self
                .misshapen(&all.objects[unclear.object], &unclear.problem)
                .into());
        }
        if self.subset.is_none() {
            references::note_referrers(&mut all.objects);
        }
        self.is_coupled |= !all.vars.is_empty()
            || !all.hidden.is_empty()
            || (self.subset.is_none() && self.unrendered.assumed > 0)
            || all.objects.iter().any(|object| is_local(&object.node));
        self.substitute(&mut all, &tables)?;
        let mut objects = all.objects;
        if self.unrendered.remote_base().is_some() {
            self.unrendered.dependents = Dependents::of(&mut objects, tables.get(Table::Vars));
        }
        objects.retain(|object| !is_local(&object.node));
        for object in objects.iter_mut().filter(|_| !self.empties.is_empty()) {
            fill(&mut object.node, &self.empties);
        }
        objects
            .iter_mut()
            .for_each(|object| finish(&mut object.node));
        Ok(Built {
            objects: objects
                .into_iter()
                .map(|object| crate::Rendered::new(object, &self.additions))
                .collect(),
            tables,
            unrendered: self.unrendered,
            targets: (!self.is_coupled).then_some(targets),
        })
    }

    fn substitute(&mut self, all: &mut Accumulated<'_>, tables: &Tables) -> Result<(), BuildError> {
        let mut values = vars::Values::new();
        for (reader, var) in &all.vars {
            let site = Site {
                file: reader.file,
                at: var.name.at,
            };
            let value = vars::value(&all.objects, var, site)
                .map_err(|problem| bad_var(reader, var, problem))?;
            match (&value, all.hidden.is_empty()) {
                (None, true) => return Err(bad_var(reader, var, "it matches no object")),
                (None, false) => self.unrendered.assumed += 1,
                (Some(value), false) => self
                    .unrendered
                    .expose("the source of a var", value.to_value()),
                (Some(_), true) => {}
            }
            if values
                .insert(var.name.value.clone(), (site, value))
                .is_some()
            {
                return Err(bad_var(reader, var, "the build defines it twice"));
            }
        }
        if values.is_empty() {
            return Ok(());
        }
        self.each(&mut all.objects, |object| {
            vars::substitute(object, tables.get(Table::Vars), &values)
        })
    }

    /// Builds a folder. A component starts from `all`, what its parent has gathered so far.
    fn folder(
        &mut self,
        folder: &FolderPath,
        depth: usize,
        mut all: Accumulated<'b>,
    ) -> Result<Accumulated<'b>, BuildError> {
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
        if let Some(built) = self.built.get(folder) {
            return Ok(built.clone());
        }
        self.gather(reader, depth, &mut all)?;
        let own = Tables::configured(&reader.configurations);
        let tables = own.and_then(|own| Tables::accumulate(all.tables.take(), own));
        all.tables = Some(tables.map_err(|it| conflict(reader, it))?);
        self.note_opaque(reader, &mut all)?;
        self.generate(reader, &mut all)?;
        for patch in &reader.patches {
            self.empties.extend(&patch.manifests.empties);
        }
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
            all = self.folder(&component.value, depth + 1, all)?;
        }
        let tables = all.tables.clone().unwrap_or_else(Tables::builtin);
        self.transform(reader, &tables, &mut all)?;
        self.loader.check()?;
        for var in &reader.kustomization.vars {
            vars::bind(&mut all.objects, var).map_err(|problem| bad_var(reader, var, problem))?;
            all.vars.push((reader, var));
        }
        if self.uses.get(folder).is_some_and(|uses| *uses > 1) {
            self.built.insert(folder.clone(), all.clone());
        }
        Ok(all)
    }

    /// Adds what the entries of `resources:` yield.
    fn gather(
        &mut self,
        reader: &Reader,
        depth: usize,
        all: &mut Accumulated<'b>,
    ) -> Result<(), BuildError> {
        let mut ids: HashSet<Id> = all.objects.iter().map(Object::id).collect();
        for resource in &reader.resources {
            let objects = match &resource.value {
                Resource::File(path) => self.file(path)?,
                Resource::Folder(folder) if self.graph.is_component(folder) => {
                    return Err(wrong_list(reader, resource.line, "resources", "components"));
                }
                Resource::Folder(folder) => {
                    let base = self.folder(folder, depth + 1, Accumulated::default())?;
                    if let Some(tables) = base.tables {
                        let tables = Tables::accumulate(all.tables.take(), tables);
                        all.tables = Some(tables.map_err(|it| conflict(reader, it))?);
                    }
                    all.vars.extend(base.vars);
                    all.hidden.extend(base.hidden);
                    base.objects
                }
            };
            for object in objects {
                if !ids.insert(object.id()) {
                    return Err(clash(reader, ("resources", resource.line), &object));
                }
                all.objects.push(object);
            }
        }
        Ok(())
    }

    fn note_opaque(
        &mut self,
        reader: &Reader,
        all: &mut Accumulated<'_>,
    ) -> Result<(), BuildError> {
        for input in &reader.opaque {
            all.hidden.push(Hidden {
                may_be_hashed: matches!(input.kind, OpaqueKind::Plugin | OpaqueKind::RemoteBase),
                ..Hidden::default()
            });
            self.unrendered.inputs.push(input.clone());
        }
        for file in &reader.mentioned {
            if let Resource::File(path) = file
                && let Some(bytes) = self.loader.bytes(path)?
            {
                let text = String::from_utf8_lossy(&bytes);
                self.unrendered
                    .expose("the values file of a chart", text.into());
            }
        }
        Ok(())
    }

    /// Adds the generated objects, or merges them into those of their names.
    fn generate(&mut self, reader: &Reader, all: &mut Accumulated<'_>) -> Result<(), BuildError> {
        if self.subset.is_some() {
            return Ok(());
        }
        let generated = generate(reader, self.loader)?;
        if generated.is_empty() {
            return Ok(());
        }
        let mut known: HashMap<Id, Vec<usize>> = HashMap::new();
        for (at, object) in all.objects.iter().enumerate() {
            let ids: HashSet<Id> = object
                .previous
                .iter()
                .cloned()
                .chain([object.id()])
                .collect();
            ids.into_iter()
                .for_each(|id| known.entry(id).or_default().push(at));
        }
        for (index, (object, behavior)) in generated.into_iter().enumerate() {
            let (list, _) = reader.kustomization.generator_list(index);
            let named = known.entry(object.id()).or_default();
            match (&named[..], behavior) {
                ([], Behavior::Create) => {
                    named.push(all.objects.len());
                    all.objects.push(object);
                }
                (_, Behavior::Create) => return Err(clash(reader, (list, object.line), &object)),
                ([at], _) => absorb(&mut all.objects[*at], object, behavior, self.loader),
                ([], _) if !all.hidden.is_empty() => self.unrendered.assumed += 1,
                _ => {
                    let at = location(&reader.path, object.line, Some(list.to_owned()));
                    let message = format!(
                        "the entry for {} does not match exactly one object to merge or replace",
                        object.title()
                    );
                    let remedy =
                        "give it the name and namespace of that object, or remove behavior";
                    return Err(Issue::of_author(Feature::RenderFailed, at, message, remedy).into());
                }
            }
        }
        Ok(())
    }

    fn file(&mut self, path: &RepoPath) -> Result<Vec<Object>, BuildError> {
        let file = self.loader.id(path);
        if self.subset.is_some_and(|it| !it.files.contains(&file)) {
            return Ok(Vec::new());
        }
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

    /// Applies a transformer to every object.
    pub(super) fn each(
        &self,
        objects: &mut [Object],
        mut change: impl FnMut(&mut Object) -> Result<(), WrongShape>,
    ) -> Result<(), BuildError> {
        for object in objects {
            change(object).map_err(|problem| self.misshapen(object, &problem))?;
        }
        Ok(())
    }

    pub(super) fn misshapen(&self, object: &Object, problem: &WrongShape) -> Issue {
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
}

/// Reports a second object with one id.
pub(super) fn clash(reader: &Reader, (field, line): (&str, u32), object: &Object) -> BuildError {
    let at = location(&reader.path, line, Some(field.to_owned()));
    let message = format!("duplicate object {}", object.title());
    let remedy = "keep one of the two, or give them different names or namespaces";
    Issue::of_author(Feature::RenderFailed, at, message, remedy).into()
}

/// Reports field specs that kustomize cannot merge.
pub(super) fn conflict(reader: &Reader, Conflict(path): Conflict) -> BuildError {
    let message = format!("two field specs for {path} disagree on create");
    Issue::of_author(
        Feature::RenderFailed,
        location(&reader.path, 1, None),
        message,
        "make them agree",
    )
    .into()
}

fn bad_var(reader: &Reader, var: &Var, problem: &str) -> BuildError {
    let at = location(&reader.path, var.name.line, Some("vars".to_owned()));
    let message = format!("the var {:?} cannot be resolved: {problem}", var.name.value);
    Issue::of_author(Feature::RenderFailed, at, message, "correct the entry").into()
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
pub const TAKEN_OUT: [&str; 5] = [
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
