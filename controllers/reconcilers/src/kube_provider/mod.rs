//! KubeProvider: validates and authorizes the connection to a cluster.

pub(crate) mod admission_reviews;
mod apply;
mod audit_facts;
pub(crate) mod authors;
mod clients;
pub(crate) mod commit_requests;
mod decide;
mod kubeconfig;
mod observe;
pub(crate) mod route;
#[cfg(test)]
mod tests;
pub(crate) mod watches;

use std::sync::Arc;

use model::KubeProviderKey;

pub(crate) use self::clients::KubeClients;
use crate::context::Context;
use crate::failure::Failure;
use crate::kind::{Kind, Next};
use crate::object_key::NamespacedName;

/// Reconciles KubeProviders.
pub(crate) struct KubeProviders(pub(crate) Arc<Context>);

/// In-memory state kept between reconciles of one object.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// The connection that the supervisor was given.
    stamp: Option<String>,
}

impl Kind for KubeProviders {
    const NAME: &'static str = "KubeProvider";
    type Memory = Memory;

    async fn reconcile(
        &self,
        object_key: &NamespacedName,
        memory: &mut Memory,
    ) -> Result<Next, Failure> {
        let Some(object) = object_key.find(&self.0.stores.kube_providers) else {
            self.0
                .supervisor
                .drop_source(&KubeProviderKey::from(object_key))
                .await?;
            self.0.kube_clients.remove(object_key);
            commit_requests::stop(&self.0, object_key);
            return Ok(Next::Forget);
        };
        let mut observed = observe::observe(&self.0, object_key, object).await?;
        apply::prepare_client(&self.0, &mut observed, memory).await;
        let mut decision = decide::decide(&observed, &self.0.settings);
        commit_requests::reconcile(&self.0, &observed, &mut decision).await;
        apply::apply(&self.0, &observed, decision, memory).await
    }
}
