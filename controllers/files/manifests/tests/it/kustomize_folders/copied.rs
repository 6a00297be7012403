//! Values that replacements and vars copy from other objects.

use super::{ROOT, bare, config, folder, shown};
use crate::support::TestRepo;

fn copying(source: &str, more: &str) -> TestRepo {
    folder(&format!(
        "namespace: demo\nresources: [all.yaml{more}]\nreplacements:\n- source: {{name: {source}, fieldPath: data.key}}\n  targets:\n  - select: {{name: b}}\n    fieldPaths: [data.key]\n"
    ))
}

#[test]
fn a_source_and_its_target_change_together_or_not_at_all() {
    let mut repo = copying("a", "");
    assert!(
        repo.refused(&config("a", "z"))
            .message
            .contains("ConfigMap demo/b")
    );
    assert!(
        repo.refused(&config("b", "z"))
            .message
            .contains("ConfigMap demo/a")
    );
    let outcome = repo.apply(&[
        repo.upsert(&config("a", "z")),
        repo.upsert(&config("b", "z")),
    ]);
    assert_eq!(outcome.refusals().next(), None);
    assert_eq!(
        repo.text("apps/all.yaml"),
        format!("{}---\n{}", bare("a", "z"), bare("b", "x"))
    );
}

#[test]
fn a_target_is_edited_in_a_source_that_is_never_applied() {
    let local = "  name: values\n  annotations: {config.kubernetes.io/local-config: 'true'}\n";
    let values = bare("values", "old").replace("  name: values\n", local);
    let mut repo = copying("values", ", values.yaml").with("apps/values.yaml", &values);
    assert_eq!(
        repo.mirror(&config("b", "new")),
        ["-  key: old", "+  key: new"]
    );
}

#[test]
fn text_around_a_var_is_edited_and_the_var_stays() {
    let noted = |text: &str, note: &str| {
        text.replace(
            "  name: b\n",
            &format!("  name: b\n  annotations:\n    note: {note}\n"),
        )
    };
    let vars = "vars:\n- name: V\n  objref: {apiVersion: v1, kind: ConfigMap, name: a}\n  fieldref: {fieldPath: data.key}\n";
    let mut repo = folder(&format!("namespace: demo\nresources: [all.yaml]\n{vars}")).with(
        "apps/all.yaml",
        &format!(
            "{}---\n{}",
            bare("a", "value"),
            noted(&bare("b", "x"), "see $(V) now")
        ),
    );
    assert_eq!(
        repo.mirror(&noted(&config("b", "x"), "see value now")),
        [""; 0]
    );
    assert_eq!(
        repo.mirror(&noted(&config("b", "x"), "see value later")),
        ["-    note: see $(V) now", "+    note: see $(V) later"]
    );
    repo.refused(&noted(&config("b", "x"), "see other later"));
}

#[test]
fn a_value_that_is_copied_from_a_secret_is_never_written_or_shown() {
    let mut repo = copying("s", "");
    let root = format!(
        "{}secretGenerator:\n- name: s\n  literals: [key=hunter2]\n",
        repo.text(ROOT)
    );
    repo.put(ROOT, &root);
    repo.policy.kustomize.patches = kustomize::PatchMode::Author;
    repo.refused(&config("b", "b3RoZXI="));
    let shown = shown(&mut repo, &config("b", "b3RoZXI="));
    assert!(
        ["hunter2", "aHVudGVyMg", "b3RoZXI"]
            .iter()
            .all(|it| !shown.contains(it)),
        "{shown}"
    );
}
