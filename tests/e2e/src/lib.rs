//! Fixtures shared by the end-to-end tests, the demo and the benchmarks.
//!
//! [`env::TestEnv`] is the entry point. [`chart`] renders the chart with [`helm`], and [`operator`] starts the binary
//! with the rendered ServiceAccount and arguments. [`mirror`] builds the configuration objects, [`api`] makes bulk
//! changes, and [`oracle`] checks the resulting Git history. [`releases`] has charts whose output is edited.

pub mod api;
pub mod attribution;
pub mod chart;
pub mod cluster;
pub mod conditions;
pub mod env;
pub mod helm;
pub mod installation;
pub mod metrics;
pub mod mirror;
pub mod operator;
pub mod oracle;
pub mod releases;
