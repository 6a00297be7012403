//! Decides which attempt a change stored. Pure.
//!
//! The stored request is among the candidates unless its review was lost. So candidates of one user name that user, and
//! nobody is named for a while after any sign of a lost review.

use model::capture::Sender;
use model::{Author, Identity, Millis, ServedType};
use serde_json::Value;

use super::attempts::{Attempts, Entry, Eviction, Limits};
use super::digest::Digests;
use super::review::{Attempt, Operation};
use super::versions::{Change, ChangeKind};

/// How long a change waits for late reviews.
pub(super) const SETTLE_TIME: Millis = 250;
/// How long before a change the attempt that names its author may have arrived.
pub(super) const MAX_AGE: Millis = 10_000;
/// The same for a change from the watch history, which a new leader reads after its start.
const MAX_RECOVERED_AGE: Millis = 60_000;
pub(super) const PAUSE: Millis = 10_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Verdict {
    Named(Identity),
    Ambiguous,
    Absent,
    Paused,
}

#[derive(Debug)]
pub(super) struct Matcher {
    attempts: Attempts,
    paused_until: Millis,
}

impl Matcher {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            attempts: Attempts::new(limits),
            paused_until: 0,
        }
    }

    pub(super) fn insert(&mut self, attempt: Attempt, now: Millis) -> Option<Eviction> {
        let eviction = self.attempts.insert(attempt, now)?;
        if eviction.is_loss {
            self.pause(now);
        }
        Some(eviction)
    }

    pub(super) fn expire(&mut self, now: Millis) {
        self.attempts.expire(now);
    }

    /// Records a sign of a lost review.
    pub(super) fn pause(&mut self, now: Millis) {
        self.paused_until = self.paused_until.max(now + PAUSE);
    }

    /// Returns who created an object. The API server gives each attempt to create a uid of its own.
    pub(super) fn creator(&self, uid: &str) -> Option<&Identity> {
        let mut attempts = self.attempts.about(uid).map(|entry| &entry.attempt);
        let create = attempts.find(|it| matches!(it.operation, Operation::Create(_)));
        create.map(|attempt| &attempt.user)
    }

    /// Returns the author of a change that is certainly a create, which needs no wait.
    pub(super) fn decide_create(
        &mut self,
        served: &ServedType,
        change: &Change,
    ) -> Option<Verdict> {
        let is_create = match change.kind {
            ChangeKind::Created => true,
            ChangeKind::Entered(_) => {
                self.attempts
                    .about(&change.uid)
                    .all(|Entry { attempt, .. }| {
                        attempt.old_version.is_empty() && fits(attempt, change, served)
                    })
            }
            ChangeKind::Updated { .. } | ChangeKind::Removed { .. } => false,
        };
        let creator = is_create.then(|| self.creator(&change.uid))??.clone();
        self.attempts.settle(&change.uid, &change.old_version);
        Some(Verdict::Named(creator))
    }

    /// Returns whether somebody has tried to delete the type's CRD since the object was created.
    fn may_have_lost_its_definition(&self, served: &ServedType, change: &Change) -> bool {
        let create = self
            .attempts
            .about(&change.uid)
            .find(|it| it.attempt.old_version.is_empty());
        let created_at = create.map_or(0, |it| it.arrived_at);
        self.attempts
            .about(&served.type_id.to_string())
            .any(|it| it.arrived_at >= created_at)
    }

    /// Decides about a change that was seen at `seen_at`, once [`SETTLE_TIME`] has passed.
    pub(super) fn decide(
        &mut self,
        served: &ServedType,
        change: &Change,
        seen_at: Millis,
    ) -> Verdict {
        if let Some(named) = self.decide_create(served, change) {
            return named;
        }
        self.attempts.settle(&change.uid, &change.old_version);
        if matches!(change.kind, ChangeKind::Removed { .. })
            && self.may_have_lost_its_definition(served, change)
        {
            return Verdict::Ambiguous;
        }
        let is_unreviewed = self.candidates(change).next().is_none();
        if is_unreviewed && !change.may_be_unreviewed && !change.is_recovered {
            self.pause(seen_at);
            return Verdict::Absent;
        }
        self.verdict(served, change, seen_at)
    }

    /// Returns who sent a change, as far as the reviews so far show. It settles nothing, and takes no missing review
    /// for a lost one.
    pub(super) fn sender(
        &self,
        served: &ServedType,
        change: &Change,
        seen_at: Millis,
    ) -> Option<Sender> {
        let Verdict::Named(user) = self.verdict(served, change, seen_at) else {
            return None;
        };
        let newest = self.fitting(served, change).pop()?;
        Some(Sender {
            author: Author::Actor(user),
            field_manager: newest.attempt.manager.clone(),
        })
    }

    /// Returns the attempts to replace the version that the change has replaced, oldest first.
    fn candidates(&self, change: &Change) -> impl Iterator<Item = &Entry> {
        let is_entry = matches!(change.kind, ChangeKind::Entered(_));
        let attempts = self.attempts.about(&change.uid);
        attempts.filter(move |entry| is_entry || entry.attempt.old_version == change.old_version)
    }

    fn fitting(&self, served: &ServedType, change: &Change) -> Vec<&Entry> {
        let candidates = self.candidates(change);
        candidates
            .filter(|entry| fits(&entry.attempt, change, served))
            .collect()
    }

    fn verdict(&self, served: &ServedType, change: &Change, seen_at: Millis) -> Verdict {
        let candidates = self.fitting(served, change);
        let Some(newest) = candidates.last() else {
            return Verdict::Absent;
        };
        let user = &newest.attempt.user;
        let max_age = match change.is_recovered {
            true => MAX_RECOVERED_AGE,
            false => MAX_AGE,
        };
        if candidates
            .iter()
            .any(|entry| entry.had_rival || entry.attempt.user != *user)
        {
            Verdict::Ambiguous
        } else if newest.arrived_at + max_age < seen_at {
            Verdict::Absent
        } else if seen_at < self.paused_until {
            Verdict::Paused
        } else {
            Verdict::Named(user.clone())
        }
    }
}

/// Returns whether the attempt, had it been stored, would look like the change.
fn fits(attempt: &Attempt, change: &Change, served: &ServedType) -> bool {
    // Conversion keeps only the metadata as it is.
    let same = |asked: Digests, stored: Digests| {
        asked.metadata == stored.metadata
            && (asked.content == stored.content || attempt.version != served.version)
    };
    match (attempt.operation, change.kind) {
        (
            Operation::Create(asked)
            | Operation::Update {
                digests: asked,
                relabels: true,
            },
            ChangeKind::Entered(stored),
        )
        | (
            Operation::Update { digests: asked, .. },
            ChangeKind::Updated {
                digests: stored, ..
            },
        ) => same(asked, stored),
        (Operation::Scale(count), ChangeKind::Updated { scaled_to, .. }) => {
            scaled_to == Some(count)
        }
        (Operation::Update { relabels, .. }, ChangeKind::Removed { may_be_relabel }) => {
            let labels = attempt
                .labels
                .as_deref()
                .and_then(|it| serde_json::from_str::<Value>(it).ok());
            let stays =
                labels.is_some_and(|labels| change.selector.matches(|key| labels[key].as_str()));
            relabels && may_be_relabel && !stays
        }
        (Operation::Delete, ChangeKind::Removed { .. }) => true,
        _ => false,
    }
}
