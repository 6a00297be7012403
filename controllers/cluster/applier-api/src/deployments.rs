//! Lists the paths that a cluster's Kustomizations and Applications apply, for a command that starts from a repository.

use manifests::kustomize::AppliedPath;
use model::{Applier, ApplierKind, ApplierOwner, Namespace};
use serde_json::Value;

use crate::client::{APPLICATION, Api, GIT_REPOSITORY, KUSTOMIZATION, text};
use crate::once::readable;
use crate::{describe, flux};

/// One path of an applier.
pub struct Deployment {
    pub owner: ApplierOwner,
    /// The repository, if the applier is known to fetch one.
    pub url: Option<String>,
    pub path: AppliedPath,
    /// Where it puts documents without a namespace.
    pub namespace: Option<Namespace>,
    /// Whether it is known to apply to the cluster that it is in.
    pub is_local: bool,
}

/// Returns the paths of the appliers that may be listed.
///
/// # Errors
/// Returns why a request failed for another reason.
pub async fn deployments(client: &kube::Client) -> Result<Vec<Deployment>, String> {
    let api = Api(Some(client.clone()));
    let repositories =
        readable(api.list(GIT_REPOSITORY, |it| Some(it.clone())).await)?.unwrap_or_default();
    let mut found = Vec::new();
    for (kind, resource) in [
        (ApplierKind::Flux, KUSTOMIZATION),
        (ApplierKind::ArgoCd, APPLICATION),
    ] {
        let listed = readable(api.list(resource, |it| of(kind, it, &repositories)).await)?;
        found.extend(listed.into_iter().flatten().flatten());
    }
    Ok(found)
}

fn of(kind: ApplierKind, object: &Value, repositories: &[Value]) -> Option<Vec<Deployment>> {
    let (metadata, spec) = (&object["metadata"], &object["spec"]);
    let applier = Applier {
        kind,
        namespace: text(&metadata["namespace"])?.to_owned(),
        name: text(&metadata["name"])?.to_owned(),
    };
    let (builds, namespace, is_local) = match kind {
        ApplierKind::Flux => {
            let read = flux::source_of(object).ok().and_then(|reference| {
                let is_named = |it: &&Value| {
                    it["metadata"]["name"] == reference.name
                        && it["metadata"]["namespace"] == reference.namespace
                };
                let repository = repositories.iter().find(is_named)?;
                Some((flux::source(&reference, repository).ok(), repository))
            });
            let (source, repository) = read.unwrap_or((None, &Value::Null));
            (
                vec![describe::flux_build(object, source, repository)],
                &spec["targetNamespace"],
                spec["kubeConfig"].is_null(),
            )
        }
        ApplierKind::ArgoCd => {
            let to = &spec["destination"];
            let is_local = to["name"] == "in-cluster"
                || text(&to["server"])
                    .is_some_and(|it| it.starts_with("https://kubernetes.default.svc"));
            (describe::argocd_builds(object), &to["namespace"], is_local)
        }
    };
    // The root of a chart or an OCI artifact is not that of a repository.
    let builds = builds.into_iter().filter(|it| {
        it.source.is_some()
            || it
                .path
                .folder()
                .is_some_and(|it| it.as_repo_path().is_some())
    });
    let deployment = |build: describe::Build| Deployment {
        owner: describe::mark(&applier, object),
        url: build.source.map(|it| it.url),
        path: build.path,
        namespace: text(namespace).and_then(|it| Namespace::new(it).ok()),
        is_local,
    };
    Some(builds.map(deployment).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_application_names_its_paths_and_its_cluster() {
        for (cluster, is_local) in [("in-cluster", true), ("prod", false)] {
            let url = "https://example.com/shop";
            let spec = json!({"destination": {"name": cluster, "namespace": "shop"}, "sources": [{"repoURL": url, "chart": "db"}, {"repoURL": url, "path": "web"}]});
            let application =
                json!({"metadata": {"name": "web", "namespace": "argocd"}, "spec": spec});
            let found = of(ApplierKind::ArgoCd, &application, &[]).unwrap();
            let found: Vec<_> = found
                .iter()
                .map(|it| {
                    (
                        &*it.path.path,
                        it.namespace.as_ref().unwrap().as_str(),
                        it.is_local,
                    )
                })
                .collect();
            assert_eq!(found, [("web", "shop", is_local)]);
        }
    }
}
