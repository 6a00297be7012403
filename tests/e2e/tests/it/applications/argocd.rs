//! The Argo CD example with twelve applications, deployed from the same cluster or from a management cluster.

use anyhow::{Result, ensure};
use e2e::env::{GIT_PASSWORD, GIT_USER, OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::{Value, json};
use testkit::appliers::ArgoCd;
use testkit::{ControlPlane, Controllers, Kubeconfig, Process};

use super::company::{Company, TARGET};

const GENERATED: [&str; 5] = ["web", "worker", "mail", "search", "tax"];
const LOCAL: &str = "https://kubernetes.default.svc";

/// Argo CD, and the kubectl that reaches it.
pub(super) struct Deployer {
    pub(super) kubectl: String,
    _processes: (Process, ArgoCd),
}

fn prepare() -> Result<Company> {
    ArgoCd::prepare_and_isolate()?;

    let company = Company::start(&json!({"helmValues": {"enabled": true}}))?;
    company.copy_example("argocd")?;
    company.push(
        &GENERATED[2..]
            .iter()
            .map(|name| copy_worker(name))
            .collect::<Vec<_>>()
            .join("\n"),
    )?;
    Ok(company)
}

fn copy_worker(name: &str) -> String {
    format!(
        "cp -r apps/worker apps/{name}; find apps/{name} -type f | xargs sed -i s/worker/{name}/"
    )
}

pub(super) fn deploy(company: &Company, cluster: &ControlPlane) -> Result<Deployer> {
    let argocd = ArgoCd::start(cluster)?;
    let sets = argocd.start_application_sets(&cluster.as_admin()?)?;
    let kubectl = format!(
        "kubectl --kubeconfig='{}' -n argocd",
        cluster.admin().path().display()
    );

    company.run(&format!(
        "{kubectl} create secret generic git --from-literal=url={} --from-literal=username={GIT_USER} --from-literal=password={GIT_PASSWORD}
        {kubectl} label secret git argocd.argoproj.io/secret-type=repository",
        company.env.git.url(REPOSITORY)
    ))?;
    Ok(Deployer {
        kubectl,
        _processes: (sets, argocd),
    })
}

impl Deployer {
    /// Has it fetch the branch, and waits until so many Applications are synced to the tip.
    fn sync(&self, company: &Company, count: usize) -> Result<()> {
        let kubectl = &self.kubectl;
        company.run(&format!("git pull --quiet; {kubectl} apply -f root.yaml"))?;
        company.wait_for(
            &format!("{kubectl} get applicationsets -o name"),
            "applicationset.argoproj.io/shop",
        )?;
        company.run(&format!(
            "{kubectl} annotate --overwrite applicationsets --all argocd.argoproj.io/application-set-refresh=true
            {kubectl} annotate --overwrite applications --all argocd.argoproj.io/refresh=normal"
        ))?;

        let states = format!(
            r#"{kubectl} get applications -o jsonpath='{{range .items[*]}}{{.status.sync.status}} {{.status.sync.revision}}{{"\n"}}{{end}}'"#
        );
        company.wait_for(
            &format!("{states} | sed s/$(git rev-parse HEAD)// | sort | uniq -c"),
            &format!("{count} Synced"),
        )
    }
}

fn each_edit_reaches_its_own_folder(company: &Company) -> Result<()> {
    let stages = || {
        GENERATED
            .iter()
            .flat_map(|name| ["staging", "production"].map(|stage| (name, stage)))
    };
    for (name, stage) in stages() {
        let edit = format!("set env deploy/{name} -n shop-{stage} LOG_LEVEL={name}-in-{stage}");
        company.edit(
            &edit,
            &format!("{name}-in-{stage}"),
            &format!("apps/{name}/overlays/{stage}/"),
        )?;
    }
    company.edit(
        r#"patch configmap settings -n monitoring -p '{"data":{"retention":"99d"}}'"#,
        "99d",
        "monitoring/settings.yaml",
    )?;
    company.edit(
        "create configmap errors-alert -n monitoring --from-literal=rate=new-alert",
        "new-alert",
        "monitoring/alerts/",
    )?;
    company.edit(
        "set image deploy/cache -n data '*=example.com/cache:7.7'",
        "7.7",
        "values/cache.yaml",
    )
}

fn applications_come_move_and_go(company: &mut Company, deployer: &Deployer) -> Result<()> {
    let streams = company.streams()?;
    company.push(&format!(
        "{}; rm -r apps/billing/overlays/*; mkdir apps/billing/overlays/staging; echo 'resources: [../../base]' > apps/billing/overlays/staging/kustomization.yaml
        kubectl create serviceaccount billing --dry-run=client -o yaml > apps/billing/base/account.yaml; echo '  - account.yaml' >> apps/billing/base/kustomization.yaml",
        copy_worker("billing")
    ))?;
    deployer.sync(company, 14)?;
    company.edit(
        "set env deploy/billing -n shop-staging LOG_LEVEL=thirteenth",
        "thirteenth",
        "apps/billing/",
    )?;
    company.wait_for_row("billing-staging", r#""uncovered":[],"unwatchedTypes":[]"#)?;
    ensure!(company.streams()? == streams);

    company.push("git mv monitoring observability; sed -i 's/path: monitoring/path: observability/' applications/monitoring.yaml")?;
    deployer.sync(company, 14)?;
    company.edit(
        r#"patch configmap settings -n monitoring -p '{"data":{"retention":"after-the-move"}}'"#,
        "after-the-move",
        "observability/",
    )?;

    // The files stay, so a commit could remove them.
    let before = company.our_commits()?;
    let exclude = |name: &str| {
        format!(
            "sed -i 's|^\\( *\\)- path: apps/\\*.*|&\\n\\1- {{path: apps/{name}/overlays/*, exclude: true}}|' applications/shop.yaml"
        )
    };
    company.push(&exclude("tax"))?;
    deployer.sync(company, 12)?;
    company.env.kill_operator();
    company.push(&exclude("search"))?;
    deployer.sync(company, 10)?;
    company.wait_for(
        "kubectl get deployments -A -o name | grep -c 'tax\\|search' || true",
        "0",
    )?;

    company.restart()?;
    company.wait_for(&format!("kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o yaml | grep -c search-staging || true"), "0")?;
    company.wait_for("kubectl reverser status > /dev/null; echo fine", "fine")?;
    company.edit(
        "set env deploy/web -n shop-staging LOG_LEVEL=after-the-restart",
        "after-the-restart",
        "apps/web/overlays/staging/",
    )?;
    ensure!(company.our_commits()? == before + 1);
    Ok(())
}

fn cover(company: &mut Company, deployer: &Deployer, flags: &str) -> Result<()> {
    let said = company.init(&format!("--prune {flags}"))?;
    ensure!(
        said.contains("Application argocd/tax-staging") && said.contains("and 0 differ"),
        "{said}"
    );
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.wait_for("kubectl reverser status > /dev/null; echo fine", "fine")?;
    ensure!(company.our_commits()? == 0);

    each_edit_reaches_its_own_folder(company)?;
    applications_come_move_and_go(company, deployer)
}

#[test]
#[ignore = "suite argocd"]
fn one_command_covers_an_app_of_apps() -> Result<()> {
    let mut company = prepare()?;
    let deployer = deploy(&company, &company.env.control_plane)?;
    deployer.sync(&company, 13)?;
    company.env.start_operator()?;

    let result = cover(&mut company, &deployer, "");
    company.explain(result)
}

#[test]
#[ignore = "suite argocd"]
fn a_chart_in_another_repository_is_read_once_it_is_allowed() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    let mut company = Company::start(&json!({"helmValues": {"enabled": true}}))?;
    company.copy_example("argocd")?;
    company.env.git.create_repository("charts")?;
    let (own, charts) = (
        company.env.git.url(REPOSITORY),
        company.env.git.url("charts"),
    );
    let application = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
        "metadata": {"name": "cache", "namespace": "argocd"},
        "spec": {"project": "default", "destination": {"server": LOCAL, "namespace": "data"},
            "syncPolicy": {"automated": {}, "syncOptions": ["CreateNamespace=true"]},
            "sources": [
                {"repoURL": charts, "targetRevision": "v1", "path": "charts/cache", "helm": {"valueFiles": ["$values/values/cache.yaml"]}},
                {"repoURL": own, "targetRevision": "main", "ref": "values"}]}});
    // Only the deployed commit of the other repository has the chart.
    company.push(&format!(
        "git init --quiet -b main ../shelf; mv charts ../shelf; rm -r applications/*; echo '{application}' > applications/cache.yaml
        (cd ../shelf; git add .; git commit --quiet -m Add; git tag v1; git rm --quiet -r charts; git commit --quiet -m Remove
        git push --quiet --tags {charts} main)"
    ))?;

    let deployer = deploy(&company, &company.env.control_plane)?;
    let kubectl = &deployer.kubectl;
    company.run(&format!(
        "{kubectl} create secret generic charts --from-literal=url={charts} --from-literal=username={GIT_USER} --from-literal=password={GIT_PASSWORD}
        {kubectl} label secret charts argocd.argoproj.io/secret-type=repository; {kubectl} apply -f root.yaml"
    ))?;
    let state =
        format!("{kubectl} get application cache -o jsonpath={{.status.operationState.phase}}");
    company.wait_for(&state, "Succeeded")?;
    company.env.start_operator()?;

    let result = edit_beside_the_other_repository(&mut company, &charts);
    company.explain(result)
}

fn edit_beside_the_other_repository(company: &mut Company, charts: &str) -> Result<()> {
    company.init("")?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.wait_for_row("cache", r#""unwatchedTypes":[]"#)?;
    company.run_as(
        "ada",
        "kubectl set image deploy/cache -n data '*=example.com/cache:7.7'",
    )?;
    company.wait_for(
        "kubectl get gitchanges -A -o json | grep -c -m1 'is not an allowed chart source'",
        "1",
    )?;
    company.assert_unwritten("7.7")?;

    company
        .env
        .chart
        .args
        .push(format!("--helm-chart-sources={charts}"));
    company.restart()?;
    company.wait_for_commit("7.7", "values/cache.yaml")
}

fn parse(kubeconfig: &Kubeconfig) -> Result<Value> {
    Ok(serde_json::from_str(&kubeconfig.text()?)?)
}

/// Registers the company's cluster with the hub, under an ordinary username, and the hub with the operator and the terminal.
pub(super) fn connect(
    company: &Company,
    hub: &ControlPlane,
    deployer: &Deployer,
    group: Option<&str>,
) -> Result<()> {
    let (workload, kubectl) = (&company.env.control_plane, &deployer.kubectl);
    let login = parse(&workload.certificate_user("deployer", group)?)?;
    let (cluster, user) = (&login["clusters"][0]["cluster"], &login["users"][0]["user"]);
    let tls = json!({"caData": cluster["certificate-authority-data"], "certData": user["client-certificate-data"], "keyData": user["client-key-data"]});

    let home = &company.terminal.home;
    home.write("cluster.json", json!({"tlsClientConfig": tls}).to_string())?;
    home.write("reader", hub.certificate_user("reader", None)?.text()?)?;
    home.write(
        "hub",
        hub.admin()
            .text()?
            .replace("\"testkit\"", "\"hub\"")
            .replace(": \"user\"", ": \"hub\""),
    )?;
    let provider = json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "KubeProvider",
        "metadata": {"name": "hub", "namespace": OPERATOR_NAMESPACE}, "spec": {"secretRef": {"name": "hub"}},
    });
    company.env.admin.apply_all(&[provider])?;

    company.run(&format!(
        r#"{kubectl} create secret generic workload --from-literal=name=production --from-literal=server={url} --from-file=config=../cluster.json
        {kubectl} label secret workload argocd.argoproj.io/secret-type=cluster
        {kubectl} create role reader --verb=get,list --resource=applications,applicationsets
        {kubectl} create rolebinding reader --role=reader --user=reader
        kubectl create secret generic hub -n {OPERATOR_NAMESPACE} --from-file=value=../reader
        KUBECONFIG="$KUBECONFIG:$HOME/hub" kubectl config view --raw > ../both"#,
        url = workload.url()
)).map(drop)
}

#[test]
#[ignore = "suite argocd"]
fn one_command_covers_what_a_management_cluster_deploys() -> Result<()> {
    let mut company = prepare()?;
    let hub = ControlPlane::builder()
        .controllers(Controllers::Cluster)
        .start()?;
    let deployer = deploy(&company, &hub)?;
    connect(&company, &hub, &deployer, Some("system:masters"))?;
    company.push(&format!(
        "sed -i 's|server: {LOCAL}|name: production|' applications/*.yaml"
    ))?;
    deployer.sync(&company, 13)?;
    company.env.start_operator()?;

    let flags = "--kubeconfig=../both --applier-context=hub --applier-cluster=production";
    let mut scenario = || {
        company.run(&format!(
            "kubectl reverser diff apps/web/overlays/staging {flags}"
        ))?;
        company.run(&format!(
            "kubectl reverser init {flags} 2> /dev/null | kubectl apply --dry-run=server -f -"
        ))?;
        cover(&mut company, &deployer, flags)?;

        hub.stop_api_server();
        let before = company.our_commits()?;
        company.run_as("ada", "kubectl delete service web -n shop-staging")?;
        company.wait_for(&format!("kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o yaml | grep -c 'reason: ApplierReadFailed' | sed 's/[1-9]/some/'"), "some")?;
        ensure!(company.our_commits()? == before);
        hub.restart_api_server()?;

        let revoke = json!([{"op": "remove", "path": "/spec/allowedGitTargets/1"}]);
        company.run(&format!(
            "kubectl patch kubeprovider hub -n {OPERATOR_NAMESPACE} --type=json -p '{revoke}'"
        ))?;
        company.wait_for(&format!("kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.status.sharing.appliers}}"), "")
    };
    let result = scenario();
    company.explain(result)
}
