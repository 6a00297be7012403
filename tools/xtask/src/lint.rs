//! `cargo xtask lint`: the formatters and linters of every language. It builds no test.

use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use toolchain::repository::{cargo, root};
use toolchain::{Tool, Tools, machine};

use crate::build::{self, cargo_succeeds, succeeds};
use crate::report::Report;

pub(crate) fn run() -> Result<ExitCode> {
    machine::install_all(&[&build::COMPILERS[..], &[("shellcheck", "shellcheck")]].concat())?;

    let mut report = Report::default();
    report.stage("format", |_| {
        cargo_succeeds(&["fmt", "--all", "--check"])?;
        go_checks()
    });
    report.stage("shellcheck", |_| shellcheck());
    report.stage("actionlint", |_| actionlint());
    report.stage("clippy", |_| {
        let all = ["clippy", "--workspace", "--all-targets"];
        succeeds(cargo().args(all).args(["--", "-D", "warnings"]))
    });
    report.stage("docs", |_| {
        succeeds(
            cargo()
                .arg("doc")
                .args(build::TEST_FEATURES)
                .args(["--lib", "--bins", "--no-deps", "--document-private-items"])
                .env("RUSTDOCFLAGS", "-D warnings"),
        )
    });
    Ok(report.finish())
}

fn shellcheck() -> Result<()> {
    let scripts = [
        ".ci/run",
        ".github/install-micromamba.sh",
        "image/licenses.sh",
        "image/rootfs.sh",
        "tests/node/node.sh",
    ];
    succeeds(Command::new("shellcheck").args(scripts).current_dir(root()))
}

/// Checks the workflows, and their scripts with the shellcheck on `PATH`.
fn actionlint() -> Result<()> {
    let tools = Tools::ensure(&[Tool::Actionlint])?;
    let mut command = Command::new(tools.path(Tool::Actionlint)?);
    // Without arguments it fails in a copy of the sources that has no `.git`.
    for workflow in root().join(".github/workflows").read_dir()? {
        command.arg(workflow?.path());
    }
    succeeds(command.current_dir(root()))
}

/// Runs gofmt and `go vet` on the Go programs that are our own.
fn go_checks() -> Result<()> {
    let directory = root().join("tests");
    let unformatted = Command::new("gofmt").arg("-l").arg(&directory).output();
    let unformatted = unformatted.context("cannot run gofmt")?;
    anyhow::ensure!(
        unformatted.status.success() && unformatted.stdout.is_empty(),
        "run gofmt -w on {}",
        String::from_utf8_lossy(&unformatted.stdout)
    );
    for tool in [
        Tool::YamlOracle,
        Tool::KustomizeOracle,
        Tool::TemplateOracle,
        Tool::Informer,
    ] {
        succeeds(&mut toolchain::go_vet(tool)?)?;
    }
    Ok(())
}
