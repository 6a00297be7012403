//! Describes listed appliers for [`deployed::Readers`]. Pure.

use deployed::Source;
use model::ApplierBuild;
use model::live_appliers::{ChartRelease, LiveAppliers};

use crate::census::Shape;

impl Shape {
    /// Adds what it reads from our sources. `is_local_parent` says whether the appliers that it gives would be listed too.
    pub fn add_to(
        &self,
        live: &mut LiveAppliers,
        is_own: &dyn Fn(&Source) -> bool,
        is_local_parent: bool,
    ) {
        let own = self
            .deployments
            .iter()
            .filter(|it| it.source.as_ref().is_some_and(is_own));
        let is_chart =
            |build: &&ApplierBuild| build.unmodelled.as_deref() == Some(ApplierBuild::CHART);
        let (charts, builds): (Vec<_>, Vec<_>) = own.flat_map(|it| &it.build).partition(is_chart);
        let files = self.values_files.iter().filter(|file| is_own(&file.source));

        let release = self.release.clone().map(|names| ChartRelease {
            owner: self.owner.clone(),
            chart: charts.first().map(|build| build.path.clone()),
            values_files: files.map(|file| file.path.clone()).collect(),
            ..names
        });
        // One that reads no file may still have its document among ours.
        live.releases.extend(release);
        let foreign = self
            .deployments
            .iter()
            .filter(|it| it.substitutes && !it.source.as_ref().is_some_and(is_own));
        live.foreign_variable_sources.extend(foreign.flat_map(|it| {
            match &it.build {
                Ok(build) => build
                    .overrides
                    .variable_sources
                    .iter()
                    .cloned()
                    .map(Some)
                    .collect(),
                Err(_) => vec![None],
            }
        }));
        live.builds.extend(builds.into_iter().cloned());
        live.parents
            .extend(is_local_parent.then(|| self.owner.clone()));
        live.parameters
            .extend(self.parameters.clone().map(|it| (self.owner.clone(), it)));
    }
}
