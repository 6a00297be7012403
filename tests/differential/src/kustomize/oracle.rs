//! Kustomize's own library, in a process of its own.

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use testkit::Tool;

use super::archive::Files;
use crate::oracle::Program;

/// A version of kustomize.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    /// 5.8.1, which our renderer follows.
    Followed,
    /// 5.5.0.
    Older,
}

/// A running oracle.
#[derive(Debug)]
pub struct Oracle(Program);

/// A folder to build.
#[derive(Debug, Clone, Serialize)]
struct Question<'a> {
    #[serde(serialize_with = "encoded")]
    files: &'a Files,
    folder: &'a str,
    unrestricted: bool,
}

/// The built objects in accumulation order, or the build error.
pub type Answer = Result<Vec<Value>, String>;

#[derive(Deserialize)]
struct Line {
    objects: Option<Vec<Value>>,
    #[serde(default)]
    error: String,
}

impl Oracle {
    /// Builds the oracle if it is missing, and starts it.
    pub fn start(version: Version) -> Result<Self> {
        let tool = match version {
            Version::Followed => Tool::KustomizeOracle,
            Version::Older => Tool::KustomizeOracle55,
        };
        Program::start(tool, &[]).map(Self)
    }

    /// Builds folders without load restrictions. Line breaks in base64 values are removed, as by the API server.
    pub fn build<'f>(
        &mut self,
        folders: impl IntoIterator<Item = (&'f Files, &'f str)>,
    ) -> Result<Vec<Answer>> {
        self.build_with(folders, true)
    }

    /// Builds folders with kustomize's default load restrictions.
    pub fn build_restricted<'f>(
        &mut self,
        folders: impl IntoIterator<Item = (&'f Files, &'f str)>,
    ) -> Result<Vec<Answer>> {
        self.build_with(folders, false)
    }

    fn build_with<'f>(
        &mut self,
        folders: impl IntoIterator<Item = (&'f Files, &'f str)>,
        unrestricted: bool,
    ) -> Result<Vec<Answer>> {
        let questions: Vec<Question> = folders
            .into_iter()
            .map(|(files, folder)| Question {
                files,
                folder,
                unrestricted,
            })
            .collect();
        let lines: Vec<Line> = self.0.ask(&questions)?;
        let mut answers: Vec<Answer> = lines
            .into_iter()
            .map(|line| line.objects.ok_or(line.error))
            .collect();
        let objects = answers.iter_mut().flatten().flatten();
        objects.for_each(without_line_breaks);
        Ok(answers)
    }
}

/// Serializes file contents as base64, as Go expects for `[]byte`.
fn encoded<S: Serializer>(files: &Files, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(
        files
            .iter()
            .map(|(path, content)| (path, STANDARD.encode(content))),
    )
}

/// Takes out the line breaks that kustomize puts into long binary values and the API server takes out again.
fn without_line_breaks(object: &mut Value) {
    let field = if object["kind"] == "Secret" {
        "data"
    } else {
        "binaryData"
    };
    let Some(Value::Object(binary)) = object.get_mut(field) else {
        return;
    };
    for value in binary.values_mut() {
        if let Value::String(text) = value {
            text.retain(|char| char != '\n');
        }
    }
}
