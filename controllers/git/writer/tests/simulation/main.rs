//! The branch writer between a model cluster and a fake Git server, moved one step at a time on a manual clock.
//!
//! The state machine, the Git cycle, the planners and the journal are real; [`process`] joins them. [`cluster`] and
//! [`watch`] stand for the API server and the source, [`git`] and [`host`] for the repository, and [`chart`] for Helm.
//! [`simulation`] adds the applier. The tests are in [`applies`] and [`conflicts`].

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test and its helpers report a failure by panicking"
)]

mod applies;
mod conflicts;

mod chart;
mod cluster;
mod git;
mod host;
mod journal;
mod layout;
mod objects;
mod outcomes;
mod process;
#[allow(dead_code, reason = "the tests of the cycle use the other faults")]
#[path = "../it/cycle/server.rs"]
mod server;
mod simulation;
mod target;
mod watch;
