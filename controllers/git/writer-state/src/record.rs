//! The step record: the state machine's inputs and effects, for replaying a run.
//!
//! Each line contains a time, an event and the resulting effects. Object content is omitted: the state machine uses
//! only identities, digests and sizes, so a replay gives the same effects without it.

use std::sync::Arc;

use model::{Change, DesiredObject, Now};
use serde::{Deserialize, Serialize};

use crate::cycle::{CycleOutcome, CycleRequest, DraftResult};
use crate::effect::Effect;
use crate::message::{BranchMessage, Event};
use crate::state::{BranchIdentity, Draft, DraftKind, PendingWrite, Settings};

/// One line of a record.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Line {
    /// The first line of each branch writer.
    Started {
        identity: BranchIdentity,
        settings: Settings,
        committer: model::Signature,
    },
    /// One step.
    Step {
        /// The branch that it belongs to, as several may share a file.
        branch: String,
        /// The moment that the machine was given.
        now: Now,
        /// The event, without content.
        event: Event,
        /// The resulting effects, without content.
        effects: Vec<Effect>,
    },
}

/// Returns the event without the content of any object.
pub fn without_content(event: &Event) -> Event {
    let mut event = event.clone();
    match &mut event {
        Event::Received {
            message: BranchMessage::Deliver(accepted),
            ..
        } => strip_change(&mut accepted.delivery.change),
        Event::Received {
            message: BranchMessage::Snapshot(snapshot),
            ..
        } => {
            snapshot.objects.iter_mut().for_each(strip);
        }
        Event::Received {
            message: BranchMessage::State(state),
            ..
        } => state.object.iter_mut().for_each(strip),
        Event::Recovered { deliveries, .. } => deliveries
            .iter_mut()
            .for_each(|recovered| strip_change(&mut recovered.delivery.change)),
        Event::CycleDone(outcome) => strip_outcome(outcome),
        Event::Received { .. }
        | Event::Deadline
        | Event::HelmIsFree
        | Event::PermitGranted
        | Event::CycleLost
        | Event::ShutDown => {}
    }
    event
}

/// Returns the effects without the content of any object.
pub fn effects_without_content(effects: &[Effect]) -> Vec<Effect> {
    let mut effects = effects.to_vec();
    for effect in &mut effects {
        if let Effect::RunCycle(request) = effect {
            strip_request(request);
        }
    }
    effects
}

fn strip_request(request: &mut CycleRequest) {
    for query in &mut request.history.removals {
        strip_change(&mut query.delivery.change);
    }
    for subject in request
        .comparisons
        .values_mut()
        .flat_map(|it| &mut it.subjects)
    {
        subject.live.iter_mut().for_each(strip);
    }
    request.drafts.iter_mut().for_each(strip_draft);
    for write in &mut request.pending {
        let mut bare = PendingWrite::clone(write);
        strip_write(&mut bare);
        *write = Arc::new(bare);
    }
}

fn strip_outcome(outcome: &mut CycleOutcome) {
    for draft in &mut outcome.drafts {
        if let DraftResult::Classified(verdict) = &mut draft.result
            && let Some(write) = &mut verdict.write
        {
            strip_write(write);
        }
    }
    for replay in &mut outcome.replayed {
        if let Some(write) = &mut replay.write {
            strip_write(write);
        }
    }
}

fn strip_write(write: &mut PendingWrite) {
    write.actions.upserts.iter_mut().for_each(strip_edit);
    write.window.iter_mut().for_each(strip_draft);
}

fn strip_draft(draft: &mut Arc<Draft>) {
    match &mut Arc::make_mut(draft).kind {
        DraftKind::Window { entries, .. } => {
            entries
                .iter_mut()
                .for_each(|entry| strip_change(&mut entry.change));
        }
        DraftKind::Resync(snapshot) => snapshot.objects.iter_mut().for_each(strip),
    }
}

fn strip_edit(edit: &mut Arc<model::Edit>) {
    *edit = Arc::new(edit.without_content());
}

fn strip_change(change: &mut Change) {
    if let Change::Upsert { object, .. } = change {
        strip_edit(object);
    }
}

fn strip(object: &mut Arc<DesiredObject>) {
    *object = Arc::new(object.without_content());
}

/// Serialises a map whose keys are no strings as a list of pairs.
pub(crate) mod as_pairs {
    use std::collections::BTreeMap;

    use serde::de::DeserializeOwned;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<K: Serialize, V: Serialize, S: Serializer>(
        map: &BTreeMap<K, V>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub(crate) fn deserialize<'de, K, V, D>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
    where
        K: DeserializeOwned + Ord,
        V: DeserializeOwned,
        D: Deserializer<'de>,
    {
        Ok(Vec::<(K, V)>::deserialize(deserializer)?
            .into_iter()
            .collect())
    }
}
