//! The HTTP endpoint that Git hosts notify of a push.
//!
//! A delivery is only a hint: it names a repository and a branch, and the branch writer then asks the remote itself.
//! [`server`] accepts connections, [`handler`] applies the limits and answers, [`signature`] verifies the sender and
//! [`payload`] reads the push. A standby passes the delivery to the leader. The crate knows neither
//! Kubernetes nor Git; a [`Backend`] supplies the tokens and wakes the branches.

mod handler;
mod metrics;
mod payload;
mod server;
mod signature;

pub use handler::{Backend, Endpoint, Handler, Limits, Rejection, Routed};
pub use metrics::Metrics;
pub use payload::Push;
pub use server::serve;
pub use signature::{Sender, Token};
