use std::sync::atomic::{AtomicBool, Ordering};

use status_store::Reader;
use writer::SystemClock;
use writer::journal::FileStore;

use super::*;

/// A copy that is damaged, and takes a save only once it is writable.
struct DamagedCopy(Arc<AtomicBool>);

impl RecordCopy for DamagedCopy {
    fn load(&self) -> BoxFuture<'_, LoadedRecords> {
        Box::pin(std::future::ready(LoadedRecords {
            records: Vec::new(),
            losses: vec!["damaged".to_owned()],
        }))
    }

    fn save(&mut self, _: BTreeSet<EncodedRecord>, _: Millis) -> BoxFuture<'_, Result<(), String>> {
        let is_writable = self.0.load(Ordering::Relaxed);
        let result = is_writable.then_some(()).ok_or("immutable".to_owned());
        Box::pin(std::future::ready(result))
    }
}

async fn next(problems: &mut Reader<RecordProblems>) -> (Option<String>, bool) {
    assert!(
        timeout(2 * LOSS_REPORT_TIME, problems.changed())
            .await
            .unwrap()
    );
    let problems = problems.now();
    (problems.failure.clone(), problems.has_unreadable)
}

#[tokio::test(start_paused = true)]
async fn a_loss_and_a_failing_save_are_published_and_end_by_themselves() {
    let (directory, is_writable) = (tempfile::tempdir().unwrap(), Arc::<AtomicBool>::default());
    let saver = Saver {
        log: ChangeLog::default(),
        copy: Some(Box::new(DamagedCopy(Arc::clone(&is_writable)))),
        clock: Arc::new(SystemClock::start()),
        problems: Arc::new(Publisher::new(RecordProblems::default())),
    };
    let store = EditRecords::new(Box::new(FileStore::new(&directory.path().join("records"))));
    let (mut problems, stop) = (saver.problems.reader(), CancellationToken::new());

    let observe = async {
        assert_eq!(
            next(&mut problems).await,
            (Some("immutable".to_owned()), true)
        );
        is_writable.store(true, Ordering::Relaxed);
        assert_eq!(next(&mut problems).await, (None, true));
        assert_eq!(next(&mut problems).await, (None, false));
        stop.cancel();
    };
    assert_eq!(
        tokio::join!(saver.run(store, stop.clone()), observe).0,
        Some(())
    );
}
