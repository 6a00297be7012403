//! Reads Helm's output, and compares two renders.

use std::collections::{BTreeMap, BTreeSet};

use model::fields::diff_by_name;
use model::{DesiredObject, FieldPath, IssueKind};
use serde_json::Value;

use crate::Failure;

/// One rendered object, without null fields. Not `Debug`, because it may be a Secret.
#[derive(Clone)]
pub struct Manifest {
    /// The file that Helm names as its source.
    pub template: String,
    pub value: Value,
    /// Counts what `value` hides: a duplicate key, which Flux and kustomize reject, and null entries of maps.
    pub(super) defects: usize,
}

impl Manifest {
    /// Returns whether this is the object's manifest in a release of that namespace.
    pub fn is(&self, object: &DesiredObject, namespace: &str) -> bool {
        Self::describes(&self.value, object, namespace)
    }

    /// Like [`is`](Self::is), for any rendered object.
    pub fn describes(rendered: &Value, object: &DesiredObject, namespace: &str) -> bool {
        Key::of(rendered).is(object, namespace)
    }

    /// Returns whether Helm or Argo CD runs it as a hook.
    pub fn is_hook(&self) -> bool {
        let annotations = &self.value["metadata"]["annotations"];
        ["helm.sh/hook", "argocd.argoproj.io/hook"]
            .iter()
            .any(|key| annotations.get(key).is_some())
    }
}

/// Reads the output of `helm template`, or the manifest of a stored release.
///
/// # Errors
/// Fails if it is not YAML.
pub fn manifests(output: &str) -> Result<Vec<Manifest>, Failure> {
    let documents = yaml::read(output).map_err(|error| Failure {
        issue: IssueKind::HelmRenderFailed,
        is_transient: false,
        message: "the chart's output is not valid YAML".to_owned(),
        remedy: "check the chart and its values with `helm template`".to_owned(),
        output: Some(error.to_string()),
    })?;

    let sources: BTreeMap<u32, &str> = (1..)
        .zip(output.lines())
        .filter_map(|(at, line)| Some((at, line.strip_prefix("# Source: ")?)))
        .collect();

    let mut found = Vec::new();
    for mut document in documents {
        let template = sources
            .range(..=document.line)
            .next_back()
            .map_or("", |(_, source)| *source);
        let has_duplicate_key = document
            .problem
            .is_some_and(|(_, problem)| problem.starts_with("duplicate key"));
        let is_list = document.value["kind"]
            .as_str()
            .is_some_and(|kind| kind.ends_with("List"));
        let values = match document.value.get_mut("items") {
            Some(Value::Array(items)) if is_list => std::mem::take(items),
            _ => vec![document.value],
        };
        for mut value in values.into_iter().filter(Value::is_object) {
            let defects = usize::from(has_duplicate_key) + null_entries(&value);
            if value.get("kind").is_some() {
                drop_nulls(&mut value);
            }
            found.push(Manifest {
                template: template.to_owned(),
                value,
                defects,
            });
        }
    }
    Ok(found)
}

/// Counts the nulls that the API server reads as zero or as empty text. A null field of a struct is just absent.
fn null_entries(value: &Value) -> usize {
    const MAPS: [&str; 8] = [
        "annotations",
        "data",
        "labels",
        "limits",
        "matchLabels",
        "nodeSelector",
        "requests",
        "selector",
    ];
    let count = |(key, child): (&String, &Value)| match child {
        Value::Object(map) if MAPS.contains(&key.as_str()) => {
            map.values().filter(|entry| entry.is_null()).count()
        }
        _ => null_entries(child),
    };
    match value {
        Value::Object(map) => map.iter().map(count).sum(),
        Value::Array(items) => items.iter().map(null_entries).sum(),
        _ => 0,
    }
}

fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, child| !child.is_null());
            map.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}

/// The identity of a manifest in a render.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub kind: String,
    pub name: String,
    group: String,
    namespace: String,
    /// Tells manifests of the same name apart.
    occurrence: usize,
}

impl Key {
    pub(super) fn of(value: &Value) -> Self {
        let text = |field: &Value| field.as_str().unwrap_or_default().to_owned();
        Self {
            kind: text(&value["kind"]),
            name: text(&value["metadata"]["name"]),
            group: text(&value["apiVersion"])
                .split_once('/')
                .unwrap_or_default()
                .0
                .to_owned(),
            namespace: text(&value["metadata"]["namespace"]),
            occurrence: 0,
        }
    }

    pub(super) fn is(&self, object: &DesiredObject, default_namespace: &str) -> bool {
        let id = object.id();
        let namespace = if self.namespace.is_empty() {
            default_namespace
        } else {
            &self.namespace
        };
        self.kind == object.served().kind
            && self.name == id.name.as_str()
            && *self.group == *id.type_id.group
            && id
                .namespace
                .as_ref()
                .is_none_or(|own| own.as_str() == namespace)
    }
}

/// The objects of a release.
#[derive(Clone, Default)]
pub(super) struct Render {
    pub objects: BTreeMap<Key, Manifest>,
    /// Null unless they were asked for.
    pub effective_values: Value,
}

impl Render {
    pub(super) fn parse(output: &str) -> Result<Self, Failure> {
        let mut render = Self::default();
        for mut manifest in manifests(output)? {
            let mut key = Key::of(&manifest.value);
            if key.kind.is_empty()
                && let Some(values) = manifest.value.get_mut("effectiveValues")
            {
                render.effective_values = values.take();
                continue;
            }
            while render.objects.contains_key(&key) {
                key.occurrence += 1;
            }
            render.objects.insert(key, manifest);
        }
        Ok(render)
    }

    /// Returns null for an object that is not rendered.
    pub(super) fn value(&self, key: &Key) -> &Value {
        self.objects
            .get(key)
            .map_or(&Value::Null, |manifest| &manifest.value)
    }

    /// Returns the fields that differ. An object that came or went has the empty path.
    pub(super) fn changes<'a>(
        &'a self,
        other: &'a Self,
    ) -> Vec<(&'a Key, &'a Manifest, FieldPath)> {
        let objects: BTreeMap<_, _> = other.objects.iter().chain(&self.objects).collect();
        let mut found = Vec::new();
        for (key, manifest) in objects {
            let fields = diff_by_name(self.value(key), other.value(key));
            found.extend(fields.into_iter().map(|field| (key, manifest, field)));
        }
        found
    }
}

/// What differs between renders of the same values.
#[derive(Default)]
pub(super) struct Random {
    fields: BTreeSet<(Key, FieldPath)>,
    /// The templates and kinds of objects with a random name.
    names: BTreeSet<(String, String)>,
}

impl Random {
    pub(super) fn learn(&mut self, first: &Render, second: &Render) {
        for (key, manifest, field) in first.changes(second) {
            if field.parent().is_none() {
                self.names
                    .insert((manifest.template.clone(), key.kind.clone()));
            }
            self.fields.insert((key.clone(), field));
        }
    }

    pub(super) fn overlaps(&self, key: &Key, field: &FieldPath) -> bool {
        self.fields
            .iter()
            .any(|(random_key, random_field)| *random_key == *key && random_field.overlaps(field))
    }

    pub(super) fn explains(&self, key: &Key, manifest: &Manifest, field: &FieldPath) -> bool {
        match field.parent() {
            None => self
                .names
                .contains(&(manifest.template.clone(), key.kind.clone())),
            Some(_) => self.fields.contains(&(key.clone(), field.clone())),
        }
    }
}

/// Returns a field's value, or null.
pub(super) fn at<'a>(object: &'a Value, field: &FieldPath) -> &'a Value {
    field.get(object).unwrap_or(&Value::Null)
}

pub(super) fn agree(a: &Value, b: &Value, field: &FieldPath) -> bool {
    yaml::same(at(a, field), at(b, field))
}

/// Returns the field and everything around it, innermost first.
pub(super) fn ancestors(field: &FieldPath) -> impl Iterator<Item = FieldPath> {
    std::iter::successors(Some(field.clone()), FieldPath::parent)
}

pub(super) fn field_name(field: &FieldPath) -> String {
    field.to_string().trim_start_matches('.').to_owned()
}
