//! Recovery of events before a snapshot, and checkpoint advancement.

use super::*;
use crate::checkpoint::Checkpoint;

fn deleted(name: &str, version: u64) -> WatchEvent {
    WatchEvent::Deleted(object(name, version))
}

fn terminating(name: &str, version: u64) -> WatchEvent {
    let mut object = object(name, version);
    object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    WatchEvent::Modified(object)
}

pub(super) fn from(published: u64) -> ResumePoint {
    ResumePoint {
        collection: Collection {
            type_id: TypeId::new("", "configmaps"),
            scope: Scope::AllNamespaces,
            selector: Selector::everything(),
        },
        checkpoint: Checkpoint {
            published: Some(published),
            ..Checkpoint::default()
        },
    }
}

impl WatchFixture {
    /// Returns what the branch gets before the watch is idle.
    pub(super) async fn delivered(&mut self) -> Vec<String> {
        tokio::time::sleep(Duration::from_secs(20)).await;
        std::iter::from_fn(|| self.received.try_recv().ok()).collect()
    }

    fn version(&self) -> Option<u64> {
        self.cursor.borrow().version
    }
}

#[tokio::test(start_paused = true)]
async fn a_resync_delivers_the_events_that_its_snapshot_skipped() {
    let mut fixture = WatchFixture::start([
        Answer::Stream(vec![added("a", 1), added("b", 2), end(2)]),
        Answer::Stream(vec![added("a", 4), end(5), added("c", 6)]),
        Answer::History(vec![deleted("b", 3), modified("a", 4), added("c", 6)]),
        Answer::Stream(vec![added("a", 4), added("c", 6), end(7)]),
    ]);
    fixture.resync.notify_one();
    let expected = [
        "snapshot [a b] at 2",
        "DELETE b",
        "UPDATE a",
        "snapshot [a] at 5",
        "CREATE c",
    ];
    assert_eq!(fixture.delivered().await, expected);
    fixture.resync.notify_one();
    assert_eq!(fixture.delivered().await, ["snapshot [a c] at 7"]);
    assert_eq!(
        fixture.api.requests(),
        ["replay", "replay", "history 2", "replay"],
        "nothing differed the second time"
    );
    assert_eq!(
        fixture.counted("watch_recovery_total", "type_reconcile"),
        2.0
    );
}

#[tokio::test(start_paused = true)]
async fn an_outage_is_followed_by_a_list_that_is_delivered_only_if_history_does_not_explain_it() {
    let outage = || Answer::ApiError(ApiError::unavailable("no connection"));
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![added("a", 1), added("b", 2), end(2)]),
        outage(),
        Answer::Closing(vec![added("a", 3), added("b", 2), end(9)]),
        Answer::History(vec![modified("a", 3)]),
        outage(),
        // Restored from a backup, and other writes have passed the cursor.
        Answer::Stream(vec![added("a", 1), end(12)]),
        Answer::History(Vec::new()),
    ]);
    assert_eq!(
        fixture.delivered().await,
        [
            "snapshot [a b] at 2",
            "UPDATE a",
            "snapshot [a] at 12 after a gap"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_new_watch_takes_only_the_deletions_of_objects_that_are_still_absent() {
    let history = vec![
        modified("edited", 11),
        deleted("back", 12),
        terminating("stuck", 13),
        deleted("gone", 14),
        added("back", 15),
        terminating("stuck", 16),
        deleted("edited", 21),
    ];
    let listed = vec![
        added("back", 15),
        added("edited", 11),
        terminating("stuck", 16),
        end(20),
    ];
    let mut fixture = WatchFixture::resumed(
        [Answer::Stream(listed), Answer::History(history)],
        None,
        vec![from(10)],
    );
    let expected = [
        "recovered DELETE stuck",
        "recovered DELETE gone",
        "snapshot [back edited] at 20",
    ];
    assert_eq!(fixture.delivered().await, expected);
    assert_eq!(fixture.version(), Some(20));
}

#[tokio::test(start_paused = true)]
async fn history_that_is_gone_or_runs_backwards_is_a_gap() {
    let mut discarded = from(0);
    discarded.checkpoint.published = None;
    for (point, requests) in [(from(10), 2), (from(30), 1), (discarded, 1)] {
        let mut fixture = WatchFixture::resumed([Answer::Stream(vec![end(20)])], None, vec![point]);
        assert_eq!(fixture.delivered().await, ["snapshot [] at 20 after a gap"]);
        assert_eq!(fixture.api.requests().len(), requests);
    }
}

#[tokio::test(start_paused = true)]
async fn an_inherited_checkpoint_recovers_nothing_outside_its_collection() {
    let mut point = from(10);
    point.collection.scope = Scope::Namespace(Namespace::new("other").unwrap());
    let answers = [
        Answer::Stream(vec![end(20)]),
        Answer::History(vec![deleted("gone", 20)]),
    ];
    let mut fixture = WatchFixture::resumed(answers, None, vec![point]);
    assert_eq!(fixture.delivered().await, ["snapshot [] at 20"]);
}

#[tokio::test(start_paused = true)]
async fn the_same_objects_as_at_a_clean_stop_need_no_history() {
    let mut first =
        WatchFixture::start([Answer::Stream(vec![added("a", 1), end(2), added("b", 3)])]);
    first.delivered().await;
    let cursor = first.cursor.clone();
    first.stopped().await;
    let mut point = from(3);
    point.checkpoint.objects = cursor.borrow().objects;
    for (listed, requests) in [
        (vec![added("a", 1), added("b", 8), end(9)], 1),
        (vec![added("a", 1), end(9)], 2),
    ] {
        let mut next = WatchFixture::resumed([Answer::Stream(listed)], None, vec![point.clone()]);
        next.delivered().await;
        assert_eq!(next.api.requests().len(), requests);
    }
}

#[tokio::test(start_paused = true)]
async fn the_cursor_stays_behind_a_held_deletion_which_a_stop_waits_for() {
    for is_cancelled in [false, true] {
        let events = vec![
            added("a", 1),
            end(2),
            added("b", 3),
            deleted("a", 5),
            added("c", 6),
        ];
        let mut fixture = WatchFixture::attributed([Answer::Stream(events)], Some(&resolver()));
        assert_eq!(fixture.delivered().await, ["snapshot [a] at 2"]);
        assert_eq!(fixture.version(), Some(4));
        assert!(fixture.cursor.borrow().oldest_unaccepted.is_some());
        fixture.branch.paused.store(true, Ordering::SeqCst);
        if is_cancelled {
            fixture.cancel.cancel();
        } else {
            fixture.stop.cancel();
            tokio::time::sleep(Duration::from_secs(600)).await;
            fixture.branch.paused.store(false, Ordering::SeqCst);
            fixture.branch.resumed.notify_one();
        }
        assert_eq!(fixture.ended().await, WatchEnd::Stopped);
        let outcome = (
            fixture.delivered().await.len(),
            fixture.version(),
            fixture.cursor.borrow().objects.is_some(),
        );
        assert_eq!(
            outcome,
            if is_cancelled {
                (0, Some(4), false)
            } else {
                (3, Some(6), true)
            }
        );
    }
}

#[tokio::test(start_paused = true)]
async fn deletions_between_a_restart_of_the_server_and_the_reconnect_are_recovered() {
    let mut fixture = WatchFixture::start([
        Answer::Breaking(
            vec![added("a", 1), added("b", 2), end(2)],
            ApiError::unavailable("restarting"),
        ),
        Answer::Stream(vec![added("a", 702), end(1000)]),
    ]);
    *fixture.api.cache.lock().unwrap() = Some((700, vec![deleted("b", 701), modified("a", 702)]));
    assert_eq!(fixture.received().await, "snapshot [a b] at 2");
    assert_eq!(fixture.received().await, "recovered DELETE b");
    assert_eq!(fixture.received().await, "snapshot [a] at 1000");
}

#[tokio::test(start_paused = true)]
async fn an_inherited_checkpoint_is_read_under_its_own_selector() {
    let mut point = from(10);
    point.collection.selector = serde_json::from_value(json!("tier=a")).unwrap();
    let mut fixture = WatchFixture::resumed(
        [Answer::Stream(vec![end(20)]), Answer::History(Vec::new())],
        None,
        vec![point],
    );
    fixture.delivered().await;
    assert_eq!(fixture.api.requests(), ["replay", "history 10 tier=a"]);
}

#[tokio::test(start_paused = true)]
async fn a_resync_during_the_first_read_of_history_starts_it_again() {
    let listed = || Answer::Stream(vec![end(20)]);
    let answers = [
        listed(),
        Answer::History(Vec::new()),
        listed(),
        Answer::History(vec![deleted("gone", 20)]),
    ];
    let mut fixture = WatchFixture::resumed(answers, None, vec![from(10)]);
    fixture.resync.notify_one();
    assert_eq!(
        fixture.delivered().await,
        ["recovered DELETE gone", "snapshot [] at 20"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_watch_reports_a_version_only_once_no_change_waits_for_its_author() {
    let events = vec![added("a", 1), end(2), added("b", 3), deleted("a", 5)];
    let mut fixture = WatchFixture::attributed([Answer::Stream(events)], Some(&resolver()));
    let branch = Arc::clone(&fixture.branch);
    let reported = || branch.delivered_up_to.lock().unwrap().clone();

    assert_eq!(fixture.delivered().await, ["snapshot [a] at 2"]);
    assert!(reported().iter().all(|version| *version == 2));

    // Longer than the wait for an author.
    tokio::time::sleep(Duration::from_secs(120)).await;
    assert_eq!(fixture.delivered().await.len(), 2);
    assert_eq!(reported().last(), Some(&5));
    assert!(reported().len() <= 2, "a quiet watch reports nothing");
}
