//! A HelmRelease that two clusters share, whose tag image automation sets, and the version of an OCIRepository.

use anyhow::Result;
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::json;
use testkit::appliers::Flux;

use super::{applier, sync};
use crate::applications::company::{Company, TARGET};
use crate::applications::flux::{FETCH, bootstrap};
use crate::applications::layouts::{
    deployment, expect_commit, expect_refusal, release_and_revert, write, write_chart,
};

const RELEASE: &str = r#"apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: api, namespace: shop}
spec:
  interval: 1h
  install: {disableWait: true}
  upgrade: {disableWait: true}
  chart:
    spec:
      chart: ./charts/api
      sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}
  values:
    tag: v1 # {"$imagepolicy": "flux-system:api:tag"}
    script: |
      echo hello
      exit 0
"#;
/// The text in the ConfigMap starts with an empty line, and is indented.
const WRAPPED: &str = r#"---
apiVersion: v1
kind: ConfigMap
metadata: {name: start}
data:
  script: {{ .Values.script | trim | nindent 2 | quote }}
"#;
const ARTIFACT: &str = "apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata: {name: addons, namespace: flux-system}
spec:
  suspend: true
  interval: 1h
  url: oci://registry.example.com/addons
  ref:
    tag: 1.0.0
";

fn deploy(company: &mut Company) -> Result<()> {
    write_chart(
        company,
        "api",
        "",
        &(deployment("api", "{{ .Values.tag }}") + WRAPPED),
    )?;
    let addons = applier("addons", "", "  suspend: true\n").replace(
        "GitRepository, name: flux-system",
        "OCIRepository, name: addons",
    );
    write(
        company,
        &[
            (
                "apps/api/base/kustomization.yaml",
                "resources:\n  - release.yaml\n",
            ),
            ("apps/api/base/release.yaml", RELEASE),
            (
                "clusters/prod/addons.yaml",
                &(ARTIFACT.to_owned() + &addons),
            ),
        ],
    )?;
    for cluster in ["prod", "stage"] {
        let overlay = format!("apps/api/{cluster}");
        write(
            company,
            &[
                (
                    &format!("clusters/{cluster}/sync.yaml"),
                    &sync(cluster, "main"),
                ),
                (
                    &format!("clusters/{cluster}/api.yaml"),
                    &applier("api", &overlay, ""),
                ),
                (
                    &format!("{overlay}/kustomization.yaml"),
                    "resources:\n  - ../base\n",
                ),
            ],
        )?;
    }

    company.push("kubectl create namespace shop")?;
    bootstrap(company, "prod", 3)
}

fn only_the_version_of_an_artifact_is_committed(company: &Company) -> Result<()> {
    company.run("kubectl create role artifacts -n flux-system --verb=get,patch --resource=ocirepositories.source.toolkit.fluxcd.io
        kubectl create rolebinding ada -n flux-system --role=artifacts --user=ada")?;
    let patch = |spec| {
        format!(
            "patch ocirepository addons -n flux-system --type=merge -p '{}'",
            json!({"spec": spec})
        )
    };

    company.run_as(
        "ada",
        &format!("kubectl {}", patch(json!({"ref": {"tag": "1.0.1"}}))),
    )?;
    expect_commit(company, "tag: 1.0.1", "1 1 clusters/prod/addons.yaml")?;
    expect_refusal(
        company,
        &patch(json!({"url": "oci://registry.example.com/other"})),
        "only a version, an image",
    )
}

#[test]
#[ignore = "suite flux"]
fn a_shared_release_takes_overrides_until_the_next_release() -> Result<()> {
    let mut company = Company::start(&json!({"helmValues": {"enabled": true}}))?;
    let _flux = Flux::start(&company.env.control_plane)?;
    deploy(&mut company)?;

    let scenario = || {
        company.init("")?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

        company.edit(
            "set image deploy/api -n shop app=example.com/api:hot-fix",
            "hot-fix",
            "apps/api/prod/",
        )?;
        company.run(FETCH)?;
        company.wait_for("kubectl get helmrelease api -n shop -o jsonpath='{.spec.values.tag} {.status.history[0].version}'", "hot-fix 2")?;
        let release = "sed -i 's/tag: v1/tag: released/' apps/api/base/release.yaml";
        release_and_revert(&company, (FETCH, release), "api", "hot-fix")?;

        let patch = json!({"data": {"script": "\n  echo goodbye\n  exit 0"}});
        company.edit(
            &format!("patch configmap start -n shop -p '{patch}'"),
            "echo goodbye",
            "apps/api/prod/",
        )?;
        company.run(FETCH)?;
        company.wait_for(
            "kubectl get helmrelease api -n shop -o jsonpath={.spec.values.script}",
            "echo goodbye\nexit 0",
        )?;

        only_the_version_of_an_artifact_is_committed(&company)
    };
    company.explain(scenario())
}
