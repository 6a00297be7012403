//! Checks the head that a host reports as merged against the parent.
//!
//! A host may count a commit that was pushed during the merge. Deleting the branch would then lose it.

use model::CommitId;

use super::life_cycle::{MAX_SEARCHED, overlaps, touched};
use super::{Commits, MergeBase, Trial};

/// How many commits may have been pushed during a merge.
const MAX_LATE: usize = 100;

/// Returns the last commit up to `reported` whose changes the parent received.
///
/// # Errors
/// Fails if the commits cannot be read.
pub fn verify<C: Commits>(
    reported: &CommitId,
    parent: &CommitId,
    commits: &mut C,
) -> Result<CommitId, C::Error> {
    let mut head = reported.clone();
    let (fork, ahead) = commits.divergence(reported, parent)?;
    let mut behind = Vec::new();
    if !commits.changed(&fork, reported)?.is_empty() {
        let files = touched(&ahead, commits)?;
        (_, behind) = commits.divergence(parent, reported)?;
        for commit in behind.iter().take(MAX_SEARCHED) {
            if !overlaps(&files, &commits.changed(reported, commit)?)
                && commits.divergence(commit, &fork)?.0 == fork
            {
                return Ok(head);
            }
        }
    }
    let mut at = reported.clone();
    for _ in 0..MAX_LATE {
        let Some(earlier) = commits.first_parent(&at)?.filter(|_| ahead.contains(&at)) else {
            break;
        };
        // The parent lacks changes that still apply to it.
        if commits.has(&earlier)?
            && commits.try_merge(&MergeBase::Commit(earlier.clone()), parent, &head)?
                == Trial::Clean
        {
            head = earlier.clone();
        }
        at = earlier;
    }
    // The parent may have received them beside other changes to the same files, and reverted them since.
    for commit in behind
        .iter()
        .take(MAX_SEARCHED)
        .filter(|_| head != *reported)
    {
        // Only a base on the branch shows a late commit that undoes an earlier one.
        let bases = [&fork].into_iter().chain(ahead.iter().take(MAX_LATE));
        if has_changes(commit, bases, reported, commits)?
            && commits.divergence(commit, &fork)?.0 == fork
        {
            return Ok(reported.clone());
        }
    }
    Ok(head)
}

/// Returns whether a commit has the changes from each of the bases to `head`.
pub(super) fn has_changes<'a, C: Commits>(
    commit: &CommitId,
    bases: impl Iterator<Item = &'a CommitId>,
    head: &CommitId,
    commits: &mut C,
) -> Result<bool, C::Error> {
    for base in bases {
        if commits.try_merge(&MergeBase::Commit(base.clone()), commit, head)? != Trial::Unchanged {
            return Ok(false);
        }
    }
    Ok(true)
}
