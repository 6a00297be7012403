//! Finds the versions of a release in the last commits. Renders nothing.

use helm::ChartSource;
use helm::carrier::{Release, Settings, releases};
use manifests::{Folder, Mode, Policy};
use model::CommitId;
use model::files::{FileTree, Files};

use super::select::Group;
use crate::conflicts::{Range, Step};

/// How many commits are searched.
pub const MAX_COMMITS: usize = 99;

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
    /// The parsed folder, if the commits use its content ids. Those of a working copy do not.
    pub(super) folder: Option<&'a Folder>,
    pub(super) policy: &'a Policy,
    pub(super) settings: &'a Settings,
}

impl Versions<'_> {
    pub(super) fn new_folder(&self) -> Folder {
        self.folder
            .cloned()
            .unwrap_or_else(|| Folder::new(self.policy.folder.clone()))
    }

    pub(super) fn release_in(
        &self,
        like: &Release,
        folder: &mut Folder,
        tree: FileTree<'_>,
    ) -> Option<Release> {
        manifests::plan(folder, tree, &[], self.policy, Mode::Inspect, None).ok()?;
        let mut all = releases(folder, tree, self.settings).ok()?.into_iter();
        all.find(|release| release.name == like.name && release.owner == like.owner)
    }

    /// Returns the earlier versions of a group's release, newest first.
    pub(super) fn of<'g>(&self, group: &'g Group) -> &'g [Version] {
        group.versions.get_or_init(|| {
            self.commits
                .map(|commits| self.search(commits, &group.release))
                .unwrap_or_default()
        })
    }

    fn search(&self, commits: &dyn Commits, tip: &Release) -> Vec<Version> {
        let (mut folder, mut found) = (self.new_folder(), Vec::<Version>::new());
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

                let is_in_chart =
                    |path| matches!(&newer.chart, ChartSource::Git(chart) if chart.contains(path));
                if let Some(release) = self.release_in(tip, &mut folder, tree)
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
        }
        found
    }
}
