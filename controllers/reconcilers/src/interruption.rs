//! Reports in its conditions why an object is not reconciled. The rest of its status stays, because a restart reads it.

use std::fmt::Debug;

use crds::CommitRequest;
use crds::conditions::ConditionType::{
    self, Applied, InSync, Ready, Reconciling, Stalled, StreamsRunning,
};
use crds::conditions::Reason;
use crds::decode::Lenient;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{Api, Resource};
use model::Millis;
use policy::ConditionStatus::{self, False, True, Unknown};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::convert::conditions;
use crate::events::EventRecorder;
use crate::failure::Failure;
use crate::status::{self, Outcome};
use crate::unreadable::Unreadable;

/// The panic's own message is dropped, because it may quote a secret. The process's panic hook logs the location.
const PANIC_MESSAGE: &str = "internal error in the operator, which is retrying; please report it with the \
                             \"panicked at\" line of its log";

/// The reason why a reconcile did not run to its end.
pub(crate) enum Interruption {
    Panic,
    Pause(Unreadable),
}

/// One of our kinds.
pub(crate) trait Object:
    Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned
{
}
impl<K: Resource<DynamicType = ()> + Clone + Debug + Serialize + DeserializeOwned> Object for K {}

impl Interruption {
    pub(crate) async fn report<K: Object>(
        &self,
        api: &Api<Lenient<K>>,
        name: &str,
        events: Option<&EventRecorder>,
        now: Millis,
    ) -> Result<Outcome, Failure> {
        // Not from the store, which lacks what the reconcile wrote before it panicked.
        let object = api.get_opt(name).await;
        let Some(object) = object.map_err(Failure::api("a request for the object"))? else {
            return Ok(Outcome::Unchanged);
        };
        let mut published = serde_json::to_value(&object.0)?["status"].take();
        let before: Option<Vec<Condition>> =
            serde_json::from_value(published["conditions"].clone())?;
        let before = before.unwrap_or_default();

        let (kind, generation) = (K::kind(&()), object.meta().generation);
        let (reason, message) = self.describe();
        let mut after = before.clone();
        for (type_, status) in self.statuses(&kind, &before) {
            let condition =
                conditions::single((type_, status, reason, &message), &before, generation, now);
            match after.iter_mut().find(|old| old.type_ == condition.type_) {
                Some(old) => *old = condition,
                None => after.push(condition),
            }
        }

        let old_status = published.clone();
        published["conditions"] = json!(after);
        if let Self::Pause(_) = self {
            published["observedGeneration"] = json!(generation);
        }
        let outcome = status::write(api, &object, &old_status, &published).await?;
        if outcome == Outcome::Written {
            tracing::warn!(%kind, namespace = object.meta().namespace, name, "{message}");
            if let Some(events) = events {
                events.conditions_changed(&object, &before, &after);
            }
        }
        Ok(outcome)
    }

    fn describe(&self) -> (Reason, String) {
        match self {
            Self::Panic => (Reason::InternalError, PANIC_MESSAGE.to_owned()),
            Self::Pause(cause @ Unreadable::Itself(_)) => (Reason::Unreadable, cause.to_string()),
            Self::Pause(cause @ Unreadable::Dependency(_)) => {
                (Reason::DependencyUnreadable, cause.to_string())
            }
        }
    }

    /// A CommitRequest keeps its outcome, and after a panic its phase, because they decide whether it commits again.
    fn statuses(
        &self,
        kind: &str,
        published: &[Condition],
    ) -> Vec<(ConditionType, ConditionStatus)> {
        let is_request = kind == CommitRequest::kind(&());
        let has_outcome =
            conditions::ready(published).is_some_and(|ready| ready.status != Unknown.as_str());
        match self {
            _ if is_request && has_outcome => Vec::new(),
            Self::Panic if is_request => vec![(Ready, Unknown)],
            Self::Panic => vec![(Ready, False), (Reconciling, True), (Stalled, False)],
            Self::Pause(_) => {
                let mut stopped = vec![(InSync, False), (StreamsRunning, False), (Applied, False)];
                stopped
                    .retain(|(type_, _)| published.iter().any(|old| old.type_ == type_.as_str()));
                [
                    vec![(Ready, False), (Reconciling, False), (Stalled, True)],
                    stopped,
                ]
                .concat()
            }
        }
    }
}
