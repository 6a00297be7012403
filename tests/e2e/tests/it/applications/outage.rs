//! A new Pod that starts while the Git host is down, and so has no commit.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;

use super::company::{Company, TARGET};
use super::recorded::{self, recolor};

const ADA: Option<&str> = Some("ada");

fn status_of(number: usize) -> String {
    format!("kubectl reverser status -n shop configmap/app-{number}")
}

/// Writes the value from Git as Flux does, and returns the one that is live afterwards.
fn color_after_a_run(company: &Company, number: usize) -> Result<String> {
    company.run(&format!(
        "kubectl {} --as=system:serviceaccount:flux-system:kustomize-controller --field-manager=kustomize-controller -o jsonpath={{.data.color}}",
        recolor(number, "blue")
    ))
}

/// The next process gets an empty data directory.
fn delete_pod(company: &mut Company) -> Result<()> {
    company.env.kill_operator();
    Ok(std::fs::remove_dir_all(company.env.data_folder())?)
}

fn wait_for_keep_live(company: &Company, reason: &str) -> Result<()> {
    company.wait_for(
        &format!(
            r#"kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath='{{.status.conditions[?(@.type=="KeepLiveReady")].reason}}'"#
        ),
        reason,
    )
}

fn edits_are_protected_by_the_last_known_coverage(company: &mut Company) -> Result<()> {
    company.env.git.stop();
    delete_pod(company)?;
    // Only a process with a commit can find out that this application has left.
    company.run(
        r#"kubectl patch gitrepository flux-system -n flux-system --dry-run=server -o json --type=merge -p '{"spec":{"ref":{"branch":"other"}}}' |
          sed 's/"name": "flux-system"/"name": "other"/; /"resourceVersion"/d' | kubectl create -f -
        kubectl patch kustomization app-2 -n flux-system --type=merge -p '{"spec":{"sourceRef":{"name":"other"}}}'"#,
    )?;
    company.env.start_operator()?;
    company.wait_for("kubectl get gittarget -A -o jsonpath='{..conditions[?(@.type==\"AppliersObserved\")].reason}'", "ApplierReadFailed")?;
    wait_for_keep_live(company, "Succeeded")?;
    company.wait_for_reviews()?;

    for (number, color) in [(1, "in-the-outage"), (2, "no-longer-covered")] {
        company.run_as("ada", &format!("kubectl {}", recolor(number, color)))?;
        company.wait_to_read(ADA, &status_of(number), "kept live")?;
        ensure!(color_after_a_run(company, number)? == color);
    }

    company.env.git.resume()?;
    company.wait_for_commit("in-the-outage", "apps/app-1/")?;
    company.wait_to_read(ADA, &status_of(2), "not committed")?;
    testkit::wait::until_ok("the end of a protection", testkit::wait::GENEROUS, || {
        ensure!(color_after_a_run(company, 2)? == "blue");
        Ok(())
    })?;
    company.assert_unwritten("no-longer-covered")
}

fn without_a_recorded_coverage_the_condition_is_false(company: &mut Company) -> Result<()> {
    company.env.git.stop();
    delete_pod(company)?;
    company.run(&format!(
        r#"kubectl patch gittarget {TARGET} -n {OPERATOR_NAMESPACE} --subresource=status --type=merge -p '{{"status":{{"sharing":{{"appliers":null}}}}}}'"#
    ))?;
    company.env.start_operator()?;
    wait_for_keep_live(company, "ApplierReadFailed")?;
    company.wait_to_read(None, "kubectl reverser status", "edits are not protected")?;

    company.env.git.resume()?;
    wait_for_keep_live(company, "Succeeded")
}

#[test]
fn a_pod_that_starts_in_a_git_outage_records_and_protects_edits() -> Result<()> {
    let mut company = Company::with_webhook_and(&json!({"rbac": {"keepLive": true}}))?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 3)?;
    company.run(
        "kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada
        kubectl create rolebinding flux -n shop --clusterrole=edit --serviceaccount=flux-system:kustomize-controller",
    )?;
    company.env.start_operator()?;

    let mut scenario = || {
        company.init("")?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
        company.edit(&recolor(0, "before"), "before", "apps/app-0/")?;
        edits_are_protected_by_the_last_known_coverage(&mut company)?;
        without_a_recorded_coverage_the_condition_is_false(&mut company)
    };
    let result = scenario();
    company.explain(result)
}
