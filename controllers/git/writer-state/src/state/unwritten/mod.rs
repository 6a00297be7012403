//! The record of what differs between the cluster and a folder, and is not written.
//!
//! [`record`] stores the entries and [`entries`] words them. [`planned`] takes the planner's results; this file has
//! the other rules by which entries begin and end.

pub(super) mod entries;
mod opaque;
mod planned;
mod record;

use std::collections::BTreeSet;

use manifests::PruneMode;
use model::{Change, Delivery, Leftover, Millis, Now, Refusal, RefusalCode, ResourceId};
use status_store::{Unwritten, UnwrittenKind};

use super::TargetState;
use crate::applier::Writable;
pub(super) use opaque::Baselines;
pub(super) use planned::Additions;
pub(super) use record::Record;

/// How long a period is reported.
const PERIOD_LIFETIME: Millis = 86_400_000;

/// Returns whether each plan of the whole object decides about the entry again.
pub(super) fn is_planned(entry: &Unwritten) -> bool {
    matches!(entry.kind, UnwrittenKind::Refused | UnwrittenKind::Omitted)
}

/// Returns whether the entry is about a document that is kept as it is, and so ends with that document.
fn ends_with_document(entry: &Unwritten) -> bool {
    match entry.refusal.code {
        // Chart output has no document.
        RefusalCode::HelmValues => false,
        RefusalCode::ControllerOwned => true,
        _ => entry.kind == UnwrittenKind::Deletion,
    }
}

/// Returns `None` for a change of the whole object.
fn changed_fields(delivery: &Delivery) -> Option<&[model::FieldPath]> {
    match &delivery.change {
        Change::Upsert { object, .. } => object.changed_fields(),
        Change::Remove { .. } => None,
    }
}

fn is_leftover(entry: &Unwritten) -> bool {
    entry.refusal.code == RefusalCode::Leftover
}

impl TargetState {
    /// Ends the entries that a later change of their object outdates, whoever made it.
    pub(super) fn supersede_unwritten(&mut self, delivery: &Delivery) {
        self.record.resolve(delivery.object_id(), |entry| {
            match (entry.kind, &delivery.change) {
                (UnwrittenKind::Deletion, Change::Upsert { .. })
                | (UnwrittenKind::Fields, Change::Remove { .. }) => true,
                (UnwrittenKind::Fields, Change::Upsert { object, .. }) => {
                    let replaced = super::applies::Replaced::by(&delivery.change);
                    let is_changed =
                        |field: &String| replaced.ends(field, model::FieldPath::overlaps_text);
                    object.changed_fields().is_some()
                        && !entry.fields.is_empty()
                        && entry.fields.iter().all(is_changed)
                }
                _ => false,
            }
        });
    }

    /// Asks for a snapshot that shows whether the planner still leaves the object unwritten, if the change can alter that.
    pub(super) fn recheck(&mut self, delivery: &Delivery) {
        let is_untouched = |entry: &Unwritten| {
            let is_named =
                |field: &model::FieldPath| entry.fields.iter().any(|it| field.overlaps_text(it));
            matches!(
                entry.refusal.code,
                RefusalCode::UnknownEditor | RefusalCode::MissingField
            ) && !entry.fields.is_empty()
                && changed_fields(delivery)
                    .is_some_and(|all| !all.is_empty() && !all.iter().any(is_named))
        };
        if self.record.has(delivery.object_id(), |it| {
            is_planned(it) && !is_untouched(it)
        }) {
            self.request_snapshot_of(delivery.object_id());
        }
    }

    /// Takes a change that is dropped because the target is suspended. Returns whether the folder must be scanned.
    pub(super) fn note_suspended(&mut self, now: Now, delivery: &Delivery) -> bool {
        self.supersede_unwritten(delivery);
        // The snapshot after the suspension writes every other change.
        matches!(delivery.change, Change::Remove { .. })
            && self.config.prune != PruneMode::Never
            && self
                .record
                .insert(entries::suspended_deletion(now, delivery))
    }

    /// Returns why the writer of a change is no editor. The history repeats a refused deletion without its author.
    pub(super) fn refusal_of_writer(&self, delivery: &Delivery) -> Option<Refusal> {
        let id = delivery.object_id();
        if delivery.recovered.is_some() && matches!(delivery.change, Change::Remove { .. }) {
            let mut refused = self
                .record
                .of_reason(UnwrittenKind::Deletion, RefusalCode::UnknownEditor);
            if let Some(entry) = refused.find(|it| it.refusal.object.as_ref() == Some(id)) {
                return Some(entry.refusal.clone());
            }
        }
        Some(model::capture::unknown_editor(
            id,
            &self.config.capture.unlisted(delivery)?,
        ))
    }

    /// Takes a change whose writer is not known to be an editor. Returns whether the folder must be scanned.
    pub(super) fn note_unlisted(
        &mut self,
        now: Now,
        delivery: &Delivery,
        refusal: Refusal,
    ) -> bool {
        let id = delivery.object_id();
        let is_unlisted = |entry: &Unwritten| entry.refusal.code == RefusalCode::UnknownEditor;
        if let Change::Upsert { object, .. } = &delivery.change {
            // The first entry stands for all later writes, so that a busy controller does not change the status.
            if object.other_applier().is_none() && !self.record.has(id, is_unlisted) {
                self.record.insert(entries::observed(
                    now,
                    UnwrittenKind::Omitted,
                    refusal,
                    delivery,
                ));
                // A pipeline that applies a commit has changed nothing that Git lacks.
                self.compare_again(delivery);
            } else if let Some(changed) = object.changed_fields() {
                // It may have taken back what it had added.
                let live = object.value_with_withheld();
                if changed.iter().all(|it| it.get(&live).is_none()) {
                    self.recheck(delivery);
                }
            }
            return false;
        }
        self.compare_again(delivery);
        self.record.resolve(id, is_planned);
        let entry = entries::observed(
            now,
            UnwrittenKind::Deletion,
            entries::acknowledgeable(refusal),
            delivery,
        );
        self.config.prune != PruneMode::Never
            && !self.record.has(id, is_unlisted)
            && self.record.insert(entry)
    }

    /// Returns whether people own the folder, and only its objects show which commits are applied.
    pub(super) fn has_no_applier(&self) -> bool {
        self.config
            .coordination
            .as_ref()
            .is_some_and(|it| it.sharing.has_no_applier)
    }

    /// Takes a change of such a folder, which may have applied somebody's commit.
    pub(super) fn compare_again(&mut self, delivery: &Delivery) {
        let id = delivery.object_id();
        let metadata = model::FieldPath::of_keys(&["metadata"]);
        let changes_data = changed_fields(delivery)
            .is_none_or(|all| !all.iter().all(|it| it.starts_with(&metadata)));
        if delivery.change.served().sensitive && changes_data {
            // Without its private key, no snapshot can tell.
            self.uncompared.remove(id);
        } else if self.uncompared.contains(id) {
            self.request_snapshot_of(id);
        }
    }

    /// Replaces the entry about what keeps new documents from being written. Returns its refusal if that is news.
    pub(super) fn note_obstacle(
        &mut self,
        now: Now,
        obstacle: Option<&Refusal>,
    ) -> Option<Refusal> {
        for code in [RefusalCode::UnreadableFile, RefusalCode::FolderRemoved] {
            if self
                .record
                .of_reason(UnwrittenKind::State, code)
                .any(|entry| Some(&entry.refusal) != obstacle)
            {
                self.record
                    .resolve_periods(|entry| entry.refusal.code == code);
                // The documents of a repaired file or a restored folder have not been compared.
                self.request_snapshots(&Writable::NONE);
            }
        }

        let obstacle = obstacle?;
        let entry = entries::found(now, UnwrittenKind::State, obstacle.clone());
        self.record.insert(entry).then(|| obstacle.clone())
    }

    /// Replaces the entry about an object's leftovers.
    pub(super) fn set_leftovers(&mut self, now: Now, id: &ResourceId, leftovers: &[&Leftover]) {
        if leftovers.is_empty() {
            self.record.resolve(id, is_leftover);
        } else {
            self.record
                .insert(entries::leftover(now, id, leftovers.iter().copied()));
        }
    }

    pub(super) fn has_leftovers(&self, id: &ResourceId) -> bool {
        self.record.has(id, is_leftover)
    }

    /// Returns the objects whose entries end with their documents.
    pub(super) fn kept_documents(&self) -> impl Iterator<Item = &ResourceId> {
        let owned = self
            .record
            .of_reason(UnwrittenKind::State, RefusalCode::ControllerOwned);
        let entries = self.record.of_kind(UnwrittenKind::Deletion).chain(owned);
        entries
            .filter(|it| ends_with_document(it))
            .filter_map(|entry| entry.refusal.object.as_ref())
    }

    pub(super) fn note_removed_documents(&mut self, objects: &[ResourceId]) {
        for id in objects {
            self.record.resolve(id, ends_with_document);
        }
    }

    /// Ends the reports of deletions that the prune mode would not have written anyway.
    pub(super) fn note_unmarked_documents(&mut self, objects: &[ResourceId]) {
        for id in objects {
            self.record.resolve(id, |entry| {
                entry.kind == UnwrittenKind::Deletion && ends_with_document(entry)
            });
        }
    }

    /// Whether a snapshot's plan keeps an object's document only because no deletion was observed.
    pub(super) fn needs_deletion(&self, verdict: &crate::cycle::Verdict, id: &ResourceId) -> bool {
        match self.config.prune {
            PruneMode::OnEvent => verdict.retained.contains(id),
            PruneMode::Created => verdict.details.unobserved.contains(id),
            PruneMode::Never | PruneMode::Always => false,
        }
    }

    /// Takes the objects whose documents somebody else's commit has changed.
    pub(super) fn note_changed_by_others(
        &mut self,
        objects: &BTreeSet<ResourceId>,
        agreeing: Option<&BTreeSet<ResourceId>>,
    ) {
        for id in objects {
            let is_watched = self.collections.keys().any(|it| it.holds(id));
            let is_kept = self.record.has(id, ends_with_document)
                || self.retained.values().any(|it| it.contains(id));
            if agreeing.is_some_and(|it| it.contains(id)) {
                self.uncompared.remove(id);
            } else if is_watched && !is_kept {
                self.uncompared.insert(id.clone());
            }
            // The commit may not have touched the edited value, and only a plan shows that.
            if self.baselines.is_edited(id) {
                self.to_reconsider.insert(UnwrittenKind::Fields);
            } else {
                self.record
                    .resolve(id, |entry| entry.kind == UnwrittenKind::Fields);
            }
            if self.has_leftovers(id) || self.has_no_applier() {
                self.request_snapshot_of(id);
            }
        }
        self.to_reconsider.insert(UnwrittenKind::Omitted);
    }

    /// Ends the entries that no comparison can end, because a user has seen them.
    pub(super) fn acknowledge(&mut self) {
        // Without its entry, the next sweep would carry a withheld removal out.
        let sweeps = self.config.prune == PruneMode::Always;
        let is_needed =
            |it: &Unwritten| sweeps && it.is_deletion && it.refusal.code.withholds_deletion();
        self.record
            .resolve_all(|it| (it.is_deletion || it.must_be_stored()) && !is_needed(it));
        // Those that the status only counted may be withheld too.
        let keeps_unnamed = self.record.of_kind(UnwrittenKind::Deletion).any(is_needed);
        self.record
            .resolve_periods(|it| it.kind == UnwrittenKind::Period && !keeps_unnamed);
        if !keeps_unnamed {
            self.record.unnamed = 0;
        }
        self.baselines.accept();
    }

    /// Adds the entries that the status has kept, unless a snapshot has outdated them. Returns whether there are any.
    pub(super) fn restore(&mut self, now: Now, stored: Vec<Unwritten>, unnamed: usize) -> bool {
        if !self.record.begin_restore() {
            return false;
        }
        for entry in stored {
            let is_outdated = entry.refusal.object.as_ref().is_some_and(|id| {
                let mut listed = self
                    .retained
                    .iter()
                    .filter(|(collection, _)| collection.holds(id));
                self.record
                    .has(id, |known| known.refusal.code == entry.refusal.code)
                    || (entry.refusal.code != RefusalCode::HelmValues
                        && listed.any(|(_, absent)| absent.contains(id) != entry.is_deletion))
            });
            if !is_outdated {
                self.record.insert(entry);
            }
        }
        self.record.unnamed = unnamed;
        if unnamed > 0 {
            self.record.insert(entries::truncated(now, unnamed));
        }
        self.kept_documents().next().is_some()
    }

    /// Ends old periods, asks for due snapshots and updates what is derived from the record. Called at the end of every step.
    pub(super) fn summarize_unwritten(&mut self, now: Now) {
        self.record.resolve_periods(|entry| {
            entry
                .period
                .is_some_and(|it| it.to.saturating_add(PERIOD_LIFETIME) <= now.wall)
        });
        // A snapshot of a folder that is not shared would revert what is not applied yet.
        if self.config.coordination.is_some() || self.uncompared.is_empty() {
            for kind in std::mem::take(&mut self.to_reconsider) {
                self.reconsider(kind);
            }
        }
        if self.record.summarize(self.config.may_name_secrets()) {
            self.summarize_gaps();
        }
    }
}
