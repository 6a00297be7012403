//! Removal of local stores and journals.
//!
//! Removing a journal with unsettled changes loses their authors, so their number is reported and counted. Reading and
//! removal can be slow, so they run off the supervisor loop, on files that have already been renamed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use model::{GitBranchKey, Uid};
use tokio::sync::mpsc;
use writer::Occurrence;
use writer::journal::{EditRecords, ExternalJournals, FileStore};
use writer::metrics::Metrics;

use super::{RestartKind, Supervisor};
use crate::stores;

impl Supervisor {
    /// Removes the files of a `GitBranch` whose writer has stopped or never started.
    pub(super) fn remove_store(&mut self, branch: &GitBranchKey, uid: &Uid) {
        let incarnation = self.new_incarnation();
        if let Some(journals) = self.lookups.external_journals.clone() {
            let removal = self.removal(Some((branch.clone(), uid.clone())));
            self.actors
                .spawn_blocking(move || removal.remove_external_journal(&journals));
        }
        if let Some(backup) = &self.lookups.backup {
            let removal = self.removal(Some((branch.clone(), uid.clone())));
            // At once, because the next writer of this GitBranch must not inherit the records.
            removal.report_given_up(backup.remove(uid));
        }
        // Without a term the files stay, until a later term finds that their GitBranch is gone.
        let Ok(term) = self.lookups.term(&self.settings.data_dir) else {
            return;
        };
        match stores::set_journal_aside(&term.directory, uid, incarnation) {
            Ok(journals) if journals.is_empty() => {}
            Ok(journals) => {
                let removal = self.removal(Some((branch.clone(), uid.clone())));
                self.actors
                    .spawn_blocking(move || removal.remove_journals(&journals));
            }
            Err(error) => {
                tracing::warn!(%branch, %error, "cannot remove an unused journal");
            }
        }
        match stores::set_aside(&term.directory, uid, incarnation) {
            Ok(None) => {}
            Ok(Some(folder)) => {
                self.actors.spawn_blocking(move || stores::remove(&folder));
            }
            Err(error) => {
                tracing::warn!(%branch, %error, "cannot remove an unused local store");
            }
        }
    }

    /// Removes the files that a previous process left for a `GitBranch` that is being deleted and has no writer.
    pub(super) fn forget_branch(&mut self, branch: &GitBranchKey, uid: &Uid) {
        if !self.uids_in_use().contains(uid) {
            self.remove_store(branch, uid);
        }
    }

    /// Removes the files of earlier terms and of deleted `GitBranch`es.
    pub(super) fn drop_stray_stores(&mut self, mut kept: BTreeSet<Uid>) {
        kept.extend(self.uids_in_use());
        kept.insert(EditRecords::uid());
        if let Some(backup) = self.lookups.backup.clone() {
            let (removal, kept) = (self.removal(None), kept.clone());
            self.actors.spawn_blocking(move || {
                removal.report_given_up(backup.retain_inherited(|it| kept.contains(it)));
            });
        }
        let Ok(term) = self.lookups.term(&self.settings.data_dir) else {
            return;
        };
        let outdated = term.outdated(&self.settings.data_dir);
        self.actors
            .spawn_blocking(move || outdated.iter().for_each(|path| stores::remove(path)));
        let term_dir = term.directory.clone();
        match stores::leftovers(&term_dir, &kept) {
            Ok(leftovers) => {
                let removal = self.removal(None);
                self.actors.spawn_blocking(move || {
                    for path in leftovers {
                        tracing::info!(folder = %path.display(), "removing a local store or journal whose GitBranch is gone");
                        if stores::is_journal(&term_dir, &path) {
                            removal.remove_journals(&[path]);
                        } else {
                            stores::remove(&path);
                        }
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot list the local stores of deleted GitBranches");
            }
        }
    }

    /// Returns the UIDs that have a running or scheduled writer.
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

/// Removes journals and reports the changes lost with them.
struct Removal {
    /// The journals' owner, if known.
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
        self.report_given_up(unsettled);
    }

    fn remove_external_journal(&self, journals: &ExternalJournals) {
        let Some((branch, uid)) = &self.branch else {
            return;
        };
        match journals.delete(uid) {
            Ok(unsettled) => self.report_given_up(unsettled),
            Err(error) => tracing::warn!(%branch, %error, "cannot remove an unused journal"),
        }
    }

    fn report_given_up(&self, unsettled: u64) {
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
                tracing::debug!(%error, "dropped an Event");
            }
        }
    }

    /// Reports the unsettled changes in a journal that is being removed, and returns their number.
    fn report_journal(&self, journal: &Path) -> u64 {
        let left = match FileStore::summary(journal) {
            Ok(left) => left,
            Err(error) => {
                tracing::warn!(journal = %journal.display(), %error, "removing a journal that cannot be read");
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
                "removing a journal with accepted changes that were not published; a resync restores their state without their authors"
            );
        }
        left.unsettled
    }
}
