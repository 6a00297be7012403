//! The one Git job: look, plan on the tip, commit in memory, push with compare-and-swap, replay.
//!
//! A [`GitContext`] owns everything that the job changes (the way to the remote, the local store, the commits
//! that are not published yet) and is handed back when the job ends, so two jobs cannot run. What the
//! machine wants is a [`CycleRequest`]; what happened is a [`CycleOutcome`]; both are plain values. The job
//! decides nothing about time: no retry, no cooldown.

mod batch;
mod cycle_error;
mod decide;
mod git_context;
mod inspection;
mod keep;
mod order;
mod overwrite;
mod projection;
mod publish;
mod saves;
pub(crate) mod tally;

pub use git_context::{Catalogs, Fence, GitContext, Keyring, Ledger, LedgerClosed, policy_of};
pub use inspection::{Base, Inspection, Unreadable, explain};
pub use machine::cycle::*;
