//! Reads the operator's views of one target.

use std::fmt;

use kube::api::{ListParams, Request};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::cluster::Cluster;

const VERSION: &str = "v1alpha1";

/// A PlacementPreview, a GitChange or a RefusalExplanation.
#[derive(Deserialize)]
pub(crate) struct View<S> {
    pub(crate) spec: Spec,
    pub(crate) status: S,
}

#[derive(Deserialize)]
pub(crate) struct Spec {
    pub(crate) object: Option<Object>,
    /// Only a GitChange has one.
    pub(crate) operation: Option<String>,
}

#[derive(Default, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Object {
    pub(crate) api_version: String,
    pub(crate) kind: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

pub(crate) type Preview = View<PreviewStatus>;

#[derive(Deserialize)]
pub(crate) struct PreviewStatus {
    pub(crate) action: String,
    pub(crate) path: Option<String>,
    pub(crate) message: Option<String>,
}

/// Returns the items in the order of their names.
pub(crate) fn list<T: DeserializeOwned>(
    cluster: &Cluster,
    plural: &str,
    namespace: &str,
    target: &str,
) -> anyhow::Result<Vec<T>> {
    let path = format!(
        "/apis/{}/{VERSION}/namespaces/{namespace}/{plural}",
        model::VIEWS_GROUP
    );
    let params = ListParams::default().fields(&format!("spec.gitTarget={target}"));
    let mut list = cluster.request(Request::new(path).list(&params)?)?;

    let mut items = list["items"]
        .as_array_mut()
        .map(std::mem::take)
        .unwrap_or_default();
    items.sort_by_cached_key(|item| item["metadata"]["name"].as_str().map(str::to_owned));
    Ok(serde_json::from_value(items.into())?)
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            kind,
            namespace,
            name,
            ..
        } = self;
        match namespace.is_empty() {
            true => write!(f, "{kind} {name}"),
            false => write!(f, "{kind} {namespace}/{name}"),
        }
    }
}
