//! Changes in a folder that people own are encrypted, because any of them may have a secret.

use model::{Edit, FieldPath};
use serde_json::{Value, json};

use super::*;

const CREDENTIAL: &str = "postgres://shop:Xk29fjWq81LmZp@db/shop";

/// Returns Alice's edit of one key of a ConfigMap, whose other key has this value.
fn edit(old: &str, new: &str, other: &str) -> Delivery {
    let mut delivery = delivery("ConfigMap", "settings", "", "alice");
    let Change::Upsert { object, .. } = &mut delivery.change else {
        unreachable!()
    };
    let state = |value: &str| {
        let mut state = Value::Object(object.value());
        state["data"] = json!({"edited": value, "other": other});
        state
    };
    let field = FieldPath::of_keys(&["data", "edited"]);
    let edited = object.with_fields_of(&state(new), &[FieldPath::of_keys(&["data"])]);
    let edit = Edit::of(&edited, Some(vec![field]));
    *object = Arc::new(edit.with_old_values_in(&state(old)));
    delivery
}

fn text(fixture: &Fixture) -> String {
    String::from_utf8_lossy(&fixture.bytes()).into_owned()
}

#[test]
fn an_edit_and_an_appliers_creation_are_encrypted_and_a_mirrored_change_is_not() {
    let applied = Delivery {
        writer: model::Writer::Applier,
        ..delivery("ConfigMap", "new", "substituted", "flux")
    };
    let mirrored = delivery("ConfigMap", "copy", "mirrored", "bob");
    let deliveries = [edit("replaced", "pasted", "untouched"), applied, mirrored];
    let (fixture, journal) = Fixture::with(&deliveries);
    drop(journal);

    let stored = text(&fixture);
    for value in ["replaced", "pasted", "untouched", "substituted"] {
        assert!(!stored.contains(value), "{value}");
    }
    assert!(stored.contains("mirrored"));
    let recovered = fixture.start().1.deliveries.into_iter();
    assert_eq!(
        Vec::from_iter(recovered.map(|write| write.delivery)),
        deliveries
    );
}

#[test]
fn without_a_key_only_an_edit_with_a_credential_is_left_out() {
    for (delivery, is_stored) in [
        (edit("a", "b", "c"), true),
        (edit(CREDENTIAL, "b", "c"), false),
        (edit("a", CREDENTIAL, "c"), false),
        (edit("a", "b", CREDENTIAL), false),
    ] {
        let fixture = Fixture {
            key: None,
            ..Fixture::new()
        };
        let (mut journal, _) = fixture.start();
        assert_eq!(accept(&mut journal, 1, &delivery).unwrap(), is_stored);
        assert_eq!(journal.log().has_unkeyed(), !is_stored);
        assert!(!text(&fixture).contains(CREDENTIAL));
    }
}

/// Earlier releases wrote these files. Never edit them.
#[test]
fn the_plain_edits_of_an_earlier_release_are_replayed_and_encrypted() {
    for bytes in [
        &include_bytes!("with-later-fields.journal")[..],
        include_bytes!("plain-edit.journal"),
    ] {
        let header = &bytes[frame::read(bytes).frames[0].record.clone()];
        let entry::Record::Header(header) = entry::decode(header, None) else {
            panic!("no header");
        };
        let fixture = Fixture::new();
        fs::create_dir_all(fixture.path().parent().unwrap()).unwrap();
        fs::write(fixture.path(), bytes).unwrap();
        let recover = || {
            let key = status_store::Publisher::new(fixture.key.clone()).reader();
            let store = Box::new(FileStore::new(&fixture.path()));
            Journal::new(header.owner.clone(), key, store).recover()
        };

        let first = recover();
        assert!(
            !first.deliveries.is_empty() && first.losses.is_empty(),
            "{first:?}"
        );
        assert!(!text(&fixture).contains("Upsert"));
        assert_eq!(recover().deliveries, first.deliveries);
    }
}
