//! Restoring an object that a delete patch removed.

use super::*;
use crate::Cache;
use crate::change::ObjectKey;

const BASE: &str = "\
== base/kustomization.yaml
resources: [all.yaml]
== base/all.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: a}
---
apiVersion: v1
kind: Namespace
metadata: {name: some}
";

fn folder(kustomization: &str) -> Fixture {
    Fixture::of(&format!("{BASE}== app/kustomization.yaml\n{kustomization}"))
}

/// Reads `apps/v1 Deployment team/web`.
fn key(text: &str) -> ObjectKey {
    let [api_version, kind, name] = text.split(' ').collect::<Vec<_>>()[..] else {
        panic!("{text} names no object");
    };
    let (namespace, name) = match name.split_once('/') {
        Some((namespace, name)) => (Some(namespace.to_owned()), name),
        None => (None, name),
    };
    ObjectKey {
        api_version: api_version.to_owned(),
        kind: kind.to_owned(),
        namespace,
        name: name.to_owned(),
    }
}

fn restored(repo: &Fixture, wanted: &str) -> Option<Attempt> {
    let cache = &mut Cache::default();
    restore(repo.files.tree(), &repo.graph, &app(), &key(wanted), cache).unwrap()
}

#[test]
fn restoring_an_object_restores_the_original_bytes() {
    for kustomization in [
        "# ours\nresources:\n- ../base # all\n",
        "resources:\n  - ../base\n\n# last\n",
        "resources: [../base]\nnamespace: team\nimages: []\n",
        "patches:\n  # ours\n  - path: more.yaml\nresources: [../base]\n== app/more.yaml\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings, namespace: a}\n",
    ] {
        let repo = folder(kustomization);
        let objects: Vec<String> = repo.render.objects.iter().map(titled).collect();
        for title in &objects {
            let after = repo.without(&[title], repo.inherited(&[title]));
            let object = repo.object(title);
            let version = match &*object.id.group {
                "" => "v1".to_owned(),
                group => format!("{group}/v1"),
            };
            let changes = restored(&after, &format!("{version} {title}"));
            let changes = changes.unwrap_or_else(|| panic!("{title} does not come back"));
            assert_eq!(after.with(&changes.unwrap()), repo.files, "{title}");
        }
    }
}

#[test]
fn restore_matches_by_group_kind_namespace_and_name() {
    let repo = folder("resources: [../base]\nnamespace: team\n");
    let all = ["Deployment team/web", "ConfigMap team/settings"];
    let after = repo.without(&all, repo.inherited(&all));
    for (wanted, is_there) in [
        ("apps/v1 Deployment team/web", true),
        ("apps/v1beta1 Deployment team/web", true),
        ("apps/v1 Deployment other/web", false),
        ("apps/v1 Deployment team/other", false),
        ("other/v1 Deployment team/web", false),
        ("apps/v1 StatefulSet team/web", false),
        ("v1 ConfigMap team/settings", true),
        ("v1 ConfigMap a/settings", false),
    ] {
        let found = restored(&after, wanted).map(Result::unwrap);
        assert_eq!(found.is_some(), is_there, "{wanted}");
    }
    assert!(
        restored(&repo, "apps/v1 Deployment team/other").is_none(),
        "no patch"
    );
    // If Git has no namespace, the live object's namespace is irrelevant.
    let repo = folder("resources: [../base]\n");
    let after = repo.without(&["Deployment web"], repo.inherited(&["Deployment web"]));
    let found = restored(&after, "apps/v1 Deployment team/web");
    assert_eq!(after.with(&found.unwrap().unwrap()), repo.files);
}

#[test]
fn restore_prefers_the_object_in_the_same_namespace() {
    let second = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\n---\n";
    let app = "== app/kustomization.yaml\nresources: [../base]\n";
    let repo = Fixture::of(
        &(BASE.replace("apiVersion: apps", &format!("{second}apiVersion: apps")) + app),
    );
    let both = ["ConfigMap settings", "ConfigMap a/settings"];
    let after = repo.without(&both, repo.inherited(&both));
    for (live, file) in [
        (
            "v1 ConfigMap a/settings",
            "-app/configmap-settings-a-delete.yaml",
        ),
        (
            "v1 ConfigMap b/settings",
            "-app/configmap-settings-default-delete.yaml",
        ),
    ] {
        let changes = restored(&after, live).unwrap().unwrap();
        assert_eq!(names(&changes), [file, "app/kustomization.yaml"], "{live}");
    }
}

#[test]
fn restore_keeps_other_patches_and_shared_patch_files() {
    let repo = folder("resources: [../base]\n");
    let all = ["Deployment web", "ConfigMap a/settings"];
    let after = repo.without(&all, repo.inherited(&all));
    let changes = restored(&after, "apps/v1 Deployment web").unwrap().unwrap();
    let files = ["-app/deployment-web-delete.yaml", "app/kustomization.yaml"];
    assert_eq!(names(&changes), files);
    let now = Fixture::of_files(after.with(&changes));
    let expected = "resources: [../base]\npatches:\n  - path: configmap-settings-delete.yaml\n    \
        target:\n      kind: ConfigMap\n      name: settings\n      namespace: a\n";
    assert_eq!(now.text("app/kustomization.yaml"), expected);

    // A file that another kustomization lists stays for that one.
    let mut shared = after.with(&Changes::new());
    let other = "resources: [../base]\npatches: [{path: ../app/deployment-web-delete.yaml}]\n";
    shared.put(&path("other/kustomization.yaml"), other.as_bytes().to_vec());
    let shared = Fixture::of_files(shared);
    let changes = restored(&shared, "apps/v1 Deployment web")
        .unwrap()
        .unwrap();
    assert_eq!(names(&changes), ["app/kustomization.yaml"]);
}

#[test]
fn the_delete_patch_of_an_earlier_release_has_no_target_and_is_removed_too() {
    let repo = folder("resources: [../base]\n");
    let web = ["Deployment web"];
    let after = repo.without(&web, repo.inherited(&web));
    let earlier = "resources: [../base]\npatches:\n- path: deployment-web-delete.yaml\n";
    let entry = (path("app/kustomization.yaml"), Some(earlier.into()));
    let earlier = Fixture::of_files(after.with(&Changes::from([entry])));

    let changes = restored(&earlier, "apps/v1 Deployment web")
        .unwrap()
        .unwrap();
    let files = ["-app/deployment-web-delete.yaml", "app/kustomization.yaml"];
    assert_eq!(names(&changes), files);
}

#[test]
fn an_edited_delete_patch_refuses_the_restore() {
    let repo = folder("resources: [../base]\n");
    let web = ["Deployment web"];
    let after = repo.without(&web, repo.inherited(&web));
    let file = "app/deployment-web-delete.yaml";
    let written = after.text(file).to_owned();
    let with = |text: &str| {
        let bytes = text.as_bytes().to_vec();
        Fixture::of_files(after.with(&Changes::from([(path(file), Some(bytes))])))
    };
    for edited in [
        written.replace("# Owned", "# Once owned"),
        written.replace("  name: web\n", "  name: web\n  labels: {a: b}\n"),
        written.replace('\n', "\r\n"),
        format!("{written}---\n"),
    ] {
        let refusal = restored(&with(&edited), "apps/v1 Deployment web").unwrap();
        assert_eq!(
            summary(&refusal.unwrap_err()),
            format!("{file} boundary"),
            "{edited}"
        );
    }
    let accepted = restored(&with(&written), "apps/v1 Deployment web").unwrap();
    assert_eq!(after.with(&accepted.unwrap()), repo.files);
}

#[test]
fn a_user_written_delete_patch_refuses_the_restore() {
    let target = "resources: [../base]
patches:
  - path: gone.yaml
    target: {kind: Deployment}
== app/gone.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: any}
$patch: delete
";
    let repo = folder(target);
    let refusal = restored(&repo, "apps/v1 Deployment web").unwrap();
    assert_eq!(summary(&refusal.unwrap_err()), "app/gone.yaml boundary");
    assert!(restored(&repo, "apps/v1 Deployment other").is_none());
}
