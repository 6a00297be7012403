//! The text output: edits on standard output, then remarks and a summary on standard error.

use std::env;
use std::io::{self, IsTerminal as _};

use manifests::plan::Counts;

use crate::plan::print_remarks;
use crate::report::{DiffReport, PullReport};
use crate::{Problem, complain, print};

pub(super) fn diff(report: &DiffReport, counts: Counts) -> Result<(), Problem> {
    let has_colour = io::stdout().is_terminal()
        && env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && env::var_os("TERM").is_none_or(|name| name != "dumb");
    let diffs = report.plan.edits.iter().map(|edit| edit.diff.as_str());
    let text: String = match has_colour {
        true => diffs.map(coloured).collect(),
        false => diffs.collect(),
    };
    print(&text)?;
    summarize(report, counts, "would change");
    Ok(())
}

pub(super) fn pull(report: &PullReport, counts: Counts) -> Result<(), Problem> {
    if !report.uncommitted.is_empty() {
        summarize(&report.diff, counts, "would change");
        for file in &report.uncommitted {
            complain(&format!("refused: {file} has uncommitted changes"));
        }
        complain("nothing was written; commit or stash the changes, or pass --force");
        return Ok(());
    }
    for edit in &report.diff.plan.edits {
        print(&format!("{} {}\n", edit.action, edit.path))?;
    }
    summarize(&report.diff, counts, "written");
    Ok(())
}

fn summarize(report: &DiffReport, counts: Counts, verb: &str) {
    print_remarks(&report.plan);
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
    let mut summary = format!(
        "{} file(s) {verb}; {} object(s) unchanged",
        report.plan.edits.len(),
        counts.unchanged
    );
    for (count, what) in [
        (counts.edited, "edited"),
        (counts.created, "new"),
        (counts.removed, "removed"),
        (counts.retained, "not in the cluster (see --prune)"),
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
    fn a_removed_document_separator_is_not_coloured_as_a_header() {
        assert_eq!(
            super::coloured("--- a/x\n+++ b/x\n a\n----\n+b\n"),
            "\x1b[1m--- a/x\x1b[m\n\x1b[1m+++ b/x\x1b[m\n a\n\x1b[31m----\x1b[m\n\x1b[32m+b\x1b[m\n"
        );
    }
}
