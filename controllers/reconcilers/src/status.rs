//! Patches of a status or a finalizer: merge patches of what differs, guarded by the version that was read.

use std::sync::Arc;
use std::time::Duration;

use kube::api::{Patch, PatchParams, Request};
use kube::runtime::reflector::{ObjectRef, Store};
use kube::{Api, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::failure::Failure;
use crate::kind::Next;

/// Requeue delay after a status write conflict. The newer object is already on its way to the store.
pub(crate) const AFTER_OUTDATED: Duration = Duration::from_millis(500);

/// The result of a status write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// It is written.
    Written,
    /// It is what was published before, so nothing was sent.
    Unchanged,
    /// The object changed since it was read, or is gone; the next reconcile decides again.
    Outdated,
}

/// Writes the status of an object that was read as `object`.
pub(crate) async fn write<K>(
    api: &Api<K>,
    object: &K,
    before: &impl Serialize,
    after: &impl Serialize,
) -> Result<Outcome, Failure>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + std::fmt::Debug,
{
    let before = serde_json::to_value(before)?;
    let Some(difference) = difference(&before, &serde_json::to_value(after)?) else {
        return Ok(Outcome::Unchanged);
    };
    let patch = json!({
        "metadata": {"resourceVersion": object.resource_version()},
        "status": difference,
    });
    let name = object.name_any();
    let request = Request::new(api.resource_url());
    let request = request.patch_subresource(
        "status",
        &name,
        &PatchParams::default(),
        &Patch::Merge(patch),
    );
    // The answer is not parsed: the watch brings the same object.
    let answer = match request {
        Ok(request) => api.clone().into_client().request_text(request).await,
        Err(error) => Err(kube::Error::BuildRequest(error)),
    };
    match answer {
        Ok(_) => Ok(Outcome::Written),
        Err(kube::Error::Api(status)) if status.code == 409 || status.code == 404 => {
            Ok(Outcome::Outdated)
        }
        Err(error) => Err(Failure::api("a status update")(error)),
    }
}

/// Adds or removes a finalizer. The object is always requeued immediately.
pub(crate) async fn set_finalizer<K>(
    api: &Api<K>,
    store: &Store<K>,
    object: &K,
    finalizer: &str,
    is_wanted: bool,
) -> Result<Next, Failure>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + std::fmt::Debug + 'static,
{
    let mut finalizers = object.finalizers().to_vec();
    finalizers.retain(|name| name != finalizer);
    if is_wanted {
        finalizers.push(finalizer.to_owned());
    }
    let patch = Patch::Merge(json!({
        "metadata": {"resourceVersion": object.resource_version(), "finalizers": finalizers},
    }));
    match api
        .patch_metadata(&object.name_any(), &PatchParams::default(), &patch)
        .await
    {
        Ok(_) => {}
        Err(kube::Error::Api(status)) if status.code == 409 || status.code == 404 => {}
        Err(error) => return Err(Failure::api("a finalizer update")(error)),
    }
    Ok(Outcome::Outdated.next(store, object, AFTER_OUTDATED).await)
}

/// Waits until the store holds another version of the object than this one, for at most [`AFTER_OUTDATED`]. A reconcile
/// of the old version would conflict, or find its status unchanged although the API server has a newer one.
async fn wait_for_cache<K>(store: &Store<K>, object: &K) -> bool
where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    let reference = ObjectRef::from_obj(object);
    let is_stale =
        |cached: Arc<K>| cached.meta().resource_version == object.meta().resource_version;
    let mut pause = Duration::from_millis(2);
    while store.get(&reference).is_some_and(is_stale) {
        if pause > AFTER_OUTDATED {
            return false;
        }
        tokio::time::sleep(pause).await;
        pause *= 2;
    }
    true
}

impl Outcome {
    /// Returns when to reconcile next, once the store has caught up with the write. `next` applies if all went well.
    pub(crate) async fn next<K>(self, store: &Store<K>, object: &K, next: Duration) -> Next
    where
        K: Resource<DynamicType = ()> + Clone + 'static,
    {
        Next::After(match self {
            Self::Unchanged => next,
            _ if !wait_for_cache(store, object).await => next.min(AFTER_OUTDATED),
            Self::Written => next,
            Self::Outdated => Duration::ZERO,
        })
    }
}

/// Returns the merge patch that turns one value into the other, or `None` when they are equal.
fn difference(before: &Value, after: &Value) -> Option<Value> {
    if before == after {
        return None;
    }
    let (Value::Object(before), Value::Object(after)) = (before, after) else {
        return Some(after.clone());
    };
    let mut patch = Map::new();
    for (key, value) in after {
        match before.get(key) {
            None => {
                patch.insert(key.clone(), value.clone());
            }
            Some(old) => {
                patch.extend(difference(old, value).map(|inner| (key.clone(), inner)));
            }
        }
    }
    let dropped = before.keys().filter(|key| !after.contains_key(*key));
    patch.extend(dropped.map(|key| (key.clone(), Value::Null)));
    Some(Value::Object(patch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_patch_has_changed_fields_and_null_for_removed_ones() {
        let before = json!({"a": 1, "b": {"x": 1, "y": 2}, "c": [1, 2], "d": "gone"});
        let after = json!({"a": 1, "b": {"x": 1, "y": 3}, "c": [1], "e": null});
        assert_eq!(
            difference(&before, &after).unwrap(),
            json!({"b": {"y": 3}, "c": [1], "d": null, "e": null})
        );
        assert_eq!(difference(&before, &before), None);
        assert_eq!(
            difference(&Value::Null, &json!({"a": 1})).unwrap(),
            json!({"a": 1})
        );
    }
}
