//! Writes the status of a KubeProvider and tells the supervisor whether its source runs.

use std::time::Duration;

use kube::Api;
use supervisor::SourceOrder;

use super::Memory;
use super::decide::Decision;
use super::kubeconfig::KubeConfigError;
use super::observe::{Connection, Observed};
use crate::applier_claim;
use crate::context::{Context, object_keys};
use crate::failure::Failure;
use crate::kind::Next;
use crate::routes::Wake;
use crate::status::{self, Outcome};
use client::RateLimit;

/// Creates the client for a new connection, so that an unusable kubeconfig is detected before the status is decided. No
/// connection is opened.
pub(super) async fn prepare_client(context: &Context, observed: &mut Observed, memory: &Memory) {
    let known = observed.connection.stamp() == memory.stamp.as_deref();
    let Connection::KubeConfig { config, client, .. } = &mut observed.connection else {
        return;
    };
    if known {
        return;
    }
    let fence = context.settings.write_fence.clone();
    match client::config::client(
        config.as_ref().clone(),
        RateLimit::of(&observed.object),
        fence,
    )
    .await
    {
        Ok(made) => *client = Some(made),
        Err(problem) => {
            observed.connection = Connection::Unusable(KubeConfigError::Client(problem));
        }
    }
}

pub(super) async fn apply(
    context: &Context,
    observed: &Observed,
    decision: Decision,
    memory: &mut Memory,
) -> Result<Next, Failure> {
    let object = observed.object.as_ref();
    let before = object.status.clone().unwrap_or_default();
    let api: Api<crds::KubeProvider> = context.api(&observed.object_key);
    let outcome = status::write(&api, object, &before, &decision.status).await?;
    // A source that must not run is stopped even if the status write failed.
    if decision.usable {
        keep(context, observed, memory).await?;
    } else {
        context.supervisor.drop_source(&observed.key).await?;
        context.kube_clients.remove(&observed.object_key);
        memory.stamp = None;
    }
    match outcome {
        Outcome::Written => {
            context.event_recorder.conditions_changed(
                object,
                &before.conditions,
                &decision.status.conditions,
            );
        }
        Outcome::Unchanged => {}
        Outcome::Outdated => return Ok(Next::After(status::AFTER_OUTDATED)),
    }
    Ok(Next::After(decision.next))
}

async fn keep(context: &Context, observed: &Observed, memory: &mut Memory) -> Result<(), Failure> {
    let (client, connection) = match &observed.connection {
        Connection::InCluster { .. } => (
            &context.client,
            source::Connection::of_own_cluster(context.client.clone()),
        ),
        Connection::KubeConfig {
            client: Some(client),
            config,
            ..
        } => (
            client,
            source::Connection::to_server(client.clone(), client::config::server(config)),
        ),
        Connection::KubeConfig { client: None, .. } | Connection::Unusable(_) => return Ok(()),
    };
    let Some(stamp) = observed.connection.stamp() else {
        return Ok(());
    };
    let Ok(route) = super::route::of(&observed.object_key, &observed.object) else {
        return Ok(());
    };
    let resolver = context.settings.attribution.clone();
    let order = SourceOrder {
        key: observed.key.clone(),
        stamp: stamp.to_owned(),
        connection: connection.with_authors(resolver, route.to_string()),
    };
    context.supervisor.keep_source(order).await?;
    if memory.stamp.as_deref() != Some(stamp) {
        context
            .kube_clients
            .set(&observed.object_key, client.clone());
        let targets = object_keys(context.stores.targets_through(&observed.object_key));
        let mut wakes = applier_claim::watches::through(&observed.object_key, &context.stores);
        wakes.extend(targets.into_iter().map(Wake::GitTarget));
        for wake in wakes {
            context.wakes.send(wake, Duration::ZERO).await;
        }
    }
    memory.stamp = Some(stamp.to_owned());
    Ok(())
}
