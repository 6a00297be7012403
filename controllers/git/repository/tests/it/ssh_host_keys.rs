//! Host key verification, compared with OpenSSH for the same server and `known_hosts`.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test reports a failure by panicking"
)]

use crate::support::ssh::{SshFixture, known};
use repository::{Endpoint, HostKeyError, HostKeyTrust, KnownHosts, Remote, RemoteError, Retry};
use testkit::SshSetup;

/// Returns our verdict: `ok`, or the kind of error.
fn ours(ssh: &SshFixture, host_keys: HostKeyTrust) -> String {
    let endpoint = Endpoint {
        host_keys,
        ..ssh.endpoint()
    };
    match ssh.remote_at(&endpoint).ls_remote() {
        Ok(_) => "ok".to_owned(),
        Err(RemoteError::HostKey(fault)) => match fault {
            HostKeyError::NothingKnown { .. } => "nothing known".to_owned(),
            HostKeyError::Unknown { .. } => "unknown".to_owned(),
            HostKeyError::Changed { .. } => "changed".to_owned(),
            HostKeyError::Revoked { .. } => "revoked".to_owned(),
            HostKeyError::Certificate { problem, .. } => problem,
        },
        Err(other) => format!("{other:?}"),
    }
}

fn real_ssh_agrees(ssh: &SshFixture, lines: &str) -> bool {
    let key = ssh.host.client_key();
    match ssh.host.clone_as("app", "Alice", key, lines) {
        Ok(_) => true,
        Err(error) => {
            let text = format!("{error:#}");
            let about_host = ["Host key verification failed", "REVOKED", "no host key"];
            assert!(
                about_host.iter().any(|words| text.contains(words)),
                "{text}"
            );
            false
        }
    }
}

/// The expected verdict of OpenSSH, relative to ours.
#[derive(Clone, Copy, PartialEq)]
enum Ssh {
    Agrees,
    /// Ours is stricter, on purpose.
    Accepts,
}

fn check_cases(ssh: &SshFixture, cases: &[(String, &str, Ssh)]) {
    for (lines, expected, real) in cases {
        // An invalid file is rejected before connecting.
        let verdict = match KnownHosts::parse(lines.as_bytes(), "Secret ns/s") {
            Ok(known) => ours(ssh, HostKeyTrust::Known(known)),
            Err(error) => error.to_string(),
        };
        assert!(
            verdict.contains(expected),
            "{lines}: {verdict}, not {expected}"
        );
        let accepted = verdict == "ok" || *real == Ssh::Accepts;
        assert_eq!(real_ssh_agrees(ssh, lines), accepted, "{lines}");
    }
}

#[test]
fn host_key_checks_agree_with_openssh() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let other = ssh
        .host
        .generate_key("other", "ed25519", "")
        .unwrap()
        .line();
    let key = ssh.host.host_keys()[0].line();
    let name = format!("[127.0.0.1]:{}", ssh.host.port());
    let port = ssh.host.port();
    let line = |line: &str| {
        line.replace("NAME", &name)
            .replace("OTHER", &other)
            .replace("KEY", &key)
    };
    let cases = [
        (line("NAME KEY"), "ok", Ssh::Agrees),
        (line("\tNAME\tKEY comment\r\n"), "ok", Ssh::Agrees),
        (line("# words\n\nNAME KEY\n"), "ok", Ssh::Agrees),
        (line("x.example.com,NAME KEY"), "ok", Ssh::Agrees),
        (line("[127.*]:* KEY"), "ok", Ssh::Agrees),
        (line("[127.0.0.?]:*,!NAME KEY"), "unknown", Ssh::Agrees),
        (line("NAME OTHER\nNAME KEY"), "ok", Ssh::Agrees),
        (line("NAME OTHER"), "changed", Ssh::Agrees),
        (line("elsewhere.example.com KEY"), "unknown", Ssh::Agrees),
        (line("@revoked * KEY\nNAME KEY"), "revoked", Ssh::Agrees),
        (line("NAME KEY\n@revoked NAME KEY"), "revoked", Ssh::Agrees),
        (line("@revoked NAME OTHER\nNAME KEY"), "ok", Ssh::Agrees),
        (line("@cert-authority NAME KEY"), "unknown", Ssh::Agrees),
        (line("garbage\nNAME KEY"), "ok", Ssh::Agrees),
        (line("127.0.0.1 KEY"), "unknown", Ssh::Accepts),
        (line("@revoked nonsense\nNAME KEY"), "line 1", Ssh::Accepts),
        (
            "garbage".to_owned(),
            "no line that can be read",
            Ssh::Agrees,
        ),
        (String::new(), "unknown", Ssh::Agrees),
    ];
    check_cases(&ssh, &cases);
    assert_eq!(ours(&ssh, HostKeyTrust::Nobody), "nothing known");
    assert_eq!(ours(&ssh, HostKeyTrust::Anybody), "ok");
    let hashed = hashed(&line("NAME KEY"));
    assert!(!hashed.contains(&port.to_string()), "{hashed}");
    check_cases(&ssh, &[(hashed, "ok", Ssh::Agrees)]);
}

/// Hashes the host name of a line with `ssh-keygen`.
fn hashed(line: &str) -> String {
    let folder = tempfile::TempDir::new().unwrap();
    let path = folder.path().join("known_hosts");
    std::fs::write(&path, format!("{line}\n")).unwrap();
    testkit::hash_known_hosts(&path).unwrap();
    std::fs::read_to_string(&path).unwrap()
}

#[test]
fn a_known_host_key_algorithm_is_negotiated() {
    let setup = SshSetup {
        host_keys: vec!["ed25519", "rsa", "ecdsa"],
        ..SshSetup::default()
    };
    let ssh = SshFixture::with(&[("a.yaml", "a: 1\n")], &setup);
    for key in ssh.host.host_keys() {
        let line = ssh.host.known_hosts_line(key);
        check_cases(&ssh, &[(line, "ok", Ssh::Agrees)]);
    }
    // A missing key type is reported differently from a changed key.
    let only_rsa = SshSetup {
        host_keys: vec!["rsa"],
        ..SshSetup::default()
    };
    let rsa = SshFixture::with(&[("a.yaml", "a: 1\n")], &only_rsa);
    check_cases(&rsa, &[(rsa.host.known_hosts(), "ok", Ssh::Agrees)]);
    let ed25519 = rsa.host.known_hosts_line(&ssh.host.host_keys()[0]);
    check_cases(&rsa, &[(ed25519, "unknown", Ssh::Agrees)]);
}

/// Starts a server whose host key has a certificate.
fn certified(names: &str, options: &[&'static str]) -> SshFixture {
    let setup = SshSetup {
        certified_for: Some(names.to_owned()),
        certificate_options: options.to_vec(),
        ..SshSetup::default()
    };
    SshFixture::with(&[("a.yaml", "a: 1\n")], &setup)
}

#[test]
fn host_certificate_checks_agree_with_openssh() {
    let ssh = certified("127.0.0.1", &[]);
    let name = format!("[127.0.0.1]:{}", ssh.host.port());
    let (authority, key) = (ssh.host.authority().line(), ssh.host.host_keys()[0].line());
    let other = ssh
        .host
        .generate_key("other", "ed25519", "")
        .unwrap()
        .line();
    let cases = [
        (
            format!("@cert-authority {name} {authority}"),
            "ok",
            Ssh::Agrees,
        ),
        (format!("@cert-authority * {authority}"), "ok", Ssh::Agrees),
        (format!("@cert-authority * {other}"), "unknown", Ssh::Agrees),
        (
            format!("@cert-authority x {authority}"),
            "unknown",
            Ssh::Agrees,
        ),
        (format!("{name} {authority}"), "changed", Ssh::Agrees),
        (
            format!("@cert-authority * {authority}\n@revoked * {authority}"),
            "revoked",
            Ssh::Agrees,
        ),
        (
            format!("@cert-authority * {authority}\n@revoked * {key}"),
            "revoked",
            Ssh::Agrees,
        ),
        // A key certified by an unknown authority may still be listed directly.
        (
            format!("@cert-authority * {other}\n{name} {key}"),
            "ok",
            Ssh::Agrees,
        ),
        (format!("{name} {key}"), "ok", Ssh::Agrees),
    ];
    check_cases(&ssh, &cases);

    for (names, options, problem) in [
        ("git.example.com", &[][..], "it is not for 127.0.0.1"),
        (
            "127.0.0.1",
            &["-V", "20200101:20210101"][..],
            "it has expired",
        ),
        (
            "127.0.0.1",
            &["-V", "20990101:21000101"][..],
            "it is not valid yet",
        ),
    ] {
        let ssh = certified(names, options);
        let line = format!("@cert-authority * {}", ssh.host.authority().line());
        check_cases(&ssh, &[(line, problem, Ssh::Agrees)]);
    }
    // Old OpenSSH accepts a certificate without principals for any host; new versions reject it.
    let nameless = certified("", &[]);
    let line = format!("@cert-authority * {}", nameless.host.authority().line());
    let verdict = ours(&nameless, known(&line));
    assert!(
        verdict.contains("it is not for 127.0.0.1, but for []"),
        "{verdict}"
    );
    let for_users = certified("127.0.0.1", &["for-users"]);
    let line = format!("@cert-authority * {}", for_users.host.authority().line());
    assert_ne!(ours(&for_users, known(&line)), "ok");
    // A server without a certificate, where only an authority is known.
    let bare = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let line = format!("@cert-authority * {}", bare.host.authority().line());
    check_cases(&bare, &[(line, "unknown", Ssh::Agrees)]);
}

#[test]
fn an_untrusted_host_gets_no_login_and_the_error_has_a_remedy() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    let nobody = known(
        "other.example.com ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIN+PTrJ24/dDHonrUE5q5Q5+ZicRd/vOnyU4EppZPRTj",
    );
    let endpoint = Endpoint {
        host_keys: nobody,
        ..ssh.endpoint()
    };
    let error = ssh.remote_at(&endpoint).ls_remote().unwrap_err();
    assert_eq!(error.retry(), Retry::AfterChange);
    let text = error.to_string();
    assert!(text.contains("Secret ns/git-creds"), "{text}");
    assert!(text.contains("SHA256:"), "{text}");
    let log = ssh.host.log();
    assert!(!log.contains("publickey"), "{log}");
}
