//! Reduces a failing history to the steps that it needs, so that `stored` can keep it.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::run::Run;
use super::step::Step;
use crate::simulation::Setup;

/// Returns the rules that some steps break, or `None` if they cannot be played.
pub(super) fn failures(setup: &Setup, steps: &[Step]) -> Option<Vec<String>> {
    let play = || {
        let mut run = Run::new(setup.clone());
        steps.iter().for_each(|step| run.take(step));
        run.finish()
    };
    catch_unwind(AssertUnwindSafe(play)).ok()
}

/// Removes steps for as long as the rest breaks the same rule.
pub(super) fn shrink(setup: &Setup, mut steps: Vec<Step>) -> Vec<Step> {
    let broken_rule = |steps: &[Step]| {
        let failure = failures(setup, steps)?.into_iter().next()?;
        Some(failure.split(':').next()?.to_owned())
    };
    let Some(rule) = broken_rule(&steps) else {
        return steps;
    };

    loop {
        let count = steps.len();
        for at in (0..count).rev() {
            let fewer = [&steps[..at], &steps[at + 1..]].concat();
            if is_playable(&fewer) && broken_rule(&fewer).as_ref() == Some(&rule) {
                steps = fewer;
            }
        }
        if steps.len() == count {
            return steps;
        }
    }
}

/// A process can only start after a kill.
fn is_playable(steps: &[Step]) -> bool {
    let mut is_running = true;
    steps.iter().all(|step| match step {
        Step::Kill { .. } => std::mem::replace(&mut is_running, false),
        Step::Start(_) => !std::mem::replace(&mut is_running, true),
        _ => true,
    })
}
