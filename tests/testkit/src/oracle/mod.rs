//! The oracle of the suite `team` and of the simulation.
//!
//! Each rule is a pure function of a [`record`], and returns what breaks it. `commits` has the rules about what the
//! operator wrote, `edits` those about what became of each edit, and `conflict` compares an edit with the commits of
//! others. `status` compares the status with the cluster, `results` counts the result of each field, and
//! `known_faults` names what the rules excuse.
//! Self-heal and faults excuse nothing: an edit that the applier reverted must still reach Git or be reported.

pub mod record;

mod commits;
mod conflict;
mod edits;
mod known_faults;
mod results;
mod status;
#[cfg(test)]
mod tests;

pub use commits::{authors, hidden, quiet, tidy, traced, yielding};
pub use edits::{Outcome, accounted, calm, outcome, tally};
pub use known_faults::{KnownFault, known_faults};
pub use results::{FieldResult, counted};
pub use status::{Listed, Rest, compared, restarted};

/// Checks the rules that hold for every run and every kind of folder.
pub fn check(record: &record::Record) -> Vec<String> {
    let rules = [traced, accounted, yielding, authors, hidden];
    rules.iter().flat_map(|rule| rule(record)).collect()
}
