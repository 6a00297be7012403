use futures::future::{self, BoxFuture};
use model::{Delivery, Namespace, ObjectName, Scope, Selector, Snapshot};

use super::*;
use crate::sink::{Handover, Published};

/// A sink that only reports its published state.
struct FakeSink(Published);

impl Sink for FakeSink {
    fn offer(&self, _: Delivery) -> BoxFuture<'_, Handover> {
        Box::pin(future::pending())
    }

    fn snapshot(&self, _: Snapshot) -> BoxFuture<'_, Handover> {
        Box::pin(future::pending())
    }

    fn forget(&self, _: TargetKey, _: Collection) -> BoxFuture<'_, Handover> {
        Box::pin(future::pending())
    }

    fn intake_paused(&self) -> bool {
        false
    }

    fn published(&self, _: &TargetKey, _: &Collection) -> Option<Published> {
        Some(self.0.clone())
    }
}

fn uid() -> Uid {
    Uid::new("0a").unwrap()
}

fn config_maps(namespace: Option<&str>) -> Collection {
    Collection {
        type_id: TypeId::new("", "configmaps"),
        scope: namespace.map_or(Scope::AllNamespaces, |name| {
            Scope::Namespace(Namespace::new(name).unwrap())
        }),
        selector: Selector::everything(),
    }
}

fn ended_at(version: u64, published: Published) -> TrackedWatch {
    let cursor = Cursor {
        version: Some(version),
        objects: Some(version),
        ..Cursor::default()
    };
    TrackedWatch {
        target: TargetKey::new(
            Namespace::new("a").unwrap(),
            ObjectName::new("apps").unwrap(),
        ),
        sink: Arc::new(FakeSink(published)),
        cursor: watch::channel(cursor).1,
    }
}

/// Runs a watch that ends at `version`, and returns the versions and digests of its resume points.
fn watch(
    checkpoints: &Checkpoints,
    cluster: &str,
    collection: &Collection,
    version: u64,
) -> Vec<(Option<u64>, Option<u64>)> {
    let tracked = ended_at(version, Published::default());
    let points = checkpoints.start(&uid(), cluster, collection, tracked);
    points
        .iter()
        .map(|point| (point.checkpoint.published, point.checkpoint.objects))
        .collect()
}

fn restarted(checkpoints: &Checkpoints, is_last: bool) -> Checkpoints {
    checkpoints.advance();
    let stored = serde_json::to_string(&checkpoints.export(|_| true, is_last)).unwrap();
    let next = Checkpoints::default();
    next.restore(serde_json::from_str(&stored).unwrap());
    next
}

#[test]
fn a_watch_continues_its_predecessor_in_the_same_cluster() {
    let (checkpoints, shop) = (Checkpoints::default(), config_maps(Some("shop")));
    assert_eq!(watch(&checkpoints, "one", &shop, 10), []);
    assert_eq!(
        watch(&checkpoints, "one", &shop, 20),
        [(Some(10), Some(10))]
    );
    assert_eq!(
        watch(&restarted(&checkpoints, true), "one", &shop, 30),
        [(Some(20), Some(20))]
    );
    let killed = restarted(&checkpoints, false);
    assert_eq!(watch(&killed, "one", &shop, 30), [(Some(20), None)]);
    assert_eq!(watch(&killed, "two", &shop, 40), [(None, None)]);
}

#[test]
fn only_a_direct_successor_of_a_changed_rule_inherits_its_checkpoint() {
    let (shop, all) = (config_maps(Some("shop")), config_maps(None));
    let plan = |checkpoints: &Checkpoints, planned: &[&Collection], is_served| {
        let planned = planned.iter().map(|it| ((*it).clone(), ())).collect();
        checkpoints.plan(&uid(), &planned, |_| is_served);
    };
    let checkpoints = Checkpoints::default();
    watch(&checkpoints, "one", &shop, 10);

    let changed_while_down = restarted(&checkpoints, true);
    plan(&changed_while_down, &[&all], true);
    let killed_at_once = restarted(&changed_while_down, false);
    assert_eq!(watch(&killed_at_once, "one", &all, 20), [(None, None)]);
    assert_eq!(
        watch(&changed_while_down, "one", &all, 20),
        [(Some(10), None)]
    );

    plan(&checkpoints, &[&all], true);
    assert_eq!(watch(&checkpoints, "one", &all, 20), [(Some(10), None)]);
    plan(&checkpoints, &[], false);
    assert_eq!(
        watch(&checkpoints, "one", &all, 30),
        [(Some(20), Some(20))],
        "the type was only missing"
    );
    plan(&checkpoints, &[], true);
    plan(&checkpoints, &[&all], true);
    assert_eq!(
        watch(&checkpoints, "one", &all, 40),
        [],
        "the rule was removed for a while"
    );
}

#[test]
fn an_unpushed_deletion_of_a_replaced_collection_is_stored_as_a_gap() {
    let shop = config_maps(Some("shop"));
    for (other, is_gap) in [(None, true), (Some("team-b"), false)] {
        let checkpoints = Checkpoints::default();
        let published = Published {
            others_with_deletions: vec![config_maps(other)],
            ..Published::default()
        };
        checkpoints.start(&uid(), "one", &shop, ended_at(10, published));
        let points = restarted(&checkpoints, false).start(
            &uid(),
            "one",
            &shop,
            ended_at(20, Published::default()),
        );
        assert_eq!(points[0].checkpoint.gap.is_some(), is_gap);
    }
}

#[test]
fn a_target_that_lost_its_checkpoints_starts_with_a_gap() {
    let [shop, added] = [Some("shop"), Some("added")].map(config_maps);
    let start = |checkpoints: &Checkpoints, collection: &Collection| {
        checkpoints.note_watched(uid(), 5);
        checkpoints.plan(&uid(), &[(collection.clone(), ())].into(), |_| true);
        watch(checkpoints, "one", collection, 10)
    };
    let lost = Checkpoints::default();
    assert_eq!(start(&lost, &shop), [(None, None)]);
    assert_eq!(start(&restarted(&lost, false), &shop), [(Some(10), None)]);
    assert_eq!(start(&lost, &added), []);
}
