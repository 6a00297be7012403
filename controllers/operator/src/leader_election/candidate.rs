//! Pure decision logic for leader election: the next action, given the Lease.

use std::time::{Duration, Instant};

use k8s_openapi::api::coordination::v1::Lease;

/// The next step of a candidate.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Acquire or renew the Lease.
    Claim,
    /// Another process holds it.
    Wait,
    /// Another process has held it since this one did.
    Resign,
}

/// Another process's claim, timed by our own clock so that the clocks of two nodes need not agree.
#[derive(Debug)]
struct Rival {
    resource_version: Option<String>,
    expires_at: Instant,
}

#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) identity: String,
    /// Assumed for a Lease that states no duration.
    pub(super) duration: Duration,
    /// Whether this process has ever held the Lease.
    pub(super) has_led: bool,
    rival: Option<Rival>,
}

impl Candidate {
    pub(super) fn new(identity: String, duration: Duration) -> Self {
        Self {
            identity,
            duration,
            has_led: false,
            rival: None,
        }
    }

    pub(super) fn decide(&mut self, lease: Option<&Lease>, now: Instant) -> Action {
        let Some(lease) = lease else {
            // The holder of a deleted Lease goes on pushing until its last renewal runs out.
            return self.wait_for_rival(None, self.duration, now);
        };
        match holder(lease) {
            Some(holder) if holder == self.identity => Action::Claim,
            _ if self.has_led => Action::Resign,
            None => Action::Claim,
            Some(_) => {
                let seconds = lease
                    .spec
                    .as_ref()
                    .and_then(|spec| spec.lease_duration_seconds);
                let seconds = seconds.and_then(|seconds| u64::try_from(seconds).ok());
                let duration = seconds.map_or(self.duration, Duration::from_secs);
                let version = lease.metadata.resource_version.clone();
                self.rival.get_or_insert(Rival {
                    resource_version: version.clone(),
                    expires_at: now + duration,
                });
                self.wait_for_rival(version, duration, now)
            }
        }
    }

    /// Starts the rival's time again whenever the Lease has changed.
    fn wait_for_rival(
        &mut self,
        version: Option<String>,
        duration: Duration,
        now: Instant,
    ) -> Action {
        let Some(rival) = self.rival.as_mut().filter(|_| !self.has_led) else {
            return Action::Claim;
        };
        if rival.resource_version != version {
            rival.resource_version = version;
            rival.expires_at = now + duration;
        }
        if now < rival.expires_at {
            Action::Wait
        } else {
            Action::Claim
        }
    }
}

/// Returns the identity of the holder, unless the Lease was released.
pub(super) fn holder(lease: &Lease) -> Option<&str> {
    let holder = lease.spec.as_ref()?.holder_identity.as_deref();
    holder.filter(|holder| !holder.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lease(holder: &str, version: u32) -> Lease {
        let lease = json!({
            "metadata": {"resourceVersion": version.to_string()},
            "spec": {"holderIdentity": holder, "leaseDurationSeconds": 30},
        });
        serde_json::from_value(lease).unwrap()
    }

    fn candidate() -> Candidate {
        Candidate::new("me".to_owned(), Duration::from_secs(15))
    }

    #[test]
    fn a_lease_that_is_absent_released_or_ours_is_claimed_at_once() {
        for lease in [None, Some(lease("", 1)), Some(lease("me", 1))] {
            assert_eq!(
                candidate().decide(lease.as_ref(), Instant::now()),
                Action::Claim
            );
        }
    }

    #[test]
    fn a_rival_keeps_the_lease_until_it_stops_renewing_for_its_own_duration() {
        let (mut candidate, start) = (candidate(), Instant::now());
        let mut at = |seconds, lease: Option<Lease>| {
            candidate.decide(lease.as_ref(), start + Duration::from_secs(seconds))
        };
        assert_eq!(at(0, Some(lease("other", 1))), Action::Wait);
        assert_eq!(at(40, Some(lease("other", 2))), Action::Wait);
        assert_eq!(at(69, Some(lease("other", 2))), Action::Wait);
        assert_eq!(at(70, Some(lease("other", 2))), Action::Claim);
        assert_eq!(
            at(71, None),
            Action::Wait,
            "deleting the Lease does not stop its holder"
        );
        assert_eq!(at(86, None), Action::Claim);
    }

    #[test]
    fn a_leader_resigns_once_another_has_held_the_lease() {
        let mut leader = candidate();
        leader.has_led = true;
        let mut decide = |lease: Option<Lease>| leader.decide(lease.as_ref(), Instant::now());
        assert_eq!(decide(Some(lease("me", 1))), Action::Claim);
        assert_eq!(decide(None), Action::Claim);
        assert_eq!(decide(Some(lease("other", 2))), Action::Resign);
        assert_eq!(decide(Some(lease("", 3))), Action::Resign);
    }
}
