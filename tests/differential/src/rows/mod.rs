//! Generated planner tests for plain folders.
//!
//! Each topic module lists its [`Rule`]s. A [`case`] consists of random [`objects`], written by [`yaml_writer`] and
//! changed by a [`tweak`]. [`verify`] checks it, and [`table`] runs the rules and reports the results.

mod deleting;
mod editing;
mod encrypted;
mod namespaces;
mod placing;
mod repeating;
mod sharing;
mod style;
mod templates;
mod tokens;

pub mod case;
pub mod hand;
pub(crate) mod judge;
pub mod keyring;
pub mod objects;
pub mod table;
pub mod tweak;

use crate::rng::Rng;
use case::Case;

pub use deleting::rows as deleting;
pub use editing::rows as editing;
pub use encrypted::{held_ones as encrypted_and_held, new_ones as encrypted_and_new};
pub use judge::patch::{Shown, apply as apply_diff};
pub use namespaces::rows as namespaces;
pub use placing::rows as placing;
pub use repeating::rows as repeating;
pub use sharing::rows as sharing;
pub use style::rows as style;
pub use templates::rows as templates;
pub use tokens::rows as tokens;

pub fn all() -> Vec<Row> {
    let sections = [
        editing(),
        placing(),
        namespaces(),
        deleting(),
        sharing(),
        tokens(),
        templates(),
        encrypted_and_new(),
        encrypted_and_held(),
        style(),
        repeating(),
    ];
    sections.concat()
}

/// One rule of the planner, and how it is checked.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    /// The label in reports. It also seeds the rule's cases.
    pub rules: &'static str,
    pub what: &'static str,
    /// Whether the edit must succeed, so that an unexpected refusal fails the test.
    pub promised: bool,
    /// Generates a case; `None` means that the attempt is discarded.
    pub draw: fn(&mut Rng) -> Option<Case>,
}

impl Row {
    /// A rule whose edits must succeed.
    pub const fn promised(
        rules: &'static str,
        what: &'static str,
        draw: fn(&mut Rng) -> Option<Case>,
    ) -> Self {
        Self {
            rules,
            what,
            promised: true,
            draw,
        }
    }

    /// A rule in which the planner may refuse what it cannot do.
    pub const fn allowed(
        rules: &'static str,
        what: &'static str,
        draw: fn(&mut Rng) -> Option<Case>,
    ) -> Self {
        Self {
            rules,
            what,
            promised: false,
            draw,
        }
    }
}
