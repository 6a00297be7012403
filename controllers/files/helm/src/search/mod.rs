//! Finds the values that give the edits of one release.
//!
//! `goal` lists the fields that the render lacks. `candidates` guesses values for each, with `text`, `image` and
//! `reshape`, and `rank` orders them. `trial` has Helm render each `change`, and `effects` judges the result. A bad
//! guess only costs a render: correctness rests on `goal`, `fidelity` and `effects`.

mod candidates;
mod change;
mod effects;
mod fidelity;
mod goal;
mod image;
mod known;
mod path;
mod rank;
mod reason;
mod render;
mod reshape;
#[cfg(test)]
mod tests;
mod text;
mod trial;

use manifests::Policy;
use model::{DesiredObject, FieldPath, Refusal, ResourceId};
use serde_json::Value;

use crate::{Chart, ReleaseName, Values};

pub use path::dotted;
pub use render::{Manifest, manifests};
pub use trial::search;

/// A release and the edits of its objects.
pub struct Request<'a> {
    pub release: &'a ReleaseName,
    pub chart: &'a Chart,
    pub values: &'a Values,
    /// The index of the layer to write. Existing parameters are changed too.
    pub writable: usize,
    /// The keys of that layer that carry our marker.
    pub marked: &'a [Vec<String>],
    /// Without changed fields, every difference from the render counts as edited.
    pub edits: &'a [DesiredObject],
    /// The manifests that the applier last applied, if they are known.
    pub applied: &'a [Value],
    /// The manifests that earlier commits render. What one of them has came from Git.
    pub earlier: &'a [Value],
    /// Whether the applier has values beyond `values`, such as a Secret's. Otherwise Git is taken to be ahead
    /// wherever the render differs from `applied`.
    pub has_hidden_values: bool,
    pub policy: &'a Policy,
    pub allows_side_effects: bool,
}

/// The values that Helm has proven, and what became of each field.
#[derive(Default)]
pub struct Found {
    pub values: Values,
    /// The keys that were set or dropped. A list counts as one value.
    pub changed: Vec<Vec<String>>,
    pub side_effects: Vec<SideEffect>,
    pub fields: Vec<FieldOutcome>,
    pub notes: Vec<String>,
    /// Helm's errors behind refusals, which may repeat a password. Only the commands print them.
    pub errors: Vec<String>,
    pub renders: usize,
}

/// A change of the release that nobody made in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SideEffect {
    pub kind: String,
    pub name: String,
    /// Empty for a whole object.
    pub field: String,
}

/// What became of an edited field.
#[derive(Debug)]
pub struct FieldOutcome {
    pub id: ResourceId,
    pub field: FieldPath,
    pub verdict: Verdict,
}

/// Whether the values give a field.
#[derive(Debug)]
pub enum Verdict {
    Written,
    InGit,
    /// The refusal has no location yet.
    Refused(Refusal),
}
