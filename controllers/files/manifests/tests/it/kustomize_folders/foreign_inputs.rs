//! Files of the folder that a build elsewhere reads as something other than manifests.

use manifests::{Folder, Mode, PruneMode};
use model::TypeId;

use super::{config, removal};
use crate::support::TestRepo;

const PROD: &str = "prod/kustomization.yaml";
const INPUT: &str = "apps/input.yaml";
const PATCHED: &str = "patches: [{path: ../apps/input.yaml}]\n";

fn governed() -> TestRepo {
    TestRepo::new().with("apps/kustomization.yaml", "resources: []\n")
}

#[test]
fn a_manifest_stays_one_if_a_generator_or_an_ignored_kustomization_reads_it() {
    let repo = TestRepo::new().with(INPUT, &config("a", "x"));
    let generator = "configMapGenerator: [{name: g, files: [../apps/input.yaml]}]\n";
    for mut repo in [
        repo.clone().with(PROD, generator),
        repo.clone().with(PROD, "crds: [../apps/input.yaml]\n"),
        repo.with("apps/.gittargetignore", "old/\n").with(
            "apps/old/kustomization.yaml",
            "patches: [{path: ../input.yaml}]\n",
        ),
    ] {
        assert_eq!(repo.mirror(&config("a", "z")), ["-  key: x", "+  key: z"]);
    }
}

#[test]
fn a_patch_in_a_plain_directory_refuses_changes_and_names_its_reader() {
    let mut repo = TestRepo::new()
        .with(PROD, PATCHED)
        .with(INPUT, &config("a", "x"));
    for intent in [repo.upsert(&config("a", "z")), removal("a")] {
        let outcome = repo.apply(&[intent]);
        assert!(outcome.is_empty());
        assert!(outcome.refusals().any(|it| it.message.contains(PROD)));
    }
    assert!(!repo.mirror(&config("b", "x")).is_empty());
}

#[test]
fn an_input_of_another_build_is_not_edited_removed_or_a_duplicate() {
    for entry in [
        PATCHED,
        "patchesStrategicMerge: [../apps/input.yaml]\n",
        "transformers: [../apps/input.yaml]\n",
        "configurations: [../apps/input.yaml]\n",
        "replacements: [{path: ../apps/input.yaml}]\n",
    ] {
        let input = config("a", "prod");
        let mut repo = governed().with(PROD, entry).with(INPUT, &input);
        repo.policy.prune = PruneMode::Always;
        let sweep = repo.sweep(TypeId::new("", "configmaps"), &[], Vec::new());
        assert!(repo.apply(&[sweep, removal("a")]).is_empty(), "{entry}");
        repo.mirror(&config("a", "x"));
        assert_eq!(repo.mirror(&config("a", "z")), ["-  key: x", "+  key: z"]);
        assert_eq!(repo.text(INPUT), input, "{entry}");
    }
}

#[test]
fn a_cached_folder_tracks_kustomizations_outside_it() {
    let mut repo = governed().with(INPUT, &config("a", "x"));
    let mut folder = Folder::new(repo.policy.folder.clone());
    let mut documents = |repo: &TestRepo| {
        let tree = repo.files.tree();
        manifests::plan(&mut folder, tree, &[], &repo.policy, Mode::Inspect, None).unwrap();
        folder.documents().count()
    };
    assert_eq!(documents(&repo), 1);
    repo.put(PROD, PATCHED);
    assert_eq!(documents(&repo), 0);
    repo.put(PROD, "resources: [../apps/input.yaml]\n");
    assert_eq!(documents(&repo), 1);
    repo.put(PROD, "transformers: [t.yaml]\n");
    repo.put("prod/t.yaml", "");
    assert_eq!(documents(&repo), 1);
    let transformer = "apiVersion: builtin\nkind: PatchTransformer\nmetadata: {name: t}\npath: ../apps/input.yaml\n";
    repo.put("prod/t.yaml", transformer);
    assert_eq!(documents(&repo), 0);
    repo.remove("prod/t.yaml");
    assert_eq!(documents(&repo), 1);
}
