//! Changes are journaled before they are acknowledged, and a failing disk does not block mirroring.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};

use model::{FolderPath, Now, Sensitivity};
use status_store::JournalState;
use testkit::{GitServer, Workbench};
use writer::journal::external::StoreError;
use writer::journal::{
    DeliveryNumber, EncodedRecord, Entry, FileStore, Journal, JournalError, RecordId, Store, Update,
};
use writer::shell::{Clock, Dependencies, SystemClock};

use crate::writer::history;
use crate::writer::support::{Directories, Edit, Writer, dependencies};

/// A journal file that calls a hook with each update before it is written.
struct Hooked<F>(FileStore, F);

impl<F: FnMut(&Update) -> Result<(), JournalError> + Send + 'static> Store for Hooked<F> {
    fn load(&mut self, losses: &mut Vec<String>) -> Result<Vec<EncodedRecord>, JournalError> {
        self.0.load(losses)
    }

    fn append(&mut self, update: &Update) -> Result<bool, JournalError> {
        (self.1)(update)?;
        self.0.append(update)
    }

    fn rewrite(&mut self, update: &Update) -> Result<(), JournalError> {
        (self.1)(update)?;
        self.0.rewrite(update)
    }
}

/// Returns a journal that waits for a permit before it stores changes, and notes how many they were.
fn slow(
    dirs: &Directories<'_>,
    resumed: mpsc::Receiver<()>,
    synced: Arc<Mutex<Vec<usize>>>,
) -> Journal {
    dirs.journal_in(Hooked(dirs.store(), move |update: &Update| {
        let added = update.added.iter();
        let count = added
            .filter(|(id, _)| matches!(id, RecordId::Write(_)))
            .count();
        if count > 0 {
            // The sender may be dropped at the end of the test.
            let _gone = resumed.recv();
            synced.lock().unwrap().push(count);
        }
        Ok(())
    }))
}

#[test]
fn changes_are_acknowledged_after_the_sync_and_concurrent_ones_share_it() {
    with_dirs(|server, dirs| async move {
        let _runs_meanwhile = server;
        let (resume, resumed) = mpsc::channel();
        let synced = Arc::new(Mutex::new(Vec::new()));
        let journal = slow(&dirs, resumed, Arc::clone(&synced));
        let clock = Arc::new(SystemClock::start());
        let writer = Writer::start_with(&dirs, journal, clock).await;
        let reported = Arc::new(AtomicU64::new(0));
        let mut people = tokio::task::JoinSet::new();
        let mut offer = |number| {
            let (handle, reported, synced) = (
                writer.handle.clone(),
                Arc::clone(&reported),
                Arc::clone(&synced),
            );
            people.spawn(async move {
                let edit = Edit::new("alice", format!("x{number}"), number);
                handle.offer(edit.delivery()).await.unwrap();
                let on_disk: usize = synced.lock().unwrap().iter().sum();
                let before = reported.fetch_add(1, Ordering::SeqCst);
                assert!(
                    u64::try_from(on_disk).unwrap() > before,
                    "{on_disk} on the disk"
                );
            });
        };
        offer(0);
        settle().await;
        (1..=20).for_each(&mut offer);
        settle().await;
        assert_eq!(reported.load(Ordering::SeqCst), 0, "nothing is on the disk");
        assert!(writer.view.now().window.is_none() && writer.view.now().queued == 0);
        resume.send(()).unwrap();
        resume.send(()).unwrap();
        people.join_all().await;
        assert_eq!(*synced.lock().unwrap(), [1, 20]);
        assert_eq!(writer.stop().await, 0);
    });
}

/// Lets the other tasks run.
async fn settle() {
    for _ in 0..200 {
        tokio::task::yield_now().await;
        tokio::time::sleep(std::time::Duration::from_millis(1)).await;
    }
}

/// A clock with an adjustable offset.
struct OffsetClock {
    clock: SystemClock,
    by: AtomicU64,
}

impl OffsetClock {
    fn start() -> Arc<Self> {
        Arc::new(Self {
            clock: SystemClock::start(),
            by: AtomicU64::new(0),
        })
    }
}

impl Clock for OffsetClock {
    fn now(&self) -> Now {
        self.clock.now().after(self.by.load(Ordering::SeqCst))
    }
}

#[test]
fn changes_are_mirrored_while_the_store_fails_and_journaled_before_it_is_healthy() {
    with_dirs(|server, dirs| async move {
        let broken = Arc::new(AtomicBool::new(true));
        let is_broken = Arc::clone(&broken);
        let journal = dirs.journal_in(Hooked(dirs.store(), move |_: &Update| {
            match is_broken.load(Ordering::SeqCst) {
                true => Err(StoreError("the store is down".to_owned()).into()),
                false => Ok(()),
            }
        }));
        let clock = OffsetClock::start();
        let writer = Writer::start_with(&dirs, journal, Arc::clone(&clock) as _).await;
        let offer = async |number| {
            let edit = Edit::new("alice", "x", number);
            writer.handle.offer(edit.delivery()).await.unwrap();
        };
        offer(1).await;
        wait_for(&writer, |state| matches!(state, JournalState::Failing { message, .. } if message.contains("is down"))).await;
        wait_for_edits(&server, &[1]).await;
        let repository = server.repository("platform").unwrap();
        repository
            .install_hook("pre-receive", "#!/bin/sh\nexit 1\n")
            .unwrap();
        offer(2).await;
        offer(3).await;
        broken.store(false, Ordering::SeqCst);
        clock.by.store(10_000, Ordering::SeqCst);
        offer(4).await;
        wait_for(&writer, |state| *state == JournalState::Healthy).await;
        let stored = stored(&dirs);
        assert!(
            ["\"e2\"", "\"e3\"", "\"e4\""]
                .iter()
                .all(|edit| stored.contains(edit)),
            "{stored}"
        );
        repository.remove_hook("pre-receive").unwrap();
        wait_for_edits(&server, &[1, 2, 3, 4]).await;
        assert_eq!(writer.stop().await, 0);
    });
}

fn stored(dirs: &Directories<'_>) -> String {
    String::from_utf8_lossy(&std::fs::read(dirs.data.join("journal")).unwrap()).into_owned()
}

#[test]
fn a_rolled_back_store_is_rewritten_when_idle_and_on_shutdown() {
    with_dirs(|server, dirs| async move {
        let mut journal = dirs.journal();
        journal.recover();
        accept_first(&mut journal);
        drop(journal);
        let path = dirs.data.join("journal");
        let snapshot = std::fs::read(&path).unwrap();
        let writer = Writer::start(&dirs).await;
        wait_for_edits(&server, &[1]).await;
        let emptied = async || {
            let is_empty = async {
                while stored(&dirs).contains("delivery") {
                    settle().await;
                }
            };
            tokio::time::timeout(std::time::Duration::from_secs(60), is_empty)
                .await
                .unwrap();
        };
        emptied().await;
        std::fs::write(&path, &snapshot).unwrap();
        emptied().await;
        std::fs::write(&path, &snapshot).unwrap();
        assert_eq!(writer.stop().await, 0);
        assert_eq!(dirs.journal().recover().deliveries, []);
    });
}

#[test]
fn a_journal_that_lacks_a_sensitive_change_is_not_healthy() {
    with_dirs(|server, dirs| async move {
        let _runs_meanwhile = server;
        let writer = Writer::start(&dirs).await;
        let mut config = crate::writer::support::config();
        config.window = writer::CommitWindow {
            idle: 600_000,
            longest: 600_000,
        };
        let configure = writer::BranchMessage::ConfigureTarget(Box::new(config));
        writer.handle.notify(configure).await.unwrap();
        let mut delivery = Edit::new("alice", "x", 1).delivery();
        delivery
            .change
            .classify(&Sensitivity::parse(["configmaps"]).unwrap());
        writer.handle.offer(delivery).await.unwrap();
        wait_for(&writer, |state| *state == JournalState::Unkeyed).await;
        assert!(!stored(&dirs).contains("delivery"));
        writer.stop().await;
    });
}

/// Journals alice's first edit, like a writer that is killed before its push.
fn accept_first(journal: &mut Journal) {
    let accepted = Edit::new("alice", "x", 1).delivery();
    let entry = Entry::Accepted {
        number: DeliveryNumber(1),
        folder: Some(FolderPath::new("apps").unwrap()),
        base: None,
        arrived: 0,
        delivery: &accepted,
    };
    journal.log().record(entry);
    journal.flush().unwrap();
}

#[test]
fn writes_published_with_a_full_disk_are_not_repeated_after_a_restart() {
    with_dirs(|server, dirs| async move {
        let mut journal = dirs.journal();
        journal.recover();
        accept_first(&mut journal);
        drop(journal);
        let successor = dirs.data.join("journal.new");
        std::os::unix::fs::symlink("/dev/full", &successor).unwrap();
        let writer = Writer::start(&dirs).await;
        wait_for(&writer, |state| {
            matches!(state, JournalState::Failing { .. })
        })
        .await;
        let edit = Edit::new("bob", "x", 2);
        writer.handle.offer(edit.delivery()).await.unwrap();
        assert_eq!(writer.stop().await, 0);

        std::fs::remove_file(successor).unwrap();
        assert_eq!(Writer::start(&dirs).await.stop().await, 0);
        wait_for_edits(&server, &[1, 2]).await;
    });
}

#[test]
fn an_unanswered_push_is_found_far_below_the_tip_although_the_store_is_lost() {
    with_dirs(|server, dirs| async move {
        let repository = server.repository("platform").unwrap();
        let tip = || model::CommitId::new(repository.branch("main").unwrap()).unwrap();
        let on = Some(tip());
        let mut commits = Vec::new();
        for number in 1..=12 {
            let writer = Writer::start(&dirs).await;
            let edit = Edit::new("alice", "x", number);
            writer.handle.offer(edit.delivery()).await.unwrap();
            assert_eq!(writer.stop().await, 0);
            commits.push(tip());
        }
        // Simulate a first push without a response, followed by foreign commits.
        let mut journal = dirs.journal();
        journal.recover();
        accept_first(&mut journal);
        let sent = writer::journal::Sent {
            windows: Vec::new(),
            commit: commits[0].clone(),
            on,
            numbers: writer::journal::Numbers::one(DeliveryNumber(1)),
            saves: Vec::new(),
        };
        journal.log().record(Entry::Sent(&sent));
        journal.flush().unwrap();
        drop(journal);
        std::fs::remove_dir_all(dirs.data.join("store")).unwrap();

        assert_eq!(Writer::start(&dirs).await.stop().await, 0);
        assert_eq!(Some(&tip()), commits.last());
        assert_eq!(dirs.journal().recover().deliveries, []);
    });
}

#[test]
fn a_change_for_an_unknown_target_is_counted_once_as_dropped() {
    with_dirs(|server, dirs| async move {
        let _runs_meanwhile = server;
        let mut registrar = status_store::metrics::Registrar::new("test");
        let (occurrences, announced) = tokio::sync::mpsc::channel(16);
        let dependencies = Dependencies {
            occurrences,
            metrics: crate::writer::support::metrics(&mut registrar),
            ..dependencies(dirs.journal(), Arc::new(SystemClock::start()))
        };
        let writer = Writer::start_in(&dirs, dependencies).await;
        let mut delivery = Edit::new("alice", "x", 1).delivery();
        delivery.target.name = model::ObjectName::new("gone").unwrap();
        writer.handle.offer(delivery).await.unwrap();
        assert_eq!(writer.stop().await, 0);
        assert_eq!(announced.len(), 1, "the drop is announced once");
        let mut grown = Vec::new();
        for family in registrar.finish().0.gather() {
            let series = family.get_metric().iter();
            let sum: f64 = series.map(|one| one.get_counter().get_value()).sum();
            // The first fetch races with the shutdown.
            if sum > 0.0 && !family.name().contains("fetches") {
                grown.push(format!("{} {sum}", family.name()));
            }
        }
        assert_eq!(
            grown,
            [
                "test_git_writes_dropped_total 1",
                "test_journal_writes_total 1"
            ]
        );
    });
}

#[test]
fn recovered_changes_are_classified_by_the_current_sensitive_types() {
    with_dirs(|server, dirs| async move {
        // Killed before it could push.
        let mut journal = dirs.journal();
        journal.recover();
        accept_first(&mut journal);
        drop(journal);

        let dependencies = Dependencies {
            sensitivity: Sensitivity::parse(["configmaps"]).unwrap(),
            ..dependencies(dirs.journal(), Arc::new(SystemClock::start()))
        };
        let writer = Writer::start_in(&dirs, dependencies).await;
        assert_eq!(writer.stop().await, 0);
        assert_eq!(
            history::edits(&server, "platform"),
            [],
            "nobody has its keys"
        );
        let left = dirs.journal().recover();
        assert_eq!(left.deliveries, [], "it was judged");
    });
}

#[test]
fn a_writer_reports_a_locked_journal_waits_and_loses_nothing() {
    with_dirs(|server, dirs| async move {
        let mut earlier = dirs.journal();
        earlier.recover();
        let dependencies = Dependencies {
            disk_timeout: 200,
            ..dependencies(dirs.journal(), Arc::new(SystemClock::start()))
        };
        let writer = Writer::start_in(&dirs, dependencies).await;
        wait_for(&writer, |state| {
            matches!(state, JournalState::Unread { .. })
        })
        .await;
        accept_first(&mut earlier);
        drop(earlier);
        wait_for(&writer, |state| *state == JournalState::Healthy).await;
        let edit = Edit::new("bob", "x", 2);
        writer.handle.offer(edit.delivery()).await.unwrap();
        assert_eq!(writer.stop().await, 0);
        wait_for_edits(&server, &[1, 2]).await;
    });
}

#[test]
fn a_hung_disk_is_reported_and_does_not_block_mirroring() {
    with_dirs(|server, dirs| async move {
        let (resume, resumed) = mpsc::channel();
        let journal = slow(&dirs, resumed, Arc::default());
        let clock = OffsetClock::start();
        let dependencies = Dependencies {
            disk_timeout: 200,
            ..dependencies(journal, Arc::clone(&clock) as _)
        };
        let writer = Writer::start_in(&dirs, dependencies).await;
        for number in 1..=2 {
            let edit = Edit::new("alice", "x", number);
            writer.handle.offer(edit.delivery()).await.unwrap();
        }
        wait_for(&writer, |state| matches!(state, JournalState::Failing { message, .. } if message.contains("has not responded"))).await;
        wait_for_edits(&server, &[1, 2]).await;

        // The disk recovers and is written again.
        drop(resume);
        wait_for(&writer, |state| *state == JournalState::Healthy).await;
        let edit = Edit::new("alice", "x", 3);
        writer.handle.offer(edit.delivery()).await.unwrap();
        assert_eq!(writer.stop().await, 0);
        wait_for_edits(&server, &[1, 2, 3]).await;
        let left = dirs.journal().recover();
        assert_eq!(left.deliveries, [], "nothing is made twice");
    });
}

async fn wait_for_edits(server: &GitServer, wanted: &[u64]) {
    let reached = async {
        loop {
            let edits = history::edits(server, "platform");
            let numbers: Vec<_> = edits.iter().map(|edit| edit.number).collect();
            if numbers == wanted {
                return;
            }
            settle().await;
        }
    };
    let deadline = std::time::Duration::from_secs(60);
    tokio::time::timeout(deadline, reached).await.unwrap();
}

async fn wait_for(writer: &Writer, wanted: impl Fn(&JournalState) -> bool) {
    let mut view = writer.view.clone();
    let deadline = std::time::Duration::from_secs(60);
    let reached = async {
        while !wanted(&view.now().journal) {
            view.changed().await;
        }
    };
    tokio::time::timeout(deadline, reached).await.unwrap();
}

fn with_dirs<F: Future<Output = ()>>(act: impl FnOnce(Arc<GitServer>, Directories<'static>) -> F) {
    let server = Arc::new(GitServer::start().unwrap());
    server
        .create_repository("platform")
        .unwrap()
        .seed(&[("README.md", "a platform\n")])
        .unwrap();
    let bench = Workbench::new("order").unwrap();
    // Leaked to get a static lifetime. The directory outlives the test body.
    let data: &'static std::path::Path = Box::leak(bench.folder().to_owned().into_boxed_path());
    let url: &'static str = Box::leak(server.url("platform").into_boxed_str());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(act(server, Directories { data, url }));
}
