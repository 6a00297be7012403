//! The HTTP server under every listener. It knows no route and nothing specific to this product.
//!
//! A [`Server`] accepts connections, applies its [`Limits`] and passes each request to a handler. A
//! [`ServingCertificate`] is its replaceable TLS configuration. [`Shares`] keeps one client from taking all of a limit,
//! and a [`Forwarder`] passes requests from a standby to the leader.

mod activity;
mod body;
mod certificate;
mod connection;
mod forward;
mod pem;
mod pool;
mod server;
mod shares;
mod verifiers;

pub use body::Incoming;
pub use certificate::{ClientAuth, ServingCertificate};
pub use connection::ClientChain;
pub use forward::{Destination, Forwarder, Leader, NoLeader, send_to_replica};
pub use pem::{Bundle, Pem, TlsError, TlsFiles};
pub use server::{Limits, Server};
pub use shares::{Permit, Shares};
