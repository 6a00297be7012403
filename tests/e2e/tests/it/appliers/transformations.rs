//! An applier's transformations cause no commit, and edits of the values that it supplies are refused.

use anyhow::ensure;
use serde_json::{Value, json};

use super::Override;
use super::client::{CONFIG_MAP, DEPLOYMENT, REFUSAL, SECRET, USER, condition};
use super::folder::{Folder, Options};
use super::suite::Suite;
use super::tree::PATH;
use crate::leak_scanner::LeakScanner;

const APPLIED_ELSEWHERE: &str = "AppliedElsewhere";
const SUPPLIED_BY_APPLIER: &str = "SuppliedByApplier";

/// The applier's path is a kustomization that includes the folder.
pub(super) fn fields_that_the_applier_supplies_are_refused_and_others_written(
    suite: &'static Suite,
) {
    let folder = Folder::committed(suite, Options::kustomized().sweeping());
    let files = ["namespace", "web", "db", "shop", "worker"].map(|name| format!("{name}.yaml"));
    let mut listed = folder.git().get("kustomization").clone();
    listed["resources"] = json!(files);
    folder.push_files(&[
        ("apps/shop.yaml", deployment(&folder, "shop", "shop:1", &[])),
        (
            "apps/worker.yaml",
            deployment(&folder, "worker", "worker:1", &[]),
        ),
        ("apps/kustomization.yaml", listed),
        (
            "clusters/prod/kustomization.yaml",
            kustomization(&["../../apps"]),
        ),
        ("extras/kustomization.yaml", component("extra.yaml")),
        ("extras/extra.yaml", folder.small("extra")),
    ]);
    let patch = |name: &str, op: &str, path: &str, value: &str| {
        let patch = json!([{"op": op, "path": path, "value": value}]);
        json!({"target": {"name": name}, "patch": patch.to_string()})
    };
    let patches = json!([
        patch("db", "replace", "/data/size", "huge"),
        patch(
            "worker",
            "add",
            "/spec/template/spec/containers/0/args/-",
            "--prod"
        ),
    ]);
    let overrides = [
        Override::Image {
            name: "shop",
            tag: "7",
        },
        Override::Patches(patches),
        Override::Label {
            key: "stage",
            value: "prod",
        },
        Override::Component("../../extras"),
    ];
    folder.apply("clusters/prod", &overrides);
    folder.observe();
    assert_applies_cause_no_commit(&folder, "web");
    folder.wait_left_out(&["extra"]);

    let redeploy = |name: &str, image: &str, args: &[&str]| {
        let patch = json!({"spec": deployment(&folder, name, image, args)["spec"]});
        suite
            .client
            .patch(&DEPLOYMENT.path(&folder.name, name), patch);
    };
    redeploy("shop", "shop:8", &[]);
    redeploy("worker", "worker:1", &["--staging"]);
    folder.edit("db", "size", "medium");
    let label = json!({"metadata": {"labels": {"stage": "test"}}});
    suite.client.patch(&folder.config_map("web"), label);
    folder.edit("extra", "size", "medium");
    for words in [
        ["/shop", "image"],
        ["/worker", "args"],
        ["/db", "size"],
        ["/web", "stage"],
    ] {
        folder.wait_warning(SUPPLIED_BY_APPLIER, &words);
    }
    wait_applied_elsewhere(&folder, "extra", &folder.name);
    folder.wait_live("db", "size", "huge");
    folder.assert_no_commits();

    // One edit of a supplied field and of another one.
    stop_correcting(&folder);
    let both = json!({"data": {"size": "large", "shape": "round"}});
    suite.client.patch(&folder.config_map("db"), both);
    folder.wait_in_git("db", "shape", "round");
    wait_explained(&folder, SUPPLIED_BY_APPLIER, "db");

    // The first value ends the report, although the editor now manages the field. It still is not Git's.
    folder.edit("db", "size", "huge");
    folder.wait_condition(&folder.target_path(), "InSync", "True", "");
    folder.edit("db", "size", "medium");
    wait_explained(&folder, SUPPLIED_BY_APPLIER, "db");
    let mut expected = folder.small("db");
    expected["data"]["shape"] = json!("round");
    assert_eq!(*folder.git().get("db"), expected);
    assert_eq!(folder.our_commits(), [USER]);
}

/// The applier's path is the parent of the folder, and a second applier has a directory that the first does not read.
pub(super) fn objects_from_outside_of_the_folder_are_left_out(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::kustomized().sweeping());
    folder.push_files(&[
        (
            "kustomization.yaml",
            kustomization(&[PATH, "settings.yaml"]),
        ),
        ("settings.yaml", folder.small("settings")),
        ("infra/neighbour.yaml", folder.small("neighbour")),
    ]);
    let infra = format!("{}-infra", folder.name);
    folder.add_applier(&infra, "infra", &[]);
    folder.apply(".", &[]);
    folder.wait_live("neighbour", "size", "small");
    folder.observe();
    assert_applies_cause_no_commit(&folder, "web");
    folder.wait_left_out(&["neighbour", "settings"]);

    folder.edit("settings", "size", "medium");
    folder.edit("neighbour", "size", "medium");
    wait_applied_elsewhere(&folder, "settings", &folder.name);
    wait_applied_elsewhere(&folder, "neighbour", &infra);
    folder.assert_no_commits();

    stop_correcting(&folder);
    folder.edit("settings", "size", "large");
    folder.edit("web", "color", "red");
    folder.wait_in_git("web", "color", "red");
    wait_explained(&folder, APPLIED_ELSEWHERE, "settings");
    assert_eq!(folder.our_commits(), [USER]);
    assert!(folder.git().get("settings").is_null());
}

pub(super) fn objects_under_a_name_prefix_get_no_second_document(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::kustomized().sweeping());
    folder.apply(PATH, &[Override::NamePrefix("prod-")]);
    assert_edit_reaches_the_document(&folder, "prod-web");
}

pub(super) fn objects_moved_to_another_namespace_get_no_second_document(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::kustomized().sweeping());
    folder.push_unnoticed(|documents| {
        documents["web"]["metadata"]["namespace"] = json!("base");
        documents["db"]["metadata"]["namespace"] = json!("base");
    });
    folder.apply(PATH, &[Override::Namespace(&folder.name)]);
    assert_edit_reaches_the_document(&folder, "web");
}

/// Only for Flux. The folder has no kustomization.yaml.
pub(super) fn substituted_values_and_chart_output_stay_out_of_git(suite: &'static Suite) {
    const PASSWORD: &str = "saxifrage-password-6b14";
    let options = Options::default().target("substitutions", json!("Keep"));
    let folder = Folder::committed(suite, options.sweeping());
    let (client, name) = (&suite.client, &folder.name);
    let with_token = |name| {
        let mut document = folder.small(name);
        document["data"]["url"] = json!("postgres://shop:${PASSWORD}@db");
        document
    };
    folder.push_files(&[
        ("apps/db.yaml", with_token("db")),
        ("infra/neighbour.yaml", with_token("neighbour")),
    ]);
    let (kinds, infra) = (suite.applier.kinds(), format!("{name}-infra"));
    let variables = json!({"stringData": {"PASSWORD": PASSWORD}});
    client.create(SECRET, kinds.namespace, &infra, variables);
    for (applier, path, object) in [(name, PATH, "db"), (&infra, "infra", "neighbour")] {
        folder.add_applier(applier, path, &[]);
        let post_build = json!({"substituteFrom": [{"kind": "Secret", "name": infra}]});
        let patch = json!({"spec": {"postBuild": post_build}});
        client.patch(&kinds.applier.path(kinds.namespace, applier), patch);
        folder.wait_live(object, "url", &format!("postgres://shop:{PASSWORD}@db"));
    }
    // The output of a HelmRelease that no longer exists.
    let labels =
        json!({"helm.toolkit.fluxcd.io/name": "redis", "helm.toolkit.fluxcd.io/namespace": name});
    let fields = json!({"metadata": {"labels": labels}, "data": {"size": "small"}});
    let cache = CONFIG_MAP.object(name, "cache", fields).to_string();
    let create = ["create", "--field-manager=helm-controller", "-f", "-"];
    client.kubectl.run_with_input(&create, &cache).unwrap();
    folder.observe();
    assert_applies_cause_no_commit(&folder, "web");
    folder.wait_left_out(&["cache", "neighbour"]);

    folder.edit("db", "url", &format!("postgres://admin:{PASSWORD}@db"));
    folder.edit("web", "script", "echo ${HOME}");
    folder.edit("neighbour", "size", "medium");
    folder.edit("cache", "size", "medium");
    folder.wait_warning("", &["/db", "url"]);
    folder.wait_warning("", &["/web", "script"]);
    wait_applied_elsewhere(&folder, "neighbour", &infra);
    wait_applied_elsewhere(&folder, "cache", &format!("HelmRelease {name}/redis"));
    folder.assert_no_commits();

    folder.edit("db", "size", "large");
    folder.wait_in_git("db", "size", "large");
    folder.fetch_and_apply();
    folder.wait_quiet();
    folder.wait("the reverted edit of the substituted value", || {
        let lost = folder.target()["status"]["lostEdits"].to_string();
        ensure!(lost.contains(".data.url"), "{lost}");
        Ok(())
    });
    assert_eq!(folder.our_commits(), [USER]);
    let mut scanner = LeakScanner::default();
    scanner.add(PASSWORD);
    scanner.check_objects(folder.repository.path());
    let warnings = folder.warnings().unwrap().concat();
    scanner.check("the Events", warnings.as_bytes());
    scanner.check("the target", folder.target().to_string().as_bytes());
}

fn assert_edit_reaches_the_document(folder: &Folder, web: &str) {
    folder.observe();
    assert_applies_cause_no_commit(folder, web);

    let mut expected = folder.git().documents;
    expected["web"]["data"]["color"] = json!("red");
    folder.edit(web, "color", "red");
    folder.wait_in_git("web", "color", "red");
    assert_eq!(folder.git().documents, expected);
}

/// Checks the first snapshot, an apply of a new commit, and another snapshot. `web` is the live name of that document.
fn assert_applies_cause_no_commit(folder: &Folder, web: &str) {
    folder.push_unnoticed(|documents| documents["web"]["data"]["color"] = json!("green"));
    folder.fetch_and_apply();
    folder.wait_live(web, "color", "green");
    folder.resync();
    folder.assert_no_commits();
    assert_eq!(folder.warnings().unwrap(), [""; 0]);
}

fn wait_applied_elsewhere(folder: &Folder, object: &str, applier: &str) {
    folder.wait("a refusal that names the applier", || {
        let start = format!("{APPLIED_ELSEWHERE}: configmaps {}/{object}: ", folder.name);
        let warnings = folder.warnings()?;
        let mut messages = warnings.iter().filter_map(|line| line.strip_prefix(&start));
        // The hint at the end names the target, which has the name of its applier.
        let names_it = |message: &str| {
            message
                .split("; see kubectl")
                .next()
                .unwrap()
                .contains(applier)
        };
        ensure!(messages.any(names_it), "{warnings:#?}");
        Ok(())
    });
}

/// Waits until drift correction has ended every refusal. Then lets a refused edit last, and with it its refusal.
fn stop_correcting(folder: &Folder) {
    folder.wait("the refusals of reverted edits to end", || {
        let list = folder.suite.client.get(&REFUSAL.collection(&folder.name))?;
        ensure!(list["items"] == json!([]), "{list}");
        Ok(())
    });
    folder.correct_drift(false);
}

/// Waits until the target, which stays Ready, names the refused object and has an explanation for it.
fn wait_explained(folder: &Folder, reason: &str, object: &str) {
    let name = &folder.name;
    let explanation = REFUSAL.path(name, &format!("{name}.configmaps.{name}.{object}"));
    folder.wait(format!("{reason} of {object} to be explained"), || {
        let status = &folder.suite.client.get(&explanation)?["status"];
        ensure!(status["reason"] == reason, "{status}");
        let target = folder.target();
        let ready = condition(&target, "Ready");
        let names_it = ready["message"]
            .to_string()
            .contains(&format!("{name}/{object}"));
        ensure!(ready["status"] == "True" && names_it, "{ready}");
        Ok(())
    });
}

pub(super) fn deployment(folder: &Folder, name: &str, image: &str, more_args: &[&str]) -> Value {
    let args = [&["--verbose"], more_args].concat();
    let pod = json!({
        "metadata": {"labels": {"app": name}},
        "spec": {"containers": [{"name": "app", "image": image, "args": args}]},
    });
    let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": pod});
    DEPLOYMENT.object(&folder.name, name, json!({"spec": spec}))
}

pub(super) fn kustomization(resources: &[&str]) -> Value {
    json!({"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization", "resources": resources})
}

fn component(resource: &str) -> Value {
    json!({"apiVersion": "kustomize.config.k8s.io/v1alpha1", "kind": "Component", "resources": [resource]})
}
