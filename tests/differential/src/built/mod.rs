//! Generated planner tests for kustomize folders, with kustomize's library as the oracle: after an edit the folder
//! builds to the live objects, or the edit is refused and no file changes.
//!
//! Each topic module lists its [`Rule`]s. [`builder`] makes a [`case`], [`verify`] checks it, and [`table`] runs the
//! rules and reports the results.

mod absence;
mod context;
mod generators;
mod images;
mod listing;
mod mixed;
mod namespaces;
mod replicas;

pub mod case;
pub mod draft;
pub mod judge;
pub mod table;

use crate::rng::Rng;
use case::Case;

pub use absence::rows as absence;
pub use context::rows as context;
pub use generators::rows as generators;
pub use images::rows as images;
pub use listing::rows as listing;
pub use mixed::rows as mixed;
pub use namespaces::rows as namespaces;
pub use replicas::rows as replicas;

pub fn all() -> Vec<Row> {
    let sections = [
        images(),
        replicas(),
        generators(),
        context(),
        namespaces(),
        listing(),
        absence(),
        mixed(),
    ];
    sections.concat()
}

/// One rule for kustomize folders, and how it is checked.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    /// The label in reports. It also seeds the rule's cases.
    pub rules: &'static str,
    pub what: &'static str,
    /// Generates a case; `None` means that the attempt is discarded.
    pub draw: fn(&mut Rng) -> Option<Case>,
}

impl Row {
    pub const fn new(
        rules: &'static str,
        what: &'static str,
        draw: fn(&mut Rng) -> Option<Case>,
    ) -> Self {
        Self { rules, what, draw }
    }
}
