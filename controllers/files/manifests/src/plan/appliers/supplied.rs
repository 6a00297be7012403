//! Refuses the fields of an edit that the applier does not take from the folder.
//!
//! An applier may override an image, patch an object or substitute a token, and a webhook may inject a container. A
//! commit of such a field is undone by the next apply, and may copy a substituted secret into Git. The field is taken
//! out of the edit before planning, and the rest is written.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::edit::OldValue;
use model::fields::{copies_other_fields, copy_fields, masked_values};
use model::{Edit, FieldPath, Location, ReadError, RefusedField, ResourceId};
use serde_json::Value;

use super::deployed::differ;
use super::substitution::applier_substitutes;
use crate::plan::desired_changes::{DesiredChange, DesiredChanges};
use crate::plan::explain::{Difference, Explanation, ShownValue};
use crate::plan::fields::RenderedFolder;
use crate::plan::outcome::{Decision, ObjectDecision, Outcome};
use crate::plan::wanted::{as_stored, wanted_whole};
use crate::plan::{Mode, encryption::sensitive, images, refuse};
use kustomize::fidelity::{divergences, edit_around_tokens, has_reference};
use kustomize::stem_of;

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
        Ok(rendered.map_or_else(Vec::new, |rendered| {
            let own = self.without_rewrites(&rendered, object);
            self.unexplained(&rendered, own.as_ref().unwrap_or(object))
        }))
    }

    /// Returns the edit without what a webhook or a substitution has put into its values, if there is any.
    fn without_rewrites(&self, rendered: &Value, object: &Edit) -> Option<Edit> {
        let own = self.without_image_rewrites(rendered, object);
        self.with_tokens_in_texts(rendered, own.as_ref().unwrap_or(object))
            .or(own)
    }

    /// Leaves a webhook's parts out of the images, unless the applier's settings may have changed them.
    fn without_image_rewrites(&self, rendered: &Value, object: &Edit) -> Option<Edit> {
        let own = images::without_rewrites(rendered, object)?;
        let mut changed = self.applier_fields(object).into_iter();
        let is_overridden = changed.any(|(field, _)| field.key() == Some("image"));
        (!is_overridden && self.unmodelled(object).is_none()).then_some(own)
    }

    /// Puts the tokens back into a text of which the edit changes only other lines, such as a file in a ConfigMap.
    fn with_tokens_in_texts(&self, rendered: &Value, object: &Edit) -> Option<Edit> {
        let has_lines = |field: &FieldPath| {
            field
                .get(rendered)
                .and_then(Value::as_str)
                .is_some_and(|it| it.contains('\n'))
        };
        if !self.policy.takes_all_routes()
            || object.is_sensitive()
            || !self.policy.keeps_tokens_of(rendered)
        {
            return None;
        }
        object.respelled(has_lines, |field, old, new| {
            let held = field.get(rendered)?;
            let edited =
                edit_around_tokens(rendered, held.as_str()?, [old.as_str()?, new.as_str()?])?;
            Some([held.clone(), edited.into()])
        })
    }

    /// Returns whether all that the applier does to an object is known.
    fn knows_applier(&self, object: &Edit) -> bool {
        let supply = self.builds.supply(object.id(), object.applier());
        supply.is_some_and(|supply| self.builds.unmodelled(&supply).is_none())
    }

    /// Returns the labels and annotations of the build that an edit drops beside other changes, as `kubectl replace` does.
    fn dropped_metadata(&self, object: &Edit) -> Vec<FieldPath> {
        let changed = object.changed_fields().unwrap_or_default();
        let Some(built) = self.built(object.id()).filter(|_| changed.len() > 1) else {
            return Vec::new();
        };
        let live = Value::Object(object.value());
        let mut dropped = changed.to_vec();
        dropped.retain(|field| {
            field.get(&live).is_none()
                && crate::plan::builds::added_metadata::is_added(built, field)
        });
        if dropped.len() < changed.len() {
            dropped
        } else {
            Vec::new()
        }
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
            unwritten: Vec::new(),
            at: self.location(id),
            cause: Cause::Applier,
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
            } else if is_amount(field, field.get(&live))
                && is_amount(field, in_git.or(old.value()))
                && self.knows_applier(object)
            {
                // A webhook or an autoscaler has changed the old one.
                false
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
        let substitutes =
            applier_substitutes(self.folder, self.policy, object) || has_reference(&stored, &whole);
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

/// Returns whether a value is a number, or a quantity of resources.
pub(in crate::plan) fn is_amount(field: &FieldPath, value: Option<&Value>) -> bool {
    let is_resource = || {
        field
            .parent()
            .is_some_and(|map| matches!(map.key(), Some("limits" | "requests")))
    };
    match value {
        Some(Value::String(text)) => {
            is_resource()
                && text.starts_with(|first: char| first.is_ascii_digit())
                && !text.contains(['$', '<'])
        }
        other => other.is_some_and(Value::is_number),
    }
}

/// Returns the changed fields that refer to another generation of a generated object than before, and than `rendered`.
fn other_generations(
    rendered: &Value,
    object: &Edit,
    is_written: impl Fn(&str) -> bool,
) -> Vec<FieldPath> {
    let live = std::cell::LazyCell::new(|| Value::Object(object.value()));
    let is_other = |old: &&OldValue| {
        let in_git = generated_names(old.field.get(rendered));
        let is_unknown = |name: &String| {
            !in_git.contains(name)
                && in_git.iter().any(|own| stem_of(own) == stem_of(name))
                && !generated_names(old.value()).contains(name)
                && !is_written(name)
        };
        !in_git.is_empty() && generated_names(old.field.get(&live)).iter().any(is_unknown)
    };
    let changed = object
        .old_values()
        .iter()
        .filter(|old| old.value().is_some());
    changed
        .filter(is_other)
        .map(|old| old.field.clone())
        .collect()
}

/// Returns the Pod template that a field is in.
fn pod_template(field: &FieldPath) -> Option<FieldPath> {
    std::iter::successors(field.parent(), FieldPath::parent)
        .filter(|outer| outer.key() == Some("template"))
        .last()
}

fn generated_names(value: Option<&Value>) -> Vec<String> {
    let mut names = Vec::from_iter(value.into_iter().flat_map(crate::text_check::scalars));
    names.retain(|name| stem_of(name).is_some());
    names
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
pub(in crate::plan) struct SuppliedFields(BTreeMap<ResourceId, Removed>);

struct Removed {
    /// The refused fields, as messages show them.
    names: Vec<String>,
    /// Empty if the edit ends with the applier's own values.
    refused: Vec<FieldPath>,
    /// Those, and the fields that stay out with them.
    unwritten: Vec<RefusedField>,
    at: Option<Location>,
    applier: String,
    cause: Cause,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    Applier,
    Build,
    Generation,
}

/// Takes the supplied fields out of each edit, and the edit out of the batch if nothing is left of it.
pub(in crate::plan) fn take_out(
    changes: &mut DesiredChanges,
    folder: &mut RenderedFolder<'_>,
) -> Result<SuppliedFields, ReadError> {
    let mut found = SuppliedFields::default();
    let mut emptied = Vec::new();
    let generated = changes
        .keys()
        .filter(|id| stem_of(id.name.as_str()).is_some());
    let generated = Vec::from_iter(generated.map(|id| id.name.to_string()));
    let rejected = &folder.policy.rejected;
    // A rejected object stays in the batch, which refuses all of it.
    for (id, change) in changes
        .iter_mut()
        .filter(|(id, _)| !rejected.objects.contains_key(id))
    {
        let undone = rejected.fields.get(id);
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

        if let Some(edit) = folder.without_rewrites(&rendered, object) {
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
        supplied.extend(
            images::possible_rewrites(&rendered, object)
                .into_iter()
                .filter(|_| object.applier().is_some()),
        );

        let dropped = folder.dropped_metadata(object);
        let mut outdated = other_generations(&rendered, object, |name| {
            generated.iter().any(|own| own == name)
        });
        outdated.retain(|field| folder.hides_generation(&rendered, object, field));
        let cause = match (supplied.is_empty(), outdated.is_empty()) {
            (false, _) => Cause::Applier,
            (true, false) => Cause::Generation,
            (true, true) if dropped.is_empty() => continue,
            (true, true) => Cause::Build,
        };
        // The old image with today's settings is a revision that nobody has run.
        let templates = Vec::from_iter(outdated.iter().filter_map(pod_template));
        let is_in_template = |field: &FieldPath| templates.iter().any(|it| field.starts_with(it));
        supplied.extend(outdated);
        written.retain(|written| {
            !supplied
                .iter()
                .chain(&dropped)
                .any(|field| field.overlaps(written))
        });
        let held = Vec::from_iter(written.extract_if(.., |field| is_in_template(field)));
        let live = Value::Object(object.value());
        // What an edit adds may be the new form of what it removes. Half of that leaks the value, or is invalid.
        if supplied.iter().any(|field| field.get(&live).is_none()) {
            let is_added =
                |field: &FieldPath| field.get(&rendered).is_none() && field.get(&live).is_some();
            // Without the new form, the rest of the old one has to stay too.
            let replaces = written.iter().chain(&supplied).any(is_added);
            supplied.extend(written.extract_if(.., |it| {
                is_added(it) || (replaces && it.get(&live).is_none())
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
        supplied.extend(dropped);
        supplied.sort();
        supplied.dedup();
        let named = supplied.iter().chain(&held);
        let mut names = Vec::from_iter(named.map(|it| name(it.clone(), &rendered)));
        names.dedup();
        let unwritten = supplied.iter().chain(&held);
        let unwritten = super::culprits::of_fields(unwritten, &rendered, object, folder.policy);
        let removed = Removed {
            unwritten,
            cause,
            ..folder.removed(object.id(), object.applier(), names, supplied)
        };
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
    pub(in crate::plan) fn complete(self, outcome: &mut Outcome, mode: Mode) {
        for (id, removed) in self.0 {
            let Removed {
                names,
                refused,
                unwritten: unwritten_fields,
                at,
                applier,
                cause,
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
            let unwritten = format!("the change of {} of {id} is not written", names.join(", "));
            match cause {
                Cause::Applier => {}
                Cause::Build => {
                    refusal.message = format!("{unwritten}, because a kustomization adds it");
                    "nothing; the next apply restores it".clone_into(&mut refusal.remedy);
                }
                Cause::Generation => {
                    refusal.message = format!(
                        "{unwritten}, because the edit refers to another generation of a generated object than Git"
                    );
                    "revert the generator's input in Git, or the next apply undoes the change"
                        .clone_into(&mut refusal.remedy);
                }
            }
            refusal.fields = unwritten_fields;
            outcome.differences.of_fields.push(refusal.clone());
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
