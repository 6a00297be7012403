//! The resolver against what real API servers emit, as `cargo xtask capture` recorded it.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

mod requests;

use std::fs;
use std::path::Path;
use std::time::Duration;

use attribution::event::{Routing, read_list};
use attribution::{AuditSource, Metrics, Query, Settings};
use model::{Author, ServedType};
use serde_json::{Value, json};
use status_store::metrics::Registrar;

/// The author of each watch event of a scenario, in order.
const EXPECTED: [(&str, &str); 11] = [
    ("apply", "ann ben"),
    ("conflict", "ann cem"),
    ("create-and-delete", "ann ben"),
    ("delete-collection", "ann ann ben cem cem"),
    ("dry-run", "ann cem ann"),
    ("finalizer", "ann ben ben"),
    ("generate-name", "ann ben"),
    ("patch", "ann ben"),
    ("relabel", "ann ben cem ben"),
    ("scale", "ann ben"),
    ("update", "ann ben"),
];

/// Resolves every watch event of a capture while all of its audit events are known.
async fn authors(capture: &Value, newest_first: bool) -> String {
    let list =
        json!({"apiVersion": "audit.k8s.io/v1", "kind": "EventList", "items": capture["audit"]});
    let list = list.to_string();
    let mapping = attribution::AuthorMapping::default();
    let events = read_list(&list, Routing::Named("r"), 100, &mapping).unwrap();
    let mut facts: Vec<_> = events.filter_map(|event| event.fact.ok()).collect();
    let seen_at = facts.last().unwrap().finished_at;
    let served = ServedType {
        type_id: facts[0].type_id.clone(),
        version: "v1".to_owned(),
        kind: String::new(),
        namespaced: true,
        sensitive: false,
    };
    if newest_first {
        facts.reverse();
    }
    let settings = Settings {
        ttl: Duration::from_secs(600),
        grace: Duration::from_secs(3),
        max_facts_per_type: 100,
        max_facts: 100,
        collection_window: Duration::from_secs(30),
    };
    let resolver = AuditSource::new(
        settings,
        Metrics::register(&mut Registrar::new("test")).unwrap(),
    );
    resolver.insert(facts);
    let collection = model::Collection {
        type_id: served.type_id.clone(),
        scope: model::Scope::AllNamespaces,
        selector: model::Selector::everything(),
    };
    let watch = attribution::Resolver::from(resolver).for_watch("r", &served, &collection);
    let has_selector = capture["watchPath"]
        .as_str()
        .unwrap()
        .contains("labelSelector");
    let mut authors = Vec::new();
    for event in capture["watch"].as_array().unwrap() {
        let object = event["object"].as_object().unwrap();
        let query = Query::new(object, event["type"] == "DELETED", has_selector, seen_at);
        authors.push(match watch.resolve(query).await {
            Author::Actor(identity) => identity.username,
            Author::Operator | Author::Unresolved => "nobody".to_owned(),
        });
    }
    authors.join(" ")
}

#[tokio::test(start_paused = true)]
async fn every_captured_mutation_gets_its_author_in_every_kubernetes_version() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/mutations");
    for version in fs::read_dir(directory).unwrap() {
        let version = version.unwrap().path();
        assert_eq!(fs::read_dir(&version).unwrap().count(), EXPECTED.len());
        for (scenario, expected) in EXPECTED {
            let path = version.join(format!("{scenario}.json"));
            let capture: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
            for newest_first in [false, true] {
                assert_eq!(authors(&capture, newest_first).await, expected, "{path:?}");
            }
        }
    }
}
