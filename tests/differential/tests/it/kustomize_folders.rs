//! Generated cases for kustomize folders: the result builds to the live objects, or the edit is refused.
#![allow(
    clippy::print_stdout,
    reason = "a test prints the table that it counted"
)]

use anyhow::Result;
use differential::kustomize_folders::table::run;
use differential::kustomize_folders::{self, Rule};
use differential::plain_folders::table::Effort;

fn check_rules(rules: &[Rule]) -> Result<()> {
    let table = run(rules, Effort::from_environment()?)?;
    print!("{table}");
    table.assert_nothing_wrong();
    Ok(())
}

#[test]
fn an_image_goes_to_the_entry_that_supplies_it() -> Result<()> {
    check_rules(&kustomize_folders::images())
}

#[test]
fn a_replica_count_is_written_to_the_entry_that_supplies_it() -> Result<()> {
    check_rules(&kustomize_folders::replicas())
}

#[test]
fn a_generated_value_is_written_to_its_generator_input() -> Result<()> {
    check_rules(&kustomize_folders::generators())
}

#[test]
fn bases_patches_and_transformers_are_not_edited() -> Result<()> {
    check_rules(&kustomize_folders::context())
}

#[test]
fn a_namespace_is_written_unless_the_kustomization_sets_it() -> Result<()> {
    check_rules(&kustomize_folders::namespaces())
}

#[test]
fn resources_entries_follow_created_and_removed_documents() -> Result<()> {
    check_rules(&kustomize_folders::listing())
}

#[test]
fn generated_and_inherited_objects_are_removed_and_restored() -> Result<()> {
    check_rules(&kustomize_folders::removals())
}

#[test]
fn random_changes_build_to_the_live_objects_or_are_refused() -> Result<()> {
    check_rules(&kustomize_folders::mixed())
}
