//! The integration tests of this crate, in one binary so that it is linked once.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs reference programs"
)]

mod faults;
mod mirroring;
mod support;
mod types;
