//! The results of edits, and their records.

use model::{Edit, FieldPath, LiveObject};
use serde_json::json;

use super::*;
use crate::{EditReport, EditedValue, Kept};

const FORMAT_1: &str = include_str!("record-1.json");

/// Returns the report of an edit of `data.color` from blue to green.
fn edit(namespace: &str, id: u64, state: ChangeState) -> ChangeReport {
    let mut report = report("a", id, state);
    if let ChangeSubject::Object(object, _) = &mut report.subject {
        object.namespace = Namespace::new(namespace).ok();
    }
    report.edit = Some(EditReport {
        values: vec![EditedValue {
            place: None,
            field: FieldPath::of_keys(&["data", "color"]),
            old: Kept::Value(json!("blue")),
            new: Kept::Value(json!("green")),
        }],
        has_all_fields: true,
        ..EditReport::default()
    });
    report
}

fn write(version: u64, color: &str, is_by_person: bool) -> LaterWrite {
    let value = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"}, "data": {"color": color}});
    let live = LiveObject {
        served: report("a", 0, Pending).served,
        value: value.as_object().unwrap().clone(),
    };
    let edit = Edit::from(model::sanitize::sanitize(&live).unwrap());
    LaterWrite {
        target: key("a"),
        object: edit.id().clone(),
        resource_version: version.to_string(),
        edit: Some(Arc::new(edit)),
        is_by_person,
    }
}

fn direct(writer: u64) -> (ChangeLog, ChangeRecorder) {
    let log = ChangeLog::default();
    log.add_target(&key("a"));
    let recorder = log.recorder(writer, None);
    (log, recorder)
}

fn results(log: &ChangeLog) -> Vec<EditResult> {
    rows(log, "a").iter().map(|row| row.result()).collect()
}

impl Progress for Option<Rollout> {
    fn tip_with(&self, _: &Row) -> Option<u64> {
        Some(1)
    }

    fn rollout(&self, _: &Row, _: u64) -> Option<Rollout> {
        *self
    }
}

#[test]
fn the_result_follows_the_applier_and_the_later_writes() {
    use EditResult::{Committed, Deployed, NotDeployed, Replaced, Reverted, Undone, Waits};
    let (log, recorder) = direct(1);
    let mut version = 10;
    let mut after_write = |color, is_by_person| {
        version += 1;
        recorder.note_write(&write(version, color, is_by_person));
        results(&log)[0]
    };

    recorder.record(edit("shop", 10, Pending));
    recorder.note_write(&write(9, "blue", false));
    assert_eq!(results(&log), [Waits]);
    assert_eq!(after_write("blue", false), Reverted);
    recorder.record(edit("shop", 10, Pushed(commit(1))));
    assert_eq!(results(&log), [Reverted]);
    assert_eq!(after_write("green", false), Committed);

    recorder.note_progress(&Some(Rollout::Failed));
    assert_eq!(after_write("blue", false), NotDeployed);
    assert_eq!(after_write("green", false), NotDeployed);

    for (rollout, result) in [(Rollout::Failed, NotDeployed), (Rollout::Done, Deployed)] {
        recorder.note_progress(&Some(rollout));
        assert_eq!(results(&log), [result]);
    }
    assert_eq!(after_write("blue", true), Undone);
    assert_eq!(after_write("blue", false), Undone);
    assert_eq!(after_write("red", false), Replaced);
}

#[test]
fn a_restart_lists_each_edit_once() {
    let (log, recorder) = direct(1);
    recorder.record(edit("shop", 1, Pushed(commit(1))));
    recorder.record(edit("shop", 2, Pending));
    recorder.record(edit("shop", 3, Pending));
    let records = log.encode_edits(0);
    assert!(log.encode_edits(2 * 86_400_000).is_empty());

    for is_restored_first in [true, false] {
        let (log, recorder) = direct(1);
        let restore = |is_due: bool| log.restore_edits(if is_due { &records[..] } else { &[] });
        restore(is_restored_first);
        // The journal still has the first, and has lost the last.
        recorder.record(edit("shop", 1, Unchanged));
        recorder.record(edit("shop", 2, Pushed(commit(2))));
        restore(!is_restored_first);

        let mut rows = rows(&log, "a");
        rows.sort_by_key(|row| row.report.id);
        let found = rows.iter().map(|row| (row.commit().cloned(), row.result()));
        let expected = [
            (Some(commit(1)), EditResult::Committed),
            (Some(commit(2)), EditResult::Committed),
            (None, EditResult::NotCommitted),
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }
}

#[test]
fn a_busy_namespace_pushes_out_no_record_of_another() {
    let (log, recorder) = direct(1);
    recorder.record(edit("shop", 1, Pushed(commit(1))));
    for id in 2..4000 {
        let report = edit(&format!("busy-{}", id % 15), id, Pushed(commit(id)));
        recorder.record(ChangeReport { at: id, ..report });
    }

    let (next, _recorder) = direct(1);
    next.restore_edits(&log.encode_edits(4000));
    let ids = ids(&next, "a");
    assert!(
        ids.contains(&1) && ids.contains(&3999) && ids.len() < 2000,
        "{}",
        ids.len()
    );
}

#[test]
fn the_first_format_is_read() {
    let (log, _recorder) = direct(1);
    log.restore_edits(&[FORMAT_1, "damaged"]);
    let rows = rows(&log, "a");
    assert_eq!(rows.len(), 1);
    assert!(rows[0].report == edit("shop", 1, Pushed(commit(1))));
}
