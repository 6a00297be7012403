//! Cases that wait for the operator's real intervals.

use e2e::env::{EnvOptions, GIT_PASSWORD, GIT_USER, REPOSITORY, TEAM, TestEnv};
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::{ControlPlane, Person, wait};

use super::{
    WIDGET, apply, config, define_widgets, expect_file, files_with, run, watch, write_widget,
};

fn secret(name: &str, data: Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": "platform"}, "stringData": data})
}

/// Gives a new user read access to the remote cluster and stores that user's kubeconfig for the KubeProvider.
fn connect_as(env: &TestEnv, remote: &ControlPlane, user: &str) {
    let bind = format!("create rolebinding {user} -n team-a --role=reader --user={user}");
    run(&remote.as_admin().unwrap(), &bind);
    let kubeconfig = remote.person(&Person::named(user)).unwrap().text().unwrap();
    apply(
        &env.admin,
        &secret("production-auth", json!({"value": kubeconfig})),
    );
}

#[test]
#[ignore = "suite sources"]
fn a_tenant_mirrors_its_namespace_of_a_remote_cluster_that_fails_and_returns() {
    let remote = ControlPlane::start().unwrap();
    let production = remote.as_admin().unwrap();
    run(&production, "create namespace team-a");
    run(
        &production,
        "create role reader -n team-a --verb=get,list,watch --resource=configmaps",
    );
    // The operator's own cluster is mirrored too, to show that the outage leaves it alone.
    let env = TestEnv::start(EnvOptions::default()).unwrap();
    let create = |kind: &str, name: &str, spec: Value| apply(&env.admin, &config(kind, name, spec));
    let expect = |namespace: &str, object: &str, kind: &str, status: &str, reason: &str| {
        let found = env
            .conditions(namespace, object)
            .wait_for(kind, [status, reason, ""]);
        found.unwrap_or_else(|error| panic!("{error:#}\n{}", env.explain("apps")));
    };
    let mirrored = |name: &str| {
        let command = ["create", "configmap", name, "-n", TEAM];
        production.run(&command).unwrap();
        let path = format!("apps/team-a/configmaps/{name}.yaml");
        let found = wait::until_ok(&path, wait::GENEROUS, || {
            env.repository.file("teams/team-a/live", &path)
        });
        found.unwrap_or_else(|error| panic!("{error:#}\n{}", env.explain("apps")));
    };
    run(&env.admin, "create namespace platform");
    run(&env.admin, "create namespace team-b");
    run(
        &env.admin,
        "label namespace team-a team-b platform.example.com/tenant=true",
    );
    apply(
        &env.admin,
        &secret(
            "repository-auth",
            json!({"username": GIT_USER, "password": GIT_PASSWORD}),
        ),
    );
    connect_as(&env, &remote, "first");
    let tenants = json!({"from": "Selector", "selector": {"matchLabels": {"platform.example.com/tenant": "true"}}});
    create(
        "GitProvider",
        "platform/shared-repo",
        json!({
            "url": env.git.url(REPOSITORY), "secretRef": {"name": "repository-auth"},
            "allowedGitBranches": [{"consumerNamespaces": tenants, "branchPatterns": ["teams/{consumer.namespace}/*"]}],
        }),
    );
    create(
        "KubeProvider",
        "platform/production",
        json!({
            "secretRef": {"name": "production-auth"}, "client": {"qps": 5, "burst": 2},
            "allowedGitTargets": [{"consumerNamespaces": tenants, "sourceNamespaces": ["{consumer.namespace}"]}],
        }),
    );
    let branch = |name: &str, branch: &str, writers: &[&str]| {
        create(
            "GitBranch",
            name,
            json!({
                "gitProviderRef": {"name": "shared-repo", "namespace": "platform"}, "branch": branch,
                "allowedGitTargets": [{"consumerNamespaces": {"from": "Same"}}, {"consumerNamespaces": {"from": "Names", "names": writers}}],
            }),
        );
    };
    let target = |name: &str, path: &str| {
        create(
            "GitTarget",
            name,
            json!({
                "gitBranchRef": {"name": "live", "namespace": TEAM}, "path": path,
                "kubeProviderRef": {"name": "production", "namespace": "platform"},
                "commit": {"window": {"idleTimeout": "0s"}},
            }),
        );
    };
    let rule = |name: &str, namespace: &str| {
        let items = json!([{"resources": ["configmaps"], "sourceNamespace": namespace}]);
        create(
            "WatchRule",
            name,
            json!({"gitTargetRef": {"name": "apps"}, "rules": items}),
        );
    };
    branch("team-a/live", "teams/team-a/live", &["platform"]);
    branch("team-a/wants-main", "main", &["platform"]);
    branch("team-a/wants-b", "teams/team-b/live", &["platform"]);
    target("team-a/apps", "apps");
    target("team-b/apps", "apps-b");
    target("platform/apps", "apps-platform");
    rule("team-a/own", TEAM);
    rule("team-a/system", "kube-system");
    expect(TEAM, "gitbranch/live", "Ready", "True", "Succeeded");
    expect(
        TEAM,
        "gitbranch/wants-main",
        "Ready",
        "False",
        "BranchNotAllowed",
    );
    expect(
        TEAM,
        "gitbranch/wants-b",
        "Ready",
        "False",
        "BranchNotAllowed",
    );
    expect(TEAM, "gittarget/apps", "Ready", "True", "Succeeded");
    expect(TEAM, "watchrule/own", "Ready", "True", "Succeeded");
    expect(
        TEAM,
        "watchrule/system",
        "Ready",
        "False",
        "SourceNamespaceNotAllowed",
    );
    expect(
        "platform",
        "gittarget/apps",
        "Ready",
        "False",
        "NamespaceNotAuthorized",
    );
    expect(
        "team-b",
        "gittarget/apps",
        "Ready",
        "False",
        "NamespaceNotAuthorized",
    );
    branch("team-a/live", "teams/team-a/live", &["platform", "team-b"]);
    expect("team-b", "gittarget/apps", "Validated", "True", "Succeeded");
    mirrored("before");

    remote.stop_api_server();
    let reachable = env.conditions(TEAM, "gittarget/apps");
    reachable
        .wait("SourceClusterReachable", |found| found.status == "False")
        .unwrap();
    reachable
        .wait("Ready", |found| found.status == "False")
        .unwrap();
    wait::until("a warning in the log", wait::GENEROUS, || {
        env.operator()
            .ok()?
            .log()
            .contains("watch keeps failing")
            .then_some(())
    })
    .unwrap();
    run(&env.admin, "create configmap local-only -n team-a");
    expect_file(&env, "team-a/configmaps/local-only.yaml", |_| true);
    expect(TEAM, "gittarget/demo", "Ready", "True", "Succeeded");
    remote.restart_api_server().unwrap();
    mirrored("after");
    expect(TEAM, "gittarget/apps", "Ready", "True", "Succeeded");

    let replays = || {
        let scrape = Scrape::of(env.metrics_port).unwrap();
        scrape.sum(
            "watch_replay_duration_seconds_count",
            &["gittarget_name=\"apps\""],
        )
    };
    let before_rotation = replays();
    connect_as(&env, &remote, "second");
    run(&production, "delete rolebinding first -n team-a");
    wait::until(
        "a watch with the rotated kubeconfig",
        wait::GENEROUS,
        || (replays() > before_rotation).then_some(()),
    )
    .unwrap();
    mirrored("rotated");
    let files = env.repository.files("teams/team-a/live").unwrap();
    assert!(
        files.iter().any(|file| file.ends_with("before.yaml")),
        "{files:?}"
    );
    assert!(
        !files.contains(&"apps/team-a/configmaps/local-only.yaml".to_owned()),
        "{files:?}"
    );

    let known_types = || {
        Scrape::of(env.metrics_port)
            .unwrap()
            .sum("api_catalog_resources", &["platform/production"])
    };
    assert!(known_types() > 0.0);
    run(&env.admin, "delete gittarget apps -n team-a");
    run(&env.admin, "delete gittarget apps -n team-b");
    wait::until("the unused source to be released", wait::GENEROUS, || {
        (known_types() == 0.0).then_some(())
    })
    .unwrap();
}

#[test]
#[ignore = "suite sources"]
fn a_type_that_vanishes_removes_nothing_and_a_deleted_crd_follows_the_prune_mode() {
    let env = TestEnv::start(EnvOptions {
        prune: "Always".to_owned(),
        ..EnvOptions::default()
    })
    .unwrap();
    let flush = |name: &str| {
        run(&env.admin, &format!("create configmap {name} -n team-a"));
        expect_file(&env, &format!("team-a/configmaps/{name}.yaml"), |_| true);
    };
    define_widgets(&env, &[("v1", true)]);
    watch(
        &env,
        json!([{"resources": ["configmaps"]}, {"apiGroups": ["example.com"], "resources": ["*"]}]),
    );
    write_widget(&env, "v1", "w", "small");

    define_widgets(&env, &[("v1", false)]);
    let rule = env.conditions(TEAM, "watchrule/configmaps");
    rule.wait_for("Ready", ["False", "UnresolvedResources", "example.com"])
        .unwrap();
    flush("vanished");
    assert_eq!(files_with(&env, "widgets"), [WIDGET]);

    run(
        &env.admin,
        r#"patch gittarget demo -n team-a --type=merge -p {"spec":{"prune":{"mode":"Never"}}}"#,
    );
    define_widgets(&env, &[("v1", true)]);
    write_widget(&env, "v1", "w", "large");
    run(&env.admin, "delete crd widgets.example.com");
    flush("deleted");
    assert_eq!(files_with(&env, "widgets"), [WIDGET]);
}

#[test]
#[ignore = "suite sources"]
fn a_replaced_cluster_removes_no_document() {
    let (old, new) = (
        ControlPlane::start().unwrap(),
        ControlPlane::start().unwrap(),
    );
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    run(&env.admin, "create namespace platform");
    let connect = |env: &TestEnv, remote: &ControlPlane| {
        run(&remote.as_admin().unwrap(), "create namespace team-a");
        let kubeconfig = remote.admin().text().unwrap();
        apply(
            &env.admin,
            &secret("production-auth", json!({"value": kubeconfig})),
        );
    };
    connect(&env, &old);
    let grant = json!({"consumerNamespaces": {"from": "All"}, "sourceNamespaces": [TEAM]});
    let provider = json!({"secretRef": {"name": "production-auth"}, "allowedGitTargets": [grant]});
    let target = json!({
        "gitBranchRef": {"name": "main"}, "path": "apps",
        "kubeProviderRef": {"name": "production", "namespace": "platform"},
    });
    let rule = json!({"gitTargetRef": {"name": "apps"}, "rules": [{"resources": ["configmaps"]}]});
    run(&old.as_admin().unwrap(), "create configmap web -n team-a");
    apply(
        &env.admin,
        &config("KubeProvider", "platform/production", provider),
    );
    apply(&env.admin, &config("GitTarget", "team-a/apps", target));
    apply(&env.admin, &config("WatchRule", "team-a/apps", rule));
    env.wait_ready("apps").unwrap();
    env.stop_operator().unwrap();

    // The new cluster's history has a deletion of the same name, at a later resourceVersion.
    connect(&env, &new);
    let admin = new.as_admin().unwrap();
    let filler = |index| json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": format!("s{index}"), "namespace": TEAM}});
    admin
        .apply_all(&Vec::from_iter((0..100).map(filler)))
        .unwrap();
    run(&admin, "create configmap web -n team-a");
    run(&admin, "delete configmap web -n team-a");
    env.start_operator().unwrap();
    let conditions = env.conditions(TEAM, "gittarget/apps");
    conditions
        .wait_for(
            "DeletionsObserved",
            ["False", "HistoryUnavailable", "team-a/web"],
        )
        .unwrap();
    env.repository
        .file("main", "apps/team-a/configmaps/web.yaml")
        .unwrap();
}
