//! The one task that turns the board into objects, when somebody wants to read them.

use std::sync::Arc;

use aggregation::{Revisions, SnapshotPublisher, SnapshotReader};
use board::{BranchView, Directory, DirectoryReader};
use jiff::Timestamp;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use crate::branch_status;

/// How many readers one projection serves, at most.
const READERS: usize = 256;

/// What requests are served from.
#[derive(Clone)]
pub struct Views {
    pub(crate) branch_statuses: SnapshotReader,
    readers: mpsc::Sender<oneshot::Sender<()>>,
}

impl Views {
    /// Waits until the views show what is on the board now. Once the projector has ended they stay as they are.
    pub(crate) async fn refresh(&self) {
        let (reader, projected) = oneshot::channel();
        if self.readers.send(reader).await.is_ok() {
            let _ended = projected.await;
        }
    }
}

/// Publishes the views of the board.
pub struct Projector {
    directory: DirectoryReader,
    branch_statuses: SnapshotPublisher,
    readers: mpsc::Receiver<oneshot::Sender<()>>,
    /// What was last projected: the directory, and the view of each branch in its order.
    shown: (Arc<Directory>, Vec<Arc<BranchView>>),
    now: fn() -> Timestamp,
}

impl Projector {
    /// Prepares the views over a directory. `now` tells the time.
    pub fn new(directory: DirectoryReader, now: fn() -> Timestamp) -> (Self, Views) {
        let revisions = Arc::new(Revisions::new());
        let branch_statuses = SnapshotPublisher::new(revisions, now());
        let (sender, readers) = mpsc::channel(READERS);
        let views = Views {
            branch_statuses: branch_statuses.reader(),
            readers: sender,
        };
        let projector = Self {
            directory,
            branch_statuses,
            readers,
            shown: Default::default(),
            now,
        };
        (projector, views)
    }

    /// Projects whenever somebody waits for it, and a last time when the token is cancelled.
    pub async fn run(mut self, cancel: CancellationToken) {
        let mut waiting = Vec::new();
        loop {
            tokio::select! {
                () = cancel.cancelled() => return self.project(),
                1.. = self.readers.recv_many(&mut waiting, READERS) => self.project(),
            }
            for reader in waiting.drain(..) {
                let _gone = reader.send(());
            }
        }
    }

    fn project(&mut self) {
        let directory = self.directory.now();
        let entries = directory.branches.values();
        let views: Vec<_> = entries.map(|entry| entry.view.now()).collect();
        let (shown_directory, shown_views) = &self.shown;
        let mut pairs = shown_views.iter().zip(&views);
        if Arc::ptr_eq(shown_directory, &directory) && pairs.all(|(a, b)| Arc::ptr_eq(a, b)) {
            return;
        }
        let branches = directory.branches.iter().zip(&views);
        let objects = branches.map(|((key, entry), view)| branch_status::project(key, entry, view));
        self.branch_statuses
            .publish(objects.collect(), (self.now)());
        self.shown = (directory, views);
    }
}

#[cfg(test)]
mod tests {
    use board::{BranchEntry, DirectoryWriter, IntakeState, JournalState, Publication, Publisher};
    use model::{
        BranchName, GitBranchKey, GitProviderKey, Namespace, ObjectName, RepositoryUrl, Uid,
    };

    use super::*;

    fn view(buffered_bytes: usize) -> BranchView {
        BranchView {
            key: GitBranchKey {
                namespace: Namespace::new("a").unwrap(),
                name: ObjectName::new("live").unwrap(),
            },
            repository: RepositoryUrl::new("https://example.com/r").unwrap().id(),
            branch: BranchName::new("main").unwrap(),
            base: None,
            foreign: None,
            window: None,
            pending: Vec::new(),
            queued: 0,
            buffered_bytes,
            publication: Publication::Healthy,
            intake: IntakeState::Open,
            journal: JournalState::Healthy,
            last_push: None,
            targets: Default::default(),
        }
    }

    fn directory_of(writer: &Publisher<BranchView>) -> Directory {
        let BranchView {
            key,
            repository,
            branch,
            ..
        } = view(0);
        let GitBranchKey { namespace, name } = key.clone();
        let entry = BranchEntry {
            uid: Uid::new("1").unwrap(),
            created_at: 0,
            provider: GitProviderKey { namespace, name },
            repository,
            branch,
            view: writer.reader(),
        };
        Directory {
            branches: [(key, entry)].into(),
            ..Directory::default()
        }
    }

    #[tokio::test]
    async fn a_reader_gets_the_board_as_it_is_and_without_one_nothing_is_projected() {
        let (directory, writer) = (DirectoryWriter::new(), Publisher::new(view(0)));
        let (projector, views) = Projector::new(directory.reader(), || Timestamp::UNIX_EPOCH);
        let read = async || {
            views.refresh().await;
            views.branch_statuses.now()
        };
        let cancel = CancellationToken::new();
        tokio::join!(projector.run(cancel.clone()), async {
            assert!(read().await.is_empty());
            directory.set(directory_of(&writer));
            let first = read().await;
            assert_eq!((first.len(), &first), (1, &read().await));
            writer.set(view(1));
            tokio::task::yield_now().await;
            assert_eq!(views.branch_statuses.now(), first);
            assert!(read().await.revision() > first.revision());
            directory.set(Directory::default());
            cancel.cancel();
        });
        assert!(read().await.is_empty(), "the last state stays readable");
    }
}
