//! Files that no proposer would write. The tests of `manifests` have the rejections that steer a plan.

use manifests::folder::built_in_types;
use manifests::plan::{ObjectDecision, Rejected};
use manifests::{Decision, Mode, TypeCatalog};
use model::applier_build::Overrides;
use model::{
    ApplierBuild, ApplierOwner, FilesInMemory, FolderPath, ObjectName, ResourceId, Sensitivity,
    Sharing, TypeId,
};
use serde_json::json;

use super::*;

const FILE: &str = "apps/web/settings.yaml";

fn settings(data: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: web, namespace: shop}}\ndata:\n  {data}\n"
    )
}

fn path(text: &str) -> RepoPath {
    RepoPath::new(text).unwrap()
}

/// Returns the reasons against some final files, and a plan without changes. The applier requires the key `mode`.
fn verified(proven: &str, (file, text): (&str, &str)) -> (Vec<String>, Outcome) {
    let files = FilesInMemory::from_iter([
        (path(FILE), settings("mode: one").into_bytes()),
        (
            path("apps/web/kustomization.yaml"),
            b"resources: [settings.yaml]\n".to_vec(),
        ),
    ]);
    let operations = json!([{"op": "copy", "from": "/data/mode", "path": "/data/copy"}]);
    let owner = ApplierOwner::ArgoCd {
        instance: "web".to_owned(),
    };
    let build = ApplierBuild {
        overrides: Overrides {
            patches: vec![json!({"target": {"name": "web"}, "patch": operations.to_string()})],
            ..Overrides::default()
        },
        ..ApplierBuild::new(owner, FolderPath::new("apps/web").unwrap())
    };
    let catalog = TypeCatalog::from_iter(&built_in_types(&Sensitivity::default()));
    let mut policy = Policy::new(FolderPath::new("apps").unwrap(), catalog);
    policy.sharing = Some(Sharing {
        builds: vec![build],
        ..Sharing::default()
    });

    let mut folder = Folder::new(policy.folder.clone());
    let outcome = manifests::plan(&mut folder, files.tree(), &[], &policy, Mode::Inspect, None);
    let proposal = Proposal {
        files: &[(path(file), Some(text.into()))].into(),
        proven: &[(path(FILE), Some(proven.into()))].into(),
        allows: &|_| false,
    };
    let found = in_folder(
        (&mut folder, files.tree(), &policy),
        None,
        &Goal::default(),
        proposal,
    );
    let reasons = found.unwrap().into_iter().map(|rejection| match rejection {
        Rejection::Files(obstacle) => obstacle.reason,
        other => panic!("{other:?}"),
    });
    (reasons.collect(), outcome.unwrap())
}

#[test]
fn the_final_files_may_add_only_comments_to_the_proven_ones() {
    let proven = settings("mode: one\n  text: |\n    a: 1\n    b: 2");
    for (text, expected) in [
        (proven.replace("one", "one # ours"), None),
        (proven.replace("a: 1", "a: 1 # ours"), None),
        (proven.replace("a: 1", "a: 3"), Some("nobody has edited")),
        (proven.replace("one", "["), Some("would fail")),
    ] {
        let (reasons, _) = verified(&proven, (FILE, &text));
        assert_eq!(
            reasons.len(),
            usize::from(expected.is_some()),
            "{text}: {reasons:?}"
        );
        assert!(
            reasons.concat().contains(expected.unwrap_or_default()),
            "{reasons:?}"
        );
    }
}

#[test]
fn an_applier_without_an_edit_must_neither_fail_nor_change_more() {
    for (data, expected) in [
        ("other: one", "would fail"),
        ("mode: two", "nobody has edited"),
    ] {
        let (reasons, _) = verified(&settings(data), (FILE, &settings(data)));
        assert!(reasons.concat().contains(expected), "{reasons:?}");
    }
}

#[test]
fn no_file_outside_of_the_folder_is_written() {
    let (reasons, _) = verified(&settings("mode: one"), ("cluster/web.yaml", ""));
    assert_eq!(reasons, ["cluster/web.yaml is outside of the folder"]);
}

#[test]
fn a_rejection_refuses_the_writes_beside_its_file_and_a_repeated_one_withdraws_all() {
    let (_, mut outcome) = verified(&settings("mode: one"), (FILE, &settings("mode: one")));
    let id = |name: &str| ResourceId {
        type_id: TypeId::new("", "configmaps"),
        namespace: None,
        name: ObjectName::new(name).unwrap(),
    };
    outcome.decisions = Vec::from(["mail", "web"].map(|name| ObjectDecision {
        id: id(name),
        decision: Decision::Edited {
            path: path(&format!("apps/{name}/settings.yaml")),
        },
    }));
    let rejection = || {
        vec![Rejection::Files(Obstacle {
            file: Some(path(FILE)),
            ..Obstacle::new("it fails")
        })]
    };

    let mut rejected = Rejected::default();
    assert!(reject(rejection(), &mut outcome, &mut rejected));
    assert_eq!(Vec::from_iter(rejected.objects.keys()), [&id("web")]);

    assert!(!reject(rejection(), &mut outcome, &mut rejected));
    assert_eq!(outcome.refusals().count(), 2);
}
