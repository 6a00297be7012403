//! The host's API fails while Git works.

use serde_json::json;
use testkit::pull_requests::{ApiProxy, Fault};

use super::case::Case;

pub(super) fn connect_through_proxy(case: &Case<'_>) -> ApiProxy {
    let proxy = ApiProxy::to(&case.host.api_url()).unwrap();
    case.connect_with(&json!({"apiURL": proxy.url()}), &json!({}));
    proxy
}

pub(super) fn pushes_continue(case: &Case<'_>, fault: Fault, reason: &str) {
    let proxy = connect_through_proxy(case);
    proxy.fail(fault);
    edit_during_failure(case, reason);
    proxy.repair();
    case.wait_proposed(1, &["color: red", "size: large"]);
}

pub(super) fn pushes_continue_with_a_revoked_token(case: &mut Case<'_>) {
    let first = case.host.rotate_token().unwrap();
    case.create(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "api"}, "stringData": first}));
    case.connect_with(&json!({"secretRef": {"name": "api"}}), &json!({}));
    let second = case.host.rotate_token().unwrap();
    let message = edit_during_failure(case, "HostUnauthorized");
    assert!(
        !message.contains(first["password"].as_str().unwrap()),
        "{message}"
    );

    let secret = format!("/api/v1/namespaces/{}/secrets/api", case.name);
    case.patch(&secret, &json!({"stringData": second}));
    case.wait_proposed(1, &["color: red", "size: large"]);
}

/// Checks that edits are pushed before and after the condition has that reason, and returns its message.
fn edit_during_failure(case: &Case<'_>, reason: &str) -> String {
    case.set_color("red");
    case.wait_pushed("web", "color: red");
    let message = case.wait_reason(false, reason);
    case.set_size("large");
    case.wait_pushed("db", "size: large");
    assert_eq!(case.authors(), ["alice", "bob"]);
    message
}
