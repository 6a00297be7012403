//! Gives the ledger its inputs: edits with the results of their plans, later writes, and the progress of commits.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{
    Change, Delivery, DesiredObject, Edit, Millis, Now, ResourceId, Selector, Snapshot, TargetKey,
    Writer,
};
use status_store::ledger::{Ledger, Write};

use crate::message::{BranchMessage, Event};
use crate::state::{BranchState, PendingWrite};

/// What an event has brought for the ledger, besides its changes. It waits for the end of the step.
#[derive(Default)]
pub(in crate::state) struct Arrivals {
    writes: Vec<Arrival>,
    /// A target that was not configured before.
    target: Option<TargetKey>,
}

/// The owned form of a [`Write`].
struct Arrival {
    target: TargetKey,
    object: ResourceId,
    resource_version: u64,
    state: Option<Arc<DesiredObject>>,
    edit: Option<Arc<Edit>>,
    is_by_person: bool,
}

impl Arrival {
    fn of_change(delivery: &Delivery, at: Millis) -> Self {
        let edit = match &delivery.change {
            Change::Upsert { object, .. } => Some(object),
            Change::Remove { .. } => None,
        };
        Self {
            target: delivery.target.clone(),
            object: delivery.object_id().clone(),
            resource_version: delivery.change.resource_version().parse().unwrap_or(at),
            state: edit.map(|edit| Arc::clone(edit.object())),
            edit: edit.cloned(),
            is_by_person: match delivery.writer {
                Writer::User | Writer::Paused => true,
                Writer::Applier => false,
                _ => delivery.author.is_person(),
            },
        }
    }

    /// A state that no change has brought is from a controller, or from a time without a watch.
    fn of_state(target: &TargetKey, state: &Arc<DesiredObject>) -> Option<Self> {
        Some(Self {
            target: target.clone(),
            object: state.id().clone(),
            resource_version: state.resource_version().parse().ok()?,
            state: Some(Arc::clone(state)),
            edit: None,
            is_by_person: false,
        })
    }
}

impl BranchState {
    /// Returns the ledger, so that the shell can give it its key and publish it.
    pub fn ledger(&mut self) -> &mut Ledger {
        &mut self.ledger
    }

    pub(in crate::state) fn arrivals(&mut self, event: &Event) -> Arrivals {
        if let Event::Received {
            message: BranchMessage::Deliver(it),
            ..
        } = event
        {
            self.follow_notes_before(&it.delivery);
        }

        let mut arrivals = Arrivals::default();
        let writes = &mut arrivals.writes;
        match event {
            Event::Recovered { deliveries, .. } => {
                let changes = deliveries.iter();
                writes.extend(changes.map(|it| Arrival::of_change(&it.delivery, it.arrived)));
            }
            Event::Received { arrived, message } => match message {
                BranchMessage::Deliver(it) => {
                    writes.push(Arrival::of_change(&it.delivery, arrived.wall));
                }
                BranchMessage::State(it) => {
                    let state = it.object.as_ref();
                    writes.extend(state.and_then(|state| Arrival::of_state(&it.target, state)));
                }
                BranchMessage::Snapshot(snapshot) => *writes = self.states_in(snapshot),
                BranchMessage::ConfigureTarget(config) => {
                    let is_new = self.read_config(&config.key, |_| Some(())).is_none();
                    arrivals.target = is_new.then(|| config.key.clone());
                }
                _ => {}
            },
            _ => {}
        }
        arrivals
    }

    /// An applier's write from the watch history may be older than a note, and then reverts nothing.
    fn follow_notes_before(&mut self, change: &Delivery) {
        let may_be_older = change.recovered.is_some() && change.writer == Writer::Applier;
        let target = self.targets.get(&change.target);
        if let Some(target) = target.filter(|it| it.is_compared() && !may_be_older) {
            target.follow_notes(
                &mut self.ledger,
                change.object_id(),
                change.change.served(),
                None,
            );
        }
    }

    /// Returns what a snapshot shows of the objects that have entries.
    fn states_in(&self, snapshot: &Snapshot) -> Vec<Arrival> {
        let mut unlisted = self.ledger.objects_of(&snapshot.target);
        let listed = snapshot
            .objects
            .iter()
            .filter(|it| unlisted.remove(it.id()));
        let mut states =
            Vec::from_iter(listed.filter_map(|it| Arrival::of_state(&snapshot.target, it)));

        // An object may only have left a selector.
        let lists_all = snapshot.collection.selector == Selector::everything();
        let version = snapshot.resource_version.parse().ok();
        if let Some(resource_version) = version.filter(|_| lists_all) {
            unlisted.retain(|id| snapshot.collection.holds(id) && !snapshot.protected.contains(id));
            states.extend(unlisted.into_iter().map(|id| Arrival {
                target: snapshot.target.clone(),
                object: id.clone(),
                resource_version,
                state: None,
                edit: None,
                is_by_person: false,
            }));
        }
        states
    }

    /// Brings the ledger up to date with this step.
    pub(in crate::state) fn update_ledger(&mut self, now: Now, arrivals: Arrivals) {
        if let Some(target) = &arrivals.target {
            self.ledger.add_target(target);
            self.changes.report_again(target);
        }
        if let Some(outage) = self.retry.as_ref().filter(|retry| retry.is_outage()) {
            self.changes.note_failing_push(|| outage.cause());
        }
        self.record_reports();

        let mut objects = self.changes.decided.clone();
        for arrival in arrivals.writes {
            // In a mirror, only Git's side of a change is of interest.
            let target = self.targets.get(&arrival.target);
            if target.is_none_or(crate::state::TargetState::is_compared) {
                self.ledger.note_write(Write {
                    target: &arrival.target,
                    object: &arrival.object,
                    resource_version: arrival.resource_version,
                    state: arrival.state.as_deref(),
                    edit: arrival.edit.as_deref(),
                    is_by_person: arrival.is_by_person,
                });
                objects.insert((arrival.target, arrival.object));
            }
        }
        for ((target, id), version, is_by_person) in std::mem::take(&mut self.changes.late_writers)
        {
            self.ledger
                .correct_writer((&target, &id), version, is_by_person);
        }
        self.record_rollouts();
        self.take_fates(now, objects);
    }

    /// Brings the notes of these objects up to date, and the ledger with the notes that have changed.
    fn take_fates(&mut self, now: Now, mut objects: BTreeSet<(TargetKey, ResourceId)>) {
        for (key, target) in self.targets.all_mut() {
            let changed = target.record.take_changed().into_iter();
            objects.extend(changed.map(|id| (key.clone(), id)));
        }
        for (key, id) in objects {
            let target = self.targets.get_mut(&key).filter(|it| it.is_compared());
            if let Some(target) = target.filter(|_| !self.changes.is_unplanned(&key, &id)) {
                target.take_fates(now, &mut self.ledger, &id);
            }
        }
    }

    pub(in crate::state) fn record_reports(&mut self) {
        for report in std::mem::take(&mut self.changes.reports) {
            // After a start during a Git outage, an unresolved push holds the settings back, and editors still need their rows.
            let configured = self.targets.get(report.target()).map(|it| &*it.config);
            let config = self.recovery.held_config(report.target()).or(configured);
            report.record(&mut self.ledger, config);
        }
    }

    /// Gives a pushed commit to the earlier changes of the objects whose documents it adds.
    pub(in crate::state) fn note_added_documents(&mut self, pushed: &PendingWrite) {
        for object in &pushed.added {
            self.record_reports();
            self.ledger
                .note_new_document(&pushed.target.key, object, &pushed.commit);
        }
    }

    fn record_rollouts(&mut self) {
        let progress = self.applies.progress_count();
        let has_moved = std::mem::replace(&mut self.recorded_progress, progress) != progress;
        let (targets, applies) = (&self.targets, &self.applies);
        self.ledger.note_rollouts(has_moved, |entry, commit| {
            let target = &entry.id.target;
            let (Some(_), Some(object)) = (targets.get(target), entry.id.object()) else {
                return;
            };
            let find_tip = || applies.tip_with(&commit.id, commit.proposal.is_some());
            commit.tip = commit.tip.or_else(find_tip);

            let in_inventory = || applies.applier_with(target, object, &entry.served.kind);
            if let Some((owner, tip)) = entry.applier.as_ref().or_else(in_inventory).zip(commit.tip)
            {
                commit.rollout = applies.rollout(target, owner, tip).or(commit.rollout);
            }
        });
    }
}
