//! GitBranch: claims a branch of a repository, verifies the credential, and runs the branch writer.

mod apply;
mod decide;
mod eligibility;
pub(crate) mod hosts;
mod observe;
pub(crate) mod pull_request;
pub(crate) mod push_notice;
mod remote_status;
mod resume;
mod rotation;
#[cfg(test)]
mod tests;
pub(crate) mod watches;

use std::sync::Arc;
use std::time::Duration;

use model::{GitBranchKey, Millis, Uid};
use policy::ClaimState;

use crate::claims::ClaimRequest;
use crate::context::Context;
use crate::failure::Failure;
use crate::kind::{Kind, Next};
use crate::object_key::{self, NamespacedName};
use crate::proof::Proof;
use crate::unreadable;

/// Reconciles GitBranches.
pub(crate) struct GitBranches(pub(crate) Arc<Context>);

/// In-memory state kept between reconciles of one object.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    proof: Option<Proof>,
    /// When `status.remote` was last written, in wall time.
    remote_written_at: Option<Millis>,
    /// The UID of the object that this state belongs to.
    uid: Option<Uid>,
    /// Whether this process has checked if its predecessor held the branch.
    is_resumed: bool,
    /// Whether a writer was asked for.
    kept: bool,
    /// Whether that writer was last allowed only for previews.
    is_read_only: bool,
    /// Whether an earlier reconcile stopped the writer, so the directory has had time to reflect it.
    retired: bool,
}

impl Kind for GitBranches {
    const NAME: &'static str = "GitBranch";
    type Memory = Memory;

    async fn reconcile(
        &self,
        object_key: &NamespacedName,
        memory: &mut Memory,
    ) -> Result<Next, Failure> {
        let key = GitBranchKey::from(object_key);
        let Some(object) = object_key.find(&self.0.stores.git_branches) else {
            return self.vanished(&key, memory).await;
        };
        if object_key::is_leaving(object.as_ref()) {
            // Before any request, because the mirrored objects may be deleted next.
            self.0.supervisor.stop_watches(&key).await?;
        }
        memory.uid = object_key::uid(object.as_ref());
        let mut observed = observe::objects(&self.0, object_key, object);
        // The stores may have changed since the guard read them.
        unreadable::branch(&self.0.stores, object_key)?;
        let eligibility = eligibility::eligibility(&observed);
        if !memory.is_resumed {
            let has_started = resume::resume(&self.0, &mut observed, &eligibility, memory).await?;
            memory.is_resumed = true;
            if has_started {
                // The push session check may be slow, so the other GitBranches start their writers first.
                return Ok(Next::After(Duration::ZERO));
            }
        }
        observed.proof = observe::proof(&self.0, &observed, &eligibility, memory).await?;
        observed.is_read_only = observe::is_read_only(&self.0, &observed, memory);
        if let Some(proof) = &observed.proof {
            memory.is_read_only =
                observed.is_read_only || (memory.is_read_only && proof.result.is_err());
        }
        let mut held_before = self.0.registry.ask(ClaimRequest::Show(key.clone())).await?;
        if memory.is_read_only && observed.proof.is_some() && held_before == ClaimState::Holds {
            // That was no claim of the branch, which needs a push session.
            held_before = ClaimState::Absent;
        }
        let question = eligibility::question(&observed, &eligibility, &held_before);
        observed.claim = match question {
            Some(question) => self.0.registry.ask(question).await?,
            None => held_before,
        };
        observed.journal_key = observe::journal_key(&self.0, &observed.claim).await?;
        if observed.claim == ClaimState::Holds {
            observed.host = hosts::of(&self.0, &observed).await;
        }
        observe::writer(&self.0, &mut observed, memory);
        let mut decision = decide::decide(&observed, &eligibility, &self.0.settings);
        push_notice::publish(
            &self.0,
            &key,
            observed.object.status.as_ref(),
            &mut decision,
        );
        apply::apply(&self.0, &observed, &eligibility, decision, memory).await
    }

    /// A running writer publishes what it has accepted. After a restart there is none, but the branch stays claimed.
    async fn pause(&self, object_key: &NamespacedName, memory: &mut Memory) -> Result<(), Failure> {
        let Some(object) = object_key
            .find(&self.0.stores.git_branches)
            .filter(|_| !memory.is_resumed)
        else {
            return Ok(());
        };
        memory.uid = object_key::uid(object.as_ref());
        if let Some(candidate) =
            resume::recorded_claim(&observe::objects(&self.0, object_key, object))
        {
            self.0.registry.ask(ClaimRequest::Offer(candidate)).await?;
        }
        Ok(())
    }
}

impl GitBranches {
    /// Releases the branch cleanly even if the object was deleted without its finalizer.
    async fn vanished(&self, key: &GitBranchKey, memory: &mut Memory) -> Result<Next, Failure> {
        let state = self
            .0
            .registry
            .ask(ClaimRequest::Withdraw(key.clone()))
            .await?;
        if state != ClaimState::GivesUp {
            if let Some(uid) = &memory.uid {
                self.0.supervisor.forget_branch(key, uid).await?;
            }
            self.0.push_notices.forget(key);
            return Ok(Next::Forget);
        }
        apply::drain(&self.0, key, memory).await?;
        Ok(Next::After(apply::WHILE_DRAINING))
    }
}
