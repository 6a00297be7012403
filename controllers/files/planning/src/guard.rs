//! Keeps values that an applier may have filled in from a secret out of files and explanations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{Folder, Intent, Outcome, Policy};
use model::{ApplierOwner, DesiredObject, FileTree, IssueKind, Namespace, ReadError, ResourceId};
use serde_json::Value;

use crate::compare::distrust_lists;

/// Shorter values of a Secret occur in other objects by chance.
pub(crate) const MIN_SECRET_LENGTH: usize = 8;

/// The appliers of the live objects, and the values that they substitute. Not `Debug`, because those are secret.
#[derive(Default)]
pub struct SecretGuard {
    appliers: BTreeMap<ApplierOwner, ApplierFacts>,
    secret_values: Vec<String>,
}

/// The properties of an applier that decide which of its objects are safe to write.
#[derive(Debug, Clone, Copy, Default)]
pub struct ApplierFacts {
    /// Whether it applies the folder, or cannot be shown not to.
    pub is_own: bool,
    /// Whether it has applied every field that the files have.
    pub is_verified: bool,
    /// Whether it may fill in secrets, by substitution or with a plugin.
    pub may_inject: bool,
    /// Whether its objects may come from encrypted files.
    pub decrypts: bool,
}

/// An object that is not planned.
pub struct Withheld {
    pub object: Arc<DesiredObject>,
    pub reason: WithheldReason,
}

/// Why an object is not planned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WithheldReason {
    /// The folder is shared, and this other applier has the object.
    OtherApplier(ApplierOwner),
    /// The applier may have decrypted it, and it would be written in plain text.
    Decrypted(ApplierOwner),
    /// The applier may have substituted secrets, and its values cannot be told from a user's.
    Substituted(ApplierOwner),
    /// It would add the value of a substituted Secret to its document.
    RepeatsSecret,
}

impl SecretGuard {
    /// Adds an applier, with the values of the Secrets that it substitutes from.
    pub fn add(
        &mut self,
        owner: ApplierOwner,
        facts: ApplierFacts,
        mut secret_values: Vec<String>,
    ) {
        self.appliers.insert(owner, facts);
        secret_values.retain(|it| it.len() >= MIN_SECRET_LENGTH);
        self.secret_values.append(&mut secret_values);
    }

    /// Returns whether the folder is shared and another applier has the object.
    pub fn is_of_other(&self, object: &DesiredObject) -> bool {
        let facts = object.applier().and_then(|owner| self.appliers.get(owner));
        facts.is_some_and(|it| !it.is_own) && self.appliers.values().any(|it| it.is_own)
    }

    pub(crate) fn is_verified(&self, owner: &ApplierOwner) -> bool {
        self.appliers.get(owner).is_some_and(|it| it.is_verified)
    }

    /// Withholds the objects that are unsafe whatever their values are.
    pub(crate) fn withhold_by_applier(&self, intents: &mut Vec<Intent>) -> Vec<Withheld> {
        withhold(intents, |object| {
            let (owner, facts) = self.appliers.get_key_value(object.applier()?)?;
            if self.is_of_other(object) {
                return Some(WithheldReason::OtherApplier(owner.clone()));
            }
            if facts.decrypts && !facts.is_own && !facts.may_inject && !object.is_sensitive() {
                return Some(WithheldReason::Decrypted(owner.clone()));
            }
            // Without the applier's field manager, its values cannot be told from a user's.
            let is_reducible = facts.is_own && object.ownership().has_applier();
            (facts.may_inject && !is_reducible).then(|| WithheldReason::Substituted(owner.clone()))
        })
    }

    /// Withholds the objects whose written fields repeat a known secret.
    pub(crate) fn withhold_by_value(
        &self,
        intents: &mut Vec<Intent>,
        folder: &mut Folder,
        tree: FileTree<'_>,
        policy: &Policy,
    ) -> Result<Vec<Withheld>, ReadError> {
        if self.secret_values.is_empty() {
            return Ok(Vec::new());
        }
        let Some(mut folder) = RenderedFolder::read(folder, tree, policy)? else {
            return Ok(Vec::new());
        };
        Ok(withhold(intents, |object| {
            self.reveals_secret(object, &mut folder)
                .then_some(WithheldReason::RepeatsSecret)
        }))
    }

    /// Has the changed lists refused into which an applier's patch may have put a secret.
    pub(crate) fn distrust_patched_lists(&self, intents: &mut [Intent]) {
        if self.may_inject() {
            let objects = intents.iter_mut().flat_map(Intent::objects_mut);
            objects
                .filter(|object| object.applier().is_some_and(|it| !self.is_verified(it)))
                .for_each(distrust_lists);
        }
    }

    /// Drops the explanations whose live value may be a substituted secret.
    pub(crate) fn redact(&self, outcome: &mut Outcome) {
        let unsafe_to_show = outcome
            .refusals()
            .filter(|it| self.may_inject() || it.issue == Some(IssueKind::RenderDoesNotMatchLive));
        let objects: Vec<_> = unsafe_to_show.filter_map(|it| it.object.clone()).collect();
        for id in &objects {
            outcome.explanations.objects.remove(id);
        }
    }

    fn may_inject(&self) -> bool {
        self.appliers.values().any(|it| it.is_own && it.may_inject)
    }

    /// Returns the values of substituted Secrets in the fields that would be written in plain text.
    pub(crate) fn secrets_in(&self, object: &DesiredObject) -> Vec<&String> {
        if object.is_sensitive() {
            return Vec::new();
        }
        let value = Value::Object(object.value());
        let written: Vec<_> = match object.changed_fields() {
            Some(fields) => fields
                .iter()
                .filter_map(|field| field.get(&value))
                .collect(),
            None => vec![&value],
        };
        let secrets = self.secret_values.iter();
        secrets
            .filter(|secret| written.iter().any(|it| contains(it, secret)))
            .collect()
    }

    /// Returns whether writing the object would add such a value to its document.
    fn reveals_secret(&self, object: &DesiredObject, folder: &mut RenderedFolder<'_>) -> bool {
        let secrets = self.secrets_in(object);
        if secrets.is_empty() {
            return false;
        }
        match folder.value(object.id()) {
            Ok(Some(mut document)) => {
                document["metadata"]["namespace"] =
                    object.id().namespace.as_ref().map(Namespace::as_str).into();
                !secrets.iter().all(|secret| contains(&document, secret))
            }
            Ok(None) | Err(_) => true,
        }
    }
}

/// Takes the objects for which there is a reason out of the intents, and protects their documents from sweeps.
fn withhold(
    intents: &mut Vec<Intent>,
    mut reason: impl FnMut(&DesiredObject) -> Option<WithheldReason>,
) -> Vec<Withheld> {
    let mut withheld = Vec::new();
    for object in intents.iter_mut().flat_map(Intent::objects_mut) {
        withheld.extend(reason(object).map(|reason| Withheld {
            object: Arc::clone(object),
            reason,
        }));
    }
    leave_out(intents, &withheld.iter().map(|it| it.object.id()).collect());
    withheld
}

/// Changes the intents so that the documents of these objects stay as they are.
pub fn leave_out(intents: &mut Vec<Intent>, ids: &BTreeSet<&ResourceId>) {
    intents.retain_mut(|intent| match intent {
        Intent::Upsert(object) => !ids.contains(object.id()),
        Intent::Remove { id } => !ids.contains(&*id),
        Intent::Sweep {
            collection,
            objects,
            protected,
        } => {
            objects.retain(|it| !ids.contains(it.id()));
            protected.extend(
                ids.iter()
                    .copied()
                    .filter(|id| collection.holds(id))
                    .cloned(),
            );
            true
        }
        Intent::Replay(actions) => {
            actions.upserts.retain(|it| !ids.contains(it.id()));
            actions.removals.retain(|it| !ids.contains(&it.id));
            true
        }
    });
}

pub(crate) fn contains(value: &Value, secret: &str) -> bool {
    match value {
        Value::String(text) => text.contains(secret),
        Value::Array(items) => items.iter().any(|item| contains(item, secret)),
        Value::Object(map) => map.values().any(|item| contains(item, secret)),
        Value::Number(number) => number.to_string() == secret,
        Value::Null | Value::Bool(_) => false,
    }
}
