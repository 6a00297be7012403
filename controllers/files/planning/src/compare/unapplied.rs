//! Which commits the live objects do not show yet. Nothing else tells that of a folder that people apply by hand.

use std::collections::{BTreeMap, BTreeSet};

use manifests::has_token_at;
use manifests::plan::{RenderedFolder, as_stored};
use model::fields::diff;
use model::{DesiredObject, FieldPath, ReadError, ResourceId, Snapshot};
use serde_json::{Map, Value};

use super::changed_objects;

/// Returns the objects that differ between two commits, and lack that change.  A changed secret value counts.
pub(super) fn unapplied_objects(
    snapshot: &Snapshot,
    earlier: &mut RenderedFolder<'_>,
    tip: &mut RenderedFolder<'_>,
) -> Result<Vec<ResourceId>, ReadError> {
    let live: BTreeMap<_, _> = snapshot.objects.iter().map(|it| (it.id(), it)).collect();
    let protected = BTreeSet::from_iter(&snapshot.protected);
    let mut unapplied = Vec::new();
    for id in changed_objects(earlier, tip)? {
        if !snapshot.collection.holds(&id) || protected.contains(&id) {
            continue;
        }
        let is_applied = match (live.get(&id), tip.value(&id)?) {
            (Some(object), Some(new)) => {
                let old = earlier.value(&id)?.unwrap_or_else(|| Map::new().into());
                let [old, new] = [old, new].map(|it| as_stored(&it, object.served()));
                has_change(object, &tip.matching(&new, object), &old, &new)
            }
            (object, new) => object.is_none() && new.is_none(),
        };
        if !is_applied {
            unapplied.push(id);
        }
    }
    Ok(unapplied)
}

fn has_change(object: &DesiredObject, live: &Value, old: &Value, new: &Value) -> bool {
    let is_encrypted = |field: &FieldPath| {
        field.overlaps(&FieldPath::of_keys(&["sops"]))
            || (!object.is_sensitive()
                && field
                    .get(new)
                    .and_then(Value::as_str)
                    .is_some_and(|it| it.starts_with("ENC[")))
    };
    diff(old, new, &[&object.ownership()])
        .fields
        .iter()
        .all(|field| {
            field.get(live) == field.get(new)
                || object.keeps(field)
                || has_token_at(new, field)
                || is_encrypted(field)
        })
}
