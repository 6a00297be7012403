//! Data stored by an earlier release stays readable: journal format 1, in a file and in Redis, and the SOPS fingerprint.
//!
//! `data/formats-1` was written by the binary of that release and must never be edited. For a new format, copy the
//! constant to a new name and run the test with `RECORD_WITH` set to the binary that writes the format.

use std::fs;
use std::path::{Path, PathBuf};

use e2e::env::{EnvOptions, FOLDER, OPERATOR_NAMESPACE, TEAM, TestEnv};
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::redis::{self, Redis};
use testkit::wait;

use crate::encrypted::decrypted;

const FIXTURE: &str = "data/formats-1";
const KEY_SECRET: &str = "gitops-reverser-fingerprint-key";
/// The journal is named after the uid of its GitBranch.
const JOURNAL: &str = "journals/00000000-0000-4000-8000-000000000003";
const REDIS_KEY: &str = "gitops-reverser:journal:v1:00000000-0000-4000-8000-000000000003";
/// Prints a hash as lines of a field and its value in hexadecimal.
const DUMP: &str = "
local all, lines = redis.call('HGETALL', KEYS[1]), {}
for i = 1, #all, 2 do
  lines[#lines + 1] = all[i] .. ' ' .. all[i + 1]:gsub('.', function(c) return ('%02x'):format(c:byte()) end)
end
return lines";
const RESTORE: &str = "
for field, hex in ARGV[1]:gmatch('(%S+) (%x+)') do
  redis.call('HSET', KEYS[1], field, (hex:gsub('..', function(h) return string.char(tonumber(h, 16)) end)))
end";

/// Returns a fixture that depends on the journal's store.
fn fixture_of(redis: Option<&Redis>, name: &str) -> PathBuf {
    fixture(if redis.is_some() { "redis" } else { "" }).join(name)
}

fn fixture(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    root.join(FIXTURE).join(name)
}

/// Returns the age key pair, which exists for this test only: the recipient and the identity.
fn age_key() -> (String, String) {
    let text = fs::read_to_string(fixture("age-key.txt")).unwrap();
    let (recipient, identity) = text.trim().split_once('\n').unwrap();
    (recipient.replace("# public key: ", ""), identity.to_owned())
}

/// Prepares a mirror with the uids and the repository URL that the journal names. The cluster never has the private
/// key, so only the fingerprint can show that a file is up to date.
fn prepare(options: &EnvOptions, redis: Option<&Redis>) -> TestEnv {
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(options, control_plane).unwrap();
    if let Some(redis) = redis {
        let address = format!("--redis-addr={}", redis.address());
        let flags = ["--journal=redis", "--redis-insecure=true", &address];
        env.chart.args.extend(flags.map(str::to_owned));
        env.chart
            .env
            .insert("REDIS_PASSWORD".to_owned(), redis::PASSWORD.to_owned());
    }
    // The Git server's port differs in each run, so it acts as the proxy for a fixed name.
    let proxy = format!("http://{}", env.git.address());
    env.chart.env.insert("HTTP_PROXY".to_owned(), proxy);
    let mirror = env.mirror(options, "http://git.example.test/platform.git");
    for (number, mut object) in mirror.objects().into_iter().enumerate() {
        let kind = object["kind"].as_str().unwrap().to_owned();
        let plural = match kind.as_str() {
            "GitProvider" => "gitproviders",
            "GitBranch" => "gitbranches",
            "GitTarget" => "gittargets",
            "WatchRule" => {
                let selector = json!({"matchLabels": {"mirrored": "true"}});
                object["spec"]["rules"] = json!([{
                    "apiGroups": [""], "resources": ["configmaps", "secrets"], "objectSelector": selector,
                }]);
                "watchrules"
            }
            _ => {
                env.admin.apply(&object.to_string()).unwrap();
                continue;
            }
        };
        if kind == "GitTarget" {
            let age = json!({"enabled": true, "recipients": {"publicKeys": [age_key().0]}});
            object["spec"]["encryption"] = json!({"age": age});
        }
        let metadata = &mut object["metadata"];
        metadata["uid"] = json!(format!("00000000-0000-4000-8000-{number:012}"));
        metadata["generation"] = json!(1);
        metadata["creationTimestamp"] = json!("2026-01-01T00:00:00Z");
        let name = metadata["name"].as_str().unwrap();
        let path = format!("configbutler.ai/{plural}/{TEAM}/{name}");
        env.control_plane.write_to_etcd(&path, &object).unwrap();
    }
    env
}

fn apply(env: &TestEnv, kind: &str, name: &str, value: &str) {
    let field = if kind == "Secret" {
        "stringData"
    } else {
        "data"
    };
    let metadata = json!({"name": name, "namespace": TEAM, "labels": {"mirrored": "true"}});
    let object =
        json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, field: {"value": value}});
    env.admin.apply(&object.to_string()).unwrap();
}

/// Lets `binary` mirror four objects, accept three changes during a Git outage, and be killed.
fn record(binary: PathBuf, redis: Option<&Redis>) {
    let help = std::process::Command::new(&binary).arg("--help").output();
    let help = String::from_utf8(help.unwrap().stdout).unwrap();
    let mut env = prepare(
        &EnvOptions {
            program: Some(binary),
            idle_timeout: "0s".to_owned(),
            ..EnvOptions::default()
        },
        redis,
    );
    let is_known = |flag: &String| help.contains(flag.split('=').next().unwrap());
    env.chart.args.retain(is_known);
    apply(&env, "ConfigMap", "settings", "first");
    apply(&env, "ConfigMap", "obsolete", "first");
    apply(&env, "Secret", "stable", "first");
    apply(&env, "Secret", "rotated", "first");
    env.start_operator().unwrap();
    env.wait_synced("demo").unwrap();
    env.git.stop();
    apply(&env, "ConfigMap", "settings", "journalled");
    apply(&env, "Secret", "rotated", "journalled");
    let delete = ["delete", "configmap", "obsolete", "-n", TEAM];
    env.admin.run(&delete).unwrap();
    wait::until("three writes in the journal", wait::GENEROUS, || {
        let scrape = Scrape::of(env.metrics_port).ok()?;
        (scrape.sum("journal_writes_total", &["outcome=\"kept\""]) == 3.0).then_some(())
    })
    .unwrap();
    env.kill_operator();
    let journal = match redis {
        Some(redis) => redis
            .run(&["EVAL", DUMP, "1", REDIS_KEY])
            .unwrap()
            .into_bytes(),
        None => fs::read(env.data_folder().join(JOURNAL)).unwrap(),
    };
    fs::write(fixture_of(redis, "journal"), journal).unwrap();
    let paths = env.repository.files("main").unwrap();
    let files = paths.into_iter().map(|path| {
        let text = env.repository.file("main", &path).unwrap();
        (path, Value::from(text))
    });
    let get = ["get", "secret", KEY_SECRET, "-n", OPERATOR_NAMESPACE];
    let key = env.admin.json(&get).unwrap();
    let state = json!({"files": files.collect::<Value>(), "fingerprintKey": key["data"]});
    fs::write(fixture_of(redis, "state.json"), format!("{state:#}\n")).unwrap();
}

#[test]
fn an_old_journal_is_replayed_and_an_old_encrypted_file_causes_no_commit() {
    replay(None);
}

#[test]
fn an_old_journal_in_redis_is_replayed() {
    replay(Some(&Redis::start().unwrap()));
}

fn replay(redis: Option<&Redis>) {
    if let Some(binary) = std::env::var_os("RECORD_WITH") {
        record(binary.into(), redis);
    }
    let state: Value =
        serde_json::from_slice(&fs::read(fixture_of(redis, "state.json")).unwrap()).unwrap();
    let files = state["files"].as_object().unwrap().iter();
    let seed = files.map(|(path, text)| (path.clone(), text.as_str().unwrap().to_owned()));
    let mut env = prepare(
        &EnvOptions {
            seed: seed.collect(),
            idle_timeout: "0s".to_owned(),
            ..EnvOptions::default()
        },
        redis,
    );
    let key = json!({
        "apiVersion": "v1", "kind": "Secret", "data": state["fingerprintKey"],
        "metadata": {"name": KEY_SECRET, "namespace": OPERATOR_NAMESPACE},
    });
    env.admin.apply(&key.to_string()).unwrap();
    // The cluster has moved on, so the value `journalled` and the deletion can only come from the journal.
    apply(&env, "ConfigMap", "settings", "latest");
    apply(&env, "Secret", "rotated", "latest");
    apply(&env, "Secret", "stable", "first");
    if let Some(redis) = redis {
        let dump = fs::read_to_string(fixture("redis/journal")).unwrap();
        redis.run(&["FLUSHALL"]).unwrap();
        redis
            .run(&["EVAL", RESTORE, "1", REDIS_KEY, &dump])
            .unwrap();
    } else {
        let journal = env.data_folder().join(JOURNAL);
        fs::create_dir_all(journal.parent().unwrap()).unwrap();
        fs::copy(fixture("journal"), journal).unwrap();
    }
    env.start_operator().unwrap();
    env.wait_synced("demo").unwrap();

    let revisions = |file: &str| -> Vec<String> {
        let path = format!("{FOLDER}/{TEAM}/{file}");
        let log = ["log", "--reverse", "--format=%H", "main", "--", &path];
        let commits = env.repository.git(&log).unwrap();
        // Empty for the commit that removes the file.
        let text = |commit: &str| {
            env.repository
                .git(&["show", &format!("{commit}:{path}")])
                .unwrap_or_default()
        };
        commits.lines().map(text).collect()
    };
    let settings = revisions("configmaps/settings.yaml");
    let values: Vec<_> = settings
        .iter()
        .filter_map(|text| text.lines().last())
        .collect();
    assert_eq!(
        values,
        ["  value: first", "  value: journalled", "  value: latest"]
    );
    let obsolete = revisions("configmaps/obsolete.yaml");
    assert!(
        obsolete.len() == 2 && obsolete[1].is_empty(),
        "{obsolete:?}"
    );
    let rotated = revisions("secrets/rotated.sops.yaml");
    let plaintext = |text: &String| decrypted(text, &age_key().1)["data"]["value"].take();
    let values: Vec<Value> = rotated.iter().map(plaintext).collect();
    // In Base64: first, journalled, latest.
    assert_eq!(values, ["Zmlyc3Q=", "am91cm5hbGxlZA==", "bGF0ZXN0"]);
    assert_eq!(revisions("secrets/stable.sops.yaml").len(), 1);
    env.stop_operator().unwrap();
}
