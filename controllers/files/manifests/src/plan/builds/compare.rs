//! Compares a build before and after documents are added or removed.

use std::collections::{BTreeMap, BTreeSet};

use model::{Edit, RepoPath, ResourceId};
use serde_json::Value;

use super::added_metadata::{Obstacle, first_obstacle, keep_unapplied};
use super::built::is_as_wanted;
use crate::folder::AcceptedFolder;
use crate::plan::explain::first_gap;
use crate::plan::policy::Policy;
use crate::plan::wanted::{comparable_built, without_namespace};
use kustomize::fidelity::keep_derived;
use kustomize::{Render, Rendered};
use yaml::NodePath;

/// The expected changes to the builds.
#[derive(Default)]
pub(in crate::plan) struct Expected<'w> {
    /// Removed objects.
    pub(in crate::plan) gone: BTreeSet<&'w ResourceId>,
    /// Added objects, each with its file.
    pub(in crate::plan) come: BTreeMap<&'w ResourceId, (&'w Edit, &'w RepoPath)>,
    /// Objects whose document is encrypted and so cannot be checked.
    pub(in crate::plan) unchecked: BTreeSet<&'w ResourceId>,
    /// Those of them that get a new file, each with that file.
    pub(in crate::plan) new_encrypted: BTreeMap<&'w ResourceId, (&'w Edit, &'w RepoPath)>,
}

/// An unexpected difference in a build.
pub(in crate::plan) struct Problem {
    pub(in crate::plan) message: String,
    /// The position of an object of the build, and its field.
    pub(in crate::plan) at: Option<(usize, NodePath)>,
}

impl Expected<'_> {
    /// Returns the objects that get a new document, each with its file.
    pub(in crate::plan) fn new_files(&self) -> impl Iterator<Item = (&ResourceId, &RepoPath)> {
        let plain = self.come.iter().map(|(id, (_, path))| (*id, *path));
        plain.chain(
            self.new_encrypted
                .iter()
                .map(|(id, (_, path))| (*id, *path)),
        )
    }

    /// Whether a build renders a removed or encrypted object.
    pub(in crate::plan) fn concerns(&self, folder: AcceptedFolder<'_>, render: &Render) -> bool {
        let mut objects = render.objects.iter();
        objects.any(|object| {
            let id = folder.identify(object);
            id.is_some_and(|id| {
                self.gone.contains(&id)
                    || self.unchecked.contains(&id)
                    || self.come.contains_key(&id)
            })
        })
    }
}

/// Returns how a build differs from what is expected.
pub(in crate::plan) fn compare(
    (folder, policy): (AcceptedFolder<'_>, &Policy),
    before: Option<&Render>,
    after: &Render,
    expected: &Expected<'_>,
    new: &BTreeSet<RepoPath>,
) -> Option<Problem> {
    let spoken_of = |id: &Option<ResourceId>| {
        id.as_ref().is_some_and(|id| {
            expected.gone.contains(id)
                || expected.come.contains_key(id)
                || expected.unchecked.contains(id)
        })
    };
    let identify = |render: &Render| -> Vec<Option<ResourceId>> {
        let objects = render.objects.iter();
        objects.map(|object| folder.identify(object)).collect()
    };
    let ids = identify(after);
    let mut found: BTreeSet<&ResourceId> = BTreeSet::new();
    for (at, (object, id)) in after.objects.iter().zip(&ids).enumerate() {
        let Some(id) = id else { continue };
        if expected.gone.contains(id) {
            return Some(whole(format!("{id} would still be built")));
        }
        if expected.new_encrypted.contains_key(id) {
            found.insert(id);
        }
        if let Some((live, _)) = expected.come.get(id) {
            if let Some((message, field)) = mismatch(object, live, policy) {
                let at = field.map(|field| (at, field));
                return Some(Problem { message, at });
            }
            found.insert(id);
        }
    }
    let missing = expected
        .new_files()
        .find(|(id, path)| new.contains(*path) && !found.contains(*id));
    if let Some((id, _)) = missing {
        return Some(whole(format!(
            "{id} would not be built, or in another namespace"
        )));
    }
    let before = before?;
    if let Some(message) = before.unrendered.difference(&after.unrendered) {
        return Some(whole(message));
    }
    let old_ids = identify(before);
    let mut old = before
        .objects
        .iter()
        .zip(&old_ids)
        .filter(|(_, id)| !spoken_of(id));
    let mut now = after
        .objects
        .iter()
        .zip(&ids)
        .filter(|(_, id)| !spoken_of(id));
    loop {
        match (old.next(), now.next()) {
            (None, None) => return None,
            (Some((old, _)), Some((now, _))) if old.stable_id() == now.stable_id() => {
                if !now.is_unchanged_since(old) {
                    return Some(whole(format!("{} would change too", now.title())));
                }
            }
            (Some((object, _)), _) | (None, Some((object, _))) => {
                let message = format!("{} would also be added, removed or moved", object.title());
                return Some(whole(message));
            }
        }
    }
}

/// Says how the render of a new document differs from the live object, and in which field. Server defaults and metadata
/// that applying will add are no difference.
fn mismatch(
    rendered: &Rendered,
    object: &Edit,
    policy: &Policy,
) -> Option<(String, Option<NodePath>)> {
    let live = Value::Object(object.new_document());
    if is_as_wanted(rendered, &live) {
        return None;
    }
    let (id, object) = (object.id(), object.restricted_to(None));
    let mut wanted = comparable_built(rendered, &rendered.node.to_value(), &object, policy);
    keep_unapplied(rendered, &object, || true, &mut wanted);
    if is_as_wanted(rendered, &wanted) {
        return None;
    }
    if let Some((field, obstacle)) = first_obstacle(rendered, &live) {
        let effect = match obstacle {
            Obstacle::Selector => "a selector",
            Obstacle::ImmutableTemplate => "an immutable template",
        };
        let message = format!(
            "the kustomization would add {field} to {id}, which changes {effect} of the live object"
        );
        return Some((message, Some(field)));
    }
    let field = difference(rendered, &wanted);
    let of = field
        .as_ref()
        .map_or_else(String::new, |field| format!("{field} of "));
    let message = format!(
        "{of}{id} would be built differently from the live object, because of what the kustomization adds or overrides"
    );
    Some((message, field))
}

fn whole(message: String) -> Problem {
    Problem { message, at: None }
}

/// Returns the first field in which an object is not as wanted, apart from its namespace.
fn difference(object: &Rendered, wanted: &Value) -> Option<NodePath> {
    let built = without_namespace(object.node.to_value());
    let mut wanted = without_namespace(wanted.clone());
    keep_derived(&object.node, &mut wanted);
    first_gap(&built, &wanted)
}
