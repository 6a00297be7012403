use std::sync::Arc;

use serde_json::{Value, json};

use super::{Capture, FolderKind, NoDocumentReason, Origin};
use crate::Edit;
use crate::fields::{Ownership, classify_change};
use crate::*;

const ROBOT: &str = "system:serviceaccount:tools:robot";
const TTL: &str = "system:serviceaccount:kube-system:ttl-after-finished-controller";
/// 2026-01-01T00:00:00Z.
const NEW_YEAR: Millis = 1_767_225_600_000;

fn edits() -> Capture {
    Capture {
        edits_only: true,
        since: Some(NEW_YEAR),
        editors: vec!["*portal".to_owned(), "pilot-*".to_owned()],
        ..Capture::default()
    }
}

fn author(user: &str) -> Author {
    match user {
        "" => Author::Operator,
        user => Author::Actor(Identity::named(user)),
    }
}

/// An object whose spec has these fields, each with its manager. The first one created it.
fn live(fields: &[(&str, &str, Value)]) -> LiveObject {
    let mut value = json!({"metadata": {"name": "a", "creationTimestamp": "2026-01-01T00:00:01Z"}});
    let mut entries = Vec::new();
    for (manager, key, field) in fields {
        value["spec"][*key] = field.clone();
        entries.push(json!({"manager": manager, "fieldsV1": {"f:spec": {format!("f:{key}"): {}}}}));
    }
    entries[0]["fieldsV1"]["f:spec"]["."] = json!({});
    value["metadata"]["managedFields"] = entries.into();
    LiveObject {
        served: Arc::new(ServedType {
            type_id: TypeId::new("batch", "widgets"),
            version: "v1".to_owned(),
            kind: "Widget".to_owned(),
            namespaced: false,
            sensitive: false,
        }),
        value: serde_json::from_value(value).unwrap(),
    }
}

fn state(live: &LiveObject) -> DesiredObject {
    edits()
        .sanitize(live, FolderKind::Owned)
        .unwrap()
        .with_ownership(&Ownership::of(&live.value))
}

/// The state after a manager has set one field of a person's object.
fn with(manager: &str, key: &str, value: Value) -> DesiredObject {
    state(&live(&[
        ("kubectl", "size", json!(1)),
        (manager, key, value),
    ]))
}

fn delivery(change: Change, user: &str) -> Delivery {
    Delivery {
        target: TargetKey {
            namespace: Namespace::new("n").unwrap(),
            name: ObjectName::new("t").unwrap(),
        },
        collection: Collection {
            type_id: change.served().type_id.clone(),
            scope: Scope::Cluster,
            selector: Selector::everything(),
        },
        change,
        author: author(user),
        writer: Writer::User,
        owner: None,
        recovered: None,
        objection: None,
    }
}

/// Returns what the branch writer reads from its journal, and the entry of `editors` that the change lacks.
fn event(
    before: Option<&DesiredObject>,
    after: &DesiredObject,
    user: &str,
) -> Option<(Arc<Edit>, Option<String>)> {
    let object = Arc::new(classify_change(before, after)?.1);
    let operation = before.map_or(Operation::Create, |_| Operation::Update);
    let mut sent = delivery(Change::Upsert { object, operation }, user);
    edits().admit(&mut sent, true).then_some(())?;
    let read: Delivery = serde_json::from_value(json!(sent)).unwrap();
    match &read.change {
        Change::Upsert { object, .. } => Some((Arc::clone(object), edits().unlisted(&read))),
        Change::Remove { .. } => None,
    }
}

#[test]
fn the_first_matching_row_decides() {
    let unlisted = |it: &str| Origin::Unlisted(it.to_owned());
    for (user, manager, expected) in [
        ("ann", Some("argocd-controller"), Origin::Applier),
        ("", Some("pilot-discovery"), Origin::Editor),
        (
            "system:serviceaccount:x:portal",
            Some("Reloader"),
            Origin::Editor,
        ),
        ("ann", Some("Reloader"), Origin::Editor),
        ("", Some("rollouts-controller"), Origin::Controller),
        (TTL, None, Origin::Controller),
        ("system:admin", None, Origin::Editor),
        (
            "system:serviceaccount:x:argo-rollouts",
            None,
            Origin::Controller,
        ),
        (
            "system:serviceaccount:kube-system:ci",
            Some("kubectl-patch"),
            Origin::Editor,
        ),
        (
            "system:serviceaccount:argocd:argocd-server",
            None,
            Origin::Editor,
        ),
        ("", None, Origin::Editor),
        (ROBOT, Some("tuner"), unlisted("tuner")),
        (ROBOT, None, unlisted(ROBOT)),
    ] {
        assert_eq!(
            edits().writer(&author(user), manager),
            expected,
            "{user} {manager:?}"
        );
        if let Origin::Unlisted(_) = expected {
            assert_eq!(
                Capture::default().writer(&author(user), manager),
                Origin::Editor
            );
        }
    }
}

#[test]
fn a_controllers_write_is_dropped_unless_its_author_is_a_person() {
    for (manager, key) in [("pykube-ng", "replicas"), ("rollouts-controller", "weight")] {
        let (before, after) = (with("kubectl", key, json!(2)), with(manager, key, json!(0)));
        assert!(event(Some(&before), &after, ROBOT).is_none(), "{manager}");
        let (object, unlisted) = event(Some(&before), &after, "ann").unwrap();
        assert!(!object.has_kept_fields() && unlisted.is_none());
        assert!(event(Some(&after), &before, "").is_some());
    }
    let [before, after] = [1, 2].map(|it| with("pykube-ng", "image", json!(it)));
    assert_eq!(
        event(Some(&before), &after, ROBOT).unwrap().1.unwrap(),
        "pykube-ng"
    );
}

#[test]
fn what_writes_the_status_is_no_editor_whatever_its_username() {
    let before = state(&live(&[("kubectl", "size", json!(1))]));
    for (manager, user, is_listed) in [
        ("queues", "arn:aws:sts::1:assumed-role/queues/session", true),
        ("queues", "self-service-portal", false),
        ("kubectl-patch", "dana", false),
        ("k9s", "dana", false),
    ] {
        let mut after = live(&[
            ("kubectl", "size", json!(1)),
            (manager, "timeout", json!(30)),
        ]);
        let entries = after.value["metadata"]["managedFields"]
            .as_array_mut()
            .unwrap();
        entries.push(json!({"manager": manager, "subresource": "status"}));

        let (_, entry) = event(Some(&before), &state(&after), user).unwrap();
        assert_eq!(entry.is_some(), is_listed, "{manager} of {user}");
    }
}

#[test]
fn a_document_keeps_what_it_has_at_a_controllers_list_item() {
    let template = |container: Value| json!({"spec": {"containers": [container]}});
    let hashed = |hash: &str| {
        template(json!({"name": "web", "env": [{"name": "STAKATER_DB_SECRET", "value": hash}]}))
    };
    let plain = with("kubectl", "template", template(json!({"name": "web"})));
    let [old, new] = ["old", "new"].map(|it| Arc::new(with("Reloader", "template", hashed(it))));
    assert_eq!(
        (new.digest(), new.new_document()),
        (plain.digest(), plain.value())
    );
    let (document, mut wanted) = (Value::Object(old.value()), Value::Object(new.value()));
    new.keep(&document, &mut wanted);
    assert_eq!(wanted, document);
    let object = Arc::new(new.mirrored_change(Some(&old), true).unwrap());
    let change = Change::Upsert {
        object,
        operation: Operation::Update,
    };
    for (user, is_admitted) in [("", false), ("ann", true)] {
        assert_eq!(
            Capture::default().admit(&mut delivery(change.clone(), user), false),
            is_admitted
        );
    }
}

#[test]
fn a_restart_and_the_status_of_a_claim_template_are_not_written() {
    let restarted =
        json!({"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}});
    let [before, after] = [json!({}), restarted].map(|it| with("kubectl", "template", it));
    assert!(event(Some(&before), &after, "ann").is_none());
    let object = with(
        "kubectl",
        "volumeClaimTemplates",
        json!([{"spec": 1, "status": {"phase": "Pending"}}]),
    );
    assert_eq!(
        object.new_document()["spec"]["volumeClaimTemplates"],
        json!([{"spec": 1}])
    );
}

#[test]
fn only_an_editors_new_object_gets_a_document() {
    let tuner = Some(NoDocumentReason::Unlisted("tuner".to_owned()));
    for (manager, day, expected) in [
        ("kubectl-create", "2026-01-02", None),
        (
            "kubectl-create",
            "2025-12-31",
            Some(NoDocumentReason::Older),
        ),
        ("helm", "2026-01-02", Some(NoDocumentReason::Helm)),
        (
            "kube-controller-manager",
            "2026-01-02",
            Some(NoDocumentReason::Controller),
        ),
        ("tuner", "2026-01-02", tuner),
    ] {
        let mut live = live(&[(manager, "a", json!(1)), ("kubectl-edit", "b", json!(1))]);
        live.value["metadata"]["creationTimestamp"] = json!(format!("{day}T00:00:00Z"));
        assert_eq!(edits().no_document_reason(&state(&live)), expected);
        let default = Capture::default();
        assert_eq!(
            default.no_document_reason(&state(&live)),
            expected.filter(|it| *it == NoDocumentReason::Controller)
        );
        assert_eq!(
            default.no_document_reason(&default.sanitize(&live, FolderKind::Mirror).unwrap()),
            None
        );
    }
}

#[test]
fn a_field_counts_as_added_if_the_first_of_its_edits_added_it() {
    let other = ("script", "other", json!("x"));
    let without = state(&live(std::slice::from_ref(&other)));
    let [one, two] =
        ["1", "2"].map(|it| state(&live(&[other.clone(), ("kubectl-edit", "text", json!(it))])));
    let [first, second] = [(&without, &one), (&one, &two)]
        .map(|(before, after)| event(Some(before), after, "ann").unwrap().0);
    let field = &second.changed_fields().unwrap()[0];
    assert!(first.adds(field) && !second.adds(field));
    assert!(first.join(&second).adds(field));
}

#[test]
fn combined_edits_keep_the_creator_and_the_first_replaced_text() {
    let [one, two, three] =
        ["1\n", "2\n", "3\n"].map(|it| state(&live(&[("script", "text", json!(it))])));
    let [created, first, second] = [(None, &one), (Some(&one), &two), (Some(&two), &three)]
        .map(|(before, after)| event(before, after, "ann").unwrap().0);
    assert_eq!(edits().no_document_reason(&created.join(&first)), None);
    let both = first.join(&second);
    assert_eq!(
        Vec::from_iter(both.replaced_texts().map(|it| it.1)),
        ["1\n"]
    );
    assert_eq!(both.without_content().replaced_texts().count(), 0);
}

#[test]
fn a_cleanup_by_kubernetes_shows_in_the_object_or_the_author() {
    let mut job = live(&[("kubectl", "ttlSecondsAfterFinished", json!(60))]);
    assert!(!state(&job).is_expired(Millis::MAX));
    let end =
        json!({"type": "Complete", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"});
    job.value
        .insert("status".to_owned(), json!({"conditions": [end]}));
    assert_eq!(
        [30_000, 60_000].map(|it| state(&job).is_expired(NEW_YEAR + it)),
        [false, true]
    );
    let change = Change::Remove {
        id: state(&job).id,
        served: job.served,
        resource_version: "1".to_owned(),
        timing: crate::Timing::default(),
    };
    for (is_owned, writer) in [(true, Writer::Applier), (false, Writer::User)] {
        let mut removal = delivery(change.clone(), TTL);
        assert!(Capture::default().admit(&mut removal, is_owned));
        assert_eq!(removal.writer, writer);
    }
}

#[test]
fn a_controllers_config_map_is_left_out_unless_an_editor_writes_it() {
    for (manager, capture, is_mirrored) in [
        ("pilot-discovery", Capture::default(), false),
        ("pilot-discovery", edits(), true),
        ("kubectl", Capture::default(), true),
    ] {
        let mut live = live(&[(manager, "a", json!(1))]);
        live.value["metadata"]["name"] = json!("istio-ca-root-cert");
        let served = Arc::make_mut(&mut live.served);
        (served.type_id, served.kind) = (TypeId::new("", "configmaps"), "ConfigMap".to_owned());
        assert_eq!(
            capture.sanitize(&live, FolderKind::Mirror).is_ok(),
            is_mirrored
        );
    }
}

#[test]
fn a_recovered_creation_takes_only_the_fields_of_a_later_edit() {
    let fields = [("kubectl", "a"), ("tuner", "b"), ("k9s", "c")]
        .map(|(manager, key)| (manager, key, json!(1)));
    let [created, tuned, edited] = [1, 2, 3].map(|count| state(&live(&fields[..count])));
    let (edit, _) = event(Some(&tuned), &edited, "").unwrap();
    assert_eq!(
        Edit::from(created.clone()).join(&edit).new_document()["spec"],
        json!({"a": 1, "c": 1})
    );
}

#[test]
fn an_edit_carries_the_values_of_a_reverted_one() {
    let applied = state(&live(&[("kubectl", "size", json!(1))]));
    let [first, second] = ["a", "b"].map(|key| {
        event(Some(&applied), &with("k9s", key, json!(2)), "")
            .unwrap()
            .0
    });
    let both = second.with_values_of(&first);
    assert_eq!(both.value()["spec"], json!({"size": 1, "a": 2, "b": 2}));
    assert_eq!(both.changed_fields(), second.changed_fields());
}

#[test]
fn a_later_edit_undoes_an_earlier_one_only_after_a_revert() {
    let items = |names: &[&str], value: u8| {
        let item =
            |name: &&str| json!({"name": name, "value": if *name == "a" { value } else { 0 }});
        json!({"spec": {"items": names.iter().map(item).collect::<Value>()}})
    };
    let text = |text: &str| json!({"spec": {"text": text}});
    let finalizer =
        |name: &str, size: u8| json!({"metadata": {"finalizers": [name]}, "spec": {"size": size}});
    // The applied state, the first edit, the second edit after a revert, and the second edit without one.
    let cases = [
        [(0, 0), (1, 0), (0, 1), (1, 1)].map(|(a, b)| json!({"spec": {"a": a, "b": b}})),
        ["a\nb\n", "A\nb\n", "a\nB\n", "A\nB\n"].map(text),
        [
            items(&["a", "b"], 0),
            items(&["b", "a"], 0),
            items(&["a", "b"], 1),
            items(&["b", "a"], 1),
        ],
        [
            items(&["a", "b"], 0),
            items(&["b"], 0),
            items(&["a", "b"], 1),
            items(&["a", "b"], 1),
        ],
        [("x/a", 0), ("x/b", 0), ("x/a", 1), ("x/b", 1)].map(|(name, size)| finalizer(name, size)),
    ];
    for case in cases {
        let [applied, edited, reverted, continued] = case.clone().map(|mut value| {
            let keys = json!({r#"k:{"name":"a"}"#: {}, r#"k:{"name":"b"}"#: {}});
            value["metadata"]["name"] = json!("a");
            value["metadata"]["managedFields"] =
                json!([{"manager": "kubectl", "fieldsV1": {"f:spec": {"f:items": keys}}}]);
            state(&LiveObject {
                value: serde_json::from_value(value).unwrap(),
                ..live(&[("kubectl", "size", json!(1))])
            })
        });
        let first = Edit::between(&applied, &edited);
        assert!(
            !first
                .discontinued_in(&Edit::between(&applied, &reverted))
                .is_empty(),
            "{case:?}"
        );
        assert!(
            first
                .discontinued_in(&Edit::between(&edited, &continued))
                .is_empty(),
            "{case:?}"
        );
    }
}

/// Returns a list with one item for each word, whose first letter is the item's name.
fn keyed_items(words: &str) -> Value {
    words
        .split(' ')
        .map(|it| json!({"name": it[..1], "value": it[1..]}))
        .collect()
}

fn synced(words: &str) -> DesiredObject {
    let mut live = live(&[("argocd-controller", "items", keyed_items(words))]);
    live.value["metadata"]["managedFields"][0]["fieldsV1"]["f:spec"]["f:items"] =
        json!({r#"k:{"name":"a"}"#: {}});
    state(&live)
}

#[test]
fn a_new_order_may_be_argo_cds() {
    let (writer, _) = classify_change(Some(&synced("a b")), &synced("b a")).unwrap();
    assert_eq!(writer, Writer::UnknownMigration);
}

#[test]
fn a_reorder_keeps_the_items_of_the_document() {
    for (live, document, expected) in [
        ("c b a", "a1 b c", "c b a1"),
        ("c b a", "a c", "c a"),
        ("c b a", "a d b c", "c d b a"),
        ("c2 d a", "a1 b c", "c2 d a1"),
        ("c b a", "a1 c d", "c a1 d"),
        ("c b a", "a b $", "c b a"),
    ] {
        let edit = Edit::between(&synced("a b c"), &synced(live));
        let mut value = json!({"spec": {"items": keyed_items(document)}});
        edit.copy_changes(&mut value, &edit.value().into());
        assert_eq!(value["spec"]["items"], keyed_items(expected), "{document}");
    }
}

#[test]
fn a_reorder_does_not_replace_an_edit_of_an_item() {
    let first = Edit::between(&synced("a b"), &synced("a1 b"));
    let reorder = Edit::between(&synced("a1 b"), &synced("b a1"));
    assert_eq!(first.discontinued_in(&reorder).len(), 1);
    let back = Edit::between(&synced("b a1"), &synced("a1 b"));
    assert_eq!(reorder.discontinued_in(&back).len(), 1);
    let last = Edit::between(&synced("b a1"), &synced("b2 a1"));
    assert!(
        reorder
            .join(&last)
            .reorders(&FieldPath::of_keys(&["spec", "items"]))
    );

    let [first, reorder] = [first, reorder].map(|it| Change::Upsert {
        object: Arc::new(it),
        operation: Operation::Update,
    });
    assert_eq!(
        crate::edit::last_values(&[&first, &reorder])[0],
        Some(first)
    );
}

#[test]
fn an_item_that_is_added_again_gets_its_new_position() {
    for (removed, live) in [("b c", "b c a"), ("b c", "a b c"), ("c", "b1 c a")] {
        let removal = Edit::between(&synced("a b c"), &synced(removed));
        let addition = Edit::between(&synced(removed), &synced(live));
        // Only the removal has the values that show what the applier supplied.
        assert!(removal.discontinued_in(&addition).is_empty());
        let mut value = json!({"spec": {"items": keyed_items("a b c")}});
        removal
            .join(&addition)
            .copy_changes(&mut value, &addition.value().into());
        assert_eq!(value["spec"]["items"], keyed_items(live));
    }
}

#[test]
fn a_restored_order_is_recognized_by_the_merge_key() {
    let ports = |ports: &[u8]| Value::from_iter(ports.iter().map(|it| json!({"port": it})));
    let [swapped, restored] = [[2, 1, 3], [1, 2, 3]].map(|it| {
        let mut live = live(&[("argocd-controller", "ports", ports(&it))]);
        live.value["metadata"]["managedFields"][0]["fieldsV1"]["f:spec"]["f:ports"] =
            json!({r#"k:{"port":1}"#: {}});
        state(&live)
    });
    let field = FieldPath::of_keys(&["spec", "ports"]);
    let document = json!({"spec": {"ports": ports(&[1, 2])}});
    assert!(Edit::between(&swapped, &restored).restores_order(&field, &document));
    assert!(!Edit::between(&restored, &swapped).restores_order(&field, &document));
}
