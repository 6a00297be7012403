//! The actors and the reconcilers that drive them.

use std::fs::OpenOptions;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use client::WriteFence;
use reconcilers::{KubeConfigPolicy, Reconcilers, Stop};
use repository::{Limits, ProxyPolicy};
use status_store::DirectoryWriter;
use supervisor::{Supervisor, SupervisorHandle};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use writer::SystemClock;
use writer::journal::ExternalJournals;
use writer::journal::redis::RedisStore;
use writer::record::Recorder;

use super::{admission, push_receiver};
use crate::flags::value::Listen;
use crate::journal_secrets::{JournalSecrets, RecordSecrets};
use crate::leader_election::Leadership;
use crate::metrics::Metrics;
use crate::servers::Bound;
use crate::settings::{GitSettings, Settings};

/// Capacity of the queue of reports to be written as Events. It exceeds the number of commits in a full branch buffer,
/// because one push can publish all of them.
const OCCURRENCES: usize = 16 * 1024;
/// The bytes charged to the branch buffer for each pending item.
const ITEM_CHARGE: usize = 1024;
/// How long a branch writer waits for Redis when it starts, before it mirrors without the previous leader's journal.
const JOURNAL_RECOVERY_TIMEOUT: Duration = Duration::from_secs(20);

/// The running supervisor and reconcilers.
pub(super) struct Control {
    /// Cancelled once this process leads and has read the configuration.
    pub(super) loaded: CancellationToken,
    pub(super) keep_live: applier::keep_live::KeepLive,
    handle: SupervisorHandle,
    /// Whether the next leader gets the journals.
    is_journal_durable: bool,
    journal_secrets: Option<JournalSecrets>,
    reconcilers: JoinSet<()>,
    receiver: JoinSet<()>,
    supervisor: JoinSet<()>,
    stop_reconcilers: Stop,
    stop_supervisor: CancellationToken,
    stop_receiver: CancellationToken,
}

impl Control {
    /// Starts the supervisor, then the reconcilers, which wait until this process leads.
    pub(super) async fn start(
        settings: &Settings,
        directory: DirectoryWriter,
        leadership: Option<Leadership>,
        receiver: Option<Bound>,
        mirrors: &supervisor::RunningTargets,
        metrics: &mut Metrics,
    ) -> anyhow::Result<Self> {
        let fence = leadership.as_ref().map(Leadership::fence);
        let fence = fence.map(WriteFence::new).unwrap_or_default();
        // Everything that only the leader may write goes through this client, or one with the same fence.
        let kubeconfig = settings.source.kubeconfig.as_deref();
        let client = client::fenced_own_client(kubeconfig, fence.clone()).await?;
        let clock: Arc<dyn writer::Clock> = Arc::new(SystemClock::start());
        let (occurrences, announced) = mpsc::channel(OCCURRENCES);
        let data_dir = settings.git.data_folder.clone();
        std::fs::create_dir_all(&data_dir)
            .with_context(|| format!("cannot create the data directory {}", data_dir.display()))?;
        let excluded = vec![views::GROUP.to_owned()];
        let supervisor_settings = supervisor::Settings {
            data_dir,
            helm: settings.helm.clone(),
            branch: branch_settings(settings, clock.now().wall),
            source: source::Settings::documented(settings.source.sensitivity.clone(), excluded),
            clock: Arc::clone(&clock),
            occurrences,
            branch_metrics: metrics.branch.clone(),
            source_metrics: metrics.source.clone(),
            recorder: recorder(&settings.git)?,
            shutdown_budget: settings.git.cycle_timeout,
        };
        let (mut supervisor, handle) = Supervisor::new(supervisor_settings, directory);
        if let Some(leadership) = &leadership {
            supervisor.use_fence(leadership.fence());
            if let Some(redis) = &settings.journal_redis {
                supervisor.use_external_journals(ExternalJournals {
                    store: Arc::new(RedisStore::new(&redis.load()?)?),
                    fence: leadership.fence(),
                    recovery_timeout: JOURNAL_RECOVERY_TIMEOUT,
                });
            }
        }
        let journal_secrets = leadership
            .as_ref()
            .filter(|_| settings.has_journal_secrets)
            .map(|leadership| JournalSecrets::start(settings, client.clone(), leadership));
        if let Some(secrets) = &journal_secrets {
            supervisor.use_backup(secrets.backup.clone());
            let copy = RecordSecrets::new(settings, client.clone(), secrets.backup.clone());
            supervisor.use_record_copy(Box::new(copy));
        }
        supervisor.publish_mirrors_to(mirrors.clone());
        let reconcilers = Reconcilers::new(
            client.clone(),
            handle.clone(),
            reconciler_settings(settings, fence),
            clock,
            announced,
            &mut metrics.registrar,
        )?;
        let webhook = admission::keeper(settings, client, &reconcilers, mirrors);
        let mut control = Self {
            loaded: reconcilers.loaded(),
            keep_live: reconcilers.keep_live().clone(),
            handle,
            is_journal_durable: settings.journal_redis.is_some()
                || settings.git.is_data_folder_persistent,
            journal_secrets,
            reconcilers: JoinSet::new(),
            receiver: JoinSet::new(),
            supervisor: JoinSet::new(),
            stop_reconcilers: Stop::default(),
            stop_supervisor: CancellationToken::new(),
            stop_receiver: CancellationToken::new(),
        };
        let stop = control.stop_supervisor.clone();
        control.supervisor.spawn(supervisor.run(stop));
        if let Some(bound) = receiver {
            control.receiver.spawn(push_receiver::serve(
                bound,
                reconcilers.receiver_backend(),
                leadership.clone(),
                control.loaded.clone(),
                metrics.receiver.clone(),
                control.stop_receiver.clone(),
            ));
        }
        let stop = control.stop_reconcilers.clone();
        control.reconcilers.spawn(async move {
            if let Some(leadership) = leadership {
                tokio::select! {
                    () = stop.orders.cancelled() => return,
                    _ = leadership.acquired() => {}
                    never = reconcilers.stand_by(), if webhook.is_some() => match never {},
                }
            }
            let orders = stop.orders.clone();
            let keeping = async { orders.run_until_cancelled(webhook?.run()).await };
            tokio::select! {
                () = reconcilers.run(stop) => {}
                Some(never) = keeping => match never {},
            }
        });
        Ok(control)
    }

    /// Returns when a task exits unexpectedly.
    pub(super) async fn failed(&mut self) -> anyhow::Error {
        tokio::select! {
            Some(ended) = self.reconcilers.join_next() => match ended {
                Ok(()) => anyhow!("the reconcilers exited unexpectedly"),
                Err(_) => anyhow!("the reconcilers panicked"),
            },
            Some(ended) = self.receiver.join_next() => match ended {
                Ok(()) => anyhow!("the push receiver exited unexpectedly"),
                Err(_) => anyhow!("the push receiver panicked"),
            },
            Some(ended) = self.supervisor.join_next() => match ended {
                Ok(()) => anyhow!("the supervisor exited unexpectedly"),
                Err(_) => anyhow!("the supervisor panicked"),
            },
        }
    }

    /// Publishes the accepted changes while everything keeps running. Returns once it is safe to [`stop`](Self::stop).
    pub(super) async fn drain(&self) {
        if let Some(secrets) = &self.journal_secrets {
            self.handle.drain(true).await;
            if secrets.flush().await {
                return;
            }
        }
        self.handle.drain(self.is_journal_durable).await;
    }

    /// Ends the reconcilers and actors without a last write, for a process that has lost the Lease.
    pub(super) async fn abort(&mut self) {
        self.journal_secrets = None;
        self.supervisor.abort_all();
        self.reconcilers.shutdown().await;
        self.supervisor.shutdown().await;
    }

    /// Stops the reconcilers and watches, waits for the final pushes, then writes the resulting Events. The Lease is
    /// still held.
    pub(super) async fn stop(&mut self) {
        self.stop_reconcilers.orders.cancel();
        self.stop_supervisor.cancel();
        while self.supervisor.join_next().await.is_some() {}
        if let Some(secrets) = self.journal_secrets.take() {
            secrets.flush().await;
        }
        self.stop_reconcilers.reports.cancel();
        while self.reconcilers.join_next().await.is_some() {}
    }

    /// Stops the push receiver, which forwards deliveries to the next leader until then.
    pub(super) async fn stop_receiver(&mut self) {
        self.stop_receiver.cancel();
        while self.receiver.join_next().await.is_some() {}
    }
}

fn branch_settings(settings: &Settings, seed: u64) -> writer::Settings {
    let git = &settings.git;
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    writer::Settings {
        buffer_limit: usize::try_from(git.branch_buffer_bytes).unwrap_or(usize::MAX),
        item_charge: ITEM_CHARGE,
        push_cooldown: millis(git.push_interval),
        retry_first: 10_000,
        retry_longest: 300_000,
        refresh_interval: git.refresh_interval.map(millis),
        cycle_budget: millis(git.cycle_timeout),
        jitter_seed: seed,
        own_namespace: Some(settings.identity.namespace.clone()),
    }
}

fn reconciler_settings(settings: &Settings, write_fence: WriteFence) -> reconcilers::Settings {
    reconcilers::Settings {
        steady: Duration::from_secs(300),
        converging: Duration::from_secs(10),
        in_cluster: policy::InClusterConsent::of(settings.source.in_cluster_providers.clone()),
        kubeconfig: KubeConfigPolicy {
            allow_exec: settings.source.allow_kubeconfig_exec,
            allow_insecure_tls: settings.source.allow_kubeconfig_insecure_tls,
        },
        sensitivity: settings.source.sensitivity.clone(),
        allow_git_http: settings.git.allow_http_credentials,
        receiver_enabled: settings.servers.receiver != Listen::Off,
        helm_enabled: settings.helm.is_some(),
        commit_request_ttl: settings.commit_request_ttl,
        default_known_hosts: settings.git.default_known_hosts.clone(),
        allow_missing_known_hosts: settings.git.allow_missing_known_hosts,
        git_proxy: ProxyPolicy::FromEnvironment,
        attribution: settings.resolver.clone(),
        git_limits: Limits {
            call_timeout: settings.git.call_timeout,
            ..Limits::RECOMMENDED
        },
        namespace: settings.identity.namespace.clone(),
        lease_prefix: settings.lease_prefix.clone(),
        instance: settings.identity.pod_name.clone(),
        write_fence,
    }
}

fn recorder(git: &GitSettings) -> anyhow::Result<Option<Recorder>> {
    let Some(path) = &git.record_steps else {
        return Ok(None);
    };
    let file = OpenOptions::new()
        .create(true)
        .append(true)
        .open(path)
        .with_context(|| format!("cannot open the step record {}", path.display()))?;
    Ok(Some(Recorder::new(Box::new(file))))
}
