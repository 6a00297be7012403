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
fn a_count_goes_to_the_entry_that_supplies_it() -> Result<()> {
    prove(&built::replicas())
}

#[test]
fn a_generated_value_goes_to_what_the_generator_reads() -> Result<()> {
    prove(&built::generators())
}

#[test]
fn what_is_context_is_never_written() -> Result<()> {
    prove(&built::context())
}

#[test]
fn a_namespace_is_written_where_none_is_given() -> Result<()> {
    prove(&built::namespaces())
}

#[test]
fn documents_come_and_go_with_the_lists_that_name_them() -> Result<()> {
    prove(&built::listing())
}

#[test]
fn what_has_no_document_goes_by_what_makes_it_or_by_a_patch() -> Result<()> {
    prove(&built::absence())
}

#[test]
fn any_change_of_any_folder_is_built_to_what_is_live_or_refused() -> Result<()> {
    prove(&built::mixed())
}
