//! The stored formats, and what an earlier release gets of them.

use super::*;

/// What the release of each format has stored: an edit at each stage. Never edit them.
const FORMAT_1: &str = include_str!("../../../../tests/fixtures/protections-1.json");
const FORMAT_2: &str = include_str!("../../../../tests/fixtures/protections-2.json");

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
    stored
}

#[test]
fn format_1_is_read_whole_and_written_for_an_earlier_replica() {
    let mut world = World::beside_flux();
    world.restore(FORMAT_1.as_bytes(), None).unwrap();

    let encoded = world.protections.snapshot(true).encode(&key(1));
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

/// The last release without digests wrote this, as the leader in a rolling update. Never edit it.
#[test]
fn the_protections_of_an_earlier_leader_are_taken_over_without_their_values() {
    let stored = include_bytes!("../../../../tests/fixtures/protections-1-rolling-update.json");
    let mut world = World::beside_flux();
    world.restore(stored, None).unwrap();

    let encoded = world.protections.snapshot(false).encode(&key(1));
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
    let [own, other] = [1, 2].map(|byte| world.protections.snapshot(false).encode(&key(byte)));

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
    let first = world.protections.snapshot(true).encode(&key(1));
    world.restore(&first.plain, Some(&first.digests)).unwrap();
    let second = world.protections.snapshot(true).encode(&key(1));
    assert!(
        String::from_utf8(second.plain)
            .unwrap()
            .contains(r#""new":"fix""#)
    );

    world.restart();
    let third = world.protections.snapshot(true).encode(&key(1));
    assert_eq!(parsed(&third.plain)["objects"], json!([]));
    world.restore(&third.plain, Some(&third.digests)).unwrap();
    assert_eq!(world.apply("old"), "fix");
}
