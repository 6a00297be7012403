//! The result of a plan.

use std::collections::{BTreeMap, BTreeSet};

use model::{FileTree, IssueKind, Layout, ReadError, Refusal, RepoPath, ResourceId};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sops::EncryptedBytes;

use crate::folder::{Document, Join};
use crate::plan::{DecidedActions, Explanations, Omission, Rename};
use crate::preview;
use kustomize::FILE_NAMES;
use kustomize::register::RESOURCES;

/// The result of planning a batch. The same input gives the same bytes, whatever the order of the intents.
#[derive(Debug, Clone, PartialEq)]
pub struct Outcome {
    /// Whether the folder may be written at all.
    pub folder: FolderVerdict,
    /// Which kustomization governs it, whether it may be written or not.
    pub layout: Layout,
    /// The files that change, by path. Empty when nothing does.
    pub edits: Vec<FileEdit>,
    /// The decision for each object, by identity.
    pub decisions: Vec<ObjectDecision>,
    /// The actions that a replay repeats.
    pub decided: DecidedActions,
    /// The documents that a removal left where they are.
    pub retained: Vec<Retained>,
    /// The documents that are encrypted, and why.
    pub encrypted: Vec<EncryptedObject>,
    /// The fields that a controller has taken over, so that the documents keep theirs.
    pub scaled: Vec<Scaled>,
    /// The fields that are refused because the applier does not take their values from the folder.
    pub supplied: Vec<(ResourceId, model::FieldPath)>,
    /// The refusals of objects whose other fields are written.
    pub partly_refused: BTreeMap<ResourceId, Refusal>,
    /// The objects whose live text replaces lines that its editor has not seen, each with its file.
    pub text_conflicts: BTreeMap<ResourceId, RepoPath>,
    /// The fields that differ, and what is left unwritten without a refusal.
    pub differences: super::Differences,
    /// The builds outside the folder that share a changed file, where the target allows that.
    pub affected_builds: BTreeSet<model::FolderPath>,
    /// The hashed ConfigMaps that get another name. Empty unless the mode is `Explain`.
    pub renames: Vec<Rename>,
    /// The details of the refusals, if requested.
    pub explanations: Explanations,
    /// Whether the folder was accepted and nothing builds it or reads it from outside: then an edit of a document
    /// follows from its file, the object and the defaults alone.
    pub is_plain_folder: bool,
}

/// The result of validating a folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum FolderVerdict {
    /// The folder may be written.
    Accepted(FolderFacts),
    /// It may not; every issue is listed, by path, line and kind.
    Refused(Vec<Refusal>),
}

/// Counts of an accepted folder's content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct FolderFacts {
    /// Kubernetes documents.
    pub documents: usize,
    /// Files that hold them.
    pub files: usize,
    /// Documents of a kind that the catalog does not know; they are never touched.
    pub unknown_kinds: usize,
    /// Documents of a namespaced kind without a namespace; they belong to no object and are never touched.
    pub without_namespace: usize,
    /// Documents whose kind, name or namespace is encrypted; they belong to no object and are never touched.
    pub encrypted_identities: usize,
    /// Encrypted documents.
    pub encrypted: usize,
}

/// One change of one file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileEdit {
    /// The file, from the root of the repository.
    pub path: RepoPath,
    /// The new content. An existing file keeps its mode.
    pub content: FileContent,
    /// Whether the file held a sensitive object or an encrypted document, so that its difference is not to be shown.
    pub held_secret: bool,
}

/// The new content of a file.
#[derive(Clone, PartialEq, Eq)]
pub enum FileContent {
    /// These bytes, readable by anybody who can read the repository.
    Plain(Vec<u8>),
    /// These bytes of a sensitive document, encrypted.
    Encrypted(EncryptedBytes),
    /// The file is gone.
    Removed,
}

/// The decision for one object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ObjectDecision {
    /// The object.
    pub id: ResourceId,
    /// The decision.
    pub decision: Decision,
}

/// The action on an object's document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Decision {
    /// The folder is already up to date.
    NoChange,
    /// The document is edited where it is.
    Edited {
        /// Its file.
        path: RepoPath,
    },
    /// A new document is written.
    Created {
        /// Its file.
        path: RepoPath,
        /// What chose the path.
        source: PlacementSource,
    },
    /// The document is removed.
    Removed {
        /// Its file.
        path: RepoPath,
    },
    /// The object is gone and its document stays.
    Retained {
        /// Its file.
        path: RepoPath,
        /// Why it stays.
        reason: RetainedReason,
    },
    /// The object is neither written nor treated as missing.
    LeftOut {
        /// The reason.
        why: Omission,
    },
    /// Nothing is written for the object.
    Refused(Box<Refusal>),
}

impl Decision {
    /// Says that nothing is written for an object.
    pub fn refused(refusal: Refusal) -> Self {
        Self::Refused(Box::new(refusal))
    }
}

/// The rule that chose a new document's path; also a metric label.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlacementSource {
    /// The template of the object's type.
    ByType,
    /// The catch-all template.
    Default,
    /// The folder's one kustomization.
    KustomizeRoot,
    /// The built-in path.
    Builtin,
}

impl PlacementSource {
    /// Returns the text that metrics use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ByType => "by_type",
            Self::Default => "default",
            Self::KustomizeRoot => "kustomize_root",
            Self::Builtin => "builtin",
        }
    }
}

/// Whether a kustomization lists a new file; the text is the label that metrics use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Listing {
    /// An entry was added with the file.
    Added,
    /// The file was already listed.
    NoChange,
    /// The list could not be changed, so the file was not written.
    Failed,
}

impl Listing {
    /// Returns the text that metrics use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::NoChange => "no_change",
            Self::Failed => "failed",
        }
    }
}

/// A document whose object is gone and that stays.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Retained {
    /// The object.
    pub id: ResourceId,
    /// The document's file.
    pub path: RepoPath,
    /// Why it stays.
    pub reason: RetainedReason,
}

/// Why a document stays although its object is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RetainedReason {
    /// The prune mode removes nothing.
    PruneNever,
    /// The prune mode removes only documents that the operator has added in the last seven days.
    PruneCreated,
    /// The prune mode removes only observed deletions, and the object is merely missing from a snapshot.
    PruneOnEvent,
}

/// A document that is encrypted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct EncryptedObject {
    /// The object.
    pub id: ResourceId,
    /// Why it is encrypted now.
    pub reason: EncryptReason,
}

/// Why a document is encrypted; also a metric label.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EncryptReason {
    /// The object has no document yet.
    New,
    /// The object differs from its document.
    Changed,
    /// No available key can show that the document is up to date. A stale secret is worse than an extra commit.
    Unproven,
    /// The document was plain text.
    Replaced,
}

impl EncryptReason {
    /// Returns the text that metrics use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::New => "new",
            Self::Changed => "changed",
            Self::Unproven => "unproven",
            Self::Replaced => "replaced",
        }
    }
}

/// A field that an autoscaler sets, and that the document keeps as a person wrote it.
#[derive(Debug, Clone, PartialEq)]
pub struct Scaled {
    /// The object.
    pub id: ResourceId,
    /// The document's file.
    pub path: RepoPath,
    /// The field, such as `spec.replicas`.
    pub field: String,
    /// The manager that the autoscaler writes as.
    pub manager: String,
    /// The value in the document; null if it has none.
    pub held: Value,
    /// The value in the live object.
    pub live: Value,
}

/// The number of objects per decision.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Objects that are already up to date.
    pub unchanged: usize,
    /// Documents that are edited.
    pub edited: usize,
    /// Documents that are new.
    pub created: usize,
    /// Documents that are removed.
    pub removed: usize,
    /// Documents that stay although their object is gone.
    pub retained: usize,
    /// Objects that are left out, such as those of another applier.
    pub left_out: usize,
    /// Objects that are not written.
    pub refused: usize,
    /// Documents that are encrypted; they are counted above as well.
    pub encrypted: usize,
    /// Objects with a field that an autoscaler has taken over; they are counted above as well.
    pub scaled: usize,
}

impl FolderFacts {
    /// Adds a document to the counts.
    pub(crate) fn add(&mut self, document: &Document) {
        self.adjust(document, |count| *count += 1);
    }

    /// Removes a document from the counts.
    pub(crate) fn subtract(&mut self, document: &Document) {
        self.adjust(document, |count| *count -= 1);
    }

    fn adjust(&mut self, document: &Document, adjust: impl Fn(&mut usize)) {
        adjust(&mut self.documents);
        match document.join {
            Join::UnknownKind => adjust(&mut self.unknown_kinds),
            Join::NoNamespace => adjust(&mut self.without_namespace),
            Join::NoObject if document.has_encrypted_identity() => {
                adjust(&mut self.encrypted_identities);
            }
            Join::Object(_) | Join::NoObject => {}
        }
        if document.encrypted {
            adjust(&mut self.encrypted);
        }
    }
}

impl FolderVerdict {
    /// Whether the folder may be written.
    pub fn is_accepted(&self) -> bool {
        match self {
            Self::Accepted(_) => true,
            Self::Refused(_) => false,
        }
    }

    /// Returns the issues of a refused folder.
    pub fn issues(&self) -> &[Refusal] {
        match self {
            Self::Accepted(_) => &[],
            Self::Refused(issues) => issues,
        }
    }
}

/// Whether an object is refused because a list of files could not be changed.
fn is_of_list(refusal: &Refusal) -> bool {
    let field = refusal.at.as_ref().and_then(|at| at.field.as_deref());
    refusal.issue == Some(IssueKind::NonEditableDocument) && field == Some(RESOURCES)
}

impl Outcome {
    /// Says how each new document's file came to be listed by a kustomization; `None` if none governs the folder.
    pub fn listings(&self) -> Vec<Listing> {
        if self.layout == Layout::Plain {
            return Vec::new();
        }
        let mut files = BTreeSet::new();
        let mut listings = Vec::new();
        for decided in &self.decisions {
            match &decided.decision {
                Decision::Created { path, .. } if files.insert(path) => {
                    listings.push(match self.edits_list_of(path) {
                        true => Listing::Added,
                        false => Listing::NoChange,
                    });
                }
                Decision::Refused(refusal) if is_of_list(refusal) => listings.push(Listing::Failed),
                _ => {}
            }
        }
        listings
    }

    /// Whether a kustomization above a file is edited.
    fn edits_list_of(&self, file: &RepoPath) -> bool {
        self.edits.iter().any(|edit| {
            let (folder, path) = (edit.path.parent(), edit.path.as_str());
            let name = path.rsplit('/').next().unwrap_or(path);
            FILE_NAMES.contains(&name) && folder.contains(file)
        })
    }

    /// Returns the refusals of single objects and of their fields, by identity.
    pub fn refusals(&self) -> impl Iterator<Item = &Refusal> {
        self.decisions.iter().filter_map(|one| self.refusal_of(one))
    }

    /// Returns the refusal of an object, or of some of its fields.
    pub fn refusal_of<'a>(&'a self, one: &'a ObjectDecision) -> Option<&'a Refusal> {
        match &one.decision {
            Decision::Refused(refusal) => Some(refusal),
            _ => self.partly_refused.get(&one.id),
        }
    }

    /// Counts what became of the objects.
    pub fn counts(&self) -> Counts {
        let mut counts = Counts {
            encrypted: self.encrypted.len(),
            scaled: self.scaled.len(),
            ..Counts::default()
        };
        for one in &self.decisions {
            let count = match one.decision {
                Decision::NoChange if self.differences.omitted.contains_key(&one.id) => {
                    &mut counts.left_out
                }
                Decision::NoChange => &mut counts.unchanged,
                Decision::Edited { .. } => &mut counts.edited,
                Decision::Created { .. } => &mut counts.created,
                Decision::Removed { .. } => &mut counts.removed,
                Decision::Retained { .. } => &mut counts.retained,
                Decision::LeftOut { .. } => &mut counts.left_out,
                Decision::Refused(_) => &mut counts.refused,
            };
            *count += 1;
        }
        counts
    }

    /// The outcome that does nothing, for an accepted folder.
    pub(crate) fn nothing() -> Self {
        Self {
            folder: FolderVerdict::Accepted(FolderFacts::default()),
            layout: Layout::default(),
            edits: Vec::new(),
            decisions: Vec::new(),
            decided: DecidedActions::default(),
            retained: Vec::new(),
            encrypted: Vec::new(),
            scaled: Vec::new(),
            supplied: Vec::new(),
            partly_refused: BTreeMap::new(),
            text_conflicts: BTreeMap::new(),
            differences: super::Differences::default(),
            affected_builds: BTreeSet::new(),
            renames: Vec::new(),
            explanations: Explanations::default(),
            is_plain_folder: false,
        }
    }

    /// Returns the new content of each changed file; `None` removes it.
    pub fn contents(&self) -> BTreeMap<RepoPath, Option<Vec<u8>>> {
        let content = |edit: &FileEdit| match &edit.content {
            FileContent::Plain(bytes) => Some(bytes.clone()),
            FileContent::Encrypted(bytes) => Some(bytes.as_bytes().to_vec()),
            FileContent::Removed => None,
        };
        let edits = self.edits.iter();
        edits
            .map(|edit| (edit.path.clone(), content(edit)))
            .collect()
    }

    /// Whether committing this outcome would change nothing.
    pub fn is_empty(&self) -> bool {
        self.edits.is_empty()
    }

    /// Returns the unified diff of all edits against the tree that was planned on.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn diff(&self, tree: FileTree<'_>) -> Result<String, ReadError> {
        preview::diff(tree, &self.edits)
    }
}

impl std::fmt::Debug for FileContent {
    /// Shows the size only: a mirrored object's content does not belong in a log.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Plain(bytes) => write!(f, "Plain({} bytes)", bytes.len()),
            Self::Encrypted(bytes) => bytes.fmt(f),
            Self::Removed => f.write_str("Removed"),
        }
    }
}
