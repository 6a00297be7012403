//! Converts the settings of a GitTarget to those of the planner and the branch writer, for the operator and for `plan`.

use std::collections::BTreeSet;

use crds::GitTarget;
use crds::git_target::PruneMode;
use manifests::Placement;
use model::{FolderPath, Millis, Sensitivity, TargetKey};
use writer_state::commit_message::{MessageTemplates, Sources};
use writer_state::message::{CommitWindow, TargetConfig};

/// Default idle timeout of a commit window.
const DEFAULT_IDLE: Millis = 5_000;
/// Default maximum duration of a commit window.
const DEFAULT_MAX_DURATION: Millis = 60_000;

/// Parses the settings, or returns every error. Placement is validated against the sensitive types; recipients and
/// rules are not known here.
pub fn read(
    key: &TargetKey,
    target: &GitTarget,
    sensitivity: &Sensitivity,
) -> Result<TargetConfig, Vec<String>> {
    let mut problems = Vec::new();
    let wording = MessageTemplates::read(&templates(target)).unwrap_or_else(|found| {
        problems.extend(found.iter().map(ToString::to_string));
        MessageTemplates::default()
    });
    let placement = placement(target, sensitivity).unwrap_or_else(|found| {
        problems.extend(found.iter().map(ToString::to_string));
        Placement::default()
    });
    let folder = FolderPath::new(&target.spec.path).map_err(|error| error.to_string());
    let window = window(target);
    if window.idle > window.longest {
        problems.push(
            "spec.commit.window.idleTimeout is longer than maxDuration; shorten it".to_owned(),
        );
    }
    match folder {
        Ok(folder) if problems.is_empty() => Ok(TargetConfig {
            coordination: None,
            key: key.clone(),
            folder,
            window,
            prune: prune(target),
            kustomize: kustomize(target),
            serialize_namespace: target.spec.serialize_namespace,
            source_namespaces: BTreeSet::new(),
            placement,
            wording,
            encryption: None,
            suspended: target.spec.suspend.unwrap_or(false),
        }),
        Ok(_) => Err(problems),
        Err(problem) => {
            problems.insert(0, format!("spec.path: {problem}"));
            Err(problems)
        }
    }
}

fn window(target: &GitTarget) -> CommitWindow {
    let window = target
        .spec
        .commit
        .as_ref()
        .and_then(|commit| commit.window.as_ref());
    let longest = window.and_then(|window| window.max_duration.as_ref());
    let longest = longest.map_or(DEFAULT_MAX_DURATION, crds::GoDuration::millis);
    let idle = window.and_then(|window| window.idle_timeout.as_ref());
    let idle = idle.map_or(DEFAULT_IDLE.min(longest), crds::GoDuration::millis);
    CommitWindow { idle, longest }
}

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

/// Returns the templates as they are written.
fn templates(target: &GitTarget) -> Sources {
    let message = target
        .spec
        .commit
        .as_ref()
        .and_then(|commit| commit.message.as_ref());
    message.map_or_else(Sources::default, |message| Sources {
        live: message.live_template.clone(),
        reconcile: message.reconcile_template.clone(),
        request: message.request_template.clone(),
    })
}
