//! `status.lastRejectedDelivery`. Whoever knows the path can cause rejections, so they are throttled, have fixed
//! messages and leave the conditions alone.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crds::git_receiver::{RejectedDelivery, RejectionReason};
use model::Millis;
use receiver::Rejection;

use crate::convert::times;
use crate::object_key::NamespacedName;
use crate::throttled::Throttled;

/// The latest rejection of each GitReceiver, with its time.
#[derive(Debug, Default)]
pub(crate) struct Rejections(Mutex<Latest>);

type Latest = HashMap<NamespacedName, Throttled<(Millis, Rejection)>>;

impl Rejections {
    /// Records a rejection, and returns how long it must wait before the status may show it.
    pub(super) fn record(
        &self,
        receiver: &NamespacedName,
        rejection: Rejection,
        now: Millis,
    ) -> Duration {
        let mut all = self.lock();
        let own = all.entry(receiver.clone());
        let own = own.or_insert_with(|| Throttled::new((now, rejection)));
        own.latest = (now, rejection);
        own.delay(now)
    }

    /// Returns the rejection to show, if this process has seen one, and when a newer one is due.
    pub(super) fn show(
        &self,
        receiver: &NamespacedName,
        now: Millis,
    ) -> (Option<RejectedDelivery>, Option<Duration>) {
        let shown = self.lock().get_mut(receiver).map(|own| own.show(now));
        let Some(((time, rejection), due)) = shown else {
            return (None, None);
        };
        let rejected = reason(rejection).map(|reason| RejectedDelivery {
            time: times::time(time),
            reason,
            message: rejection.to_string(),
        });
        (rejected, due)
    }

    pub(super) fn forget(&self, receiver: &NamespacedName) {
        self.lock().remove(receiver);
    }

    fn lock(&self) -> MutexGuard<'_, Latest> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns `None` for a rejection that concerns no GitReceiver.
fn reason(rejection: Rejection) -> Option<RejectionReason> {
    Some(match rejection {
        Rejection::StalePath => RejectionReason::StalePath,
        Rejection::TokenUnavailable => RejectionReason::TokenUnavailable,
        Rejection::InvalidSignature(_) => RejectionReason::InvalidSignature,
        Rejection::TooLarge => RejectionReason::TooLarge,
        Rejection::Incomplete => RejectionReason::Incomplete,
        Rejection::Overloaded => RejectionReason::Overloaded,
        Rejection::Malformed | Rejection::NoRepository => RejectionReason::MalformedPayload,
        Rejection::UnknownPath | Rejection::NoLeader => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_rejections_changes_the_status_once_a_minute() {
        let receiver = NamespacedName::named("platform", "hook").unwrap();
        let rejections = Rejections::default();
        assert_eq!(rejections.show(&receiver, 0), (None, None));
        let mut shown = Vec::new();
        for second in 0..150 {
            let rejection = [Rejection::StalePath, Rejection::TooLarge][second as usize % 2];
            rejections.record(&receiver, rejection, second * 1000);
            shown.extend(rejections.show(&receiver, second * 1000).0);
        }
        shown.dedup();
        let shown: Vec<_> = shown.iter().map(|it| times::millis(&it.time)).collect();
        assert_eq!(shown, [0, 60_000, 120_000]);
        let (last, due) = rejections.show(&receiver, 180_000);
        assert_eq!(
            (last.unwrap().reason, due),
            (RejectionReason::TooLarge, None)
        );
    }
}
