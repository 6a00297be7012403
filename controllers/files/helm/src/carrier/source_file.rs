//! The parameters in an Application's `.argocd-source-APP.yaml`, where Argo CD Image Updater commits its tags.

use kustomize::overlay::Overlay;
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;
use yaml::Step;

use super::layer::ParameterPlace;
use super::repository::documents;
use super::write::{BY_HAND, put, stop};
use super::{Release, Stop, Workspace, Written};
use crate::{ChartSource, Parameter};

/// Returns the parameters of a file that sets nothing else.
fn parameters_in(document: &Value) -> Option<Vec<Parameter>> {
    let has_one_key = |map: &Value| map.as_object().is_some_and(|it| it.len() == 1);
    let list = document["helm"]["parameters"].as_array()?;
    let read = |entry: &Value| {
        // Go matches a key in any case, and Image Updater writes `forcestring`.
        let mut fields = entry.as_object()?.iter();
        let is_string =
            fields.any(|(key, it)| key.eq_ignore_ascii_case("forceString") && *it == true);
        Some(Parameter {
            name: entry["name"].as_str()?.to_owned(),
            value: entry["value"].as_str()?.to_owned(),
            is_string,
        })
    };
    let parameters: Option<_> = list.iter().map(read).collect();
    parameters.filter(|_| has_one_key(document) && has_one_key(&document["helm"]))
}

impl Release {
    /// Replaces its parameters by those of the file, as Argo CD does.
    pub(super) fn add_source_file(
        &mut self,
        tree: FileTree<'_>,
        file: &RepoPath,
    ) -> Result<(), ReadError> {
        let Some(parameters) = documents(tree, file)?.first().and_then(parameters_in) else {
            self.refuse(&overrides(file), BY_HAND);
            return Ok(());
        };
        let places = parameters
            .into_iter()
            .enumerate()
            .map(|(position, parameter)| {
                // Argo CD substitutes its build environment.
                let place = (!parameter.value.contains('$'))
                    .then_some(ParameterPlace::SourceFile { position });
                (parameter, place)
            });
        self.parameters = places.collect();
        self.source_file = Some(file.clone());
        Ok(())
    }
}

pub(super) fn overrides(file: &RepoPath) -> String {
    format!("{file} overrides its Application")
}

impl Workspace<'_> {
    /// Writes a parameter of the release's file, unless another deployment reads that.
    pub(super) fn edit_source_file(
        &self,
        release: &Release,
        (position, parameter): (usize, &Parameter),
        written: &mut Written,
    ) -> Result<(), Stop> {
        let (Some(file), ChartSource::Git(chart)) = (&release.source_file, &release.chart) else {
            return Err(stop("its chart is not in this repository", BY_HAND));
        };
        let site = routes::Site {
            tree: self.tree,
            folder: self.folder,
            policy: self.policy,
            readers: &self.policy.find_readers(self.tree, None)?,
        };
        if let Some(obstacle) = site.obstacle_in_chart((chart, file), &self.own_release(release))? {
            return Err(routes::Stop::Refused(obstacle).into());
        }

        let key = |name: &str| Step::Key(name.to_owned());
        let path = [
            key("helm"),
            key("parameters"),
            Step::Item(position),
            key("value"),
        ];
        // An earlier parameter may have changed the file.
        let files = Overlay::new(self.tree, &written.files);
        let workspace = Workspace {
            tree: files.tree(),
            ..*self
        };
        workspace.edit_file(file, written, |it| {
            put(it, &path, Some(parameter.value.as_str().into()));
        })?;
        written
            .parameter_files
            .insert(parameter.name.clone(), file.clone());
        Ok(())
    }
}
