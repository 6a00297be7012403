//! Keeps the registration true while the process serves, and removes it when it stops.

use std::time::{Duration, Instant};

use futures::TryStreamExt;
use k8s_openapi::api::rbac::v1::ClusterRole;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use kube::api::{DeleteParams, Patch, PatchParams, WatchEvent, WatchParams};
use kube::{Api, ResourceExt};
use tokio::sync::mpsc::Sender;
use tokio_util::sync::CancellationToken;

use crate::availability::{Availability, Step, Tracker, why_unavailable};
use crate::keep_certificate::CertificateReader;
use crate::registration::{RegistrationMode, RegistrationPlan, Repair};

/// The pause after a failure, and between looks for an object that somebody else must create.
const RETRY: Duration = Duration::from_secs(2);
/// One watch lasts this many seconds; at its end the object is read again.
const WATCH_SECONDS: u32 = 290;
/// The pause between two looks while the object goes.
const REMOVAL_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long the withdrawal of an unreachable registration may take.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(10);

/// Keeps one `APIService`.
pub struct RegistrationKeeper {
    api: Api<APIService>,
    plan: RegistrationPlan,
    field_manager: &'static str,
    /// How long the APIService may be unavailable, and who is notified of changes.
    availability: Option<(Duration, Sender<Availability>)>,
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
        /// What the cluster said.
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

    /// Keeps the registration true until cancelled. Start it when the server is ready to be called,
    /// not before: an object that leads nowhere spoils discovery for the whole cluster.
    pub async fn run(&self, mut certificate: CertificateReader, cancel: CancellationToken) {
        let mut tracker = self
            .availability
            .as_ref()
            .map(|(timeout, _)| Tracker::new(*timeout));
        while !cancel.is_cancelled() {
            let reconcile_once = self.reconcile_once(&mut certificate, tracker.as_mut());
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
        tracker: Option<&mut Tracker>,
    ) -> Result<(), kube::Error> {
        let Some(serving) = certificate.borrow_and_update().clone() else {
            self.wait_for_certificate(certificate).await;
            return Ok(());
        };
        let name = self.plan.api.object_name();
        let seen = self.api.get_opt(&name).await?;
        let current = match self
            .plan
            .evaluate(seen.as_ref(), serving.ca_bundle.as_deref())
        {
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
                let params = PatchParams {
                    field_manager: Some(self.field_manager.into()),
                    ..PatchParams::default()
                };
                let patched = self
                    .api
                    .patch(&name, &params, &Patch::Merge(&patch))
                    .await?;
                tracing::info!(apiservice = name, "updated the caBundle of the APIService");
                Some(patched)
            }
        };
        let Some((version, current)) =
            current.and_then(|object| Some((object.resource_version()?, object)))
        else {
            tokio::time::sleep(RETRY).await;
            return Ok(());
        };
        let cause = why_unavailable(&current);
        let step = tracker.map_or(Step::Wait, |tracker| {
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
        let params = WatchParams::default()
            .fields(&selector)
            .timeout(WATCH_SECONDS);
        let mut events = std::pin::pin!(self.api.watch(&params, version).await?);
        while let Some(event) = events.try_next().await? {
            match event {
                WatchEvent::Bookmark(_) => {}
                // What exactly changed is seen by reading the object again; that is also right when
                // the version was too old to watch from.
                WatchEvent::Added(_)
                | WatchEvent::Modified(_)
                | WatchEvent::Deleted(_)
                | WatchEvent::Error(_) => return Ok(()),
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
