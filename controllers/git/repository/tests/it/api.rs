//! The client for the APIs of Git hosts.

use model::Secret;
use repository::api::{ApiClient, ApiRequest, ApiResponse, AuthScheme, Method, Url};
use repository::{Credential, RemoteError};
use serde_json::json;
use testkit::relay::{Fate, Relay, answer};

use crate::support::Fixture;

fn client(fixture: &Fixture, scheme: AuthScheme) -> ApiClient {
    let mut endpoint = fixture.endpoint();
    endpoint.credential = Credential::Basic {
        username: "me".to_owned(),
        password: Secret::new("hunter2".to_owned()),
    };
    ApiClient::new(&endpoint, scheme).unwrap()
}

pub(crate) fn post(
    fixture: &Fixture,
    client: &ApiClient,
    url: &str,
) -> Result<ApiResponse, RemoteError> {
    fixture.runtime.block_on(client.send(&ApiRequest {
        method: Method::POST,
        url: Url::parse(url).unwrap(),
        headers: Vec::new(),
        body: Some(json!([1])),
    }))
}

#[test]
fn a_password_is_sent_once_in_the_scheme_of_the_host_and_redacted() {
    let fixture = Fixture::empty();
    for (scheme, header) in [
        (AuthScheme::Bearer, "Bearer hunter2"),
        (AuthScheme::AsGiven, "Basic bWU6aHVudGVyMg=="),
    ] {
        let relay = Relay::start(fixture.server.address(), |_| {
            Fate::Answer(answer("401 Unauthorized", &[], "bad\nhunter2"))
        });
        let client = client(&fixture, scheme);
        let response = post(&fixture, &client, &relay.url("pulls")).unwrap();
        assert_eq!(response.status, 401);
        assert_eq!(client.redact(&response.body), "bad ***");
        let seen = relay.seen();
        assert!(seen.len() == 1 && seen[0].contains(header), "{seen:?}");
    }
}

#[test]
fn a_redirect_is_followed_only_within_the_origin() {
    let fixture = Fixture::empty();
    let elsewhere = fixture.server.url("app");
    let relay = Relay::start(fixture.server.address(), move |line| {
        let location = match line.split(' ').nth(1) {
            Some("/old") => "/new",
            Some("/loop") => "/loop",
            Some("/away") => elsewhere.as_str(),
            _ => return Fate::Answer(answer("201 Created", &[], "")),
        };
        Fate::Answer(answer(
            "307 Temporary Redirect",
            &[("location", location)],
            "",
        ))
    });
    let client = client(&fixture, AuthScheme::Bearer);
    let send = |path: &str| post(&fixture, &client, &relay.url(path));
    assert_eq!(send("old").unwrap().status, 201);
    assert_eq!(relay.bodies("POST /new"), [b"[1]".to_vec()]);
    for path in ["loop", "away"] {
        let error = send(path).unwrap_err();
        assert!(matches!(error, RemoteError::Redirect { .. }), "{error}");
    }
    assert!(fixture.server.requests().is_empty());
}

#[test]
fn an_oversized_response_is_refused() {
    let fixture = Fixture::empty();
    let relay = Relay::start(fixture.server.address(), |_| {
        Fate::Answer(answer("200 OK", &[], &"x".repeat((8 << 20) + 1)))
    });
    let client = client(&fixture, AuthScheme::Bearer);
    let error = post(&fixture, &client, &relay.url("pulls")).unwrap_err();
    assert!(matches!(error, RemoteError::TooLarge { .. }), "{error}");
}
