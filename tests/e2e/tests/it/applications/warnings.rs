//! kubectl warns of the edits that an applier will revert.

use anyhow::{Result, ensure};
use e2e::env::REPOSITORY;
use e2e::metrics::Scrape;
use serde_json::{Value, json};

use super::company::Company;
use super::recorded::{self, applied, kustomization};

const WARNING: &str = "Warning: GitOps Reverser will not commit";
const PASSWORD: &str = "q7Lm2-example-Vx9";

fn flux_labels(applier: &str) -> Value {
    json!({"kustomize.toolkit.fluxcd.io/name": applier, "kustomize.toolkit.fluxcd.io/namespace": "flux-system"})
}

fn workload(kind: &str, namespace: &str, name: &str, labels: &Value) -> Value {
    let pods = json!({"app": name});
    json!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": namespace, "labels": labels},
        "spec": {"replicas": 1, "selector": {"matchLabels": pods},
            "template": {"metadata": {"labels": pods}, "spec": {"containers": [{"name": "app", "image": "app:1"}]}}},
    })
}

fn apply_as(company: &Company, manager: &str, object: &Value) -> Result<()> {
    let apply =
        format!("kubectl apply --server-side --force-conflicts --field-manager={manager} -f -");
    company.run(&format!("echo '{object}' | {apply}")).map(drop)
}

/// `app-1` gets a Deployment. `vendor` has another source, and deploys to a namespace that no root reaches.
fn deploy(company: &Company) -> Result<()> {
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 2)?;
    let document = workload("Deployment", "shop", "web", &json!({}));
    company.terminal.home.write(
        "repository/apps/app-1/production/web.yaml",
        serde_yaml::to_string(&document)?,
    )?;
    company.push("echo '  - web.yaml' >> apps/app-1/production/kustomization.yaml")?;
    let commit = company.run("kubectl create namespace vendor >&2; git rev-parse HEAD")?;

    let mut vendor = kustomization("vendor", "./");
    vendor["spec"]["sourceRef"] = json!({"kind": "OCIRepository", "name": "vendor"});
    let inventory = ["shop_app-1__ConfigMap", "shop_web_apps_Deployment"].map(str::to_owned);
    let covered = kustomization("app-1", "./apps/app-1/production");
    for object in [
        vendor,
        applied(covered, commit.trim(), inventory.into_iter()),
        workload("Deployment", "shop", "web", &flux_labels("app-1")),
        workload("Deployment", "vendor", "api", &flux_labels("vendor")),
        workload("StatefulSet", "vendor", "db", &flux_labels("vendor")),
        workload("StatefulSet", "vendor", "by-hand", &json!({})),
    ] {
        let is_deployed = object["metadata"]["name"] != "by-hand";
        let manager = if is_deployed {
            "kustomize-controller"
        } else {
            "kubectl"
        };
        apply_as(company, manager, &object)?;
    }
    Ok(())
}

/// Repeats the command, which must make another change each time, until it warns.
fn expect_warning(company: &Company, command: &str) -> Result<()> {
    company
        .wait_to_read(Some("ada"), command, WARNING)
        .map(drop)
}

fn expect_no_warning(company: &Company, command: &str) -> Result<()> {
    let printed = company.run_as("ada", &format!("{command} 2>&1"))?;
    ensure!(!printed.contains(WARNING), "{command}: {printed}");
    Ok(())
}

fn uncovered_workloads_warn_also_through_scale(company: &Company) -> Result<()> {
    let label = |object: &str| format!("kubectl label --overwrite {object} edit=$(date +%s%N)");
    let scale = |object: &str| {
        format!(
            "kubectl scale {object} --replicas=$(($(kubectl get {object} -o jsonpath={{.spec.replicas}}) + 1))"
        )
    };
    // No covered application has a StatefulSet, so those are not watched.
    for object in ["deployment/api -n vendor", "statefulset/db -n vendor"] {
        expect_warning(company, &label(object))?;
        expect_warning(company, &scale(object))?;
    }
    for object in ["deployment/web -n shop", "statefulset/by-hand -n vendor"] {
        expect_no_warning(company, &label(object))?;
        expect_no_warning(company, &scale(object))?;
    }
    Ok(())
}

/// Counts the API server's calls of the entry for unwatched objects.
fn calls(company: &Company) -> Result<String> {
    company.run("kubectl get --raw /metrics | grep '^apiserver_admission_webhook_request_total.*unwatched-1'")
}

fn only_deployed_secrets_are_reviewed_and_none_is_kept(company: &Company) -> Result<()> {
    let create = |name: &str, manager: &str, mut metadata: Value| {
        (metadata["name"], metadata["namespace"]) = (name.into(), "shop".into());
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"key": "one"}});
        apply_as(company, manager, &secret)
    };
    let rotate = |name: &str| {
        format!(
            r#"kubectl patch secret {name} -n shop -p "{{\"stringData\":{{\"key\":\"{PASSWORD}$(date +%N)\"}}}}""#
        )
    };
    let recorded_reviews = || -> Result<f64> {
        let scrape = Scrape::of(company.env.metrics_port)?;
        Ok(scrape.sum("admission_reviews_total", &[r#"outcome="recorded""#]))
    };
    let instance = json!({"labels": {"app.kubernetes.io/instance": "shop"}});
    let tracked =
        json!({"annotations": {"argocd.argoproj.io/tracking-id": "shop:/Secret:shop/tracked"}});
    create(
        "flux",
        "kustomize-controller",
        json!({"labels": flux_labels("app-1")}),
    )?;
    create("tracked", "argocd-controller", tracked)?;
    create("labelled", "argocd-controller", instance.clone())?;
    create("of-a-chart", "helm", instance)?;
    create("plain", "kubectl", json!({}))?;

    let reviews = recorded_reviews()?;
    for name in ["flux", "tracked", "labelled"] {
        expect_warning(company, &rotate(name))?;
    }
    expect_warning(company, "kubectl delete secret flux -n shop")?;

    let before = calls(company)?;
    for name in ["of-a-chart", "plain"] {
        expect_no_warning(company, &rotate(name))?;
    }
    ensure!(
        calls(company)? == before,
        "the webhook has got another Secret"
    );
    ensure!(
        reviews > 0.0 && recorded_reviews()? <= reviews,
        "a Secret's review is recorded"
    );
    ensure!(!company.env.operator()?.log().contains(PASSWORD));
    Ok(())
}

#[test]
fn kubectl_warns_of_secrets_scale_and_uncovered_applications() -> Result<()> {
    let mut company = Company::with_webhook()?;
    deploy(&company)?;
    company.run("kubectl create clusterrolebinding ada --clusterrole=edit --user=ada")?;
    company.env.start_operator()?;

    let scenario = || {
        company.init("--root flux-system/flux-system")?;
        company.wait_for_reviews()?;
        uncovered_workloads_warn_also_through_scale(&company)?;
        only_deployed_secrets_are_reviewed_and_none_is_kept(&company)
    };
    company.explain(scenario())
}
