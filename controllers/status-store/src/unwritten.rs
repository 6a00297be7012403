//! The published record of what differs between a source cluster and a folder, and is not written.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Author, Gap, Millis, Refusal, RefusalCode, ResourceId};
use serde::{Deserialize, Serialize};

/// One entry of the record. It contains no value of an object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unwritten {
    /// The object, the reason and the remedy.
    pub refusal: Refusal,
    pub kind: UnwrittenKind,
    /// Whether the object was deleted.
    pub is_deletion: bool,
    /// The first of the fields, in their display form. Empty for the whole object, or if they are not known.
    pub fields: Vec<String>,
    /// The operator, if a snapshot found the difference. Only the views may show it.
    pub author: Author,
    /// When it was recorded, in wall time.
    pub since: Millis,
    /// The period in which changes may have been missed.
    pub period: Option<Gap>,
}

/// What is not written, which decides when its entry ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UnwrittenKind {
    /// Content that the planner refuses. The next plan of the whole object decides again.
    Refused,
    /// Content that the planner leaves out. It ends in the same way.
    Omitted,
    /// A deletion. It ends when the document is gone or the object is back.
    Deletion,
    /// A change of fields that no snapshot shows. It ends when they or the document change again.
    Fields,
    /// A state of the object, for as long as the watch or the applier reports it.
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

/// The objects whose documents somebody else has changed, and that were neither compared nor applied since.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Uncompared {
    /// Zero if a snapshot was compared with an older commit, so that the objects are not known.
    pub count: usize,
    pub first: Option<ResourceId>,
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
            UnwrittenKind::Refused | UnwrittenKind::Omitted | UnwrittenKind::State => {
                self.is_deletion || self.refusal.code == RefusalCode::PushRefused
            }
        }
    }
}

impl UnwrittenView {
    /// Returns the number of all entries.
    pub fn total(&self) -> usize {
        self.counts.values().sum()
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
