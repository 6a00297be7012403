//! The pure path from reviews and watch events to a verdict.

use model::{Identity, Millis, ServedType, TypeId};
use serde_json::{Value, json};

use super::attempts::Limits;
use super::digest::Digester;
use super::matcher::{MAX_AGE, Matcher, PAUSE, Verdict};
use super::review;
use super::versions::{Change, EventType, Reader, Versions};

pub(super) struct Fixture {
    pub(super) matcher: Matcher,
    pub(super) now: Millis,
    pub(super) has_selector: bool,
    versions: Versions,
}

pub(super) fn served() -> ServedType {
    ServedType {
        type_id: TypeId::new("example.com", "widgets"),
        version: "v1".to_owned(),
        kind: "Widget".to_owned(),
        namespaced: true,
        sensitive: false,
    }
}

pub(super) fn widget(version: u64, color: &str) -> Value {
    json!({"metadata": {"uid": "u", "resourceVersion": version.to_string()}, "spec": {"color": color, "replicas": 1}})
}

/// Returns the request of a review; a null object makes it a create or a delete.
pub(super) fn request(user: &str, old: &Value, new: &Value) -> Value {
    let operation = match (old, new) {
        (Value::Null, _) => "CREATE",
        (_, Value::Null) => "DELETE",
        _ => "UPDATE",
    };
    json!({
        "uid": "review", "operation": operation, "userInfo": {"username": user}, "object": new, "oldObject": old,
        "resource": {"group": "example.com", "version": "v1", "resource": "widgets"},
    })
}

pub(super) fn scale(user: &str, old: &Value, count: u8) -> Value {
    let spec = if count == 0 {
        json!({})
    } else {
        json!({"replicas": count})
    };
    with(
        request(user, old, &json!({"spec": spec})),
        "subResource",
        json!("scale"),
    )
}

pub(super) fn with(mut value: Value, path: &str, new: Value) -> Value {
    *path
        .split('.')
        .fold(&mut value, |value, key| &mut value[key]) = new;
    value
}

pub(super) fn named(user: &str) -> Verdict {
    Verdict::Named(Identity::named(user))
}

impl Fixture {
    /// Starts with a red widget at version 1.
    pub(super) fn new(max_per_type: usize) -> Self {
        let limits = Limits {
            ttl: 600_000,
            max_per_type,
            max_total: 4096,
        };
        let mut fixture = Self {
            matcher: Matcher::new(limits),
            now: 0,
            has_selector: false,
            versions: Versions::default(),
        };
        fixture.observe(EventType::Added, &widget(1, "red"));
        fixture
    }

    pub(super) fn review(&mut self, request: &Value) {
        let body = json!({"request": request}).to_string();
        for attempt in review::read(
            body.as_bytes(),
            &Digester::new([0; 32]),
            &crate::AuthorMapping::default(),
        )
        .unwrap()
        .attempts
        {
            self.matcher.insert(attempt, self.now);
        }
    }

    pub(super) fn observe(&mut self, event: EventType, object: &Value) -> Option<Change> {
        let reader = Reader {
            digester: &Digester::new([0; 32]),
            replicas: Some(vec!["spec", "replicas"]),
            selector: &serde_json::from_value(json!(if self.has_selector {
                "hidden!=true"
            } else {
                ""
            }))
            .unwrap(),
        };
        self.versions
            .observe(&reader, event, object.as_object().unwrap())
    }

    fn decide(&mut self, event: EventType, object: &Value) -> Verdict {
        let change = self.observe(event, object).unwrap();
        self.matcher.decide(&served(), &change, self.now)
    }

    /// Reviews and stores an edit by bob.
    fn edit(&mut self, version: u64) -> Verdict {
        let color = version.to_string();
        self.review(&request(
            "bob",
            &widget(version, "old"),
            &widget(version, &color),
        ));
        self.decide(EventType::Modified, &widget(version + 1, &color))
    }
}

#[test]
fn the_sender_is_known_at_once_and_a_missing_review_pauses_nothing() {
    let mut fixture = Fixture::new(64);
    let unreviewed = fixture
        .observe(EventType::Modified, &widget(2, "green"))
        .unwrap();
    assert_eq!(fixture.matcher.sender(&served(), &unreviewed, 0), None);

    let edit = request("alice", &widget(2, "green"), &widget(2, "blue"));
    fixture.review(&with(edit, "options.fieldManager", json!("helm")));
    let change = fixture
        .observe(EventType::Modified, &widget(3, "blue"))
        .unwrap();
    let sender = fixture.matcher.sender(&served(), &change, 0).unwrap();
    assert_eq!(
        sender.author,
        model::Author::Actor(Identity::named("alice"))
    );
    assert_eq!(sender.field_manager, "helm");
}

#[test]
fn only_an_attempt_that_fits_contradicts_the_author() {
    let red = widget(1, "red");
    let equal = request("alice", &red, &widget(1, "1"));
    let different = request("alice", &red, &widget(1, "blue"));
    for (rival, expected) in [
        (request("alice", &red, &red), named("bob")),
        (request("alice", &red, &Value::Null), named("bob")),
        (with(equal.clone(), "dryRun", json!(true)), named("bob")),
        (
            with(equal.clone(), "oldObject", widget(0, "red")),
            named("bob"),
        ),
        (different.clone(), named("bob")),
        (
            with(different, "resource.version", json!("v2")),
            Verdict::Ambiguous,
        ),
        (equal, Verdict::Ambiguous),
    ] {
        let mut fixture = Fixture::new(9);
        fixture.review(&rival);
        assert_eq!(fixture.edit(1), expected, "{rival}");
    }
}

#[test]
fn a_scale_explains_only_a_change_of_the_count() {
    for (color, expected) in [("red", named("alice")), ("blue", Verdict::Absent)] {
        let mut fixture = Fixture::new(9);
        fixture.review(&scale("alice", &widget(1, "red"), 0));
        let scaled = with(widget(2, color), "spec.replicas", json!(0));
        assert_eq!(fixture.decide(EventType::Modified, &scaled), expected);
    }
}

#[test]
fn an_old_attempt_names_nobody_but_contradicts_until_it_expires() {
    let red = widget(1, "red");
    for (age, is_bob_reviewed, expected) in [
        (MAX_AGE + 1, false, Verdict::Absent),
        (MAX_AGE + 1, true, Verdict::Ambiguous),
        (600_001, true, named("bob")),
    ] {
        let mut fixture = Fixture::new(9);
        fixture.review(&request("alice", &red, &Value::Null));
        fixture.now = age;
        fixture.matcher.expire(age);
        if is_bob_reviewed {
            fixture.review(&request("bob", &red, &Value::Null));
        }
        assert_eq!(fixture.decide(EventType::Deleted, &red), expected);
    }
}

#[test]
fn a_change_without_any_attempt_pauses_unless_it_came_through_status() {
    for (subresource, expected) in [("scale", Verdict::Paused), ("status", named("bob"))] {
        let mut fixture = Fixture::new(9);
        let managers =
            json!([{"time": "2026-01-02", "subresource": subresource}, {"time": "2026-01-01"}]);
        let changed = with(widget(2, "blue"), "metadata.managedFields", managers);
        assert_eq!(
            fixture.decide(EventType::Modified, &changed),
            Verdict::Absent
        );
        assert_eq!(fixture.edit(2), expected);
        fixture.now = PAUSE;
        assert_eq!(fixture.edit(3), named("bob"));
    }
}

#[test]
fn only_the_eviction_of_an_attempt_that_may_still_be_stored_pauses() {
    let mut fixture = Fixture::new(2);
    for version in 1..10 {
        assert_eq!(fixture.edit(version), named("bob"));
    }
    for color in ["a", "b"] {
        fixture.review(&request("bob", &widget(10, "old"), &widget(10, color)));
    }
    assert_eq!(fixture.edit(10), Verdict::Paused);
}

#[test]
fn a_slower_watch_does_not_name_the_rival_of_an_evicted_attempt() {
    let mut fixture = Fixture::new(2);
    let red = widget(1, "red");
    for user in ["bob", "alice"] {
        fixture.review(&request(user, &red, &widget(1, "blue")));
    }
    let change = fixture
        .observe(EventType::Modified, &widget(2, "blue"))
        .unwrap();
    assert_eq!(
        fixture.matcher.decide(&served(), &change, 0),
        Verdict::Ambiguous
    );
    fixture.edit(2);
    assert_eq!(
        fixture.matcher.decide(&served(), &change, 0),
        Verdict::Ambiguous
    );
}

#[test]
fn only_a_relabel_that_leaves_the_selector_explains_a_removal() {
    for (label, expected) in [("hidden", named("alice")), ("other", Verdict::Absent)] {
        let (mut fixture, red) = (Fixture::new(9), widget(1, "red"));
        fixture.has_selector = true;
        let relabelled = with(red.clone(), "metadata.labels", json!({label: "true"}));
        fixture.review(&request("alice", &red, &relabelled));
        assert_eq!(fixture.decide(EventType::Deleted, &red), expected);
    }
}

#[test]
fn metadata_that_status_may_have_removed_is_no_sign_of_a_loss() {
    let state = |version, color, second: u8| {
        let managers = json!([{"time": format!("2026-01-01T00:00:0{second}Z")}]);
        with(
            with(widget(version, color), "status", json!({})),
            "metadata.managedFields",
            managers,
        )
    };
    for (color, second, expected) in [
        ("red", 0, named("bob")),
        ("red", 1, Verdict::Paused),
        ("blue", 0, Verdict::Paused),
    ] {
        let mut fixture = Fixture::new(9);
        fixture.observe(
            EventType::Modified,
            &with(state(2, "red", 0), "metadata.finalizers", json!(["a"])),
        );
        fixture.decide(EventType::Modified, &state(3, color, second));
        assert_eq!(fixture.edit(3), expected);
    }
}

#[test]
fn the_deletion_of_a_crd_does_not_concern_later_objects() {
    let definition = with(
        widget(1, "red"),
        "metadata",
        json!({"name": "widgets.example.com", "uid": "d", "resourceVersion": "1"}),
    );
    let resource = json!({"group": "apiextensions.k8s.io", "version": "v1", "resource": "customresourcedefinitions"});
    for (created_at, expected) in [(0, Verdict::Ambiguous), (1, named("bob"))] {
        let (mut fixture, red) = (Fixture::new(9), widget(1, "red"));
        fixture.review(&with(
            request("alice", &definition, &Value::Null),
            "resource",
            resource.clone(),
        ));
        fixture.now = created_at;
        fixture.review(&request("alice", &Value::Null, &red));
        fixture.review(&request("bob", &red, &Value::Null));
        assert_eq!(fixture.decide(EventType::Deleted, &red), expected);
    }
}

#[test]
fn the_end_of_a_deletion_is_no_change() {
    let mut fixture = Fixture::new(9);
    let terminating = with(widget(2, "red"), "metadata.deletionTimestamp", json!("now"));
    fixture.review(&request("alice", &widget(1, "red"), &Value::Null));
    assert_eq!(
        fixture.decide(EventType::Modified, &terminating),
        named("alice")
    );
    assert!(fixture.observe(EventType::Deleted, &terminating).is_none());
}

#[test]
fn a_malformed_review_is_reported_without_its_content() {
    let valid = request("alice", &widget(1, "red"), &widget(1, "blue"));
    for path in [
        "object",
        "resource",
        "userInfo",
        "oldObject.metadata",
        "dryRun",
    ] {
        let body = json!({"request": with(valid.clone(), path, json!("hunter2"))}).to_string();
        let error = review::read(
            body.as_bytes(),
            &Digester::new([0; 32]),
            &crate::AuthorMapping::default(),
        )
        .err();
        assert!(
            error.is_some_and(|it| !it.to_string().contains("hunter2")),
            "{path}"
        );
    }
}
