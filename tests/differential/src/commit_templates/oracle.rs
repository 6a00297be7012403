//! Go's `text/template`, in a process of its own.

use anyhow::Result;
use serde::{Deserialize, Serialize};
use testkit::Tool;

use super::{Commit, CommitContext};
use crate::oracle::Program;

/// A running oracle.
#[derive(Debug)]
pub struct Oracle(Program);

#[derive(Serialize)]
struct Question<'a> {
    source: &'a str,
    live: &'a CommitContext,
}

#[derive(Deserialize)]
struct Line {
    text: String,
    #[serde(default)]
    error: String,
}

impl Oracle {
    /// Builds the oracle if it is missing, and starts it.
    pub fn start() -> Result<Self> {
        Program::start(Tool::TemplateOracle, &[]).map(Self)
    }

    /// Renders each template with its commit.
    pub fn render(&mut self, asked: &[(String, Commit)]) -> Result<Vec<Result<String, String>>> {
        let questions: Vec<_> = asked
            .iter()
            .map(|(source, commit)| Question {
                source,
                live: &commit.data,
            })
            .collect();
        let lines: Vec<Line> = self.0.ask(&questions)?;
        let answers = lines.into_iter().map(|line| {
            if line.error.is_empty() {
                Ok(line.text)
            } else {
                Err(line.error)
            }
        });
        Ok(answers.collect())
    }
}
