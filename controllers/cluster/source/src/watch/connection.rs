//! LIST and watch requests for one collection, with their responses as events.

use std::sync::OnceLock;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use kube::Client;
use kube::api::{GetParams, ListParams, VersionMatch, WatchParams};
use kube::core::Request;
use model::{Collection, Scope, Selector, ServedType};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::cascade::{Parent, ParentState};
use super::session::{StartFrom, WatchEvent};
use super::{decode, pace};
use crate::api_error::{ApiError, ApiErrorKind};
use crate::settings::Settings;

/// How many objects one page of a list holds.
const PAGE_SIZE: u32 = 500;
/// How long the server keeps a history stream open. It sends a bookmark two seconds before the end.
pub(super) const HISTORY_SECONDS: u32 = 3;

/// The events of one connection, in order; an error is the last item.
pub(crate) type EventStream = BoxStream<'static, Result<WatchEvent, ApiError>>;

/// The API server operations that a watch needs.
pub(crate) trait CollectionApi: Send + Sync + 'static {
    /// Opens a stream.
    fn watch(&self, start_from: StartFrom) -> BoxFuture<'_, Result<EventStream, ApiError>>;

    /// Opens a stream of the events after a resourceVersion that lasts [`HISTORY_SECONDS`].
    fn history(
        &self,
        after: u64,
        selector: &Selector,
    ) -> BoxFuture<'_, Result<EventStream, ApiError>>;

    /// Reads one page of the collection. Only used after a streaming list has failed.
    fn list(&self, after: Option<String>) -> BoxFuture<'_, Result<Page, ApiError>>;

    /// Reads one page of the collection as it was at a resourceVersion.
    fn list_at(&self, version: u64, after: Option<String>)
    -> BoxFuture<'_, Result<Page, ApiError>>;

    /// Reads a namespace or the type's CRD. A type whose CRD is absent at the first call has none.
    fn parent<'a>(&'a self, parent: Parent<'a>) -> BoxFuture<'a, Result<ParentState, ApiError>>;
}

/// One page of a collection.
#[derive(Default)]
pub(crate) struct Page {
    pub(crate) objects: Vec<Map<String, Value>>,
    pub(crate) resource_version: String,
    /// The continue token, unless this is the last page.
    pub(crate) next: Option<String>,
}

/// One collection of a real API server.
pub(crate) struct KubeCollection {
    client: Client,
    served: ServedType,
    path: String,
    selector: Option<String>,
    session_seconds: u32,
    has_definition: OnceLock<bool>,
}

impl KubeCollection {
    pub(crate) fn new(
        client: Client,
        collection: &Collection,
        served: &ServedType,
        settings: &Settings,
    ) -> Self {
        // Jitter, so that watches that start together do not reconnect together.
        let share = 0.8 + 0.2 * pace::jitter(collection, 0);
        let session_limit = settings.session_limit.mul_f64(share);
        Self {
            client,
            served: served.clone(),
            path: path(collection, served),
            selector: label_selector(&collection.selector),
            session_seconds: u32::try_from(session_limit.as_secs()).unwrap_or(u32::MAX),
            has_definition: OnceLock::new(),
        }
    }

    async fn open(
        &self,
        start_from: StartFrom,
        label_selector: Option<String>,
        seconds: u32,
    ) -> Result<EventStream, ApiError> {
        let (initial_events, from) = match start_from {
            StartFrom::Replay => (true, String::new()),
            StartFrom::Resume { resource_version } => (false, resource_version),
        };
        let parameters = WatchParams {
            label_selector,
            field_selector: None,
            timeout: Some(seconds),
            bookmarks: true,
            send_initial_events: initial_events,
        };
        let request = Request::new(&self.path).watch(&parameters, &from);
        let request = request.map_err(kube::Error::BuildRequest)?;
        Ok(decode::events(self.client.request_stream(request).await?))
    }

    async fn definition(&self) -> Result<ParentState, ApiError> {
        let type_id = &self.served.type_id;
        if !type_id.group.contains('.') || self.has_definition.get() == Some(&false) {
            return Ok(ParentState::Unknown);
        }
        let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
        let state = self.state_of(path, &type_id.to_string()).await?;
        Ok(match self.has_definition.get_or_init(|| state.is_some()) {
            true => state.unwrap_or(ParentState::Deleted),
            false => ParentState::Unknown,
        })
    }

    /// Returns `None` if the object does not exist.
    async fn state_of(&self, path: &str, name: &str) -> Result<Option<ParentState>, ApiError> {
        let request = Request::new(path).get_metadata(name, &GetParams::default());
        let request = request.map_err(kube::Error::BuildRequest)?;
        let object = match self
            .client
            .request::<Value>(request)
            .await
            .map_err(ApiError::from)
        {
            Err(error) if error.kind == ApiErrorKind::NotServed => return Ok(None),
            Err(error) if error.kind == ApiErrorKind::Forbidden => {
                return Ok(Some(ParentState::Unknown));
            }
            object => object?,
        };
        let time = |key: &str| object["metadata"][key].as_str();
        Ok(Some(match time("deletionTimestamp") {
            Some(_) => ParentState::Deleted,
            None => ParentState::Created(time("creationTimestamp").unwrap_or_default().to_owned()),
        }))
    }

    async fn page(&self, version: Option<u64>, after: Option<String>) -> Result<Page, ApiError> {
        // A continue token contains the resourceVersion.
        let version = version.filter(|_| after.is_none());
        let parameters = ListParams {
            resource_version: version.map(|it| it.to_string()),
            version_match: version.map(|_| VersionMatch::Exact),
            label_selector: self.selector.clone(),
            limit: Some(PAGE_SIZE),
            continue_token: after,
            ..ListParams::default()
        };
        self.list_with(&parameters).await
    }

    pub(crate) async fn list_with(&self, parameters: &ListParams) -> Result<Page, ApiError> {
        let request = Request::new(&self.path).list(parameters);
        let request = request.map_err(kube::Error::BuildRequest)?;
        let list: List = self.client.request(request).await?;
        Ok(Page {
            resource_version: list.metadata.resource_version,
            next: Some(list.metadata.r#continue).filter(|token| !token.is_empty()),
            objects: list
                .items
                .into_iter()
                .flatten()
                .map(|item| self.with_type_meta(item))
                .collect(),
        })
    }

    /// Objects in a list come without the type, which the list as a whole carries.
    fn with_type_meta(&self, mut object: Map<String, Value>) -> Map<String, Value> {
        let named = [
            ("apiVersion", self.served.api_version()),
            ("kind", self.served.kind.clone()),
        ];
        for (key, value) in named {
            object.entry(key).or_insert(Value::String(value));
        }
        object
    }
}

impl CollectionApi for KubeCollection {
    fn watch(&self, start_from: StartFrom) -> BoxFuture<'_, Result<EventStream, ApiError>> {
        Box::pin(self.open(start_from, self.selector.clone(), self.session_seconds))
    }

    fn history(
        &self,
        after: u64,
        selector: &Selector,
    ) -> BoxFuture<'_, Result<EventStream, ApiError>> {
        let resource_version = after.to_string();
        Box::pin(self.open(
            StartFrom::Resume { resource_version },
            label_selector(selector),
            HISTORY_SECONDS,
        ))
    }

    fn list(&self, after: Option<String>) -> BoxFuture<'_, Result<Page, ApiError>> {
        Box::pin(self.page(None, after))
    }

    fn list_at(
        &self,
        version: u64,
        after: Option<String>,
    ) -> BoxFuture<'_, Result<Page, ApiError>> {
        Box::pin(self.page(Some(version), after))
    }

    fn parent<'a>(&'a self, parent: Parent<'a>) -> BoxFuture<'a, Result<ParentState, ApiError>> {
        match parent {
            Parent::Definition => Box::pin(self.definition()),
            Parent::Namespace(name) => Box::pin(async move {
                let state = self.state_of("/api/v1/namespaces", name.as_str()).await?;
                Ok(state.unwrap_or(ParentState::Deleted))
            }),
        }
    }
}

fn label_selector(selector: &Selector) -> Option<String> {
    (!selector.selects_all()).then(|| selector.as_str().to_owned())
}

fn path(collection: &Collection, served: &ServedType) -> String {
    let group = &collection.type_id.group;
    let root = if group.is_empty() {
        format!("/api/{}", served.version)
    } else {
        format!("/apis/{group}/{}", served.version)
    };
    let resource = &collection.type_id.resource;
    match &collection.scope {
        Scope::Cluster | Scope::AllNamespaces => format!("{root}/{resource}"),
        Scope::Namespace(namespace) => format!("{root}/namespaces/{namespace}/{resource}"),
    }
}

#[derive(Deserialize)]
struct List {
    metadata: ListMetadata,
    #[serde(default)]
    items: Option<Vec<Map<String, Value>>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ListMetadata {
    #[serde(default)]
    resource_version: String,
    #[serde(default)]
    r#continue: String,
}
