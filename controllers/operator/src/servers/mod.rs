//! The probe and metrics servers.
//!
//! Both respond from memory and never wait. [`listener`] serves HTTP, [`readiness`] and [`health`] implement the
//! probes, and [`scrape`] encodes the metrics.

pub mod health;
pub mod listener;
pub mod readiness;
pub mod scrape;

pub use listener::{Answer, BindError, Bound, bind, serve};
pub use readiness::{Check, Readiness};
