//! Generated cases for plain folders: each edit gives the expected files or the expected refusal.
#![allow(
    clippy::print_stdout,
    reason = "a test prints the table that it counted"
)]

use anyhow::Result;
use differential::rows::table::{Effort, run};
use differential::rows::{self, Row};

fn prove(rows: &[Row]) -> Result<()> {
    let table = run(rows, Effort::from_environment()?)?;
    print!("{table}");
    table.assert_nothing_wrong();
    Ok(())
}

#[test]
fn an_object_with_a_document_is_edited_in_it() -> Result<()> {
    prove(&rows::editing())
}

#[test]
fn a_new_object_is_placed_by_rule_precedence() -> Result<()> {
    prove(&rows::placing())
}

#[test]
fn templates_render_the_expected_paths() -> Result<()> {
    prove(&rows::templates())
}

#[test]
fn documents_follow_serialize_namespace() -> Result<()> {
    prove(&rows::namespaces())
}

#[test]
fn removals_follow_the_prune_mode() -> Result<()> {
    prove(&rows::deleting())
}

#[test]
fn a_file_of_several_documents_is_edited_document_by_document() -> Result<()> {
    prove(&rows::sharing())
}

#[test]
fn substitution_tokens_are_not_overwritten() -> Result<()> {
    prove(&rows::tokens())
}

#[test]
fn new_secrets_are_encrypted_or_refused() -> Result<()> {
    prove(&rows::encrypted_and_new())
}

#[test]
fn encrypted_documents_are_updated_in_place() -> Result<()> {
    prove(&rows::encrypted_and_held())
}

#[test]
fn edits_preserve_yaml_style() -> Result<()> {
    prove(&rows::style())
}

#[test]
fn decided_actions_are_replayed_on_a_newer_tip() -> Result<()> {
    prove(&rows::repeating())
}
