//! Finds our overrides of images and lists in one overlay, and what it gives without them.

use std::collections::{BTreeMap, BTreeSet};

use model::{FileTree, FolderPath, ReadError, RepoPath};
use serde_json::Value;
use yaml::Step;

use super::file::OverrideFile;
use crate::change::delta::Steps;
use crate::change::merge_patch::keys_of;
use crate::change::record::is_image_key;
use crate::change::route::Router;
use crate::change::source::{below, children};
use crate::change::{Scope, alias, marker, way_in};
use crate::node::{Content, ImagePart, ImageParts, Node, Site, Supplier};
use crate::overlay::Overlay;
use crate::{BuildError, Cache, PatchMode, Reads, Render, Rendered, build_with};

/// The overrides of one overlay.
#[derive(Default)]
pub(super) struct Overrides {
    pub(super) files: BTreeMap<RepoPath, OverrideFile>,
    /// An `images` entry appears once for each container that it reaches.
    pub(super) found: Vec<Override>,
    /// What the overlay's build has read.
    pub(super) reads: Option<Reads>,
}

/// An image or a list of one object that we have set.
pub(super) struct Override {
    pub(super) file: RepoPath,
    /// The key or item that sets it.
    pub(super) path: Steps,
    /// What to remove from the file to end it.
    pub(super) removable: Steps,
    /// The object, as it is named in messages.
    pub(super) object: String,
    /// The way to the value. A list item has its name, where it has one.
    pub(super) field: Vec<String>,
    pub(super) value: Value,
    /// The value without our overrides, if that is plain text in Git.
    pub(super) hidden: Option<Value>,
    /// The position of the object in the build.
    at: usize,
}

impl Overrides {
    /// Builds an overlay, and finds the overrides in its own files. One that cannot be built alone has none.
    pub(super) fn find(
        tree: FileTree<'_>,
        overlay: &FolderPath,
        cache: &mut Cache,
    ) -> Result<Self, ReadError> {
        let Some(render) = build(tree, overlay, cache)? else {
            return Ok(Self::default());
        };
        let everywhere = FolderPath::root();
        let scope = Scope::new(&everywhere, PatchMode::Edit);
        let mut router = Router::new(tree, overlay, scope, &render, cache)?;

        let mut files = BTreeMap::new();
        let own = router.graph.get(overlay).into_iter();
        let own = own.flat_map(|reader| std::iter::once(&reader.path).chain(reader.patch_files()));
        for path in Vec::from_iter(own.cloned()) {
            // The lines of a file in UTF-16 are not ours to rewrite.
            if let Ok(text) = String::from_utf8(router.bytes(&path)?.to_vec()) {
                files.insert(path.clone(), OverrideFile::new(path, text));
            }
        }

        let mut search = Search {
            router,
            files: &files,
            found: Vec::new(),
        };
        for (at, object) in render.objects.iter().enumerate() {
            search.visit((at, object), &object.node, &mut Steps::new())?;
        }
        let found = search.found;
        Ok(Self {
            files,
            found,
            reads: Some(render.reads.clone()),
        })
    }

    /// Builds the overlay without the overrides, to learn what each hides.
    pub(super) fn with_hidden_values(
        mut self,
        tree: FileTree<'_>,
        overlay: &FolderPath,
        cache: &mut Cache,
    ) -> Result<Self, ReadError> {
        let mut removable: BTreeMap<&RepoPath, Vec<&Steps>> = BTreeMap::new();
        for found in &self.found {
            let paths = removable.entry(&found.file).or_default();
            paths.push(&found.removable);
        }
        if removable.is_empty() {
            return Ok(self);
        }

        let files = removable
            .into_iter()
            .map(|(file, paths)| (file.clone(), Some(self.files[file].without(paths))));
        let without = Overlay::new(tree, &files.collect());
        if let Some(render) = build(without.tree(), overlay, cache)? {
            for found in &mut self.found {
                let object = render.objects.get(found.at);
                let hidden = object.and_then(|object| follow(&object.node, &found.field));
                found.hidden = hidden.filter(|it| is_plain(it)).map(Node::to_value);
            }
        }
        Ok(self)
    }
}

/// The `file`, `path` and `removable` of an [`Override`].
type Location = (RepoPath, Steps, Steps);

struct Search<'s> {
    router: Router<'s>,
    files: &'s BTreeMap<RepoPath, OverrideFile>,
    found: Vec<Override>,
}

impl Search<'_> {
    fn visit(
        &mut self,
        (at, object): (usize, &Rendered),
        node: &Node,
        way: &mut Steps,
    ) -> Result<(), ReadError> {
        let is_whole_list = || node.items().is_some() && keys_of(&object.node, way).is_none();
        let places = match &node.supplier {
            Supplier::Image(parts) => self.of_image(parts)?,
            Supplier::Patch(_) if is_image(node, way) || is_whole_list() => {
                BTreeSet::from_iter(self.in_patch(&node.supplier)?)
            }
            _ => BTreeSet::new(),
        };
        if !places.is_empty() {
            self.found
                .extend(places.into_iter().map(|(file, path, removable)| Override {
                    file,
                    path,
                    removable,
                    object: title(object),
                    field: names(&object.node, way),
                    value: node.to_value(),
                    hidden: None,
                    at,
                }));
            return Ok(());
        }

        for (step, child) in children(node) {
            way.push(step);
            self.visit((at, object), child, way)?;
            way.pop();
        }
        Ok(())
    }

    /// Returns where we have set parts of an image. Our name or digest also defeats a later tag in a person's entry.
    fn of_image(&mut self, parts: &ImageParts) -> Result<BTreeSet<Location>, ReadError> {
        let mut places = BTreeSet::new();
        let version = parts.tag.as_ref().or(parts.digest.as_ref());
        if !matches!(version, Some(ImagePart::Entry(_))) {
            places.extend(self.in_patch(&parts.original)?);
        }
        for part in parts.tag.iter().chain(&parts.digest).chain([&parts.name]) {
            if let ImagePart::Entry(site) = part {
                places.extend(self.in_entry(*site, &parts.original)?);
            }
        }
        Ok(places)
    }

    /// Returns our key of an `images` entry, or the entry if all of it is ours. For an alias, that is the patch that
    /// names it, because only a patch keeps its comments through `kustomize edit`.
    fn in_entry(&mut self, site: Site, original: &Supplier) -> Result<Option<Location>, ReadError> {
        let file = self.router.path(site.file);
        let Some((file, content)) = file.and_then(|file| self.files.get_key_value(&file)) else {
            return Ok(None);
        };
        let Some((document, way)) = way_in(&content.text, site.at) else {
            return Ok(None);
        };
        let key = [vec![Step::Item(document)], way].concat();
        let entry = key[..key.len() - 1].to_vec();

        let name = marker::at(&content.documents, &entry).and_then(|it| it["name"].as_str());
        if name.is_some_and(|name| name.contains(alias::DOMAIN)) {
            return self.in_patch(original);
        }
        let own = [entry, key].into_iter().find(|path| content.is_own(path));
        Ok(own.map(|path| (file.clone(), path.clone(), path)))
    }

    /// Returns our value in a patch.
    fn in_patch(&mut self, supplier: &Supplier) -> Result<Option<Location>, ReadError> {
        let Supplier::Patch(site) = supplier else {
            return Ok(None);
        };
        let Some((file, written)) = self.router.in_patch(*site)? else {
            return Ok(None);
        };
        let Some(content) = self.files.get(&file) else {
            return Ok(None);
        };

        let path = marker::path_of(&written);
        Ok(content
            .is_own(&path)
            .then(|| (file, path.clone(), content.removable(path))))
    }
}

/// Whether a value is a container's image, or part of one in the values of a HelmRelease or an Application.
fn is_image(node: &Node, way: &[Step]) -> bool {
    let keys = Vec::from_iter(way.iter().map(|step| match step {
        Step::Key(key) => key.clone(),
        Step::Item(_) => String::new(),
    }));
    let is_helm_value = keys
        .iter()
        .any(|key| key == "values" || key == "valuesObject");
    let is_container_image =
        node.as_str().is_some() && keys.last().is_some_and(|key| key == "image");
    is_container_image
        || (is_helm_value && matches!(node.content, Content::Scalar(_)) && is_image_key(&keys))
}

fn build(
    tree: FileTree<'_>,
    overlay: &FolderPath,
    cache: &mut Cache,
) -> Result<Option<Render>, ReadError> {
    match build_with(tree, overlay, cache) {
        Ok(render) => Ok(Some(render)),
        Err(BuildError::Refused(_)) => Ok(None),
        Err(BuildError::Unreadable(error)) => Err(error),
    }
}

fn title(object: &Rendered) -> String {
    let id = object.stable_id();
    match object.applied_namespace() {
        Some(namespace) => format!("{} {namespace}/{}", id.kind, id.name),
        None => format!("{} {}", id.kind, id.name),
    }
}

/// Names a step so that it holds in a build whose list has other items.
fn name_of(step: &Step, node: &Node) -> String {
    match (step, node.get("name").and_then(Node::as_str)) {
        (Step::Key(key), _) => key.clone(),
        (Step::Item(_), Some(name)) => format!("[{name}]"),
        (Step::Item(at), None) => format!("[{at}]"),
    }
}

fn names(object: &Node, way: &[Step]) -> Vec<String> {
    let nodes = (1..=way.len()).filter_map(|end| below(object, &way[..end]));
    way.iter()
        .zip(nodes)
        .map(|(step, node)| name_of(step, node))
        .collect()
}

fn follow<'n>(object: &'n Node, field: &[String]) -> Option<&'n Node> {
    field.iter().try_fold(object, |node, name| {
        let mut children = children(node).into_iter();
        children.find_map(|(step, child)| (name_of(&step, child) == *name).then_some(child))
    })
}

/// Whether a value is known, and owes nothing to a Secret.
fn is_plain(node: &Node) -> bool {
    !node.any(&Node::is_opaque)
}
