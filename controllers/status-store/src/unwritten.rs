//! The published record of what differs between a source cluster and a folder, and is not written.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Author, FieldName, Gap, Millis, Refusal, RefusalCode, ResourceId};
use serde::{Deserialize, Serialize};

/// One entry of the record. It contains no value of an object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unwritten {
    /// The object, the reason and the remedy.
    pub refusal: Refusal,
    pub kind: UnwrittenKind,
    /// Whether the object was deleted.
    pub is_deletion: bool,
    /// The first of the fields. Empty for the whole object, or if they are not known.
    pub fields: Vec<FieldName>,
    /// The operator, if a snapshot found the difference. Only the views may show it.
    pub author: Author,
    /// When it was recorded, in wall time.
    pub since: Millis,
    /// The period in which changes may have been missed.
    pub period: Option<Gap>,
}

/// Where an entry comes from. In a folder that people own, a comparison ends the first four, which are its notes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UnwrittenKind {
    /// Content that the planner refuses.
    Refused,
    /// Content that the planner leaves out.
    Omitted,
    Deletion,
    /// A change of fields that no snapshot repeats.
    Fields,
    /// What a comparison has found, and no note explains.
    Difference,
    /// A state of the object or the folder, for as long as a watch or a scan reports it.
    State,
    /// Unknown changes. With a period, it ends a day after that.
    Period,
}

/// A bounded summary of one target's record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnwrittenView {
    /// At most [`MAX_EXPLAINED`](crate::MAX_EXPLAINED) entries, with some of each reason.
    pub entries: Vec<Arc<Unwritten>>,
    /// The number of all entries.
    pub counts: BTreeMap<(UnwrittenKind, RefusalCode), usize>,
    /// How many of all entries [must be stored](Unwritten::must_be_stored).
    pub to_store: usize,
    /// Whether it includes the entries that the GitTarget's status has kept.
    pub is_restored: bool,
}

/// The objects that are neither known to agree with Git nor reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Uncompared {
    pub cause: UncomparedCause,
    pub count: usize,
    pub first: Option<ResourceId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UncomparedCause {
    /// Git has changed them since the applied commit.
    NotApplied,
    /// They differ, and tell their applier to skip them.
    Skipped,
    /// They lack fields, and the applied commit is not known.
    ApplierUnknown,
    /// Their charts cannot be rendered at the moment.
    NotRendered,
    /// Their charts fail with the files of the branch.
    RenderFails,
    /// Their comparison has not run yet.
    Due,
    /// Their comparison has failed, and is repeated.
    Failed,
}

impl Unwritten {
    /// Returns whether only the GitTarget's status can tell a later process about it.
    pub fn must_be_stored(&self) -> bool {
        match self.kind {
            // The checkpoint keeps the period of a deletion that was not observed.
            UnwrittenKind::Deletion => self.period.is_none(),
            UnwrittenKind::Fields => true,
            // Without a period, it stands for entries that the status counts.
            UnwrittenKind::Period => self.period.is_some(),
            // A snapshot after a gap would write over the commit of a conflict.
            UnwrittenKind::Refused
            | UnwrittenKind::Omitted
            | UnwrittenKind::Difference
            | UnwrittenKind::State => {
                self.is_deletion
                    || self.refusal.code == RefusalCode::PushRefused
                    || self.refusal.code.is_conflict()
            }
        }
    }

    /// Returns whether it has a reason that a comparison would not find again. The journal has the edits that wait.
    pub fn is_lasting_note(&self) -> bool {
        matches!(self.kind, UnwrittenKind::Refused | UnwrittenKind::Omitted) && !self.refusal.waits
    }

    /// Returns the kind that an entry gets when it is read from a status, which does not store that.
    pub fn restored_kind(&self, is_owned: bool) -> UnwrittenKind {
        let is_found_again = match self.refusal.code {
            RefusalCode::MissingField => true,
            // Without fields, it may be about an object that has no document to compare with.
            RefusalCode::GitMayBeAhead => !self.fields.is_empty(),
            _ => false,
        };
        match self.refusal.object {
            None => UnwrittenKind::Period,
            Some(_) if self.is_deletion => UnwrittenKind::Deletion,
            Some(_) if is_owned && is_found_again => UnwrittenKind::Difference,
            // The object only lacks a document, and a snapshot has to write that once the file is repaired.
            Some(_) if self.refusal.code == RefusalCode::UnreadableFile => UnwrittenKind::Refused,
            Some(_) => UnwrittenKind::Fields,
        }
    }
}

impl UnwrittenView {
    /// Returns the number of the entries that are more than information.
    pub fn total(&self) -> usize {
        self.differences().map(|(_, count)| count).sum()
    }

    /// Returns those entries' reasons, each with a count. A reason may occur several times.
    pub fn differences(&self) -> impl Iterator<Item = (RefusalCode, usize)> {
        let counts = self.counts.iter().map(|((_, code), count)| (*code, *count));
        counts.filter(|(code, _)| !code.is_information())
    }

    /// Returns the first of those entries.
    pub fn first(&self) -> Option<&Refusal> {
        let mut refusals = self.entries.iter().map(|it| &it.refusal);
        refusals.find(|it| !it.code.is_information())
    }

    /// Returns the first entry of a kind whose reason matches, and the number of all such entries.
    pub fn find(
        &self,
        kind: UnwrittenKind,
        matches: impl Fn(RefusalCode) -> bool,
    ) -> Option<(&Refusal, usize)> {
        let mut entries = self.entries.iter();
        let first = entries.find(|it| it.kind == kind && matches(it.refusal.code))?;
        let counts = self
            .counts
            .iter()
            .filter(|((of, code), _)| *of == kind && matches(*code));
        Some((&first.refusal, counts.map(|(_, count)| count).sum()))
    }
}
