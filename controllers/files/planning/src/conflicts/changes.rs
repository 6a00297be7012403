//! The one walk of the history. Nothing is written to a folder that cannot be built, so the commits from its break to
//! its repair count as one.

use std::collections::BTreeMap;
use std::rc::Rc;

use model::CommitId;

use super::{Committer, Git, Rendering, Step};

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

/// Renders each commit once.
pub(super) struct Renderings<'g, G> {
    pub(super) git: &'g mut G,
    pub(super) tip: Rc<Rendering>,
    known: BTreeMap<CommitId, Option<Rc<Rendering>>>,
}

impl<'g, G: Git> Renderings<'g, G> {
    pub(super) fn new(git: &'g mut G, tip: Rendering) -> Self {
        Self {
            git,
            tip: Rc::new(tip),
            known: BTreeMap::new(),
        }
    }

    /// Returns the changes of some steps, newest first, up to the first one that `is_enough`.
    pub(super) fn changes(
        &mut self,
        steps: &[Step],
        mut is_enough: impl FnMut(&Change) -> bool,
    ) -> Result<Vec<Change>, G::Error> {
        let (mut changes, mut steps) = (Vec::<Change>::new(), steps.iter());
        while let Some(step) = steps.next() {
            let after = match &step.to {
                Some(commit) => self.at(Some(commit))?,
                None => None,
            };
            let repaired = || changes.last().and_then(|newer| newer.before.clone());
            let after = after.or_else(|| step.to.as_ref().and_then(|_| repaired()));

            let change = Change {
                before: self.before(step, &mut steps)?,
                after: after.unwrap_or_else(|| Rc::clone(&self.tip)),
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
    ) -> Result<Option<Rc<Rendering>>, G::Error> {
        let mut commit = step.from.clone();
        for _ in 0..MAX_BROKEN {
            let (None, Some(broken)) = (self.at(commit.as_ref())?, &commit) else {
                return self.at(commit.as_ref());
            };
            commit = match older.next() {
                Some(step) => step.from.clone(),
                None => match self.git.parent(broken)? {
                    Some(parent) => Some(parent),
                    None => break,
                },
            };
        }
        Ok(None)
    }

    fn at(&mut self, commit: Option<&CommitId>) -> Result<Option<Rc<Rendering>>, G::Error> {
        let Some(commit) = commit else {
            return Ok(Some(Rc::default()));
        };
        if !self.known.contains_key(commit) {
            let rendering = self.git.render(commit)?.map(Rc::new);
            self.known.insert(commit.clone(), rendering);
        }
        Ok(self.known[commit].clone())
    }
}
