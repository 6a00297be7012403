//! The one walk of the history. Nothing is written to a folder that cannot be built, so the commits from its break to
//! its repair count as one.

use std::rc::Rc;

use model::CommitId;

use super::in_git::{ChainInGit, Stop};
use super::{Committer, History, Rendering, Step};

/// How many commits before a range are searched for one that can be built.
const MAX_BROKEN: usize = 1000;

/// The object before and after one step.
pub(super) struct Change {
    /// `None` if it is not known.
    pub(super) before: Option<Rc<Rendering>>,
    pub(super) after: Rc<Rendering>,
    /// `None` for the tip.
    pub(super) commit: Option<CommitId>,
    pub(super) made_by: Committer,
}

impl<H: History> ChainInGit<'_, '_, H> {
    /// Returns the changes of some steps, newest first, up to the first one that `is_enough`.
    pub(super) fn changes(
        &mut self,
        steps: &[Step],
        mut is_enough: impl FnMut(&Change) -> bool,
    ) -> Result<Vec<Change>, Stop<H::Error>> {
        let (mut changes, mut steps) = (Vec::<Change>::new(), steps.iter());
        while let Some(step) = steps.next() {
            let after = match &step.to {
                Some(commit) => self.at(commit)?,
                None => None,
            };
            let repaired = || changes.last().and_then(|newer| newer.before.clone());
            let after = after.or_else(|| step.to.as_ref().and_then(|_| repaired()));

            let change = Change {
                before: self.before(step, &mut steps)?,
                after: after.unwrap_or_else(|| self.tip()),
                commit: step.to.clone(),
                made_by: step.made_by,
            };
            let is_last = is_enough(&change);
            changes.push(change);
            if is_last {
                break;
            }
        }
        Ok(changes)
    }

    /// Returns the last state before a step that can be built, and uses up the `older` steps since.
    fn before(
        &mut self,
        step: &Step,
        older: &mut std::slice::Iter<'_, Step>,
    ) -> Result<Option<Rc<Rendering>>, Stop<H::Error>> {
        let mut commit = step.from.clone();
        for _ in 0..MAX_BROKEN {
            let (None, Some(broken)) = (self.state_at(commit.as_ref())?, &commit) else {
                return self.state_at(commit.as_ref());
            };
            commit = match older.next() {
                Some(step) => step.from.clone(),
                None => match self.parent(broken)? {
                    Some(parent) => Some(parent),
                    None => break,
                },
            };
        }
        Ok(None)
    }

    /// Nothing is before the first commit.
    fn state_at(&self, commit: Option<&CommitId>) -> Result<Option<Rc<Rendering>>, Stop<H::Error>> {
        commit.map_or_else(|| Ok(Some(Rc::default())), |commit| self.at(commit))
    }
}
