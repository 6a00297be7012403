//! Generated cases for plain folders: each edit gives the expected files or the expected refusal.
#![allow(
    clippy::print_stdout,
    reason = "a test prints the table that it counted"
)]

use anyhow::Result;
use differential::plain_folders::table::{Effort, run};
use differential::plain_folders::{self, Rule};

fn check_rules(rules: &[Rule]) -> Result<()> {
    let table = run(rules, Effort::from_environment()?)?;
    print!("{table}");
    table.assert_nothing_wrong();
    Ok(())
}

#[test]
fn an_object_with_a_document_is_edited_in_it() -> Result<()> {
    check_rules(&plain_folders::editing())
}

#[test]
fn a_new_object_is_placed_by_rule_precedence() -> Result<()> {
    check_rules(&plain_folders::placing())
}

#[test]
fn templates_render_the_expected_paths() -> Result<()> {
    check_rules(&plain_folders::templates())
}

#[test]
fn documents_follow_serialize_namespace() -> Result<()> {
    check_rules(&plain_folders::namespaces())
}

#[test]
fn removals_follow_the_prune_mode() -> Result<()> {
    check_rules(&plain_folders::deleting())
}

#[test]
fn a_file_of_several_documents_is_edited_document_by_document() -> Result<()> {
    check_rules(&plain_folders::multi_document())
}

#[test]
fn substitution_tokens_are_not_overwritten() -> Result<()> {
    check_rules(&plain_folders::tokens())
}

#[test]
fn new_secrets_are_encrypted_or_refused() -> Result<()> {
    check_rules(&plain_folders::new_secrets())
}

#[test]
fn encrypted_documents_are_updated_in_place() -> Result<()> {
    check_rules(&plain_folders::existing_secrets())
}

#[test]
fn edits_preserve_yaml_style() -> Result<()> {
    check_rules(&plain_folders::style())
}

#[test]
fn decided_actions_are_replayed_on_a_newer_tip() -> Result<()> {
    check_rules(&plain_folders::replays())
}
