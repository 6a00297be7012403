//! The staging cluster of the Flux example, whose repository also serves production.

use anyhow::{Result, ensure};
use e2e::env::{GIT_PASSWORD, GIT_USER, OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;
use testkit::appliers::Flux;
use testkit::wait;

use super::company::{Company, TARGET};

const READY: &str = r#"kubectl get kustomizations,helmreleases -A -o jsonpath='{.items[*].status.conditions[?(@.type=="Ready")].status}'"#;
pub(super) const FETCH: &str = "kubectl annotate --overwrite gitrepository flux-system -n flux-system reconcile.fluxcd.io/requestedAt=$(date +%s%N)";
/// What production deploys, apart from its own directory.
const PRODUCTION: &str = "git pull --quiet; for path in apps/*/production infrastructure; do kubectl kustomize $path; done";

/// A third application in `shop`, as plain files below the path of another. That one gets a component.
const MAIL: &str = "mkdir -p apps/worker/staging/mail
kubectl create configmap mail -n shop --from-literal=sender=shop --dry-run=client -o yaml > apps/worker/staging/mail/settings.yaml
sed -n '/name: worker/,/name: infrastructure/p' clusters/staging/apps.yaml | sed 's|apps/worker/staging|&/mail|; s/name: worker/name: mail/' > body
printf 'apiVersion: kustomize.toolkit.fluxcd.io/v1\\nkind: Kustomization\\nmetadata:\\n' | cat - body > clusters/staging/mail.yaml
rm body; sed -i 's|path: ./apps/worker/staging|&\\n  components: [../../../components/metrics]|' clusters/staging/apps.yaml";

fn deploy() -> Result<(Company, Flux)> {
    let mut company = Company::start(&json!({"helmValues": {"enabled": true}}))?;
    let flux = Flux::start(&company.env.control_plane)?;
    company.copy_example("flux")?;
    company.push(&format!(
        "{MAIL}
        sed -i 's/^  interval: 1m/&\\n  secretRef: {{name: git}}/' clusters/*/sync.yaml
        mkdir drafts; cp apps/web/base/service.yaml drafts/; cp drafts/service.yaml drafts/copy.yaml; echo 'kind: [' > drafts/broken.yaml"
    ))?;
    bootstrap(&mut company, "staging", 7)?;
    Ok((company, flux))
}

pub(super) fn bootstrap(company: &mut Company, cluster: &str, appliers: usize) -> Result<()> {
    company.run(&format!(
        "kubectl create secret generic git -n flux-system --from-literal=username={GIT_USER} --from-literal=password={GIT_PASSWORD}
        kubectl apply -f clusters/{cluster}/sync.yaml"
    ))?;
    company.wait_for(READY, &vec!["True"; appliers].join(" "))?;
    company.env.start_operator()
}

fn two_clusters_write_one_branch(staging: &Company) -> Result<()> {
    let mut production = Company::start(&json!({}))?;
    let _flux = Flux::start(&production.env.control_plane)?;
    let url = staging.env.git.url(REPOSITORY);
    production.run(&format!(
        "cd ..; rm -rf repository; git clone --quiet {url} repository"
    ))?;
    bootstrap(&mut production, "production", 6)?;
    production.init("")?;

    production.run_as("ada", "kubectl set env deploy/worker -n shop REGION=only-production; kubectl set env deploy/cache -n data LEVEL=debug")?;
    staging.edit(
        "set env deploy/worker -n shop REGION=only-staging",
        "only-staging",
        "apps/worker/staging/",
    )?;
    production.explain(staging.wait_for_commit("only-production", "apps/worker/production/"))?;
    // That operator lacks Helm.
    production.explain(production.wait_for(
        "kubectl reverser status | grep -c 'Not written: Deployment data/cache'",
        "1",
    ))
}

fn each_edit_reaches_its_own_folder(company: &Company) -> Result<()> {
    let production = company.run(PRODUCTION)?;
    company.edit(
        "set env deploy/web -n shop LOG_LEVEL=of-web",
        "of-web",
        "apps/web/staging/",
    )?;
    company.edit(
        "set image deploy/worker -n shop worker=example.com/worker:7.7",
        "7.7",
        "apps/worker/staging/",
    )?;
    company.edit(
        r#"patch configmap mail -n shop -p '{"data":{"sender":"of-mail"}}'"#,
        "of-mail",
        "apps/worker/staging/mail/",
    )?;
    company.edit(
        "scale deploy/cache -n data --replicas=17",
        ": 17",
        "apps/cache/staging/",
    )?;
    company.edit(
        r#"patch configmap cluster-settings -n flux-system -p '{"data":{"TIER":"of-root"}}'"#,
        "of-root",
        "clusters/staging/",
    )?;
    company.edit(
        "create poddisruptionbudget budget -n shop --selector=app=worker --min-available=23",
        "minAvailable: 23",
        "apps/worker/staging/",
    )?;
    company.wait_for(&format!("kubectl get gitchanges -n {OPERATOR_NAMESPACE} -o jsonpath='{{.items[?(@.spec.object)].status.state}}'"), &["Pushed"; 6].join(" "))?;

    // Production deploys the same file, so the edit becomes an override in staging's Kustomization.
    company.run("kubectl label limitrange defaults -n shop only=in-staging --as=ada --as-group=system:masters")?;
    company.wait_for_commit("in-staging", "clusters/staging/")?;
    company.run("kubectl create configmap stray -n shop --from-literal=belongs=nowhere")?;
    company.wait_for_row("infrastructure", "the root clusters/production")?;
    company.wait_for(&format!("kubectl get refusals -n {OPERATOR_NAMESPACE} -o jsonpath='{{.items[*].spec.object.name}}'"), "stray")?;
    ensure!(company.condition("Ready")? == "True" && company.run(PRODUCTION)? == production);

    company.run("kubectl delete configmap stray -n shop")?;
    company.wait_for(
        &format!("kubectl get refusals -n {OPERATOR_NAMESPACE} -o name"),
        "",
    )
}

fn a_broken_application_delays_only_its_own_edits(company: &mut Company) -> Result<()> {
    company.run(FETCH)?;
    company.wait_for(r"kubectl get pdb budget -n shop -o jsonpath='{.metadata.labels.kustomize\.toolkit\.fluxcd\.io/name}'", "worker")?;
    company.push("echo '  - missing.yaml' > more; sed -i '/^resources:/r more' apps/worker/staging/kustomization.yaml; rm more")?;
    // The failed apply of that commit explains no deletion.
    company.run(FETCH)?;
    company.wait_for(r#"kubectl get kustomization worker -n flux-system -o jsonpath='{.status.conditions[?(@.type=="Ready")].reason}'"#, "BuildFailed")?;
    company.run_as("ada", "kubectl delete poddisruptionbudget budget -n shop")?;
    company.run_as(
        "ada",
        "kubectl set env deploy/worker -n shop LOG_LEVEL=has-waited",
    )?;
    company.edit(
        "set env deploy/web -n shop LOG_LEVEL=goes-on",
        "goes-on",
        "apps/web/staging/",
    )?;
    company.wait_for_row("worker", "BuildFailed")?;
    company.restart()?;
    company.wait_for_row("worker", "BuildFailed")?;
    company.run_as(
        "ada",
        "kubectl set env deploy/worker -n shop SECOND=also-waited",
    )?;
    company.run_as(
        "ada",
        "kubectl create poddisruptionbudget brief -n shop --selector=app=worker --min-available=31",
    )?;
    company.wait_for(
        "kubectl reverser status | grep -q shop/brief && echo waits",
        "waits",
    )?;
    company.run_as("ada", "kubectl delete poddisruptionbudget brief -n shop")?;
    company.edit(
        "set env deploy/web -n shop LOG_LEVEL=still-goes-on",
        "still-goes-on",
        "apps/web/staging/",
    )?;

    company.push("sed -i /missing.yaml/d apps/worker/staging/kustomization.yaml")?;
    company.run(FETCH)?;
    company.wait_for_commit("has-waited", "apps/worker/staging/")?;
    company.wait_for_commit("also-waited", "apps/worker/staging/")?;
    company.wait_for(
        "git pull --quiet; git log --format=%an -S'minAvailable: 23' | xargs",
        "ada ada",
    )?;
    company.wait_for(
        "git pull --quiet; git log --format=%an -S'minAvailable: 31' | xargs",
        "ada ada",
    )
}

fn an_edit_waits_while_its_application_moves(company: &Company) -> Result<()> {
    let suspend = |is_suspended: bool| {
        company.run(&format!(r#"kubectl patch kustomization flux-system -n flux-system --type=merge -p '{{"spec":{{"suspend":{is_suspended}}}}}'"#))
    };
    suspend(true)?;
    company.push(
        "git mv apps/worker/staging/mail post; sed -i 's|path: .*|path: ./post|' clusters/staging/mail.yaml
        sed -i /components:/d clusters/staging/apps.yaml",
    )?;
    company.run_as(
        "ada",
        r#"kubectl patch configmap mail -n shop -p '{"data":{"sender":"while-moving"}}'"#,
    )?;
    company.wait_for_row("mail", "BuildFailed")?;
    // A new applier has the coverage decided again, while the document of worker is ahead of it.
    company.run("sed 's/name: mail/name: draft/; s/interval: .*/&\\n  suspend: true/' clusters/staging/mail.yaml | kubectl create -f -")?;
    company.wait_for_row("draft", "descends from none")?;
    company.edit(
        "set env deploy/worker -n shop LOG_LEVEL=before-the-apply",
        "before-the-apply",
        "apps/worker/staging/",
    )?;
    company.run("kubectl delete kustomization draft -n flux-system")?;

    company.run(FETCH)?;
    suspend(false)?;
    company.wait_for_commit("while-moving", "post/")?;

    company.wait_for("kubectl reverser status > /dev/null; echo fine", "fine")
}

fn a_second_target_for_several_applications_takes_its_folder(company: &Company) -> Result<()> {
    company.init("apps --root flux-system/flux-system")?;
    company.wait_for_row("worker", r#""target":"gitops-reverser/apps""#)?;
    company.wait_for(
        "kubectl reverser status --all | grep -c flux-system/worker",
        "1",
    )
}

fn a_tenant_changes_no_other_file(company: &Company) -> Result<()> {
    let applier = |name: &str, kind: &str, path: &str| {
        let source = json!({"kind": kind, "name": "flux-system", "namespace": "flux-system"});
        let spec = json!({"interval": "1h", "prune": true, "path": path, "targetNamespace": "tenant", "sourceRef": source});
        let labels = json!({"kustomize.toolkit.fluxcd.io/name": "flux-system", "kustomize.toolkit.fluxcd.io/namespace": "flux-system"});
        json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": name, "namespace": "tenant", "labels": labels}, "spec": spec})
    };
    company.run("kubectl create namespace tenant; kubectl create rolebinding tenant -n tenant --clusterrole=edit --user=tenant")?;
    company.env.admin.apply_all(&[
        applier("copy", "GitRepository", "./apps/worker/base"),
        applier("bundle", "OCIRepository", "./"),
    ])?;
    company.wait_for(
        "kubectl get deploy -n tenant -o name",
        "deployment.apps/worker",
    )?;

    company.run_as(
        "tenant",
        "kubectl set env deploy/worker -n tenant LOG_LEVEL=of-the-tenant
        kubectl create configmap mail -n tenant --from-literal=sender=of-the-tenant
        kubectl label configmap mail -n tenant kustomize.toolkit.fluxcd.io/name=mail kustomize.toolkit.fluxcd.io/namespace=flux-system
        kubectl patch configmap mail -n tenant -p '{\"data\":{\"sender\":\"of-the-tenant-too\"}}'",
    )?;
    company.wait_for_row("copy", "descends from none")?;
    company.wait_for_row("bundle", "not a Git repository")?;
    company.edit(
        "set env deploy/web -n shop LOG_LEVEL=after-the-tenant",
        "after-the-tenant",
        "apps/web/staging/",
    )?;
    company.assert_unwritten("of-the-tenant")?;
    ensure!(company.condition("InSync")? != "False");
    Ok(())
}

fn a_team_keeps_its_folder(company: &Company) -> Result<()> {
    let said = company.init("apps/web/staging")?;
    ensure!(
        said.contains("grants access") && said.contains("The existing Secret"),
        "{said}"
    );
    company.shorten_window("shop", "apps-web-staging")?;
    company.wait_for_row("web", "shop/apps-web-staging")?;

    let before = company.our_commits()?;
    company.edit(
        "set env deploy/web -n shop LOG_LEVEL=of-the-team",
        "of-the-team",
        "apps/web/staging/",
    )?;
    company.edit(
        "create poddisruptionbudget second -n shop --selector=app=worker --min-available=29",
        "minAvailable: 29",
        "apps/worker/staging/",
    )?;
    ensure!(company.our_commits()? == before + 2 && company.condition("InSync")? != "False");

    // The team's target is the older one now.
    company.run(&format!(
        "kubectl delete gittarget,watchrule {TARGET} -n {OPERATOR_NAMESPACE}"
    ))?;
    let said = company.init("")?;
    ensure!(
        said.contains("GitTarget shop/apps-web-staging writes apps/web/staging"),
        "{said}"
    );
    company.edit(
        "set env deploy/web -n shop LOG_LEVEL=still-the-teams",
        "still-the-teams",
        "apps/web/staging/",
    )?;
    ensure!(company.our_commits()? == before + 3);
    Ok(())
}

#[test]
#[ignore = "suite flux"]
fn one_command_covers_staging_and_leaves_production_alone() -> Result<()> {
    let (mut company, _flux) = deploy()?;
    let mut scenario = || {
        let said = company.init("--prune")?;
        ensure!(
            said.contains("Kustomization flux-system/mail (apps/worker/staging/mail)")
                && said.contains("Partly covered:\n  Kustomization flux-system/infrastructure (infrastructure): 1 of 3 objects\nWhy:"),
            "{said}"
        );
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
        company.wait_for("kubectl reverser status > /dev/null; echo fine", "fine")?;
        ensure!(company.our_commits()? == 0);

        each_edit_reaches_its_own_folder(&company)?;
        two_clusters_write_one_branch(&company)?;
        a_broken_application_delays_only_its_own_edits(&mut company)?;
        an_edit_waits_while_its_application_moves(&company)?;
        a_tenant_changes_no_other_file(&company)?;
        a_team_keeps_its_folder(&company)?;
        a_second_target_for_several_applications_takes_its_folder(&company)
    };
    let result = scenario();
    company.explain(result)
}

/// Waits until Flux has applied the tip to the application `worker`.
fn apply_worker(company: &Company) -> Result<()> {
    let tip = company.run("git pull --quiet; git rev-parse HEAD")?;
    company.run(FETCH)?;
    company.wait_for(
        "kubectl get kustomization worker -n flux-system -o jsonpath={.status.lastAppliedRevision}",
        &format!("main@sha1:{}", tip.trim()),
    )
}

fn wait_for_refusals(company: &Company, reason: &str, names: &str) -> Result<()> {
    let path = format!(r#"{{.items[?(@.status.reason=="{reason}")].spec.object.name}}"#);
    company.wait_for(
        &format!("kubectl get refusals -n {OPERATOR_NAMESPACE} -o jsonpath='{path}'"),
        names,
    )
}

fn an_apply_leaves_a_value_from_a_pause_unwritten(company: &mut Company) -> Result<()> {
    // Flux would revert what kubectl's own field managers add.
    company.run_as(
        "ada",
        "kubectl reverser pause deploy/worker -n shop
        kubectl set env deploy/worker -n shop TRACE=from-the-pause --field-manager=k9s
        kubectl reverser resume deploy/worker -n shop",
    )?;
    company.edit(
        "set env deploy/worker -n shop NEXT=for-good",
        "for-good",
        "apps/worker/staging/",
    )?;

    apply_worker(company)?;
    company.wait_for(
        "kubectl get deploy/worker -n shop -o jsonpath={..env[2].name}",
        "NEXT",
    )?;
    company.edit(
        "scale deploy/worker -n shop --replicas=41",
        ": 41",
        "apps/worker/staging/",
    )?;
    company.restart()?;
    wait_for_refusals(company, "Paused", "worker")
}

fn reports_outlast_a_build_that_only_flux_reads(company: &mut Company) -> Result<()> {
    company.edit(
        "create poddisruptionbudget budget -n shop --selector=app=worker --min-available=23",
        "minAvailable: 23",
        "apps/worker/staging/",
    )?;
    company
        .push("echo 'buildMetadata: [managedByLabel]' >> apps/worker/staging/kustomization.yaml")?;
    apply_worker(company)?;
    company.wait_for_row("worker", "its edits wait")?;
    company.restart()?;
    company.wait_for_row("worker", "its edits wait")?;
    ensure!(
        !company.row("worker")?.to_string().contains("Leftover"),
        "the build hides the document, and has not removed it"
    );

    company.edit(
        "set env deploy/web -n shop LOG_LEVEL=is-watched",
        "is-watched",
        "apps/web/staging/",
    )?;
    company.run("kubectl delete pdb budget -n shop --as=system:serviceaccount:tools:cleaner --as-group=system:masters")?;
    company.push("touch unrelated")?;
    company.edit(
        "set env deploy/web -n shop LOG_LEVEL=is-scanned",
        "is-scanned",
        "apps/web/staging/",
    )?;
    company.wait_for(
        "kubectl reverser status | grep -q shop/budget && echo reported",
        "reported",
    )?;

    company.push("sed -i /buildMetadata/d apps/worker/staging/kustomization.yaml")?;
    apply_worker(company)?;
    wait_for_refusals(company, "Paused", "worker")
}

#[test]
#[ignore = "suite flux"]
fn what_is_not_written_stays_reported_across_applies() -> Result<()> {
    let (mut company, _flux) = deploy()?;
    let mut scenario = || {
        company.init("--prune")?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

        an_apply_leaves_a_value_from_a_pause_unwritten(&mut company)?;
        reports_outlast_a_build_that_only_flux_reads(&mut company)?;
        company.assert_unwritten("from-the-pause")
    };
    let result = scenario();
    company.explain(result)
}

/// It does not look like a credential, which would be masked for that alone.
const SECRET: &str = "kettle91orchard";

/// Lets Flux fill it into `PUBLIC_URL`, and returns that value.
fn substitute_a_secret(company: &Company) -> Result<String> {
    company.run(&format!(
        "kubectl create secret generic backend -n flux-system --from-literal=DSN={SECRET}"
    ))?;
    company.push(
            r"sed -i '0,/substituteFrom:/s//&\n      - {kind: Secret, name: backend}/' clusters/staging/apps.yaml
            sed -i 's|https://shop.${DOMAIN}|x-${DSN}|' apps/web/base/deployment.yaml",
        )?;
    company.run(FETCH)?;
    let original = format!("x-{SECRET}");
    company.wait_for(
        "kubectl get deploy/web -n shop -o jsonpath={..env[1].value}",
        &original,
    )?;
    Ok(original)
}

#[test]
#[ignore = "suite flux"]
fn a_corrected_secret_shows_nowhere_and_each_refused_field_keeps_its_reason() -> Result<()> {
    let (company, _flux) = deploy()?;
    let scenario = || {
        substitute_a_secret(&company)?;
        company.init("")?;
        company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
        let edit_and_save = |commands: &[&str]| {
            for command in commands {
                company.run_as("ada", &format!("kubectl {command} -n shop"))?;
            }
            company.run_as("ada", "kubectl reverser save -n shop 2>&1 || true")
        };

        edit_and_save(&["set env deploy/web ZONE=east"])?;
        company.wait_for_commit("east", "apps/web/")?;
        let paste = format!("set env deploy/web ZONE={SECRET}");
        edit_and_save(&[&paste, "set env deploy/web ZONE=west"])?;
        company.wait_for_commit("west", "apps/web/")?;
        let records =
            company.wait_to_read(None, "kubectl get gitchanges -A -o yaml", "Intermediate")?;
        ensure!(!records.contains(SECRET), "{records}");

        edit_and_save(&["reverser undo deploy/web --yes"])?;
        let zone =
            r#"kubectl get deploy/web -n shop -o 'jsonpath={..env[?(@.name=="ZONE")].value}'"#;
        company.wait_for(zone, "east")?;

        edit_and_save(&[
            "scale deploy/web --replicas=5",
            "set env deploy/web PUBLIC_URL=x-other",
        ])?;
        wait_for_refusals(&company, "SuppliedByApplier", "web")?;
        wait_for_refusals(&company, "Autoscaled", "web")?;

        // As the refusal advises.
        edit_and_save(&[r#"patch hpa/web -p '{"spec":{"minReplicas":5}}'"#])?;
        wait_for_refusals(&company, "Autoscaled", "")
    };
    company.explain(scenario())
}

#[test]
#[ignore = "suite flux"]
fn putting_a_substituted_secret_back_ends_its_refusal_and_shows_it_nowhere() -> Result<()> {
    let (company, _flux) = deploy()?;
    let set_url = |change: &str, states: &str| {
        company.run_as(
            "ada",
            &format!("kubectl set env deploy/web -n shop PUBLIC_URL{change}"),
        )?;
        let path = "{.items[?(@.spec.object)].status.state}";
        company.wait_for(
            &format!(
                "kubectl get gitchanges -n shop -o jsonpath='{path}' | xargs -n1 | uniq -c | xargs"
            ),
            states,
        )
    };
    let scenario = || {
        let original = substitute_a_secret(&company)?;
        company.init("")?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

        set_url("=x-other", "1 NotWritten")?;
        wait_for_refusals(&company, "SuppliedByApplier", "web")?;
        set_url(&format!("={original}"), "1 NotWritten 1 Unchanged")?;
        wait_for_refusals(&company, "SuppliedByApplier", "")?;

        // What the removal replaces is an editor's value, so the return to it undoes nothing.
        set_url("=x-other", "1 NotWritten 1 Unchanged 1 NotWritten")?;
        set_url("-", "1 NotWritten 1 Unchanged 2 NotWritten")?;
        set_url("=x-other", "1 NotWritten 1 Unchanged 3 NotWritten")?;
        wait_for_refusals(&company, "SuppliedByApplier", "web")?;

        // No plan sees an edit during a pause.
        company.run_as("ada", "kubectl reverser pause deploy/web -n shop")?;
        set_url(
            &format!("={original}"),
            "1 NotWritten 1 Unchanged 4 NotWritten",
        )?;

        let records = company.run("kubectl get gitchanges -A -o yaml")?;
        ensure!(!records.contains(SECRET), "{records}");
        ensure!(company.our_commits()? == 0);
        Ok(())
    };
    company.explain(scenario())
}

#[test]
#[ignore = "suite flux"]
fn a_substituted_value_is_put_back_across_restarts_and_its_loss_names_the_variable() -> Result<()> {
    let (mut company, _flux) = deploy()?;
    let played = (|| {
        let original = substitute_a_secret(&company)?;
        company.init("")?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
        let in_sync = format!(
            r#"kubectl get gittarget/{TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath='{{.status.conditions[?(@.type=="InSync")].status}}'"#
        );
        let set_url =
            |value: &str| format!("kubectl set env deploy/web -n shop PUBLIC_URL={value}");
        let restart = |company: &mut Company| {
            company.env.stop_operator()?;
            company.env.start_operator()?;
            wait::until_ok("the snapshots", wait::GENEROUS, || {
                company.env.check_synced(OPERATOR_NAMESPACE, TARGET)
            })
        };

        company.run_as("ada", &set_url("x-other"))?;
        wait_for_refusals(&company, "SuppliedByApplier", "web")?;
        restart(&mut company)?;
        company.run_as("ada", &set_url(&original))?;
        wait_for_refusals(&company, "SuppliedByApplier", "")?;

        restart(&mut company)?;
        // This commit comes after the first snapshots and their comparison.
        company.edit("set env deploy/worker -n shop ZONE=east", "east", "apps/")?;
        company.run(FETCH)?;
        company.wait_for(&in_sync, "True")?;
        wait_for_refusals(&company, "SuppliedByApplier", "")?;

        company.run_as("ada", &set_url("x-lost"))?;
        wait_for_refusals(&company, "SuppliedByApplier", "web")?;
        company.run("kubectl annotate --overwrite kustomizations -A --all reconcile.fluxcd.io/requestedAt=again")?;
        let lost = "kubectl get events -n shop --field-selector=reason=EditLost";
        company.wait_to_read(None, lost, "${DSN}").map(drop)
    })();
    company.explain(played)
}

#[test]
#[ignore = "suite flux"]
fn refused_fields_keep_their_reasons_over_a_commit_and_end_when_they_are_put_back() -> Result<()> {
    let (company, _flux) = deploy()?;
    let scenario = || {
        let original = substitute_a_secret(&company)?;
        company.init("")?;
        // Flux would revert the edits when it fetches the colleague's commit.
        company.run(r#"kubectl patch gitrepository flux-system -n flux-system --type=merge -p '{"spec":{"interval":"1h"}}'"#)?;
        let edit_and_save = |command: &str| {
            let script =
                format!("kubectl {command} -n shop; kubectl reverser save -n shop || echo exit $?");
            company.run(&script)
        };

        // As the autoscaler does.
        company.run("kubectl scale deploy/web -n shop --replicas=2 --as=system:serviceaccount:kube-system:horizontal-pod-autoscaler --as-group=system:masters")?;
        edit_and_save("scale deploy/web --replicas=5")?;
        edit_and_save("set env deploy/web PUBLIC_URL=x-other")?;
        edit_and_save("set env deploy/web API_TOKEN=q7Lm2-example-Vx9")?;
        company.push("echo notes > NOTES.md")?;
        // Its commit follows that one, and the snapshot that tries the refused edits again.
        edit_and_save("set env deploy/worker ZONE=east")?;
        edit_and_save("set env deploy/worker ZONE=west")?;
        for reason in ["Autoscaled", "SuppliedByApplier", "PasswordWithheld"] {
            wait_for_refusals(&company, reason, "web")?;
        }

        edit_and_save("set env deploy/web API_TOKEN-")?;
        for undo in [
            "scale deploy/web --replicas=2",
            &format!("set env deploy/web PUBLIC_URL={original}"),
        ] {
            let printed = edit_and_save(undo)?;
            ensure!(!printed.contains("exit"), "{printed}");
        }
        company.wait_for(
            &format!("kubectl get refusals -n {OPERATOR_NAMESPACE} -o name"),
            "",
        )
    };
    company.explain(scenario())
}
