//! Journals in other versions of the format.

use super::*;

#[test]
fn an_unknown_format_version_is_not_replayed() {
    let (fixture, journal) = Fixture::with(&sample_deliveries(1));
    drop(journal);
    let text = String::from_utf8_lossy(&fixture.bytes()).into_owned();
    assert!(text.contains("\"version\":1"));
    let mut bytes = Vec::new();
    let header = format!(
        "{{\"version\":2,\"owner\":{}}}",
        serde_json::to_string(&owner("one")).unwrap()
    );
    frame::put(&mut bytes, &[&[1], header.as_bytes()].concat());
    fs::write(fixture.path(), bytes).unwrap();
    let (_, recovered) = fixture.start();
    assert!(recovered.losses[0].contains("format 2"), "{recovered:?}");
}

/// The operator wrote these files, with an edit's base commit, added fields, replaced texts and reorders. Never edit them.
#[test]
fn later_fields_of_format_1_are_read_whole() {
    assert_read_whole(include_bytes!("with-later-fields.journal"), 3);
    assert_read_whole(include_bytes!("with-reorder.journal"), 1);
}

fn assert_read_whole(bytes: &[u8], changes: usize) {
    let frames = frame::read(bytes).frames;
    assert_eq!(frames.len(), 1 + changes);
    for frame in frames.into_iter().skip(1) {
        let record = &bytes[frame.record];
        let entry::Record::Accepted(read) = entry::decode(record, None) else {
            panic!("unreadable: {}", String::from_utf8_lossy(record));
        };
        let mut stored: serde_json::Value = serde_json::from_slice(&record[1..]).unwrap();
        if let Some(object) = stored.pointer_mut("/delivery/change/Upsert/object") {
            move_old_values(object);
        }
        assert_eq!(serde_json::json!(read), stored);
    }
}

/// Moves what an earlier release kept in `replaced` and `write` to where an edit has it.
fn move_old_values(object: &mut serde_json::Value) {
    use serde_json::{Value, json};

    let replaced = object
        .as_object_mut()
        .and_then(|object| object.remove("replaced"));
    let replaced = replaced
        .as_ref()
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let replaced =
        replaced.map(|old| json!({"field": old["field"], "old": {"Applied": old["value"]}}));

    let mut take = |key: &str| {
        let taken = object["write"]
            .as_object_mut()
            .and_then(|write| write.remove(key));
        taken
            .as_ref()
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default()
    };
    let texts = take("texts")
        .into_iter()
        .map(|text| json!({"field": text["field"], "old": {"Value": text["value"]}}));
    let added = take("added")
        .into_iter()
        .map(|field| json!({"field": field, "old": "Absent"}));

    for (key, items) in [
        ("old", replaced.chain(texts).chain(added).collect()),
        ("reorders", take("reorders")),
    ] {
        if !items.is_empty() {
            object[key] = items.into();
        }
    }
}
