//! Changes that the planner neither writes nor refuses are reported.

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, FOLDER, TEAM, TestEnv};
use serde_json::json;
use testkit::wait;

use super::{config_map, get, items, patch_target, run, wait_served};

#[test]
fn a_new_object_beside_a_chart_and_an_edit_of_a_substituted_value_are_reported() -> Result<()> {
    let root = "resources: [web.yaml]\nhelmCharts: [{name: local}]\n";
    let options = EnvOptions {
        seed: vec![
            (format!("{FOLDER}/kustomization.yaml"), root.to_owned()),
            (
                format!("{FOLDER}/web.yaml"),
                config_map("web", "v", "${HOST}"),
            ),
        ],
        ..EnvOptions::default()
    };
    let mut env = TestEnv::prepare(&options, options.control_plane.clone().start()?)?;
    env.apply_mirror(&options)?;
    patch_target(&env, "demo", &json!({"substitutions": "Keep"}))?;
    env.admin.apply(&config_map("web", "v", "one"))?;
    env.start_operator()?;
    wait_served(&env)?;
    let target = env.conditions(TEAM, "gittarget/demo");
    target.wait("InSync", |it| it.status == "True")?;

    for (name, reason, action, change, undo) in [
        (
            "flags",
            "UnknownOrigin",
            "LeftOut",
            "create configmap flags --from-literal=beta=enabled",
            "delete configmap flags",
        ),
        (
            "web",
            "SubstitutedValue",
            "Unknown",
            r#"patch configmap web -p {"data":{"v":"edited"}}"#,
            r#"patch configmap web -p {"data":{"v":"one"}}"#,
        ),
    ] {
        run(&env.admin, change)?;
        wait::until_ok(format!("a refusal of {name}"), wait::GENEROUS, || {
            let list = get(&env.admin, "refusalexplanations")?;
            let mut refusals = items(&list).iter();
            let is_listed = refusals
                .any(|it| it["spec"]["object"]["name"] == name && it["status"]["reason"] == reason);
            ensure!(is_listed, "{list}");
            Ok(())
        })?;
        target.wait("InSync", |it| it.status == "False")?;
        let preview = get(&env.admin, &format!("pp demo.configmaps.{TEAM}.{name}"))?;
        assert_eq!(preview["status"]["action"], action);
        assert_eq!(preview["status"]["reason"], reason);
        run(&env.admin, undo)?;
        target.wait("InSync", |it| it.status == "True")?;
    }
    assert_eq!(env.repository.commits("main")?.len(), 1);
    Ok(())
}
