//! Tests of the Helm chart.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test and its helpers report a failure by panicking"
)]

mod admission;
mod cluster;
mod flags;
mod foreign_crds;
mod installed;
mod journal_store;
mod keep_live;
mod lifetime;
mod monitoring;
mod nothing_ignored;
mod production;
mod suite_rolling_update;
mod suite_upgrade;
mod values;

/// The chart as it was before replicas, leader election and the hook.
pub(crate) const FIRST_CHART: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/data/first-chart/gitops-reverser-0.1.0.tgz"
);
