//! `diff` and `pull`: plan the live objects into a folder, then show or write the edits.
//!
//! `operands` reads the arguments, `builds` finds what to compare, and `compare` plans each build: `scope` chooses the collections, `lists` reads them,
//! `live` and `unwanted` select the objects, `sharing` finds the appliers, `keys` the keys, `history` the earlier commits,
//! `releases` the objects of Helm releases; `planning` runs the planner, and `changes` names the results. `output` prints them.

mod builds;
mod changes;
mod compare;
pub(crate) mod history;
mod keys;
pub(crate) mod lists;
mod live;
mod operands;
mod output;
mod planning;
mod releases;
mod scope;
mod sharing;
mod unwanted;

use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use crds::GitTarget;
use kustomize::PatchMode;
use manifests::folder::Joining;
use manifests::{Encryption, Folder, Policy};
use model::capture::FolderKind;
use model::{FileTree, FolderPath, RepoPath};

use self::builds::Kinds;
use self::compare::Comparison;
use self::lists::Lists;
use self::operands::{Objects, Paths};
pub(crate) use self::output::listed;
use self::releases::Releases;
use crate::analyze::read_folder;
use crate::arguments::{ComparisonFlags, ComparisonOutput, Diff, Pull};
use crate::checkout::Checkout;
use crate::cluster::Cluster;
use crate::deployments::Deployments;
use crate::disk::{Disk, unread};
use crate::objects::{Types, parse_sensitivity, read_standard_input_once};
use crate::plan::print_json;
use crate::progress::Progress;
use crate::report::PullReport;
use crate::write::write_all;
use crate::{Exit, Problem, interrupt, plan_inputs};

/// What the builds of one command share.
#[derive(Clone)]
struct Run<'a> {
    flags: &'a ComparisonFlags,
    target: Option<&'a GitTarget>,
    /// Its folder is the path, or has the files.
    checkout: Checkout,
    /// The files of one folder that the command is limited to.
    files: Vec<RepoPath>,
    objects: &'a Objects,
    disk: &'a Disk,
    tree: FileTree<'a>,
    cluster: &'a Cluster,
    types: &'a Types,
    kinds: &'a Kinds<'a>,
    lists: &'a Lists<'a>,
    deployments: &'a Deployments,
    policy: Policy,
    encryption: Encryption,
    progress: &'a Progress,
    /// Present with `--helm`.
    releases: Option<&'a Releases>,
}

impl Run<'_> {
    /// Returns the desired state of a live object. A paused one is written only if the command names it.
    fn sanitize(
        &self,
        live: &model::LiveObject,
        folder: FolderKind,
    ) -> Result<model::DesiredObject, model::LeftOut> {
        let object = self.policy.capture.sanitize(live, folder)?;
        Ok(if self.objects.is_empty() {
            object
        } else {
            object.resumed()
        })
    }

    fn is_at_root(&self) -> bool {
        self.checkout.is_repository && self.checkout.folder == FolderPath::root()
    }

    /// Whether files or objects select a part of a folder.
    fn is_narrowed(&self) -> bool {
        !self.files.is_empty() || !self.objects.is_empty()
    }

    /// Returns a run for each folder among the paths, and for the files of each other folder.
    fn split(&self, paths: Paths) -> anyhow::Result<Vec<Self>> {
        let mut groups = std::collections::BTreeMap::<_, Vec<_>>::new();
        let graph = if paths.files.len() > 1 {
            builds::graph(self)?
        } else {
            Default::default()
        };
        for file in paths.files {
            let kustomization = builds::kustomization_of(&graph, &file);
            groups
                .entry((
                    kustomization.is_some(),
                    kustomization.unwrap_or_else(|| file.parent()),
                ))
                .or_default()
                .push(file);
        }

        let folders = paths.folders.into_iter().map(|folder| (folder, Vec::new()));
        let all = folders.chain(
            groups
                .into_iter()
                .map(|((_, folder), files)| (folder, files)),
        );
        Ok(all
            .map(|(folder, files)| Self {
                checkout: Checkout {
                    folder,
                    ..self.checkout.clone()
                },
                files,
                ..self.clone()
            })
            .collect())
    }

    fn read_folder(
        &self,
        tree: FileTree<'_>,
        path: &FolderPath,
        applied: &[model::ApplierBuild],
    ) -> anyhow::Result<Folder> {
        let joining = Joining {
            catalog: self.policy.catalog.clone(),
            namespace: None,
        };
        let mut folder = match tree.files == self.tree.files {
            true => read_folder(self.disk, path, &joining).map_err(unread)?,
            false => Folder::new(path.clone()),
        };
        folder.set_usage(manifests::folder::Usage {
            applied: applied.to_vec(),
            ..self.policy.usage()
        });
        folder.update(tree, &joining).map_err(unread)?;
        Ok(folder)
    }
}

pub(crate) fn diff(arguments: &Diff) -> Result<Exit, Problem> {
    let (flags, comparison) = (&arguments.comparison, compare(&arguments.comparison)?);
    let (report, summary) = (&comparison.report, comparison.summary(flags));
    match flags.output {
        ComparisonOutput::Json => print_json(report, &report.plan.helm)?,
        ComparisonOutput::Text => output::diff(report, summary)?,
    }

    Ok(if !report.plan.folder.accepted {
        Exit::Refused
    } else if !comparison.is_complete {
        Exit::Incomplete
    } else if comparison.is_clean() {
        Exit::Fine
    } else {
        Exit::Different
    })
}

pub(crate) fn run(arguments: &Pull) -> Result<Exit, Problem> {
    let comparison = compare(&arguments.comparison)?;
    let summary = comparison.summary(&arguments.comparison);
    let Comparison {
        checkout,
        files,
        edits,
        is_complete,
        report,
        ..
    } = comparison;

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
        ComparisonOutput::Text => output::pull(&report, summary)?,
    }
    let plan = &report.diff.plan;
    Ok(
        if !plan.folder.accepted || !plan.refusals.is_empty() || !uncommitted.is_empty() {
            Exit::Refused
        } else if is_complete {
            Exit::Fine
        } else {
            Exit::Incomplete
        },
    )
}

fn compare(flags: &ComparisonFlags) -> Result<Comparison, Problem> {
    interrupt::install()?;
    read_standard_input_once([
        ("--target", flags.target.as_slice()),
        ("--age-identity", &flags.age_identity[..]),
    ])?;

    // Bad paths and keys are reported without a cluster, unless only its types can tell what the paths are.
    let connect = || {
        let cluster = flags
            .cluster
            .connect(parse_sensitivity(&flags.sensitive)?)?;
        cluster.with_registered_names()
    };
    if flags
        .operands
        .iter()
        .all(|operand| operands::split(operand).is_none())
    {
        let paths = Paths::locate(flags, &flags.operands)?;
        let settings = Settings::read(flags, &paths.checkout)?;
        return compare_in(&connect()?, &settings, paths, &Objects::default());
    }

    let cluster = connect()?;
    let (objects, mut others) = Objects::among(&flags.operands, &cluster);
    if others.is_empty() {
        others.push(Checkout::find(Path::new("."))?.root);
    }
    let paths = Paths::locate(flags, &others)?;
    let mut settings = Settings::read(flags, &paths.checkout)?;
    let result = compare_in(&cluster, &settings, paths, &objects);

    match objects
        .first_unknown()
        .filter(|_| !matches!(result, Err(Problem::Failure(_))))
    {
        None => result,
        Some(path) if flags.operands.len() == 1 => {
            settings.notes.push(format!(
                "no build gives an object {}, so it is taken for a new folder",
                path.display()
            ));
            compare_in(
                &cluster,
                &settings,
                Paths::locate(flags, &flags.operands)?,
                &Objects::default(),
            )
        }
        Some(unknown) => Err(format!(
            "{}: there is no such path, and no build gives such an object",
            unknown.display()
        )
        .into()),
    }
}

/// What the flags name. Standard input can be read only once.
struct Settings<'a> {
    flags: &'a ComparisonFlags,
    target: Option<GitTarget>,
    encryption: Encryption,
    notes: Vec<String>,
}

impl<'a> Settings<'a> {
    fn read(flags: &'a ComparisonFlags, checkout: &Checkout) -> Result<Self, Problem> {
        let target = flags
            .target
            .as_deref()
            .map(|file| plan_inputs::target(file, Some(checkout.folder.as_str())));
        let mut target = target.transpose()?;
        if let Some(target) = &mut target {
            // `--new` also imports the objects that are older than the target.
            target.metadata.creation_timestamp = None;
        }

        let mut notes = Vec::new();
        let encryption = keys::read(flags, target.as_ref(), checkout, &mut notes)?;
        Ok(Self {
            flags,
            target,
            encryption,
            notes,
        })
    }

    fn policy(
        &self,
        folder: &FolderPath,
        cluster: &Cluster,
        types: &Types,
    ) -> Result<Policy, Problem> {
        let mut policy = Policy::new(folder.clone(), cluster.catalog());
        policy.kustomize.patches = PatchMode::Author;
        if let Some(target) = &self.target {
            plan_inputs::apply_target(&mut policy, target, types)?;
        }

        policy.is_working_copy = true;
        policy.edits_helm_values |= self.flags.helm.is_on();
        // `--new` imports objects of any age.
        let capture = Arc::make_mut(&mut policy.capture);
        capture.since = None;
        capture.is_for_pull = true;
        Ok(policy)
    }
}

fn compare_in(
    cluster: &Cluster,
    settings: &Settings<'_>,
    paths: Paths,
    objects: &Objects,
) -> Result<Comparison, Problem> {
    let (flags, checkout) = (settings.flags, &paths.checkout);
    let types = Types::discovered(
        cluster.discovery.catalog.view().types,
        parse_sensitivity(&flags.sensitive)?,
    )?;
    let policy = settings.policy(&checkout.folder, cluster, &types)?;

    let progress = Rc::new(Progress::start("reading the folder".to_owned()));
    let disk = match checkout.root.exists() {
        true => Disk::read_around(&checkout.root, &checkout.folder)?,
        false => Disk::default(),
    };

    let run = Run {
        flags,
        target: settings.target.as_ref(),
        checkout: checkout.clone(),
        files: Vec::new(),
        objects,
        disk: &disk,
        tree: disk.tree(),
        cluster,
        types: &types,
        kinds: &builds::kinds(cluster),
        lists: &Lists::new(cluster, &progress),
        deployments: &Deployments::read(cluster, checkout, disk.tree(), &checkout.remote_urls())?,
        policy,
        encryption: settings.encryption.clone(),
        progress: &progress,
        releases: None,
    };
    let releases = run
        .policy
        .edits_helm_values
        .then(|| Releases::read(&run, &progress))
        .transpose()?;
    let mut run = Run {
        releases: releases.as_ref(),
        ..run
    };
    // Each plan sees only the files of its build, so the readers are found once, in the whole working copy.
    run.policy.readers = Some(match &releases {
        Some(releases) => {
            let program = &mut *releases.program.borrow_mut();
            run.deployments
                .readers(run.tree, Some(&mut helm::ParentCharts(program)))?
        }
        None => run.deployments.readers(run.tree, None)?,
    });

    let comparison = compare::compare(&run, &run.split(paths)?, settings.notes.clone())?;
    objects.check(&run)?;
    Ok(comparison)
}
