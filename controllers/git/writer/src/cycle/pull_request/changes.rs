//! Lists what the branch changes, who did it and why. It needs only the commits, so it survives a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use manifests::field_changes::DiffSides;
use manifests::plan::RenderedFolder;
use model::{Author, CommitId, Operation, ReadError, ResourceId, TargetKey};
use planning::compare::{changed_objects, operation};
use writer_state::pull_request::description::{Changes, ObjectChange};
use writer_state::pull_request::{Commits, Refs};

use super::Error;
use crate::commit_message::is_built_in;
use crate::cycle::order::Cycle;
use crate::message::TargetConfig;
use crate::state::PendingWrite;

/// How long one cycle reads commits that this process did not make. The next cycle continues.
const BUDGET: Duration = Duration::from_secs(2);

/// The last list, and the tip, merge base and targets (each shared or not) that it is for.
pub(super) struct Listed {
    key: (CommitId, CommitId, Vec<(TargetKey, bool)>),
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
            targets
                .iter()
                .map(|it| (it.key.clone(), it.coordination.is_some()))
                .collect(),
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
        let (mut changes, deadline) = (Changes::default(), Instant::now() + BUDGET);
        let mut documented = BTreeSet::new();
        let files = self.changed(&base, tip)?;
        for target in &targets {
            let mut authors: BTreeMap<ResourceId, BTreeSet<String>> = BTreeMap::new();
            for commit in &commits {
                let Some(objects) = self.objects_of(commit, target, deadline)? else {
                    return Ok(None);
                };
                let author = &self.summary(commit)?.author.name;
                for id in objects {
                    authors.entry(id).or_default().insert(author.clone());
                }
            }
            if !authors.is_empty() {
                let policy = self.git.policy(target, target.prune, &[]);
                self.history().compare_at(&policy, &base, tip, |old, new| {
                    documented.extend(
                        authors
                            .keys()
                            .filter(|id| old.contains(id) || new.contains(id))
                            .cloned(),
                    );
                    list_objects(&mut changes, old, new, authors)
                })?;
            }
            if self.git.folders.known(target.index_key()).reads_any(&files) {
                changes.clusters.insert(target.cluster.clone());
                changes.is_owned |= target.coordination.is_some();
            }
        }
        let files = BTreeSet::from_iter(files);
        for commit in commits.iter().rev() {
            // A merge, or a commit whose files are back as they were, has no part in the result.
            let summary = self.summary(commit)?;
            if summary.parent.is_some()
                && (summary.files.is_empty() || summary.files.iter().any(|it| files.contains(it)))
            {
                self.list_commit(&mut changes, commit, &documented)?;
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

    /// Adds a commit's author, and its message unless the list of objects says the same.
    fn list_commit(
        &mut self,
        changes: &mut Changes,
        commit: &CommitId,
        documented: &BTreeSet<ResourceId>,
    ) -> Result<(), Error> {
        let [operator, unresolved] =
            [Author::Operator, Author::Unresolved].map(|it| it.signature(&self.request.committer));
        let summary = self.summary(commit)?;
        // The email of an unresolved author may have the domain of its target.
        let is_nobody = summary.author == operator || summary.author.name == unresolved.name;
        if !is_nobody && !changes.authors.contains(&summary.author) {
            changes.authors.push(summary.author.clone());
        }
        if is_built_in(&summary.message) {
            // An object that was created and deleted again has no document either.
            let is_listed = !summary.message.contains("\n- [UPDATE] ")
                || summary
                    .objects
                    .values()
                    .flatten()
                    .any(|id| documented.contains(id));
            if is_listed && !summary.message.contains("\nValues of release ") {
                return Ok(());
            }
            changes
                .other_subjects
                .push(summary.message.lines().take(1).collect());
        }
        let message = (summary.author.name.clone(), summary.message.clone());
        if !changes.messages.contains(&message) {
            changes.messages.push(message);
        }
        Ok(())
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
            .filter(|_| self.git.folders.known(target.index_key()).reads_any(&files))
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

/// Adds the objects that still differ from the merge base.
fn list_objects(
    changes: &mut Changes,
    old: &mut RenderedFolder<'_>,
    new: &mut RenderedFolder<'_>,
    authors: BTreeMap<ResourceId, BTreeSet<String>>,
) -> Result<(), ReadError> {
    let mut diff = None;
    for (id, authors) in authors {
        let Some(operation) = operation(old, new, &id)? else {
            continue;
        };
        let mut fields = Vec::new();
        if operation == Operation::Update {
            let found = old.field_changes(new, &id)?;
            if found.has_values() && diff.is_none() {
                diff = Some(old.diff_sides(new)?);
            }
            fields = found.shown_in(diff.as_ref().unwrap_or(&DiffSides::default()));
        }
        // A generated object has had several hashes.
        let listed = changes.objects.entry(new.rendered_id(&id).clone());
        listed
            .or_insert(ObjectChange {
                operation,
                fields,
                authors: BTreeSet::new(),
            })
            .authors
            .extend(authors);
    }
    Ok(())
}
