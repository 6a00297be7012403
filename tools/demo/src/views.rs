//! Demonstrates the extension API: a preview before a target's first write, a refusal, and the outcome of each edit.

use anyhow::{Result, ensure};
use e2e::cluster::Cluster;
use e2e::env::{OPERATOR_NAMESPACE, TEAM, TestEnv};
use serde_json::json;
use testkit::wait;

use super::interrupt::Interrupt;
use super::scenario::{apply, rule, tip};
use super::terminal::{command, heading, quote, say};

/// Shows a preview and a refusal. Neither makes a commit, and each removes what it created.
pub(super) fn show<C: Cluster>(env: &mut TestEnv<C>, interrupt: &Interrupt) -> Result<()> {
    let before = tip(env)?;
    preview(env, interrupt)?;
    refusal(env, interrupt)?;
    ensure!(tip(env)? == before, "a preview or a refusal made a commit");
    Ok(())
}

/// Lists the edits, once the last commit is among them.
pub(super) fn show_changes<C: Cluster>(env: &mut TestEnv<C>, interrupt: &Interrupt) -> Result<()> {
    heading("Did each edit reach Git?");
    let commit: String = tip(env)?.chars().take(7).collect();
    show_when(env, interrupt, "get gitchanges", &commit)?;

    let states = kubectl(env, "get gitchanges -o jsonpath={.items[*].status.state}")?;
    ensure!(
        states.split_whitespace().all(|state| state == "Pushed"),
        "every change should be pushed, and the states are: {states}"
    );
    Ok(())
}

fn preview<C: Cluster>(env: &mut TestEnv<C>, interrupt: &Interrupt) -> Result<()> {
    heading("A preview before the first write");
    say("A mirror, `import`, is created with `suspend: true` for an empty folder.");
    let target = json!({
        "gitBranchRef": {"name": "main"},
        "kubeProviderRef": {"name": "local", "namespace": OPERATOR_NAMESPACE},
        "path": "clusters/import",
        "suspend": true,
    });
    apply(env, "GitTarget", "import", &target)?;
    apply(
        env,
        "WatchRule",
        "import",
        &rule("import", "", "configmaps"),
    )?;
    let list = "get placementpreviews --field-selector=spec.gitTarget=import";
    show_when(env, interrupt, list, "Create")?;
    let get = "get placementpreview import.configmaps.team-a.web -o jsonpath={.status.diff}";
    show_when(env, interrupt, get, "+kind: ConfigMap")?;
    kubectl(env, "delete watchrule/import gittarget/import").map(drop)
}

fn refusal<C: Cluster>(env: &mut TestEnv<C>, interrupt: &Interrupt) -> Result<()> {
    heading("A refusal, and its explanation");
    say(
        "A rule now selects Secrets, but the GitTarget has no encryption. Nothing is written in plaintext.",
    );
    apply(env, "WatchRule", "secrets", &rule("demo", "", "secrets"))?;
    kubectl(
        env,
        "wait watchrule/secrets --for=condition=Ready --timeout=2m",
    )?;
    let create = "create secret generic api-key --from-literal=key=example";
    command("admin", &format!("kubectl {create} -n {TEAM}"));
    kubectl(env, create)?;
    show_when(env, interrupt, "get refusal", "api-key")?;
    let remedy = "get refusal -o jsonpath={.items[0].status.remedy}";
    show_when(env, interrupt, remedy, "encryption")?;
    kubectl(env, "delete secret/api-key")?;
    interrupt.until("the refusal to disappear", wait::GENEROUS, || {
        let listed = kubectl(env, "get refusal -o name").ok();
        Ok(listed.filter(|names| names.trim().is_empty()))
    })?;
    say("");
    say("The Secret is deleted again, and the refusal disappears by itself.");
    kubectl(env, "delete watchrule/secrets").map(drop)
}

fn kubectl<C: Cluster>(env: &TestEnv<C>, words: &str) -> Result<String> {
    let words: Vec<_> = words.split(' ').chain(["-n", TEAM]).collect();
    env.admin.run(&words)
}

/// Repeats a command until its output contains `wanted`, then prints both.
fn show_when<C: Cluster>(
    env: &mut TestEnv<C>,
    interrupt: &Interrupt,
    words: &str,
    wanted: &str,
) -> Result<()> {
    let what = format!("`kubectl {words}` to show {wanted}");
    let output = interrupt.until(&what, wait::GENEROUS, || {
        env.check_operator()?;
        let output = kubectl(env, words).ok();
        Ok(output.filter(|output| output.contains(wanted)))
    })?;
    command("admin", &format!("kubectl {words} -n {TEAM}"));
    quote(&output);
    Ok(())
}
