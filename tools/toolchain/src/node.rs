//! The programs of the one-node cluster in `tests/node`, from Debian and conda-forge.

use std::env;
use std::ffi::OsString;

use anyhow::{Context, Result, ensure};

use crate::{cache_folder, conda, machine};

/// Programs, and the Debian packages that have them.
const DEBIAN: [(&str, &str); 11] = [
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
    ("age-keygen", "age"),
];

const CONDA_FORGE: [&str; 5] = [
    "kubernetes=1.34.3",
    crate::helm::IMAGE_PACKAGE,
    "etcd=3.4.16",
    "coredns=1.8.4",
    "prometheus=2.34.0",
];

/// Installs what is missing, and returns the value of `PATH` that finds the node's programs first.
pub fn install() -> Result<OsString> {
    ensure!(
        machine::is_root(),
        "the node needs root, to map user IDs into its namespaces: run this suite as root"
    );
    let prefix = cache_folder()?.join("node");
    conda::install(
        machine::find("micromamba").as_deref(),
        &prefix,
        &CONDA_FORGE,
    )?;
    let programs = prefix.join("bin");
    machine::install_all(&DEBIAN)?;
    let inherited = env::var_os("PATH").unwrap_or_default();
    env::join_paths([programs].into_iter().chain(env::split_paths(&inherited)))
        .context("a directory of PATH has a colon in its name")
}
