//! An edit that cannot be kept live.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;

use super::company::{Company, TARGET};
use super::recorded;

/// Adds a Role to `app-1`, and does what Flux would.
fn deploy_role(company: &Company) -> Result<()> {
    company.push(
        "kubectl create role reader --verb=get --resource=pods --dry-run=client -o yaml | grep -v creationTimestamp > apps/app-1/base/role.yaml
        echo '  - role.yaml' >> apps/app-1/base/kustomization.yaml",
    )?;
    let entry = json!({"id": "shop_reader_rbac.authorization.k8s.io_Role", "v": "v1"});
    let revision = format!("main@sha1:{}", company.run("git rev-parse HEAD")?.trim());
    let patch = json!([
        {"op": "add", "path": "/status/inventory/entries/-", "value": entry},
        {"op": "add", "path": "/status/lastAppliedRevision", "value": revision},
        {"op": "add", "path": "/status/lastAttemptedRevision", "value": revision},
    ]);
    company.run(&format!(
        "kubectl label --local -f apps/app-1/base/role.yaml -o yaml kustomize.toolkit.fluxcd.io/name=app-1 kustomize.toolkit.fluxcd.io/namespace=flux-system |
            kubectl apply -n shop --server-side --field-manager=kustomize-controller -f -
        kubectl patch kustomization app-1 -n flux-system --type=json -p '{patch}'"
    ))
    .map(drop)
}

#[test]
fn an_edit_of_a_role_skips_its_window_and_flux_is_asked_to_fetch() -> Result<()> {
    let values =
        json!({"rbac": {"keepLive": true}, "attribution": {"admission": {"keepLive": true}}});
    let mut company = Company::with_webhook_and(&values)?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 2)?;
    deploy_role(&company)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=admin --user=ada")?;
    company.env.start_operator()?;

    let scenario = || {
        company.init("")?;
        let window = json!({"idleTimeout": "10m", "maxDuration": "10m"});
        company.run(&format!(
            "kubectl patch gittarget {TARGET} -n {OPERATOR_NAMESPACE} --type=merge -p '{}'
            kubectl wait gittarget {TARGET} -n {OPERATOR_NAMESPACE} --for=condition=Ready --timeout=2m",
            json!({"spec": {"commit": {"window": window}}})
        ))?;
        company.wait_for_reviews()?;
        let source = "kubectl get gitrepository flux-system -n flux-system -o jsonpath={.metadata.annotations}";
        let before = company.run(source)?;
        ensure!(!before.contains("requestedAt"), "{before}");

        company.edit(
            "label role reader -n shop team=checkout",
            "checkout",
            "apps/app-1/",
        )?;
        company.wait_to_read(None, source, "requestedAt").map(drop)
    };
    company.explain(scenario())
}
