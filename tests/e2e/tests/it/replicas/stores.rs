//! The Secrets of the records and of the protections fail or are damaged. Each gives a condition, and stops no commit.

use anyhow::Result;
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;

use super::replacement::Site;
use super::service::Service;
use crate::applications::company::{Company, TARGET};
use crate::applications::recorded::{self, recolor};

fn wait_for_reason(company: &Company, type_: &str, reason: &str) -> Result<()> {
    let script = format!(
        r#"kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath='{{.status.conditions[?(@.type=="{type_}")].reason}}'"#
    );
    company.wait_for(&script, reason)
}

fn patch_secret(company: &Company, name: &str, patch: &str) -> Result<()> {
    let script =
        format!("kubectl patch secret gitops-reverser-{name} -n {OPERATOR_NAMESPACE} -p '{patch}'");
    company.wait_to_read(None, &script, "patched").map(drop)
}

#[test]
fn a_failing_or_damaged_store_gives_a_condition_and_stops_no_commit() -> Result<()> {
    let mut company = Company::with_webhook_and(&json!({"rbac": {"keepLive": true}}))?;
    company.use_journal_secrets();
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 4)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    let service = Service::listen(company.env.api_port);
    let site = Site { company, service };
    let (company, first) = (&site.company, site.start_pod("first")?);
    company.init("")?;
    company.wait_for_reviews()?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    wait_for_reason(company, "KeepLiveReady", "Succeeded")?;
    company.edit(&recolor(1, "stored"), "stored", "apps/app-1/")?;

    patch_secret(company, "edit-records-2", r#"{"immutable":true}"#)?;
    company.edit(&recolor(2, "unsaved"), "unsaved", "apps/app-2/")?;
    wait_for_reason(company, "EditRecordsStored", "RecordsNotStored")?;
    company.run("kubectl delete secret gitops-reverser-edit-records-2 -n gitops-reverser")?;
    wait_for_reason(company, "EditRecordsStored", "")?;

    site.kill(first);
    for name in ["edit-records-2", "protections"] {
        patch_secret(company, name, r#"{"data":{"layer":"bm8gZ3ppcA=="}}"#)?;
    }
    let _second = site.start_pod("second")?;
    wait_for_reason(company, "EditRecordsStored", "RecordsNotRestored")?;
    wait_for_reason(company, "KeepLiveReady", "ProtectionsNotRestored")?;
    // The Secrets below the damaged one have it.
    company.wait_to_read(
        Some("ada"),
        "kubectl reverser status -n shop",
        "color=stored",
    )?;
    company.wait_for_reviews()?;
    company.edit(&recolor(3, "damaged"), "damaged", "apps/app-3/")?;
    wait_for_reason(company, "Ready", "Succeeded")
}
