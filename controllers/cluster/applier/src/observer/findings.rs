//! What an observer has found out about the appliers that a target's objects name. Pure.

use std::collections::BTreeMap;

use model::observation::ApplierState;
use model::{Applier, ApplierKind, ApplierOwner, ApplierRole, FolderPath};

/// The appliers that apply a folder, once did, or cannot be read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Findings {
    pub appliers: BTreeMap<ApplierOwner, Found>,
    /// Why reads keep failing. Writes wait meanwhile.
    pub failure: Option<String>,
    /// The appliers that the repository has for the folder, if they belong to several clusters.
    pub of_several_clusters: Vec<String>,
    /// With `spec.appliers`, once the appliers are listed.
    pub coverage: Option<std::sync::Arc<applier_api::coverage::Coverage>>,
    /// Until then, what an earlier list has left in the status.
    pub last_known: Option<std::sync::Arc<super::LastKnownCoverage>>,
}

/// The last read of one applier.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Found {
    /// `None` for an Application whose namespace is not known.
    pub applier: Option<Applier>,
    pub state: ApplierState,
    pub path: Option<FolderPath>,
    /// Its build that reads the folder. The status records how it names objects, and none of its values.
    pub build: Option<model::ApplierBuild>,
    /// The live appliers that deploy the same files under other names, or to another cluster.
    pub other_instances: Vec<ApplierOwner>,
    pub substitutes: bool,
    /// Whether its last result was a failed build or apply.
    pub is_failing: Option<bool>,
    /// Why it cannot be read.
    pub problem: Option<String>,
}

impl Findings {
    /// Takes the builds that an earlier observer of the target has read. The status has none of their values, so
    /// edits would wait, and a save would fail, until they are read again.
    pub fn keep_builds_of(&mut self, mut earlier: Self) {
        for (owner, found) in &mut self.appliers {
            let read = earlier.appliers.remove(owner).and_then(|it| it.build);
            if let Some((recorded, read)) = found.build.as_mut().zip(read)
                && recorded.path == read.path
            {
                *recorded = read;
            }
        }
    }

    /// Returns the tool that was seen to apply the folder.
    pub fn detected(&self) -> Option<ApplierKind> {
        let mut all = self.appliers.iter();
        all.find(|(_, found)| found.state == ApplierState::Applying)?
            .0
            .kind()
    }

    /// Returns the first applier of the folder whose build or apply fails.
    pub fn failing(&self) -> Option<&ApplierOwner> {
        self.appliers.iter().find_map(|(owner, found)| {
            let applies = matches!(
                found.state,
                ApplierState::Applying | ApplierState::OtherSource
            );
            (applies && found.is_failing == Some(true)).then_some(owner)
        })
    }

    /// Returns whether an applier of the folder substitutes tokens.
    pub fn substitutes(&self) -> bool {
        self.substituting().next().is_some()
    }

    /// Returns those that do.
    pub fn substituting(&self) -> impl Iterator<Item = &ApplierOwner> {
        self.appliers.iter().filter_map(|(owner, found)| {
            (found.substitutes && found.role() == ApplierRole::Own).then_some(owner)
        })
    }

    /// Returns whether the only known appliers apply something else.
    pub fn is_elsewhere(&self) -> bool {
        !self.appliers.is_empty()
            && self
                .appliers
                .values()
                .all(|found| found.state == ApplierState::Elsewhere)
    }
}

impl Found {
    pub(super) fn role(&self) -> ApplierRole {
        match self.state {
            ApplierState::Elsewhere => ApplierRole::Former,
            ApplierState::Applying
            | ApplierState::OtherSource
            | ApplierState::Gone
            | ApplierState::Unreadable => ApplierRole::Own,
        }
    }
}

#[cfg(test)]
mod tests {
    use model::ApplierBuild;

    use super::*;

    fn findings(path: &str, unmodelled: Option<&str>) -> Findings {
        let owner = ApplierOwner::ArgoCd {
            instance: "web".to_owned(),
        };
        let build = ApplierBuild {
            unmodelled: unmodelled.map(str::to_owned),
            ..ApplierBuild::new(owner.clone(), FolderPath::new(path).unwrap())
        };
        let found = Found {
            build: Some(build),
            ..Found::default()
        };
        Findings {
            appliers: [(owner, found)].into(),
            ..Findings::default()
        }
    }

    #[test]
    fn a_new_observer_keeps_the_build_that_was_read_for_the_same_path() {
        let recorded = findings("web", Some(ApplierBuild::UNREAD));
        for (read, expected) in [("web", findings("web", None)), ("api", recorded.clone())] {
            let mut kept = recorded.clone();
            kept.keep_builds_of(findings(read, None));
            assert_eq!(kept, expected);
        }
    }
}
