//! The state machine between a cluster, a branch, an applier and its dispatcher, each moved one step at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::observation::{Attempt, Inventory, Observation, Reading};
use model::{Applier, ApplierKind, Author, ClaimKey, Delivery, Millis, Now, Snapshot};
use status_store::{ApplierView, ApplyPhase, ApplyReason, SharedView};

use super::super::{collection, config, target};
use super::cluster::{Cluster, Objects, owner, served};
use super::git::{Git, id, index};
use crate::applier::{AppliedRevision, ApplierReport, Coordination, OperationFacts, RecordedState};
use crate::cycle::CycleRequest;
use crate::effect::{Effect, Occurrence};
use crate::journal::{DeliveryNumber, RecoveredDelivery};
use crate::message::{Accepted, BranchMessage, Event};
use crate::state::BranchState;

pub(super) struct Operation {
    commit: usize,
    /// The objects that it has not applied or pruned yet.
    left: Vec<String>,
}

pub(super) struct Simulation {
    pub(super) state: BranchState,
    reports: super::super::outcomes::Reports,
    now: Now,
    pub(super) cluster: Cluster,
    pub(super) git: Git,
    running: Option<CycleRequest>,
    pub(super) operation: Option<Operation>,
    takes_over: bool,
    is_claimed: bool,
    pub(super) sharing: model::Sharing,
    /// The author of the next watch events.
    pub(super) author: Author,
    /// The applier's status.
    pub(super) applier: Reading,
    /// The commit that an applier without a claim has fetched.
    pub(super) artifact: usize,
    /// Whether the applier adds a key to each object, as a patch in its spec does.
    pub(super) transforms: bool,
    /// The observer's unreported reading, and the last attempt that it reported as ended.
    observation: Option<Observation>,
    pub(super) observed: Option<Attempt>,
    /// The recorded commit that stands for that attempt until one is reported.
    pub(super) observed_at_start: Option<model::CommitId>,
    /// The causes of the removals that were reported as withheld.
    pub(super) withheld: Vec<String>,
    /// The claim's status.
    pub(super) status: RecordedState,
    journal: BTreeMap<DeliveryNumber, RecoveredDelivery>,
    accepted: DeliveryNumber,
    /// The changes that were accepted and not parked when the last flush began.
    to_flush: BTreeSet<DeliveryNumber>,
    /// The reason of each apply that was started.
    pub(super) applies: Vec<ApplyReason>,
    pub(super) refuses_pushes: bool,
    /// Whether this run may refuse pushes for so long that an apply skips its flush.
    pub(super) has_outages: bool,
}

fn claim() -> ClaimKey {
    let key = target("apps");
    ClaimKey {
        kind: ApplierKind::Flux,
        namespace: key.namespace,
        name: key.name,
    }
}

impl Simulation {
    /// Starts with these objects in Git and applied, and the claim in control.
    pub(super) fn new(objects: &Objects, takes_over: bool) -> Self {
        Self::shared(objects, takes_over, true)
    }

    pub(super) fn shared(objects: &Objects, takes_over: bool, is_claimed: bool) -> Self {
        let mut sim = Self {
            state: super::super::Simulation::new_state(),
            reports: super::super::outcomes::Reports::default(),
            now: Now {
                monotonic: 1_000,
                wall: 1_000,
            },
            cluster: Cluster::default(),
            git: Git(Vec::new()),
            running: None,
            operation: None,
            takes_over,
            is_claimed,
            sharing: model::Sharing::default(),
            author: Author::Operator,
            applier: Reading::default(),
            artifact: objects.len() - 1,
            transforms: false,
            observation: None,
            observed: None,
            observed_at_start: None,
            withheld: Vec::new(),
            status: RecordedState::default(),
            journal: BTreeMap::new(),
            accepted: DeliveryNumber::default(),
            to_flush: BTreeSet::new(),
            applies: Vec::new(),
            refuses_pushes: false,
            has_outages: false,
        };
        for (name, data) in objects {
            sim.git.push(name, Some(data));
            sim.cluster.apply(name, Some(data), false);
        }
        sim.applier.is_stopped = is_claimed;
        sim.applier.attempt.commits = vec![id(sim.artifact)];
        sim.record_apply(sim.artifact);
        sim.start();
        sim.settle();
        sim.record_status();
        sim
    }

    pub(super) fn view(&self) -> ApplierView {
        self.state
            .view()
            .appliers
            .remove(&claim())
            .unwrap_or_default()
    }

    pub(super) fn shared_view(&self) -> SharedView {
        self.state.view().targets[&target("a")]
            .shared
            .clone()
            .unwrap()
    }

    /// Advances the observer by one step: it reads the applier or reports the reading.
    pub(super) fn observe(&mut self) {
        let Some(mut observation) = self.observation.take() else {
            self.observation = Some(Observation {
                request: self.state.view().targets[&target("a")].read_request.number,
                readings: vec![(owner(), self.applier.clone())],
                ..Observation::default()
            });
            return;
        };
        let reading = &observation.readings[0].1;
        if !reading.is_running
            && self.observed.replace(reading.attempt.clone()).as_ref() != Some(&reading.attempt)
        {
            observation.fences = vec![(collection(), self.cluster.version.to_string())];
        }
        self.send(BranchMessage::Observed(target("a"), Box::new(observation)));
    }

    pub(super) fn observe_now(&mut self) {
        self.observe();
        self.observe();
        if self.observation.is_some() {
            self.observe();
        }
    }

    /// Starts a new branch writer from the journal and the claim's status.
    pub(super) fn start(&mut self) {
        self.start_without_watch();
        self.list();
        self.observe_now();
        if self.operation.is_some() {
            self.report(ApplierReport::Discovered);
        }
        self.report(ApplierReport::InControl { held_by: None });
    }

    pub(super) fn start_without_watch(&mut self) {
        (self.state, self.running) = (super::super::Simulation::new_state(), None);
        self.to_flush.clear();
        (self.observation, self.observed) = (None, None);
        self.observed_at_start.clone_from(&self.status.observed);
        self.feed(Event::Recovered {
            deliveries: self.journal.values().cloned().collect(),
            sent: Vec::new(),
            saves: Vec::new(),
        });
        let mut message = config("a");
        if let BranchMessage::ConfigureTarget(config) = &mut message {
            config.prune = manifests::PruneMode::Always;
            config.coordination = Some(Coordination {
                coverage: None,
                claim: self.is_claimed.then(|| {
                    (
                        claim(),
                        Applier::parse("Kustomization/flux-system/apps").unwrap(),
                    )
                }),
                sharing: self.sharing.clone(),
                reapply_on_refusal: false,
                catch_up_after: Some(60_000),
                recorded: self.status.clone(),
            });
        }
        self.send(message);
    }

    pub(super) fn send(&mut self, message: BranchMessage) {
        let arrived = self.now;
        self.feed(Event::Received { arrived, message });
    }

    pub(super) fn report(&mut self, report: ApplierReport) {
        self.send(BranchMessage::Applier(claim(), report));
    }

    fn feed(&mut self, event: Event) {
        let was_idle = matches!(
            self.view().phase,
            ApplyPhase::Idle | ApplyPhase::Classifying
        );
        let mut is_permit_requested = false;
        for effect in self.reports.step(&mut self.state, self.now, event) {
            match effect {
                Effect::RequestPermit => is_permit_requested = true,
                Effect::RunCycle(request) => self.running = Some(*request),
                Effect::Settle(settled) => {
                    for number in settled.iter().flat_map(|settled| settled.numbers.iter()) {
                        assert!(
                            self.journal.remove(&number).is_some(),
                            "{number:?} is settled twice"
                        );
                    }
                }
                Effect::Announce(occurrence) => {
                    if let Occurrence::RemovalWithheld { cause, .. } = *occurrence {
                        self.withheld.push(cause);
                    }
                }
                Effect::Dropped(_) | Effect::Stopped { .. } => {}
            }
        }
        if was_idle
            && matches!(
                self.view().phase,
                ApplyPhase::Flushing | ApplyPhase::Preparing { .. }
            )
        {
            self.to_flush = self.journal.keys().copied().collect();
        }
        if is_permit_requested {
            self.feed(Event::PermitGranted);
        }
    }

    pub(super) fn advance(&mut self, millis: Millis) {
        let until = self.now.after(millis);
        while let Some(at) = self
            .state
            .next_deadline()
            .filter(|at| *at < until.monotonic)
        {
            self.now = self.now.after(at.saturating_sub(self.now.monotonic).max(1));
            self.feed(Event::Deadline);
        }
        self.now = until;
        self.cluster.second = self.now.monotonic / 1_000;
        self.feed(Event::Deadline);
    }

    /// Delivers one watch event.
    pub(super) fn watch(&mut self) {
        let Some((change, writer, owner)) = self.cluster.next_change() else {
            return;
        };
        self.accepted = self.accepted.next();
        let (number, author) = (self.accepted, self.author.clone());
        let delivery = Delivery {
            target: target("a"),
            collection: collection(),
            change,
            author,
            writer,
            recovered: None,
            objection: None,
            owner,
        };
        let journaled = RecoveredDelivery {
            number,
            base: None,
            folder: None,
            arrived: self.now.wall,
            delivery: delivery.clone(),
        };
        self.journal.insert(number, journaled);
        self.send(BranchMessage::Deliver(Box::new(Accepted {
            number,
            delivery,
        })));
    }

    pub(super) fn watch_all(&mut self) {
        while self.cluster.has_events() {
            self.watch();
        }
    }

    /// Delivers a snapshot.
    pub(super) fn list(&mut self) {
        let snapshot = self.snapshot();
        self.send(snapshot);
    }

    /// Lists the objects, for a delivery that may come later.
    pub(super) fn snapshot(&mut self) -> BranchMessage {
        let snapshot = Snapshot {
            target: target("a"),
            collection: collection(),
            served: served(),
            objects: self.cluster.list(),
            protected: Vec::new(),
            resource_version: self.cluster.version.to_string(),
            gap: None,
        };
        BranchMessage::Snapshot(Box::new(snapshot))
    }

    pub(super) fn end_cycle(&mut self) {
        if let Some(request) = self.running.take() {
            let outcome = match self.refuses_pushes {
                true => self.git.refusing_cycle(&request),
                false => self.git.cycle(&request),
            };
            self.feed(Event::CycleDone(Box::new(outcome)));
        }
    }

    pub(super) fn record_status(&mut self) {
        let view = self.shared_view();
        self.status.base_commit = view.base_commit;
        self.status.observed = view.applied_commit;
        self.status.repair_pending = self.view().repair_pending;
        self.status.leftovers = view.leftovers;
        self.status.unlisted = view.unlisted;
    }

    /// Does the dispatcher's next step. Like Flux's source, it offers the newest commit of the branch.
    pub(super) fn dispatch(&mut self) {
        self.observe_now();
        let view = self.view();
        self.report(ApplierReport::Read(view.read_request));
        let ApplyPhase::Preparing {
            attempt, reason, ..
        } = view.phase
        else {
            return;
        };
        assert!(self.operation.is_none(), "two operations at once");
        let commit = self.git.tip();
        self.report(ApplierReport::Confirm {
            attempt,
            commit: id(commit),
        });
        while matches!(self.view().phase, ApplyPhase::Preparing { attempt: it, .. } if it == attempt)
        {
            self.end_cycle();
        }
        if self.view().phase
            == (ApplyPhase::Applying {
                attempt: Some(attempt),
            })
        {
            let unflushed = self
                .to_flush
                .iter()
                .find(|number| self.journal.contains_key(number));
            let unflushed = unflushed.filter(|_| !self.view().repair_pending || !self.has_outages);
            assert_eq!(unflushed, None, "an apply before its flush");
            self.applies.push(reason);
            self.begin(commit);
        }
    }

    /// Records an operation and starts it.
    pub(super) fn begin(&mut self, commit: usize) {
        if self.is_claimed {
            (self.status.applied, self.status.attempted) = (None, vec![id(commit)]);
        }
        (self.applier.is_running, self.applier.attempt.commits) = (true, vec![id(commit)]);
        let mut names = self.git.objects(commit);
        names.extend(self.cluster.state());
        let left = names.into_keys().rev().collect();
        self.operation = Some(Operation { commit, left });
    }

    /// Applies the next object, or completes the operation.
    pub(super) fn apply(&mut self) {
        let Some(operation) = &mut self.operation else {
            return;
        };
        let commit = id(operation.commit);
        match operation.left.pop() {
            Some(name) => {
                let mut objects = self.git.objects(index(&commit));
                for data in objects.values_mut().filter(|_| self.transforms) {
                    data.insert("patched".to_owned(), commit.to_string());
                }
                self.cluster
                    .apply(&name, objects.get(&name), self.takes_over);
            }
            None => self.complete(Ok(AppliedRevision {
                revision: format!("main@sha1:{commit}"),
                commit,
            })),
        }
    }

    pub(super) fn complete(&mut self, result: Result<AppliedRevision, String>) {
        let Some(operation) = self.operation.take() else {
            return;
        };
        (self.applier.is_running, self.applier.is_incomplete) = (false, result.is_err());
        if result.is_ok() {
            self.record_apply(operation.commit);
        }
        if !self.is_claimed {
            return;
        }
        self.status.applied = result.as_ref().ok().map(|applied| applied.commit.clone());
        self.report(ApplierReport::Completed {
            result,
            facts: OperationFacts {
                attempted: vec![id(operation.commit)],
                force: false,
            },
            fences: vec![(target("a"), collection(), self.cluster.version.to_string())],
        });
    }

    fn record_apply(&mut self, commit: usize) {
        let names = self.git.objects(commit).into_keys();
        let inventory = names.map(|name| Inventory::entry("", "ConfigMap", "team-a", &name));
        (self.applier.applied, self.applier.inventory) =
            (Some(id(commit)), Some(Arc::new(inventory.collect())));
    }

    /// Has an applier without a claim apply what it has fetched, which also corrects drift.
    pub(super) fn reconcile(&mut self) {
        if !self.is_claimed && self.operation.is_none() {
            self.begin(self.artifact);
        }
    }

    /// Lets everything run for ten minutes without anybody's edit or push.
    pub(super) fn settle(&mut self) {
        self.send(BranchMessage::PushNotice);
        for round in 0..30 {
            self.watch_all();
            self.observe_now();
            self.end_cycle();
            if !self.state.view().targets[&target("a")]
                .resync_needed
                .is_empty()
            {
                self.list();
                self.observe_now();
                self.end_cycle();
            }
            self.dispatch();
            self.artifact = self.git.tip();
            if round % 5 == 0 {
                self.reconcile();
            }
            while self.operation.is_some() {
                self.apply();
            }
            self.advance(20_000);
        }
    }
}
