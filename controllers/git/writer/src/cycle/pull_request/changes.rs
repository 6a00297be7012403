//! Lists the objects that the branch changes, with their authors. It needs only the commits, so it survives a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use model::{CommitId, ResourceId, TargetKey};
use planning::compare::{changed_objects, operation};
use writer_state::pull_request::description::Changes;
use writer_state::pull_request::{Commits, Refs};

use super::Error;
use crate::cycle::order::Cycle;
use crate::message::TargetConfig;
use crate::state::PendingWrite;

/// How long one cycle reads commits that this process did not make. The next cycle continues.
const BUDGET: Duration = Duration::from_secs(2);

/// The last list, and the tip, merge base and targets that it is for.
pub(super) struct Listed {
    key: (CommitId, CommitId, Vec<TargetKey>),
    changes: Arc<Changes>,
}

impl Cycle<'_> {
    /// Remembers the objects of pushed writes, which spares comparing whole folders.
    pub(in crate::cycle) fn note_objects(&mut self, writes: &[Arc<PendingWrite>]) {
        for write in writes {
            if self.git.proposal.is_some()
                && let Ok(summary) = self.summary(&write.commit)
            {
                summary
                    .objects
                    .insert(write.target.key.clone(), write.objects.clone());
            }
        }
    }

    /// Returns `None` if the list would be incomplete.
    pub(super) fn list_changes(&mut self, refs: &Refs) -> Result<Option<Arc<Changes>>, Error> {
        let Some(tip) = refs.branch.tip.as_ref().filter(|_| refs.exists) else {
            self.git.branch_cache.commits.clear();
            return Ok(None);
        };
        let (base, ahead) = self.divergence(tip, &refs.parent)?;
        let targets = self.request.targets.clone();
        let key = (
            tip.clone(),
            base.clone(),
            targets.iter().map(|it| it.key.clone()).collect(),
        );
        if let Some(listed) = self
            .git
            .branch_cache
            .changes
            .as_ref()
            .filter(|it| it.key == key)
        {
            return Ok(Some(Arc::clone(&listed.changes)));
        }
        // Until discovery has finished, a folder has no objects.
        if targets.is_empty()
            || targets
                .iter()
                .any(|it| self.git.catalogs.of(&it.key).is_empty())
        {
            return Ok(None);
        }
        let own = BTreeSet::from_iter(&ahead);
        self.git
            .branch_cache
            .commits
            .retain(|commit, _| own.contains(commit));
        let commits = self.proposed_commits(tip, ahead)?;
        let (mut changes, deadline) = (Changes::new(), Instant::now() + BUDGET);
        for target in &targets {
            let mut authors: BTreeMap<ResourceId, BTreeSet<String>> = BTreeMap::new();
            for commit in &commits {
                let Some(objects) = self.objects_of(commit, target, deadline)? else {
                    return Ok(None);
                };
                let author = &self.summary(commit)?.author;
                for id in objects {
                    authors.entry(id).or_default().insert(author.clone());
                }
            }
            if !authors.is_empty() {
                let policy = self.git.policy(target, target.prune, &[]);
                let output = authors.extract_if(.., |id, _| self.git.proposed_output.contains(id));
                changes.extend(output.map(|(id, authors)| (id, (model::Operation::Update, authors))));
                self.history().compare_at(&policy, &base, tip, |old, new| {
                    for (id, authors) in authors {
                        changes.extend(operation(old, new, &id)?.map(|it| (id, (it, authors))));
                    }
                    Ok(())
                })?;
            }
        }
        let listed = Listed {
            key,
            changes: Arc::new(changes),
        };
        Ok(Some(Arc::clone(
            &self.git.branch_cache.changes.insert(listed).changes,
        )))
    }

    /// Leaves out the commits of an ended pull request that the branch still has, and the one that dealt with them.
    fn proposed_commits(
        &mut self,
        tip: &CommitId,
        mut ahead: Vec<CommitId>,
    ) -> Result<Vec<CommitId>, Error> {
        for commit in ahead.clone() {
            if let Some(head) = self.follows(&commit)?.filter(|head| ahead.contains(head)) {
                let later = BTreeSet::from_iter(self.divergence(tip, &head)?.1);
                ahead.retain(|it| *it != commit && later.contains(it));
                break;
            }
        }
        Ok(ahead)
    }

    /// Returns the objects of a folder that a commit changes; `None` if there is no time left to find out.
    fn objects_of(
        &mut self,
        commit: &CommitId,
        target: &TargetConfig,
        deadline: Instant,
    ) -> Result<Option<Vec<ResourceId>>, Error> {
        let summary = self.summary(commit)?;
        if let Some(objects) = summary.objects.get(&target.key) {
            return Ok(Some(objects.clone()));
        }
        let (parent, files) = (summary.parent.clone(), summary.files.clone());
        let policy = self.git.policy(target, target.prune, &[]);
        let objects = match parent
            .filter(|_| self.git.folders.known(&target.folder).reads_any(&files))
        {
            None => Vec::new(),
            Some(_) if Instant::now() > deadline => return Ok(None),
            Some(parent) => self
                .history()
                .compare_at(&policy, &parent, commit, changed_objects)?,
        };
        self.summary(commit)?
            .objects
            .insert(target.key.clone(), objects.clone());
        Ok(Some(objects))
    }
}
