//! What the readings of the appliers say about a removal, and what they allow a snapshot to remove.

use model::observation::ApplierState;
use model::{ApplierOwner, Change, Collection, CommitId, Delivery, Millis, Snapshot, Writer};

use super::{Observed, Seen, Window};
use crate::applier::{OperationFacts, SnapshotBase};
use crate::state::applies::writers::UNFENCED;

/// How far Argo CD's clock is assumed to be behind at most.
const CLOCK_SKEW: Millis = 60_000;

/// What the readings after a removal say about it.
#[derive(Debug, Clone, Default)]
pub(in crate::state::applies) struct Evidence {
    /// Whether its appliers have been read at rest, so that the rest is final.
    pub(in crate::state::applies) is_complete: bool,
    /// Whether its author is an editor, so that it waits for no running apply. An applier may have such a name too.
    pub(in crate::state::applies) is_editors: bool,
    /// Whether it is a deletion whose author may be an applier in another cluster, which has an ordinary username.
    pub(in crate::state::applies) may_be_remote_prune: bool,
    /// Whether it is a recovered write that only a sync could explain, and none has run since the checkpoint.
    pub(in crate::state::applies) follows_last_sync: bool,
    /// The commits that may have caused it; `None` if no apply can have.
    pub(in crate::state::applies) facts: Option<OperationFacts>,
    pub(in crate::state::applies) since: Vec<CommitId>,
    /// Why it is not written even if no commit explains it.
    pub(in crate::state::applies) objection: Option<String>,
}

impl Evidence {
    pub(in crate::state::applies) fn has_trusted_author(&self) -> bool {
        self.is_editors && !self.may_be_remote_prune
    }
}

impl Observed {
    /// Adds the latest readings to the evidence about a removal that arrived before them.
    pub(in crate::state::applies) fn weigh(
        &self,
        delivery: &Delivery,
        arrived: Millis,
        evidence: &mut Evidence,
    ) {
        let appliers = self.responsible(delivery.applier());
        let is_deletion = matches!(delivery.change, Change::Remove { .. });
        // Appliers delete only what they have applied.
        let is_applied = !delivery.writer.is_user();
        let is_running = is_applied && appliers.iter().any(|(_, seen)| seen.reading.is_running);
        let is_remote = appliers.iter().any(|(_, seen)| seen.reading.is_remote);
        evidence.may_be_remote_prune =
            is_remote && is_deletion && !self.capture.names(&delivery.author);
        let objections: Option<Vec<String>> = (appliers.iter())
            .map(|(owner, seen)| seen.objection(owner, delivery, is_running, &self.capture))
            .collect();
        let objection = match objections {
            Some(none) if none.is_empty() && is_applied => unreadable("its applier", delivery),
            objections => objections.and_then(|all| all.into_iter().next()),
        };
        if delivery.writer != Writer::UnknownMigration {
            evidence.objection = evidence.objection.take().or(objection);
        }
        evidence.is_complete = !is_running || evidence.has_trusted_author();
        if !evidence.is_complete || !is_applied {
            return;
        }
        let checkpoint = delivery.recovered.as_ref().and_then(|it| it.at);
        evidence.follows_last_sync = delivery.writer == Writer::UnknownMigration
            && !is_running
            && !appliers.is_empty()
            && appliers.iter().all(|(_, seen)| {
                let times = seen.reading.synced_at.zip(checkpoint);
                times.is_some_and(|(ended, checkpoint)| ended + CLOCK_SKEW < checkpoint)
            });
        for (_, seen) in appliers {
            // The applier's times have whole seconds.
            if let Some((ended, commit)) = &seen.reading.last_full_sync
                && checkpoint.is_some_and(|it| ended / 1000 >= it / 1000)
                && !seen.reading.attempt.commits.contains(commit)
            {
                evidence
                    .facts
                    .get_or_insert_default()
                    .attempted
                    .push(commit.clone());
            }
            let (windows, is_fenced) = seen.windows_of(
                &delivery.collection,
                delivery.change.resource_version(),
                arrived,
            );
            for window in &windows {
                evidence
                    .facts
                    .get_or_insert_default()
                    .add(window.facts.clone());
                evidence.since.extend(window.since.iter().cloned());
            }
            if seen.reading.is_running && !is_fenced {
                evidence
                    .facts
                    .get_or_insert_default()
                    .add(seen.running.clone());
                // The running sync may have replaced the record of a self-heal.
                if delivery.writer == Writer::UnknownMigration {
                    evidence.since.extend(seen.ended.commits.iter().cloned());
                }
                continue;
            }
            let current = OperationFacts {
                attempted: seen.ended.commits.clone(),
                force: seen.reading.force,
            };
            // Correcting drift repeats the last attempt, and a reading of Flux does not show when.
            let may_be_correction = match delivery.writer {
                Writer::Unknown if is_deletion => {
                    seen.reading.force || seen.reading.inventory.is_none()
                }
                Writer::UnknownMigration => false,
                _ => true,
            };
            if windows.is_empty() && may_be_correction {
                evidence.facts.get_or_insert_default().add(current);
            }
        }
    }

    /// Adds what the appliers allow a snapshot to remove from Git.
    pub(in crate::state::applies) fn limit(
        &self,
        snapshot: &Snapshot,
        is_claimed: bool,
        base: &mut SnapshotBase,
    ) {
        for (owner, seen) in self.applying() {
            if self.overdue.is_empty() && !seen.reading.is_new && !seen.reading.lacks_commit {
                base.verified.extend([owner.clone()]);
                base.inventories
                    .extend(seen.reading.created_objects().cloned());
            }
            if is_claimed && seen.reading.is_stopped {
                continue;
            }
            let version = snapshot.resource_version.parse::<u128>().ok();
            let is_later = |window: &&Window| {
                window
                    .fences
                    .get(&snapshot.collection)
                    .zip(version)
                    .is_some_and(|(fence, version)| version < *fence)
            };
            let later = seen
                .windows
                .iter()
                .filter(is_later)
                .flat_map(|window| &window.since);
            base.applied.extend(seen.commits().chain(later).cloned());
        }
        base.refused.extend(self.refused_fields.iter().cloned());
        base.paused.extend(self.paused.marks().cloned());
        base.unlisted = self.overflow.missing(&snapshot.collection);
        base.applied.sort();
        base.applied.dedup();
    }
}

impl Seen {
    /// Returns the windows that a change may have happened in, and whether a fence rules out every later apply.
    /// The first window after a start has no fence if no watch runs yet.
    fn windows_of(
        &self,
        collection: &Collection,
        version: &str,
        arrived: Millis,
    ) -> (Vec<&Window>, bool) {
        let version = version.parse::<u128>().ok();
        let mut found = Vec::new();
        for window in &self.windows {
            match window.fences.get(collection).zip(version) {
                Some((fence, version)) if version <= *fence => {
                    found.push(window);
                    return (found, true);
                }
                Some(_) => found.clear(),
                None if arrived <= window.closed_at + UNFENCED => found.push(window),
                None => {}
            }
        }
        (found, false)
    }

    /// Returns why the removal may be this applier's, whatever its commits contain.
    fn objection(
        &self,
        owner: &ApplierOwner,
        delivery: &Delivery,
        is_running: bool,
        capture: &model::Capture,
    ) -> Option<String> {
        let is_deletion = matches!(delivery.change, Change::Remove { .. });
        let inventory = self.reading.inventory.as_ref();
        match self.reading.state {
            ApplierState::Gone => Some(format!("{owner} is deleted")),
            ApplierState::Elsewhere => Some(format!("{owner} does not apply this folder")),
            // It does not delete what it never applied.
            _ if delivery.writer.is_user() => None,
ApplierState::Unreadable if is_deletion => (!capture.names(&delivery.author)).then(|| {
format!("{owner} cannot be read and may have deleted it; such a deletion is written only if spec.editors names its author")
}),
            ApplierState::Unreadable => unreadable(&owner.to_string(), delivery),
            _ if self.reading.is_new => Some(format!(
                "{owner} was created again or has a new source, and has applied nothing yet"
            )),
ApplierState::Applying if self.reading.lacks_commit => Some(format!("the commit of {owner} is unknown; set originRevision in its ArtifactGenerator")),
            ApplierState::OtherSource if !is_deletion || inventory.is_none() => {
                unreadable(&format!("the source of {owner}"), delivery)
            }
            // A change of its path, prefix or namespace prunes objects that the commit still has.
            ApplierState::Applying | ApplierState::OtherSource => {
                let is_pruned = is_deletion
                    && !is_running
                    && (!self.reading.is_incomplete || delivery.recovered.is_some())
                    && matches!(
                        delivery.writer,
                        Writer::Unknown | Writer::UnknownReplaceable
                    )
                    && inventory.is_some_and(|it| {
                        !it.contains(delivery.object_id(), &delivery.change.served().kind)
                    });
                is_pruned.then(|| format!("{owner} does not apply the object any more"))
            }
        }
    }
}

fn unreadable(what: &str, delivery: &Delivery) -> Option<String> {
    (!delivery.author.is_person())
        .then(|| format!("{what} cannot be read, and the removal is not attributed to a user"))
}
