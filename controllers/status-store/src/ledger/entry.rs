//! One write of an object with its fields, or one snapshot.

use std::cmp::Ordering;
use std::sync::Arc;

use model::{
    ApplierOwner, Author, Collection, FieldName, Millis, Operation, RepoPath, ResourceId,
    ServedType, TargetKey, Uid,
};
use serde::{Deserialize, Serialize};

use super::{Commit, FieldEdit, InGit, Live, ProposalState, Reported, Tracking};
use crate::Cause;

/// Identifies a change in every process. The changes of one object sort by their age.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EditId {
    pub target: TargetKey,
    pub subject: ChangeSubject,
    /// If the API server's is no number, the time of its arrival.
    pub resource_version: u64,
}

/// What was changed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ChangeSubject {
    Object(ResourceId, Operation),
    Snapshot(Collection),
}

/// A change, and the result of each of its fields. Its serialized form is a stored format.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    pub id: EditId,
    pub served: Arc<ServedType>,
    /// As the API server gives it.
    pub resource_version: String,
    pub author: Author,
    /// The applier that the object's labels or annotations name.
    pub applier: Option<ApplierOwner>,
    /// When it was first accepted, in wall time.
    pub at: Millis,
    /// At least one. A change of the whole object has one with the empty path.
    pub fields: Vec<FieldEdit>,
    /// For such a change, the first fields in which its plan has found a difference.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differing: Vec<FieldName>,
    /// Where an edit of chart output is written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values_file: Option<RepoPath>,
    /// Set for a change of one object under `capture: Edits`.
    pub edit: Option<EditReport>,
    /// The resourceVersion of the last write that its fields were compared with.
    pub last_write: u64,
    /// Grows with each published state, so that the later of two stored ones is known.
    pub revision: u32,
    /// No applier reverts it before this wall time, unless Git changes its fields. Only the change log knows that.
    #[serde(skip)]
    pub kept_until: Option<Millis>,
    /// Whether its ledger expects a field of it back from Git.
    #[serde(skip)]
    pub is_awaited: bool,
    /// Whether it only follows the notes of its object, and is no change.
    #[serde(skip)]
    pub is_placeholder: bool,
}

/// What is reported to an editor beyond the results of her fields.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditReport {
    pub uid: Option<Uid>,
    /// Whether the object's namespace has nothing to do with the target.
    pub is_unrelated: bool,
    /// The lines that it has changed, with secrets masked. Empty while it is pending.
    pub diff: String,
    /// Whether each of its fields has its values, if only masked.
    pub has_all_fields: bool,
    /// The objects in its namespace that its Helm value changes too.
    pub side_effects: Vec<String>,
    /// The ImagePolicy from which Flux's image automation will set its line again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_policy: Option<String>,
}

impl std::fmt::Debug for EditReport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("EditReport")
    }
}

/// How much an entry knows about its way through Git. A later report of it never knows less.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Interrupted,
    Pending,
    Decided,
    Committed,
}

impl EditId {
    pub fn new(target: TargetKey, subject: ChangeSubject, version: &str, at: Millis) -> Self {
        Self {
            target,
            subject,
            resource_version: version.parse().unwrap_or(at),
        }
    }

    /// Returns an id that sorts before all of an object's.
    pub(super) fn first_of(target: &TargetKey, object: &ResourceId) -> Self {
        Self {
            target: target.clone(),
            subject: ChangeSubject::Object(object.clone(), Operation::Create),
            resource_version: 0,
        }
    }

    pub fn object(&self) -> Option<&ResourceId> {
        match &self.subject {
            ChangeSubject::Object(id, _) => Some(id),
            ChangeSubject::Snapshot(_) => None,
        }
    }

    pub fn operation(&self) -> Option<Operation> {
        match &self.subject {
            ChangeSubject::Object(_, operation) => Some(*operation),
            ChangeSubject::Snapshot(_) => None,
        }
    }
}

impl Ord for EditId {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |id| -> (&TargetKey, Option<&ResourceId>, u64, &ChangeSubject) {
            let id: &Self = id;
            (&id.target, id.object(), id.resource_version, &id.subject)
        };
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for EditId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Entry {
    /// How many fields a report names.
    const NAMED_FIELDS: usize = 10;

    /// Returns a pending change of the whole object, by nobody.
    pub fn new(id: EditId, served: Arc<ServedType>, at: Millis) -> Self {
        Self {
            resource_version: id.resource_version.to_string(),
            last_write: id.resource_version,
            id,
            served,
            author: Author::Operator,
            applier: None,
            at,
            fields: vec![FieldEdit::new(FieldName::default())],
            differing: Vec::new(),
            values_file: None,
            edit: None,
            revision: 0,
            kept_until: None,
            is_awaited: false,
            is_placeholder: false,
        }
    }

    /// Returns the names of its first fields; none for the whole object.
    pub fn names(&self) -> Vec<String> {
        let own = self.fields.iter().map(|field| &field.name);
        let names = own.chain(&self.differing).filter(|name| !name.is_empty());
        let first = names.take(Self::NAMED_FIELDS);
        first.map(ToString::to_string).collect()
    }

    /// Returns the commit that has the change, or a part of it.
    pub fn commit(&self) -> Option<&Commit> {
        self.fields.iter().find_map(|field| field.git.commit())
    }

    pub(crate) fn commits_mut(&mut self) -> impl Iterator<Item = &mut Commit> {
        let fields = self.fields.iter_mut();
        fields.filter_map(|field| field.git.commit_mut())
    }

    /// Returns why a field waits or is not written, if possible one that still has its value.
    pub fn cause(&self) -> Option<&Cause> {
        let with_cause = self.fields.iter().filter(|it| it.git.cause().is_some());
        let first = with_cause.min_by_key(|field| field.live != Live::Edited)?;
        first.git.cause().map(AsRef::as_ref)
    }

    pub fn is_pending(&self) -> bool {
        self.stage() == Stage::Pending
    }

    /// Returns the lines that an edit has changed.
    pub fn diff(&self) -> &str {
        self.edit.as_ref().map_or("", |edit| &edit.diff)
    }

    /// Returns the other objects that its commit changes.
    pub fn side_effects(&self) -> &[String] {
        match (&self.edit, self.commit()) {
            (Some(edit), Some(_)) => &edit.side_effects,
            _ => &[],
        }
    }

    /// Returns the ImagePolicy that will undo its commit.
    pub fn image_policy(&self) -> Option<&str> {
        self.commit()
            .and(self.edit.as_ref()?.image_policy.as_deref())
    }

    /// Returns whether it waits for its push or a review, or the cluster has a value of it that Git refuses or a mark
    /// holds back. Such an entry does not expire.
    pub(super) fn is_outstanding(&self) -> bool {
        self.fields.iter().any(|field| match &field.git {
            InGit::Pending(_) => true,
            _ if field.reported == Some(Reported::Restores) => field.live == Live::Edited,
            InGit::Refused(_) => {
                field.git.is_refused() && field.live == Live::Edited && field.can_be_followed(self)
            }
            git => git.commit().and_then(Commit::proposal_state) == Some(ProposalState::Proposed),
        })
    }

    pub(crate) fn stage(&self) -> Stage {
        let has = |matches: fn(&InGit) -> bool| self.fields.iter().any(|it| matches(&it.git));
        if self.commit().is_some() {
            Stage::Committed
        } else if has(InGit::is_pending) {
            Stage::Pending
        } else if has(InGit::is_interrupted) {
            Stage::Interrupted
        } else {
            Stage::Decided
        }
    }

    /// Returns it as it is left when its branch writer stops.
    pub(crate) fn interrupted(mut self) -> Self {
        let cause = Arc::new(Cause::writer_stopped());
        for field in self.fields.iter_mut().filter(|it| it.git.is_pending()) {
            field.git = InGit::Refused(Arc::clone(&cause));
        }
        self
    }

    /// Adds what only another state of the same change knows. The results in Git stay its own.
    pub(crate) fn completed_by(mut self, other: &Self) -> Self {
        let is_unplanned = self.stage() <= Stage::Pending;
        let knows_later_writes = other.last_write > self.last_write;
        let mut others = Vec::from_iter(&other.fields);
        for field in &mut self.fields {
            let Some(position) = others.iter().position(|it| it.is_same_as(field)) else {
                continue;
            };
            let same = others.remove(position);
            if knows_later_writes {
                field.live = same.live;
            }
            if field.tracking == Tracking::Superseded && field.live == Live::Edited {
                field.live = Live::Replaced;
            }
            // A process that does not know its appliers yet may show less than the last one did.
            if is_unplanned && same.has_values && field.shows_less_than(same) {
                *field = FieldEdit {
                    git: field.git.clone(),
                    live: field.live,
                    reported: field.reported.clone(),
                    ..same.clone()
                };
            }
            if let Some((own, other)) = field.git.commit_mut().zip(same.git.commit()) {
                own.rollout = own.rollout.or(other.rollout.filter(|_| other.id == own.id));
            }
        }

        if let Some(edit) = other.edit.as_ref().filter(|_| is_unplanned) {
            let own = self.edit.get_or_insert_with(|| edit.clone());
            own.has_all_fields |= edit.has_all_fields;
        }
        if !matches!(self.author, Author::Actor(_)) && matches!(other.author, Author::Actor(_)) {
            self.author = other.author.clone();
        }
        self.at = self.at.min(other.at);
        self.last_write = self.last_write.max(other.last_write);
        self.revision = self.revision.max(other.revision);
        self
    }

    /// Returns about how much memory its texts and values take.
    pub(super) fn bytes(&self) -> usize {
        let fields = self.fields.iter().map(FieldEdit::bytes);
        let names = self.differing.iter().map(|name| name.as_str().len());
        let effects = self.side_effects().iter().map(String::len);
        let author = match &self.author {
            Author::Actor(identity) => {
                let groups = identity.groups.names().iter().map(String::len);
                identity.username.len() + groups.sum::<usize>()
            }
            Author::Operator | Author::Unresolved => 0,
        };
        let file = self.values_file.as_ref().map_or(0, |it| it.as_str().len());
        fields.chain(names).chain(effects).sum::<usize>() + self.diff().len() + author + file
    }
}

impl FieldEdit {
    /// Returns whether the state of its object shows that it has lost its value.
    fn can_be_followed(&self, entry: &Entry) -> bool {
        let is_of_existence = entry.id.operation() != Some(Operation::Update);
        self.tracking != Tracking::Ignored && (is_of_existence || self.new != super::Held::UNKNOWN)
    }

    fn shows_less_than(&self, other: &Self) -> bool {
        let pairs = [(&self.old, &other.old), (&self.new, &other.new)];
        let lacks_value =
            |(own, other): &(&super::Held, &super::Held)| own.is_masked() && !other.is_masked();
        !self.has_values || pairs.iter().any(lacks_value)
    }
}
