//! The integration tests of this crate, in one binary so that it is linked once.

mod accepted_by_kustomize;
mod commit_templates;
mod corpus;
mod fuzz;
mod kustomize;
mod kustomize_base_changes;
mod kustomize_folders;
mod kustomize_releases;
mod kustomize_undo;
mod overrides;
mod plain_folders;
mod reuse;
mod tags;
mod vectors;
