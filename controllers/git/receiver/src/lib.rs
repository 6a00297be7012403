//! The HTTP endpoint that Git hosts notify of a push.
//!
//! A delivery is only a hint: it names a repository and branches, and their writers then ask the remote itself.
//! [`server`] accepts connections, [`handler`] answers, [`buffers`] bounds the memory, [`signature`] verifies the
//! sender and [`payload`] reads the push. A standby passes the delivery to the leader. The crate knows neither
//! Kubernetes nor Git; a [`Backend`] supplies the tokens and wakes the branches.

mod backend;
mod buffers;
mod handler;
mod metrics;
mod payload;
mod rejection;
mod server;
mod signature;

pub use backend::{Backend, Endpoint, ReceiverName, Routed};
pub use handler::Handler;
pub use metrics::Metrics;
pub use payload::Push;
pub use rejection::Rejection;
pub use server::serve;
pub use signature::{Sender, Token};
