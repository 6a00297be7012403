//! Derives the published branch view from the state machine's state alone.

use model::{Millis, Now, TargetKey};
use status_store::{
    BaseView, BranchView, FolderState, JournalState, PendingView, Publication, TargetView,
    WindowView,
};

use crate::state::{BranchState, Draft, DraftKind, OpenWindow, RetryClock, TargetState};

pub(crate) fn view(state: &BranchState) -> BranchView {
    let identity = state.identity();
    BranchView {
        key: identity.key.clone(),
        repository: identity.repository.clone(),
        branch: identity.branch.clone(),
        base: state.base().map(|base| BaseView {
            commit: base.commit.clone(),
            proved_at: base.proved_at.wall,
            proved_by: base.proved_by,
            parent: base.parent.clone(),
        }),
        foreign: state.foreign().cloned(),
        window: state.open_windows().first().map(|open| window(state, open)),
        pending: pending(state),
        queued: state
            .drafts()
            .iter()
            .map(|draft| unpublished_objects(draft))
            .sum::<usize>()
            + state.parked_changes(None)
            + state
                .open_windows()
                .iter()
                .skip(1)
                .map(OpenWindow::entries)
                .sum::<usize>(),
        buffered_bytes: state.buffered(),
        publication: publication(state),
        intake: state.intake(),
        drain: state.drain_state(),
        journal: JournalState::Off,
        pull_request: None,
        last_push: state.last_push().cloned(),
        appliers: state.applier_views(),
        processed: state
            .targets()
            .all()
            .map(|(key, target)| (key.clone(), target.mark.processed.clone()))
            .collect(),
        targets: state
            .targets()
            .all()
            .map(|(key, target)| (key.clone(), target_view(state, key, target)))
            .collect(),
    }
}

fn window(state: &BranchState, window: &OpenWindow) -> WindowView {
    WindowView {
        author: window.author().clone(),
        target: window.target().clone(),
        entries: window.entries(),
        opened_at: window.opened_at().wall,
        closes_at: wall_at(window.opened_at(), state.window_closes_at(window)),
    }
}

/// Converts a monotonic time to wall time, using a moment that is known on both clocks.
fn wall_at(known: Now, monotonic: Millis) -> Millis {
    known
        .wall
        .saturating_add(monotonic.saturating_sub(known.monotonic))
}

fn pending(state: &BranchState) -> Vec<PendingView> {
    let decided = state.pending().iter().map(|write| PendingView {
        target: write.target.key.clone(),
        objects: write.objects.len(),
        since: write.closed_at.wall,
    });
    let closed = state.drafts().iter().map(|draft| PendingView {
        target: draft.target_key().clone(),
        objects: unpublished_objects(draft),
        since: draft.closed_at.wall,
    });
    decided.chain(closed).chain(state.recovered()).collect()
}

fn publication(state: &BranchState) -> Publication {
    match (state.retry_clock(), state.waits_since()) {
        (Some(retry), _) => failing(retry),
        (None, Some(since)) => Publication::Waiting { since: since.wall },
        (None, None) => Publication::Healthy,
    }
}

fn failing(retry: &RetryClock) -> Publication {
    Publication::Failing {
        since: retry.since.wall,
        fault: retry.cycle_error,
        message: retry.message.clone(),
        attempts: retry.attempts,
        retry_at: retry.retry_at.wall,
    }
}

fn target_view(state: &BranchState, key: &TargetKey, target: &TargetState) -> TargetView {
    let in_window: usize = state
        .open_windows()
        .iter()
        .filter(|window| window.target() == key)
        .map(OpenWindow::entries)
        .sum();
    let closed: usize = state
        .drafts()
        .iter()
        .filter(|draft| draft.target_key() == key)
        .map(|draft| unpublished_objects(draft))
        .sum();
    let decided: usize = state
        .pending()
        .iter()
        .filter(|write| write.target.key == *key)
        .map(|write| write.objects.len())
        .sum();
    let recovered: usize = state
        .recovered()
        .filter(|pending| pending.target == *key)
        .map(|pending| pending.objects)
        .sum();
    let in_progress = state.parked_changes(Some(key)) + in_window + closed + decided;
    let folder: FolderState = target.folder.clone();
    TargetView {
        folder,
        layout: target.layout.clone(),
        broken: std::sync::Arc::clone(&target.broken),
        overrides: target.overrides.listed(),
        failing_appliers: std::sync::Arc::clone(&target.overrides.failing),
        stale_recipients: target.stale_recipients.clone(),
        unwritten: target.record.view(),
        waiting: state.waiting_cause(key).cloned(),
        uncompared: target.uncompared_view(),
        lost: target.lost.view(),
        undocumented: target.comparisons.undocumented.counts(),
        collections: target.collections.clone(),
        retention: target.retention(),
        last_commit: target.last_commit.clone(),
        pending_objects: in_progress + recovered + state.deferred_changes(key),
        is_publishing: in_progress > 0,
        resync_needed: state.due_snapshots(target),
        unpublished_deletions: state.unpublished.deletions(key),
        unpublished_edits: target
            .config
            .coordination
            .as_ref()
            .map(|_| state.unpublished_edits(target))
            .unwrap_or_default(),
        gaps: state.open_gaps(key, target),
        unobserved: target.unobserved.clone(),
        shared: state.shared_view(key),
        read_request: state.read_request(key),
    }
}

/// Counts the objects of a draft that are certainly not on the remote. A snapshot counts as zero, because its changes
/// are unknown until it is planned.
fn unpublished_objects(draft: &Draft) -> usize {
    match draft.kind {
        DraftKind::Window { .. } => draft.len(),
        DraftKind::Resync(_) => 0,
    }
}
