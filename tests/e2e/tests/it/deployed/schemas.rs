//! Every field in the specs of the pinned CRDs has a class, so that a new one cannot go unnoticed.

use anyhow::Result;
use deployed::spec::argocd::ApplicationSpec;
use deployed::spec::flux::{ExternalArtifactSpec, GitRepositorySpec, KustomizationSpec};
use deployed::spec::flux_helm::{ChartSpec, HelmReleaseSpec};
use deployed::spec::{Class, Read};
use serde_json::Value;
use testkit::Tool;
use testkit::tools::module_folder;

#[test]
fn every_field_of_flux_has_a_class() -> Result<()> {
    let file = |group: &str, plural: &str| {
        format!("config/crd/bases/{group}.toolkit.fluxcd.io_{plural}.yaml")
    };
    let mut missing = unclassified::<KustomizationSpec>(
        Tool::KustomizeController,
        &file("kustomize", "kustomizations"),
    )?;
    missing.extend(unclassified::<HelmReleaseSpec>(
        Tool::HelmController,
        &file("helm", "helmreleases"),
    )?);

    let sources = Tool::SourceController;
    missing.extend(unclassified::<GitRepositorySpec>(
        sources,
        &file("source", "gitrepositories"),
    )?);
    missing.extend(unclassified::<ExternalArtifactSpec>(
        sources,
        &file("source", "externalartifacts"),
    )?);
    for plural in ["helmcharts", "helmrepositories", "ocirepositories"] {
        missing.extend(unclassified::<ChartSpec>(sources, &file("source", plural))?);
    }
    assert_eq!(missing, [""; 0]);
    Ok(())
}

#[test]
#[ignore = "suite argocd"]
fn every_field_of_argocd_has_a_class() -> Result<()> {
    assert_eq!(
        unclassified::<ApplicationSpec>(Tool::ArgoCd, "manifests/crds/application-crd.yaml")?,
        [""; 0]
    );
    Ok(())
}

/// Returns the fields of a CRD's storage version that the type does not know.
fn unclassified<S: Read>(tool: Tool, file: &str) -> Result<Vec<String>> {
    let crd: Value =
        serde_yaml::from_str(&std::fs::read_to_string(module_folder(tool)?.join(file))?)?;
    let mut versions = crd["spec"]["versions"].as_array().into_iter().flatten();
    let stored = versions.find(|version| version["storage"] == true).unwrap();
    let spec = &stored["schema"]["openAPIV3Schema"]["properties"]["spec"];
    assert!(spec["properties"].is_object(), "{file}");

    let (mut open, mut missing) = (vec![(Vec::new(), spec)], Vec::new());
    while let Some((path, schema)) = open.pop() {
        let properties = &schema.get("items").unwrap_or(schema)["properties"];
        for (key, below) in properties.as_object().into_iter().flatten() {
            let path = [&path[..], &[key.as_str()]].concat();
            match S::class(&path) {
                None => missing.push(format!("{file}: {}", path.join("."))),
                Some(Class::Modelled) => open.push((path, below)),
                Some(Class::NoEffect | Class::UnknownOutput) => {}
            }
        }
    }
    Ok(missing)
}
