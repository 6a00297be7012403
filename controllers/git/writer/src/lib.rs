//! The branch writer: one actor that commits and pushes every write of one branch.
//!
//! [`handle`] receives messages and [`shell`] feeds them to the pure state machine of the `writer_state` crate, then
//! carries out its effects. [`cycle`] is the Git job: it reads the remote's refs, plans on the tip, commits in memory,
//! pushes with compare-and-swap and replays when the branch has moved. [`journal`] keeps accepted writes on disk until
//! they are settled, and [`host_limiter`] limits the concurrent sessions with one host. [`pull_request`] calls the host's
//! API beside the writer.
//!
//! This crate does not know Kubernetes: targets, authors and collections are values from `model`.

pub mod cycle;
pub mod handle;
pub mod host_limiter;
pub mod journal;
pub mod metrics;
mod pull_request;
pub mod record;
pub mod shell;

pub use effect::{DropReason, Dropped, Effect, Occurrence};
pub use handle::{BranchHandle, Closed};
pub use host_limiter::HostLimiter;
pub use message::{Accepted, BranchMessage, CommitWindow, Event, TargetConfig};
pub use pull_request::{Proposal, PullRequestOrder};
pub use repository::{Remote, SigningKey};
pub use shell::{BranchActor, Clock, Dependencies, SystemClock};
pub use state::{BranchIdentity, BranchState, Settings};
pub use writer_state::{applier, commit_message, coverage, effect, message, save, state};
