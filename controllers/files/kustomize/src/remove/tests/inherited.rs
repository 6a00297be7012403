//! Removal of objects that come from a read-only base.

use super::*;

const TWO: &str = "\
== base/kustomization.yaml
resources: [all.yaml]
== base/all.yaml
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: a}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: b}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings-a, namespace: b}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
== app/kustomization.yaml
# ours
resources:
- ../base
patches: # some
- path: more.yaml # more
== app/more.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec: {paused: true}
";

const PATCH: &str = "\
# Owned by GitOps Reverser, which removes this file when the object is back. Edit it, and it stays.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
$patch: delete
";

#[test]
fn an_inherited_object_is_removed_by_a_marked_delete_patch() {
    let repo = Fixture::of(TWO);
    let web = ["Deployment web"];
    let after = repo.without(&web, repo.inherited(&web));
    assert_eq!(after.text("app/deployment-web-delete.yaml"), PATCH);
    let expected = "# ours
resources:
- ../base
patches: # some
- path: more.yaml # more
- path: deployment-web-delete.yaml
  target:
    group: apps
    kind: Deployment
    name: web
";
    assert_eq!(after.text("app/kustomization.yaml"), expected);
}

#[test]
fn an_object_generated_by_a_base_is_removed_by_a_delete_patch() {
    let repo = Fixture::of(
        "== base/kustomization.yaml
configMapGenerator: [{name: settings, literals: [a=1]}]
generatorOptions: {disableNameSuffixHash: true}
== app/kustomization.yaml
resources: [../base]
namespace: team
",
    );
    let settings = ["ConfigMap team/settings"];
    let removed = repo.inherited(&settings);
    let files = [
        "app/configmap-settings-delete.yaml",
        "app/kustomization.yaml",
    ];
    assert_eq!(names(&removed.files), files);
    repo.without(&settings, removed);
}

#[test]
fn a_delete_patch_uses_the_identity_before_the_overlay_namespace() {
    let chain = |middle: &str, app: &str| {
        Fixture::of(&format!(
            "== base/kustomization.yaml
resources: [web.yaml]
namespace: first
== base/web.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: zeroth}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{name: reader}}
---
apiVersion: v1
kind: Namespace
metadata: {{name: some}}
== middle/kustomization.yaml
resources: [../base]
{middle}
== app/kustomization.yaml
resources: [../middle]
{app}
"
        ))
    };
    let (none, second, third) = (
        "commonLabels: {a: b}",
        "namespace: second",
        "namespace: third",
    );
    for (middle, app, object, says) in [
        (
            none,
            none,
            "Deployment first/web",
            "  name: web\n  namespace: first\n",
        ),
        (
            none,
            third,
            "Deployment third/web",
            "  name: web\n  namespace: first\n",
        ),
        (
            second,
            none,
            "Deployment second/web",
            "  name: web\n  namespace: second\n",
        ),
        (
            second,
            third,
            "Deployment third/web",
            "  name: web\n  namespace: second\n",
        ),
        (second, third, "ClusterRole reader", "  name: reader\n$"),
        (second, third, "Namespace third", "  name: second\n$"),
        (none, none, "Namespace first", "  name: first\n$"),
    ] {
        let repo = chain(middle, app);
        let removed = repo.inherited(&[object]);
        let patch = removed
            .files
            .iter()
            .find(|(path, _)| path.as_str().contains("delete"));
        let patch = patch.and_then(|(_, bytes)| bytes.clone()).unwrap();
        let patch = String::from_utf8(patch).unwrap();
        assert!(
            patch.contains(&format!("metadata:\n{says}")),
            "{object}: {patch}"
        );
        repo.without(&[object], removed);
    }
}

#[test]
fn removal_is_refused_if_the_patch_target_is_ambiguous() {
    let folder = |namespace: &str| {
        Fixture::of(&format!(
            "== base/kustomization.yaml
resources: [settings.yaml]
== base/settings.yaml
apiVersion: v1
kind: ConfigMap
metadata: {{name: settings{namespace}}}
== a/kustomization.yaml
resources: [../base]
namespace: a
== app/kustomization.yaml
resources: [../a, ../base]
"
        ))
    };
    let repo = folder("");
    let removed = repo.inherited(&["ConfigMap settings", "ConfigMap a/settings"]);
    let (at, refusal) = &removed.refused[0];
    assert_eq!(*at, 0, "{:?}", removed.refused);
    assert_eq!(
        summary(refusal),
        "app/kustomization.yaml kustomize-render-refused"
    );
    assert_eq!(removed.refused.len(), 1);
    assert_eq!(
        names(&removed.files),
        [
            "app/configmap-settings-a-delete.yaml",
            "app/kustomization.yaml"
        ]
    );
    let after = Fixture::of_files(repo.with(&removed.files));
    assert_eq!(after.render.objects.len(), 1);
}

#[test]
fn delete_patch_file_names_are_unique_and_independent_of_order() {
    let repo = Fixture::of(TWO);
    let all = [
        (
            "ConfigMap a/settings",
            "app/configmap-settings-a-core-delete.yaml",
        ),
        (
            "ConfigMap b/settings",
            "app/configmap-settings-b-delete.yaml",
        ),
        (
            "ConfigMap b/settings-a",
            "app/configmap-settings-a-b-delete.yaml",
        ),
        ("Deployment web", "app/deployment-web-delete.yaml"),
    ];
    let titles = all.map(|(title, _)| title);
    let mut expected = all.map(|(_, name)| name.to_owned()).to_vec();
    expected.push("app/kustomization.yaml".to_owned());
    expected.sort();
    let at_once = repo.without(&titles, repo.inherited(&titles));
    // The file names do not depend on the order of removal.
    let mut after = Fixture::of(TWO);
    for title in titles.iter().rev() {
        let removed = after.inherited(&[title]);
        after = after.without(&[title], removed);
    }
    for repo in [&at_once, &after] {
        let files = repo.files.tree().files.paths().into_iter();
        let files = files.map(|path| path.to_string());
        let files: Vec<String> = files
            .filter(|path| path.starts_with("app/") && path != "app/more.yaml")
            .collect();
        assert_eq!(files, expected);
    }
}

#[test]
fn invalid_file_names_are_escaped_or_refused() {
    let named = |name: &str| {
        Fixture::of(&format!(
            "== base/kustomization.yaml
resources: [role.yaml]
== base/role.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{name: \"{name}\"}}
== app/kustomization.yaml
resources: [../base]
"
        ))
    };
    let removed = named("system:reader").inherited(&["ClusterRole system:reader"]);
    let escaped = "app/clusterrole-system%3Areader-delete.yaml";
    assert_eq!(names(&removed.files), [escaped, "app/kustomization.yaml"]);
    let long = "a".repeat(253);
    let removed = named(&long).inherited(&[&format!("ClusterRole {long}")]);
    assert_eq!(
        summary(&removed.refused[0].1),
        "app/kustomization.yaml boundary"
    );
    assert_eq!(removed.files, Changes::new());
}

#[test]
fn an_existing_file_at_the_patch_path_is_not_overwritten() {
    let repo = Fixture::of(TWO);
    let web = "app/deployment-web-delete.yaml";
    let there = |bytes: &str| {
        let mut files = repo.with(&Changes::new());
        files.put(&path(web), bytes.as_bytes().to_vec());
        Fixture::of_files(files)
    };
    for other in ["", "a: b\n", &PATCH.replace("delete", "delete # never")] {
        let removed = there(other).inherited(&["Deployment web"]);
        assert_eq!(removed.files, Changes::new(), "{other}");
        assert_eq!(
            summary(&removed.refused[0].1),
            format!("{web} boundary"),
            "{other}"
        );
    }
    // A file with exactly the patch's content is reused, and listed once.
    let repo = there(PATCH);
    let removed = repo.inherited(&["Deployment web"]);
    assert_eq!(names(&removed.files), ["app/kustomization.yaml"]);
    let after = repo.with(&removed.files);
    let again = inherited(
        after.tree(),
        &repo.graph,
        (&app(), &repo.render),
        &[repo.object("Deployment web")],
    );
    assert_eq!(again.unwrap(), Removed::default());
}

#[test]
fn a_directory_at_the_patch_path_refuses_the_removal() {
    let repo = Fixture::of(&format!(
        "{TWO}== app/deployment-web-delete.yaml/a.txt\na\n"
    ));
    let removed = repo.inherited(&["Deployment web"]);
    assert_eq!(
        summary(&removed.refused[0].1),
        "app/deployment-web-delete.yaml boundary"
    );
}

#[test]
fn a_patch_is_listed_however_the_list_is_written() {
    let folder = |list: &str| {
        Fixture::of(&TWO.replace(
            "patches: # some\n- path: more.yaml # more\n",
            &format!("patches: {list}\n"),
        ))
    };
    for accepted in ["[{path: more.yaml}]\n---", "[{path: more.yaml}]", "[]", ""] {
        let repo = folder(accepted);
        repo.without(&["Deployment web"], repo.inherited(&["Deployment web"]));
    }
}
