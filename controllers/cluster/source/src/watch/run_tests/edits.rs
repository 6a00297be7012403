//! Recovery in a folder that people own.

use super::history::from;
use super::*;
use crate::checkpoint::Position;

/// Returns a state whose keys `x` and `y` are the applier's if their value is `git`.
fn state(version: u64, values: [&str; 2]) -> Map<String, Value> {
    let mut object = object("a", version);
    let [mut applied, mut edited] = ["argocd-controller", "kubectl-edit"]
        .map(|manager| json!({"manager": manager, "fieldsV1": {"f:data": {}}}));
    for (key, value) in ["f:x", "f:y"].into_iter().zip(values) {
        let owner = if value == "git" {
            &mut applied
        } else {
            &mut edited
        };
        owner["fieldsV1"]["f:data"][key] = json!({});
    }
    object["data"] = json!({"x": values[0], "y": values[1]});
    object["metadata"]["managedFields"] = json!([applied, edited]);
    object["metadata"]["creationTimestamp"] = json!("2026-01-02T00:00:00Z");
    object
}

const GIT: [&str; 2] = ["git", "git"];

fn start(answers: impl IntoIterator<Item = Answer>, point: ResumePoint) -> WatchFixture {
    WatchFixture::of_folder(answers, None, vec![point], true)
}

/// Starts after two edits and their revert, of which the history has the first `events`.
async fn after_a_revert(events: usize, settled: &[u64]) -> Vec<String> {
    let mut point = from(20);
    point.checkpoint.edits = Some(Position {
        version: 10,
        at: 0,
        commit: None,
    });
    point.checkpoint.settled.extend(settled);
    let history = [state(11, ["1", "1"]), state(12, ["2", "1"]), state(13, GIT)];
    let answers = [
        Answer::Stream(vec![WatchEvent::Added(state(13, GIT)), end(20)]),
        Answer::Page(Page {
            objects: vec![state(5, GIT)],
            ..Page::default()
        }),
        Answer::History(
            history
                .into_iter()
                .take(events)
                .map(WatchEvent::Modified)
                .collect(),
        ),
    ];
    start(answers, point).delivered().await
}

#[tokio::test(start_paused = true)]
async fn the_last_unsettled_edit_of_each_field_is_recovered() {
    let [y, x, snapshot] = [
        r#"recovered .data.y="1""#,
        r#"recovered .data.x="2""#,
        "snapshot [a] at 20",
    ];
    assert_eq!(after_a_revert(3, &[]).await, [y, x, snapshot]);
    assert_eq!(after_a_revert(3, &[12]).await, [y, snapshot]);
}

#[tokio::test(start_paused = true)]
async fn a_reorder_keeps_the_earlier_edits_of_its_list_only() {
    let state = |version, value: &str, names: [&str; 2]| {
        let mut object = state(version, [value, "git"]);
        let item = |name| match name {
            "a" => json!({"name": name, "value": value}),
            _ => json!({"name": name}),
        };
        object.insert("items".into(), json!(names.map(item)));
        object["metadata"]["managedFields"][1]["fieldsV1"]["f:items"] =
            json!({r#"k:{"name":"a"}"#: {"f:value": {}}});
        object
    };
    let history = [
        state(11, "1", ["a", "b"]),
        state(12, "1", ["b", "a"]),
        state(13, "2", ["b", "a"]),
        state(14, "3", ["b", "a"]),
    ];
    let answers = [
        Answer::Stream(vec![WatchEvent::Added(history[3].clone()), end(20)]),
        Answer::Page(Page {
            objects: vec![state(5, "0", ["a", "b"])],
            ..Page::default()
        }),
        Answer::History(history.map(WatchEvent::Modified).into()),
    ];
    let mut point = from(20);
    point.checkpoint.edits = Some(Position {
        version: 10,
        at: 0,
        commit: None,
    });
    let expected = [
        r#"recovered .items[name="a"].value="1""#,
        r#"recovered .items=[{"name":"b"},{"name":"a","value":"1"}]"#,
        r#"recovered .data.x="3" .items[name="a"].value="3""#,
        "snapshot [a] at 20",
    ];
    assert_eq!(start(answers, point).delivered().await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_part_of_the_history_recovers_no_edit() {
    assert_eq!(
        after_a_revert(1, &[]).await,
        ["snapshot [a] at 20 after a gap"]
    );
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_collection_is_listed_once() {
    let mut fixture = start([Answer::Stream(vec![added("a", 5), end(10)])], from(10));
    assert_eq!(fixture.delivered().await, ["snapshot [a] at 10"]);
    assert_eq!(fixture.api.requests(), ["replay"]);
}

#[tokio::test(start_paused = true)]
async fn a_deletion_that_the_applier_has_undone_is_objected_to() {
    let mut again = state(12, GIT);
    again["metadata"]["uid"] = json!("new");
    let history = vec![
        WatchEvent::Deleted(state(11, GIT)),
        WatchEvent::Added(again.clone()),
    ];
    let answers = [
        Answer::Stream(vec![WatchEvent::Added(again), end(12)]),
        Answer::History(history),
        Answer::ApiError(api_error(410, "")),
    ];
    let expected = [
        "its applier created it again while no watch ran",
        "snapshot [a] at 12 after a gap",
    ];
    assert_eq!(start(answers, from(10)).delivered().await, expected);
}

#[tokio::test(start_paused = true)]
async fn a_deletion_with_its_namespace_is_objected_to() {
    let created = |day: u8| ParentState::Created(format!("2026-01-0{day}T00:00:00Z"));
    for (namespace, expected) in [
        (ParentState::Deleted, "namespace a is being deleted"),
        (created(3), "namespace a was deleted and created again"),
        (created(2), "recovered DELETE a"),
        (ParentState::Unknown, "recovered DELETE a"),
    ] {
        let history = Answer::History(vec![WatchEvent::Deleted(state(11, GIT))]);
        let mut fixture = start([Answer::Stream(vec![end(11)]), history], from(10));
        *fixture.api.parents.lock().unwrap() = Some(namespace);
        assert_eq!(fixture.delivered().await, [expected, "snapshot [] at 11"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_deletion_that_has_its_outcome_is_not_recovered() {
    let mut point = from(10);
    point.checkpoint.settled.insert(11);
    let history = Answer::History(vec![WatchEvent::Deleted(state(11, GIT))]);
    let mut fixture = start([Answer::Stream(vec![end(11)]), history], point);
    assert_eq!(fixture.delivered().await, ["snapshot [] at 11"]);
}

#[tokio::test(start_paused = true)]
async fn only_the_history_since_its_own_finished_checkpoint_is_complete() {
    let mut own = from(20);
    own.collection.scope = Scope::Namespace(Namespace::new("a").unwrap());
    let [mut unwritten, mut discarded, mut expired] = [(); 3].map(|()| own.clone());
    unwritten.checkpoint.needs_snapshot = true;
    discarded.checkpoint.published = None;
    expired.checkpoint.published = Some(10);

    for (point, expected) in [
        (own, true),
        (from(20), false),
        (unwritten, false),
        (discarded, false),
        (expired, false),
    ] {
        let answers = [
            Answer::Stream(vec![WatchEvent::Added(state(13, GIT)), end(20)]),
            Answer::ApiError(api_error(410, "")),
        ];
        let mut fixture = start(answers, point.clone());
        assert_eq!(fixture.delivered().await.len(), 1);
        assert_eq!(
            fixture.branch.has_complete_history.load(Ordering::SeqCst),
            expected,
            "{point:?}"
        );
    }
}
