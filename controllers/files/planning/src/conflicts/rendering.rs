//! An object as one commit renders it, compared with the states before and after an edit.

use std::collections::BTreeSet;
use std::rc::Rc;

use manifests::EncryptionContext;
use manifests::plan::{RenderedFolder, as_stored, merge_lines};
use model::fields::{copies_other_fields, diff_by_name};
use model::{DesiredObject, Edit, FieldPath, ReadError, ResourceId};
use serde_json::Value;

/// An object in one commit. Not `Debug`, because it has live values.
#[derive(Clone, Default)]
pub struct Rendering {
    /// `None` if the commit lacks the object.
    pub(super) document: Option<Rc<Value>>,
    /// The live object in the notation of the document.
    pub(super) new: Rc<Value>,
    /// The same before the edit.
    old: Rc<Value>,
    /// The same after the later edits of the watch history, if there are any.
    last: Option<Rc<Value>>,
}

/// What a commit has in one field, as far as an edit of that field depends on it.
#[derive(PartialEq)]
pub(super) enum Content<'a> {
    NoDocument,
    /// What contains the field is missing, so writing the field would bring that back.
    NoParent,
    Value(Option<&'a Value>),
    /// Whether a list has the old order, and whether it has the new one.
    Order(bool, bool),
}

impl Rendering {
    /// Compares a rendered object with an edit. `matching` gives a state of the object the notation of the document.
    pub fn new(
        document: Option<Value>,
        edit: Option<&Edit>,
        matching: impl Fn(&Value, &DesiredObject) -> Value,
    ) -> Self {
        let (Some(rendered), Some(edit)) = (&document, edit) else {
            return Self {
                document: document.map(Rc::new),
                ..Self::default()
            };
        };

        // A count without a manager would match any document, and zero never has one.
        let is_stopped = edit.has_unmanaged_replicas() && edit.value()["spec"]["replicas"] == 0;
        let matching = |rendered: &Value, state: &DesiredObject| match is_stopped {
            true => matching(rendered, &state.scaled_by_hand()),
            false => matching(rendered, state),
        };

        let stored = as_stored(rendered, edit.served());
        let is_as_before = edit
            .old_values()
            .iter()
            .all(|old| old.value() == old.field.get(&stored));
        let stored = Rc::new(stored);
        Self {
            new: Rc::new(matching(rendered, edit)),
            last: edit
                .last_state
                .as_ref()
                .map(|state| Rc::new(matching(rendered, state))),
            old: match is_as_before {
                true => Rc::clone(&stored),
                false => Rc::new(matching(rendered, &edit.before())),
            },
            document: Some(stored),
        }
    }

    /// Reads an object from a plain or a kustomize folder.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn in_folder(
        folder: &mut RenderedFolder<'_>,
        id: &ResourceId,
        edit: Option<&Edit>,
    ) -> Result<Self, ReadError> {
        let document = folder.value(id)?;
        Ok(Self::new(document, edit, |rendered, state| {
            folder.matching(rendered, state)
        }))
    }

    /// Has an encrypted document count as the live object if the keys show that it is. No field shows that.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn compare_encrypted(
        &mut self,
        folder: &RenderedFolder<'_>,
        edit: &Edit,
        keys: EncryptionContext<'_>,
    ) -> Result<(), ReadError> {
        if let Some(document) = &self.document
            && document.get("sops").is_some()
            && folder.has_encrypted(edit, keys)?
        {
            self.new = Rc::clone(document);
        }
        Ok(())
    }

    /// Returns whether the fields of an edit cannot be compared with the document one by one.
    pub(super) fn is_opaque(&self, edit: &Edit) -> bool {
        let is_opaque = |document: &Value| {
            document.get("sops").is_some() || document["apiVersion"] != *edit.served().api_version()
        };
        edit.is_sensitive() || self.document.as_deref().is_some_and(is_opaque)
    }

    pub(super) fn content(&self, edit: Option<&Edit>, field: &FieldPath) -> Content<'_> {
        let Some(document) = self.document.as_deref() else {
            return Content::NoDocument;
        };
        let Some(edit) = edit.filter(|_| field.parent().is_some()) else {
            return Content::Value(Some(document));
        };

        let changed = edit.changed_fields().unwrap_or_default();
        if copies_other_fields(document, &self.new, field, changed) {
            return Content::NoParent;
        }
        let order =
            |state: &DesiredObject| edit.has_same_order(field, &state.value().into(), document);
        match edit
            .reorders(field)
            .then(|| order(&edit.before()).zip(order(edit)))
        {
            Some(Some((is_old, is_new))) => Content::Order(is_old, is_new),
            _ => Content::Value(field.get(document)),
        }
    }

    /// Returns whether the commit has the new value of a field or, for a text, the changed lines.
    pub(super) fn has_new(&self, edit: Option<&Edit>, field: &FieldPath) -> bool {
        match self.content(edit, field) {
            Content::NoDocument => edit.is_none(),
            Content::NoParent => false,
            Content::Order(_, is_new) => is_new,
            Content::Value(value) => {
                let has_lines = || {
                    let merged = edit.and_then(|edit| self.merged(edit, field));
                    merged.is_some_and(|text| value.is_some_and(|value| *value == text))
                };
                edit.is_some() && (is_same(value, field.get(&self.new)) || has_lines())
            }
        }
    }

    /// Returns whether the commit has the value that later edits of the watch history give a field.
    pub(super) fn has_last(&self, edit: &Edit, field: &FieldPath) -> bool {
        let (Some(document), Some(last)) = (&self.document, &self.last) else {
            return false;
        };
        // A later text may lack the lines of this edit only because an apply has reverted them.
        let is_text = edit.replaced_texts().any(|(text, _)| text == field);
        !is_text && is_same(field.get(document), field.get(last))
    }

    /// Returns whether the commit is known to have the old value of a field.
    pub fn has_old(&self, edit: Option<&Edit>, field: &FieldPath) -> bool {
        let Some(edit) = edit else {
            return false;
        };
        match self.content(Some(edit), field) {
            Content::NoDocument | Content::NoParent => false,
            Content::Order(is_old, _) => is_old,
            Content::Value(value) => edit.knows_old(field) && is_same(value, field.get(&self.old)),
        }
    }

    /// Returns the commit's text with the lines that an edit changed, unless the two conflict.
    pub(super) fn merged(&self, edit: &Edit, field: &FieldPath) -> Option<String> {
        let (_, old) = edit.replaced_texts().find(|(text, _)| *text == field)?;
        let in_git = field.get(self.document.as_ref()?)?.as_str()?;
        merge_lines(old, field.get(&self.new)?.as_str()?, in_git)
    }

    /// Returns whether an edit adds a line to a text that an earlier commit has, and this one lacks.
    pub(super) fn drops_new_line_of(&self, earlier: &Self, field: &FieldPath) -> bool {
        let states = [
            Some(&*earlier.old),
            Some(&*earlier.new),
            earlier.document.as_deref(),
            self.document.as_deref(),
        ];
        let texts = states.map(|state| field.get(state?)?.as_str());
        let [Some(old), Some(live), Some(earlier), Some(own)] =
            texts.map(|text| Some(BTreeSet::from_iter(text?.lines())))
        else {
            return false;
        };
        live.difference(&old)
            .any(|line| earlier.contains(line) && !own.contains(line))
    }

    /// Returns whether this commit has the lines of a text that another one has changed.
    pub(super) fn has_lines_changed(&self, before: &Self, after: &Self, field: &FieldPath) -> bool {
        self.has_lines(
            [before.document.as_deref(), after.document.as_deref()],
            field,
        )
    }

    fn has_lines(&self, [old, new]: [Option<&Value>; 2], field: &FieldPath) -> bool {
        match [old, new, self.document.as_deref()].map(|state| field.get(state?)?.as_str()) {
            [Some(old), Some(new), Some(own)] => {
                old != new && merge_lines(old, new, own).is_some_and(|merged| merged == own)
            }
            _ => false,
        }
    }

    /// Returns whether the live object has every value of the document, apart from the fields that were `edited` since.
    pub(super) fn is_live(&self, edited: &[&FieldPath]) -> bool {
        self.document.as_ref().is_some_and(|document| {
            diff_by_name(document, &self.new).iter().all(|field| {
                field.get(document).is_none()
                    || is_same(field.get(document), field.get(&self.new))
                    || edited.iter().any(|path| path.overlaps(field))
            })
        })
    }
}

fn is_same(one: Option<&Value>, other: Option<&Value>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => yaml::same(one, other),
        (one, other) => one.is_none() && other.is_none(),
    }
}
