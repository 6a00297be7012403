//! Selects the objects that each patch applies to. [`merge`] does the merging.

use std::borrow::Cow;
use std::collections::HashMap;

use model::{Actor, RepoPath};
use serde_json::Value;

use super::field_spec::node_at;
use super::graph::PatchFile;
use super::issue::{Feature, Issue, location};
use super::load::Loader;
use super::manifest::Manifest;
use super::merge::{GroupVersionKind, MergeError, Merged, Texts, merge};
use super::node::{Content, Node, Supplier};
use super::object::{Id, Object, Step, Way};
use super::opaque::{Hidden, Unrendered};
use super::operations::Operation;
use super::parse::{Expression, PatchField, Target};
use super::{operations, pairs};
use model::selector::LabelSelector;

/// Patches some objects, one file after the other. `open` is given if there are objects that are not rendered, and
/// `may_share_names` if one of those can differ from a rendered one by its namespace alone.
pub(crate) fn patch(
    objects: Vec<Object>,
    patches: &[&PatchFile],
    loader: &Loader<'_>,
    mut open: Option<&mut Unrendered>,
    hidden: &[Hidden],
    may_share_names: bool,
) -> Result<Vec<Object>, Box<Issue>> {
    if patches.is_empty() {
        return Ok(objects);
    }
    let mut objects: Vec<Option<Object>> = objects.into_iter().map(Some).collect();
    let mut known = None;
    for patch in patches {
        if let (Some(open), Some(target)) = (&mut open, &patch.entry.target)
            && let Some(what) = target.vagueness(&objects, hidden, may_share_names)
        {
            let merged = patch.manifests.list.iter().map(|manifest| &manifest.node);
            let written = patch
                .manifests
                .operations
                .iter()
                .filter_map(Operation::value);
            let values = merged.chain(written).map(Node::to_value).collect();
            open.expose(what, values);
        }
        match &patch.entry.target {
            Some(_) if !patch.manifests.operations.is_empty() => {
                if apply_operations(objects.iter_mut().flatten(), patch)? {
                    known = None;
                }
            }
            Some(target) => with_target(&mut objects, patch, target, loader)?,
            None => {
                let known = known.get_or_insert_with(|| Known::of(&objects));
                by_identity(
                    &mut objects,
                    known,
                    patch,
                    loader,
                    open.as_deref_mut(),
                    hidden,
                )?;
            }
        }
        if patch.entry.options.allow_name_change {
            known = None;
        }
    }
    Ok(objects.into_iter().flatten().collect())
}

/// The objects by all their current and previous ids.
struct Known(HashMap<Id, Vec<usize>>);

impl Known {
    fn of(objects: &[Option<Object>]) -> Self {
        let mut known: HashMap<Id, Vec<usize>> = HashMap::with_capacity(objects.len());
        for (index, object) in objects.iter().enumerate() {
            let Some(object) = object else { continue };
            for id in object.previous.iter().cloned().chain([object.id()]) {
                let indexes = known.entry(id).or_default();
                if indexes.last() != Some(&index) {
                    indexes.push(index);
                }
            }
        }
        Self(known)
    }
}

/// Applies each patch of a file to the one object that it names.
fn by_identity(
    objects: &mut [Option<Object>],
    known: &Known,
    patch: &PatchFile,
    loader: &Loader<'_>,
    mut open: Option<&mut Unrendered>,
    hidden: &[Hidden],
) -> Result<(), Box<Issue>> {
    let is_legacy = patch.entry.field == PatchField::StrategicMerge;
    for manifest in &patch.manifests.list {
        let id = Id::of(&manifest.node);
        let named = known.0.get(&id).map_or(&[][..], Vec::as_slice);
        let mut present = named.iter().filter(|index| objects[**index].is_some());
        let found = (present.next(), present.next());
        if let (None, Some(open)) = (found.0, &mut open) {
            open.assumed += 1;
            continue;
        }
        let (Some(index), None) = found else {
            let title = format!("{} {}", id.kind, id.name);
            return Err(refused(
                &patch.path,
                manifest.line,
                &format!(
                    "the patch for {title} in {:?} does not match exactly one object",
                    id.namespace.as_str()
                ),
                "name the object as it is before this kustomization changes its namespace, or remove the patch",
            ));
        };
        if let (Some(open), Some(object)) = (&mut open, &objects[*index])
            && may_have_namesake(object, id.name == object.name(), hidden)
        {
            open.ambiguous.insert(id);
        }
        // Kustomize applies the deprecated list as it applies a patch with a target.
        let texts = is_legacy.then(|| as_texts(&manifest.node, loader));
        let node = texts.as_ref().unwrap_or(&manifest.node);
        apply(&mut objects[*index], patch, manifest, node, loader)?;
    }
    Ok(())
}

/// Whether a patch for this object may also match one that is not rendered, by an earlier name of either.
fn may_have_namesake(object: &Object, is_current_name: bool, hidden: &[Hidden]) -> bool {
    hidden
        .iter()
        .any(|it| it.may_share_name(object, is_current_name))
}

/// Applies the one patch of a file to every object that its target selects.
fn with_target(
    objects: &mut [Option<Object>],
    patch: &PatchFile,
    target: &Target,
    loader: &Loader<'_>,
) -> Result<(), Box<Issue>> {
    let manifest = match patch.manifests.list.as_slice() {
        [manifest] => manifest,
        [] => return Ok(()),
        [_, second, ..] => {
            return Err(refused(
                &patch.path,
                second.line,
                "the file contains several patches, but kustomize accepts only one when a target is set",
                "give each patch a file of its own",
            ));
        }
    };
    let texts = as_texts(&manifest.node, loader);
    for slot in objects {
        if slot.as_ref().is_some_and(|object| target.selects(object)) {
            // Such a patch takes the API version of the object, whatever its own.
            apply(slot, patch, manifest, &of_version(&texts, slot), loader)?;
        }
    }
    Ok(())
}

/// Returns a patch in the version of an object.
fn of_version<'p>(patch: &'p Node, object: &Option<Object>) -> Cow<'p, Node> {
    let of = |node: &Node| node.get("apiVersion").map(Node::to_value);
    let Some(version) = object.as_ref().and_then(|it| it.node.get("apiVersion")) else {
        return Cow::Borrowed(patch);
    };
    if of(patch) == Some(version.to_value()) {
        return Cow::Borrowed(patch);
    }
    let mut patch = patch.clone();
    if let Some(fields) = patch.fields_mut() {
        fields.insert("apiVersion".to_owned(), version.clone());
    }
    Cow::Owned(patch)
}

fn is_match(expression: &Option<Expression>, text: &str) -> bool {
    expression
        .as_ref()
        .is_none_or(|expression| expression.is_match(text))
}

impl Target {
    /// Whether a patch applies to an object, by its first or current name and namespace.
    fn selects(&self, object: &Object) -> bool {
        let first = object.previous.first();
        (is_match(&self.name, object.name())
            || first.is_some_and(|first| is_match(&self.name, &first.name)))
            && self.has_type_of(object)
            && (is_match(&self.namespace, object.home())
                || first.is_some_and(|first| is_match(&self.namespace, first.namespace.as_str())))
            && self.has_labels_of(object)
    }

    fn has_type_of(&self, object: &Object) -> bool {
        let what = object.type_of();
        is_match(&self.kind, what.kind)
            && is_match(&self.group, what.group)
            && is_match(&self.version, what.version)
    }

    /// Whether it matches an id that an object has or had, as a replacement matches it.
    pub(crate) fn has_any_id_of(&self, object: &Object) -> bool {
        let previous = object
            .previous
            .iter()
            .map(|id| (id.name.as_str(), id.namespace.as_str()));
        let mut ids = previous.chain([(object.name(), object.namespace())]);
        self.has_type_of(object)
            && ids.any(|(name, namespace)| {
                is_match(&self.name, name) && is_match(&self.namespace, namespace)
            })
    }

    /// Whether its selectors match the labels and annotations of an object.
    pub(crate) fn has_labels_of(&self, object: &Object) -> bool {
        let pairs = |key: &str| object.metadata(key).and_then(Node::fields);
        let value = |field, key: &str| pairs(field)?.get(key).map(label_value);
        self.labels.matches_with(|key| value("labels", key))
            && self
                .annotations
                .matches_with(|key| value("annotations", key))
    }

    pub(crate) fn has_id(&self) -> bool {
        let parts = [
            &self.group,
            &self.version,
            &self.kind,
            &self.name,
            &self.namespace,
        ];
        parts.iter().any(|part| part.is_some())
    }

    pub(crate) fn has_selector(&self) -> bool {
        self.labels != LabelSelector::default() || self.annotations != LabelSelector::default()
    }

    /// Says why it may also select an object that is not rendered.
    fn vagueness(
        &self,
        objects: &[Option<Object>],
        hidden: &[Hidden],
        may_share_names: bool,
    ) -> Option<&'static str> {
        let is_exact = |part: &Option<Expression>| part.as_ref().is_some_and(Expression::is_name);
        if !is_exact(&self.kind) || !is_exact(&self.name) {
            return Some("a patch whose target has no exact kind and name");
        }
        let mut selected = objects.iter().flatten().filter(|it| self.selects(it));
        if !hidden.is_empty()
            && selected
                .clone()
                .any(|it| may_have_namesake(it, is_match(&self.name, it.name()), hidden))
        {
            return Some(
                "a patch whose target may be the name that an object had before its namePrefix or nameSuffix",
            );
        }
        (may_share_names
            && !is_exact(&self.namespace)
            && selected.any(|it| !it.is_cluster_scoped()))
        .then_some("a patch whose target has no exact namespace")
    }
}

/// Merges a patch into an object, or deletes the object if the patch says so.
fn apply(
    slot: &mut Option<Object>,
    patch: &PatchFile,
    manifest: &Manifest,
    node: &Node,
    loader: &Loader<'_>,
) -> Result<(), Box<Issue>> {
    let Some(object) = slot else { return Ok(()) };
    let id = object.id();
    if clears_annotations(node)
        && (object.needs_hash || object.previous.iter().any(|it| it.name != id.name))
    {
        return Err(refused(
            &patch.path,
            manifest.line,
            "the patch clears the annotations in which kustomize tracks a renamed or hashed object",
            "set each annotation to null instead",
        ));
    }
    let kind = GroupVersionKind {
        group: id.group,
        version: id.version,
        kind: id.kind,
    };
    let options = patch.entry.options;
    if options.allow_name_change || options.allow_kind_change {
        object.previous.push(object.id());
    }
    let before = tied(object);
    object.dependencies.files.push(patch.file);
    match merge(&mut object.node, node, &kind, loader) {
        Ok(Merged::Kept) => {
            restore(object, before);
            change_identity(object, patch, manifest)
        }
        Ok(Merged::Deleted) => {
            *slot = None;
            Ok(())
        }
        Err(error) => Err(not_merged(patch, manifest, &error, loader).into()),
    }
}

/// Gives an object the name of its patch, if the entry allows that.
fn change_identity(
    object: &mut Object,
    patch: &PatchFile,
    manifest: &Manifest,
) -> Result<(), Box<Issue>> {
    let (options, node) = (patch.entry.options, &manifest.node);
    let unsupported = |what: &str| {
        Box::new(Issue::unsupported(
            Feature::Field("patches.options"),
            location(&patch.path, manifest.line, None),
            format!("a patch that {what} is not supported"),
            "change that in the object's own document",
        ))
    };
    if options.allow_kind_change && node.get("kind").and_then(Node::as_str) != Some(object.kind()) {
        return Err(unsupported("changes the type of an object"));
    }
    if (options.allow_name_change || options.allow_kind_change) && clears_annotations(node) {
        return Err(unsupported("has options and clears the annotations"));
    }
    if options.allow_name_change
        && let Some(name) = node.get("metadata").and_then(|it| it.get("name"))
        && let Some(own) = object
            .node
            .get_mut("metadata")
            .and_then(|it| it.get_mut("name"))
        && !own.says_as(name)
    {
        if name.as_str().is_none_or(|name| name.contains(',')) {
            return Err(unsupported("gives an object an invalid name"));
        }
        own.clone_from(name);
    }
    Ok(())
}

/// A field that is aliased to others.
struct LinkedField {
    way: Way,
    /// The supplier of each mapping and list on the path. A merge preserves these, even for a moved list element, so
    /// they show whether a node is still the same.
    suppliers: Vec<Supplier>,
    node: Node,
}

/// Returns the places of an object that change together.
fn tied(object: &mut Object) -> Vec<LinkedField> {
    let mut ways: Vec<Way> = object.ties.iter().flatten().cloned().collect();
    ways.sort();
    let places = ways.into_iter().filter_map(|way| {
        let mut suppliers = Vec::new();
        let mut node = &object.node;
        for step in &way {
            suppliers.push(node.supplier.clone());
            node = match step {
                Step::Key(key) => node.get(key)?,
                Step::Item(at) => node.items()?.get(*at)?,
            };
        }
        let node = node.clone();
        Some(LinkedField {
            way,
            suppliers,
            node,
        })
    });
    places.collect()
}

impl LinkedField {
    /// Returns the way to the place in the merged object, unless the patch put something else there.
    fn moved(&self, merged: &Node) -> Option<Way> {
        let mut node = merged;
        let mut way = Way::new();
        for (index, step) in self.way.iter().enumerate() {
            if node.supplier != self.suppliers[index] {
                return None;
            }
            if let Step::Key(key) = step {
                node = node.get(key)?;
                way.push(step.clone());
            } else {
                let (items, element) = (node.items()?, self.suppliers.get(index + 1)?);
                let at = items.iter().position(|item| item.supplier == *element)?;
                node = &items[at];
                way.push(Step::Item(at));
            }
        }
        Some(way)
    }
}

/// Propagates the last change to all aliases.
fn restore(object: &mut Object, before: Vec<LinkedField>) {
    for tie in &mut object.ties {
        let moved = |way: &Way| {
            let place = before.iter().find(|place| place.way == *way)?;
            place.moved(&object.node)
        };
        *tie = tie.iter().filter_map(moved).collect();
    }
    let mut changed = Vec::new();
    for place in before {
        let Some(way) = place.moved(&object.node) else {
            continue;
        };
        match node_at(&mut object.node, &way) {
            Some(now) if *now != place.node => changed.push((now.clone(), way)),
            Some(_) | None => {}
        }
    }
    for (value, way) in changed {
        if let Some(node) = node_at(&mut object.node, &way) {
            *node = value;
        }
        pairs::follow(object, &way);
    }
}

/// Converts a patch's labels and annotations to strings, as kustomize does for a patch with a target: a null then
/// deletes nothing.
fn as_texts(patch: &Node, loader: &Loader<'_>) -> Node {
    let mut patch = patch.clone();
    for key in ["labels", "annotations"] {
        let Some(metadata) = patch.get_mut("metadata").and_then(Node::fields_mut) else {
            break;
        };
        let Some(pairs) = metadata.get_mut(key).and_then(Node::fields_mut) else {
            metadata.remove(key);
            continue;
        };
        for node in pairs.values_mut() {
            let text = match &node.content {
                Content::Scalar(Value::String(_)) => continue,
                Content::Scalar(_) => written(node, loader),
                Content::Sequence(_) | Content::Mapping(_) => String::new(),
            };
            node.content = Content::Scalar(Value::String(text));
        }
        if pairs.is_empty() {
            metadata.remove(key);
        }
    }
    patch
}

/// Returns a plain scalar of a patch as it is written.
fn written(node: &Node, loader: &Loader<'_>) -> String {
    let Supplier::Patch(site) = node.supplier else {
        return node.to_value().to_string();
    };
    let text = loader.text_from(site);
    let ends = |byte: &u8| byte.is_ascii_whitespace() || b",]}".contains(byte);
    let end = text.iter().position(ends).unwrap_or(text.len());
    String::from_utf8_lossy(&text[..end]).into_owned()
}

fn not_merged(
    patch: &PatchFile,
    manifest: &Manifest,
    error: &MergeError,
    loader: &Loader<'_>,
) -> Issue {
    let site = error.site.filter(|site| site.file == patch.file);
    let line = site.map_or(manifest.line, |site| loader.line_of(site));
    let field = (!error.path.is_empty()).then(|| error.path.clone());
    let message = format!("the patch cannot be merged: {}", error.problem);
    Issue::of_author(
        Feature::RenderFailed,
        location(&patch.path, line, field),
        message,
        "correct the patch",
    )
}

/// Whether a strategic merge removes or replaces all annotations of its object.
fn clears_annotations(patch: &Node) -> bool {
    let replaces = |node: &Node| node.get("$patch").and_then(Node::as_str) == Some("replace");
    let metadata = patch.get("metadata");
    let annotations = metadata.and_then(|metadata| metadata.get("annotations"));
    replaces(patch)
        || metadata.is_some_and(replaces)
        || annotations.is_some_and(|it| it.is_null() || it.get("$patch").is_some())
}

fn refused(path: &RepoPath, line: u32, message: &str, remedy: &str) -> Box<Issue> {
    let at = location(path, line, None);
    Issue::of_author(Feature::RenderFailed, at, message, remedy).into()
}

/// Applies a JSON 6902 patch to every object that its target selects. Returns whether that renamed or moved one.
fn apply_operations<'o>(
    objects: impl Iterator<Item = &'o mut Object>,
    patch: &PatchFile,
) -> Result<bool, Box<Issue>> {
    let (Some(target), [first, ..]) = (&patch.entry.target, &patch.manifests.operations[..]) else {
        return Ok(false);
    };
    let mut has_renamed = false;
    for object in objects.filter(|object| target.selects(object)) {
        let id = object.id();
        if !patch.is_late() {
            object.previous.push(id.clone());
        }
        object.dependencies.files.push(patch.file);
        let title = object.title();
        operations::apply(object, &patch.manifests.operations).map_err(|failed| {
            let message = format!("the operation does not apply to {title}");
            refused(
                &patch.path,
                failed.line,
                &message,
                "correct its path, or the value that it tests",
            )
        })?;
        let now = object.id();
        has_renamed |= now != id;
        if now.type_of() != id.type_of() || now.name.is_empty() {
            return Err(Box::new(Issue {
                actor: Actor::Nobody,
                ..Issue::of_author(
                    Feature::PatchesJson6902,
                    location(&patch.path, first.line, None),
                    format!(
                        "a patch that changes the type of {title}, or removes its name, is not supported"
                    ),
                    "change that in the object's own document",
                )
            }));
        }
    }
    Ok(has_renamed)
}

/// Returns a value of any type as the string that a selector compares.
fn label_value(node: &Node) -> String {
    match node.as_str() {
        Some(text) => text.to_owned(),
        None if node.is_null() => String::new(),
        None => node.to_value().to_string(),
    }
}
