//! Concurrent pushes before and during a push session, and rewritten history.

use e2e::env::{FOLDER, TestEnv};

use super::{OUT_OF_QUARANTINE, Tenant, cases, run_concurrently, start_env};

#[test]
fn edits_are_replayed_on_concurrent_commits_without_overwriting_them() {
    let mut env = start_env(&[]);
    run_concurrently(
        &env,
        cases![
            somebody_pushes_between_two_edits,
            the_branch_moves_within_the_session,
            somebody_creates_the_branch_first,
            the_parent_moves_before_the_branch_is_created,
            the_branch_is_set_back,
            the_branch_is_rewritten_from_another_root,
            somebody_commits_the_same_bytes_first,
            pruning_keeps_unmanaged_files,
        ],
    );
    env.stop_operator().unwrap();
}

/// Runs the script once on the server, after the next push's objects arrive and before its ref update.
fn during_next_push(tenant: &Tenant<'_>, script: &str) {
    let script = format!("#!/bin/sh\nset -e\nrm \"$0\"\n{OUT_OF_QUARANTINE}{script}\n");
    tenant
        .repository
        .install_hook("pre-receive", &script)
        .unwrap();
}

fn somebody_pushes_between_two_edits(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    let mut kept = vec![tenant.tip("main")];
    for value in ["first", "second", "third"] {
        tenant.publish("settings", value);
        kept.push(tenant.push_as_peer(&format!("{value}.txt")));
    }
    let kept: Vec<&str> = kept.iter().map(String::as_str).collect();
    let oracle = tenant.oracle("main", &kept);
    assert_eq!(oracle.commits().unwrap().len(), 7);
    tenant.check_edits(&oracle, "settings", &["first", "second", "third"]);
}

fn the_branch_moves_within_the_session(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    during_next_push(
        &tenant,
        "git update-ref refs/heads/main \"$(git commit-tree -p main -m theirs 'main^{tree}')\"",
    );
    tenant.publish("settings", "first");
    let oracle = tenant.oracle("main", &[]);
    let subjects = oracle.subjects().unwrap();
    assert_eq!(subjects[..2], ["Seed the repository", "theirs"]);
    assert_eq!(subjects.len(), 3, "{subjects:?}");
    tenant.check_edits(&oracle, "settings", &["first"]);
    assert_eq!(tenant.pushes(), 2, "one replay");
}

fn somebody_creates_the_branch_first(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    "live".clone_into(&mut mirror.branch);
    tenant.start(&mirror);
    during_next_push(
        &tenant,
        "git update-ref refs/heads/live \"$(git commit-tree -p main -m theirs 'main^{tree}')\"",
    );
    tenant.edit("settings", "first");
    tenant.wait_on("live", "settings", "first");
    let oracle = tenant.oracle("live", &[]);
    let subjects = oracle.subjects().unwrap();
    assert_eq!(subjects[..2], ["Seed the repository", "theirs"]);
    assert_eq!(subjects.len(), 3, "{subjects:?}");
}

fn the_parent_moves_before_the_branch_is_created(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    "live".clone_into(&mut mirror.branch);
    tenant.start(&mirror);
    // The operator first sees this commit in its push session.
    let theirs = tenant.push_as_peer("theirs.txt");
    tenant.edit("settings", "first");
    tenant.wait_on("live", "settings", "first");
    let oracle = tenant.oracle("live", &[&theirs]);
    assert_eq!(oracle.commits().unwrap().len(), 3);
    assert_eq!(tenant.tip("live~1"), theirs);
}

fn the_branch_is_set_back(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
    let back = tenant.tip("main");
    tenant.publish("settings", "second");
    tenant.wait_ready();
    let set = ["update-ref", "refs/heads/main", &back];
    tenant.repository.git(&set).unwrap();
    tenant.publish("settings", "third");
    let oracle = tenant.oracle("main", &[&back]);
    let values = oracle.values(&tenant.path("settings"), "is").unwrap();
    assert_eq!(values.first().unwrap(), "first");
    assert_eq!(values.last().unwrap(), "third");
}

fn the_branch_is_rewritten_from_another_root(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
    let peer = tenant.peer();
    let orphan = ["checkout", "--quiet", "--orphan", "anew"];
    peer.git(&orphan).unwrap();
    peer.git(&["rm", "-r", "--quiet", "--cached", "."]).unwrap();
    peer.write("theirs.txt", "theirs\n").unwrap();
    let theirs = peer.commit("another root").unwrap();
    peer.push().unwrap();
    let set = ["update-ref", "refs/heads/main", &theirs];
    tenant.repository.git(&set).unwrap();
    tenant.publish("settings", "second");
    let oracle = tenant.oracle("main", &[&theirs]);
    assert_eq!(oracle.commits().unwrap()[0], theirs);
}

fn somebody_commits_the_same_bytes_first(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
    let peer = tenant.peer();
    let path = tenant.path("settings");
    let text = peer.read(&path).unwrap();
    peer.write(&path, &text.replace("is: first", "is: second"))
        .unwrap();
    let theirs = peer.commit("the same").unwrap();
    peer.push().unwrap();
    tenant.edit("settings", "second");
    // Once this is published, the previous edit has been planned.
    tenant.publish("other", "marker");
    let oracle = tenant.oracle("main", &[&theirs]);
    tenant.check_edits(&oracle, "settings", &["first", "second"]);
    assert_eq!(oracle.commits().unwrap().len(), 4);
}

fn pruning_keeps_unmanaged_files(env: &TestEnv, case: &str) {
    let tenant = Tenant::empty(env, case);
    let foreign = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: keep}\n";
    let notes = format!("{FOLDER}/NOTES.md");
    let stale = tenant.path("stale");
    let document = foreign.replace(
        "name: keep",
        &format!("name: stale, namespace: {}", tenant.name),
    );
    let seed = [
        ("infra/keep.yaml", foreign),
        (&notes, "# Notes\n"),
        (&stale, &document),
    ];
    let before = tenant.repository.seed(&seed).unwrap();
    let mut mirror = tenant.mirror();
    "Always".clone_into(&mut mirror.prune);
    tenant.start(&mirror);
    tenant.publish("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    let files = oracle.files().unwrap();
    for kept in ["infra/keep.yaml", &notes] {
        assert!(files.iter().any(|file| file == kept), "{kept}: {files:?}");
    }
    assert!(!files.contains(&stale), "what is managed is pruned");
    let outside = [
        "diff",
        "--name-only",
        &before,
        "main",
        "--",
        ":!clusters/demo",
    ];
    assert_eq!(tenant.repository.git(&outside).unwrap(), "");
}
