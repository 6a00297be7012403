//! Every change ends in exactly one outcome, and that outcome is true of the remote.

use model::RefusalCode;
use proptest::test_runner::RngSeed;
use status_store::ledger::{ChangeState, ChangeSubject, EditId, Topic, Update};

use super::refused_folder::{issues, removal_at};
use super::*;
use crate::cycle::Replay;

/// Checks the reports of every simulation: a change gets its one outcome in the step in which it leaves the journal.
///
/// A change that is delivered again is still one change. It has its outcome when its last copy leaves, and keeps it.
#[derive(Default)]
pub(super) struct Reports {
    /// The changes in the journal.
    open: BTreeMap<DeliveryNumber, (ResourceId, String)>,
    /// How often each change was delivered.
    copies: BTreeMap<(ResourceId, String), usize>,
    /// The last report with each id, of the running process.
    last: BTreeMap<EditId, Update>,
    /// The outcomes of changes, of all processes.
    outcomes: Vec<Update>,
}

impl Reports {
    pub(super) fn step(&mut self, state: &mut BranchState, now: Now, event: Event) -> Vec<Effect> {
        match &event {
            Event::Recovered { .. } => self.last.clear(),
            Event::Received {
                message: BranchMessage::Deliver(it),
                ..
            } => {
                let version = it.delivery.change.resource_version().to_owned();
                let change = (it.delivery.object_id().clone(), version);
                *self.copies.entry(change.clone()).or_default() += 1;
                self.open.insert(it.number, change);
            }
            _ => {}
        }
        let effects = state.step(now, event);
        let (mut settled, mut ended) = (Vec::new(), Vec::new());
        for effect in &effects {
            if let Effect::Settle(all) = effect {
                let numbers = all.iter().flat_map(|it| it.numbers.iter());
                settled.extend(numbers.filter_map(|number| self.open.remove(&number)));
            }
        }
        for update in state.ledger().take_updates() {
            if update
                .topics
                .is_disjoint(&[Topic::Reported, Topic::Ignored].into())
            {
                continue;
            }
            let before = self.last.insert(update.entry.id.clone(), update.clone());
            let change = change_of(&update);
            if let Some(before) = before.filter(has_ended) {
                let is_repeat = change.is_some_and(|it| self.copies[&it] > 1)
                    && before.entry.state() == update.entry.state();
                assert!(is_repeat, "a second outcome: {update:?}");
            } else if let Some(change) = change.filter(|_| has_ended(&update)) {
                ended.push(change);
                self.outcomes.push(update);
            }
        }

        for change in settled.extract_if(.., |change| self.copies[&*change] > 1) {
            let has_copy = self.open.values().any(|it| *it == change);
            let mut with_outcome = self.outcomes.iter().filter_map(change_of);
            assert!(
                has_copy || with_outcome.any(|it| it == change),
                "{change:?}"
            );
            ended.retain(|it| *it != change);
        }
        settled.sort();
        ended.sort();
        assert_eq!(settled, ended);
        effects
    }

    /// Returns the state of the change with this resourceVersion, or the reason why it is not written.
    pub(super) fn shown(&self, version: u64) -> &str {
        let mut updates = self.last.values();
        let update = updates.rfind(|it| it.entry.resource_version == version.to_string());
        let update = update.unwrap();
        match update.entry.state() {
            _ if update.topics.contains(&Topic::Ignored) => "Ignored",
            ChangeState::Pending => "Pending",
            ChangeState::Pushed(_) => "Pushed",
            ChangeState::Unchanged => "Unchanged",
            ChangeState::NotWritten { .. } => &update.entry.cause().unwrap().reason,
        }
    }
}

fn change_of(update: &Update) -> Option<(ResourceId, String)> {
    let entry = &update.entry;
    Some((entry.id.object()?.clone(), entry.resource_version.clone()))
}

fn has_ended(update: &Update) -> bool {
    update.topics.contains(&Topic::Ignored) || !update.entry.is_pending()
}

pub(super) fn refusal(code: RefusalCode, id: &ResourceId) -> model::Refusal {
    model::Refusal {
        code,
        scope: model::RefusalScope::Object,
        object: Some(id.clone()),
        ..issues().remove(0)
    }
}

pub(super) fn suspension(suspended: bool) -> BranchMessage {
    let mut message = config("a");
    if let BranchMessage::ConfigureTarget(config) = &mut message {
        config.suspended = suspended;
    }
    message
}

#[test]
fn a_change_waits_with_a_reason_from_the_second_failure_on() {
    let reasons = |sim: &Simulation| {
        let reports = sim.reports.last.values();
        Vec::from_iter(reports.map(|report| report.entry.cause().map(|cause| cause.reason.clone())))
    };
    let failing = Some("PushFailing".to_owned());
    let mut sim = Simulation::new();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.end_cycle(End::Unreachable);
    assert_eq!(reasons(&sim), [None]);

    sim.advance(12_000);
    sim.end_cycle(End::Unreachable);
    sim.send(delivery("a", "y", 2, "bob"));
    assert_eq!(reasons(&sim), [failing.clone(), failing]);

    sim.advance(25_000);
    sim.end_cycle(End::Works);
    assert_eq!(
        (sim.reports.shown(1), sim.reports.shown(2)),
        ("Pushed", "Pushed")
    );
}

#[test]
fn a_change_that_another_target_takes_has_no_result_here() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(20_000);

    let request = CycleRequest {
        publish: false,
        ..sim.running.take().unwrap()
    };
    let mut outcome = sim.outcome(&request, End::Works);
    let DraftResult::Classified(verdict) = &mut outcome.drafts[0].result else {
        unreachable!("the folder is accepted")
    };
    let cause = status_store::Cause {
        reason: crate::cycle::Details::OTHER_TARGET.to_owned(),
        ..Default::default()
    };
    verdict.write = None;
    verdict.details.left_out = [(object("x", 1).id().clone(), cause)].into();
    sim.feed(Event::CycleDone(Box::new(outcome)));
    sim.drain();

    assert_eq!(sim.reports.shown(1), "Ignored");
}

/// Each name says what the planner does with the object.
const NAMES: [&str; 5] = ["written", "written-too", "refused", "omitted", "unchanged"];

/// Ends a cycle with a planner that follows [`NAMES`], and refuses the folder of `a` while it is broken.
fn end_cycle(sim: &mut Simulation, end: End, is_broken: bool) {
    let Some(mut request) = sim.running.take() else {
        return;
    };
    // A push that has landed is found before anything is planned again.
    let is_landed = |write: &PendingWrite| {
        sim.remote
            .iter()
            .any(|(commit, ..)| *commit == write.commit)
    };
    let is_refused =
        |key: &TargetKey| is_broken && *key == target("a") && !matches!(end, End::Unreachable);
    let drafts: Vec<_> = request
        .drafts
        .extract_if(.., |it| is_refused(it.target_key()))
        .collect();
    let pending: Vec<_> = request
        .pending
        .extract_if(.., |it| is_refused(&it.target.key) && !is_landed(it))
        .collect();
    let mut outcome = sim.outcome(&request, end);
    for (decided, draft) in outcome.drafts.iter_mut().zip(&request.drafts) {
        let (DraftResult::Classified(verdict), DraftKind::Window { entries, .. }) =
            (&mut decided.result, &draft.kind)
        else {
            continue;
        };
        let named = |name: &'static str| {
            entries
                .iter()
                .map(Delivery::object_id)
                .filter(move |id| id.name.as_str().starts_with(name))
        };
        let refused =
            |id: &ResourceId| (id.clone(), refusal(RefusalCode::WriteBoundaryRefused, id));
        verdict.write.as_mut().unwrap().objects = named("written").cloned().collect();
        verdict.refused = named("refused").map(refused).collect();
        verdict.details.omitted = named("omitted").map(refused).collect();
    }
    outcome.drafts.extend(drafts.iter().map(|it| DraftOutcome {
        id: it.id,
        result: DraftResult::FolderRefused(issues()),
    }));
    outcome.replayed.extend(pending.iter().map(|it| Replay {
        id: it.id,
        write: None,
        refusals: issues(),
        of_fields: Default::default(),
    }));
    outcome.folders.push(FolderScan {
        unmarked: Vec::new(),
        target: target("a"),
        commit: None,
        state: if is_broken {
            FolderState::Refused(issues())
        } else {
            FolderState::Accepted
        },
        layout: None,
        stale_recipients: None,
        exists: true,
        obstacle: None,
        broken: Vec::new(),
        overrides: Vec::new(),
        removed: Vec::new(),
    });
    sim.feed(Event::CycleDone(Box::new(outcome)));
}

#[derive(Debug, Clone)]
enum Step {
    Edit(&'static str, &'static str, &'static str),
    Delete(&'static str),
    Snapshot,
    Pass(Millis),
    End(End),
    Break(bool),
    Suspend(bool),
    Withdraw,
    Kill,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    use proptest::sample::select;
    let ends = vec![
        End::Works,
        End::Works,
        End::Unreachable,
        End::LandedUnanswered,
        End::LostUnanswered,
    ];
    let step = prop_oneof![
        12 => (select(vec!["a", "a", "b"]), select(&NAMES[..]), select(vec!["alice", "bob"])).prop_map(|(to, name, by)| Step::Edit(to, name, by)),
        3 => select(&NAMES[..]).prop_map(Step::Delete),
        1 => Just(Step::Snapshot),
        8 => (1..20_000_u64).prop_map(Step::Pass),
        10 => select(ends).prop_map(Step::End),
        4 => any::<bool>().prop_map(Step::Break),
        2 => proptest::bool::weighted(0.2).prop_map(Step::Suspend),
        1 => select(vec![Step::Withdraw, Step::Kill, Step::Kill]),
    ];
    proptest::collection::vec(step, 1..100)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(50), ..ProptestConfig::default() })]

    #[test]
    fn every_change_ends_in_exactly_one_outcome(steps in steps()) {
        let (mut sim, mut is_broken, mut is_disturbed) = (Simulation::new(), false, false);
        for (version, step) in (100..).zip(steps) {
            is_disturbed |= matches!(step, Step::Suspend(true) | Step::Withdraw | Step::Delete(_));
            match step {
                Step::Edit(to, name, by) => sim.send(delivery(to, name, version, by)),
                Step::Delete(name) => sim.send(removal_at(name, version, "carol")),
                Step::Snapshot => sim.snapshot(None, &[]),
                Step::Pass(millis) => sim.advance(millis),
                Step::End(end) => end_cycle(&mut sim, end, is_broken),
                Step::Break(broken) => is_broken = broken,
                Step::Suspend(suspended) => sim.send(suspension(suspended)),
                Step::Withdraw => sim.send(BranchMessage::WithdrawTarget(target("a"))),
                Step::Kill => sim.kill(false),
            }
        }
        sim.send(config("a"));
        for _ in 0..10 {
            sim.advance(400_000);
            end_cycle(&mut sim, End::Works, false);
        }
        prop_assert_eq!(sim.reports.outcomes.len() as u64, sim.accepted.0);
        prop_assert!(sim.reports.last.values().all(has_ended));

        for update in &sim.reports.outcomes {
            let report = &update.entry;
            let ChangeSubject::Object(id, Operation::Update) = &report.id.subject else { continue };
            let (name, object) = (id.name.as_str(), format!("{} {id}", report.id.target.name));
            let is_true = match &report.state() {
                _ if update.topics.contains(&Topic::Ignored) => sim.kills > 0,
                ChangeState::Pushed(commit) => {
                    let (.., objects) = sim.remote.iter().find(|it| it.0 == *commit).unwrap();
                    // A deletion in the same window leaves no version.
                    let version = objects.iter().find(|it| it.0 == object).map(|it| &it.1);
                    name.starts_with("written") && version.map_or(is_disturbed, |it| *it >= report.resource_version)
                }
                ChangeState::Unchanged => name == "unchanged",
                ChangeState::NotWritten { .. } => is_disturbed || ["refused", "omitted"].contains(&name),
                ChangeState::Pending => false,
            };
            prop_assert!(is_true, "{:?}", report);
        }
        let mut versions = BTreeMap::new();
        for (object, version) in sim.remote.iter().flat_map(|it| &it.2) {
            prop_assert!(versions.insert(object, version) < Some(version), "{} went back to {}", object, version);
        }
    }
}
