//! Tests of the Helm chart.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test and its helpers report a failure by panicking"
)]

mod cluster;
mod flags;
mod lifetime;
mod monitoring;
mod nothing_ignored;
mod production;
mod suite_upgrade;
mod values;
