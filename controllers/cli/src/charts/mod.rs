//! What `plan`, `diff` and `pull` share for Helm: the flags, the program and the report.

mod context;
mod flags;
mod report;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use helm::{Chart, ChartSource, Failure, Program, ReleaseName, RenderRequest};
use helm_runner::Runner;
use model::FileTree;

pub(crate) use self::flags::{HelmFlags, HelmSettings};
pub(crate) use self::report::{ReleaseReport, add_releases, title};
use crate::progress::Progress;

/// Runs Helm, and shows what it is doing.
pub(crate) struct Helm {
    runner: Runner,
    progress: Rc<Progress>,
    renders: usize,
    /// The deployed chart versions, which stand in for ranges.
    pub(crate) versions: BTreeMap<ReleaseName, String>,
}

impl Helm {
    pub(crate) fn new(settings: helm_runner::Settings, progress: Rc<Progress>) -> Self {
        Self {
            runner: Runner::new(settings),
            progress,
            renders: 0,
            versions: BTreeMap::new(),
        }
    }
}

impl Program for Helm {
    fn load(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        self.progress
            .set(format!("getting the chart of {}", title(release)));
        let mut source = source.clone();
        if let ChartSource::Remote { version, .. } = &mut source
            && !version.as_deref().is_some_and(is_pinned)
            && let Some(deployed) = self.versions.get(release)
        {
            *version = Some(deployed.clone());
        }
        self.runner.load(release, &source, tree)
    }

    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        self.renders += 1;
        self.progress.set(format!(
            "rendering {} (render {})",
            title(request.release),
            self.renders
        ));
        self.runner.render(chart, request)
    }
}

/// Whether a version names one chart. That chart will read the values, even if another is deployed.
fn is_pinned(version: &str) -> bool {
    let core = version
        .trim_start_matches('v')
        .split(['-', '+'])
        .next()
        .unwrap_or_default();
    version.starts_with("sha256:")
        || (!version.contains(' ')
            && core
                .split('.')
                .map(|it| it.parse::<u64>().is_ok())
                .eq([true; 3]))
}

#[cfg(test)]
mod tests {
    use super::is_pinned;

    #[test]
    fn only_a_range_yields_to_the_deployed_version() {
        assert!(
            ["1.2.3", "v1.2.3-rc.1", "sha256:ab"]
                .into_iter()
                .all(is_pinned)
        );
        assert!(
            !["1.2", "1.2.x", "*", ">=1.2.3", "1.2.3 - 2.0.0"]
                .into_iter()
                .any(is_pinned)
        );
    }
}
