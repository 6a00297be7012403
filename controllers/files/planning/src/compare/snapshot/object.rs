//! Decides what a snapshot writes of one object.

use manifests::plan::{RenderedFolder, as_stored};
use model::applier::Unlisted;
use model::{ApplierOwner, DesiredObject, FieldPath, Leftover, ReadError, ResourceId};
use serde_json::Value;

use super::{CommittedByOthers, Write};
use crate::Doubt;
use crate::compare::evidence::{
    Differences, Evidence, MAY_BE_OLD, MISSING, expires, hidden_edits, users_fields,
};
use crate::compare::{Findings, SnapshotBase};
use crate::pause::is_paused;
use crate::status::is_comparable;

pub(super) struct Comparison<'a> {
    pub(super) tip: RenderedFolder<'a>,
    /// The folder at the base commit, if the branch is elsewhere.
    pub(super) earlier: Option<RenderedFolder<'a>>,
    pub(super) by_others: Option<CommittedByOthers>,
    pub(super) base: &'a SnapshotBase,
    pub(super) findings: Findings,
    pub(super) doubts: Vec<Doubt>,
}

impl Comparison<'_> {
    pub(super) fn reduce(
        &mut self,
        object: &DesiredObject,
        document: Option<&Value>,
    ) -> Result<Write, ReadError> {
        let id = object.id();
        if !document.is_some_and(|document| is_comparable(&self.tip, document, object)) {
            self.findings.uncomparable.insert(id.clone());
        }

        let mut write = self.write_of(object, document)?;
        self.withhold_paused(object, &mut write);
        if self.base.unlisted != Unlisted::default() {
            self.hold_back(object, &mut write)?;
        }

        let lasting = self.lasting_marks(object);
        self.findings.refused_fields.extend(lasting);
        if is_paused(object, &FieldPath::default(), &self.base.paused)
            && self.tip.waits_for_build(object)
        {
            // No plan can show whether these still differ.

            let marks = self
                .base
                .paused
                .iter()
                .filter(|mark| mark.object == *object.id());
            self.findings.paused.extend(marks.cloned());
        }
        Ok(write)
    }

    /// Returns whether a document without an object is as it was when the cluster was last compared.
    pub(super) fn may_sweep(&mut self, id: &ResourceId) -> Result<bool, ReadError> {
        let is_kept =
            self.tip.policy().capture.exclude.excludes_object(id) || expires(&mut self.tip, id)?;
        if is_kept || self.base.is_reported(id, &FieldPath::default()) {
            return Ok(false);
        }
        match &mut self.earlier {
            Some(earlier) => Ok(earlier.value(id)? == self.tip.value(id)?),
            None => Ok(true),
        }
    }

    fn write_of(
        &mut self,
        object: &DesiredObject,
        at_tip: Option<&Value>,
    ) -> Result<Write, ReadError> {
        // The planner compares it with its release.
        if self.tip.policy().capture.helm.is_some()
            && object.other_applier().is_none()
            && crate::charts::is_installed(object)
        {
            return Ok(Write::Nothing);
        }

        let id = object.id();
        let at_base = match &mut self.earlier {
            Some(earlier) => earlier.value(id)?,
            None => at_tip.cloned(),
        };
        if let Some(other) = object.other_applier() {
            return Ok(self.write_of_left_out(object, other));
        }
        if let Some(at_tip) = at_tip {
            return Ok(self.write_of_fields(object, at_base.as_ref(), at_tip));
        }

        // What Git has removed is a leftover, unless the applier now takes the object from elsewhere.
        let is_removed = at_base.is_some() || self.by_others.iter().any(|it| it.removes(id));
        let was_in_git = is_removed || self.base.is_reported(id, &FieldPath::default());
        let mut inventories = self.base.inventories.iter();
        let is_deployed = inventories.any(|it| it.contains(id, &object.served().kind));
        let may_be_there = at_base.is_some() && self.tip.waits_for_build(object);
        Ok(match object.applier() {
            // The planner keeps its edits waiting, together with the reason to write them.
            _ if may_be_there => self.write_of_waiting(object, at_base.as_ref()),
            Some(owner) if is_deployed || !was_in_git => self.write_of_left_out(object, owner),
            None if !was_in_git => Write::Whole,
            Some(_) | None => {
                // The base may move on before the object is compared.
                let leftover = is_removed.then(|| Leftover::new(id, String::new()));
                self.findings.leftovers.extend(leftover);

                // Its applier may have filled in what was edited, and no document shows that any more.
                if let Some(at_base) = at_base.as_ref().filter(|_| object.applier().is_some()) {
                    let edits = Differences::of(&self.tip, at_base, object).edits();
                    let marks = edits
                        .iter()
                        .map(|field| Leftover::new(id, field.to_string()));
                    self.findings.refused_fields.extend(marks);
                }
                Write::Nothing
            }
        })
    }

    fn write_of_waiting(&self, object: &DesiredObject, at_base: Option<&Value>) -> Write {
        let differences = at_base.map(|at_base| Differences::of(&self.tip, at_base, object));
        let mut edits = differences.map(|it| it.edits()).unwrap_or_default();
        edits.retain(|field| !self.base.is_reported(object.id(), field));
        Write::Fields(edits)
    }

    /// Takes an object that its applier does not get from a document of the folder.
    fn write_of_left_out(&mut self, object: &DesiredObject, owner: &ApplierOwner) -> Write {
        let may_have_values =
            self.tip.policy().capture.helm.is_some() && !matches!(owner, ApplierOwner::Flux { .. });
        if !may_have_values || object.other_applier().is_some() {
            self.findings
                .left_out
                .push((object.id().clone(), owner.clone()));
        }

        // Controllers own fields too, so only an edit that was seen is refused again.

        let refused = Vec::from_iter(
            self.base
                .refused
                .iter()
                .filter(|mark| mark.object == *object.id()),
        );
        if refused.is_empty() {
            return Write::Nothing;
        }
        let mut fields = users_fields(object, &object.ownership());
        fields.retain(|field| {
            refused
                .iter()
                .any(|mark| mark.field.is_empty() || mark.field.overlaps(field))
        });
        Write::Fields(fields)
    }

    fn write_of_fields(
        &mut self,
        object: &DesiredObject,
        at_base: Option<&Value>,
        at_tip: &Value,
    ) -> Write {
        let (id, base) = (object.id(), self.base);
        let [old, new] =
            [at_base.unwrap_or(&Value::Null), at_tip].map(|it| as_stored(it, object.served()));
        let is_committed = |field: &FieldPath| match &self.by_others {
            Some(by_others) => by_others.changes(id, field),
            None => field.get(&old) != field.get(&new),
        };
        let may_be_gits = |field: &FieldPath| is_committed(field) || base.is_reported(id, field);

        let mut found = Differences::of(&self.tip, at_tip, object);
        let mut sharing = self.tip.policy().sharing.iter();
        if sharing.any(|sharing| sharing.has_no_applier) {
            // This is how commits are applied here, and the first base commit is only assumed.
            let owners = object.ownership();
            found.revise(&Evidence::Edit, &MAY_BE_OLD, |field| {
                !object.is_sensitive() && owners.is_applied_by_kubectl(field)
            });
        } else {
            found.revise(&MAY_BE_OLD, &Evidence::Edit, |_| base.commit.is_some());
        }
        found.revise(&Evidence::Edit, &MAY_BE_OLD, may_be_gits);

        let is_applied = object.applier().is_none_or(|owner| match owner.kind() {
            Some(_) => base.verified.contains(owner),
            None => !base.verified.is_empty(),
        });
        let overwritten = Vec::from_iter(base.overwritten.iter().filter(|(of, _)| of == id));
        // The field may be on its way, so its absence keeps no other from being written.
        found.revise(&MISSING, &Evidence::Automatic, |field| {
            !is_applied
                || field.get(&old).is_none()
                || overwritten.iter().any(|(_, it)| it.overlaps(field))
        });

        // A whole object also gets its new recipients.
        let is_untouched = at_base == Some(at_tip)
            && !is_committed(&FieldPath::default())
            && overwritten.is_empty()
            && !base.is_reported(id, &FieldPath::default());
        if found.is_opaque && is_untouched && object.applier().is_none() && found.are_all_edits() {
            return Write::Whole;
        }

        let (mut edits, doubt) = found.split(object);
        self.doubts.extend(doubt);
        let hidden = hidden_edits(&self.tip, at_tip, object).into_iter();
        edits.extend(hidden.filter(|field| !may_be_gits(field)));
        Write::Fields(edits)
    }

    /// Returns the refused fields of a document that its applier has not written again. Nothing else shows that a value
    /// which an editor removes and sets again is not Git's.
    fn lasting_marks(&self, object: &DesiredObject) -> Vec<Leftover> {
        if self.base.refused.is_empty()
            || object.applier().is_none()
            || object.other_applier().is_some()
            || !(self.tip.contains(object.id()) || self.tip.waits_for_build(object))
        {
            return Vec::new();
        }

        let marks = self
            .base
            .refused
            .iter()
            .filter(|mark| mark.object == *object.id() && !mark.field.is_empty());
        let marks = Vec::from_iter(marks.cloned());

        // One apply restores all that the applier supplies.
        let owners = std::cell::LazyCell::new(|| object.ownership());
        let is_applied = marks
            .iter()
            .any(|mark| owners.applier_lists_named(&mark.field));
        if is_applied { Vec::new() } else { marks }
    }

    /// Takes out of a write what may be an unlisted leftover or refused field, and lists it as one.
    fn hold_back(&mut self, object: &DesiredObject, write: &mut Write) -> Result<(), ReadError> {
        let (id, owners, base) = (object.id(), object.ownership(), self.base);
        let may_be_left = |field: &FieldPath| {
            let mut edited = base.edited.iter();
            base.unlisted.leftovers > 0 && !edited.any(|(of, it)| of == id && it.overlaps(field))
        };
        let (mut left, mut refused) = (Vec::new(), Vec::new());
        match (&mut *write, self.tip.value(id)?) {
            (Write::Whole, None) if may_be_left(&FieldPath::default()) => {
                left.push(FieldPath::default());
                *write = Write::Nothing;
            }
            (Write::Fields(fields), Some(at_tip)) => {
                let live = self.tip.matching(&at_tip, object);
                let is_opaque = object.is_sensitive() || at_tip.get("sops").is_some();
                let is_open = |field: &FieldPath| {
                    let mut listed = base.refused.iter();
                    field.get(&live) != field.get(&at_tip)
                        && (!is_opaque || field.overlaps(&FieldPath::of_keys(&["metadata"])))
                        && !listed.any(|it| it.object == *id && it.field.overlaps(field))
                };
                let is_by_hand = self
                    .tip
                    .policy()
                    .sharing
                    .as_ref()
                    .is_some_and(|sharing| sharing.has_no_applier);
                if base.unlisted.refused_fields > 0 && (object.applier().is_some() || is_by_hand) {
                    refused.extend(fields.extract_if(.., |field| is_open(field)));
                }
                left.extend(fields.extract_if(.., |field| {
                    !is_opaque
                        && is_open(field)
                        && field.get(&at_tip).is_none()
                        && may_be_left(field)
                }));
            }
            _ => {}
        }
        // The comparison reports the fields of a document by itself.
        let is_held = !left.is_empty() || !refused.is_empty();
        if is_held && self.findings.uncomparable.contains(id) {
            self.findings.held_back.push(id.clone());
        }

        let entry = |field: &FieldPath| {
            Leftover::new(id, field.to_string()).kept_by(owners.other_owner(field))
        };
        self.findings.leftovers.extend(left.iter().map(entry));
        let without_manager = |field: &FieldPath| Leftover::new(id, field.to_string());
        self.findings
            .refused_fields
            .extend(refused.iter().map(without_manager));
        Ok(())
    }
}
