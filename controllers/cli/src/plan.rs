//! `plan`: shows what mirroring the given objects would change in a directory.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use manifests::folder::RecipientSource;
use manifests::plan::{Differences, FileContent, FileEdit, Omission, Rename};
use manifests::{
    Decision, Encryption, EncryptionContext, Folder, Intent, Outcome, Policy, preview,
};
use model::{ApplierOwner, FileTree, RepoPath, ResourceId};
use planning::{Input, Planner};
use rand::Rng as _;

use super::arguments::{Plan, PlanOutput};
use super::charts::{Helm, HelmSettings, ReleaseReport, add_releases};
use super::disk::{Disk, check_folder, unread};
use super::objects::Types;
use super::plan_inputs::{PlanInputs, read_inputs};
use super::progress::Progress;
use super::report::{
    self, DecisionReport, EditReport, FolderReport, LayoutReport, LeftOutReport, ObjectReport,
    PlanReport,
};
use super::write::write_all;
use super::{Exit, Problem, complain, interrupt, print};

pub(super) fn run(arguments: &Plan) -> Result<Exit, Problem> {
    let inputs = read_inputs(arguments)?;
    check_folder(&arguments.repository).map_err(|problem| format!("--repository {problem}"))?;
    let policy = &inputs.policy;
    let disk = Disk::read(&arguments.repository)?;
    let mut folder = Folder::new(policy.folder.clone());
    let planner = Planner {
        prune_limit: inputs.prune_limit,
        ..Planner::new(&mut folder, disk.tree())
    };
    let encryption = inputs.encryption.as_ref();
    let planning::Plan { outcome, helm, .. } = match policy.edits_helm_values {
        true => plan_with_helm(planner, &inputs, arguments)?,
        false => plan_live_objects(planner, &inputs.intents, policy, encryption)?,
    };
    let mut stale = BTreeMap::new();
    if let Some(encryption) = &inputs.encryption {
        let found = folder.stale_recipients(disk.tree(), &encryption.recipients);
        stale.clone_from(found.map_err(unread)?);
    }
    let mut report = report(policy, &inputs.types, disk.tree(), &outcome)?;
    if arguments.helm.is_on() && report.folder.accepted {
        let settings = arguments
            .helm
            .settings(&arguments.repository, &policy.capture)?;
        let unused = settings.unused_charts(&folder, disk.tree(), inputs.intents);
        report.diagnostics.extend(unused.map_err(unread)?);
    }
    add_releases(&mut report, helm);
    report.refusals.extend(inputs.refused);
    report.left_out.splice(..0, inputs.left_out);
    if inputs.without_managers > 0 {
        report.diagnostics.push(format!(
            "{} object(s) came without managedFields, so an explicit port or address is treated as allocated, \
             autoscaled replicas as set by hand, and most finalizers as a controller's; use kubectl get --show-managed-fields",
            inputs.without_managers
        ));
    }
    report_recipients(&mut report, stale, &outcome.edits, arguments.sops.is_some());
    report
        .diagnostics
        .extend(folder.unreadable_file().map(|it| it.to_string()));
    let verdict = if report.folder.accepted && report.refusals.is_empty() {
        Exit::Fine
    } else {
        Exit::Refused
    };
    answer(&report, arguments.output)?;
    if arguments.write {
        interrupt::after_writing(|| write_all(&arguments.repository, &outcome.edits))?;
    }
    Ok(verdict)
}

fn plan_with_helm<'p>(
    planner: Planner<'_>,
    inputs: &'p PlanInputs,
    arguments: &Plan,
) -> Result<planning::Plan<'p>, Problem> {
    let HelmSettings {
        planner: settings,
        mut runner,
    } = arguments
        .helm
        .settings(&arguments.repository, &inputs.policy.capture)?;
    runner
        .capabilities
        .kube_version
        .clone_from(&arguments.kube_version);
    runner
        .capabilities
        .api_versions
        .clone_from(&arguments.api_versions);
    interrupt::install()?;
    let progress = Progress::start("reading the folder".to_owned());
    let planner = Planner {
        helm: Some(planning::Helm {
            program: &mut Helm::new(runner, progress.into()),
            settings: &settings,
            commits: None,
        }),
        prune_limit: planner.prune_limit,
        ..Planner::new(planner.folder, planner.tree)
    };
    let mut plan = plan_live_objects(
        planner,
        &inputs.intents,
        &inputs.policy,
        inputs.encryption.as_ref(),
    )?;
    if let manifests::FolderVerdict::Accepted(facts) = &mut plan.outcome.folder {
        // Values are written without a CRD, and an object that needs one is refused by name.
        facts.unknown_kinds = 0;
    }
    Ok(plan)
}

/// Plans with this machine's clock and randomness. One plan serves for showing and for writing.
pub(super) fn plan_live_objects<'p>(
    planner: Planner<'_>,
    intents: &[Intent],
    policy: &'p Policy,
    encryption: Option<&Encryption>,
) -> Result<planning::Plan<'p>> {
    let mut random = |bytes: &mut [u8]| rand::rng().fill_bytes(bytes);
    let planner = Planner {
        input: Input::LiveObjects,
        encryption: encryption.map(|encryption| EncryptionContext {
            encryption,
            random: &mut random,
            now: now(),
        }),
        // The cast shortens the lifetime to that of `random`.
        cluster: planner.cluster.map(|it| it as _),
        helm: planner.helm.map(|it| planning::Helm {
            program: it.program,
            settings: it.settings,
            commits: it.commits,
        }),
        ..planner
    };
    planner.plan(intents, policy).map_err(|error| match error {
        planning::Error::Read(error) => unread(error),
        planning::Error::Unanswered(message) => anyhow::Error::msg(message),
    })
}

/// Reports the files that the plan encrypts for new recipients, and those that keep outdated ones.
fn report_recipients(
    report: &mut PlanReport,
    mut stale: BTreeMap<RepoPath, RecipientSource>,
    edits: &[FileEdit],
    has_sops: bool,
) {
    /// How many files a note names.
    const MAX_NAMED: usize = 5;
    for FileEdit { path, content, .. } in edits {
        match (
            content,
            stale.get(path).and_then(|it| it.followed(has_sops)),
        ) {
            (FileContent::Encrypted(_), Some(config)) => {
                report.diagnostics.push(format!(
                    "{path} is now encrypted for the recipients of its creation rule in {config}, with a new data key"
                ));
                stale.remove(path);
            }
            (FileContent::Removed, _) => drop(stale.remove(path)),
            (FileContent::Encrypted(_) | FileContent::Plain(_), _) => {}
        }
    }
    report.stale_recipient_files = stale.keys().map(ToString::to_string).collect();
    let files = &report.stale_recipient_files;
    if !files.is_empty() {
        report.diagnostics.push(format!(
            "{} file(s) are encrypted for other recipients than their creation rule, or the target, names: {}{}; \
             name the recipients in .sops.yaml, then run sops updatekeys and sops rotate on each",
            files.len(),
            files[..files.len().min(MAX_NAMED)].join(", "),
            if files.len() > MAX_NAMED { " and others" } else { "" },
        ));
    }
}

/// Returns the time in milliseconds since 1970 UTC, for the files that state it.
pub(crate) fn now() -> u64 {
    let now = jiff::Timestamp::now().as_millisecond();
    u64::try_from(now).unwrap_or_default()
}

pub(super) fn report(
    policy: &Policy,
    types: &Types,
    tree: FileTree<'_>,
    outcome: &Outcome,
) -> Result<PlanReport> {
    let mut edits = Vec::new();
    for edit in &outcome.edits {
        let action = match (&edit.content, tree.files.get(&edit.path).is_some()) {
            (FileContent::Removed, _) => "delete",
            (FileContent::Plain(_) | FileContent::Encrypted(_), true) => "modify",
            (FileContent::Plain(_) | FileContent::Encrypted(_), false) => "create",
        };
        edits.push(EditReport {
            path: edit.path.to_string(),
            action,
            diff: preview::diff_file(tree, edit).map_err(unread)?,
        });
    }
    let refusals = report::refusals(tree, outcome)?;
    let decisions = outcome.decisions.iter();
    let Differences {
        omitted, opaque, ..
    } = &outcome.differences;
    let mut reasons: BTreeMap<_, _> = decisions
        .filter_map(|one| Some((&one.id, why_left_out(&one.decision)?)))
        .collect();
    reasons.extend(omitted.iter().map(|(id, it)| (id, it.to_string())));
    let left_out = reasons
        .into_iter()
        .map(|(id, reason)| left_out(id, reason, types))
        .collect();
    let facts = match &outcome.folder {
        manifests::FolderVerdict::Accepted(facts) => facts.clone(),
        manifests::FolderVerdict::Refused(_) => manifests::plan::FolderFacts::default(),
    };
    let mut diagnostics = diagnostics(&facts);
    diagnostics.extend(outcome.differences.autoscaler_conflicts.values().cloned());
    diagnostics.extend(outcome.differences.missing_references.iter().cloned());
    diagnostics.extend(outcome.differences.passwords.iter().map(|(id, field)| {
        format!(
            "warning: {field} of {id} gets {}",
            manifests::text_check::passwords::WARNING
        )
    }));
    if !outcome.affected_builds.is_empty() {
        let builds: Vec<&str> = outcome
            .affected_builds
            .iter()
            .map(model::FolderPath::as_str)
            .collect();
        diagnostics.push(format!(
            "these builds outside the folder change too: {}",
            builds.join(", ")
        ));
    }
    let partly_compared = opaque
        .values()
        .filter(|it| !it.digests.contains_key(""))
        .count();
    if partly_compared > 0 {
        diagnostics.push(format!("{partly_compared} object(s) have values that cannot be compared, such as substituted ones"));
    }
    diagnostics.extend(outcome.renames.iter().map(rename_note));
    Ok(PlanReport {
        folder: FolderReport {
            path: policy.folder.to_string(),
            accepted: outcome.folder.is_accepted(),
            issues: report::issues(tree, outcome)?,
            documents: facts.documents,
            files: facts.files,
            layout: LayoutReport::of(&outcome.layout),
            omits_namespace: false,
        },
        edits,
        refusals,
        retained: report::retained(outcome),
        left_out,
        decisions: outcome
            .decisions
            .iter()
            .map(|one| decision(one, omitted.contains_key(&one.id)))
            .collect(),
        counts: outcome.counts().into(),
        stale_recipient_files: Vec::new(),
        helm: Vec::new(),
        diagnostics,
    })
}

fn rename_note(
    Rename {
        object,
        name,
        referrers,
    }: &Rename,
) -> String {
    let note = format!("{object} becomes {name} at the next apply");
    if referrers.is_empty() {
        return note;
    }
    format!("{note}, which also updates {}", referrers.join(", "))
}

/// Reports the documents of a folder that are never touched.
pub(super) fn diagnostics(facts: &manifests::plan::FolderFacts) -> Vec<String> {
    [
        (
            facts.unknown_kinds,
            "documents of a kind that is not known; they are never touched (pass --crds to match them with objects)",
        ),
        (
            facts.without_namespace,
            "documents without a namespace; their objects are refused unless the GitTarget sets serializeNamespace: false",
        ),
        (
            facts.encrypted_identities,
            "documents whose kind, name or namespace is encrypted; they cannot be identified, so they are never \
             touched (encrypt data and stringData only)",
        ),
    ]
    .into_iter()
    .filter(|(count, _)| *count > 0)
    .map(|(count, text)| format!("{count} {text}"))
    .collect()
}

fn why_left_out(decision: &Decision) -> Option<String> {
    let Decision::LeftOut { why } = decision else {
        return None;
    };
    Some(match why {
        Omission::OtherApplier(ApplierOwner::Flux { namespace, name }) => {
            format!("Kustomization/{namespace}/{name} applies it")
        }
        Omission::OtherApplier(ApplierOwner::ArgoCd { instance }) => {
            format!("Application {instance} applies it")
        }
        _ => why.to_string(),
    })
}

fn left_out(id: &ResourceId, reason: String, types: &Types) -> LeftOutReport {
    let kind = types.kind(&id.type_id);
    LeftOutReport {
        object: Some(ObjectReport::of(id)),
        kind: kind.map_or_else(|| id.type_id.to_string(), str::to_owned),
        name: id.name.to_string(),
        reason,
    }
}

fn decision(one: &manifests::plan::ObjectDecision, is_omitted: bool) -> DecisionReport {
    let (decision, file, placement) = match &one.decision {
        Decision::NoChange if is_omitted => ("left-out", None, None),
        Decision::NoChange => ("no-change", None, None),
        Decision::Edited { path } => ("edited", Some(path), None),
        Decision::Created { path, source } => ("created", Some(path), Some(source.as_str())),
        Decision::Removed { path } => ("removed", Some(path), None),
        Decision::Retained { path, .. } => ("retained", Some(path), None),
        Decision::LeftOut { .. } => ("left-out", None, None),
        Decision::Refused(_) => ("refused", None, None),
    };
    DecisionReport {
        object: ObjectReport::of(&one.id),
        decision,
        file: file.map(ToString::to_string),
        placement,
    }
}

fn answer(report: &PlanReport, output: PlanOutput) -> Result<(), Problem> {
    if output == PlanOutput::Json {
        return print_json(report, &report.helm);
    }
    print_remarks(report);
    let diff: String = report.edits.iter().map(|edit| edit.diff.as_str()).collect();
    print(&diff)
}

/// Prints a report, and on standard error what Helm said about these releases.
pub(super) fn print_json(
    report: &impl serde::Serialize,
    releases: &[ReleaseReport],
) -> Result<(), Problem> {
    releases
        .iter()
        .filter_map(ReleaseReport::error_line)
        .for_each(|it| complain(&it));
    print(&(serde_json::to_string_pretty(report).context("cannot print the report")? + "\n"))
}

/// Prints everything but the edits, on standard error.
fn print_remarks(report: &PlanReport) {
    for issue in &report.folder.issues {
        issue.lines().iter().for_each(|line| complain(line));
    }
    for refusal in &report.refusals {
        refusal.lines().iter().for_each(|line| complain(line));
    }
    report
        .helm
        .iter()
        .flat_map(ReleaseReport::lines)
        .for_each(|it| complain(&it));
    for kept in &report.retained {
        complain(&kept.line());
    }
    for left_out in &report.left_out {
        complain(&format!(
            "left out: {} {}: {}",
            left_out.kind, left_out.name, left_out.reason
        ));
    }
    for diagnostic in &report.diagnostics {
        complain(&format!("note: {diagnostic}"));
    }
}
