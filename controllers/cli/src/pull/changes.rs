//! Names the objects that differ, with the tools that wrote their live values.

use anyhow::Result;
use manifests::plan::RenderedFolder;
use manifests::{Decision, Outcome};
use model::capture::Origin;
use model::fields::{Ownership, diff};
use model::{Author, FieldPath, RefusalCode, RepoPath, ResourceId};
use serde_json::Value;

use super::live::Live;
use super::planning::Planning;
use crate::disk::unread;
use crate::report::{Change, ChangeReport, ObjectReport, WriterReport};

pub(super) fn describe(
    planning: &mut Planning<'_>,
    live: &Live,
    outcome: &Outcome,
) -> Result<Vec<ChangeReport>> {
    let (run, differences) = (planning.run, &outcome.differences);
    let is_ahead = |id: &ResourceId| {
        differences
            .omitted
            .get(id)
            .is_some_and(|refusal| refusal.code == RefusalCode::GitMayBeAhead)
    };
    let report = |id: &ResourceId, change, file: Option<&RepoPath>| ChangeReport {
        object: ObjectReport::of(id),
        kind: run.types.kind(&id.type_id).unwrap_or_default().to_owned(),
        change,
        file: file.map(ToString::to_string),
        fields: differences
            .fields
            .get(id)
            .filter(|_| is_ahead(id) == (change == Change::GitAhead))
            .cloned()
            .unwrap_or_default(),
        writers: Vec::new(),
    };

    let ahead = differences.omitted.iter().filter(|(id, _)| is_ahead(id));
    let mut changes: Vec<_> = ahead
        .map(|(id, refusal)| report(id, Change::GitAhead, refusal.at.as_ref().map(|at| &at.path)))
        .collect();
    changes.extend(
        live.new
            .iter()
            .map(|id| report(id, Change::OnlyInCluster, None)),
    );
    changes.extend(
        outcome
            .retained
            .iter()
            .map(|retained| report(&retained.id, Change::OnlyInGit, Some(&retained.path))),
    );

    let Some(mut folder) =
        RenderedFolder::read(&mut planning.folder, planning.tree, &planning.policy)
            .map_err(unread)?
    else {
        return Ok(changes);
    };

    for one in &outcome.decisions {
        let mut change = match &one.decision {
            Decision::Edited { path } => report(&one.id, Change::Edited, Some(path)),
            Decision::Created { path, .. } => report(&one.id, Change::Created, Some(path)),
            Decision::Removed { path } => report(&one.id, Change::Deleted, Some(path)),
            _ => continue,
        };

        if let Some(listed) = live.listed.get(&one.id) {
            let object = listed.object().value;
            let (owners, object) = (Ownership::of(&object), Value::Object(object));
            let mut fields = vec![FieldPath::default()];
            if let Some((document, differing)) = folder
                .value(&one.id)
                .map_err(unread)?
                .zip(differences.fields.get(&one.id))
            {
                fields = diff(&document, &object, &[&owners]).all();
                // No manager is recorded for a removal.
                fields.retain(|field| field.get(&object).is_some());
                // Where Git is ahead, the known fields are those that are not written.
                fields.retain(|field| match is_ahead(&one.id) {
                    true => !owners.is_applied_client_side(field),
                    false => differing
                        .iter()
                        .any(|text| model::FieldName::from(text.as_str()).overlaps(field)),
                });
            }

            let mut managers: Vec<_> = fields
                .iter()
                .flat_map(|field| owners.managers(field))
                .collect();
            managers.retain(|manager| {
                run.policy.capture.writer(&Author::Operator, Some(manager)) == Origin::Editor
                    && !(*manager == "helm" && run.releases.is_some())
            });
            for entry in object["metadata"]["managedFields"]
                .as_array()
                .into_iter()
                .flatten()
            {
                if let Some(manager) = entry["manager"].as_str().filter(|manager| {
                    managers.contains(manager) && entry["subresource"] != "status"
                }) {
                    change.writers.push(WriterReport {
                        manager: manager.to_owned(),
                        time: entry["time"].as_str().map(str::to_owned),
                    });
                }
            }
        }

        changes.push(change);
    }
    Ok(changes)
}
