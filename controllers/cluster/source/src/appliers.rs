//! The interface through which watches find out what the applier of an object has to do with the target's folder.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use model::applier::SubstitutedSecrets;
use model::{ApplierOwner, ApplierRole, DesiredObject, Millis};
use tokio::sync::watch;

/// How long a type that does not answer holds up snapshots that show no sign of an applier.
const UNMARKED_WAIT: Duration = Duration::from_secs(10);

/// Knows the appliers of one target.
pub trait Appliers: Send + Sync + 'static {
    /// Returns the role of an applier, once the target is declared accordingly. It never completes for a watch whose
    /// `is_owned` is outdated, since that watch is about to be stopped.
    fn role<'a>(&'a self, owner: &'a ApplierOwner, is_owned: bool) -> BoxFuture<'a, ApplierRole>;

    /// Returns the last known role, without a read.
    fn known_role(&self, owner: &ApplierOwner) -> Option<ApplierRole>;

    /// Returns whether they run in another cluster than the objects that they deploy.
    fn are_remote(&self) -> bool;

    /// Returns the client of the cluster that has the appliers of `spec.appliers`, while its KubeProvider is usable.
    fn client(&self) -> Option<kube::Client>;

    /// Returns the reader of their Secrets, which keeps nothing else running.
    fn secrets(&self) -> ReadSecrets;
}

/// Returns the values from Secrets that an object may have got from its applier until a wall time.
pub type ReadSecrets = Arc<
    dyn Fn(ApplierOwner, Millis) -> BoxFuture<'static, Result<SubstitutedSecrets, String>>
        + Send
        + Sync,
>;

/// A shared [`Appliers`] that equals only its clones.
#[derive(Clone)]
pub struct ApplierLookup(pub Arc<dyn Appliers>);

impl ApplierLookup {
    /// Marks an object of a shared folder if its applier is known not to apply that folder.
    pub fn mark_other(&self, object: DesiredObject) -> DesiredObject {
        match object.applier().and_then(|owner| self.0.known_role(owner)) {
            Some(ApplierRole::Other | ApplierRole::Former) => object.of_other_applier(),
            Some(ApplierRole::Own) | None => object,
        }
    }
}

impl PartialEq for ApplierLookup {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl fmt::Debug for ApplierLookup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ApplierLookup")
    }
}

/// How the watches of a target treat appliers.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ApplierSettings {
    /// Whether people own the folder, so that changes name their writer and their fields.
    pub is_owned: bool,
    /// Which changes are captured.
    pub capture: Arc<model::Capture>,
    /// `None` while the target has no observer.
    pub lookup: Option<ApplierLookup>,
}

/// Makes the first snapshots of a target wait until each of its watches has looked up its marks, or has failed once.
/// Another type's objects may show that the folder is shared.
#[derive(Debug, Clone)]
pub struct Detection {
    watches: watch::Sender<()>,
    sweeps: bool,
}

/// One watch's part in a [`Detection`], which ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Detecting(Detection, watch::Receiver<()>);

impl Detection {
    /// `sweeps` is whether a snapshot removes the documents of absent objects.
    pub fn new(sweeps: bool) -> Self {
        let watches = watch::Sender::default();
        Self { watches, sweeps }
    }

    pub(crate) fn join(&self) -> Detecting {
        Detecting(self.clone(), self.watches.subscribe())
    }
}

impl Detecting {
    /// Waits for the other watches. A shared folder also treats objects without marks differently, such as a controller's.
    pub(crate) async fn finish(self, has_marks: bool) {
        let Self(detection, own) = self;
        drop(own);
        if has_marks || detection.sweeps {
            detection.watches.closed().await;
        } else {
            let _late = tokio::time::timeout(UNMARKED_WAIT, detection.watches.closed()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_first_snapshot_waits_for_the_other_watches() {
        for (sweeps, has_marks) in [(false, false), (true, false), (false, true)] {
            let detection = Detection::new(sweeps);
            let other = detection.join();
            let finish = || detection.join().finish(has_marks).now_or_never();
            assert!(finish().is_none());
            let late = tokio::time::timeout(2 * UNMARKED_WAIT, detection.join().finish(has_marks));
            assert_eq!(late.await.is_err(), sweeps || has_marks);
            drop(other);
            assert!(finish().is_some());
        }
    }
}
