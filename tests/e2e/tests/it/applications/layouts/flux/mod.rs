//! A branch for each cluster, variables in a ConfigMap, and one folder in two namespaces.

mod charts;

use anyhow::{Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::json;
use testkit::appliers::Flux;

use super::{deployment, expect_commit, expect_refusal, release_and_revert, write};
use crate::applications::company::{Company, TARGET};
use crate::applications::flux::{FETCH, bootstrap};

const SETTINGS: &str = "apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: flux-system}
data:
  MAIL_TAG: v1
  COMMON_TAG: v1
";
const SUBSTITUTES: &str = "  postBuild:\n    substituteFrom: [{kind: ConfigMap, name: settings}]\n";

fn applier(name: &str, path: &str, more: &str) -> String {
    format!(
        "---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {name}, namespace: flux-system}}
spec:
  interval: 1h
  retryInterval: 2s
  prune: true
  sourceRef: {{kind: GitRepository, name: flux-system}}
  path: ./{path}
{more}"
    )
}

fn sync(cluster: &str, branch: &str) -> String {
    let source = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {{name: flux-system, namespace: flux-system}}
spec: {{interval: 1h, url: '@URL@', ref: {{branch: {branch}}}, secretRef: {{name: git}}}}
"
    );
    source + &applier("flux-system", &format!("clusters/{cluster}"), "")
}

fn deploy(company: &mut Company) -> Result<()> {
    let in_namespace = |name: &str| format!("  targetNamespace: {name}\n");
    let web = applier("web", "apps/web", &in_namespace("shop"));
    let substituting = ["mail", "tax"].map(|name| {
        applier(
            name,
            &format!("apps/{name}"),
            &(in_namespace("shop") + SUBSTITUTES),
        )
    });
    let teams = ["east", "west"].map(|name| applier(name, "apps/till", &in_namespace(name)));
    let mail = deployment("mail", "${MAIL_TAG}") + "---\n" + &deployment("spool", "${COMMON_TAG}");

    write(
        company,
        &[
            ("clusters/prod/sync.yaml", &sync("prod", "main")),
            ("clusters/prod/web.yaml", &web),
            ("clusters/prod/settings.yaml", SETTINGS),
            ("clusters/prod/substituting.yaml", &substituting.concat()),
            ("clusters/prod/teams.yaml", &teams.concat()),
            ("clusters/stage/sync.yaml", &sync("stage", "stage")),
            ("clusters/stage/web.yaml", &web),
            ("apps/web/web.yaml", &deployment("web", "v1")),
            ("apps/mail/mail.yaml", &mail),
            ("apps/tax/tax.yaml", &deployment("tax", "${COMMON_TAG}")),
            ("apps/till/till.yaml", &deployment("till", "v1")),
        ],
    )?;
    company.push("for name in shop east west; do kubectl create namespace $name; done")?;
    company.run("git switch --quiet --orphan stage; git commit --quiet --allow-empty -m Stage; git push --quiet origin stage; git switch --quiet main")?;
    bootstrap(company, "prod", 6)
}

#[test]
#[ignore = "suite flux"]
fn edits_change_the_lines_that_a_maintainer_would() -> Result<()> {
    let mut company = Company::start(&json!({}))?;
    let _flux = Flux::start(&company.env.control_plane)?;
    deploy(&mut company)?;

    let scenario = || {
        let said = company.init("")?;
        for text in [
            "do not count as readers of its files: stage.",
            "a new tag of Deployment web: apps/web/web.yaml:15: image: example.com/web:v1",
            "a new tag of Deployment mail: clusters/prod/settings.yaml:5: MAIL_TAG: v1",
            "a new tag is refused",
        ] {
            ensure!(said.contains(text), "{text} is not in {said}");
        }
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

        // One command, and a commit for each application.
        company.run_as(
            "ada",
            "kubectl set image deploy/web deploy/mail -n shop app=example.com/mail:v2",
        )?;
        expect_commit(&company, "mail:v2", "1 1 apps/web/web.yaml")?;
        expect_commit(&company, "MAIL_TAG: v2", "1 1 clusters/prod/settings.yaml")?;

        // Flux has not applied that yet.
        company.run_as(
            "ada",
            "kubectl set image deploy/mail -n shop app=example.com/mail:v1",
        )?;
        company.wait_for(
            "git pull --quiet; grep MAIL_TAG clusters/prod/settings.yaml",
            "MAIL_TAG: v1",
        )?;
        let release = "sed -i 's/MAIL_TAG: .*/MAIL_TAG: released/' clusters/prod/settings.yaml";
        // Flux may apply a commit to `mail` before the ConfigMap has it, and then waits for the interval.
        let fetch = format!(
            "{{ {FETCH}; {}; }}",
            FETCH.replace("gitrepository flux-system", "kustomization mail")
        );
        release_and_revert(&company, (&fetch, release), "mail", "v1")?;

        expect_refusal(
            &company,
            "set image deploy/spool -n shop app=example.com/spool:v2",
            "another application may use it too",
        )?;

        company.edit(
            "set image deploy/till -n east app=example.com/till:east-fix",
            "east-fix",
            "clusters/prod/teams.yaml",
        )?;
        company.run(FETCH)?;
        company.wait_for(
            "kubectl get kustomizations east west -n flux-system -o jsonpath={..images..newTag}",
            "east-fix",
        )
    };
    company.explain(scenario())
}
