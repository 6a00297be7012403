//! Reading from a real `git http-backend`.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test reports a failure by panicking"
)]

use crate::support;
use crate::support::{Fixture, branch, commit_id, content, endpoint, folder, tip_of};
use model::Secret;
use repository::credential::SecretData;
use repository::{
    Credential, DefaultBranch, Endpoint, Head, HistoryEnd, Limits, ObjectFormat, Remote,
    RemoteError, Retry, Store, TlsTrust,
};
use testkit::relay::{Fate, Relay, answer};
use testkit::{Access, GitServer};

/// Gives the endpoint another credential.
fn with(endpoint: Endpoint, credential: Credential) -> Endpoint {
    Endpoint {
        credential,
        ..endpoint
    }
}

fn basic(username: &str, password: &str) -> Credential {
    Credential::Basic {
        username: username.to_owned(),
        password: Secret::new(password.to_owned()),
    }
}

#[test]
fn a_first_fetch_brings_one_commit_and_its_whole_tree() {
    let fixture = Fixture::seeded(&[("apps/a.yaml", "a: 1\n"), ("other/b.yaml", "b: 1\n")]);
    let clone = fixture.server.clone("app").unwrap();
    clone.write("apps/a.yaml", "a: 2\n").unwrap();
    clone.commit("second").unwrap();
    clone.push().unwrap();

    let (_, mut store, tip) = fixture.fetched();
    let snapshot = store.snapshot(&tip, &folder("apps")).unwrap();
    assert_eq!(
        content(&store, &snapshot, "apps/a.yaml").as_deref(),
        Some(&b"a: 2\n"[..])
    );
    assert_eq!(snapshot.files.len(), 2, "a snapshot shows the whole commit");
    let parent = commit_id(fixture.origin.commits("main").unwrap()[1].as_str());
    assert!(!store.has(&parent).unwrap(), "history was not asked for");
    fixture.check_objects();
}

#[test]
fn a_later_fetch_includes_the_intermediate_commits() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (mut remote, mut store, first) = fixture.fetched();
    let clone = fixture.server.clone("app").unwrap();
    for round in 0..3 {
        clone.write("a.yaml", &format!("round: {round}\n")).unwrap();
        clone.commit(&format!("round {round}")).unwrap();
    }
    clone.push().unwrap();

    let tip = tip_of(&remote.ls_remote().unwrap(), "main");
    remote.fetch(&mut store, &tip, Some(&first)).unwrap();
    let history = store.history_between(&tip, Some(&first), 10).unwrap();
    assert_eq!(history.end, HistoryEnd::Complete);
    let expected: Vec<_> = fixture.origin.commits("main").unwrap()[..3]
        .iter()
        .map(|id| commit_id(id))
        .collect();
    assert_eq!(history.commits, expected);
    let bounded = store.history_between(&tip, Some(&first), 2).unwrap();
    assert_eq!(bounded.end, HistoryEnd::Limit);
    fixture.check_objects();
}

#[test]
fn an_unrelated_commit_is_fetched_without_its_history() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (mut remote, mut store, first) = fixture.fetched();
    let clone = fixture.server.clone("app").unwrap();
    clone
        .git(&["checkout", "--quiet", "--orphan", "fresh"])
        .unwrap();
    for round in 0..4 {
        clone.write("a.yaml", &format!("round: {round}\n")).unwrap();
        clone.commit("rewritten").unwrap();
    }
    clone
        .git(&["push", "--quiet", "--force", "origin", "fresh:main"])
        .unwrap();
    fixture
        .origin
        .git(&["reflog", "expire", "--expire=now", "--all"])
        .unwrap();
    fixture
        .origin
        .git(&["gc", "--quiet", "--prune=now"])
        .unwrap();

    let tip = tip_of(&remote.ls_remote().unwrap(), "main");
    remote.fetch(&mut store, &tip, Some(&first)).unwrap();
    let history = store.history_between(&tip, Some(&first), 100).unwrap();
    assert_eq!(
        (history.commits, history.end),
        (vec![tip], HistoryEnd::Shallow)
    );
    fixture.check_objects();
}

/// Pushes `count` commits that each change one file.
fn push_commits(clone: &testkit::GitClone, count: usize) {
    for _ in 0..count {
        clone.write("a.yaml", &clone.head().unwrap()).unwrap();
        clone.commit("more").unwrap();
    }
    clone.push().unwrap();
}

#[test]
fn the_merge_of_a_branch_older_than_the_store_does_not_bring_the_whole_history() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let clone = fixture.server.clone("app").unwrap();
    let oldest = commit_id(&clone.head().unwrap());
    push_commits(&clone, 20);
    let (_, mut store, known) = fixture.fetched();
    clone
        .git(&["checkout", "--quiet", "-b", "topic", "HEAD~1"])
        .unwrap();
    clone.write("b.yaml", "b: 1\n").unwrap();
    clone.commit("topic").unwrap();
    clone.git(&["checkout", "--quiet", "main"]).unwrap();
    clone
        .git(&["merge", "--quiet", "--no-edit", "topic"])
        .unwrap();
    clone.push().unwrap();

    let mut bounded = fixture.endpoint();
    bounded.limits.max_history_bytes = 2_000;
    let tip = commit_id(&clone.head().unwrap());
    fixture
        .remote_at(&bounded)
        .fetch(&mut store, &tip, Some(&known))
        .unwrap();
    assert!(!store.has(&oldest).unwrap());
    assert_eq!(store.snapshot(&tip, &folder(".")).unwrap().files.len(), 2);
    fixture.check_objects();
}

#[test]
fn a_timed_out_incremental_fetch_falls_back_to_a_shallow_one() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (_, mut store, known) = fixture.fetched();
    let clone = fixture.server.clone("app").unwrap();
    push_commits(&clone, 2);
    let mut short_timeouts = fixture.endpoint();
    short_timeouts.limits.call_timeout = std::time::Duration::ZERO;
    let (mut remote, tip) = (
        fixture.remote_at(&short_timeouts),
        commit_id(&clone.head().unwrap()),
    );
    let error = remote.fetch(&mut store, &tip, Some(&known)).unwrap_err();
    assert!(matches!(error, RemoteError::TimedOut { .. }), "{error}");
    remote.fetch(&mut store, &tip, Some(&known)).unwrap();
    fixture.check_objects();
}

#[test]
fn shallow_history_is_deepened_in_both_protocols() {
    for dropped in ["nothing", "git-protocol"] {
        let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
        push_commits(&fixture.server.clone("app").unwrap(), 5);
        let (_, mut store, tip) = fixture.fetched();
        let relay = Relay::start(fixture.server.address(), |_| Fate::Pass).without(dropped);
        let mut remote = fixture.remote_at(&endpoint(&relay.url("app.git")));
        for (depth, wanted) in [
            (3, (3, HistoryEnd::Shallow)),
            (3, (3, HistoryEnd::Shallow)),
            (100, (6, HistoryEnd::Complete)),
        ] {
            remote
                .deepen(&mut store, &tip, depth.try_into().unwrap())
                .unwrap();
            let history = store.history_between(&tip, None, 100).unwrap();
            assert_eq!(
                (history.commits.len(), history.end),
                wanted,
                "without {dropped}"
            );
            fixture.check_objects();
        }
    }
}

#[test]
fn a_server_that_is_shallow_itself_is_read_and_written() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let clone = fixture.server.clone("app").unwrap();
    let oldest = clone.head().unwrap();
    push_commits(&clone, 2);
    std::fs::write(
        fixture.origin.path().join("shallow"),
        clone.head().unwrap() + "\n",
    )
    .unwrap();
    fixture
        .origin
        .git(&["reflog", "expire", "--expire=now", "--all"])
        .unwrap();
    fixture
        .origin
        .git(&["gc", "--quiet", "--prune=now"])
        .unwrap();
    assert!(fixture.origin.git(&["cat-file", "-e", &oldest]).is_err());

    let (mut remote, mut store, first) = fixture.fetched();
    push_commits(&clone, 1);
    let tip = tip_of(&remote.ls_remote().unwrap(), "main");
    remote.fetch(&mut store, &tip, Some(&first)).unwrap();
    let (ours, commit) = support::attempt(&store, Some(&tip), &[support::write("b.yaml", "b\n")]);
    support::assert_landed(&remote.push(&support::request(&ours)), &commit);
    fixture.check_objects();
}

#[test]
fn fetching_a_missing_commit_fails_and_leaves_the_store_usable() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (mut remote, mut store, tip) = fixture.fetched();
    let gone = commit_id(&"5".repeat(40));
    for known in [None, Some(&tip)] {
        let error = remote.fetch(&mut store, &gone, known).unwrap_err();
        assert!(matches!(error, RemoteError::Protocol { .. }), "{error:?}");
        assert!(error.to_string().contains("not our ref"), "{error}");
    }
    let clone = fixture.server.clone("app").unwrap();
    let next = commit_id(&clone.commit("next").unwrap());
    clone.push().unwrap();
    remote.fetch(&mut store, &next, Some(&tip)).unwrap();
    fixture.check_objects();
}

#[test]
fn a_protocol_v0_fetch_is_shallow_too() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let clone = fixture.server.clone("app").unwrap();
    for round in 0..5 {
        clone.write("a.yaml", &format!("round: {round}\n")).unwrap();
        clone.commit("more").unwrap();
    }
    clone.push().unwrap();
    // Drop the header, as a proxy or an old host does.
    let relay = Relay::start(fixture.server.address(), |_| Fate::Pass).without("git-protocol");
    let mut remote = fixture.remote_at(&endpoint(&relay.url("app.git")));
    let advertisement = remote.ls_remote().unwrap();
    assert_eq!(advertisement.head, Some(Head::Branch(branch("main"))));
    let tip = tip_of(&advertisement, "main");
    let mut store = fixture.store();
    remote.fetch(&mut store, &tip, None).unwrap();
    let commits = fixture.origin.commits("main").unwrap();
    assert!(
        !store.has(&commit_id(&commits[1])).unwrap(),
        "the whole history came"
    );

    clone.write("a.yaml", "last\n").unwrap();
    let last = commit_id(&clone.commit("last").unwrap());
    clone.push().unwrap();
    remote.fetch(&mut store, &last, Some(&tip)).unwrap();
    assert_eq!(
        store.history_between(&last, Some(&tip), 9).unwrap().commits,
        [last]
    );
    fixture.check_objects();
}

#[test]
fn a_protocol_v0_fetch_requests_multi_ack() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let relay = Relay::start(fixture.server.address(), |_| Fate::Pass).without("git-protocol");
    let mut remote = fixture.remote_at(&endpoint(&relay.url("app.git")));
    let tip = tip_of(&remote.ls_remote().unwrap(), "main");
    remote.fetch(&mut fixture.store(), &tip, None).unwrap();
    let asked = relay.bodies("POST /app.git/git-upload-pack");
    let asked = String::from_utf8_lossy(asked.first().unwrap()).into_owned();
    let first = asked.lines().next().unwrap();
    assert!(
        first.contains("want ") && first.contains(" multi_ack"),
        "{first}"
    );
}

#[test]
fn ls_remote_reports_head_and_empty_repositories() {
    let fixture = Fixture::empty();
    let mut remote = fixture.remote();
    let empty = remote.ls_remote().unwrap();
    assert!(empty.is_empty());
    assert_eq!(
        empty.default_branch(),
        DefaultBranch::Unborn {
            branch: Some(branch("main"))
        }
    );
    let tip = fixture.origin.seed(&[("a.yaml", "a: 1\n")]).unwrap();
    fixture.origin.git(&["tag", "v1", &tip]).unwrap();
    let seeded = remote.ls_remote().unwrap();
    assert_eq!(
        seeded.default_branch(),
        DefaultBranch::Found {
            branch: branch("main"),
            tip: commit_id(&tip)
        }
    );
    fixture
        .origin
        .git(&["update-ref", "-d", "refs/heads/main"])
        .unwrap();
    let only_a_tag = remote.ls_remote().unwrap();
    assert!(!only_a_tag.is_empty());
    assert_eq!(
        only_a_tag.default_branch(),
        DefaultBranch::Missing {
            branch: Some(branch("main"))
        }
    );
}

#[test]
fn a_credential_is_proved_by_opening_a_push_session() {
    let server = GitServer::builder()
        .access(Access::basic("", "token"))
        .start()
        .unwrap();
    let origin = server.create_repository("app").unwrap();
    let fixture = Fixture::with(server, origin);
    let prove = |credential| {
        fixture
            .remote_at(&with(fixture.endpoint(), credential))
            .prove_push()
    };
    assert!(prove(basic("", "token")).unwrap().is_empty());
    for wrong in [basic("", "other"), Credential::Anonymous] {
        let error = prove(wrong).unwrap_err();
        assert!(matches!(error, RemoteError::Unauthorized), "{error:?}");
        assert_eq!(error.retry(), Retry::AfterChange);
    }
    fixture.server.set_access(Access::bearer("abc"));
    let bearer = Credential::Bearer(Secret::new("abc".to_owned()));
    assert!(prove(bearer.clone()).is_ok());
    fixture
        .server
        .set_access(Access::basic("x-access-token", "abc"));
    assert!(prove(bearer.clone()).is_ok(), "the host takes only Basic");
    let wrong = Credential::Bearer(Secret::new("other".to_owned()));
    assert!(matches!(prove(wrong), Err(RemoteError::Unauthorized)));
    fixture.server.set_read_only(true);
    let mut reader = fixture.remote_at(&with(fixture.endpoint(), bearer));
    assert!(reader.ls_remote().is_ok());
    assert!(matches!(
        reader.prove_push(),
        Err(RemoteError::Forbidden { .. })
    ));
}

#[test]
fn a_private_ca_is_trusted_only_when_configured() {
    let server = GitServer::builder().tls().start().unwrap();
    let origin = server.create_repository("app").unwrap();
    let fixture = Fixture::with(server, origin);
    let authority = fixture.server.authority().unwrap();
    let data = SecretData::from([("ca.crt".to_owned(), authority.into_bytes())]);
    let trusting = Endpoint {
        trust: TlsTrust::from_secret_data(&data).unwrap(),
        ..fixture.endpoint()
    };
    assert!(fixture.remote_at(&trusting).ls_remote().unwrap().is_empty());
    let asked = fixture.server.requests().len();
    let error = fixture.remote().ls_remote().unwrap_err();
    assert!(matches!(error, RemoteError::Tls { .. }), "{error:?}");
    assert_eq!(error.retry(), Retry::AfterChange);
    assert_eq!(
        fixture.server.requests().len(),
        asked,
        "nothing is asked over a bad connection"
    );
}

#[test]
fn a_non_git_server_is_reported_as_such() {
    let fixture = Fixture::empty();
    let page = |status: &str, kind: &str| answer(status, &[("content-type", kind)], "<html>");
    let cases = [
        (page("200 OK", "text/html"), "NotAGitServer"),
        (
            page("200 OK", "application/x-git-receive-pack-advertisement"),
            "NotAGitServer",
        ),
        (
            page("200 OK", "application/x-git-upload-pack-advertisement"),
            "Protocol",
        ),
        (page("404 Not Found", "text/html"), "NotFound"),
        (page("500 Oops", "text/html"), "ServerError"),
    ];
    for (page, expected) in cases {
        let relay = Relay::start(fixture.server.address(), move |_| {
            Fate::Answer(page.clone())
        });
        let error = fixture
            .remote_at(&endpoint(&relay.url("app.git")))
            .ls_remote()
            .unwrap_err();
        assert!(
            format!("{error:?}").starts_with(expected),
            "{expected}: {error:?}"
        );
    }
    fixture.server.stop();
    let error = fixture.remote().ls_remote().unwrap_err();
    assert!(
        matches!(error, RemoteError::Unreachable { .. }),
        "{error:?}"
    );
    assert_eq!(error.retry(), Retry::AfterBackoff);
}

#[test]
fn a_redirect_never_sends_the_credential_to_another_origin() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let target = fixture.server.url("app");
    let to_other_host = move |line: &str| {
        if line.contains("/info/refs") {
            let service = "info/refs?service=git-upload-pack";
            let location = format!("{target}/{service}");
            Fate::Answer(answer("302 Found", &[("location", &location)], ""))
        } else {
            Fate::Pass
        }
    };
    let relay = Relay::start(fixture.server.address(), to_other_host);
    let here = with(endpoint(&relay.url("app.git")), basic("me", "secret"));
    let mut remote = fixture.remote_at(&here);
    let tip = fixture.origin.branch("main").unwrap();
    let mut store = fixture.store();
    remote.fetch(&mut store, &commit_id(&tip), None).unwrap();
    let authorized = |request: &str| request.to_ascii_lowercase().contains("authorization:");
    assert!(relay.seen().iter().all(|request| authorized(request)));
    assert!(!fixture.server.requests().is_empty());
    assert!(
        fixture
            .server
            .requests()
            .iter()
            .all(|request| !request.authorized)
    );

    let same_host = Relay::start(fixture.server.address(), |line| {
        if line.contains("/old.git/info/refs") {
            let location = "/app.git/info/refs?service=git-upload-pack";
            Fate::Answer(answer("301 Moved", &[("location", location)], ""))
        } else {
            Fate::Pass
        }
    });
    let here = with(endpoint(&same_host.url("old.git")), basic("me", "secret"));
    let mut store = fixture.another_store("second");
    let fetched = fixture
        .remote_at(&here)
        .fetch(&mut store, &commit_id(&tip), None);
    assert!(fetched.is_ok(), "{fetched:?}");
    let looked = fixture.remote_at(&here).ls_remote().unwrap();
    assert_eq!(tip_of(&looked, "main").as_str(), tip);
    assert!(same_host.seen().iter().all(|request| authorized(request)));

    let endless = Relay::start(fixture.server.address(), |_| {
        let location = "/app.git/info/refs?service=git-upload-pack";
        Fate::Answer(answer("302 Found", &[("location", location)], ""))
    });
    let error = fixture
        .remote_at(&endpoint(&endless.url("app.git")))
        .ls_remote()
        .unwrap_err();
    assert!(matches!(error, RemoteError::Redirect { .. }), "{error:?}");
}

#[test]
fn calls_to_a_stalled_or_misbehaving_server_end_with_an_error() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let short = Limits {
        call_timeout: std::time::Duration::from_millis(300),
        first_fetch_timeout: std::time::Duration::from_millis(300),
        max_fetch_bytes: 50,
        ..Limits::RECOMMENDED
    };
    let limited = |url: &str, limits| Endpoint {
        limits,
        ..endpoint(url)
    };
    let silent = Relay::start(fixture.server.address(), |_| Fate::Silence);
    let url = silent.url("app.git");
    let error = fixture
        .remote_at(&limited(&url, short))
        .ls_remote()
        .unwrap_err();
    assert!(matches!(error, RemoteError::TimedOut { .. }), "{error:?}");

    let small = Limits {
        max_fetch_bytes: 50,
        ..Limits::RECOMMENDED
    };
    let tip = commit_id(&fixture.origin.branch("main").unwrap());
    let mut remote = fixture.remote_at(&limited(&fixture.server.url("app"), small));
    let error = remote.fetch(&mut fixture.store(), &tip, None).unwrap_err();
    assert!(matches!(error, RemoteError::TooLarge { .. }), "{error:?}");

    let cut = Relay::start(fixture.server.address(), |line| {
        if line.starts_with("POST") {
            Fate::Cut(300)
        } else {
            Fate::Pass
        }
    });
    let mut store = fixture.another_store("cut");
    let mut remote = fixture.remote_at(&endpoint(&cut.url("app.git")));
    assert!(remote.fetch(&mut store, &tip, None).is_err());
    assert!(!store.has(&tip).unwrap());

    // Cancelled while it waits, not before.
    let mut waiting = fixture.remote_at(&endpoint(&silent.url("app.git")));
    let asked = silent.seen().len();
    let looking = std::thread::spawn(move || waiting.ls_remote());
    let until_asked = || (silent.seen().len() > asked).then_some(());
    testkit::wait::until("the request", testkit::wait::GENEROUS, until_asked).unwrap();
    fixture.cancel.cancel();
    let ended = looking.join().unwrap();
    assert!(matches!(ended, Err(RemoteError::Cancelled)), "{ended:?}");
}

#[test]
fn a_sha256_repository_is_fetched_into_a_sha256_store() {
    let server = GitServer::start().unwrap();
    let origin = server
        .create_repository_of("app", testkit::ObjectFormat::Sha256)
        .unwrap();
    origin.seed(&[("a.yaml", "a: 1\n")]).unwrap();
    let fixture = Fixture::with(server, origin);
    let mut remote = fixture.remote();
    let advertisement = remote.ls_remote().unwrap();
    assert_eq!(advertisement.object_format, ObjectFormat::Sha256);
    let tip = tip_of(&advertisement, "main");
    let mut store = Store::create(&fixture.store_dir(), advertisement.object_format).unwrap();
    remote.fetch(&mut store, &tip, None).unwrap();
    let snapshot = store.snapshot(&tip, &folder(".")).unwrap();
    assert!(content(&store, &snapshot, "a.yaml").is_some());
    let (attempt, commit) =
        support::attempt(&store, Some(&tip), &[support::write("b.yaml", "b\n")]);
    support::assert_landed(&remote.push(&support::request(&attempt)), &commit);
    fixture.check_objects();
}

#[test]
fn http_errors_carry_the_server_message_and_retry_after() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let plain = ("content-type", "text/plain; charset=utf-8");
    let long = "word ".repeat(100_000);
    let cases = [
        (
            answer(
                "403 Forbidden",
                &[plain, ("retry-after", "60")],
                "Write access\nnot granted.\u{7}",
            ),
            "the credential is not allowed to do this (HTTP 403): Write access not granted.",
        ),
        (
            answer(
                "400 Bad Request",
                &[plain],
                "TF401041: multi_ack is required",
            ),
            "the server answered HTTP 400: TF401041: multi_ack is required",
        ),
        (
            answer(
                "503 Busy",
                &[("content-type", "text/html"), ("retry-after", "7")],
                "<h1>Sorry</h1>",
            ),
            "the server answered HTTP 503",
        ),
        (
            answer("500 Oops", &[plain], &long),
            "the server answered HTTP 500: word word",
        ),
    ];
    for (page, printed) in cases {
        let relay = Relay::start(fixture.server.address(), move |_| {
            Fate::Answer(page.clone())
        });
        let error = fixture
            .remote_at(&endpoint(&relay.url("app.git")))
            .ls_remote()
            .unwrap_err();
        let text = error.to_string();
        assert!(text.starts_with(printed) && text.len() < 700, "{text}");
        let wait = match error {
            RemoteError::Forbidden { retry_after, .. }
            | RemoteError::ServerError { retry_after, .. } => retry_after,
            other => panic!("{other:?}"),
        };
        let wanted = match printed {
            _ if printed.contains("403") => Some(60),
            _ if printed.contains("503") => Some(7),
            _ => None,
        };
        assert_eq!(wait.map(|wait| wait.as_secs()), wanted);
    }
}

#[test]
fn fetching_an_oversized_file_reports_the_limit() {
    let fixture = Fixture::seeded(&[("apps/a.yaml", "a: 1\n")]);
    let clone = fixture.server.clone("app").unwrap();
    clone
        .write("assets/video.bin", &"0".repeat((64 << 20) + 1))
        .unwrap();
    clone.commit("a large file").unwrap();
    clone.push().unwrap();

    let mut remote = fixture.remote();
    let tip = tip_of(&remote.ls_remote().unwrap(), "main");
    let error = remote.fetch(&mut fixture.store(), &tip, None).unwrap_err();
    assert!(matches!(error, RemoteError::TooLarge { .. }), "{error:?}");
    assert_eq!(error.retry(), Retry::AfterChange);
    let text = error.to_string();
    assert!(
        text.contains("64 MiB") && text.contains("Git LFS"),
        "{text}"
    );
}
