//! Reduces a snapshot of a folder that people own to what editors changed.
//!
//! No field is removed. While the branch is not at the commit that the cluster last matched, the
//! live objects are compared with that commit, so that commits which are not applied yet stay as they are.

mod conflicts;
mod overruled;
mod paused;
mod texts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::Intent;
use manifests::plan::{RenderedFolder, as_stored};
use model::applier::Unlisted;

use model::fields::{Ownership, diff};
use model::{
    ApplierOwner, CommitId, DesiredObject, Edit, FieldPath, Leftover, ReadError, ResourceId,
    Snapshot, Timing,
};
use serde_json::{Map, Value};

use super::evidence::{Differences, Evidence, MAY_BE_OLD, MISSING, expires, hidden_edits};
use super::unapplied::unapplied_objects;
use super::{Findings, SnapshotBase};
use crate::Doubt;
use crate::pause::is_paused;

pub use overruled::Difference;
use texts::Text;

/// What to write of a snapshot.
pub struct Reduction<'s> {
    snapshot: &'s Snapshot,
    /// One for each of its objects.
    writes: BTreeMap<ResourceId, Write>,
    /// The edited objects as the base commit has them, or else the tip.
    at_base: BTreeMap<ResourceId, Value>,
    /// Objects that are not live and whose documents stay.
    unapplied: Vec<ResourceId>,
    /// Objects of the base commit that are not live, although no user was seen to delete them.
    absent: Vec<ResourceId>,
    /// Objects whose build is broken at the tip, which is no removal of their documents.
    waiting: BTreeSet<ResourceId>,
    doubts: Vec<Doubt>,
    timing: Timing,
    /// Whether the folder has no applier.
    is_applied_by_hand: bool,
    texts: Vec<Text>,
    finds_leftovers: bool,
    findings: Findings,
    new_leftovers: Vec<(ResourceId, FieldPath)>,
}

impl<'s> Reduction<'s> {
    /// Compares a snapshot with the folder. `earlier` is the folder at the base commit, if the branch is elsewhere.
    /// `root` is the branch's tip, after which a commit may be newer than the snapshot.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn of<'a>(
        snapshot: &'s Snapshot,
        base: &'a SnapshotBase,
        tip: RenderedFolder<'a>,
        earlier: Option<RenderedFolder<'a>>,
        root: Option<CommitId>,
    ) -> Result<Self, ReadError> {
        let is_applied_by_hand = tip
            .policy()
            .sharing
            .as_ref()
            .is_some_and(|sharing| sharing.has_no_applier);
        let mut comparison = Comparison {
            tip,
            earlier,
            base,
            leftovers: Vec::new(),
            left_out: Vec::new(),
            new_leftovers: Vec::new(),
            doubts: Vec::new(),
        };
        let (mut writes, mut waiting) = (BTreeMap::new(), BTreeSet::new());
        let mut findings = Findings::default();
        let (mut at_base, mut texts) = (BTreeMap::new(), Vec::new());
        if let Some(earlier) = &mut comparison.earlier {
            findings.unapplied = unapplied_objects(snapshot, earlier, &mut comparison.tip)?;
        }
        for object in &snapshot.objects {
            let mut write = comparison.write_of(object)?;
            comparison.withhold_paused(object, &mut write);
            if base.unlisted != Unlisted::default() {
                comparison.hold_back(object, &mut write, &mut findings)?;
            }
            if let Write::Fields(fields) | Write::Restore(fields) = &write
                && !fields.is_empty()
            {
                at_base.extend(
                    comparison
                        .last_matched(object)?
                        .map(|document| (object.id().clone(), document)),
                );
            }
            findings
                .refused_fields
                .extend(comparison.lasting_marks(object));
            if let Write::Fields(fields) = &write {
                texts.extend(Text::among(fields, object, &mut comparison.tip)?);
            }
            if (!matches!(write, Write::Nothing)
                || is_paused(object, &FieldPath::default(), &base.paused))
                && comparison.tip.waits_for_build(object)
            {
                waiting.insert(object.id().clone());
                // No plan can show whether these still differ.
                let name = object.id().to_string();
                findings.paused.extend(
                    base.paused
                        .iter()
                        .filter(|mark| mark.object == name)
                        .cloned(),
                );
            }
            writes.insert(object.id().clone(), write);
        }
        let edited = base.edited.iter().map(|(id, _)| id);
        let kept: BTreeSet<_> = edited.chain(&snapshot.protected).collect();
        let mut absent = comparison.tip.objects();
        absent.retain(|id| {
            snapshot.collection.holds(id) && !writes.contains_key(id) && !kept.contains(id)
        });
        let mut unapplied = Vec::new();
        for id in std::mem::take(&mut absent) {
            if comparison.tip.policy().capture.exclude.excludes_object(&id)
                || expires(&mut comparison.tip, &id)?
            {
                findings.unapplied.retain(|it| *it != id);
                unapplied.push(id);
            } else if comparison
                .earlier
                .as_ref()
                .is_none_or(|it| it.contains(&id))
            {
                absent.push(id);
            } else {
                unapplied.push(id);
            }
        }
        Ok(Self {
            snapshot,
            writes,
            at_base,
            unapplied,
            absent,
            waiting,
            doubts: comparison.doubts,
            texts,
            timing: Timing::late(root),
            is_applied_by_hand,
            finds_leftovers: base.finds_leftovers,
            new_leftovers: comparison.new_leftovers,
            findings: Findings {
                was_stale: comparison.earlier.is_some(),
                leftovers: comparison.leftovers,
                left_out: comparison.left_out,
                ..findings
            },
        })
    }

    /// Takes the differences to report, for the planner.
    pub fn take_doubts(&mut self) -> Vec<Doubt> {
        std::mem::take(&mut self.doubts)
    }

    /// Returns whether a document would be swept whose object the applier may have pruned.
    pub fn has_doubtful_removals(&self) -> bool {
        !self.absent.is_empty()
    }

    /// Keeps the documents that a commit which may have been applied lacks.
    pub fn excuse_removals(&mut self, applied: &RenderedFolder<'_>) {
        self.unapplied
            .extend(self.absent.extract_if(.., |id| !applied.contains(id)));
    }

    /// Keeps all of them, for lack of a commit to compare with.
    pub fn excuse_all_removals(&mut self) {
        self.unapplied.append(&mut self.absent);
    }

    /// Keeps the documents of the absent objects that may not be swept.
    pub fn limit_sweep(&mut self, mut may_sweep: impl FnMut(&ResourceId) -> bool) {
        self.findings
            .unswept
            .extend(self.absent.extract_if(.., |id| !may_sweep(id)));
    }

    fn skip(&mut self, id: &ResourceId, field: &FieldPath) {
        match self.writes.get_mut(id) {
            Some(Write::Fields(fields) | Write::Restore(fields)) => {
                fields.retain(|written| written != field && field.parent().is_some());
            }
            Some(write) => *write = Write::Nothing,
            None => {}
        }
    }

    /// Drops the new leftovers that the applied commit still has: no apply has tried to remove them.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn excuse_leftovers(&mut self, applied: &mut RenderedFolder<'_>) -> Result<(), ReadError> {
        for (id, field) in &self.new_leftovers {
            if applied
                .value(id)?
                .is_some_and(|it| field.get(&it).is_some())
            {
                let name = (id.to_string(), field.to_string());
                let leftovers = &mut self.findings.leftovers;
                leftovers.retain(|left| (&left.object, &left.field) != (&name.0, &name.1));
            }
        }
        Ok(())
    }

    /// Returns the intent to plan.
    pub fn finish(mut self) -> (Intent, Findings) {
        let mut objects = Vec::new();
        let mut protected = std::mem::take(&mut self.unapplied);
        protected.extend(
            self.snapshot
                .protected
                .iter()
                .chain(&self.findings.unswept)
                .cloned(),
        );
        for object in &self.snapshot.objects {
            match self.edit_of(object) {
                Some(edit) => objects.push(Arc::new(edit)),
                None => protected.push(object.id().clone()),
            }
        }
        let intent = Intent::Sweep {
            collection: self.snapshot.collection.clone(),
            objects,
            protected,
        };
        (intent, self.findings)
    }
}

struct Comparison<'a> {
    tip: RenderedFolder<'a>,
    /// The folder at the base commit, if the branch is elsewhere.
    earlier: Option<RenderedFolder<'a>>,
    base: &'a SnapshotBase,
    leftovers: Vec<Leftover>,
    left_out: Vec<(ResourceId, ApplierOwner)>,
    new_leftovers: Vec<(ResourceId, FieldPath)>,
    doubts: Vec<Doubt>,
}

/// What to write of a live object.
enum Write {
    Nothing,
    Fields(Vec<FieldPath>),
    Whole,
    /// Git has removed its document. The whole object is written if an editor changed any of these fields.
    Restore(Vec<FieldPath>),
}

impl Comparison<'_> {
    fn write_of(&mut self, object: &DesiredObject) -> Result<Write, ReadError> {
        // The planner compares it with its release.
        if self.tip.policy().capture.helm.is_some()
            && object.other_applier().is_none()
            && crate::charts::is_installed(object)
        {
            return Ok(Write::Nothing);
        }
        let (id, owners) = (object.id(), object.ownership());
        let at_tip = self.tip.value(id)?;
        let at_base = match &mut self.earlier {
            Some(earlier) => earlier.value(id)?,
            None => at_tip.clone(),
        };
        let name = id.to_string();
        let was_leftover = |field: &FieldPath| {
            let mut known = self.base.leftovers.iter();
            known.any(|known| known.object == name && field.overlaps_text(&known.field))
        };
        let edited = self.base.edited.iter().filter(|(of, _)| of == id);
        let is_unseen =
            |field: &FieldPath| edited.clone().all(|(_, edited)| !edited.overlaps(field));
        // What Git has removed is a leftover, unless the applier now takes the object from elsewhere.
        let mut inventories = self.base.inventories.iter();
        let is_removed = (at_base.is_some() || was_leftover(&FieldPath::default()))
            && !((self.base.finds_leftovers || at_base.is_none())
                && inventories.any(|it| it.contains(id, &object.served().kind)));
        let has_no_document = at_tip.is_none() && !is_removed;
        if let Some(owner) = object
            .other_applier()
            .or(object.applier().filter(|_| has_no_document))
        {
            let may_have_values = self.tip.policy().capture.helm.is_some()
                && !matches!(owner, ApplierOwner::Flux { .. });
            if !may_have_values || object.other_applier().is_some() {
                self.left_out.push((id.clone(), owner.clone()));
            }
            // Controllers own fields too, so only an edit that was seen is refused again.
            let refused: Vec<_> = self
                .base
                .refused
                .iter()
                .filter(|it| it.object == name)
                .collect();
            if refused.is_empty() {
                return Ok(Write::Nothing);
            }
            let mut fields = users_fields(object, &owners);
            fields.retain(|field| {
                refused
                    .iter()
                    .any(|it| it.field.is_empty() || field.overlaps_text(&it.field))
            });
            return Ok(Write::Fields(fields));
        }
        let is_encrypted = at_base
            .iter()
            .chain(&at_tip)
            .any(|value| value.get("sops").is_some());
        let is_opaque = object.is_sensitive() || is_encrypted;
        let mut fields = Vec::new();
        if let Some(differences) = self.differences(object, at_base.as_ref(), at_tip.as_ref()) {
            // A whole object also gets its new recipients.
            let is_overwritten = self.base.overwritten.iter().any(|(of, _)| of == id);
            if is_opaque
                && at_base == at_tip
                && object.applier().is_none()
                && !is_overwritten
                && differences.are_all_edits()
                && !was_leftover(&FieldPath::default())
            {
                return Ok(Write::Whole);
            }
            let (edits, doubt) = differences.split(object);
            self.doubts.extend(doubt.filter(|_| at_tip.is_some()));
            fields = edits;
        } else if object.applier().is_none() && !was_leftover(&FieldPath::default()) {
            return Ok(Write::Whole);
        }

        // An edit that was seen may have restored a value of the base commit.
        if let Some(at_tip) = at_tip
            .as_ref()
            .filter(|_| !is_unseen(&FieldPath::default()))
        {
            let (edits, _) = Differences::of(&self.tip, at_tip, object).split(object);
            fields.extend(
                edits
                    .into_iter()
                    .filter(|it| edited.clone().any(|(_, seen)| seen == it)),
            );
        }

        // Live, and not in Git: a leftover if it was one before, or if the apply that was just made removed it from Git.
        let is_removed = |field: &FieldPath| {
            let was_there = at_base.as_ref().is_some_and(|at_base| {
                field
                    .get(&manifests::plan::as_stored(at_base, object.served()))
                    .is_some()
            });
            self.base.finds_leftovers
                && was_there
                && !self.tip.waits_for_build(object)
                && (is_opaque || !fields.iter().any(|edit| edit.overlaps(field)))
        };
        let mut left = match &at_tip {
            None => vec![FieldPath::default()],
            Some(_) if at_base == at_tip && self.base.leftovers.is_empty() => Vec::new(),
            // The keys of an encrypted document are readable, apart from those of list items.
            Some(at_tip) if is_opaque => {
                let at_tip = manifests::plan::as_stored(at_tip, object.served());
                let mut surplus = users_fields(object, &owners);
                surplus.retain(|field| {
                    field.get(&at_tip).is_none()
                        && is_unseen(field)
                        && *field == field.clone().without_items()
                });
                surplus
            }
            Some(at_tip) => {
                let differing = Differences::of(&self.tip, at_tip, object)
                    .fields
                    .into_iter();
                let surplus = differing.filter(|(field, it)| {
                    *it != Evidence::Automatic && field.get(at_tip).is_none()
                });
                surplus.map(|(field, _)| field).collect()
            }
        };
        left.retain(|field| was_leftover(field) || is_removed(field));
        fields.retain(|field| !left.iter().any(|left| left.overlaps(field)));

        self.leftovers
            .extend(left.iter().map(|field| leftover(id, field, &owners)));
        let new = left.iter().filter(|field| !was_leftover(field));
        self.new_leftovers
            .extend(new.map(|field| (id.clone(), field.clone())));
        Ok(match at_tip {
            None => Write::Restore(fields),
            Some(at_tip) => {
                Write::Fields([fields, hidden_edits(&self.tip, &at_tip, object)].concat())
            }
        })
    }

    /// Returns an object as the base commit has it. An encrypted document that is newer counts as it is at the tip.
    fn last_matched(&mut self, object: &DesiredObject) -> Result<Option<Value>, ReadError> {
        let at_base = self
            .earlier
            .as_mut()
            .map(|earlier| earlier.value(object.id()))
            .transpose()?;
        let document = match at_base.flatten() {
            Some(document) => Some(document),
            None => {
                let is_encrypted =
                    |document: &Value| object.is_sensitive() || document.get("sops").is_some();
                let is_tip = self.earlier.is_none();
                self.tip
                    .value(object.id())?
                    .filter(|document| is_tip || is_encrypted(document))
            }
        };
        Ok(document.map(|document| as_stored(&document, object.served())))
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
        let name = object.id().to_string();
        let marks = self
            .base
            .refused
            .iter()
            .filter(|mark| mark.object == name && !mark.field.is_empty());
        let marks = Vec::from_iter(marks.cloned());

        // One apply restores all that the applier supplies.
        let owners = std::cell::LazyCell::new(|| object.ownership());
        let is_applied = marks
            .iter()
            .any(|mark| owners.applier_lists_text(&mark.field));
        if is_applied { Vec::new() } else { marks }
    }

    /// Takes out of a write what may be an unlisted leftover or refused field, and lists it as one.
    fn hold_back(
        &mut self,
        object: &DesiredObject,
        write: &mut Write,
        findings: &mut Findings,
    ) -> Result<(), ReadError> {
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
                let (name, live) = (id.to_string(), self.tip.matching(&at_tip, object));
                let is_opaque = object.is_sensitive() || at_tip.get("sops").is_some();
                let is_open = |field: &FieldPath| {
                    let mut listed = base.refused.iter();
                    field.get(&live) != field.get(&at_tip)
                        && (!is_opaque || field.overlaps(&FieldPath::of_keys(&["metadata"])))
                        && !listed.any(|it| it.object == name && field.overlaps_text(&it.field))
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
        if !left.is_empty() || !refused.is_empty() {
            findings.held_back.push(id.clone());
        }

        let entry = |field| leftover(id, field, &owners);
        self.leftovers.extend(left.iter().map(entry));
        let unowned = |field| leftover(id, field, &Ownership::default());
        findings.refused_fields.extend(refused.iter().map(unowned));
        Ok(())
    }

    /// Compares an object with the base commit or, if its document is newer, with the tip.
    fn differences(
        &self,
        object: &DesiredObject,
        at_base: Option<&Value>,
        at_tip: Option<&Value>,
    ) -> Option<Differences> {
        let (id, base) = (object.id(), self.base);
        let mut found = Differences::of(&self.tip, at_base.or(at_tip)?, object);
        let [old, new] =
            [at_base, at_tip].map(|it| as_stored(it.unwrap_or(&Value::Null), object.served()));
        // What the tip has too needs no report.
        found.fields.retain(|(field, it)| {
            *it == Evidence::Edit || field.get(&new) != field.get(&found.live)
        });

        // Without an applier, the first base commit is only assumed.
        let has_applier = self
            .tip
            .policy()
            .sharing
            .as_ref()
            .is_none_or(|it| !it.has_no_applier);
        let is_matched = has_applier && base.commit.is_some() && at_base.is_some();
        found.revise(&MAY_BE_OLD, &Evidence::Edit, |_| is_matched);
        if found.is_opaque {
            // The planner compares encrypted values only with the tip.
            found.revise(&Evidence::Edit, &MAY_BE_OLD, |it| {
                at_tip.is_none() || it.get(&old) != it.get(&new)
            });
        }
        let is_applied = at_base.is_some()
            && object.applier().is_none_or(|owner| match owner.kind() {
                Some(_) => base.verified.contains(owner),
                None => !base.verified.is_empty(),
            });
        found.revise(&MISSING, &Evidence::Automatic, |field| {
            !is_applied
                || base
                    .overwritten
                    .iter()
                    .any(|(of, it)| of == id && it.overlaps(field))
        });
        Some(found)
    }
}

/// Returns the fields that only others own.
fn users_fields(object: &DesiredObject, owners: &Ownership) -> Vec<FieldPath> {
    let mut fields = diff(
        &Value::Object(Map::new()),
        &Value::Object(object.value()),
        &[owners],
    )
    .fields;
    fields.retain(|field| owners.other_owner(field).is_some());
    fields
}

fn leftover(id: &ResourceId, field: &FieldPath, owners: &Ownership) -> Leftover {
    Leftover {
        object: id.to_string(),
        field: field.to_string(),
        manager: owners.other_owner(field).unwrap_or_default().to_owned(),
    }
}

/// Has changed lists without merge keys refused. Their last editor owns all of them, also an item in which a patch has
/// put a substituted secret.
pub fn distrust_lists(object: &mut Arc<Edit>) {
    let live = Value::Object(object.value());
    let changed = object.changed_fields().unwrap_or_default().iter();
    let lists = changed.filter(|field| field.get(&live).is_some_and(Value::is_array));
    let lists = Vec::from_iter(lists.cloned());
    if !lists.is_empty() {
        *object = Arc::new(Edit::clone(object).not_from_git(lists));
    }
}
