//! The one way to plan: the branch writer, previews and the commands all call [`Planner::plan`].
//!
//! `manifests` decides from files and objects alone, so some of its results depend on facts that it lacks. This crate
//! has those [`questions`] answered and plans again. Before that, [`compare`] reduces live objects to what editors
//! changed and to [`doubts`], which are reported. The [`guard`] of the commands and the check for
//! [`secrets`] keep out what an applier filled in. Edits of the output of [`charts`] become
//! Helm values. What the files cannot take goes to the [`settings`] of its applier, and [`appliers`] has the edits of those themselves. [`conflicts`] has the rule for an edit of what Git has changed too, and [`pause`] keeps temporary values out.
//!
//! A [`chain`] renders what one applier deploys. [`status`] compares without planning a write. [`overrides`] records what an override hides, and ends it.
//!
//! Nothing here does I/O: the answers, the time and randomness come from the caller.

mod appliers;
mod automation;
mod autoscalers;
pub mod chain;
mod charts;
pub mod compare;
pub mod conflicts;
mod credentials;
mod doubts;
mod generated;
mod guard;
pub mod overrides;
mod parents;
mod pause;
mod planner;
mod questions;
mod references;
mod removals;
mod secrets;
mod settings;
pub mod status;
#[cfg(test)]
mod tests;
mod withholding;

pub use charts::{
    Candidate, Commits, Helm, HelmReport, InstalledRelease, Live, MAX_COMMITS, Releases, Remover,
    SideEffect, applier_key, is_helms, release_key,
};
pub use doubts::Doubt;
pub use guard::{ApplierFacts, SecretGuard, Withheld, WithheldReason, leave_out};
pub use planner::{Error, Input, Plan, Planner};
pub use questions::{Cluster, Permission};
