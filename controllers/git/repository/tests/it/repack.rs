//! Pushing commits again after the server has pruned them.

use model::CommitId;
use repository::{Attempt, Merge, Pack, PushRequest, Remote, Store};

use crate::fast_import::{Import, file, submodule};
use crate::support::{Fixture, assert_landed, branch, text};

/// Returns a parent (0, 1) and a branch (2 to 5) that is left only in the store. The branch undoes an edit and
/// merges the parent. Its root tree is large enough for deltas.
fn pruned_branch() -> (Fixture, Store, Vec<CommitId>) {
    let base: String = (0..200).map(|n| file(&n.to_string(), "base")).collect();
    let ours = [base.clone(), file("a/b", "ours"), submodule("module", "1")].concat();
    let (theirs, undone) = (file("c/d", "theirs"), file("e", "undone"));
    let mut import = Import::default();
    import.commit(&[], &base);
    import.commit(&[0], &format!("{base}{theirs}"));
    import.commit(&[0], &ours);
    import.commit(&[2], &format!("{ours}{undone}"));
    import.commit(&[3], &ours);
    import.commit(&[4, 1], &format!("{ours}{theirs}"));
    let (fixture, ids) = import.serve();
    let (mut remote, mut store) = (fixture.remote(), fixture.store());
    remote.fetch(&mut store, &ids[0], None).unwrap();
    remote.fetch(&mut store, &ids[5], None).unwrap();
    let git = |arguments: &[&str]| fixture.origin.git(arguments);
    git(&["branch", "-D", "c2", "c3", "c4", "c5"]).unwrap();
    git(&["gc", "--quiet", "--prune=now"]).unwrap();
    assert!(git(&["cat-file", "-e", ids[2].as_str()]).is_err());
    (fixture, store, ids)
}

fn check_push(fixture: &Fixture, tip: &CommitId, pack: Pack) {
    let request = PushRequest {
        branch: branch("live"),
        expected: None,
        new: tip.clone(),
        pack,
        parent_check: None,
        must_be_empty: false,
    };
    assert_landed(&fixture.remote().push(&request), tip);
    assert_eq!(fixture.origin.file("live", "a/b").unwrap(), "ours");
    assert_eq!(fixture.origin.file("live", "c/d").unwrap(), "theirs");
    fixture.check_objects();
}

#[test]
fn stored_commits_are_packed_in_any_order_without_the_objects_of_their_ancestors() {
    for order in [[5_usize, 4, 3, 2], [2, 3, 4, 5]] {
        let (fixture, store, ids) = pruned_branch();
        let pack = store.pack_of(&order.map(|at| ids[at].clone())).unwrap();
        assert_eq!(pack.objects(), 10, "four commits, four trees and two files");
        check_push(&fixture, &ids[5], pack);
    }
}

#[test]
fn a_cherry_pick_is_packed_with_the_objects_that_it_reuses() {
    let (fixture, store, ids) = pruned_branch();
    let mut attempt = Attempt::new(&store, Some(&ids[1])).unwrap();
    let Merge::Clean(tree) = attempt
        .merge(&ids[0], &ids[2], &|_| false, |_, _| None)
        .unwrap()
    else {
        panic!("the cherry-pick conflicts");
    };
    let tip = attempt
        .commit_merged(tree, None, &text("pick"), None)
        .unwrap();
    check_push(&fixture, &tip, attempt.pack().unwrap());
}
