//! Finds out whether the host refuses some objects or every push.
//!
//! A cycle narrows a refusal down to the oldest pending write. Trials then push parts of the backlog ahead of it. One
//! that does not land changes nothing, so a host that refuses everything gets every commit as it was, in the end.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use model::{Millis, Now, ResourceId, TargetKey};
use status_store::ProvedBy;

use super::parts::{Objects, last_values};
use crate::cycle::{Backlog, CycleOutcome, CycleRequest};
use crate::effect::Effect;
use crate::journal::Numbers;
use crate::state::{BranchState, Draft, PendingWrite, WriteId, WriteSource};

/// After this many refusals in a row, the host may have begun to refuse everything.
const MAX_REFUSALS: u32 = 24;
/// With this many pending writes, new ones wait for the backoff.
const MAX_HASTENED: usize = 8;
/// The id of a part of a write. The rest keeps the write's own, and with that its save.
const PART: WriteId = WriteId(0);

const SAVE_REPLACED: &str =
    "the host refused the commit; the object's last values were committed without this message";

#[derive(Debug, Clone, Default)]
pub(in crate::state) struct Search {
    /// The host's answer to the oldest write, and its time.
    refusal: Option<(String, Millis)>,
    /// How many further refusals are blamed on their objects. An accepted push renews it.
    credit: u32,
    /// Whether the trials look for the refused objects, and not for any push that the host accepts.
    is_splitting: bool,
    trials: VecDeque<Trial>,
    running: Option<Running>,
    /// Whether the backlog is pushed again at once.
    is_due: bool,
    /// Whether the commits that the last cycle has built are not those of the backlog.
    is_changed: bool,
}

#[derive(Debug, Clone)]
enum Trial {
    /// Those objects of a write. No earlier write has one of them.
    Part(Arc<PendingWrite>, Objects),
    /// The last value of each field of an object.
    LastValues(TargetKey, ResourceId),
}

#[derive(Debug, Clone)]
struct Running {
    trial: Trial,
    pending: Vec<Arc<PendingWrite>>,
    drafts: Vec<Arc<Draft>>,
    replaced: Numbers,
    /// The write whose save the last draft carries, and that draft.
    save: Option<(WriteId, WriteId)>,
}

impl BranchState {
    /// Returns when the search needs a cycle, whatever the backoff says.
    pub(in crate::state) fn search_at(&self) -> Option<Millis> {
        if self.search.is_due || !self.search.trials.is_empty() {
            return Some(0);
        }
        let (_, at) = self.search.refusal.as_ref()?;
        let has_news = self
            .writes
            .drafts
            .iter()
            .any(|it| it.source() == WriteSource::Live);
        (has_news && self.writes.pending.len() < MAX_HASTENED)
            .then(|| at + self.settings.retry_first)
    }

    /// Turns a cycle into the next trial, if there is one.
    pub(in crate::state) fn steer(&mut self, mut request: CycleRequest) -> CycleRequest {
        request.publish |= std::mem::take(&mut self.search.is_due);
        let trial = self.search.trials.pop_front();
        if std::mem::replace(&mut self.search.is_changed, trial.is_some()) {
            request.backlog = Backlog::Changed;
        }
        let Some(trial) = trial else {
            return request;
        };
        let running = self.prepare(trial);
        if let Some((from, to)) = running.save {
            request
                .saves
                .iter_mut()
                .filter(|it| it.write == from)
                .for_each(|it| it.write = to);
        }
        (request.pending, request.drafts) = (running.pending.clone(), running.drafts.clone());
        (request.backlog, request.publish) = (Backlog::Trial, true);
        self.search.running = Some(running);
        request
    }

    fn prepare(&mut self, trial: Trial) -> Running {
        let (mut pending, mut drafts, mut replaced, mut save) =
            (Vec::new(), Vec::new(), Numbers::default(), None);
        match &trial {
            Trial::Part(write, objects)
                if Self::objects_of(write).all(|it| objects.contains(it)) =>
            {
                pending.push(Arc::clone(write));
            }
            Trial::Part(write, objects) => pending.push(Arc::new(PendingWrite {
                id: PART,
                overwritten: Vec::new(),
                ..self.write_part(write, |it| objects.contains(it))
            })),
            Trial::LastValues(key, id) => {
                let edits;
                (edits, replaced) = last_values(&self.edits_in(&self.writes_of(key, id), id));
                for edit in edits {
                    let id = self.writes.new_id();
                    let mut windows = self
                        .writes
                        .pending
                        .iter()
                        .filter_map(|write| write.window.as_ref());
                    save = windows
                        .any(|window| window.id == edit.id && window.len() == 1)
                        .then_some((edit.id, id));
                    drafts.push(Arc::new(Draft { id, ..edit }));
                }
            }
        }
        Running {
            trial,
            pending,
            drafts,
            replaced,
            save,
        }
    }

    /// Takes the outcome of a cycle, and decides how the search goes on.
    pub(in crate::state) fn end_cycle(
        &mut self,
        now: Now,
        outcome: CycleOutcome,
        effects: &mut Vec<Effect>,
    ) {
        self.retry_changed(&outcome);
        if let Some(running) = self.search.running.take() {
            return self.end_trial(now, running, outcome, effects);
        }
        // Only after a refusal or a lost race does a cycle push twice.
        if outcome.lost_races == 0
            && outcome
                .published
                .as_ref()
                .is_some_and(|it| it.by == ProvedBy::Push)
        {
            self.search.credit = MAX_REFUSALS;
        }
        let words = outcome.refused.clone();
        self.take_outcome(now, outcome, effects);
        let (Some(words), Some(write)) = (words, self.writes.pending.front().cloned()) else {
            self.search = Search::default();
            return;
        };
        self.search.is_splitting = self.unanswered.is_empty()
            && (self.search.credit > 0 || self.held.is_refused_again(&write, &words));
        self.search.refusal = Some((words.clone(), now.monotonic));
        if self.search.is_splitting {
            self.narrow(
                &write,
                write.objects.iter().cloned().collect(),
                &words,
                effects,
            );
            // The second half is what remains of the write.
            self.search.trials.pop_back();
        } else {
            self.search.trials = self.probes();
        }
    }

    /// Halves the refused objects of a write, or sets them aside.
    fn narrow(
        &mut self,
        write: &Arc<PendingWrite>,
        mut objects: Objects,
        words: &str,
        effects: &mut Vec<Effect>,
    ) {
        let search = &mut self.search;
        let may_split = search.credit > 0 || search.trials.is_empty();
        (search.credit, search.is_due, search.is_changed) =
            (search.credit.saturating_sub(1), true, true);
        match objects.iter().nth(objects.len() / 2).cloned() {
            Some(middle) if objects.len() > 1 && may_split => {
                for half in [objects.split_off(&middle), objects] {
                    search
                        .trials
                        .push_front(Trial::Part(Arc::clone(write), half));
                }
            }
            // It was evicted during the push, and the next cycle drops it.
            _ if self.evictions.contains(write.id) => {}
            _ => self.set_aside(write, &objects, words, effects),
        }
    }

    /// Returns a few pushes that lack some of the refused write: the newest, and others in each attempt.
    fn probes(&self) -> VecDeque<Trial> {
        let (mut seen, mut parts, mut corrected) = (BTreeSet::new(), Vec::new(), None);
        for (at, write) in self.writes.pending.iter().enumerate() {
            let key = &write.target.key;
            let new: Objects = Self::objects_of(write)
                .filter(|id| seen.insert((key, *id)))
                .cloned()
                .collect();
            if let Some(id) = write
                .objects
                .iter()
                .find(|it| !new.contains(it) && write.source == WriteSource::Live)
            {
                corrected = Some(Trial::LastValues(key.clone(), id.clone()));
            }
            let part = |objects| Trial::Part(Arc::clone(write), objects);
            if at == 0 && write.objects.len() > 1 {
                parts.extend(
                    write
                        .objects
                        .iter()
                        .map(|it| part(Objects::from([it.clone()]))),
                );
            } else if at > 0
                && (write.objects.is_empty() || write.objects.iter().any(|it| new.contains(it)))
            {
                // It may have a refused object of its own.
                let alone = write
                    .objects
                    .iter()
                    .filter(|it| new.len() > 1 && new.contains(it));
                parts.extend(alone.map(|it| part(Objects::from([it.clone()]))));
                parts.push(part(new));
            }
        }
        let newest = parts.pop();
        let attempt = self.retry.as_ref().map_or(0, |it| it.attempts as usize - 1);
        let first = (2 * attempt).checked_rem(parts.len()).unwrap_or(0);
        parts.rotate_left(first);
        corrected
            .into_iter()
            .chain(parts.into_iter().take(2))
            .chain(newest)
            .collect()
    }

    fn end_trial(
        &mut self,
        now: Now,
        running: Running,
        mut outcome: CycleOutcome,
        effects: &mut Vec<Effect>,
    ) {
        let (retry, words) = (self.retry.clone(), outcome.refused.take());
        if outcome.published.is_some() {
            self.take_trial(now, running, outcome, effects);
            // The refusal is reported until the rest is pushed or set aside.
            self.retry = retry;
            (self.search.credit, self.search.is_due) = (MAX_REFUSALS, true);
            if !self.search.is_splitting {
                self.search.trials.clear();
            }
            return;
        }
        outcome.drafts.clear();
        outcome.replayed.clear();
        outcome.cycle_error.take_if(|_| words.is_some());
        let words = words
            .or_else(|| Some(self.search.refusal.clone()?.0))
            .unwrap_or_default();
        if outcome.cycle_error.is_some() || !outcome.landed.is_empty() {
            // If it has landed unanswered, the backlog finds its content on the branch.
            let sent = outcome
                .cycle_error
                .as_mut()
                .and_then(|it| it.unanswered.as_mut());
            let may_have_landed = sent.map(|it| it.through = None).is_some();
            self.take_outcome(now, outcome, effects);
            self.search = Search {
                is_changed: true,
                ..Search::default()
            };
            // Earlier values must not follow the last ones.
            if let Trial::LastValues(key, id) = running.trial
                && let Some(write) = self
                    .writes_of(&key, &id)
                    .first()
                    .filter(|_| may_have_landed)
            {
                self.set_aside(write, &Objects::from([id]), &words, effects);
            }
            return;
        }
        let unanswered = self.unanswered.clone();
        self.take_outcome(now, outcome, effects);
        (self.retry, self.unanswered, self.trusted) = (retry, unanswered, false);
        if let (Trial::Part(write, objects), true) = (running.trial, self.search.is_splitting) {
            self.narrow(&write, objects, &words, effects);
        }
    }

    /// Takes what a trial has published out of the backlog.
    fn take_trial(
        &mut self,
        now: Now,
        running: Running,
        outcome: CycleOutcome,
        effects: &mut Vec<Effect>,
    ) {
        match &running.trial {
            Trial::Part(write, objects) if running.pending.iter().any(|it| it.id == PART) => {
                self.cut(write.id, objects);
            }
            Trial::Part(write, _) => self.writes.remove(write.id),
            Trial::LastValues(key, id) => {
                if let Some((from, to)) = running.save {
                    self.saves.renumber(from, to);
                }
                self.changes.note_replaced(
                    running.drafts.iter().rev().skip(1).map(|it| &it.numbers),
                    &running.replaced,
                );
                let writes = self.writes_of(key, id);
                self.take_out(key, &writes, &Objects::from([id.clone()]), SAVE_REPLACED);
                if let Some(target) = self
                    .targets
                    .get_mut(key)
                    .filter(|_| writes.iter().any(|it| it.source == WriteSource::Resync))
                {
                    target.request_write_of(id);
                }
                running.drafts.iter().for_each(|it| self.await_deferred(it));
            }
        }
        // A publication covers every pending write up to its last one.
        let backlog = std::mem::replace(&mut self.writes.pending, running.pending.into());
        self.writes.drafts.extend(running.drafts);
        self.take_outcome(now, outcome, effects);
        self.writes.pending = backlog;
    }
}
