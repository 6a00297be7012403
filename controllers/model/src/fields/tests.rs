use std::sync::Arc;

use serde_json::{Value, json};

use super::*;
use crate::sanitize::sanitize;
use crate::{DesiredObject, LiveObject, ServedType, TypeId, Writer};

const FLUX: &str = "kustomize-controller";

/// Returns an object with this spec, whose managers are `(name, second, fields of the spec)`.
fn object(spec: Value, managers: &[(&str, u8, Value)]) -> DesiredObject {
    managed_in("example.com/v0", spec, managers)
}

/// The same, with managers in its own API version, which account for every field.
fn tracked(spec: Value, managers: &[(&str, u8, Value)]) -> DesiredObject {
    managed_in("example.com/v1", spec, managers)
}

fn managed_in(version: &str, spec: Value, managers: &[(&str, u8, Value)]) -> DesiredObject {
    let managers = managers.iter().map(|(name, second, fields)| {
        json!({"manager": name, "apiVersion": version, "time": format!("2026-01-01T00:00:0{second}Z"), "fieldsV1": {"f:spec": fields}})
    });
    let metadata =
        json!({"name": "a", "namespace": "n", "managedFields": managers.collect::<Vec<_>>()});
    let served = Arc::new(ServedType {
        type_id: TypeId::new("example.com", "widgets"),
        version: "v1".to_owned(),
        kind: "Widget".to_owned(),
        namespaced: true,
        sensitive: false,
    });
    let value = json!({"metadata": metadata, "spec": spec})
        .as_object()
        .unwrap()
        .clone();
    let ownership = Ownership::of(&value);
    sanitize(&LiveObject { served, value })
        .unwrap()
        .with_ownership(&ownership)
}

fn classified(before: &DesiredObject, after: &DesiredObject) -> (Writer, String) {
    let (writer, fields) = classify_write(Some(before), after);
    let fields: Vec<String> = fields.unwrap().iter().map(ToString::to_string).collect();
    (writer, fields.join(" "))
}

#[test]
fn the_owner_of_a_changed_value_is_its_writer() {
    let both = json!({"f:a": {}, "f:b": {}});
    let before = object(json!({"a": 1, "b": 1}), &[(FLUX, 1, both.clone())]);
    let edited = object(
        json!({"a": 2, "b": 1}),
        &[
            (FLUX, 1, json!({"f:b": {}})),
            ("kubectl", 1, json!({"f:a": {}})),
        ],
    );
    assert_eq!(
        classified(&before, &edited),
        (Writer::User, ".spec.a".to_owned())
    );
    // All within one second.
    assert_eq!(
        classified(&edited, &before),
        (Writer::Applier, ".spec.a".to_owned())
    );
    let removed_at = |second| object(json!({"b": 1}), &[(FLUX, second, json!({"f:b": {}}))]);
    assert_eq!(classified(&before, &removed_at(1)).0, Writer::Unknown);
    assert_eq!(classified(&before, &removed_at(2)).0, Writer::Applier);
    assert_eq!(classified(&edited, &removed_at(1)).0, Writer::User);
    assert_eq!(classify_write(None, &before), (Writer::Applier, None));
    assert_eq!(classify_write(None, &edited), (Writer::User, None));
    assert_eq!(classify_removal(&before), Writer::Unknown);
    assert_eq!(
        classify_removal(&object(json!({}), &[("kubectl", 1, both)])),
        Writer::User
    );
}

#[test]
fn a_value_added_to_an_applied_empty_map_is_the_users() {
    let applied = (FLUX, 1, json!({"f:resources": {}}));
    let before = object(json!({"resources": {}}), std::slice::from_ref(&applied));
    let user = ("kubectl", 1, json!({"f:resources": {"f:cpu": {}}}));
    let after = object(json!({"resources": {"cpu": 1}}), &[applied, user]);
    assert_eq!(
        classified(&before, &after),
        (Writer::User, ".spec.resources.cpu".to_owned())
    );
}

#[test]
fn keyed_items_change_alone_and_a_new_order_is_a_users_change_of_the_list() {
    let item = |name: &str, value: u8| json!({"name": name, "value": value});
    let keys = json!({"f:env": {"k:{\"name\":\"a\"}": {".": {}}, "k:{\"name\":\"b\"}": {".": {}}}});
    let env = |items: Value| object(json!({"env": items}), &[(FLUX, 1, keys.clone())]);
    let before = env(json!([item("a", 1), item("b", 1)]));
    let changed = classified(&before, &env(json!([item("c", 1), item("b", 2)]))).1;
    assert_eq!(
        changed,
        r#".spec.env[name="c"] .spec.env[name="b"].value .spec.env[name="a"]"#
    );
    let swapped = classified(&before, &env(json!([item("b", 1), item("a", 1)])));
    assert_eq!(swapped, (Writer::User, ".spec.env".to_owned()));
    let repeated = classified(&before, &env(json!([item("a", 1), item("a", 2)])));
    assert_eq!(repeated.1, r##".spec.env[name="a"#2] .spec.env[name="b"]"##);
}

/// Returns a spec with variables that are given as `NAME=VALUE`.
fn variables(text: &str) -> Value {
    let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
    let items = pairs.map(|(name, value)| json!({"name": name, "value": value}));
    json!({"env": Vec::from_iter(items)})
}

#[test]
fn a_variable_beside_a_repeated_one_is_its_editors() {
    let applied = (FLUX, 1, json!({"f:env": {r#"k:{"name":"Z"}"#: {}}}));
    let added = json!({"f:env": {r#"k:{"name":"T"}"#: {".": {}, "f:name": {}, "f:value": {}}}});
    let before = tracked(variables("Z=1 Z=1"), std::slice::from_ref(&applied));
    let after = tracked(variables("Z=1 Z=1 T=1"), &[applied, ("kubectl", 2, added)]);
    assert_eq!(
        classified(&before, &after),
        (Writer::User, r#".spec.env[name="T"]"#.to_owned())
    );
}

#[test]
fn an_item_that_a_user_adds_to_an_applied_set_is_an_edit() {
    let applied = (FLUX, 1, json!({"f:hosts": {r#"v:"a""#: {}}}));
    let before = tracked(json!({"hosts": ["a"]}), std::slice::from_ref(&applied));
    let user = ("kubectl", 2, json!({"f:hosts": {r#"v:"b""#: {}}}));
    let after = tracked(json!({"hosts": ["a", "b"]}), &[applied, user]);
    assert_eq!(
        classified(&before, &after),
        (Writer::User, ".spec.hosts".to_owned())
    );
}

#[test]
fn every_edit_of_a_list_with_repeated_names_is_written_and_taken_back() {
    let keys = json!({"f:env": {r#"k:{"name":"Z"}"#: {}}});
    let state = |text: &str| object(variables(text), &[("kubectl", 1, keys.clone())]);
    let lists = [
        "A=1",
        "Z=1",
        "Z=1 Z=2",
        "Z=2 Z=1",
        "Z=1 A=1 Z=2",
        "A=1 Z=1 Z=2 Z=3",
        "Z=1 Z=3 A=2",
    ];
    for (old, new) in lists.iter().flat_map(|old| lists.map(|new| (old, new))) {
        let edit = crate::Edit::between(&state(old), &state(new));
        let edit: crate::Edit = serde_json::from_value(json!(edit)).unwrap();

        // A colleague's variable stays.
        let mut document = json!({"spec": variables(&format!("OTHER=1 {old}"))});
        edit.copy_changes(&mut document, &edit.value().into());
        let wanted = variables(&format!("OTHER=1 {new}"));
        assert_eq!(document["spec"], wanted, "{old} to {new}");

        // Old values say nothing about the positions of different names.
        let by_name = |mut spec: Value| {
            let items = spec["env"].as_array_mut().unwrap();
            items.sort_by_key(|item| item["name"].to_string());
            spec
        };
        let restored = edit.before().value()["spec"].clone();
        assert_eq!(by_name(restored), by_name(variables(old)), "{old} to {new}");
    }
}

#[test]
fn only_a_later_occurrence_is_stored_with_its_number() {
    let first: FieldPath = r#"[name="Z"]"#.parse().unwrap();
    assert_eq!(json!(first), json!([{"Item": [["name", "\"Z\""]]}]));
    assert_eq!(
        json!(first.next_occurrence()),
        json!([{"Item": [["name", "\"Z\""], ["#", "1"]]}])
    );
}

#[test]
fn without_managed_fields_two_mounts_of_a_volume_are_no_repeated_item() {
    let mounts = |path: &str| json!({"volumeMounts": [{"name": "v", "mountPath": "/a"}, {"name": "v", "mountPath": path}]});
    let changed = |old: Value, new: Value| diff_by_name(&old, &new)[0].to_string();
    assert_eq!(changed(mounts("/b"), mounts("/c")), ".volumeMounts");
    assert_eq!(
        changed(variables("Z=1 Z=2"), variables("Z=1 Z=3")),
        r##".env[name="Z"#2].value"##
    );
}

#[test]
fn an_appliers_new_order_stands_only_for_the_order() {
    let keys = json!({"f:env": {"k:{\"name\":\"a\"}": {".": {}}, "k:{\"name\":\"b\"}": {".": {}}}});
    let env = |names: [&str; 2], second| {
        let items = names.map(|name| json!({"name": name}));
        object(json!({"env": items}), &[(FLUX, second, keys.clone())])
    };

    let (writer, edit) = classify_change(Some(&env(["a", "b"], 1)), &env(["b", "a"], 2)).unwrap();
    assert_eq!(writer, Writer::Applier);
    assert!(edit.reorders(&FieldPath::of_keys(&["spec", "env"])));
}

#[test]
fn changed_fields_are_set_on_a_document_that_changed_otherwise() {
    let keys = json!({"f:ports": {"k:{\"port\":1,\"protocol\":\"TCP\"}": {}}});
    let merged = |old: Value, new: Value, document: Value| {
        let [old, new] = [old, new].map(|spec| object(spec, &[(FLUX, 1, keys.clone())]));
        let mut document = json!({"spec": document});
        let fields = classify_write(Some(&old), &new).1.unwrap();
        copy_fields(&mut document, &Value::Object(new.value()), &fields);
        document["spec"].take()
    };
    let port = |port: u8, protocol: &str, name: &str| json!({"port": port, "protocol": protocol, "name": name});
    assert_eq!(
        merged(
            json!({"ports": [port(1, "UDP", "u"), port(1, "TCP", "t")], "image": "1.6"}),
            json!({"ports": [port(1, "UDP", "u"), port(2, "TCP", "new"), port(1, "TCP", "web")], "image": "1.6"}),
            json!({"ports": [port(1, "UDP", "u"), {"port": 1, "name": "t"}], "image": "1.3"}),
        ),
        json!({"ports": [port(1, "UDP", "u"), port(2, "TCP", "new"), {"port": 1, "name": "web"}], "image": "1.3"}),
    );
    assert_eq!(
        merged(
            json!({"labels": {"a": "1"}, "probe": {"path": "/", "period": 1}}),
            json!({"labels": {"a": "1", "b": "1"}, "probe": {"path": "/", "period": 2}}),
            json!({}),
        ),
        json!({"labels": {"b": "1"}, "probe": {"path": "/", "period": 2}}),
        "a removed parent returns whole, unless its entries are independent"
    );
    let without_labels = |document| merged(json!({"labels": {"a": "1"}}), json!({}), document);
    assert_eq!(without_labels(json!({"labels": {"a": "1"}})), json!({}));
    assert_eq!(
        without_labels(json!({"labels": {"a": "1", "b": "1"}})),
        json!({"labels": {"b": "1"}})
    );
}

#[test]
fn paths_overlap_in_their_display_form_too() {
    let label = FieldPath::of_keys(&["labels", "a.b"]);
    for (other, overlaps) in [
        (&[][..], true),
        (&["labels"], true),
        (&["labels", "a"], false),
        (&["label"], false),
    ] {
        let other = FieldPath::of_keys(other);
        assert_eq!(label.overlaps(&other), overlaps, "{other}");
        assert_eq!(
            FieldName::from(other.to_string()).overlaps(&label),
            overlaps,
            "{other}"
        );
    }
}

#[test]
fn a_field_that_the_applier_gains_shows_its_write_within_one_second() {
    let before = object(
        json!({"a": 1, "b": 1}),
        &[
            (FLUX, 1, json!({"f:a": {}})),
            ("kubectl", 1, json!({"f:b": {}})),
        ],
    );
    let taken = object(
        json!({"a": 1, "b": 1}),
        &[(FLUX, 1, json!({"f:a": {}, "f:b": {}}))],
    );
    let (writer, object) = classify_change(Some(&before), &taken).unwrap();
    assert_eq!(
        (writer, object.changed_fields()),
        (Writer::Applier, Some(&[][..]))
    );
    assert!(classify_change(Some(&taken), &taken).is_none());
}

#[test]
fn a_client_side_apply_of_a_tracked_manifest_may_be_argo_cds() {
    let applied = |value: u8, manifest: &str| {
        let managers = json!([
            {"manager": "argocd-controller", "time": "1", "fieldsV1": {"f:spec": {"f:b": {}}}},
            {"manager": "kubectl-client-side-apply", "time": "2", "fieldsV1": {"f:spec": {"f:a": {}}}},
        ]);
        let annotations = json!({"kubectl.kubernetes.io/last-applied-configuration": manifest});
        let live = json!({"metadata": {"annotations": annotations, "managedFields": managers}});
        object(json!({"a": value, "b": 1}), &[])
            .with_ownership(&Ownership::of(live.as_object().unwrap()))
    };
    let before = applied(1, "{}");
    assert_eq!(classified(&before, &applied(2, "{}")).0, Writer::User);
    let tracked = applied(2, r#"{"argocd.argoproj.io/tracking-id": "web"}"#);
    assert_eq!(classified(&before, &tracked).0, Writer::UnknownMigration);
}

#[test]
fn adding_an_annotation_that_is_left_out_is_an_edit() {
    let before = object(json!({}), &[]);
    let after = DesiredObject {
        revealing_annotations: vec!["note".to_owned()],
        ..before.clone()
    };
    let (writer, edit) = classify_change(Some(&before), &after.finish()).unwrap();
    assert_eq!(writer, Writer::User);
    assert_eq!(edit.changed_fields().unwrap().len(), 1);
}

#[test]
fn what_a_webhook_adds_or_changes_is_no_part_of_an_edit() {
    let applied = json!({"f:a": {}, "f:b": {}, "f:default": {}});
    let before = tracked(
        json!({"a": "1", "b": "1", "default": "1"}),
        &[(FLUX, 0, applied)],
    );
    // The user has set `a` and dropped `default`. The count may be a scale, which records no manager.
    let after = tracked(
        json!({"a": "2", "b": "rewritten", "default": "0", "stamp": "new", "count": 3}),
        &[
            (FLUX, 0, json!({"f:b": {}})),
            ("kubectl", 1, json!({"f:a": {}})),
        ],
    );
    assert_eq!(
        classified(&before, &after),
        (Writer::User, ".spec.a .spec.count .spec.default".to_owned())
    );

    let untracked = [json!({}), json!({"stamp": "new"})].map(|spec| tracked(spec, &[]));
    assert_eq!(classified(&untracked[0], &untracked[1]).1, ".spec.stamp");
}

#[test]
fn a_new_document_lacks_what_a_webhook_has_added() {
    let own = json!({"f:list": {r#"k:{"name":"own"}"#: {".": {}, "f:name": {}}}});
    let created = tracked(
        json!({"list": [{"name": "own", "user": "nobody"}, {"name": "sidecar"}], "stamp": "new"}),
        &[("kubectl", 0, own)],
    );
    let (_, edit) = classify_change(None, &created).unwrap();
    assert_eq!(
        edit.new_document()["spec"],
        json!({"list": [{"name": "own"}]})
    );
}

#[test]
fn an_edit_of_a_custom_kinds_containers_names_only_its_field() {
    let whole = json!({"f:containers": {}});
    let (app, proxy) = (
        json!({"name": "app", "image": "a:1", "args": ["x"]}),
        json!({"name": "proxy"}),
    );
    let before = object(
        json!({"containers": [app, proxy]}),
        &[(FLUX, 1, whole.clone())],
    );
    for (containers, expected) in [
        (
            json!([{"name": "app", "image": "a:2", "args": ["x"]}, proxy]),
            r#".spec.containers[name="app"].image"#,
        ),
        (
            json!([{"name": "app", "image": "a:1"}, proxy]),
            r#".spec.containers[name="app"].args"#,
        ),
        (json!([proxy, app]), ".spec.containers"),
    ] {
        let managers = [(FLUX, 1, json!({})), ("kubectl-edit", 2, whole.clone())];
        let after = object(json!({"containers": containers}), &managers);
        let (writer, fields) = classify_write(Some(&before), &after);
        let fields = Vec::from_iter(fields.unwrap().iter().map(ToString::to_string));
        assert_eq!((writer, fields), (Writer::User, vec![expected.to_owned()]));
    }
}
