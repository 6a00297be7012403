//! Writes the status of a GitTarget and tells the supervisor what to mirror.

use std::time::Duration;

use kube::{Api, Resource};
use writer::message::RecordRequest;

use super::decide::{Decision, Mirror};
use super::observe::Observed;
use super::{Memory, sharing, unwritten};
use crate::context::Context;
use crate::events::PendingEvent;
use crate::failure::Failure;
use crate::kind::Next;
use crate::object_key::{NamespacedName, is_leaving, uid};
use crate::status::{self, Outcome};

const RECREATION_POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) async fn apply(
    context: &Context,
    observed: &Observed,
    mut decision: Decision,
    memory: &mut Memory,
) -> Result<Next, Failure> {
    // First, so that it does not depend on a status write that may fail.
    bring_about(context, observed, &decision, memory).await?;
    let object = observed.subject.object.as_ref();
    let warnings = sharing::warnings(observed, &decision.status);
    let is_recorded = sharing::recorded_kind(observed).is_some() || object.spec.appliers.is_some();
    let config = memory.order.as_ref().map(|order| &order.config);
    let sharing = config.and_then(|config| Some(&config.coordination.as_ref()?.sharing));
    // The next process must know that the folder is shared, even if the applier is deleted by then.
    if config.is_some() && (sharing.is_none_or(|it| it.has_no_applier) || is_recorded) {
        context.observers.confirm(&observed.key, sharing);
    }
    let mut before = object.status.clone().unwrap_or_default();
    // Writes to a shared folder wait until the status records its applier.
    if sharing.is_none_or(|it| it.has_no_applier)
        && let Some(delay) = memory.first_status.delay(
            &before.conditions,
            &decision.status.conditions,
            tokio::time::Instant::now(),
        )
    {
        return Ok(Next::After(delay.min(decision.next)));
    }
    if before.conditions == decision.status.conditions {
        // Conditions are most of a status and a commit does not change them; only differences are written or reported.
        before.conditions.clear();
        decision.status.conditions.clear();
    }
    let api: Api<crds::GitTarget> = context.api(&observed.subject.object_key);
    let outcome = status::write(&api, object, &before, &decision.status).await?;
    if outcome == Outcome::Written {
        if config.is_some() {
            context.observers.confirm(&observed.key, sharing);
        }
        for (reason, message) in warnings {
            context.event_recorder.emit(PendingEvent {
                about: object.object_ref(&()),
                warning: true,
                reason: reason.to_owned(),
                message,
            });
        }
        context.event_recorder.conditions_changed(
            object,
            &before.conditions,
            &decision.status.conditions,
        );
    }
    Ok(outcome
        .next(&context.stores.git_targets, object, decision.next)
        .await)
}

/// Publishes the last changes of a target, unless it is recreated: the new one watches nothing until this returns.
pub(super) async fn drain(
    context: &Context,
    object_key: &NamespacedName,
    memory: &Memory,
) -> Result<(), Failure> {
    let key = object_key.into();
    let current = || object_key.find(&context.stores.git_targets);
    let recreated = async {
        while current().is_none_or(|it| uid(it.as_ref()) == memory.uid) {
            tokio::time::sleep(RECREATION_POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        result = context.supervisor.drain_target(&key) => Ok(result?),
        () = recreated => Ok(()),
    }
}

/// Returns whether the spec or `requestedAt` has changed since the status was written.
fn has_unhandled_request(observed: &Observed) -> bool {
    let target = &observed.subject.object;
    let seen = target
        .status
        .as_ref()
        .and_then(|status| status.observed_generation);
    seen.is_some() && (observed.request.is_some() || seen != target.metadata.generation)
}

async fn bring_about(
    context: &Context,
    observed: &Observed,
    decision: &Decision,
    memory: &mut Memory,
) -> Result<(), Failure> {
    memory.has_missed_request |= memory.order.is_none() && has_unhandled_request(observed);
    match &decision.mirror {
        Mirror::Unchanged => {}
        Mirror::Start(order) => {
            context.supervisor.mirror((**order).clone()).await?;
            memory.generation = order.generation;
            memory.order = Some((**order).clone());
        }
        Mirror::Stop => {
            // A lost grant ends the access at once, with the eviction below.
            if is_leaving(observed.subject.object.as_ref()) || !decision.evict {
                drain(context, &observed.subject.object_key, memory).await?;
            }
            if !decision.evict {
                context.supervisor.withdraw(&observed.key).await?;
            }
            memory.order = None;
        }
    }
    if decision.evict {
        context.supervisor.evict(&observed.key).await?;
    }
    // After the order, so that no watch starts with the settings from before the pause.
    if std::mem::take(&mut memory.is_paused) {
        context.supervisor.resume(&observed.key).await?;
    }
    if let Some(restore) = unwritten::restore(observed) {
        context
            .supervisor
            .update_record(&observed.key, restore)
            .await?;
    }
    if let (true, Some(order)) = (decision.ls_remote, &memory.order) {
        context
            .supervisor
            .update_record(&observed.key, RecordRequest::Acknowledge)
            .await?;
        context.supervisor.refresh(&order.branch).await?;
    }
    // The first snapshots of a mirror write anyway.
    let is_running_owned = memory.order.is_some()
        && super::gates::target_view(observed).is_some_and(|view| view.shared.is_some());
    if (is_running_owned && std::mem::take(&mut memory.has_missed_request)) || decision.ls_remote {
        context
            .supervisor
            .update_record(&observed.key, RecordRequest::WriteSnapshots)
            .await?;
        context.supervisor.resync(&observed.key, None).await?;
    }
    // A request that has been served must not delay the next one.
    let wanted = super::gates::target_view(observed).map(|view| &view.resync_needed);
    memory.resynced.retain(|collection, asked| {
        wanted.is_some_and(|wanted| wanted.contains(collection))
            && observed.now < *asked + super::decide::RESYNC_TIMEOUT
    });
    for collection in &decision.resync {
        context
            .supervisor
            .resync(&observed.key, Some(collection.clone()))
            .await?;
        memory.resynced.insert(collection.clone(), observed.now);
    }
    Ok(())
}
