//! Routes each difference to the input that must change.

use std::sync::Arc;

use model::files::ReadError;
use model::{FileTree, FolderPath, Location, Refusal, RepoPath};
use serde_json::Value;

use super::ObjectKey;
use super::copies::repeats_an_image;
use super::delta::{Delta, Difference, deltas, spelled};
use super::refuse;
use super::scope::Scope;
use super::source::{Source, below, children, way_in};
use super::target::{DesiredValue, FileLocation, InputEdit, Part, Target, Written};
use crate::cache::{Cache, index};
use crate::graph::{Graph, Reader};
use crate::load::Loader;
use crate::node::{Content, FileId, Node, Site, Supplier};
use crate::read::Purpose;
use crate::{PatchMode, Render, Rendered};
use yaml::Step;

/// Finds the inputs of one build.
pub(super) struct Router<'r> {
    pub(super) loader: Loader<'r>,
    pub(super) graph: Graph,
    pub(super) root: &'r FolderPath,
    pub(super) scope: Scope<'r>,
    pub(super) render: &'r Render,
    /// Whether a new image name goes to the entry that supplies the tag, as opposed to the document.
    pub(super) renames_in_entry: bool,
    /// Whether it did so for the latest object.
    pub(super) has_renamed_in_entry: bool,
}

/// Finds the inputs of one object.
pub(super) struct Route<'o, 'r> {
    pub(super) router: &'o mut Router<'r>,
    pub(super) object: &'r Rendered,
    source: Option<Source>,
    pub(super) edits: Vec<InputEdit>,
}

/// Why the inputs of an object are not found.
pub(super) enum Stop {
    Refused(Box<Refusal>),
    Unreadable(ReadError),
}

impl From<Refusal> for Stop {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(Box::new(refusal))
    }
}

impl From<ReadError> for Stop {
    fn from(error: ReadError) -> Self {
        Self::Unreadable(error)
    }
}

impl<'r> Router<'r> {
    pub(super) fn new(
        tree: FileTree<'r>,
        root: &'r FolderPath,
        scope: Scope<'r>,
        render: &'r Render,
        cache: &'r mut Cache,
    ) -> Result<Self, ReadError> {
        let mut loader = Loader::new(tree, cache);
        let graph = Graph::of_build(&mut loader, root)?;
        Ok(Self {
            loader,
            graph,
            root,
            scope,
            render,
            renames_in_entry: false,
            has_renamed_in_entry: false,
        })
    }

    /// Returns the kustomization that is built.
    pub(super) fn root_path(&self) -> &RepoPath {
        let reader = self.graph.get(self.root);
        &reader.expect("because the folder was built just now").path
    }

    /// Returns the input edits that give an object its desired state, or why there are none.
    pub(super) fn route(
        &mut self,
        at: usize,
        wanted: &Value,
    ) -> Result<Result<Vec<InputEdit>, Box<Refusal>>, ReadError> {
        let object = &self.render.objects[at];
        let wanted = self.render.with_written_names(wanted, Some(object));
        let deltas = deltas(object.written(), &wanted);
        if deltas.is_empty() {
            return Ok(Ok(Vec::new()));
        }
        if object.is_generated_secret() {
            let entry = Site {
                file: object.origin.file,
                at: 0,
            };
            let at = self.location(entry, &[])?;
            return Ok(Err(Box::new(refuse::supplied(at, "secretGenerator"))));
        }
        let mac = object.node.get("sops").and_then(|sops| sops.get("mac"));
        // Plaintext from a desired object must not reach an encrypted file.
        if let (Supplier::Document(site), Some(_)) = (&object.node.supplier, mac) {
            let at = self.location(*site, &[])?;
            return Ok(Err(Box::new(refuse::encrypted(at))));
        }
        let mut route = Route {
            source: self.source(object)?,
            router: self,
            object,
            edits: Vec::new(),
        };
        match deltas.iter().try_for_each(|it| route.follow(it, &deltas)) {
            Ok(()) => Ok(Ok(route.edits)),
            Err(Stop::Refused(refusal)) => Ok(Err(refusal)),
            Err(Stop::Unreadable(error)) => Err(error),
        }
    }

    /// Returns the differences of an object that no input takes.
    pub(super) fn unroutable<'d, 'n>(
        &mut self,
        at: usize,
        deltas: &'d [Delta<'n>],
    ) -> Result<Vec<&'d Delta<'n>>, ReadError> {
        let object = &self.render.objects[at];
        let mut route = Route {
            source: self.source(object)?,
            router: self,
            object,
            edits: Vec::new(),
        };
        let mut unroutable = Vec::new();
        for delta in deltas {
            match route.follow(delta, deltas) {
                Ok(()) => {}
                Err(Stop::Refused(_)) => unroutable.push(delta),
                Err(Stop::Unreadable(error)) => return Err(error),
            }
        }
        Ok(unroutable)
    }

    /// Returns the edit that adds or removes the namespace in a document that is edited anyway; `None` if it already
    /// matches.
    pub(super) fn namespace(
        &mut self,
        at: usize,
        edits: &[InputEdit],
        key: &ObjectKey,
        names_it: bool,
    ) -> Result<Option<InputEdit>, ReadError> {
        let object = &self.render.objects[at];
        let (Some(namespace), Some((path, position))) =
            (&key.namespace, self.render.position(object))
        else {
            return Ok(None);
        };
        let is_own = |edit: &InputEdit| match &edit.target.place {
            FileLocation::Value(written) => {
                edit.target.file == *path
                    && written.document == position.document
                    && written.way.starts_with(position.path_to(&[]).steps())
            }
            FileLocation::Line(_) | FileLocation::NewLine(_) | FileLocation::Content => false,
        };
        let source = self.source(object)?.filter(|_| edits.iter().any(is_own));
        let Some(source) = source else {
            return Ok(None);
        };
        let way = ["metadata", "namespace"].map(|key| Step::Key(key.to_owned()));
        let says = match (source.at(&way).is_some(), names_it) {
            (true, false) => DesiredValue::Nothing,
            (false, true) => DesiredValue::Value(namespace.as_str().into()),
            (true, true) | (false, false) => return Ok(None),
        };
        let written = Written {
            document: position.document,
            way: position.path_to(&way).steps().to_vec(),
            part: Part::Whole,
        };
        let target = Target {
            file: path.clone(),
            place: FileLocation::Value(written),
        };
        Ok(Some(InputEdit { target, says }))
    }

    /// Returns the document of an object; `None` if it was generated or is in a nested `List`.
    fn source(&mut self, object: &Rendered) -> Result<Option<Source>, ReadError> {
        let file = object.origin.file;
        let Some(path) = self.path(file).filter(|_| !object.origin.generated) else {
            return Ok(None);
        };
        let Ok(manifests) = self.loader.manifests(&path, Purpose::Objects)? else {
            return Ok(None);
        };
        let of_this = manifests.list.iter().filter(|manifest| {
            manifest.document == object.origin.index && manifest.item == object.origin.item
        });
        let [manifest] = of_this.collect::<Vec<_>>()[..] else {
            return Ok(None);
        };
        let Supplier::Document(site) = manifest.node.supplier else {
            return Ok(None);
        };
        if let Some(item) = object.origin.position().item {
            let way = self.text(&path)?.and_then(|text| way_in(&text, site.at));
            if !way.is_some_and(|(_, way)| matches!(way[..], [_, Step::Item(at)] if at == item)) {
                return Ok(None);
            }
        }
        Ok(Some(Source::new(manifest.node.clone(), file)))
    }

    pub(super) fn path(&self, file: FileId) -> Option<RepoPath> {
        self.render.files.get(index(file)).cloned()
    }

    /// Returns the content of a file, if it exists.
    pub(super) fn bytes(&mut self, path: &RepoPath) -> Result<Arc<[u8]>, ReadError> {
        Ok(self.loader.bytes(path)?.unwrap_or_default())
    }

    /// Returns the content of a file, if it is text.
    pub(super) fn text(&mut self, path: &RepoPath) -> Result<Option<String>, ReadError> {
        let bytes = self.loader.bytes(path)?;
        Ok(bytes.and_then(|bytes| Some(yaml::encoding::decode(&bytes)?.into_owned())))
    }

    /// Returns a location for messages.
    pub(super) fn location(&mut self, site: Site, way: &[Step]) -> Result<Location, ReadError> {
        let path = self.path(site.file);
        let path = path.unwrap_or_else(|| self.root_path().clone());
        self.loader.bytes(&path)?;
        Ok(Location {
            line: Some(self.loader.line_of(site)),
            path,
            field: (!way.is_empty()).then(|| spelled(way)),
        })
    }

    pub(super) fn is_writable(&self, site: Site) -> bool {
        let path = self.render.files.get(index(site.file));
        path.is_some_and(|path| self.scope.contains(path))
    }
}

impl Route<'_, '_> {
    fn follow(&mut self, delta: &Delta<'_>, all: &[Delta<'_>]) -> Result<(), Stop> {
        if self.router.scope.is_owned && repeats_an_image(delta, all) {
            return Ok(());
        }
        let way = &delta.way[..];
        if let Difference::Other(_, wanted) = &delta.difference
            && self.count_in_root(way, wanted)
        {
            return Ok(());
        }
        if self.patched(delta)? {
            return Ok(());
        }
        if let Difference::Other(node, wanted) = &delta.difference
            && let Some(derived) = node.derived()
        {
            return self.derived(way, (node, derived), wanted);
        }
        if self.object.origin.generated {
            return self.generated(way, &delta.difference);
        }
        match &delta.difference {
            Difference::Other(node, wanted) => self.other(way, node, wanted),
            Difference::Added(wanted) => self.added(way, wanted),
            Difference::Removed(node) => {
                if let Supplier::Replicas(site) = node.supplier
                    && self.remove_own_count(site, way)?
                {
                    return Ok(());
                }
                self.check_supplied(node, way, true)?;
                let written = self.target(way)?;
                self.say(written, DesiredValue::Nothing);
                Ok(())
            }
            Difference::Items(list, items) => self.items(way, list, items),
        }
    }

    fn other(&mut self, way: &[Step], node: &Node, wanted: &Value) -> Result<(), Stop> {
        let Content::Scalar(old) = &node.content else {
            self.check_supplied(node, way, true)?;
            let target = self.target(way)?;
            self.say(target, DesiredValue::Value(wanted.clone()));
            return Ok(());
        };
        match &node.supplier {
            Supplier::Document(site) => {
                if !self.router.is_writable(*site) && self.override_in_overlay(way, old, wanted)? {
                    return Ok(());
                }
                let target = self.target(way)?;
                self.say(target, DesiredValue::Value(wanted.clone()));
                Ok(())
            }
            Supplier::Image(parts) => self.image(way, parts, old, wanted),
            Supplier::Replicas(site) => {
                if !self.router.is_writable(*site) && self.override_in_overlay(way, old, wanted)? {
                    return Ok(());
                }
                self.count(*site, way, wanted)
            }
            supplier => Err(self.foreign(supplier, way)?),
        }
    }

    fn added(&mut self, way: &[Step], wanted: &Value) -> Result<(), Stop> {
        match self.target(way) {
            Ok(target) => {
                self.say(target, DesiredValue::Value(wanted.clone()));
                Ok(())
            }
            Err(stop) => {
                let is_outside = self.origin().is_some_and(|it| !self.router.is_writable(it));
                if is_outside && self.override_in_overlay(way, &Value::Null, wanted)? {
                    return Ok(());
                }
                Err(stop)
            }
        }
    }

    /// Returns the kustomization that takes the object's overrides.
    pub(super) fn overlay(&self) -> Option<&Reader> {
        let Router {
            scope,
            graph,
            render,
            ..
        } = &*self.router;
        let overlays = scope.overlays(graph, render, self.object);
        overlays.get(scope.tried_overlays).copied()
    }

    /// Returns the location of the object itself.
    pub(super) fn origin(&self) -> Option<Site> {
        match self.object.node.supplier {
            Supplier::Document(site) => Some(site),
            _ => None,
        }
    }

    /// Records an edit of a YAML value.
    pub(super) fn say(&mut self, (file, written): (RepoPath, Written), says: DesiredValue) {
        self.note(file, FileLocation::Value(written), says);
    }

    /// Records an edit of an input.
    pub(super) fn note(&mut self, file: RepoPath, place: FileLocation, says: DesiredValue) {
        let target = Target { file, place };
        let edit = InputEdit { target, says };
        if !self.edits.contains(&edit) {
            self.edits.push(edit);
        }
    }

    /// Checks that the document supplies all of a value. Values that entries write into it need no check below the top
    /// level, because entries only write into what exists.
    pub(super) fn check_supplied(
        &mut self,
        node: &Node,
        way: &[Step],
        is_top: bool,
    ) -> Result<(), Stop> {
        let below = children(node);
        if below.is_empty() {
            return match node.supplier.underlying() {
                _ if node.is_opaque() => Err(self.foreign(&node.supplier, way)?),
                Supplier::Document(_) | Supplier::Image(_) => Ok(()),
                Supplier::Synthesised if node.derived().is_some() && !is_top => Ok(()),
                Supplier::Replicas(_) if !is_top => Ok(()),
                _ => Err(self.foreign(&node.supplier, way)?),
            };
        }
        for (step, node) in below {
            let mut way = way.to_vec();
            way.push(step);
            self.check_supplied(node, &way, false)?;
        }
        Ok(())
    }

    /// Returns the document path of a value or, if it is absent, the path to add below its nearest existing ancestor.
    pub(super) fn target(&mut self, way: &[Step]) -> Result<(RepoPath, Written), Stop> {
        let Some(origin) = self.origin() else {
            return Err(self.foreign(&self.object.node.supplier.clone(), way)?);
        };
        if let Some(supplier) = self.holder(way).cloned() {
            return Err(self.foreign(&supplier, way)?);
        }
        if !self.router.is_writable(origin) {
            let at = self.nearest(way);
            let at = self.router.location(at.unwrap_or(origin), way)?;
            return Err(refuse::read_only(at, self.router.scope.folder).into());
        }
        let Some(written) = self.written(way) else {
            let at = self.router.location(origin, way)?;
            return Err(refuse::unplaceable(at).into());
        };
        let Some(path) = self.router.path(origin.file) else {
            let at = self.router.location(origin, way)?;
            return Err(refuse::unplaceable(at).into());
        };
        let written = Written {
            document: self.object.origin.position().document,
            way: self
                .object
                .origin
                .position()
                .path_to(&written)
                .steps()
                .to_vec(),
            part: Part::Whole,
        };
        Ok((path, written))
    }

    /// Maps a rendered path to a document path, whether or not the value exists there.
    fn written(&self, way: &[Step]) -> Option<Vec<Step>> {
        let source = self.source.as_ref()?;
        (0..=way.len()).rev().find_map(|length| {
            let (above, rest) = way.split_at(length);
            let node = below(self.object.written(), above)?;
            let above = source.way_to(&node.supplier, above)?;
            // An item that the document does not have cannot be put into it.
            let are_keys = rest.iter().all(|step| matches!(step, Step::Key(_)));
            Some(are_keys.then(|| [above, rest].concat()))
        })?
    }

    /// Returns the supplier of the list item that contains a value, unless that is the document.
    fn holder(&self, way: &[Step]) -> Option<&Supplier> {
        let lengths = (0..=way.len()).rev();
        let mut items = lengths.filter(|length| matches!(way[..*length], [.., Step::Item(_)]));
        let supplier = &below(self.object.written(), &way[..items.next()?])?.supplier;
        let is_foreign = !matches!(supplier.underlying(), Supplier::Document(_));
        is_foreign.then_some(supplier)
    }

    /// Maps a rendered path to a document path, for a value that the document itself supplies.
    pub(super) fn exact(&self, node: &Node, way: &[Step]) -> Option<&Vec<Step>> {
        self.source.as_ref()?.way_to(&node.supplier, way)
    }

    /// Returns the document's value at a path.
    pub(super) fn in_source(&self, way: &[Step]) -> Option<&Node> {
        self.source.as_ref()?.at(way)
    }

    /// Returns the location of a value or its nearest existing ancestor.
    fn nearest(&self, way: &[Step]) -> Option<Site> {
        (0..=way.len()).rev().find_map(|length| {
            match below(self.object.written(), &way[..length])?.supplier {
                Supplier::Document(site) => Some(site),
                _ => None,
            }
        })
    }

    /// Refuses a value because of its supplier.
    pub(super) fn foreign(&mut self, supplier: &Supplier, way: &[Step]) -> Result<Stop, ReadError> {
        let (by, site) = match supplier {
            Supplier::Document(site) => ("another document", Some(*site)),
            Supplier::Patch(site) => ("a patch", Some(*site)),
            Supplier::Image(_) => ("an entry of images", None),
            Supplier::Replicas(site) => ("an entry of replicas", Some(*site)),
            Supplier::Namespace(site) => ("the namespace of a kustomization", Some(*site)),
            Supplier::Label(site) => ("a label of a kustomization", Some(*site)),
            Supplier::Annotation(site) => ("an annotation of a kustomization", Some(*site)),
            Supplier::Literal(site) => ("a literal of a generator", Some(*site)),
            Supplier::EnvLine(site) => ("a line that a generator reads", Some(*site)),
            Supplier::Content(file) => {
                let site = Site { file: *file, at: 0 };
                ("a file that a generator reads", Some(site))
            }
            Supplier::Entry(site) => ("the entry of a generator", Some(*site)),
            Supplier::Derived(derived) => (
                super::derived::description(derived),
                crate::supplier::site(supplier).map(|(_, site)| site),
            ),
            Supplier::Synthesised => ("kustomize itself", None),
        };
        let origin = Site {
            file: self.object.origin.file,
            at: self.origin().map_or(0, |origin| origin.at),
        };
        let at = self.router.location(site.unwrap_or(origin), way)?;
        let mut refusal = refuse::supplied(at, by);
        if let Supplier::Patch(site) = supplier {
            let is_editable =
                self.router.is_writable(*site) && self.router.scope.patches == PatchMode::ReadOnly;
            refuse::suggest(
                &mut refusal,
                if is_editable {
                    PatchMode::Edit
                } else {
                    PatchMode::Author
                },
                self.router.scope.patches,
            );
        }
        Ok(refusal.into())
    }

    /// Returns the YAML value that starts at a site in a kustomization.
    pub(super) fn value_at(
        &mut self,
        site: Site,
        way: &[Step],
    ) -> Result<(RepoPath, Written), Stop> {
        let at = self.own_location(site, way)?;
        let text = self.router.text(&at.path)?;
        let Some((document, way)) = text.and_then(|text| way_in(&text, site.at)) else {
            return Err(refuse::unplaceable(at).into());
        };
        let part = Part::Whole;
        Ok((
            at.path,
            Written {
                document,
                way,
                part,
            },
        ))
    }

    /// Returns the location of an input, and refuses a read-only one.
    pub(super) fn own_location(&mut self, site: Site, way: &[Step]) -> Result<Location, Stop> {
        let at = self.router.location(site, way)?;
        match self.router.is_writable(site) {
            true => Ok(at),
            false => Err(refuse::read_only(at, self.router.scope.folder).into()),
        }
    }

    /// Sets the replica count in the entry that currently supplies it.
    fn count(&mut self, site: Site, way: &[Step], wanted: &Value) -> Result<(), Stop> {
        if wanted.as_u64().is_none() {
            let at = self.router.location(site, way)?;
            return Err(refuse::not_sayable(at, "an entry of replicas").into());
        }
        let (file, mut written) = self.value_at(site, way)?;
        // An entry without a count is pointed at as a whole.
        if !matches!(written.way.last(), Some(Step::Key(key)) if key == "count") {
            written.way.push(Step::Key("count".to_owned()));
        }
        self.say((file, written), DesiredValue::Value(wanted.clone()));
        Ok(())
    }
}
