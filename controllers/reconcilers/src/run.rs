//! Wires the reconcilers together and runs them.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use crate::unreadable;
use applier::keep_live::{self, KeepLive};
use crds::{
    ArgoCDClaim, ClusterWatchRule, FluxClaim, GitBranch, GitProvider, GitReceiver, GitTarget,
    KubeProvider, WatchRule,
};
use futures::future::join_all;
use k8s_openapi::api::core::v1::Namespace;
use kube::runtime::reflector::{self, store::Writer};
use kube::{Api, Client, Resource};
use model::KubeProviderKey;
use serde::de::DeserializeOwned;
use status_store::metrics::{RegisterError, Registrar};
use supervisor::SupervisorHandle;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use writer::{HostLimiter, Occurrence};

use crate::applier_claim::dispatchers::{self, Dispatchers, Operator, Starts};
use crate::applier_claim::{self, Claim};
use crate::checkpoints;
use crate::claims::{self, ClaimRequests};
use crate::commit_request;
use crate::context::{Context, Stores, object_keys};
use crate::events::{EditReporter, EventRecorder, EventWriter};
use crate::fingerprint_key::FingerprintKeys;
use crate::first_pass::FirstPass;
use crate::follow::{self, Change};
use crate::git_branch::hosts::Hosts;
use crate::git_branch::push_notice::PushNotices;
use crate::git_receiver::{self, ReceiverBackend, Rejections, WebhookPaths};
use crate::git_target::observers::{self, Observers};
use crate::guard::Guard;
use crate::kind;
use crate::metrics::DroppedEvents;
use crate::routes::{self, Inboxes, Wake, Wakes};
use crate::settings::Settings;
use crate::{
    git_branch, git_provider, git_target, kube_provider, metrics, object_key, status_watch,
    watch_rule,
};

/// Maximum concurrent connection checks per Git host.
const MAX_CHECKS_PER_HOST: usize = 8;
/// Longest wait for the first reconciles, so that one Git host that hangs does not keep the views from everybody.
const FIRST_PASS_TIMEOUT: Duration = Duration::from_secs(10);

/// The reconcilers of every kind, ready to be run once.
pub struct Reconcilers {
    context: Arc<Context>,
    writers: Writers,
    inboxes: Inboxes,
    questions: ClaimRequests,
    events: EventWriter,
    edit_reporter: EditReporter,
    request_metrics: commit_request::Metrics,
    dispatcher_starts: Starts,
    observer_starts: observers::Starts,
    keeper: keep_live::Keeper,
    keep_live_store: keep_live::Store,
    loaded: CancellationToken,
}

/// Tokens that stop the reconcilers in two steps; the supervisor stops between them.
#[derive(Debug, Clone, Default)]
pub struct Stop {
    /// Stops the reconcile loops: no more supervisor calls or status writes.
    pub orders: CancellationToken,
    /// Stops the remaining tasks, after the Events from the drain are written.
    pub reports: CancellationToken,
}

/// Registers the metrics of the configuration objects without any object, for the reference.
///
/// # Errors
/// Returns the family that is registered already.
pub fn describe_metrics(registrar: &mut Registrar) -> Result<(), RegisterError> {
    metrics::DroppedEvents::register(registrar)?;
    commit_request::Metrics::register(registrar)?;
    applier::Metrics::register(registrar)?;
    keep_live::Metrics::register(registrar)?;
    metrics::register(registrar, stores().0)
}

/// The writing ends of the stores.
pub(crate) struct Writers {
    pub(crate) git_providers: Writer<GitProvider>,
    pub(crate) git_receivers: Writer<GitReceiver>,
    pub(crate) git_branches: Writer<GitBranch>,
    pub(crate) kube_providers: Writer<KubeProvider>,
    pub(crate) cluster_watch_rules: Writer<ClusterWatchRule>,
    pub(crate) git_targets: Writer<GitTarget>,
    pub(crate) watch_rules: Writer<WatchRule>,
    pub(crate) flux_claims: Writer<FluxClaim>,
    pub(crate) argocd_claims: Writer<ArgoCDClaim>,
    pub(crate) namespaces: Writer<Namespace>,
}

impl Reconcilers {
    /// Prepares the reconcilers and registers their metrics. `client` reaches the control cluster; `occurrences`
    /// carries the reports of branch writers that become Events.
    ///
    /// # Errors
    ///
    /// Returns the metric family that is registered already.
    pub fn new(
        client: Client,
        supervisor: SupervisorHandle,
        settings: Settings,
        clock: Arc<dyn writer::Clock>,
        occurrences: mpsc::Receiver<Occurrence>,
        registrar: &mut Registrar,
    ) -> Result<Self, RegisterError> {
        let (stores, writers) = stores();
        let (wakes, inboxes) = Wakes::channels();
        let (registry, questions) = claims::registry();
        metrics::register(registrar, stores.clone())?;
        let dropped = DroppedEvents::register(registrar)?;
        let (event_recorder, queue) = EventRecorder::new(dropped.clone());
        let edits = EventRecorder::new(dropped.clone());
        let edit_reporter = EditReporter {
            updates: supervisor.directory().subscribe_to_edits(),
            stores: stores.clone(),
            recorder: edits.0.clone(),
        };
        let events = EventWriter {
            client: client.clone(),
            instance: settings.instance.clone(),
            stores: stores.clone(),
            edits,
            queue,
            occurrences,
            dropped,
            written: VecDeque::new(),
        };
        let operator = Operator {
            supervisor: supervisor.clone(),
            stores: stores.clone(),
            wakes: wakes.clone(),
            event_recorder: event_recorder.clone(),
            edit_recorder: edit_reporter.recorder.clone(),
        };
        let (observers, observer_starts) = Observers::new(Arc::new(operator.clone()));
        let keep_live = KeepLive::new(Arc::clone(&clock), keep_live::Metrics::register(registrar)?);
        let fingerprint_key = FingerprintKeys::default();
        let keep_live_store = keep_live::Store::new(
            client.clone(),
            &settings.namespace,
            &settings.lease_prefix,
            fingerprint_key.for_protections(&client, &settings.namespace),
        );
        let keeper = keep_live::Keeper::new(
            keep_live.clone(),
            Arc::new(operator.clone()),
            client.clone(),
            keep_live_store.clone(),
            supervisor.directory().change_log(),
        );
        let apply_metrics = applier::Metrics::register(registrar)?;
        let (dispatchers, dispatcher_starts) =
            Dispatchers::new(client.clone(), operator, apply_metrics);
        let context = Context {
            client,
            stores,
            supervisor,
            registry,
            event_recorder,
            wakes,
            webhook_paths: WebhookPaths::default(),
            rejections: Rejections::default(),
            push_notices: PushNotices::default(),
            hosts: Hosts::default(),
            checkpoints: checkpoints::CheckpointStatus::default(),
            stores_ready: CancellationToken::new(),
            request_sources: commit_request::SourceClusters::default(),
            kube_clients: kube_provider::KubeClients::default(),
            dispatchers,
            observers,
            keep_live,
            settings,
            fingerprint_key,
            clock,
            asking: HostLimiter::new(MAX_CHECKS_PER_HOST, writer::host_limiter::LONGEST),
        };
        Ok(Self {
            context: Arc::new(context),
            writers,
            inboxes,
            questions,
            events,
            edit_reporter,
            request_metrics: commit_request::Metrics::register(registrar)?,
            dispatcher_starts,
            observer_starts,
            keeper,
            keep_live_store,
            loaded: CancellationToken::new(),
        })
    }

    /// Returns what the push receiver needs in order to verify and route deliveries.
    pub fn receiver_backend(&self) -> ReceiverBackend {
        ReceiverBackend(Arc::clone(&self.context))
    }

    /// Follows the leader's protections, so that a standby can answer for them.
    pub fn stand_by(&self) -> impl Future<Output = std::convert::Infallible> + Send + use<> {
        let (store, keep_live) = (self.keep_live_store.clone(), self.keep_live().clone());
        async move { store.follow(&keep_live).await }
    }

    /// Returns the protections of `spec.keepLive`, for the admission webhooks.
    pub fn keep_live(&self) -> &KeepLive {
        &self.context.keep_live
    }

    /// Returns a function that finds the first KubeProvider that uses the operator's own identity.
    pub fn in_cluster_provider(
        &self,
    ) -> impl Fn() -> Option<KubeProviderKey> + Send + Sync + use<> {
        let context = Arc::clone(&self.context);
        move || {
            let all = object_keys(context.stores.kube_providers.state_filter(|provider| {
                provider.spec.secret_ref.is_none() && crds::decode::is_readable(provider)
            }));
            all.iter()
                .map(KubeProviderKey::from)
                .filter(|key| context.settings.in_cluster.allows(key))
                .min()
        }
    }

    /// Returns a token that is cancelled once the configuration has been read and its actors run.
    pub fn loaded(&self) -> CancellationToken {
        self.loaded.clone()
    }

    /// Runs until both tokens are cancelled, or until a task exits unexpectedly.
    pub async fn run(mut self, stop: Stop) {
        self.keeper.restore().await;
        let context = self.context;
        let mut tasks = JoinSet::new();
        follow_everything(&mut tasks, &context, self.writers);
        tasks.spawn(claims::serve(
            self.questions,
            context.wakes.clone(),
            stop.reports.clone(),
        ));
        tasks.spawn(status_watch::follow(
            context.supervisor.directory().clone(),
            context.wakes.clone(),
            stop.reports.clone(),
        ));
        tasks.spawn(reconcile_everything(
            Arc::clone(&context),
            self.inboxes,
            self.loaded,
            stop.orders.clone(),
        ));
        tasks.spawn(git_target::edit_records::follow(Arc::clone(&context)));
        let resolver = context.settings.attribution.as_ref();
        if let Some(unresolved) = resolver.map(|it| it.unresolved().clone()) {
            tasks.spawn(kube_provider::authors::follow(
                Arc::clone(&context),
                unresolved,
            ));
        }
        if let Some(source) = resolver.and_then(|it| it.admission()) {
            tasks.spawn(kube_provider::admission_reviews::follow(
                Arc::clone(&context),
                source.coverage(),
            ));
        }
        let mut events = JoinSet::new();
        events.spawn(self.events.run(stop.reports.clone()));
        events.spawn(self.edit_reporter.run(stop.reports.clone()));
        events.spawn(checkpoints::run(Arc::clone(&context), stop.reports.clone()));
        events.spawn(commit_request::run(
            Arc::clone(&context),
            self.request_metrics,
            stop.clone(),
        ));
        events.spawn(dispatchers::run(self.dispatcher_starts, stop.clone()));
        events.spawn(observers::run(self.observer_starts, stop.reports.clone()));
        events.spawn(self.keeper.run(stop.reports.clone()));
        let ended = tokio::select! { biased;
            () = stop.orders.cancelled() => None,
            ended = tasks.join_next() => ended,
            ended = events.join_next() => ended,
        };
        match ended {
            None => {
                // Events look up their objects in the stores, so the watches run until the last Event is written.
                stop.reports.cancelled().await;
                while events.join_next().await.is_some() {}
            }
            Some(ended) => {
                let panicked = ended.is_err();
                tracing::error!(
                    panicked,
                    "a reconciler task exited; stopping the reconcilers"
                );
            }
        }
        tasks.shutdown().await;
    }
}

pub(crate) fn stores() -> (Stores, Writers) {
    let (git_providers, git_providers_writer) = reflector::store();
    let (git_receivers, git_receivers_writer) = reflector::store();
    let (git_branches, git_branches_writer) = reflector::store();
    let (kube_providers, kube_providers_writer) = reflector::store();
    let (cluster_watch_rules, cluster_watch_rules_writer) = reflector::store();
    let (git_targets, git_targets_writer) = reflector::store();
    let (watch_rules, watch_rules_writer) = reflector::store();
    let (flux_claims, flux_claims_writer) = reflector::store();
    let (argocd_claims, argocd_claims_writer) = reflector::store();
    let (namespaces, namespaces_writer) = reflector::store();
    let stores = Stores {
        git_providers,
        git_receivers,
        git_branches,
        kube_providers,
        cluster_watch_rules,
        git_targets,
        watch_rules,
        flux_claims,
        argocd_claims,
        namespaces,
    };
    let writers = Writers {
        git_providers: git_providers_writer,
        git_receivers: git_receivers_writer,
        git_branches: git_branches_writer,
        kube_providers: kube_providers_writer,
        cluster_watch_rules: cluster_watch_rules_writer,
        git_targets: git_targets_writer,
        watch_rules: watch_rules_writer,
        flux_claims: flux_claims_writer,
        argocd_claims: argocd_claims_writer,
        namespaces: namespaces_writer,
    };
    (stores, writers)
}

fn follow_everything(tasks: &mut JoinSet<()>, context: &Arc<Context>, writers: Writers) {
    follow(tasks, context, writers.git_providers, routes::git_provider);
    follow(tasks, context, writers.git_receivers, |change, _| {
        git_receiver::on_change(change)
    });
    follow(tasks, context, writers.git_branches, routes::git_branch);
    follow(
        tasks,
        context,
        writers.kube_providers,
        routes::kube_provider,
    );
    follow(
        tasks,
        context,
        writers.cluster_watch_rules,
        routes::cluster_watch_rule,
    );
    follow(tasks, context, writers.git_targets, routes::git_target);
    follow(tasks, context, writers.watch_rules, |change, _| {
        routes::watch_rule(change)
    });
    follow(tasks, context, writers.flux_claims, |change, stores| {
        applier_claim::watches::on_claim(change, Claim::flux, stores)
    });
    follow(tasks, context, writers.argocd_claims, |change, stores| {
        applier_claim::watches::on_claim(change, Claim::argocd, stores)
    });
    follow(tasks, context, writers.namespaces, routes::namespace);
}

/// Watches one kind in every namespace and wakes the objects that its routes return.
fn follow<K>(
    tasks: &mut JoinSet<()>,
    context: &Arc<Context>,
    writer: Writer<K>,
    route: fn(&Change<K>, &Stores) -> Vec<Wake>,
) where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    let api = Api::all(context.client.clone());
    let context = Arc::clone(context);
    tasks.spawn(async move {
        let changed = |change: Change<K>| {
            let mut wakes = route(&change, &context.stores);
            wakes.extend(unreadable::on_change(&change, &context.stores));
            let context = Arc::clone(&context);
            async move {
                for wake in wakes {
                    context.wakes.send(wake, Duration::ZERO).await;
                }
            }
        };
        follow::follow(api, writer, changed).await;
    });
}

/// Runs the loop of every kind, once every store is complete: a reference that is not in a store yet must not
/// be taken for one that does not exist.
async fn reconcile_everything(
    context: Arc<Context>,
    inboxes: Inboxes,
    loaded: CancellationToken,
    shutdown: CancellationToken,
) {
    if !complete(&context.stores).await || !drop_stray_stores(&context).await {
        return;
    }
    crate::checkpoints::await_restored(&context).await;
    context.stores_ready.cancel();
    let guard = Guard::new(&context);
    let own_context = || Arc::clone(&context);
    let stores = &context.stores;
    let git_providers =
        Arc::new(guard.wrap(git_provider::GitProviders(own_context()), Wake::GitProvider));
    let git_receivers = Arc::new(FirstPass::new(
        guard.wrap(git_receiver::GitReceivers(own_context()), Wake::GitReceiver),
        object_keys(stores.git_receivers.state()),
    ));
    let git_branches = Arc::new(FirstPass::new(
        guard.wrap(git_branch::GitBranches(own_context()), Wake::GitBranch),
        object_keys(stores.git_branches.state()),
    ));
    let kube_providers = Arc::new(FirstPass::new(
        guard.wrap(
            kube_provider::KubeProviders(own_context()),
            Wake::KubeProvider,
        ),
        object_keys(stores.kube_providers.state()),
    ));
    let cluster_rules = Arc::new(guard.wrap(
        watch_rule::ClusterWatchRules(own_context()),
        Wake::ClusterWatchRule,
    ));
    let git_targets = Arc::new(FirstPass::new(
        guard.wrap(git_target::GitTargets(own_context()), Wake::GitTarget),
        object_keys(stores.git_targets.state()),
    ));
    let claims = Arc::new(guard.wrap(
        applier_claim::ApplierClaims(own_context()),
        Wake::ApplierClaim,
    ));
    let watch_rules = Arc::new(guard.wrap(watch_rule::WatchRules(own_context()), Wake::WatchRule));
    let first_pass = async {
        git_receivers.finished().await;
        git_branches.finished().await;
        kube_providers.finished().await;
        git_targets.finished().await;
        context.supervisor.barrier().await;
    };
    let report_loaded = async {
        let is_complete = tokio::time::timeout(FIRST_PASS_TIMEOUT, first_pass)
            .await
            .is_ok();
        tracing::info!(is_complete, "read the configuration");
        loaded.cancel();
    };
    tokio::join!(
        shutdown.run_until_cancelled(report_loaded),
        kind::run(git_providers, inboxes.git_provider, shutdown.clone()),
        kind::run(
            Arc::clone(&git_receivers),
            inboxes.git_receiver,
            shutdown.clone()
        ),
        kind::run(
            Arc::clone(&git_branches),
            inboxes.git_branch,
            shutdown.clone()
        ),
        kind::run(
            Arc::clone(&kube_providers),
            inboxes.kube_provider,
            shutdown.clone()
        ),
        kind::run(cluster_rules, inboxes.cluster_watch_rule, shutdown.clone()),
        kind::run(
            Arc::clone(&git_targets),
            inboxes.git_target,
            shutdown.clone()
        ),
        kind::run(claims, inboxes.applier_claim, shutdown.clone()),
        kind::run(watch_rules, inboxes.watch_rule, shutdown.clone()),
    );
}

/// Removes the local stores of GitBranches that were deleted while the process was down. Returns `false` if the
/// supervisor has stopped.
async fn drop_stray_stores(context: &Context) -> bool {
    let branches = context.stores.git_branches.state();
    let live = branches
        .iter()
        .filter_map(|branch| object_key::uid(branch.as_ref()));
    context
        .supervisor
        .drop_stray_stores(live.collect())
        .await
        .is_ok()
}

/// Waits until every store is complete. Returns `false` when one never will be. Only one task may call it: a store
/// wakes only the last task that waited for it.
async fn complete(stores: &Stores) -> bool {
    use futures::FutureExt;
    let all = [
        stores.git_providers.wait_until_ready().boxed(),
        stores.git_receivers.wait_until_ready().boxed(),
        stores.git_branches.wait_until_ready().boxed(),
        stores.kube_providers.wait_until_ready().boxed(),
        stores.cluster_watch_rules.wait_until_ready().boxed(),
        stores.git_targets.wait_until_ready().boxed(),
        stores.watch_rules.wait_until_ready().boxed(),
        stores.flux_claims.wait_until_ready().boxed(),
        stores.argocd_claims.wait_until_ready().boxed(),
        stores.namespaces.wait_until_ready().boxed(),
    ];
    join_all(all).await.iter().all(Result::is_ok)
}
