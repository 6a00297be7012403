//! The scenarios with Flux that the default tests run.

use super::suite_flux::SUITE;
use super::{drift, edits};

#[test]
fn a_reverted_edit_returns_without_a_claim() {
    drift::edits_reverted_before_their_commit_stay_in_git_and_return(&SUITE);
}

#[test]
fn a_claim_applies_a_foreign_commit() {
    edits::a_foreign_commit_is_applied_once_and_causes_no_commit(&SUITE);
}
