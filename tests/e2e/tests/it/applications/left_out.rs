//! Appliers that are easy to miss: behind a name of this cluster, below a ResourceSet, or of an older Flux.
//!
//! No controller runs. Their objects and status are written as it would leave them.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::{Value, json};

use super::company::{Company, TARGET};
use super::recorded::{self, crd, recolor};

const LOCAL: &str = "https://kubernetes.default.svc";

fn appliers(company: &Company, field: &str) -> Result<String> {
    company.run(&format!(
        "kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.spec.appliers.{field}[*]}}"
    ))
}

pub(super) fn install(company: &Company, mut crd: Value, version: &str) -> Result<()> {
    crd["spec"]["versions"][0]["name"] = version.into();
    apply(company, "admin", &[crd])?;
    company.env.admin.wait_for_crds()
}

pub(super) fn apply(company: &Company, manager: &str, objects: &[Value]) -> Result<()> {
    let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    company.terminal.home.write("list.json", list.to_string())?;
    company
        .run(&format!(
            "kubectl apply --server-side --field-manager={manager} -f ../list.json"
        ))
        .map(drop)
}

pub(super) fn config_map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "shop"}, "data": {"color": "blue"}})
}

/// Deploys `app-0` to the destination `harbour`, and `app-1` to `production`, below a root.
fn deploy_with_argo_cd(company: &Company) -> Result<()> {
    let application = |name: &str, cluster: &str| {
        json!({
            "apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": name, "namespace": "argocd"},
            "spec": {"source": {"repoURL": company.remote.url, "targetRevision": "main", "path": name}, "destination": {"name": cluster, "namespace": "shop"}},
        })
    };
    let children = [("app-0", "harbour"), ("app-1", "production")];
    for (name, cluster) in children {
        for (path, document) in [
            (format!("root/{name}"), application(name, cluster)),
            (format!("{name}/settings"), config_map(name)),
        ] {
            let (path, text) = (
                format!("repository/{path}.yaml"),
                serde_yaml::to_string(&document)?,
            );
            company.terminal.home.write(&path, text)?;
        }
    }
    let commit = company.run("git add .; git commit --quiet -m 'Add the applications'; git push --quiet; git rev-parse HEAD")?;

    let synced = |mut application: Value, resources: Value| {
        let result = json!({"revision": commit.trim(), "source": application["spec"]["source"]});
        application["status"] = json!({
            "controllerNamespace": "argocd", "sourceType": "Directory", "resources": resources,
            "sync": {"status": "Synced", "revision": commit.trim()}, "operationState": {"phase": "Succeeded", "syncResult": result},
        });
        application
    };
    let child = |(name, _): (&str, &str)| json!({"group": "argoproj.io", "kind": "Application", "namespace": "argocd", "name": name, "status": "Synced"});
    let root = application("root", "in-cluster");
    let mut objects = vec![synced(root, json!(children.map(child)))];
    for (name, cluster) in children {
        let resources = json!([{"version": "v1", "kind": "ConfigMap", "namespace": "shop", "name": name, "status": "Synced"}]);
        objects.push(synced(application(name, cluster), resources));

        // That of `app-1` is a copy from production, with its mark.
        let mut object = config_map(name);
        object["metadata"]["annotations"] =
            json!({"argocd.argoproj.io/tracking-id": format!("{name}:/ConfigMap:shop/{name}")});
        objects.push(object);
    }

    company.run("kubectl create namespace argocd; kubectl create namespace shop")?;
    let applications = crd("argoproj.io", "Application", "applications");
    install(company, applications, "v1alpha1")?;
    apply(company, "argocd-controller", &objects)
}

fn a_repository_without_a_known_destination_gets_the_flag(company: &Company) -> Result<()> {
    let send_root_to = |cluster: &str| {
        let patch = json!({"spec": {"destination": {"name": cluster}}});
        company.run(&format!(
            "kubectl patch application root -n argocd --type=merge -p '{patch}'"
        ))
    };
    send_root_to("harbour")?;
    let said = company.run("kubectl reverser init 2>&1 || true")?;
    ensure!(
        [
            "Application argocd/app-0",
            "Application argocd/root",
            "--applier-cluster=harbour"
        ]
        .iter()
        .all(|text| said.contains(text)),
        "{said}"
    );
    send_root_to("in-cluster").map(drop)
}

fn an_unknown_name_is_listed_until_a_later_run_adds_it(company: &Company) -> Result<()> {
    for said in [company.init("")?, company.run("kubectl reverser status")?] {
        ensure!(
            said.contains("Application argocd/app-0") && said.contains("--applier-cluster=harbour"),
            "{said}"
        );
    }

    company.init("--applier-cluster=harbour")?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.wait_for_row("app-0", "\"target\"")?;
    company.edit(&recolor(0, "by-the-flag"), "by-the-flag", "app-0/")
}

fn a_flag_without_effect_is_refused(company: &Company) -> Result<()> {
    for (flags, refused) in [
        ("--apply --yes -l app=web", "--selector"),
        ("--export --prune", "--prune"),
    ] {
        let said = company.run(&format!(
            "kubectl reverser init {flags} 2>&1 || echo exit $?"
        ))?;
        ensure!(
            said.contains(&format!("{refused} does not fit")) && said.ends_with("exit 2\n"),
            "{said}"
        );
    }
    Ok(())
}

fn a_cluster_secret_replaces_the_flag(company: &Company) -> Result<()> {
    for (name, server) in [("harbour", LOCAL), ("production", "https://other.test")] {
        company.run(&format!(
            "kubectl create secret generic {name} -n argocd --from-literal=name={name} --from-literal=server={server}
            kubectl label secret {name} -n argocd argocd.argoproj.io/secret-type=cluster"
        ))?;
    }
    company.run(&format!(
        "kubectl delete gittarget,watchrule {TARGET} -n {OPERATOR_NAMESPACE}; git pull --quiet"
    ))?;

    let said = company.init("")?;
    ensure!(appliers(company, "cluster")? == "harbour", "{said}");
    let name = format!(
        "kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.spec.clusterName}}"
    );
    ensure!(company.run(&name)?.starts_with("cluster-"), "{said}");
    for (flag, problem) in [
        (
            "--applier-cluster=production",
            "seems to be another cluster",
        ),
        ("--root=argocd/rooot", "matches nothing"),
    ] {
        let said = company.run(&format!(
            "kubectl reverser init --apply --yes {flag} 2>&1 || echo exit $?"
        ))?;
        ensure!(
            said.contains(problem) && said.ends_with("exit 2\n"),
            "{said}"
        );
    }

    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.run_as("ada", &format!("kubectl {}", recolor(1, "of-the-copy")))?;
    company.edit(&recolor(0, "by-the-secret"), "by-the-secret", "app-0/")?;
    company.assert_unwritten("of-the-copy")?;

    company.run_as("ada", &format!("kubectl {}", recolor(0, "compared")))?;
    let diff = company.run("kubectl reverser diff 2>&1 || true")?;
    ensure!(diff.contains("compared"), "{diff}");
    Ok(())
}

fn a_folder_that_kargo_renders_gets_no_target(company: &Company) -> Result<()> {
    company.run(
        "kubectl annotate application app-0 -n argocd kargo.akuity.io/authorized-stage=shop:test",
    )?;
    let said = company.run("kubectl reverser init app-0 2>&1 || echo exit $?")?;
    ensure!(
        said.contains("Kargo's stage shop:test") && said.ends_with("exit 2\n"),
        "{said}"
    );
    Ok(())
}

#[test]
fn a_name_of_this_cluster_is_recognized_or_asked_for() -> Result<()> {
    let mut company = Company::start(&json!({}))?;
    deploy_with_argo_cd(&company)?;
    company.env.start_operator()?;

    let result = a_repository_without_a_known_destination_gets_the_flag(&company)
        .and_then(|()| an_unknown_name_is_listed_until_a_later_run_adds_it(&company))
        .and_then(|()| a_flag_without_effect_is_refused(&company))
        .and_then(|()| a_cluster_secret_replaces_the_flag(&company))
        .and_then(|()| a_folder_that_kargo_renders_gets_no_target(&company));
    company.explain(result)
}

fn an_older_flux_is_named(company: &Company) -> Result<()> {
    let group = "kustomize.toolkit.fluxcd.io";
    install(
        company,
        crd(group, "Kustomization", "kustomizations"),
        "v1beta2",
    )?;
    company.wait_to_read(
        None,
        "kubectl reverser init --root 'flux-system/*'",
        "serves Kustomization as kustomize.toolkit.fluxcd.io/v1beta2",
    )?;
    company
        .run(&format!("kubectl delete crd kustomizations.{group}"))
        .map(drop)
}

/// Moves `app-1` from the root to a ResourceSet, which also deploys the ConfigMap `app-9` itself.
fn generate_the_second_application(company: &Company) -> Result<()> {
    company.push("git rm --quiet cluster/app-1.yaml")?;
    company.run(
        r#"kubectl patch kustomization flux-system -n flux-system --type=json -p '[{"op": "remove", "path": "/status/inventory/entries/1"}]'
        kubectl delete kustomization app-1 -n flux-system"#,
    )?;
    let revision = format!("main@sha1:{}", company.run("git rev-parse HEAD")?.trim());

    let labels = json!({"resourceset.fluxcd.controlplane.io/name": "apps", "resourceset.fluxcd.controlplane.io/namespace": "flux-system"});
    let inventory =
        |ids: &[&str]| json!({"entries": Vec::from_iter(ids.iter().map(|id| json!({"id": id})))});
    let generated = json!({
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": "app-1", "namespace": "flux-system", "labels": labels},
        "spec": {"path": "./apps/app-1/production", "sourceRef": {"kind": "GitRepository", "name": "flux-system"}},
        "status": {"lastAppliedRevision": revision, "lastAttemptedRevision": revision, "inventory": inventory(&["shop_app-1__ConfigMap"])},
    });
    let set = json!({
        "apiVersion": "fluxcd.controlplane.io/v1", "kind": "ResourceSet", "metadata": {"name": "apps", "namespace": "flux-system"},
        "status": {"inventory": inventory(&["flux-system_app-1_kustomize.toolkit.fluxcd.io_Kustomization", "shop_app-9__ConfigMap"])},
    });
    let mut templated = config_map("app-9");
    templated["metadata"]["labels"] = labels;

    let sets = crd("fluxcd.controlplane.io", "ResourceSet", "resourcesets");
    install(company, sets, "v1")?;
    apply(company, "flux-operator", &[set, generated, templated])
}

fn a_resource_set_is_a_root(company: &Company) -> Result<()> {
    let said = company.init("")?;
    ensure!(
        appliers(company, "roots")? == "flux-system/apps flux-system/flux-system"
            && said.contains("Not covered:\n  ResourceSet flux-system/apps"),
        "{said}"
    );
    company.wait_for_reviews()?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.edit(&recolor(1, "generated"), "generated", "apps/app-1/")?;

    let edit = format!("kubectl {}", recolor(9, "templated"));
    company.wait_to_read(Some("ada"), &edit, "a ResourceSet generates the object")?;
    company.wait_to_read(
        None,
        "kubectl reverser status",
        "applied by ResourceSet flux-system/apps",
    )?;
    company.assert_unwritten("templated")
}

fn a_root_may_be_a_pattern(company: &Company) -> Result<()> {
    company.run(&format!(
        "kubectl delete gittarget,watchrule {TARGET} -n {OPERATOR_NAMESPACE}"
    ))?;
    company.init("--root 'flux-system/*'")?;
    let said = company.init("")?;
    ensure!(appliers(company, "roots")? == "flux-system/*", "{said}");
    Ok(())
}

#[test]
fn what_a_resource_set_generates_is_covered_or_named() -> Result<()> {
    let mut company = Company::with_webhook()?;
    an_older_flux_is_named(&company)?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 2)?;
    generate_the_second_application(&company)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    company.env.start_operator()?;

    let result =
        a_resource_set_is_a_root(&company).and_then(|()| a_root_may_be_a_pattern(&company));
    company.explain(result)
}
