//! One change in its latest state.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use model::{Author, CommitId, FieldPath, Operation, ResourceId, ServedType, TargetKey};
use serde::{Deserialize, Serialize};

use super::ProposedCommit;
use crate::{
    Cause, ChangeReport, ChangeState, ChangeSubject, EditReport, EditedValue, Standing, Unwritten,
};

/// The reason of a change whose branch writer has stopped before it was pushed.
pub const WRITER_STOPPED: &str = "WriterStopped";
/// In place of a writer. The ids of its edits are their resourceVersions.
pub const EARLIER_PROCESS: u64 = 0;

/// A row and its view, without the texts of unbounded length. The view is most of it.
const ROW_BYTES: usize = 8 << 10;

/// The writer and the id of its report, which sort rows by age.
pub type RowKey = (u64, u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub(super) writer: u64,
    pub report: ChangeReport,
    /// Set on a branch with pull requests. It has a meaning once there is a commit.
    pub proposal: Option<ProposedCommit>,
    /// What its applier has made of its commit, or of a later one.
    pub(super) rollout: Option<Rollout>,
    /// A writer, and the position among its tips of one that has the commit.
    pub(super) tip: Option<(u64, u64)>,
    /// What `spec.keepLive` knows about its fields in the cluster.
    pub liveness: Option<Liveness>,
    /// The fields that have lost their edited values. The empty path is a created or deleted object.
    pub(super) standings: Vec<(FieldPath, Standing)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rollout {
    Failed,
    Done,
}

/// Whether an edit is still in the live object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Liveness {
    /// No applier reverts it before this wall time, unless Git changes its fields.
    KeptUntil(model::Millis),
    /// A field has lost its edited value.
    Reverted,
    /// Its HelmRelease, which names no commit, has had a run with it.
    Released(Rollout),
}

impl Row {
    /// Describes a lost edit that has no row, as after a restart.
    pub fn of_lost(target: &TargetKey, lost: &Unwritten, served: Arc<ServedType>) -> Option<Self> {
        let operation = match lost.is_deletion {
            true => Operation::Delete,
            false => Operation::Update,
        };
        let object = lost.refusal.object.clone()?;
        let mut hasher = DefaultHasher::new();
        (&object, &lost.fields).hash(&mut hasher);

        let report = ChangeReport {
            id: hasher.finish(),
            target: target.clone(),
            subject: ChangeSubject::Object(object, operation),
            served,
            resource_version: String::new(),
            author: lost.author.clone(),
            applier: None,
            values_file: None,
            fields: lost.fields.clone(),
            at: lost.since,
            state: ChangeState::NotWritten {
                cause: Arc::new(Cause::from(&lost.refusal)),
                commit: None,
            },
            held_by: None,
            edit: Some(EditReport::default()),
        };
        Some(Self::of_earlier_process(report, None))
    }

    /// Describes a change that no branch writer of this process reports.
    pub fn of_earlier_process(report: ChangeReport, proposal: Option<ProposedCommit>) -> Self {
        Self {
            writer: EARLIER_PROCESS,
            report,
            proposal,
            rollout: None,
            tip: None,
            liveness: None,
            standings: Vec::new(),
        }
    }

    /// Returns the lines that an edit has changed.
    pub fn diff(&self) -> &str {
        self.report.edit.as_ref().map_or("", |edit| &edit.diff)
    }

    pub fn values(&self) -> &[EditedValue] {
        self.report.edit.as_ref().map_or(&[], |edit| &edit.values)
    }

    /// Returns why it waits or is not written.
    pub fn cause(&self) -> Option<&Cause> {
        match &self.report.state {
            ChangeState::Pending => self.report.held_by.as_deref(),
            ChangeState::NotWritten { cause, .. } => Some(cause),
            ChangeState::Pushed(_) | ChangeState::Unchanged | ChangeState::Ignored => None,
        }
    }

    /// The same, for a reader with rights in the object's namespace only.
    pub fn cause_for_editor(&self) -> Option<Cause> {
        let waits = self.report.state == ChangeState::Pending;
        let cause = self.cause()?.of_edit(&self.report.fields, waits);
        Some(cause.naming(self.report.applier.as_ref()))
    }

    /// Returns the other objects that its commit changes.
    pub fn side_effects(&self) -> &[String] {
        match (&self.report.edit, self.commit()) {
            (Some(edit), Some(_)) => &edit.side_effects,
            _ => &[],
        }
    }

    /// Returns the commit that has the change, or a part of it.
    pub fn commit(&self) -> Option<&CommitId> {
        match &self.report.state {
            ChangeState::Pushed(commit) => Some(commit),
            ChangeState::NotWritten { commit, .. } => commit.as_ref(),
            ChangeState::Pending | ChangeState::Unchanged | ChangeState::Ignored => None,
        }
    }

    /// Identifies the row within the log.
    pub fn key(&self) -> RowKey {
        (self.writer, self.report.id)
    }

    pub(super) fn object(&self) -> Option<&ResourceId> {
        match &self.report.subject {
            ChangeSubject::Object(id, _) => Some(id),
            ChangeSubject::Snapshot(_) => None,
        }
    }

    /// Returns it as it is left when its branch writer stops.
    pub(super) fn interrupted(mut self) -> Self {
        let cause = Cause {
            reason: WRITER_STOPPED.to_owned(),
            message: "the branch writer stopped before it confirmed a push of this change".to_owned(),
            remedy: "check the GitBranch; once it is ready, the change is written from the journal or by a resync".to_owned(),
            ..Cause::default()
        };
        self.report.held_by = None;
        self.report.state = ChangeState::NotWritten {
            cause: Arc::new(cause),
            commit: None,
        };
        self
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.cause().is_some_and(|it| it.reason == WRITER_STOPPED)
    }

    pub(super) fn is_listed(&self) -> bool {
        match self.report.subject {
            ChangeSubject::Object(..) => self.report.state != ChangeState::Ignored,
            ChangeSubject::Snapshot(_) => self.commit().is_some(),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let fields = self.report.fields.iter();
        let mut text: usize = fields.map(|it| size_of::<String>() + it.len()).sum();
        text += self.diff().len();
        let values = self.values().iter();
        text += values
            .map(|it| it.old.bytes() + it.new.bytes())
            .sum::<usize>();
        text += self
            .report
            .values_file
            .as_ref()
            .map_or(0, |it| it.as_str().len());
        if let ChangeState::NotWritten { cause, .. } = &self.report.state {
            text += cause.message.len() + cause.remedy.len();
        }
        if let Author::Actor(identity) = &self.report.author {
            text += identity.username.len();
            text += identity
                .groups
                .names()
                .iter()
                .map(String::len)
                .sum::<usize>();
        }
        text += self.side_effects().iter().map(String::len).sum::<usize>();
        // The view has two bodies, and that of an edit has a copy.
        (ROW_BYTES + 3 * text) * (1 + usize::from(self.report.edit.is_some()))
    }
}
