//! WatchRule and ClusterWatchRule: authorizes a rule and reports the state of its watches.
//!
//! A rule never calls the supervisor. Its GitTarget does so for all of its rules at once, using the same [`selection`],
//! so the status of a rule always matches what is watched.

mod apply;
mod decide;
mod observe;
mod rule;
pub(crate) mod selection;
#[cfg(test)]
mod tests;
pub(crate) mod watches;

use std::sync::Arc;

use kube::runtime::reflector::ObjectRef;
use model::{ObjectName, RuleKey};

pub(crate) use self::rule::Rule;
use crate::context::Context;
use crate::failure::Failure;
use crate::first_status::FirstStatus;
use crate::kind::{Kind, Next};
use crate::object_key::NamespacedName;

/// Reconciles WatchRules.
pub(crate) struct WatchRules(pub(crate) Arc<Context>);

impl Kind for WatchRules {
    const NAME: &'static str = "WatchRule";
    type Memory = FirstStatus;

    async fn reconcile(
        &self,
        object_key: &NamespacedName,
        first: &mut FirstStatus,
    ) -> Result<Next, Failure> {
        let Some(object) = object_key.find(&self.0.stores.watch_rules) else {
            return Ok(Next::Forget);
        };
        reconcile_rule(
            &self.0,
            RuleKey::from(object_key),
            Rule::from(object),
            first,
        )
        .await
    }
}

/// Reconciles ClusterWatchRules.
pub(crate) struct ClusterWatchRules(pub(crate) Arc<Context>);

impl Kind<ObjectName> for ClusterWatchRules {
    const NAME: &'static str = "ClusterWatchRule";
    type Memory = FirstStatus;

    async fn reconcile(&self, name: &ObjectName, first: &mut FirstStatus) -> Result<Next, Failure> {
        let Some(object) = self
            .0
            .stores
            .cluster_watch_rules
            .get(&ObjectRef::new(name.as_str()))
        else {
            return Ok(Next::Forget);
        };
        reconcile_rule(
            &self.0,
            RuleKey::cluster(name.clone()),
            Rule::from(object),
            first,
        )
        .await
    }
}

async fn reconcile_rule(
    context: &Context,
    key: RuleKey,
    rule: Rule,
    first: &mut FirstStatus,
) -> Result<Next, Failure> {
    let observed = observe::observe(context, key, rule);
    let decision = decide::decide(&observed, &context.settings);
    let before = observed
        .object
        .status()
        .map_or(&[][..], |it| &it.conditions);
    if let Some(delay) = first.delay(
        before,
        &decision.status.conditions,
        tokio::time::Instant::now(),
    ) {
        return Ok(Next::After(delay));
    }
    apply::apply(context, &observed, decision).await
}
