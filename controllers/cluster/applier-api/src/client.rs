//! Reads and patches objects as JSON. Appliers are never watched, so a cluster without their CRDs costs nothing.

use std::fmt;
use std::time::Duration;

use kube::api::{GetParams, ListParams, Patch, PatchParams, PostParams, Request};
use model::applier::FIELD_MANAGER;
use model::{Applier, ApplierKind, ClaimKey, Namespace, ResourceId, ServedType};
use serde_json::{Value, json};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// How often a patch is decided again after a conflict.
const MAX_CONFLICTS: usize = 5;
const PAGE_SIZE: u32 = 250;

/// A namespaced resource type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resource {
    pub kind: &'static str,
    pub(crate) api_version: &'static str,
    pub(crate) plural: &'static str,
}

impl Resource {
    pub(crate) fn group(self) -> &'static str {
        self.api_version.split_once('/').unwrap_or_default().0
    }

    pub(crate) fn is(self, type_id: &model::TypeId) -> bool {
        (self.group(), self.plural) == (&*type_id.group, &*type_id.resource)
    }
}

pub const KUSTOMIZATION: Resource = Resource {
    kind: "Kustomization",
    api_version: "kustomize.toolkit.fluxcd.io/v1",
    plural: "kustomizations",
};
pub const GIT_REPOSITORY: Resource = Resource {
    kind: "GitRepository",
    api_version: "source.toolkit.fluxcd.io/v1",
    plural: "gitrepositories",
};
pub(crate) const EXTERNAL_ARTIFACT: Resource = Resource {
    kind: "ExternalArtifact",
    api_version: "source.toolkit.fluxcd.io/v1",
    plural: "externalartifacts",
};
pub(crate) const ARTIFACT_GENERATOR: Resource = Resource {
    kind: "ArtifactGenerator",
    api_version: "source.extensions.fluxcd.io/v1beta1",
    plural: "artifactgenerators",
};
pub const HELM_CHART: Resource = Resource {
    kind: "HelmChart",
    api_version: "source.toolkit.fluxcd.io/v1",
    plural: "helmcharts",
};
pub const HELM_REPOSITORY: Resource = Resource {
    kind: "HelmRepository",
    api_version: "source.toolkit.fluxcd.io/v1",
    plural: "helmrepositories",
};
pub const OCI_REPOSITORY: Resource = Resource {
    kind: "OCIRepository",
    api_version: "source.toolkit.fluxcd.io/v1",
    plural: "ocirepositories",
};
pub const HELM_RELEASE: Resource = Resource {
    kind: "HelmRelease",
    api_version: "helm.toolkit.fluxcd.io/v2",
    plural: "helmreleases",
};
pub(crate) const CONFIG_MAP: Resource = Resource {
    kind: "ConfigMap",
    api_version: "v1",
    plural: "configmaps",
};
pub const SECRET: Resource = Resource {
    kind: "Secret",
    api_version: "v1",
    plural: "secrets",
};
pub const APPLICATION: Resource = Resource {
    kind: "Application",
    api_version: "argoproj.io/v1alpha1",
    plural: "applications",
};
pub(crate) const APPLICATION_SET: Resource = Resource {
    kind: "ApplicationSet",
    api_version: "argoproj.io/v1alpha1",
    plural: "applicationsets",
};
pub(crate) const RESOURCE_SET: Resource = Resource {
    kind: "ResourceSet",
    api_version: "fluxcd.controlplane.io/v1",
    plural: "resourcesets",
};
const FLUX_CLAIM: Resource = Resource {
    kind: "FluxClaim",
    api_version: "configbutler.ai/v1alpha3",
    plural: "fluxclaims",
};
const ARGOCD_CLAIM: Resource = Resource {
    kind: "ArgoCDClaim",
    api_version: "configbutler.ai/v1alpha3",
    plural: "argocdclaims",
};

/// Names one object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reference {
    pub resource: Resource,
    pub namespace: String,
    pub name: String,
}

impl Reference {
    /// Resolves a reference from an object in this namespace, if it names that type.
    pub(crate) fn to(
        resource: Resource,
        named: &deployed::spec::ObjectRef,
        from: &str,
    ) -> Option<Self> {
        (named.kind == resource.kind).then(|| Self {
            resource,
            namespace: named.namespace_from(from).to_owned(),
            name: named.name.clone(),
        })
    }

    /// Names an object that was read.
    pub fn of(resource: Resource, object: &Value) -> Self {
        let [namespace, name] =
            ["namespace", "name"].map(|key| text(&object["metadata"][key]).unwrap_or_default());
        Self {
            resource,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }

    pub fn of_applier(applier: &Applier) -> Self {
        Self {
            resource: match applier.kind {
                ApplierKind::Flux => KUSTOMIZATION,
                ApplierKind::ArgoCd => APPLICATION,
            },
            namespace: applier.namespace.clone(),
            name: applier.name.clone(),
        }
    }

    pub fn of_claim(claim: &ClaimKey) -> Self {
        Self {
            resource: match claim.kind {
                ApplierKind::Flux => FLUX_CLAIM,
                ApplierKind::ArgoCd => ARGOCD_CLAIM,
            },
            namespace: claim.namespace.to_string(),
            name: claim.name.to_string(),
        }
    }

    /// Names come from other people's objects, so one that could change the URL's meaning is treated as missing.
    fn request(&self) -> Result<Request, ApiError> {
        if !is_valid(&self.namespace) || !is_valid(&self.name) {
            return Err(ApiError::NotFound(self.to_string()));
        }
        let root = match self.resource.api_version {
            "v1" => "api",
            _ => "apis",
        };
        Ok(Request::new(format!(
            "/{root}/{}/namespaces/{}/{}",
            self.resource.api_version, self.namespace, self.resource.plural
        )))
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}/{}", self.resource.kind, self.namespace, self.name)
    }
}

/// A failed request. The first field names the object.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ApiError {
    #[error("{0} does not exist, or its CRD is not installed")]
    NotFound(String),
    #[error("access to {0} is forbidden: {1}")]
    Forbidden(String, String),
    #[error("{0} kept changing while it was being patched")]
    Conflict(String),
    #[error("the request for {0} was rejected: {1}")]
    Rejected(String, String),
    /// A patch may or may not have been stored.
    #[error("the request for {0} failed: {1}")]
    Unavailable(String, String),
}

impl ApiError {
    fn new(subject: &impl fmt::Display, error: kube::Error) -> Self {
        let subject = subject.to_string();
        let kube::Error::Api(status) = error else {
            return Self::Unavailable(subject, error.to_string());
        };
        let message = status.message.clone();
        match status.code {
            403 => Self::Forbidden(subject, message),
            404 => Self::NotFound(subject),
            409 => Self::Conflict(subject),
            400 | 422 => Self::Rejected(subject, message),
            _ => Self::Unavailable(subject, message),
        }
    }
}

/// The client of one cluster; `None` while its KubeProvider is unusable.
#[derive(Clone)]
pub struct Api(pub Option<kube::Client>);

impl Api {
    pub async fn get(&self, object: &Reference) -> Result<Value, ApiError> {
        let request = object.request()?.get(&object.name, &GetParams::default());
        let answer = self.send(object, request).await;
        self.unless_unserved(object.resource, answer).await
    }

    /// Reads an object without its content.
    pub(crate) async fn get_metadata(&self, object: &Reference) -> Result<Value, ApiError> {
        let request = object.request()?;
        let request = request.get_metadata(&object.name, &GetParams::default());
        self.send(object, request).await
    }

    /// Sends a JSON merge patch and returns the patched object.
    pub async fn patch(&self, object: &Reference, patch: Value) -> Result<Value, ApiError> {
        let request = object.request()?;
        let request = request.patch(&object.name, &params(), &Patch::Merge(patch));
        self.send(object, request).await
    }

    /// Returns the object as a patch would leave it.
    pub(crate) async fn dry_run(
        &self,
        object: &Reference,
        patch: Value,
    ) -> Result<Value, ApiError> {
        let request = object.request()?;
        let request = request.patch(&object.name, &params().dry_run(), &Patch::Merge(patch));
        self.send(object, request).await
    }

    pub async fn patch_status(&self, object: &Reference, patch: Value) -> Result<Value, ApiError> {
        let patch = Patch::Merge(patch);
        let request = object.request()?;
        let request = request.patch_subresource("status", &object.name, &params(), &patch);
        self.send(object, request).await
    }

    /// Reads the object and sends the patch that `decide` returns for it, guarded by its resourceVersion. Returns the
    /// resulting object and whether it was patched.
    pub async fn update(
        &self,
        object: &Reference,
        mut decide: impl FnMut(&Value) -> Option<Value> + Send,
    ) -> Result<(Value, bool), ApiError> {
        for _ in 0..=MAX_CONFLICTS {
            let current = self.get(object).await?;
            let Some(mut patch) = decide(&current) else {
                return Ok((current, false));
            };
            patch["metadata"]["resourceVersion"] = current["metadata"]["resourceVersion"].clone();
            match self.patch(object, patch).await {
                Err(ApiError::Conflict(_)) => {}
                result => return result.map(|patched| (patched, true)),
            }
        }
        Err(ApiError::Conflict(object.to_string()))
    }

    /// Lists the objects of one name in all namespaces.
    pub async fn find(&self, resource: Resource, name: &str) -> Result<Vec<Value>, ApiError> {
        let subject = format!("{} {name}", resource.kind);
        if !is_valid(name) {
            return Err(ApiError::NotFound(subject));
        }
        let path = format!("/apis/{}/{}", resource.api_version, resource.plural);
        let params = ListParams::default().fields(&format!("metadata.name={name}"));
        let page = self
            .send(&subject, Request::new(path).list(&params))
            .await?;
        Ok(items(&page["items"]).cloned().collect())
    }

    /// Lists the metadata of the Secrets of a Helm release.
    pub async fn release_secrets(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<Vec<Value>, ApiError> {
        let secrets = Reference {
            resource: SECRET,
            namespace: namespace.to_owned(),
            name: format!("sh.helm.release.v1.{name}"),
        };
        let params = ListParams::default().labels(&format!("owner=helm,name={name}"));
        let page = self
            .send(&secrets, secrets.request()?.list_metadata(&params))
            .await?;
        Ok(items(&page["items"])
            .map(|it| it["metadata"].clone())
            .collect())
    }

    /// Lists the Secrets of a namespace that match a label selector.
    pub(crate) async fn labelled_secrets(
        &self,
        namespace: &str,
        selector: &str,
    ) -> Result<Vec<Value>, ApiError> {
        let secrets = Reference {
            resource: SECRET,
            namespace: namespace.to_owned(),
            name: SECRET.plural.to_owned(),
        };
        let params = ListParams::default().labels(selector);
        let page = self
            .send(&secrets, secrets.request()?.list(&params))
            .await?;
        Ok(items(&page["items"]).cloned().collect())
    }

    /// Reads a namespaced object of any type.
    pub async fn get_object(
        &self,
        served: &ServedType,
        id: &ResourceId,
    ) -> Result<Value, ApiError> {
        let root = if id.type_id.group.is_empty() {
            "api"
        } else {
            "apis"
        };
        let namespace = id.namespace.as_ref().map_or("", Namespace::as_str);
        let (version, plural) = (served.api_version(), &id.type_id.resource);
        let request = Request::new(format!("/{root}/{version}/namespaces/{namespace}/{plural}"));
        self.send(id, request.get(id.name.as_str(), &GetParams::default()))
            .await
    }

    /// Returns whether RBAC lets this client patch a type in all namespaces.
    pub async fn may_patch(&self, resource: Resource) -> Result<bool, ApiError> {
        let attributes =
            json!({"verb": "patch", "group": resource.group(), "resource": resource.plural});
        let review = json!({
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes},
        });
        let request = Request::new("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews")
            .create(&PostParams::default(), review.to_string().into_bytes());
        let answer = self.send(&"a SelfSubjectAccessReview", request).await?;
        Ok(answer["status"]["allowed"] == true)
    }

    /// Returns the version of the API server.
    pub async fn version(&self) -> Result<String, ApiError> {
        let answer = self.get_path("the cluster's version", "/version").await?;
        Ok(text(&answer["gitVersion"]).unwrap_or_default().to_owned())
    }

    /// Reads a path that names no object.
    pub(crate) async fn get_path(&self, subject: &str, path: &str) -> Result<Value, ApiError> {
        let request = http::Request::get(path)
            .body(Vec::new())
            .map_err(kube::core::request::Error::BuildRequest);
        self.send(&subject, request).await
    }

    /// Lists a type in all namespaces, page by page, and keeps what `select` returns.
    pub(crate) async fn list<T: Send>(
        &self,
        resource: Resource,
        select: impl Fn(&Value) -> Option<T> + Send + Sync,
    ) -> Result<Vec<T>, ApiError> {
        self.list_in(resource, None, select).await
    }

    /// Like [`list`](Self::list), in one namespace or in all.
    pub(crate) async fn list_in<T: Send>(
        &self,
        resource: Resource,
        namespace: Option<&str>,
        select: impl Fn(&Value) -> Option<T> + Send + Sync,
    ) -> Result<Vec<T>, ApiError> {
        let scope = namespace
            .map(|namespace| format!("namespaces/{namespace}/"))
            .unwrap_or_default();
        let path = format!("/apis/{}/{scope}{}", resource.api_version, resource.plural);
        let mut params = ListParams::default().limit(PAGE_SIZE);
        let mut selected = Vec::new();
        loop {
            let request = Request::new(path.as_str()).list(&params);
            let answer = self.send(&resource.plural, request).await;
            let page = self.unless_unserved(resource, answer).await?;
            selected.extend(items(&page["items"]).filter_map(&select));
            match text(&page["metadata"]["continue"]) {
                Some(token) => params = params.continue_token(token),
                None => return Ok(selected),
            }
        }
    }

    async fn send(
        &self,
        subject: &(impl fmt::Display + Sync),
        request: Result<http::Request<Vec<u8>>, kube::core::request::Error>,
    ) -> Result<Value, ApiError> {
        let unavailable = |cause: &str| ApiError::Unavailable(subject.to_string(), cause.into());
        let Some(client) = &self.0 else {
            return Err(unavailable("its KubeProvider is not usable"));
        };
        let request =
            request.map_err(|error| ApiError::Rejected(subject.to_string(), error.to_string()))?;
        match tokio::time::timeout(REQUEST_TIMEOUT, client.request::<Value>(request)).await {
            Ok(result) => result.map_err(|error| ApiError::new(subject, error)),
            Err(_) => Err(unavailable("the API server did not answer in time")),
        }
    }
}

fn is_valid(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte))
}

fn params() -> PatchParams {
    PatchParams {
        field_manager: Some(FIELD_MANAGER.to_owned()),
        ..PatchParams::default()
    }
}

/// Returns a string that is present and not empty.
pub fn text(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}

/// Iterates over a list that may be absent.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_change_the_path_of_a_request() {
        let named = |namespace: &str, name: &str| Reference {
            resource: GIT_REPOSITORY,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        };
        assert!(named("flux-system", "a.b-1").request().is_ok());
        for (namespace, name) in [("..", "a"), ("a/b", "c"), ("a", "b?watch=1"), ("", "a")] {
            assert!(named(namespace, name).request().is_err(), "{name}");
        }
    }
}
