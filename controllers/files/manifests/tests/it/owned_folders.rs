//! Folders that people own, and objects that several builds give.

use std::sync::Arc;

use manifests::plan::Omission;
use manifests::{Decision, Intent, PruneMode};
use model::capture::{FolderKind, NoDocumentReason};
use model::{ApplierBuild, Edit};

use model::{ApplierOwner, DesiredObject, FolderPath, RefusalCode, Sharing, TypeId};

use crate::support::{TestRepo, decision, id};

pub(crate) fn config(name: &str, data: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: demo\ndata: {{{data}}}\n"
    )
}

pub(crate) fn web(replicas: u32) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  namespace: demo\nspec:\n  replicas: {replicas}\n"
    )
}

pub(crate) fn edits_only() -> TestRepo {
    let mut repo = TestRepo::new().with("apps/a.yaml", &config("a", "k: one"));
    repo.policy.sharing = Some(Sharing::default());
    repo.policy.prune = PruneMode::Always;
    Arc::make_mut(&mut repo.policy.capture).edits_only = true;
    repo
}

fn owner() -> ApplierOwner {
    ApplierOwner::ArgoCd {
        instance: "shop".to_owned(),
    }
}

fn applied_from(mut repo: TestRepo, path: &str) -> TestRepo {
    let build = ApplierBuild::new(owner(), FolderPath::new(path).unwrap());
    repo.policy.sharing = Some(Sharing {
        builds: vec![build],
        ..Sharing::default()
    });
    repo
}

fn captured(repo: &TestRepo, yaml: &str) -> DesiredObject {
    repo.policy
        .capture
        .sanitize(&repo.live(yaml), FolderKind::Owned)
        .unwrap()
}

pub(crate) fn edit(repo: &TestRepo, before: &str, after: &str) -> Edit {
    Edit::between(&captured(repo, before), &captured(repo, after))
}

pub(crate) fn event(object: impl Into<Edit>) -> [Intent; 1] {
    [Intent::Upsert(Arc::new(object.into()))]
}

#[test]
fn an_object_of_two_builds_is_written_only_to_the_applied_one() {
    let overlay =
        |count: u32| format!("resources: [../base]\nreplicas:\n- name: web\n  count: {count}\n");
    let mut repo = TestRepo::new()
        .with("apps/base/kustomization.yaml", "resources: [web.yaml]\n")
        .with("apps/base/web.yaml", &web(1))
        .with("apps/prod/kustomization.yaml", &overlay(9))
        .with("apps/staging/kustomization.yaml", &overlay(2));
    assert!(
        repo.refused(&web(2))
            .message
            .ends_with("apps/prod, apps/staging")
    );
    let snapshot = repo.sweep(TypeId::new("apps", "deployments"), &[&web(2)], Vec::new());
    assert_eq!(decision(&repo.apply(&[snapshot])), &Decision::NoChange);
    let removal = [Intent::Remove {
        id: id("apps", "deployments", "web"),
    }];
    assert_eq!(repo.apply(&removal).refusals().count(), 1);

    let mut repo = applied_from(repo, "apps/staging");
    assert_eq!(repo.mirror(&web(3)), ["-  count: 2", "+  count: 3"]);
    assert_eq!(repo.apply(&removal).refusals().count(), 1);
}

#[test]
fn excluded_fields_and_objects_stay() {
    let mut repo = edits_only().with("apps/b.yaml", &config("b", "k: one"));
    let exclude = &mut Arc::make_mut(&mut repo.policy.capture).exclude;
    exclude
        .add(&[], &[], &[], &["/data/k*".to_owned()])
        .unwrap();
    exclude.add_object(id("", "configmaps", "b"));
    let [upsert] = event(captured(&repo, &config("a", "k: two, k2: new")));
    let sweep = repo.sweep(TypeId::new("", "configmaps"), &[], Vec::new());
    assert!(repo.apply(&[upsert, sweep]).is_empty());
}

#[test]
fn a_manifest_that_no_build_reads_is_not_pruned_and_needs_no_namespace() {
    let mut repo = edits_only()
        .with("apps/kustomization.yaml", "resources: [web.yaml]\n")
        .with("apps/web.yaml", &web(1))
        .with(
            "apps/example.yaml",
            &config("b", "k: one").replace("  namespace: demo\n", ""),
        );
    let sweep = repo.sweep(TypeId::new("", "configmaps"), &[], Vec::new());
    assert!(repo.apply(&[sweep]).is_empty());
    assert!(!repo.mirror(&config("b", "k: two")).is_empty());
}

#[test]
fn a_text_is_merged_by_line_and_the_live_one_wins_a_conflict() {
    let text = |lines: &str| config("a", &format!("k: {lines:?}"));
    for (live, merged, conflicts) in [
        ("a\nB\nc\n", "A\nB\nc\n", 0),
        ("a\nb\nC\n", "A\nb\nC\n", 0),
        ("x\nb\nc\n", "x\nb\nc\n", 1),
    ] {
        let mut repo = edits_only().with("apps/a.yaml", &text("A\nb\nc\n"));
        let change = event(edit(&repo, &text("a\nb\nc\n"), &text(live)));
        assert_eq!(repo.apply(&change).text_conflicts.len(), conflicts);
        let written = yaml::values(repo.text("apps/a.yaml")).unwrap();
        assert_eq!(written[0]["data"]["k"], merged);
    }
}

#[test]
fn a_new_document_goes_where_the_applier_reads() {
    for path in ["apps", "apps/live"] {
        let mut repo = applied_from(TestRepo::new(), path);
        repo.mirror(&config("c", "k: one"));
        assert!(repo.find(&format!("{path}/c.yaml")).is_some());
    }
}

#[test]
fn other_files_are_skipped_and_a_new_document_looks_like_its_neighbours() {
    let mut repo = edits_only()
        .with("apps/values.yaml", "replicas: 2\n")
        .with("apps/chart/Chart.yaml", "name: chart\n")
        .with("apps/chart/templates/a.yaml", &config("a", "k: one"))
        .with("apps/chart/templates/b.yaml", "{{ if }}: [\n");
    repo.mirror(&format!("{}  revisionHistoryLimit: 10\n", web(2)));
    assert_eq!(repo.text("apps/web.yaml"), web(2));
}

#[test]
fn a_broken_file_blocks_only_objects_without_a_document() {
    let mut repo = edits_only().with("apps/typo.yaml", "kind: [\n");
    assert_eq!(repo.mirror(&config("a", "k: two")).len(), 2);
    assert_eq!(repo.refused(&web(2)).code, RefusalCode::UnreadableFile);
}

#[test]
fn an_older_object_is_left_out_and_only_its_edit_is_reported() {
    let mut repo = edits_only();
    Arc::make_mut(&mut repo.policy.capture).since = Some(1_795_996_800_000);
    let old = |count| {
        web(count).replace(
            "spec:",
            "  creationTimestamp: '2020-01-01T00:00:00Z'\nspec:",
        )
    };
    for (object, reports) in [
        (captured(&repo, &old(2)).into(), 0),
        (edit(&repo, &old(2), &old(3)), 1),
    ] {
        let (outcome, why) = (
            repo.apply(&event(object)),
            Omission::NoDocument(NoDocumentReason::Older),
        );
        assert_eq!(decision(&outcome), &Decision::LeftOut { why });
        assert_eq!(outcome.differences.omitted.len(), reports);
    }
}

#[test]
fn a_working_copy_skips_other_files_and_reports_a_link_to_a_manifest() {
    let mut repo = TestRepo::new().with("apps/ci.yml", "on: push\n");
    repo.policy.is_working_copy = true;
    repo.put_entry("apps/theme", model::FileEntry::Submodule);
    let live = repo.upsert(&format!("{}  revisionHistoryLimit: 10\n", web(2)));
    repo.apply(&[live]);
    assert_eq!(repo.text("apps/demo/apps/deployments/web.yaml"), web(2));
    repo.put_entry("apps/link.yaml", model::FileEntry::Symlink);
    let outcome = repo.apply(&[repo.upsert(&config("a", "k: one"))]);
    assert_eq!(
        outcome.refusals().next().unwrap().code,
        RefusalCode::UnreadableFile
    );
}

#[test]
fn a_new_document_joins_its_namespace_application_or_type() {
    for (of_web, of_config, expected) in [
        ("shop", "shop", "shop"),
        ("web", "a", "web"),
        ("workloads", "settings", "settings"),
        ("demo/apps/deployments", "settings", "demo/configmaps"),
    ] {
        let mut repo = TestRepo::new()
            .with(&format!("apps/{of_web}/web.yaml"), &web(1))
            .with(&format!("apps/{of_config}/a.yaml"), &config("a", "k: one"));
        repo.policy.is_working_copy = true;
        repo.mirror(&config("web-flags", "k: one"));
        assert!(
            repo.find(&format!("apps/{expected}/web-flags.yaml"))
                .is_some(),
            "{expected}"
        );
    }
}

#[test]
fn a_text_without_a_final_newline_matches_as_kubectl_and_kustomize_read_it() {
    let file = config("a", "").replace(" {}\n", "\n  k: one\n  text: |\n    last");
    let mut repo = TestRepo::new().with("apps/a.yaml", &file);
    for (live, after) in [
        (file.clone(), file.clone()),
        (format!("{file}\n"), file.clone()),
        (
            format!("{file}\n").replace("one", "two"),
            file.replace("one", "two"),
        ),
        (format!("{file}\n  z: new\n"), format!("{file}\n  z: new")),
    ] {
        repo.apply(&[repo.upsert(&live)]);
        assert_eq!(repo.text("apps/a.yaml"), after);
    }
}
