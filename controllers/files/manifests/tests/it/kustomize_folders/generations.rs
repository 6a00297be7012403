//! Generated objects whose name has a content hash, while the cluster has other hashes than the build.

use kustomize::PatchMode;
use manifests::plan::{LiveGenerations, Omission, with_live_generations};
use manifests::{Decision, Intent, Mode, Outcome, PruneMode};
use model::{IssueKind, TypeId};

use super::{ROOT, WEB, config, reading, removal, rendered, shown, web};
use crate::support::{TestRepo, changed_lines, decision, id, path_of};

const GENERATOR: &str =
    "resources: [web.yaml]\nconfigMapGenerator:\n- name: cfg\n  literals:\n  - key=one\n";

fn hashed() -> TestRepo {
    let mut repo = TestRepo::new()
        .with(ROOT, &format!("namespace: demo\n{GENERATOR}"))
        .with("apps/web.yaml", &reading(WEB, "cfg"));
    repo.policy.prune = PruneMode::Always;
    repo
}

/// Returns the name that the generated object has in the build.
fn name(repo: &TestRepo) -> String {
    let objects = rendered(repo);
    let generated = objects
        .iter()
        .find(|object| object["kind"] != "Deployment")
        .unwrap();
    generated["metadata"]["name"].as_str().unwrap().to_owned()
}

fn user(name: &str) -> String {
    reading(&web(1, "nginx:1.0"), name)
}

/// Plans as the operator does, with a lookup in the cluster.
fn apply_in(repo: &mut TestRepo, cluster: &[&str], intent: Intent) -> Outcome {
    let intents = [intent];
    let mut folder = manifests::Folder::new(repo.policy.folder.clone());
    let first = manifests::plan(
        &mut folder,
        repo.files.tree(),
        &intents,
        &repo.policy,
        Mode::Apply,
        None,
    )
    .unwrap();
    let policy = with_live_generations(&folder, &repo.policy, &first, &mut |served, _, name| {
        let objects = cluster
            .iter()
            .map(|yaml| model::DesiredObject::clone(&repo.desired(yaml)));
        let asked = objects.filter(|it| {
            it.served().kind == served.kind && name.is_none_or(|name| it.id().name.as_str() == name)
        });
        Ok(asked.collect())
    });
    repo.policy = policy.unwrap_or_else(|| repo.policy.clone());
    let outcome = repo.apply(&intents);
    repo.policy.live = LiveGenerations::default();
    outcome
}

fn edit_in(repo: &mut TestRepo, cluster: &[&str]) -> Outcome {
    let intent = repo.upsert(cluster[0]);
    apply_in(repo, cluster, intent)
}

/// Checks that a restart, which sweeps both types, changes nothing.
fn assert_quiet(repo: &mut TestRepo, maps: &[&str], user: &str) {
    let intents = [
        repo.sweep(TypeId::new("", "configmaps"), maps, Vec::new()),
        repo.sweep(TypeId::new("apps", "deployments"), &[user], Vec::new()),
    ];
    let outcome = repo.plan(&intents, Mode::Apply);
    assert!(outcome.is_empty(), "{:?}", outcome.decisions);
    assert_eq!(
        (outcome.refusals().next(), outcome.retained.len()),
        (None, 0)
    );
    let cluster = [maps, &[user]].concat();
    for intent in intents {
        let outcome = apply_in(repo, &cluster, intent);
        assert!(
            outcome.is_empty() && outcome.refusals().next().is_none(),
            "{:?}",
            outcome.decisions
        );
    }
}

#[test]
fn edits_land_before_and_after_an_apply_and_old_generations_never_revert_them() {
    let mut repo = hashed();
    let first = name(&repo);
    assert_quiet(&mut repo, &[&config(&first, "one")], &user(&first));
    let explained = repo.plan(&[repo.upsert(&config(&first, "two"))], Mode::Explain);
    assert_eq!(
        repo.mirror(&config(&first, "two")),
        ["-  - key=one", "+  - key=two"]
    );
    assert_eq!(explained.renames[0].name, name(&repo));
    assert_eq!(explained.renames[0].referrers, ["Deployment web"]);
    assert_quiet(&mut repo, &[&config(&first, "two")], &user(&first));
    assert_eq!(
        repo.mirror(&config(&first, "three")),
        ["-  - key=two", "+  - key=three"]
    );
    let scaled = reading(&web(2, "nginx:1.0"), &first);
    assert_eq!(
        repo.clone().mirror(&scaled),
        ["-  replicas: 1", "+  replicas: 2"]
    );

    // Applied without pruning.
    let third = name(&repo);
    let (old, user) = (config(&first, "three"), user(&third));
    assert_quiet(&mut repo, &[&old, &config(&third, "three")], &user);
    let outcome = edit_in(
        &mut repo,
        &[&config(&first, "stale"), &config(&third, "three"), &user],
    );
    let why = Omission::OtherGeneration {
        current: third.clone(),
    };
    assert_eq!(*decision(&outcome), Decision::LeftOut { why });

    // Changing back restores the name of the old generation, whose content is stale.
    let back = config(&third, "one");
    edit_in(&mut repo, &[&back, &old, &user]);
    assert_eq!(changed_lines(&hashed(), &repo), [""; 0]);
    assert_quiet(&mut repo, &[&old, &back], &user);

    // Pruned.
    let outcome = apply_in(&mut repo, &[&back, &user], removal(&first));
    assert_eq!(*decision(&outcome), Decision::NoChange);
}

#[test]
fn an_edit_is_refused_if_no_generation_is_known_to_be_current() {
    let mut repo = hashed();
    let [one, other] = ["cfg-bbbbbbbbbb", "cfg-cccccccccc"].map(|name| config(name, "two"));
    let outcome = edit_in(&mut repo, &[&one, &other]);
    assert_eq!(
        outcome.refusals().next().unwrap().issue,
        Some(IssueKind::AmbiguousGeneration)
    );
    assert!(outcome.is_empty());

    let intents = [repo.upsert(&one)];
    let mut folder = manifests::Folder::new(repo.policy.folder.clone());
    let first = manifests::plan(
        &mut folder,
        repo.files.tree(),
        &intents,
        &repo.policy,
        Mode::Apply,
        None,
    )
    .unwrap();
    repo.policy = with_live_generations(&folder, &repo.policy, &first, &mut |_, _, _| {
        Err("forbidden".to_owned())
    })
    .unwrap();
    assert!(repo.refused(&one).message.contains("forbidden"));
}

#[test]
fn the_entry_goes_only_with_the_last_generation_and_the_last_referrer() {
    let mut repo = hashed();
    let current = name(&repo);
    assert_eq!(repo.apply(&[removal(&current)]).refusals().count(), 1);
    assert_eq!(
        *decision(&repo.apply(&[removal("cfg-bbbbbbbbbb")])),
        Decision::NoChange
    );
    let user = Intent::Remove {
        id: id("apps", "deployments", "web"),
    };
    let outcome = repo.apply(&[removal("cfg-bbbbbbbbbb"), user]);
    assert_eq!(outcome.counts().removed, 2, "{:?}", outcome.decisions);
    assert!(!repo.text(ROOT).contains("cfg"));
}

#[test]
fn a_key_of_a_base_is_overridden_by_a_merging_entry() {
    let mut repo = TestRepo::new()
        .with(
            ROOT,
            "namespace: demo\nnamePrefix: x-\nresources: [../base]\n",
        )
        .with("base/kustomization.yaml", GENERATOR)
        .with("base/web.yaml", &reading(WEB, "cfg"));
    let first = name(&repo);
    assert!(
        repo.refused(&config(&first, "two"))
            .remedy
            .contains("patches: Author")
    );
    repo.policy.kustomize.patches = PatchMode::Author;
    repo.mirror(&config(&first, "two"));
    assert!(
        repo.text(ROOT).contains("behavior: merge"),
        "{}",
        repo.text(ROOT)
    );
    assert_eq!(repo.mirror(&config(&first, "three")).len(), 2);
    assert_eq!(repo.text("base/kustomization.yaml"), GENERATOR);
    assert_eq!(rendered(&repo)[1]["data"]["key"], "three");
}

#[test]
fn an_undone_override_leaves_nothing_in_a_merging_entry_with_an_env_file() {
    let overlay = "namespace: demo\nresources: [../base]\nconfigMapGenerator:\n\
                   - name: cfg\n  behavior: merge\n  envs: [own.env]\n";
    let env_file = ROOT.replace("kustomization.yaml", "own.env");
    let mut repo = TestRepo::new()
        .with(ROOT, overlay)
        .with(&env_file, "# none yet\n")
        .with("base/kustomization.yaml", GENERATOR)
        .with("base/web.yaml", &reading(WEB, "cfg"));
    repo.policy.kustomize.patches = PatchMode::Author;
    let first = name(&repo);
    repo.mirror(&config(&first, "two"));
    assert_eq!(rendered(&repo)[1]["data"]["key"], "two");
    repo.mirror(&config(&name(&repo), "one"));
    assert_eq!(repo.text(ROOT), overlay);
    assert_eq!(repo.text(&env_file), "# none yet\n");
}

#[test]
fn a_generated_secret_is_never_written_shown_or_swept() {
    let generator = "namespace: demo\nresources: [web.yaml]\nsecretGenerator:\n- name: s\n  literals: [key=hunter2]\n";
    let mut repo = hashed().with(ROOT, generator);
    let secret = |name: &str, value: &str| {
        config(name, value).replace("ConfigMap", "Secret") + "type: Opaque\n"
    };
    let name = name(&repo);
    assert_eq!(repo.mirror(&secret(&name, "aHVudGVyMg==")), [""; 0]);
    assert!(
        repo.refused(&secret(&name, "b3RoZXI="))
            .message
            .contains("secretGenerator")
    );
    assert_eq!(repo.mirror(&secret("s-bbbbbbbbbb", "b3RoZXI=")), [""; 0]);
    let why = Omission::NotApplied(path_of(ROOT));
    let absent = Decision::LeftOut { why };
    for live in [&[][..], &[&*secret("s-bbbbbbbbbb", "b3RoZXI=")]] {
        let outcome = repo.apply(&[repo.sweep(TypeId::new("", "secrets"), live, Vec::new())]);
        assert!(outcome.is_empty());
        assert!(outcome.decisions.iter().any(|it| it.decision == absent));
    }
    // A new object changes the kustomization next to the literal.
    for live in [secret(&name, "b3RoZXI="), config("new", "x")] {
        let shown = shown(&mut repo, &live);
        assert!(
            ["hunter2", "aHVudGVyMg", "b3RoZXI"]
                .iter()
                .all(|it| !shown.contains(it)),
            "{shown}"
        );
    }
}
