//! Decides whether commits are promoted from one branch to another.

use std::collections::{BTreeMap, BTreeSet};

use super::{Git, LOG};

/// Merges that are older than this, counted from our newest commit, are no longer the practice.
const RECENT_SECONDS: u64 = 180 * 24 * 60 * 60;

/// A commit, a tag or a range of versions moves on to later commits of any branch.
pub(super) fn may_be_branch(revision: &str) -> bool {
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || "._-/".contains(letter);
    let is_version = revision
        .trim_start_matches('v')
        .starts_with(|it: char| it.is_ascii_digit());
    revision.chars().all(is_name)
        && !revision.starts_with("refs/")
        && revision != "HEAD"
        && !is_version
        && model::CommitId::new(revision).is_err()
}

/// Returns when each file has first got each of its contents, in the commits that the arguments select.
fn contents(git: Git<'_>, arguments: &[&str]) -> Result<BTreeMap<String, u64>, String> {
    let log = git(&[
        &LOG[..],
        &["--format=%x00%ct", "--raw", "--no-abbrev"],
        arguments,
        &["--"],
    ]
    .concat())?;

    let mut found = BTreeMap::new();
    for mut lines in log.split('\0').map(str::lines) {
        let time = lines
            .next()
            .and_then(|it| it.parse().ok())
            .unwrap_or_default();
        // After the two modes and the old blob, a line has the new blob, the kind of change, and the path.
        found.extend(lines.filter_map(|it| Some((it.splitn(4, ' ').nth(3)?.to_owned(), time))));
    }
    Ok(found)
}

/// Whether a branch has taken none of the recent commits of `own`: neither themselves nor their files.
///
/// One that was cut from ours looks like one that was fast-forwarded and then got a fix. That doubt lasts half as long.
pub(super) fn is_separate(
    git: Git<'_>,
    own: &str,
    (prefix, name): (&str, &str),
) -> Result<bool, String> {
    let (branch, tag) = (format!("{prefix}{name}"), format!("refs/tags/{name}"));
    let refs = git(&["for-each-ref", "--format=%(refname)", &branch, &tag])?;
    let refs = BTreeSet::from_iter(refs.lines());
    if refs.contains(&*tag) || !refs.contains(&*branch) {
        return Ok(!refs.contains(&*tag));
    }

    let newest = git(&[
        "log",
        "-1",
        "--no-show-signature",
        "--format=%ct",
        own,
        "--",
    ])?;
    let since = |seconds| {
        format!(
            "--max-age={}",
            newest
                .trim()
                .parse::<u64>()
                .unwrap_or_default()
                .saturating_sub(seconds)
        )
    };
    let commits = |arguments: &[&str]| {
        let listed = git(&[&["rev-list"], arguments, &["--"]].concat())?;
        Ok::<_, String>(BTreeSet::from_iter(listed.lines().map(str::to_owned)))
    };

    let recent = since(RECENT_SECONDS);
    let ours = commits(&[&recent, "--first-parent", own])?;
    let their_line = commits(&[&recent, "--first-parent", &branch])?;
    let has_merged = !ours.is_disjoint(&(&commits(&[&recent, &branch])? - &their_line));
    let is_fast_forwarded = commits(&["-1", &branch])?.is_subset(&ours);
    let may_have_been =
        !commits(&[&since(RECENT_SECONDS / 2), "--first-parent", own])?.is_disjoint(&their_line);
    if has_merged || is_fast_forwarded || may_have_been {
        return Ok(false);
    }

    let only_ours = contents(git, &[&recent, &format!("{branch}..{own}")])?;
    let only_theirs = contents(git, &[&recent, &format!("{own}..{branch}")])?;
    Ok(!only_theirs
        .iter()
        .any(|(content, time)| only_ours.get(content).is_some_and(|own| own <= time)))
}
