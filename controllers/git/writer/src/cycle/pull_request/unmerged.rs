//! Holds back a write to an object that the parent has changed and the branch has not merged.
//!
//! On the outdated document such an edit could change nothing and be lost, or create a second document.

use model::ResourceId;
use status_store::PublicationErrorKind;
use writer_state::compare::operation;
use writer_state::pull_request::Commits;

use super::Error;
use crate::cycle::CycleError;
use crate::cycle::order::Cycle;
use crate::message::TargetConfig;

/// How many of the branch's last commits may be the head of an unreported squash.
const MAX_COMPARED: usize = 50;

impl Cycle<'_> {
    /// Fails with [`PublicationErrorKind::ParentUnmerged`] if a write of these objects must wait.
    pub(in crate::cycle) fn check_parent_merged(
        &mut self,
        target: &TargetConfig,
        objects: impl FnOnce() -> Vec<ResourceId>,
    ) -> Result<(), CycleError> {
        match self.has_unmerged_change(target, objects) {
            Ok(false) | Err(Error::Permanent(_)) => Ok(()),
            Err(Error::Transient(error)) => Err(error),
            // Every target of the branch shows the message, so it names no object.
            Ok(true) => Err(CycleError {
                kind: PublicationErrorKind::ParentUnmerged,
                message: "an edited object has also changed on the parent, so that edit and later ones wait until the \
                          parent is merged into the branch; see the GitBranch's condition PullRequestReady"
                    .to_owned(),
                not_before: None,
                unanswered: None,
            }),
        }
    }

    fn has_unmerged_change(
        &mut self,
        target: &TargetConfig,
        objects: impl FnOnce() -> Vec<ResourceId>,
    ) -> Result<bool, Error> {
        let tip = self.git.base_commit.as_ref().and_then(|it| it.tip.clone());
        let (Some(tip), Some((_, parent))) = (tip, self.git.branch_cache.parent.clone()) else {
            return Ok(false);
        };
        self.fetch(&parent, Some(&tip))?;
        let (base, ahead) = self.divergence(&tip, &parent)?;
        let files = self.changed(&base, &parent)?;
        if !self.git.folders.known(&target.folder).reads_any(&files) {
            return Ok(false);
        }
        // Until the host answers, the parent's change may be our own, squashed.
        let is_unread = self.pull_request.is_unread;
        let own = ahead.iter().take(MAX_COMPARED).filter(|_| is_unread);
        let mut objects = objects();
        for commit in [&base].into_iter().chain(own) {
            if objects.is_empty() {
                break;
            }
            objects = self.compare_at(target, &parent, commit, |parent, other| {
                let mut differing = Vec::new();
                for id in objects {
                    differing.extend(operation(parent, other, &id)?.map(|_| id));
                }
                Ok(differing)
            })?;
        }
        Ok(!objects.is_empty())
    }
}
