//! Says which lines a plan changes, or why it changes none. Pure.

use manifests::plan::FileEdit;
use manifests::{FileContent, FolderVerdict};
use model::{FileTree, IssueKind, ReadError, Refusal};
use planning::Plan;

use super::edit::NewTag;
use crate::coverage::Sample;

/// A longer line may have more than an image.
const MAX_LINE_LENGTH: usize = 200;

pub(super) fn of(
    plan: &Plan<'_>,
    new_tag: &NewTag,
    tree: FileTree<'_>,
) -> Result<Sample, ReadError> {
    let (outcome, edit) = (&plan.outcome, &new_tag.edit);
    let of_folder = match &outcome.folder {
        FolderVerdict::Refused(refusals) => &refusals[..],
        _ => &[],
    };
    let of_charts = plan.helm.iter().flat_map(|it| &it.more_refusals);
    let mut refusals = of_folder
        .iter()
        .chain(outcome.refusals())
        .chain(outcome.differences.omitted.values())
        .chain(of_charts);
    if let Some(refusal) = refusals.next() {
        return Ok(of_refusal(refusal));
    }
    if outcome.edits.is_empty() {
        return Ok(Sample::Refused(format!(
            "no file gives the image of {}",
            edit.id()
        )));
    }

    let mut places = Vec::new();
    for file in &outcome.edits {
        places.push(place(
            file,
            &tree.utf8_text(&file.path)?.unwrap_or_default(),
            &new_tag.old,
        ));
    }
    Ok(Sample::Written {
        workload: format!("{} {}", edit.served().kind, edit.id().name),
        is_override: places.iter().any(|(_, adds_lines)| *adds_lines),
        places: places.into_iter().map(|(text, _)| text).collect(),
    })
}

fn of_refusal(refusal: &Refusal) -> Sample {
    let not_tried = |reason: &str| Sample::NotTried(reason.to_owned());
    match refusal.issue {
        Some(IssueKind::HelmChartUnavailable) => not_tried(
            "only the operator gets its chart; for one that Flux does not serve, it needs the chart value helmValues.chartSources",
        ),
        Some(IssueKind::HelmValuesUnknown) => {
            not_tried("only the operator reads the values that it gets from the cluster")
        }
        // The user's Helm may be missing, or another version.
        Some(IssueKind::HelmRenderFailed) => not_tried(&format!(
            "its chart was not rendered here: {}",
            refusal.message
        )),
        _ if refusal.waits => not_tried(&refusal.message),
        _ => Sample::Refused(format!("{}; {}", refusal.message, refusal.remedy)),
    }
}

/// Describes the change of a file, and says whether it adds lines. Only a line with the old tag is quoted.
fn place(file: &FileEdit, before: &str, tag: &str) -> (String, bool) {
    let (path, FileContent::Plain(after)) = (&file.path, &file.content) else {
        return (file.path.to_string(), false);
    };
    let after = String::from_utf8_lossy(after);
    if let added @ 1.. = after.lines().count().saturating_sub(before.lines().count()) {
        return (format!("{path}: {added} new line(s)"), true);
    }

    let mut pairs = before.lines().zip(after.lines()).zip(1..);
    let text = match pairs.find(|((old, new), _)| old != new) {
        Some(((old, _), line))
            if old.contains(tag)
                && old.len() <= MAX_LINE_LENGTH
                && !file.held_secret
                && !old.contains(',') =>
        {
            format!(
                "{path}:{line}: {}",
                old.split(" #").next().unwrap_or_default().trim()
            )
        }
        Some((_, line)) => format!("{path}:{line}"),
        None => path.to_string(),
    };
    (text, false)
}
