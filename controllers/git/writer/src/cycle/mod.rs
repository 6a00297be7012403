//! The Git job: read the refs, plan on the tip, commit in memory, push with compare-and-swap, replay.
//!
//! A [`GitContext`] owns all mutable state (remote, local store, unpublished commits) and is returned when the job
//! ends, so two jobs cannot run at once. The input is a [`CycleRequest`] and the result a [`CycleOutcome`]; both are
//! plain values. Retry timing and cooldowns belong to the state machine.

mod agreement;
mod batch;
mod broken_builds;
mod charts;
mod compared;
mod comparison;
mod conflicts;
mod cycle_error;
mod decide;
mod details;
mod git_context;
mod helm_signal;
mod history;
mod inspection;
mod keep;
mod message;
mod message_notes;
mod neighbours;
mod order;
mod overrides;
mod overwrite;
mod plan;
mod projection;
mod prune_limit;
mod publish;
mod pull_request;

mod refusal;
mod removal_marks;
mod saves;
mod scan;
mod shared;
pub(crate) mod tally;

pub use charts::{Charts, Past};
pub use git_context::{Catalogs, Fence, GitContext, Keyring, PushLog, PushLogClosed, policy_of};
pub use inspection::{Base, Inspection, Unreadable, explain};
pub use overwrite::Baselines;
pub use writer_state::cycle::*;
