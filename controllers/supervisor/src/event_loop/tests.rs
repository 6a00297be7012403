//! The supervisor with branch writers that cannot start or that hang. Sources need an API server, so they are
//! tested where there is one.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use model::{
    Author, BranchName, Change, Collection, CommitId, Delivery, GitProviderKey, Namespace,
    ObjectName, RepositoryUrl, ResourceId, Scope, Selector, ServedType, Signature, TypeId, Uid,
};
use repository::{Advertisement, PushOutcome, PushRequest, Remote, RemoteError, Store};
use status_store::metrics::Registrar;
use writer::journal::{DeliveryNumber, Entry, FileStore, Journal, Owner};
use writer::{BranchIdentity, SystemClock};

use super::*;
use crate::order::RemoteFactory;

fn settings(data_dir: &Path, budget: Duration) -> Settings {
    let mut registrar = Registrar::new("test");
    let directory = DirectoryWriter::new().reader();
    Settings {
        data_dir: data_dir.to_owned(),
        branch: writer::Settings {
            buffer_limit: 1 << 20,
            item_charge: 1024,
            push_cooldown: 0,
            retry_first: 1_000,
            retry_longest: 1_000,
            refresh_interval: None,
            cycle_budget: 60_000,
            jitter_seed: 1,
            own_namespace: None,
        },
        source: source::Settings::documented(model::Sensitivity::default(), Vec::new()),
        clock: Arc::new(SystemClock::start()),
        occurrences: mpsc::channel(8).0,
        branch_metrics: writer::metrics::Metrics::register(&mut registrar, &directory).unwrap(),
        source_metrics: source::Metrics::register(&mut registrar, &directory).unwrap(),
        recorder: None,
        shutdown_budget: budget,
        helm: None,
    }
}

fn key() -> GitBranchKey {
    GitBranchKey::new(
        Namespace::new("team-a").unwrap(),
        ObjectName::new("live").unwrap(),
    )
}

fn order(remote: RemoteFactory) -> BranchOrder {
    BranchOrder {
        pull_request: None,
        identity: BranchIdentity {
            key: key(),
            repository: RepositoryUrl::new("https://git.example/config")
                .unwrap()
                .id(),
            branch: BranchName::new("main").unwrap(),
            parent: None,
        },
        uid: Uid::new("incarnation-1").unwrap(),
        created_at: 0,
        provider: GitProviderKey::new(key().namespace, ObjectName::new("repo").unwrap()),
        provider_uid: Uid::new("provider-1").unwrap(),
        committer: Signature::default(),
        signing: None,
        journal_key: None,
        remote_stamp: "1".to_owned(),
        endpoint: None,
        remote,
    }
}

/// Returns a remote factory that always fails, and its call count.
fn broken() -> (RemoteFactory, Arc<AtomicUsize>) {
    let tries = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&tries);
    let remote: RemoteFactory = Arc::new(move |_| {
        counted.fetch_add(1, Ordering::SeqCst);
        Err("it is broken".to_owned())
    });
    (remote, tries)
}

struct TestSupervisor {
    handle: SupervisorHandle,
    shutdown: CancellationToken,
    task: JoinSet<()>,
}

impl TestSupervisor {
    fn start(settings: Settings) -> Self {
        let (supervisor, handle) = Supervisor::new(settings, DirectoryWriter::new());
        let shutdown = CancellationToken::new();
        let mut task = JoinSet::new();
        task.spawn(supervisor.run(shutdown.clone()));
        Self {
            handle,
            shutdown,
            task,
        }
    }

    /// Stops the supervisor after it has completed all requests and their follow-up work.
    async fn stop(mut self) {
        while self.handle.commands.capacity() < self.handle.commands.max_capacity() {
            tokio::task::yield_now().await;
        }
        self.shutdown.cancel();
        while self.task.join_next().await.is_some() {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeated_request_does_not_shorten_the_restart_backoff() {
    let data = tempfile::tempdir().unwrap();
    let supervisor = TestSupervisor::start(settings(data.path(), Duration::from_secs(1)));
    let (remote, tries) = broken();
    for _ in 0..5 {
        supervisor
            .handle
            .keep_branch(order(Arc::clone(&remote)))
            .await
            .unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(tries.load(Ordering::SeqCst), 1);
    let (newer, newer_tries) = broken();
    supervisor.handle.keep_branch(order(newer)).await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    let both = (
        tries.load(Ordering::SeqCst),
        newer_tries.load(Ordering::SeqCst),
    );
    assert_eq!(both, (1, 1), "the restart follows the last order");
    supervisor.stop().await;
}

#[tokio::test]
async fn local_stores_of_deleted_branches_are_removed() {
    let data = tempfile::tempdir().unwrap();
    let store = |name: &str| data.path().join("branches").join(name);
    for name in ["incarnation-1", "existing", "gone"] {
        std::fs::create_dir_all(store(name)).unwrap();
    }
    let supervisor = TestSupervisor::start(settings(data.path(), Duration::from_secs(60)));
    supervisor
        .handle
        .keep_branch(order(broken().0))
        .await
        .unwrap();
    let live = BTreeSet::from([Uid::new("existing").unwrap()]);
    supervisor
        .handle
        .drop_stray_stores(live.clone())
        .await
        .unwrap();
    supervisor.stop().await;
    let found = ["incarnation-1", "existing", "gone"].map(|name| store(name).exists());
    assert_eq!(
        found,
        [true, true, false],
        "a writer that waits keeps its store"
    );

    let supervisor = TestSupervisor::start(settings(data.path(), Duration::from_secs(60)));
    supervisor
        .handle
        .keep_branch(order(broken().0))
        .await
        .unwrap();
    supervisor.handle.retire_branch(&key()).await.unwrap();
    supervisor.stop().await;
    let left = std::fs::read_dir(data.path().join("branches")).unwrap();
    let left: Vec<_> = left.map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(left, ["existing"]);
}

/// Leaves the journal of an earlier process with one change that was not published.
fn leave_a_journal(data: &Path) -> std::path::PathBuf {
    let order = order(broken().0);
    let path = crate::stores::journal_of(data, &order.uid);
    let owner = Owner {
        uid: order.uid,
        provider_uid: order.provider_uid,
        repository: order.identity.repository,
        branch: order.identity.branch,
    };
    let type_id = TypeId::new("", "configmaps");
    let namespace = key().namespace;
    let served = ServedType {
        type_id: type_id.clone(),
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    };
    let delivery = Delivery {
        writer: model::Writer::User,
        target: TargetKey::new(namespace.clone(), ObjectName::new("demo").unwrap()),
        collection: Collection {
            type_id: type_id.clone(),
            scope: Scope::Namespace(namespace.clone()),
            selector: Selector::everything(),
        },
        change: Change::Remove {
            id: ResourceId {
                type_id,
                namespace: Some(namespace),
                name: ObjectName::new("x").unwrap(),
            },
            served: Arc::new(served),
            resource_version: "7".to_owned(),
            timing: model::Timing::default(),
        },
        author: Author::Operator,
        recovered: None,
        objection: None,
        owner: None,
    };
    let mut journal = Journal::new(
        owner,
        status_store::Publisher::new(None).reader(),
        Box::new(FileStore::new(&path)),
    );
    assert!(journal.recover().error.is_none());
    let entry = Entry::Accepted {
        number: DeliveryNumber(1),
        folder: None,
        base: None,
        arrived: 0,
        delivery: &delivery,
    };
    journal.log().record(entry);
    journal.flush().unwrap();
    path
}

#[tokio::test]
async fn deleting_a_branch_reports_unpublished_changes_and_removes_its_journal() {
    // Once without a writer, once with one that waits for its restart.
    for has_writer in [false, true] {
        let data = tempfile::tempdir().unwrap();
        let path = leave_a_journal(data.path());
        let (occurrences, mut reported) = mpsc::channel(8);
        let settings = Settings {
            occurrences,
            ..settings(data.path(), Duration::from_secs(60))
        };
        let supervisor = TestSupervisor::start(settings);
        let uid = Uid::new("incarnation-1").unwrap();
        if has_writer {
            supervisor
                .handle
                .keep_branch(order(broken().0))
                .await
                .unwrap();
            supervisor.handle.forget_branch(&key(), &uid).await.unwrap();
            tokio::time::sleep(Duration::from_millis(50)).await;
            assert!(path.exists(), "a writer that waits keeps its journal");
            supervisor.handle.retire_branch(&key()).await.unwrap();
        } else {
            supervisor.handle.forget_branch(&key(), &uid).await.unwrap();
        }
        supervisor.stop().await;
        assert!(!path.exists());
        let left = std::fs::read_dir(data.path().join("journals")).unwrap();
        let left: Vec<_> = left.map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(left, ["incarnation-1.lock"]);
        let expected = Occurrence::GivenUp {
            branch: key(),
            uid,
            count: 1,
        };
        assert_eq!(reported.try_recv().unwrap(), expected);
    }
}

/// A remote that blocks until it is aborted.
struct HangingRemote {
    cancel: CancellationToken,
    state: Arc<SessionState>,
}

#[derive(Default)]
struct SessionState {
    begun: AtomicBool,
    cut_off: AtomicBool,
}

impl HangingRemote {
    fn hang(&self) -> RemoteError {
        self.state.begun.store(true, Ordering::SeqCst);
        futures::executor::block_on(self.cancel.cancelled());
        self.state.cut_off.store(true, Ordering::SeqCst);
        RemoteError::Unreachable {
            detail: "cut off".to_owned(),
        }
    }
}

impl Remote for HangingRemote {
    fn ls_remote(&mut self) -> Result<Advertisement, RemoteError> {
        Err(self.hang())
    }

    fn prove_push(&mut self) -> Result<Advertisement, RemoteError> {
        Err(self.hang())
    }

    fn fetch(
        &mut self,
        _: &mut Store,
        _: &CommitId,
        _: Option<&CommitId>,
    ) -> Result<(), RemoteError> {
        Err(self.hang())
    }

    fn deepen(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        _: std::num::NonZeroU32,
    ) -> Result<(), RemoteError> {
        self.fetch(store, tip, None)
    }

    fn push(&mut self, _: &PushRequest) -> PushOutcome {
        PushOutcome::Failed(self.hang())
    }
}

#[tokio::test]
async fn a_hung_git_session_is_aborted_at_shutdown() {
    let data = tempfile::tempdir().unwrap();
    let supervisor = TestSupervisor::start(settings(data.path(), Duration::from_millis(50)));
    let session_state = Arc::new(SessionState::default());
    let state = Arc::clone(&session_state);
    let remote: RemoteFactory = Arc::new(move |cancel| {
        let state = Arc::clone(&state);
        Ok(Box::new(HangingRemote { cancel, state }))
    });
    supervisor.handle.keep_branch(order(remote)).await.unwrap();
    let wait = |what: fn(&SessionState) -> &AtomicBool| {
        let session_state = Arc::clone(&session_state);
        let reached = async move {
            while !what(&session_state).load(Ordering::SeqCst) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(60), reached)
    };
    wait(|session_state| &session_state.begun).await.unwrap();
    supervisor.stop().await;
    wait(|session_state| &session_state.cut_off).await.unwrap();
}
