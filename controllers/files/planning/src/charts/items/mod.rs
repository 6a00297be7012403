//! Plans the objects that are items of a list in the values, by the rules for documents: the prune mode decides about a
//! deletion, and a comparison does not overrule Git.

#[cfg(test)]
mod tests;

use deployed::read_text;
use helm::carrier::Written;
use helm::search::Purpose;
use manifests::folder::RemovalMark;
use manifests::plan::{
    DecidedRemoval, ObjectDecision, PlacementSource, RemovalCause, Retained, wanted_whole,
};
use manifests::{Decision, Outcome, Policy};
use model::{Edit, FieldPath, FileTree, ReadError, RefusalCode};
use yaml::{self, encoding};

use super::Work;
use super::new_objects::item_in;
use super::reduce::Reducer;
use super::select::Group;
use super::versions::Versions;
use crate::doubts::refusal;
use crate::parents::Parents;

impl Group {
    pub(super) fn has_items(&self) -> bool {
        matches!(self.purpose, Purpose::WriteItems | Purpose::RemoveItems)
    }

    /// Decides about the items that stay as Git has them, and takes their objects out.
    pub(super) fn keep_items(
        &mut self,
        tree: FileTree<'_>,
        (versions, parents): (Versions<'_>, &mut Parents<'_>),
        outcome: &mut Outcome,
    ) -> Result<(), ReadError> {
        for object in &self.objects.clone() {
            let decision = match self.purpose {
                Purpose::RemoveItems => {
                    self.retain(object, tree, versions.reader.policy, outcome)?
                }
                Purpose::WriteItems => self.leave_to_git(object, versions, parents),
                Purpose::Fields | Purpose::FieldsAndItems => None,
            };
            if let Some(decision) = decision {
                let id = object.id().clone();
                self.objects.retain(|it| *it.id() != id);
                outcome.decisions.push(ObjectDecision { id, decision });
            }
        }
        Ok(())
    }

    /// Keeps the item of a deleted object where the prune mode says so.
    fn retain(
        &self,
        object: &Edit,
        tree: FileTree<'_>,
        policy: &Policy,
        outcome: &mut Outcome,
    ) -> Result<Option<Decision>, ReadError> {
        let (mut marks, mut path) = (Vec::new(), None);
        for file in self.release.file.iter().chain(self.release.files()) {
            let text = read_text(tree, file)?.unwrap_or_default();
            marks.extend(RemovalMark::split_from(&text).0);
            if path.is_none() || text.contains(object.id().name.as_str()) {
                path = Some(file.clone());
            }
        }
        let name = RemovalMark::object_name(&object.served().kind, object.id());
        let mark = marks.iter().find(|mark| mark.object() == name);
        let reason = policy.retained_reason_with(mark, RemovalCause::Event);

        let Some(reason) = reason else {
            return Ok(None);
        };
        Ok(Some(path.map_or(Decision::NoChange, |path| {
            outcome.retained.push(Retained {
                id: object.id().clone(),
                path: path.clone(),
                reason,
            });
            Decision::Retained { path, reason }
        })))
    }

    /// Decides about an object that only a comparison has found, if Git has or had an item for it.
    fn leave_to_git(
        &self,
        object: &Edit,
        versions: Versions<'_>,
        parents: &mut Parents<'_>,
    ) -> Option<Decision> {
        if object.is_watched() || object.changed_fields().is_some() {
            return None;
        }
        let (id, policy) = (object.id(), versions.reader.policy);
        let mut had_item = || {
            let mut earlier = versions.of(self, Some(parents)).iter();
            earlier.any(|it| item_in(&it.release, id, policy).is_some())
        };
        let message = match item_in(&self.release, id, policy) {
            Some(mut item) => {
                let live = wanted_whole(&item, object, &policy.defaults);
                item["metadata"]["namespace"] = live["metadata"]["namespace"].clone();
                if yaml::same(&item, &live) {
                    return Some(Decision::NoChange);
                }
                "its item in the values differs, and may be newer than the object"
            }
            None if had_item() => "a commit has removed its item from the values",
            None => return None,
        };
        let remedy = "sync its Application, or make the change again";
        let refusal = refusal(RefusalCode::GitMayBeAhead, id, message, remedy);
        Some(Decision::Refused(Box::new(refusal)))
    }
}

impl Reducer<'_, '_> {
    /// Fills in the edits of a group of items. No render has their objects yet, or any longer.
    pub(super) fn add_items(&mut self, work: &mut Work<'_>) {
        for object in &work.group.objects {
            let fields = match object.changed_fields() {
                _ if work.group.purpose == Purpose::RemoveItems => {
                    work.edits.push(Edit::clone(object));
                    continue;
                }
                Some(fields) => fields.to_vec(),
                None => vec![FieldPath::default()],
            };
            self.add_edit(object, Some(fields), work);
        }
    }
}

impl Work<'_> {
    fn is_added(&self, edit: &Edit, policy: &Policy) -> bool {
        self.group.purpose == Purpose::WriteItems
            && item_in(&self.group.release, edit.id(), policy).is_none()
    }

    /// Gives the new items their removal marks, and keeps those of the others on their items.
    pub(super) fn mark_items(
        &self,
        written: &mut Written,
        tree: FileTree<'_>,
        policy: &Policy,
    ) -> Result<(), ReadError> {
        let added = self.edits.iter().filter(|it| self.is_added(it, policy));
        let added = Vec::from_iter(added.filter_map(|edit| policy.removal_mark(edit)));
        for (path, bytes) in &mut written.files {
            let (mut marks, _) =
                RemovalMark::split_from(&read_text(tree, path)?.unwrap_or_default());
            marks.extend(added.iter().cloned());
            let Some(bytes) = bytes.as_mut().filter(|_| !marks.is_empty()) else {
                continue;
            };
            if let Some(text) = encoding::decode(bytes) {
                let marked = RemovalMark::add_to_items(&marks, &RemovalMark::split_from(&text).1);
                *bytes =
                    encoding::encode_like(bytes, &marked).unwrap_or_else(|| marked.into_bytes());
            }
        }
        Ok(())
    }

    /// Turns the edits of items into creations and removals, also for a replay.
    pub(super) fn decide_items(&self, policy: &Policy, outcome: &mut Outcome) {
        for one in &mut outcome.decisions {
            let edit = self.edits.iter().find(|edit| *edit.id() == one.id);
            let (Some(edit), Decision::Edited { path }) = (edit, one.decision.clone()) else {
                continue;
            };
            if self.is_added(edit, policy) {
                let source = PlacementSource::Builtin;
                one.decision = Decision::Created { path, source };
            } else if self.group.purpose == Purpose::RemoveItems {
                one.decision = Decision::Removed { path };
                outcome.decided.upserts.retain(|it| *it.id() != one.id);
                outcome.decided.removals.push(DecidedRemoval {
                    id: one.id.clone(),
                    cause: RemovalCause::Event,
                });
            }
        }
    }
}
