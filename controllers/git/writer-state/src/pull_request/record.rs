//! Keeps the record of a branch: whether it is ours, and what reviewers have overruled.

use model::{CommitId, PullRequestState};
use status_store::{BranchRecord, Overruled};

use super::{BranchUpdate, Commits, MergeBase, Reading, Situation, description};

/// How many decisions are kept. A snapshot may read two commits for each.
const MAX_OVERRULED: usize = 20;

/// Returns the record of a branch that was found at `tip`. If it did not grow from the recorded tip, only the host
/// knows whether it was rebased, or deleted and replaced by somebody's own.
///
/// # Errors
/// Fails if commits cannot be read.
pub fn follow_tip<C: Commits>(
    record: &BranchRecord,
    (tip, parent): (&CommitId, &CommitId),
    reading: &Reading,
    commits: &mut C,
) -> Result<BranchRecord, C::Error> {
    let mut record = record.clone();
    match record.tip.replace(tip.clone()) {
        None => record.is_created = false,
        Some(last) if last == *tip => {}
        Some(last) => {
            if record.is_created && !continues((tip, parent), &last, commits)? {
                (record.is_created, record.is_rewritten) = (false, true);
            }
            overrule(&mut record, &last, tip);
        }
    }
    let is_read = reading
        .refs
        .as_ref()
        .is_some_and(|it| it.exists && it.branch.tip == record.tip);
    if record.is_rewritten && is_read {
        let ours = reading
            .pull_request
            .as_ref()
            .filter(|it| description::is_ours(&it.description));
        record.is_rewritten = false;
        record.is_created = match ours.map(|it| &it.state) {
            None => false,
            Some(PullRequestState::Open) => true,
            Some(PullRequestState::Merged(head) | PullRequestState::Closed(head)) => {
                head == tip || commits.divergence(tip, parent)?.1.contains(head)
            }
        };
    }
    Ok(record)
}

/// Returns the record with the proposals that an update takes off the branch, although the parent may lack them.
pub fn before_update(situation: Situation<'_>, update: &BranchUpdate) -> BranchRecord {
    let (refs, mut record) = (situation.refs, situation.refs.branch.clone());
    let (proposed, decided) = match (update, &refs.branch.tip) {
        (BranchUpdate::Delete | BranchUpdate::Forget, Some(tip)) => (tip, &refs.parent),
        (BranchUpdate::Revert { head, base }, _) => (head, base),
        (
            BranchUpdate::Merge {
                base,
                theirs,
                follows: Some(_),
            },
            _,
        ) => {
            let (MergeBase::Commit(head) | MergeBase::Virtual { head, .. }) = base;
            (head, theirs)
        }
        _ => return record,
    };
    if situation.merged_head() != Some(proposed) {
        overrule(&mut record, proposed, decided);
    }
    record
}

fn overrule(record: &mut BranchRecord, proposed: &CommitId, decided: &CommitId) {
    if proposed != decided && record.overruled.iter().all(|it| it.proposed != *proposed) {
        let (proposed, decided) = (proposed.clone(), decided.clone());
        record.overruled.insert(0, Overruled { proposed, decided });
        record.overruled.truncate(MAX_OVERRULED);
    }
}

/// Whether `tip` was committed on top of `last`. A parent that merged `last` has it only through a second parent.
fn continues<C: Commits>(
    (tip, parent): (&CommitId, &CommitId),
    last: &CommitId,
    commits: &mut C,
) -> Result<bool, C::Error> {
    let (_, ahead) = commits.divergence(tip, parent)?;
    if !ahead.is_empty() || !commits.has(last)? {
        return Ok(ahead.contains(last));
    }
    let (later, mut at) = (commits.divergence(tip, last)?.1, Some(tip.clone()));
    while let Some(commit) = at.take_if(|it| later.contains(it)) {
        at = commits.first_parent(&commit)?;
    }
    Ok(at.as_ref() == Some(last))
}
