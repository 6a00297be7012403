//! Checks of the image content and of its process.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::Value;
use testkit::Workbench;

use super::pods;
use super::site::Site;

/// The chart's default image.
pub(super) const NAME: &str = concat!("localhost/gitops-reverser:", env!("CARGO_PKG_VERSION"));
pub(super) const CA_ROOTS: &str = "etc/ssl/certs/ca-certificates.crt";
const USER: u32 = 65532;

/// Checks the image in an OCI archive, and returns its CA roots.
pub(super) fn check_archive(archive: &Path) -> Result<String> {
    let workbench = Workbench::new("image")?;
    let (layout, root) = (workbench.path("layout"), workbench.path("root"));
    untar(archive, &layout)?;
    let read = |path: &Path| anyhow::Ok(serde_json::from_slice::<Value>(&fs::read(path)?)?);
    let blob = |descriptor: &Value| {
        let digest = descriptor["digest"].as_str().unwrap();
        layout.join("blobs").join(digest.replace(':', "/"))
    };
    let manifest = read(&blob(&read(&layout.join("index.json"))?["manifests"][0]))?;
    for layer in manifest["layers"].as_array().unwrap() {
        untar(&blob(layer), &root)?;
    }
    let config = read(&blob(&manifest["config"]))?;
    ensure!(
        config["config"]["User"] == format!("{USER}:{USER}"),
        "{config}"
    );
    ensure!(!root.join("bin").exists() && !root.join("usr/bin").exists());
    for file in [
        "LICENSE",
        "rust/std/MIT.txt",
        "helm/std/LICENSE",
        "system/libc6",
    ] {
        ensure!(
            root.join("licenses").join(file).is_file(),
            "no licenses/{file}"
        );
    }
    let roots = fs::read_to_string(root.join(CA_ROOTS))?;
    ensure!(roots.matches("BEGIN CERTIFICATE").count() > 50);
    Ok(roots)
}

fn untar(archive: &Path, directory: &Path) -> Result<()> {
    fs::create_dir_all(directory)?;
    let mut tar = Command::new("tar");
    tar.arg("-xf").arg(archive).arg("-C").arg(directory);
    ensure!(
        tar.status()?.success(),
        "cannot unpack {}",
        archive.display()
    );
    Ok(())
}

/// Checks that the operator is not root, and that it exits cleanly on SIGTERM as process 1 of its container.
pub(super) fn check_process(site: &Site) -> Result<()> {
    let leader = pods::settled_leader(site)?;
    let status = fs::read_to_string(format!("/proc/{}/status", pods::process(&leader)?))?;
    ensure!(
        status.contains(&format!("Uid:\t{USER}\t{USER}")),
        "{status}"
    );
    let code = pods::end_process(site, &leader, "TERM")?;
    ensure!(code == 0, "the operator exited with {code}");
    Ok(())
}
