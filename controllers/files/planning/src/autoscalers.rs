//! Keeps replica counts and autoscalers apart in a folder that people own. Each apply restores a count that Git has.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::{Decision, RenderedFolder, autoscaler_type, scales};
use manifests::{Intent, Outcome, Policy};
use model::{
    DesiredObject, Edit, FieldPath, Namespace, ReadError, Refusal, RefusalCode, ResourceId,
};
use serde_json::Value;

use crate::doubts::refusal;
use crate::planner::Planner;
use crate::questions::{Cluster, Inputs};

/// Takes the counts out of the intents that the plan would add to autoscaled workloads. Returns whether there are any.
pub(crate) fn leave_out_new_counts(
    planner: &mut Planner<'_>,
    outcome: &Outcome,
    inputs: &mut Inputs<'_, '_>,
) -> Result<bool, ReadError> {
    if !inputs.policy.is_owned() {
        return Ok(false);
    }
    let counted = Vec::from_iter(written(outcome).filter(|object| has_count_to_write(object)));
    if counted.is_empty() {
        return Ok(false);
    }
    let Some(mut folder) = RenderedFolder::read(planner.folder, planner.tree, &inputs.policy)?
    else {
        return Ok(false);
    };

    let (mut listed, mut left_out) = (Listed::default(), BTreeSet::new());
    for object in counted {
        let (id, document) = (object.id(), folder.value(object.id())?);
        let is_new = document.is_none();
        let document = document.unwrap_or_else(|| serde_json::json!({}));
        let is_persons = has_count(&folder.matching(&document, object));
        if has_count(&document) || !(is_persons || is_new) {
            continue;
        }
        let report = match planner
            .cluster
            .as_deref_mut()
            .map(|cluster| listed.targets(cluster, object))
        {
            Some(Some(true)) => autoscaled(id, listed.name_of(object)),
            Some(None) if !is_new => unknown(id),
            None if has_autoscaler_in_git(&mut folder, outcome, object)? => autoscaled(id, None),
            Some(_) | None => continue,
        };
        inputs
            .omitted_counts
            .extend(is_persons.then(|| (id.clone(), report)));
        left_out.insert(id);
    }
    if left_out.is_empty() {
        return Ok(false);
    }

    // A replay may meet a commit that has replaced the count by an autoscaler.
    let objects = inputs
        .intents
        .to_mut()
        .iter_mut()
        .flat_map(Intent::edits_mut);
    for object in objects.filter(|object| left_out.contains(object.id())) {
        *object = Arc::new(object.map_object(|live| live.without_replicas()));
    }
    Ok(true)
}

/// Reports the counts that were left out, and warns of new autoscalers whose workloads have a count in Git.
pub(crate) fn report(
    planner: &mut Planner<'_>,
    inputs: &mut Inputs<'_, '_>,
    outcome: &mut Outcome,
) -> Result<(), ReadError> {
    for (id, report) in std::mem::take(&mut inputs.omitted_counts) {
        outcome
            .differences
            .fields
            .entry(id.clone())
            .or_default()
            .push(replicas().to_string());
        outcome.differences.of_fields.push(report.clone());
        outcome.differences.omitted.entry(id).or_insert(report);
    }
    outcome.differences.autoscaler_conflicts = conflicts(planner, &inputs.policy, outcome)?;
    Ok(())
}

/// The live autoscalers of the namespaces that were asked about.
#[derive(Default)]
pub(crate) struct Listed(BTreeMap<Namespace, Option<Vec<DesiredObject>>>);

impl Listed {
    /// Returns whether an autoscaler targets a workload; `None` if they cannot be listed.
    pub(crate) fn targets(
        &mut self,
        cluster: &mut dyn Cluster,
        workload: &DesiredObject,
    ) -> Option<bool> {
        let Some(namespace) = &workload.id().namespace else {
            return Some(false);
        };
        let list = || {
            cluster
                .autoscalers(&autoscaler_type(), Some(namespace))
                .ok()
        };
        let autoscalers = self
            .0
            .entry(namespace.clone())
            .or_insert_with(list)
            .as_ref()?;
        Some(
            autoscalers
                .iter()
                .any(|autoscaler| scales(autoscaler, workload)),
        )
    }

    /// Returns the name of an autoscaler that [`targets`](Self::targets) has found.
    pub(crate) fn name_of(&self, workload: &DesiredObject) -> Option<&str> {
        let listed = self.0.get(workload.id().namespace.as_ref()?)?.as_ref()?;
        let autoscaler = listed.iter().find(|it| scales(it, workload))?;
        Some(autoscaler.id().name.as_str())
    }
}

pub(crate) fn autoscaled(id: &ResourceId, autoscaler: Option<&str>) -> Refusal {
    let mut report = refusal(
        RefusalCode::Autoscaled,
        id,
        "the replica count is not added to Git, because an autoscaler targets the workload and each apply would overrule it",
        "change the minimum or maximum of the autoscaler instead",
    );
    report.fields.push(model::RefusedField {
        name: (&replicas()).into(),
        culprit: autoscaler.map(|name| model::Culprit::Autoscaler(name.to_owned())),
    });
    report
}

pub(crate) fn unknown(id: &ResourceId) -> Refusal {
    let report = refusal(
        RefusalCode::AutoscalersUnknown,
        id,
        "the replica count is not written, because the autoscalers of the namespace cannot be listed",
        "set the count in Git, or use a cluster connection that may list horizontalpodautoscalers",
    );
    report.of_fields([&replicas()])
}

pub(crate) fn has_count(object: &Value) -> bool {
    !object["spec"]["replicas"].is_null()
}

pub(crate) fn replicas() -> FieldPath {
    FieldPath::of_keys(&["spec", "replicas"])
}

fn conflicts(
    planner: &mut Planner<'_>,
    policy: &Policy,
    outcome: &Outcome,
) -> Result<BTreeMap<ResourceId, String>, ReadError> {
    let mut found = BTreeMap::new();
    for autoscaler in
        written(outcome).filter(|object| policy.is_owned() && is_autoscaler(object.id()))
    {
        let (id, live) = (autoscaler.id(), Value::Object(autoscaler.value()));
        let Some(mut folder) = RenderedFolder::read(planner.folder, planner.tree, policy)? else {
            break;
        };
        let (kind, name) = scale_target(&live);
        if folder
            .value(id)?
            .is_some_and(|old| scale_target(&old) == (kind, name))
        {
            continue;
        }
        for workload in folder.objects() {
            if workload.namespace == id.namespace
                && workload.name.as_str() == name
                && folder
                    .value(&workload)?
                    .is_some_and(|document| document["kind"] == kind && has_count(&document))
            {
                let warning = format!(
                    "{id} scales {workload}, whose replica count is in Git, so each apply overrules the autoscaler; remove the count in Git"
                );
                found.insert(id.clone(), warning);
            }
        }
    }
    Ok(found)
}

pub(crate) fn written(outcome: &Outcome) -> impl Iterator<Item = &Arc<Edit>> {
    let decisions = outcome.decisions.iter();
    let written = decisions.filter(|one| {
        matches!(
            one.decision,
            Decision::Edited { .. } | Decision::Created { .. }
        )
    });
    let ids = BTreeSet::from_iter(written.map(|one| &one.id));
    outcome
        .decided
        .upserts
        .iter()
        .filter(move |object| ids.contains(object.id()))
}

fn has_count_to_write(object: &Edit) -> bool {
    let is_changed = |fields: &[FieldPath]| fields.iter().any(|field| field.overlaps(&replicas()));
    object.changed_fields().is_none_or(is_changed) && has_count(&object.value().into())
}

fn has_autoscaler_in_git(
    folder: &mut RenderedFolder<'_>,
    outcome: &Outcome,
    workload: &DesiredObject,
) -> Result<bool, ReadError> {
    let removals = &outcome.decided.removals;
    let found = autoscalers_in_git(folder, workload)?;
    Ok((found.iter()).any(|(id, _)| removals.iter().all(|removal| removal.id != *id)))
}

/// Compares a workload's count with the minimum of its autoscaler in Git. Returns `None` if Git has none.
pub(crate) fn compare_with_minimum(
    folder: &mut RenderedFolder<'_>,
    workload: &DesiredObject,
) -> Result<Option<Ordering>, ReadError> {
    let count = Value::from(workload.scaled_by_hand().value())["spec"]["replicas"].as_u64();
    let minimum = autoscalers_in_git(folder, workload)?.pop().map(|(_, it)| {
        // The second is KEDA's name, which scales to zero by itself.
        let keys = ["minReplicas", "minReplicaCount"];
        let given = keys.into_iter().find_map(|key| it["spec"][key].as_u64());
        given.unwrap_or(u64::from(it["kind"] != "ScaledObject"))
    });
    Ok(count.zip(minimum).map(|(count, it)| count.cmp(&it)))
}

fn autoscalers_in_git(
    folder: &mut RenderedFolder<'_>,
    workload: &DesiredObject,
) -> Result<Vec<(ResourceId, Value)>, ReadError> {
    let target = (workload.served().kind.as_str(), workload.id().name.as_str());
    let mut found = Vec::new();
    for id in folder.objects() {
        if is_autoscaler(&id)
            && id.namespace == workload.id().namespace
            && let Some(autoscaler) = folder.value(&id)?
            && scale_target(&autoscaler) == target
        {
            found.push((id, autoscaler));
        }
    }
    Ok(found)
}

fn is_autoscaler(id: &ResourceId) -> bool {
    matches!(
        (&*id.type_id.group, &*id.type_id.resource),
        ("autoscaling", "horizontalpodautoscalers") | ("keda.sh", "scaledobjects")
    )
}

/// Returns the kind and the name. Only KEDA may omit the kind.
fn scale_target(autoscaler: &Value) -> (&str, &str) {
    let target = &autoscaler["spec"]["scaleTargetRef"];
    (
        target["kind"].as_str().unwrap_or("Deployment"),
        target["name"].as_str().unwrap_or_default(),
    )
}
