//! Differential, generated and fuzz tests that use only public interfaces.
//!
//! [`vectors`], [`corpus`], [`tags`] and [`fuzz`] test the YAML editor, [`plain_folders`] and [`kustomize_folders`] the planner,
//! [`kustomize`] the renderer, and [`commit_templates`] the template engine.
#![allow(
    clippy::disallowed_methods,
    reason = "the oracle is a program, started on behalf of tests"
)]

pub mod change;
pub mod commit_templates;
pub mod corpus;
pub mod fuzz;
pub mod kustomize;
pub mod kustomize_folders;
pub mod oracle;
pub mod plain_folders;
pub mod rng;
pub mod tags;
pub mod vectors;
