//! The clients of the usable KubeProviders, for the applier claims.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use kube::Client;

use crate::object_key::NamespacedName;

/// Only the KubeProvider reconciler writes it.
#[derive(Default)]
pub(crate) struct KubeClients(Mutex<BTreeMap<NamespacedName, Client>>);

impl KubeClients {
    pub(crate) fn get(&self, provider: &NamespacedName) -> Option<Client> {
        self.clients().get(provider).cloned()
    }

    pub(super) fn set(&self, provider: &NamespacedName, client: Client) {
        self.clients().insert(provider.clone(), client);
    }

    pub(super) fn remove(&self, provider: &NamespacedName) {
        self.clients().remove(provider);
    }

    fn clients(&self) -> MutexGuard<'_, BTreeMap<NamespacedName, Client>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
