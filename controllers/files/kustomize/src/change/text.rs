//! Applies input edits to the bytes of a file.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use model::{Location, RepoPath};
use serde_json::{Map, Value, json};

use super::delta::spelled;
use super::target::{DesiredValue, FileLocation, InputEdit, Part, Placed, Written};
use crate::generator::edit;
use crate::image_reference::ImageReference;
use yaml::{FieldLines, NodePath, Step};

/// Why an edit cannot be applied.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) at: Location,
    pub(super) problem: String,
}

/// Returns the content of a file with the edits applied. All other bytes are preserved.
pub(super) fn edited(
    path: &RepoPath,
    content: &[u8],
    edits: &[&InputEdit],
) -> Result<Vec<u8>, Failure> {
    let values: Vec<(&Written, &DesiredValue)> = edits
        .iter()
        .filter_map(|edit| match &edit.target.place {
            FileLocation::Value(written) => Some((written, &edit.says)),
            FileLocation::Line(_) | FileLocation::NewLine(_) | FileLocation::Content => None,
        })
        .collect();
    let after = match values.len() {
        0 => {
            input(content, edits).ok_or((None, "the file cannot express the new value".to_owned()))
        }
        count if count == edits.len() => document(content, values),
        _ => Err((
            None,
            "the file is read as manifests and by a generator".to_owned(),
        )),
    };
    after.map_err(|(field, problem)| Failure {
        at: Location {
            path: path.clone(),
            line: None,
            field,
        },
        problem,
    })
}

/// Returns the location of an input.
pub(super) fn place(edit: &InputEdit, content: &[u8]) -> Location {
    let line = match &edit.target.place {
        FileLocation::Value(written) => yaml::encoding::decode(content).and_then(|text| {
            let field = NodePath::of_steps(written.way.clone());
            FieldLines::read(&text)
                .ok()?
                .line_of(written.document, &field)
        }),
        FileLocation::Line(start) => usize::try_from(*start).ok().and_then(|start| {
            let breaks = content.get(..start)?.iter().filter(|byte| **byte == b'\n');
            u32::try_from(breaks.count() + 1).ok()
        }),
        FileLocation::NewLine(_) => None,
        FileLocation::Content => Some(1),
    };
    Location {
        path: edit.target.file.clone(),
        line,
        field: None,
    }
}

/// Edits a generator input from the end backwards, so that offsets stay valid.
fn input(content: &[u8], edits: &[&InputEdit]) -> Option<Vec<u8>> {
    let mut edits = edits.to_vec();
    edits.sort_by_key(|edit| match edit.target.place {
        FileLocation::Line(start) => (0, std::cmp::Reverse(start)),
        _ => (1, std::cmp::Reverse(0)),
    });
    edits.iter().try_fold(content.to_vec(), |content, edit| {
        let value = match &edit.says {
            DesiredValue::Value(value) => Some(value.as_str()?),
            DesiredValue::Nothing => None,
            DesiredValue::Items(_) => return None,
        };
        match (&edit.target.place, value) {
            (FileLocation::Line(start), Some(value)) => {
                edit::env_with_value(&content, *start, value)
            }
            (FileLocation::Line(start), None) => edit::env_without(&content, *start),
            (FileLocation::NewLine(key), Some(value)) => {
                edit::env_with_new_line(&content, key, value)
            }
            (FileLocation::Content, Some(value)) => edit::content_with_value(value),
            (FileLocation::Value(_) | FileLocation::NewLine(_) | FileLocation::Content, _) => None,
        }
    })
}

/// Why a document cannot be edited, and at which field.
type Problem = (Option<String>, String);

/// Changes values of YAML.
fn document(content: &[u8], mut edits: Vec<(&Written, &DesiredValue)>) -> Result<Vec<u8>, Problem> {
    let text = &*yaml::encoding::decode(content)
        .ok_or_else(|| (None, "the file is not text".to_owned()))?;
    let values = yaml::values(text).map_err(|error| (None, error.to_string()))?;
    // Apply deeper and later edits first, so that positions stay valid.
    edits.sort_by(|(one, _), (other, _)| {
        let order = depth(other).cmp(&depth(one));
        order.then_with(|| one.part.cmp(&other.part))
    });
    let mut wanted: BTreeMap<usize, Value> = BTreeMap::new();
    for (written, says) in edits {
        let value = match wanted.entry(written.document) {
            Entry::Occupied(slot) => slot.into_mut(),
            Entry::Vacant(slot) => {
                let missing = || (None, "the document does not exist".to_owned());
                slot.insert(values.get(written.document).ok_or_else(missing)?.clone())
            }
        };
        say(value, &written.way, &written.part, says).ok_or_else(|| {
            let problem = "the file does not contain the value to change";
            (Some(spelled(&written.way)), problem.to_owned())
        })?;
    }
    let changes: Vec<(usize, &Value)> = wanted.iter().map(|(at, value)| (*at, value)).collect();
    let edited = yaml::edit(text, &changes).map_err(|error| (None, error.to_string()))?;
    Ok(edited.into_bytes())
}

fn depth(written: &Written) -> (usize, &[Step]) {
    (written.way.len(), &written.way)
}

/// Applies an edit at a path below a value; `None` if the path does not exist.
fn say(value: &mut Value, way: &[Step], part: &Part, says: &DesiredValue) -> Option<()> {
    // A path that continues through a string leads into an inline patch: first its document, then a value in it.
    let mut is_text =
        |length: &usize| find(value, &way[..*length]).is_some_and(|found| found.is_string());
    if let Some(length) = (1..way.len()).find(&mut is_text)
        && let [Step::Item(document), inner @ ..] = &way[length..]
    {
        let text = find(value, &way[..length])?;
        let mut values = yaml::values(text.as_str()?).ok()?;
        say(values.get_mut(*document)?, inner, part, says)?;
        *text = yaml::edit(text.as_str()?, &[(*document, &values[*document])])
            .ok()?
            .into();
        return Some(());
    }
    if let (DesiredValue::Nothing, Part::Whole) = (says, part) {
        let (last, above) = way.split_last()?;
        remove(find(value, above)?, last)?;
        // The list goes with its last entry.
        if matches!(above, [Step::Key(key)] if key == "replicas") && value["replicas"] == json!([])
        {
            value.as_object_mut()?.remove("replicas");
        }
        return Some(());
    }
    let value = make(value, way)?;
    match (says, part) {
        (DesiredValue::Value(wanted), Part::Whole) => *value = wanted.clone(),
        (DesiredValue::Value(entry), Part::Entry(_)) => list(value)?.push(entry.clone()),
        (DesiredValue::Items(items), Part::Items) => {
            let old = value.as_array()?.clone();
            let item = |item: &Placed| match item {
                Placed::Kept(at) => old.get(*at).cloned(),
                Placed::New(value) => Some(value.clone()),
            };
            *value = items.iter().map(item).collect::<Option<Vec<_>>>()?.into();
        }
        (says, part) => {
            let mut reference = ImageReference::read(value.as_str()?);
            let text = match says {
                DesiredValue::Value(text) => Some(text.as_str()?.to_owned()),
                DesiredValue::Nothing => None,
                DesiredValue::Items(_) => return None,
            };
            match part {
                Part::Name => reference.name = text?,
                Part::Tag => reference.tag = text,
                Part::Digest => reference.digest = text,
                Part::Items | Part::Whole | Part::Entry(_) => return None,
            }
            *value = reference.write().into();
        }
    }
    Some(())
}

pub(super) fn find<'v>(value: &'v mut Value, way: &[Step]) -> Option<&'v mut Value> {
    way.iter().try_fold(value, |value, step| match step {
        Step::Key(key) => value.get_mut(key),
        Step::Item(at) => value.get_mut(*at),
    })
}

/// Finds a value, creating missing parent fields.
fn make<'v>(value: &'v mut Value, way: &[Step]) -> Option<&'v mut Value> {
    way.iter().try_fold(value, |value, step| match step {
        Step::Key(key) => {
            if value.is_null() {
                *value = Value::Object(Map::new());
            }
            Some(value.as_object_mut()?.entry(key).or_insert(Value::Null))
        }
        Step::Item(at) => value.get_mut(*at),
    })
}

fn remove(value: &mut Value, step: &Step) -> Option<()> {
    match step {
        Step::Key(key) => value.as_object_mut().map(|fields| drop(fields.remove(key))),
        Step::Item(at) => {
            let items = value.as_array_mut()?;
            (*at < items.len()).then(|| drop(items.remove(*at)))
        }
    }
}

fn list(value: &mut Value) -> Option<&mut Vec<Value>> {
    if value.is_null() {
        *value = Value::Array(Vec::new());
    }
    value.as_array_mut()
}
