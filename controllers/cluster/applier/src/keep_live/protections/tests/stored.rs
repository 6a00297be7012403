//! The stored formats, and what an earlier release gets of them.

use super::*;

/// What the release of each format has stored: an edit at each stage. Never edit them.
const FORMAT_1: &str = include_str!("../../../../tests/fixtures/protections-1.json");
const FORMAT_2: &str = include_str!("../../../../tests/fixtures/protections-2.json");
const FORMAT_3: &str = include_str!("../../../../tests/fixtures/protections-3.jsonl");

fn parsed(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap()
}

/// Returns a fixture as it is stored again after a restart.
fn with_new_deadlines(fixture: &str, now: Millis) -> Value {
    let mut stored = parsed(fixture.as_bytes());
    let edits = &mut stored["objects"][0]["object"]["edits"];
    let until = now + object::RECOVERY_TIMEOUT;
    edits[3]["stage"]["Pending"]["until"] = until.into();
    edits[4]["stage"]["Reviewed"]["until"] = until.into();
    // The ledger has the rows. The key is optional for every earlier release.
    for edit in edits.as_array_mut().unwrap() {
        edit.as_object_mut().unwrap().remove("listing");
    }
    stored
}

#[test]
fn format_1_is_read_whole_and_written_for_an_earlier_replica() {
    let mut world = World::beside_flux();
    world.restore(FORMAT_1.as_bytes(), None).unwrap();

    let encoded = world.snapshot(Format::Values).encode(&key(1));
    assert_eq!(
        parsed(&encoded.plain),
        with_new_deadlines(FORMAT_1, world.now)
    );
    assert_eq!(
        parsed(&encoded.digests),
        with_new_deadlines(FORMAT_2, world.now)
    );
    world.value = "pending".to_owned();
    assert_eq!(world.apply("old"), "pending");
}

#[test]
fn a_proposed_edit_keeps_the_row_that_format_1_has() {
    let mut world = World::beside_flux();
    world.restore(FORMAT_1.as_bytes(), None).unwrap();

    let rows = world.protections.earlier_rows();
    let described = Vec::from_iter(rows.iter().map(|row| (row.names(), row.result())));
    let waits = status_store::ledger::EditResult::WaitsForReview;
    assert_eq!(described, [(vec![".data.v".to_owned()], waits)]);
}

/// The last release without digests wrote this, as the leader in a rolling update. Never edit it.
#[test]
fn the_protections_of_an_earlier_leader_are_taken_over_without_their_values() {
    let stored = include_bytes!("../../../../tests/fixtures/protections-1-rolling-update.json");
    let mut world = World::beside_flux();
    world.restore(stored, None).unwrap();

    let encoded = world.snapshot(Format::Digests).encode(&key(1));
    assert!(!String::from_utf8_lossy(&encoded.digests).contains("saffron"));
    world
        .restore(&encoded.plain, Some(&encoded.digests))
        .unwrap();
    assert!(
        world
            .protections
            .protected()
            .any(|id| id.name.as_str() == "app-2")
    );
}

#[test]
fn format_2_protects_and_a_later_format_is_not_read() {
    let mut world = World::beside_flux();
    world.restore(b"", Some(FORMAT_2.as_bytes())).unwrap();
    world.value = "pending".to_owned();
    assert_eq!(world.apply("old"), "pending");
    assert!(
        world
            .restore(b"", Some(br#"{"version":3,"objects":[]}"#))
            .is_err()
    );
}

#[test]
fn no_value_is_stored_and_another_key_restores_nothing() {
    let mut world = World::beside_flux();
    world.edit("hunter2");
    let [own, other] = [1, 2].map(|byte| world.snapshot(Format::Digests).encode(&key(byte)));

    let text = String::from_utf8([&own.plain[..], &own.digests].concat()).unwrap();
    assert!(
        !text.contains("hunter2") && !text.contains(r#":"old""#),
        "{text}"
    );
    assert_ne!(
        parsed(&own.digests)["objects"],
        parsed(&other.digests)["objects"]
    );
    assert_eq!(
        world.restore(&other.plain, Some(&other.digests)),
        Err("it was written with another fingerprint key")
    );
}

#[test]
fn values_are_passed_on_during_an_update_and_digests_never_pass_for_values() {
    let mut world = World::beside_flux();
    world.edit("fix");
    let first = world.snapshot(Format::Values).encode(&key(1));
    world.restore(&first.plain, Some(&first.digests)).unwrap();
    let second = world.snapshot(Format::Values).encode(&key(1));
    assert!(
        String::from_utf8(second.plain)
            .unwrap()
            .contains(r#""new":"fix""#)
    );

    world.restart();
    let third = world.snapshot(Format::Values).encode(&key(1));
    assert_eq!(parsed(&third.plain)["objects"], json!([]));
    world.restore(&third.plain, Some(&third.digests)).unwrap();
    assert_eq!(world.apply("old"), "fix");
}

fn texts_of(lines: &str) -> Texts {
    lines.lines().map(|line| line.as_bytes().into()).collect()
}

#[test]
fn format_3_has_all_that_format_2_has() {
    let mut world = World::beside_flux();
    let stored = Stored::of_texts(&texts_of(FORMAT_3)).unwrap();
    world.take_over(stored).unwrap();
    let again = Stored::of_texts(&world.texts()).unwrap();
    world.take_over(again).unwrap();

    let encoded = world.snapshot(Format::Digests).encode(&key(1));
    assert_eq!(
        parsed(&encoded.digests),
        with_new_deadlines(FORMAT_2, world.now)
    );
}

#[test]
fn texts_of_a_later_format_or_without_their_object_are_not_read() {
    let later = FORMAT_3.replace(r#""version":3,"key""#, r#""version":4,"key""#);
    let mut without_object = texts_of(FORMAT_3);
    without_object.retain(|text| !text.starts_with(br#"{"Object""#));
    for texts in [texts_of(&later), without_object] {
        assert!(Stored::of_texts(&texts).is_err());
    }
}

#[test]
fn an_edit_adds_one_text_without_its_value_and_leaves_the_others() {
    let mut world = World::beside_flux();
    // So many that the oldest are joined.
    for count in 0..40 {
        let before = world.texts();
        world.edit(&format!("hunter{count}"));
        let after = world.texts();

        let added = Vec::from_iter(after.difference(&before));
        let expected = if (1..32).contains(&count) { 1 } else { 2 };
        assert_eq!(added.len(), expected, "{count}");
        let has_value = |text: &&Arc<[u8]>| String::from_utf8_lossy(text).contains("hunter");
        assert!(!added.iter().any(has_value));
    }
}

#[test]
fn an_unchanged_object_is_neither_copied_nor_encoded_again() {
    let (mut world, mut encoder) = (World::beside_flux(), TextEncoder::default());
    world.edit("fix");
    let first = world.snapshot(Format::Layers);
    world.pass(1_000);
    let second = world.protections.snapshot(Format::Layers, &first);
    assert!(second.is_same_as(&first));

    let [before, after, with_other_key] = [(&first, 1), (&second, 1), (&second, 2)]
        .map(|(snapshot, byte)| encoder.encode(snapshot, &key(byte)).0);
    let [one, other] = [&before, &after].map(|texts| texts.first().unwrap());
    assert!(Arc::ptr_eq(one, other) && !with_other_key.contains(one));

    world.edit("next");
    let third = world.protections.snapshot(Format::Layers, &second);
    let for_earlier = world.protections.snapshot(Format::Digests, &third);
    assert!(!third.is_same_as(&second) && !for_earlier.is_same_as(&third));
}

#[test]
fn an_edit_in_a_full_store_brings_back_no_other_object() {
    let mut world = World::beside_flux();
    for count in 0..3 {
        world.edit(&format!("fix{count}"));
    }
    let mut full = world.snapshot(Format::Layers);
    let copy = |number: usize| {
        let mut entry = snapshot::Entry::clone(&full.entries[0]);
        entry.id.name = ObjectName::new(format!("web-{number:04}")).unwrap();
        Arc::new(entry)
    };
    full.entries = Vec::from_iter((0..2_000).map(copy));
    let (before, left_out) = TextEncoder::default().encode(&full, &key(1));
    assert!(left_out > 0);

    Arc::make_mut(&mut full.entries[0]).object.edits[2].version *= 10;
    let (after, _) = TextEncoder::default().encode(&full, &key(1));
    assert_eq!(after.difference(&before).count(), 1);
}
