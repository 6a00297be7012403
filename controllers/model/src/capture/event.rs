//! Applies the rule of evidence to a watch event: first what the two states show, and later what its author adds.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::controllers::matches_any;
use super::evidence::{TOOLS, username};
use super::{Capture, Origin};
use crate::fields::{FieldPath, Ownership};
use crate::{Change, Delivery, DesiredObject, Edit, Operation, Writer};

/// It acts for whoever deleted the namespace, so the branch writer reports its deletions.
const NAMESPACE_CONTROLLER: &str = "system:serviceaccount:kube-system:namespace-controller";

/// What an object's previous state shows about one write.
#[derive(Clone, Default, PartialEq, Serialize)]
pub(crate) struct Write {
    /// `None` for a removal, which records no field manager.
    pub(crate) manager: Option<String>,
    #[serde(skip_serializing_if = "Managers::is_default")]
    pub(crate) managers: Managers,
    /// The changed fields that are a controller's, unless the author is an editor.
    #[serde(skip)]
    controlled: Vec<FieldPath>,
    /// Whether it changed no other field.
    #[serde(skip)]
    is_only_controlled: bool,
    /// Whether it changed only what no new document has, such as a controller's finalizer.
    #[serde(skip)]
    is_incidental: bool,
    /// Whether a mirror saw it.
    #[serde(skip)]
    pub(crate) is_mirrored: bool,
}

/// What the other field managers of the object show about a write.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Managers {
    /// Whether the write's manager also writes the object's status.
    writes_status: bool,
    /// Whether nobody else had any of the changed fields.
    only_adds: bool,
    /// Whether a program other than the applier had written the object before.
    pub(crate) has_program: bool,
}

impl Managers {
    #[expect(
        clippy::trivially_copy_pass_by_ref,
        reason = "serde passes a reference"
    )]
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Write {
    pub(crate) fn by(manager: Option<String>) -> Self {
        Self {
            manager,
            ..Self::default()
        }
    }

    pub(crate) fn of_creation(created: &DesiredObject, owners: &Ownership) -> Self {
        let recorded = created
            .creation
            .as_ref()
            .and_then(|creation| creation.manager.as_deref());
        Self {
            controlled: created.controlled_since(None),
            ..Self::by(recorded.or(owners.creator()).map(str::to_owned))
        }
    }

    /// Takes the objects before and after the write, their values with withheld fields, and their field managers.
    pub(crate) fn of_update(
        [before, after]: [&DesiredObject; 2],
        [old, new]: [&Value; 2],
        [earlier_owners, owners]: [&Ownership; 2],
        changed: &[FieldPath],
    ) -> Self {
        // The managers of the remaining finalizers do not show who removed one.
        let finalizers = FieldPath::of_keys(&["metadata", "finalizers"]);
        let count = |state: &Value| state["metadata"]["finalizers"].as_array().map(Vec::len);
        let is_set = |field: &&FieldPath| {
            field.get(new).is_some() && (**field != finalizers || count(new) >= count(old))
        };
        let mut set: Vec<_> = changed.iter().filter(is_set).cloned().collect();
        if owners.has_new_string_data(earlier_owners) {
            set = vec![FieldPath::of_keys(&["stringData"])];
        }

        let manager = owners.last_writer(&set);
        let is_its_own = |field: &FieldPath| match &earlier_owners.managers(field)[..] {
            [] => field.get(old).is_none(),
            earlier => earlier.iter().all(|it| Some(*it) == manager),
        };
        let mut others = earlier_owners.other_managers();

        Self {
            manager: manager.map(str::to_owned),
            managers: Managers {
                writes_status: manager.is_some_and(|it| owners.writes_status(it)),
                only_adds: manager.is_some() && changed.iter().all(is_its_own),
                has_program: others.any(|it| Some(it) != manager && !matches_any(TOOLS, it)),
            },
            controlled: after.controlled_since(Some(before)),
            is_only_controlled: before.digest == after.digest,
            is_incidental: before.user_finalizers == after.user_finalizers
                && before.content_digest == after.content_digest,
            is_mirrored: false,
        }
    }

    pub(crate) fn without_content(&self) -> Self {
        Self {
            managers: self.managers,
            ..Self::by(self.manager.clone())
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
    ) -> Option<Edit> {
        let controlled = self.controlled_since(before);
        let mut edit = Edit::from(Arc::clone(self));
        if controlled.is_empty() {
            return (!has_same_digest).then_some(edit);
        }

        edit.write = Some(Box::new(Write {
            controlled,
            is_only_controlled: has_same_digest,
            is_mirrored: true,
            ..Write::default()
        }));
        Some(edit)
    }
}

impl Capture {
    /// Reduces a change whose author is settled to what its writer may commit. Returns false if nothing is left for
    /// the branch writer to write, report or notice.
    pub fn admit(&self, delivery: &mut Delivery, is_owned: bool) -> bool {
        if delivery.writer == Writer::Applier {
            return true;
        }
        let origin = if is_owned {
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
            let controllers = &mut object.object_mut().kept.controllers;
            controllers.retain(|field| !write.controlled.contains(field));
        } else {
            let is_controllers =
                |field: &FieldPath| write.controlled.iter().any(|it| field.starts_with(it));
            if let Some(changed) = &mut object.changed {
                changed.retain(|it| !is_controllers(it));
            }
            object.old.retain(|old| !is_controllers(&old.field));
            let changed = object.changed_fields();
            if write.is_only_controlled
                || changed.is_some_and(|all| all.iter().all(|it| object.is_scaled_or_held(it)))
            {
                return false;
            }
        }
        // An object keeps Helm's marks when an applier takes it over.
        let is_adopted = object.applier().is_some();
        match (origin, &object.creation) {
            // Only its author shows who made a removal, so the checkpoint has to know that it is settled.
            (Origin::Controller, _) => {
                delivery.writer = Writer::Applier;
                write.manager.is_none() && !write.is_incidental
            }
            (Origin::Unlisted(_), creation) => {
                !write.is_incidental
                    && (is_adopted || creation.as_ref().is_none_or(|it| !it.is_helms))
            }
            (Origin::Editor, Some(_)) if *operation == Operation::Create => {
                object
                    .object_mut()
                    .creation
                    .get_or_insert_default()
                    .is_editors = true;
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

    /// Returns why a change is not written for its writer, if that is not known to be an editor.
    pub fn refusal_of_writer(&self, delivery: &Delivery) -> Option<crate::Refusal> {
        let (id, entry) = (delivery.object_id(), self.unlisted(delivery)?);
        Some(
            match write_of(delivery).is_some_and(|it| it.managers.only_adds) {
                true => super::added_by_program(id, &entry),
                false => super::unknown_editor(id, &entry),
            },
        )
    }

    fn writer_of(&self, delivery: &Delivery) -> Origin {
        let write = write_of(delivery);
        let manager = write.and_then(|it| it.manager.as_deref());
        self.writer_with(
            &delivery.author,
            manager,
            write.is_some_and(|it| it.managers.writes_status),
        )
    }
}

fn write_of(delivery: &Delivery) -> Option<&Write> {
    match &delivery.change {
        Change::Upsert { object, .. } => object.write.as_deref(),
        Change::Remove { .. } => None,
    }
}
