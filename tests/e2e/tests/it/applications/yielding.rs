//! A pipeline commits a field during the commit window of a fix of that field.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;

use super::company::{Company, TARGET};
use super::recorded::{self, recolor};

const ADA: Option<&str> = Some("ada");
const SAVE: &str = "kubectl reverser save -n shop";

/// Ada fixes the color of an application, and the script is committed afterwards. Returns how reports name that commit.
fn race(company: &Company, number: usize, script: &str) -> Result<String> {
    company.run_as("ada", &format!("kubectl {}", recolor(number, "fixed")))?;
    company.wait_to_read(ADA, &status(number), "waits for its push")?;
    company.push(script)?;
    Ok(format!("commit {:.7}", company.run("git rev-parse HEAD")?))
}

fn status(number: usize) -> String {
    format!("kubectl reverser status configmap/app-{number} -n shop")
}

fn release(number: usize) -> String {
    format!("sed -i s/blue/released/ apps/app-{number}/base/settings.yaml")
}

/// Does what Flux does once it has fetched the release.
fn deploy_release(company: &Company, number: usize) -> Result<()> {
    let patch = recolor(number, "released");
    company
        .run(&format!(
            "kubectl {patch} --field-manager=kustomize-controller"
        ))
        .map(drop)
}

/// Runs a command as Ada, once. It must be refused, and name the commit.
fn expect_refusal(company: &Company, command: &str, commit: &str) -> Result<()> {
    let printed = company.run_as("ada", &format!("{command} 2>&1 || echo exit $?"))?;
    let is_honest = printed.contains(commit) && !printed.contains("already has");
    ensure!(
        is_honest && printed.contains("exit 3"),
        "{command}, after {commit}: {printed}"
    );
    Ok(())
}

fn the_release_stays_until_she_repeats_her_fix(company: &Company) -> Result<()> {
    let commit = race(company, 1, &release(1))?;
    expect_refusal(company, SAVE, &commit)?;
    company.wait_to_read(ADA, &status(1), &commit)?;
    let warnings =
        "kubectl get events -n shop --field-selector type=Warning,involvedObject.name=app-1";
    company.wait_to_read(ADA, warnings, &commit)?;

    let repeat = "kubectl reverser repeat configmap/app-1 -n shop --yes";
    expect_refusal(company, repeat, &commit)?;
    company.assert_unwritten("fixed")?;

    deploy_release(company, 1)?;
    company.run_as("ada", &format!("{repeat}; {SAVE}"))?;
    company.wait_for_commit("fixed", "apps/app-1/production/")
}

fn a_commit_of_another_field_changes_nothing(company: &Company) -> Result<()> {
    race(
        company,
        2,
        "echo '  size: large' >> apps/app-2/base/settings.yaml",
    )?;
    company.run_as("ada", SAVE)?;
    let built =
        "git pull --quiet; kubectl kustomize apps/app-2/production | grep -c -e fixed -e large";
    company.wait_for(built, "2")
}

fn a_release_that_is_deployed_within_the_window_is_named(company: &Company) -> Result<()> {
    let commit = race(company, 3, &release(3))?;
    deploy_release(company, 3)?;
    company.wait_to_read(ADA, &status(3), "replaced")?;
    expect_refusal(company, SAVE, &commit)?;
    company.wait_to_read(ADA, &status(3), &commit).map(drop)
}

/// The release is in Git before her edits, and is not deployed.
fn only_the_edit_that_overwrites_a_release_gets_a_warning(company: &Company) -> Result<()> {
    company.push(&release(5))?;
    let commit = format!("that commit {:.7}", company.run("git rev-parse HEAD")?);
    // The operator has seen the release once it has pushed on top of it.
    company.run_as(
        "ada",
        &format!("kubectl {}; {SAVE} --own", recolor(2, "later")),
    )?;

    let [fix, other] = [recolor(5, "overruling"), recolor(2, "last")];
    company.run_as(
        "ada",
        &format!("kubectl {fix}; kubectl {other}; {SAVE} --own"),
    )?;
    let events =
        "kubectl get events -n shop --field-selector reason=CommitOverwritten,type=Warning";
    let printed = company.wait_to_read(ADA, events, &commit)?;
    ensure!(printed.contains("configmap/app-5"), "{printed}");
    ensure!(
        !printed.contains("app-2") && !printed.contains(".yaml"),
        "{printed}"
    );
    Ok(())
}

/// The color of `app-4` comes from a patch of its Kustomization.
fn patch_by_applier(company: &Company) -> Result<()> {
    let patch =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: app-4}, data: {color: patched}}";
    let patches = json!([{"patch": patch, "target": {"kind": "ConfigMap"}}]);
    company.push(&format!(
        "echo '  patches: {patches}' >> cluster/app-4.yaml"
    ))?;
    company
        .run(&format!(
            "kubectl patch kustomization app-4 -n flux-system --type=merge -p '{}'
        kubectl {} --field-manager=kustomize-controller",
            json!({"spec": {"patches": patches}}),
            recolor(4, "patched")
        ))
        .map(drop)
}

fn a_release_in_the_appliers_settings_is_named(company: &Company) -> Result<()> {
    let commit = race(company, 4, "sed -i s/patched/released/ cluster/app-4.yaml")?;
    expect_refusal(company, SAVE, &commit)?;
    company.wait_for("git pull --quiet; grep -c released cluster/app-4.yaml", "1")
}

#[test]
fn a_fix_yields_to_a_release_that_the_operator_had_not_seen() -> Result<()> {
    let mut company = Company::with_webhook()?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 6)?;
    patch_by_applier(&company)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    company.env.start_operator()?;

    let scenario = || {
        company.init("")?;
        // Only a save closes her window.
        let window = json!({"idleTimeout": "10m", "maxDuration": "10m"});
        company.run(&format!(
            "kubectl patch gittarget {TARGET} -n {OPERATOR_NAMESPACE} --type=merge -p '{}'
            kubectl wait gittarget {TARGET} -n {OPERATOR_NAMESPACE} --for=condition=Ready --timeout=2m",
            json!({"spec": {"commit": {"window": window}}})
        ))?;
        company.wait_for_reviews()?;

        the_release_stays_until_she_repeats_her_fix(&company)?;
        a_commit_of_another_field_changes_nothing(&company)?;
        a_release_that_is_deployed_within_the_window_is_named(&company)?;
        a_release_in_the_appliers_settings_is_named(&company)?;
        only_the_edit_that_overwrites_a_release_gets_a_warning(&company)
    };
    company.explain(scenario())
}
