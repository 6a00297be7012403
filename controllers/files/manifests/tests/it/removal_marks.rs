//! `prune.mode: Created`.

use manifests::plan::{Omission, RetainedReason};
use manifests::{Decision, Intent, Mode, PruneMode};
use model::capture::NoDocumentReason;
use model::time::{DAY, parse_timestamp};
use model::{ResourceId, TypeId};
use sops::NewIdentity;

use crate::owned_folders::{config, edits_only};
use crate::support::{TestRepo, decision, id};

const MARK: &str = "# Added by GitOps Reverser, which removes this document if ConfigMap demo/debug is deleted by 2026-03-04.\n";
const KUSTOMIZATION: &str = "resources:\n- a.yaml\n";

fn repo() -> TestRepo {
    let mut repo = edits_only().with("apps/kustomization.yaml", KUSTOMIZATION);
    repo.policy.prune = PruneMode::Created;
    repo.policy.now = parse_timestamp("2026-02-25T12:00:00Z");
    repo
}

/// Creates an object, and returns its file.
fn create(repo: &mut TestRepo, yaml: &str) -> String {
    match decision(&repo.apply(&[repo.upsert(yaml)])) {
        Decision::Created { path, .. } => path.to_string(),
        other => panic!("{other:?}"),
    }
}

/// Deletes an object, and returns why its document stays.
fn delete(repo: &mut TestRepo, id: ResourceId) -> Option<RetainedReason> {
    match decision(&repo.apply(&[Intent::Remove { id }])) {
        Decision::Retained { reason, .. } => Some(*reason),
        Decision::Removed { .. } => None,
        other => panic!("{other:?}"),
    }
}

fn config_map(name: &str) -> ResourceId {
    id("", "configmaps", name)
}

#[test]
fn a_new_binding_names_the_groups_that_argo_cd_compares() {
    let (mut repo, group) = (repo(), "rbac.authorization.k8s.io");
    let file = create(
        &mut repo,
        &format!(
            "apiVersion: {group}/v1\nkind: RoleBinding\nmetadata: {{name: incident, namespace: demo}}\n\
             roleRef: {{apiGroup: {group}, kind: ClusterRole, name: admin}}\n\
             subjects: [{{apiGroup: {group}, kind: User, name: visitor}}]\n"
        ),
    );
    assert_eq!(repo.text(&file).matches("apiGroup").count(), 2);
}

#[test]
fn an_added_document_goes_with_its_entry_also_after_an_edit() {
    let mut repo = repo();
    let before = repo.paths();

    let file = create(&mut repo, &config("debug", "k: one"));
    assert!(repo.text(&file).contains(MARK), "{}", repo.text(&file));
    assert_ne!(repo.text("apps/kustomization.yaml"), KUSTOMIZATION);

    repo.policy.now = parse_timestamp("2026-03-04T23:59:59Z");
    repo.mirror(&config("debug", "other: two"));
    assert!(repo.text(&file).contains(MARK), "{}", repo.text(&file));

    assert_eq!(delete(&mut repo, config_map("debug")), None);
    assert_eq!(repo.paths(), before);
    assert_eq!(repo.text("apps/kustomization.yaml"), KUSTOMIZATION);
}

#[test]
fn a_document_stays_after_its_last_day_and_under_never() {
    let mut repo = repo();
    create(&mut repo, &config("debug", "k: one"));

    let mut later = repo.clone();
    later.policy.now = parse_timestamp("2026-03-05T00:00:00Z");
    let reason = delete(&mut later, config_map("debug"));
    assert_eq!(reason, Some(RetainedReason::PruneCreated));

    repo.policy.prune = PruneMode::Never;
    let reason = delete(&mut repo, config_map("debug"));
    assert_eq!(reason, Some(RetainedReason::PruneNever));
}

#[test]
fn a_mark_counts_only_for_its_own_object_and_document() {
    let marked = |name| config(name, "k: v").replacen('\n', &format!("\n{MARK}"), 1);
    let quoted =
        config("debug", "").replace("data: {}\n", &format!("data:\n  text: |\n    {MARK}"));
    let neighbours = format!("{}---\n{}", marked("copy"), config("debug", "k: v"));

    for (text, name) in [
        (config("debug", "k: v"), "debug"),
        (marked("copy"), "copy"),
        (neighbours, "debug"),
        (quoted, "debug"),
    ] {
        let mut repo = repo().with("apps/a.yaml", &text);
        let reason = delete(&mut repo, config_map(name));
        assert_eq!(reason, Some(RetainedReason::PruneCreated), "{text}");
    }

    let other = config("a", "k: v");
    let mut repo = repo().with("apps/a.yaml", &format!("{other}---\n{}", marked("debug")));
    assert_eq!(delete(&mut repo, config_map("debug")), None);
    assert_eq!(repo.text("apps/a.yaml"), other);
}

#[test]
fn a_snapshot_removes_nothing_and_names_what_a_deletion_would() {
    let mut repo = repo();
    create(&mut repo, &config("debug", "k: one"));

    let sweep = repo.sweep(TypeId::new("", "configmaps"), &[], Vec::new());
    let outcome = repo.plan(&[sweep], Mode::Apply);
    let reasons = Vec::from_iter(outcome.retained.iter().map(|it| it.reason));
    assert!(outcome.edits.is_empty());
    assert_eq!(
        reasons,
        [RetainedReason::PruneCreated, RetainedReason::PruneOnEvent]
    );
}

#[test]
fn other_modes_mark_nothing() {
    for mode in [PruneMode::Never, PruneMode::OnEvent, PruneMode::Always] {
        let mut repo = repo();
        repo.policy.prune = mode;
        let file = create(&mut repo, &config("debug", "k: one"));
        assert!(!repo.text(&file).contains('#'), "{mode:?}");
    }
}

#[test]
fn an_encrypted_document_keeps_its_mark_unless_it_replaces_a_plain_one() {
    let secret = |value: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: smtp, namespace: demo}}\ndata: {{k: {value}}}\n"
        )
    };
    let key = NewIdentity::generate();
    let smtp = || id("", "secrets", "smtp");

    let mut added = repo().encrypted_for(&key);
    let file = create(&mut added, &secret("b25l"));
    added.policy.now = added.policy.now.map(|now| now + DAY);
    assert!(!added.mirror(&secret("dHdv")).is_empty());
    let text = added.text(&file);
    assert_eq!(text.matches("deleted by 2026-03-04.").count(), 1, "{text}");
    assert_eq!(delete(&mut added, smtp()), None);

    let mut replaced = repo().encrypted_for(&key);
    replaced.put("apps/a.yaml", &secret("b25l"));
    create(&mut replaced, &secret("dHdv"));
    let reason = delete(&mut replaced, smtp());
    assert_eq!(reason, Some(RetainedReason::PruneCreated));
}

#[test]
fn a_job_or_pod_gets_no_document_but_keeps_one_editable() {
    let object = |type_: &str, deadline: u32| {
        format!(
            "{type_}\nmetadata: {{name: once, namespace: demo}}\nspec: {{activeDeadlineSeconds: {deadline}}}\n"
        )
    };
    for type_ in [
        "apiVersion: batch/v1\nkind: Job",
        "apiVersion: v1\nkind: Pod",
    ] {
        let mut repo = repo();
        let outcome = repo.apply(&[repo.upsert(&object(type_, 1))]);
        let why = Omission::NoDocument(NoDocumentReason::RunsOnce);
        assert_eq!(*decision(&outcome), Decision::LeftOut { why });

        repo.put("apps/a.yaml", &object(type_, 1));
        repo.mirror(&object(type_, 2));
        assert_eq!(repo.text("apps/a.yaml"), object(type_, 2));
    }
}
