//! A simulated remote, journal and clock around the state machine.

use super::*;

/// The state machine with a simulated remote, journal and clock.
pub(super) struct Simulation {
    pub(super) state: BranchState,
    pub(super) now: Now,
    /// Whether other branches hold all permits of the host.
    host_busy: bool,
    pub(super) permit_requested: bool,
    pub(super) running: Option<CycleRequest>,
    /// Commits on the remote, oldest first, with the write that each came from.
    pub(super) remote: Vec<RemoteCommit>,
    /// The retained documents that a cycle reports.
    pub(super) retained: BTreeSet<ResourceId>,
    pub(super) stopped: Option<usize>,
    pub(super) announced: Vec<CommitId>,
    pub(super) record: Vec<(Now, Event, Vec<Effect>)>,
    /// Accepted changes that are not settled, as a journal keeps them.
    pub(super) unsettled: BTreeMap<DeliveryNumber, RecoveredDelivery>,
    /// Accepted changes that were dropped.
    pub(super) dropped: Vec<(DropReason, u64)>,
    pub(super) announced_drops: u64,
    sent: Vec<Sent>,
    /// Saves that are not settled.
    pub(super) saves: BTreeMap<DeliveryNumber, crate::save::AcceptedSave>,
    pub(super) accepted: DeliveryNumber,
    /// The number of restarts so far.
    pub(super) kills: u64,
    pub(super) reports: outcomes::Reports,
}

/// A commit, the write that it came from, and the version of each object that it holds.
type RemoteCommit = (CommitId, WriteId, Vec<(String, String)>);

/// How a cycle ends.
#[derive(Debug, Clone, Copy)]
pub(super) enum End {
    Works,
    Unreachable,
    /// The push landed and the answer was lost.
    LandedUnanswered,
    /// The push did not land and the answer was lost.
    LostUnanswered,
    BreaksDown,
    /// The local store is damaged, and is dropped.
    StoreFails,
}

impl Simulation {
    pub(super) fn new_state() -> BranchState {
        let identity = BranchIdentity {
            key: GitBranchKey::new(
                Namespace::new("team-a").unwrap(),
                ObjectName::new("live").unwrap(),
            ),
            repository: RepositoryUrl::new("https://git.example.com/x.git")
                .unwrap()
                .id(),
            branch: BranchName::new("main").unwrap(),
            parent: None,
        };
        BranchState::new(identity, settings(), Signature::default())
    }

    pub(super) fn new() -> Self {
        let mut sim = Self {
            state: Self::new_state(),
            now: Now {
                monotonic: 1_000,
                wall: 1_700_000_000_000,
            },
            host_busy: false,
            permit_requested: false,
            running: None,
            remote: Vec::new(),
            retained: BTreeSet::new(),
            stopped: None,
            announced: Vec::new(),
            record: Vec::new(),
            unsettled: BTreeMap::new(),
            dropped: Vec::new(),
            announced_drops: 0,
            saves: BTreeMap::new(),
            sent: Vec::new(),
            accepted: DeliveryNumber::default(),
            kills: 0,
            reports: outcomes::Reports::default(),
        };
        sim.feed(Event::Deadline);
        sim.send(config("a"));
        sim.send(config("b"));
        sim
    }

    /// Returns an idle simulation after its first cycle.
    pub(super) fn settled() -> Self {
        let mut sim = Self::new();
        while sim.running.is_some() {
            sim.end_cycle(End::Works);
        }
        sim
    }

    pub(super) fn send(&mut self, mut message: BranchMessage) {
        let arrived = self.now;
        if let BranchMessage::Deliver(accepted) = &mut message {
            self.accepted = self.accepted.next();
            accepted.number = self.accepted;
            let kept = RecoveredDelivery {
                number: accepted.number,
                folder: self.state.folder_of(&accepted.delivery.target),
                base: self.state.known_tip(),
                arrived: arrived.wall,
                delivery: accepted.delivery.clone(),
            };
            self.unsettled.insert(accepted.number, kept);
        }
        self.feed(Event::Received { arrived, message });
    }

    /// Simulates a kill before or after the push lands, and a restart from the journal.
    pub(super) fn kill(&mut self, after_the_push: bool) {
        if let Some(request) = self.running.take()
            && after_the_push
        {
            self.outcome(&request, End::Works);
        }
        self.kills += 1;
        self.permit_requested = false;
        self.state = Self::new_state();
        self.record.clear();
        let live = |number: &DeliveryNumber| {
            self.unsettled.contains_key(number) || self.saves.contains_key(number)
        };
        self.sent
            .retain(|sent| sent.numbers.iter().any(|number| live(&number)));
        self.feed(Event::Recovered {
            deliveries: self.unsettled.values().cloned().collect(),
            sent: self.sent.clone(),
            saves: self.saves.values().cloned().collect(),
        });
        self.send(config("a"));
        self.send(config("b"));
    }

    pub(super) fn feed(&mut self, event: Event) {
        let bare = without_content(&event);
        let effects = self.reports.step(&mut self.state, self.now, event);
        self.record
            .push((self.now, bare, effects_without_content(&effects)));
        for effect in effects {
            match effect {
                Effect::RequestPermit => {
                    assert!(!self.permit_requested, "two turns at once");
                    assert!(self.running.is_none(), "a turn during a cycle");
                    self.permit_requested = true;
                }
                Effect::RunCycle(request) => {
                    assert!(self.running.is_none(), "two cycles at once");
                    for draft in &request.drafts {
                        one_author_and_target(draft);
                    }
                    self.running = Some(*request);
                }
                Effect::Announce(occurrence) => match *occurrence {
                    Occurrence::Published { commit, .. } => self.announced.push(commit),
                    Occurrence::Dropped { dropped, .. } => self.announced_drops += dropped.count,
                    _ => {}
                },
                Effect::Settle(settled) => {
                    for number in settled.iter().flat_map(|settled| settled.numbers.iter()) {
                        let known = self.unsettled.remove(&number).map(drop);
                        let known = known.or(self.saves.remove(&number).map(drop));
                        assert!(known.is_some(), "{number:?} is settled twice");
                    }
                }
                Effect::Dropped(dropped) => self.dropped.push((dropped.why, dropped.count)),
                Effect::Stopped { unpublished } => self.stopped = Some(unpublished),
            }
        }
        if self.permit_requested && !self.host_busy {
            self.permit_requested = false;
            self.feed(Event::PermitGranted);
        }
    }

    /// Sets whether other branches hold all permits of the host.
    pub(super) fn set_host_busy(&mut self, host_busy: bool) {
        self.host_busy = host_busy;
        if self.permit_requested && !host_busy {
            self.permit_requested = false;
            self.feed(Event::PermitGranted);
        }
    }

    /// Advances the clock, firing each deadline.
    pub(super) fn advance(&mut self, millis: Millis) {
        let until = self.now.after(millis);
        loop {
            let due = self
                .state
                .next_deadline()
                .filter(|at| *at <= until.monotonic);
            let Some(at) = due else { break };
            self.now = self.now.after(at.saturating_sub(self.now.monotonic));
            let before = (self.state.next_deadline(), self.running.is_some());
            self.feed(Event::Deadline);
            if (self.state.next_deadline(), self.running.is_some()) == before {
                break;
            }
        }
        self.now = Now {
            monotonic: until.monotonic.max(self.now.monotonic),
            wall: until.wall.max(self.now.wall),
        };
    }

    pub(super) fn tip(&self) -> Option<CommitId> {
        self.remote.last().map(|(commit, ..)| commit.clone())
    }

    pub(super) fn end_cycle(&mut self, end: End) {
        let Some(request) = self.running.take() else {
            return;
        };
        if let End::BreaksDown = end {
            return self.feed(Event::CycleLost);
        }
        let outcome = self.outcome(&request, end);
        self.feed(Event::CycleDone(Box::new(outcome)));
    }

    /// Simulates a cycle with numbered commits.
    pub(super) fn outcome(&mut self, request: &CycleRequest, end: End) -> CycleOutcome {
        let mut outcome = CycleOutcome::default();
        if let End::Unreachable = end {
            outcome.cycle_error = Some(cycle_error(None));
            return outcome;
        }
        if let End::StoreFails = end {
            let kind = status_store::PublicationErrorKind::Store;
            outcome.cycle_error = Some(CycleError {
                kind,
                ..cycle_error(None)
            });
            return outcome;
        }
        outcome.base = Some(ProvedBase {
            commit: self.tip(),
            by: ProvedBy::Fetch,
            parent: None,
        });
        let mut pending: Vec<PendingWrite> = request
            .pending
            .iter()
            .map(|write| PendingWrite::clone(write))
            .collect();
        for sent in &request.unanswered {
            let landed = self
                .remote
                .iter()
                .find(|(commit, ..)| *commit == sent.commit);
            let Some((_, through, _)) = landed else {
                continue;
            };
            let through = *through;
            pending.retain(|write| write.id > through);
            outcome.published = Some(Published {
                tip: sent.commit.clone(),
                through,
                by: ProvedBy::Fetch,
            });
        }
        for doubtful in &request.doubtful {
            if self
                .remote
                .iter()
                .any(|(commit, ..)| *commit == doubtful.commit)
            {
                outcome.landed.insert(doubtful.commit.clone());
            }
        }
        for draft in &request.drafts {
            let write = made(draft, self.kills);
            outcome.drafts.push(DraftOutcome {
                id: draft.id,
                result: DraftResult::Classified(Box::new(DraftPlan {
                    findings: crate::applier::Findings::default(),
                    details: crate::cycle::Details::default(),
                    tally: Tally::default(),
                    write: Some(write.clone()),
                    refused: BTreeMap::new(),
                    retained: self.retained.clone(),
                })),
            });
            pending.push(write);
        }
        if !request.publish || pending.is_empty() {
            return outcome;
        }
        let last = pending[pending.len() - 1].clone();
        let mut numbers = Numbers::default();
        pending
            .iter()
            .for_each(|write| numbers.extend(&write.numbers));
        let saves = request.saves.iter().filter_map(|save| {
            let write = pending.iter().find(|write| write.id == save.write)?;
            numbers.insert(save.accepted.number);
            let (uid, outcome) = (save.accepted.save.uid.clone(), save.outcome(Some(write)));
            Some(crate::save::SentSave { uid, outcome })
        });
        let saves = saves.collect();
        self.sent.push(Sent {
            windows: Vec::new(),
            commit: last.commit.clone(),
            on: self.tip(),
            numbers,
            saves,
        });
        if !matches!(end, End::LostUnanswered) {
            for write in &pending {
                let holds = write.actions.upserts.iter();
                let holds = holds.map(|object| {
                    (
                        format!("{} {}", write.target.key.name, object.id()),
                        object.resource_version().to_owned(),
                    )
                });
                self.remote
                    .push((write.commit.clone(), write.id, holds.collect()));
            }
        }
        if let End::Works = end {
            outcome.published = Some(Published {
                tip: last.commit.clone(),
                through: last.id,
                by: ProvedBy::Push,
            });
            outcome.base = Some(ProvedBase {
                commit: Some(last.commit),
                by: ProvedBy::Push,
                parent: None,
            });
        } else {
            outcome.cycle_error = Some(cycle_error(Some(Unanswered {
                commit: last.commit,
                on: None,
                through: Some(last.id),
            })));
        }
        outcome
    }
}

fn one_author_and_target(draft: &Draft) {
    if let DraftKind::Window { author, entries } = &draft.kind {
        assert!(
            entries
                .iter()
                .all(|entry| entry.author == *author && entry.target == draft.target.key)
        );
        let mut ids: Vec<_> = entries.iter().map(Delivery::object_id).collect();
        ids.sort();
        ids.dedup();
        assert_eq!(ids.len(), entries.len(), "one entry for each object");
    }
}

pub(super) fn made(draft: &Draft, kills: u64) -> PendingWrite {
    let upserts = match &draft.kind {
        DraftKind::Window { entries, .. } => entries
            .iter()
            .filter_map(|entry| match &entry.change {
                Change::Upsert { object, .. } => Some(Arc::clone(object)),
                Change::Remove { .. } => None,
            })
            .collect(),
        DraftKind::Resync(snapshot) => snapshot
            .objects
            .iter()
            .map(|object| Arc::new(Arc::clone(object).into()))
            .collect(),
    };
    let actions = DecidedActions {
        upserts,
        ..DecidedActions::default()
    };
    PendingWrite {
        results: Arc::default(),
        window: None,
        was_fresh: false,
        added: std::collections::BTreeSet::new(),
        message_fell_back: false,
        message_input: None,
        overwritten: Vec::new(),
        id: draft.id,
        target: Arc::clone(&draft.target),
        closed_at: draft.closed_at,
        author: draft.author(),
        message: "m".to_owned(),
        objects: actions
            .upserts
            .iter()
            .map(|object| object.id().clone())
            .collect(),
        actions,
        source: draft.source(),
        collections: draft.collections(),
        types: draft.types(),
        commit: CommitId::new(format!("{:08x}{:032x}", kills, draft.id.0)).unwrap(),
        numbers: draft.numbers.clone(),
        bytes: draft.bytes,
    }
}
