//! The warning about an edit that will not be written.

use e2e::env::TEAM;
use serde_json::json;

use super::fixture::{Fixture, options};
use super::objects::OURS;

#[test]
fn only_an_editor_of_a_charts_object_is_warned() {
    let mut fixture = Fixture::prepare(&options());
    let edits = json!({"spec": {"capture": "Edits"}});
    fixture
        .alice
        .api
        .merge(&format!("{OURS}/gittargets/demo"), &edits)
        .unwrap();
    fixture.start();
    let labels = json!({"helm.toolkit.fluxcd.io/name": "ingress", "helm.toolkit.fluxcd.io/namespace": "platform"});
    fixture
        .alice
        .config_map_with(json!({"name": "chart", "labels": labels}));
    fixture.alice.config_map("plain");
    fixture.alice.config_map_with(json!({"name": "release", "labels": {"app.kubernetes.io/managed-by": "Helm"}, "annotations": {"meta.helm.sh/release-name": "shop"}}));

    for (name, user, manager, is_warned) in [
        ("chart", "alice", "kubectl-label", true),
        ("release", "alice", "kubectl-label", true),
        ("plain", "alice", "kubectl-label", false),
        ("chart", "alice", "helm-controller", false),
        ("chart", "system:serviceaccount:tools:robot", "robot", false),
    ] {
        let command = format!(
            "label -n {TEAM} configmap/{name} {manager}=yes --field-manager={manager} --as={user} --as-group=system:masters"
        );
        let words: Vec<_> = command.split(' ').collect();
        let output = fixture.env.admin.output_with_input(&words, "").unwrap();
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success() && !printed.contains("platform"),
            "{printed}"
        );
        assert_eq!(
            printed.contains("will not commit"),
            is_warned,
            "{command}: {printed}"
        );
    }
}
