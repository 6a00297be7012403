//! Reads the objects that describe releases: as the folder builds them, as they are written elsewhere, and live.

use std::cell::OnceCell;
use std::sync::Arc;

use deployed::spec::argocd::APPLICATION;
use deployed::spec::flux_helm::HELM_RELEASE;
use deployed::spec::{ObjectRef, Read, type_of};
use deployed::{Index, OwnSources};
use kustomize::node::{Node, Supplier};
use kustomize::{FILE_NAMES, Home, Rendered};
use manifests::Folder;
use manifests::folder::helm::resolve;
use model::{Content, FileEntry, FileTree, Files, FolderPath, ReadError, RepoPath};
use serde_json::Value;
use yaml::Step;
use yaml::position::Position;

use super::{Release, Routed, Settings, argocd, flux, text};

pub(super) use deployed::read_text as read;

const KINDS: [&str; 6] = [
    "GitRepository",
    "HelmRelease",
    "Application",
    "HelmRepository",
    "OCIRepository",
    "HelmChart",
];

#[derive(Clone)]
pub(super) struct Object {
    pub(super) value: Value,
    /// The file of its document or generator. A live object has none.
    pub(super) file: Option<RepoPath>,
    /// The build that makes it.
    pub(super) root: Option<FolderPath>,
    /// The files that may supply its fields.
    pub(super) inputs: Arc<[RepoPath]>,
    /// The files that do, beginning with `file`.
    pub(super) suppliers: Vec<RepoPath>,
    /// Its content with the supplier of each value, as an index into these files, if a build makes it.
    traced: Option<(Rendered, Arc<[RepoPath]>)>,
    /// Its name at each stage of its build.
    pub(super) names: Vec<String>,
    /// Its namespace at each stage.
    namespaces: Vec<String>,
    /// Whether it is an object of the folder, which the planner can edit.
    pub(super) is_own: bool,
    /// Set if a parent gives or changes it.
    pub(super) routed: Option<Arc<Routed>>,
    /// With a route, what the folder alone makes of it.
    pub(super) in_files: Option<Value>,
}

impl Object {
    pub(super) fn new(value: Value, file: Option<&RepoPath>, is_own: bool) -> Arc<Self> {
        Arc::new(Self {
            names: vec![text(&value["metadata"]["name"]).to_owned()],
            namespaces: vec![text(&value["metadata"]["namespace"]).to_owned()],
            root: None,
            inputs: file.into_iter().cloned().collect(),
            suppliers: file.into_iter().cloned().collect(),
            traced: None,
            file: file.cloned(),
            value,
            is_own,
            routed: None,
            in_files: None,
        })
    }

    pub(super) fn name(&self) -> &str {
        text(&self.value["metadata"]["name"])
    }

    pub(super) fn namespace(&self) -> &str {
        text(&self.value["metadata"]["namespace"])
    }

    /// Whether a document or a patch is about this object.
    pub(super) fn is_described_by(&self, document: &Value) -> bool {
        let [name, namespace] = ["name", "namespace"].map(|key| text(&document["metadata"][key]));
        document["kind"] == self.value["kind"]
            && self.names.iter().any(|own| own == name)
            && (namespace.is_empty() || self.namespaces.iter().any(|own| own == namespace))
    }

    /// Returns the file that has the text of a field.
    pub(super) fn supplier_of(&self, path: &[Step]) -> Option<&RepoPath> {
        let traced = self.traced.as_ref().and_then(|(rendered, files)| {
            let node = path
                .iter()
                .try_fold(&rendered.node, |node, step| match step {
                    Step::Key(key) => node.get(key),
                    Step::Item(at) => node.items()?.get(*at),
                })?;
            file_of(node, files)
        });
        traced.or(self.file.as_ref())
    }

    pub(super) fn is(&self, kind: &str, namespace: &str, name: &str) -> bool {
        self.value["kind"] == kind
            && self.name() == name
            && (namespace.is_empty() || ["", namespace].contains(&self.namespace()))
    }
}

pub(super) struct Repository<'a> {
    index: Index,
    pub(super) sources: Arc<OwnSources>,
    pub(super) tree: FileTree<'a>,
    pub(super) own: Vec<Arc<Object>>,
    pub(super) live: Vec<Arc<Object>>,
    everywhere: OnceCell<Vec<Arc<Object>>>,
}

impl<'a> Repository<'a> {
    pub(super) fn read(
        folder: &Folder,
        tree: FileTree<'a>,
        settings: &Settings,
    ) -> Result<Self, ReadError> {
        let mut own = objects_of(folder, tree, &KINDS)?;
        for routed in &settings.routes {
            add_routed(&mut own, routed);
        }
        if own
            .iter()
            .any(|object| object.value["spec"]["valuesFrom"].is_array())
        {
            own.extend(objects_of(folder, tree, &["ConfigMap"])?);
        }
        let live = settings
            .cluster_objects
            .iter()
            .map(|value| Object::new(value.clone(), None, false));
        Ok(Self {
            tree,
            own,
            live: live.collect(),
            everywhere: OnceCell::new(),
            index: settings.index.clone(),
            sources: Arc::clone(&settings.sources),
        })
    }

    /// Returns the documents of the whole repository, without building them.
    pub(super) fn everywhere(&self) -> Result<&[Arc<Object>], ReadError> {
        if let Some(known) = self.everywhere.get() {
            return Ok(known);
        }
        let documents = self.index.documents(self.tree, &KINDS)?.into_iter();
        let found = documents.map(|(file, document)| Object::new(document, Some(&file), false));
        Ok(self.everywhere.get_or_init(|| found.collect()))
    }

    /// Returns the spec of the Flux source that a reference names, if there is exactly one.
    pub(super) fn source<S: Read + PartialEq>(
        &self,
        reference: &ObjectRef,
        namespace: &str,
    ) -> Result<Option<S>, ReadError> {
        let namespace = reference.namespace_from(namespace);
        let find = |objects: &[Arc<Object>]| {
            let named = objects
                .iter()
                .filter(|object| object.is(&reference.kind, namespace, &reference.name));
            let mut specs = named.map(|object| S::read(&object.value["spec"]));
            specs
                .next()
                .filter(|first| specs.all(|other| other == *first))
        };

        match find(&self.own).or_else(|| find(&self.live)) {
            Some(spec) => Ok(Some(spec)),
            None => Ok(find(self.everywhere()?)),
        }
    }

    pub(super) fn releases_of(&self, objects: &[Arc<Object>]) -> Result<Vec<Release>, ReadError> {
        let mut found = Vec::new();
        for object in objects {
            match type_of(&object.value) {
                HELM_RELEASE => found.push(flux::release(object, self)?),
                APPLICATION => found.extend(argocd::releases(object, &self.sources, self.tree)?),
                _ => {}
            }
        }
        Ok(found)
    }
}

/// Gives a HelmRelease of the folder the form in which it is deployed, or adds a document that the folder lacks.
fn add_routed(own: &mut Vec<Arc<Object>>, routed: &Arc<Routed>) {
    let Some(document) = &routed.document else {
        return;
    };
    let mut added = Object::new(document.value.clone(), Some(&document.file), true);
    let (kind, namespace) = (text(&added.value["kind"]), added.namespace());
    let mut same = (0..own.len()).filter(|at| own[*at].is(kind, namespace, added.name()));
    let position = same.next().filter(|_| same.next().is_none());

    let object = Arc::make_mut(position.map_or(&mut added, |at| &mut own[at]));
    let in_files = std::mem::replace(&mut object.value, document.value.clone());
    object.in_files = position.map(|_| in_files);
    object.inputs = object
        .inputs
        .iter()
        .chain(&document.inputs)
        .cloned()
        .collect();
    object.routed = Some(Arc::clone(routed));
    own.extend(position.is_none().then_some(added));
}

fn objects_of(
    folder: &Folder,
    tree: FileTree<'_>,
    kinds: &[&str],
) -> Result<Vec<Arc<Object>>, ReadError> {
    let mut found = Vec::new();
    let plain = Vec::from_iter(
        folder
            .plain_documents()
            .filter(|document| kinds.contains(&document.kind())),
    );
    for of_file in plain.chunk_by(|a, b| a.path == b.path) {
        let values = documents(tree, &of_file[0].path)?;
        found.extend(of_file.iter().filter_map(|document| {
            let value = Position {
                document: document.index,
                item: document.item,
            }
            .get(&values)?;
            let mut object =
                Arc::into_inner(Object::new(value.into_owned(), Some(&document.path), true))?;
            folder.naming_of(&document.path).apply(&mut object.value);
            object.names.push(object.name().to_owned());
            Some(Arc::new(object))
        }));
    }

    let accepted = folder.accept().ok();
    for (root, render) in folder.renders() {
        let Some(graph) = accepted
            .filter(|accepted| !accepted.is_unapplied_build(root))
            .map(|accepted| accepted.graph())
        else {
            continue;
        };
        let readers = graph
            .reached_from(root)
            .into_iter()
            .filter_map(|reached| graph.get(reached));
        let patches = Vec::from_iter(readers.flat_map(|reader| reader.patch_files()));
        let files = OnceCell::<Arc<[RepoPath]>>::new();

        for object in render
            .objects
            .iter()
            .filter(|object| kinds.contains(&object.id.kind.as_str()))
        {
            let file = render.source(object);
            let mut inputs = Vec::from_iter(patches.iter().copied().chain(file).cloned());
            inputs.sort();
            inputs.dedup();

            let files = files.get_or_init(|| render.files.as_slice().into());
            let mut suppliers = Vec::from_iter(file.cloned());
            add_suppliers(&object.node, files, &mut suppliers);
            let ids = || object.previous.iter().chain([&object.id]);
            let namespaces = ids().filter_map(|id| match &id.namespace {
                Home::Namespace(namespace) => Some(namespace.clone()),
                Home::Cluster => None,
            });

            found.push(Arc::new(Object {
                value: object.applied_value(),
                file: file.cloned(),
                root: Some(root.clone()),
                inputs: inputs.into(),
                suppliers,
                traced: Some((object.clone(), Arc::clone(files))),
                names: ids().map(|id| id.name.clone()).collect(),
                namespaces: namespaces
                    .chain(object.applied_namespace().map(str::to_owned))
                    .collect(),
                is_own: true,
                routed: None,
                in_files: None,
            }));
        }
    }
    Ok(found)
}

fn file_of<'f>(node: &Node, files: &'f [RepoPath]) -> Option<&'f RepoPath> {
    let file = match &node.supplier {
        Supplier::Document(site) | Supplier::Patch(site) | Supplier::Literal(site) => site.file,
        Supplier::Content(file) => *file,
        _ => return None,
    };
    files.get(usize::try_from(file.0).ok()?)
}

fn add_suppliers(node: &Node, files: &[RepoPath], found: &mut Vec<RepoPath>) {
    if let Some(file) = file_of(node, files).filter(|file| !found.contains(file)) {
        found.push(file.clone());
    }
    let fields = node.fields().into_iter().flat_map(|fields| fields.values());
    for child in fields.chain(node.items().into_iter().flatten()) {
        add_suppliers(child, files, found);
    }
}

/// Whether the folder has a file that an Application elsewhere may take values from.
pub(super) fn has_other_yaml(folder: &Folder, tree: FileTree<'_>) -> bool {
    let Ok(accepted) = folder.accept() else {
        return true;
    };
    let graph = accepted.graph();
    let patches = Vec::from_iter(
        graph
            .folders()
            .filter_map(|reached| graph.get(reached))
            .flat_map(|reader| reader.patch_files()),
    );
    let files = tree
        .files
        .changes_since_below(&Files::default(), folder.path());
    files.iter().map(|change| &change.path).any(|path| {
        is_yaml(path)
            && accepted.documents_of(path).is_none_or(<[_]>::is_empty)
            && !patches.contains(&path)
    })
}

pub(super) fn is_yaml(path: &RepoPath) -> bool {
    let name = path.file_name();
    (name.ends_with(".yaml") || name.ends_with(".yml"))
        && !name.starts_with('.')
        && !FILE_NAMES.contains(&name)
}

pub(super) fn bytes(tree: FileTree<'_>, path: &RepoPath) -> Result<Option<Arc<[u8]>>, ReadError> {
    let Some(FileEntry::Regular { content, .. }) = tree.files.get(path) else {
        return Ok(None);
    };
    Ok(match tree.contents.read(content)? {
        Content::Bytes(bytes) => Some(bytes),
        Content::TooLarge { .. } => None,
    })
}

pub(super) fn documents(tree: FileTree<'_>, path: &RepoPath) -> Result<Vec<Value>, ReadError> {
    Ok(yaml::values(&read(tree, path)?.unwrap_or_default()).unwrap_or_default())
}

/// Returns a directory if it has a chart.
pub(super) fn chart_at(tree: FileTree<'_>, directory: &str) -> Option<FolderPath> {
    let file = resolve(directory, "Chart.yaml")?;
    tree.files.get(&file).map(|_| file.parent())
}
