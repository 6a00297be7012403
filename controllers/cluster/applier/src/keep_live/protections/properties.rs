//! One field between an editor, colleagues who release and roll back, a Kustomization, and restarts of the operator.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::Outcome;
use super::tests::World;

#[derive(Debug, Clone, Copy)]
enum Step {
    Edit,
    Push,
    /// A colleague's commit of another field.
    Release,
    /// A colleague takes the last change of the field back.
    Revert,
    Fetch,
    /// The operator may miss its review.
    Run {
        is_seen: bool,
    },
    Read,
    Restart,
}

struct Model {
    world: World,
    /// The field's value in each commit.
    commits: Vec<String>,
    fetched: usize,
    unpushed: Vec<u64>,
    /// Whether a colleague has ever changed the field, or a run has hidden that.
    is_contested: bool,
}

impl Model {
    fn take(&mut self, step: Step) {
        let tip = self.commits.last().unwrap().clone();
        match step {
            Step::Edit => {
                let value = format!("edit {}", self.world.version);
                self.unpushed.push(self.world.edit(&value));
            }
            Step::Push if self.unpushed.is_empty() => {}
            Step::Push => {
                let edits = std::mem::take(&mut self.unpushed);
                self.world.push(&edits, self.commits.len() as u64);
                self.commits
                    .push(format!("edit {}", edits.last().unwrap() - 1));
            }
            Step::Release => self.commits.push(tip),
            Step::Revert => {
                let earlier = self.commits.iter().rfind(|value| **value != tip).cloned();
                self.is_contested |= earlier.is_some();
                self.commits.extend(earlier);
            }
            Step::Fetch => self.fetched = self.commits.len() - 1,
            Step::Run { is_seen } => {
                match is_seen {
                    true => self.world.start(self.fetched as u64),
                    false => self.world.start_unseen(self.fetched as u64),
                }
                let before = self.world.value.clone();
                let after = self.world.apply(&self.commits[self.fetched]);
                assert!(self.is_contested || after == before, "an edit is reverted");
            }
            Step::Read => self.world.read(),
            Step::Restart => {
                self.world.restart();
                for edit in &self.unpushed {
                    self.world.report(*edit, Outcome::Pending);
                }
            }
        }
        for _ in self.world.take_requests() {
            self.take(Step::Run { is_seen: true });
        }
    }
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        3 => Just(Step::Edit),
        3 => Just(Step::Push),
        1 => Just(Step::Release),
        1 => Just(Step::Revert),
        2 => Just(Step::Fetch),
        4 => any::<bool>().prop_map(|is_seen| Step::Run { is_seen }),
        1 => Just(Step::Read),
        1 => Just(Step::Restart),
    ];
    prop::collection::vec(step, 0..30)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(106), cases: 1000, ..ProptestConfig::default() })]

    #[test]
    fn no_edit_is_reverted_and_git_has_the_last_word(steps in steps(), is_seen: bool) {
        let mut model = Model {
            world: World::beside_flux(),
            commits: vec!["old".to_owned()],
            fetched: 0,
            unpushed: Vec::new(),
            is_contested: false,
        };
        for step in steps {
            model.take(step);
        }

        // One run of the tip suffices, because the operator requests any other that is needed.
        for step in [Step::Push, Step::Fetch, Step::Run { is_seen }, Step::Read] {
            model.take(step);
        }
        prop_assert_eq!(&model.world.value, model.commits.last().unwrap());
        prop_assert_eq!(model.world.protections.protected().count(), 0);
    }
}
