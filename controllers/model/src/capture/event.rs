//! Applies the rule of evidence to a watch event: first what the two states show, and later what its author adds.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::evidence::username;
use super::{Capture, Origin};
use crate::fields::{FieldPath, Reorder, Replaced, copy_fields, remove_field};
use crate::object::text_of;
use crate::{Change, Delivery, DesiredObject, Operation, Writer};

/// It acts for whoever deleted the namespace, so the branch writer reports its deletions.
const NAMESPACE_CONTROLLER: &str = "system:serviceaccount:kube-system:namespace-controller";

/// What an object's previous state shows about one write.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Write {
    /// `None` for a removal, which records no field manager.
    manager: Option<String>,
    /// The multi-line texts that it replaced.
    pub(super) texts: Vec<Replaced>,
    /// The fields that it set and that did not exist before.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    added: Vec<FieldPath>,
    /// The changed lists of which only the order is written.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reorders: Vec<Reorder>,
    /// The changed fields that are a controller's, unless the author is an editor.
    #[serde(skip)]
    controlled: Vec<FieldPath>,
    /// Whether it changed no other field.
    #[serde(skip)]
    is_only_controlled: bool,
    /// Whether it changed only what no new document has, such as a controller's finalizer.
    #[serde(skip)]
    is_incidental: bool,
}

impl Write {
    pub(crate) fn without_content(&self) -> Self {
        Self {
            manager: self.manager.clone(),
            ..Self::default()
        }
    }
}

impl DesiredObject {
    /// Returns the controllers' fields that were set or removed since an earlier state.
    pub(crate) fn controlled_since(&self, before: Option<&Self>) -> Vec<FieldPath> {
        let mut fields = self.kept.controllers.clone();
        if let Some(before) = before.filter(|it| it.has_controller_fields() || !fields.is_empty()) {
            let [old, new] = [before, self].map(Self::value_with_withheld);
            fields.extend(
                before
                    .kept
                    .controllers
                    .iter()
                    .filter(|it| it.get(&new).is_none())
                    .cloned(),
            );
            fields.retain(|it| it.get(&old) != it.get(&new));
        }
        fields
    }

    /// Returns the state as a change for a mirror, or `None` if nothing changed. `before` is needed only if it has
    /// controllers' fields.
    pub fn mirrored_change(
        self: &Arc<Self>,
        before: Option<&Self>,
        has_same_digest: bool,
    ) -> Option<Arc<Self>> {
        let controlled = self.controlled_since(before);
        if controlled.is_empty() {
            return (!has_same_digest).then(|| Arc::clone(self));
        }
        let write = Write {
            controlled,
            is_only_controlled: has_same_digest,
            ..Write::default()
        };
        Some(Arc::new(Self {
            write: Some(Box::new(write)),
            ..Self::clone(self)
        }))
    }

    /// Records the write that led from `before` to `after`, of which this is the restricted copy.
    pub(crate) fn with_write(mut self, before: Option<&Self>, after: &Self) -> Self {
        let owners = after.ownership();
        let mut write = Write {
            controlled: after.controlled_since(before),
            ..Write::default()
        };
        if let Some(before) = before {
            let [old, new] = [before, after].map(Self::value_with_withheld);
            let changed = self.changed_fields().unwrap_or_default();
            let same_finalizers = before.user_finalizers == after.user_finalizers;
            // The managers of the remaining finalizers do not show who removed one.
            let finalizers = FieldPath::of_keys(&["metadata", "finalizers"]);
            let count = |state: &Value| state["metadata"]["finalizers"].as_array().map(Vec::len);
            let is_set = |it: &&FieldPath| {
                it.get(&new).is_some() && (**it != finalizers || count(&new) >= count(&old))
            };
            let mut set: Vec<_> = changed.iter().filter(is_set).cloned().collect();
            if owners.has_new_string_data(&before.ownership()) {
                set = vec![FieldPath::of_keys(&["stringData"])];
            }
            write.manager = owners.last_writer(&set).map(str::to_owned);
            write.is_only_controlled = before.digest == after.digest;
            write.is_incidental = same_finalizers && before.content_digest == after.content_digest;
            let text = |field: &FieldPath| {
                let text = field
                    .get(&old)?
                    .as_str()
                    .filter(|it| it.contains('\n') && !after.is_sensitive())?;
                Some(Replaced {
                    field: field.clone(),
                    value: Some(text.into()),
                })
            };
            write.texts = set.iter().filter_map(text).collect();
            // The paths of a sensitive object end before list items.
            if !after.is_sensitive() {
                write.reorders.extend(
                    set.iter()
                        .filter_map(|it| Reorder::of(it, [&old, &new], &owners)),
                );
            }
            set.retain(|it| it.get(&old).is_none());
            write.added = set;
        } else {
            let recorded = after.creation.as_ref().and_then(|it| it.manager.as_deref());
            write.manager = recorded.or(owners.creator()).map(str::to_owned);
        }
        self.write = Some(Box::new(write));
        self
    }

    /// Returns the multi-line texts that an edit replaced. A sensitive object has none.
    pub fn replaced_texts(&self) -> impl Iterator<Item = (&FieldPath, &str)> {
        let texts = self.write.iter().flat_map(|it| &it.texts);
        texts.filter_map(|it| Some((&it.field, it.value.as_ref()?.as_str()?)))
    }

    /// Returns whether a changed field did not exist before the edit.
    pub fn adds(&self, field: &FieldPath) -> bool {
        self.write
            .iter()
            .flat_map(|it| &it.added)
            .any(|it| field.starts_with(it))
    }

    /// Returns whether a changed field is a list item that was removed and is back in `live`.
    pub fn adds_again(&self, field: &FieldPath, live: &Value) -> bool {
        self.write.is_some() && field.is_item() && !self.adds(field) && field.get(live).is_some()
    }

    /// Returns whether a changed field stands only for the order of a list.
    pub fn reorders(&self, field: &FieldPath) -> bool {
        self.reorder_of(field).is_some()
    }

    /// Returns whether this edit gave a list the order that `document` has, and it had another before.
    pub fn restores_order(&self, field: &FieldPath, document: &Value) -> bool {
        let is_in_order = |list: Option<&Value>| {
            let (list, items) = (list?.as_array()?, field.get(document)?.as_array()?);
            Some(self.reorder_of(field)?.positions(list, items).is_sorted())
        };
        let old = self.replaced.iter().find(|it| it.field == *field);
        is_in_order(old.and_then(|it| it.value.as_ref())) == Some(false)
            && is_in_order(field.get(&self.value().into())) == Some(true)
    }

    fn reorder_of(&self, field: &FieldPath) -> Option<&Reorder> {
        self.write
            .as_ref()?
            .reorders
            .iter()
            .find(|it| it.list == *field)
    }

    /// Makes the changes of this edit in `target`, with the values that `source` has.
    pub fn copy_changes(&self, target: &mut Value, source: &Value) {
        let Some(fields) = self.changed_fields() else {
            return target.clone_from(source);
        };
        // An item gets its position when it is inserted.
        for item in fields.iter().filter(|it| self.adds_again(it, source)) {
            remove_field(target, item);
        }
        for field in fields.iter().filter(|it| !self.reorders(it)) {
            copy_fields(target, source, std::slice::from_ref(field));
        }
        for reorder in fields.iter().filter_map(|it| self.reorder_of(it)) {
            reorder.apply(target, source);
        }
    }

    /// Takes the replaced texts of an edit that no watch saw from the document that the object last matched.
    #[must_use]
    pub fn with_texts_of(mut self, document: &Value) -> Self {
        let live = Value::Object(self.value());
        let text = |field: &FieldPath| {
            let old = field
                .get(document)
                .filter(|it| Some(*it) != field.get(&live))?;
            old.as_str()?.contains('\n').then(|| Replaced {
                field: field.clone(),
                value: Some(old.clone()),
            })
        };
        let texts: Vec<_> = self.changed.iter().flatten().filter_map(text).collect();
        if !texts.is_empty() && !self.is_sensitive() {
            self.write = Some(Box::new(Write {
                texts,
                ..Write::default()
            }));
        }
        self
    }

    /// Returns the part of an edit that changes these fields.
    #[must_use]
    pub fn only(&self, fields: Vec<FieldPath>) -> Self {
        let mut part = self.clone();
        let is_part = |it: &Replaced| fields.iter().any(|field| field.overlaps(&it.field));
        part.replaced.retain(is_part);
        if let Some(write) = &mut part.write {
            write.texts.retain(is_part);
            write.reorders.retain(|it| fields.contains(&it.list));
        }
        part.restricted_to(Some(fields))
    }

    /// Returns a creation with the fields of this edit, and without what others wrote in between.
    #[must_use]
    pub fn on_top_of(&self, created: &Self) -> Self {
        let mut value = Value::Object(created.value());
        self.copy_changes(&mut value, &self.value().into());
        let mut object = self.following(created);
        object.content = value.as_object().map(text_of).unwrap_or_default();
        object
            .finish()
            .restricted_to(created.changed_fields().map(<[_]>::to_vec))
    }

    /// Returns this edit with the values of an earlier one of other fields. They count only if it is written whole.
    #[must_use]
    pub fn with_values_of(&self, earlier: &Self) -> Self {
        Self {
            content: earlier.on_top_of(self).content,
            ..self.clone()
        }
        .finish()
    }

    /// Returns the fields of an earlier edit that would be lost if the two were committed together: this one has values
    /// there that neither has set, as after an unseen apply.
    pub fn conflicts_with<'a>(&self, first: &'a Self) -> Vec<&'a FieldPath> {
        let (Some(earlier), Some(later)) = (first.changed_fields(), self.changed_fields()) else {
            return Vec::new();
        };
        let [edited, actual] = [first, self].map(Self::value_with_withheld);
        let mut expected = edited.clone();
        self.copy_changes(&mut expected, &actual);
        let is_conflict = |field: &&FieldPath| {
            let field = *field;
            // The list that a reorder replaces is compared with Git, which must have the earlier edit by then.
            let is_moved = later
                .iter()
                .any(|it| field.starts_with(it) && self.reorders(it));
            let is_restored = field.get(&edited).is_none()
                && later.iter().any(|it| it != field && it.starts_with(field));
            // Texts are merged by line, so it matters which one this edit started from.
            let has_other_text = self.replaced_texts().any(|(at, text)| {
                at.starts_with(field) && at.get(&edited).and_then(Value::as_str) != Some(text)
            });
            (field.get(&expected) != field.get(&actual)
                || is_restored
                || has_other_text
                || is_moved)
                && !self.keeps(field)
        };
        earlier.iter().filter(is_conflict).collect()
    }

    /// Returns this change with what is known about an earlier one that is committed together with it.
    #[must_use]
    pub fn following(&self, first: &Self) -> Self {
        let mut object = self.clone();
        if first.uid != self.uid {
            return object;
        }
        let is_firsts = |field: &FieldPath| {
            first.changed_fields().is_none_or(|all| {
                all.iter()
                    .any(|it| field.starts_with(it) && !first.reorders(it))
            })
        };
        if let Some(write) = &mut object.write {
            write.reorders.retain(|it| !is_firsts(&it.list));
            let earlier = first.write.iter().flat_map(|it| &it.reorders);
            write.reorders.extend(
                earlier
                    .filter(|it| self.changed.iter().all(|own| !own.contains(&it.list)))
                    .cloned(),
            );
            write.added.retain(|it| !is_firsts(it));
            write
                .added
                .extend(first.write.iter().flat_map(|it| it.added.clone()));
            write.texts.retain(|it| !is_firsts(&it.field));
            write
                .texts
                .extend(first.write.iter().flat_map(|it| it.texts.clone()));
        }
        if first.creation.as_ref().is_some_and(|it| it.is_editors) {
            object.creation.clone_from(&first.creation);
        }
        // A controller has taken these over in between, so they get the earlier edit's values.
        let taken = object
            .kept
            .controllers
            .extract_if(.., |it| is_firsts(it) && !first.keeps(it));
        let taken: Vec<_> = taken.collect();
        if taken.is_empty() {
            return object;
        }
        let mut value = Value::Object(self.value());
        copy_fields(&mut value, &Value::Object(first.value()), &taken);
        object.content = value.as_object().map(text_of).unwrap_or_default();
        object.finish()
    }
}

impl Capture {
    /// Reduces a change whose author is settled to what its writer may commit. Returns false if nothing is left for
    /// the branch writer to write, report or notice.
    pub fn admit(&self, delivery: &mut Delivery, is_shared: bool) -> bool {
        if delivery.writer == Writer::Applier {
            return true;
        }
        let origin = if is_shared {
            self.writer_of(delivery)
        } else {
            Origin::Editor
        };
        let Change::Upsert { object, operation } = &mut delivery.change else {
            if origin == Origin::Controller
                && username(&delivery.author) != Some(NAMESPACE_CONTROLLER)
            {
                delivery.writer = Writer::Applier;
            }
            return true;
        };
        let Some(write) = object.write.clone() else {
            return true;
        };
        let object = Arc::make_mut(object);
        if self.is_editor(&delivery.author) {
            object
                .kept
                .controllers
                .retain(|it| !write.controlled.contains(it));
        } else {
            let is_controllers =
                |field: &FieldPath| write.controlled.iter().any(|it| field.starts_with(it));
            if let Some(changed) = &mut object.changed {
                changed.retain(|it| !is_controllers(it));
            }
            object.replaced.retain(|it| !is_controllers(&it.field));
            let changed = object.changed_fields();
            if write.is_only_controlled
                || changed.is_some_and(|all| all.iter().all(|it| object.is_scaled_or_held(it)))
            {
                return false;
            }
        }
        // An object keeps Helm's marks when an applier takes it over.
        let is_adopted = object.applier().is_some();
        match (origin, &mut object.creation) {
            // Only its author shows who made a removal, so the checkpoint has to know that it is settled.
            (Origin::Controller, _) => {
                delivery.writer = Writer::Applier;
                write.manager.is_none() && !write.is_incidental
            }
            (Origin::Unlisted(_), creation) => {
                !write.is_incidental
                    && (is_adopted || creation.as_ref().is_none_or(|it| !it.is_helms))
            }
            (Origin::Editor, Some(creation)) => {
                creation.is_editors |= *operation == Operation::Create;
                true
            }
            (Origin::Editor | Origin::Applier, _) => true,
        }
    }

    /// Returns the entry of `spec.editors` that a change lacks. Ask once it is known not to be the applier's.
    pub fn unlisted(&self, delivery: &Delivery) -> Option<String> {
        match self.writer_of(delivery) {
            Origin::Unlisted(entry) => Some(entry),
            Origin::Applier | Origin::Editor | Origin::Controller => None,
        }
    }

    fn writer_of(&self, delivery: &Delivery) -> Origin {
        let manager = match &delivery.change {
            Change::Upsert { object, .. } => {
                object.write.as_ref().and_then(|it| it.manager.as_deref())
            }
            Change::Remove { .. } => None,
        };
        self.writer(&delivery.author, manager)
    }
}
