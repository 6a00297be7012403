//! Plans the edits of Applications and OCIRepositories themselves.
//!
//! With `spec.appliers.watch.versions` alone, only their versions, images and existing values reach the other proposers.
//! An Application that a set has `generated` has no document, so its edit goes to the line that gives the value.

mod generated;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use manifests::plan::{ObjectDecision, RenderedFolder};
use manifests::{DecidedActions, Decision, Intent, Outcome, Policy};
use model::edit::Old;
use model::fields::copy_fields;
use model::{DesiredObject, Edit, FieldPath, ReadError, Refusal, RefusalCode, ResourceId};
use routes::ApplierEdit;
use serde_json::Value;

use crate::Planner;
use crate::doubts::refusal;
use crate::guard::leave_out;
use crate::secrets::Secrets;

const NEEDS_APPLIERS: &str =
    "make the change in Git, or commit every edit of appliers with init --apply --appliers";

/// What the other proposers do not get.
#[derive(Default)]
pub(crate) struct ApplierEdits {
    of_generated: Vec<Arc<Edit>>,
    refusals: Vec<Refusal>,
}

fn is_limited(id: &ResourceId, policy: &Policy) -> bool {
    policy
        .applications()
        .is_some_and(|it| it.versions_only.contains(&id.type_id))
}

/// Whether only a watch event can say that an editor has changed an object. A snapshot does not show who did.
pub(crate) fn is_left_to_edits(id: &ResourceId, object: &DesiredObject, policy: &Policy) -> bool {
    is_limited(id, policy) || object.is_own_application()
}

pub(crate) fn take_out(
    planner: &mut Planner<'_>,
    intents: &mut Cow<'_, [Intent]>,
    policy: &Policy,
) -> Result<ApplierEdits, ReadError> {
    let mut taken = ApplierEdits::default();
    let Some(applications) = policy
        .applications()
        .filter(|_| policy.capture.edits_applications)
    else {
        return Ok(taken);
    };

    let is_limited_sweep = |it: &Intent| matches!(it, Intent::Sweep { collection, .. } if applications.versions_only.contains(&collection.type_id));
    if intents.iter().any(is_limited_sweep) {
        intents.to_mut().retain(|it| !is_limited_sweep(it));
    }

    let removed = Vec::from_iter(intents.iter().filter_map(|intent| match intent {
        Intent::Remove { id } if is_limited(id, policy) => Some(id.clone()),
        _ => None,
    }));
    let mut edits = DecidedActions::capturing(intents).upserts;
    edits.retain(|it| {
        is_left_to_edits(it.id(), it, policy) && !policy.rejected.objects.contains_key(it.id())
    });
    let folder = (!edits.is_empty() || !removed.is_empty())
        .then(|| RenderedFolder::read(planner.folder, planner.tree, policy));
    let mut folder = folder.transpose()?.flatten();

    let mut document_of = |id: &ResourceId| {
        Ok::<_, ReadError>(
            folder
                .as_mut()
                .map(|it| it.value(id))
                .transpose()?
                .flatten(),
        )
    };

    let mut whole = BTreeSet::new();
    for id in removed {
        taken
            .refusals
            .extend(document_of(&id)?.map(|_| not_written(&id, "its deletion")));
        whole.insert(id);
    }

    for edit in edits {
        let document = document_of(edit.id())?;
        if document.is_none() && edit.is_own_application() {
            whole.insert(edit.id().clone());
            taken
                .of_generated
                .extend((!edit.is_whole()).then_some(edit));
            continue;
        }
        if !is_limited(edit.id(), policy) {
            continue;
        }

        // Git does not deploy it, as with a root that somebody has applied by hand.
        if document.is_none() && edit.applier().is_none_or(|it| it.kind().is_none()) {
            whole.insert(edit.id().clone());
            continue;
        }

        let (allowed, others) = split(&edit, document.as_ref());
        if allowed.is_empty() {
            whole.insert(edit.id().clone());
        }
        if !others.is_empty() {
            taken.refusals.push(beyond_versions(&edit, &others));
            let objects = intents.to_mut().iter_mut().flat_map(Intent::objects_mut);
            objects
                .filter(|it| it.id() == edit.id())
                .for_each(|it| *it = Arc::new(it.only(allowed.clone())));
        }
    }

    if !whole.is_empty() {
        leave_out(intents.to_mut(), &whole.iter().collect());
    }
    Ok(taken)
}

/// Returns an object as it was before an edit; `None` if an old value is not known.
fn before(edit: &Edit) -> Option<Value> {
    let mut before = Value::from(edit.value());
    for field in edit.changed_fields()? {
        match &edit.old_values().iter().find(|it| it.field == *field)?.old {
            Old::Value(old) | Old::Applied(old) | Old::Proven(old) => {
                model::fields::put(&mut before, field, old.clone());
            }
            Old::Absent => copy_fields(&mut before, &Value::Null, std::slice::from_ref(field)),
            Old::NotFromGit => return None,
        }
    }
    Some(before)
}

/// Splits the fields of an edit into versions, images and values that Git has, and all others.
///
/// A list or a text is written whole, so it is compared with the document: it may have an earlier edit that was refused.
fn split(edit: &Edit, document: Option<&Value>) -> (Vec<FieldPath>, Vec<FieldPath>) {
    let in_git = document.cloned().or_else(|| before(edit));
    let (Some(in_git), Some(fields)) = (in_git, edit.changed_fields().filter(|_| !edit.is_whole()))
    else {
        return (Vec::new(), vec![FieldPath::default()]);
    };

    let live = Value::from(edit.value());
    if ApplierEdit::has_other_source(&in_git, &live) {
        return (Vec::new(), fields.to_vec());
    }
    fields.iter().cloned().partition(|field| {
        let mut after = in_git.clone();
        copy_fields(&mut after, &live, std::slice::from_ref(field));
        ApplierEdit::between(&in_git, &after).only_replaces()
    })
}

fn beyond_versions(edit: &Edit, fields: &[FieldPath]) -> Refusal {
    match fields {
        [root] if root.parent().is_none() => not_written(edit.id(), "it"),
        _ => not_written(edit.id(), "the change").of_fields(fields),
    }
}

fn not_written(id: &ResourceId, what: &str) -> Refusal {
    let message = format!(
        "of {id}, only a version, an image or a Helm value that its own document already has is committed, for the same chart, so {what} is not written"
    );
    refusal(RefusalCode::NotWatched, id, &message, NEEDS_APPLIERS)
}

impl ApplierEdits {
    /// Adds the files and the decisions for these edits to an outcome.
    pub(crate) fn plan(
        self,
        planner: &mut Planner<'_>,
        policy: &Policy,
        secrets: &mut Secrets,
        outcome: &mut Outcome,
    ) -> Result<(), ReadError> {
        for edit in self.of_generated {
            let decision = generated::plan(planner, policy, secrets, &edit, outcome)?;
            decide(outcome, edit.id(), decision);
        }
        for refusal in self.refusals {
            if let Some(id) = refusal.object.clone() {
                decide(outcome, &id, Decision::refused(refusal));
            }
        }
        Ok(())
    }
}

/// A refusal of some fields joins the decision about the others.
fn decide(outcome: &mut Outcome, id: &ResourceId, decision: Decision) {
    if let Decision::Refused(refusal) = &decision {
        outcome.differences.of_fields.push(Refusal::clone(refusal));
    }

    match outcome.decisions.binary_search_by(|one| one.id.cmp(id)) {
        Err(at) => outcome.decisions.insert(
            at,
            ObjectDecision {
                id: id.clone(),
                decision,
            },
        ),
        Ok(at) => match (&mut outcome.decisions[at].decision, decision) {
            (Decision::Edited { .. }, Decision::Refused(refusal)) => {
                drop(outcome.partly_refused.insert(id.clone(), *refusal));
            }
            (earlier @ Decision::NoChange, decision) => *earlier = decision,
            _ => {}
        },
    }
}
