//! The records of edits in a file, and in the archive of an earlier release.

use std::collections::BTreeSet;

use super::*;

fn records(numbers: impl IntoIterator<Item = u64>) -> BTreeSet<EncodedRecord> {
    let record = |number| format!(r#"{{"number":{number:04}}}"#).into_bytes().into();
    numbers.into_iter().map(record).collect()
}

fn open(fixture: &Fixture) -> EditRecords {
    EditRecords::new(Box::new(FileStore::new(&fixture.path())))
}

/// Reads a copy, so that the writer keeps its lock.
fn read(bytes: &[u8]) -> (BTreeSet<EncodedRecord>, Vec<String>) {
    let copy = Fixture::new();
    std::fs::create_dir_all(copy.path().parent().unwrap()).unwrap();
    std::fs::write(copy.path(), bytes).unwrap();
    let loaded = open(&copy).load();
    (loaded.records.into_iter().collect(), loaded.losses)
}

#[test]
fn a_save_appends_only_the_difference() {
    let fixture = Fixture::new();
    let mut store = open(&fixture);
    store.load();
    let mut save = |set: BTreeSet<EncodedRecord>| {
        store.save(&set, 0).unwrap();
        let bytes = std::fs::read(fixture.path()).unwrap();
        assert_eq!(read(&bytes), (set, Vec::new()));
        bytes
    };

    let first = save(records(0..1000));
    let second = save(records(1..1001));
    assert!(second.starts_with(&first) && second.len() < first.len() + 200);
    assert_eq!(save(records(1..1001)), second);
    // A record comes back, all go, and the numbers start again.
    for set in [records(0..3), records([]), records(5..9), records([6, 9])] {
        save(set);
    }
}

#[test]
fn damage_is_reported_and_removes_no_other_record() {
    let fixture = Fixture::new();
    let mut store = open(&fixture);
    store.load();
    store.save(&records(0..4), 0).unwrap();
    store.save(&records([0, 1, 3]), 0).unwrap();

    let mut bytes = std::fs::read(fixture.path()).unwrap();
    let first = bytes.iter().position(|byte| *byte == b'{').unwrap();
    bytes[first] = b'x';
    let (found, losses) = read(&bytes);
    assert_eq!((found, losses.len()), (records(1..4), 1));
}

#[test]
fn a_removed_record_leaves_the_file_within_a_day() {
    let fixture = Fixture::new();
    let mut store = open(&fixture);
    store.load();
    store.save(&records(1234..1236), 0).unwrap();
    store.save(&records([1235]), 86_400_000).unwrap();
    let bytes = std::fs::read(fixture.path()).unwrap();
    assert!(!String::from_utf8_lossy(&bytes).contains("1234"));
}

/// The archive of a release that kept the records in it, with `{"number":0001}` and the next. Never edit it.
#[test]
fn the_records_in_an_earlier_archive_stay_until_they_are_removed() {
    let mut stored = include_bytes!("archive-with-edit-records.gz").to_vec();
    for _leader in 0..2 {
        let backup = Backup::default();
        backup.load(Ok(stored));
        assert_eq!(
            backup.inherited_edit_records(),
            Vec::from_iter(records(1..3))
        );
        stored = backup.archive(64 << 10).bytes;

        backup.remove(&EditRecords::uid());
        let next = Backup::default();
        next.load(Ok(backup.archive(64 << 10).bytes));
        assert!(next.inherited_edit_records().is_empty());
    }
}
