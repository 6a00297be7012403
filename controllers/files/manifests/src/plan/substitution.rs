//! Planner steps for `${…}` tokens that the applier substitutes.

use model::{Actor, Edit, Location, ReadError, Refusal, RefusalCode, ResourceId};
use serde_json::Value;

use super::applied::is_edit;
use super::desired_changes::{DesiredChange, DesiredChanges};
use super::outcome::Decision;
use super::planner::Planner;
use super::wanted::without_namespace;
use super::{RenderedFolder, refuse, sensitive};
use crate::yaml::{self, FieldPath, Way};
use kustomize::fidelity::{divergences, keep_tokens};

impl Planner<'_, '_> {
    /// Returns a field in which a write would add a token, which the applier would then replace.
    pub(super) fn new_token(&self, held: &Value, wanted: &Value) -> Option<FieldPath> {
        self.policy
            .is_substituted()
            .then(|| added_token(held, wanted))?
    }

    /// Refuses a write that would add a token. In a shared folder that does not stall the target.
    pub(super) fn refuse_token(&self, id: &ResourceId, at: Location, field: &FieldPath) -> Refusal {
        let mut refusal = refuse::new_token(id, at, field);
        if self.policy.sharing.is_some() {
            refusal.code = RefusalCode::NewSubstitutionToken;
        }
        refusal
    }

    /// Refuses a new document that contains a token.
    pub(super) fn refuse_new_template(
        &self,
        id: &ResourceId,
        value: &Value,
        at: Location,
    ) -> Option<Refusal> {
        let field = self.new_token(&Value::Null, value)?;
        Some(self.refuse_token(id, at, &field))
    }

    /// Whether a sensitive object is what substitution makes of its unencrypted document.
    pub(super) fn matches_its_template(
        &mut self,
        id: &ResourceId,
        object: &Edit,
    ) -> Result<bool, ReadError> {
        if !self.policy.kustomize.keep_substitutions {
            return Ok(false);
        }
        let built = self
            .folder
            .made(id)
            .iter()
            .find_map(|made| self.folder.object(made));
        let held = match (built, self.folder.find(id)) {
            (Some((_, rendered)), _) => rendered.node.to_value(),
            (None, Some(document)) => self
                .texts
                .open(&document.path)?
                .value(document)
                .into_owned(),
            (None, None) => return Ok(false),
        };
        let held = without_namespace(held);
        let mut wanted =
            without_namespace(sensitive::wanted_open(&held, object, &self.policy.defaults));
        if !self.policy.keeps_tokens_of(&held) || divergences(&held, &wanted).is_empty() {
            return Ok(false);
        }
        let literal = wanted.clone();
        keep_tokens(&held, &mut wanted);
        if let Some(at) = RenderedFolder::of(self.folder, self.tree, self.policy).location(id) {
            let refusal = || refuse::substituted(object.id(), &at.path);
            self.differences
                .of(object, self.policy)
                .masks(&literal, &wanted, refusal);
        }
        Ok(yaml::same(&held, &wanted))
    }

    /// Where tokens are kept, and for a user's edit in a shared folder, a mismatch concerns its object only and does not
    /// stall the target.
    pub(super) fn narrow_token_refusals(&mut self, changes: &DesiredChanges) {
        let is_shared_edit = |id| {
            self.policy.sharing.is_some()
                && matches!(changes.get(id), Some(DesiredChange::Upsert(object)) if is_edit(object))
        };
        for (id, decision) in &mut self.decisions {
            if let Decision::Refused(refusal) = decision
                && refusal.code == RefusalCode::RenderDoesNotMatchLive
                && (self.policy.kustomize.keep_substitutions || is_shared_edit(id))
            {
                refusal.code = match self.policy.sharing {
                    Some(_) => RefusalCode::SuppliedByApplier,
                    None => RefusalCode::WriteBoundaryRefused,
                };
                refusal.actor = Actor::Author;
                "make this change in Git, or undo it in the cluster"
                    .clone_into(&mut refusal.remedy);
            }
        }
    }
}

/// Whether Flux skips an object when it substitutes.
pub(super) fn is_exempt(object: &Value) -> bool {
    let is_disabled =
        |map| object["metadata"][map]["kustomize.toolkit.fluxcd.io/substitute"] == "disabled";
    is_disabled("labels") || is_disabled("annotations")
}

/// Returns a field in which substitution would find something that it does not find in the held value.
pub(super) fn added_token(held: &Value, wanted: &Value) -> Option<FieldPath> {
    if is_exempt(wanted) {
        return None;
    }
    let held = if is_exempt(held) { &Value::Null } else { held };
    let token = divergences(wanted, held)
        .into_iter()
        .find(|it| it.is_variable);
    // An opening that is no token, as in `${{ github.ref }}`, fails the whole build.
    token
        .map(|it| it.field)
        .or_else(|| added_opening(held, wanted, Way::default()))
}

fn added_opening(held: &Value, wanted: &Value, way: Way<'_>) -> Option<FieldPath> {
    // Flux also turns `$$` into `$`.
    let openings = |value: &Value| {
        let text = value.to_string();
        text.matches("${").count() + text.matches("$$").count()
    };
    if openings(wanted) <= openings(held) {
        return None;
    }
    let below = match wanted {
        Value::Object(map) => map
            .iter()
            .find_map(|(key, it)| added_opening(&held[key], it, way.key(key))),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(at, it)| added_opening(&held[at], it, way.item(at))),
        _ => None,
    };
    Some(below.unwrap_or_else(|| way.path()))
}
