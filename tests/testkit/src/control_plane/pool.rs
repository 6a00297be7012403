//! Control planes that the tests of one process use in turn.
//!
//! A cluster has one operator and one APIService, so a test that restarts or configures them cannot share it with
//! another that runs at the same time. It gets an idle control plane instead, emptied in etcd, where no finalizer or
//! webhook can interfere. The workbench's watchdog stops the servers when the process ends.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;

use super::{ControlPlane, Servers, store};

/// Parts of the keys that survive a reset: what the API server may create after it is ready, and our CRDs.
const KEPT: [&str; 9] = [
    "/leases/kube-system/",
    "/configmaps/kube-system/",
    "/namespaces/kube-",
    "/namespaces/default",
    "/default/kubernetes",
    "/servicecidrs/",
    "/flowschemas/",
    "/prioritylevelconfigurations/",
    "/apiservices/v1alpha3.configbutler.ai",
];

#[derive(Clone)]
struct Entry {
    /// Idle while the pool has the only reference.
    servers: Arc<Servers>,
    initial_keys: BTreeSet<String>,
}

fn entries() -> MutexGuard<'static, Vec<Entry>> {
    static POOL: Mutex<Vec<Entry>> = Mutex::new(Vec::new());
    POOL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns an idle control plane without the objects of its last user, or starts another.
pub(super) fn acquire() -> Result<ControlPlane> {
    let is_idle = |entry: &&Entry| Arc::strong_count(&entry.servers) == 1;
    let idle = entries().iter().find(is_idle).cloned();
    let Some(entry) = idle else {
        let started = ControlPlane::start()?;
        let initial_keys = store::keys(started.lock_etcd().port())?;
        entries().push(Entry {
            servers: Arc::clone(&started.0),
            initial_keys,
        });
        return Ok(started);
    };
    let reused = ControlPlane(entry.servers);
    let port = reused.lock_etcd().port();
    for key in store::keys(port)?.difference(&entry.initial_keys) {
        let is_our_crd =
            key.contains("/customresourcedefinitions/") && key.ends_with(".configbutler.ai");
        if !is_our_crd && !KEPT.iter().any(|kept| key.contains(kept)) {
            store::delete(port, key)?;
        }
    }
    let discovery = reused.home().join(".kube/cache/discovery");
    if discovery.exists() {
        std::fs::remove_dir_all(discovery)?;
    }
    Ok(reused)
}

/// Keeps a control plane from being used again; it ends with its current user.
pub(super) fn retire(control_plane: &ControlPlane) {
    entries().retain(|entry| !Arc::ptr_eq(&entry.servers, &control_plane.0));
}
