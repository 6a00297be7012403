//! Answers questions about what applied commits contain.

use std::sync::Arc;

use machine::applier::{HistoryAnswers, RangeQuery, RemovalQuery};
use manifests::plan::RenderedFolder;
use model::{Change, Delivery, FileTree, ResourceId};
use serde_json::Value;

use crate::cycle::cycle_error::{from_read, store_is_closed};
use crate::cycle::git_context::GitContext;
use crate::cycle::order::Cycle;
use crate::cycle::{CycleError, Unanswered};

impl Cycle<'_> {
    /// Answers all of the request's history queries, or none.
    pub(in crate::cycle) fn answer_queries(&mut self) -> Result<(), CycleError> {
        let queries = std::mem::take(&mut self.request.history);
        let mut answers = HistoryAnswers::default();
        for query in &queries.removals {
            answers
                .removals
                .insert(query.number, self.is_explained(query)?);
        }
        for query in queries.ranges {
            let reduced = self.reduced_objects(&query)?;
            answers.ranges.push((query, reduced));
        }
        let tip = self
            .git
            .base_commit
            .as_ref()
            .and_then(|base| base.tip.clone());
        for commit in queries.followed {
            let pushed = Unanswered {
                commit: commit.clone(),
                on: None,
                through: None,
            };
            let is_kept = match &tip {
                Some(tip) => *tip == commit || self.history_holds(tip, &pushed)?,
                None => false,
            };
            answers.followed.push((commit, is_kept));
        }
        self.outcome.history = answers;
        Ok(())
    }

    /// Returns whether applying one of the commits removes what the change removed.
    fn is_explained(&mut self, query: &RemovalQuery) -> Result<bool, CycleError> {
        let (target, delivery) = (&query.target, &query.delivery);
        let types = [Arc::clone(delivery.change.served())];
        let policy = self.git.policy(target, target.prune, &types);
        for commit in &query.commits {
            let Some(files) = self.files_at(commit, &target.folder)? else {
                continue;
            };
            let GitContext {
                store,
                earlier_folders,
                ..
            } = &mut *self.git;
            let tree = FileTree {
                files: &files,
                contents: store.as_ref().ok_or_else(store_is_closed)?,
            };
            let folder = RenderedFolder::read(earlier_folders.known(&target.folder), tree, &policy);
            let Some(mut folder) = folder.map_err(|error| from_read(&error))? else {
                continue;
            };
            let rendered = folder
                .value(delivery.object_id())
                .map_err(|error| from_read(&error))?;
            if rendered.is_none_or(|rendered| explains(&rendered, delivery)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the objects that the range removed, or removed fields from.
    fn reduced_objects(&mut self, query: &RangeQuery) -> Result<Vec<ResourceId>, CycleError> {
        let path = &query.target.folder;
        let policy = self.git.policy(&query.target, query.target.prune, &[]);
        let (Some(old), Some(new)) = (
            self.files_at(&query.from, path)?,
            self.files_at(&query.to, path)?,
        ) else {
            return Ok(Vec::new());
        };
        let GitContext {
            store,
            folders,
            earlier_folders,
            ..
        } = &mut *self.git;
        let contents = store.as_ref().ok_or_else(store_is_closed)?;
        let tree = |files| FileTree { files, contents };
        let mut compare = || {
            let old = RenderedFolder::read(earlier_folders.known(path), tree(&old), &policy)?;
            let new = RenderedFolder::read(folders.known(path), tree(&new), &policy)?;
            let (Some(mut old), Some(mut new)) = (old, new) else {
                return Ok(Vec::new());
            };
            let mut reduced = Vec::new();
            for id in old.objects() {
                if !old.has_same_document(&new, &id)
                    && old
                        .value(&id)?
                        .zip(new.value(&id)?)
                        .is_none_or(|(old, new)| lacks_some(&old, &new))
                {
                    reduced.push(id);
                }
            }
            Ok(reduced)
        };
        compare().map_err(|error| from_read(&error))
    }
}

/// Returns whether applying a rendered object has the effect of the change: it leaves the selection, or loses fields.
fn explains(rendered: &Value, delivery: &Delivery) -> bool {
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
                None => field.get(&rendered).is_none(),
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

/// Returns whether `new` may lack something that `old` has. Without the keys of lists, an item that moved counts too.
fn lacks_some(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => old
            .iter()
            .any(|(key, old)| new.get(key).is_none_or(|new| lacks_some(old, new))),
        (Value::Array(old), Value::Array(new)) => {
            let is_replaced = |(old, new): (&Value, &Value)| match old.get("name") {
                Some(name) => new.get("name") != Some(name) || lacks_some(old, new),
                None => old != new,
            };
            new.len() < old.len() || old.iter().zip(new).any(is_replaced)
        }
        (Value::Object(_) | Value::Array(_), _) => true,
        _ => false,
    }
}
