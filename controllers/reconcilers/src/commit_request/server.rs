//! Watches the CommitRequests of one cluster and runs one task for each.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crds::CommitRequest;
use crds::decode::Lenient;
use futures::StreamExt;
use futures::stream::select_all;
use kube::runtime::watcher::Event;
use kube::{Api, Client, ResourceExt};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::save::Step;
use super::{Metrics, status};
use crate::context::Context;
use crate::failure::has_code;
use crate::follow::relisting_watcher;
use crate::guard;
use crate::interruption::Interruption;
use crate::object_key::NamespacedName;
use crate::routes::Wake;
use crate::unreadable;

/// When a failed API call is tried again.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The cluster that a request was created on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The cluster that the operator runs in.
    Control,
    /// The cluster of this KubeProvider's kubeconfig.
    Source(NamespacedName),
}

/// One watched namespace; `None` is every namespace.
pub(crate) type Scope = Option<model::Namespace>;

/// A write that the credential may lack the permission for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verb {
    UpdateStatus,
    Patch,
    Delete,
}

/// A cluster whose requests are served.
pub(crate) struct Cluster {
    pub(crate) origin: Origin,
    pub(crate) client: Client,
    /// Identifies the credential of `client`.
    pub(crate) stamp: String,
    pub(crate) scopes: BTreeSet<Scope>,
    pub(crate) deletes_finished: bool,
    /// The writes that were forbidden when last tried, with their namespace.
    forbidden: Mutex<BTreeSet<(Verb, String)>>,
}

impl Cluster {
    pub(crate) fn new(
        origin: Origin,
        client: Client,
        stamp: String,
        scopes: BTreeSet<Scope>,
        deletes_finished: bool,
    ) -> Self {
        Self {
            origin,
            client,
            stamp,
            scopes,
            deletes_finished,
            forbidden: Mutex::default(),
        }
    }

    pub(super) fn control(client: Client) -> Self {
        Self::new(Origin::Control, client, String::new(), [None].into(), true)
    }

    /// Returns the API of the requests in a scope.
    pub(crate) fn api(client: &Client, scope: &Scope) -> Api<Lenient<CommitRequest>> {
        match scope {
            Some(namespace) => Api::namespaced(client.clone(), namespace.as_str()),
            None => Api::all(client.clone()),
        }
    }

    /// Returns the namespaces in which the status of a request could not be written.
    pub(crate) fn status_forbidden_in(&self) -> BTreeSet<String> {
        self.forbidden_in(&[Verb::UpdateStatus])
    }

    /// Returns the namespaces in which a finished request could not be stamped or deleted.
    pub(crate) fn deletion_forbidden_in(&self) -> BTreeSet<String> {
        self.forbidden_in(&[Verb::Patch, Verb::Delete])
    }

    fn forbidden_in(&self, verbs: &[Verb]) -> BTreeSet<String> {
        let forbidden = self.forbidden();
        let matching = forbidden.iter().filter(|(verb, _)| verbs.contains(verb));
        matching.map(|(_, namespace)| namespace.clone()).collect()
    }

    fn forbidden(&self) -> MutexGuard<'_, BTreeSet<(Verb, String)>> {
        self.forbidden
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// Serves the requests of one cluster.
pub(super) struct Server {
    pub(super) context: Arc<Context>,
    pub(super) cluster: Arc<Cluster>,
    pub(super) metrics: Metrics,
    /// Once cancelled, no further request is claimed.
    pub(super) stopping: CancellationToken,
    /// The requests that are claimed and not finished.
    pub(super) in_flight: TaskTracker,
}

/// The requests of one scope, by uid. Dropping a sender tells the request's task that it is deleted.
#[derive(Default)]
struct Watched {
    requests: HashMap<String, watch::Sender<Arc<CommitRequest>>>,
    /// The uids of the list that is being read.
    listed: HashSet<String>,
}

impl Server {
    pub(super) async fn run(self) {
        let server = Arc::new(self);
        let cluster = &server.cluster;
        let streams = cluster.scopes.iter().enumerate().map(|(index, scope)| {
            let api = Cluster::api(&cluster.client, scope);
            let events = relisting_watcher(api);
            events.map(move |event| (index, event)).boxed()
        });
        let mut events = select_all(streams.collect::<Vec<_>>());
        let mut scopes: HashMap<usize, Watched> = HashMap::new();
        let mut tasks = JoinSet::new();
        loop {
            tokio::select! {
                Some(ended) = tasks.join_next() => {
                    if ended.is_err() {
                        tracing::error!("the task of a CommitRequest panicked");
                    }
                }
                Some((index, event)) = events.next() => match event {
                    Ok(event) => {
                        if let Some(request) = scopes.entry(index).or_default().apply(event) {
                            tasks.spawn(Arc::clone(&server).supervise(request));
                        }
                    }
                    Err(error) => {
                        tracing::warn!(origin = ?cluster.origin, %error, "cannot watch CommitRequests; retrying");
                        server.wake_provider().await;
                    }
                },
                else => return,
            }
        }
    }

    /// Serves one request. After a panic it is resumed, as after a restart.
    async fn supervise(self: Arc<Self>, latest: watch::Receiver<Arc<CommitRequest>>) {
        while guard::catch(Arc::clone(&self).serve(latest.clone()))
            .await
            .is_none()
        {
            let request = Arc::clone(&latest.borrow());
            Box::pin(self.report_interruption(&request, Interruption::Panic)).await;
            tokio::time::sleep(RETRY_INTERVAL).await;
            if latest.has_changed().is_err() {
                return;
            }
        }
    }

    /// Serves one request until it is deleted.
    async fn serve(self: Arc<Self>, mut latest: watch::Receiver<Arc<CommitRequest>>) {
        let first_seen = Instant::now();
        let (mut is_done, mut has_served) = (false, false);
        loop {
            let request = Arc::clone(&latest.borrow_and_update());
            let wait = if let Err(cause) = unreadable::itself(&request.metadata) {
                Ok(Box::pin(self.report_interruption(&request, Interruption::Pause(cause))).await)
            } else if status::awaits_apply(&request) {
                match has_served || self.stopping.is_cancelled() {
                    true => Ok(None),
                    false => Box::pin(self.report_lost_apply(&request)).await,
                }
            } else if status::is_finished(&request) {
                is_done = true;
                Box::pin(self.delete_if_due(&request)).await
            } else if is_done || self.stopping.is_cancelled() {
                // After the outcome, the watch still delivers the phases that came before it.
                Ok(None)
            } else {
                // Boxed, so that the many finished requests keep small tasks.
                let step = Box::pin(self.step(&request, first_seen)).await;
                step.map(|step| match step {
                    Step::Wait(wait) => Some(wait),
                    Step::Done => {
                        (is_done, has_served) = (true, true);
                        None
                    }
                })
            };
            let wait = wait.unwrap_or_else(|error| {
                warn_retrying(&request, &error);
                Some(RETRY_INTERVAL)
            });
            let changed = match wait {
                Some(wait) => tokio::time::timeout(wait, latest.changed()).await.ok(),
                None => Some(latest.changed().await),
            };
            if let Some(Err(_deleted)) = changed {
                return;
            }
        }
    }

    /// Returns when to try again, if the status cannot be written.
    async fn report_interruption(
        &self,
        request: &CommitRequest,
        cause: Interruption,
    ) -> Option<Duration> {
        let (namespace, name) = (request.namespace().unwrap_or_default(), request.name_any());
        let api =
            Api::<Lenient<CommitRequest>>::namespaced(self.cluster.client.clone(), &namespace);
        let error = cause
            .report(&api, &name, None, self.context.wall())
            .await
            .err()?;
        tracing::warn!(namespace, name, %error, "cannot update a CommitRequest; retrying");
        Some(RETRY_INTERVAL)
    }

    pub(super) fn api(&self, request: &CommitRequest) -> Api<CommitRequest> {
        let namespace = request.namespace().unwrap_or_default();
        Api::namespaced(self.cluster.client.clone(), &namespace)
    }

    /// Records whether a write was permitted, for the KubeProvider's condition.
    pub(super) async fn note_permission<T>(
        &self,
        verb: Verb,
        request: &CommitRequest,
        result: &kube::Result<T>,
    ) {
        let entry = (verb, request.namespace().unwrap_or_default());
        let has_changed = match result {
            Ok(_) => self.cluster.forbidden().remove(&entry),
            Err(error) if has_code(error, 403) => {
                let is_new = self.cluster.forbidden().insert(entry);
                if is_new {
                    tracing::warn!(origin = ?self.cluster.origin, %error, "a write to a CommitRequest is forbidden");
                }
                is_new
            }
            Err(_) => false,
        };
        if has_changed {
            self.wake_provider().await;
        }
    }

    async fn wake_provider(&self) {
        if let Origin::Source(provider) = &self.cluster.origin {
            let wake = Wake::KubeProvider(provider.clone());
            self.context.wakes.send(wake, Duration::from_secs(1)).await;
        }
    }
}

impl Watched {
    /// Applies a watch event. Returns the request if it is new.
    fn apply(
        &mut self,
        event: Event<CommitRequest>,
    ) -> Option<watch::Receiver<Arc<CommitRequest>>> {
        match event {
            Event::Init => self.listed.clear(),
            Event::InitApply(request) => {
                self.listed.extend(request.uid());
                return self.update(request);
            }
            Event::InitDone => {
                let listed = std::mem::take(&mut self.listed);
                self.requests.retain(|uid, _| listed.contains(uid));
            }
            Event::Apply(request) => return self.update(request),
            Event::Delete(request) => drop(self.requests.remove(&request.uid()?)),
        }
        None
    }

    fn update(&mut self, request: CommitRequest) -> Option<watch::Receiver<Arc<CommitRequest>>> {
        let uid = request.uid()?;
        if let Some(known) = self.requests.get(&uid) {
            known.send_replace(Arc::new(request));
            return None;
        }
        let (sender, receiver) = watch::channel(Arc::new(request));
        self.requests.insert(uid, sender);
        Some(receiver)
    }
}

pub(super) fn warn_retrying(request: &CommitRequest, error: &kube::Error) {
    let (namespace, name) = (request.namespace(), request.name_any());
    tracing::warn!(namespace, name, %error, "cannot update a CommitRequest; retrying");
}
