//! Generated planner tests for plain folders.
//!
//! Each topic module lists its [`Rule`]s. A [`case`] consists of random [`objects`], written by [`yaml_writer`] and
//! changed by a [`tweak`]. [`verify`] checks it, and [`table`] runs the rules and reports the results.

mod deleting;
mod editing;
mod encrypted;
mod multi_document;
mod namespaces;
mod placing;
mod replays;
mod style;
mod templates;
mod tokens;

pub mod case;
pub mod keyring;
pub mod objects;
pub mod table;
pub mod tweak;
pub(crate) mod verify;
pub mod yaml_writer;

use crate::rng::Rng;
use case::Case;

pub use deleting::rules as deleting;
pub use editing::rules as editing;
pub use encrypted::{existing_rules as existing_secrets, new_rules as new_secrets};
pub use multi_document::rules as multi_document;
pub use namespaces::rules as namespaces;
pub use placing::rules as placing;
pub use replays::rules as replays;
pub use style::rules as style;
pub use templates::rules as templates;
pub use tokens::rules as tokens;
pub use verify::patch::{Shown, apply as apply_diff};

pub fn all() -> Vec<Rule> {
    let sections = [
        editing(),
        placing(),
        namespaces(),
        deleting(),
        multi_document(),
        tokens(),
        templates(),
        new_secrets(),
        existing_secrets(),
        style(),
        replays(),
    ];
    sections.concat()
}

/// One rule of the planner, and how it is checked.
#[derive(Debug, Clone, Copy)]
pub struct Rule {
    /// The label in reports. It also seeds the rule's cases.
    pub label: &'static str,
    pub description: &'static str,
    /// Whether the edit must succeed, so that an unexpected refusal fails the test.
    pub required: bool,
    /// Generates a case; `None` means that the attempt is discarded.
    pub draw: fn(&mut Rng) -> Option<Case>,
}

impl Rule {
    /// A rule whose edits must succeed.
    pub const fn required(
        label: &'static str,
        description: &'static str,
        draw: fn(&mut Rng) -> Option<Case>,
    ) -> Self {
        Self {
            label,
            description,
            required: true,
            draw,
        }
    }

    /// A rule in which the planner may refuse what it cannot do.
    pub const fn refusable(
        label: &'static str,
        description: &'static str,
        draw: fn(&mut Rng) -> Option<Case>,
    ) -> Self {
        Self {
            label,
            description,
            required: false,
            draw,
        }
    }
}
