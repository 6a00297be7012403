//! Objects that kustomizations build.
//!
//! `built` finds their changes, and `attempts` writes them. `absent` plans those without a document, and `remote` those
//! of remote inputs. `generations` matches hashed names, and `environments` handles objects of several builds. `access`
//! and `scope` keep edits out of the files that other deployments read. `structure` updates kustomizations and
//! rebuilds, with `compare` and `outside_builds`.

pub(super) mod absent;
pub(super) mod access;
pub(super) mod added_metadata;
pub(super) mod attempts;
pub(super) mod automation;
pub(super) mod built;
pub(super) mod compare;
pub(super) mod environments;
pub(super) mod generations;
pub(super) mod outside_builds;
pub(super) mod remote;
pub(super) mod scope;
pub(super) mod structure;
pub(super) mod subtree;
pub(super) mod workloads;
