//! Mutual TLS.

use repository::api::{ApiClient, AuthScheme};
use repository::{Credential, Endpoint, Remote, SecretData, TlsTrust};
use testkit::GitServer;
use testkit::pki::Authority;
use testkit::relay::{Fate, Relay, answer};

use crate::api::post;
use crate::support::{Fixture, endpoint};

#[test]
fn a_client_certificate_is_presented_to_git_and_the_api_but_not_after_a_redirect() {
    let server = GitServer::builder().tls().start().unwrap();
    let origin = server.create_repository("app").unwrap();
    let fixture = Fixture::with(server, origin);
    let clients = Authority::new("clients").unwrap();
    let keys = clients.issue_client("reverser", None).unwrap();
    let pairs = [
        ("ca.crt", fixture.server.authority().unwrap()),
        ("tls.crt", keys.certificate),
        ("tls.key", keys.key),
    ];
    let data = SecretData::from(pairs.map(|(key, value)| (key.to_owned(), value.into_bytes())));
    let at = |url: &str| Endpoint {
        credential: Credential::from_secret_data(&data).unwrap(),
        trust: TlsTrust::from_secret_data(&data).unwrap(),
        ..endpoint(url)
    };
    let url = fixture.server.url("app");
    let location = format!("{url}/info/refs?service=git-receive-pack");
    let relay = Relay::start(fixture.server.address(), move |_| {
        Fate::Answer(answer("302 Found", &[("location", location.as_str())], ""))
    });
    let redirected = at(&relay.url("app.git"));
    fixture.remote_at(&redirected).prove_push().unwrap();

    fixture.server.require_client_certificate(&clients).unwrap();
    assert!(fixture.remote_at(&redirected).prove_push().is_err());
    fixture.remote_at(&at(&url)).prove_push().unwrap();
    let client = ApiClient::new(&at(&url), AuthScheme::Bearer).unwrap();
    assert_eq!(post(&fixture, &client, &url).unwrap().status, 404);
}
