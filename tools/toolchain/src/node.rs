//! The programs of the one-node cluster in `tests/node`, from Debian and conda-forge.

use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::{cache_folder, machine};

/// Programs, and the Debian packages that have them.
const DEBIAN: [(&str, &str); 10] = [
    ("containerd", "containerd"),
    ("crun", "crun"),
    ("/usr/lib/cni/ptp", "containernetworking-plugins"),
    ("iptables", "iptables"),
    ("conntrack", "conntrack"),
    ("ip", "iproute2"),
    ("buildah", "buildah"),
    ("catatonit", "catatonit"),
    ("pgrep", "procps"),
    ("nsenter", "util-linux"),
];

const CONDA_FORGE: [&str; 4] = [
    "kubernetes=1.34.3",
    "kubernetes-helm=4.2.0",
    "etcd=3.4.16",
    "coredns=1.8.4",
];

/// Installs what is missing, and returns the value of `PATH` that finds the node's programs first.
pub fn install() -> Result<OsString> {
    ensure!(
        machine::is_root(),
        "the node needs root, to map user IDs into its namespaces: run this suite as root"
    );
    let programs = conda_environment()?.join("bin");
    machine::install_all(&DEBIAN)?;
    let inherited = env::var_os("PATH").unwrap_or_default();
    env::join_paths([programs].into_iter().chain(env::split_paths(&inherited)))
        .context("a directory of PATH has a colon in its name")
}

/// Returns the directory with the conda-forge packages, after creating it if it is missing or has other versions.
fn conda_environment() -> Result<PathBuf> {
    let prefix = cache_folder()?.join("node");
    let lock = File::create(prefix.with_extension("lock"))?;
    lock.lock().context("cannot lock the node's programs")?;
    // Written last, so that an interrupted installation is repeated.
    let (stamp, packages) = (prefix.join("packages"), CONDA_FORGE.join(" "));
    if fs::read_to_string(&stamp).is_ok_and(|installed| installed == packages) {
        return Ok(prefix);
    }
    let micromamba = machine::find("micromamba").with_context(|| {
        format!("micromamba is needed to install {packages} from conda-forge: put it on PATH")
    })?;
    if prefix.exists() {
        fs::remove_dir_all(&prefix)
            .with_context(|| format!("cannot remove {}", prefix.display()))?;
    }
    let status = Command::new(micromamba)
        .args(["create", "--yes", "--quiet"])
        .args(["--override-channels", "--channel", "conda-forge"])
        .arg("--prefix")
        .arg(&prefix)
        .args(CONDA_FORGE)
        .status()
        .context("cannot run micromamba")?;
    ensure!(status.success(), "micromamba could not install {packages}");
    fs::write(&stamp, packages).with_context(|| format!("cannot write {}", stamp.display()))?;
    Ok(prefix)
}
