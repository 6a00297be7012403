//! Joins GitChanges, refusals and previews into what became of each edit. Pure.

use crds::views::change::{EditResult, FieldValues, State};
use crds::views::{GitChange, ObjectRef, PlacementPreview, RefusalExplanation};
use jiff::Timestamp;
use kube::api::ObjectMeta;
use schemars::JsonSchema;
use serde::Serialize;

use super::field_results::FieldResult;
use super::row::Row;
use super::values::{self, ReportedValues};
use crate::parts::Part;
use crate::result::{Whereabouts as _, sequence};

/// One edit, or one difference whose edit is not known any more.
#[derive(Default, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Edit {
    #[serde(skip)]
    pub(super) subject: ObjectRef,
    /// As KIND NAMESPACE/NAME.
    object: String,
    /// Create, Update or Delete. Absent for a difference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) operation: Option<String>,
    fields: Vec<String>,
    /// Their old and new values, as far as those may be shown.
    #[serde(
        skip_serializing_if = "Vec::is_empty",
        serialize_with = "values::serialize"
    )]
    #[schemars(with = "Vec<ReportedValues>")]
    pub(super) values: Vec<FieldValues>,
    /// The result of each field, which the other keys summarize. Absent if the operator gives only the summary.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    field_results: Vec<FieldResult>,
    #[serde(skip)]
    pub(super) rows: Vec<Row>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) author: Option<String>,
    /// When it was received, or found to be lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub(super) time: Option<k8s_openapi::apimachinery::pkg::apis::meta::v1::Time>,
    /// The state of its GitChange.
    #[schemars(with = "String")]
    state: State,
    /// The result of its GitChange, which says where it is now.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    result: Option<EditResult>,
    #[serde(skip_serializing_if = "Option::is_none")]
    commit: Option<String>,
    #[serde(rename = "pullRequestURL", skip_serializing_if = "Option::is_none")]
    pull_request_url: Option<String>,
    /// Whether its applier is known to have applied the commit.
    deployed: bool,
    /// Until when it is kept live at least.
    #[serde(skip_serializing_if = "Option::is_none")]
    kept_until: Option<String>,
    /// Whether a field has lost its edited value in the cluster, whether or not Git gets the edit.
    reverted: bool,
    /// Whether it was reverted before it reached Git, or its object is not watched.
    lost: bool,
    /// Whether it is not written, and the object still differs from Git for that reason.
    differs: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    remedy: Option<String>,
    /// The objects in its namespace that its Helm value changes too.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    side_effects: Vec<String>,
    /// The lines that it has changed or, for a suspended target, the diff that would be committed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) diff: String,
}

/// Longer than the default commit window and a push.
const OVERDUE_SECONDS: i64 = 90;
const SUSPENDED: &str = "Suspended";

impl Edit {
    /// Returns a difference that is not written.
    fn new(metadata: &ObjectMeta, object: &ObjectRef) -> Self {
        Self {
            subject: object.clone(),
            object: object.to_string(),
            time: metadata.creation_timestamp.clone(),
            rows: vec![Row::of_difference(Part::default())],
            ..Self::default()
        }
    }

    fn of_refusal(view: &RefusalExplanation) -> Option<Self> {
        let refusal = &view.status.refusal;
        let mut edit = Self {
            fields: view.status.fields.clone(),
            author: view.spec.author.clone(),
            differs: true,
            reason: Some(refusal.reason.clone()),
            ..Self::new(&view.metadata, view.spec.subject.object.as_ref()?)
        };
        for row in &mut edit.rows {
            row.part.fields.clone_from(&view.status.fields);
            row.differs = true;
        }
        edit.explain(Some(&refusal.message), Some(&refusal.remedy));
        Some(edit)
    }

    fn into_information(mut self) -> Self {
        self.differs = false;
        self.rows.iter_mut().for_each(|row| row.differs = false);
        self
    }

    fn of_change(change: &GitChange) -> Option<Self> {
        let (spec, status) = (&change.spec, &change.status);
        let rows = Row::all_of(change);
        Some(Self {
            operation: Some(spec.operation.clone()),
            fields: spec.fields.clone(),
            values: spec.values.clone(),
            author: spec.author.clone(),
            field_results: status.fields.iter().map(FieldResult::of).collect(),
            state: status.state,
            result: status.result,
            commit: status.commit.clone(),
            pull_request_url: status.pull_request_url.clone(),
            deployed: status.is_deployed(),
            kept_until: status.kept_until.clone(),
            reverted: status.reverted == Some(true),
            lost: status.is_lost(),
            differs: rows.iter().any(|row| row.differs),
            rows,
            reason: status.reason.clone(),
            message: status.message.clone(),
            remedy: status.remedy.clone(),
            diff: status.diff.clone(),
            side_effects: status.side_effects.clone(),
            ..Self::new(&change.metadata, spec.object.as_ref()?)
        })
    }

    pub(super) fn needs_attention(&self) -> bool {
        self.rows.iter().any(Row::needs_attention)
    }

    /// Returns how many seconds ago it was received.
    pub(super) fn age(&self, now: Timestamp) -> Option<i64> {
        Some(now.as_second() - self.time.as_ref()?.0.as_second())
    }

    /// Replaces the operator's texts, for all fields.
    fn explain(&mut self, message: Option<&str>, remedy: Option<&str>) {
        (self.message, self.remedy) = (message.map(str::to_owned), remedy.map(str::to_owned));
        for row in &mut self.rows {
            row.part.status.message.clone_from(&self.message);
            row.part.status.remedy.clone_from(&self.remedy);
        }
    }

    /// An editor cannot read the conditions that say why a push fails.
    fn note_if_overdue(&mut self, now: Timestamp) {
        let is_old = self.age(now).is_some_and(|age| age > OVERDUE_SECONDS);
        if self.state == State::Pending && self.reason.is_none() && is_old {
            self.differs = true;
            self.rows.iter_mut().for_each(|row| row.differs = true);
            self.explain(
                Some(
                    "it should have been pushed by now, unless the target has a long commit window",
                ),
                Some("ask an administrator to run kubectl reverser status"),
            );
        }
    }

    /// Marks the fields that a refusal is about. Returns false if it has none.
    fn note_refusal(&mut self, refusal: &RefusalExplanation) -> bool {
        if Some(&self.subject) != refusal.spec.subject.object.as_ref() {
            return false;
        }
        let mut has_any = false;
        for row in &mut self.rows {
            let status = &row.part.status;
            if status.reason.as_ref() == Some(&refusal.status.refusal.reason) && !status.is_lost() {
                (row.differs, has_any) = (true, true);
            }
        }
        self.differs |= has_any;
        has_any
    }
}

/// Returns each change, and each refusal that belongs to none.
pub(super) fn join(
    changes: &[GitChange],
    refusals: &[RefusalExplanation],
    now: Timestamp,
) -> Vec<Edit> {
    let mut changes = Vec::from_iter(changes);
    changes.sort_by_key(|change| sequence(change));
    let mut edits = Vec::from_iter(changes.into_iter().filter_map(Edit::of_change));
    edits.iter_mut().for_each(|edit| edit.note_if_overdue(now));

    for refusal in refusals {
        if super::report::is_information(&refusal.status.refusal.reason) {
            let mut same = edits
                .iter()
                .filter(|it| Some(&it.subject) == refusal.spec.subject.object.as_ref());
            let is_listed =
                same.any(|it| it.reason.as_ref() == Some(&refusal.status.refusal.reason));
            edits.extend(
                Edit::of_refusal(refusal)
                    .filter(|_| !is_listed)
                    .map(Edit::into_information),
            );
        } else if !edits
            .iter_mut()
            .rev()
            .any(|edit| edit.note_refusal(refusal))
        {
            edits.extend(Edit::of_refusal(refusal));
        }
    }
    edits
}

/// Returns the edits that a suspended target has dropped. An object's last one gets the diff of its preview, if that
/// has one; the others keep their own lines.
pub(super) fn of_trial(changes: &[GitChange], previews: &[PlacementPreview]) -> Vec<Edit> {
    let mut edits = Vec::from_iter(changes.iter().filter_map(Edit::of_change));
    edits.retain(|edit| edit.reason.as_deref() == Some(SUSPENDED));

    for preview in previews {
        let is_its_edit = |edit: &Edit| Some(&edit.subject) == preview.spec.object.as_ref();
        if !edits.iter().any(is_its_edit) {
            edits.extend(
                preview
                    .spec
                    .object
                    .iter()
                    .map(|object| Edit::new(&preview.metadata, object)),
            );
        }
        if let Some(edit) = edits.iter_mut().rfind(|edit| is_its_edit(edit)) {
            if !preview.status.diff.is_empty() {
                edit.diff.clone_from(&preview.status.diff);
            }
            let refusal = preview.status.message.as_ref();
            let message = refusal.map(|it| format!("it would not be committed: {it}"));
            edit.explain(message.as_deref(), None);
        }
    }
    // The remaining remedies are those of `Suspended`, which is no news in a trial. A refusal from a preview has none,
    // so its message stays.
    for edit in edits.iter_mut().filter(|edit| edit.remedy.is_some()) {
        edit.explain(None, None);
    }
    edits
}
