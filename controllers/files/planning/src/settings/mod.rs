//! Writes an edit that the files cannot take to the variables, images or patches of its applier.
//!
//! It runs after the plan, on the files with the plan's edits.

mod conflicts;

use std::sync::Arc;

use kustomize::overlay::Overlay;
use manifests::plan::wanted_whole;
use manifests::{DecidedActions, Decision, FileContent, FileEdit, Outcome, Policy};
use model::fields::diff_by_name;
use model::{
    Edit, FieldPath, FileTree, IssueKind, Location, ReadError, Refusal, RefusalCode, ResourceId,
    ServedType,
};
use routes::{Files, Route, Site, Stop, Wish};
use serde_json::Value;

use self::conflicts::{AtTip, Decided, Weighed, weigh};
use crate::autoscalers::{Listed, has_count, replicas};
use crate::doubts::refusal;
use crate::parents::Parents;
use crate::questions::{Cluster, Inputs};
use crate::secrets::Secrets;
use crate::{Planner, charts};

/// What became of one edit.
enum Routed {
    /// The decision of the plan stands.
    Untouched,
    /// Git deploys it, with these further files.
    Written(Files),
    Refused(Refusal),
}

pub(crate) fn plan(
    planner: &mut Planner<'_>,
    inputs: &Inputs<'_, '_>,
    secrets: &mut Secrets,
    outcome: &mut Outcome,
) -> Result<(), ReadError> {
    let policy = &*inputs.policy;
    let Some(readers) = policy
        .readers
        .as_ref()
        .filter(|_| policy.takes_all_routes())
    else {
        return Ok(());
    };
    for edit in DecidedActions::capturing(&inputs.intents).upserts {
        let route = edit.applier().filter(|_| is_edit_of_fields(&edit));
        let Some(route) = route.and_then(|it| Route::of(readers, it)) else {
            continue;
        };
        if !needs_route(&route, edit.id(), planner.tree, outcome) {
            continue;
        }

        let overlay = Overlay::new(planner.tree, &charts::contents(&outcome.edits));
        let mut router = Router {
            planner,
            policy,
            route: &route,
            tree: overlay.tree(),
            outcome,
            decided: None,
        };
        let (routed, decided) = (router.route(&edit, secrets), router.decided);
        let routed = routed.or_else(|stop| refused(edit.id(), stop, outcome))?;
        let mut rest = edit.changed_fields().unwrap_or_default().to_vec();
        rest.retain(|it| decided.iter().all(|by| !by.skipped.contains(it)));
        record(routed, &Arc::new(edit.only(rest)), planner, outcome);
        if let Some(decided) = decided {
            decided.record(edit.id(), outcome);
        }
    }
    Ok(())
}

fn is_edit_of_fields(edit: &Edit) -> bool {
    let fields = edit.changed_fields().unwrap_or_default();
    !edit.is_sensitive()
        && edit.other_applier().is_none()
        && !fields.is_empty()
        && fields.iter().all(|it| it.parent().is_some())
}

fn decision_of<'o>(
    outcome: &'o Outcome,
    id: &ResourceId,
) -> Option<(&'o Decision, Option<&'o Refusal>)> {
    let one = outcome.decisions.iter().find(|it| it.id == *id)?;
    Some((&one.decision, outcome.refusal_of(one)))
}

fn is_for_other_readers(refusal: &Refusal) -> bool {
    refusal.issue == Some(IssueKind::WriteFanIn)
}

fn needs_route(route: &Route, id: &ResourceId, tree: FileTree<'_>, outcome: &Outcome) -> bool {
    let known = || route.parent.known_document(&route.child, tree.files);
    match decision_of(outcome, id) {
        Some((_, Some(refusal))) => {
            is_for_other_readers(refusal) || refusal.code == RefusalCode::SuppliedByApplier
        }
        // The plan has used the live applier, which may lack an override that this edit takes back.
        Some((decision @ (Decision::NoChange | Decision::Edited { .. }), None)) => match known() {
            Some((_, document)) => route.is_ahead(document),
            None => matches!(decision, Decision::NoChange),
        },
        _ => false,
    }
}

pub(crate) fn differ(field: &FieldPath, one: &Value, other: &Value) -> bool {
    match (field.get(one), field.get(other)) {
        (Some(one), Some(other)) => !yaml::same(one, other),
        (one, other) => one.is_some() != other.is_some(),
    }
}

/// The work on one edit.
struct Router<'r, 'p> {
    planner: &'r mut Planner<'p>,
    policy: &'r Policy,
    route: &'r Route,
    tree: FileTree<'r>,
    outcome: &'r Outcome,
    decided: Option<Decided>,
}

impl Router<'_, '_> {
    fn route(&mut self, edit: &Edit, secrets: &mut Secrets) -> Result<Routed, Stop> {
        let (id, kind, tree) = (edit.id(), &*edit.served().kind, self.tree);
        let (namespace, name) = (
            id.namespace.as_ref().map(|it| it.as_str()),
            id.name.as_str(),
        );
        let live = self.planner.live;
        let mut parents = self
            .planner
            .helm
            .as_mut()
            .map(|it| Parents::new(&mut *it.program, live));
        let Some((_, document)) = self
            .route
            .document(tree, parents.as_mut().map(|it| it as _))?
        else {
            return Ok(Routed::Untouched);
        };
        let deployed = self.route.deploy(tree, Some(&document))?;
        let object = deployed
            .as_ref()
            .and_then(|it| it.find(kind, namespace, name));
        let Some(object) =
            object.filter(|it| it.value["apiVersion"] == *edit.served().api_version())
        else {
            return Ok(Routed::Untouched);
        };
        let before = &object.value;
        let Some(edit) = self.with_count(edit, before) else {
            return Ok(Routed::Untouched);
        };

        let maker = |edit: &Edit, defaults: &manifests::plan::Defaults| {
            let (own, defaults) = (edit.clone(), defaults.clone());
            move |rendered: &Value| {
                let mut wanted = rendered.clone();
                own.copy_changes(&mut wanted, &wanted_whole(rendered, &own, &defaults));
                wanted
            }
        };
        let after = maker(&edit, &self.policy.defaults)(before);
        let mut open = diff_by_name(before, &after);
        open.retain(|it| differ(it, before, &after));
        if open.is_empty() {
            return Ok(Routed::Written(Files::new()));
        }

        let mut changed = edit.changed_fields().unwrap_or_default().to_vec();
        changed.retain(|it| open.iter().any(|own| own.overlaps(it)));
        let tip = AtTip {
            tree,
            readers: &self.policy.find_readers(tree, None)?,
            deployed: before,
        };
        let edit = match weigh(self.planner, self.policy, &edit.only(changed), &tip) {
            Ok(Weighed::Unknown) => return Ok(Routed::Untouched),
            Ok(Weighed::NotFromGit(refusal)) => return Ok(Routed::Refused(refusal)),
            Ok(Weighed::Decided(decided)) => self.decided.insert(decided).written.take(),
            Err(helm::carrier::Stop::Read(error)) => return Err(error.into()),
            Err(helm::carrier::Stop::Refused(failure)) => return Err(Stop::Waits(failure.message)),
        };
        let Some(edit) = edit else {
            return Ok(Routed::Written(Files::new()));
        };
        let make = maker(&edit, &self.policy.defaults);
        let after = make(before);
        if let Some(refusal) =
            secrets.refuse_change(self.planner, self.policy, &edit, [before, &after])?
        {
            return Ok(Routed::Refused(refusal));
        }

        let bare = self.route.deploy(tree, None)?;
        let in_files = bare.as_ref().and_then(|it| it.find(kind, namespace, name));
        let has_other_readers = decision_of(self.outcome, id)
            .and_then(|it| it.1)
            .is_some_and(is_for_other_readers);
        let may_override = |field: &FieldPath| {
            let mut supplied = self.outcome.supplied.iter();
            let is_supplied = supplied.any(|(of, it)| of == id && it.overlaps(field));
            (has_other_readers && !is_supplied)
                || in_files.is_some_and(|it| differ(field, &it.value, before))
        };

        let Planner {
            folder,
            cluster,
            helm,
            ..
        } = &mut *self.planner;
        let (policy, readers) = (self.policy, self.policy.find_readers(tree, None)?);
        let wish = Wish {
            kind,
            namespace,
            name,
            edit: Arc::new(make),
            may_override: &may_override,
            accepts: &mut |old, new| {
                cluster
                    .as_deref_mut()
                    .is_some_and(|it| is_live(it, policy, id, [old, new]))
            },
        };
        let site = Site {
            tree,
            folder,
            policy,
            readers: &readers,
        };
        let mut parents = helm.as_mut().map(|it| Parents::new(&mut *it.program, live));
        let files = self
            .route
            .write_object(site, parents.as_mut().map(|it| it as _), wish)?;
        Ok(Routed::Written(files))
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
}

/// Whether a live object beside the edited one has a change already, so that it is no side effect.
fn is_live(
    cluster: &mut dyn Cluster,
    policy: &Policy,
    edited: &ResourceId,
    [old, new]: [&Value; 2],
) -> bool {
    let text = |it: &'_ Value| it.as_str().unwrap_or_default().to_owned();
    let (api_version, metadata) = (text(&new["apiVersion"]), &new["metadata"]);
    let group = api_version.split_once('/').unwrap_or_default().0;
    let served = policy
        .catalog
        .find(group, &text(&new["kind"]))
        .filter(|it| !it.sensitive);
    let namespace = edited.namespace.as_ref().filter(|it| {
        metadata
            .get("namespace")
            .is_none_or(|own| own == it.as_str())
    });
    let Some((served, namespace)) = served.zip(namespace) else {
        return false;
    };

    let served = ServedType {
        type_id: served.type_id.clone(),
        version: api_version
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .to_owned(),
        kind: text(&new["kind"]),
        namespaced: true,
        sensitive: false,
    };
    let found = cluster.list(&served, Some(namespace), Some(&text(&metadata["name"])));
    found.iter().flatten().any(|object| {
        let live = wanted_whole(new, &object.scaled_by_hand(), &policy.defaults);
        !object.is_paused()
            && diff_by_name(old, new)
                .iter()
                .all(|it| !differ(it, new, &live))
    })
}

/// Adds why the settings take no edit to the refusal of the plan.
fn refused(id: &ResourceId, stop: Stop, outcome: &Outcome) -> Result<Routed, ReadError> {
    let earlier = decision_of(outcome, id).and_then(|it| it.1);
    let unwritten = format!("the change of {id} is not written");
    Ok(Routed::Refused(match stop {
        Stop::Read(error) => return Err(error),
        Stop::Waits(reason) => Refusal {
            waits: true,
            ..refusal(
                RefusalCode::AppliersUnknown,
                id,
                &reason,
                "the edit waits and is tried again",
            )
        },
        Stop::Refused(obstacle) => {
            let mut result = earlier.cloned().unwrap_or_else(|| {
                refusal(
                    RefusalCode::SuppliedByApplier,
                    id,
                    &unwritten,
                    &obstacle.remedy,
                )
            });
            result.message = format!(
                "{}; its applier's settings cannot take it, because {}",
                result.message, obstacle.reason
            );
            if let Some(path) = obstacle.file {
                result.at = Some(Location {
                    path,
                    line: obstacle.line,
                    field: None,
                });
                result.remedy = obstacle.remedy;
            }
            result
        }
    }))
}

fn record(routed: Routed, edit: &Arc<Edit>, planner: &Planner<'_>, outcome: &mut Outcome) {
    let id = edit.id();
    let Some(at) = outcome.decisions.iter().position(|it| it.id == *id) else {
        return;
    };
    let is_partly_written = matches!(outcome.decisions[at].decision, Decision::Edited { .. });
    let files = match routed {
        Routed::Untouched => return,
        Routed::Refused(mut refusal) => {
            // The route was tried for the fields that the folder does not take.
            if let Some(earlier) = decision_of(outcome, id).and_then(|it| it.1) {
                refusal.fields.clone_from(&earlier.fields);
            }
            outcome.differences.of_fields.insert(0, refusal.clone());
            match is_partly_written {
                true => drop(outcome.partly_refused.insert(id.clone(), refusal)),
                false => outcome.decisions[at].decision = Decision::refused(refusal),
            }
            return;
        }
        Routed::Written(files) => files,
    };

    let of_fields = &mut outcome.differences.of_fields;
    of_fields.retain(|refusal| refusal.object.as_ref() != Some(id));
    outcome.partly_refused.remove(id);
    outcome.supplied.retain(|(of, _)| of != id);
    outcome.explanations.objects.remove(id);
    outcome.differences.opaque.remove(id);
    let Some(path) = files.keys().next().cloned() else {
        if !is_partly_written {
            outcome.decisions[at].decision = Decision::NoChange;
        }
        return;
    };

    // The message is then made of all fields of the edit.
    outcome.differences.changes.remove(id);
    outcome
        .differences
        .in_settings
        .insert(id.clone(), path.clone());
    outcome.decisions[at].decision = Decision::Edited { path };
    outcome.decided.upserts.retain(|it| it.id() != id);
    outcome.decided.upserts.push(Arc::clone(edit));
    outcome.is_plain_folder = false;
    for (path, bytes) in files {
        outcome.edits.retain(|it| it.path != path);
        outcome.edits.push(FileEdit {
            held_secret: planner
                .folder
                .accept()
                .is_ok_and(|it| it.holds_secret(&path)),
            content: bytes.map_or(FileContent::Removed, FileContent::Plain),
            path,
        });
    }
    outcome
        .edits
        .sort_by(|one, other| one.path.cmp(&other.path));
}
