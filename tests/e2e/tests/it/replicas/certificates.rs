//! Externally issued certificates, their rotation, and authorization for metrics.

use std::process::Command;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, TestEnv};
use serde_json::json;
use testkit::pki::Authority;
use testkit::{ControlPlane, Workbench, wait};

use super::deployment::API_SERVICE;

const SCRAPERS: &str = "
apiVersion: v1
kind: ServiceAccount
metadata: {name: prometheus, namespace: default}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: stranger, namespace: default}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: metrics}
rules: [{nonResourceURLs: [/metrics], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: metrics}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: metrics}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: default}]
";

/// Issues both certificates from a new CA, as cert-manager would, and returns the CA.
fn issue(env: &TestEnv, files: &Workbench, name: &str) -> String {
    let authority = Authority::new(name).unwrap();
    let api = authority
        .issue_server(&["gitops-reverser.gitops-reverser.svc"])
        .unwrap();
    let data =
        json!({"tls.crt": api.certificate, "tls.key": api.key, "ca.crt": authority.certificate()});
    let metadata = json!({"name": "issued", "namespace": OPERATOR_NAMESPACE});
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data});
    env.admin.apply_all(&[secret]).unwrap();
    let metrics = authority.issue_server(&["127.0.0.1"]).unwrap();
    files.write("tls.crt", metrics.certificate).unwrap();
    files.write("tls.key", metrics.key).unwrap();
    files.write("ca.crt", authority.certificate()).unwrap();
    authority.certificate()
}

/// Returns the body, the status code and the HTTP version of a scrape, as one text.
fn scrape(env: &TestEnv, verification: &[&str], token: &str) -> Result<String> {
    let output = Command::new("curl")
        .args([
            "--silent",
            "--show-error",
            "--write-out",
            "%{http_code} HTTP/%{http_version}",
        ])
        .args(verification)
        .args(["--header", &format!("Authorization: Bearer {token}")])
        .arg(format!("https://127.0.0.1:{}/metrics", env.metrics_port))
        .output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}

#[test]
fn replaced_certificates_are_served_without_a_restart_and_metrics_need_a_permitted_token() {
    let mut env = TestEnv::prepare(
        &EnvOptions::default(),
        ControlPlane::builder().shared().start().unwrap(),
    )
    .unwrap();
    env.admin.apply(SCRAPERS).unwrap();
    let [prometheus, stranger] = ["prometheus", "stranger"].map(|name| {
        env.control_plane
            .service_account_token("default", name, None)
            .unwrap()
    });
    let files = Workbench::new("certificates").unwrap();
    let ca_file = files.path("ca.crt").display().to_string();
    let verified = ["--cacert", ca_file.as_str()];
    let wait_served = |env: &TestEnv, authority: &str| {
        let served = wait::until_ok("the certificates", wait::GENEROUS, || {
            let service = env.admin.json(&["get", "apiservice", API_SERVICE])?;
            ensure!(
                service["spec"]["caBundle"] == STANDARD.encode(authority),
                "another CA bundle"
            );
            env.admin.run(&["get", "branchstatuses", "-A"])?;
            scrape(env, &verified, &prometheus)
        });
        served.unwrap_or_else(|error| panic!("{error:#}: {}", env.operator().unwrap().log_tail()))
    };

    let first = issue(&env, &files, "first");
    let secure = "--metrics-insecure=false".to_owned();
    let flags = [
        secure.clone(),
        "--api-tls-mode=secret".to_owned(),
        "--api-tls-secret=issued".to_owned(),
        "--enable-http2".to_owned(),
        "--zap-stacktrace-level=info".to_owned(),
        format!("--metrics-cert-path={}", files.folder().display()),
    ];
    env.start_operator_with(&flags).unwrap();
    let metrics = wait_served(&env, &first);
    assert!(metrics.ends_with("200 HTTP/2"), "{metrics}");
    for series in [
        "gitopsreverser_certificate_expiry_timestamp_seconds{server=\"api\"}",
        "gitopsreverser_certificate_expiry_timestamp_seconds{server=\"metrics\"}",
        "gitopsreverser_leader 1",
    ] {
        assert!(metrics.contains(series), "{series} is missing in {metrics}");
    }
    for (token, status) in [("", "401"), ("invalid", "401"), (stranger.as_str(), "403")] {
        let refused = scrape(&env, &verified, token).unwrap();
        assert!(
            refused.ends_with(&format!("{status} HTTP/2")) && !refused.contains("gitopsreverser_"),
            "{refused}"
        );
    }
    wait_served(&env, &issue(&env, &files, "second"));
    let log = env.operator().unwrap().log();
    assert!(
        log.contains("\"line_number\"")
            && !log.contains(&prometheus)
            && !log.contains("PRIVATE KEY")
    );

    env.stop_operator().unwrap();
    env.start_operator_with(&[secure]).unwrap();
    let self_signed = wait::until_ok("metrics", wait::GENEROUS, || {
        scrape(&env, &["--insecure"], &prometheus)
    });
    assert!(self_signed.unwrap().ends_with("200 HTTP/1.1"));
    env.stop_operator().unwrap();
}
