//! Wraps every reconcile: an object that must pause is not reconciled, and a panic becomes a failure.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use crds::decode::Lenient;
use crds::{
    ArgoCDClaim, ClusterWatchRule, FluxClaim, GitBranch, GitProvider, GitReceiver, GitTarget,
    KubeProvider, WatchRule,
};
use futures::FutureExt;
use k8s_openapi::NamespaceResourceScope;
use kube::{Api, Client, Resource};
use model::{ApplierKind, Millis};

use crate::context::{Context, Stores};
use crate::events::EventRecorder;
use crate::failure::Failure;
use crate::interruption::{Interruption, Object};
use crate::kind::{Kind, Name, Next};
use crate::object_key::NamespacedName;
use crate::routes::Wake;
use crate::status::{AFTER_OUTDATED, Outcome};
use crate::unreadable;

/// How often a paused object is checked. A correction wakes it at once.
const WHILE_PAUSED: Duration = Duration::from_secs(30);

/// Runs a future; `None` if it panicked.
pub(crate) async fn catch<T>(future: impl Future<Output = T>) -> Option<T> {
    AssertUnwindSafe(future).catch_unwind().await.ok()
}

/// Reports interruptions on the configuration objects of the control cluster.
#[derive(Clone)]
pub(crate) struct Guard {
    client: Client,
    stores: Stores,
    events: EventRecorder,
    now: Arc<dyn Fn() -> Millis + Send + Sync>,
}

/// A kind behind a [`Guard`].
pub(crate) struct Guarded<K, N> {
    kind: K,
    object: fn(N) -> Wake,
    guard: Guard,
}

impl<K: Kind<N>, N: Name> Kind<N> for Guarded<K, N> {
    const NAME: &'static str = K::NAME;
    type Memory = K::Memory;

    async fn reconcile(&self, name: &N, memory: &mut K::Memory) -> Result<Next, Failure> {
        let object = (self.object)(name.clone());
        let reconcile = async {
            unreadable::check(&self.guard.stores, &object)?;
            self.kind.reconcile(name, memory).await
        };
        match catch(reconcile).await {
            Some(Err(Failure::Unreadable(cause))) => {
                self.kind.pause(name, memory).await?;
                let outcome =
                    Box::pin(self.guard.report(object, Interruption::Pause(cause))).await?;
                Ok(Next::After(match outcome {
                    Outcome::Written | Outcome::Outdated => AFTER_OUTDATED,
                    Outcome::Unchanged => WHILE_PAUSED,
                }))
            }
            Some(result) => result,
            None => {
                tracing::error!(kind = K::NAME, %name, "a reconcile panicked");
                Box::pin(self.guard.report(object, Interruption::Panic)).await?;
                Err(Failure::Panicked)
            }
        }
    }
}

impl Guard {
    pub(crate) fn new(context: &Context) -> Self {
        let clock = Arc::clone(&context.clock);
        Self {
            client: context.client.clone(),
            stores: context.stores.clone(),
            events: context.event_recorder.clone(),
            now: Arc::new(move || clock.now().wall),
        }
    }

    /// Wraps a kind. `object` says which kind a name belongs to.
    pub(crate) fn wrap<K, N>(&self, kind: K, object: fn(N) -> Wake) -> Guarded<K, N> {
        Guarded {
            kind,
            object,
            guard: self.clone(),
        }
    }

    async fn report(&self, object: Wake, cause: Interruption) -> Result<Outcome, Failure> {
        match object {
            Wake::GitProvider(name) => self.namespaced::<GitProvider>(name, cause).await,
            Wake::GitReceiver(name) => self.namespaced::<GitReceiver>(name, cause).await,
            Wake::GitBranch(name) => self.namespaced::<GitBranch>(name, cause).await,
            Wake::KubeProvider(name) => self.namespaced::<KubeProvider>(name, cause).await,
            Wake::GitTarget(name) => self.namespaced::<GitTarget>(name, cause).await,
            Wake::WatchRule(name) => self.namespaced::<WatchRule>(name, cause).await,
            Wake::ClusterWatchRule(name) => {
                let api = Api::<Lenient<ClusterWatchRule>>::all(self.client.clone());
                cause
                    .report(&api, name.as_str(), Some(&self.events), (self.now)())
                    .await
            }
            Wake::ApplierClaim(key) => {
                let (namespace, name) = (key.namespace, key.name);
                let name = NamespacedName { namespace, name };
                match key.kind {
                    ApplierKind::Flux => self.namespaced::<FluxClaim>(name, cause).await,
                    ApplierKind::ArgoCd => self.namespaced::<ArgoCDClaim>(name, cause).await,
                }
            }
        }
    }

    async fn namespaced<K>(
        &self,
        name: NamespacedName,
        cause: Interruption,
    ) -> Result<Outcome, Failure>
    where
        K: Object + Resource<Scope = NamespaceResourceScope>,
    {
        let api = Api::<Lenient<K>>::namespaced(self.client.clone(), name.namespace.as_str());
        cause
            .report(&api, name.name.as_str(), Some(&self.events), (self.now)())
            .await
    }
}

#[cfg(test)]
mod tests {
    use anyhow::Result;
    use crds::CommitRequest;
    use kube::CustomResourceExt;
    use serde_json::{Value, json};
    use status_store::metrics::Registrar;
    use testkit::ControlPlane;

    use super::*;

    struct Panicking;

    impl Kind for Panicking {
        const NAME: &'static str = "Panicking";
        type Memory = String;

        async fn reconcile(&self, _: &NamespacedName, token: &mut String) -> Result<Next, Failure> {
            panic!("bad token {token}")
        }
    }

    #[test]
    fn a_panic_becomes_a_condition_without_its_message_and_never_reopens_a_request() -> Result<()> {
        let control_plane = ControlPlane::start()?;
        let admin = control_plane.as_admin()?;
        admin.apply_all(&[json!(KubeProvider::crd()), json!(CommitRequest::crd())])?;
        admin.wait_for_crds()?;
        let object = |kind: &str, name: &str, spec: Value| json!({"apiVersion": "configbutler.ai/v1alpha3", "kind": kind, "metadata": {"name": name}, "spec": spec});
        let request = |name| {
            object(
                "CommitRequest",
                name,
                json!({"gitTargetRef": {"name": "t"}}),
            )
        };
        let provider = |name| object("KubeProvider", name, json!({"inCluster": {}}));
        admin.apply_all(&[
            provider("new"),
            provider("ready"),
            request("new"),
            request("ready"),
        ])?;
        let met = |type_: &str| json!({"type": type_, "status": "True", "reason": "Succeeded", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"});
        let patch = json!({"status": {"conditions": [met("Ready"), met("Other")]}}).to_string();
        for name in ["kubeprovider/ready", "commitrequest/ready"] {
            admin.run(&[
                "patch",
                name,
                "--subresource=status",
                "--type=merge",
                "-p",
                &patch,
            ])?;
        }

        tls_provider::install();
        tokio::runtime::Runtime::new()?.block_on(async {
            let client = client::own_client(Some(control_plane.admin().path())).await?;
            let requests = Api::<Lenient<CommitRequest>>::namespaced(client.clone(), "default");
            let now = Arc::new(|| 1_800_000_000_000);
            let dropped = crate::metrics::DroppedEvents::register(&mut Registrar::new("test"))?;
            let ((events, _queue), (stores, _)) =
                (EventRecorder::new(dropped), crate::run::stores());
            let guard = Guard {
                client,
                stores,
                events,
                now,
            };
            let kind = guard.wrap(Panicking, Wake::KubeProvider);
            for name in ["new", "ready"] {
                let provider = NamespacedName::named("default", name).unwrap();
                let result = kind.reconcile(&provider, &mut "hunter2".to_owned()).await;
                assert!(matches!(result, Err(Failure::Panicked)));
                Interruption::Panic
                    .report(&requests, name, None, 1_800_000_000_000)
                    .await?;
            }
            anyhow::Ok(())
        })?;

        let format = "-o=jsonpath={range .status.conditions[*]}{.type}={.status}/{.reason} {end}";
        let retrying = "Reconciling=True/InternalError Stalled=False/InternalError";
        for (name, expected) in [
            (
                "kubeprovider/new",
                format!("Ready=False/InternalError {retrying}"),
            ),
            (
                "kubeprovider/ready",
                format!("Ready=False/InternalError Other=True/Succeeded {retrying}"),
            ),
            (
                "commitrequest/new",
                "Ready=Unknown/InternalError".to_owned(),
            ),
            (
                "commitrequest/ready",
                "Ready=True/Succeeded Other=True/Succeeded".to_owned(),
            ),
        ] {
            assert_eq!(admin.run(&["get", name, format])?.trim(), expected);
            assert!(!admin.run(&["get", name, "-o=json"])?.contains("hunter2"));
        }
        Ok(())
    }
}
