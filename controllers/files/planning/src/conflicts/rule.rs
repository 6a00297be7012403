//! The table of `docs/reference/conflicts.md`, from its second row on. Excluded fields are gone from an edit by now.

use std::rc::Rc;

use model::edit::Old;
use model::fields::may_replace;
use model::{CommitId, Delay, Edit, FieldPath};

use super::changes::Change;
use super::in_git::{ChainInGit, Stop};
use super::{Committer, FieldDecision, History, Rendering, Resolution, Subject};

/// Decides each field of a change.
pub(super) fn resolve<H: History>(
    git: &mut ChainInGit<'_, '_, H>,
) -> Result<Resolution, Stop<H::Error>> {
    let (subject, tip) = (git.subject(), git.tip());
    // A creation, a deletion and an encrypted document are one field.
    let by_field = subject
        .edit
        .filter(|edit| !edit.is_whole() && !tip.is_opaque(edit));
    let whole = [FieldPath::default()];
    let fields = by_field.and_then(Edit::changed_fields).unwrap_or(&whole);

    let mut rule = Rule {
        subject,
        tip: Rc::clone(&tip),
        git,
    };
    let mut verdicts = Vec::new();
    for field in fields {
        verdicts.push((field.clone(), rule.decide(field)?));
    }

    let yields_to = rule.winning_commit(&verdicts)?;

    keep_together(&mut verdicts, &tip);
    Ok(Resolution::new(
        verdicts,
        yields_to,
        tip.document.as_deref(),
    ))
}

struct Rule<'g, 'r, 's, H> {
    subject: Subject<'s>,
    tip: Rc<Rendering>,
    git: &'g mut ChainInGit<'r, 's, H>,
}

impl<H: History> Rule<'_, '_, '_, H> {
    fn decide(&mut self, field: &FieldPath) -> Result<FieldDecision, Stop<H::Error>> {
        let verdict = self.compare(field)?;

        // The planner refuses such a field wherever it gets one, so this row matters only for the others.
        if verdict.keeps_git() {
            let refused = self.git.not_from_git()?;
            if field.parent().is_some() && refused.iter().any(|path| path.overlaps(field)) {
                return Ok(FieldDecision::NotFromGit);
            }
        }
        Ok(verdict)
    }

    fn compare(&mut self, field: &FieldPath) -> Result<FieldDecision, Stop<H::Error>> {
        let Subject { edit, timing, .. } = self.subject;
        let tip = Rc::clone(&self.tip);

        if tip.has_new(edit, field) {
            return Ok(FieldDecision::Unchanged(
                edit.and_then(|edit| tip.merged(edit, field)),
            ));
        }
        if edit.is_some_and(|edit| tip.has_last(edit, field)) {
            return Ok(FieldDecision::Superseded);
        }
        if self.applies_earlier_commit(field)? {
            return Ok(FieldDecision::EarlierCommit);
        }
        if timing.is_late() && self.is_reverted(field)? {
            return Ok(FieldDecision::Reverted);
        }

        if tip.has_old(edit, field) {
            return Ok(FieldDecision::Written(self.undone_commit(field)?));
        }
        if let Some(text) = edit.and_then(|edit| tip.merged(edit, field)) {
            return Ok(FieldDecision::Merged(text));
        }
        if self.follows_others(field)? {
            return Ok(FieldDecision::Written(self.unseen_commit(field)?));
        }
        if timing.is_late() || (self.subject.yields_to_commits && !self.is_as_at_base(field)?) {
            return Ok(FieldDecision::GitStays);
        }
        Ok(FieldDecision::Overwrites(self.overwritten_commit(field)?))
    }

    /// Returns whether others have taken their changes back. That stands for "the tip has old" if old is unknown.
    fn is_as_at_base(&mut self, field: &FieldPath) -> Result<bool, Stop<H::Error>> {
        let edit = self.subject.edit;
        if edit.is_some_and(|edit| edit.knows_old(field)) {
            return Ok(false);
        }
        let changes = self.changes_by_others(field)?;
        let at_base = changes.last().and_then(|first| first.before.as_ref());
        let at_tip = self.tip.content(edit, field);
        Ok(at_base.is_some_and(|base| base.content(edit, field) == at_tip))
    }

    /// Returns the commit that the report names: the last one of the first field that has yielded.
    fn winning_commit(
        &mut self,
        verdicts: &[(FieldPath, FieldDecision)],
    ) -> Result<Option<CommitId>, Stop<H::Error>> {
        let mut yielded = verdicts.iter().filter(|(_, verdict)| {
            matches!(verdict, FieldDecision::GitStays | FieldDecision::Reverted)
        });
        let Some((field, _)) = yielded.next().filter(|_| self.subject.yields_to_commits) else {
            return Ok(None);
        };
        let changes = self.changes_by_others(field)?;
        Ok(changes.into_iter().next().and_then(|last| last.commit))
    }

    /// Returns whether `kubectl apply` gave the field the value of an earlier commit, as a pipeline does.
    fn applies_earlier_commit(&mut self, field: &FieldPath) -> Result<bool, Stop<H::Error>> {
        let Some(edit) = self
            .subject
            .edit
            .filter(|_| self.subject.is_applied_by_hand)
        else {
            return Ok(false);
        };
        let applied = edit.applied_by_kubectl();
        if !applied.iter().any(|path| path.overlaps(field)) {
            return Ok(false);
        }

        // A watch sees one apply, which must be of the whole document. Later edits may hide that from a comparison.
        let changed = edit.changed_fields().unwrap_or_default().iter();
        let edited =
            Vec::from_iter(changed.filter(|path| !applied.iter().any(|own| own.overlaps(path))));
        let is_applied = |rendering: &Rendering| match edit.is_watched() {
            true if field.parent().is_some() => {
                rendering.is_live(&edited)
                    && applied
                        .iter()
                        .all(|path| rendering.has_new(Some(edit), path))
            }
            _ => rendering.has_new(Some(edit), field),
        };
        let has_version = |change: &Change| change.before.as_deref().is_some_and(is_applied);

        let steps = self.git.recent()?;
        let changes = self.git.changes(&steps, has_version)?;
        // Whoever deletes an object and applies it again wants it back.
        let is_absent = field.parent().is_none() && self.tip.document.is_none();
        let is_deleted_by_us = |change: &Change| {
            is_absent && change.made_by == Committer::Us && change.after.document.is_none()
        };
        Ok(changes
            .last()
            .is_some_and(|change| has_version(change) && !is_deleted_by_us(change)))
    }

    /// Returns whether somebody has taken the edit, or a line of it, out of Git again.
    fn is_reverted(&mut self, field: &FieldPath) -> Result<bool, Stop<H::Error>> {
        let Subject { edit, timing, .. } = self.subject;
        if timing.delay == Delay::Recovered && self.git.since_base()?.has_gap {
            return Ok(true);
        }

        let changes = self.changes_by_others(field)?;
        let removes_edit = |change: &&Change| {
            change.before.as_ref().is_some_and(|before| {
                let had_all = before.has_new(edit, field) && !change.after.has_new(edit, field);
                had_all || change.after.drops_new_line_of(before, field)
            })
        };
        match (changes.iter().find(removes_edit), changes.last()) {
            (Some(change), Some(first)) if std::ptr::eq(change, first) => {
                Ok(!self.is_rolled_back(&changes, field)?)
            }
            (found, _) => Ok(found.is_some()),
        }
    }

    /// Returns whether the edit came after the first of the changes since its base, because Git had its value all along.
    fn is_rolled_back(
        &mut self,
        changes: &[Change],
        field: &FieldPath,
    ) -> Result<bool, Stop<H::Error>> {
        let edit = self.subject.edit;
        let first = changes
            .last()
            .filter(|first| first.made_by == Committer::OtherFirst);
        let Some(first) = first.filter(|_| field.parent().is_some()) else {
            return Ok(false);
        };

        // A commit may be the release of a value that was tried and taken back.
        let is_release = |change: &Change| {
            change.after.has_old(edit, field)
                || edit.is_some_and(|edit| change.after.merged(edit, field).is_some())
        };
        if self.may_undo_edit(field) && changes.iter().any(is_release) {
            return Ok(false);
        }

        // If it returns to an earlier value, the cluster may never have left that, and the edit deployed the base by hand.
        let steps = self.git.recent()?;
        let own = steps.iter().position(|step| step.to == first.commit);
        let had_value = |change: &Change| {
            change.before.as_ref().is_some_and(|before| {
                before.has_old(edit, field)
                    || before.content(edit, field) == first.after.content(edit, field)
            })
        };
        let earlier = self.git.changes(&steps[own.unwrap_or(0)..], had_value)?;
        Ok(!earlier.last().is_some_and(had_value))
    }

    /// Returns whether another edit may have set the old value of a field. Its manager shows that only beside an applier, and not for a removal.
    fn may_undo_edit(&self, field: &FieldPath) -> bool {
        if self.git.follows_waiting_edit(field) {
            return true;
        }
        let has_applier = !self.subject.is_applied_by_hand;
        let edit = self
            .subject
            .edit
            .filter(|edit| has_applier && edit.is_watched());
        let mut old = edit.into_iter().flat_map(Edit::old_values);
        old.any(|old| old.field.overlaps(field) && matches!(old.old, Old::Value(_)))
    }

    /// Returns whether nobody else has changed the field since the base, or since the commit that gave its old value.
    fn follows_others(&mut self, field: &FieldPath) -> Result<bool, Stop<H::Error>> {
        Ok(match self.changes_by_others(field)?.first() {
            Some(last) => last.after.has_old(self.subject.edit, field),
            // Whatever is missing of the history, a creation replaces nothing.
            None => {
                let creates =
                    self.tip.document.is_none() && self.subject.edit.is_some_and(Edit::is_whole);
                creates || !self.git.since_base()?.has_gap
            }
        })
    }

    /// Returns the commit since the base that set what the tip has. With an unknown old value, it may have been applied.
    fn overwritten_commit(
        &mut self,
        field: &FieldPath,
    ) -> Result<Option<CommitId>, Stop<H::Error>> {
        let changes = self.changes_by_others(field)?;
        let knows_old = self.subject.edit.is_some_and(|edit| edit.knows_old(field));
        let last = changes
            .first()
            .filter(|last| knows_old && self.is_at_tip(last, field));
        Ok(last.and_then(|last| last.commit.clone()))
    }

    /// Returns an older commit of somebody else whose value the editor has not seen, because it is not applied.
    fn unseen_commit(&mut self, field: &FieldPath) -> Result<Option<CommitId>, Stop<H::Error>> {
        let Subject { edit, timing, .. } = self.subject;
        // A snapshot is compared with an applied commit.
        let Some(edit) = edit.filter(|edit| edit.is_watched() || !timing.is_late()) else {
            return Ok(None);
        };
        // Nothing shows whether an encrypted value that kubectl applied is that of an earlier commit.
        let may_be_earlier = !edit.is_watched()
            && edit.applied_by_kubectl().contains(field)
            && field.parent().is_none();
        if self.tip.document.is_none() || !(edit.knows_old(field) || may_be_earlier) {
            return Ok(None);
        }

        let is_from_old = |change: &Change| {
            change.before.as_ref().is_some_and(|before| {
                before.has_old(Some(edit), field) || (may_be_earlier && before.document.is_some())
            })
        };
        let is_enough = |change: &Change| {
            changes_field(change, Some(edit), field)
                && (change.made_by == Committer::Us || is_from_old(change))
        };
        let steps = self.git.recent()?;
        let mut changes = self.git.changes(&steps, is_enough)?;
        changes.retain(|change| changes_field(change, Some(edit), field));

        let is_unseen = |last: &&Change| {
            last.made_by != Committer::Us
                && self.is_at_tip(last, field)
                && changes.iter().any(is_from_old)
        };
        Ok(changes
            .first()
            .filter(is_unseen)
            .and_then(|last| last.commit.clone()))
    }

    /// Returns the commit that `kubectl apply` undoes beside other changes, as that of an old checkout does.
    fn undone_commit(&mut self, field: &FieldPath) -> Result<Option<CommitId>, Stop<H::Error>> {
        let edit = self.subject.edit;
        let applied = edit
            .filter(|edit| edit.is_watched())
            .map(Edit::applied_by_kubectl);
        if !applied.is_some_and(|applied| applied.len() > 1 && applied.contains(field)) {
            return Ok(None);
        }

        let had_value = |change: &Change| {
            change
                .before
                .as_ref()
                .is_some_and(|before| before.has_new(edit, field))
        };
        let steps = self.git.recent()?;
        let changes = self.git.changes(&steps, had_value)?;
        let last = changes
            .iter()
            .find(|change| changes_field(change, edit, field));
        Ok(last
            .filter(|_| changes.last().is_some_and(had_value))
            .and_then(|last| last.commit.clone()))
    }

    fn is_at_tip(&self, change: &Change, field: &FieldPath) -> bool {
        let edit = self.subject.edit;
        let tip = &self.tip;
        let has_lines =
            |before: &Rc<Rendering>| tip.has_lines_changed(before, &change.after, field);
        change.after.content(edit, field) == tip.content(edit, field)
            || change.before.as_ref().is_some_and(has_lines)
    }

    /// Returns how others have changed the field since the base, newest first.
    fn changes_by_others(&mut self, field: &FieldPath) -> Result<Vec<Change>, Stop<H::Error>> {
        let range = self.git.since_base()?;
        let mut changes = self.git.changes(&range.steps, |_| false)?;
        changes.retain(|change| changes_field(change, self.subject.edit, field));
        Ok(changes)
    }
}

fn changes_field(change: &Change, edit: Option<&Edit>, field: &FieldPath) -> bool {
    let before = change
        .before
        .as_ref()
        .map(|before| before.content(edit, field));
    before != Some(change.after.content(edit, field))
}

/// Leaves out a field that is invalid without one that Git keeps, as `valueFrom` is beside the `value` that it replaces.
fn keep_together(verdicts: &mut [(FieldPath, FieldDecision)], tip: &Rendering) {
    let Some(document) = &tip.document else {
        return;
    };
    let kept = Vec::from_iter(
        verdicts
            .iter()
            .filter(|(_, verdict)| verdict.keeps_git())
            .cloned(),
    );

    for (field, verdict) in verdicts
        .iter_mut()
        .filter(|(_, verdict)| verdict.is_written())
    {
        let depends = |(other, _): &&(FieldPath, FieldDecision)| {
            may_replace(document, &tip.new, field, other)
                || may_replace(document, &tip.new, other, field)
        };
        if let Some((_, cause)) = kept.iter().find(depends) {
            verdict.clone_from(cause);
        }
    }
}
