//! Replaces the entries of each compared object with what was found.

use std::collections::{BTreeMap, BTreeSet};

use model::{Now, Refusal, RefusalCode, ResourceId, TargetKey};
use planning::status::Finding;
use status_store::{Unwritten, UnwrittenKind};

use super::{PAUSE, RETRY};
use crate::effect::{Effect, Occurrence};
use crate::state::unwritten::{entries, is_note};
use crate::state::{BranchState, TargetState};

/// How many new differences of one comparison get an Event. A first one may find hundreds.
const ANNOUNCED: usize = 10;

impl BranchState {
    /// Takes the failures of a cycle. The last results of those targets may be outdated, so they do not count as agreement.
    pub(in crate::state) fn note_failed_comparisons(&mut self, failed: &BTreeSet<TargetKey>) {
        for (key, target) in self.targets.all_mut() {
            if !target.comparisons.in_flight.is_empty() {
                target.comparisons.has_failed = failed.contains(key);
            }
        }
    }

    /// Takes the findings of a cycle, after the rest of its outcome. An object without one is compared later.
    pub(in crate::state) fn take_findings(
        &mut self,
        now: Now,
        mut compared: BTreeMap<TargetKey, Vec<Finding>>,
        effects: &mut Vec<Effect>,
    ) {
        for (key, target) in self.targets.all_mut() {
            let mut asked = std::mem::take(&mut target.comparisons.in_flight);
            if asked.is_empty() {
                continue;
            }

            let (mut news, findings) = (Vec::new(), compared.remove(key).unwrap_or_default());
            let has_run = !findings.is_empty();
            for mut finding in findings {
                let id = finding.id.clone();
                let has_news = self.changes.has_news_of(key, &id);
                if !has_news {
                    // A reverted edit agrees with Git too, and its loss must not go unreported.
                    target.take_fates(now, &mut self.ledger, &id);
                }
                let has_same_notes = asked.remove(&id) == Some(target.notes_of(&id));
                // A later state is compared next anyway, but a change that was planned since has made this one wrong.
                // An edit of a paused object needs no plan, and must not count as what has agreed.
                let may_agree_no_more =
                    !finding.agreeing.is_empty() && target.comparisons.queued.contains(&id);
                if has_same_notes && !has_news && !may_agree_no_more {
                    let leftovers = std::mem::take(&mut finding.leftovers);
                    self.applies.replace_leftovers(key, &id, leftovers);
                    if let Some(state) = target.live_object(&id) {
                        self.ledger.note_agreeing(key, state, &finding.agreeing);
                    }
                    news.extend(target.take_finding(now, finding));
                } else {
                    target.compare(&id);
                }
            }
            effects.extend(news.into_iter().take(ANNOUNCED).map(|refusal| {
                let target = key.clone();
                Effect::Announce(Box::new(Occurrence::Refused { target, refusal }))
            }));

            let comparisons = &mut target.comparisons;
            let has_backlog = comparisons.queued.len() >= super::BATCH;
            comparisons.not_before = match (has_run, has_backlog) {
                (false, _) => now.monotonic + RETRY,
                (true, false) => now.monotonic + PAUSE,
                (true, true) => now.monotonic,
            };
            comparisons.queued.extend(asked.into_keys());
        }
    }
}

impl TargetState {
    /// Returns the reports that are new.
    fn take_finding(&mut self, now: Now, finding: Finding) -> Vec<Refusal> {
        let id = &finding.id;
        let before = self.record.resolve(id, |entry| {
            is_note(entry) || (entry.kind == UnwrittenKind::Difference && !finding.keeps_reports)
        });

        let notes = before.iter().filter(|entry| is_note(entry));
        for (note, result) in notes.zip(finding.notes) {
            if let Some(fields) = result {
                self.record.insert(Unwritten {
                    fields,
                    ..Unwritten::clone(note)
                });
            }
        }
        let notes = self.notes_of(id);
        self.comparisons.live.note_compared(id, &notes);
        if finding.needs_plan {
            self.request_snapshot_of(id);
        }

        let mut news = Vec::new();
        for (refusal, fields) in finding.reports {
            let known = before.iter().find(|it| it.refusal.code == refusal.code);
            // A leftover gets its Event from the status.
            if known.is_none()
                && refusal.code != RefusalCode::Leftover
                && !refusal.code.is_information()
            {
                news.push(refusal.clone());
            }
            self.record.insert(Unwritten {
                fields,
                since: known.map_or(now.wall, |known| known.since),
                ..entries::found(now, UnwrittenKind::Difference, refusal)
            });
        }

        let comparisons = &mut self.comparisons;
        comparisons.blocking_base.remove(id);
        comparisons.live.note_document(id, finding.has_document);
        let applier = comparisons
            .live
            .object(id)
            .and_then(|object| object.applier());
        let applier = applier.filter(|applier| applier.kind().is_some() && finding.is_undocumented);
        comparisons.undocumented.set(id, applier);
        let is_waiting = finding
            .unknown
            .is_some_and(|why| why != planning::status::Unknown::RenderFails);
        match finding.is_output {
            true => comparisons.outputs.note(now.monotonic, id, is_waiting),
            false => comparisons.outputs.forget(id),
        }
        match finding.unknown {
            Some(why) => comparisons.unknown.insert(id.clone(), why),
            None => comparisons.unknown.remove(id),
        };
        news
    }

    /// Ends what earlier comparisons have found of an object that is not compared any more.
    pub(super) fn leave_uncompared(&mut self, id: &ResourceId) {
        self.comparisons.blocking_base.remove(id);
        self.comparisons.unknown.remove(id);
        self.comparisons.outputs.forget(id);
        self.comparisons.undocumented.set(id, None);
        self.record
            .resolve(id, |entry| entry.kind == UnwrittenKind::Difference);
    }
}
