//! Finds the author of a change. When in doubt, the author stays unresolved.
//!
//! The [`Resolver`] answers a [`Query`], which is made from a watch event, from two sources. Neither keeps object content.
//!
//! - [`admission`] matches the change with the attempts that admission reviews have shown.
//! - The [`AuditSource`] keeps the [`Fact`]s that [`event`] reads from audit events, and `evidence` decides which one
//!   explains the change. The `audit` crate receives the events and carries facts between replicas.

pub mod admission;
pub mod event;

mod audit;
mod evidence;
mod fact;
mod index;
mod json;
mod mapping;
mod metrics;
mod parameters;
mod query;
mod resolver;
mod unresolved;
mod user;

#[cfg(test)]
mod tests;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use admission::AdmissionSource;
pub use audit::{AuditSource, RouteStatus, Settings};
pub use fact::{Action, Fact, Micros};
pub use mapping::AuthorMapping;
pub use metrics::Metrics;
pub use query::Query;
pub use resolver::{Resolver, WatchResolver};
pub use unresolved::Unresolved;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
