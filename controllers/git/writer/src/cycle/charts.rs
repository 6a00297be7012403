//! Gives a plan its Helm, and the earlier commits that chart output is compared with.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use helm::carrier::Settings;
use manifests::{DecidedActions, Intent, Outcome, Policy};
use model::{Change, CommitId, Delivery, FileTree, Operation, TargetKey, Timing};
use planning::conflicts::{Committer, Range, Step};
use planning::{Commits, Helm, HelmReport, Live, Planner, Remover, release_key};
use repository::Attempt;
use writer_state::applier::{RemovalAnswer, RemovalQuery};

use super::cycle_error::{from_read, from_store};
use super::inspection::lock;
use super::order::Cycle;
use super::{Base, Catalogs, CycleError, Inspection};
use crate::commit_message::inert;
use crate::journal::{DeliveryNumber, Numbers};
use crate::state::{Draft, DraftKind};

/// How many commits are fetched when a plan lacks one.
const FETCHED_COMMITS: usize = 100;

/// Helm and the settings for one plan.
pub struct Charts {
    program: Box<dyn helm::Program>,
    settings: Settings,
}

impl Charts {
    /// Returns `None` unless the target edits values.
    pub fn new(
        catalogs: &dyn Catalogs,
        target: &TargetKey,
        policy: &Policy,
        branch: &Inspection,
    ) -> Option<Self> {
        let settings = branch.helm_settings(policy)?;
        Some(Self {
            program: catalogs.helm(target)?,
            settings,
        })
    }

    /// Has the branch writer plan its waiting edits again as soon as Helm is free for them.
    pub(super) fn wake_when_free(&mut self, branch: &Inspection) {
        let signal = std::sync::Arc::clone(&branch.helm_signal);
        self.program.set_waker(signal.into());
    }

    /// Returns the planner's option.
    pub fn helm(&mut self) -> Helm<'_> {
        Helm {
            program: &mut *self.program,
            settings: &self.settings,
            commits: None,
        }
    }
}

/// The commits of others that the edits of one plan are compared with.
#[derive(Default)]
pub(super) struct Moves {
    since: Vec<(Timing, Range)>,
    overruled: Vec<Step>,
}

pub(super) static NO_MOVES: Moves = Moves {
    since: Vec::new(),
    overruled: Vec::new(),
};

/// The commits of the local store.
pub struct Past<'a> {
    base: &'a Base,
    committer: Option<model::Signature>,
    missing: RefCell<BTreeSet<CommitId>>,
    /// Only the Git job can fetch these, so it does before the plan.
    moves: &'a Moves,
}

impl<'a> Past<'a> {
    /// Returns the history of a commit.
    pub fn new(base: &'a Base) -> Self {
        Self {
            base,
            committer: None,
            missing: RefCell::default(),
            moves: &NO_MOVES,
        }
    }
}

impl Commits for Past<'_> {
    fn is_ours(&self, commit: &CommitId) -> bool {
        self.committer.is_some() && lock(&self.base.reader).committer_of(commit) == self.committer
    }

    fn since(&self, timing: &Timing) -> Range {
        let found = self.moves.since.iter().find(|(of, _)| of == timing);
        found.map(|(_, range)| range.clone()).unwrap_or_default()
    }

    fn overruled(&self) -> Vec<Step> {
        self.moves.overruled.clone()
    }

    fn tip(&self) -> Option<CommitId> {
        self.base.commit.clone()
    }

    fn parent(&self, commit: &CommitId) -> Option<CommitId> {
        lock(&self.base.reader).parent_of(commit)
    }

    fn read(&self, commit: &CommitId, visit: &mut dyn FnMut(FileTree<'_>)) {
        let snapshot = lock(&self.base.reader).snapshot_of(commit);
        match snapshot {
            Ok(snapshot) => visit(FileTree {
                files: &snapshot.files,
                contents: self.base,
            }),
            Err(_) => self.missing.borrow_mut().extend([commit.clone()]),
        }
    }
}

impl Cycle<'_> {
    /// Runs `work`, and once more if it has asked for commits that had to be fetched.
    pub(super) fn with_past<T>(
        &mut self,
        moves: &Moves,
        mut work: impl FnMut(&mut Self, &Past<'_>) -> Result<T, CycleError>,
    ) -> Result<T, CycleError> {
        let root = self.history().root().cloned();
        let mut run = |cycle: &mut Self| {
            let reader = Attempt::new(cycle.git.opened_store()?, root.as_ref())
                .map_err(|error| from_store(&error))?;
            let base = Base {
                commit: root.clone(),
                reader: reader.into(),
            };
            let ours = &cycle.request.committer;
            let past = Past {
                committer: Some(model::Signature::cleaned(&ours.name, &ours.email)),
                moves,
                ..Past::new(&base)
            };
            Ok::<_, CycleError>((work(cycle, &past)?, past.missing.take()))
        };
        let (result, missing) = run(self)?;
        let mut is_fetched = false;
        for (commit, root) in missing.iter().zip(root.iter().cycle()) {
            self.history()
                .search(root, None, |it| it.commits.len() >= FETCHED_COMMITS)?;
            is_fetched |= self.history().fetch_if_there(commit)?;
        }
        Ok(if is_fetched { run(self)?.0 } else { result })
    }

    /// Collects what a draft, and the state machine, know about chart output.
    pub(super) fn live<'a>(
        &self,
        past: &'a Past<'_>,
        target: &TargetKey,
        draft: Option<&'a Draft>,
    ) -> Live<'a> {
        let mut live = Live::new(past);
        if let Some(folder) = self.request.shared.get(target) {
            (live.waiting, live.reported) = (folder.waiting.clone(), folder.reported.clone());
            for (id, field) in folder.waiting_fields.iter().cloned() {
                live.waiting_fields.entry(id).or_default().push(field);
            }
            live.overruled_rollbacks
                .clone_from(&folder.overruled_rollbacks);
        }
        if !draft.is_some_and(|draft| matches!(draft.kind, DraftKind::Resync(_))) {
            live.unchanged.clone_from(&self.git.unchanged);
        }
        // A save would fail, and nothing plans a replay later.
        if let Some(draft) = draft.filter(|draft| !self.saves.wait_for(std::iter::once(draft.id))) {
            let (queued, own) = (std::sync::Arc::clone(&self.git.inspection), draft.id);
            live.is_in_the_way =
                Box::new(move || queued.plain_edit().is_some_and(|other| other != own));
        }
        match draft.map(|it| &it.kind) {
            Some(DraftKind::Resync(snapshot)) => {
                live.listed = &snapshot.objects;
                let base = draft.and_then(|draft| draft.base.as_ref());
                live.paused = base.map(|base| base.paused.clone()).unwrap_or_default();
                // The state machine learns of these only after this cycle.
                for verdict in self.outcome.verdicts_of(target, &self.request) {
                    let unwritten = verdict.refused.keys().chain(verdict.details.omitted.keys());
                    live.reported.extend(unwritten.cloned());
                }
                // The status keeps these across a restart.
                let refused = draft
                    .iter()
                    .flat_map(|it| &it.base)
                    .flat_map(|base| base.refused.iter().chain(&base.paused));
                let refused = BTreeSet::from_iter(refused.map(|it| &it.object));
                live.reported.extend(
                    live.listed
                        .iter()
                        .map(|it| it.id())
                        .filter(|id| refused.contains(id))
                        .cloned(),
                );
            }
            Some(DraftKind::Window { entries, .. }) => {
                let deleted = entries
                    .iter()
                    .filter(|entry| entry.change.operation() == Operation::Delete);
                live.deleted.extend(deleted.filter_map(|entry| {
                    Some((entry.object_id().clone(), entry.applier()?.clone()))
                }));
            }
            None => {}
        }
        live
    }

    /// Finds what others have pushed since the edits of a plan were made, and what reviewers have decided for a snapshot.
    pub(super) fn moves_for(&mut self, intents: &[Intent]) -> Result<Moves, CycleError> {
        let (mut moves, mut history) = (Moves::default(), self.history());
        for edit in DecidedActions::capturing(intents).upserts {
            if moves.since.iter().all(|(timing, _)| *timing != edit.timing) {
                moves
                    .since
                    .push((edit.timing.clone(), history.range_since(&edit.timing)?));
            }
        }

        let has_snapshot = intents
            .iter()
            .any(|intent| matches!(intent, Intent::Sweep { .. }));
        for review in history.overruled().into_iter().filter(|_| has_snapshot) {
            if history.fetch_if_there(&review.decided)?
                && history.fetch_if_there(&review.proposed)?
            {
                moves.overruled.push(Step {
                    from: Some(review.proposed),
                    to: Some(review.decided),
                    made_by: Committer::Other,
                });
            }
        }
        Ok(moves)
    }

    /// Remembers the releases whose edits wait.
    pub(super) fn note_releases(
        &mut self,
        target: &TargetKey,
        intents: &[Intent],
        outcome: &Outcome,
    ) {
        for refusal in outcome.refusals().filter(|it| it.waits) {
            let edits = DecidedActions::capturing(intents).upserts;
            let edit = edits
                .iter()
                .find(|it| Some(it.id()) == refusal.object.as_ref());
            let folder = self.request.shared.entry(target.clone()).or_default();
            folder
                .waiting
                .extend(edit.map(|it| (release_key(it), refusal.clone())));
            if let Some(edit) = edit {
                let whole = [model::FieldPath::default()];
                let fields = edit.changed_fields().unwrap_or(&whole).iter();
                folder
                    .waiting_fields
                    .extend(fields.map(|field| (edit.id().clone(), field.clone())));
            }
        }
    }

    /// Takes out the queries about chart output, and answers them.
    pub(super) fn answer_for_releases(
        &mut self,
        queries: &mut Vec<RemovalQuery>,
    ) -> Result<BTreeMap<DeliveryNumber, RemovalAnswer>, CycleError> {
        let mut answers = BTreeMap::new();
        for query in queries.iter().filter(|it| it.target.capture.helm.is_some()) {
            answers.extend(self.answer_for_release(query)?.map(|it| (query.number, it)));
        }
        queries.retain(|it| !answers.contains_key(&it.number));
        Ok(answers)
    }

    fn answer_for_release(
        &mut self,
        query: &RemovalQuery,
    ) -> Result<Option<RemovalAnswer>, CycleError> {
        let (target, delivery) = (&query.target, &query.delivery);
        let policy = self.git.policy(
            target,
            target.prune,
            std::slice::from_ref(delivery.change.served()),
        );
        let Some(mut charts) = Charts::new(
            &*self.git.catalogs,
            &target.key,
            &policy,
            &self.git.inspection,
        ) else {
            return Ok(None);
        };
        let mut remover = |cycle: &mut Self, since| {
            cycle.with_past(&NO_MOVES, |cycle, past| {
                let (files, live) = (
                    past.base.files(&policy.folder).unwrap_or_default(),
                    Live::new(past),
                );
                let planner = Planner {
                    helm: Some(charts.helm()),
                    live: Some(&live),
                    ..Planner::new(
                        cycle.git.earlier_folders.known(policy.index_key()),
                        FileTree {
                            files: &files,
                            contents: past.base,
                        },
                    )
                };
                planner
                    .remover(delivery, since, &policy)
                    .map_err(|error| from_read(&error))
            })
        };
        // People also run the `helm` program, and it corrects no drift.
        let is_plain = matches!(
            delivery.applier(),
            Some(model::ApplierOwner::Manager { .. })
        );
        let is_during_apply = is_plain || !query.since.is_empty();
        Ok(Some(match (remover(self, None)?, &delivery.change) {
            (None, _) => return Ok(None),
            (Some(Remover::Applier), _) => RemovalAnswer::AppliedByRelease,
            _ if delivery.author.is_person() && !is_plain => RemovalAnswer::EditOfRelease,
            // As after an uninstall and a new install.
            (_, Change::Remove { .. }) if self.is_undone(delivery) => {
                RemovalAnswer::AppliedByRelease
            }
            (Some(Remover::Unknown), _) => RemovalAnswer::UnreadRelease,
            // One revision may have removed what the next has put back.
            (_, Change::Upsert { object, .. })
                if (is_during_apply || delivery.recovered.is_some())
                    && self.is_undone(delivery) =>
            {
                match remover(self, object.applied_at().or(Some("")))? {
                    Some(Remover::User) => RemovalAnswer::EditOfRelease,
                    Some(Remover::Applier) if is_during_apply => RemovalAnswer::AppliedByRelease,
                    _ => RemovalAnswer::UnreadRelease,
                }
            }
            (Some(Remover::User), _) => RemovalAnswer::EditOfRelease,
        }))
    }

    /// Returns whether the cluster has what was removed again.
    fn is_undone(&self, delivery: &Delivery) -> bool {
        let id = delivery.object_id();
        let found = self.git.catalogs.list(
            &delivery.target,
            delivery.change.served(),
            id.namespace.as_ref(),
            Some(id.name.as_str()),
        );
        let Change::Upsert { object, .. } = &delivery.change else {
            return found.is_ok_and(|it| !it.is_empty());
        };
        let (then, now) = (
            object.value().into(),
            found.iter().flatten().next().map(|it| it.value().into()),
        );
        now.is_none_or(|now| {
            object
                .changed_fields()
                .unwrap_or_default()
                .iter()
                .any(|it| it.get(&then) != it.get(&now))
        })
    }
}

/// Returns the changes that the push log may record with a push. Only the state machine can tell those that wait from the others.
pub(super) fn sent_numbers(numbers: &Numbers, outcome: &Outcome) -> Numbers {
    match outcome.refusals().any(|it| it.waits) {
        true => Numbers::default(),
        false => numbers.clone(),
    }
}

/// Adds the paths of the written values, and their side effects, to the end of a commit message, before its trailers.
pub(super) fn note_in_message(message: &mut String, reports: &[HelmReport]) {
    let mut text = String::new();
    for report in reports.iter().filter(|it| !it.values.is_empty()) {
        let _ = write!(
            text,
            "\n\nValues of release {}/{}:",
            report.release.namespace, report.release.name
        );
        let values = report
            .values
            .iter()
            .map(|(path, file)| format!("{path} in {file}"));
        let effects = report
            .side_effects
            .iter()
            .map(|it| match it.field.as_str() {
                "" if it.is_removal => format!("side effect: {} {} is removed", it.kind, it.name),
                "" => format!("side effect: {} {} is added", it.kind, it.name),
                field => format!("side effect: {} {} {field}", it.kind, it.name),
            });
        for line in values.chain(effects) {
            let _ = write!(text, "\n- {}", inert::text(&line));
        }
    }
    message.insert_str(
        model::trailers_start(message).unwrap_or(message.trim_end().len()),
        &text,
    );
}
