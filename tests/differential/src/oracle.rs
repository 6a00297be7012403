//! The YAML parser that Kubernetes uses, as a subprocess.

use std::io::{BufRead, BufReader, BufWriter, Write};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::thread;

use anyhow::{Context, Result, bail};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use testkit::{Tool, Tools};

#[derive(Debug)]
pub struct Oracle(Program);

/// The oracle's parse result.
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    /// Documents without duplicate keys.
    Strict(Vec<Value>),
    /// Documents with a duplicate key, possibly through a merge key.
    Lenient(Vec<Value>),
    /// A parse error.
    Unreadable(String),
}

impl Answer {
    /// Returns the documents, where there are any.
    pub fn documents(&self) -> Option<&[Value]> {
        match self {
            Self::Strict(documents) | Self::Lenient(documents) => Some(documents),
            Self::Unreadable(_) => None,
        }
    }
}

#[derive(Deserialize)]
struct Line {
    documents: Option<Vec<Value>>,
    strict: bool,
    #[serde(default)]
    error: String,
}

impl Oracle {
    /// Builds the oracle if it is missing, and starts it.
    pub fn start() -> Result<Self> {
        Program::start(Tool::YamlOracle, &[]).map(Self)
    }

    /// Asks about some texts and returns the answers in the same order.
    pub fn ask(&mut self, texts: &[&str]) -> Result<Vec<Answer>> {
        let answers: Vec<Line> = self.0.ask(texts)?;
        let answers = answers.into_iter().map(|line| match line.documents {
            Some(documents) if line.strict => Answer::Strict(documents),
            Some(documents) => Answer::Lenient(documents),
            None => Answer::Unreadable(line.error),
        });
        Ok(answers.collect())
    }
}

/// A subprocess that answers each JSON line with one line. It is killed on drop.
#[derive(Debug)]
pub(crate) struct Program {
    process: Child,
    questions: BufWriter<ChildStdin>,
    answers: BufReader<ChildStdout>,
}

impl Program {
    /// Builds a program if it is missing, and starts it. It inherits no environment.
    pub(crate) fn start(tool: Tool, arguments: &[&str]) -> Result<Self> {
        let tools = Tools::ensure(&[tool])?;
        let mut process = Command::new(tools.path(tool)?)
            .args(arguments)
            .env_clear()
            .env("GOGC", "800")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .with_context(|| format!("cannot start {tool}"))?;
        let questions = process.stdin.take().context("the oracle has no input")?;
        let answers = process.stdout.take().context("the oracle has no output")?;
        Ok(Self {
            process,
            questions: BufWriter::new(questions),
            answers: BufReader::new(answers),
        })
    }

    /// Asks some questions and returns the answers in the same order.
    pub(crate) fn ask<Question, Answer>(&mut self, asked: &[Question]) -> Result<Vec<Answer>>
    where
        Question: Serialize + Sync,
        Answer: DeserializeOwned,
    {
        let Self {
            questions, answers, ..
        } = self;
        // Write from another thread, or full pipe buffers would deadlock.
        thread::scope(|scope| {
            let writer = scope.spawn(move || -> Result<()> {
                for question in asked {
                    serde_json::to_writer(&mut *questions, question)?;
                    questions.write_all(b"\n")?;
                }
                questions.flush().context("cannot write to the oracle")
            });
            let answers = asked.iter().map(|_| answer(answers)).collect();
            match writer.join() {
                Ok(written) => written.and(answers),
                Err(_) => bail!("the thread that asks the oracle panicked"),
            }
        })
    }
}

fn answer<Answer: DeserializeOwned>(from: &mut BufReader<ChildStdout>) -> Result<Answer> {
    let mut line = String::new();
    from.read_line(&mut line)
        .context("cannot read the oracle's answer")?;
    if line.is_empty() {
        bail!("the oracle ended without an answer");
    }
    serde_json::from_str(&line).context("the oracle's answer is not JSON")
}

impl Drop for Program {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}
