//! Remembers what the rows of edits were last told about their protections, and finds what has changed. Pure.
//!
//! The keeper asks after each of its steps, so an object without a change costs one comparison and no copy of its name.

use std::collections::BTreeMap;

use model::{Operation, ResourceId, TargetKey};
use status_store::change_log::Liveness;
use status_store::ledger::{ChangeSubject, EditId};

/// What the rows of one object have to say, by the resourceVersion and the operation of their edits.
pub(super) type Rows = BTreeMap<(u64, Operation), Liveness>;

/// `None` takes back what a row was told.
type Change = (EditId, Option<Liveness>);

/// In the order of the targets and their objects.
#[derive(Default)]
pub(super) struct Published(Vec<OfObject>);

struct OfObject {
    target: TargetKey,
    id: ResourceId,
    rows: Rows,
}

impl Published {
    /// Takes the rows of all followed objects, in that order.
    pub(super) fn update<'a>(
        &mut self,
        current: impl Iterator<Item = (&'a TargetKey, &'a ResourceId, Rows)>,
    ) -> Vec<Change> {
        let mut changes = Vec::new();
        let mut earlier = std::mem::take(&mut self.0).into_iter().peekable();
        for (target, id, rows) in current {
            let is_same = |it: &OfObject| it.id == *id && it.target == *target;
            let is_gone = |it: &OfObject| !is_same(it) && (&it.target, &it.id) < (target, id);
            while let Some(mut gone) = earlier.next_if(is_gone) {
                gone.replace(Rows::new(), &mut changes);
            }

            let mut object = earlier.next_if(is_same).unwrap_or_else(|| OfObject {
                target: target.clone(),
                id: id.clone(),
                rows: Rows::new(),
            });
            object.replace(rows, &mut changes);
            self.0.push(object);
        }
        earlier.for_each(|mut gone| gone.replace(Rows::new(), &mut changes));
        changes
    }
}

impl OfObject {
    fn replace(&mut self, rows: Rows, changes: &mut Vec<Change>) {
        if rows == self.rows {
            return;
        }
        let changed = rows.keys().filter(|it| rows.get(it) != self.rows.get(it));
        let ended = self.rows.keys().filter(|it| !rows.contains_key(it));
        changes.extend(changed.chain(ended).map(|row @ &(version, operation)| {
            let id = EditId {
                target: self.target.clone(),
                subject: ChangeSubject::Object(self.id.clone(), operation),
                resource_version: version,
            };
            (id, rows.get(row).copied())
        }));
        self.rows = rows;
    }
}

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName, TypeId};

    use super::*;

    #[test]
    fn only_new_changed_and_ended_rows_are_published() {
        let target = TargetKey::new(
            Namespace::new("ops").unwrap(),
            ObjectName::new("platform").unwrap(),
        );
        let ids = ["a", "b", "c"].map(|name| ResourceId {
            type_id: TypeId::new("", "configmaps"),
            namespace: Namespace::new("shop").ok(),
            name: ObjectName::new(name).unwrap(),
        });
        let mut published = Published::default();
        // Each object has the resourceVersions of its edits, and their deadlines.
        let mut update = |objects: [&[(u64, u64)]; 3]| {
            let followed = ids.iter().zip(objects).filter(|(_, it)| !it.is_empty());
            let changes = published.update(followed.map(|(id, edits)| {
                let row = |&(version, at)| ((version, Operation::Update), Liveness::KeptUntil(at));
                (&target, id, edits.iter().map(row).collect())
            }));
            Vec::from_iter(
                changes
                    .into_iter()
                    .map(|(id, it)| (id.resource_version, it)),
            )
        };
        let kept = |version, at| (version, Some(Liveness::KeptUntil(at)));

        assert_eq!(
            update([&[(1, 9)], &[], &[(3, 9)]]),
            [kept(1, 9), kept(3, 9)]
        );
        assert_eq!(update([&[(1, 9)], &[], &[(3, 9)]]), []);
        assert_eq!(
            update([&[], &[(2, 9)], &[(3, 8), (4, 9)]]),
            [(1, None), kept(2, 9), kept(3, 8), kept(4, 9)]
        );
        assert_eq!(update([&[], &[(2, 9)], &[(4, 9)]]), [(3, None)]);
        assert_eq!(update([&[], &[(2, 9)], &[]]), [(4, None)]);
    }
}
