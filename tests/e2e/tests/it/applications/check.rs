//! `check` before an installation, on a working one, and after each of the usual faults.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::{Value, json};

use super::company::Company;
use super::recorded;

const CHECK: &str = "kubectl reverser check";
const CRD: &str = "crd gitreceivers.configbutler.ai";

fn expect_failure(company: &Company, item: &str, cause: &str) -> Result<()> {
    let said = company.wait_to_read(None, CHECK, cause)?;
    let is_its_line =
        |line: &str| line.starts_with("FAILED") && line.contains(item) && line.contains(cause);
    ensure!(
        said.lines().any(is_its_line) && said.ends_with("exit 1\n"),
        "{said}"
    );
    Ok(())
}

fn before_an_installation(company: &Company) -> Result<()> {
    company.wait_to_read(
        None,
        CHECK,
        "The operator is not installed. 0 item(s) failed",
    )?;

    company.run(&format!(
        "kubectl annotate {CRD} controller-gen.kubebuilder.io/version=v1"
    ))?;
    expect_failure(company, "CRDs", "belongs to another operator")?;
    company
        .run(&format!(
            "kubectl annotate {CRD} controller-gen.kubebuilder.io/version-"
        ))
        .map(drop)
}

fn a_developer_learns_what_she_could_not_check(company: &Company) -> Result<()> {
    let report: Value = serde_json::from_str(&company.run_as("ada", &format!("{CHECK} -o json"))?)?;
    let result_of = |name: &str| {
        let mut items = report["items"].as_array().into_iter().flatten();
        items
            .find(|it| it["name"] == name)
            .map(|it| &it["result"])
            .and_then(Value::as_str)
    };

    let results = ["APIService", "CRDs", "journal", "access to Git"].map(result_of);
    ensure!(
        results == ["Passed", "NotChecked", "NotChecked", "NotChecked"].map(Some),
        "{report:#}"
    );
    Ok(())
}

fn each_fault_is_named(company: &mut Company) -> Result<()> {
    let token = json!({"stringData": {"password": "rejected"}});
    company.run(&format!(
        "kubectl patch secret {REPOSITORY}-git-token -n {OPERATOR_NAMESPACE} -p '{token}'"
    ))?;
    expect_failure(company, "access to Git", "--replace-token")?;

    let field =
        "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties/observedGeneration";
    company.run(&format!(
        "kubectl patch {CRD} --type=json -p '{}'",
        json!([{"op": "remove", "path": field}])
    ))?;
    expect_failure(company, "CRDs", "lacks v1alpha3.status.observedGeneration")?;

    // No Pod runs here, so the Deployment only says what the stopped process would be.
    company.env.kill_operator();
    let mut deployment = company
        .env
        .chart
        .object("Deployment", "gitops-reverser")?
        .clone();
    deployment["spec"]["replicas"] = 0.into();
    company.env.admin.apply_all(&[deployment])?;
    expect_failure(company, "operator", "is scaled to no replicas")?;
    expect_failure(company, "validating webhook", "it is unreachable")
}

#[test]
fn check_names_each_fault_and_needs_no_operator() -> Result<()> {
    let mut company = Company::with_webhook_and(&json!({"rbac": {"keepLive": true}}))?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 2)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;

    let mut scenario = || {
        before_an_installation(&company)?;

        company.env.start_operator()?;
        company.init("")?;
        // The version is that of a Deployment, which is not installed here.
        company.wait_to_read(
            None,
            CHECK,
            "\n0 item(s) failed, and 1 could not be checked",
        )?;
        a_developer_learns_what_she_could_not_check(&company)?;

        each_fault_is_named(&mut company)
    };
    let result = scenario();
    company.explain(result)
}
