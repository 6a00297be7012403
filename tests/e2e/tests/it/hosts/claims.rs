//! Two namespaces that want one branch.

use e2e::mirror::Mirror;
use serde_json::json;

use super::{Tenant, stage};

#[test]
fn the_second_claim_names_the_holder_and_takes_over_when_the_grant_is_revoked() {
    let mut stage = stage(&[]);
    let first = Tenant::seeded(&stage, "first");
    first.start(&first.mirror());
    let second = Tenant {
        name: "second".to_owned(),
        ..Tenant::again(&stage, "first")
    };
    let namespace = second.name.clone();
    stage
        .start_mirror(&Mirror {
            namespace,
            ..first.mirror()
        })
        .unwrap();
    second.wait_branch(["False", "BranchConflict", "GitBranch first/main holds"]);
    second.edit("settings", "theirs");
    first.publish("settings", "ours");
    assert!(
        first
            .repository
            .file("main", &second.path("settings"))
            .is_err()
    );

    let grant = json!({"consumerNamespaces": {"from": "Same"}, "branchPatterns": ["other"]});
    let patch = json!({"spec": {"allowedGitBranches": [grant]}}).to_string();
    let revoke = [
        "patch",
        "gitprovider/platform",
        "-n",
        "first",
        "--type=merge",
        "-p",
        &patch,
    ];
    stage.admin.run(&revoke).unwrap();
    second.wait("settings", "theirs");
    second.wait_ready();
    let conditions = stage.conditions("first", "gitbranch/main");
    conditions
        .wait("Stalled", |found| found.status == "True")
        .unwrap();
    first.wait("settings", "ours");
    stage.stop_operator().unwrap();
}
