//! The manual explains every condition reason.

use crds::conditions::Reason;

use crate::generated::repository;

#[test]
fn troubleshooting_has_a_row_for_every_reason() {
    let path = repository().join("docs/operations/troubleshooting.md");
    let page = std::fs::read_to_string(path).expect("the page exists");
    let first_cells: String = page
        .lines()
        .filter_map(|line| line.strip_prefix('|')?.split('|').next())
        .collect();
    let missing: Vec<&str> = Reason::ALL
        .iter()
        .map(|reason| reason.as_str())
        .filter(|reason| !first_cells.contains(&format!("`{reason}`")))
        .collect();
    assert!(
        missing.is_empty(),
        "add these reasons to docs/operations/troubleshooting.md: {missing:?}"
    );
}
