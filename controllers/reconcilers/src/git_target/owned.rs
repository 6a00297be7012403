//! Reports documents that are not updated, because a controller owns their objects. Pure.

use std::collections::BTreeSet;

use model::ResourceId;
use policy::{ConditionSet, Summary};

use super::gates;
use super::observe::Observed;

/// How many objects a message names.
const NAMED_OBJECTS: usize = 5;

/// Adds them to the message of a true `Ready`.
pub(super) fn note(observed: &Observed, set: &mut ConditionSet) {
    let objects = gates::target_view(observed).map(|view| &view.controller_owned);
    if let Some(objects) = objects.filter(|it| !it.is_empty() && set.summary() == Summary::Ready) {
        let message = format!("{}; {}", set.message(), describe(objects));
        set.succeed_with(set.reason().to_owned(), message);
    }
}

/// Returns the message of the condition and of the Event.
pub(crate) fn describe(objects: &BTreeSet<ResourceId>) -> String {
    let named = objects.iter().take(NAMED_OBJECTS).map(ToString::to_string);
    let mut named: Vec<_> = named.collect();
    if objects.len() > named.len() {
        named.push(format!("and {} more", objects.len() - named.len()));
    }
    format!(
        "{} document(s) are not updated, because a controller owns their objects; edit them in Git, or remove them if \
         the controller creates the objects: {}",
        objects.len(),
        named.join(", ")
    )
}
