//! Chooses the shards of `--due`. Pure.

use super::steps::Shard;

/// How long the chosen shards may take together.
const BUDGET_MINUTES: u64 = 45;

/// A shard that has not passed on this commit.
pub(super) struct Candidate<Age> {
    pub(super) shard: &'static Shard,
    /// Whether the change touches one of its crates.
    pub(super) is_needed: bool,
    /// The least is the most urgent.
    pub(super) age: Age,
}

#[derive(Default)]
pub(super) struct Choice {
    pub(super) shards: Vec<&'static Shard>,
    /// The names of needed shards that exceed the budget.
    pub(super) postponed: Vec<&'static str>,
}

pub(super) fn choose<Age: Ord>(mut candidates: Vec<Candidate<Age>>) -> Choice {
    candidates.sort_by(|a, b| (!a.is_needed, &a.age).cmp(&(!b.is_needed, &b.age)));
    let mut choice = Choice::default();
    let mut minutes_left = BUDGET_MINUTES;
    for Candidate {
        shard, is_needed, ..
    } in candidates
    {
        if shard.minutes <= minutes_left {
            minutes_left -= shard.minutes;
            choice.shards.push(shard);
        } else if is_needed {
            choice.postponed.push(shard.name);
        }
    }
    choice
}

#[cfg(test)]
mod tests {
    use super::super::steps::Tier;
    use super::*;

    fn candidate(name: &'static str, minutes: u64, is_needed: bool, age: u8) -> Candidate<u8> {
        let shard = Shard {
            name,
            about: "",
            tier: Tier::Due,
            minutes,
            crates: &[],
            steps: &[],
        };
        Candidate {
            shard: Box::leak(Box::new(shard)),
            is_needed,
            age,
        }
    }

    #[test]
    fn needed_shards_come_first_and_the_oldest_fill_the_rest_of_the_time() {
        let choice = choose(vec![
            candidate("recent", 5, false, 9),
            candidate("old", 5, false, 1),
            candidate("needed last", 15, true, 8),
            candidate("needed second", 20, true, 7),
            candidate("needed first", 20, true, 6),
        ]);
        let names: Vec<&str> = choice.shards.iter().map(|shard| shard.name).collect();
        assert_eq!(names, ["needed first", "needed second", "old"]);
        assert_eq!(choice.postponed, ["needed last"]);
    }
}
