//! Has the planner confirm differences. Only it compares encrypted values, and knows what a webhook did to an image.

use std::sync::Arc;

use manifests::plan::{EncryptReason, EncryptionContext};
use manifests::{Decision, Intent, Mode, Outcome, Policy};
use model::{Edit, FieldPath, ReadError, ResourceId};
use routes::verify;

use super::Tip;
use super::sides::{Case, Fields, Sides};
use crate::compare::evidence::Evidence;

/// What a plan that writes some fields shows about them.
#[derive(PartialEq)]
enum Tried {
    Equal,
    Different,
    Unknown,
}

pub(super) fn confirm(
    objects: &mut [Sides<'_>],
    tip: &mut Tip<'_>,
    policy: &Policy,
) -> Result<(), ReadError> {
    let is_automatic = |(_, evidence): &(FieldPath, Evidence)| *evidence == Evidence::Automatic;

    // Nobody has edited encrypted values that only the applier owns, so they are not decrypted.
    let encrypted = |fields: &Fields, has_notes: bool| {
        let is_needed = has_notes || !fields.encrypted.iter().all(is_automatic);
        let needed = fields.encrypted.iter().filter(|_| is_needed);
        needed.map(|(field, _)| field.clone()).collect()
    };
    try_fields(
        objects,
        tip,
        policy,
        encrypted,
        |fields, tried| match tried {
            Tried::Equal => fields.encrypted.clear(),
            Tried::Different => fields.differing.append(&mut fields.encrypted),
            Tried::Unknown => {}
        },
    )?;

    let readable = |fields: &Fields, has_notes: bool| {
        let is_plain = !fields.document.to_string().contains("\"ENC[");
        let all = fields.differing.iter().filter(|_| is_plain && !has_notes);
        let suspected = all.filter(|difference| !is_automatic(difference));
        suspected.map(|(field, _)| field.clone()).collect()
    };
    try_fields(objects, tip, policy, readable, |fields, tried| {
        if tried == Tried::Equal {
            fields.differing.retain(is_automatic);
        }
    })
}

/// Plans the selected fields of all objects at once, and hands each its result.
fn try_fields(
    objects: &mut [Sides<'_>],
    tip: &mut Tip<'_>,
    policy: &Policy,
    select: impl Fn(&Fields, bool) -> Vec<FieldPath>,
    take: impl Fn(&mut Fields, Tried),
) -> Result<(), ReadError> {
    let (mut intents, mut tried) = (Vec::new(), Vec::new());
    for Sides { subject, case, .. } in objects {
        let (Case::Both(fields), Some(live)) = (case, &subject.live) else {
            continue;
        };
        let selected = select(fields, !subject.notes.is_empty());
        if !selected.is_empty() {
            intents.push(Intent::Upsert(Arc::new(Edit::of(live, Some(selected)))));
            tried.push((&subject.id, fields));
        }
    }
    if intents.is_empty() {
        return Ok(());
    }

    // The files may agree with a removal that their applier undoes.
    let outcome = verify::documents(
        (tip.folder, tip.tree, policy),
        &intents,
        |folder, policy| {
            let keys = tip.keys.as_mut().map(EncryptionContext::reborrow);
            manifests::plan(folder, tip.tree, &intents, policy, Mode::Apply, keys)
        },
    )?;
    for (id, fields) in tried {
        take(fields, result(&outcome, id));
    }
    Ok(())
}

fn result(outcome: &Outcome, id: &ResourceId) -> Tried {
    let mut unproven = outcome
        .encrypted
        .iter()
        .filter(|it| it.reason == EncryptReason::Unproven);
    let is_open = outcome.differences.omitted.contains_key(id) || unproven.any(|it| it.id == *id);

    let decision = outcome.decisions.iter().find(|one| one.id == *id);
    match decision.map(|one| &one.decision) {
        _ if is_open => Tried::Unknown,
        Some(Decision::NoChange | Decision::LeftOut { .. }) => Tried::Equal,
        Some(Decision::Edited { .. }) => Tried::Different,
        _ => Tried::Unknown,
    }
}
