//! Refuses the fields of an edit that the applier does not take from the folder.
//!
//! An applier may override an image, patch an object or substitute a token, and a webhook may inject a container. A
//! commit of such a field is undone by the next apply, and may copy a substituted secret into Git. The field is taken
//! out of the edit before planning, and the rest is written.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::edit::OldValue;
use model::fields::{copies_other_fields, copy_fields, masked_values};
use model::{Edit, FieldPath, Location, ReadError, ResourceId};
use serde_json::Value;

use super::deployed::differ;
use super::desired_changes::{DesiredChange, DesiredChanges};
use super::explain::{Difference, Explanation, ShownValue};
use super::fields::RenderedFolder;
use super::outcome::{Decision, ObjectDecision, Outcome};
use super::overridden::Overridden;
use super::wanted::{as_stored, wanted_whole};
use super::{Mode, refuse, sensitive};
use kustomize::fidelity::{divergences, has_reference};

/// Stands for the field in the refusal of a creation or a deletion.
const EXISTENCE: &str = "the existence";

impl RenderedFolder<'_> {
    /// Returns those of the object's replaced fields whose value this commit does not explain. There are none if the
    /// folder lacks the object, or has it in another API version.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn supplied_fields(&mut self, object: &Edit) -> Result<Vec<FieldPath>, ReadError> {
        if object.unproven().next().is_none() {
            return Ok(Vec::new());
        }
        let rendered = self.in_served_version(object)?;
        Ok(rendered.map_or_else(Vec::new, |rendered| self.unexplained(&rendered, object)))
    }

    fn removed(
        &self,
        id: &ResourceId,
        owner: Option<&model::ApplierOwner>,
        names: Vec<String>,
        refused: Vec<FieldPath>,
    ) -> Removed {
        let supply = self.builds.supply(id, owner);
        Removed {
            names,
            refused,
            at: self.location(id),
            applier: supply.map_or_else(|| "the applier".to_owned(), |supply| supply.title()),
        }
    }

    fn in_served_version(&mut self, object: &Edit) -> Result<Option<Value>, ReadError> {
        let version = object.served().api_version();
        let rendered = self.value(object.id())?;
        Ok(rendered.filter(|rendered| rendered["apiVersion"] == *version))
    }

    fn unexplained(&self, rendered: &Value, object: &Edit) -> Vec<FieldPath> {
        if object.unproven().next().is_none() {
            return Vec::new();
        }
        let [before, after] = [&object.as_applied(), &**object].map(|state| State {
            literal: self.literal(rendered, state),
            with_tokens: self.matching(rendered, state),
        });
        let live = Value::Object(object.value());
        let is_supplied = |old: &&OldValue| {
            let field = &old.field;
            let in_git = field.get(rendered);
            let differs = |state: &Value| differ(field, rendered, state);
            let is_secret =
                object.is_sensitive() && !field.overlaps(&FieldPath::of_keys(&["metadata"]));
            if is_secret || in_git.is_some_and(sensitive::is_ciphertext) {
                false
            } else if !old.is_applied() {
                differs(&after.literal)
            } else if field.get(&live).is_none() {
                match (in_git, field.get(&before.literal)) {
                    (Some(in_git), Some(applied)) => !divergences(in_git, applied).is_empty(),
                    (None, applied) => applied.is_some(),
                    (Some(_), None) => false,
                }
            } else {
                differs(&before.with_tokens)
                    || before.substituted(field) != after.substituted(field)
            }
        };
        let supplied = object.unproven().filter(is_supplied);
        supplied.map(|one| one.field.clone()).collect()
    }

    /// Returns the changed fields that cannot be written without copying a value that only the applier has, or
    /// overwriting a token.
    fn dependent_fields(&self, rendered: &Value, object: &Edit) -> Vec<FieldPath> {
        let (Some(changed), Some(_)) = (object.changed_fields(), object.applier()) else {
            return Vec::new();
        };
        let defaults = &self.policy.defaults;
        let stored = as_stored(rendered, object.served());
        let whole = wanted_whole(rendered, object, defaults);
        let matching = self.matching(rendered, object);
        let replaces_token = |field: &FieldPath| {
            let alone = vec![field.clone()];
            let mut wanted = rendered.clone();
            if object.is_sensitive() {
                // It has no replaced values to compare, so a token counts even if it matches.
                wanted =
                    sensitive::wanted_open(rendered, &object.restricted_to(Some(alone)), defaults);
            } else {
                copy_fields(&mut wanted, &matching, &alone);
            }
            sensitive::lost_tokens(rendered, &wanted).next().is_some()
        };
        let has_tokens = !divergences(rendered, &Value::Null).is_empty();
        // A renamed key or item has the substituted value under its new name, and a recreated object has all of them.
        let substitutes = self
            .policy
            .sharing
            .as_ref()
            .is_some_and(|it| it.substitutes)
            || has_reference(&stored, &whole);
        let has_moved_token = substitutes
            && divergences(&stored, &whole)
                .iter()
                .any(|it| it.live.is_none());
        let may_copy_value = |field: &FieldPath| {
            (substitutes && *field == FieldPath::default())
                || (has_moved_token && field.get(&stored).is_none())
        };
        let is_dependent = |field: &&FieldPath| {
            may_copy_value(field)
                || copies_other_fields(&stored, &whole, field, changed)
                || (has_tokens && replaces_token(field))
        };
        changed.iter().filter(is_dependent).cloned().collect()
    }
}

/// A state of a live object in the notation of the folder.
struct State {
    literal: Value,
    /// The same, with the tokens that the target keeps in place of their values.
    with_tokens: Value,
}

impl State {
    /// Returns the values that tokens stand for in a field, in a stable order.
    fn substituted(&self, field: &FieldPath) -> Vec<String> {
        let mut found = Vec::new();
        if let Some((literal, masked)) = field.get(&self.literal).zip(field.get(&self.with_tokens))
        {
            let values = masked_values(literal, masked).into_iter();
            found.extend(values.map(|it| format!("{}={}", it.placeholder, it.value)));
        }
        found.sort();
        found
    }
}

/// The fields that were taken out of a batch, by the live identity of their object.
#[derive(Default)]
pub(super) struct SuppliedFields(BTreeMap<ResourceId, Removed>);

struct Removed {
    /// The refused fields, as messages show them.
    names: Vec<String>,
    /// Empty if the edit ends with the applier's own values.
    refused: Vec<FieldPath>,
    at: Option<Location>,
    applier: String,
}

/// Takes the supplied fields out of each edit, and the edit out of the batch if nothing is left of it.
pub(super) fn take_out(
    changes: &mut DesiredChanges,
    folder: &mut RenderedFolder<'_>,
    overridden: &Overridden,
) -> Result<SuppliedFields, ReadError> {
    let mut found = SuppliedFields::default();
    let mut emptied = Vec::new();
    for (id, change) in changes.iter_mut() {
        let undone = overridden.get(id);
        let is_edit =
            matches!(change, DesiredChange::Upsert(_)) && (undone.is_none() || folder.contains(id));
        if undone.is_some() && !is_edit {
            let removed = folder.removed(
                id,
                None,
                vec![EXISTENCE.to_owned()],
                vec![FieldPath::default()],
            );
            found.0.insert(id.clone(), removed);
            emptied.push(id.clone());
            continue;
        }
        let DesiredChange::Upsert(object) = change else {
            continue;
        };
        let is_whole = object.changed_fields().is_none()
            && object.unproven().next().is_none()
            && undone.is_none();
        if is_whole || object.other_applier().is_some() || folder.has_environments(id) {
            continue;
        }
        let Some(rendered) = folder.in_served_version(object)? else {
            continue;
        };
        if let Some(edit) = folder.as_edit(object)
            && folder.dependent_fields(&rendered, object).is_empty()
        {
            *object = Arc::new(edit);
        }

        let mut written = object
            .changed_fields()
            .map_or_else(|| vec![FieldPath::default()], <[_]>::to_vec);
        let mut supplied = folder.unexplained(&rendered, object);
        supplied.retain(|field| written.iter().any(|written| written.overlaps(field)));
        supplied.extend(folder.dependent_fields(&rendered, object));
        supplied.extend(undone.into_iter().flatten().cloned());
        let of_applier = folder.applier_fields(object);
        supplied.extend(of_applier.iter().map(|(field, _)| field.clone()));
        if supplied.is_empty() {
            continue;
        }
        written.retain(|written| !supplied.iter().any(|field| field.overlaps(written)));
        let live = Value::Object(object.value());
        // What an edit adds may be the new form of what it removes. Half of that leaks the value, or is invalid.
        if supplied.iter().any(|field| field.get(&live).is_none()) {
            supplied.extend(written.extract_if(.., |field| {
                field.get(&rendered).is_none() && field.get(&live).is_some()
            }));
        }
        // The user owns an item that is added again, so only its refusal keeps a resync from writing it.
        // Moving the other items without it would give an order that nobody chose.
        let is_back = |field: &FieldPath| object.adds_again(field, &live);
        if supplied.iter().any(is_back) {
            supplied.extend(written.extract_if(.., |it| is_back(it)));
        }
        supplied.retain(|field| {
            let is_undone = object
                .old_value(field)
                .is_some_and(|old| Some(old) == field.get(&live));
            !is_undone || is_back(field)
        });
        supplied.retain(|field| is_back(field) || !of_applier.contains(&(field.clone(), true)));
        supplied.sort();
        supplied.dedup();
        let mut names = Vec::from_iter(supplied.iter().map(|it| name(it.clone(), &rendered)));
        names.dedup();
        let removed = folder.removed(object.id(), object.applier(), names, supplied);
        found.0.insert(object.id().clone(), removed);
        if written.is_empty() {
            emptied.push(id.clone());
        } else {
            *object = Arc::new(object.restricted_to(Some(written)));
        }
    }
    for id in emptied {
        changes.remove(&id);
    }
    Ok(found)
}

impl SuppliedFields {
    /// Adds the refusals to the outcome of the remaining changes.
    pub(super) fn complete(self, outcome: &mut Outcome, mode: Mode) {
        for (id, removed) in self.0 {
            let Removed {
                names,
                refused,
                at,
                applier,
            } = removed;
            let decisions = &mut outcome.decisions;
            let index = decisions.binary_search_by(|one| one.id.cmp(&id));
            let index = index.unwrap_or_else(|index| {
                let (id, decision) = (id.clone(), Decision::NoChange);
                decisions.insert(index, ObjectDecision { id, decision });
                index
            });
            if refused.is_empty() {
                continue;
            }
            let fields = refused.iter().map(|field| (id.clone(), field.clone()));
            outcome.supplied.extend(fields);
            let mut refusal = refuse::supplied(&id, at, &names, &applier);
            if names == [EXISTENCE] {
                refusal.message = format!(
                    "the change of {id} is not written, because the settings of {applier} would fail after it"
                );
            }
            match &mut decisions[index].decision {
                Decision::Refused(_) => continue,
                decision @ Decision::NoChange => *decision = Decision::refused(refusal),
                _ => drop(outcome.partly_refused.insert(id.clone(), refusal)),
            }
            if mode == Mode::Explain {
                outcome.explanations.objects.insert(id, explanation(names));
            }
        }
    }
}

fn name(mut field: FieldPath, document: &Value) -> String {
    field.cut_substituted_key(document);
    match field.to_string() {
        text if text.is_empty() => "the content".to_owned(),
        text => text.trim_start_matches('.').to_owned(),
    }
}

/// Lists the fields without values, which the applier may have taken from a Secret.
fn explanation(fields: Vec<String>) -> Explanation {
    let difference = |field| Difference {
        field: Some(field),
        path: None,
        line: None,
        expected: ShownValue::Withheld,
        live: ShownValue::Withheld,
    };
    Explanation {
        differences: fields.into_iter().map(difference).collect(),
        ..Explanation::default()
    }
}
