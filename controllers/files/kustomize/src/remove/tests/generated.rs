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
    let known = Known::of(SHARED);
    let removed = known.generated(&["ConfigMap one"]);
    assert_eq!(
        names(&removed.files),
        ["app/kustomization.yaml", "-app/one.env"]
    );
    let after = known.without(&["ConfigMap one"], removed);
    let kustomization = known.text("app/kustomization.yaml");
    let entry = "  - name: one # the first
    envs: [one.env]
    files: [shared.txt, ../outside.txt]
";
    let expected = kustomization.replace(entry, "");
    assert_eq!(after.text("app/kustomization.yaml"), expected);
}

#[test]
fn a_shared_input_is_deleted_with_its_last_generator() {
    let known = Known::of(SHARED);
    let removed = known.generated(&["ConfigMap two"]);
    assert_eq!(names(&removed.files), ["app/kustomization.yaml"]);
    let after = known.without(&["ConfigMap two"], removed);
    let removed = after.generated(&["ConfigMap one"]);
    let last = ["app/kustomization.yaml", "-app/one.env", "-app/shared.txt"];
    assert_eq!(names(&removed.files), last);

    // Removing both at once gives the same files as removing one after the other.
    let both = ["ConfigMap one", "ConfigMap two"];
    let at_once = known.without(&both, known.generated(&both));
    let one_by_one = after.without(&["ConfigMap one"], removed);
    assert_eq!(at_once.files, one_by_one.files);
}

#[test]
fn a_kustomization_used_as_generator_input_is_never_deleted() {
    let known = Known::of(
        "== app/kustomization.yaml
configMapGenerator: [{name: one, files: [kustomization.yaml, below/Kustomization]}]
generatorOptions: {disableNameSuffixHash: true}
resources: [below]
== app/below/Kustomization
resources: []
",
    );
    let removed = known.generated(&["ConfigMap one"]);
    assert_eq!(names(&removed.files), ["app/kustomization.yaml"]);
    known.without(&["ConfigMap one"], removed);
}

#[test]
fn an_input_of_another_kustomization_is_kept() {
    for reader in [
        "configMapGenerator: [{name: a, files: [../app/read.yaml]}]",
        "resources: [../app/read.yaml]",
        "resources: [../app]\npatches: [{path: ../app/read.yaml}]",
    ] {
        let known = Known::of(&format!(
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
        let removed = known.generated(&["ConfigMap one"]);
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
        let known = Known::of(&format!("== app/kustomization.yaml\n{before}"));
        let object = titled(&known.render.objects[0]);
        let removed = known.generated(&[&object]);
        let now = known.without(&[&object], removed);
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
    let known = Known::of(base);
    let removed = known.generated(&["ConfigMap settings"]);
    assert_eq!(names(&removed.files), [""; 0]);
    let told: Vec<_> = removed.refused.iter().map(|(_, it)| told(it)).collect();
    assert_eq!(told, ["base/kustomization.yaml:3 write-escapes-scope"]);

    let twin = Known::of(
        &base
            .replace("base/", "app/base/")
            .replace("../base", "base"),
    );
    let removed = twin.generated(&["ConfigMap settings"]);
    let gone = ["app/base/kustomization.yaml", "-app/base/settings.txt"];
    assert_eq!(names(&removed.files), gone);
    twin.without(&["ConfigMap settings"], removed);
}

#[test]
fn a_refused_removal_does_not_block_others() {
    let known = Known::of(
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
    let removed = known.generated(&["ConfigMap listed", "ConfigMap two"]);
    assert_eq!(names(&removed.files), ["app/below/kustomization.yaml"]);
    let told: Vec<_> = removed
        .refused
        .iter()
        .map(|(at, it)| format!("{at} {}", told(it)))
        .collect();
    let expected = ["0 app/listed.yaml kustomize-render-refused"];
    assert_eq!(told, expected);
}
