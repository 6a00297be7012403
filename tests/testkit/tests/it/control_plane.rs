//! The control plane fixture: authentication, RBAC, watches, auditing, restarts and cleanup.
#![allow(clippy::unwrap_used, reason = "a helper of a test fails the test too")]

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::{ControlPlane, Controllers, Kubectl, Person, wait};

/// Whether any process of a process group is left.
fn is_running(group: u32) -> bool {
    Path::new(&format!("/proc/{group}")).exists()
}

#[test]
fn rbac_denies_a_user_until_a_role_is_bound() {
    let control_plane = ControlPlane::start().unwrap();
    let admin = control_plane.as_admin().unwrap();
    let alice = Person::named("alice").group("developers");
    let kubeconfig = control_plane.person(&alice).unwrap();
    let as_alice = control_plane.kubectl(&kubeconfig).unwrap();

    admin
        .run(&["create", "configmap", "settings", "--from-literal=a=1"])
        .unwrap();
    let refusal = as_alice.refused(&["get", "configmap", "settings"]).unwrap();
    assert!(
        refusal.contains("Forbidden") && refusal.contains(r#"User "alice""#),
        "{refusal}"
    );

    admin
        .run(&[
            "create",
            "role",
            "reader",
            "--verb=get",
            "--resource=configmaps",
        ])
        .unwrap();
    admin
        .run(&[
            "create",
            "rolebinding",
            "readers",
            "--role=reader",
            "--group=developers",
        ])
        .unwrap();
    let data = wait::until_ok("the role binding to be seen", wait::GENEROUS, || {
        as_alice.json(&["get", "configmap", "settings"])
    });
    assert_eq!(data.unwrap()["data"], json!({ "a": "1" }));
}

#[test]
fn users_authenticate_with_uid_groups_and_extra() {
    let control_plane = ControlPlane::start().unwrap();
    let bob = Person::named("bob")
        .group("developers")
        .group("on-call")
        .uid("bob-1")
        .extra("example.com/email", &["bob@example.com"]);
    let kubeconfigs = [
        control_plane.person(&bob).unwrap(),
        control_plane.impersonating(&bob).unwrap(),
    ];
    for kubeconfig in kubeconfigs {
        let kubectl = control_plane.kubectl(&kubeconfig).unwrap();
        let review = kubectl.json(&["auth", "whoami"]).unwrap();
        let user = &review["status"]["userInfo"];
        assert_eq!(user["username"], "bob");
        assert_eq!(user["uid"], "bob-1");
        assert_eq!(
            user["extra"]["example.com/email"],
            json!(["bob@example.com"])
        );
        let groups = user["groups"].as_array().unwrap();
        assert!(groups.contains(&json!("on-call")), "{groups:?}");
        assert!(groups.contains(&json!("developers")), "{groups:?}");
    }
    let unknown = control_plane
        .certificate_user("carol", Some("readers"))
        .unwrap();
    let review = control_plane
        .kubectl(&unknown)
        .unwrap()
        .json(&["auth", "whoami"])
        .unwrap();
    assert_eq!(review["status"]["userInfo"]["username"], "carol");
}

#[test]
fn service_account_tokens_authenticate_with_default_and_custom_lifetimes() {
    let control_plane = ControlPlane::start().unwrap();
    control_plane
        .as_admin()
        .unwrap()
        .run(&["create", "serviceaccount", "robot"])
        .unwrap();
    for lifetime in [None, Some(Duration::from_secs(90 * 24 * 3600))] {
        let kubeconfig = control_plane
            .service_account("default", "robot", lifetime)
            .unwrap();
        let review = control_plane
            .kubectl(&kubeconfig)
            .unwrap()
            .json(&["auth", "whoami"])
            .unwrap();
        assert_eq!(
            review["status"]["userInfo"]["username"],
            "system:serviceaccount:default:robot"
        );
    }
}

#[tokio::test]
async fn a_plain_get_returns_the_output_of_kubectl_without_starting_it() {
    let control_plane = ControlPlane::start().unwrap();
    let admin = control_plane.as_admin().unwrap();
    let direct = Kubectl::new("/nonexistent", control_plane.admin(), control_plane.home());
    admin.run(&["create", "configmap", "one"]).unwrap();
    for (command, is_plain) in [
        ("get configmap one", true),
        ("get cm/one -n default", true),
        ("get configmaps -A --field-selector=metadata.name=one", true),
        ("get secrets", true),
        ("-n kube-public get roles", true),
        ("get clusterrole system:basic-user -n default", true),
        ("get configmap one --show-managed-fields", false),
        ("get configmaps,secrets", false),
        ("get ConfigMap one", false),
    ] {
        let words: Vec<&str> = command.split(' ').collect();
        let printed = admin.run(&[&words[..], &["-o=json"]].concat()).unwrap();
        let printed: Value = serde_json::from_str(&printed).unwrap();
        assert_eq!(admin.json(&words).unwrap(), printed, "{command}");
        assert_eq!(direct.json(&words).is_ok(), is_plain, "{command}");
    }
    let missing = direct.json(&["get", "configmap", "two"]).unwrap_err();
    assert!(missing.to_string().contains("NotFound"), "{missing}");
    let alice = Person::named("alice");
    for user in [
        control_plane.person(&alice),
        control_plane.impersonating(&alice),
    ] {
        let user = control_plane.kubectl(&user.unwrap()).unwrap();
        let denied = user
            .json(&["get", "configmap", "one"])
            .unwrap_err()
            .to_string();
        assert!(
            denied.contains("Forbidden") && denied.contains("alice"),
            "{denied}"
        );
    }
}

#[test]
fn a_streaming_list_ends_with_its_bookmark() {
    let control_plane = ControlPlane::start().unwrap();
    let admin = control_plane.as_admin().unwrap();
    admin.run(&["create", "configmap", "one"]).unwrap();
    let path = "/api/v1/namespaces/default/configmaps?watch=1&sendInitialEvents=true\
                &resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&timeoutSeconds=2";
    let events: Vec<Value> = admin
        .get_raw(path)
        .unwrap()
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert_eq!(events[0]["type"], "ADDED");
    let end = events
        .iter()
        .find(|event| event["type"] == "BOOKMARK")
        .unwrap();
    let annotations = &end["object"]["metadata"]["annotations"];
    assert_eq!(annotations["k8s.io/initial-events-end"], "true");
}

#[test]
fn the_audit_log_names_users_and_requests() {
    let control_plane = ControlPlane::builder().audit_log().start().unwrap();
    let kubeconfig = control_plane.person(&Person::named("alice")).unwrap();
    let as_alice = control_plane.kubectl(&kubeconfig).unwrap();
    as_alice
        .refused(&["get", "--raw", "/api/v1/namespaces/default/secrets"])
        .unwrap();
    let event = wait::until("alice in the audit log", wait::GENEROUS, || {
        let events = control_plane.audit_events().unwrap();
        events
            .into_iter()
            .find(|event| event["user"]["username"] == "alice")
    })
    .unwrap();
    assert_eq!(event["verb"], "list");
    assert_eq!(event["objectRef"]["resource"], "secrets");
    assert_eq!(event["responseStatus"]["code"], 403);
}

#[test]
fn two_control_planes_share_no_objects() {
    let one = ControlPlane::start().unwrap();
    let other = ControlPlane::start().unwrap();
    one.as_admin()
        .unwrap()
        .run(&["create", "configmap", "only-here"])
        .unwrap();
    let refusal = other
        .as_admin()
        .unwrap()
        .refused(&["get", "configmap", "only-here"])
        .unwrap();
    assert!(refusal.contains("NotFound"), "{refusal}");
}

#[test]
fn controllers_finish_the_removal_of_a_namespace() {
    let control_plane = ControlPlane::builder()
        .controllers(Controllers::Cluster)
        .start()
        .unwrap();
    let admin = control_plane.as_admin().unwrap();
    admin.run(&["create", "namespace", "short-lived"]).unwrap();
    admin
        .run(&["delete", "namespace", "short-lived", "--wait=true"])
        .unwrap();
    let refusal = admin.refused(&["get", "namespace", "short-lived"]).unwrap();
    assert!(refusal.contains("NotFound"), "{refusal}");
}

#[test]
fn objects_survive_an_api_server_restart() {
    let control_plane = ControlPlane::start().unwrap();
    let admin = control_plane.as_admin().unwrap();
    admin.run(&["create", "configmap", "kept"]).unwrap();
    control_plane.stop_api_server();
    let silence = admin.refused(&["get", "configmap", "kept"]).unwrap();
    assert!(silence.contains("refused"), "{silence}");
    control_plane.restart_api_server().unwrap();
    admin.run(&["get", "configmap", "kept"]).unwrap();
}

#[test]
fn front_proxy_rotation_updates_the_published_ca_bundle() {
    let control_plane = ControlPlane::start().unwrap();
    let admin = control_plane.as_admin().unwrap();
    let front_proxy = control_plane.front_proxy();
    let wait_until_published = || {
        let expected = front_proxy.bundle();
        wait::until("the authorities to be published", wait::GENEROUS, || {
            let map = admin
                .json(&[
                    "-n",
                    "kube-system",
                    "get",
                    "cm",
                    "extension-apiserver-authentication",
                ])
                .ok()?;
            let published = map["data"]["requestheader-client-ca-file"].as_str()?;
            (published.trim() == expected.trim()).then_some(())
        })
        .unwrap();
        expected.matches("BEGIN CERTIFICATE").count()
    };
    assert_eq!(wait_until_published(), 1);
    front_proxy.trust_new_authority().unwrap();
    assert_eq!(wait_until_published(), 2);
    front_proxy.switch_certificate().unwrap();
    front_proxy.drop_old_authority().unwrap();
    // The API server never removes a published CA, so the ConfigMap has to be deleted.
    admin
        .run(&[
            "-n",
            "kube-system",
            "delete",
            "cm",
            "extension-apiserver-authentication",
        ])
        .unwrap();
    assert_eq!(wait_until_published(), 1);
}

#[test]
fn drop_stops_the_processes_and_removes_the_directory() {
    let control_plane = ControlPlane::builder()
        .controllers(Controllers::Cluster)
        .start()
        .unwrap();
    let processes = control_plane.process_ids();
    let folder = control_plane.folder().to_owned();
    assert_eq!(processes.len(), 3);
    assert!(processes.iter().all(|id| is_running(*id)));
    drop(control_plane);
    assert!(!processes.iter().any(|id| is_running(*id)));
    assert!(!folder.exists());
}

#[test]
fn a_panic_stops_the_processes_and_keeps_the_logs() {
    let (sender, receiver) = std::sync::mpsc::channel();
    let outcome = std::thread::spawn(move || {
        let control_plane = ControlPlane::start().unwrap();
        sender
            .send((
                control_plane.process_ids(),
                control_plane.folder().to_owned(),
            ))
            .unwrap();
        panic!("on purpose");
    })
    .join();
    assert!(outcome.is_err());
    let (processes, folder) = receiver.recv().unwrap();
    assert!(!processes.iter().any(|id| is_running(*id)));
    assert!(folder.join("kube-apiserver.log").exists());
    std::fs::remove_dir_all(folder).unwrap();
}

#[test]
fn a_shared_control_plane_has_one_user_at_a_time_and_is_emptied_for_the_next() -> anyhow::Result<()>
{
    let acquire = || ControlPlane::builder().shared().start();
    let first = acquire()?;
    let url = first.url();
    first.as_admin()?.apply(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: left, finalizers: [example.com/keep]}",
    )?;
    let admission = |kind: &str| json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": "left"}});
    let rule = json!({"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]});
    let mut policy = admission("ValidatingAdmissionPolicy");
    policy["spec"] = json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]});
    let mut binding = admission("ValidatingAdmissionPolicyBinding");
    binding["spec"] = json!({"policyName": "left", "validationActions": ["Deny"]});
    let webhooks = admission("ValidatingWebhookConfiguration");
    first.as_admin()?.apply_all(&[policy, binding, webhooks])?;
    assert_ne!(acquire()?.url(), url);
    drop(first);
    let next = acquire()?;
    assert_eq!(next.url(), url);
    let kinds = "configmaps,validatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings";
    let get = ["get", kinds, "left", "--ignore-not-found"];
    assert_eq!(next.as_admin()?.run(&get)?, "");
    Ok(())
}
