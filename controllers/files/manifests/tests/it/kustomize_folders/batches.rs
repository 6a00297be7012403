//! Batches with several changes to one kustomization.

use manifests::{Decision, Intent, Mode, PruneMode};
use model::{IssueKind, TypeId};

use crate::kustomize_folders::{ROOT, WEB, bare, config, folder, removal, web};
use crate::support::{TestRepo, changed_lines, line_of};

const BUSY: &str = "namespace: demo\nresources:\n- web.yaml\n- all.yaml\nimages:\n- name: nginx\n  newTag: '1.1'\n- name: busybox\n  newTag: '1'\nreplicas:\n- name: web\n  count: 2\n";

const POD: &str = "apiVersion: v1\nkind: Pod\nmetadata: {name: once, namespace: demo}\nspec:\n  containers:\n  - name: a\n    image: busybox:2\n";

/// Applies the intents in several orders and asserts that the resulting files are equal.
fn shuffled(repo: &TestRepo, intents: &[Intent]) -> TestRepo {
    let mut first = repo.clone();
    first.apply(intents);
    for turn in 1..intents.len() {
        let mut order = intents.to_vec();
        order.rotate_left(turn);
        order.swap(0, turn);
        let mut other = repo.clone();
        other.apply(&order);
        assert_eq!(changed_lines(&first, &other), Vec::<String>::new());
    }
    first
}

#[test]
fn edits_removals_and_new_objects_of_one_kustomization_land_together() {
    let repo = folder(BUSY);
    let intents = [
        repo.upsert(&web(5, "nginx:1.2")),
        repo.upsert(&config("b", "z")),
        removal("a"),
        repo.upsert(&config("new", "x")),
        repo.upsert(POD),
        repo.upsert(&config("more", "x")),
    ];
    let after = shuffled(&repo, &intents);
    assert_eq!(after.text("apps/all.yaml"), bare("b", "z"));
    assert_eq!(
        after.text(ROOT),
        BUSY.replace("- all.yaml\n", "- all.yaml\n- more.yaml\n- new.yaml\n")
            .replace("'1.1'", "'1.2'")
            .replace("count: 2", "count: 5")
    );
    assert_eq!(after.text("apps/web.yaml"), WEB);
    assert_eq!(after.find("apps/once.yaml"), None);
}

#[test]
fn one_batch_removes_and_adds_resources_entries() {
    let repo = folder("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n");
    let intents = [
        removal("a"),
        removal("b"),
        repo.upsert(&config("new", "x")),
        repo.upsert(&web(3, "nginx:1.0")),
    ];
    let after = shuffled(&repo, &intents);
    assert_eq!(
        after.text(ROOT),
        "namespace: demo\nresources:\n- web.yaml\n- new.yaml\n"
    );
    assert_eq!(after.find("apps/all.yaml"), None);
}

#[test]
fn the_last_resource_can_be_removed_or_replaced() {
    let repo = TestRepo::new()
        .with(ROOT, "namespace: demo\nresources:\n- a.yaml\n")
        .with("apps/a.yaml", &bare("a", "x"));
    let after = shuffled(&repo, &[removal("a"), repo.upsert(&config("new", "x"))]);
    assert_eq!(
        after.text(ROOT),
        "namespace: demo\nresources:\n- new.yaml\n"
    );
    let after = shuffled(&repo, &[removal("a"), repo.upsert(&config("a", "z"))]);
    assert_eq!(after.text("apps/a.yaml"), bare("a", "z"));
    let mut repo = repo;
    repo.apply(&[removal("a")]);
    assert_eq!(repo.text(ROOT), "namespace: demo\n");
    repo.mirror(&config("a", "x"));
    assert_eq!(repo.text("apps/a.yaml"), bare("a", "x"));
}

#[test]
fn a_shared_image_entry_changes_when_all_its_objects_agree() {
    let mut repo = folder(BUSY);
    repo.put(
        "apps/all.yaml",
        &WEB.replace("name: web\nspec", "name: api\nspec"),
    );
    let api =
        |image: &str| web(1, image).replace("name: web\n  namespace", "name: api\n  namespace");
    let refusal = repo.refused(&api("nginx:1.2"));
    assert_eq!(refusal.issue, Some(IssueKind::KustomizeRenderRefused));
    assert_eq!(refusal.at.unwrap().line, Some(line_of(BUSY, "'1.1'")));
    let both = [
        repo.upsert(&api("nginx:1.2")),
        repo.upsert(&web(2, "nginx:1.2")),
    ];
    let after = shuffled(&repo, &both);
    assert!(after.text(ROOT).contains("newTag: '1.2'"));
    let apart = [
        repo.upsert(&api("nginx:1.2")),
        repo.upsert(&web(2, "nginx:1.3")),
        repo.upsert(&config("new", "x")),
    ];
    let after = shuffled(&repo, &apart);
    assert!(after.text(ROOT).contains("newTag: '1.1'") && after.text(ROOT).contains("new.yaml"));
}

#[test]
fn a_replay_on_another_tip_does_what_was_decided() {
    let mut repo = folder(BUSY);
    let intents = [
        repo.upsert(&web(5, "nginx:1.2")),
        removal("a"),
        repo.upsert(&config("new", "x")),
        repo.upsert(&config("b", "x")),
    ];
    let outcome = repo.plan(&intents, Mode::Apply);
    let replay = [Intent::Replay(outcome.decided)];
    // Meanwhile another commit splits the file and moves its documents into a nested kustomization.
    repo.remove("apps/all.yaml");
    repo.put("apps/more/a.yaml", &bare("a", "x"));
    repo.put("apps/more/b.yaml", &bare("b", "theirs"));
    repo.put(
        "apps/more/kustomization.yaml",
        "resources: [a.yaml, b.yaml]\n",
    );
    repo.put(ROOT, &BUSY.replace("all.yaml", "more"));
    repo.apply(&replay);
    assert_eq!(
        repo.text("apps/more/kustomization.yaml"),
        "resources: [b.yaml]\n"
    );
    assert_eq!(repo.text("apps/more/b.yaml"), bare("b", "theirs"));
    assert!(repo.text(ROOT).contains("new.yaml") && repo.text(ROOT).contains("'1.2'"));
    // A tip that does not build refuses all of it.
    let mut broken = folder(&BUSY.replace("all.yaml", "gone.yaml"));
    let outcome = broken.apply(&replay);
    assert_eq!(outcome.refusals().count(), 3);
    assert_eq!(
        outcome.refusals().next().unwrap().issue,
        Some(IssueKind::UnsupportedKustomize)
    );
}

#[test]
fn prune_modes_apply_in_kustomize_folders() {
    let sweep = |repo: &TestRepo| {
        repo.sweep(
            TypeId::new("", "configmaps"),
            &[&config("b", "x")],
            Vec::new(),
        )
    };
    for (mode, by_event, by_sweep) in [
        (PruneMode::Never, false, false),
        (PruneMode::OnEvent, true, false),
        (PruneMode::Always, true, true),
    ] {
        let mut repo = folder(BUSY);
        repo.policy.prune = mode;
        let mut swept = repo.clone();
        let outcome = swept.apply(&[sweep(&repo)]);
        assert_eq!(!swept.text("apps/all.yaml").contains("name: a"), by_sweep);
        assert_eq!(outcome.retained.len(), usize::from(!by_sweep));
        repo.apply(&[removal("a")]);
        assert_eq!(!repo.text("apps/all.yaml").contains("name: a"), by_event);
    }
}

#[test]
fn a_file_of_two_kustomizations_is_neither_changed_nor_removed_for_one() {
    let mut repo = TestRepo::new()
        .with(
            "apps/x/kustomization.yaml",
            "namespace: demo\nresources:\n- ../a.yaml\n- b.yaml\n",
        )
        .with("apps/x/b.yaml", &bare("b", "x"))
        .with(
            "apps/y/kustomization.yaml",
            "namespace: shop\nresources:\n- ../a.yaml\n- b.yaml\n",
        )
        .with("apps/y/b.yaml", &bare("b", "x"))
        .with("apps/a.yaml", &bare("a", "x"));
    let refusal = repo.refused(&config("a", "z"));
    assert_eq!(refusal.issue, Some(IssueKind::WriteFanIn));
    let before = repo.clone();
    let outcome = repo.apply(&[removal("a")]);
    // The other build would lose its object too.
    assert_eq!(outcome.refusals().count(), 1);
    assert_eq!(changed_lines(&before, &repo), Vec::<String>::new());
    assert_eq!(repo.mirror(&config("b", "z")).len(), 2);
}

#[test]
fn one_batch_adds_edits_and_removes_documents_of_one_file() {
    let mut repo = folder("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n")
        .placed([("v1/configmaps", "all.yaml")]);
    let three = format!(
        "# one\n{}---\n# two\n{}---\n# three\n{}",
        bare("a", "x"),
        bare("b", "x"),
        bare("c", "x")
    );
    repo.put("apps/all.yaml", &three);
    let intents = [
        removal("a"),
        repo.upsert(&config("b", "z")),
        repo.upsert(&config("d", "x")),
        removal("c"),
        repo.upsert(&config("early", "x")),
    ];
    let after = shuffled(&repo, &intents);
    let documents = ["b", "d", "early"].map(|name| bare(name, if name == "b" { "z" } else { "x" }));
    assert_eq!(
        after.text("apps/all.yaml"),
        format!("# two\n{}", documents.join("---\n"))
    );
    assert_eq!(after.text(ROOT), repo.text(ROOT));
}

#[test]
fn an_object_of_another_applier_is_left_out_of_a_build() {
    let mut repo = folder(BUSY);
    let flux = "  labels: {kustomize.toolkit.fluxcd.io/name: x, kustomize.toolkit.fluxcd.io/namespace: flux-system}\n";
    let live = config("a", "z").replace("  name:", &format!("{flux}  name:"));
    assert_eq!(repo.mirror(&live).len(), 2);
    repo.policy.sharing = Some(model::Sharing::default());
    let manifests::Intent::Upsert(object) = repo.upsert(&live.replace("key: z", "key: v")) else {
        unreachable!("not an upsert");
    };
    let outcome = repo.apply(&[manifests::Intent::Upsert(
        object
            .map_object(model::DesiredObject::of_other_applier)
            .into(),
    )]);
    assert!(matches!(
        outcome.decisions[0].decision,
        Decision::LeftOut { .. }
    ));
}
