//! Rule selection in a source cluster, as types and grants change.

mod suite_sources;

use e2e::env::{EnvOptions, FOLDER, OPERATOR_NAMESPACE, TEAM, TestEnv};
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::{Kubectl, wait};

const WIDGET: &str = "team-a/example.com/widgets/w.yaml";

fn apply(kubectl: &Kubectl, object: &Value) {
    // A kind that was just installed may not be served yet.
    wait::until_ok("kubectl apply", wait::GENEROUS, || {
        kubectl.apply(&object.to_string())
    })
    .unwrap();
}

/// One of the operator's objects; `name` is `namespace/name`, or a plain name for a cluster-scoped kind.
fn config(kind: &str, name: &str, spec: Value) -> Value {
    let metadata = match name.split_once('/') {
        Some((namespace, name)) => json!({"namespace": namespace, "name": name}),
        None => json!({"name": name}),
    };
    json!({"apiVersion": "configbutler.ai/v1alpha3", "kind": kind, "metadata": metadata, "spec": spec})
}

fn run(kubectl: &Kubectl, command: &str) {
    kubectl
        .run(&command.split(' ').collect::<Vec<_>>())
        .unwrap();
}

fn watch(env: &TestEnv, rules: Value) {
    let spec = json!({"gitTargetRef": {"name": "demo"}, "rules": rules});
    apply(&env.admin, &config("WatchRule", "team-a/configmaps", spec));
}

/// Installs or upgrades the Widget CRD with these versions and whether each is served. The last one is stored.
fn define_widgets(env: &TestEnv, versions: &[(&str, bool)]) {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let versions = versions.iter().enumerate().map(|(index, (name, served))| {
        json!({"name": name, "served": served, "storage": index + 1 == versions.len(), "schema": schema})
    });
    apply(
        &env.admin,
        &json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "widgets.example.com"},
            "spec": {
                "group": "example.com", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"},
                "versions": versions.collect::<Vec<_>>(),
            },
        }),
    );
}

fn write_widget(env: &TestEnv, version: &str, name: &str, size: &str) {
    apply(
        &env.admin,
        &json!({
            "apiVersion": format!("example.com/{version}"), "kind": "Widget",
            "metadata": {"name": name, "namespace": TEAM}, "spec": {"size": size},
        }),
    );
    expect_file(
        env,
        &format!("team-a/example.com/widgets/{name}.yaml"),
        |text| text.contains(size),
    );
}

fn expect_file(env: &TestEnv, path: &str, wanted: impl Fn(&str) -> bool) {
    env.wait_file(path, wanted).unwrap_or_else(|error| {
        panic!(
            "{error}: {:?}\n{}",
            env.repository.files("main"),
            env.explain("demo")
        )
    });
}

fn files_with(env: &TestEnv, word: &str) -> Vec<String> {
    let files = env.repository.files("main").unwrap();
    let relative = files
        .iter()
        .filter_map(|file| file.strip_prefix(FOLDER)?.strip_prefix('/'));
    relative
        .filter(|file| file.contains(word))
        .map(str::to_owned)
        .collect()
}

#[test]
fn a_wildcard_follows_a_crd_and_leaves_out_what_the_cluster_generates() {
    let env = TestEnv::start(EnvOptions {
        idle_timeout: "0s".to_owned(),
        ..EnvOptions::default()
    })
    .unwrap();
    run(&env.admin, "create serviceaccount default -n team-a");
    run(&env.admin, "create serviceaccount robot -n team-a");
    apply(
        &env.admin,
        &json!({
            "apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "database", "namespace": TEAM},
            "subsets": [{"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 5432}]}],
        }),
    );
    watch(&env, json!([{"apiGroups": ["*"], "resources": ["*"]}]));
    expect_file(&env, "team-a/serviceaccounts/robot.yaml", |_| true);
    expect_file(&env, "team-a/endpoints/database.yaml", |text| {
        text.contains("192.0.2.1")
    });

    define_widgets(&env, &[("v1alpha1", true)]);
    write_widget(&env, "v1alpha1", "w", "small");
    define_widgets(&env, &[("v1alpha1", true), ("v1", true)]);
    write_widget(&env, "v1", "w", "large");
    define_widgets(&env, &[("v1alpha1", false), ("v1", true)]);
    write_widget(&env, "v1", "x", "tiny");
    expect_file(&env, "team-a/example.com/widgets/x.yaml", |text| {
        text.contains("example.com/v1\n")
    });
    assert_eq!(files_with(&env, "widgets/w"), [WIDGET]);
    assert_eq!(files_with(&env, "default"), [""; 0]);
    assert_eq!(files_with(&env, "configbutler.ai"), [""; 0]);

    let account = "team-a/serviceaccounts/default.yaml";
    run(
        &env.admin,
        "label serviceaccount default -n team-a edited=yes",
    );
    expect_file(&env, account, |text| text.contains("edited"));
    run(&env.admin, "label serviceaccount default -n team-a edited-");
    expect_file(&env, account, |text| !text.contains("edited"));
    let scrape = Scrape::of(env.metrics_port).unwrap();
    assert!(scrape.sum("watch_plan_passes_total", &["discovery"]) >= 2.0);
}

/// The CRD is never updated here: an update closes its watches a second later, and a closed watch sees no deletes.
#[test]
fn deleting_a_watched_crd_removes_the_documents_of_its_objects() {
    let env = TestEnv::start(EnvOptions {
        idle_timeout: "0s".to_owned(),
        ..EnvOptions::default()
    })
    .unwrap();
    define_widgets(&env, &[("v1", true)]);
    watch(&env, json!([{"apiGroups": ["*"], "resources": ["*"]}]));
    write_widget(&env, "v1", "listed", "small");
    write_widget(&env, "v1", "watched", "large");

    run(&env.admin, "delete crd widgets.example.com");
    wait::until("the deletes to reach Git", wait::GENEROUS, || {
        files_with(&env, "widgets").is_empty().then_some(())
    })
    .unwrap_or_else(|error| panic!("{error}\n{}", env.explain("demo")));
}

#[test]
fn rules_report_what_is_not_granted_or_not_served_and_recover() {
    let env = TestEnv::start(EnvOptions {
        idle_timeout: "0s".to_owned(),
        ..EnvOptions::default()
    })
    .unwrap();
    let ready = |object: &str, wanted: [&str; 3]| {
        let found = env.conditions(TEAM, object).wait_for("Ready", wanted);
        found.unwrap_or_else(|error| panic!("{error:#}\n{}", env.explain("demo")));
    };
    watch(
        &env,
        json!([{"apiGroups": [""], "resources": ["configmaps", "deployments"]}]),
    );
    ready(
        "watchrule/configmaps",
        ["False", "UnresolvedResources", r#"apiGroups: ["apps"]"#],
    );
    run(&env.admin, "create configmap still-mirrored -n team-a");
    expect_file(&env, "team-a/configmaps/still-mirrored.yaml", |_| true);

    let rule = |items: Value| {
        let spec = json!({"gitTargetRef": {"name": "demo", "namespace": TEAM}, "rules": items});
        apply(&env.admin, &config("ClusterWatchRule", "rbac", spec));
    };
    let grant = |types: &[&str]| {
        let patch = json!({"spec": {"allowedGitTargets": [{
            "consumerNamespaces": {"from": "All"}, "sourceNamespaces": ["{consumer.namespace}"], "clusterResources": types,
        }]}});
        run(
            &env.admin,
            &format!("patch kubeprovider local -n {OPERATOR_NAMESPACE} --type=merge -p {patch}"),
        );
    };
    let (name, refused) = ("clusterwatchrule/rbac", "ClusterResourceNotAllowed");
    let roles = json!({"resources": ["clusterroles"], "objectSelector": {"matchLabels": {"mirror": "yes"}}});
    // Without apiGroups only discovery can tell which type is meant.
    rule(json!([roles]));
    ready(
        name,
        ["False", refused, "clusterroles.rbac.authorization.k8s.io"],
    );
    apply(
        &env.admin,
        &json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": "watchers", "labels": {"mirror": "yes"}},
        }),
    );
    assert_eq!(files_with(&env, "clusterroles"), [""; 0]);
    grant(&["clusterroles.rbac.authorization.k8s.io"]);
    ready(name, ["True", "Succeeded", ""]);
    let mirrored = wait::until("the ClusterRole in Git", wait::GENEROUS, || {
        files_with(&env, "clusterroles").pop()
    })
    .unwrap();
    assert!(mirrored.ends_with("/watchers.yaml"), "{mirrored}");
    run(&env.admin, "annotate clusterrole watchers edited=yes");
    expect_file(&env, &mirrored, |text| text.contains("edited"));
    wait::until("an Event about the rule", wait::GENEROUS, || {
        let events = env.admin.run(&["get", "events", "-n", "default"]).ok()?;
        events.contains(name).then_some(())
    })
    .unwrap();

    rule(json!([roles, {"apiGroups": [""], "resources": ["*"]}]));
    ready(name, ["False", refused, "spec.rules[1]"]);
    rule(json!([roles]));
    ready(name, ["True", "Succeeded", ""]);
    grant(&["nodes"]);
    ready(name, ["False", refused, "mirror nodes"]);
    run(&env.admin, "delete clusterrole watchers");
    run(&env.admin, "create configmap later -n team-a");
    expect_file(&env, "team-a/configmaps/later.yaml", |_| true);
    assert_eq!(
        files_with(&env, "clusterroles"),
        [mirrored],
        "a revoked grant removes nothing"
    );
}
