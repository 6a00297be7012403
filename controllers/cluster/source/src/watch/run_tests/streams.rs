//! Resuming, replaying and listing a collection, and the faults of each.

use super::*;

#[tokio::test(start_paused = true)]
async fn a_closed_stream_resumes_from_its_cursor() {
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![added("b", 1), added("a", 2), end(3), modified("a", 4)]),
        Answer::Closing(vec![modified("a", 5)]),
        Answer::Stream(vec![modified("a", 6)]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [a b] at 3");
    for _ in 0..3 {
        assert_eq!(fixture.received().await, "UPDATE a");
    }
    assert_eq!(fixture.api.requests(), ["replay", "resume 4", "resume 5"]);
    assert_eq!(
        fixture.counted("watch_recovery_total", "cursor_resume"),
        2.0
    );
    assert_eq!(fixture.counted("watch_events_total", "routed"), 3.0);
    assert_eq!(fixture.stopped().await, WatchEnd::Stopped);
}

#[tokio::test(start_paused = true)]
async fn a_change_that_waits_for_its_author_holds_back_only_its_object_and_the_cursor() {
    let resolver = resolver();
    let fact = |name: &str, version: &str| attribution::Fact {
        started_at: 0,
        finished_at: 0,
        route: "r".to_owned(),
        type_id: TypeId::new("", "configmaps"),
        namespace: "a".to_owned(),
        name: name.to_owned(),
        uid: name.to_owned(),
        resource_version: version.to_owned(),
        author: model::Identity::named("ann"),
        action: attribution::Action::Update,
    };
    resolver.insert(vec![fact("a", "5"), fact("b", "6"), fact("d", "8")]);
    let removal = WatchEvent::Deleted(object("b", 7));
    let answers = [
        Answer::Closing(vec![end(3), added("a", 4), modified("a", 5), added("b", 6)]),
        Answer::Stream(vec![removal, added("d", 8)]),
    ];
    let mut fixture = WatchFixture::attributed(answers, Some(&resolver));
    assert_eq!(fixture.received().await, "snapshot [] at 3");
    assert_eq!(fixture.received().await, "CREATE b by user");
    tokio::time::sleep(Duration::from_secs(50)).await;
    assert_eq!(fixture.api.requests(), ["replay"]);
    assert_eq!(fixture.received().await, "CREATE a by unresolved");
    assert_eq!(fixture.received().await, "UPDATE a by user");
    assert_eq!(fixture.received().await, "CREATE d by user");
    assert_eq!(fixture.api.requests(), ["replay", "resume 6"]);
    // A stop does not lose the removal that is still held.
    fixture.cancel.cancel();
    assert_eq!(fixture.ended().await, WatchEnd::Stopped);
    assert_eq!(
        fixture.received.try_recv().unwrap(),
        "DELETE b by unresolved"
    );
}

#[tokio::test(start_paused = true)]
async fn a_watch_reads_on_before_acceptance_and_resumes_only_after_it() {
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![end(3), added("a", 4), added("b", 5)]),
        Answer::Stream(Vec::new()),
    ]);
    *fixture.branch.waiting.lock().unwrap() = Some(Vec::new());
    assert_eq!(fixture.received().await, "snapshot [] at 3");
    assert_eq!(fixture.received().await, "CREATE a");
    assert_eq!(fixture.received().await, "CREATE b");
    // Advance the paused clock past any reconnect delay.
    tokio::time::sleep(Duration::from_secs(600)).await;
    assert_eq!(
        fixture.api.requests(),
        ["replay"],
        "nothing is accepted yet"
    );
    assert_eq!(fixture.counted("watch_events_total", "routed"), 0.0);
    let waiting = fixture.branch.waiting.lock().unwrap().take().unwrap();
    assert_eq!(waiting.len(), 2);
    for accept in waiting {
        accept.send(()).unwrap();
    }
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
    tokio::time::sleep(Duration::from_secs(600)).await;
    assert_eq!(fixture.api.requests()[..2], ["replay", "resume 5"]);
    assert_eq!(fixture.counted("watch_events_total", "routed"), 2.0);
    assert_eq!(fixture.stopped().await, WatchEnd::Stopped);
}

#[tokio::test(start_paused = true)]
async fn an_expired_stream_is_replayed() {
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![added("a", 1), end(2)]),
        Answer::ApiError(api_error(410, "")),
        Answer::Breaking(
            vec![added("a", 5), added("b", 6), end(7)],
            api_error(410, ""),
        ),
        Answer::Stream(vec![end(9), added("c", 10)]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [a] at 2");
    assert_eq!(fixture.received().await, "snapshot [a b] at 7");
    assert_eq!(fixture.received().await, "snapshot [] at 9 after a gap");
    assert_eq!(fixture.received().await, "CREATE c");
    assert_eq!(
        fixture.api.requests(),
        [
            "replay",
            "resume 2",
            "replay",
            "history 2",
            "replay",
            "history 7",
            "history 8"
        ]
    );
    assert_eq!(
        fixture.counted("watch_sessions_ended_total", "expired"),
        2.0
    );
}

#[tokio::test(start_paused = true)]
async fn a_server_without_initial_events_is_listed_page_by_page() {
    let page = |name: &str, next: Option<&str>| {
        Answer::Page(Page {
            objects: vec![object(name, 1)],
            resource_version: "9".to_owned(),
            next: next.map(str::to_owned),
        })
    };
    let mut fixture = WatchFixture::start([
        Answer::ApiError(api_error(422, "sendInitialEvents")),
        page("b", Some("more")),
        page("a", None),
        Answer::Breaking(vec![modified("a", 10)], api_error(410, "")),
        page("a", None),
        Answer::Stream(vec![]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [a b] at 9");
    assert_eq!(fixture.received().await, "UPDATE a");
    assert_eq!(fixture.received().await, "snapshot [a] at 9 after a gap");
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
    assert_eq!(
        fixture.api.requests(),
        [
            "replay",
            "list ",
            "list more",
            "resume 9",
            "list ",
            "resume 9"
        ]
    );
    assert_eq!(
        fixture.counted("watch_recovery_total", "list_fallback"),
        2.0
    );
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_watch_is_reported_and_retried() {
    let mut fixture = WatchFixture::start([
        Answer::ApiError(api_error(403, "")),
        Answer::ApiError(api_error(401, "")),
        Answer::ApiError(api_error(404, "")),
    ]);
    let blocked = fixture.state(is_blocked("WatchNotPermitted")).await;
    let StreamState::Blocked { message, since, .. } = blocked else {
        panic!("{blocked:?}");
    };
    assert!(message.contains("403: server message"), "{message}");
    assert_eq!(since, 7);
    fixture.state(is_blocked("WatchError")).await;
    let granted = Answer::Stream(vec![added("a", 1), end(2)]);
    fixture.api.answers.lock().unwrap().push_back(granted);
    assert_eq!(fixture.received().await, "snapshot [a] at 2");
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_paused_intake_is_shown_and_loses_nothing() {
    let script = vec![end(1), added("a", 2), added("b", 3)];
    let mut fixture = WatchFixture::start([Answer::Stream(script)]);
    fixture.branch.paused.store(true, Ordering::SeqCst);
    fixture.state(is_blocked("BranchIntakePaused")).await;
    fixture.branch.paused.store(false, Ordering::SeqCst);
    fixture.branch.resumed.notify_one();
    assert_eq!(fixture.received().await, "snapshot [] at 1");
    assert_eq!(fixture.received().await, "CREATE a");
    assert_eq!(fixture.received().await, "CREATE b");
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
    assert_eq!(
        fixture.api.requests(),
        ["replay"],
        "it waited and did not connect again"
    );
}

#[tokio::test(start_paused = true)]
async fn a_stalled_watch_is_shown_until_it_goes_on() {
    let mut fixture = WatchFixture::start([Answer::Stream(vec![end(1), added("a", 2)])]);
    *fixture.branch.waiting.lock().unwrap() = Some(Vec::new());
    let state = fixture.state(is_blocked("WatchError")).await;
    assert!(format!("{state:?}").contains("stalled"), "{state:?}");

    let waiting = fixture.branch.waiting.lock().unwrap().take();
    waiting.unwrap().remove(0).send(()).unwrap();
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
    assert_eq!(fixture.api.requests(), ["replay"]);
}

#[tokio::test(start_paused = true)]
async fn a_watch_ends_with_its_branch() {
    let mut fixture = WatchFixture::start([Answer::Stream(vec![added("a", 1), end(2)])]);
    fixture.branch.closed.store(true, Ordering::SeqCst);
    assert_eq!(fixture.ended().await, WatchEnd::BranchGone);
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_waits_can_be_stopped() {
    let mut fixture = WatchFixture::start([Answer::Stream(vec![added("a", 1), end(2)])]);
    fixture.branch.paused.store(true, Ordering::SeqCst);
    fixture.state(is_blocked("BranchIntakePaused")).await;
    assert_eq!(fixture.stopped().await, WatchEnd::Stopped);
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_went_silent_is_opened_again() {
    let mut fixture = WatchFixture::start([
        Answer::Stream(vec![added("a", 1), end(2)]),
        Answer::Stream(vec![added("a", 3), end(3)]),
        Answer::History(vec![modified("a", 3)]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [a] at 2");
    assert_eq!(fixture.received().await, "UPDATE a");
    assert_eq!(fixture.api.requests(), ["replay", "replay", "history 2"]);
}

fn last_page(names: &[&str]) -> Answer {
    Answer::Page(Page {
        objects: names.iter().map(|name| object(name, 1)).collect(),
        resource_version: "9".to_owned(),
        next: None,
    })
}

fn status(code: u16, cause: &str) -> ApiError {
    let status = json!({"code": code, "details": {"causes": [{"reason": cause}]}});
    ApiError::from_status(&serde_json::from_value(status).unwrap())
}

#[tokio::test(start_paused = true)]
async fn any_failed_or_unfinished_streaming_list_falls_back_to_list() {
    let plain_bookmark = WatchEvent::Bookmark {
        resource_version: "2".to_owned(),
        ends_initial_events: false,
    };
    for streaming_list in [
        Answer::ApiError(status(500, "")),
        Answer::Breaking(vec![], status(500, "")),
        Answer::Breaking(vec![], status(504, "ResourceVersionTooLarge")),
        Answer::Closing(vec![added("stale", 1)]),
        Answer::Stream(vec![added("stale", 1), plain_bookmark]),
    ] {
        let mut fixture = WatchFixture::start([
            streaming_list,
            last_page(&["a"]),
            Answer::Stream(vec![added("b", 10)]),
        ]);
        assert_eq!(fixture.received().await, "snapshot [a] at 9");
        assert_eq!(fixture.received().await, "CREATE b");
        assert_eq!(fixture.api.requests(), ["replay", "list ", "resume 9"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_list_yields_no_snapshot() {
    let first_page = Page {
        objects: vec![object("a", 1)],
        resource_version: "9".to_owned(),
        next: Some("more".to_owned()),
    };
    let mut fixture = WatchFixture::start([
        Answer::ApiError(status(429, "")),
        Answer::ApiError(status(500, "")),
        Answer::Page(first_page),
        Answer::ApiError(status(500, "")),
        Answer::Stream(vec![added("b", 1), end(12)]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [b] at 12");
    assert_eq!(
        fixture.api.requests(),
        ["replay", "replay", "list ", "list more", "replay"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_cursor_ahead_of_the_server_is_discarded() {
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![end(900)]),
        Answer::ApiError(status(504, "ResourceVersionTooLarge")),
        Answer::Breaking(
            vec![end(800)],
            ApiError::unavailable("etcd is being restored"),
        ),
        Answer::Stream(vec![added("a", 6), end(7)]),
    ]);
    for snapshot in ["[] at 900", "[] at 800", "[a] at 7"] {
        assert_eq!(fixture.received().await, format!("snapshot {snapshot}"));
    }
    assert_eq!(
        fixture.api.requests(),
        ["replay", "resume 900", "replay", "replay"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_watch_backs_off_and_never_lists() {
    let fixture = WatchFixture::start((0..200).map(|_| Answer::ApiError(status(403, ""))));
    tokio::time::sleep(Duration::from_secs(300)).await;
    let requests = fixture.api.requests();
    assert!((10..20).contains(&requests.len()), "{requests:?}");
    assert!(requests.iter().all(|request| request == "replay"));
}

#[tokio::test(start_paused = true)]
async fn a_server_that_stops_answering_blocks_the_stream() {
    let mut fixture = WatchFixture::start([Answer::Stream(vec![end(1)])]);
    assert_eq!(fixture.received().await, "snapshot [] at 1");
    fixture.state(is_blocked("WatchError")).await;
}
