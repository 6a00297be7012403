//! Pages, watches, create and restricted content, on a resource that changes.

use std::sync::Arc;

use aggregation::answer::{Documents, Request, VersionInfo, answer, check, rejection};
use aggregation::list_options::ListOptions;
use aggregation::negotiation::{MetaVersion, Representation};
use aggregation::resource::Answer;
use aggregation::route::Route;
use aggregation::watch::{Watch, WatchRequest};
use aggregation::{
    ApiGroup, Definition, Object, ObjectKey, Permission, Resource, Restricted, Revisions, Snapshot,
    SnapshotPublisher, SnapshotReader, Verb,
};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::{HeaderMap, Method};
use jiff::Timestamp;
use serde_json::{Map, Value, json};
use tokio_util::sync::CancellationToken;

use crate::widgets::{caller, now, widget, widget_definition};

const STREAMING: &str = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan";

struct MutableResource(Definition, SnapshotReader);

impl Resource for MutableResource {
    fn definition(&self) -> &Definition {
        &self.0
    }

    fn snapshot(&self) -> Arc<Snapshot> {
        self.1.now()
    }

    fn newer_than(&self, revision: u64) -> BoxFuture<'_, ()> {
        Box::pin(self.1.newer_than(revision))
    }

    fn create<'a>(
        &'a self,
        namespace: Option<&'a str>,
        name: Option<&'a str>,
        body: Map<String, Value>,
        _: aggregation::resource::Permits,
    ) -> Answer<'a, Object> {
        let key = ObjectKey::namespaced(namespace.unwrap(), name.unwrap_or("unnamed"));
        Box::pin(std::future::ready(Ok(Object::new(key, "", body))))
    }

    fn cells(&self, _: &Object, _: Timestamp) -> Vec<Value> {
        Vec::new()
    }

    fn restricted_fields(&self) -> &[&str] {
        &["status.phase"]
    }

    fn field(&self, object: &Object, _: &str) -> Option<String> {
        object.body["status"]["phase"].as_str().map(str::to_owned)
    }
}

struct Server {
    group: ApiGroup,
    publisher: SnapshotPublisher,
    stop: CancellationToken,
}

/// Returns a group whose widgets can be watched.
pub(crate) fn watchable_group() -> ApiGroup {
    Server::with(&[]).group
}

impl Server {
    fn with(names: &[&str]) -> Self {
        let publisher = SnapshotPublisher::new(Arc::new(Revisions::new()), now());
        let definition = Definition {
            verbs: &[Verb::Get, Verb::List, Verb::Watch, Verb::Create],
            ..widget_definition()
        };
        let resource = Arc::new(MutableResource(definition, publisher.reader()));
        let mut server = Self {
            group: ApiGroup::new("example.test", "v1", vec![resource]),
            publisher,
            stop: CancellationToken::new(),
        };
        server.set(names);
        server
    }

    fn set(&mut self, names: &[&str]) {
        let objects = names.iter().map(|name| widget("red", name, 1, "Turning"));
        self.publisher.publish(objects.collect(), now());
    }

    fn put(&mut self, object: Object) {
        self.publisher.replace([], vec![object], now());
    }

    fn overflow_history(&mut self) {
        let many = (0..5000).map(|number| widget("blue", &number.to_string(), 1, "Turning"));
        self.publisher.replace([], many.collect(), now());
    }

    fn revision(&self) -> u64 {
        self.publisher.reader().now().revision()
    }

    /// Returns the code, the body and the warnings.
    async fn send(&self, query: &str, body: Option<(&str, &str)>) -> (u16, Value, String) {
        let version = VersionInfo {
            version: "1".to_owned(),
            source_revision: String::new(),
        };
        let (group, documents) = (&self.group, Documents::new(&self.group, &version));
        let route = Route::parse(group, "/apis/example.test/v1/namespaces/red/widgets");
        let (media_type, text) = body.unwrap_or_default();
        let mut headers = HeaderMap::new();
        headers.insert("content-type", media_type.parse().unwrap());
        let request = Request {
            method: &body.map_or(Method::GET, |_| Method::POST),
            query,
            headers: &headers,
            body: text.as_bytes(),
        };
        let (options, jane) = (check(group, &route, request).unwrap(), caller("jane"));
        let answered = answer(group, &documents, &route, request, &options, &jane, now()).await;
        let response = answered.unwrap_or_else(|status| rejection(&status, false));
        let warnings = response.headers().get_all("warning").iter();
        (
            response.status().as_u16(),
            serde_json::from_slice(response.body()).unwrap(),
            warnings.map(|value| value.to_str().unwrap()).collect(),
        )
    }

    async fn watch(&self, query: &str) -> Watch {
        self.watch_as(query, Representation::Plain).await
    }

    async fn watch_as(&self, query: &str, representation: Representation) -> Watch {
        let request = WatchRequest {
            group: self.group.clone(),
            resource: self.group.shared_resource("widgets").unwrap(),
            namespace: Some("red".to_owned()),
            options: ListOptions::parse(&format!("watch=true&{query}")).unwrap(),
            representation,
            caller: caller("jane"),
            stop: self.stop.clone(),
        };
        Watch::open(request).await.unwrap()
    }
}

fn names(list: &Value) -> Vec<&str> {
    let items = list["items"].as_array().unwrap().iter();
    items
        .map(|item| item["metadata"]["name"].as_str().unwrap())
        .collect()
}

/// Returns the events that are ready, as `TYPE name`.
fn ready(watch: &mut Watch) -> Vec<String> {
    let events = std::iter::from_fn(|| watch.next().now_or_never().flatten());
    let line = |event: Value| {
        let name = event["object"]["metadata"]["name"].as_str();
        format!(
            "{} {}",
            event["type"].as_str().unwrap(),
            name.unwrap_or("-")
        )
    };
    events.map(line).collect()
}

#[tokio::test]
async fn pages_show_one_snapshot_until_the_continue_token_expires() {
    let mut server = Server::with(&["a", "b", "c"]);
    let (_, first, _) = server.send("limit=2", None).await;
    assert_eq!(names(&first), ["a", "b"]);
    assert_eq!(first["metadata"]["remainingItemCount"], 1);
    let (_, selected, _) = server.send("limit=2&labelSelector=team", None).await;
    assert!(selected["metadata"]["remainingItemCount"].is_null());

    let next = |page: &Value| {
        let token = page["metadata"]["continue"].as_str().unwrap();
        format!("limit=2&continue={token}")
    };
    let version = first["metadata"]["resourceVersion"].as_str().unwrap();
    server.set(&["a", "d"]);
    let (_, second, _) = server.send(&next(&first), None).await;
    assert_eq!(names(&second), ["c"]);
    assert_eq!(second["metadata"], json!({"resourceVersion": version}));
    let exact = format!("resourceVersion={version}&resourceVersionMatch=Exact");
    assert_eq!(names(&server.send(&exact, None).await.1), ["a", "b", "c"]);

    server.overflow_history();
    assert_eq!(server.send(&exact, None).await.0, 410);
    let (code, expired, _) = server.send(&next(&first), None).await;
    assert_eq!((code, &expired["reason"]), (410, &json!("Expired")));
    assert_eq!(names(&server.send(&next(&expired), None).await.1), ["d"]);
}

#[tokio::test]
async fn a_watch_starts_where_its_query_says() {
    let mut server = Server::with(&["a"]);
    let listed = server.revision();
    server.set(&["a", "b"]);
    let bookmarks = "allowWatchBookmarks=true";
    for (query, expected) in [
        (String::new(), &["ADDED a", "ADDED b"][..]),
        (
            format!("resourceVersion=0&{bookmarks}"),
            &["ADDED a", "ADDED b"],
        ),
        (format!("resourceVersion={listed}"), &["ADDED b"]),
        (STREAMING.to_owned(), &["ADDED a", "ADDED b"]),
        (
            format!("{STREAMING}&{bookmarks}&resourceVersion={listed}"),
            &["ADDED a", "ADDED b", "BOOKMARK -"],
        ),
        (STREAMING.replace("true", "false"), &[]),
        ("resourceVersion=1".to_owned(), &["ERROR -"]),
        (format!("resourceVersion={}", listed * 2), &["ERROR -"]),
    ] {
        assert_eq!(ready(&mut server.watch(&query).await), expected, "{query}");
    }
    let nothing = format!("{STREAMING}&{bookmarks}&labelSelector=none");
    let bookmark = server.watch(&nothing).await.next().await.unwrap();
    let metadata = json!({
        "resourceVersion": server.revision().to_string(),
        "annotations": {"k8s.io/initial-events-end": "true"},
    });
    assert_eq!(
        bookmark["object"],
        json!({"apiVersion": "example.test/v1", "kind": "Widget", "metadata": metadata})
    );
}

#[tokio::test]
async fn objects_enter_and_leave_the_selection_of_a_watch() {
    let mut server = Server::with(&[]);
    let mut watch = server.watch("fieldSelector=status.phase%3DTurning").await;
    for (namespace, size, phase) in [
        ("red", 1, "Resting"),
        ("red", 1, "Turning"),
        ("blue", 1, "Turning"),
        ("red", 2, "Turning"),
        ("red", 2, "Turning"),
        ("red", 2, "Resting"),
    ] {
        server.put(widget(namespace, "a", size, phase));
    }
    assert_eq!(ready(&mut watch), ["ADDED a", "MODIFIED a", "DELETED a"]);
    server.stop.cancel();
    assert_eq!(watch.next().await, None);
}

#[tokio::test]
async fn a_watch_that_falls_behind_the_history_expires() {
    let mut server = Server::with(&[]);
    let mut watch = server.watch("").await;
    server.overflow_history();
    assert_eq!(watch.next().await.unwrap()["object"]["code"], 410);
    assert_eq!(watch.next().await, None);
}

#[tokio::test]
async fn a_watch_ends_at_its_timeout_with_a_bookmark_if_one_is_allowed() {
    let server = Server::with(&[]);
    let mut plain = server.watch("timeoutSeconds=1").await;
    let mut marked = server.watch("timeoutSeconds=1&allowWatchBookmarks=1").await;
    assert_eq!(plain.next().await, None);
    assert_eq!(marked.next().await.unwrap()["type"], "BOOKMARK");
    assert_eq!(marked.next().await, None);
}

#[tokio::test]
async fn only_the_first_table_of_a_watch_has_columns() {
    let server = Server::with(&["a", "b"]);
    let table = Representation::Table(MetaVersion::V1);
    let mut watch = server.watch_as("", table).await;
    for (name, has_columns) in [("a", true), ("b", false)] {
        let table = watch.next().await.unwrap()["object"].take();
        assert_eq!(table["rows"][0]["cells"][0], name);
        assert_eq!(table["columnDefinitions"].is_array(), has_columns);
    }
}

#[tokio::test]
async fn restricted_content_needs_its_permission_in_lists_and_watches() {
    let mut server = Server::with(&[]);
    for owner in ["jane", "john"] {
        let mut object = widget("red", owner, 1, "Turning");
        let mut body = object.body.clone();
        body["spec"]["title"] = json!(format!("diary of {owner}"));
        body["status"]["phase"] = json!("Writing");
        let requires = Permission {
            verb: "get",
            group: String::new(),
            resource: "diaries".to_owned(),
            namespace: Some("red".to_owned()),
            name: owner.to_owned(),
        };
        object.restricted = Some(Box::new(Restricted { requires, body }));
        server.put(object);
    }
    let (_, list, warning) = server.send("", None).await;
    assert!(warning.contains("get diaries/john in namespace red"));
    let mut watch = server.watch("").await;
    let events = json!([watch.next().await, watch.next().await]);
    for text in [list.to_string(), events.to_string()] {
        assert!(text.contains("diary of jane") && !text.contains("diary of john"));
    }
    for (operator, selected) in [("%3D", "jane"), ("!%3D", "john")] {
        let query = format!("fieldSelector=status.phase{operator}Writing");
        let (_, page, _) = server.send(&format!("{query}&limit=1"), None).await;
        assert_eq!(page["items"][0]["metadata"]["name"], selected);
        assert!(page["metadata"]["continue"].is_null(), "{page}");
        let mut watch = server.watch(&query).await;
        assert_eq!(
            watch.next().await.unwrap()["object"]["metadata"]["name"],
            selected
        );
        assert_eq!(watch.next().now_or_never(), None);
    }
}

#[tokio::test]
async fn a_submitted_object_is_validated_before_it_is_answered() {
    const JSON: &str = "application/json";
    let server = Server::with(&[]);
    let good = r#"{"kind": "Widget", "metadata": {"name": "x"}, "spec": {"size": 1}}"#;
    let odd = r#"{"spec": {"size": 1, "size": 2, "colour": "red"}}"#;
    let elsewhere = r#"{"metadata": {"namespace": "blue"}, "spec": {"size": 1}}"#;
    let phase = r#"{"spec": {"size": 1}, "status": {"phase": "Flying"}}"#;
    let strict = "fieldValidation=Strict";
    for (query, media_type, body, code, fragment) in [
        (strict, JSON, good, 201, r#""name":"x""#),
        ("dryRun=All", JSON, good, 201, r#""size":1"#),
        ("", "application/yaml", "spec: {size: 1}", 201, "unnamed"),
        ("dryRun=Some", JSON, good, 400, "dryRun"),
        ("fieldValidation=Lax", JSON, good, 400, "fieldValidation"),
        (strict, JSON, odd, 400, "spec.colour"),
        (strict, JSON, odd, 400, "duplicate field"),
        ("", JSON, odd, 201, "unknown field 'spec.colour'"),
        ("", "text/xml", good, 415, "text/xml"),
        ("", JSON, "{", 400, "not an object"),
        ("", JSON, r#"{"kind": "Rack"}"#, 400, "kind"),
        ("", JSON, elsewhere, 400, "metadata.namespace"),
        ("", JSON, r#"{"spec": {}}"#, 422, "spec.size: Required"),
        ("", JSON, r#"{"spec": {"size": "1"}}"#, 422, "integer"),
        ("", JSON, phase, 422, "supported values"),
    ] {
        let (got, value, warnings) = server.send(query, Some((media_type, body))).await;
        let text = format!("{value} {warnings}");
        assert!(
            got == code && text.contains(fragment),
            "{query} {body}: {text}"
        );
    }
    let ignored = server.send("fieldValidation=Ignore", Some((JSON, odd)));
    assert_eq!(ignored.await.2, "");
}
