//! Reads what Kustomizations and Applications deploy, and follows their sources.

use std::collections::BTreeMap;

use deployed::spec::ObjectRef;
use deployed::spec::argocd::Application;
use deployed::spec::flux::{ArtifactGenerator, ExternalArtifact, GitRepository, Kustomization};
use deployed::{Deployment, FluxSource};
use model::ApplierKind;
use serde_json::Value;

use crate::client::{
    APPLICATION, ARTIFACT_GENERATOR, Api, ApiError, EXTERNAL_ARTIFACT, GIT_REPOSITORY,
    KUSTOMIZATION, Reference, Resource,
};
use crate::describe;
use crate::once::readable;

/// Returns the deployments of the appliers that may be listed, each with its applied commit.
///
/// # Errors
/// Returns why a request failed for another reason.
pub async fn deployments(
    client: &kube::Client,
) -> Result<Vec<(Deployment, Option<model::CommitId>)>, String> {
    let api = Api(Some(client.clone()));
    let (mut found, mut sources) = (Vec::new(), BTreeMap::new());

    let kustomizations = api
        .list(KUSTOMIZATION, |object| {
            Some((
                Kustomization::read(object),
                describe::flux_reading(object).applied,
            ))
        })
        .await;
    for (kustomization, commit) in readable(kustomizations)?.unwrap_or_default() {
        let named = &kustomization.spec.source_ref;
        let key = [
            &named.kind,
            named.namespace_from(&kustomization.metadata.namespace),
            &named.name,
        ]
        .join("/");
        if !sources.contains_key(&key) {
            sources.insert(
                key.clone(),
                readable(source_of(&api, &kustomization).await)?.unwrap_or_default(),
            );
        }
        found.push((kustomization.deployment(&sources[&key]), commit));
    }

    let applications = api
        .list(APPLICATION, |object| {
            let with_commit = |deployment| {
                let commit = describe::reading(object, &deployment).applied;
                (deployment, commit)
            };
            Some(Vec::from_iter(
                Application::read(object)
                    .deployments()
                    .into_iter()
                    .map(with_commit),
            ))
        })
        .await;
    found.extend(readable(applications)?.into_iter().flatten().flatten());
    Ok(found)
}

/// Returns the deployments of one applier.
///
/// # Errors
/// Fails if the source of a Kustomization exists and cannot be read.
pub async fn deployments_of(
    api: &Api,
    kind: ApplierKind,
    applier: &Value,
) -> Result<Vec<Deployment>, ApiError> {
    match kind {
        ApplierKind::ArgoCd => Ok(Application::read(applier).deployments()),
        ApplierKind::Flux => {
            let kustomization = Kustomization::read(applier);
            Ok(vec![
                kustomization.deployment(&source_of(api, &kustomization).await?),
            ])
        }
    }
}

async fn source_of(api: &Api, kustomization: &Kustomization) -> Result<FluxSource, ApiError> {
    let namespace = &kustomization.metadata.namespace;
    let (mut named, mut artifact) = (kustomization.spec.source_ref.clone(), None);

    if let Some(external) = follow(api, EXTERNAL_ARTIFACT, &named, namespace)
        .await?
        .as_ref()
        .map(ExternalArtifact::read)
        && let Some(generator) = follow(
            api,
            ARTIFACT_GENERATOR,
            &external.spec.source_ref,
            &external.metadata.namespace,
        )
        .await?
        && let Some((generated, source)) = ArtifactGenerator::read(&generator).artifact(&named.name)
    {
        (named, artifact) = (source, Some(generated.clone()));
    }

    let repository = follow(api, GIT_REPOSITORY, &named, namespace).await?;
    Ok(FluxSource {
        repository: repository.as_ref().map(GitRepository::read),
        artifact,
    })
}

/// Reads the object that a reference names, if it is of this type and exists.
async fn follow(
    api: &Api,
    resource: Resource,
    named: &ObjectRef,
    from: &str,
) -> Result<Option<Value>, ApiError> {
    let Some(reference) = Reference::to(resource, named, from) else {
        return Ok(None);
    };
    match api.get(&reference).await {
        Err(ApiError::NotFound(_)) => Ok(None),
        read => read.map(Some),
    }
}
