//! A folder that no applier reads is mirrored in full, whoever manages the objects.

use serde_json::{Value, json};

use super::Override;
use super::client::SECRET;
use super::folder::{Folder, Options, mirrored_types};
use super::suite::Suite;
use super::tree::{PATH, Tree};

pub(super) fn a_mirror_into_another_repository_gets_every_write_of_the_applier(
    suite: &'static Suite,
) {
    let folder = Folder::committed(suite, Options::kustomized());
    folder.apply(PATH, &[Override::NamePrefix("prod-")]);
    let name = format!("{}-backup", folder.name);
    let (backup, url) = {
        let git = &suite.env().git;
        (git.create_repository(&name).unwrap(), git.url(&name))
    };
    backup.seed(&[("README.md", "# Backup\n")]).unwrap();
    // The branch and the path are those of the applier.
    folder.connect(&url);
    folder.create_target_with(&folder.name, PATH, mirrored_types(), Value::Null);
    let wait_mirrored = || {
        folder.wait("the backup to equal the cluster", || {
            Tree::read(&backup, "main")?.compare(folder.cluster(), &folder.name)
        });
    };
    wait_mirrored();

    folder.push_unnoticed(|documents| {
        documents["web"]["data"] = json!({"color": "green"});
        documents["db"] = folder.small("cache");
    });
    folder.fetch_and_apply();
    folder.wait_live("prod-web", "color", "green");
    folder.wait_live("prod-cache", "size", "small");
    folder.wait_gone(&folder.config_map("prod-db"));
    wait_mirrored();
    folder.wait_applied_by("None");
    assert_eq!(folder.warnings().unwrap(), [""; 0]);

    let kinds = suite.applier.kinds();
    if kinds.tool == "Flux" {
        let password = "campanula-password-20af";
        suite.client.create(
            SECRET,
            kinds.namespace,
            &name,
            json!({"stringData": {"PASSWORD": password}}),
        );
        let post_build = json!({"substituteFrom": [{"kind": "Secret", "name": name}]});
        suite.client.patch(
            &folder.applier_path(),
            json!({"spec": {"postBuild": post_build}}),
        );
        folder.push_unnoticed(|documents| documents["web"]["data"]["color"] = json!("${PASSWORD}"));
        folder.fetch_and_apply();
        folder.wait_live("prod-web", "color", password);
        folder.wait_condition(
            &folder.target_path(),
            "InSync",
            "False",
            "ChangesNotWritten",
        );

        folder.push_release(&super::releases::Release {
            name: "panel",
            chart: e2e::releases::PANEL,
            values: json!({"data": {"color": "${PASSWORD}"}}),
            ..Default::default()
        });
        folder.push_files(&[(
            &format!("{PATH}/kustomization.yaml"),
            json!({"resources": ["namespace.yaml", "panel.yaml"]}),
        )]);
        folder.fetch_and_apply();
        folder.wait_warning("SubstitutedSecret", &["/prod-panel"]);

        let mut scanner = crate::leak_scanner::LeakScanner::default();
        scanner.add(password);
        scanner.check_objects(backup.path());
    }
}
