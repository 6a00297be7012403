//! The details of refusals. Unlike a [`Refusal`] they hold values of objects, so they are for the views
//! alone and cannot be printed with `Debug`. They never hold a value of a sensitive object.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{CommitId, Millis, Refusal, RepoPath, ResourceId};

/// How many refusals of one target are explained and shown.
pub const MAX_EXPLAINED: usize = 200;

/// The recent explanations for one target. Some may be for refusals that no longer stand.
#[derive(Clone, Default)]
pub struct Explanations {
    /// For the issues of the folder.
    pub issues: Vec<Arc<Explanation>>,
    /// For refused objects.
    pub objects: BTreeMap<ResourceId, Arc<Explanation>>,
    /// Those that recent plans ended or replaced, newest first. A branch's view lists a refusal until
    /// the cycle is over, and until then it keeps its details.
    pub ended: Vec<Arc<Explanation>>,
}

/// A refusal with its details.
#[derive(Clone, PartialEq)]
pub struct Explanation {
    /// The refusal.
    pub refusal: Refusal,
    /// The commit that it was last refused on.
    pub commit: Option<CommitId>,
    /// When it was first refused, in wall-clock milliseconds since 1970.
    pub since: Option<Millis>,
    /// The fields that it is about.
    pub differences: Vec<Difference>,
    /// What gives the first of them its value.
    pub supplier: Option<Supplier>,
    /// A change that ends it.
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
    /// What it is, such as `document`.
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

    /// Finds it only if no later plan has ended the refusal.
    pub fn current(&self, refusal: &Refusal) -> Option<&Explanation> {
        let of_object = refusal.object.as_ref().and_then(|id| self.objects.get(id));
        let mut candidates = of_object.into_iter().chain(&self.issues);
        let found = candidates.find(|one| one.refusal == *refusal);
        found.map(AsRef::as_ref)
    }
}
