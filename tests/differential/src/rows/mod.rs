//! The behaviour of plain folders, rule by rule: folders that people keep, what happens to their objects, and what
//! must come of it.
//!
//! A [`Row`] stands for one rule or some. Where an edit can exercise it, cases are drawn from a seed: [`hand`]
//! writes the documents in many styles, [`objects`] and [`tweak`] are the objects and what happens to them, and
//! [`case`] puts them together and says what each document must become. The judge then has them planned and
//! compares bytes, lines, remarks and what other readers read. Where no edit can, one case and its twin are
//! checked. The rows themselves are in one file per topic. [`table`] runs and counts.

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

/// Returns every row.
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
    /// The rules that it stands for.
    pub rules: &'static str,
    /// What they promise, in a few words.
    pub what: &'static str,
    /// Whether the edit must succeed, so that an unexpected refusal fails the test.
    pub promised: bool,
    /// How it is proved.
    pub proof: Proof,
}

/// How a row is proved.
#[derive(Debug, Clone, Copy)]
pub enum Proof {
    /// By many cases; a draw that gives none is repeated.
    Drawn(fn(&mut Rng) -> Option<Case>),
    /// By one case and its twin; what is wrong with them is returned.
    Twins(fn() -> Result<(), String>),
}

impl Row {
    /// A row whose edits must succeed.
    pub const fn promised(
        rules: &'static str,
        what: &'static str,
        draw: fn(&mut Rng) -> Option<Case>,
    ) -> Self {
        Self {
            rules,
            what,
            promised: true,
            proof: Proof::Drawn(draw),
        }
    }

    /// A row in which the planner may refuse what it cannot do.
    pub const fn allowed(
        rules: &'static str,
        what: &'static str,
        draw: fn(&mut Rng) -> Option<Case>,
    ) -> Self {
        Self {
            rules,
            what,
            promised: false,
            proof: Proof::Drawn(draw),
        }
    }

    /// A row that no edit can exercise.
    pub const fn twins(
        rules: &'static str,
        what: &'static str,
        check: fn() -> Result<(), String>,
    ) -> Self {
        Self {
            rules,
            what,
            promised: true,
            proof: Proof::Twins(check),
        }
    }
}
