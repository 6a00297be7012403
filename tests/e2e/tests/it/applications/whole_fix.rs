//! `undo`, `repeat` and `save` with a fix of several commands.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;

use super::company::{Company, TARGET};
use super::recorded::{self, recolor};

const ADA: Option<&str> = Some("ada");
const SAVE: &str = "save -n shop";

/// Has Ada run the plugin once, and returns what it prints.
fn plugin(company: &Company, arguments: &str, code: u8) -> Result<String> {
    let script = format!("kubectl reverser {arguments} 2>&1 && echo exit 0 || echo exit $?");
    let printed = company.run_as("ada", &script)?;
    ensure!(
        printed.ends_with(&format!("exit {code}\n")),
        "{arguments} should exit with {code}: {printed}"
    );
    Ok(printed)
}

fn set(company: &Company, number: usize, key: &str, value: &str) -> Result<()> {
    let patch = json!({"data": {key: value}});
    let script = format!("kubectl patch configmap app-{number} -n shop -p '{patch}'");
    company.run_as("ada", &script).map(drop)
}

fn expect_live(company: &Company, object: &str, data: &str) -> Result<()> {
    let script = format!("kubectl get configmap {object} -o jsonpath={{.data}}");
    company.wait_for(&script, data)
}

fn expect_in_git(company: &Company, number: usize, data: &str) -> Result<()> {
    let script = format!(
        "git pull --quiet; kubectl kustomize apps/app-{number}/production | kubectl label --local -f - a=b -o jsonpath={{.data}}"
    );
    company.wait_for(&script, data)
}

fn a_fix_of_two_commands_is_repeated_and_undone(company: &Company) -> Result<()> {
    set(company, 1, "color", "green")?;
    set(company, 1, "size", "large")?;
    set(company, 2, "color", "green")?;
    let saved = plugin(company, SAVE, 0)?;
    ensure!(
        saved.matches("(color)").count() == 2 && saved.contains("(size)"),
        "{saved}"
    );

    let repeat = "repeat configmap/app-1 -n shop --to-namespace live";
    let shown = plugin(company, &format!("{repeat} --last"), 4)?;
    ensure!(
        shown.contains("+ large") && !shown.contains("green"),
        "{shown}"
    );
    let shown = plugin(company, &format!("{repeat} --yes"), 0)?;
    for text in ["+ green", "+ large", "has edited configmap/app-2"] {
        ensure!(shown.contains(text), "{shown}");
    }
    expect_live(
        company,
        "app-1 -n live",
        r#"{"color":"green","size":"large"}"#,
    )?;

    plugin(company, "undo configmap/app-1 -n shop --yes", 0)?;
    plugin(company, SAVE, 0)?;
    expect_live(company, "app-1 -n shop", r#"{"color":"blue"}"#)?;
    expect_in_git(company, 1, r#"{"color":"blue"}"#)?;
    expect_live(company, "app-2 -n shop", r#"{"color":"green"}"#)
}

/// Flux puts the old value back while the fix is at `place`. The advice of `undo` then takes it out of Git.
fn a_reverted_fix_is_not_reported_as_undone(
    company: &Company,
    number: usize,
    place: &str,
) -> Result<()> {
    let object = format!("configmap/app-{number} -n shop");
    let revert = recolor(number, "blue");
    company.run(&format!(
        "kubectl {revert} --field-manager=kustomize-controller"
    ))?;
    company.wait_to_read(
        ADA,
        &format!("kubectl reverser status {object}"),
        "reverted",
    )?;

    let undo = format!("undo {object} --yes");
    let said = plugin(company, &undo, 3)?;
    ensure!(
        said.contains(place) && said.contains("run repeat, save and undo"),
        "{said}"
    );

    plugin(company, &format!("repeat {object} --yes"), 0)?;
    plugin(company, SAVE, 0)?;
    plugin(company, &undo, 0)?;
    plugin(company, SAVE, 0)?;
    expect_live(
        company,
        &format!("app-{number} -n shop"),
        r#"{"color":"blue"}"#,
    )?;
    expect_in_git(company, number, r#"{"color":"blue"}"#)
}

fn an_earlier_refusal_fails_only_a_save_of_all(company: &Company) -> Result<()> {
    set(company, 2, "DB_PASSWORD", "q7Lm2-example-Vx9")?;
    plugin(company, SAVE, 3)?;
    let said = plugin(company, "undo configmap/app-2 -n shop --yes", 3)?;
    ensure!(said.contains("looks like a credential"), "{said}");

    for (color, flag, code) in [("red", "", 0), ("pink", "--own", 0), ("teal", "--all", 3)] {
        set(company, 1, "color", color)?;
        let said = plugin(company, &format!("{SAVE} {flag}"), code)?;
        ensure!(
            said.contains("pushed") && said.contains("not committed"),
            "{said}"
        );
    }
    Ok(())
}

fn a_missing_operator_is_not_blamed_on_her_rights(company: &mut Company) -> Result<()> {
    let said = plugin(company, "status -n flux-system", 1)?;
    ensure!(said.contains("you may not read"), "{said}");

    company.env.kill_operator();
    company.run("kubectl delete apiservice v1alpha1.views.configbutler.ai")?;
    for namespace in ["shop", "flux-system"] {
        let status = format!("kubectl reverser status -n {namespace}");
        company.wait_to_read(ADA, &status, "no operator is installed")?;
    }
    Ok(())
}

#[test]
fn undo_and_repeat_take_a_whole_fix() -> Result<()> {
    let mut company = Company::with_webhook()?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 5)?;
    company.run(
        "kubectl create namespace live; kubectl create configmap app-1 -n live --from-literal=color=blue
        for namespace in shop live; do kubectl create rolebinding ada -n $namespace --clusterrole=edit --user=ada; done",
    )?;
    company.env.start_operator()?;

    let mut scenario = || {
        company.init("")?;
        // Only a save closes her window.
        let window = json!({"idleTimeout": "10m", "maxDuration": "10m"});
        company.run(&format!(
            "kubectl patch gittarget {TARGET} -n {OPERATOR_NAMESPACE} --type=merge -p '{}'
            kubectl wait gittarget {TARGET} -n {OPERATOR_NAMESPACE} --for=condition=Ready --timeout=2m",
            json!({"spec": {"commit": {"window": window}}})
        ))?;
        company.wait_for_reviews()?;

        a_fix_of_two_commands_is_repeated_and_undone(&company)?;
        set(&company, 3, "color", "fixed")?;
        plugin(&company, SAVE, 0)?;
        a_reverted_fix_is_not_reported_as_undone(&company, 3, "is committed")?;
        set(&company, 4, "color", "fixed")?;
        a_reverted_fix_is_not_reported_as_undone(&company, 4, "waits for its push")?;
        an_earlier_refusal_fails_only_a_save_of_all(&company)?;
        a_missing_operator_is_not_blamed_on_her_rights(&mut company)
    };
    let result = scenario();
    company.explain(result)
}
