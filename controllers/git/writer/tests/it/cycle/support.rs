//! A fake Git server with injected faults, and a `GitContext` that uses it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use manifests::{Encryption, PruneMode, TypeCatalog};
use model::sanitize::sanitize;
use model::{
    Author, BranchName, Change, Collection, CommitId, Content, Contents, Delivery, FileEntry,
    FolderPath, GitBranchKey, LiveObject, Namespace, Now, ObjectName, Operation, RepoPath,
    RepositoryUrl, Scope, Selector, ServedType, Signature, TargetKey, TypeId,
};
use repository::{
    Advertisement, Attempt, CommitText, Head, ObjectFormat, Pack, PushOutcome, PushRequest, Remote,
    RemoteError, SigningKey, Store, TreeEdit,
};
use tempfile::TempDir;
use writer::cycle::{Catalogs, CycleOutcome, CycleRequest, GitContext, Keyring};
use writer::journal::{DeliveryNumber, Numbers};
use writer::state::{Draft, DraftKind, WriteId};
use writer::{BranchIdentity, CommitWindow, TargetConfig};

/// The server's handling of the next push.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Push {
    Accepts,
    /// The peer's file arrives first.
    Loses(&'static str, &'static str),
    /// Applies the push and loses the response.
    LosesResponse,
    /// Applies the push only in [`Server::catch_up`], and never responds.
    AcceptsLate,
    /// Rejects the ref update.
    Refuses,
    /// Advertises the branch for fetch but not for push.
    Hides,
}

/// A fake Git server.
pub(crate) struct Server {
    pub store: Store,
    packs: Vec<Pack>,
    pub branches: BTreeMap<BranchName, CommitId>,
    pub next: Push,
    pub pushes: usize,
    /// A peer wins the race against every push of more Git objects than this.
    pub outruns: usize,
    /// It refuses every push whose tip has this file.
    pub banned: Option<&'static str>,
    /// Pushes that wait for [`Server::catch_up`].
    late: Vec<PushRequest>,
    /// Whether each push had a cycle deadline.
    pub ends: Vec<bool>,
    /// The current cycle deadline.
    end_by: Option<Instant>,
    /// The number of fetches that still succeed; `None` for no limit.
    pub fetches: Option<usize>,
    _folder: TempDir,
}

impl Server {
    pub(crate) fn commit(&mut self, path: &str, content: &str) -> CommitId {
        self.change(path, Some(content))
    }

    /// Commits the removal of a file, if it exists.
    pub(crate) fn remove(&mut self, path: &str) {
        let tip = self.branches.get(&main()).cloned();
        let snapshot = tip.map(|tip| self.store.snapshot(&tip, &FolderPath::root()).unwrap());
        let path = RepoPath::new(path).unwrap();
        if snapshot.is_some_and(|snapshot| snapshot.files.get(&path).is_some()) {
            self.change(path.as_str(), None);
        }
    }

    fn change(&mut self, path: &str, content: Option<&str>) -> CommitId {
        let tip = self.branches.get(&main()).cloned();
        let mut attempt = Attempt::new(&self.store, tip.as_ref()).unwrap();
        let edit = TreeEdit {
            path: RepoPath::new(path).unwrap(),
            content: content.map(|content| content.as_bytes().to_vec()),
        };
        let peer = Signature::cleaned("peer", "peer@example.com");
        let text = CommitText {
            message: "peer".to_owned(),
            author: peer.clone(),
            committer: peer,
            time_ms: 1_000,
        };
        let Some(commit) = attempt.commit(&[edit], &text).unwrap() else {
            return tip.unwrap();
        };
        self.packs.push(attempt.pack().unwrap());
        self.store.accept(attempt).unwrap();
        self.branches.insert(main(), commit.clone());
        commit
    }

    /// Applies the delayed pushes whose expected tip still matches.
    pub(crate) fn catch_up(&mut self) {
        for request in std::mem::take(&mut self.late) {
            if self.branches.get(&request.branch) == request.expected.as_ref() {
                self.take(&request);
            }
        }
    }

    pub(crate) fn take(&mut self, request: &PushRequest) {
        self.store.take_pack(&request.pack).unwrap();
        self.packs.push(request.pack.clone());
        self.branches
            .insert(request.branch.clone(), request.new.clone());
    }

    fn is_banned(&mut self, request: &PushRequest) -> bool {
        let Some(path) = self.banned else {
            return false;
        };
        self.store.take_pack(&request.pack).unwrap();
        let tip = self.store.snapshot(&request.new, &FolderPath::root());
        let path = RepoPath::new(path).unwrap();
        tip.unwrap().files.get(&path).is_some()
    }

    pub(crate) fn has_file(&mut self, path: &str) -> bool {
        let tip = self.branches[&main()].clone();
        let snapshot = self.store.snapshot(&tip, &FolderPath::root()).unwrap();
        snapshot.files.get(&RepoPath::new(path).unwrap()).is_some()
    }

    pub(crate) fn file(&mut self, path: &str) -> String {
        let tip = self.branches[&main()].clone();
        let snapshot = self.store.snapshot(&tip, &FolderPath::root()).unwrap();
        let entry = snapshot.files.get(&RepoPath::new(path).unwrap()).unwrap();
        let FileEntry::Regular { content, .. } = entry else {
            panic!("{path} is no regular file");
        };
        let Content::Bytes(bytes) = self.store.read(content).unwrap() else {
            panic!("{path} is too large");
        };
        String::from_utf8(bytes.to_vec()).unwrap()
    }
}

#[derive(Clone)]
pub(crate) struct FakeRemote(pub Arc<Mutex<Server>>);

impl Remote for FakeRemote {
    fn ls_remote(&mut self) -> Result<Advertisement, RemoteError> {
        let server = self.0.lock().unwrap();
        Ok(Advertisement {
            branches: server.branches.clone(),
            other_refs: 0,
            head: Some(Head::Branch(main())),
            object_format: ObjectFormat::Sha1,
        })
    }

    fn prove_push(&mut self) -> Result<Advertisement, RemoteError> {
        self.ls_remote()
    }

    fn fetch(
        &mut self,
        store: &mut Store,
        _: &CommitId,
        _: Option<&CommitId>,
    ) -> Result<(), RemoteError> {
        let mut server = self.0.lock().unwrap();
        match &mut server.fetches {
            Some(0) => {
                let text = "no more".to_owned();
                return Err(RemoteError::HostSaid { text });
            }
            Some(left) => *left -= 1,
            None => {}
        }
        server
            .packs
            .iter()
            .try_for_each(|pack| store.take_pack(pack))
            .map_err(RemoteError::Store)
    }

    fn end_by(&mut self, moment: Option<Instant>) {
        self.0.lock().unwrap().end_by = moment;
    }

    fn deepen(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        _: std::num::NonZeroU32,
    ) -> Result<(), RemoteError> {
        self.fetch(store, tip, None)
    }

    fn push(&mut self, request: &PushRequest) -> PushOutcome {
        let mut server = self.0.lock().unwrap();
        server.pushes += 1;
        let ends = server.end_by.is_some();
        server.ends.push(ends);
        let next = std::mem::replace(&mut server.next, Push::Accepts);
        if let Push::Loses(path, content) = next {
            server.commit(path, content);
        }
        if request.pack.objects() > server.outruns {
            let count = server.pushes.to_string();
            server.commit("peer.txt", &count);
        }
        if next == Push::Refuses || server.is_banned(request) {
            let text = "not by you".to_owned();
            return PushOutcome::Refused { text };
        }
        if next == Push::Hides {
            drop(server);
            let mut advertisement = self.ls_remote().unwrap();
            advertisement.branches.remove(&request.branch);
            return PushOutcome::Moved {
                now: None,
                advertisement,
            };
        }
        let now = server.branches.get(&request.branch).cloned();
        if now != request.expected {
            drop(server);
            return PushOutcome::Moved {
                now,
                advertisement: self.ls_remote().unwrap(),
            };
        }
        if next == Push::AcceptsLate {
            server.late.push(request.clone());
        } else {
            server.take(request);
        }
        if matches!(next, Push::LosesResponse | Push::AcceptsLate) {
            let cause = RemoteError::Protocol {
                detail: "the answer was cut".to_owned(),
            };
            return PushOutcome::Ambiguous {
                sent: request.new.clone(),
                cause,
            };
        }
        PushOutcome::Landed {
            tip: request.new.clone(),
        }
    }
}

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
                vec![Arc::unwrap_or_clone(object)]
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
        let server_folder = tempfile::tempdir().unwrap();
        let store =
            Store::create(&server_folder.path().join("server"), ObjectFormat::Sha1).unwrap();
        let server = Server {
            store,
            packs: Vec::new(),
            branches: BTreeMap::new(),
            next: Push::Accepts,
            pushes: 0,
            outruns: usize::MAX,
            banned: None,
            late: Vec::new(),
            ends: Vec::new(),
            end_by: None,
            fetches: None,
            _folder: server_folder,
        };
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

pub(crate) fn main() -> BranchName {
    BranchName::new("main").unwrap()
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
        kustomize: manifests::kustomize::WriteOptions::default(),
        cluster: String::new(),
        wording: writer::commit_message::MessageTemplates::default(),
        encryption: None,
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
        object: Arc::new(sanitize(&live).unwrap()),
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
