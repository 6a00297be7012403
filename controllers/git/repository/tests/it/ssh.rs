//! Git over SSH against a real `sshd`, verified with `git`.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test reports a failure by panicking, and prints what it counts"
)]

use crate::support;
use crate::support::ssh::{SshFixture, key, secret};
use crate::support::{
    Fixture, assert_landed, attempt, branch, commit_id, folder, request, tip_of, write,
};
use model::CommitId;
use repository::{
    DefaultBranch, Endpoint, ObjectFormat, PushOutcome, Remote, RemoteError, Retry, Store,
};
use testkit::{GitServer, SshSetup};

#[test]
fn commits_land_and_the_next_builds_on_them_over_one_connection() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n"), ("keep.yaml", "keep\n")]);
    let (mut remote, mut store, tip) = ssh.fetched();
    assert_eq!(tip_of(&remote.prove_push().unwrap(), "main"), tip);
    let mut base = tip;
    for round in 0..3 {
        let edits = [write("a.yaml", &format!("round: {round}\n"))];
        let (attempt, commit) = attempt(&store, Some(&base), &edits);
        assert_landed(&remote.push(&request(&attempt)), &commit);
        store.accept(attempt).unwrap();
        base = commit;
    }
    let origin = &ssh.fixture.origin;
    assert_eq!(origin.branch("main").as_deref(), Some(base.as_str()));
    assert_eq!(origin.file("main", "a.yaml").unwrap(), "round: 2\n");
    assert_eq!(origin.commits("main").unwrap().len(), 4);
    ssh.fixture.check_objects();
    let log = ssh.host.log();
    assert_eq!(log.matches("Accepted publickey").count(), 1, "{log}");
    assert!(!log.contains("hung up"), "{log}");
}

#[test]
fn commits_of_others_are_fetched_incrementally() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (mut remote, mut store, first) = ssh.fetched();
    let clone = ssh.host.clone("app").unwrap();
    for round in 0..3 {
        clone.write("a.yaml", &format!("round: {round}\n")).unwrap();
        clone.commit(&format!("round {round}")).unwrap();
    }
    clone.push().unwrap();
    let (stale, _) = attempt(&store, Some(&first), &[write("b.yaml", "b\n")]);
    let PushOutcome::Moved { now, .. } = remote.push(&request(&stale)) else {
        panic!("a lost race was not noticed");
    };
    let tip = now.unwrap();
    remote.fetch(&mut store, &tip, Some(&first)).unwrap();
    let history = store.history_between(&tip, Some(&first), 10).unwrap();
    assert_eq!(
        (history.commits.len(), history.end),
        (3, repository::HistoryEnd::Complete)
    );
    let (again, commit) = attempt(&store, Some(&tip), &[write("b.yaml", "b\n")]);
    assert_landed(&remote.push(&request(&again)), &commit);
    ssh.fixture.check_objects();
}

#[test]
fn a_protocol_v0_fetch_is_shallow_too() {
    // The first setting wins, and this one blocks our protocol variable.
    let deaf = SshSetup {
        configuration: "AcceptEnv NOTHING".to_owned(),
        ..SshSetup::default()
    };
    let ssh = SshFixture::with(&[("a.yaml", "a: 1\n")], &deaf);
    ssh.host.before_each_command("unset GIT_PROTOCOL").unwrap();
    let clone = ssh.host.clone("app").unwrap();
    for round in 0..5 {
        clone.write("a.yaml", &format!("round: {round}\n")).unwrap();
        clone.commit("more").unwrap();
    }
    clone.push().unwrap();
    let (mut remote, mut store, tip) = ssh.fetched();
    let commits = ssh.fixture.origin.commits("main").unwrap();
    assert!(
        !store.has(&commit_id(&commits[1])).unwrap(),
        "all history came"
    );
    clone.write("a.yaml", "last\n").unwrap();
    let last = commit_id(&clone.commit("last").unwrap());
    clone.push().unwrap();
    remote.fetch(&mut store, &last, Some(&tip)).unwrap();
    let history = store.history_between(&last, Some(&tip), 9).unwrap();
    assert_eq!(history.commits, [last]);
    ssh.fixture.check_objects();
}

#[test]
fn an_empty_and_a_sha256_repository_take_a_first_commit() {
    for format in [ObjectFormat::Sha1, ObjectFormat::Sha256] {
        let server = GitServer::start().unwrap();
        let kind = match format {
            ObjectFormat::Sha1 => testkit::ObjectFormat::Sha1,
            ObjectFormat::Sha256 => testkit::ObjectFormat::Sha256,
        };
        let origin = server.create_repository_of("app", kind).unwrap();
        let ssh = SshFixture::of(Fixture::with(server, origin), &SshSetup::default());
        let mut remote = ssh.remote();
        let empty = remote.ls_remote().unwrap();
        assert!(empty.is_empty());
        assert!(matches!(
            empty.default_branch(),
            DefaultBranch::Unborn { .. }
        ));
        assert_eq!(empty.object_format, format);
        let store = Store::create(&ssh.fixture.store_dir(), format).unwrap();
        let (first, commit) = attempt(&store, None, &[write("a.yaml", "a\n")]);
        let mut request = request(&first);
        request.must_be_empty = true;
        assert_landed(&remote.push(&request), &commit);
        let mut other = ssh.fixture.dir_store("second", format);
        remote.fetch(&mut other, &commit, None).unwrap();
        assert!(
            !other
                .snapshot(&commit, &folder("."))
                .unwrap()
                .files
                .is_empty()
        );
        ssh.fixture
            .origin
            .git(&["fsck", "--full", "--strict"])
            .unwrap();
    }
}

#[test]
fn every_kind_and_form_of_key_opens_a_session() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let kinds = ["ed25519", "ecdsa", "rsa"];
    let keys: Vec<_> = kinds
        .iter()
        .map(|kind| ssh.host.generate_key(kind, kind, "").unwrap())
        .collect();
    ssh.host.authorize(&keys).unwrap();
    for key in &keys {
        // ed25519 keys exist in OpenSSH's form only.
        let forms: &[&str] = match key.public().starts_with("ssh-ed25519") {
            true => &["RFC4716"],
            false => &["RFC4716", "PEM", "PKCS8"],
        };
        for form in forms {
            for phrase in ["", "a phrase"] {
                let old_encryption = *form == "PEM" && key.public().starts_with("ecdsa");
                if old_encryption && !phrase.is_empty() {
                    let pem = key.private_as(form, phrase).unwrap();
                    let entries = [("identity", pem.as_str()), ("password", phrase)];
                    let refused = secret(&entries).unwrap_err().to_string();
                    assert!(refused.contains("rewrite the key"), "{refused}");
                    continue;
                }
                let pem = key.private_as(form, phrase).unwrap();
                let crlf = pem.replace('\n', "\r\n");
                for (pem, at, word) in [
                    (&pem, "ssh-privatekey", "ssh-password"),
                    (&crlf, "identity", "password"),
                ] {
                    let entries = [(at, pem.as_str()), (word, phrase)];
                    let what = format!("{} {form} {phrase:?}", key.public());
                    let credential = secret(&entries).unwrap_or_else(|e| panic!("{what}: {e}"));
                    let endpoint = Endpoint {
                        credential,
                        ..ssh.endpoint()
                    };
                    let looked = ssh.remote_at(&endpoint).ls_remote();
                    assert!(looked.is_ok(), "{what}: {looked:?}");
                }
                if !phrase.is_empty() {
                    let none = secret(&[("sshPrivateKey", &pem)]).unwrap_err().to_string();
                    assert!(none.contains("no passphrase: add ssh-password"), "{none}");
                    let wrong = secret(&[("identity", &pem), ("password", "hunter2")]);
                    let wrong = wrong.unwrap_err().to_string();
                    assert!(
                        wrong.contains("does not decrypt the SSH key in identity"),
                        "{wrong}"
                    );
                    assert!(!wrong.contains("hunter2"), "{wrong}");
                } else {
                    let unneeded = [("identity", pem.as_str()), ("password", "unneeded")];
                    assert!(secret(&unneeded).is_ok());
                }
            }
        }
    }
    let token = ssh.host.generate_key("public", "ed25519", "").unwrap();
    let public = secret(&[("ssh-privatekey", token.public())]).unwrap_err();
    assert!(public.to_string().contains("not the .pub file"), "{public}");
}

#[test]
fn an_unauthorized_key_is_reported_and_the_user_comes_from_the_url() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let stranger = ssh.host.generate_key("stranger", "rsa", "").unwrap();
    let with_stranger = Endpoint {
        credential: key(&stranger),
        ..ssh.endpoint()
    };
    let error = ssh.remote_at(&with_stranger).ls_remote().unwrap_err();
    assert!(
        matches!(error, RemoteError::SshKeyRefused { .. }),
        "{error:?}"
    );
    assert_eq!(error.retry(), Retry::AfterChange);
    assert!(error.to_string().contains("SHA256:"), "{error}");
    let nobody = ssh.host.url("app").replace("//", "//nobody-here-");
    let as_nobody = Endpoint {
        url: support::endpoint(&nobody).url,
        ..ssh.endpoint()
    };
    let error = ssh
        .remote_at(&as_nobody)
        .ls_remote()
        .unwrap_err()
        .to_string();
    assert!(error.contains("for user nobody-here-"), "{error}");
    // The same remote works once the key is authorized.
    let mut remote = ssh.remote_at(&with_stranger);
    assert!(remote.ls_remote().is_err());
    ssh.host.authorize(std::slice::from_ref(&stranger)).unwrap();
    assert!(remote.ls_remote().is_ok());
}

#[test]
fn an_rsa_key_never_signs_with_sha1() {
    let old = SshSetup {
        configuration: "PubkeyAcceptedAlgorithms ssh-rsa,ssh-ed25519".to_owned(),
        ..SshSetup::default()
    };
    let ssh = SshFixture::with(&[("a.yaml", "a: 1\n")], &old);
    let rsa = ssh.host.generate_key("rsa", "rsa", "").unwrap();
    ssh.host.authorize(std::slice::from_ref(&rsa)).unwrap();
    let endpoint = Endpoint {
        credential: key(&rsa),
        ..ssh.endpoint()
    };
    let error = ssh.remote_at(&endpoint).ls_remote().unwrap_err();
    assert_eq!(error.retry(), Retry::AfterChange, "{error:?}");
    // This server advertises SHA-2 signatures but accepts only SHA-1.
    let log = ssh.host.log();
    assert!(
        log.contains("rsa-sha2-512 not in PubkeyAcceptedAlgorithms"),
        "{log}"
    );
    assert!(!log.contains("Accepted publickey"), "{log}");
}

#[test]
fn a_connection_that_died_is_replaced_before_anything_is_sent() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (mut remote, store, tip) = ssh.fetched();
    ssh.host.stop();
    ssh.host.resume().unwrap();
    // Unlike `stop`, this also kills open sessions.
    let one_channel = "kill -9 $PPID; exit 1";
    ssh.host.before_each_command(one_channel).unwrap();
    let error = remote.ls_remote().unwrap_err();
    assert_eq!(error.retry(), Retry::AfterBackoff, "{error:?}");
    ssh.host.before_each_command("").unwrap();
    let (next, commit) = attempt(&store, Some(&tip), &[write("b.yaml", "b\n")]);
    assert_landed(&remote.push(&request(&next)), &commit);
    assert_eq!(tip_of(&remote.ls_remote().unwrap(), "main"), commit);
    ssh.fixture.check_objects();
}

#[test]
fn a_new_branch_is_created_once() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (mut remote, store, tip) = ssh.fetched();
    let (next, commit): (_, CommitId) = attempt(&store, Some(&tip), &[write("b.yaml", "b\n")]);
    let mut create = request(&next);
    create.branch = branch("live");
    create.expected = None;
    create.parent_check = Some((branch("main"), tip));
    assert_landed(&remote.push(&create), &commit);
    // Repeating the request is idempotent.
    assert_landed(&remote.push(&create), &commit);
    assert_eq!(
        ssh.fixture.origin.branch("live").as_deref(),
        Some(commit.as_str())
    );
}

#[test]
fn ten_branches_push_at_once_without_a_thread_for_each_channel() {
    const BRANCHES: usize = 10;
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let (_, store, tip) = ssh.fetched();
    let threads = || {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("Threads:"));
        line.unwrap().trim().parse::<usize>().unwrap()
    };
    let pushes: Vec<_> = (0..BRANCHES)
        .map(|number| {
            let content = format!("{number}\n");
            let (attempt, commit) = attempt(&store, Some(&tip), &[write("b.yaml", &content)]);
            let mut create = request(&attempt);
            create.branch = branch(&format!("live-{number}"));
            create.expected = None;
            (create, commit)
        })
        .collect();
    let pushed = std::sync::Barrier::new(BRANCHES + 1);
    let counted = std::sync::Barrier::new(BRANCHES + 1);
    let before = threads();
    let during = std::thread::scope(|scope| {
        for (create, commit) in &pushes {
            let (ssh, pushed, counted) = (&ssh, &pushed, &counted);
            scope.spawn(move || {
                let mut remote = ssh.remote();
                let outcome = remote.push(create);
                pushed.wait();
                counted.wait();
                assert_landed(&outcome, commit);
            });
        }
        pushed.wait();
        let during = threads();
        counted.wait();
        during
    });
    println!("{before} threads before, {during} with {BRANCHES} open connections");
    // Allow for the threads of concurrent tests.
    assert!(during <= before + BRANCHES + 30, "{before} to {during}");
    for (create, commit) in &pushes {
        let branch = ssh.fixture.origin.branch(create.branch.as_str());
        assert_eq!(branch.as_deref(), Some(commit.as_str()));
    }
}
