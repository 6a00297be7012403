//! The integration tests of this crate, in one binary so that it is linked once.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs reference programs"
)]

mod api;
mod client_certificate;
mod deletion;
mod divergence;
mod fast_import;
mod faults;
mod fsck;
mod github_app;
mod host_variants;
mod merge;
mod proxy;
mod push;
mod remote;
mod repack;
mod signing;
mod ssh;
mod ssh_faults;
mod ssh_host_keys;
mod store;
mod support;
mod thin_packs;
