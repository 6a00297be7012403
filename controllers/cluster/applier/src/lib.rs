//! The actors between a branch writer and Flux or Argo CD, whose objects the crate `applier-api` knows.
//!
//! One [`Dispatcher`] per claim does all the writing: it holds the applier, carries out the applies that the branch
//! writer asks for, and hands the applier back. One [`observer::Observer`] per target finds the appliers of the folder,
//! and reports what they do. Without a claim, [`keep_live`] keeps their writes from reverting an edit.

mod applied;
mod dispatcher;
pub mod keep_live;
mod leftover;
mod metrics;
pub mod observer;
mod rollbacks;
mod status;

pub use applied::Applied;
pub use applier_api::inputs::Inputs;
pub use applier_api::inspection::{Inspection, Problem, inspect, other_appliers};
pub use applier_api::source::Source;
pub use dispatcher::{Dispatcher, Event, Goal, Handle, Host, Order, Progress, Stage, Target};
pub use leftover::{describe_leftover, leftover_for_status, leftover_from_status};
pub use metrics::Metrics;
pub use rollbacks::Rollbacks;
pub use status::ApplyStatus;
