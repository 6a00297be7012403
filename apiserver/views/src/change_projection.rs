//! Keeps the published `GitChange` objects equal to the change log and the lost edits, and renders only the rows that changed.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use aggregation::{ObjectKey, SnapshotPublisher};
use jiff::Timestamp;
use model::{Operation, RefusalCode, TargetKey};
use status_store::change_log::ChangeReader;
use status_store::ledger::{
    ChangeSubject, EditId, EditReport, Entry, FieldEdit, InGit, Live, NotedField, Reported,
};
use status_store::{Cause, Unwritten};

use crate::{PlanSource, git_change};

pub(crate) struct ChangeProjection {
    pub(crate) log: ChangeReader,
    publisher: SnapshotPublisher,
    shown: BTreeMap<EditId, Shown>,
    /// The views of the lost edits that have no row.
    without_row: Vec<ObjectKey>,
}

struct Shown {
    row: Arc<Entry>,
    keys: Vec<ObjectKey>,
    facts: Facts,
}

/// What a view depends on besides its row.
#[derive(Clone, Copy, PartialEq)]
struct Facts {
    /// Decides which permission its author needs.
    is_own_cluster: bool,
    has_local_editors: bool,
    is_lost: bool,
}

impl ChangeProjection {
    pub(crate) fn new(log: ChangeReader, publisher: SnapshotPublisher) -> Self {
        Self {
            log,
            publisher,
            shown: BTreeMap::new(),
            without_row: Vec::new(),
        }
    }

    pub(crate) fn project(
        &mut self,
        planner: &dyn PlanSource,
        lost: &BTreeMap<&TargetKey, &[Unwritten]>,
        now: Timestamp,
    ) {
        let all = self.log.now();
        let (mut objects, mut lost_rows) = (Vec::new(), BTreeSet::new());
        for (target, entries) in lost {
            for entry in *entries {
                let rows = all.get(target).into_iter().flatten();
                let rows = Vec::from_iter(rows.filter(|row| row.has_loss(entry)));
                if rows.is_empty() {
                    let row = stand_in(planner, target, entry);
                    objects.extend(
                        row.iter()
                            .flat_map(|row| git_change::project(planner, row, true)),
                    );
                }
                lost_rows.extend(rows.into_iter().map(|row| row.id.clone()));
            }
        }
        let without_row = objects.iter().map(|object| object.key.clone()).collect();
        let without_row = std::mem::replace(&mut self.without_row, without_row);

        let mut old = std::mem::take(&mut self.shown);
        for (target, rows) in all {
            let (is_own_cluster, has_local_editors) = (
                planner.mirrors_own_cluster(&target),
                planner.has_local_editors(&target),
            );
            for row in rows {
                let facts = Facts {
                    is_own_cluster,
                    has_local_editors,
                    is_lost: lost_rows.contains(&row.id),
                };
                let key = row.id.clone();
                let is_same = |it: &Shown| Arc::ptr_eq(&it.row, &row) && it.facts == facts;
                if old.get(&key).is_some_and(is_same) {
                    self.shown.extend(old.remove_entry(&key));
                    continue;
                }
                let views = git_change::project(planner, &row, facts.is_lost);
                let keys = views.iter().map(|object| object.key.clone()).collect();
                self.shown.insert(key, Shown { row, keys, facts });
                objects.extend(views);
            }
        }
        let replaced = old.into_values().flat_map(|it| it.keys).chain(without_row);
        self.publisher.replace(replaced, objects, now);
    }
}

/// Describes a lost edit that no ledger has: one of an object that is not watched, or one whose record is gone.
fn stand_in(planner: &dyn PlanSource, target: &TargetKey, lost: &Unwritten) -> Option<Entry> {
    let operation = match lost.is_deletion {
        true => Operation::Delete,
        false => Operation::Update,
    };
    let object = lost.refusal.object.clone()?;
    let served = Arc::new(planner.served(target, &object.type_id)?);
    let mut hasher = DefaultHasher::new();
    (&object, &lost.fields).hash(&mut hasher);
    let id = EditId {
        target: target.clone(),
        subject: ChangeSubject::Object(object, operation),
        resource_version: hasher.finish(),
    };

    let cause = Arc::new(Cause::from(&lost.refusal));
    let field = |noted: NotedField<'_>| {
        let mut field = FieldEdit::new(noted.name.clone());
        (field.git, field.reported) = (InGit::Refused(Arc::clone(&cause)), Some(Reported::Lost));
        // An edit of an unwatched object counts as lost too, but may still be live.
        if lost.refusal.code != RefusalCode::NotWatched {
            field.live = Live::Reverted;
        }
        field
    };
    Some(Entry {
        resource_version: String::new(),
        author: lost.author.clone(),
        edit: Some(EditReport::default()),
        fields: NotedField::all_of(lost).map(field).collect(),
        ..Entry::new(id, served, lost.since)
    })
}
