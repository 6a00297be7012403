//! Property tests: under any sequence of writes and disconnects the mirror converges to the cluster, and each change is
//! delivered once and in order.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Change, ResourceId, ServedType, TypeId};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Map, Value, json};

use super::session::{Session, Skip, StartFrom, Step, WatchEvent};

const NAMES: [&str; 5] = ["a", "b", "c", "d", GENERATED];
const GENERATED: &str = "kube-root-ca.crt";

/// An action on the cluster or the connection.
#[derive(Debug, Clone, Copy)]
enum Action {
    /// Writes the content, creating the object where it is absent.
    Write { name: usize, content: u8 },
    /// Changes only the status.
    Status { name: usize },
    /// Asks for the deletion of an object that has a finalizer.
    RequestDeletion { name: usize },
    /// Deletes the object.
    Delete { name: usize },
    /// Gives the object a controller, or takes it away.
    ToggleOwner { name: usize },
    /// The stream delivers what it has.
    Read,
    /// The connection breaks.
    Disconnect,
    /// The server forgets its history.
    Compact,
    /// A bookmark arrives.
    Bookmark,
}

fn action() -> impl Strategy<Value = Action> {
    let name = 0..NAMES.len();
    prop_oneof![
        6 => (name.clone(), 0..3_u8).prop_map(|(name, content)| Action::Write { name, content }),
        2 => name.clone().prop_map(|name| Action::Status { name }),
        1 => name.clone().prop_map(|name| Action::RequestDeletion { name }),
        2 => name.clone().prop_map(|name| Action::Delete { name }),
        1 => name.prop_map(|name| Action::ToggleOwner { name }),
        4 => Just(Action::Read),
        2 => Just(Action::Disconnect),
        1 => Just(Action::Compact),
        1 => Just(Action::Bookmark),
    ]
}

#[derive(Debug, Clone, PartialEq)]
struct Stored {
    uid: u64,
    version: u64,
    content: u8,
    status: u64,
    terminating: bool,
    controller_owned: bool,
}

/// An API server with one collection: current objects and the history since the last compaction.
#[derive(Default)]
struct Cluster {
    version: u64,
    uids: u64,
    objects: BTreeMap<usize, Stored>,
    history: Vec<(u64, WatchEvent)>,
    compacted_at: u64,
}

impl Cluster {
    fn apply(&mut self, action: Action) {
        match action {
            Action::Write { name, content } => match self.objects.get_mut(&name) {
                Some(stored) => {
                    stored.content = content;
                    self.log(name, "MODIFIED");
                }
                None => {
                    self.uids += 1;
                    let stored = Stored {
                        uid: self.uids,
                        version: 0,
                        content,
                        status: 0,
                        terminating: false,
                        controller_owned: false,
                    };
                    self.objects.insert(name, stored);
                    self.log(name, "ADDED");
                }
            },
            Action::Status { name } => self.modify(name, |stored| stored.status += 1),
            Action::RequestDeletion { name } => {
                self.modify(name, |stored| stored.terminating = true);
            }
            Action::ToggleOwner { name } => {
                self.modify(name, |stored| {
                    stored.controller_owned = !stored.controller_owned;
                });
            }
            Action::Delete { name } => {
                if self.objects.contains_key(&name) {
                    self.log(name, "DELETED");
                    self.objects.remove(&name);
                }
            }
            Action::Compact => {
                self.compacted_at = self.version;
                self.history.clear();
            }
            Action::Read | Action::Disconnect | Action::Bookmark => {}
        }
    }

    fn modify(&mut self, name: usize, change: impl FnOnce(&mut Stored)) {
        if let Some(stored) = self.objects.get_mut(&name) {
            change(stored);
            self.log(name, "MODIFIED");
        }
    }

    fn log(&mut self, name: usize, kind: &str) {
        self.version += 1;
        let stored = self.objects.get_mut(&name).unwrap();
        stored.version = self.version;
        let value = written(name, stored);
        let event = match kind {
            "ADDED" => WatchEvent::Added(value),
            "MODIFIED" => WatchEvent::Modified(value),
            _ => WatchEvent::Deleted(value),
        };
        self.history.push((self.version, event));
    }
}

fn written(name: usize, stored: &Stored) -> Map<String, Value> {
    let mut value = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": NAMES[name],
            "namespace": "a",
            "uid": format!("{}", stored.uid),
            "resourceVersion": stored.version.to_string(),
        },
        "data": {"content": stored.content.to_string()},
        "status": {"count": stored.status},
    });
    if stored.terminating {
        value["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    }
    if stored.controller_owned {
        value["metadata"]["ownerReferences"] =
            json!([{"kind": "X", "name": "y", "controller": true}]);
    }
    value.as_object().unwrap().clone()
}

/// What is mirrored: the content of each object by name.
type Mirror = BTreeMap<String, u8>;

/// A session between the cluster and a mirror.
struct Simulation {
    cluster: Cluster,
    session: Session,
    /// How far the open connection has been read; `None` while there is none.
    read_to: Option<u64>,
    mirror: Mirror,
    /// The version of the last delivery of each object since the last snapshot.
    last: BTreeMap<ResourceId, u64>,
    /// Objects that the last snapshot left out and that were not delivered since.
    unseen: Vec<String>,
    deliveries: usize,
    replays: usize,
    /// The version of each live event that was delivered or skipped.
    outcomes: Vec<u64>,
}

impl Simulation {
    fn new() -> Self {
        let served = ServedType {
            type_id: TypeId::new("", "configmaps"),
            version: "v1".to_owned(),
            kind: "ConfigMap".to_owned(),
            namespaced: true,
            sensitive: false,
        };
        Self {
            cluster: Cluster::default(),
            session: Session::new(Arc::new(served)),
            read_to: None,
            mirror: Mirror::new(),
            last: BTreeMap::new(),
            unseen: Vec::new(),
            deliveries: 0,
            replays: 0,
            outcomes: Vec::new(),
        }
    }

    fn happen(&mut self, action: Action) {
        // An open stream still has everything of the history; only a later resume misses it.
        if matches!(action, Action::Compact) && self.read_to.is_some() {
            self.read(usize::MAX);
        }
        self.cluster.apply(action);
        match action {
            Action::Read => self.read(usize::MAX),
            Action::Disconnect => {
                // Half of the pending events still arrive.
                let pending = self.pending().len() / 2;
                self.read(pending);
                self.read_to = None;
                self.session.disconnected();
            }
            Action::Bookmark => {
                if let Some(version) = self.read_to {
                    self.feed(WatchEvent::Bookmark {
                        resource_version: version.to_string(),
                        ends_initial_events: false,
                    });
                }
            }
            _ => {}
        }
    }

    fn pending(&self) -> Vec<(u64, WatchEvent)> {
        let from = self.read_to.unwrap_or(u64::MAX);
        let history = self.cluster.history.iter();
        history
            .filter(|(version, _)| *version > from)
            .cloned()
            .collect()
    }

    fn read(&mut self, most: usize) {
        if self.read_to.is_none() {
            self.open();
        }
        for (version, event) in self.pending().into_iter().take(most) {
            self.read_to = Some(version);
            self.feed(event);
        }
    }

    fn open(&mut self) {
        if let StartFrom::Resume { resource_version } = self.session.start_from() {
            let from: u64 = resource_version.parse().unwrap();
            if from >= self.cluster.compacted_at {
                self.read_to = Some(from);
                return;
            }
            self.session.restart();
        }
        self.replays += 1;
        let objects = self.cluster.objects.clone();
        for (name, stored) in &objects {
            self.feed(WatchEvent::Added(written(*name, stored)));
        }
        self.feed(WatchEvent::Bookmark {
            resource_version: self.cluster.version.to_string(),
            ends_initial_events: true,
        });
        self.read_to = Some(self.cluster.version);
    }

    /// Checks that a live event is delivered, or that the reason to skip it is true.
    fn note_outcome(&mut self, event: &WatchEvent, step: &Step) {
        let (WatchEvent::Added(object)
        | WatchEvent::Modified(object)
        | WatchEvent::Deleted(object)) = event
        else {
            return;
        };
        let metadata = &object["metadata"];
        let name = metadata["name"].as_str().unwrap();
        let is_controller_owned = !metadata["ownerReferences"].is_null();
        let is_gone =
            matches!(event, WatchEvent::Deleted(_)) || !metadata["deletionTimestamp"].is_null();
        let is_right = match step {
            Step::Deliver(change, _) => {
                !is_controller_owned
                    && name != GENERATED
                    && metadata["resourceVersion"] == change.resource_version()
                    && is_gone == matches!(change, Change::Remove { .. })
            }
            Step::Skipped(Skip::Unchanged) => {
                self.mirror.get(name).copied() == (!is_gone).then(|| content(object))
            }
            Step::Skipped(Skip::ControllerOwned) => is_controller_owned,
            Step::Skipped(Skip::ClusterGenerated) => name == GENERATED,
            Step::Skipped(Skip::Excluded | Skip::Malformed | Skip::Bookmark)
            | Step::Collected { .. }
            | Step::Snapshot { .. } => false,
        };
        assert!(is_right, "{step:?} for {event:?} of {metadata}");
        assert!(
            self.outcomes.last().copied() < event.version(),
            "an event has a second outcome"
        );
        self.outcomes.extend(event.version());
    }

    fn feed(&mut self, event: WatchEvent) {
        let step = self.session.on_event(event.clone());
        if self.read_to.is_some() {
            self.note_outcome(&event, &step);
        }
        match step {
            Step::Collected { .. } | Step::Skipped(_) => {}
            Step::Deliver(change, receipt) => {
                self.take(&change);
                self.session.accepted(receipt);
            }
            Step::Snapshot { set, receipt, .. } => {
                let sorted = set
                    .objects
                    .windows(2)
                    .all(|pair| pair[0].id() < pair[1].id());
                assert!(sorted, "a snapshot is sorted");
                let kept: Vec<_> = set.protected.iter().map(|id| id.name.to_string()).collect();
                self.mirror.retain(|name, _| kept.contains(name));
                self.unseen = kept;
                for object in &set.objects {
                    self.mirror
                        .insert(object.id().name.to_string(), content(&object.value()));
                }
                self.last.clear();
                self.session.accepted(receipt);
            }
        }
        while let Some((change, receipt)) = self.session.next_deferred() {
            self.take(&change);
            self.session.accepted(receipt);
        }
    }

    fn take(&mut self, change: &Change) {
        self.deliveries += 1;
        let (id, version) = match change {
            Change::Upsert { object, .. } => {
                let name = object.id().name.to_string();
                let before = self.mirror.insert(name, content(&object.value()));
                let is_change = before != Some(content(&object.value()));
                // Identical content is a change only if the object was recreated.
                let is_new = matches!(
                    change,
                    Change::Upsert {
                        operation: model::Operation::Create,
                        ..
                    }
                );
                // An object that a replay left out may be forgotten, so it may be delivered again.
                let was_left_out = self
                    .unseen
                    .iter()
                    .any(|unseen| *unseen == object.id().name.as_str());
                self.unseen
                    .retain(|unseen| *unseen != object.id().name.as_str());
                assert!(
                    is_change || is_new || was_left_out,
                    "{change:?} is no change"
                );
                (object.id(), object.resource_version())
            }
            Change::Remove {
                id,
                resource_version,
                ..
            } => {
                self.mirror.remove(id.name.as_str());
                (id, resource_version.as_str())
            }
        };
        let version: u64 = version.parse().unwrap();
        let before = self.last.insert(id.clone(), version);
        assert!(before < Some(version), "{change:?} came out of order");
    }

    /// The mirror as the cluster says it should be; objects that are left out keep what the mirror has.
    fn expected(&self) -> Mirror {
        let mut expected = Mirror::new();
        for (name, stored) in &self.cluster.objects {
            let name = NAMES[*name].to_owned();
            if stored.controller_owned {
                if let Some(kept) = self.mirror.get(&name) {
                    expected.insert(name, *kept);
                }
            } else if !stored.terminating && name != GENERATED {
                expected.insert(name, stored.content);
            }
        }
        expected
    }
}

fn content(value: &Map<String, Value>) -> u8 {
    let text = value["data"]["content"].as_str().unwrap();
    text.parse().unwrap()
}

/// Drops the objects that were deleted while left out, whose documents a mirror must keep.
fn without_leftovers(mirror: &Mirror, cluster: &Cluster) -> Mirror {
    let lives = |name: &str| {
        NAMES
            .iter()
            .position(|known| *known == name)
            .is_some_and(|index| cluster.objects.contains_key(&index))
    };
    mirror
        .iter()
        .filter(|(name, _)| lives(name))
        .map(|(name, content)| (name.clone(), *content))
        .collect()
}

#[test]
fn an_object_left_out_of_a_replay_is_delivered_when_it_returns() {
    let (name, content) = (2, 1);
    let mut run = Simulation::new();
    for action in [
        Action::Write { name, content },
        Action::Read,
        Action::Disconnect,
        // Recreated under the same name, so the state of the first object does not apply.
        Action::Delete { name },
        Action::Write { name, content },
        Action::ToggleOwner { name },
        Action::Compact,
        Action::Read,
    ] {
        run.happen(action);
    }
    assert_eq!((run.deliveries, run.unseen.len()), (0, 1));
    run.happen(Action::ToggleOwner { name });
    run.read(usize::MAX);
    assert_eq!((run.deliveries, run.unseen.len()), (1, 0));
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 512,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn the_mirror_converges_to_the_cluster_state(actions in prop::collection::vec(action(), 0..60)) {
        let mut run = Simulation::new();
        for action in &actions {
            run.happen(*action);
        }
        run.read(usize::MAX);
        prop_assert_eq!(without_leftovers(&run.mirror, &run.cluster), run.expected());
        let again = run.deliveries;
        run.read(usize::MAX);
        prop_assert_eq!(run.deliveries, again, "nothing is handed over twice");
    }

    #[test]
    fn without_compaction_every_event_has_one_outcome_although_the_connection_breaks(
        actions in prop::collection::vec(action(), 0..60),
    ) {
        let broken = actions.iter().filter(|action| !matches!(action, Action::Compact));
        let calm = broken.clone().filter(|action| !matches!(action, Action::Disconnect));
        let deliveries = |actions: Vec<Action>| {
            let mut run = Simulation::new();
            run.read(usize::MAX);
            for action in actions {
                run.happen(action);
            }
            run.read(usize::MAX);
            assert_eq!(run.replays, 1);
            assert_eq!(run.outcomes, Vec::from_iter(1..=run.cluster.version));
            run.deliveries
        };
        prop_assert_eq!(
            deliveries(broken.copied().collect()),
            deliveries(calm.copied().collect())
        );
    }
}
