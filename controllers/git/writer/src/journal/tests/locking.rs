//! One writer for each journal.

use super::*;

#[test]
fn a_journal_has_one_writer_and_the_next_waits_for_it() {
    let (fixture, mut first) = Fixture::with(&sample_deliveries(1));
    let (reported, hears) = std::sync::mpsc::channel();
    std::thread::scope(|threads| {
        let second = threads.spawn(|| {
            reported.send(()).unwrap();
            fixture.start().1
        });
        hears.recv().unwrap();
        // The second writer must not have read yet, whether or not it has reached the lock.
        accept(&mut first, 2, &sample_deliveries(2)[1]).unwrap();
        assert!(!second.is_finished());
        drop(first);
        assert_eq!(numbers(&second.join().unwrap()), [1, 2]);
    });
}

#[test]
fn a_waiting_writer_stays_blocked_when_the_lock_file_is_recreated() {
    let (fixture, mut first) = Fixture::with(&sample_deliveries(1));
    std::thread::scope(|threads| {
        let second = threads.spawn(|| fixture.start().1);
        // Wait until both have the old lock file open.
        while open_files_named(&fixture.path().with_extension("lock")) < 2 {
            std::thread::yield_now();
        }
        fs::remove_dir_all(fixture.path().parent().unwrap()).unwrap();
        first.flush().unwrap();
        accept(&mut first, 2, &sample_deliveries(2)[1]).unwrap();
        assert!(!second.is_finished());
        drop(first);
        assert_eq!(numbers(&second.join().unwrap()), [1, 2]);
    });
}

/// Returns how often this process has a file open.
fn open_files_named(path: &Path) -> usize {
    let open = fs::read_dir("/proc/self/fd").unwrap();
    let links = open.filter_map(|entry| fs::read_link(entry.ok()?.path()).ok());
    links.filter(|link| link == path).count()
}

#[test]
fn another_writers_journal_in_a_recreated_directory_is_not_overwritten() {
    let (fixture, mut first) = Fixture::with(&sample_deliveries(1));
    fs::remove_dir_all(fixture.path().parent().unwrap()).unwrap();
    let (mut second, _) = fixture.start();
    accept(&mut second, 7, &sample_deliveries(2)[1]).unwrap();
    let error = first.flush().unwrap_err();
    assert!(matches!(error, JournalError::Taken { .. }), "{error}");
    let theirs = fixture.bytes();
    drop(second);
    first.flush().unwrap();
    assert_eq!(
        fs::read(fixture.path().with_extension("unread")).unwrap(),
        theirs
    );
    drop(first);
    assert_eq!(numbers(&fixture.start().1), [1]);
}
