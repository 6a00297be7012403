//! Whatever the API server can store decodes, or is reported with its field.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test reports a failure by panicking"
)]

use crds::decode::{self, Lenient};
use kube::{Resource, ResourceExt};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{RngSeed, TestRunner};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

const SECRET: &str = "a, expected hunter2";

/// Draws values of a schema's types. It ignores bounds and rules, and now and then the type or `required`, as the
/// schema of another release may.
fn values(schema: &Value) -> BoxedStrategy<Value> {
    let one_of = |list: Value| select(list.as_array().unwrap().clone()).boxed();
    let fitting = match schema["type"].as_str() {
        _ if schema["enum"].is_array() => one_of(schema["enum"].clone()),
        _ if schema["format"] == "date-time" => {
            one_of(json!(["2026-01-01T00:00:00Z", "9999-12-31T23:59:59Z"]))
        }
        Some("object") => objects(schema),
        Some("array") => prop::collection::vec(values(&schema["items"]), 0..3)
            .prop_map(Value::from)
            .boxed(),
        Some("integer") => one_of(json!([0, 1, 20, -1, 9_999_999_999_i64, i64::MAX, 1e3])),
        Some("boolean") => one_of(json!([true, false])),
        _ => one_of(json!(["", "5s", "99999999999999999999h", SECRET])),
    };
    prop_oneof![50 => fitting, 1 => one_of(json!([null, SECRET, 1.5, [[]], {}]))].boxed()
}

fn objects(schema: &Value) -> BoxedStrategy<Value> {
    let mut properties = schema["properties"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    properties.extend(
        schema
            .get("additionalProperties")
            .map(|item| ("key".to_owned(), item.clone())),
    );
    let fields = properties.into_iter().map(|(name, field)| {
        let is_required = schema["required"]
            .as_array()
            .is_some_and(|names| names.contains(&json!(name)));
        prop::option::weighted(
            if is_required { 0.95 } else { 0.4 },
            (Just(name), values(&field)),
        )
    });
    Vec::from_iter(fields)
        .prop_map(|fields| Value::from_iter(fields.into_iter().flatten()))
        .boxed()
}

fn check<K: Resource<DynamicType = ()> + DeserializeOwned + Serialize>(schema: &Value) {
    let mut config = ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    // `PROPTEST_RNG_SEED` chooses another one.
    if config.rng_seed == RngSeed::Random {
        config.rng_seed = RngSeed::Fixed(1);
    }
    let result = TestRunner::new(config).run(&objects(schema), |mut stored| {
        stored["metadata"] = json!({"name": "a", "uid": "1", "finalizers": ["f"]});
        let Lenient::<K>(object) = serde_json::from_str(&stored.to_string())?;

        prop_assert_eq!(object.uid(), Some("1".to_owned()));
        prop_assert_eq!(object.finalizers(), ["f"]);
        match (K::deserialize(&stored), decode::error(object.meta())) {
            (Ok(whole), None) => prop_assert_eq!(json!(whole), json!(object)),
            (Err(_), Some(error)) => {
                prop_assert!(
                    error.starts_with("spec") || error.starts_with("status"),
                    "{error}"
                );
                prop_assert!(!error.contains("hunter2"), "{error}");
            }
            (whole, error) => prop_assert!(false, "{:?}, but {error:?}", whole.err()),
        }
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{}: {error}", K::kind(&())));
}

#[test]
fn an_object_of_any_kind_decodes_whole_or_names_its_unreadable_field() {
    for crd in crds::all() {
        let schema = &json!(crd.spec.versions[0].schema)["openAPIV3Schema"];
        match crd.spec.names.kind.as_str() {
            "GitProvider" => check::<crds::GitProvider>(schema),
            "GitBranch" => check::<crds::GitBranch>(schema),
            "KubeProvider" => check::<crds::KubeProvider>(schema),
            "GitTarget" => check::<crds::GitTarget>(schema),
            "WatchRule" => check::<crds::WatchRule>(schema),
            "ClusterWatchRule" => check::<crds::ClusterWatchRule>(schema),
            "GitReceiver" => check::<crds::GitReceiver>(schema),
            "CommitRequest" => check::<crds::CommitRequest>(schema),
            "FluxClaim" => check::<crds::FluxClaim>(schema),
            "ArgoCDClaim" => check::<crds::ArgoCDClaim>(schema),
            kind => panic!("{kind} is not checked"),
        }
    }
}

#[test]
fn deeply_nested_managed_fields_are_skipped() {
    let fields = r#"{"f:a":"#.repeat(500) + "{}" + &"}".repeat(500);
    let text =
        format!(r#"{{"metadata": {{"managedFields": [{{"fieldsV1": {fields}}}]}}, "spec": {{}}}}"#);
    let Lenient::<crds::KubeProvider>(provider) = serde_json::from_str(&text).unwrap();
    assert!(decode::is_readable(&provider));
}
