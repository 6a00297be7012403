//! Compares live objects with what a folder deploys. The status of a folder that people own is the result.
//!
//! A comparison writes nothing. [`Comparison::with_tip`] finds the differences. The caller then lends it Helm, shows it
//! the few other commits that it asks for, and takes the findings. `docs/reference/outcomes.md` has the table
//! that [`verdict`] follows.

mod chains;
mod notes;
mod releases;
mod reports;
mod sides;
#[cfg(test)]
mod tests;
mod trial;
mod verdict;

use std::collections::BTreeSet;
use std::sync::Arc;

use manifests::plan::{EncryptionContext, RenderedFolder};
use manifests::{Folder, Policy};
use model::observation::Inventory;
use model::{
    ApplierOwner, CommitId, DesiredObject, FieldName, FileTree, Leftover, ReadError, Refusal,
    RefusalCode, ResourceId, Selector,
};
use serde::{Deserialize, Serialize};

pub(crate) use self::sides::is_comparable;
use self::sides::{Chart, Sides};
use crate::{Helm, Live};

/// How many fields a note or a report names. One that names so many may stand for more.
pub const NAMED_FIELDS: usize = 10;

/// One object to compare.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Subject {
    pub id: ResourceId,
    /// With its field managers. `None` if the watch does not have it.
    pub live: Option<Arc<DesiredObject>>,
    pub kind: String,
    /// The selector of its watch. A document that it does not match has no object to compare with.
    pub selector: Selector,
    pub notes: Vec<Note>,
    /// Whether its applier has written it since its last note.
    pub is_applied_since_note: bool,
    /// Whether it has changed since the last comparison, which left a note about all of it.
    pub is_changed_since_note: bool,
    pub count_edit: Option<CountEdit>,
    /// What the last comparison found that Git has removed.
    pub leftovers: Vec<Leftover>,
    /// Whether the last comparison found a document. `None` before the first.
    pub had_document: Option<bool>,
    /// Whether the object was written after the last commit of others that changed it.
    pub is_newer_than_git: bool,
    /// The fields of its recorded edits that Git has taken. A removal leaves no field manager that would show one.
    pub written: Vec<FieldName>,
}

/// What the last edit of a workload's replica count has done, as far as it matters beside an autoscaler.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CountEdit {
    /// It has put the autoscaler's count back. Its editor stays the field's manager.
    Restored,
    /// It is known to leave more replicas than the autoscaler had chosen.
    Raised,
}

/// What an unwritten edit has left.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    pub code: RefusalCode,
    pub is_deletion: bool,
    /// Empty for the whole object.
    pub fields: Vec<FieldName>,
}

/// What is known to be applied to the cluster.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Applied {
    /// The last commit that every object was compared with. It also stands for an applier that names no commit.
    pub base: Option<CommitId>,
    pub appliers: Vec<AppliedBy>,
}

/// What one applier of the folder has applied.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AppliedBy {
    pub owner: ApplierOwner,
    /// `None` unless it is known to apply every field of a commit of the branch.
    pub commit: Option<CommitId>,
    pub inventory: Option<Arc<Inventory>>,
}

/// The result for one object. It replaces the last one, and has no value of the object.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Finding {
    pub id: ResourceId,
    /// What is left of each of its notes, in their order.
    pub notes: Vec<NoteResult>,
    /// The fields of its notes that its document has by now.
    pub agreeing: Vec<FieldName>,
    /// The differences without a note, each with the names of its fields.
    pub reports: Vec<(Refusal, Vec<FieldName>)>,
    /// Whether the last reports stand, because its build cannot be read. They keep snapshots from undoing a commit.
    pub keeps_reports: bool,
    /// The differences that Git has removed.
    pub leftovers: Vec<Leftover>,
    pub unknown: Option<Unknown>,
    /// Whether it has a document, or is still the object of one that Git has removed.
    pub has_document: bool,
    /// Whether its applier's inventory has it, and the folder has no document for it.
    #[serde(default)]
    pub is_undocumented: bool,
    /// Whether its result may depend on a chart, and so on any commit.
    pub is_output: bool,
    /// Whether only a plan can tell if its notes still hold, as for a changed object of which no render is known.
    pub needs_plan: bool,
}

/// The fields of a note that still differ, or `None` if it has ended. An empty list stands for the whole object.
pub type NoteResult = Option<Vec<FieldName>>;

/// Why an object is neither known to agree nor reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Unknown {
    /// Git has changed it since its applier's commit.
    NotApplied,
    /// Git has removed it or a field since then, and an apply may leave that.
    NotRemoved,
    /// It differs, and tells its applier to skip it.
    Skipped,
    /// It lacks a field, and the commit that its applier has applied is not known.
    ApplierUnknown,
    /// Its chart cannot be rendered at the moment.
    NotRendered,
    /// Its chart fails with the files of the tip.
    RenderFails,
}

/// The folder with all of our commits, pushed or not.
pub struct Tip<'a> {
    /// The parsed folder, which is brought up to date with `tree`.
    pub folder: &'a mut Folder,
    pub tree: FileTree<'a>,
    /// `None` if it has unpushed commits.
    pub commit: Option<&'a CommitId>,
    /// Without them, encrypted values cannot be compared.
    pub keys: Option<EncryptionContext<'a>>,
}

/// The comparison of some objects of one folder.
pub struct Comparison<'a> {
    objects: Vec<Sides<'a>>,
    policy: &'a Policy,
}

impl<'a> Comparison<'a> {
    /// Compares the objects with the tip. Returns `None` if the folder is refused.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn with_tip(
        subjects: &'a [Subject],
        applied: &'a Applied,
        mut tip: Tip<'_>,
        policy: &'a Policy,
    ) -> Result<Option<Self>, ReadError> {
        let Some(mut folder) = RenderedFolder::read(tip.folder, tip.tree, policy)? else {
            return Ok(None);
        };
        let mut objects = Vec::new();
        for subject in subjects {
            objects.push(Sides::of(subject, applied, &mut folder, tip.commit)?);
        }
        drop(folder);
        chains::compare_builds(&mut objects, tip.tree, policy)?;
        trial::confirm(&mut objects, &mut tip, policy)?;
        Ok(Some(Self { objects, policy }))
    }

    /// Returns whether some objects need [`read_charts`](Self::read_charts).
    pub fn needs_helm(&self) -> bool {
        self.objects.iter().any(Sides::is_output)
    }

    /// Compares the output of charts with their releases at the tip. A second call replaces the results of the first.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn read_charts(
        &mut self,
        tip: Tip<'_>,
        helm: &mut Helm<'_>,
        live: &Live<'_>,
    ) -> Result<(), ReadError> {
        chains::compare_charts(&mut self.objects, tip, self.policy, (helm, live))
    }

    /// Returns whether anything differs from the tip.
    pub fn has_differences(&self) -> bool {
        self.objects.iter().any(Sides::differs)
    }

    /// Takes the base of a pull request. The cluster may follow either branch, so agreeing with that one is enough.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn read_parent(&mut self, parent: &mut RenderedFolder<'_>) -> Result<(), ReadError> {
        let mut differing = self.objects.iter_mut().filter(|object| object.differs());
        differing.try_for_each(|object| object.read_parent(parent))
    }

    /// Returns the earlier commits that decide about a difference. There are none if all objects agree.
    pub fn wanted_commits(&self) -> BTreeSet<CommitId> {
        let wanted = self.objects.iter().flat_map(Sides::wanted_commits);
        wanted.cloned().collect()
    }

    /// Takes one of those commits. One that cannot be read is left out.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn read_commit(
        &mut self,
        commit: &CommitId,
        folder: &mut RenderedFolder<'_>,
    ) -> Result<(), ReadError> {
        let mut objects = self.objects.iter_mut();
        objects.try_for_each(|object| object.read_commit(commit, folder))
    }

    /// Returns the findings. An object that has none is to be compared again.
    pub fn finish(self) -> Vec<Finding> {
        let objects = self
            .objects
            .iter()
            .filter(|it| it.chart != Some(Chart::Postponed));
        objects
            .map(|sides| verdict::finding(sides, self.policy))
            .collect()
    }
}
