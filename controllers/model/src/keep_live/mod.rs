//! The rule of `spec.keepLive`: if an applier's update would bring back a value that a pending edit replaced, the field
//! keeps its live value, list position and managers. Everything else in that update passes.
//!
//! [`keep`] is that rule. [`edited`] records the fields of an edit, and [`scope`] says whose writes of which types it
//! concerns. [`digest`] keeps their values out of the store. How long an edit is pending is decided elsewhere.

mod digest;
mod edited;
mod scope;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use serde_json::Value;

pub use self::digest::{DigestKey, KeyedDigest};
use self::digest::{comparable, comparable_path};
pub use self::edited::EditedField;
pub use self::scope::{
    Requester, UNCOVERED_NAMESPACES, applier_condition, can_be_kept, is_protectable,
};
use crate::fields::{FieldPath, Ownership, copies_other_fields, copy_fields, copy_managers};

/// An update that the API server is about to store, or to try.
#[derive(Clone, Copy)]
pub struct Update<'a> {
    pub requester: Requester<'a>,
    pub live: &'a Value,
    pub written: &'a Value,
}

impl Update<'_> {
    /// Argo CD takes over the fields of `kubectl apply` without naming a field manager. Its UI may have the same user and
    /// names none either, so a changed value never counts.
    pub fn is_by_applier(self) -> bool {
        let requester = self.requester;
        let may_take_over = requester.is_named && requester.field_manager.is_empty();
        requester.is_applier()
            || (may_take_over && differs_only_in_managers(self.written, self.live))
    }
}

/// An edit that the applier's run may lack.
#[derive(Debug, Clone, Copy)]
pub struct PendingEdit<'a> {
    pub fields: &'a [EditedField],
    /// Whether Git has had the values that it replaced, as opposed to only the cluster.
    pub replaces_git: bool,
}

/// An update with the edited fields kept. Not `Debug`, because it has the object.
pub struct Kept {
    pub object: Value,
    /// The positions of the edits that the update would have reverted, or taken from their managers.
    pub edits: BTreeSet<usize>,
    /// The fields whose edited values the applier has set itself, so that Git has them.
    pub applied: Vec<FieldPath>,
}

/// Returns what to store instead of an update, or `None` if it concerns no edit. `edits` are oldest first.
pub fn keep(update: Update<'_>, edits: &[PendingEdit<'_>]) -> Option<Kept> {
    let Update { live, written, .. } = update;
    let is_paused = live.as_object().is_some_and(crate::pause::has_label);
    if edits.is_empty() || is_paused || !update.is_by_applier() {
        return None;
    }

    let history = History::of(live, edits);
    let edited = Vec::from_iter(
        outermost_fields(edits)
            .into_iter()
            .filter(|field| history.is_still_edited(field)),
    );
    let mut reverts = Vec::from_iter(
        edited
            .iter()
            .filter_map(|field| Some((field.clone(), history.restored_by(written, field)?))),
    );
    // The update removes what surrounds such a field, and that removal is none of ours.
    let candidates = Vec::from_iter(reverts.iter().map(|(field, _)| field.clone()));
    reverts.retain(|(field, _)| !copies_other_fields(written, live, field, &candidates));

    let mut object = written.clone();
    for (field, _) in &reverts {
        copy_fields(&mut object, live, std::slice::from_ref(field));
    }

    // Flux takes over kubectl's fields before it applies, and then removes those that Git lacks.
    let (mut taken, mut applied) = (Vec::new(), Vec::new());
    let owners = [live, written].map(|it| it.as_object().map(Ownership::of).unwrap_or_default());
    for field in &edited {
        match Claim::of(field, [live, written], &owners) {
            Some(Claim::Takeover) => taken.push((field.clone(), 0)),
            Some(Claim::Joint) if history.is_new_value(field) => {
                applied.push(field.clone());
                continue;
            }
            Some(Claim::Joint) | None => {}
        }
        if field.get(&object) == field.get(live) {
            copy_managers(&mut object, live, field);
        }
    }
    if !reverts.is_empty() && differs_only_in_managers(&object, live) {
        object.clone_from(live);
    }

    let mut kept_edits = BTreeSet::new();
    for (field, first_edit) in reverts.iter().chain(&taken) {
        let changes_field = |position: &usize| {
            let mut own = edits[*position].fields.iter();
            own.any(|own| own.path.overlaps(field))
        };
        kept_edits.extend((*first_edit..edits.len()).filter(changes_field));
    }
    (object != *written || !applied.is_empty()).then_some(Kept {
        object,
        edits: kept_edits,
        applied,
    })
}

/// How an update makes the applier a manager of a field whose value it leaves alone.
enum Claim {
    /// In place of the editor.
    Takeover,
    /// Beside the editor, as a server-side apply of the same value does.
    Joint,
}

impl Claim {
    fn of(
        field: &FieldPath,
        [live, written]: [&Value; 2],
        [before, after]: &[Ownership; 2],
    ) -> Option<Self> {
        let has_same_value = field.get(live).is_some() && field.get(live) == field.get(written);
        if !has_same_value || before.applier_owns(field) || !after.applier_owns(field) {
            return None;
        }
        let (editors, managers) = (before.managers(field), after.managers(field));
        match !editors.is_empty() && editors.iter().all(|it| managers.contains(it)) {
            true => Some(Self::Joint),
            false => Some(Self::Takeover),
        }
    }
}

/// The states that the live object had around each pending edit, as far as their fields go.
struct History<'a> {
    edits: &'a [PendingEdit<'a>],
    /// Set if the states consist of keyed digests, because an edit is from the store.
    key: Option<&'a DigestKey>,
    live: Value,
    before: Vec<Value>,
    after: Vec<Value>,
}

impl<'a> History<'a> {
    fn of(live: &Value, edits: &'a [PendingEdit<'a>]) -> Self {
        let mut fields = edits.iter().flat_map(|edit| edit.fields);
        let concealed = fields.find(|field| field.is_concealed());
        let key = concealed.and_then(|field| field.key.as_ref());
        let alike = |field: &EditedField| field.in_form_of(concealed.unwrap_or(field));

        let live = comparable(live, key);
        let mut state = live.clone();
        let mut before = Vec::new();
        for edit in edits.iter().rev() {
            for field in edit.fields.iter().rev() {
                alike(field).undo(&mut state);
            }
            before.push(state.clone());
        }
        before.reverse();

        let mut after = Vec::new();
        for edit in edits {
            for field in edit.fields {
                alike(field).redo(&mut state);
            }
            after.push(state.clone());
        }
        Self {
            edits,
            key,
            live,
            before,
            after,
        }
    }

    /// Returns whether the live value is from one of the edits. The last of them may never have been stored.
    fn is_still_edited(&self, field: &FieldPath) -> bool {
        let field = comparable_path(field, self.key);
        let live = field.get(&self.live);
        self.after.iter().any(|state| field.get(state) == live)
    }

    /// Returns whether the live value is none that Git had before one of the edits, as it is after an undo.
    fn is_new_value(&self, field: &FieldPath) -> bool {
        let field = comparable_path(field, self.key);
        let mut states = self.edits.iter().zip(&self.before);
        states
            .all(|(edit, before)| !edit.replaces_git || field.get(before) != field.get(&self.live))
    }

    /// Returns the position of the edit before which Git had the value that an update brings back.
    fn restored_by(&self, written: &Value, field: &FieldPath) -> Option<usize> {
        let wanted = field.get(written).map(|value| comparable(value, self.key));
        let field = comparable_path(field, self.key);
        if wanted.as_ref() == field.get(&self.live) {
            return None;
        }
        (0..self.edits.len()).rev().find(|position| {
            self.edits[*position].replaces_git
                && field.get(&self.before[*position]) == wanted.as_ref()
        })
    }
}

/// A field that was edited as a whole, such as an added variable, is compared as a whole.
fn outermost_fields(edits: &[PendingEdit<'_>]) -> Vec<FieldPath> {
    let all = edits.iter().flat_map(|edit| edit.fields);
    let mut outermost: Vec<FieldPath> = Vec::new();
    for path in BTreeSet::from_iter(all.map(|field| &field.path)) {
        if outermost.last().is_none_or(|last| !path.starts_with(last)) {
            outermost.push(path.clone());
        }
    }
    outermost
}

fn differs_only_in_managers(object: &Value, live: &Value) -> bool {
    let mut object = object.clone();
    let managers = FieldPath::of_keys(&["metadata", "managedFields"]);
    copy_fields(&mut object, live, &[managers]);
    object == *live
}
