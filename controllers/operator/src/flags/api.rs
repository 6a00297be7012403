//! Flags about the extension API.

use std::time::Duration;

use clap::{Args, ValueEnum};

use super::value::{
    Listen, ServiceReference, listen, name_or_empty, positive_duration, service_reference,
};

/// Serving and registration of the extension API.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Extension API")]
pub struct ApiFlags {
    /// Address of the extension API.
    #[arg(long, value_name = "ADDRESS", default_value = ":10250", value_parser = listen)]
    pub api_bind_address: Listen,

    /// Issuer of the serving certificate: the operator, or whoever writes the Secret, such as cert-manager.
    #[arg(long, value_name = "MODE", default_value = "self")]
    pub api_tls_mode: TlsMode,

    /// Secret with the serving certificate, in the Service's namespace; by default the Service's name with `-api-tls`.
    #[arg(long, value_name = "NAME", default_value = "", value_parser = name_or_empty)]
    pub api_tls_secret: String,

    /// Service in front of the extension API; by default `gitops-reverser` in the operator's namespace.
    #[arg(long, value_name = "NAMESPACE/NAME[:PORT]", value_parser = service_reference)]
    pub api_service: Option<ServiceReference>,

    /// Who registers the APIService: the operator while it runs, the chart, or nobody.
    #[arg(long, value_name = "WHO", default_value = "self")]
    pub api_registration: Registration,

    /// How long the API server may fail to reach the extension API before the operator reports it and, with
    /// `--api-registration=self`, withdraws the APIService for a while.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = positive_duration)]
    pub api_unavailable_timeout: Duration,

    /// ClusterRole that owns the APIService, so that it is always deleted with the release.
    #[arg(long, value_name = "NAME", default_value = "", value_parser = name_or_empty)]
    pub api_owner: String,
}

/// The issuer of the extension API's serving certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum TlsMode {
    /// The operator, which also rotates it.
    #[value(name = "self")]
    OperatorMade,
    /// An external issuer, through a Secret.
    Secret,
}

/// The component that registers the `APIService`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Registration {
    /// The operator, from the first ready replica until the last one stops.
    #[value(name = "self")]
    Operator,
    /// The chart; the operator only updates its `caBundle`.
    Chart,
    /// Nobody.
    None,
}
