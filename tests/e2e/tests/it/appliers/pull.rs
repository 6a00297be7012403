//! `diff` and `pull` in a folder that Flux or Argo CD applies.

use anyhow::ensure;
use serde_json::json;
use testkit::GitClone;

use super::client::{CONFIG_MAP, SECRET};
use super::folder::{Folder, Options};
use super::suite::Suite;
use super::transformations::{deployment, kustomization};
use crate::pull::{Cli, helm, root};

/// Also stops Argo CD's self-heal, which would revert the live edits.
fn install(folder: &Folder) -> (Cli, GitClone) {
    if folder.suite.applier.kinds().tool == "ArgoCD" {
        let manual = folder.suite.applier.switch(false);
        folder.suite.client.patch(&folder.applier_path(), manual);
    }
    let clone = folder.colleague.lock().unwrap().clone();
    let kubeconfig = folder.suite.env().control_plane.admin().clone();
    (Cli::install(&kubeconfig, clone.path()), clone)
}

pub(super) fn pull_writes_the_same_bytes_into_an_overlay_as_the_operator(suite: &'static Suite) {
    const FILE: &str = "apps/kustomization.yaml";
    let folder = Folder::committed(suite, Options::default());
    let mut overlay = kustomization(&["namespace.yaml", "web.yaml", "db.yaml", "../base"]);
    overlay["images"] = json!([{"name": "shop", "newTag": "v2"}]);
    folder.push_files(&[
        (
            "base/shop.yaml",
            deployment(&folder, "shop", "shop:v1", &[]),
        ),
        ("base/kustomization.yaml", kustomization(&["shop.yaml"])),
        (FILE, overlay),
    ]);
    suite.applier.create(&folder);
    folder.wait_applied();
    folder.observe();
    let (cli, clone) = install(&folder);
    assert_eq!(cli.run("diff apps", 0).0, "");

    let set_image = [
        "set",
        "image",
        "deployment/shop",
        "app=shop:v3",
        "-n",
        &folder.name,
    ];
    suite.client.kubectl.run(&set_image).unwrap();
    let (diff, _) = cli.run("diff apps", 1);
    let changed: Vec<_> = diff
        .lines()
        .skip(3)
        .filter(|line| line.starts_with(['-', '+']))
        .collect();
    assert_eq!(changed, ["-  newTag: v2", "+  newTag: v3"]);

    assert_eq!(cli.run("pull apps", 0).0, format!("modify {FILE}\n"));
    folder.wait("the operator's commit", || {
        ensure!(folder.repository.file("main", FILE)?.contains("v3"));
        Ok(())
    });
    clone.git(&["fetch", "--quiet"]).unwrap();
    assert_eq!(clone.git(&["diff", "origin/main"]).unwrap(), "");
}

pub(super) fn pull_takes_a_removal_but_does_not_revert_an_unapplied_commit(suite: &'static Suite) {
    let folder = Folder::applied(suite, Options::default());
    let (cli, _) = install(&folder);
    suite
        .client
        .patch(&folder.config_map("web"), json!({"data": {"size": null}}));
    let (diff, _) = cli.run("diff apps", 1);
    assert!(diff.contains("-  size: small"), "{diff}");

    suite.client.delete(&folder.config_map("web")).unwrap();
    let mut db = folder.small("db");
    db["data"] = json!({"size": "large", "zone": "a"});
    folder.push_files(&[
        ("apps/db.yaml", db),
        ("apps/cache.yaml", folder.small("cache")),
    ]);
    assert_eq!(cli.run("pull apps --prune", 0).0, "delete apps/web.yaml\n");
}

pub(super) fn pull_neither_writes_nor_prints_substituted_values(suite: &'static Suite) {
    const PASSWORD: &str = "plover-93be-teal-password";
    let folder = Folder::committed(suite, Options::default());
    let (client, name) = (&suite.client, &folder.name);
    let template =
        |of: &str| CONFIG_MAP.object(name, of, json!({"data": {"url": "${PASSWORD}@one"}}));
    folder.push_files(&[
        ("apps/web.yaml", template("web")),
        ("apps/db.yaml", template("db")),
    ]);
    suite.applier.create(&folder);
    let variables = format!("{name}-variables");
    client.create(
        SECRET,
        suite.applier.kinds().namespace,
        &variables,
        json!({"stringData": {"PASSWORD": PASSWORD}}),
    );
    let sources = json!([{"kind": "Secret", "name": variables}]);
    client.patch(
        &folder.applier_path(),
        json!({"spec": {"postBuild": {"substituteFrom": sources}}}),
    );
    folder.wait("the substitution", || {
        let applier = folder.applier();
        ensure!(applier["status"]["observedGeneration"] == applier["metadata"]["generation"]);
        Ok(())
    });
    folder.wait_live("web", "url", &format!("{PASSWORD}@one"));

    folder.edit("web", "size", "large");
    folder.edit("db", "url", &format!("{PASSWORD}@two"));
    client.create(
        CONFIG_MAP,
        name,
        "copy",
        json!({"data": {"password": PASSWORD}}),
    );
    let (cli, clone) = install(&folder);
    let label = json!({"metadata": {"labels": {"copied": "yes"}}});
    client.patch(&folder.config_map("copy"), label);
    let (out, remarks) = cli.run("pull apps --new -l copied=yes", 0);
    assert_eq!(out, "");
    assert!(remarks.contains("left out: ConfigMap copy"), "{remarks}");
    let (report, _) = cli.run("pull apps --new -o json", 0);
    assert!(!report.contains(PASSWORD), "{report}");
    let (_, remarks) = cli.run(&format!("pull backup -n {name}"), 0);
    assert!(
        remarks.contains("left out: ConfigMap db, ConfigMap web"),
        "{remarks}"
    );
    assert_eq!(
        clone.git(&["status", "--porcelain"]).unwrap(),
        " M apps/web.yaml"
    );
    let web = clone.read("apps/web.yaml").unwrap();
    assert!(
        web.contains("size: large") && web.contains("${PASSWORD}@one"),
        "{web}"
    );

    let copy = serde_yaml::to_string(&folder.small("copy")).unwrap();
    std::fs::write(clone.path().join("apps/copy.yaml"), copy).unwrap();
    let (_, remarks) = cli.run("diff apps -l copied=yes", 0);
    assert!(remarks.contains("left out: ConfigMap copy"), "{remarks}");
    let copy = CONFIG_MAP.object(name, "copy", json!({"data": {"password": PASSWORD}}));
    clone
        .write("apps/copy.yaml", &serde_yaml::to_string(&copy).unwrap())
        .unwrap();
    let (diff, _) = cli.run("diff apps -l copied=yes", 1);
    assert!(diff.contains("copied"), "{diff}");

    let decrypting =
        json!({"suspend": true, "postBuild": null, "decryption": {"provider": "sops"}});
    client.patch(&folder.applier_path(), json!({"spec": decrypting}));
    let export = format!("diff backup -n {name} -l kustomize.toolkit.fluxcd.io/name");
    let (_, remarks) = cli.run(&export, 0);
    assert!(remarks.contains("may have decrypted it"), "{remarks}");
    cli.run(&format!("{export} --ignore-appliers"), 1);
}

pub(super) fn the_root_stands_for_the_builds_that_flux_applies(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::default());
    let files = root::platform(&folder.name);
    folder.push_files(&Vec::from_iter(
        files.iter().map(|(path, it)| (&**path, it.clone())),
    ));
    for (suffix, path) in [("", "overlays/staging"), ("-cluster", "clusters/staging")] {
        suite
            .applier
            .create_correcting(&folder, &format!("{}{suffix}", folder.name), path, &[]);
        let applier = folder.applier_path() + suffix;
        suite
            .client
            .patch(&applier, json!({"spec": {"interval": "1h"}}));
        folder.wait("the apply", || {
            let it = suite.client.get(&applier)?;
            ensure!(it["status"]["observedGeneration"] == it["metadata"]["generation"]);
            Ok(())
        });
        suite.client.patch(&applier, suite.applier.switch(false));
    }
    let (cli, _) = install(&folder);
    root::edit_staging(&cli, |arguments| {
        let arguments = Vec::from_iter(arguments.split(' ').chain(["-n", &folder.name]));
        suite.client.kubectl.run(&arguments).unwrap();
    });
    assert_eq!(
        cli.run("pull --prune", 0).0,
        "delete clusters/staging/old.yaml\n"
    );
}

pub(super) fn pull_writes_the_values_file_of_an_application_that_git_lacks(suite: &'static Suite) {
    let folder = Folder::applied(suite, Options::default());
    let clone = folder.colleague.lock().unwrap().clone();
    for (path, text) in helm::FILES {
        clone.write(path, text).unwrap();
    }
    clone.commit("Add a chart").unwrap();
    clone.push().unwrap();
    let source = json!({"path": "chart", "directory": null, "targetRevision": folder.tip(), "helm": {"releaseName": "web", "valueFiles": ["../values/prod.yaml"]}});
    let automated = json!({"prune": false, "selfHeal": false});
    suite.client.patch(
        &folder.applier_path(),
        json!({"spec": {"source": source, "syncPolicy": {"automated": automated}}}),
    );
    folder.wait("the chart's sync", || {
        let status = &folder.applier()["status"];
        ensure!(
            status["history"].to_string().contains("prod.yaml")
                && status["resources"].to_string().contains("Deployment")
        );
        Ok(())
    });
    let (cli, _) = install(&folder);
    cli.install_helm();
    clone
        .git(&["remote", "add", "applied", &folder.url])
        .unwrap();
    cli.run("diff values --helm --helm-program absent --strict", 0);

    suite
        .client
        .kubectl
        .run(&[
            "scale",
            "deployment/web",
            "--replicas=3",
            "-n",
            &folder.name,
        ])
        .unwrap();
    assert_eq!(
        cli.run("pull values --helm", 0).0,
        "modify values/prod.yaml\n"
    );
    assert_eq!(
        clone.read("values/prod.yaml").unwrap(),
        helm::VALUES.replace('2', "3")
    );
    cli.run("diff values --helm", 0);
}
