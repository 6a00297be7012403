//! Keeps the annotations that repeat a sensitive value out of Git, also after that value was rotated.
//!
//! Only the document outlives both the old value and the process, so it lists their keys.

use std::sync::Arc;

use model::sanitize::{CHANGE_CAUSE_ANNOTATION, OMITTED_ANNOTATION};
use model::{DesiredObject, FileTree, ReadError};
use serde_json::{Map, Value, json};

use crate::folder::AcceptedFolder;
use crate::plan::desired_changes::{DesiredChange, DesiredChanges};
use crate::plan::outcome::{Decision, Outcome};
use crate::plan::refuse;
use crate::plan::texts::Texts;

/// Takes out of each sensitive object the annotations that its document lists as omitted.
pub(in crate::plan) fn omit_listed(
    changes: &mut DesiredChanges,
    folder: AcceptedFolder<'_>,
    tree: FileTree<'_>,
) -> Result<(), ReadError> {
    let mut texts = Texts::new(tree);
    for (id, change) in changes {
        if let DesiredChange::Upsert(object) = change
            && object.is_sensitive()
            && let Some(document) = folder.find(id)
        {
            let open = texts.open(&document.path)?;
            let is_listing = |text: &String| text.contains(OMITTED_ANNOTATION);
            if open.text.as_ref().is_some_and(is_listing) {
                let held = open.value(document);
                let (held, live) = (
                    &held["metadata"]["annotations"],
                    Value::from(object.value()),
                );
                let listed = held[OMITTED_ANNOTATION].as_str().unwrap_or_default();
                // A text that the document has reveals nothing new.
                let is_new = |key: &&str| held[key] != live["metadata"]["annotations"][key];
                let keys: Vec<&str> = listed.split(',').filter(is_new).collect();
                Arc::make_mut(object).object_mut().omit_annotations(&keys);
            }
        }
    }
    Ok(())
}

/// Lists the object's omitted annotations in the content of its document, or removes an outdated list.
pub(in crate::plan) fn list_omitted(content: &mut Map<String, Value>, object: &DesiredObject) {
    let Some(Value::Object(metadata)) = content.get_mut("metadata") else {
        return;
    };
    let keys = object.revealing_annotations().iter().map(String::as_str);
    let keys = keys.filter(|key| !key.is_empty() && *key != CHANGE_CAUSE_ANNOTATION);
    let listed = keys.collect::<Vec<_>>().join(",");
    match metadata.get_mut("annotations") {
        Some(Value::Object(annotations)) if listed.is_empty() => {
            if annotations.remove(OMITTED_ANNOTATION).is_some() && annotations.is_empty() {
                metadata.remove("annotations");
            }
        }
        Some(Value::Object(annotations)) => {
            annotations.insert(OMITTED_ANNOTATION.to_owned(), listed.into());
        }
        _ if listed.is_empty() => {}
        _ => drop(metadata.insert("annotations".into(), json!({OMITTED_ANNOTATION: listed}))),
    }
}

/// Adds a refusal for each mirrored object that has omitted annotations.
pub(in crate::plan) fn report(outcome: &mut Outcome, changes: &DesiredChanges) {
    for one in &outcome.decisions {
        if let Some(DesiredChange::Upsert(object)) = changes.get(&one.id)
            && !object.revealing_annotations().is_empty()
            && !matches!(
                one.decision,
                Decision::Refused(_) | Decision::LeftOut { .. }
            )
        {
            let refusal = || refuse::revealing_annotations(object);
            outcome
                .partly_refused
                .entry(one.id.clone())
                .or_insert_with(refusal);
        }
    }
}
