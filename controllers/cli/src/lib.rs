//! Commands that run the operator's planner on a directory, so that their results match the operator's.
//!
//! `analyze` checks a folder and its subfolders, and `plan` shows what mirroring the given objects would change; neither
//! needs a cluster. `diff`, `pull` and `init` use the user's kubeconfig (`cluster`) and working copy (`checkout`).
//! `save`, `pause` and `status` plan nothing: they ask the operator to commit, not to, or what it does. `undo` and
//! `repeat` edit an object from its record. `check` tests the installation.
//!
//! Reading order: `commands`, `arguments`, `disk` and `write` (files), `objects` (input objects), `plan_inputs`
//! (validated options), `plan`, `analyze`, `report` and `explained` (JSON), then `pull` (also `diff`) and `init`.
//! `charts` adds Helm to the commands that plan; `progress` and `interrupt` deal with the terminal.

mod analyze;
pub mod arguments;
mod charts;
mod check;
mod checkout;
mod cluster;
pub mod commands;
mod completion;
mod coverage;
mod deployments;
mod disk;
mod explained;
mod field_names;
mod init;
mod interrupt;
mod key_service;
mod objects;
mod operator;
mod own_cluster;
pub mod panic_hook;
mod parts;
mod pause;
mod plan;
mod plan_inputs;
mod progress;
mod prompt;
mod pull;
mod report;
mod result;
mod save;
mod status;
mod terminal;
#[cfg(test)]
mod test_changes;
mod undo;
pub mod version;
mod views;
mod write;

use std::io::{self, Write as _};
use std::process::ExitCode;

/// Exit code for a runtime failure.
pub const FAILED: u8 = 1;

/// Exit code for an invalid command line or environment.
const WRONG_INPUT: u8 = 2;

/// Something is refused; the rest is done.
const REFUSED: u8 = 3;

/// `diff` found differences, as with `kubectl diff`.
const DIFFERENT: u8 = 1;

/// A runtime failure of `diff` or `pull`.
const COMPARISON_FAILED: u8 = 4;

/// A type could not be listed; the rest is done.
const INCOMPLETE: u8 = 5;

/// `save` cannot tell whether the edits are in Git, or the user of `init --apply` has not resumed the target.
const UNCONFIRMED: u8 = 4;

/// `save` found no pending edit.
const NOTHING_PENDING: u8 = 5;

/// How a command ended, when it could do its work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Exit {
    Fine,
    /// Some of it has failed, and the errors are printed.
    Failed,
    Different,
    Refused,
    Incomplete,
    Unconfirmed,
    NothingPending,
}

/// Why a command could not do its work.
#[derive(Debug)]
enum Problem {
    /// Invalid input, with one message per problem.
    Input(Vec<String>),
    /// An I/O or internal error.
    Failure(anyhow::Error),
}

impl From<anyhow::Error> for Problem {
    fn from(error: anyhow::Error) -> Self {
        Self::Failure(error)
    }
}

impl From<String> for Problem {
    fn from(problem: String) -> Self {
        Self::Input(vec![problem])
    }
}

/// Returns the JSON schema of each command's report.
pub fn report_schemas() -> [(&'static str, serde_json::Value); 6] {
    let mut generator = schemars::generate::SchemaSettings::default()
        .for_serialize()
        .with(|settings| settings.inline_subschemas = true)
        .into_generator();
    [
        (
            "analyze",
            generator.root_schema_for::<report::AnalyzeReport>().into(),
        ),
        (
            "plan",
            generator.root_schema_for::<report::PlanReport>().into(),
        ),
        (
            "diff",
            generator.root_schema_for::<report::DiffReport>().into(),
        ),
        (
            "pull",
            generator.root_schema_for::<report::PullReport>().into(),
        ),
        ("check", generator.root_schema_for::<check::Report>().into()),
        (
            "status",
            generator.root_schema_for::<status::StatusReport>().into(),
        ),
    ]
}

fn exit(result: Result<Exit, Problem>, failed: u8) -> ExitCode {
    let code = match result {
        Ok(Exit::Fine) => return ExitCode::SUCCESS,
        Ok(Exit::Failed) => failed,
        Ok(Exit::Different) => DIFFERENT,
        Ok(Exit::Refused) => REFUSED,
        Ok(Exit::Incomplete) => INCOMPLETE,
        Ok(Exit::Unconfirmed) => UNCONFIRMED,
        Ok(Exit::NothingPending) => NOTHING_PENDING,
        Err(Problem::Input(problems)) => {
            for problem in problems {
                complain(&problem);
            }
            WRONG_INPUT
        }
        Err(Problem::Failure(error)) => {
            complain(&format!("failed: {error:#}"));
            failed
        }
    };
    ExitCode::from(code)
}

/// Writes to standard output. A reader that went away, as `head` does, is no failure.
fn print(text: &str) -> Result<(), Problem> {
    let mut out = io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(anyhow::Error::new(error)
            .context("cannot write the output")
            .into()),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Writes a line to standard error, ignoring failures because they cannot be reported.
pub fn complain(text: &str) {
    let mut out = std::io::stderr().lock();
    let text = terminal::width(&out).map_or_else(
        || text.to_owned(),
        |width| terminal::wrap_prose(text, width),
    );
    drop(writeln!(out, "{text}"));
}
