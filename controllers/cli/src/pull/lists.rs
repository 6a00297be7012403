//! Remembers the cluster's answers, so that a run asks each question once, however many builds it has.

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use anyhow::Result;
use applier_api::{Described, describe_marked};
use futures::{StreamExt as _, stream};
use manifests::plan::Defaults;
use model::sanitize::{identity, sanitize};
use model::{
    ApplierOwner, Collection, DesiredObject, LiveObject, Namespace, ResourceId, Scope, Selector,
    ServedType, TypeId,
};

use crate::cluster::Cluster;
use crate::progress::Progress;

const MAX_CONCURRENT_LISTS: usize = 8;

/// The objects of a collection, or why it cannot be listed.
pub(crate) type List = Result<Rc<BTreeMap<ResourceId, Rc<Listed>>>, String>;
type Lookup = (TypeId, Option<Namespace>, Option<String>);

/// A live object, kept as JSON text to save memory.
pub(crate) struct Listed {
    served: Arc<ServedType>,
    json: Box<[u8]>,
    applier: OnceCell<Option<ApplierOwner>>,
}

impl Listed {
    pub(crate) fn object(&self) -> LiveObject {
        LiveObject {
            served: Arc::clone(&self.served),
            value: serde_json::from_slice(&self.json).unwrap_or_default(),
        }
    }

    pub(crate) fn applier(&self) -> Option<&ApplierOwner> {
        self.applier
            .get_or_init(|| sanitize(&self.object()).ok()?.applier().cloned())
            .as_ref()
    }
}

pub(crate) struct Lists<'a> {
    cluster: &'a Cluster,
    progress: &'a Progress,
    lists: RefCell<BTreeMap<(TypeId, String, Scope), List>>,
    lookups: RefCell<BTreeMap<Lookup, Result<Vec<DesiredObject>, String>>>,
    appliers: RefCell<BTreeMap<ApplierOwner, Vec<Rc<Described>>>>,
    /// With the groups whose schemas were read.
    defaults: RefCell<(Defaults, BTreeSet<String>)>,
}

impl<'a> Lists<'a> {
    pub(crate) fn new(cluster: &'a Cluster, progress: &'a Progress) -> Self {
        Self {
            cluster,
            progress,
            lists: RefCell::default(),
            lookups: RefCell::default(),
            appliers: RefCell::default(),
            defaults: RefCell::new((Defaults::builtin(), BTreeSet::new())),
        }
    }

    /// Returns one list for each request. None has a selector, because only the unselected objects may show whose
    /// secrets a selected one can repeat.
    pub(crate) fn get<'s>(
        &self,
        wanted: impl IntoIterator<Item = (&'s ServedType, Scope)>,
    ) -> Vec<List> {
        let wanted = wanted.into_iter().map(|(served, scope)| {
            (
                (served.type_id.clone(), served.version.to_string(), scope),
                served,
            )
        });
        let (wanted, mut lists) = (Vec::from_iter(wanted), self.lists.borrow_mut());
        let missing: BTreeMap<_, _> = wanted
            .iter()
            .filter(|(key, _)| !lists.contains_key(key))
            .cloned()
            .collect();
        let requests = stream::iter(missing).map(|(key, served)| async move {
            let (_, _, scope) = &key;
            let list = self.list(served, scope.clone()).await;
            (key, list)
        });
        lists.extend(
            self.cluster
                .block_on(requests.buffered(MAX_CONCURRENT_LISTS).collect::<Vec<_>>()),
        );
        wanted.iter().map(|(key, _)| lists[key].clone()).collect()
    }

    async fn list(&self, served: &ServedType, scope: Scope) -> List {
        let collection = Collection {
            type_id: served.type_id.clone(),
            scope,
            selector: Selector::everything(),
        };
        self.progress.set(format!("listing {collection}"));
        let mut objects = BTreeMap::new();
        let take = |object: LiveObject| {
            if let Ok(id) = identity(&object) {
                let json = serde_json::to_vec(&object.value).map_err(|error| error.to_string())?;
                objects.insert(
                    id,
                    Rc::new(Listed {
                        served: object.served,
                        json: json.into(),
                        applier: OnceCell::new(),
                    }),
                );
            }
            Ok(())
        };
        let Cluster {
            connection,
            settings,
            ..
        } = self.cluster;
        connection
            .list(&collection, &Arc::new(served.clone()), None, settings, take)
            .await?;
        Ok(Rc::new(objects))
    }

    /// Answers a question of the planner.
    pub(crate) fn look_up(
        &self,
        served: &ServedType,
        namespace: Option<&Namespace>,
        name: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        let (cluster, key) = (
            self.cluster,
            (
                served.type_id.clone(),
                namespace.cloned(),
                name.map(str::to_owned),
            ),
        );
        let ask = || {
            cluster.block_on(
                cluster
                    .connection
                    .look_up(served, namespace, name, &cluster.settings),
            )
        };
        self.lookups
            .borrow_mut()
            .entry(key)
            .or_insert_with(ask)
            .clone()
    }

    /// Returns the builds of an applier; none if it cannot be read.
    pub(super) fn describe(&self, owner: &ApplierOwner) -> Result<Vec<Rc<Described>>> {
        let mut appliers = self.appliers.borrow_mut();
        if !appliers.contains_key(owner) {
            let builds = self
                .cluster
                .block_on(describe_marked(&self.cluster.applier_client, owner));
            appliers.insert(
                owner.clone(),
                builds
                    .map_err(anyhow::Error::msg)?
                    .into_iter()
                    .map(|mut described| {
                        self.cluster.locate(&mut described.deployment);
                        Rc::new(described)
                    })
                    .collect(),
            );
        }
        Ok(appliers[owner].clone())
    }

    /// Returns the server's defaults, including those of these API groups.
    pub(super) fn defaults(&self, mut groups: Vec<&str>) -> Defaults {
        let (cluster, (defaults, known)) = (self.cluster, &mut *self.defaults.borrow_mut());
        groups.retain(|group| known.insert((*group).to_owned()));
        if !groups.is_empty() {
            for kind in cluster.block_on(cluster.connection.schemas(
                &cluster.discovery,
                &groups,
                &cluster.settings,
            )) {
                defaults.add_schema(&kind.type_id, &kind.version, &kind.schema);
            }
        }
        defaults.clone()
    }
}
