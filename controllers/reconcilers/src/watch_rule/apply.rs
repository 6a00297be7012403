//! Writes the status of a rule.

use std::fmt::Debug;

use crds::watch_rule::WatchRuleStatus;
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
            write(context, &api, rule.as_ref(), &before, decision).await
        }
        Rule::Cluster(rule) => {
            write(context, &Api::all(client), rule.as_ref(), &before, decision).await
        }
    }
}

async fn write<K>(
    context: &Context,
    api: &Api<K>,
    object: &K,
    before: &WatchRuleStatus,
    decision: Decision,
) -> Result<Next, Failure>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug,
{
    match status::write(api, object, before, &decision.status).await? {
        Outcome::Written => {
            context.event_recorder.ready_changed(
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
