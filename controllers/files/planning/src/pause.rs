//! Keeps the values that an object got while it was paused out of a plan.
//!
//! The changes of a paused object never get here. A comparison finds their values again, and a later edit may carry them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::{RenderedFolder, may_be_rewritten};
use manifests::{Intent, Policy};
use model::fields::copies_other_fields;
use model::pause::{has_parts, may_depend, parts};
use model::{DesiredObject, Edit, FieldPath, Leftover, ReadError, Refusal, ResourceId};
use serde_json::Value;

use crate::conflicts::is_marked;
use crate::doubts::{Doubt, Reason};
use crate::{Planner, leave_out};

/// Returns whether a value that a comparison has found may be from a pause, or may need one that is.
pub(crate) fn is_paused(object: &DesiredObject, field: &FieldPath, marks: &[Leftover]) -> bool {
    let depends = |mark: &Leftover| {
        mark.object == *object.id() && may_depend(field, &object.value().into(), &mark.field)
    };
    object.is_paused() || is_marked(marks, object.id(), field) || marks.iter().any(depends)
}

/// Reports the differences of paused objects in place of writing them.
pub(crate) fn doubt_paused(intents: &mut Cow<'_, [Intent]>, doubts: &mut Vec<Doubt>) {
    for doubt in doubts.iter_mut().filter(|doubt| doubt.object.is_paused()) {
        doubt.reason = Reason::Paused;
    }

    let differs = |edit: &&Arc<Edit>| edit.is_paused() && edit.changed_fields() != Some(&[]);
    let paused = intents.iter().flat_map(Intent::objects).filter(differs);
    let paused = Vec::from_iter(paused.cloned());
    if !paused.is_empty() {
        leave_out(
            intents.to_mut(),
            &paused.iter().map(|edit| edit.id()).collect(),
        );
    }
    doubts.extend(paused.into_iter().map(|object| Doubt {
        object,
        reason: Reason::Paused,
    }));
}

/// Takes the fields out of each edit that would write a value from an earlier pause, and returns the reports.
pub(crate) fn withhold_carried(
    planner: &mut Planner<'_>,
    intents: &mut Cow<'_, [Intent]>,
    policy: &Policy,
) -> Result<BTreeMap<ResourceId, Refusal>, ReadError> {
    let mut reports = BTreeMap::new();
    let is_marked = |edit: &Arc<Edit>| !edit.paused_fields.is_empty();
    if !intents.iter().flat_map(Intent::objects).any(is_marked) {
        return Ok(reports);
    }
    let keys = planner.encryption.as_ref();
    let has_private_key = keys.is_some_and(|keys| !keys.encryption.identities.is_empty());
    let Some(mut tip) = RenderedFolder::read(planner.folder, planner.tree, policy)? else {
        return Ok(reports);
    };

    let mut emptied = BTreeSet::new();
    for edit in intents.to_mut().iter_mut().flat_map(Intent::objects_mut) {
        let document = match is_marked(edit) {
            true => tip.value(edit.id())?,
            false => continue,
        };
        let is_written_whole = match &document {
            None => policy.capture.helm.is_none() || !crate::charts::is_installed(edit),
            Some(document) => {
                (document.get("sops").is_some() && !has_private_key)
                    || document["apiVersion"] != *edit.served().api_version()
            }
        };

        let changed = edit.changed_fields().unwrap_or_default().to_vec();
        let states = States {
            document: document.as_ref(),
            before: edit.before().value().into(),
            live: edit.value().into(),
        };
        let own = changed.iter().filter(|_| !is_written_whole);
        let own = Vec::from_iter(own.filter_map(|field| states.own_part(edit, field)));

        let is_complete = !own.is_empty() && own.len() == changed.len();
        let is_carried = |field: &&FieldPath| !own.iter().any(|part| part.overlaps(field));
        let refusal = model::pause::refusal(edit.id()).of_fields(changed.iter().filter(is_carried));
        match own.is_empty() {
            true => drop(emptied.insert(edit.id().clone())),
            false => *edit = Arc::new(edit.only(own)),
        }
        if is_complete {
            continue;
        }
        reports.insert(edit.id().clone(), refusal);
    }
    leave_out(intents.to_mut(), &emptied.iter().collect());
    Ok(reports)
}

/// An object in Git, and live around an edit.
struct States<'a> {
    document: Option<&'a Value>,
    before: Value,
    live: Value,
}

impl States<'_> {
    /// Returns what to write for a changed field, unless that has or needs a value from the pause.
    fn own_part(&self, edit: &Edit, field: &FieldPath) -> Option<FieldPath> {
        let marks = &edit.paused_fields;
        let is_marked = |field: &FieldPath| marks.iter().any(|mark| mark.overlaps(field));
        if marks.iter().any(|mark| may_depend(field, &self.live, mark)) {
            return None;
        }
        // The old image does not show whether a mirror or a digest is a webhook's or the editor's.
        if is_marked(field)
            && self
                .document
                .is_some_and(|document| may_be_rewritten(field, document, &self.live))
        {
            return None;
        }

        if is_marked(field) && !edit.reorders(field) && field.get(&self.live).is_some_and(has_parts)
        {
            let [in_git, old, new] = [self.document?, &self.before, &self.live]
                .map(|state| field.get(state).map(parts).unwrap_or_default());
            if keeps_difference(&in_git, &old, &new) {
                return None;
            }
        }

        let changed = edit.changed_fields().unwrap_or_default();
        if let Some(document) = self.document
            && copies_other_fields(document, &self.live, field, changed)
            && std::iter::successors(field.parent(), FieldPath::parent)
                .take_while(|above| above.get(document).is_none())
                .any(|missing| is_marked(&missing))
        {
            // A variable from the pause has nothing but its name and the value that it gets now.
            let is_variable = |item: &FieldPath| {
                item.key().is_none()
                    && item
                        .get(&self.live)
                        .and_then(Value::as_object)
                        .is_some_and(|keys| keys.len() == 2 && keys.contains_key("name"))
            };
            return field
                .parent()
                .filter(|item| is_marked(item) && is_variable(item));
        }

        Some(field.clone())
    }
}

/// Returns whether `new` still differs from Git in a way that `old` did.
fn keeps_difference(in_git: &[String], old: &[String], new: &[String]) -> bool {
    let is_replaced =
        old.iter().any(|part| !in_git.contains(part)) && !old.iter().any(|part| new.contains(part));
    if old == in_git || new == in_git || is_replaced {
        return false;
    }

    let mut counts = BTreeMap::<&String, [usize; 3]>::new();
    for (at, list) in [in_git, old, new].into_iter().enumerate() {
        list.iter()
            .for_each(|part| counts.entry(part).or_default()[at] += 1);
    }
    let keeps_added = counts
        .values()
        .any(|[in_git, old, new]| old > in_git && new > in_git);
    let keeps_removed = counts
        .values()
        .any(|[in_git, old, new]| old < in_git && new < in_git);

    // A part that is replaced once more is edited again. With other lengths, it may have moved.
    let is_kept = |at: usize| match new.len() == old.len() {
        true => new[at] == old[at],
        false => new.contains(&old[at]),
    };
    let keeps_replaced = || (0..old.len()).any(|at| old[at] != in_git[at] && is_kept(at));
    match in_git.len() == old.len() && new.len() >= old.len() {
        true => keeps_added || keeps_replaced(),
        false => keeps_added || keeps_removed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_keeps_a_value_from_the_pause_when_another_of_its_fields_is_edited() {
        let rules = |host: &str, backend: &str| {
            parts(&serde_json::json!([{"host": host, "paths": [{"backend": backend}]}]))
        };
        let (in_git, paused) = (rules("a", "web"), rules("a", "maintenance"));

        assert!(keeps_difference(
            &in_git,
            &paused,
            &rules("b", "maintenance")
        ));
        assert!(!keeps_difference(&in_git, &paused, &rules("b", "next")));
    }

    #[test]
    fn a_list_is_edited_again_only_if_nothing_of_the_pause_is_left() {
        for (in_git, old, new, is_kept) in [
            ("a 4", "a 8", "a 16", false),
            ("a 4", "a 8", "b 8", true),
            ("a", "a debug", "b", false),
            ("a", "a debug", "a debug b", true),
            ("a b", "a", "a c", true),
            ("a", "a,any", "a,any,b", true),
            ("a b c", "temporary", "d e", false),
            ("a queue", "a dry", "a", true),
            ("on off 4", "off off 4", "off off 8", true),
            ("on off 4", "off on 4", "off on 8", true),
            ("on off", "off on", "off on more", true),
            ("on on off", "off on off", "off on on more", true),
        ] {
            let [in_git, old, new] = [in_git, old, new].map(|text| parts(&text.into()));
            assert_eq!(
                keeps_difference(&in_git, &old, &new),
                is_kept,
                "{old:?} to {new:?}"
            );
        }
    }
}
