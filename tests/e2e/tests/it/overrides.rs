//! Two clusters deploy one base, each with its own operator. Their Kustomizations have a status that is written by hand.

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, TestEnv};
use serde_json::{Value, json};
use testkit::{ControlPlane, Controllers};

use crate::applications::company::{Company, Remote, TARGET};
use crate::applications::recorded::{applied, crd, kustomization};

const KUSTOMIZE: &str = "kustomize.toolkit.fluxcd.io";
const SOURCE: &str = "source.toolkit.fluxcd.io";

fn deployment() -> Value {
    let containers = json!([{"name": "proxy", "image": "example.com/proxy:1.0", "args": ["--a", "--b"]}, {"name": "app", "image": "example.com/web:v1.1.0"}]);
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "replicas": 1, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": containers}},
        },
    })
}

fn cluster(remote: Option<Remote>) -> Result<Company> {
    let options = EnvOptions {
        values: json!({
            "attribution": {"admission": {"enabled": true}}, "rbac": {"userRoles": true},
            "kubeProvider": {"allowedGitTargets": null}, "git": {"refreshInterval": "2s"},
        }),
        ..EnvOptions::default()
    };
    let control_plane = ControlPlane::builder()
        .controllers(Controllers::Cluster)
        .start()?;
    let company = Company::on_remote(TestEnv::prepare(&options, control_plane)?, remote)?;
    company.add_user("ada")?;
    Ok(company)
}

/// Deploys an environment as Flux would, and runs `init`.
fn install(company: &mut Company, environment: &str) -> Result<()> {
    let commit = company.run("git pull --quiet; git rev-parse HEAD")?;
    let source = json!({"apiVersion": format!("{SOURCE}/v1"), "kind": "GitRepository", "metadata": {"name": "flux-system", "namespace": "flux-system"},
        "spec": {"url": company.remote.url, "ref": {"branch": "main"}}});
    let inventory = ["default_web_apps_Deployment".to_owned()].into_iter();
    let applier = applied(
        kustomization("web", &format!("./{environment}")),
        commit.trim(),
        inventory,
    );
    let mut web = deployment();
    web["metadata"]["labels"] = json!({format!("{KUSTOMIZE}/name"): "web", format!("{KUSTOMIZE}/namespace"): "flux-system"});

    let crds = [
        crd(KUSTOMIZE, "Kustomization", "kustomizations"),
        crd(SOURCE, "GitRepository", "gitrepositories"),
    ];
    for (file, items) in [
        ("crds.json", &crds[..]),
        ("objects.json", &[source, applier, web]),
    ] {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
        company.terminal.home.write(file, list.to_string())?;
    }
    company.run(
        "kubectl create namespace flux-system; kubectl create rolebinding ada --clusterrole=edit --user=ada -n default
        kubectl apply -f ../crds.json",
    )?;
    company.env.admin.wait_for_crds()?;
    company.run(
        "kubectl apply --server-side --field-manager=kustomize-controller -f ../objects.json",
    )?;
    company.env.start_operator()?;
    company.init("--no-keep-live")?;
    company.wait_for_reviews()?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)
}

fn wait_for_cleanups(company: &Company, count: usize) -> Result<()> {
    company.wait_for(
        "git pull --quiet; git log --oneline --author='GitOps Reverser' | wc -l",
        &count.to_string(),
    )
}

fn release(company: &Company, version: &str) -> Result<()> {
    company.push(&format!("sed -i 's/web:.*/web:{version}/' base/web.yaml"))
}

fn set_image(company: &Company, version: &str, folder: &str) -> Result<()> {
    company.edit(
        &format!("set image deploy/web -n default app=example.com/web:{version}"),
        &format!("newTag: {version}"),
        folder,
    )
}

#[test]
fn each_cluster_cleans_only_what_a_commit_has_ended() -> Result<()> {
    let mut production = cluster(None)?;
    let base = serde_yaml::to_string(&deployment())?;
    production
        .terminal
        .home
        .write("repository/base/web.yaml", base)?;
    production.run(
        "mkdir production staging; echo 'resources: [web.yaml]' > base/kustomization.yaml
        printf 'resources:\\n- ../base\\n' | tee production/kustomization.yaml > staging/kustomization.yaml
        git add .; git commit --quiet -m 'Add the workload'; git push --quiet",
    )?;
    let mut staging = cluster(Some(production.remote.clone()))?;
    install(&mut production, "production")?;
    install(&mut staging, "staging")?;

    let result = play(&mut production, &staging);
    production.explain(result)
}

fn play(production: &mut Company, staging: &Company) -> Result<()> {
    let status = "kubectl reverser status -n default";
    set_image(production, "v1.2.0", "production/")?;
    set_image(staging, "v9.0.0", "staging/")?;

    // The release arrives while production's operator is down. It would lower staging's version.
    production.env.kill_operator();
    release(production, "v1.3.0")?;
    production.env.start_operator()?;
    wait_for_cleanups(production, 1)?;
    let commit = production.run("git show --stat --format=%B HEAD")?;
    for part in [
        "remove the override of web's app image",
        "written by ada in",
        "Ended by Colleague in",
        "1 file changed",
        "production/kustomization.yaml",
    ] {
        ensure!(commit.contains(part), "{commit}");
    }
    let told = staging.wait_to_read(Some("ada"), status, "stale")?;
    ensure!(
        told.contains("staging/kustomization.yaml") && told.contains("exit 3"),
        "{told}"
    );
    staging.wait_to_read(
        Some("ada"),
        "kubectl describe deploy/web -n default",
        "StaleOverride",
    )?;

    // The revert stays, also through the merge of an older clone, a restart and the commit of an edit.
    production.run("git revert --no-edit HEAD; git push --quiet")?;
    production.wait_to_read(Some("ada"), status, "superseded")?;
    production.run(
        "tip=$(git rev-parse HEAD); git reset --quiet --hard HEAD~3; git commit --quiet --allow-empty -m 'Work offline'
        git merge --quiet --no-edit $tip; git push --quiet",
    )?;
    production.restart()?;
    production.wait_to_read(Some("ada"), status, "superseded")?;
    production.wait_for_reviews()?;
    production.run_as("ada", "kubectl scale deploy/web -n default --replicas=4")?;
    production.wait_to_read(
        None,
        "git pull --quiet; cat production/kustomization.yaml",
        "count: 4",
    )?;
    wait_for_cleanups(production, 1)?;

    // Nothing that has ended before is cleaned when the setting is turned on.
    production.init("--no-clean-overrides")?;
    production.push("sed -i 's/replicas: 1/replicas: 4/' base/web.yaml")?;
    production.wait_to_read(Some("ada"), status, "redundant")?;
    production.init("--upgrade")?;
    production.wait_for(
        &format!(
            "kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.spec.overrides}}"
        ),
        "",
    )?;
    production.init("--clean-overrides")?;
    release(production, "v1.4.0")?;
    wait_for_cleanups(production, 2)?;
    let overlays =
        production.run("cat production/kustomization.yaml staging/kustomization.yaml")?;
    ensure!(
        overlays.contains("count: 4")
            && !overlays.contains("v1.2.0")
            && overlays.contains("v9.0.0"),
        "{overlays}"
    );
    follow_reverts(production)
}

/// The last release has ended the fix `v1.2.0`, which had replaced `v1.1.0`.
fn follow_reverts(production: &mut Company) -> Result<()> {
    // A new process finds the cleanup in Git.
    production.env.kill_operator();
    production.run("git revert --no-edit HEAD~1; git push --quiet")?;
    production.env.start_operator()?;
    let describe = "kubectl describe deploy/web -n default";

    // Before that release the fix was superseded already, and what ran then runs again.
    let fixes = "git pull --quiet; grep v1.2.0 production/kustomization.yaml | wc -l";
    production.wait_for(fixes, "1")?;
    let commit = production.run("git log -1 --patch --format=%B -Sv1.2.0")?;
    for part in [
        "restore the override of web's app image",
        "This reverts commit",
        "+  newTag: v1.2.0",
    ] {
        ensure!(commit.contains(part), "{commit}");
    }
    production.wait_to_read(Some("ada"), describe, "OverrideRestored")?;

    // Somebody who writes the old version by hand may be leaving the fix on purpose.
    release(production, "v1.5.0")?;
    production.wait_for(fixes, "0")?;
    release(production, "v1.1.0")?;
    production.wait_to_read(Some("ada"), describe, "FixDropped")?;
    production.wait_for(fixes, "0")?;

    // The status follows from Git, so a new process has it too, until a release replaces the old version.
    production.restart()?;
    let status = "kubectl reverser status -n default";
    let told = production.wait_to_read(Some("ada"), status, "no longer has the fix")?;
    ensure!(told.contains("exit 3"), "{told}");
    release(production, "v1.6.0")?;
    let dropped =
        "kubectl get gitoverrides -n default -o name --field-selector status.state=Dropped";
    production.wait_for(dropped, "")?;
    a_commit_says_that_it_copies_a_list(production)
}

fn a_commit_says_that_it_copies_a_list(production: &Company) -> Result<()> {
    production.wait_for_reviews()?;
    let patch = json!([{"op": "replace", "path": "/spec/template/spec/containers/0/args/1", "value": "--copied"}]);
    let command = format!("patch deploy/web -n default --type=json -p '{patch}'");
    production.edit(&command, "copied", "production/")?;
    let message = production.run("git pull --quiet; git log -1 --format=%B")?;
    ensure!(message.contains("All of args is copied"), "{message}");
    Ok(())
}
