//! The writer, its one target, and the changes that it is given.

use std::path::Path;
use std::sync::Arc;

use manifests::{Encryption, PruneMode, TypeCatalog};
use model::sanitize::sanitize;
use model::{
    Author, BranchName, Change, Collection, Delivery, FolderPath, GitBranchKey, GitProviderKey,
    Identity, LiveObject, Namespace, ObjectName, Operation, RepositoryUrl, Scope, Selector,
    Sensitivity, ServedType, Signature, TargetKey, TypeId, Uid,
};
use repository::{
    Credential, Endpoint, HostKeyTrust, HttpRemote, Limits, ProxyPolicy, Remote, TlsTrust,
};
use status_store::metrics::Registrar;
use status_store::{BranchView, DirectoryWriter, Reader};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use writer::cycle::{Catalogs, GitContext, Keyring};
use writer::journal::{FileStore, Journal, Owner, Store};
use writer::metrics::{BranchMetrics, Metrics};
use writer::shell::{Clock, Dependencies, SystemClock};
use writer::{
    BranchActor, BranchHandle, BranchIdentity, BranchMessage, CommitWindow, HostLimiter, Settings,
    TargetConfig,
};

/// A running branch writer.
pub(crate) struct Writer {
    pub(crate) handle: BranchHandle,
    pub(crate) view: Reader<BranchView>,
    stop: CancellationToken,
    actor: JoinSet<usize>,
}

/// A writer's data directory and repository URL.
pub(crate) struct Directories<'a> {
    pub(crate) data: &'a Path,
    pub(crate) url: &'a str,
}

impl Directories<'_> {
    pub(crate) fn store(&self) -> FileStore {
        FileStore::new(&self.data.join("journal"))
    }

    pub(crate) fn journal(&self) -> Journal {
        self.journal_in(self.store())
    }

    pub(crate) fn journal_in(&self, store: impl Store) -> Journal {
        let owner = Owner {
            uid: Uid::new("a-uid").unwrap(),
            provider_uid: Uid::new("b-uid").unwrap(),
            repository: self.identity().repository,
            branch: BranchName::new("main").unwrap(),
        };
        Journal::new(
            owner,
            status_store::Publisher::new(None).reader(),
            Box::new(store),
        )
    }

    fn identity(&self) -> BranchIdentity {
        BranchIdentity {
            key: key(),
            repository: RepositoryUrl::new(self.url).unwrap().id(),
            branch: BranchName::new("main").unwrap(),
            parent: None,
        }
    }

    fn git_context(&self) -> GitContext {
        let endpoint = Endpoint {
            url: RepositoryUrl::new(self.url).unwrap(),
            credential: Credential::Anonymous,
            trust: TlsTrust::System,
            host_keys: HostKeyTrust::Nobody,
            proxy: ProxyPolicy::Direct,
            limits: Limits::RECOMMENDED,
        };
        // Another test of this process may have been faster.
        tls_provider::install();
        let runtime = tokio::runtime::Handle::current();
        let remote = HttpRemote::new(&endpoint, runtime, CancellationToken::new()).unwrap();
        let remote: Box<dyn Remote> = Box::new(remote);
        let store = self.data.join("store");
        GitContext::new(
            self.identity(),
            remote,
            Arc::new(EmptyLookups),
            Arc::new(EmptyLookups),
            &store,
        )
    }
}

impl Writer {
    /// Starts a writer on a data folder, with its target configured.
    pub(crate) async fn start(dirs: &Directories<'_>) -> Self {
        let journal = dirs.journal();
        Self::start_with(dirs, journal, Arc::new(SystemClock::start())).await
    }

    /// Starts a writer with a shared host limiter.
    pub(crate) async fn start_with_limiter(
        dirs: &Directories<'_>,
        host_limiter: &Arc<HostLimiter>,
    ) -> Self {
        let journal = dirs.journal();
        let clock = Arc::new(SystemClock::start());
        let dependencies = Dependencies {
            host_limiter: Arc::clone(host_limiter),
            ..dependencies(journal, clock)
        };
        Self::start_in(dirs, dependencies).await
    }

    pub(crate) async fn start_with(
        dirs: &Directories<'_>,
        journal: Journal,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self::start_in(dirs, dependencies(journal, clock)).await
    }

    pub(crate) async fn start_in(dirs: &Directories<'_>, dependencies: Dependencies) -> Self {
        let (actor, handle, view) = BranchActor::new(
            dirs.identity(),
            settings(),
            Signature::default(),
            dirs.git_context(),
            dependencies,
        );
        let stop = CancellationToken::new();
        let mut tasks = JoinSet::new();
        tasks.spawn(actor.run(stop.clone()));
        handle
            .notify(BranchMessage::ConfigureTarget(Box::new(config())))
            .await
            .unwrap();
        Self {
            handle,
            view,
            stop,
            actor: tasks,
        }
    }

    /// Shuts down gracefully. Returns the number of unpublished writes.
    pub(crate) async fn stop(mut self) -> usize {
        self.stop.cancel();
        self.actor.join_next().await.unwrap().unwrap()
    }
}

/// Returns the default dependencies of a writer.
pub(crate) fn dependencies(journal: Journal, clock: Arc<dyn Clock>) -> Dependencies {
    let (occurrences, _announced) = tokio::sync::mpsc::channel(4096);
    Dependencies {
        clock,
        occurrences,
        metrics: metrics(&mut Registrar::new("test")),
        recorder: None,
        journal: Some(journal),
        host_limiter: Arc::new(HostLimiter::new(1, writer::host_limiter::LONGEST)),
        disk_timeout: 30_000,
        sensitivity: Sensitivity::default(),
        spare: Box::new(|| None),
    }
}

/// An empty type catalog and keyring.
struct EmptyLookups;

impl Catalogs for EmptyLookups {
    fn of(&self, _: &TargetKey) -> Arc<TypeCatalog> {
        Arc::default()
    }
}

impl Keyring for EmptyLookups {
    fn encryption(&self, _: &TargetKey) -> Option<Arc<Encryption>> {
        None
    }
}

pub(crate) fn metrics(registrar: &mut Registrar) -> BranchMetrics {
    let directory = DirectoryWriter::new().reader();
    let provider = GitProviderKey::new(namespace(), ObjectName::new("platform").unwrap());
    Metrics::register(registrar, &directory)
        .unwrap()
        .of(&key(), &provider)
}

fn settings() -> Settings {
    Settings {
        buffer_limit: 8 << 20,
        item_charge: 1024,
        push_cooldown: 0,
        retry_first: 100,
        retry_longest: 500,
        refresh_interval: None,
        cycle_budget: 60_000,
        jitter_seed: 1,
        own_namespace: None,
    }
}

fn key() -> GitBranchKey {
    GitBranchKey::new(namespace(), ObjectName::new("main").unwrap())
}

fn namespace() -> Namespace {
    Namespace::new("team-a").unwrap()
}

fn target() -> TargetKey {
    TargetKey::new(namespace(), ObjectName::new("apps").unwrap())
}

pub(crate) fn config() -> TargetConfig {
    TargetConfig {
        coordination: None,
        prune_limit: None,
        capture: std::sync::Arc::default(),
        key: target(),
        folder: FolderPath::new("apps").unwrap(),
        window: CommitWindow {
            idle: 0,
            longest: 0,
        },
        prune: PruneMode::OnEvent,
        serialize_namespace: None,
        source_namespaces: std::collections::BTreeSet::new(),
        placement: manifests::Placement::default(),
        kustomize: kustomize::WriteOptions::default(),
        cluster: String::new(),
        wording: writer::commit_message::MessageTemplates::default(),
        encryption: None,
        email_domain: None,
        suspended: false,
    }
}

/// One edit of a ConfigMap by a person; no two edits of a run have the same number.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Edit {
    pub(crate) by: String,
    pub(crate) object: String,
    pub(crate) number: u64,
}

impl Edit {
    pub(crate) fn new(by: &str, object: impl Into<String>, number: u64) -> Self {
        Self {
            by: by.to_owned(),
            object: object.into(),
            number,
        }
    }

    pub(crate) fn delivery(&self) -> Delivery {
        let type_id = TypeId::new("", "configmaps");
        let object = serde_json::json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {
                "name": self.object, "namespace": "team-a", "resourceVersion": self.number.to_string(),
            },
            "data": {"edit": format!("e{}", self.number)},
        });
        let live = LiveObject {
            served: Arc::new(ServedType {
                type_id: type_id.clone(),
                version: "v1".to_owned(),
                kind: "ConfigMap".to_owned(),
                namespaced: true,
                sensitive: false,
            }),
            value: object.as_object().unwrap().clone(),
        };
        Delivery {
            writer: model::Writer::User,
            target: target(),
            collection: Collection {
                type_id,
                scope: Scope::Namespace(namespace()),
                selector: Selector::everything(),
            },
            change: Change::Upsert {
                object: Arc::new(sanitize(&live).unwrap().into()),
                operation: Operation::Update,
            },
            author: Author::Actor(Identity {
                username: self.by.clone(),
                display_name: None,
                email: None,
                impersonated_by: None,
                is_mapped: false,
                access_details: model::AccessDetails::default(),
                role: None,
                groups: model::Groups::default(),
            }),
            recovered: None,
            objection: None,
            owner: None,
        }
    }
}
