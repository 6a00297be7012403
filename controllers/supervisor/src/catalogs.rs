//! Gives branch writers the kinds that each target's cluster serves.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use manifests::TypeCatalog;
use manifests::plan::Defaults;
use model::access::{Access, LookupError};
use model::applier::SubstitutedSecrets;
use model::{DesiredObject, TargetKey};
use source::{Connection, TypeCatalogView};
use status_store::Reader;
use writer::cycle::Catalogs;

/// How long the writes of a target that has left can be checked for secrets, at least.
const LINGER: Duration = Duration::from_secs(600);

/// Finds the catalog of a target through the source that it is mirrored from.
#[derive(Clone, Default)]
pub(crate) struct CatalogsByTarget {
    clusters: Arc<ArcSwap<BTreeMap<TargetKey, Cluster>>>,
    /// Cache of the catalogs derived from each view. A value that is replaced concurrently is derived again.
    read: Arc<ArcSwap<BTreeMap<TargetKey, Known>>>,
    /// The targets that have left, and when.
    left: Arc<ArcSwap<BTreeMap<TargetKey, (Instant, source::ReadSecrets)>>>,
    pub(crate) helm: Option<Arc<helm_service::Service>>,
}

/// The cluster that a target is mirrored from.
pub(crate) struct Cluster {
    pub(crate) catalog: Reader<TypeCatalogView>,
    pub(crate) connection: Connection,
    pub(crate) settings: Arc<source::Settings>,
    pub(crate) is_owned: bool,
    pub(crate) appliers: Option<source::ApplierLookup>,
    /// Set if the target edits Helm values.
    pub(crate) charts: Option<ChartAccess>,
}

/// What a target may read for its releases.
#[derive(Clone, Default)]
pub(crate) struct ChartAccess {
    pub(crate) grant: source::SourceScope,
    pub(crate) hub_namespaces: Option<helm_service::NamespaceUnion>,
    pub(crate) login: Option<crate::ChartLogin>,
    pub(crate) repository: Option<model::RepositoryId>,
    pub(crate) git: Option<repository::Endpoint>,
}

/// The catalog derived from one view.
#[derive(Clone)]
struct Known {
    view: Arc<TypeCatalogView>,
    types: Arc<TypeCatalog>,
    defaults: Defaults,
}

impl Known {
    /// Derives the catalog from a view. Types change more often than schemas, which are most of the work.
    fn of(view: Arc<TypeCatalogView>, before: Option<&Self>) -> Self {
        let defaults = match before {
            Some(before) if before.view.schemas == view.schemas => before.defaults.clone(),
            Some(_) | None => {
                let mut defaults = Defaults::builtin();
                for kind in &view.schemas {
                    defaults.add_schema(&kind.type_id, &kind.version, &kind.schema);
                }
                defaults
            }
        };
        Self {
            types: Arc::new(view.types.iter().collect()),
            defaults,
            view,
        }
    }
}

impl CatalogsByTarget {
    pub(crate) fn set(&self, clusters: BTreeMap<TargetKey, Cluster>) {
        let mut read = BTreeMap::clone(&self.read.load());
        read.retain(|target, _| clusters.contains_key(target));
        let mut left = BTreeMap::clone(&self.left.load());
        left.retain(|_, (at, _)| at.elapsed() < LINGER);
        for (target, before) in &**self.clusters.load() {
            if let Some(appliers) = before
                .appliers
                .as_ref()
                .filter(|_| !clusters.contains_key(target))
            {
                left.insert(target.clone(), (Instant::now(), appliers.0.secrets()));
            }
        }
        self.left.store(Arc::new(left));
        self.clusters.store(Arc::new(clusters));
        self.read.store(Arc::new(read));
    }

    fn known(&self, target: &TargetKey) -> Option<Known> {
        let view = self.clusters.load().get(target)?.catalog.now();
        let read = self.read.load();
        let known = read.get(target);
        if let Some(known) = known.filter(|known| Arc::ptr_eq(&known.view, &view)) {
            return Some(known.clone());
        }
        // The targets of one cluster share a catalog.
        let reused = read.values().find(|other| Arc::ptr_eq(&other.view, &view));
        let known = reused.cloned().unwrap_or_else(|| Known::of(view, known));
        let mut read = BTreeMap::clone(&read);
        read.insert(target.clone(), known.clone());
        self.read.store(Arc::new(read));
        Some(known)
    }
}

/// After a restart, the journal is read before the cluster is connected.
fn not_connected() -> LookupError {
    LookupError::Transient("the target's source cluster is not connected".to_owned())
}

impl Catalogs for CatalogsByTarget {
    fn of(&self, target: &TargetKey) -> Arc<TypeCatalog> {
        self.known(target)
            .map_or_else(Arc::default, |known| known.types)
    }

    fn defaults(&self, target: &TargetKey) -> Defaults {
        self.known(target)
            .map_or_else(Defaults::builtin, |known| known.defaults)
    }

    fn helm(&self, target: &TargetKey) -> Option<Box<dyn helm::Program>> {
        let (service, clusters) = (self.helm.clone()?, self.clusters.load());
        // Without a cluster, as after a restart, the edits in the journal wait.
        let known = clusters.get(target);
        let access = known.and_then(|it| it.charts.clone()).unwrap_or_default();
        let catalog = known.map(|it| it.catalog.clone());
        let cluster = helm_service::Cluster {
            api: helm_service::Api(known.map(|it| it.connection.client())),
            is_own: known.is_some_and(|it| it.connection.is_own_cluster()),
            types: Box::new(move || {
                catalog
                    .as_ref()
                    .map(|it| it.now().types.clone())
                    .unwrap_or_default()
            }),
            grant: access.grant,
            hub: access.hub_namespaces.map(|namespaces| helm_service::Hub {
                api: helm_service::Api(known.and_then(|it| it.appliers.as_ref()?.0.client())),
                namespaces,
            }),
            repository: access.repository,
            git: access.git,
        };
        Some(service.program(target.clone(), cluster, access.login))
    }

    fn read_as(
        &self,
        target: &TargetKey,
        object: &DesiredObject,
        version: &str,
    ) -> Result<Option<DesiredObject>, String> {
        let clusters = self.clusters.load_full();
        let cluster = clusters
            .get(target)
            .ok_or("the target's source cluster is no longer connected")?;
        // Git jobs run on threads of the runtime that may block.
        let read = cluster
            .connection
            .read_as(object, version, &cluster.settings);
        tokio::runtime::Handle::current().block_on(read)
    }

    fn substituted_secrets(
        &self,
        target: &TargetKey,
        owner: &model::ApplierOwner,
        since: model::Millis,
    ) -> Result<SubstitutedSecrets, String> {
        if !matches!(
            owner,
            model::ApplierOwner::Flux { .. } | model::ApplierOwner::HelmRelease { .. }
        ) {
            return Ok(SubstitutedSecrets::default());
        }
        let clusters = self.clusters.load_full();
        let appliers = clusters.get(target).and_then(|it| it.appliers.as_ref());
        let read = appliers
            .map(|it| it.0.secrets())
            .or_else(|| Some(Arc::clone(&self.left.load().get(target)?.1)))
            .ok_or("the target's source cluster is no longer connected")?;
        tokio::runtime::Handle::current().block_on(read(owner.clone(), since))
    }

    fn secret(
        &self,
        target: &TargetKey,
        namespace: &model::Namespace,
        name: &str,
    ) -> Result<BTreeMap<String, model::Secret<String>>, String> {
        let clusters = self.clusters.load_full();
        let cluster = clusters
            .get(target)
            .ok_or("the target's source cluster is no longer connected")?;
        let read = cluster
            .connection
            .secret(namespace, name, &cluster.settings);
        tokio::runtime::Handle::current().block_on(read)
    }

    fn object(
        &self,
        target: &TargetKey,
        served: &model::ServedType,
        id: &model::ResourceId,
    ) -> Result<Option<model::LiveObject>, LookupError> {
        let clusters = self.clusters.load_full();
        let cluster = clusters.get(target).ok_or_else(not_connected)?;
        let read = cluster.connection.object(served, id, &cluster.settings);
        tokio::runtime::Handle::current().block_on(read)
    }

    fn allows(
        &self,
        target: &TargetKey,
        user: &model::Identity,
        access: &Access,
    ) -> Result<bool, LookupError> {
        let clusters = self.clusters.load_full();
        let cluster = clusters.get(target).ok_or_else(not_connected)?;
        tokio::runtime::Handle::current().block_on(cluster.connection.allows(Some(user), access))
    }

    fn is_terminating(&self, target: &TargetKey, namespace: &model::Namespace) -> bool {
        let clusters = self.clusters.load_full();
        clusters.get(target).is_none_or(|cluster| {
            let read = cluster.connection.is_terminating(namespace);
            tokio::runtime::Handle::current()
                .block_on(read)
                .unwrap_or(true)
        })
    }

    fn list(
        &self,
        target: &TargetKey,
        served: &model::ServedType,
        namespace: Option<&model::Namespace>,
        name: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        let clusters = self.clusters.load_full();
        let cluster = clusters
            .get(target)
            .ok_or("the target's source cluster is no longer connected")?;
        let list = cluster
            .connection
            .look_up(served, namespace, name, &cluster.settings);
        let objects = tokio::runtime::Handle::current().block_on(list)?;
        let mark = |object: DesiredObject| match &cluster.appliers {
            Some(appliers) if cluster.is_owned => appliers.mark_other(object),
            _ => object,
        };
        Ok(objects.into_iter().map(mark).collect())
    }
}
