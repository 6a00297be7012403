//! Performs the steps of people, the applier and the operator on a simulation, and records them.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Change, Delivery, Millis, Recovered, Writer};
use status_store::Publication;
use testkit::oracle;
use testkit::oracle::record::{Role, Timing};
use writer::BranchMessage;
use writer::message::RecordRequest;

use super::recorder::{Recorder, SURELY_LATE, key};
use super::saves::Saves;
use super::step::{
    Changes, EXCLUDED, Fault, REPEATED, Recovery, SECRET, Step, TEMPORARY, changed, difference,
    first_objects,
};
use crate::cluster::{STAMP, WatchEvent};
use crate::journal::Disk;
use crate::layout::{Layout, patches};
use crate::objects::{APP, WEB};
use crate::simulation::{Setup, Simulation, author};
use crate::{chart, target, watch};

const FLUX: &str = "system:serviceaccount:flux-system:kustomize-controller";
const ADMIN: &str = "admin";
const PIPELINE: &str = "system:serviceaccount:ci:deploy";
/// Longer than a commit window, and than the pause between two pushes.
const WINDOW: Millis = 6_000;

pub(super) struct Run {
    pub(super) sim: Simulation,
    pub(super) recorder: Recorder,
    pub(super) faults: Vec<Fault>,
    /// While no process runs, the last tip that the killed one knew.
    pub(super) checkpoint: Option<usize>,
    /// The watch history: each event with its author, by resourceVersion.
    history: BTreeMap<u64, (WatchEvent, &'static str)>,
    /// The last resourceVersion that a watch has read.
    watched: u64,
    /// Our commits whose results only the journal has.
    unanswered: Vec<usize>,
    saves: Saves,
}

impl Run {
    pub(super) fn new(setup: Setup) -> Self {
        let mut recorder = Recorder::default();
        recorder.record.has_pipeline = setup.has_pipeline;
        recorder.record.keeps_live = setup.keeps_live;
        if let Some((field, _)) = setup.hidden {
            recorder.record.secrets.push(SECRET.to_owned());
            recorder.record.supplied.insert(key(WEB, field));
        }

        if setup.layout == Layout::Helm {
            recorder
                .record
                .charted
                .extend([APP, WEB].map(str::to_owned));
        }
        if setup.is_on_call {
            recorder
                .record
                .secrets
                .extend([STAMP, TEMPORARY].map(str::to_owned));
        }

        // A release gets its hidden values from a Secret instead of a patch.
        let patched = setup.hidden.filter(|_| setup.layout != Layout::Helm);
        let build = (!setup.has_pipeline).then(|| target::build(patched));
        let mut objects = first_objects();
        if let Some(web) = objects.get_mut(WEB).filter(|_| setup.repeats_key) {
            web.insert(REPEATED.to_owned(), "two".to_owned());
        }
        let mut sim = Simulation::deployed(&objects, setup);
        sim.sharing.builds.extend(build);
        if sim.setup.layout == Layout::Settings {
            target::share_with_parent(&mut sim.sharing, patches(&sim.git.commits[0].files));
        }
        sim.start();
        let mut run = Self {
            watched: sim.cluster.version,
            sim,
            recorder,
            faults: Vec::new(),
            checkpoint: None,
            history: BTreeMap::new(),
            unanswered: Vec::new(),
            saves: Saves::default(),
        };
        run.take(&Step::Flush);
        run
    }

    pub(super) fn take(&mut self, step: &Step) {
        if !matches!(
            step,
            Step::Edit(..) | Step::Delete(..) | Step::Push(..) | Step::PushRemoval(_)
        ) {
            self.recorder.note(self.sim.now, format!("{step:?}"));
        }

        match *step {
            Step::Edit(user, name, ref changes) => self.edit(user, name, changes),
            Step::Delete(user, name) => {
                self.write(self.editor(user, name), name, |sim| {
                    sim.cluster.delete(name);
                });
            }
            Step::Pause(name) | Step::Resume(name) => {
                let is_paused = matches!(step, Step::Pause(_));
                self.write((ADMIN, Role::Other), name, |sim| {
                    sim.cluster.set_paused(name, is_paused);
                });
            }
            Step::Save(user) if self.checkpoint.is_none() => self.saves.save(&mut self.sim, user),
            Step::Save(_) => {}
            Step::Push(name, ref changes) => {
                let data = self.sim.git.objects(self.sim.git.tip()).remove(name);
                self.sim
                    .git
                    .push(name, Some(&changed(data.unwrap_or_default(), changes)));
            }
            Step::PushRemoval(name) => self.sim.git.push(name, None),
            Step::Revert => self.revert(),
            Step::Notice => self.send(BranchMessage::PushNotice),
            Step::Cycle => self.cycle(),
            Step::List => self.list_if_requested(),
            Step::Pass(millis) => self.pass(millis),
            Step::Flush => self.flush(WINDOW),
            Step::Apply if self.sim.setup.has_pipeline => {
                self.apply((self.sim.artifact + 1).min(self.sim.git.tip()));
            }
            Step::Apply => self.apply(self.sim.git.tip()),
            Step::ApplyBeforeHelm => self.apply_before_helm(),
            Step::HelmDeploys => self.deploy_release(),
            Step::ApplyWithoutSync => self.apply_without_sync(),
            Step::Heal => self.apply(self.sim.artifact),
            Step::Exclude => self.exclude(),
            Step::Begin(fault) => self.set_fault(fault, true),
            Step::End(fault) => self.set_fault(fault, false),
            Step::Kill { after_push } => self.kill(after_push),
            Step::Start(recovery) => self.start(recovery),
        }
        self.pass(200);
    }

    /// Ends every fault, and runs until each change has its outcome. Nothing is applied.
    pub(super) fn drain(&mut self) {
        for fault in self.faults.clone() {
            self.take(&Step::End(fault));
        }
        if self.checkpoint.is_some() {
            self.take(&Step::Start(Recovery::Journal));
        }

        self.take(&Step::Flush);
        self.take(&Step::Notice);
        self.take(&Step::Flush);
        for _ in 0..30 {
            if self.sim.process.outcomes.open.is_empty() {
                return;
            }
            self.flush(30_000);
        }
        panic!(
            "changes without an outcome: {:?}",
            self.sim.process.outcomes.open
        );
    }

    /// Drains, applies the branch, restarts, and returns what breaks a rule.
    pub(super) fn finish(&mut self) -> Vec<String> {
        self.drain();
        let mut failures = self.judge_status("before the apply");

        // An apply can lead to a snapshot that writes a refused edit. Applying that commit must lead to nothing.
        let mut tip = self.apply_branch();
        if tip != self.sim.git.tip() {
            tip = self.apply_branch();
        }

        failures.extend(self.judge_status("after the apply"));

        let before = self.recorder.rest(&self.sim);
        self.take(&Step::Kill { after_push: false });
        self.drain();
        failures.extend(self.judge_status("after a restart"));
        failures.extend(oracle::restarted(&before, &self.recorder.rest(&self.sim)));

        let record = &self.recorder.record;
        failures.extend(oracle::check(record));
        failures.extend(oracle::quiet(record, tip, ["", ""]));
        failures.extend(self.saves.check(&self.sim));
        failures
    }

    fn judge_status(&mut self, when: &str) -> Vec<String> {
        self.take(&Step::Flush);
        let rest = self.recorder.rest(&self.sim);
        self.recorder.note(self.sim.now, format!("{when}: {rest}"));
        let record = &self.recorder.record;
        let failures = oracle::compared(record, &rest).into_iter();
        let failures = failures.chain(oracle::counted(record, &rest));
        failures.map(|what| format!("{what}, {when}")).collect()
    }

    /// Applies the commits so far, drains, and returns the applied one.
    fn apply_branch(&mut self) -> usize {
        let tip = self.sim.git.tip();
        while self.sim.artifact < tip {
            self.take(&Step::Apply);
        }
        self.drain();
        tip
    }

    fn edit(&mut self, user: &'static str, name: &str, changes: &Changes) {
        let live = self.sim.cluster.state().remove(name).unwrap_or_default();
        let changes = difference(&live, &changed(live.clone(), changes));
        if !changes.is_empty() {
            self.write(self.editor(user, name), name, |sim| {
                sim.cluster.edit_all(name, &changes);
            });
        }
    }

    fn editor(&self, user: &'static str, name: &str) -> (&'static str, Role) {
        match self.sim.cluster.is_paused(name) {
            true => (user, Role::Paused),
            false => (user, Role::Editor),
        }
    }

    /// Makes a write to one object, records it, and lets the watch read it.
    fn write(
        &mut self,
        writer: (&'static str, Role),
        name: &str,
        write: impl FnOnce(&mut Simulation),
    ) {
        let before = self.sim.cluster.state().remove(name);
        write(&mut self.sim);
        if self.sim.cluster.state().get(name) != before.as_ref() {
            self.recorder.act(&self.sim, writer, name, before.as_ref());
        }

        for event in std::mem::take(&mut self.sim.cluster.events) {
            let version = event.version;
            self.history.insert(version, (event, writer.0));
            if self.checkpoint.is_none() {
                self.deliver(version, None);
            }
        }
    }

    /// Delivers an event, from the watch history if there is the commit of a checkpoint.
    fn deliver(&mut self, version: u64, since: Option<usize>) {
        let (event, user) = &self.history[&version];
        let recovered = since.map(|commit| Recovered {
            since: Some(self.sim.git.id(commit)),
            at: Some(0),
        });
        let delivery = watch::delivery(event, &self.sim.capture, author(user), recovered);
        let delivery =
            delivery.filter(|delivery| since.is_none() || delivery.writer != Writer::Applier);
        self.watched = self.watched.max(version);

        if let Some(mut delivery) = delivery {
            self.note_later_edits(version, &mut delivery);
            let (base, timing) = match since {
                Some(_) => (since, Timing::LateAfter(self.sim.git.tip())),
                None if self.known_tip().is_some() => (self.known_tip(), Timing::Fresh),
                None => (None, Timing::Unknown),
            };
            self.recorder
                .accept(self.sim.now, &version.to_string(), base, timing);
            self.sim.deliver(delivery);
            self.observe();
        }
        if since.is_none() {
            self.sim.send_state(&self.history[&version].0);
        }
    }

    /// Tells an edit from the watch history what users did to its object afterwards.
    fn note_later_edits(&self, version: u64, delivery: &mut Delivery) {
        let Change::Upsert { object: edit, .. } = &mut delivery.change else {
            return;
        };
        for (_, (event, user)) in self.history.range(version + 1..) {
            if let Some(later) = watch::delivery(event, &self.sim.capture, author(user), None)
                && later.writer == Writer::User
                && self.sim.capture.unlisted(&later).is_none()
                && let Change::Upsert { object, .. } = &later.change
                && object.id() == edit.id()
            {
                Arc::make_mut(edit).note_later(object);
            }
        }
    }

    fn revert(&mut self) {
        let git = &mut self.sim.git;
        let Some(ours) = git.commits.iter().rposition(|commit| commit.is_ours) else {
            return;
        };

        let [before, after, mut tip] =
            [ours - 1, ours, git.tip()].map(|commit| git.objects(commit));
        tip.retain(|name, _| before.contains_key(name) || !after.contains_key(name));
        for (name, old) in before {
            let reverted = match after.get(&name) {
                Some(new) => tip
                    .remove(&name)
                    .map(|data| changed(data, &difference(new, &old))),
                None => Some(old),
            };
            tip.extend(reverted.map(|data| (name, data)));
        }
        git.push_all(tip, self.faults.contains(&Fault::RefusedFolder));
    }

    fn apply(&mut self, commit: usize) {
        if self.sim.git.commits[commit].is_broken {
            // The pipeline fails, and goes on with the next commit.
            if self.sim.setup.has_pipeline {
                self.sim.artifact = commit;
            }
            return;
        }

        let tool = if self.sim.setup.has_pipeline {
            PIPELINE
        } else {
            FLUX
        };
        let mut objects = self.sim.git.objects(commit);
        objects.extend(self.sim.cluster.state());
        if self.sim.setup.layout == Layout::Settings {
            let live = patches(&self.sim.git.commits[commit].files);
            target::share_with_parent(&mut self.sim.sharing, live);
            if self.checkpoint.is_none() {
                self.sim.configure();
            }
        }
        self.sim.artifact = commit;
        self.sim.begin(commit);
        for name in objects.keys() {
            self.write((tool, Role::Other), name, Simulation::apply);
        }
        self.sim.apply();
        self.observe();
    }

    fn apply_before_helm(&mut self) {
        let commit = self.sim.git.tip();
        let mut others = self.sim.git.objects(commit);
        others.extend(self.sim.cluster.state());
        others.retain(|name, _| !chart::OUTPUT.contains(&name.as_str()));

        self.apply_objects(commit, others.keys().map(String::as_str));
        self.report_applied(commit);
    }

    fn deploy_release(&mut self) {
        self.apply_objects(self.sim.artifact, chart::OUTPUT);
        self.observe();
    }

    fn apply_without_sync(&mut self) {
        let commit = self.sim.git.tip();
        let objects = self.sim.deployed_by(commit);
        assert_eq!(objects, self.sim.cluster.state(), "it needs a sync");

        self.sim.api.helm.upgrade(&objects);
        self.report_applied(commit);
    }

    fn apply_objects<'a>(&mut self, commit: usize, names: impl IntoIterator<Item = &'a str>) {
        for name in names {
            self.write((FLUX, Role::Other), name, |sim| {
                sim.apply_object(commit, name);
            });
        }
    }

    fn report_applied(&mut self, commit: usize) {
        self.sim.artifact = commit;
        self.sim.apply_without_effect(commit);
        self.observe();
    }

    fn exclude(&mut self) {
        // A cycle that has started keeps its settings.
        self.cycle();
        let (names, fields) = ([APP.to_owned()], [format!("/data/{EXCLUDED}")]);
        self.sim
            .capture
            .exclude
            .add(&[], &[], &names, &fields)
            .unwrap();

        if self.checkpoint.is_none() {
            self.sim.configure();
            self.sim.list_with_history(true);
            // The cycle that the last one has requested is still from before.
            self.cycle();
        }
        let excluded = self.recorder.record.excluded.entry(key(APP, EXCLUDED));
        excluded.or_insert(self.sim.git.tip());
    }

    fn set_fault(&mut self, fault: Fault, is_on: bool) {
        self.faults.retain(|other| *other != fault);
        self.faults.extend(is_on.then_some(fault));

        let git = &mut self.sim.git;
        match fault {
            Fault::Outage => git.host.faults().is_down = is_on,
            Fault::PushOutage => git.host.faults().fails_pushes = is_on,
            Fault::RefusedFolder => git.push_all(git.objects(git.tip()), is_on),
            Fault::UnavailableChart => self.sim.api.helm.set_unavailable(is_on),
            Fault::RefusedCommit(text) => git.host.faults().banned = is_on.then(|| text.to_owned()),
        }

        match fault {
            _ if is_on => {}
            Fault::Outage | Fault::PushOutage => self.send(BranchMessage::CredentialChanged),
            Fault::RefusedFolder | Fault::UnavailableChart => self.send(BranchMessage::PushNotice),
            Fault::RefusedCommit(_) => self.send(BranchMessage::Record(
                target::key(),
                RecordRequest::Acknowledge,
            )),
        }
    }

    fn kill(&mut self, after_push: bool) {
        self.sim.record_status();
        self.checkpoint = Some(self.known_tip().unwrap_or_else(|| self.recorded_base()));
        if after_push {
            let first = self.sim.git.tip() + 1;
            self.sim.end_comparison();
            self.sim.run_cycle();
            self.unanswered.extend(first..=self.sim.git.tip());
        }

        for (_, version) in self.sim.process.outcomes.open.values() {
            self.recorder.mark_late(version, self.sim.git.tip());
        }
    }

    fn start(&mut self, recovery: Recovery) {
        let mut since = self.checkpoint.take().unwrap();
        let mut versions = Vec::from_iter(
            self.history
                .range(self.watched + 1..)
                .map(|(version, _)| *version),
        );
        if recovery == Recovery::History {
            self.sim.disk = Disk::default();
            self.recorder.record.unannounced.extend(&self.unanswered);
            for (_, version) in self.sim.process.outcomes.open.values() {
                versions.push(version.parse().unwrap());
                since = since.min(
                    self.recorder
                        .action(version)
                        .map_or(since, |action| action.oldest_base),
                );
            }
        }
        versions.sort_unstable();

        let view = self.sim.process.state.view();
        let mut edits = view
            .targets
            .values()
            .flat_map(|target| target.unpublished_edits.values());
        let needs_snapshot = edits.any(|edits| edits.needs_snapshot);
        self.sim.start_without_watch();
        for version in versions {
            match recovery {
                Recovery::Journal | Recovery::History => self.deliver(version, Some(since)),
                Recovery::Snapshot => self
                    .recorder
                    .miss(self.sim.now, &version.to_string(), since),
            }
        }
        self.watched = self.sim.cluster.version;
        self.sim
            .list_with_history(recovery != Recovery::Snapshot && !needs_snapshot);
        self.observe();
    }

    fn flush(&mut self, millis: Millis) {
        self.cycle();
        self.pass(millis);
        for _ in 0..3 {
            self.cycle();
        }
    }

    fn cycle(&mut self) {
        if self.checkpoint.is_none() {
            self.sim.end_comparison();
        }
        let Some(request) = self
            .sim
            .process
            .running
            .as_ref()
            .filter(|_| self.checkpoint.is_none())
        else {
            return;
        };
        let drafts = request.drafts.iter();
        let old = drafts.filter(|draft| draft.closed_at.wall + SURELY_LATE < request.started_at);
        for number in old.flat_map(|draft| draft.numbers.iter()) {
            self.recorder.mark_late(
                &self.sim.process.outcomes.open[&number].1,
                self.sim.git.tip(),
            );
        }

        self.sim.end_cycle();
        if self.sim.configured().is_some() {
            self.unanswered.clear();
        }
        self.list_if_requested();
    }

    fn list_if_requested(&mut self) {
        if self.checkpoint.is_none() && self.sim.needs_resync() {
            self.sim.list_with_history(true);
        }
        self.observe();
    }

    fn pass(&mut self, millis: Millis) {
        match self.checkpoint {
            Some(_) => {
                self.sim.now = self.sim.now.after(millis);
                self.sim.cluster.second = self.sim.now.monotonic / 1_000;
            }
            None => self.sim.advance(millis),
        }
        self.update_record();
    }

    fn send(&mut self, message: BranchMessage) {
        if self.checkpoint.is_none() {
            self.sim.send(message);
        }
    }

    fn observe(&mut self) {
        if self.checkpoint.is_none() {
            self.sim.observe_now();
        }
        self.update_record();
    }

    fn update_record(&mut self) {
        let is_failing = self.sim.process.state.view().publication != Publication::Healthy;
        let has_fault = is_failing || !self.faults.is_empty();
        self.recorder.doubt(self.sim.now, has_fault);
        self.recorder.catch_up(&mut self.sim);
    }

    fn known_tip(&self) -> Option<usize> {
        let known = self.sim.process.state.known_tip();
        known.map(|commit| self.sim.git.index(&commit))
    }

    fn recorded_base(&self) -> usize {
        let recorded = self.sim.status.base_commit.as_ref();
        recorded.map_or(0, |commit| self.sim.git.index(commit))
    }
}
