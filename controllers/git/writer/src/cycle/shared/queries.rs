//! Answers questions about what applied commits contain.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::CommitId;
use planning::compare::{Explains, explains_removal, range_explains};
use writer_state::applier::{HistoryAnswers, HistoryQueries, RemovalAnswer, RemovalQuery};

use crate::cycle::history::History;
use crate::cycle::{Catalogs, CycleError, policy_of};

/// Answers the history queries of one cycle.
pub(in crate::cycle) struct Queries<'a> {
    history: History<'a>,
    catalogs: &'a dyn Catalogs,
}

impl<'a> Queries<'a> {
    pub(in crate::cycle) fn new(history: History<'a>, catalogs: &'a dyn Catalogs) -> Self {
        Self { history, catalogs }
    }

    /// Answers all of the queries, or none.
    pub(in crate::cycle) fn answer(
        mut self,
        queries: HistoryQueries,
    ) -> Result<HistoryAnswers, CycleError> {
        let mut answers = HistoryAnswers::default();
        for query in &queries.removals {
            answers
                .removals
                .insert(query.number, self.answer_removal(query)?);
        }
        for (target, objects) in queries.documents {
            let policy = policy_of(self.catalogs, &target, target.prune, &[]);
            let mut missing = Vec::new();
            if let Some(tip) = self.history.tip() {
                self.history.read_at(&tip, &policy, |folder| {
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
            let is_kept = self.history.is_on_branch(&commit)?;
            answers.followed.push((commit, is_kept));
        }
        Ok(answers)
    }

    fn answer_removal(&mut self, query: &RemovalQuery) -> Result<RemovalAnswer, CycleError> {
        let (target, delivery) = (&query.target, &query.delivery);
        let policy = policy_of(
            self.catalogs,
            target,
            target.prune,
            &[Arc::clone(delivery.change.served())],
        );
        let read = |this: &mut Self, commit: &CommitId| {
            let found = this
                .history
                .read_at(commit, &policy, |folder| explains_removal(folder, delivery));
            found.map(|explains| explains.unwrap_or(Explains::No))
        };

        let mut applied = Explains::No;
        for commit in &query.commits {
            if applied < Explains::Probably {
                applied = applied.max(read(self, commit)?);
            }
            for since in query.since.iter().filter(|since| *since != commit) {
                if applied < Explains::Probably {
                    let between = self.history.commits_between(since, commit)?;
                    let range = [since].into_iter().chain(between.iter().rev());
                    let range: Result<Vec<_>, _> = range.map(|commit| read(self, commit)).collect();
                    applied = applied.max(range_explains(delivery.change.operation(), &range?));
                }
            }
        }

        let answer = match applied {
            Explains::Yes | Explains::Probably => RemovalAnswer::Applied,
            Explains::Unknown if !query.has_trusted_author => RemovalAnswer::UnreadBuild,
            _ if query.commits.is_empty() || query.is_withheld => RemovalAnswer::Unexplained,
            _ => return Ok(RemovalAnswer::Unexplained),
        };
        let is_in_git = match self.history.tip() {
            Some(tip) => read(self, &tip)? != Explains::Yes,
            None => false,
        };
        Ok(if is_in_git {
            answer
        } else {
            RemovalAnswer::NotInGit
        })
    }
}
