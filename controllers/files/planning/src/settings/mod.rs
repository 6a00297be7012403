//! Proposes the variables, images or patches of an applier, for the fields that no document deploys.
//!
//! It runs on the files with the edits of the documents. `conflicts` weighs an edit against the history, `side_effects`
//! asks the cluster about other objects, and `outcome` records the result.

mod conflicts;
mod outcome;
mod side_effects;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use deployed::Readers;
use kustomize::overlay::Overlay;
use manifests::plan::{differ, wanted_whole};
use manifests::{DecidedActions, Outcome, Policy};
use model::{Edit, FieldPath, FileTree, IssueKind, ReadError, Refusal, RefusalCode};
use routes::verify::{Goal, ObjectEdit};
use routes::{Files, Route, Site, Stop};
use serde_json::Value;

use self::conflicts::{AtTip, Decided, Weighed, weigh};
pub(crate) use self::outcome::add_files;
use self::outcome::{has_substituted_value, refusal_of};
use crate::Planner;
use crate::autoscalers::{Listed, has_count, replicas};
use crate::doubts::refusal;
use crate::parents::Parents;
use crate::questions::Inputs;
use crate::secrets::Secrets;

/// Why the settings do not take an edit.
enum Declined {
    /// The decision about its document stands.
    NotInSettings,
    Refused(Box<Refusal>),
    Stopped(Stop),
}

impl<T: Into<Stop>> From<T> for Declined {
    fn from(stop: T) -> Self {
        Self::Stopped(stop.into())
    }
}

/// Adds what is written to the outcome, and to the goal that the final files have to meet.
pub(crate) fn plan(
    planner: &mut Planner<'_>,
    inputs: &Inputs<'_, '_>,
    secrets: &mut Secrets,
    (outcome, goal): (&mut Outcome, &mut Goal),
) -> Result<(), ReadError> {
    let policy = &*inputs.policy;
    let readers = policy.readers.as_ref();
    let Some(readers) = readers.filter(|_| policy.takes_all_routes()) else {
        return Ok(());
    };
    for edit in DecidedActions::capturing(&inputs.intents).upserts {
        let applier = edit
            .applier()
            .filter(|_| has_open_fields(&edit, policy, outcome));
        let Some(route) = applier.and_then(|it| Route::of(readers, it)) else {
            continue;
        };
        let overlay = Overlay::new(planner.tree, &outcome.contents());
        let mut proposer = Proposer {
            planner,
            policy,
            readers,
            route: &route,
            tree: overlay.tree(),
            outcome,
            decided: Decided::default(),
        };
        let (id, proposed) = (edit.id(), proposer.propose(&edit, secrets));
        let decided = proposer.decided;
        match proposed {
            Ok(files) => {
                if let Some(written) = &decided.written {
                    goal.add_settings(written, in_any_render(written, policy));
                }
                outcome::accept(decided.rest_of(&edit), files, planner.folder, outcome);
            }
            Err(Declined::NotInSettings) => {}
            Err(Declined::Refused(refusal)) => outcome::refuse(id, *refusal, outcome),
            Err(Declined::Stopped(Stop::Read(error))) => return Err(error),
            Err(Declined::Stopped(Stop::Waits(reason))) => {
                let remedy = "the edit waits and is tried again";
                let waiting = Refusal {
                    waits: true,
                    ..refusal(RefusalCode::AppliersUnknown, id, &reason, remedy)
                };
                outcome::refuse(id, waiting, outcome);
                continue;
            }
            Err(Declined::Stopped(Stop::Refused(obstacle))) => {
                outcome::refuse(id, outcome::with_obstacle(id, obstacle, outcome), outcome);
            }
        }
        decided.record(id, outcome);
    }
    Ok(())
}

/// Returns whether an edit has fields that its document may not take, or would not deploy.
fn has_open_fields(edit: &Edit, policy: &Policy, outcome: &Outcome) -> bool {
    let fields = edit.changed_fields().unwrap_or_default();
    let is_edit_of_fields = !edit.is_sensitive()
        && edit.other_applier().is_none()
        && !fields.is_empty()
        && fields.iter().all(|it| it.parent().is_some());
    if !is_edit_of_fields || policy.rejected.objects.contains_key(edit.id()) {
        return false;
    }
    match refusal_of(outcome, edit.id()) {
        Some(refusal) => {
            is_for_other_readers(refusal) || refusal.code == RefusalCode::SuppliedByApplier
        }
        // The live applier has the edited value, and the settings in Git have another.
        None => {
            policy.rejected.fields.contains_key(edit.id())
                || has_substituted_value(edit.id(), outcome)
        }
    }
}

fn is_for_other_readers(refusal: &Refusal) -> bool {
    refusal.issue == Some(IssueKind::WriteFanIn)
}

fn in_any_render(edit: &Edit, policy: &Policy) -> ObjectEdit {
    let (own, defaults) = (edit.clone(), policy.defaults.clone());
    ObjectEdit {
        kind: edit.served().kind.clone(),
        namespace: edit.id().namespace.as_ref().map(ToString::to_string),
        name: edit.id().name.to_string(),
        apply: Arc::new(move |rendered| {
            let mut wanted = rendered.clone();
            own.copy_changes(&mut wanted, &wanted_whole(rendered, &own, &defaults));
            wanted
        }),
    }
}

/// The work on one edit.
struct Proposer<'r, 'p> {
    planner: &'r mut Planner<'p>,
    policy: &'r Policy,
    readers: &'r Readers,
    route: &'r Route,
    tree: FileTree<'r>,
    outcome: &'r Outcome,
    /// What the rule for conflicts has said.
    decided: Decided,
}

impl Proposer<'_, '_> {
    /// Returns the further files with which Git deploys the edit, as far as no commit is newer.
    fn propose(&mut self, edit: &Edit, secrets: &mut Secrets) -> Result<Files, Declined> {
        let deployed = self.deployed(edit)?.ok_or(Declined::NotInSettings)?;
        let edit = self
            .with_count(edit, &deployed)
            .ok_or(Declined::NotInSettings)?;

        let lacks = |part: &Edit| {
            !in_any_render(part, self.policy)
                .open_in(&deployed)
                .is_empty()
        };
        let changed = edit.changed_fields().unwrap_or_default().iter().cloned();
        let (fields, in_git): (Vec<_>, Vec<_>) =
            changed.partition(|it| lacks(&edit.only(vec![it.clone()])));
        if fields.is_empty() && lacks(&edit) {
            return Err(Declined::NotInSettings);
        } else if fields.is_empty() {
            self.decided = Decided::unchanged(in_git);
            return Ok(Files::new());
        }
        let tip = AtTip {
            tree: self.tree,
            readers: self.readers,
            deployed: &deployed,
        };
        self.decided = match weigh(self.planner, self.policy, &edit.only(fields), &tip)? {
            Weighed::Unknown => return Err(Declined::NotInSettings),
            Weighed::NotFromGit(refusal) => return Err(Declined::Refused(refusal)),
            Weighed::Decided(decided) => *decided,
        };
        let Some(edit) = self.decided.written.clone() else {
            return Ok(Files::new());
        };

        let wanted = in_any_render(&edit, self.policy);
        let states = [&deployed, &(wanted.apply)(&deployed)];
        match secrets.refuse_change(self.planner, self.policy, &edit, states)? {
            Some(refusal) => Err(Declined::Refused(refusal.into())),
            None => Ok(self.search(&edit, &wanted, &deployed)?),
        }
    }

    /// Returns the object as its applier deploys it with its document in these files.
    fn deployed(&mut self, edit: &Edit) -> Result<Option<Value>, Stop> {
        let Planner { helm, live, .. } = &mut *self.planner;
        let mut parents = helm
            .as_mut()
            .map(|it| Parents::new(&mut *it.program, *live));
        let document = (self.route).document(self.tree, parents.as_mut().map(|it| it as _))?;
        let output = document.map(|(_, it)| self.route.output(self.tree, Some(&it)));

        let output = output.transpose()?.flatten();
        let object = output.and_then(|it| in_any_render(edit, self.policy).find_in(&it));
        let has_version = |it: &Value| it["apiVersion"] == *edit.served().api_version();
        Ok(object.map(|it| it.value).filter(has_version))
    }

    /// Returns the edit with a count that may be written; `None` if an autoscaler may have set it, or would fight it.
    fn with_count(&mut self, edit: &Edit, deployed: &Value) -> Option<Edit> {
        let has_new_count = edit.changed_fields()?.contains(&replicas());
        if !has_new_count || (!edit.has_unmanaged_replicas() && has_count(deployed)) {
            return Some(edit.clone());
        }
        let is_autoscaled =
            Listed::default().targets(self.planner.cluster.as_deref_mut()?, edit)?;
        (!is_autoscaled).then(|| edit.map_object(|it| it.scaled_by_hand()))
    }

    fn search(
        &mut self,
        edit: &Edit,
        wanted: &ObjectEdit,
        deployed: &Value,
    ) -> Result<Files, Stop> {
        let (id, policy, outcome) = (edit.id(), self.policy, self.outcome);
        let bare = self.route.output(self.tree, None)?;
        let in_files = bare.and_then(|it| wanted.find_in(&it));
        let has_other_readers = refusal_of(outcome, id).is_some_and(is_for_other_readers);
        let may_override = |field: &FieldPath| {
            let mut supplied = outcome.supplied.iter();
            let is_supplied = supplied.any(|(of, it)| of == id && it.overlaps(field));
            (has_other_readers && !is_supplied)
                || (in_files.as_ref()).is_some_and(|it| differ(field, &it.written, deployed))
        };

        let Planner {
            folder,
            cluster,
            helm,
            live,
            ..
        } = &mut *self.planner;
        let site = Site {
            tree: self.tree,
            folder,
            policy,
            readers: self.readers,
        };
        let mut parents = helm
            .as_mut()
            .map(|it| Parents::new(&mut *it.program, *live));
        let parents = parents.as_mut().map(|it| it as _);
        self.route
            .write_object(site, parents, (wanted, &may_override), &mut |change| {
                let cluster = cluster.as_deref_mut();
                cluster.is_some_and(|it| side_effects::has_change(it, policy, id, change))
            })
    }
}
