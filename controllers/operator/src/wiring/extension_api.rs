//! The extension API: its certificate, its server, its registration, and the views behind it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use aggregation::answer::VersionInfo;
use aggregation::authorize::{CachedAccess, CachedTokens};
use aggregation::kube_access::KubeAccess;
use aggregation::server::{ApiServer, Limits, Parts, serving_certificate};
use aggregation::trust::{TrustPublisher, watch::watch_config_map};
use anyhow::anyhow;
use apiservice::{
    ApiName, Availability, CertificateKeeper, Departure, RegistrationKeeper, RegistrationMode,
    RegistrationPlan, Replicas, SecretName, ServiceName, ServingNames, TlsMode, cluster_role_owner,
};
use jiff::Timestamp;
use prometheus::IntGauge;
use serving::ServingCertificate;
use status_store::DirectoryReader;
use status_store::metrics::Family;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use views::Projector;

use super::api_availability::{self, AvailabilityMetrics};
use super::certificates;
use crate::build_info;
use crate::flags::api::{self as flags, Registration};
use crate::leader_election::Leadership;
use crate::servers::{Bound, Check, Readiness};
use crate::settings::{ApiSettings, IdentitySettings};

/// The name under which the operator writes its APIService.
const FIELD_MANAGER: &str = "gitops-reverser";
/// How long the removal of the registration may take when the process stops.
const REMOVAL: Duration = Duration::from_secs(10);
/// How long the API is served after it was deregistered, for callers who still hold the old routes.
const GRACE: Duration = Duration::from_millis(500);
const SUCCESSOR_INTERVAL: Duration = Duration::from_millis(500);
/// How long the watches go on after the successor is found. Only this process has the reviews from before that.
const UNCOPIED_WRITES: Duration = Duration::from_secs(2);
/// The least time for finding a replica that is ready already.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The tasks of the extension API; none when it is off.
pub(super) struct ExtensionApi {
    tasks: JoinSet<()>,
    server: Option<Arc<ApiServer>>,
    registration: Option<Registered>,
    /// Changes of the APIService's availability, until `publish_availability` takes them.
    availability: Option<mpsc::Receiver<Availability>>,
    leaving: CancellationToken,
    stop: CancellationToken,
}

/// The listener of the extension API.
pub(super) struct Listener {
    pub(super) bound: Bound,
    /// The address at which other replicas reach it.
    pub(super) advertised: Option<SocketAddr>,
    /// The metric for the expiry of its certificate.
    pub(super) certificate_expiry: Family<IntGauge, 1>,
}

/// The state behind the views.
pub(super) struct Backend {
    pub(super) directory: DirectoryReader,
    pub(super) mirrors: supervisor::RunningTargets,
    pub(super) leadership: Option<Leadership>,
    pub(super) admission: Option<attribution::AdmissionSource>,
    pub(super) keep_live: applier::keep_live::KeepLive,
    pub(super) edits_helm_values: bool,
    pub(super) own_namespace: model::Namespace,
    /// Cancelled once the directory and the mirrors are complete.
    pub(super) loaded: CancellationToken,
}

/// The APIService registration and the task that maintains it.
struct Registered {
    keeper: Arc<RegistrationKeeper>,
    keeping: CancellationToken,
    task: tokio::task::JoinSet<()>,
}

impl ExtensionApi {
    /// Starts serving and, once everything is ready, registers.
    pub(super) async fn start(
        settings: &ApiSettings,
        listener: Option<Listener>,
        client: kube::Client,
        backend: Backend,
        readiness: &Readiness,
    ) -> Self {
        let mut api = Self {
            tasks: JoinSet::new(),
            server: None,
            registration: None,
            availability: None,
            leaving: CancellationToken::new(),
            stop: CancellationToken::new(),
        };
        let Some(Listener {
            bound,
            advertised,
            certificate_expiry,
        }) = listener
        else {
            return api;
        };
        let service = ServiceName {
            namespace: settings.service.namespace.to_string(),
            name: settings.service.name.to_string(),
            port: settings.service.port,
        };
        let certificate = certificates::measured("api", serving_certificate(), &certificate_expiry);
        let issuer = certificate_keeper(settings, client.clone(), &service);
        api.spawn_until_stop(|stop| issuer.clone().run(stop));
        let (issued, served) = (
            certificates::from_secret(issuer.reader()),
            Arc::clone(&certificate),
        );
        api.spawn_until_stop(|stop| certificates::reload("api", served, issued, stop));
        let replicas = advertised
            .map(|own| replicas(own, Arc::clone(&certificate), backend.keep_live.clone()));
        let server = api.server(client.clone(), backend, certificate);
        api.spawn_until_stop(|stop| Arc::clone(&server).serve(bound.into_listener(), stop));
        api.server = Some(Arc::clone(&server));
        let ready = readiness.clone();
        api.spawn_until_stop(|stop| report_readiness(server, ready, stop));
        api.register(settings, client, service, issuer, replicas, readiness)
            .await;
        api
    }

    /// Builds the server and keeps its views and authentication configuration up to date.
    fn server(
        &mut self,
        client: kube::Client,
        backend: Backend,
        certificate: Arc<ServingCertificate>,
    ) -> Arc<ApiServer> {
        let planner = Arc::new(preview::Previewer::new(backend.mirrors.clone()));
        let (projector, views) = Projector::new(backend.directory, planner, Timestamp::now);
        self.spawn_until_stop(|stop| projector.run(stop));
        let trust = TrustPublisher::new();
        let access = KubeAccess::new(client.clone());
        let server = ApiServer::new(Parts {
            group: views::group(&views),
            version: VersionInfo {
                version: build_info::VERSION.into(),
                source_revision: build_info::COMMIT.into(),
            },
            certificate,
            trust: trust.reader(),
            access: Arc::new(CachedAccess::new(access.clone())),
            tokens: Arc::new(CachedTokens::new(access)),
            leaving: self.leaving.clone(),
            limits: Limits::STANDARD,
        });
        let rollbacks = applier::Rollbacks::default();
        if backend.edits_helm_values && backend.admission.is_some() {
            let watch = rollbacks.clone().follow(client.clone());
            self.spawn_until_stop(|stop| async move {
                stop.run_until_cancelled(watch).await;
            });
        }
        self.spawn_until_stop(|stop| async move { watch_config_map(client, &trust, stop).await });
        let server = super::admission::serve(
            server.once_loaded(backend.loaded),
            backend.admission,
            backend.mirrors,
            backend.keep_live,
            rollbacks,
            backend.own_namespace,
        );
        Arc::new(match backend.leadership {
            Some(leadership) => server.with_leader(leadership.api),
            None => server,
        })
    }

    async fn register(
        &mut self,
        settings: &ApiSettings,
        client: kube::Client,
        service: ServiceName,
        issuer: CertificateKeeper,
        replicas: Option<Replicas>,
        readiness: &Readiness,
    ) {
        let mode = match settings.registration {
            Registration::None => return,
            Registration::Operator => RegistrationMode::SelfManaged,
            Registration::Chart => RegistrationMode::Chart,
        };
        let owner = match &settings.owner {
            None => None,
            Some(name) => cluster_role_owner(client.clone(), name.as_str())
                .await
                .inspect_err(|error| {
                    tracing::warn!(%error, cluster_role = %name, "the APIService will have no owner");
                })
                .ok()
                .flatten(),
        };
        let api = ApiName {
            group: views::GROUP.into(),
            version: views::VERSION.into(),
        };
        let plan = RegistrationPlan {
            api,
            service,
            mode,
            owner,
        };
        let (changes, availability) = mpsc::channel(1);
        self.availability = Some(availability);
        let certificate = issuer.reader();
        let mut keeper = RegistrationKeeper::new(client, plan, FIELD_MANAGER)
            .checking_availability(settings.unavailable_timeout, changes)
            .refreshing(issuer);
        if let Some(replicas) = replicas {
            keeper = keeper.among(replicas);
        }
        let keeper = Arc::new(keeper);
        let keeping = CancellationToken::new();
        let mut task = JoinSet::new();
        let (keep, cancel, ready) = (Arc::clone(&keeper), keeping.clone(), readiness.clone());
        task.spawn(async move {
            // An APIService that is not served yet would hold up every namespace deletion of the cluster.
            if cancel
                .run_until_cancelled(until_ready(&ready))
                .await
                .is_some()
            {
                keep.run(certificate, cancel).await;
            }
        });
        self.registration = Some(Registered {
            keeper,
            keeping,
            task,
        });
    }

    /// Publishes the availability of the registration, if there is one, as metrics and Events.
    pub(super) fn publish_availability(
        &mut self,
        client: kube::Client,
        identity: IdentitySettings,
        metrics: AvailabilityMetrics,
    ) {
        if let Some(changes) = self.availability.take() {
            let publishing = api_availability::publish(changes, client, identity, metrics);
            self.spawn_until_stop(|stop| async move {
                stop.run_until_cancelled(publishing).await;
            });
        }
    }

    /// Returns when a task exits unexpectedly.
    pub(super) async fn failed(&mut self) -> anyhow::Error {
        match self.tasks.join_next().await {
            None => std::future::pending().await,
            Some(Ok(())) => anyhow!("an extension API task exited unexpectedly"),
            Some(Err(_)) => anyhow!("an extension API task panicked"),
        }
    }

    /// Waits until another replica is ready, which gets a copy of each review from then on.
    pub(super) async fn wait_for_successor(&self, limit: Duration) {
        let Some((server, registered)) = self.server.as_ref().zip(self.registration.as_ref())
        else {
            return;
        };
        let search = async {
            while let Some(ready) = registered.keeper.ready_replicas().await {
                if !ready.is_empty() || limit.is_zero() {
                    let has_successor = !ready.is_empty();
                    server.hand_over_to(ready);
                    return has_successor;
                }
                tokio::time::sleep(SUCCESSOR_INTERVAL).await;
            }
            false
        };
        match tokio::time::timeout(limit.max(PROBE_TIMEOUT), search).await {
            Ok(true) => tokio::time::sleep(UNCOPIED_WRITES).await,
            Ok(false) => {}
            Err(_) => tracing::info!("stopping without a successor"),
        }
    }

    /// Removes the APIService while the server is still running, unless another replica is ready. Returns whether it
    /// stays registered.
    pub(super) async fn deregister(&mut self) -> bool {
        self.leaving.cancel();
        let Some(mut registered) = self.registration.take() else {
            return false;
        };
        registered.keeping.cancel();
        while registered.task.join_next().await.is_some() {}
        let departure = registered.keeper.leave(REMOVAL).await;
        if let Err(error) = &departure {
            tracing::error!(%error, "the APIService could not be removed; delete it by hand, because without \
                 a server behind it no namespace of the cluster can be deleted");
        }
        let is_kept = matches!(departure, Ok(Departure::Kept));
        if !is_kept {
            tokio::time::sleep(GRACE).await;
        }
        is_kept
    }

    /// Stops serving.
    pub(super) async fn stop(&mut self) {
        self.stop.cancel();
        while self.tasks.join_next().await.is_some() {}
    }

    fn spawn_until_stop<F>(&mut self, task: impl FnOnce(CancellationToken) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.tasks.spawn(task(self.stop.clone()));
    }
}

fn certificate_keeper(
    settings: &ApiSettings,
    client: kube::Client,
    service: &ServiceName,
) -> CertificateKeeper {
    let secret = SecretName {
        namespace: service.namespace.clone(),
        name: settings.tls_secret.clone(),
    };
    let mode = match settings.tls_mode {
        flags::TlsMode::OperatorMade => {
            TlsMode::SelfManaged(ServingNames::of(service, "cluster.local"))
        }
        flags::TlsMode::Secret => TlsMode::FromSecret,
    };
    CertificateKeeper::new(client, secret, mode)
}

fn replicas(
    own: SocketAddr,
    certificate: Arc<ServingCertificate>,
    keep_live: applier::keep_live::KeepLive,
) -> Replicas {
    Replicas {
        own,
        probe: Box::new(move |address| {
            let certificate = Arc::clone(&certificate);
            Box::pin(async move { aggregation::replica::is_ready(address, &certificate).await })
        }),
        report_version: Box::new(move |version| keep_live.note_replicas(version)),
    }
}

/// Copies the server's readiness to the health port.
async fn report_readiness(server: Arc<ApiServer>, readiness: Readiness, stop: CancellationToken) {
    while !server.is_ready() {
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(Duration::from_millis(50)) => {}
        }
    }
    for check in [
        Check::TlsLoaded,
        Check::AuthConfigLoadedOnce,
        Check::Discovery,
    ] {
        readiness.meet(check);
    }
    tracing::info!("the extension API is ready");
    stop.cancelled().await;
}

async fn until_ready(readiness: &Readiness) {
    let checks = [
        Check::TlsLoaded,
        Check::AuthConfigLoadedOnce,
        Check::Discovery,
    ];
    while !checks.iter().all(|check| readiness.is_met(*check)) {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
