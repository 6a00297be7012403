//! A reviewer's decision stands, whenever the operator learns of it.

use super::{Event, World};

/// What may happen between a decision and the next edit.
const AFTERWARDS: [&[Event]; 5] = [
    &[],
    &[Event::Restart],
    &[Event::Poll, Event::Restart, Event::Answer],
    &[Event::DeleteBranch, Event::Poll, Event::Answer],
    &[Event::DeleteBranch, Event::Restart, Event::Answer],
];

fn proposing() -> World {
    let mut world = World::new(false);
    world.edit(0, 1);
    world.settle();
    world
}

/// Returns the first file as the next pull request has it.
fn next_proposal(mut world: World, events: &[Event]) -> u8 {
    events.iter().for_each(|event| world.apply(*event));
    world.edit(1, 1);
    world.settle();
    let branch = &world.refs.branch;
    let mut overruled = branch
        .overruled
        .iter()
        .map(|it| [&it.proposed, &it.decided].map(|it| world.git.tree(it)[0]));
    assert!(
        overruled.any(|[proposed, decided]| proposed == 1 && decided != 1),
        "{events:?}: {world:?}"
    );
    let tree = world.git.tree(world.tip.as_ref().unwrap());
    assert!(
        world.is_open() && branch.is_created && tree[1] == 1,
        "{events:?}: {world:?}"
    );
    tree[0]
}

#[test]
fn closing_a_rebased_pull_request_withdraws_it() {
    for events in AFTERWARDS {
        let mut world = proposing();
        world.parent = world.git.add([0, 0, 1, 0], &[&world.parent], None);
        world.tip = Some(world.git.add([1, 0, 1, 0], &[&world.parent], None));
        world.apply(Event::Close);
        assert_eq!(next_proposal(world, events), 0, "{events:?}");
    }
}

#[test]
fn a_corrected_value_is_not_proposed_again() {
    for (end, value) in [(Event::Merge { squash: true }, 2), (Event::Close, 0)] {
        for events in AFTERWARDS.into_iter().chain([&[Event::DeleteBranch][..]]) {
            let mut world = proposing();
            world.tip = Some(
                world
                    .git
                    .add([2, 0, 0, 0], &[world.tip.as_ref().unwrap()], None),
            );
            world.apply(end);
            assert_eq!(next_proposal(world, events), value, "{end:?} {events:?}");
        }
    }
}

#[test]
fn a_branch_that_replaces_ours_is_not_ours() {
    let mut world = proposing();
    world.apply(Event::DeleteBranch);
    world.tip = Some(world.git.add([0, 0, 1, 0], &[&world.parent], None));
    world.settle();
    assert!(world.is_open() && !world.refs.branch.is_created);
}
