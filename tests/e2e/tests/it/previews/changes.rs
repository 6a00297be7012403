//! GitChanges, and who may see their authors.

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE};
use serde_json::json;
use testkit::{Person, Workbench, wait};

use super::refusals::wait_printed;
use super::{config_map, get, items, printed, reader, run, start, text, words};

#[test]
fn an_edit_is_listed_with_its_commit_and_only_some_readers_see_its_author() -> Result<()> {
    let options = EnvOptions {
        idle_timeout: "0s".to_owned(),
        values: json!({"attribution": {"admission": {"enabled": true}}}),
        ..EnvOptions::default()
    };
    let env = start(&options, &json!({}))?;
    env.wait_synced("demo")?;
    run(
        &env.admin,
        "create rolebinding alice --clusterrole=cluster-admin --user=alice",
    )?;
    let alice = env.control_plane.person(&Person::named("alice"))?;
    let alice = env.control_plane.kubectl(&alice)?;
    let (bob, carol) = (
        reader(&env, "bob", "flags")?,
        reader(&env, "carol", "other")?,
    );
    let provider = env.conditions(OPERATOR_NAMESPACE, "kubeprovider/local");
    provider.wait_for("AdmissionReviewsReceived", ["True", "Received", ""])?;
    let of_alice = "gitchanges --field-selector=spec.author=alice,status.state=Pushed";
    let workbench = Workbench::new("changes")?;
    let follow = format!("get {of_alice} -w");
    let by_bob = workbench.start("bob", bob.command().args(words(&follow)))?;
    let by_carol = workbench.start("carol", carol.command().args(words("get gitchanges -w")))?;

    alice.apply(&config_map("flags", "beta", "sorrel-1"))?;
    wait_printed(&by_bob, &["ConfigMap/flags", "alice", "Pushed"])?;
    alice.apply(&config_map("flags", "beta", "sorrel-2"))?;
    env.wait_file("team-a/configmaps/flags.yaml", |it| it.contains("sorrel-2"))?;
    let tip = env.repository.git(&["rev-parse", "main"])?;
    for watch in [&by_bob, &by_carol] {
        wait_printed(
            watch,
            &["ConfigMap/flags", "data.beta", "Pushed", &tip[..7]],
        )?;
    }
    let list = get(&bob, of_alice)?;
    assert!(
        items(&list).len() == 2 && !list.to_string().contains("sorrel"),
        "{list}"
    );
    let edit = format!("gitchange {}", text(&items(&list)[1]["metadata"]["name"]));
    assert_eq!(get(&bob, &edit)?["status"]["commit"], tip.trim());

    let table = printed(&carol, "get gitchanges", "")?;
    assert!(
        table.contains("permission to get configmaps/flags"),
        "{table}"
    );
    for shown in [table, by_carol.log(), get(&carol, &edit)?.to_string()] {
        assert!(!shown.contains("alice"), "{shown}");
    }
    assert!(items(&get(&carol, of_alice)?).is_empty());

    wait::until_ok("the schema to be published", wait::GENEROUS, || {
        ensure!(run(&env.admin, "explain gitchanges.status.state")?.contains("Withdrawn"));
        Ok(())
    })?;
    let mut idle = get(&env.admin, "gittarget demo")?;
    idle["metadata"] = json!({"name": "idle", "namespace": "team-a"});
    idle["spec"]["gitBranchRef"]["name"] = json!("missing");
    env.admin.apply(&idle.to_string())?;
    wait::until_ok(
        "a warning about the inactive target",
        wait::GENEROUS,
        || {
            let previews = printed(&env.admin, "get pp", "")?;
            ensure!(
                previews.contains("team-a/idle: it is not active"),
                "{previews}"
            );
            Ok(())
        },
    )?;
    run(&env.admin, "delete gittarget demo")?;
    wait::until_ok("the rows of the target to go", wait::GENEROUS, || {
        ensure!(items(&get(&env.admin, "gitchanges")?).is_empty());
        Ok(())
    })
}
