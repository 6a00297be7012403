//! Why a proposal does not verify, and what the next plan does about it.

use std::collections::BTreeMap;

use manifests::plan::Rejected;
use manifests::{DecidedActions, Decision, Outcome};
use model::{Actor, FieldPath, Location, Refusal, RefusalCode, RefusalScope, RepoPath, ResourceId};

use crate::Obstacle;

#[derive(Debug)]
pub enum Rejection {
    /// An apply would undo these fields, fail because of them, or change more with them.
    Fields(ResourceId, Vec<FieldPath>),
    Object(ResourceId, Box<Refusal>),
    /// No single change is known to be the cause.
    Files(Obstacle),
}

impl Rejection {
    pub(super) fn of_object(id: &ResourceId, obstacle: &Obstacle) -> Self {
        Self::Object(id.clone(), Box::new(refusal(id, obstacle)))
    }

    /// Has a change wait for a render that may succeed later.
    pub fn waiting(id: &ResourceId, reason: &str) -> Self {
        let refusal = Refusal {
            code: RefusalCode::AppliersUnknown,
            message: reason.to_owned(),
            remedy: "the edit waits and is tried again".to_owned(),
            waits: true,
            ..refusal(id, &Obstacle::new(reason))
        };
        Self::Object(id.clone(), Box::new(refusal))
    }
}

/// Records the rejections of a plan, and returns whether to plan again. If that would give the same files, the plan
/// loses all of its writes instead: a rejected plan is never committed.
pub fn reject(rejections: Vec<Rejection>, outcome: &mut Outcome, rejected: &mut Rejected) -> bool {
    if rejections.is_empty() {
        return false;
    }
    let (mut by_object, mut refused) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for rejection in rejections {
        match rejection {
            Rejection::Fields(id, fields) => by_object.entry(id).or_default().extend(fields),
            Rejection::Object(id, refusal) => refused.push((id, *refusal)),
            Rejection::Files(obstacle) => {
                let suspects = suspects(outcome, obstacle.file.as_ref()).into_iter();
                refused.extend(suspects.map(|id| (id.clone(), refusal(id, &obstacle))));
            }
        }
    }

    let unproven = Obstacle::new("an apply would not give that result");
    let (known, mut has_new_fields) = (rejected.objects.len(), false);
    for (id, fields) in by_object {
        match rejected.add_fields(&id, fields) {
            true => has_new_fields = true,
            // The last plan could not leave those fields out.
            false => refused.push((id.clone(), refusal(&id, &unproven))),
        }
    }
    rejected.objects.extend(refused);

    let will_differ = has_new_fields || rejected.objects.len() > known;
    if !will_differ {
        withdraw(outcome, &unproven);
    }
    will_differ
}

/// Returns the objects that are written to a file, or else in its directory, or else all that are written.
fn suspects<'o>(outcome: &'o Outcome, file: Option<&RepoPath>) -> Vec<&'o ResourceId> {
    let decisions = outcome.decisions.iter();
    let mut all =
        Vec::from_iter(decisions.filter_map(|one| Some((&one.id, written_file(&one.decision)?))));
    let distance = |own: &RepoPath| match file {
        Some(file) if file == own => 0,
        Some(file) if file.parent().contains(own) => 1,
        _ => 2,
    };
    let nearest = all.iter().map(|(_, own)| distance(own)).min();
    all.retain(|(_, own)| Some(distance(own)) == nearest);
    all.into_iter().map(|(id, _)| id).collect()
}

fn withdraw(outcome: &mut Outcome, obstacle: &Obstacle) {
    outcome.edits.clear();
    outcome.decided = DecidedActions::default();
    for one in &mut outcome.decisions {
        if written_file(&one.decision).is_some() {
            one.decision = Decision::refused(refusal(&one.id, obstacle));
        }
    }
}

fn written_file(decision: &Decision) -> Option<&RepoPath> {
    match decision {
        Decision::Edited { path } | Decision::Created { path, .. } | Decision::Removed { path } => {
            Some(path)
        }
        _ => None,
    }
}

fn refusal(id: &ResourceId, obstacle: &Obstacle) -> Refusal {
    Refusal {
        code: RefusalCode::WriteBoundaryRefused,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: obstacle.file.clone().map(|path| Location {
            path,
            line: obstacle.line,
            field: None,
        }),
        actor: Actor::Author,
        message: format!(
            "the change of {id} is not written, because {}",
            obstacle.reason
        ),
        remedy: obstacle.remedy.clone(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}
