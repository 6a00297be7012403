//! Runs cases through the branch writer and a Git server.

use std::collections::BTreeMap;
use std::sync::Arc;

use differential::plain_folders::case::FOLDER;
use differential::plain_folders::keyring;
use manifests::plan::{Defaults, Policy};
use manifests::{Encryption, Intent, TypeCatalog};
use model::{
    Author, BranchName, Change, Collection, Delivery, FolderPath, GitBranchKey, GitProviderKey,
    Namespace, ObjectName, Operation, RepositoryUrl, ResourceId, Scope, Selector, Signature,
    Snapshot, TargetKey,
};
use repository::{Credential, Endpoint, HostKeyTrust, Limits, ProxyPolicy, Remote, TlsTrust};
use status_store::DirectoryWriter;
use status_store::metrics::Registrar;
use testkit::GitServer;
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;
use writer::cycle::{Catalogs, GitContext, Keyring};
use writer::metrics::Metrics;
use writer::shell::Dependencies;
use writer::{
    BranchActor, BranchIdentity, BranchMessage, CommitWindow, HostLimiter, SystemClock,
    TargetConfig,
};

use crate::parity::scenario::{Scenario, Tree, read_tree};

/// Files that the operator adds to a new folder and `plan` does not.
const BOOTSTRAP: [&str; 3] = ["README.md", ".gittargetignore", ".sops.yaml"];

/// A Git server, and branch writers that push to it.
pub(crate) struct Writer {
    git: GitServer,
    runtime: Runtime,
    metrics: Metrics,
}

/// The types, defaults and keys of a target.
struct TargetContext {
    catalog: Arc<TypeCatalog>,
    defaults: Defaults,
    encryption: Option<Arc<Encryption>>,
}

impl TargetContext {
    fn of(scenario: &Scenario) -> Self {
        let mut defaults = Defaults::builtin();
        scenario
            .definitions()
            .for_each(|crd| defaults.add_crd(&crd));
        Self {
            catalog: Arc::new(scenario.types().collect()),
            defaults,
            encryption: keyring::encryption(scenario.case.keys).map(Arc::new),
        }
    }
}

struct Targets(BTreeMap<TargetKey, TargetContext>);

impl Catalogs for Targets {
    fn of(&self, target: &TargetKey) -> Arc<TypeCatalog> {
        Arc::clone(&self.0[target].catalog)
    }

    fn defaults(&self, target: &TargetKey) -> Defaults {
        self.0[target].defaults.clone()
    }
}

impl Keyring for Targets {
    fn encryption(&self, target: &TargetKey) -> Option<Arc<Encryption>> {
        self.0[target].encryption.clone()
    }
}

/// Returns the root directory of a case, which is also the name of its target.
fn home(at: usize) -> String {
    format!("case-{at}")
}

fn target(at: usize) -> TargetKey {
    let (namespace, name) = name(&home(at));
    TargetKey::new(namespace, name)
}

fn name(text: &str) -> (Namespace, ObjectName) {
    (
        Namespace::new("team-a").unwrap(),
        ObjectName::new(text).unwrap(),
    )
}

impl Writer {
    pub(crate) fn start() -> Self {
        tls_provider::install();
        let mut registrar = Registrar::new("test");
        let metrics = Metrics::register(&mut registrar, &DirectoryWriter::new().reader()).unwrap();
        Self {
            git: GitServer::start().unwrap(),
            runtime: Runtime::new().unwrap(),
            metrics,
        }
    }

    /// Runs all cases through one branch writer and returns the pushed tree of each.
    pub(crate) fn push(&self, scenarios: &[Scenario], title: &str) -> Vec<Tree> {
        let before: Vec<Tree> = scenarios.iter().map(Scenario::before).collect();
        let repository = self.git.create_repository(title).unwrap();
        let clone = self.git.clone(title).unwrap();
        for (at, tree) in before.iter().enumerate() {
            for (path, text) in tree {
                clone.write(&format!("{}/{path}", home(at)), text).unwrap();
            }
        }
        clone.commit("What people wrote").unwrap();
        clone.push().unwrap();
        let unpublished = self.runtime.block_on(self.write(scenarios, title));
        clone.pull().unwrap();
        let bootstrap_files = BOOTSTRAP.map(|name| format!("{FOLDER}/{name}"));
        let after = before.iter().enumerate().map(|(at, before)| {
            let mut tree = read_tree(&clone.path().join(home(at)));
            tree.retain(|path, _| !bootstrap_files.contains(path) || before.contains_key(path));
            tree
        });
        let after: Vec<Tree> = after.collect();
        // A change may still be pending only while its folder is refused, and such a folder is unchanged.
        let unchanged = (0..scenarios.len()).filter(|at| before[*at] == after[*at]);
        let intents = unchanged.flat_map(|at| &scenarios[at].case.intents);
        let changes = intents.filter(|intent| !matches!(intent, Intent::Sweep { .. }));
        assert!(
            unpublished <= changes.count(),
            "from {}",
            scenarios[0].title
        );
        for dir in [clone.path(), repository.path()] {
            std::fs::remove_dir_all(dir).unwrap();
        }
        after
    }

    async fn write(&self, scenarios: &[Scenario], title: &str) -> usize {
        let data = tempfile::tempdir().unwrap();
        let url = RepositoryUrl::new(&self.git.url(title)).unwrap();
        let (namespace, branch) = name("main");
        let key = GitBranchKey::new(namespace.clone(), branch);
        let identity = BranchIdentity {
            key: key.clone(),
            repository: url.id(),
            branch: BranchName::new("main").unwrap(),
            parent: None,
        };
        let endpoint = Endpoint {
            url,
            credential: Credential::Anonymous,
            trust: TlsTrust::System,
            host_keys: HostKeyTrust::Nobody,
            proxy: ProxyPolicy::Direct,
            limits: Limits::RECOMMENDED,
        };
        let handle = tokio::runtime::Handle::current();
        let remote: Box<dyn Remote> = endpoint.remote(handle, CancellationToken::new()).unwrap();
        let contexts = (0..)
            .map(target)
            .zip(scenarios.iter().map(TargetContext::of));
        let contexts = Arc::new(Targets(contexts.collect()));
        let catalogs: Arc<dyn Catalogs> = Arc::clone(&contexts) as _;
        let store = data.path().join("store");
        let git_context = GitContext::new(identity.clone(), remote, catalogs, contexts, &store);
        let (occurrences, _announced) = tokio::sync::mpsc::channel(1024);
        let provider = GitProviderKey::new(namespace, name("platform").1);
        let (actor, branch, _view) = BranchActor::new(
            identity,
            settings(),
            Signature::default(),
            git_context,
            Dependencies {
                clock: Arc::new(SystemClock::start()),
                occurrences,
                metrics: self.metrics.of(&key, &provider),
                recorder: None,
                journal: None,
                disk_timeout: 30_000,
                sensitivity: model::Sensitivity::default(),
                host_limiter: Arc::new(HostLimiter::new(1, writer::host_limiter::LONGEST)),
                spare: Box::new(|| None),
            },
        );
        let stop = CancellationToken::new();
        let mut actors = tokio::task::JoinSet::new();
        actors.spawn(actor.run(stop.clone()));
        for (at, scenario) in scenarios.iter().enumerate() {
            let configure =
                BranchMessage::ConfigureTarget(Box::new(config(at, &scenario.case.policy)));
            branch.notify(configure).await.unwrap();
            for intent in &scenario.case.intents {
                send_intent(&branch, target(at), scenario, intent).await;
            }
        }
        stop.cancel();
        actors.join_next().await.unwrap().unwrap()
    }
}

async fn send_intent(
    branch: &writer::BranchHandle,
    target: TargetKey,
    scenario: &Scenario,
    intent: &Intent,
) {
    let deliver = |id: &ResourceId, change| Delivery {
        writer: model::Writer::User,
        target: target.clone(),
        collection: Collection {
            type_id: id.type_id.clone(),
            scope: Scope::Cluster,
            selector: Selector::everything(),
        },
        change,
        author: Author::Operator,
        recovered: None,
        objection: None,
        owner: None,
    };
    match intent {
        Intent::Upsert(object) => {
            let change = Change::Upsert {
                object: Arc::clone(object),
                operation: Operation::Update,
            };
            branch.offer(deliver(object.id(), change)).await.unwrap();
        }
        Intent::Remove { id } => {
            let change = Change::Remove {
                id: id.clone(),
                served: Arc::new(scenario.served(&id.type_id).clone()),
                resource_version: "9".to_owned(),
                timing: model::Timing::default(),
            };
            branch.offer(deliver(id, change)).await.unwrap();
        }
        Intent::Sweep {
            collection,
            objects,
            protected,
        } => {
            let snapshot = Snapshot {
                target,
                collection: collection.clone(),
                served: Arc::new(scenario.served(&collection.type_id).clone()),
                objects: objects
                    .iter()
                    .map(|edit| Arc::clone(edit.object()))
                    .collect(),
                protected: protected.clone(),
                resource_version: "9".to_owned(),
                gap: None,
                has_complete_history: false,
            };
            branch.snapshot(snapshot).await.unwrap();
        }
        Intent::Replay(_) => panic!("replays are expanded before a run"),
    }
}

fn config(at: usize, policy: &Policy) -> TargetConfig {
    TargetConfig {
        coordination: None,
        prune_limit: None,
        capture: std::sync::Arc::default(),
        key: target(at),
        folder: FolderPath::new(&format!("{}/{FOLDER}", home(at))).unwrap(),
        window: CommitWindow {
            idle: 60_000,
            longest: 60_000,
        },
        prune: policy.prune,
        serialize_namespace: policy.serialize_namespace,
        source_namespaces: std::collections::BTreeSet::new(),
        placement: policy.placement.clone(),
        kustomize: policy.kustomize,
        cluster: String::new(),
        wording: writer::commit_message::MessageTemplates::default(),
        encryption: None,
        email_domain: None,
        suspended: false,
    }
}

fn settings() -> writer::Settings {
    writer::Settings {
        buffer_limit: 64 << 20,
        item_charge: 1024,
        push_cooldown: 0,
        retry_first: 500,
        retry_longest: 2_000,
        refresh_interval: None,
        cycle_budget: 60_000,
        jitter_seed: 1,
        own_namespace: None,
    }
}
