//! The holds between a model of Git and of two appliers, of which two targets edit the objects.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::tests::{TIMEOUT, applier, change, commit, review, run, target};
use super::*;

const APPLIERS: [&str; 2] = ["web", "mail"];
const TARGETS: [&str; 2] = ["one", "two"];

#[derive(Debug, Clone, Copy)]
enum Step {
    Edit {
        applier: usize,
        target: usize,
    },
    /// A write that is reviewed, and then rejected.
    Attempt {
        applier: usize,
        target: usize,
    },
    /// The oldest edit gets its outcome.
    Settle {
        is_written: bool,
    },
    ColleaguePushes,
    CompleteFetch,
    /// The source polls by itself.
    Poll,
    Run {
        applier: usize,
    },
    Pass(Millis),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        3 => (0..2usize, 0..2usize).prop_map(|(applier, target)| Step::Edit { applier, target }),
        1 => (0..2usize, 0..2usize).prop_map(|(applier, target)| Step::Attempt { applier, target }),
        3 => prop::bool::weighted(0.8).prop_map(|is_written| Step::Settle { is_written }),
        1 => Just(Step::ColleaguePushes),
        2 => Just(Step::CompleteFetch),
        1 => Just(Step::Poll),
        5 => (0..2usize).prop_map(|applier| Step::Run { applier }),
        4 => prop::sample::select(&[100, 3_000, 20_000, TIMEOUT / 2][..]).prop_map(Step::Pass),
    ];
    prop::collection::vec(step, 0..120)
}

struct Edit {
    applier: usize,
    target: usize,
    version: u64,
    commit: Option<u64>,
    is_live: bool,
}

#[derive(Default)]
struct ApplierModel {
    first_denial: Option<Millis>,
    is_requested: bool,
    /// Whether an edit still held it at its deadline.
    has_expired: bool,
    /// Until when it must not be denied, because it had to wait until a deadline.
    free_until: Millis,
}

#[derive(Default)]
struct World {
    holds: Holds,
    now: Now,
    version: u64,
    tip: u64,
    fetched: u64,
    edits: Vec<Edit>,
    orders: Vec<FetchOrder>,
    appliers: [ApplierModel; 2],
}

impl World {
    fn take(&mut self, step: Step) {
        match step {
            Step::Attempt {
                applier,
                target: by,
            } => {
                self.holds.note_review(
                    self.now,
                    &target(TARGETS[by]),
                    review(APPLIERS[applier], self.version),
                );
            }
            Step::Edit {
                applier,
                target: by,
            } => {
                self.take(Step::Attempt {
                    applier,
                    target: by,
                });
                self.version += 1;
                let pending = change(APPLIERS[applier], self.version, Outcome::Pending);
                self.holds
                    .note_change(self.now, &target(TARGETS[by]), pending);
                self.edits.push(Edit {
                    applier,
                    target: by,
                    version: self.version,
                    commit: None,
                    is_live: true,
                });
            }
            Step::Settle { is_written } => self.settle(is_written),
            Step::ColleaguePushes => self.tip += 1,
            Step::Poll => self.fetched = self.tip,
            Step::CompleteFetch if self.orders.is_empty() => {}
            Step::CompleteFetch => {
                self.fetched = self.tip;
                let fetched = (applier(KUSTOMIZATION, "any"), vec![commit(self.tip)]);
                self.holds
                    .note_fetched(self.now, &self.orders.remove(0), Some(fetched));
            }
            Step::Run { applier } => self.run(applier),
            Step::Pass(time) => self.now = self.now.after(time),
        }

        for effect in self.holds.advance(self.now) {
            match effect {
                Effect::Fetch(order) => self.orders.push(order),
                Effect::RequestRun(_, applier) => {
                    self.appliers[usize::from(applier.name != APPLIERS[0])].is_requested = true;
                }
                Effect::Expired(_, hold) => {
                    self.appliers[usize::from(hold.object.name.as_str() != APPLIERS[0])]
                        .has_expired = true;
                }
                Effect::CloseWindows(..) => {}
            }
        }
    }

    fn settle(&mut self, is_written: bool) {
        let Some(position) = self.edits.iter().position(|edit| edit.commit.is_none()) else {
            return;
        };
        let mut edit = self.edits.remove(position);
        self.tip += u64::from(is_written);
        let outcome = match is_written {
            true => Outcome::Pushed(commit(self.tip), None),
            false => Outcome::NoCommit,
        };
        let report = change(APPLIERS[edit.applier], edit.version, outcome);
        self.holds
            .note_change(self.now, &target(TARGETS[edit.target]), report);
        edit.commit = Some(self.tip);
        self.edits.extend(is_written.then_some(edit));
    }

    fn run(&mut self, index: usize) {
        let (now, model) = (self.now.monotonic, &mut self.appliers[index]);
        let is_overdue = model
            .first_denial
            .is_some_and(|first| first + TIMEOUT <= now);
        let is_denied = self
            .holds
            .review_run(self.now, run(APPLIERS[index], self.fetched), |_| true)
            .is_some();
        model.is_requested = false;
        let has_expired = std::mem::take(&mut model.has_expired);
        if is_denied {
            // One that was free at its deadline and did not run then starts a new wait.
            let has_ignored_request =
                |first: &mut Millis| !has_expired && *first + TIMEOUT + MIN_RESPITE <= now;
            let is_overdue =
                model.first_denial.take_if(has_ignored_request).is_none() && is_overdue;
            assert!(!is_overdue, "a run is denied after the deadline");
            assert!(
                model.free_until <= now,
                "a run is denied during the respite"
            );
            model.first_denial.get_or_insert(now);
            return;
        }

        model.first_denial = None;
        if has_expired {
            model.free_until = now + TIMEOUT;
        }
        for edit in self
            .edits
            .iter_mut()
            .filter(|edit| edit.applier == index && edit.is_live)
        {
            edit.is_live = edit.commit.is_some_and(|commit| commit <= self.fetched);
            assert!(
                edit.is_live || is_overdue || now < model.free_until,
                "an edit is reverted before a deadline"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(91), ..ProptestConfig::default() })]

    #[test]
    fn no_edit_is_reverted_before_a_deadline_and_no_applier_waits_longer(steps in steps()) {
        let mut world = World::default();
        for name in TARGETS {
            world.holds.configure(&target(name), TIMEOUT);
        }
        for step in steps {
            world.take(step);
        }

        while world.edits.iter().any(|edit| edit.commit.is_none()) || !world.orders.is_empty() {
            world.take(Step::Settle { is_written: true });
            world.take(Step::CompleteFetch);
        }
        world.take(Step::Pass(super::edits::UNSEEN_TIMEOUT));
        for applier in 0..APPLIERS.len() {
            let model = &world.appliers[applier];
            prop_assert!(model.first_denial.is_none() || model.is_requested, "a denied run is not requested");
            world.take(Step::Run { applier });
            prop_assert!(world.appliers[applier].first_denial.is_none());
        }

        // A respite may have put off a fetch.
        for _ in 0..2 * APPLIERS.len() * TARGETS.len() {
            world.take(Step::Pass(TIMEOUT));
            world.take(Step::CompleteFetch);
        }
        prop_assert!(world.holds.is_idle());
    }
}
