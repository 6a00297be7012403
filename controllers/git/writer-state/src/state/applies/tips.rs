//! The tips that the branch has had, and the questions about its history that the next cycle answers.

use std::collections::VecDeque;

use model::{CommitId, Now};

use super::Applies;
use super::reasons::Reasons;
use crate::applier::HistoryQueries;
use crate::cycle::CycleOutcome;
use crate::state::Targets;

/// How many tips are remembered.
const MAX_TIPS: usize = 1024;

/// The tips that the branch had, numbered in order. A later tip contains an earlier one, short of a forced push.
#[derive(Debug, Clone, Default)]
pub(super) struct Tips {
    known: VecDeque<(u64, CommitId)>,
    pub(super) newest: u64,
    pub(super) newest_foreign: u64,
}

impl Tips {
    pub(super) fn position(&self, commit: &CommitId) -> Option<u64> {
        let found = self.known.iter().rfind(|(_, known)| known == commit);
        found.map(|(position, _)| *position)
    }

    /// Returns whether the commit is new as the tip.
    pub(super) fn push(&mut self, commit: &CommitId) -> bool {
        if self.known.back().is_some_and(|(_, tip)| tip == commit) {
            return false;
        }
        self.newest += 1;
        self.known.push_back((self.newest, commit.clone()));
        if self.known.len() > MAX_TIPS {
            self.known.pop_front();
        }
        true
    }
}

impl Applies {
    /// Notes where a cycle found or left the branch. Called before the rest of the outcome is taken.
    pub(in crate::state) fn note_tip(
        &mut self,
        now: Now,
        outcome: &CycleOutcome,
        known_parent: Option<&CommitId>,
    ) {
        if let Some(parent) = &outcome.parent {
            return self.note_proposed_tips(parent, known_parent, outcome);
        }
        let Some(tip) = outcome.base.as_ref().and_then(|base| base.commit.as_ref()) else {
            return;
        };
        let tips = &mut self.tips;
        let is_first = tips.known.is_empty();
        let pushed = outcome.published.as_ref().map(|published| &published.tip);
        let foreign = outcome
            .foreign
            .as_ref()
            .or((pushed != Some(tip)).then_some(tip));
        // A push of ours in the same cycle is before the other commit if it is not the tip.
        if let Some(pushed) = pushed.filter(|pushed| *pushed != tip) {
            tips.push(pushed);
        }
        let is_foreign = foreign.is_some_and(|foreign| tips.push(foreign)) && !is_first;
        if is_foreign {
            tips.newest_foreign = tips.newest;
        }
        tips.push(tip);
        for applier in self.all_mut() {
            if is_foreign {
                applier.due.add(Reasons::FOREIGN);
                if let Some(retry) = &mut applier.retry {
                    (retry.attempts, retry.at) = (0, 0);
                }
            }
            if pushed.is_some() {
                applier.behind_since.get_or_insert(now.monotonic);
            }
            applier.take_answers(&outcome.history);
            for followed in applier.followed.values_mut() {
                followed.is_doubted |= is_foreign && followed.is_open();
            }
        }
    }

    /// Returns the questions for the next cycle.
    pub(in crate::state) fn history_queries(&self, targets: &Targets) -> HistoryQueries {
        let mut queries = HistoryQueries::default();
        for applier in self.all() {
            for (key, observed) in applier
                .observed
                .iter()
                .filter(|(_, it)| !it.unchecked.is_empty())
            {
                let objects = observed.unchecked.keys().cloned().collect();
                queries
                    .documents
                    .extend(targets.config(key).map(|target| (target, objects)));
            }
            let removals = applier
                .parked
                .iter()
                .filter_map(|parked| parked.query(targets));
            queries.removals.extend(removals);

            let doubted = applier
                .followed
                .iter()
                .filter(|(_, followed)| followed.is_doubted);
            queries
                .followed
                .extend(doubted.map(|(commit, _)| commit.clone()));
        }
        queries
    }
}
