//! Writes the finalizer and the conditions of a claim, and gives its dispatcher the order.

use std::fmt::Debug;

use applier::Order;
use k8s_openapi::NamespaceResourceScope;
use kube::runtime::reflector::Store;
use kube::{Api, Resource};
use serde::de::DeserializeOwned;

use super::claim::Object;
use super::decide::{Action, Decision, Status};
use super::observe::Observed;
use crate::context::Context;
use crate::failure::Failure;
use crate::kind::Next;
use crate::status::{self, Outcome};

pub(super) async fn apply(
    context: &Context,
    observed: &Observed,
    decision: Decision,
) -> Result<Next, Failure> {
    let (claim, stores) = (&observed.subject.claim, &context.stores);
    // First, so that it does not depend on a status write that may fail.
    match &decision.action {
        Action::Dispatch(goal, targets) => {
            let read = observed.inspection.iter().flatten().next();
            let inputs = read.map(|read| read.inputs.clone()).unwrap_or_default();
            let order = Order {
                is_paused: claim.is_paused(),
                inputs: inputs.with_request(claim.last_request().as_deref()),
                goal: goal.clone(),
                targets: targets.clone(),
                client: observed.client.clone(),
            };
            context.dispatchers.order(claim, order);
        }
        Action::Nothing | Action::AddFinalizer => context.dispatchers.stop(&claim.key),
        Action::RemoveFinalizer => {}
    }
    match &claim.object {
        Object::Flux(object) => {
            write(context, observed, decision, &stores.flux_claims, object).await
        }
        Object::ArgoCd(object) => {
            write(context, observed, decision, &stores.argocd_claims, object).await
        }
    }
}

async fn write<K>(
    context: &Context,
    observed: &Observed,
    decision: Decision,
    store: &Store<K>,
    object: &K,
) -> Result<Next, Failure>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    K: Clone + Debug + DeserializeOwned + 'static,
{
    let claim = &observed.subject.claim;
    let api: Api<K> = context.api(&claim.object_key());
    // The finalizer changes the version that a status patch is guarded by, so it goes alone.
    if let Action::AddFinalizer | Action::RemoveFinalizer = decision.action {
        let is_wanted = decision.action == Action::AddFinalizer;
        return status::set_finalizer(&api, store, object, claim.finalizer(), is_wanted).await;
    }
    let Some(after) = decision.status else {
        return Ok(Next::After(decision.next));
    };
    let before = Status::published(claim);
    let outcome = status::write(&api, object, &before, &after).await?;
    if outcome == Outcome::Written {
        context
            .event_recorder
            .conditions_changed(object, &before.conditions, &after.conditions);
    }
    Ok(outcome.next(store, object, decision.next).await)
}
