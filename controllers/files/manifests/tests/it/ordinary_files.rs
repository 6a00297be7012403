//! Files that kubectl or kustomize accepts give the same result as clean ones, and no object is written twice.

use manifests::plan::{Change, FileContent};
use manifests::{Intent, Mode};
use model::IssueKind;
use serde_json::Value;
use sops::NewIdentity;

use crate::support::{TestRepo, id, line_of, path_of};

const ROOT: &str = "apps/kustomization.yaml";
const FILE: &str = "apps/app.yaml";
const HOOK: &str =
    "apiVersion: batch/v1\nkind: Job\nmetadata:\n  generateName: migrate-\n  namespace: demo\n";
const SECRET: &str = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: login\n  namespace: demo\ntype: Opaque\ndata:\n  password: c3dvcmRmaXNo\n";
const JSON: &str = "{\n\t\"apiVersion\": \"v1\",\n\t\"kind\": \"ConfigMap\",\n\t\"metadata\": {\"name\": \"app\", \"namespace\": \"demo\"},\n\t\"data\": {\n\t\t\"level\": \"info\"\n\t}\n}\n";

fn map(name: &str, level: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: demo\ndata:\n  level: {level}\n"
    )
}

fn list(items: &[&str]) -> String {
    let items = items
        .iter()
        .map(|item| format!("- {}\n", item.trim_end().replace('\n', "\n  ")));
    format!(
        "apiVersion: v1\nkind: List\nitems:\n{}",
        items.collect::<String>()
    )
}

fn remove(name: &str) -> Intent {
    Intent::Remove {
        id: id("", "configmaps", name),
    }
}

/// The same file in a plain folder and in a kustomization.
fn folders(path: &str, bytes: &[u8]) -> [TestRepo; 2] {
    let mut plain = TestRepo::new();
    plain.files.put(&path_of(path), bytes);
    let root = format!("resources:\n- {}\n", path.trim_start_matches("apps/"));
    [plain.clone(), plain.with(ROOT, &root)]
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    format!("\u{feff}{text}")
        .encode_utf16()
        .flat_map(unit)
        .collect()
}

#[test]
fn unusual_framing_gets_the_same_one_line_edit() {
    let (app, other) = (map("app", "info"), map("other", "quiet"));
    for (path, text) in [
        (FILE, format!("{app}---\n")),
        (
            FILE,
            format!("---\n# gone\n---\n{other}---\n---\n{app}---\n# end\n"),
        ),
        (FILE, format!("{other}---\nnull\n---\n{app}")),
        (FILE, format!("\u{feff}{other}---\n\u{feff}{app}")),
        (
            FILE,
            format!("{app}--- # next\n\u{feff}{other}").replace('\n', "\r\n"),
        ),
        (FILE, format!("\u{feff}\u{feff}{app}")),
        (FILE, list(&[&other, &app])),
        (FILE, format!("{other}---\n{}", list(&[&app]))),
        ("apps/app.json", JSON.to_owned()),
    ] {
        for mut repo in folders(path, text.as_bytes()) {
            assert_eq!(repo.mirror(&app), [""; 0], "{text}");
            repo.mirror(&map("app", "debug"));
            assert_eq!(repo.text(path), text.replace("info", "debug"));
        }
    }
}

#[test]
fn utf16_is_edited_and_stays_utf16() {
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        let text = |level| utf16(&map("app", level).replace('\n', "\r\n"), unit);
        for mut repo in folders(FILE, &text("info")) {
            let before = repo.clone();
            let outcome = repo.apply(&[repo.upsert(&map("app", "d\u{e9}bug"))]);
            assert_eq!(
                repo.files.bytes(&path_of(FILE)).unwrap()[..],
                text("d\u{e9}bug")[..]
            );
            let diff = outcome.diff(before.files.tree()).unwrap();
            assert!(diff.contains("+  level: d\u{e9}bug"), "{diff}");
        }
    }
}

fn latin1(text: &str) -> Vec<u8> {
    text.chars().map(|it| u8::try_from(it).unwrap()).collect()
}

#[test]
fn latin1_is_edited_and_keeps_its_other_bytes() {
    let yaml = |level: &str| {
        let app = map(
            "app",
            &format!("{level} # gr\u{f6}\u{df}er\n  city: K\u{f6}ln"),
        );
        format!("# Gr\u{fc}\u{df}e\n{}---\n{app}", map("other", "quiet"))
    };
    let json =
        |level: &str| JSON.replace("\"info\"", &format!("\"{level}\", \"city\": \"K\u{f6}ln\""));
    for (path, before, after) in [
        (FILE, yaml("info"), yaml("debug")),
        ("apps/app.json", json("info"), json("debug")),
    ] {
        let [mut plain, mut kustomized] = folders(path, &latin1(&before));
        // kubectl replaces the non-UTF-8 byte with U+FFFD.
        let live = |level: &str| map("app", &format!("{level}\n  city: K\u{fffd}ln"));
        assert!(
            plain
                .plan(&[plain.upsert(&live("info"))], Mode::Explain)
                .edits
                .is_empty()
        );
        let outcome = plain.plan(&[plain.upsert(&live("debug"))], Mode::Explain);
        let [edit] = &outcome.edits[..] else {
            panic!("{outcome:?}")
        };
        assert_eq!(edit.path.as_str(), path);
        assert!(matches!(&edit.content, FileContent::Plain(bytes) if *bytes == latin1(&after)));
        // Kustomize does not read it.
        let outcome = kustomized.plan(&[], Mode::Inspect);
        assert!(outcome.folder.issues()[0].message.contains("UTF-8"));
    }
}

#[test]
fn an_unusual_kustomization_lists_a_new_file() {
    let root = "resources:\n- app.yaml\n---\n";
    let mut repo = TestRepo::new().with(FILE, &map("app", "info"));
    repo.files
        .put(&path_of(ROOT), utf16(root, u16::to_le_bytes));
    repo.apply(&[repo.upsert(&map("new", "info"))]);
    let after = utf16(&root.replace("---", "- new.yaml\n---"), u16::to_le_bytes);
    assert_eq!(repo.files.bytes(&path_of(ROOT)).unwrap()[..], after[..]);
}

#[test]
fn a_file_with_empty_documents_takes_new_documents_and_goes_with_its_last() {
    let (app, new) = (map("app", "info"), map("new", "info"));
    let shared = || TestRepo::new().placed([("v1/configmaps", "app.yaml")]);
    for (end, separator) in [("---\n", ""), ("---\n# gone\n", "---\n")] {
        let mut repo = shared().with(FILE, &format!("{app}{end}"));
        repo.mirror(&new);
        assert_eq!(repo.text(FILE), format!("{app}{end}{separator}{new}"));
        repo.apply(&[remove("app"), remove("new")]);
        assert_eq!(repo.paths(), [""; 0]);
    }
}

#[test]
fn items_of_a_list_are_edited_and_removed_in_one_batch() {
    let [a, b, c] = ["a", "b", "c"].map(|name| map(name, "info"));
    for mut repo in folders(FILE, list(&[&a, &b, &c]).as_bytes()) {
        let edited = map("c", "debug");
        repo.apply(&[remove("a"), repo.upsert(&edited)]);
        assert_eq!(repo.text(FILE), list(&[&b, &edited]));
        repo.apply(&[remove("b"), remove("c")]);
        assert_eq!(repo.find(FILE), None);
    }
}

#[test]
fn items_of_a_typed_list_keep_inheriting_their_type() {
    let text = "apiVersion: v1\nkind: ConfigMapList\nitems:\n- metadata: {name: app, namespace: demo}\n  data: {level: info}\n";
    let mut repo = TestRepo::new().with(FILE, text);
    repo.mirror(&map("app", "debug"));
    assert_eq!(repo.text(FILE), text.replace("info", "debug"));
}

#[test]
fn a_duplicate_in_a_list_is_reported_at_its_own_line() {
    let text = list(&[&map("other", "a"), &map("app", "a")]);
    let mut repo = TestRepo::new()
        .with("apps/a.yaml", &map("app", "a"))
        .with(FILE, &text);
    let outcome = repo.plan(&[], Mode::Explain);
    let at = outcome.folder.issues()[0].at.clone().unwrap();
    assert_eq!(at.line, Some(line_of(&text, "name: app")));
}

#[test]
fn a_plain_secret_leaves_its_list_for_an_encrypted_file() {
    let app = map("app", "info");
    let repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
    let mut repo = repo.with(FILE, &list(&[SECRET, &app]));
    repo.mirror(SECRET);
    assert_eq!(repo.text(FILE), list(&[&app]));
    assert!(
        repo.text("apps/demo/secrets/login.sops.yaml")
            .contains("password: ENC[")
    );
}

#[test]
fn a_hook_with_generate_name_outlives_the_documents_beside_it() {
    let mut repo = TestRepo::new()
        .with("apps/hook.yaml", HOOK)
        .with(FILE, &format!("{HOOK}---\n{}", map("app", "info")));
    assert_eq!(
        repo.mirror(&map("app", "debug")),
        ["-  level: info", "+  level: debug"]
    );
    repo.apply(&[remove("app")]);
    assert_eq!([repo.text(FILE), repo.text("apps/hook.yaml")], [HOOK; 2]);
}

#[test]
fn json_stays_json_whatever_is_written_into_it() {
    let live = "apiVersion: example.org/v1\nkind: Widget\nmetadata: {name: w, namespace: demo, labels: {a: b}}\nspec: {size: big, list: [1, {a: x}, y], text: \"\\e\\0\\n\", empty: {k: v}}\n";
    let text = r#"{"apiVersion": "example.org/v1", "kind": "Widget", "metadata": {"name": "w", "namespace": "demo"}, "spec": {"size": 1, "list": [1], "empty": {}}}"#;
    for mut repo in folders("apps/w.json", text.as_bytes()) {
        repo.mirror(live);
        let written: Value = serde_json::from_str(repo.text("apps/w.json")).unwrap();
        assert_eq!(written, yaml::values(live).unwrap()[0]);
    }
}

#[test]
fn json_streams_and_escapes_are_read_and_other_json_is_left_alone() {
    let other = JSON
        .replace("app", "other")
        .replace("info", r"\/ \ud83d\ude00");
    let mut repo = TestRepo::new()
        .with("apps/all.json", &format!("{other}{JSON}"))
        .with(
            "apps/dashboard.json",
            r#"{"kind": "panel", "metadata": {}}"#,
        )
        .with("apps/broken.json", "{kind: [metadata");
    assert_eq!(repo.mirror(&map("other", "/ \u{1f600}")), [""; 0]);
    repo.apply(&[remove("other"), repo.upsert(&map("app", "debug"))]);
    assert_eq!(repo.text("apps/all.json"), JSON.replace("info", "debug"));
}

#[test]
fn aliases_of_a_long_string_are_refused_by_name() {
    let aliases: String = (0..20_000).map(|at| format!("  k{at}: *t\n")).collect();
    let text = format!(
        "{}  t: &t {}\n{aliases}",
        map("big", "a"),
        "x".repeat(200_000)
    );
    for mut repo in folders(FILE, text.as_bytes()) {
        let refusal = repo.refused(&map("app", "debug"));
        assert!(refusal.message.contains("aliases expand"), "{refusal}");
        assert_eq!(refusal.at.unwrap().path.as_str(), FILE);
    }
}

#[test]
fn a_document_without_a_namespace_is_not_duplicated() {
    let bare = map("app", "info").replace("  namespace: demo\n", "");
    let overlay = TestRepo::new()
        .with("base/app.yaml", &bare)
        .with("base/kustomization.yaml", "resources: [app.yaml]\n")
        .with(ROOT, "resources: [../base]\n");
    assert_eq!(
        overlay
            .clone()
            .refused(&map("app", "info"))
            .at
            .unwrap()
            .path
            .as_str(),
        "base/app.yaml"
    );
    for mut repo in folders(FILE, bare.as_bytes()) {
        let refusal = repo.refused(&map("app", "debug"));
        assert!(
            refusal.remedy.contains("serializeNamespace: false"),
            "{refusal}"
        );
        assert_eq!(refusal.at.unwrap().path.as_str(), FILE);
        let outcome = repo.plan(&[repo.upsert(&map("app", "debug"))], Mode::Explain);
        let fix = outcome
            .explanations
            .objects
            .into_values()
            .next()
            .unwrap()
            .fix;
        assert!(
            matches!(fix.unwrap().change, Change::Setting { name, .. } if name == "spec.serializeNamespace")
        );
        assert!(!repo.clone().mirror(&map("other", "debug")).is_empty());
        repo.policy.serialize_namespace = Some(false);
        assert_eq!(
            repo.mirror(&map("app", "debug")),
            ["-  level: info", "+  level: debug"]
        );
    }
    let mut repo = TestRepo::new().with(FILE, &map("app", "info").replace("demo", "${NAMESPACE}"));
    assert!(
        repo.refused(&map("app", "info"))
            .message
            .contains("placeholder")
    );
}

#[test]
fn no_fix_ignores_a_file_that_may_hold_objects() {
    let app = map("app", "info");
    for (path, text, is_offered) in [
        (FILE, format!("{app}  broken: [\n"), false),
        (FILE, app.replace("apiVersion: v1\n", ""), false),
        (FILE, list(&[&list(&[&app])]), false),
        ("apps/app.sops.yaml", app.clone(), false),
        ("apps/values.yaml", "replicas: 2\n".to_owned(), true),
        ("apps/values.yaml", "replicas: [\n".to_owned(), true),
    ] {
        let outcome = TestRepo::new().with(path, &text).plan(&[], Mode::Explain);
        let remedy = &outcome.folder.issues()[0].remedy;
        assert_eq!(remedy.contains(".gittargetignore"), is_offered, "{text}");
        assert_eq!(
            outcome.explanations.issues[0].fix.is_some(),
            is_offered,
            "{text}"
        );
    }
}

#[test]
fn a_new_secret_enters_a_kustomization_leaves_it_and_comes_back() {
    for settings in ["", "namespace: demo\n"] {
        let root = format!("{settings}resources:\n  - app.yaml\n");
        let repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
        let mut repo = repo.with(ROOT, &root).with(FILE, &map("app", "info"));
        for _ in 0..2 {
            repo.mirror(SECRET);
            assert_eq!(repo.text(ROOT), format!("{root}  - login.sops.yaml\n"));
            assert!(repo.text("apps/login.sops.yaml").contains("password: ENC["));
            repo.apply(&[Intent::Remove {
                id: id("", "secrets", "login"),
            }]);
            assert_eq!(repo.text(ROOT), root);
        }
    }
}

#[test]
fn a_new_secret_that_the_kustomization_would_change_is_refused() {
    let labelled = SECRET.replace("  name:", "  labels: {team: a}\n  name:");
    for settings in ["namespace: elsewhere", "commonLabels: {team: b}"] {
        let repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
        let refusal = repo
            .with(ROOT, &format!("{settings}\nresources: []\n"))
            .refused(&labelled);
        assert_eq!(
            refusal.issue,
            Some(IssueKind::KustomizeRenderRefused),
            "{refusal}"
        );
    }
}

#[test]
fn a_shared_base_is_protected_whatever_its_readers_use() {
    let base = || {
        TestRepo::new()
            .with(ROOT, "resources: [app.yaml]\n")
            .with(FILE, &map("app", "info"))
    };
    let component =
        "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources: [../apps]\n";
    for reader in [
        "resources: [../apps]\nnamePrefix: x-\n",
        "resources: [../apps, https://example.org/more.yaml]\n",
        "components: [../component]\n",
        "secretGenerator: [{name: s, files: [key=../apps/app.yaml]}]\n",
    ] {
        let mut repo = base().with("live/kustomization.yaml", reader);
        if reader.contains("component") {
            repo.put("component/kustomization.yaml", component);
        }
        // An overlay and its base are one build. A generator that reads the file is a second one already.
        if !reader.contains("secretGenerator") {
            assert_eq!(
                repo.clone().mirror(&map("app", "debug")).len(),
                2,
                "{reader}"
            );
        }
        repo.put("test/kustomization.yaml", reader);
        let refusal = repo.refused(&map("app", "debug"));
        assert_eq!(refusal.issue, Some(IssueKind::WriteFanIn), "{reader}");
    }
}

#[test]
fn documents_of_a_large_file_are_edited_like_those_of_a_small_one() {
    let file = |count: usize, level: &str, separator: &str| {
        let document = |at: usize| {
            let level = if [0, 7, count - 1].contains(&at) {
                level
            } else {
                "info"
            };
            format!(
                "# {}\n{}",
                "-".repeat(500),
                map(&format!("app-{at}"), level)
            )
        };
        (0..count).map(document).collect::<Vec<_>>().join(separator)
    };
    // With a comment after it, the separator does not split the file.
    for separator in ["---\n", "---\n---\n", "--- # next\n"] {
        let mut repo = TestRepo::new().with(FILE, &file(600, "info", separator));
        repo.apply(&[0, 7, 599].map(|at| repo.upsert(&map(&format!("app-{at}"), "debug"))));
        assert!(
            repo.text(FILE) == file(600, "debug", separator),
            "{separator}"
        );
    }
}
