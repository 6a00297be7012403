//! Converts the settings of a GitTarget to those of the branch writer.

use std::collections::BTreeSet;

use crds::GitTarget;
use manifests::Placement;
use model::{FolderPath, Millis, Sensitivity, TargetKey};
use target_config::{capture, kustomize, placement, prune, prune_limit};
use writer::commit_message::{MessageTemplates, Sources};
use writer::message::{CommitWindow, TargetConfig};

/// Default idle timeout of a commit window.
const DEFAULT_IDLE: Millis = 5_000;
/// Default maximum duration of a commit window.
const DEFAULT_MAX_DURATION: Millis = 60_000;

/// Parses the settings, or returns every error. Placement is validated against the sensitive types; recipients and
/// rules are not known here.
pub(crate) fn read(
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
    let capture = capture(target).unwrap_or_else(|found| {
        problems.extend(found);
        model::Capture::default()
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
            prune_limit: prune_limit(target),
            capture: capture.into(),
            kustomize: kustomize(target),
            serialize_namespace: target.spec.serialize_namespace,
            source_namespaces: BTreeSet::new(),
            placement,
            cluster: target
                .spec
                .cluster_name
                .clone()
                .unwrap_or_else(|| target.spec.kube_provider_ref.name.clone()),
            wording,
            encryption: None,
            email_domain: target
                .spec
                .commit
                .as_ref()
                .and_then(|it| it.email_domain.clone()),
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
