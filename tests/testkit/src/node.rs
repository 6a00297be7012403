//! A one-node cluster with real Pods, in namespaces of its own; `tests/node/node.sh` has the recipe.
//!
//! The cluster is reachable only from inside those namespaces, so a test moves there with [`run_test`].

use std::env;
use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead, BufReader};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::{Kubeconfig, Kubectl, Workbench, tools, wait};

/// The address of test servers as seen from Pods; also `git.example.com` and `redis.example.com`.
pub const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

/// The variables with which a test in the node finds the tools that were built outside.
pub const TOOL_VARIABLES: [&str; 6] = [
    "HOME",
    "XDG_CACHE_HOME",
    "GOPATH",
    "GOMODCACHE",
    "KUBEBUILDER_ASSETS",
    "TOOLS_FROM_SOURCE",
];

const START_TIMEOUT: Duration = Duration::from_mins(10);

/// Prints what a kubelet, a container runtime or kube-proxy would change on a machine.
const MACHINE_STATE: &str = "
cd /proc/sys
grep -s . vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_max* \
    net/ipv4/ip_forward net/ipv4/conf/all/route_localnet net/netfilter/nf_conntrack_max
cat /proc/net/route
find /sys/fs/cgroup -maxdepth 2 -name 'kube*' -o -name k8s.io
PATH=$PATH:/usr/sbin:/sbin iptables-save | grep -c -e KUBE- -e CNI-
";

/// The node, seen from inside.
#[derive(Debug)]
pub struct Node {
    directory: PathBuf,
}

/// Starts a node, and runs the calling test again inside it, where this function calls `test`.
///
/// Of the environment, only `variables` get there. Fails if the node has changed the machine.
pub fn run_test(variables: &[&str], test: impl FnOnce(&Node) -> Result<()>) -> Result<()> {
    if is_inside() {
        let directory = env::var_os("NODE_DIR").context("NODE_DIR is not set")?;
        let directory = directory.into();
        return test(&Node { directory });
    }
    let path = tools::node::install()?;
    let before = machine_state()?;
    let mut workbench = Workbench::new("node")?;
    let result = run_in_new_node(&workbench, &path, variables).and_then(|(has_passed, during)| {
        ensure!(
            before == during,
            "the machine had\n{before}and has\n{during}"
        );
        ensure!(has_passed, "the test failed inside the node");
        Ok(())
    });
    if result.is_err() {
        workbench.keep();
    }
    result
}

/// Returns whether this process runs in a node, and so has no network.
pub fn is_inside() -> bool {
    env::var_os("IN_NODE").is_some()
}

/// Returns whether the test passed, and the state of the machine while the node still runs.
fn run_in_new_node(
    workbench: &Workbench,
    path: &OsStr,
    variables: &[&str],
) -> Result<(bool, String)> {
    let script = |verb: &str| {
        let mut command = Command::new(script());
        command.arg(verb).env("PATH", path);
        command.env("NODE_DIR", workbench.folder());
        command
    };
    let mut node = workbench.start("node", &mut script("up"))?;
    wait::until("the node", START_TIMEOUT, || match node.check_running() {
        Ok(()) => node.log().contains("the node is ready").then_some(Ok(())),
        Err(error) => Some(Err(error)),
    })??;
    let mut inside = script("run");
    let given = |name: &&str| Some(format!("{name}={}", env::var(name).ok()?));
    inside.arg("env").args(variables.iter().filter_map(given));
    let has_passed = repeat_test(&mut inside)?;
    let state = machine_state()?;
    node.terminate(wait::GENEROUS)?;
    Ok((has_passed, state))
}

/// Runs the current test through `command`, and returns whether it passed.
fn repeat_test(command: &mut Command) -> Result<bool> {
    let thread = thread::current();
    let name = thread.name().context("this is not the thread of a test")?;
    let mut child = command
        .arg(env::current_exe()?)
        .args([name, "--exact", "--include-ignored", "--nocapture"])
        .arg("--format=terse")
        .stdout(Stdio::piped())
        .spawn()
        .context("cannot enter the node")?;
    let mut has_passed = false;
    for line in BufReader::new(child.stdout.take().context("no output")?).lines() {
        let line = line?;
        has_passed |= line.starts_with("test result: ok. 1 passed");
        // Hide the inner result, so that the test is not counted twice.
        if !line.starts_with("test ") {
            eprintln!("{line}");
        }
    }
    Ok(child.wait()?.success() && has_passed)
}

fn machine_state() -> Result<String> {
    let output = Command::new("sh").args(["-c", MACHINE_STATE]).output()?;
    Ok(String::from_utf8(output.stdout)?)
}

fn script() -> PathBuf {
    tools::repository::root().join("tests/node/node.sh")
}

fn output(command: &mut Command) -> Result<String> {
    let output = command.output();
    let output = output.with_context(|| format!("cannot run {command:?}"))?;
    ensure!(output.status.success(), "{command:?}: {output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

impl Node {
    /// Returns the kubeconfig of the cluster's administrator, `kubernetes-super-admin`.
    pub fn admin(&self) -> Kubeconfig {
        Kubeconfig::existing(self.directory.join("super-admin.conf"))
    }

    /// Returns the kubeconfig of a new user, who has no rights yet.
    pub fn user(&self, name: &str) -> Result<Kubeconfig> {
        // A colon would split the path in `KUBECONFIG`.
        let file = format!("user-{}.conf", name.replace(':', "-"));
        let path = self.directory.join(file);
        fs::write(&path, output(Command::new(script()).args(["user", name]))?)?;
        Ok(Kubeconfig::existing(path))
    }

    /// Returns kubectl for the user of a kubeconfig.
    pub fn kubectl(&self, user: &Kubeconfig) -> Kubectl {
        Kubectl::new("kubectl", user, self.directory.join("home"))
    }

    /// Imports the image in an OCI archive.
    pub fn load_image(&self, archive: &Path) -> Result<()> {
        output(Command::new(script()).arg("load").arg(archive)).map(drop)
    }

    /// Gives an image another name.
    pub fn tag_image(&self, image: &str, name: &str) -> Result<()> {
        let tag = ["--namespace", "k8s.io", "images", "tag", image, name];
        output(Command::new("ctr").args(tag)).map(drop)
    }

    /// Restarts the API server with extra flags. Pods keep running.
    pub fn restart_api_server(&self, flags: &[impl AsRef<OsStr>]) -> Result<()> {
        output(Command::new(script()).arg("apiserver").args(flags)).map(drop)
    }

    /// Keeps the logs of the running containers in `log/kept`; the kubelet deletes its own with the Pod.
    pub fn keep_container_logs(&self) -> Result<()> {
        let link = "mkdir -p /var/log/kept; cp -rlf /var/log/pods/. /var/log/kept";
        // A Pod may go while its logs are linked, so the exit status means nothing.
        Command::new("sh").args(["-c", link]).output()?;
        Ok(())
    }
}
