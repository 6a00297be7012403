//! Decides how each layer of a release may be written. The search then chooses one for each value.

use deployed::{Others, OwnRelease, Readers};
use model::{FolderPath, ReadError, RepoPath};
use serde_json::{Value, json};

use super::layer::{Layer, Place};
use super::parts::{self, Part};
use super::release::not_writable;
use super::write::BY_HAND;
use super::{Release, Stop, Workspace};
use crate::search::{Access, LayerAccess, Obstacle};
use crate::{ChartSource, Failure, Values};

const ADD_A_FILE: &str = "give the release a values file in the folder as its last layer";
/// The remedy for values that other releases read too.
pub const UNSHARE: &str = "give the release values of its own, or set spec.kustomize.sharedFiles: Edit to change all of them";

/// The start of a search.
pub struct Target {
    pub values: Values,
    /// One for each layer of `values`.
    pub layers: Vec<LayerAccess>,
    /// Whether the chart's own `values.yaml` is among `values`, so that the chart is rendered without it.
    pub writes_defaults: bool,
    /// For each layer that other deployments read, a note that names them.
    pub(super) other_readers: Vec<Option<String>>,
    /// Whether we added the field that holds each layer.
    pub(super) is_ours: Vec<bool>,
}

impl Target {
    /// Adds the other way to a refusal of a parent: a values file that other deployments read.
    pub(super) fn with_file_of_others(&self, stop: Stop) -> Stop {
        let mut layers = self.layers.iter().zip(&self.other_readers).rev();
        let obstacle = layers.find_map(|(layer, others)| match &layer.access {
            Access::Closed(obstacle) if others.is_some() => Some(obstacle),
            _ => None,
        });
        match (stop, obstacle) {
            (Stop::Refused(failure), Some(obstacle)) if !failure.is_transient => Failure {
                message: format!("{}, and {}", failure.message, obstacle.reason),
                remedy: obstacle.remedy.clone(),
                ..failure
            }
            .into(),
            (stop, _) => stop,
        }
    }
}

/// What the cluster shows of a release's values.
#[derive(Clone, Copy)]
pub struct HiddenValues<'a> {
    /// The deployed values that Git does not give, or null.
    pub values: &'a Value,
    /// Whether there are no others.
    pub are_complete: bool,
}

impl Workspace<'_> {
    /// Returns the values of a release, and how each layer may be written.
    ///
    /// # Errors
    /// Fails if the values cannot be read.
    pub fn target(&self, release: &Release, hidden: HiddenValues<'_>) -> Result<Target, Stop> {
        if let Some(problem) = &release.problem {
            return Err(problem.clone().into());
        }
        if let Some(file) = release
            .source_file
            .as_ref()
            .filter(|_| !self.policy.takes_all_routes())
        {
            return Err(super::write::stop(
                super::source_file::overrides(file),
                "make the change in Git, or set spec.appliers.routes to All",
            ));
        }
        let readers = self.policy.find_readers(self.tree, None)?;
        if let Some(reason) = readers.pending() {
            let message = format!("other environments may read its values, and {reason}");
            return Err(Failure {
                is_transient: true,
                ..not_writable(message, "check the chart")
            }
            .into());
        }

        let (mut layers, mut other_readers, mut is_ours) = (Vec::new(), Vec::new(), Vec::new());
        for (at, layer) in release.layers.iter().enumerate() {
            let parts = layer.parts(self.tree)?;
            let (access, others) = match layer.file() {
                _ if release.is_inline(layer) => {
                    (self.inline_access(release, layer, &parts, &readers), None)
                }
                Some(file) => self.file_access(release, (layer, file), hidden, &readers)?,
                None => (unread(layer), None),
            };
            let mut above = release.layers[at + 1..].iter();
            let access = match above.rfind(|higher| matches!(higher.place, Place::Hidden(_))) {
                None => access,
                // The deployed values show that the unread layer leaves these keys alone.
                Some(_) if access == Access::Own && hidden.are_complete => Access::ExistingKeys,
                Some(higher) => unread(higher),
            };

            layers.push(LayerAccess {
                access,
                marked: parts::marked_keys(&layer.value, &[], &parts),
            });
            other_readers.push(others);
            is_ours.push(parts::is_ours(&parts, &[]));
        }

        // A parent that passes no values on has no line for one, so a file that may be shared comes first.
        if release.is_generated() && layers.iter().any(|it| it.access == Access::LastResort) {
            for (layer, it) in release.layers.iter().zip(&mut layers) {
                if it.access == Access::Inline && layer.value == json!({}) {
                    it.access = Access::Absent;
                }
            }
        }

        let writes_defaults = release.layers.first().is_some_and(|first| {
            matches!(first.place, Place::Defaults { .. })
                && !matches!(
                    layers[0].access,
                    Access::Closed(_) | Access::Generated { is_open: false, .. }
                )
        });
        let mut values = Values {
            hidden: hidden.values.clone(),
            ..release.values(writes_defaults)
        };
        if layers.is_empty() {
            // The search needs a layer to find the value, which the refusal then names.
            values.layers.push(json!({}));
            layers.push(LayerAccess {
                access: Access::Absent,
                marked: Vec::new(),
            });
        }
        Ok(Target {
            values,
            layers,
            writes_defaults,
            other_readers,
            is_ours,
        })
    }

    /// The planner writes an inline field, and overrides it in an overlay if others read its document.
    fn inline_access(
        &self,
        release: &Release,
        layer: &Layer,
        parts: &[Part],
        readers: &Readers,
    ) -> Access {
        let is_own_part = |part: &Part| {
            let others = self
                .deployment(release, &part.file)
                .map(|own| readers.of_file(&part.file, &own));
            self.policy.may_edit(&part.file) && others.is_none_or(|it| !it.has_partial_reader())
        };
        match &release.file {
            _ if release.is_generated() => Access::Inline,
            _ if release.has_own_document() && parts.iter().any(is_own_part) => Access::Own,
            _ if release.has_own_document() => Access::Inline,
            _ if layer.value == json!({}) => Access::Absent,
            Some(file) => outside(file),
            None => closed(
                "its Application sets it, and has no document in the repository",
                "change it where the Application is made",
            ),
        }
    }

    /// Also says which other deployments read the layer.
    fn file_access(
        &self,
        release: &Release,
        (layer, file): (&Layer, &RepoPath),
        hidden: HiddenValues<'_>,
        readers: &Readers,
    ) -> Result<(Access, Option<String>), ReadError> {
        if let Some(obstacle) = release
            .obstacle_to(layer, file, hidden)
            .or_else(|| self.obstacle_to(file))
        {
            return Ok((obstacle, None));
        }

        let others = self.others(release, (layer, file), readers)?;
        let neighbour = self
            .neighbour_with(release, layer)
            .map(|it| format!("{file} is also read by {}", it.title()));
        let is_absent_entry =
            matches!(layer.place, Place::Entry { .. }) && layer.parts(self.tree)?.is_empty();
        let is_below_own_values = release.chart_values_file().as_ref() == Some(file)
            && release.files().last() != Some(&file);
        let is_private = neighbour.is_none() && others.note().is_none() && !is_below_own_values;
        if let Some(generated) = others.generated_from().filter(|_| is_private) {
            let deployed::Obstacle { cause, remedy, .. } =
                deployed::Obstacle::of_generated(generated);
            let obstacle = Obstacle {
                reason: format!("{file} {cause}"),
                remedy,
            };
            return Ok((
                Access::Generated {
                    is_open: generated.edits_source,
                    obstacle,
                },
                None,
            ));
        }

        let access = match (others.access(self.policy.permission()), &neighbour) {
            (deployed::Access::Closed(it), _) => closed(format!("{file} {}", it.cause), &it.remedy),
            (_, Some(note)) if !self.policy.kustomize.edit_shared_files => closed(note, UNSHARE),
            _ if is_absent_entry => Access::Inline,
            (_, Some(_)) if self.policy.edits_base_as_last_resort() => Access::LastResort,
            (deployed::Access::LastResort, _) => Access::LastResort,
            (deployed::Access::ReadByOthers, _) | (_, Some(_)) => Access::ReadByOthers,
            // A chart's defaults are for every release, also a later one.
            (deployed::Access::Own, None) if is_below_own_values => Access::ReadByOthers,
            (deployed::Access::Own, None) => Access::Own,
        };
        Ok((access, neighbour.or_else(|| others.note())))
    }

    /// Returns the other readers of a file, if that has a whole layer of a release.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn others_with_values(
        &self,
        release: &Release,
        file: &RepoPath,
        readers: &Readers,
    ) -> Result<Option<Others>, ReadError> {
        let mut layers = release.layers.iter().filter(|it| !release.is_inline(it));
        let layer = layers.find(|layer| layer.file() == Some(file));
        layer
            .map(|layer| self.others(release, (layer, file), readers))
            .transpose()
    }

    fn others(
        &self,
        release: &Release,
        (layer, file): (&Layer, &RepoPath),
        readers: &Readers,
    ) -> Result<Others, ReadError> {
        if matches!(layer.place, Place::Text(_) | Place::Entry { .. }) {
            let own = self.deployment(release, file).unwrap_or_default();
            return Ok(readers.of_built_values(file, &own));
        }
        readers.of_values_file(self.tree, file, &self.own_release(release))
    }

    /// Describes a release for the search for other readers.
    pub fn own_release<'s>(&'s self, release: &'s Release) -> OwnRelease<'s> {
        OwnRelease {
            owner: release.owner.as_ref(),
            document: release.file.as_ref(),
            written_name: release
                .object
                .as_ref()
                .and_then(|it| it.names.first())
                .map_or("", String::as_str),
            deployed_by: release
                .file
                .as_ref()
                .and_then(|document| self.deployment(release, document)),
            chart: match &release.chart {
                ChartSource::Git(chart) | ChartSource::GitTemplates(chart) => Some(chart),
                ChartSource::Remote { .. }
                | ChartSource::OtherRepository(_)
                | ChartSource::Unknown(_) => None,
            },
            files: release.files(),
        }
    }

    /// Returns what deploys the document or the `helmCharts` entry of a release, if that is in the folder.
    fn deployment<'s>(
        &'s self,
        release: &'s Release,
        file: &RepoPath,
    ) -> Option<deployed::Own<'s>> {
        let folder = self.folder.accept().ok()?;
        let roots = match &release.object {
            Some(object) if object.is_own => Vec::from_iter(&object.root),
            None if release.is_inflated() => {
                let all = self.folder.renders().map(|(root, _)| root);
                let has_entry = |root: &&FolderPath| {
                    folder
                        .graph()
                        .may_change(root, |it| Some(it) == release.file.as_ref())
                };
                Vec::from_iter(
                    all.filter(has_entry)
                        .filter(|root| !folder.is_unapplied_build(root))
                        .take(1),
                )
            }
            _ => return None,
        };
        Some(folder.deployment(&roots, file))
    }

    /// Returns another release of the folder with the same layer, such as one ConfigMap.
    fn neighbour_with(&self, release: &Release, layer: &Layer) -> Option<&Release> {
        // One file may have the ConfigMaps of several releases.
        let is_same = |other: &Layer| other.file() == layer.file() && other.value == layer.value;
        let mut others = self
            .releases
            .iter()
            .filter(|_| !matches!(layer.place, Place::Entry { .. }));
        others.find(|other| !other.is(release) && other.layers.iter().any(is_same))
    }

    /// Returns why the target does not write a file.
    fn obstacle_to(&self, file: &RepoPath) -> Option<Access> {
        if !self.policy.may_edit(file) {
            return Some(outside(file));
        }
        let folder = self.folder.accept().ok()?;
        if folder.ignores(file) {
            return Some(closed(
                format!(".gittargetignore hides {file}"),
                "remove that rule",
            ));
        }
        let holder = folder.holder_of(file)?;
        Some(closed(
            format!("another GitTarget writes {holder}"),
            BY_HAND,
        ))
    }
}

impl Release {
    /// Returns why a value in a file would not be deployed, or not for this release alone.
    fn obstacle_to(
        &self,
        layer: &Layer,
        file: &RepoPath,
        hidden: HiddenValues<'_>,
    ) -> Option<Access> {
        match layer.place {
            Place::File(_) | Place::Defaults { .. } if self.waits_for_chart_version => {
                Some(closed(
                    format!("Flux reads {file} again only when the chart's version changes"),
                    "set reconcileStrategy: Revision in the HelmRelease's spec.chart.spec",
                ))
            }
            Place::Defaults { is_writable, .. }
                if !is_writable || self.has_own_values() || !hidden.values.is_null() =>
            {
                Some(closed(
                    "the release has values of its own, and the chart's are for every release",
                    "pass the folder of those values, or --helm-values",
                ))
            }
            _ => None,
        }
    }
}

fn closed(reason: impl Into<String>, remedy: &str) -> Access {
    Access::Closed(Obstacle {
        reason: reason.into(),
        remedy: remedy.to_owned(),
    })
}

fn outside(file: &RepoPath) -> Access {
    closed(format!("{file} is outside of the folder"), ADD_A_FILE)
}

fn unread(layer: &Layer) -> Access {
    match &layer.place {
        Place::Hidden(description) => closed(
            format!("{description} is not read, and may override it"),
            ADD_A_FILE,
        ),
        _ => Access::Absent,
    }
}
