//! Edits are planned against the build that is deployed.

use deployed::FluxSource;
use deployed::spec::flux::Kustomization;
use manifests::Outcome;
use model::{RefusalCode, TypeId};
use routes::verify::Rejection;
use serde_json::{Value, json};

use crate::owned_folders::{config, edit, edits_only, event, web};
use crate::support::{TestRepo, id};

/// Returns a repository with `apps/a.yaml` and `apps/web.yaml`, which a Kustomization with this spec applies.
fn applied_with(spec: Value) -> TestRepo {
    let object = json!({"metadata": {"namespace": "flux", "name": "shop"}, "spec": spec});
    let build = Kustomization::read(&object)
        .deployment(&FluxSource::default())
        .build;

    let mut repo = edits_only().with("apps/web.yaml", &web(2));
    repo.policy.sharing.as_mut().unwrap().builds = vec![build.unwrap()];
    repo
}

fn change(repo: &mut TestRepo, before: &str, after: &str) -> Outcome {
    let builds = &repo.policy.sharing.as_ref().unwrap().builds;
    let owner = builds.first().map(|build| build.owner.clone());
    repo.apply(&event(
        edit(repo, before, after).map_object(|live| live.with_applier(owner)),
    ))
}

fn patch(name: &str, operation: Value) -> Value {
    json!([{"target": {"name": name}, "patch": json!([operation]).to_string()}])
}

#[track_caller]
fn assert_supplied(outcome: &Outcome, by: &str) {
    let refusal = outcome.refusals().next().unwrap();
    assert_eq!(refusal.code, RefusalCode::SuppliedByApplier);
    assert!(refusal.message.contains(by), "{refusal}");
}

#[test]
fn a_moved_and_renamed_object_is_edited_in_its_document_and_not_pruned() {
    let written = |count| web(count).replace("demo", "default");
    let live = |count| web(count).replace("web", "prod-web");
    let mut repo =
        applied_with(json!({"path": "apps", "targetNamespace": "demo", "namePrefix": "prod-"}))
            .with("apps/web.yaml", &written(2));

    let snapshot = repo.sweep(TypeId::new("apps", "deployments"), &[&live(2)], Vec::new());
    assert!(repo.apply(&[snapshot]).is_empty());

    change(&mut repo, &live(2), &live(3));
    assert_eq!(repo.text("apps/web.yaml"), written(3));
}

#[test]
fn a_patched_value_is_refused_although_the_file_has_the_same_and_other_fields_are_written() {
    let patches = patch(
        "a",
        json!({"op": "replace", "path": "/data/k", "value": "one"}),
    );
    let mut repo = applied_with(json!({"path": "apps", "patches": patches}));

    let outcome = change(
        &mut repo,
        &config("a", "k: one"),
        &config("a", "k: two, more: x"),
    );
    assert_supplied(&outcome, "Kustomization flux/shop");
    assert_eq!(repo.text("apps/a.yaml"), config("a", "k: one, more: x"));
}

#[test]
fn a_rejected_object_is_refused_even_if_it_has_the_value_of_its_applier() {
    let patches = patch(
        "a",
        json!({"op": "replace", "path": "/data/k", "value": "patched"}),
    );
    let mut repo = applied_with(json!({"path": "apps", "patches": patches}));
    let id = id("", "configmaps", "a");
    let Rejection::Object(_, waiting) = Rejection::waiting(&id, "Helm is busy") else {
        unreachable!();
    };
    repo.policy.rejected.objects.insert(id, *waiting);

    let outcome = change(
        &mut repo,
        &config("a", "k: two"),
        &config("a", "k: patched"),
    );
    assert!(outcome.refusals().next().unwrap().waits);
}

#[test]
fn a_patched_value_of_a_generated_config_map_is_refused_under_any_hash() {
    let patches = patch(
        "b",
        json!({"op": "replace", "path": "/data/k", "value": "one"}),
    );
    let kustomization = "namespace: demo\nconfigMapGenerator: [{name: b, literals: [k=one]}]\n";
    let mut repo = applied_with(json!({"path": "apps", "patches": patches}))
        .with("apps/kustomization.yaml", kustomization);

    let [before, after] = ["k: one", "k: two"].map(|data| config("b-bbbbbbbbbb", data));
    assert_supplied(&change(&mut repo, &before, &after), "flux/shop");
    assert_eq!(repo.text("apps/kustomization.yaml"), kustomization);
}

#[test]
fn a_count_that_flux_patches_goes_to_an_entry_of_the_overlay() {
    let patches = patch(
        "web",
        json!({"op": "add", "path": "/spec/replicas", "value": 2}),
    );
    let mut repo = applied_with(json!({"path": "apps/prod", "patches": patches}))
        .with("apps/web.yaml", &config("b", "k: one"))
        .with("apps/base/web.yaml", &web(2))
        .with("apps/base/kustomization.yaml", "resources: [web.yaml]\n")
        .with("apps/prod/kustomization.yaml", "resources: [../base]\n");

    let outcome = change(&mut repo, &web(2), &web(5));
    assert_eq!(outcome.refusals().next(), None);
    assert_eq!(repo.text("apps/base/web.yaml"), web(2));
    assert!(
        repo.text("apps/prod/kustomization.yaml")
            .contains("count: 5")
    );
}

#[test]
fn an_edit_that_would_break_a_patch_of_the_applier_is_refused() {
    let patches = patch(
        "a",
        json!({"op": "test", "path": "/data/k", "value": "one"}),
    );
    let mut repo = applied_with(json!({"path": "apps", "patches": patches}));

    let outcome = change(&mut repo, &config("a", "k: one"), &config("a", "k: two"));
    assert_supplied(&outcome, "flux/shop");
    assert!(outcome.is_empty());
}

#[test]
fn a_base_gets_no_value_that_the_deployed_overlay_overrides() {
    let mut repo = applied_with(json!({"path": "prod"}))
        .with("apps/kustomization.yaml", "resources: [web.yaml]\n")
        .with(
            "prod/kustomization.yaml",
            "resources: [../apps]\nreplicas: [{name: web, count: 2}]\n",
        );

    let outcome = change(&mut repo, &web(2), &web(3));
    assert_supplied(&outcome, "the build prod");
    assert!(outcome.is_empty());
}

#[test]
fn only_the_documents_of_a_deployed_build_are_pruned() {
    let deletion = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b"}, "$patch": "delete"});
    let patches = json!([{"target": {"name": "b"}, "patch": deletion.to_string()}]);
    let mut repo = applied_with(json!({"path": "apps", "patches": patches}))
        .with(
            "apps/kustomization.yaml",
            "resources: [a.yaml, b.yaml, web.yaml]\n",
        )
        .with("apps/b.yaml", &config("b", "k: one"))
        .with("apps/extra/kustomization.yaml", "resources: [c.yaml]\n")
        .with("apps/extra/c.yaml", &config("c", "k: one"));

    repo.apply(&[repo.sweep(TypeId::new("", "configmaps"), &[], Vec::new())]);
    let exists =
        ["a", "b", "extra/c"].map(|name| repo.find(&format!("apps/{name}.yaml")).is_some());
    assert_eq!(exists, [false, true, true]);
}

#[test]
fn an_ignored_overlay_protects_its_base() {
    let mut repo = applied_with(json!({"path": "apps/staging"}))
        .with("apps/.gittargetignore", "production/\n")
        .with("apps/base/kustomization.yaml", "resources: [b.yaml]\n")
        .with("apps/base/b.yaml", &config("b", "k: one"))
        .with("apps/staging/kustomization.yaml", "resources: [../base]\n")
        .with(
            "apps/production/kustomization.yaml",
            "resources: [../base]\n",
        );

    let outcome = change(&mut repo, &config("b", "k: one"), &config("b", "k: two"));
    assert_eq!((outcome.refusals().count(), outcome.edits.len()), (1, 0));
}

#[test]
fn a_kustomization_is_edited_although_an_example_below_it_includes_it() {
    let mut repo = edits_only()
        .with("apps/kustomization.yaml", "resources: [a.yaml]\n")
        .with(
            "apps/examples/tls/kustomization.yaml",
            "resources: [../..]\n",
        );

    change(&mut repo, &config("a", "k: one"), &config("a", "k: two"));
    assert_eq!(repo.text("apps/a.yaml"), config("a", "k: two"));
}

#[test]
fn a_new_document_that_the_applier_would_move_or_exclude_is_refused() {
    let moving = applied_with(json!({"path": "apps", "targetNamespace": "other"}));
    let excluding = applied_with(json!({"path": "apps"})).with(".sourceignore", "*draft.yaml\n");

    for mut repo in [moving, excluding] {
        assert_eq!(
            repo.refused(&config("draft", "k: one")).code,
            RefusalCode::UnrenderedPlacement
        );
    }
}

#[test]
fn an_owned_folder_gets_no_readme_and_stays_removed() {
    let mut repo = edits_only();
    repo.remove("apps/a.yaml");
    repo.policy.bootstrap = true;

    repo.policy.must_exist = true;
    assert_eq!(repo.refused(&web(2)).code, RefusalCode::FolderRemoved);

    repo.policy.must_exist = false;
    repo.mirror(&web(2));
    assert_eq!(repo.paths().len(), 1);
}

#[test]
fn a_removal_that_moves_another_item_under_a_patch_is_refused() {
    let with_env = |items: &str| {
        format!(
            "{}  template: {{spec: {{containers: [{{name: app, env: [{items}]}}]}}}}\n",
            web(2)
        )
    };
    let (before, after) = (
        with_env("{name: A, value: slow}, {name: B, value: all}"),
        with_env("{name: B, value: all}"),
    );
    let patches = patch(
        "web",
        json!({"op": "replace", "path": "/spec/template/spec/containers/0/env/0/value", "value": "slow"}),
    );
    let mut repo =
        applied_with(json!({"path": "apps", "patches": patches})).with("apps/web.yaml", &before);

    assert_supplied(&change(&mut repo, &before, &after), "flux/shop");
    assert_eq!(repo.text("apps/web.yaml"), before);
}

#[test]
fn a_new_document_must_suit_the_patches_of_the_applier() {
    let patches = patch("b", json!({"op": "remove", "path": "/data/k"}));
    let plain = applied_with(json!({"path": "apps", "patches": patches}));
    let built = plain
        .clone()
        .with("apps/kustomization.yaml", "resources: [a.yaml, web.yaml]\n");

    for mut repo in [built, plain] {
        assert_eq!(
            repo.refused(&config("b", "other: one")).code,
            RefusalCode::SuppliedByApplier
        );
        assert!(!repo.mirror(&config("c", "other: one")).is_empty());
    }
}

#[test]
fn edits_wait_until_a_recorded_applier_is_read() {
    let mut repo = applied_with(json!({"path": "apps"}));
    let mut edit_with = |setting: &str| {
        repo.policy.sharing.as_mut().unwrap().builds[0].unmodelled = Some(setting.to_owned());
        change(&mut repo, &web(2), &web(3))
    };

    let waiting = edit_with(model::ApplierBuild::UNREAD);
    assert_eq!(
        waiting.folder.issues()[0].code,
        RefusalCode::AppliersUnknown
    );
    assert!(!edit_with(model::ApplierBuild::UNREADABLE).is_empty());
}

#[test]
fn a_recreated_object_does_not_bring_the_values_of_a_patch_into_git() {
    let patches = patch(
        "a",
        json!({"op": "add", "path": "/data/key", "value": "hunter2"}),
    );
    let repo = applied_with(json!({"path": "apps", "patches": patches}));
    let mut index = manifests::Folder::new(repo.policy.folder.clone());
    let mut folder =
        manifests::plan::RenderedFolder::read(&mut index, repo.files.tree(), &repo.policy)
            .unwrap()
            .unwrap();

    let recreated = repo.desired(&config("a", "k: two, key: hunter2"));
    assert_eq!(
        folder.foreign_fields(&recreated).unwrap().unwrap(),
        [model::FieldPath::of_keys(&["data", "key"])]
    );

    let restored = folder.without_supplied(&recreated).unwrap();
    assert_eq!(restored.value()["data"], json!({"k": "two"}));
    assert_eq!(folder.foreign_fields(&restored).unwrap().unwrap(), []);

    let mut replaced = repo.clone();
    replaced.apply(&event(
        recreated.restricted_to(Some(vec![model::FieldPath::default()])),
    ));
    assert_eq!(replaced.text("apps/a.yaml"), config("a", "k: two"));
}

#[test]
fn a_component_beside_the_path_is_patched_instead_of_edited() {
    let component =
        "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources: [b.yaml]\n";
    let mut repo = applied_with(json!({"path": "apps/staging", "components": ["../part"]}))
        .with("apps/staging/kustomization.yaml", "resources: [c.yaml]\n")
        .with("apps/staging/c.yaml", &config("c", "k: one"))
        .with("apps/part/kustomization.yaml", component)
        .with("apps/part/b.yaml", &config("b", "k: one"));
    repo.policy.kustomize.patches = kustomize::PatchMode::Author;

    let outcome = change(&mut repo, &config("b", "k: one"), &config("b", "k: two"));
    assert!(!outcome.is_empty(), "{:?}", outcome.decisions);
    assert_eq!(repo.text("apps/part/b.yaml"), config("b", "k: one"));
}
