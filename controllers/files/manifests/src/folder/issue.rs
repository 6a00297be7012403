//! Constructors for folder-level refusals, each with a location and a remedy.

use model::{Actor, IssueKind, Location, Refusal, RefusalCode, RefusalScope, RepoPath, Unusable};

use model::ignore;

/// Makes a refusal of the whole folder.
pub(crate) fn folder_issue(
    issue: IssueKind,
    path: &RepoPath,
    line: Option<u32>,
    actor: Actor,
    message: impl Into<String>,
    remedy: impl Into<String>,
) -> Refusal {
    Refusal {
        code: RefusalCode::UnsupportedContent,
        issue: Some(issue),
        scope: RefusalScope::Folder,
        object: None,
        at: Some(Location {
            path: path.clone(),
            line,
            field: None,
        }),
        actor,
        message: message.into(),
        remedy: remedy.into(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Reports a file with an invalid path; `folder` is its directory, unless that is the repository root.
pub(crate) fn unusable(folder: Option<RepoPath>, one: &Unusable) -> Refusal {
    Refusal {
        code: RefusalCode::UnsupportedContent,
        issue: Some(IssueKind::ForeignFile),
        scope: RefusalScope::Folder,
        object: None,
        at: folder.map(|path| Location {
            path,
            line: None,
            field: None,
        }),
        actor: Actor::Author,
        message: format!("\"{}\" cannot be read: {}", one.escaped(), one.rule),
        remedy: "rename the file, or move it out of the folder".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Reports a pattern that makes the ignore rules useless.
pub(crate) fn invalid_rules(path: &RepoPath, problem: ignore::Problem) -> Refusal {
    Refusal {
        code: RefusalCode::IgnoreShadowsManagedPath,
        ..folder_issue(
            IssueKind::IgnoreShadowsManaged,
            path,
            Some(problem.line),
            Actor::Author,
            format!("the pattern {:?} {}", problem.pattern, problem.message),
            "list only the paths to ignore",
        )
    }
}

/// Names the field that an issue is about.
pub(crate) fn with_field(mut refusal: Refusal, field: &str) -> Refusal {
    if let Some(at) = &mut refusal.at {
        at.field = Some(field.to_owned());
    }
    refusal
}

/// Sorts issues by path, line and kind, so that the same folder always reports the same list.
pub(crate) fn sort(issues: &mut Vec<Refusal>) {
    issues.sort_by(|a, b| (&a.at, a.issue, &a.message).cmp(&(&b.at, b.issue, &b.message)));
    issues.dedup();
}
