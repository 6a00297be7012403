//! Writes the status of a rule.

use std::fmt::Debug;

use crds::watch_rule::WatchRuleStatus;
use kube::runtime::reflector::Store;
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;

use super::Rule;
use super::decide::Decision;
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
    let before = observed.object.status().cloned().unwrap_or_default();
    let client = context.client.clone();
    match &observed.object {
        Rule::Namespaced(rule) => {
            let api = Api::namespaced(client, &rule.namespace().unwrap_or_default());
            write(
                context,
                &api,
                &context.stores.watch_rules,
                rule.as_ref(),
                &before,
                decision,
            )
            .await
        }
        Rule::Cluster(rule) => {
            let store = &context.stores.cluster_watch_rules;
            write(
                context,
                &Api::all(client),
                store,
                rule.as_ref(),
                &before,
                decision,
            )
            .await
        }
    }
}

async fn write<K>(
    context: &Context,
    api: &Api<K>,
    store: &Store<K>,
    object: &K,
    before: &WatchRuleStatus,
    decision: Decision,
) -> Result<Next, Failure>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + 'static,
{
    let outcome = status::write(api, object, before, &decision.status).await?;
    if outcome == Outcome::Written {
        context.event_recorder.conditions_changed(
            object,
            &before.conditions,
            &decision.status.conditions,
        );
    }
    Ok(outcome.next(store, object, decision.next).await)
}
