//! Remembers why recent changes got no author, for the status of their KubeProvider.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

/// A pause lasts only seconds, and the status must show it long enough to be read.
const RETENTION: Duration = Duration::from_secs(600);

/// When each route last had an unresolved change of each tier.
type LastSeen = BTreeMap<(String, &'static str), Instant>;

/// The recent changes without an author. Cheap to clone.
#[derive(Clone, Default)]
pub struct Unresolved(watch::Sender<LastSeen>);

impl Unresolved {
    /// Returns their tiers on one route.
    pub fn tiers(&self, route: &str) -> Vec<&'static str> {
        let all = self.0.borrow();
        let recent = all
            .iter()
            .filter(|((of, _), at)| of == route && at.elapsed() < RETENTION);
        recent.map(|((_, tier), _)| *tier).collect()
    }

    /// Returns a receiver that is notified when a route gains a tier.
    pub fn subscribe(&self) -> watch::Receiver<LastSeen> {
        self.0.subscribe()
    }

    pub(crate) fn record(&self, route: &str, tier: &'static str) {
        self.0.send_if_modified(|all| {
            let previous = all.insert((route.to_owned(), tier), Instant::now());
            let is_new = previous.is_none_or(|at| at.elapsed() >= RETENTION);
            if is_new {
                all.retain(|_, at| at.elapsed() < RETENTION);
            }
            is_new
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_loss_is_announced_once_and_shown_on_its_route_until_it_expires() {
        let unresolved = Unresolved::default();
        for _ in 0..2 {
            for is_announced in [true, false] {
                let receiver = unresolved.subscribe();
                unresolved.record("a", "paused");
                assert_eq!(receiver.has_changed().unwrap(), is_announced);
            }
            assert_eq!(unresolved.tiers("a"), ["paused"]);
            assert!(unresolved.tiers("b").is_empty());
            tokio::time::sleep(RETENTION).await;
            assert!(unresolved.tiers("a").is_empty());
        }
    }
}
