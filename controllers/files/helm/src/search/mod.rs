//! Finds the values that give the edits of one release.
//!
//! `goal` lists the fields that the render lacks. `candidates` guesses values for each, with `text`, `image` and
//! `reshape`, and `rank` orders them. `trial` has Helm render each `change`, in the layer from `layer_choice`, and
//! `effects` finds what else changes, which `allowed` judges. A bad guess only costs a render: correctness rests on
//! `goal`, `fidelity`, `effects` and `allowed`. `listed` adds and removes whole objects, as items of a chart's list of
//! extra objects.

mod allowed;
mod candidates;
mod change;
mod effects;
mod fidelity;
mod goal;
mod image;
mod known;
mod layer_choice;
mod listed;
mod path;
mod rank;
mod reason;
mod render;
mod reshape;
#[cfg(test)]
mod tests;
mod text;
mod trial;

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use manifests::plan::Defaults;
use manifests::text_check::TextCheck;
use model::capture::SideEffects;
use model::{Edit, FieldPath, Refusal, ResourceId};
use serde_json::Value;

use crate::{Chart, ReleaseName, Values};

pub use allowed::{Answers, Denial};
pub use effects::{ChangedObject, Effect, of_other_release};
pub(crate) use layer_choice::choose;
pub use layer_choice::{Access, LayerAccess, Obstacle};
pub use listed::{Purpose, listed_item};
pub use path::dotted;
pub use render::{Manifest, manifests};
pub use trial::search;

/// A release and the edits of its objects.
#[derive(Clone)]
pub struct Request {
    pub release: ReleaseName,
    pub chart: Arc<Chart>,
    pub options: crate::RenderOptions,
    pub values: Values,
    /// How each layer of `values` may be written. Existing parameters are changed too.
    pub layers: Vec<LayerAccess>,
    pub post_renderers: routes::PostRenderers,
    /// Without changed fields, every difference from the render counts as edited.
    pub edits: Vec<Edit>,
    /// The manifests that the applier last applied, if they are known.
    pub applied: Vec<Value>,
    /// The manifests that earlier commits render. What one of them has came from Git.
    pub earlier: Vec<Value>,
    /// Whether the applier had values that are not known, as without a cluster.
    pub may_lack_values: bool,
    /// Whether to compare the old value of a field that Git already renders as it is live.
    pub checks_unchanged: bool,
    pub check: TextCheck,
    pub defaults: Defaults,
    pub side_effects: SideEffects,
    /// What the caller has found out about the side effects of an earlier search.
    pub answers: Answers,
    pub purpose: Purpose,
}

impl Hash for Request {
    /// Leaves out what changes without an edit, such as a resourceVersion.
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            release,
            chart,
            options,
            values,
            layers,
            post_renderers,
            edits,
            applied,
            earlier,
            may_lack_values,
            checks_unchanged,
            check,
            defaults: _,
            side_effects,
            answers,
            purpose,
        } = self;
        (purpose, post_renderers).hash(state);
        (
            release,
            &chart.digest,
            options,
            values,
            layers,
            applied,
            earlier,
            may_lack_values,
            checks_unchanged,
            check,
            side_effects,
            answers,
        )
            .hash(state);
        for edit in edits {
            edit.digest().as_bytes().hash(state);
            serde_json::json!([edit.value(), edit.changed_fields(), edit.old_values()]).hash(state);
        }
    }
}

/// The values that Helm has proven, and what became of each field.
#[derive(Clone, Default)]
pub struct Found {
    pub values: Values,
    /// The keys that were set or dropped. A list counts as one value.
    pub changed: Vec<Vec<String>>,
    /// What the values change besides, each with the object whose edit causes it.
    pub side_effects: Vec<(ResourceId, Effect)>,
    /// The same for the values that are refused because of them.
    pub refused_effects: Vec<(ResourceId, Effect)>,
    pub fields: Vec<FieldOutcome>,
    pub notes: Vec<String>,
    /// Helm's errors behind refusals, which may repeat a password. Only the commands print them.
    pub errors: Vec<String>,
    pub renders: usize,
    /// Whether a field is refused because no render has its old value. An earlier commit may.
    pub has_unexplained: bool,
}

/// What became of an edited field.
#[derive(Debug, Clone)]
pub struct FieldOutcome {
    pub id: ResourceId,
    pub field: FieldPath,
    pub verdict: Verdict,
}

/// Whether the values give a field.
#[derive(Debug, Clone)]
pub enum Verdict {
    Written,
    InGit,
    /// The refusal has no location yet.
    Refused(Box<Refusal>),
}
