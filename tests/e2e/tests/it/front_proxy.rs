//! Front-proxy authentication on the extension API's port, and rotation of its CA.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use anyhow::{Context, Result, ensure};
use e2e::env::{EnvOptions, TEAM, TestEnv};
use testkit::pki::{Authority, CertifiedKey};
use testkit::{ControlPlane, Kubectl, wait};

const CONFIG_MAP: &str = "extension-apiserver-authentication";
/// The only common name allowed for the front proxy.
const PROXY: &str = "front-proxy-client";
const FORGED: [&str; 2] = ["X-Remote-User: admin", "X-Remote-Group: system:masters"];

#[test]
fn identity_headers_are_trusted_only_from_the_front_proxy() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    let front_proxy = env.control_plane.front_proxy();
    let right = front_proxy.issue_client(PROXY).unwrap();
    let (code, body) = get_directly(&env, Some(&right), &FORGED).unwrap();
    assert_eq!(code, 200, "{body}");
    assert!(body.contains("pendingObjects"), "{body}");
    let wrong_name = front_proxy.issue_client("somebody-else").unwrap();
    let other_authority = Authority::new("front-proxy")
        .unwrap()
        .issue_client(PROXY, None)
        .unwrap();
    for client in [None, Some(&wrong_name), Some(&other_authority)] {
        for headers in [&FORGED[..], &[]] {
            let (code, body) = get_directly(&env, client, headers).unwrap();
            assert!([401, 403].contains(&code), "{code} {body}");
            assert!(
                !body.contains("pendingObjects") && !body.contains("BranchStatus\""),
                "{body}"
            );
        }
    }
    let nobody = ["X-Remote-User: nobody-in-particular"];
    let (code, body) = get_directly(&env, Some(&right), &nobody).unwrap();
    assert_eq!(code, 403, "{body}");
    env.stop_operator().unwrap();
}

#[test]
fn no_request_fails_during_front_proxy_ca_rotation() {
    let mut env = TestEnv::start(EnvOptions {
        control_plane: ControlPlane::builder(),
        ..EnvOptions::default()
    })
    .unwrap();
    env.wait_synced("demo").unwrap();
    let old = env.control_plane.front_proxy().issue_client(PROXY);
    let (over, reads) = (AtomicBool::new(false), AtomicUsize::new(0));
    let rotated = std::thread::scope(|scope| {
        let _stop_reading = wait::SetOnDrop(&over);
        let reading = scope.spawn(|| read_until(&env.admin, &over, &reads));
        let three_more = || {
            let seen = reads.load(Ordering::SeqCst);
            wait::until("three more reads", wait::GENEROUS, || {
                (reads.load(Ordering::SeqCst) >= seen + 3 || reading.is_finished()).then_some(())
            })
        };
        let rotated = rotate(&env, three_more);
        over.store(true, Ordering::SeqCst);
        reading.join().unwrap().and(rotated)
    });
    rotated.unwrap();
    eprintln!(
        "{} reads while it was replaced, none failed",
        reads.into_inner()
    );
    // The API server only ever adds authorities to the ConfigMap, until somebody deletes it.
    let arguments = ["delete", "configmap", CONFIG_MAP, "-n", "kube-system"];
    env.admin.run(&arguments).unwrap();
    let old = old.unwrap();
    wait::until_ok("the old authority to be forgotten", wait::GENEROUS, || {
        let (code, body) = get_directly(&env, Some(&old), &FORGED)?;
        ensure!([401, 403].contains(&code), "{code} {body}");
        Ok(())
    })
    .unwrap();
    env.stop_operator().unwrap();
}

/// Trusts both CAs, switches the client certificate, then drops the old CA.
fn rotate(env: &TestEnv, three_more: impl Fn() -> Result<()>) -> Result<()> {
    let front_proxy = env.control_plane.front_proxy();
    three_more()?;
    front_proxy.trust_new_authority()?;
    wait::until_ok("both CAs to be published", wait::GENEROUS, || {
        let object = env
            .admin
            .json(&["get", "configmap", CONFIG_MAP, "-n", "kube-system"])?;
        let bundle = object["data"]["requestheader-client-ca-file"]
            .as_str()
            .unwrap_or_default();
        let found = bundle.matches("BEGIN CERTIFICATE").count();
        ensure!(found == 2, "{found} authorities");
        Ok(())
    })?;
    three_more()?;
    front_proxy.switch_certificate()?;
    three_more()?;
    front_proxy.drop_old_authority()?;
    let new = front_proxy.issue_client(PROXY)?;
    wait::until_ok("the new proxy to be trusted", wait::GENEROUS, || {
        let (code, body) = get_directly(env, Some(&new), &FORGED)?;
        ensure!(code == 200, "{code} {body}");
        Ok(())
    })?;
    three_more()
}

fn read_until(admin: &Kubectl, over: &AtomicBool, reads: &AtomicUsize) -> Result<()> {
    while !over.load(Ordering::SeqCst) {
        let rows = admin.run(&["get", "branchstatuses", "-n", TEAM, "--no-headers"])?;
        ensure!(rows.starts_with("main "), "{rows}");
        reads.fetch_add(1, Ordering::SeqCst);
    }
    Ok(())
}

/// Sends a request directly to the operator's port, with an optional client certificate.
fn get_directly(
    env: &TestEnv,
    client: Option<&CertifiedKey>,
    headers: &[&str],
) -> Result<(u16, String)> {
    let path = format!("/apis/views.configbutler.ai/v1alpha1/namespaces/{TEAM}/branchstatuses");
    let url = format!("https://127.0.0.1:{}{path}", env.api_port);
    let mut command = Command::new("curl");
    command.args(["--silent", "--show-error", "--insecure"]);
    command.args(["--write-out", "\n%{http_code}", &url]);
    for header in headers {
        command.args(["--header", header]);
    }
    if let Some(client) = client {
        let (certificate, key) = write(env.control_plane.folder(), client)?;
        command.args(["--cert", &certificate, "--key", &key]);
    }
    let output = command.output().context("curl does not start")?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(
        output.status.success(),
        "curl: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    let (body, code) = text.rsplit_once('\n').context("no code in the answer")?;
    Ok((code.parse()?, body.to_owned()))
}

fn write(folder: &Path, client: &CertifiedKey) -> Result<(String, String)> {
    let place = |name: &str| folder.join(name).display().to_string();
    let (certificate, key) = (place("asking.crt"), place("asking.key"));
    std::fs::write(&certificate, &client.certificate)?;
    std::fs::write(&key, &client.key)?;
    Ok((certificate, key))
}
