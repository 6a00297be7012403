//! Finds the writes of a plan that would put a value from an applier's Secret into Git readable.
//!
//! It looks at the result, so the cluster is asked only about objects that change, and kept tokens, refused fields and
//! conversions to another API version are accounted for.

use std::collections::{BTreeMap, BTreeSet};

use manifests::plan::RenderedFolder;
use manifests::{DecidedActions, Intent, Outcome};
use model::{DesiredObject, FieldPath, Namespace, ReadError, Refusal, RefusalCode, ResourceId};
use serde_json::Value;

use crate::Planner;
use crate::doubts::refusal;
use crate::guard::{MIN_SECRET_LENGTH, contains};
use crate::questions::Inputs;

/// Returns the objects that must be left out, each with its report.
pub(crate) fn revealing_writes(
    planner: &mut Planner<'_>,
    Inputs {
        intents, policy, ..
    }: &Inputs<'_, '_>,
    outcome: &Outcome,
) -> Result<BTreeMap<ResourceId, Refusal>, ReadError> {
    let (mut found, sharing) = (BTreeMap::new(), policy.sharing.as_ref());
    let may_substitute = sharing.is_none_or(|it| it.substitutes || it.has_no_applier);
    let Some(cluster) = planner
        .cluster
        .as_mut()
        .filter(|_| may_substitute && !outcome.decided.upserts.is_empty())
    else {
        return Ok(found);
    };
    // The decided objects of a shared folder may have lost their marks.
    let given = DecidedActions::capturing(intents).upserts;
    let marks = BTreeMap::from_iter(given.iter().filter_map(|it| Some((it.id(), it.applier()?))));
    let own = Vec::from_iter(sharing.iter().flat_map(|it| &it.builds).map(|it| &it.owner));
    let appliers_of = |id: &ResourceId| {
        marks
            .get(id)
            .copied()
            .into_iter()
            .chain(own.iter().copied())
    };
    let encrypted = BTreeSet::from_iter(outcome.encrypted.iter().map(|it| &it.id));
    let readable = outcome
        .decided
        .upserts
        .iter()
        .filter(|it| !it.is_sensitive() && !encrypted.contains(it.id()));

    let owners = BTreeSet::from_iter(readable.clone().flat_map(|it| appliers_of(it.id())));
    let mut secrets = BTreeMap::from_iter(
        owners
            .into_iter()
            .map(|it| (it, cluster.substituted_secrets(it))),
    );
    // A replayed write has passed this check once.
    let is_replay = matches!(**intents, [Intent::Replay(_)]);
    secrets.retain(|_, it| {
        it.as_ref().map_or(!is_replay, |it| {
            !it.values.is_empty() || !it.unreadable.is_empty()
        })
    });
    if secrets.is_empty() {
        return Ok(found);
    }
    let Some(mut folder) = RenderedFolder::read(planner.folder, planner.tree, policy)? else {
        return Ok(found);
    };
    for object in readable {
        let id = object.id();
        let (before, after) = documents(&mut folder, object, outcome)?;
        let is_whole = !folder.contains(id)
            || object
                .changed_fields()
                .is_none_or(|it| it.contains(&FieldPath::default()));
        let is_added = |it: &str| {
            it.len() >= MIN_SECRET_LENGTH && contains(&after, it) && !contains(&before, it)
        };
        for (owner, secrets) in appliers_of(id).filter_map(|it| Some((it, secrets.get(it)?))) {
            let namespace = id.namespace.as_ref().map_or("", Namespace::as_str);
            let (verb, cause, remedy) = match secrets {
                // Anybody can set a mark. An answer that depends on the values would confirm guesses of them.
                Ok(it)
                    if !own.contains(&owner)
                        && it
                            .namespaces
                            .as_ref()
                            .is_some_and(|all| !all.contains(namespace)) =>
                {
                    (
                        "may have",
                        ", and its inventory lacks the object's namespace".to_owned(),
                        "remove the labels of that Kustomization, or wait for its apply and set the annotation reconcile.configbutler.ai/requestedAt on the GitTarget",
                    )
                }
                Ok(it) if it.values.iter().any(|it| is_added(it.expose())) => (
                    "has",
                    String::new(),
                    "move the value into a Secret, or list its field or the object in spec.exclude",
                ),
                Ok(_) if !is_whole || marks.get(id) != Some(&owner) => continue,
                Ok(it) if it.unreadable.is_empty() => continue,
                Ok(it) => (
                    "may have",
                    format!(" that cannot be read: {}", it.unreadable.join(", ")),
                    READ_AGAIN,
                ),
                Err(error) => (
                    "may have",
                    format!(", which cannot be checked: {error}"),
                    READ_AGAIN,
                ),
            };
            let message =
                format!("the object {verb} a value that {owner} substitutes from a Secret{cause}");
            found.insert(
                id.clone(),
                refusal(RefusalCode::SubstitutedSecret, id, &message, remedy),
            );
        }
    }
    Ok(found)
}

const READ_AGAIN: &str = "once the operator can get the Secret, set the annotation reconcile.configbutler.ai/requestedAt on the GitTarget";

/// Returns the object's document before and after the write. Its namespace counts as known.
fn documents(
    folder: &mut RenderedFolder<'_>,
    object: &DesiredObject,
    outcome: &Outcome,
) -> Result<(Value, Value), ReadError> {
    let id = object.id();
    let mut before = folder.value(id)?.unwrap_or_default();
    let after = match object.changed_fields() {
        _ if before.is_null() => object.new_document().into(),
        None => folder.matching(&before, object),
        Some(fields) => {
            let (mut after, mut fields) = (before.clone(), fields.to_vec());
            fields.retain(|field| {
                !outcome
                    .supplied
                    .iter()
                    .any(|(of, it)| of == id && it == field)
            });
            object
                .only(fields)
                .copy_changes(&mut after, &folder.matching(&before, object));
            after
        }
    };
    before["metadata"]["namespace"] = id.namespace.as_ref().map(Namespace::as_str).into();
    Ok((before, after))
}
