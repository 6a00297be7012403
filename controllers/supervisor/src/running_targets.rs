//! Read-only access to each target for previews. Nothing here can send a message to an actor.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use manifests::Encryption;
use model::{Scope, TargetKey};
use source::{Connection, TypeCatalogView};
use status_store::{Reader, SourceView};
use tokio::sync::watch;
use writer::TargetConfig;
use writer::coverage::Coverage;
use writer::cycle::{Catalogs, Inspection};

/// The targets whose branch writer and source both run. Cloning is cheap, and clones share their content.
#[derive(Clone, Default)]
pub struct RunningTargets {
    running: Arc<ArcSwap<BTreeMap<TargetKey, Arc<RunningTarget>>>>,
    existing: watch::Sender<BTreeSet<TargetKey>>,
    edit_scopes: watch::Sender<BTreeSet<Scope>>,
}

/// One running target of any kind, between its source and its branch.
pub struct RunningTarget {
    pub config: TargetConfig,
    /// What its source's grants let it mirror.
    pub grant: source::SourceScope,
    /// Tells what the appliers of its objects have to do with the folder.
    pub appliers: Option<source::ApplierLookup>,
    /// Encryption settings for its sensitive objects.
    pub encryption: Option<Arc<Encryption>>,
    /// The state published by its branch's Git job.
    pub branch: Arc<Inspection>,
    /// The state published by its source.
    pub source: Reader<SourceView>,
    /// The types that its cluster serves.
    pub types: Reader<TypeCatalogView>,
    /// The same types and their defaults, as writes are planned with them.
    pub catalogs: Arc<dyn Catalogs>,
    /// The connection to its cluster.
    pub connection: Connection,
    /// The settings for that connection.
    pub settings: Arc<source::Settings>,
    /// Whether its watches are stopped. Its settings and its grant may then be out of date.
    pub is_paused: bool,
    /// The generation of its order and the incarnations of its branch writer and source.
    pub(crate) stamp: [u64; 3],
}

impl RunningTarget {
    /// Returns what its rules select, if it commits the edits of the operator's own cluster.
    pub fn local_edits(&self) -> Option<&Coverage> {
        let coverage = self.config.coordination.as_ref()?.coverage.as_ref();
        coverage.filter(|_| self.connection.is_own_cluster() && !self.config.suspended)
    }
}

impl RunningTargets {
    /// Returns the targets as they are now.
    pub fn now(&self) -> Arc<BTreeMap<TargetKey, Arc<RunningTarget>>> {
        self.running.load_full()
    }

    /// Returns every GitTarget, also those without a mirror.
    pub fn targets(&self) -> Vec<TargetKey> {
        self.existing.borrow().iter().cloned().collect()
    }

    /// Follows the namespaces of the operator's own cluster in which edits are committed.
    pub fn edit_scopes(&self) -> watch::Receiver<BTreeSet<Scope>> {
        self.edit_scopes.subscribe()
    }

    pub(crate) fn add_target(&self, target: &TargetKey) {
        self.existing
            .send_if_modified(|all| all.insert(target.clone()));
    }

    pub(crate) fn remove_target(&self, target: &TargetKey) {
        self.existing.send_if_modified(|all| all.remove(target));
    }

    pub(crate) fn set(&self, mirrors: BTreeMap<TargetKey, Arc<RunningTarget>>) {
        let coverages = mirrors.values().filter_map(|mirror| mirror.local_edits());
        let items = coverages.flat_map(|coverage| &coverage.items);
        let mut scopes = BTreeSet::from_iter(items.map(|item| item.scope.clone()));
        scopes.remove(&Scope::Cluster);

        self.running.store(Arc::new(mirrors));
        if *self.edit_scopes.borrow() != scopes {
            self.edit_scopes.send_replace(scopes);
        }
    }
}
