//! Removal of generated objects.

use super::*;

const SHARED: &str = "\
== app/kustomization.yaml
configMapGenerator:
  - name: one # the first
    envs: [one.env]
    files: [shared.txt, ../outside.txt]

  # the second
  - name: two
    files: [key=shared.txt, listed.yaml]
  - name: three
    namespace: team
    literals: [a=1] # stays
resources:
  - listed.yaml
generatorOptions: {disableNameSuffixHash: true}
== app/one.env
a=1
== app/shared.txt
shared
== app/listed.yaml
apiVersion: v1
kind: ConfigMap
metadata: {name: listed}
== outside.txt
outside
";

#[test]
fn removal_deletes_the_generator_entry_and_its_unshared_inputs() {
    let repo = Fixture::of(SHARED);
    let removed = repo.generated(&["ConfigMap one"]);
    assert_eq!(
        names(&removed.files),
        ["app/kustomization.yaml", "-app/one.env"]
    );
    let after = repo.without(&["ConfigMap one"], removed);
    let kustomization = repo.text("app/kustomization.yaml");
    let entry = "  - name: one # the first
    envs: [one.env]
    files: [shared.txt, ../outside.txt]
";
    let expected = kustomization.replace(entry, "");
    assert_eq!(after.text("app/kustomization.yaml"), expected);
}

#[test]
fn a_shared_input_is_deleted_with_its_last_generator() {
    let repo = Fixture::of(SHARED);
    let removed = repo.generated(&["ConfigMap two"]);
    assert_eq!(names(&removed.files), ["app/kustomization.yaml"]);
    let after = repo.without(&["ConfigMap two"], removed);
    let removed = after.generated(&["ConfigMap one"]);
    let last = ["app/kustomization.yaml", "-app/one.env", "-app/shared.txt"];
    assert_eq!(names(&removed.files), last);

    // Removing both at once gives the same files as removing one after the other.
    let both = ["ConfigMap one", "ConfigMap two"];
    let at_once = repo.without(&both, repo.generated(&both));
    let one_by_one = after.without(&["ConfigMap one"], removed);
    assert_eq!(at_once.files, one_by_one.files);
}

#[test]
fn a_kustomization_used_as_generator_input_is_never_deleted() {
    let repo = Fixture::of(
        "== app/kustomization.yaml
configMapGenerator: [{name: one, files: [kustomization.yaml, below/Kustomization]}]
generatorOptions: {disableNameSuffixHash: true}
resources: [below]
== app/below/Kustomization
resources: []
",
    );
    let removed = repo.generated(&["ConfigMap one"]);
    assert_eq!(names(&removed.files), ["app/kustomization.yaml"]);
    repo.without(&["ConfigMap one"], removed);
}

#[test]
fn an_input_of_another_kustomization_is_kept() {
    for reader in [
        "configMapGenerator: [{name: a, files: [../app/read.yaml]}]",
        "resources: [../app/read.yaml]",
        "resources: [../app]\npatches: [{path: ../app/read.yaml}]",
    ] {
        let repo = Fixture::of(&format!(
            "\
== app/kustomization.yaml
configMapGenerator:
  - name: one
    files: [read.yaml]
  - name: two
    literals: [a=1]
generatorOptions: {{disableNameSuffixHash: true}}
== app/read.yaml
apiVersion: v1
kind: ConfigMap
metadata: {{name: two}}
== other/kustomization.yaml
{reader}
"
        ));
        let removed = repo.generated(&["ConfigMap one"]);
        assert_eq!(
            names(&removed.files),
            ["app/kustomization.yaml"],
            "{reader}"
        );
    }
}

#[test]
fn removing_the_last_generator_leaves_a_valid_kustomization() {
    for (before, after) in [
        (
            "namespace: team\nconfigMapGenerator:\n  - name: a\n    literals: [a=1]\ngeneratorOptions: # all\n  disableNameSuffixHash: true\n",
            "namespace: team\ngeneratorOptions: # all\n  disableNameSuffixHash: true\n",
        ),
        (
            "kind: Kustomization\nconfigMapGenerator:\n  - name: a\n    options: {disableNameSuffixHash: true}\n",
            "kind: Kustomization\nresources: []\n",
        ),
    ] {
        let repo = Fixture::of(&format!("== app/kustomization.yaml\n{before}"));
        let object = titled(&repo.render.objects[0]);
        let removed = repo.generated(&[&object]);
        let now = repo.without(&[&object], removed);
        assert_eq!(now.text("app/kustomization.yaml"), after);
    }
}

#[test]
fn removing_a_read_only_generator_is_refused() {
    let base = "== base/kustomization.yaml
configMapGenerator:
  - {name: other, literals: [a=1]}
  - {name: settings, files: [settings.txt]}
generatorOptions: {disableNameSuffixHash: true}
== base/settings.txt
a
== app/kustomization.yaml
resources: [../base]
";
    let repo = Fixture::of(base);
    let removed = repo.generated(&["ConfigMap settings"]);
    assert_eq!(names(&removed.files), [""; 0]);
    let summary: Vec<_> = removed.refused.iter().map(|(_, it)| summary(it)).collect();
    assert_eq!(summary, ["base/kustomization.yaml:3 write-escapes-scope"]);

    let accepted = Fixture::of(
        &base
            .replace("base/", "app/base/")
            .replace("../base", "base"),
    );
    let removed = accepted.generated(&["ConfigMap settings"]);
    let gone = ["app/base/kustomization.yaml", "-app/base/settings.txt"];
    assert_eq!(names(&removed.files), gone);
    accepted.without(&["ConfigMap settings"], removed);
}

#[test]
fn a_refused_removal_does_not_block_others() {
    let repo = Fixture::of(
        "== app/kustomization.yaml
configMapGenerator: [{name: one, literals: [a=1]}]
generatorOptions: {disableNameSuffixHash: true}
resources: [listed.yaml, below]
== app/listed.yaml
apiVersion: v1
kind: ConfigMap
metadata: {name: listed}
== app/below/kustomization.yaml
configMapGenerator: [{name: two, literals: [a=1]}]
generatorOptions: {disableNameSuffixHash: true}
",
    );
    let removed = repo.generated(&["ConfigMap listed", "ConfigMap two"]);
    assert_eq!(names(&removed.files), ["app/below/kustomization.yaml"]);
    let summary: Vec<_> = removed
        .refused
        .iter()
        .map(|(at, it)| format!("{at} {}", summary(it)))
        .collect();
    let expected = ["0 app/listed.yaml kustomize-render-refused"];
    assert_eq!(summary, expected);
}
