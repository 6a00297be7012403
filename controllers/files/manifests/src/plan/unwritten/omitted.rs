//! Completes the differences of a plan from its decisions.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use model::{Edit, FieldPath, FileEntry, FileTree, ReadError};
use serde_json::Value;

use super::{Differences, OpaqueDigests, OpaqueValues};
use crate::plan::appliers::applied::edited_fields;
use crate::plan::desired_changes::{DesiredChange, DesiredChanges, named};
use crate::plan::wanted::{without_filled, without_namespace};
use crate::plan::{
    Decision, Intent, ObjectDecision, Omission, Outcome, RenderedFolder, encryption::sensitive,
    refuse,
};
use kustomize::fidelity::divergences;

/// Adds the objects and fields that no comparison has recorded.
pub(in crate::plan) fn complete(
    outcome: &mut Outcome,
    (intents, planned): (&[Intent], &DesiredChanges),
    tree: FileTree<'_>,
    mut folder: RenderedFolder<'_>,
) -> Result<(), ReadError> {
    let (differences, policy) = (&mut outcome.differences, folder.policy);
    // Generations and wholly refused edits are not among the planned changes.
    let all = LazyCell::new(|| named(intents));
    let object_of = |id| match planned.get(id).or_else(|| all.get(id)) {
        Some(DesiredChange::Upsert(object)) => Some(object),
        Some(DesiredChange::Remove(_)) | None => None,
    };
    for (id, field) in &outcome.supplied {
        if let Some(object) = object_of(id) {
            differences
                .of(object, policy)
                .add_fields(vec![field.clone()], &[&object.value().into()]);
        }
    }
    for ObjectDecision { id, decision } in &outcome.decisions {
        let Some(object) = object_of(id) else {
            continue;
        };
        if matches!(decision, Decision::Edited { .. } | Decision::Refused(_))
            && !differences.fields.contains_key(id)
        {
            compare_readable(differences, object, &mut folder)?;
        }
        match decision {
            Decision::LeftOut { why } => left_out(differences, object, why, tree, &mut folder)?,
            Decision::NoChange | Decision::Edited { .. } => {
                first_finalizer(differences, object, &mut folder)?;
            }
            Decision::Refused(_) => drop(differences.omitted.remove(id)),
            Decision::Created { .. } | Decision::Removed { .. } | Decision::Retained { .. } => {}
        }
    }
    Ok(())
}

/// Names the differing fields of an object that was decided without a comparison, as far as they can be read.
fn compare_readable(
    differences: &mut Differences,
    object: &Edit,
    folder: &mut RenderedFolder<'_>,
) -> Result<(), ReadError> {
    if let Some(held) = folder.value(object.id())? {
        let wanted = without_namespace(sensitive::wanted_open(
            &held,
            object,
            &folder.policy.defaults,
        ));
        let mut comparison = differences.of(object, folder.policy);
        comparison.is_secret = true;
        comparison.differs(&held, &wanted, !divergences(&held, &wanted).is_empty());
    }
    Ok(())
}

/// Records a left-out object as omitted if a user made or edited it, and as opaque if only a change can show that.
fn left_out(
    differences: &mut Differences,
    object: &Edit,
    why: &Omission,
    tree: FileTree<'_>,
    folder: &mut RenderedFolder<'_>,
) -> Result<(), ReadError> {
    let Some((code, path)) = why.reported() else {
        return Ok(());
    };
    let (id, live) = (object.id(), without_filled(object));
    let has_sharing = folder.policy.sharing.is_some();
    // Only an applier's marks tell the output of a template from an object with a similar name.
    let may_be_new = matches!(why, Omission::UnknownOrigin { .. })
        || (has_sharing && matches!(why, Omission::TokenInName(_)));
    // Decryption removes the keys in which sops keeps its metadata.
    let edited = edited_fields(object).filter(|it| !it.to_string().starts_with(".data.sops_"));
    let edited: Vec<FieldPath> = edited.cloned().collect();
    if may_be_new && !is_deployed(object, &live) {
        differences
            .omitted
            .insert(id.clone(), refuse::left_out(id, code, path, why));
    } else if !edited.is_empty() {
        differences
            .of(object, folder.policy)
            .add_fields(edited, &[&live]);
        differences
            .omitted
            .insert(id.clone(), refuse::left_out(id, code, path, why));
    } else if !has_sharing {
        let git = folder
            .value(id)?
            .unwrap_or_else(|| match tree.files.get(path) {
                Some(FileEntry::Regular { content, .. }) => {
                    BuildHasherDefault::<DefaultHasher>::new()
                        .hash_one(content)
                        .into()
                }
                Some(FileEntry::Symlink | FileEntry::Submodule) | None => Value::Null,
            });
        let opaque = OpaqueValues {
            refusal: refuse::left_out(id, code, path, why),
            digests: BTreeMap::from([(String::new(), OpaqueDigests::of(object, &git, &live))]),
        };
        differences.opaque.insert(id.clone(), opaque);
    }
    Ok(())
}

/// Whether an applier wrote the object, or it has the marks of a chart or a build.
fn is_deployed(object: &Edit, live: &Value) -> bool {
    let [labels, annotations] = ["labels", "annotations"].map(|map| &live["metadata"][map]);
    object.applier().is_some()
        || object.applied_at().is_some()
        || labels["app.kubernetes.io/managed-by"] == "Helm"
        || labels["heritage"] == "Helm"
        || labels["helm.sh/chart"].is_string()
        || annotations["helm.sh/hook"].is_string()
        || annotations["config.kubernetes.io/origin"].is_string()
}

fn first_finalizer(
    differences: &mut Differences,
    object: &Edit,
    folder: &mut RenderedFolder<'_>,
) -> Result<(), ReadError> {
    let is_changed = |fields: &[FieldPath]| fields.iter().any(|it| it.overlaps(&finalizers()));
    if !object.user_finalizers().is_empty()
        && object.changed_fields().is_none_or(is_changed)
        && folder
            .value(object.id())?
            .is_some_and(|held| lacks_finalizers(&held, object))
    {
        let refusal = refuse::first_finalizer(object.id(), folder.location(object.id()));
        differences
            .of(object, folder.policy)
            .omit(finalizers(), refusal);
    }
    Ok(())
}

pub(in crate::plan) fn finalizers() -> FieldPath {
    FieldPath::of_keys(&["metadata", "finalizers"])
}

/// Whether a user set a finalizer for which the document has no list.
pub(in crate::plan) fn lacks_finalizers(held: &Value, object: &model::DesiredObject) -> bool {
    !object.user_finalizers().is_empty() && !held["metadata"]["finalizers"].is_array()
}
