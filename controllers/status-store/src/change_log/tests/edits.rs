//! The results of edits, and their records.

use model::keep_live::DigestKey;
use model::{Edit, FieldPath, LiveObject};
use serde_json::json;

use super::*;
use crate::ledger::EditResult::{
    self, Committed, Deployed, NotCommitted, NotDeployed, PartlyCommitted, Replaced, Reverted,
    Undone, Waits,
};
use crate::ledger::{EditReport, FieldEdit, Held, Kept, Mask, Rollout, Topic, Write};

const FORMAT_1: &str = include_str!("record-1.json");
const FORMAT_2: &str = include_str!("record-2.json");
const DAY: Millis = 86_400_000;

pub(super) fn color() -> FieldPath {
    FieldPath::of_keys(&["data", "color"])
}

/// Returns an edit of `data.color` from blue to green.
pub(super) fn edit(namespace: &str, version: u64) -> Entry {
    let mut entry = change("a", version);
    if let ChangeSubject::Object(object, _) = &mut entry.id.subject {
        object.namespace = Namespace::new(namespace).ok();
    }
    let field = &mut entry.fields[0];
    *field = FieldEdit::new((&color()).into());
    [field.old, field.new] = ["blue", "green"].map(|it| Held::of(Kept::Value(json!(it))));
    field.has_values = true;
    entry.edit = Some(EditReport {
        has_all_fields: true,
        ..EditReport::default()
    });
    entry
}

pub(super) fn recolored(value: &str) -> Edit {
    let value = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"}, "data": {"color": value}});
    let live = LiveObject {
        served: change("a", 0).served,
        value: value.as_object().unwrap().clone(),
    };
    Edit::of(
        &model::sanitize::sanitize(&live).unwrap(),
        Some(vec![color()]),
    )
}

impl Writer {
    pub(super) fn write(&mut self, version: u64, value: &str, is_by_person: bool) -> Vec<Update> {
        let edit = recolored(value);
        let write = Write {
            target: &key("a"),
            object: edit.id(),
            resource_version: version,
            state: Some(&edit),
            edit: Some(&edit),
            is_by_person,
        };
        self.step(|ledger| ledger.note_write(write))
    }

    fn roll_out(&mut self, rollout: Rollout) {
        self.step(|ledger| ledger.note_rollouts(true, |_, commit| commit.rollout = Some(rollout)));
    }
}

pub(super) fn direct() -> (ChangeLog, Writer) {
    let log = ChangeLog::default();
    log.add_target(&key("a"));
    let mut writer = Writer::new(&log, 1, None);
    writer.ledger.use_key(DigestKey::new(&[1; 32]));
    (log, writer)
}

pub(super) fn restarted(log: &ChangeLog, now: Millis) -> (ChangeLog, Writer) {
    let (next, mut writer) = direct();
    assert_eq!(next.restore_edits(&log.encode_edits(now).records), 0);
    writer.step(|_| ());
    (next, writer)
}

fn results(log: &ChangeLog) -> Vec<EditResult> {
    rows(log, "a").iter().map(|row| row.result()).collect()
}

#[test]
fn the_result_follows_the_applier_and_the_later_writes() {
    let (log, mut writer) = direct();
    let mut version = 10;
    let mut after_write = |writer: &mut Writer, value, is_by_person| {
        version += 1;
        writer.write(version, value, is_by_person);
        results(&log)[0]
    };

    writer.record(edit("shop", 10), &Pending);
    writer.write(9, "blue", false);
    assert_eq!(results(&log), [Waits]);
    assert_eq!(after_write(&mut writer, "blue", false), Reverted);
    writer.record(edit("shop", 10), &Pushed(commit(1)));
    assert_eq!(results(&log), [Reverted]);
    assert_eq!(after_write(&mut writer, "green", false), Committed);

    writer.roll_out(Rollout::Failed);
    assert_eq!(after_write(&mut writer, "blue", false), NotDeployed);
    assert_eq!(after_write(&mut writer, "green", false), NotDeployed);

    writer.roll_out(Rollout::Done);
    assert_eq!(results(&log), [Deployed]);
    assert_eq!(after_write(&mut writer, "blue", true), Undone);
    assert_eq!(after_write(&mut writer, "blue", false), Undone);
    assert_eq!(after_write(&mut writer, "red", false), Replaced);
}

#[test]
fn a_rollback_of_a_deployed_edit_is_reported_once_and_for_good() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 10), &Pushed(commit(1)));
    writer.roll_out(Rollout::Done);

    let is_reported = |updates: Vec<Update>| {
        updates
            .iter()
            .any(|it| it.topics.contains(&Topic::Reverted))
    };
    assert!(is_reported(writer.write(11, "blue", false)));
    assert!(!is_reported(writer.write(12, "red", true)));
    assert_eq!(results(&log), [Reverted]);
}

#[test]
fn a_reverted_edit_stays_so_when_a_later_edit_of_its_field_is_deployed() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 10), &Pushed(commit(1)));
    writer.write(11, "blue", false);

    let mut later = edit("shop", 12);
    later.fields[0].new = Held::of(Kept::Value(json!("red")));
    writer.write(12, "red", true);
    writer.record(later, &Pushed(commit(2)));
    writer.write(13, "red", false);
    assert_eq!(results(&log), [Reverted, Committed]);
}

#[test]
fn a_release_that_replaces_the_deployed_output_of_a_chart_is_no_revert() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 10), &Pushed(commit(1)));
    log.set_liveness(
        &edit("shop", 10).id,
        Some(Liveness::Released(Rollout::Done)),
    );
    writer.step(|_| ());

    let updates = writer.write(11, "red", false);
    assert!(updates.iter().all(|it| it.topics.is_empty()));
    assert_eq!(results(&log), [Replaced]);
}

#[test]
fn a_lost_edit_stays_lost_when_it_is_repeated() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 10), &refused("DocumentChanged"));
    writer.write(11, "blue", false);
    writer.write(12, "green", true);
    assert_eq!(results(&log), [Reverted]);
}

#[test]
fn each_field_has_its_own_result() {
    let (log, mut writer) = direct();
    let mut entry = edit("shop", 10);
    entry.fields.push(FieldEdit::new(".data.url".into()));
    entry.fields[0].git = InGit::Committed(writer.ledger.commit(commit(1)));
    entry.fields[1].git = InGit::Refused(Cause::for_editor("SuppliedByApplier", None).into());
    writer.step(|ledger| ledger.record(entry));

    let (log, _writer) = restarted(&log, 0);
    let row = &rows(&log, "a")[0];
    let fields = row.fields.iter().map(|it| row.whereabouts_of(it).result());
    assert_eq!(Vec::from_iter(fields), [Committed, NotCommitted]);
    assert_eq!(row.result(), PartlyCommitted);
}

#[test]
fn a_masked_name_and_value_are_compared_after_a_restart_and_never_stored() {
    let (log, mut writer) = direct();
    let mut entry = edit("shop", 10);
    let object = entry.id.object().unwrap().clone();
    let digests = writer.ledger.digests(&object);
    let field = &mut entry.fields[0];
    field.mask_name(|name| *name = name.replace("color", "*****"), digests);
    [field.old, field.new] =
        ["blue", "green"].map(|it| Held::masked(&json!(it), Mask::MayBeSecret, digests));
    writer.record(entry, &Pushed(commit(1)));

    let stored = log.encode_edits(0).records.concat();
    let stored = String::from_utf8(stored).unwrap();
    assert!(
        ["color", "blue", "green"]
            .iter()
            .all(|it| !stored.contains(it)),
        "{stored}"
    );

    let (log, mut writer) = restarted(&log, 0);
    writer.write(11, "blue", false);
    assert_eq!(results(&log), [Reverted]);
    writer.write(12, "green", false);
    assert_eq!(results(&log), [Committed]);
}

#[test]
fn a_restart_lists_each_edit_once() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 1), &Pushed(commit(1)));
    writer.record(edit("shop", 2), &Pending);
    writer.record(edit("shop", 3), &Pending);
    let records = log.encode_edits(0).records;

    for is_restored_first in [true, false] {
        let (log, mut writer) = direct();
        let restore = |is_due: bool| log.restore_edits(if is_due { &records[..] } else { &[] });
        restore(is_restored_first);
        // The journal still has the first, and has lost the last.
        writer.record(edit("shop", 1), &Unchanged);
        writer.record(edit("shop", 2), &Pushed(commit(2)));
        restore(!is_restored_first);
        writer.record(edit("shop", 1), &Pending);

        let rows = rows(&log, "a");
        let found = rows
            .iter()
            .map(|row| (row.commit().map(|it| it.id.clone()), row.result()));
        let expected = [
            (Some(commit(1)), Committed),
            (Some(commit(2)), Committed),
            (None, NotCommitted),
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }
}

#[test]
fn a_waiting_edit_keeps_its_values_across_a_restart() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 1), &Pending);

    let (log, mut writer) = restarted(&log, 0);
    let mut unchecked = edit("shop", 1);
    unchecked.fields[0].new = Held::of(Kept::Masked(Mask::NotChecked));
    writer.record(unchecked, &Pending);
    assert_eq!(results(&log), [Waits]);
    assert!(rows(&log, "a")[0].fields[0].new.shown == Kept::Value(json!("green")));
}

#[test]
fn only_a_refused_edit_that_is_still_live_outlasts_a_day() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 1), &refused("SuppliedByApplier"));
    writer.record(edit("other", 2), &Pushed(commit(1)));
    assert_eq!(ids(&restarted(&log, 2 * DAY).0, "a"), [1]);

    writer.write(3, "blue", false);
    assert!(log.encode_edits(2 * DAY).records.is_empty());
}

#[test]
fn of_two_stored_states_the_later_counts() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 1), &Pushed(commit(1)));
    let earlier = log.encode_edits(0).records;
    writer.roll_out(Rollout::Done);

    let (next, _writer) = direct();
    next.restore_edits(&[log.encode_edits(0).records, earlier].concat());
    assert_eq!(results(&next), [Deployed]);
}

#[test]
fn a_busy_namespace_pushes_out_no_record_of_another() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 1), &Pushed(commit(1)));
    for id in 2..4000 {
        let entry = edit(&format!("busy-{}", id % 15), id);
        writer.record(Entry { at: id, ..entry }, &Pushed(commit(id)));
    }

    assert!(log.encode_edits(4000).left_out > 0);
    let ids = ids(&restarted(&log, 4000).0, "a");
    assert!(ids.contains(&1) && ids.contains(&3999), "{}", ids.len());
}

#[test]
fn each_format_is_read() {
    let (log, mut writer) = direct();
    writer.record(edit("shop", 1), &Pushed(commit(1)));
    let expected = Entry {
        revision: 0,
        ..Entry::clone(&rows(&log, "a")[0])
    };

    for format in [FORMAT_1, FORMAT_2] {
        let (log, _writer) = direct();
        assert_eq!(log.restore_edits(&[format, "damaged"]), 1);
        assert_eq!(rows(&log, "a"), [Arc::new(expected.clone())]);
    }
}
