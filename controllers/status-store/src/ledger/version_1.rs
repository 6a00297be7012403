//! Reads the records that have one result for a whole edit. Each field takes that result.

use std::sync::Arc;

use model::fields::Place;
use model::{
    ApplierOwner, Author, CommitId, FieldName, FieldPath, Millis, Operation, RefusalCode, RepoPath,
    ResourceId, ServedType, TargetKey,
};
use serde::Deserialize;
use serde_json::Value;

use super::{
    ChangeSubject, Commit, EditId, EditReport, Entry, FieldEdit, Held, InGit, Kept, Live, Mask,
    ProposedCommit, Reported, Rollout, Tracking,
};
use crate::Cause;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    version: u32,
    target: TargetKey,
    object: ResourceId,
    served: Arc<ServedType>,
    operation: Operation,
    resource_version: String,
    author: Author,
    applier: Option<ApplierOwner>,
    at: Millis,
    fields: Vec<FieldName>,
    edit: Details,
    commit: Option<CommitId>,
    values_file: Option<RepoPath>,
    /// Why some or all of it is not written.
    cause: Option<Arc<Cause>>,
    proposal: Option<ProposedCommit>,
    rollout: Option<Rollout>,
    is_reverted: bool,
    /// The fields that have lost their edited values.
    standings: Vec<(FieldPath, Live)>,
}

#[derive(Deserialize)]
struct Details {
    #[serde(flatten)]
    report: EditReport,
    values: Vec<Values>,
}

#[derive(Deserialize)]
struct Values {
    field: FieldPath,
    old: StoredValue,
    new: StoredValue,
    place: Option<Place>,
}

#[derive(Deserialize)]
enum StoredValue {
    Absent,
    Value(Value),
    Masked,
}

impl Entry {
    /// Returns it with its lost fields reverted. Version 1 did not follow a masked value, so only the status has that.
    #[must_use]
    pub fn with_reverted_losses(&self) -> Self {
        let mut entry = self.clone();
        for field in entry.fields.iter_mut().filter(|it| it.is_lost()) {
            let is_watched = field
                .git
                .cause()
                .is_some_and(|it| !it.is(RefusalCode::NotWatched));
            if is_watched && field.live == Live::Edited && field.new == Held::UNKNOWN {
                field.live = Live::Reverted;
            }
        }
        entry
    }
}

pub(super) fn decode(text: &[u8]) -> Option<Entry> {
    let record = serde_json::from_slice::<Record>(text).ok();
    let record = record.filter(|it| it.version == 1)?;

    let (fields, differing) = (record.edited_fields(), record.fields);
    let id = EditId {
        target: record.target,
        subject: ChangeSubject::Object(record.object, record.operation),
        resource_version: record.resource_version.parse().ok()?,
    };
    Some(Entry {
        author: record.author,
        applier: record.applier,
        differing: match record.operation {
            Operation::Update => Vec::new(),
            Operation::Create | Operation::Delete => differing,
        },
        fields,
        values_file: record.values_file,
        edit: Some(record.edit.report),
        ..Entry::new(id, record.served, record.at)
    })
}

impl Record {
    fn edited_fields(&self) -> Vec<FieldEdit> {
        let values = self.edit.values.iter();
        let mut names = self.fields.clone();
        let more = values.map(|it| FieldName::from(&it.field));
        names.extend(more.filter(|name| !self.fields.contains(name)));
        if names.is_empty() || self.operation != Operation::Update {
            names = vec![FieldName::default()];
        }
        names.into_iter().map(|name| self.field(name)).collect()
    }

    fn field(&self, name: FieldName) -> FieldEdit {
        let values = self.edit.values.iter().find(|it| name.names(&it.field));
        let standing = self.standings.iter().find(|(field, _)| name.names(field));
        let has_others_values = values.is_none() && !self.edit.values.is_empty();
        let live = match standing {
            Some((_, live)) => *live,
            None if self.is_reverted && self.standings.is_empty() => Live::Reverted,
            None => Live::Edited,
        };
        // A view says so only while the target's status lists a loss of the object.
        let was_followed = values.is_some_and(|it| !matches!(it.new, StoredValue::Masked));
        let is_taken = matches!(live, Live::Reverted | Live::Replaced);
        let may_be_lost = self.cause.is_some() && (is_taken || !was_followed);
        FieldEdit {
            reported: may_be_lost.then_some(Reported::Lost),
            old: values.map_or(Held::UNKNOWN, |it| it.old.held()),
            new: values.map_or(Held::UNKNOWN, |it| it.new.held()),
            has_values: values.is_some(),
            place: values.and_then(|it| it.place),
            git: self.in_git(),
            live,
            // Only the fields with values have decided the record's result.
            tracking: match has_others_values {
                true => Tracking::Ignored,
                false => Tracking::Followed,
            },
            ..FieldEdit::new(name)
        }
    }

    fn in_git(&self) -> InGit {
        let commit = self.commit.clone().map(|id| Commit {
            id,
            proposal: self.proposal.clone(),
            rollout: self.rollout,
            tip: None,
        });
        match (commit, self.cause.clone()) {
            (Some(commit), Some(cause)) => InGit::PartlyCommitted(commit, cause),
            (Some(commit), None) => InGit::Committed(commit),
            (None, Some(cause)) => InGit::Refused(cause),
            (None, None) => InGit::Unchanged,
        }
    }
}

impl StoredValue {
    fn held(&self) -> Held {
        Held::of(match self {
            Self::Absent => Kept::Absent,
            Self::Value(value) => Kept::Value(value.clone()),
            Self::Masked => Kept::Masked(Mask::Unknown),
        })
    }
}
