//! The stages of a release: those that give its document, its chart, and its post-renderers.

use helm::carrier::{Release, Settings, Stop, releases};
use helm::search::manifests;
use helm::{ChartSource, Failure, Program, ReleaseName};
use manifests::{Folder, Mode, Policy};
use model::{FileTree, Files};

use super::Deployed;
use crate::Live;
use crate::parents::Parents;

const BY_HAND: &str = "make the change in Git";

pub(crate) struct ChartStages<'a> {
    /// As `read_from` has it, with its hidden values.
    pub(crate) release: &'a Release,
    pub(crate) name: &'a ReleaseName,
    pub(crate) read_from: &'a Files,
    pub(crate) reader: ReleaseReader<'a>,
    /// `None` in a command.
    pub(crate) live: Option<&'a Live<'a>>,
}

/// Reads a release again from other files. That runs the stages before its chart.
#[derive(Clone, Copy)]
pub(crate) struct ReleaseReader<'a> {
    /// The parsed folder, if the other files use its content ids. The commits of a working copy do not.
    pub(crate) folder: Option<&'a Folder>,
    pub(crate) policy: &'a Policy,
    pub(crate) settings: &'a Settings,
}

impl ChartStages<'_> {
    pub(super) fn render(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut (dyn Program + '_)>,
    ) -> Result<Deployed, Stop> {
        let program = helm.ok_or_else(|| self.unknown("this target runs no Helm"))?;
        let release = self.release_in(tree, program)?;
        let is_in_the_way = || self.live.is_some_and(|live| (live.is_in_the_way)());
        if let Some(failure) = program.step_aside().filter(|_| is_in_the_way()) {
            return Err(failure.into());
        }

        let output = match self.live {
            Some(_) => release.render_committed_chart(program, tree, self.name)?,
            // A command takes the chart from the working copy, or the one that its user names.
            None => release.render_chart(program, tree, self.name)?,
        };
        let (objects, is_exact) = match post_rendered(&output, &release)? {
            Some(objects) => (objects, !(release.is_inflated() && release.is_rewritten())),
            // Ours still apply beside one of a person that adds or removes an object.
            None => {
                let all = manifests(&helm::post_render(output, &release.post_renderers)?)?;
                (all.into_iter().map(|it| it.value).collect(), false)
            }
        };
        Ok(Deployed {
            objects,
            namespace: Some(self.name.namespace.clone()),
            is_exact,
        })
    }

    fn release_in(
        &self,
        tree: FileTree<'_>,
        program: &mut dyn Program,
    ) -> Result<Release, Failure> {
        let own = self.release;
        if tree.files.changes_since(self.read_from).is_empty() {
            return Ok(own.clone());
        }
        let place = (&mut self.reader.new_folder(), tree);
        let mut parents = Parents::new(program, self.live);
        let read = self.reader.release_in(own, place, Some(&mut parents))?;
        let mut release = read
            .filter(Release::is_readable)
            .ok_or_else(|| self.unknown("these files do not give it"))?;

        release.hidden = own.hidden.clone();
        release.options = own.options;
        // Flux serves only the current version of a chart.
        if !matches!(release.chart, ChartSource::Git(_)) {
            release.chart = own.chart.clone();
        }
        if self.live.is_none() {
            release.keep_defaults();
        }
        Ok(release)
    }

    fn unknown(&self, reason: &str) -> Failure {
        let message = format!("release {} cannot be rendered: {reason}", self.name.name);
        Failure::not_rendered(message, BY_HAND)
    }
}

/// Returns a chart's output after all post-renderers, which get no hooks. `None` if we cannot run one of them.
fn post_rendered(
    output: &str,
    release: &Release,
) -> Result<Option<Vec<serde_json::Value>>, Failure> {
    let (hooks, others): (Vec<_>, Vec<_>) =
        manifests(output)?.into_iter().partition(|it| it.is_hook());
    let mut objects = Some(Vec::from_iter(others.into_iter().map(|it| it.value)));
    if release.post_renderers.settings().next().is_some() {
        objects = objects.and_then(|it| release.post_renderers.apply(&it));
    }
    let hooks = hooks.into_iter().map(|it| it.value);
    Ok(objects.map(|it| it.into_iter().chain(hooks).collect()))
}

impl ReleaseReader<'_> {
    pub(crate) fn new_folder(&self) -> Folder {
        self.folder
            .cloned()
            .unwrap_or_else(|| Folder::new(self.policy.folder.clone()))
    }

    /// # Errors
    /// Fails only for a transient reason.
    pub(crate) fn release_in(
        &self,
        like: &Release,
        (folder, tree): (&mut Folder, FileTree<'_>),
        parents: Option<&mut Parents<'_>>,
    ) -> Result<Option<Release>, Failure> {
        let settings = match self
            .settings
            .at(like.owner.as_ref(), tree, parents.map(|it| it as _))
        {
            Ok(settings) => settings,
            Err(Stop::Refused(failure)) => return Err(failure),
            Err(Stop::Read(_)) => return Ok(None),
        };
        let read = manifests::plan(folder, tree, &[], self.policy, Mode::Inspect, None);
        let all = read
            .and_then(|_| releases(folder, tree, &settings))
            .unwrap_or_default();
        // Without its parent, a generated Application is the live one, which is no version of Git.
        let is_it = |it: &Release| {
            (&it.name, &it.owner, it.is_generated())
                == (&like.name, &like.owner, like.is_generated())
        };
        Ok(all.into_iter().find(is_it))
    }
}
