//! Git host failures, with the operator binary and an unmodified `git http-backend` or `sshd`.
//!
//! Cases mostly wait, so they share an operator and run concurrently, each with its own repository and namespace. The
//! crate `repository` tests protocol details such as shallow servers, proxies and very many refs.

mod access;
mod branch_conflicts;
mod broken_connections;
mod evictions;
mod missing_refs;
mod races;
mod refusals;
mod shutdown;
mod stores;
mod timeouts;

use std::thread;
use std::time::Instant;

use anyhow::ensure;
use e2e::env::{EnvOptions, FOLDER, TestEnv};
use e2e::mirror::Mirror;
use e2e::oracle::Oracle;
use serde_json::json;
use testkit::relay::Relay;
use testkit::{GitClone, GitServer, Repository, wait};

/// Lets a hook update refs while the pushed objects are still quarantined.
const OUT_OF_QUARANTINE: &str =
    "unset GIT_QUARANTINE_PATH GIT_OBJECT_DIRECTORY GIT_ALTERNATE_OBJECT_DIRECTORIES
export GIT_AUTHOR_NAME=x GIT_AUTHOR_EMAIL=x GIT_COMMITTER_NAME=x GIT_COMMITTER_EMAIL=x
";

/// Starts an environment without a mirror.
fn start_env(flags: &[&str]) -> TestEnv {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    let flags: Vec<String> = flags.iter().map(|&flag| flag.to_owned()).collect();
    env.start_operator_with(&flags).unwrap();
    env
}

/// A case's name and function. The name also identifies its [`Tenant`].
type Case<'a> = (&'static str, &'a (dyn Fn(&TestEnv, &str) + Sync));

/// Lists functions with their names.
macro_rules! cases {
    ($($case:ident),* $(,)?) => {
        &[$((stringify!($case), &$case)),*]
    };
}
use cases;

/// Runs cases side by side and names those that failed.
fn run_concurrently(env: &TestEnv, cases: &[Case<'_>]) {
    let failed: Vec<&str> = thread::scope(|scope| {
        let running: Vec<_> = cases
            .iter()
            .map(|&(name, case)| {
                let thread = thread::Builder::new().name(name.to_owned());
                let running = thread.spawn_scoped(scope, move || {
                    let started = Instant::now();
                    case(env, name);
                    eprintln!("{name}: {} ms", started.elapsed().as_millis());
                });
                (name, running.unwrap())
            })
            .collect();
        let ended = running
            .into_iter()
            .map(|(name, thread)| (name, thread.join()));
        ended
            .filter(|(_, ended)| ended.is_err())
            .map(|(name, _)| name)
            .collect()
    });
    assert!(failed.is_empty(), "failed: {failed:?}");
}

/// Converts a case name to a valid namespace name.
fn name_of(case: &str) -> String {
    let name: String = case.replace('_', "-").chars().take(50).collect();
    name.trim_end_matches('-').to_owned()
}

/// A repository and the namespace that is mirrored into it.
struct Tenant<'a> {
    env: &'a TestEnv,
    host: &'a GitServer,
    name: String,
    repository: Repository,
}

impl<'a> Tenant<'a> {
    /// Creates an empty repository that accepts only fast-forwards.
    fn empty(env: &'a TestEnv, case: &str) -> Self {
        Self::empty_at(&env.git, env, case)
    }

    /// Like [`Self::empty`], on another Git server.
    fn empty_at(host: &'a GitServer, env: &'a TestEnv, case: &str) -> Self {
        let name = name_of(case);
        let repository = host.create_repository(&name).unwrap();
        repository.require_fast_forwards().unwrap();
        Self {
            env,
            host,
            name,
            repository,
        }
    }

    /// Opens the existing tenant of a case.
    fn existing(env: &'a TestEnv, case: &str) -> Self {
        let name = name_of(case);
        let repository = env.git.repository(&name).unwrap();
        Self {
            env,
            host: &env.git,
            name,
            repository,
        }
    }

    /// Creates a repository with one commit on `main`.
    fn seeded(env: &'a TestEnv, case: &str) -> Self {
        Self::seeded_at(&env.git, env, case)
    }

    /// Like [`Self::seeded`], on another Git server.
    fn seeded_at(host: &'a GitServer, env: &'a TestEnv, case: &str) -> Self {
        let tenant = Self::empty_at(host, env, case);
        tenant
            .repository
            .seed(&[("README.md", "# Ours\n")])
            .unwrap();
        tenant
    }

    /// Describes the mirror of the namespace on `main`.
    fn mirror(&self) -> Mirror {
        Mirror {
            namespace: self.name.clone(),
            idle_timeout: "100ms".to_owned(),
            ..Mirror::at(&self.host.url(&self.name))
        }
    }

    /// Describes the same mirror with a relay on the way to the host.
    fn mirror_through(&self, relay: &Relay) -> Mirror {
        Mirror {
            url: relay.url(&format!("{}.git", self.name)),
            ..self.mirror()
        }
    }

    /// Starts a mirror and waits until it runs.
    fn start(&self, mirror: &Mirror) {
        self.env.start_mirror(mirror).unwrap();
        self.wait_ready();
    }

    fn wait_ready(&self) {
        for object in ["gittarget/demo", "gitbranch/main"] {
            let conditions = self.env.conditions(&self.name, object);
            conditions
                .wait("Ready", |found| found.status == "True")
                .unwrap_or_else(|error| panic!("{error:#}"));
        }
    }

    /// Waits until the operator knows that its pushes have landed. If a case removed its host before that, the operator
    /// would retry for the whole drain.
    fn wait_nothing_pending(&self) {
        wait::until_ok("nothing to be pending", wait::GENEROUS, || {
            self.check_nothing_pending()
        })
        .unwrap();
    }

    fn check_nothing_pending(&self) -> anyhow::Result<()> {
        let get = ["get", "branchstatus", "main", "-n", &self.name];
        let view = self.env.admin.json(&get)?;
        ensure!(view["status"]["pendingObjects"] == 0, "{view}");
        Ok(())
    }

    /// Waits until the GitBranch's Ready condition matches, and returns its message.
    fn wait_branch(&self, wanted: [&str; 3]) -> String {
        let conditions = self.env.conditions(&self.name, "gitbranch/main");
        let found = conditions.wait_for("Ready", wanted);
        found.unwrap_or_else(|error| panic!("{error:#}")).message
    }

    /// Sets the key `is` of a ConfigMap.
    fn edit(&self, object: &str, value: &str) {
        self.edit_with(object, value, &json!({}));
    }

    /// Like [`Self::edit`], with additional data.
    fn edit_with(&self, object: &str, value: &str, more: &serde_json::Value) {
        let mut data = more.clone();
        data["is"] = json!(value);
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": object, "namespace": self.name}, "data": data,
        });
        let apply = ["apply", "--server-side", "--validate=false", "-f", "-"];
        let admin = &self.env.admin;
        // An API server that is starved of CPU time breaks connections off.
        wait::until_ok("the edit", wait::GENEROUS, || {
            admin.run_with_input(&apply, &object.to_string())
        })
        .unwrap();
    }

    fn path(&self, object: &str) -> String {
        format!("{FOLDER}/{}/configmaps/{object}.yaml", self.name)
    }

    /// Waits until the value of an object is on a branch.
    fn wait_on(&self, branch: &str, object: &str, value: &str) {
        let path = self.path(object);
        let line = format!("is: {value}\n");
        let what = format!("{line:?} in {path} on {branch}");
        wait::until(what, wait::GENEROUS, || {
            let text = self.repository.file(branch, &path).ok()?;
            text.contains(&line).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}\n{}", self.explain()));
    }

    fn wait(&self, object: &str, value: &str) {
        self.wait_on("main", object, value);
    }

    /// Gives an object a value and waits until `main` has it.
    fn publish(&self, object: &str, value: &str) {
        self.edit(object, value);
        self.wait(object, value);
    }

    fn tip(&self, branch: &str) -> String {
        let tip = self.repository.branch(branch);
        tip.unwrap_or_else(|| panic!("there is no {branch}"))
    }

    /// Returns a clone for a peer.
    fn peer(&self) -> GitClone {
        self.host.clone(&self.name).unwrap()
    }

    /// Pushes a file to `main` as a peer, and returns the commit.
    fn push_as_peer(&self, file: &str) -> String {
        let peer = self.peer();
        peer.write(file, "theirs\n").unwrap();
        peer.commit(file).unwrap();
        peer.pull_and_push().unwrap();
        peer.head().unwrap()
    }

    /// Counts the repository's requests with that method and path suffix.
    fn requests(&self, method: &str, end: &str) -> usize {
        let path = format!("/{}.git/{end}", self.name);
        let requests = self.host.requests().into_iter();
        requests
            .filter(|request| request.method == method && request.path == path)
            .count()
    }

    fn pushes(&self) -> usize {
        self.requests("POST", "git-receive-pack")
    }

    /// Waits for `count` more ref advertisements.
    fn wait_polls(&self, count: usize) {
        let polls = || self.requests("GET", "info/refs");
        let wanted = polls() + count;
        let what = format!("{count} polls of {}", self.name);
        wait::until(what, wait::GENEROUS, || (polls() >= wanted).then_some(())).unwrap();
    }

    /// Waits until everything is published, checks that `kept` remains and no push was forced, and returns an oracle.
    fn oracle(&self, branch: &str, kept: &[&str]) -> Oracle {
        self.wait_nothing_pending();
        self.wait_ready();
        let oracle = Oracle::of(self.peer(), branch).unwrap();
        oracle.check_kept(kept.iter().copied()).unwrap();
        let updates = self.repository.updates().unwrap();
        assert!(updates.iter().all(|update| update.accepted), "{updates:?}");
        oracle
    }

    /// Checks that each edit of an object is in history once, in its order.
    fn check_edits(&self, oracle: &Oracle, object: &str, values: &[&str]) {
        assert_eq!(oracle.values(&self.path(object), "is").unwrap(), values);
    }

    fn explain(&self) -> String {
        let arguments = [
            "get",
            "gitbranches,gittargets",
            "-n",
            &self.name,
            "-o",
            "yaml",
        ];
        let objects = self.env.admin.run(&arguments);
        let log = self.env.operator().map(|operator| operator.log_tail());
        format!("{objects:?}\n{log:?}")
    }
}
