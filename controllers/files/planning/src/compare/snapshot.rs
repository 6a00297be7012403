//! Reduces a snapshot of a shared folder to what users changed.
//!
//! Values that the applier set are left out. While the branch is not at the commit that the cluster last matched, the
//! live objects are compared with that commit, so that commits which are not applied yet stay as they are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::Intent;
use manifests::plan::RenderedFolder;
use model::applier::Unlisted;
use model::fields::{Ownership, Replaced, diff};
use model::{
    ApplierOwner, Collection, DesiredObject, FieldPath, Leftover, ReadError, ResourceId, Snapshot,
};
use serde_json::{Map, Value};

use super::{Findings, SnapshotBase};

/// The content of a snapshot.
pub(super) struct Listing<'s> {
    pub(super) collection: &'s Collection,
    pub(super) objects: &'s [Arc<DesiredObject>],
    pub(super) protected: &'s [ResourceId],
}

/// What to write of a snapshot.
pub struct Reduction<'s> {
    snapshot: Listing<'s>,
    /// One for each of its objects.
    writes: BTreeMap<ResourceId, Write>,
    /// Objects that are not live and whose documents stay.
    unapplied: Vec<ResourceId>,
    /// Objects and fields of the base commit that are not live, although no user was seen to remove them.
    doubtful: Vec<(ResourceId, FieldPath)>,
    /// Objects and fields that would be written, although no user was seen to set them.
    unseen: Vec<(&'s DesiredObject, FieldPath)>,
    finds_leftovers: bool,
    findings: Findings,
    new_leftovers: Vec<(ResourceId, FieldPath)>,
}

impl<'s> Reduction<'s> {
    /// Compares a snapshot with the folder. `earlier` is the folder at the base commit, if the branch is elsewhere.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn of<'a>(
        snapshot: &'s Snapshot,
        base: &'a SnapshotBase,
        tip: RenderedFolder<'a>,
        earlier: Option<RenderedFolder<'a>>,
    ) -> Result<Self, ReadError> {
        let listing = Listing {
            collection: &snapshot.collection,
            objects: &snapshot.objects,
            protected: &snapshot.protected,
        };
        Self::of_listing(listing, base, tip, earlier)
    }

    pub(super) fn of_listing<'a>(
        snapshot: Listing<'s>,
        base: &'a SnapshotBase,
        tip: RenderedFolder<'a>,
        earlier: Option<RenderedFolder<'a>>,
    ) -> Result<Self, ReadError> {
        let mut comparison = Comparison {
            tip,
            earlier,
            base,
            leftovers: Vec::new(),
            left_out: Vec::new(),
            new_leftovers: Vec::new(),
            doubtful: Vec::new(),
            unseen: Vec::new(),
        };
        let (mut writes, mut unseen) = (BTreeMap::new(), Vec::new());
        let mut findings = Findings::default();
        for object in snapshot.objects {
            let mut write = comparison.write_of(object)?;
            if base.unlisted != Unlisted::default() {
                comparison.hold_back(object, &mut write, &mut findings)?;
            }
            writes.insert(object.id().clone(), write);
            unseen.extend(comparison.unseen.drain(..).map(|field| (&**object, field)));
        }
        let edited = base.edited.iter().map(|(id, _)| id);
        let kept: BTreeSet<_> = edited.chain(snapshot.protected).collect();
        let mut absent = comparison.tip.objects();
        absent.retain(|id| {
            snapshot.collection.holds(id) && !writes.contains_key(id) && !kept.contains(id)
        });
        let mut unapplied = Vec::new();
        for id in absent {
            match comparison
                .earlier
                .as_ref()
                .is_none_or(|earlier| earlier.contains(&id))
            {
                true => comparison.doubtful.push((id, FieldPath::default())),
                false => unapplied.push(id),
            }
        }
        Ok(Self {
            snapshot,
            writes,
            unapplied,
            doubtful: comparison.doubtful,
            unseen,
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

    /// Returns whether something would be removed from Git that the applier may have removed from the cluster.
    pub fn has_doubtful_removals(&self) -> bool {
        !self.doubtful.is_empty()
    }

    /// Keeps in Git what a commit that may have been applied lacks.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn excuse_removals(&mut self, applied: &mut RenderedFolder<'_>) -> Result<(), ReadError> {
        for (id, field) in std::mem::take(&mut self.doubtful) {
            if applied
                .value(&id)?
                .is_some_and(|value| field.get(&value).is_some())
            {
                self.doubtful.push((id, field));
            } else {
                self.skip(id, &field);
            }
        }
        Ok(())
    }

    /// Keeps all of it in Git, for lack of a commit to compare with.
    pub fn excuse_all_removals(&mut self) {
        for (id, field) in std::mem::take(&mut self.doubtful) {
            self.skip(id, &field);
        }
    }

    /// Keeps the documents of the absent objects that may not be swept.
    pub fn limit_sweep(&mut self, mut may_sweep: impl FnMut(&ResourceId) -> bool) {
        let is_kept =
            |(id, _): &mut (ResourceId, FieldPath)| !self.writes.contains_key(id) && !may_sweep(id);
        self.findings
            .unswept
            .extend(self.doubtful.extract_if(.., is_kept).map(|(id, _)| id));
    }

    /// Returns whether something would be written that a commit since the base commit may have reverted.
    pub fn has_unseen_edits(&self) -> bool {
        !self.unseen.is_empty()
    }

    /// Returns for each of those whether the folder has its live value.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn has_live_values(&self, folder: &mut RenderedFolder<'_>) -> Result<Vec<bool>, ReadError> {
        let has = |(object, field): &(&DesiredObject, FieldPath)| {
            let Some(rendered) = folder.value(object.id())? else {
                return Ok(false);
            };
            let is_opaque = object.is_sensitive() || rendered.get("sops").is_some();
            Ok(is_opaque || field.get(&folder.matching(&rendered, object)) == field.get(&rendered))
        };
        self.unseen.iter().map(has).collect()
    }

    /// Leaves out what somebody's commit has reverted, given [`has_live_values`](Self::has_live_values) of its parent and
    /// of itself. It was mirrored once, and the revert is the later intent.
    pub fn excuse_reverted(&mut self, before: &[bool], after: &[bool]) {
        let unseen = std::mem::take(&mut self.unseen).into_iter();
        for ((object, field), is_reverted) in unseen.zip(
            before
                .iter()
                .zip(after)
                .map(|(before, after)| *before && !after),
        ) {
            if !is_reverted {
                self.unseen.push((object, field));
                continue;
            }
            self.skip(object.id().clone(), &field);
            let owners = object.ownership();
            if self.finds_leftovers {
                self.findings
                    .leftovers
                    .push(leftover(object.id(), &field, &owners));
                self.new_leftovers.push((object.id().clone(), field));
            }
        }
    }

    fn skip(&mut self, id: ResourceId, field: &FieldPath) {
        match self.writes.get_mut(&id) {
            Some(Write::Fields(fields) | Write::Restore(fields)) => {
                fields.retain(|written| written != field);
            }
            Some(write) => *write = Write::Nothing,
            None => self.unapplied.push(id),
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
        let mut protected = self.unapplied;
        protected.extend(
            self.snapshot
                .protected
                .iter()
                .chain(&self.findings.unswept)
                .cloned(),
        );
        for object in self.snapshot.objects {
            match self.writes.remove(object.id()) {
                Some(Write::Fields(fields)) if !fields.is_empty() => {
                    objects.push(Arc::new(object.restricted_to(Some(fields))));
                }
                Some(Write::Whole) => objects.push(Arc::new(object.restricted_to(None))),
                Some(Write::Restore(fields)) if !fields.is_empty() => {
                    objects.push(Arc::new(
                        object.restricted_to(Some(vec![FieldPath::default()])),
                    ));
                }
                Some(Write::Nothing | Write::Fields(_) | Write::Restore(_)) | None => {
                    protected.push(object.id().clone());
                }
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
    doubtful: Vec<(ResourceId, FieldPath)>,
    /// Those of the last object.
    unseen: Vec<FieldPath>,
}

/// What to write of a live object.
enum Write {
    Nothing,
    Fields(Vec<FieldPath>),
    Whole,
    /// Git has removed its document. The whole object is written if a user changed any of these fields.
    Restore(Vec<FieldPath>),
}

impl Comparison<'_> {
    fn write_of(&mut self, object: &DesiredObject) -> Result<Write, ReadError> {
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
        let is_overwritten = |field: &FieldPath| {
            let mut known = self.base.overwritten.iter();
            known.any(|(of, known)| of == id && known.overlaps(field))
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
            self.left_out.push((id.clone(), owner.clone()));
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
        let mut fields = match &at_base {
            Some(at_base) if !is_opaque => self.users_changes(at_base, object, &owners),
            // The planner compares encrypted documents. Git has not changed this one, so the live object wins.
            Some(_)
                if at_base == at_tip
                    && !is_overwritten(&FieldPath::default())
                    && !was_leftover(&FieldPath::default())
                    && object.applier().is_none() =>
            {
                return Ok(Write::Whole);
            }
            Some(at_base) => opaque_changes(at_base, object, &owners),
            None if object.applier().is_none() && !was_leftover(&FieldPath::default()) => {
                if at_tip.is_none() && self.earlier.is_some() && is_unseen(&FieldPath::default()) {
                    self.unseen.push(FieldPath::default());
                }
                return Ok(Write::Whole);
            }
            None => users_fields(object, &owners),
        };
        let live = object.value_with_withheld();
        let is_verified = object.applier().is_none_or(|owner| match owner.kind() {
            Some(_) => self.base.verified.contains(owner),
            None => !self.base.verified.is_empty(),
        });
        let is_verified = is_verified && !(object.applier().is_some() && is_skipped_by_flux(&live));
        fields.retain(|field| is_verified || field.get(&live).is_some());
        for field in fields.iter().filter(|field| is_unseen(field)) {
            if field.get(&live).is_none() {
                self.doubtful.push((id.clone(), field.clone()));
            } else if self.earlier.is_some() && !is_opaque {
                self.unseen.push(field.clone());
            }
        }
        fields.extend(
            edited
                .clone()
                .map(|(_, field)| field)
                .filter(|field| is_users(field, &live, &owners))
                .cloned(),
        );
        fields.retain(|field| field.get(&live).is_some() || !is_overwritten(field));

        // Live, and not in Git: a leftover if it was one before, or if the apply that was just made removed it from Git.
        let is_removed = |field: &FieldPath| {
            let was_there = at_base.as_ref().is_some_and(|at_base| {
                field
                    .get(&manifests::plan::as_stored(at_base, object.served()))
                    .is_some()
            });
            self.base.finds_leftovers
                && was_there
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
                let mut surplus = self.users_changes(at_tip, object, &owners);
                surplus.retain(|field| field.get(at_tip).is_none());
                surplus
            }
        };
        left.retain(|field| was_leftover(field) || is_removed(field));
        fields.retain(|field| !left.iter().any(|left| left.overlaps(field)));
        self.unseen.retain(|field| fields.contains(field));
        self.leftovers
            .extend(left.iter().map(|field| leftover(id, field, &owners)));
        let new = left.iter().filter(|field| !was_leftover(field));
        self.new_leftovers
            .extend(new.map(|field| (id.clone(), field.clone())));
        Ok(match at_tip {
            None => Write::Restore(fields),
            Some(_) => Write::Fields(fields),
        })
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
                if base.unlisted.refused_fields > 0 && object.applier().is_some() {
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
        self.unseen
            .retain(|field| !left.contains(field) && !refused.contains(field));
        let entry = |field| leftover(id, field, &owners);
        self.leftovers.extend(left.iter().map(entry));
        let unowned = |field| leftover(id, field, &Ownership::default());
        findings.refused_fields.extend(refused.iter().map(unowned));
        Ok(())
    }

    /// Returns the fields in which the live object differs from a rendered one, except those that the applier set.
    fn users_changes(
        &self,
        rendered: &Value,
        object: &DesiredObject,
        owners: &Ownership,
    ) -> Vec<FieldPath> {
        let live = self.tip.matching(rendered, object);
        let mut fields = diff(rendered, &live, &[owners]).all();
        fields.retain(|field| is_users(field, &live, owners));
        fields.extend(self.tip.hidden_edits(rendered, object, owners));
        fields
    }
}

/// Returns whether a user may have given the field its live value, or removed it. A value without an owner was filled
/// in during a write, which was the applier's if it has written the object.
fn is_users(field: &FieldPath, live: &Value, owners: &Ownership) -> bool {
    field.get(live).is_none() || !owners.has_applier() || owners.other_owner(field).is_some()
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

/// Returns the fields that users may have changed in an object whose document may be encrypted. The planner compares
/// their values; the keys are readable here.
fn opaque_changes(rendered: &Value, object: &DesiredObject, owners: &Ownership) -> Vec<FieldPath> {
    let mut rendered = manifests::plan::as_stored(rendered, object.served());
    rendered
        .as_object_mut()
        .map(|document| document.remove("sops"));
    let live = object.value_with_withheld();
    let mut removed = diff(&rendered, &live, &[]).fields;
    removed.retain(|field| field.get(&live).is_none());
    let omitted = object.revealing_annotations().iter();
    let omitted = omitted.map(|key| FieldPath::of_keys(&["metadata", "annotations", key]));
    let omitted = omitted.filter(|field| owners.other_owner(field).is_some());
    [users_fields(object, owners), omitted.collect(), removed].concat()
}

/// Returns whether Flux leaves the object as it is, so that it may lack what an applied commit has.
fn is_skipped_by_flux(live: &Value) -> bool {
    let settings = [
        ("ssa", "IfNotPresent"),
        ("ssa", "Ignore"),
        ("reconcile", "disabled"),
    ];
    settings.iter().any(|(key, value)| {
        let found = ["labels", "annotations"].map(|map| {
            live["metadata"][map][format!("kustomize.toolkit.fluxcd.io/{key}")].as_str()
        });
        found
            .iter()
            .flatten()
            .any(|found| found.eq_ignore_ascii_case(value))
    })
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
pub fn distrust_lists(object: &mut Arc<DesiredObject>) {
    let live = Value::Object(object.value());
    let changed = object.changed_fields().unwrap_or_default().iter();
    let lists = changed.filter(|field| field.get(&live).is_some_and(Value::is_array));
    let replaced: Vec<_> = lists
        .map(|field| Replaced {
            field: field.clone(),
            value: None,
        })
        .collect();
    if !replaced.is_empty() {
        *object = Arc::new(DesiredObject::clone(object).with_replaced(replaced));
    }
}
