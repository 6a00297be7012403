//! The integration tests of this crate, in one binary so that it is linked once.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs reference programs"
)]

mod config;
mod documents;
mod properties;
mod real_sops;
mod regressions;
mod support;
