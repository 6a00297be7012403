//! The task that projects the status store into view objects on demand.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aggregation::{ObjectKey, Revisions, SnapshotPublisher, SnapshotReader};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use jiff::Timestamp;
use model::{GitBranchKey, TargetKey};
use status_store::change_log::ChangeReader;
use status_store::{BranchEntry, BranchView, Directory, DirectoryReader, Explanations, Reader};
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use crate::change_projection::ChangeProjection;
use crate::listings::Listings;
use crate::queue::Queue;
use crate::{PlanSource, branch_status, git_override, refusal_explanation};

/// How many readers one projection serves, at most.
const READERS: usize = 256;
/// The least time between two projections for watches.
const PAUSE: Duration = Duration::from_millis(100);
/// How often what previews have kept is checked for expiry.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(30);

/// The shared state from which requests are served.
#[derive(Clone)]
pub struct Views {
    pub(crate) branch_statuses: SnapshotReader,
    pub(crate) refusals: SnapshotReader,
    pub(crate) overrides: SnapshotReader,
    pub(crate) changes: SnapshotReader,
    /// The change log is not projected before its first reader, because a view is much larger than its row.
    are_changes_read: Arc<AtomicBool>,
    pub(crate) planner: Arc<dyn PlanSource>,
    pub(crate) queue: Arc<Queue>,
    pub(crate) listings: Arc<Listings>,
    revisions: Arc<Revisions>,
    pub(crate) now: fn() -> Timestamp,
    readers: mpsc::Sender<oneshot::Sender<()>>,
    /// Has one receiver for each watch that waits for a change.
    watches: tokio::sync::watch::Sender<()>,
    watch_began: Arc<tokio::sync::Notify>,
}

impl Views {
    /// Waits until the views reflect the current status store. After the projector has ended they no longer change.
    pub(crate) async fn refresh(&self) {
        let (reader, projected) = oneshot::channel();
        if self.readers.send(reader).await.is_ok() {
            let _ended = projected.await;
        }
    }

    pub(crate) async fn refresh_with_changes(&self) {
        self.are_changes_read.store(true, Ordering::SeqCst);
        self.refresh().await;
    }

    /// Has the projector follow the status store until a view has a version above the given one.
    pub(crate) async fn follow(&self, view: &SnapshotReader, revision: u64) {
        let _waiting = self.watches.subscribe();
        self.watch_began.notify_one();
        view.newer_than(revision).await;
    }

    pub(crate) fn next_revision(&self) -> u64 {
        self.revisions.next((self.now)())
    }

    async fn until_watched(&self) {
        while self.watches.receiver_count() == 0 {
            self.watch_began.notified().await;
        }
    }
}

/// Projects the status store into view objects.
pub struct Projector {
    directory: DirectoryReader,
    views: Views,
    branch_statuses: SnapshotPublisher,
    refusals: SnapshotPublisher,
    overrides: SnapshotPublisher,
    changes: ChangeProjection,
    readers: mpsc::Receiver<oneshot::Sender<()>>,
    shown_directory: Arc<Directory>,
    branches: BTreeMap<GitBranchKey, Branch>,
}

/// A branch, and what was last projected of it.
struct Branch {
    reader: Reader<BranchView>,
    view: Arc<BranchView>,
    /// The targets that have refusals.
    refusals: BTreeMap<TargetKey, Refusals>,
    overrides: Vec<ObjectKey>,
}

struct Refusals {
    explanations: Option<Arc<Explanations>>,
    keys: Vec<ObjectKey>,
}

impl Projector {
    /// Prepares the views over a directory. `now` tells the time.
    pub fn new(
        directory: DirectoryReader,
        planner: Arc<dyn PlanSource>,
        now: fn() -> Timestamp,
    ) -> (Self, Views) {
        let revisions = Arc::new(Revisions::new());
        let branch_statuses = SnapshotPublisher::new(Arc::clone(&revisions), now());
        let refusals = SnapshotPublisher::new(Arc::clone(&revisions), now());
        let overrides = SnapshotPublisher::new(Arc::clone(&revisions), now());
        let changes = SnapshotPublisher::new(Arc::clone(&revisions), now());
        let (sender, readers) = mpsc::channel(READERS);
        let views = Views {
            branch_statuses: branch_statuses.reader(),
            refusals: refusals.reader(),
            overrides: overrides.reader(),
            changes: changes.reader(),
            are_changes_read: Arc::default(),
            planner,
            queue: Arc::new(Queue::new()),
            listings: Arc::default(),
            revisions,
            now,
            readers: sender,
            watches: tokio::sync::watch::Sender::new(()),
            watch_began: Arc::default(),
        };
        let projector = Self {
            changes: ChangeProjection::new(directory.changes(), changes),
            directory,
            views: views.clone(),
            branch_statuses,
            refusals,
            overrides,
            readers,
            shown_directory: Arc::default(),
            branches: BTreeMap::new(),
        };
        (projector, views)
    }

    /// Projects for each get or list, when the status store changes while a watch is open, and a last time when
    /// the token is cancelled.
    pub async fn run(mut self, cancel: CancellationToken) {
        let mut waiting = Vec::new();
        let mut expiry = tokio::time::interval(EXPIRY_INTERVAL);
        let mut not_before = tokio::time::Instant::now();
        loop {
            let for_watches = async {
                self.views.until_watched().await;
                tokio::time::sleep_until(not_before).await;
                status_store_changed(
                    &mut self.directory,
                    &mut self.changes.log,
                    &mut self.branches,
                )
                .await;
            };
            tokio::select! {
                () = cancel.cancelled() => return self.project(),
                1.. = self.readers.recv_many(&mut waiting, READERS) => self.project(),
                () = for_watches => {
                    self.project();
                    not_before = tokio::time::Instant::now() + PAUSE;
                }
                _ = expiry.tick() => {
                    self.views.listings.expire(Instant::now());
                    self.views.planner.expire();
                }
            }
            for reader in waiting.drain(..) {
                let _gone = reader.send(());
            }
        }
    }

    /// Projects the branches that have changed.
    fn project(&mut self) {
        let (directory, now) = (self.directory.now(), (self.views.now)());
        let is_new = !Arc::ptr_eq(&directory, &self.shown_directory);
        let mut old = OldKeys::default();
        self.branches.retain(|key, branch| {
            let stays = !is_new || directory.branches.contains_key(key);
            if !stays {
                old.statuses.push(branch_status::key_of(key));
                let refusals = std::mem::take(&mut branch.refusals).into_values();
                old.refusals.extend(refusals.flat_map(|one| one.keys));
                old.overrides.append(&mut branch.overrides);
            }
            stays
        });
        let (mut statuses, mut refusals, mut overrides) = (Vec::new(), Vec::new(), Vec::new());
        for (key, entry) in &directory.branches {
            let view = entry.view.now();
            let branch = self.branches.entry(key.clone());
            let branch = branch.or_insert_with(|| Branch::new(entry));
            if is_new {
                branch.reader = entry.view.clone();
            } else if Arc::ptr_eq(&branch.view, &view) {
                continue;
            }
            statuses.push(branch_status::project(key, entry, &view));
            let planner = self.views.planner.as_ref();
            if is_new || !has_same_overrides(&branch.view, &view) {
                overrides.extend(branch.take_overrides(&view, planner, &mut old.overrides));
            }
            refusals.extend(branch.take(view, planner, &mut old.refusals));
        }
        self.branch_statuses.replace(old.statuses, statuses, now);
        self.refusals.replace(old.refusals, refusals, now);
        self.overrides.replace(old.overrides, overrides, now);
        if self.views.are_changes_read.load(Ordering::SeqCst) {
            let targets = self
                .branches
                .values()
                .flat_map(|branch| &branch.view.targets);
            let lost = targets.map(|(key, target)| (key, &*target.lost)).collect();
            self.changes
                .project(self.views.planner.as_ref(), &lost, now);
        }
        self.shown_directory = directory;
    }
}

/// The objects that a projection replaces or removes.
#[derive(Default)]
struct OldKeys {
    statuses: Vec<ObjectKey>,
    refusals: Vec<ObjectKey>,
    overrides: Vec<ObjectKey>,
}

fn has_same_overrides(before: &BranchView, after: &BranchView) -> bool {
    let mut pairs = before.targets.values().zip(after.targets.values());
    before.targets.keys().eq(after.targets.keys())
        && pairs.all(|(old, new)| {
            old.overrides == new.overrides && old.failing_appliers == new.failing_appliers
        })
}

impl Branch {
    fn new(entry: &BranchEntry) -> Self {
        Self {
            reader: entry.view.clone(),
            view: entry.view.now(),
            refusals: BTreeMap::new(),
            overrides: Vec::new(),
        }
    }

    /// Returns the overrides of a new view, and adds the keys of the earlier ones to `old`.
    fn take_overrides(
        &mut self,
        view: &BranchView,
        planner: &dyn PlanSource,
        old: &mut Vec<ObjectKey>,
    ) -> Vec<aggregation::Object> {
        let targets = view.targets.iter();
        let objects = Vec::from_iter(
            targets.flat_map(|(key, target)| git_override::project(planner, key, target)),
        );
        old.append(&mut self.overrides);
        self.overrides
            .extend(objects.iter().map(|object| object.key.clone()));
        objects
    }

    /// Stores a new view. Returns the refusals of the targets whose refusals changed, and adds the keys of their
    /// earlier ones to `old`.
    fn take(
        &mut self,
        view: Arc<BranchView>,
        planner: &dyn PlanSource,
        old: &mut Vec<ObjectKey>,
    ) -> Vec<aggregation::Object> {
        let mut shown = std::mem::take(&mut self.refusals);
        let mut objects = Vec::new();
        for (key, target) in &view.targets {
            let explanations = planner.explanations(key);
            let is_same = shown.get(key).is_some_and(|shown| {
                shown.explanations.as_ref().map(Arc::as_ptr)
                    == explanations.as_ref().map(Arc::as_ptr)
                    && self.view.targets.get(key).is_some_and(|before| {
                        before.folder == target.folder
                            && before.unwritten == target.unwritten
                            && before.lost == target.lost
                    })
            });
            if is_same {
                self.refusals.extend(shown.remove_entry(key));
                continue;
            }
            let new = refusal_explanation::project(planner, key, target, explanations.as_deref());
            if !new.is_empty() {
                let keys = new.iter().map(|object| object.key.clone()).collect();
                let refusals = Refusals { explanations, keys };
                self.refusals.insert(key.clone(), refusals);
                objects.extend(new);
            }
        }
        old.extend(shown.into_values().flat_map(|refusals| refusals.keys));
        self.view = view;
        objects
    }
}

/// Waits until the directory, the change log or a branch publishes something.
async fn status_store_changed(
    directory: &mut DirectoryReader,
    log: &mut ChangeReader,
    branches: &mut BTreeMap<GitBranchKey, Branch>,
) {
    let readers = branches.values_mut().map(|branch| branch.reader.changed());
    let mut changes: FuturesUnordered<_> = readers.collect();
    let of_a_branch = async {
        // A writer that has ended says false; the directory tells when it is replaced.
        while let Some(changed) = changes.next().await {
            if changed {
                return true;
            }
        }
        false
    };
    tokio::select! {
        true = directory.changed() => {}
        true = log.changed() => {}
        true = of_a_branch => {}
        else => std::future::pending().await,
    }
}
