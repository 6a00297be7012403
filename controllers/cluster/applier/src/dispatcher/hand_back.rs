//! Hands an applier back, once Git has the live edits and the applier's source has that commit.

use std::time::Duration;

use applier_api::client::ApiError;
use applier_api::{argocd, flux};
use model::{ApplierKind, CommitId};
use serde_json::Value;
use status_store::{ApplyPhase, BranchView};
use tokio::time::{Instant, timeout};

use super::attempt::describe;
use super::link::branch_view;
use super::{Dispatcher, FINAL_WRITE_TIMEOUT, Goal, RETRY_INTERVAL, Stage, Target, poll_interval};
use crate::status::ApplyStatus;

/// How long a target that is not mirrored gets to start, as after a restart of the process.
const START_TIMEOUT: Duration = Duration::from_secs(30);

impl Dispatcher {
    pub(super) async fn hand_back(&mut self) {
        self.withdraw_attempt("the claim hands its applier back")
            .await;
        self.progress.failure = None;
        self.set_stage(Stage::HandingBack).await;
        let since = Instant::now();
        while let Err(cause) = self.try_hand_back(since).await {
            self.progress.failure = Some(cause);
            self.pause(RETRY_INTERVAL).await;
        }
        self.clear_status();
        while let Err(error) = self.record.write().await {
            tracing::warn!(%error, "cannot write the status of an applier claim; retrying");
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Leaves the applier held: resuming it could revert edits that Git or its source does not have.
    pub(super) async fn abandon_hand_back(&mut self) {
        let cause = match self.record.status.in_flight() {
            Some(_) => "an operation did not complete".to_owned(),
            None => self.progress.failure.clone().unwrap_or_default(),
        };
        self.warn(
            "HandBackAbandoned",
            format!(
                "{} was not handed back within ten minutes and stays held; its annotation configbutler.ai/held-by \
                 has the command that resumes it. Cause: {cause}",
                self.applier
            ),
        );
        let abandoned = "the hand-back timed out during the apply";
        let _timed_out = timeout(FINAL_WRITE_TIMEOUT, self.interrupt(abandoned)).await;
        if let Some(link) = self.link.take() {
            link.close().await;
        }
        self.clear_status();
        let _timed_out = timeout(FINAL_WRITE_TIMEOUT, self.record.write_or_warn()).await;
    }

    /// Once the applier applies on its own, only the last operation remains true.
    fn clear_status(&mut self) {
        self.record.status = ApplyStatus {
            operation: self.record.status.operation.take(),
            ..ApplyStatus::default()
        };
    }

    async fn try_hand_back(&mut self, since: Instant) -> Result<(), String> {
        if self.read_if_held().await?.is_none() {
            return Ok(());
        }
        self.flush(since).await;
        let flushed_at = Instant::now();
        let object = loop {
            let Some(object) = self.read_if_held().await? else {
                return Ok(());
            };
            // A successor would deploy what the pause has held back.
            if self.is_paused()
                || self.goal()
                    != (Goal::HandBack {
                        has_successor: true,
                    })
            {
                break object;
            }
            self.progress.failure = Some("the next claim has not taken over yet".to_owned());
            self.set_stage(Stage::AwaitingSuccessor).await;
            self.pause(poll_interval(flushed_at)).await;
        };
        self.set_stage(Stage::HandingBack).await;
        // The emergency brake outlasts the claim.
        let is_paused = self.is_paused();
        if !is_paused && self.hold.release_resumes(&object) {
            self.update_source(&object).await?;
        }
        let (api, hold) = (self.api(), &self.hold);
        let restored = api.update(&self.applier, |object| match is_paused {
            true => hold.release_stopped(object),
            false => hold.release(object),
        });
        if let (_, true) = restored.await.map_err(describe)? {
            let state = match is_paused {
                true => "stays stopped, because the claim was paused",
                false => "was restored to its state before the claim",
            };
            let message = format!("{} {state}", self.applier);
            tracing::info!(claim = %hold.claim, "{message}");
            self.emit(None, false, "HandedBack", message);
        }
        Ok(())
    }

    /// Returns the applier, unless it is gone or does not name this claim.
    async fn read_if_held(&self) -> Result<Option<Value>, String> {
        match self.api().get(&self.applier).await {
            Ok(object) => Ok(Some(object).filter(|object| self.hold.is_named_on(object))),
            Err(ApiError::NotFound(_)) => Ok(None),
            Err(error) => Err(describe(error)),
        }
    }

    async fn flush(&mut self, since: Instant) {
        while let Some(cause) = self.unflushed(since) {
            self.progress.failure = Some(cause.to_owned());
            self.next_change(Duration::from_millis(250)).await;
        }
    }

    /// Returns why live edits may still be missing in Git.
    fn unflushed(&self, since: Instant) -> Option<&'static str> {
        let (directory, targets) = (self.host.directory(), self.targets());
        let mut mirrored = targets.iter().filter(|target| !target.is_suspended);
        let has_started = |target: &Target| {
            let source = directory.sources.get(&target.source);
            let source = source.map(|source| source.view.now());
            let branch = branch_view(&directory, target);
            let streams = source.as_ref().and_then(|all| all.targets.get(&target.key));
            let view = branch.as_ref().and_then(|all| all.targets.get(&target.key));
            let both = streams.zip(view);
            both.is_some_and(|(streams, view)| view.first_replay_published(streams.streams.keys()))
        };
        if since.elapsed() < START_TIMEOUT && !mirrored.all(has_started) {
            return Some("waiting for the first snapshots of the GitTargets");
        }
        let is_flushed = match self.view() {
            Some(view) => matches!(view.phase, ApplyPhase::Released { .. }),
            None => {
                let linked = self.link.as_ref().map(|link| link.view.now());
                let views = targets
                    .iter()
                    .filter_map(|one| branch_view(&directory, one));
                let mut views = views.chain(linked);
                views.all(|view| !self.has_pending(&view, &targets))
            }
        };
        (!is_flushed).then_some("live edits are not pushed yet; see the GitBranch's conditions")
    }

    /// The writes of a deleted target are still published, so all of the claim's namespace count.
    fn has_pending(&self, branch: &BranchView, targets: &[Target]) -> bool {
        let mut views = targets
            .iter()
            .filter_map(|one| branch.targets.get(&one.key));
        let mut writes = branch.pending.iter();
        views.any(|view| view.pending_objects > 0)
            || writes.any(|write| write.target.namespace == self.hold.claim.namespace)
    }

    /// Makes the applier see the tip, because applying an older commit would revert edits.
    async fn update_source(&mut self, object: &Value) -> Result<(), String> {
        if self.hold.applier.kind == ApplierKind::ArgoCd {
            let refreshed = self.refresh(argocd::refresh_patch(false), None).await;
            return refreshed.map(drop);
        }
        let Ok(reference) = flux::source_of(object) else {
            return Ok(());
        };
        let repository = match self.api().get(&reference).await {
            Err(ApiError::NotFound(_)) => return Ok(()),
            result => result.map_err(describe)?,
        };
        let tip = self.tip();
        let fetched = self.fetch(&reference, &repository, tip.as_ref(), None);
        fetched.await.map(drop)
    }

    fn tip(&self) -> Option<CommitId> {
        let branch = self.link.as_ref()?.view.now();
        branch.base.as_ref()?.commit.clone()
    }
}
