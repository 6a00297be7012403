//! Answers questions about what applied commits contain.

use std::collections::BTreeSet;
use std::sync::Arc;

use manifests::Policy;
use manifests::plan::RenderedFolder;
use model::{CommitId, FileTree, ReadError, ResourceId};
use planning::compare::{explains_removal, range_explains, reduced_objects};
use writer_state::applier::{HistoryAnswers, RangeQuery, RemovalAnswer, RemovalQuery};

use crate::cycle::CycleError;
use crate::cycle::cycle_error::{from_read, store_is_closed};
use crate::cycle::git_context::GitContext;
use crate::cycle::order::Cycle;

impl Cycle<'_> {
    /// Answers all of the request's history queries, or none.
    pub(in crate::cycle) fn answer_queries(&mut self) -> Result<(), CycleError> {
        let queries = std::mem::take(&mut self.request.history);
        let mut answers = HistoryAnswers::default();
        for query in &queries.removals {
            answers
                .removals
                .insert(query.number, self.answer_removal(query)?);
        }
        for query in queries.ranges {
            let reduced = self.reduced_in_range(&query)?;
            answers.ranges.push((query, reduced));
        }
        for (target, objects) in queries.documents {
            let policy = self.git.policy(&target, target.prune, &[]);
            let mut missing = Vec::new();
            if let Some(tip) = self.tip() {
                self.read_at(&tip, &policy, |folder| {
                    missing.extend(objects.iter().filter(|id| !folder.contains(id)));
                    Ok(())
                })?;
            }
            let missing = BTreeSet::from_iter(missing);
            let found = objects
                .iter()
                .map(|id| (target.key.clone(), id.clone(), !missing.contains(id)));
            answers.documents.extend(found);
        }
        for commit in queries.followed {
            let is_kept = self.is_on_branch(&commit)?;
            answers.followed.push((commit, is_kept));
        }
        self.outcome.history = answers;
        Ok(())
    }

    fn answer_removal(&mut self, query: &RemovalQuery) -> Result<RemovalAnswer, CycleError> {
        let (target, delivery) = (&query.target, &query.delivery);
        let policy = self.git.policy(
            target,
            target.prune,
            &[Arc::clone(delivery.change.served())],
        );
        let explains = |cycle: &mut Self, commit: &CommitId| {
            let explains =
                cycle.read_at(commit, &policy, |folder| explains_removal(folder, delivery))?;
            Ok::<_, CycleError>(explains == Some(true))
        };
        let mut is_applied = false;
        for commit in &query.commits {
            is_applied = is_applied || explains(self, commit)?;
            for since in query.since.iter().filter(|since| *since != commit) {
                if !is_applied {
                    let between = self.commits_between(since, commit)?;
                    let range = [since].into_iter().chain(between.iter().rev());
                    let range: Result<Vec<_>, _> =
                        range.map(|commit| explains(self, commit)).collect();
                    is_applied = range_explains(delivery, range?);
                }
            }
        }
        if !is_applied && !query.commits.is_empty() {
            return Ok(RemovalAnswer::Unexplained);
        }
        let is_in_git = match self.tip() {
            Some(tip) => !explains(self, &tip)?,
            None => false,
        };
        Ok(match (is_in_git, is_applied) {
            (false, _) => RemovalAnswer::NotInGit,
            (true, true) => RemovalAnswer::Applied,
            (true, false) => RemovalAnswer::Unexplained,
        })
    }

    /// Returns the objects that the range removed, or removed fields from. That includes what we wrote within it.
    fn reduced_in_range(&mut self, query: &RangeQuery) -> Result<Vec<ResourceId>, CycleError> {
        let foreign = self
            .foreign_commits(query.to.clone(), Some(&query.from))?
            .unwrap_or_default();
        let parents = foreign.iter().filter_map(|(_, parent)| parent.as_ref());
        let ours = parents.filter(|parent| {
            **parent != query.from && foreign.iter().all(|(commit, _)| commit != *parent)
        });
        let policy = self.git.policy(&query.target, query.target.prune, &[]);
        let mut reduced = BTreeSet::new();
        for from in ours.chain([&query.from]) {
            reduced.extend(self.compare_at(&policy, from, &query.to, reduced_objects)?);
        }
        Ok(reduced.into_iter().collect())
    }

    /// Compares a folder in two commits. Returns the default if it cannot be read in both.
    pub(in crate::cycle) fn compare_at<T: Default>(
        &mut self,
        policy: &Policy,
        from: &CommitId,
        to: &CommitId,
        compare: impl FnOnce(&mut RenderedFolder<'_>, &mut RenderedFolder<'_>) -> Result<T, ReadError>,
    ) -> Result<T, CycleError> {
        let path = &policy.folder;
        let (Some(old), Some(new)) = (self.files_at(from, path)?, self.files_at(to, path)?) else {
            return Ok(T::default());
        };
        let GitContext {
            store,
            folders,
            earlier_folders,
            ..
        } = &mut *self.git;
        let contents = store.as_ref().ok_or_else(store_is_closed)?;
        let tree = |files| FileTree { files, contents };
        let read = || {
            let old = RenderedFolder::read(earlier_folders.known(path), tree(&old), policy)?;
            let new = RenderedFolder::read(folders.known(path), tree(&new), policy)?;
            match (old, new) {
                (Some(mut old), Some(mut new)) => compare(&mut old, &mut new),
                _ => Ok(T::default()),
            }
        };
        read().map_err(|error| from_read(&error))
    }
}
