//! Two GitBranches in different namespaces that name the same branch.

use e2e::mirror::Mirror;
use serde_json::json;

use super::{Tenant, start_env};

#[test]
fn a_conflicting_git_branch_takes_over_when_the_owners_grant_is_revoked() {
    let mut env = start_env(&[]);
    let first = Tenant::seeded(&env, "first");
    first.start(&first.mirror());
    let second = Tenant {
        name: "second".to_owned(),
        ..Tenant::existing(&env, "first")
    };
    let namespace = second.name.clone();
    env.start_mirror(&Mirror {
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
    env.admin.run(&revoke).unwrap();
    second.wait("settings", "theirs");
    second.wait_ready();
    let conditions = env.conditions("first", "gitbranch/main");
    conditions
        .wait("Stalled", |found| found.status == "True")
        .unwrap();
    first.wait("settings", "ours");
    env.stop_operator().unwrap();
}
