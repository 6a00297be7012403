//! `catchUp: AfterPush`: asks for an apply of a pushed save, and reports it as `Applied`.

use std::time::Duration;

use crds::CommitRequest;
use crds::conditions::Reason;
use kube::ResourceExt;
use model::{ClaimKey, CommitId, GitBranchKey, TargetKey};
use status_store::{ApplierView, BranchView, FollowedCommit, Reader};
use tokio::time::{Instant, sleep, timeout};
use writer::applier::ApplierReport;
use writer::{BranchHandle, BranchMessage};

use super::admission::{self, Admission};
use super::server::{RETRY_INTERVAL, Server, warn_retrying};
use super::status::{self, Applied};
use crate::context::git_branch_of;
use crate::failure::has_code;
use crate::object_key::NamespacedName;

/// How long a request follows its apply.
const APPLY_TIMEOUT: Duration = Duration::from_secs(600);
/// How often the GitTarget's reference to the claim is checked.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Server {
    /// Returns the claim that a target names and can use.
    pub(super) fn claim_named_by(&self, target: &TargetKey) -> Option<ClaimKey> {
        let target = NamespacedName::from(target).find(&self.context.stores.git_targets)?;
        self.context.stores.usable_claim(&target)
    }

    /// Returns the view of a target's branch writer.
    pub(super) fn branch_view(&self, target: &TargetKey) -> Option<Reader<BranchView>> {
        let target = NamespacedName::from(target).find(&self.context.stores.git_targets)?;
        let branch = GitBranchKey::from(&git_branch_of(&target)?);
        let directory = self.context.supervisor.directory().now();
        Some(directory.branches.get(&branch)?.view.clone())
    }

    /// Follows the apply until it is settled. If the process stops first, the next one reports it as lost.
    pub(super) async fn follow_apply(
        &self,
        request: &mut CommitRequest,
        (target, claim): (&TargetKey, &ClaimKey),
        commit: &CommitId,
        writer: &BranchHandle,
    ) {
        let follow = self.await_apply(request, (target, claim), commit, writer);
        let Some(settled) = self.stopping.run_until_cancelled(follow).await else {
            return;
        };
        let unfollow = ApplierReport::Unfollow(commit.clone());
        let _ended = writer
            .notify(BranchMessage::Applier(claim.clone(), unfollow))
            .await;
        while let Err(error) = self.write_applied(request, &settled).await {
            warn_retrying(request, &error);
            sleep(RETRY_INTERVAL).await;
        }
    }

    async fn await_apply(
        &self,
        request: &mut CommitRequest,
        (target, claim): (&TargetKey, &ClaimKey),
        commit: &CommitId,
        writer: &BranchHandle,
    ) -> Applied {
        let deadline = Instant::now() + APPLY_TIMEOUT;
        let mut reader = self.branch_view(target);
        let mut has_asked = false;
        loop {
            let view = reader.as_ref().map(|reader| reader.now());
            let applier = view.as_ref().and_then(|view| view.appliers.get(claim));
            let state = progress(claim, applier, commit);
            if !state.is_pending() {
                return state;
            }
            if self.claim_named_by(target).as_ref() != Some(claim) {
                let message = format!(
                    "the GitTarget does not name {claim} any more; the cluster already has what was saved"
                );
                return Applied::new(Reason::ApplierGone, message);
            }
            let Some(reader) = reader.as_mut().filter(|reader| reader.is_live()) else {
                // At shutdown the writer ends too, and the next process reports the loss.
                sleep(POLL_INTERVAL).await;
                return Applied::lost();
            };
            if Instant::now() >= deadline {
                let message = format!(
                    "the commit is pushed, and was not applied within ten minutes; see {claim}. Last state: {}",
                    state.message
                );
                return Applied::new(Reason::TimedOut, message);
            }
            if applier.is_some() && !has_asked {
                let follow = ApplierReport::Follow(commit.clone());
                let _ended = writer
                    .notify(BranchMessage::Applier(claim.clone(), follow))
                    .await;
            }
            has_asked = applier.is_some();
            if let Err(error) = self.write_applied(request, &state).await {
                warn_retrying(request, &error);
                sleep(RETRY_INTERVAL).await;
            }
            let _changed = timeout(POLL_INTERVAL, reader.changed()).await;
        }
    }

    /// Settles a request whose apply an earlier process was following. Returns when to check again, if ever.
    pub(super) async fn report_lost_apply(
        &self,
        request: &CommitRequest,
    ) -> kube::Result<Option<Duration>> {
        let admission = admission::admit(&self.context.stores, &self.cluster.origin, request);
        if !matches!(admission, Admission::NotOurs) {
            let mut request = request.clone();
            self.write_applied(&mut request, &Applied::lost()).await?;
        }
        Ok(None)
    }

    /// Writes the condition, unless the request is gone or the condition is settled.
    async fn write_applied(
        &self,
        request: &mut CommitRequest,
        applied: &Applied,
    ) -> kube::Result<()> {
        while status::awaits_apply(request) {
            let status = status::with_applied(request, applied, self.context.wall());
            if request.status.as_ref() == Some(&status) {
                break;
            }
            match self.write_status(request, status).await {
                Err(error) if has_code(&error, 404) || has_code(&error, 409) => {
                    let fresh = self.api(request).get_opt(&request.name_any()).await?;
                    match fresh.filter(|fresh| fresh.uid() == request.uid()) {
                        Some(fresh) if has_code(&error, 409) => *request = fresh,
                        _ => request.status = None,
                    }
                }
                result => return result,
            }
        }
        Ok(())
    }
}

/// Returns how far the apply of a commit is.
fn progress(claim: &ClaimKey, applier: Option<&ApplierView>, commit: &CommitId) -> Applied {
    let Some(applier) = applier else {
        let message = format!("waiting for {claim}; see ApplierClaimReady on the GitTarget");
        return Applied::new(Reason::Applying, message);
    };
    match (applier.followed.get(commit), &applier.held_by) {
        (Some(FollowedCommit::Applied { revision }), _) => Applied {
            revision: Some(revision.clone()),
            ..Applied::new(Reason::Applied, format!("the applier applied {revision}"))
        },
        (Some(FollowedCommit::Dropped), _) => Applied::new(
            Reason::CommitDropped,
            "the branch's history was rewritten without the commit",
        ),
        (Some(FollowedCommit::Retrying(cause)), _) => Applied::new(
            Reason::Retrying,
            format!("the apply failed and is retried: {cause}"),
        ),
        (_, Some(hold)) => Applied::new(Reason::Applying, format!("the apply waits: {hold}")),
        (_, None) => Applied::requested(),
    }
}

#[cfg(test)]
mod tests {
    use model::ApplierKind;

    use super::*;
    use crate::fixtures::object_key;

    #[test]
    fn only_an_apply_or_a_rewrite_of_the_branch_settles_a_save() {
        let at = object_key("team-a/apps");
        let claim = ClaimKey {
            kind: ApplierKind::Flux,
            namespace: at.namespace,
            name: at.name,
        };
        let commit = CommitId::new("a".repeat(40)).unwrap();
        assert!(progress(&claim, None, &commit).is_pending());
        let revision = "r".to_owned();
        for (followed, reason, is_pending) in [
            (FollowedCommit::Applying, Reason::Applying, true),
            (
                FollowedCommit::Retrying("why".to_owned()),
                Reason::Retrying,
                true,
            ),
            (FollowedCommit::Applied { revision }, Reason::Applied, false),
            (FollowedCommit::Dropped, Reason::CommitDropped, false),
        ] {
            let view = ApplierView {
                followed: [(commit.clone(), followed)].into(),
                ..ApplierView::default()
            };
            let state = progress(&claim, Some(&view), &commit);
            assert_eq!((state.reason, state.is_pending()), (reason, is_pending));
        }
    }
}
