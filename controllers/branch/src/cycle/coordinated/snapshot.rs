//! Reduces a snapshot of a coordinated folder to what users changed.
//!
//! Values that the applier set are left out. While the branch is not at the commit that the cluster last matched, the
//! live objects are compared with that commit, so that commits which are not applied yet stay as they are.

use std::collections::BTreeSet;
use std::sync::Arc;

use board::Leftover;
use machine::applier::{Findings, SnapshotBase};
use manifests::plan::RenderedFolder;
use manifests::{Intent, Policy};
use model::fields::{Ownership, diff};
use model::{DesiredObject, FieldPath, FileTree, Files, ReadError, Snapshot};
use serde_json::{Map, Value};

use crate::cycle::CycleError;
use crate::cycle::cycle_error::{from_read, store_is_closed};
use crate::cycle::git_context::GitContext;
use crate::cycle::order::Cycle;

impl Cycle<'_> {
    /// Returns the intent to plan on `files`, or `None` if the folder is refused.
    pub(in crate::cycle) fn reduce_snapshot(
        &mut self,
        snapshot: &Snapshot,
        base: &SnapshotBase,
        files: &Files,
        policy: &Policy,
    ) -> Result<Option<(Intent, Findings)>, CycleError> {
        let root = self
            .git
            .base_commit
            .as_ref()
            .and_then(|base| base.root.as_ref());
        let earlier = match base.commit.as_ref().filter(|commit| Some(*commit) != root) {
            Some(commit) => self.files_at(commit, &policy.folder)?,
            None => None,
        };
        let GitContext {
            store,
            projection,
            folders,
            earlier_folders,
            ..
        } = &mut *self.git;
        let (store, projection) = store
            .as_ref()
            .zip(projection.as_ref())
            .ok_or_else(store_is_closed)?;
        let mut reduce = || {
            let tree = FileTree {
                files,
                contents: &projection.attempt,
            };
            let Some(tip) = RenderedFolder::read(folders.known(&policy.folder), tree, policy)?
            else {
                return Ok(None);
            };
            let earlier = match &earlier {
                Some(files) => {
                    let tree = FileTree {
                        files,
                        contents: store,
                    };
                    RenderedFolder::read(earlier_folders.known(&policy.folder), tree, policy)?
                }
                None => None,
            };
            let comparison = Comparison {
                tip,
                earlier,
                base,
                leftovers: Vec::new(),
            };
            comparison.reduce(snapshot).map(Some)
        };
        reduce().map_err(|error| from_read(&error))
    }
}

struct Comparison<'a> {
    tip: RenderedFolder<'a>,
    /// The folder at the base commit, if the branch is elsewhere.
    earlier: Option<RenderedFolder<'a>>,
    base: &'a SnapshotBase,
    leftovers: Vec<Leftover>,
}

/// What to write of a live object.
enum Write {
    Nothing,
    Fields(Vec<FieldPath>),
    Whole,
}

impl Comparison<'_> {
    fn reduce(mut self, snapshot: &Snapshot) -> Result<(Intent, Findings), ReadError> {
        let mut objects = Vec::new();
        let mut protected = snapshot.protected.clone();
        for object in &snapshot.objects {
            match self.write_of(object)? {
                Write::Fields(fields) if !fields.is_empty() => {
                    objects.push(Arc::new(object.restricted_to(Some(fields))));
                }
                Write::Nothing | Write::Fields(_) => protected.push(object.id().clone()),
                Write::Whole => objects.push(Arc::new(object.restricted_to(None))),
            }
        }
        if let Some(earlier) = &self.earlier {
            // An object that came after the base commit may not be applied yet. One that a user created since can go.
            let edited: BTreeSet<_> = self.base.edited.iter().map(|(id, _)| id).collect();
            let mut unapplied = self.tip.objects();
            unapplied.retain(|id| !earlier.contains(id) && !edited.contains(id));
            protected.append(&mut unapplied);
        }
        let intent = Intent::Sweep {
            collection: snapshot.collection.clone(),
            objects,
            protected,
        };
        let findings = Findings {
            was_stale: self.earlier.is_some(),
            leftovers: self.leftovers,
            ..Findings::default()
        };
        Ok((intent, findings))
    }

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
        let is_encrypted = at_base
            .iter()
            .chain(&at_tip)
            .any(|value| value.get("sops").is_some());
        let is_opaque = object.is_sensitive() || is_encrypted;
        let mut fields = match &at_base {
            Some(at_base) if !is_opaque => self.users_changes(at_base, object, &owners),
            // The planner compares encrypted documents. Git has not changed this one, so the live object wins.
            Some(_) if at_base == at_tip && !is_overwritten(&FieldPath::default()) => {
                return Ok(Write::Whole);
            }
            None if object.applier().is_none()
                && !owners.has_applier()
                && !was_leftover(&FieldPath::default()) =>
            {
                return Ok(Write::Whole);
            }
            Some(_) | None => users_fields(object, &owners),
        };
        let live = object.value_with_withheld();
        let edited = self.base.edited.iter().filter(|(of, _)| of == id);
        fields.extend(
            edited
                .map(|(_, field)| field)
                .filter(|field| is_users(field, &live, &owners))
                .cloned(),
        );
        fields.retain(|field| !is_overwritten(field));

        // Live, and not in Git: a leftover if it was one before, or if the apply that was just made removed it from Git.
        let is_removed = |field: &FieldPath| {
            let was_there = at_base
                .as_ref()
                .is_some_and(|at_base| field.get(at_base).is_some());
            self.base.finds_leftovers
                && was_there
                && (is_opaque || !fields.iter().any(|edit| edit.overlaps(field)))
        };
        let surplus = match &at_tip {
            None => vec![FieldPath::default()],
            Some(_) if is_opaque || (at_base == at_tip && self.base.leftovers.is_empty()) => {
                Vec::new()
            }
            Some(at_tip) => {
                let mut surplus = self.users_changes(at_tip, object, &owners);
                surplus.retain(|field| field.get(at_tip).is_none());
                surplus
            }
        };
        let mut left: Vec<FieldPath> = surplus;
        left.retain(|field| was_leftover(field) || is_removed(field));
        fields.retain(|field| !left.iter().any(|left| left.overlaps(field)));
        self.leftovers.extend(left.iter().map(|field| Leftover {
            object: name.clone(),
            field: field.to_string(),
            manager: owners.other_owner(field).unwrap_or_default().to_owned(),
        }));
        Ok(match at_tip {
            None if !fields.is_empty() => Write::Whole,
            None => Write::Nothing,
            Some(_) => Write::Fields(fields),
        })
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
