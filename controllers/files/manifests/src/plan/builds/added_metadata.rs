//! Labels and annotations that a build adds to a document.
//!
//! An object that was created in the cluster lacks them until the folder is applied, which is no difference. Its
//! document says so in a comment. An object that has them gets a document that does not repeat them.

use std::collections::{BTreeMap, BTreeSet};

use model::files::Content as FileContent;
use model::{Edit, FileEntry, FileTree};
use serde_json::{Map, Value};

use crate::folder::Document;
use kustomize::Rendered;
use kustomize::node::{Content, Node, Supplier};
use yaml::encoding;
use yaml::{NodePath, Step};

/// The `metadata:` line of a document whose object was created without the added metadata.
const CREATED_WITHOUT: &str =
    "metadata: # created in the cluster without what the kustomization adds";

/// What a new document does about the metadata that its build adds.
pub(in crate::plan) enum Adjustment {
    /// It leaves these fields to the build.
    Trim(Vec<NodePath>),
    /// It notes that the object lacks some. It keeps the others, which records the part that the object had.
    Mark,
}

/// Why a label or annotation cannot be added to an existing object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::plan) enum Obstacle {
    /// It is outside of metadata, where kustomize writes selectors.
    Selector,
    /// The API server rejects changes to this template.
    ImmutableTemplate,
}

/// Adds to `wanted` the metadata that the build adds, if the object has not been applied yet.
pub(in crate::plan) fn keep_unapplied(
    rendered: &Rendered,
    object: &Edit,
    was_created_without: impl FnOnce() -> bool,
    wanted: &mut Value,
) {
    if object.applier().is_some() || rendered.origin.generated {
        return;
    }
    let added = added(rendered);
    if added.is_empty() {
        return;
    }
    let live = Value::Object(object.value());
    let was_applied =
        |field: &NodePath| get(&live, field).is_some() || is_removed(object, &live, field);
    if added.iter().any(|(field, _)| was_applied(field)) || !was_created_without() {
        return;
    }
    for (field, value) in added {
        if obstacle(rendered, &field).is_none() {
            insert(wanted, field.steps(), value);
        }
    }
}

/// Returns whether a field is a label or annotation that the build adds.
pub(in crate::plan) fn is_added(rendered: &Rendered, field: &model::FieldPath) -> bool {
    let steps = field.keys().map(|key| Step::Key(key.to_owned()));
    let field = NodePath::of_steps(steps.collect());
    added(rendered).iter().any(|(own, _)| *own == field)
}

/// Returns the first label or annotation that the live object lacks and that applying must not add.
pub(in crate::plan) fn first_obstacle(
    rendered: &Rendered,
    live: &Value,
) -> Option<(NodePath, Obstacle)> {
    let added = added(rendered).into_iter();
    let mut missing = added.filter(|(field, _)| get(live, field).is_none());
    missing.find_map(|(field, _)| obstacle(rendered, &field).map(|why| (field, why)))
}

/// Returns what a new document has to do, given its render.
pub(in crate::plan) fn adjustment(rendered: &Rendered) -> Option<Adjustment> {
    if !added(rendered).is_empty() {
        return Some(Adjustment::Mark);
    }
    (!rendered.restated.is_empty()).then(|| Adjustment::Trim(rendered.restated.clone()))
}

/// Returns a new document with the comment of [`Adjustment::Mark`].
pub(in crate::plan) fn marked(text: &str) -> String {
    text.replacen("\nmetadata:\n", &format!("\n{CREATED_WITHOUT}\n"), 1)
}

/// Whether a document has that comment. An unreadable one has not, so its object is refused.
pub(in crate::plan) fn is_marked(tree: FileTree<'_>, document: &Document) -> bool {
    let Some(FileEntry::Regular { content, .. }) = tree.files.get(&document.path) else {
        return false;
    };
    let Ok(FileContent::Bytes(bytes)) = tree.contents.read(content) else {
        return false;
    };
    let text = encoding::decode(&bytes).unwrap_or_default();
    let lines = (1..)
        .zip(text.lines())
        .filter(|(number, _)| *number >= document.line);
    let mut lines = lines
        .map(|(_, line)| line)
        .take_while(|line| !line.starts_with("---"));
    lines.any(|line| line.trim_end() == CREATED_WITHOUT)
}

/// Removes repeated fields from a document. A selector keeps at least one label, and so does the template it selects.
pub(in crate::plan) fn trim(
    document: Map<String, Value>,
    repeated: &[NodePath],
) -> Map<String, Value> {
    let mut document = Value::Object(document);
    let mut selectors: BTreeMap<&[Step], BTreeSet<&Step>> = BTreeMap::new();
    for field in repeated.iter().filter(|field| owner(field).is_none()) {
        if let Some((key, selector)) = field.steps().split_last() {
            selectors.entry(selector).or_default().insert(key);
        }
    }
    selectors.retain(|selector, keys| {
        let labels = get(&document, &NodePath::of_steps(selector.to_vec()));
        labels
            .and_then(Value::as_object)
            .is_some_and(|labels| labels.len() == keys.len())
    });
    let kept: BTreeSet<&Step> = selectors.into_values().flatten().collect();
    for field in repeated {
        let is_own = owner(field).is_some_and(<[Step]>::is_empty);
        if is_own || !field.steps().last().is_some_and(|key| kept.contains(key)) {
            remove(&mut document, field.steps());
        }
    }
    match document {
        Value::Object(document) => document,
        _ => Map::new(),
    }
}

/// Returns the labels and annotations that the build adds and the document does not have.
fn added(rendered: &Rendered) -> Vec<(NodePath, &Value)> {
    let is_pair =
        |node: &Node| matches!(node.supplier, Supplier::Label(_) | Supplier::Annotation(_));
    let mut found = Vec::new();
    let mut open = vec![(Vec::new(), &rendered.node)];
    while let Some((steps, node)) = open.pop() {
        let below = |step: Step| [steps.as_slice(), &[step]].concat();
        match &node.content {
            Content::Scalar(value) if is_pair(node) => {
                found.push((NodePath::of_steps(steps), value));
            }
            Content::Scalar(_) => {}
            Content::Sequence(items) => {
                let items = items.iter().enumerate().filter(|(_, it)| it.any(&is_pair));
                open.extend(items.map(|(at, item)| (below(Step::Item(at)), item)));
            }
            Content::Mapping(fields) => {
                let fields = fields.iter().filter(|(_, it)| it.any(&is_pair));
                open.extend(fields.map(|(key, it)| (below(Step::Key(key.clone())), it)));
            }
        }
    }
    found.retain(|(field, _)| !rendered.restated.contains(field));
    found.reverse();
    found
}

/// Returns the path of the object or template whose label or annotation a field is.
fn owner(field: &NodePath) -> Option<&[Step]> {
    match field.steps() {
        [owner @ .., Step::Key(metadata), Step::Key(map), _]
            if metadata == "metadata" && (map == "labels" || map == "annotations") =>
        {
            Some(owner)
        }
        _ => None,
    }
}

fn obstacle(rendered: &Rendered, field: &NodePath) -> Option<Obstacle> {
    let Some(owner) = owner(field) else {
        return Some(Obstacle::Selector);
    };
    let is_job = rendered.id.group == "batch" && rendered.id.kind == "Job";
    let is_claim = matches!(owner, [_, Step::Key(key), _] if key == "volumeClaimTemplates");
    (is_claim || (is_job && !owner.is_empty())).then_some(Obstacle::ImmutableTemplate)
}

/// Whether the change that is being written removed a field.
fn is_removed(object: &Edit, live: &Value, field: &NodePath) -> bool {
    let keys = field.steps().iter().map_while(|step| match step {
        Step::Key(key) => Some(key.as_str()),
        Step::Item(_) => None,
    });
    let field = model::FieldPath::of_keys(&keys.collect::<Vec<_>>());
    let mut changed = object.changed_fields().unwrap_or_default().iter();
    changed.any(|changed| changed.overlaps(&field) && changed.get(live).is_none())
}

fn get<'v>(value: &'v Value, field: &NodePath) -> Option<&'v Value> {
    field.steps().iter().try_fold(value, |at, step| match step {
        Step::Key(key) => at.get(key),
        Step::Item(index) => at.get(index),
    })
}

fn child<'v>(value: &'v mut Value, step: &Step) -> Option<&'v mut Value> {
    match step {
        Step::Key(key) => value.get_mut(key),
        Step::Item(index) => value.get_mut(index),
    }
}

/// The number of steps from an object or template to one of its labels or annotations.
const METADATA_DEPTH: usize = 3;

/// Sets a label or annotation, creating `metadata` and its mapping but nothing above them.
fn insert(value: &mut Value, steps: &[Step], new: &Value) {
    let Some((step, rest)) = steps.split_first() else {
        return value.clone_from(new);
    };
    if let (Step::Key(key), true) = (step, steps.len() <= METADATA_DEPTH) {
        if value.is_null() || value.is_object() {
            insert(&mut value[key], rest, new);
        }
    } else if let Some(below) = child(value, step) {
        insert(below, rest, new);
    }
}

/// Removes a label or annotation, and its mapping and `metadata` if they become empty. No selector becomes empty.
fn remove(value: &mut Value, steps: &[Step]) {
    let Some((step, rest)) = steps.split_first() else {
        return;
    };
    let Some(below) = child(value, step) else {
        return;
    };
    remove(below, rest);
    let is_empty = steps.len() <= METADATA_DEPTH && below.as_object().is_some_and(Map::is_empty);
    if let (Step::Key(key), Value::Object(map), true) = (step, value, rest.is_empty() || is_empty) {
        map.remove(key);
    }
}
