//! Changes an object through a list of inline patches, such as the `patches` of a Kustomization.
//!
//! That list is an overlay in all but its place. So the object and the entries for it become an overlay in memory,
//! and `kustomize::change` edits that like any other.

use std::collections::BTreeSet;

use kustomize::change::{DesiredChange, Normalizer, ObjectKey, PATCH_HEADER, Scope, change_render};
use kustomize::{self, Cache, PatchMode};
use model::{FileTree, RepoPath};
use serde_json::{Value, json};

use crate::memory::with_tree;

const OVERLAY: &str = "overlay/kustomization.yaml";

/// Whether an entry of `patches` is one that we have written.
pub fn is_own_patch(entry: &Value) -> bool {
    entry["patch"]
        .as_str()
        .is_some_and(|it| it.starts_with(PATCH_HEADER))
}

/// Whether an entry names this object and its kind, or only that kind.
pub(crate) fn is_for(entry: &Value, kind: &str, names: &[&str]) -> bool {
    let is_named = |name: &Value| {
        name.as_str()
            .is_some_and(|it| names.contains(&&*it.replace('\\', "")))
    };
    let target = &entry["target"];
    if target.is_object() {
        return target["kind"] == kind && (target["name"].is_null() || is_named(&target["name"]));
    }
    let documents = yaml::values(entry["patch"].as_str().unwrap_or_default()).unwrap_or_default();
    matches!(&documents[..], [only] if only["kind"] == kind && is_named(&only["metadata"]["name"]))
}

/// Returns lists of entries that may give an object another form, best first. The caller has to build them.
///
/// `names` are the name of its document and its deployed one. `render` returns the object as a list of entries gives
/// it, and `edit` makes the change in any render of it.
pub(crate) fn with_patch(
    entries: &[Value],
    (kind, names): (&str, [&str; 2]),
    render: &mut dyn FnMut(&[Value]) -> Option<Value>,
    edit: &Normalizer,
) -> Vec<Vec<Value>> {
    let all = Vec::from_iter((0..entries.len()).filter(|at| is_for(&entries[*at], kind, &names)));
    let own = Vec::from_iter(all.iter().copied().filter(|at| is_own_patch(&entries[*at])));
    // A person's patch may be for other objects too.
    let mut choices = vec![all, own];
    choices.dedup();

    let mut lists = Vec::new();
    for moved in choices {
        let rest = (0..entries.len()).filter(|at| !moved.contains(at));
        let Some(base) = render(&Vec::from_iter(rest.map(|at| entries[at].clone()))) else {
            continue;
        };
        let patches = Vec::from_iter(moved.iter().map(|at| &entries[*at]));
        let Some(edited) = edit_overlay((&base, names[0]), &patches, edit) else {
            continue;
        };

        let (ours, persons): (Vec<_>, Vec<_>) = edited.into_iter().partition(is_own_patch);
        let (mut list, mut persons) = (entries.to_vec(), persons.into_iter());
        for at in moved.iter().filter(|at| !is_own_patch(&entries[**at])) {
            list[*at]["patch"] = persons
                .next()
                .map_or(Value::Null, |mut it| it["patch"].take());
        }
        let earlier = Vec::from_iter(
            moved
                .iter()
                .copied()
                .filter(|at| is_own_patch(&entries[*at])),
        );
        let at = earlier.first().copied().unwrap_or(list.len());
        for position in earlier.iter().rev() {
            list.remove(*position);
        }

        // Another namespace may have an object of that name.
        let namespace = base["metadata"]
            .get("namespace")
            .filter(|_| !ours.is_empty());
        for namespace in [None].into_iter().chain(namespace.map(Some)) {
            let mut added = ours.clone();
            for (entry, namespace) in added.iter_mut().zip(namespace.into_iter().cycle()) {
                entry["target"]["namespace"] = namespace.clone();
            }
            lists.push([&list[..at], &added, &list[at..]].concat());
        }
    }
    lists
}

/// Returns the entries of an overlay after the edit of its only object.
fn edit_overlay(
    (base, name): (&Value, &str),
    patches: &[&Value],
    edit: &Normalizer,
) -> Option<Vec<Value>> {
    // Patches come before the namespace and the affixes of the name.
    let mut object = base.clone();
    object["metadata"].as_object_mut()?.remove("namespace");
    object["metadata"]["name"] = name.into();
    let key = ObjectKey {
        api_version: object["apiVersion"].as_str()?.to_owned(),
        kind: object["kind"].as_str()?.to_owned(),
        namespace: None,
        name: name.to_owned(),
    };
    let entry = |it: &&Value| match is_own_patch(it) {
        true => {
            let mut entry = Value::clone(it);
            entry["target"]
                .as_object_mut()
                .map(|it| it.remove("namespace"));
            entry
        }
        false => json!({"patch": it["patch"], "target": {"kind": key.kind}}),
    };
    let mut kustomization = json!({"resources": ["../base"]});
    if !patches.is_empty() {
        kustomization["patches"] = patches.iter().map(entry).collect();
    }

    let documents = [
        ("base/object.yaml", object),
        (
            "base/kustomization.yaml",
            json!({"resources": ["object.yaml"]}),
        ),
        (OVERLAY, kustomization),
    ];
    with_tree(documents.map(|(path, it)| (path.to_owned(), it)), |tree| {
        changed_entries(tree, key, edit)
    })
}

fn changed_entries(tree: FileTree<'_>, key: ObjectKey, edit: &Normalizer) -> Option<Vec<Value>> {
    let (file, mut cache) = (RepoPath::new(OVERLAY).ok()?, Cache::default());
    let root = file.parent();
    let render = kustomize::build_with(tree, &root, &mut cache).ok()?;
    let rendered = render.objects.first()?;
    let unchanged = DesiredChange {
        object: key,
        wanted: rendered.node.to_value(),
        names_namespace: None,
        normalizer: edit.ignoring_order(),
    };
    let nothing = BTreeSet::new();
    let scope = Scope::new(&root, PatchMode::Author)
        .owned(&nothing, &nothing)
        .inline_only();
    let desired = [unchanged.relative_to(rendered)];
    let changed = change_render(tree, (&root, &render), scope, &desired, &mut cache).ok()?;

    let text = std::str::from_utf8(
        changed
            .files
            .get(&file)
            .filter(|_| changed.files.len() == 1)?,
    )
    .ok()?;
    let edited = yaml::values(text).ok()?.into_iter().next()?;
    Some(edited["patches"].as_array().cloned().unwrap_or_default())
}
