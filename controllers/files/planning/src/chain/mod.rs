//! The one answer to "what does this applier deploy from these files?".
//!
//! A chain has up to five stages: a parent gives the applier its document, kustomize builds, Flux substitutes, Helm
//! renders a chart, and post-renderers patch its output. `build` ends after the third, and `chart` after the last.
//!
//! Each renderer caches by the content of its inputs, so a chain can render any number of commits in any order.

mod build;
mod chart;
#[cfg(test)]
mod tests;

use deployed::Readers;
use helm::carrier::Stop;
use helm::search::Manifest;
use helm::{Failure, Program};
use model::{ApplierOwner, CommitId, DesiredObject, FileTree};
use serde_json::Value;

use self::build::BuildStages;
pub(crate) use self::chart::{ChartStages, ReleaseReader};
use crate::Commits;

/// The way from the files of a commit to the objects of one applier or release.
pub struct Chain<'a>(Stages<'a>);

enum Stages<'a> {
    Build(Box<BuildStages>),
    Chart(ChartStages<'a>),
}

/// What a chain deploys. Not `Debug`, never stored and never written, because it may have secrets.
pub struct Deployed {
    objects: Vec<Value>,
    /// That of the objects which name none, if it is known.
    namespace: Option<String>,
    is_exact: bool,
}

impl<'a> Chain<'a> {
    /// Returns the chain of a live Kustomization or Application, unless it builds nothing or has a setting without a model.
    pub fn of_build(readers: &Readers, applier: &ApplierOwner) -> Option<Self> {
        let stages = BuildStages::of(readers, applier)?;
        Some(Self(Stages::Build(Box::new(stages))))
    }

    pub(crate) fn of_chart(stages: ChartStages<'a>) -> Self {
        Self(Stages::Chart(stages))
    }

    /// Renders every stage. Settings come from these files, and from the live applier only if they lack its document.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if a stage fails. Only a transient failure may pass with the same files.
    pub fn render(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut (dyn Program + '_)>,
    ) -> Result<Deployed, Stop> {
        match &self.0 {
            Stages::Build(stages) => stages.render(tree, helm),
            Stages::Chart(stages) => stages.render(tree, helm),
        }
    }

    /// Renders a commit. Returns `None` if that cannot be read or rendered, and fails only for a transient reason.
    pub(crate) fn render_at(
        &self,
        commits: &dyn Commits,
        commit: &CommitId,
        mut helm: Option<&mut (dyn Program + '_)>,
    ) -> Result<Option<Deployed>, Failure> {
        let mut rendered = None;
        commits.read(commit, &mut |tree| {
            rendered = Some(match &self.0 {
                Stages::Build(stages) => stages.render_past(tree, helm.as_deref_mut()),
                Stages::Chart(stages) => stages.render(tree, helm.as_deref_mut()),
            });
        });
        match rendered.transpose() {
            Err(Stop::Refused(failure)) if failure.is_transient => Err(failure),
            rendered => Ok(rendered.ok().flatten()),
        }
    }

    /// Renders a build with the settings of its live applier, whatever these files give it.
    pub(crate) fn render_with_live_settings(&self, tree: FileTree<'_>) -> Result<Deployed, Stop> {
        match &self.0 {
            Stages::Build(stages) => stages.render_with(tree, None),
            Stages::Chart(stages) => stages.render(tree, None),
        }
    }

    /// Returns whether these files give a build other patches or images than its live applier has. Builds nothing.
    ///
    /// # Errors
    /// Fails like [`render`](Self::render).
    pub(crate) fn has_pending_settings(&self, tree: FileTree<'_>) -> Result<bool, Stop> {
        match &self.0 {
            Stages::Build(stages) => stages.has_pending_settings(tree),
            Stages::Chart(_) => Ok(false),
        }
    }
}

impl Deployed {
    fn nothing() -> Self {
        Self {
            objects: Vec::new(),
            namespace: None,
            is_exact: true,
        }
    }

    pub fn objects(&self) -> &[Value] {
        &self.objects
    }

    /// Returns whether all that the applier does is known, apart from the tokens that are left.
    pub fn is_exact(&self) -> bool {
        self.is_exact
    }

    /// Returns the deployed form of a live object.
    pub fn find(&self, object: &DesiredObject) -> Option<&Value> {
        let own = object.id().namespace.as_ref().map(|it| it.as_str());
        let namespace = self.namespace.as_deref().or(own).unwrap_or_default();
        let mut all = self.objects.iter();
        all.find(|it| Manifest::describes(it, object, namespace))
    }
}
