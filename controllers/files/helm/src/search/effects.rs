//! Finds what a render changes beyond the edits.

use model::FieldPath;
use serde_json::Value;

use super::SideEffect;
use super::goal::Goal;
use super::image::Image;
use super::path::items;
use super::render::{Key, Random, Render, agree, ancestors, at, field_name};

#[derive(Default)]
pub(super) struct Effects {
    pub list: Vec<SideEffect>,
    /// Whether one is never allowed: it removes something, contradicts an edit or changes a selector.
    pub is_harmful: bool,
}

pub(super) fn between(
    before: &Render,
    after: &Render,
    goals: &[Goal<'_>],
    random: &Random,
) -> Effects {
    let mut effects = Effects::default();
    let selector = FieldPath::of_keys(&["spec", "selector"]);
    for (key, manifest, field) in before.changes(after) {
        let (old, new) = (before.value(key), after.value(key));
        let own = || goals.iter().filter(|it| it.key == *key);
        let is_edited = own().any(|it| it.field.overlaps(&field));
        let is_wanted = if is_edited {
            own().any(|it| field.starts_with(&it.field) && it.is_met(after))
        } else {
            agree(old, new, &field)
                || random.explains(key, manifest, &field)
                || (manifest.is_hook()
                    && after.objects.get(key).is_some_and(|it| it.is_hook())
                    && old.is_object()
                    && (matches!(&*key.kind, "Job" | "Pod")
                        || !loses(at(old, &field), at(new, &field))))
                || follows(key, &field, (before, after), goals)
                || own()
                    .next()
                    .is_some_and(|it| it.is_respelled(old, new, &field))
        };
        if !is_wanted {
            effects.is_harmful |= is_edited
                || loses(at(old, &field), at(new, &field))
                || field.starts_with(&selector);
            effects.list.push(SideEffect {
                kind: key.kind.clone(),
                name: key.name.clone(),
                field: field_name(&field),
            });
        }
    }
    effects
}

/// Returns the volumes, ports and variables that a workload names and lacks.
pub(super) fn dangling_references(object: &Value) -> Vec<String> {
    let spec = object
        .pointer("/spec/jobTemplate/spec")
        .unwrap_or(&object["spec"]);
    let pod = spec.pointer("/template/spec").unwrap_or(spec);
    let claims = items(&spec["volumeClaimTemplates"])
        .iter()
        .map(|it| &it["metadata"]);
    let names: Vec<_> = claims
        .chain(items(&pod["volumes"]))
        .map(|it| &it["name"])
        .collect();
    let containers = items(&pod["containers"])
        .iter()
        .chain(items(&pod["initContainers"]));
    let absent = |container: &Value| {
        let text = container.to_string();
        let lacks =
            |list: &str, name: &str| items(&container[list]).iter().all(|it| it["name"] != name);
        let mounts = items(&container["volumeMounts"])
            .iter()
            .filter(|it| !names.contains(&&it["name"]));
        let probes = ["livenessProbe", "readinessProbe", "startupProbe"].map(|it| &container[it]);
        let ports = probes
            .iter()
            .flat_map(|it| ["httpGet", "tcpSocket"].map(|key| it[key]["port"].as_str()))
            .flatten();
        let variables = text
            .split("$(")
            .skip(1)
            .filter_map(|it| Some(it.split_once(')')?.0));
        let absent = mounts
            .filter_map(|it| it["name"].as_str())
            .chain(ports.filter(|it| lacks("ports", it)))
            .chain(variables.filter(|it| lacks("env", it)));
        Vec::from_iter(absent.map(str::to_owned))
    };
    containers.flat_map(absent).collect()
}

fn loses(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), _) if new.is_object() => {
            old.iter().any(|(key, it)| loses(it, &new[key]))
        }
        (Value::Array(old), Value::Array(new)) => {
            new.len() < old.len()
                || old
                    .iter()
                    .any(|it| new.iter().all(|other| loses(it, other)))
        }
        _ => new.is_null(),
    }
}

/// Returns whether a field only repeats the edit: a hash, a version label, or the same image in the same object.
fn follows(
    key: &Key,
    field: &FieldPath,
    (before, after): (&Render, &Render),
    goals: &[Goal<'_>],
) -> bool {
    let texts = |key, field| {
        at(before.value(key), field)
            .as_str()
            .zip(at(after.value(key), field).as_str())
    };
    let Some((old, new)) = texts(key, field) else {
        return false;
    };
    let mut images = goals
        .iter()
        .filter(|it| it.field.key() == Some("image"))
        .filter_map(|it| Some((&it.key, texts(&it.key, &it.field)?)));
    let is_below = |map| ancestors(field).any(|it| it.key() == Some(map));
    let is_hash = |text: &str| {
        text.split(|it: char| !it.is_ascii_hexdigit())
            .any(|it| it.len() >= 32 && it.len() + 8 >= text.len())
    };
    if is_below("labels") {
        let version = new.trim_start_matches('v');
        !version.is_empty()
            && images.any(|(_, (was, is))| {
                was != is
                    && Image::parse(is)
                        .tag
                        .trim_start_matches('v')
                        .starts_with(version)
            })
    } else {
        (is_below("annotations") && is_hash(old) && is_hash(new))
            || images.any(|it| it == (key, (old, new)))
    }
}
