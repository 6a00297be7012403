//! Flux applies the parent.

use e2e::api;
use e2e::env::FOLDER;
use serde_json::json;
use testkit::pull_requests::{MergeMethod, State};

use super::case::{Case, QUIET, file};

pub(super) const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";
const SOURCE: &str = "source.toolkit.fluxcd.io/v1";
const KUSTOMIZE: &str = "kustomize.toolkit.fluxcd.io/v1";

/// Returns the paths of the GitRepository and the Kustomization. Only requests move them.
pub(super) fn apply_and_connect(case: &Case<'_>) -> [String; 2] {
    let name = case.name;
    let source = format!("/apis/{SOURCE}/namespaces/{name}/gitrepositories/flux");
    let applier = format!("/apis/{KUSTOMIZE}/namespaces/{name}/kustomizations/flux");
    let metadata = json!({"name": "flux", "namespace": name});
    // So that Flux creates them, and owns every field.
    case.delete(&format!("/api/v1/namespaces/{name}/configmaps"));
    case.create(json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": case.host.credential()}));
    let repository = json!({
        "apiVersion": SOURCE, "kind": "GitRepository", "metadata": metadata,
        "spec": {"url": case.host.url(), "ref": {"branch": "main"}, "secretRef": {"name": "flux"}, "interval": "1h"},
    });
    case.cluster.admin.apply_all(&[repository]).unwrap();
    case.wait_text(&source, "/status/artifact/revision", "main@");
    case.create(json!({
        "apiVersion": KUSTOMIZE, "kind": "Kustomization", "metadata": metadata,
        "spec": {"sourceRef": {"kind": "GitRepository", "name": "flux"}, "path": FOLDER, "prune": true, "interval": "1h"},
    }));
    case.wait_text(&applier, "/status/lastAppliedRevision", "main@");
    case.connect();
    case.wait_text(&case.path("gittargets/demo"), "/status/appliedBy", "Flux");
    [source, applier]
}

pub(super) fn a_reverted_edit_stays_proposed_and_returns_with_the_merge(case: &mut Case<'_>) {
    let [source, applier] = apply_and_connect(case);
    let web = api::config_map(case.name, "web");
    case.set_color("red");
    let pull = case.wait_proposed(1, &["color: red"]);
    case.request(&applier, REQUESTED_AT);
    case.wait_text(&web, "/data/color", "blue");
    case.stay_quiet(QUIET, &[State::Open]);
    assert_eq!(case.authors(), ["alice"]);

    // The operator sees the merge while the cluster still has the old value.
    case.merge(&pull, MergeMethod::Squash);
    case.reconcile();
    case.wait_finished("Merged");
    case.request(&source, REQUESTED_AT);
    case.wait_text(&web, "/data/color", "red");
    case.stay_quiet(QUIET, &[State::Merged]);
    assert_eq!(case.tip(), None);

    a_list_that_replaces_a_reverted_one_is_reported(case, &source, &applier);
}

fn a_list_that_replaces_a_reverted_one_is_reported(case: &Case<'_>, source: &str, applier: &str) {
    let name = case.name;
    let role = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{name}/roles/reader");
    let document = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "reader", "namespace": name},
        "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}],
    });
    case.create(json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "WatchRule", "metadata": {"name": "roles"},
        "spec": {"gitTargetRef": {"name": "demo"}, "rules": [{"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["roles"]}]},
    }));
    let clone = case.host.checkout().unwrap();
    clone
        .write(&file("reader"), &serde_yaml::to_string(&document).unwrap())
        .unwrap();
    clone.commit("Add a role").unwrap();
    clone.push().unwrap();
    case.request(source, REQUESTED_AT);
    case.wait_text(
        applier,
        "/status/lastAppliedRevision",
        &clone.head().unwrap(),
    );
    case.reconcile();
    let allow = |verb: &str| {
        let mut rules = document["rules"].clone();
        rules[0]["verbs"] = json!(["get", verb]);
        case.patch(
            &format!("{role}?fieldManager=kubectl-edit"),
            &json!({"rules": rules}),
        );
        case.wait_pushed("reader", verb);
        case.git(&["log", "-1", "--format=%B", case.branch])
            .unwrap()
    };

    allow("list");
    let correction = allow("watch");
    assert!(!correction.contains("may undo"), "{correction}");

    let proposed = case.tip().unwrap();
    case.request(applier, REQUESTED_AT);
    case.wait_text(&role, "/rules/0/verbs", r#"["get"]"#);
    let message = allow("patch");
    assert!(
        message.contains(&format!("may undo what commit {}", &proposed[..7])),
        "{message}"
    );
    let events =
        format!("/api/v1/namespaces/{name}/events?fieldSelector=reason%3DCommitOverwritten");
    case.wait_text(&events, "/items", &proposed[..7]);
}
