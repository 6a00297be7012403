//! Commit authors, from the audit webhook of a real API server.

#![allow(
    clippy::print_stdout,
    reason = "measurements are printed, not asserted"
)]

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::thread;

use anyhow::{Result, ensure};
use e2e::api::{Api, config_map};
use e2e::attribution::AuditSetup;
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, TEAM, TestEnv};
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::oidc::{AUDIENCE, Issuer};
use testkit::redis::{self, Redis};
use testkit::{ControlPlane, Kubeconfig, Kubectl, Person, Workbench, wait};

use crate::commits::{Change, OPERATOR, UNRESOLVED, history, wait_history};
use crate::manual::{ATTRIBUTION, example};

const SECRET_VALUE: &str = "cGxvdmVyLTkxYzQtc2VjcmV0LXZhbHVl";
const JSON: &str = "application/json";
const CONFIG_MAPS: &str = "/api/v1/namespaces/team-a/configmaps";

/// A user who may do anything in the mirrored namespace.
struct User {
    /// The author name that commits must carry.
    author: &'static str,
    kubectl: Kubectl,
    api: Api,
}

impl User {
    fn new(env: &TestEnv, author: &'static str, kubeconfig: Result<Kubeconfig>) -> Self {
        let kubectl = env.control_plane.kubectl(&kubeconfig.unwrap()).unwrap();
        let api = Api::start(&kubectl).unwrap();
        Self {
            author,
            kubectl,
            api,
        }
    }

    fn named(env: &TestEnv, name: &'static str) -> Self {
        Self::new(env, name, env.control_plane.person(&Person::named(name)))
    }

    /// Runs a kubectl command whose arguments contain no spaces.
    fn run(&self, line: &str) {
        let arguments: Vec<&str> = ["-n", TEAM].into_iter().chain(line.split(' ')).collect();
        self.kubectl.run(&arguments).unwrap();
    }

    /// Returns ConfigMap data that says who wrote it, so that the diff of a commit is its own oracle.
    fn mark(&self, number: usize) -> Value {
        json!({"mark": format!("{}={number}", self.author)})
    }

    fn create(&self, metadata: Value, number: usize) {
        let object = json!({"metadata": metadata, "data": self.mark(number)});
        (self
            .api
            .request("POST", CONFIG_MAPS, JSON, &object.to_string()))
        .unwrap();
    }

    fn edit(&self, name: &str, number: usize) {
        let patch = json!({"data": self.mark(number)});
        self.api.merge(&config_map(TEAM, name), &patch).unwrap();
    }
}

fn options(control_plane: testkit::control_plane::ControlPlaneBuilder) -> EnvOptions {
    EnvOptions {
        control_plane,
        idle_timeout: "0s".to_owned(),
        // Generous, so that a loaded machine does not lose authors.
        values: json!({"attribution": {"grace": "8s"}}),
        ..EnvOptions::default()
    }
}

fn start_mirror(env: &mut TestEnv, options: &EnvOptions, more: &[Value]) {
    env.apply_mirror(options).unwrap();
    let everybody = "create rolebinding editors -n team-a --clusterrole=cluster-admin --group=system:authenticated";
    let everybody: Vec<&str> = everybody.split(' ').collect();
    env.admin.run(&everybody).unwrap();
    for object in more {
        env.admin.apply(&object.to_string()).unwrap();
    }
    env.start_operator().unwrap();
    env.wait_synced("demo").unwrap();
}

#[test]
fn a_waiting_edit_of_a_deleted_target_does_not_overwrite_its_successor() -> Result<()> {
    let mut options = options(ControlPlane::builder());
    let audit = AuditSetup::new()?;
    let mut env = audit.prepare(&mut options)?;
    // The API server's posts fail, so each change waits for the whole grace period.
    env.chart.args.push("--audit-insecure".to_owned());
    start_mirror(&mut env, &options, &[]);
    let ann = User::named(&env, "ann");
    ann.create(json!({"name": "web"}), 1);
    let target = env.admin.json(&["get", "gittarget/demo", "-n", TEAM])?;
    let mut rule = env
        .admin
        .json(&["get", "watchrule/configmaps", "-n", TEAM])?;
    rule["spec"]["gitTargetRef"]["name"] = json!("next");
    ann.run("delete gittarget demo");
    ann.edit("web", 2);
    for mut object in [target, rule] {
        object["metadata"] = json!({"name": "next", "namespace": TEAM});
        ann.api.create(&object)?;
    }
    env.wait_synced("next")?;

    // This change waits as long, so the first would be in Git before it.
    ann.create(json!({"name": "later"}), 3);
    env.wait_file("team-a/configmaps/later.yaml", |_| true)?;
    let document = env.wait_file("team-a/configmaps/web.yaml", |_| true)?;
    ensure!(document.contains("ann=2"), "{document}");
    Ok(())
}

fn marked_by(change: &Change) -> Option<&str> {
    change.what.rsplit_once('=').map(|(author, _)| author)
}

/// Returns a configuration with the claim mappings of the manual.
fn authentication_config(issuer: &Issuer) -> String {
    let mut jwt: Value = serde_yaml::from_str(example(ATTRIBUTION, "claimMappings")).unwrap();
    jwt["issuer"] = json!({"url": issuer.server.url(), "audiences": [AUDIENCE], "certificateAuthority": issuer.server.authority()});
    let kind = "AuthenticationConfiguration";
    json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": kind, "jwt": [jwt]}).to_string()
}

/// A Deployment to scale, and a rule for it and for ServiceAccounts with a label.
fn more_to_mirror() -> [Value; 3] {
    let object = |version: &str, kind: &str, name: &str| json!({"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": TEAM}});
    let mut rule = object("configbutler.ai/v1alpha3", "WatchRule", "more");
    rule["spec"] = json!({"gitTargetRef": {"name": "demo"}, "rules": [
        {"apiGroups": ["apps"], "resources": ["deployments"]},
        {"apiGroups": [""], "resources": ["serviceaccounts"], "objectSelector": {"matchLabels": {"mirror": "on"}}},
    ]});
    let mut deployment = object("apps/v1", "Deployment", "web");
    let labels = json!({"app": "web"});
    deployment["spec"] = json!({"replicas": 1, "selector": {"matchLabels": labels}, "template": {
        "metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "web"}]},
    }});
    let mut account = object("v1", "ServiceAccount", "robot");
    account["metadata"]["labels"] = json!({"mirror": "on"});
    [rule, deployment, account]
}

/// Five kinds of user make `edits` concurrent edits, then scale, relabel and delete.
fn concurrent_users(edits: usize) {
    let issuer = Issuer::start().unwrap();
    let files = Workbench::new("oidc").unwrap();
    let config = files.write("config.json", authentication_config(&issuer));
    let flag = format!("--authentication-config={}", config.unwrap().display());
    let mut options = options(ControlPlane::builder().api_server_flag(&flag));
    options.values["attribution"]["authorMapping"] =
        json!([{"username": "sso:(?<user>.+)", "name": "{user}", "email": "{user}@example.com"}]);
    let audit = AuditSetup::new().unwrap();
    let mut env = audit.prepare(&mut options).unwrap();
    start_mirror(&mut env, &options, &more_to_mirror());

    let cluster = &env.control_plane;
    let oidc = |claims: Value| {
        let kubeconfig = cluster.bearer(&issuer.token(claims)?)?;
        let kubectl = cluster.kubectl(&kubeconfig)?;
        wait::until_ok("the issuer's keys", wait::GENEROUS, || {
            kubectl.get_raw("/api")
        })?;
        Ok(kubeconfig)
    };
    let olga = oidc(json!({"sub": "1", "name": "Olga Novak", "email": "olga@example.com"}));
    for claims in [
        json!({"sub": "2"}),
        json!({"sub": "3", "name": null, "email": ""}),
    ] {
        oidc(claims).expect("a token without a name or an email logs in");
    }
    let robot = cluster.service_account(TEAM, "robot", None);
    let users = [
        User::named(&env, "ann"),
        User::new(&env, "ben", cluster.person(&Person::named("sso:ben"))),
        User::new(&env, "ida", cluster.impersonating(&Person::named("ida"))),
        User::new(&env, "system:serviceaccount:team-a:robot", robot),
        User::new(&env, "Olga Novak", olga),
    ];
    let [ann, ben, ida, robot, olga] = &users;
    let forged = "Ann <root@corp.test>\nSigned-off-by: Boss";
    let forger = oidc(json!({"sub": "x<y>\nz", "name": forged, "email": forged}));
    User::new(&env, "oidc:xyz", forger).create(json!({"name": "forged"}), 0);
    ann.create(json!({"name": "shared"}), 0);
    ben.create(
        json!({"name": "held", "finalizers": ["example.com/hold"]}),
        0,
    );

    thread::scope(|scope| {
        for (index, user) in users.iter().enumerate() {
            scope.spawn(move || {
                let own = format!("own-{index}");
                user.create(json!({"name": own}), 0);
                for number in 1..edits / 5 {
                    match number % 10 {
                        0 => user.create(
                            json!({"generateName": "batch-", "labels": {"batch": "1"}}),
                            number,
                        ),
                        1..=4 => user.edit("shared", number),
                        _ => user.edit(&own, number),
                    }
                }
            });
        }
    });

    // Requests that change nothing must not be credited with what follows or precedes them.
    ben.run("delete configmap own-0 --dry-run=server");
    ann.edit("own-0", edits);
    let same = json!({"data": ann.mark(edits)});
    ben.api.merge(&config_map(TEAM, "own-0"), &same).unwrap();
    olga.run("scale deployment web --replicas=7");
    ida.run("label serviceaccount robot mirror-");
    ann.run("delete configmap held --wait=false");
    robot.run(
        r#"patch configmap held --type=json -p=[{"op":"remove","path":"/metadata/finalizers"}]"#,
    );
    let batch = format!("{CONFIG_MAPS}?labelSelector=batch");
    ben.api.request("DELETE", &batch, JSON, "").unwrap();
    olga.run("delete configmaps --all");

    let generated = (edits / 5 - 1) / 10 * 5;
    // The marks, two replica counts, and the removals.
    let expected = (edits + 4) + 2 + (generated + 9);
    let changes = wait_history(&env, "every change", |all| all.len() >= expected);
    let mut tally: BTreeMap<&str, Vec<&Change>> = BTreeMap::new();
    for change in &changes {
        let by = marked_by(change).unwrap_or(match (&*change.file, &*change.what) {
            ("web", "1") => OPERATOR,
            ("robot", _) => ida.author,
            ("held", _) => ann.author,
            (file, _) if file.starts_with("batch-") => ben.author,
            _ => olga.author,
        });
        let verdict = match change.author.as_str() {
            author if author == by => "right",
            UNRESOLVED => "unresolved",
            _ => "wrong",
        };
        tally.entry(verdict).or_default().push(change);
    }
    let scrape = Scrape::of(env.metrics_port).unwrap();
    let waits = |part: &str, labels: &[&str]| {
        scrape.sum(
            &format!("attribution_resolution_wait_seconds_{part}"),
            labels,
        )
    };
    let count = |verdict| tally.get(verdict).map_or(0, Vec::len);
    println!(
        "right {}, unresolved {}, wrong {}; added delay: mean {:.2} s, {} of {} within 1 s",
        count("right"),
        count("unresolved"),
        count("wrong"),
        waits("sum", &[]) / waits("count", &[]),
        waits("bucket", &["le=\"1\""]),
        waits("count", &[]),
    );
    tally.remove("right");
    assert!(tally.is_empty(), "{tally:#?}");
    assert_eq!(changes.len(), expected);

    let git = |arguments: &[&str]| env.repository.git(arguments).unwrap();
    git(&["fsck", "--strict"]);
    let format = "--format=%an|%ae|%(trailers:separator=%x2C)";
    let headers = git(&["log", format, "main"]);
    for line in [
        "ann|ann@noreply.cluster.local|",
        "ben|ben@example.com|Kubernetes-user: sso:ben",
        "ida|ida@noreply.cluster.local|Impersonated-by: administrator",
        "Olga Novak|olga@example.com|",
        "oidc:xyz|oidcxyz@noreply.cluster.local|",
    ] {
        assert!(headers.lines().any(|found| found == line), "{line}");
    }
    assert!(!headers.contains("Boss"));
    let provider = env.conditions(OPERATOR_NAMESPACE, "kubeprovider/local");
    (provider.wait_for("AuditFactsReceived", ["True", "Received", ""])).unwrap();
}

#[test]
fn concurrent_edits_of_five_kinds_of_user_get_their_authors() {
    concurrent_users(100);
}

fn contains_secret(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| contains_secret(&entry.unwrap().path())),
        Err(_) => {
            String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(SECRET_VALUE)
        }
    }
}

#[test]
fn authors_survive_a_redis_outage_and_a_kill_and_no_secret_is_stored() {
    let mut redis = Redis::start().unwrap();
    let mut options = options(ControlPlane::builder());
    options.values["attribution"]["transport"] = json!("redis");
    options.values["queue"] = json!({"redis": {"addr": redis.address()}});
    options.values["logging"] = json!({"level": "debug"});
    let audit = AuditSetup::new().unwrap();
    let mut env = audit.prepare(&mut options).unwrap();
    let environment = &mut env.chart.env;
    environment.insert("REDIS_PASSWORD".to_owned(), redis::PASSWORD.to_owned());
    start_mirror(&mut env, &options, &[]);
    let users = ["ann", "ben"].map(|name| User::named(&env, name));
    let create = |numbers: std::ops::Range<usize>| {
        for number in numbers {
            users[number % 2].create(json!({"name": format!("c{number}")}), number);
        }
    };

    create(0..10);
    redis.stop();
    create(10..20);
    wait_history(&env, "commits without Redis", |all| all.len() == 20);
    redis.restart().unwrap();

    // From here on pushes hang, so that accepted changes are in the journal only.
    let hook = "#!/bin/sh\nwhile [ -e hooks/pre-receive ]; do sleep 0.1; done\nexit 1\n";
    env.repository.install_hook("pre-receive", hook).unwrap();
    let secret = json!({"metadata": {"name": "needle"}, "data": {"key": SECRET_VALUE}}).to_string();
    let secrets = "/api/v1/namespaces/team-a/secrets";
    users[0]
        .api
        .request("POST", secrets, JSON, &secret)
        .unwrap();
    create(20..40);
    let stored = wait::until_ok("changes to be accepted", wait::GENEROUS, || {
        let accepted = Scrape::of(env.metrics_port)?.sum("watch_events_total", &["routed"]);
        let stored = redis.run(&["XRANGE", "gitops-reverser:author:v3:facts", "-", "+"])?;
        ensure!(accepted >= 40.0 && stored.contains("needle"), "{accepted}");
        Ok(stored)
    });
    thread::scope(|scope| {
        create(40..50);
        scope.spawn(|| create(50..60));
        env.kill_operator();
    });
    env.repository.remove_hook("pre-receive").unwrap();
    env.start_operator().unwrap();

    let changes = wait_history(&env, "every object", |all| all.len() >= 60);
    assert_eq!(changes.len(), 60);
    for change in &changes {
        let accepted = change.file[1..].parse::<usize>().unwrap() < 40;
        // Changes not accepted before the kill arrive with the snapshot, without an author.
        let right = marked_by(change) == Some(&change.author);
        assert!(
            right || (!accepted && change.author == OPERATOR),
            "{change:?}"
        );
    }
    assert!(!stored.unwrap().contains(SECRET_VALUE));
    assert!(
        !contains_secret(env.logs()),
        "in a log or the data directory"
    );
}

mod suite_attribution {
    use super::*;

    #[test]
    #[ignore = "suite attribution"]
    fn a_thousand_concurrent_edits_get_their_authors() {
        concurrent_users(1000);
    }

    #[test]
    #[ignore = "suite attribution"]
    fn truncated_events_name_the_right_user_or_nobody() {
        let mut options = options(ControlPlane::builder());
        let mut audit = AuditSetup::new().unwrap();
        audit.max_event_bytes = 32_768;
        let mut env = audit.prepare(&mut options).unwrap();
        start_mirror(&mut env, &options, &[]);
        let [ann, ben, cem] = ["ann", "ben", "cem"].map(|name| User::named(&env, name));
        let large = |name: &str| json!({"name": name, "annotations": {"example.com/filler": "x".repeat(100_000)}});
        ann.create(large("alone"), 0);
        ben.create(large("contested"), 0);
        for round in 1..=10 {
            [&ben, &ann][round % 2].edit("contested", round);
        }
        for number in 0..300 {
            ann.create(
                json!({"name": format!("c{number}"), "labels": {"batch": "1"}}),
                number,
            );
        }
        // The response lists 300 objects, so the event loses its uids.
        let batch = format!("{CONFIG_MAPS}?labelSelector=batch");
        cem.api.request("DELETE", &batch, JSON, "").unwrap();

        let changes = wait_history(&env, "every change", |all| all.len() >= 612);
        for change in &changes {
            let right = change.author == marked_by(change).unwrap_or(cem.author);
            let contested = change.file == "contested" && change.author == UNRESOLVED;
            assert!(right || contested, "{change:?}");
        }
        let scrape = Scrape::of(env.metrics_port).unwrap();
        let by = |tier| scrape.sum("attribution_resolutions_total", &[tier]);
        assert!(by("tier=\"name\"") > 0.0 && by("deletecollection_scope") > 0.0);

        // A truncated event waits for the whole grace, and the small one overtakes it. A shutdown lets it finish.
        ann.create(large("last"), 0);
        ben.create(json!({"name": "small"}), 0);
        wait_history(&env, "the small object", |all| all.len() > 612);
        env.stop_operator().unwrap();
        let changes = history(&env);
        let last = changes.iter().find(|change| change.file == "last");
        assert_eq!(last.unwrap().author, ann.author);
    }

    #[test]
    #[ignore = "suite attribution"]
    fn an_overloaded_audit_endpoint_uses_bounded_memory() {
        const SENDERS: usize = 80;
        let mut options = options(ControlPlane::builder());
        let audit = AuditSetup::new().unwrap();
        let mut env = audit.prepare(&mut options).unwrap();
        // The senders below have no TLS client; the API server's own posts fail, which does not matter here.
        env.chart.args.push("--audit-insecure".to_owned());
        start_mirror(&mut env, &options, &[]);
        let event = json!({"verb": "get", "responseObject": {"data": SECRET_VALUE.repeat(4096)}});
        // Just under 4 MiB, of which the endpoint holds eight at a time.
        let body =
            json!({"apiVersion": "audit.k8s.io/v1", "kind": "EventList", "items": vec![event; 31]});
        let body = body.to_string();
        let request = format!(
            "POST /audit-webhook/flood HTTP/1.1\r\nHost: x\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let post = || {
            let mut wire = TcpStream::connect(("127.0.0.1", audit.port)).unwrap();
            let mut status = [0; 12];
            let sent = wire.write_all(request.as_bytes());
            sent.and_then(|()| wire.read_exact(&mut status)).is_ok() && status.ends_with(b"200")
        };
        let peak = || env.operator().unwrap().usage().unwrap().peak >> 10;
        let before = peak();
        let accepted: usize = thread::scope(|scope| {
            let sender = |_| scope.spawn(|| (0..5).filter(|_| post()).count());
            let senders: Vec<_> = (0..SENDERS).map(sender).collect();
            senders.into_iter().map(|one| one.join().unwrap()).sum()
        });
        let rejected = SENDERS * 5 - accepted;
        let grown = peak() - before;
        println!("accepted {accepted}, rejected {rejected}; peak memory grew by {grown} MiB");
        assert!(accepted > 0 && grown < 128);
        wait::until_ok("every rejection to be counted", wait::GENEROUS, || {
            let family = "audit_eventlist_duration_seconds_count";
            let counted = Scrape::of(env.metrics_port)?.sum(family, &["overloaded"]);
            ensure!(counted == rejected as f64, "{counted} of {rejected}");
            Ok(())
        })
        .unwrap();
        assert!(!contains_secret(env.logs()));
    }
}
