//! Keeps the registration true while the process serves, and removes it when the last replica stops.

use std::time::{Duration, Instant};

use futures::TryStreamExt;
use k8s_openapi::api::rbac::v1::ClusterRole;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, WatchEvent, WatchParams};
use kube::{Api, ResourceExt};
use tokio::sync::mpsc::Sender;
use tokio_util::sync::CancellationToken;

use crate::availability::{Availability, Step, Tracker, why_unavailable};
use crate::keep_certificate::{CertificateKeeper, CertificateReader};
use crate::registration::{RegistrationMode, RegistrationPlan, Repair};
use crate::replicas::{self, Replicas};

/// The pause after a failure, and between looks for an object that somebody else must create.
const RETRY: Duration = Duration::from_secs(2);
/// One watch lasts this many seconds; at its end the object is read again.
const WATCH_SECONDS: u32 = 290;
/// The pause between two looks while the object goes.
const REMOVAL_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The shortest time between two repairs, because replicas with different settings undo each other's.
const REPAIR_INTERVAL: Duration = Duration::from_secs(1);
/// How long the withdrawal of an unreachable registration may take.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(10);

/// How often a replica of an earlier release is probed. One that is killed leaves its entry behind.
const EARLIER_REPLICA_INTERVAL: Duration = Duration::from_secs(5);

/// Keeps one `APIService`.
pub struct RegistrationKeeper {
    api: Api<APIService>,
    plan: RegistrationPlan,
    field_manager: &'static str,
    /// How long the APIService may be unavailable, and who is notified of changes.
    availability: Option<(Duration, Sender<Availability>)>,
    replicas: Option<Replicas>,
    certificates: Option<CertificateKeeper>,
}

/// The state of the registration after this process has left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// It is gone.
    Removed,
    /// It stays, for another replica or because the chart owns it.
    Kept,
}

/// What [`RegistrationKeeper::run`] remembers between rounds.
#[derive(Default)]
struct History {
    tracker: Option<Tracker>,
    repaired_at: Option<Instant>,
    has_pruned: bool,
}

/// The registration could not be removed, and a server that is gone while it is still registered
/// holds up the deletion of every namespace of the cluster.
#[derive(Debug, thiserror::Error)]
pub enum RemovalError {
    /// The cluster refused.
    #[error("cannot remove APIService {name}; remove it by hand: kubectl delete apiservice {name}")]
    Refused {
        /// The object.
        name: String,
        /// The API server's error.
        #[source]
        source: kube::Error,
    },
    /// It was still there at the end of the time given.
    #[error("APIService {name} still exists; remove it by hand: kubectl delete apiservice {name}")]
    TooSlow {
        /// The object.
        name: String,
    },
}

impl RegistrationKeeper {
    /// Returns a keeper that applies as this field manager.
    pub fn new(client: kube::Client, plan: RegistrationPlan, field_manager: &'static str) -> Self {
        Self {
            api: Api::all(client),
            plan,
            field_manager,
            availability: None,
            replicas: None,
            certificates: None,
        }
    }

    /// Also follows the `Available` condition, and withdraws a registration of our own that stays unavailable.
    #[must_use]
    pub fn checking_availability(
        mut self,
        timeout: Duration,
        changes: Sender<Availability>,
    ) -> Self {
        self.availability = Some((timeout, changes));
        self
    }

    /// Lists this process on a registration of our own, so that other replicas leave it in place when they stop.
    #[must_use]
    pub fn among(mut self, replicas: Replicas) -> Self {
        self.replicas = (self.plan.mode == RegistrationMode::SelfManaged).then_some(replicas);
        self
    }

    /// Reads the certificate again before each repair, because another replica may have written a newer CA bundle.
    #[must_use]
    pub fn refreshing(mut self, certificates: CertificateKeeper) -> Self {
        self.certificates = Some(certificates);
        self
    }

    /// Keeps the registration true until cancelled. Start it when the server is ready to be called,
    /// not before: an object that leads nowhere spoils discovery for the whole cluster.
    pub async fn run(&self, mut certificate: CertificateReader, cancel: CancellationToken) {
        let availability = self.availability.as_ref();
        let mut history = History {
            tracker: availability.map(|(timeout, _)| Tracker::new(*timeout)),
            ..History::default()
        };
        while !cancel.is_cancelled() {
            let reconcile_once = self.reconcile_once(&mut certificate, &mut history);
            if let Some(Err(error)) = cancel.run_until_cancelled(reconcile_once).await {
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    apiservice = self.plan.api.object_name(),
                    "cannot reconcile the APIService, trying again"
                );
                let _elapsed = cancel.run_until_cancelled(tokio::time::sleep(RETRY)).await;
            }
        }
    }

    /// Removes the object unless another replica is ready. This process must fail its own readiness probe by now, so
    /// that two replicas which stop together do not rely on each other.
    pub async fn leave(&self, within: Duration) -> Result<Departure, RemovalError> {
        let deadline = Instant::now() + within;
        let handed_over = tokio::time::timeout(within * 2 / 3, self.hand_over());
        if self.plan.mode != RegistrationMode::SelfManaged || handed_over.await == Ok(true) {
            return Ok(Departure::Kept);
        }
        self.remove(deadline.saturating_duration_since(Instant::now()))
            .await?;
        Ok(Departure::Removed)
    }

    /// Returns the other replicas that are ready; `None` if none can be expected, as during an uninstallation.
    pub async fn ready_replicas(&self) -> Option<Vec<std::net::SocketAddr>> {
        let is_listing = self.plan.mode == RegistrationMode::SelfManaged;
        let replicas = self.replicas.as_ref().filter(|_| is_listing)?;
        let seen = self.api.get(&self.plan.api.object_name()).await.ok()?;
        // The successor may be of an earlier release, which has to be known before the last write of the protections.
        let ([ready, _], _) =
            tokio::join!(replicas.probe_others(&seen), replicas.check_earlier(&seen));
        Some(ready)
    }

    /// Returns whether another replica is ready, and if so takes this one off the list.
    async fn hand_over(&self) -> bool {
        let Some(replicas) = &self.replicas else {
            return false;
        };
        let Ok(seen) = self.api.get(&self.plan.api.object_name()).await else {
            return false;
        };
        let [ready, _] = replicas.probe_others(&seen).await;
        if ready.is_empty() {
            return false;
        }
        tracing::info!(?ready, "leaving the APIService to the other replicas");
        if let Err(error) = self.merge(&replicas::patch(&[], &[replicas.own])).await {
            tracing::debug!(%error, "cannot remove this replica from the APIService");
        }
        true
    }

    /// Adds this process to the replicas, and returns the updated object.
    async fn join(
        &self,
        mut current: APIService,
        history: &mut History,
    ) -> kube::Result<APIService> {
        let Some(replicas) = &self.replicas else {
            return Ok(current);
        };
        if !replicas.is_listed(&current) {
            current = self.merge(&replicas::patch(&[replicas.own], &[])).await?;
        }
        // Only once: replicas that cannot reach each other would never stop.
        if !std::mem::replace(&mut history.has_pruned, true) {
            let [_, gone] = replicas.probe_others(&current).await;
            if !gone.is_empty() {
                current = self.merge(&replicas::patch(&[], &gone)).await?;
            }
        }
        Ok(current)
    }

    async fn merge(&self, patch: &serde_json::Value) -> kube::Result<APIService> {
        let params = PatchParams {
            field_manager: Some(self.field_manager.into()),
            ..PatchParams::default()
        };
        let name = self.plan.api.object_name();
        self.api.patch(&name, &params, &Patch::Merge(patch)).await
    }

    /// Returns whether the Secret has another certificate than the reader has seen.
    async fn is_outdated(&self, certificate: &CertificateReader) -> bool {
        if let Some(certificates) = &self.certificates {
            // The certificate's own loop reports a failure.
            certificates.poll().await.ok();
        }
        certificate.has_changed().unwrap_or(false)
    }

    /// Removes the object and waits until it is gone. Does nothing to an object of somebody else.
    pub async fn remove(&self, within: Duration) -> Result<(), RemovalError> {
        if self.plan.mode != RegistrationMode::SelfManaged {
            return Ok(());
        }
        let name = self.plan.api.object_name();
        let refused = |source| RemovalError::Refused {
            name: name.clone(),
            source,
        };
        let gone = async {
            match self.api.delete(&name, &DeleteParams::default()).await {
                Ok(_) => {}
                Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
                Err(source) => return Err(refused(source)),
            }
            while self.api.get_opt(&name).await.map_err(refused)?.is_some() {
                tokio::time::sleep(REMOVAL_POLL_INTERVAL).await;
            }
            Ok(())
        };
        match tokio::time::timeout(within, gone).await {
            Ok(removed) => removed,
            Err(_) => Err(RemovalError::TooSlow { name: name.clone() }),
        }
    }

    /// Makes the registration true once, then waits until something changes.
    async fn reconcile_once(
        &self,
        certificate: &mut CertificateReader,
        history: &mut History,
    ) -> Result<(), kube::Error> {
        let Some(serving) = certificate.borrow_and_update().clone() else {
            self.wait_for_certificate(certificate).await;
            return Ok(());
        };
        let name = self.plan.api.object_name();
        let seen = self.api.get_opt(&name).await?;
        let repair = self
            .plan
            .evaluate(seen.as_ref(), serving.ca_bundle.as_deref());
        if seen.is_some() && repair != Repair::None {
            if let Some(last) = history.repaired_at.take() {
                tokio::time::sleep_until((last + REPAIR_INTERVAL).into()).await;
            }
            if self.is_outdated(certificate).await {
                return Ok(());
            }
            history.repaired_at = Some(Instant::now());
        }
        let current = match repair {
            Repair::None => seen,
            Repair::Wait => None,
            Repair::Apply(object) => {
                let params = PatchParams::apply(self.field_manager).force();
                let applied = self
                    .api
                    .patch(&name, &params, &Patch::Apply(&*object))
                    .await?;
                tracing::info!(apiservice = name, "registered the extension API");
                Some(applied)
            }
            Repair::Patch(patch) => {
                let patched = self.merge(&patch).await?;
                tracing::info!(apiservice = name, "updated the caBundle of the APIService");
                Some(patched)
            }
        };
        let Some(current) = current else {
            tokio::time::sleep(RETRY).await;
            return Ok(());
        };
        let current = self.join(current, history).await?;
        let has_earlier_replica = match &self.replicas {
            Some(replicas) => replicas.check_earlier(&current).await,
            None => false,
        };
        let version = current.resource_version().unwrap_or_default();
        let cause = why_unavailable(&current);
        let step = history.tracker.as_mut().map_or(Step::Wait, |tracker| {
            tracker.observe(cause.is_none(), Instant::now())
        });
        let deadline = match step {
            Step::Wait => None,
            Step::WaitUntil(deadline) => Some(deadline),
            Step::TimedOut { backoff } => {
                self.give_up_for(backoff, &cause.unwrap_or_default()).await;
                return Ok(());
            }
        };
        self.notify(deadline.map_or(Availability::Available, |_| Availability::Pending))
            .await;
        let timeout = tokio::time::sleep_until(deadline.unwrap_or_else(Instant::now).into());
        tokio::select! {
            changed = self.wait_for_change(&version) => changed,
            () = self.wait_for_certificate(certificate) => Ok(()),
            () = timeout, if deadline.is_some() => Ok(()),
            () = tokio::time::sleep(EARLIER_REPLICA_INTERVAL), if has_earlier_replica => Ok(()),
        }
    }

    /// Reports an outage, and withdraws a registration of our own until `backoff` has passed.
    async fn give_up_for(&self, backoff: Duration, cause: &str) {
        let name = self.plan.api.object_name();
        let removal = match self.plan.mode {
            RegistrationMode::SelfManaged => Some(self.remove(WITHDRAWAL_TIMEOUT).await),
            RegistrationMode::Chart => None,
        };
        let withdrawn = matches!(removal, Some(Ok(())));
        let consequence = match removal {
            Some(Ok(())) => format!(
                "It was removed so that namespaces can be deleted, and will be registered again in {} s",
                backoff.as_secs()
            ),
            Some(Err(error)) => format!("No namespace can be deleted meanwhile: {error}"),
            None => "No namespace can be deleted until it is available or removed".to_owned(),
        };
        let service = &self.plan.service;
        let message = format!(
            "the API server cannot reach APIService {name}. {consequence}. Allow traffic from the control plane to \
             the Pods of Service {}/{} in the firewall and in every NetworkPolicy. The API server reports {cause}",
            service.namespace, service.name
        );
        tracing::error!("{message}");
        self.notify(Availability::Unreachable { message, withdrawn })
            .await;
        if withdrawn {
            tokio::time::sleep(backoff).await;
        }
    }

    async fn notify(&self, change: Availability) {
        if let Some((_, changes)) = &self.availability {
            // The receiver is gone only while the process stops.
            changes.send(change).await.ok();
        }
    }

    async fn wait_for_change(&self, version: &str) -> Result<(), kube::Error> {
        let selector = format!("metadata.name={}", self.plan.api.object_name());
        // The version of an object that rarely changes is soon too old to watch from.
        let list = self
            .api
            .list(&ListParams::default().fields(&selector))
            .await?;
        if list
            .items
            .first()
            .and_then(ResourceExt::resource_version)
            .as_deref()
            != Some(version)
        {
            return Ok(());
        }
        let since = list.metadata.resource_version.unwrap_or_default();
        let params = WatchParams::default()
            .fields(&selector)
            .timeout(WATCH_SECONDS);
        let mut events = std::pin::pin!(self.api.watch(&params, &since).await?);
        while let Some(event) = events.try_next().await? {
            match event {
                WatchEvent::Bookmark(_) => {}
                // What exactly changed is seen by reading the object again.
                WatchEvent::Added(_) | WatchEvent::Modified(_) | WatchEvent::Deleted(_) => break,
                WatchEvent::Error(_) => {
                    tokio::time::sleep(RETRY).await;
                    break;
                }
            }
        }
        Ok(())
    }

    async fn wait_for_certificate(&self, certificate: &mut CertificateReader) {
        if certificate.changed().await.is_err() {
            // The keeper of the certificate is gone; what it last published still holds.
            std::future::pending::<()>().await;
        }
    }
}

/// Finds the `ClusterRole` that shall own the registration; `None` if it does not exist.
pub async fn cluster_role_owner(
    client: kube::Client,
    name: &str,
) -> Result<Option<OwnerReference>, kube::Error> {
    let role = Api::<ClusterRole>::all(client).get_opt(name).await?;
    Ok(role.map(|role| OwnerReference {
        api_version: "rbac.authorization.k8s.io/v1".to_owned(),
        kind: "ClusterRole".to_owned(),
        name: name.to_owned(),
        uid: role.uid().unwrap_or_default(),
        ..OwnerReference::default()
    }))
}
