//! Commit authors, from the admission reviews of a real API server.
//!
//! Each test runs several scenarios on one operator. Those that pause attribution or break a type come last.

mod concurrency;
mod contested;
mod deletions;
mod edits;
mod fixture;
mod objects;
mod registration;
mod reviews;
mod saves;
mod secrets;
mod shared_folder;
mod suite_admission;
mod user;
mod warnings;

use e2e::env::EnvOptions;

use self::fixture::{Fixture, options};

#[test]
fn every_kind_of_write_names_its_user() {
    let mut fixture = Fixture::prepare(&options());
    fixture.watch_more_types();
    fixture.start();
    edits::a_delete_with_finalizers_names_who_asked(&fixture);
    edits::each_verb_and_patch_type_is_named(&fixture);
    edits::generated_names_and_collection_deletes_are_named(&fixture);
    edits::scaling_to_and_from_zero_is_named(&fixture);
    edits::entering_and_leaving_a_selector_is_named(&fixture);
    edits::edits_after_a_status_update_and_in_another_version_are_named(&fixture);
    edits::writes_in_the_storage_version_succeed_while_conversion_is_down(&fixture);
}

#[test]
fn failed_requests_and_bad_reviews_name_nobody() {
    let mut fixture = Fixture::prepare(&options());
    fixture.watch_more_types();
    let webhook = fixture.other_webhook();
    fixture.start();
    contested::a_no_op_dry_run_or_rejected_edit_is_not_named(&fixture, &webhook);
    contested::an_overtaken_patch_is_named_unless_it_is_equal(&fixture, &webhook);
    reviews::only_the_api_server_may_send_a_review(&fixture);
    contested::a_rejected_delete_is_not_named_when_the_crd_is_deleted(&fixture, &webhook);
    reviews::malformed_and_oversized_reviews_pause_attribution(&fixture);
}

#[test]
fn entries_follow_the_watch_rules_and_a_save_names_its_creator() {
    let mut fixture = Fixture::prepare(&EnvOptions {
        idle_timeout: "1m".to_owned(),
        ..options()
    });
    fixture.start();
    registration::entries_are_not_rewritten_during(&fixture, || {
        saves::a_request_saves_only_the_window_of_its_creator(&fixture);
    });
    registration::entries_follow_the_rules_and_omit_what_is_never_covered(&fixture);
}

#[test]
fn a_broken_route_is_reported_and_a_working_one_leaks_no_secret() {
    let mut fixture = Fixture::prepare(&options());
    let proxy = fixture.proxy();
    secrets::watch(&mut fixture);
    registration::mirroring_starts_without_a_configuration(&mut fixture);
    registration::mirroring_continues_until_a_blocked_route_opens(&fixture, &proxy);
    secrets::secrets_of_other_namespaces_are_not_sent(&fixture, &proxy);
    secrets::a_secret_is_named_and_not_leaked(&fixture, 64);
}
