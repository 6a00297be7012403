//! Finds the commits that have written and ended an override.

use model::{CommitId, FileTree, FolderPath, RepoPath};
use planning::overrides::{Cause, Found};
use repository::CommitHeader;

use super::Index;
use crate::cycle::CycleError;
use crate::cycle::cycle_error::{from_read, from_store};
use crate::cycle::history::MAX_COMMITS;
use crate::cycle::order::Cycle;
use crate::message::TargetConfig;

/// Some overrides on their way back through the history.
struct Walk {
    commit: CommitId,
    open: Vec<Found>,
    /// Whether their states in that commit are unknown, so that it is asked although it has been handled.
    is_unknown: bool,
}

impl Cycle<'_> {
    /// Returns the commits after `since` that have ended some of the candidates, oldest first.
    ///
    /// Each commit is asked, because the revert of a cleanup leaves the same files as the commit before the cleanup. At a
    /// merge, an override is followed into the parent that already has it as it is now.
    pub(super) fn ended_since(
        &mut self,
        target: &TargetConfig,
        (since, tip): (&CommitId, &CommitId),
        candidates: Vec<Found>,
    ) -> Result<Vec<(CommitId, Vec<Found>)>, CycleError> {
        let mut ended = Vec::new();
        if candidates.is_empty() {
            return Ok(ended);
        }

        let range = self.history().commits_since(since)?;
        let mut walks = vec![Walk {
            commit: tip.clone(),
            open: candidates,
            is_unknown: false,
        }];
        for _ in 0..MAX_COMMITS {
            let Some(walk) = walks.pop() else {
                break;
            };
            if walk.is_unknown || range.contains(&walk.commit) {
                let commit = walk.commit.clone();
                let found = self.ask(target, walk, &mut walks)?;
                ended.extend((!found.is_empty()).then_some((commit, found)));
            }
        }
        ended.reverse();
        Ok(ended)
    }

    /// Returns the overrides that a commit has ended, and adds a walk for those that a parent has to answer for.
    fn ask(
        &mut self,
        target: &TargetConfig,
        mut walk: Walk,
        walks: &mut Vec<Walk>,
    ) -> Result<Vec<Found>, CycleError> {
        let Some((first, changed)) = self.step_back(&walk.commit)? else {
            return Ok(Vec::new());
        };
        if !walk
            .open
            .iter()
            .any(|it| changed.iter().any(|file| it.inputs.contains(file)))
        {
            walks.push(Walk {
                commit: first,
                ..walk
            });
            return Ok(Vec::new());
        }

        let store = self.git.opened_store()?;
        let mut parents = store
            .header(&walk.commit)
            .map_err(|error| from_store(&error))?
            .parents;
        parents.retain(|it| store.has(it).unwrap_or(false));
        let mut earlier = Vec::new();
        for parent in parents {
            earlier.push((self.overrides_in(target, &parent)?, parent));
        }
        for followed in [Cause::Unrelated, Cause::Repairs] {
            for (before, parent) in &earlier {
                let open =
                    Vec::from_iter(walk.open.extract_if(.., |it| it.cause(before) == followed));
                walks.extend((!open.is_empty()).then(|| Walk {
                    commit: parent.clone(),
                    open,
                    is_unknown: followed == Cause::Repairs,
                }));
            }
        }
        walk.open.retain(|it| {
            earlier
                .iter()
                .any(|(before, _)| it.cause(before) == Cause::Ended)
        });
        Ok(walk.open)
    }

    pub(super) fn overrides_in(
        &mut self,
        target: &TargetConfig,
        commit: &CommitId,
    ) -> Result<Vec<Found>, CycleError> {
        let found = self
            .git
            .at_site((target, Index::Earlier), commit, |site, survey| {
                survey.update(site)
            })?;
        Ok(found.unwrap_or_default())
    }

    /// Returns the commit before `end` that has given an override its record, if that is among the last ones.
    pub(super) fn fix_of(
        &mut self,
        found: &Found,
        end: &CommitId,
    ) -> Result<Option<CommitId>, CycleError> {
        let Some(file) = found.reports.first().map(|it| &it.file) else {
            return Ok(None);
        };
        let mut commit = end.clone();
        for _ in 0..MAX_COMMITS {
            let Some((parent, changed)) = self.step_back(&commit)? else {
                break;
            };
            let has_line = |text: String| text.contains(&found.line);
            if changed.contains(file) && !self.text_in(&parent, file)?.is_some_and(has_line) {
                return Ok(Some(commit).filter(|it| it != end));
            }
            commit = parent;
        }
        Ok(None)
    }

    /// Returns the first parent of a commit, and the files that differ from it.
    pub(super) fn step_back(
        &mut self,
        commit: &CommitId,
    ) -> Result<Option<(CommitId, Vec<RepoPath>)>, CycleError> {
        let Some(parent) = self.history().parent_of(commit)? else {
            return Ok(None);
        };
        let changed = self.git.opened_store()?.changed_paths(&parent, commit);
        Ok(Some((parent, changed.map_err(|error| from_store(&error))?)))
    }

    pub(super) fn header(&mut self, commit: &CommitId) -> Result<CommitHeader, CycleError> {
        let header = self.git.opened_store()?.header(commit);
        header.map_err(|error| from_store(&error))
    }

    pub(super) fn text_in(
        &mut self,
        commit: &CommitId,
        file: &RepoPath,
    ) -> Result<Option<String>, CycleError> {
        let store = self.git.opened_store()?;
        let snapshot = store.snapshot(commit, &FolderPath::root());
        let snapshot = snapshot.map_err(|error| from_store(&error))?;
        let tree = FileTree {
            files: &snapshot.files,
            contents: &*store,
        };
        tree.utf8_text(file).map_err(|error| from_read(&error))
    }
}
