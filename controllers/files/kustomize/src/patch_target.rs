//! The `target` in the entry of a patch that we write.
//!
//! Without one, the build fails once the base drops the patched object, and the applier deploys nothing more.

use serde_json::{Value, json};

use crate::graph::Reader;
use crate::object::{Home, Id};
use crate::remove::known;
use crate::{Render, Rendered};

/// Returns a target that selects an object by this id in a kustomization, and no other object.
///
/// Returns `None` if there is none, as for a core object beside one of the same kind and name in another API group.
pub(crate) fn exact(
    id: &Id,
    object: &Rendered,
    render: &Render,
    kustomization: &Reader,
) -> Option<Value> {
    let is_exact = |names_namespace: bool| {
        render.objects.iter().all(|other| {
            let ids = Vec::from_iter(known(other, render, kustomization));
            selects(id, names_namespace, &ids) == (other.id == object.id)
        })
    };
    // An object that is not rendered may have the same name, unless all of them end in one namespace.
    let may_have_namesake =
        !render.unrendered.inputs.is_empty() && kustomization.kustomization.namespace.is_none();
    let needs_namespace = id.namespace.spelled().is_some() || may_have_namesake;

    if !needs_namespace && is_exact(false) {
        return Some(shortest(id));
    }
    is_exact(true).then(|| with_namespace(id))
}

/// Returns whether a target is one that we write for an id.
pub(crate) fn is_for(target: &Value, id: &Id) -> bool {
    *target == shortest(id) || *target == with_namespace(id)
}

/// Returns the target for an id, without the namespace `default`.
pub(crate) fn shortest(id: &Id) -> Value {
    let mut target = json!({"kind": id.kind, "name": escaped(&id.name)});
    if !id.group.is_empty() {
        target["group"] = id.group.as_str().into();
    }
    if let Some(namespace) = id.namespace.spelled() {
        target["namespace"] = namespace.into();
    }
    target
}

fn with_namespace(id: &Id) -> Value {
    let mut target = shortest(id);
    if let Home::Namespace(namespace) = &id.namespace {
        target["namespace"] = namespace.as_str().into();
    }
    target
}

/// Returns whether the target for `id` selects an object that has had these ids, latest first. Kustomize compares the
/// latest and the first, and reads an empty group as any.
fn selects(id: &Id, names_namespace: bool, known: &[&Id]) -> bool {
    let Some((latest, first)) = known.first().zip(known.last()) else {
        return false;
    };
    let has_type = latest.kind == id.kind && (id.group.is_empty() || latest.group == id.group);
    let has_name = latest.name == id.name || first.name == id.name;
    let has_namespace = latest.namespace == id.namespace || first.namespace == id.namespace;
    has_type && has_name && (has_namespace || !names_namespace)
}

/// Kustomize reads the name as a regular expression.
fn escaped(name: &str) -> String {
    let mut escaped = String::new();
    for letter in name.chars() {
        if r"\.+*?()|[]{}^$".contains(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}
