//! Empty repositories, and missing or deleted branches and HEADs.

use e2e::env::{FOLDER, TestEnv};

use super::{Tenant, cases, run_concurrently, start_env};

#[test]
fn missing_branches_are_created_and_missing_parents_are_reported() {
    // Poll often, so that branch changes are noticed without an edit.
    let mut env = start_env(&["--git-refresh-interval=3s"]);
    run_concurrently(
        &env,
        cases![
            an_empty_repository_gains_refs,
            an_empty_repository_gets_its_first_commit,
            a_detached_head,
            a_head_without_a_branch_and_a_named_parent,
            a_head_without_a_branch,
            a_repository_with_a_tag_alone,
            a_deleted_branch_with_a_named_parent,
            the_default_branch_is_deleted,
            a_merged_branch_is_deleted,
            an_idle_branch_gets_no_commit,
            a_new_branch_starts_at_the_latest_parent,
            a_parent_without_a_common_commit,
            a_named_parent_that_is_missing,
        ],
    );
    env.stop_operator().unwrap();
}

fn an_empty_repository_gains_refs(env: &TestEnv, case: &str) {
    let tenant = Tenant::empty(env, case);
    let mut mirror = tenant.mirror();
    "live".clone_into(&mut mirror.branch);
    tenant.start(&mirror);
    let seeded = tenant.repository.seed(&[("README.md", "# Theirs\n")]);
    let theirs = seeded.unwrap();
    tenant.edit("settings", "first");
    tenant.wait_on("live", "settings", "first");
    let oracle = tenant.oracle("live", &[&theirs]);
    assert_eq!(oracle.commits().unwrap().len(), 2, "unexpected root commit");
    tenant.check_edits(&oracle, "settings", &["first"]);
}

fn an_empty_repository_gets_its_first_commit(env: &TestEnv, case: &str) {
    let tenant = Tenant::empty(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
    tenant.publish("settings", "second");
    let oracle = tenant.oracle("main", &[]);
    assert_eq!(oracle.commits().unwrap().len(), 2);
    tenant.check_edits(&oracle, "settings", &["first", "second"]);
}

fn a_detached_head(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let before = tenant.tip("main");
    let detach = ["update-ref", "--no-deref", "HEAD", &before];
    tenant.repository.git(&detach).unwrap();
    let mut mirror = tenant.mirror();
    "live".clone_into(&mut mirror.branch);
    tenant.start(&mirror);
    tenant.edit("settings", "first");
    tenant.wait_on("live", "settings", "first");
    let oracle = tenant.oracle("live", &[&before]);
    assert_eq!(oracle.commits().unwrap().len(), 2);
}

fn a_head_without_a_branch_and_a_named_parent(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let before = tenant.tip("main");
    let dangle = ["symbolic-ref", "HEAD", "refs/heads/nowhere"];
    tenant.repository.git(&dangle).unwrap();
    let mut mirror = tenant.mirror();
    "live".clone_into(&mut mirror.branch);
    mirror.parent = Some("main".to_owned());
    tenant.start(&mirror);
    tenant.edit("settings", "first");
    tenant.wait_on("live", "settings", "first");
    let oracle = tenant.oracle("live", &[&before]);
    assert_eq!(oracle.commits().unwrap().len(), 2);
}

/// Checks that nothing is pushed until `repair` restores the parent, and that the edit is then based on it.
fn waits_for_its_parent(
    env: &TestEnv,
    case: &str,
    parent: Option<&str>,
    damage: impl FnOnce(&Tenant<'_>),
    repair: impl FnOnce(&Tenant<'_>),
) {
    let tenant = Tenant::seeded(env, case);
    let before = tenant.tip("main");
    damage(&tenant);
    let mut mirror = tenant.mirror();
    "live".clone_into(&mut mirror.branch);
    mirror.parent = parent.map(str::to_owned);
    env.start_mirror(&mirror).unwrap();
    tenant.wait_branch(["False", "ParentBranchNotFound", "live"]);
    tenant.edit("settings", "first");
    tenant.edit("settings", "second");
    tenant.wait_branch(["False", "ParentBranchNotFound", "next attempt at 20"]);
    assert_eq!(tenant.repository.branch("live"), None);
    assert_eq!(tenant.pushes(), 0);
    repair(&tenant);
    tenant.wait_on("live", "settings", "second");
    let oracle = tenant.oracle("live", &[&before]);
    let [first, ..] = &oracle.commits().unwrap()[..] else {
        panic!("no commits")
    };
    assert_eq!(*first, before, "unexpected root commit");
}

fn a_head_without_a_branch(env: &TestEnv, case: &str) {
    let point = |tenant: &Tenant<'_>, branch: &str| {
        let reference = format!("refs/heads/{branch}");
        let point = ["symbolic-ref", "HEAD", &reference];
        tenant.repository.git(&point).unwrap();
    };
    waits_for_its_parent(
        env,
        case,
        None,
        |tenant| point(tenant, "nowhere"),
        |tenant| point(tenant, "main"),
    );
}

fn a_repository_with_a_tag_alone(env: &TestEnv, case: &str) {
    let run = |tenant: &Tenant<'_>, arguments: &[&str]| {
        tenant.repository.git(arguments).unwrap();
    };
    waits_for_its_parent(
        env,
        case,
        None,
        |tenant| {
            run(tenant, &["tag", "v1", "main"]);
            run(tenant, &["update-ref", "-d", "refs/heads/main"]);
        },
        |tenant| run(tenant, &["update-ref", "refs/heads/main", "v1"]),
    );
}

fn a_named_parent_that_is_missing(env: &TestEnv, case: &str) {
    waits_for_its_parent(
        env,
        case,
        Some("release/1.2"),
        |_| {},
        |tenant| {
            let branch = ["branch", "release/1.2", "main"];
            tenant.repository.git(&branch).unwrap();
        },
    );
}

fn a_deleted_branch_with_a_named_parent(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let branch = ["branch", "stable", "main"];
    tenant.repository.git(&branch).unwrap();
    let mut mirror = tenant.mirror();
    "live".clone_into(&mut mirror.branch);
    mirror.parent = Some("stable".to_owned());
    tenant.start(&mirror);
    tenant.edit("settings", "first");
    tenant.wait_on("live", "settings", "first");
    // Advance the parent and delete the branch.
    let peer = tenant.peer();
    peer.git(&["checkout", "--quiet", "stable"]).unwrap();
    peer.write("stable.txt", "theirs\n").unwrap();
    let theirs = peer.commit("stable goes on").unwrap();
    peer.push().unwrap();
    let away = ["update-ref", "-d", "refs/heads/live"];
    tenant.repository.git(&away).unwrap();
    tenant.edit("settings", "second");
    tenant.wait_on("live", "settings", "second");
    let oracle = tenant.oracle("live", &[&theirs]);
    assert_eq!(
        oracle
            .values(&tenant.path("settings"), "is")
            .unwrap()
            .last()
            .unwrap(),
        "second"
    );
}

fn the_default_branch_is_deleted(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
    tenant.wait_ready();
    let before = tenant.tip("main");
    for arguments in [
        &["tag", "kept", "main"][..],
        &["update-ref", "-d", "refs/heads/main"],
    ] {
        tenant.repository.git(arguments).unwrap();
    }
    tenant.edit("settings", "second");
    tenant.wait_branch(["False", "ParentBranchNotFound", "main"]);
    assert_eq!(tenant.repository.branch("main"), None, "no orphan");
    let back = ["update-ref", "refs/heads/main", "kept"];
    tenant.repository.git(&back).unwrap();
    tenant.wait("settings", "second");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first", "second"]);
}

fn a_merged_branch_is_deleted(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    "reverser/edits".clone_into(&mut mirror.branch);
    mirror.parent = Some("main".to_owned());
    tenant.start(&mirror);
    tenant.edit("settings", "first");
    tenant.wait_on("reverser/edits", "settings", "first");
    let merged = tenant.tip("reverser/edits");
    let merge = ["update-ref", "refs/heads/main", &merged];
    tenant.repository.git(&merge).unwrap();
    let away = ["branch", "-D", "reverser/edits"];
    tenant.repository.git(&away).unwrap();
    tenant.wait_polls(2);
    assert_eq!(tenant.repository.branch("reverser/edits"), None);
    let theirs = tenant.push_as_peer("theirs.txt");
    tenant.edit("settings", "second");
    tenant.wait_on("reverser/edits", "settings", "second");
    let oracle = tenant.oracle("reverser/edits", &[&merged, &theirs]);
    tenant.check_edits(&oracle, "settings", &["first", "second"]);
    assert_eq!(tenant.tip("reverser/edits~1"), theirs);
}

fn an_idle_branch_gets_no_commit(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
    let before = tenant.tip("main");
    for round in 0..5 {
        let when = format!("reconcile.configbutler.ai/requestedAt={round}");
        let target = [
            "annotate",
            "gittarget",
            "demo",
            "-n",
            &tenant.name,
            "--overwrite",
            &when,
        ];
        env.admin.run(&target).unwrap();
        tenant.wait_polls(1);
    }
    assert_eq!(tenant.tip("main"), before, "nothing was committed");
    assert_eq!(tenant.pushes(), 1);
    tenant.oracle("main", &[&before]);
}

fn a_new_branch_starts_at_the_latest_parent(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    "late".clone_into(&mut mirror.branch);
    tenant.start(&mirror);
    let peer = tenant.peer();
    for round in 0..10 {
        peer.write("theirs.txt", &format!("{round}\n")).unwrap();
        peer.commit(&format!("theirs {round}")).unwrap();
    }
    peer.push().unwrap();
    let theirs = peer.head().unwrap();
    tenant.edit("settings", "first");
    tenant.wait_on("late", "settings", "first");
    tenant.edit("settings", "second");
    tenant.wait_on("late", "settings", "second");
    let oracle = tenant.oracle("late", &[&theirs]);
    tenant.check_edits(&oracle, "settings", &["first", "second"]);
    assert_eq!(tenant.tip("late~2"), theirs);
}

fn a_parent_without_a_common_commit(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let peer = tenant.peer();
    let orphan = ["checkout", "--quiet", "--orphan", "release/1.2"];
    peer.git(&orphan).unwrap();
    let file = format!("{FOLDER}/NOTES.md");
    peer.write(&file, "theirs\n").unwrap();
    let theirs = peer.commit("a release").unwrap();
    peer.push().unwrap();
    let mut mirror = tenant.mirror();
    "edits".clone_into(&mut mirror.branch);
    mirror.parent = Some("release/1.2".to_owned());
    tenant.start(&mirror);
    tenant.edit("settings", "first");
    tenant.wait_on("edits", "settings", "first");
    tenant.oracle("edits", &[&theirs]);
    assert_eq!(tenant.tip("edits~1"), theirs);
}
