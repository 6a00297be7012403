//! Runs the rule for conflicts on a batch of documents.
//!
//! Reading a commit moves the folder's index, at a cost that grows with the changed files. So the rule stops at a commit
//! that was not read yet, and each round reads a commit once for all documents that wait for it.

use std::collections::{BTreeMap, BTreeSet};

use manifests::plan::RenderedFolder;
use manifests::{Encryption, EncryptionContext, Policy};
use model::{ApplierOwner, CommitId, Delay, Edit, FieldPath, Files, ReadError, ResourceId, Timing};
use planning::conflicts::{self, Git, Range, Rendering, Resolution, Step, Subject};
use rand::Rng as _;

use super::History;
use crate::cycle::CycleError;
use crate::cycle::shared::SharedEdits;

/// An edit or, without one, a deletion.
#[derive(Clone, Copy)]
pub(in crate::cycle) struct Changed<'a> {
    pub(in crate::cycle) id: &'a ResourceId,
    pub(in crate::cycle) edit: Option<&'a Edit>,
    pub(in crate::cycle) timing: &'a Timing,
    /// The applier of a deleted object.
    pub(in crate::cycle) deleted_from: Option<&'a ApplierOwner>,
}

impl Changed<'_> {
    /// A new object is absent from a commit, whatever that cannot build.
    fn is_unreadable_in(self, folder: &RenderedFolder<'_>) -> bool {
        match self.edit.map(|edit| edit.applier()) {
            Some(None) => false,
            Some(applier) => folder.is_unreadable(self.id, applier),
            None => folder.is_unreadable(self.id, self.deleted_from),
        }
    }
}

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
        changed: Changed<'_>,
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

/// What all documents of a batch share.
struct Batch<'a, 'h> {
    history: &'a mut History<'h>,
    policy: &'a Policy,
    origin: Origin<'a>,
    ranges: BTreeMap<(Option<CommitId>, bool, bool), Range>,
    recent: Option<Vec<Step>>,
}

/// What has been read about one document.
struct Document<'a> {
    changed: Changed<'a>,
    tip: Rendering,
    renderings: BTreeMap<CommitId, Option<Rendering>>,
    since_base: Option<Range>,
    recent: Option<Vec<Step>>,
    not_from_git: Option<Vec<FieldPath>>,
    resolution: Option<Resolution>,
}

/// Why the rule has stopped.
enum Stop {
    NeedsCommit(CommitId),
    NeedsSources,
    Failed(CycleError),
}

impl From<CycleError> for Stop {
    fn from(error: CycleError) -> Self {
        Self::Failed(error)
    }
}

impl History<'_> {
    /// Decides each change, in order, or none if the folder is refused. `files` include the pending writes.
    pub(in crate::cycle) fn resolve_conflicts(
        &mut self,
        (policy, files): (&Policy, &Files),
        changes: &[Changed<'_>],
        origin: Origin<'_>,
    ) -> Result<Vec<Resolution>, CycleError> {
        let documents = self.compare_pending(policy, files, None, |mut tip, _| {
            let documents = changes.iter().map(|changed| {
                let tip = origin.render(&mut tip, *changed)?;
                Ok(Document::new(*changed, tip))
            });
            documents.collect::<Result<Vec<_>, _>>()
        })?;
        let mut documents = documents.unwrap_or_default();

        let mut batch = Batch {
            history: self,
            policy,
            origin,
            ranges: BTreeMap::new(),
            recent: None,
        };
        while documents
            .iter()
            .any(|document| document.resolution.is_none())
        {
            batch.run_round(&mut documents, files)?;
        }
        Ok(documents
            .into_iter()
            .filter_map(|document| document.resolution)
            .collect())
    }
}

impl<'a> Document<'a> {
    fn new(changed: Changed<'a>, tip: Rendering) -> Self {
        Self {
            changed,
            tip,
            renderings: BTreeMap::new(),
            since_base: None,
            recent: None,
            not_from_git: None,
            resolution: None,
        }
    }
}

impl Batch<'_, '_> {
    /// Runs the rule on each open document, and then reads what it has stopped at.
    fn run_round(
        &mut self,
        documents: &mut [Document<'_>],
        files: &Files,
    ) -> Result<(), CycleError> {
        let (mut commits, mut unproven) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for document in documents
            .iter_mut()
            .filter(|document| document.resolution.is_none())
        {
            match self.resolve(document) {
                Ok(resolution) => document.resolution = Some(resolution),
                Err(Stop::NeedsCommit(commit)) => commits.entry(commit).or_default().push(document),
                Err(Stop::NeedsSources) => unproven.push(document),
                Err(Stop::Failed(error)) => return Err(error),
            }
        }

        for (commit, waiting) in commits {
            self.render(&commit, waiting)?;
        }
        if !unproven.is_empty() {
            let edits =
                Vec::from_iter(unproven.iter().filter_map(|document| document.changed.edit));
            let fields = self
                .origin
                .sources
                .not_from_git(self.history, files, &edits)?;
            for (document, fields) in unproven.into_iter().zip(fields) {
                document.not_from_git = Some(fields);
            }
        }
        Ok(())
    }

    fn resolve(&mut self, document: &mut Document<'_>) -> Result<Resolution, Stop> {
        let sharing = self.policy.sharing.as_ref();
        let subject = Subject {
            edit: document.changed.edit,
            timing: document.changed.timing,
            is_applied_by_hand: sharing.is_some_and(|sharing| sharing.has_no_applier),
            yields_to_commits: self.policy.yields_to_commits(),
        };
        let tip = document.tip.clone();
        conflicts::resolve(
            subject,
            tip,
            &mut DocumentInGit {
                batch: self,
                document,
            },
        )
    }

    fn render(
        &mut self,
        commit: &CommitId,
        waiting: Vec<&mut Document<'_>>,
    ) -> Result<(), CycleError> {
        let origin = self.origin;
        let rendered = self.history.read_at(commit, self.policy, |folder| {
            let changes = waiting.iter().map(|document| document.changed);
            let renderings = changes.map(|changed| match changed.is_unreadable_in(folder) {
                true => Ok(None),
                false => origin.render(folder, changed).map(Some),
            });
            renderings.collect::<Result<Vec<_>, _>>()
        })?;

        let mut renderings = rendered.into_iter().flatten();
        for document in waiting {
            document
                .renderings
                .insert(commit.clone(), renderings.next().flatten());
        }
        Ok(())
    }

    fn range_since(&mut self, timing: &Timing) -> Result<Range, CycleError> {
        let key = (
            timing.base.clone(),
            timing.is_late(),
            timing.delay == Delay::Recovered,
        );
        if !self.ranges.contains_key(&key) {
            self.ranges
                .insert(key.clone(), self.history.range_since(timing)?);
        }
        Ok(self.ranges[&key].clone())
    }

    fn recent_steps(&mut self) -> Result<Vec<Step>, CycleError> {
        if self.recent.is_none() {
            self.recent = Some(self.history.recent_steps()?);
        }
        Ok(self.recent.clone().unwrap_or_default())
    }

    fn steps_changing(
        &mut self,
        id: &ResourceId,
        steps: Vec<Step>,
    ) -> Result<Vec<Step>, CycleError> {
        self.history.steps_changing(self.policy, id, steps)
    }
}

/// One document in the commits of the branch.
struct DocumentInGit<'r, 'a, 'h, 'd> {
    batch: &'r mut Batch<'a, 'h>,
    document: &'r mut Document<'d>,
}

impl Git for DocumentInGit<'_, '_, '_, '_> {
    type Error = Stop;

    fn render(&mut self, commit: &CommitId) -> Result<Option<Rendering>, Stop> {
        let known = self.document.renderings.get(commit).cloned();
        known.ok_or_else(|| Stop::NeedsCommit(commit.clone()))
    }

    fn since_base(&mut self) -> Result<Range, Stop> {
        let Self { batch, document } = self;
        if document.since_base.is_none() {
            let range = batch.range_since(document.changed.timing)?;
            let steps = batch.steps_changing(document.changed.id, range.steps)?;
            document.since_base = Some(Range { steps, ..range });
        }
        Ok(document.since_base.clone().unwrap_or_default())
    }

    fn recent(&mut self) -> Result<Vec<Step>, Stop> {
        let Self { batch, document } = self;
        if document.recent.is_none() {
            let steps = batch.recent_steps()?;
            document.recent = Some(batch.steps_changing(document.changed.id, steps)?);
        }
        Ok(document.recent.clone().unwrap_or_default())
    }

    fn parent(&mut self, commit: &CommitId) -> Result<Option<CommitId>, Stop> {
        Ok(self.batch.history.parent_of(commit)?)
    }

    fn follows_waiting_edit(&self, field: &FieldPath) -> bool {
        let key = (self.document.changed.id.clone(), field.clone());
        self.batch.origin.unchanged.contains(&key)
    }

    fn not_from_git(&mut self) -> Result<Vec<FieldPath>, Stop> {
        match self.document.changed.edit {
            Some(_) => self.document.not_from_git.clone().ok_or(Stop::NeedsSources),
            None => Ok(Vec::new()),
        }
    }
}
