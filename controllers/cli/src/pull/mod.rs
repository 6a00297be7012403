//! `diff` and `pull`: plan the live objects into a folder, then show or write the edits.
//!
//! `scope` chooses the collections, `live` lists them, `sharing` finds the appliers, `keys` reads the age keys,
//! `history` the earlier commits, and `planning` runs the planner. `output`, `progress` and `interrupt` deal with the terminal.

mod history;
mod interrupt;
mod keys;
mod live;
mod output;
mod planning;
mod progress;
mod scope;
mod sharing;

use std::sync::Arc;

use manifests::folder::Joining;
use manifests::kustomize::PatchMode;
use manifests::plan::{Counts, ObjectDecision, Omission};
use manifests::{Decision, FileEdit, FolderVerdict, Outcome, Policy, PruneMode, redacted_diff};
use model::Files;

use self::live::Live;
use self::planning::Planning;
use self::progress::Progress;
use self::scope::{Guess, Selection};
use self::sharing::Appliers;
use crate::analyze::read_folder;
use crate::arguments::{ComparisonFlags, ComparisonOutput, Diff, Pull};
use crate::checkout::Checkout;
use crate::disk::{Disk, check_folder, unread};
use crate::objects::{Types, parse_sensitivity, read_standard_input_once};
use crate::plan::{print_json, report};
use crate::report::{DiffReport, PullReport};
use crate::write::write_all;
use crate::{Problem, Verdict, question};

/// The result of comparing a folder with the cluster.
struct Comparison {
    checkout: Checkout,
    files: Files,
    edits: Vec<FileEdit>,
    counts: Counts,
    is_complete: bool,
    report: DiffReport,
}

pub(crate) fn diff(arguments: &Diff) -> Result<Verdict, Problem> {
    let Comparison {
        report,
        counts,
        is_complete,
        ..
    } = compare(&arguments.comparison)?;
    match arguments.comparison.output {
        ComparisonOutput::Json => print_json(&report)?,
        ComparisonOutput::Text => output::diff(&report, counts)?,
    }
    Ok(if !report.plan.folder.accepted {
        Verdict::Refused
    } else if !is_complete {
        Verdict::Incomplete
    } else if report.plan.edits.is_empty() && report.plan.refusals.is_empty() {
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
        ComparisonOutput::Json => print_json(&report)?,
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

/// Whether a document or a wanted object was not compared, or a difference is left out.
fn has_skipped(live: &Live, outcome: &Outcome) -> bool {
    let is_skipped = |one: &ObjectDecision| match &one.decision {
        Decision::LeftOut { why } => !matches!(why, Omission::OtherGeneration { .. }),
        decision => matches!(decision, Decision::Retained { .. }),
    };
    !live.left_out.is_empty()
        || !outcome.differences.omitted.is_empty()
        || outcome.decisions.iter().any(is_skipped)
}

fn compare(flags: &ComparisonFlags) -> Result<Comparison, Problem> {
    interrupt::install()?;
    read_standard_input_once([
        ("--target", flags.target.as_slice()),
        ("--age-identity", &flags.age_identity[..]),
    ])?;
    if flags.cluster.namespace.is_none() && !flags.path.exists() {
        check_folder(&flags.path).map_err(|problem| {
            format!("{problem}; pass -n to export a namespace into a new one")
        })?;
    }
    let checkout = Checkout::find(&flags.path)?;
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
    // `--new` imports objects of any age.
    Arc::make_mut(&mut policy.capture).since = None;
    policy.prune = if flags.prune {
        PruneMode::Always
    } else {
        PruneMode::Never
    };

    let progress = Progress::start("reading the folder".to_owned());
    let disk = match checkout.root.exists() {
        true => Disk::read_around(&checkout.root, &checkout.folder)?,
        false => Disk::default(),
    };
    let tree = disk.tree();
    let joining = Joining {
        catalog: policy.catalog.clone(),
        namespace: None,
    };
    let mut folder = read_folder(&disk, &checkout.folder, &joining).map_err(unread)?;
    folder.set_usage(policy.usage());
    folder.update(tree, &joining).map_err(unread)?;
    notes.extend(folder.unreadable_file().map(|it| it.to_string()));
    let guess = scope::assume_namespace(&mut folder, tree, &mut policy, flags, &cluster)?;
    notes.extend(guess.iter().map(Guess::note));
    let selection = Selection::of(&folder, &policy, flags, &cluster, &mut notes)?;
    let skips_kinds = selection.skips_kinds;
    let mut planning = Planning {
        cluster: &cluster,
        checkout: &checkout,
        tree,
        folder,
        policy,
        encryption,
    };
    let mut live = Live::read(selection, &mut planning, &progress)?;
    if let Some(guess) = &guess {
        guess.check(&live, flags)?;
    }

    progress.set("reading the appliers".to_owned());
    let applied_by = match flags.ignore_appliers {
        true => Some(crds::git_target::AppliedBy::None),
        false => target.and_then(|target| target.spec.applied_by),
    };
    let appliers = Appliers::find(&live, &planning, &checkout, applied_by)?;
    progress.set(format!("comparing {} objects", live.objects.len()));
    let mut outcome = planning.run(&mut live, &appliers)?;

    if let FolderVerdict::Accepted(facts) = &mut outcome.folder {
        // The selection's notes name these kinds.
        facts.unknown_kinds = 0;
    }
    let mut plan = report(&planning.policy, &types, tree, &outcome)?;
    for (reported, edit) in plan.edits.iter_mut().zip(&outcome.edits) {
        let redacted = redacted_diff::diff_file(tree, edit, &planning.policy.catalog);
        if let Some(diff) = redacted.map_err(unread)? {
            reported.diff = diff;
        }
    }
    plan.diagnostics
        .extend([notes, appliers.notes(), Vec::from_iter(live.note())].concat());
    if live.documented.is_empty() && !outcome.retained.is_empty() {
        let note = "the cluster has none of the folder's objects; check --context and -n";
        plan.diagnostics.push(note.to_owned());
    }
    let is_complete = live.unlisted.is_empty()
        && !(flags.strict && (skips_kinds || has_skipped(&live, &outcome)));
    plan.left_out.extend(live.left_out);
    let counts = Counts {
        left_out: plan.left_out.len() + live.undocumented.len(),
        ..outcome.counts()
    };
    plan.counts = counts.into();
    if flags.output == ComparisonOutput::Json {
        plan.left_out.extend(live.undocumented);
    }
    let report = DiffReport {
        plan,
        appliers: appliers.names(),
        unlisted: live.unlisted,
    };
    Ok(Comparison {
        checkout,
        files: tree.files.clone(),
        edits: outcome.edits,
        counts,
        is_complete,
        report,
    })
}
