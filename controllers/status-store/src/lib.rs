//! The status store: the state that each actor last published.
//!
//! An actor owns its state and publishes immutable values. Readers see the latest value and cannot reach the actor
//! through it. [`publish`] is the single-writer channel, [`directory`] lists the running actors, and [`branch_view`]
//! and [`source_view`] are the published values.
//!
//! [`metrics`] lives here because metrics are also read without reaching the actor: gauges are computed from the views
//! at scrape time. Every crate that records metrics depends on this one.

pub mod applier_view;
pub mod branch_view;
mod cause;
pub mod change_log;
pub mod directory;
pub mod explanation;
mod for_editor;
pub mod ledger;
pub mod metrics;
pub mod processed;
pub mod publish;
pub mod pull_request_view;
pub mod shared_view;
pub mod source_view;
pub mod unwritten;

pub use applier_view::{
    ApplierView, ApplyCounts, ApplyFailure, ApplyPhase, ApplyReason, FollowedCommit, Leftover,
    MAX_LEFTOVERS,
};
pub use branch_view::{
    BaseView, BranchView, CollectionProgress, DrainState, FolderState, IntakeState, JournalState,
    LayoutView, ParentState, ParentView, PendingView, ProvedBy, Publication, PublicationErrorKind,
    PushView, Retention, StaleRecipients, TargetView, Unobserved, UnpublishedEdits, WindowView,
};
pub use cause::Cause;
pub use directory::{BranchEntry, Directory, DirectoryReader, DirectoryWriter, SourceEntry};
pub use explanation::{Explanation, Explanations, MAX_EXPLAINED};
pub use processed::Processed;
pub use publish::{Publisher, Reader};
pub use pull_request_view::{
    BranchRecord, Overruled, PullRequestFailure, PullRequestLink, PullRequestProgress,
    PullRequestView,
};
pub use shared_view::{ReadRequest, SharedView};
pub use source_view::{
    ApiHealth, RuleResolution, SourceView, StreamState, StreamView, TargetStreams,
};
pub use unwritten::{Uncompared, UncomparedCause, Unwritten, UnwrittenKind, UnwrittenView};
