//! Edits of objects that an applier gets from a remote file. The result is built with that file in its place.

use std::sync::Arc;

use kustomize::PatchMode;
use manifests::plan::{UnseenCommit, UnseenCommits};
use manifests::{Decision, Intent, Outcome};
use model::applier_build::Overrides;
use model::live_appliers::LiveAppliers;
use model::{CommitId, Edit, FolderPath, RefusalCode, RepoPath};
use serde_json::{Value, json};

use crate::applications::{build, cover};
use crate::owned_folders::{config, edit, event};
use crate::support::{TestRepo, decision};

const URL: &str = "https://example.com/addon.yaml";
const OVERLAY: &str = "production/kustomization.yaml";
const ADDON: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: addon, namespace: demo}
spec:
  replicas: 1
  template:
    spec:
      containers:
      - name: app
        image: addon:1
        args: [--verbose, --upstream=original]
        env: [{name: LEVEL, value: info}, {name: MODE, value: original}]
";

/// Production and staging deploy a base with the remote file.
fn repository(overlay: &str) -> TestRepo {
    let mut repo = TestRepo::new()
        .with("base/kustomization.yaml", &format!("resources:\n- {URL}\n"))
        .with("staging/kustomization.yaml", "resources:\n- ../base\n")
        .with(OVERLAY, &format!("resources:\n- ../base\n{overlay}"));
    repo.policy.folder = FolderPath::root();
    repo.policy.kustomize.patches = PatchMode::Author;
    Arc::make_mut(&mut repo.policy.capture).edits_only = true;
    choose_routes(&mut repo, true);
    repo
}

fn choose_routes(repo: &mut TestRepo, takes_all_routes: bool) {
    cover(repo, &["production"], |applications| {
        applications.live = Some(Arc::new(LiveAppliers {
            builds: vec![build("production")],
            takes_all_routes,
            ..LiveAppliers::default()
        }));
    });
}

fn applied(repo: &TestRepo, before: &str, after: &str) -> [Intent; 1] {
    let edit: Edit = edit(repo, before, after);
    event(edit.map_object(|it| it.with_applier(Some(build("production").owner))))
}

fn change(repo: &mut TestRepo, old: &str, new: &str) -> Outcome {
    repo.apply(&applied(repo, ADDON, &ADDON.replace(old, new)))
}

fn refusal(repo: &mut TestRepo, old: &str, new: &str) -> String {
    let outcome = change(repo, old, new);
    assert_eq!(outcome.edits, []);
    outcome.refusals().next().unwrap().message.clone()
}

/// Builds production with this content in place of the remote file, and returns the object.
fn deployed(repo: &TestRepo, remote: &str) -> Value {
    let mut repo = repo.clone().with("base/addon.yaml", remote);
    repo.put("base/kustomization.yaml", "resources:\n- addon.yaml\n");
    let root = FolderPath::new("production").unwrap();
    let render = kustomize::build(repo.files.tree(), &root).unwrap();
    render.objects[0].node.to_value()
}

fn container(object: &Value) -> &Value {
    &object["spec"]["template"]["spec"]["containers"][0]
}

#[test]
fn the_own_overlay_gets_a_patch_with_nothing_but_the_edit() {
    // The remote file may name any namespace if an overlay replaces it.
    for (overlay, namespace) in [("", "demo"), ("namespace: demo\n", "upstream")] {
        let mut repo = repository(overlay);
        let outcome = change(&mut repo, "value: info", "value: debug");
        let Decision::Edited { path } = decision(&outcome) else {
            panic!("{:?}", outcome.decisions);
        };
        let paths = Vec::from_iter(outcome.edits.iter().map(|it| it.path.as_str()));
        assert_eq!(paths.len(), 2);
        assert!(
            paths.iter().all(|it| it.starts_with("production/")),
            "{paths:?}"
        );
        let patch = repo.text(path.as_str());
        assert!(
            !["original", "addon:1", "info"]
                .iter()
                .any(|it| patch.contains(it)),
            "{patch}"
        );
        assert!(!repo.text(OVERLAY).contains("stand-in"));

        let remote = ADDON
            .replace("demo", namespace)
            .replace("addon:1", "addon:2");
        let object = deployed(&repo, &remote);
        assert_eq!(container(&object)["env"][0]["value"], "debug");
        assert_eq!(container(&object)["image"], "addon:2");
    }
}

#[test]
fn later_edits_join_the_patch() {
    let mut repo = repository("namePrefix: live-\n");
    let mut live = ADDON.replace("name: addon", "name: live-addon");
    for (old, new) in [
        ("replicas: 1", "replicas: 3"),
        ("original}]", "original}, {name: TRACE, value: all}]"),
        ("addon:1", "addon:fix"),
        (", {name: TRACE, value: all}", ""),
    ] {
        let after = live.replace(old, new);
        let outcome = repo.apply(&applied(&repo, &live, &after));
        assert!(!outcome.edits.is_empty(), "{new}: {:?}", outcome.decisions);
        live = after;
    }
    assert_eq!(deployed(&repo, ADDON), yaml::values(&live).unwrap()[0]);
    assert_eq!(repo.text(OVERLAY).matches("target:").count(), 1);
}

#[test]
fn a_replay_writes_the_patch_again() {
    let mut repo = repository("");
    let decided = change(&mut repo.clone(), "replicas: 1", "replicas: 3").decided;
    repo.apply(&[Intent::Replay(decided)]);
    assert_eq!(deployed(&repo, ADDON)["spec"]["replicas"], 3);
}

#[test]
fn a_value_of_a_persons_patch_changes_there() {
    let patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: addon, namespace: demo}\nspec:\n  replicas: 1\n";
    let mut repo = repository("patches:\n- path: size.yaml\n").with("production/size.yaml", patch);
    let outcome = change(&mut repo, "replicas: 1", "replicas: 3");
    assert_eq!(outcome.edits.len(), 1, "{:?}", outcome.decisions);
    assert!(repo.text("production/size.yaml").contains("replicas: 3"));
}

#[test]
fn an_edit_yields_to_an_unseen_commit_of_its_value_in_a_patch() {
    let [base, release] = ["1", "2"].map(|digit| CommitId::new(digit.repeat(40)).unwrap());
    for (in_patch, changed_file, yields) in [
        (2, "production/size.yaml", true),
        (1, "production/size.yaml", false),
        (2, "staging/kustomization.yaml", false),
    ] {
        let patch = format!(
            "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: addon, namespace: demo}}\nspec:\n  replicas: {in_patch}\n"
        );
        let mut repo =
            repository("patches:\n- path: size.yaml\n").with("production/size.yaml", &patch);
        let commit = UnseenCommit {
            id: release.clone(),
            files: [RepoPath::new(changed_file).unwrap()].into(),
        };
        repo.policy.unseen_commits = UnseenCommits([(base.clone(), vec![commit])].into());
        let mut intents = applied(&repo, ADDON, &ADDON.replace("replicas: 1", "replicas: 3"));
        Arc::make_mut(&mut intents[0].edits_mut()[0]).timing.base = Some(base.clone());

        let outcome = repo.apply(&intents);
        let winner = outcome
            .refusals()
            .find_map(|refusal| refusal.yields_to.as_ref());
        assert_eq!(
            winner,
            yields.then_some(&release),
            "{in_patch} {changed_file}"
        );
        assert_eq!(outcome.edits.is_empty(), yields);
    }
}

#[test]
fn what_a_patch_cannot_hold_is_refused() {
    let images = "images:\n- {name: addon, newTag: '1'}\n";
    for (overlay, old, new, words) in [
        ("", "--verbose", "--quiet", "would have to copy"),
        ("", "value: info", "value: '${KEY}'", "could fill in"),
        ("", "value: info", "value: $(MODE)", "refers to a variable"),
        (images, "addon:1", "addon:fix", "an entry of images"),
    ] {
        let message = refusal(&mut repository(overlay), old, new);
        assert!(message.contains(words), "{message}");
    }

    let mut patched = repository("");
    let patch = json!({"target": {"kind": "Deployment"}, "patch": "[{op: add, path: /spec/replicas, value: 1}]"});
    patched.policy.sharing.as_mut().unwrap().builds[0].overrides = Overrides {
        patches: vec![patch],
        ..Overrides::default()
    };
    assert!(refusal(&mut patched, "replicas: 1", "replicas: 3").contains("would undo"));
}

#[test]
fn a_text_that_may_have_a_substituted_part_is_not_copied() {
    let mut repo = repository("");
    let sharing = repo.policy.sharing.as_mut().unwrap();
    sharing.substitutes = true;
    let applications = Arc::make_mut(sharing.applications.as_mut().unwrap());
    applications.substituting.insert(build("production").owner);

    let message = refusal(&mut repo, "value: original", "value: original two");
    assert!(message.contains("may have filled in"), "{message}");
    let message = refusal(&mut repo, "name: MODE", "name: KIND");
    assert!(message.contains("may have filled in"), "{message}");
    assert_ne!(change(&mut repo, "addon:1", "addon:2").edits, []);
}

#[test]
fn a_secret_and_the_basic_routes_get_no_patch() {
    let (mut repo, mut basic) = (repository(""), repository(""));
    choose_routes(&mut basic, false);
    let secret = |value| config("addon", value).replace("ConfigMap", "Secret");
    let intents = applied(&repo, &secret("k: b25l"), &secret("k: dHdv"));
    for outcome in [
        repo.apply(&intents),
        change(&mut basic, "replicas: 1", "replicas: 3"),
    ] {
        assert_eq!(outcome.edits, []);
        assert_eq!(
            outcome.refusals().next().unwrap().code,
            RefusalCode::AppliedElsewhere
        );
    }
}

#[test]
fn an_image_beside_a_remote_file_gets_an_alias() {
    let overlay = "- web.yaml\nimages:\n- {name: addon, newTag: '1'}\n";
    let web = ADDON.replace("name: addon", "name: web");
    for takes_all_routes in [false, true] {
        let mut repo = repository(overlay).with("production/web.yaml", &web);
        choose_routes(&mut repo, takes_all_routes);
        repo.apply(&applied(&repo, &web, &web.replace("addon:1", "addon:fix")));
        assert_eq!(repo.text(OVERLAY).contains("newTag: fix"), takes_all_routes);
        assert_eq!(container(&deployed(&repo, ADDON))["image"], "addon:1");
    }
}
