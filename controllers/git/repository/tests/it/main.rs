//! The integration tests of this crate, in one binary so that it is linked once.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs reference programs"
)]

mod faults;
mod fsck;
mod host_variants;
mod proxy;
mod push;
mod remote;
mod signing;
mod ssh;
mod ssh_faults;
mod ssh_host_keys;
mod store;
mod support;
