//! Cluster changes reach the sink once and in order.

use crate::support;
use std::collections::BTreeMap;

use crate::support::recorder::Recorder;
use crate::support::{RunningSource, TestNamespace, labelled, rule, settings, shared};

const OWNED: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: owned, ownerReferences: \
    [{apiVersion: apps/v1, kind: Deployment, name: web, uid: u, controller: true}]}}";

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_becomes_a_snapshot_and_live_changes_follow() {
    let fixture = TestNamespace::new(shared(), "live");
    fixture.grant("configmaps");
    fixture.write("b", "1");
    fixture.write("a", "1");
    fixture.write("kube-root-ca.crt", "certificate");
    fixture.apply(OWNED);
    let source = RunningSource::start(fixture.client(None).await, settings());
    let branch = Recorder::new();
    let rules = vec![rule("r", vec![fixture.item(&["configmaps"])])];
    source.declare("apps", 1, &branch, rules).await;
    branch
        .expect(&["snapshot configmaps [a b] protected [owned]"])
        .await;
    source
        .until("apps", &["configmaps in live: streaming"])
        .await;
    let streams = source.streams("apps").unwrap();
    let left_out = &streams.streams.values().next().unwrap().left_out;
    let expected = [("cluster_generated", 1), ("controller_owned", 1)];
    let expected = expected.map(|(reason, count)| (reason.to_owned(), count));
    assert_eq!(*left_out, BTreeMap::from(expected));

    fixture.write("c", "1");
    fixture.write("a", "2");
    // Neither of these changes anything that is mirrored.
    fixture.run(&[
        "label",
        "configmap",
        "a",
        "kustomize.toolkit.fluxcd.io/name=x",
    ]);
    fixture.run(&["label", "configmap", "owned", "changed=true"]);
    fixture.run(&["label", "configmap", "kube-root-ca.crt", "changed=true"]);
    fixture.run(&["delete", "configmap", "owned"]);
    fixture.run(&["delete", "configmap", "b"]);
    branch
        .expect(&["CREATE c 1", "UPDATE a 2", "DELETE b"])
        .await;
    assert!(source.counted("watch_events_total", "unchanged") >= 1.0);
    assert_eq!(
        source.counted("watch_events_total", "cluster_generated"),
        1.0
    );
    assert_eq!(
        source.counted("watch_events_total", "controller_owned"),
        2.0
    );
    assert_eq!(source.counted("watch_events_total", "routed"), 3.0);

    // A user's finalizer is a change. A deletion is delivered once, when it is requested.
    fixture.run(&[
        "patch",
        "configmap",
        "c",
        "-p",
        r#"{"metadata":{"finalizers":["example.com/x"]}}"#,
    ]);
    fixture.run(&["delete", "configmap", "c", "--wait=false"]);
    branch.expect(&["UPDATE c 1", "DELETE c"]).await;
    fixture.run(&[
        "patch",
        "configmap",
        "c",
        "-p",
        r#"{"metadata":{"finalizers":null}}"#,
    ]);
    fixture.write("d", "1");
    branch.expect(&["CREATE d 1"]).await;
    assert_eq!(
        fixture.requests("configmaps"),
        ["watch"],
        "one stream and nothing else"
    );
    source.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn relabelling_moves_an_object_into_and_out_of_the_selection() {
    let fixture = TestNamespace::new(shared(), "selected");
    fixture.grant("configmaps");
    fixture.write("a", "1");
    fixture.run(&["label", "configmap", "a", "team=x"]);
    fixture.write("b", "1");
    let source = RunningSource::start(fixture.client(None).await, settings());
    let branch = Recorder::new();
    let item = labelled(fixture.item(&["configmaps"]), "team", "x");
    source
        .declare("apps", 1, &branch, vec![rule("r", vec![item])])
        .await;
    branch.expect(&["snapshot configmaps [a]"]).await;
    fixture.run(&["label", "configmap", "b", "team=x"]);
    branch.expect(&["CREATE b 1"]).await;
    fixture.run(&["label", "configmap", "a", "team-"]);
    branch.expect(&["DELETE a"]).await;
    source.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resync_brings_a_fresh_snapshot() {
    let fixture = TestNamespace::new(shared(), "resync");
    fixture.grant("configmaps,secrets");
    fixture.write("a", "1");
    let source = RunningSource::start(fixture.client(None).await, settings());
    let branch = Recorder::new();
    let rules = vec![rule("r", vec![fixture.item(&["configmaps"])])];
    source.declare("apps", 1, &branch, rules).await;
    branch.expect(&["snapshot configmaps [a]"]).await;
    fixture.write("b", "1");
    branch.expect(&["CREATE b 1"]).await;
    source
        .handle
        .resync(support::target("apps"), None)
        .await
        .unwrap();
    branch.expect(&["snapshot configmaps [a b]"]).await;
    fixture.write("b", "2");
    branch.expect(&["UPDATE b 2"]).await;
    source.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn targets_are_watched_and_stopped_independently() {
    let fixture = TestNamespace::new(shared(), "targets");
    fixture.grant("configmaps,secrets");
    fixture.write("a", "1");
    let source = RunningSource::start(fixture.client(None).await, settings());
    let (first, second) = (Recorder::new(), Recorder::new());
    let everything = || vec![rule("r", vec![fixture.item(&["configmaps", "secrets"])])];
    source.declare("first", 1, &first, everything()).await;
    let labelled_only = vec![rule(
        "r",
        vec![labelled(fixture.item(&["configmaps"]), "team", "x")],
    )];
    source.declare("second", 1, &second, labelled_only).await;
    second.expect(&["snapshot configmaps []"]).await;
    let both = [
        "configmaps in targets: streaming",
        "secrets in targets: streaming",
    ];
    source.until("first", &both).await;
    fixture.run(&["label", "configmap", "a", "team=x"]);
    second.expect(&["CREATE a 1"]).await;

    // Another selection replaces the watch; the one beside it runs on.
    let narrowed = vec![rule(
        "r",
        vec![
            labelled(fixture.item(&["configmaps"]), "team", "y"),
            fixture.item(&["secrets"]),
        ],
    )];
    source.declare("first", 2, &first, narrowed).await;
    let states = [
        "configmaps in targets with team=y: streaming",
        "secrets in targets: streaming",
    ];
    source.until("first", &states).await;
    let seen = first.seen();
    let snapshots = |of: &str| seen.iter().filter(|line| line.contains(of)).count();
    assert_eq!(snapshots("snapshot configmaps"), 2, "{seen:?}");
    assert_eq!(snapshots("snapshot secrets"), 1, "{seen:?}");
    let of_configmaps: Vec<_> = seen
        .iter()
        .filter(|line| line.contains("configmaps"))
        .collect();
    assert_eq!(of_configmaps[1], "forget configmaps in targets", "{seen:?}");

    // A target whose branch is gone, or that was withdrawn, gets nothing more.
    source
        .handle
        .withdraw(support::target("first"))
        .await
        .unwrap();
    support::eventually("the withdrawal", || {
        source.streams("first").is_none().then_some(())
    })
    .await;
    second.close();
    fixture.write("a", "2");
    source
        .until("second", &["configmaps in targets with team=x: pending"])
        .await;
    let replacement = Recorder::new();
    let again = vec![rule(
        "r",
        vec![labelled(fixture.item(&["configmaps"]), "team", "x")],
    )];
    source.declare("second", 2, &replacement, again).await;
    replacement.expect(&["snapshot configmaps [a]"]).await;
    assert_eq!(first.seen(), seen);
    source.stop().await;
}
