//! Reduces live objects for a preview or a command, which know no commit that the cluster matched.

use std::collections::BTreeSet;
use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{Intent, Policy};
use model::edit::OldValue;
use model::{CommitId, DesiredObject, Edit, FieldPath, ReadError, ResourceId};

use super::evidence::{Differences, Evidence, MAY_BE_OLD, MISSING, expires, hidden_edits};
use super::working_copy::{self, History};
use crate::autoscalers::replicas;
use crate::conflicts::FieldDecision;
use crate::{Doubt, Input, Planner};

/// Objects, each with a commit.
pub(crate) type Overwritten = BTreeSet<(ResourceId, CommitId)>;

/// What [`keep_edits`] has found beside the edits.
#[derive(Default)]
pub(crate) struct Kept {
    pub(crate) doubts: Vec<Doubt>,
    /// The commits whose values an edit replaces.
    pub(crate) overwritten: Overwritten,
}

struct Compared<'a> {
    object: &'a mut Arc<Edit>,
    differences: Differences,
    /// The fields that are as `kubectl apply` left them.
    applied: Vec<FieldPath>,
    /// What the edits replaced.
    old: Vec<OldValue>,
}

/// Restricts each object that has its field managers to the fields that editors changed. An object without such fields
/// stays in its intent, so that the plan has a decision for it.
pub(crate) fn keep_edits(
    planner: &mut Planner<'_>,
    intents: &mut [Intent],
    policy: &Policy,
) -> Result<Kept, ReadError> {
    let mut policy = policy.clone();
    let namespaces = intents
        .iter_mut()
        .flat_map(Intent::objects_mut)
        .filter_map(|it| it.id().namespace.clone());
    policy.source_namespaces.extend(namespaces.map(Some));
    let Some(mut tip) = RenderedFolder::read(planner.folder, planner.tree, &policy)? else {
        return Ok(Kept::default());
    };
    let has_no_applier = policy.sharing.as_ref().is_none_or(|it| it.has_no_applier);
    let mut all = Vec::new();
    for intent in intents {
        let is_snapshot =
            planner.input == Input::Snapshot || matches!(intent, Intent::Sweep { .. });
        protect_expired(intent, &mut tip)?;
        for object in intent.objects_mut() {
            let is_applied = object.ownership().has_applier();
            // A folder that the object's applier does not share is a copy of it.
            if !object.has_ownership()
                || object.other_applier().is_some()
                || (is_applied && policy.sharing.is_none())
            {
                continue;
            }
            let document = tip.value(object.id())?;
            let of_component = || {
                policy
                    .is_working_copy
                    .then(|| tip.component_objects().get(object.id()).cloned())?
            };
            let Some(document) = document.or_else(of_component) else {
                *object = Arc::new(object.restricted_to(is_applied.then(Vec::new)));
                continue;
            };
            let mut differences = Differences::of(&tip, &document, object);
            if policy.is_working_copy {
                differences.add_overridden(&tip, object);
            }
            let applied = applied_by_kubectl(&differences, object);
            differences.revise(&MAY_BE_OLD, &Evidence::Edit, |_| {
                !(is_snapshot && has_no_applier)
            });
            let applier = object.applier().filter(|_| is_applied);
            let may_drop = planner
                .guard
                .zip(applier)
                .is_some_and(|(guard, it)| !guard.is_verified(it));
            differences.revise(&MISSING, &Evidence::Automatic, |_| may_drop);
            differences.revise(&MISSING, &Evidence::Edit, |_| !is_snapshot);
            // The planner asks whether an autoscaler set a count that has lost its manager.
            // One is also the default of a manifest that had no count.
            let is_scaled = !is_snapshot
                && object.has_unmanaged_replicas()
                && replicas()
                    .get(&document)
                    .zip(replicas().get(&object.value().into()))
                    .is_some_and(|(held, live)| held != live && *live != 1);
            let hidden = hidden_edits(&tip, &document, object)
                .into_iter()
                .chain(is_scaled.then(replicas));
            differences
                .fields
                .extend(hidden.map(|it| (it, Evidence::Edit)));
            if differences.fields.is_empty() {
                *object = Arc::new(object.restricted_to(is_applied.then(Vec::new)));
            } else {
                all.push(Compared {
                    object,
                    differences,
                    applied,
                    old: Vec::new(),
                });
            }
        }
    }
    let mut kept = Kept::default();
    if let Some(history) = planner.history {
        kept.overwritten = resolve_conflicts(&mut all, &mut tip, history)?;
    }

    for Compared {
        object,
        differences,
        old,
        ..
    } in all
    {
        let has_texts = old
            .iter()
            .filter_map(OldValue::value)
            .any(|value| value.as_str().is_some_and(|text| text.contains('\n')));
        if !differences.are_all_edits()
            || has_texts
            || object.ownership().has_applier()
            || tip.deployed(object).is_some()
        {
            let (edits, doubt) = differences.split(object);
            *object = Arc::new(object.restricted_to(Some(edits)).with_old_values(old));
            kept.doubts.extend(doubt);
        }
    }
    Ok(kept)
}

fn protect_expired(intent: &mut Intent, tip: &mut RenderedFolder<'_>) -> Result<(), ReadError> {
    if let Intent::Sweep {
        collection,
        objects,
        protected,
    } = intent
    {
        let kept = BTreeSet::from_iter(objects.iter().map(|object| object.id()).chain(&*protected));
        let mut absent = tip.objects();
        absent.retain(|id| collection.holds(id) && !kept.contains(id));

        for id in absent {
            if expires(tip, &id)? {
                protected.push(id);
            }
        }
    }
    Ok(())
}

/// Returns the values that kubectl last applied, and the fields that its manifest may have lacked.
fn applied_by_kubectl(differences: &Differences, object: &DesiredObject) -> Vec<FieldPath> {
    if differences.fields.is_empty() {
        return Vec::new();
    }
    let owners = object.ownership();
    let manifest = owners.last_applied();
    let is_created = owners
        .managers(&FieldPath::default())
        .contains(&"kubectl-create");
    let is_kubectls = owners.has_kubectl_apply() || !manifest.is_null() || is_created;
    if differences.is_opaque {
        return Vec::from_iter((is_kubectls && !owners.has_applier()).then(FieldPath::default));
    }

    // `kubectl scale` has the manager of a server-side apply.
    let is_applied = |(field, evidence): &&(FieldPath, Evidence)| match evidence {
        Evidence::Edit => match owners.managers(field)[..] {
            ["kubectl"] => *field != replicas(),
            ["kubectl-create"] => !owners.has_applier(),
            _ => false,
        },
        _ if *evidence == MISSING => {
            is_kubectls && !owners.has_applier() && field.get(&manifest).is_none()
        }
        _ => *evidence == MAY_BE_OLD,
    };
    differences
        .fields
        .iter()
        .filter(is_applied)
        .map(|(field, _)| field.clone())
        .collect()
}

/// Keeps what only Git has changed. Returns the commits that lose a conflict.
fn resolve_conflicts(
    all: &mut [Compared<'_>],
    tip: &mut RenderedFolder<'_>,
    history: &dyn History,
) -> Result<Overwritten, ReadError> {
    let edit_of = |one: &Compared<'_>| {
        let edit = Edit::of(one.object, Some(one.differences.edits()));
        (
            edit.with_applied_by_kubectl(one.applied.clone()),
            one.object.ownership().last_applied(),
        )
    };
    let mut open = Vec::from_iter(
        all.iter_mut()
            .filter(|one| !one.differences.edits().is_empty()),
    );
    let mut edits = Vec::from_iter(open.iter().map(|one| edit_of(one)));
    let resolutions = working_copy::resolve(&mut edits, tip, history)?;

    let is_shallow = std::cell::LazyCell::new(|| history.is_shallow());
    let mut overwritten = BTreeSet::new();
    for ((one, (edit, _)), resolution) in open.iter_mut().zip(edits).zip(resolutions) {
        for (field, verdict) in resolution.verdicts() {
            let evidence = match verdict {
                FieldDecision::Unchanged(Some(_)) if edit.applier().is_some() => {
                    &Evidence::Automatic
                }
                FieldDecision::Unchanged(Some(_)) | FieldDecision::EarlierCommit => &MAY_BE_OLD,
                // The commit that was applied may be missing.
                FieldDecision::Written(_)
                    if field.parent().is_some() && one.applied.contains(field) && *is_shallow =>
                {
                    &MAY_BE_OLD
                }
                _ => continue,
            };
            one.differences
                .revise(&Evidence::Edit, evidence, |path| path.starts_with(field));
        }
        overwritten.extend(
            resolution
                .overwritten()
                .map(|commit| (edit.id().clone(), commit.clone())),
        );
        one.old = edit.old_values().to_vec();
    }
    Ok(overwritten)
}
