//! The entries that the branch writer makes itself, with their wording.

use model::{
    Actor, Author, Change, Delivery, Edit, FieldName, Gap, Now, Operation, Refusal, RefusalCode,
    RefusalScope, ResourceId,
};
use planning::status::NAMED_FIELDS;
use status_store::ledger::Unreturned;
use status_store::{Unwritten, UnwrittenKind};

const ACKNOWLEDGE: &str = "set the annotation reconcile.configbutler.ai/requestedAt on the GitTarget, which also commits the edits that differ from Git";

/// Returns an entry without fields, as a snapshot finds it.
pub(crate) fn found(now: Now, kind: UnwrittenKind, refusal: Refusal) -> Unwritten {
    Unwritten {
        refusal,
        kind,
        is_deletion: kind == UnwrittenKind::Deletion,
        fields: Vec::new(),
        author: Author::Operator,
        since: now.wall,
        period: None,
    }
}

/// Returns the entry for an observed change.
pub(crate) fn observed(
    now: Now,
    kind: UnwrittenKind,
    refusal: Refusal,
    change: &Delivery,
) -> Unwritten {
    Unwritten {
        is_deletion: change.change.operation() == Operation::Delete,
        fields: field_names(&change.change),
        author: change.author.clone(),
        ..found(now, kind, refusal)
    }
}

/// Returns the first fields that a change is restricted to.
pub(crate) fn field_names(change: &Change) -> Vec<FieldName> {
    let Change::Upsert { object, .. } = change else {
        return Vec::new();
    };
    first_fields(named_fields(object, NAMED_FIELDS + 1).into_iter())
}

/// Returns a name for each of the first fields of an edit, before the text check of a plan.
pub fn named_fields(edit: &Edit, limit: usize) -> Vec<FieldName> {
    let fields = edit.changed_fields().unwrap_or_default().iter();
    let mut fields = Vec::from_iter(fields.take(limit).cloned());
    if edit.is_sensitive() && !fields.is_empty() {
        model::fields::cut_secrets(&mut fields, edit.served(), &edit.value().into());
    }

    let mut names = Vec::from_iter(fields.iter().map(FieldName::from));
    // The target knows only whether its own appliers substitute.
    if edit.other_applier().is_some() {
        for name in &mut names {
            name.mask(manifests::text_check::mask_unchecked);
        }
    }
    names
}

pub(super) fn first_fields(names: impl Iterator<Item = FieldName>) -> Vec<FieldName> {
    names
        .filter(|name| !name.is_empty())
        .take(NAMED_FIELDS)
        .collect()
}

pub(super) fn refusal(
    code: RefusalCode,
    object: Option<&ResourceId>,
    message: &str,
    remedy: &str,
) -> Refusal {
    Refusal {
        code,
        issue: None,
        scope: object.map_or(RefusalScope::Target, |_| RefusalScope::Object),
        object: object.cloned(),
        at: None,
        actor: Actor::Author,
        message: message.to_owned(),
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Returns the report for a document that stays although its object is gone.
pub fn kept_document(code: RefusalCode, id: &ResourceId, cause: &str) -> Refusal {
    refusal(
        code,
        Some(id),
        &format!("the object is gone and its document is kept, because {cause}"),
        &format!("remove the document in Git or, to keep it, {ACKNOWLEDGE}"),
    )
}

pub(crate) fn push_refused(id: Option<&ResourceId>, words: &str) -> Refusal {
    refusal(
        RefusalCode::PushRefused,
        id,
        &format!("the Git host refuses the commit: {words}"),
        &format!("edit the refused field again or, once the host allows it, {ACKNOWLEDGE}"),
    )
}

/// Returns the entry for a refused edit that only the status remembers.
pub(crate) fn lost_with_journal(held: &Unwritten) -> Unwritten {
    let lost = refusal(
        RefusalCode::HistoryUnavailable,
        held.refusal.object.as_ref(),
        "an edit that the Git host refused was lost with the journal",
        "repeat the edit if the applier has reverted it",
    );
    Unwritten {
        kind: UnwrittenKind::Fields,
        refusal: lost,
        ..held.clone()
    }
}

pub(crate) fn withheld_removal(now: Now, change: &Delivery, cause: &str) -> Unwritten {
    let (code, id) = (RefusalCode::RemovalWithheld, change.object_id());
    if change.change.operation() == Operation::Delete {
        return observed(
            now,
            UnwrittenKind::Deletion,
            kept_document(code, id, cause),
            change,
        );
    }
    let message = format!("the object lost fields and its document keeps them, because {cause}");
    let remedy = format!("remove them in Git or, to keep them, {ACKNOWLEDGE}");
    observed(
        now,
        UnwrittenKind::Fields,
        refusal(code, Some(id), &message, &remedy),
        change,
    )
}

/// Returns the entry for a write that counts as Argo CD's, although a user may have made it.
pub(crate) fn withheld_revert(now: Now, change: &Delivery) -> Unwritten {
    let message = "a change of the object was not committed, because it may be Argo CD's return to a synced commit";
    let remedy = format!(
        "if it was an edit, make it in Git; otherwise wait for the next sync or {ACKNOWLEDGE}"
    );
    observed(
        now,
        UnwrittenKind::Fields,
        refusal(
            RefusalCode::RemovalWithheld,
            Some(change.object_id()),
            message,
            &remedy,
        ),
        change,
    )
}

pub(super) fn suspended_deletion(now: Now, change: &Delivery) -> Unwritten {
    let refusal = kept_document(
        RefusalCode::Suspended,
        change.object_id(),
        "the GitTarget was suspended",
    );
    observed(now, UnwrittenKind::Deletion, refusal, change)
}

pub(crate) fn unobserved_deletion(now: Now, id: &ResourceId, gap: Gap) -> Unwritten {
    let cause = "no watch history shows whether it was deleted";
    let refusal = kept_document(RefusalCode::HistoryUnavailable, id, cause);
    Unwritten {
        period: Some(gap),
        ..found(now, UnwrittenKind::Deletion, refusal)
    }
}

pub(crate) fn unobserved_period(now: Now, gap: Gap) -> Unwritten {
    let refusal = refusal(
        RefusalCode::HistoryUnavailable,
        None,
        "there is no watch history for a period, so edits that the applier reverted in it are unknown",
        &format!("repeat such edits, then {ACKNOWLEDGE}; this report also ends after a day"),
    );
    Unwritten {
        period: Some(gap),
        ..found(now, UnwrittenKind::Period, refusal)
    }
}

pub(super) fn truncated(now: Now, count: usize) -> Unwritten {
    let refusal = refusal(
        RefusalCode::RecordTruncated,
        None,
        &format!(
            "{count} more change(s) from before a restart are not written, and the status had no room to name them"
        ),
        &format!("find them with kubectl reverser diff --prune, then {ACKNOWLEDGE}"),
    );
    found(now, UnwrittenKind::Period, refusal)
}

pub(crate) fn malformed(now: Now, id: &ResourceId, problem: &str) -> Unwritten {
    let message = format!("the object is not mirrored, because {problem}");
    let remedy = "change the object, or leave it out with the rule's selector";
    found(
        now,
        UnwrittenKind::State,
        refusal(RefusalCode::Malformed, Some(id), &message, remedy),
    )
}

pub(crate) fn controller_owned(now: Now, id: &ResourceId) -> Unwritten {
    let refusal = refusal(
        RefusalCode::ControllerOwned,
        Some(id),
        "a controller owns the object, so its document is not updated",
        "edit the document in Git, or remove it if the controller creates the object",
    );
    found(now, UnwrittenKind::State, refusal)
}

/// Returns the entry for an edit that was reverted before it reached Git.
pub(super) fn reverted(now: Now, mut note: Unwritten) -> Unwritten {
    note.refusal.message = format!(
        "the edit was reverted before it reached Git: {}",
        note.refusal.message
    );
    Unwritten {
        since: now.wall,
        ..note
    }
}

pub(crate) fn not_applied(now: Now, edit: Unreturned) -> Unwritten {
    let refusal = refusal(
        RefusalCode::NotApplied,
        Some(&edit.object),
        "the applier reverted an edit, and applying its commit did not bring it back",
        "repeat the edit, or change the applier's setting that overrides it",
    );
    Unwritten {
        fields: first_fields(edit.names.into_iter()),
        author: edit.author,
        ..found(now, UnwrittenKind::Fields, acknowledgeable(refusal))
    }
}

/// Adds how to end a report that no comparison can end.
pub(super) fn acknowledgeable(mut refusal: Refusal) -> Refusal {
    refusal.remedy += &format!("; to end this report, {ACKNOWLEDGE}");
    refusal
}
