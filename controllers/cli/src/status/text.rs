//! The report of `status` for a person: a summary, and then what needs attention. Pure.

use std::collections::BTreeMap;

use crds::git_target::{Hold, UnwrittenChange};
use jiff::Timestamp;

use super::overrides::Override;
use super::report::{Application, StatusReport, Target};
use super::table::table;
use crate::coverage;
use crate::terminal;

pub(super) struct Layout {
    pub(super) lists_all: bool,
    pub(super) shows_diffs: bool,
    /// Whether fields have their whole paths, and values are not shortened.
    pub(super) is_wide: bool,
    /// Whether the edits are of several namespaces.
    pub(super) names_namespaces: bool,
    /// Set for a terminal.
    pub(super) width: Option<usize>,
    pub(super) now: Timestamp,
}

impl Layout {
    pub(super) fn text(&self, report: &StatusReport) -> String {
        let mut paragraphs = Vec::new();
        if !report.targets.is_empty() {
            let entries = Vec::from_iter(report.applications.iter().map(Application::entry));
            let mut summary = Vec::from_iter(report.targets.iter().map(|it| headline(it, report)));
            summary.push(coverage::summary(&entries));

            paragraphs.push(self.wrapped(summary));
            paragraphs.extend(
                self.lists_all
                    .then(|| applications(&report.applications, self.width)),
            );
            paragraphs.push(self.wrapped(attention(report)));
            paragraphs.push(self.wrapped(coverage::causes(&entries)));
            paragraphs.push(self.wrapped(self.additions(report)));
        }
        paragraphs.push(self.edits(&report.edits, !report.targets.is_empty()));
        paragraphs.push(self.overrides(report));

        paragraphs.retain(|lines| !lines.is_empty());
        // Other users and the Git host choose parts of the text.
        let line = |line: &String| line.replace(char::is_control, " ").trim_end().to_owned() + "\n";
        Vec::from_iter(
            paragraphs
                .iter()
                .map(|lines| String::from_iter(lines.iter().map(line))),
        )
        .join("\n")
    }

    /// A platform's controller may add to every object of a kind, so they are only counted unless all is asked for.
    fn additions(&self, report: &StatusReport) -> Vec<String> {
        let mut by_message = BTreeMap::<&str, Vec<&str>>::new();
        for added in report.targets.iter().flat_map(|it| &it.additions) {
            by_message
                .entry(&added.message)
                .or_default()
                .extend(added.object.as_deref());
        }

        let lines = by_message.into_iter().map(|(message, objects)| {
            let named = match &objects[..] {
                [first, _, ..] if !self.lists_all => {
                    format!("{first} and {} more", objects.len() - 1)
                }
                all => all.join(", "),
            };
            format!("For information: {named}: {message}")
        });
        lines.collect()
    }

    fn overrides(&self, report: &StatusReport) -> Vec<String> {
        // An administrator has read those among the lines that need attention.
        let stale = Vec::from_iter(report.targets.iter().flat_map(|it| &it.stale_overrides));
        let is_told = |it: &Override| {
            stale
                .iter()
                .any(|stale| stale.message.starts_with(&it.message))
        };
        let all = report.overrides.iter();
        let shown = Vec::from_iter(
            all.filter(|it| self.lists_all || (it.needs_attention() && !is_told(it))),
        );
        if shown.is_empty() {
            let count = report.overrides.len();
            let is_all = count > 0 && report.targets.is_empty() && report.edits.is_empty();
            return Vec::from_iter(is_all.then(|| {
                format!("No recent edits. --all lists {count} override(s) from earlier ones.")
            }));
        }

        let cells = shown.iter().map(|it| {
            let namespace = match report.targets.is_empty() {
                true => String::new(),
                false => format!("{} ", it.subject.namespace()),
            };
            let mut names = it
                .field
                .rsplit('.')
                .filter(|name| !["value", "valueFrom"].contains(name));
            let (object, field) = match it.subject.name.as_str() {
                "" => ("-".to_owned(), it.field.as_str()),
                name => (
                    format!("{}/{name}", it.subject.kind.to_lowercase()),
                    names.next().unwrap_or_default(),
                ),
            };
            [
                format!("{namespace}{object}"),
                field.to_owned(),
                it.state.to_lowercase(),
                format!("{}:{}", it.file, it.line),
            ]
        });
        let mut rows =
            table(["OVERRIDE OF", "FIELD", "STATE", "FILE"], cells, self.width).into_iter();
        let mut lines = Vec::from_iter(rows.next());
        for (row, it) in rows.zip(shown) {
            lines.push(row);
            if it.needs_attention() {
                lines.extend(self.wrapped(vec![format!("  {}; {}", it.message, it.remedy)]));
            }
        }
        lines
    }

    /// Breaks lines between words.
    pub(super) fn wrapped(&self, lines: Vec<String>) -> Vec<String> {
        let Some(width) = self.width else {
            return lines;
        };
        lines
            .iter()
            .flat_map(|line| terminal::wrap(line, width))
            .collect()
    }
}

fn headline(target: &Target, report: &StatusReport) -> String {
    let state = match (target.ready, target.in_sync) {
        (false, _) => "not ready",
        _ if target.suspended => "suspended",
        (true, Some(true)) => "in sync",
        (true, Some(false)) => "not in sync",
        (true, None) => "ready",
    };
    // The first of the unwritten changes has a line of its own.
    let of_applications = report.applications.iter().flat_map(|row| &row.unwritten);
    let has_lines = of_applications.chain(&target.unwritten).next().is_some();
    let message = target
        .message
        .as_deref()
        .map(|text| {
            text.split_once("; first: ")
                .filter(|_| has_lines)
                .map_or(text, |it| it.0)
        })
        .map(|message| format!(": {message}"))
        .unwrap_or_default();
    format!("GitTarget {} is {state}{message}", target.name)
}

/// Returns what is kept live, hidden, not written or lost. Each remedy follows the last line that has it.
fn attention(report: &StatusReport) -> Vec<String> {
    let (mut lines, mut by_remedy) = (Vec::new(), BTreeMap::<&str, Vec<String>>::new());
    let of_applications = report.applications.iter().flat_map(|row| &row.unwritten);
    for unwritten in
        of_applications.chain(report.targets.iter().flat_map(|target| &target.unwritten))
    {
        let object = unwritten.object.as_deref().unwrap_or("the folder");
        by_remedy
            .entry(&unwritten.remedy)
            .or_default()
            .push(format!("Not written: {object}: {}", unwritten.message));
    }

    for target in &report.targets {
        lines.extend(
            target
                .keep_live_problem
                .iter()
                .map(|problem| format!("GitTarget {}: {problem}", target.name)),
        );
        if !target.unreported_types.is_empty() {
            by_remedy.entry("let the operator list and watch those types, as with the chart value rbac.watchTypes; its log has the API server's answer").or_default().push(format!(
                "Not reported: edits of {} are neither committed nor listed, because GitTarget {} cannot watch them",
                target.unreported_types.join(", "),
                target.name
            ));
        }
        lines.extend(
            target
                .unresolved
                .iter()
                .map(|it| format!("Unresolved: {it}")),
        );
        lines.extend(target.holds.iter().map(describe_hold));
        lines.extend(
            target
                .stale_overrides
                .iter()
                .map(|stale| format!("Not deployed: {}", stale.message)),
        );
        for lost in &target.lost_edits {
            by_remedy
                .entry(&lost.remedy)
                .or_default()
                .push(describe_lost(lost));
        }
    }

    for (remedy, reports) in by_remedy {
        lines.extend(reports);
        lines.extend((!remedy.is_empty()).then(|| format!("  Remedy: {remedy}")));
    }
    lines
}

fn describe_hold(hold: &Hold) -> String {
    let Hold {
        applier, object, ..
    } = hold;
    match (&hold.deadline, hold.expired) {
        (_, Some(true)) => {
            format!(
                "No longer kept live: {applier} may revert an edit of {object}, whose timeout has passed"
            )
        }
        (Some(deadline), _) => format!(
            "Kept live: an edit of {object}, until {applier} has its commit, or {} at the latest",
            deadline.0
        ),
        (None, _) => format!("Kept live: an edit of {object}, until {applier} has its commit"),
    }
}

fn describe_lost(lost: &UnwrittenChange) -> String {
    let UnwrittenChange {
        message,
        since,
        reason,
        ..
    } = lost;
    match (&lost.object, &lost.until) {
        (Some(object), _) if reason == model::RefusalCode::NotWatched.as_str() => {
            format!("Not written at {}: {object}: {message}", since.0)
        }
        (Some(object), _) => format!("Lost at {}: {object}: {message}", since.0),
        (None, Some(until)) => format!("Not observed from {} to {}: {message}", since.0, until.0),
        (None, None) => format!("Not observed: {message}"),
    }
}

fn applications(applications: &[Application], width: Option<usize>) -> Vec<String> {
    let cells = applications.iter().map(|application| {
        let entry = application.entry();
        let mut status = vec![entry.extent_in_text().words().to_owned()];
        status.extend(entry.share());
        status.extend(
            (!application.unwritten.is_empty())
                .then(|| format!("{} not written", application.unwritten.len())),
        );

        let cell = |text: Option<&str>| text.unwrap_or("-").to_owned();
        [
            cell(application.applier.as_deref()),
            cell(application.folder.as_deref()),
            cell(application.target.as_deref()),
            format!("{:.7}", cell(application.last_commit.as_deref())),
            status.join("; "),
        ]
    });
    let has_one_target = applications
        .windows(2)
        .all(|it| it[0].target == it[1].target);
    if width.is_some() && has_one_target {
        // The headline names it.
        let cells =
            cells.map(|[applier, folder, _, commit, status]| [applier, folder, commit, status]);
        return table(["APPLIER", "FOLDER", "LAST COMMIT", "STATUS"], cells, width);
    }
    table(
        ["APPLIER", "FOLDER", "TARGET", "LAST COMMIT", "STATUS"],
        cells,
        width,
    )
}
