//! Races, missing bodies and limits, with hand-made events. `tests/it` has the events of a real API server.

use std::time::Duration;

use model::{Author, ServedType, TypeId, Uid};
use serde_json::{Value, json};
use status_store::metrics::Registrar;
use tokio::time::{Instant, sleep};

use crate::event::{Dropped, Routing, read_list};
use crate::{AuditSource, Fact, Metrics, Query, RouteStatus, Settings, WatchResolver};

const GRACE: Duration = Duration::from_secs(3);
const EPOCH_MS: i64 = 1_800_000_000_000;

fn time(ms: i64) -> String {
    let time = jiff::Timestamp::from_millisecond(EPOCH_MS + ms);
    time.unwrap().to_string()
}

fn object(version: &str) -> Value {
    json!({"metadata": {"namespace": "a", "name": "x", "uid": "u", "resourceVersion": version}})
}

/// An event about ConfigMap a/x that took from `ms` to `ms + 10`.
fn event(user: &str, verb: &str, ms: i64, response: Value) -> Value {
    let name = if verb == "deletecollection" { "" } else { "x" };
    json!({
        "stage": "ResponseComplete", "verb": verb, "requestURI": "/", "userAgent": format!("{user}-tool/1"),
        "user": {"username": user}, "responseStatus": {"code": 200}, "responseObject": response,
        "objectRef": {"resource": "configmaps", "apiVersion": "v1", "namespace": "a", "name": name},
        "requestReceivedTimestamp": time(ms), "stageTimestamp": time(ms + 10),
    })
}

fn deleted() -> Value {
    json!({"kind": "Status", "details": {"uid": "u"}})
}

fn read(items: &str, routing: Routing<'_>) -> Vec<Result<Fact, Dropped>> {
    let body = format!(r#"{{"kind":"EventList","apiVersion":"audit.k8s.io/v1","items":{items}}}"#);
    let mapping = crate::AuthorMapping::default();
    let events = read_list(&body, routing, 100, &mapping).unwrap();
    events.map(|event| event.fact).collect()
}

fn facts(events: &[Value]) -> Vec<Fact> {
    let read = read(&json!(events).to_string(), Routing::Named("r"));
    read.into_iter().flatten().collect()
}

fn resolver_with(max_facts_per_type: usize, max_facts: usize) -> (AuditSource, WatchResolver) {
    let settings = Settings {
        ttl: Duration::from_secs(600),
        grace: GRACE,
        max_facts_per_type,
        max_facts,
        collection_window: Duration::from_secs(30),
    };
    let metrics = Metrics::register(&mut Registrar::new("test")).unwrap();
    let resolver = AuditSource::new(settings, metrics);
    let served = ServedType {
        type_id: TypeId::new("", "configmaps"),
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    };
    let collection = model::Collection {
        type_id: served.type_id.clone(),
        scope: model::Scope::AllNamespaces,
        selector: model::Selector::everything(),
    };
    let watch = crate::Resolver::from(resolver.clone()).for_watch("r", &served, &collection);
    (resolver, watch)
}

fn query(object: &Value, deleted: bool, has_selector: bool) -> Query {
    let seen_at = (EPOCH_MS + 8) * 1000;
    Query::new(object.as_object().unwrap(), deleted, has_selector, seen_at)
}

/// Version 7, last changed by the tool of `user`.
fn written_by(user: &str) -> Query {
    let mut object = object("7");
    object["metadata"]["managedFields"] =
        json!([{"manager": format!("{user}-tool"), "time": time(0)}]);
    query(&object, false, false)
}

fn name(author: Author) -> String {
    match author {
        Author::Actor(identity) => identity.username,
        Author::Operator | Author::Unresolved => "nobody".to_owned(),
    }
}

/// Resolves a change while `early` arrives at once and `late` a second later.
async fn author(query: Query, early: &[Value], late: &[Value]) -> String {
    let (resolver, watch) = resolver_with(100, 100);
    let deliver = async {
        resolver.insert(facts(early));
        sleep(Duration::from_secs(1)).await;
        resolver.insert(facts(late));
    };
    name(tokio::join!(watch.resolve(query), deliver).0)
}

#[tokio::test(start_paused = true)]
async fn a_patch_that_changed_nothing_is_never_credited_even_when_its_event_comes_first() {
    let real = [event("ann", "patch", 0, object("7"))];
    let no_op = [event("ben", "patch", 50, object("7"))];
    assert_eq!(author(written_by("ann"), &no_op, &real).await, "ann");
    assert_eq!(author(written_by("ann"), &real, &no_op).await, "ann");
    let later_no_op = [event("ben", "patch", 2000, object("7"))];
    assert_eq!(author(written_by("ann"), &later_no_op, &[]).await, "nobody");
}

#[tokio::test(start_paused = true)]
async fn an_apply_without_an_audit_event_is_not_credited_to_a_patch_that_changed_nothing() {
    let unconfirmed = [event("ben", "patch", 50, object("7"))];
    for (applied_at, expected) in [(0, "nobody"), (-60_000, "ben")] {
        let mut applied = object("7");
        applied["metadata"]["managedFields"] =
            json!([{"manager": "ann-tool", "operation": "Apply", "time": time(applied_at)}]);
        let found = author(query(&applied, false, false), &unconfirmed, &[]).await;
        assert_eq!(found, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_fresh_field_manager_needs_an_event_before_another_patch_is_credited() {
    let mut stamped = object("7");
    stamped["metadata"]["managedFields"] =
        json!([{"manager": "ann-tool", "operation": "Update", "time": time(0)}]);
    let events = [
        event("ben", "patch", 50, object("7")),
        event("ann", "patch", 0, object("6")),
    ];
    for (count, expected) in [(1, "nobody"), (2, "ben")] {
        let found = author(query(&stamped, false, false), &events[..count], &[]).await;
        assert_eq!(found, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_patch_without_a_user_agent_is_credited() {
    let mut stamped = object("7");
    stamped["metadata"]["managedFields"] = json!([{"manager": "unknown", "time": time(0)}]);
    let mut patch = event("ann", "patch", 0, object("7"));
    patch["userAgent"] = Value::Null;
    assert_eq!(
        author(query(&stamped, false, false), &[patch], &[]).await,
        "ann"
    );
}

#[tokio::test(start_paused = true)]
async fn leading_zeros_do_not_make_an_unchanged_version_new() {
    let mut no_op = event("ben", "update", 50, object("7"));
    no_op["requestObject"] = object("07");
    let real = [event("ann", "patch", 0, object("7"))];
    assert_eq!(author(written_by("ann"), &[no_op], &real).await, "ann");
}

#[test]
fn a_key_with_escapes_is_the_same_key() {
    let patch = crate::json::Json(r#"{"metadata": "first", "met\u0061data": "last"}"#);
    assert_eq!(patch.get("metadata").string(), "last");
}

#[tokio::test(start_paused = true)]
async fn an_old_scale_entry_does_not_confirm_a_later_scale_that_changed_nothing() {
    let mut scaled = object("7");
    scaled["metadata"]["managedFields"] = json!([{"manager": "ben-tool", "subresource": "scale"}]);
    for (ms, expected) in [(0, "ben"), (2000, "nobody")] {
        let mut scale = event("ben", "patch", ms, object("7"));
        scale["objectRef"]["subresource"] = json!("scale");
        assert_eq!(
            author(query(&scaled, false, false), &[scale], &[]).await,
            expected
        );
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_patches_with_the_same_result_stay_unresolved() {
    let both = [
        event("ann", "patch", 0, object("7")),
        event("ben", "patch", 5, object("7")),
    ];
    assert_eq!(author(written_by("ann"), &both, &[]).await, "nobody");
}

#[tokio::test(start_paused = true)]
async fn a_relabel_wins_over_a_delete_that_follows_it() {
    let relabel = [event("ann", "patch", 0, object("7"))];
    let delete = [event("ben", "delete", 50, deleted())];
    let removal = || query(&object("7"), true, true);
    assert_eq!(author(removal(), &delete, &relabel).await, "ann");
    assert_eq!(author(removal(), &delete, &[]).await, "ben");
}

#[tokio::test(start_paused = true)]
async fn a_removal_is_never_credited_to_the_last_editor() {
    let edits = [
        event("ann", "patch", 0, object("6")),
        event("ann", "patch", 0, Value::Null),
    ];
    for has_selector in [false, true] {
        let removal = query(&object("7"), true, has_selector);
        assert_eq!(author(removal, &edits, &[]).await, "nobody");
    }
}

#[tokio::test(start_paused = true)]
async fn an_event_without_a_body_counts_only_when_it_is_recent_and_uncontested() {
    let bodyless = |user, ms| event(user, "update", ms, Value::Null);
    for (events, expected) in [
        (vec![bodyless("ben", -60_000), bodyless("ann", 0)], "ann"),
        (vec![bodyless("ben", -5_000), bodyless("ann", 0)], "nobody"),
        (vec![bodyless("ben", -5_000)], "nobody"),
        (
            vec![bodyless("ann", 0), event("ben", "patch", 50, object("7"))],
            "nobody",
        ),
    ] {
        assert_eq!(author(written_by("ann"), &events, &[]).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_collection_delete_without_a_body_matches_by_selector_and_loses_to_a_single_delete() {
    let collection = |parameters: &str| {
        let mut event = event("cem", "deletecollection", 0, Value::Null);
        event["requestURI"] = json!(format!("/?{parameters}"));
        [event]
    };
    let mut labelled = object("7");
    labelled["metadata"]["labels"] = json!({"app": "web"});
    let removal = || query(&labelled, true, false);
    for (parameters, expected) in [
        ("labelSelector=app%3Dweb", "cem"),
        ("labelSelector=app%3Ddb", "nobody"),
        ("fieldSelector=metadata.name%3Dy", "nobody"),
    ] {
        let found = author(removal(), &collection(parameters), &[]).await;
        assert_eq!(found, expected);
    }
    let single = [event("ann", "delete", 0, deleted())];
    assert_eq!(author(removal(), &collection(""), &single).await, "ann");
}

#[tokio::test(start_paused = true)]
async fn removals_keep_waiting_while_a_long_collection_delete_goes_on() {
    let (resolver, watch) = resolver_with(100, 100);
    let first = watch.resolve(query(&object("7"), true, false));
    let rest = async {
        for _ in 0..5 {
            sleep(Duration::from_secs(2)).await;
            drop(watch.resolve(query(&object("8"), true, false)));
        }
        let list = json!({"items": [object("6")]});
        resolver.insert(facts(&[event("cem", "deletecollection", 0, list)]));
    };
    assert_eq!(name(tokio::join!(first, rest).0), "cem");
}

#[tokio::test(start_paused = true)]
async fn a_type_without_audit_events_stops_waiting_until_its_first_fact() {
    let (resolver, watch) = resolver_with(100, 100);
    let waits = async || {
        let before = Instant::now();
        watch.resolve(written_by("ann")).await;
        before.elapsed() >= GRACE
    };
    for _ in 0..5 {
        assert!(waits().await);
    }
    assert!(!waits().await);
    resolver.insert(facts(&[event("ann", "patch", 0, object("1"))]));
    assert!(waits().await);
}

#[tokio::test(start_paused = true)]
async fn facts_expire_are_capped_and_stay_on_their_route() {
    let (resolver, watch) = resolver_with(2, 3);
    let created = |version: &str| facts(&[event("ann", "create", 0, object(version))]);
    let found = async |version| name(watch.resolve(query(&object(version), false, false)).await);
    let elsewhere = |route: &str| {
        let mut facts = created("9");
        facts[0].route = route.to_owned();
        facts
    };
    for version in ["1", "2", "3", "3"] {
        resolver.insert(created(version));
    }
    resolver.insert(elsewhere("other"));
    assert_eq!(found("9").await, "nobody");
    assert_eq!(found("1").await, "nobody", "over the cap of the type");
    assert_eq!(found("2").await, "ann", "a duplicate takes no room");
    resolver.insert(elsewhere("third"));
    assert_eq!(found("2").await, "nobody", "the largest type gives way");
    assert_eq!(found("3").await, "ann");
    sleep(Duration::from_secs(601)).await;
    assert_eq!(found("3").await, "nobody");
}

#[tokio::test(start_paused = true)]
async fn only_the_create_names_the_creator() {
    let (resolver, _) = resolver_with(100, 100);
    let (type_id, uid) = (TypeId::new("", "configmaps"), Uid::new("u").unwrap());
    resolver.insert(facts(&[event("ben", "patch", 50, object("2"))]));
    assert_eq!(resolver.creator("r", &type_id, &uid).await, None);
    resolver.insert(facts(&[event("ann", "create", 0, object("1"))]));
    let creator = resolver.creator("r", &type_id, &uid).await;
    assert_eq!(creator.unwrap().username, "ann");
}

#[tokio::test]
async fn route_status_distinguishes_no_delivery_unused_route_and_transport_failure() {
    let (resolver, _) = resolver_with(100, 100);
    assert_eq!(resolver.route_status("s"), RouteStatus::NoAuditDelivery);
    resolver.insert(facts(&[event("ann", "create", 0, object("1"))]));
    let active_routes = vec!["r".to_owned()];
    let unused = RouteStatus::RouteUnused { active_routes };
    assert_eq!(resolver.route_status("s"), unused);
    let error = "down".to_owned();
    resolver.record_transport_error(Some(error.clone()));
    let unavailable = RouteStatus::TransportUnavailable { error };
    assert_eq!(resolver.route_status("s"), unavailable);
    let received = resolver.route_status("r");
    assert!(matches!(received, RouteStatus::Received { .. }));
}

#[test]
fn each_event_of_a_shared_stream_names_its_route() {
    let mut events = vec![event("ann", "create", 0, object("1")); 3];
    events[0]["annotations"] = json!({"kcp.io/cluster": "one"});
    events[2]["annotations"] = json!({"kcp.io/cluster": "two"});
    let routing = Routing::Annotation("kcp.io/cluster");
    let read = read(&json!(events).to_string(), routing);
    let routes: Vec<_> = read.into_iter().map(|one| one.map(|f| f.route)).collect();
    let missing = Err(Dropped::MissingRoute);
    assert_eq!(routes, [Ok("one".into()), missing, Ok("two".into())]);
}

#[test]
fn long_strings_count_against_the_caps_and_an_oversized_key_yields_no_fact() {
    let weights = |user: &str, path: &str, length: usize| {
        let mut event = event(user, "create", 0, object("1"));
        *event.pointer_mut(path).unwrap() = json!("x".repeat(length));
        facts(&[event]).iter().map(Fact::weight).collect::<Vec<_>>()
    };
    for path in [
        "/objectRef/name",
        "/objectRef/namespace",
        "/responseObject/metadata/uid",
        "/responseObject/metadata/resourceVersion",
    ] {
        assert_eq!(weights("ann", path, 253), [1]);
        assert_eq!(weights(&"a".repeat(1024), path, 1024), [3]);
        assert!(weights("ann", path, 1025).is_empty());
    }
    assert!(weights("ann", "/objectRef/resource", 1025).is_empty());
}

#[test]
fn an_odd_patch_body_does_not_fail_its_batch() {
    let deep = format!("{}{}", "[".repeat(5000), "]".repeat(5000));
    for body in [
        r#"[{"op":"remove","path":"/a"}]"#,
        r#"{"metadata":{"resourceVersion":"\ud800"},"metadata":1e999}"#,
        &deep,
    ] {
        let plain = event("ann", "patch", 0, object("1")).to_string();
        let odd = plain.replacen('{', &format!(r#"{{"requestObject":{body},"#), 1);
        let read = read(&format!("[{odd}, {plain}]"), Routing::Named("r"));
        assert!(
            read.len() == 2 && read.iter().all(Result::is_ok),
            "{read:?}"
        );
    }
    let cut_off = r#"{"kind":"EventList","apiVersion":"audit.k8s.io/v1","items":[{"#;
    for body in ["", "[]", "kind: EventList", cut_off] {
        let mapping = crate::AuthorMapping::default();
        assert!(read_list(body, Routing::Named("r"), 1, &mapping).is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn a_recovered_deletion_is_credited_only_on_proof() {
    let removal = || query(&object("7"), true, false);
    let by_uid = [event("ann", "delete", 0, deleted())];
    assert_eq!(author(removal().recovered(), &by_uid, &[]).await, "ann");
    let by_name = [event("ben", "delete", 0, Value::Null)];
    assert_eq!(author(removal(), &by_name, &[]).await, "ben");
    assert_eq!(author(removal().recovered(), &by_name, &[]).await, "nobody");
}
