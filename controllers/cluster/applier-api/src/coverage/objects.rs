//! Compares the inventory of a covered applier with the watches, documents and releases of its target.

use std::collections::{BTreeMap, BTreeSet};

use model::TypeId;

use super::{Coverage, Row};
use crate::census::{Deployed, OCI_REPOSITORY};

/// Why the edits of a deployed object are not written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Gap {
    NotOptedIn(OptIn),
    /// Nothing in its namespace is watched.
    Namespace,
    /// Its kind is not watched in its namespace, although others are.
    NotWatched,
    /// It is a HelmRelease or a chart's output, and the target does not edit Helm values.
    HelmValues,
    /// Another deployment has the same files, and `kustomize.sharedFiles` is not `Edit`.
    SharedFiles,
    /// It is watched, but the folder has no document for it.
    NoDocument,
}

/// The kinds whose documents could widen somebody's rights. They are watched only on request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OptIn {
    Secrets,
    ClusterScoped,
    Appliers,
}

/// What a target watches, as group, kind and namespace. `None` stands for all namespaces, or for a cluster-scoped kind.
#[derive(Debug, Default)]
pub struct Watches<'a>(pub BTreeSet<(&'a str, &'a str, Option<&'a str>)>);

impl Watches<'_> {
    pub fn has(&self, deployed: &Deployed) -> bool {
        let mut scopes = [None, Some(deployed.namespace.as_str())].into_iter();
        scopes.any(|scope| self.0.contains(&(&deployed.group, &deployed.kind, scope)))
    }

    fn has_namespace(&self, name: &str) -> bool {
        self.0
            .iter()
            .any(|(.., scope)| scope.is_none_or(|scope| scope == name))
    }
}

impl Gap {
    const ALL: [Self; 8] = [
        Self::NotOptedIn(OptIn::Secrets),
        Self::NotOptedIn(OptIn::ClusterScoped),
        Self::NotOptedIn(OptIn::Appliers),
        Self::Namespace,
        Self::NotWatched,
        Self::HelmValues,
        Self::SharedFiles,
        Self::NoDocument,
    ];

    /// Returns its name in a target's status.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotOptedIn(OptIn::Secrets) => "Secrets",
            Self::NotOptedIn(OptIn::ClusterScoped) => "ClusterScoped",
            Self::NotOptedIn(OptIn::Appliers) => "Appliers",
            Self::Namespace => "Namespace",
            Self::NotWatched => "NotWatched",
            Self::HelmValues => "HelmValues",
            Self::SharedFiles => "SharedFiles",
            Self::NoDocument => "NoDocument",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|gap| gap.as_str() == name)
    }
}

impl Coverage {
    /// Returns what the covered appliers and their HelmReleases deploy, without the operator's own configuration.
    pub fn deployed(&self) -> impl Iterator<Item = &Deployed> {
        let of_appliers = self
            .covered()
            .flat_map(Row::objects)
            .map(|(deployed, _)| deployed);
        let of_releases = self
            .release_objects
            .iter()
            .filter(|deployed| deployed.group != OWN_GROUP);
        of_appliers.chain(of_releases)
    }

    /// Returns what has to be turned on before a kind is watched.
    pub fn opt_in_for(&self, group: &str, kind: &str, is_namespaced: bool) -> Option<OptIn> {
        let is_applier = match (group, kind) {
            ("", "Secret") => return Some(OptIn::Secrets),
            _ if !is_namespaced => return Some(OptIn::ClusterScoped),
            // The source of a chart has the chart's version, which people edit, so it needs no opt-in. But if a
            // Kustomization reads a deployed OCIRepository, all OCIRepositories count as appliers.
            ("source.toolkit.fluxcd.io", OCI_REPOSITORY) => self.has_oci_sources,
            ("source.toolkit.fluxcd.io", "HelmRepository" | "HelmChart") => false,
            (
                "kustomize.toolkit.fluxcd.io"
                | "source.toolkit.fluxcd.io"
                | "source.extensions.fluxcd.io",
                _,
            )
            | ("argoproj.io", "Application" | "ApplicationSet" | "AppProject")
            | ("fluxcd.controlplane.io", _) => true,
            _ => false,
        };
        is_applier.then_some(OptIn::Appliers)
    }

    /// Returns the types that need [`OptIn::Appliers`], and whose versions people edit.
    pub fn with_versions(&self) -> impl Iterator<Item = TypeId> {
        let all = [
            ("argoproj.io", "Application", "applications"),
            (
                "source.toolkit.fluxcd.io",
                OCI_REPOSITORY,
                "ocirepositories",
            ),
        ];
        let appliers = all
            .into_iter()
            .filter(|(group, kind, _)| self.opt_in_for(group, kind, true).is_some());
        appliers.map(|(group, _, resource)| TypeId::new(group, resource))
    }

    /// Counts the objects of a covered applier whose edits are not written. `undocumented` of the watched ones have no
    /// document.
    pub fn gaps(
        &self,
        row: &Row,
        watches: &Watches<'_>,
        undocumented: usize,
    ) -> BTreeMap<Gap, usize> {
        let (mut gaps, mut watched) = (BTreeMap::new(), 0);
        for (deployed, count) in row.objects() {
            let Deployed {
                group,
                kind,
                namespace,
            } = deployed;
            let is_namespaced = !namespace.is_empty();
            let gap = match self.opt_in_for(group, kind, is_namespaced) {
                _ if row.has_closed_files => Gap::SharedFiles,
                _ if watches.has(deployed) && kind == "HelmRelease" && !row.edits_helm_values => {
                    Gap::HelmValues
                }
                _ if watches.has(deployed) => {
                    watched += count;
                    continue;
                }
                Some(opt_in) => Gap::NotOptedIn(opt_in),
                None if watches.has_namespace(namespace) => Gap::NotWatched,
                None => Gap::Namespace,
            };
            *gaps.entry(gap).or_default() += count;
        }

        // Each such part has at least one object, and another part takes edits.
        if let count @ 1.. = row.closed_parts.min(watched.saturating_sub(1)) {
            gaps.insert(Gap::SharedFiles, count);
            watched -= count;
        }

        // The output of a chart has no document, and needs none.
        let gap = match row.has_chart {
            true => (!row.edits_helm_values).then_some(Gap::HelmValues),
            false => Some(Gap::NoDocument),
        };
        if let (Some(gap), count @ 1..) = (gap, undocumented.min(watched)) {
            *gaps.entry(gap).or_default() += count;
        }
        gaps
    }
}

impl Row {
    /// Returns the number of its objects, by kind and namespace. The operator's own kinds are never written.
    pub fn objects(&self) -> impl Iterator<Item = (&Deployed, usize)> {
        let counts = self
            .counts
            .iter()
            .map(|(deployed, count)| (deployed, *count));
        counts.filter(|(deployed, _)| deployed.group != OWN_GROUP)
    }
}

const OWN_GROUP: &str = "configbutler.ai";
