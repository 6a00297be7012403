//! Flags for the audit webhook and the push receiver.

use std::path::PathBuf;
use std::time::Duration;

use clap::ArgAction::Set;
use clap::Args;

use super::BOOL;
use super::value::{Listen, go_bool, listen, positive_count, positive_duration};

/// Listeners for audit events and push notices, and their client authentication.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Ingress")]
pub struct IngressFlags {
    /// Address at which API servers deliver audit events; served only with attribution.
    #[arg(long, value_name = "ADDRESS", default_value = ":9444", value_parser = listen)]
    pub audit_bind_address: Listen,

    /// Directory of the audit listener's certificate; required unless the listener is insecure.
    #[arg(long, value_name = "FOLDER")]
    pub audit_cert_path: Option<PathBuf>,

    /// File name of the certificate in that directory.
    #[arg(long, value_name = "FILE", default_value = "tls.crt")]
    pub audit_cert_name: String,

    /// File name of the key in that directory.
    #[arg(long, value_name = "FILE", default_value = "tls.key")]
    pub audit_cert_key: String,

    /// Directory of the CA that signs the client certificates of audit senders.
    #[arg(
        long,
        value_name = "FOLDER",
        default_value = "/tmp/k8s-audit-server/audit-client-ca"
    )]
    pub audit_client_ca_path: PathBuf,

    /// File name of the client CA in that directory.
    #[arg(long, value_name = "FILE", default_value = "tls.crt")]
    pub audit_client_ca_name: String,

    /// Accept audit events over plain HTTP without authentication.
    #[arg(long, value_name = BOOL, default_value = "false", value_parser = go_bool, action = Set)]
    pub audit_insecure: bool,

    /// Let a sender post only to the routes that its certificate's common name or organizations name.
    #[arg(long, value_name = BOOL, default_value = "false", value_parser = go_bool, action = Set)]
    pub audit_bind_routes: bool,

    /// Maximum size of an audit request body.
    #[arg(long, value_name = "BYTES", default_value = "10485760", value_parser = positive_count)]
    pub audit_max_request_body_bytes: u32,

    /// Timeout for reading an audit request.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = positive_duration)]
    pub audit_read_timeout: Duration,

    /// Timeout for responding to an audit request.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = positive_duration)]
    pub audit_write_timeout: Duration,

    /// Timeout for an idle audit connection.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = positive_duration)]
    pub audit_idle_timeout: Duration,

    /// Address at which Git hosts deliver push notices.
    #[arg(long, value_name = "ADDRESS", default_value = "0", value_parser = listen)]
    pub receiver_bind_address: Listen,
}
