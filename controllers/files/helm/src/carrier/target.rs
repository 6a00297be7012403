//! Decides how each layer of a release may be written. The search then chooses one for each value.

use std::collections::BTreeSet;

use model::{ReadError, RepoPath};
use serde_json::{Value, json};

use super::layer::{Layer, Place};
use super::parts::{self, Part};
use super::readers::Readers;
use super::write::BY_HAND;
use super::{Release, Stop, Workspace};
use crate::Values;
use crate::search::{Access, LayerAccess, Obstacle};

const ADD_A_FILE: &str = "give the release a values file in the folder as its last layer";
pub(super) const UNSHARE: &str = "give the release values of its own, or set spec.kustomize.sharedFiles: Edit to change all of them";

/// The start of a search.
pub struct Target {
    pub values: Values,
    /// One for each layer of `values`.
    pub layers: Vec<LayerAccess>,
    /// Whether the chart's own `values.yaml` is among `values`, so that the chart is rendered without it.
    pub writes_defaults: bool,
    /// The other deployments that read each layer.
    pub(super) other_readers: Vec<BTreeSet<String>>,
    /// Whether we added the field that holds each layer.
    pub(super) is_ours: Vec<bool>,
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
        // With nothing but inline values, there is no choice for which to read the repository.
        let has_choice = release.layers.iter().any(|layer| match layer.place {
            Place::Defaults { is_writable, .. } => is_writable,
            Place::Hidden(_) => false,
            _ => !release.is_inline(layer),
        });
        let readers = has_choice.then(|| Readers::find(self)).transpose()?;

        let (mut layers, mut other_readers, mut is_ours) = (Vec::new(), Vec::new(), Vec::new());
        for (at, layer) in release.layers.iter().enumerate() {
            let parts = layer.parts(self.tree)?;
            let (access, others) = match (&readers, layer.file()) {
                _ if release.is_inline(layer) => (
                    self.inline_access(release, layer, &parts, readers.as_ref()),
                    BTreeSet::new(),
                ),
                (readers, Some(file)) => {
                    self.file_access(release, (layer, file), hidden, readers.as_ref())?
                }
                (_, None) => (unread(layer), BTreeSet::new()),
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

        let writes_defaults = release.layers.first().is_some_and(|first| {
            matches!(first.place, Place::Defaults { .. })
                && !matches!(layers[0].access, Access::Closed(_))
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
        readers: Option<&Readers<'_>>,
    ) -> Access {
        let is_own_part = |part: &Part| {
            self.policy.may_edit(&part.file)
                && readers.is_none_or(|readers| readers.builds_sharing(&part.file).is_empty())
        };
        match &release.file {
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

    /// Also returns the other deployments that read the layer.
    fn file_access(
        &self,
        release: &Release,
        (layer, file): (&Layer, &RepoPath),
        hidden: HiddenValues<'_>,
        readers: Option<&Readers<'_>>,
    ) -> Result<(Access, BTreeSet<String>), ReadError> {
        let obstacle = release
            .obstacle_to(layer, file, hidden)
            .or_else(|| self.obstacle_to(file));
        let (None, Some(readers)) = (&obstacle, readers) else {
            return Ok((obstacle.unwrap_or(Access::Absent), BTreeSet::new()));
        };

        let others = readers.of(release, layer, file);
        let is_absent_entry =
            matches!(layer.place, Place::Entry { .. }) && layer.parts(self.tree)?.is_empty();
        let is_values_file = matches!(layer.place, Place::File(_));
        let prefers_override = || {
            self.policy.shares_as_last_resort()
                && !others.is_empty()
                && !readers.deploy_all_of(release, &others)
        };
        let access = if !others.is_empty() && !self.policy.kustomize.edit_shared_files {
            closed(also_read_by(file, &others), UNSHARE)
        } else if is_absent_entry {
            Access::Inline
        } else if prefers_override() {
            Access::LastResort
        } else if !others.is_empty() || (is_values_file && readers.looks_common(release, file)) {
            Access::Shared
        } else {
            Access::Own
        };
        Ok((access, others))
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

pub(super) fn also_read_by(file: &RepoPath, others: &BTreeSet<String>) -> String {
    let others = Vec::from_iter(others.iter().map(String::as_str));
    format!("{file} is also read by {}", others.join(", "))
}

fn closed(reason: impl Into<String>, remedy: &'static str) -> Access {
    Access::Closed(Obstacle {
        reason: reason.into(),
        remedy,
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
