//! Differential test of commit message templates against Go's `text/template`.
#![allow(
    clippy::print_stdout,
    reason = "a test prints what it counted, and the seed"
)]

use anyhow::{Result, bail};
use differential::commit_templates::oracle::Oracle;
use differential::commit_templates::{commit, source};
use differential::kustomize::effort::number;
use differential::rng::Rng;

const SEED: u64 = 20_261_130;
/// The default for `TEMPLATE_CASES`.
const CASES: usize = 4_000;

#[test]
fn a_template_prints_what_go_prints_or_is_refused() -> Result<()> {
    let (seed, cases) = (
        number("TEMPLATE_SEED", SEED)?,
        number("TEMPLATE_CASES", CASES)?,
    );
    let mut rng = Rng::new(seed);
    let mut oracle = Oracle::start()?;
    let (mut equal, mut blank, mut refused, mut both_fail) = (0, 0, 0, 0);
    let mut left = cases;
    while left > 0 {
        let round = left.min(2_000);
        left -= round;
        let asked: Vec<_> = (0..round)
            .map(|_| (source(&mut rng), commit(&mut rng)))
            .collect();
        for ((source, commit), theirs) in asked.iter().zip(oracle.render(&asked)?) {
            match (commit.render(source), theirs) {
                (Ok(ours), Ok(theirs)) if ours == theirs => equal += 1,
                // We reject a blank commit message.
                (Err(_), Ok(theirs)) if theirs.trim().is_empty() => blank += 1,
                (Err(_), Ok(_)) => refused += 1,
                (Err(_), Err(_)) => both_fail += 1,
                (ours, theirs) => {
                    bail!(
                        "seed {seed}: {source:?}\n  ours: {ours:?}\n  theirs: {theirs:?}\n  of {commit:?}"
                    )
                }
            }
        }
    }
    println!(
        "seed {seed}: {equal} equal, {blank} blank, {refused} refused, {both_fail} fail in both"
    );
    // The comparison is only meaningful if we accept most templates that Go accepts.
    assert!(
        equal > 5 * refused && equal * 3 > cases,
        "{equal}, {refused}"
    );
    Ok(())
}
