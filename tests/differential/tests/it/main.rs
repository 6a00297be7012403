//! The integration tests of this crate, in one binary so that it is linked once.

mod accepted_by_kustomize;
mod built;
mod corpus;
mod fuzz;
mod kustomize;
mod kustomize_undo;
mod reuse;
mod rows;
mod vectors;
mod wording;
