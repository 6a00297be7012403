//! Reads the operator's views.

use crds::views::PlacementPreview;
use crds::views::placement::Action;
use kube::api::{GetParams, ListParams, Request};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cluster::{Cluster, code_of};

pub(crate) const VERSION: &str = "v1alpha1";

/// Returns the views of one target, in the order of their names.
pub(crate) fn list<T: DeserializeOwned>(
    cluster: &Cluster,
    plural: &str,
    namespace: &str,
    target: &str,
) -> anyhow::Result<Vec<T>> {
    let mut items = items(
        cluster,
        plural,
        Some(namespace),
        &format!("spec.gitTarget={target}"),
    )?;
    // A target of another namespace may have the same name.
    items.retain(|item| item["spec"]["gitTargetNamespace"].is_null());
    Ok(serde_json::from_value(items.into())?)
}

/// Returns the views about the objects of a namespace: the targets' own if those may be read, and otherwise the copies.
pub(crate) fn about<T: DeserializeOwned>(
    cluster: &Cluster,
    plural: &str,
    namespace: &str,
) -> anyhow::Result<Vec<T>> {
    let selector = format!("spec.object.namespace={namespace}");
    let items = match items(cluster, plural, None, &selector) {
        Err(error) if code_of(&error) == Some(403) => {
            items(cluster, plural, Some(namespace), &selector)
        }
        listed => listed,
    };
    Ok(serde_json::from_value(items?.into())?)
}

/// Returns the targets' own views about the objects of all namespaces.
pub(crate) fn everywhere<T: DeserializeOwned>(
    cluster: &Cluster,
    plural: &str,
) -> anyhow::Result<Vec<T>> {
    let mut items = items(cluster, plural, None, "")?;
    items.retain(|item| item["spec"]["gitTargetNamespace"].is_null());
    Ok(serde_json::from_value(items.into())?)
}

/// Explains why the edits of a namespace, or of all, cannot be read.
pub(crate) fn unanswered(
    cluster: &Cluster,
    error: &anyhow::Error,
    namespace: Option<&str>,
) -> anyhow::Error {
    match code_of(error) {
        // An uninstallation also removes the editor's rights, and the API server checks those first. A stopped operator
        // may have removed its APIService too.
        Some(403 | 404) if !are_served(cluster) => anyhow::anyhow!(
            "no operator is installed at {}, or the operator does not answer, so what became of your edits is not known",
            cluster.server
        ),
        Some(403) => match namespace {
            None => anyhow::anyhow!(
                "you may not read the edits of all namespaces; pass -n with a namespace in which you have the role view or edit"
            ),
            Some(namespace) => anyhow::anyhow!(
                "you may not read the edits of namespace {namespace}; pass -n with a namespace in which you have the role view or edit. {}",
                crate::operator::how_to_get_role(namespace, cluster.username().ok().as_deref())
            ),
        },
        _ => anyhow::anyhow!(
            "the operator does not answer, so what became of your edits is not known: {error:#}"
        ),
    }
}

/// Returns false only if the API server says that it has no such API group. Every user may ask that.
fn are_served(cluster: &Cluster) -> bool {
    let answer = cluster.get(&format!("/apis/{}", model::VIEWS_GROUP));
    answer.err().as_ref().and_then(code_of) != Some(404)
}

/// Returns a listed preview with its diff.
pub(crate) fn with_diff(
    cluster: &Cluster,
    preview: &PlacementPreview,
) -> anyhow::Result<PlacementPreview> {
    let (namespace, name) = (
        preview.metadata.namespace.as_deref(),
        preview.metadata.name.as_deref(),
    );
    let request = request("placementpreviews", namespace)
        .get(name.unwrap_or_default(), &GetParams::default())?;
    Ok(serde_json::from_value(cluster.request(request)?)?)
}

fn items(
    cluster: &Cluster,
    plural: &str,
    namespace: Option<&str>,
    selector: &str,
) -> anyhow::Result<Vec<Value>> {
    let mut list = cluster
        .request(request(plural, namespace).list(&ListParams::default().fields(selector))?)?;
    let mut items = list["items"]
        .as_array_mut()
        .map(std::mem::take)
        .unwrap_or_default();
    items.sort_by_cached_key(|item| item["metadata"]["name"].as_str().map(str::to_owned));
    Ok(items)
}

fn request(plural: &str, namespace: Option<&str>) -> Request {
    let namespace = namespace
        .map(|name| format!("namespaces/{name}/"))
        .unwrap_or_default();
    Request::new(format!(
        "/apis/{}/{VERSION}/{namespace}{plural}",
        model::VIEWS_GROUP
    ))
}

/// Returns whether the object differs from Git.
pub(crate) fn is_notable(preview: &PlacementPreview) -> bool {
    !matches!(
        preview.status.action,
        Action::None | Action::LeftOut | Action::Retained
    )
}
