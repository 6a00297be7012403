//! Joins two edits of one object into one, for a commit window, the watch history and a refused commit.

use serde_json::Value;

use super::{Edit, OldValue, Timing};
use crate::fields::{FieldPath, copy_fields};

impl Edit {
    /// Returns the fields that a later edit does not continue: it has values there that neither has set, as after an
    /// unseen apply. Joining the two would lose them.
    pub fn discontinued_in(&self, later: &Self) -> Vec<&FieldPath> {
        let (Some(own), Some(following)) = (self.changed_fields(), later.changed_fields()) else {
            return Vec::new();
        };
        let [edited, actual] = [self, later].map(|edit| edit.value_with_withheld());
        let mut expected = edited.clone();
        later.copy_changes(&mut expected, &actual);

        let is_discontinued = |field: &&FieldPath| {
            let field = *field;
            // The list that a reorder replaces is compared with Git, which must have the earlier edit by then.
            let is_moved = following
                .iter()
                .any(|list| field.starts_with(list) && later.reorders(list));
            let is_restored = field.get(&edited).is_none()
                && following
                    .iter()
                    .any(|part| part != field && part.starts_with(field));
            // Texts are merged by line, so it matters which one the later edit started from.
            let has_other_text = later.replaced_texts().any(|(at, text)| {
                at.starts_with(field) && at.get(&edited).and_then(Value::as_str) != Some(text)
            });
            (field.get(&expected) != field.get(&actual)
                || is_restored
                || has_other_text
                || is_moved)
                && !later.keeps(field)
        };
        own.iter().filter(is_discontinued).collect()
    }

    /// Returns one edit that leads from the state before this one to the state after `later`. A creation gets the later
    /// fields, and nothing that others wrote in between.
    #[must_use]
    pub fn join(&self, later: &Self) -> Self {
        let Some(following) = later.changed_fields().filter(|_| !later.is_whole()) else {
            return self.inherited_by(later);
        };

        let mut joined = self.inherited_by(later);
        if self.is_whole() {
            let value = later.applied_to(self);
            *joined.object_mut() = joined.with_value(&value);
            joined.reorders.clear();
            joined.applied_by_kubectl.clear();
            if !later.applied_by_kubectl.is_empty() {
                joined
                    .applied_by_kubectl
                    .clone_from(&self.applied_by_kubectl);
            }
            return joined.restricted_to(self.changed.clone());
        }

        let is_untouched = |field: &&FieldPath| following.iter().all(|path| !path.overlaps(field));
        let applied = self.applied_by_kubectl.iter().filter(is_untouched);
        joined.applied_by_kubectl.extend(applied.cloned());

        joined.reorders.retain(|reorder| !self.sets(&reorder.list));
        let reorders = self
            .reorders
            .iter()
            .filter(|reorder| !following.contains(&reorder.list));
        joined.reorders.extend(reorders.cloned());

        joined.old = self.old_values_before(later);
        joined.restricted_to(Some(
            [self.changed_fields().unwrap_or_default(), following].concat(),
        ))
    }

    /// Returns the edit of an object that was deleted before it. A user's copy of an applied object stays an edit.
    #[must_use]
    pub fn after_deletion(&self) -> Self {
        let changed = self.changed.clone().filter(|_| self.is_whole());
        self.restricted_to(changed).with_old_values(Vec::new())
    }

    /// Returns this edit with the values of an earlier one of other fields. They count only if it is written whole.
    #[must_use]
    pub fn with_values_of(&self, earlier: &Self) -> Self {
        let value = earlier.applied_to(self);
        self.map_object(|object| object.with_value(&value))
    }

    /// Adds the next edit of the watch history to [`last_state`](Self::last_state), if it changes the same fields.
    pub fn note_later(&mut self, later: &Self) {
        let [own, following] =
            [&*self, later].map(|edit| edit.changed_fields().unwrap_or_default());
        if own
            .iter()
            .any(|field| following.iter().any(|path| path.overlaps(field)))
        {
            let mut value = Value::Object(self.last_state.as_ref().unwrap_or(&self.object).value());
            later.copy_changes(&mut value, &later.value().into());
            self.last_state = Some(self.with_value(&value).into());
        }
    }

    /// Returns the old values of both edits. A field keeps its first one, unless an applier has set it in between.
    fn old_values_before(&self, later: &Self) -> Vec<OldValue> {
        let ended = self.value_with_withheld();
        let mut joined = self.old.clone();
        for old in &later.old {
            if !self.sets(&old.field) {
                joined.push(old.clone());
            } else if old.is_applied() && old.value() != old.field.get(&ended) {
                joined.retain(|first| !first.field.starts_with(&old.field));
                joined.push(old.clone());
            }
        }
        joined
    }

    /// Returns `later` with what this edit knows of the object, and without its fields.
    fn inherited_by(&self, later: &Self) -> Self {
        let mut joined = later.clone().starting_at(&self.timing);
        joined.old.clear();
        if self.uid() != later.uid() {
            return joined;
        }

        let object = joined.object_mut();
        if self
            .creation
            .as_ref()
            .is_some_and(|creation| creation.is_editors)
        {
            object.creation.clone_from(&self.creation);
        }

        let following = later.changed_fields().filter(|_| !later.is_whole());
        let is_untouched = |field: &&FieldPath| {
            following.is_some_and(|all| all.iter().all(|path| !path.overlaps(field)))
        };
        let injected = self.kept.injected.iter().filter(is_untouched);
        object.kept.injected.extend(injected.cloned());

        // A controller has taken these over in between, so they get the earlier edit's values.
        let taken = object
            .kept
            .controllers
            .extract_if(.., |field| self.sets(field) && !self.keeps(field));
        let taken: Vec<_> = taken.collect();
        if !taken.is_empty() {
            let mut value = Value::Object(object.value());
            copy_fields(&mut value, &self.value().into(), &taken);
            *object = object.with_value(&value);
        }
        joined
    }

    fn starting_at(mut self, earlier: &Timing) -> Self {
        self.timing = Timing {
            base: earlier.base.clone(),
            delay: earlier.delay.max(self.timing.delay),
        };
        self
    }

    /// Returns whether the edit gives a field its value, as opposed to its position.
    fn sets(&self, field: &FieldPath) -> bool {
        self.changed_fields().is_none_or(|changed| {
            changed
                .iter()
                .any(|path| field.starts_with(path) && !self.reorders(path))
        })
    }

    /// Returns the content of another state with the changes of this edit.
    fn applied_to(&self, other: &Self) -> Value {
        let mut value = Value::Object(other.value());
        self.copy_changes(&mut value, &self.value().into());
        value
    }
}
