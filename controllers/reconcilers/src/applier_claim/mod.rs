//! FluxClaim and ArgoCDClaim: decides whether a claim holds its applier, and reports it.
//!
//! The reconciler only reads the applier. Holding it, applying and handing it back are the work of the claim's
//! [`applier::Dispatcher`], which runs while the claim has its finalizer; [`dispatchers`] supervises those.

mod apply;
mod claim;
mod decide;
pub(crate) mod dispatchers;
mod observe;
#[cfg(test)]
mod tests;
pub(crate) mod watches;

use std::sync::Arc;

use crds::flux_claim::OtherApplier;
use model::{ClaimKey, Millis};

pub(crate) use self::claim::{Claim, claim_of};
pub(crate) use self::observe::admit;
use crate::context::Context;
use crate::failure::Failure;
use crate::kind::{Kind, Next};
use crate::unreadable;

/// The message of `ClaimWithPullRequest`, on the claim and on the target.
pub(crate) const WITH_PULL_REQUEST: &str = "a claim cannot be combined with spec.pullRequest of the GitBranch; remove \
                                            that, or spec.applierClaimRef of the GitTarget";

/// Reconciles the claims of both kinds.
pub(crate) struct ApplierClaims(pub(crate) Arc<Context>);

/// In-memory state kept between reconciles of one object.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// The other appliers of the GitRepository, and when they were listed.
    other_appliers: Option<(Vec<OtherApplier>, Millis)>,
}

impl Kind<ClaimKey> for ApplierClaims {
    const NAME: &'static str = "applier claim";
    type Memory = Memory;

    async fn reconcile(&self, key: &ClaimKey, memory: &mut Memory) -> Result<Next, Failure> {
        let Some(claim) = Claim::find(&self.0.stores, key) else {
            self.0.dispatchers.stop(key);
            return Ok(Next::Forget);
        };
        let observed = observe::observe(&self.0, claim, memory).await;
        // The stores may have changed since the guard read them.
        unreadable::claim(&self.0.stores, key)?;
        let decision = decide::decide(&observed);
        apply::apply(&self.0, &observed, decision).await
    }

    async fn pause(&self, key: &ClaimKey, _: &mut Memory) -> Result<(), Failure> {
        self.0.dispatchers.pause(key);
        Ok(())
    }
}
