//! `init` without a folder gives the README's settings, also where no applier deploys a path below the root.
//!
//! No controller runs. The appliers and their status are written as it would leave them.

use anyhow::{Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::{Value, json};

use super::company::{Company, TARGET};
use super::left_out::{apply, config_map, install};
use super::recorded::{applied, crd, kustomization, recolor};

const KUSTOMIZE: &str = "kustomize.toolkit.fluxcd.io";
const SOURCE: &str = "source.toolkit.fluxcd.io";

fn init(company: &Company, flags: &str) -> Result<String> {
    company.run(&format!(
        "kubectl reverser init {flags} 2>&1 || echo exit $?"
    ))
}

/// Returns the timeout of `keepLive`, the prune mode and the roots of the target in a namespace.
fn settings(company: &Company, namespace: &str) -> Result<String> {
    company.run(&format!(
        "kubectl get gittarget {TARGET} -n {namespace} -o jsonpath='{{.spec.keepLive.timeout}},{{.spec.prune.mode}},{{.spec.appliers.roots[*]}}'"
    ))
}

fn source(namespace: &str, url: &str) -> Value {
    json!({
        "apiVersion": format!("{SOURCE}/v1"), "kind": "GitRepository", "metadata": {"name": "flux-system", "namespace": namespace},
        "spec": {"url": url, "ref": {"branch": "main"}},
    })
}

/// Has the Kustomization `shop/team` deploy the whole repository.
fn deploy_the_tenant(company: &Company) -> Result<()> {
    let commit = company.run("git rev-parse HEAD")?;
    let inventory = ["shop_app-0__ConfigMap".to_owned()].into_iter();
    let mut team = applied(kustomization("team", "./"), commit.trim(), inventory);
    team["metadata"]["namespace"] = "shop".into();
    let mut object = config_map("app-0");
    object["metadata"]["labels"] =
        json!({format!("{KUSTOMIZE}/name"): "team", format!("{KUSTOMIZE}/namespace"): "shop"});

    install(
        company,
        crd(KUSTOMIZE, "Kustomization", "kustomizations"),
        "v1",
    )?;
    install(
        company,
        crd(SOURCE, "GitRepository", "gitrepositories"),
        "v1",
    )?;
    let objects = [source("shop", &company.remote.url), team, object];
    apply(company, "kustomize-controller", &objects)
}

/// Has a Kustomization of another repository deploy that of the tenant.
fn deploy_the_platform(company: &Company) -> Result<()> {
    let inventory = [format!("shop_team_{KUSTOMIZE}_Kustomization")].into_iter();
    let root = applied(
        kustomization("flux-system", "./cluster"),
        &"0".repeat(40),
        inventory,
    );
    let objects = [
        source("flux-system", "https://git.example.com/acme/fleet.git"),
        root,
    ];
    company.run("kubectl create namespace flux-system")?;
    apply(company, "kustomize-controller", &objects)
}

fn a_repository_that_nothing_deploys_needs_its_folder_named(company: &Company) -> Result<()> {
    let said = init(company, "")?;
    ensure!(
        said.contains("init .`") && said.ends_with("exit 2\n"),
        "{said}"
    );
    let said = init(company, ".")?;
    ensure!(said.contains("kind: GitTarget"), "{said}");
    Ok(())
}

fn a_root_that_a_tenant_may_have_created_is_only_named(company: &Company) -> Result<()> {
    let said = init(company, "--apply --yes")?;
    ensure!(
        said.contains("--root shop/team") && said.ends_with("exit 2\n"),
        "{said}"
    );
    Ok(())
}

fn a_target_for_one_folder_is_offered_what_it_lacks(company: &Company) -> Result<()> {
    company.init(". -n shop")?;
    let said = company.init(".")?;
    ensure!(settings(company, "shop")? == ",OnEvent,", "{said}");

    let said = init(company, "--apply")?;
    let is_offered = ["lacks", "+ spec.keepLive", "+ spec.prune.mode: \"Created\""]
        .iter()
        .all(|text| said.contains(text));
    ensure!(is_offered && said.ends_with("exit 4\n"), "{said}");
    ensure!(settings(company, "shop")? == ",OnEvent,", "{said}");

    let said = company.init("")?;
    ensure!(settings(company, "shop")? == "1h,Created,", "{said}");
    let said = company.init("")?;
    ensure!(!said.contains("lacks"), "{said}");
    ensure!(settings(company, OPERATOR_NAMESPACE).is_err(), "{said}");
    company
        .run(&format!(
            "kubectl delete gittarget,watchrule {TARGET} -n shop"
        ))
        .map(drop)
}

fn a_crd_that_lacks_a_setting_stops_init(company: &Company) -> Result<()> {
    let crd = "crd/gittargets.configbutler.ai";
    // No validation rule of the CRD names this field, so it can be taken away.
    let parent =
        "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/keepLive/properties";
    let (field, kept) = (&format!("{parent}/timeout"), &format!("{parent}/later"));
    let rename = |from: &str, to: &str| {
        let patch = json!([{"op": "move", "from": from, "path": to}]);
        company.run(&format!("kubectl patch {crd} --type=json -p '{patch}'"))?;
        let name = to.rsplit('/').next().unwrap_or_default();
        let explain =
            format!("kubectl explain gittarget.spec.keepLive.{name} > /dev/null && echo served");
        company.wait_for(&explain, "served")
    };

    rename(field, kept)?;
    let said = init(company, "--apply --yes")?;
    ensure!(
        said.contains("spec.keepLive.timeout") && said.contains("upgrade the operator"),
        "{said}"
    );
    rename(kept, field)
}

fn a_new_target_has_the_tenants_root_and_the_readmes_settings(company: &Company) -> Result<()> {
    let said = company.init("")?;
    let found = settings(company, OPERATOR_NAMESPACE)?;
    ensure!(found == "1h,Created,shop/team", "{found}\n{said}");
    company.wait_for_reviews()?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.edit(
        &recolor(0, "by-the-tenant"),
        "by-the-tenant",
        "settings.yaml",
    )
}

#[test]
fn a_tenants_repository_that_is_deployed_whole_gets_the_readmes_settings() -> Result<()> {
    let mut company = Company::with_webhook()?;
    let document = serde_yaml::to_string(&config_map("app-0"))?;
    company
        .terminal
        .home
        .write("repository/settings.yaml", document)?;
    company.push("kubectl create namespace shop")?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    company.env.start_operator()?;

    let result = a_repository_that_nothing_deploys_needs_its_folder_named(&company)
        .and_then(|()| deploy_the_tenant(&company))
        .and_then(|()| a_root_that_a_tenant_may_have_created_is_only_named(&company))
        .and_then(|()| deploy_the_platform(&company))
        .and_then(|()| a_target_for_one_folder_is_offered_what_it_lacks(&company))
        .and_then(|()| a_crd_that_lacks_a_setting_stops_init(&company))
        .and_then(|()| a_new_target_has_the_tenants_root_and_the_readmes_settings(&company));
    company.explain(result)
}

#[test]
fn a_repository_of_values_files_gets_the_readmes_settings() -> Result<()> {
    let company = Company::with_webhook()?;
    company.push("echo 'replicaCount: 2' > values.yaml; kubectl create namespace argocd; kubectl create namespace shop")?;
    let sources = json!([
        {"repoURL": "https://charts.example.com", "chart": "web", "targetRevision": "1.0.0", "helm": {"valueFiles": ["$values/values.yaml"]}},
        {"repoURL": company.remote.url, "targetRevision": "main", "ref": "values"},
    ]);
    let application = json!({
        "apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "web", "namespace": "argocd"},
        "spec": {"sources": sources, "destination": {"name": "in-cluster", "namespace": "shop"}},
    });
    install(
        &company,
        crd("argoproj.io", "Application", "applications"),
        "v1alpha1",
    )?;
    apply(&company, "argocd-controller", &[application])?;

    for folder in ["", "."] {
        let said = init(&company, folder)?;
        for setting in ["keepLive:", "mode: Created", "values: Edit", "- argocd/web"] {
            ensure!(said.contains(setting), "no {setting} in {said}");
        }
    }
    Ok(())
}
