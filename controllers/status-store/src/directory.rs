//! The directory of running actors.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use model::{BranchName, GitBranchKey, GitProviderKey, KubeProviderKey, Millis, RepositoryId, Uid};
use tokio::sync::{mpsc, watch};

use crate::branch_view::BranchView;
use crate::change_log::{ChangeLog, ChangeReader};
use crate::publish::Reader;
use crate::source_view::SourceView;

/// A running branch writer.
#[derive(Debug, Clone)]
pub struct BranchEntry {
    /// UID of the `GitBranch`.
    pub uid: Uid,
    /// When the `GitBranch` was created, in wall-clock milliseconds since 1970.
    pub created_at: Millis,
    /// The provider whose credential it uses.
    pub provider: GitProviderKey,
    /// The repository that it writes.
    pub repository: RepositoryId,
    /// The branch that it writes.
    pub branch: BranchName,
    pub view: Reader<BranchView>,
}

/// A running source actor.
#[derive(Debug, Clone)]
pub struct SourceEntry {
    pub view: Reader<SourceView>,
}

/// All running actors, keyed by the object that each serves.
#[derive(Debug, Clone, Default)]
pub struct Directory {
    pub branches: BTreeMap<GitBranchKey, BranchEntry>,
    pub sources: BTreeMap<KubeProviderKey, SourceEntry>,
}

/// Write side of the directory, owned by the supervisor.
#[derive(Debug)]
pub struct DirectoryWriter {
    current: Arc<ArcSwap<Directory>>,
    revision: watch::Sender<u64>,
    changes: ChangeLog,
}

/// Read side of the directory.
#[derive(Debug, Clone)]
pub struct DirectoryReader {
    current: Arc<ArcSwap<Directory>>,
    revision: watch::Receiver<u64>,
    changes: ChangeLog,
}

impl DirectoryWriter {
    /// Creates an empty directory.
    pub fn new() -> Self {
        Self {
            current: Arc::default(),
            revision: watch::Sender::new(0),
            changes: ChangeLog::default(),
        }
    }

    /// Replaces the directory and wakes waiting readers.
    pub fn set(&self, directory: Directory) {
        self.current.store(Arc::new(directory));
        self.revision.send_modify(|revision| *revision += 1);
    }

    /// Returns the change log, which outlasts the branch writers.
    pub fn changes(&self) -> &ChangeLog {
        &self.changes
    }

    pub fn reader(&self) -> DirectoryReader {
        DirectoryReader {
            current: Arc::clone(&self.current),
            revision: self.revision.subscribe(),
            changes: self.changes.clone(),
        }
    }
}

impl Default for DirectoryWriter {
    fn default() -> Self {
        Self::new()
    }
}

impl DirectoryReader {
    /// Returns the directory as it is now.
    pub fn now(&self) -> Arc<Directory> {
        self.current.load_full()
    }

    /// Returns a reader of the change log.
    pub fn changes(&self) -> ChangeReader {
        self.changes.reader()
    }

    /// Returns the change log itself, for the keeper of `spec.keepLive`, which follows and marks its rows.
    pub fn change_log(&self) -> ChangeLog {
        self.changes.clone()
    }

    /// Returns every later report of an edit, and each change of its pull request.
    pub fn subscribe_to_edits(&self) -> mpsc::UnboundedReceiver<crate::ledger::Update> {
        self.changes.subscribe_to_edits()
    }

    /// Waits until an actor is added or removed. Returns `false` once the writer is dropped.
    pub async fn changed(&mut self) -> bool {
        self.revision.changed().await.is_ok()
    }
}
