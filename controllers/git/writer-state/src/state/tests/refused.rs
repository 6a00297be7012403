//! A host that refuses some values, or every push.

use model::{FieldPath, RefusalCode};
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::*;
use crate::cycle::Replay;
use crate::save::SaveResult;

/// The objects of target `a`, and a host that refuses commits with the word `token`.
struct Host {
    sim: Simulation,
    is_frozen: bool,
    /// Whether changes are restricted to their fields, and reverted at once.
    reverts: bool,
    live: BTreeMap<String, Arc<model::DesiredObject>>,
    git: BTreeMap<String, Value>,
    /// Each written field, as `AUTHOR OBJECT.FIELD=VALUE`.
    log: Vec<String>,
    refusals: usize,
    version: u64,
}

impl Host {
    fn new(reverts: bool) -> Self {
        Self {
            sim: Simulation::settled(),
            is_frozen: false,
            reverts,
            live: BTreeMap::new(),
            git: BTreeMap::new(),
            log: Vec::new(),
            refusals: 0,
            version: 0,
        }
    }

    fn set(&mut self, name: &str, field: &str, value: &str) -> Arc<model::Edit> {
        self.version += 1;
        let before = self.live.get(name).filter(|_| !self.reverts);
        let mut data = before.map_or(json!({}), |it| it.value()["data"].clone());
        data[field] = value.into();
        let metadata = json!({"name": name, "namespace": "team-a", "resourceVersion": self.version.to_string()});
        let value =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data});
        let live = LiveObject {
            served: Arc::clone(object(name, 1).served()),
            value: value.as_object().unwrap().clone(),
        };
        let fields = self
            .reverts
            .then(|| vec![FieldPath::of_keys(&["data", field])]);
        let object = Arc::new(model::Edit::of(&sanitize(&live).unwrap(), fields));
        self.live
            .insert(name.to_owned(), Arc::clone(object.object()));
        object
    }

    fn edit(&mut self, by: &str, name: &str, field: &str, value: &str) {
        let mut message = delivery("a", name, 0, by);
        if let BranchMessage::Deliver(it) = &mut message {
            it.delivery.change = Change::Upsert {
                object: self.set(name, field, value),
                operation: Operation::Update,
            };
        }
        self.sim.send(message);
        if self.reverts {
            self.sim.advance(5_000);
        }
    }

    fn snapshot(&mut self) {
        self.sim.send(BranchMessage::Snapshot(Box::new(Snapshot {
            target: target("a"),
            collection: collection(),
            served: Arc::clone(object("x", 1).served()),
            objects: self.live.values().cloned().collect(),
            protected: Vec::new(),
            resource_version: "0".to_owned(),
            gap: None,
            has_complete_history: false,
        })));
    }

    fn record(&self) -> Vec<status_store::Unwritten> {
        let views = self.sim.state.view().targets.into_values();
        let entries = views.flat_map(|it| it.unwritten.entries.clone());
        entries
            .filter(|it| it.refusal.code == RefusalCode::PushRefused)
            .map(Arc::unwrap_or_clone)
            .collect()
    }

    fn held(&self) -> Vec<String> {
        self.record()
            .into_iter()
            .map(|it| it.refusal.object.unwrap().name.to_string())
            .collect()
    }

    fn restart(&mut self) {
        let entries = self.record();
        (self.sim.state, self.sim.running) = (Simulation::new_state(), None);
        let deliveries = self.sim.unsettled.values().cloned().collect();
        self.sim.feed(Event::Recovered {
            deliveries,
            sent: Vec::new(),
            saves: Vec::new(),
        });
        self.sim.send(BranchMessage::Record(
            target("a"),
            RecordRequest::Restore {
                lost: Vec::new(),
                entries,
                unnamed: 0,
            },
        ));
        self.sim.send(config("a"));
    }

    fn request(&mut self) {
        self.sim.send(BranchMessage::Record(
            target("a"),
            RecordRequest::Acknowledge,
        ));
    }

    fn end_cycle(&mut self) {
        let Some(request) = self.sim.running.take() else {
            return;
        };
        let mut outcome = self.sim.outcome(
            &CycleRequest {
                publish: false,
                ..request.clone()
            },
            End::Works,
        );
        let (mut git, mut commits) = (self.git.clone(), Vec::new());
        let mut plan =
            |mut write: PendingWrite| {
                let (by, mut lines) = (
                    write.author.signature(&Signature::default()).name,
                    Vec::new(),
                );
                write.actions.upserts.retain(|object| {
                    let name = object.id().name.to_string();
                    let (document, count) = (
                        git.get(&name).cloned().unwrap_or(json!({"data": {}})),
                        lines.len(),
                    );
                    let mut wanted = document.clone();
                    model::fields::copy_fields(
                        &mut wanted,
                        &object.value().into(),
                        object.changed_fields().unwrap_or(&[FieldPath::default()]),
                    );
                    object.keep(&document, &mut wanted);
                    let changed = wanted["data"]
                        .as_object()
                        .into_iter()
                        .flatten()
                        .filter(|(key, value)| document["data"][key] != **value);
                    lines.extend(changed.map(|(key, value)| {
                        format!("{by} {name}.{key}={}", value.as_str().unwrap())
                    }));
                    git.insert(name, wanted);
                    lines.len() > count
                });
                write.objects = write
                    .actions
                    .upserts
                    .iter()
                    .map(|it| it.id().clone())
                    .collect();
                (!lines.is_empty()).then(|| {
                    commits.push((write.clone(), lines, git.clone()));
                    write
                })
            };
        for write in &request.pending {
            outcome.replayed.push(Replay {
                of_fields: Default::default(),
                id: write.id,
                write: plan(PendingWrite::clone(write)),
                refusals: Vec::new(),
            });
        }
        for draft in &mut outcome.drafts {
            if let DraftResult::Classified(verdict) = &mut draft.result {
                verdict.write = verdict.write.take().and_then(&mut plan);
            }
        }
        commits.retain(|_| request.publish);
        if let Some(at) = commits
            .iter()
            .position(|it| self.is_frozen || it.1.concat().contains("token"))
        {
            self.refusals += 1;
            outcome.refused = Some(if self.is_frozen {
                "frozen".to_owned()
            } else {
                format!("secret in {}", commits[at].0.commit)
            });
            outcome.cycle_error = Some(CycleError {
                kind: PublicationErrorKind::PushRefused,
                ..cycle_error(None)
            });
            commits.truncate(if request.backlog == crate::cycle::Backlog::Trial {
                0
            } else {
                at
            });
        }
        for (write, lines, git) in commits {
            self.git = git;
            self.log.extend(lines);
            self.sim
                .remote
                .push((write.commit.clone(), write.id, Vec::new()));
            outcome.published = Some(Published {
                tip: write.commit,
                through: write.id,
                by: ProvedBy::Push,
            });
        }
        self.sim.feed(Event::CycleDone(Box::new(outcome)));
    }

    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds / 5 {
            self.sim.advance(5_000);
            (0..200).for_each(|_| self.end_cycle());
            assert!(self.sim.running.is_none(), "the search does not end");
        }
    }

    fn is_healthy(&self) -> bool {
        self.sim.state.view().publication == Publication::Healthy
    }
}

#[test]
fn a_refused_object_waits_alone_and_each_field_keeps_its_author() {
    for reverts in [false, true] {
        let mut host = Host::new(reverts);
        host.edit("alice", "x", "a", "token");
        host.edit("bob", "x", "b", "2");
        host.run(1_000);
        assert!(!host.is_healthy() && host.held().is_empty());
        host.edit("bob", "y", "a", "1");
        host.run(20);
        assert!(host.is_healthy());
        assert_eq!(host.held(), ["x"]);
        host.restart();
        host.run(20);
        assert!(host.is_healthy());
        host.edit("carol", "x", "a", "3");
        host.run(20);
        assert_eq!(host.log, ["bob y.a=1", "bob x.b=2", "carol x.a=3"]);
        assert_eq!(
            [1, 2, 4].map(|it| host.sim.reports.shown(it)),
            ["PushRefused", "Pushed", "Pushed"]
        );
        assert!(host.held().is_empty() && host.sim.unsettled.is_empty());
    }
}

#[test]
fn neither_a_snapshot_nor_a_restart_sends_a_refused_value_again() {
    let mut host = Host::new(false);
    host.set("p", "b", "found");
    for name in ["p", "q", "r", "s", "t"] {
        host.set(
            name,
            "a",
            if ["p", "t"].contains(&name) {
                "token"
            } else {
                "1"
            },
        );
    }
    host.snapshot();
    host.edit("alice", "x", "a", "token");
    host.edit("alice", "y", "a", "1");
    host.run(60);
    let refusals = host.refusals;
    for _ in 0..2 {
        host.snapshot();
        host.run(20);
        assert_eq!(host.held(), ["p", "t", "x"]);
        assert_eq!(
            (host.refusals, host.log.len(), host.sim.unsettled.len()),
            (refusals, 4, 1)
        );
        host.restart();
    }
    host.set("x", "a", "unseen");
    host.snapshot();
    host.run(20);
    assert_eq!(host.held(), ["p", "t"]);
    host.edit("bob", "p", "a", "2");
    host.run(20);
    assert_eq!(host.log[5..], ["GitOps Reverser p.b=found", "bob p.a=2"]);
}

#[test]
fn a_host_that_refuses_everything_gets_every_commit_in_the_end() {
    let mut host = Host::new(false);
    host.is_frozen = true;
    host.edit("alice", "x", "a", "1");
    host.edit("alice", "y", "a", "1");
    host.sim.save(saves::save("s", "alice"));
    host.edit("bob", "x", "a", "2");
    host.edit("carol", "z", "a", "1");
    host.run(3_600);
    assert!(!host.is_healthy() && host.held().is_empty() && host.refusals < 100);
    host.is_frozen = false;
    host.run(400);
    assert_eq!(
        host.log,
        ["alice x.a=1", "alice y.a=1", "bob x.a=2", "carol z.a=1"]
    );
    assert_eq!(host.sim.result("s").1, Some(0));
}

#[test]
fn the_save_of_a_refused_edit_fails_and_that_of_its_correction_succeeds() {
    for is_set_aside in [false, true] {
        let mut host = Host::new(false);
        host.edit("alice", "x", "a", "token");
        host.sim.save(saves::save("refused", "alice"));
        if is_set_aside {
            host.edit("bob", "y", "a", "1");
        }
        host.run(30);
        host.edit("alice", "x", "a", "2");
        host.sim.save(saves::save("corrected", "alice"));
        host.run(30);
        assert!(matches!(
            host.sim.result("refused"),
            (SaveResult::Failed(_), None)
        ));
        assert_eq!(
            host.sim.result("corrected").1,
            Some(usize::from(is_set_aside))
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(55), cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn only_objects_with_a_refused_value_wait_and_no_edit_is_lost(
        reverts: bool,
        steps in proptest::collection::vec((0..20, select(vec!["alice", "bob"]), select(vec!["x", "y", "z"]), select(vec!["a", "b"])), 1..60),
    ) {
        let (mut host, mut last) = (Host::new(reverts), BTreeMap::new());
        for (at, (step, by, name, field)) in steps.into_iter().enumerate() {
            match step {
                0..7 => {
                    let value = format!("{}{at}", if step < 2 { "token" } else { "v" });
                    host.edit(by, name, field, &value);
                    last.insert((name, field), (by, value));
                }
                7 => host.is_frozen ^= true,
                8 => host.restart(),
                9 => host.request(),
                10 if !reverts => host.snapshot(),
                10..13 => host.run(15),
                13 => host.sim.end_cycle(End::Unreachable),
                _ => host.end_cycle(),
            }
        }
        host.is_frozen = false;
        for name in ["first", "second"] {
            host.edit("carol", name, "a", "1");
            host.run(400);
            host.request();
        }
        host.run(20);
        let refused = BTreeSet::from_iter(last.iter().filter(|it| it.1.1.contains("token")).map(|it| it.0.0));
        prop_assert!(host.is_healthy());
        prop_assert_eq!(host.held(), Vec::from_iter(refused.clone()));
        prop_assert!(host.sim.unsettled.values().all(|it| refused.contains(it.delivery.object_id().name.as_str())));
        for ((name, field), (by, value)) in last.into_iter().filter(|it| !refused.contains(it.0.0)) {
            let place = format!("{name}.{field}=");
            prop_assert_eq!(host.log.iter().rfind(|it| it.contains(&place)).cloned(), Some(format!("{by} {place}{value}")));
        }
    }
}
