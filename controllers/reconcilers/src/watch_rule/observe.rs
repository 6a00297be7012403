//! Reads the rule, its GitTarget, the grants of the KubeProvider and the streams of the source.

use std::sync::Arc;

use crds::{GitTarget, KubeProvider};
use model::{KubeProviderKey, Millis, RuleKey, TargetKey};
use policy::Consumer;
use status_store::TargetStreams;

use super::Rule;
use crate::context::{Context, fresh_request, kube_provider_of};
use crate::convert::grants;
use crate::object_key::NamespacedName;

/// The input of the decide step.
pub(super) struct Observed {
    pub(super) key: RuleKey,
    pub(super) object: Rule,
    pub(super) target: Option<Arc<GitTarget>>,
    pub(super) provider_key: Option<NamespacedName>,
    pub(super) provider: Option<Arc<KubeProvider>>,
    /// The GitTarget as the consumer of the KubeProvider's grants.
    pub(super) consumer: Option<Consumer>,
    /// The streams of the GitTarget, all rules together.
    pub(super) streams: Option<TargetStreams>,
    pub(super) request: Option<String>,
    pub(super) now: Millis,
}

pub(super) fn observe(context: &Context, key: RuleKey, object: Rule) -> Observed {
    let stores = &context.stores;
    let target_key = object.target();
    let target = target_key
        .as_ref()
        .and_then(|object_key| object_key.find(&stores.git_targets));
    let provider_key = target.as_deref().and_then(kube_provider_of);
    let provider = provider_key
        .as_ref()
        .and_then(|object_key| object_key.find(&stores.kube_providers));
    let consumer = target_key
        .as_ref()
        .map(|object_key| grants::consumer(object_key, stores.namespace_of(object_key).as_deref()));
    let directory = context.supervisor.directory().now();
    let source = provider_key
        .as_ref()
        .and_then(|object_key| directory.sources.get(&KubeProviderKey::from(object_key)));
    let streams = source
        .zip(target_key.as_ref())
        .and_then(|(source, target)| {
            source
                .view
                .now()
                .targets
                .get(&TargetKey::from(target))
                .map(|streams| TargetStreams::clone(streams))
        });
    let handled = object
        .status()
        .and_then(|status| status.last_handled_reconcile_at.as_deref());
    Observed {
        request: match &object {
            Rule::Namespaced(rule) => fresh_request(rule.as_ref(), handled),
            Rule::Cluster(rule) => fresh_request(rule.as_ref(), handled),
        },
        key,
        object,
        target,
        provider_key,
        provider,
        consumer,
        streams,
        now: context.wall(),
    }
}
