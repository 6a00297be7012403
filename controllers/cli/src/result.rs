//! Puts the result of an edit into words, for every command. Pure.

use crds::views::GitChange;
use crds::views::change::{EditResult, State, Status};
use model::{IssueKind, RefusalCode};

/// The idle timeout that `init` gives a commit window. An editor cannot read that of her target.
pub(crate) const WINDOW_SECONDS: i64 = 15;

/// Returns when the operator has received a change, in seconds since 1970.
pub(crate) fn received(change: &GitChange) -> i64 {
    let time = change.metadata.creation_timestamp.as_ref();
    time.map_or(0, |at| at.0.as_second())
}

/// Returns a key that sorts changes oldest first. Times are whole seconds.
pub(crate) fn sequence(change: &GitChange) -> (i64, Option<u64>) {
    (received(change), change.spec.resource_version.parse().ok())
}

/// What the status of a GitChange says about where the edit is.
pub(crate) trait Whereabouts {
    fn is(&self, result: EditResult) -> bool;
    fn is_deployed(&self) -> bool;
    fn is_lost(&self) -> bool;
    /// Returns whether Git does not have it, and is not going to get it.
    fn is_unwritten(&self) -> bool;
    /// Returns whether it does not last, although its author has not taken it back.
    fn is_loss(&self) -> bool;
    fn was_paused(&self) -> bool;
    /// Returns whether other values have taken its place, so that nothing is left to do about it.
    fn has_ended(&self) -> bool;
    /// Returns whether a commit of somebody else stays instead of the edit, or of a part of it.
    fn has_yielded(&self) -> bool;
    /// Unlike other waits, this one ends only when somebody acts.
    fn waits_for_failed_release(&self) -> bool;
    /// Returns how to take the edit out of Git, if its applier has failed on it and taken it out of the cluster.
    fn advice_after_rollback(&self) -> Option<String>;
    /// Returns whether its cause is still of interest. That of an edit that has yielded says what has replaced it.
    fn needs_explanation(&self) -> bool;
    /// Returns its cause and, unless that is outdated, its remedy.
    fn explanation(&self) -> Vec<String>;
    fn words(&self) -> String;
}

impl Whereabouts for Status {
    fn is(&self, result: EditResult) -> bool {
        self.result == Some(result)
    }

    fn is_deployed(&self) -> bool {
        self.deployed == Some(true)
    }

    fn is_lost(&self) -> bool {
        self.lost == Some(true)
    }

    fn is_unwritten(&self) -> bool {
        matches!(self.state, State::NotWritten | State::Withdrawn)
    }

    fn is_loss(&self) -> bool {
        let is_dropped = self.reverted == Some(true)
            && (self.state == State::Withdrawn || self.is(EditResult::NotDeployed));
        (self.is_lost() || self.has_yielded() || is_dropped) && !self.is(EditResult::Undone)
    }

    fn was_paused(&self) -> bool {
        self.reason.as_deref() == Some(RefusalCode::Paused.as_str())
    }

    fn has_ended(&self) -> bool {
        self.is(EditResult::Undone) || (self.is(EditResult::Replaced) && !self.is_lost())
    }

    fn has_yielded(&self) -> bool {
        let conflicts = [RefusalCode::DocumentChanged, RefusalCode::GitMayBeAhead];
        let reason = self.reason.as_deref();
        self.state == State::NotWritten
            && !self.is(EditResult::Undone)
            && conflicts.iter().any(|code| Some(code.as_str()) == reason)
    }

    fn waits_for_failed_release(&self) -> bool {
        self.state == State::Pending
            && self.issue.as_deref() == Some(IssueKind::HelmReleaseFailed.as_str())
    }

    fn advice_after_rollback(&self) -> Option<String> {
        let is_rolled_back = self.is(EditResult::NotDeployed) && self.reverted == Some(true);
        let commit = self.commit.as_ref().filter(|_| is_rolled_back)?;
        Some(format!(
            "its applier has failed on that commit and put the old value back, but not in Git; \
             if the edit is the cause, set a value that works, or run git revert {commit:.7} in a clone"
        ))
    }

    fn needs_explanation(&self) -> bool {
        !self.has_ended() || self.has_yielded()
    }

    fn explanation(&self) -> Vec<String> {
        // The remedy of a pause is to undo the edit.
        let is_outdated = self.was_paused() && self.reverted == Some(true);
        let remedy = self.remedy.iter().filter(|_| !is_outdated);
        self.message.iter().chain(remedy).cloned().collect()
    }

    fn words(&self) -> String {
        // An edit of an unwatched object counts as lost too, but may still be live.
        let is_lost = self.is_lost() && self.reason.as_deref() != Some("NotWatched");
        let in_cluster = match self.result {
            Some(EditResult::Undone) => "undone, ",
            Some(EditResult::Replaced) => "replaced, ",
            Some(EditResult::NotDeployed) => "not deployed, ",
            _ if self.reverted == Some(true) || is_lost => "reverted, ",
            _ => "",
        };

        let is_deployed = self.is_deployed() && in_cluster.is_empty();
        let commit = format!("{:.7}", self.commit.as_deref().unwrap_or_default());
        let in_git = match (self.state, &self.pull_request_url) {
            (State::Pending, _) if self.reason.is_some() => "waits".to_owned(),
            (State::Pending, _) => "waits for its push".to_owned(),
            (State::Pushed, None) if is_deployed => format!("deployed from {commit}"),
            (State::Pushed, Some(url)) if is_deployed => format!("deployed, merged: {url}"),
            (State::Pushed, Some(url)) => format!("merged: {url}"),
            (State::Pushed, None) => format!("committed as {commit}"),
            (State::Proposed, Some(url)) => format!("waits for review: {url}"),
            (State::Proposed, None) => format!("waits for review, as {commit}"),
            (State::Withdrawn, _) => "its pull request was not merged".to_owned(),
            (State::Unchanged, _) => "Git already had it".to_owned(),
            // Only the summary of several fields can have both.
            (State::NotWritten, _) if self.commit.is_some() => {
                format!("partly committed as {commit}")
            }
            (State::NotWritten, _) => "not committed".to_owned(),
        };
        format!("{in_cluster}{in_git}")
    }
}
