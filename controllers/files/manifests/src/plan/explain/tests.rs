use std::sync::Arc;

use model::{Edit, FilesInMemory, RefusalCode, Sensitivity};
use serde_json::json;

use super::super::tests::{
    committed, config_map, document, files, line_with, object, plan, policy, upsert,
};
use super::*;
use crate::plan::{FileContent, Intent, Mode};
use crate::preview;

/// An explanation, formatted for assertions.
struct Summary {
    supplier: String,
    differences: Vec<String>,
    action: String,
    diff: String,
    setting: Option<(String, Option<String>)>,
    /// The tree with the fix, where it changes a file.
    fixed: Option<FilesInMemory>,
}

fn summary(files: &FilesInMemory, explanation: &Explanation) -> Summary {
    let word = |summary: &super::ShownValue| match summary {
        super::ShownValue::Absent => "nothing".to_owned(),
        super::ShownValue::Value(value) => value.to_string(),
        super::ShownValue::Withheld => "(withheld)".to_owned(),
    };
    let difference = |one: &Difference| {
        format!(
            "{} at {}: {} is {}",
            one.field.as_deref().unwrap_or("-"),
            one.line.unwrap_or_default(),
            word(&one.expected),
            word(&one.live)
        )
    };
    let fix = explanation.fix.as_ref();
    let (edit, setting) = match fix.map(|fix| fix.change.clone()) {
        Some(Change::File(edit)) => (Some(edit), None),
        Some(Change::Setting { name, value }) => (None, Some((name, value))),
        None => (None, None),
    };
    Summary {
        supplier: explanation
            .supplier
            .as_ref()
            .map_or_else(String::new, |supplier| {
                let kind = supplier.kind.as_str();
                format!("{kind} {}:{}", supplier.path, supplier.line)
            }),
        differences: explanation.differences.iter().map(difference).collect(),
        action: fix.map(|fix| fix.action.clone()).unwrap_or_default(),
        diff: edit.as_ref().map_or_else(String::new, |edit| {
            preview::diff_file(files.tree(), edit).unwrap()
        }),
        setting,
        fixed: edit.map(|edit| {
            let edits = vec![edit];
            committed(
                files,
                &Outcome {
                    edits,
                    ..Outcome::nothing()
                },
            )
        }),
    }
}

/// Explains the only refusal. Asserts that the plan equals the preview and that the fix resolves the refusal.
fn explained(files: &FilesInMemory, desired: &Arc<Edit>, policy: &Policy) -> Summary {
    let desired_changes = [upsert(desired)];
    let mut outcome = plan(files, &desired_changes, policy, Mode::Explain);
    let explanations = std::mem::take(&mut outcome.explanations);
    assert_eq!(
        outcome,
        plan(files, &desired_changes, policy, Mode::Preview),
        "explaining changed the plan"
    );
    assert_eq!(outcome.refusals().count(), 1);
    let summary = summary(files, &explanations.objects[desired.id()]);
    if let Some(fixed) = &summary.fixed {
        let lands = plan(fixed, &desired_changes, policy, Mode::Apply);
        assert_eq!(lands.refusals().next(), None, "{}", summary.diff);
    }
    summary
}

/// Returns the added and removed lines of a diff.
fn changed(diff: &str) -> Vec<&str> {
    let lines = diff.lines().skip(2);
    lines.filter(|line| line.starts_with(['-', '+'])).collect()
}

#[test]
fn a_token_is_explained_with_both_values_and_the_lines_to_change() {
    let text = document(
        "app",
        "data:\n  count: \"1\"\n  host: a.${DOMAIN} # ours\n  other: x\n  zone: ${ZONE}\n",
    );
    let files = files(&[("live/x.yaml", &text)]);
    let live = json!({"host": "a.example.com", "count": "2", "other": "x"});
    let summary = explained(&files, &config_map("app", live), &policy());
    let host = line_with(&text, "# ours").unwrap();
    let zone = line_with(&text, "zone").unwrap();
    assert_eq!(summary.supplier, format!("document live/x.yaml:{host}"));
    assert_eq!(
        summary.differences,
        [
            format!("data.host at {host}: \"a.${{DOMAIN}}\" is \"a.example.com\""),
            format!("data.zone at {zone}: \"${{ZONE}}\" is nothing"),
        ]
    );
    assert_eq!(
        summary.action,
        format!(
            "write the live value out in line {host} and remove the fields that the live object lacks \
             in line {zone} of live/x.yaml"
        )
    );
    assert_eq!(
        changed(&summary.diff),
        [
            "-  host: a.${DOMAIN} # ours",
            "+  host: a.example.com # ours",
            "-  zone: ${ZONE}"
        ]
    );
}

#[test]
fn a_document_of_another_version_is_explained_with_the_line_of_its_version() {
    let old = "kind: Deployment\napiVersion: apps/v1beta2 # old\nmetadata: {name: d, namespace: team-a}\nspec: {replicas: 1}\n";
    let files = files(&[("live/d.yaml", old)]);
    let live = object(json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "d", "namespace": "team-a"}, "spec": {"replicas": 2},
    }));
    let summary = explained(&files, &live, &policy());
    let version = line_with(old, "# old").unwrap();
    assert_eq!(summary.supplier, format!("document live/d.yaml:{version}"));
    assert_eq!(
        summary.differences,
        [
            format!("apiVersion at {version}: \"apps/v1beta2\" is \"apps/v1\""),
            "spec.replicas at 4: 1 is 2".to_owned()
        ]
    );
    assert_eq!(
        changed(&summary.diff),
        [
            "-apiVersion: apps/v1beta2 # old",
            "+apiVersion: apps/v1 # old"
        ]
    );
}

#[test]
fn a_duplicate_key_is_explained_with_the_line_to_remove() {
    let text = document("app", "data:\n  a: \"0\"\n  b: \"1\" # kept\n  a: \"1\"\n");
    let two = format!("{}---\n{text}", document("other", ""));
    let files = files(&[("live/x.yaml", &two)]);
    let summary = explained(
        &files,
        &config_map("app", json!({"a": "2", "b": "1"})),
        &policy(),
    );
    let first = line_with(&two, "a: \"0\"").unwrap();
    let counts = line_with(&two, "a: \"1\"").unwrap();
    assert_eq!(
        summary.differences,
        [format!("data.a at {counts}: \"1\" is \"2\"")]
    );
    assert_eq!(summary.supplier, format!("document live/x.yaml:{counts}"));
    assert_eq!(changed(&summary.diff), ["-  a: \"0\""]);
    assert_eq!(
        summary.action,
        format!("remove line {first} of live/x.yaml, which a later line overrides")
    );
    // No fix is offered for a value with an unknown tag.
    let tagged = document("app", "data:\n  a: !mine x\n");
    let files = super::super::tests::files(&[("live/x.yaml", &tagged)]);
    let summary = explained(&files, &config_map("app", json!({"a": "2"})), &policy());
    assert_eq!((summary.action.as_str(), summary.fixed), ("", None));
    assert_eq!(summary.supplier, "document live/x.yaml:7");
}

#[test]
fn a_hidden_path_is_explained_with_the_pattern_that_hides_it() {
    let desired = config_map("app", json!({"a": "1"}));
    for (rules, line, change) in [
        (
            "# ours\n*app.yaml\nx/\n",
            2,
            &["+!/team-a/configmaps/app.yaml"][..],
        ),
        // A negated pattern cannot re-include a file in an ignored directory.
        ("# ours\nteam-a/\n", 2, &["-team-a/"][..]),
    ] {
        let files = files(&[("live/.gittargetignore", rules)]);
        let summary = explained(&files, &desired, &policy());
        assert_eq!(
            summary.supplier,
            format!("ignore-rule live/.gittargetignore:{line}")
        );
        assert_eq!(changed(&summary.diff), change);
    }
    // Removing the pattern would expose a file that refuses the folder.
    let files = files(&[
        ("live/.gittargetignore", "team-a/\n"),
        ("live/team-a/values.yaml", "a: 1\n"),
    ]);
    assert_eq!(explained(&files, &desired, &policy()).action, "");
}

#[test]
fn explanations_withhold_sensitive_values() {
    let secret = |value: &str| {
        json!({
            "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
            "metadata": {"name": "s", "namespace": "team-a"}, "data": {"password": value},
        })
    };
    let text = yaml::canonical(secret("b2xk").as_object().unwrap());
    let files = files(&[("live/s.yaml", &text)]);
    let summary = explained(&files, &object(secret("bmV3")), &policy());
    assert_eq!(summary.differences, ["- at 1: (withheld) is (withheld)"]);
    assert_eq!(
        summary.setting.unwrap(),
        (
            "spec.encryption.age.enabled".to_owned(),
            Some("true".to_owned())
        )
    );
    // The diff of a fix is withheld if the file also contains a Secret.
    let beside = format!("{}---\n{text}", document("app", "data:\n  a: ${X}\n"));
    let files = super::super::tests::files(&[("live/s.yaml", &beside)]);
    let summary = explained(&files, &config_map("app", json!({"a": "1"})), &policy());
    assert!(summary.diff.contains("Content with a secret differs"));
    assert!(!summary.diff.contains("b2xk"));
}

#[test]
fn a_refused_placement_suggests_a_working_template() {
    let mut policy = policy();
    let templates = [("v1/configmaps", "notes.md/{name}.yaml")];
    policy.placement =
        crate::Placement::read(templates, None, None, &Sensitivity::default()).unwrap();
    let files = files(&[("live/notes.md", "# notes\n")]);
    let desired = config_map("app", json!({"a": "1"}));
    let summary = explained(&files, &desired, &policy);
    let (name, value) = summary.setting.unwrap();
    assert_eq!(name, "spec.placement.byType[v1/configmaps]");
    let templates = [("v1/configmaps", value.as_deref().unwrap())];
    policy.placement =
        crate::Placement::read(templates, None, None, &Sensitivity::default()).unwrap();
    let lands = plan(&files, &[upsert(&desired)], &policy, Mode::Apply);
    assert_eq!(
        lands.edits[0].path.as_str(),
        "live/team-a/configmaps/app.yaml"
    );
}

#[test]
fn the_issues_of_a_folder_are_explained_one_by_one() {
    let pair = format!(
        "{}---\n{}",
        document("a", "data: {k: \"1\"}\n"),
        document("b", "")
    );
    let impure = format!("{}---\n# nothing\n", document("c", ""));
    let files = files(&[
        ("live/copy.yaml", &document("b", "")),
        ("live/impure.yaml", &impure),
        ("live/pair.yaml", &pair),
        ("live/values[1].yaml", "a: 1\n"),
    ]);
    let desired = config_map("a", json!({"k": "2"}));
    let mut outcome = plan(&files, &[upsert(&desired)], &policy(), Mode::Explain);
    let explanations = std::mem::take(&mut outcome.explanations);
    assert_eq!(
        outcome,
        plan(&files, &[upsert(&desired)], &policy(), Mode::Preview)
    );
    let issues = &explanations.issues;
    assert_eq!(issues.len(), outcome.folder.issues().len());
    assert_eq!(&explanations.objects[desired.id()], &issues[0]);
    let actions: Vec<String> = issues
        .iter()
        .map(|one| summary(&files, one).action)
        .collect();
    assert_eq!(
        actions,
        [
            "remove the document in line 8 of live/pair.yaml",
            "add the line /values\\[1].yaml to live/.gittargetignore",
        ]
    );
    let duplicate = summary(&files, &issues[0]);
    assert_eq!(duplicate.supplier, "document live/pair.yaml:11");
    // All of them together make the folder writable.
    let mut fixed = files.clone();
    for issue in issues {
        if let Some(Change::File(FileEdit {
            path,
            content: FileContent::Plain(bytes),
            ..
        })) = issue.fix.as_ref().map(|fix| fix.change.clone())
        {
            fixed.put(&path, bytes);
        }
    }
    let (lands, again) = (
        plan(&fixed, &[upsert(&desired)], &policy(), Mode::Apply),
        plan(&fixed, &[upsert(&desired)], &policy(), Mode::Explain),
    );
    assert!(lands.folder.is_accepted() && lands == again && !lands.is_empty());
}

#[test]
fn only_explain_mode_produces_explanations() {
    let text = document("app", "data: {a: \"${X}\"}\n");
    let files = files(&[("live/x.yaml", &text)]);
    let desired: [Intent; 1] = [upsert(&config_map("app", json!({"a": "secret-value"})))];
    for mode in [Mode::Apply, Mode::Preview] {
        let outcome = plan(&files, &desired, &policy(), mode);
        assert_eq!(outcome.explanations, Explanations::default());
    }
    let outcome = plan(&files, &desired, &policy(), Mode::Explain);
    assert_eq!(
        outcome.refusals().next().unwrap().code,
        RefusalCode::RenderDoesNotMatchLive
    );
    // The `Debug` output, which may be logged, contains no value.
    assert!(!format!("{outcome:?}").contains("secret-value"));
}

#[test]
fn the_fix_removes_a_list_item_with_tokens_that_is_not_live() {
    let text = document(
        "app",
        "env:\n- name: A\n  value: ${A}\n  other: ${B}\n- name: B\n  value: b\n",
    );
    let files = files(&[("live/x.yaml", &text)]);
    let live = object(json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "app", "namespace": "team-a"}, "env": [{"name": "B", "value": "b"}],
    }));
    let summary = explained(&files, &live, &policy());
    let line = line_with(&text, "name: A").unwrap();
    assert_eq!(
        summary.action,
        format!("remove the fields that the live object lacks in line {line} of live/x.yaml")
    );
    assert_eq!(
        changed(&summary.diff),
        ["-- name: A", "-  value: ${A}", "-  other: ${B}"]
    );
}

#[test]
fn a_duplicate_is_not_removed_from_a_build_or_a_directory_that_needs_it() {
    let app = document("app", "");
    let other = document("app", "data: {k: other}\n");
    let lists = "resources: [app.yaml]\n";
    let environments = [("live/east/app.yaml", &*app), ("live/west/app.yaml", &app)];
    let builds = [
        ("live/east/kustomization.yaml", lists),
        ("live/west/kustomization.yaml", lists),
    ];
    let copies = [("live/a.yaml", &*app), ("live/b.yaml", &app)];
    let reader = |text| [&copies[..], &[("prod/kustomization.yaml", text)]].concat();
    for (entries, remedy, action) in [
        ([environments, builds].concat(), "at each build", ""),
        (environments.to_vec(), "point a target at each", ""),
        (vec![copies[0], ("live/b.yaml", &other)], "keep one", ""),
        (
            vec![copies[0], ("live/b.yaml", &other), ("live/c.yaml", &other)],
            "keep one",
            "",
        ),
        (reader("resources: [../live/b.yaml]\n"), "keep one", ""),
        (
            reader("resources: [../live/b.yaml]\ncrds: [x]\n"),
            "keep one",
            "",
        ),
        (
            reader("resources: [../live/a.yaml]\n"),
            "keep one",
            "remove live/b.yaml",
        ),
    ] {
        let files = files(&entries);
        let outcome = plan(&files, &[], &policy(), Mode::Explain);
        let issue = &outcome.folder.issues()[0];
        assert!(issue.remedy.contains(remedy), "{issue}");
        let offered = summary(&files, &outcome.explanations.issues[0]).action;
        assert_eq!(offered, action, "{entries:?}");
    }
}

#[test]
fn a_fix_that_lands_the_object_but_breaks_a_build_elsewhere_is_not_offered() {
    let text = document("app", "data:\n  a: ${A}\n");
    let patch = "resources: [../live/x.yaml]\npatches:\n- target: {name: app}\n  patch: '- {op: remove, path: /data/a}'\n";
    let alone = files(&[("live/x.yaml", &text)]);
    let read = files(&[("live/x.yaml", &text), ("prod/kustomization.yaml", patch)]);
    let live = config_map("app", json!({}));
    assert!(explained(&alone, &live, &policy()).fixed.is_some());
    assert_eq!(explained(&read, &live, &policy()).action, "");
}

#[test]
fn a_setting_that_only_leads_to_the_next_refusal_is_not_offered() {
    let mut policy = policy();
    policy.serialize_namespace = Some(false);
    policy.source_namespaces.insert(None);
    let live = config_map("app", json!({"a": "1"}));
    let setting = explained(&files(&[]), &live, &policy).setting;
    assert_eq!(setting, Some(("spec.serializeNamespace".to_owned(), None)));
    let bare = document("app", "").replace("  namespace: team-a\n", "");
    let files = files(&[("live/x.yaml", &bare)]);
    assert_eq!(explained(&files, &live, &policy).setting, None);
}
