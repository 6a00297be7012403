//! Watches one kind on the control cluster, maintains its store and reports changes.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use crds::decode::Lenient;
use futures::{Stream, StreamExt, pin_mut, stream};
use kube::runtime::WatchStreamExt;
use kube::runtime::reflector::store::Writer;
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;

/// The old and new state of an object.
#[derive(Debug)]
pub(crate) struct Change<K> {
    /// Before; `None` when it appeared.
    pub(crate) before: Option<Arc<K>>,
    /// Now; `None` when it is gone.
    pub(crate) after: Option<Arc<K>>,
}

impl<K: Resource> Change<K> {
    /// Returns the object, as it is now or as it was last.
    pub(crate) fn object(&self) -> Option<&Arc<K>> {
        self.after.as_ref().or(self.before.as_ref())
    }

    /// Returns whether the part that `view` selects changed, or the object was created or deleted.
    pub(crate) fn differs<T: PartialEq>(&self, view: impl Fn(&K) -> T) -> bool {
        match (&self.before, &self.after) {
            (Some(before), Some(after)) => view(before) != view(after),
            (None, None) => false,
            (Some(_), None) | (None, Some(_)) => true,
        }
    }
}

/// Watches a kind forever, calling `changed` after each change is in the store. A failed watch is reopened with
/// backoff, and missed changes are reported then.
pub(crate) async fn follow<K, F>(
    api: Api<Lenient<K>>,
    mut store: Writer<K>,
    mut changed: impl FnMut(Change<K>) -> F,
) where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
    F: Future<Output = ()>,
{
    let events = relisting_watcher(api);
    pin_mut!(events);
    let reader = store.as_reader();
    let mut listed: BTreeMap<String, Arc<K>> = BTreeMap::new();
    while let Some(event) = events.next().await {
        let event = match event {
            Ok(event) => event,
            Err(error) => {
                tracing::warn!(kind = %K::kind(&()), %error, "watch failed; retrying");
                continue;
            }
        };
        let before = match &event {
            Event::Apply(object) | Event::Delete(object) => reader.get(&object.into()),
            Event::Init | Event::InitApply(_) | Event::InitDone => None,
        };
        if matches!(event, Event::InitDone) {
            listed = by_name(reader.state());
        }
        store.apply_watcher_event(&event);
        match event {
            Event::Apply(object) => {
                let after = Some(Arc::new(object));
                changed(Change { before, after }).await;
            }
            Event::Delete(object) => {
                let before = before.or_else(|| Some(Arc::new(object)));
                changed(Change {
                    before,
                    after: None,
                })
                .await;
            }
            Event::InitDone => {
                for change in differences(std::mem::take(&mut listed), by_name(reader.state())) {
                    changed(change).await;
                }
            }
            Event::Init | Event::InitApply(_) => {}
        }
    }
}

/// Returns the events of a watcher that lists again after each error, with backoff. An object may be
/// [unreadable](crds::decode::error).
///
/// The library's watcher resumes from its resourceVersion, which after a restore of etcd is silent or skips the
/// restore.
pub(crate) fn relisting_watcher<K>(
    api: Api<Lenient<K>>,
) -> impl Stream<Item = watcher::Result<Event<K>>> + Send
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + 'static,
{
    let start = move || watcher(api.clone(), watcher::Config::default()).boxed();
    let events = stream::unfold((start(), start), |(mut events, start)| async move {
        let event = events.next().await?;
        let events = if event.is_ok() { events } else { start() };
        Some((event.map(unwrap_object), (events, start)))
    });
    events.default_backoff()
}

fn unwrap_object<K>(event: Event<Lenient<K>>) -> Event<K> {
    match event {
        Event::Apply(Lenient(object)) => Event::Apply(object),
        Event::Delete(Lenient(object)) => Event::Delete(object),
        Event::InitApply(Lenient(object)) => Event::InitApply(object),
        Event::Init => Event::Init,
        Event::InitDone => Event::InitDone,
    }
}

fn by_name<K: ResourceExt>(objects: Vec<Arc<K>>) -> BTreeMap<String, Arc<K>> {
    let named = |object: Arc<K>| {
        (
            format!(
                "{}/{}",
                object.namespace().unwrap_or_default(),
                object.name_any()
            ),
            object,
        )
    };
    objects.into_iter().map(named).collect()
}

/// Compares two complete lists.
fn differences<K: ResourceExt>(
    mut before: BTreeMap<String, Arc<K>>,
    after: BTreeMap<String, Arc<K>>,
) -> Vec<Change<K>> {
    let mut changes = Vec::new();
    for (name, object) in after {
        let old = before.remove(&name);
        let same = old
            .as_ref()
            .is_some_and(|old| old.resource_version() == object.resource_version());
        if !same {
            changes.push(Change {
                before: old,
                after: Some(object),
            });
        }
    }
    let gone = before.into_values().map(|object| Change {
        before: Some(object),
        after: None,
    });
    changes.extend(gone);
    changes
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::ConfigMap;

    use super::*;

    fn list(objects: &[(&str, &str)]) -> BTreeMap<String, Arc<ConfigMap>> {
        let objects = objects.iter().map(|(name, version)| {
            let mut object = ConfigMap::default();
            object.metadata.name = Some((*name).to_owned());
            object.metadata.resource_version = Some((*version).to_owned());
            Arc::new(object)
        });
        by_name(objects.collect())
    }

    #[test]
    fn a_relist_reports_added_changed_and_deleted_objects() {
        let changes = differences(
            list(&[("same", "1"), ("changed", "1"), ("gone", "1")]),
            list(&[("same", "1"), ("changed", "2"), ("new", "1")]),
        );
        let reported: Vec<_> = changes
            .iter()
            .map(|change| {
                let name = change.object().unwrap().name_any();
                (name, change.before.is_some(), change.after.is_some())
            })
            .collect();
        let expected = [
            ("changed", true, true),
            ("new", false, true),
            ("gone", true, false),
        ];
        assert_eq!(
            reported,
            expected.map(|(name, before, after)| (name.to_owned(), before, after))
        );
    }
}
