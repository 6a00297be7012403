//! One tag for two Applications, and a chart that takes new objects only as text.

use anyhow::Result;
use e2e::env::OPERATOR_NAMESPACE;

use super::{FETCH, application, start};
use crate::applications::argocd;
use crate::applications::company::{Company, TARGET};
use crate::applications::layouts::{
    deployment, expect_commit, expect_deployed, expect_refusal, release_and_revert, write,
    write_chart,
};

const TEXT_ITEMS: &str = "{{- range .Values.extraObjects }}\n---\n{{ tpl . $ }}\n{{- end }}\n";

fn deploy(company: &Company) -> Result<()> {
    let child = |name: &str, namespace: &str, value: &str| {
        let source = format!(
            "path: charts/workload, helm: {{parameters: [{{name: tag, value: '{{{{ .Values.{value} }}}}'}}]}}"
        );
        application(name, &source).replace("namespace: shop", &format!("namespace: {namespace}"))
    };
    let children = [
        child("front", "shop", "shopTag"),
        child("jobs", "shop", "shopTag"),
        child("till", "shop", "tillTag"),
        child("counter", "other", "tillTag"),
        application(
            "mail",
            "path: charts/mail, helm: {valueFiles: [/values/mail/10-common.yaml, /values/mail/20-release.yaml]}",
        ),
    ];
    let workload = deployment("NAME", "{{ .Values.tag }}")
        .replace("{app: NAME}", "{app: 'NAME'}")
        .replace("NAME", "{{ .Release.Name }}");

    write_chart(
        company,
        "root",
        "shopTag: v1\ntillTag: v1\n",
        &children.join("---\n"),
    )?;
    write_chart(company, "workload", "tag: v0\n", &workload)?;
    write_chart(
        company,
        "mail",
        "tag: v0\nextraObjects: []\n",
        &(workload + TEXT_ITEMS),
    )?;
    write(
        company,
        &[
            ("root.yaml", &application("root", "path: charts/root")),
            ("values/mail/10-common.yaml", "tag: v1\n"),
            ("values/mail/20-release.yaml", "tag: v2\nextraObjects: []\n"),
        ],
    )?;

    company.push("kubectl create namespace shop; kubectl create namespace other")?;
    company.run("kubectl apply -f root.yaml")?;
    company.wait_for(
        "kubectl get applications -n argocd -o jsonpath={..operationState.phase}",
        &["Succeeded"; 6].join(" "),
    )
}

fn a_shared_tag_stays_in_its_namespace(company: &Company) -> Result<()> {
    company.run_as(
        "ada",
        "kubectl set image deploy/front -n shop app=example.com/front:for-both",
    )?;
    expect_commit(company, "for-both", "1 1 charts/root/values.yaml")?;
    expect_deployed(company, FETCH, "jobs", "for-both")?;
    let release = "sed -i s/for-both/released/ charts/root/values.yaml";
    release_and_revert(company, (FETCH, release), "front", "for-both")?;

    expect_refusal(
        company,
        "set image deploy/till -n shop app=example.com/till:not-there",
        "another Application, in another namespace",
    )
}

fn a_new_object_becomes_text(company: &Company) -> Result<()> {
    let create =
        "create configmap extra -n shop --from-literal=color=as-text --dry-run=client -o yaml |
        kubectl label --local -f - app=mail -o yaml | kubectl create -f -";
    company.edit(create, "as-text", "values/mail/")?;
    company.run(FETCH)?;
    company.wait_for(r"kubectl get configmap extra -n shop -o jsonpath='{.metadata.annotations.argocd\.argoproj\.io/tracking-id}'", "mail:/ConfigMap:shop/extra")?;
    company.edit(
        r#"patch configmap extra -n shop -p '{"data": {"color": "edited-text"}}'"#,
        "edited-text",
        "values/mail/",
    )?;

    // The chart would evaluate it.
    expect_refusal(
        company,
        r#"patch configmap extra -n shop -p '{"data": {"color": "{{ .Release.Name }}"}}'"#,
        "{{",
    )
}

#[test]
#[ignore = "suite argocd"]
fn values_are_written_where_the_applications_read_them() -> Result<()> {
    let mut company = start()?;
    let _deployer = argocd::deploy(&company, &company.env.control_plane)?;
    deploy(&company)?;
    company.env.start_operator()?;

    let scenario = || {
        company.init("")?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

        a_shared_tag_stays_in_its_namespace(&company)?;
        a_new_object_becomes_text(&company)
    };
    company.explain(scenario())
}
