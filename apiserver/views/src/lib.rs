//! The virtual kinds of `views.configbutler.ai/v1alpha1`.
//!
//! A view stores nothing and reaches no actor, so a reader can neither block nor change anything.
//! [`branch_status`], [`git_change`], [`git_override`] and [`refusal_explanation`] are projected from the status store by the [`Projector`].
//! [`placement_preview`] and [`placement_review`] are computed on request by a [`PlanSource`], within the
//! limits of `queue`; `listings` keeps a result between the pages of a list. `names` and `fields` hold
//! what the kinds share, and `access` says who may see the content of objects.

mod access;
mod applier_status;
pub mod branch_status;
mod change_projection;
mod fields;
pub mod git_change;
pub mod git_override;
mod listings;
mod names;
pub mod placement_preview;
pub mod placement_review;
pub mod plan_source;
mod processed;
mod projector;
mod queue;
pub mod refusal_explanation;
#[cfg(test)]
mod tests;
mod time;

use std::sync::Arc;

use aggregation::ApiGroup;

pub use plan_source::PlanSource;
pub use projector::{Projector, Views};

/// The API group of the views.
pub const GROUP: &str = model::VIEWS_GROUP;
/// The version of the views.
pub const VERSION: &str = "v1alpha1";

/// Gathers the views into the group that is served.
pub fn group(views: &Views) -> ApiGroup {
    ApiGroup::new(
        GROUP,
        VERSION,
        vec![
            Arc::new(branch_status::BranchStatuses::new(views.clone())),
            Arc::new(git_change::GitChanges::new(views.clone())),
            Arc::new(git_override::GitOverrides::new(views.clone())),
            Arc::new(placement_preview::PlacementPreviews::new(views.clone())),
            Arc::new(placement_review::PlacementReviews::new(views.clone())),
            Arc::new(refusal_explanation::RefusalExplanations::new(views.clone())),
        ],
    )
}
