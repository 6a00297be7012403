//! Watches the metadata of the deployed objects that a target does not watch, and reports their edits as lost.
//!
//! No object is kept. Annotations, which can hold a Secret's data, are dropped once the applier's mark is read.

mod edits;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::TryStreamExt as _;
use kube::api::{ListParams, Request, WatchEvent, WatchParams};
use model::{
    ApplierOwner, ApplierRole, Capture, Namespace, ObjectName, ResourceId, Scope, ServedType,
    TargetKey, TypeId, Uid,
};
use serde_json::Value;
use tokio::task::JoinSet;
use writer::effect::LiveReference;
use writer::message::{RecordRequest, UnwatchedEdit};

use self::edits::Edits;
use super::inventory;
use super::observe::Observed;
use crate::context::Context;
use crate::object_key::NamespacedName;
use crate::routes::Wake;

const RETRY: Duration = Duration::from_secs(10);
/// RBAC need not allow these watches, so a denial is no failure.
const RETRY_IF_FORBIDDEN: Duration = Duration::from_secs(600);
const FORBIDDEN: u16 = 403;
/// The history since the watch's version has been compacted.
const GONE: u16 = 410;
/// Field managers have the time in whole seconds.
const CLOCK_SLACK: Duration = Duration::from_secs(2);

/// The running watches of one target. They end when this is dropped.
#[derive(Debug, Default)]
pub(super) struct Watches(BTreeMap<(TypeId, Scope), Running>);

#[derive(Debug)]
struct Running {
    capture: Arc<Capture>,
    is_failing: Arc<AtomicBool>,
    /// Has the one task of the watch, and aborts it when dropped.
    task: JoinSet<()>,
}

impl Running {
    fn start(watch: Watch) -> Self {
        let capture = Arc::clone(&watch.capture);
        let is_failing = Arc::clone(&watch.is_failing);
        let mut task = JoinSet::new();
        task.spawn(watch.run());
        Self {
            capture,
            is_failing,
            task,
        }
    }

    /// A watch ends only by a panic, and is then started again.
    fn has_ended(&mut self) -> bool {
        self.task.try_join_next().is_some()
    }
}

impl Watches {
    /// Returns the types of which an edit would go unnoticed.
    pub(super) fn failing(&self) -> BTreeSet<TypeId> {
        let failing = self
            .0
            .iter()
            .filter(|(_, running)| running.is_failing.load(Ordering::Relaxed));
        failing.map(|((type_id, _), _)| type_id.clone()).collect()
    }

    /// Starts and stops watches, to match what the running target leaves out.
    pub(super) fn keep(
        &mut self,
        context: &Arc<Context>,
        observed: &Observed,
        order: Option<&supervisor::MirrorOrder>,
    ) {
        let mut before = std::mem::take(&mut self.0);
        let (Some(order), Some(provider)) = (order, &observed.subject.provider_key) else {
            return;
        };
        let capture = &order.config.capture;
        before.retain(|_, running| !running.has_ended());

        for (served, scope) in inventory::unwatched(observed, &order.grant) {
            let key = (served.type_id.clone(), scope.clone());
            let running = before
                .remove(&key)
                .filter(|running| running.capture == *capture);
            let running = running.unwrap_or_else(|| {
                Running::start(Watch {
                    context: Arc::downgrade(context),
                    target: observed.key.clone(),
                    provider: provider.clone(),
                    served: Arc::new(served),
                    scope,
                    capture: Arc::clone(capture),
                    edits: Edits::since(jiff::Timestamp::now() - CLOCK_SLACK),
                    version: None,
                    is_failing: Arc::default(),
                })
            });
            self.0.insert(key, running);
        }
    }
}

struct Watch {
    context: Weak<Context>,
    target: TargetKey,
    provider: NamespacedName,
    served: Arc<ServedType>,
    scope: Scope,
    capture: Arc<Capture>,
    edits: Edits,
    /// Where the next request goes on.
    version: Option<String>,
    /// Whether its last request was rejected or not answered.
    is_failing: Arc<AtomicBool>,
}

impl Watch {
    async fn run(mut self) {
        while let Some(client) = self
            .context
            .upgrade()
            .map(|context| context.kube_clients.get(&self.provider))
        {
            let result = match client {
                Some(client) => self.follow(&client).await,
                None => Ok(RETRY),
            };
            let pause = match result {
                Ok(pause) => pause,
                Err(error) => self.take_error(&error).await,
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Returns the pause before the next request.
    async fn take_error(&mut self, error: &kube::Error) -> Duration {
        // Only the code is logged, because the text of an error could quote an annotation.
        let code = match error {
            kube::Error::Api(status) => status.code,
            _ => 0,
        };
        if code == GONE {
            self.version = None;
        } else if self.set_failing(true).await {
            tracing::warn!(target = %self.target, r#type = %self.served.type_id, code, "cannot watch the metadata, so edits of this type are not reported");
        }
        if code == FORBIDDEN {
            RETRY_IF_FORBIDDEN
        } else {
            RETRY
        }
    }

    /// Has the target's status updated if that is news, and returns whether it is.
    async fn set_failing(&self, is_failing: bool) -> bool {
        let is_news = self.is_failing.swap(is_failing, Ordering::Relaxed) != is_failing;
        if is_news && let Some(context) = self.context.upgrade() {
            let wake = Wake::GitTarget(NamespacedName::from(&self.target));
            context.wakes.send(wake, Duration::ZERO).await;
        }
        is_news
    }

    /// Reads events until the API server ends the request. Returns the pause before the next one.
    async fn follow(&mut self, client: &kube::Client) -> kube::Result<Duration> {
        let request = Request::new(self.path());
        if self.version.is_none() {
            let list = request.list_metadata(&ListParams::default().limit(1));
            let list: Value = client
                .request(list.map_err(kube::Error::BuildRequest)?)
                .await?;
            self.version = list["metadata"]["resourceVersion"]
                .as_str()
                .map(str::to_owned);
        }

        let watch = request.watch_metadata(
            &WatchParams::default(),
            self.version.as_deref().unwrap_or_default(),
        );
        let events = client
            .request_events::<Value>(watch.map_err(kube::Error::BuildRequest)?)
            .await?;
        self.set_failing(false).await;

        let mut events = std::pin::pin!(events);
        while let Some(event) = events.try_next().await? {
            match event {
                WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                    self.take(object, false).await;
                }
                WatchEvent::Deleted(object) => self.take(object, true).await,
                WatchEvent::Bookmark(bookmark) => {
                    self.version = Some(bookmark.metadata.resource_version);
                }
                WatchEvent::Error(status) => return Err(kube::Error::Api(status)),
            }
        }
        Ok(Duration::from_secs(1))
    }

    async fn take(&mut self, object: Value, is_deleted: bool) {
        self.version = object["metadata"]["resourceVersion"]
            .as_str()
            .map(str::to_owned);
        let found = self.find_edit(&object["metadata"], is_deleted);
        drop(object);

        let (Some((applier, edit)), Some(context)) = (found, self.context.upgrade()) else {
            return;
        };
        if let Some((lookup, _)) = context.observers.running(&self.target)
            && lookup.0.role(&applier, true).await == ApplierRole::Own
        {
            let _shutting_down = context
                .supervisor
                .update_record(&self.target, RecordRequest::Unwatched(edit))
                .await;
        }
    }

    fn find_edit(
        &mut self,
        metadata: &Value,
        is_deleted: bool,
    ) -> Option<(ApplierOwner, UnwatchedEdit)> {
        let id = ResourceId {
            type_id: self.served.type_id.clone(),
            namespace: metadata["namespace"]
                .as_str()
                .and_then(|name| Namespace::new(name).ok()),
            name: ObjectName::new(metadata["name"].as_str()?).ok()?,
        };
        if is_deleted || self.capture.exclude.excludes_object(&id) {
            self.edits.forget(&id);
            return None;
        }

        let applier = ApplierOwner::of(metadata.as_object()?, &id, &self.served.kind);
        let applier = applier.filter(|applier| !matches!(applier, ApplierOwner::Manager { .. }))?;
        let fields = self
            .edits
            .take(&id, &metadata["managedFields"], &self.capture)?;
        let live = LiveReference {
            served: Arc::clone(&self.served),
            uid: metadata["uid"].as_str().and_then(|uid| Uid::new(uid).ok()),
        };
        let fields = fields.into_iter().map(model::FieldName::from).collect();
        Some((applier, UnwatchedEdit { id, live, fields }))
    }

    fn path(&self) -> String {
        let TypeId { group, resource } = &self.served.type_id;
        let root = if group.is_empty() { "api" } else { "apis" };
        let namespace = match &self.scope {
            Scope::Namespace(namespace) => format!("namespaces/{namespace}/"),
            Scope::AllNamespaces | Scope::Cluster => String::new(),
        };
        format!(
            "/{root}/{}/{namespace}{resource}",
            self.served.api_version()
        )
    }
}
