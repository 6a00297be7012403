//! Generated cases for kustomize folders: the result builds to the live objects, or the edit is refused.
#![allow(
    clippy::print_stdout,
    reason = "a test prints the table that it counted"
)]

use anyhow::Result;
use differential::built::table::run;
use differential::built::{self, Row};
use differential::rows::table::Effort;

fn prove(rows: &[Row]) -> Result<()> {
    let table = run(rows, Effort::from_environment()?)?;
    print!("{table}");
    table.assert_nothing_wrong();
    Ok(())
}

#[test]
fn an_image_goes_to_the_entry_that_supplies_it() -> Result<()> {
    prove(&built::images())
}

#[test]
fn a_replica_count_is_written_to_the_entry_that_supplies_it() -> Result<()> {
    prove(&built::replicas())
}

#[test]
fn a_generated_value_is_written_to_its_generator_input() -> Result<()> {
    prove(&built::generators())
}

#[test]
fn bases_patches_and_transformers_are_not_edited() -> Result<()> {
    prove(&built::context())
}

#[test]
fn a_namespace_is_written_unless_the_kustomization_sets_it() -> Result<()> {
    prove(&built::namespaces())
}

#[test]
fn resources_entries_follow_created_and_removed_documents() -> Result<()> {
    prove(&built::listing())
}

#[test]
fn generated_and_inherited_objects_are_removed_and_restored() -> Result<()> {
    prove(&built::absence())
}

#[test]
fn random_changes_build_to_the_live_objects_or_are_refused() -> Result<()> {
    prove(&built::mixed())
}
