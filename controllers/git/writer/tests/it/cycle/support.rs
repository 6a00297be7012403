//! A `GitContext` on the fake Git server, and the values that its requests are made of.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use manifests::{Encryption, PruneMode, TypeCatalog};
use model::sanitize::sanitize;
use model::{
    Author, BranchName, Change, Collection, Delivery, FolderPath, GitBranchKey, LiveObject,
    Namespace, Now, ObjectName, Operation, RepositoryUrl, Scope, Selector, ServedType, Signature,
    TargetKey, TypeId,
};
use repository::{Remote, SigningKey};
use tempfile::TempDir;
use writer::cycle::{Catalogs, CycleOutcome, CycleRequest, GitContext, Keyring};
use writer::journal::{DeliveryNumber, Numbers};
use writer::state::{Draft, DraftKind, WriteId};
use writer::{BranchIdentity, CommitWindow, TargetConfig};

pub(crate) use super::server::{FakeRemote, Push, Server, main};

/// Knows only ConfigMaps. Its cluster has one object, the ConfigMap `late`.
pub(crate) struct ConfigMapCluster;

impl Catalogs for ConfigMapCluster {
    fn of(&self, _: &TargetKey) -> Arc<TypeCatalog> {
        let mut catalog = TypeCatalog::default();
        catalog.insert(&served());
        Arc::new(catalog)
    }

    fn list(
        &self,
        _: &TargetKey,
        served: &ServedType,
        _: Option<&Namespace>,
        name: Option<&str>,
    ) -> Result<Vec<model::DesiredObject>, String> {
        Ok(match upsert("late", "1") {
            Change::Upsert { object, .. } if **object.served() == *served && name.is_none() => {
                vec![model::DesiredObject::clone(&object)]
            }
            _ => Vec::new(),
        })
    }
}

/// The signing key, or the error of loading it.
pub(crate) type Signing = Option<Result<Arc<SigningKey>, String>>;

/// Replaceable keys, shared by all targets.
#[derive(Clone, Default)]
pub(crate) struct Keys(
    pub Arc<Mutex<Option<Arc<Encryption>>>>,
    pub Arc<Mutex<Signing>>,
    /// The number of encryption key lookups.
    Arc<AtomicUsize>,
);

impl Keys {
    /// Returns how many plans there were.
    pub(crate) fn plans(&self) -> usize {
        self.2.load(Ordering::Relaxed)
    }
}

impl Keyring for Keys {
    fn encryption(&self, _: &TargetKey) -> Option<Arc<Encryption>> {
        self.2.fetch_add(1, Ordering::Relaxed);
        self.0.lock().unwrap().clone()
    }

    fn signing(&self) -> Result<Option<Arc<SigningKey>>, String> {
        self.1.lock().unwrap().clone().transpose()
    }
}

/// A `GitContext` and its fake server.
pub(crate) struct Fixture {
    pub fake_remote: FakeRemote,
    pub keyring: Keys,
    pub git_context: GitContext,
    pub folder: TempDir,
}

impl Fixture {
    pub(crate) fn new(parent: Option<&str>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::new(tempfile::tempdir().unwrap());
        let fake_remote = FakeRemote(Arc::new(Mutex::new(server)));
        let identity = identity(parent);
        let remote: Box<dyn Remote> = Box::new(fake_remote.clone());
        let keyring = Keys::default();
        let git_context = GitContext::new(
            identity,
            remote,
            Arc::new(ConfigMapCluster),
            Arc::new(keyring.clone()),
            &folder.path().join("store"),
        );
        Self {
            fake_remote,
            keyring,
            git_context,
            folder,
        }
    }

    /// Restarts with an empty local store.
    pub(crate) fn restart_empty(&mut self) {
        self.restart_with("anew");
    }

    /// Restarts with the existing local store.
    pub(crate) fn restart(&mut self) {
        self.restart_with("store");
    }

    fn restart_with(&mut self, store: &str) {
        let remote: Box<dyn Remote> = Box::new(self.fake_remote.clone());
        self.git_context = GitContext::new(
            identity(None),
            remote,
            Arc::new(ConfigMapCluster),
            Arc::new(self.keyring.clone()),
            &self.folder.path().join(store),
        );
    }

    /// Returns a fixture whose branch has one document of the target `apps`.
    pub(crate) fn with_document() -> Self {
        let fixture = Self::new(None);
        fixture.server(|server| {
            server.commit(
                "apps/team-a/configmaps/x.yaml",
                &document("x", "1", "# note"),
            )
        });
        fixture
    }

    pub(crate) fn server<T>(&self, act: impl FnOnce(&mut Server) -> T) -> T {
        act(&mut self.fake_remote.0.lock().unwrap())
    }

    pub(crate) fn run(&mut self, request: CycleRequest) -> CycleOutcome {
        self.git_context.run(request)
    }
}

fn identity(parent: Option<&str>) -> BranchIdentity {
    BranchIdentity {
        key: GitBranchKey::new(namespace(), ObjectName::new("main").unwrap()),
        repository: RepositoryUrl::new("https://git.example.com/x.git")
            .unwrap()
            .id(),
        branch: main(),
        parent: parent.map(|name| BranchName::new(name).unwrap()),
    }
}

pub(crate) fn namespace() -> Namespace {
    Namespace::new("team-a").unwrap()
}

pub(crate) fn target(folder: &str) -> Arc<TargetConfig> {
    Arc::new(TargetConfig {
        coordination: None,
        prune_limit: None,
        capture: std::sync::Arc::default(),
        key: TargetKey::new(namespace(), ObjectName::new(folder).unwrap()),
        folder: FolderPath::new(folder).unwrap(),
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
    })
}

pub(crate) fn document(name: &str, value: &str, comment: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: team-a\ndata:\n  {comment}\n  value: \"{value}\"\n"
    )
}

pub(crate) fn served() -> Arc<ServedType> {
    Arc::new(ServedType {
        type_id: TypeId::new("", "configmaps"),
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    })
}

pub(crate) fn upsert(name: &str, value: &str) -> Change {
    let object = serde_json::json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "team-a"}, "data": {"value": value},
    });
    let live = LiveObject {
        served: served(),
        value: object.as_object().unwrap().clone(),
    };
    Change::Upsert {
        object: Arc::new(sanitize(&live).unwrap().into()),
        operation: Operation::Update,
    }
}

pub(crate) fn remove(name: &str) -> Change {
    let Change::Upsert { object, .. } = upsert(name, "") else {
        unreachable!("an upsert was asked for")
    };
    Change::Remove {
        id: object.id().clone(),
        served: served(),
        resource_version: "9".to_owned(),
        timing: model::Timing::default(),
    }
}

pub(crate) fn draft(id: u64, target: &Arc<TargetConfig>, change: Change) -> Arc<Draft> {
    let collection = Collection {
        type_id: TypeId::new("", "configmaps"),
        scope: Scope::Namespace(namespace()),
        selector: Selector::everything(),
    };
    let entry = Delivery {
        writer: model::Writer::User,
        target: target.key.clone(),
        collection,
        change,
        author: Author::Operator,
        recovered: None,
        objection: None,
        owner: None,
    };
    Arc::new(Draft {
        base: None,
        id: WriteId(id),
        target: Arc::clone(target),
        closed_at: Now {
            monotonic: 1,
            wall: 1_700_000_000_000,
        },
        kind: DraftKind::Window {
            author: Author::Operator,
            entries: vec![entry],
        },
        numbers: Numbers::one(DeliveryNumber(id)),
        bytes: 1,
    })
}

/// Returns a draft with one more change.
pub(crate) fn with_change(draft: &Draft, change: Change) -> Arc<Draft> {
    let mut draft = draft.clone();
    if let DraftKind::Window { entries, .. } = &mut draft.kind {
        entries.push(Delivery {
            change,
            ..entries[0].clone()
        });
    }
    Arc::new(draft)
}

pub(crate) fn request(targets: &[&Arc<TargetConfig>], drafts: Vec<Arc<Draft>>) -> CycleRequest {
    CycleRequest {
        comparisons: std::collections::BTreeMap::new(),
        only_compares: false,
        prune_limits: std::collections::BTreeMap::new(),
        history: writer::applier::HistoryQueries::default(),
        trusted: false,
        known_tip: None,
        unanswered: Vec::new(),
        doubtful: Vec::new(),
        started_at: 0,
        budget: 60_000,
        publish: true,
        ls_remote: false,
        committer: Signature::default(),
        targets: targets.iter().map(|target| Arc::clone(target)).collect(),
        pending: Vec::new(),
        drafts,
        backlog: writer_state::cycle::Backlog::Same,
        evicted: std::collections::BTreeSet::new(),
        saves: Vec::new(),
        unobserved: std::collections::BTreeMap::new(),
        watched: std::collections::BTreeMap::new(),
        shared: BTreeMap::new(),
    }
}
