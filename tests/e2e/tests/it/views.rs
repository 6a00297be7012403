//! The BranchStatus view: its content during an outage, and its authorization.

use e2e::env::{EnvOptions, TEAM, TestEnv};
use testkit::{Person, wait};

#[test]
fn pending_writes_and_the_retry_time_are_shown_while_the_git_host_is_down() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_ready("demo").unwrap();
    env.git.stop();
    env.admin
        .run(&[
            "create",
            "configmap",
            "waits",
            "-n",
            TEAM,
            "--from-literal=a=b",
        ])
        .unwrap();
    let row = wait::until("a row with the error", wait::GENEROUS, || {
        let text = env
            .admin
            .run(&["get", "branchstatuses", "-A", "-o", "wide"])
            .ok()?;
        text.contains("Unreachable").then_some(text)
    })
    .unwrap();
    let header = row.lines().next().unwrap();
    for column in ["READY", "PENDING", "NEXT RETRY", "INTAKE", "MESSAGE"] {
        assert!(header.contains(column), "{header}");
    }
    let view = env
        .admin
        .json(&["get", "branchstatus", "main", "-n", TEAM])
        .unwrap();
    assert_eq!(view["status"]["pendingObjects"], 1, "{view}");
    assert!(view["status"]["nextRetryAt"].is_string(), "{view}");
    // The target's message must match the view.
    let since = view["status"]["failingSince"].as_str().unwrap();
    let failed = view["status"]["message"].as_str().unwrap();
    let message = wait::until("the target to report the error", wait::GENEROUS, || {
        let rows = env
            .admin
            .run(&["get", "gittargets", "-n", TEAM, "-o", "wide"])
            .ok()?;
        let row = rows
            .lines()
            .find(|row| row.starts_with("demo "))?
            .to_owned();
        let has_retry_time = |row: &str| {
            let view = env
                .admin
                .json(&["get", "branchstatus", "main", "-n", TEAM])
                .ok()?;
            let retry = view["status"]["nextRetryAt"].as_str()?;
            row.contains(retry).then_some(())
        };
        let is_failing = row.contains(" False ") && row.contains("Progressing");
        (is_failing && row.contains(failed) && row.contains(since))
            .then(|| has_retry_time(&row))
            .flatten()?;
        Some(row)
    });
    let message = message.unwrap_or_else(|error| panic!("{error}: {}", env.explain("demo")));
    eprintln!("{row}\n{message}");
    env.git.resume().unwrap();
    env.wait_file("team-a/configmaps/waits.yaml", |text| text.contains("a: b"))
        .unwrap();
    env.wait_ready("demo").unwrap();
    let columns = env.admin.run(&["get", "gittargets", "-n", TEAM]).unwrap();
    let header: Vec<&str> = columns.lines().next().unwrap().split_whitespace().collect();
    assert_eq!(
        header,
        [
            "NAME",
            "READY",
            "REASON",
            "BRANCH",
            "PATH",
            "COMMIT",
            "PENDING",
            "AGE",
            "APPLIEDBY",
            "INSYNC"
        ]
    );
    env.stop_operator().unwrap();
}

#[test]
fn listing_branch_statuses_requires_rbac_permission() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_ready("demo").unwrap();
    let person = env.control_plane.person(&Person::named("carol")).unwrap();
    let carol = env.control_plane.kubectl(&person).unwrap();
    let refused = carol
        .refused(&["get", "branchstatuses", "-n", TEAM])
        .unwrap();
    assert!(
        refused.contains("Forbidden") || refused.contains("forbidden"),
        "{refused}"
    );
    env.admin
        .apply(&format!(
            r#"
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{name: viewer, namespace: {TEAM}}}
rules: [{{apiGroups: [views.configbutler.ai], resources: [branchstatuses], verbs: [get, list]}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{name: viewer, namespace: {TEAM}}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: Role, name: viewer}}
subjects: [{{kind: User, name: carol, apiGroup: rbac.authorization.k8s.io}}]
"#
        ))
        .unwrap();
    let rows = wait::until_ok("carol's rows", wait::GENEROUS, || {
        carol.run(&["get", "branchstatuses", "-n", TEAM])
    });
    assert!(rows.unwrap().contains("main"));
    env.stop_operator().unwrap();
}
