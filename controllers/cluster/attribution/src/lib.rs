//! Finds the author of a change in the audit events of its cluster.
//!
//! [`event`] reduces an audit event to a [`Fact`], which holds no object content. The [`Resolver`] keeps facts in a
//! bounded index and answers a [`Query`] that is made from a watch event. `evidence` decides which fact, if any,
//! explains a change; when in doubt, the author stays unresolved. Receiving events and carrying facts between
//! replicas is the job of the `audit` crate.

pub mod event;

mod evidence;
mod fact;
mod index;
mod json;
mod metrics;
mod parameters;
mod query;
mod resolver;

#[cfg(test)]
mod tests;

pub use fact::{Action, Fact, Micros};
pub use metrics::Metrics;
pub use query::Query;
pub use resolver::{Resolver, RouteStatus, Settings, WatchResolver};
