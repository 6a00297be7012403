//! One target for every application: `init --apply`, `spec.appliers` and `status`.
//!
//! `company` is a repository, a cluster and the operator. `flux` and `argocd` use the examples with real controllers, and
//! `recorded` has many appliers that no controller runs.

mod argocd;
pub(crate) mod company;
mod flux;
pub(crate) mod recorded;
