//! Converts the outcome of a plan into view results. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use manifests::object_diff::DiffBase;
use manifests::placement::TypeKey;
use manifests::plan::{ObjectDecision, Omission, PlacementSource, RetainedReason};
use manifests::{Decision, FileContent, FileEdit, Intent, Outcome};
use model::{LeftOut, ReadError, Refusal, RefusalScope, RepoPath};
use views::plan_source::{Action, FileAction, Planned};
use writer::cycle::explain;

use crate::input::Input;

/// Returns one answer for each object that is selected or has a document that would be deleted or retained.
pub(crate) fn objects(
    input: &Input,
    outcome: &Outcome,
    base: DiffBase<'_>,
) -> Result<Vec<Planned>, ReadError> {
    let new = |id: &model::ResourceId, action| {
        let served = input.types.get(&id.type_id)?;
        Some(Planned::new(id.clone(), Arc::clone(served), action))
    };
    let mut objects = BTreeMap::new();
    for (id, why) in &input.left_out {
        if let Some(mut planned) = new(id, Action::LeftOut) {
            planned.why = Some(left_out(why));
            objects.insert(id, planned);
        }
    }
    let folder = base.folder.accept().ok();
    let edits: BTreeMap<_, _> = outcome.edits.iter().map(|one| (&one.path, one)).collect();
    // A get for a name that has neither an object nor a document finds nothing.
    let is_absent = matches!(input.intents.as_slice(), [Intent::Replay(_)]);
    // An object that was taken out of the plan has only a report.
    let omitted = &outcome.differences.omitted;
    let undecided = omitted.keys().filter(|id| {
        outcome
            .decisions
            .binary_search_by(|it| it.id.cmp(id))
            .is_err()
    });
    let undecided = Vec::from_iter(undecided.map(|id| ObjectDecision {
        id: id.clone(),
        decision: Decision::NoChange,
    }));
    for one in outcome.decisions.iter().chain(&undecided) {
        if is_absent
            && !omitted.contains_key(&one.id)
            && (one.decision == Decision::NoChange || folder.is_none())
        {
            continue;
        }
        let Some(mut planned) = new(&one.id, Action::None) else {
            continue;
        };
        planned.path = folder.and_then(|folder| Some(folder.find(&one.id)?.path.clone()));
        describe(&mut planned, &one.decision, base);
        let differences = &outcome.differences;
        let refusal = outcome
            .refusal_of(one)
            .or_else(|| differences.omitted.get(&one.id));
        if planned.action == Action::None {
            if refusal.is_some() {
                planned.action = Action::LeftOut;
            } else if let Some(opaque) = differences.opaque.get(&one.id) {
                planned.action = Action::Unknown;
                let message = "Git matches, except for values that cannot be compared with it";
                planned.why = Some((opaque.refusal.code.as_str(), message.to_owned()));
            }
        }
        if let Some(refusal) = refusal {
            let message = format!("{}; {}", refusal.message, refusal.remedy);
            planned.why = Some((refusal.code.as_str(), message));
        }
        if input.is_single {
            add_details(&mut planned, refusal, outcome, base)?;
            planned.compares_content = matches!(input.intents.as_slice(), [Intent::Upsert(_)])
                && (input.compares_live || compares_content(&planned, &one.decision, base));
        } else if matches!(
            planned.action,
            Action::Create | Action::Update | Action::Delete
        ) {
            let edit = planned.path.as_ref().and_then(|path| edits.get(path));
            planned.files.extend(edit.map(|edit| file(edit, base)));
        }
        objects.insert(&one.id, planned);
    }
    Ok(objects.into_values().collect())
}

fn describe(planned: &mut Planned, decision: &Decision, base: DiffBase<'_>) {
    let (action, path) = match decision {
        Decision::NoChange => (Action::None, None),
        Decision::Edited { path } => (Action::Update, Some(path)),
        Decision::Removed { path } => (Action::Delete, Some(path)),
        Decision::Created { path, source } => {
            let placement = &base.policy.placement;
            let template = match source {
                PlacementSource::ByType => placement.template_of(&TypeKey::of(&planned.served)),
                PlacementSource::Default => placement.default_template(),
                PlacementSource::KustomizeRoot | PlacementSource::Builtin => None,
            };
            let template = template.map(|template| template.as_str().to_owned());
            planned.placement = Some((source.as_str(), template));
            (Action::Create, Some(path))
        }
        Decision::Retained { path, reason } => {
            planned.why = Some(retained(*reason));
            (Action::Retained, Some(path))
        }
        Decision::LeftOut { why } => {
            planned.why = Some((why.reason(), format!("{why}; {}", why.remedy())));
            (Action::LeftOut, None)
        }
        Decision::Refused(refusal) => (Action::Refused, refusal.at.as_ref().map(|at| &at.path)),
    };
    planned.action = action;
    planned.path = path.cloned().or(planned.path.take());
}

/// Adds what a plan for this object alone can tell: all its files, the diff and the details of a refusal.
fn add_details(
    planned: &mut Planned,
    refusal: Option<&Refusal>,
    outcome: &Outcome,
    base: DiffBase<'_>,
) -> Result<(), ReadError> {
    for edit in &outcome.edits {
        planned.files.push(file(edit, base));
        planned.diff += &base.diff(Some(&planned.id), edit)?;
    }
    if let Some(refusal) = refusal {
        // The details of a refused folder concern other files, which the permission for this object does not cover.
        let details = outcome.explanations.objects.get(&planned.id);
        let details = details.filter(|_| refusal.scope != RefusalScope::Folder);
        planned.refusal = Some(Box::new(explain(refusal, details, base)));
    }
    Ok(())
}

/// Says whether the decision about a manifest may have come from comparing it with content in Git.
fn compares_content(planned: &Planned, decision: &Decision, base: DiffBase<'_>) -> bool {
    let Ok(folder) = base.folder.accept() else {
        return false;
    };
    // A build can hold an object that a patch deletes, so a folder with builds may know one that it does not make.
    let has_builds = base.folder.renders().next().is_some();
    let is_known =
        has_builds || base.policy.edits_helm_values || folder.find(&planned.id).is_some();
    let is_foreign = matches!(
        decision,
        Decision::LeftOut {
            why: Omission::OtherApplier(_)
        }
    );
    is_known && !is_foreign
}

fn file(edit: &FileEdit, base: DiffBase<'_>) -> (RepoPath, FileAction) {
    let action = match (&edit.content, base.tree.files.get(&edit.path)) {
        (FileContent::Removed, _) => FileAction::Delete,
        (_, Some(_)) => FileAction::Modify,
        (_, None) => FileAction::Create,
    };
    (edit.path.clone(), action)
}

/// Returns the reason and the message for an object that is not mirrored.
pub(crate) fn left_out(why: &LeftOut) -> (&'static str, String) {
    match why {
        LeftOut::ClusterGenerated { what, .. } => {
            ("ClusterGenerated", format!("it is generated: {what}"))
        }
        LeftOut::ControllerOwned { owner } => {
            ("ControllerOwned", format!("it is controlled by {owner}"))
        }
        LeftOut::Excluded => ("Excluded", "the GitTarget excludes it".to_owned()),
        LeftOut::Terminating => ("Terminating", "it is being deleted".to_owned()),
        LeftOut::Malformed { problem } => ("Malformed", problem.clone()),
    }
}

fn retained(reason: RetainedReason) -> (&'static str, String) {
    let (reason, rule) = match reason {
        RetainedReason::PruneNever => ("PruneNever", "prune mode Never keeps its document"),
        RetainedReason::PruneCreated => (
            "PruneCreated",
            "prune mode Created removes only what it has added in the last seven days",
        ),
        RetainedReason::PruneOnEvent => (
            "PruneOnEvent",
            "the prune mode keeps its document unless a deletion is observed",
        ),
    };
    let message = format!("the object is gone or not selected, and {rule}");
    (reason, message)
}
