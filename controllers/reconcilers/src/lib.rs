//! The reconcilers: they turn custom resources into running actors and report back in their status.
//!
//! Each kind has a module with the same four files. `observe` reads the inputs into one struct; `decide` is pure and
//! returns the conditions and the actions for the supervisor; `apply` writes one status patch and then calls the
//! supervisor; `watches` defines which other changes trigger a reconcile. Only the supervisor writes to Git or mirrors
//! a source cluster.
//!
//! Reading order: `object_key` and `convert` (conversions from the CRD types), `kind` and `schedule` (the reconcile loop),
//! `follow` and `routes` (its triggers), then `git_provider`, `git_branch`, `kube_provider`, `git_target`,
//! `watch_rule` and `applier_claim`.

mod convert;
mod object_key;

mod first_pass;
mod first_status;
mod follow;
mod guard;
mod interruption;
mod kind;
mod routes;
mod schedule;
mod unreadable;

mod checkpoints;
mod claims;
mod context;
mod events;
mod failure;
mod fingerprint_key;
mod known_hosts;
mod known_keys;
mod metrics;
mod proof;
mod remote_access;
mod settings;
mod signing;
mod status;
mod status_watch;
mod throttled;

mod applier_claim;
mod commit_request;
mod generated_keys;
mod git_branch;
mod git_provider;
mod git_receiver;
mod git_target;
mod kube_provider;
mod watch_rule;

#[cfg(test)]
mod fixtures;
mod run;

pub use git_receiver::ReceiverBackend;
pub use run::{Reconcilers, Stop, describe_metrics};
pub use settings::{KubeConfigPolicy, Settings};
