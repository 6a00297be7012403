//! Turns a coverage into the settings of the planner.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::applications::Applications;
use model::{ApplierBuild, ApplierOwner, FolderPath, Sharing};

use super::{Coverage, Row};
use crate::census::Census;

impl Row {
    /// Returns the marks of its objects, and of those of its HelmReleases.
    pub fn marks(&self) -> impl Iterator<Item = &ApplierOwner> {
        std::iter::once(&self.owner).chain(&self.releases)
    }
}

impl Coverage {
    /// Returns the builds of documents of the covered appliers.
    pub fn builds(&self) -> Vec<ApplierBuild> {
        self.rows
            .iter()
            .flat_map(|row| row.builds.clone())
            .collect()
    }

    /// Returns all of [`Applications`] that follows from it alone.
    pub fn applications(&self) -> Applications {
        let plain = self.rows.iter().filter(|row| row.has_plain_sources);
        let uncovered = self.rows.iter().filter(|row| !row.is_covered);
        let mut uncovered = BTreeSet::from_iter(uncovered.flat_map(Row::marks).cloned());

        // A HelmRelease that has moved may still be in the inventory of its former parent.
        for mark in self.covered().flat_map(Row::marks) {
            uncovered.remove(mark);
        }

        Applications {
            are_known: true,
            with_plain_sources: plain.map(|row| row.owner.clone()).collect(),
            namespaces: self.namespaces.clone(),
            reached_namespaces: self.reached_namespaces.clone(),
            other_builds: self.other_builds.clone(),
            live: Some(Arc::clone(&self.live)),
            covered: self
                .covered()
                .map(|row| (row.owner.clone(), row.applier.namespace.clone()))
                .collect(),
            uncovered,
            ..Applications::default()
        }
    }

    /// Returns the settings for a plan outside of the operator. `applications` come from [`Self::applications`].
    pub fn sharing(&self, census: &Census, mut applications: Applications) -> Sharing {
        let covered = BTreeSet::from_iter(self.covered().map(|row| &row.owner));
        let shapes = census.appliers.iter().map(|listed| &listed.shape);
        let substituting = shapes.filter(|it| {
            covered.contains(&it.owner) && it.deployments.iter().any(|it| it.substitutes)
        });
        applications.substituting = substituting.map(|it| it.owner.clone()).collect();

        let paths = self.covered().filter_map(|row| row.path.clone());
        Sharing {
            substitutes: !applications.substituting.is_empty(),
            paths: paths.filter(|path| *path != FolderPath::root()).collect(),
            builds: self.builds(),
            applications: Some(Arc::new(applications)),
            ..Sharing::default()
        }
    }
}
