//! `diff` and `pull`: plan the live objects into a folder, then show or write the edits.
//!
//! `builds` finds what to compare, and `compare` plans each build: `scope` chooses the collections, `lists` reads them,
//! `live` and `unwanted` select the objects, `sharing` finds the appliers, `keys` the keys, `history` the earlier commits,
//! `releases` the objects of Helm releases; `planning` runs the planner, and `changes` names the results. `output` prints them.

mod builds;
mod changes;
mod compare;
mod history;
mod keys;
mod lists;
mod live;
mod output;
mod planning;
mod releases;
mod scope;
mod sharing;
mod unwanted;

use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use applier_api::Deployment;
use applier_api::source::Source;
use crds::GitTarget;
use manifests::folder::Joining;
use manifests::kustomize::PatchMode;
use manifests::{Encryption, Folder, Policy};
use model::{FileTree, FolderPath, RepoPath, RepositoryUrl};

use self::builds::Kinds;
use self::compare::Comparison;
use self::lists::Lists;
use self::releases::Releases;
use crate::analyze::read_folder;
use crate::arguments::{ComparisonFlags, ComparisonOutput, Diff, Pull};
use crate::checkout::Checkout;
use crate::cluster::Cluster;
use crate::disk::{Disk, check_folder, unread};
use crate::objects::{Types, parse_sensitivity, read_standard_input_once};
use crate::plan::print_json;
use crate::progress::Progress;
use crate::report::{Change, PullReport};
use crate::write::write_all;
use crate::{Problem, Verdict, interrupt, question};

/// What the builds of one command share.
struct Run<'a> {
    flags: &'a ComparisonFlags,
    target: Option<&'a GitTarget>,
    checkout: &'a Checkout,
    /// The path, if it is a file.
    file: Option<RepoPath>,
    remotes: Vec<RepositoryUrl>,
    disk: &'a Disk,
    tree: FileTree<'a>,
    cluster: &'a Cluster,
    types: &'a Types,
    kinds: Kinds<'a>,
    lists: Lists<'a>,
    deployments: Vec<Deployment>,
    policy: Policy,
    encryption: Encryption,
    progress: &'a Progress,
    /// Present with `--helm`.
    releases: Option<&'a Releases>,
}

impl Run<'_> {
    fn has_remote(&self, url: Option<&str>) -> bool {
        url.and_then(repository)
            .is_some_and(|url| self.remotes.iter().any(|it| url.reaches(&it.id())))
    }

    /// Whether an applier is known to apply this repository to this cluster.
    fn is_ours(&self, deployment: &Deployment) -> bool {
        deployment.is_local && self.has_remote(deployment.url.as_deref())
    }

    fn read_folder(&self, tree: FileTree<'_>, path: &FolderPath) -> anyhow::Result<Folder> {
        let joining = Joining {
            catalog: self.policy.catalog.clone(),
            namespace: None,
        };
        let mut folder = match tree.files == self.tree.files {
            true => read_folder(self.disk, path, &joining).map_err(unread)?,
            false => Folder::new(path.clone()),
        };
        folder.set_usage(self.policy.usage());
        folder.update(tree, &joining).map_err(unread)?;
        Ok(folder)
    }
}

fn repository(url: &str) -> Option<RepositoryUrl> {
    RepositoryUrl::new(&Source::new(url, "").url).ok()
}

pub(crate) fn diff(arguments: &Diff) -> Result<Verdict, Problem> {
    let Comparison {
        report,
        counts,
        is_complete,
        ..
    } = compare(&arguments.comparison)?;
    match arguments.comparison.output {
        ComparisonOutput::Json => print_json(&report, &report.plan.helm)?,
        ComparisonOutput::Text => output::diff(&report, counts)?,
    }
    Ok(if !report.plan.folder.accepted {
        Verdict::Refused
    } else if !is_complete {
        Verdict::Incomplete
    } else if report.plan.edits.is_empty()
        && report.plan.refusals.is_empty()
        && report
            .changes
            .iter()
            .all(|it| it.change != Change::GitAhead)
    {
        Verdict::Fine
    } else {
        Verdict::Different
    })
}

pub(crate) fn run(arguments: &Pull) -> Result<Verdict, Problem> {
    let Comparison {
        checkout,
        files,
        edits,
        counts,
        is_complete,
        report,
    } = compare(&arguments.comparison)?;
    let paths: Vec<_> = edits.iter().map(|edit| &edit.path).collect();
    checkout.check_case(&files, &paths)?;
    let uncommitted = match arguments.force {
        true => Vec::new(),
        false => checkout.uncommitted(paths)?,
    };
    // All files or none: a new file and its entry in a kustomization belong together.
    if uncommitted.is_empty() {
        let _progress = Progress::start(format!("writing {} files", edits.len()));
        interrupt::after_writing(|| write_all(&checkout.root, &edits))?;
    }
    let report = PullReport {
        diff: report,
        uncommitted: uncommitted.iter().map(ToString::to_string).collect(),
    };
    match arguments.comparison.output {
        ComparisonOutput::Json => print_json(&report, &report.diff.plan.helm)?,
        ComparisonOutput::Text => output::pull(&report, counts)?,
    }
    let plan = &report.diff.plan;
    Ok(
        if !plan.folder.accepted || !plan.refusals.is_empty() || !uncommitted.is_empty() {
            Verdict::Refused
        } else if is_complete {
            Verdict::Fine
        } else {
            Verdict::Incomplete
        },
    )
}

/// Returns the directory of the path, and the path if it is a file.
fn locate(flags: &ComparisonFlags) -> Result<(Checkout, Option<RepoPath>), Problem> {
    let path = &flags.path;
    if !path.is_file() {
        if flags.cluster.namespace.is_none() && !flags.all_namespaces && !path.exists() {
            check_folder(path)
                .map_err(|problem| format!("{problem}; pass -n or -A to export into a new one"))?;
        }
        return Ok((Checkout::find(path)?, None));
    }
    let invalid = |problem: &dyn std::fmt::Display| format!("{}: {problem}", path.display());
    if flags.new {
        return Err(invalid(&"--new needs a folder, not a file").into());
    }
    let path = path.canonicalize().map_err(|error| invalid(&error))?;
    let checkout = Checkout::find(path.parent().unwrap_or(Path::new(".")))?;
    let file = checkout
        .folder
        .join(&path.file_name().unwrap_or_default().to_string_lossy());
    Ok((checkout, Some(file.map_err(|error| invalid(&error))?)))
}

fn compare(flags: &ComparisonFlags) -> Result<Comparison, Problem> {
    interrupt::install()?;
    read_standard_input_once([
        ("--target", flags.target.as_slice()),
        ("--age-identity", &flags.age_identity[..]),
    ])?;
    let (checkout, file) = locate(flags)?;
    let mut target = flags
        .target
        .as_deref()
        .map(|file| question::target(file, Some(checkout.folder.as_str())))
        .transpose()?;
    if let Some(target) = &mut target {
        // `--new` also imports the objects that are older than the target.
        target.metadata.creation_timestamp = None;
    }
    let mut notes = Vec::new();
    let encryption = keys::read(flags, target.as_ref(), &checkout, &mut notes)?;
    let sensitivity = parse_sensitivity(&flags.sensitive)?;
    let cluster = flags.cluster.connect(sensitivity.clone())?;
    let types = Types::discovered(cluster.discovery.catalog.view().types, sensitivity)?;

    let mut policy = Policy::new(checkout.folder.clone(), cluster.catalog());
    policy.kustomize.patches = PatchMode::Author;
    if let Some(target) = &target {
        question::apply_target(&mut policy, target, &types)?;
    }
    policy.is_working_copy = true;
    policy.edits_helm_values |= flags.helm.is_on();
    // `--new` imports objects of any age.
    Arc::make_mut(&mut policy.capture).since = None;

    let progress = Rc::new(Progress::start("reading the folder".to_owned()));
    let disk = match checkout.root.exists() {
        true => Disk::read_around(&checkout.root, &checkout.folder)?,
        false => Disk::default(),
    };
    // A placement and an export of the cluster are relative to one folder.
    let is_one_folder = (flags.all_namespaces && flags.new)
        || target
            .as_ref()
            .is_some_and(|it| it.spec.placement.is_some());
    let run = Run {
        flags,
        target: target.as_ref(),
        checkout: &checkout,
        file,
        remotes: checkout
            .remote_urls()
            .iter()
            .filter_map(|it| repository(it))
            .collect(),
        disk: &disk,
        tree: disk.tree(),
        cluster: &cluster,
        types: &types,
        kinds: builds::kinds(&cluster),
        lists: Lists::new(&cluster, &progress),
        deployments: cluster
            .block_on(applier_api::deployments(&cluster.client))
            .map_err(anyhow::Error::msg)?,
        policy,
        encryption,
        progress: &progress,
        releases: None,
    };
    let releases = run
        .policy
        .edits_helm_values
        .then(|| Releases::read(&run, &progress))
        .transpose()?;
    let run = Run {
        releases: releases.as_ref(),
        ..run
    };
    compare::compare(&run, is_one_folder, notes)
}
