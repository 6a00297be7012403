//! Types shared by all crates.
//!
//! Names, paths, resource identities, sanitized objects, authors, deliveries, folder layouts and refusals. This crate
//! only validates and classifies values; it has no access to Git, Kubernetes clients, files or clocks. Start with
//! [`name`] and [`path`], then [`resource`], [`object`], [`edit`] and [`delivery`].
//! [`refusal`] describes decisions not to write.

pub mod access;
pub mod applications;
pub mod applier;
pub mod applier_build;
mod applier_owner;
pub mod author;
pub mod capture;
pub mod delivery;
pub mod edit;
mod fence;
pub mod fields;
pub mod files;
pub mod fsck;
pub mod git_host;
pub mod ignore;
pub mod image;
pub mod keep_live;
mod layout;
pub mod live_appliers;
pub mod name;
pub mod object;
pub mod observation;
pub mod overrides;
pub mod path;
pub mod pause;
mod pull_request;
pub mod refusal;
pub mod repository_url;
pub mod resource;
pub mod sanitize;
pub mod secret;
pub mod segment;
pub mod selector;
pub mod time;
mod user_info;
pub mod version;
pub mod wildcard;

pub use applier::{Applier, ApplierKind, ApplierRole, ClaimKey, Leftover, Sharing, Writer};
pub use applier_build::{ApplierBuild, Naming};
pub use applier_owner::{ApplierOwner, resource_set_of};
pub use author::{Author, Identity, Signature, trailers_start};
pub use capture::Capture;
pub use delivery::{Adoption, Change, Delivery, Gap, ObjectState, Operation, Recovered, Snapshot};
pub use edit::{Delay, Edit, Timing};
pub use fence::Fence;
pub use fields::{FieldName, FieldPath};
pub use files::{
    Content, ContentId, Contents, Directory, FileChange, FileEntry, FileTree, Files, FilesInMemory,
    LARGEST_FILE, Named, Node, Nodes, ReadError, Unusable,
};
pub use layout::{Layout, LayoutMode, RenderRoot};
pub use name::{
    BranchName, CommitId, GitBranchKey, GitProviderKey, InvalidName, KubeProviderKey, Namespace,
    ObjectName, RuleKey, TargetKey, Uid,
};
pub use object::{
    DesiredObject, FilledField, Filler, LAST_APPLIED_ANNOTATIONS, LeftOut, LiveObject,
    ObjectDigest, WithheldField,
};
pub use path::{FolderPath, InvalidPath, RepoPath};
pub use pull_request::{PullRequest, PullRequestState};
pub use refusal::{
    Actor, Culprit, IssueKind, Location, Refusal, RefusalCode, RefusalScope, RefusedField,
};
pub use repository_url::{InvalidUrl, RepositoryId, RepositoryUrl, Scheme};
pub use resource::{Collection, ResourceId, Scope, Sensitivity, ServedType, TypeId};
pub use secret::Secret;
pub use selector::Selector;
pub use time::{Millis, Now};
pub use user_info::{AccessDetails, Groups, UserRole, Usernames};

/// The API group of the views, which is never mirrored.
pub const VIEWS_GROUP: &str = "views.configbutler.ai";
