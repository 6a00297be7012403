//! Many branches at once: every write is committed exactly once, and the operator's memory and threads stay bounded.
//! `MANY_BRANCHES_SECONDS` sets the duration of the writes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use e2e::api::Api;
use e2e::env::{EnvOptions, FOLDER, GIT_PASSWORD, GIT_USER, REPOSITORY, TestEnv};
use e2e::mirror::Mirror;
use serde_json::{Value, json};
use testkit::{GitClone, GroupUsage, SshServer, wait};

use crate::rng::from_environment;

const SECONDS: u64 = 10;
/// Over HTTP, one repository for each branch.
const BRANCHES: usize = 50;
const BRANCHES_OVER_SSH: usize = 10;
/// Writes a second for ten branches.
const WRITES_PER_TEN: f64 = 4.0;

const MAX_RESIDENT_KIB: u64 = 300 * 1024;
const MAX_THREADS: u64 = 64;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// The Git host is sampled less often, because that scans all of `/proc`.
const SAMPLES_PER_HOST_SCAN: u32 = 10;

#[test]
#[ignore = "suite branches"]
fn fifty_branches_over_http_lose_no_write_and_use_bounded_resources() {
    let (mut mirrors, writes) = Mirrors::run(BRANCHES, None);
    let backend_usage = mirrors.env.git.backend_usage();
    eprintln!(
        "the host: {} programs, {:.1} s of CPU",
        backend_usage.processes,
        backend_usage.cpu_time.as_secs_f64()
    );
    mirrors.env.stop_operator().unwrap();
    mirrors.check_history(&writes, |name| mirrors.env.git.clone(name).unwrap());
}

#[test]
#[ignore = "suite branches"]
fn ten_branches_over_ssh_lose_no_write_and_use_bounded_resources() {
    let (mut mirrors, writes) = Mirrors::run(BRANCHES_OVER_SSH, Some(SshServer::serving));
    mirrors.env.stop_operator().unwrap();
    let host = mirrors.ssh.as_ref().unwrap();
    eprintln!(
        "the host: {:.1} s of CPU",
        host.cpu_time().unwrap().as_secs_f64()
    );
    mirrors.check_history(&writes, |name| host.clone(name).unwrap());
}

struct Mirrors {
    ssh: Option<SshServer>,
    env: TestEnv,
    api: Api,
    branches: usize,
}

/// Peak resource usage.
#[derive(Default)]
struct Peak {
    threads: u64,
    host: GroupUsage,
}

impl Mirrors {
    /// Starts the operator with all mirrors, writes objects, waits until they are published, and checks the resource
    /// bounds. Returns the object names of each branch.
    fn run(
        branches: usize,
        ssh: Option<fn(&testkit::GitServer) -> anyhow::Result<SshServer>>,
    ) -> (Self, Vec<Vec<String>>) {
        let options = EnvOptions::default();
        let control_plane = options.control_plane.clone().start().unwrap();
        let env = TestEnv::prepare(&options, control_plane).unwrap();
        let mut mirrors = Self {
            ssh: ssh.map(|serving| serving(&env.git).unwrap()),
            api: Api::start(&env.admin).unwrap(),
            env,
            branches,
        };
        mirrors.create();
        mirrors.env.start_operator().unwrap();
        let is_over = AtomicBool::new(false);
        let (peak, writes) = thread::scope(|scope| {
            let peak = scope.spawn(|| mirrors.sample_usage(&is_over));
            // Ends the other thread also when this one fails.
            let over = wait::SetOnDrop(&is_over);
            mirrors.wait_ready();
            let writes = mirrors.write();
            mirrors.wait_published(&writes);
            drop(over);
            (peak.join().unwrap(), writes)
        });
        mirrors.check_bounds(&peak);
        (mirrors, writes)
    }

    /// Makes a repository and a mirror for each branch.
    fn create(&self) {
        let original = self.env.repository.path().display().to_string();
        let make = |number: usize| {
            let repository = self.env.git.create_repository(&repository(number))?;
            repository.git(&["fetch", "--quiet", &original, "main:main"])?;
            repository.require_fast_forwards()?;
            let mirror = self.mirror(number);
            let objects = mirror.objects();
            objects
                .iter()
                .try_for_each(|object| self.api.create(object))
        };
        self.api.in_parallel(self.branches, make).unwrap();
    }

    fn mirror(&self, number: usize) -> Mirror {
        let repository = repository(number);
        let (url, credential) = match &self.ssh {
            None => (
                self.env.git.url(&repository),
                json!({"username": GIT_USER, "password": GIT_PASSWORD}),
            ),
            Some(host) => (
                host.url(&repository),
                json!({
                    "ssh-privatekey": host.client_key().private(),
                    "known_hosts": host.known_hosts(),
                }),
            ),
        };
        Mirror {
            namespace: namespace(number),
            credential,
            ..Mirror::at(&url)
        }
    }

    fn wait_ready(&self) {
        let mut last = String::new();
        wait::until("every target to be ready", 2 * wait::GENEROUS, || {
            // A busy API server may time out.
            let targets = self.env.admin.json(&["get", "gittargets", "-A"]).ok()?;
            let targets = targets["items"].as_array()?;
            let waiting = targets.iter().filter(|target| !is_ready(target));
            last = waiting
                .clone()
                .next()
                .map(Value::to_string)
                .unwrap_or_default();
            (targets.len() == self.branches && waiting.count() == 0).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}: {last}\n{}", self.log_tail()));
    }

    fn log_tail(&self) -> String {
        self.env.operator().unwrap().log_tail()
    }

    /// Creates objects round-robin across the namespaces, at no more than the configured rate.
    fn write(&self) -> Vec<Vec<String>> {
        let seconds = from_environment("MANY_BRANCHES_SECONDS", SECONDS);
        let a_second = WRITES_PER_TEN * self.branches as f64 / 10.0;
        let count = (a_second * seconds as f64) as usize;
        let started = Instant::now();
        let create = |write: usize| {
            let due = Duration::from_secs_f64(write as f64 / a_second);
            thread::sleep(due.saturating_sub(started.elapsed()));
            let name = name(write);
            self.api.create(&json!({
                "apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": name, "namespace": namespace(write % self.branches)},
                "data": {"write": name, "text": format!("first\nsecond {write}\n")},
            }))
        };
        self.api.in_parallel(count, create).unwrap();
        eprintln!(
            "{} branches: {count} writes in {:.1} s",
            self.branches,
            started.elapsed().as_secs_f64()
        );
        let of = |number| (number..count).step_by(self.branches).map(name).collect();
        (0..self.branches).map(of).collect()
    }

    fn wait_published(&self, writes: &[Vec<String>]) {
        for (number, writes) in writes.iter().enumerate() {
            let repository = self.env.git.repository(&repository(number)).unwrap();
            wait::until(
                format!("the writes of {number}"),
                2 * wait::GENEROUS,
                || {
                    let files = repository.files("main").ok()?;
                    let is_there = |name: &String| files.contains(&path(number, name));
                    writes.iter().all(is_there).then_some(())
                },
            )
            .unwrap_or_else(|error| panic!("{error}\n{}", self.log_tail()));
        }
    }

    /// Samples resource usage until `is_over` is set.
    fn sample_usage(&self, is_over: &AtomicBool) -> Peak {
        let mut peak = Peak::default();
        let mut samples = 0;
        while !is_over.load(Ordering::SeqCst) {
            let usage = self.env.operator().unwrap().usage().unwrap();
            peak.threads = peak.threads.max(usage.threads);
            if samples % SAMPLES_PER_HOST_SCAN == 0 {
                let host = self.env.git.running_usage();
                peak.host.processes = peak.host.processes.max(host.processes);
                peak.host.resident = peak.host.resident.max(host.resident);
            }
            samples += 1;
            thread::sleep(SAMPLE_INTERVAL);
        }
        peak
    }

    fn check_bounds(&self, peak: &Peak) {
        let usage = self.env.operator().unwrap().usage().unwrap();
        eprintln!(
            "the operator: at most {:.1} MiB and {} threads; at the end {usage}",
            usage.peak as f64 / 1024.0,
            peak.threads
        );
        eprintln!(
            "the host: at most {} programs at once, {:.1} MiB",
            peak.host.processes,
            peak.host.resident as f64 / 1024.0
        );
        assert!(usage.peak <= MAX_RESIDENT_KIB, "{} KiB", usage.peak);
        assert!(peak.threads <= MAX_THREADS, "{} threads", peak.threads);
    }

    /// Fails unless a fresh clone of each repository holds each write, added by one commit and changed by no other.
    fn check_history(&self, writes: &[Vec<String>], clone: impl Fn(&str) -> GitClone) {
        for (number, writes) in writes.iter().enumerate() {
            let clone = clone(&repository(number));
            clone.fsck().unwrap();
            let merges = ["rev-list", "--merges", "--count", "HEAD"];
            assert_eq!(clone.git(&merges).unwrap(), "0");
            let folder = format!("{FOLDER}/{}", namespace(number));
            let log = ["log", "--format=", "--name-status", "HEAD", "--", &folder];
            let log = clone.git(&log).unwrap();
            let mut changes: BTreeMap<&str, u32> = BTreeMap::new();
            for line in log.lines() {
                *changes.entry(line).or_default() += 1;
            }
            for name in writes {
                let path = path(number, name);
                let added = changes.remove(format!("A\t{path}").as_str());
                assert_eq!(added, Some(1), "{path}");
                let text = clone.read(&path).unwrap();
                assert!(text.contains(&format!("write: {name}\n")), "{text}");
            }
            assert!(changes.is_empty(), "{changes:?}");
        }
    }
}

fn is_ready(target: &Value) -> bool {
    let conditions = target["status"]["conditions"].as_array();
    conditions.is_some_and(|conditions| {
        conditions
            .iter()
            .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
    })
}

fn repository(number: usize) -> String {
    format!("{REPOSITORY}-{number:02}")
}

fn namespace(number: usize) -> String {
    format!("tenant-{number:02}")
}

fn name(write: usize) -> String {
    format!("write-{write:05}")
}

fn path(number: usize, name: &str) -> String {
    format!("{FOLDER}/{}/configmaps/{name}.yaml", namespace(number))
}
