//! Gives the edits of each application a commit of their own, so that they can be reverted apart.

use std::collections::BTreeSet;

use model::{ApplierOwner, Delivery, ResourceId};

use super::{BranchState, Draft};

/// Returns the applier or release that has marked an object.
fn application_of(entry: &Delivery) -> Option<&ApplierOwner> {
    entry
        .applier()
        .filter(|it| !matches!(it, ApplierOwner::Manager { .. }))
}

fn is_application(entry: &Delivery) -> bool {
    let type_id = &entry.object_id().type_id;
    (&*type_id.group, &*type_id.resource) == ("argoproj.io", "applications")
}

/// Whether two changes need one commit. A new object has no mark, and any object of its namespace may refer to it.
fn belong_together(one: &Delivery, other: &Delivery) -> bool {
    let [own, others] = [one, other].map(|it| it.object_id().namespace.as_ref());
    match (application_of(one), application_of(other)) {
        // They have the mark of their common parent.
        (Some(_), Some(_)) if [one, other].into_iter().all(is_application) => {
            one.object_id() == other.object_id()
        }
        (Some(one), Some(other)) => one == other,
        _ => own.zip(others).is_none_or(|(own, others)| own == others),
    }
}

/// Returns the changes that belong together, in the order of the first of each group.
fn groups(entries: &[Delivery]) -> Vec<Vec<&Delivery>> {
    let mut groups: Vec<Vec<&Delivery>> = Vec::new();
    for entry in entries {
        let is_related = |group: &Vec<&Delivery>| group.iter().any(|it| belong_together(it, entry));
        let Some(first) = groups.iter().position(is_related) else {
            groups.push(vec![entry]);
            continue;
        };

        let later = Vec::from_iter(
            groups
                .extract_if(first + 1.., |it| is_related(it))
                .flatten(),
        );
        groups[first].extend(later.into_iter().chain([entry]));
    }
    groups
}

impl BranchState {
    /// Splits the newest draft, if it is of a target with `spec.appliers`.
    pub(super) fn by_application(&mut self, draft: Draft) -> Vec<Draft> {
        if draft.target.applications().is_none() {
            return vec![draft];
        }

        let (mut rest, mut parts) = (draft.clone(), Vec::new());
        for group in groups(draft.entries()).into_iter().skip(1) {
            let objects = BTreeSet::from_iter(group.iter().map(|it| it.object_id()));
            let is_in_group = |id: &ResourceId| objects.contains(id);
            let part = Draft {
                id: self.writes.new_id(),
                ..self.window_part(&rest, is_in_group)
            };
            rest = Draft {
                numbers: self.changes.split(&rest.numbers, part.entries()).1,
                ..self.window_part(&rest, |id| !is_in_group(id))
            };

            for entry in group {
                self.applies.postpone_edits(entry, draft.id, part.id);
            }
            parts.push(part);
        }

        parts.insert(0, rest);
        parts
    }
}
