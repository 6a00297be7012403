//! Decides the conditions of a GitTarget and the action for the supervisor. Pure.

use std::time::Duration;

use crds::conditions::Reason;
use crds::git_target::{GitTargetStatus, PruneMode, Retention, Streams};
use model::{Collection, Millis};
use policy::{ConditionSet, ReadyGate, SourceGate, Summary, TargetProblem, TargetReadiness};
use status_store::{StreamState, TargetStreams};
use supervisor::MirrorOrder;

use super::observe::Observed;
use super::{
    admission, controller_owned, coordination, deletions, edit_records, gates, in_sync, keep_live,
    layout, sharing, stale_overrides, unwritten,
};
use crate::convert::{conditions, times};
use crate::object_key::is_leaving;
use crate::settings::Settings;

/// Time to wait for a snapshot of a collection before requesting it again.
pub(super) const RESYNC_TIMEOUT: Millis = 30_000;

/// The result of the decide step.
#[derive(Debug, PartialEq)]
pub(super) struct Decision {
    pub(super) status: GitTargetStatus,
    /// What to ask of the supervisor.
    pub(super) mirror: Mirror,
    /// Whether its writes are dropped if the host refuses them, because it is being deleted or has no grant.
    pub(super) evict: bool,
    /// Collections of which a fresh snapshot is needed.
    pub(super) resync: Vec<Collection>,
    /// Whether to read the folder and list every collection again.
    pub(super) ls_remote: bool,
    pub(super) next: Duration,
}

/// What to ask of the supervisor.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Mirror {
    /// Leave it as it is.
    Unchanged,
    /// Mirror with this configuration.
    Start(Box<MirrorOrder>),
    /// Stop.
    Stop,
}

pub(super) fn decide(observed: &Observed, settings: &Settings) -> Decision {
    let (admitted, problem) = match admission::order(observed) {
        Ok(order) => (Some(order), None),
        Err(problem) => (None, Some(problem)),
    };
    let evict = matches!(problem, Some(TargetProblem::NotAuthorized(_)))
        || is_leaving(observed.subject.object.as_ref());
    let encryption = encryption_gate(observed);
    let usable = matches!(
        encryption,
        policy::EncryptionGate::NotRequired | policy::EncryptionGate::Ready { .. }
    );
    let order = admitted
        .as_ref()
        .filter(|_| usable && !is_leaving(observed.subject.object.as_ref()));
    let mirror = match order {
        Some(order) => start_or_keep(observed, order),
        None if observed.order.is_some() => Mirror::Stop,
        None => Mirror::Unchanged,
    };
    let rules = admitted.as_ref().map_or(0, |order| order.rules.len());
    let mut set = evaluate(observed, problem, encryption, rules, &mirror);
    let known_keys = super::encryption::replaced::note(observed, &mut set);
    let summary = set.summary();
    let status = status(observed, &set, known_keys);
    let due = |collection: &&Collection| {
        observed
            .resynced
            .get(*collection)
            .is_none_or(|asked| observed.now >= asked + RESYNC_TIMEOUT)
    };
    let wanted = gates::target_view(observed)
        .map(|view| view.resync_needed.as_slice())
        .unwrap_or_default();
    Decision {
        status,
        evict,
        ls_remote: needs_relist(observed, order),
        resync: wanted.iter().filter(due).cloned().collect(),
        mirror,
        next: match summary {
            Summary::Ready if wanted.is_empty() => settings.steady,
            Summary::Ready | Summary::Reconciling | Summary::Stalled => settings.converging,
        },
    }
}

/// Returns whether a running mirror has to list everything again: on request, and when `prune.mode` becomes `Always`. A
/// mirror that starts lists everything anyway.
fn needs_relist(observed: &Observed, order: Option<&MirrorOrder>) -> bool {
    let (Some(before), Some(now)) = (&observed.order, order) else {
        return false;
    };
    let sweeps = |order: &MirrorOrder| order.config.prune == manifests::PruneMode::Always;
    observed.request.is_some() || (sweeps(now) && !sweeps(before))
}

/// Compares the desired order with the last one sent; only a difference is a new order.
fn start_or_keep(observed: &Observed, order: &MirrorOrder) -> Mirror {
    let same = observed.order.as_ref().is_some_and(|asked| {
        let order = MirrorOrder {
            generation: asked.generation,
            ..order.clone()
        };
        *asked == order
    });
    if same {
        Mirror::Unchanged
    } else {
        let generation = observed.generation + 1;
        Mirror::Start(Box::new(MirrorOrder {
            generation,
            ..order.clone()
        }))
    }
}

fn evaluate(
    observed: &Observed,
    problem: Option<TargetProblem>,
    encryption: policy::EncryptionGate,
    rules: usize,
    mirror: &Mirror,
) -> ConditionSet {
    let encryption = gates::encryption(observed, encryption);
    let readiness = readiness(observed, problem, encryption, rules, mirror);
    let mut set = readiness.conditions();
    let refused = gates::refused_objects(observed);
    if let (Some((first, count)), false) = (refused, readiness.suspended) {
        let object = first
            .object
            .as_ref()
            .map(|id| format!("{id}: "))
            .unwrap_or_default();
        let message = format!(
            "changes are written to the folder, except {count} object(s) that are refused; first: {object}{first}"
        );
        set.succeed_with(Reason::Succeeded.as_str(), message);
    }
    if observed.namespace_terminating && !readiness.suspended {
        let message =
            "the namespace is terminating, so nothing is removed from the folder any more";
        set.succeed_with(Reason::Succeeded.as_str(), message);
    }
    coordination::gate(observed, &mut set);
    sharing::note(observed, &mut set);
    deletions::note(observed, &mut set);
    controller_owned::note(observed, &mut set);
    keep_live::note(observed, &mut set);
    edit_records::note(observed, &mut set);
    in_sync::note(observed, &mut set);
    set
}

/// Collects every gate. The references of an invalid target are not checked.
fn readiness(
    observed: &Observed,
    problem: Option<TargetProblem>,
    encryption: policy::EncryptionGate,
    rules: usize,
    mirror: &Mirror,
) -> TargetReadiness {
    let valid = problem.is_none();
    let answered = *mirror == Mirror::Unchanged;
    TargetReadiness {
        problem,
        encryption,
        branch: if valid {
            gates::branch(observed)
        } else {
            ReadyGate::NotChecked
        },
        kube_provider: if valid {
            gates::kube_provider(observed)
        } else {
            ReadyGate::NotChecked
        },
        source: if valid {
            gates::source(observed)
        } else {
            SourceGate::NotChecked
        },
        streams: match gates::streams(observed, rules) {
            // The status store does not yet reflect an order that is being sent now.
            policy::StreamGate::Streams { .. } | policy::StreamGate::NothingServed if !answered => {
                policy::StreamGate::NotStarted
            }
            gate => gate,
        },
        path: gates::path(observed),
        layout: layout::known(observed).map(|known| known.layout.clone()),
        render: gates::render(observed),
        outage: gates::outage(observed).filter(|_| valid),
        first_replay: gates::first_replay(observed),
        suspended: observed.subject.object.spec.suspend.unwrap_or(false),
    }
}

fn status(observed: &Observed, set: &ConditionSet, known_keys: Vec<String>) -> GitTargetStatus {
    let before = observed.subject.object.status.clone().unwrap_or_default();
    let generation = observed.subject.object.metadata.generation;
    let view = gates::target_view(observed);
    let suspended = observed.subject.object.spec.suspend.unwrap_or(false);
    let mut conditions = conditions::finish(set, &before.conditions, generation, observed.now);
    if let Some(view) = view {
        super::refusal_hint::add(&mut conditions, &observed.key, view);
    }
    let (applied_by, sharing) = sharing::status(observed);
    GitTargetStatus {
        conditions,
        applied_by: Some(applied_by),
        sharing,
        holds: keep_live::status(observed),
        stale_overrides: stale_overrides::status(observed, before.stale_overrides),
        observed_generation: generation,
        branch: admission::branch_name(&observed.subject),
        commit: view
            .and_then(|view| view.last_commit.as_ref())
            .map(ToString::to_string)
            .or(before.commit),
        pending_writes: view.map(|view| count(view.pending_objects)),
        streams: gates::current_streams(observed).map(counted),
        retention: view
            .and_then(|view| view.retention.as_ref())
            .filter(|_| !suspended)
            .and_then(retention),
        unobserved_deletions: deletions::status(observed),
        unwritten: unwritten::status(observed),
        lost_edits: unwritten::lost_edits(observed),
        placement: layout::placement(observed, before.placement),
        stale_recipient_files: view
            .and_then(|view| Some(count(view.stale_recipients.as_ref()?.files))),
        known_keys,
        last_handled_reconcile_at: observed
            .request
            .clone()
            .or(before.last_handled_reconcile_at),
    }
}

/// Returns the state of encryption, with the files that still have other recipients.
fn encryption_gate(observed: &Observed) -> policy::EncryptionGate {
    let mut gate = observed.encryption.gate.clone();
    let stale = gates::target_view(observed).and_then(|view| view.stale_recipients.as_ref());
    if let (policy::EncryptionGate::Ready { message }, Some(stale)) = (&mut gate, stale) {
        *message = format!(
            "{} file(s) are encrypted for other recipients than their creation rule, or this target, names (first: {}); \
             name the recipients in .sops.yaml, then run sops updatekeys and sops rotate on each. New {message}",
            stale.files, stale.first
        );
    }
    gate
}

fn counted(current: &TargetStreams) -> Streams {
    let of = |wanted: fn(&StreamState) -> bool| {
        count(
            current
                .streams
                .values()
                .filter(|stream| wanted(&stream.state))
                .count(),
        )
    };
    let (ready, total) = (current.streaming(), current.streams.len());
    Streams {
        total: count(total),
        ready: count(ready),
        replaying: of(|state| matches!(state, StreamState::Replaying { .. })),
        blocked: of(|state| matches!(state, StreamState::Blocked { .. })),
        summary: format!("{ready}/{total}"),
    }
}

fn retention(kept: &status_store::Retention) -> Option<Retention> {
    Some(Retention {
        mode: PruneMode::from_word(&kept.mode)?,
        retained_documents: i32::try_from(kept.total()).unwrap_or(i32::MAX),
        last_changed_at: Some(times::time(kept.changed_at)),
    })
}

pub(super) fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}
