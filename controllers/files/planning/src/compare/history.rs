//! What applying a commit removes from the cluster.

use manifests::plan::Document;
use manifests::plan::RenderedFolder;
use model::{Change, Delivery, Edit, FieldPath, Operation, ReadError, Writer};
use serde_json::Value;

/// Whether applying a commit has the effect of a removal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Explains {
    No,
    /// The object's build cannot be read. An applier may build what we cannot.
    Unknown,
    /// It depends on encrypted values, and the applier's is the likelier write during a sync.
    Probably,
    Yes,
}

/// Returns whether applying the folder has the effect of a removal, or of a write that may be Argo CD's.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn explains_removal(
    folder: &mut RenderedFolder<'_>,
    delivery: &Delivery,
) -> Result<Explains, ReadError> {
    let rendered = match folder.document(delivery.object_id(), delivery.applier())? {
        Document::Present(rendered) => Some(with_settings(folder, delivery).unwrap_or(rendered)),
        Document::Absent => None,
        Document::Unknown => return Ok(Explains::Unknown),
    };
    let has_effect = match (&delivery.change, rendered) {
        (Change::Upsert { object, .. }, Some(rendered))
            if delivery.writer == Writer::UnknownMigration =>
        {
            if rendered.get("sops").is_some() {
                return Ok(Explains::Probably);
            }
            sets_rendered(object, &folder.matching(&rendered, object), &rendered)
        }
        (Change::Remove { id, .. }, _) if folder.supersedes(id) => true,
        (_, rendered) => rendered.is_none_or(|rendered| explains(&rendered, delivery)),
    };
    Ok(if has_effect {
        Explains::Yes
    } else {
        Explains::No
    })
}

/// Returns an object with the values of its applier, if edits go there too. The document alone lacks what those add.
fn with_settings(folder: &RenderedFolder<'_>, delivery: &Delivery) -> Option<Value> {
    let Change::Upsert { object, .. } = &delivery.change else {
        return None;
    };
    let deployed = folder
        .policy()
        .takes_all_routes()
        .then(|| folder.deployed(object));
    Some(deployed??.value)
}

/// Returns whether a write gave each changed field its rendered value, or restored the rendered order of its items.
pub(crate) fn sets_rendered(object: &Edit, live: &Value, rendered: &Value) -> bool {
    object
        .changed_fields()
        .unwrap_or_default()
        .iter()
        .all(|field| {
            // An apply leaves in the items what others have added.
            field.get(live) == field.get(rendered) || object.restores_order(field, rendered)
        })
}

/// Returns whether the commits that an applier may have applied unseen explain a removal, given [`explains_removal`] of
/// each, oldest first. An applier prunes only what an earlier commit gave it, but it removes any field that it took over.
pub fn range_explains(operation: Operation, range: &[Explains]) -> Explains {
    let mut range = range.iter().copied();
    let may_have_object = |commit| matches!(commit, Explains::No | Explains::Unknown);
    if operation == Operation::Delete && !range.any(may_have_object) {
        return Explains::No;
    }
    range.max().unwrap_or(Explains::No)
}

/// Returns whether applying a rendered object has the effect of the change: it leaves the selection, or loses fields.
pub(crate) fn explains(rendered: &Value, delivery: &Delivery) -> bool {
    match &delivery.change {
        Change::Remove { .. } => {
            let labels = &rendered["metadata"]["labels"];
            !delivery
                .collection
                .selector
                .matches(|key| labels[key].as_str())
        }
        Change::Upsert { object, .. } => {
            let live = object.value_with_withheld();
            let rendered = manifests::plan::as_stored(rendered, object.served());
            let mut changed = object.changed_fields().unwrap_or_default().iter();
            changed.all(|field| match field.get(&live) {
                None => lacks(&rendered, field, &live),
                // The lists of a sensitive object count as single values.
                Some(Value::Array(items)) if object.is_sensitive() => {
                    field.get(&rendered).and_then(Value::as_array).map(Vec::len)
                        == Some(items.len())
                }
                Some(_) => true,
            })
        }
    }
}

/// Returns whether a document lacks a field that `live` has lost. Where keys have tokens, the number of entries decides.
fn lacks(rendered: &Value, field: &FieldPath, live: &Value) -> bool {
    let mut parent = field.clone();
    parent.cut_substituted_key(rendered);
    let entries = |object| match parent.get(object) {
        Some(Value::Array(items)) => items.len(),
        Some(Value::Object(map)) => map.len(),
        _ => 0,
    };
    field.get(rendered).is_none() && entries(rendered) <= entries(live)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_unreadable_commit_may_have_an_object_or_lack_it() {
        use Explains::{No, Unknown, Yes};
        for (range, expected) in [
            ([No, Yes, No], Yes),
            ([Yes, No, No], No),
            ([Unknown, Yes, No], Yes),
            ([No, Unknown, No], Unknown),
            ([Unknown, No, No], No),
        ] {
            assert_eq!(
                range_explains(Operation::Delete, &range),
                expected,
                "{range:?}"
            );
        }
    }

    #[test]
    fn a_document_may_have_a_removed_key_as_a_token() {
        let (rendered, field) = (json!({"${KEY}": 1, "b": 1}), FieldPath::of_keys(&["a"]));
        assert!(!lacks(&rendered, &field, &json!({"b": 1})));
        assert!(lacks(&rendered, &field, &json!({"other": 1, "b": 1})));
        assert!(lacks(&json!({"b": 1}), &field, &json!({})));
    }
}
