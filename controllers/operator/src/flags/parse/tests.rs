//! Command lines as a person or a chart writes them.

use std::time::Duration;

use super::*;
use crate::flags::attribution::Transport;
use crate::flags::value::Listen;

fn environment() -> Environment {
    Environment {
        pod_namespace: Some("gitops-reverser".to_owned()),
        ..Environment::default()
    }
}

fn read(words: &[&str]) -> Parsed {
    parse(words.iter().map(ToString::to_string), &environment())
}

fn accepted(words: &[&str]) -> CommandLine {
    match read(words) {
        Parsed::Act(line) => *line,
        other => panic!("{words:?} became {other:?}"),
    }
}

fn refused(words: &[&str]) -> Vec<String> {
    match read(words) {
        Parsed::Refuse(problems) => problems.iter().map(ToString::to_string).collect(),
        other => panic!("{words:?} became {other:?}"),
    }
}

#[test]
fn without_flags_the_defaults_apply_and_attribution_is_off() {
    let flags = accepted(&[]).flags;
    assert_eq!(flags.git.branch_buffer_max_size.bytes(), 8 << 20);
    assert_eq!(flags.git.git_refresh_interval, Duration::from_secs(600));
    assert_eq!(
        flags.saves.commit_request_ttl,
        Duration::from_secs(48 * 3600)
    );
    assert_eq!(flags.servers.metrics_bind_address, Listen::Off);
    assert_eq!(flags.ingress.receiver_bind_address, Listen::Off);
    assert!(!flags.attribution.author_attribution);
}

#[test]
fn an_audit_certificate_turns_attribution_on_and_redis_is_used_only_when_it_is_named() {
    let transport = |words: &[&str]| {
        let flags = accepted(words).flags.attribution;
        assert!(flags.author_attribution);
        flags.author_attribution_transport
    };
    let certificate = "--audit-cert-path=/tls";
    assert_eq!(transport(&[certificate]), Transport::Memory);
    assert_eq!(
        transport(&[certificate, "--redis-addr=a:1"]),
        Transport::Redis
    );
    let problems = refused(&[certificate, "--author-attribution-transport=redis"]);
    assert!(problems[0].starts_with("--redis-addr:"), "{problems:?}");
    let problems = refused(&["--audit-insecure", "--audit-bind-routes"]);
    assert!(
        problems[0].starts_with("--audit-bind-routes:"),
        "{problems:?}"
    );
}

#[test]
fn booleans_are_read_as_go_reads_them() {
    let line = accepted(&[
        "--metrics-insecure",
        "-metrics-bind-address=:0",
        "--author-attribution=false",
        "--enable-http2=true",
        "--insecure-allow-git-http=T",
        "-redis-insecure",
        "-redis-insecure=f",
    ]);
    assert!(line.flags.servers.metrics_insecure);
    assert!(line.flags.servers.enable_http2);
    assert!(!line.flags.attribution.author_attribution);
    assert!(line.flags.git.insecure_allow_git_http);
    assert!(!line.flags.redis.redis_insecure, "the last of several wins");
    // Go never takes the next word as the value of a boolean.
    assert_eq!(refused(&["--enable-http2", "false"]).len(), 1);
}

#[test]
fn a_value_may_be_the_next_word() {
    let line = accepted(&[
        "--author-attribution-transport",
        "memory",
        "-git-refresh-interval",
        "0",
    ]);
    assert_eq!(
        line.flags.attribution.author_attribution_transport,
        Transport::Memory
    );
    assert_eq!(line.flags.git.git_refresh_interval, Duration::ZERO);
}

#[test]
fn all_invalid_flags_are_reported_together() {
    let problems = refused(&[
        "--author-attribution-ttl=0s",
        "--no-such-flag",
        "--redis-db",
        "minus one",
        "--git-call-timeout",
        "6m",
        "--health-probe-bind-address=8081",
        "--author-attribution-transport=carrier-pigeon",
        "--replica-count=2",
        "--in-cluster-kube-providers=a/b,*/c",
        "--zap-encoder=xml",
        "--metrics-bind-address=:8080",
        "--redis-addr=",
        "--redis-key-prefix=a b",
    ]);
    let starts = [
        "--author-attribution-ttl: \"0s\" is not allowed; allowed: a duration above zero",
        "unexpected argument '--no-such-flag' found",
        "--redis-db: \"minus one\" is not allowed",
        "--health-probe-bind-address: \"8081\" is not allowed; allowed: 0 (off), :PORT",
        "--author-attribution-transport: \"carrier-pigeon\" is not allowed; allowed: redis, memory",
        "--in-cluster-kube-providers: \"a/b,*/c\" is not allowed",
        "--zap-encoder: \"xml\" is not allowed; allowed: json, console",
        "--redis-key-prefix: \"a b\" is not allowed",
        "--replica-count: \"2\" is not allowed",
        "--git-cycle-timeout: \"300s\" is not allowed; allowed: at least the value of --git-call-timeout",
    ];
    for start in starts {
        let found = problems.iter().any(|problem| problem.starts_with(start));
        assert!(found, "{start} is missing in {problems:#?}");
    }
    // The rule about Redis reads the transport, which could not be read, so it says nothing.
    assert_eq!(problems.len(), starts.len(), "{problems:#?}");
}

#[test]
fn rules_over_several_flags_are_checked() {
    let cases: [(&[&str], &str); 10] = [
        (&["--redis-addr="], "--redis-addr"),
        (
            &[
                "--author-attribution-transport=memory",
                "--replica-count=2",
                "--leader-elect",
            ],
            "--author-attribution-transport",
        ),
        (
            &["--author-attribution-max-facts=10"],
            "--author-attribution-max-facts",
        ),
        (
            &[
                "--author-attribution=false",
                "--author-attribution-audit-route-annotation-key=x/y",
            ],
            "--author-attribution-audit-route-annotation-key",
        ),
        (&["--author-attribution=true"], "--audit-cert-path"),
        (&["--replica-count=2"], "--replica-count"),
        (&["--journal=redis", "--leader-elect"], "--journal"),
        (&["--journal=redis", "--redis-addr=a:1"], "--journal"),
        (&["--git-cycle-timeout=1m"], "--git-cycle-timeout"),
        (&["--redis-key-prefix="], "--redis-key-prefix"),
    ];
    for (words, field) in cases {
        let problems = refused(words);
        assert_eq!(problems.len(), 1, "{problems:#?}");
        assert!(
            problems[0].starts_with(&format!("{field}:")),
            "{problems:#?}"
        );
    }
    for words in [
        &["--author-attribution=false", "--redis-addr="][..],
        &["--author-attribution-transport=memory", "--redis-addr="],
        &["--author-attribution", "--audit-insecure"],
        &["--author-attribution", "--audit-bind-address=0"],
        &["--author-attribution", "--audit-cert-path=/tls"],
        &["--metrics-bind-address=:8080", "--metrics-insecure"],
        &["--metrics-bind-address=:8443", "--api-tls-mode=secret"],
        &[
            "--journal=redis",
            "--redis-addr=a:1",
            "--leader-elect",
            "--replica-count=2",
        ],
    ] {
        accepted(words);
    }
}

#[test]
fn the_operator_must_know_its_namespace() {
    for namespace in [None, Some("Not_A_Namespace")] {
        let environment = Environment {
            pod_namespace: namespace.map(str::to_owned),
            ..Environment::default()
        };
        match parse([], &environment) {
            Parsed::Refuse(problems) => {
                assert_eq!(problems.len(), 1);
                assert_eq!(problems[0].field, "POD_NAMESPACE");
            }
            other => panic!("{namespace:?} became {other:?}"),
        }
    }
}

#[test]
fn the_buffer_size_may_come_from_the_environment_and_the_flag_wins() {
    let with = |size: &str, words: &[&str]| {
        let environment = Environment {
            branch_buffer_max_size: Some(size.to_owned()),
            ..environment()
        };
        match parse(words.iter().map(ToString::to_string), &environment) {
            Parsed::Act(line) => Ok(line.flags.git.branch_buffer_max_size.bytes()),
            Parsed::Refuse(problems) => Err(problems[0].field.clone()),
            Parsed::Print(text) => panic!("{text}"),
        }
    };
    assert_eq!(with("1Ki", &[]), Ok(1024));
    assert_eq!(with("1Ki", &["--branch-buffer-max-size=2Ki"]), Ok(2048));
    assert_eq!(with("lots", &[]), Err("BRANCH_BUFFER_MAX_SIZE".to_owned()));
}

#[test]
fn an_unknown_flag_gets_claps_message_and_suggestion() {
    let expected =
        "unexpected argument '--kubeconfg' found; tip: a similar argument exists: '--kubeconfig'";
    assert_eq!(refused(&["--kubeconfg=/home/me/config"]), [expected]);
}

#[test]
fn errors_do_not_echo_possible_secrets() {
    for words in [
        &["--redis-password=hunter2"][..],
        &["--redis-password", "hunter2"],
        &["redis-password=hunter2"],
        &["--redis-addr=redis://u:hunter2@valkey:6379"],
    ] {
        let problems = refused(words);
        assert_eq!(problems.len(), 1, "{problems:#?}");
        assert!(!problems[0].contains("hunter2"), "{problems:#?}");
    }
}

#[test]
fn the_help_states_the_exit_codes_and_hides_what_is_for_the_build() {
    let Parsed::Print(help) = read(&["--help"]) else {
        panic!("the help is not printed");
    };
    assert!(help.contains("Exit codes:"), "{help}");
    assert!(!help.contains("docs"), "{help}");
    assert!(
        matches!(read(&["--version"]), Parsed::Print(text) if text.starts_with("gitops-reverser "))
    );
}

#[test]
fn printing_a_page_needs_no_namespace() {
    let parsed = parse(
        ["docs".to_owned(), "flags".to_owned()],
        &Environment::default(),
    );
    assert!(matches!(parsed, Parsed::Act(line) if line.command.is_some()));
    assert_eq!(refused(&["docs", "poems"]).len(), 1);
    assert_eq!(refused(&["walk"]).len(), 1);
}
