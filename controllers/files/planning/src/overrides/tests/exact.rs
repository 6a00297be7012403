//! An override changes one field, and its end surprises nobody. The judge in `differential` has the random histories.

use std::collections::BTreeSet;

use kustomize::change::{DesiredChange, Normalizer, ObjectKey, Scope, change_render};
use kustomize::{Cache, PatchMode};
use model::overrides::OverrideState::{Lapsed, Needed, Stale};
use serde_json::json;

use super::super::Found;
use super::overlays::{BASE, WEB, overlay};
use super::{OVERLAY, RESOURCES, Repository};

const MODE: &str = "        - {name: MODE, value: fast}\n";
const POLICY: &str = r#" # {"$imagepolicy": "flux-system:web"}"#;

fn with_variables(variables: &str) -> Repository {
    let mut repository = overlay();
    repository.push(BASE, MODE, variables);
    repository.live = repository.text(BASE);
    repository
}

fn assert_renders_as_live(repository: &Repository) {
    let root = model::FolderPath::new("production").unwrap();
    let render = kustomize::build(repository.files.tree(), &root).unwrap();
    let live = yaml::values(&repository.live).unwrap().remove(0);
    assert_eq!(
        render.objects[0].node.to_value(),
        live,
        "{}",
        repository.own_files()
    );
}

#[test]
fn a_last_variable_stays_last_in_a_short_patch() {
    let mut repository = with_variables(&format!("{MODE}        - {{name: POOL, value: small}}\n"));
    repository.push(
        BASE,
        "      - name: proxy\n        image: proxy:1.0\n        workingDir: /one\n",
        "",
    );
    repository.live = repository.text(BASE);
    repository.fix("small", "huge");
    assert_renders_as_live(&repository);
    let patches = repository.text(OVERLAY);
    assert!(
        patches.lines().count() - RESOURCES.lines().count() <= 20,
        "{patches}"
    );

    repository.fix("huge}\n", "huge}\n        - {name: TRACE, value: all}\n");
    assert_renders_as_live(&repository);
    repository.release(BASE, "small", "huge");
    assert_renders_as_live(&repository);
    assert_eq!(repository.text(OVERLAY).matches("op: move").count(), 1);
}

#[test]
fn a_variable_goes_behind_the_one_that_it_names_or_is_refused() {
    let url = "        - {name: URL, value: '$(MODE)/a'}\n";
    let mut repository = with_variables(&[MODE, url].concat());
    repository.fix("/a", "/b");
    assert_renders_as_live(&repository);

    let mut repository =
        with_variables(&[MODE, url, "        - {name: PAGE, value: '$(URL)/x'}\n"].concat());
    let refusal = repository.try_fix("/a", "/b").unwrap_err();
    assert!(refusal.contains("$(NAME)"), "{refusal}");
}

#[test]
fn a_last_variable_is_reported_once_the_base_refers_to_it() {
    let pool = "        - {name: POOL, value: small}\n";
    let mut repository = with_variables(&[MODE, pool].concat());
    repository.fix("small", "huge");
    assert!(!repository.found()[0].reports[0].is_in_the_way());

    let url = "        - {name: URL, value: 'db/$(POOL)'}\n";
    assert_eq!(
        repository.release(BASE, pool, &[pool, url].concat()),
        [Stale]
    );
    let report = repository.found().remove(0).reports.remove(0);
    assert!(
        report.is_in_the_way() && report.message().contains("$(NAME)"),
        "{report}"
    );
}

fn with_a_fix_beside_a_common_tag() -> Repository {
    let mut repository = overlay();
    let worker = WEB.replace("name: web", "name: worker");
    repository.put(BASE, &format!("{WEB}---\n{worker}"));
    let settings = "patches:\n- path: own.yaml\nnamespace: shop\nimages:\n- name: example.com/web\n  newTag: 1.4.0\n";
    repository.put(OVERLAY, &[RESOURCES, settings].concat());
    let own = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: worker\n  namespace: shop\nspec:\n  replicas: 2\n";
    repository.put("production/own.yaml", own);
    repository.live = WEB.replace("web:1.0", "web:1.4.0");
    repository.fix("web:1.4.0", "web:1.4.1");
    repository
}

#[test]
fn a_returned_value_is_seen_after_a_later_fix_has_written_the_patch_again() {
    let mut repository = with_a_fix_beside_a_common_tag();
    let earlier = repository.found();
    repository.push(OVERLAY, "newTag: 1.4.0", "newTag: 1.5.0");
    let diff = repository.clean_up_since(&earlier);
    repository.live = WEB.replace("web:1.0", "web:1.5.0");
    repository.fix("128Mi", "512Mi");

    for (tag, is_missed) in [("newTag: 1.5.0", false), ("newTag: 1.4.0", true)] {
        repository.push(OVERLAY, "newTag: 1.5.0", tag);
        let removed = repository.at_site(|site, _| diff.removed_overrides(site).unwrap());
        assert_eq!(
            removed.iter().any(Found::is_needed),
            is_missed,
            "{removed:?}"
        );
    }
}

/// The release has changed the line above the override, so its revert conflicts with the cleanup.
#[test]
fn a_fix_returns_with_either_side_of_a_conflicting_revert() {
    for takes_our_entry in [false, true] {
        let mut repository = with_a_fix_beside_a_common_tag();
        let (fixed, earlier) = (repository.text(OVERLAY), repository.found());

        repository.push(OVERLAY, "newTag: 1.4.0", "newTag: 1.5.0");
        let diff = repository.clean_up_since(&earlier);
        repository.assert_clean();
        let entries = |text: &str| text.split_once("images:").unwrap().1.to_owned();
        match takes_our_entry {
            true => repository.push(
                OVERLAY,
                &entries(&repository.text(OVERLAY)),
                &entries(&fixed),
            ),
            false => repository.push(OVERLAY, "newTag: 1.5.0", "newTag: 1.4.0"),
        }

        repository.restore(&diff, &earlier);
        assert_eq!(repository.text(OVERLAY), fixed);
        assert_renders_as_live(&repository);
    }
}

#[test]
fn the_revert_of_one_release_restores_the_fixes_of_two_deployments() {
    let mut repository = overlay();
    let second = "second/kustomization.yaml";
    repository.put(second, &format!("namespace: second\n{RESOURCES}"));
    let builds = &mut repository.policy.sharing.as_mut().unwrap().builds;
    let owner = model::ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: "second".to_owned(),
    };
    builds.push(model::ApplierBuild::new(
        owner,
        model::FolderPath::new("second").unwrap(),
    ));
    repository.fix("web:1.0", "web:1.1");
    repository.live = WEB.replace("namespace: shop", "namespace: second");
    repository.fix("web:1.0", "web:1.2");
    let (fixed, earlier) = (
        [OVERLAY, second].map(|it| repository.text(it)),
        repository.found(),
    );

    repository.push(BASE, "web:1.0", "web:2.0");
    let diff = repository.clean_up_since(&earlier);
    assert_eq!(diff.0.len(), 2);
    repository.push(BASE, "web:2.0", "web:1.0");
    repository.restore(&diff, &earlier);
    assert_eq!([OVERLAY, second].map(|it| repository.text(it)), fixed);
}

#[test]
fn a_label_that_repeats_the_tag_follows_it() {
    let mut repository = overlay();
    let settings = "images:\n- name: example.com/web\n  newTag: v1\nreplacements:\n\
        - source: {kind: Deployment, fieldPath: 'spec.template.spec.containers.[name=app].image', options: {delimiter: ':', index: 1}}\n  \
        targets: [{select: {kind: Deployment}, fieldPaths: [metadata.labels.tier]}]\n";
    repository.put(OVERLAY, &[RESOURCES, settings].concat());
    repository.live = WEB.replace("web:1.0", "web:v1").replace("front", "v1");
    repository.fix("web:v1", "web:v2");
    assert_eq!(
        repository.text(OVERLAY),
        [RESOURCES, &settings.replace("v1", "v2")].concat()
    );
}

#[test]
fn a_rollback_spares_a_private_line_that_image_automation_writes() {
    let own = "production/web.yaml";
    let document = WEB.replace("web:1.0", &format!("web:1.4{POLICY}"));
    let mut repository = Repository::new(
        &[(OVERLAY, "resources:\n- web.yaml\n"), (own, &document)],
        &document,
    );
    repository.fix("web:1.4", "web:1.3");
    assert_eq!(repository.text(own), document);
    assert_renders_as_live(&repository);
    assert_eq!(repository.states(), [Needed]);
    assert_eq!(repository.release(own, "web:1.4", "web:1.5"), [Lapsed]);
}

#[test]
fn image_automation_lowers_no_fix_through_a_private_line() {
    let own = "production/web.yaml";
    let document = WEB.replace("web:1.0", &format!("web:1.4.0{POLICY}"));
    let mut repository = Repository::new(
        &[(OVERLAY, "resources:\n- web.yaml\n"), (own, &document)],
        &document,
    );
    repository.fix("web:1.4.0", "web:1.5.0");
    assert_eq!(repository.release(own, "web:1.4.0", "web:1.4.1"), [Stale]);
    assert_renders_as_live(&repository);
}

#[test]
fn an_automated_line_without_a_kustomization_is_written_with_a_warning() {
    let own = "production/web.yaml";
    let document = WEB.replace("web:1.0", &format!("web:1.4{POLICY}"));
    let mut repository = Repository::new(&[(own, &document)], &document);
    repository.write(&model::RepoPath::new(OVERLAY).unwrap(), None);
    repository.write(
        &model::RepoPath::new("staging/kustomization.yaml").unwrap(),
        None,
    );
    repository.fix("web:1.4", "web:1.3");
    assert_eq!(repository.text(own), document.replace("1.4", "1.3"));
    assert_eq!(repository.image_policies, ["flux-system/web"]);
}

#[test]
fn a_null_for_a_charts_default_hides_no_neighbour() {
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata:\n  name: web\n  namespace: shop\nspec:\n  values:\n    a: 1\n";
    let mut repository = overlay();
    repository.put(BASE, release);
    let (root, nothing) = (
        model::FolderPath::new("production").unwrap(),
        BTreeSet::new(),
    );
    let values = |repository: &Repository| {
        let render = kustomize::build(repository.files.tree(), &root).unwrap();
        render.objects[0].node.to_value()["spec"]["values"].take()
    };

    let render = kustomize::build(repository.files.tree(), &root).unwrap();
    let mut wanted = render.objects[0].node.to_value();
    wanted["spec"]["values"]["limits"] = json!({"cpu": null});
    let desired = DesiredChange {
        object: ObjectKey {
            api_version: "helm.toolkit.fluxcd.io/v2".to_owned(),
            kind: "HelmRelease".to_owned(),
            namespace: Some("shop".to_owned()),
            name: "web".to_owned(),
        },
        wanted,
        names_namespace: None,
        normalizer: Normalizer::default(),
    };
    let scope = Scope::new(&root, PatchMode::Author).owned(&nothing, &nothing);
    let tree = repository.files.tree();
    let changed = change_render(
        tree,
        (&root, &render),
        scope,
        &[desired],
        &mut Cache::default(),
    );
    for (file, content) in changed.unwrap().contents() {
        repository.write(&file, content.as_deref());
    }

    repository.push(BASE, "a: 1", "limits: {memory: 1Gi}");
    assert_eq!(
        values(&repository),
        json!({"limits": {"cpu": null, "memory": "1Gi"}})
    );
}
