//! What a developer learns, who has the role `edit` in her namespace and nothing else.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};

use super::company::{Company, TARGET};
use super::recorded::{self, recolor};

const ADA: Option<&str> = Some("ada");
const PASSWORD: &str = "q7Lm2-example-Vx9";
const STATUS: &str = "kubectl reverser status -n shop";
const AS_FLUX: &str = "--field-manager=kustomize-controller";

fn events_of(object: &str) -> String {
    format!("kubectl describe {object} -n shop")
}

fn she_saves_and_sees_the_commit_deployed(company: &Company) -> Result<()> {
    let saved = company.run_as(
        "ada",
        &format!(
            "kubectl {}; kubectl reverser save -n shop -m 'Try green' 2>&1",
            recolor(1, "green")
        ),
    )?;
    ensure!(saved.contains("pushed"), "{saved}");
    company.wait_for_commit("green", "apps/app-1/")?;
    company.wait_to_read(
        ADA,
        &events_of("configmap/app-1"),
        "the edit is committed as",
    )?;
    company.wait_to_read(
        ADA,
        "kubectl reverser save -n shop --allow-empty -m Nothing",
        "but not make an empty commit",
    )?;

    company.run(
        r#"git pull --quiet; revision="main@sha1:$(git rev-parse HEAD)"
        kubectl patch kustomization app-1 -n flux-system --type=merge -p "{\"status\":{\"lastAppliedRevision\":\"$revision\",\"lastAttemptedRevision\":\"$revision\"}}""#,
    )?;
    let status = company.wait_to_read(ADA, STATUS, "deployed from")?;
    ensure!(
        status.contains("configmap/app-1  color=green  ada") && !status.contains("exit"),
        "{status}"
    );
    company.wait_for("kubectl get gitchanges -A -o name | wc -l", "1")
}

fn she_repeats_and_undoes_the_edit(company: &Company) -> Result<()> {
    let color = |namespace: &str| {
        format!("kubectl get configmap app-1 -n {namespace} -o jsonpath={{.data.color}}")
    };
    company.run("kubectl create namespace live; kubectl create configmap app-1 -n live --from-literal=color=blue")?;
    let repeat = "kubectl reverser repeat configmap app-1 -n shop --to-namespace live";
    company.wait_to_read(ADA, &format!("{repeat} --yes"), "is forbidden")?;
    company.run("kubectl create rolebinding ada -n live --clusterrole=edit --user=ada")?;
    company.wait_to_read(ADA, repeat, "- blue\n+ green\nnothing is changed")?;
    company.run_as("ada", &format!("{repeat} --yes"))?;
    company.wait_for(&color("live"), "green")?;

    let undo = "kubectl reverser -n shop undo configmap/app-1 --yes";
    company.wait_to_read(None, undo, "is known to be your last")?;
    company.run(&format!("{undo} --as ada"))?;
    company.wait_for(&color("shop"), "blue")?;
    company.wait_for(
        "git pull --quiet; git grep -l -e green -e 'GitOps Reverser' | wc -l",
        "0",
    )?;
    company
        .wait_to_read(ADA, STATUS, "undone, committed as")
        .map(drop)
}

fn a_credential_is_refused_and_not_kept(company: &Company) -> Result<()> {
    let patch = format!(
        r#"kubectl patch configmap app-2 -n shop -p '{{"data":{{"DB_PASSWORD":"{PASSWORD}"}}}}'"#
    );
    company.wait_to_read(
        ADA,
        &patch,
        "Warning: GitOps Reverser will not commit a value",
    )?;
    company.wait_to_read(ADA, &events_of("configmap/app-2"), "EditNotWritten")?;

    let status =
        company.wait_to_read(ADA, &format!("{STATUS} configmap/app-2 --diff"), "exit 3")?;
    ensure!(
        status.contains("put that into a Secret") && !status.contains(PASSWORD),
        "{status}"
    );
    let views = company.run("kubectl get gitchanges,refusals,events -A -o json; kubectl get gitchanges,refusals -n shop -o json")?;
    ensure!(!views.contains(PASSWORD) && !company.env.operator()?.log().contains(PASSWORD));
    Ok(())
}

fn a_reverted_edit_keeps_its_lines(company: &Company) -> Result<()> {
    // A value that the applier substitutes is not written.
    company.push("sed -i 's/color: blue/color: ${COLOR}/' apps/app-3/base/settings.yaml")?;
    company.run(&format!(r#"kubectl patch gittarget {TARGET} -n {OPERATOR_NAMESPACE} --type=merge -p '{{"spec":{{"substitutions":"Keep"}}}}'"#))?;
    company.run_as("ada", &format!("kubectl {}", recolor(3, "typed-by-hand")))?;
    company.wait_to_read(ADA, &format!("{STATUS} configmap/app-3"), "exit 3")?;

    company.run(&format!("kubectl {} {AS_FLUX}", recolor(3, "blue")))?;
    let status = company.wait_to_read(
        ADA,
        &format!("{STATUS} configmap/app-3 --diff"),
        "reverted, not committed",
    )?;
    ensure!(status.contains("+ typed-by-hand"), "{status}");
    company.wait_to_read(ADA, &events_of("configmap/app-3"), "EditLost")?;

    // The object agrees with Git again, so only the author of the lost edit gets a failure.
    let status = format!("{STATUS} configmap/app-3");
    company.wait_to_read(None, &format!("{{ {status} && echo fine; }}"), "\nfine")?;
    company.wait_to_read(ADA, &status, "exit 3").map(drop)
}

fn later_kinds_are_committed_or_reported(company: &Company) -> Result<()> {
    let document = "apiVersion: v1\nkind: LimitRange\nmetadata:\n  name: limits\n  namespace: shop\nspec:\n  limits:\n    - type: Pod\n      max:\n        cpu: 1m\n";
    company.push(&format!("echo '{document}' > apps/app-1/production/limits.yaml; sed -i 's|^  - ../base|&\\n  - limits.yaml|' apps/app-1/production/kustomization.yaml"))?;
    company.run(&format!(
        r#"labels='kustomize.toolkit.fluxcd.io/name=app-1 kustomize.toolkit.fluxcd.io/namespace=flux-system'
        kubectl label --local -f apps/app-1/production/limits.yaml -o yaml $labels | kubectl apply --server-side {AS_FLUX} -f -
        kubectl create secret generic token -n shop --from-literal=key=one --dry-run=client -o yaml | kubectl label --local -f - -o yaml $labels |
          kubectl apply --server-side {AS_FLUX} -f -
        kubectl patch kustomization app-1 -n flux-system --type=json -p '[
          {{"op":"add","path":"/status/inventory/entries/-","value":{{"id":"shop_limits__LimitRange","v":"v1"}}}},
          {{"op":"add","path":"/status/inventory/entries/-","value":{{"id":"shop_token__Secret","v":"v1"}}}}]'"#
    ))?;
    company.wait_for_row("app-1", r#""uncovered":[{"count":1,"reason":"Secrets"}]"#)?;
    company.wait_to_read(None, "kubectl reverser status", "--age-recipient")?;
    company.wait_for_reviews()?;

    company.run("kubectl annotate limitrange limits -n shop reviewed=last-week")?;
    company.wait_for(
        "git pull --quiet; git grep -l last-week",
        "apps/app-1/production/limits.yaml",
    )?;
    company.run_as(
        "ada",
        r#"kubectl patch secret token -n shop -p '{"stringData":{"key":"two"}}'"#,
    )?;
    company.wait_to_read(ADA, STATUS, "secret/token")?;
    company
        .wait_to_read(None, "kubectl reverser status", "secrets shop/token")
        .map(drop)
}

fn she_hears_of_an_outage(company: &Company) -> Result<()> {
    company.env.git.set_read_only(true);
    company.run_as("ada", &format!("kubectl {}", recolor(0, "delayed")))?;
    company.wait_to_read(
        ADA,
        &events_of("configmap/app-0"),
        "cannot push at the moment",
    )?;
    company.wait_to_read(ADA, &format!("{STATUS} configmap/app-0"), "exit 3")?;

    company.env.git.set_read_only(false);
    company.wait_for_commit("delayed", "apps/app-0/")
}

/// Does what the chart value `rbac.watchTypes.mode=selected` does.
fn forbid_watching_secrets(company: &Company) -> Result<()> {
    company.run(
        r#"types=$(kubectl api-resources --verbs=watch -o name | cut -d. -f1 | grep -vx secrets | sed 's/.*/"&"/' | paste -sd,)
        kubectl patch clusterrole gitops-reverser-watch --type=json -p "[{\"op\":\"replace\",\"path\":\"/rules/0/resources\",\"value\":[$types]}]""#,
    ).map(drop)
}

fn another_tenant_learns_nothing(company: &Company) -> Result<()> {
    company.add_user("tenant")?;
    company.run("kubectl create namespace other; kubectl create rolebinding tenant -n other --clusterrole=edit --user=tenant")?;
    let script = "{ kubectl reverser status -n other; kubectl reverser status -n shop; kubectl get gitchanges,refusals,events -n other -o yaml; }";
    let printed =
        company.wait_to_read(Some("tenant"), script, "No recent edits in namespace other")?;
    ensure!(
        !printed.contains("app-") && !printed.contains("author: ada"),
        "{printed}"
    );

    let hers = company.run_as(
        "ada",
        "kubectl get gitchanges,refusals,events -n shop -o yaml",
    )?;
    ensure!(
        !hers.contains("flux-system") && !hers.contains("apps/app-"),
        "{hers}"
    );
    Ok(())
}

#[test]
fn an_editor_is_told_what_became_of_each_edit() -> Result<()> {
    let mut company = Company::with_webhook()?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 4)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    company.env.start_operator()?;

    let mut scenario = || {
        company.init("")?;
        company.wait_for_reviews()?;
        she_saves_and_sees_the_commit_deployed(&company)?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
        she_repeats_and_undoes_the_edit(&company)?;
        a_credential_is_refused_and_not_kept(&company)?;
        a_reverted_edit_keeps_its_lines(&company)?;
        later_kinds_are_committed_or_reported(&company)?;
        she_hears_of_an_outage(&company)?;
        another_tenant_learns_nothing(&company)?;

        let commits = company.our_commits()?;
        forbid_watching_secrets(&company)?;
        company.restart()?;
        company.wait_to_read(
            None,
            "kubectl reverser status",
            "Not reported: edits of secrets",
        )?;
        company.wait_to_read(ADA, STATUS, "reverted, not committed")?;
        ensure!(company.our_commits()? == commits);
        Ok(())
    };
    let result = scenario();
    company.explain(result)
}
