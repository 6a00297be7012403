//! The base commit that snapshots are compared with, leftovers, and what planned writes mean for the applier.

use std::collections::{BTreeMap, BTreeSet};

use model::{
    Collection, CommitId, Millis, Namespace, Now, Refusal, Scope, Snapshot, TargetKey, TypeId,
};
use status_store::FollowedCommit;

use super::{Applier, Applies, BranchFacts, Control, NextBase, Observed, Reasons, Requests};
use crate::applier::{HistoryAnswers, RangeQuery, SharedFolder, SnapshotBase, Writable};
use crate::cycle::Verdict;
use crate::state::{Draft, DraftKind, Targets, WriteQueue};

/// How long the base waits for the snapshots that find leftovers.
const LEFTOVER_WAIT: Millis = 120_000;
/// How long a snapshot may be on its way.
const SNAPSHOT_DELAY: Millis = 900_000;

impl Applies {
    /// Returns how a snapshot is compared with Git, if its folder is shared.
    pub(in crate::state) fn snapshot_base(
        &mut self,
        snapshot: &Snapshot,
        writable: Writable,
    ) -> Option<SnapshotBase> {
        let applier = self.get(&snapshot.target)?;
        let key = (snapshot.target.clone(), snapshot.collection.clone());
        let version = snapshot.resource_version.parse::<u128>().ok();
        // A snapshot from before the end of an apply does not show what that applied.
        let window = applier.windows.iter().find(|window| {
            window
                .fences
                .get(&key)
                .zip(version)
                .is_some_and(|(fence, version)| version < *fence)
        });
        let past = applier.past_bases.of(snapshot);
        let past = past.filter(|it| applier.base.as_ref() != Some(it));
        let predates_apply = past.is_some() || window.is_some();
        let is_awaited = applier
            .next_base
            .as_ref()
            .is_some_and(|next| next.unlisted.contains(&key));
        let mut base = SnapshotBase {
            commit: window
                .and_then(|window| window.base.clone())
                .or_else(|| applier.base_of(&snapshot.collection)),
            finds_leftovers: is_awaited && !predates_apply,
            next: applier.next_base.as_ref().map(|next| next.commit.clone()),
            leftovers: applier.leftovers.iter().cloned().collect(),
            yielded: applier.yielded.iter().cloned().collect(),
            writable,
            ..SnapshotBase::default()
        };
        let mut passed = applier.passed_bases.iter();
        let passed =
            passed.find_map(|(of, commit)| is_listed_in(of, &key.0, &key.1).then_some(commit));
        if passed.is_some() {
            (base.next, base.finds_leftovers) = (base.next.or(base.commit.clone()), true);
        }
        let earlier = past.into_iter().chain(passed);
        if let Some(oldest) = earlier.min_by_key(|it| self.tips.position(it)) {
            base.commit = Some(oldest.clone());
        }
        if let Some(observed) = applier.observed.get(&snapshot.target) {
            observed.limit(snapshot, !applier.is_unclaimed, &mut base);
        }
        let applier = self.of_target(&snapshot.target)?;
        if predates_apply {
            applier.owe(key, base.writable.clone());
        }
        let edits = applier.edits.iter();
        for ((_, id), edits) in
            edits.filter(|((of, id), _)| *of == snapshot.target && snapshot.collection.holds(id))
        {
            for edit in edits {
                let list = if edit.is_overwritten {
                    &mut base.overwritten
                } else {
                    &mut base.edited
                };
                list.push((id.clone(), edit.field.clone()));
            }
        }
        Some(base)
    }

    /// Returns what the edits of each shared folder are checked against, if any is to be planned.
    pub(in crate::state) fn shared_folders(
        &self,
        writes: &WriteQueue,
    ) -> BTreeMap<TargetKey, SharedFolder> {
        let mut folders = BTreeMap::new();
        for key in writes.targets() {
            let Some(applier) = self.get(key).filter(|_| !folders.contains_key(key)) else {
                continue;
            };
            let observed = applier.observed.get(key).into_iter();
            let windows = applier.windows.iter().rev();
            let applied = applier
                .base
                .iter()
                .chain(observed.clone().flat_map(Observed::applied_commits));
            let earlier =
                windows.flat_map(|window| window.facts.attempted.iter().chain(&window.base));
            let earlier = earlier.chain(observed.clone().flat_map(Observed::earlier_commits));
            let mut known = BTreeSet::new();
            let folder = SharedFolder {
                waiting: BTreeMap::new(),
                reported: BTreeSet::new(),
                applied: applied
                    .filter(|commit| known.insert(*commit))
                    .cloned()
                    .collect(),
                earlier: earlier
                    .filter(|commit| known.insert(*commit))
                    .cloned()
                    .collect(),
                before_pause: observed
                    .clone()
                    .flat_map(|observed| observed.paused.applied_values().clone())
                    .collect(),
                backlog_base: applier.backlog_base.clone(),
                yielded: applier.yielded.iter().cloned().collect(),
                leftovers: applier.leftovers.iter().cloned().collect(),
                refused_fields: observed
                    .flat_map(|it| it.refused_fields.iter().cloned())
                    .collect(),
            };
            folders.insert(key.clone(), folder);
        }
        folders
    }

    /// Takes the reports about a commit window that was planned again.
    pub(in crate::state) fn note_replay(&mut self, window: &Draft, reports: &[Refusal]) {
        if let Some(applier) = self.of_target(window.target_key()) {
            applier.yielded.extend(window.yielded_fields(reports));
        }
    }

    /// Takes what planning a draft found out. Called before its refusals are recorded.
    pub(in crate::state) fn note_verdict(
        &mut self,
        draft: &Draft,
        verdict: &Verdict,
        targets: &Targets,
    ) -> Requests {
        let mut requests = Requests::default();
        let target = draft.target_key();
        let config = targets.config(target);
        let reapplies = config.is_some_and(|config| {
            config
                .coordination
                .as_ref()
                .is_some_and(|it| it.reapply_on_refusal)
        });
        let Some(applier) = self.of_target(target) else {
            return requests;
        };
        let is_snapshot = matches!(draft.kind, DraftKind::Resync(_));
        let observed = applier.observed.get_mut(target);
        let skipped = observed
            .map(|it| it.note_verdict(draft, verdict))
            .unwrap_or_default();
        if let DraftKind::Window { entries, .. } = &draft.kind {
            applier
                .yielded
                .extend(draft.yielded_fields(verdict.details.omitted.values()));
            // A snapshot shows whether what a late edit has left is still live.
            let left = &verdict.findings.leftovers;
            applier.leftovers.extend(left.iter().cloned());
            for entry in entries.iter().filter(|entry| {
                left.iter()
                    .any(|left| left.object == entry.object_id().to_string())
            }) {
                requests.resync(target, entry.collection.clone());
            }

            // The applier may have reverted a refused edit before the refusal was known.
            for entry in entries
                .iter()
                .filter(|it| verdict.refused.contains_key(it.object_id()))
            {
                let edits = applier
                    .edits
                    .get(&(target.clone(), entry.object_id().clone()));
                if edits.is_some_and(|edits| edits.iter().any(|edit| edit.is_overwritten)) {
                    requests.resync(target, entry.collection.clone());
                }
            }
        }
        let written = verdict
            .write
            .as_ref()
            .map_or(&[][..], |write| &write.objects);
        for id in verdict.refused.keys().filter(|id| !written.contains(id)) {
            // Reverting a refused edit loses nothing that Git has.
            if let Some(edits) = applier.edits.get_mut(&(target.clone(), id.clone())) {
                edits.retain(|edit| is_snapshot || edit.write != draft.id);
            }
        }
        for id in verdict.findings.reappliable.iter().filter(|_| reapplies) {
            // A snapshot sees the same refused edit again.
            if applier.reapplied.insert((target.clone(), id.clone())) || !is_snapshot {
                applier.due.add(Reasons::REFUSAL);
            }
        }
        let mut after_push = Reasons::NONE;
        if !verdict.tally.placements.is_empty() {
            after_push.add(Reasons::ADOPT);
        }
        if let DraftKind::Resync(snapshot) = &draft.kind {
            // An apply may have reverted what the snapshot found before it was written.
            after_push.add(Reasons::CONVERGE);
            let collection = &snapshot.collection;
            let key = (target.clone(), collection.clone());
            applier.reapplied.retain(|(of, id)| {
                of != target || !collection.holds(id) || verdict.refused.contains_key(id)
            });
            applier.leftovers.retain(|left| {
                !names_object_of(&left.object, collection) || skipped.contains(&left.object)
            });
            applier
                .leftovers
                .extend(verdict.findings.leftovers.iter().cloned());
            let mut was_passed = false;
            if skipped.is_empty() && draft.base.as_ref().is_some_and(|it| it.finds_leftovers) {
                let passed = &mut applier.passed_bases;
                let used = passed.extract_if(.., |of, _| is_listed_in(of, target, collection));
                was_passed = used.count() > 0;
            }
            applier.note_compared(collection, draft.base.as_ref(), &verdict.findings);
            if let Some(observed) = applier
                .observed
                .get_mut(target)
                .filter(|_| verdict.findings.is_base_on_branch)
            {
                observed.trust_recorded();
            }
            // The old base hides an edit that restores one of its values. A running watch has seen such an edit.
            let is_outdated = draft.base.as_ref().is_some_and(|base| {
                let next = applier.next_base.as_ref().map(|next| &next.commit);
                !base.finds_leftovers && base.commit.as_ref() != next.or(applier.base.as_ref())
            });
            if verdict.findings.was_stale
                && applier.by_hand.is_none()
                && (applier.is_git_ahead() || is_outdated || was_passed)
            {
                applier.owe(key.clone(), draft.writable());
            }
            if let Some(next) = applier
                .next_base
                .as_mut()
                .filter(|next| next.unlisted.contains(&key) && skipped.is_empty())
            {
                let base = draft.base.as_ref().filter(|base| base.finds_leftovers);
                if base.is_some_and(|base| base.next.as_ref() == Some(&next.commit)) {
                    next.unlisted.remove(&key);
                } else {
                    requests.resync(target, collection.clone());
                }
            }
        }
        if verdict.write.is_some() && after_push != Reasons::NONE && !applier.is_unclaimed {
            applier.after_push.insert(draft.id, after_push);
        }
        requests
    }
}

impl Observed {
    /// Returns the objects that a snapshot has skipped, in their display form. What is known about them stays.
    fn note_verdict(&mut self, draft: &Draft, verdict: &Verdict) -> BTreeSet<String> {
        let mut skipped = BTreeSet::new();
        match &draft.kind {
            DraftKind::Window { entries, .. } => {
                self.round_trips.note_verdict(draft.id, entries, verdict);
            }
            DraftKind::Resync(Snapshot {
                collection,
                protected,
                ..
            }) => {
                self.skipped
                    .retain(|id| !collection.holds(id) || protected.contains(id));
                skipped.extend(
                    self.skipped
                        .iter()
                        .filter(|id| collection.holds(id))
                        .map(ToString::to_string),
                );
                self.refused_fields.retain(|it| {
                    !names_object_of(&it.object, collection) || skipped.contains(&it.object)
                });
                self.paused
                    .note_snapshot((draft.id, collection), verdict, &skipped);
                self.overflow.note_planned(collection);
                self.left_out.retain(|id, _| !collection.holds(id));
            }
        }
        let findings = &verdict.findings;
        self.refused_fields
            .extend(findings.refused_fields.iter().cloned());
        self.left_out.extend(findings.left_out.iter().cloned());
        skipped
    }
}

impl Applier {
    /// Has a snapshot repeated, with its reason to write, once the cluster has caught up.
    fn owe(&mut self, key: (TargetKey, Collection), writable: Writable) {
        self.owed.entry(key).or_insert(Writable::NONE).add(writable);
    }

    /// Moves the base on where the cluster has caught up, and asks for the snapshots that waited for that.
    pub(super) fn advance_base(
        &mut self,
        branch: &BranchFacts,
        targets: &Targets,
        requests: &mut Requests,
    ) {
        // A type that is watched only later is compared with the base of that time.
        if branch.now.monotonic > self.known_since + SNAPSHOT_DELAY {
            self.passed_bases.retain(|of, _| {
                let mut collections = targets
                    .get(&of.0)
                    .into_iter()
                    .flat_map(|target| target.collections.keys());
                collections.any(|collection| is_listed_in(of, &of.0, collection))
            });
        }
        if self.parked.is_empty() {
            self.past_bases
                .forget_before(branch.now.monotonic.saturating_sub(SNAPSHOT_DELAY));
        }
        let is_known = |next: &mut NextBase| {
            // The snapshot after a suspension still has to look for what these commits removed.
            let is_overdue = next.queries.is_empty() && next.give_up_at <= branch.now.monotonic;
            let passed = next.unlisted.extract_if(.., |(target, collection)| {
                is_overdue || !targets.mirrors(target, collection)
            });
            for ((target, collection), base) in
                passed.filter_map(|key| Some((key, self.base.clone()?)))
            {
                let namespace = match collection.scope {
                    Scope::Namespace(namespace) => Some(namespace),
                    Scope::Cluster | Scope::AllNamespaces => None,
                };
                self.passed_bases
                    .entry((target, collection.type_id, namespace))
                    .or_insert(base);
            }
            next.queries.is_empty() && next.unlisted.is_empty()
        };
        if let Some(next) = self.next_base.take_if(is_known) {
            self.base = Some(next.commit);
        }
        let is_followed = match self.control {
            _ if self.is_unclaimed => true,
            Control::Held { .. } => self.exposed_until <= branch.now.monotonic,
            Control::Unreported | Control::Lost | Control::Releasing => false,
        };
        if is_followed && !self.is_git_ahead() && self.next_base.is_none() && self.parked.is_empty()
        {
            // The cluster need not match what is only proposed, so only an apply moves the base then.
            if !branch.is_proposed {
                self.base.clone_from(&branch.tip);
            }
            for ((target, collection), writable) in std::mem::take(&mut self.owed) {
                if targets.mirrors(&target, &collection) {
                    requests.resyncs.push((target, collection, writable));
                }
            }
        }
    }

    /// Makes an applied commit the base, after what it removed from Git has been looked for in the cluster.
    pub(super) fn move_base(&mut self, now: Now, applied: &CommitId, targets: &Targets) {
        let Some(from) = self.base.clone().filter(|base| base != applied) else {
            self.base = Some(applied.clone());
            self.next_base = None;
            return;
        };
        let configs = self.targets.iter().filter_map(|key| targets.config(key));
        let queries = configs.map(|target| RangeQuery {
            target,
            from: from.clone(),
            to: applied.clone(),
        });
        let before = self.next_base.take();
        self.next_base = Some(NextBase {
            commit: applied.clone(),
            queries: queries.collect(),
            give_up_at: before
                .as_ref()
                .map_or(now.monotonic + LEFTOVER_WAIT, |before| before.give_up_at),
            unlisted: before.map(|before| before.unlisted).unwrap_or_default(),
        });
    }

    pub(super) fn take_answers(
        &mut self,
        answers: &HistoryAnswers,
        targets: &Targets,
        requests: &mut Requests,
    ) {
        for parked in &mut self.parked {
            let answer = parked
                .accepted()
                .and_then(|accepted| answers.removals.get(&accepted.number));
            parked.answer = parked.answer.or(answer.copied());
        }
        for (target, id, has_document) in &answers.documents {
            if let Some(observed) = self.observed.get_mut(target)
                && let Some(owner) = observed.unchecked.remove(id)
            {
                match has_document {
                    true => observed.left_out.remove(id),
                    false => observed.left_out.insert(id.clone(), owner),
                };
            }
        }
        for (commit, is_kept) in &answers.followed {
            if let Some(followed) = self.followed.get_mut(commit) {
                followed.is_doubted = false;
                if !is_kept {
                    followed.state = FollowedCommit::Dropped;
                }
            }
        }
        let Some(next) = &mut self.next_base else {
            return;
        };
        for (query, reduced) in &answers.ranges {
            let Some(at) = next.queries.iter().position(|asked| asked == query) else {
                continue;
            };
            next.queries.remove(at);
            let key = &query.target.key;
            let collections = targets
                .get(key)
                .into_iter()
                .flat_map(|target| target.collections.keys());
            // After a start, the base can move before a slow watch has delivered its snapshot.
            for id in reduced
                .iter()
                .filter(|id| !collections.clone().any(|it| it.holds(id)))
            {
                let of = (key.clone(), id.type_id.clone(), id.namespace.clone());
                self.passed_bases
                    .entry(of)
                    .or_insert_with(|| query.from.clone());
            }
            let affected =
                collections.filter(|collection| reduced.iter().any(|id| collection.holds(id)));
            for collection in affected.cloned() {
                requests.resync(key, collection.clone());
                next.unlisted.insert((key.clone(), collection));
            }
        }
    }
}

fn is_listed_in(
    (of, type_id, namespace): &(TargetKey, TypeId, Option<Namespace>),
    target: &TargetKey,
    collection: &Collection,
) -> bool {
    of == target
        && *type_id == collection.type_id
        && (collection.scope == Scope::AllNamespaces || collection.scope.covers(namespace.as_ref()))
}

/// Returns whether an object in its display form is of the collection's type and scope.
pub(super) fn names_object_of(object: &str, collection: &Collection) -> bool {
    let type_id = &collection.type_id;
    object.starts_with(&match &collection.scope {
        Scope::Namespace(namespace) => format!("{type_id} {namespace}/"),
        Scope::Cluster | Scope::AllNamespaces => format!("{type_id} "),
    })
}
