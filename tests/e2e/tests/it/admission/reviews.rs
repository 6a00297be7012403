//! Reviews that the operator refuses.

use std::process::Command;

use anyhow::Result;
use e2e::env::TEAM;
use serde_json::{Value, json};

use super::fixture::Fixture;
use super::user::name_of;
use crate::commits::UNRESOLVED;

const ROUTE: &str = "/apis/views.configbutler.ai/v1alpha1/admissionreviews";
const AS_API_SERVER: [&str; 2] = ["--as=system:apiserver", "--as-group=system:masters"];
const MAX_REVIEW_BYTES: usize = 16 << 20;

/// Returns a review which says that Mallory deletes a ConfigMap.
fn review_of_delete(fixture: &Fixture, path: &str) -> Value {
    let kind = json!({"group": "", "version": "v1", "kind": "ConfigMap"});
    let resource = json!({"group": "", "version": "v1", "resource": "configmaps"});
    json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {
        "uid": "00000000-0000-4000-8000-000000000001", "operation": "DELETE", "dryRun": false,
        "kind": kind, "requestKind": kind, "resource": resource, "requestResource": resource,
        "namespace": TEAM, "name": name_of(path), "userInfo": {"username": "mallory"},
        "object": null, "oldObject": fixture.bob.get(path).unwrap(),
        "options": {"apiVersion": "meta.k8s.io/v1", "kind": "DeleteOptions"},
    }})
}

/// Posts through the API server, with these impersonation flags.
fn post(fixture: &Fixture, flags: &[&str], body: &str) -> Result<String> {
    let arguments = [flags, &["create", "--raw", ROUTE, "-f", "-"]].concat();
    fixture.env.admin.run_with_input(&arguments, body)
}

/// Posts to the operator's port with the front proxy's headers but without its certificate, and returns the status code.
fn post_directly(fixture: &Fixture, body: &str) -> String {
    let output = Command::new("curl")
        .args(["--silent", "--insecure", "--output", "/dev/null"])
        // With HTTP/2, curl can lose an answer that comes before it has sent the body.
        .arg("--http1.1")
        .args(["--write-out", "%{http_code}", "--data-binary", body])
        .args(["--header", "Content-Type: application/json"])
        .args(["--header", "X-Remote-User: system:apiserver"])
        .args(["--header", "X-Remote-Group: system:masters"])
        .arg(format!("https://127.0.0.1:{}{ROUTE}", fixture.env.api_port))
        .output();
    String::from_utf8(output.unwrap().stdout).unwrap()
}

pub(super) fn only_the_api_server_may_send_a_review(fixture: &Fixture) {
    let Fixture { alice, bob, env } = fixture;
    // Without this right, the API server would refuse the user before the operator could.
    let bind = "create clusterrolebinding mallory --clusterrole=cluster-admin --user=mallory";
    env.admin.run(&bind.split(' ').collect::<Vec<_>>()).unwrap();
    let path = alice.config_map("refused");
    let review = review_of_delete(fixture, &path).to_string();
    for flags in [&[][..], &["--as=mallory"]] {
        let error = post(fixture, flags, &review).unwrap_err();
        assert!(error.to_string().contains("Forbidden"), "{error}");
    }
    let code = post_directly(fixture, &review);
    assert!(code == "401" || code == "403", "{code}");
    assert_eq!(fixture.reviews("forbidden"), 3.0);
    bob.delete(&path).unwrap();
    fixture.assert_authors(&path, &["alice", "bob"]);

    // From the API server, the same review does contradict Bob's.
    let path = alice.config_map("accepted");
    let review = review_of_delete(fixture, &path).to_string();
    post(fixture, &AS_API_SERVER, &review).unwrap();
    bob.delete(&path).unwrap();
    fixture.assert_authors(&path, &["alice", UNRESOLVED]);
}

pub(super) fn malformed_and_oversized_reviews_pause_attribution(fixture: &Fixture) {
    let Fixture { alice, bob, .. } = fixture;
    let valid = review_of_delete(fixture, &alice.config_map("reviewed")).to_string();
    let truncated = valid[..valid.len() / 2].to_owned();
    let padded = valid + &" ".repeat(MAX_REVIEW_BYTES);
    for (outcome, body) in [("malformed", truncated), ("too_large", padded)] {
        fixture.wait_named();
        let paused = fixture.resolutions("paused");
        post(fixture, &AS_API_SERVER, &body).unwrap_err();
        assert_eq!(fixture.reviews(outcome), 1.0, "{outcome}");
        let path = alice.config_map_with(json!({"generateName": "paused-"}));
        bob.edit(&path, outcome).unwrap();
        fixture.assert_authors(&path, &["alice", UNRESOLVED]);
        assert_eq!(fixture.resolutions("paused"), paused + 1.0, "{outcome}");
    }
    let provider = fixture
        .env
        .conditions(e2e::env::OPERATOR_NAMESPACE, "kubeprovider/local");
    provider
        .wait_for("AuthorsResolved", ["False", "AuthorUnresolved", "paused"])
        .unwrap();
}
