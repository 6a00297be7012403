//! Edits of a release that Flux has rolled back.

use anyhow::{Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::json;
use testkit::appliers::Flux;

use super::company::{Company, TARGET};
use super::flux::{FETCH, bootstrap};

const FOLDER: &str = "apps/cache/staging/";
const FLAG: &str = "--retry-failed-release";
const STATUS_IN_ONE_LINE: &str = "kubectl reverser status -n data | tr -s ' \n' ' '";
/// No Pod becomes ready, so an upgrade that waits for one fails.
const RELEASE: &str = r#"sed -i 's/tag: "1.1"/tag: "1.2"/' apps/cache/staging/values.yaml
printf '  upgrade: {disableWait: false, timeout: 5s, remediation: {remediateLastFailure: true}}\n  rollback: {disableWait: true}\n' >> apps/cache/staging/values.yaml"#;

fn wait_for_rollback(company: &Company, revision: u32) -> Result<()> {
    let state =
        r#"{.status.history[0].version} {.status.conditions[?(@.type=="Remediated")].reason}"#;
    company.wait_for(
        &format!("kubectl get helmrelease cache -n data -o jsonpath='{state}'"),
        &format!("{revision} RollbackSucceeded"),
    )
}

/// Returns what `save` prints, with its exit code.
fn save(company: &Company, flags: &str) -> Result<String> {
    let script =
        format!("kubectl reverser save -n data {flags} 2>&1 && echo exit 0 || echo exit $?");
    company.run_as("ada", &script)
}

fn an_unrelated_edit_waits_until_a_save_asks_for_it(company: &Company) -> Result<()> {
    let warning = company.run_as(
        "ada",
        "kubectl set env deploy/cache -n data MAX_MEMORY=128mb 2>&1",
    )?;
    ensure!(
        warning.contains("rolled HelmRelease data/cache back"),
        "{warning}"
    );
    company.wait_to_read(
        Some("ada"),
        "kubectl reverser status -n data",
        "rolled HelmRelease data/cache back",
    )?;
    let said = save(company, "")?;
    ensure!(said.contains(FLAG) && said.contains("exit 3"), "{said}");

    company.edit(
        "set env deploy/worker -n shop REGION=elsewhere",
        "elsewhere",
        "apps/worker/staging/",
    )?;
    company.assert_unwritten("128mb")?;
    let said = company.wait_to_read(Some("ada"), STATUS_IN_ONE_LINE, "kept live until")?;
    ensure!(said.contains("set the old value again"), "{said}");

    let undo = "kubectl reverser undo deploy/cache -n data --yes 2>&1 || true";
    let said = company.run_as("ada", undo)?;
    ensure!(said.contains("waits for a failed release"), "{said}");

    let said = save(company, &format!("{FLAG} -m 'Try again with more memory'"))?;
    ensure!(said.contains("pushed"), "{said}");
    company.wait_for_commit("128mb", FOLDER)?;
    company
        .wait_to_read(
            None,
            "git pull --quiet; git log -S 128mb",
            "Try again with more memory",
        )
        .map(drop)
}

fn an_edit_that_is_rolled_back_is_said_to_be_in_git(company: &Company) -> Result<()> {
    let said = company.wait_to_read(Some("ada"), STATUS_IN_ONE_LINE, "not deployed, committed")?;
    ensure!(said.contains("git revert"), "{said}");
    let status = "kubectl reverser status -n data 2>&1 || echo exit $?";
    let said = company.run_as("ada", status)?;
    ensure!(said.contains("exit 3"), "{said}");

    let undo = "kubectl reverser undo deploy/cache -n data --yes 2>&1 || echo exit $?";
    let said = company.run_as("ada", undo)?;
    ensure!(
        said.contains("git revert") && said.contains("exit 3"),
        "{said}"
    );
    Ok(())
}

fn an_edit_of_every_failed_value_frees_the_others(company: &Company) -> Result<()> {
    company.run_as("ada", "kubectl scale deploy/cache -n data --replicas=7")?;
    let said = save(company, "--own")?;
    ensure!(said.contains(FLAG) && said.contains("exit 3"), "{said}");

    let container = json!({"name": "cache", "image": "example.com/cache:1.3", "env": [{"name": "MAX_MEMORY", "value": "96mb"}]});
    let patch = json!({"spec": {"template": {"spec": {"containers": [container]}}}});
    company.edit(
        &format!("patch deploy/cache -n data -p '{patch}'"),
        "96mb",
        FOLDER,
    )?;
    company.wait_for_commit("replicaCount: 7", FOLDER)
}

#[test]
#[ignore = "suite flux"]
fn no_edit_deploys_a_failed_release_again_unasked() -> Result<()> {
    let values = json!({"helmValues": {"enabled": true}, "rbac": {"keepLive": true}, "attribution": {"admission": {"keepLive": true}}});
    let mut company = Company::with_webhook_and(&values)?;
    let _flux = Flux::start(&company.env.control_plane)?;
    company.copy_example("flux")?;
    company
        .push("sed -i 's/^  interval: 1m/&\\n  secretRef: {name: git}/' clusters/*/sync.yaml")?;
    bootstrap(&mut company, "staging", 6)?;
    let scenario = || {
        company.run("kubectl create rolebinding ada -n data --clusterrole=edit --user=ada; kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
        company.init("")?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
        company.wait_for_reviews()?;
        company.push(RELEASE)?;
        company.run(FETCH)?;

        wait_for_rollback(&company, 3)?;
        an_unrelated_edit_waits_until_a_save_asks_for_it(&company)?;
        wait_for_rollback(&company, 5)?;
        an_edit_that_is_rolled_back_is_said_to_be_in_git(&company)?;
        an_edit_of_every_failed_value_frees_the_others(&company)
    };
    company.explain(scenario())
}
