//! Keeps a snapshot from undoing commits that the live objects do not show yet.

use std::sync::Arc;

use manifests::plan::{RenderedFolder, merge_lines};
use model::fields::Ownership;
use model::{DesiredObject, FieldPath, ReadError, ResourceId};
use serde_json::Value;

use super::{Reduction, Write, leftover};
use crate::doubts::{Doubt, Reason};

/// A multi-line text that would be written.
pub(super) struct Text {
    id: ResourceId,
    field: FieldPath,
    live: String,
    at_tip: String,
}

/// What a commit has at a field that would be written.
#[derive(PartialEq)]
pub enum InCommit {
    LiveValue,
    Other(Option<Value>),
    NoDocument,
}

impl Text {
    pub(super) fn among(
        fields: &[FieldPath],
        object: &DesiredObject,
        tip: &mut RenderedFolder<'_>,
    ) -> Result<Vec<Self>, ReadError> {
        if fields.is_empty() || object.is_sensitive() {
            return Ok(Vec::new());
        }
        let (live, at_tip) = (
            object.value().into(),
            tip.value(object.id())?.unwrap_or_default(),
        );
        let text = |field: &FieldPath| {
            Some(Self {
                live: field
                    .get(&live)?
                    .as_str()
                    .filter(|it| it.contains('\n'))?
                    .to_owned(),
                at_tip: field.get(&at_tip)?.as_str()?.to_owned(),
                id: object.id().clone(),
                field: field.clone(),
            })
        };
        Ok(fields.iter().filter_map(text).collect())
    }
}

impl Reduction<'_> {
    /// Returns whether a multi-line text would be written.
    pub fn has_texts(&self) -> bool {
        !self.texts.is_empty()
    }

    /// Leaves out the texts whose edits since an applied commit are in the tip. Its other lines wait for an apply.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn excuse_merged(&mut self, applied: &mut RenderedFolder<'_>) -> Result<(), ReadError> {
        for text in std::mem::take(&mut self.texts) {
            let document = applied.value(&text.id)?.unwrap_or_default();
            let base = text.field.get(&document).and_then(Value::as_str);
            let merged = base.and_then(|base| merge_lines(base, &text.live, &text.at_tip));
            if merged.as_ref() == Some(&text.at_tip) {
                self.skip(&text.id, &text.field);
                self.unseen
                    .retain(|(of, field)| (of.id(), field) != (&text.id, &text.field));
            } else {
                self.texts.push(text);
            }
        }
        Ok(())
    }

    /// Returns whether something would be written that no user was seen to set, and that a commit may have changed too.
    pub fn has_unseen_edits(&self) -> bool {
        !self.unseen.is_empty()
    }

    /// Returns what the folder has for each of those.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn unseen_edits_in(
        &self,
        folder: &mut RenderedFolder<'_>,
    ) -> Result<Vec<InCommit>, ReadError> {
        let find = |(object, field): &(&DesiredObject, FieldPath)| {
            let Some(rendered) = folder.value(object.id())? else {
                return Ok(InCommit::NoDocument);
            };
            let is_opaque = object.is_sensitive() || rendered.get("sops").is_some();
            let value = field.get(&rendered);
            Ok(
                if is_opaque || field.get(&folder.matching(&rendered, object)) == value {
                    InCommit::LiveValue
                } else {
                    InCommit::Other(value.cloned())
                },
            )
        };
        self.unseen.iter().map(find).collect()
    }

    /// Lets the commits of others win, given [`unseen_edits_in`](Self::unseen_edits_in) before and after each.
    /// A live value that Git has had is outdated. Any other may be an edit, and is reported.
    pub fn yield_to(&mut self, commits: &[[Vec<InCommit>; 2]]) {
        for (at, (object, field)) in std::mem::take(&mut self.unseen).into_iter().enumerate() {
            let mut changes = commits
                .iter()
                .filter(|[before, after]| before[at] != after[at])
                .peekable();
            if changes.peek().is_none() {
                continue;
            }
            self.skip(object.id(), &field);
            if !changes.any(|[before, _]| before[at] == InCommit::LiveValue) {
                // The value may include the applier's, with which the next edit would restore the document.
                if object.applier().is_some()
                    && matches!(self.writes.get(object.id()), Some(Write::Restore(_)))
                {
                    let refused = leftover(object.id(), &field, &Ownership::default());
                    self.findings.refused_fields.push(refused);
                }
                self.doubt(object, field, Reason::Conflict);
                continue;
            }
            self.findings.unapplied.push(object.id().clone());
            if self.finds_leftovers {
                self.findings
                    .leftovers
                    .push(leftover(object.id(), &field, &object.ownership()));
                self.new_leftovers.push((object.id().clone(), field));
            }
        }
    }

    pub(super) fn doubt(&mut self, object: &DesiredObject, field: FieldPath, mut reason: Reason) {
        let mut fields = vec![field];
        for known in self
            .doubts
            .extract_if(.., |it| it.object.id() == object.id())
        {
            fields.extend_from_slice(known.object.changed_fields().unwrap_or_default());
            reason = known.reason;
        }
        let object = Arc::new(object.restricted_to(Some(fields)));
        self.doubts.push(Doubt { object, reason });
    }
}
