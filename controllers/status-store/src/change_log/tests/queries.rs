//! What the ledger answers about the fields of notes, and about the edits that it expects back from Git.

use model::{Author, RefusalCode};
use serde_json::json;

use super::edits::{color, direct, edit, recolored, restarted};
use super::*;
use crate::ledger::{Fate, NotedField, Reported, Write};
use crate::{Unwritten, UnwrittenKind};

fn web() -> ResourceId {
    recolored("any").id().clone()
}

fn note() -> Unwritten {
    Unwritten {
        refusal: model::pause::refusal(&web()),
        kind: UnwrittenKind::Omitted,
        is_deletion: false,
        fields: vec![(&color()).into()],
        author: Author::Operator,
        since: 0,
        period: None,
    }
}

/// Returns a writer whose edit 10, from blue to green, has left the note.
fn with_note() -> (ChangeLog, Writer) {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 10), &refused("Paused"));
    writer.step(|ledger| ledger.note_unwritten((&key("a"), &web()), &(10..=10), &note()));
    (log, writer)
}

fn fate(writer: &Writer) -> &'static str {
    let note = note();
    let field = NotedField::all_of(&note).next().unwrap();
    match writer
        .ledger
        .fate((&key("a"), &web()), field, &[RefusalCode::Paused])
    {
        Fate::Stays => "stays",
        Fate::Ends => "ends",
        Fate::Taken(_) => "taken",
    }
}

#[test]
fn only_an_appliers_write_takes_a_noted_field_also_if_its_writer_is_known_later() {
    for (is_by_person, expected, corrected) in [(true, "ends", "taken"), (false, "taken", "ends")] {
        let (_log, mut writer) = with_note();
        assert_eq!(fate(&writer), "stays");
        writer.write(11, "blue", is_by_person);
        assert_eq!(fate(&writer), expected);

        writer
            .ledger
            .correct_writer((&key("a"), &web()), 11, !is_by_person);
        assert_eq!(fate(&writer), corrected);
    }
}

#[test]
fn an_applier_that_replaces_the_object_takes_its_noted_fields() {
    let (_log, mut writer) = with_note();
    writer.ledger.note_write(Write {
        target: &key("a"),
        object: &web(),
        resource_version: 11,
        state: None,
        edit: None,
        is_by_person: false,
    });
    writer.write(12, "blue", false);
    assert_eq!(fate(&writer), "taken");
}

#[test]
fn the_first_value_is_known_after_a_restart_and_a_note_without_an_edit_has_none() {
    let restores = |writer: &Writer, value: &str| {
        let place = (&key("a"), &web());
        writer
            .ledger
            .restores(place, &(11..=11), &color(), Some(&json!(value)))
    };
    let (_next, writer) = restarted(&with_note().0, 0);
    assert!(restores(&writer, "blue") && !restores(&writer, "green"));

    let (log, mut writer) = direct();
    let served = change("a", 0).served;
    writer.step(|ledger| ledger.follow_note((&key("a"), &web()), &served, None, &note()));
    assert!(!restores(&writer, "blue"));
    writer.write(11, "blue", false);
    assert_eq!((fate(&writer), ids(&log, "a")), ("taken", vec![]));
}

/// Never edit the texts: records have them.
#[test]
fn each_stored_report_is_read() {
    let texts =
        r#"["Lost", "Restores", {"Noted": {"code": "Paused", "origin": {"shown": "Absent"}}}]"#;
    let read: Vec<Reported> = serde_json::from_str(texts).unwrap();
    assert!(matches!(
        read[..],
        [
            Reported::Lost,
            Reported::Restores,
            Reported::Noted {
                code: RefusalCode::Paused,
                ..
            }
        ]
    ));
}

#[test]
fn a_reverted_edit_is_not_evicted_before_its_commit_is_applied() {
    let (_log, mut writer) = direct();
    writer.record(edit("shop", 10), &Pending);
    writer.ledger.await_edit(&key("a"), &recolored("green"), 10);
    writer.record(edit("shop", 10), &Pushed(commit(1)));
    writer.write(11, "blue", false);
    for version in 20..400 {
        let mut other = edit("shop", version);
        if let ChangeSubject::Object(object, _) = &mut other.id.subject {
            object.name = key("other").name;
        }
        writer.record(other, &Unchanged);
    }
    assert_eq!(writer.ledger.overwritten(&key("a")), [(web(), color())]);
    assert!(writer.ledger.has_reverted(&key("a")));

    let mut unreturned = |now, applied| {
        writer
            .ledger
            .note_applied(&key("a"), (now, Some(applied)), |_| Some(2))
            .len()
    };
    assert_eq!(
        [
            unreturned(0, 1),
            unreturned(60_000, 2),
            unreturned(120_000, 2)
        ],
        [0, 0, 1]
    );
    assert_eq!(writer.ledger.overwritten(&key("a")), []);
    assert!(!writer.ledger.has_reverted(&key("a")));
}
