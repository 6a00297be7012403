//! Planner steps for `${…}` tokens that the applier substitutes.

use model::{Actor, DesiredObject, Location, ReadError, Refusal, RefusalCode, ResourceId};
use serde_json::Value;

use super::outcome::Decision;
use super::planner::Planner;
use super::wanted::without_namespace;
use super::{refuse, sensitive};
use crate::fidelity::{divergences, keep_tokens};
use crate::yaml::{self, FieldPath};

impl Planner<'_, '_> {
    /// Returns a field in which a write would add a token, which the applier would then replace.
    pub(super) fn new_token(&self, held: &Value, wanted: &Value) -> Option<FieldPath> {
        if !self.policy.keeps_tokens_of(wanted) {
            return None;
        }
        divergences(wanted, held)
            .into_iter()
            .next()
            .map(|it| it.field)
    }

    /// Refuses a new document that contains a token.
    pub(super) fn refuse_new_template(
        &self,
        id: &ResourceId,
        value: &Value,
        at: Location,
    ) -> Option<Refusal> {
        let field = self.new_token(&Value::Null, value)?;
        Some(refuse::new_token(id, at, &field))
    }

    /// Whether a sensitive object is what substitution makes of its unencrypted document.
    pub(super) fn matches_its_template(
        &mut self,
        id: &ResourceId,
        object: &DesiredObject,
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
        keep_tokens(&held, &mut wanted);
        Ok(yaml::same(&held, &wanted))
    }

    /// Where tokens are kept, a mismatch concerns its object only, and does not stall the target.
    pub(super) fn narrow_token_refusals(&mut self) {
        if !self.policy.kustomize.keep_substitutions {
            return;
        }
        for decision in self.decisions.values_mut() {
            if let Decision::Refused(refusal) = decision
                && refusal.code == RefusalCode::RenderDoesNotMatchLive
            {
                refusal.code = RefusalCode::WriteBoundaryRefused;
                refusal.actor = Actor::Author;
                "make this change in Git, or undo it in the cluster"
                    .clone_into(&mut refusal.remedy);
            }
        }
    }
}
