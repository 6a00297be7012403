//! Joins GitChanges, refusals and previews into what became of each edit. Pure.

use crds::views::change::{self, EditResult, FieldValues, State};
use crds::views::{GitChange, ObjectRef, PlacementPreview, RefusalExplanation};
use jiff::Timestamp;
use kube::api::ObjectMeta;
use schemars::JsonSchema;
use serde::Serialize;

use super::values::{self, ReportedValues};
use crate::commands::own_name;
use crate::result::Whereabouts as _;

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
    pub(super) fields: Vec<String>,
    /// Their old and new values, as far as those may be shown.
    #[serde(
        skip_serializing_if = "Vec::is_empty",
        serialize_with = "values::serialize"
    )]
    #[schemars(with = "Vec<ReportedValues>")]
    pub(super) values: Vec<FieldValues>,
    #[serde(skip)]
    at: change::Status,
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
    pub(super) differs: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) remedy: Option<String>,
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
            ..Self::default()
        }
    }

    fn of_refusal(view: &RefusalExplanation) -> Option<Self> {
        let refusal = &view.status.refusal;
        Some(Self {
            fields: view.status.fields.clone(),
            author: view.spec.author.clone(),
            differs: true,
            reason: Some(refusal.reason.clone()),
            message: Some(refusal.message.clone()),
            remedy: Some(refusal.remedy.clone()),
            ..Self::new(&view.metadata, view.spec.subject.object.as_ref()?)
        })
    }

    fn of_change(change: &GitChange) -> Option<Self> {
        let (spec, status) = (&change.spec, &change.status);
        let reason = status.reason.as_deref();
        // A pending edit with a cause is held up, for example by a failing push or a build that cannot be read.
        let is_held_up = status.state == State::Pending && reason.is_some();
        Some(Self {
            operation: Some(spec.operation.clone()),
            fields: spec.fields.clone(),
            values: spec.values.clone(),
            author: spec.author.clone(),
            at: status.clone(),
            state: status.state,
            result: status.result,
            commit: status.commit.clone(),
            pull_request_url: status.pull_request_url.clone(),
            deployed: status.is_deployed(),
            kept_until: status.kept_until.clone(),
            reverted: status.reverted == Some(true),
            lost: status.is_lost(),
            differs: is_held_up || (reason == Some("WriterStopped") && !status.has_ended()),
            reason: status.reason.clone(),
            message: status.message.clone(),
            remedy: status.remedy.clone(),
            diff: status.diff.clone(),
            side_effects: status.side_effects.clone(),
            ..Self::new(&change.metadata, spec.object.as_ref()?)
        })
    }

    /// An editor cannot read the conditions that say why a push fails.
    fn note_if_overdue(&mut self, now: Timestamp) {
        let is_old = self
            .time
            .as_ref()
            .is_some_and(|time| now.as_second() - time.0.as_second() > OVERDUE_SECONDS);
        if self.state == State::Pending && self.reason.is_none() && is_old {
            self.differs = true;
            self.message = Some(
                "it should have been pushed by now, unless the target has a long commit window"
                    .to_owned(),
            );
            self.remedy = Some("ask an administrator to run kubectl reverser status".to_owned());
        }
    }

    /// Returns whether it is missing from the cluster while Git does not have it yet.
    pub(super) fn awaits_return(&self) -> bool {
        self.reverted && matches!(self.state, State::Pending | State::Proposed)
    }

    /// Returns what its editor has to know beyond its result. `scope` has the flags that she needs to name the object.
    pub(super) fn notes(&self, scope: &str) -> Vec<String> {
        let mut notes = Vec::new();
        let command =
            |name: &str| format!("{} {name} {}{scope}", own_name(), self.subject.operand());
        if self.differs || self.at.needs_explanation() {
            notes.extend(self.message.iter().chain(&self.remedy).cloned());
        }
        if let Some(advice) = self.at.advice_after_rollback() {
            notes.push(advice);
        } else if self.at.is(EditResult::NotDeployed) {
            notes.push(format!(
                "its applier fails on that commit; if the edit is the cause, run {}",
                command("undo")
            ));
        }
        if self.changes_only_an_order() && !self.at.has_ended() {
            notes.push(format!(
                "it has changed only an order; if it was meant to take an edit back, run {}",
                command("undo")
            ));
        }
        if !self.side_effects.is_empty() {
            notes.push(format!(
                "the commit also changes {}",
                self.side_effects.join(", ")
            ));
        }
        if let Some(until) = self.kept_until.as_ref().filter(|_| !self.at.has_ended()) {
            let way_out = match self.state {
                State::Proposed => "undo the edit or close its pull request",
                _ if self.waits_without_old_values() => "set the old value again",
                _ => "undo the edit",
            };
            notes.push(format!("kept live until {until} at least; a sync does not remove it, so {way_out} to take it back"));
        }
        notes
    }

    /// `undo` needs the old values, which are recorded only once a plan has checked them for secrets.
    fn waits_without_old_values(&self) -> bool {
        let is_masked = |values: &FieldValues| values.old_masked == Some(true);
        let lacks_values = self.values.is_empty() || self.values.iter().any(is_masked);
        self.state == State::Pending && self.reason.is_some() && lacks_values
    }

    fn changes_only_an_order(&self) -> bool {
        !self.values.is_empty() && self.values.iter().all(FieldValues::is_reorder)
    }

    pub(super) fn result(&self) -> String {
        self.at.words()
    }
}

/// Returns each change, and each refusal that belongs to none.
pub(super) fn join(
    changes: &[GitChange],
    refusals: &[RefusalExplanation],
    now: Timestamp,
) -> Vec<Edit> {
    let mut edits = Vec::from_iter(changes.iter().filter_map(Edit::of_change));
    edits.sort_by_key(|edit| edit.time.clone());
    edits.iter_mut().for_each(|edit| edit.note_if_overdue(now));

    for refusal in refusals {
        let is_its_edit = |edit: &&mut Edit| {
            Some(&edit.subject) == refusal.spec.subject.object.as_ref()
                && edit.reason.as_ref() == Some(&refusal.status.refusal.reason)
                && !edit.lost
        };
        match edits.iter_mut().rfind(is_its_edit) {
            Some(edit) => edit.differs = true,
            None => edits.extend(Edit::of_refusal(refusal)),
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
            if let Some(message) = &preview.status.message {
                edit.message = Some(format!("it would not be committed: {message}"));
                edit.remedy = None;
                continue;
            }
            (edit.message, edit.remedy) = (None, None);
        }
    }
    // The remaining remedies are those of `Suspended`, which is no news in a trial. A refusal from a preview has none,
    // so its message stays.
    for edit in edits.iter_mut().filter(|edit| edit.remedy.is_some()) {
        (edit.message, edit.remedy) = (None, None);
    }
    edits
}
