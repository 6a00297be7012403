//! Downloads from a server on loopback, and the checks before a request.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc::Receiver;

use helm::ChartSource;
use helm_runner::Remote;
use model::FilesInMemory;
use serde_json::json;

use super::*;

/// Of `abc`.
const DIGEST: &str = "sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

fn answer(path: &str, request: &str) -> String {
    let ok = |body: &str| format!("200 OK\r\n\r\n{body}");
    let entry = |(at, url)| {
        format!(
            "  - name: web\n\n    urls:\n    - {url}\n    version: 1.0.{at}\n    digest: {DIGEST}\n"
        )
    };
    match path {
        "/a/index.yaml" => {
            let entries = String::from_iter(
                ["web.tgz", "/ab/web.tgz", "moved", "down", "other"]
                    .iter()
                    .enumerate()
                    .map(entry),
            );
            ok(&format!(
                "entries:\n  db:\n  - not: [parsed\n  web:\n{entries}"
            ))
        }
        "/a/moved" => "302 Found\r\nLocation: /ab/web.tgz?signature=heron\r\n\r\n".into(),
        "/a/down" => "503 Unavailable\r\n\r\n".into(),
        "/a/other" => ok("abd"),
        "/token" => ok(r#"{"token": "t"}"#),
        _ if path.starts_with("/v2") && !request.contains("Bearer t") => {
            "401 No\r\nWWW-Authenticate: Bearer realm=\"/token\"\r\n\r\n".into()
        }
        "/v2/web/manifests/1.0.0" => ok(
            &json!({"layers": [{"mediaType": "application/tar+gzip", "digest": DIGEST}]})
                .to_string(),
        ),
        _ => ok("abc"),
    }
}

/// Starts a server. Returns its host and the requested paths, with `+` for a login.
fn serve(answer: impl Fn(&str, &str) -> String + Send + 'static) -> (String, Receiver<String>) {
    tls_provider::install();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let (log, requests) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let request: String = lines.take_while(|it| !it.is_empty()).collect();
            let path = request.split([' ', '?']).nth(1).unwrap();
            log.send(path.to_owned() + if request.contains("Basic") { "+" } else { "" })
                .unwrap();
            write!(stream, "HTTP/1.0 {}", answer(path, &request)).unwrap();
        }
    });
    (host, requests)
}

/// Returns the result and the requested paths, with `+` for the login. That is for the first allowed path.
fn pull(repository: &str, version: &str, allowed: &[&str]) -> (Result<Vec<u8>, Failure>, String) {
    pull_following(repository, version, allowed, false)
}

fn pull_following(
    repository: &str,
    version: &str,
    allowed: &[&str],
    follows_sources: bool,
) -> (Result<Vec<u8>, Failure>, String) {
    let (host, requests) = serve(answer);
    let sources: Vec<ChartPrefix> = allowed
        .iter()
        .map(|it| format!("http://{host}{it}").parse().unwrap())
        .collect();
    let login = ChartLogin {
        url: sources[0].clone(),
        token_url: None,
        username: "me".into(),
        password: "heron".to_owned().into(),
    };
    let download = repository::Download {
        sources: &sources,
        follows_sources,
        source: None,
        login: Some(&login),
        deadline: Instant::now() + CACHE_AGE,
    };
    let result = download.pull(&Remote {
        repository: &repository.replace("HOST", &host),
        name: "web",
        version: Some(version),
    });
    (result, Vec::from_iter(requests.try_iter()).join(" "))
}

#[test]
fn only_allowed_urls_are_requested_and_a_missing_chart_does_not_wait() {
    for (version, allowed, problem, requests) in [
        ("1.0.0", "/b", "not an allowed", ""),
        ("1.x", "/a", "exact version", ""),
        ("1.0.1", "/a", "not an allowed", "/a/index.yaml+"),
        ("1.0.2", "/a", "not an allowed", "/a/index.yaml+ /a/moved+"),
        ("1.0.3", "/a", "answers 503", "/a/index.yaml+ /a/down+"),
        ("1.0.4", "/a", "digest", "/a/index.yaml+ /a/other+"),
        ("2.0.0", "/a", "does not list", "/a/index.yaml+"),
    ] {
        let (result, seen) = pull("http://HOST/a", version, &[allowed]);
        let Failure {
            message,
            is_transient,
            ..
        } = result.unwrap_err();
        assert!(
            message.contains(problem) && !message.contains("heron"),
            "{message}"
        );
        assert_eq!(
            (is_transient, &*seen),
            (
                ["answers 503", "not an allowed"].contains(&problem),
                requests
            )
        );
    }
}

#[test]
fn a_login_does_not_follow_a_redirect() {
    let (result, seen) = pull("http://HOST/a/", "1.0.2", &["/a", "/ab"]);
    assert_eq!(result.ok().unwrap(), b"abc");
    assert_eq!(seen, "/a/index.yaml+ /a/moved+ /ab/web.tgz");
}

#[test]
fn a_token_service_must_be_allowed_too() {
    let (result, seen) = pull("oci://HOST", "1.0.0", &["/v2"]);
    assert!(result.is_err() && !seen.contains("token"), "{seen}");
    let (result, seen) = pull("HOST", "1.0.0", &["/v2", "/token"]);
    assert!(result.is_ok() && seen.contains("/token+"), "{seen}");
}

#[test]
fn a_token_service_on_another_server_gets_the_login_only_if_the_secret_names_it() {
    let (service, requests) = serve(answer);
    let realm = format!("realm=\"http://{service}/token\"");
    let (registry, _requests) =
        serve(move |path, request| answer(path, request).replace("realm=\"/token\"", &realm));
    let prefix = |host: &str, path: &str| format!("http://{host}{path}").parse().unwrap();
    let sources: [ChartPrefix; 2] = [prefix(&registry, "/v2"), prefix(&service, "/")];

    for (named, expected) in [
        (None, "/token"),
        (Some("/other"), "/token"),
        (Some("/token"), "/token+"),
    ] {
        let login = ChartLogin {
            url: sources[0].clone(),
            token_url: named.map(|path| prefix(&service, path)),
            username: "me".into(),
            password: "heron".to_owned().into(),
        };
        let download = repository::Download {
            sources: &sources,
            follows_sources: false,
            source: None,
            login: Some(&login),
            deadline: Instant::now() + CACHE_AGE,
        };
        let result = download.pull(&Remote {
            repository: &registry,
            name: "web",
            version: Some("1.0.0"),
        });
        assert_eq!(result.ok().unwrap(), b"abc");
        assert_eq!(Vec::from_iter(requests.try_iter()), [expected]);
    }
}

#[test]
fn a_prefix_ends_at_a_path_boundary() {
    let prefix: ChartPrefix = "oci://a.example/team".parse().unwrap();
    let covers = |url: &str| prefix.covers(&url.parse().unwrap());
    assert!(covers("https://A.example:443/v2/team/web"));
    assert!(!covers("http://a.example/v2/team/web"));
    for rest in [
        ".b.example/v2/team",
        "@b.example/v2/team",
        ":1/v2/team",
        "/v2/teams",
        "/v2/team/../b",
        "/v2/team/%2E.%2fb",
    ] {
        assert!(!covers(&format!("https://a.example{rest}")), "{rest}");
    }
}

#[test]
fn an_artifact_is_the_objects_own_and_has_the_version_in_git() {
    for (namespace, version, is_transient) in [
        ("shop", "1.2.30", None),
        ("shop", "1.x", None),
        ("shop", "1.2.3", Some(true)),
        ("shop", "2.x", Some(true)),
        ("bank", "1.x", Some(false)),
    ] {
        let object = json!({
            "kind": "HelmChart",
            "metadata": {"namespace": namespace, "name": "web"},
            "spec": {"chart": "web", "version": "1.x"},
            "status": {"artifact": {"revision": "1.2.30+1", "url": "http://a.example/helmchart/shop/web/a.tgz"}},
        });
        let source = ChartSource::Remote {
            repository: String::new(),
            name: "web".into(),
            version: Some(version.into()),
        };
        let found = artifact::Artifact::of(&object, &source, FilesInMemory::default().tree());
        assert_eq!(
            found.err().map(|it| it.is_transient),
            is_transient,
            "{version}"
        );
    }
}

#[test]
fn release_secrets_outside_the_grant_are_not_requested() {
    let cluster = Cluster {
        api: Api(None),
        is_own: true,
        types: Box::new(Vec::new),
        grant: Default::default(),
        hub: None,
        repository: None,
        git: None,
    };
    let name = helm::ReleaseName {
        namespace: "bank".into(),
        name: "web".into(),
    };
    let failure = releases::Revisions::list(&cluster, "", &name)
        .err()
        .unwrap();
    assert!(failure.message.contains("may not mirror"));
}

#[test]
fn aliases_and_all_documents_count_towards_the_size_of_a_render() {
    let document = format!(
        "---\na: &a [{}]\nb: [{}]\n",
        "0,".repeat(400),
        "*a,".repeat(300)
    );
    assert!(within_node_limit("it", document.repeat(2)).is_err());
    assert!(within_node_limit("it", document).is_ok());
}

#[test]
fn only_an_allowed_source_is_followed() {
    let (result, seen) = pull_following("http://HOST/a", "1.0.2", &["/a"], true);
    assert_eq!(
        (result.is_ok(), &*seen),
        (true, "/a/index.yaml+ /a/moved+ /ab/web.tgz")
    );
    assert!(
        pull_following("oci://HOST", "1.0.0", &["/v2"], true)
            .0
            .is_ok()
    );
    assert_eq!(
        pull_following("http://HOST/a", "1.0.2", &["/b"], true).1,
        ""
    );
}
