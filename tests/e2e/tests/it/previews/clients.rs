//! Programs that follow the views stay in sync, and no reader holds up commits.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::api::Api;
use e2e::env::{EnvOptions, TEAM, TestEnv};
use futures::StreamExt as _;
use kube::ResourceExt as _;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, WatchParams};
use kube::runtime::reflector::store::{Store, Writer};
use kube::runtime::{reflector, watcher};
use serde_json::json;
use testkit::{Forwarder, wait};
use tokio::runtime::Runtime;

use super::{
    SECRETS, VIEWS, config_map, create_config_maps, get, items, kube_api, printed, run, start,
    text, wait_served, while_listing, words,
};

fn create_secret(env: &TestEnv, name: &str) -> Result<()> {
    let metadata = json!({"name": name, "namespace": TEAM, "labels": {"mirrored": "true"}});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata});
    env.admin.apply(&secret.to_string()).map(drop)
}

/// Waits until the refusals are those of these Secrets, and each store holds what a fresh list does.
fn wait_in_sync(env: &TestEnv, stores: &[Store<DynamicObject>], secrets: &[&str]) -> Result<()> {
    wait::until_ok(format!("watchers of {secrets:?}"), wait::GENEROUS, || {
        let list = get(&env.admin, "refusal")?;
        let refused = items(&list).iter();
        let refused = refused.map(|one| text(&one["spec"]["object"]["name"]));
        ensure!(refused.eq(secrets.iter().copied()), "{list}");
        let listed = items(&list).iter().map(|one| {
            let field = |name: &str| text(&one["metadata"][name]).to_owned();
            (field("name"), Some(field("resourceVersion")))
        });
        let listed: BTreeMap<_, _> = listed.collect();
        for store in stores {
            let held = store.state().into_iter();
            let held = held.map(|one| (one.name_any(), one.resource_version()));
            let held: BTreeMap<_, _> = held.collect();
            ensure!(held == listed, "{held:?} instead of {listed:?}");
        }
        Ok(())
    })
}

#[test]
fn watchers_stay_in_sync_through_lost_connections_and_a_restart() -> Result<()> {
    let mut env = start(&EnvOptions::default(), &json!({}))?;
    env.admin.apply(SECRETS)?;
    create_secret(&env, "a")?;
    create_secret(&env, "b")?;
    let forwarder = Forwarder::to(&env.control_plane.url())?;
    let kubeconfig = env.control_plane.admin().text()?;
    let kubeconfig = kubeconfig.replace(&env.control_plane.url(), &forwarder.url());
    let runtime = Runtime::new()?;
    let (kind, plural) = ("RefusalExplanation", "refusalexplanations");
    let api = runtime.block_on(kube_api(&kubeconfig, kind, plural))?;
    let stores = [
        watcher::Config::default().page_size(1),
        watcher::Config::default().streaming_lists(),
    ]
    .map(|config| {
        let kind = GroupVersionKind::gvk("views.configbutler.ai", "v1alpha1", kind);
        let writer = Writer::new(ApiResource::from_gvk(&kind));
        let store = writer.as_reader();
        let events = reflector(writer, watcher(api.clone(), config));
        runtime.spawn(events.for_each(async |event| {
            if event.is_err() {
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
        }));
        store
    });
    wait_in_sync(&env, &stores, &["a", "b"])?;

    assert!(forwarder.cut() > 0);
    run(&env.admin, "delete secret a")?;
    create_secret(&env, "c")?;
    wait_in_sync(&env, &[], &["b", "c"])?;
    forwarder.repair();
    wait_in_sync(&env, &stores, &["b", "c"])?;

    // Open watches must not keep the process from ending.
    env.stop_operator()?;
    run(&env.admin, "delete secret b")?;
    create_secret(&env, "d")?;
    env.start_operator()?;
    wait_served(&env)?;
    wait_in_sync(&env, &stores, &["c", "d"])?;

    for watch_list in ["true", "false"] {
        let mut command = env.admin.command();
        command.env("KUBE_FEATURE_WatchListClient", watch_list);
        let wait = "wait refusal/demo.secrets.team-a.c --for=jsonpath={.status.scope}=object";
        let output = command.args(words(wait)).output()?;
        assert!(output.status.success(), "{output:?}");
    }
    env.stop_operator()
}

#[test]
fn views_follow_api_conventions_and_their_readers_do_not_block_commits() -> Result<()> {
    let mut env = start(&EnvOptions::default(), &json!({}))?;
    let (admin, api) = (&env.admin.clone(), Api::start(&env.admin)?);
    let runtime = Runtime::new()?;
    let kubeconfig = env.control_plane.admin().text()?;
    let statuses = runtime.block_on(kube_api(&kubeconfig, "BranchStatus", "branchstatuses"))?;
    let parameters = WatchParams::default();
    let _never_read = runtime.block_on(statuses.watch(&parameters, "0"))?;
    create_config_maps(&api, 300)?;
    while_listing(&api, || {
        admin.apply(&config_map("meanwhile", "a", "b"))?;
        env.wait_file("team-a/configmaps/meanwhile.yaml", |_| true)
    })?;

    // kubectl accepts gzip, and this list is large enough to get it.
    let path = format!("{VIEWS}/namespaces/{TEAM}");
    let listed = admin.run(&["get", "--raw", &format!("{path}/placementpreviews")])?;
    assert!(listed.len() > 128 << 10, "{}", listed.len());
    assert_eq!(items(&serde_json::from_str(&listed)?).len(), 301);
    let ended = admin.get_raw(&format!("{path}/branchstatuses?watch=1&timeoutSeconds=1"))?;
    assert!(ended.contains(r#""type":"ADDED""#), "{ended}");
    let no_watch = printed(admin, "get pp -w", "")?;
    assert!(no_watch.contains("watch is not supported"), "{no_watch}");
    let huge = json!({"spec": {"object": {"data": "x".repeat(3 << 20)}}}).to_string();
    let create = format!("create --raw {path}/placementreviews -f -");
    let refused = admin.output_with_input(&create.split(' ').collect::<Vec<_>>(), &huge)?;
    let refused = String::from_utf8(refused.stderr)?;
    assert!(refused.contains("RequestEntityTooLarge"), "{refused}");

    for (field, description) in [
        ("pp.status.diff", "The unified diff"),
        ("placementreviews.spec.operation", "Upsert (the default)"),
        ("refusal.status.fix.diff", "--unidiff-zero"),
        ("brs.status.conditions.type", "Ready or Published"),
    ] {
        let explained = wait::until_ok("our OpenAPI", wait::GENEROUS, || {
            admin.run(&["explain", field])
        })?;
        assert!(explained.contains(description), "{explained}");
    }
    wait::until_ok("the merged OpenAPI v2", wait::GENEROUS, || {
        let merged = admin.get_raw("/openapi/v2")?;
        ensure!(merged.contains("ai.configbutler.views.v1alpha1.PlacementReview"));
        // kubectl reads it as protobuf, which the API server can only make of a valid document.
        admin.run(&["explain", "pp.spec", "--output=plaintext-openapiv2"])
    })?;
    env.stop_operator()
}
