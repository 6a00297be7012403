//! Commands that run the operator's planner on a directory, without a cluster or network.
//!
//! `analyze` checks a folder and its subfolders. `plan` shows what mirroring the given objects would change, and
//! applies it with `--write`. Both call the operator's planner, so their results match the operator's.
//!
//! Reading order: `arguments`, `disk` (files), `objects` (input objects), `question` (validated options), `plan`,
//! `analyze`, `report` and `explained` (JSON).

mod analyze;
pub mod arguments;
mod disk;
mod explained;
mod objects;
mod plan;
mod question;
mod recursion;
mod report;

use std::io::{self, Write as _};
use std::process::ExitCode;

pub use arguments::{Analyze, Plan};

/// Exit code for a runtime failure.
pub const FAILED: u8 = 1;

/// Exit code for an invalid command line or environment.
pub const WRONG_INPUT: u8 = 2;

/// Something is refused; the rest is done.
const REFUSED: u8 = 3;

/// How a command ended, when it could do its work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Fine,
    Refused,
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

/// Runs `analyze`.
pub fn analyze(arguments: &Analyze) -> ExitCode {
    exit(analyze::run(arguments))
}

/// Runs `plan`.
pub fn plan(arguments: &Plan) -> ExitCode {
    exit(plan::run(arguments))
}

/// Returns the JSON schema of each command's report.
pub fn report_schemas() -> [(&'static str, serde_json::Value); 2] {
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
    ]
}

fn exit(result: Result<Verdict, Problem>) -> ExitCode {
    let code = match result {
        Ok(Verdict::Fine) => return ExitCode::SUCCESS,
        Ok(Verdict::Refused) => REFUSED,
        Err(Problem::Input(problems)) => {
            for problem in problems {
                complain(&problem);
            }
            WRONG_INPUT
        }
        Err(Problem::Failure(error)) => {
            complain(&format!("failed: {error:#}"));
            FAILED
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
    drop(writeln!(out, "{text}"));
}
