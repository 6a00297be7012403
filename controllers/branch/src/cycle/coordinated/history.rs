//! Answers questions about what applied commits contain.

use std::sync::Arc;

use machine::applier::{HistoryAnswers, RangeQuery, RemovalQuery};
use machine::compare::{explains_removal, reduced_objects};
use manifests::plan::RenderedFolder;
use model::{FileTree, ResourceId};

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
                .insert(query.number, self.is_explained(query)?);
        }
        for query in queries.ranges {
            let reduced = self.reduced_objects(&query)?;
            answers.ranges.push((query, reduced));
        }
        for commit in queries.followed {
            let is_kept = self.is_on_branch(&commit)?;
            answers.followed.push((commit, is_kept));
        }
        self.outcome.history = answers;
        Ok(())
    }

    /// Returns whether applying one of the commits removes what the change removed.
    fn is_explained(&mut self, query: &RemovalQuery) -> Result<bool, CycleError> {
        let (target, delivery) = (&query.target, &query.delivery);
        let policy = self.git.policy(
            target,
            target.prune,
            &[Arc::clone(delivery.change.served())],
        );
        for commit in &query.commits {
            if self.read_at(commit, &policy, |folder| explains_removal(folder, delivery))?
                == Some(true)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the objects that the range removed, or removed fields from.
    fn reduced_objects(&mut self, query: &RangeQuery) -> Result<Vec<ResourceId>, CycleError> {
        let path = &query.target.folder;
        let policy = self.git.policy(&query.target, query.target.prune, &[]);
        let (Some(old), Some(new)) = (
            self.files_at(&query.from, path)?,
            self.files_at(&query.to, path)?,
        ) else {
            return Ok(Vec::new());
        };
        let GitContext {
            store,
            folders,
            earlier_folders,
            ..
        } = &mut *self.git;
        let contents = store.as_ref().ok_or_else(store_is_closed)?;
        let tree = |files| FileTree { files, contents };
        let mut compare = || {
            let old = RenderedFolder::read(earlier_folders.known(path), tree(&old), &policy)?;
            let new = RenderedFolder::read(folders.known(path), tree(&new), &policy)?;
            match (old, new) {
                (Some(mut old), Some(mut new)) => reduced_objects(&mut old, &mut new),
                _ => Ok(Vec::new()),
            }
        };
        compare().map_err(|error| from_read(&error))
    }
}
