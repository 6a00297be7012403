//! Decides each difference by the table in `docs/reference/outcomes.md`, "In a folder that people own".
//!
//! The first row that matches a field wins. The empty field path stands for whether the object exists.
//! `sides.applied.document` is `None` if the applier's commit is the tip or unknown, not if it lacks the document.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use manifests::plan::Document;
use manifests::text_check::mask_unchecked;
use manifests::{Policy, PruneMode};
use model::capture::Origin;
use model::fields::Ownership;
use model::{ApplierOwner, Author, DesiredObject, FieldPath, Leftover, RefusalCode, Selector};

use super::notes::Notes;
use super::reports::{self, Cause};
use super::sides::{Case, Chart, Fields, Sides};
use super::{AppliedBy, CountEdit, Finding, Unknown};
use crate::compare::evidence::{Evidence, MISSING, is_skipped_by_flux};
use crate::doubts::Reason;

/// The row for one field without a note.
enum Row {
    InSync,
    Unknown(Unknown),
    Differs(Cause),
}

pub(super) fn finding(sides: &Sides<'_>, policy: &Policy) -> Finding {
    let (subject, live) = (sides.subject, sides.subject.live.as_deref());
    let name = |field: &FieldPath| match (&sides.case, live) {
        (Case::Both(fields), Some(live)) => {
            let mut name = reports::name(field, &fields.document, live, policy);
            if sides.chart == Some(Chart::HasHiddenValues) {
                name.mask(mask_unchecked);
            }
            name
        }
        _ => model::FieldName::WHOLE,
    };

    let mut notes = Notes::of(sides);
    let mut results = notes.weigh_all(name);
    let has_note = results.iter().any(Option::is_some);

    let rows = match (&sides.case, live) {
        (Case::Both(fields), Some(live)) => rows_of_fields(sides, fields, live, &notes, policy),
        (Case::OnlyInGit { .. }, _) if !has_note => {
            vec![(FieldPath::default(), row_of_absent(sides, policy))]
        }
        (Case::Neither, _) if !has_note && is_deployed_without_document(sides) => {
            vec![(FieldPath::default(), row_of_absent(sides, policy))]
        }
        (Case::OnlyLive, Some(live)) => {
            vec![(FieldPath::default(), row_of_undocumented(sides, live))]
        }
        _ => Vec::new(),
    };

    // The next comparison gets this as `had_document`. It stays true for an object whose document Git has removed, so
    // that the object is still known as a leftover after the base commit has moved on.
    let has_document = match sides.case {
        Case::Both(_) => !sides.is_output(),
        Case::OnlyLive => rows.iter().any(|(_, row)| !matches!(row, Row::InSync)),
        _ => subject.had_document == Some(true),
    };
    let (mut unknown, mut differing) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for (field, row) in rows {
        match row {
            Row::InSync => {}
            Row::Unknown(why) => unknown.push(why),
            Row::Differs(cause) => differing.entry(cause).or_default().push(field),
        }
    }

    unknown.extend(match sides.chart {
        Some(Chart::Waits) => Some(Unknown::NotRendered),
        Some(Chart::Fails) => Some(Unknown::RenderFails),
        Some(Chart::IsUpgraded) => Some(Unknown::NotApplied),
        _ => None,
    });

    // That Git has removed the object explains more than a doubt about it.
    if matches!(sides.case, Case::OnlyLive) && differing.contains_key(&Cause::Leftover) {
        let doubts = results
            .iter_mut()
            .zip(&subject.notes)
            .filter(|(_, note)| note.code == RefusalCode::GitMayBeAhead);
        doubts.for_each(|(result, _)| *result = None);
    }

    let leftover = |field: &FieldPath| {
        let owners = live.map(DesiredObject::ownership).unwrap_or_default();
        Leftover::new(&subject.id, name(field)).kept_by(owners.other_owner(field))
    };
    let left = differing.get(&Cause::Leftover).into_iter().flatten();
    Finding {
        id: subject.id.clone(),
        notes: results,
        agreeing: notes.agreeing,
        leftovers: match sides.case {
            // Nothing shows that they have ended.
            Case::Uncomparable | Case::Unreadable if live.is_some() => subject.leftovers.clone(),
            _ => left.map(leftover).collect(),
        },
        reports: reports::of(&subject.id, differing, name),
        // The variants of `Unknown` are in the order of their priority.
        unknown: unknown.into_iter().min(),
        keeps_reports: matches!(sides.case, Case::Unreadable) && live.is_some(),
        has_document,
        is_undocumented: (sides.is_output() || matches!(sides.case, Case::OnlyLive))
            && is_in_inventory(sides),
        is_output: sides.is_output(),
        needs_plan: notes.needs_plan,
    }
}

fn is_in_inventory(sides: &Sides<'_>) -> bool {
    let inventory = sides.applier.and_then(|applier| applier.inventory.as_ref());
    inventory.is_some_and(|inventory| inventory.contains(&sides.subject.id, &sides.subject.kind))
}

/// Returns whether Flux has applied the tip with an object that we find no document for, as in a folder that is deployed twice.
fn is_deployed_without_document(sides: &Sides<'_>) -> bool {
    let (id, is_at_tip) = (&sides.subject.id, sides.applied.document.is_none());
    let is_flux = |applier: &AppliedBy| {
        matches!(applier.owner, ApplierOwner::Flux { .. }) && applier.commit.is_some()
    };
    // A Job may have expired.
    is_at_tip
        && &*id.type_id.group != "batch"
        && sides.subject.selector == Selector::everything()
        && sides.applier.is_some_and(is_flux)
}

fn row_of_absent(sides: &Sides<'_>, policy: &Policy) -> Row {
    let inventory = sides.applier.and_then(|applier| applier.inventory.as_ref());
    let is_deployed = inventory
        .is_some_and(|inventory| inventory.contains(&sides.subject.id, &sides.subject.kind));
    match sides.applied.document {
        Some(Document::Absent | Document::Unknown) => Row::Unknown(Unknown::NotApplied),
        // A folder may have documents that nothing deploys here. The retention status counts those.
        _ if !is_deployed || policy.prune == PruneMode::Never => Row::InSync,
        _ => Row::Differs(Cause::Gone),
    }
}

fn row_of_undocumented(sides: &Sides<'_>, live: &DesiredObject) -> Row {
    let subject = sides.subject;
    if matches!(sides.applied.document, Some(Document::Present(_))) {
        return Row::Unknown(Unknown::NotRemoved);
    }

    let was_in_git = subject.had_document == Some(true)
        || matches!(sides.base.document, Some(Document::Present(_)))
        || subject.leftovers.iter().any(|left| left.field.is_empty());
    let is_deployed_from_elsewhere = match (live.applier(), sides.applier) {
        (Some(mark), None) => mark.kind().is_some(),
        (_, Some(applier)) => (applier.inventory.iter())
            .any(|inventory| inventory.contains(live.id(), &live.served().kind)),
        (None, None) => false,
    };
    match was_in_git && !is_deployed_from_elsewhere {
        true => Row::Differs(Cause::Leftover),
        false => Row::InSync,
    }
}

fn rows_of_fields(
    sides: &Sides<'_>,
    fields: &Fields,
    live: &DesiredObject,
    notes: &Notes<'_>,
    policy: &Policy,
) -> Vec<(FieldPath, Row)> {
    // If the applier's commit still has this generation, the new one is only waiting to be applied.
    let is_applied_generation = sides.applied.document.is_some() && !sides.applied.is_superseded;
    if fields.is_superseded && !is_applied_generation {
        // An old generation of a generated object stays as it was.
        return Vec::new();
    }

    let object = Object {
        sides,
        fields,
        live,
        owners: live.ownership(),
        policy,
    };
    // The editor stays the manager of a count until the autoscaler chooses another.
    let may_be_chosen = !live.is_paused() && fields.count_to_minimum.is_some_and(Ordering::is_ge);
    let is_autoscalers = |field: &FieldPath| {
        (sides.subject.count_edit == Some(CountEdit::Restored) || may_be_chosen)
            && *field == FieldPath::of_keys(&["spec", "replicas"])
            && field.get(&fields.document).is_none()
    };
    let differing = (fields.differing.iter())
        .filter(|(field, _)| !notes.explain(field) && !is_autoscalers(field))
        .map(|(field, evidence)| (field.clone(), object.row(field, evidence)));

    // Without an applier, only a write of the object suggests that a new encrypted value has arrived.
    let may_be_applied = live.applier().is_none() && sides.subject.is_newer_than_git;
    let encrypted = (fields.encrypted.iter())
        .filter(|(field, _)| !may_be_applied && !notes.explain(field) && object.is_ahead(field))
        .map(|(field, _)| (field.clone(), Row::Unknown(Unknown::NotApplied)));
    differing.chain(encrypted).collect()
}

/// An object that has a document.
struct Object<'a> {
    sides: &'a Sides<'a>,
    fields: &'a Fields,
    live: &'a DesiredObject,
    owners: Ownership,
    policy: &'a Policy,
}

impl Object<'_> {
    fn row(&self, field: &FieldPath, evidence: &Evidence) -> Row {
        if self.is_ahead(field) {
            // The base commit of a folder without an applier waits for `NotApplied`, but not for `NotRemoved`, which
            // may never end. `kubectl apply` does remove a field that only it has written, so that one is worth the
            // wait.
            let may_stay = field.get(&self.fields.document).is_none()
                && !self.owners.is_applied_by_kubectl(field);
            return Row::Unknown(if may_stay {
                Unknown::NotRemoved
            } else {
                Unknown::NotApplied
            });
        }
        if let Some(editor) = self.editor(field, evidence) {
            return Row::Differs(self.cause(field, editor, evidence));
        }

        let is_in_git = field.get(&self.fields.document).is_some();
        if is_in_git
            && self.live.applier().is_some()
            && is_skipped_by_flux(&self.live.value_with_withheld())
        {
            return Row::Unknown(Unknown::Skipped);
        }
        let is_applier_known = self.live.applier().is_none_or(|mark| {
            mark.kind().is_none() || self.sides.applier.is_some_and(|it| it.commit.is_some())
        });
        match (*evidence == MISSING, is_applier_known) {
            (true, true) if self.live.is_paused() => Row::Differs(Cause::Paused),
            (true, true) => Row::Differs(Cause::Missing),
            (true, false) => Row::Unknown(Unknown::ApplierUnknown),
            (false, _) => Row::InSync,
        }
    }

    /// Returns whether Git has changed a field since the commit of the object's applier.
    fn is_ahead(&self, field: &FieldPath) -> bool {
        match &self.sides.applied.document {
            None => false,
            Some(Document::Present(applied)) => {
                field.get(applied) != field.get(&self.fields.document)
            }
            // A field that no commit has was not changed by one.
            Some(Document::Absent | Document::Unknown) => {
                field.get(&self.fields.document).is_some()
            }
        }
    }

    /// Returns the editor or unknown program that owns a field, even together with the applier.
    fn editor(&self, field: &FieldPath, evidence: &Evidence) -> Option<Origin> {
        match evidence {
            Evidence::Doubt(Reason::Unlisted(entry) | Reason::Added(entry)) => {
                Some(Origin::Unlisted(entry.clone()))
            }
            Evidence::Doubt(Reason::Missing) => None,
            Evidence::Doubt(_) | Evidence::Edit => Some(Origin::Editor),
            // An applier that we cannot model may have set the value itself.
            Evidence::Automatic if !self.fields.is_modelled => None,
            Evidence::Automatic => self.co_owner(field),
        }
    }

    /// Returns the editor or unknown program that owns a field together with the applier. `Author::Operator` stands for
    /// "no author known": a comparison has only field managers.
    fn co_owner(&self, field: &FieldPath) -> Option<Origin> {
        let capture = &self.policy.capture;
        let origin = capture.origin(&Author::Operator, self.live, &self.owners, field);
        if origin != Origin::Applier || field.get(&self.live.value().into()).is_none() {
            return None;
        }
        // The items of a list have their own owners, and its order has none.
        let is_order = field
            .get(&self.fields.document)
            .is_some_and(|it| it.is_array());
        let managers = self.owners.managers(field).into_iter();
        managers
            .map(|manager| capture.writer(&Author::Operator, Some(manager)))
            .find(|origin| matches!(origin, Origin::Editor | Origin::Unlisted(_)))
            .filter(|_| !is_order || self.owners.owns_as_one_value(field))
    }

    fn cause(&self, field: &FieldPath, editor: Origin, evidence: &Evidence) -> Cause {
        let is_in_git = field.get(&self.fields.document).is_some();
        match editor {
            Origin::Unlisted(entry) if is_in_git || !self.was_in_git(field) => match evidence {
                Evidence::Doubt(Reason::Added(_)) => Cause::Added(entry),
                _ => Cause::Unlisted(entry),
            },
            _ if self.live.is_paused() => Cause::Paused,
            _ if is_in_git => Cause::OtherValue,
            _ => Cause::Leftover,
        }
    }

    /// A tool that is not a known editor may have made an edit for a person, which Git has had and removed again.
    fn was_in_git(&self, field: &FieldPath) -> bool {
        let at_base = match &self.sides.base.document {
            Some(Document::Present(base)) => field.get(base),
            _ => None,
        };
        let mut known = self.sides.subject.leftovers.iter();
        at_base.is_some()
            || self.owners.applier_lists(field)
            || known.any(|left| left.field.overlaps(field))
    }
}
