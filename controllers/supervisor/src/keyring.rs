//! Gives branch writers each target's encryption keys and the commit signing key.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use manifests::Encryption;
use model::{GitBranchKey, TargetKey};
use writer::SigningKey;
use writer::cycle::Keyring;

use crate::order::{BranchSigning, SigningSource};

/// A target and its branch. A target that moves to another branch briefly has keys on both.
pub(crate) type TargetOnBranch = (GitBranchKey, TargetKey);

/// The most recently configured keys of every target.
#[derive(Clone, Default)]
pub(crate) struct Keys {
    held: Arc<ArcSwap<BTreeMap<TargetOnBranch, TargetKeys>>>,
    signing: Arc<ArcSwap<BTreeMap<GitBranchKey, SigningSource>>>,
}

/// The keys of one target.
#[derive(Clone)]
struct TargetKeys {
    encryption: Arc<Encryption>,
    /// Whether the target was no longer mirrored at the last update.
    left: bool,
}

/// The keys of the targets on one branch.
pub(crate) struct BranchKeys {
    branch: GitBranchKey,
    keys: Keys,
}

impl Keys {
    /// Updates the keys of all mirrored targets. The keys of a removed target are kept at first, because its last
    /// changes may still be in flight, and then while the branch has pending writes, which may have to be encrypted
    /// again on another commit.
    pub(crate) fn set(
        &self,
        orders: impl Iterator<Item = (TargetOnBranch, Option<Arc<Encryption>>)>,
        publishes: impl Fn(&GitBranchKey) -> bool,
    ) {
        let mut held = BTreeMap::clone(&self.held.load());
        held.retain(|(branch, _), kept| !kept.left || publishes(branch));
        held.values_mut().for_each(|kept| kept.left = true);
        for (place, encryption) in orders {
            match encryption {
                Some(encryption) => {
                    let left = false;
                    held.insert(place, TargetKeys { encryption, left });
                }
                None => drop(held.remove(&place)),
            }
        }
        self.held.store(Arc::new(held));
    }

    /// Sets the signing key source of a branch.
    pub(crate) fn sign(&self, branch: &GitBranchKey, signing: Option<&BranchSigning>) {
        let mut all = BTreeMap::clone(&self.signing.load());
        match signing {
            Some(signing) => drop(all.insert(branch.clone(), Arc::clone(&signing.source))),
            None => drop(all.remove(branch)),
        }
        self.signing.store(Arc::new(all));
    }

    /// Returns the view of one branch.
    pub(crate) fn on(&self, branch: &GitBranchKey) -> BranchKeys {
        BranchKeys {
            branch: branch.clone(),
            keys: self.clone(),
        }
    }
}

impl Keyring for BranchKeys {
    fn encryption(&self, target: &TargetKey) -> Option<Arc<Encryption>> {
        let held = self.keys.held.load();
        let found = held.get(&(self.branch.clone(), target.clone()));
        found.map(|held| Arc::clone(&held.encryption))
    }

    fn signing(&self) -> Result<Option<Arc<SigningKey>>, String> {
        let all = self.keys.signing.load_full();
        all.get(&self.branch).map(|source| source()).transpose()
    }
}

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName};

    use super::*;

    fn branch(name: &str) -> GitBranchKey {
        let namespace = Namespace::new("team-a").unwrap();
        GitBranchKey::new(namespace, ObjectName::new(name).unwrap())
    }

    fn target() -> TargetKey {
        let namespace = Namespace::new("team-a").unwrap();
        TargetKey::new(namespace, ObjectName::new("apps").unwrap())
    }

    fn ordered(on: &str, is_encrypted: bool) -> (TargetOnBranch, Option<Arc<Encryption>>) {
        let encryption = is_encrypted.then(Arc::default);
        ((branch(on), target()), encryption)
    }

    #[test]
    fn keys_outlive_their_target_until_its_branch_has_nothing_to_publish() {
        let keys = Keys::default();
        let has = |on: &str| keys.on(&branch(on)).encryption(&target()).is_some();
        keys.set([ordered("main", true)].into_iter(), |_| false);
        assert!(has("main") && !has("other"));
        keys.set(std::iter::empty(), |_| false);
        assert!(has("main"), "its last changes may be on their way");
        keys.set(std::iter::empty(), |_| true);
        assert!(has("main"), "the target is gone and its writes are not");
        keys.set(std::iter::empty(), |_| false);
        assert!(!has("main"));
        keys.set([ordered("main", true)].into_iter(), |_| true);
        keys.set([ordered("main", false)].into_iter(), |_| true);
        assert!(!has("main"), "encryption was turned off");
    }

    #[test]
    fn each_branch_uses_its_own_signing_key_source() {
        let keys = Keys::default();
        let signing = BranchSigning {
            stamp: "somewhere".to_owned(),
            source: Arc::new(|| Err("the Secret is gone".to_owned())),
        };
        keys.sign(&branch("main"), Some(&signing));
        let of = |on: &str| keys.on(&branch(on)).signing().map(|key| key.is_some());
        assert_eq!(of("main"), Err("the Secret is gone".to_owned()));
        assert_eq!(of("other"), Ok(false));
        keys.sign(&branch("main"), None);
        assert_eq!(of("main"), Ok(false));
    }

    #[test]
    fn a_moved_target_leaves_its_keys_with_its_previous_branch() {
        let keys = Keys::default();
        let has = |on: &str| keys.on(&branch(on)).encryption(&target()).is_some();
        keys.set([ordered("main", true)].into_iter(), |_| true);
        keys.set([ordered("other", false)].into_iter(), |_| true);
        assert!(has("main") && !has("other"));
    }
}
