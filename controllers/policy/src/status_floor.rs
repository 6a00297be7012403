//! Rate-limits updates of a GitBranch's `status.remote`.
//!
//! Every push and fetch verifies the tip of the branch. Writing each result would wake every watcher of the object
//! at the rate of the pushes.

use model::{CommitId, Millis, RepositoryId};

/// The minimum interval between two updates.
pub const FLOOR: Millis = 60_000;

/// A verified tip of a branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteProof {
    /// The repository that was asked.
    pub repository: RepositoryId,
    /// The commit; `None` when the branch is not on the remote.
    pub commit: Option<CommitId>,
    /// The wall-clock time of the verification.
    pub verified_at: Millis,
}

/// The action to take on `status.remote`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FloorDecision {
    /// Leave the status as it is.
    Keep,
    /// Write the newer proof now.
    Write,
    /// Clear it: it describes another repository, and the current one is not verified yet.
    Clear,
    /// Write it when the interval has passed.
    Wait {
        /// The remaining time.
        after: Millis,
    },
}

/// Decides whether to update the published tip.
///
/// `repository` is the branch's current repository. `written_at` is the time of this process's last update; after a
/// restart, the published time is used instead. The first update, and one that corrects the repository, are not
/// delayed.
pub fn decide(
    published: Option<&RemoteProof>,
    proved: Option<&RemoteProof>,
    repository: &RepositoryId,
    written_at: Option<Millis>,
    now: Millis,
) -> FloorDecision {
    let proved = proved.filter(|proof| proof.repository == *repository);
    let (published, proved) = match (published, proved) {
        (None, None) => return FloorDecision::Keep,
        (None, Some(_)) => return FloorDecision::Write,
        (Some(published), None) if published.repository == *repository => {
            return FloorDecision::Keep;
        }
        (Some(_), None) => return FloorDecision::Clear,
        (Some(published), Some(proved)) => (published, proved),
    };
    if published.repository != *repository {
        return FloorDecision::Write;
    }
    if published == proved || proved.verified_at < published.verified_at {
        return FloorDecision::Keep;
    }
    let last = written_at.unwrap_or(published.verified_at);
    let lifts_at = last.saturating_add(FLOOR);
    if now >= lifts_at || last > now {
        FloorDecision::Write
    } else {
        FloorDecision::Wait {
            after: lifts_at - now,
        }
    }
}

#[cfg(test)]
mod tests {
    use model::RepositoryUrl;
    use proptest::prelude::*;

    use super::*;

    fn repository(name: &str) -> RepositoryId {
        RepositoryUrl::new(&format!("https://git.example.com/{name}"))
            .unwrap()
            .id()
    }

    fn proof(repo: &str, verified_at: Millis) -> RemoteProof {
        RemoteProof {
            repository: repository(repo),
            commit: None,
            verified_at,
        }
    }

    #[test]
    fn the_first_remote_status_and_a_repository_change_are_written_at_once() {
        let here = repository("here");
        let old = proof("elsewhere", 1_000);
        let new = proof("here", 1_001);
        assert_eq!(
            decide(None, Some(&new), &here, None, 1_001),
            FloorDecision::Write
        );
        assert_eq!(
            decide(Some(&old), Some(&new), &here, Some(1_000), 1_001),
            FloorDecision::Write
        );
        assert_eq!(
            decide(Some(&old), None, &here, Some(1_000), 1_001),
            FloorDecision::Clear
        );
        assert_eq!(
            decide(Some(&old), Some(&old), &here, None, 99_999),
            FloorDecision::Clear
        );
        assert_eq!(decide(None, None, &here, None, 0), FloorDecision::Keep);
    }

    #[test]
    fn a_newer_remote_status_waits_for_the_minimum_interval() {
        let here = repository("here");
        let published = proof("here", 1_000);
        let proved = proof("here", 31_000);
        let at = |now, written| decide(Some(&published), Some(&proved), &here, written, now);
        assert_eq!(
            at(31_000, Some(1_500)),
            FloorDecision::Wait { after: 30_500 }
        );
        assert_eq!(at(61_500, Some(1_500)), FloorDecision::Write);
        assert_eq!(at(61_000, None), FloorDecision::Write);
        assert_eq!(
            decide(Some(&published), Some(&published), &here, None, 99_999),
            FloorDecision::Keep
        );
        assert_eq!(
            decide(Some(&published), None, &here, None, 99_999),
            FloorDecision::Keep
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// At any update rate, writes are a minute apart and the last update is written.
        #[test]
        fn status_writes_are_at_least_the_minimum_interval_apart(gaps in proptest::collection::vec(1u64..50_000, 1..60)) {
            let here = repository("here");
            let (mut now, mut published, mut written) = (1_000, None, None);
            let mut writes = Vec::new();
            for gap in gaps {
                now += gap;
                let proved = proof("here", now);
                if decide(published.as_ref(), Some(&proved), &here, written, now) == FloorDecision::Write {
                    writes.push(now);
                    (published, written) = (Some(proved), Some(now));
                }
            }
            prop_assert!(writes.windows(2).all(|pair| pair[1] - pair[0] >= FLOOR));
            let last = proof("here", now);
            match decide(published.as_ref(), Some(&last), &here, written, now) {
                FloorDecision::Wait { after } => prop_assert!(after <= FLOOR),
                FloorDecision::Keep => prop_assert_eq!(published, Some(last)),
                other => prop_assert!(false, "{other:?}"),
            }
        }
    }
}
