//! Queues a reconcile when an actor publishes state that appears in an object's status.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use model::{GitBranchKey, KubeProviderKey, TargetKey};
use policy::status_floor::FLOOR;
use status_store::{
    BranchView, Directory, DirectoryReader, FolderState, Publication, Reader, SourceView,
    TargetView,
};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::object_key::NamespacedName;
use crate::routes::{Wake, Wakes};

/// Debounce for changes in the status store, so that a busy branch costs one status update a second.
const DEBOUNCE: Duration = Duration::from_secs(1);

/// Debounce for a change that only moves the number of pending edits between two non-zero values.
const COUNTS_DEBOUNCE: Duration = Duration::from_secs(5);

/// Debounce for a change that can make an object Ready.
const READY_DEBOUNCE: Duration = Duration::from_millis(5);

/// The objects to reconcile, each with its maximum delay.
type WakesWithin = BTreeMap<Wake, Duration>;

/// Pause between reads of a busy view, so that it is read only a few times per debounce period.
const PAUSE: Duration = Duration::from_millis(250);

/// Consecutive changes after which a view counts as busy. One edit causes fewer, and for those a pause would cost more
/// than reading them all.
const BUSY_AFTER: u32 = 8;

/// How often a view has changed since it was last quiet.
#[derive(Debug, Clone, Copy, Default)]
struct Streak(u32);

/// The result of waiting on one reader.
enum Changed {
    Branch(GitBranchKey, Reader<BranchView>, Streak),
    Source(KubeProviderKey, Reader<SourceView>, Streak),
    /// Its publisher is gone.
    Gone,
}

/// Follows the directory and every view in it until the token is cancelled.
pub(crate) async fn follow(
    mut directory: DirectoryReader,
    wakes: Wakes,
    shutdown: CancellationToken,
) {
    let mut seen = Seen::default();
    loop {
        let now = directory.now();
        wake_all(&wakes, seen.take_directory(&now)).await;
        let mut waiting = wait_for_all(&now);
        loop {
            tokio::select! { biased;
                () = shutdown.cancelled() => return,
                live = directory.changed() => {
                    if live { break } else { return }
                }
                Some(changed) = waiting.next() => match changed {
                    Changed::Branch(key, reader, streak) => {
                        wake_all(&wakes, seen.take_branch(&key, reader.now())).await;
                        // A start makes many changes in a row, and a pause would delay Ready.
                        let streak = if is_starting(&reader.now()) { Streak::default() } else { streak };
                        waiting.push(wait_for_branch(key, reader, streak));
                    }
                    Changed::Source(key, reader, streak) => {
                        wake_all(&wakes, seen.take_source(&key, reader.now())).await;
                        waiting.push(wait_for_source(key, reader, streak));
                    }
                    Changed::Gone => {}
                },
            }
        }
    }
}

async fn wake_all(wakes: &Wakes, all: WakesWithin) {
    for (wake, within) in all {
        wakes.send(wake, within).await;
    }
}

fn wait_for_all(directory: &Directory) -> FuturesUnordered<BoxFuture<'static, Changed>> {
    let branches = directory
        .branches
        .iter()
        .map(|(key, entry)| wait_for_branch(key.clone(), entry.view.clone(), Streak::default()));
    let sources = directory
        .sources
        .iter()
        .map(|(key, entry)| wait_for_source(key.clone(), entry.view.clone(), Streak::default()));
    branches.chain(sources).collect()
}

fn wait_for_branch(
    key: GitBranchKey,
    mut reader: Reader<BranchView>,
    streak: Streak,
) -> BoxFuture<'static, Changed> {
    Box::pin(async move {
        let streak = next_change(&mut reader, streak).await;
        streak.map_or(Changed::Gone, |streak| Changed::Branch(key, reader, streak))
    })
}

fn wait_for_source(
    key: KubeProviderKey,
    mut reader: Reader<SourceView>,
    streak: Streak,
) -> BoxFuture<'static, Changed> {
    Box::pin(async move {
        let streak = next_change(&mut reader, streak).await;
        streak.map_or(Changed::Gone, |streak| Changed::Source(key, reader, streak))
    })
}

/// Waits for the next change of a view; `None` once its publisher is gone.
async fn next_change<T>(reader: &mut Reader<T>, Streak(changes): Streak) -> Option<Streak> {
    let since = Instant::now();
    if changes >= BUSY_AFTER {
        tokio::time::sleep(PAUSE).await;
    }
    let is_live = reader.changed().await;
    let before = if since.elapsed() < DEBOUNCE {
        changes
    } else {
        0
    };
    is_live.then_some(Streak(before.saturating_add(1)))
}

/// The last seen view of every actor, used to find the objects that a change affects.
#[derive(Default)]
struct Seen {
    branches: BTreeMap<GitBranchKey, Arc<BranchView>>,
    sources: BTreeMap<KubeProviderKey, Arc<SourceView>>,
}

impl Seen {
    /// An actor that starts or stops affects all of its objects, and a view may have changed while it was not watched.
    fn take_directory(&mut self, directory: &Directory) -> WakesWithin {
        let mut wakes = WakesWithin::new();
        let gone: Vec<_> = self
            .branches
            .keys()
            .filter(|key| !directory.branches.contains_key(*key))
            .cloned()
            .collect();
        for key in gone {
            if let Some(view) = self.branches.remove(&key) {
                wakes.insert(Wake::GitBranch(NamespacedName::from(&key)), DEBOUNCE);
                wakes.extend(view.targets.keys().map(target).map(soon));
            }
        }
        let gone: Vec<_> = self
            .sources
            .keys()
            .filter(|key| !directory.sources.contains_key(*key))
            .cloned()
            .collect();
        for key in gone {
            if let Some(view) = self.sources.remove(&key) {
                wakes.extend(view.targets.keys().map(target).map(soon));
            }
        }
        for (key, entry) in &directory.branches {
            wakes.extend(self.take_branch(key, entry.view.now()));
        }
        for (key, entry) in &directory.sources {
            wakes.extend(self.take_source(key, entry.view.now()));
        }
        wakes
    }

    fn take_branch(&mut self, key: &GitBranchKey, view: Arc<BranchView>) -> WakesWithin {
        let before = self.branches.insert(key.clone(), Arc::clone(&view));
        branch_wakes(key, before.as_deref(), &view)
    }

    fn take_source(&mut self, key: &KubeProviderKey, view: Arc<SourceView>) -> WakesWithin {
        let before = self.sources.insert(key.clone(), Arc::clone(&view));
        let mut wakes = source_wakes(before.as_deref(), &view);
        if before.unwrap_or_default().unserved_sensitive != view.unserved_sensitive {
            wakes.insert(Wake::KubeProvider(NamespacedName::from(key)), DEBOUNCE);
        }
        wakes
    }
}

/// Returns the objects that a new branch view affects. Open windows and queues appear in no status.
fn branch_wakes(key: &GitBranchKey, before: Option<&BranchView>, now: &BranchView) -> WakesWithin {
    let mut wakes = WakesWithin::new();
    if let Some(within) = before.map_or(Some(READY_DEBOUNCE), |before| status_due(before, now)) {
        wakes.insert(Wake::GitBranch(NamespacedName::from(key)), within);
    }
    let common = |view: &BranchView| (view.publication.clone(), view.intake);
    let all = before.is_none_or(|before| common(before) != common(now));
    let before = before.map(|before| &before.targets);
    for (key, view) in &now.targets {
        let old = before.and_then(|before| before.get(key));
        if old.is_some_and(|old| old.last_commit != view.last_commit) {
            // After a push there is nothing left to batch, and pushes are already rate limited.
            wakes.insert(target(key), Duration::ZERO);
        } else if is_mirrored(view)
            && !old.is_some_and(|old| is_mirrored(old) && old.collections == view.collections)
        {
            wakes.insert(target(key), READY_DEBOUNCE);
        } else if all || old.is_none_or(|old| !is_same_but_for_counts(old, view)) {
            wakes.insert(target(key), DEBOUNCE);
        } else if old != Some(view) {
            wakes.insert(target(key), COUNTS_DEBOUNCE);
        }
    }
    wakes
}

/// Returns how soon the status of a GitBranch must be updated, if at all.
fn status_due(before: &BranchView, now: &BranchView) -> Option<Duration> {
    if before.base.is_none() && now.base.is_some() {
        return Some(READY_DEBOUNCE);
    }
    // The next process has only the status to tell it about the branch, and Events follow the status.
    let recorded = |view: &BranchView| {
        let proposal = view.pull_request.as_ref();
        proposal.map(|it| (it.branch.clone(), it.latest.clone()))
    };
    if recorded(before) != recorded(now) {
        return Some(Duration::ZERO);
    }
    if before.publication != now.publication
        || before.journal != now.journal
        || before.pull_request != now.pull_request
    {
        return Some(DEBOUNCE);
    }
    match (&before.base, &now.base) {
        (before, now) if before == now => None,
        // The previous observation was either published, so the rate limit delays this one, or awaits a reconcile that
        // covers both.
        (Some(before), Some(now)) => {
            let passed = now.proved_at.saturating_sub(before.proved_at);
            Some(Duration::from_millis(FLOOR.saturating_sub(passed)).max(DEBOUNCE))
        }
        (None, _) | (_, None) => Some(DEBOUNCE),
    }
}

/// Returns whether the folder is accepted and every first snapshot that has arrived is pushed.
fn is_mirrored(view: &TargetView) -> bool {
    view.folder == FolderState::Accepted
        && !view.collections.is_empty()
        && view.first_replay_published(view.collections.keys())
}

/// Returns whether a branch writer is on its way to the first push of a target.
fn is_starting(view: &BranchView) -> bool {
    let is_due = |target: &TargetView| {
        !is_mirrored(target) && !matches!(target.folder, FolderState::Refused(_))
    };
    view.publication == Publication::Healthy
        && view.window.is_none()
        && view.targets.values().any(is_due)
}

fn is_same_but_for_counts(before: &TargetView, now: &TargetView) -> bool {
    let TargetView {
        folder,
        layout,
        stale_recipients,
        broken,
        overrides,
        failing_appliers: _,
        uncompared,
        collections,
        retention,
        last_commit,
        pending_objects,
        resync_needed,
        unobserved,
        shared,
        unwritten,
        lost,
        waiting,
        undocumented,
        read_request: _,
        is_publishing: _,
        // These two only move checkpoints.
        unpublished_deletions: _,
        unpublished_edits: _,
        gaps: _,
    } = now;
    let waits = |count: usize| count > 0;
    waits(before.pending_objects) == waits(*pending_objects)
        && before.folder == *folder
        && before.layout == *layout
        && before.broken == *broken
        && before
            .overrides
            .iter()
            .filter(|it| it.is_in_the_way())
            .eq(overrides.iter().filter(|it| it.is_in_the_way()))
        && before.stale_recipients == *stale_recipients
        && before.uncompared == *uncompared
        && before.unwritten == *unwritten
        && before.lost == *lost
        && before.waiting == *waiting
        && before.undocumented == *undocumented
        && before.collections == *collections
        && before.retention == *retention
        && before.last_commit == *last_commit
        && before.resync_needed == *resync_needed
        && before.unobserved == *unobserved
        && before.shared == *shared
}

fn soon(wake: Wake) -> (Wake, Duration) {
    (wake, DEBOUNCE)
}

/// Returns the objects that a new source view affects.
fn source_wakes(before: Option<&SourceView>, now: &SourceView) -> WakesWithin {
    let mut wakes = WakesWithin::new();
    let all = before.is_none_or(|before| before.api != now.api);
    let before = before.map(|before| &before.targets);
    for (key, streams) in &now.targets {
        let old = before.and_then(|before| before.get(key));
        if all || old != Some(streams) {
            let is_streaming =
                !streams.streams.is_empty() && streams.streaming() == streams.streams.len();
            let within = if is_streaming {
                READY_DEBOUNCE
            } else {
                DEBOUNCE
            };
            wakes.insert(target(key), within);
            let rules = streams
                .rules
                .keys()
                .chain(old.iter().flat_map(|old| old.rules.keys()));
            wakes.extend(rules.map(|rule| (Wake::rule(rule), within)));
        }
    }
    wakes
}

fn target(key: &TargetKey) -> Wake {
    Wake::GitTarget(NamespacedName::from(key))
}

#[cfg(test)]
mod tests {
    use model::{BranchName, RepositoryUrl};
    use status_store::{
        ApiHealth, IntakeState, JournalState, Publication, PublicationErrorKind, TargetStreams,
        TargetView,
    };

    use super::*;

    fn object_key(name: &str) -> NamespacedName {
        NamespacedName::named("ns", name).unwrap()
    }

    fn view(targets: &[(&str, usize)]) -> BranchView {
        let of = |(name, pending): &(&str, usize)| {
            let view = TargetView {
                pending_objects: *pending,
                ..TargetView::default()
            };
            (TargetKey::from(&object_key(name)), view)
        };
        BranchView {
            appliers: std::collections::BTreeMap::new(),
            key: GitBranchKey::from(&object_key("live")),
            repository: RepositoryUrl::new("https://git.example.com/r")
                .unwrap()
                .id(),
            branch: BranchName::new("main").unwrap(),
            base: None,
            foreign: None,
            window: None,
            pending: Vec::new(),
            queued: 0,
            buffered_bytes: 0,
            publication: Publication::Healthy,
            intake: IntakeState::Open,
            drain: None,
            journal: JournalState::Healthy,
            pull_request: None,
            last_push: None,
            processed: BTreeMap::new(),
            targets: targets.iter().map(of).collect(),
        }
    }

    fn wakes(before: &BranchView, now: &BranchView) -> Vec<Wake> {
        let wakes = branch_wakes(&now.key, Some(before), now);
        assert!(wakes.values().all(|within| *within == DEBOUNCE));
        wakes.into_keys().collect()
    }

    #[test]
    fn count_changes_are_debounced_longer_unless_from_or_to_zero() {
        let within = |before: usize, now: usize| {
            let (before, now) = (view(&[("a", before)]), view(&[("a", now)]));
            let wakes = branch_wakes(&now.key, Some(&before), &now);
            wakes.get(&Wake::GitTarget(object_key("a"))).copied()
        };
        assert_eq!(within(0, 1), Some(DEBOUNCE));
        assert_eq!(within(1, 2), Some(COUNTS_DEBOUNCE));
        assert_eq!(within(7, 2), Some(COUNTS_DEBOUNCE));
        assert_eq!(within(2, 0), Some(DEBOUNCE));
        assert_eq!(within(2, 2), None);
    }

    #[test]
    fn a_commit_wakes_its_target_at_once() {
        let before = view(&[("a", 1), ("b", 0)]);
        let mut now = view(&[("a", 0), ("b", 0)]);
        let pushed = now
            .targets
            .get_mut(&TargetKey::from(&object_key("a")))
            .unwrap();
        pushed.last_commit = Some(model::CommitId::new("1".repeat(40)).unwrap());
        assert_eq!(
            branch_wakes(&now.key, Some(&before), &now),
            WakesWithin::from([(Wake::GitTarget(object_key("a")), Duration::ZERO)])
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_view_is_throttled_only_while_it_changes_rapidly() {
        let publisher = status_store::Publisher::new(0);
        let (mut reader, mut streak) = (publisher.reader(), Streak::default());
        let mut delay_after = async |quiet| {
            let (due, next) = (Instant::now() + quiet, *reader.now() + 1);
            let change = async {
                tokio::time::sleep_until(due).await;
                publisher.set(next)
            };
            streak = tokio::join!(next_change(&mut reader, streak), change)
                .0
                .unwrap();
            due.elapsed()
        };
        for _ in 0..BUSY_AFTER {
            assert_eq!(delay_after(Duration::ZERO).await, Duration::ZERO);
        }
        assert_eq!(delay_after(Duration::ZERO).await, PAUSE);
        assert_eq!(delay_after(Duration::ZERO).await, PAUSE);
        assert_eq!(delay_after(DEBOUNCE).await, Duration::ZERO);
        assert_eq!(delay_after(Duration::ZERO).await, Duration::ZERO);
    }

    #[test]
    fn a_push_wakes_its_branch_after_the_minimum_status_interval() {
        let at = |proved_at| BranchView {
            base: Some(status_store::BaseView {
                commit: None,
                proved_at,
                proved_by: status_store::ProvedBy::Push,
                parent: None,
            }),
            ..view(&[])
        };
        assert_eq!(status_due(&view(&[]), &at(0)), Some(READY_DEBOUNCE));
        assert_eq!(status_due(&at(0), &at(0)), None);
        assert_eq!(
            status_due(&at(0), &at(5_000)),
            Some(Duration::from_secs(55))
        );
        assert_eq!(status_due(&at(0), &at(90_000)), Some(DEBOUNCE));
    }

    #[test]
    fn a_new_branch_record_is_written_at_once_and_other_progress_soon() {
        let with = |change: fn(&mut status_store::PullRequestView)| {
            let mut proposal = status_store::PullRequestView::default();
            change(&mut proposal);
            BranchView {
                pull_request: Some(Arc::new(proposal)),
                ..view(&[])
            }
        };
        let before = with(|_| ());
        let created = with(|it| it.branch.is_created = true);
        let proposed = with(|it| it.progress = status_store::PullRequestProgress::Proposed);
        assert_eq!(status_due(&before, &before), None);
        assert_eq!(status_due(&before, &created), Some(Duration::ZERO));
        assert_eq!(status_due(&before, &proposed), Some(DEBOUNCE));
    }

    #[test]
    fn only_objects_whose_status_shows_the_change_are_woken() {
        let before = view(&[("a", 0), ("b", 0)]);
        let busy = BranchView {
            queued: 7,
            buffered_bytes: 9,
            ..before.clone()
        };
        assert!(wakes(&before, &busy).is_empty(), "queues are in no status");
        assert_eq!(
            wakes(&before, &view(&[("a", 1), ("b", 0)])),
            [Wake::GitTarget(object_key("a"))]
        );
        let failing = Publication::Failing {
            since: 1,
            fault: PublicationErrorKind::Unreachable,
            message: "m".to_owned(),
            attempts: 1,
            retry_at: 2,
        };
        let outage = BranchView {
            publication: failing,
            ..before.clone()
        };
        let all_dependants = [
            Wake::GitBranch(object_key("live")),
            Wake::GitTarget(object_key("a")),
            Wake::GitTarget(object_key("b")),
        ];
        assert_eq!(wakes(&before, &outage), all_dependants);
    }

    #[test]
    fn streams_wake_their_target_and_its_rules() {
        let rule = model::RuleKey::from(&object_key("rule"));
        let resolved = status_store::RuleResolution::Resolved {
            collections: Vec::new(),
            unresolved: Vec::new(),
        };
        let streams = TargetStreams {
            rules: BTreeMap::from([(rule, resolved)]),
            ..TargetStreams::default()
        };
        let before = SourceView {
            unserved_sensitive: [].into(),
            api: ApiHealth::Reachable {
                followable_types: 1,
            },
            targets: BTreeMap::from([(TargetKey::from(&object_key("a")), Arc::default())]),
        };
        let mut now = before.clone();
        now.targets
            .insert(TargetKey::from(&object_key("a")), Arc::new(streams));
        let woken: Vec<_> = source_wakes(Some(&before), &now).into_keys().collect();
        assert_eq!(
            woken,
            [
                Wake::GitTarget(object_key("a")),
                Wake::WatchRule(object_key("rule"))
            ]
        );
        assert!(source_wakes(Some(&now), &now).is_empty());
    }
}
