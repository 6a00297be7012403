//! Turns a panic in a reconcile into a condition on its object and a retry.
//!
//! The panic's message is dropped, because it may quote a secret. The process's panic hook logs the location.

use std::fmt::Debug;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use crds::conditions::{ConditionType, Reason};
use crds::{
    ArgoCDClaim, ClusterWatchRule, CommitRequest, FluxClaim, GitBranch, GitProvider, GitReceiver,
    GitTarget, KubeProvider, WatchRule,
};
use futures::FutureExt;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{Api, Client, Resource};
use model::{ApplierKind, Millis};
use policy::ConditionStatus::{self, False, True, Unknown};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::context::Context;
use crate::convert::conditions;
use crate::failure::Failure;
use crate::kind::{Kind, Name, Next};
use crate::object_key::NamespacedName;
use crate::routes::Wake;
use crate::status;

const MESSAGE: &str = "internal error in the operator, which is retrying; please report it with the \"panicked at\" \
                       line of its log";

/// The conditions to set, given the current ones.
type Changes = fn(&[Condition]) -> &'static [(ConditionType, ConditionStatus)];

/// Runs a future; `None` if it panicked.
pub(crate) async fn catch<T>(future: impl Future<Output = T>) -> Option<T> {
    AssertUnwindSafe(future).catch_unwind().await.ok()
}

/// Reports panics on the configuration objects of the control cluster.
#[derive(Clone)]
pub(crate) struct PanicReporter {
    client: Client,
    now: Arc<dyn Fn() -> Millis + Send + Sync>,
}

/// A kind whose panics are reported, and are then failures like any other.
pub(crate) struct Guarded<K, N> {
    kind: K,
    object: fn(N) -> Wake,
    reporter: PanicReporter,
}

impl<K: Kind<N>, N: Name> Kind<N> for Guarded<K, N> {
    const NAME: &'static str = K::NAME;
    type Memory = K::Memory;

    async fn reconcile(&self, name: &N, memory: &mut K::Memory) -> Result<Next, Failure> {
        if let Some(result) = catch(self.kind.reconcile(name, memory)).await {
            return result;
        }
        Box::pin(self.reporter.report((self.object)(name.clone()))).await;
        Err(Failure::Panicked)
    }
}

impl PanicReporter {
    pub(crate) fn new(context: &Context) -> Self {
        let clock = Arc::clone(&context.clock);
        Self {
            client: context.client.clone(),
            now: Arc::new(move || clock.now().wall),
        }
    }

    /// Wraps a kind. `object` says which kind a name belongs to.
    pub(crate) fn guard<K, N>(&self, kind: K, object: fn(N) -> Wake) -> Guarded<K, N> {
        Guarded {
            kind,
            object,
            reporter: self.clone(),
        }
    }

    async fn report(&self, object: Wake) {
        match object {
            Wake::GitProvider(name) => self.namespaced::<GitProvider>(name).await,
            Wake::GitReceiver(name) => self.namespaced::<GitReceiver>(name).await,
            Wake::GitBranch(name) => self.namespaced::<GitBranch>(name).await,
            Wake::KubeProvider(name) => self.namespaced::<KubeProvider>(name).await,
            Wake::GitTarget(name) => self.namespaced::<GitTarget>(name).await,
            Wake::WatchRule(name) => self.namespaced::<WatchRule>(name).await,
            Wake::ClusterWatchRule(name) => {
                let api = Api::<ClusterWatchRule>::all(self.client.clone());
                report(&api, name.as_str(), retrying, (self.now)()).await;
            }
            Wake::ApplierClaim(key) => {
                let (namespace, name) = (key.namespace, key.name);
                let name = NamespacedName { namespace, name };
                match key.kind {
                    ApplierKind::Flux => self.namespaced::<FluxClaim>(name).await,
                    ApplierKind::ArgoCd => self.namespaced::<ArgoCDClaim>(name).await,
                }
            }
        }
    }

    async fn namespaced<K>(&self, name: NamespacedName)
    where
        K: Object + Resource<Scope = NamespaceResourceScope>,
    {
        let api = Api::<K>::namespaced(self.client.clone(), name.namespace.as_str());
        report(&api, name.name.as_str(), retrying, (self.now)()).await;
    }
}

fn retrying(_: &[Condition]) -> &'static [(ConditionType, ConditionStatus)] {
    use ConditionType::{Ready, Reconciling, Stalled};
    &[(Ready, False), (Reconciling, True), (Stalled, False)]
}

/// Reports a panic in the task of a CommitRequest. Its outcome and its phase stay, because they decide whether it
/// commits again.
pub(crate) async fn report_on_request(api: &Api<CommitRequest>, name: &str, now: Millis) {
    let unless_finished: Changes = |published| match conditions::ready(published) {
        Some(ready) if ready.status != Unknown.as_str() => &[],
        _ => &[(ConditionType::Ready, Unknown)],
    };
    report(api, name, unless_finished, now).await;
}

trait Object: Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned {}
impl<K: Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned> Object for K {}

/// A failure or a conflict needs no retry: the next attempt reports its own panic.
async fn report<K: Object>(api: &Api<K>, name: &str, changes: Changes, now: Millis) {
    let (kind, url) = (K::kind(&()), api.resource_url());
    tracing::error!(%kind, url, name, "a reconcile panicked");
    if let Err(error) = write(api, name, changes, now).await {
        tracing::warn!(%kind, url, name, %error, "cannot report a panic in the status");
    }
}

async fn write<K: Object>(
    api: &Api<K>,
    name: &str,
    changes: Changes,
    now: Millis,
) -> Result<(), Failure> {
    // Not from the store, which lacks what the reconcile wrote before it panicked.
    let object = api.get_opt(name).await;
    let Some(object) = object.map_err(Failure::api("a request for the object"))? else {
        return Ok(());
    };
    let published = serde_json::to_value(&object)?["status"]["conditions"].take();
    let before = serde_json::from_value::<Option<Vec<Condition>>>(published)?.unwrap_or_default();
    let mut after = before.clone();
    for &(type_, status) in changes(&before) {
        let row = (type_, status, Reason::InternalError, MESSAGE);
        let condition = conditions::single(row, &before, object.meta().generation, now);
        match after.iter_mut().find(|old| old.type_ == condition.type_) {
            Some(old) => *old = condition,
            None => after.push(condition),
        }
    }
    let [before, after] = [before, after].map(|conditions| json!({"conditions": conditions}));
    status::write(api, &object, &before, &after).await.map(drop)
}

#[cfg(test)]
mod tests {
    use anyhow::Result;
    use kube::CustomResourceExt;
    use serde_json::Value;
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
        admin.run(&["wait", "--for=condition=Established", "crds", "--all"])?;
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

        let _installed = rustls::crypto::ring::default_provider().install_default();
        tokio::runtime::Runtime::new()?.block_on(async {
            let client = client::own_client(Some(control_plane.admin().path())).await?;
            let requests = Api::namespaced(client.clone(), "default");
            let now = Arc::new(|| 1_800_000_000_000);
            let kind = PanicReporter { client, now }.guard(Panicking, Wake::KubeProvider);
            for name in ["new", "ready"] {
                let provider = NamespacedName::named("default", name).unwrap();
                let result = kind.reconcile(&provider, &mut "hunter2".to_owned()).await;
                assert!(matches!(result, Err(Failure::Panicked)));
                report_on_request(&requests, name, 1_800_000_000_000).await;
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
