//! `cargo xtask bench`: prints what [`planning`], pushing ([`publish`]) and the [`running`] operator cost, and how well
//! [`credentials`] are recognized.
#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a development command runs other programs and writes to the terminal"
)]

mod credentials;
mod planning;
mod publish;
mod running;

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use clap::{Parser, value_parser};

use running::{admission, diff, folder, helm, load, operator, program_or_build, scale, values};
use toolchain::{Tool, Tools};

/// Measure what planning costs in folders of growing size.
#[derive(Debug, Parser)]
#[command(
    bin_name = "cargo xtask bench",
    after_help = "--suite NAME measures with the fixtures of the tests instead: flux, argocd, applications, authors, capture, pull-requests or views."
)]
struct Arguments {
    /// Measure what it costs to commit and push instead, beside the `git` command line.
    #[arg(long, conflicts_with_all = ["operator", "load"])]
    git: bool,
    /// Measure the whole running operator instead, between a real API server and a real Git server.
    #[arg(long, conflicts_with = "load")]
    operator: bool,
    /// Measure the whole running operator under load instead: a first mirror, and many edits at once.
    #[arg(long)]
    load: bool,
    /// Measure the operator in a large installation instead: 5,000 and 50,000 objects, or as many as `--documents` says.
    #[arg(long, conflicts_with_all = ["git", "operator", "load"])]
    scale: bool,
    /// Measure what the admission webhook adds to a patch, and to the operator at 100 edits a second, instead.
    #[arg(long, conflicts_with_all = ["git", "operator", "load", "scale", "documents", "part", "in_process"])]
    admission: bool,
    /// Measure `diff` of 5,000 objects instead, beside `kubectl get -o yaml` and `kubectl diff`, and above 30 and 300 builds.
    #[arg(long, conflicts_with_all = ["git", "operator", "load", "scale", "admission", "part", "in_process"])]
    diff: bool,
    /// Measure `diff --helm` of 100 releases instead, or as many as `--documents` says, of which one is edited.
    /// With `--operator`, measure the operator's edits of their values.
    #[arg(long, conflicts_with_all = ["git", "layout", "load", "scale", "admission", "diff", "part", "in_process"])]
    helm: bool,
    /// Measure how many credentials of a list are recognized instead. With directories, list the alarms in their manifests.
    #[arg(long, value_name = "DIRECTORY", num_args = 0.., exclusive = true)]
    credentials: Option<Vec<PathBuf>>,
    /// The rate of edits in the large installation.
    #[arg(long, requires = "scale", default_value_t = 100, value_parser = value_parser!(u32).range(1..))]
    edits_per_second: u32,
    /// How long those edits go on.
    #[arg(long, requires = "scale", default_value_t = 60, value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Measure it with this many documents only.
    #[arg(long)]
    documents: Vec<usize>,
    /// Measure it with the documents spread like this only.
    #[arg(long, requires = "operator")]
    layout: Vec<folder::Layout>,
    /// Measure this program, such as that of another commit, instead of building one.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Measure only this part of planning.
    #[arg(long, conflicts_with_all = ["git", "operator", "load", "scale"])]
    part: Option<planning::Part>,
    /// Measure planning or pushing in this process, instead of building an optimised one.
    #[arg(long, conflicts_with_all = ["operator", "load", "scale"])]
    in_process: bool,
}

fn main() -> ExitCode {
    toolchain::exit_code(run(&Arguments::parse()).map(|()| ExitCode::SUCCESS))
}

fn run(arguments: &Arguments) -> Result<()> {
    if let Some(directories) = &arguments.credentials {
        return credentials::run(directories);
    }
    let (documents, program) = (&arguments.documents, arguments.program.as_deref());
    if arguments.operator
        || arguments.scale
        || arguments.admission
        || arguments.diff
        || arguments.helm
        || arguments.load
    {
        Tools::announce(&[Tool::Etcd, Tool::KubeApiserver, Tool::Kubectl])?;
    }
    if arguments.operator && arguments.helm {
        values::run(documents, program)
    } else if arguments.operator {
        operator::run(documents, &arguments.layout, program)
    } else if arguments.scale {
        let edits = scale::Edits {
            per_second: arguments.edits_per_second,
            seconds: arguments.seconds,
        };
        scale::run(documents, edits, program)
    } else if arguments.admission {
        admission::run(program)
    } else if arguments.diff {
        diff::run(documents, program)
    } else if arguments.helm {
        helm::run(documents, program)
    } else if arguments.load {
        load::run(documents, program)
    } else if !arguments.in_process {
        let mut optimised = Command::new(program_or_build(program, "bench")?);
        optimised
            .args(std::env::args_os().skip(1))
            .arg("--in-process");
        Err(optimised.exec()).context("cannot run the optimised benchmark")
    } else if arguments.git {
        publish::run(documents)
    } else {
        planning::run(arguments.part, documents)
    }
}
