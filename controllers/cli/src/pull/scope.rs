//! Chooses the types and namespaces to read.

use std::collections::BTreeSet;
use std::sync::Arc;

use manifests::folder::Joining;
use manifests::{Folder, Policy};
use model::{Collection, FileTree, Namespace, RepoPath, ResourceId, Scope, Selector, ServedType};
use source::catalog::exclusion::is_excluded_from_wildcard;

use super::Run;
use super::builds::{Build, documents, stable};
use super::live::Live;
use super::output::listed;
use crate::Problem;
use crate::arguments::ComparisonFlags;
use crate::cluster::Cluster;
use crate::disk::unread;
use crate::objects::Types;
use crate::report::UnlistedReport;

const NO_RELEASE: &str = "the folder has no documents, and no Application of your remotes reads it; name its release with --helm-chart and --helm-values";

/// The collections to list.
#[derive(Default)]
pub(super) struct Selection {
    pub(super) collections: Vec<(Collection, Arc<ServedType>)>,
    /// The usual kinds of an application that the folder lacks. `--new` names their objects, and does not add them.
    pub(super) further: Vec<(Scope, ServedType)>,
    /// The value of `-n`.
    pub(super) namespace: Option<Namespace>,
    /// Whether objects without a document get one.
    pub(super) adds_new: bool,
    /// Whether that includes every namespace and the cluster-scoped objects.
    pub(super) reads_cluster: bool,
    /// Whether the folder has kinds that are not served, or never mirrored.
    pub(super) skips_kinds: bool,
    /// The wanted groups whose types are unknown.
    pub(super) undiscovered: Vec<UnlistedReport>,
}

/// A namespace that was chosen without `-n`, and the objects that this put into it.
pub(super) struct Guess {
    namespace: Namespace,
    objects: BTreeSet<ResourceId>,
}

/// Gives documents without a namespace one, as kubectl does.
pub(super) fn assume_namespace(
    folder: &mut Folder,
    tree: FileTree<'_>,
    policy: &mut Policy,
    given: Option<&Namespace>,
    cluster: &Cluster,
) -> Result<Option<Guess>, Problem> {
    let is_bare = policy.serialize_namespace == Some(false);
    if !is_bare && !folder.lacks_namespace() {
        return Ok(None);
    }
    let named = namespaces(folder);
    let only = named.first().filter(|_| named.len() == 1);
    let namespace = given.or(only).unwrap_or(&cluster.default_namespace).clone();
    if is_bare || (named.is_empty() && policy.serialize_namespace.is_none()) {
        policy.serialize_namespace = Some(false);
        policy.source_namespaces.insert(Some(namespace.clone()));
    } else {
        policy.default_namespace = Some(namespace.clone());
    }
    let joining = Joining {
        catalog: Arc::clone(&policy.catalog),
        namespace: Some(namespace.clone()),
    };
    let before = objects(folder);
    folder.update(tree, &joining).map_err(unread)?;
    let objects = &objects(folder) - &before;
    Ok(given.is_none().then_some(Guess { namespace, objects }))
}

impl Guess {
    pub(super) fn note(&self) -> String {
        let namespace = &self.namespace;
        format!("documents without a namespace are compared with {namespace}; -n chooses another")
    }

    pub(super) fn concerns(&self, build: &Build) -> bool {
        self.objects.iter().any(|id| build.compares(id))
    }

    /// Fails where a wrong guess would pass for "no differences", or remove documents. An overlay or an applier may put
    /// them into any namespace.
    pub(super) fn check(&self, live: &Live, flags: &ComparisonFlags) -> Result<(), Problem> {
        let problem = if flags.prune {
            "--prune needs -n, because the folder has documents without a namespace"
        } else if live.unlisted.is_empty() && live.documented.is_disjoint(&self.objects) {
            "that namespace has none of their objects; pass -n"
        } else {
            return Ok(());
        };
        Err(Problem::Input(vec![self.note(), problem.to_owned()]))
    }
}

pub(super) fn objects(folder: &Folder) -> BTreeSet<ResourceId> {
    let accepted = folder.accept();
    accepted
        .map(|accepted| accepted.objects().cloned().collect())
        .unwrap_or_default()
}

/// Returns the objects that a file holds or patches. Any other input of a build stands for all of them.
pub(super) fn objects_of_file(
    folder: &Folder,
    tree: FileTree<'_>,
    file: &RepoPath,
    types: &Types,
) -> Result<Option<BTreeSet<ResourceId>>, Problem> {
    let named = documents(tree, file)?;
    let held = folder
        .documents()
        .filter(|document| document.path == *file)
        .map(|document| document.id());
    let held: Vec<_> = held.collect();
    if !held.is_empty() {
        return Ok(Some(held.into_iter().flatten().map(stable).collect()));
    }

    if folder.layout() == model::Layout::Plain {
        return Err(format!(
            "{file} has no Kubernetes object, or is ignored; pass a manifest or a folder"
        )
        .into());
    }

    let is_named = |id: &kustomize::Id| {
        named
            .iter()
            .any(|document| document["kind"] == id.kind && document["metadata"]["name"] == id.name)
    };
    let rendered = folder.renders().flat_map(|(_, render)| &render.objects);
    let patched =
        rendered.filter(|object| object.previous.iter().chain([&object.id]).any(is_named));
    let patched: BTreeSet<_> = patched
        .map(|object| (Some(object.id.kind.as_str()), object.id.name.as_str()))
        .collect();
    let is_patched =
        |id: &&ResourceId| patched.contains(&(types.kind(&id.type_id), id.name.as_str()));
    Ok((!patched.is_empty()).then(|| {
        objects(folder)
            .iter()
            .filter(is_patched)
            .map(stable)
            .collect()
    }))
}

fn is_usual(type_id: &model::TypeId) -> bool {
    let others = [
        "horizontalpodautoscalers",
        "poddisruptionbudgets",
        "networkpolicies",
        "persistentvolumeclaims",
        "serviceaccounts",
    ];
    others.contains(&&*type_id.resource)
        || crate::init::default_types().any(|usual| usual == *type_id)
}

/// Whether an object is a HelmRelease or an Application.
pub(super) fn installs_charts(id: &ResourceId) -> bool {
    matches!(&*id.type_id.resource, "helmreleases" | "applications")
}

fn namespaces(folder: &Folder) -> BTreeSet<Namespace> {
    objects(folder)
        .into_iter()
        .filter_map(|id| id.namespace)
        .collect()
}

/// Each has a group, a kind and a version.
type Kinds<'a> = BTreeSet<(&'a str, &'a str, &'a str)>;

/// Returns the kinds of all documents and rendered objects.
fn kinds(folder: &Folder) -> Kinds<'_> {
    let written = folder.documents().map(|document| {
        let api_version = &*document.api_version;
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        (group, document.kind(), version)
    });
    let rendered = folder.renders().flat_map(|(_, render)| &render.objects);
    let rendered =
        rendered.map(|object| (&*object.id.group, &*object.id.kind, &*object.id.version));
    written.chain(rendered).collect()
}

impl Selection {
    /// Selects nothing for a refused folder.
    pub(super) fn of(
        folder: &Folder,
        build: &Build,
        run: &Run<'_>,
        has_releases: bool,
        notes: &mut Vec<String>,
    ) -> Result<Self, Problem> {
        let Run {
            policy,
            flags,
            cluster,
            ..
        } = run;
        let Ok(accepted) = folder.accept() else {
            return Ok(Self::default());
        };

        let (kinds, only) = (kinds(folder), flags.cluster.namespace.as_ref());
        let held: BTreeSet<_> = accepted
            .objects()
            .chain(&build.read_only)
            .filter(|id| {
                build.compares(id)
                    || (has_releases && !run.objects.is_empty() && installs_charts(id))
            })
            .map(|id| (&id.type_id, id.namespace.as_ref()))
            .collect();

        let is_export = kinds.is_empty() && build.only.is_none() && !has_releases;
        if is_export {
            check_export(run)?;
        }

        let reads_all_types = is_export
            || (flags.new && !kinds.is_empty() && (only.is_some() || flags.all_namespaces));
        let reads_cluster = reads_all_types && flags.all_namespaces;
        let namespaces = match only {
            Some(only) => BTreeSet::from([only.clone()]),
            None if is_export && !reads_cluster => {
                BTreeSet::from([cluster.default_namespace.clone()])
            }
            None => namespaces(folder)
                .into_iter()
                .chain(build.read_only.iter().filter_map(|id| id.namespace.clone()))
                .collect(),
        };
        let selector = flags
            .cluster
            .selector
            .clone()
            .unwrap_or_else(Selector::everything);

        let (mut collections, mut further, mut skips_kinds) = (Vec::new(), Vec::new(), false);
        for (type_id, versions) in cluster.discovery.catalog.types() {
            let is_held = held.iter().any(|(held, _)| *held == type_id);
            let usable = versions
                .iter()
                .filter(|version| version.followability.is_watched());
            // The documents' own version comes first, so that nothing has to be converted.
            let is_unused = |served: &&ServedType| {
                !kinds.contains(&(&*type_id.group, &*served.kind, &*served.version))
            };
            let Some(served) = usable.map(|version| &version.served).min_by_key(is_unused) else {
                notes.extend(
                    is_held.then(|| format!("{type_id} are never mirrored, and are not compared")),
                );
                skips_kinds |= is_held;
                continue;
            };

            let is_everywhere = (flags.new && is_held)
                || (reads_all_types && !is_excluded_from_wildcard(type_id, &[]));
            if flags.new && !is_everywhere && !run.is_narrowed() && is_usual(type_id) {
                further.extend(
                    namespaces
                        .iter()
                        .map(|namespace| (Scope::Namespace(namespace.clone()), served.clone())),
                );
            }
            let scopes = if reads_cluster && is_everywhere {
                vec![if served.namespaced {
                    Scope::AllNamespaces
                } else {
                    Scope::Cluster
                }]
            } else if served.namespaced {
                let wanted = namespaces.iter().filter(|namespace| {
                    is_everywhere || held.contains(&(type_id, Some(*namespace)))
                });
                wanted.cloned().map(Scope::Namespace).collect()
            } else {
                Vec::from_iter((is_held && only.is_none()).then_some(Scope::Cluster))
            };

            for scope in scopes {
                let collection = Collection {
                    type_id: type_id.clone(),
                    scope,
                    selector: selector.clone(),
                };
                collections.push((collection, Arc::new(served.clone())));
            }
        }

        let unknown = unknown_kinds(&kinds, policy, notes);
        let stale = stale_groups(cluster, |group| {
            reads_all_types
                || unknown
                    .iter()
                    .any(|(unknown_group, _, _)| *unknown_group == group)
        });
        if collections.is_empty() && stale.is_empty() && !has_releases {
            let problem = nothing_to_compare(only);
            return Err(Problem::Input(
                [std::mem::take(notes), vec![problem]].concat(),
            ));
        }
        let undiscovered = stale.into_iter().map(undiscovered_group);

        if reads_all_types && !reads_cluster {
            check_namespaces(cluster, &namespaces)?;
        }

        Ok(Self {
            collections,
            further,
            namespace: only.cloned(),
            adds_new: flags.new || is_export,
            reads_cluster,
            skips_kinds: skips_kinds || !unknown.is_empty(),
            undiscovered: undiscovered.collect(),
        })
    }
}

/// Fails if a folder without documents cannot be filled from the cluster.
fn check_export(run: &Run<'_>) -> Result<(), Problem> {
    if run.flags.operands.len() > 1 {
        return Err(
            "the folder has no documents; pass it alone to export into it"
                .to_owned()
                .into(),
        );
    }
    if run.releases.is_some() {
        return Err(NO_RELEASE.to_owned().into());
    }
    Ok(())
}

/// Returns the kinds that the cluster does not serve, and adds a note on them.
fn unknown_kinds<'a>(kinds: &Kinds<'a>, policy: &Policy, notes: &mut Vec<String>) -> Kinds<'a> {
    let mut unknown = kinds.clone();
    unknown.retain(|(group, kind, _)| policy.catalog.find(group, kind).is_none());
    let names: BTreeSet<_> = unknown.iter().map(|(_, kind, _)| *kind).collect();
    notes.extend((!names.is_empty()).then(|| {
        format!(
            "the cluster does not serve these kinds, which are not compared: {}",
            listed(names)
        )
    }));
    unknown
}

/// Returns the wanted groups whose discovery has failed.
fn stale_groups(cluster: &Cluster, is_wanted: impl Fn(&str) -> bool) -> BTreeSet<&str> {
    let groups = cluster.discovery.stale_groups();
    groups
        .filter(|group| *group != model::VIEWS_GROUP && is_wanted(group))
        .collect()
}

/// Returns the message for a folder of which nothing is selected.
fn nothing_to_compare(only: Option<&Namespace>) -> String {
    match only {
        Some(only) => {
            format!("the folder has no object in namespace {only}; pass --new to add them")
        }
        None => {
            let program = crate::commands::own_name();
            format!("the folder has no object that can be compared; see {program} analyze")
        }
    }
}

fn undiscovered_group(group: &str) -> UnlistedReport {
    UnlistedReport {
        group: group.to_owned(),
        resource: None,
        namespace: None,
        message: format!("cannot discover the types of {group}: its API server does not answer"),
    }
}

/// Fails for a namespace that is missing or is being deleted.
fn check_namespaces(cluster: &Cluster, namespaces: &BTreeSet<Namespace>) -> Result<(), Problem> {
    for namespace in namespaces {
        if cluster.block_on(cluster.connection.is_terminating(namespace)) == Ok(true) {
            return Err(
                format!("namespace {namespace} does not exist, or is being deleted").into(),
            );
        }
    }
    Ok(())
}
