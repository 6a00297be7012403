//! Cases made from single YAML files. Each gets its own folder, so that a refused file does not hide others.

use std::sync::Arc;

use differential::change::Change;
use differential::corpus::Text;
use differential::plain_folders::case::{Case, FOLDER, Keys, path};
use differential::plain_folders::objects::{TEAM, catalog};
use differential::rng::Rng;
use differential::vectors::Vector;
use manifests::Intent;
use manifests::plan::Policy;
use model::sanitize::sanitize;
use model::{FilesInMemory, FolderPath, LiveObject, ServedType, TypeId};
use serde_json::Value;
use source::catalog::exclusion::is_excluded;

use crate::parity::scenario::Scenario;

/// The fields that turn any mapping into a manifest.
const IDENTITY: [(&str, &str); 3] = [
    ("apiVersion", "example.com/v1alpha1"),
    ("kind", "Widget"),
    ("metadata", "{name: one}"),
];

/// Makes a random change to each object of a file.
pub(crate) fn of_text(text: &Text) -> Scenario {
    let mut rng = Rng::of(text.name.as_bytes());
    of(&text.name, &text.bytes, |_, value| {
        let mut changed = (0..20).filter_map(|_| rng.one(&Change::ALL).apply(value, &mut rng));
        changed.find(|changed| identity(changed) == identity(value))
    })
}

/// Makes the change of a vector.
pub(crate) fn of_vector(vector: &Vector) -> Scenario {
    of(&vector.name, &vector.before, |index, value| {
        let mut value = (index == vector.doc).then(|| value.clone())?;
        vector.change(&mut value)?;
        Some(value)
    })
}

fn of(title: &str, text: &str, mut change: impl FnMut(usize, &Value) -> Option<Value>) -> Scenario {
    let text = with_identity(text);
    let mut before = FilesInMemory::default();
    before.put(&path("file.yaml"), text.as_bytes());
    let policy = Policy::new(FolderPath::new(FOLDER).unwrap(), catalog());
    let mut scenario = Scenario::of(title.to_owned(), Case::of(before, Vec::new(), policy));
    scenario.case.keys = Keys::Both;
    for (index, value) in yaml::values(&text).unwrap_or_default().iter().enumerate() {
        let intent = change(index, value).and_then(|value| upsert(&mut scenario, value));
        scenario.case.intents.extend(intent);
    }
    scenario
}

fn identity(value: &Value) -> [Option<&Value>; 4] {
    [
        "/apiVersion",
        "/kind",
        "/metadata/name",
        "/metadata/namespace",
    ]
    .map(|field| value.pointer(field))
}

/// Adds missing identity fields to a single mapping, since only manifests are edited.
fn with_identity(text: &str) -> String {
    let values = yaml::values(text).unwrap_or_default();
    let [Value::Object(fields)] = &values[..] else {
        return text.to_owned();
    };
    let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let lacking = IDENTITY
        .iter()
        .filter(|(key, _)| !fields.contains_key(*key));
    let lines: String = lacking
        .flat_map(|(key, value)| [*key, ": ", *value, end])
        .collect();
    let is_one = |text: &String| yaml::values(text).is_ok_and(|values| values.len() == 1);
    let tried = [format!("{lines}{text}"), format!("{text}{end}{lines}")];
    tried
        .into_iter()
        .find(is_one)
        .unwrap_or_else(|| text.to_owned())
}

/// Makes an upsert from a document and adjusts the policy to match it; `None` if it is not mirrored.
fn upsert(scenario: &mut Scenario, mut value: Value) -> Option<Intent> {
    let served = served(scenario, &value).filter(|served| !is_excluded(&served.type_id, &[]))?;
    let metadata = value.get_mut("metadata")?.as_object_mut()?;
    if served.namespaced && !metadata.contains_key("namespace") {
        metadata.insert("namespace".to_owned(), TEAM.into());
        scenario.case.policy.serialize_namespace = Some(false);
    }
    let live = LiveObject {
        served: Arc::new(served),
        value: value.as_object()?.clone(),
    };
    let object = sanitize(&live).ok()?;
    scenario.live.insert(object.id().clone(), value);
    Some(Intent::whole(Arc::new(object)))
}

/// Returns the type of a document, and registers it as a custom type if it is unknown.
fn served(scenario: &mut Scenario, value: &Value) -> Option<ServedType> {
    let text = |key: &str| value.get(key)?.as_str().filter(|text| !text.is_empty());
    let (api_version, kind) = (text("apiVersion")?, text("kind")?);
    if kind.ends_with("List") {
        return None;
    }
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let version = version.to_owned();
    if let Some(known) = scenario
        .types()
        .find(|it| &*it.type_id.group == group && it.kind == kind)
    {
        return Some(ServedType {
            version,
            ..known.clone()
        });
    }
    scenario.custom.push(ServedType {
        type_id: TypeId::new(group, format!("customs{}", scenario.custom.len())),
        version,
        kind: kind.to_owned(),
        namespaced: true,
        sensitive: false,
    });
    scenario.custom.last().cloned()
}
