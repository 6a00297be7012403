//! `cargo xtask image`: the container image as an OCI archive, without a daemon or a base image.
//!
//! The binary is built on this machine instead of in the Dockerfile's build stage; the final stage is the
//! Dockerfile's own, run by buildah.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context, Result, ensure};
use clap::Args;
use toolchain::machine;
use toolchain::repository::root;

use crate::build::{self, succeeds};

/// The directory of licence texts, in the image and in the archives.
pub(crate) const LICENSES: &str = "licenses";
const CHART_IMAGE: &str = concat!("localhost/gitops-reverser:", env!("CARGO_PKG_VERSION"));

/// Build the container image as an OCI archive, without a daemon.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The name of the image; the default is the chart's.
    #[arg(long, default_value = CHART_IMAGE)]
    tag: String,
    /// Where to write the archive [default: target/gitops-reverser.oci.tar].
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Package this binary instead of making a release build.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Package this static Helm 4 instead of installing one with micromamba.
    #[arg(long, value_name = "FILE")]
    helm: Option<PathBuf>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode> {
    ensure!(
        std::env::consts::OS == "linux",
        "the image is made of this machine's libraries, so it needs Linux: use `docker build`"
    );
    machine::find("go").context(
        "Go is needed to fetch the licences of Helm's modules: install it from https://go.dev/dl",
    )?;
    let buildah = machine::install("buildah", "buildah")?;
    let helm = arguments
        .helm
        .clone()
        .map_or_else(toolchain::helm::for_image, Ok)?;
    let binary = build::binary_or_release(arguments.binary.as_deref())?;
    let default = build::target_directory()?.join("gitops-reverser.oci.tar");
    let output = arguments.output.as_ref().unwrap_or(&default);
    build::with_scratch("image", |scratch| {
        package(&buildah, [&binary, &helm], &arguments.tag, output, scratch)
    })?;
    println!("{} holds {}", output.display(), arguments.tag);
    Ok(ExitCode::SUCCESS)
}

/// Packages the binary that the tests use, and puts the archive beside it for the suite `node`.
pub(crate) fn build_for_tests() -> Result<()> {
    let binary = std::env::current_exe()?.with_file_name("gitops-reverser");
    let arguments = Arguments {
        tag: CHART_IMAGE.to_owned(),
        output: Some(binary.with_extension("oci.tar")),
        binary: Some(binary),
        helm: None,
    };
    run(&arguments).map(drop)
}

fn package(
    buildah: &Path,
    [binary, helm]: [&Path; 2],
    tag: &str,
    output: &Path,
    scratch: &Path,
) -> Result<()> {
    let context = scratch.join("build");
    let rootfs = context.join("rootfs");
    succeeds(collect_licenses(&rootfs).arg("helm").arg(helm))?;
    let assemble = root().join("image/rootfs.sh");
    succeeds(Command::new(assemble).args([binary, helm, &rootfs]))?;
    let dockerfile = fs::read_to_string(root().join("Dockerfile"))?;
    let final_stage = dockerfile.rfind("\nFROM ");
    let final_stage = &dockerfile[final_stage.context("the Dockerfile has only one stage")?..];
    fs::write(
        context.join("Dockerfile"),
        final_stage.replace("--from=build ", ""),
    )?;
    let buildah = || with_storage(buildah, scratch);
    let build = ["build", "--isolation", "chroot", "--tag", tag];
    succeeds(buildah().args(build).arg(&context))?;
    let archive = format!("oci-archive:{}:{tag}", output.display());
    succeeds(buildah().args(["push", "--quiet", tag, &archive]))
}

/// Returns the command that copies licence texts to [`LICENSES`] in `parent`. The caller adds their kind.
pub(crate) fn collect_licenses(parent: &Path) -> Command {
    let mut command = Command::new(root().join("image/licenses.sh"));
    command.arg(parent.join(LICENSES));
    command
}

/// Pushes archives of different architectures to a registry as one image index, and writes its digest to a file.
pub(crate) fn push(name: &str, archives: &[PathBuf], digest_file: &Path) -> Result<()> {
    let buildah = machine::install("buildah", "buildah")?;
    build::with_scratch("image", |scratch| {
        let manifest = |arguments: &[&str]| {
            succeeds(
                with_storage(&buildah, scratch)
                    .arg("manifest")
                    .args(arguments),
            )
        };
        manifest(&["create", "index"])?;
        for archive in archives {
            let archive = format!("oci-archive:{}", archive.display());
            manifest(&["add", "index", &archive])?;
        }
        let destination = format!("docker://{name}");
        // With `--digestfile`, buildah 1.28 hides a failed push. So that flag gets a second push, which sends no layers.
        manifest(&["push", "--all", "index", &destination])?;
        let flag = format!("--digestfile={}", digest_file.display());
        manifest(&["push", "--all", &flag, "index", &destination])?;
        let digest = fs::read_to_string(digest_file)?;
        ensure!(!digest.is_empty(), "buildah could not push {name}");
        Ok(())
    })
}

/// Returns a buildah command that keeps its images in `scratch`.
fn with_storage(buildah: &Path, scratch: &Path) -> Command {
    let mut command = Command::new(buildah);
    command.args(["--storage-driver", "vfs", "--root"]);
    command.arg(scratch.join("storage"));
    command
}
