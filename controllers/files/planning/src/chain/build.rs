//! The stages of a Kustomization, or of an Application without a chart: its parent, its build, and Flux's variables.

use std::cell::RefCell;

use deployed::{Reach, Readers};
use helm::carrier::Stop;
use helm::{Failure, ParentCharts, Program};
use kustomize::Cache;
use model::{ApplierBuild, ApplierOwner, FileTree};
use routes::Route;

use super::Deployed;

pub(super) struct BuildStages {
    /// `None` unless a parent on the branch gives the applier its document.
    route: Option<Route>,
    /// One for each source, with the settings of the live applier.
    live: Vec<ApplierBuild>,
    cache: RefCell<Cache>,
}

impl BuildStages {
    pub(super) fn of(readers: &Readers, applier: &ApplierOwner) -> Option<Self> {
        let live = Vec::from_iter(readers.builds_of(applier).cloned());
        let is_modelled = !live.is_empty() && live.iter().all(|it| it.unmodelled.is_none());
        is_modelled.then(|| Self {
            route: Route::of(readers, applier),
            live,
            cache: RefCell::default(),
        })
    }

    pub(super) fn render(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut (dyn Program + '_)>,
    ) -> Result<Deployed, Stop> {
        self.render_with(tree, self.in_git(tree, helm)?.as_ref())
    }

    /// Renders an earlier commit. The live applier says nothing about the settings that it had then.
    pub(super) fn render_past(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut (dyn Program + '_)>,
    ) -> Result<Deployed, Stop> {
        let Some(route) = &self.route else {
            return self.render_with(tree, None);
        };
        let mut charts = helm.map(|program| ParentCharts(&mut *program));
        let document = route.document(tree, charts.as_mut().map(|it| it as _))?;
        match document
            .map(|(_, it)| route.build_in(tree, &it))
            .transpose()?
            .flatten()
        {
            Some(build) => self.render_with(tree, Some(&build)),
            None => Ok(Deployed::nothing()),
        }
    }

    /// Without `in_git`, the settings are those of the live applier.
    pub(super) fn render_with(
        &self,
        tree: FileTree<'_>,
        in_git: Option<&ApplierBuild>,
    ) -> Result<Deployed, Stop> {
        let mut deployed = Deployed::nothing();
        for build in in_git.map_or(&self.live[..], std::slice::from_ref) {
            let reach = Reach::of(tree, build.clone(), &mut Cache::default())?;
            let output = reach.render_whole(tree, &mut self.cache.borrow_mut());
            let output = output.ok_or_else(|| {
                let message = format!("the path {} of {} cannot be built", build.path, build.owner);
                Failure::not_rendered(message, "check it with `kustomize build`")
            })?;

            deployed.objects.extend(output.deployed());
            deployed.is_exact &= !output.has_unread_input();
        }
        Ok(deployed)
    }

    pub(super) fn has_pending_settings(&self, tree: FileTree<'_>) -> Result<bool, Stop> {
        let both = self.in_git(tree, None)?.zip(self.live.first());
        Ok(both.is_some_and(|(in_git, live)| !in_git.overrides.builds_like(&live.overrides)))
    }

    /// Returns the build with the settings of its document, if the files give one.
    fn in_git(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut (dyn Program + '_)>,
    ) -> Result<Option<ApplierBuild>, Stop> {
        let Some(route) = &self.route else {
            return Ok(None);
        };
        let mut charts = helm.map(|program| ParentCharts(&mut *program));
        match route.document(tree, charts.as_mut().map(|it| it as _)) {
            // A parent that fails leaves the applier as it is.
            Err(routes::Stop::Refused(_)) => Ok(None),
            found => Ok(found?
                .map(|(_, it)| route.build_in(tree, &it))
                .transpose()?
                .flatten()),
        }
    }
}
