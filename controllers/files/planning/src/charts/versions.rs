//! Finds the versions of a release in the last commits. Renders only its parent.

use helm::ChartSource;
use helm::carrier::Release;
use model::CommitId;
use model::files::{FileTree, Files};
use serde_json::Value;

use super::select::Group;
use crate::chain::ReleaseReader;
use crate::conflicts::{Range, Step};
use crate::parents::Parents;

/// How many commits are searched.
pub const MAX_COMMITS: usize = 99;
/// For how many of them a parent chart is rendered.
const MAX_PARENT_RENDERS: usize = 6;

/// The earlier commits of a branch or a working copy.
pub trait Commits {
    /// Returns the last commit before the pending writes.
    fn tip(&self) -> Option<CommitId>;
    /// Returns the first parent of a commit.
    fn parent(&self, commit: &CommitId) -> Option<CommitId>;
    /// Calls back with the files of a commit, if it can be read.
    fn read(&self, commit: &CommitId, visit: &mut dyn FnMut(FileTree<'_>));
    /// Returns the commits of others since the base of an edit.
    fn since(&self, _timing: &model::Timing) -> Range {
        Range::default()
    }
    /// Returns the last closes and corrections of pull requests.
    fn overruled(&self) -> Vec<Step> {
        Vec::new()
    }
    /// Returns whether the operator has made a commit.
    fn is_ours(&self, _commit: &CommitId) -> bool {
        false
    }
}

/// A release as an earlier commit has it.
pub(super) struct Version {
    pub(super) commit: CommitId,
    pub(super) release: Release,
    /// Whether the next version is ours, or is not committed yet.
    pub(super) is_replaced_by_us: bool,
    /// The commit of the next version.
    pub(super) replaced_in: Option<CommitId>,
}

/// Reads releases from earlier commits.
#[derive(Clone, Copy)]
pub(super) struct Versions<'a> {
    pub(super) commits: Option<&'a dyn Commits>,
    pub(super) reader: ReleaseReader<'a>,
}

impl Versions<'_> {
    /// Returns the earlier versions of a group's release, newest first.
    pub(super) fn of<'g>(
        &self,
        group: &'g Group,
        parents: Option<&mut Parents<'_>>,
    ) -> &'g [Version] {
        let search = || self.search(&group.release, parents, |_| false);
        group.versions.get_or_init(search)
    }

    /// Returns whether an earlier version has exactly these values. Reads no commit before that one.
    pub(super) fn have_had(
        &self,
        group: &Group,
        parents: &mut Parents<'_>,
        values: &Value,
    ) -> bool {
        let has_them = |version: &Version| version.release.values_in_git() == *values;
        if let Some(all) = group.versions.get() {
            return all.iter().any(has_them);
        }
        let found = self.search(&group.release, Some(parents), has_them);
        let is_found = found.last().is_some_and(has_them);
        if !is_found {
            group.versions.get_or_init(|| found);
        }
        is_found
    }

    fn search(
        &self,
        tip: &Release,
        mut parents: Option<&mut Parents<'_>>,
        is_last: impl Fn(&Version) -> bool,
    ) -> Vec<Version> {
        let Some(commits) = self.commits else {
            return Vec::new();
        };
        let has_parent_chart = tip
            .routed()
            .is_some_and(|it| it.route.parent.chart().is_some());
        let mut reads_left = if has_parent_chart {
            MAX_PARENT_RENDERS
        } else {
            MAX_COMMITS
        };
        let (mut folder, mut found) = (self.reader.new_folder(), Vec::<Version>::new());
        let mut child: Option<(CommitId, Files)> = None;

        for commit in
            std::iter::successors(commits.tip(), |commit| commits.parent(commit)).take(MAX_COMMITS)
        {
            commits.read(&commit, &mut |tree| {
                let newer = found.last().map_or(tip, |version| &version.release);
                let child = child.replace((commit.clone(), tree.files.clone()));
                let changes = child
                    .as_ref()
                    .map(|(_, files)| tree.files.changes_since(files))
                    .unwrap_or_default();
                if child.is_some() && !changes.iter().any(|change| newer.reads(&change.path)) {
                    return;
                }

                let Some(left) = reads_left.checked_sub(1) else {
                    return;
                };
                reads_left = left;

                let is_in_chart =
                    |path| matches!(&newer.chart, ChartSource::Git(chart) if chart.contains(path));
                if let Ok(Some(release)) =
                    self.reader
                        .release_in(tip, (&mut folder, tree), parents.as_deref_mut())
                    && release.is_readable()
                    && (!release.has_inputs_of(newer)
                        || changes.iter().any(|change| is_in_chart(&change.path)))
                {
                    let replaced_in = child.map(|(child, _)| child);
                    let is_replaced_by_us = replaced_in
                        .as_ref()
                        .is_none_or(|child| commits.is_ours(child));
                    found.push(Version {
                        commit: commit.clone(),
                        release,
                        is_replaced_by_us,
                        replaced_in,
                    });
                }
            });
            if found.last().is_some_and(&is_last) {
                break;
            }
        }
        found
    }
}
