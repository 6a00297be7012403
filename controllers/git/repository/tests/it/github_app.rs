//! GitHub App credentials, against a real Git server with a stub of the App endpoints.

use std::sync::Arc;
use std::thread;

use repository::api::{ApiClient, AuthScheme};
use repository::{Credential, Endpoint, PushOutcome, Remote};
use testkit::git::GitHubAppStub;
use testkit::relay::{Fate, Relay, answer};
use testkit::{Access, GitServer};

use crate::api::post;
use crate::support::{Fixture, assert_landed, attempt, endpoint, request, write};

const NAME: &str = "acme/app";

fn start() -> (Fixture, Arc<GitHubAppStub>) {
    let server = GitServer::start().unwrap();
    server.set_access(Access::bearer("not ours"));
    let app = server.install_app(GitHubAppStub::new(NAME).unwrap());
    let origin = server.create_repository(NAME).unwrap();
    (Fixture::with(server, origin), app)
}

/// Reads the App's Secret, with more keys.
fn as_app(url: &str, app: &GitHubAppStub, more: &[(&str, &str)]) -> Endpoint {
    let mut data = app.secret_data();
    data.extend(
        more.iter()
            .map(|&(key, value)| (key.to_owned(), Vec::from(value))),
    );
    Endpoint {
        credential: Credential::from_secret_data(&data).unwrap(),
        ..endpoint(url)
    }
}

#[test]
fn a_token_is_shared_only_for_the_same_key_and_repository() {
    let (fixture, app) = start();
    let url = fixture.server.url(NAME);
    for _reconcile in 0..2 {
        thread::scope(|scope| {
            for _branch in 0..4 {
                let mut remote = fixture.remote_at(&as_app(&url, &app, &[]));
                scope.spawn(move || remote.ls_remote().unwrap());
            }
        });
    }
    assert_eq!(app.tokens().len(), 1);
    let other_key = GitHubAppStub::new(NAME).unwrap();
    let other_url = fixture.server.url("acme/other");
    let other_installation = [("githubAppInstallationID", "1")];
    for (endpoint, remedy) in [
        (as_app(&url, &other_key, &[]), "githubAppPrivateKey"),
        (as_app(&other_url, &app, &[]), "install the App"),
        (
            as_app(&url, &app, &other_installation),
            "githubAppInstallationID",
        ),
    ] {
        let error = fixture.remote_at(&endpoint).ls_remote().unwrap_err();
        assert!(error.to_string().contains(remedy), "{error}");
    }
}

#[test]
fn a_token_that_is_revoked_within_a_push_is_renewed() {
    let (fixture, app) = start();
    let relay = Relay::start(fixture.server.address(), {
        let app = Arc::clone(&app);
        move |line| {
            if line.contains("/git-receive-pack ") && app.tokens().len() == 1 {
                app.revoke_tokens();
                return Fate::Answer(answer("401 Unauthorized", &[], ""));
            }
            Fate::Pass
        }
    });
    let mut remote = fixture.remote_at(&as_app(&relay.url("acme/app.git"), &app, &[]));
    let (attempt, commit) = attempt(&fixture.store(), None, &[write("a", "a")]);
    assert_landed(&remote.push(&request(&attempt)), &commit);
    assert_eq!(app.tokens().len(), 2);
}

#[test]
fn only_the_api_needs_access_to_pull_requests_and_it_renews_its_token_once() {
    let (fixture, app) = start();
    let endpoint = as_app(&fixture.server.url(NAME), &app, &[]);
    fixture.remote_at(&endpoint).prove_push().unwrap();
    let api = Relay::start(fixture.server.address(), |_| {
        Fate::Answer(answer("401 Unauthorized", &[], ""))
    });
    let client = ApiClient::new(&endpoint, AuthScheme::Bearer).unwrap();
    let send = || post(&fixture, &client, &api.url("pulls"));
    let error = send().unwrap_err().to_string();
    assert!(error.contains("write access to Pull requests"), "{error}");

    app.grant("pull_requests");
    assert_eq!(send().unwrap().status, 401);
    let (seen, tokens) = (api.seen(), app.tokens());
    assert_eq!((seen.len(), tokens.len()), (2, 3));
    assert!(seen[1].contains(&format!("Bearer {}", tokens[2])));

    app.grant("members");
    send().unwrap();
    assert_eq!(app.last_permissions().unwrap()["members"], "read");
}

#[test]
fn a_token_is_in_no_message_and_no_debug_output() {
    let (fixture, app) = start();
    let mut remote = fixture.remote_at(&as_app(&fixture.server.url(NAME), &app, &[]));
    remote.prove_push().unwrap();
    // Without the prefix, by which any token is recognized.
    let token = app.tokens()[0].replace("ghs_", "");
    let hook = format!("#!/bin/sh\necho got {token} >&2\nexit 1\n");
    fixture.origin.install_hook("pre-receive", &hook).unwrap();
    let (attempt, _) = attempt(&fixture.store(), None, &[write("a", "a")]);
    let outcome = remote.push(&request(&attempt));
    assert!(
        matches!(&outcome, PushOutcome::Refused { text } if text.ends_with("got ***")),
        "{outcome:?}"
    );
    assert!(!format!("{remote:?}").contains(&token));
}

#[test]
fn a_failing_token_endpoint_is_reported_with_its_wait() {
    let (fixture, app) = start();
    let limit = [("x-ratelimit-remaining", "0"), ("x-ratelimit-reset", "90")];
    for (response, expected, seconds) in [
        (answer("200 OK", &[], "<html>"), "no installation", None),
        (
            answer("200 OK", &[], r#"{"id": 1}"#),
            "contains no token",
            None,
        ),
        (
            answer("403 Forbidden", &limit, r#"{"message": "slow down"}"#),
            "slow down",
            Some(90),
        ),
    ] {
        let api = Relay::start(fixture.server.address(), move |_| {
            Fate::Answer(response.clone())
        });
        let base = api.url("v3/");
        let more = [("githubAppBaseURL", base.as_str())];
        let endpoint = as_app(&fixture.server.url(NAME), &app, &more);
        let error = fixture.remote_at(&endpoint).ls_remote().unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
        assert_eq!(error.asked_wait().map(|wait| wait.as_secs()), seconds);
        assert!(api.seen()[0].starts_with("GET /v3/repos/acme/app/installation "));
    }
}
