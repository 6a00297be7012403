//! Builds the source's view for the board.

use board::{SourceView, TargetStreams};

use super::state::{State, StreamKey, Target};

/// Builds the view. Targets whose types are not discovered yet are omitted.
pub(super) fn view(state: &State) -> SourceView {
    let targets = state.targets.iter().filter_map(|(key, target)| {
        let streams = streams(state, target)?;
        Some((key.clone(), streams))
    });
    SourceView {
        api: state.api.clone(),
        targets: targets.collect(),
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
