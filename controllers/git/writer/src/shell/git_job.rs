//! Runs a cycle on a blocking thread, once it has the permits.

use std::time::Instant;

use tokio::sync::Semaphore;

use super::{BranchActor, JobResult};
use crate::cycle::CycleRequest;
use crate::message::Event;

/// Limits concurrent Git jobs across all branches. Each uses one of the runtime's 512 blocking threads and may wait for
/// a second one to write the journal or read a key, so the jobs must not use them all.
static GIT_JOBS: Semaphore = Semaphore::const_new(256);

impl BranchActor {
    pub(super) fn request_permit(&mut self) {
        let permit = self.host_limiter.clone().wait();
        self.permit_request = Some(Box::pin(async move {
            let permit = permit.await;
            // The semaphore is never closed; the job would also run without a permit.
            (permit, GIT_JOBS.acquire().await.ok())
        }));
    }

    pub(super) fn start(&mut self, request: CycleRequest) {
        let permits = self.permits.take();
        let git_context = self.git_context.take().or_else(|| (self.spare)());
        let (Some(mut git_context), Some((permit, thread))) = (git_context, permits) else {
            self.cannot_start = true;
            return;
        };
        if let Some(remote) = self.next_remote.take() {
            git_context.use_remote(remote);
        }
        if let Some(push_log) = self.journal_writer.push_log() {
            git_context.use_push_log(push_log);
        }
        let metrics = self.metrics.clone();
        let work = move || {
            // An abandoned job keeps running, and keeps its thread until it ends.
            let _held = thread;
            let started = Instant::now();
            let may_push =
                request.publish && !(request.drafts.is_empty() && request.pending.is_empty());
            let (drafts, pending) = (request.drafts.clone(), request.pending.clone());
            let saves = request.saves.iter();
            let with_message = saves.filter(|save| save.accepted.save.message.is_some());
            let has_save_message: Vec<_> = with_message.map(|save| save.write).collect();
            let outcome = git_context.run(request);
            metrics.note_cycle(&outcome, may_push, started.elapsed());
            for replay in &outcome.replayed {
                if let Some(before) = pending.iter().find(|write| write.id == replay.id) {
                    metrics.note_replay(before, replay);
                }
            }
            for decided in &outcome.drafts {
                if let Some(draft) = drafts.iter().find(|draft| draft.id == decided.id) {
                    metrics.note_draft(
                        draft,
                        &decided.result,
                        has_save_message.contains(&draft.id),
                    );
                }
            }
            (git_context, outcome)
        };
        let work = tokio::task::spawn_blocking(work);
        self.job = Some(Box::pin(permit.during(work)));
    }

    pub(super) fn finish_job(&mut self, outcome: JobResult) -> Event {
        self.job = None;
        match outcome {
            Ok((git_context, outcome)) => {
                self.git_context = Some(git_context);
                if let Some(cycle_error) = &outcome.cycle_error {
                    let branch = &self.state.identity().key;
                    tracing::warn!(%branch, kind = ?cycle_error.kind, "cannot publish: {}", cycle_error.message);
                    // The journal is now the only copy, and may have failed since its last flush.
                    self.journal_writer.start_flush();
                }
                Event::CycleDone(Box::new(outcome))
            }
            Err(_) => {
                tracing::error!(branch = %self.state.identity().key, "the Git job crashed");
                Event::CycleLost
            }
        }
    }
}
