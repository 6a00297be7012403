//! The connection to the branch writer that decides when a claim's applier applies.

use std::sync::Arc;

use model::{ClaimKey, CommitId};
use status_store::{
    ApplierView, ApplyCounts, ApplyPhase, BranchView, Directory, Reader, StreamState,
};
use writer::applier::{ApplierReport, OperationFacts};
use writer::{BranchHandle, BranchMessage};

use super::interface::{Host, Target};

/// One running branch writer.
pub(super) struct Link {
    claim: ClaimKey,
    handle: BranchHandle,
    pub(super) view: Reader<BranchView>,
    pub(super) reported: Reported,
    /// The counts that the metrics include.
    pub(super) counted: ApplyCounts,
}

/// What the writer has been sent since it learnt of the claim.
#[derive(Debug, Default)]
pub(super) struct Reported {
    /// `InControl`, `NotInControl` or `Release`.
    pub(super) control: Option<ApplierReport>,
    /// Whether it knows of the operation in flight.
    pub(super) operation: bool,
    /// The last `Unresolved` of that operation.
    pub(super) unresolved: Option<ApplierReport>,
    /// The last attempt that was taken up.
    pub(super) attempt: Option<u64>,
    pub(super) read: u64,
    /// The digest of the last inputs that triggered an apply.
    pub(super) inputs: Option<String>,
    pub(super) fetched: Option<CommitId>,
    /// The end of the operation after which the interval last triggered an apply, in seconds.
    pub(super) interval_after: Option<i64>,
}

impl Link {
    /// Finds the writer of one of the targets, once it knows the claim.
    pub(super) async fn find(
        host: &dyn Host,
        claim: &ClaimKey,
        targets: &[Target],
    ) -> Option<Self> {
        let directory = host.directory();
        for target in targets {
            let Some(entry) = directory.branches.get(&target.branch) else {
                continue;
            };
            if !entry.view.is_live() || !entry.view.now().appliers.contains_key(claim) {
                continue;
            }
            if let Some(handle) = host.writer_of(&target.key).await {
                return Some(Self {
                    claim: claim.clone(),
                    handle,
                    view: entry.view.clone(),
                    reported: Reported::default(),
                    counted: ApplyCounts::default(),
                });
            }
        }
        None
    }

    /// Returns the claim's state; `None` if the writer does not know the claim any more.
    pub(super) fn applier(&self) -> Option<ApplierView> {
        self.view.now().appliers.get(&self.claim).cloned()
    }

    /// Returns whether the writer runs, and no target has moved the claim to another branch.
    pub(super) fn is_current(&self, targets: &[Target]) -> bool {
        let branch = self.view.now();
        self.view.is_live()
            && (targets.is_empty() || targets.iter().any(|target| target.branch == branch.key))
    }

    /// Leaves a writer, which may still run, with nothing to wait for.
    pub(super) async fn close(self) {
        if self
            .applier()
            .is_some_and(|view| matches!(view.phase, ApplyPhase::Applying { .. }))
        {
            self.send(ApplierReport::Completed {
                result: Err("the claim does not serve this branch any more".to_owned()),
                facts: OperationFacts::default(),
                fences: Vec::new(),
            })
            .await;
        }
        self.send(ApplierReport::NotInControl).await;
    }

    pub(super) async fn send(&self, report: ApplierReport) {
        let message = BranchMessage::Applier(self.claim.clone(), report);
        // The successor of a writer that has ended gets a new link, and everything is reported again.
        let _ended = self.handle.notify(message).await;
    }
}

/// Returns why an apply could overwrite live edits that no watch has delivered.
pub(super) fn watch_problem(directory: &Directory, targets: &[Target]) -> Option<String> {
    let mut mirrored = targets.iter().filter(|target| !target.is_suspended);
    mirrored.find_map(|target| {
        let key = &target.key;
        let source = directory.sources.get(&target.source);
        let source = source.map(|source| source.view.now());
        let streams = source.as_ref().and_then(|source| source.targets.get(key));
        let Some(streams) = streams.filter(|streams| !streams.streams.is_empty()) else {
            return Some(format!("GitTarget {key} watches nothing yet"));
        };
        let mut streams = streams.streams.iter();
        let (collection, _) = streams.find(|(_, stream)| stream.state != StreamState::Streaming)?;
        Some(format!(
            "the watch of GitTarget {key} on {collection} is not running yet"
        ))
    })
}

/// Returns the view of a target's branch writer.
pub(super) fn branch_view(directory: &Directory, target: &Target) -> Option<Arc<BranchView>> {
    Some(directory.branches.get(&target.branch)?.view.now())
}
