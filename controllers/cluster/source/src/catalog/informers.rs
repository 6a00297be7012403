//! Watches CustomResourceDefinitions and APIServices, so that a new type is discovered without waiting for the
//! periodic refresh.

use std::fmt::Debug;

use futures::stream::{self, BoxStream};
use futures::{StreamExt, future};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use kube::core::PartialObjectMeta;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{Config, Event, watcher};
use kube::{Api, Client, Resource};

use crate::connection::Connection;

/// Yields whenever the served types may have changed. Never yields for a remote cluster, whose credential need
/// not be allowed to read these kinds.
pub(crate) fn api_changes(connection: &Connection) -> BoxStream<'static, ()> {
    if !connection.is_own_cluster() {
        return stream::pending().boxed();
    }
    let definitions = changes::<CustomResourceDefinition>(connection.0.clone());
    stream::select(definitions, changes::<APIService>(connection.0.clone())).boxed()
}

/// Reads metadata only and caches nothing.
fn changes<K>(client: Client) -> BoxStream<'static, ()>
where
    K: Resource<DynamicType = ()> + Clone + Debug + Send + 'static,
{
    let api: Api<PartialObjectMeta<K>> = Api::all(client);
    let mut warned = false;
    let is_change = move |event| {
        let changed = match event {
            Ok(Event::Init | Event::InitApply(_)) => false,
            Ok(Event::InitDone | Event::Apply(_) | Event::Delete(_)) => {
                warned = false;
                true
            }
            Err(error) => {
                if !std::mem::replace(&mut warned, true) {
                    tracing::warn!(kind = %K::kind(&()), %error, "cannot watch for new types; relying on periodic discovery");
                }
                false
            }
        };
        future::ready(changed.then_some(()))
    };
    watcher(api, Config::default())
        .default_backoff()
        .filter_map(is_change)
        .boxed()
}
