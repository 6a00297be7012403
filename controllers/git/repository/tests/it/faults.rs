//! The failure cases of a push, each checked against the state of a real `git http-backend` afterwards. Further cases
//! are in `remote`, `push` and `store`.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test reports a failure by panicking, and prints its seed"
)]

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use crate::support::{
    Fixture, assert_landed, attempt, branch, commit_id, endpoint, remove, request, tip_of, write,
};
use model::CommitId;
use repository::{
    Attempt, Endpoint, Limits, ObjectFormat, PushOutcome, PushRequest, Remote, RemoteError, Store,
};
use testkit::GitServer;
use testkit::relay::{Fate, Relay, answer};

const HOOK: &str = "#!/bin/sh\n";
/// Lets a hook update refs while the pushed objects are still quarantined.
const OUT_OF_QUARANTINE: &str = "unset GIT_QUARANTINE_PATH GIT_OBJECT_DIRECTORY GIT_ALTERNATE_OBJECT_DIRECTORIES\n\
     export GIT_AUTHOR_NAME=x GIT_AUTHOR_EMAIL=x GIT_COMMITTER_NAME=x GIT_COMMITTER_EMAIL=x\n";

/// A repository with one file, and a change of it that is ready to be pushed.
struct Change {
    fixture: Fixture,
    store: Store,
    attempt: Attempt,
    commit: CommitId,
    tip: CommitId,
}

fn change() -> Change {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (_, store, tip) = fixture.fetched();
    let (attempt, commit) = attempt(&store, Some(&tip), &[write("a.yaml", "ours\n")]);
    Change {
        fixture,
        store,
        attempt,
        commit,
        tip,
    }
}

impl Change {
    fn push(&self) -> PushOutcome {
        self.fixture.remote().push(&request(&self.attempt))
    }

    /// Pushes once through a relay that injects the fault.
    fn push_through(&self, fate: Fate) -> (PushOutcome, Relay) {
        let pushes = AtomicUsize::new(0);
        let relay = Relay::start(self.fixture.server.address(), move |line| {
            let is_push = line.starts_with("POST") && line.contains("git-receive-pack");
            match is_push && pushes.fetch_add(1, Ordering::SeqCst) == 0 {
                true => fate.clone(),
                false => Fate::Pass,
            }
        });
        let mut remote = self.fixture.remote_at(&endpoint(&relay.url("app.git")));
        (remote.push(&request(&self.attempt)), relay)
    }

    fn hook(&self, name: &str, script: &str) {
        let script = format!("{HOOK}{script}");
        self.fixture.origin.install_hook(name, &script).unwrap();
    }

    fn has_landed(&self) -> bool {
        self.fixture.origin.branch("main").as_deref() == Some(self.commit.as_str())
    }

    /// Retries the push, which must leave exactly one new commit.
    fn settle(&self) {
        assert_landed(&self.push(), &self.commit);
        assert!(self.has_landed());
        assert_eq!(self.fixture.origin.commits("main").unwrap().len(), 2);
        self.fixture.check_objects();
    }
}

fn assert_ambiguous(outcome: &PushOutcome, commit: &CommitId) {
    match outcome {
        PushOutcome::Ambiguous { sent, .. } => assert_eq!(sent, commit),
        other => panic!("not ambiguous: {other:?}"),
    }
}

fn refused(outcome: PushOutcome) -> String {
    match outcome {
        PushOutcome::Refused { text } => text,
        other => panic!("not refused: {other:?}"),
    }
}

#[test]
fn a_server_that_dies_before_it_moves_the_branch_has_landed_nothing() {
    let change = change();
    change.hook("pre-receive", "kill -9 $PPID\n");
    assert_ambiguous(&change.push(), &change.commit);
    assert!(!change.has_landed());
    change.fixture.origin.remove_hook("pre-receive").unwrap();
    change.settle();
}

#[test]
fn a_server_that_dies_after_it_moved_the_branch_has_landed_it_once() {
    let change = change();
    change.hook("post-update", "kill -9 $PPID\n");
    let outcome = change.push();
    // Some Git versions finish the report before this hook, so the outcome is unambiguous.
    assert!(change.has_landed());
    if !matches!(outcome, PushOutcome::Landed { .. }) {
        assert_ambiguous(&outcome, &change.commit);
    }
    change.fixture.origin.remove_hook("post-update").unwrap();
    change.settle();
}

#[test]
fn a_report_that_is_cut_at_any_byte_is_never_taken_for_success() {
    const SEED: u64 = 20_261_130;
    println!("seed {SEED}");
    let change = change();
    let (outcome, _relay) = change.push_through(Fate::Cut(1 << 20));
    assert_landed(&outcome, &change.commit);
    let mut mixed = SEED;
    for _ in 0..12 {
        mixed = mixed
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        // The status line of our branch ends at byte 46.
        let cut = usize::try_from(mixed >> 33).unwrap() % 46;
        let change = self::change();
        let (outcome, _relay) = change.push_through(Fate::Cut(cut));
        assert_ambiguous(&outcome, &change.commit);
        assert!(change.has_landed(), "cut at {cut}");
        change.settle();
    }
}

/// Builds a push response with these report lines.
fn report(lines: &[&str]) -> String {
    let packet = |data: &str| format!("{:04x}{data}", data.len() + 4);
    let mut inner: String = lines
        .iter()
        .map(|line| packet(&format!("{line}\n")))
        .collect();
    inner.push_str("0000");
    let body = format!("{}0000", packet(&format!("\u{1}{inner}")));
    let kind = ("content-type", "application/x-git-receive-pack-result");
    answer("200 OK", &[kind], &body)
}

#[test]
fn a_report_for_another_branch_does_not_confirm_the_push() {
    for lines in [
        &["unpack ok", "ok refs/heads/other"][..],
        &["unpack ok"],
        &["unpack ok", "ok refs/heads/main2", "ok main"],
    ] {
        let change = change();
        let (outcome, _relay) = change.push_through(Fate::Answer(report(lines)));
        assert_ambiguous(&outcome, &change.commit);
        assert!(!change.has_landed());
        change.settle();
    }
    let change = change();
    let whole = report(&["unpack ok", "ok refs/heads/main"]);
    let (outcome, _relay) = change.push_through(Fate::Replace(whole));
    assert_landed(&outcome, &change.commit);
}

#[test]
fn a_gateway_that_fails_before_or_after_the_server_ran_makes_no_second_commit() {
    let page = || {
        answer(
            "504 Gateway Timeout",
            &[("content-type", "text/html")],
            "<h1>",
        )
    };
    for (fate, landed) in [(Fate::Answer(page()), false), (Fate::Replace(page()), true)] {
        let change = change();
        let (outcome, _relay) = change.push_through(fate);
        assert_ambiguous(&outcome, &change.commit);
        assert_eq!(change.has_landed(), landed);
        change.settle();
    }
}

#[test]
fn after_a_lost_response_fetched_history_shows_whether_the_push_landed() {
    for (fate, landed) in [
        (Fate::Replace(String::new()), true),
        (Fate::Answer(String::new()), false),
    ] {
        let mut change = change();
        let (outcome, _relay) = change.push_through(fate);
        assert_ambiguous(&outcome, &change.commit);
        let clone = change.fixture.server.clone("app").unwrap();
        clone.write("peer.yaml", "theirs\n").unwrap();
        let theirs = commit_id(&clone.commit("theirs").unwrap());
        clone.push().unwrap();
        let mut remote = change.fixture.remote();
        let tip = tip_of(&remote.ls_remote().unwrap(), "main");
        assert_eq!(tip, theirs);
        let Change {
            store,
            commit,
            tip: on,
            ..
        } = &mut change;
        remote.fetch(store, &tip, Some(on)).unwrap();
        let history = store.history_between(&tip, Some(on), 100).unwrap();
        assert_eq!(history.contains(commit), landed);
    }
}

#[test]
fn a_repository_that_gains_refs_meanwhile_gets_no_orphan() {
    let fixture = Fixture::empty();
    let store = fixture.store();
    let (attempt, _) = attempt(&store, None, &[write("a.yaml", "ours\n")]);
    let first = PushRequest {
        must_be_empty: true,
        ..request(&attempt)
    };
    fixture.origin.seed(&[("b.yaml", "theirs\n")]).unwrap();
    let mut remote = fixture.remote();
    let outcome = remote.push(&PushRequest {
        branch: branch("live"),
        ..first
    });
    assert!(matches!(outcome, PushOutcome::Moved { .. }), "{outcome:?}");
    assert_eq!(fixture.origin.branch("live"), None);
}

#[test]
fn a_branch_deleted_during_the_push_is_reported_as_moved() {
    let change = change();
    let script = format!("{OUT_OF_QUARANTINE}git update-ref -d refs/heads/main\n");
    change.hook("pre-receive", &script);
    let outcome = change.push();
    assert!(
        matches!(outcome, PushOutcome::Moved { now: None, .. }),
        "{outcome:?}"
    );
}

#[test]
fn a_concurrently_created_branch_becomes_the_base() {
    let change = change();
    let script = format!("{OUT_OF_QUARANTINE}git update-ref refs/heads/live main\n");
    change.hook("pre-receive", &script);
    let create = PushRequest {
        branch: branch("live"),
        expected: None,
        ..request(&change.attempt)
    };
    let mut remote = change.fixture.remote();
    match remote.push(&create) {
        PushOutcome::Moved { now, .. } => assert_eq!(now, Some(change.tip.clone())),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_conflicting_branch_name_is_refused_before_anything_is_sent() {
    let change = change();
    let pushes = || {
        let requests = change.fixture.server.requests().into_iter();
        requests.filter(|it| it.method == "POST").count()
    };
    let before = pushes();
    for (existing, name) in [("main", "main/x"), ("a/b", "a")] {
        let reference = format!("refs/heads/{existing}");
        let origin = &change.fixture.origin;
        origin
            .git(&["update-ref", &reference, change.tip.as_str()])
            .unwrap();
        let create = PushRequest {
            branch: branch(name),
            expected: None,
            ..request(&change.attempt)
        };
        let text = refused(change.fixture.remote().push(&create));
        assert!(text.contains(existing) && text.contains(name), "{text}");
    }
    assert_eq!(pushes(), before);
}

#[test]
fn branch_protection_errors_quote_the_server() {
    let long = "echo \"$(yes no-entry | head -c 20000)\" >&2; exit 1\n";
    for (hook, script, words) in [
        (
            "pre-receive",
            "echo 'GH006: Protected branch' >&2; exit 1\n",
            "GH006: Protected branch",
        ),
        ("update", "echo 'not by you' >&2; exit 1\n", "not by you"),
        (
            "update",
            "printf '\\033]0;owned\\007\\000\\r\\n\\tx' >&2; exit 1\n",
            "hook declined",
        ),
        ("pre-receive", long, "no-entry"),
    ] {
        let change = change();
        change.hook(hook, script);
        let text = refused(change.push());
        assert!(text.contains(words), "{text}");
        assert!(text.len() < 2_000, "{} bytes", text.len());
        assert!(!text.chars().any(char::is_control), "{text:?}");
        assert!(!change.has_landed());
        change.fixture.origin.remove_hook(hook).unwrap();
        change.settle();
    }
    let change = change();
    let config = ["config", "receive.hideRefs", "refs/heads/main"];
    change.fixture.origin.git(&config).unwrap();
    // A hidden branch is not announced, so it looks as if it were gone.
    let outcome = change.push();
    assert!(
        matches!(outcome, PushOutcome::Moved { now: None, .. }),
        "{outcome:?}"
    );
    let create = PushRequest {
        expected: None,
        ..request(&change.attempt)
    };
    let text = refused(change.fixture.remote().push(&create));
    assert!(text.contains("hidden"), "{text}");
}

/// Returns incompressible content of this size.
fn noise(bytes: usize) -> String {
    let mut state = 7_u64;
    let mut text = String::with_capacity(bytes);
    while text.len() < bytes {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        text.push_str(&format!("{state:016x}"));
    }
    text
}

#[test]
fn a_push_that_is_too_large_is_refused_and_a_large_one_lands() {
    let change = change();
    let config = ["config", "receive.maxInputSize", "20000"];
    change.fixture.origin.git(&config).unwrap();
    let large = [write("a.yaml", &noise(900_000))];
    let (attempt, commit) = attempt(&change.store, Some(&change.tip), &large);
    let mut remote = change.fixture.remote();
    let text = refused(remote.push(&request(&attempt)));
    assert!(text.contains("exceeds maximum allowed size"), "{text}");
    let unset = ["config", "--unset", "receive.maxInputSize"];
    change.fixture.origin.git(&unset).unwrap();
    assert_landed(&remote.push(&request(&attempt)), &commit);
    change.fixture.check_objects();
}

#[test]
fn an_empty_sha256_repository_gets_its_first_commit_and_takes_no_sha1_one() {
    let server = GitServer::start().unwrap();
    let origin = server
        .create_repository_of("app", testkit::ObjectFormat::Sha256)
        .unwrap();
    let fixture = Fixture::with(server, origin);
    let mut remote = fixture.remote();
    assert_eq!(
        remote.ls_remote().unwrap().object_format,
        ObjectFormat::Sha256,
        "said before there is a commit"
    );
    let store = Store::create(&fixture.store_dir(), ObjectFormat::Sha256).unwrap();
    let (first, commit) = attempt(&store, None, &[write("a.yaml", "a\n")]);
    let first = PushRequest {
        must_be_empty: true,
        ..request(&first)
    };
    assert_landed(&remote.push(&first), &commit);
    fixture.check_objects();

    let wrong = fixture.another_store("sha1");
    let (wrong, _) = attempt(&wrong, None, &[write("a.yaml", "a\n")]);
    let create = PushRequest {
        branch: branch("live"),
        ..request(&wrong)
    };
    let outcome = remote.push(&create);
    assert!(
        matches!(
            outcome,
            PushOutcome::Failed(RemoteError::Unsupported { .. })
        ),
        "{outcome:?}"
    );
}

#[test]
fn a_slow_hook_does_not_time_out_while_it_prints_or_stays_within_the_limit() {
    let change = change();
    change.hook("pre-receive", "sleep 4\n");
    let patient = Endpoint {
        limits: Limits {
            idle_timeout: Duration::from_secs(30),
            ..Limits::RECOMMENDED
        },
        ..change.fixture.endpoint()
    };
    let mut remote = change.fixture.remote_at(&patient);
    assert_landed(&remote.push(&request(&change.attempt)), &change.commit);
}

#[test]
fn fifty_thousand_refs_are_read_and_too_many_are_a_bounded_error() {
    let change = change();
    let mut packed = "# pack-refs with: peeled fully-peeled sorted \n".to_owned();
    for number in 0..50_000 {
        let tip = &change.tip;
        packed.push_str(&format!("{tip} refs/heads/x/{number:05}\n"));
    }
    fs::write(change.fixture.origin.path().join("packed-refs"), packed).unwrap();
    let mut remote = change.fixture.remote();
    assert_eq!(remote.ls_remote().unwrap().branches.len(), 50_001);
    assert_landed(&remote.push(&request(&change.attempt)), &change.commit);

    let few = Endpoint {
        limits: Limits {
            max_advertised_refs: 1_000,
            ..Limits::RECOMMENDED
        },
        ..change.fixture.endpoint()
    };
    let error = change.fixture.remote_at(&few).ls_remote().unwrap_err();
    assert!(matches!(error, RemoteError::TooLarge { .. }), "{error:?}");
}

#[test]
fn many_pushes_leave_few_local_packs() {
    const PUSHES: usize = 120;
    let change = change();
    let Change {
        fixture,
        mut store,
        tip,
        ..
    } = change;
    let mut remote = fixture.remote();
    let mut base = tip;
    for round in 0..PUSHES {
        let edits = [write("a.yaml", &format!("round: {round}\n"))];
        let (attempt, commit) = attempt(&store, Some(&base), &edits);
        assert_landed(&remote.push(&request(&attempt)), &commit);
        store.accept(attempt).unwrap();
        base = commit;
    }
    assert_eq!(fixture.origin.commits("main").unwrap().len(), PUSHES + 1);
    assert!(!store.is_worn());
    drop(store);
    let packs = fs::read_dir(fixture.store_dir().join("objects/pack")).unwrap();
    let packs = packs.filter(|file| {
        let path = file.as_ref().unwrap().path();
        path.extension().is_some_and(|it| it == "pack")
    });
    assert_eq!(
        packs.count(),
        2,
        "the first fetch, and what was accepted since"
    );
    fixture.check_objects();
}

#[test]
fn a_rewound_branch_becomes_the_base() {
    let change = change();
    let Change {
        fixture,
        mut store,
        tip,
        attempt: ours,
        commit,
        ..
    } = change;
    let mut remote = fixture.remote();
    assert_landed(&remote.push(&request(&ours)), &commit);
    store.accept(ours).unwrap();
    fixture
        .origin
        .git(&["update-ref", "refs/heads/main", tip.as_str()])
        .unwrap();
    let now = tip_of(&remote.ls_remote().unwrap(), "main");
    assert_eq!(now, tip);
    remote.fetch(&mut store, &now, Some(&commit)).unwrap();
    let (again, commit) = attempt(&store, Some(&now), &[write("b.yaml", "b\n")]);
    assert_landed(&remote.push(&request(&again)), &commit);
    assert_eq!(fixture.origin.files("main").unwrap(), ["a.yaml", "b.yaml"]);
    fixture.check_objects();
}

#[test]
fn the_last_file_of_the_repository_can_be_removed() {
    let fixture = Fixture::seeded(&[("x/a.yaml", "a: 1\n")]);
    let (mut remote, mut store, tip) = fixture.fetched();
    let (empty, none) = attempt(&store, Some(&tip), &[remove("x/a.yaml")]);
    assert_landed(&remote.push(&request(&empty)), &none);
    store.accept(empty).unwrap();
    assert!(fixture.origin.files("main").unwrap().is_empty());
    let (first, commit) = attempt(&store, Some(&none), &[write("y/z/b.yaml", "b\n")]);
    assert_landed(&remote.push(&request(&first)), &commit);
    assert_eq!(fixture.origin.files("main").unwrap(), ["y/z/b.yaml"]);
    fixture.check_objects();
}

#[test]
fn a_cancelled_push_sent_nothing_or_is_resolved_by_ls_remote() {
    let change = change();
    let asked = Arc::new(AtomicUsize::new(0));
    let silent = Relay::start(change.fixture.server.address(), {
        let asked = Arc::clone(&asked);
        move |line| {
            let is_push = line.starts_with("POST") && line.contains("git-receive-pack");
            if is_push {
                asked.fetch_add(1, Ordering::SeqCst);
                return Fate::Silence;
            }
            Fate::Pass
        }
    });
    let mut remote = change.fixture.remote_at(&endpoint(&silent.url("app.git")));
    let request = request(&change.attempt);
    let pushing = thread::spawn(move || (remote.push(&request), remote, request));
    let until_sent = || (asked.load(Ordering::SeqCst) > 0).then_some(());
    testkit::wait::until("the pack", testkit::wait::GENEROUS, until_sent).unwrap();
    change.fixture.cancel.cancel();
    let (outcome, mut remote, request) = pushing.join().unwrap();
    assert_ambiguous(&outcome, &change.commit);
    // Cancelled before it starts, so nothing is sent.
    let outcome = remote.push(&request);
    assert!(
        matches!(outcome, PushOutcome::Failed(RemoteError::Cancelled)),
        "{outcome:?}"
    );
    assert_eq!(asked.load(Ordering::SeqCst), 1);
}

#[test]
fn a_rejection_is_ambiguous_if_the_following_ls_remote_fails() {
    let change = change();
    change.hook("pre-receive", "exit 1\n");
    let requests = AtomicUsize::new(0);
    let relay = Relay::start(change.fixture.server.address(), move |_| {
        match requests.fetch_add(1, Ordering::SeqCst) {
            0 | 1 => Fate::Pass,
            _ => Fate::Answer(answer("503 Service Unavailable", &[], "")),
        }
    });
    let mut remote = change.fixture.remote_at(&endpoint(&relay.url("app.git")));
    assert_ambiguous(&remote.push(&request(&change.attempt)), &change.commit);
}
