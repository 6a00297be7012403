//! Turns a path into the builds to compare.
//!
//! `candidates` reads the repository, `survey` asks the cluster about each, and `choice` decides.

mod candidates;
mod choice;
mod survey;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use manifests::kustomize::{self, FILE_NAMES, Graph};
use model::{
    ApplierOwner, Files, FolderPath, Namespace, ObjectName, Refusal, RepoPath, ResourceId, TypeId,
};

use self::candidates::{Candidate, is_in, is_yaml};
pub(super) use self::candidates::{ancestors, documents, has_file};
use self::choice::{Evidence, Fit, choose, is_telling};
use self::survey::Sighting;
pub(super) use self::survey::{Document, Kinds, kinds};
use super::Run;
use super::output::listed;
use crate::disk::unread;
use crate::report::{BuildState, ComparedBuild, Issue};

/// A folder that is planned alone.
pub(super) struct Build {
    pub(super) folder: FolderPath,
    /// The part of the repository that its plan sees.
    pub(super) files: Files,
    /// The namespace of its documents without one, if that is known.
    pub(super) namespace: Option<Namespace>,
    /// The appliers that name it, and whether each does so without a kustomization in between.
    pub(super) appliers: BTreeMap<ApplierOwner, bool>,
    pub(super) may_prune: bool,
    /// The [`stable`] identities to compare, unless that is all of the folder's.
    pub(super) only: Option<BTreeSet<ResourceId>>,
    /// The objects that may come from several builds, with the names of those.
    pub(super) contested: BTreeMap<ResourceId, String>,
    /// Whether it is only there for the values files of releases without a document.
    pub(super) is_for_values: bool,
}

/// The builds below a path.
#[derive(Default)]
pub(super) struct Builds {
    pub(super) deployed: Vec<Build>,
    pub(super) others: Vec<ComparedBuild>,
    pub(super) neighbours: Neighbours,
}

/// What decides the build of an object that one build lacks.
#[derive(Default)]
pub(super) struct Neighbours {
    /// The objects of the builds that may be deployed, by [`stable`] identity.
    pub(super) documented: BTreeSet<ResourceId>,
    /// The deployed builds by namespace, and by namespace and type.
    homes: BTreeMap<(Option<Namespace>, Option<TypeId>), BTreeSet<FolderPath>>,
}

impl Neighbours {
    /// Returns the builds that could take a new object.
    pub(super) fn homes(&self, id: &ResourceId) -> Option<&BTreeSet<FolderPath>> {
        [Some(id.type_id.clone()), None]
            .into_iter()
            .find_map(|it| self.homes.get(&(id.namespace.clone(), it)))
    }
}

/// Returns an identity without the content hash of a generator.
pub(super) fn stable(id: &ResourceId) -> ResourceId {
    let stem = kustomize::stem_of(id.name.as_str()).and_then(|it| ObjectName::new(it).ok());
    ResourceId {
        name: stem.unwrap_or_else(|| id.name.clone()),
        ..id.clone()
    }
}

pub(super) fn first_issue(issues: &[Refusal]) -> String {
    let first = issues
        .first()
        .map(|it| Issue::of(it).line())
        .unwrap_or_default();
    match issues.len() {
        0 | 1 => first,
        count => format!("{first} (1 of {count} issues)"),
    }
}

impl Build {
    pub(super) fn compares(&self, id: &ResourceId) -> bool {
        self.only
            .as_ref()
            .is_none_or(|only| only.contains(&stable(id)))
    }

    /// Takes the path as one folder. That of a file is the nearest kustomization that reads it, or else its directory.
    pub(super) fn of_path(run: &Run<'_>) -> Result<Self> {
        let (mut folder, mut files) = (run.checkout.folder.clone(), run.tree.files.clone());
        if let Some(file) = &run.file {
            let graph = graph(run)?;
            let readers = graph
                .folders()
                .filter_map(|it| Candidate::kustomized(&graph, it));
            let readers: Vec<_> = readers.filter(|it| it.inputs.contains(file)).collect();
            match ancestors(file.parent()).find(|at| readers.iter().any(|it| it.folder == *at)) {
                Some(nearest) => folder = nearest,
                None => {
                    let chart =
                        ancestors(file.parent()).find(|it| has_file(&files, it, &["Chart.yaml"]));
                    folder = chart.filter(|_| run.releases.is_some()).unwrap_or(folder);
                    files = Files::default();
                    for it in readers
                        .iter()
                        .chain([&Candidate::plain(file.parent(), vec![file.clone()])])
                    {
                        it.copy(run.tree.files, &mut files);
                    }
                }
            }
        }
        let appliers = run
            .deployments
            .iter()
            .filter(|it| it.path.folder().as_ref() == Some(&folder) && run.is_ours(it));
        let namespaces: BTreeSet<_> = appliers.map(|it| it.namespace.clone()).collect();
        Ok(Self {
            folder,
            files,
            namespace: namespaces
                .first()
                .filter(|_| namespaces.len() == 1)
                .cloned()
                .flatten(),
            appliers: BTreeMap::new(),
            may_prune: true,
            only: None,
            contested: BTreeMap::new(),
            is_for_values: false,
        })
    }
}

fn graph(run: &Run<'_>) -> Result<Graph> {
    kustomize::graph(run.tree, &FolderPath::root()).map_err(unread)
}

fn candidates(run: &Run<'_>, graph: &Graph, top: &FolderPath) -> Result<Vec<Candidate>> {
    let ignored = run.checkout.git(&[
        "ls-files",
        "-z",
        "--others",
        "--ignored",
        "--exclude-standard",
        "--directory",
        "--",
        top.as_str(),
    ]);
    let ignored = ignored.unwrap_or_default();
    let ignored = ignored
        .split('\0')
        .filter_map(|it| it.strip_suffix('/'))
        .collect();
    candidates::find(
        run.tree,
        graph,
        top,
        &ignored,
        &run.policy.catalog,
        &run.deployments,
    )
    .map_err(unread)
}

impl Builds {
    /// Returns the builds below the path, or `None` if it is one folder.
    pub(super) fn below(run: &Run<'_>) -> Result<Option<Self>> {
        let (top, files, flags) = (&run.checkout.folder, run.tree.files, run.flags);
        let is_root = run.checkout.is_repository && *top == FolderPath::root();
        if has_file(files, top, &["Chart.yaml"]) || (!is_root && has_file(files, top, &FILE_NAMES))
        {
            return Ok(None);
        }
        let graph = graph(run)?;
        let all = candidates(run, &graph, top)?;
        let includes_all = |it: &Candidate| {
            all.iter()
                .all(|other| other.own.iter().any(|file| it.inputs.contains(file)))
        };
        let is_sole = all.iter().any(includes_all);
        let is_one = match all.iter().find(|it| it.folder == *top) {
            Some(own) => includes_all(own),
            // Only a flag turns a folder of other YAML into an export.
            None if all.is_empty() => {
                flags.new
                    || flags.all_namespaces
                    || flags.cluster.namespace.is_some()
                    || !files
                        .changes_since_below(&Files::default(), top)
                        .iter()
                        .any(|it| is_yaml(&it.path))
            }
            None => !is_root && all.len() == 1,
        };
        if is_one {
            return Ok(None);
        }
        let mut builds = Self::survey(run, &graph, top, &all, is_sole);
        // A tree of plain manifests that is applied as a whole is one folder.
        let is_part = |it: &Build| {
            it.contested.is_empty()
                && (it.namespace.is_none() || it.namespace == flags.cluster.namespace)
                && it.appliers == builds.deployed[0].appliers
        };
        if !is_root
            && !all.is_empty()
            && builds.others.is_empty()
            && all.iter().all(|it| !it.is_kustomized)
            && builds.deployed.iter().all(is_part)
            && run.read_folder(run.tree, top)?.accept().is_ok()
        {
            return Ok(None);
        }
        let covered: BTreeSet<_> = all
            .iter()
            .flat_map(|it| ancestors(it.folder.clone()))
            .collect();
        let applied = run
            .deployments
            .iter()
            .filter(|it| run.is_ours(it))
            .filter_map(|it| it.path.folder());
        for path in applied
            .filter(|it| is_in(it, top) && !covered.contains(it))
            .collect::<BTreeSet<_>>()
        {
            builds
                .others
                .push(ComparedBuild::new(&path, BuildState::Skipped, NO_MANIFESTS));
        }
        Ok(Some(builds))
    }

    pub(super) fn of_repository(run: &Run<'_>) -> Result<Self> {
        let (graph, root) = (graph(run)?, FolderPath::root());
        Ok(Self::survey(
            run,
            &graph,
            &root,
            &candidates(run, &graph, &root)?,
            false,
        ))
    }

    /// `is_sole` says that one candidate includes all others, so that the path names it.
    fn survey(
        run: &Run<'_>,
        graph: &Graph,
        top: &FolderPath,
        all: &[Candidate],
        is_sole: bool,
    ) -> Self {
        let (sightings, mut evidence) = gather(run, graph, top, all);
        let inputs_of = |matches: &dyn Fn(&Sighting<'_>) -> bool| -> BTreeSet<RepoPath> {
            let builds = all.iter().zip(&sightings).filter(|(_, it)| matches(it));
            builds.flat_map(|(it, _)| it.inputs.clone()).collect()
        };
        let named = inputs_of(&|it| !it.appliers.is_empty());
        let unread = inputs_of(&|it| it.problem.is_some() && it.objects.is_empty());
        let is_all_read = unread.is_empty() && !has_chart(run, top);
        let is_tree = *top != FolderPath::root()
            && all.iter().all(|it| !it.is_kustomized)
            && !has_twins(&evidence);
        for (it, candidate) in evidence.iter_mut().zip(all) {
            it.is_only_source =
                it.is_export || (is_all_read && (is_sole || is_tree || candidate.folder == *top));
            it.has_unread_rival = !unread.is_empty();
            it.is_doubted = !candidate.inputs.is_disjoint(&named)
                || !candidate.inputs.is_disjoint(&unread) && it.missing > 0;
        }
        let choice = choose(&evidence);
        let everywhere: Vec<_> = graph
            .folders()
            .filter_map(|it| Candidate::kustomized(graph, it))
            .collect();
        let readers = readers_by_file(&everywhere);
        let (mut builds, given) = (Self::default(), &run.flags.cluster.namespace);
        for (at, (candidate, seen)) in all.iter().zip(sightings).enumerate() {
            let (folder, is_base) = (&candidate.folder, !evidence[at].readers.is_empty());
            let (is_deployed, is_ambiguous) = (
                choice.deployed.contains(&at),
                choice.ambiguous.contains(&at),
            );
            if is_deployed || is_ambiguous {
                builds
                    .neighbours
                    .documented
                    .extend(seen.objects.iter().cloned());
            }
            // A build that shares files with an applier's is another environment of it.
            let may_run = is_deployed || (!is_base && candidate.inputs.is_disjoint(&named));
            let is_only_charts =
                !seen.objects.iter().any(is_telling) && candidate.inflates_charts(run.tree);
            let other = match seen.problem {
                Some(_) if may_run && !is_deployed && !named.is_empty() => {
                    Some((BuildState::Skipped, UNNAMED.to_owned()))
                }
                Some(problem) if may_run => Some((BuildState::Unreadable, problem)),
                _ if is_ambiguous => Some((BuildState::Ambiguous, AMBIGUOUS.to_owned())),
                _ if !is_deployed && is_base => continue,
                _ if !is_deployed && may_run && is_only_charts => {
                    Some((BuildState::Skipped, ONLY_CHARTS.to_owned()))
                }
                _ if !is_deployed => Some((BuildState::NotDeployed, String::new())),
                _ if seen.namespaces.len() > 1 => Some((
                    BuildState::Ambiguous,
                    format!(
                        "it is applied to the namespaces {}; pass -n",
                        listed(&seen.namespaces)
                    ),
                )),
                _ if is_only_charts => None,
                _ if seen.objects.is_empty() => {
                    Some((BuildState::Skipped, NO_MANIFESTS.to_owned()))
                }
                _ if given.is_some() && seen.objects.iter().all(|id| id.namespace != *given) => {
                    Some((BuildState::NotDeployed, String::new()))
                }
                _ => None,
            };
            if let Some((state, message)) = other {
                builds
                    .others
                    .push(ComparedBuild::new(folder, state, &message));
                continue;
            }
            // The planner protects the other builds that read its files, so it must see them.
            let writable = candidate.inputs.iter().filter(|it| folder.contains(it));
            let affected: BTreeSet<_> = writable
                .filter_map(|it| readers.get(it))
                .flatten()
                .collect();
            let mut files = Files::default();
            for it in affected
                .into_iter()
                .map(|&at| &everywhere[at])
                .chain([candidate])
            {
                it.copy(run.tree.files, &mut files);
            }
            let (mut only, mut contested) = (BTreeSet::new(), BTreeMap::new());
            for id in &seen.objects {
                match choice.origins.get(id) {
                    Some(origins) if !origins.contains(&at) => continue,
                    Some(origins) if origins.len() > 1 => contested.extend([(
                        id.clone(),
                        listed(origins.iter().map(|&at| &all[at].folder)),
                    )]),
                    _ => {}
                }
                only.insert(id.clone());
                for type_id in [Some(id.type_id.clone()), None] {
                    builds
                        .neighbours
                        .homes
                        .entry((id.namespace.clone(), type_id))
                        .or_default()
                        .insert(folder.clone());
                }
            }
            let has_namespace = seen.namespaces.is_empty() || given.is_some();
            builds.deployed.push(Build {
                folder: folder.clone(),
                files,
                namespace: seen.namespaces.first().cloned(),
                appliers: seen
                    .appliers
                    .iter()
                    .map(|(it, is_direct)| (it.owner.clone(), *is_direct))
                    .collect(),
                may_prune: evidence[at].is_named
                    || (has_namespace && (folder == top || (is_sole && !is_base))),
                only: Some(only),
                contested,
                is_for_values: false,
            });
        }
        builds
    }
}

fn has_chart(run: &Run<'_>, top: &FolderPath) -> bool {
    let files = run.tree.files.changes_since_below(&Files::default(), top);
    files.iter().any(|it| it.path.file_name() == "Chart.yaml")
}

/// Whether two builds that are no bases have an object of the same name, as environments do.
fn has_twins(evidence: &[Evidence]) -> bool {
    let builds = evidence
        .iter()
        .filter(|it| it.readers.is_empty() && !it.is_export);
    let (mut objects, mut seen) = (builds.flat_map(|it| &it.objects), BTreeSet::new());
    objects.any(|id| is_telling(id) && !seen.insert((&id.type_id, &id.name)))
}

const AMBIGUOUS: &str =
    "the objects may come from another build; pass the path of the one that this cluster runs";
const UNNAMED: &str = "no applier names it, and it cannot be read; pass its path to see why";
const ONLY_CHARTS: &str =
    "no applier names it, and it has only helmCharts; pass its path and --helm";
const NO_MANIFESTS: &str = "an applier names it, but it is a chart, which needs --helm, or has no manifests that can be compared";

fn readers_by_file(all: &[Candidate]) -> BTreeMap<&RepoPath, Vec<usize>> {
    let mut readers = BTreeMap::<_, Vec<_>>::new();
    for (at, candidate) in all.iter().enumerate().filter(|(_, it)| it.is_kustomized) {
        for file in &candidate.inputs {
            readers.entry(file).or_default().push(at);
        }
    }
    readers
}

fn gather<'a>(
    run: &'a Run<'_>,
    graph: &Graph,
    top: &FolderPath,
    all: &[Candidate],
) -> (Vec<Sighting<'a>>, Vec<Evidence>) {
    let (readers, mut namings) = (readers_by_file(all), survey::namings(run, graph, top));
    let (mut sightings, mut evidence) = (Vec::new(), Vec::new());
    for (at, candidate) in all.iter().enumerate() {
        let readers = candidate
            .own
            .iter()
            .filter_map(|it| readers.get(it))
            .flatten();
        let readers: BTreeSet<_> = readers.copied().filter(|it| *it != at).collect();
        let appliers = namings.remove(&candidate.folder).unwrap_or_default();
        let seen = Sighting::of(run, candidate, appliers, !readers.is_empty());
        evidence.push(Evidence {
            is_named: !seen.appliers.is_empty(),
            is_export: candidate.is_export(),
            objects: seen.objects.clone(),
            existing: seen
                .existing
                .iter()
                .map(|(id, it)| (id.clone(), it.0))
                .collect(),
            readers,
            missing: seen.missing,
            ..Evidence::default()
        });
        sightings.push(seen);
    }
    // An applier's object says nothing for a build that this applier is known not to read.
    let known: BTreeSet<_> = run
        .deployments
        .iter()
        .filter(|it| it.url.is_some())
        .map(|it| &it.owner)
        .collect();
    for (evidence, seen) in evidence
        .iter_mut()
        .zip(&sightings)
        .filter(|(it, _)| !it.is_named)
    {
        evidence.existing.retain(|id, _| {
            seen.existing[id]
                .1
                .applier()
                .is_none_or(|it| !known.contains(it))
        });
    }
    let rivals = choice::origins(&evidence, &(0..all.len()).collect());
    let has_history = run
        .checkout
        .git(&["rev-parse", "--is-shallow-repository"])
        .is_ok_and(|it| it == "false");
    for (at, Evidence { existing, .. }) in evidence
        .iter_mut()
        .enumerate()
        .filter(|(_, it)| !it.is_named)
    {
        let doubted = existing.iter().filter(|(id, fit)| {
            is_telling(id)
                && (**fit == Fit::Different || (**fit == Fit::Pulled && rivals[*id].len() > 1))
        });
        let mut applied: Vec<_> = doubted.map(|it| it.0.clone()).collect();
        if has_history && !applied.is_empty() {
            applied = sightings[at].applied_earlier(run, &all[at], applied);
        } else {
            applied.retain(|id| existing[id] == Fit::Pulled);
        }
        existing.extend(applied.into_iter().map(|id| (id, Fit::Applied)));
    }
    (sightings, evidence)
}
