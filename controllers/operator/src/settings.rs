//! Converts flags and environment into the settings of each component.
//!
//! No other crate reads a flag or variable. The input is already validated.

mod attribution;
mod redis;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use model::{KubeProviderKey, Namespace, ObjectName, Sensitivity};

pub use self::attribution::AttributionSettings;
pub use self::redis::RedisAccess;
use crate::environment::Environment;
use crate::flags::Flags;
use crate::flags::api::{ApiFlags, Registration, TlsMode};
use crate::flags::git::{GitFlags, JournalStore};
use crate::flags::leader_election::LeaderElectionFlags;
use crate::flags::servers::ServerFlags;
use crate::flags::source::SourceFlags;
use crate::flags::value::{Listen, ServiceReference};

/// The default name of the Service and of the Event reporter.
const PRODUCT: &str = "gitops-reverser";

/// Everything the operator needs to run.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The identity of this process.
    pub identity: IdentitySettings,
    /// The clusters that are mirrored from.
    pub source: SourceSettings,
    /// Author attribution from audit events; `None` when it is off.
    pub attribution: Option<AttributionSettings>,
    /// The webhook configuration for authors from admission reviews; `None` when that is off.
    pub admission_webhook: Option<String>,
    /// Gives users their names and emails.
    pub author_mapping: ::attribution::AuthorMapping,
    /// The waits and caps of both.
    pub attribution_limits: ::attribution::Settings,
    /// The sources of authors, once attribution has been started.
    pub resolver: Option<::attribution::Resolver>,
    /// Whether a Redis address is given that nothing uses.
    pub unused_redis: bool,
    /// The Git side.
    pub git: GitSettings,
    /// How charts are rendered; `None` if they are not.
    pub helm: Option<supervisor::HelmSettings>,
    /// The extension API.
    pub api: ApiSettings,
    /// Health and metrics.
    pub servers: ServerSettings,
    /// How long a finished CommitRequest is kept.
    pub commit_request_ttl: Duration,
    /// The Lease that chooses the working process; `None` works without one.
    pub lease: Option<LeaseSettings>,
    /// How the names of the checkpoint Leases begin.
    pub lease_prefix: ObjectName,
    /// Whether the journals in the data directory have a copy in Secrets.
    pub has_journal_secrets: bool,
    /// How long a stopping leader waits for another replica.
    pub successor_timeout: Duration,
    /// The Redis that keeps the journals; `None` keeps them in the data directory.
    pub journal_redis: Option<RedisAccess>,
}

/// The identity of this process in the control cluster.
#[derive(Debug, Clone)]
pub struct IdentitySettings {
    /// The operator's namespace.
    pub namespace: Namespace,
    /// The name under which events are reported.
    pub pod_name: String,
    /// The Pod's IP address.
    pub pod_ip: Option<IpAddr>,
}

impl IdentitySettings {
    /// Returns the address at which other replicas reach a listener, if it is known.
    pub(crate) fn advertised(&self, bound: SocketAddr) -> Option<SocketAddr> {
        if bound.ip().is_unspecified() {
            self.pod_ip.map(|ip| SocketAddr::new(ip, bound.port()))
        } else {
            Some(bound)
        }
    }
}

/// The Lease for leader election.
#[derive(Debug, Clone)]
pub struct LeaseSettings {
    /// Its name in the operator's namespace.
    pub name: ObjectName,
    /// How long it lasts without a renewal.
    pub duration: Duration,
}

/// Settings for source clusters.
#[derive(Debug, Clone)]
pub struct SourceSettings {
    /// The kubeconfig of the operator's own cluster, if one is named.
    pub kubeconfig: Option<PathBuf>,
    /// The `KubeProvider` objects that may use the operator's own identity.
    pub in_cluster_providers: BTreeSet<KubeProviderKey>,
    /// The sensitive types.
    pub sensitivity: Sensitivity,
    /// Whether a kubeconfig may run a program.
    pub allow_kubeconfig_exec: bool,
    /// Whether a kubeconfig may leave the API server unchecked.
    pub allow_kubeconfig_insecure_tls: bool,
}

/// Settings for Git access.
#[derive(Debug, Clone)]
pub struct GitSettings {
    /// Directory of the local stores.
    pub data_folder: PathBuf,
    /// Whether the next process gets the same directory.
    pub is_data_folder_persistent: bool,
    /// Bytes that one branch may hold in unpublished writes.
    pub branch_buffer_bytes: u64,
    /// Polling interval for an idle branch; `None` disables polling.
    pub refresh_interval: Option<Duration>,
    /// Shortest time between two pushes of a branch.
    pub push_interval: Duration,
    /// Maximum time for one call.
    pub call_timeout: Duration,
    /// Maximum time for one push cycle.
    pub cycle_timeout: Duration,
    /// Whether credentials may travel over `http://`.
    pub allow_http_credentials: bool,
    /// The ConfigMap of SSH host keys in the operator's namespace.
    pub default_known_hosts: Option<ObjectName>,
    /// Whether a host without a known key is accepted.
    pub allow_missing_known_hosts: bool,
    /// The file that records every step of every branch writer.
    pub record_steps: Option<PathBuf>,
}

/// Settings of the extension API.
#[derive(Debug, Clone)]
pub struct ApiSettings {
    /// The listen address.
    pub listen: Listen,
    /// The Service in front of it.
    pub service: ServiceReference,
    /// The issuer of the serving certificate.
    pub tls_mode: TlsMode,
    /// The Secret with the serving certificate, in the Service's namespace.
    pub tls_secret: String,
    /// The component that registers the APIService.
    pub registration: Registration,
    /// How long it may be unavailable before that is reported.
    pub unavailable_timeout: Duration,
    /// The ClusterRole that owns the registration.
    pub owner: Option<ObjectName>,
}

/// Settings of the probe, metrics and push receiver listeners.
#[derive(Debug, Clone)]
pub struct ServerSettings {
    /// The address for probes.
    pub health: Listen,
    /// The address for push notices.
    pub receiver: Listen,
    /// The address for metrics.
    pub metrics: Listen,
    /// How metrics are protected.
    pub metrics_security: MetricsSecurity,
    /// Whether the TLS listeners for metrics and audit events offer HTTP/2.
    pub http2: bool,
}

/// The protection of the metrics listener.
#[derive(Debug, Clone)]
pub enum MetricsSecurity {
    /// Plain HTTP without authentication.
    Insecure,
    /// HTTPS with a self-signed certificate, and token and access reviews.
    SelfSigned,
    /// The same with the certificate and the key in these files.
    Files(serving::TlsFiles),
}

impl Settings {
    /// Joins the settings of every part.
    ///
    /// # Errors
    /// Returns the rule that `POD_NAMESPACE` breaks; the check of the flags has reported it before.
    pub fn new(flags: &Flags, environment: &Environment) -> Result<Self, model::InvalidName> {
        let identity = identity(environment)?;
        let journal_redis = (flags.git.journal == JournalStore::Redis)
            .then(|| RedisAccess::new(flags, environment));
        let uses_redis = journal_redis.is_some() || attribution::uses_redis(flags);
        Ok(Self {
            source: source(&flags.source),
            attribution: attribution::settings(flags, environment),
            author_mapping: flags.attribution.mapping(),
            admission_webhook: Some(flags.attribution.author_admission_webhook.clone())
                .filter(|name| !name.is_empty()),
            attribution_limits: attribution::limits(flags),
            resolver: None,
            unused_redis: !flags.redis.redis_addr.is_empty() && !uses_redis,
            git: git(&flags.git),
            helm: flags
                .helm
                .helm_program
                .clone()
                .map(|program| supervisor::HelmSettings {
                    program,
                    chart_sources: flags.helm.helm_chart_sources.0.clone(),
                    follows_sources: flags.helm.helm_follow_sources,
                }),
            api: api(&flags.api, &identity)?,
            servers: servers(&flags.servers, &flags.ingress.receiver_bind_address),
            commit_request_ttl: flags.saves.commit_request_ttl,
            lease: lease(&flags.leader_election),
            lease_prefix: flags.leader_election.leader_elect_resource_name.clone(),
            identity,
            has_journal_secrets: flags.git.journal == JournalStore::Secrets,
            successor_timeout: flags.leader_election.successor_timeout,
            journal_redis,
        })
    }
}

fn identity(environment: &Environment) -> Result<IdentitySettings, model::InvalidName> {
    let namespace = environment.pod_namespace.clone().unwrap_or_default();
    Ok(IdentitySettings {
        namespace: Namespace::new(namespace)?,
        pod_name: environment
            .pod_name
            .clone()
            .unwrap_or_else(|| PRODUCT.to_owned()),
        pod_ip: environment.pod_ip.as_ref().and_then(|ip| ip.parse().ok()),
    })
}

fn source(flags: &SourceFlags) -> SourceSettings {
    SourceSettings {
        kubeconfig: flags.kubeconfig.clone(),
        in_cluster_providers: flags.in_cluster_kube_providers.0.clone(),
        sensitivity: flags.additional_sensitive_resources.clone(),
        allow_kubeconfig_exec: flags.insecure_kubeconfig_exec,
        allow_kubeconfig_insecure_tls: flags.insecure_kubeconfig_tls,
    }
}

fn git(flags: &GitFlags) -> GitSettings {
    let interval = flags.git_refresh_interval;
    GitSettings {
        data_folder: flags.data_dir.clone(),
        is_data_folder_persistent: flags.data_dir_persistent,
        branch_buffer_bytes: flags.branch_buffer_max_size.bytes(),
        refresh_interval: (!interval.is_zero()).then_some(interval),
        push_interval: flags.git_push_interval,
        call_timeout: flags.git_call_timeout,
        cycle_timeout: flags.git_cycle_timeout,
        allow_http_credentials: flags.insecure_allow_git_http,
        default_known_hosts: ObjectName::new(flags.default_known_hosts_configmap.as_str()).ok(),
        allow_missing_known_hosts: flags.insecure_allow_missing_known_hosts,
        record_steps: flags.record_steps.clone(),
    }
}

fn api(flags: &ApiFlags, identity: &IdentitySettings) -> Result<ApiSettings, model::InvalidName> {
    let service = match &flags.api_service {
        Some(service) => service.clone(),
        None => ServiceReference {
            namespace: identity.namespace.clone(),
            name: ObjectName::new(PRODUCT)?,
            port: 443,
        },
    };
    Ok(ApiSettings {
        listen: flags.api_bind_address.clone(),
        tls_mode: flags.api_tls_mode,
        tls_secret: match flags.api_tls_secret.as_str() {
            "" => format!("{}-api-tls", service.name),
            name => name.to_owned(),
        },
        service,
        registration: flags.api_registration,
        unavailable_timeout: flags.api_unavailable_timeout,
        owner: ObjectName::new(flags.api_owner.as_str()).ok(),
    })
}

fn lease(flags: &LeaderElectionFlags) -> Option<LeaseSettings> {
    flags.leader_elect.then(|| LeaseSettings {
        name: flags.leader_elect_resource_name.clone(),
        duration: flags.leader_elect_lease_duration,
    })
}

fn servers(flags: &ServerFlags, receiver: &Listen) -> ServerSettings {
    ServerSettings {
        receiver: receiver.clone(),
        health: flags.health_probe_bind_address.clone(),
        metrics: flags.metrics_bind_address.clone(),
        metrics_security: match &flags.metrics_cert_path {
            _ if flags.metrics_insecure => MetricsSecurity::Insecure,
            None => MetricsSecurity::SelfSigned,
            Some(directory) => MetricsSecurity::Files(serving::TlsFiles {
                certificate: directory.join(&flags.metrics_cert_name),
                key: directory.join(&flags.metrics_cert_key),
                client_ca: None,
            }),
        },
        http2: flags.enable_http2,
    }
}
