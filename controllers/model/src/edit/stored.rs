//! Reads an edit from the journal. Earlier releases kept some old values in three places, and the others are unknown.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::Value;

use super::{Edit, Old, OldValue, Timing};
use crate::capture::{Managers, Write};
use crate::fields::{FieldPath, Place, Reorder};
use crate::object::DesiredObject;

#[derive(Deserialize)]
pub(super) struct StoredEdit {
    #[serde(flatten)]
    object: Arc<DesiredObject>,
    changed: Option<Vec<FieldPath>>,
    #[serde(default)]
    old: Vec<OldValue>,
    #[serde(default)]
    places: Vec<(FieldPath, Place)>,
    #[serde(default)]
    reorders: Vec<Reorder>,
    #[serde(default)]
    applied_by_kubectl: Vec<FieldPath>,
    write: Option<StoredWrite>,
    #[serde(default)]
    timing: Timing,
    /// The applier's old values, in earlier releases.
    #[serde(default)]
    replaced: Vec<StoredValue>,
}

/// Only earlier releases wrote more than the managers.
#[derive(Default, Deserialize)]
#[serde(default)]
struct StoredWrite {
    manager: Option<String>,
    managers: Managers,
    texts: Vec<StoredValue>,
    added: Vec<FieldPath>,
    reorders: Vec<Reorder>,
}

#[derive(Deserialize)]
struct StoredValue {
    field: FieldPath,
    value: Option<Value>,
}

impl From<StoredEdit> for Edit {
    fn from(stored: StoredEdit) -> Self {
        let mut edit = Self {
            object: stored.object,
            changed: stored.changed,
            old: stored.old,
            places: stored.places,
            reorders: stored.reorders,
            applied_by_kubectl: stored.applied_by_kubectl,
            write: None,
            timing: stored.timing,
            paused_fields: Vec::new(),
            last_state: None,
        };
        for StoredValue { field, value } in stored.replaced {
            let old = value.map_or(Old::NotFromGit, Old::Applied);
            edit.old.push(OldValue { field, old });
        }

        let Some(write) = stored.write else {
            return edit;
        };
        let texts = write
            .texts
            .into_iter()
            .filter_map(|text| Some((text.field, Old::Value(text.value?))));
        let added = write.added.into_iter().map(|field| (field, Old::Absent));
        for (field, old) in texts.chain(added) {
            if !edit.knows_old(&field) {
                edit.old.push(OldValue { field, old });
            }
        }
        edit.reorders.extend(write.reorders);
        let mut read = Write::by(write.manager);
        read.managers = write.managers;
        edit.write = Some(Box::new(read));
        edit
    }
}
