//! Real servers and clients for tests and the demo: a Kubernetes control plane, Git servers, kubectl and git.
//!
//! Everything here blocks, works in `#[test]` and `#[tokio::test]`, and cleans up on drop. Nothing depends on the
//! product. [`workbench`] owns directories and processes, [`tools`] provides the binaries, [`control_plane`] and [`git`]
//! run them, and [`wait`] polls for their effects. [`oracle`] checks the record of a random run.
#![allow(
    clippy::disallowed_methods,
    reason = "this is the one place that starts other programs, on behalf of all tests"
)]
#![allow(
    clippy::print_stderr,
    reason = "build progress and log paths go to the terminal"
)]

pub mod admission;
pub mod appliers;
pub mod control_plane;
pub mod file_server;
pub mod forwarder;
pub mod git;
pub mod https;
pub mod json_server;
pub mod kubeconfig;
pub mod kubectl;
pub mod network;
pub mod node;
pub mod oidc;
pub mod oracle;
pub mod pki;
pub mod ports;
pub mod pull_requests;
pub mod redis;
pub mod relay;
pub mod review_proxy;
pub mod tls_proxy;
pub mod tunnel;
pub mod usage;
pub mod wait;
pub mod watch_proxy;
pub mod wire;
pub mod workbench;

mod api_client;
mod background;
mod query;

pub use control_plane::{AuditWebhook, ControlPlane, Controllers, FrontProxy, Person};
pub use forwarder::Forwarder;
pub use git::{
    Access, BackendUsage, GitClone, GitServer, Gitea, ObjectFormat, Repository, ServerCertificate,
    SshKey, SshServer, SshSetup, hash_known_hosts,
};
pub use kubeconfig::Kubeconfig;
pub use kubectl::Kubectl;
pub use toolchain::{self as tools, Tool, Tools};
pub use usage::{GroupUsage, Usage};
pub use workbench::{Process, Workbench};
