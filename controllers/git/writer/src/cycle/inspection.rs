//! State that the Git job publishes for the views: its base commit and the details of its refusals. Both contain object
//! content, so they bypass the state machine and its step record.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use deployed::OwnSources;
use manifests::Outcome;
use manifests::object_diff::DiffBase;
use manifests::plan::{Change, ShownValue};
use model::{
    BranchName, CommitId, Content, ContentId, Contents, Files, FolderPath, ReadError, Refusal,
    TargetKey,
};
use repository::{Attempt, Store};
use serde_json::Value;
use status_store::explanation::{Difference, Fix, Supplier};
use status_store::{Explanation, Explanations, MAX_EXPLAINED};
use writer_state::message::TargetConfig;

use super::cycle_error::folder_refusal;

/// Maximum number of fields kept per refusal.
const MAX_DIFFERENCES: usize = 10;
/// Maximum number of bytes kept per value.
const MAX_VALUE: usize = 1024;
/// The diff of a fix is left out if it is larger.
const MAX_DIFF: usize = 32 << 10;

/// The state last published by one branch's Git job. Its locks are held only to copy or replace a pointer.
#[derive(Default)]
pub struct Inspection {
    /// What the checkpoints store about commits that the cluster may lack.
    pub baselines: super::Baselines,
    /// The appliers and releases among the documents of the branch.
    pub documents: deployed::Index,
    pub(super) removal_marks: super::removal_marks::RemovalMarks,
    pub(crate) helm_signal: Arc<super::helm_signal::HelmSignal>,
    /// An unpushed edit that needs no chart, for which a search for values steps aside.
    plain_edit: Mutex<Option<writer_state::state::WriteId>>,
    sources: Mutex<Arc<OwnSources>>,
    /// The folders that a scan has found.
    found_folders: Mutex<BTreeMap<TargetKey, FolderPath>>,
    base: Mutex<Option<Arc<Base>>>,
    default_branch: Mutex<Option<BranchName>>,
    /// The last advertised tip of the branch that pull requests are merged into.
    parent_tip: Mutex<Option<CommitId>>,
    /// How often the remote's branches were listed, and the last list.
    branches: Mutex<(u64, Vec<BranchName>)>,
    explanations: Mutex<BTreeMap<TargetKey, Arc<Explanations>>>,
}

/// The commit that the next write builds on, readable without the Git job.
pub struct Base {
    /// The tip of the branch, or of its parent while the branch does not exist; `None` in an empty repository.
    pub commit: Option<CommitId>,
    pub(super) reader: Mutex<Attempt>,
}

/// Why a folder of a commit cannot be read.
pub enum Unreadable {
    /// Its path is occupied by something other than a directory.
    Refused(Box<Refusal>),
    /// The local store failed.
    Store(String),
}

impl Base {
    /// Returns the entries of another commit, if the store has it.
    pub fn files_at(&self, commit: &CommitId) -> Option<Files> {
        Some(lock(&self.reader).snapshot_of(commit).ok()?.files)
    }

    /// Returns a commit's first parent, that one's first parent, and so on, as far as the store knows them.
    pub fn ancestors(&self, commit: &CommitId) -> impl Iterator<Item = CommitId> {
        let parent = |commit: &CommitId| lock(&self.reader).parent_of(commit);
        std::iter::successors(parent(commit), parent)
    }

    /// Returns the entries of the commit.
    ///
    /// # Errors
    /// Fails if the folder cannot be read.
    pub fn files(&self, folder: &FolderPath) -> Result<Files, Unreadable> {
        match lock(&self.reader).snapshot(folder) {
            Ok(snapshot) => Ok(snapshot.files),
            Err(error) => Err(match folder_refusal(&error, folder) {
                Some(refusal) => Unreadable::Refused(Box::new(refusal)),
                None => Unreadable::Store(error.to_string()),
            }),
        }
    }
}

impl Contents for Base {
    fn read(&self, id: &ContentId) -> Result<Content, ReadError> {
        lock(&self.reader).read(id)
    }
}

impl Inspection {
    pub(super) fn plain_edit(&self) -> Option<writer_state::state::WriteId> {
        *lock(&self.plain_edit)
    }

    pub(crate) fn set_plain_edit(&self, write: Option<writer_state::state::WriteId>) {
        *lock(&self.plain_edit) = write;
    }

    /// Returns the commit to plan on, once one has been fetched.
    pub fn base(&self) -> Option<Arc<Base>> {
        lock(&self.base).clone()
    }

    /// Returns the branch that the remote's `HEAD` last named.
    pub fn default_branch(&self) -> Option<BranchName> {
        lock(&self.default_branch).clone()
    }

    /// Returns the last known tip of the branch that pull requests are merged into.
    pub fn parent_tip(&self) -> Option<CommitId> {
        lock(&self.parent_tip).clone()
    }

    pub(super) fn set_parent_tip(&self, tip: Option<CommitId>) {
        *lock(&self.parent_tip) = tip;
    }

    /// Returns how often the remote's branches were listed, and whether the last list has this name.
    pub fn find_branch(&self, name: &str) -> (u64, bool) {
        let (lists, branches) = &*lock(&self.branches);
        (*lists, branches.iter().any(|it| it.as_str() == name))
    }

    /// Returns which sources of an applier have the files of this branch.
    pub fn sources(&self) -> Arc<OwnSources> {
        Arc::clone(&lock(&self.sources))
    }

    /// Returns `None` unless the target edits values.
    pub(super) fn helm_settings(
        &self,
        policy: &manifests::Policy,
    ) -> Option<helm::carrier::Settings> {
        let mut settings = helm::carrier::Settings::from(policy.capture.helm.as_ref()?);
        (settings.index, settings.sources) = (policy.index.clone(), Arc::clone(&policy.sources));
        Some(settings)
    }

    /// Adds what the branch knows to the policy of a target.
    pub fn complete(&self, policy: &mut manifests::Policy, target: &TargetConfig) {
        policy.must_exist = self.must_exist(target);
        policy.index = self.documents.clone();
        if !policy
            .sharing
            .as_ref()
            .is_some_and(|sharing| sharing.trusts_other_sources)
        {
            policy.sources = self.sources();
        }
    }

    /// Returns whether people own a target's folder, and it has existed.
    pub fn must_exist(&self, target: &TargetConfig) -> bool {
        let was_found = lock(&self.found_folders).get(&target.key) == Some(&target.folder);
        target
            .coordination
            .as_ref()
            .is_some_and(|coordination| was_found || coordination.recorded.has_had_folder)
    }

    pub(super) fn note_folder(&self, target: &TargetConfig) {
        lock(&self.found_folders).insert(target.key.clone(), target.folder.clone());
    }

    /// Records which of the last listed branches are neither this one nor the base of its pull requests.
    pub(super) fn note_sources(&self, identity: &crate::BranchIdentity, is_proposed: bool) {
        let default = self.default_branch();
        let base = identity
            .parent
            .as_ref()
            .or(default.as_ref())
            .filter(|_| is_proposed);
        let is_other = |branch: &&BranchName| **branch != identity.branch && Some(*branch) != base;

        let mut sources = OwnSources {
            repositories: vec![identity.repository.clone()],
            other_branches: lock(&self.branches)
                .1
                .iter()
                .filter(is_other)
                .map(ToString::to_string)
                .collect(),
            followed: base
                .into_iter()
                .chain([&identity.branch])
                .map(ToString::to_string)
                .collect(),
            is_exact: true,
        };
        match default.as_ref().filter(is_other) {
            Some(_) => sources.other_branches.insert("HEAD".to_owned()),
            None => sources.followed.insert("HEAD".to_owned()),
        };
        *lock(&self.sources) = Arc::new(sources);
    }

    pub(super) fn note_head(&self, advertisement: &repository::Advertisement) {
        let mut branches = lock(&self.branches);
        *branches = (
            branches.0 + 1,
            advertisement.branches.keys().cloned().collect(),
        );
        if let repository::DefaultBranch::Found { branch, .. } = advertisement.default_branch() {
            *lock(&self.default_branch) = Some(branch);
        }
    }

    /// Returns the explanations for a target.
    pub fn explanations(&self, target: &TargetKey) -> Option<Arc<Explanations>> {
        lock(&self.explanations).get(target).cloned()
    }

    pub(super) fn set_base(&self, base: Option<(&Store, Option<&CommitId>)>) {
        let base = base.and_then(|(store, commit)| {
            Some(Arc::new(Base {
                commit: commit.cloned(),
                reader: Mutex::new(Attempt::new(store, commit).ok()?),
            }))
        });
        let _previous = std::mem::replace(&mut *lock(&self.base), base);
    }

    pub(super) fn retain_targets(&self, keep: impl Fn(&TargetKey) -> bool) {
        lock(&self.explanations).retain(|target, _| keep(target));
        lock(&self.found_folders).retain(|target, _| keep(target));
        self.removal_marks.retain_targets(keep);
    }

    /// Keeps the explanations of a plan for the issues of its folder and for its objects.
    pub(super) fn record(
        &self,
        target: &TargetKey,
        commit: Option<&CommitId>,
        outcome: &Outcome,
        base: DiffBase<'_>,
    ) {
        let known = self.explanations(target).unwrap_or_default();
        let issues = outcome.folder.issues();
        let concerns = |id| known.objects.contains_key(id);
        if issues.is_empty()
            && known.issues.is_empty()
            && outcome.refusals().next().is_none()
            && !outcome.decisions.iter().any(|one| concerns(&one.id))
        {
            return;
        }
        let now = SystemTime::now().duration_since(UNIX_EPOCH).ok();
        let now = now.and_then(|now| u64::try_from(now.as_millis()).ok());
        let explained = |refusal: &Refusal, details| {
            Arc::new(Explanation {
                commit: commit.cloned(),
                since: known
                    .current(refusal)
                    .and_then(|before| before.since)
                    .or(now),
                ..explain(refusal, details, base)
            })
        };
        let mut next = Explanations::clone(&known);
        if !issues.is_empty() {
            let details = issues.iter().zip(&outcome.explanations.issues);
            if details.len() == 0 {
                // A write into a refused folder is planned without explanations; those of the scan stay.
                return;
            }
            let details = details.take(MAX_EXPLAINED);
            next.issues = details
                .map(|(issue, details)| explained(issue, Some(details)))
                .collect();
        } else {
            next.issues.clear();
            let mut new = BTreeMap::new();
            for one in &outcome.decisions {
                next.objects.remove(&one.id);
                if let Some(refusal) = outcome.refusal_of(one)
                    && new.len() < MAX_EXPLAINED
                {
                    let details = outcome.explanations.objects.get(&one.id);
                    new.insert(one.id.clone(), explained(refusal, details));
                }
            }
            // The views show the first explanations, so those of earlier plans are evicted from the end.
            while next.objects.len() > MAX_EXPLAINED {
                next.objects.pop_last();
            }
            next.objects.append(&mut new);
        }
        let before = known.issues.iter().chain(known.objects.values());
        let ended = before.filter(|one| next.current(&one.refusal).is_none());
        let ended = ended.chain(&known.ended).take(MAX_EXPLAINED);
        next.ended = ended.cloned().collect();
        lock(&self.explanations).insert(target.clone(), Arc::new(next));
    }
}

/// Returns a refusal with the details that a plan found, within bounds.
pub fn explain(
    refusal: &Refusal,
    details: Option<&manifests::plan::Explanation>,
    base: DiffBase<'_>,
) -> Explanation {
    let mut explanation = Explanation::bare(refusal.clone());
    let Some(details) = details else {
        return explanation;
    };
    let differences = details.differences.iter().take(MAX_DIFFERENCES);
    explanation.differences = differences
        .map(|one| Difference {
            field: one.field.clone(),
            file: one.path.clone(),
            line: one.line,
            expected: text_of(&one.expected),
            live: text_of(&one.live),
        })
        .collect();
    explanation.supplier = details.supplier.as_ref().map(|supplier| Supplier {
        kind: supplier.kind.as_str(),
        file: supplier.path.clone(),
        line: supplier.line,
        field: supplier.field.clone(),
    });
    explanation.fix = details.fix.as_ref().map(|fix| {
        let action = fix.action.clone();
        match &fix.change {
            Change::File(edit) => Fix {
                action,
                file: Some(edit.path.clone()),
                diff: (base.diff(refusal.object.as_ref(), edit).ok())
                    .filter(|diff| diff.len() <= MAX_DIFF),
                ..Fix::default()
            },
            Change::Setting { name, value } => Fix {
                action,
                setting: Some(name.clone()),
                value: value.clone(),
                ..Fix::default()
            },
        }
    });
    explanation
}

fn text_of(value: &ShownValue) -> Option<String> {
    let text = match value {
        ShownValue::Absent | ShownValue::Withheld => return None,
        ShownValue::Value(Value::String(text)) => text.clone(),
        ShownValue::Value(other) => other.to_string(),
    };
    if text.len() <= MAX_VALUE {
        return Some(text);
    }
    let start = &text[..text.floor_char_boundary(MAX_VALUE)];
    Some(format!("{start}... ({} bytes)", text.len()))
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
