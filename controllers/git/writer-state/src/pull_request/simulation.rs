//! Runs the life cycle against a model of a Git host, with random edits, merges, closes, outages and restarts.

use std::collections::BTreeSet;
use std::convert::Infallible;

use model::{CommitId, PullRequest, PullRequestState, RepoPath};
use proptest::prelude::*;
use status_store::{BranchRecord, PullRequestProgress};

use super::*;

mod reviews;

/// Edits set one value per file. Few values make edits undo each other.
const FILES: usize = 3;
/// The last value is a second line of the first file.
type Tree = [u8; FILES + 1];

#[derive(Debug, Default)]
struct Commit {
    tree: Tree,
    parents: Vec<usize>,
    follows: Option<CommitId>,
}

#[derive(Debug)]
struct Repository(Vec<Commit>);

fn id(index: usize) -> CommitId {
    CommitId::new(format!("f{index:039}")).unwrap()
}

fn index(id: &CommitId) -> usize {
    id.as_str()[1..].parse().unwrap()
}

fn paths(filter: impl Fn(&usize) -> bool) -> Vec<RepoPath> {
    let path = |at| RepoPath::new(format!("{}.yaml", at % FILES)).unwrap();
    Vec::from_iter(BTreeSet::from_iter((0..=FILES).filter(filter).map(path)))
}

impl Repository {
    fn add(&mut self, tree: Tree, parents: &[&CommitId], follows: Option<CommitId>) -> CommitId {
        let parents = parents.iter().map(|it| index(it)).collect();
        self.0.push(Commit {
            tree,
            parents,
            follows,
        });
        id(self.0.len() - 1)
    }

    fn tree(&self, commit: &CommitId) -> Tree {
        self.0[index(commit)].tree
    }

    fn history(&self, tip: &CommitId) -> BTreeSet<usize> {
        let mut found = BTreeSet::from([index(tip)]);
        for at in (0..=index(tip)).rev() {
            if found.contains(&at) {
                found.extend(&self.0[at].parents);
            }
        }
        found
    }

    fn merge(
        &self,
        base: &MergeBase,
        ours: &CommitId,
        theirs: &CommitId,
    ) -> Result<Tree, Vec<RepoPath>> {
        let base = match base {
            MergeBase::Commit(base) => self.tree(base),
            MergeBase::Virtual { head, other, base } => self
                .merge(&MergeBase::Commit(base.clone()), head, other)
                .unwrap_or(self.tree(other)),
        };
        let (ours, theirs) = (self.tree(ours), self.tree(theirs));
        let conflicts = paths(|f| BTreeSet::from([base[*f], ours[*f], theirs[*f]]).len() == 3);
        let merged = std::array::from_fn(|f| {
            if ours[f] == base[f] {
                theirs[f]
            } else {
                ours[f]
            }
        });
        if conflicts.is_empty() {
            Ok(merged)
        } else {
            Err(conflicts)
        }
    }
}

impl Commits for Repository {
    type Error = Infallible;

    fn has(&mut self, _: &CommitId) -> Result<bool, Infallible> {
        Ok(true)
    }

    fn divergence(
        &mut self,
        tip: &CommitId,
        other: &CommitId,
    ) -> Result<(CommitId, Vec<CommitId>), Infallible> {
        let (ours, theirs) = (self.history(tip), self.history(other));
        let base = id(*ours.intersection(&theirs).max().unwrap());
        Ok((base, (&ours - &theirs).into_iter().rev().map(id).collect()))
    }

    fn first_parent(&mut self, commit: &CommitId) -> Result<Option<CommitId>, Infallible> {
        Ok(self.0[index(commit)].parents.first().copied().map(id))
    }

    fn changed(&mut self, from: &CommitId, to: &CommitId) -> Result<Vec<RepoPath>, Infallible> {
        Ok(paths(|f| self.tree(from)[*f] != self.tree(to)[*f]))
    }

    fn touched(&mut self, commit: &CommitId) -> Result<Vec<RepoPath>, Infallible> {
        match self.0[index(commit)].parents[..] {
            [parent] => self.changed(&id(parent), commit),
            _ => Ok(Vec::new()),
        }
    }

    fn follows(&mut self, commit: &CommitId) -> Result<Option<CommitId>, Infallible> {
        Ok(self.0[index(commit)].follows.clone())
    }

    fn try_merge(
        &mut self,
        base: &MergeBase,
        ours: &CommitId,
        theirs: &CommitId,
    ) -> Result<Trial, Infallible> {
        Ok(match self.merge(base, ours, theirs) {
            Ok(tree) if tree == self.tree(ours) => Trial::Unchanged,
            Ok(_) => Trial::Clean,
            Err(files) => Trial::Conflict(files),
        })
    }

    fn is_read(&mut self, paths: &[RepoPath]) -> bool {
        !paths.is_empty()
    }
}

#[derive(Debug, Clone, Copy)]
enum Event {
    Edit(usize, u8),
    /// A colleague pushes a new value to the parent.
    Push(usize),
    Poll,
    /// The host answers, and the call that the last cycle asked for is sent.
    Answer,
    /// A slow close that was sent earlier takes effect.
    LateClose,
    Outage,
    Merge {
        squash: bool,
    },
    /// An edit is pushed during a merge, and the host reports it as merged.
    Race {
        squash: bool,
        file: usize,
        value: u8,
    },
    Close,
    DeleteBranch,
    Restart,
}

#[derive(Debug)]
struct World {
    git: Repository,
    parent: CommitId,
    tip: Option<CommitId>,
    /// Whether a person created the branch.
    is_foreign: bool,
    latest: Option<PullRequest>,
    is_closing: bool,
    refs: Refs,
    reading: Reading,
    was_edited: bool,
    progress: PullRequestProgress,
    call: Option<(HostCall, Option<PullRequest>)>,
    /// The last edit of each file, unless a colleague has changed the file concurrently or since.
    expected: [Option<u8>; FILES],
    /// The content of the last pull request that a person closed.
    closed: Option<Tree>,
    pushed: Tree,
}

impl World {
    fn new(is_foreign: bool) -> Self {
        Self {
            git: Repository(vec![Commit::default()]),
            parent: id(0),
            tip: is_foreign.then(|| id(0)),
            is_foreign,
            latest: None,
            is_closing: false,
            refs: Refs {
                branch: BranchRecord::default(),
                exists: false,
                parent: id(0),
            },
            reading: Reading::default(),
            was_edited: false,
            progress: PullRequestProgress::Pending,
            call: None,
            expected: [None; FILES],
            closed: None,
            pushed: Tree::default(),
        }
    }

    fn cycle(&mut self, waiting: Waiting) {
        for _ in 0..4 {
            (self.refs.exists, self.refs.parent) = (self.tip.is_some(), self.parent.clone());
            if let Some(tip) = &self.tip {
                self.refs.branch = follow_tip(
                    &self.refs.branch,
                    (tip, &self.parent),
                    &self.reading,
                    &mut self.git,
                )
                .unwrap();
            }
            let (refs, reading, was_edited) = (&self.refs, &self.reading, self.was_edited);
            let situation = Situation {
                refs,
                reading,
                waiting,
                was_edited,
            };
            match next(situation, &mut self.git).unwrap() {
                Step::Update(update) => {
                    self.refs.branch = before_update(situation, &update);
                    self.update(update);
                }
                Step::Rest(progress, call) => {
                    self.progress = progress;
                    self.call = call.map(|call| (call, self.reading.pull_request.clone()));
                    return;
                }
            }
        }
        panic!("the branch does not come to rest: {self:?}");
    }

    fn update(&mut self, update: BranchUpdate) {
        let tip = self.refs.branch.tip.clone().unwrap();
        self.tip = match update {
            BranchUpdate::Merge {
                base,
                theirs,
                follows,
            } => {
                let tree = self.git.merge(&base, &tip, &theirs).unwrap();
                Some(self.git.add(tree, &[&tip, &theirs], follows))
            }
            BranchUpdate::Revert { head, base } => {
                let tree = self
                    .git
                    .merge(&MergeBase::Commit(head.clone()), &tip, &base)
                    .unwrap();
                Some(self.git.add(tree, &[&tip], Some(head)))
            }
            BranchUpdate::Restore(_) => Some(tip),
            BranchUpdate::Delete | BranchUpdate::Forget => {
                assert!(!self.is_foreign && !self.is_open(), "deleted: {self:?}");
                self.refs.branch.forget();
                self.was_edited = false;
                None
            }
            BranchUpdate::GiveUp => panic!("no commit is gone"),
        };
        self.refs.branch.tip.clone_from(&self.tip);
    }

    fn edit(&mut self, file: usize, value: u8) {
        self.cycle(Waiting::Edit);
        let root = self.tip.clone().unwrap_or(self.parent.clone());
        let mut tree = self.git.tree(&root);
        let (base, _) = self.git.divergence(&root, &self.parent).unwrap();
        let mut seen = self.git.history(&base).into_iter();
        let is_concurrent = !seen.any(|it| self.git.0[it].tree[file] == self.pushed[file]);
        let was_closed = self.closed.is_some_and(|closed| closed[file] == value);
        self.expected[file] = (!is_concurrent && !was_closed).then_some(value);
        if std::mem::replace(&mut tree[file], value) != value {
            self.refs.branch.is_created |= self.tip.is_none();
            self.tip = Some(self.git.add(tree, &[&root], None));
            (self.refs.branch.tip, self.was_edited) = (self.tip.clone(), true);
        }
        self.cycle(Waiting::Nothing);
    }

    fn answer(&mut self) {
        self.apply(Event::LateClose);
        match self
            .call
            .take()
            .filter(|(_, decided_on)| *decided_on == self.latest)
        {
            Some((HostCall::Open, _)) if self.tip.is_some() => {
                assert!(!self.is_open(), "a second pull request");
                self.latest = Some(PullRequest {
                    number: self.latest.as_ref().map_or(1, |it| it.number + 1),
                    url: String::new(),
                    title: String::new(),
                    state: PullRequestState::Open,
                    description: description::new(&description::Changes::default(), 4000),
                });
            }
            Some((HostCall::Close, _)) => {
                let text = &mut self.latest.as_mut().unwrap().description;
                (*text, self.is_closing) = (description::withdrawn(text).unwrap(), true);
            }
            _ => {}
        }
        self.reading = Reading {
            refs: Some(self.refs.clone()),
            pull_request: self.latest.clone(),
        };
        self.cycle(Waiting::Nothing);
    }

    fn is_open(&self) -> bool {
        self.latest
            .as_ref()
            .is_some_and(|it| it.state == PullRequestState::Open)
    }

    fn end(&mut self, state: fn(CommitId) -> PullRequestState) {
        self.latest.as_mut().unwrap().state = state(self.tip.clone().unwrap());
    }

    fn apply(&mut self, event: Event) {
        match (event, self.tip.clone().filter(|_| self.is_open())) {
            (Event::Edit(file, value), _) => self.edit(file, value),
            (Event::Push(file), _) => {
                let mut tree = self.git.tree(&self.parent);
                self.pushed[file] = self.pushed[file].max(10) + 1;
                (tree[file], self.expected[file]) = (self.pushed[file], None);
                self.parent = self.git.add(tree, &[&self.parent], None);
            }
            (Event::Poll, _) => self.cycle(Waiting::Nothing),
            (Event::Answer, _) => self.answer(),
            (Event::LateClose, open) => {
                if std::mem::take(&mut self.is_closing) && open.is_some() {
                    self.end(PullRequestState::Closed);
                }
            }
            (Event::Outage, _) => self.reading.refs = None,
            (Event::Restart, _) => {
                (self.reading, self.was_edited, self.call) = Default::default();
                self.cycle(Waiting::Resync);
            }
            (Event::Merge { squash }, Some(tip)) => {
                let (base, _) = self.git.divergence(&tip, &self.parent).unwrap();
                if let Ok(tree) = self.git.merge(&MergeBase::Commit(base), &self.parent, &tip) {
                    let parents = [&self.parent, &tip];
                    self.parent = self
                        .git
                        .add(tree, &parents[..if squash { 1 } else { 2 }], None);
                    self.end(PullRequestState::Merged);
                }
            }
            (
                Event::Race {
                    squash,
                    file,
                    value,
                },
                Some(_),
            ) => {
                self.cycle(Waiting::Edit);
                let merged = self.tip.clone();
                self.edit(file, value);
                let tip = std::mem::replace(&mut self.tip, merged);
                self.apply(Event::Merge { squash });
                self.tip = tip;
                if !self.is_open() {
                    self.end(PullRequestState::Merged);
                }
            }
            (Event::Close, Some(tip)) => {
                (self.expected, self.closed) = ([None; FILES], Some(self.git.tree(&tip)));
                self.end(PullRequestState::Closed);
            }
            (Event::DeleteBranch, _) => {
                self.apply(Event::Close);
                (self.tip, self.is_foreign) = (None, false);
            }
            (Event::Merge { .. } | Event::Race { .. } | Event::Close, None) => {}
        }
    }

    fn settle(&mut self) {
        (0..8).for_each(|_| self.answer());
        assert_eq!(self.call, None, "{self:?}");
    }
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        6 => (0..FILES, 0..3_u8).prop_map(|(file, value)| Event::Edit(file, value)),
        1 => (0..FILES).prop_map(Event::Push),
        6 => Just(Event::Answer),
        3 => any::<bool>().prop_map(|squash| Event::Merge { squash }),
        1 => (any::<bool>(), 0..FILES, 0..3_u8).prop_map(|(squash, file, value)| Event::Race { squash, file, value }),
        4 => prop::sample::select(vec![
            Event::Poll, Event::LateClose, Event::Outage, Event::Close, Event::DeleteBranch, Event::Restart,
        ]),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: prop::test_runner::RngSeed::Fixed(38),
        ..ProptestConfig::default()
    })]

    #[test]
    fn every_edit_is_merged_proposed_or_closed_by_a_person(
        is_foreign in prop::bool::weighted(0.2),
        events in prop::collection::vec(event(), 1..40),
    ) {
        let mut world = World::new(is_foreign);
        events.into_iter().for_each(|event| world.apply(event));
        world.settle();
        let is_conflict = matches!(world.progress, PullRequestProgress::Conflict(_));
        prop_assert!(!is_conflict || world.pushed != Tree::default(), "a conflict with ourselves");
        if !is_conflict {
            world.apply(Event::Merge { squash: true });
            world.settle();
            prop_assert!(!world.is_open());
            prop_assert!(!world.refs.branch.is_created || world.progress == PullRequestProgress::Closed);
        }
        let tree = world.git.tree(world.tip.as_ref().filter(|_| is_conflict).unwrap_or(&world.parent));
        for (value, expected) in tree.into_iter().zip(world.expected) {
            prop_assert_eq!(value, expected.unwrap_or(value), "{:?}", world);
        }
    }
}

#[test]
fn a_branch_stays_ours_under_a_reviewers_commit_but_not_when_it_is_created_again() {
    let mut git = Repository(vec![Commit::default()]);
    let ours = git.add([1, 0, 0, 0], &[&id(0)], None);
    let reviewed = git.add([1, 1, 0, 0], &[&ours], None);
    let merged = git.add([1, 1, 0, 0], &[&id(0), &reviewed], None);
    let record = BranchRecord {
        is_created: true,
        tip: Some(ours),
        ..BranchRecord::default()
    };
    let mut is_ours = |refs| {
        follow_tip(&record, refs, &Reading::default(), &mut git)
            .unwrap()
            .is_created
    };
    assert!(is_ours((&reviewed, &merged)));
    assert!(!is_ours((&merged, &merged)));
}

#[test]
fn a_resync_does_not_propose_again_what_was_closed_and_deleted() {
    let mut world = World::new(false);
    world.edit(0, 1);
    world.settle();
    world.apply(Event::DeleteBranch);
    world.settle();
    // A restart makes the edit look like a resync's commit.
    world.edit(0, 1);
    world.apply(Event::Restart);
    world.settle();
    assert_eq!(world.progress, PullRequestProgress::Closed);
    world.edit(1, 1);
    world.settle();
    assert!(world.is_open());
    assert_eq!(world.git.tree(&world.tip.unwrap()), [0, 1, 0, 0]);
}

#[test]
fn a_reverted_squash_beside_another_line_counts_as_merged_but_a_late_undo_does_not() {
    let mut git = Repository(vec![Commit::default()]);
    let head = git.add([1, 1, 0, 0], &[&id(0)], None);
    let undo = git.add([1, 0, 0, 0], &[&head], None);
    let other = git.add([0, 0, 0, 1], &[&id(0)], None);
    let squash = git.add([1, 1, 0, 1], &[&other], None);
    let revert = git.add([0, 0, 0, 1], &[&squash], None);
    assert_eq!(merged_head::verify(&head, &revert, &mut git).unwrap(), head);
    assert_eq!(merged_head::verify(&undo, &squash, &mut git).unwrap(), head);
}
