//! Values that a pipeline generates, cluster generators, and edits of Applications.

mod central;
mod charts;

use std::os::unix::fs::symlink;

use anyhow::{Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::json;
use testkit::appliers::ArgoCd;
use testkit::{Tool, Tools};

use super::{deployment, expect_commit, expect_refusal, release_and_revert, write, write_chart};
use crate::applications::argocd;
use crate::applications::company::{Company, TARGET};

const RELEASE: &str = r#"for file in generated/api.yaml input/api.yaml.gotmpl; do sed -i "s/tag: .*/tag: v$number/" $file; done"#;
const FETCH: &str =
    "kubectl annotate applications --all -n argocd --overwrite argocd.argoproj.io/refresh=normal";
const CLUSTERS: &str = "{clusters: {}}";
const LIST: &str = "{list: {elements: [{name: list}]}}";

fn spec(source: &str) -> String {
    format!("{{project: default, destination: {{server: 'https://kubernetes.default.svc', namespace: shop}}, syncPolicy: {{automated: {{prune: false}}}},
  source: {{repoURL: '@URL@', targetRevision: main, {source}}}}}")
}

fn application(name: &str, source: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {name}, namespace: argocd}}\nspec: {}\n",
        spec(source)
    )
}

fn set(name: &str, generator: &str, source: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {{name: {name}, namespace: argocd}}
spec:
  goTemplate: true
  generators: [{generator}]
  template:
    metadata: {{name: '{name}-{{{{ .name }}}}'}}
    spec: {}
",
        spec(source).replace('\n', "")
    )
}

fn deploy(company: &Company) -> Result<()> {
    for name in ["api", "mail", "tax"] {
        write_chart(
            company,
            name,
            "tag: v0\n",
            &deployment(name, "{{ .Values.tag }}"),
        )?;
    }
    write(
        company,
        &[
            ("root.yaml", &application("root", "path: applications")),
            (
                "applications/api.yaml",
                &application(
                    "api",
                    "path: charts/api, helm: {valueFiles: [/generated/api.yaml]}",
                ),
            ),
            (
                "applications/tax.yaml",
                &application(
                    "tax",
                    "path: charts/tax, helm: {parameters: [{name: tag, value: v1}]}",
                ),
            ),
            (
                "applications/mail.yaml",
                &set(
                    "mail",
                    LIST,
                    "path: charts/mail, helm: {valueFiles: [/values/$ARGOCD_APP_NAME.yaml]}",
                ),
            ),
            (
                "applications/web.yaml",
                &set("web", CLUSTERS, "path: apps/web"),
            ),
            ("apps/web/web.yaml", &deployment("web", "v1")),
            ("values/mail-list.yaml", "tag: v1\n"),
            ("generated/api.yaml", "host: api.example.com\ntag: v1\n"),
            (
                "input/api.yaml.gotmpl",
                "tag: v1\nhost: {{ .Values.host }}\n",
            ),
        ],
    )?;
    company.push("kubectl create namespace shop")?;
    for number in 2..5 {
        company.push(&format!("number={number}; {RELEASE}"))?;
    }

    company.run("kubectl apply -f root.yaml")?;
    company.wait_for(
        "kubectl get deployments -n shop -o jsonpath={.items[*].metadata.name}",
        "api mail tax web",
    )?;
    company.wait_for(
        "kubectl get applications -n argocd -o jsonpath={..operationState.phase}",
        &["Succeeded"; 5].join(" "),
    )
}

fn a_generated_file_changes_only_with_its_source(company: &Company) -> Result<()> {
    let set_tag = |tag: &str| format!("set image deploy/api -n shop 'app=example.com/api:{tag}'");
    expect_refusal(
        company,
        &set_tag("unconfirmed"),
        "is generated from input/api.yaml.gotmpl",
    )?;
    company.run_as("ada", &format!("kubectl {}", set_tag("v4")))?;

    company.init("--edit-source=generated/api.yaml")?;
    company.run_as("ada", &format!("kubectl {}", set_tag("confirmed")))?;
    expect_commit(
        company,
        "confirmed",
        "1 1 generated/api.yaml 1 1 input/api.yaml.gotmpl",
    )?;
    let release = "sed -i 's/tag: .*/tag: released/' generated/api.yaml input/api.yaml.gotmpl";
    release_and_revert(company, (FETCH, release), "api", "confirmed")?;

    expect_refusal(company, &set_tag("$(id)"), "only a value of letters")
}

fn edits_of_applications_set_only_what_git_has(company: &Company) -> Result<()> {
    let set_parameters = |name: &str, parameters: &[[&str; 2]]| {
        let parameters = Vec::from_iter(
            parameters
                .iter()
                .map(|[name, value]| json!({"name": name, "value": value})),
        );
        let patch = json!({"spec": {"source": {"helm": {"parameters": parameters}}}});
        format!("patch application {name} -n argocd --type=merge -p '{patch}'")
    };
    company.run("kubectl label application root -n argocd applied=by-hand
            kubectl create role applications -n argocd --verb=get,patch --resource=applications.argoproj.io
            kubectl create rolebinding ada -n argocd --role=applications --user=ada")?;

    company.edit(
        &set_parameters("tax", &[["tag", "own-line"]]),
        "own-line",
        "applications/tax.yaml",
    )?;
    company.edit(
        &set_parameters("mail-list", &[["tag", "from-the-ui"]]),
        "from-the-ui",
        "values/mail-list.yaml",
    )?;
    // The set has taken the parameter back, so this edit starts from the first one's commit.
    company.edit(
        &set_parameters("mail-list", &[["tag", "once-more"]]),
        "once-more",
        "values/mail-list.yaml",
    )?;
    company.run(FETCH)?;
    company.wait_to_read(None, "kubectl reverser status", "is in sync")?;

    expect_refusal(
        company,
        &set_parameters("tax", &[["tag", "own-line"], ["login", "private"]]),
        "only a version, an image",
    )?;
    company.assert_unwritten("private")
}

fn start() -> Result<Company> {
    ArgoCd::prepare_and_isolate()?;
    let company = Company::start(&json!({"helmValues": {"enabled": true}}))?;
    for (tool, program) in Tools::ensure(&[Tool::Helm])?.iter() {
        symlink(program, company.terminal.home.path(tool.name()))?;
    }
    Ok(company)
}

#[test]
#[ignore = "suite argocd"]
fn edits_change_the_lines_that_a_maintainer_would() -> Result<()> {
    let mut company = start()?;
    let _deployer = argocd::deploy(&company, &company.env.control_plane)?;
    deploy(&company)?;
    company.env.start_operator()?;

    let scenario = || {
        let said = company.init("")?;
        for text in [
            "generated/api.yaml from input/api.yaml.gotmpl (6 of the 6 lines",
            "a new tag of Deployment mail: values/mail-list.yaml:1: tag: v1",
            "a new tag of Deployment web: apps/web/web.yaml:15:",
            "3 would change a line, 1 would be refused",
        ] {
            ensure!(said.contains(text), "{text} is not in {said}");
        }
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

        company.edit(
            "set image deploy/web -n shop app=example.com/web:one-cluster",
            "one-cluster",
            "apps/web/web.yaml",
        )?;
        company.edit(
            "create pdb steady -n shop --selector=app=tax --min-available=1",
            "steady",
            "charts/tax/templates/",
        )?;
        edits_of_applications_set_only_what_git_has(&company)?;
        a_generated_file_changes_only_with_its_source(&company)
    };
    company.explain(scenario())
}
