//! The `plan` and `analyze` commands, run on files without a cluster.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs the command that it tests"
)]

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

const APP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: app\n  namespace: team-a\ndata:\n  level: info # ask before you change it\n";

/// The definition of a custom kind.
const WIDGETS: &str = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: widgets.example.com}\nspec:\n  group: example.com\n  scope: Namespaced\n  names: {plural: widgets, kind: Widget}\n  versions: [{name: v1, served: true, storage: true}]\n";

/// Makes a repository of these files.
fn repository(files: &[(&str, &str)]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let path = dir.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    dir
}

fn run(dir: &Path, args: &[&str], input: &str) -> Output {
    let mut child = Command::new(env!("CARGO_BIN_EXE_gitops-reverser"))
        .args(args)
        .current_dir(dir)
        .env("PATH", "/nonexistent")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    // A command that refuses its arguments may end before it reads.
    drop(stdin.write_all(input.as_bytes()));
    drop(stdin);
    child.wait_with_output().unwrap()
}

fn json(output: &Output) -> Value {
    let value = serde_json::from_slice(&output.stdout);
    assert!(
        value.is_ok(),
        "{}{}",
        text(&output.stdout),
        text(&output.stderr)
    );
    value.unwrap()
}

fn code(output: &Output) -> i32 {
    output.status.code().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// An object as kubectl prints it.
fn live(level: &str) -> String {
    format!(
        "{{\"apiVersion\": \"v1\", \"kind\": \"List\", \"items\": [{{\"apiVersion\": \"v1\", \"kind\": \"ConfigMap\", \"metadata\": {{\"name\": \"app\", \"namespace\": \"team-a\", \"uid\": \"1\", \"resourceVersion\": \"7\"}}, \"data\": {{\"level\": \"{level}\"}}}}]}}"
    )
}

#[test]
fn plan_prints_a_diff_and_writes_only_with_the_write_flag() {
    let dir = repository(&[("apps/x.yaml", APP), ("other/y.yaml", "a: 1\n")]);
    let args = ["plan", "--path", "apps", "--upsert", "-"];
    let output = run(dir.path(), &args, &live("debug"));
    assert_eq!(code(&output), 0, "{}", text(&output.stderr));
    assert_eq!(
        text(&output.stdout).lines().skip(2).collect::<Vec<_>>(),
        [
            "@@ -4,4 +4,4 @@",
            "   name: app",
            "   namespace: team-a",
            " data:",
            "-  level: info # ask before you change it",
            "+  level: debug # ask before you change it"
        ]
    );
    let file = dir.path().join("apps/x.yaml");
    assert_eq!(fs::read_to_string(&file).unwrap(), APP);

    let write = [&args[..], &["--write"]].concat();
    assert_eq!(code(&run(dir.path(), &write, &live("debug"))), 0);
    assert_eq!(
        fs::read_to_string(&file).unwrap(),
        APP.replace("info", "debug")
    );
    let again = run(dir.path(), &args, &live("debug"));
    assert_eq!((code(&again), text(&again.stdout)), (0, String::new()));
}

#[test]
fn plan_reports_the_path_of_a_new_object_as_json() {
    let dir = repository(&[]);
    let args = ["plan", "--path", "apps", "--upsert", "-", "-o", "json"];
    let output = run(dir.path(), &args, &live("info"));
    let report = json(&output);
    assert_eq!(code(&output), 0);
    assert_eq!(report["folder"]["accepted"], true);
    assert_eq!(
        report["edits"][0]["path"],
        "apps/team-a/configmaps/app.yaml"
    );
    assert_eq!(report["edits"][0]["action"], "create");
    assert_eq!(report["decisions"][0]["placement"], "builtin");
    assert!(!dir.path().join("apps").exists(), "nothing was written");
}

#[test]
fn plan_removes_and_keeps_by_the_prune_mode() {
    let dir = repository(&[("apps/x.yaml", APP)]);
    let object = dir.path().join("gone.json");
    fs::write(&object, live("info")).unwrap();
    let target = |mode: &str| {
        let file = dir.path().join("target.yaml");
        let spec = format!("spec:\n  path: apps\n  prune: {{mode: {mode}}}\n");
        fs::write(&file, format!("kind: GitTarget\n{spec}")).unwrap();
    };
    let remove = [
        "plan",
        "--target",
        "target.yaml",
        "--remove",
        "gone.json",
        "-o",
        "json",
    ];
    let sweep = [
        "plan",
        "--target",
        "target.yaml",
        "--snapshot",
        "-",
        "--collection",
        "configmaps@team-a",
        "-o",
        "json",
    ];
    for (mode, removed, swept) in [
        ("Never", false, false),
        ("OnEvent", true, false),
        ("Always", true, true),
    ] {
        target(mode);
        for (args, gone) in [(&remove[..], removed), (&sweep[..], swept)] {
            let output = run(dir.path(), args, "{\"kind\": \"List\", \"items\": []}");
            let report = json(&output);
            assert_eq!(code(&output), 0, "{report}");
            assert_eq!(
                report["edits"].as_array().unwrap().len(),
                usize::from(gone),
                "{mode}"
            );
            assert_eq!(
                report["retained"].as_array().unwrap().len(),
                usize::from(!gone)
            );
        }
    }
    let write = [&remove[..], &["--write"]].concat();
    run(dir.path(), &write, "");
    assert!(!dir.path().join("apps").exists(), "no empty folder is left");
    assert!(dir.path().exists());
}

#[test]
fn invalid_input_is_reported_with_exit_code_2() {
    let target = "kind: GitTarget\nspec: {path: apps, placement: {default: ../x.yaml}}\n";
    let dir = repository(&[("apps/x.yaml", APP), ("target.yaml", target)]);
    let cases: [(&[&str], &str); 8] = [
        (
            &["plan", "--target", "target.yaml"],
            "spec.placement.default",
        ),
        (&["plan", "--upsert", "-"], "--path is missing"),
        (&["plan", "--path", "../x"], "--path"),
        (
            &["plan", "--path", "a", "--upsert", "missing.yaml"],
            "missing.yaml cannot be read",
        ),
        (&["plan", "--path", "a", "--snapshot", "-"], "pair up"),
        (
            &[
                "plan",
                "--path",
                "a",
                "--snapshot",
                "-",
                "--collection",
                "widgets.example.com",
            ],
            "--crds",
        ),
        (&["plan", "--path", "a", "--sensitive", "a/b/c"], "a/b/c"),
        (&["analyze", "nowhere"], "no such folder"),
    ];
    for (args, wanted) in cases {
        let output = run(dir.path(), args, "");
        let error = text(&output.stderr);
        assert_eq!(code(&output), 2, "{args:?}: {error}");
        assert!(error.contains(wanted), "{args:?}: {error}");
        assert!(output.stdout.is_empty());
    }
    let broken = run(
        dir.path(),
        &["plan", "--path", "apps", "--upsert", "-"],
        "a: [\n",
    );
    assert_eq!(code(&broken), 2);
    assert!(
        text(&broken.stderr).contains("line "),
        "{}",
        text(&broken.stderr)
    );
}

#[test]
fn an_unknown_kind_is_refused_until_its_definition_is_given() {
    let dir = repository(&[]);
    let widget = "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: w, namespace: team-a}\nspec: {size: 1}\n";
    fs::write(dir.path().join("crd.yaml"), WIDGETS).unwrap();
    let args = ["plan", "--path", ".", "--upsert", "-", "-o", "json"];
    let output = run(dir.path(), &args, widget);
    let report = json(&output);
    assert_eq!(code(&output), 3);
    assert_eq!(report["refusals"][0]["code"], "UnknownType");
    let known = [&args[..], &["--crds", "crd.yaml"]].concat();
    let output = run(dir.path(), &known, widget);
    let report = json(&output);
    assert_eq!(code(&output), 0, "{report}");
    let path = &report["edits"][0]["path"];
    assert_eq!(path, "team-a/example.com/widgets/w.yaml");
}

#[test]
fn analyze_reports_issues_and_suggests_targets() {
    let dir = repository(&[
        ("staging/app.yaml", APP),
        ("production/app.yaml", APP),
        ("chart/values.yaml", "replicas: 1\n"),
        ("README.md", "# Ours\n"),
    ]);
    let output = run(dir.path(), &["analyze", ".", "-o", "json"], "");
    let report = json(&output);
    assert_eq!(code(&output), 3);
    assert_eq!(report["folder"]["accepted"], false);
    let issues: Vec<&str> = report["folder"]["issues"]
        .as_array()
        .unwrap()
        .iter()
        .map(|issue| issue["issue"].as_str().unwrap())
        .collect();
    assert_eq!(issues, ["non-krm-yaml", "duplicate-identity"]);
    let suggested: Vec<&str> = report["suggestedGitTargets"]
        .as_array()
        .unwrap()
        .iter()
        .map(|target| target["spec"]["path"].as_str().unwrap())
        .collect();
    assert_eq!(suggested, ["production", "staging"]);
    assert_eq!(report["inventory"]["v1 ConfigMap"], 2);

    let one = run(dir.path(), &["analyze", "staging"], "");
    assert_eq!(code(&one), 0);
    assert!(text(&one.stdout).contains(".: accepted, 1 document in 1 file"));
    let yaml = run(dir.path(), &["analyze", "staging", "-o", "yaml"], "");
    assert!(text(&yaml.stdout).contains("accepted: true"));
}

#[test]
fn links_and_other_repositories_are_not_followed() {
    let dir = repository(&[
        ("real/x.yaml", APP),
        ("module/.git", "gitdir: elsewhere\n"),
        ("module/x.yaml", APP),
    ]);
    std::os::unix::fs::symlink("real", dir.path().join("linked")).unwrap();
    let output = run(dir.path(), &["analyze", ".", "-o", "json"], "");
    let report = json(&output);
    let issues: Vec<&str> = report["folder"]["issues"]
        .as_array()
        .unwrap()
        .iter()
        .map(|issue| issue["issue"].as_str().unwrap())
        .collect();
    assert_eq!(issues, ["foreign-symlink", "foreign-submodule"]);
    for (path, file) in [("linked", "real/x.yaml"), ("module", "module/x.yaml")] {
        let args = ["plan", "--path", path, "--upsert", "-", "--write"];
        let output = run(dir.path(), &args, &live("debug"));
        assert_eq!(code(&output), 3, "{path}");
        let held = fs::read_to_string(dir.path().join(file)).unwrap();
        assert_eq!(held, APP, "{path}");
    }
}

/// Returns the 1-based number of the first line that contains `content`.
fn line_with(text: &str, content: &str) -> usize {
    text.lines()
        .position(|line| line.contains(content))
        .unwrap()
        + 1
}

#[test]
fn plan_explains_a_refusal_with_its_line_and_fix() {
    let templated = APP.replace("info #", "${LEVEL} #");
    let dir = repository(&[("apps/x.yaml", &templated)]);
    let args = ["plan", "--path", "apps", "--upsert", "-"];
    let output = run(
        dir.path(),
        &[&args[..], &["-o", "json"]].concat(),
        &live("debug"),
    );
    let report = json(&output);
    assert_eq!(code(&output), 3, "{report}");
    let refusal = &report["refusals"][0];
    let line = line_with(&templated, "${LEVEL}");
    assert_eq!(refusal["code"], "RenderDoesNotMatchLive");
    assert_eq!(refusal["file"], "apps/x.yaml");
    assert_eq!(refusal["line"], line);
    assert_eq!(refusal["field"], "data.level");
    assert_eq!(refusal["expected"], "${LEVEL}");
    assert_eq!(refusal["live"], "debug");
    let supplier = serde_json::json!({
        "kind": "document", "file": "apps/x.yaml", "line": line, "field": "data.level",
    });
    assert_eq!(refusal["supplier"], supplier);
    let fix = &refusal["fix"];
    assert_eq!(
        fix["action"],
        format!("write the live value out in line {line} of apps/x.yaml")
    );
    assert!(
        fix["diff"]
            .as_str()
            .unwrap()
            .ends_with("-  level: ${LEVEL} # ask before you change it\n+  level: debug # ask before you change it\n"),
        "{fix}"
    );

    let output = run(dir.path(), &args, &live("debug"));
    let reported = text(&output.stderr);
    assert!(output.stdout.is_empty());
    let wanted = format!(
        "  data.level (apps/x.yaml:{line}): the folder has \"${{LEVEL}}\", the object has \"debug\"\n  fix: write the live value out in line {line} of apps/x.yaml\n    --- a/apps/x.yaml\n"
    );
    assert!(reported.contains(&wanted), "{reported}");
}

#[test]
fn plan_never_prints_secret_values() {
    let dir = repository(&[]);
    let secret = "{\"apiVersion\": \"v1\", \"kind\": \"Secret\", \"metadata\": {\"name\": \"s\", \"namespace\": \"team-a\"}, \"data\": {\"p\": \"aHVudGVyMg==\"}}";
    for held in [None, Some("apps/s.yaml")] {
        if let Some(path) = held {
            fs::create_dir_all(dir.path().join("apps")).unwrap();
            fs::write(dir.path().join(path), secret.replace("aHVudGVyMg", "b2xk")).unwrap();
        }
        let args = ["plan", "--path", "apps", "--upsert", "-", "-o", "json"];
        let output = run(dir.path(), &args, secret);
        let report = json(&output);
        let refusal = &report["refusals"][0];
        assert_eq!(code(&output), 3, "{report}");
        let reported = held.map(|_| "(withheld)");
        assert_eq!(refusal["expected"].as_str(), reported);
        assert_eq!(refusal["live"].as_str(), reported);
        assert_eq!(refusal["fix"]["setting"], "spec.encryption.age.enabled");
        let all = text(&output.stdout) + &text(&output.stderr);
        assert!(
            !all.contains("aHVudGVyMg") && !all.contains("b2xk"),
            "{all}"
        );
    }
}

#[test]
fn plan_gives_each_issue_of_a_folder_its_line_and_its_fix() {
    let dir = repository(&[
        ("apps/a.yaml", APP),
        ("apps/copy.yaml", APP),
        ("apps/values.yaml", "replicas: 1\n"),
    ]);
    let args = ["plan", "--path", "apps", "--upsert", "-", "-o", "json"];
    let output = run(dir.path(), &args, &live("debug"));
    let report = json(&output);
    assert_eq!(code(&output), 3);
    let issues = &report["folder"]["issues"];
    assert_eq!(issues[0]["file"], "apps/copy.yaml");
    assert_eq!(issues[0]["line"], line_with(APP, "name: app"));
    assert_eq!(issues[0]["field"], "metadata.name");
    assert_eq!(issues[0]["fix"]["action"], "remove apps/copy.yaml");
    assert_eq!(
        issues[1]["fix"]["diff"],
        "--- /dev/null\n+++ b/apps/.gittargetignore\n@@ -0,0 +1 @@\n+/values.yaml\n"
    );
    assert_eq!(report["refusals"][0]["scope"], "folder");
    assert_eq!(report["refusals"][0]["fix"], issues[0]["fix"]);

    let output = run(dir.path(), &args[..5], &live("debug"));
    let reported = text(&output.stderr);
    assert_eq!(reported.matches("fix: ").count(), 2, "{reported}");
    assert!(
        reported.starts_with("issue: duplicate-identity: apps/copy.yaml:4: "),
        "{reported}"
    );
}

#[test]
fn plan_shows_the_replicas_that_an_autoscaler_has_taken_over() {
    let written = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  namespace: team-a\nspec:\n  replicas: 2\n";
    let dir = repository(&[("apps/web.yaml", written)]);
    let live = "{\"apiVersion\": \"apps/v1\", \"kind\": \"Deployment\", \"metadata\": {\"name\": \"web\", \"namespace\": \"team-a\", \"managedFields\": [{\"manager\": \"kube-controller-manager\", \"operation\": \"Update\", \"subresource\": \"scale\", \"fieldsV1\": {\"f:spec\": {\"f:replicas\": {}}}}]}, \"spec\": {\"replicas\": 5}}";
    let args = ["plan", "--path", "apps", "--upsert", "-"];
    let output = run(dir.path(), &[&args[..], &["-o", "json"]].concat(), live);
    let report = json(&output);
    assert_eq!(code(&output), 0, "{report}");
    assert_eq!(report["edits"].as_array().unwrap().len(), 0);
    let kept = &report["retained"][0];
    assert_eq!(kept["reason"], "autoscaler");
    assert_eq!(kept["file"], "apps/web.yaml");
    let field = serde_json::json!({
        "name": "spec.replicas", "manager": "kube-controller-manager", "expected": 2, "live": 5,
    });
    assert_eq!(kept["field"], field);
    assert_eq!(report["counts"]["scaled"], 1);
    assert_eq!(report["counts"]["unchanged"], 1);
    let output = run(dir.path(), &args, live);
    assert_eq!(
        text(&output.stderr),
        "kept: deployments web in apps/web.yaml (autoscaler: spec.replicas is 2 in the file, but kube-controller-manager set it to 5)\n"
    );
}

/// Asserts that a command exits with 2, and returns its stderr.
fn invalid_input(dir: &Path, args: &[&str], input: &str) -> String {
    let output = run(dir, args, input);
    let error = text(&output.stderr);
    assert_eq!(code(&output), 2, "{args:?}: {error}");
    assert!(output.stdout.is_empty(), "{args:?}");
    error
}

const ALWAYS: &str = "apiVersion: configbutler.ai/v1alpha3\nkind: GitTarget\nmetadata: {name: t}\nspec: {path: apps, prune: {mode: Always}}\n";

#[test]
fn an_empty_or_partial_snapshot_file_is_rejected() {
    let dir = repository(&[("apps/x.yaml", APP), ("always.yaml", ALWAYS)]);
    let args = [
        "plan",
        "--target",
        "always.yaml",
        "--snapshot",
        "-",
        "--collection",
        "configmaps",
    ];
    for nothing in ["", "\n", "---\n", "# nothing\n", "null"] {
        let error = invalid_input(dir.path(), &args, nothing);
        assert!(error.contains("contains no document"), "{error}");
    }
    let part =
        "{\"kind\": \"ConfigMapList\", \"metadata\": {\"continue\": \"abc\"}, \"items\": []}";
    for part in [part, &part.replace("ConfigMapList", "List")] {
        let error = invalid_input(dir.path(), &args, part);
        assert!(error.contains("metadata.continue"), "{error}");
    }
    let other = "kind: SecretList\nitems: []\n";
    let error = invalid_input(dir.path(), &args, other);
    assert!(error.contains("contains a SecretList"), "{error}");
    for whole in [
        "{\"kind\": \"List\", \"items\": []}",
        "kind: ConfigMapList\nmetadata: {continue: ''}\nitems: []\n",
    ] {
        let output = run(dir.path(), &args, whole);
        assert_eq!(code(&output), 0, "{}", text(&output.stderr));
        assert!(text(&output.stdout).contains("+++ /dev/null"));
    }
}

#[test]
fn standard_input_can_be_used_only_once() {
    let dir = repository(&[("apps/x.yaml", APP), ("always.yaml", ALWAYS)]);
    let cases: [&[&str]; 4] = [
        &[
            "plan",
            "--target",
            "always.yaml",
            "--snapshot",
            "-",
            "--collection",
            "configmaps",
            "--age-identity",
            "-",
        ],
        &["plan", "--path", "apps", "--upsert", "-", "--upsert", "-"],
        &["plan", "--target", "-", "--remove", "/dev/stdin"],
        &["analyze", ".", "--crds", "-", "--crds", "-"],
    ];
    for args in cases {
        let error = invalid_input(dir.path(), args, &live("debug"));
        assert!(error.contains("standard input is named 2 times"), "{error}");
    }
}

#[test]
fn a_target_without_a_path_does_not_mean_the_root() {
    let target = "kind: GitTarget\nspec: {prune: {mode: Never}}\n";
    let (dir, elsewhere) = (repository(&[]), repository(&[("target.yaml", target)]));
    let target = elsewhere.path().join("target.yaml");
    let args = [
        "plan",
        "--target",
        target.to_str().unwrap(),
        "--upsert",
        "-",
    ];
    let error = invalid_input(dir.path(), &args, &live("debug"));
    assert!(error.contains("spec.path is missing"), "{error}");
    for path in ["apps", "."] {
        let args = [&args[..], &["--path", path]].concat();
        let output = run(dir.path(), &args, &live("debug"));
        assert_eq!(code(&output), 0, "{}", text(&output.stderr));
    }
}

#[test]
fn a_target_is_read_strictly() {
    let dir = repository(&[]);
    let args = ["plan", "--path", "apps", "--target", "-"];
    for (target, wanted) in [
        (
            "kind: GitTarget\nspec: {prunes: {mode: Always}}",
            "spec.prunes",
        ),
        (
            "kind: GitTarget\nspec: {prune: {mod: Always}}",
            "spec.prune.mod ",
        ),
        (
            "kind: GitTarget\nspec: {commit: {window: {idle: 1s}}}",
            "spec.commit.window.idle ",
        ),
        ("kind: GitTarget\nspec: {branch: main}", "spec.branch"),
        ("kind: GitTarget\nsepc: {path: apps}", "sepc"),
        (
            "kind: GitTarget\nspec: {prune: {mode: Sometimes}}",
            "Sometimes",
        ),
        (
            "apiVersion: configbutler.ai/v1\nkind: GitTarget\nspec: {}",
            "configbutler.ai/v1alpha3",
        ),
    ] {
        let error = invalid_input(dir.path(), &args, target);
        assert!(error.contains(wanted), "{wanted}: {error}");
    }
    let served = "apiVersion: configbutler.ai/v1alpha3\nkind: GitTarget\nmetadata: {name: t, namespace: team, uid: '1'}\nspec: {path: apps, gitBranchRef: {name: b, namespace: c}, kubeProviderRef: {name: k}, placement: {byType: {v1/services: 's.yaml'}}, suspend: null, allowedCommitRequests: []}\nstatus: {anything: 1}\n";
    let output = run(dir.path(), &args, served);
    assert_eq!(code(&output), 0, "{}", text(&output.stderr));
}

#[test]
fn the_target_namespace_counts_as_a_source_namespace() {
    let bare = |namespace: &str| {
        format!(
            "kind: GitTarget\nmetadata: {{namespace: {namespace}}}\nspec: {{path: apps, serializeNamespace: false}}\n"
        )
    };
    let dir = repository(&[
        ("theirs.yaml", &bare("team")),
        ("own.yaml", &bare("team-a")),
    ]);
    let args = ["plan", "--upsert", "-", "-o", "json", "--target"];
    let theirs = [&args[..], &["theirs.yaml"]].concat();
    let output = run(dir.path(), &theirs, &live("debug"));
    let report = json(&output);
    assert_eq!(code(&output), 3, "{report}");
    let refusal = &report["refusals"][0];
    assert_eq!(refusal["code"], "MultipleSourceNamespaces");
    let message = refusal["message"].as_str().unwrap();
    assert!(message.ends_with("fed from team, team-a"), "{message}");
    let own = [&args[..], &["own.yaml"]].concat();
    let output = run(dir.path(), &own, &live("debug"));
    assert_eq!(code(&output), 0, "{}", json(&output));
}

#[test]
fn a_sensitive_type_that_does_not_exist_is_refused() {
    let dir = repository(&[("crd.yaml", WIDGETS)]);
    let args = ["plan", "--path", "apps", "--upsert", "-", "--sensitive"];
    for (name, wanted) in [
        ("ConfigMap", "the resource is called configmaps"),
        ("configmap", "the resource is called configmaps"),
        ("example.com/Widget", "widgets.example.com"),
        ("v1/configmaps", "v1/configmaps"),
        ("exmaple.com/widgets", "widgets.exmaple.com is not known"),
        ("cofigmaps", "the type cofigmaps is not known"),
        ("apps/configmaps", "configmaps.apps is not known"),
    ] {
        let args = [&args[..], &[name, "--crds", "crd.yaml"]].concat();
        let error = invalid_input(dir.path(), &args, &live("debug"));
        assert!(error.contains(wanted), "{name}: {error}");
    }
    let args = [&args[..], &["ConfigMaps,core.cozystack.io/tenantsecrets"]].concat();
    let output = run(dir.path(), &args, &live("debug"));
    assert_eq!(code(&output), 3, "it is sensitive, and there is no key");
}

#[test]
fn excluded_kinds_are_left_out() {
    let lease = "apiVersion: coordination.k8s.io/v1\nkind: Lease\nmetadata: {name: l, namespace: a}\nspec: {}\n";
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: p, namespace: a}\nspec: {}\n";
    let save = "apiVersion: configbutler.ai/v1alpha3\nkind: CommitRequest\nmetadata: {name: s, namespace: a}\nspec: {}\n";
    let dir = repository(&[("apps/lease.yaml", lease)]);
    let all = [lease, pod, save].join("---\n");
    for option in ["--upsert", "--remove"] {
        let args = ["plan", "--path", "apps", option, "-", "-o", "json"];
        let output = run(dir.path(), &args, &all);
        let report = json(&output);
        assert_eq!(code(&output), 0, "{report}");
        assert_eq!(report["edits"].as_array().unwrap().len(), 0);
        let kinds: Vec<&str> = report["leftOut"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["kind"].as_str().unwrap())
            .collect();
        assert_eq!(kinds, ["Lease", "Pod", "CommitRequest"]);
        let reason = report["leftOut"][0]["reason"].as_str().unwrap();
        assert!(reason.contains("never mirrored"), "{reason}");
    }
    let args = [
        "plan",
        "--path",
        "apps",
        "--snapshot",
        "-",
        "--collection",
        "leases.coordination.k8s.io",
    ];
    let error = invalid_input(dir.path(), &args, "{\"kind\": \"List\", \"items\": []}");
    assert!(error.contains("never mirrored"), "{error}");
}

#[test]
fn malformed_objects_are_rejected_as_invalid_input() {
    let dir = repository(&[]);
    let args = ["plan", "--path", "apps", "--upsert", "-"];
    for (given, wanted) in [
        ("a: b\n", "it has no apiVersion"),
        (
            "apiVersion: 1\nkind: ConfigMap\n",
            "its apiVersion is not a string",
        ),
        ("apiVersion: v1\nmetadata: {name: a}\n", "it has no kind"),
        (
            "{\"apiVersion\": \"v1\", \"kind\": \"List\", \"items\": null}",
            "the items field of a List is not a list",
        ),
        (
            "{\"apiVersion\": \"v1\", \"kind\": \"ConfigMapList\", \"items\": null}",
            "the items field of a ConfigMapList is not a list",
        ),
        (
            "{\"kind\": \"List\"}",
            "the items field of a List is not a list",
        ),
        (
            "{\"kind\": \"List\", \"items\": [5]}",
            "not a Kubernetes object",
        ),
        (
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: 123, namespace: a}\n",
            "metadata.name of ConfigMap a/? is a number, not a string; put quotes around it",
        ),
        (
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: n}\n",
            "metadata.namespace of ConfigMap ?/a is true or false, not a string",
        ),
        (
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {namespace: a}\n",
            "no metadata.name",
        ),
        ("apiVersion: v1\nkind: ConfigMap\n", "has no metadata"),
    ] {
        let error = invalid_input(dir.path(), &args, given);
        assert!(error.contains(wanted), "{given}: {error}");
        assert!(error.contains("standard input: "), "{error}");
    }
}

#[test]
fn an_object_of_another_applier_is_reported_with_that_applier() {
    let dir = repository(&[]);
    let object = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: c\n  namespace: ns\n  annotations: {argocd.argoproj.io/tracking-id: 'guestbook:/ConfigMap:ns/c'}\n";
    let args = [
        "plan",
        "--path",
        "apps",
        "--applier",
        "Application/argocd/other",
        "--upsert",
        "-",
        "-o",
        "json",
    ];
    let report = json(&run(dir.path(), &args, object));
    let left_out = &report["leftOut"][0];
    assert_eq!(left_out["reason"], "Application guestbook applies it");
    assert_eq!(left_out["kind"], "ConfigMap");
}

#[test]
fn names_of_up_to_250_characters_are_written() {
    let dir = repository(&[]);
    let object = |name: &str| {
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: a}}\n")
    };
    let args = ["plan", "--path", "apps", "--write", "--upsert", "-"];
    for length in [240, 250] {
        let output = run(dir.path(), &args, &object(&"n".repeat(length)));
        assert_eq!(code(&output), 0, "{}", text(&output.stderr));
    }
    let held = fs::read_dir(dir.path().join("apps/a/configmaps")).unwrap();
    assert_eq!(held.count(), 2);
}

/// Returns the folder issues of a report as `issue file message`.
fn issues(report: &Value) -> Vec<String> {
    let issues = report["folder"]["issues"].as_array().unwrap();
    let line = |issue: &Value| {
        let text = |key: &str| issue[key].as_str().unwrap_or("-").to_owned();
        let (issue, file, message) = (text("issue"), text("file"), text("message"));
        format!("{issue} {file} {message}")
    };
    issues.iter().map(line).collect()
}

#[test]
fn a_yaml_file_with_an_invalid_path_is_refused_by_name() {
    use std::os::unix::ffi::OsStrExt as _;
    let dir = repository(&[("apps/b/ok.txt", "")]);
    let apps = dir.path().join("apps");
    let names: [&[u8]; 4] = [
        b"back\\slash.yaml",
        b"b/tab\t.yml",
        b"line\nbreak.yaml",
        b"caf\xe9.yaml",
    ];
    for name in names {
        fs::write(apps.join(std::ffi::OsStr::from_bytes(name)), APP).unwrap();
    }
    fs::create_dir(apps.join("odd\t")).unwrap();
    fs::write(apps.join("odd\t/x.yaml"), APP).unwrap();
    fs::write(apps.join("odd\t/notes\t.txt"), "").unwrap();
    let args = ["plan", "--path", "apps", "--upsert", "-", "-o", "json"];
    let output = run(dir.path(), &args, &live("debug"));
    let report = json(&output);
    assert_eq!(code(&output), 3, "{report}");
    assert_eq!(report["edits"].as_array().unwrap().len(), 0);
    let character = "backslashes and control characters are not allowed";
    let expected = [
        ("apps", "back\\\\slash.yaml", character),
        ("apps", "caf\\xe9.yaml", "it must be UTF-8"),
        ("apps", "line\\nbreak.yaml", character),
        ("apps", "odd\\t/x.yaml", character),
        ("apps/b", "tab\\t.yml", character),
    ];
    let expected = expected.map(|(folder, name, rule)| {
        format!("foreign-file {folder} \"{name}\" cannot be read: {rule}")
    });
    assert_eq!(issues(&report), expected);

    fs::write(apps.join(".gittargetignore"), "odd*\nback*\nline*\ncaf*\n").unwrap();
    let output = run(dir.path(), &["analyze", "apps", "-o", "json"], "");
    assert_eq!(issues(&json(&output)).len(), 1, "{}", json(&output));
    fs::remove_file(apps.join("b/tab\t.yml")).unwrap();
    let output = run(dir.path(), &args, &live("debug"));
    assert_eq!(code(&output), 0, "{}", json(&output));
}

#[test]
#[ignore = "suite limits"]
fn plan_never_writes_a_file_above_the_read_limit() {
    let dir = repository(&[]);
    let object = |name: &str, size: usize| {
        let value = "x".repeat(size);
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: a}}\ndata: {{v: {value}}}\n"
        )
    };
    let target =
        "kind: GitTarget\nspec: {path: apps, placement: {byType: {v1/configmaps: 'all.yaml'}}}\n";
    fs::write(dir.path().join("target.yaml"), target).unwrap();
    let args = [
        "plan",
        "--target",
        "target.yaml",
        "--write",
        "--upsert",
        "-",
    ];
    let many: Vec<String> = ["a", "b", "c"].map(|name| object(name, 1_000_000)).into();
    let output = run(dir.path(), &args, &many.join("---\n"));
    assert_eq!(code(&output), 0, "{}", text(&output.stderr));
    let output = run(dir.path(), &args, &object("b", 10));
    assert_eq!(code(&output), 0, "{}", text(&output.stderr));

    let held = fs::read(dir.path().join("apps/all.yaml")).unwrap();
    let larger = ["c", "d"].map(|name| object(name, 8_000_000)).join("---\n");
    let output = run(dir.path(), &args, &larger);
    let reported = text(&output.stderr);
    assert_eq!(code(&output), 3, "{reported}");
    assert_eq!(
        reported.matches("would be larger than 8 MiB").count(),
        2,
        "{reported}"
    );
    assert_eq!(fs::read(dir.path().join("apps/all.yaml")).unwrap(), held);
    fs::write(dir.path().join("apps/more.yaml"), object("e", 9_000_000)).unwrap();
    let output = run(dir.path(), &args, &object("a", 10));
    let reported = text(&output.stderr);
    assert_eq!(code(&output), 3);
    assert!(
        reported.contains("apps/more.yaml: the file is larger than 8 MiB"),
        "{reported}"
    );
}

#[test]
fn analyze_reports_invalid_manifests_with_their_lines() {
    let head = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n";
    let encrypted = "apiVersion: ENC[AES256_GCM,data:a,type:str]\nkind: ENC[AES256_GCM,data:a,type:str]\nmetadata:\n  name: ENC[AES256_GCM,data:a,type:str]\nsops:\n  mac: x\n";
    let dir = repository(&[
        (
            "a/control.yaml",
            &format!("{head}  name: a\ndata:\n  b: \"\u{1}\"\n"),
        ),
        ("a/delete.yaml", &format!("{head}  name: a\n  b: \u{7f}\n")),
        ("a/name.yaml", &format!("{head}  namespace: a\n  name: y\n")),
        (
            "a/namespace.yaml",
            &format!("{head}  name: a\n  namespace: n\n"),
        ),
        ("b/s.yaml", encrypted),
        ("c/.gittargetignore", "# all\n*\n"),
    ]);
    let report = json(&run(dir.path(), &["analyze", "a", "-o", "json"], ""));
    let lines: Vec<i64> = report["folder"]["issues"]
        .as_array()
        .unwrap()
        .iter()
        .map(|issue| issue["line"].as_i64().unwrap())
        .collect();
    assert_eq!(lines, [6, 5, 5, 5], "{report}");
    let reported = issues(&report);
    for (at, field) in [(2, "metadata.name"), (3, "metadata.namespace")] {
        let wanted = format!("its {field} is true, false or a number, and must be a string");
        assert!(reported[at].contains(&wanted), "{reported:?}");
    }
    let report = json(&run(dir.path(), &["analyze", "b", "-o", "json"], ""));
    let notes = report["diagnostics"].as_array().unwrap();
    assert_eq!(notes.len(), 1, "{report}");
    assert!(
        notes[0].as_str().unwrap().contains("is encrypted"),
        "{report}"
    );
    let report = json(&run(dir.path(), &["analyze", "c", "-o", "json"], ""));
    let reported = issues(&report);
    assert!(
        reported[0].contains("the pattern \"*\" hides everything in the folder"),
        "{reported:?}"
    );
}

#[test]
fn a_named_pipe_is_reported_as_a_foreign_file() {
    let dir = repository(&[]);
    let made = Command::new("/usr/bin/mkfifo")
        .arg(dir.path().join("x.yaml"))
        .status();
    assert!(made.unwrap().success());
    let report = json(&run(dir.path(), &["analyze", ".", "-o", "json"], ""));
    let reported = issues(&report);
    assert_eq!(
        reported,
        ["foreign-file - \"x.yaml\" cannot be read: it must be a file, a link or a folder"]
    );
}

#[test]
fn the_git_directory_is_rejected_as_a_repository() {
    let dir = repository(&[(".git/x/a.yaml", APP), ("work/.git", "gitdir: x\n")]);
    for inside in [".git", ".git/x"] {
        let args = ["plan", "--repository", inside, "--path", "x"];
        let error = invalid_input(dir.path(), &args, "");
        assert!(error.contains("belongs to Git itself"), "{error}");
        let error = invalid_input(dir.path(), &["analyze", inside], "");
        assert!(error.contains("belongs to Git itself"), "{error}");
    }
    // The root contains a submodule; the submodule itself is a valid repository.
    assert_eq!(code(&run(dir.path(), &["analyze", "."], "")), 3);
    assert_eq!(code(&run(dir.path(), &["analyze", "work"], "")), 0);
}

#[test]
fn removing_a_left_out_object_keeps_its_document() {
    let dir = repository(&[("apps/x.yaml", APP), ("apps/.gitkeep", "")]);
    let args = [
        "plan",
        "--path",
        "apps",
        "--remove",
        "-",
        "--applier",
        "Kustomization/flux/ours",
        "-o",
        "json",
    ];
    let of = |name: &str| {
        let prefix = "kustomize.toolkit.fluxcd.io";
        format!("labels: {{{prefix}/name: {name}, {prefix}/namespace: flux}}")
    };
    let owned = "ownerReferences: [{kind: Widget, name: w, controller: true}]".to_owned();
    for (more, wanted) in [
        (owned, [0, 1]),
        (of("theirs"), [0, 1]),
        (of("ours"), [1, 0]),
    ] {
        let metadata = format!("metadata:\n  deletionTimestamp: now\n  {more}");
        let report = json(&run(
            dir.path(),
            &args,
            &APP.replace("metadata:", &metadata),
        ));
        let counts = ["edits", "leftOut"].map(|list| report[list].as_array().unwrap().len());
        assert_eq!(counts, wanted, "{more}");
    }
}

#[test]
fn plan_warns_about_missing_managed_fields() {
    let dir = repository(&[]);
    for (more, warns) in [("", true), (", managedFields: []", false)] {
        let service = format!(
            "apiVersion: v1\nkind: Service\nmetadata: {{name: a, namespace: b, uid: c{more}}}\nspec: {{type: NodePort}}\n"
        );
        let output = run(
            dir.path(),
            &["plan", "--path", "apps", "--upsert", "-"],
            &service,
        );
        assert_eq!(
            text(&output.stderr).contains("--show-managed-fields"),
            warns
        );
    }
}

#[test]
fn a_snapshot_with_objects_outside_its_collection_is_rejected() {
    let target = "kind: GitTarget\nspec: {path: apps, prune: {mode: Always}}\n";
    let dir = repository(&[("apps/x.yaml", APP), ("target", target)]);
    let args = "plan --target target --snapshot - --collection configmaps@team-a --write";
    let args: Vec<_> = args.split(' ').collect();
    let owned = "team-b\n  ownerReferences: [{kind: A, name: a, controller: true}]";
    for (from, to) in [
        ("ConfigMap", "Pod"),
        ("ConfigMap", "Unknown"),
        ("  namespace: team-a\n", ""),
        ("team-a", owned),
    ] {
        let output = run(dir.path(), &args, &APP.replace(from, to));
        assert_eq!(code(&output), 2, "{to}: {}", text(&output.stderr));
        assert!(dir.path().join("apps/x.yaml").exists(), "{to}");
    }
    let other = APP.replace("name: app", "name: other");
    assert_eq!(code(&run(dir.path(), &args, &other)), 0);
    assert!(!dir.path().join("apps/x.yaml").exists());
}

#[test]
fn plan_reads_a_stream_of_json_objects() {
    let dir = repository(&[]);
    let both = live("info") + "\n" + &live("info").replace("\"app\"", "\"other\"");
    let args = ["plan", "--path", "apps", "--upsert", "-", "-o", "json"];
    let report = json(&run(dir.path(), &args, &both));
    assert_eq!(report["edits"].as_array().unwrap().len(), 2);
}

#[test]
fn a_value_of_a_secret_that_the_build_overrides_is_refused() {
    let secret = |labels: &str, content: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: db, namespace: team-a{labels}}}\n{content}\n"
        )
    };
    let kustomization =
        "resources: [db.yaml]\npatches: [{path: p.yaml}]\nlabels: [{pairs: {env: prod}}]\n";
    let dir = repository(&[
        ("apps/kustomization.yaml", kustomization),
        ("apps/db.yaml", &secret("", "data: {own: YQ==}")),
        ("apps/p.yaml", &secret("", "stringData: {patched: b}")),
        ("key", &differential::plain_folders::keyring::entry()),
    ]);
    let args = "plan --path apps --upsert - --age-identity key --write -o json";
    let args: Vec<_> = args.split(' ').collect();
    let plan = |labels, data: &str| {
        json(&run(
            dir.path(),
            &args,
            &secret(labels, &format!("data: {{{data}}}")),
        ))
    };
    let (prod, dev) = (", labels: {env: prod}", ", labels: {env: dev}");
    // The document is plain in the first round and encrypted in the second.
    for (labels, own) in [("", "eA=="), (prod, "eQ==")] {
        for (labels, data, file) in [
            (prod, "own: YQ==, patched: aHVudGVy", "apps/p.yaml"),
            (prod, "own: YQ==", "apps/p.yaml"),
            (dev, "own: YQ==, patched: Yg==", "apps/kustomization.yaml"),
        ] {
            let report = plan(labels, data);
            assert_eq!(report["refusals"][0]["file"], file, "{report}");
            assert!(report["edits"][0].is_null(), "{report}");
            let reported = report.to_string();
            assert!(
                !reported.contains("aHVudGVy") && !reported.contains("hunter"),
                "{reported}"
            );
        }
        let report = plan(labels, &format!("own: {own}, patched: Yg=="));
        assert!(report["refusals"][0].is_null(), "{report}");
        assert!(!report["edits"][0].is_null(), "{report}");
    }
}

#[test]
fn a_field_of_a_secret_that_a_patch_removes_is_refused_and_another_new_one_lands() {
    let secret = |metadata: &str, content: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: db, namespace: team-a{metadata}}}\n{content}\n"
        )
    };
    let dir = repository(&[
        (
            "apps/kustomization.yaml",
            "resources: [db.yaml]\npatches: [{path: p.yaml}]\n",
        ),
        ("apps/db.yaml", &secret("", "data: {own: YQ==, gone: YQ==}")),
        (
            "apps/p.yaml",
            &secret(", labels: {old: null}", "data: {gone: null, never: null}"),
        ),
        ("key", &differential::plain_folders::keyring::entry()),
    ]);
    let args = "plan --path apps --upsert - --age-identity key --write -o json";
    let args: Vec<_> = args.split(' ').collect();
    let plan = |metadata, key: &str| {
        let live = secret(metadata, &format!("data: {{own: YQ==, {key}: aHVudGVy}}"));
        json(&run(dir.path(), &args, &live))
    };
    // The document is plain in the first round and encrypted in the second.
    for new in ["first", "second"] {
        for (metadata, key, field) in [
            ("", "gone", "data.gone"),
            ("", "never", "data.never"),
            (", labels: {old: x}", new, "metadata.labels.old"),
        ] {
            let report = plan(metadata, key);
            assert_eq!(report["refusals"][0]["field"], field, "{report}");
            assert!(report["edits"][0].is_null(), "{report}");
            let reported = report.to_string();
            assert!(
                !reported.contains("aHVudGVy") && !reported.contains("hunter"),
                "{reported}"
            );
        }
        let report = plan(", labels: {new: x}", new);
        assert!(report["refusals"][0].is_null(), "{report}");
        assert!(!report["edits"][0].is_null(), "{report}");
    }
}

#[test]
fn a_secret_key_is_refused_only_if_a_patch_removes_it_from_the_written_field() {
    let secret = |(metadata, content): (&str, &str)| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: db, namespace: team-a{metadata}}}\n{content}\n"
        )
    };
    let origin = ", annotations: {config.kubernetes.io/origin: x}";
    let (data, strings) = ("data: {a: eA==}", "stringData: {a: x}");
    // This is refused before decryption, so the ciphertext need not be valid.
    let encrypted = "stringData: {a: 'ENC[AES256_GCM,data:x]'}\nsops: {mac: x}";
    for (held, patch, metadata, is_refused) in [
        (("", encrypted), ("", "stringData: {b: null}"), "", true),
        (("", strings), ("", "stringData: {b: null}"), "", false),
        (("", strings), ("", "data: {b: null}"), "", true),
        (("", data), ("", "data: null\nstringData: {a: x}"), "", true),
        (
            ("", data),
            ("", "data: {a: null}\nstringData: {a: x}"),
            "",
            false,
        ),
        ((origin, data), ("", ""), origin, false),
        (
            (", finalizers: [a/b]", data),
            (", finalizers: null", ""),
            "",
            false,
        ),
    ] {
        let dir = repository(&[
            (
                "apps/kustomization.yaml",
                "resources: [db.yaml]\npatches: [{path: p.yaml}]\n",
            ),
            ("apps/db.yaml", &secret(held)),
            ("apps/p.yaml", &secret(patch)),
            ("key", &differential::plain_folders::keyring::entry()),
        ]);
        let args = "plan --path apps --upsert - --age-identity key -o json";
        let args: Vec<_> = args.split(' ').collect();
        let live = secret((metadata, "data: {a: eA==, b: eQ==}"));
        let report = json(&run(dir.path(), &args, &live));
        let field = report["refusals"][0]["field"].as_str();
        assert_eq!(field, is_refused.then_some("data.b"), "{patch:?}: {report}");
        assert_eq!(report["edits"][0].is_null(), is_refused, "{patch:?}");
    }
}

#[test]
fn a_token_that_a_patch_gives_a_secret_is_refused_as_a_token() {
    let secret = |content: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: db, namespace: team-a}}\n{content}\n"
        )
    };
    let dir = repository(&[
        (
            "apps/kustomization.yaml",
            "resources: [db.yaml]\npatches: [{path: p.yaml}]\n",
        ),
        ("apps/db.yaml", &secret("data: {own: YQ==}")),
        (
            "apps/p.yaml",
            &secret("stringData:\n  a: b\n  word: ${WORD}"),
        ),
        ("key", &differential::plain_folders::keyring::entry()),
    ]);
    let args = "plan --path apps --upsert - --age-identity key -o json";
    let args: Vec<_> = args.split(' ').collect();
    let live = secret("data: {own: YQ==, a: eA==, word: aHVudGVy}");
    let report = json(&run(dir.path(), &args, &live));
    let refusal = &report["refusals"][0];
    assert_eq!(refusal["code"], "RenderDoesNotMatchLive", "{report}");
    assert_eq!(refusal["file"], "apps/p.yaml", "{report}");
    assert_eq!(refusal["line"], 6, "{report}");
    let reported = report.to_string();
    assert!(
        !reported.contains("aHVudGVy") && !reported.contains("hunter"),
        "{reported}"
    );
}

#[test]
fn a_parser_panic_is_reported_as_a_refusal_with_its_line() {
    let broken = format!("{APP}paths: [\n  'so! ',\n  !tmp,\n  src]\nmore: 1\n");
    let dir = repository(&[("apps/x.yaml", &broken)]);
    let args = ["plan", "--path", "apps", "--upsert", "-", "-o", "json"];
    let output = run(dir.path(), &args, &live("debug"));
    assert_eq!(code(&output), 3);
    assert_eq!(json(&output)["folder"]["issues"][0]["line"], 10);
    assert!(!text(&output.stderr).contains("panicked"));
}

#[test]
fn the_recipients_of_the_target_apply() {
    let theirs = sops::NewIdentity::generate().recipient().to_string();
    let secret = APP.replace("ConfigMap", "Secret");
    for (extracts, more, recipients) in [
        (false, "", 1),
        (false, "--age-identity key", 1),
        (true, "--age-identity key", 2),
        (true, "", 0),
    ] {
        let target = format!(
            "apiVersion: configbutler.ai/v1alpha3\nkind: GitTarget\nmetadata: {{name: t}}\nspec:\n  path: apps\n  encryption:\n    age:\n      enabled: true\n      recipients: {{publicKeys: [{theirs}], extractFromSecret: {extracts}}}\n"
        );
        let dir = repository(&[
            ("t.yaml", &target),
            ("key", &differential::plain_folders::keyring::entry()),
        ]);
        let args = format!("plan --target t.yaml --upsert - --write {more}");
        let args: Vec<_> = args.split_whitespace().collect();
        let output = run(dir.path(), &args, &secret);
        assert_eq!(code(&output), if recipients == 0 { 3 } else { 0 });
        let encrypted = fs::read_to_string(dir.path().join("apps/team-a/secrets/app.sops.yaml"));
        let encrypted = encrypted.unwrap_or_default();
        assert_eq!(
            encrypted.matches("recipient:").count(),
            recipients,
            "{encrypted}"
        );
        assert_eq!(encrypted.contains(&theirs), recipients > 0);
    }
}

#[test]
fn a_left_out_live_object_protects_its_document_from_removal() {
    let owner = "metadata:\n  ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: a, uid: u, controller: true}]\n";
    let dir = repository(&[("apps/x.yaml", APP), ("gone.yaml", APP)]);
    let args: Vec<_> = "plan --path apps --upsert - --remove gone.yaml -o json"
        .split(' ')
        .collect();
    let report = json(&run(dir.path(), &args, &APP.replace("metadata:\n", owner)));
    assert_eq!(report["leftOut"][0]["name"], "app", "{report}");
    assert!(report["edits"][0].is_null(), "{report}");
}

#[test]
fn analyze_suggests_omitting_the_namespace_and_warns_about_a_sops_config_in_a_plain_folder() {
    let bare = APP.replace("  namespace: team-a\n", "");
    let config = (".sops.yaml", "creation_rules: []\n");
    let root = ("kustomization.yaml", "resources: [app.yaml]\n");
    for (files, is_affected) in [
        (vec![("app.yaml", bare.as_str()), config], true),
        (vec![("app.yaml", APP), config, root], false),
    ] {
        let dir = repository(&files);
        let report = json(&run(dir.path(), &["analyze", ".", "--output", "json"], ""));
        let spec = &report["suggestedGitTargets"][0]["spec"];
        assert_eq!(spec["serializeNamespace"] == false, is_affected, "{report}");
        assert_eq!(
            report["diagnostics"].to_string().contains("spec.ignore"),
            is_affected
        );
    }
}

#[test]
fn plan_counts_the_files_that_keep_a_removed_recipient() {
    let [old, new] = [(); 2].map(|()| sops::NewIdentity::generate().recipient().to_string());
    let dir = repository(&[("apps/app.yaml", APP)]);
    let plan = |recipient: &str| {
        let secret = "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: team-a}, data: {a: b25l}}";
        let args = [
            "plan",
            "--repository",
            ".",
            "--path",
            "apps",
            "--upsert",
            "-",
            "--write",
            "--output",
            "json",
        ];
        json(&run(
            dir.path(),
            &[&args[..], &["--age-recipient", recipient]].concat(),
            secret,
        ))
    };
    let first = plan(&old);
    assert!(first.get("staleRecipientFiles").is_none());
    assert_eq!(first["counts"]["encrypted"], 1);
    assert_eq!(first["counts"]["sealed"], 1);
    drop(fs::remove_file(dir.path().join("apps/.sops.yaml")));
    let report = plan(&new);
    assert_eq!(
        report["staleRecipientFiles"][0],
        "apps/team-a/secrets/s.sops.yaml"
    );
    assert!(
        report["diagnostics"][0]
            .as_str()
            .unwrap()
            .starts_with("1 file(s) are encrypted for other recipients")
    );
}

/// Returns ConfigMap `app` as Flux applied it, after a user took over the keys in `edited`.
fn applied(data: &Value, edited: &[&str]) -> String {
    let entry = |manager: &str, is_users: bool| {
        let keys = data.as_object().unwrap().keys();
        let keys = keys.filter(|key| edited.contains(&key.as_str()) == is_users);
        let fields: Value = keys
            .map(|key| (format!("f:{key}"), serde_json::json!({})))
            .collect();
        serde_json::json!({"manager": manager, "fieldsV1": {"f:data": fields}})
    };
    let labels = serde_json::json!({"kustomize.toolkit.fluxcd.io/name": "ours", "kustomize.toolkit.fluxcd.io/namespace": "flux"});
    let managers = [
        entry("kustomize-controller", false),
        entry("kubectl-edit", true),
    ];
    let metadata = serde_json::json!({"name": "app", "namespace": "team-a", "labels": labels, "managedFields": managers});
    serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
        .to_string()
}

#[test]
fn with_an_applier_only_what_the_folder_supplies_is_planned() {
    let before = applied(&serde_json::json!({"level": "patched"}), &[]);
    let dir = repository(&[("apps/x.yaml", APP), ("before.json", &before)]);
    let plan = |more: &str, object: &str| {
        let args = format!("plan --applier Kustomization/flux/ours --upsert - -o json {more}");
        let output = run(dir.path(), &args.split(' ').collect::<Vec<_>>(), object);
        (code(&output), json(&output))
    };
    let added = |report: &Value| {
        let lines = report["edits"][0]["diff"].as_str().unwrap().lines();
        lines
            .filter(|line| line.starts_with("+ "))
            .collect::<String>()
    };

    let (status, report) = plan("--path other", &before);
    assert_eq!((status, &report["counts"]["leftOut"]), (0, &1.into()));
    let (status, report) = plan("--path apps", &before);
    assert_eq!((status, &report["counts"]["unchanged"]), (0, &1.into()));

    let script = applied(
        &serde_json::json!({"level": "patched", "run": "${HOME}"}),
        &["run"],
    );
    assert_eq!(added(&plan("--path apps", &script).1), "+  run: ${HOME}");
    let (status, report) = plan("--path apps --applier-substitutes", &script);
    assert_eq!(
        (status, &report["refusals"][0]["code"]),
        (3, &"NewSubstitutionToken".into())
    );

    let edit = applied(
        &serde_json::json!({"level": "mine", "more": "text"}),
        &["level", "more"],
    );
    let (status, report) = plan("--path apps --before before.json", &edit);
    assert_eq!(
        (status, &report["refusals"][0]["code"]),
        (3, &"SuppliedByApplier".into())
    );
    assert_eq!(added(&report), "+  more: text");
    let (_, report) = plan("--path other --before before.json", &edit);
    assert_eq!(report["refusals"][0]["code"], "AppliedElsewhere");
}

#[test]
fn analyze_names_a_chart_and_suggests_no_target_inside_it() {
    let dir = repository(&[
        ("chart/Chart.yaml", "apiVersion: v2\nname: shop\n"),
        ("chart/examples/app.yaml", APP),
        ("chart/ci/values.yaml", "a: 1\n"),
    ]);
    let report = json(&run(dir.path(), &["analyze", ".", "-o", "json"], ""));
    assert_eq!(report["folders"][0]["path"], "chart");
    assert_eq!(report["folders"][0]["issues"][0]["issue"], "helm-chart");
    assert!(report["suggestedGitTargets"][0].is_null(), "{report}");
    let inside = run(dir.path(), &["analyze", "chart/examples"], "");
    assert!(text(&inside.stdout).contains("inside a Helm chart"));
}
