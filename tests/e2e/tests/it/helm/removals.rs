//! What the operator reports when a person removes chart output, with Helm or with kubectl.

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, REPOSITORY, TEAM, TestEnv};
use e2e::helm::Helm;
use e2e::releases::{self, PANEL, TARGET};
use serde_json::json;
use testkit::wait;

use super::operator::{kubectl, wait_refusal};

const TEMPLATE: &str = "apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
data:
  fixed: always
  kept: always
{{- if not .Values.small }}
  optional: sometimes
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: optional
{{- end }}
";

#[test]
fn an_upgrade_is_not_reported_and_a_refused_removal_during_downtime_is() -> Result<()> {
    let options = EnvOptions {
        values: json!({"helmValues": {"enabled": true}, "attribution": {"admission": {"enabled": true}}}),
        ..EnvOptions::default()
    };
    let mut env = TestEnv::prepare(&options, options.control_plane.clone().start()?)?;
    env.apply_mirror(&options)?;
    let (helm, clone) = (Helm::new()?, env.git.clone(REPOSITORY)?);
    let alice = env
        .control_plane
        .certificate_user("alice", Some("system:masters"))?;
    releases::write_charts(&clone)?;
    clone.write(&format!("{PANEL}/templates/settings.yaml"), TEMPLATE)?;
    clone.write(&releases::values_file("web"), "data:\n  color: red\n")?;
    clone.commit("Add the release")?;
    clone.push()?;
    let mut upgrade = releases::upgrade(&clone, "web", PANEL);
    helm.run(Some(&alice), &upgrade)?;
    let target = releases::target(&[releases::entry("web", PANEL)], &["configmaps"]);
    env.admin.apply_all(&target)?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;
    env.conditions(OPERATOR_NAMESPACE, "kubeprovider/local")
        .wait_for("AdmissionReviewsReceived", ["True", "Received", ""])?;

    upgrade.push("--set=small=true".to_owned());
    helm.run(Some(&alice), &upgrade)?;
    // Changes are decided in order, so this commit shows that the removals were.
    kubectl(
        &env.admin,
        r#"patch configmap web -p {"data":{"color":"blue"}}"#,
    )?;
    wait::until_ok("the later edit", wait::GENEROUS, || {
        let values = env.repository.file("main", &releases::values_file("web"))?;
        ensure!(values == "data:\n  color: blue\n", "{values}");
        Ok(())
    })?;
    env.wait_synced(TARGET)?;
    let events = kubectl(&env.admin, "get events")?;
    ensure!(!events.contains("RemovalWithheld"), "{events}");

    env.stop_operator()?;
    kubectl(
        &env.admin,
        r#"patch configmap settings -p {"data":{"fixed":null}}"#,
    )?;
    env.start_operator()?;
    wait_in_sync(&env, "False")?;
    // Now only the status tells of the removal.
    env.stop_operator()?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;
    wait_refusal(&env.admin, "settings", &["data.fixed"])?;

    kubectl(
        &env.admin,
        r#"patch configmap settings -p {"data":{"fixed":"always"}}"#,
    )?;
    wait_in_sync(&env, "True")
}

fn wait_in_sync(env: &TestEnv, status: &str) -> Result<()> {
    env.wait_synced(TARGET)?;
    env.conditions(TEAM, &format!("gittarget/{TARGET}"))
        .wait("InSync", |it| it.status == status)
        .map(drop)
}
