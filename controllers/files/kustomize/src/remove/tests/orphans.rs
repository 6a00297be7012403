//! Kustomization entries that match no object after a removal.

use model::IssueKind;

use super::*;

const FOLDER: &str = "\
== base/kustomization.yaml
resources: [all.yaml]
== base/all.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: web}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
== app/kustomization.yaml
resources:
  - ../base
  - below
images:
  - name: shop # unused
    newTag: \"2\"
replicas:
  - name: shop
    count: 2
  - name: web # both
    count: 3
  - name: own
    count: 4
patches:
  - path: own.yaml
  - path: any.yaml
    target: {name: own}
== app/own.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: own}
spec: {paused: true}
== app/any.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: any}
spec: {minReadySeconds: 1}
== app/below/kustomization.yaml
resources: [own.yaml]
replicas:
  - name: own
    count: 5
== app/below/own.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: own}
";

/// Returns the orphaned entries as `path:line name`.
fn found(repo: &Fixture, going: &[RemovedObject<'_>]) -> Vec<String> {
    let orphans = orphans(&repo.render, &repo.graph, &app(), going);
    let orphans = orphans.iter().map(|orphan| {
        let what = match &orphan.entry {
            Entry::Replicas(name) => name.clone(),
            Entry::Patch(path) => path.to_string(),
        };
        format!("{}:{} {what}", orphan.at.path, orphan.at.line.unwrap())
    });
    orphans.collect()
}

#[test]
fn orphaned_replicas_and_patch_entries_are_found() {
    let repo = Fixture::of(FOLDER);
    let object = |title| repo.object(title);
    let (web, set, shop) = (
        object("Deployment web"),
        object("StatefulSet web"),
        object("Deployment shop"),
    );
    let own = object("Deployment own");
    let app = "app/kustomization.yaml";
    assert_eq!(found(&repo, &[RemovedObject::Patched(web)]), [""; 0]);
    assert_eq!(
        found(
            &repo,
            &[RemovedObject::Patched(web), RemovedObject::Patched(set)]
        ),
        [format!("{app}:10 web")]
    );
    assert_eq!(
        found(&repo, &[RemovedObject::Patched(shop)]),
        [format!("{app}:8 shop")]
    );
    // A delete patch runs after the other patches and after nested `replicas:` entries.
    assert_eq!(
        found(&repo, &[RemovedObject::Patched(own)]),
        [format!("{app}:12 own")]
    );
    assert_eq!(
        found(&repo, &[RemovedObject::Source(own)]),
        [
            format!("{app}:15 app/own.yaml"),
            format!("{app}:12 own"),
            "app/below/kustomization.yaml:3 own".to_owned(),
        ]
    );
}

#[test]
fn orphaned_replicas_entries_are_removed_and_image_entries_kept() {
    let repo = Fixture::of(FOLDER);
    let shop = repo.object("Deployment shop");
    let found = orphans(
        &repo.render,
        &repo.graph,
        &app(),
        &[RemovedObject::Patched(shop)],
    );
    let mut removed = repo.inherited(&["Deployment shop"]);
    let after = repo.with(&removed.files);
    assert!(
        build(after.tree(), &app()).is_err(),
        "the replicas entry is orphaned"
    );
    let cleaned = without_orphans(after.tree(), &app(), &found)
        .unwrap()
        .unwrap();
    removed.files.extend(cleaned);
    let after = repo.without(&["Deployment shop"], removed);
    let before = repo.text("app/kustomization.yaml");
    let expected = before.replace("  - name: shop\n    count: 2\n", "")
        + "  - path: deployment-shop-delete.yaml\n"
        + "    target:\n      group: apps\n      kind: Deployment\n      name: shop\n";
    assert_eq!(after.text("app/kustomization.yaml"), expected);
}

#[test]
fn an_orphaned_patch_refuses_the_removal() {
    let repo = Fixture::of(FOLDER);
    let own = repo.object("Deployment own");
    let found = orphans(
        &repo.render,
        &repo.graph,
        &app(),
        &[RemovedObject::Source(own)],
    );
    let refusal = without_orphans(repo.files.tree(), &app(), &found).unwrap();
    let refusal = refusal.unwrap_err();
    assert_eq!(refusal.issue, Some(IssueKind::OrphansBuildEntry));
    assert_eq!(
        summary(&refusal),
        "app/kustomization.yaml:15 orphans-build-entry"
    );
    assert!(refusal.message.contains("app/own.yaml"), "{refusal}");

    // Without that patch the removal is accepted and removes the `replicas:` entries.
    let accepted = FOLDER.replace("  - path: own.yaml\n", "");
    let repo = Fixture::of(&accepted);
    let own = repo.object("Deployment own");
    let found = orphans(
        &repo.render,
        &repo.graph,
        &app(),
        &[RemovedObject::Source(own)],
    );
    let cleaned = without_orphans(repo.files.tree(), &app(), &found).unwrap();
    let files = ["app/below/kustomization.yaml", "app/kustomization.yaml"];
    assert_eq!(names(&cleaned.unwrap()), files);
}

#[test]
fn an_orphaned_read_only_replicas_entry_refuses_the_removal() {
    let repo = Fixture::of(
        "== app/kustomization.yaml
resources: [web.yaml]
== app/web.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
== other/kustomization.yaml
resources: [../app]
replicas:
  - name: web
    count: 1
",
    );
    let other = FolderPath::new("other").unwrap();
    let render = build(repo.files.tree(), &other).unwrap();
    let going = [RemovedObject::Source(&render.objects[0])];
    let found = orphans(&render, &repo.graph, &other, &going);
    let refusal = without_orphans(repo.files.tree(), &app(), &found).unwrap();
    assert_eq!(
        summary(&refusal.unwrap_err()),
        "other/kustomization.yaml:3 orphans-build-entry"
    );
    let accepted = without_orphans(repo.files.tree(), &FolderPath::root(), &found).unwrap();
    assert_eq!(names(&accepted.unwrap()), ["other/kustomization.yaml"]);
}
