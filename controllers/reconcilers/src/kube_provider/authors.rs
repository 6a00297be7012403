//! The `AuthorsResolved` condition. It is never part of `Ready`.

use std::sync::Arc;
use std::time::Duration;

use attribution::Unresolved;
use crds::conditions::{ConditionType, Reason};
use policy::{ConditionSet, ConditionStatus};

use crate::context::{Context, object_keys};
use crate::routes::Wake;

/// Adds the condition while it is false. `tiers` are those of the recent changes without an author.
pub(super) fn note(tiers: &[&str], set: &mut ConditionSet) {
    if tiers.is_empty() {
        return;
    }
    let causes = tiers.iter().map(|tier| match *tier {
        "paused" => "attribution paused after a lost admission review (see the metric admission_reviews_total)",
        "ambiguous" => "the requests of several users explain a change",
        _ => "no admission review or audit event explains a change (check the webhook, or the audit policy and its delivery)",
    });
    set.note(
        ConditionType::AuthorsResolved.as_str(),
        ConditionStatus::False,
        Reason::AuthorUnresolved.as_str(),
        format!(
            "recent changes have no author: {}",
            Vec::from_iter(causes).join("; ")
        ),
    );
}

/// Wakes the providers when authors are lost for a new cause. Their periodic reconcile ends the condition.
pub(crate) async fn follow(context: Arc<Context>, unresolved: Unresolved) {
    let mut causes = unresolved.subscribe();
    while causes.changed().await.is_ok() {
        for name in object_keys(context.stores.kube_providers.state()) {
            context
                .wakes
                .send(Wake::KubeProvider(name), Duration::ZERO)
                .await;
        }
    }
}
