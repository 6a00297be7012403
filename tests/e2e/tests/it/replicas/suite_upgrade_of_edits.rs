//! An upgrade from the last build that had one result for a whole edit, with committed, refused, lost and waiting edits.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;
use testkit::wait;

use super::replacement::Site;
use super::service::Service;
use crate::applications::company::{Company, TARGET};
use crate::applications::recorded::{self, recolor};
use crate::previous;

const ADA: Option<&str> = Some("ada");
const PASSWORD: &str = "q7Lm2-example-Vx9";
const ROWS: &str = "kubectl get gitchanges -n shop --no-headers -o custom-columns=:spec.object.name,:spec.fields,\
                    :spec.author,:status.state,:status.commit,:status.reason,:status.lost | tr -s ' ' | sort";

fn set_password(number: usize, value: &str) -> String {
    format!(
        r#"kubectl patch configmap app-{number} -n shop -p '{{"data":{{"password":{value}}}}}'"#
    )
}

#[test]
#[ignore = "suite upgrade-of-edits"]
fn an_upgrade_keeps_every_row_and_protection_and_publishes_the_journal() -> Result<()> {
    let mut company = Company::with_webhook_and(&json!({"rbac": {"keepLive": true}}))?;
    company.use_journal_secrets();
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 4)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    let service = Service::listen(company.env.api_port);
    let site = Site { company, service };
    let company = &site.company;
    let mut earlier = site.start_program(&previous::operator_before_the_ledger(), "earlier")?;
    company.init("")?;
    company.wait_for_reviews()?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

    company.edit(&recolor(0, "pushed"), "pushed", "apps/app-0/")?;
    for number in [1, 3] {
        company.run_as("ada", &set_password(number, &format!("{PASSWORD:?}")))?;
        let row = format!("app-{number} [.data.password] ada NotWritten");
        company.wait_to_read(ADA, ROWS, &row)?;
    }
    let revert = |number| {
        let set = set_password(number, r#""none""#);
        company.run(&format!("{set} --field-manager=kustomize-controller"))
    };
    revert(3)?;
    company.wait_to_read(ADA, ROWS, "PasswordWithheld true")?;
    site.edit_in_outage(2, "crimson")?;
    let before = company.wait_to_read(ADA, ROWS, "PushFailing")?;
    ensure!(before.lines().count() == 4, "{before}");

    let _next = site.start_pod("next")?;
    site.service.remove(earlier.port);
    ensure!(earlier.process.terminate(wait::GENEROUS)?.success());
    let after = company.wait_to_read(ADA, ROWS, &before)?;
    ensure!(after == before, "{before}became\n{after}");

    site.edit_survives(2, "crimson")?;
    company.wait_to_read(ADA, ROWS, "app-2 [.data.color] ada Pushed")?;
    // The new process follows the refused edit of the earlier one.
    revert(1)?;
    company.wait_to_read(
        ADA,
        &format!("{ROWS} | grep ^app-1"),
        "PasswordWithheld true",
    )?;
    let rows = company.run_as("ada", ROWS)?;
    ensure!(rows.lines().count() == 4, "{rows}");
    let views = company.run("kubectl get gitchanges -n shop -o yaml")?;
    ensure!(!views.contains(PASSWORD), "{views}");
    Ok(())
}
