//! The state machine against a simulated remote and a manual clock.

mod checkpoints;
mod controller_owned;
mod eviction;
mod outcomes;
mod refused;
mod refused_folder;
mod saves;
mod shutdown;
mod unwritten;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::DecidedActions;
use model::sanitize::sanitize;
use model::{
    Author, Change, Collection, Delivery, FolderPath, GitBranchKey, Identity, Layout, LiveObject,
    Namespace, ObjectName, Operation, RepositoryUrl, ResourceId, Scope, Selector, ServedType,
    Snapshot, TargetKey, TypeId,
};
use proptest::prelude::*;
use status_store::{FolderState, LayoutView, ProvedBy, Publication, PublicationErrorKind};

use super::*;
use crate::cycle::{
    CycleError, CycleOutcome, CycleRequest, DraftOutcome, DraftResult, FolderScan, ProvedBase,
    Published, Tally, Unanswered, Verdict,
};
use crate::effect::{DropReason, Occurrence};
use crate::journal::{DeliveryNumber, Numbers, RecoveredDelivery, Sent};
use crate::message::{Accepted, CommitWindow, TargetConfig};
use crate::record::{effects_without_content, without_content};

pub(crate) fn settings() -> Settings {
    Settings {
        buffer_limit: 64 * 1024,
        item_charge: 1024,
        push_cooldown: 5_000,
        retry_first: 10_000,
        retry_longest: 300_000,
        refresh_interval: Some(600_000),
        cycle_budget: 300_000,
        jitter_seed: 7,
    }
}

fn target(name: &str) -> TargetKey {
    TargetKey::new(
        Namespace::new("team-a").unwrap(),
        ObjectName::new(name).unwrap(),
    )
}

fn config(name: &str) -> BranchMessage {
    BranchMessage::ConfigureTarget(Box::new(TargetConfig {
        coordination: None,
        prune_limit: None,
        capture: std::sync::Arc::default(),
        key: target(name),
        folder: FolderPath::new(name).unwrap(),
        window: CommitWindow {
            idle: 5_000,
            longest: 60_000,
        },
        prune: manifests::PruneMode::OnEvent,
        serialize_namespace: None,
        source_namespaces: BTreeSet::new(),
        placement: manifests::Placement::default(),
        kustomize: manifests::kustomize::WriteOptions::default(),
        cluster: String::new(),
        wording: crate::commit_message::MessageTemplates::default(),
        encryption: None,
        suspended: false,
    }))
}

fn collection() -> Collection {
    Collection {
        type_id: TypeId::new("", "configmaps"),
        scope: Scope::Namespace(Namespace::new("team-a").unwrap()),
        selector: Selector::everything(),
    }
}

fn object(name: &str, version: u64) -> Arc<model::DesiredObject> {
    let served = ServedType {
        type_id: TypeId::new("", "configmaps"),
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    };
    let value = serde_json::json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "team-a", "resourceVersion": version.to_string()},
        "data": {"version": version.to_string()},
    });
    let live = LiveObject {
        served: Arc::new(served),
        value: value.as_object().unwrap().clone(),
    };
    Arc::new(sanitize(&live).unwrap())
}

fn author(name: &str) -> Author {
    Author::Actor(Identity {
        username: name.to_owned(),
        display_name: None,
        email: None,
        impersonated_by: None,
        is_mapped: false,
        groups: model::Groups::default(),
    })
}

fn delivery(to: &str, name: &str, version: u64, by: &str) -> BranchMessage {
    let delivery = Delivery {
        writer: model::Writer::User,
        target: target(to),
        collection: collection(),
        change: Change::Upsert {
            object: Arc::new(object(name, version).into()),
            operation: Operation::Update,
        },
        author: author(by),
        recovered: None,
        objection: None,
        owner: None,
    };
    // The simulation assigns the number on acceptance.
    let number = DeliveryNumber::default();
    BranchMessage::Deliver(Box::new(Accepted { number, delivery }))
}

/// The state machine with a simulated remote, journal and clock.
struct Simulation {
    state: BranchState,
    now: Now,
    /// Whether other branches hold all permits of the host.
    host_busy: bool,
    permit_requested: bool,
    running: Option<CycleRequest>,
    /// Commits on the remote, oldest first, with the write that each came from.
    remote: Vec<RemoteCommit>,
    /// The retained documents that a cycle reports.
    retained: BTreeSet<ResourceId>,
    stopped: Option<usize>,
    announced: Vec<CommitId>,
    record: Vec<(Now, Event, Vec<Effect>)>,
    /// Accepted changes that are not settled, as a journal keeps them.
    unsettled: BTreeMap<DeliveryNumber, RecoveredDelivery>,
    /// Accepted changes that were dropped.
    dropped: Vec<(DropReason, u64)>,
    announced_drops: u64,
    sent: Vec<Sent>,
    /// Saves that are not settled.
    saves: BTreeMap<DeliveryNumber, crate::save::AcceptedSave>,
    accepted: DeliveryNumber,
    /// The number of restarts so far.
    kills: u64,
    reports: outcomes::Reports,
}

/// A commit, the write that it came from, and the version of each object that it holds.
type RemoteCommit = (CommitId, WriteId, Vec<(String, String)>);

/// How a cycle ends.
#[derive(Debug, Clone, Copy)]
enum End {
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
    fn new_state() -> BranchState {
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

    fn new() -> Self {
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
    fn settled() -> Self {
        let mut sim = Self::new();
        while sim.running.is_some() {
            sim.end_cycle(End::Works);
        }
        sim
    }

    fn send(&mut self, mut message: BranchMessage) {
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
    fn kill(&mut self, after_the_push: bool) {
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

    fn feed(&mut self, event: Event) {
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
    fn set_host_busy(&mut self, host_busy: bool) {
        self.host_busy = host_busy;
        if self.permit_requested && !host_busy {
            self.permit_requested = false;
            self.feed(Event::PermitGranted);
        }
    }

    /// Advances the clock, firing each deadline.
    fn advance(&mut self, millis: Millis) {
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

    fn tip(&self) -> Option<CommitId> {
        self.remote.last().map(|(commit, ..)| commit.clone())
    }

    fn end_cycle(&mut self, end: End) {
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
    fn outcome(&mut self, request: &CycleRequest, end: End) -> CycleOutcome {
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
                result: DraftResult::Classified(Box::new(Verdict {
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

fn made(draft: &Draft, kills: u64) -> PendingWrite {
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

fn cycle_error(unanswered: Option<Unanswered>) -> CycleError {
    CycleError {
        kind: PublicationErrorKind::Unreachable,
        message: "no answer".to_owned(),
        not_before: None,
        unanswered,
    }
}

#[test]
fn an_idle_window_closes_and_its_write_is_published() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(4_999);
    sim.send(delivery("a", "y", 1, "alice"));
    sim.advance(4_999);
    assert!(
        sim.running.is_none(),
        "the second change restarted the silence"
    );
    sim.advance(2);
    let request = sim.running.clone().unwrap();
    assert!(request.trusted && request.publish && !request.ls_remote);
    assert_eq!(request.drafts.len(), 1);
    sim.end_cycle(End::Works);
    assert_eq!(sim.announced.len(), 1);
    assert!(sim.unsettled.is_empty());
    assert_eq!(
        sim.state.view().last_push.unwrap().commit,
        sim.tip().unwrap()
    );
}

#[test]
fn a_refusal_under_outdated_settings_requests_a_resync() {
    let mut sim = Simulation::settled();
    sim.snapshot(None, &[]);
    sim.drain();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(5_001);
    let draft = sim.running.clone().unwrap().drafts[0].id;
    let BranchMessage::ConfigureTarget(mut changed) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    changed.encryption = Some("for somebody".to_owned());
    sim.send(BranchMessage::ConfigureTarget(changed));
    let id = object("x", 1).id().clone();
    let refusal = model::Refusal {
        code: model::RefusalCode::EncryptionNotConfigured,
        issue: None,
        scope: model::RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: model::Actor::Platform,
        message: "no encryption is configured".to_owned(),
        remedy: "configure it".to_owned(),
        waits: false,
    };
    let outcome = CycleOutcome {
        drafts: vec![DraftOutcome {
            id: draft,
            result: DraftResult::Classified(Box::new(Verdict {
                findings: crate::applier::Findings::default(),
                details: crate::cycle::Details::default(),
                write: None,
                refused: BTreeMap::from([(id, refusal)]),
                retained: BTreeSet::new(),
                tally: Tally::default(),
            })),
        }],
        ..CycleOutcome::default()
    };
    sim.running = None;
    sim.feed(Event::CycleDone(Box::new(outcome)));
    let view = sim.state.view();
    assert_eq!(view.targets[&target("a")].resync_needed, [collection()]);
}

#[test]
fn continuous_activity_closes_a_window_at_its_maximum_duration() {
    let mut sim = Simulation::settled();
    for version in 0..20 {
        sim.send(delivery("a", "x", version, "alice"));
        sim.advance(4_000);
    }
    assert!(
        sim.running.is_some(),
        "80 seconds of changes every 4 seconds"
    );
}

#[test]
fn another_author_or_target_closes_the_window_first() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(delivery("a", "x", 2, "bob"));
    let request = sim.running.clone().unwrap();
    assert_eq!(request.drafts.len(), 1);
    sim.send(delivery("b", "x", 3, "bob"));
    sim.end_cycle(End::Works);
    assert_eq!(sim.running.clone().unwrap().drafts.len(), 1);
}

#[test]
fn pushes_are_rate_limited_and_pending_writes_are_reported() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(5_000);
    sim.end_cycle(End::Works);
    sim.send(delivery("a", "x", 2, "alice"));
    sim.send(delivery("b", "x", 2, "alice"));
    let request = sim.running.clone().unwrap();
    assert!(!request.publish, "the cooldown runs");
    sim.end_cycle(End::Works);
    assert_eq!(sim.state.view().pending.len(), 1);
    sim.advance(5_000);
    assert!(sim.running.clone().unwrap().publish);
}

#[test]
fn failures_are_retried_with_backoff_and_lose_nothing() {
    let mut sim = Simulation::new();
    sim.end_cycle(End::Unreachable);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    assert!(sim.running.is_none(), "a change does not hurry the retry");
    let Publication::Failing {
        attempts: 1,
        retry_at,
        ..
    } = sim.state.view().publication
    else {
        panic!("{:?}", sim.state.view().publication)
    };
    assert!((9_000..=11_000).contains(&(retry_at - 1_700_000_000_000)));
    sim.advance(6_000);
    sim.end_cycle(End::Unreachable);
    sim.advance(25_000);
    assert!(!sim.running.clone().unwrap().trusted);
    sim.end_cycle(End::Works);
    assert_eq!(sim.announced.len(), 1);
    assert_eq!(sim.state.view().publication, Publication::Healthy);
}

#[test]
fn a_store_failure_is_retried_at_once_and_then_with_backoff() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    sim.end_cycle(End::StoreFails);
    let again = sim.running.clone().unwrap();
    assert!(!again.trusted, "nothing of the old one is believed");
    sim.end_cycle(End::StoreFails);
    assert!(sim.running.is_none(), "the second time it waits");
    sim.advance(25_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.announced.len(), 1);
}

#[test]
fn a_failed_poll_is_retried_without_new_changes() {
    let mut sim = Simulation::new();
    while sim.running.is_some() {
        sim.end_cycle(End::Unreachable);
    }
    for _ in 0..3 {
        sim.advance(330_000);
        assert!(
            sim.running.clone().unwrap().ls_remote,
            "the schedule goes on"
        );
        sim.end_cycle(End::Unreachable);
    }
    sim.advance(330_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.state.view().publication, Publication::Healthy);
}

#[test]
fn a_change_that_arrives_while_stopping_is_published_too() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.feed(Event::ShutDown);
    sim.send(delivery("a", "y", 1, "alice"));
    sim.end_cycle(End::Works);
    sim.end_cycle(End::Works);
    assert_eq!((sim.stopped, sim.announced.len()), (Some(0), 2));
}

#[test]
fn a_new_credential_is_tried_at_once() {
    let mut sim = Simulation::new();
    sim.end_cycle(End::Unreachable);
    assert!(sim.running.is_none());
    sim.send(BranchMessage::Refresh);
    assert!(sim.running.is_none());
    sim.send(BranchMessage::CredentialChanged);
    assert!(sim.running.is_some());
}

#[test]
fn intake_pauses_while_the_buffer_is_full_and_resumes_afterwards() {
    let mut sim = Simulation::new();
    sim.end_cycle(End::Unreachable);
    for version in 0..80 {
        sim.send(delivery("a", &format!("x{version}"), version, "alice"));
    }
    assert_eq!(sim.state.intake(), IntakeState::Paused);
    sim.advance(12_000);
    sim.end_cycle(End::Works);
    sim.advance(10_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.state.intake(), IntakeState::Open);
    assert_eq!(sim.state.view().buffered_bytes, 0);
}

#[test]
fn a_push_notice_closes_the_window_and_polls_the_remote() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::PushNotice);
    let request = sim.running.clone().unwrap();
    assert!(request.ls_remote);
    assert_eq!(request.drafts.len(), 1);
}

#[test]
fn an_idle_branch_is_polled_after_the_interval() {
    let mut sim = Simulation::settled();
    sim.advance(599_000);
    assert!(sim.running.is_none());
    sim.advance(2_000);
    assert!(sim.running.clone().unwrap().ls_remote);
}

#[test]
fn a_retiring_branch_retries_until_its_budget_ends() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::Retire);
    sim.end_cycle(End::Unreachable);
    assert_eq!(sim.stopped, None);
    for _ in 0..20 {
        sim.advance(60_000);
        sim.end_cycle(End::Unreachable);
    }
    assert_eq!(sim.stopped, Some(1));
}

#[test]
fn a_cycle_request_is_built_when_the_permit_is_granted() {
    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    assert!(sim.running.is_none());
    let BranchMessage::ConfigureTarget(mut suspended) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    suspended.suspended = true;
    sim.send(BranchMessage::ConfigureTarget(suspended));
    sim.send(BranchMessage::CredentialChanged);
    sim.send(delivery("b", "y", 2, "bob"));
    sim.advance(6_000);
    sim.set_host_busy(false);
    let request = sim.running.clone().unwrap();
    assert_eq!(request.drafts.len(), 2, "bob's as well");
    assert!(!request.trusted, "the new credential is tried");
    let is_suspended = |key: &str| {
        let config = request
            .targets
            .iter()
            .find(|config| config.key == target(key));
        config.unwrap().suspended
    };
    assert!(is_suspended("a") && !is_suspended("b"));
}

#[test]
fn a_long_permit_wait_is_reported_unless_a_failure_is() {
    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    let asked = sim.now.wall - 1_000;
    assert_eq!(sim.state.view().publication, Publication::Healthy);
    sim.advance(9_000);
    let waits = Publication::Waiting { since: asked };
    assert_eq!(sim.state.view().publication, waits);
    assert_eq!(sim.state.next_deadline(), None, "told once");
    sim.set_host_busy(false);
    assert_eq!(sim.state.view().publication, Publication::Healthy);
    sim.end_cycle(End::Unreachable);
    sim.set_host_busy(true);
    sim.advance(60_000);
    let view = sim.state.view();
    assert!(matches!(view.publication, Publication::Failing { .. }));
}

#[test]
fn an_idle_branch_stops_without_a_permit_and_a_busy_one_waits_within_its_budget() {
    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(BranchMessage::Refresh);
    assert!(sim.permit_requested);
    sim.feed(Event::ShutDown);
    assert_eq!(sim.stopped, Some(0));
    sim.set_host_busy(false);
    assert!(sim.running.is_none(), "a turn that comes too late");

    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.feed(Event::ShutDown);
    sim.advance(6_000);
    assert_eq!(sim.stopped, None);
    sim.advance(settings().cycle_budget);
    assert_eq!(sim.stopped, Some(1));

    // A retiring branch has no successor.
    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::Retire);
    sim.advance(2 * settings().cycle_budget);
    assert_eq!(sim.stopped, None);
    sim.set_host_busy(false);
    sim.end_cycle(End::Works);
    assert_eq!(sim.stopped, Some(0));
    assert_eq!(sim.remote.len(), 1);
}

#[test]
fn a_snapshot_closes_the_open_window_first() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::Snapshot(Box::new(Snapshot {
        target: target("a"),
        collection: collection(),
        served: Arc::clone(object("x", 1).served()),
        objects: vec![object("x", 2)],
        protected: Vec::new(),
        resource_version: "2".to_owned(),
        gap: None,
        has_complete_history: false,
    })));
    let request = sim.running.clone().unwrap();
    let _first = request
        .drafts
        .iter()
        .find(|draft| matches!(draft.kind, DraftKind::Window { .. }))
        .unwrap();
    sim.end_cycle(End::Works);
    if sim.running.is_some() {
        sim.end_cycle(End::Works);
    }
    sim.advance(6_000);
    sim.end_cycle(End::Works);
    let view = sim.state.view();
    assert_eq!(
        view.targets[&target("a")].collections[&collection()],
        status_store::CollectionProgress::Published
    );
}

/// Replays the serialized record on a fresh state machine.
fn replay_gives_the_same_effects(record: &[(Now, Event, Vec<Effect>)]) {
    let mut fresh = Simulation::new_state();
    for (now, event, effects) in record {
        let text = serde_json::to_string(event).unwrap();
        let again = fresh.step(*now, serde_json::from_str(&text).unwrap());
        assert_eq!(&effects_without_content(&again), effects);
    }
}

#[test]
fn a_kept_document_counts_until_its_object_is_back() {
    let mut sim = Simulation::settled();
    let kept = |sim: &Simulation| {
        let view = sim.state.view();
        let retention = view.targets[&target("a")].retention.clone();
        retention.map(|retention| retention.total())
    };
    assert_eq!(kept(&sim), None, "nothing is known before a snapshot");
    let ids = ["x", "y"].map(|name| object(name, 1).id().clone());
    sim.retained = ids.into();
    sim.send(BranchMessage::Snapshot(Box::new(Snapshot {
        target: target("a"),
        collection: collection(),
        served: Arc::clone(object("x", 1).served()),
        objects: Vec::new(),
        protected: Vec::new(),
        resource_version: "2".to_owned(),
        gap: None,
        has_complete_history: false,
    })));
    sim.advance(20_000);
    sim.end_cycle(End::Works);
    assert_eq!(kept(&sim), Some(2));
    sim.retained = BTreeSet::new();
    sim.send(delivery("a", "x", 3, "alice"));
    sim.advance(20_000);
    sim.end_cycle(End::Works);
    assert_eq!(kept(&sim), Some(1));
}

#[test]
fn a_layout_is_dated_by_its_last_change_not_the_last_scan() {
    let mut sim = Simulation::settled();
    let several = Layout::Ambiguous {
        roots: vec![
            FolderPath::new("a/x").unwrap(),
            FolderPath::new("a/y").unwrap(),
        ],
    };
    let started = sim.now.wall;
    for (layout, at, known, changed_after) in [
        (Some(Layout::Plain), None, None, None),
        (Some(Layout::Plain), Some("1"), Some("1"), None),
        (Some(Layout::Plain), Some("2"), Some("1"), None),
        (Some(several.clone()), Some("3"), Some("3"), Some(4_000)),
        (Some(several), Some("4"), Some("3"), Some(4_000)),
        (Some(Layout::Plain), Some("5"), Some("5"), Some(6_000)),
        (None, Some("6"), None, None),
        (Some(Layout::Plain), Some("7"), Some("7"), None),
    ] {
        sim.advance(1_000);
        let commit = |digit: &str| CommitId::new(digit.repeat(40)).unwrap();
        let scan = FolderScan {
            unmarked: Vec::new(),
            stale_recipients: None,
            exists: true,
            obstacle: None,
            broken: Vec::new(),
            overrides: Vec::new(),
            target: target("a"),
            commit: at.map(commit),
            state: FolderState::Accepted,
            layout: layout.clone(),
            removed: Vec::new(),
        };
        let outcome = CycleOutcome {
            folders: vec![scan],
            ..CycleOutcome::default()
        };
        sim.feed(Event::CycleDone(Box::new(outcome)));
        let expected = layout.map(|layout| LayoutView {
            layout,
            commit: known.map(commit),
            changed_at: changed_after.map(|after| started + after),
        });
        assert_eq!(sim.state.view().targets[&target("a")].layout, expected);
    }
    // Changing the folder resets the layout.
    let BranchMessage::ConfigureTarget(mut moved) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    moved.folder = FolderPath::new("elsewhere").unwrap();
    sim.send(BranchMessage::ConfigureTarget(moved));
    assert_eq!(sim.state.view().targets[&target("a")].layout, None);
}

#[test]
fn a_forgotten_collection_leaves_the_target_view() {
    let mut sim = Simulation::settled();
    sim.send(BranchMessage::Snapshot(Box::new(Snapshot {
        target: target("a"),
        collection: collection(),
        served: Arc::clone(object("x", 1).served()),
        objects: Vec::new(),
        protected: Vec::new(),
        resource_version: "2".to_owned(),
        gap: None,
        has_complete_history: false,
    })));
    assert_eq!(sim.state.view().targets[&target("a")].collections.len(), 1);
    sim.send(BranchMessage::ForgetCollection {
        target: target("a"),
        collection: collection(),
    });
    assert!(
        sim.state.view().targets[&target("a")]
            .collections
            .is_empty()
    );
}

#[derive(Debug, Clone)]
enum Action {
    Change { target: u8, name: u8, by: u8 },
    Pass(u64),
    End(u8),
    Notice,
    NewCredential,
    Crowd(bool),
    Kill { after_the_push: bool },
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let act = prop_oneof![
        6 => (0..2_u8, 0..4_u8, 0..2_u8).prop_map(|(target, name, by)| Action::Change { target, name, by }),
        4 => (1..20_000_u64).prop_map(Action::Pass),
        5 => (0..6_u8).prop_map(Action::End),
        1 => Just(Action::Notice),
        1 => Just(Action::NewCredential),
        2 => any::<bool>().prop_map(Action::Crowd),
        1 => any::<bool>().prop_map(|after_the_push| Action::Kill { after_the_push }),
    ];
    proptest::collection::vec(act, 1..80)
}

#[test]
fn recovered_writes_wait_a_limited_time_for_their_target() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.kills += 1;
    sim.state = Simulation::new_state();
    sim.feed(Event::Recovered {
        deliveries: sim.unsettled.values().cloned().collect(),
        sent: Vec::new(),
        saves: Vec::new(),
    });
    sim.end_cycle(End::Works);
    sim.advance(3_000_000);
    assert_eq!(sim.unsettled.len(), 1, "its target may come back");
    assert_eq!(sim.state.view().pending[0].objects, 1);
    sim.advance(700_000);
    assert!(sim.unsettled.is_empty());
    assert_eq!(sim.dropped, [(DropReason::TargetMissing, 1)]);
    sim.send(config("a"));
    sim.advance(10_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.remote, []);
}

#[test]
fn changes_keep_their_windows_across_a_kill_with_unconfirmed_pushes() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    sim.end_cycle(End::LostUnanswered);
    for version in 2..=7 {
        if version == 5 {
            sim.kill(false);
        }
        sim.send(delivery("a", "x", version, "alice"));
        sim.advance(1_000);
        sim.send(delivery("a", "y", version, "alice"));
        sim.advance(6_000);
    }
    for _ in 0..4 {
        sim.end_cycle(End::Works);
        sim.advance(20_000);
    }
    let sizes = sim.remote.iter().map(|(_, _, objects)| objects.len());
    assert_eq!(sizes.collect::<Vec<_>>(), [1, 2, 2, 2, 2, 2, 2]);
}

#[test]
fn recovered_writes_are_not_written_to_a_changed_folder() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    for kept in sim.unsettled.values_mut() {
        kept.folder = Some(FolderPath::new("elsewhere").unwrap());
    }
    sim.kill(false);
    assert!(sim.unsettled.is_empty());
    assert_eq!(sim.dropped, [(DropReason::FolderChanged, 1)]);
    sim.advance(20_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.remote, []);
}

#[test]
fn a_change_redelivered_after_a_restart_is_not_written_twice() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(delivery("a", "x", 2, "bob"));
    sim.kill(false);
    for version in [1, 2] {
        sim.send(delivery("a", "x", version, "somebody"));
    }
    for _ in 0..4 {
        sim.advance(20_000);
        sim.end_cycle(End::Works);
    }
    assert!(sim.unsettled.is_empty());
    assert_eq!(sim.remote.len(), 2, "alice's and bob's: {:?}", sim.remote);
}

#[test]
fn nothing_is_planned_until_every_unconfirmed_push_is_resolved() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(delivery("a", "x", 2, "bob"));
    sim.advance(6_000);
    sim.kill(true);
    let request = sim.running.clone().unwrap();
    assert_eq!(request.doubtful.len(), 1);
    assert!(request.drafts.is_empty() && request.targets.is_empty());
    sim.send(delivery("a", "x", 3, "carol"));
    let folders = sim.unsettled.values().map(|kept| kept.folder.as_ref());
    assert!(
        folders.into_iter().all(|folder| folder.is_some()),
        "each is written down with its folder"
    );
    assert_eq!(
        sim.state.view().pending.len(),
        2,
        "what is in doubt, and carol's"
    );
    sim.end_cycle(End::Unreachable);
    sim.advance(60_000);
    assert_eq!(
        sim.running.clone().unwrap().doubtful.len(),
        1,
        "asked again"
    );
    for _ in 0..4 {
        sim.end_cycle(End::Works);
        sim.advance(20_000);
    }
    assert_eq!(sim.remote.len(), 3, "{:?}", sim.remote);
    assert!(sim.unsettled.is_empty());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// After any failures and kills, once the remote recovers: every object's last change is published, in order and
    /// once, each is reported once, and the journal is empty.
    #[test]
    fn no_write_is_lost_or_published_twice_and_order_is_kept(actions in actions()) {
        let mut sim = Simulation::new();
        let mut last: BTreeMap<(String, String), u64> = BTreeMap::new();
        let mut version = 0;
        for act in actions {
            match act {
                Action::Change { target, name, by } => {
                    version += 1;
                    let target = if target == 0 { "a" } else { "b" };
                    let name = format!("x{name}");
                    let by = if by == 0 { "alice" } else { "bob" };
                    sim.send(delivery(target, &name, version, by));
                    last.insert((target.to_owned(), name), version);
                }
                Action::Pass(millis) => sim.advance(millis),
                Action::End(end) => sim.end_cycle(match end {
                    0 | 1 => End::Works,
                    2 => End::Unreachable,
                    3 => End::LandedUnanswered,
                    4 => End::LostUnanswered,
                    _ => End::BreaksDown,
                }),
                Action::Notice => sim.send(BranchMessage::PushNotice),
                Action::NewCredential => sim.send(BranchMessage::CredentialChanged),
                Action::Crowd(host_busy) => sim.set_host_busy(host_busy),
                Action::Kill { after_the_push } => sim.kill(after_the_push),
            }
        }
        sim.set_host_busy(false);
        sim.end_cycle(End::BreaksDown);
        for _ in 0..40 {
            sim.advance(400_000);
            sim.end_cycle(End::Works);
        }
        replay_gives_the_same_effects(&sim.record);
        prop_assert!(sim.unsettled.is_empty(), "not settled: {:?}", sim.unsettled.keys());
        let ids: Vec<_> = sim.remote.iter().map(|(id, ..)| id.clone()).collect();
        let mut sorted = ids.clone();
        sorted.sort();
        sorted.dedup();
        prop_assert_eq!(&ids, &sorted, "published in order and once");
        let reported: BTreeSet<_> = sim.announced.iter().collect();
        prop_assert_eq!(reported.len(), sim.announced.len(), "told once each");
        // A publication just before a kill is never reported.
        prop_assert!(reported.len() == ids.len() || sim.kills > 0);
        let view = sim.state.view();
        prop_assert!(view.pending.is_empty() && view.window.is_none());
        prop_assert_eq!(view.buffered_bytes, 0);
        let mut seen: BTreeMap<String, u64> = BTreeMap::new();
        let mut highest = 0;
        for (.., holds) in &sim.remote {
            for (id, at) in holds {
                let at: u64 = at.parse().unwrap();
                let before = seen.insert(id.clone(), at).unwrap_or_default();
                prop_assert!(at > before, "{} went from {} to {}", id, before, at);
                highest = highest.max(at);
            }
        }
        prop_assert_eq!(highest, version, "the very last change is published");
        for ((target, name), at) in &last {
            let id = format!("{target} configmaps team-a/{name}");
            prop_assert!(seen[&id] >= *at, "{} is at {}", id, seen[&id]);
        }
    }
}
