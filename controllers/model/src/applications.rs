//! What a target with `spec.appliers` covers, beyond the builds of its appliers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::live_appliers::LiveAppliers;
use crate::{ApplierBuild, ApplierOwner, FolderPath, RepoPath, ResourceId, TargetKey, TypeId};

/// The applications below the roots of one target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applications {
    /// `None` for a command.
    pub target: Option<TargetKey>,
    /// Whether the appliers have been listed. Until then, edits are recorded and wait for their plan.
    pub are_known: bool,
    /// The covered appliers that deploy to each namespace.
    pub namespaces: BTreeMap<String, Vec<ApplierOwner>>,
    /// The covered appliers that substitute `${…}` tokens.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub substituting: BTreeSet<ApplierOwner>,
    /// The covered Applications whose every source Argo CD reports as a directory or a kustomization of the branch.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub with_plain_sources: BTreeSet<ApplierOwner>,
    /// The namespaces to which a root or a descendant deploys, covered or not. Until the appliers are listed, those
    /// that the status has recorded; if it has none, any namespace may be reached.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub reached_namespaces: BTreeSet<String>,
    /// The listed appliers that are not covered, and their HelmReleases.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub uncovered: BTreeSet<ApplierOwner>,
    /// The covered appliers, each with the namespace of its own object.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub covered: BTreeSet<(ApplierOwner, String)>,
    /// The types of which only versions, images and existing Helm values are written.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub versions_only: BTreeSet<TypeId>,
    /// The folders of other targets, which are never written.
    pub held: Vec<FolderPath>,
    /// The builds of the live appliers that deploy files of the branch elsewhere, or are not covered.
    pub other_builds: Vec<ApplierBuild>,
    /// Absent until the appliers are listed, and in what older releases have stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live: Option<Arc<LiveAppliers>>,
}

impl Applications {
    /// Returns the folder of another target that has a file.
    pub fn holder_of(&self, file: &RepoPath) -> Option<&FolderPath> {
        self.held.iter().find(|folder| folder.contains(file))
    }

    /// Returns whether another target writes the folder of an applier.
    pub fn is_held(&self, applier: &ApplierOwner) -> bool {
        let mut builds = self
            .other_builds
            .iter()
            .filter(|build| build.owner == *applier);
        builds.any(|build| self.held.iter().any(|folder| build.path.is_in(folder)))
    }

    /// Returns the covered appliers that deploy to an object's namespace.
    pub fn neighbours_of(&self, id: &ResourceId) -> &[ApplierOwner] {
        let appliers = id
            .namespace
            .as_ref()
            .and_then(|namespace| self.namespaces.get(namespace.as_str()));
        appliers.map_or(&[], Vec::as_slice)
    }

    /// Returns whether an applier has marked an object, or else deploys to its namespace. For an unmarked cluster-scoped
    /// object, every applier counts.
    pub fn could_deploy(
        &self,
        applier: &ApplierOwner,
        id: &ResourceId,
        mark: Option<&ApplierOwner>,
    ) -> bool {
        match mark.filter(|mark| mark.kind().is_some()) {
            Some(mark) => mark == applier,
            None => id.namespace.is_none() || self.neighbours_of(id).contains(applier),
        }
    }

    /// Returns whether the editors of an object have anything to do with this target. Others are not warned.
    pub fn concerns(&self, id: &ResourceId, applier: Option<&ApplierOwner>) -> bool {
        let has_reached_release = matches!(applier, Some(ApplierOwner::HelmRelease { namespace, .. }) if self.may_reach(namespace));
        has_reached_release
            || id
                .namespace
                .as_ref()
                .is_none_or(|namespace| self.may_reach(namespace.as_str()))
    }

    fn may_reach(&self, namespace: &str) -> bool {
        let is_nothing_known = !self.are_known && self.reached_namespaces.is_empty();
        is_nothing_known
            || self.reached_namespaces.contains(namespace)
            || self.namespaces.contains_key(namespace)
    }

    /// Returns whether an object names no applier, and is in a namespace to which no covered one deploys.
    pub fn ignores(&self, id: &ResourceId, applier: Option<&ApplierOwner>) -> bool {
        let (None | Some(ApplierOwner::Manager { .. }), Some(namespace)) = (applier, &id.namespace)
        else {
            return false;
        };
        if self.are_known {
            self.neighbours_of(id).is_empty()
        } else {
            !self.may_reach(namespace.as_str())
        }
    }
}

/// Identifies the index of a folder. Targets with `spec.appliers` may have the same path, and index different files.
pub type IndexKey = (FolderPath, Option<TargetKey>);

/// Returns the key of a folder's index.
pub fn index_key(folder: &FolderPath, applications: Option<&Applications>) -> IndexKey {
    (
        folder.clone(),
        applications.and_then(|applications| applications.target.clone()),
    )
}
