//! Starts, stops and supervises the actors.
//!
//! One [`Supervisor`] owns all branch writers and sources, and records the source and branch of each target.
//! Reconcilers declare the desired state through a [`SupervisorHandle`], idempotently and in any order. The supervisor
//! applies it, restarts crashed actors and publishes the running ones in the `Directory`. It makes no permission
//! decisions and knows neither Git nor Kubernetes objects.
//!
//! [`order`] defines the requests, `placement` assigns targets to actors, `restarts` schedules restarts, `event_loop`
//! is the main loop, `workers` starts actors, `stores` manages the branch writers' files on disk, and `term`
//! chooses their directory. `edit_records` stores the records of edits.

mod catalogs;
mod edit_records;
mod event_loop;
mod keyring;
pub mod order;
mod placement;
mod restarts;
mod running_targets;
mod sink;
mod stores;
mod term;
mod workers;

pub use edit_records::{RecordCopy, RecordProblems};
pub use event_loop::{Settings, Supervisor};
pub use helm_service::{ChartLogin, ChartPrefix, HelmSettings, clean_up as stop_helm};
pub use order::{
    BranchOrder, BranchSigning, BranchWriter, MirrorOrder, RemoteFactory, SigningSource,
    SourceOrder, SupervisorGone, SupervisorHandle, TargetEncryption,
};
pub use running_targets::{RunningTarget, RunningTargets};
pub use stores::discard_journals;
