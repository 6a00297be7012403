//! Which local stores and journals are removed, and when.
//!
//! A journal that goes with changes in it takes their authors along, so how many they are is told and counted. Reading and
//! removing takes as long as the disk takes, so both are done beside the loop, on files that have another name by then.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use branch::Occurrence;
use branch::journal::Left;
use branch::metrics::Metrics;
use model::{GitBranchKey, Uid};
use tokio::sync::mpsc;

use super::{Fleet, RestartKind};
use crate::stores;

impl Fleet {
    /// Removes what the writer of a `GitBranch` left, which has ended or never started.
    pub(super) fn remove_store(&mut self, branch: &GitBranchKey, uid: &Uid) {
        let incarnation = self.new_incarnation();
        match stores::set_journal_aside(&self.settings.data_dir, uid, incarnation) {
            Ok(journals) if journals.is_empty() => {}
            Ok(journals) => {
                let removal = self.removal(Some((branch.clone(), uid.clone())));
                self.actors
                    .spawn_blocking(move || removal.remove_journals(&journals));
            }
            Err(error) => {
                tracing::warn!(%branch, %error, "a journal that is not needed any more cannot be removed");
            }
        }
        match stores::set_aside(&self.settings.data_dir, uid, incarnation) {
            Ok(None) => {}
            Ok(Some(folder)) => {
                self.actors.spawn_blocking(move || stores::remove(&folder));
            }
            Err(error) => {
                tracing::warn!(%branch, %error, "a local store that is not needed any more cannot be removed");
            }
        }
    }

    /// Removes what an earlier process left for a `GitBranch` that is about to go and has no writer.
    pub(super) fn forget_branch(&mut self, branch: &GitBranchKey, uid: &Uid) {
        if !self.uids_in_use().contains(uid) {
            self.remove_store(branch, uid);
        }
    }

    pub(super) fn drop_stray_stores(&mut self, mut kept: BTreeSet<Uid>) {
        kept.extend(self.uids_in_use());
        let data_dir = self.settings.data_dir.clone();
        match stores::leftovers(&data_dir, &kept) {
            Ok(leftovers) => {
                let removal = self.removal(None);
                self.actors.spawn_blocking(move || {
                    for path in leftovers {
                        tracing::info!(folder = %path.display(), "removing a local store or journal whose GitBranch is gone");
                        if stores::is_journal(&data_dir, &path) {
                            removal.remove_journals(&[path]);
                        } else {
                            stores::remove(&path);
                        }
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot look for local stores whose GitBranch is gone");
            }
        }
    }

    /// Returns the incarnations that a writer runs for, or waits to.
    fn uids_in_use(&self) -> BTreeSet<Uid> {
        let running = self.branches.values().map(|slot| slot.order.uid.clone());
        let waiting = self.restarts.iter().filter_map(|again| match again {
            RestartKind::Branch(order) => Some(order.uid.clone()),
            RestartKind::Source(_) => None,
        });
        running.chain(waiting).collect()
    }

    fn removal(&self, branch: Option<(GitBranchKey, Uid)>) -> Removal {
        Removal {
            branch,
            metrics: self.settings.branch_metrics.clone(),
            occurrences: self.settings.occurrences.clone(),
        }
    }
}

/// Removes journals and tells what goes with them.
struct Removal {
    /// Whose they are, if that is known.
    branch: Option<(GitBranchKey, Uid)>,
    metrics: Metrics,
    occurrences: mpsc::Sender<Occurrence>,
}

impl Removal {
    fn remove_journals(&self, journals: &[PathBuf]) {
        let mut unsettled = 0;
        for journal in journals {
            unsettled += self.report_journal(journal);
            stores::remove(journal);
        }
        if unsettled == 0 {
            return;
        }
        let branch = self.branch.as_ref();
        self.metrics
            .note_given_up(branch.map(|(branch, _)| branch), unsettled);
        if let Some((branch, uid)) = self.branch.clone() {
            let count = unsettled;
            let reported = Occurrence::GivenUp { branch, uid, count };
            if let Err(error) = self.occurrences.try_send(reported) {
                tracing::debug!(%error, "an Event is dropped");
            }
        }
    }

    /// Tells what is in a journal that goes. Returns how many changes.
    fn report_journal(&self, journal: &Path) -> u64 {
        let left = match Left::read(journal) {
            Ok(left) => left,
            Err(error) => {
                tracing::warn!(journal = %journal.display(), %error, "a journal goes unread");
                return 0;
            }
        };
        if left.unsettled > 0 {
            let git_branch = self.branch.as_ref().map(|(branch, _)| branch.to_string());
            let owner = left.owner.as_ref();
            tracing::warn!(
                git_branch,
                repository = owner.map(|owner| owner.repository.to_string()),
                branch = owner.map(|owner| owner.branch.as_str().to_owned()),
                changes = left.unsettled,
                "a journal goes with accepted changes that were not published; a snapshot brings their state without their authors"
            );
        }
        left.unsettled
    }
}
