//! Finds out whether a user or the applier made a removal.
//!
//! A removal names no field manager. It is the applier's if the commits that were being applied explain it.

use std::collections::VecDeque;

use model::{Change, Delivery, Millis, Operation, Writer};

use super::parked::{Item, Parked, WAIT};
use super::{Applier, Control, Phase};
use crate::applier::{OperationFacts, RemovalAnswer};
use crate::message::Accepted;

const UNREAD_RELEASE: &str =
    "the revisions of its Helm release cannot be read, or one of them may have removed it";
const UNREAD_BUILD: &str = "the apply of a commit whose build cannot be read may have caused that";

/// How late a watch is assumed to be at most, where no fence tells.
pub(super) const UNFENCED: Millis = 60_000;

/// Returns whether a change may be an applier's although its writer is not `Applier`.
pub(super) fn is_doubtful(delivery: &Delivery) -> bool {
    match delivery.writer {
        Writer::Applier | Writer::Paused => false,
        Writer::User => delivery.change.operation() == Operation::Delete,
        _ => true,
    }
}

impl Applier {
    /// Returns `User` or `Applier`, or `None` while that cannot be told. `later` is what arrived afterwards.
    pub(super) fn writer_of(
        &self,
        now: Millis,
        parked: &mut Parked,
        later: &VecDeque<Parked>,
    ) -> Option<Writer> {
        let Item::Change(Accepted { delivery, .. }) = &parked.item else {
            return (parked.evidence.is_complete || parked.wait_until <= now)
                .then_some(Writer::User);
        };
        if !parked.evidence.is_complete {
            return None;
        }
        if !is_doubtful(delivery) {
            return Some(delivery.writer);
        }
        if delivery.writer == Writer::UnknownMigration && delivery.author.is_argo_cd() {
            return Some(Writer::Applier);
        }
        if parked.evidence.follows_last_sync {
            return Some(Writer::User);
        }
        let recorded = OperationFacts {
            attempted: self.recorded_attempts.clone(),
            force: false,
        };
        let is_held = matches!(self.control, Control::Held { .. } | Control::Releasing);
        if is_held {
            // The dispatcher has seen every apply.
            parked.evidence.since.clear();
        }
        let running = self.running_operation(parked);
        let operation = match (self.window_of(delivery, parked.arrived), &self.phase) {
            _ if delivery.writer.is_user() => None,
            (Some(window), _) => Some((&window.facts, window.closed_at)),
            (None, Phase::Applying { .. }) => Some((running.as_ref()?, 0)),
            (None, _)
                if !self.is_unclaimed
                    && self.read_done < parked.read
                    && now < parked.wait_until =>
            {
                return None;
            }
            (None, _) if parked.is_recovered && !recorded.attempted.is_empty() => {
                Some((&recorded, 0))
            }
            (None, _) if is_held => None,
            (None, _) => parked.evidence.facts.as_ref().map(|facts| (facts, 0)),
        };
        let is_withheld = parked.evidence.objection.is_some();
        // No reading shows when Helm runs.
        let may_be_helms = !matches!(delivery.writer, Writer::User | Writer::UnknownMigration)
            && self
                .observed
                .get(&delivery.target)
                .is_some_and(|it| it.capture.helm.is_some());
        if operation.is_none() && !is_withheld && !may_be_helms {
            return Some(Writer::User);
        }
        if delivery.writer == Writer::UnknownHook && (operation.is_some() || is_withheld) {
            return Some(Writer::Applier);
        }
        let is_deletion = matches!(delivery.change, Change::Remove { .. });
        if let Some((facts, ended)) = operation
            && is_deletion
            && (facts.force || delivery.writer == Writer::UnknownReplaceable)
        {
            let mut later = later
                .iter()
                .filter_map(Parked::accepted)
                .map(|it| &it.delivery);
            let next = later
                .find(|it| it.target == delivery.target && it.object_id() == delivery.object_id());
            if next.is_some_and(|next| next.writer == Writer::Applier) {
                return Some(Writer::Applier);
            }
            parked.wait_until = ended.max(parked.arrived) + WAIT;
            if next.is_none()
                && now < parked.wait_until
                && parked.answer == Some(RemovalAnswer::Unexplained)
            {
                return None;
            }
        }
        let attempted = operation.map(|(facts, _)| &facts.attempted);
        let attempted = attempted.or(parked
            .evidence
            .facts
            .as_ref()
            .filter(|_| is_withheld)
            .map(|facts| &facts.attempted));
        parked
            .attempted
            .get_or_insert_with(|| attempted.cloned().unwrap_or_default());
        // A value that no commit has came from elsewhere. The planner refuses its removal, and says so.
        let key = (delivery.target.clone(), delivery.object_id().clone());
        let is_supplied = self.is_unclaimed
            && delivery.writer == Writer::Unknown
            && !is_deletion
            && !parked.is_recovered
            && parked.evidence.since.is_empty()
            && !self.edits.contains_key(&key);
        Some(match parked.answer? {
            RemovalAnswer::EditOfRelease => Writer::User,
            RemovalAnswer::UnreadRelease => parked.withhold(UNREAD_RELEASE),
            RemovalAnswer::UnreadBuild => parked.withhold(UNREAD_BUILD),
            _ if operation.is_none()
                && !is_withheld
                && parked.answer == Some(RemovalAnswer::NotInGit) =>
            {
                Writer::User
            }
            RemovalAnswer::Unexplained if !is_withheld => Writer::User,
            RemovalAnswer::NotInGit if !is_withheld && is_supplied => Writer::User,
            RemovalAnswer::Unexplained
            | RemovalAnswer::NotInGit
            | RemovalAnswer::Applied
            | RemovalAnswer::AppliedByRelease => Writer::Applier,
        })
    }

    /// Returns what is known of the claim's running operation, unless the removal has to wait for its end.
    fn running_operation(&self, parked: &Parked) -> Option<OperationFacts> {
        let Phase::Applying {
            attempt,
            facts,
            is_unresolved,
        } = &self.phase
        else {
            return None;
        };
        let mut facts = facts.clone();
        facts
            .attempted
            .extend(attempt.as_ref().map(|it| it.commit.clone()));
        if facts.attempted.is_empty() {
            facts = parked.evidence.facts.clone().unwrap_or(facts);
        }
        facts.force |= parked.evidence.facts.as_ref().is_some_and(|it| it.force);
        (*is_unresolved || parked.evidence.is_editors).then_some(facts)
    }

    /// Returns the closed window that a change happened in, however late it arrived.
    pub(super) fn window_of(&self, delivery: &Delivery, arrived: Millis) -> Option<&super::Window> {
        let key = (delivery.target.clone(), delivery.collection.clone());
        let version = delivery.change.resource_version().parse::<u128>().ok();
        self.windows
            .iter()
            .find(|window| match window.fences.get(&key).zip(version) {
                Some((fence, version)) => version <= *fence,
                None => arrived <= window.closed_at + UNFENCED,
            })
    }
}
