//! Differences that are reported, because nothing shows that an editor made them.

use std::collections::BTreeSet;
use std::sync::Arc;

use manifests::plan::EncryptReason;
use manifests::{Decision, Outcome};
use model::capture::{added_by_program, unknown_editor};
use model::{Actor, Edit, FieldPath, Refusal, RefusalCode, RefusalScope, ResourceId};

/// The fields of one object that are reported if they differ from Git.
#[derive(Debug, Clone)]
pub struct Doubt {
    /// Restricted to those fields.
    pub(crate) object: Arc<Edit>,
    pub(crate) reason: Reason,
}

/// An object is reported for the first that applies.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    /// The value is from a pause.
    Paused,
    /// Git has the field and the object lacks it.
    Missing,
    /// This entry of `spec.editors` would admit its writer.
    Unlisted(String),
    /// The live value may be that of an earlier commit.
    GitMayBeAhead,

    /// A reviewer has closed or corrected this edit.
    Overruled,
    /// Like `Unlisted`, for what Git does not set.
    Added(String),
}

impl Reason {
    pub(crate) fn refusal(&self, id: &ResourceId) -> Refusal {
        match self {
            Self::Paused => model::pause::refusal(id),
            Self::Missing => refusal(
                RefusalCode::MissingField,
                id,
                "Git has fields that the object lacks, and their removal was not recorded",
                "apply the folder, or make the change in Git or with kubectl reverser pull",
            ),
            Self::Overruled => refusal(
                RefusalCode::DocumentChanged,
                id,
                "a reviewer closed or corrected this change in a pull request, so it is not proposed again",
                "apply the folder or undo the change in the cluster; after that, repeat the edit if it is still wanted",
            ),
            Self::Unlisted(entry) => unknown_editor(id, entry),
            Self::Added(entry) => added_by_program(id, entry),
            Self::GitMayBeAhead => refusal(
                RefusalCode::GitMayBeAhead,
                id,
                "the live values may come from an earlier commit, so Git may be ahead",
                "apply the folder, or put the live values into Git yourself",
            ),
        }
    }
}

/// Reports the doubts that are differences according to `trial`, a plan that writes them.
pub(crate) fn report(doubts: &[Doubt], mut trial: Outcome, outcome: &mut Outcome) {
    let same = trial
        .decisions
        .iter()
        .filter(|it| matches!(it.decision, Decision::NoChange | Decision::LeftOut { .. }));
    let same = BTreeSet::from_iter(same.map(|it| &it.id));
    let unproven = trial
        .encrypted
        .iter()
        .filter(|it| it.reason == EncryptReason::Unproven);
    let unproven = BTreeSet::from_iter(unproven.map(|it| &it.id));
    let refused = BTreeSet::from_iter(outcome.refusals().filter_map(|it| it.object.clone()));
    for doubt in doubts {
        let id = doubt.object.id();
        if same.contains(id) {
            outcome.differences.agreeing.insert(id.clone());
        }
        // Of an object that is not paused any more, a change is known.
        let is_known = matches!(doubt.reason, Reason::Missing | Reason::Overruled)
            || (doubt.reason == Reason::Paused && !doubt.object.is_paused());
        if same.contains(id) || refused.contains(id) || (unproven.contains(id) && !is_known) {
            continue;
        }

        if doubt.object.is_paused() {
            let whole = [FieldPath::default()];
            let fields = doubt.object.changed_fields().unwrap_or(&whole).iter();
            outcome
                .differences
                .paused
                .extend(fields.map(|field| (id.clone(), field.clone())));
        }
        outcome
            .differences
            .omitted
            .insert(id.clone(), doubt.reason.refusal(id));
        outcome
            .differences
            .fields
            .extend(trial.differences.fields.remove_entry(id));
    }
}

pub(crate) fn refusal(code: RefusalCode, id: &ResourceId, message: &str, remedy: &str) -> Refusal {
    Refusal {
        code,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Author,
        message: message.to_owned(),
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}
