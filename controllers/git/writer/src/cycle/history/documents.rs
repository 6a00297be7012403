//! Gives the rule for conflicts the documents of a folder in the commits of the branch.

use std::collections::{BTreeMap, BTreeSet};

use manifests::plan::RenderedFolder;
use manifests::{Encryption, EncryptionContext, Policy};
use model::{CommitId, Delay, Edit, FieldPath, Files, ReadError, ResourceId};
use planning::conflicts::{self, Range, Rendering, Resolution, Step, Subject};
use rand::Rng as _;

use super::History;
use crate::cycle::CycleError;
use crate::cycle::shared::SharedEdits;

/// The fields of the last edits that the tip had already.
pub(in crate::cycle) type UnchangedFields = BTreeSet<(ResourceId, FieldPath)>;

/// What is known about the changes beyond Git. Each has its own base, and old values that may not be Git's.
#[derive(Clone, Copy)]
pub(in crate::cycle) struct Origin<'a> {
    pub(in crate::cycle) sources: &'a SharedEdits<'a>,
    pub(in crate::cycle) unchanged: &'a UnchangedFields,
    pub(in crate::cycle) keys: Option<&'a Encryption>,
}

impl Origin<'_> {
    /// Reads a changed object from a commit. Without an applier, what kubectl has applied is also compared with ciphertext.
    fn render(
        self,
        folder: &mut RenderedFolder<'_>,
        changed: Subject<'_>,
    ) -> Result<Rendering, ReadError> {
        let mut rendering = Rendering::in_folder(folder, changed.id, changed.edit)?;

        let sharing = folder.policy().sharing.as_ref();
        if let Some((encryption, edit)) = self.keys.zip(changed.edit)
            && sharing.is_some_and(|sharing| sharing.has_no_applier)
            && !edit.applied_by_kubectl().is_empty()
        {
            let keys = EncryptionContext {
                encryption,
                random: &mut |bytes: &mut [u8]| rand::rng().fill_bytes(bytes),
                now: 0,
            };
            rendering.compare_encrypted(folder, edit, keys)?;
        }
        Ok(rendering)
    }
}

/// One folder in the commits of the branch.
struct FolderHistory<'a, 'h> {
    history: &'a mut History<'h>,
    policy: &'a Policy,
    /// They include the pending writes.
    files: &'a Files,
    origin: Origin<'a>,
    ranges: BTreeMap<(Option<CommitId>, bool, bool), Range>,
    recent: Option<Vec<Step>>,
}

impl History<'_> {
    /// Decides each change, in order, or none if the folder is refused. `files` include the pending writes.
    pub(in crate::cycle) fn resolve_conflicts(
        &mut self,
        (policy, files): (&Policy, &Files),
        changes: &[Subject<'_>],
        origin: Origin<'_>,
    ) -> Result<Vec<Resolution>, CycleError> {
        let at_tip = self.compare_pending(policy, files, None, |mut tip, _| {
            let with_tip = changes
                .iter()
                .map(|it| Ok((*it, origin.render(&mut tip, *it)?)));
            with_tip.collect::<Result<Vec<_>, _>>()
        })?;
        let mut folder = FolderHistory {
            history: self,
            policy,
            files,
            origin,
            ranges: BTreeMap::new(),
            recent: None,
        };
        conflicts::resolve(at_tip.unwrap_or_default(), &mut folder)
    }
}

impl conflicts::History for FolderHistory<'_, '_> {
    type Error = CycleError;

    fn render(
        &mut self,
        commit: &CommitId,
        changes: &[Subject<'_>],
    ) -> Result<Vec<Option<Rendering>>, CycleError> {
        let origin = self.origin;
        let rendered = self.history.read_at(commit, self.policy, |folder| {
            let renderings = changes.iter().map(|it| match is_unreadable(*it, folder) {
                true => Ok(None),
                false => origin.render(folder, *it).map(Some),
            });
            renderings.collect()
        })?;
        Ok(rendered.unwrap_or_default())
    }

    fn since_base(&mut self, Subject { id, timing, .. }: Subject<'_>) -> Result<Range, CycleError> {
        let key = (
            timing.base.clone(),
            timing.is_late(),
            timing.delay == Delay::Recovered,
        );
        if !self.ranges.contains_key(&key) {
            self.ranges
                .insert(key.clone(), self.history.range_since(timing)?);
        }
        let range = self.ranges[&key].clone();
        let steps = self.history.steps_changing(self.policy, id, range.steps)?;
        Ok(Range { steps, ..range })
    }

    fn recent(&mut self, change: Subject<'_>) -> Result<Vec<Step>, CycleError> {
        if self.recent.is_none() {
            self.recent = Some(self.history.recent_steps()?);
        }
        let steps = self.recent.clone().unwrap_or_default();
        self.history.steps_changing(self.policy, change.id, steps)
    }

    fn parent(&mut self, commit: &CommitId) -> Result<Option<CommitId>, CycleError> {
        self.history.parent_of(commit)
    }

    fn follows_waiting_edit(&self, id: &ResourceId, field: &FieldPath) -> bool {
        self.origin.unchanged.contains(&(id.clone(), field.clone()))
    }

    fn not_from_git(&mut self, edits: &[&Edit]) -> Result<Vec<Vec<FieldPath>>, CycleError> {
        let sources = self.origin.sources;
        sources.not_from_git(self.history, self.files, edits)
    }
}

/// A new object is absent from a commit, whatever that cannot build.
fn is_unreadable(change: Subject<'_>, folder: &RenderedFolder<'_>) -> bool {
    match change.edit.map(|edit| edit.applier()) {
        Some(None) => false,
        Some(applier) => folder.is_unreadable(change.id, applier),
        None => folder.is_unreadable(change.id, change.deleted_from),
    }
}
