//! The index from webhook paths to GitReceivers.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::object_key::NamespacedName;

/// Each GitReceiver's current path and the one before it. The earlier path is kept only so that a webhook that was not
/// updated after a token rotation can be named in the log and the status.
#[derive(Debug, Default)]
pub(crate) struct WebhookPaths(Mutex<Index>);

#[derive(Debug, Default)]
struct Index {
    receivers: HashMap<String, NamespacedName>,
    /// At most two paths, the current one last.
    paths: HashMap<NamespacedName, Vec<String>>,
}

impl WebhookPaths {
    pub(super) fn receiver_of(&self, path: &str) -> Option<NamespacedName> {
        self.lock().receivers.get(path).cloned()
    }

    pub(super) fn is_current(&self, receiver: &NamespacedName, path: &str) -> bool {
        let index = self.lock();
        let current = index.paths.get(receiver).and_then(|paths| paths.last());
        current.is_some_and(|current| current == path)
    }

    pub(super) fn set(&self, receiver: &NamespacedName, path: &str) {
        let Index { receivers, paths } = &mut *self.lock();
        let paths = paths.entry(receiver.clone()).or_default();
        paths.retain(|known| known != path);
        paths.push(path.to_owned());
        if paths.len() > 2 {
            receivers.remove(&paths.remove(0));
        }
        receivers.insert(path.to_owned(), receiver.clone());
    }

    pub(super) fn remove(&self, receiver: &NamespacedName) {
        let Index { receivers, paths } = &mut *self.lock();
        for path in paths.remove(receiver).unwrap_or_default() {
            receivers.remove(&path);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Index> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
