//! Merge bases in a shallow store, against `git merge-base` and `git rev-list`.

use model::CommitId;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use repository::{Remote, Store};
use testkit::relay::{Fate, Relay};

use crate::fast_import::{Import, file};
use crate::support::{Fixture, commit_id, endpoint};

/// Serves a history, given as the parents of each commit.
fn serve(history: &[&[usize]]) -> (Fixture, Vec<CommitId>) {
    let mut import = Import::default();
    for (number, parents) in history.iter().enumerate() {
        import.commit(parents, &file("a", &number.to_string()));
    }
    import.serve()
}

/// Returns whether the store has an answer, which must then be Git's.
fn check(fixture: &Fixture, store: &Store, tip: &CommitId, other: &CommitId) -> bool {
    let Some(mut found) = store.divergence(tip, other).unwrap() else {
        return false;
    };
    let git = |arguments: &[&str]| -> Vec<CommitId> {
        let output = fixture.origin.git(arguments).unwrap();
        output.lines().map(commit_id).collect()
    };
    assert!(git(&["merge-base", "--all", tip.as_str(), other.as_str()]).contains(&found.base));
    assert!(store.has(&found.base).unwrap());
    for (at, commit) in found.ahead.iter().enumerate() {
        let parents = store.header(commit).unwrap().parents;
        assert!(!found.ahead[..at].iter().any(|id| parents.contains(id)));
    }
    // Not `other..tip`, which trusts commit times.
    let theirs = git(&["rev-list", other.as_str()]);
    let mut ahead = git(&["rev-list", tip.as_str()]);
    ahead.retain(|id| !theirs.contains(id));
    ahead.sort();
    found.ahead.sort();
    assert_eq!(found.ahead, ahead);
    true
}

#[test]
fn branches_that_grew_from_the_first_fetch_need_no_deepening() {
    // The branch (2, 4, 6) merges its parent (1, 3, 5, 7) twice.
    let (fixture, ids) = serve(&[&[], &[0], &[1], &[1], &[2, 3], &[3], &[4, 5], &[5]]);
    let (mut remote, mut store) = (fixture.remote(), fixture.store());
    for tip in [1, 6, 7] {
        remote.fetch(&mut store, &ids[tip], None).unwrap();
    }
    assert!(!store.has(&ids[0]).unwrap());
    for (tip, other) in [(2, 3), (6, 7), (7, 6), (6, 5), (5, 6), (1, 1), (2, 1)] {
        assert!(check(&fixture, &store, &ids[tip], &ids[other]));
    }

    // This lists the commit in `shallow`, although its parents are in the store.
    remote
        .deepen(&mut store, &ids[6], 1_u32.try_into().unwrap())
        .unwrap();
    assert!(check(&fixture, &store, &ids[6], &ids[7]));
}

#[test]
fn there_is_no_answer_while_missing_history_could_hide_a_better_base() {
    // 6 reaches 0 directly, and 1 only through 5, 4 and 3.
    let (fixture, ids) = serve(&[&[], &[0], &[1], &[1], &[3], &[4], &[0, 5]]);
    let (mut remote, mut store) = (fixture.remote(), fixture.store());
    for (depth, is_known) in [(3_u32, false), (4, true)] {
        for tip in [&ids[6], &ids[2]] {
            remote.fetch(&mut store, tip, None).unwrap();
            remote
                .deepen(&mut store, tip, depth.try_into().unwrap())
                .unwrap();
        }
        assert_eq!(check(&fixture, &store, &ids[2], &ids[6]), is_known);
    }
}

#[test]
fn unrelated_commits_have_no_divergence() {
    let (fixture, ids) = serve(&[&[], &[]]);
    let store = Store::open(fixture.origin.path()).unwrap();
    assert_eq!(store.divergence(&ids[0], &ids[1]).unwrap(), None);
}

#[test]
fn deepening_two_branches_in_one_store_leads_to_the_exact_answer() {
    for (seed, dropped) in [(1, "nothing"), (2, "nothing"), (3, "git-protocol")] {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut import = Import::default();
        let mut tips = [import.commit(&[], ""); 3];
        for number in 0..40 {
            let (into, from) = (number % 3, rng.random_range(0..8_usize));
            let mut parents = vec![tips[into]];
            parents.extend(tips.get(from).copied());
            parents.dedup();
            tips[into] = import.commit(&parents, &file("a", &number.to_string()));
        }
        let (fixture, ids) = import.serve();
        let relay = Relay::start(fixture.server.address(), |_| Fate::Pass).without(dropped);
        let mut without_history = endpoint(&relay.url("app.git"));
        without_history.limits.max_history_bytes = 100;
        let (mut remote, mut store) = (fixture.remote_at(&without_history), fixture.store());
        let (one, two) = (&ids[tips[0]], &ids[tips[1]]);
        remote.fetch(&mut store, one, None).unwrap();
        remote.fetch(&mut store, two, None).unwrap();
        for depth in [2_u32, 4, 8, 64] {
            for (tip, other) in [(one, two), (two, one)] {
                remote
                    .deepen(&mut store, tip, depth.try_into().unwrap())
                    .unwrap();
                check(&fixture, &store, tip, other);
            }
            fixture.check_objects();
        }
        assert!(check(&fixture, &store, one, two), "seed {seed}");
    }
}
