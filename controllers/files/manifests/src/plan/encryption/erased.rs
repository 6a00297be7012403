//! Detects fields of a sensitive object that a patch removes, whatever its document contains.
//!
//! A removed field leaves no trace in a build, and encrypted documents are not verified by rebuilding. So if an object
//! has a field that its build lacks, a stand-in with the same fields and dummy values is built.

use model::{Edit, ReadError, Refusal, ResourceId};
use serde_json::Value;

use crate::folder::Document;
use crate::plan::builds::built::Changes;
use crate::plan::pass::Pass;
use crate::plan::wanted::wanted;
use crate::plan::{encryption::sensitive, refuse};
use kustomize::{Rendered, TAKEN_OUT};
use yaml::{self, NodePath};

/// What of the metadata follows the live object.
const LIVE_METADATA: [&str; 2] = ["labels", "annotations"];

impl Pass<'_, '_> {
    /// Refuses a sensitive object with a field that would not come out of a build.
    pub(in crate::plan) fn refuse_erased(
        &mut self,
        id: &ResourceId,
        document: &Document,
        object: &Edit,
    ) -> Result<Option<Refusal>, ReadError> {
        let folder = self.folder;
        let graph = folder.graph();
        let mut readers = graph.folders().filter_map(|folder| graph.get(folder));
        if !readers.any(kustomize::Reader::may_patch) {
            return Ok(None);
        }
        for made in folder.made(id) {
            let open = self.texts.open(&document.path)?;
            let Some((_, rendered)) = folder.object(made) else {
                continue;
            };
            let held = &*open.value(document);
            // A plain document is replaced by a new one, which does not keep its `stringData`.
            let wanted = if document.encrypted {
                sensitive::wanted_open(held, object, &self.policy.defaults)
            } else {
                wanted(held, object, &self.policy.defaults)
            };
            let stand_in = stand_in(held, wanted);
            let fields = compared(stand_in.clone());
            let missing_in =
                |built: &Rendered| first_missing(&fields, &compared(built.node.to_value()));
            if missing_in(rendered).is_none() {
                continue;
            }
            let mut values = open.values().to_vec();
            document
                .position()
                .put(&mut values[document.index], stand_in);
            let texts = values
                .iter()
                .filter_map(Value::as_object)
                .map(yaml::canonical);
            let text = texts.collect::<Vec<_>>().join("---\n");
            let changed = Changes::from([(document.path.clone(), Some(text.into_bytes()))]);
            let render = self.render_on(&made.root, &changed)?;
            let tried = render
                .as_ref()
                .and_then(|render| render.objects.get(made.at));
            let tried = tried.filter(|tried| tried.stable_id() == rendered.stable_id());
            if let Some(keys) = tried.and_then(missing_in) {
                let refusal = refuse::erased(
                    &self.kustomization_of(&made.root),
                    &NodePath::of_keys(&keys),
                );
                return Ok(Some(refuse::of_object(id, refusal)));
            }
        }
        Ok(None)
    }
}

/// Returns a field that the build of an object's new document lacks.
pub(in crate::plan) fn erased_from_new(object: &Edit, built: &Rendered) -> Option<NodePath> {
    let mut written = Value::Object(object.value());
    object.keep(&Value::Null, &mut written);
    let fields = compared(written);
    first_missing(&fields, &compared(built.node.to_value())).map(|keys| NodePath::of_keys(&keys))
}

/// Returns a document with the identity of the one that is held and the fields that are wanted. Labels and annotations
/// stay as they are, because patches choose their objects by them.
fn stand_in(held: &Value, mut wanted: Value) -> Value {
    let mut metadata = held["metadata"].clone();
    for key in LIVE_METADATA {
        metadata[key] = wanted["metadata"][key].clone();
    }
    if let Some(metadata) = metadata.as_object_mut() {
        metadata.retain(|_, value| !value.is_null());
    }
    mask(&mut wanted, &mut 0);
    wanted["metadata"] = metadata;
    for key in ["apiVersion", "kind"] {
        wanted[key] = held[key].clone();
    }
    wanted
}

/// Replaces every scalar, each by another text, so that no two items of a list are merged.
fn mask(value: &mut Value, count: &mut usize) {
    match value {
        Value::Null => {}
        Value::Object(map) => map.values_mut().for_each(|value| mask(value, count)),
        Value::Array(items) => items.iter_mut().for_each(|item| mask(item, count)),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            *count += 1;
            *value = format!("masked-{count}").into();
        }
    }
}

/// Returns the fields that an object and its build have to agree in. The rest of the metadata is the document's own, and
/// a key of a Secret may stand in either of two maps.
fn compared(mut value: Value) -> Value {
    if let Some(Value::Object(metadata)) = value.get_mut("metadata") {
        metadata.retain(|key, _| LIVE_METADATA.contains(&key.as_str()));
        if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
            annotations.retain(|key, _| !TAKEN_OUT.contains(&key.as_str()));
        }
    }
    if value["kind"] == "Secret" {
        let maps = ["data", "stringData"].map(|key| value[key].take());
        let entries = maps
            .iter()
            .filter_map(Value::as_object)
            .flat_map(Clone::clone);
        value["data"] = entries.collect();
    }
    value
}

/// Returns the keys that lead to a scalar which a build lacks, or to a list from which it removes something.
fn first_missing<'a>(wanted: &'a Value, built: &Value) -> Option<Vec<&'a str>> {
    match wanted {
        Value::Null => None,
        Value::Object(map) => map.iter().find_map(|(key, wanted)| {
            let mut keys = first_missing(wanted, &built[key])?;
            keys.insert(0, key);
            Some(keys)
        }),
        Value::Array(items) => {
            let built = built.as_array().map_or(&[][..], Vec::as_slice);
            // A patch may insert items, so the wanted ones only have to follow in their order.
            let mut rest = built.iter();
            let is_kept = |item| rest.any(|built| first_missing(item, built).is_none());
            (!items.iter().all(is_kept)).then(Vec::new)
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) => built.is_null().then(Vec::new),
    }
}
