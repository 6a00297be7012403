//! Keeps values that an applier may have filled in from a secret out of files and explanations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::{Intent, Outcome};
use model::{ApplierOwner, DesiredObject, Edit, IssueKind, ResourceId};

use crate::compare::distrust_lists;

/// The appliers of the live objects, and the values that they substitute. Not `Debug`, because those are secret.
#[derive(Default)]
pub struct SecretGuard {
    appliers: BTreeMap<ApplierOwner, ApplierFacts>,
    pub(crate) secrets: manifests::text_check::TextCheck,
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
    pub object: Arc<Edit>,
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
}

impl SecretGuard {
    /// Adds an applier, with the values of the Secrets that it substitutes from.
    pub fn add(&mut self, owner: ApplierOwner, facts: ApplierFacts, secret_values: Vec<String>) {
        self.appliers.insert(owner, facts);
        self.secrets.add_substituted(&secret_values);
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
