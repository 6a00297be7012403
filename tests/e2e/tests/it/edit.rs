//! Single changes, from `kubectl` to the Git host.

use e2e::env::{EnvOptions, FOLDER, TEAM, TestEnv};
use testkit::wait;

const COMMENTED: &str = "apiVersion: v1
kind: ConfigMap
metadata:
  name: app-config
  namespace: team-a
data:
  # How loud the service is; ask the on-call team before raising it.
  logLevel: info
  replicas: \"2\"
";

#[test]
fn an_edit_changes_exactly_its_line_and_keeps_the_comment() {
    let seed = vec![(format!("{FOLDER}/apps/config.yaml"), COMMENTED.to_owned())];
    let mut env = TestEnv::start(EnvOptions {
        seed,
        ..EnvOptions::default()
    })
    .unwrap();
    let alice = env.editor("alice").unwrap();
    alice.apply(COMMENTED).unwrap();
    env.wait_ready("demo").unwrap();
    let before = env.repository.commits("main").unwrap();
    assert_eq!(
        before.len(),
        1,
        "adopting a matching folder must not commit: {before:?}"
    );
    let editor = "sed -i 's/logLevel: info/logLevel: debug/'";
    let mut edit = alice.command();
    let edited = edit
        .args(["edit", "configmap", "app-config", "-n", TEAM])
        .env("KUBE_EDITOR", editor)
        .output();
    assert!(edited.unwrap().status.success());
    let text = env
        .wait_file("apps/config.yaml", |text| text.contains("logLevel: debug"))
        .unwrap();
    assert_eq!(text, COMMENTED.replace("logLevel: info", "logLevel: debug"));
    let clone = env.git.clone("platform").unwrap();
    let shown = clone
        .git(&["show", "--numstat", "--format=%an|%ae|%cn|%s", "HEAD"])
        .unwrap();
    assert!(
        shown.contains("1\t1\tclusters/demo/apps/config.yaml"),
        "{shown}"
    );
    let line = "GitOps Reverser|noreply@configbutler.ai|GitOps Reverser|chore: sync 1 resource";
    assert!(shown.contains(line), "{shown}");
    clone.fsck().unwrap();
    let events = wait::until("an Event that names the commit", wait::GENEROUS, || {
        let text = env
            .admin
            .run(&["describe", "gittarget", "demo", "-n", TEAM])
            .ok()?;
        text.contains(&short_id(&clone.head().unwrap()))
            .then_some(text)
    });
    assert!(
        events.unwrap().contains("app-config"),
        "the Event names the object"
    );
    only_a_users_finalizer_reaches_git(&env);
    env.stop_operator().unwrap();
}

fn only_a_users_finalizer_reaches_git(env: &TestEnv) {
    let manifest = "{apiVersion: v1, kind: ConfigMap, data: {a: first}, \
                    metadata: {name: kept, namespace: team-a, finalizers: [example.com/user]}}";
    let create = ["create", "-f", "-"];
    let created = env.admin.output_with_input(&create, manifest).unwrap();
    assert!(created.status.success());
    let path = "team-a/configmaps/kept.yaml";
    let first = env.wait_file(path, |_| true).unwrap();
    assert!(first.contains("- example.com/user"), "{first}");
    let patch = r#"{"metadata":{"finalizers":["example.com/controller"]},"data":{"a":"second"}}"#;
    let manager = "--field-manager=some-controller";
    let words = ["patch", "configmap/kept", "-n", TEAM, manager, "-p", patch];
    env.admin.run(&words).unwrap();
    let second = env.wait_file(path, |text| text.contains("second"));
    assert_eq!(second.unwrap(), first.replace("first", "second"));
}

fn short_id(commit: &str) -> String {
    commit.trim()[..12].to_owned()
}

#[test]
fn creating_and_deleting_an_object_adds_and_removes_its_file() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    let bob = env.editor("bob").unwrap();
    env.wait_ready("demo").unwrap();
    bob.run(&[
        "create",
        "configmap",
        "new-one",
        "-n",
        TEAM,
        "--from-literal=colour=green",
    ])
    .unwrap();
    let path = "team-a/configmaps/new-one.yaml";
    let text = env.wait_file(path, |text| text.contains("green")).unwrap();
    let expected = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: new-one\n  namespace: team-a\ndata:\n  colour: green\n";
    assert_eq!(text, expected);
    bob.run(&["delete", "configmap", "new-one", "-n", TEAM])
        .unwrap();
    wait::until("the document to be gone", wait::GENEROUS, || {
        env.repository
            .file("main", &format!("{FOLDER}/{path}"))
            .is_err()
            .then_some(())
    })
    .unwrap();
    let files = env.repository.files("main").unwrap();
    assert!(files.contains(&"README.md".to_owned()), "{files:?}");
    env.stop_operator().unwrap();
}

#[test]
fn existing_objects_are_imported_in_one_commit() {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    env.apply_mirror(&options).unwrap();
    for name in ["one", "two", "three"] {
        env.admin
            .run(&[
                "create",
                "configmap",
                name,
                "-n",
                TEAM,
                "--from-literal=a=b",
            ])
            .unwrap();
    }
    env.start_operator().unwrap();
    env.wait_ready("demo").unwrap();
    let clone = env.git.clone("platform").unwrap();
    let subjects = clone.log("%s").unwrap();
    assert_eq!(subjects.len(), 2, "{subjects:?}");
    assert!(
        subjects[0].starts_with("chore: reconcile 3 configmaps in team-a"),
        "{subjects:?}"
    );
    env.stop_operator().unwrap();
    env.start_operator().unwrap();
    env.wait_synced("demo").unwrap();
    assert_eq!(
        clone.head().unwrap(),
        env.repository.branch("main").unwrap(),
        "a second start writes nothing"
    );
    env.stop_operator().unwrap();
}

#[test]
fn a_missing_branch_is_created_from_its_parent_with_the_first_change() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env
        .admin
        .apply(&format!(
            r#"
apiVersion: configbutler.ai/v1alpha3
kind: GitBranch
metadata: {{name: edits, namespace: {TEAM}}}
spec: {{gitProviderRef: {{name: platform}}, branch: reverser/edits, parentBranch: main}}
---
apiVersion: configbutler.ai/v1alpha3
kind: GitTarget
metadata: {{name: second, namespace: {TEAM}}}
spec:
  gitBranchRef: {{name: edits}}
  kubeProviderRef: {{name: local, namespace: gitops-reverser}}
  path: second
  commit: {{window: {{idleTimeout: "1s"}}}}
---
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata: {{name: second, namespace: {TEAM}}}
spec:
  gitTargetRef: {{name: second}}
  rules: [{{apiGroups: [""], resources: [configmaps], objectSelector: {{matchLabels: {{second: "yes"}}}}}}]
"#
        ))
        .unwrap();
    env.wait_ready("second").unwrap();
    assert_eq!(
        env.repository.branch("reverser/edits"),
        None,
        "nothing to write, no branch"
    );
    let main = env.repository.branch("main").unwrap();
    env.admin
        .run(&["create", "configmap", "x", "-n", TEAM, "--from-literal=a=b"])
        .unwrap();
    env.admin
        .run(&["label", "configmap", "x", "-n", TEAM, "second=yes"])
        .unwrap();
    let tip = wait::until("the branch", wait::GENEROUS, || {
        env.repository.branch("reverser/edits")
    })
    .unwrap();
    let parent = env
        .repository
        .git(&["rev-parse", &format!("{tip}^")])
        .unwrap();
    let merge_base = env.repository.git(&["merge-base", &tip, "main"]).unwrap();
    assert_eq!(
        parent.trim(),
        merge_base.trim(),
        "it starts from main ({main})"
    );
    env.stop_operator().unwrap();
}
