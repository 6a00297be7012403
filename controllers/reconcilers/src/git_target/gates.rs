//! Derives the gates of a GitTarget from the views of its branch writer and source. Pure.

use crds::conditions::Reason;
use model::{Refusal, RefusalCode};
use policy::{
    EncryptionGate, EncryptionProblem, FirstReplay, Outage, OutageCause, PathGate, ReadyGate,
    RenderGate, SourceGate, StreamGate, StreamTrouble,
};
use status_store::{
    ApiHealth, CollectionProgress, FolderState, IntakeState, Publication, PublicationErrorKind,
    RuleResolution, StreamState, TargetView, UnwrittenKind,
};

use super::observe::Observed;
use crate::convert::{conditions, times};
use crate::git_branch::pull_request;

pub(super) fn branch(observed: &Observed) -> ReadyGate {
    let subject = &observed.subject;
    let Some(branch) = &subject.branch else {
        return ReadyGate::NotChecked;
    };
    let status = branch.status.as_ref();
    let published = status
        .map(|status| status.conditions.as_slice())
        .unwrap_or_default();
    ready_gate(
        "GitBranch",
        subject.branch_key.as_ref().map(ToString::to_string),
        published,
    )
}

pub(super) fn kube_provider(observed: &Observed) -> ReadyGate {
    let subject = &observed.subject;
    let Some(provider) = &subject.provider else {
        return ReadyGate::NotChecked;
    };
    let status = provider.status.as_ref();
    let published = status
        .map(|status| status.conditions.as_slice())
        .unwrap_or_default();
    ready_gate(
        "KubeProvider",
        subject.provider_key.as_ref().map(ToString::to_string),
        published,
    )
}

fn ready_gate(
    kind: &str,
    name: Option<String>,
    published: &[k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition],
) -> ReadyGate {
    if conditions::is_ready(published) {
        return ReadyGate::Ready;
    }
    let name = name.unwrap_or_default();
    ReadyGate::NotReady {
        message: format!(
            "{kind} {name} is not Ready; {}",
            conditions::ready_summary(published)
        ),
    }
}

pub(super) fn source(observed: &Observed) -> SourceGate {
    let Some(view) = observed.source_view.as_deref() else {
        return SourceGate::NotChecked;
    };
    let in_cluster = observed
        .subject
        .provider
        .as_ref()
        .is_some_and(|provider| provider.spec.in_cluster.is_some());
    match &view.api {
        ApiHealth::AwaitingDiscovery => SourceGate::AwaitingDiscovery,
        ApiHealth::Reachable { .. } if in_cluster => SourceGate::LocalCluster,
        ApiHealth::Reachable { .. } => SourceGate::Reachable,
        ApiHealth::Unreachable { since, message } => SourceGate::Unreachable {
            message: format!(
                "the source cluster has been unreachable since {}: {message}",
                times::text(*since)
            ),
        },
        ApiHealth::AuthenticationFailed { message } => SourceGate::AuthenticationFailed {
            message: message.clone(),
        },
        ApiHealth::AccessDenied { message } => SourceGate::AccessDenied {
            message: message.clone(),
        },
    }
}

/// Returns the streams of the current order, ignoring those of older ones.
pub(super) fn current_streams(observed: &Observed) -> Option<&status_store::TargetStreams> {
    let streams = observed
        .source_view
        .as_deref()?
        .targets
        .get(&observed.key)?;
    (streams.generation == observed.generation).then_some(streams)
}

/// `rules` is how many of the target's rules are admitted.
pub(super) fn streams(observed: &Observed, rules: usize) -> StreamGate {
    if rules == 0 {
        return StreamGate::NoRules;
    }
    let Some(current) = current_streams(observed) else {
        return StreamGate::NotStarted;
    };
    if current.streams.is_empty() {
        let mut resolutions = current.rules.values();
        return match resolutions.any(|it| matches!(it, RuleResolution::Resolved { .. })) {
            true => StreamGate::NothingServed,
            false => StreamGate::NoRules,
        };
    }
    let mut blocked = Vec::new();
    let mut intake_paused = observed
        .branch_view
        .as_deref()
        .is_some_and(|view| view.intake == IntakeState::Paused);
    for (collection, stream) in &current.streams {
        let StreamState::Blocked {
            reason, message, ..
        } = &stream.state
        else {
            continue;
        };
        let message = format!("{collection}: {message}");
        if reason == Reason::BranchIntakePaused.as_str() {
            intake_paused = true;
        } else if reason == Reason::WatchNotPermitted.as_str() {
            blocked.push(StreamTrouble::NotPermitted { message });
        } else {
            blocked.push(StreamTrouble::Failing { message });
        }
    }
    StreamGate::Streams {
        tracked: current.streams.len(),
        running: current.streaming(),
        blocked,
        intake_paused,
    }
}

pub(super) fn target_view(observed: &Observed) -> Option<&TargetView> {
    observed.branch_view.as_deref()?.targets.get(&observed.key)
}

/// Fails the gate while sensitive objects are refused for lack of encryption. The other objects are still mirrored.
pub(super) fn encryption(observed: &Observed, configured: EncryptionGate) -> EncryptionGate {
    let refused = failing(observed, |code| {
        code == RefusalCode::EncryptionNotConfigured
    });
    let is_suspended = observed.subject.object.spec.suspend.unwrap_or(false);
    let is_usable = matches!(
        configured,
        EncryptionGate::NotRequired | EncryptionGate::Ready { .. }
    );
    let Some((first, count)) = refused.filter(|_| is_usable && !is_suspended) else {
        return configured;
    };
    let object = first.object.as_ref().map(|id| format!("{id}: "));
    EncryptionGate::Problem {
        kind: EncryptionProblem::ObjectsRefused,
        message: format!(
            "{count} sensitive object(s) are refused, the others are mirrored; first: {}{first}",
            object.unwrap_or_default()
        ),
    }
}

pub(super) fn path(observed: &Observed) -> PathGate {
    let Some(view) = target_view(observed) else {
        return PathGate::NotChecked;
    };
    let refused = match &view.folder {
        FolderState::NotChecked => return PathGate::NotChecked,
        state if state.waits_for_appliers() => return PathGate::NotChecked,
        FolderState::Refused(issues) => issues.first().map(|first| (first, issues.len())),
        FolderState::Accepted => failing(observed, is_about_the_folder),
    };
    match refused {
        None => PathGate::Accepted,
        Some((first, count)) => PathGate::Refused {
            first: Box::new(first.clone()),
            more: count - 1,
        },
    }
}

fn is_about_the_folder(code: RefusalCode) -> bool {
    matches!(
        code,
        RefusalCode::UnsupportedContent
            | RefusalCode::IgnoreShadowsManagedPath
            | RefusalCode::WriteBoundaryRefused
            | RefusalCode::AmbiguousLayout
            | RefusalCode::MultipleSourceNamespaces
            | RefusalCode::UnrenderedPlacement
    )
}

pub(super) fn render(observed: &Observed) -> RenderGate {
    if target_view(observed).is_none() {
        return RenderGate::Rechecking;
    }
    match failing(observed, |code| code == RefusalCode::RenderDoesNotMatchLive) {
        Some((refusal, _)) => RenderGate::Differs {
            message: refusal.to_string(),
        },
        None => RenderGate::Matches,
    }
}

/// Returns the objects that cannot be written without anything being wrong with the folder.
pub(super) fn refused_objects(observed: &Observed) -> Option<(&Refusal, usize)> {
    refused(observed, |code| {
        captures_edits(observed)
            || (!is_about_the_folder(code) && code != RefusalCode::RenderDoesNotMatchLive)
    })
}

/// Like [`refused`], for the refusals that fail a gate. Under `capture: Edits`, they change only `InSync`.
fn failing(
    observed: &Observed,
    matches: impl Fn(RefusalCode) -> bool,
) -> Option<(&Refusal, usize)> {
    refused(observed, matches).filter(|_| !captures_edits(observed))
}

pub(super) fn captures_edits(observed: &Observed) -> bool {
    observed.subject.object.spec.capture == Some(crds::git_target::Capture::Edits)
}

/// Returns the first of the planner's refusals whose reason matches, and their number.
fn refused(
    observed: &Observed,
    matches: impl Fn(RefusalCode) -> bool,
) -> Option<(&Refusal, usize)> {
    target_view(observed)?
        .unwritten
        .find(UnwrittenKind::Refused, matches)
}

pub(super) fn outage(observed: &Observed) -> Option<Outage> {
    let view = observed.branch_view.as_deref()?;
    match &view.publication {
        Publication::Healthy | Publication::Waiting { .. } => None,
        Publication::Failing {
            since,
            fault,
            message,
            retry_at,
            ..
        } => Some(Outage {
            cause: match fault {
                PublicationErrorKind::Credential => OutageCause::Credential,
                PublicationErrorKind::ParentMissing => OutageCause::ParentMissing,
                _ => OutageCause::Other,
            },
            since: times::text(*since),
            failed: format!("{message}{}", pull_request::hint(view, *fault)),
            intake_paused: view.intake == IntakeState::Paused,
            retry_at: Some(times::text(*retry_at)),
        }),
    }
}

pub(super) fn first_replay(observed: &Observed) -> FirstReplay {
    let Some(current) = current_streams(observed) else {
        return FirstReplay::Reading {
            complete: 0,
            collections: 0,
        };
    };
    let collections = current.streams.len();
    let view = target_view(observed);
    let progress = |wanted: fn(CollectionProgress) -> bool| {
        let of = |collection| view.and_then(|view| view.collections.get(collection).copied());
        current
            .streams
            .keys()
            .filter_map(of)
            .filter(|progress| wanted(*progress))
            .count()
    };
    let read = progress(|_| true);
    let settled = progress(|progress| progress != CollectionProgress::Queued);
    let published = progress(|progress| progress == CollectionProgress::Published);
    if read < collections {
        FirstReplay::Reading {
            complete: read,
            collections,
        }
    } else if settled < collections {
        FirstReplay::Committing {
            settled,
            collections,
        }
    } else if published < collections {
        FirstReplay::Pushing
    } else {
        FirstReplay::InGit
    }
}
