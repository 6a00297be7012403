//! Credentials, certificates, redirects, and responses that are not from a Git server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use e2e::env::{GIT_PASSWORD, GIT_USER, TestEnv};
use serde_json::json;
use testkit::relay::{Fate, Relay, answer};
use testkit::{Access, GitServer, ServerCertificate, wait};

use super::{Tenant, cases, run_concurrently, start_env};

#[test]
fn auth_tls_and_redirect_failures_are_reported_and_retried() {
    let mut env = start_env(&[]);
    run_concurrently(
        &env,
        cases![
            a_token_expires_before_the_session,
            a_token_expires_within_the_session,
            a_token_is_replaced,
            a_token_is_rotated,
            a_token_that_may_only_read,
            the_host_returns_a_login_page,
            the_host_advertises_the_wrong_service,
            a_push_that_is_too_large,
            a_redirect_on_the_same_host,
            a_redirect_to_another_host,
            a_redirect_of_a_push,
            certificates,
        ],
    );
    env.stop_operator().unwrap();
}

/// Injects `fate` into matching requests until the branch reports the expected message, then checks that the pending edit
/// is published on top of a peer's commit.
fn check_recovers_from(
    env: &TestEnv,
    case: &str,
    pattern: &'static str,
    fate: Fate,
    expected: &str,
) {
    let is_failing = Arc::new(AtomicBool::new(false));
    let relay = Relay::start(env.git.address(), {
        let is_failing = Arc::clone(&is_failing);
        move |line| {
            if is_failing.load(Ordering::SeqCst) && line.contains(pattern) {
                fate.clone()
            } else {
                Fate::Pass
            }
        }
    });
    let tenant = Tenant::seeded(env, case);
    let mirror = tenant.mirror_through(&relay);
    tenant.start(&mirror);
    let theirs = tenant.push_as_peer("theirs.txt");
    is_failing.store(true, Ordering::SeqCst);
    tenant.edit("settings", "first");
    let message = tenant.wait_branch(["False", "PushSessionFailed", expected]);
    assert!(message.contains("next attempt at 20"), "{message}");
    is_failing.store(false, Ordering::SeqCst);
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&theirs]);
    tenant.check_edits(&oracle, "settings", &["first"]);
    assert_eq!(oracle.commits().unwrap().len(), 3);
}

fn unauthorized() -> Fate {
    let header = [("www-authenticate", "Basic realm=\"git\"")];
    Fate::Answer(answer("401 Unauthorized", &header, "who are you?"))
}

fn a_token_expires_before_the_session(env: &TestEnv, case: &str) {
    let pattern = "service=git-receive-pack";
    check_recovers_from(env, case, pattern, unauthorized(), "(HTTP 401)");
}

fn a_token_expires_within_the_session(env: &TestEnv, case: &str) {
    let pattern = "/git-receive-pack ";
    check_recovers_from(env, case, pattern, unauthorized(), "(HTTP 401)");
}

fn a_token_is_replaced(env: &TestEnv, case: &str) {
    let host = host();
    let tenant = Tenant::seeded_at(&host, env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "before");
    let theirs = tenant.push_as_peer("theirs.txt");
    host.set_access(Access::basic(GIT_USER, "renewed"));
    tenant.edit("settings", "first");
    tenant.wait_branch(["False", "PushSessionFailed", "(HTTP 401)"]);
    patch_credential(&tenant, &json!({"password": "renewed"}));
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&theirs]);
    tenant.check_edits(&oracle, "settings", &["before", "first"]);
}

fn a_token_is_rotated(env: &TestEnv, case: &str) {
    let host = host();
    let tenant = Tenant::seeded_at(&host, env, case);
    tenant.start(&tenant.mirror());
    patch_credential(&tenant, &json!({"password": "renewed"}));
    host.set_access(Access::basic(GIT_USER, "renewed"));
    tenant.publish("settings", "first");
    tenant.wait_nothing_pending();
    let log = env.operator().unwrap().log();
    let is_failure = |line: &&str| line.contains("cannot publish") && line.contains(&tenant.name);
    assert_eq!(log.lines().find(is_failure), None);
}

fn a_token_that_may_only_read(env: &TestEnv, case: &str) {
    let host = host();
    let tenant = Tenant::seeded_at(&host, env, case);
    tenant.start(&tenant.mirror());
    let before = tenant.tip("main");
    host.set_read_only(true);
    tenant.edit("settings", "first");
    tenant.wait_branch([
        "False",
        "PushSessionFailed",
        "not allowed to do this (HTTP 403)",
    ]);
    assert_eq!(tenant.tip("main"), before);
    host.set_read_only(false);
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first"]);
}

fn the_host_returns_a_login_page(env: &TestEnv, case: &str) {
    let header = [("content-type", "text/html")];
    let page = answer("200 OK", &header, "<form>Password: <input></form>");
    check_recovers_from(
        env,
        case,
        "service=git-receive-pack",
        Fate::Answer(page),
        "the URL does not point to a Git server: it responds with text/html",
    );
}

fn the_host_advertises_the_wrong_service(env: &TestEnv, case: &str) {
    let kind = "application/x-git-upload-pack-advertisement";
    let other = answer("200 OK", &[("content-type", kind)], "0000");
    check_recovers_from(
        env,
        case,
        "service=git-receive-pack",
        Fate::Answer(other),
        "the URL does not point to a Git server: it responds with application/x-git-upload-pack",
    );
}

fn a_push_that_is_too_large(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    let before = tenant.tip("main");
    let limit = ["config", "receive.maxInputSize", "20k"];
    tenant.repository.git(&limit).unwrap();
    // Pseudo-random data compresses poorly.
    let noise: String = (0..5_000_u64)
        .map(|line| format!("{:x}\n", line.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
        .collect();
    tenant.edit_with("settings", "first", &json!({"noise": noise}));
    tenant.wait_branch(["False", "PushRefused", "exceeds maximum allowed size"]);
    assert_eq!(tenant.tip("main"), before);
    let limit = ["config", "--unset", "receive.maxInputSize"];
    tenant.repository.git(&limit).unwrap();
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first"]);
}

fn a_redirect_on_the_same_host(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let name = tenant.name.clone();
    let relay = Relay::start(env.git.address(), move |line| {
        let service = line.split_once("/moved.git/info/refs?");
        let Some(service) = service.and_then(|(_, rest)| rest.split(' ').next()) else {
            return Fate::Pass;
        };
        let location = format!("/{name}.git/info/refs?{service}");
        Fate::Answer(answer("301 Moved", &[("location", &location)], ""))
    });
    let mut mirror = tenant.mirror();
    mirror.url = relay.url("moved.git");
    tenant.start(&mirror);
    tenant.publish("settings", "first");
    let oracle = tenant.oracle("main", &[]);
    tenant.check_edits(&oracle, "settings", &["first"]);
}

fn a_redirect_to_another_host(env: &TestEnv, case: &str) {
    // The redirect target allows anonymous access, and records whether requests have credentials.
    let other = GitServer::start().unwrap();
    let theirs = Tenant::seeded_at(&other, env, case);
    let tenant = Tenant::seeded(env, case);
    let target = other.url(&theirs.name);
    let relay = Relay::start(env.git.address(), move |line| {
        let service = line.split_once("/info/refs?");
        let Some(service) = service.and_then(|(_, rest)| rest.split(' ').next()) else {
            return Fate::Pass;
        };
        let location = format!("{target}/info/refs?{service}");
        Fate::Answer(answer("302 Found", &[("location", &location)], ""))
    });
    let mirror = tenant.mirror_through(&relay);
    env.start_mirror(&mirror).unwrap();
    wait::until("the other host to be asked", wait::GENEROUS, || {
        (!other.requests().is_empty()).then_some(())
    })
    .unwrap();
    // The mirror follows the redirect, without the credential.
    tenant.edit("settings", "first");
    theirs.wait("settings", "first");
    tenant.wait_nothing_pending();
    let requests = other.requests();
    assert!(requests.iter().all(|one| !one.authorized), "{requests:?}");
}

fn a_redirect_of_a_push(env: &TestEnv, case: &str) {
    let location = [("location", "/elsewhere.git/git-receive-pack")];
    check_recovers_from(
        env,
        case,
        "/git-receive-pack ",
        Fate::Answer(answer("307 Temporary Redirect", &location, "")),
        "only the first request of a session may be redirected",
    );
}

fn certificates(env: &TestEnv, case: &str) {
    let host = GitServer::builder()
        .tls()
        .access(Access::basic(GIT_USER, GIT_PASSWORD))
        .start()
        .unwrap();
    let tenant = Tenant::seeded_at(&host, env, case);
    env.start_mirror(&tenant.mirror()).unwrap();
    let expected = "no trusted TLS connection: ";
    let conditions = env.conditions(&tenant.name, "gitprovider/platform");
    let unknown = conditions.wait_for("Ready", ["False", "ConnectionFailed", expected]);
    let message = unknown.unwrap().message;
    assert!(message.contains("UnknownIssuer"), "{message}");
    assert_eq!(host.requests(), [], "an untrusted host got a request");
    patch_credential(&tenant, &json!({"ca.crt": host.authority()}));
    tenant.wait_ready();
    let before = tenant.tip("main");
    let faults = [
        (ServerCertificate::Expired, "first", "expired"),
        (ServerCertificate::WrongHost, "second", "not valid for name"),
    ];
    for (kind, value, why) in faults {
        host.switch_certificate(kind).unwrap();
        let asked = host.requests().len();
        tenant.edit("settings", value);
        let message = tenant.wait_branch(["False", "PushSessionFailed", expected]);
        assert!(message.contains(why), "{message}");
        assert_eq!(host.requests().len(), asked);
        host.switch_certificate(ServerCertificate::Valid).unwrap();
        tenant.wait("settings", value);
        tenant.wait_ready();
    }
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first", "second"]);
}

/// Starts a separate Git server with the default credentials.
fn host() -> GitServer {
    let access = Access::basic(GIT_USER, GIT_PASSWORD);
    GitServer::builder().access(access).start().unwrap()
}

/// Sets entries of the Git credential Secret.
fn patch_credential(tenant: &Tenant<'_>, entries: &serde_json::Value) {
    let patch = json!({"stringData": entries}).to_string();
    let change = [
        "patch",
        "secret",
        "git-credential",
        "-n",
        &tenant.name,
        "-p",
        &patch,
    ];
    tenant.env.admin.run(&change).unwrap();
}
