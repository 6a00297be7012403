//! Flux applies the parent.

use e2e::api;
use e2e::env::FOLDER;
use serde_json::json;
use testkit::pull_requests::{MergeMethod, State};

use super::case::{Case, QUIET};

const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";
const SOURCE: &str = "source.toolkit.fluxcd.io/v1";
const KUSTOMIZE: &str = "kustomize.toolkit.fluxcd.io/v1";

pub(super) fn a_reverted_edit_stays_proposed_and_returns_with_the_merge(case: &mut Case<'_>) {
    let name = case.name;
    let source = format!("/apis/{SOURCE}/namespaces/{name}/gitrepositories/flux");
    let applier = format!("/apis/{KUSTOMIZE}/namespaces/{name}/kustomizations/flux");
    let web = api::config_map(name, "web");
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
}
