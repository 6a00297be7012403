//! Checks the edits of a shared folder, which the planner may refuse only because it sees nothing but the tip.
//!
//! A value that the tip lacks may be that of the applied commit, and a document that it lacks may have been removed a
//! moment ago. Earlier commits are read only after such a refusal.

use std::collections::BTreeMap;
use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{Intent, Outcome, Policy, has_token_at};
use model::edit::OldValue;
use model::{Edit, ReadError, RefusalCode, ResourceId, TargetKey};
use status_store::Leftover;
use writer_state::applier::SharedFolder;

use crate::cycle::history::History;
use crate::cycle::{CycleError, CycleOutcome, CycleRequest};

/// How many commits are read if none is known to be applied.
const RECENT_COMMITS: usize = 50;
/// How many are read besides if the deployed build is known, and before the base of a late edit.
const LAST_COMMITS: usize = 8;
/// How many of the commits since a known one are read.
const MAX_READ: usize = 250;

/// The refused objects that an earlier commit may clear.
type Refused = BTreeMap<ResourceId, Edit>;

/// The earlier commits and refusals that the edits of one draft are checked against.
pub(in crate::cycle) struct SharedEdits<'a> {
    folder: SharedFolder,
    policy: &'a Policy,
}

impl<'a> SharedEdits<'a> {
    /// Takes what the state machine knows of the target, and the fields that this cycle has refused since.
    pub(in crate::cycle) fn new(
        target: &TargetKey,
        policy: &'a Policy,
        request: &CycleRequest,
        so_far: &CycleOutcome,
    ) -> Self {
        let mut folder = request.shared.get(target).cloned().unwrap_or_default();
        for verdict in so_far.verdicts_of(target, request) {
            let fields = &verdict.findings.refused_fields;
            folder.refused_fields.extend_from_slice(fields);
        }
        Self { folder, policy }
    }

    /// Has the edits of fields that were refused before refused again.
    pub(in crate::cycle) fn recall_refusals(&self, intents: &mut [Intent]) {
        let known = &self.folder.refused_fields;
        for object in upserts(intents).filter(|_| !known.is_empty()) {
            if let Some(recalled) = with_refused_fields(object, known) {
                *object = Arc::new(recalled);
            }
        }
    }

    /// Clears the refused edits that an earlier commit explains. Returns whether to plan again.
    pub(in crate::cycle) fn clear_refusals(
        &self,
        history: &mut History<'_>,
        intents: &mut [Intent],
        outcome: &Outcome,
    ) -> Result<bool, CycleError> {
        let mut refused: Refused = upserts(intents)
            .filter(|object| may_be_cleared(object, outcome))
            .map(|object| (object.id().clone(), Edit::clone(object)))
            .collect();
        if refused.is_empty() {
            return Ok(false);
        }
        self.clear(history, &mut refused, outcome)?;
        let mut is_changed = false;
        for object in upserts(intents) {
            if let Some(cleared) = refused.remove(object.id()).filter(|it| it != &**object) {
                (*object, is_changed) = (Arc::new(cleared), true);
            }
        }
        Ok(is_changed)
    }

    /// Returns the edited fields that are refused because Git does not supply them or their object.
    pub(in crate::cycle) fn refused_fields(
        intents: &mut [Intent],
        outcome: &Outcome,
    ) -> Vec<Leftover> {
        let mut fields = outcome.supplied.clone();
        // Without values, no later snapshot can tell such an edit from a controller's write.
        let without_release = outcome.refusals().filter(|it| {
            it.issue == Some(model::IssueKind::HelmValuesNotWritable) && it.at.is_none()
        });
        fields.extend(
            without_release
                .filter_map(|it| Some((it.object.clone()?, model::FieldPath::default()))),
        );
        // A removal from chart output leaves no editor behind.
        fields.extend(outcome.differences.remembered.clone());
        for object in upserts(intents) {
            let is_refused_output = match refusal_code(object, outcome) {
                Some(RefusalCode::HelmValues) => true,
                Some(RefusalCode::SuppliedByApplier) => {
                    let is_listed = outcome.supplied.iter().any(|(id, _)| id == object.id());
                    !object.is_sensitive() && !is_listed
                }
                _ => false,
            };
            if is_refused_output {
                let live = object.value_with_withheld();
                let changed = object.changed_fields().unwrap_or_default().iter();
                for removed in changed.filter(|it| it.get(&live).is_none()) {
                    // The status names no key of a sensitive object.
                    let named = (!object.is_sensitive()).then(|| removed.clone());
                    fields.push((object.id().clone(), named.unwrap_or_default()));
                }
            }
        }
        for object in upserts(intents)
            .filter(|it| refusal_code(it, outcome) == Some(RefusalCode::AppliedElsewhere))
        {
            let changed = object.changed_fields().unwrap_or_default().iter();
            fields.extend(changed.map(|field| (object.id().clone(), field.clone())));
        }
        fields
            .iter()
            .map(|(id, field)| Leftover::new(id, field.to_string()))
            .collect()
    }

    /// Returns whether the object has a value that is neither edited nor in any known version of its removed document.
    fn has_foreign_values(
        &self,
        history: &mut History<'_>,
        object: &Edit,
    ) -> Result<bool, CycleError> {
        let Self { folder, policy } = self;
        let recalled = with_refused_fields(object, &folder.refused_fields);
        let object = recalled.as_ref().unwrap_or(object);
        let recent = self.recent_commits(history)?;
        let mut foreign: Option<Vec<model::FieldPath>> = None;
        for commit in folder.applied.iter().chain(&folder.earlier).chain(&recent) {
            let read = history.read_at(commit, policy, |it| it.foreign_fields(object))?;
            if let Some(fields) = read.flatten() {
                let open = foreign.get_or_insert_with(|| fields.clone());
                open.retain(|it| {
                    it.parent().is_none() || fields.iter().any(|field| field.overlaps(it))
                });
                if open.is_empty() {
                    return Ok(false);
                }
            }
        }
        Ok(foreign.is_some())
    }

    fn clear(
        &self,
        history: &mut History<'_>,
        refused: &mut Refused,
        outcome: &Outcome,
    ) -> Result<(), CycleError> {
        let Self { folder, policy } = self;
        let is_substituted = |edit: &Edit| {
            let mut sharing = policy.sharing.iter();
            sharing.any(|sharing| sharing.substitutes_in(edit.id(), edit.applier()))
        };
        let has_no_document = |id: &ResourceId| outcome.supplied.iter().all(|(of, _)| of != id);
        let (mut missing, mut edited): (Vec<_>, Vec<_>) = refused
            .values_mut()
            .partition(|it| has_no_document(it.id()));
        // The live object has the substituted values, which may be secret.
        missing.retain(|edit| !is_substituted(edit));
        for object in &mut missing {
            let mut is_removed = folder
                .leftovers
                .iter()
                .any(|left| left.object == *object.id() && left.field.is_empty());
            for commit in &folder.applied {
                is_removed = is_removed
                    || history
                        .read_at(commit, policy, |applied| Ok(applied.contains(object.id())))?
                        == Some(true);
            }
            if !is_removed {
                continue;
            }

            let mut restored = object.clone();
            for commit in &folder.applied {
                let read = history.read_at(commit, policy, |applied| {
                    Ok(applied.without_supplied(&restored))
                })?;
                restored = read.flatten().unwrap_or(restored);
            }
            if !self.has_foreign_values(history, &restored)? {
                **object = restored.map_object(|live| live.with_applier(None).without_creator());
            }
        }
        self.prove(history, &mut edited)
    }

    /// Returns the changed fields of each edit whose old values neither the tip nor a recent commit renders.
    pub(in crate::cycle) fn not_from_git(
        &self,
        history: &mut History<'_>,
        files: &model::Files,
        edits: &[&Edit],
    ) -> Result<Vec<Vec<model::FieldPath>>, CycleError> {
        let marked = |edit: &&Edit| {
            with_refused_fields(edit, &self.folder.refused_fields)
                .unwrap_or_else(|| Edit::clone(edit))
        };
        let mut edits = Vec::from_iter(edits.iter().map(marked));

        let mut open = Vec::from_iter(
            edits
                .iter_mut()
                .filter(|edit| edit.unproven().next().is_some()),
        );
        if !open.is_empty() {
            history.compare_pending(self.policy, files, None, |mut tip, _| {
                for edit in &mut open {
                    if tip.contains(edit.id()) {
                        let supplied = tip.supplied_fields(edit)?;
                        edit.prove(|old| !supplied.contains(&old.field));
                    }
                }
                Ok(())
            })?;
            self.prove(history, &mut open)?;
        }

        let unproven = |edit: &Edit| edit.unproven().map(|old| old.field.clone()).collect();
        Ok(edits.iter().map(unproven).collect())
    }

    /// Looks for the old values that an applier has set in the commits that it may have applied.
    fn prove(&self, history: &mut History<'_>, edited: &mut [&mut Edit]) -> Result<(), CycleError> {
        let Self { folder, policy } = self;
        let is_open = |edited: &[&mut Edit]| {
            edited
                .iter()
                .any(|edit| edit.unproven().any(OldValue::is_applied))
        };
        for commit in folder.applied.iter().chain(&folder.earlier) {
            if is_open(edited) {
                history.read_at(commit, policy, |applied| keep_supplied(edited, applied))?;
            }
        }
        if is_open(edited) {
            let mut commits = self.recent_commits(history)?;
            // The planner still refuses what the build overrides.
            if policy
                .sharing
                .iter()
                .any(|sharing| !sharing.builds.is_empty())
            {
                commits.extend(last_commits(history, LAST_COMMITS)?);
            }
            for commit in commits {
                history.read_at(&commit, policy, |applied| keep_supplied(edited, applied))?;
            }
        }

        // An edit from the journal may be older than the recorded commit.
        let late = edited
            .iter_mut()
            .filter(|edit| edit.timing.is_late() && is_open(std::slice::from_ref(edit)));
        let mut by_base = BTreeMap::<_, Vec<&mut Edit>>::new();
        for edit in late {
            if let Some(base) = edit.timing.base.clone() {
                by_base.entry(base).or_default().push(edit);
            }
        }
        for (base, mut edits) in by_base {
            let later = history.commits_since(&base)?.len();
            for commit in last_commits(history, later + LAST_COMMITS)?
                .iter()
                .skip_while(|commit| **commit != base)
            {
                history.read_at(commit, policy, |applied| keep_supplied(&mut edits, applied))?;
            }
        }
        Ok(())
    }

    /// Returns the commits that may have been applied unseen.
    fn recent_commits(
        &self,
        history: &mut History<'_>,
    ) -> Result<Vec<model::CommitId>, CycleError> {
        let folder = &self.folder;
        let mut commits = Vec::new();
        for base in folder.backlog_base.iter().chain(folder.applied.first()) {
            // There are none after a base that a forced push has removed.
            if commits.is_empty() {
                commits = history.commits_since(base)?;
            }
        }
        if folder.applied.is_empty() {
            commits = last_commits(history, RECENT_COMMITS)?;
        }
        commits.truncate(MAX_READ);
        commits.extend(folder.backlog_base.clone());
        Ok(commits)
    }
}

fn last_commits(
    history: &mut History<'_>,
    count: usize,
) -> Result<Vec<model::CommitId>, CycleError> {
    let Some(tip) = history.tip_after(None) else {
        return Ok(Vec::new());
    };
    let mut commits = history
        .search(&tip, None, |found| found.commits.len() >= count)?
        .commits;
    commits.truncate(count);
    Ok(commits)
}

fn upserts(intents: &mut [Intent]) -> impl Iterator<Item = &mut Arc<Edit>> {
    intents.iter_mut().flat_map(Intent::objects_mut)
}

/// The user owns a refused field afterwards, so the next edit or snapshot does not show that it is not Git's.
fn with_refused_fields(object: &Edit, known: &[Leftover]) -> Option<Edit> {
    let changed = object.changed_fields().unwrap_or_default().iter();
    let recalled = changed
        .filter(|field| {
            known
                .iter()
                .any(|it| it.object == *object.id() && it.field.overlaps(field))
        })
        .filter(|field| object.unproven().all(|old| !old.field.overlaps(field)));

    let recalled = Vec::from_iter(recalled.cloned());
    (!recalled.is_empty()).then(|| object.clone().not_from_git(recalled))
}

fn refusal_code(object: &Edit, outcome: &Outcome) -> Option<RefusalCode> {
    let at = outcome
        .decisions
        .binary_search_by(|one| one.id.cmp(object.id()));
    Some(outcome.refusal_of(&outcome.decisions[at.ok()?])?.code)
}

fn may_be_cleared(object: &Edit, outcome: &Outcome) -> bool {
    object.other_applier().is_none()
        && matches!(
            refusal_code(object, outcome),
            Some(RefusalCode::AppliedElsewhere | RefusalCode::SuppliedByApplier)
        )
}

/// Records the old values that a commit renders.
fn keep_supplied(
    edited: &mut [&mut Edit],
    applied: &mut RenderedFolder<'_>,
) -> Result<(), ReadError> {
    for object in edited.iter_mut() {
        if let Some(document) = applied.value(object.id())? {
            let supplied = applied.supplied_fields(object)?;
            // Where the tip has lost a token, a write would have its value.
            object.prove(|old| {
                old.is_applied()
                    && !supplied.contains(&old.field)
                    && !has_token_at(&document, &old.field)
            });
        }
    }
    Ok(())
}
