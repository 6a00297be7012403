//! The branch writer between a cluster, a branch, an applier and its dispatcher, each moved one step at a time.

mod applier;

use std::collections::BTreeSet;
use std::sync::Arc;

use model::capture::HelmValues;
use model::observation::{Attempt, Observation, Reading};
use model::{Applier, Author, Capture, Collection, Delivery, Identity, Millis, Now, ServedType};
use status_store::{ApplierView, ApplyPhase, ApplyReason, SharedView, TargetView, Unwritten};
use writer::applier::{ApplierReport, Coordination, RecordedState};
use writer::journal::DeliveryNumber;
use writer::message::RecordRequest;
use writer::{BranchMessage, Event, Occurrence};

use crate::cluster::{Cluster, Tool, WatchEvent};
use crate::git::Git;
use crate::journal::Disk;
use crate::layout::Layout;
use crate::objects::{APP, Objects, WEB, served};
use crate::process::{Api, News, Process};
use crate::target::{self, claim, collection, owner};
use crate::watch;

/// What stays the same during a run.
#[derive(Debug, Clone, Default)]
pub(crate) struct Setup {
    pub(crate) layout: Layout,
    /// Whether a pipeline applies the folder instead of Flux.
    pub(crate) has_pipeline: bool,
    pub(crate) is_claimed: bool,
    /// Whether an apply adopts the fields of users first.
    pub(crate) takes_over: bool,
    /// A key of [`WEB`], and a text that the applier sets it to or appends to it.
    pub(crate) hidden: Option<(&'static str, &'static str)>,
    /// A key of [`APP`] whose live value the applier keeps, as with `RespectIgnoreDifferences`.
    pub(crate) skipped: Option<&'static str>,
    /// Whether the target has `capture: Edits`, and a mutating webhook stamps the writes of users.
    pub(crate) is_on_call: bool,
    /// Whether its edits yield to commits as with `spec.keepLive`. No webhook protects them.
    pub(crate) keeps_live: bool,
    /// Whether [`WEB`] lists a variable twice.
    pub(crate) repeats_key: bool,
}

pub(crate) struct Operation {
    commit: usize,
    /// The objects that it has not applied or pruned yet.
    left: Vec<String>,
}

pub(crate) struct Simulation {
    pub(crate) setup: Setup,
    pub(crate) process: Process,
    pub(crate) disk: Disk,
    pub(crate) api: Arc<Api>,
    pub(crate) now: Now,
    pub(crate) cluster: Cluster,
    pub(crate) git: Git,
    pub(crate) operation: Option<Operation>,
    /// The watched types, ConfigMaps first.
    types: Vec<Arc<ServedType>>,
    pub(crate) capture: Capture,
    /// What the writers have reported, each with the tip at that time.
    pub(crate) news: Vec<(usize, News)>,
    pub(crate) sharing: model::Sharing,
    /// The author of the next watch events.
    pub(crate) author: Author,
    /// The applier's status.
    pub(crate) applier: Reading,
    /// The commit that an applier without a claim has fetched.
    pub(crate) artifact: usize,
    /// Whether the applier adds a key to each object, as a patch in its spec does.
    pub(crate) transforms: bool,
    /// The observer's unreported reading, and the last attempt that it reported as ended.
    observation: Option<Observation>,
    pub(crate) observed: Option<Attempt>,
    /// The recorded commit that stands for that attempt until one is reported.
    pub(crate) observed_at_start: Option<model::CommitId>,
    /// The claim's status.
    pub(crate) status: RecordedState,
    /// The entries and the lost edits that the target's status has.
    stored: (Vec<Unwritten>, Vec<Unwritten>),
    /// The changes that were accepted and not parked when the last flush began.
    to_flush: BTreeSet<DeliveryNumber>,
    /// The reason of each apply that was started.
    pub(crate) applies: Vec<ApplyReason>,
    /// Whether this run may refuse pushes for so long that an apply skips its flush.
    pub(crate) has_outages: bool,
    is_suspended: bool,
}

pub(crate) fn author(name: &str) -> Author {
    Author::Actor(Identity {
        username: name.to_owned(),
        display_name: None,
        email: None,
        impersonated_by: None,
        is_mapped: false,
        access_details: model::AccessDetails::default(),
        role: None,
        groups: model::Groups::default(),
    })
}

impl Simulation {
    /// Starts with these objects in Git and applied, and the claim in control.
    pub(crate) fn new(objects: &Objects, takes_over: bool) -> Self {
        Self::shared(objects, takes_over, true)
    }

    pub(crate) fn shared(objects: &Objects, takes_over: bool, is_claimed: bool) -> Self {
        let mut sim = Self::deployed(
            objects,
            Setup {
                is_claimed,
                takes_over,
                ..Setup::default()
            },
        );
        sim.start();
        sim.settle();
        sim.record_status();
        sim
    }

    /// Puts the objects in Git and applies them. The writer has no target yet.
    pub(crate) fn deployed(objects: &Objects, setup: Setup) -> Self {
        let has_chart = setup.layout == Layout::Helm;
        let tool = match (setup.has_pipeline, has_chart) {
            (true, _) => Tool::Kubectl,
            (false, true) => Tool::FluxWithHelm,
            (false, false) => Tool::Flux,
        };
        let names = [APP]
            .into_iter()
            .chain(objects.contains_key(WEB).then_some(WEB));
        let now = Now {
            monotonic: 1_000,
            wall: 1_000,
        };
        let (disk, api, git) = (
            Disk::default(),
            Arc::default(),
            Git::new(setup.layout, objects),
        );

        let mut sim = Self {
            process: Process::start(now, &disk, &[], &git.host, &api),
            disk,
            api,
            now,
            cluster: Cluster::new(tool, setup.is_on_call),
            git,
            operation: None,
            types: names.map(served).collect(),
            capture: Capture {
                edits_only: setup.has_pipeline || setup.is_on_call,
                helm: has_chart.then(HelmValues::default),
                ..Capture::default()
            },
            news: Vec::new(),
            sharing: model::Sharing {
                has_no_applier: setup.has_pipeline,
                keeps_live: setup.keeps_live,
                ..model::Sharing::default()
            },
            author: Author::Operator,
            applier: Reading::default(),
            artifact: 0,
            transforms: false,
            observation: None,
            observed: None,
            observed_at_start: None,
            status: RecordedState::default(),
            stored: Default::default(),
            to_flush: BTreeSet::new(),
            applies: Vec::new(),
            has_outages: false,
            is_suspended: false,
            setup,
        };
        for name in objects.keys() {
            sim.apply_object(0, name);
        }
        sim.applier.is_stopped = sim.setup.is_claimed;
        sim.applier.attempt.commits = vec![sim.git.id(0)];
        sim.record_apply(0);
        sim
    }

    pub(crate) fn view(&self) -> ApplierView {
        let mut appliers = self.process.state.view().appliers;
        appliers.remove(&claim()).unwrap_or_default()
    }

    pub(crate) fn target_view(&self) -> TargetView {
        self.configured().unwrap()
    }

    /// Returns `None` while a new writer holds every message back, until it knows which pushes have landed.
    pub(crate) fn configured(&self) -> Option<TargetView> {
        self.process.state.view().targets.remove(&target::key())
    }

    pub(crate) fn needs_resync(&self) -> bool {
        self.configured()
            .is_some_and(|view| !view.resync_needed.is_empty())
    }

    pub(crate) fn shared_view(&self) -> SharedView {
        self.target_view().shared.unwrap()
    }

    /// Returns the causes of the removals that were reported as withheld.
    pub(crate) fn withheld(&self) -> Vec<&str> {
        let causes = self.news.iter().filter_map(|(_, news)| match news {
            News::Announced(occurrence) => match &**occurrence {
                Occurrence::RemovalWithheld { cause, .. } => Some(cause.as_str()),
                _ => None,
            },
            News::Report(..) | News::Delayed(_) | News::Refused(_) => None,
        });
        causes.collect()
    }

    pub(crate) fn fail_pushes(&self, fails: bool) {
        self.git.host.faults().fails_pushes = fails;
    }

    fn fences(&self) -> impl Iterator<Item = (Collection, String)> {
        let types = self.types.iter();
        types.map(|served| (collection(served), self.cluster.version.to_string()))
    }

    /// Advances the observer by one step: it reads the applier or reports the reading.
    pub(crate) fn observe(&mut self) {
        let Some(mut observation) = self.observation.take() else {
            self.observation = Some(Observation {
                request: self.configured().map_or(0, |view| view.read_request.number),
                readings: Vec::from_iter(
                    (!self.setup.has_pipeline).then(|| (owner(), self.applier.clone())),
                ),
                ..Observation::default()
            });
            return;
        };
        if let Some((_, reading)) = observation.readings.first()
            && !reading.is_running
            && self.observed.replace(reading.attempt.clone()).as_ref() != Some(&reading.attempt)
        {
            observation.fences = self.fences().collect();
        }
        self.send(BranchMessage::Observed(
            target::key(),
            Box::new(observation),
        ));
    }

    pub(crate) fn observe_now(&mut self) {
        self.observe();
        self.observe();
        if self.observation.is_some() {
            self.observe();
        }
    }

    /// Starts a new branch writer from the journal and the claim's status.
    pub(crate) fn start(&mut self) {
        self.start_without_watch();
        self.list();
        self.observe_now();
        if self.operation.is_some() {
            self.report(ApplierReport::Discovered);
        }
        self.report(ApplierReport::InControl { held_by: None });
    }

    pub(crate) fn start_without_watch(&mut self) {
        let records = self.process.log.encode_edits(self.now.wall).records;
        self.process = Process::start(self.now, &self.disk, &records, &self.git.host, &self.api);
        self.to_flush.clear();
        (self.observation, self.observed) = (None, None);
        self.observed_at_start.clone_from(&self.status.observed);

        // As the supervisor does: the replay of the journal needs it, and the record exists only afterwards.
        self.restore();
        self.configure();
        self.restore();
    }

    fn restore(&mut self) {
        let (entries, lost) = self.stored.clone();
        let request = RecordRequest::Restore {
            entries,
            lost,
            unnamed: 0,
        };
        self.send(BranchMessage::Record(target::key(), request));
    }

    /// Suspends or resumes the target.
    pub(crate) fn suspend(&mut self, is_suspended: bool) {
        self.is_suspended = is_suspended;
        self.configure();
    }

    /// Sends the target's current settings.
    pub(crate) fn configure(&mut self) {
        let applier = Applier::parse("Kustomization/flux-system/apps").unwrap();
        let coordination = Coordination {
            covered_by_others: BTreeSet::new(),
            coverage: None,
            claim: self.setup.is_claimed.then(|| (claim(), applier)),
            sharing: self.sharing.clone(),
            reapply_on_refusal: false,
            catch_up_after: Some(60_000),
            recorded: self.status.clone(),
        };
        let mut config = target::config(&self.capture, coordination);
        config.suspended = self.is_suspended;
        self.send(BranchMessage::ConfigureTarget(Box::new(config)));
    }

    pub(crate) fn send(&mut self, message: BranchMessage) {
        let arrived = self.now;
        self.feed(Event::Received { arrived, message });
    }

    pub(crate) fn report(&mut self, report: ApplierReport) {
        self.send(BranchMessage::Applier(claim(), report));
    }

    pub(crate) fn feed(&mut self, event: Event) {
        let phase = |sim: &Self| sim.setup.is_claimed.then(|| sim.view().phase);
        let was_idle = matches!(
            phase(self),
            Some(ApplyPhase::Idle | ApplyPhase::Classifying)
        );
        self.process.feed(self.now, event);

        let news = self.process.news.drain(..);
        self.news.extend(news.map(|news| (self.git.tip(), news)));
        if was_idle
            && matches!(
                phase(self),
                Some(ApplyPhase::Flushing | ApplyPhase::Preparing { .. })
            )
        {
            self.to_flush = self.process.outcomes.undecided().collect();
        }
    }

    pub(crate) fn advance(&mut self, millis: Millis) {
        let until = self.now.after(millis);
        while let Some(at) = self
            .process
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
    pub(crate) fn watch(&mut self) {
        let Some(event) = self.cluster.events.pop_front() else {
            return;
        };
        if let Some(delivery) = watch::delivery(&event, &self.capture, self.author.clone(), None) {
            self.deliver(delivery);
        }
        self.send_state(&event);
    }

    pub(crate) fn send_state(&mut self, event: &WatchEvent) {
        self.send(BranchMessage::State(Box::new(watch::state(
            event,
            &self.capture,
        ))));
    }

    pub(crate) fn deliver(&mut self, delivery: Delivery) {
        let event = self.process.accept(self.now, delivery);
        self.feed(event);
    }

    pub(crate) fn watch_all(&mut self) {
        while !self.cluster.events.is_empty() {
            self.watch();
        }
    }

    /// Starts the watches again: delivers a snapshot of each type, and skips the events that were not read.
    pub(crate) fn list(&mut self) {
        self.list_with_history(false);
    }

    /// The same, and says whether every edit was delivered.
    pub(crate) fn list_with_history(&mut self, is_complete: bool) {
        self.cluster.events.clear();
        for served in self.types.clone() {
            let mut snapshot = watch::snapshot(&self.cluster, &served, &self.capture);
            snapshot.has_complete_history = is_complete;
            self.send(BranchMessage::Snapshot(Box::new(snapshot)));
        }
    }

    /// Lists the ConfigMaps, for a delivery that may come later.
    pub(crate) fn snapshot(&mut self) -> BranchMessage {
        self.cluster.events.clear();
        let snapshot = watch::snapshot(&self.cluster, &self.types[0], &self.capture);
        BranchMessage::Snapshot(Box::new(snapshot))
    }

    pub(crate) fn end_cycle(&mut self) {
        self.end_comparison();
        self.end_one_cycle();
    }

    /// A cycle that only compares makes no request, and so takes no step of its own.
    pub(crate) fn end_comparison(&mut self) {
        if self
            .process
            .running
            .as_ref()
            .is_some_and(|request| request.only_compares)
        {
            self.end_one_cycle();
        }
    }

    fn end_one_cycle(&mut self) {
        if let Some(outcome) = self.run_cycle() {
            self.feed(Event::CycleDone(Box::new(outcome)));
        }
    }

    /// Runs the requested cycle without reporting its outcome, as if the process were killed next.
    pub(crate) fn run_cycle(&mut self) -> Option<writer::cycle::CycleOutcome> {
        self.process.running.as_ref()?;
        *self.api.live.lock().unwrap() = self.cluster.live();
        let outcome = self.process.run_cycle();
        self.git.read_pushes();
        outcome
    }

    pub(crate) fn record_status(&mut self) {
        let Some(view) = self.configured().and_then(|view| view.shared) else {
            return;
        };
        self.status.base_commit = view.base_commit;
        self.status.observed = view.applied_commit;
        self.status.repair_pending = self.view().repair_pending;
        self.status.leftovers = view.leftovers;
        self.status.refused_fields = view.refused_fields;
        self.status.unlisted = view.unlisted;

        let view = self.target_view();
        let restored = |entry: &Unwritten| Unwritten {
            kind: entry.restored_kind(true),
            author: Author::Operator,
            ..entry.clone()
        };
        let entries = view.unwritten.entries.iter().map(AsRef::as_ref);
        let entries = entries.filter(|entry| entry.must_be_stored() || entry.is_lasting_note());
        self.stored = (
            entries.map(restored).collect(),
            view.lost.iter().map(restored).collect(),
        );
    }

    /// Lets everything run for ten minutes without anybody's edit or push.
    pub(crate) fn settle(&mut self) {
        self.send(BranchMessage::PushNotice);
        for round in 0..30 {
            self.watch_all();
            self.observe_now();
            self.end_cycle();
            if self.needs_resync() {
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
