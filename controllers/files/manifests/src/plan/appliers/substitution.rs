//! Planner steps for `${…}` tokens that the applier substitutes.

use model::{
    Actor, ApplierBuild, DesiredObject, Edit, Location, ReadError, Refusal, RefusalCode, ResourceId,
};
use serde_json::Value;

use super::applied::is_edit;
use crate::folder::AcceptedFolder;
use crate::plan::desired_changes::{DesiredChange, DesiredChanges};
use crate::plan::outcome::Decision;
use crate::plan::pass::Pass;
use crate::plan::wanted::without_namespace;
use crate::plan::{Policy, RenderedFolder, encryption::sensitive, refuse};
use kustomize::fidelity::{divergences, keep_tokens};
use yaml::{self, NodePath, Way};

impl Pass<'_, '_> {
    /// Returns a field in which a write would add a token, which the applier would then replace.
    pub(in crate::plan) fn new_token(
        &self,
        object: &DesiredObject,
        held: &Value,
        wanted: &Value,
    ) -> Option<NodePath> {
        is_substituted(self.folder, self.policy, object).then(|| added_token(held, wanted))?
    }

    /// Refuses a write that would add a token. In a shared folder that does not stall the target.
    pub(in crate::plan) fn refuse_token(
        &self,
        id: &ResourceId,
        at: Location,
        field: &NodePath,
    ) -> Refusal {
        let mut refusal = refuse::new_token(id, at, field);
        if self.policy.sharing.is_some() {
            refusal.code = RefusalCode::NewSubstitutionToken;
        }
        refusal
    }

    /// Refuses a new document that contains a token.
    pub(in crate::plan) fn refuse_new_template(
        &self,
        object: &DesiredObject,
        value: &Value,
        at: Location,
    ) -> Option<Refusal> {
        let field = self.new_token(object, &Value::Null, value)?;
        Some(self.refuse_token(object.id(), at, &field))
    }

    /// Whether a sensitive object is what substitution makes of its unencrypted document.
    pub(in crate::plan) fn matches_its_template(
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
    pub(in crate::plan) fn narrow_token_refusals(&mut self, changes: &DesiredChanges) {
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

/// Whether the tokens in an object's document are substituted, or would be in a new one.
///
/// Among applications, `substitutions: Keep` is there for some of them. It says nothing about a build that is known.
pub(in crate::plan) fn is_substituted(
    folder: AcceptedFolder<'_>,
    policy: &Policy,
    object: &DesiredObject,
) -> bool {
    let Some(applications) = policy.applications() else {
        return policy.is_substituted();
    };
    let is_unknown = |build: &ApplierBuild| {
        build.unmodelled.is_some()
            && applications.could_deploy(&build.owner, object.id(), object.applier())
    };
    applier_substitutes(folder, policy, object)
        || (policy.kustomize.keep_substitutions && policy.applier_builds().iter().any(is_unknown))
}

/// Whether an applier that reads an object's document, has marked it, or else deploys to its namespace has `postBuild`.
pub(in crate::plan) fn applier_substitutes(
    folder: AcceptedFolder<'_>,
    policy: &Policy,
    object: &DesiredObject,
) -> bool {
    let Some(sharing) = policy.sharing.as_ref().filter(|it| it.substitutes) else {
        return false;
    };
    let (id, appliers) = (object.id(), folder.appliers());
    let readers = match (folder.made(id), folder.find(id)) {
        ([], None) => Vec::new(),
        ([], Some(document)) => appliers.of_file(&document.path),
        (made, _) => made
            .iter()
            .flat_map(|it| appliers.of_kustomization(&it.root))
            .collect(),
    };
    if readers.is_empty() {
        return sharing.substitutes_in(id, object.applier());
    }

    let owners = readers
        .iter()
        .map(|(applier, _)| &applier.reach.build.owner);
    let mark = object.applier().filter(|mark| mark.kind().is_some());
    owners
        .chain(mark)
        .any(|owner| sharing.substitutes_in(id, Some(owner)))
}

/// Whether Flux skips an object when it substitutes.
pub(in crate::plan) fn is_exempt(object: &Value) -> bool {
    let is_disabled =
        |map| object["metadata"][map]["kustomize.toolkit.fluxcd.io/substitute"] == "disabled";
    is_disabled("labels") || is_disabled("annotations")
}

/// Returns a field in which substitution would find something that it does not find in the held value.
pub(in crate::plan) fn added_token(held: &Value, wanted: &Value) -> Option<NodePath> {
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

fn added_opening(held: &Value, wanted: &Value, way: Way<'_>) -> Option<NodePath> {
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
