//! Reads and validates folders of manifests, and plans the file changes that mirror changed objects.
//!
//! The crate is pure: no file system, Git, cluster or clock. A plan takes the files of one commit, the desired changes
//! and the target's policy, and returns new file contents or refusals; the caller commits. All encryption goes through
//! `sops`.
//!
//! Reading order: [`yaml`] parses and edits YAML in place; [`folder`] indexes and validates a folder, except for what
//! [`model::ignore`] rules exclude; [`kustomize`] renders builds; [`placement`] chooses paths for new documents;
//! [`plan`](mod@plan) matches intents with documents and computes the edits; [`preview`]
//! prints them as diffs.

pub mod field_changes;
pub mod folder;
mod merge;
pub mod object_diff;
pub mod placement;
pub mod plan;
pub mod preview;
pub mod redacted_diff;
pub mod text_check;

pub use folder::{Folder, TypeCatalog};
pub use kustomize::fidelity::has_token_at;
pub use merge::merge_fields;
pub use placement::Placement;
pub use plan::{
    DecidedActions, Decision, Encryption, EncryptionContext, FileContent, FileEdit, FolderVerdict,
    Intent, Mode, Outcome, Policy, PruneMode, plan,
};
