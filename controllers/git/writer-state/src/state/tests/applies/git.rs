//! A branch in memory, and a Git cycle on it that runs the real planner.

use std::collections::BTreeMap;
use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{
    Decision, FileContent, Folder, Intent, Mode, Outcome, Policy, PruneMode, TypeCatalog,
};
use model::{Change, CommitId, FilesInMemory, FolderPath, ReadError, RepoPath};
use planning::compare::{Reduction, explains_removal, range_explains, reduced_objects};
use serde_json::json;
use status_store::ProvedBy;

use super::cluster::{Data, Objects, served};
use crate::applier::{Findings, RemovalAnswer, RemovalQuery};
use crate::cycle::{
    CycleOutcome, CycleRequest, DraftOutcome, DraftResult, ProvedBase, Published, Tally, Verdict,
};
use crate::state::{Draft, DraftKind, PendingWrite};

/// The commits of the branch, oldest first, each with whether it is ours.
pub(super) struct Git(pub(super) Vec<(FilesInMemory, bool)>);

pub(super) fn id(index: usize) -> CommitId {
    CommitId::new(format!("{:040x}", index + 1)).unwrap()
}

pub(super) fn index(commit: &CommitId) -> usize {
    usize::from_str_radix(commit.as_str(), 16).unwrap() - 1
}

fn policy() -> Policy {
    let mut catalog = TypeCatalog::default();
    catalog.insert(&served());
    let mut policy = Policy::new(FolderPath::new("a").unwrap(), catalog);
    policy.prune = PruneMode::Always;
    policy
}

fn read<T>(
    files: &FilesInMemory,
    with: impl FnOnce(RenderedFolder<'_>) -> Result<T, ReadError>,
) -> T {
    let policy = policy();
    let mut folder = Folder::new(policy.folder.clone());
    with(
        RenderedFolder::read(&mut folder, files.tree(), &policy)
            .unwrap()
            .unwrap(),
    )
    .unwrap()
}

/// Plans and writes the result to the files.
fn plan(files: &mut FilesInMemory, intents: &[Intent]) -> Outcome {
    let policy = policy();
    let mut folder = Folder::new(policy.folder.clone());
    let outcome = manifests::plan(
        &mut folder,
        files.tree(),
        intents,
        &policy,
        Mode::Apply,
        None,
    )
    .unwrap();
    assert_eq!(outcome.refusals().next(), None);
    for edit in &outcome.edits {
        match &edit.content {
            FileContent::Plain(bytes) => files.put(&edit.path, bytes.clone()),
            FileContent::Removed | FileContent::Encrypted(_) => files.remove(&edit.path),
        }
    }
    outcome
}

impl Git {
    pub(super) fn tip(&self) -> usize {
        self.0.len() - 1
    }

    pub(super) fn objects(&self, commit: usize) -> Objects {
        read(&self.0[commit].0, |mut folder| {
            let mut objects = Objects::new();
            for id in folder.objects() {
                let data = folder.value(&id)?.unwrap()["data"].take();
                objects.insert(
                    id.name.to_string(),
                    serde_json::from_value(data).unwrap_or_default(),
                );
            }
            Ok(objects)
        })
    }

    /// Pushes somebody else's commit, which writes or removes one object.
    pub(super) fn push(&mut self, name: &str, data: Option<&Data>) {
        let mut files = self
            .0
            .last()
            .map(|(files, _)| files.clone())
            .unwrap_or_default();
        let path = RepoPath::new(format!("a/team-a/configmaps/{name}.yaml")).unwrap();
        let metadata = json!({"name": name, "namespace": "team-a"});
        let mut value = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        if let Some(data) = data.filter(|data| !data.is_empty()) {
            value["data"] = json!(data);
        }
        match data {
            Some(_) => files.put(
                &path,
                manifests::yaml::canonical(value.as_object().unwrap()).into_bytes(),
            ),
            None => files.remove(&path),
        }
        self.0.push((files, false));
    }

    /// Runs a cycle whose push, if it makes one, is refused.
    pub(super) fn refusing_cycle(&mut self, request: &CycleRequest) -> CycleOutcome {
        let mut outcome = self.cycle(&CycleRequest {
            publish: false,
            ..request.clone()
        });
        let mut results = outcome.drafts.iter().map(|draft| &draft.result);
        let has_writes = !request.pending.is_empty()
            || results.any(|it| matches!(it, DraftResult::Classified(it) if it.write.is_some()));
        outcome.cycle_error = (has_writes && request.publish).then(|| crate::cycle::CycleError {
            kind: status_store::PublicationErrorKind::PushRefused,
            message: "refused".to_owned(),
            not_before: None,
            unanswered: None,
        });
        outcome
    }

    pub(super) fn cycle(&mut self, request: &CycleRequest) -> CycleOutcome {
        let root = self.tip();
        let mut outcome = CycleOutcome {
            foreign: request
                .known_tip
                .as_ref()
                .filter(|known| index(known) != root)
                .map(|_| id(root)),
            ..CycleOutcome::default()
        };
        let files_of = |commit: &CommitId| &self.0[index(commit)].0;
        for query in &request.history.removals {
            outcome
                .history
                .removals
                .insert(query.number, self.answer(query));
        }
        for (target, objects) in &request.history.documents {
            let tip = self.objects(root);
            let found = objects.iter().map(|id| {
                (
                    target.key.clone(),
                    id.clone(),
                    tip.contains_key(id.name.as_str()),
                )
            });
            outcome.history.documents.extend(found);
        }
        for query in &request.history.ranges {
            let foreign = (index(&query.from) + 1..=index(&query.to)).filter(|at| !self.0[*at].1);
            let earlier = foreign.map(|at| id(at - 1)).chain([query.from.clone()]);
            let reduced = earlier.flat_map(|from| {
                read(files_of(&from), |mut old| {
                    Ok(read(files_of(&query.to), |mut new| {
                        reduced_objects(&mut old, &mut new)
                    }))
                })
            });
            let reduced = reduced.collect();
            outcome.history.ranges.push((query.clone(), reduced));
        }
        outcome.history.followed = request
            .history
            .followed
            .iter()
            .map(|commit| (commit.clone(), true))
            .collect();
        let mut files = self.0[root].0.clone();
        let (mut commits, mut through) = (Vec::new(), None);
        for write in &request.pending {
            if !plan(&mut files, &[Intent::Replay(write.actions.clone())])
                .edits
                .is_empty()
            {
                commits.push((files.clone(), true));
            }
            through = Some(write.id);
        }
        for draft in &request.drafts {
            let verdict = self.decide(draft, &mut files);
            if verdict.write.is_some() {
                commits.push((files.clone(), true));
                through = Some(draft.id);
            }
            let result = DraftResult::Classified(Box::new(verdict));
            outcome.drafts.push(DraftOutcome {
                id: draft.id,
                result,
            });
        }
        if let Some(through) = through.filter(|_| request.publish) {
            self.0.append(&mut commits);
            let (tip, by) = (id(self.tip()), ProvedBy::Push);
            outcome.published = Some(Published { tip, through, by });
        }
        outcome.base = Some(ProvedBase {
            commit: Some(id(self.tip())),
            by: ProvedBy::Fetch,
            parent: None,
        });
        outcome
    }

    fn answer(&self, query: &RemovalQuery) -> RemovalAnswer {
        let explains = |at: usize| {
            read(&self.0[at].0, |mut it| {
                explains_removal(&mut it, &query.delivery).map(Option::unwrap)
            })
        };
        let is_applied = query.commits.iter().map(index).any(|commit| {
            let mut since = query.since.iter().map(index);
            explains(commit)
                || since
                    .any(|since| range_explains(&query.delivery, (since..=commit).map(explains)))
        });
        match (is_applied, explains(self.tip())) {
            (false, _) if !query.commits.is_empty() => RemovalAnswer::Unexplained,
            (_, true) => RemovalAnswer::NotInGit,
            (true, false) => RemovalAnswer::Applied,
            (false, false) => RemovalAnswer::Unexplained,
        }
    }

    fn decide(&self, draft: &Draft, files: &mut FilesInMemory) -> Verdict {
        let (intents, findings) = match &draft.kind {
            DraftKind::Window { entries, .. } => {
                let intents = entries.iter().map(|entry| match &entry.change {
                    Change::Upsert { object, .. } => Intent::Upsert(Arc::clone(object)),
                    Change::Remove { id, .. } => Intent::Remove { id: id.clone() },
                });
                (intents.collect(), Findings::default())
            }
            DraftKind::Resync(snapshot) => {
                let (base, policy) = (draft.base.as_ref().unwrap(), policy());
                let earlier = base
                    .commit
                    .as_ref()
                    .map(index)
                    .filter(|at| *at != self.tip());
                let [mut one, mut other] = [(); 2].map(|()| Folder::new(policy.folder.clone()));
                let tip = RenderedFolder::read(&mut one, files.tree(), &policy)
                    .unwrap()
                    .unwrap();
                let old = earlier.and_then(|at| {
                    RenderedFolder::read(&mut other, self.0[at].0.tree(), &policy).unwrap()
                });
                let mut reduction = Reduction::of(snapshot, base, tip, old).unwrap();
                let mut inventories = |id: &_| {
                    base.inventories
                        .iter()
                        .any(|it| it.contains(id, "ConfigMap"))
                };
                reduction.limit_sweep(&mut inventories);
                let oldest = base
                    .applied
                    .iter()
                    .map(index)
                    .chain(earlier.map(|at| at + 1))
                    .min();
                for applied in oldest.map_or(0..0, |at| at..self.tip()) {
                    read(&self.0[applied].0, |folder| {
                        reduction.excuse_removals(&folder);
                        Ok(())
                    });
                }
                let foreign = earlier
                    .map_or(0..0, |at| at + 1..self.0.len())
                    .filter(|at| !self.0[*at].1);
                let values =
                    |at: usize| read(&self.0[at].0, |mut it| reduction.unseen_edits_in(&mut it));
                let changes = Vec::from_iter(foreign.map(|at| [at - 1, at].map(values)));
                reduction.yield_to(&changes);
                if let Some(applied) = &base.next {
                    read(&self.0[index(applied)].0, |mut it| {
                        reduction.excuse_leftovers(&mut it)
                    });
                }
                let (intent, findings) = reduction.finish();
                (vec![intent], findings)
            }
        };
        let outcome = plan(files, &intents);
        let placements = outcome
            .decisions
            .iter()
            .filter_map(|one| match &one.decision {
                Decision::Created { source, .. } => Some(((one.id.type_id.clone(), *source), 1)),
                _ => None,
            });
        Verdict {
            tally: Tally {
                placements: placements.collect(),
                ..Tally::default()
            },
            write: (!outcome.edits.is_empty()).then(|| PendingWrite {
                actions: outcome.decided,
                ..super::super::made(draft, 0)
            }),
            refused: BTreeMap::new(),
            retained: std::collections::BTreeSet::new(),
            findings,
            details: crate::cycle::Details::default(),
        }
    }
}
