//! Decides the condition `Applied` of a claim that holds its applier. Pure.
//!
//! It is unknown while a commit is on its way, so that a healthy push never shows as false.

use crds::conditions::Reason;
use model::{CommitId, Millis};
use status_store::{ApplierView, ApplyReason, Publication, PublicationErrorKind};

/// How long an apply may be outstanding without a known cause.
const TIMEOUT: Millis = 300_000;

/// The condition `Applied`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// `None` is `Unknown`.
    pub status: Option<bool>,
    pub reason: Reason,
    pub message: String,
}

/// The state of a claim and its branch.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Situation<'a> {
    /// `None` while no branch writer knows the claim.
    pub(crate) view: Option<&'a ApplierView>,
    pub(crate) tip: Option<&'a CommitId>,
    pub(crate) publication: &'a Publication,
    pub(crate) is_paused: bool,
    /// What Flux says about a dependency, until an operation gets past it.
    pub(crate) dependency: Option<&'a str>,
    /// How long an apply has been due or running, or the branch writer missing.
    pub(crate) pending: Millis,
}

impl Applied {
    fn new(status: Option<bool>, reason: Reason, message: impl Into<String>) -> Self {
        Self {
            status,
            reason,
            message: message.into(),
        }
    }

    fn blocked(reason: Reason, message: impl Into<String>) -> Self {
        Self::new(Some(false), reason, message)
    }

    /// Waiting is no failure until it has lasted too long.
    fn waiting(is_overdue: bool, cause: &str) -> Self {
        match is_overdue {
            true => Self::blocked(
                Reason::TimedOut,
                format!("an apply has been due for more than five minutes: {cause}"),
            ),
            false => Self::new(None, Reason::Applying, cause),
        }
    }
}

impl Situation<'_> {
    pub(crate) fn condition(&self) -> Applied {
        let is_overdue = self.pending >= TIMEOUT;
        let Some(view) = self.view else {
            let cause = "the branch writer is not running; see the GitTarget's conditions";
            return Applied::waiting(is_overdue, cause);
        };
        let git_error = self.git_error();
        if let (Some(commit), Some((Reason::BranchUnreadable, error))) =
            (&view.unread_commit, git_error)
        {
            let message = format!(
                "the applier's source is at commit {}, and the operator cannot read the branch: {error}",
                commit.short()
            );
            return Applied::blocked(Reason::BranchUnreadable, message);
        }
        let is_behind = self.is_behind(view)
            || (view.unread_commit.is_some() && git_error.is_some())
            || view.failure.is_some();
        let failure = view.failure.as_ref().filter(|it| !it.is_other_commit);
        match (self.is_paused, self.dependency, failure) {
            (true, ..) if is_behind => {
                let message =
                    "the branch has changes to apply, and spec.paused is set; clear it to resume";
                return Applied::blocked(Reason::Paused, message);
            }
            (false, Some(dependency), _) => {
                let status = failure.map(|_| false);
                return Applied::new(status, Reason::DependencyNotReady, dependency);
            }
            (false, None, Some(failure)) => {
                let message = format!("the last apply failed and is retried: {}", failure.message);
                return Applied::blocked(Reason::ApplyFailed, message);
            }
            _ => {}
        }
        if !is_behind && (!is_overdue || self.is_paused) {
            let message = "the cluster has every commit that should be applied";
            return Applied::new(Some(true), Reason::Applied, message);
        }
        match (git_error, &view.phase) {
            (Some((reason, error)), _) if self.tip.is_none() => Applied::blocked(
                reason,
                format!("the operator cannot read the branch: {error}"),
            ),
            (
                Some((_, error)),
                status_store::ApplyPhase::Flushing | status_store::ApplyPhase::Idle,
            ) => {
                let message = format!(
                    "an apply waits for live edits that cannot be pushed; after two minutes other people's commits are \
                     applied without them: {error}"
                );
                Applied::blocked(Reason::PushFailing, message)
            }
            _ => {
                let failure = view.failure.as_ref().map(|failure| &failure.message);
                let cause = view.held_by.as_ref().or(failure).filter(|_| is_overdue);
                let cause = cause.map_or("the applier has not finished yet", String::as_str);
                Applied::waiting(is_overdue, cause)
            }
        }
    }

    /// Returns whether Git has something that the cluster may lack. Our own commits come from the cluster.
    fn is_behind(&self, view: &ApplierView) -> bool {
        let is_urgent = |reason: &ApplyReason| {
            matches!(reason, ApplyReason::ForeignCommit | ApplyReason::Repair)
        };
        let has_tip = [&view.base_commit, &view.applied]
            .iter()
            .any(|commit| commit.is_some() && commit.as_ref() == self.tip);
        view.due.iter().any(is_urgent) || (!view.due.is_empty() && !has_tip)
    }

    /// A lost race is no error: the host works.
    fn git_error(&self) -> Option<(Reason, &str)> {
        use PublicationErrorKind as Kind;
        let Publication::Failing { fault, message, .. } = self.publication else {
            return None;
        };
        let reason = match fault {
            Kind::Contended | Kind::NotLeader => return None,
            Kind::PushRefused | Kind::Signing => Reason::PushFailing,
            Kind::Unreachable | Kind::Credential | Kind::ParentMissing | Kind::Store => {
                Reason::BranchUnreadable
            }
        };
        Some((reason, message))
    }
}

#[cfg(test)]
mod tests {
    use status_store::ApplyFailure;

    use super::*;

    fn commit(digit: &str) -> CommitId {
        CommitId::new(digit.repeat(40)).unwrap()
    }

    fn due(reasons: &[ApplyReason]) -> ApplierView {
        ApplierView {
            due: reasons.to_vec(),
            base_commit: Some(commit("a")),
            ..ApplierView::default()
        }
    }

    fn failed(is_other_commit: bool) -> ApplierView {
        ApplierView {
            failure: Some(ApplyFailure {
                message: "words".to_owned(),
                since: 0,
                retry_at: 0,
                is_other_commit,
            }),
            ..due(&[ApplyReason::ForeignCommit])
        }
    }

    fn shown(
        view: &ApplierView,
        fault: Option<PublicationErrorKind>,
        change: fn(&mut Situation<'_>),
    ) -> (Option<bool>, Reason) {
        let publication = fault.map_or(Publication::Healthy, |fault| Publication::Failing {
            since: 0,
            fault,
            message: "words".to_owned(),
            attempts: 1,
            retry_at: 0,
        });
        let tip = commit("a");
        let mut situation = Situation {
            view: Some(view),
            tip: Some(&tip),
            publication: &publication,
            is_paused: false,
            dependency: None,
            pending: 0,
        };
        change(&mut situation);
        let applied = situation.condition();
        (applied.status, applied.reason)
    }

    #[test]
    fn applied_is_never_false_during_a_healthy_push() {
        let (applied, applying) = ((Some(true), Reason::Applied), (None, Reason::Applying));
        let pushed = due(&[ApplyReason::ForeignCommit]);
        assert_eq!(shown(&due(&[]), None, |_| {}), applied);
        assert_eq!(shown(&due(&[ApplyReason::CatchUp]), None, |_| {}), applied);
        assert_eq!(shown(&pushed, None, |_| {}), applying);
        assert_eq!(shown(&failed(true), None, |_| {}), applying);
        let lost_race = Some(PublicationErrorKind::Contended);
        assert_eq!(shown(&pushed, lost_race, |_| {}), applying);
        assert_eq!(
            shown(&pushed, None, |it| it.dependency = Some("words")),
            (None, Reason::DependencyNotReady)
        );
    }

    #[test]
    fn applied_is_false_with_the_cause_while_a_commit_is_held_back() {
        use PublicationErrorKind::{Credential, PushRefused};
        let pushed = due(&[ApplyReason::ForeignCommit]);
        let unread = ApplierView {
            unread_commit: Some(commit("b")),
            ..due(&[])
        };
        for (found, reason) in [
            (shown(&failed(false), None, |_| {}), Reason::ApplyFailed),
            (
                shown(&pushed, Some(PushRefused), |_| {}),
                Reason::PushFailing,
            ),
            (
                shown(&unread, Some(PushRefused), |_| {}),
                Reason::PushFailing,
            ),
            (
                shown(&unread, Some(Credential), |_| {}),
                Reason::BranchUnreadable,
            ),
            (
                shown(&pushed, None, |it| it.is_paused = true),
                Reason::Paused,
            ),
            (
                shown(&pushed, None, |it| it.pending = TIMEOUT),
                Reason::TimedOut,
            ),
            (
                shown(&pushed, None, |it| (it.view, it.pending) = (None, TIMEOUT)),
                Reason::TimedOut,
            ),
            (
                shown(&failed(false), None, |it| it.dependency = Some("words")),
                Reason::DependencyNotReady,
            ),
        ] {
            assert_eq!(found, (Some(false), reason));
        }
    }

    #[test]
    fn without_a_waiting_commit_a_pause_or_an_outage_holds_nothing_back() {
        let outage = Some(PublicationErrorKind::Unreachable);
        assert_eq!(shown(&due(&[]), outage, |_| {}).0, Some(true));
        let pause = |it: &mut Situation<'_>| (it.is_paused, it.pending) = (true, TIMEOUT);
        assert_eq!(
            shown(&due(&[ApplyReason::CatchUp]), None, pause).0,
            Some(true)
        );
    }
}
