//! From a trial of one namespace to pull requests, with `init` alone.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use testkit::wait;

use super::company::{Company, TARGET};
use super::recorded::{self, recolor};

const RECIPIENT: &str = "age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa";

fn spec(company: &Company, path: &str) -> Result<String> {
    company.run(&format!(
        "kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.spec.{path}}}"
    ))
}

fn a_trial_needs_no_right_to_push(company: &Company) -> Result<()> {
    company.env.git.set_read_only(true);
    let refused = company.init("2>&1 || true")?;
    ensure!(
        refused.contains("--trial") && spec(company, "path").is_err(),
        "{refused}"
    );

    let said = company.init("--trial --only-namespace shop --cluster-name staging")?;
    ensure!(
        said.contains("Nothing is written during the trial"),
        "{said}"
    );
    company.wait_for_reviews()?;
    company.run_as("ada", &format!("kubectl {}", recolor(1, "on-trial")))?;
    let status = company.wait_to_read(
        None,
        "kubectl reverser status",
        "configmap/app-1  color=on-trial  ada",
    )?;
    ensure!(
        status.contains("apps/app-1/production/") && status.contains("on-trial"),
        "{status}"
    );

    let said = company.run("kubectl reverser init --apply --yes 2>&1 || true")?;
    ensure!(
        said.contains("cannot push") && company.our_commits()? == 0,
        "{said}"
    );

    company.env.git.set_read_only(false);
    let said = company.init("--replace-token")?;
    ensure!(
        said.contains("1 differ") && said.contains("committed from now on"),
        "{said}"
    );
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.edit(
        &recolor(2, "after-the-trial"),
        "after-the-trial",
        "apps/app-2/",
    )?;
    company.wait_for(
        "git pull --quiet; git log -1 --format=%ce",
        "noreply+staging@configbutler.ai",
    )
}

fn flags_change_only_what_they_name(company: &Company) -> Result<()> {
    let flags = format!("--age-recipient {RECIPIENT} --all-namespaces");
    let said = company.run(&format!(
        "kubectl reverser init --apply {flags} 2>&1 || echo exit $?"
    ))?;
    ensure!(
        said.contains(RECIPIENT)
            && said.ends_with("exit 4\n")
            && spec(company, "encryption")?.is_empty(),
        "{said}"
    );

    company.init(&flags)?;
    let settings = [
        "encryption.age.recipients.publicKeys[0]",
        "commit.window.idleTimeout",
        "appliers.watch",
        "suspend",
    ];
    let settings = settings.map(|path| spec(company, path).unwrap_or_default());
    ensure!(
        settings == [RECIPIENT, "1s", r#"{"versions":true}"#, "false"],
        "{settings:?}"
    );
    Ok(())
}

fn the_export_changes_nothing(company: &Company) -> Result<()> {
    let exported = company.run("kubectl reverser init --export 2> /dev/null | tee ../exported")?;
    ensure!(
        exported.contains("allowedGitTargets") && !exported.contains("suspend"),
        "{exported}"
    );
    company
        .run("kubectl apply --server-side --field-manager=kustomize-controller -f ../exported")?;
    company.edit(
        &recolor(2, "after-the-export"),
        "after-the-export",
        "apps/app-2/",
    )
}

/// The Git server has no API for pull requests, so this ends at the side branch.
fn a_refused_edit_moves_to_the_pull_request(company: &Company) -> Result<()> {
    let repository = &company.env.repository;
    repository.install_hook(
        "update",
        r#"test "$1" != refs/heads/main || { echo protected branch; exit 1; }"#,
    )?;
    company.run_as("ada", &format!("kubectl {}", recolor(0, "for-review")))?;
    company.wait_to_read(None, "kubectl get gitbranches -A -o wide", "PushRefused")?;
    company.run(&format!(
        "kubectl {} --field-manager=kustomize-controller",
        recolor(0, "blue")
    ))?;

    company.run("kubectl reverser init --apply --yes --pull-request --git-host=Gitea --timeout=1s 2>&1 || true")?;
    wait::until_ok("the commit on the side branch", wait::GENEROUS, || {
        let authors = repository.git(&[
            "log",
            "--format=%an",
            "-Sfor-review",
            &format!("reverser/{TARGET}-staging"),
        ])?;
        ensure!(authors.trim() == "ada", "{authors}");
        Ok(())
    })
}

#[test]
fn init_takes_a_trial_to_pull_requests() -> Result<()> {
    let mut company = Company::with_webhook()?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 3)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    company.env.start_operator()?;

    let result = a_trial_needs_no_right_to_push(&company)
        .and_then(|()| flags_change_only_what_they_name(&company))
        .and_then(|()| the_export_changes_nothing(&company))
        .and_then(|()| a_refused_edit_moves_to_the_pull_request(&company));
    company.explain(result)
}
