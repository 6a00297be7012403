//! Reports that a target's generated age key was replaced. Pure.

use policy::ConditionSet;

use crate::git_target::observe::Observed;
use crate::known_keys::KeyCheck;

/// Adds the condition `KeyPreserved` while it is false, and returns `status.knownKeys`.
pub(in crate::git_target) fn note(observed: &Observed, set: &mut ConditionSet) -> Vec<String> {
    check(observed)
        .map(|check| check.note(set))
        .unwrap_or_default()
}

fn check(observed: &Observed) -> Option<KeyCheck<'_>> {
    let target = &observed.subject.object;
    let encryption = target.spec.encryption.as_ref()?;
    let recipients = encryption.age.as_ref()?.recipients.as_ref()?;
    recipients.generate_when_missing?.then_some(())?;
    let status = target.status.as_ref();
    let order = observed.encryption.order.iter();
    let keys = order.flat_map(|order| order.encryption.identities.recipients());
    Some(KeyCheck {
        secret: &encryption.secret_ref.as_ref()?.name,
        current: keys.map(|key| key.to_string()).collect(),
        known: status.map_or(&[], |it| &it.known_keys),
        published: status.map_or(&[], |it| &it.conditions),
        is_requested: observed.request.is_some(),
        advice: "files that are encrypted only for it cannot be decrypted. Add it from your backup as another entry \
                 that ends in .agekey",
    })
}
