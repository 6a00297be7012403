//! No write is lost or published twice, whatever fails.

use super::*;

#[derive(Debug, Clone)]
enum Action {
    Change { target: u8, name: u8, by: u8 },
    Pass(u64),
    End(u8),
    Notice,
    NewCredential,
    Crowd(bool),
    Kill { after_the_push: bool },
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let act = prop_oneof![
        6 => (0..2_u8, 0..4_u8, 0..2_u8).prop_map(|(target, name, by)| Action::Change { target, name, by }),
        4 => (1..20_000_u64).prop_map(Action::Pass),
        5 => (0..6_u8).prop_map(Action::End),
        1 => Just(Action::Notice),
        1 => Just(Action::NewCredential),
        2 => any::<bool>().prop_map(Action::Crowd),
        1 => any::<bool>().prop_map(|after_the_push| Action::Kill { after_the_push }),
    ];
    proptest::collection::vec(act, 1..80)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// After any failures and kills, once the remote recovers: every object's last change is published, in order and
    /// once, each is reported once, and the journal is empty.
    #[test]
    fn no_write_is_lost_or_published_twice_and_order_is_kept(actions in actions()) {
        let mut sim = Simulation::new();
        let mut last: BTreeMap<(String, String), u64> = BTreeMap::new();
        let mut version = 0;
        for act in actions {
            match act {
                Action::Change { target, name, by } => {
                    version += 1;
                    let target = if target == 0 { "a" } else { "b" };
                    let name = format!("x{name}");
                    let by = if by == 0 { "alice" } else { "bob" };
                    sim.send(delivery(target, &name, version, by));
                    last.insert((target.to_owned(), name), version);
                }
                Action::Pass(millis) => sim.advance(millis),
                Action::End(end) => sim.end_cycle(match end {
                    0 | 1 => End::Works,
                    2 => End::Unreachable,
                    3 => End::LandedUnanswered,
                    4 => End::LostUnanswered,
                    _ => End::BreaksDown,
                }),
                Action::Notice => sim.send(BranchMessage::PushNotice),
                Action::NewCredential => sim.send(BranchMessage::CredentialChanged),
                Action::Crowd(host_busy) => sim.set_host_busy(host_busy),
                Action::Kill { after_the_push } => sim.kill(after_the_push),
            }
        }
        sim.set_host_busy(false);
        sim.end_cycle(End::BreaksDown);
        for _ in 0..40 {
            sim.advance(400_000);
            sim.end_cycle(End::Works);
        }
        replay_gives_the_same_effects(&sim.record);
        prop_assert!(sim.unsettled.is_empty(), "not settled: {:?}", sim.unsettled.keys());
        let ids: Vec<_> = sim.remote.iter().map(|(id, ..)| id.clone()).collect();
        let mut sorted = ids.clone();
        sorted.sort();
        sorted.dedup();
        prop_assert_eq!(&ids, &sorted, "published in order and once");
        let reported: BTreeSet<_> = sim.announced.iter().collect();
        prop_assert_eq!(reported.len(), sim.announced.len(), "told once each");
        // A publication just before a kill is never reported.
        prop_assert!(reported.len() == ids.len() || sim.kills > 0);
        let view = sim.state.view();
        prop_assert!(view.pending.is_empty() && view.window.is_none());
        prop_assert_eq!(view.buffered_bytes, 0);
        let mut seen: BTreeMap<String, u64> = BTreeMap::new();
        let mut highest = 0;
        for (.., holds) in &sim.remote {
            for (id, at) in holds {
                let at: u64 = at.parse().unwrap();
                let before = seen.insert(id.clone(), at).unwrap_or_default();
                prop_assert!(at > before, "{} went from {} to {}", id, before, at);
                highest = highest.max(at);
            }
        }
        prop_assert_eq!(highest, version, "the very last change is published");
        for ((target, name), at) in &last {
            let id = format!("{target} configmaps team-a/{name}");
            prop_assert!(seen[&id] >= *at, "{} is at {}", id, seen[&id]);
        }
    }
}
