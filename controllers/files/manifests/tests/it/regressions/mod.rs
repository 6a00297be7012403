//! Bugs that users of similar tools reported, each tested against the planner. Those that need the real sops binary
//! are tested in the `sops` crate.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test reports a failure by panicking"
)]

mod encrypted;
mod kustomize;
mod left_out;
mod placement;
mod yaml;
