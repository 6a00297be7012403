//! Turns a path into the builds to compare.
//!
//! `candidates` reads the repository, and `presence` asks the cluster about each. For a path with several, `evidence`
//! compares them, `choice` decides, and `survey` makes the builds. `single` takes a path as one folder.

mod candidates;
mod choice;
mod evidence;
mod presence;
mod single;
mod survey;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use anyhow::Result;
use kustomize::{self, FILE_NAMES, Graph};
use model::{
    ApplierBuild, ApplierOwner, Files, FolderPath, Namespace, ObjectName, Refusal, ResourceId,
    TypeId,
};

use self::candidates::{Candidate, is_yaml};
pub(super) use self::candidates::{documents, has_file, is_locked};
use self::evidence::Instance;
pub(super) use self::presence::{Document, Kinds, kinds};
pub(super) use self::single::kustomization_of;
use self::survey::{NO_MANIFESTS, survey};
use super::Run;
use crate::disk::unread;
use crate::report::{BuildState, ComparedBuild, Issue};

pub(super) const LOCKED: &str = "encrypted by git-crypt; unlock the repository";

/// A folder that is planned alone.
pub(super) struct Build {
    pub(super) folder: FolderPath,
    /// The part of the repository that its plan sees.
    pub(super) files: Files,
    /// Its inputs outside of the folder that are below the given path.
    pub(super) inputs_beside: BTreeSet<model::RepoPath>,
    /// The namespace of its documents without one, if that is known.
    pub(super) namespace: Option<Namespace>,
    /// The deployed builds that read it.
    pub(super) deployed_by: Vec<ApplierBuild>,
    /// The objects that their components add to a plain directory.
    pub(super) read_only: BTreeSet<ResourceId>,
    pub(super) may_prune: bool,
    /// The [`stable`] identities to compare, unless that is all of the folder's.
    pub(super) only: Option<BTreeSet<ResourceId>>,
    /// Those that another path of the command has compared.
    pub(super) taken: Rc<BTreeSet<ResourceId>>,
    /// The objects whose changes are not written, each with the reason.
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
    /// Whether a deployed build has an object of this type in this namespace.
    pub(super) fn has_kind_of(&self, id: &ResourceId) -> bool {
        self.homes
            .contains_key(&(id.namespace.clone(), Some(id.type_id.clone())))
    }

    /// Returns the builds that could take a new object.
    pub(super) fn homes(&self, id: &ResourceId) -> Option<&BTreeSet<FolderPath>> {
        [Some(id.type_id.clone()), None]
            .into_iter()
            .find_map(|type_id| self.homes.get(&(id.namespace.clone(), type_id)))
    }
}

/// Returns an identity without the content hash of a generator.
pub(super) fn stable(id: &ResourceId) -> ResourceId {
    let stem = kustomize::stem_of(id.name.as_str()).and_then(|stem| ObjectName::new(stem).ok());
    ResourceId {
        name: stem.unwrap_or_else(|| id.name.clone()),
        ..id.clone()
    }
}

pub(super) fn first_issue(issues: &[Refusal]) -> String {
    let first = issues
        .first()
        .map(|refusal| Issue::of(refusal).line())
        .unwrap_or_default();
    match issues.len() {
        0 | 1 => first,
        count => format!("{first} (1 of {count} issues)"),
    }
}

impl Build {
    pub(super) fn new(folder: FolderPath, files: Files) -> Self {
        Self {
            folder,
            files,
            inputs_beside: BTreeSet::new(),
            namespace: None,
            deployed_by: Vec::new(),
            read_only: BTreeSet::new(),
            may_prune: false,
            only: None,
            taken: Rc::default(),
            contested: BTreeMap::new(),
            is_for_values: false,
        }
    }

    pub(super) fn compares(&self, id: &ResourceId) -> bool {
        self.only
            .as_ref()
            .is_none_or(|only| only.contains(&stable(id)) || self.read_only.contains(id))
            && !self.taken.contains(&stable(id))
    }

    /// Whether it is deployed through a path beside it.
    pub(super) fn is_base(&self) -> bool {
        self.deployed_by
            .iter()
            .any(|build| !build.path.overlaps(&self.folder))
    }

    pub(super) fn appliers(&self) -> BTreeSet<&ApplierOwner> {
        self.deployed_by
            .iter()
            .map(|build| &build.owner)
            .filter(|owner| owner.kind().is_some())
            .collect()
    }

    /// Adds the appliers of one of its parts, and the files that rendering it as they do needs.
    fn add_appliers(&mut self, run: &Run<'_>, instance: &Instance<'_>) {
        // Another instance may still run what this one lacks.
        self.may_prune &= !instance.presence.has_other_instances;

        for applied in &instance.presence.appliers {
            let reach = &applied.reach;
            if let Some(route) = instance.candidate.route(applied) {
                let inputs = Vec::from_iter(reach.further_inputs(run.tree.files, &route));
                Candidate::plain(self.folder.clone(), inputs).copy(run.tree.files, &mut self.files);
            }
            if self.deployed_by.contains(&reach.build) {
                continue;
            }

            self.deployed_by.push(reach.build.clone());
            if applied.path().is_in(&run.checkout.folder) {
                let added = reach
                    .component_objects(run.tree, &mut kustomize::Cache::default())
                    .into_iter();
                let ids = added.filter_map(|object| {
                    Document::of(object, run.kinds)?.id(&run.cluster.default_namespace)
                });
                self.read_only.extend(ids);
            }
        }
    }
}

pub(super) fn graph(run: &Run<'_>) -> Result<Graph> {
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
        .filter_map(|line| line.strip_suffix('/'))
        .collect();
    candidates::find(
        run.tree,
        graph,
        top,
        &ignored,
        &run.policy.catalog,
        &run.deployments.applied,
    )
    .map_err(unread)
}

impl Builds {
    /// Returns the builds below the path, or `None` if it is one folder.
    pub(super) fn below(run: &Run<'_>) -> Result<Option<Self>> {
        let (top, files, is_root) = (&run.checkout.folder, run.tree.files, run.is_at_root());
        if !run.files.is_empty()
            || has_file(files, top, &["Chart.yaml"])
            || (!is_root && has_file(files, top, &FILE_NAMES))
        {
            return Ok(None);
        }
        let graph = graph(run)?;
        let all = candidates(run, &graph, top)?;
        if names_one_folder(run, &all) {
            return Ok(None);
        }

        let all = with_alternatives(run, all);
        let is_sole = all.iter().any(|candidate| includes_all(candidate, &all));
        let mut builds = survey(run, &graph, top, &all, is_sole);
        if !is_root
            && builds.is_one_tree(run, &all)
            && run.read_folder(run.tree, top, &[])?.accept().is_ok()
        {
            return Ok(None);
        }

        let covered = BTreeSet::from_iter(
            all.iter()
                .flat_map(|candidate| candidate.folder.ancestors()),
        );
        let applied = BTreeSet::from_iter(run.deployments.ours().map(|applied| applied.path()));
        let empty = applied
            .into_iter()
            .filter(|path| path.is_in(top) && !covered.contains(path) && run.objects.is_empty());
        builds
            .others
            .extend(empty.map(|path| ComparedBuild::new(path, BuildState::Skipped, NO_MANIFESTS)));
        Ok(Some(builds))
    }

    /// Returns the files that are applied of a directory that offers several for one object, if the cluster tells.
    pub(super) fn of_alternatives(run: &Run<'_>) -> Result<Option<Self>> {
        let (graph, top) = (graph(run)?, &run.checkout.folder);
        let found = candidates(run, &graph, top)?;
        let count = found.len();
        let all = with_alternatives(run, found);

        let builds = (all.len() > count).then(|| survey(run, &graph, top, &all, false));
        Ok(builds.filter(|builds| {
            !builds.deployed.is_empty()
                && builds
                    .others
                    .iter()
                    .all(|other| other.state == BuildState::NotDeployed)
        }))
    }

    pub(super) fn of_repository(run: &Run<'_>) -> Result<Self> {
        let (graph, root) = (graph(run)?, FolderPath::root());
        Ok(survey(
            run,
            &graph,
            &root,
            &candidates(run, &graph, &root)?,
            false,
        ))
    }

    fn add(&mut self, mut build: Build) {
        // Each part of a plain directory has the objects of its applier's components. The first compares them.
        build
            .read_only
            .retain(|id| self.neighbours.documented.insert(stable(id)));

        for id in build.only.iter().flatten() {
            for type_id in [Some(id.type_id.clone()), None] {
                let homes = self.neighbours.homes.entry((id.namespace.clone(), type_id));
                homes.or_default().insert(build.folder.clone());
            }
        }
        self.deployed.push(build);
    }

    /// Whether the candidates are directories of plain manifests that are applied together.
    fn is_one_tree(&self, run: &Run<'_>, all: &[Candidate]) -> bool {
        let is_part = |build: &Build| {
            build.contested.is_empty()
                && (build.namespace.is_none() || build.namespace == run.flags.cluster.namespace)
                && build.deployed_by == self.deployed[0].deployed_by
        };
        !all.is_empty()
            && self.deployed.len() == all.len()
            && all.iter().all(|candidate| !candidate.is_kustomized)
            && self.deployed.iter().all(is_part)
    }
}

fn includes_all(candidate: &Candidate, all: &[Candidate]) -> bool {
    all.iter()
        .all(|other| other.own.iter().any(|file| candidate.inputs.contains(file)))
}

/// Whether the files alone show that the path is one folder.
fn names_one_folder(run: &Run<'_>, all: &[Candidate]) -> bool {
    let (top, flags) = (&run.checkout.folder, run.flags);
    match all.iter().find(|candidate| candidate.folder == *top) {
        Some(own) => includes_all(own, all),
        // Only a flag turns a folder of other YAML into an export.
        None if all.is_empty() => {
            let files = run.tree.files.changes_since_below(&Files::default(), top);
            flags.new
                || flags.all_namespaces
                || flags.cluster.namespace.is_some()
                || !files.iter().any(|file| is_yaml(&file.path))
        }
        None => !run.is_at_root() && all.len() == 1,
    }
}

/// An applier takes all files of a directory, and a person may apply one of them.
fn with_alternatives(run: &Run<'_>, all: Vec<Candidate>) -> Vec<Candidate> {
    let split = |candidate: Candidate| match run
        .deployments
        .ours()
        .any(|applied| candidate.route(applied).is_some())
    {
        true => vec![candidate],
        false => candidate.alternatives(run.tree),
    };
    all.into_iter().flat_map(split).collect()
}
