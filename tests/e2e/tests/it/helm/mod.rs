//! Edits of a chart's output through `plan`, with real Helm. `case` describes the format of the cases.
//! `operator`, `removals` and `limits` run the operator instead.

mod case;
pub(crate) mod limits;
mod next_release;
mod operator;
mod planted;
mod property;
mod removals;

#[test]
fn a_new_image_changes_one_line_of_each_carrier() {
    case::run_all(include_str!("cases/carriers.yaml"));
}

#[test]
fn common_edits_become_values() {
    case::run_all(include_str!("cases/fields.yaml"));
}

#[test]
fn undoing_an_override_restores_every_byte() {
    case::run_all(include_str!("cases/undo.yaml"));
}

#[test]
fn a_value_goes_to_a_layer_in_which_it_has_its_effect() {
    case::run_all(include_str!("cases/layers.yaml"));
}

#[test]
fn a_shared_value_needs_both_edits_or_permission() {
    case::run_all(include_str!("cases/side_effects.yaml"));
}

#[test]
fn what_helm_cannot_prove_is_refused() {
    case::run_all(include_str!("cases/refusals.yaml"));
}

#[test]
fn renders_need_no_cluster_or_network_and_leak_nothing() {
    case::run_all(include_str!("cases/traps.yaml"));
}
