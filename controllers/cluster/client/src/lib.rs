//! Kubernetes clients for the control cluster and the source clusters.
//!
//! [`config`] builds a client from a kubeconfig, `transport` is the HTTP stack below it, and `rate_limit` throttles it.
//! [`user`] builds that of the command line.

pub mod config;
mod rate_limit;
mod transport;
pub mod user;

pub use config::{OwnClusterError, fenced_own_client, own_client};
pub use rate_limit::RateLimit;
pub use transport::{ClientError, WriteFence};
