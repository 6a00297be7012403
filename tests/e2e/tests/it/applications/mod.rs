//! One target for every application: `init --apply`, `spec.appliers` and `status`.
//!
//! `company` is a repository, a cluster and the operator. `flux` and `argocd` use the examples with real controllers, and
//! `recorded` has many appliers that no controller runs. The other modules use a few of those.

mod argocd;
mod check;
pub(crate) mod company;
mod edit_costs;
mod editor;
mod flux;
mod helm_by_hand;
mod later_init;
mod layouts;
mod left_out;
mod no_folder;
mod outage;
mod platforms;
pub(crate) mod recorded;
mod repeated;
mod rollback;
mod two_targets;
mod unprotected;
mod warnings;
mod whole_fix;
mod yielding;
