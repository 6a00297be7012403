//! A person runs Helm on the release of a HelmRelease.

use std::os::unix::fs::symlink;

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::appliers::Flux;
use testkit::{Tool, Tools};

use super::company::Company;
use super::flux::{FETCH, bootstrap};

const ADA: Option<&str> = Some("ada");
const IMAGE: &str =
    "kubectl get deploy/cache -n data -o jsonpath={.spec.template.spec.containers[0].image}";
const ROWS: &str = "kubectl get gitchanges -n data -o 'jsonpath={range .items[*]}{.spec.object.kind} {.spec.author} {.status.reason};{end}'";

fn release(company: &Company, [old, new]: [&str; 2]) -> Result<()> {
    company.push(&format!(
        r#"sed -i 's/tag: "{old}"/tag: "{new}"/' apps/cache/staging/values.yaml"#
    ))?;
    company.run(FETCH)?;
    company.wait_for(IMAGE, &format!("example.com/cache:{new}"))?;
    company
        .run("kubectl wait helmrelease/cache -n data --for=condition=Ready --timeout=2m")
        .map(drop)
}

/// Rolls a release back as Ada, and expects one row, although Flux has upgraded the release before and afterwards.
fn expect_report_of_rollback(edits_values: bool, reason: &str, remedy: &str) -> Result<()> {
    let values = json!({"helmValues": {"enabled": edits_values}, "rbac": {"keepLive": true}, "attribution": {"admission": {"keepLive": true}}});
    let mut company = Company::with_webhook_and(&values)?;
    let _flux = Flux::start(&company.env.control_plane)?;
    for (tool, program) in Tools::ensure(&[Tool::Helm])?.iter() {
        symlink(program, company.terminal.home.path(tool.name()))?;
    }
    company.copy_example("flux")?;
    company
        .push("sed -i 's/^  interval: 1m/&\\n  secretRef: {name: git}/' clusters/*/sync.yaml")?;
    bootstrap(&mut company, "staging", 6)?;
    let scenario = || {
        company.run("kubectl create rolebinding ada -n data --clusterrole=edit --user=ada")?;
        company.init("")?;
        company.wait_for_reviews()?;
        release(&company, ["1.1", "1.2"])?;

        company.run_as("ada", "helm rollback cache -n data --force-conflicts")?;
        let row = format!("Deployment ada {reason};");
        company.wait_to_read(ADA, ROWS, &row)?;
        company.wait_to_read(
            ADA,
            "kubectl reverser status -n data | tr -s ' \n' ' '",
            remedy,
        )?;
        let warnings = "kubectl get events -n data --field-selector type=Warning,involvedObject.kind=Deployment";
        company.wait_to_read(ADA, warnings, "EditNotWritten")?;

        release(&company, ["1.2", "1.3"])?;
        // Rows keep the order of an object's writes, so this one comes after any for Flux's upgrade.
        company
            .run("kubectl annotate deploy/cache -n data last=write --field-manager=kubectl-edit")?;
        let all = "kubectl get gitchanges -n data -o 'jsonpath={.items[*].spec.fields}'";
        company.wait_to_read(ADA, all, "last")?;
        let rows = company.run(ROWS)?;
        ensure!(
            rows.contains(&row) && rows.matches(';').count() == 2,
            "{rows}"
        );
        Ok(())
    };
    company.explain(scenario())
}

#[test]
#[ignore = "suite flux"]
fn a_rollback_gets_a_row_where_edits_become_values() -> Result<()> {
    expect_report_of_rollback(true, "WrittenAsApplier", "make the change in Git")
}

#[test]
#[ignore = "suite flux"]
fn a_rollback_gets_a_row_where_charts_are_not_covered() -> Result<()> {
    expect_report_of_rollback(false, "AppliedElsewhere", "change it in its values")
}
