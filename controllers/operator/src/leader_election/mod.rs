//! Leader election with a Kubernetes Lease.
//!
//! Only the holder runs the reconcilers. It renews the Lease through its drain and releases it afterwards. While it
//! cannot renew, it keeps accepting changes and writes nothing; it exits only when another process has taken over.
//! The Lease also tells the other replicas where to forward requests.

mod candidate;
mod changes;
mod identity;
mod journals;
mod record;

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{anyhow, bail};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::Api;
use kube::api::PostParams;
use prometheus::IntGauge;
use serving::Leader;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use writer::cycle::Fence;

use crate::settings::Settings;
use candidate::{Action, Candidate, holder};
use identity::Identity;
use journals::Journals;
pub(crate) use record::Addresses;
use record::LeaderRecord;

/// How long releasing the Lease may delay the exit.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

/// How often a process that has released the Lease polls for its successor.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(500);

/// The time for which a renewal allows writes.
#[derive(Debug, Clone, Copy)]
struct Term {
    monotonic: Instant,
    /// The monotonic clock stops while a machine is suspended.
    wall: SystemTime,
}

/// Whether this process leads, and where the leader is otherwise.
#[derive(Debug, Clone)]
pub(crate) struct Leadership {
    term: watch::Receiver<Option<Term>>,
    /// The leader's extension API.
    pub(crate) api: watch::Receiver<Leader>,
    /// The leader's push receiver.
    pub(crate) receiver: watch::Receiver<Leader>,
}

impl Leadership {
    /// Returns once this process holds the Lease.
    pub(crate) async fn acquired(mut self) {
        let is_over = self.term.wait_for(Option::is_some).await.is_err();
        if is_over {
            std::future::pending::<()>().await;
        }
    }

    /// Returns whether this process has acquired the Lease and not given it up.
    pub(crate) fn is_acquired(&self) -> bool {
        self.term.borrow().is_some()
    }

    /// Returns the fence for pushes and for writes to clusters.
    pub(crate) fn fence(&self) -> Arc<dyn Fence> {
        Arc::new(self.clone())
    }
}

impl Fence for Leadership {
    fn allows_push(&self) -> bool {
        let term = *self.term.borrow();
        term.is_some_and(|end| Instant::now() < end.monotonic && SystemTime::now() < end.wall)
    }
}

/// The running election. Does nothing without `--leader-elect`.
pub(crate) struct Election {
    pub(crate) leadership: Option<Leadership>,
    task: JoinSet<anyhow::Result<()>>,
    stop: CancellationToken,
    released: CancellationToken,
}

impl Election {
    pub(crate) fn start(
        settings: &Settings,
        client: kube::Client,
        addresses: Addresses,
        is_leader: IntGauge,
    ) -> Self {
        let mut election = Self {
            leadership: None,
            task: JoinSet::new(),
            stop: CancellationToken::new(),
            released: CancellationToken::new(),
        };
        let Some(lease) = &settings.lease else {
            is_leader.set(1);
            return election;
        };
        let own = &settings.identity;
        let identity = Identity::load(&own.pod_name, &settings.git.data_folder);
        let journals = match settings.journal_redis {
            Some(_) => Journals::external(),
            None => Journals::in_directory(&settings.git.data_folder),
        };
        let elector = Elector {
            api: Api::namespaced(client, own.namespace.as_str()),
            name: lease.name.to_string(),
            candidate: Candidate::new(identity.name.clone(), lease.duration),
            record: LeaderRecord {
                holder: identity.name.clone(),
                addresses,
                journals: journals.id.clone(),
            },
            journals,
            _identity: identity,
            renewed: None,
            changes: None,
            reported_holder: None,
            term: watch::Sender::new(None),
            leader_api: watch::Sender::new(Leader::Unknown),
            leader_receiver: watch::Sender::new(Leader::Unknown),
            is_leader,
        };
        election.leadership = Some(Leadership {
            term: elector.term.subscribe(),
            api: elector.leader_api.subscribe(),
            receiver: elector.leader_receiver.subscribe(),
        });
        election
            .task
            .spawn(elector.run(election.stop.clone(), election.released.clone()));
        election
    }

    /// Returns once the Lease is lost or cannot be used.
    pub(crate) async fn failed(&mut self) -> anyhow::Error {
        match self.task.join_next().await {
            None | Some(Ok(Ok(()))) => std::future::pending().await,
            Some(Ok(Err(error))) => error,
            Some(Err(_)) => anyhow!("leader election panicked"),
        }
    }

    /// Releases the Lease. Call it after the last push. The next holder is followed until the election is dropped.
    pub(crate) async fn release(&mut self) {
        self.stop.cancel();
        let ended = self
            .released
            .run_until_cancelled(self.task.join_next())
            .await;
        if let Some(Some(Ok(Err(error)))) = ended {
            tracing::error!("{error:#}");
        }
    }
}

struct Elector {
    api: Api<Lease>,
    name: String,
    candidate: Candidate,
    record: LeaderRecord,
    journals: Journals,
    _identity: Identity,
    /// The Lease as the last renewal returned it, which saves reading it again.
    renewed: Option<Lease>,
    /// The watch on the Lease, while another process holds it.
    changes: Option<BoxStream<'static, ()>>,
    reported_holder: Option<String>,
    term: watch::Sender<Option<Term>>,
    leader_api: watch::Sender<Leader>,
    leader_receiver: watch::Sender<Leader>,
    is_leader: IntGauge,
}

impl Elector {
    async fn run(
        mut self,
        stop: CancellationToken,
        released: CancellationToken,
    ) -> anyhow::Result<()> {
        let ended = stop.run_until_cancelled(self.campaign()).await;
        self.term.send_replace(None);
        if self.candidate.has_led {
            self.follow(None);
        }
        if let Some(ended) = ended {
            return ended;
        }
        match tokio::time::timeout(RELEASE_TIMEOUT, self.release()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(lease = self.name, %error, "cannot release the Lease"),
            Err(_) => tracing::warn!(lease = self.name, "timed out releasing the Lease"),
        }
        released.cancel();
        // Requests keep arriving until the Service has dropped this replica.
        loop {
            self.wait_for_change(FOLLOW_INTERVAL).await;
            if let Ok(lease) = self.api.get_opt(&self.name).await {
                self.follow(lease.as_ref());
            }
        }
    }

    /// Waits until the Lease changes, at most for `interval`.
    async fn wait_for_change(&mut self, interval: Duration) {
        let watch = || changes::watch(self.api.clone(), &self.name);
        let changes = self.changes.get_or_insert_with(watch);
        let _unchanged = tokio::time::timeout(interval, changes.next()).await;
    }

    /// Publishes where the holder of the Lease is.
    fn follow(&self, lease: Option<&Lease>) {
        let Addresses { api, receiver } = record::addresses(lease);
        self.publish([api, receiver].map(|address| address.map_or(Leader::Unknown, Leader::At)));
    }

    fn publish(&self, [api, receiver]: [Leader; 2]) {
        self.is_leader.set((api == Leader::ThisProcess).into());
        for (sender, leader) in [(&self.leader_api, api), (&self.leader_receiver, receiver)] {
            sender.send_if_modified(|known| std::mem::replace(known, leader) != leader);
        }
    }

    /// Acquires and renews the Lease. Returns only with an error.
    async fn campaign(&mut self) -> anyhow::Result<()> {
        let duration = self.candidate.duration;
        let mut failing_since: Option<Instant> = None;
        loop {
            let error = match tokio::time::timeout(duration * 2 / 3, self.attempt()).await {
                Ok(Ok(Action::Claim | Action::Wait)) => None,
                Ok(Ok(Action::Resign)) => bail!(
                    "another process has taken over Lease {}; this process has stopped writing",
                    self.name
                ),
                Ok(Err(kube::Error::Api(status)))
                    if status.code == 403
                        && !self.candidate.has_led
                        && failing_since.is_some_and(|since| since.elapsed() > duration) =>
                {
                    bail!(
                        "cannot acquire Lease {}: {}; allow get, watch, create and update on leases.coordination.k8s.io \
                         in the operator's namespace",
                        self.name,
                        status.message
                    );
                }
                // Another process wrote first; the next attempt reads the new holder.
                Ok(Err(kube::Error::Api(status))) if status.code == 409 => None,
                Ok(Err(error)) => Some(error.to_string()),
                Err(_) => Some("the API server does not answer".to_owned()),
            };
            match (error, failing_since) {
                (Some(error), None) => {
                    failing_since = Some(Instant::now());
                    tracing::warn!(
                        lease = self.name,
                        error,
                        "cannot update the Lease; writes pause while it is not renewed"
                    );
                }
                (None, Some(_)) => {
                    failing_since = None;
                    tracing::info!(lease = self.name, "the Lease is reachable again");
                }
                (Some(_), Some(_)) | (None, None) => {}
            }
            let interval = duration * 2 / 15;
            if self.candidate.has_led {
                self.changes = None;
                tokio::time::sleep(interval).await;
            } else {
                self.wait_for_change(interval).await;
            }
        }
    }

    async fn attempt(&mut self) -> kube::Result<Action> {
        let lease = match self.renewed.take() {
            Some(lease) => Some(lease),
            None => self.api.get_opt(&self.name).await?,
        };
        let action = self.candidate.decide(lease.as_ref(), Instant::now());
        let current = lease.as_ref().and_then(holder).map(str::to_owned);
        if action == Action::Wait {
            self.follow(lease.as_ref());
        }
        match action {
            Action::Claim => self.claim(lease).await?,
            Action::Wait if current != self.reported_holder => {
                tracing::info!(lease = self.name, holder = current, "waiting for the Lease");
                self.reported_holder = current;
            }
            Action::Wait | Action::Resign => {}
        }
        Ok(action)
    }

    /// Writes the Lease, on condition that it is still as it was read.
    async fn claim(&mut self, before: Option<Lease>) -> kube::Result<()> {
        let Candidate {
            identity, duration, ..
        } = &self.candidate;
        // Counted from before the request, and a third shorter than others wait.
        let allowed = *duration * 2 / 3;
        let term = Term {
            monotonic: Instant::now() + allowed,
            wall: SystemTime::now() + allowed,
        };
        let exists = before.is_some();
        let mut lease = before.unwrap_or_default();
        let is_ours = holder(&lease) == Some(identity.as_str());
        if let Some(last) = LeaderRecord::last(&lease).filter(|_| !self.candidate.has_led) {
            self.journals.discard_if_overtaken(&last.journals);
        }
        self.record.write_to(&mut lease);
        let now = MicroTime(jiff::Timestamp::now());
        lease.metadata.name = Some(self.name.clone());
        let spec = lease.spec.get_or_insert_default();
        if !is_ours {
            spec.holder_identity = Some(identity.clone());
            spec.acquire_time = Some(now.clone());
            spec.lease_transitions = Some(
                spec.lease_transitions
                    .map_or(0, |count| count.saturating_add(1)),
            );
        }
        spec.renew_time = Some(now);
        spec.lease_duration_seconds = i32::try_from(duration.as_secs()).ok();
        let parameters = PostParams::default();
        self.renewed = Some(if exists {
            self.api.replace(&self.name, &parameters, &lease).await?
        } else {
            self.api.create(&parameters, &lease).await?
        });
        if !self.candidate.has_led {
            tracing::info!(lease = self.name, identity, "acquired the Lease");
            self.candidate.has_led = true;
        }
        self.term.send_replace(Some(term));
        self.publish([Leader::ThisProcess; 2]);
        Ok(())
    }

    async fn release(&mut self) -> kube::Result<()> {
        loop {
            let lease = self.api.get_opt(&self.name).await?;
            let is_ours = |lease: &Lease| holder(lease) == Some(self.candidate.identity.as_str());
            let Some(mut lease) = lease.filter(is_ours) else {
                return Ok(());
            };
            lease.spec.get_or_insert_default().holder_identity = None;
            match self
                .api
                .replace(&self.name, &PostParams::default(), &lease)
                .await
            {
                // A renewal that was cancelled arrived in between.
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                result => return result.map(drop),
            }
        }
    }
}
