//! Hosts that reject or delay a push.

use std::fs;

use e2e::env::{GIT_PASSWORD, TestEnv};
use testkit::wait;

use super::{Tenant, cases, run_concurrently, start_env};

/// A fake token in GitHub's format.
const TOKEN: &str = "ghp_9kD2wQe7RtYuIoPaSdFgHjKlZxCvBnM1q2W3";

#[test]
fn rejected_pushes_report_the_hosts_message_and_are_retried() {
    let mut env = start_env(&[]);
    run_concurrently(
        &env,
        cases![
            an_update_hook_refuses,
            a_pre_receive_hook_refuses,
            a_hidden_branch,
            a_lock_is_held,
            a_branch_name_is_a_prefix_of_another,
            a_hook_that_takes_35_seconds,
        ],
    );
    env.stop_operator().unwrap();
}

fn an_update_hook_refuses(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "before");
    tenant.wait_ready();
    let before = tenant.tip("main");
    let pushes = tenant.pushes();
    let script = format!(
        "#!/bin/sh
printf '\\033]0;owned\\007frozen until Monday\\r\\n\\tsee https://bot:hunter2@rules.test/x\\000 {TOKEN} {GIT_PASSWORD}\\n' >&2
exit 1
"
    );
    tenant.repository.install_hook("update", &script).unwrap();
    tenant.edit("settings", "first");
    let message = tenant.wait_branch(["False", "PushRefused", "frozen until Monday"]);
    assert!(
        message.contains("since 20") && message.contains("next attempt at 20"),
        "{message}"
    );
    assert!(message.contains("rules.test"), "{message}");
    for secret in [TOKEN, "hunter2", GIT_PASSWORD] {
        assert!(!message.contains(secret), "{message}");
        assert!(!env.operator().unwrap().log().contains(secret));
    }
    assert!(!message.chars().any(char::is_control), "{message:?}");
    let conditions = env.conditions(&tenant.name, "gitbranch/main");
    let reconciling = conditions.get("Reconciling").unwrap().unwrap();
    assert_eq!(reconciling.status, "True");
    // Another edit is queued and does not shorten the backoff.
    tenant.edit("settings", "second");
    let object = ["get", "gitbranch/main", "-n", &tenant.name];
    let object = env.admin.json(&object).unwrap();
    let shown = object["status"]["remote"]["commit"].as_str().unwrap();
    let real = tenant.repository.commits("main").unwrap();
    assert!(
        real.iter().any(|commit| commit == shown),
        "{shown} was refused"
    );
    let view = ["get", "branchstatus", "main", "-n", &tenant.name];
    wait::until("both edits to wait", wait::GENEROUS, || {
        let view = env.admin.json(&view).ok()?;
        (view["status"]["pendingObjects"] == 2).then_some(())
    })
    .unwrap();
    assert_eq!(tenant.tip("main"), before);
    tenant.repository.require_fast_forwards().unwrap();
    tenant.wait("settings", "second");
    let oracle = tenant.oracle("main", &[&before]);
    // One push was rejected and one succeeded; a slow machine may fit in further attempts of three pushes each.
    let attempts = tenant.pushes() - pushes;
    assert!((2..=8).contains(&attempts), "{attempts} attempts");
    tenant.check_edits(&oracle, "settings", &["before", "first", "second"]);
    assert_eq!(oracle.commits().unwrap().len(), 4);
}

fn a_pre_receive_hook_refuses(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    let before = tenant.tip("main");
    // A typical push rule about authors.
    let script = "#!/bin/sh
while read -r old new reference; do
    if git log --format=%ae \"$old..$new\" | grep -qv '@corp.test$'; then
        echo 'GL-HOOK-ERR: author domain not allowed' >&2
        echo 'ask the platform team' >&2
        exit 1
    fi
done
";
    tenant
        .repository
        .install_hook("pre-receive", script)
        .unwrap();
    tenant.edit("settings", "first");
    let message = tenant.wait_branch(["False", "PushRefused", "author domain not allowed"]);
    assert!(message.contains("ask the platform team"), "{message}");
    // The message names the commit and its author.
    assert!(
        message.contains("refused the push of commit ")
            && message.contains(" by GitOps Reverser <"),
        "{message}"
    );
    // The second attempt follows the first backoff.
    wait::until("the next attempt", wait::GENEROUS, || {
        (tenant.pushes() >= 2).then_some(())
    })
    .unwrap();
    assert_eq!(tenant.tip("main"), before);
    tenant.repository.remove_hook("pre-receive").unwrap();
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    assert_eq!(tenant.pushes(), 3, "two were refused and one landed");
    tenant.check_edits(&oracle, "settings", &["first"]);
    assert_eq!(oracle.commits().unwrap().len(), 2);
}

fn a_hidden_branch(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    let before = tenant.tip("main");
    let hide = ["config", "receive.hideRefs", "refs/heads/main"];
    tenant.repository.git(&hide).unwrap();
    tenant.edit("settings", "first");
    tenant.wait_branch([
        "False",
        "PushRefused",
        "advertises branch main for fetch but not for push",
    ]);
    assert_eq!(tenant.tip("main"), before);
    let show = ["config", "--unset", "receive.hideRefs"];
    tenant.repository.git(&show).unwrap();
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first"]);
}

fn a_lock_is_held(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    let before = tenant.tip("main");
    let lock = tenant.repository.path().join("refs/heads/main.lock");
    fs::write(&lock, "").unwrap();
    tenant.edit("settings", "first");
    // A ref lock is retried like a lost race, and not reported as a rejection.
    tenant.wait_branch(["False", "Progressing", "could not update the branch"]);
    assert_eq!(tenant.tip("main"), before);
    fs::remove_file(&lock).unwrap();
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first"]);
}

fn a_branch_name_is_a_prefix_of_another(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let before = tenant.tip("main");
    let branch = ["branch", "topic/old", "main"];
    tenant.repository.git(&branch).unwrap();
    let mut mirror = tenant.mirror();
    "topic".clone_into(&mut mirror.branch);
    tenant.start(&mirror);
    tenant.edit("settings", "first");
    let message = tenant.wait_branch(["False", "PushRefused", "topic/old"]);
    assert!(message.contains("topic conflicts with"), "{message}");
    assert_eq!(tenant.pushes(), 0, "nothing was sent");
    let away = ["branch", "-D", "topic/old"];
    tenant.repository.git(&away).unwrap();
    tenant.wait_on("topic", "settings", "first");
    let oracle = tenant.oracle("topic", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first"]);
}

fn a_hook_that_takes_35_seconds(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    let before = tenant.tip("main");
    let script = "#!/bin/sh\nexec sleep 35\n";
    tenant
        .repository
        .install_hook("pre-receive", script)
        .unwrap();
    tenant.publish("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    assert_eq!(tenant.pushes(), 1, "the slow push was retried");
    tenant.check_edits(&oracle, "settings", &["first"]);
}
