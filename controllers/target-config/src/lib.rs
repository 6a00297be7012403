//! Converts the settings and grants of our kinds to those of the planner and of `policy`, for the operator and the commands.

pub mod grants;
mod helm;
pub mod selectors;

use crds::GitTarget;
use crds::git_target::PruneMode;
use manifests::Placement;
use model::Sensitivity;
use model::live_appliers::{GeneratedFile, RepositoryLayout};

pub use helm::helm;

/// Returns the prune mode.
pub fn prune(target: &GitTarget) -> manifests::PruneMode {
    let mode = target.spec.prune.as_ref().and_then(|prune| prune.mode);
    match mode.unwrap_or(PruneMode::OnEvent) {
        PruneMode::Never => manifests::PruneMode::Never,
        PruneMode::Created => manifests::PruneMode::Created,
        PruneMode::OnEvent => manifests::PruneMode::OnEvent,
        PruneMode::Always => manifests::PruneMode::Always,
    }
}

/// Returns how many documents may be removed within a minute.
pub fn prune_limit(target: &GitTarget) -> Option<u32> {
    let limit = target.spec.prune.as_ref()?.limit?;
    Some(u32::try_from(limit.max(0)).unwrap_or(u32::MAX))
}

/// Reads which changes are captured.
///
/// # Errors
///
/// Returns a problem for each invalid entry of `spec.exclude` and `spec.helm.releases`.
pub fn capture(target: &GitTarget) -> Result<model::Capture, Vec<String>> {
    let (mut exclude, mut problems) = (model::capture::Exclusions::default(), Vec::new());
    for (index, it) in target.spec.exclude.iter().flatten().enumerate() {
        if let Err(problem) = exclude.add(&it.api_groups, &it.resources, &it.names, &it.fields) {
            problems.push(format!("spec.exclude[{index}]: {problem}"));
        }
    }
    let helm = helm::read(target, &mut problems);
    if !problems.is_empty() {
        return Err(problems);
    }
    let created = target.metadata.creation_timestamp.as_ref();
    let watch = target
        .spec
        .appliers
        .as_ref()
        .and_then(|it| it.watch.as_ref());
    Ok(model::Capture {
        is_for_pull: false,
        edits_applications: watch.is_some_and(|it| it.versions == Some(true)),
        withholds_passwords: target.spec.passwords == Some(crds::git_target::Passwords::Withhold),
        edits_only: target.spec.capture == Some(crds::git_target::Capture::Edits),
        since: created.and_then(|it| u64::try_from(it.0.as_millisecond()).ok()),
        editors: target.spec.editors.clone().unwrap_or_default(),
        exclude,
        helm,
    })
}

/// Returns what `spec.appliers` says about the repository. The CRD's schema admits only valid paths.
pub fn layout(appliers: &crds::git_target::Appliers) -> RepositoryLayout {
    let generated = appliers.generated_files.iter().flatten().filter_map(|it| {
        Some(GeneratedFile {
            path: model::RepoPath::new(it.path.as_str()).ok()?,
            source: model::RepoPath::new(it.source.as_str()).ok()?,
            edits_source: it.edit_source == Some(true),
        })
    });
    RepositoryLayout {
        generated_files: generated.collect(),
        promoted_branches: appliers
            .promoted_branches
            .iter()
            .flatten()
            .cloned()
            .collect(),
        separate_branches: appliers
            .separate_branches
            .iter()
            .flatten()
            .cloned()
            .collect(),
    }
}

/// Reads what may be written in a kustomize folder.
pub fn kustomize(target: &GitTarget) -> kustomize::WriteOptions {
    use crds::git_target::{OverrideCleanup, PatchMode, SharedFiles, Substitutions};
    use kustomize::{PatchMode as Mode, WriteOptions};
    let settings = target.spec.kustomize.clone().unwrap_or_default();
    WriteOptions {
        patches: match settings.patches {
            None | Some(PatchMode::ReadOnly) => Mode::ReadOnly,
            Some(PatchMode::Edit) => Mode::Edit,
            Some(PatchMode::Author) => Mode::Author,
        },
        edit_shared_files: settings.shared_files == Some(SharedFiles::Edit),
        keep_substitutions: target.spec.substitutions == Some(Substitutions::Keep),
        cleans_overrides: target.spec.overrides.as_ref().and_then(|it| it.cleanup)
            == Some(OverrideCleanup::Auto),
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
