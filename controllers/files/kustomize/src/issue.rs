//! Reasons why a kustomization cannot be rendered, classified by feature.

use std::fmt;

use model::files::ReadError;
use model::{Actor, IssueKind, Location, Refusal, RefusalCode, RefusalScope, RepoPath};

/// The kustomize feature that prevents rendering.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Feature {
    /// The file is not a kustomization that kustomize would read.
    Unparseable,
    /// An invalid `images:` entry.
    Images,
    /// An invalid `replicas:` entry.
    Replicas,
    /// A patch file that is missing or lies outside of the repository.
    PatchesOutsideTree,
    /// Any other reason for which kustomize would not build it.
    RenderFailed,
    /// An inline patch whose escapes make it longer than it is written.
    PatchesInline,
    /// A JSON 6902 patch that changes the type of an object.
    PatchesJson6902,
    /// A remote reference that is no resource, or that kustomize cannot fetch.
    RemoteBase,
    /// Another field, by its own key.
    Field(&'static str),
}

impl Feature {
    /// Returns the name that messages use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unparseable => "unparseable",
            Self::Images => "images",
            Self::Replicas => "replicas",
            Self::PatchesOutsideTree => "patches-outside-tree",
            Self::RenderFailed => "render-failed",
            Self::PatchesInline => "patches-inline",
            Self::PatchesJson6902 => "patches-json6902",
            Self::RemoteBase => "remote-base",
            Self::Field(key) => key,
        }
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// One reason for which a kustomization is not rendered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Issue {
    /// The location of the cause.
    pub at: Location,
    /// The feature involved.
    pub feature: Feature,
    /// Who can fix it.
    pub actor: Actor,
    /// Description of the problem.
    pub message: String,
    /// How to fix it.
    pub remedy: String,
}

impl Issue {
    /// Creates an issue that can be fixed by editing the files.
    pub(crate) fn of_author(
        feature: Feature,
        at: Location,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self {
            at,
            feature,
            actor: Actor::Author,
            message: message.into(),
            remedy: remedy.into(),
        }
    }

    /// Creates an issue for something that kustomize builds and the operator does not.
    pub(crate) fn unsupported(
        feature: Feature,
        at: Location,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Self {
        Self {
            actor: Actor::Nobody,
            ..Self::of_author(feature, at, message, remedy)
        }
    }

    /// Returns the issue as a refusal of the folder.
    pub fn refusal(&self) -> Refusal {
        Refusal {
            code: RefusalCode::UnsupportedContent,
            issue: Some(IssueKind::UnsupportedKustomize),
            scope: RefusalScope::Folder,
            object: None,
            at: Some(self.at.clone()),
            actor: self.actor,
            message: format!("{}: {}", self.feature, self.message),
            remedy: self.remedy.clone(),
            waits: false,
            yields_to: None,
            fields: Vec::new(),
        }
    }
}

impl fmt::Display for Issue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.refusal().fmt(f)
    }
}

/// Why a build failed.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The files cannot be rendered. Contains every issue found, at least one.
    #[error("the kustomization is not rendered: {}", listed(.0))]
    Refused(Vec<Issue>),
    /// A file could not be read; the next try may succeed.
    #[error("a file of the build cannot be read")]
    Unreadable(#[from] ReadError),
}

impl From<Issue> for BuildError {
    fn from(issue: Issue) -> Self {
        Self::Refused(vec![issue])
    }
}

impl From<Box<Issue>> for BuildError {
    fn from(issue: Box<Issue>) -> Self {
        Self::from(*issue)
    }
}

fn listed(issues: &[Issue]) -> String {
    let issues: Vec<String> = issues.iter().map(Issue::to_string).collect();
    issues.join(", ")
}

/// Names a place in a file.
pub(crate) fn location(path: &RepoPath, line: u32, field: Option<String>) -> Location {
    Location {
        path: path.clone(),
        line: Some(line),
        field,
    }
}
