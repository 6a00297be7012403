//! Reports documents that are not updated, because a controller owns their objects. Pure.

use model::{RefusalCode, ResourceId};
use policy::{ConditionSet, Summary};
use status_store::UnwrittenKind;

use super::gates;
use super::observe::Observed;

/// How many objects a message names.
const NAMED_OBJECTS: usize = 5;

/// Adds them to the message of a true `Ready`.
pub(super) fn note(observed: &Observed, set: &mut ConditionSet) {
    let Some(record) = gates::target_view(observed).map(|view| &view.unwritten) else {
        return;
    };
    let count = record
        .counts
        .get(&(UnwrittenKind::State, RefusalCode::ControllerOwned));
    if let Some(count) = count.filter(|_| set.summary() == Summary::Ready) {
        let entries = record
            .entries
            .iter()
            .filter(|it| it.refusal.code == RefusalCode::ControllerOwned);
        let objects = entries.filter_map(|it| it.refusal.object.as_ref());
        let message = format!("{}; {}", set.message(), describe(objects, *count));
        set.succeed_with(set.reason().to_owned(), message);
    }
}

/// Returns the message of the condition and of the Event.
pub(crate) fn describe<'a>(objects: impl Iterator<Item = &'a ResourceId>, count: usize) -> String {
    let named = objects.take(NAMED_OBJECTS).map(ToString::to_string);
    let mut named: Vec<_> = named.collect();
    if count > named.len() {
        named.push(format!("and {} more", count - named.len()));
    }
    format!(
        "{count} document(s) are not updated, because a controller owns their objects; edit them in Git, or remove them if \
         the controller creates the objects: {}",
        named.join(", ")
    )
}
