//! The subcommand `upgrade-crds`, which the chart runs before an upgrade or a reinstallation.
//!
//! The API server drops every field that a CRD does not declare. A CRD is therefore replaced only by one that has all
//! of its versions and fields, and never if it belongs to another operator.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use crds::installed::{fields, foreign_mark};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition as Crd;
use kube::api::{Patch, PatchParams};
use kube::runtime::wait::{Condition, conditions};
use kube::{Api, ResourceExt};

const FIELD_MANAGER: &str = "gitops-reverser";
const POLL: Duration = Duration::from_millis(200);
/// The limit for the whole command, well within Helm's five minutes for a hook.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, PartialEq, Eq)]
enum Step {
    Apply,
    /// The installed CRD has all of this build's fields, and more.
    KeepNewer,
}

/// Applies the CRDs of this build, and returns one line for each.
pub(crate) fn run(kubeconfig: Option<&Path>) -> Result<String> {
    tls_provider::install();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let api = Api::all(client::own_client(kubeconfig).await?);
        let upgraded = tokio::time::timeout(TIMEOUT, upgrade(&api)).await;
        upgraded.context("the CRDs were not established within a minute")?
    })
}

async fn upgrade(api: &Api<Crd>) -> Result<String> {
    // Decide for all of them before changing any.
    let mut steps = Vec::new();
    for ours in crds::all() {
        let name = ours.name_any();
        let installed = api.get_opt(&name).await;
        let installed = installed.with_context(|| format!("cannot read the CRD {name}"))?;
        steps.push((decide(installed.as_ref(), &ours)?, name, ours));
    }
    let mut report = String::new();
    for (step, name, ours) in steps {
        let outcome = match step {
            Step::KeepNewer => "is newer than this build and was left as it is",
            Step::Apply => {
                let applied = apply(api, &name, &ours).await;
                applied.with_context(|| format!("cannot apply the CRD {name}"))?;
                "applied"
            }
        };
        report.push_str(&format!("{name} {outcome}\n"));
    }
    Ok(report)
}

/// Applies a CRD and waits until it is served. It polls, so that it needs no right to list CRDs.
async fn apply(api: &Api<Crd>, name: &str, ours: &Crd) -> kube::Result<()> {
    let forced = PatchParams::apply(FIELD_MANAGER).force();
    let mut installed = api.patch(name, &forced, &Patch::Apply(ours)).await?;
    while !conditions::is_crd_established().matches_object(Some(&installed)) {
        tokio::time::sleep(POLL).await;
        installed = api.get(name).await?;
    }
    Ok(())
}

fn decide(installed: Option<&Crd>, ours: &Crd) -> Result<Step> {
    if let Some(mark) = installed.and_then(foreign_mark) {
        bail!(
            "no CRD was changed: the installed {} belongs to another operator, probably the Go operator of the same \
             name, because it has the {mark}. Replacing it could drop fields of that operator's objects. \
             See docs/operations/go-operator.md",
            ours.name_any()
        );
    }
    let (present, wanted) = (installed.map(fields).unwrap_or_default(), fields(ours));
    match present.difference(&wanted).next() {
        None => Ok(Step::Apply),
        Some(_) if wanted.is_subset(&present) => Ok(Step::KeepNewer),
        Some(lost) => bail!(
            "no CRD was changed: the installed {} has {lost}, which this build lacks, so objects would lose it. \
             If the loss is intended, apply deploy/crds.yaml yourself and upgrade again",
            ours.name_any()
        ),
    }
}

#[cfg(test)]
mod tests {
    use crds::installed::GO_GENERATOR;
    use serde_json::{Value, json};

    use super::*;

    fn crd(version: &str, item_fields: &Value) -> Crd {
        let schema = json!({"properties": {"rules": {"items": {"properties": item_fields}}}});
        let mut crd = crds::all().remove(0);
        crd.spec.versions[0].name = version.to_owned();
        crd.spec.versions[0].schema =
            serde_json::from_value(json!({"openAPIV3Schema": schema})).unwrap();
        crd
    }

    #[test]
    fn the_fields_of_every_object_are_never_lost() {
        let ours = crd("v1", &json!({"a": {}}));
        let mut declaring = serde_json::to_value(&ours).unwrap();
        declaring["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["apiVersion"] =
            json!({});
        let declaring = serde_json::from_value(declaring).unwrap();
        assert_eq!(decide(Some(&declaring), &ours).unwrap(), Step::Apply);
    }

    #[test]
    fn a_foreign_crd_is_refused_whatever_its_fields() {
        let ours = crd("v1", &json!({"a": {}}));
        let (label, generated) = (crds::IMPLEMENTATION_LABEL, json!({GO_GENERATOR: "v0.19.0"}));
        for (metadata, mark) in [
            (json!({"annotations": generated}), GO_GENERATOR),
            (
                json!({"annotations": generated, "labels": ours.labels()}),
                GO_GENERATOR,
            ),
            (json!({"labels": {label: "go"}}), label),
        ] {
            for item_fields in [json!({}), json!({"a": {}}), json!({"a": {}, "b": {}})] {
                let mut installed = crd("v1", &item_fields);
                installed.metadata = serde_json::from_value(metadata.clone()).unwrap();
                let error = decide(Some(&installed), &ours).unwrap_err().to_string();
                assert!(error.contains(mark), "{error}");
            }
        }
    }

    #[test]
    fn a_crd_is_replaced_only_if_no_field_is_lost() {
        let old = crd("v1", &json!({"a": {}}));
        let new = crd("v1", &json!({"a": {}, "b": {}}));
        assert_eq!(decide(None, &new).unwrap(), Step::Apply);
        assert_eq!(decide(Some(&old), &new).unwrap(), Step::Apply);
        assert_eq!(decide(Some(&new), &new).unwrap(), Step::Apply);
        assert_eq!(decide(Some(&new), &old).unwrap(), Step::KeepNewer);
        let forked = crd("v1", &json!({"a": {}, "c": {}}));
        let error = decide(Some(&forked), &new).unwrap_err().to_string();
        assert!(error.contains("has v1.rules[].c,"), "{error}");
        assert!(decide(Some(&crd("v0", &json!({"a": {}}))), &new).is_err());
    }
}
