//! Details of refusals. Unlike a [`Refusal`] they contain object values, so only the views use them and they cannot be
//! printed with `Debug`. They never contain values of sensitive objects.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{CommitId, Millis, Refusal, RepoPath, ResourceId};

/// Maximum number of explained refusals per target.
pub const MAX_EXPLAINED: usize = 200;

/// Recent explanations for one target. Some may belong to refusals that are already resolved.
#[derive(Clone, Default)]
pub struct Explanations {
    /// For the issues of the folder.
    pub issues: Vec<Arc<Explanation>>,
    /// For refused objects.
    pub objects: BTreeMap<ResourceId, Arc<Explanation>>,
    /// Explanations that recent plans resolved or replaced, newest first. The branch view lists a refusal until the
    /// cycle ends, so its details are kept until then.
    pub ended: Vec<Arc<Explanation>>,
}

/// A refusal with its details.
#[derive(Clone, PartialEq)]
pub struct Explanation {
    pub refusal: Refusal,
    /// The commit that it was last refused on.
    pub commit: Option<CommitId>,
    /// When it was first refused, in wall-clock milliseconds since 1970.
    pub since: Option<Millis>,
    /// The fields that differ.
    pub differences: Vec<Difference>,
    /// The supplier of the first differing field.
    pub supplier: Option<Supplier>,
    /// A change that resolves the refusal.
    pub fix: Option<Fix>,
}

/// A field that differs between Git and the cluster.
#[derive(Clone, PartialEq)]
pub struct Difference {
    /// The field, such as `spec.replicas`.
    pub field: Option<String>,
    /// The file that sets it, if that is not the object's document.
    pub file: Option<RepoPath>,
    /// The line, counted from 1.
    pub line: Option<u32>,
    /// The value in Git.
    pub expected: Option<String>,
    /// The value in the cluster.
    pub live: Option<String>,
}

/// The line that supplies a value.
#[derive(Clone, PartialEq)]
pub struct Supplier {
    /// The kind of supplier, such as `document`.
    pub kind: &'static str,
    /// Its file.
    pub file: RepoPath,
    /// The line, counted from 1.
    pub line: u32,
    /// The field that it sets.
    pub field: Option<String>,
}

/// A change of a file or a setting.
#[derive(Clone, Default, PartialEq)]
pub struct Fix {
    /// What to do, in a sentence.
    pub action: String,
    /// The file to change.
    pub file: Option<RepoPath>,
    /// Its unified diff.
    pub diff: Option<String>,
    /// The setting to change.
    pub setting: Option<String>,
    /// Its new value; `None` removes it.
    pub value: Option<String>,
}

impl Explanation {
    /// Returns a refusal without details.
    pub fn bare(refusal: Refusal) -> Self {
        Self {
            refusal,
            commit: None,
            since: None,
            differences: Vec::new(),
            supplier: None,
            fix: None,
        }
    }
}

impl Explanations {
    /// Finds the explanation of exactly this refusal.
    pub fn of(&self, refusal: &Refusal) -> Option<&Explanation> {
        let mut ended = self.ended.iter().map(|one| &**one);
        self.current(refusal)
            .or_else(|| ended.find(|one| one.refusal == *refusal))
    }

    /// Finds the explanation, unless a later plan has resolved the refusal.
    pub fn current(&self, refusal: &Refusal) -> Option<&Explanation> {
        let of_object = refusal.object.as_ref().and_then(|id| self.objects.get(id));
        let mut candidates = of_object.into_iter().chain(&self.issues);
        let found = candidates.find(|one| one.refusal == *refusal);
        found.map(AsRef::as_ref)
    }
}
