//! HelmReleases and Applications as installers of charts, and who applies them.

use deployed::spec::argocd::Application;
use deployed::spec::flux_helm::HelmRelease;
use model::ApplierOwner;
use serde_json::Value;

use crate::client::{APPLICATION, Api, HELM_RELEASE, Reference};
use crate::describe;
use crate::locate::candidates;
use crate::once::readable;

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
            Ok(found.map_or(Installer::Unknown, |release| {
                Installer::AppliedBy(HelmRelease::read(&release).applied_by)
            }))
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
        .list(APPLICATION, |object| {
            Application::read(object)
                .has_chart()
                .then(|| object.clone())
        })
        .await;
    Ok(readable(listed)?.unwrap_or_default())
}

fn of_application(object: &Value) -> Installer {
    let application = Application::read(object);
    match application.has_chart() && application.metadata.owners.is_empty() {
        true => Installer::AppliedBy(application.applied_by),
        false => Installer::NoCarrier,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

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
