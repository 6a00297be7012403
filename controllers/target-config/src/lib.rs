//! Converts the settings and grants of our kinds to those of the planner and of `policy`, for the operator and the commands.

pub mod grants;
pub mod selectors;

use crds::GitTarget;
use crds::git_target::PruneMode;
use manifests::Placement;
use model::Sensitivity;

/// Returns the prune mode.
pub fn prune(target: &GitTarget) -> manifests::PruneMode {
    let mode = target.spec.prune.as_ref().and_then(|prune| prune.mode);
    match mode.unwrap_or(PruneMode::OnEvent) {
        PruneMode::Never => manifests::PruneMode::Never,
        PruneMode::OnEvent => manifests::PruneMode::OnEvent,
        PruneMode::Always => manifests::PruneMode::Always,
    }
}

/// Reads what may be written in a kustomize folder.
pub fn kustomize(target: &GitTarget) -> manifests::kustomize::WriteOptions {
    use crds::git_target::{PatchMode, SharedFiles, Substitutions};
    use manifests::kustomize::{PatchMode as Mode, WriteOptions};
    let settings = target.spec.kustomize.clone().unwrap_or_default();
    WriteOptions {
        patches: match settings.patches {
            None | Some(PatchMode::ReadOnly) => Mode::ReadOnly,
            Some(PatchMode::Edit) => Mode::Edit,
            Some(PatchMode::Author) => Mode::Author,
        },
        edit_shared_files: settings.shared_files == Some(SharedFiles::Edit),
        keep_substitutions: target.spec.substitutions == Some(Substitutions::Keep),
    }
}

/// Parses the placement of new documents.
///
/// # Errors
///
/// Returns every error, each with its field.
pub fn placement(
    target: &GitTarget,
    sensitivity: &Sensitivity,
) -> Result<Placement, Vec<manifests::placement::Problem>> {
    let Some(declared) = &target.spec.placement else {
        return Ok(Placement::default());
    };
    let by_type = declared.by_type.iter().flatten();
    Placement::read(
        by_type.map(|(key, template)| (key.as_str(), template.as_str())),
        declared.default.as_deref(),
        declared.use_kustomize,
        sensitivity,
    )
}
