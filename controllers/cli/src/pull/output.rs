//! The text output: edits on standard output, then remarks and a summary on standard error.

use std::collections::BTreeMap;
use std::env;
use std::fmt::Display;
use std::io::{self, IsTerminal as _};

use manifests::plan::Counts;

use crate::report::{BuildState, Change, ChangeReport, DiffReport, ObjectReport, PullReport};
use crate::{Problem, complain, print};

/// How many names a line has.
const MAX_NAMED: usize = 10;

/// The planner's advice for a GitTarget, and what it means for a command.
const FLAG_ADVICE: [(&str, &str); 8] = [
    ("point spec.path or spec.placement at", "pass the path of"),
    ("point spec.path at", "pass the path of"),
    ("point a target at", "pass the path of"),
    (", and give each of the others a target of its own", ""),
    (
        "set spec.serializeNamespace: false on the GitTarget",
        "pass -n",
    ),
    (
        "add the private key to spec.encryption.secretRef",
        "pass --age-identity",
    ),
    (
        "give the target a recipient in spec.encryption",
        "pass --age-recipient",
    ),
    (
        "name the age recipients in spec.encryption.age.recipients of the target, and turn encryption on",
        "pass --age-recipient",
    ),
];
/// The settings that have no flag of their own.
const TARGET_SETTINGS: [&str; 6] = [
    "kustomize",
    "substitutions",
    "placement",
    "editors",
    "exclude",
    "serializeNamespace",
];

/// What is printed after the edits.
#[derive(Clone, Copy)]
pub(super) struct Summary {
    pub(super) counts: Counts,
    pub(super) gaps: Gaps,
    pub(super) detail: Detail,
    /// False if a build or a type could not be read.
    pub(super) is_complete: bool,
}

/// What a clean result has not compared.
#[derive(Clone, Copy)]
pub(super) struct Gaps {
    pub(super) releases: usize,
    pub(super) encrypted: usize,
    pub(super) unverified_appliers: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    Counts,
    /// All but the lists of the builds that need no attention.
    Findings,
    Everything,
}

fn with_flags(line: String) -> String {
    let line = FLAG_ADVICE
        .iter()
        .fold(line, |line, (field, flag)| line.replace(field, flag));
    match TARGET_SETTINGS
        .iter()
        .any(|setting| line.contains(&format!(" spec.{setting}")))
    {
        true => line + " (in a GitTarget that you pass with --target)",
        false => line,
    }
}

/// Joins the first names, and counts the rest.
pub(crate) fn listed(names: impl IntoIterator<Item = impl Display>) -> String {
    let mut names = names.into_iter().fuse();
    let first =
        Vec::from_iter(names.by_ref().take(MAX_NAMED).map(|name| name.to_string())).join(", ");
    match names.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

fn title(kind: &str, object: &ObjectReport) -> String {
    match &object.namespace {
        Some(namespace) => format!("{kind} {namespace}/{}", object.name),
        None => format!("{kind} {}", object.name),
    }
}

/// Describes a change that is written.
fn heading(change: &ChangeReport) -> Option<String> {
    let verb = match change.change {
        Change::Edited => "edited",
        Change::Created => "created",
        Change::Deleted => "deleted",
        Change::OnlyInCluster | Change::OnlyInGit | Change::GitAhead => return None,
    };
    let writers = change.writers.iter().map(|writer| match &writer.time {
        Some(time) => format!("{} at {time}", writer.manager),
        None => writer.manager.clone(),
    });
    let by = if change.writers.is_empty() {
        ""
    } else {
        " by "
    };
    Some(format!(
        "{}: {verb}{by}{}",
        title(&change.kind, &change.object),
        listed(writers)
    ))
}

/// Returns everything but the edits. Names with the same message share a line.
fn remarks(report: &DiffReport, detail: Detail) -> Vec<String> {
    let plan = &report.plan;
    let mut groups = BTreeMap::<(&str, &str), Vec<String>>::new();
    let mut add = |label, name, message| groups.entry((label, message)).or_default().push(name);
    for build in &report.builds {
        let label = match build.state {
            BuildState::Compared | BuildState::NotDeployed if detail != Detail::Everything => {
                continue;
            }
            BuildState::Compared => "compared",
            BuildState::NotDeployed => "not deployed",
            BuildState::Ambiguous => "ambiguous",
            BuildState::Unreadable => "not read",
            BuildState::Skipped => "not compared",
        };
        add(label, build.path.clone(), &*build.message);
    }

    for change in &report.changes {
        let (label, message) = match change.change {
            Change::OnlyInCluster => (
                "no document here",
                "--new adds what no other deployed folder has",
            ),
            Change::OnlyInGit => ("only in Git", "--prune removes the documents"),
            Change::GitAhead => (
                "Git is ahead",
                "the cluster has values of an earlier commit; apply the folder",
            ),
            Change::Edited | Change::Created | Change::Deleted => continue,
        };
        let fields = if change.fields.is_empty() {
            String::new()
        } else {
            format!(" ({})", listed(&change.fields))
        };
        add(
            label,
            title(&change.kind, &change.object) + &fields,
            message,
        );
    }

    let ahead: Vec<_> = report
        .changes
        .iter()
        .filter(|change| change.change == Change::GitAhead)
        .map(|change| Some(&change.object))
        .collect();
    for entry in plan
        .left_out
        .iter()
        .filter(|report| !ahead.contains(&report.object.as_ref()))
    {
        // A reason that begins with its object would not share a line.
        let mut words = entry.reason.splitn(3, ' ').skip(1);
        let is_named = words
            .next()
            .is_some_and(|word| word.ends_with(&format!("/{}", entry.name)));
        let is_subject = entry
            .object
            .as_ref()
            .is_some_and(|object| entry.reason.starts_with(&object.resource));
        add(
            "left out",
            format!("{} {}", entry.kind, entry.name),
            words
                .next()
                .filter(|_| is_named && is_subject)
                .unwrap_or(&entry.reason),
        );
    }

    let grouped = groups.into_iter().map(|((label, message), names)| {
        let colon = if message.is_empty() { "" } else { ": " };
        let names = if detail == Detail::Everything {
            names.join(", ")
        } else {
            listed(names)
        };
        format!("{label}: {names}{colon}{message}")
    });

    let mut issues = BTreeMap::<_, Vec<_>>::new();
    for issue in &plan.folder.issues {
        issues.entry(issue.issue).or_default().push(issue);
    }
    let issues = issues.into_values().flat_map(|alike| {
        let files = alike[1..]
            .iter()
            .map(|issue| issue.file.as_deref().unwrap_or("."));
        alike[0]
            .lines()
            .into_iter()
            .chain((alike.len() > 1).then(|| format!("  also in: {}", listed(files))))
    });

    issues
        .chain(plan.refusals.iter().flat_map(|refusal| refusal.lines()))
        .chain(plan.helm.iter().flat_map(|release| release.lines()))
        .chain(grouped)
        .chain(
            plan.retained
                .iter()
                .filter(|retained| retained.field.is_some())
                .map(|retained| retained.line()),
        )
        .chain(plan.diagnostics.iter().map(|note| format!("note: {note}")))
        .map(with_flags)
        .collect()
}

pub(super) fn diff(report: &DiffReport, summary: Summary) -> Result<(), Problem> {
    let has_colour = io::stdout().is_terminal()
        && env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && env::var_os("TERM").is_none_or(|name| name != "dumb");
    let mut headings = BTreeMap::<_, String>::new();
    for change in &report.changes {
        headings
            .entry(change.file.as_deref())
            .or_default()
            .extend(heading(change).map(|line| format!("# {line}\n")));
    }
    let mut text = String::new();
    for edit in &report.plan.edits {
        text.extend(headings.remove(&Some(&*edit.path)));
        text += &if has_colour {
            coloured(&edit.diff)
        } else {
            edit.diff.clone()
        };
    }
    print(&headings.into_values().chain([text]).collect::<String>())?;
    summarize(report, summary, "would change");
    Ok(())
}

pub(super) fn pull(report: &PullReport, summary: Summary) -> Result<(), Problem> {
    if !report.uncommitted.is_empty() {
        summarize(&report.diff, summary, "would change");
        for file in &report.uncommitted {
            complain(&format!("refused: {file} has uncommitted changes"));
        }
        complain("nothing was written; commit or stash the changes, or pass --force");
        return Ok(());
    }
    // The path of a new file names its object already.
    let changes = report
        .diff
        .changes
        .iter()
        .filter(|change| change.change != Change::Created);
    changes.filter_map(heading).for_each(|line| complain(&line));
    for edit in &report.diff.plan.edits {
        print(&format!("{} {}\n", edit.action, edit.path))?;
    }
    summarize(&report.diff, summary, "written");
    Ok(())
}

fn summarize(report: &DiffReport, summary: Summary, verb: &str) {
    let (counts, detail) = (summary.counts, summary.detail);
    if detail != Detail::Counts {
        remarks(report, detail)
            .iter()
            .for_each(|line| complain(line));
    }
    if let Some(line) = overview(report, summary) {
        complain(&line);
    }

    if !report.plan.folder.accepted {
        complain(&format!(
            "the folder is refused; {} analyze lists the subfolders that can be used",
            crate::commands::own_name()
        ));
        return;
    }
    for unlisted in &report.unlisted {
        complain(&format!("not read: {}", unlisted.message));
    }
    let caveat = match summary.is_complete {
        true => "",
        false => "incomplete, so more may differ; of what was read: ",
    };
    let mut summary = format!(
        "{caveat}{} file(s) {verb}; {} object(s) unchanged",
        report.plan.edits.len(),
        counts.unchanged
    );
    for (count, what) in [
        (counts.edited, "edited"),
        (counts.created, "new"),
        (counts.removed, "removed"),
        (counts.retained, "only in Git"),
        (counts.left_out, "left out"),
        (report.plan.refusals.len(), "refused"),
        (report.unlisted.len(), "type(s) not read"),
    ] {
        if count > 0 {
            summary.push_str(&format!(", {count} {what}"));
        }
    }
    complain(&summary);
}

/// Counts what is not listed without `--verbose`.
fn overview(report: &DiffReport, summary: Summary) -> Option<String> {
    let builds = |state| {
        report
            .builds
            .iter()
            .filter(|build| build.state == state)
            .count()
    };
    let mut counts = vec![
        (builds(BuildState::Compared), "build(s) compared"),
        (builds(BuildState::NotDeployed), "not deployed"),
    ];
    match summary.detail {
        Detail::Everything => return None,
        Detail::Findings => {}
        Detail::Counts => counts.extend([
            (builds(BuildState::Skipped), "not compared"),
            (summary.gaps.releases, "Helm release(s) not compared"),
            (
                summary.gaps.encrypted,
                "object(s) not compared without the private key",
            ),
            (
                summary.gaps.unverified_appliers,
                "applier(s) not checked for removed fields",
            ),
            (
                report
                    .changes
                    .iter()
                    .filter(|change| change.change == Change::OnlyInCluster)
                    .count(),
                "object(s) without a document",
            ),
            (report.plan.diagnostics.len(), "note(s)"),
        ]),
    }

    let parts = Vec::from_iter(
        counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}")),
    );
    (!parts.is_empty()).then(|| format!("{}; --verbose lists them", parts.join(", ")))
}

/// Colours the diff of one file as Git does.
fn coloured(diff: &str) -> String {
    let line = |(number, line): (usize, &str)| {
        let style = match line.chars().next() {
            _ if number < 2 => 1,
            Some('-') => 31,
            Some('+') => 32,
            Some('@') => 36,
            _ => return format!("{line}\n"),
        };
        format!("\x1b[{style}m{line}\x1b[m\n")
    };
    diff.lines().enumerate().map(line).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn advice_names_flags() {
        let advice = |text: &str| super::with_flags(text.to_owned());
        assert_eq!(
            advice("point spec.path at a directory"),
            "pass the path of a directory"
        );
        assert!(advice("set spec.substitutions: Keep").ends_with("--target)"));
    }

    #[test]
    fn a_removed_document_separator_is_not_coloured_as_a_header() {
        assert_eq!(
            super::coloured("--- a/x\n+++ b/x\n a\n----\n+b\n"),
            "\x1b[1m--- a/x\x1b[m\n\x1b[1m+++ b/x\x1b[m\n a\n\x1b[31m----\x1b[m\n\x1b[32m+b\x1b[m\n"
        );
    }
}
