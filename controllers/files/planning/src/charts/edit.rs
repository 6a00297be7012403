//! Decides which edited fields go to the search, and refuses those that no render can prove.

use super::hidden::has_no_text;
use super::reduce::Reducer;
use super::{BY_HAND, Work, failed, refused};
use crate::autoscalers::replicas;
use crate::doubts::refusal;
use model::{Edit, FieldPath, IssueKind, RefusalCode};

impl Reducer<'_, '_> {
    /// Adds an edit of some fields, or of an object of which it is not known who wrote what.
    pub(super) fn add_edit(
        &mut self,
        object: &Edit,
        fields: Option<Vec<FieldPath>>,
        work: &mut Work<'_>,
    ) {
        // The deployed values show what supplied a field, so an earlier refusal does not count.
        let mut edit = object.clone();
        edit.prove(|old| !old.is_applied());
        let is_whole = fields.is_none();
        let mut fields = fields.unwrap_or_else(|| vec![FieldPath::default()]);

        if fields.contains(&replicas()) {
            match self.may_write_count(object, work) {
                true => edit = edit.map_object(|live| live.scaled_by_hand()),
                false => fields.retain(|field| *field != replicas()),
            }
        }

        if object.is_sensitive() && !fields.is_empty() {
            let message = "it is sensitive, and values are plain text";
            return work.refusals.push(refused(
                object.id(),
                IssueKind::HelmUnsupportedEdit,
                message,
                BY_HAND,
            ));
        }
        self.refuse_text_if_unknown(&edit, &mut fields, work);
        refuse_rewritten(&edit, &mut fields, work);

        if !fields.is_empty() {
            work.edits
                .push(if is_whole { edit } else { edit.only(fields) });
        }
    }

    fn refuse_text_if_unknown(
        &mut self,
        edit: &Edit,
        fields: &mut Vec<FieldPath>,
        work: &mut Work<'_>,
    ) {
        let (is_watched, is_operator) =
            (edit.changed_fields().is_some(), self.planner.live.is_some());
        let unknown = match self.planner.cluster {
            Some(_) => work.group.unknown_values(),
            // `plan` compares the old values instead.
            None => (!is_watched && work.group.release.may_lack_values(None)).then(|| {
                helm::Failure::unknown_values("some are not in its files", "pass --before")
            }),
        };
        let Some(mut failure) = unknown else {
            return;
        };

        // Only the edit of an applier's object carries old values. A person reviews what a command writes.
        let is_checked = !is_operator || (is_watched && edit.applier().is_some());
        let mut texts = Vec::from_iter(
            fields.extract_if(.., |field| !(is_checked && has_no_text(edit, field))),
        );
        texts.retain(|field| {
            edit.unproven().any(|old| old.field.overlaps(field))
                || !self.is_in_git(edit, field, work)
        });
        if texts.is_empty() {
            return;
        }

        if failure.is_transient {
            fields.clear();
            texts.clear();
        }
        // Known values would not help an edit whose chart does not render.
        if failure.issue != IssueKind::HelmRenderFailed {
            failure.message.insert_str(0, "the edit may repeat a secret, because the deployed values of its release are not known: ");
        }
        work.refusals
            .push(failed(edit.id(), &failure).of_fields(&texts));
    }
}

fn refuse_rewritten(edit: &Edit, fields: &mut Vec<FieldPath>, work: &mut Work<'_>) {
    let (release, live) = (&work.group.release, edit.value_with_withheld());
    let Some((field, rewriter)) = fields
        .iter()
        .find_map(|field| Some((field, release.rewriter_of(edit, field)?)))
    else {
        return;
    };
    let what = field
        .parent()
        .map_or("it".to_owned(), |_| field.to_string());
    let message = format!("{rewriter} may change {what} after Helm has rendered it");
    let refusal = refusal(RefusalCode::SuppliedByApplier, edit.id(), &message, BY_HAND);
    let edited = fields.clone();

    // The rest of the edit may be the new form of what it removes.
    let rewritten =
        Vec::from_iter(fields.extract_if(.., |field| release.rewriter_of(edit, field).is_some()));
    if rewritten.iter().any(|field| field.get(&live).is_none()) {
        fields.retain(|field| has_no_text(edit, field));
    }
    let refused = edited.iter().filter(|field| !fields.contains(field));
    work.refusals.push(refusal.of_fields(refused));
}
