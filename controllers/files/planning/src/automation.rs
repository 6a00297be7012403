//! Warns of an edit that is written to a line which Flux's image automation will set again.

use kustomize::automation::ChangedLine;
use manifests::{DecidedActions, FileContent, Intent, Outcome};
use model::{Edit, FileTree, ReadError};
use serde_json::Value;

/// Names the ImagePolicy of each such edit.
pub(crate) fn warn(
    tree: FileTree<'_>,
    intents: &[Intent],
    outcome: &mut Outcome,
) -> Result<(), ReadError> {
    for file in &outcome.edits {
        let FileContent::Plain(bytes) = &file.content else {
            continue;
        };
        let (before, after) = (tree.utf8_text(&file.path)?, String::from_utf8_lossy(bytes));
        for line in ChangedLine::all(before.as_deref().unwrap_or_default(), &after) {
            let Some((value, policy)) = line.value().zip(line.policy()) else {
                continue;
            };
            let edits = DecidedActions::capturing(intents).upserts;
            for edit in edits.iter().filter(|it| sets(it, value)) {
                let policies = &mut outcome.differences.image_policies;
                policies.insert(edit.id().clone(), policy.clone());
            }
        }
    }
    Ok(())
}

/// Whether a changed field has this text, which may be only the tag of an image. A list of a custom kind is one field.
fn sets(edit: &Edit, text: &str) -> bool {
    let object = Value::from(edit.value());
    let fields = edit.changed_fields().unwrap_or_default().iter();
    let mut values = fields.filter_map(|it| it.get(&object));
    values.any(|it| it.to_string().contains(text))
}
