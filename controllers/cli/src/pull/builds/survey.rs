//! Gathers what the cluster shows of each candidate: the appliers that name it, and its objects.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use applier_api::Deployment;
use manifests::kustomize::Graph;
use model::{
    FileTree, Files, FolderPath, LiveObject, Namespace, ObjectName, ResourceId, Scope, ServedType,
};
use serde_json::Value;

use super::candidates::{Candidate, api_version, is_in, subfolders};
use super::choice::Fit;
use super::stable;
use crate::cluster::Cluster;
use crate::pull::lists::Listed;
use crate::pull::{Run, history, unwanted};

/// An applier that reads a candidate, and whether it does so without a kustomization in between.
pub(super) type Naming<'a> = (&'a Deployment, bool);

/// What is known of one candidate.
#[derive(Default)]
pub(super) struct Sighting<'a> {
    pub(super) appliers: Vec<Naming<'a>>,
    /// Where its documents without a namespace are applied.
    pub(super) namespaces: BTreeSet<Namespace>,
    pub(super) objects: BTreeSet<ResourceId>,
    pub(super) existing: BTreeMap<ResourceId, (Fit, Rc<Listed>)>,
    /// How many of its objects were looked for and not found.
    pub(super) missing: usize,
    /// Why it is not known whether any of its objects exists.
    pub(super) problem: Option<String>,
}

/// Returns the appliers whose paths lead to each directory in `top`.
pub(super) fn namings<'a>(
    run: &'a Run<'_>,
    graph: &Graph,
    top: &FolderPath,
) -> BTreeMap<FolderPath, Vec<Naming<'a>>> {
    let mut named = BTreeMap::<_, Vec<_>>::new();
    for deployment in &run.deployments {
        let mut open = Vec::from_iter(deployment.path.folder());
        while let Some(at) = open.pop() {
            if graph.get(&at).is_none() && deployment.path.is_recursive {
                open.extend(subfolders(run.tree.files, &at));
            }
            let mut included = BTreeSet::new();
            for folder in graph.reached_from(&at) {
                if is_in(folder, top) && !included.contains(folder) {
                    included.extend(graph.reached_from(folder));
                    named
                        .entry(folder.clone())
                        .or_default()
                        .push((deployment, *folder == at));
                }
            }
        }
    }
    named
}

/// Returns the manifest that kubectl or Argo CD last applied, or null.
fn last_applied(live: &LiveObject) -> Value {
    let text = live.value["metadata"]["annotations"][model::LAST_APPLIED_ANNOTATIONS[0]].as_str();
    text.and_then(|it| serde_json::from_str(it).ok())
        .unwrap_or_default()
}

/// A document of a kind that can be compared.
pub(in crate::pull) struct Document<'a> {
    pub(in crate::pull) served: &'a ServedType,
    value: Value,
}

impl<'a> Document<'a> {
    pub(in crate::pull) fn of(value: Value, kinds: &Kinds<'a>) -> Option<Self> {
        let (group, version) = api_version(&value);
        let versions = kinds.get(&(group.to_owned(), value["kind"].as_str()?.to_owned()))?;
        let served = versions.iter().min_by_key(|it| *it.version != *version)?;
        Some(Self { served, value })
    }

    fn namespace(&self) -> Option<&str> {
        self.value["metadata"]["namespace"]
            .as_str()
            .filter(|it| !it.is_empty())
    }

    pub(in crate::pull) fn id(&self, default: &Namespace) -> Option<ResourceId> {
        let namespace = self
            .served
            .namespaced
            .then(|| Namespace::new(self.namespace().unwrap_or(default.as_str())));
        Some(ResourceId {
            type_id: self.served.type_id.clone(),
            namespace: namespace.transpose().ok()?,
            name: ObjectName::new(self.value["metadata"]["name"].as_str()?).ok()?,
        })
    }

    /// Returns `None` for an object that no manifest made.
    fn fit(&self, listed: &Listed) -> Option<Fit> {
        let live = listed.object();
        let applied = last_applied(&live);
        let is_foreign = applied.is_null()
            && (unwanted::is_helms(&live)
                || unwanted::is_installed(&live)
                || model::sanitize::left_out_by_wildcard(&live).is_some());
        (!is_foreign).then(|| Fit::of(&self.value, &applied, &live.value.into()))
    }
}

/// The versions of each group and kind.
pub(in crate::pull) type Kinds<'a> = BTreeMap<(String, String), Vec<&'a ServedType>>;

pub(in crate::pull) fn kinds(cluster: &Cluster) -> Kinds<'_> {
    let mut kinds = Kinds::new();
    for (type_id, versions) in cluster.discovery.catalog.types() {
        for it in versions.iter().filter(|it| it.followability.is_watched()) {
            kinds
                .entry((type_id.group.to_string(), it.served.kind.clone()))
                .or_default()
                .push(&it.served);
        }
    }
    kinds
}

impl<'a> Sighting<'a> {
    pub(super) fn of(
        run: &Run<'_>,
        candidate: &Candidate,
        mut appliers: Vec<Naming<'a>>,
        is_base: bool,
    ) -> Self {
        appliers.retain(|(it, is_direct)| {
            let mut files = Files::default();
            candidate.copy(run.tree.files, &mut files);
            !is_direct
                || it
                    .path
                    .reads(
                        FileTree {
                            files: &files,
                            ..run.tree
                        },
                        &candidate.folder,
                    )
                    .unwrap_or(true)
        });
        let values = match candidate.render(run.tree) {
            Ok(values) => values,
            Err(problem) => {
                appliers.retain(|(it, _)| {
                    run.is_ours(it) || (it.is_local && it.path.folder() != Some(FolderPath::root()))
                });
                return Self {
                    appliers,
                    problem: Some(problem),
                    ..Self::default()
                };
            }
        };
        let documents: Vec<_> = values
            .into_iter()
            .filter_map(|it| Document::of(it, &run.kinds))
            .collect();
        let bare: Vec<_> = documents
            .iter()
            .filter(|it| it.served.namespaced && it.namespace().is_none())
            .collect();
        let written: BTreeSet<_> = documents
            .iter()
            .filter_map(|it| Namespace::new(it.namespace()?).ok())
            .collect();
        let given = run.flags.cluster.namespace.as_ref();
        let guess = given
            .or(written.first().filter(|_| written.len() == 1))
            .unwrap_or(&run.cluster.default_namespace);

        // A fork or an SSH alias has another URL, so the mark on an object is enough.
        let mut namespaces = BTreeSet::new();
        appliers.retain(|(it, is_direct)| {
            let namespace = it.namespace.as_ref().unwrap_or(guess);
            let has_mark = || {
                Self::in_namespace(run, &documents, namespace, &[(*it, true)])
                    .existing
                    .values()
                    .any(|it| it.0 == Fit::Marked)
            };
            let is_wanted = bare.is_empty() || given.is_none_or(|given| given == namespace);
            let counts = is_wanted && ((*is_direct && run.is_ours(it)) || has_mark());
            namespaces.extend(counts.then(|| namespace.clone()));
            counts
        });
        let mut found = Self::in_namespace(
            run,
            &documents,
            namespaces.first().unwrap_or(guess),
            &appliers,
        );
        if bare.is_empty() {
            return found;
        }
        let is_there = bare.iter().any(|it| {
            it.id(guess)
                .is_some_and(|id| found.existing.contains_key(&stable(&id)))
        });
        if namespaces.is_empty() && given.is_none() && !is_there && !is_base {
            namespaces = applied_in(run, &bare);
            if let Some(first) = namespaces.first() {
                found = Self::in_namespace(run, &documents, first, &appliers);
            }
        }
        if namespaces.is_empty() {
            namespaces.insert(guess.clone());
        }
        Self {
            namespaces,
            ..found
        }
    }

    /// Returns those of these objects that were applied as a recent commit has them. Without this, a pulled edit or an
    /// unapplied commit would make another environment look like the deployed one.
    pub(super) fn applied_earlier(
        &self,
        run: &Run<'_>,
        candidate: &Candidate,
        objects: Vec<ResourceId>,
    ) -> Vec<ResourceId> {
        let directories: BTreeSet<_> = candidate.inputs.iter().map(|it| it.parent()).collect();
        let live = objects
            .into_iter()
            .map(|id| (self.existing[&id].1.object(), id));
        let live =
            live.map(|(it, id)| (id, it.value["metadata"]["name"].clone(), last_applied(&it)));
        let (mut open, mut found) = (Vec::from_iter(live), Vec::new());
        history::visit_recent(
            run.checkout,
            &Vec::from_iter(directories.iter().map(FolderPath::as_str)),
            |tree| {
                for document in candidate.render(tree).unwrap_or_default() {
                    let fitting = open.extract_if(.., |(id, name, applied)| {
                        let is_hashed = *name != id.name.as_str();
                        document["metadata"]["name"] == *name
                            && (is_hashed
                                || Fit::of(&document, applied, &Value::Null) == Fit::Applied)
                    });
                    found.extend(fitting.map(|it| it.0));
                }
            },
        );
        found
    }

    fn in_namespace(
        run: &Run<'_>,
        documents: &[Document<'_>],
        default: &Namespace,
        appliers: &[Naming<'a>],
    ) -> Self {
        let mut wanted: Vec<_> = documents
            .iter()
            .filter_map(|it| Some((it.id(default)?, it)))
            .collect();
        let objects = wanted.iter().map(|it| stable(&it.0)).collect();
        let mut found = Self {
            objects,
            appliers: appliers.to_vec(),
            ..Self::default()
        };
        let only = &run.flags.cluster.namespace;
        wanted.retain(|(id, _)| only.is_none() || id.namespace == *only);
        let lists = run.lists.get(wanted.iter().map(|(id, it)| {
            (
                it.served,
                id.namespace
                    .clone()
                    .map_or(Scope::Cluster, Scope::Namespace),
            )
        }));
        for ((id, document), list) in wanted.into_iter().zip(lists) {
            let key = stable(&id);
            let find = |list: Rc<BTreeMap<ResourceId, Rc<Listed>>>| {
                let mut similar = list.range(&key..).take_while(|it| {
                    key != id && it.0.name.as_str().starts_with(key.name.as_str())
                });
                let (live, listed) = list
                    .get_key_value(&id)
                    .or_else(|| similar.find(|it| stable(it.0) == key))?;
                // A generator's hash records what was applied.
                Some((
                    Rc::clone(listed),
                    (key != id).then_some(if *live == id {
                        Fit::Applied
                    } else {
                        Fit::Different
                    }),
                ))
            };
            match list.map(find) {
                Ok(Some((listed, by_hash))) => {
                    let is_marked = appliers
                        .iter()
                        .any(|(it, _)| listed.applier() == Some(&it.owner));
                    let fit = is_marked
                        .then_some(Fit::Marked)
                        .or(by_hash)
                        .or_else(|| document.fit(&listed));
                    found.existing.extend(fit.map(|fit| (key, (fit, listed))));
                }
                Ok(None) => found.missing += 1,
                Err(problem) => found.problem = Some(problem),
            }
        }
        found.problem.take_if(|_| !found.existing.is_empty());
        found
    }
}

/// Returns the namespaces into which kubectl has applied one of these documents. A name alone proves too little.
fn applied_in(run: &Run<'_>, bare: &[&Document<'_>]) -> BTreeSet<Namespace> {
    let bare = bare
        .iter()
        .filter(|it| !run.policy.catalog.is_sensitive(&it.served.type_id));
    let lists = run
        .lists
        .get(bare.clone().map(|it| (it.served, Scope::AllNamespaces)));
    let mut namespaces = BTreeSet::new();
    for (document, list) in bare.zip(lists) {
        let name = document.value["metadata"]["name"].as_str();
        for (id, listed) in list.iter().flat_map(|it| it.iter()) {
            if name == Some(id.name.as_str()) && document.fit(listed) >= Some(Fit::Pulled) {
                namespaces.extend(id.namespace.clone());
            }
        }
    }
    namespaces
}
