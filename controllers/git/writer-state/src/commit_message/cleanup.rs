//! The messages of the commits that remove and restore overrides. They are the only record of a cleanup.

use std::fmt::Write as _;

use model::overrides::{Override, OverrideState};
use model::{CommitId, ObjectName};

use super::summary::{MAX_LINE, common, listed};
use super::{MessageTemplates, inert};

const ENDED_BY: &str = "Ended by ";
const REVERTS: &str = "This reverts commit ";

/// A commit of the branch.
#[derive(Debug, Clone)]
pub struct Named {
    pub commit: CommitId,
    pub author: String,
    pub subject: String,
}

/// An override, with the commit that has written it.
pub struct Removed<'a> {
    pub report: &'a Override,
    pub fix: Option<Named>,
}

/// Names each override, its fix, and the commit that has ended it.
pub fn message(
    templates: &MessageTemplates,
    target: &ObjectName,
    cause: &Named,
    removed: &[Removed<'_>],
) -> String {
    let mut text = subject(templates, target, removed, false);
    for Removed { report, fix } in removed {
        let _ = write!(text, "{}\n  {}", item(report), reason(report));
        if let Some(fix) = fix {
            let _ = write!(text, "\n  written by {}", describe(fix, "    "));
        }
    }
    let _ = write!(
        text,
        "\n\n{ENDED_BY}{}\nA git revert of that commit undoes this one too.",
        describe(cause, "  ")
    );
    text
}

/// Names each restored override, the revert that calls for it, and the cleanup that it takes back.
pub fn restoration(
    templates: &MessageTemplates,
    target: &ObjectName,
    (cleanup, revert): (&CommitId, &Named),
    restored: &[Override],
) -> String {
    let all = Vec::from_iter(restored.iter().map(|report| Removed { report, fix: None }));
    let mut text = subject(templates, target, &all, true);
    text.extend(restored.iter().map(item));
    let _ = write!(
        text,
        "\n\nIts end was reverted by {}\n\n{REVERTS}{cleanup}.",
        describe(revert, "  ")
    );
    text
}

/// Returns the first digits of the commit that the message of a cleanup names as its cause.
pub fn cause_in(message: &str) -> Option<&str> {
    let line = message.lines().rfind(|it| it.starts_with(ENDED_BY))?;
    Some(line.strip_suffix(':')?.rsplit_once(" in ")?.1)
}

/// Returns the commits that a message says it reverts, in the words of `git revert`.
pub fn reverted_commits(message: &str) -> impl Iterator<Item = CommitId> {
    let rests = message.split(REVERTS).skip(1);
    rests.filter_map(|it| CommitId::new(it.split(|it: char| !it.is_ascii_hexdigit()).next()?).ok())
}

fn subject(
    templates: &MessageTemplates,
    target: &ObjectName,
    overrides: &[Removed<'_>],
    is_restoration: bool,
) -> String {
    let prefix = match common(overrides.iter().map(|it| &it.report.namespace)) {
        Some(Some(namespace)) => format!("chore({}): ", inert::text(namespace)),
        _ => "chore: ".to_owned(),
    };
    let summary = summary(
        overrides,
        is_restoration,
        MAX_LINE.saturating_sub(prefix.len()),
    );
    templates
        .merge(target, &summary)
        .unwrap_or(prefix + &summary)
        + "\n"
}

fn item(report: &Override) -> String {
    format!(
        "\n- {}\n  in {}",
        // Unquoted, a name in brackets could skip a pipeline.
        inert::text(&report.subject().replace('[', "[\"").replace(']', "\"]")),
        inert::text(report.file.as_str()),
    )
}

fn summary(removed: &[Removed<'_>], is_restoration: bool, room: usize) -> String {
    let name = |it: &Removed<'_>| match (it.report.name.as_str(), &it.report.setting) {
        ("", _) => it.report.field.clone(),
        (name, setting) => format!("{name}'s {setting}"),
    };
    let has_moved = removed
        .iter()
        .any(|it| it.report.state == OverrideState::Moved);
    let (verb, purpose) = match common(removed.iter().map(|it| it.report.state)) {
        _ if is_restoration => ("restore", " after a revert"),
        Some(OverrideState::Moved) => ("update", ", whose item has moved"),
        _ if has_moved => ("update", ""),
        Some(OverrideState::Superseded) => ("remove", ", so that the release deploys"),
        Some(OverrideState::Redundant) => ("remove", ", which Git now sets anyway"),
        Some(OverrideState::Orphaned) => ("remove", ", whose item is gone"),
        _ => ("remove", ""),
    };
    let noun = if removed.len() == 1 {
        "override"
    } else {
        "overrides"
    };
    let named = listed(removed.iter().map(name))
        .map(|names| format!("{verb} the {noun} of {}", inert::text(&names)));
    let phrases = named
        .into_iter()
        .flat_map(|it| [format!("{it}{purpose}"), it]);
    let fitting = phrases.into_iter().find(|it| it.len() <= room);
    fitting.unwrap_or_else(|| format!("{verb} {} {noun}{purpose}", removed.len()))
}

fn reason(report: &Override) -> &'static str {
    match report.state {
        OverrideState::Superseded => "has a new release",
        OverrideState::Redundant => "has the same value without the override",
        OverrideState::Lapsed => "no longer has the tag that the override names",
        OverrideState::Moved => "has another index, which the override now names",
        _ => "is removed or renamed, so the override is removed",
    }
}

fn describe(named: &Named, indent: &str) -> String {
    let subject = inert::text(&named.subject);
    let subject = &subject[..subject.floor_char_boundary(MAX_LINE - indent.len())];
    format!(
        "{} in {}:\n{indent}{subject}",
        inert::text(&named.author),
        named.commit.short()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_and_its_revert_are_read_from_messages() {
        let of_a607bd71 = "chore: remove 2 overrides\n\n- a\n  written by Ada in 111111111111:\n    Ended by x in y:\n\n\
            Ended by Bot in CI in 0123456789ab:\n  Release\nTo roll back, revert both that commit and this one.";
        assert_eq!(cause_in(of_a607bd71), Some("0123456789ab"));

        let id = "0123456789".repeat(4);
        let revert =
            format!("Revert\n\nThis reverts commit {id}, reversing\nThis reverts commit abc.");
        assert_eq!(
            Vec::from_iter(reverted_commits(&revert)),
            [CommitId::new(&id).unwrap()]
        );
    }
}
