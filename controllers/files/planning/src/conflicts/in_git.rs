//! Answers the rule's questions about Git, for a batch of changes.
//!
//! Reading a commit has a cost that grows with the changed files. So the rule stops at a commit that was not read yet,
//! and each round reads a commit once for all changes that wait for it.

use std::collections::BTreeMap;
use std::rc::Rc;

use model::{CommitId, FieldPath};

use super::{History, Range, Rendering, Resolution, Step, Subject, rule};

/// Decides each field of each change. A change comes with its object at the tip, which includes our unpushed commits. A
/// fresh edit of what the tip has reads no other commit.
///
/// # Errors
/// Fails if `history` does.
pub fn resolve<H: History>(
    changes: Vec<(Subject<'_>, Rendering)>,
    history: &mut H,
) -> Result<Vec<Resolution>, H::Error> {
    answer_all(changes, history, rule::resolve)
}

/// Returns the fields of each edit whose old values neither the tip nor a recent commit renders.
pub(crate) fn old_values_from_elsewhere<H: History>(
    changes: Vec<(Subject<'_>, Rendering)>,
    history: &mut H,
) -> Result<Vec<Vec<FieldPath>>, H::Error> {
    answer_all(changes, history, |git| {
        let edit = git.subject().edit;
        let old_values = edit.into_iter().flat_map(model::Edit::old_values);
        let mut fields = Vec::from_iter(old_values.map(|old| old.field.clone()));
        fields.retain(|field| !git.tip().has_old(edit, field));
        if fields.is_empty() {
            return Ok(fields);
        }

        let (recent, since_base) = (git.recent()?, git.since_base()?);
        let steps = recent.iter().chain(&since_base.steps);
        for commit in steps.filter_map(|step| step.from.as_ref()) {
            let rendering = git.at(commit)?;
            fields.retain(|field| !rendering.as_ref().is_some_and(|it| it.has_old(edit, field)));
            if fields.is_empty() {
                break;
            }
        }
        Ok(fields)
    })
}

/// Why a question has no answer yet.
pub(super) enum Stop<E> {
    NeedsCommit(CommitId),
    NeedsSources,
    Failed(E),
}

/// What has been read about one change.
struct Known<'s> {
    subject: Subject<'s>,
    tip: Rc<Rendering>,
    renderings: BTreeMap<CommitId, Option<Rc<Rendering>>>,
    since_base: Option<Rc<Range>>,
    recent: Option<Rc<[Step]>>,
    not_from_git: Option<Vec<FieldPath>>,
}

/// One changed object, as its chain renders it in each commit.
pub(super) struct ChainInGit<'r, 's, H> {
    history: &'r mut H,
    known: &'r mut Known<'s>,
}

impl<'s, H: History> ChainInGit<'_, 's, H> {
    pub(super) fn subject(&self) -> Subject<'s> {
        self.known.subject
    }

    pub(super) fn tip(&self) -> Rc<Rendering> {
        Rc::clone(&self.known.tip)
    }

    /// Returns `None` if the commit cannot be read or built.
    pub(super) fn at(&self, commit: &CommitId) -> Result<Option<Rc<Rendering>>, Stop<H::Error>> {
        let known = self.known.renderings.get(commit).cloned();
        known.ok_or_else(|| Stop::NeedsCommit(commit.clone()))
    }

    pub(super) fn since_base(&mut self) -> Result<Rc<Range>, Stop<H::Error>> {
        if let Some(range) = &self.known.since_base {
            return Ok(Rc::clone(range));
        }
        let range = self.history.since_base(self.known.subject);
        let range = Rc::new(range.map_err(Stop::Failed)?);
        Ok(Rc::clone(self.known.since_base.insert(range)))
    }

    pub(super) fn recent(&mut self) -> Result<Rc<[Step]>, Stop<H::Error>> {
        if let Some(steps) = &self.known.recent {
            return Ok(Rc::clone(steps));
        }
        let steps = self.history.recent(self.known.subject);
        let steps = Rc::from(steps.map_err(Stop::Failed)?);
        Ok(Rc::clone(self.known.recent.insert(steps)))
    }

    pub(super) fn parent(&mut self, commit: &CommitId) -> Result<Option<CommitId>, Stop<H::Error>> {
        self.history.parent(commit).map_err(Stop::Failed)
    }

    pub(super) fn follows_waiting_edit(&self, field: &FieldPath) -> bool {
        self.history
            .follows_waiting_edit(self.known.subject.id, field)
    }

    pub(super) fn not_from_git(&self) -> Result<&[FieldPath], Stop<H::Error>> {
        match self.known.subject.edit {
            Some(_) => self.known.not_from_git.as_deref().ok_or(Stop::NeedsSources),
            None => Ok(&[]),
        }
    }
}

/// Asks the question about each change, reads what it has stopped at, and asks again.
fn answer_all<H: History, T>(
    changes: Vec<(Subject<'_>, Rendering)>,
    history: &mut H,
    question: impl Fn(&mut ChainInGit<'_, '_, H>) -> Result<T, Stop<H::Error>>,
) -> Result<Vec<T>, H::Error> {
    let mut all = Vec::from_iter(changes.into_iter().map(|(subject, tip)| {
        let known = Known {
            subject,
            tip: Rc::new(tip),
            renderings: BTreeMap::new(),
            since_base: None,
            recent: None,
            not_from_git: None,
        };
        (known, None)
    }));

    while all.iter().any(|(_, answer)| answer.is_none()) {
        let (mut commits, mut unproven) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for (known, answer) in all.iter_mut().filter(|(_, answer)| answer.is_none()) {
            match question(&mut ChainInGit { history, known }) {
                Ok(found) => *answer = Some(found),
                Err(Stop::NeedsCommit(commit)) => commits.entry(commit).or_default().push(known),
                Err(Stop::NeedsSources) => unproven.push(known),
                Err(Stop::Failed(error)) => return Err(error),
            }
        }
        for (commit, waiting) in commits {
            read_commit(history, &commit, waiting)?;
        }
        if !unproven.is_empty() {
            read_sources(history, unproven)?;
        }
    }
    Ok(all.into_iter().filter_map(|(_, answer)| answer).collect())
}

fn read_commit<H: History>(
    history: &mut H,
    commit: &CommitId,
    waiting: Vec<&mut Known<'_>>,
) -> Result<(), H::Error> {
    let subjects = Vec::from_iter(waiting.iter().map(|known| known.subject));
    let mut renderings = history.render(commit, &subjects)?.into_iter();
    for known in waiting {
        let rendering = renderings.next().flatten().map(Rc::new);
        known.renderings.insert(commit.clone(), rendering);
    }
    Ok(())
}

fn read_sources<H: History>(history: &mut H, waiting: Vec<&mut Known<'_>>) -> Result<(), H::Error> {
    let edits = Vec::from_iter(waiting.iter().filter_map(|known| known.subject.edit));
    let mut fields = history.not_from_git(&edits)?.into_iter();
    for known in waiting {
        known.not_from_git = Some(fields.next().unwrap_or_default());
    }
    Ok(())
}
