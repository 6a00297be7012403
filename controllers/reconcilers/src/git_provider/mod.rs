//! GitProvider: checks that the repository is reachable with the credential.

mod apply;
mod decide;
mod observe;
pub(crate) mod watches;

use std::sync::Arc;

use crate::context::Context;
use crate::failure::Failure;
use crate::kind::{Kind, Next};
use crate::object_key::NamespacedName;
use crate::proof::Proof;
use crate::signing::KnownKey;

/// Reconciles GitProviders.
pub(crate) struct GitProviders(pub(crate) Arc<Context>);

/// In-memory state kept between reconciles of one object.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    proof: Option<Proof>,
    signing: Option<KnownKey>,
}

impl Kind for GitProviders {
    const NAME: &'static str = "GitProvider";
    type Memory = Memory;

    async fn reconcile(
        &self,
        object_key: &NamespacedName,
        memory: &mut Memory,
    ) -> Result<Next, Failure> {
        let Some(object) = object_key.find(&self.0.stores.git_providers) else {
            return Ok(Next::Forget);
        };
        let observed = observe::observe(&self.0, object_key, object, memory).await?;
        let decision = decide::decide(
            &observed,
            self.0.settings.steady,
            self.0.settings.converging,
        );
        apply::apply(&self.0, object_key, &observed, decision).await
    }
}
