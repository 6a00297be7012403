//! A colleague changes the parent while a pull request is open.

use e2e::api;
use serde_json::json;
use testkit::GitClone;
use testkit::pull_requests::MergeMethod;

use super::case::{Case, document, file};

pub(super) fn an_object_added_on_the_parent_is_edited_in_place(case: &mut Case<'_>) {
    case.propose_red();
    push_to_main(case, "cache", "ttl: short");
    case.create(serde_yaml::from_str(&document(case.name, "cache", "ttl: short")).unwrap());
    case.patch(
        &api::config_map(case.name, "cache"),
        &json!({"data": {"ttl": "long"}}),
    );

    let pull = case.wait_proposed(1, &["color: red", "ttl: long"]);
    case.merge(&pull, MergeMethod::Merge);
    let files = case.host.repository().files("main").unwrap();
    assert_eq!(files, ["cache", "db", "web"].map(file));
}

pub(super) fn a_conflict_is_named_until_it_is_resolved(case: &mut Case<'_>) {
    case.propose_red();
    push_to_main(case, "web", "color: green");
    case.reconcile();
    let message = case.wait_reason(false, "Conflict");
    assert!(message.contains(&file("web")), "{message}");
    case.set_size("large");
    case.wait_pushed("db", "size: large");

    // The branch lacks this document, and must not get a second one.
    let tip = case.tip();
    let clone = push_to_main(case, "cache", "ttl: short");
    case.create(serde_yaml::from_str(&document(case.name, "cache", "ttl: long")).unwrap());
    let view = format!(
        "/apis/views.configbutler.ai/v1alpha1/namespaces/{}/refusalexplanations",
        case.name
    );
    case.wait_text(&view, "/items", "ParentNotMerged");
    assert_eq!(case.tip(), tip);

    clone.git(&["fetch"]).unwrap();
    clone.git(&["switch", case.branch]).unwrap();
    clone
        .git(&["merge", "--no-edit", "-Xours", "main"])
        .unwrap();
    clone.push().unwrap();
    case.wait_reason(true, "PullRequestOpen");
    case.wait_proposed(1, &["color: red", "size: large", "ttl: long"]);
}

fn push_to_main(case: &Case<'_>, name: &str, line: &str) -> GitClone {
    let clone = case.host.checkout().unwrap();
    clone
        .write(&file(name), &document(case.name, name, line))
        .unwrap();
    clone.commit("Change the shop").unwrap();
    clone.push().unwrap();
    clone
}
