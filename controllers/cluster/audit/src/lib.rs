//! Receives audit events and carries their facts to the resolver.
//!
//! [`serve`] accepts connections and the [`Endpoint`] answers each request: it reduces the events to facts and appends
//! them to a [`Transport`]. [`follow`] reads the transport into the resolver of this process. Request bodies contain
//! Secrets, so they are never logged, stored or passed on.

pub mod transport;

mod endpoint;
mod follower;
mod metrics;
mod server;

pub use endpoint::{Endpoint, Settings};
pub use follower::follow;
pub use metrics::Metrics;
pub use server::serve;
pub use transport::Transport;
