//! The objects and fields that a target leaves alone.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::wildcard::matches;
use crate::{ResourceId, TypeId};

type Object = Map<String, Value>;

/// The fields that identify an object. No pattern matches them.
const IDENTITY: [&[&str]; 5] = [
    &["apiVersion"],
    &["kind"],
    &["metadata"],
    &["metadata", "name"],
    &["metadata", "namespace"],
];

/// The parsed `spec.exclude`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exclusions {
    entries: Vec<Entry>,
    objects: BTreeSet<ResourceId>,
}

/// An empty list of patterns matches everything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    api_groups: Vec<String>,
    resources: Vec<String>,
    names: Vec<String>,
    fields: Vec<Vec<String>>,
}

/// The excluded fields of one object, each as the patterns of its pointer's segments.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExcludedFields(Vec<Vec<String>>);

impl Exclusions {
    /// Adds an entry of `spec.exclude`.
    ///
    /// # Errors
    /// Describes the first invalid pattern or pointer. The CRD's schema rejects the same entries.
    pub fn add(
        &mut self,
        api_groups: &[String],
        resources: &[String],
        names: &[String],
        fields: &[String],
    ) -> Result<(), String> {
        if [api_groups, resources, names, fields]
            .iter()
            .all(|it| it.is_empty())
        {
            return Err("set at least one of apiGroups, resources, names and fields".to_owned());
        }
        let in_resource = |c| matches!(c, 'a'..='z' | '0'..='9' | '-' | '*');
        if let Some(bad) = api_groups
            .iter()
            .find(|it| !it.chars().all(|c| c == '.' || in_resource(c)))
        {
            return Err(format!(
                "apiGroups has {bad:?}; use a lowercase group without a version, such as apps"
            ));
        }
        if let Some(bad) = resources
            .iter()
            .find(|it| it.is_empty() || !it.chars().all(in_resource))
        {
            return Err(format!(
                "resources has {bad:?}; use a lowercase plural without a group, such as deployments"
            ));
        }
        if let Some(bad) = names
            .iter()
            .find(|it| it.is_empty() || it.contains(|c| r"/%?[]{}()|^$\".contains(c)))
        {
            return Err(format!(
                "names has {bad:?}; use a name without a namespace, with * as the only wildcard"
            ));
        }
        let fields = fields
            .iter()
            .map(|it| parse_pointer(it).map_err(|why| format!("fields has {it:?}; {why}")));
        self.entries.push(Entry {
            api_groups: api_groups.to_vec(),
            resources: resources.to_vec(),
            names: names.to_vec(),
            fields: fields.collect::<Result<_, _>>()?,
        });
        Ok(())
    }

    /// Excludes one object.
    pub fn add_object(&mut self, id: ResourceId) {
        self.objects.insert(id);
    }

    /// Returns the objects that were added one by one.
    pub fn objects(&self) -> &BTreeSet<ResourceId> {
        &self.objects
    }

    /// Returns whether these have every entry of some others.
    pub(super) fn include(&self, others: &Self) -> bool {
        self.objects.is_superset(&others.objects)
            && others
                .entries
                .iter()
                .all(|entry| self.entries.contains(entry))
    }

    /// Returns whether every object of the type is excluded, so that it needs no watch.
    pub fn excludes_type(&self, type_id: &TypeId) -> bool {
        self.of_type(type_id)
            .any(|it| it.names.is_empty() && it.fields.is_empty())
    }

    /// Returns whether the whole object is excluded.
    pub fn excludes_object(&self, id: &ResourceId) -> bool {
        self.objects.contains(id) || self.of_object(id).any(|it| it.fields.is_empty())
    }

    /// Returns the excluded fields of an object.
    pub fn fields(&self, id: &ResourceId) -> ExcludedFields {
        ExcludedFields(
            self.of_object(id)
                .flat_map(|it| it.fields.clone())
                .collect(),
        )
    }

    fn of_type(&self, type_id: &TypeId) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|it| {
            selects(&it.api_groups, &type_id.group) && selects(&it.resources, &type_id.resource)
        })
    }

    fn of_object(&self, id: &ResourceId) -> impl Iterator<Item = &Entry> {
        self.of_type(&id.type_id)
            .filter(|it| selects(&it.names, id.name.as_str()))
    }
}

fn selects(patterns: &[String], text: &str) -> bool {
    patterns.is_empty() || patterns.iter().any(|it| matches(it, text))
}

fn parse_pointer(text: &str) -> Result<Vec<String>, &'static str> {
    let segments: Vec<_> = text
        .strip_prefix('/')
        .unwrap_or_default()
        .split('/')
        .collect();
    if segments.contains(&"") || !text.split('~').skip(1).all(|it| it.starts_with(['0', '1'])) {
        return Err(
            "use a JSON pointer such as /spec/replicas, with ~1 for / and ~0 for ~ in a key",
        );
    }
    if IDENTITY.contains(&segments.as_slice()) {
        return Err("it identifies the object, so omit fields to exclude the object");
    }
    // Leaving out an item would renumber the later ones.
    if segments
        .last()
        .is_some_and(|it| it.bytes().all(|byte| byte.is_ascii_digit()))
    {
        return Err("name the list or a field of the item; for a numeric key, append *");
    }
    Ok(segments
        .iter()
        .map(|it| it.replace("~1", "/").replace("~0", "~"))
        .collect())
}

impl ExcludedFields {
    /// Returns whether no field is excluded.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether a path of keys and list indexes leads to or into an excluded field.
    pub fn covers(&self, path: &[impl AsRef<str>]) -> bool {
        let path: Vec<_> = path.iter().map(AsRef::as_ref).collect();
        self.0.iter().any(|pointer| {
            path.get(..pointer.len()).is_some_and(|path| {
                !IDENTITY.contains(&path)
                    && pointer.iter().zip(path).all(|(it, key)| matches(it, key))
            })
        })
    }

    /// Removes the excluded fields from an object.
    pub fn remove(&self, object: &mut Object) {
        self.restore(&Object::new(), object);
    }

    /// Gives the excluded fields of an object their values in its document, and removes those that the document lacks.
    pub fn restore(&self, document: &Object, object: &mut Object) {
        for pointer in &self.0 {
            restore_map(pointer, &[], Some(document), object);
        }
    }
}

fn restore_map(pointer: &[String], at: &[&str], document: Option<&Object>, object: &mut Object) {
    let Some((pattern, rest)) = pointer.split_first() else {
        return;
    };
    let keys = object
        .keys()
        .chain(document.into_iter().flat_map(Map::keys));
    let keys: BTreeSet<_> = keys.filter(|key| matches(pattern, key)).cloned().collect();
    for key in &keys {
        let path = [at, &[key.as_str()]].concat();
        let kept = document.and_then(|it| it.get(key));
        let is_whole_list = rest == ["*"] && object.get(key).or(kept).is_some_and(Value::is_array);
        if rest.is_empty() || is_whole_list {
            if !IDENTITY.contains(&path.as_slice()) {
                object.remove(key);
                object.extend(kept.map(|it| (key.clone(), it.clone())));
            }
            continue;
        }
        // The API server omits these maps when they are empty. Other empty maps, such as `emptyDir`, have a meaning.
        let is_optional = !object.contains_key(key)
            || matches!(
                key.as_str(),
                "metadata" | "annotations" | "labels" | "data" | "binaryData"
            );
        let value = object.entry(key).or_insert_with(|| Object::new().into());
        restore_value(rest, &path, kept, value);
        if is_optional && value.as_object().is_some_and(Map::is_empty) {
            object.remove(key);
        }
    }
}

fn restore_value(pointer: &[String], at: &[&str], document: Option<&Value>, value: &mut Value) {
    match (value, pointer) {
        (Value::Object(map), _) => {
            restore_map(pointer, at, document.and_then(Value::as_object), map);
        }
        (Value::Array(items), [pattern, rest @ ..]) => {
            let known = document
                .and_then(Value::as_array)
                .map_or(&[][..], Vec::as_slice);
            let identity = |item: &Value| {
                item.get("name").cloned().unwrap_or_else(|| {
                    let mut rest_of_it = item.clone();
                    restore_value(rest, at, None, &mut rest_of_it);
                    rest_of_it
                })
            };
            let [old, new] = [known, items].map(|all| Vec::from_iter(all.iter().map(identity)));
            for (index, item) in items.iter_mut().enumerate() {
                if matches(pattern, &index.to_string()) {
                    let kept = same_item(&old, &new, index).map(|at| &known[at]);
                    restore_value(rest, at, kept, item);
                }
            }
        }
        _ => {}
    }
}

/// Finds the document's version of a list item by its name or other fields. An edited one without a name has its position.
fn same_item(old: &[Value], new: &[Value], index: usize) -> Option<usize> {
    let equal = [index]
        .into_iter()
        .chain(0..old.len())
        .find(|at| old.get(*at) == new.get(index));
    let is_edited = old
        .get(index)
        .is_some_and(|it| !it.is_string() && !new.contains(it));
    equal.or(is_edited.then_some(index))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(lists: [&str; 4]) -> Result<Exclusions, String> {
        let [groups, resources, names, fields] =
            lists.map(|it| it.split_whitespace().map(str::to_owned).collect::<Vec<_>>());
        let mut exclusions = Exclusions::default();
        exclusions.add(&groups, &resources, &names, &fields)?;
        Ok(exclusions)
    }

    fn web() -> ResourceId {
        ResourceId {
            type_id: TypeId::new("apps", "deployments"),
            namespace: None,
            name: crate::ObjectName::new("web").unwrap(),
        }
    }

    #[test]
    fn an_entry_excludes_a_type_an_object_or_fields() {
        for (entry, expected) in [
            (["apps", "", "", ""], (true, true, false)),
            (["", "deploy*", "db w*", ""], (false, true, false)),
            (["batch", "", "web", ""], (false, false, false)),
            (["", "", "web", "/spec"], (false, false, true)),
            (["", "", "db", "/spec"], (false, false, false)),
        ] {
            let (it, id) = (parse(entry).unwrap(), web());
            let has_field = it.fields(&id).covers(&["spec", "replicas"]);
            assert_eq!(
                (
                    it.excludes_type(&id.type_id),
                    it.excludes_object(&id),
                    has_field
                ),
                expected,
                "{entry:?}"
            );
        }
    }

    #[test]
    fn an_excluded_field_stays_with_its_unnamed_item() {
        let fields = parse(["", "", "", "/routes/*/weight"])
            .unwrap()
            .fields(&web());
        let document = json!({"routes": [{"host": "a", "weight": 9}]});
        for (live, expected) in [
            (
                json!([{"host": "b", "weight": 1}, {"host": "a"}]),
                json!([{"host": "b"}, {"host": "a", "weight": 9}]),
            ),
            (
                json!([{"host": "b", "weight": 1}]),
                json!([{"host": "b", "weight": 9}]),
            ),
        ] {
            let mut live = json!({"routes": live});
            fields.restore(document.as_object().unwrap(), live.as_object_mut().unwrap());
            assert_eq!(live["routes"], expected);
        }
    }

    #[test]
    fn invalid_patterns_and_pointers_are_rejected() {
        let patterns = [
            [""; 4],
            ["apps/v1", "", "", ""],
            ["", "Pod", "", ""],
            ["", "", "^a", ""],
        ];
        let pointers = [
            "spec.replicas",
            "/",
            "/a//b",
            "/a~b",
            "/metadata/name",
            "/spec/ports/0",
        ];
        for entry in patterns
            .into_iter()
            .chain(pointers.map(|it| ["", "", "", it]))
        {
            assert!(parse(entry).is_err(), "{entry:?}");
        }
    }

    #[test]
    fn excluded_fields_are_not_added_changed_or_removed() {
        let pointers = "/metadata/n* /metadata/*/a.io~1* /items/*/image /args/*";
        let fields = parse(["", "", "", pointers]).unwrap().fields(&web());
        let document = json!({
            "metadata": {"labels": {"a.io/x": "git", "other": "git"}},
            "items": [{"name": "b", "image": "git", "port": 1}],
            "args": ["git"],
        });
        let mut live = json!({
            "metadata": {"name": "web", "annotations": {"a.io/y": "live"}},
            "items": [{"name": "a", "image": "live"}, {"name": "b", "image": "live", "port": 2}],
            "args": ["live", "live"],
        });
        fields.restore(document.as_object().unwrap(), live.as_object_mut().unwrap());
        let expected = json!({
            "metadata": {"name": "web", "labels": {"a.io/x": "git"}},
            "items": [{"name": "a"}, {"name": "b", "image": "git", "port": 2}],
            "args": ["git"],
        });
        assert_eq!(live, expected);
    }
}
