//! Renders a release as earlier commits have it, since the cluster may be behind Git.

use helm::carrier::{Release, Workspace};
use helm::search::{Manifest, manifests};
use helm::{ChartSource, Failure, Program};
use model::{DesiredObject, FileTree};
use serde_json::Value;

use super::Live;
use super::select::Group;
use super::versions::Version;
use crate::chain::{Chain, ChartStages};
use crate::parents::Parents;

/// How many versions are rendered, apart from the deployed one.
pub(super) const MAX_VERSIONS: usize = 5;

/// The history of one release.
pub(super) struct Earlier<'a> {
    pub(super) live: Option<&'a Live<'a>>,
    pub(super) versions: super::versions::Versions<'a>,
    pub(super) workspace: &'a Workspace<'a>,
    pub(super) group: &'a Group,
}

impl Earlier<'_> {
    pub(super) fn is_in_the_way(&self) -> bool {
        self.live.is_some_and(|live| (live.is_in_the_way)())
    }

    /// Returns what the deployed values render, where Git has others.
    pub(super) fn deployed(
        &self,
        program: &mut dyn Program,
        applied: &[Value],
    ) -> Result<Vec<Value>, Failure> {
        let own = &self.group.release;
        let rendered = match self.group.installed.values.current() {
            // The manifest of an Application is such a render.
            Some(_) if own.storage_namespace.is_none() => return Ok(applied.to_vec()),
            Some(values) if *values != own.all_values() => {
                self.render(program, own.as_deployed(values), self.workspace.tree)
            }
            _ => return Ok(Vec::new()),
        };
        match rendered {
            Err(failure) if failure.is_transient => Err(failure),
            rendered => Ok(rendered
                .into_iter()
                .flatten()
                .map(|manifest| manifest.value)
                .collect()),
        }
    }

    fn render(
        &self,
        program: &mut dyn Program,
        mut release: Release,
        tree: FileTree<'_>,
    ) -> Result<Vec<Manifest>, Failure> {
        if let Some(failure) = program.step_aside().filter(|_| self.is_in_the_way()) {
            return Err(failure);
        }

        // Flux serves only the current version of a chart.
        if !matches!(release.chart, ChartSource::Git(_)) {
            release.chart = self.group.release.chart.clone();
        }
        release.options = self.group.release.options;
        manifests(&release.render_as(program, tree, &self.group.name)?)
    }

    fn with_hidden(&self, mut release: Release) -> Release {
        release.hidden = self.group.release.hidden.clone();
        if self.live.is_none() {
            release.keep_defaults();
        }
        release
    }

    /// Returns the earlier versions, newest first.
    pub(super) fn all(&self, program: &mut dyn Program) -> &[Version] {
        let mut parents = Parents::new(program, self.live);
        self.versions.of(self.group, Some(&mut parents))
    }

    /// Returns the manifests of the last versions.
    pub(super) fn manifests(&self, program: &mut dyn Program) -> Result<Vec<Manifest>, Failure> {
        let mut found = Vec::new();
        for (version, commits) in self
            .all(program)
            .iter()
            .take(MAX_VERSIONS)
            .zip(self.versions.commits.iter().cycle())
        {
            commits.read(&version.commit, &mut |tree| {
                found.push(self.render(program, self.with_hidden(version.release.clone()), tree));
            });
        }

        // Nobody has deployed a version that cannot be rendered.
        found.retain(|rendered| {
            rendered
                .as_ref()
                .err()
                .is_none_or(|failure| failure.is_transient)
        });
        Ok(found.into_iter().collect::<Result<Vec<_>, _>>()?.concat())
    }

    pub(super) fn chain(&self) -> Chain<'_> {
        Chain::of_chart(ChartStages {
            release: &self.group.release,
            name: &self.group.name,
            read_from: self.workspace.tree.files,
            reader: self.versions.reader,
            live: self.live,
        })
    }

    /// Finds an object among the deployed manifests.
    pub(super) fn deployed_manifest<'m>(
        &self,
        object: &DesiredObject,
        deployed: &'m [Value],
    ) -> Option<&'m Value> {
        deployed.iter().find(|manifest| {
            manifest["kind"] == *object.served().kind
                && manifest["metadata"]["name"] == object.id().name.as_str()
        })
    }
}
