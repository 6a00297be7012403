//! Writes the other fields of an edit of which no file takes one.
//!
//! The planner accepts or refuses an object as a whole. So each part of a refused edit is planned alone, and the batch is
//! planned again without those that fail. A part that may need a refused one stays out with it.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Edit, FieldPath, ReadError, Refusal, RefusalCode, ResourceId};
use serde_json::Value;

use super::desired_changes::{DesiredChange, DesiredChanges};
use super::units::{INDEPENDENT, dangling_references, units};
use super::wanted::wanted_whole;
use super::{Decision, Outcome, RenderedFolder};

/// Each costs a plan. A larger edit stays refused as a whole.
const MAX_PARTS: usize = 16;

/// Plans one change alone.
type Trial<'t> = dyn FnMut(&DesiredChanges) -> Result<Outcome, ReadError> + 't;

/// The refused edits that have been tried in parts. `None` stands for one of which nothing can be written.
#[derive(Default)]
pub(super) struct RefusedParts(BTreeMap<ResourceId, Option<Refused>>);

struct Refused {
    fields: Vec<FieldPath>,
    /// The same, as the plan of the whole edit has named them.
    names: Vec<String>,
    /// One for each part that is refused alone. The first also stands for the parts that may need those.
    refusals: Vec<Refusal>,
}

impl RefusedParts {
    /// Tries the parts of the edits that the outcome refuses. Returns whether the batch must be planned again.
    pub(super) fn find(
        &mut self,
        (outcome, changes): (&Outcome, &DesiredChanges),
        folder: &mut RenderedFolder<'_>,
        trial: &mut Trial<'_>,
    ) -> Result<bool, ReadError> {
        let mut has_found = false;
        for one in &outcome.decisions {
            if let (Decision::Refused(refusal), Some(DesiredChange::Upsert(edit))) =
                (&one.decision, changes.get(&one.id))
                && may_concern_one_field(refusal)
                && !edit.is_whole()
                && !edit.is_sensitive()
                && !self.0.contains_key(&one.id)
            {
                let names = outcome.differences.fields.get(&one.id);
                let refused = try_parts(edit, folder, trial)?.map(|refused| Refused {
                    names: names.cloned().unwrap_or_default(),
                    ..refused
                });
                has_found |= refused.is_some();
                self.0.insert(one.id.clone(), refused);
            }
        }
        Ok(has_found)
    }

    pub(super) fn take_out(&self, changes: &mut DesiredChanges) {
        for (id, refused) in &self.0 {
            if let (Some(refused), Some(DesiredChange::Upsert(edit))) =
                (refused, changes.get_mut(id))
            {
                *edit = Arc::new(without(edit, &refused.fields));
            }
        }
    }

    /// Adds the refusals to the outcome of the remaining fields.
    pub(super) fn complete(self, outcome: &mut Outcome) {
        for (id, refused) in self.0 {
            let decided = outcome.decisions.iter_mut().find(|one| one.id == id);
            let (Some(refused), Some(decided)) = (refused, decided) else {
                continue;
            };
            let refusal = refused.refusals[0].clone().of_fields(&refused.fields);
            outcome.differences.fields.insert(id.clone(), refused.names);
            outcome.differences.of_fields.extend(refused.refusals);
            outcome.differences.of_fields.push(refusal.clone());
            match &mut decided.decision {
                Decision::Refused(_) => {}
                decision @ Decision::NoChange => *decision = Decision::refused(refusal),
                _ => drop(outcome.partly_refused.insert(id, refusal)),
            }
        }
    }
}

fn may_concern_one_field(refusal: &Refusal) -> bool {
    !refusal.waits
        && matches!(
            refusal.code,
            RefusalCode::WriteBoundaryRefused | RefusalCode::NewSubstitutionToken
        )
}

/// Returns the fields that stay out and the refusals of their parts, if others can be written.
fn try_parts(
    edit: &Edit,
    folder: &mut RenderedFolder<'_>,
    trial: &mut Trial<'_>,
) -> Result<Option<Refused>, ReadError> {
    let Some(rendered) = folder.value(edit.id())? else {
        return Ok(None);
    };
    let live = wanted_whole(&rendered, edit, &folder.policy.defaults);
    let after = |edit: &Edit| {
        let mut state = rendered.clone();
        edit.copy_changes(&mut state, &live);
        state
    };
    let parts = parts(edit, &rendered, &after(edit));
    if !(2..=MAX_PARTS).contains(&parts.len()) {
        return Ok(None);
    }

    let (mut refused, mut refusals) = (Vec::new(), Vec::new());
    for part in &parts {
        let alone = DesiredChange::Upsert(Arc::new(edit.only(part.clone())));
        let outcome = trial(&DesiredChanges::from([(edit.id().clone(), alone)]))?;
        if let Some(refusal) = outcome.refusals().next() {
            refusals.push(refusal.clone().of_fields(part));
            refused.extend(part.iter().cloned());
        }
    }

    // What the edit adds may be the new form of what it removes.
    let is_added = |field: &FieldPath| field.get(&rendered).is_none();
    let is_removed = |field: &FieldPath| field.get(&live).is_none();
    let keeps_old = refused.iter().any(is_removed);
    let lacks_new =
        refused.iter().any(is_added) || (keeps_old && parts.iter().flatten().any(is_added));
    for part in &parts {
        if (keeps_old && part.iter().any(is_added)) || (lacks_new && part.iter().any(is_removed)) {
            refused.extend(part.iter().cloned());
        }
    }

    let rest = after(&without(edit, &refused));
    let known = [&rendered, &live].map(dangling_references).concat();
    let is_valid = dangling_references(&rest)
        .iter()
        .all(|name| known.contains(name));
    let has_both = !refusals.is_empty() && rest != rendered;
    Ok((is_valid && has_both).then_some(Refused {
        fields: refused,
        names: Vec::new(),
        refusals,
    }))
}

/// Groups the changed fields into those that stand and fall together.
fn parts(edit: &Edit, old: &Value, new: &Value) -> Vec<Vec<FieldPath>> {
    let changed = edit.changed_fields().unwrap_or_default();
    let mut parts = Vec::from_iter(units(old, new).into_iter().map(|unit| {
        let unit = with_siblings(unit, old);
        Vec::from_iter(
            changed
                .iter()
                .filter(|field| field.overlaps(&unit))
                .cloned(),
        )
    }));
    parts.retain(|part| !part.is_empty());
    parts.sort();
    parts.dedup();
    parts
}

/// Widens a field to its map, unless the entries of that are known to be valid without each other. An autoscaler's
/// minimum without its maximum is not.
fn with_siblings(field: FieldPath, object: &Value) -> FieldPath {
    let Some(map) = field.parent().filter(|_| field.key().is_some()) else {
        return field;
    };
    let has = |key| map.get(object).is_some_and(|map| map.get(key).is_some());
    let is_independent = map.parent().is_none()
        || map.key().is_some_and(|key| INDEPENDENT.contains(&key))
        || ["template", "jobTemplate", "containers", "image"]
            .into_iter()
            .any(has);
    if is_independent { field } else { map }
}

fn without(edit: &Edit, fields: &[FieldPath]) -> Edit {
    let changed = edit.changed_fields().unwrap_or_default().iter();
    edit.only(
        changed
            .filter(|field| !fields.contains(field))
            .cloned()
            .collect(),
    )
}
