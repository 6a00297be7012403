//! Live objects that are not what a folder builds to any more, and what becomes of the folder.

use std::collections::BTreeMap;

use kustomize::change::{Changed, DesiredChange, Normalizer, ObjectKey, change_with};
use kustomize::node::{Content, Supplier};
use kustomize::{Cache, PatchMode, Render, Rendered};
use model::FolderPath;
use serde_json::{Map, Value, json};

use super::archive::Files;
use super::ours;
use crate::rng::Rng;

/// A folder with objects that were changed live.
#[derive(Debug, Clone)]
pub struct Live {
    /// The files.
    pub files: Files,
    /// Where files may be written.
    pub writable: FolderPath,
    /// Whether patches may be written.
    pub patches: PatchMode,
    /// The objects of the build.
    pub before: Vec<Value>,
    /// The objects that were changed, by their positions in the build.
    pub desired_changes: BTreeMap<usize, DesiredChange>,
}

/// What a folder and its objects have to be after a change.
#[derive(Debug)]
pub struct Outcome {
    /// The files.
    pub files: Files,
    /// The objects that they have to build to.
    pub expected: Vec<Value>,
    /// How many changed objects the folder builds to now.
    pub landed: usize,
    /// What was refused and why, in words.
    pub refused: Vec<String>,
}

impl Live {
    /// Changes a few values of some objects; nothing where there is none to change.
    pub fn new(files: &Files, render: &Render, rng: &mut Rng, root: &str) -> Option<Self> {
        let before: Vec<Value> = render.objects.iter().map(|it| it.node.to_value()).collect();
        let writable = match rng.below(3) {
            0 => FolderPath::new(root).ok()?,
            _ => FolderPath::root(),
        };
        let mut wanted: BTreeMap<usize, Value> = BTreeMap::new();
        for _ in 0..=rng.below(3) {
            let at = rng.below(before.len());
            let object = before.get(at)?;
            let pointer = rng.pick(&pointers(object))?.clone();
            let new = other(object.pointer(&pointer)?, &pointer, rng);
            // Often whatever has the same value at the same place becomes the same, as a roll-out does it.
            let is_wide = rng.once_in(2);
            for (index, other) in before.iter().enumerate() {
                let is_same = other.pointer(&pointer) == object.pointer(&pointer);
                if index == at || (is_wide && is_same) {
                    let wanted = wanted.entry(index).or_insert_with(|| other.clone());
                    put(wanted, &pointer, new.clone());
                }
            }
        }
        let desired_changes = wanted.into_iter().filter_map(|(at, wanted)| {
            let object = key(&render.objects[at])?;
            let change = DesiredChange {
                object,
                wanted,
                names_namespace: None,
                normalizer: Normalizer::default(),
            };
            Some((at, change))
        });
        Some(Self {
            files: files.clone(),
            writable,
            patches: rng.one(&[PatchMode::ReadOnly, PatchMode::Edit, PatchMode::Author]),
            desired_changes: desired_changes.collect(),
            before,
        })
    }

    /// Changes one value of one object or adds a key to it, in an overlay. Values keep their type and need no quotes,
    /// since an edit cannot bring back a spelling that the value in between does not have.
    pub fn of_one_value(files: &Files, render: &Render, rng: &mut Rng, root: &str) -> Option<Self> {
        let before: Vec<Value> = render.objects.iter().map(|it| it.node.to_value()).collect();
        let at = rng.below(before.len());
        let mut wanted = before.get(at)?.clone();
        let mut all = pointers(&wanted);
        if rng.once_in(3) {
            all.retain(|pointer| pointer.ends_with("/image") || pointer == "/spec/replicas");
        }
        // A renamed list item is another item.
        let pointer = rng
            .pick(&all)
            .filter(|pointer| !pointer.ends_with("/name"))?;
        // An undo cannot tell whether a document had an empty mapping or none.
        let node = pointer
            .split('/')
            .skip(1)
            .try_fold(&render.objects[at].node, |node, key| match &node.content {
                Content::Sequence(items) => items.get(key.parse::<usize>().ok()?),
                _ => node.get(key),
            });
        let empty = format!("{}: {{}}", pointer.rsplit('/').next()?);
        let may_be_empty = super::archive::text(files).contains(&empty);
        let has_own_key = node.is_some_and(|node| match &node.content {
            Content::Mapping(fields) => fields.values().any(|it| match it.supplier {
                Supplier::Document(_) => true,
                Supplier::Patch(_) => !may_be_empty,
                _ => false,
            }),
            _ => false,
        });
        let value = wanted.pointer_mut(pointer)?;
        match value {
            Value::String(text) if pointer.ends_with("/image") => {
                let name = text.split(['@', ':']).next()?;
                *text = format!("{name}{}", rng.one(&[":live", ":live@sha256:ab"]));
            }
            // We quote these, as YAML 1.1 reads them as booleans.
            Value::String(text)
                if ["y", "n", "on", "off", "yes", "no"].contains(&text.as_str()) =>
            {
                return None;
            }
            Value::String(text) if !text.is_empty() && !text.contains('\n') => {
                text.push_str("-live");
            }
            Value::Number(number) => *value = (number.as_u64()? + 1).into(),
            Value::Object(fields)
                if has_own_key || (pointer == "/metadata/labels" && !fields.is_empty()) =>
            {
                fields.insert("live".to_owned(), "new".into());
            }
            _ => return None,
        }
        let change = DesiredChange {
            object: key(&render.objects[at])?,
            wanted,
            names_namespace: None,
            normalizer: Normalizer::default(),
        };
        Some(Self {
            files: files.clone(),
            writable: FolderPath::new(root).ok()?,
            patches: rng.one(&[PatchMode::ReadOnly, PatchMode::Author, PatchMode::Author]),
            desired_changes: BTreeMap::from([(at, change)]),
            before,
        })
    }

    /// Returns the change that takes this one back.
    pub fn undo(&self, outcome: &Outcome) -> Self {
        let mut undo = self.clone();
        undo.files = outcome.files.clone();
        undo.before = outcome.expected.clone();
        for (at, change) in &mut undo.desired_changes {
            change.wanted = self.before[*at].clone();
        }
        undo
    }

    /// Lets the folder follow the objects.
    ///
    /// # Errors
    /// Returns why the folder is not rendered, in words, that a file was written that must not be, or that the order of
    /// the objects made a difference.
    pub fn follow(&self, root: &str) -> Result<Outcome, String> {
        let tree = ours::tree(&self.files)?;
        let mut desired_changes: Vec<DesiredChange> =
            self.desired_changes.values().cloned().collect();
        let root = FolderPath::new(root).map_err(|error| error.to_string())?;
        let mut cache = Cache::default();
        let changed = change_with(
            tree.tree(),
            &root,
            (&self.writable, self.patches),
            &desired_changes,
            &mut cache,
        );
        let changed: Changed = changed.map_err(|error| error.to_string())?;
        desired_changes.reverse();
        let again = change_with(
            tree.tree(),
            &root,
            (&self.writable, self.patches),
            &desired_changes,
            &mut cache,
        );
        if again.map_err(|error| error.to_string())? != changed {
            return Err("another order of the objects makes another change".to_owned());
        }
        let mut files = self.files.clone();
        for (path, bytes) in changed.files {
            if !self.writable.contains(&path)
                || !(files.contains_key(path.as_str()) || self.patches == PatchMode::Author)
            {
                return Err(format!("{path} is written"));
            }
            files.insert(path.to_string(), bytes);
        }
        files.retain(|path, _| {
            !changed
                .removed
                .iter()
                .any(|removed| removed.as_str() == path)
        });
        let refused: BTreeMap<&ObjectKey, _> = changed
            .refused
            .iter()
            .map(|(key, refusal)| (key, refusal))
            .collect();
        let mut expected = self.before.clone();
        let mut landed = 0;
        for (at, change) in &self.desired_changes {
            if !refused.contains_key(&change.object) {
                expected[*at] = change.wanted.clone();
                landed += 1;
            }
        }
        Ok(Outcome {
            files,
            expected,
            landed,
            refused: refused.values().map(ToString::to_string).collect(),
        })
    }
}

fn key(object: &Rendered) -> Option<ObjectKey> {
    let text = |key: &str| Some(object.node.get(key)?.as_str()?.to_owned());
    Some(ObjectKey {
        api_version: text("apiVersion")?,
        kind: text("kind")?,
        namespace: object.namespace().map(str::to_owned),
        name: object.id.name.clone(),
    })
}

/// Returns the ways to every value but those that say which object it is.
fn pointers(object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    gather(object, String::new(), &mut found);
    let identity = [
        "/apiVersion",
        "/kind",
        "/metadata",
        "/metadata/name",
        "/metadata/namespace",
    ];
    found.retain(|pointer| !pointer.is_empty() && !identity.contains(&pointer.as_str()));
    found
}

fn gather(value: &Value, pointer: String, found: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                let key = key.replace('~', "~0").replace('/', "~1");
                gather(value, format!("{pointer}/{key}"), found);
            }
        }
        Value::Array(items) => {
            for (at, value) in items.iter().enumerate() {
                gather(value, format!("{pointer}/{at}"), found);
            }
        }
        _ => {}
    }
    found.push(pointer);
}

/// Returns what becomes of a value; nothing where it goes.
fn other(value: &Value, pointer: &str, rng: &mut Rng) -> Option<Value> {
    if rng.once_in(6) {
        return None;
    }
    Some(match value {
        Value::String(text) if pointer.ends_with("/image") => {
            let name = text.split(['@', ':']).next().unwrap_or_default();
            let suffix = rng.one(&[":7", ":1.10", "", "@sha256:ab", ":7@sha256:ab"]);
            let name = if rng.once_in(4) { "live/name" } else { name };
            format!("{name}{suffix}").into()
        }
        Value::String(_) => rng.one(&["live", "on", "1.0", "two\nlines\n", ""]).into(),
        Value::Number(_) => rng.below(9).into(),
        Value::Bool(flag) => (!flag).into(),
        Value::Null => "live".into(),
        Value::Array(items) => {
            let mut items = items.clone();
            match rng.below(3) {
                0 => items.reverse(),
                1 => items.insert(rng.below(items.len() + 1), like(items.first())),
                _ => items.push(like(items.first())),
            }
            items.into()
        }
        Value::Object(fields) => {
            let mut fields = fields.clone();
            fields.insert("live".to_owned(), "new".into());
            fields.into()
        }
    })
}

/// Returns an item for a list that begins with another one.
fn like(item: Option<&Value>) -> Value {
    match item {
        Some(Value::Object(fields)) => {
            let mut fields: Map<String, Value> = fields.clone();
            if fields.contains_key("name") {
                fields.insert("name".to_owned(), "live".into());
            }
            for key in ["containerPort", "port"] {
                if fields.contains_key(key) {
                    fields.insert(key.to_owned(), 4711.into());
                }
            }
            fields.into()
        }
        Some(Value::Number(_)) => 4711.into(),
        _ => json!("live"),
    }
}

fn put(object: &mut Value, pointer: &str, new: Option<Value>) {
    let Some((above, last)) = pointer.rsplit_once('/') else {
        return;
    };
    let last = last.replace("~1", "/").replace("~0", "~");
    match (object.pointer_mut(above), new) {
        (Some(Value::Object(fields)), Some(new)) => {
            fields.insert(last, new);
        }
        (Some(Value::Object(fields)), None) => {
            fields.remove(&last);
        }
        (Some(Value::Array(items)), new) => {
            let at = last.parse().unwrap_or(usize::MAX);
            match new {
                Some(new) if at < items.len() => items[at] = new,
                None if at < items.len() => {
                    items.remove(at);
                }
                _ => {}
            }
        }
        _ => {}
    }
}
