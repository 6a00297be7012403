//! Everything that is sent to Flux and Argo CD.
//!
//! `flux`, `argocd` and `hold` are pure: they read an applier's JSON, decide the next step and build patches.
//! [`inspect`] reads an applier for the claim reconciler. One [`Dispatcher`] per claim does all the writing: it holds
//! the applier, carries out the applies that the branch writer asks for, and hands the applier back. One
//! [`observer::Observer`] per target only reads: it finds the appliers of the folder, and follows what they do.

mod applied;
mod argocd;
mod client;
mod dispatcher;
mod flux;
mod hold;
mod inputs;
mod inspection;
mod leftover;
mod metrics;
pub mod observer;
mod operation;
mod source;
mod status;

pub use applied::Applied;
pub use dispatcher::{Dispatcher, Event, Goal, Handle, Host, Order, Progress, Stage, Target};
pub use inputs::Inputs;
pub use inspection::{Inspection, Problem, inspect, other_appliers};
pub use leftover::{describe_leftover, leftover_for_status, leftover_from_status};
pub use metrics::Metrics;
pub use source::Source;
pub use status::ApplyStatus;
