//! Reduces live objects for a preview or a command, which know no commit that the cluster matched.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{Folder, Intent, Policy};
use model::{DesiredObject, FieldPath, FileTree, ReadError};

use super::evidence::{Differences, Evidence, MAY_BE_OLD, MISSING, expires, hidden_edits};
use crate::autoscalers::replicas;
use crate::{Doubt, Input, Planner};

/// Looks at the files of one commit, and says whether to go on.
pub type VisitCommit<'a> = dyn FnMut(FileTree<'_>) -> Result<ControlFlow<()>, ReadError> + 'a;

/// The commits of a working copy.
pub trait History {
    /// Visits the recent commits of the folder. May block.
    ///
    /// # Errors
    /// Fails if `visit` does.
    fn search(&self, visit: &mut VisitCommit<'_>) -> Result<(), ReadError>;
}

struct Compared<'a> {
    object: &'a mut Arc<DesiredObject>,
    differences: Differences,
    /// The edits that equal kubectl's last-applied manifest.
    last_applied: Vec<FieldPath>,
}

/// Restricts each object that has its field managers to the fields that editors changed. An object without such fields
/// stays in its intent, so that the plan has a decision for it.
pub(crate) fn keep_edits(
    planner: &mut Planner<'_>,
    intents: &mut [Intent],
    policy: &Policy,
) -> Result<Vec<Doubt>, ReadError> {
    let mut policy = policy.clone();
    let namespaces = intents
        .iter_mut()
        .flat_map(Intent::objects_mut)
        .filter_map(|it| it.id().namespace.clone());
    policy.source_namespaces.extend(namespaces.map(Some));
    let Some(mut tip) = RenderedFolder::read(planner.folder, planner.tree, &policy)? else {
        return Ok(Vec::new());
    };
    let has_no_applier = policy.sharing.as_ref().is_none_or(|it| it.has_no_applier);
    let mut all = Vec::new();
    for intent in intents {
        let is_snapshot =
            planner.input == Input::Snapshot || matches!(intent, Intent::Sweep { .. });
        protect_expired(intent, &mut tip)?;
        for object in intent.objects_mut() {
            let is_applied = object.ownership().has_applier();
            // A folder that the object's applier does not share is a copy of it.
            if !object.has_ownership()
                || object.other_applier().is_some()
                || (is_applied && policy.sharing.is_none())
            {
                continue;
            }
            let document = tip.value(object.id())?;
            let of_component = || {
                policy
                    .is_working_copy
                    .then(|| tip.component_objects().get(object.id()).cloned())?
            };
            let Some(document) = document.or_else(of_component) else {
                *object = Arc::new(object.restricted_to(is_applied.then(Vec::new)));
                continue;
            };
            let mut differences = Differences::of(&tip, &document, object);
            if policy.is_working_copy {
                differences.add_overridden(&tip, object);
            }
            let last_applied = last_applied(&differences, object);
            differences.revise(&MAY_BE_OLD, &Evidence::Edit, |_| {
                !(is_snapshot && has_no_applier)
            });
            let applier = object.applier().filter(|_| is_applied);
            let may_drop = planner
                .guard
                .zip(applier)
                .is_some_and(|(guard, it)| !guard.is_verified(it));
            differences.revise(&MISSING, &Evidence::Automatic, |_| may_drop);
            differences.revise(&MISSING, &Evidence::Edit, |_| !is_snapshot);
            // The planner asks whether an autoscaler set a count that has lost its manager.
            // One is also the default of a manifest that had no count.
            let is_scaled = !is_snapshot
                && object.has_unowned_replicas()
                && replicas()
                    .get(&document)
                    .zip(replicas().get(&object.value().into()))
                    .is_some_and(|(held, live)| held != live && *live != 1);
            let hidden = hidden_edits(&tip, &document, object)
                .into_iter()
                .chain(is_scaled.then(replicas));
            differences
                .fields
                .extend(hidden.map(|it| (it, Evidence::Edit)));
            if differences.fields.is_empty() {
                *object = Arc::new(object.restricted_to(is_applied.then(Vec::new)));
            } else {
                all.push(Compared {
                    object,
                    differences,
                    last_applied,
                });
            }
        }
    }
    if let Some(history) = planner.history {
        hold_back_old_values(&mut all, history, &policy)?;
    }
    let mut doubts = Vec::new();
    for Compared {
        object,
        differences,
        ..
    } in all
    {
        if !differences.are_all_edits()
            || object.ownership().has_applier()
            || tip.deployed(object).is_some()
        {
            let (edits, doubt) = differences.split(object);
            *object = Arc::new(object.restricted_to(Some(edits)));
            doubts.extend(doubt);
        }
    }
    Ok(doubts)
}

fn protect_expired(intent: &mut Intent, tip: &mut RenderedFolder<'_>) -> Result<(), ReadError> {
    if let Intent::Sweep {
        collection,
        objects,
        protected,
    } = intent
    {
        let kept = BTreeSet::from_iter(objects.iter().map(|object| object.id()).chain(&*protected));
        let mut absent = tip.objects();
        absent.retain(|id| collection.holds(id) && !kept.contains(id));

        for id in absent {
            if expires(tip, &id)? {
                protected.push(id);
            }
        }
    }
    Ok(())
}

/// Returns the readable values that kubectl last applied and, if there are any, the fields that its manifest lacked.
fn last_applied(differences: &Differences, object: &DesiredObject) -> Vec<FieldPath> {
    let owners = std::cell::LazyCell::new(|| object.ownership());
    // A server-side apply leaves only its manager, which `kubectl scale` has too.
    let is_applied = |field: &FieldPath, it: &Evidence| {
        *it == MAY_BE_OLD
            || (*it == Evidence::Edit
                && *field != replicas()
                && owners.managers(field) == ["kubectl"])
    };
    if differences.is_opaque
        || !differences
            .fields
            .iter()
            .any(|(field, it)| is_applied(field, it))
    {
        return Vec::new();
    }
    let manifest = owners.last_applied();
    let fields = differences.fields.iter();
    let fields = fields.filter(|(field, it)| {
        is_applied(field, it) || (*it == MISSING && field.get(&manifest).is_none())
    });
    fields.map(|(field, _)| field.clone()).collect()
}

/// Holds back the last-applied values that a commit had, together with what that commit lacked too.
fn hold_back_old_values(
    all: &mut [Compared<'_>],
    history: &dyn History,
    policy: &Policy,
) -> Result<(), ReadError> {
    let mut open = Vec::from_iter(all.iter_mut().filter(|it| !it.last_applied.is_empty()));
    if open.is_empty() {
        return Ok(());
    }
    let mut folder = Folder::new(policy.folder.clone());
    history.search(&mut |tree| {
        let Some(mut earlier) = RenderedFolder::read(&mut folder, tree, policy)? else {
            return Ok(ControlFlow::Continue(()));
        };
        for one in &mut open {
            let Some(document) = earlier.value(one.object.id())? else {
                continue;
            };
            let live = earlier.matching(&document, one.object);
            let had = Vec::from_iter(
                one.last_applied
                    .iter()
                    .filter(|it| it.get(&document) == it.get(&live)),
            );
            if had.iter().any(|it| it.get(&one.differences.live).is_some()) {
                one.differences
                    .revise(&Evidence::Edit, &MAY_BE_OLD, |it| had.contains(&it));
                if had.len() == one.last_applied.len() {
                    one.last_applied.clear();
                }
            }
        }
        open.retain(|it| !it.last_applied.is_empty());
        Ok(if open.is_empty() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        })
    })
}
