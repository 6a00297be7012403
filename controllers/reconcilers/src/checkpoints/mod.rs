//! Stores the checkpoints of the watches in Leases in the operator's namespace, so that they outlive the Pod.

mod format;

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::coordination::v1::Lease;
use kube::api::PostParams;
use kube::{Api, ResourceExt};
use model::Uid;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::format::{SHARDS, lease_name, shard_of};
use crate::context::Context;
use crate::failure::has_code;
use crate::object_key::{self, NamespacedName};
use crate::routes::Wake;

/// How often the checkpoints advance. A busy type's history lasts about 75 seconds.
const INTERVAL: Duration = Duration::from_secs(2);
/// The shortest time between two rounds, when watches that start ask for one.
const MIN_INTERVAL: Duration = Duration::from_millis(200);
/// Limits the load on etcd. An installation that needs more gets older checkpoints.
const BYTES_PER_SECOND: f64 = 64.0 * 1024.0;
/// How often the checkpoints of deleted targets are removed.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Consecutive failed writes after which the targets report it.
const FAILURES_TO_REPORT: u32 = 3;
const TOO_LARGE: &str = "the checkpoints of this target do not fit into their Lease; select fewer types or namespaces, or use shorter selectors";

/// What the reconcilers need to know about the stored checkpoints.
#[derive(Default)]
pub(crate) struct CheckpointStatus {
    /// Cancelled once the stored checkpoints are restored, or have proved unreadable.
    pub(crate) restored: CancellationToken,
    errors: Mutex<[Problems; SHARDS]>,
}

/// The problems of one Lease.
#[derive(Default, Clone, PartialEq)]
struct Problems {
    write_error: Option<String>,
    /// The targets that do not fit.
    too_large: BTreeSet<Uid>,
}

impl CheckpointStatus {
    /// Returns why the checkpoints of a target are not being stored.
    pub(crate) fn error_of(&self, target: &Uid) -> Option<String> {
        let problems = &self.errors()[shard_of(target)];
        let too_large = problems
            .too_large
            .contains(target)
            .then(|| TOO_LARGE.to_owned());
        too_large.or_else(|| problems.write_error.clone())
    }

    fn errors(&self) -> MutexGuard<'_, [Problems; SHARDS]> {
        self.errors.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One Lease, as this process last saw it.
#[derive(Default)]
struct Shard {
    /// Absent while the Lease does not exist.
    resource_version: Option<String>,
    failures: u32,
}

struct Store {
    context: Arc<Context>,
    api: Api<Lease>,
}

/// Restores the checkpoints and keeps them stored. `drained` says that the branch writers have ended.
pub(crate) async fn run(context: Arc<Context>, drained: CancellationToken) {
    let api = Api::namespaced(context.client.clone(), context.settings.namespace.as_str());
    let store = Store { context, api };
    let restore = join_all((0..SHARDS).map(|index| store.restore(index)));
    let Some(mut shards) = drained.run_until_cancelled(restore).await else {
        return;
    };
    store.context.checkpoints.restored.cancel();
    drained.run_until_cancelled(store.keep(&mut shards)).await;
    store.context.supervisor.checkpoints().advance();
    let last = shards
        .iter_mut()
        .enumerate()
        .map(|(index, shard)| store.write(index, shard, true));
    join_all(last).await;
}

/// Waits for the stored checkpoints, and notes the targets that should have some. The GitTargets must be listed.
pub(crate) async fn await_restored(context: &Context) {
    context.checkpoints.restored.cancelled().await;
    for target in context.stores.git_targets.state() {
        let streams = target.status.as_ref().and_then(|it| it.streams.as_ref());
        if streams.is_some_and(|it| it.total > 0)
            && let Some(uid) = object_key::uid(target.as_ref())
            && let Some(created) = &target.metadata.creation_timestamp
        {
            let since = crate::convert::times::millis(created);
            context.supervisor.checkpoints().note_watched(uid, since);
        }
    }
}

impl Store {
    async fn restore(&self, index: usize) -> Shard {
        let name = self.name(index);
        // Watches that started without their checkpoints would overwrite them, so only a refusal ends the wait.
        let read = loop {
            match within(self.api.get_opt(&name)).await {
                Err(error) if !has_code(&error, 403) => {
                    tracing::warn!(lease = name, %error, "cannot read checkpoints; retrying");
                }
                read => break read,
            }
            sleep(INTERVAL).await;
        };
        let lease = read
            .inspect_err(|error| tracing::warn!(lease = name, %error, "cannot read checkpoints"));
        let lease = lease.ok().flatten();
        match lease.as_ref().map(format::decode) {
            Some(Ok(targets)) => self.context.supervisor.checkpoints().restore(targets),
            Some(Err(error)) => {
                tracing::warn!(lease = name, "ignoring the checkpoints in a Lease: {error}");
            }
            None => {}
        }
        Shard {
            resource_version: lease.and_then(|lease| lease.resource_version()),
            failures: 0,
        }
    }

    /// Writes the Leases whose checkpoints changed, the one that has waited longest first.
    async fn keep(&self, shards: &mut [Shard]) {
        let checkpoints = self.context.supervisor.checkpoints();
        let mut queue = VecDeque::new();
        let (mut cleanup_at, mut next_write_at) = (Instant::now(), Instant::now());
        loop {
            let mut changed = checkpoints.advance();
            if cleanup_at <= Instant::now() && self.context.stores_ready.is_cancelled() {
                let targets = self.context.stores.git_targets.state();
                let live: BTreeSet<_> = targets
                    .iter()
                    .filter_map(|it| object_key::uid(it.as_ref()))
                    .collect();
                changed.extend(checkpoints.retain(|uid| live.contains(uid)));
                cleanup_at = Instant::now() + CLEANUP_INTERVAL;
            }
            for index in changed.iter().map(shard_of) {
                if !queue.contains(&index) {
                    queue.push_back(index);
                }
            }
            let began = Instant::now();
            next_write_at = next_write_at.max(began);
            for _ in 0..queue.len() {
                let Some(index) = queue.pop_front_if(|_| next_write_at <= began + INTERVAL) else {
                    break;
                };
                let size = self.write(index, &mut shards[index], false).await;
                next_write_at += Duration::from_secs_f64(size as f64 / BYTES_PER_SECOND);
                if shards[index].failures > 0 {
                    queue.push_back(index);
                }
            }
            let earliest = Instant::now() + MIN_INTERVAL;
            if timeout(INTERVAL, checkpoints.due()).await.is_ok() {
                sleep(earliest.saturating_duration_since(Instant::now())).await;
            }
        }
    }

    /// Writes one Lease, and returns how many bytes that took.
    async fn write(&self, index: usize, shard: &mut Shard, is_last: bool) -> usize {
        let checkpoints = self.context.supervisor.checkpoints();
        let mut targets = checkpoints.export(|uid| shard_of(uid) == index, is_last);
        if targets.is_empty() && shard.resource_version.is_none() {
            shard.failures = 0;
            return 0;
        }
        let too_large = format::fit(&mut targets);
        let (mut lease, size) =
            format::encode(self.name(index), shard.resource_version.clone(), targets);
        let write_error = match within(self.put(&mut lease)).await {
            Ok(written) => {
                *shard = Shard {
                    resource_version: written.resource_version(),
                    failures: 0,
                };
                None
            }
            Err(error) => {
                shard.failures += 1;
                if shard.failures < FAILURES_TO_REPORT && !is_last {
                    return size;
                }
                Some(self.describe(index, &error))
            }
        };
        self.report(
            index,
            Problems {
                write_error,
                too_large,
            },
        )
        .await;
        size
    }

    async fn put(&self, lease: &mut Lease) -> kube::Result<Lease> {
        let (name, parameters) = (lease.name_any(), PostParams::default());
        let mut may_retry = true;
        loop {
            let written = match lease.metadata.resource_version {
                Some(_) => self.api.replace(&name, &parameters, lease).await,
                None => self.api.create(&parameters, lease).await,
            };
            match written {
                // Somebody deleted or edited it, an answer was lost, or etcd was restored.
                Err(error)
                    if std::mem::take(&mut may_retry)
                        && (has_code(&error, 404) || has_code(&error, 409)) =>
                {
                    let current = self.api.get_opt(&name).await?;
                    lease.metadata.resource_version = current.and_then(|it| it.resource_version());
                }
                written => return written,
            }
        }
    }

    fn describe(&self, index: usize, error: &kube::Error) -> String {
        let cause = match error {
            kube::Error::Api(status) if status.is_forbidden() => {
                format!(
                    "{}; allow the operator to get, create and update it",
                    status.message
                )
            }
            kube::Error::Api(status) => status.message.clone(),
            other => other.to_string(),
        };
        format!(
            "cannot write Lease {}/{}: {cause}",
            self.context.settings.namespace,
            self.name(index)
        )
    }

    /// Wakes the targets of a Lease if its problems have changed.
    async fn report(&self, index: usize, problems: Problems) {
        let before = std::mem::replace(
            &mut self.context.checkpoints.errors()[index],
            problems.clone(),
        );
        if before == problems {
            return;
        }
        if let Some(error) = problems.write_error {
            tracing::warn!("{error}");
        }
        for target in self.context.stores.git_targets.state() {
            if object_key::uid(target.as_ref()).is_some_and(|uid| shard_of(&uid) == index)
                && let Some(name) = NamespacedName::of(target.as_ref())
            {
                self.context
                    .wakes
                    .send(Wake::GitTarget(name), Duration::ZERO)
                    .await;
            }
        }
    }

    fn name(&self, index: usize) -> String {
        lease_name(&self.context.settings.lease_prefix, index)
    }
}

/// Applies a deadline that is short enough for a start and a stop, which wait for these requests.
async fn within<T>(request: impl Future<Output = kube::Result<T>>) -> kube::Result<T> {
    let answer = timeout(REQUEST_TIMEOUT, request).await;
    answer.unwrap_or_else(|elapsed| Err(kube::Error::Service(Box::new(elapsed))))
}
