//! Which applier each target belongs to, and when an applier without targets is forgotten.

use model::{Millis, Now, TargetKey};

use super::observed::Observed;
use super::reasons::Reasons;
use super::{Applier, Applies, LINGER};
use crate::applier::{AppliedRevision, Coordination};
use crate::message::TargetConfig;

impl Applies {
    /// Adds a target to its applier, or updates the applier's settings.
    pub(in crate::state) fn configure_target(
        &mut self,
        now: Millis,
        config: &TargetConfig,
        coordination: &Coordination,
    ) {
        let (target, recorded) = (&config.key, &coordination.recorded);
        let new = || Applier {
            known_since: now,
            is_unclaimed: coordination.claim.is_none(),
            due: if recorded.repair_pending {
                Reasons::REPAIR
            } else {
                Reasons::NONE
            },
            applied: recorded.applied.clone().map(|commit| AppliedRevision {
                revision: commit.to_string(),
                commit,
            }),
            base: recorded.base_commit.clone(),
            first_base: recorded.base_commit.clone(),
            is_unverified: true,
            leftovers: recorded.leftovers.iter().cloned().collect(),

            recorded_attempts: recorded.attempted.clone(),
            ..Applier::default()
        };
        let applier = match &coordination.claim {
            Some((claim, _)) => self.appliers.entry(claim.clone()).or_insert_with(new),
            None => self.unclaimed.entry(target.clone()).or_insert_with(new),
        };
        applier.catch_up_after = coordination.catch_up_after;
        applier.unused_since = None;
        if applier.targets.insert(target.clone()) {
            applier.due.add(Reasons::CONVERGE);
        }
        let observed = applier.observed.entry(target.clone());
        observed.or_insert_with(|| Observed::new(recorded)).capture = config.capture.clone();
        applier.by_hand = coordination.sharing.has_no_applier;
    }

    /// Takes a target from its applier. Its parked changes must have been released.
    pub(in crate::state) fn remove_target(&mut self, now: Millis, target: &TargetKey) {
        self.unclaimed.remove(target);
        let Some(applier) = self.of_target(target) else {
            return;
        };
        applier.targets.remove(target);
        applier.observed.remove(target);
        applier.edits.retain(|(of, _), _| of != target);
        applier.reapplied.retain(|(of, _)| of != target);

        if applier.targets.is_empty() {
            applier.unused_since = Some(now);
        }
    }

    /// Forgets the appliers that have had no target for [`LINGER`].
    pub(in crate::state) fn forget_unused(&mut self, now: Now) {
        let is_expired = |since: Millis| since + LINGER <= now.monotonic;
        self.appliers
            .retain(|_, applier| !applier.unused_since.is_some_and(is_expired));
    }
}
