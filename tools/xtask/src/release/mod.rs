//! `cargo xtask release`: the steps of the release workflow.

mod krew;

use std::env::consts::{ARCH, OS};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context, Result, ensure};
use clap::Subcommand;
use toolchain::repository::root;
use toolchain::{Tool, Tools};

use crate::build::{self, succeeds};
use crate::image;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const CHART: &str = "charts/gitops-reverser";
const OPERATOR: &str = "gitops-reverser";
const PLUGIN: &str = "kubectl-reverser";
const LICENSE: &str = "LICENSE";
const CHECKSUMS: &str = "SHA256SUMS";

#[derive(Debug, Subcommand)]
pub(crate) enum Step {
    /// Check that a Git tag, the workspace and the chart have the same version.
    Check { tag: String },
    /// Build and archive the operator and the plugin for this machine's platform.
    Binary {
        /// Package this operator, and the kubectl-reverser beside it, instead of making a release build.
        #[arg(long, value_name = "FILE")]
        binary: Option<PathBuf>,
    },
    /// Package the chart.
    Chart {
        /// The default of `image.repository`.
        repository: String,
        /// The chart's home and source, such as `https://github.com/OWNER/REPO`.
        #[arg(long)]
        url: Option<String>,
    },
    /// Write the Krew manifest for the archives in target/dist.
    Krew {
        /// The repository that has the release, such as `https://github.com/OWNER/REPO`.
        url: String,
    },
    /// Write SHA256SUMS for the files in target/dist.
    Checksums,
    /// Push one image for several architectures, tagged with the version. Its digest goes to target/image-digest.
    PushImage {
        /// Such as registry.example.com/gitops-reverser.
        repository: String,
        /// OCI archives, one for each architecture.
        #[arg(required = true)]
        archives: Vec<PathBuf>,
    },
}

pub(crate) fn run(step: &Step) -> Result<ExitCode> {
    let dist = build::target_directory()?.join("dist");
    fs::create_dir_all(&dist).with_context(|| format!("cannot create {}", dist.display()))?;
    match step {
        Step::Check { tag } => check_versions(tag, &chart_file("Chart.yaml")?),
        Step::Binary { binary } => match binary {
            Some(binary) => archive(binary, &dist),
            None => archive(&build_binaries()?, &dist),
        },
        Step::Chart { repository, url } => package_chart(repository, url.as_deref(), &dist),
        Step::Krew { url } => {
            let manifest = krew::manifest(url, VERSION, &checksums(&dist)?)?;
            write(&dist.join(krew::FILE), &manifest)
        }
        Step::Checksums => write(&dist.join(CHECKSUMS), &checksums(&dist)?),
        Step::PushImage {
            repository,
            archives,
        } => {
            let digest_file = build::target_directory()?.join("image-digest");
            image::push(&format!("{repository}:{VERSION}"), archives, &digest_file)
        }
    }?;
    Ok(ExitCode::SUCCESS)
}

fn chart_file(name: &str) -> Result<String> {
    fs::read_to_string(root().join(CHART).join(name))
        .with_context(|| format!("cannot read {CHART}/{name}"))
}

fn check_versions(tag: &str, chart: &str) -> Result<()> {
    ensure!(
        tag.strip_prefix('v') == Some(VERSION),
        "the tag {tag} does not match the version in Cargo.toml: expected v{VERSION}"
    );
    for key in ["version", "appVersion"] {
        let expected = format!("{key}: {VERSION}");
        ensure!(
            chart.lines().any(|line| line == expected),
            "{CHART}/Chart.yaml does not match Cargo.toml: set `{expected}`"
        );
    }
    Ok(())
}

/// Builds both binaries at once, so that they share their dependencies. Returns the operator's path.
fn build_binaries() -> Result<PathBuf> {
    build::cargo_succeeds(&[
        "build",
        "--locked",
        "--release",
        "-p",
        OPERATOR,
        "-p",
        PLUGIN,
    ])?;
    Ok(build::target_directory()?.join("release").join(OPERATOR))
}

fn archive(operator: &Path, dist: &Path) -> Result<()> {
    let architecture = match ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    let output = dist.join(format!(
        "gitops-reverser-{VERSION}-{OS}-{architecture}.tar.gz"
    ));
    build::with_scratch("archive", |scratch| {
        for (name, binary) in [
            (OPERATOR, operator),
            (PLUGIN, &operator.with_file_name(PLUGIN)),
        ] {
            fs::copy(binary, scratch.join(name))
                .with_context(|| format!("cannot copy {}", binary.display()))?;
            // The tests run on one platform only; this shows that the binary at least starts on the others.
            succeeds(Command::new(scratch.join(name)).arg("--version"))?;
        }
        fs::copy(root().join(LICENSE), scratch.join(LICENSE))?;
        succeeds(image::collect_licenses(scratch).arg("rust"))?;
        succeeds(
            Command::new("tar")
                .arg("-czf")
                .arg(&output)
                .args([OPERATOR, PLUGIN, LICENSE, image::LICENSES])
                // Keeps the tar of macOS from adding `._` files.
                .env("COPYFILE_DISABLE", "1")
                .current_dir(scratch),
        )
    })?;
    println!("wrote {}", output.display());
    Ok(())
}

fn package_chart(repository: &str, url: Option<&str>, dist: &Path) -> Result<()> {
    let mut metadata = chart_file("Chart.yaml")?;
    metadata.extend(url.map(|url| format!("home: {url:?}\nsources: [{url:?}]\n")));
    let values = with_repository(&chart_file("values.yaml")?, repository)?;
    let tools = Tools::ensure(&[Tool::Helm])?;
    build::with_scratch("chart", |scratch| {
        let copy = scratch.join("gitops-reverser");
        succeeds(
            Command::new("cp")
                .arg("-R")
                .arg(root().join(CHART))
                .arg(&copy),
        )?;
        fs::write(copy.join("Chart.yaml"), metadata)?;
        fs::write(copy.join("values.yaml"), values)?;
        fs::copy(root().join(LICENSE), copy.join(LICENSE))?;
        let mut helm = Command::new(tools.path(Tool::Helm)?);
        succeeds(helm.args(["package", "--destination"]).arg(dist).arg(copy))
    })
}

/// Replaces the local image in the chart's values.
fn with_repository(values: &str, repository: &str) -> Result<String> {
    const LOCAL: &str = "repository: localhost/gitops-reverser";
    ensure!(
        values.contains(LOCAL),
        "{CHART}/values.yaml has no line `{LOCAL}` to replace"
    );
    Ok(values.replace(LOCAL, &format!("repository: {repository}")))
}

/// Returns what `shasum` prints for the files of a release.
fn checksums(dist: &Path) -> Result<String> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dist)? {
        names.push(entry?.file_name());
    }
    names.retain(|name| name != CHECKSUMS);
    names.sort();
    ensure!(
        !names.is_empty(),
        "{} is empty: run `cargo xtask release binary` first",
        dist.display()
    );
    // Linux and macOS both have shasum.
    let output = Command::new("shasum")
        .args(["--algorithm", "256"])
        .args(names)
        .stderr(Stdio::inherit())
        .current_dir(dist)
        .output()
        .context("cannot run shasum")?;
    ensure!(
        output.status.success(),
        "shasum ended with {}",
        output.status
    );
    Ok(String::from_utf8(output.stdout)?)
}

fn write(path: &Path, text: &str) -> Result<()> {
    fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tag_and_the_chart_must_have_the_version_of_the_workspace() {
        let (tag, chart) = (format!("v{VERSION}"), chart_file("Chart.yaml").unwrap());
        check_versions(&tag, &chart).unwrap();
        assert!(check_versions("v0.0.0", &chart).is_err());
        for key in ["version: ", "appVersion: "] {
            let other = chart.replace(key, &format!("{key}9"));
            let error = check_versions(&tag, &other).unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        }
    }

    #[test]
    fn the_packaged_chart_names_the_pushed_image() {
        let values = chart_file("values.yaml").unwrap();
        let values = with_repository(&values, "example.com/reverser").unwrap();
        assert!(values.contains("\n  repository: example.com/reverser\n"));
        assert!(with_repository("image: {}", "example.com/reverser").is_err());
    }
}
