//! Builds the source's view for the status store.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::TargetKey;
use status_store::{SourceView, TargetStreams};

use super::state::{State, StreamKey, Target};

/// Updates the entries of the changed targets. Targets whose types are not discovered yet are omitted.
pub(super) fn update(view: &mut SourceView, state: &State, changed: BTreeSet<TargetKey>) {
    view.api = state.api.clone();
    view.unserved_sensitive
        .clone_from(&state.unserved_sensitive);
    for key in changed {
        let target = state.targets.get(&key);
        match target.and_then(|target| streams(state, target)) {
            Some(streams) => view.targets.insert(key, Arc::new(streams)),
            None => view.targets.remove(&key),
        };
    }
}

fn streams(state: &State, target: &Target) -> Option<TargetStreams> {
    let plan = target.plan.as_ref()?;
    let streams = plan.collections.keys().map(|collection| {
        let key = StreamKey {
            target: target.declaration.target.clone(),
            collection: collection.clone(),
        };
        let view = state.stream_view(&key, target);
        (collection.clone(), view)
    });
    Some(TargetStreams {
        generation: target.declaration.generation,
        streams: streams.collect(),
        served: plan.collections.clone(),
        wildcard_only: plan.wildcard_only.clone(),
        rules: plan.rules.clone(),
    })
}
