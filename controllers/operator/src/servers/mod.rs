//! The probe and metrics servers.
//!
//! Both respond from memory. [`listener`] binds and routes, [`readiness`] and [`health`] implement the probes,
//! [`scrape`] encodes the metrics, and [`security`] protects them with TLS and reviews.

pub mod health;
pub mod listener;
pub mod readiness;
pub mod scrape;
pub mod security;

pub use listener::{Answer, BindError, Bound, bind, serve};
pub use readiness::{Check, Readiness};
