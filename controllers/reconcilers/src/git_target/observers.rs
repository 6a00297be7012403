//! Starts and supervises the observer of each GitTarget.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use applier::Host;
use applier::observer::{Clients, DeploymentList, Findings, Handle, Observer, Subject};
use futures::future::BoxFuture;
use model::{ApplierOwner, ApplierRole, Sharing, TargetKey};
use source::{ApplierLookup, Appliers, ReadSecrets};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::object_key::NamespacedName;

/// How long the start of a target waits for the values of its appliers.
const OVERRIDES_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(3);

/// The handles of the running observers.
pub(crate) struct Observers {
    handles: Mutex<BTreeMap<TargetKey, (Subject, Arc<Lookup>)>>,
    /// Unbounded, because a target has at most one observer.
    starts: mpsc::UnboundedSender<Observer>,
    host: Arc<dyn Host>,
    /// By KubeProvider.
    deployments: Mutex<BTreeMap<Option<NamespacedName>, Arc<DeploymentList>>>,
}

/// The observers that wait to be run.
pub(crate) struct Starts(mpsc::UnboundedReceiver<Observer>);

/// An observer as watches use it.
struct Lookup(Handle);

impl Appliers for Lookup {
    fn role<'a>(&'a self, owner: &'a ApplierOwner, is_owned: bool) -> BoxFuture<'a, ApplierRole> {
        Box::pin(self.0.role(owner, is_owned))
    }

    fn known_role(&self, owner: &ApplierOwner) -> Option<ApplierRole> {
        self.0.known_role(owner)
    }

    fn are_remote(&self) -> bool {
        self.0.are_appliers_remote()
    }

    fn client(&self) -> Option<kube::Client> {
        self.0.client_of_appliers()
    }

    fn secrets(&self) -> ReadSecrets {
        let reader = Arc::clone(&self.0.secrets);
        Arc::new(move |owner, since| {
            let reader = Arc::clone(&reader);
            Box::pin(async move { reader.read(&owner, since).await })
        })
    }
}

impl Observers {
    pub(crate) fn new(host: Arc<dyn Host>) -> (Self, Starts) {
        let (starts, receiver) = mpsc::unbounded_channel();
        let handles = Mutex::default();
        (
            Self {
                handles,
                starts,
                host,
                deployments: Mutex::default(),
            },
            Starts(receiver),
        )
    }

    /// Returns the observer of a folder, and starts one from the `recorded` findings if none runs.
    pub(super) fn keep(
        &self,
        subject: Subject,
        clients: Clients,
        recorded: impl FnOnce() -> Findings,
    ) -> (ApplierLookup, Findings) {
        let mut handles = self.handles();
        let running = handles
            .get(&subject.target)
            .filter(|(known, it)| *known == subject && it.0.is_running());
        let lookup = match running {
            Some((_, lookup)) => {
                lookup.0.use_clients(clients);
                Arc::clone(lookup)
            }
            None => {
                let mut findings = recorded();
                if let Some((_, earlier)) = handles.get(&subject.target) {
                    findings.keep_builds_of(earlier.0.findings());
                }
                let (observer, handle) =
                    Observer::new(subject.clone(), findings, Arc::clone(&self.host));
                handle.use_clients(clients);
                let _shutting_down = self.starts.send(observer);
                let lookup = Arc::new(Lookup(handle));
                handles.insert(subject.target.clone(), (subject, Arc::clone(&lookup)));
                lookup
            }
        };
        let findings = lookup.0.findings();
        (ApplierLookup(lookup), findings)
    }

    pub(super) fn deployments(&self, provider: Option<NamespacedName>) -> Arc<DeploymentList> {
        let mut lists = self
            .deployments
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        lists.retain(|_, list| Arc::strong_count(list) > 1);
        Arc::clone(lists.entry(provider).or_default())
    }

    /// Returns the findings with the appliers' values, as far as those can be read at once.
    pub(super) async fn with_overrides(
        &self,
        target: &TargetKey,
        clients: impl Fn() -> Clients,
    ) -> Option<Findings> {
        let lookup = Arc::clone(&self.handles().get(target)?.1);
        lookup
            .0
            .findings()
            .appliers
            .values()
            .find(|found| found.build.is_some())?;

        let read = async {
            // After a start, the KubeProvider may not have been reconciled yet.
            while clients().source.is_none() {
                tokio::time::sleep(OVERRIDES_TIMEOUT / 60).await;
            }
            lookup.0.use_clients(clients());
            lookup.0.read_overrides().await;
        };
        let _unreachable = tokio::time::timeout(OVERRIDES_TIMEOUT, read).await;
        Some(lookup.0.findings())
    }

    pub(super) fn running(&self, target: &TargetKey) -> Option<(ApplierLookup, Findings)> {
        let lookup = Arc::clone(&self.handles().get(target)?.1);
        let findings = lookup.0.findings();
        Some((ApplierLookup(lookup), findings))
    }

    /// Tells a target's observer what the supervisor and the status know about the folder.
    pub(super) fn confirm(&self, target: &TargetKey, sharing: Option<&Sharing>) {
        if let Some((_, lookup)) = self.handles().get(target) {
            lookup.0.confirm(sharing);
        }
    }

    /// Returns what a target's observer has found out about this applier of a claim.
    pub(crate) fn of_claimed(
        &self,
        target: &TargetKey,
        applier: &model::Applier,
    ) -> Option<Findings> {
        let handles = self.handles();
        let (subject, lookup) = handles.get(target)?;
        (subject.claimed.as_ref() == Some(applier)).then(|| lookup.0.findings())
    }

    /// Lets a target's observer end once its watches have.
    pub(super) fn stop(&self, target: &TargetKey) {
        self.handles().remove(target);
    }

    fn handles(&self) -> MutexGuard<'_, BTreeMap<TargetKey, (Subject, Arc<Lookup>)>> {
        self.handles.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs the observers until the branch writers have stopped.
pub(crate) async fn run(Starts(mut starts): Starts, stop: CancellationToken) {
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! { biased;
            () = stop.cancelled() => return tasks.shutdown().await,
            Some(observer) = starts.recv() => drop(tasks.spawn(observer.run())),
            Some(ended) = tasks.join_next() => {
                if ended.is_err() {
                    tracing::error!("an observer panicked; the target's next reconcile starts another");
                }
            }
        }
    }
}
