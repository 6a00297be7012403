//! A GitProvider is woken by nothing but itself; its Secret is read on its own interval.

use crds::GitProvider;

use crate::follow::Change;
use crate::object_key::NamespacedName;
use crate::routes::owner_changed;

pub(crate) fn on_self(change: &Change<GitProvider>) -> Option<NamespacedName> {
    let object = change.object().filter(|_| owner_changed(change))?;
    NamespacedName::of(object.as_ref())
}
