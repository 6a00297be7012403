//! The history of objects that no document of the folder gives: the output of a chart, or of an applier's settings.

use std::collections::BTreeSet;

use helm::{Failure, Program};
use manifests::plan::{Defaults, wanted_whole};
use model::{CommitId, Edit, FieldPath, RepoPath, ResourceId};
use serde_json::Value;

use super::{History, Range, Rendering, Step, Subject};
use crate::chain::Chain;
use crate::{Commits, Live};

/// Lists the recent commits of a chain. That may need renders of its parent.
type Recent<'a, 'h> = &'a dyn Fn(Option<&mut (dyn Program + 'h)>) -> Vec<Step>;

pub(crate) struct ChainHistory<'a, 'h> {
    pub(crate) chain: &'a Chain<'a>,
    pub(crate) commits: Option<&'a dyn Commits>,
    pub(crate) helm: Option<&'a mut (dyn Program + 'h)>,
    /// `None` in a command.
    pub(crate) live: Option<&'a Live<'a>>,
    pub(crate) defaults: &'a Defaults,
    pub(crate) since_base: &'a dyn Fn() -> Range,
    pub(crate) recent: Recent<'a, 'h>,
}

impl ChainHistory<'_, '_> {
    /// Compares an object that the chain renders with an edit.
    pub(crate) fn rendering(&self, object: Option<&Value>, edit: &Edit) -> Rendering {
        Rendering::new(object.cloned(), Some(edit), |rendered, state| {
            wanted_whole(rendered, state, self.defaults)
        })
    }
}

impl History for ChainHistory<'_, '_> {
    type Error = Failure;

    fn render(
        &mut self,
        commit: &CommitId,
        changes: &[Subject<'_>],
    ) -> Result<Vec<Option<Rendering>>, Failure> {
        let Some(commits) = self.commits else {
            return Ok(Vec::new());
        };
        // Helm's renders are cached, so the next attempt gets further.
        let is_in_the_way = || self.live.is_some_and(|live| (live.is_in_the_way)());
        let is_overdue = self.helm.as_mut().and_then(|it| it.step_aside());
        if let Some(failure) = is_overdue.filter(|_| is_in_the_way()) {
            return Err(failure);
        }

        let deployed = self
            .chain
            .render_at(commits, commit, self.helm.as_deref_mut())?;
        let rendering = |change: &Subject<'_>| {
            let (deployed, edit) = deployed.as_ref().zip(change.edit)?;
            Some(self.rendering(deployed.find(edit), edit))
        };
        Ok(changes.iter().map(rendering).collect())
    }

    fn since_base(&mut self, _: Subject<'_>) -> Result<Range, Failure> {
        Ok((self.since_base)())
    }

    fn recent(&mut self, _: Subject<'_>) -> Result<Vec<Step>, Failure> {
        Ok((self.recent)(self.helm.as_deref_mut()))
    }

    fn parent(&mut self, commit: &CommitId) -> Result<Option<CommitId>, Failure> {
        Ok(self.commits.and_then(|commits| commits.parent(commit)))
    }

    fn follows_waiting_edit(&self, id: &ResourceId, field: &FieldPath) -> bool {
        let key = (id.clone(), field.clone());
        self.live.is_some_and(|live| live.unchanged.contains(&key))
    }
}

/// Keeps the steps, newest first, that change a file which a chain reads, or that cannot be read.
pub(crate) fn steps_changing(
    commits: &dyn Commits,
    mut steps: Vec<Step>,
    reads: impl Fn(&RepoPath) -> bool,
) -> Vec<Step> {
    let files = |commit: &Option<CommitId>| {
        let mut files = None;
        commits.read(commit.as_ref()?, &mut |tree| {
            files = Some(tree.files.clone());
        });
        files
    };
    // Before a rename, the chain has read one of these.
    let mut removed = BTreeSet::new();
    steps.retain(|step| {
        let Some((before, after)) = files(&step.from).zip(files(&step.to)) else {
            return true;
        };
        let changes = after.changes_since(&before);
        let is_own = changes
            .iter()
            .any(|it| reads(&it.path) || removed.contains(&it.path));
        let gone = changes
            .into_iter()
            .filter(|it| is_own && it.entry.is_none());
        removed.extend(gone.map(|it| it.path));
        is_own
    });
    steps
}
