//! A small generic aggregated API server over published snapshots.
//!
//! It answers what the cluster's aggregation layer and `kubectl` ask of an extension server:
//! authentication through the front proxy, authorization, discovery, OpenAPI, health, and the verbs
//! get, list, watch and create. It knows no domain and stores nothing: an implementation of
//! [`Resource`] publishes snapshots, or computes its answers on request.
//!
//! Reading order: [`resource`] and [`snapshot`] (with its [`history`]) are what a user of the crate
//! implements and publishes; [`route`], [`list_options`], [`selector`] and [`negotiation`] turn a
//! request into values; [`answer`] (with [`reads`], [`paging`], [`create`], [`table`], [`discovery`],
//! [`openapi`], [`status`]) and [`watch`] turn those values into a response. [`identity`], [`trust`],
//! [`authenticate`], [`authorize`] and [`caller`] decide who asks and what they may see;
//! [`kube_access`] asks the cluster. [`server`] is the shell, and [`replica`]
//! connects the replicas of one server.

pub mod history;
pub mod resource;
pub mod snapshot;

pub mod list_options;
pub mod negotiation;
pub mod route;
pub mod selector;

pub mod answer;
pub mod create;
mod decode;
pub mod discovery;
pub mod openapi;
pub mod paging;
pub mod reads;
pub mod status;
pub mod table;
mod validate;
pub mod watch;

pub mod authenticate;
pub mod authorize;
pub mod caller;
pub mod identity;
pub mod trust;

pub mod answer_cache;
pub mod kube_access;

pub mod health;
pub mod replica;
pub mod server;

pub use authorize::{AccessReview, TokenReview};
pub use caller::{Caller, Permission, Restricted};
pub use health::Check;
pub use identity::UserInfo;
pub use kube_access::KubeAccess;
pub use resource::{ApiGroup, Column, ColumnType, Definition, Resource, Scope, Verb};
pub use server::{ApiServer, Limits, Parts};
pub use snapshot::{Object, ObjectKey, Revisions, Snapshot, SnapshotPublisher, SnapshotReader};
pub use trust::{TrustConfig, TrustPublisher, TrustReader};
