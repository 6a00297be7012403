//! Decides which appliers to read, and when, because they lack our last push.
//!
//! Applying a field that was kept live changes nothing, so no event would cause that read.

use std::collections::BTreeMap;
use std::time::Duration;

use model::observation::{ApplierState, Reading};
use model::{ApplierOwner, CommitId};
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(5);
/// The most appliers that add to the interval, if a list reads all of them at once.
const LISTED_APPLIERS: u32 = 20;
/// After this long at one commit, an applier is left to the polls. One that is suspended or synced by hand may take days.
const TIMEOUT: Duration = Duration::from_mins(15);

#[derive(Debug, Default)]
pub(super) struct Rollouts(BTreeMap<ApplierOwner, Seen>);

#[derive(Debug)]
struct Seen {
    applied: CommitId,
    read_at: Instant,
    /// When it was first found to lack a push of ours. Further pushes do not renew that.
    behind_since: Option<Instant>,
}

impl Rollouts {
    pub(super) fn note_reading(&mut self, owner: &ApplierOwner, reading: &Reading, now: Instant) {
        let before = self.0.remove(owner);
        let known = before.as_ref().map(|it| &it.applied);
        // One that is running or has failed may name no commit.
        let applied = reading.applied.as_ref().or(known).cloned();
        let Some(applied) = applied.filter(|_| reading.state == ApplierState::Applying) else {
            return;
        };
        let unmoved = before.filter(|before| before.applied == applied);
        let seen = Seen {
            applied,
            read_at: now,
            behind_since: unmoved.and_then(|before| before.behind_since),
        };
        self.0.insert(owner.clone(), seen);
    }

    /// Counts a read of these appliers, also if it has not found them.
    pub(super) fn note_read(&mut self, owners: &[ApplierOwner], now: Instant) {
        for owner in owners {
            self.0
                .entry(owner.clone())
                .and_modify(|it| it.read_at = now);
        }
    }

    /// Returns the appliers that lack a push, and when to read them.
    pub(super) fn next_read(
        &mut self,
        pushed: &CommitId,
        is_listed: bool,
        now: Instant,
    ) -> Option<(Instant, Vec<ApplierOwner>)> {
        let (mut awaited, mut waiting_since) = (Vec::new(), now);
        for (owner, seen) in self.0.iter_mut().filter(|(_, it)| it.applied != *pushed) {
            let behind_since = *seen.behind_since.get_or_insert(now);
            if now < behind_since + TIMEOUT {
                waiting_since = waiting_since.min(seen.read_at.max(behind_since));
                awaited.push(owner.clone());
            }
        }

        let count = u32::try_from(awaited.len()).unwrap_or(u32::MAX);
        let requests = if is_listed {
            count.min(LISTED_APPLIERS)
        } else {
            count
        };
        let at = waiting_since + INTERVAL + super::INTERVAL_PER_APPLIER * requests;
        (count > 0).then_some((at, awaited))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(digit: &str) -> CommitId {
        CommitId::new(digit.repeat(40)).unwrap()
    }

    fn application(name: &str) -> ApplierOwner {
        let instance = name.to_owned();
        ApplierOwner::ArgoCd { instance }
    }

    fn having(digit: &str) -> Reading {
        Reading {
            state: ApplierState::Applying,
            applied: Some(commit(digit)),
            ..Reading::default()
        }
    }

    #[test]
    fn only_the_appliers_that_lack_a_push_are_read_and_within_ten_seconds() {
        let (mut rollouts, now) = (Rollouts::default(), Instant::now());
        let all = Vec::from_iter((0..300).map(|number| application(&format!("app-{number}"))));
        for owner in &all {
            rollouts.note_reading(owner, &having("a"), now);
        }
        assert_eq!(rollouts.next_read(&commit("a"), true, now), None);

        let (at, awaited) = rollouts.next_read(&commit("b"), true, now).unwrap();
        assert_eq!((at - now, awaited.len()), (Duration::from_secs(9), 300));

        for owner in &all[1..] {
            rollouts.note_reading(owner, &having("b"), at);
        }
        rollouts.note_read(&awaited, at);
        let next = at + Duration::from_millis(5200);
        assert_eq!(
            rollouts.next_read(&commit("b"), true, at),
            Some((next, all[..1].to_vec()))
        );
    }

    #[test]
    fn a_suspended_applier_is_left_to_the_polls_until_it_moves() {
        let (mut rollouts, start) = (Rollouts::default(), Instant::now());
        let (owner, later) = (application("suspended"), start + TIMEOUT);
        rollouts.note_reading(&owner, &having("a"), start);
        assert!(rollouts.next_read(&commit("b"), false, start).is_some());

        rollouts.note_reading(&owner, &having("a"), later);
        assert_eq!(rollouts.next_read(&commit("c"), false, later), None);
        rollouts.note_reading(&owner, &having("b"), later);
        assert!(rollouts.next_read(&commit("c"), false, later).is_some());
    }
}
