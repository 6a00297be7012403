//! HelmReleases and Applications as installers of charts: who applies them, and where their values files are.

use manifests::folder::helm::of_source;
use model::{ApplierOwner, FolderPath, Namespace, ObjectName, ResourceId, TypeId};
use serde_json::Value;

use crate::client::{APPLICATION, Api, HELM_RELEASE, Reference, items, text};
use crate::describe;
use crate::locate::candidates;
use crate::once::readable;
use crate::source::Source;

/// What the object that a mark names has to do with charts.
#[derive(Debug, PartialEq, Eq)]
pub enum Installer {
    /// It is missing, or may not be read.
    Unknown,
    /// It has no chart, or is generated and so has no document.
    NoCarrier,
    /// It installs a chart, and has this mark itself.
    AppliedBy(Option<ApplierOwner>),
}

/// Reads the HelmRelease or Application that a mark names.
///
/// # Errors
/// Returns why a request failed for a reason that may pass.
pub async fn read(api: &Api, owner: &ApplierOwner) -> Result<Installer, String> {
    let get = async |reference: Reference| readable(api.get(&reference).await);
    match owner {
        ApplierOwner::HelmRelease { namespace, name } => {
            let found = get(Reference {
                resource: HELM_RELEASE,
                namespace: namespace.clone(),
                name: name.clone(),
            })
            .await?;
            Ok(found.map_or(Installer::Unknown, |it| Installer::AppliedBy(mark_on(&it))))
        }
        ApplierOwner::ArgoCd { .. } => {
            for applier in readable(candidates(api, owner).await)?.unwrap_or_default() {
                let found = get(Reference::of_applier(&applier)).await?;
                if let Some(found) = found.filter(|it| describe::mark(&applier, it) == *owner) {
                    return Ok(of_application(&found));
                }
            }
            Ok(Installer::Unknown)
        }
        ApplierOwner::Flux { .. } | ApplierOwner::Manager { .. } => Ok(Installer::NoCarrier),
    }
}

/// Lists the Applications that install a chart, or none without the right to.
///
/// # Errors
/// Returns why the request failed for another reason.
pub async fn applications(api: &Api) -> Result<Vec<Value>, String> {
    let listed = api
        .list(APPLICATION, |it| has_chart(it).then(|| it.clone()))
        .await;
    Ok(readable(listed)?.unwrap_or_default())
}

/// Returns the sources of an Application, each with its index among `spec.sources`.
pub fn sources(application: &Value) -> Vec<(Option<usize>, &Value)> {
    let spec = &application["spec"];
    let several = Vec::from_iter(
        items(&spec["sources"])
            .enumerate()
            .map(|(index, it)| (Some(index), it)),
    );
    if several.is_empty() {
        vec![(None, &spec["source"])]
    } else {
        several
    }
}

fn has_chart(application: &Value) -> bool {
    let status = &application["status"];
    items(&status["sourceTypes"])
        .chain([&status["sourceType"]])
        .any(|it| it == "Helm")
        || sources(application)
            .iter()
            .any(|(_, it)| text(&it["chart"]).is_some() || it["helm"].is_object())
}

fn of_application(application: &Value) -> Installer {
    match has_chart(application) && application["metadata"]["ownerReferences"].is_null() {
        true => Installer::AppliedBy(mark_on(application)),
        false => Installer::NoCarrier,
    }
}

fn mark_on(object: &Value) -> Option<ApplierOwner> {
    let metadata = &object["metadata"];
    let (group, _) = text(&object["apiVersion"])?.split_once('/')?;
    let id = ResourceId {
        // A mark names the kind instead of the resource.
        type_id: TypeId::new(group, ""),
        namespace: Namespace::new(text(&metadata["namespace"])?).ok(),
        name: ObjectName::new(text(&metadata["name"])?).ok()?,
    };
    ApplierOwner::of(metadata.as_object()?, &id, text(&object["kind"])?)
}

/// Returns the sources from which an Application takes a values file in this folder, each with its index.
pub fn values_sources(application: &Value, folder: &FolderPath) -> Vec<(Option<usize>, Source)> {
    let (all, mut found) = (sources(application), Vec::new());
    for chart in &all {
        let names = items(&chart.1["helm"]["valueFiles"]).filter_map(text);
        for name in
            names.filter(|it| of_source(chart.1, it).is_some_and(|file| folder.contains(&file)))
        {
            let holder = match name.strip_prefix('$').and_then(|it| it.split_once('/')) {
                Some((reference, _)) => all.iter().find(|it| it.1["ref"] == reference),
                None => Some(chart),
            };
            found.extend(holder.and_then(|(index, it)| {
                Some((
                    *index,
                    Source::new(
                        text(&it["repoURL"])?,
                        describe::argocd_branch(&it["targetRevision"]),
                    ),
                ))
            }));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_values_file_is_in_the_source_that_lends_it() {
        let url = "https://example.com/shop";
        let application = json!({"spec": {"sources": [
            {"repoURL": url, "path": "charts/web", "helm": {"valueFiles": ["../../common/web.yaml", "$values/prod/web.yaml"]}},
            {"repoURL": url, "ref": "values", "targetRevision": "refs/heads/main"},
        ]}});
        let of = |folder| values_sources(&application, &FolderPath::new(folder).unwrap());
        assert_eq!(of("common"), [(Some(0), Source::new(url, "HEAD"))]);
        assert_eq!(of("prod"), [(Some(1), Source::new(url, "main"))]);
        assert_eq!(of("staging"), []);
    }

    #[test]
    fn an_application_with_a_chart_names_its_own_applier() {
        let annotations =
            json!({"argocd.argoproj.io/tracking-id": "root:argoproj.io/Application:argocd/web"});
        let mut application = json!({
            "apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
            "metadata": {"name": "web", "namespace": "argocd", "annotations": annotations},
        });
        assert_eq!(of_application(&application), Installer::NoCarrier);
        application["status"]["sourceType"] = "Helm".into();
        let root = ApplierOwner::ArgoCd {
            instance: "root".to_owned(),
        };
        assert_eq!(
            of_application(&application),
            Installer::AppliedBy(Some(root))
        );
    }
}
