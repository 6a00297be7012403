//! The state machine of one branch writer: `BranchState::step(now, event) -> effects`.
//!
//! It opens and closes commit windows, keeps the writes that are not pushed yet, and decides when a Git cycle runs
//! and when it is retried. It has no clock, channel, disk or Git: the `branch` crate feeds it [`message`]s and
//! carries out its [`effect`]s. [`cycle`] and [`journal`] are the values that it exchanges with the Git job and the
//! journal, [`commit_message`] renders commit messages, and [`record`] is the format for replaying a run.

pub mod applier;
pub mod commit_message;
pub mod coverage;
pub mod cycle;
pub mod effect;
pub mod journal;
pub mod message;
pub mod pull_request;
pub mod record;
mod report;
pub mod results;
pub mod save;
pub mod state;
