//! Generated planner tests for kustomize folders, with kustomize's library as the oracle: after an edit the folder
//! builds to the live objects, or the edit is refused and no file changes.
//!
//! Each topic module lists its [`Rule`]s. [`builder`] makes a [`case`], [`verify`] checks it, and [`table`] runs the
//! rules and reports the results.

mod context;
mod generators;
mod images;
mod listing;
mod mixed;
mod namespaces;
mod removals;
mod replicas;

pub mod builder;
pub mod case;
pub mod table;
pub mod verify;

use crate::rng::Rng;
use case::Case;

pub use context::rules as context;
pub use generators::rules as generators;
pub use images::rules as images;
pub use listing::rules as listing;
pub use mixed::rules as mixed;
pub use namespaces::rules as namespaces;
pub use removals::rules as removals;
pub use replicas::rules as replicas;

pub fn all() -> Vec<Rule> {
    let sections = [
        images(),
        replicas(),
        generators(),
        context(),
        namespaces(),
        listing(),
        removals(),
        mixed(),
    ];
    sections.concat()
}

/// One rule for kustomize folders, and how it is checked.
#[derive(Debug, Clone, Copy)]
pub struct Rule {
    /// The label in reports. It also seeds the rule's cases.
    pub label: &'static str,
    pub description: &'static str,
    /// Generates a case; `None` means that the attempt is discarded.
    pub draw: fn(&mut Rng) -> Option<Case>,
}

impl Rule {
    pub const fn new(
        label: &'static str,
        description: &'static str,
        draw: fn(&mut Rng) -> Option<Case>,
    ) -> Self {
        Self {
            label,
            description,
            draw,
        }
    }
}
