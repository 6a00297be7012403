//! The record of what differs between the cluster and a folder, and is not written.
//!
//! [`record`] stores the entries and [`entries`] words them. [`planned`] takes the planner's results. In a folder that
//! people own, those are [`notes`] that a comparison or their [`fates`] end, and [`lost`] lists what no comparison shows.
//! This file has the other rules by which entries begin and end.

pub(super) mod entries;
mod fates;
mod lost;
mod notes;
mod opaque;
mod planned;
mod record;

use std::collections::BTreeSet;

use manifests::PruneMode;
use model::{Change, Delivery, Now, Refusal, RefusalCode, ResourceId};
use status_store::{Unwritten, UnwrittenKind};

use super::TargetState;
use crate::applier::Writable;
use fates::can_be_undone;
pub(super) use lost::Lost;
pub(super) use notes::is_note;
pub(super) use opaque::Baselines;
pub(super) use planned::Additions;
pub(super) use record::Record;

/// Returns whether each plan of the whole object decides about the entry again.
pub(super) fn is_planned(entry: &Unwritten) -> bool {
    matches!(entry.kind, UnwrittenKind::Refused | UnwrittenKind::Omitted)
}

fn is_applied_elsewhere(entry: &Unwritten) -> bool {
    entry.refusal.code == RefusalCode::AppliedElsewhere && is_note(entry)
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

impl TargetState {
    /// Ends the entries of a mirror that a later change of their object outdates.
    pub(super) fn supersede_unwritten(&mut self, delivery: &Delivery) {
        self.record.resolve(delivery.object_id(), |entry| {
            match (entry.kind, &delivery.change) {
                (UnwrittenKind::Deletion, Change::Upsert { .. })
                | (UnwrittenKind::Fields, Change::Remove { .. }) => true,
                (UnwrittenKind::Fields, Change::Upsert { object, .. }) => {
                    let replaced = super::applies::Replaced::by(&delivery.change);
                    let is_changed = |field| replaced.ends(field, model::FieldName::overlaps);
                    object.changed_fields().is_some()
                        && !entry.fields.is_empty()
                        && entry.fields.iter().all(is_changed)
                }
                _ => false,
            }
        });
    }

    /// Takes a change that is dropped because the target is suspended. Returns whether the folder must be scanned.
    pub(super) fn note_suspended(&mut self, now: Now, delivery: &Delivery) -> bool {
        match self.is_compared() {
            true => self.compare(delivery.object_id()),
            false => self.supersede_unwritten(delivery),
        }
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
        self.config.capture.refusal_of_writer(delivery)
    }

    /// Returns the note for a change whose writer is not known to be an editor, if it needs one.
    pub(super) fn note_for_unlisted(
        &self,
        now: Now,
        delivery: &Delivery,
        refusal: Refusal,
    ) -> Option<Unwritten> {
        let (kind, refusal) = match &delivery.change {
            Change::Upsert { object, .. } if object.other_applier().is_some() => return None,
            Change::Upsert { .. } => (UnwrittenKind::Omitted, refusal),
            Change::Remove { .. } if self.config.prune == PruneMode::Never => return None,
            Change::Remove { .. } => (UnwrittenKind::Deletion, entries::acknowledgeable(refusal)),
        };
        Some(entries::observed(now, kind, refusal, delivery))
    }

    /// Returns whether people own the folder, and only its objects show which commits are applied.
    pub(super) fn has_no_applier(&self) -> bool {
        self.config
            .coordination
            .as_ref()
            .is_some_and(|it| it.sharing.has_no_applier)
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

    /// Returns the objects whose entries end with their documents.
    pub(super) fn kept_documents(&self) -> impl Iterator<Item = &ResourceId> {
        let controller_owned = self
            .record
            .of_reason(UnwrittenKind::State, RefusalCode::ControllerOwned);
        // A comparison ends the deletions of a folder that people own.
        let deletions = self
            .record
            .of_kind(UnwrittenKind::Deletion)
            .filter(|_| !self.is_compared());
        let entries = deletions.chain(controller_owned);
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
    pub(super) fn needs_deletion(
        &self,
        verdict: &crate::cycle::DraftPlan,
        id: &ResourceId,
    ) -> bool {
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
        self.to_reconsider.insert(UnwrittenKind::Omitted);
        if self.is_compared() {
            // The commit may have the values of a chart's output, which only a plan shows.
            self.to_reconsider.insert(UnwrittenKind::Fields);
            return self.compare_changed_by_others(objects);
        }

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
        }
    }

    /// Ends the entries that no comparison can end, because a user has seen them. Returns the objects of other appliers among them.
    pub(super) fn acknowledge(&mut self) -> Vec<ResourceId> {
        let is_compared = self.is_compared();
        let elsewhere = self
            .record
            .resolve_all(|it| is_compared && is_applied_elsewhere(it));

        // Without its entry, the next sweep would carry a withheld removal out.
        let sweeps = self.config.prune == PruneMode::Always;
        let is_needed =
            |it: &Unwritten| sweeps && it.is_deletion && it.refusal.code.withholds_deletion();
        // Nobody has decided a conflict by this, so the snapshot that follows must not write its fields.
        let is_conflict = |it: &Unwritten| !it.is_deletion && it.refusal.code.is_conflict();
        self.compare_differing();
        self.record.resolve_all(|it| {
            (it.is_deletion || it.must_be_stored()) && !is_needed(it) && !is_conflict(it)
        });
        self.lost = Lost::default();
        // Those that the status only counted may be withheld too.
        let keeps_unnamed = self.record.of_kind(UnwrittenKind::Deletion).any(is_needed);
        self.record
            .resolve_periods(|it| it.kind == UnwrittenKind::Period && !keeps_unnamed);
        if !keeps_unnamed {
            self.record.unnamed = 0;
        }
        self.baselines.accept();
        elsewhere
            .iter()
            .filter_map(|it| it.refusal.object.clone())
            .collect()
    }

    /// Adds the entries that the status has kept, unless a snapshot has outdated them. Returns whether there are any.
    pub(super) fn restore(
        &mut self,
        now: Now,
        stored: Vec<Unwritten>,
        lost: Vec<Unwritten>,
        unnamed: usize,
    ) -> bool {
        if !self.record.begin_restore() {
            return false;
        }
        let (gaps, stored): (Vec<_>, Vec<_>) = stored
            .into_iter()
            .partition(|entry| entry.kind == UnwrittenKind::Period);
        for entry in gaps.into_iter().chain(lost) {
            self.lost.add(entry);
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
        self.compare_differing();
        self.record.unnamed = unnamed;
        // A comparison finds the others again. Only a sweep could carry out a withheld deletion among them.
        if unnamed > 0 && (!self.is_compared() || self.config.prune == PruneMode::Always) {
            self.record.insert(entries::truncated(now, unnamed));
        }
        self.kept_documents().next().is_some()
    }

    /// Ends what is old, asks for due snapshots and updates what is derived from the record. Called at the end of every step.
    pub(super) fn summarize_unwritten(&mut self, now: Now) {
        self.lost.expire(now.wall);
        if self.record.unnamed > 0 && self.config.prune != PruneMode::Always && self.is_up_to_date()
        {
            self.record.forget_unnamed();
        }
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
