//! What the rule has decided about each field of a change, and the report about those that are not written.

use model::fields::put;
use model::{CommitId, Edit, FieldPath, Refusal, RefusalCode, ResourceId};
use serde_json::Value;

use crate::doubts::refusal;

/// How many fields a report names.
const NAMED_FIELDS: usize = 10;

/// The row of the table that applies to a field. Not `Debug`, because it may have a text.
#[derive(Clone, PartialEq)]
pub enum FieldDecision {
    /// The planner refuses it.
    NotFromGit,
    /// The tip has the new value, or this text, which includes the changed lines.
    Unchanged(Option<String>),
    /// The tip has the value of a later edit, so this one was pushed before a restart, or is undone.
    Superseded,
    /// It has the value, or some lines, of an earlier commit, and nothing shows that an editor wanted them back.
    EarlierCommit,
    /// Somebody has taken the edit out of Git again.
    Reverted,
    /// The edit is newer than every commit of others. It replaces the value of this one, which is not applied.
    Written(Option<CommitId>),
    /// Both sides have changed a text, and this has the lines of both.
    Merged(String),
    /// A commit may be newer than the edit, which is late or yields to commits.
    GitStays,
    /// A commit may be newer than the edit, which is fresh and wins.
    Overwrites(Option<CommitId>),
}

impl FieldDecision {
    /// Returns whether the field is taken out of the edit.
    pub fn is_skipped(&self) -> bool {
        self.keeps_git() || *self == Self::Superseded
    }

    /// Returns whether it is taken out and reported.
    pub fn keeps_git(&self) -> bool {
        matches!(self, Self::EarlierCommit | Self::Reverted | Self::GitStays)
    }

    pub(crate) fn is_written(&self) -> bool {
        matches!(
            self,
            Self::Written(_) | Self::Merged(_) | Self::Overwrites(_)
        )
    }
}

/// The verdicts on one change. The root field stands for all of it.
pub struct Resolution {
    verdicts: Vec<(FieldPath, FieldDecision)>,
    /// The fields that Git keeps, as reports show them.
    names: Vec<String>,
    yields_to: Option<CommitId>,
}

impl Resolution {
    pub(super) fn new(
        verdicts: Vec<(FieldPath, FieldDecision)>,
        yields_to: Option<CommitId>,
        document: Option<&Value>,
    ) -> Self {
        let kept = verdicts.iter().filter(|(_, verdict)| verdict.keeps_git());
        let name = |(field, _): &(FieldPath, FieldDecision)| {
            let mut field = field.clone();
            field.cut_substituted_key(document?);
            Some(field.to_string()).filter(|name| !name.is_empty())
        };

        let names = kept.filter_map(name).take(NAMED_FIELDS).collect();
        Self {
            verdicts,
            names,
            yields_to,
        }
    }

    /// Returns the commit that stays instead of a field, if the change yields to commits and that one is known.
    pub fn yields_to(&self) -> Option<&CommitId> {
        self.yields_to.as_ref()
    }

    pub fn verdicts(&self) -> &[(FieldPath, FieldDecision)] {
        &self.verdicts
    }

    /// Returns whether some of the change is not written.
    pub fn keeps_git(&self) -> bool {
        self.verdicts.iter().any(|(_, verdict)| verdict.keeps_git())
    }

    /// Returns whether some of the change does not go to the planner.
    pub fn skips_fields(&self) -> bool {
        self.verdicts
            .iter()
            .any(|(_, verdict)| verdict.is_skipped())
    }

    /// Returns the commits whose values the change replaces, although its author has not seen them.
    pub fn overwritten(&self) -> impl Iterator<Item = &CommitId> {
        self.verdicts
            .iter()
            .filter_map(|(_, verdict)| match verdict {
                FieldDecision::Written(commit) | FieldDecision::Overwrites(commit) => {
                    commit.as_ref()
                }
                _ => None,
            })
    }

    /// Returns the part of the edit that goes to the planner, if there is one.
    pub fn rest_of(&self, edit: &Edit) -> Option<Edit> {
        if !self.skips_fields() {
            return Some(edit.clone());
        }
        let rest = self
            .verdicts
            .iter()
            .filter(|(_, verdict)| !verdict.is_skipped());
        let rest = Vec::from_iter(rest.map(|(field, _)| field.clone()));
        (!rest.is_empty()).then(|| edit.only(rest))
    }

    /// Returns the report about the fields of a document that Git keeps.
    pub fn report(&self, id: &ResourceId) -> Option<Refusal> {
        let kept = self.verdicts.iter().filter(|(_, it)| it.keeps_git());
        Some(self.explain(id)?.of_fields(kept.map(|(field, _)| field)))
    }

    fn explain(&self, id: &ResourceId) -> Option<Refusal> {
        let (_, verdict) = self
            .verdicts
            .iter()
            .find(|(_, verdict)| verdict.keeps_git())?;
        let what = match self.names.join(", ") {
            names if names.is_empty() => "the document".to_owned(),
            names => names,
        };

        if let Some(commit) = &self.yields_to {
            return Some(Refusal::yielded(id, &what, commit));
        }
        Some(match verdict {
            FieldDecision::EarlierCommit => refusal(
                RefusalCode::GitMayBeAhead,
                id,
                &format!("kubectl applied {what} as an earlier commit has it, so Git may be ahead"),
                "apply the folder, or put the live values into Git yourself",
            ),
            _ => refusal(
                RefusalCode::DocumentChanged,
                id,
                &format!(
                    "an edit that arrives late is skipped, because somebody else may have changed {what} in Git since"
                ),
                "repeat the edit if Git lacks it and it is still wanted",
            ),
        })
    }
}

/// Returns an edit with the text of a merge.
pub(crate) fn with_text(edit: &Edit, field: &FieldPath, text: &str) -> Edit {
    let mut value = Value::Object(edit.value());
    put(&mut value, field, text.into());
    edit.map_object(|object| object.with_fields_of(&value, std::slice::from_ref(field)))
}
