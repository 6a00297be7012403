//! Checks that the values in Git explain what the applier had put where a user edited.
//!
//! Otherwise a write could copy a Secret's value into Git, replace a list that a Secret fills, or undo a commit.

use manifests::plan::wanted_whole;
use model::fields::{copies_other_fields, copy_fields, diff_by_name, put};
use model::{DesiredObject, FieldPath};
use serde_json::Value;

use super::Request;
use super::path::items;
use super::reason::Reason;
use super::render::{Key, agree, ancestors, at};

/// Shorter texts are equal by chance.
const SHORTEST_SECRET: usize = 8;

/// Returns the list whose other items are checked. A field of a container does not depend on the other containers.
pub(super) fn edited_list(field: &FieldPath) -> Option<FieldPath> {
    let list = ancestors(field).find(|it| it.key().is_none())?.parent()?;
    (list.key() != Some("containers") || field.key().is_none()).then_some(list)
}

/// The states of one object, all in the notation of the render.
pub(super) struct Fidelity<'a> {
    object: &'a DesiredObject,
    rendered: &'a Value,
    live: &'a Value,
    target: &'a Value,
    applied: Option<&'a Value>,
    earlier: Vec<&'a Value>,
    /// The render with the old values that it does not explain.
    supplied: Value,
    has_hidden_values: bool,
}

impl<'a> Fidelity<'a> {
    pub(super) fn new(
        request: &Request<'a>,
        object: &'a DesiredObject,
        rendered: &'a Value,
        live: &'a Value,
        target: &'a Value,
    ) -> Self {
        let applied = request
            .applied
            .iter()
            .find(|it| Key::of(it).is(object, &request.release.namespace));
        let before =
            |notation| wanted_whole(notation, &object.before_edit(), &request.policy.defaults);
        let trusted = applied
            .filter(|_| !request.has_hidden_values)
            .map(|it| (it, before(it)));
        let old = before(rendered);
        let mut supplied = applied
            .filter(|_| request.has_hidden_values)
            .unwrap_or(rendered)
            .clone();
        for replaced in object.replaced() {
            let field = &replaced.field;
            if replaced.value.is_none() {
                put(&mut supplied, field, "(unknown)".into());
            } else if !trusted.as_ref().is_some_and(|it| agree(it.0, &it.1, field)) {
                copy_fields(&mut supplied, &old, std::slice::from_ref(field));
            }
        }
        Self {
            object,
            rendered,
            live,
            target,
            applied,
            earlier: request
                .earlier
                .iter()
                .filter(|it| Key::of(it).is(object, &request.release.namespace))
                .collect(),
            supplied,
            has_hidden_values: request.has_hidden_values,
        }
    }

    /// Returns whether Git has a value for the field that is not applied.
    pub(super) fn is_git_ahead(&self, field: &FieldPath) -> bool {
        self.applied
            .is_some_and(|it| !agree(it, self.rendered, field))
    }

    /// Returns whether hidden values would undo a field on which Git and the cluster agree.
    pub(super) fn is_overridden(&self, field: &FieldPath) -> bool {
        self.has_hidden_values
            && field.get(self.rendered).is_none()
            && field.get(&self.supplied).is_some()
            && !self.was_in_git(&self.supplied, field)
    }

    fn was_in_git(&self, state: &Value, field: &FieldPath) -> bool {
        self.earlier.iter().any(|it| agree(it, state, field))
    }

    pub(super) fn check(
        &self,
        field: &FieldPath,
        is_random: impl Fn(&FieldPath) -> bool,
    ) -> Option<Reason> {
        let changed = self.object.changed_fields().unwrap_or_default();
        let copies_more = |it: &FieldPath| {
            it.starts_with(field) && copies_other_fields(self.rendered, self.live, it, changed)
        };
        let is_explained = |it: &FieldPath| {
            let state = if agree(self.rendered, &self.supplied, it) {
                self.live
            } else {
                &self.supplied
            };
            is_random(it) || self.was_in_git(state, it)
        };
        if !(agree(self.rendered, &self.supplied, field) || self.was_in_git(&self.supplied, field))
            || changed.iter().any(copies_more)
            || self.repeats_hidden_text(field)
            || !self.foreign_items(field).iter().all(is_explained)
        {
            return Some(Reason::Supplied);
        }
        self.applied
            .into_iter()
            .chain([&self.supplied])
            .any(|it| self.undoes_git(it, field))
            .then_some(Reason::GitAhead)
    }

    /// Returns whether a field gets a text that hidden values had put elsewhere in the object, as when a key is renamed.
    fn repeats_hidden_text(&self, field: &FieldPath) -> bool {
        let has = |state: &Value, text: &str| texts(state).iter().any(|it| it.contains(text));
        let is_public = |text: &str| {
            self.earlier
                .iter()
                .chain([&self.rendered])
                .any(|it| has(it, text))
        };
        self.has_hidden_values
            && texts(&self.supplied).into_iter().any(|it| {
                it.len() >= SHORTEST_SECRET && has(at(self.target, field), it) && !is_public(it)
            })
    }

    /// Returns what the applier has in the edited list, and the render lacks.
    fn foreign_items(&self, field: &FieldPath) -> Vec<FieldPath> {
        let Some(list) = edited_list(field) else {
            return Vec::new();
        };
        let mut fields = diff_by_name(self.target, self.live);
        fields.retain(|it| it.starts_with(&list) && it.get(self.live).is_some());
        if let Some(applied) = self.applied {
            let is_hidden =
                |it: &FieldPath| self.has_hidden_values || it.get(self.rendered).is_none();
            fields.retain(|it| {
                it.get(applied).is_some() && !agree(applied, self.rendered, it) && is_hidden(it)
            });
        }
        // An item that the same edit renames or removes is no longer live.
        let replaced = diff_by_name(self.rendered, &self.supplied).into_iter();
        fields.extend(
            replaced.filter(|it| it.starts_with(&list) && it.get(&self.supplied).is_some()),
        );
        fields
    }

    /// Returns whether Git has added or removed a line or an item that the edit left alone.
    fn undoes_git(&self, applied: &Value, field: &FieldPath) -> bool {
        let [applied, rendered, target] =
            [applied, self.rendered, self.target].map(|it| match at(it, field) {
                Value::String(text) if text.contains('\n') => {
                    text.lines().map(Value::from).collect()
                }
                other => items(other).to_vec(),
            });
        applied != target
            && applied.iter().chain(&rendered).any(|it| {
                applied.contains(it) == target.contains(it)
                    && rendered.contains(it) != target.contains(it)
            })
    }
}

fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Object(map) => map.values().flat_map(texts).collect(),
        other => items(other).iter().flat_map(texts).collect(),
    }
}
